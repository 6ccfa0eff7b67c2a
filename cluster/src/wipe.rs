//! Physically erases deleted data from this node's disk.
//!
//! RocksDB files are immutable. A deleted or overwritten row stays readable in old files until they happen to be
//! compacted, and the log contains the command that wrote it. Rows that must be erased promptly get a wipe marker when
//! they are deleted ([`wipe_later`](strowger_port::Rows::wipe_later)). A wipe purges the log, compacts the files with
//! these rows, and deletes the markers, which contain keys.
//!
//! Invariant: the wipe position is recorded last, so an interrupted wipe is repeated.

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

/// A row whose old versions must be erased. An empty key means the whole family.
type WipeMarker = (Family, Vec<u8>);

/// The log index up to which deleted data has been erased from disk.
pub fn wiped_index(store: &Store) -> Result<u64, StoreError> {
    Ok(store.load(Family::Local, keys::WIPED, "position of the last wipe")?.unwrap_or(0))
}

/// Whether there are row markers that the last wipe did not cover.
pub fn has_pending_wipe(store: &Store) -> Result<bool, StoreError> {
    // Ignore whole-family markers, of which each column family has at most one. They come from a snapshot installation,
    // and can wait for the next wipe.
    let markers = read_markers(store, Family::ALL.len() + 1)?;
    Ok(markers.iter().any(|(_, key)| !key.is_empty()))
}

/// Erases everything deleted up to log index `upto`. Returns false if that is not possible yet.
pub async fn wipe(core: &Core, upto: u64) -> Result<bool, StoreError> {
    let applied = *core.outputs.applied.borrow();
    if applied < upto || !purge(core, upto).await || !remove_staged_snapshot(core)? {
        return Ok(false);
    }
    let (done_tx, done) = oneshot::channel();
    let (store, stop) = (core.store.clone(), core.stop.clone());
    let threads = core.store.threads();
    threads.spawn("cluster-wipe", move || {
        // If the caller is gone, the position is still recorded.
        let _ = done_tx.send(compact_wiped_files(&store, &stop, upto));
    })?;
    done.await.map_err(|_| StoreError::Closed)?
}

/// Purges the log up to `upto`. False if a follower still needs these entries, or Raft stops.
async fn purge(core: &Core, upto: u64) -> bool {
    let until = Instant::now() + limits::WIPE_PURGE_WAIT;
    while core.log.purged() < upto {
        if Instant::now() >= until || core.stop.is_cancelled() {
            return false;
        }
        let trigger = core.raft.trigger();
        // Only entries covered by a snapshot are purged, and the snapshot completes asynchronously. So this takes at
        // least two iterations.
        let triggered = match trigger.snapshot().await {
            Ok(()) => trigger.purge_log(upto).await,
            failed => failed,
        };
        if let Err(error) = triggered {
            tracing::warn!(%error, "cannot purge the log for erasure");
            return false;
        }
        tokio::time::sleep(limits::WIPE_POLL_INTERVAL).await;
    }
    true
}

