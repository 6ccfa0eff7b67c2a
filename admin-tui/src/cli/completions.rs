//! Shell completion. A shell's script only calls back into the programs, so it matches whichever version is installed.

use std::io;

use clap_complete::env::{Bash, EnvCompleter, Fish, Zsh};

/// The shell sets this variable to ask a program for candidates. `strowgerd` reads it too.
pub const VARIABLE: &str = "STROWGER_COMPLETE";

/// A script to print.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum Shell {
    Bash,
    Zsh,
    Fish,
    // Scripts that were saved from 0.2.0 run this one.
    #[value(hide = true)]
    Engine,
}

/// The script that registers both programs.
pub fn script(shell: Shell) -> io::Result<String> {
    let completer: &dyn EnvCompleter = match shell {
        Shell::Bash => &Bash,
        Shell::Zsh => &Zsh,
        Shell::Fish => &Fish,
        Shell::Engine => return Ok(format!("{VARIABLE}=fish \"$1\" -- \"$@\"\n")),
    };
    let mut script = Vec::new();
    for program in ["strowger", "strowgerd"] {
        completer.write_registration(VARIABLE, program, program, program, &mut script)?;
    }
    let script = String::from_utf8_lossy(&script);
    Ok(match shell {
        // zsh autoloads the file as the function `_strowger`, whose first call must complete too.
        Shell::Zsh => {
            format!("#compdef strowger strowgerd\n{script}\n[[ $funcstack[1] != _strowger ]] || $_comps[$service]\n")
        }
        _ => script.into_owned(),
    })
}
