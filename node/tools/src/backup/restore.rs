//! `strowgerd restore`: creates the first node of a new cluster from a backup.

mod archive;
mod missing_files;

use std::path::{Path, PathBuf};

use strowger_cluster::identity::{self, Identity};
use strowger_cluster::offline::{self, BootstrapSource};
use strowger_cluster::online_copy::RowsFile;
use strowger_model::command::codec::encode_command;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ErasureId, NodeId};
use strowger_model::ports::Table;
use strowger_model::recording::RecordingRow;
use strowger_platform::alarms::wall;
use strowger_platform::blobs::BlobStore;
use strowger_platform::bootstrap;
use strowger_platform::config::NodeConfig;
use strowger_platform::file_owner::Owner;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::secrets::{SealKey, Vault};
use strowger_state::operations::restore_commands;

use super::later_state::LaterState;
use super::manifest::Manifest;
use super::restored_audio::RestoredAudio;
use super::voicemail::{self, SampleCounts};
use super::{attachments, continuous, export, reapply_erasures};

/// The options of `strowgerd restore`.
#[derive(Clone, Debug, clap::Args)]
pub struct RestoreOptions {
    /// Directory of a backup or continuous backup; defaults to the node file's continuous backup
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,
    /// Restore a continuous backup as of this time, in the site's time zone or RFC 3339; defaults to the latest
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Restore a continuous backup up to and including this log entry
    #[arg(long, value_name = "N", conflicts_with = "until")]
    until_entry: Option<u64>,
    /// Use an earlier timeline of the continuous backup
    #[arg(long, value_name = "N")]
    timeline: Option<u64>,
    /// Only print the recovery window of the continuous backup
    #[arg(long, conflicts_with_all = ["check", "until", "until_entry", "erased", "skip_erasure", "skip_deletion"])]
    list: bool,
    /// Node file of the new cluster's first node, as written by `strowgerd init`; the node must never have been
    /// started
    #[arg(long, value_name = "FILE", default_value = NodeConfig::SERVICE_FILE)]
    config: PathBuf,
    /// Backup key file; without it, all passwords and recordings are lost
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Restore without the backup key
    #[arg(long, conflicts_with = "key")]
    without_key: bool,
    /// Newer or continuous backup whose erasures, deletions and do-not-call entries are kept; defaults to the newest backup next to DIR
    #[arg(long, value_name = "DIR")]
    erased: Option<PathBuf>,
    /// Do not reapply this later erasure; repeatable
    #[arg(long, value_name = "ID")]
    skip_erasure: Vec<ErasureId>,
    /// Do not reapply the later deletion of this conversation, case, recording or voicemail, or `all`; repeatable
    #[arg(long, value_name = "ID")]
    skip_deletion: Vec<String>,
    /// Accept a backup that lacks attachments or audio, and list them
    #[arg(long, conflicts_with = "list")]
    allow_missing: bool,
    /// Only verify the backup, and list later erasures and deletions
    #[arg(long)]
    check: bool,
}

/// Verifies a backup and creates a new single-node cluster from it.
///
/// # Errors
/// Each cause has its own code. The identity is written to the data directory last, so that a node cannot start from a
/// failed restore.
pub fn restore(options: &RestoreOptions) -> Result<(), OperatorError> {
    let needs_archive = options.list || options.until.is_some() || options.until_entry.or(options.timeline).is_some();
    let is_snapshot = |from: &&Path| from.join("rows").exists() || !(needs_archive || continuous::is_archive(from));
    let Some(from) = options.from.as_deref().filter(is_snapshot) else {
        return archive::restore(options);
    };
    if needs_archive {
        let what = "--until, --until-entry, --timeline and --list need a continuous backup";
        let next = "omit the flag, or set --from to the `directory` in [backup] of the old node file";
        return Err(OperatorError::new(code::USAGE, what, next).at(from.display().to_string()));
    }
    let (manifest, rows) = (Manifest::verify(from)?, from.join("rows"));
    let bytes: u64 = manifest.files.iter().map(|file| file.bytes).sum();
    let old_key = read_key(options, &rows)?;
    let losses = missing_files::in_snapshot(&manifest, from).map_err(restore_error)?;
    missing_files::accept(options, code::BACKUP_DAMAGED, &losses)?;
    let mut later = match options.erased {
        Some(_) => LaterState::after(manifest.position.index),
        None => LaterState::from_sibling_backup(from, &manifest),
    };
    if options.check {
        print_check(&manifest, bytes, &select_later(options, &manifest, later)?, &losses);
        return Ok(());
    }
    let config = NodeConfig::load(&options.config)?;
    prepare_data_dir(&config.data)?;
    match archive::later_state(&config, options.key.as_deref(), manifest.position.index) {
        Ok(archived) => later = later.or_newer(archived),
        Err(error) => {
            eprintln!("warning: cannot read later erasures and do-not-call entries: {error}")
        }
    }
    let later = select_later(options, &manifest, later)?;
    restore_blobs(&manifest, from, &config.data).map_err(restore_error)?;
    attachments::restore(&manifest, from, &config.data).map_err(restore_error)?;
    // The audio cannot be decrypted without the old key.
    let samples = match old_key {
        Some(_) => voicemail::restore(&manifest, from, &config.data).map_err(restore_error)?,
        None => SampleCounts::new(),
    };
    bootstrap_cluster(&config, Restored { manifest, rows, bytes, samples, later, old_key })
}

