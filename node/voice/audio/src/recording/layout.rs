//! One recording, put together from the passages that the nodes have.
//!
//! If a node died, its successor went on in a file of its own: the sound of each owner follows that of the
//! one before. Where sound is missing there is some silence and a mark, so that a listener hears that
//! something is left out, and does not wait for the end of a long pause.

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
/// A shorter gap is none: packets come late, and clocks differ by so much.
const TOLERATED: u64 = RATE / 5;
/// The silence that stands for a gap, at most.
const SILENCE: u64 = 2 * RATE;

/// Samples of an archived recording that are decoded at once.
const DECODED: u64 = 2 * RATE;

named_enum! {
    /// The reason why sound is missing.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum GapReason {
        /// Another node took the call over.
        Takeover = "takeover",
        /// Somebody had paused the recording, or nobody talked.
        Pause = "pause",
        /// No reachable replica of it is intact.
        Damage = "damage",
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    /// Samples of the whole before it.
    pub begins: u64,
    /// Samples that are missing; the silence may be shorter.
    pub samples: u64,
    pub why: GapReason,
}

impl Gap {
    /// The words that a listener reads at its mark.
    pub fn label(&self) -> String {
        let seconds = self.samples.div_ceil(RATE);
        format!("{seconds} s are missing: {}", self.why.as_str())
    }
}

/// A passage in the whole. Between two there may be silence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LayoutChunk {
    /// Samples of the whole before it.
    pub begins: u64,
    /// Its own samples.
    pub samples: u64,
    /// The nodes that have it, each with the number of the passage there.
    pub copies: Vec<(NodeNumber, u64)>,
}

/// A passage's samples, and its copies as in [`LayoutChunk`].
type Kept = (u64, Vec<(NodeNumber, u64)>);

/// The order of a recording.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// The passages, in order.
    pub parts: Vec<LayoutChunk>,
    /// The gaps, in order.
    pub gaps: Vec<Gap>,
    pub samples: u64,
    /// The source of the parts of an archived recording.
    pub archived: Option<Arc<OpusReader>>,
}

impl Layout {
    /// Puts together what the nodes have.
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
            // A node that was cut off recorded on until it noticed that another one had the call.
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

    /// The audio of a part, interleaved. `None` if no intact copy is reachable, or the recording was deleted.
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
        // The parts of an archived recording have no replicas, and its object is verified as a whole.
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

    /// True if every member answers that it has no audio of a recording. One that is down may have some.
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

    /// Asks all nodes that are there for their passages of a recording. Own copies come first.
    ///
    /// Without a row that has the key nothing is found: if a recording was removed or refused, its sealed
    /// sound is deleted only minutes later.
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
    /// The nodes that have every passage, as far as they say. Whether the sound is undamaged is not checked.
    pub fn holders(&self) -> BTreeSet<NodeNumber> {
        let nodes = |part: &LayoutChunk| -> BTreeSet<NodeNumber> {
            let copies = part.copies.iter();
            copies.map(|(node, _)| *node).collect()
        };
        let parts = self.parts.iter().map(nodes);
        let common = parts.reduce(|all, part| &all & &part);
        common.unwrap_or_default()
    }

    /// The next stretch to be played from this sample on. It has few passages, so that it is fetched soon.
    pub fn playback_range(&self, from: u64) -> Range<u64> {
        let ends = self.parts.iter().map(|part| part.begins + part.samples);
        let mut ends = ends.filter(|end| *end > from);
        let end = ends.nth(limits::REPLAYED_AT_ONCE - 1);
        from..end.unwrap_or(self.samples).max(from)
    }

    /// The passages that a stretch needs.
    fn parts_of(&self, stretch: &Range<u64>) -> impl Iterator<Item = &LayoutChunk> {
        let (first, end) = (stretch.start, stretch.end);
        let parts = self.parts.iter();
        parts.filter(move |part| part.begins < end && part.begins + part.samples > first)
    }

    /// The sound of a stretch, with both channels in one.
    pub async fn mono_audio(&self, catalog: &Catalog, id: RecordingId, stretch: &Range<u64>) -> Vec<i16> {
        self.checked_mono_audio(catalog, id, stretch).await.0
    }

    /// The same, and whether every chunk was readable. An unreadable one is replaced by silence.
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
    /// The passage, sealed; `None` if no node that answers has it undamaged.
    pub passage: Option<Vec<u8>>,
    /// Nodes whose copies turned out damaged, or cannot be read.
    pub damaged: Vec<NodeNumber>,
    /// A node that has it did not answer.
    pub is_awaited: bool,
}

impl FetchedChunk {
    /// Takes in the answer of a node that has the passage; `None` if it gave none. True if its copy is undamaged:
    /// then no other node need be asked.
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
    /// Gets the passage from the first node that has it undamaged.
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
            // It can be repaired: the passage is here.
            let catalog = catalog.clone();
            task::spawn(async move { catalog.report_damage(id, node).await });
        }
        chunk::open(&catalog.key(id)?, id, &passage)
    }

    /// Silence of its length, which playback substitutes for unreadable audio.
    pub fn silence(&self) -> Vec<u8> {
        vec![chunk::SILENCE; usize::try_from(self.samples.saturating_mul(2)).unwrap_or(0)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_platform::secrets::Vault;

    /// A passage of 1.6 seconds that begins after so many tenths of a second.
    fn place(epoch: u32, tenths: u64) -> ChunkHeader {
        ChunkHeader { epoch, at: tenths * 800, samples: 12_800 }
    }

    fn numbered(places: &[(u32, u64)]) -> Vec<(u64, ChunkHeader)> {
        let places = places.iter().map(|(epoch, tenths)| place(*epoch, *tenths));
        (0..).zip(places).collect()
    }

    #[test]
    fn two_owners_and_a_copy_make_one_recording() {
        // The first node has come back; the second has the copies, and went on after 3 s.
        let first = numbered(&[(1, 0), (1, 16), (1, 32)]);
        let second = numbered(&[(1, 0), (1, 16), (2, 62), (2, 78)]);
        let layout = Layout::from_chunks([(2, second), (1, first)]);
        let begins: Vec<u64> = layout.parts.iter().map(|part| part.begins / 800).collect();
        assert_eq!(begins, [0, 16, 32, 62, 78]);
        let copies: Vec<usize> = layout.parts.iter().map(|part| part.copies.len()).collect();
        assert_eq!(copies, [2, 2, 1, 1, 1]);
        assert_eq!(layout.holders(), BTreeSet::new(), "each lacks something");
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
        // Somebody begins in the middle of a passage.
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
        assert_eq!((at, fetched), (layout.samples, wanted), "each one once");
        assert_eq!(layout.playback_range(at), at..at);
    }

    #[test]
    fn a_damaged_copy_is_noticed_and_the_next_one_is_used() {
        let id = RecordingId(7);
        let vault = Vault::new(|_| [7; 32]);
        let key = vault.open_audio_key(id, &vault.new_audio_key(id));
        let sound = chunk::seal(&key.expect("its own"), id, 1, 0, &[1, 2, 3, 4]);
        let mut damaged = sound.clone();
        *damaged.last_mut().expect("it has sound") ^= 1;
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
        assert_eq!(fetched.damaged, [2, 3], "they are told, and repair it");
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
