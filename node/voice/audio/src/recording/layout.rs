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
use strowger_platform::peer::{BlobChunk, PeerRequest, send_request};
use strowger_supervisor::task;

use super::catalog::{self, Catalog};
use crate::recording::chunk::{self, ChunkHeader, ChunkIndex};
use crate::recording::limits;

pub const RATE: u64 = 8_000;
/// Gaps up to this length are ignored as packet jitter or clock skew.
const TOLERATED: u64 = RATE / 5;
/// Maximum silence inserted for a gap.
const SILENCE: u64 = 2 * RATE;

/// Samples of an archived recording decoded per batch.
const DECODED: u64 = 2 * RATE;

named_enum! {
    /// Why audio is missing.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum GapReason {
        /// The call failed over to another node.
        Takeover = "takeover",
        /// Recording was paused, or the call had no conversation.
        Pause = "pause",
        /// No reachable replica is intact.
        Damage = "damage",
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    /// Offset in the assembled recording, in samples.
    pub begins: u64,
    /// Number of missing samples; the inserted silence may be shorter.
    pub samples: u64,
    pub why: GapReason,
}

impl Gap {
    /// The text of the gap's marker.
    pub fn label(&self) -> String {
        let seconds = self.samples.div_ceil(RATE);
        format!("{seconds} s are missing: {}", self.why.as_str())
    }
}

/// A chunk positioned in the assembled recording. Silence may separate consecutive chunks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LayoutChunk {
    /// Offset in the assembled recording, in samples.
    pub begins: u64,
    /// Length in samples per channel.
    pub samples: u64,
    /// The nodes that store the chunk, each with its slot number on that node.
    pub copies: Vec<(NodeNumber, u64)>,
}

/// A chunk's sample count and replicas, as in [`LayoutChunk`].
type Kept = (u64, Vec<(NodeNumber, u64)>);

/// The timeline of a recording.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// In playback order.
    pub parts: Vec<LayoutChunk>,
    /// In playback order.
    pub gaps: Vec<Gap>,
    pub samples: u64,
    /// The audio source if the recording is archived.
    pub archived: Option<Arc<OpusReader>>,
}

impl Layout {
    /// Merges the chunk lists of all nodes.
    pub fn from_chunks(found: impl IntoIterator<Item = (NodeNumber, Vec<(u64, ChunkHeader)>)>) -> Self {
        let mut known: BTreeMap<(u32, u64), Kept> = BTreeMap::new();
        let mut begun: BTreeMap<u32, u64> = BTreeMap::new();
        for (node, passages) in found {
            for (number, place) in passages {
                let samples = u64::from(place.samples);
                let own = known.entry((place.epoch, place.at)).or_default();
                own.0 = samples;
                own.1.push((node, number));
                let first = begun.entry(place.epoch).or_insert(place.at);
                *first = place.at.min(*first);
            }
        }
        let mut layout = Self::default();
        let mut last: Option<(u32, u64)> = None;
        for ((epoch, at), (samples, copies)) in known {
            let later = (Bound::Excluded(epoch), Bound::Unbounded);
            let mut later = begun.range(later).map(|(_, first)| *first);
            // A partitioned owner keeps recording until it notices the failover; drop the overlap.
            if later.any(|first| first <= at) {
                continue;
            }
            if let Some((before, end)) = last {
                layout.leave_out(at.saturating_sub(end), before != epoch);
            }
            last = Some((epoch, at + samples));
            layout.parts.push(LayoutChunk { begins: layout.samples, samples, copies });
            layout.samples += samples;
        }
        layout
    }

    /// The length and gaps of an archived recording, without its audio.
    pub fn from_archive(object: &ArchiveObject) -> Self {
        let starts = (0..object.samples.div_ceil(DECODED)).map(|index| index * DECODED);
        let parts = starts.map(|begins| LayoutChunk {
            begins,
            samples: DECODED.min(object.samples - begins),
            copies: Vec::new(),
        });
        let gaps = object.gaps.iter().map(|gap| Gap {
            begins: gap.begins,
            samples: gap.samples,
            why: if gap.is_failover { GapReason::Takeover } else { GapReason::Pause },
        });
        Self { parts: parts.collect(), gaps: gaps.collect(), samples: object.samples, archived: None }
    }

    /// The interleaved audio of a chunk. `None` if no intact replica is reachable, or the recording was deleted.
    pub async fn audio(&self, part: &LayoutChunk, catalog: &Catalog, id: RecordingId) -> Option<Vec<u8>> {
        let Some(reader) = self.archived.clone() else {
            return part.audio(catalog, id).await;
        };
        catalog.row(id)?;
        let (first, count) = (usize::try_from(part.begins).ok()?, usize::try_from(part.samples).ok()?);
        task::spawn_blocking(move || reader.decode(first, count)).await.ok()?
    }

