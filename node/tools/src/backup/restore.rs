//! `strowgerd restore`: creates the first node of a new cluster from a backup.

mod archive;
mod missing_files;

use std::path::{Path, PathBuf};

use strowger_cluster::identity::{self, Identity};
use strowger_cluster::offline::{self, BootstrapSource};
use strowger_cluster::online_copy::{CopyPosition, RowsFile};
use strowger_model::cluster::meta::{META_KEY, MetaRow};
use strowger_model::command::codec::encode_command;
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::{ErasureId, NodeId};
use strowger_model::ports::Table;
use strowger_model::recording::RecordingRow;
use strowger_platform::alarms::wall;
use strowger_platform::blobs::BlobStore;
use strowger_platform::bootstrap;
use strowger_platform::config::NodeConfig;
use strowger_platform::file_owner::Owner;
use strowger_platform::object_store::Backend;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::secrets::{SealKey, Vault};
use strowger_state::operations::restore_commands;

use super::encryption::{BackupKey, wrong_key_error};
use super::later::{Later, Sources};
use super::manifest::Manifest;
use super::restored_audio::RestoredAudio;
use super::scratch::Scratch;
use super::voicemail::{self, SampleCounts};
use super::{attachments, continuous, export};

/// The options of `strowgerd restore`.
#[derive(Clone, Debug, clap::Args)]
pub struct RestoreOptions {
    /// Directory of a backup or continuous backup; defaults to the node file's continuous backup
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,
    /// Restore a continuous backup as of this time, in the site's time zone or RFC 3339; defaults to the latest
    ///
    /// If the cluster's clock passed that time twice, one occurrence is picked, normally the later, and the
    /// --until-entry for the other is printed. The replay must reproduce the archived state hash. An archive that was
    /// rolled back as a whole looks intact, so check the printed `as_of`. Restore time grows with the database, the
    /// audio, and up to two days of log.
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Restore a continuous backup up to and including this log entry
    #[arg(long, value_name = "N", conflicts_with = "until")]
    until_entry: Option<u64>,
    /// Use an earlier timeline of the continuous backup
    ///
    /// A timeline begins when `strowgerd recover` discards archived entries, or the `head` object is lost.
    #[arg(long, value_name = "N")]
    timeline: Option<u64>,
    /// Only print the recovery window of the continuous backup
    #[arg(long, conflicts_with_all = ["check", "until", "until_entry", "erased", "skip_erasure", "skip_deletion", "skip_revocation"])]
    list: bool,
    /// Node file of the new cluster's first node, as written by `strowgerd init`; the node must never have been
    /// started
    #[arg(long, value_name = "FILE", default_value = NodeConfig::SERVICE_FILE)]
    config: PathBuf,
    /// Backup key file; repeat it for each cluster that was restored from this site's backups since
    #[arg(long, value_name = "FILE")]
    key: Vec<PathBuf>,
    /// Restore an unencrypted backup without its key, which loses all passwords and recordings
    ///
    /// Voicemail becomes unplayable too. Reapply the site file to reload passwords from files and generate the rest,
    /// then reboot provisioned phones.
    #[arg(long, conflicts_with = "key")]
    without_key: bool,
    /// Further backup or old data directory whose erasures, do-not-call entries and revocations are kept; repeatable
    #[arg(long, value_name = "DIR")]
    erased: Vec<PathBuf>,
    /// Do not reapply this later erasure; repeatable
    #[arg(long, value_name = "ID")]
    skip_erasure: Vec<ErasureId>,
    /// Do not reapply the later deletion of this conversation, case, recording or voicemail, or `all`; repeatable
    #[arg(long, value_name = "ID")]
    skip_deletion: Vec<String>,
    /// Do not keep the later revocation of this user, token, extension or phone, or `all`; repeatable
    #[arg(long, value_name = "NAME")]
    skip_revocation: Vec<String>,
    /// Restore although a later state cannot be read, which undoes its erasures, do-not-call entries and revocations
    ///
    /// Damage to a continuous backup after the restored time also needs this.
    #[arg(long, conflicts_with = "list")]
    allow_unknown: bool,
    /// Accept a backup that lacks attachments or audio, and list them
    ///
    /// Reapply the site file if its audio is among them.
    #[arg(long, conflicts_with = "list")]
    allow_missing: bool,
    /// Only verify the backup, and list later erasures, deletions and revocations
    ///
    /// An encrypted snapshot's content is checked only with --key. A continuous backup is read in full and replayed in
    /// `$TMPDIR`, and its audio and attachments are verified. This is safe beside a running cluster.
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
    let (manifest, keys) = (Manifest::verify(from)?, read_keys(options)?);
    let bytes: u64 = manifest.files.iter().map(|file| file.bytes).sum();
    let old_key = select_key(options, &keys, &manifest, from)?;
    if manifest.key_id.is_some() && old_key.is_none() {
        print_check(&manifest, bytes, &[]);
        eprintln!("only the checksums were verified: add --key to check the content, and to list later erasures");
        return Ok(());
    }
    let config = (!options.check).then(|| NodeConfig::load(&options.config)).transpose()?;
    let data = config.as_ref().map(|config| config.data.as_path());
    data.map_or(Ok(()), prepare_data_dir)?;
    let scratch = Scratch::create(data)?;
    let plain = decrypt(&manifest, from, old_key, &scratch)?;
    let rows = plain.join("rows");
    let losses = missing_files::in_snapshot(&manifest, plain).map_err(restore_error)?;
    missing_files::accept(options, code::BACKUP_DAMAGED, &losses)?;
    let sources = Sources::new(&manifest, &keys, &scratch.0);
    let later =
        read_later(options, config.as_ref(), sources, &rows, |sources| sources.add_snapshots(&from.join("..")))?;
    let Some(config) = &config else {
        print_check(&manifest, bytes, &losses);
        later.descriptions().for_each(|line| println!("later {line}"));
        return Ok(());
    };
    restore_blobs(&manifest, from, &config.data).map_err(restore_error)?;
    attachments::restore(&manifest, plain, &config.data).map_err(restore_error)?;
    // The audio cannot be decrypted without the old key.
    let samples = match old_key {
        Some(_) => voicemail::restore(&manifest, from, &config.data).map_err(restore_error)?,
        None => SampleCounts::new(),
    };
    bootstrap_cluster(
        config,
        Restored { manifest, rows, bytes, samples, later, old_key: old_key.map(BackupKey::cipher) },
    )
}

