//! `strowgerd preflight`: checks that this build reproduces a site's state, before any node is upgraded to it.
//!
//! It works on a copy of the site's backup in a scratch directory, so it is safe beside a running cluster.

use std::path::{Path, PathBuf};

use strowger_cluster::identity::Identity;
use strowger_cluster::log_copy::LogEntry;
use strowger_cluster::offline::{AsOf, Replay};
use strowger_cluster::online_copy::RowsFile;
use strowger_model::command::Command;
use strowger_model::command::codec::encode_command;
use strowger_model::ports::{FEATURE_LEVEL, Proposal, RequestId, Table};
use strowger_platform::backup_status;
use strowger_platform::config::NodeConfig;
use strowger_platform::object_store::Backend;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_state::tables;

use super::continuous::{self, Catalog, Recovery, Repository};
use super::encryption::{BackupKey, wrong_key_error};
use super::restore::{check_state, configured_backend, decrypt};
use super::scratch::Scratch;
use super::{Manifest, export, rotation};

/// The options of `strowgerd preflight`.
#[derive(Clone, Debug, clap::Args)]
pub struct PreflightOptions {
    /// Directory of a backup or continuous backup; defaults to the node's continuous backup, or else its newest backup
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,
    /// Backup key file; defaults to the node's own key
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Node file of a node on this host
    #[arg(long, value_name = "FILE", default_value = NodeConfig::SERVICE_FILE)]
    config: PathBuf,
}

enum Source {
    Snapshot(PathBuf),
    Archive(Backend),
}

/// # Errors
/// [`code::PREFLIGHT_FAILED`] if this build diverges, or the codes of a restore if the backup cannot be read.
pub fn preflight(options: &PreflightOptions) -> Result<(), OperatorError> {
    let scratch = Scratch::create(None)?;
    let (manifest, rows, entries, hashes) = match source(options)? {
        Source::Archive(backend) => {
            let catalog = Catalog::open(&Repository::new(backend, &key(options)?), None)?;
            let ((cluster, name, _), rows) = (catalog.cluster(), scratch.0.join("rows"));
            let mut recovery = Recovery::new(&catalog, &scratch.0);
            // Damage is ruled out first, so that a failed replay can only be due to this build.
            recovery.verify_objects()?;
            catalog.print()?;
            let (exported, entries, hashes) = recovery.replay_last_day(&rows).map_err(|error| match &*error.code {
                code::BACKUP_ARCHIVE_DAMAGED => failed(error.what),
                _ => error,
            })?;
            (exported.manifest(cluster, name, 1), rows, entries, hashes)
        }
        Source::Snapshot(dir) => {
            let manifest = Manifest::verify(&dir)?;
            let key = manifest.key_id.as_ref().map(|_| key(options)).transpose()?;
            if key.as_ref().map(BackupKey::id) != manifest.key_id {
                return Err(wrong_key_error(&dir, "the key belongs to another cluster"));
            }
            let rows = decrypt(&manifest, &dir, key.as_ref(), &scratch)?.join("rows");
            (manifest, rows, 0, 1)
        }
    };
    let count = check_rows(&manifest, &rows, &scratch.0.join("store")).map_err(failed)?;
    println!(
        "passed version={} cluster={} as_of={} rows={count} entries={entries} hashes={hashes} state_hash={} level={}->{FEATURE_LEVEL}",
        strowger_platform::VERSION,
        manifest.cluster,
        manifest.taken_at,
        manifest.state_hash,
        manifest.feature_level
    );
    if entries == 0 {
        eprintln!(
            "this backup has no log entries, so its rows were checked but no command was replayed; a continuous backup has them"
        );
    }
    Ok(())
}

fn failed(what: String) -> OperatorError {
    OperatorError::new(code::PREFLIGHT_FAILED, what, "do not upgrade to this version, and report this message")
}

fn source(options: &PreflightOptions) -> Result<Source, OperatorError> {
    if let Some(dir) = &options.from {
        return Ok(match rotation::list_retained(dir, 0).pop() {
            Some(newest) => Source::Snapshot(newest.dir.into()),
            None if continuous::is_archive(dir) => Source::Archive(Backend::Directory(dir.clone())),
            None => Source::Snapshot(dir.clone()),
        });
    }
    let config = NodeConfig::load(&options.config)?;
    let retained = backup_status::read(&config.data).retained.into_iter().map(|backup| PathBuf::from(backup.dir));
    let newest = retained.rev().find(|dir| dir.exists()).map(Source::Snapshot);
    configured_backend(&config).map(Source::Archive).or(newest).ok_or_else(|| {
        let next = "take one with the installed `strowgerd backup --to DIR`, or specify one with --from";
        OperatorError::new(code::USAGE, "this node has no backup", next)
    })
}

fn key(options: &PreflightOptions) -> Result<BackupKey, OperatorError> {
    match &options.key {
        Some(file) => BackupKey::read(file),
        None => {
            let data = NodeConfig::load(&options.config)?.data;
            Ok(BackupKey::from_identity(&Identity::load(&data).map_err(|error| wrong_key_error(&data, error))?))
        }
    }
}

/// Loads and decodes every row, and then rehearses the activation of this build's feature level. Returns the row count.
fn check_rows(manifest: &Manifest, rows: &Path, store: &Path) -> Result<u64, String> {
    let (state, machine) = export::machine();
    let mut replay = Replay::scratch(store, machine)?;
    for chunk in RowsFile::encoded_chunks(rows).map_err(|error| error.to_string())? {
        replay.add_rows(&chunk.map_err(|error| error.to_string())?)?;
    }
    let mut count = 0;
    replay.for_each(AsOf::Committed, &Table::ALL, |table, key, value| {
        count += 1;
        let is_readable = tables::declaration(table).is_readable(key, &value);
        is_readable.then_some(()).ok_or_else(|| format!("cannot decode a row of the table {}", table.name()))
    })?;
    check_state(manifest, replay.rows(AsOf::Committed))?;
    replay.load()?;
    let index = manifest.position.index + 1;
    let command = encode_command(&Command::RaiseLevel { level: FEATURE_LEVEL });
    let proposal = Proposal { request: RequestId { node: 0, incarnation: index, sequence: 1 }, command };
    replay.apply(&LogEntry { index, stamp_ms: 0, proposals: vec![proposal] })?;
    let violations = state.read().check_invariants();
    violations
        .first()
        .map_or(Ok(count), |violation| Err(format!("the state is inconsistent after the upgrade: {violation}")))
}
