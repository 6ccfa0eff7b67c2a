//! `strowgerd restore`: makes the first node of a new cluster from a backup.

use std::cell::RefCell;
use std::path::{Path, PathBuf};

use strowger_cluster::copy::RowsFile;
use strowger_cluster::identity::{self, Identity};
use strowger_cluster::offline::{self, Founding};
use strowger_core::ports::Table;
use strowger_core::recording::RecordingRow;
use strowger_core::state::command::Command;
use strowger_core::state::engine::machine::encode_command;
use strowger_core::state::{ExchangeMachine, SharedState, decode_row};
use strowger_platform::blobs::BlobStore;
use strowger_platform::bootstrap;
use strowger_platform::config::NodeConfig;
use strowger_platform::doctor::Idle;
use strowger_platform::fault::{Fault, code};
use strowger_platform::ownership::Owner;
use strowger_platform::secrets::{SealKey, Vault};

use super::erased::{self, Again};
use super::manifest::Manifest;
use super::sounds::Sounds;

/// The options of `strowgerd restore`.
#[derive(Clone, Debug, clap::Args)]
pub struct RestoreOptions {
    /// Backup directory
    #[arg(long, value_name = "DIR")]
    from: PathBuf,
    /// Node file of the new cluster's first node, as written by `strowgerd init`; the node must never have been
    /// started
    #[arg(long, value_name = "FILE", default_value = NodeConfig::OF_SERVICE)]
    config: PathBuf,
    /// Backup key file; without it, all passwords and recordings are lost
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Restore without the backup key
    #[arg(long, conflicts_with = "key")]
    without_key: bool,
    /// Newer backup whose GDPR erasures are reapplied; defaults to the newest backup next to DIR
    #[arg(long, value_name = "DIR")]
    erased: Option<PathBuf>,
    /// Only verify the backup
    #[arg(long)]
    check: bool,
}

/// Verifies a backup and makes a new cluster with one node from it.
///
/// # Errors
/// Each reason has its own code. The data folder gets an identity in the last step, so that no
/// node can run on the remains of a failed restore.
pub fn restore(options: &RestoreOptions) -> Result<(), Fault> {
    let manifest = Manifest::verify(&options.from)?;
    let bytes: u64 = manifest.files.iter().map(|file| file.bytes).sum();
    if options.check {
        return tell_whole(options, &manifest, bytes);
    }
    let config = NodeConfig::load(&options.config)?;
    let old_key = read_key(options)?;
    prepare(&config.data)?;
    let identity = identity::new(
        &manifest.name,
        config.id,
        bootstrap::cluster_address(&config),
    );
    let failed = |error: &dyn std::fmt::Display| {
        let next = "empty the data directory and retry, or use another backup";
        Fault::of(code::RESTORE_FAILED, error, next).at(config.data.display().to_string())
    };
    let identity = identity.map_err(|error| failed(&error))?;
    let vault = Vault::new(|context| identity.derive_key(context));
    restore_blobs(&manifest, &options.from, &config.data).map_err(|error| failed(&error))?;
    let mut sounds = Sounds::restore((&manifest, &options.from), &config, old_key.is_some())
        .map_err(|error| failed(&error))?;
    let (mut opened, mut lost) = (0_u64, 0_u64);
    let first = RefCell::new(vec![encode_command(&Command::Refounded)]);
    let mut again = Again::nobody(&vault, &first);
    read_erased(&mut again, options, &manifest, old_key.as_ref())?;
    let mut edit = |table: Table, key: &[u8], value: Vec<u8>| match table {
        // The nodes that made these requests are not in the new cluster.
        Table::Reply => None,
        Table::Secret => {
            let resealed = old_key
                .as_ref()
                .and_then(|old| reseal(&vault, old, key, &value));
            match &resealed {
                Some(_) => opened += 1,
                None => lost += 1,
            }
            resealed
        }
        Table::Recording => Some(sounds.recording(&vault, old_key.as_ref(), value)),
        Table::Message => Some(sounds.message(value)),
        _ => Some(value),
    };
    let mut look = |table: Table, key: &[u8], value: Vec<u8>| {
        again.look(table, key, &value);
        edit(table, key, value)
    };
    let founding = Founding {
        identity: &identity,
        rows: &options.from.join("rows"),
        taken: manifest.taken,
        first: &first,
        is_backdated: false,
    };
    let found = offline::found_from(&config.data, &founding, &mut look, |rows| {
        check_state(&manifest, rows)
    });
    let rows = found.map_err(|error| failed(&error))?;
    let (cluster, node, entry) = (&identity.cluster, identity.node, manifest.taken.index);
    let token = bootstrap::token_file(&config.data);
    println!(
        "restored cluster={cluster} node={node} entry={entry} rows={rows} secrets={opened} bytes={bytes} token={}",
        token.display()
    );
    tell_rest(again.found(), lost);
    sounds.tell(&config.data);
    bootstrap::load(&config)?;
    let owner = Owner::of_daemon(&config, None)?;
    owner.map_or(Ok(()), |owner| owner.give(&config))
}

