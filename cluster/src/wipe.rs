//! Makes deleted data leave the disk of this node.
//!
//! The engine never changes a file. A row that was deleted or replaced stays readable in the old
//! files until the engine happens to merge them, and the log contains the command that wrote it.
//! Rows that are to leave the disk soon are noted when they are deleted
//! ([`wipe_later`](strowger_port::Rows::wipe_later)). A wipe purges the log, writes the
//! files with these rows anew, and deletes the notes, which contain keys.
//!
//! Invariant: the position of a wipe is noted last. A wipe that ended early is begun again.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rocksdb::{BottommostLevelCompaction, CompactOptions, Direction, IteratorMode, Range, ReadOptions, WriteBatch};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::core::Core;
use crate::error::StoreError;
use crate::limits;
use crate::raft::snapshot::STAGED_FILE;
use crate::store::{Family, Store, encode, keys};

/// A row whose old versions are to leave the disk. An empty key stands for the whole family.
type Noted = (Family, Vec<u8>);

/// The log entry up to which nothing deleted is left on the disk.
pub fn wiped_index(store: &Store) -> Result<u64, StoreError> {
    Ok(store.load(Family::Local, keys::WIPED, "position of the last wipe")?.unwrap_or(0))
}

/// True when rows are noted that the last wipe did not cover.
pub fn has_pending_wipe(store: &Store) -> Result<bool, StoreError> {
    // One note for each family can be about all of it. Such a note comes with a snapshot, and can
    // wait until something is to be wiped.
    let noted = noted(store, Family::ALL.len() + 1)?;
    Ok(noted.iter().any(|(_, key)| !key.is_empty()))
}

/// Wipes everything that was deleted up to the log entry `upto`. Returns false when that is not
/// possible now.
pub async fn wipe(core: &Core, upto: u64) -> Result<bool, StoreError> {
    let applied = *core.outputs.applied.borrow();
    if applied < upto || !purge(core, upto).await || !drop_staged(core)? {
        return Ok(false);
    }
    let (tell, done) = oneshot::channel();
    let (store, stop) = (core.store.clone(), core.stop.clone());
    let threads = core.store.threads();
    threads.spawn("cluster-wipe", move || {
        // If the caller is gone, the position is noted all the same.
        let _ = tell.send(rewrite(&store, &stop, upto));
    })?;
    done.await.map_err(|_| StoreError::Closed)?
}

/// Deletes the log up to `upto`. False when a follower needs these entries, or agreement ends.
async fn purge(core: &Core, upto: u64) -> bool {
    let until = Instant::now() + limits::WIPE_PURGE_WAIT;
    while core.log.purged() < upto {
        if Instant::now() >= until || core.stop.is_cancelled() {
            return false;
        }
        let trigger = core.raft.trigger();
        // Only entries that a snapshot covers are deleted, and it is noted a moment later. So the
        // second turn at the earliest finds all of them deleted.
        let asked = match trigger.snapshot().await {
            Ok(()) => trigger.purge_log(upto).await,
            failed => failed,
        };
        if let Err(error) = asked {
            tracing::warn!(%error, "cannot purge the log for erasure");
            return false;
        }
        tokio::time::sleep(limits::WIPE_LOOK).await;
    }
    true
}

/// Deletes a snapshot that was received only in part. False while one is being received or
/// installed.
fn drop_staged(core: &Core) -> Result<bool, StoreError> {
    let Ok(_turn) = core.receiving.try_lock() else {
        return Ok(false);
    };
    if core.store.read(Family::Local, keys::INSTALLING)?.is_some() {
        return Ok(false);
    }
    let path = core.data_dir.join(STAGED_FILE);
    match std::fs::remove_file(&path) {
        Err(source) if source.kind() != std::io::ErrorKind::NotFound => Err(StoreError::File { path, source }),
        _ => Ok(true),
    }
}

