//! The report directory of a node, and its temporary files.

use std::path::{Path, PathBuf};

use strowger_service::NodeContext;

/// The beginning of the names of files that are not complete.
pub const UNFINISHED: &str = ".unfinished-";

pub fn report_dir(context: &NodeContext) -> PathBuf {
    let data = context.gauges.data_dir();
    let data = data.as_deref().unwrap_or(context.cluster.data_dir());
    data.join("reports")
}

/// A complete file that has no name yet. It goes with this value, also when nobody waits for it any more.
#[derive(Debug)]
pub struct TempReport(pub PathBuf);

impl TempReport {
    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for TempReport {
    fn drop(&mut self) {
        // One that stays is removed when the node starts again. One that got a name is not here any more.
        let _ = std::fs::remove_file(&self.0);
    }
}