/// Deletes a partially received snapshot. False while one is being received or installed.
fn remove_staged_snapshot(core: &Core) -> Result<bool, StoreError> {
    let Ok(_guard) = core.snapshot_lock.try_lock() else {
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

/// Compacts all files that may contain deleted data, then records the position.
fn compact_wiped_files(store: &Arc<Store>, stop: &CancellationToken, upto: u64) -> Result<bool, StoreError> {
    let failures = property(store, "rocksdb.background-errors");
    // RocksDB does not return the result of a manual compaction, but it counts background errors.
    let failed = || stop.is_cancelled() || property(store, "rocksdb.background-errors") != failures;
    crate::journal::wipe(store, upto)?;
    loop {
        let markers = read_markers(store, limits::WIPE_MARKERS_MAX)?;
        // Compaction keeps every row version that an open snapshot can still see.
        if !wait_for_old_snapshots(store, stop) {
            return Ok(false);
        }
        let _compaction = store.compaction_guard();
        for family in [Family::Crm, Family::CrmIdx] {
            let family_markers = markers.iter().filter(|(marker_family, _)| *marker_family == family);
            compact_keys(store, family, family_markers.map(|(_, key)| key.as_slice()));
        }
        // Keep the markers after a failed compaction, so that the next wipe covers these rows again.
        if failed() {
            return Ok(false);
        }
        let mut batch = WriteBatch::default();
        for (family, key) in &markers {
            batch.delete_cf(store.family(Family::Local), keys::wipe_marker(*family, key));
        }
        store.write(batch, false)?;
        if markers.len() < limits::WIPE_MARKERS_MAX {
            break;
        }
    }
    // Wait again: a snapshot taken meanwhile would pin the markers just deleted, which contain keys.
    if !wait_for_old_snapshots(store, stop) {
        return Ok(false);
    }
    let _compaction = store.compaction_guard();
    // Flushing every family lets RocksDB delete the WAL files, which still contain the erased data.
    store.flush()?;
    for family in [Family::Raft, Family::State, Family::Local] {
        compact(store, family, None);
    }
    if failed() {
        return Ok(false);
    }
    store.write_local(keys::WIPED, &encode(&upto), true)?;
    // The manifest still describes the files that were compacted last. This rewrites it.
    store.flush()?;
    Ok(true)
}

fn read_markers(store: &Store, limit: usize) -> Result<Vec<WipeMarker>, StoreError> {
    let mut options = ReadOptions::default();
    if let Some(end) = keys::after_prefix(keys::WIPE_MARKER_PREFIX) {
        options.set_iterate_upper_bound(end);
    }
    let mode = IteratorMode::From(keys::WIPE_MARKER_PREFIX, Direction::Forward);
    let iter = store.db().iterator_cf_opt(store.family(Family::Local), options, mode);
    let mut markers = Vec::new();
    for item in iter.take(limit) {
        let (key, _) = item?;
        if let Some((family, row)) = keys::parse_wipe_marker(&key) {
            markers.push((family, row.to_vec()));
        }
    }
    Ok(markers)
}

/// Waits for all older RocksDB snapshots to be released, since they pin old row versions. False on timeout or shutdown.
fn wait_for_old_snapshots(store: &Store, stop: &CancellationToken) -> bool {
    let latest_sequence = store.db().latest_sequence_number();
    let until = Instant::now() + limits::WIPE_VIEW_WAIT;
    loop {
        let oldest = property(store, "rocksdb.oldest-snapshot-sequence");
        if oldest == 0 || oldest >= latest_sequence {
            return true;
        }
        if Instant::now() >= until || stop.is_cancelled() {
            return false;
        }
        std::thread::sleep(limits::WIPE_POLL_INTERVAL);
    }
}

/// Compacts the files that contain `keys`, which must be sorted.
fn compact_keys<'a>(store: &Store, family: Family, keys: impl Iterator<Item = &'a [u8]>) {
    let mut range: Option<(&[u8], &[u8])> = None;
    for key in keys {
        if key.is_empty() {
            return compact(store, family, None);
        }
        range = match range {
            // Compact nearby rows together, or their file would be rewritten once for each.
            Some((first, last)) if bytes_between(store, family, last, key) < limits::WIPE_GAP_BYTES => {
                Some((first, key))
            }
            Some(previous) => {
                compact(store, family, Some(previous));
                Some((key, key))
            }
            None => Some((key, key)),
        };
    }
    if range.is_some() {
        compact(store, family, range);
    }
}

/// Compacts the files of `family` that overlap the inclusive `range`, or all of them if it is `None`.
fn compact(store: &Store, family: Family, range: Option<(&[u8], &[u8])>) {
    let started = Instant::now();
    let mut options = CompactOptions::default();
    options.set_exclusive_manual_compaction(false);
    // Without this, the bottommost level would be skipped.
    options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
    let (first, last) = range.unzip();
    let handle = store.family(family);
    store.db().compact_range_cf_opt(handle, first, last, &options);
    if started.elapsed() > Duration::from_secs(60) {
        tracing::info!(family = family.name(), took = ?started.elapsed(), "store files rewritten");
    }
}

/// The approximate size on disk of the rows from `first` to `last`.
fn bytes_between(store: &Store, family: Family, first: &[u8], last: &[u8]) -> u64 {
    let ranges = [Range::new(first, last)];
    let sizes = store.db().get_approximate_sizes_cf(store.family(family), &ranges);
    sizes.first().copied().unwrap_or(0)
}

/// A RocksDB integer property; 0 if it is not reported.
fn property(store: &Store, name: &str) -> u64 {
    let value = store.db().property_int_value(name);
    value.ok().flatten().unwrap_or(0)
}
