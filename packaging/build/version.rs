//! The build version, shared by the build scripts of both binaries.

use std::path::Path;
use std::process::Command;

/// Returns `VERSION+COMMIT`. When the sources are not a Git checkout, set `STROWGER_COMMIT` to supply the commit.
pub fn with_commit() -> String {
    println!("cargo::rerun-if-env-changed=STROWGER_COMMIT");
    let commit = std::env::var("STROWGER_COMMIT").ok().or_else(head);
    let commit = commit.as_deref().unwrap_or("unknown");
    format!("{}+{commit:.8}", env!("CARGO_PKG_VERSION"))
}

fn head() -> Option<String> {
    // Unpacked sources may lie inside an unrelated repository.
    if !Path::new("../.git").exists() {
        return None;
    }
    for name in ["HEAD", "logs/HEAD"] {
        let file = rev_parse(&["--git-path", name])?;
        // Watch only files that exist: for a missing file, Cargo would rerun the script on every build.
        if Path::new(&file).exists() {
            println!("cargo::rerun-if-changed={file}");
        }
    }
    rev_parse(&["HEAD"])
}

fn rev_parse(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("rev-parse").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
