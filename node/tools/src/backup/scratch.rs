//! Working space for decrypted and replayed data.

use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use strowger_platform::operator_error::OperatorError;

use super::restore::restore_error;

/// A private directory, deleted on drop.
pub(super) struct Scratch(pub(super) PathBuf);

impl Scratch {
    /// Creates it in `parent`, or else in the system's temporary directory.
    pub(super) fn create(parent: Option<&Path>) -> Result<Self, OperatorError> {
        let parent = parent.map_or_else(std::env::temp_dir, Path::to_owned);
        let path = parent.join(format!("strowger-restore-{}", rand::random::<u64>()));
        let created = std::fs::DirBuilder::new().mode(0o700).create(&path);
        created.map_err(|error| restore_error(error).at(path.display().to_string()))?;
        Ok(Self(path))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0) {
            eprintln!("cannot delete {}: {error}", self.0.display());
        }
    }
}
