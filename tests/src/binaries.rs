//! Paths of the built binaries and of repository files.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// The directory of the binaries under test: `STROWGER_BIN_DIR`, or else the Cargo profile directory of the running
/// test.
pub fn dir() -> PathBuf {
    if let Some(dir) = std::env::var_os("STROWGER_BIN_DIR") {
        return PathBuf::from(dir);
    }
    let exe = std::env::current_exe().expect("the current executable has a path");
    // Cargo puts test executables in PROFILE/build/PACKAGE/HASH/out.
    let depth = if exe.parent().is_some_and(|dir| dir.ends_with("out")) { 5 } else { 1 };
    exe.ancestors().nth(depth).expect("the executable is in Cargo's target directory").to_owned()
}

/// The path of the binary `name`. Panics with a build hint if it does not exist.
pub fn path(name: &str) -> PathBuf {
    path_in(&dir(), name)
}

/// As [`path`], in another directory.
pub fn path_in(dir: &Path, name: &str) -> PathBuf {
    let path = dir.join(name);
    assert!(path.is_file(), "{} is not built; `make test` builds it before the tests run", path.display());
    path
}

/// A `strowgerd` command.
pub fn strowgerd() -> Command {
    Command::new(path("strowgerd"))
}

/// A `strowger` CLI command.
pub fn strowger() -> Command {
    Command::new(path("strowger"))
}

/// Runs `command` and returns its exit code, stdout and stderr as text.
pub fn run(command: &mut Command) -> (i32, String, String) {
    let Output { status, stdout, stderr } =
        command.output().unwrap_or_else(|error| panic!("cannot run {command:?}: {error}"));
    let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
    (status.code().unwrap_or(-1), text(stdout), text(stderr))
}

/// Removes the kernel RTP relay's tc filters from an interface, in this namespace or a named one.
pub fn remove_kernel_relay(interface: &str, namespace: Option<&str>) {
    let mut command = Command::new("tc");
    command.args(namespace.into_iter().flat_map(|name| ["-n", name]));
    command.args(["filter", "del", "dev", interface, "ingress", "pref", "30000"]);
    // There is no filter before the first call, or without the required privileges.
    let _ = command.output();
}

/// Runs `ip` (iproute2) with space-separated arguments.
///
/// # Errors
/// It is not installed, or it failed; the error includes its stderr.
pub fn ip(args: &str) -> Result<(), String> {
    let mut command = Command::new("ip");
    let output = command.args(args.split(' ')).output();
    let output = output.map_err(|error| format!("ip: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(format!("ip {args}: {}", stderr.trim()))
}

/// The root of the repository.
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("tests/ is inside the repository")
}

/// A file of the test crate, such as `sites/basic.toml`.
pub fn fixture(relative: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(relative)
}
