//! The report directory of a node, and its temporary files.

use std::path::{Path, PathBuf};

use strowger_service::NodeContext;

/// File name prefix of reports that are still being written.
pub const TEMP_PREFIX: &str = ".unfinished-";

pub fn report_dir(context: &NodeContext) -> PathBuf {
    let data = context.facade.data_dir();
    let data = data.as_deref().unwrap_or(context.cluster.data_dir());
    data.join("reports")
}

/// A finished report under a temporary name. It is deleted on drop, so a cancelled request leaves no file.
#[derive(Debug)]
pub struct TempReport(pub PathBuf);

impl TempReport {
    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for TempReport {
    fn drop(&mut self) {
        // Leftovers are removed at startup, and a renamed file no longer exists at this path.
        let _ = std::fs::remove_file(&self.0);
    }
}
