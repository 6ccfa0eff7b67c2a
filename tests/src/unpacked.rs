//! Programs of other projects, as Debian has them. `packaging/dev/unpack.sh` unpacks them; nothing is installed.
//! They run with the libraries beside them, not those of this machine.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::programs;

/// An unpacked package and everything that it needs.
#[derive(Clone)]
pub struct Unpacked(PathBuf);

impl Unpacked {
    /// Unpacks a package of Debian unstable, if that was not done before. `None`, with a message, if it cannot
    /// be had on this machine.
    pub fn new(package: &str) -> Option<Self> {
        Self::get(package, None)
    }

    /// The same for a package of another release, such as `bookworm`.
    pub fn of_release(package: &str, release: &str) -> Option<Self> {
        Self::get(package, Some(release))
    }

    fn get(package: &str, release: Option<&str>) -> Option<Self> {
        let mut unpack = Command::new(programs::repository().join("packaging/dev/unpack.sh"));
        unpack.arg(package).args(release);
        let unpacked = unpack.stderr(Stdio::inherit()).output();
        let unpacked = unpacked.expect("the repository has it");
        if !unpacked.status.success() {
            crate::prerequisite::missing(format!("the Debian package {package}"));
            return None;
        }
        let folder = String::from_utf8_lossy(&unpacked.stdout);
        Some(Self(PathBuf::from(folder.trim())))
    }

    /// Where it is.
    pub fn folder(&self) -> &Path {
        &self.0
    }

    /// One of its programs, such as `usr/bin/name`.
    pub fn command(&self, program: &str) -> Command {
        let libraries = self.0.join("usr/lib/x86_64-linux-gnu");
        let mut command = Command::new(libraries.join("ld-linux-x86-64.so.2"));
        // The modules of a program may need libraries in a folder of its name.
        let own = libraries.join(program.rsplit('/').next().unwrap_or_default());
        command
            .arg("--library-path")
            .arg(format!("{}:{}", libraries.display(), own.display()))
            .arg(self.0.join(program));
        command
    }
}