/// Says that a backup is whole, and that the key fits if one was given.
fn tell_whole(options: &RestoreOptions, manifest: &Manifest, bytes: u64) -> Result<(), Fault> {
    if options.key.is_some() {
        read_key(options)?;
    }
    println!(
        "whole cluster={} entry={} taken_at={} rows={} bytes={bytes}",
        manifest.cluster, manifest.taken.index, manifest.taken_at, manifest.rows
    );
    Ok(())
}

/// Says what is left to do after a restore: about people who were erased since, and passwords that cannot be opened,
/// and the new key.
fn tell_rest((found, left): (usize, usize), lost: u64) {
    if found > 0 {
        eprintln!(
            "{found} customers or numbers were erased after this backup: reapplying the erasures"
        );
    }
    if left > 0 {
        eprintln!("{left} of these exceed the limit on pending erasures: erase them manually");
    }
    if lost > 0 {
        eprintln!(
            "cannot decrypt {lost} passwords: set new ones with `strowger extension import`, and \
             restart auto-provisioned phones"
        );
    }
    println!(
        "the cluster has a new backup key; the old key cannot decrypt new backups. Once it is \
         running, save the new key: `strowgerd backup --to DIR --key-to FILE`"
    );
}

/// Takes in who was erased after the backup was taken. Newer ones may be damaged, which is why somebody restores this
/// one: then the next is asked.
fn read_erased(
    again: &mut Again<'_>,
    options: &RestoreOptions,
    manifest: &Manifest,
    old_key: Option<&SealKey>,
) -> Result<(), Fault> {
    let (since, taken_at) = (manifest.taken.index, &manifest.taken_at);
    let Some(old_key) = old_key else {
        eprintln!(
            "erasures after {taken_at} cannot be reapplied without the key: repeat them manually"
        );
        return Ok(());
    };
    if let Some(named) = &options.erased {
        let read = again.read(named, old_key, since);
        return read.map_err(|error| {
            let next = "empty the data directory, and specify another backup with --erased";
            Fault::of(code::BACKUP_DAMAGED, &error, next).at(named.display().to_string())
        });
    }
    for place in erased::newer(&options.from, manifest) {
        match again.read(&place, old_key, since) {
            Ok(()) => return Ok(()),
            Err(error) => eprintln!("{}: {error}", place.display()),
        }
    }
    eprintln!("no newer backup lists erasures after {taken_at}: repeat them manually");
    Ok(())
}

/// The key of the backup's cluster; `None` if the operator has said that there is none.
fn read_key(options: &RestoreOptions) -> Result<Option<SealKey>, Fault> {
    match &options.key {
        Some(file) => {
            let wrong = |what: String| {
                let next =
                    "specify the file that `strowgerd backup --key-to` wrote for this backup";
                Fault::new(code::BACKUP_KEY, what, next).at(file.display().to_string())
            };
            let text = std::fs::read_to_string(file).map_err(|error| wrong(error.to_string()))?;
            let key = SealKey::parse(text.trim());
            let key = key.ok_or_else(|| wrong("not a backup key".to_owned()))?;
            let fits = fits(&key, &options.from.join("rows"));
            match fits.map_err(|error| wrong(error.to_string()))? {
                true => Ok(Some(key)),
                false => Err(wrong("the key belongs to another cluster".to_owned())),
            }
        }
        None if options.without_key => Ok(None),
        None => {
            let what = "the passwords in this backup are encrypted";
            let next =
                "specify the key with --key; --without-key loses all passwords and recordings";
            Err(Fault::new(code::BACKUP_KEY, what, next))
        }
    }
}

/// True if the key opens something in these rows, or if nothing in them is sealed.
fn fits(key: &SealKey, rows: &Path) -> std::io::Result<bool> {
    let mut is_sealed = false;
    let opens = RowsFile::any(rows, |table, name, value| match table {
        Table::Secret => {
            is_sealed = true;
            key.opens_secret(name, value)
        }
        Table::Recording => {
            // Those of an exchange that was restored without its key cannot be opened by any.
            let row = decode_row::<RecordingRow>(value).filter(|row| !row.key.is_empty());
            is_sealed |= row.is_some();
            row.is_some_and(|row| key.opens_recording(row.id, &row.key))
        }
        _ => false,
    })?;
    Ok(opens || !is_sealed)
}

