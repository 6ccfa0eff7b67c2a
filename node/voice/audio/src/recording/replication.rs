//! Ensures that every recording has a complete replica on two nodes, in two zones if there are several.
//!
//! Each node checks a recording only when triggered (see [`crate::recording::schedule`]). After a call ends, each node
//! that has some of its audio fetches the rest and registers its replica in the row. If a row lists too few cluster
//! members, the state selects the node that creates another replica (`State::next_replica_node`). That happens when a
//! node was removed from the cluster, or found its replica corrupt or missing. A node that is merely down still counts
//! as a holder.
//!
//! Invariants: a replica is registered only once all of it is on disk and every chunk is verified; this module does not
//! touch a recording during its call or after its deletion.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use futures_util::future::{join, join_all};
use parking_lot::Mutex;
use strowger_actors::wake::WakeReader;
use strowger_cluster::Cluster;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{NodeId, RecordingId};
use strowger_model::limits::RECORDING_COPIES;
use strowger_model::ports::{NodeNumber, Table};
use strowger_model::recording::{AudioReplica, RecordingRow};
use strowger_model::time::TimeMs;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::fault::code;
use strowger_state::{SharedState, Wake};
use strowger_supervisor::Inbox;
use strowger_supervisor::task;

use super::catalog::{self, Catalog};
use super::layout::{FetchedChunk, Layout, LayoutChunk};
use crate::recording::limits;
use crate::recording::schedule::{ReplicaScan, ReplicaStatus, ReplicaTargets, ReplicationSchedule};
use crate::recording::writer::Recordings;

/// Whether this node has audio of a recording to reconcile. Each case has its own task, so that bulk re-replication
/// after a node loss does not delay new recordings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Care {
    /// This node has some of the audio.
    Present,
    /// This node has none of it and must create a replica.
    Absent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Duty {
    Rest,
    /// Compare chunks with the other nodes and fetch the missing ones.
    Compare(Care),
    /// The registered local replica is missing or truncated, which the other nodes need to know.
    Report,
}

/// Decides what `local_node` must do. `bytes` is the size of its file, if any; `next` is the node selected to create a
/// replica.
fn duty(row: &RecordingRow, bytes: Option<u64>, (own, next): (NodeId, Option<NodeId>)) -> Duty {
    if row.archived().is_some() {
        return Duty::Rest;
    }
    if row.copies.contains(&own) {
        // Each sample has a byte for each of the two channels.
        let is_short = bytes.unwrap_or(0) < row.samples.saturating_mul(2);
        return if is_short { Duty::Report } else { Duty::Rest };
    }
    match bytes {
        Some(_) => Duty::Compare(Care::Present),
        None if next == Some(own) => Duty::Compare(Care::Absent),
        None => Duty::Rest,
    }
}

/// Nodes that registered a complete replica but now list less audio: a header is corrupt, or more audio was found
/// later.
fn short_of(row: &RecordingRow, layout: &Layout) -> Vec<NodeNumber> {
    let is_short = |node: &NodeNumber| {
        let has = |part: &&LayoutChunk| part.copies.iter().any(|(one, _)| one == node);
        let parts = layout.parts.iter().filter(has);
        let samples: u64 = parts.map(|part| part.samples).sum();
        // A node that lists nothing is either unreachable or reports the loss itself.
        samples > 0 && samples < row.samples
    };
    let noted = row.copies.iter().map(|node| node.0);
    noted.filter(is_short).collect()
}

/// True if the row would accept a new replica with this many samples. It would not if one of the `holders` registered
/// more: that node is down, and proposing less would only fill the log.
fn is_news(row: &RecordingRow, holders: &BTreeSet<NodeId>, samples: u64) -> bool {
    holders.is_empty() || samples >= row.samples
}

/// True if audio was captured, which gave the recording its key, and no node has reported a copy in time.
fn is_unstored(row: &RecordingRow, now: TimeMs) -> bool {
    let is_overdue = row.ended_at.is_some_and(|end| now.since(end) >= 2 * limits::RECORDING_SETTLED_MS);
    is_overdue && row.samples == 0 && !row.key.is_empty()
}

