//! `strowgerd migrate`: converts a data directory or a backup from the postcard format, offline.
//!
//! The source is only read. A row that cannot be converted fails the whole migration. The identity of a
//! data directory and the manifest of a backup are written last, so an interrupted migration leaves
//! nothing that can be started or restored.

mod backup;
mod data;
mod postcard;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};

use strowger_cluster::offline::split_key;
use strowger_cluster::online_copy::RowsWriter;
use strowger_model::ports::Table;
use strowger_platform::file_owner::Owner;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::secrets::SealKey;

/// The options of `strowgerd migrate`.
#[derive(Clone, Debug, clap::Args)]
pub struct MigrateOptions {
    /// Data directory of a stopped node, or a backup; it is not modified
    #[arg(long, value_name = "DIR")]
    from: PathBuf,
    /// New or empty directory for the result
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
    /// For a backup: the key file that was written with it
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// For a backup whose key is lost: drop the extensions' passwords
    #[arg(long, conflicts_with = "key")]
    without_key: bool,
    /// For a data directory: drop changes that are in the node's Raft log but were never applied
    #[arg(long, conflicts_with_all = ["key", "without_key"])]
    discard_unapplied: bool,
}

/// Rows written, by table.
type Counts = BTreeMap<Table, u64>;

/// Migrates a data directory or a backup, and prints what it contained.
///
/// # Errors
/// [`code::MIGRATION`], or the code of a damaged or locked source. The target is then left empty.
pub fn migrate(options: &MigrateOptions) -> Result<(), OperatorError> {
    let (from, to) = (&options.from, &options.to);
    prepare_target(from, to)?;
    let migrated = if from.join("manifest.json").exists() { backup::migrate(options) } else { data::migrate(options) };
    let (counts, next) = migrated.inspect_err(|_| clear(to))?;
    Owner::copy_permissions(from, to).map_err(|error| unwritable_target_error(to, &error))?;
    let tables = [
        ("site_versions", Table::Site),
        ("secrets", Table::Secret),
        ("customers", Table::Customer),
        ("interactions", Table::Interaction),
        ("callbacks", Table::Callback),
        ("cdrs", Table::Cdr),
        ("calls_in_progress", Table::Call),
        ("intervals", Table::Interval),
    ];
    let counts = tables.map(|(name, table)| format!("{name}={}", counts.get(&table).unwrap_or(&0)));
    println!("migrated {} to={}\n{next}", counts.join(" "), to.display());
    println!(
        "CDRs and statistics now have a retention period. Set `records_days` under [tenant] before the next \
         `strowger site apply`: without it, those older than {} days are then deleted.",
        strowger_model::limits::CDR_RETENTION_DAYS
    );
    Ok(())
}

/// Creates the target, which must be empty and outside the source.
fn prepare_target(from: &Path, to: &Path) -> Result<(), OperatorError> {
    let source = from.canonicalize();
    let source = source.map_err(|error| migration_error(from, &error, "check the path given as --from"))?;
    let target = std::path::absolute(to).map_err(|error| unwritable_target_error(to, &error))?;
    let existing = target.ancestors().find_map(|path| path.canonicalize().ok());
    let next = "set --to to a new or empty directory outside the source";
    if existing.is_some_and(|path| path.starts_with(&source)) {
        return Err(migration_error(to, &"the target is inside the source", next));
    }
    let entries = std::fs::create_dir_all(to).and_then(|()| crate::backup::list_dir(to));
    if !entries.map_err(|error| unwritable_target_error(to, &error))?.is_empty() {
        return Err(migration_error(to, &"the target is not empty", next));
    }
    Ok(())
}

/// Removes the output of a failed migration. Anything that remains is reported by the next attempt.
fn clear(target: &Path) {
    for path in crate::backup::list_dir(target).unwrap_or_default() {
        let _ = std::fs::remove_dir_all(&path).or_else(|_| std::fs::remove_file(&path));
    }
}

/// Converts stored rows into a rows file in the backup format.
fn convert_rows(
    rows: impl Iterator<Item = Result<strowger_model::ports::Row, String>>,
    seal: Option<&SealKey>,
    source: &Path,
    file: &Path,
) -> Result<Counts, OperatorError> {
    let write_failed = |error: io::Error| unwritable_target_error(file, &error);
    let mut writer = RowsWriter::create(file, None).map_err(write_failed)?;
    let mut counts = Counts::new();
    for row in rows {
        let (key, value) = row.map_err(|reason| unreadable_source_error(source, &reason))?;
        // Join tokens and node numbers belong to the old membership.
        let Some((table, key)) = split_key(&key) else {
            continue;
        };
        let converted = postcard::convert(table, key, &value, seal).map_err(|reason| {
            let what = format!("cannot convert {} \"{}\": {reason}", table.name(), key.escape_ascii());
            unreadable_source_error(source, &what)
        })?;
        for (table, key, value) in converted {
            writer.put(table, &key, value).map_err(write_failed)?;
            *counts.entry(table).or_default() += 1;
        }
    }
    writer.finish().map_err(write_failed)?;
    Ok(counts)
}

fn migration_error(path: &Path, error: &dyn Display, next: &str) -> OperatorError {
    OperatorError::from_error(code::MIGRATION, error, next).at(path.display().to_string())
}

fn unreadable_source_error(path: &Path, error: &dyn Display) -> OperatorError {
    migration_error(path, error, "migrate another node's data directory, or a backup with its key")
}

fn unwritable_target_error(path: &Path, error: &dyn Display) -> OperatorError {
    migration_error(path, error, "check permissions and free disk space, then try again")
}

fn already_current_error(path: &Path) -> OperatorError {
    migration_error(path, &"it is already in the current format", "no migration is needed")
}