/// Returns the directory that has a snapshot's rows and attachments in plaintext.
pub(super) fn decrypt<'a>(
    manifest: &Manifest,
    from: &'a Path,
    key: Option<&BackupKey>,
    scratch: &'a Scratch,
) -> Result<&'a Path, OperatorError> {
    let Some(key) = key.filter(|_| manifest.key_id.is_some()) else {
        return Ok(from);
    };
    key.decrypt_rows(from, &scratch.0).map_err(restore_error)?;
    if manifest.files.iter().any(|file| file.path == attachments::PACK) {
        key.decrypt_attachments(from, &scratch.0).map_err(restore_error)?;
    }
    Ok(&scratch.0)
}

/// A verified backup state whose audio has already been copied to the data directory.
struct Restored {
    manifest: Manifest,
    /// Path of the rows file.
    rows: PathBuf,
    bytes: u64,
    samples: SampleCounts,
    later: Later,
    old_key: Option<SealKey>,
}

pub(crate) fn restore_error(error: impl std::fmt::Display) -> OperatorError {
    OperatorError::from_error(code::RESTORE_FAILED, &error, "empty the data directory and retry, or use another backup")
}

pub(super) fn configured_backend(config: &NodeConfig) -> Option<Backend> {
    strowger_platform::http_client::proxy::install(config.proxy.clone());
    config.backup.as_ref().map(|settings| settings.backend.clone())
}

