//! Assembles a recording from the chunks stored across the cluster.
//!
//! After a failover the new owner continues in its own file, so each owner's audio follows the previous owner's.
//! Missing audio is replaced by a short silence and a marker: the listener notices the gap but does not have to sit
//! through a long pause.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, Range};
use std::sync::Arc;

use strowger_cluster::{Cluster, Liveness};
use strowger_media::{OpusReader, RecordingChunk};
use strowger_model::ids::RecordingId;
use strowger_model::named_enum;
use strowger_model::ports::NodeNumber;
use strowger_model::recording::archive::ArchiveObject;
use strowger_platform::peer_rpc::{BlobChunk, PeerRequest, send_request};
use strowger_supervisor::task;

use super::catalog::{self, Catalog};
use crate::recording::chunk::{self, ChunkHeader, ChunkIndex};
use crate::recording::limits;

pub const RATE: u64 = 8_000;
/// Gaps up to this length are ignored as packet jitter or clock skew.
const GAP_TOLERANCE: u64 = RATE / 5;
/// Maximum silence inserted for a gap.
const MAX_GAP_SILENCE: u64 = 2 * RATE;

/// Samples of an archived recording decoded per batch.
const DECODE_BATCH: u64 = 2 * RATE;

named_enum! {
    /// Why audio is missing.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum GapReason {
        /// The call failed over to another node.
        Failover = "takeover",
        /// Recording was paused, or the call had no conversation.
        Pause = "pause",
        /// No reachable replica is intact.
        Damage = "damage",
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    /// Offset in the assembled recording, in samples.
    pub offset: u64,
    /// Number of missing samples; the inserted silence may be shorter.
    pub samples: u64,
    pub reason: GapReason,
}

impl Gap {
    /// The text of the gap's marker.
    pub fn label(&self) -> String {
        let seconds = self.samples.div_ceil(RATE);
        format!("{seconds} s are missing: {}", self.reason.as_str())
    }
}

/// A chunk positioned in the assembled recording. Silence may separate consecutive chunks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LayoutChunk {
    /// Offset in the assembled recording, in samples.
    pub offset: u64,
    /// Length in samples per channel.
    pub samples: u64,
    /// The nodes that store the chunk, each with its slot number on that node.
    pub replicas: Vec<(NodeNumber, u64)>,
}

/// A chunk's sample count and replicas, as in [`LayoutChunk`].
type StoredChunk = (u64, Vec<(NodeNumber, u64)>);

/// The timeline of a recording.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// In playback order.
    pub chunks: Vec<LayoutChunk>,
    /// In playback order.
    pub gaps: Vec<Gap>,
    pub samples: u64,
    /// The audio source if the recording is archived.
    pub archived: Option<Arc<OpusReader>>,
}

impl Layout {
    /// Merges the chunk lists of all nodes.
    pub fn from_chunks(found: impl IntoIterator<Item = (NodeNumber, Vec<(u64, ChunkHeader)>)>) -> Self {
        Self::with_pauses(found, &BTreeSet::new())
    }

    fn with_pauses(
        found: impl IntoIterator<Item = (NodeNumber, Vec<(u64, ChunkHeader)>)>,
        paused_epochs: &BTreeSet<u32>,
    ) -> Self {
        let mut known: BTreeMap<(u32, u64), StoredChunk> = BTreeMap::new();
        let mut epoch_starts: BTreeMap<u32, u64> = BTreeMap::new();
        for (node, chunks) in found {
            for (slot, header) in chunks {
                let samples = u64::from(header.samples);
                let stored = known.entry((header.epoch, header.at)).or_default();
                stored.0 = samples;
                stored.1.push((node, slot));
                let first = epoch_starts.entry(header.epoch).or_insert(header.at);
                *first = header.at.min(*first);
            }
        }
        let mut layout = Self::default();
        let mut last: Option<(u32, u64)> = None;
        for ((epoch, at), (samples, replicas)) in known {
            let later = (Bound::Excluded(epoch), Bound::Unbounded);
            let mut later = epoch_starts.range(later).map(|(_, first)| *first);
            // A partitioned owner keeps recording until it notices the failover; drop the overlap.
            if later.any(|first| first <= at) {
                continue;
            }
            if let Some((previous_epoch, end)) = last {
                let is_failover = previous_epoch != epoch && !paused_epochs.contains(&previous_epoch);
                layout.add_gap(at.saturating_sub(end), is_failover);
            }
            last = Some((epoch, at + samples));
            layout.chunks.push(LayoutChunk { offset: layout.samples, samples, replicas });
            layout.samples += samples;
        }
        layout
    }