/// Creates the target folder. Refuses one that is not empty, unless it belongs to a node that has
/// never run: `strowgerd init` makes one together with the node file.
fn prepare(data: &Path) -> Result<(), Fault> {
    let folder = data.display().to_string();
    let refused = |what: &str| {
        let next = format!(
            "stop the node, move the directory aside with `mv {folder} {folder}.old`, and retry"
        );
        Fault::new(code::RESTORE_TARGET, what, next).at(folder.clone())
    };
    let found = std::fs::create_dir_all(data).and_then(|()| contents(data));
    let found = found.map_err(|error| refused(&error.to_string()))?;
    if found.is_empty() {
        return Ok(());
    }
    if !has_never_run(data, &found) {
        return Err(refused("the data directory is not empty"));
    }
    let mut files = found.iter();
    let removed = files.try_for_each(|file| {
        if file.is_dir() {
            std::fs::remove_dir_all(file)
        } else {
            std::fs::remove_file(file)
        }
    });
    removed.map_err(|error| refused(&error.to_string()))
}

/// The files in a folder, without the one that some file systems have at their root.
pub(crate) fn contents(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let files = std::fs::read_dir(folder)?.map(|file| Ok(file?.path()));
    let mut files = files.collect::<std::io::Result<Vec<PathBuf>>>()?;
    files.retain(|file| !file.ends_with("lost+found"));
    Ok(files)
}

/// True if `files` are all that `strowgerd init` makes in the folder `data`. A node that has run
/// has a store as well.
fn has_never_run(data: &Path, files: &[PathBuf]) -> bool {
    let made = [
        data.join("identity"),
        bootstrap::token_file(data),
        bootstrap::ca_file(data),
    ];
    files.iter().all(|file| made.contains(file))
        && !data.join("identity/incarnations").exists()
        && Identity::load(data).is_ok_and(|identity| identity.founder)
}

/// Copies the sound files; the store checks each against its name when it is read.
fn restore_blobs(manifest: &Manifest, from: &Path, data: &Path) -> std::io::Result<()> {
    let store = BlobStore::new(data.join("blobs"));
    for file in manifest.blobs() {
        store.put_blocking(&std::fs::read(from.join(&file.path))?)?;
    }
    Ok(())
}

/// A secret of the old cluster, sealed for the new one.
fn reseal(vault: &Vault, old: &SealKey, key: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
    let (tenant, name) = erased::of_secret(key)?;
    vault.reseal(old, &tenant, &name, sealed)
}

/// Loads the state from the rows that were written and compares it with the manifest.
fn check_state(
    manifest: &Manifest,
    rows: &dyn strowger_core::ports::RowsRead,
) -> Result<(), String> {
    use strowger_core::ports::Machine;
    let state = SharedState::default();
    let mut machine = ExchangeMachine::new(state.clone(), Box::new(Idle));
    machine.restore(rows);
    let state = state.read();
    let (hash, index) = (hex::encode(state.meta.hash), state.meta.index);
    if hash != manifest.state_hash || index > manifest.taken.index {
        let (wanted, at) = (&manifest.state_hash, manifest.taken.index);
        return Err(format!(
            "state hash {hash} at entry {index} does not match the backup's {wanted} at {at}"
        ));
    }
    match state.check().first() {
        Some(broken) => Err(format!("the state is inconsistent: {broken}")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(clap::Parser)]
    struct Line {
        #[command(flatten)]
        options: RestoreOptions,
    }

    #[test]
    fn node_file_of_the_service_is_the_usual_one() {
        let line = <Line as clap::Parser>::parse_from(["restore", "--from", "backup"]);
        let usual = Path::new(NodeConfig::OF_SERVICE);
        assert_eq!(line.options.config, usual);
    }

    #[test]
    fn node_makes_way_if_it_has_never_run() {
        let folder = tempfile::tempdir().expect("a folder");
        let text = "[node]\nid = 1\n[listen]\naddress = \"127.0.0.1\"\n";
        let file = folder.path().join("node.toml");
        let config = NodeConfig::parse(&file, text, std::iter::empty()).expect("valid");
        bootstrap::init(&config, "lab").expect("founded");
        prepare(&config.data).expect("it has nothing to lose");
        assert!(contents(&config.data).expect("a folder").is_empty());

        bootstrap::init(&config, "lab").expect("founded again");
        std::fs::create_dir(config.data.join("store")).expect("writable");
        let refused = prepare(&config.data).expect_err("it has run");
        assert_eq!(refused.code, code::RESTORE_TARGET);
        assert!(refused.next.contains("mv "), "{refused}");
        bootstrap::load(&config).expect("it is untouched");
    }
}