/// A verified backup state whose audio has already been copied to the data directory.
struct Restored {
    manifest: Manifest,
    /// Path of the rows file.
    rows: PathBuf,
    bytes: u64,
    samples: SampleCounts,
    later: LaterState,
    old_key: Option<SealKey>,
}

pub(crate) fn restore_error(error: impl std::fmt::Display) -> OperatorError {
    OperatorError::from_error(code::RESTORE_FAILED, &error, "empty the data directory and retry, or use another backup")
}

/// Applies `--erased`, `--skip-erasure` and `--skip-deletion`.
fn select_later(
    options: &RestoreOptions,
    manifest: &Manifest,
    mut later: LaterState,
) -> Result<LaterState, OperatorError> {
    if let Some(dir) = &options.erased {
        let newer = if !dir.join("rows").exists() && continuous::is_archive(dir) {
            archive::later_state_from_dir(options, dir, manifest)?
        } else {
            LaterState::from_backup(dir, manifest)?
        };
        later = later.or_newer(newer);
    }
    later.deletions.skip(&options.skip_deletion)?;
    later.skip(&options.skip_erasure)?;
    for id in &options.skip_erasure {
        eprintln!("skipping erasure {id}");
    }
    Ok(later)
}

/// Bootstraps the new cluster. The last step of every restore.
fn bootstrap_cluster(config: &NodeConfig, restored: Restored) -> Result<(), OperatorError> {
    let (manifest, old_key, bytes) = (&restored.manifest, &restored.old_key, restored.bytes);
    let failed = |error: &dyn std::fmt::Display| restore_error(error).at(config.data.display().to_string());
    let identity = identity::new(&manifest.name, config.id, bootstrap::cluster_address(config));
    let identity = identity.map_err(|error| failed(&error))?;
    let vault = Vault::new(|context| identity.derive_key(context));
    let mut audio = RestoredAudio::new(NodeId(config.id), restored.samples);
    let carry_over = restored.later.carry_over((&restored.rows, &manifest.taken_at), &vault, old_key.as_ref());
    let carry_over = carry_over.map_err(|error| failed(&error))?;
    let initial_commands: Vec<Vec<u8>> =
        restore_commands(wall()).iter().chain(&carry_over.commands).map(encode_command).collect();
    let (mut decrypted, mut lost) = (0_u64, 0_u64);
    let edit = |table: Table, key: &[u8], value: Vec<u8>| match table {
        // The nodes that made these requests are not in the new cluster.
        Table::Reply => None,
        Table::Secret => {
            let resealed = old_key.as_ref().and_then(|old| reseal(&vault, old, key, &value));
            match &resealed {
                Some(_) => decrypted += 1,
                None => lost += 1,
            }
            resealed
        }
        Table::Recording => Some(audio.rewrite_recording(&vault, old_key.as_ref(), value)),
        Table::Voicemail => Some(audio.rewrite_voicemail(value)),
        _ => Some(value),
    };
    let source = BootstrapSource {
        identity: &identity,
        rows: &restored.rows,
        added: &carry_over.rows,
        position: manifest.position,
        initial_commands: &initial_commands,
    };
    let result = offline::bootstrap_from(&config.data, &source, edit, |rows| check_state(manifest, rows));
    let rows = result.map_err(|error| failed(&error))?;
    let (cluster, node, entry) = (&identity.cluster, identity.node, manifest.position.index);
    let token = bootstrap::token_file(&config.data);
    println!(
        "restored cluster={cluster} node={node} entry={entry} rows={rows} secrets={decrypted} \
         bytes={bytes} as_of={} token={}",
        manifest.taken_at,
        token.display()
    );
    carry_over.report.iter().for_each(|line| eprintln!("{line}"));
    audio.report_missing(&config.data);
    print_next_steps(lost);
    bootstrap::load(config)?;
    let owner = Owner::for_daemon(config, None)?;
    owner.map_or(Ok(()), |owner| owner.chown_files(config))
}