/// Reads every later state that can be found, and applies the `--skip` flags. `add_neighbours` adds those that are
/// stored beside the restored backup.
fn read_later(
    options: &RestoreOptions,
    config: Option<&NodeConfig>,
    mut sources: Sources<'_>,
    rows: &Path,
    add_neighbours: impl FnOnce(&mut Sources<'_>),
) -> Result<Later, OperatorError> {
    // Data directories come first, because their keys may decrypt the other sources.
    let (data_dirs, backups): (Vec<_>, Vec<_>) = options.erased.iter().partition(|dir| dir.join("store").exists());
    config.inspect(|config| sources.add_former_data_dirs(&config.data));
    data_dirs.into_iter().chain(backups).try_for_each(|dir| sources.add_named(dir))?;
    config.and_then(configured_backend).inspect(|backend| sources.add_archives(backend));
    add_neighbours(&mut sources);
    let (mut later, unread) = sources.finish(rows)?;
    if !unread.is_empty() && !options.allow_unknown && !options.check {
        let what = format!("cannot tell who was erased, blocked or removed later: {}", unread.join("; "));
        let next = "add that cluster's key with another --key, or its old data directory with --erased; to undo those \
                    changes, add --allow-unknown";
        return Err(OperatorError::new(code::RESTORE_UNKNOWN, what, next));
    }
    for reason in unread {
        eprintln!("warning: later erasures, do-not-call entries and revocations are unknown: {reason}");
    }
    later.skip(&options.skip_erasure, &options.skip_deletion, &options.skip_revocation)?;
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
    let new_key = BackupKey::from_vault(&vault).cipher();
    let mut audio = RestoredAudio::new(NodeId(config.id), restored.samples);
    let lineage = restored.later.lineage(manifest, wall());
    let carry_over = restored.later.carry_over((&restored.rows, manifest.point().at), lineage.first_index);
    let mut carry_over = carry_over.map_err(|error| failed(&error))?;
    for (key, plain) in &carry_over.secrets {
        carry_over
            .rows
            .extend(plain.as_ref().map(|plain| (Table::Secret, (key.clone(), new_key.seal_secret(key, plain)))));
    }
    let initial_commands: Vec<Vec<u8>> =
        restore_commands(wall()).iter().chain(&carry_over.commands).map(encode_command).collect();
    let (mut decrypted, mut lost) = (0_u64, 0_u64);
    let edit = |table: Table, key: &[u8], value: Vec<u8>| match table {
        Table::Meta if key == META_KEY => {
            decode_row::<MetaRow>(&value).map(|meta| encode_row(&MetaRow { lineage: lineage.clone(), ..meta }))
        }
        // The nodes that made these requests are not in the new cluster.
        Table::Reply => None,
        Table::Secret => {
            let plain = old_key.as_ref().and_then(|old| old.open_secret(key, &value));
            // Only extensions' secret names contain no spaces.
            lost += u64::from(plain.is_none() && !key.contains(&b' '));
            decrypted += u64::from(plain.is_some());
            plain.filter(|_| !carry_over.secrets.contains_key(key)).map(|plain| new_key.seal_secret(key, &plain))
        }
        Table::Recording => Some(audio.rewrite_recording(&vault, old_key.as_ref(), value)),
        Table::Voicemail => Some(audio.rewrite_voicemail(value)),
        _ => Some(value),
    };
    let source = BootstrapSource {
        identity: &identity,
        rows: &restored.rows,
        added: &carry_over.rows,
        position: CopyPosition { index: lineage.first_index, ..manifest.position },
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
fn print_check(manifest: &Manifest, bytes: u64, losses: &[String]) {
    let verdict = if losses.is_empty() { "whole" } else { "incomplete" };
    println!(
        "{verdict} cluster={} entry={} taken_at={} rows={} bytes={bytes}",
        manifest.cluster, manifest.position.index, manifest.taken_at, manifest.rows
    );
}

/// Prints the operator's next steps. `lost` is the number of SIP passwords that could not be decrypted.
fn print_next_steps(lost: u64) {
    if lost > 0 {
        eprintln!(
            "cannot decrypt the passwords, including those of {lost} extensions: set new ones with `strowger extension import`, and \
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

fn read_keys(options: &RestoreOptions) -> Result<Vec<BackupKey>, OperatorError> {
    options.key.iter().map(|file| BackupKey::read(file)).collect()
}

/// Picks the key of a snapshot. Returns `None` with `--without-key`, or with `--check` if no key is given.
fn select_key<'k>(
    options: &RestoreOptions,
    keys: &'k [BackupKey],
    manifest: &Manifest,
    from: &Path,
) -> Result<Option<&'k BackupKey>, OperatorError> {
    for key in keys {
        let is_match = match &manifest.key_id {
            Some(id) => *id == key.id(),
            None => key_matches(&key.cipher(), &from.join("rows")).map_err(restore_error)?,
        };
        if is_match {
            return Ok(Some(key));
        }
    }
    match options.key.first() {
        Some(file) => Err(wrong_key_error(file, "the key belongs to another cluster")),
        None if options.check => Ok(None),
        None if manifest.key_id.is_some() => {
            Err(OperatorError::new(code::BACKUP_KEY, "this backup is encrypted", "specify the key with --key"))
        }
        None if options.without_key => Ok(None),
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

/// Loads the state from the rows that were written and compares it with the manifest.
pub(super) fn check_state(manifest: &Manifest, rows: &dyn strowger_model::ports::RowsRead) -> Result<(), String> {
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