    /// The length and gaps of an archived recording, without its audio.
    pub fn from_archive(object: &ArchiveObject) -> Self {
        let starts = (0..object.samples.div_ceil(DECODE_BATCH)).map(|index| index * DECODE_BATCH);
        let chunks = starts.map(|offset| LayoutChunk {
            offset,
            samples: DECODE_BATCH.min(object.samples - offset),
            replicas: Vec::new(),
        });
        let gaps = object.gaps.iter().map(|gap| Gap {
            offset: gap.offset,
            samples: gap.samples,
            reason: if gap.is_failover { GapReason::Failover } else { GapReason::Pause },
        });
        Self { chunks: chunks.collect(), gaps: gaps.collect(), samples: object.samples, archived: None }
    }

    /// The interleaved audio of a chunk. `None` if no intact replica is reachable, or the recording was deleted.
    pub async fn audio(&self, chunk: &LayoutChunk, catalog: &Catalog, id: RecordingId) -> Option<Vec<u8>> {
        let Some(reader) = self.archived.clone() else {
            return chunk.audio(catalog, id).await;
        };
        catalog.row(id)?;
        let (first, count) = (usize::try_from(chunk.offset).ok()?, usize::try_from(chunk.samples).ok()?);
        task::spawn_blocking(move || reader.decode(first, count)).await.ok()?
    }

    /// Reads every chunk from the nodes, and adds a gap for each unreadable one.
    pub async fn mark_damage(&mut self, cluster: &Cluster, id: RecordingId) {
        // The chunks of an archived recording have no replicas, and its object is verified as a whole.
        for chunk in &self.chunks {
            if !chunk.replicas.is_empty() && chunk.fetch(cluster, id).await.chunk.is_none() {
                self.gaps.push(Gap { offset: chunk.offset, samples: chunk.samples, reason: GapReason::Damage });
            }
        }
        self.gaps.sort_by_key(|gap| gap.offset);
    }

    /// The total length of the damage found so far.
    pub fn damaged_ms(&self) -> u64 {
        let damage = self.gaps.iter().filter(|gap| gap.reason == GapReason::Damage);
        (damage.map(|gap| gap.samples).sum::<u64>() * 1_000).div_ceil(RATE)
    }

    /// Marks as damaged any of the `recorded` samples that no node lists, such as a chunk with a corrupt header. If an
    /// apparent pause has the missing length, it is taken to be the damage; otherwise the position is unknown and the
    /// mark goes at the end.
    fn mark_shortfall(&mut self, recorded: u64) {
        let samples = recorded.saturating_sub(self.chunks.iter().map(|chunk| chunk.samples).sum());
        if samples == 0 || self.chunks.is_empty() {
            return;
        }
        let mut pauses = self.gaps.iter_mut().filter(|gap| gap.reason == GapReason::Pause);
        match pauses.find(|gap| gap.samples.abs_diff(samples) <= GAP_TOLERANCE) {
            Some(gap) => gap.reason = GapReason::Damage,
            None => self.gaps.push(Gap { offset: self.samples, samples, reason: GapReason::Damage }),
        }
    }

    fn add_gap(&mut self, samples: u64, is_failover: bool) {
        if samples <= GAP_TOLERANCE {
            return;
        }
        self.gaps.push(Gap {
            offset: self.samples,
            samples,
            reason: if is_failover { GapReason::Failover } else { GapReason::Pause },
        });
        self.samples += samples.min(MAX_GAP_SILENCE);
    }

    /// True if every member reports that it has no audio of the recording. A member that is down may have some.
    pub async fn is_missing_everywhere(cluster: &Cluster, id: RecordingId) -> bool {
        for member in cluster.members() {
            if member.node != cluster.node() && !matches!(member.liveness, Liveness::Alive { .. }) {
                return false;
            }
            let request = PeerRequest::ListRecordingChunks(id);
            let found = send_request::<ChunkIndex>(cluster, member.node, &request, limits::CHUNK_REQUEST_TIMEOUT).await;
            if !found.is_some_and(|found| found.0.is_empty()) {
                return false;
            }
        }
        true
    }

