//! `strowger completions`: the package's completion scripts, for a binary installed without it.

/// A script to print.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum Shell {
    Bash,
    Zsh,
    Fish,
    // The part that the three share.
    #[value(hide = true)]
    Engine,
}

/// The script, independent of the package's files.
pub fn script(shell: Shell) -> String {
    let packaged = match shell {
        Shell::Bash => include_str!("../../../packaging/dist/shell/strowger.bash"),
        Shell::Zsh => include_str!("../../../packaging/dist/shell/_strowger"),
        Shell::Fish => include_str!("../../../packaging/dist/shell/strowger.fish"),
        Shell::Engine => include_str!("../../../packaging/dist/shell/complete"),
    };
    packaged.replace(
        "/usr/lib/strowger/complete",
        "strowger completions engine | bash -s --",
    )
}