    /// Reads every chunk from the nodes, and adds a gap for each unreadable one.
    pub async fn mark_damage(&mut self, cluster: &Cluster, id: RecordingId) {
        // The chunks of an archived recording have no replicas, and its object is verified as a whole.
        for part in &self.parts {
            if !part.copies.is_empty() && part.fetch(cluster, id).await.passage.is_none() {
                self.gaps.push(Gap { begins: part.begins, samples: part.samples, why: GapReason::Damage });
            }
        }
        self.gaps.sort_by_key(|gap| gap.begins);
    }

    /// The total length of the damage found so far.
    pub fn damaged_ms(&self) -> u64 {
        let damage = self.gaps.iter().filter(|gap| gap.why == GapReason::Damage);
        (damage.map(|gap| gap.samples).sum::<u64>() * 1_000).div_ceil(RATE)
    }

    /// Marks audio that was `recorded` but that no node lists, such as a chunk with a corrupt header. Its position
    /// is known only if a pause has its length; otherwise the mark is at the end.
    fn mark_shortfall(&mut self, recorded: u64) {
        let samples = recorded.saturating_sub(self.parts.iter().map(|part| part.samples).sum());
        if samples == 0 || self.parts.is_empty() {
            return;
        }
        let mut pauses = self.gaps.iter_mut().filter(|gap| gap.why == GapReason::Pause);
        match pauses.find(|gap| gap.samples.abs_diff(samples) <= TOLERATED) {
            Some(gap) => gap.why = GapReason::Damage,
            None => self.gaps.push(Gap { begins: self.samples, samples, why: GapReason::Damage }),
        }
    }

    fn leave_out(&mut self, samples: u64, is_other_owner: bool) {
        if samples <= TOLERATED {
            return;
        }
        self.gaps.push(Gap {
            begins: self.samples,
            samples,
            why: if is_other_owner { GapReason::Takeover } else { GapReason::Pause },
        });
        self.samples += samples.min(SILENCE);
    }

    /// True if every member reports that it has no audio of the recording. A member that is down may have some.
    pub async fn is_missing_everywhere(cluster: &Cluster, id: RecordingId) -> bool {
        for member in cluster.members() {
            if member.node != cluster.node() && !matches!(member.liveness, Liveness::Alive { .. }) {
                return false;
            }
            let request = PeerRequest::Passages(id);
            let found = send_request::<ChunkIndex>(cluster, member.node, &request, limits::RECORDED_DEADLINE).await;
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
        let own = cluster.node();
        let mut asking = tokio::task::JoinSet::new();
        for member in cluster.members() {
            let alive = matches!(member.liveness, Liveness::Alive { .. });
            if alive || member.node == own {
                let cluster = cluster.clone();
                asking.spawn(async move {
                    let request = PeerRequest::Passages(id);
                    let deadline = limits::RECORDED_DEADLINE;
                    let found = send_request::<ChunkIndex>(&cluster, member.node, &request, deadline).await;
                    (member.node, found.map_or_else(Vec::new, |found| found.0))
                });
            }
        }
        let mut found = asking.join_all().await;
        found.sort_by_key(|(node, _)| (*node != own, *node));
        let mut layout = Self::from_chunks(found);
        layout.mark_shortfall(row.samples);
        layout
    }
}

impl Layout {
    /// The nodes that list every chunk. Audio integrity is not checked.
    pub fn holders(&self) -> BTreeSet<NodeNumber> {
        let nodes = |part: &LayoutChunk| -> BTreeSet<NodeNumber> {
            let copies = part.copies.iter();
            copies.map(|(node, _)| *node).collect()
        };
        let parts = self.parts.iter().map(nodes);
        let common = parts.reduce(|all, part| &all & &part);
        common.unwrap_or_default()
    }

    /// The next range to play, starting at sample `from`. It spans few chunks so that it is fetched quickly.
    pub fn playback_range(&self, from: u64) -> Range<u64> {
        let ends = self.parts.iter().map(|part| part.begins + part.samples);
        let mut ends = ends.filter(|end| *end > from);
        let end = ends.nth(limits::REPLAYED_AT_ONCE - 1);
        from..end.unwrap_or(self.samples).max(from)
    }