    /// Lists the recording's chunks on all live nodes. Local replicas come first.
    ///
    /// The layout is empty unless the row exists and has a key, because the encrypted audio of a deleted or refused
    /// recording stays on disk for some minutes.
    pub async fn find(cluster: &Cluster, id: RecordingId) -> Self {
        let row = catalog::read_row(&*cluster.rows(), id);
        let Some(row) = row.filter(|row| !row.key.is_empty()) else {
            return Self::default();
        };
        let local_node = cluster.node();
        let mut requests = tokio::task::JoinSet::new();
        for member in cluster.members() {
            let alive = matches!(member.liveness, Liveness::Alive { .. });
            if alive || member.node == local_node {
                let cluster = cluster.clone();
                requests.spawn(async move {
                    let request = PeerRequest::ListRecordingChunks(id);
                    let timeout = limits::CHUNK_REQUEST_TIMEOUT;
                    let found = send_request::<ChunkIndex>(&cluster, member.node, &request, timeout).await;
                    (member.node, found.map_or_else(Vec::new, |found| found.0))
                });
            }
        }
        let mut found = requests.join_all().await;
        found.sort_by_key(|(node, _)| (*node != local_node, *node));
        let mut layout = Self::with_pauses(found, &row.paused_epochs);
        layout.mark_shortfall(row.samples);
        layout
    }
}

impl Layout {
    /// The nodes that list every chunk. Audio integrity is not checked.
    pub fn holders(&self) -> BTreeSet<NodeNumber> {
        let nodes = |chunk: &LayoutChunk| -> BTreeSet<NodeNumber> {
            let replicas = chunk.replicas.iter();
            replicas.map(|(node, _)| *node).collect()
        };
        let node_sets = self.chunks.iter().map(nodes);
        let common = node_sets.reduce(|all, nodes| &all & &nodes);
        common.unwrap_or_default()
    }

    /// The next range to play, starting at sample `from`. It spans few chunks so that it is fetched quickly.
    pub fn playback_range(&self, from: u64) -> Range<u64> {
        let ends = self.chunks.iter().map(|chunk| chunk.offset + chunk.samples);
        let mut ends = ends.filter(|end| *end > from);
        let end = ends.nth(limits::PLAYBACK_BATCH_CHUNKS - 1);
        from..end.unwrap_or(self.samples).max(from)
    }

    /// The chunks that overlap a range.
    fn chunks_in(&self, range: &Range<u64>) -> impl Iterator<Item = &LayoutChunk> {
        let (first, end) = (range.start, range.end);
        let chunks = self.chunks.iter();
        chunks.filter(move |chunk| chunk.offset < end && chunk.offset + chunk.samples > first)
    }

    /// The audio of a range, downmixed to mono.
    pub async fn mono_audio(&self, catalog: &Catalog, id: RecordingId, range: &Range<u64>) -> Vec<i16> {
        self.checked_mono_audio(catalog, id, range).await.0
    }

    /// Like `mono_audio`, but also returns whether every chunk was readable. An unreadable chunk is replaced by
    /// silence.
    pub async fn checked_mono_audio(&self, catalog: &Catalog, id: RecordingId, range: &Range<u64>) -> (Vec<i16>, bool) {
        let mut is_complete = true;
        let count = |samples: u64| usize::try_from(samples).unwrap_or(usize::MAX);
        let first = range.start;
        let mut mixed = vec![0; count(range.end.saturating_sub(first))];
        for chunk in self.chunks_in(range) {
            let Some(audio) = self.audio(chunk, catalog, id).await else {
                is_complete = false;
                continue;
            };
            let samples = audio.iter().map(|byte| RecordingChunk::decode_sample(*byte));
            let left = samples.clone().step_by(2);
            let frames = left.zip(samples.skip(1).step_by(2));
            let frames = frames.skip(count(first.saturating_sub(chunk.offset)));
            let offset = count(chunk.offset.saturating_sub(first));
            for (output, (left, right)) in mixed.iter_mut().skip(offset).zip(frames) {
                *output = left.saturating_add(right);
            }
        }
        (mixed, is_complete)
    }
}

#[derive(Debug, Default)]
pub struct FetchedChunk {
    /// The encrypted chunk; `None` if no reachable node has an intact replica.
    pub chunk: Option<Vec<u8>>,
    /// Nodes whose replica is corrupt or unreadable.
    pub damaged: Vec<NodeNumber>,
    /// A node that stores the chunk did not respond.
    pub has_unreachable_replica: bool,
}