/// Prints the result of `--check`.
fn print_check(manifest: &Manifest, bytes: u64, later: &LaterState, losses: &[String]) {
    let verdict = if losses.is_empty() { "whole" } else { "incomplete" };
    println!(
        "{verdict} cluster={} entry={} taken_at={} rows={} bytes={bytes}",
        manifest.cluster, manifest.position.index, manifest.taken_at, manifest.rows
    );
    for row in later.erasures.values() {
        println!("later {}", reapply_erasures::describe(row));
    }
    for deletion in later.deletions.descriptions() {
        println!("later {deletion}");
    }
}

/// Prints the operator's next steps. `lost` is the number of passwords that could not be decrypted.
fn print_next_steps(lost: u64) {
    if lost > 0 {
        eprintln!(
            "cannot decrypt {lost} passwords: set new ones with `strowger extension import`, and \
             restart auto-provisioned phones"
        );
    }
    println!(
        "campaigns, connectors, callbacks and notifications are on hold, so that nothing is sent twice. Once the \
         node is running, review them with `strowger restore status`, and release them with `strowger restore resume all`"
    );
    println!(
        "the cluster has a new backup key; the old key cannot decrypt new backups. Once it is \
         running, save the new key: `strowgerd backup --to DIR --key-to FILE`"
    );
}

fn wrong_key_error(file: &Path, what: impl ToString) -> OperatorError {
    let next = "specify the file that `strowgerd backup --key-to` wrote for this backup";
    OperatorError::new(code::BACKUP_KEY, what.to_string(), next).at(file.display().to_string())
}

/// Returns the backup key and its text form.
fn read_key_file(file: &Path) -> Result<(SealKey, String), OperatorError> {
    let text = std::fs::read_to_string(file).map_err(|error| wrong_key_error(file, error))?;
    let text = text.trim_start_matches('\u{feff}').trim();
    let key = SealKey::parse(text).ok_or_else(|| wrong_key_error(file, "not a backup key"))?;
    Ok((key, text.to_owned()))
}

/// Reads and checks the backup key. Returns `None` with `--without-key`, or with `--check` if no key is given.
fn read_key(options: &RestoreOptions, rows: &Path) -> Result<Option<SealKey>, OperatorError> {
    match &options.key {
        Some(file) => {
            let (key, _) = read_key_file(file)?;
            match key_matches(&key, rows).map_err(|error| wrong_key_error(file, error))? {
                true => Ok(Some(key)),
                false => Err(wrong_key_error(file, "the key belongs to another cluster")),
            }
        }
        None if options.without_key || options.check => Ok(None),
        None => {
            let what = "the passwords in this backup are encrypted";
            let next = "specify the key with --key; --without-key loses all passwords and recordings";
            Err(OperatorError::new(code::BACKUP_KEY, what, next))
        }
    }
}

/// True if the key decrypts any of these rows, or if none of them is encrypted.
fn key_matches(key: &SealKey, rows: &Path) -> std::io::Result<bool> {
    let mut is_encrypted = false;
    let decrypts = RowsFile::any(rows, |table, name, value| match table {
        Table::Secret => {
            is_encrypted = true;
            key.opens_secret(name, value)
        }
        Table::Recording => {
            // Skip recordings with an empty audio key. They come from an earlier `--without-key` restore, and no backup
            // key decrypts them.
            let row = decode_row::<RecordingRow>(value).filter(|row| !row.key.is_empty());
            is_encrypted |= row.is_some();
            row.is_some_and(|row| key.opens_recording(row.id, &row.key))
        }
        _ => false,
    })?;
    Ok(decrypts || !is_encrypted)
}

