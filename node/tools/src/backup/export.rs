//! Writes the rows of an offline replay in the format of a backup.

use std::collections::BTreeSet;
use std::path::Path;

use strowger_cluster::offline::{AsOf, Replay};
use strowger_cluster::online_copy::{CopyPosition, RowsWriter, Seal};
use strowger_model::cluster::meta::MetaRow;
use strowger_model::ids::BlobId;
use strowger_model::ports::{Machine, Table};
use strowger_state::SharedState;

use crate::backup::Manifest;

/// The state in an exported file.
pub(crate) struct ExportedState {
    pub(crate) meta: MetaRow,
    /// The audio files that its site references.
    pub(crate) blobs: BTreeSet<BlobId>,
    rows: u64,
}

/// Creates a state machine for offline use, which wakes no actors.
pub(crate) fn machine() -> (SharedState, Box<dyn Machine>) {
    let (state, machine) = crate::offline_machine();
    #[cfg(debug_assertions)]
    let machine = strowger_engine::failpoint::from_environment(machine);
    (state, Box::new(machine))
}

/// Writes all rows to the new file `path`.
pub(crate) fn write_rows(
    replay: &Replay,
    as_of: AsOf,
    path: &Path,
    seal: Option<Seal>,
) -> Result<ExportedState, String> {
    let unwritable = |reason: std::io::Error| format!("{}: {reason}", path.display());
    let (state, mut machine) = machine();
    machine.restore(replay.rows(as_of));
    let (mut file, mut rows) = (RowsWriter::create(path, seal).map_err(unwritable)?, 0);
    replay.for_each(as_of, &Table::ALL, |table, key, value| {
        rows += 1;
        file.put(table, key, value).map_err(unwritable)
    })?;
    file.finish().map_err(unwritable)?;
    let state = state.read();
    Ok(ExportedState { meta: state.meta.clone(), blobs: state.needed_blobs(), rows })
}

impl ExportedState {
    /// Builds a manifest for this state, with an empty file list.
    pub(crate) fn manifest(&self, cluster: &str, name: &str, node: u64) -> Manifest {
        Manifest {
            format: Manifest::format_for(self.meta.feature_level),
            cluster: cluster.to_owned(),
            name: name.to_owned(),
            node,
            // The term is arbitrary.
            position: CopyPosition { term: 1, leader: node, index: self.meta.index },
            state_hash: hex::encode(self.meta.hash),
            feature_level: self.meta.feature_level,
            version: strowger_platform::VERSION.to_owned(),
            taken_at: self.meta.now.rfc3339(),
            rows: self.rows,
            files: Vec::new(),
            key_id: None,
            lineage: self.meta.lineage.clone(),
        }
    }
}
