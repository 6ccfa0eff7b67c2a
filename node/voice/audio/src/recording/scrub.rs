//! Verifies this node's replica of a recording, and replaces corrupt chunks from other nodes.
//!
//! The row is not changed, so that audio lost on every node is still reported as missing.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use strowger_model::ids::{NodeId, RecordingId};
use strowger_supervisor::blocking;

use crate::recording::assembly::{Layout, LayoutChunk};
use crate::recording::catalog::Catalog;
use crate::recording::writer::Recordings;
use crate::recording::{chunk, limits};

/// Verifies and repairs the local replica. Returns false if this node should have all the audio of the recording, but
/// some is missing or corrupt and cannot be fetched.
pub async fn verify(catalog: &Catalog, recordings: &Arc<Recordings>, id: RecordingId) -> bool {
    let node = catalog.cluster.node();
    let expected = || {
        let row = catalog.row(id).filter(|row| row.archived().is_none() && row.replicas.contains(&NodeId(node)));
        row.map_or(0, |row| row.samples)
    };
    if expected() == 0 {
        return true;
    }
    let (intact, samples) = intact_chunks(recordings, id).await;
    if samples >= expected() {
        return true;
    }
    for chunk in Layout::find(&catalog.cluster, id).await.chunks {
        let (local, replicas): (Vec<_>, Vec<_>) =
            chunk.replicas.iter().copied().partition(|(holder, _)| *holder == node);
        // The recording may have been deleted meanwhile.
        if local.iter().any(|(_, slot)| intact.contains(slot)) || expected() == 0 {
            continue;
        }
        tokio::time::sleep(limits::RECORDING_COPY_PAUSE).await;
        let remote = LayoutChunk { replicas, ..chunk };
        let Some(chunk) = remote.fetch(&catalog.cluster, id).await.chunk else {
            continue;
        };
        let recordings = Arc::clone(recordings);
        let written = blocking(move || {
            let store = recordings.store();
            match local.first() {
                Some((_, slot)) => store.replace(id, *slot, &chunk)?,
                // The chunk is not listed locally because its header is damaged too, so append it.
                None if recordings.has_disk_space() => store.add(id, &chunk)?,
                None => return Err(std::io::ErrorKind::StorageFull.into()),
            }
            store.sync(id)
        });
        if let Err(reason) = written.await {
            tracing::warn!(%id, %reason, "cannot write recording");
            break;
        }
    }
    let is_repaired = intact_chunks(recordings, id).await.1 >= expected();
    tracing::warn!(%id, is_repaired, "scrub found a damaged recording");
    is_repaired
}

/// Paces the scrub after a step that began at `started`.
pub async fn throttle(started: Instant) {
    let pause = started.elapsed().saturating_mul(limits::SCRUB_PAUSE_FACTOR);
    tokio::time::sleep(pause.clamp(limits::SCRUB_PAUSE, limits::SCRUB_PAUSE_MAX)).await;
}

/// The slot numbers of the intact local chunks, and the samples that they cover.
async fn intact_chunks(recordings: &Arc<Recordings>, id: RecordingId) -> (BTreeSet<u64>, u64) {
    let shared = Arc::clone(recordings);
    let all = blocking(move || shared.store().chunks(id)).await;
    let mut intact = BTreeSet::new();
    for batch in all.chunks(limits::SCRUB_CHUNKS) {
        let (shared, mut batch, started) = (Arc::clone(recordings), batch.to_vec(), Instant::now());
        let checked = blocking(move || {
            batch.retain(|(slot, _)| {
                shared.store().read_chunk(id, *slot).is_some_and(|bytes| chunk::verified_bytes(id, &bytes).is_some())
            });
            batch
        });
        intact.extend(checked.await.into_iter().map(|(slot, _)| slot));
        throttle(started).await;
    }
    let mut chunks = Layout::from_chunks([(0, all)]).chunks;
    chunks.retain(|chunk| chunk.replicas.iter().any(|(_, slot)| intact.contains(slot)));
    (intact, chunks.iter().map(|chunk| chunk.samples).sum())
}