    /// The chunks that overlap a range.
    fn parts_of(&self, stretch: &Range<u64>) -> impl Iterator<Item = &LayoutChunk> {
        let (first, end) = (stretch.start, stretch.end);
        let parts = self.parts.iter();
        parts.filter(move |part| part.begins < end && part.begins + part.samples > first)
    }

    /// The audio of a range, downmixed to mono.
    pub async fn mono_audio(&self, catalog: &Catalog, id: RecordingId, stretch: &Range<u64>) -> Vec<i16> {
        self.checked_mono_audio(catalog, id, stretch).await.0
    }

    /// Like `mono_audio`, but also returns whether every chunk was readable. An unreadable chunk is replaced by
    /// silence.
    pub async fn checked_mono_audio(
        &self,
        catalog: &Catalog,
        id: RecordingId,
        stretch: &Range<u64>,
    ) -> (Vec<i16>, bool) {
        let mut is_complete = true;
        let count = |samples: u64| usize::try_from(samples).unwrap_or(usize::MAX);
        let first = stretch.start;
        let mut mixed = vec![0; count(stretch.end.saturating_sub(first))];
        for part in self.parts_of(stretch) {
            let Some(sound) = self.audio(part, catalog, id).await else {
                is_complete = false;
                continue;
            };
            let samples = sound.iter().map(|byte| RecordingChunk::decode_sample(*byte));
            let one = samples.clone().step_by(2);
            let both = one.zip(samples.skip(1).step_by(2));
            let both = both.skip(count(first.saturating_sub(part.begins)));
            let place = count(part.begins.saturating_sub(first));
            for (to, (one, other)) in mixed.iter_mut().skip(place).zip(both) {
                *to = one.saturating_add(other);
            }
        }
        (mixed, is_complete)
    }
}

#[derive(Debug, Default)]
pub struct FetchedChunk {
    /// The encrypted chunk; `None` if no reachable node has an intact replica.
    pub passage: Option<Vec<u8>>,
    /// Nodes whose replica is corrupt or unreadable.
    pub damaged: Vec<NodeNumber>,
    /// A node that stores the chunk did not respond.
    pub is_awaited: bool,
}

impl FetchedChunk {
    /// Handles one node's response (`None` if it did not respond). Returns true if its replica is intact, so that no
    /// other node needs to be queried.
    fn take_in(&mut self, id: RecordingId, node: NodeNumber, answer: Option<BlobChunk>) -> bool {
        let Some(BlobChunk(bytes)) = answer else {
            self.is_awaited = true;
            return false;
        };
        let whole = bytes.as_deref();
        let whole = whole.and_then(|bytes| chunk::verified_bytes(id, bytes));
        if let Some(passage) = whole {
            self.passage = Some(passage.to_vec());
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
        for (node, number) in &self.copies {
            let request = PeerRequest::Passage(id, *number);
            let answer = send_request::<BlobChunk>(cluster, *node, &request, limits::RECORDED_DEADLINE).await;
            if fetched.take_in(id, *node, answer) {
                break;
            }
        }
        fetched
    }

    async fn audio(&self, catalog: &Catalog, id: RecordingId) -> Option<Vec<u8>> {
        let fetched = self.fetch(&catalog.cluster, id).await;
        let passage = fetched.passage?;
        for node in fetched.damaged {
            // An intact replica exists, so the corrupt one can be repaired.
            let catalog = catalog.clone();
            task::spawn(async move { catalog.report_damage(id, node).await });
        }
        chunk::open(&catalog.key(id)?, id, &passage)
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
    fn place(epoch: u32, tenths: u64) -> ChunkHeader {
        ChunkHeader { epoch, at: tenths * 800, samples: 12_800 }
    }

    fn numbered(places: &[(u32, u64)]) -> Vec<(u64, ChunkHeader)> {
        let places = places.iter().map(|(epoch, tenths)| place(*epoch, *tenths));
        (0..).zip(places).collect()
    }

    #[test]
    fn two_owners_and_a_copy_make_one_recording() {
        // Node 1 has rejoined. Node 2 holds the replicas and resumed recording after 3 s.
        let first = numbered(&[(1, 0), (1, 16), (1, 32)]);
        let second = numbered(&[(1, 0), (1, 16), (2, 62), (2, 78)]);
        let layout = Layout::from_chunks([(2, second), (1, first)]);
        let begins: Vec<u64> = layout.parts.iter().map(|part| part.begins / 800).collect();
        assert_eq!(begins, [0, 16, 32, 62, 78]);
        let copies: Vec<usize> = layout.parts.iter().map(|part| part.copies.len()).collect();
        assert_eq!(copies, [2, 2, 1, 1, 1]);
        assert_eq!(layout.holders(), BTreeSet::new(), "no node has every chunk");
        let gap = Gap { begins: 48 * 800, samples: 14 * 800, why: GapReason::Takeover };
        assert_eq!((layout.gaps, layout.samples), (vec![gap], 94 * 800));
    }

    #[test]
    fn a_long_pause_is_short_and_a_short_one_is_none() {
        let passages = numbered(&[(1, 0), (1, 17), (1, 1_033)]);
        let layout = Layout::from_chunks([(1, passages)]);
        let begins: Vec<u64> = layout.parts.iter().map(|part| part.begins / 800).collect();
        assert_eq!(begins, [0, 16, 52]);
        let gap = layout.gaps.first().expect("one gap");
        assert_eq!((gap.begins, gap.samples), (32 * 800, 1_000 * 800));
        assert_eq!((layout.gaps.len(), gap.why), (1, GapReason::Pause));
    }

    #[test]
    fn a_chunk_that_no_node_lists_is_damage() {
        for (listed, marked_at, damaged_ms) in [
            (&[(1, 0), (1, 16), (1, 32)][..], None, 0),
            (&[(1, 0), (1, 32)], Some(16), 1_600),
            (&[(1, 0), (1, 16)], Some(32), 1_600),
        ] {
            let mut layout = Layout::from_chunks([(1, numbered(listed))]);
            layout.mark_shortfall(3 * 12_800);
            assert_eq!(layout.gaps.first().map(|gap| gap.begins / 800), marked_at);
            assert_eq!(layout.damaged_ms(), damaged_ms);
        }
    }

    #[test]
    fn a_long_recording_is_played_in_short_stretches() {
        let hour: Vec<(u32, u64)> = (0..2_250).map(|n| (1, n * 16)).collect();
        let layout = Layout::from_chunks([(1, numbered(&hour))]);
        // Playback starts in the middle of a chunk.
        let begun = 1_000_000;
        let (mut at, mut fetched) = (begun, 0);
        while at < layout.samples {
            let stretch = layout.playback_range(at);
            let parts = layout.parts_of(&stretch).count();
            assert!((1..=limits::REPLAYED_AT_ONCE).contains(&parts), "{stretch:?}");
            assert!(stretch.start == at && stretch.end > at, "{stretch:?}");
            (at, fetched) = (stretch.end, fetched + parts);
        }
        let wanted = layout.parts_of(&(begun..layout.samples)).count();
        assert_eq!((at, fetched), (layout.samples, wanted), "each chunk is fetched once");
        assert_eq!(layout.playback_range(at), at..at);
    }

    #[test]
    fn a_damaged_copy_is_noticed_and_the_next_one_is_used() {
        let id = RecordingId(7);
        let vault = Vault::new(|_| [7; 32]);
        let key = vault.open_audio_key(id, &vault.new_audio_key(id));
        let sound = chunk::seal(&key.expect("key from the same vault"), id, 1, 0, &[1, 2, 3, 4]);
        let mut damaged = sound.clone();
        *damaged.last_mut().expect("non-empty chunk") ^= 1;
        let mut fetched = FetchedChunk::default();
        for (node, answer, is_whole) in [
            (1, None, false),
            (2, Some(BlobChunk(Some(damaged))), false),
            (3, Some(BlobChunk(None)), false),
            (4, Some(BlobChunk(Some(sound.clone()))), true),
        ] {
            assert_eq!(fetched.take_in(id, node, answer), is_whole, "node {node}");
        }
        assert_eq!((fetched.passage, fetched.is_awaited), (Some(sound), true));
        assert_eq!(fetched.damaged, [2, 3], "these nodes must be asked to repair their replicas");
    }

    #[test]
    fn a_node_with_every_passage_has_the_whole() {
        let all = [(1, 0), (1, 16), (2, 32)];
        let found = [(1, numbered(&all)), (2, numbered(&all[..2])), (3, numbered(&all))];
        assert_eq!(Layout::from_chunks(found).holders(), BTreeSet::from([1, 3]));
        assert_eq!(Layout::default().holders(), BTreeSet::new());
    }

    #[test]
    fn an_owner_that_was_cut_off_adds_nothing() {
        let old = numbered(&[(1, 0), (1, 16), (1, 32), (1, 48)]);
        let new = numbered(&[(2, 30), (2, 46)]);
        let layout = Layout::from_chunks([(1, old), (2, new)]);
        let places = layout.parts.iter().map(|part| part.copies[0].0);
        assert_eq!(places.collect::<Vec<_>>(), [1, 1, 2, 2]);
        assert!(layout.gaps.is_empty());
    }
}