/// Creates or empties the data directory. A non-empty one is accepted only if its node has never run, because
/// `strowgerd init` creates such a directory along with the node file.
fn prepare_data_dir(data: &Path) -> Result<(), OperatorError> {
    let dir = data.display().to_string();
    let target_error = |what: &str| {
        let next = format!("stop the node, move the directory aside with `mv {dir} {dir}.old`, and retry");
        OperatorError::new(code::RESTORE_TARGET, what, next).at(dir.clone())
    };
    let entries = std::fs::create_dir_all(data).and_then(|()| list_dir(data));
    let entries = entries.map_err(|error| target_error(&error.to_string()))?;
    if entries.is_empty() {
        return Ok(());
    }
    if !has_never_run(data, &entries) {
        return Err(target_error("the data directory is not empty"));
    }
    let mut files = entries.iter();
    let removed = files
        .try_for_each(|file| if file.is_dir() { std::fs::remove_dir_all(file) } else { std::fs::remove_file(file) });
    removed.map_err(|error| target_error(&error.to_string()))
}

/// Lists a directory, excluding `lost+found`.
pub(crate) fn list_dir(dir: &Path) -> std::io::Result<Vec<PathBuf>> {
    let files = std::fs::read_dir(dir)?.map(|file| Ok(file?.path()));
    let mut files = files.collect::<std::io::Result<Vec<PathBuf>>>()?;
    files.retain(|file| !file.ends_with("lost+found"));
    Ok(files)
}

/// True if `files` are only those that `strowgerd init` creates in `data`. A node that has run also has a store.
fn has_never_run(data: &Path, files: &[PathBuf]) -> bool {
    let init_files = [data.join("identity"), bootstrap::token_file(data), bootstrap::ca_file(data)];
    files.iter().all(|file| init_files.contains(file))
        && !data.join("identity/incarnations").exists()
        && Identity::load(data).is_ok_and(|identity| identity.founder)
}

/// Copies the audio files. The store verifies each against its content hash on read.
fn restore_blobs(manifest: &Manifest, from: &Path, data: &Path) -> std::io::Result<()> {
    let store = BlobStore::new(data.join("blobs"));
    for file in manifest.blobs() {
        store.put_blocking(&std::fs::read(from.join(&file.path))?)?;
    }
    Ok(())
}

/// Re-encrypts a secret of the old cluster for the new one.
fn reseal(vault: &Vault, old: &SealKey, key: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
    let (tenant, name) = reapply_erasures::parse_secret_key(key)?;
    vault.reseal(old, &tenant, &name, sealed)
}

/// Loads the state from the rows that were written and compares it with the manifest.
fn check_state(manifest: &Manifest, rows: &dyn strowger_model::ports::RowsRead) -> Result<(), String> {
    let (state, mut machine) = export::machine();
    machine.restore(rows);
    let state = state.read();
    let (hash, index) = (hex::encode(state.meta.hash), state.meta.index);
    if hash != manifest.state_hash || index > manifest.position.index {
        let (expected, expected_index) = (&manifest.state_hash, manifest.position.index);
        return Err(format!(
            "state hash {hash} at entry {index} does not match the backup's {expected} at {expected_index}"
        ));
    }
    match state.check_invariants().first() {
        Some(violation) => Err(format!("the state is inconsistent: {violation}")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(clap::Parser)]
    struct Cli {
        #[command(flatten)]
        options: RestoreOptions,
    }

    #[test]
    fn config_defaults_to_service_node_file() {
        let cli = <Cli as clap::Parser>::parse_from(["restore", "--from", "backup"]);
        let default = Path::new(NodeConfig::SERVICE_FILE);
        assert_eq!(cli.options.config, default);
    }

    #[test]
    fn data_dir_is_cleared_only_if_node_never_ran() {
        let dir = tempfile::tempdir().expect("temp dir");
        let text = "[node]\nid = 1\n[listen]\naddress = \"127.0.0.1\"\n";
        let file = dir.path().join("node.toml");
        let config = NodeConfig::parse(&file, text, std::iter::empty()).expect("valid");
        bootstrap::init(&config, "lab").expect("initialised");
        prepare_data_dir(&config.data).expect("an unused data directory is cleared");
        assert!(list_dir(&config.data).expect("readable directory").is_empty());

        bootstrap::init(&config, "lab").expect("reinitialised");
        std::fs::create_dir(config.data.join("store")).expect("writable");
        let error = prepare_data_dir(&config.data).expect_err("the node has run");
        assert_eq!(error.code, code::RESTORE_TARGET);
        assert!(error.next.contains("mv "), "{error}");
        bootstrap::load(&config).expect("the identity is intact");
    }
}