/// Runs fetches concurrently within the rate limit, so that a WAN's round trip does not lower the rate.
async fn paced<F: Future>(fetches: Vec<F>) -> Vec<F::Output> {
    let pause = fetches.iter().map(|_| limits::RECORDING_COPY_PAUSE).sum();
    join(join_all(fetches), tokio::time::sleep(pause)).await.0
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Compared {
    /// This node has a complete, durable replica with this many samples.
    Whole(u64),
    /// Other nodes have all the audio, so no local replica is needed.
    Elsewhere,
}

/// The result of scanning a batch of recordings.
#[derive(Debug, Default)]
struct Seen {
    found: BTreeMap<RecordingId, ReplicaStatus>,
    /// Recordings with local audio, to be reconciled.
    present: Vec<RecordingId>,
    /// Recordings that need a new replica on this node.
    absent: Vec<RecordingId>,
    /// Recordings whose audio may never have reached a disk.
    unstored: Vec<RecordingRow>,
    missing: Vec<AudioReplica>,
    /// The cursor for the next sweep step; `None` at the end.
    after: Option<Vec<u8>>,
}

struct Copier {
    node: NodeNumber,
    cluster: Cluster,
    catalog: Catalog,
    recordings: Arc<Recordings>,
    state: SharedState,
    conditions: NodeAlarms,
    /// Recordings being reconciled, since both tasks may pick the same one.
    busy: Mutex<BTreeSet<RecordingId>>,
    /// Recordings that need a new replica on this node.
    absent: Mutex<BTreeSet<RecordingId>>,
}

/// Spawns the replication tasks. `wakes` reports which rows have changed.
pub fn start(
    catalog: Catalog,
    recordings: Arc<Recordings>,
    state: SharedState,
    conditions: &NodeAlarms,
    wakes: WakeReader,
) {
    let own = Arc::new(Copier {
        node: catalog.cluster.node(),
        cluster: catalog.cluster.clone(),
        catalog,
        recordings,
        state,
        conditions: conditions.clone(),
        busy: Mutex::default(),
        absent: Mutex::default(),
    });
    strowger_supervisor::spawn_consumer("recording-checks", &own, wakes, Copier::keep);
    strowger_supervisor::spawn("recording-repair", &own, Copier::copy);
}

impl Copier {
    async fn keep(self: Arc<Self>, wakes: Inbox<WakeReader>) {
        let mut told = Instant::now();
        let mut agenda = ReplicationSchedule::new(told);
        let mut zones = self.zones();
        // At startup the node does not serve its own recordings yet.
        tokio::time::sleep(limits::RECORDINGS_LOOKED).await;
        loop {
            let mut woken = wakes.take();
            if woken.contains(&Wake::All) {
                self.recordings.forget_all_lost();
            }
            // Any recording may now have all its replicas in one zone.
            if std::mem::replace(&mut zones, self.zones()) != zones {
                woken.insert(Wake::All);
            }
            agenda.update(&woken, self.nodes(), Instant::now());
            // Update the alarm between scans, which continue for hours after a node loss.
            if told.elapsed() >= limits::RECORDINGS_LOOKED {
                self.tell(agenda.under_replicated());
                told = Instant::now();
            }
            if let Some(look) = agenda.next_scan(Instant::now()) {
                self.look(&mut agenda, look).await;
            } else {
                tokio::time::sleep(limits::RECORDINGS_LOOKED).await;
            }
        }
    }

    /// The cluster's nodes, each with whether it accepts new replicas.
    fn nodes(&self) -> ReplicaTargets {
        let state = self.state.read();
        let nodes = state.nodes.values();
        nodes.map(|node| (node.id, node.accepts_replicas())).collect()
    }

    /// The zones of the nodes that store recordings.
    fn zones(&self) -> Vec<Option<String>> {
        let state = self.state.read();
        let storing = state.nodes.values().filter(|node| !node.witness);
        storing.map(|node| node.host.zone.clone()).collect()
    }

    /// Scans a batch of recordings, does the resulting work, then pauses.
    async fn look(self: &Arc<Self>, agenda: &mut ReplicationSchedule, look: ReplicaScan) {
        let began = Instant::now();
        let is_walk = matches!(look, ReplicaScan::After(_));
        let own = Arc::clone(self);
        let seen = task::spawn_blocking(move || own.see(look)).await;
        let Ok(seen) = seen else {
            return tokio::time::sleep(limits::RECORDINGS_LOOKED).await;
        };
        let took = began.elapsed();
        agenda.record_results(&seen.found, Instant::now());
        if is_walk {
            agenda.advance_sweep(seen.after, took, Instant::now());
        }
        self.catalog.commit_replicas(self.node, seen.missing).await;
        self.absent.lock().extend(seen.absent);
        for row in &seen.unstored {
            self.recordings.set_lost(row, Layout::is_missing_everywhere(&self.cluster, row.id).await);
        }
        let elsewhere = self.compare(Care::Present, seen.present).await;
        let done = elsewhere.into_iter().map(|id| (id, ReplicaStatus::Done));
        agenda.record_results(&done.collect(), Instant::now());
        // Capped, because the machine may have stalled during the scan.
        let rest = took.saturating_mul(limits::RECORDINGS_REST);
        tokio::time::sleep(rest.min(limits::RECORDINGS_LOOKED)).await;
    }

    /// Creates the new replicas assigned to this node, one at a time.
    async fn copy(self: Arc<Self>) {
        loop {
            let next = self.absent.lock().pop_first();
            let Some(id) = next else {
                tokio::time::sleep(limits::RECORDINGS_LOOKED).await;
                continue;
            };
            // Another node may have created the replica while this entry was queued. Many entries may be skipped in a
            // row, so yield.
            tokio::task::yield_now().await;
            let row = self.catalog.row(id);
            let copier = row.and_then(|row| self.state.read().next_replica_node(&row));
            if copier == Some(NodeId(self.node)) {
                self.compare(Care::Absent, vec![id]).await;
            }
        }
    }

    /// Reads the rows to scan. Deleted recordings count as done.
    fn rows(&self, look: ReplicaScan, seen: &mut Seen) -> Vec<RecordingRow> {
        match look {
            ReplicaScan::At(ids) => {
                let done = ids.iter().map(|id| (*id, ReplicaStatus::Done));
                seen.found.extend(done);
                let (mut rows, mut gone) = (Vec::new(), Vec::new());
                for id in ids {
                    match self.catalog.row(id) {
                        Some(row) => rows.push(row),
                        None => gone.push(id),
                    }
                }
                self.recordings.forget_lost(gone);
                rows
            }
            ReplicaScan::After(after) => {
                let most = limits::RECORDINGS_PER_STEP;
                let rows = self.cluster.rows();
                let page = rows.scan(Table::Recording, &[], after.as_deref(), most);
                if page.len() == most {
                    seen.after = page.last().map(|(key, _)| key.clone());
                }
                let rows = page.iter();
                let rows = rows.filter_map(|(_, row)| decode_row::<RecordingRow>(row));
                rows.collect()
            }
        }
    }

    /// Scans a batch of recordings. Blocking.
    fn see(&self, look: ReplicaScan) -> Seen {
        let mut seen = Seen::default();
        let rows = self.rows(look, &mut seen);
        let clock = TimeMs(self.cluster.clock_ms());
        // Files are accessed only after the lock is released, because readers of the state block log application.
        let now = self.state.read().meta.now.max(clock);
        let judged: Vec<(bool, usize, Option<NodeId>)> = {
            let state = self.state.read();
            let judge = |row: &RecordingRow| {
                let holders = state.replica_nodes(row).len();
                if !is_unstored(row, now) {
                    self.recordings.set_lost(row, state.has_lost_audio(row));
                }
                (state.is_under_replicated(row), holders, state.next_replica_node(row))
            };
            rows.iter().map(judge).collect()
        };
        for (row, (lacks_copies, holders, next)) in rows.iter().zip(judged) {
            let since_end = row.ended_at.map(|end| now.distance(end));
            let found = match since_end {
                // The row changes when the call ends, which triggers another check.
                None => ReplicaStatus::Done,
                Some(ms) if ms < limits::RECORDING_SETTLED_MS => ReplicaStatus::Early,
                Some(ms) => {
                    let is_old = ms >= limits::RECORDING_SINGLE_MS;
                    let has_work = self.assign(row, next, &mut seen);
                    // If no node has registered a replica by then, there is no audio.
                    let is_awaited = lacks_copies && (holders > 0 || !is_old);
                    if has_work || is_awaited {
                        let is_single = lacks_copies && holders == 1 && is_old;
                        ReplicaStatus::Open { is_single }
                    } else {
                        ReplicaStatus::Done
                    }
                }
            };
            seen.found.insert(row.id, found);
            if is_unstored(row, now) {
                seen.unstored.push(row.clone());
            }
        }
        seen
    }

    /// Queues this node's work for a recording, and returns false if there is none. `next` is the node selected to
    /// create a replica.
    fn assign(&self, row: &RecordingRow, next: Option<NodeId>, seen: &mut Seen) -> bool {
        let bytes = self.recordings.store().file_size(row.id);
        let duty = duty(row, bytes, (NodeId(self.node), next));
        match duty {
            Duty::Rest => {}
            Duty::Compare(Care::Present) => seen.present.push(row.id),
            Duty::Compare(Care::Absent) => seen.absent.push(row.id),
            Duty::Report => seen.missing.push(AudioReplica { recording: row.id, samples: None }),
        }
        duty != Duty::Rest
    }

    /// Reconciles recordings sequentially and registers the completed replicas. Returns those that need no local
    /// replica.
    async fn compare(&self, care: Care, recordings: Vec<RecordingId>) -> Vec<RecordingId> {
        let (mut copies, mut elsewhere) = (Vec::new(), Vec::new());
        let mut committed = Instant::now();
        for recording in recordings {
            // After an outage, one batch can take many minutes.
            if committed.elapsed() >= limits::RECORDINGS_LOOKED {
                let finished = std::mem::take(&mut copies);
                self.catalog.commit_replicas(self.node, finished).await;
                committed = Instant::now();
            }
            if !self.busy.lock().insert(recording) {
                continue;
            }
            tokio::time::sleep(limits::RECORDING_COPY_PAUSE).await;
            let compared = self.complete(care, recording).await;
            self.busy.lock().remove(&recording);
            match compared {
                Some(Compared::Whole(samples)) => copies.push(AudioReplica { recording, samples: Some(samples) }),
                Some(Compared::Elsewhere) => elsewhere.push(recording),
                None => {}
            }
        }
        self.catalog.commit_replicas(self.node, copies).await;
        elsewhere
    }

    /// True if other nodes have all the audio, so that this node needs no replica.
    fn is_safe_elsewhere(&self, care: Care, row: &RecordingRow, layout: &Layout) -> bool {
        let mut others = layout.holders();
        others.remove(&self.node);
        let state = self.state.read();
        let noted = state.replica_nodes(row);
        // With enough registered replicas, one holder may be down: any other shows whether this node has audio that
        // they lack.
        let is_noted = others.iter().any(|node| noted.contains(&NodeId(*node)));
        let will_be_noted = care == Care::Absent
            && others.len() >= RECORDING_COPIES
            && !state.lacks_second_zone(&others.iter().copied().map(NodeId).collect());
        will_be_noted || (is_noted && !state.is_under_replicated(row))
    }

    /// Fetches the chunks that this node lacks. `None` if its replica is already registered, or cannot be completed
    /// now: a node with more audio may be down.
    async fn complete(&self, care: Care, id: RecordingId) -> Option<Compared> {
        let row = self.catalog.row(id)?;
        if row.copies.contains(&NodeId(self.node)) || row.archived().is_some() {
            return None;
        }
        let layout = Layout::find(&self.cluster, id).await;
        for node in short_of(&row, &layout) {
            self.catalog.report_damage(id, node).await;
        }
        if layout.parts.is_empty() {
            return None;
        }
        if self.is_safe_elsewhere(care, &row, &layout) {
            return Some(Compared::Elsewhere);
        }
        let is_whole = layout.holders().contains(&self.node);
        if !is_whole && !self.recordings.has_disk_space() {
            return None;
        }
        let damaged = self.on_disk(move |own| own.store().damaged_chunks(id)).await?;
        let (mut samples, mut missing) = (0, Vec::new());
        for part in &layout.parts {
            let own = part.copies.iter().filter(|(node, _)| *node == self.node);
            let own: Vec<u64> = own.map(|(_, number)| *number).collect();
            let bad = own.iter().copied().find(|number| damaged.contains(number));
            if own.is_empty() || bad.is_some() {
                missing.push((part, bad));
            } else {
                samples += part.samples;
            }
        }
        for window in missing.chunks(limits::RECORDING_COPY_WINDOW) {
            let fetches = window.iter().map(|(part, _)| part.fetch(&self.cluster, id));
            for ((part, bad), fetched) in window.iter().zip(paced(fetches.collect()).await) {
                if self.store(id, fetched, *bad).await? {
                    samples += part.samples;
                }
            }
        }
        let synced = self.on_disk(move |own| own.store().sync(id)).await?;
        let row = self.catalog.row(id)?;
        let holders = self.state.read().replica_nodes(&row);
        let is_noted = synced.is_ok() && samples > 0 && is_news(&row, &holders, samples);
        is_noted.then_some(Compared::Whole(samples))
    }

    /// Stores a fetched chunk, overwriting the corrupt `slot` if given. Returns whether it was stored, or `None` to
    /// abandon the recording: it was deleted, the disk is full or failing, or a node that has the chunk is unreachable.
    async fn store(&self, id: RecordingId, fetched: FetchedChunk, number: Option<u64>) -> Option<bool> {
        if !self.recordings.has_disk_space() || !catalog::row_exists(&*self.cluster.rows(), id) {
            return None;
        }
        for node in fetched.damaged {
            if node != self.node {
                self.catalog.report_damage(id, node).await;
            }
        }
        let Some(passage) = fetched.passage else {
            return (!fetched.is_awaited).then_some(false);
        };
        let write = move |own: &Recordings| match number {
            Some(number) => own.store().replace(id, number, &passage),
            None => own.store().add(id, &passage),
        };
        self.on_disk(write).await?.ok().map(|()| true)
    }

    async fn on_disk<T: Send + 'static>(&self, work: impl FnOnce(&Recordings) -> T + Send + 'static) -> Option<T> {
        let recordings = Arc::clone(&self.recordings);
        let work = task::spawn_blocking(move || work(&recordings));
        work.await.ok()
    }

    /// On the leader, raises an alarm with the number of recordings that have only one replica.
    fn tell(&self, single: usize) {
        if single == 0 || self.cluster.leader() != Some(self.node) {
            return self.conditions.clear(code::RECORDINGS_UNCOPIED, "");
        }
        self.conditions.warning(
            code::RECORDINGS_UNCOPIED,
            "",
            format!("{single} recordings have only one replica"),
            "they are re-replicated automatically; check that other nodes are up and have free disk space",
        );
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::ids::{CallId, TenantId};

    use super::*;
    use crate::recording::chunk::ChunkHeader;

    /// A recording of 100 samples with registered replicas on the given nodes.
    fn row(copies: &[u64]) -> RecordingRow {
        RecordingRow {
            id: RecordingId(1),
            call: CallId(1),
            tenant: TenantId::from("acme"),
            from: String::new(),
            to: String::new(),
            queue: None,
            queues: BTreeSet::new(),
            agents: BTreeSet::new(),
            began_at: TimeMs(0),
            ended_at: Some(TimeMs(9)),
            is_held: false,
            review: None,
            key: vec![1],
            copies: copies.iter().copied().map(NodeId).collect(),
            samples: 100,
            is_message: false,
            campaign_queue: None,
            training: None,
            archive: None,
            answers: None,
            client: None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_copy_rate_is_the_same_over_a_wan() {
        for round_trip in [0, 40, 150].map(std::time::Duration::from_millis) {
            let began = tokio::time::Instant::now();
            let fetches =
                (0..limits::RECORDING_COPY_WINDOW).map(|_| async move { tokio::time::sleep(round_trip).await });
            assert_eq!(paced(fetches.collect()).await.len(), 8);
            assert_eq!(began.elapsed().as_millis(), 200);
        }
    }

    #[test]
    fn a_node_knows_its_duty_for_a_recording() {
        let own = NodeId(1);
        let (present, absent) = (Duty::Compare(Care::Present), Duty::Compare(Care::Absent));
        // Registered replicas, local file size, next replica node.
        for (copies, bytes, next, expected) in [
            (&[1, 2][..], Some(300), None, Duty::Rest),
            (&[1, 2], None, None, Duty::Report),
            (&[1, 2], Some(150), None, Duty::Report),
            (&[], Some(150), None, present),
            (&[2, 3], Some(150), None, present),
            (&[2], None, Some(own), absent),
            (&[2], None, Some(NodeId(3)), Duty::Rest),
        ] {
            let duty = duty(&row(copies), bytes, (own, next));
            assert_eq!(duty, expected, "{copies:?}, {bytes:?}");
        }
    }

    #[test]
    fn a_copy_that_has_become_shorter_is_found() {
        let passages = |places: &[u64]| -> Vec<(u64, ChunkHeader)> {
            let place = |at: &u64| ChunkHeader { epoch: 1, at: *at, samples: 50 };
            (0..).zip(places.iter().map(place)).collect()
        };
        let found = [(1, passages(&[0, 50])), (2, passages(&[0])), (3, passages(&[50]))];
        let layout = Layout::from_chunks(found);
        // Node 3 has no registered replica, and node 4 does not respond.
        assert_eq!(short_of(&row(&[1, 2, 4]), &layout), [2]);
    }

    #[test]
    fn less_sound_than_another_node_has_is_not_proposed() {
        let holder = BTreeSet::from([NodeId(2)]);
        for (holders, samples, expected) in [
            (&holder, 99, false),
            (&holder, 100, true),
            (&holder, 101, true),
            // The node with more audio was removed from the cluster.
            (&BTreeSet::new(), 99, true),
        ] {
            let is_news = is_news(&row(&[2]), holders, samples);
            assert_eq!(is_news, expected, "{holders:?}, {samples}");
        }
    }
}
