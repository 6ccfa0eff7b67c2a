//! Third-party programs from Debian packages, which `packaging/dev/unpack.sh` unpacks without installing. They run with
//! the unpacked libraries, not the host's.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::binaries;

/// An unpacked package with its dependencies.
#[derive(Clone)]
pub struct DebPackage(PathBuf);

impl DebPackage {
    /// Unpacks a package from Debian unstable, unless already cached. Reports a skip and returns `None` if it is
    /// unavailable.
    pub fn new(package: &str) -> Option<Self> {
        Self::unpack(package, None)
    }

    /// As [`Self::new`], from another release, such as `bookworm`.
    pub fn from_release(package: &str, release: &str) -> Option<Self> {
        Self::unpack(package, Some(release))
    }

    fn unpack(package: &str, release: Option<&str>) -> Option<Self> {
        let mut unpack = Command::new(binaries::repository().join("packaging/dev/unpack.sh"));
        unpack.arg(package).args(release);
        let unpacked = unpack.stderr(Stdio::inherit()).output();
        let unpacked = unpacked.expect("unpack.sh runs");
        if !unpacked.status.success() {
            crate::prerequisite::missing(format!("the Debian package {package}"));
            return None;
        }
        let dir = String::from_utf8_lossy(&unpacked.stdout);
        Some(Self(PathBuf::from(dir.trim())))
    }

    /// The root directory of the unpacked files.
    pub fn root(&self) -> &Path {
        &self.0
    }

    /// A command for one of its programs, such as `usr/bin/name`.
    pub fn command(&self, program: &str) -> Command {
        let libraries = self.0.join("usr/lib/x86_64-linux-gnu");
        let mut command = Command::new(libraries.join("ld-linux-x86-64.so.2"));
        // A program's modules may need private libraries in a directory named after it.
        let private = libraries.join(program.rsplit('/').next().unwrap_or_default());
        command
            .arg("--library-path")
            .arg(format!("{}:{}", libraries.display(), private.display()))
            .arg(self.0.join(program));
        command
    }
}