impl FetchedChunk {
    /// Handles one node's response (`None` if it did not respond). Returns true if its replica is intact, so that no
    /// other node needs to be queried.
    fn handle_response(&mut self, id: RecordingId, node: NodeNumber, response: Option<BlobChunk>) -> bool {
        let Some(BlobChunk(bytes)) = response else {
            self.has_unreachable_replica = true;
            return false;
        };
        let verified = bytes.as_deref();
        let verified = verified.and_then(|bytes| chunk::verified_bytes(id, bytes));
        if let Some(chunk) = verified {
            self.chunk = Some(chunk.to_vec());
            return true;
        }
        if bytes.is_some() {
            tracing::error!(%id, node, "recording chunk is corrupt");
        } else {
            tracing::warn!(%id, node, "recording chunk is unreadable, or was just archived or deleted");
        }
        self.damaged.push(node);
        false
    }
}

impl LayoutChunk {
    /// Fetches the chunk from the first node that has an intact replica.
    pub async fn fetch(&self, cluster: &Cluster, id: RecordingId) -> FetchedChunk {
        let mut fetched = FetchedChunk::default();
        for (node, slot) in &self.replicas {
            let request = PeerRequest::GetRecordingChunk(id, *slot);
            let response = send_request::<BlobChunk>(cluster, *node, &request, limits::CHUNK_REQUEST_TIMEOUT).await;
            if fetched.handle_response(id, *node, response) {
                break;
            }
        }
        fetched
    }

    async fn audio(&self, catalog: &Catalog, id: RecordingId) -> Option<Vec<u8>> {
        let fetched = self.fetch(&catalog.cluster, id).await;
        let sealed = fetched.chunk?;
        for node in fetched.damaged {
            // An intact replica exists, so the corrupt one can be repaired.
            let catalog = catalog.clone();
            task::spawn(async move { catalog.report_damage(id, node).await });
        }
        chunk::open(&catalog.key(id)?, id, &sealed)
    }

