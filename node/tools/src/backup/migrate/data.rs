//! Migrates a data directory. The node keeps its number, CA and admin token, and becomes the only member.

use std::path::Path;

use strowger_cluster::identity::{self, Identity};
use strowger_cluster::offline::{self, BootstrapSource, RawStore};
use strowger_model::command::Command;
use strowger_model::command::codec::encode_command;
use strowger_model::ports::{Machine, RowsRead};
use strowger_model::time::TimeMs;
use strowger_platform::blobs::BlobStore;
use strowger_platform::bootstrap;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::secrets::{SealKey, Vault};

use super::postcard::{self, raft};
use super::{
    Counts, MigrateOptions, already_current_error, convert_rows, migration_error, unreadable_source_error,
    unwritable_target_error,
};

/// Returns the row counts and the operator's next step.
pub(super) fn migrate(options: &MigrateOptions) -> Result<(Counts, String), OperatorError> {
    let (from, to) = (&options.from, &options.to);
    let mut identity = read_identity(from)?;
    if options.key.is_some() || options.without_key {
        let what = "--key and --without-key apply to backups only";
        return Err(OperatorError::new(code::USAGE, what, "omit the flag: a data directory contains its key"));
    }
    let store = RawStore::open(from).map_err(|error| unreadable_source_error(from, &error))?;
    let applied = store.applied().map_err(|error| unreadable_source_error(from, &error))?;
    let (position, mut members) =
        raft::decode_applied(&applied).map_err(|reason| unreadable_source_error(from, &reason))?;
    check_log(&store, position.index, options)?;
    let member = members.remove_entry(&identity.node);
    identity.seeds =
        vec![member.ok_or_else(|| unreadable_source_error(from, &"the node is not a member of its cluster"))?];
    identity.founder = true;

    let seal = SealKey::parse(&Vault::new(|context| identity.derive_key(context)).export_key());
    let seal = seal.expect("a vault exports a valid key");
    let file = to.join("rows");
    let rows = store.rows().map(|row| row.map_err(|error| error.to_string()));
    let counts = convert_rows(rows, Some(&seal), from, &file)?;
    copy_blobs(from, to)?;
    let source = BootstrapSource {
        identity: &identity,
        rows: &file,
        position,
        added: &[],
        initial_commands: &[encode_command(&Command::Restored)],
    };
    let mut as_of = TimeMs::default();
    let check = |rows: &dyn RowsRead| check_state(rows, identity.node, to).map(|now| as_of = now);
    offline::bootstrap_from(to, &source, |_, _, value| Some(value), check)
        .map_err(|error| unreadable_source_error(from, &error))?;
    std::fs::remove_file(&file).map_err(|error| unwritable_target_error(&file, &error))?;
    bootstrap::write_access_files(to, &identity)?;
    let next = format!(
        "This is node {} as of {} (log entry {}). Point [node] data in its node file at the new directory and \
         start it. Then join the other nodes, each with an empty data directory: `strowger node invite`.",
        identity.node,
        as_of.rfc3339(),
        position.index
    );
    Ok((counts, next))
}

fn read_identity(from: &Path) -> Result<Identity, OperatorError> {
    if !from.join("identity").exists() {
        let next = "set --from to the data directory ([node] data in the node file)";
        return Err(migration_error(from, &"not a data directory or a backup", next));
    }
    match identity::read_encoded(from).map_err(|error| unreadable_source_error(from, &error))? {
        (identity::POSTCARD_VERSION, body) => {
            postcard::convert_identity(&body).map_err(|reason| unreadable_source_error(from, &reason))
        }
        _ => Err(already_current_error(from)),
    }
}

/// Fails if the log has unapplied user commands, unless `--discard-unapplied` is set. They may already have been
/// acknowledged to clients, and only the old version can apply them.
fn check_log(store: &RawStore, applied: u64, options: &MigrateOptions) -> Result<(), OperatorError> {
    let from = &options.from;
    let mut unapplied = 0;
    for entry in store.entries_after(applied) {
        let entry = entry.map_err(|error| unreadable_source_error(from, &error))?;
        unapplied += raft::count_user_commands(&entry).map_err(|reason| unreadable_source_error(from, &reason))?;
    }
    if unapplied == 0 {
        return Ok(());
    }
    if options.discard_unapplied {
        eprintln!("warning: discarding {unapplied} unapplied changes after log entry {applied}");
        return Ok(());
    }
    let what = format!("{unapplied} changes after log entry {applied} were not applied before the node stopped");
    let next = "start the cluster with the old version and stop it while idle, or drop them with --discard-unapplied";
    Err(migration_error(from, &what, next))
}

/// Copies the audio files of a data directory, verifying each against its content hash.
fn copy_blobs(from: &Path, to: &Path) -> Result<(), OperatorError> {
    let target = BlobStore::new(to.join("blobs"));
    let files = BlobStore::new(from.join("blobs")).verify_all();
    for file in files.map_err(|error| unreadable_source_error(from, &error))? {
        file.content.map_err(|reason| unreadable_source_error(&file.path, &reason))?;
        let bytes = std::fs::read(&file.path).map_err(|error| unreadable_source_error(&file.path, &error))?;
        target.put_blocking(&bytes).map_err(|error| unwritable_target_error(to, &error))?;
    }
    Ok(())
}

/// Loads the converted rows as the node will, and checks them. Returns the time of the last entry.
fn check_state(rows: &dyn RowsRead, node: u64, data: &Path) -> Result<TimeMs, String> {
    let (state, mut machine) = crate::offline_machine();
    machine.restore(rows);
    let state = state.read();
    if state.nodes.values().any(|row| row.id.0 == node && row.diverged.is_some()) {
        return Err("the node's state had diverged from its cluster".to_owned());
    }
    let blobs = BlobStore::new(data.join("blobs"));
    let mut needed = state.sites.values().flat_map(|row| row.site.blobs.keys());
    if let Some(missing) = needed.find(|id| !blobs.path(**id).exists()) {
        return Err(format!("audio file {missing} is missing on this node"));
    }
    match state.check_invariants().first() {
        Some(violation) => Err(format!("the state is inconsistent: {violation}")),
        None => Ok(state.meta.now),
    }
}