/// Writes anew whatever may contain deleted data, then notes the position.
fn rewrite(store: &Arc<Store>, stop: &CancellationToken, upto: u64) -> Result<bool, StoreError> {
    let failures = figure(store, "rocksdb.background-errors");
    // The engine does not say whether it has merged files; but it counts what went wrong.
    let failed = || stop.is_cancelled() || figure(store, "rocksdb.background-errors") != failures;
    crate::journal::wipe(store, upto)?;
    loop {
        let noted = noted(store, limits::WIPE_NOTES_MAX)?;
        if !is_unseen(store, stop) {
            return Ok(false);
        }
        let _rewriting = store.compaction_guard();
        for family in [Family::Crm, Family::CrmIdx] {
            let of_family = noted.iter().filter(|(of, _)| *of == family);
            merge_noted(store, family, of_family.map(|(_, key)| key.as_slice()));
        }
        if failed() {
            return Ok(false);
        }
        let mut batch = WriteBatch::default();
        for (family, key) in &noted {
            batch.delete_cf(store.family(Family::Local), keys::wipe_marker(*family, key));
        }
        store.write(batch, false)?;
        if noted.len() < limits::WIPE_NOTES_MAX {
            break;
        }
    }
    if !is_unseen(store, stop) {
        return Ok(false);
    }
    let _rewriting = store.compaction_guard();
    store.flush()?;
    for family in [Family::Raft, Family::State, Family::Local] {
        merge(store, family, None);
    }
    if failed() {
        return Ok(false);
    }
    store.write_local(keys::WIPED, &encode(&upto), true)?;
    // The engine's list of files still describes those that were merged last. This writes it anew.
    store.flush()?;
    Ok(true)
}

/// Reads up to `limit` notes.
fn noted(store: &Store, limit: usize) -> Result<Vec<Noted>, StoreError> {
    let mut options = ReadOptions::default();
    if let Some(end) = keys::after_prefix(keys::REMAINS) {
        options.set_iterate_upper_bound(end);
    }
    let mode = IteratorMode::From(keys::REMAINS, Direction::Forward);
    let walk = store.db().iterator_cf_opt(store.family(Family::Local), options, mode);
    let mut noted = Vec::new();
    for item in walk.take(limit) {
        let (key, _) = item?;
        if let Some((family, row)) = keys::parse_wipe_marker(&key) {
            noted.push((family, row.to_vec()));
        }
    }
    Ok(noted)
}

/// Waits a while until nobody reads the rows as they were before now: the engine keeps the old
/// versions for those who do. False when somebody still does.
fn is_unseen(store: &Store, stop: &CancellationToken) -> bool {
    let now = store.db().latest_sequence_number();
    let until = Instant::now() + limits::WIPE_VIEW_WAIT;
    loop {
        let oldest = figure(store, "rocksdb.oldest-snapshot-sequence");
        if oldest == 0 || oldest >= now {
            return true;
        }
        if Instant::now() >= until || stop.is_cancelled() {
            return false;
        }
        std::thread::sleep(limits::WIPE_LOOK);
    }
}

/// Merges the files that contain the rows `keys`, which are in order.
fn merge_noted<'a>(store: &Store, family: Family, keys: impl Iterator<Item = &'a [u8]>) {
    let mut range: Option<(&[u8], &[u8])> = None;
    for key in keys {
        if key.is_empty() {
            return merge(store, family, None);
        }
        range = match range {
            // Merge rows that are close together at once, or their file would be written anew for
            // each of them.
            Some((first, last)) if bytes_between(store, family, last, key) < limits::WIPE_GAP_BYTES => {
                Some((first, key))
            }
            Some(done) => {
                merge(store, family, Some(done));
                Some((key, key))
            }
            None => Some((key, key)),
        };
    }
    if range.is_some() {
        merge(store, family, range);
    }
}

/// Merges the files of `family` that contain rows from the first to the last key of `range`; all
/// its files when there is none.
fn merge(store: &Store, family: Family, range: Option<(&[u8], &[u8])>) {
    let began = Instant::now();
    let mut options = CompactOptions::default();
    options.set_exclusive_manual_compaction(false);
    // Without this, the oldest files would stay as they are.
    options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
    let (first, last) = range.unzip();
    let handle = store.family(family);
    store.db().compact_range_cf_opt(handle, first, last, &options);
    if began.elapsed() > Duration::from_secs(60) {
        tracing::info!(family = family.name(), took = ?began.elapsed(), "store files rewritten");
    }
}

/// About how many bytes the rows from `first` to `last` take on disk.
fn bytes_between(store: &Store, family: Family, first: &[u8], last: &[u8]) -> u64 {
    let ranges = [Range::new(first, last)];
    let sizes = store.db().get_approximate_sizes_cf(store.family(family), &ranges);
    sizes.first().copied().unwrap_or(0)
}

/// A figure of the engine; 0 when it does not say.
fn figure(store: &Store, name: &str) -> u64 {
    let value = store.db().property_int_value(name);
    value.ok().flatten().unwrap_or(0)
}