    /// Silence of the same length, which playback substitutes for unreadable audio.
    pub fn silence(&self) -> Vec<u8> {
        vec![chunk::SILENCE; usize::try_from(self.samples.saturating_mul(2)).unwrap_or(0)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_platform::secrets::Vault;

    /// The header of a 1.6 s chunk at an offset given in tenths of a second.
    fn header(epoch: u32, tenths: u64) -> ChunkHeader {
        ChunkHeader { epoch, at: tenths * 800, samples: 12_800 }
    }

    fn numbered(positions: &[(u32, u64)]) -> Vec<(u64, ChunkHeader)> {
        let headers = positions.iter().map(|(epoch, tenths)| header(*epoch, *tenths));
        (0..).zip(headers).collect()
    }

    #[test]
    fn chunks_of_two_owners_merge_into_one_recording() {
        // Node 1 has rejoined. Node 2 holds the replicas and resumed recording after 3 s.
        let first = numbered(&[(1, 0), (1, 16), (1, 32)]);
        let second = numbered(&[(1, 0), (1, 16), (2, 62), (2, 78)]);
        let layout = Layout::from_chunks([(2, second), (1, first)]);
        let offsets: Vec<u64> = layout.chunks.iter().map(|chunk| chunk.offset / 800).collect();
        assert_eq!(offsets, [0, 16, 32, 62, 78]);
        let replica_counts: Vec<usize> = layout.chunks.iter().map(|chunk| chunk.replicas.len()).collect();
        assert_eq!(replica_counts, [2, 2, 1, 1, 1]);
        assert_eq!(layout.holders(), BTreeSet::new(), "no node has every chunk");
        let gap = Gap { offset: 48 * 800, samples: 14 * 800, reason: GapReason::Failover };
        assert_eq!((layout.gaps, layout.samples), (vec![gap], 94 * 800));
    }

    #[test]
    fn long_pause_is_shortened_and_short_pause_is_ignored() {
        let chunks = numbered(&[(1, 0), (1, 17), (1, 1_033)]);
        let layout = Layout::from_chunks([(1, chunks)]);
        let offsets: Vec<u64> = layout.chunks.iter().map(|chunk| chunk.offset / 800).collect();
        assert_eq!(offsets, [0, 16, 52]);
        let gap = layout.gaps.first().expect("one gap");
        assert_eq!((gap.offset, gap.samples), (32 * 800, 1_000 * 800));
        assert_eq!((layout.gaps.len(), gap.reason), (1, GapReason::Pause));
    }

    #[test]
    fn pause_across_a_failover_is_a_pause() {
        let chunks = numbered(&[(1, 0), (2, 600), (3, 650)]);
        let layout = Layout::with_pauses([(1, chunks)], &BTreeSet::from([1]));
        let reasons: Vec<GapReason> = layout.gaps.iter().map(|gap| gap.reason).collect();
        assert_eq!(reasons, [GapReason::Pause, GapReason::Failover]);
    }

    #[test]
    fn unlisted_chunk_is_marked_as_damage() {
        for (listed, marked_at, damaged_ms) in [
            (&[(1, 0), (1, 16), (1, 32)][..], None, 0),
            (&[(1, 0), (1, 32)], Some(16), 1_600),
            (&[(1, 0), (1, 16)], Some(32), 1_600),
        ] {
            let mut layout = Layout::from_chunks([(1, numbered(listed))]);
            layout.mark_shortfall(3 * 12_800);
            assert_eq!(layout.gaps.first().map(|gap| gap.offset / 800), marked_at);
            assert_eq!(layout.damaged_ms(), damaged_ms);
        }
    }

    #[test]
    fn long_recording_is_played_in_short_ranges() {
        let hour: Vec<(u32, u64)> = (0..2_250).map(|n| (1, n * 16)).collect();
        let layout = Layout::from_chunks([(1, numbered(&hour))]);
        // Playback starts in the middle of a chunk.
        let start = 1_000_000;
        let (mut at, mut fetched) = (start, 0);
        while at < layout.samples {
            let range = layout.playback_range(at);
            let chunks = layout.chunks_in(&range).count();
            assert!((1..=limits::PLAYBACK_BATCH_CHUNKS).contains(&chunks), "{range:?}");
            assert!(range.start == at && range.end > at, "{range:?}");
            (at, fetched) = (range.end, fetched + chunks);
        }
        let expected = layout.chunks_in(&(start..layout.samples)).count();
        assert_eq!((at, fetched), (layout.samples, expected), "each chunk is fetched once");
        assert_eq!(layout.playback_range(at), at..at);
    }

    #[test]
    fn fetch_falls_back_from_a_corrupt_replica() {
        let id = RecordingId(7);
        let vault = Vault::new(|_| [7; 32]);
        let key = vault.open_audio_key(id, &vault.new_audio_key(id));
        let intact = chunk::seal(&key.expect("key from the same vault"), id, 1, 0, &[1, 2, 3, 4]);
        let mut damaged = intact.clone();
        *damaged.last_mut().expect("non-empty chunk") ^= 1;
        let mut fetched = FetchedChunk::default();
        for (node, response, is_intact) in [
            (1, None, false),
            (2, Some(BlobChunk(Some(damaged))), false),
            (3, Some(BlobChunk(None)), false),
            (4, Some(BlobChunk(Some(intact.clone()))), true),
        ] {
            assert_eq!(fetched.handle_response(id, node, response), is_intact, "node {node}");
        }
        assert_eq!((fetched.chunk, fetched.has_unreachable_replica), (Some(intact), true));
        assert_eq!(fetched.damaged, [2, 3], "these nodes must be asked to repair their replicas");
    }

    #[test]
    fn holders_are_nodes_with_every_chunk() {
        let all = [(1, 0), (1, 16), (2, 32)];
        let found = [(1, numbered(&all)), (2, numbered(&all[..2])), (3, numbered(&all))];
        assert_eq!(Layout::from_chunks(found).holders(), BTreeSet::from([1, 3]));
        assert_eq!(Layout::default().holders(), BTreeSet::new());
    }

    #[test]
    fn overlap_from_a_partitioned_owner_is_dropped() {
        let old = numbered(&[(1, 0), (1, 16), (1, 32), (1, 48)]);
        let new = numbered(&[(2, 30), (2, 46)]);
        let layout = Layout::from_chunks([(1, old), (2, new)]);
        let nodes = layout.chunks.iter().map(|chunk| chunk.replicas[0].0);
        assert_eq!(nodes.collect::<Vec<_>>(), [1, 1, 2, 2]);
        assert!(layout.gaps.is_empty());
    }
}
