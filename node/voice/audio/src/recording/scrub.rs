//! Verifies this node's replica of a recording, and replaces corrupt chunks from other nodes.
//!
//! The row is not changed, so that audio lost on every node is still reported as missing.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use strowger_model::ids::{NodeId, RecordingId};
use strowger_supervisor::blocking;

use crate::recording::catalog::Catalog;
use crate::recording::layout::{Layout, LayoutChunk};
use crate::recording::writer::Recordings;
use crate::recording::{chunk, limits};

/// False if this node should have all audio of the recording, lacks some, and cannot get it.
pub async fn verify(catalog: &Catalog, recordings: &Arc<Recordings>, id: RecordingId) -> bool {
    let node = catalog.cluster.node();
    let expected = || {
        let row = catalog.row(id).filter(|row| row.archived().is_none() && row.copies.contains(&NodeId(node)));
        row.map_or(0, |row| row.samples)
    };
    if expected() == 0 {
        return true;
    }
    let (intact, samples) = read(recordings, id).await;
    if samples >= expected() {
        return true;
    }
    for part in Layout::find(&catalog.cluster, id).await.parts {
        let (own, copies): (Vec<_>, Vec<_>) = part.copies.iter().copied().partition(|(holder, _)| *holder == node);
        // The recording may have been deleted meanwhile.
        if own.iter().any(|(_, number)| intact.contains(number)) || expected() == 0 {
            continue;
        }
        tokio::time::sleep(limits::RECORDING_COPY_PAUSE).await;
        let elsewhere = LayoutChunk { copies, ..part };
        let Some(chunk) = elsewhere.fetch(&catalog.cluster, id).await.passage else {
            continue;
        };
        let recordings = Arc::clone(recordings);
        let written = blocking(move || {
            let store = recordings.store();
            match own.first() {
                Some((_, number)) => store.replace(id, *number, &chunk)?,
                // Its header is damaged too.
                None if recordings.has_disk_space() => store.add(id, &chunk)?,
                None => return Err(std::io::ErrorKind::StorageFull.into()),
            }
            store.sync(id)
        });
        if let Err(why) = written.await {
            tracing::warn!(%id, %why, "cannot write recording");
            break;
        }
    }
    let is_repaired = read(recordings, id).await.1 >= expected();
    tracing::warn!(%id, is_repaired, "scrub found a damaged recording");
    is_repaired
}

/// Paces the scrub after a step that began at `started`.
pub async fn throttle(began: Instant) {
    let rest = began.elapsed().saturating_mul(limits::SCRUB_REST);
    tokio::time::sleep(rest.clamp(limits::SCRUB_PAUSE, limits::SCRUB_PAUSE_MAX)).await;
}

/// The slot numbers of the intact local chunks, and the samples that they cover.
async fn read(recordings: &Arc<Recordings>, id: RecordingId) -> (BTreeSet<u64>, u64) {
    let own = Arc::clone(recordings);
    let all = blocking(move || own.store().chunks(id)).await;
    let mut intact = BTreeSet::new();
    for step in all.chunks(limits::SCRUB_CHUNKS) {
        let (own, mut step, began) = (Arc::clone(recordings), step.to_vec(), Instant::now());
        let checked = blocking(move || {
            step.retain(|(number, _)| {
                own.store().read_chunk(id, *number).is_some_and(|bytes| chunk::verified_bytes(id, &bytes).is_some())
            });
            step
        });
        intact.extend(checked.await.into_iter().map(|(number, _)| number));
        throttle(began).await;
    }
    let mut parts = Layout::from_chunks([(0, all)]).parts;
    parts.retain(|part| part.copies.iter().any(|(_, number)| intact.contains(number)));
    (intact, parts.iter().map(|part| part.samples).sum())
}
