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
use strowger_model::limits::RECORDING_REPLICAS;
use strowger_model::ports::{NodeNumber, Table};
use strowger_model::recording::{AudioReplica, RecordingRow};
use strowger_model::time::TimeMs;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::operator_error::code;
use strowger_state::{SharedState, Wake};
use strowger_supervisor::Inbox;
use strowger_supervisor::task;

use super::assembly::{FetchedChunk, Layout, LayoutChunk};
use super::catalog::{self, Catalog};
use crate::recording::limits;
use crate::recording::schedule::{ReplicaScan, ReplicaStatus, ReplicaTargets, ReplicationSchedule};
use crate::recording::writer::Recordings;

/// Whether this node has audio of a recording to reconcile. Each case has its own task, so that bulk re-replication
/// after a node loss does not delay new recordings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LocalAudio {
    /// This node has some of the audio.
    Present,
    /// This node has none of it and must create a replica.
    Absent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Skip,
    /// Compare chunks with the other nodes and fetch the missing ones.
    Reconcile(LocalAudio),
    /// The registered local replica is missing or truncated, which the other nodes need to know.
    ReportMissing,
}

/// Decides what `local_node` must do. `bytes` is the size of its file, if any; `next` is the node selected to create a
/// replica.
fn required_action(row: &RecordingRow, bytes: Option<u64>, (local_node, next): (NodeId, Option<NodeId>)) -> Action {
    if row.archived().is_some() {
        return Action::Skip;
    }
    if row.replicas.contains(&local_node) {
        // Each sample has a byte for each of the two channels.
        let is_short = bytes.unwrap_or(0) < row.samples.saturating_mul(2);
        return if is_short { Action::ReportMissing } else { Action::Skip };
    }
    match bytes {
        Some(_) => Action::Reconcile(LocalAudio::Present),
        None if next == Some(local_node) => Action::Reconcile(LocalAudio::Absent),
        None => Action::Skip,
    }
}

/// Nodes that registered a complete replica but now list less audio: a header is corrupt, or more audio was found
/// later.
fn incomplete_replicas(row: &RecordingRow, layout: &Layout) -> Vec<NodeNumber> {
    let is_short = |node: &NodeNumber| {
        let is_on_node = |chunk: &&LayoutChunk| chunk.replicas.iter().any(|(holder, _)| holder == node);
        let chunks = layout.chunks.iter().filter(is_on_node);
        let samples: u64 = chunks.map(|chunk| chunk.samples).sum();
        // A node that lists nothing is either unreachable or reports the loss itself.
        samples > 0 && samples < row.samples
    };
    let registered = row.replicas.iter().map(|node| node.0);
    registered.filter(is_short).collect()
}

/// True if the row would accept a new replica with this many samples. It would not if one of the `holders` registered a
/// longer replica. That node must be down, and proposing the shorter replica would only add useless log entries.
fn accepts_replica(row: &RecordingRow, holders: &BTreeSet<NodeId>, samples: u64) -> bool {
    holders.is_empty() || samples >= row.samples
}

/// True if a recording has a key, which shows that audio was captured, but no node has registered a replica in time.
fn is_unstored(row: &RecordingRow, now: TimeMs) -> bool {
    let is_overdue = row.ended_at.is_some_and(|end| now.since(end) >= 2 * limits::RECORDING_SETTLED_MS);
    is_overdue && row.samples == 0 && !row.key.is_empty()
}

/// Runs fetches concurrently within the rate limit, so that WAN latency does not reduce throughput.
async fn run_rate_limited<F: Future>(fetches: Vec<F>) -> Vec<F::Output> {
    let pause = fetches.iter().map(|_| limits::RECORDING_COPY_PAUSE).sum();
    join(join_all(fetches), tokio::time::sleep(pause)).await.0
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReconcileOutcome {
    /// This node has a complete, durable replica with this many samples.
    Complete(u64),
    /// Other nodes have all the audio, so no local replica is needed.
    NotNeeded,
}

/// The result of scanning a batch of recordings.
#[derive(Debug, Default)]
struct ScanResult {
    statuses: BTreeMap<RecordingId, ReplicaStatus>,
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

struct Replicator {
    node: NodeNumber,
    cluster: Cluster,
    catalog: Catalog,
    recordings: Arc<Recordings>,
    state: SharedState,
    alarms: NodeAlarms,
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
    alarms: &NodeAlarms,
    wakes: WakeReader,
) {
    let replicator = Arc::new(Replicator {
        node: catalog.cluster.node(),
        cluster: catalog.cluster.clone(),
        catalog,
        recordings,
        state,
        alarms: alarms.clone(),
        busy: Mutex::default(),
        absent: Mutex::default(),
    });
    strowger_supervisor::spawn_consumer("recording-checks", &replicator, wakes, Replicator::run_checks);
    strowger_supervisor::spawn("recording-repair", &replicator, Replicator::run_repairs);
}

impl Replicator {
    async fn run_checks(self: Arc<Self>, wakes: Inbox<WakeReader>) {
        let mut alarm_updated_at = Instant::now();
        let mut schedule = ReplicationSchedule::new(alarm_updated_at);
        let mut zones = self.zones();
        // At startup the node does not serve its own recordings yet.
        tokio::time::sleep(limits::REPLICATION_POLL_INTERVAL).await;
        loop {
            let mut woken = wakes.take();
            if woken.contains(&Wake::All) {
                self.recordings.forget_all_lost();
            }
            // After a zone change, recheck all recordings, since any of them may now have all its replicas in one zone.
            if std::mem::replace(&mut zones, self.zones()) != zones {
                woken.insert(Wake::All);
            }
            schedule.update(&woken, self.nodes(), Instant::now());
            // Update the alarm between scans, which continue for hours after a node loss.
            if alarm_updated_at.elapsed() >= limits::REPLICATION_POLL_INTERVAL {
                self.update_alarm(schedule.under_replicated());
                alarm_updated_at = Instant::now();
            }
            if let Some(scan) = schedule.next_scan(Instant::now()) {
                self.check_batch(&mut schedule, scan).await;
            } else {
                tokio::time::sleep(limits::REPLICATION_POLL_INTERVAL).await;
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
    async fn check_batch(self: &Arc<Self>, schedule: &mut ReplicationSchedule, scan: ReplicaScan) {
        let started = Instant::now();
        let is_sweep = matches!(scan, ReplicaScan::After(_));
        let this = Arc::clone(self);
        let result = task::spawn_blocking(move || this.scan(scan)).await;
        let Ok(result) = result else {
            return tokio::time::sleep(limits::REPLICATION_POLL_INTERVAL).await;
        };
        let elapsed = started.elapsed();
        schedule.record_results(&result.statuses, Instant::now());
        if is_sweep {
            schedule.advance_sweep(result.after, elapsed, Instant::now());
        }
        self.catalog.commit_replicas(self.node, result.missing).await;
        self.absent.lock().extend(result.absent);
        for row in &result.unstored {
            self.recordings.set_lost(row, Layout::is_missing_everywhere(&self.cluster, row.id).await);
        }
        let not_needed = self.reconcile_all(LocalAudio::Present, result.present).await;
        let done = not_needed.into_iter().map(|id| (id, ReplicaStatus::Done));
        schedule.record_results(&done.collect(), Instant::now());
        // Capped, because the machine may have stalled during the scan.
        let pause = elapsed.saturating_mul(limits::SCAN_PAUSE_FACTOR);
        tokio::time::sleep(pause.min(limits::REPLICATION_POLL_INTERVAL)).await;
    }

    /// Creates the new replicas assigned to this node, one at a time.
    async fn run_repairs(self: Arc<Self>) {
        loop {
            let next = self.absent.lock().pop_first();
            let Some(id) = next else {
                tokio::time::sleep(limits::REPLICATION_POLL_INTERVAL).await;
                continue;
            };
            // Another node may have created the replica while this entry was queued. Many entries may be skipped in a
            // row, so yield.
            tokio::task::yield_now().await;
            let row = self.catalog.row(id);
            let target = row.and_then(|row| self.state.read().next_replica_node(&row));
            if target == Some(NodeId(self.node)) {
                self.reconcile_all(LocalAudio::Absent, vec![id]).await;
            }
        }
    }

    /// Reads the rows to scan. Deleted recordings count as done.
    fn rows(&self, scan: ReplicaScan, result: &mut ScanResult) -> Vec<RecordingRow> {
        match scan {
            ReplicaScan::Ids(ids) => {
                let done = ids.iter().map(|id| (*id, ReplicaStatus::Done));
                result.statuses.extend(done);
                let (mut rows, mut deleted) = (Vec::new(), Vec::new());
                for id in ids {
                    match self.catalog.row(id) {
                        Some(row) => rows.push(row),
                        None => deleted.push(id),
                    }
                }
                self.recordings.forget_lost(deleted);
                rows
            }
            ReplicaScan::After(after) => {
                let limit = limits::RECORDINGS_PER_STEP;
                let rows = self.cluster.rows();
                let page = rows.scan(Table::Recording, &[], after.as_deref(), limit);
                if page.len() == limit {
                    result.after = page.last().map(|(key, _)| key.clone());
                }
                let rows = page.iter();
                let rows = rows.filter_map(|(_, row)| decode_row::<RecordingRow>(row));
                rows.collect()
            }
        }
    }

    /// Scans a batch of recordings. Blocking.
    fn scan(&self, scan: ReplicaScan) -> ScanResult {
        let mut result = ScanResult::default();
        let rows = self.rows(scan, &mut result);
        let clock = TimeMs(self.cluster.clock_ms());
        // Files are accessed only after the lock is released, because readers of the state block log application.
        let now = self.state.read().meta.now.max(clock);
        let replication: Vec<(bool, usize, Option<NodeId>)> = {
            let state = self.state.read();
            let evaluate = |row: &RecordingRow| {
                let holders = state.replica_nodes(row).len();
                if !is_unstored(row, now) {
                    self.recordings.set_lost(row, state.has_lost_audio(row));
                }
                (state.is_under_replicated(row), holders, state.next_replica_node(row))
            };
            rows.iter().map(evaluate).collect()
        };
        for (row, (is_under_replicated, holders, next)) in rows.iter().zip(replication) {
            let since_end = row.ended_at.map(|end| now.distance(end));
            let status = match since_end {
                // The row changes when the call ends, which triggers another check.
                None => ReplicaStatus::Done,
                Some(ms) if ms < limits::RECORDING_SETTLED_MS => ReplicaStatus::Settling,
                Some(ms) => {
                    let is_old = ms >= limits::RECORDING_REPLICATION_GRACE_MS;
                    let has_work = self.queue_work(row, next, &mut result);
                    // If no node has registered a replica within the grace period, the recording has no audio.
                    let expects_replica = is_under_replicated && (holders > 0 || !is_old);
                    if has_work || expects_replica {
                        // The demo's synthetic recordings (log index 0) are backdated, so they have no grace period.
                        let is_single = is_under_replicated && holders == 1 && is_old && row.id.index() > 0;
                        ReplicaStatus::Pending { is_single }
                    } else {
                        ReplicaStatus::Done
                    }
                }
            };
            result.statuses.insert(row.id, status);
            if is_unstored(row, now) {
                result.unstored.push(row.clone());
            }
        }
        result
    }

    /// Queues this node's work for a recording, and returns false if there is none. `next` is the node selected to
    /// create a replica.
    fn queue_work(&self, row: &RecordingRow, next: Option<NodeId>, result: &mut ScanResult) -> bool {
        let bytes = self.recordings.store().file_size(row.id);
        let action = required_action(row, bytes, (NodeId(self.node), next));
        match action {
            Action::Skip => {}
            Action::Reconcile(LocalAudio::Present) => result.present.push(row.id),
            Action::Reconcile(LocalAudio::Absent) => result.absent.push(row.id),
            Action::ReportMissing => result.missing.push(AudioReplica { recording: row.id, samples: None }),
        }
        action != Action::Skip
    }

    /// Reconciles recordings sequentially and registers the completed replicas. Returns those that need no local
    /// replica.
    async fn reconcile_all(&self, local_audio: LocalAudio, recordings: Vec<RecordingId>) -> Vec<RecordingId> {
        let (mut replicas, mut not_needed) = (Vec::new(), Vec::new());
        let mut committed_at = Instant::now();
        for recording in recordings {
            // Commit the finished replicas periodically, since after an outage one batch can take many minutes.
            if committed_at.elapsed() >= limits::REPLICATION_POLL_INTERVAL {
                let finished = std::mem::take(&mut replicas);
                self.catalog.commit_replicas(self.node, finished).await;
                committed_at = Instant::now();
            }
            if !self.busy.lock().insert(recording) {
                continue;
            }
            tokio::time::sleep(limits::RECORDING_COPY_PAUSE).await;
            let outcome = self.reconcile(local_audio, recording).await;
            self.busy.lock().remove(&recording);
            match outcome {
                Some(ReconcileOutcome::Complete(samples)) => {
                    replicas.push(AudioReplica { recording, samples: Some(samples) })
                }
                Some(ReconcileOutcome::NotNeeded) => not_needed.push(recording),
                None => {}
            }
        }
        self.catalog.commit_replicas(self.node, replicas).await;
        not_needed
    }

    /// True if other nodes have all the audio, so that this node needs no replica.
    fn is_safe_elsewhere(&self, local_audio: LocalAudio, row: &RecordingRow, layout: &Layout) -> bool {
        let mut others = layout.holders();
        others.remove(&self.node);
        let state = self.state.read();
        let registered = state.replica_nodes(row);
        // If enough replicas are registered, one responding holder suffices even if another is down: its chunk list
        // shows whether this node has audio that they lack.
        let is_registered = others.iter().any(|node| registered.contains(&NodeId(*node)));
        let will_be_registered = local_audio == LocalAudio::Absent
            && others.len() >= RECORDING_REPLICAS
            && !state.lacks_second_zone(&others.iter().copied().map(NodeId).collect());
        will_be_registered || (is_registered && !state.is_under_replicated(row))
    }

    /// Fetches the chunks that this node lacks. `None` if its replica is already registered, or cannot be completed
    /// now: a node with more audio may be down.
    async fn reconcile(&self, local_audio: LocalAudio, id: RecordingId) -> Option<ReconcileOutcome> {
        let row = self.catalog.row(id)?;
        if row.replicas.contains(&NodeId(self.node)) || row.archived().is_some() {
            return None;
        }
        let layout = Layout::find(&self.cluster, id).await;
        for node in incomplete_replicas(&row, &layout) {
            self.catalog.report_damage(id, node).await;
        }
        if layout.chunks.is_empty() {
            return None;
        }
        if self.is_safe_elsewhere(local_audio, &row, &layout) {
            return Some(ReconcileOutcome::NotNeeded);
        }
        let is_complete = layout.holders().contains(&self.node);
        if !is_complete && !self.recordings.has_disk_space() {
            return None;
        }
        let damaged = self.run_blocking(move |recordings| recordings.store().damaged_chunks(id)).await?;
        let (mut samples, mut missing) = (0, Vec::new());
        for chunk in &layout.chunks {
            let local = chunk.replicas.iter().filter(|(node, _)| *node == self.node);
            let local: Vec<u64> = local.map(|(_, slot)| *slot).collect();
            let damaged_slot = local.iter().copied().find(|slot| damaged.contains(slot));
            if local.is_empty() || damaged_slot.is_some() {
                missing.push((chunk, damaged_slot));
            } else {
                samples += chunk.samples;
            }
        }
        for window in missing.chunks(limits::RECORDING_COPY_WINDOW) {
            let fetches = window.iter().map(|(chunk, _)| chunk.fetch(&self.cluster, id));
            for ((chunk, damaged_slot), fetched) in window.iter().zip(run_rate_limited(fetches.collect()).await) {
                if self.store(id, fetched, *damaged_slot).await? {
                    samples += chunk.samples;
                }
            }
        }
        let synced = self.run_blocking(move |recordings| recordings.store().sync(id)).await?;
        let row = self.catalog.row(id)?;
        let holders = self.state.read().replica_nodes(&row);
        let should_register = synced.is_ok() && samples > 0 && accepts_replica(&row, &holders, samples);
        should_register.then_some(ReconcileOutcome::Complete(samples))
    }

    /// Stores a fetched chunk, overwriting the corrupt `slot` if given. Returns whether it was stored, or `None` to
    /// abandon the recording: it was deleted, the disk is full or failing, or a node that has the chunk is unreachable.
    async fn store(&self, id: RecordingId, fetched: FetchedChunk, slot: Option<u64>) -> Option<bool> {
        if !self.recordings.has_disk_space() || !catalog::row_exists(&*self.cluster.rows(), id) {
            return None;
        }
        for node in fetched.damaged {
            if node != self.node {
                self.catalog.report_damage(id, node).await;
            }
        }
        let Some(chunk) = fetched.chunk else {
            return (!fetched.has_unreachable_replica).then_some(false);
        };
        let write = move |recordings: &Recordings| match slot {
            Some(slot) => recordings.store().replace(id, slot, &chunk),
            None => recordings.store().add(id, &chunk),
        };
        self.run_blocking(write).await?.ok().map(|()| true)
    }

    async fn run_blocking<T: Send + 'static>(&self, work: impl FnOnce(&Recordings) -> T + Send + 'static) -> Option<T> {
        let recordings = Arc::clone(&self.recordings);
        let work = task::spawn_blocking(move || work(&recordings));
        work.await.ok()
    }

    /// On the leader, raises an alarm with the number of recordings that have only one replica.
    fn update_alarm(&self, count: usize) {
        if count == 0 || self.cluster.leader() != Some(self.node) {
            return self.alarms.clear(code::RECORDINGS_UNDER_REPLICATED, "");
        }
        self.alarms.warning(
            code::RECORDINGS_UNDER_REPLICATED,
            "",
            format!("{count} recordings have only one replica"),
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
    fn row(replicas: &[u64]) -> RecordingRow {
        RecordingRow {
            ended_at: Some(TimeMs(9)),
            key: vec![1],
            replicas: replicas.iter().copied().map(NodeId).collect(),
            samples: 100,
            ..RecordingRow::empty(RecordingId(1), CallId(1), TenantId::from("acme"), TimeMs(0))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn replication_rate_is_independent_of_wan_latency() {
        for round_trip in [0, 40, 150].map(std::time::Duration::from_millis) {
            let started = tokio::time::Instant::now();
            let fetches =
                (0..limits::RECORDING_COPY_WINDOW).map(|_| async move { tokio::time::sleep(round_trip).await });
            assert_eq!(run_rate_limited(fetches.collect()).await.len(), 8);
            assert_eq!(started.elapsed().as_millis(), 200);
        }
    }

    #[test]
    fn action_depends_on_replicas_and_local_file() {
        let local_node = NodeId(1);
        let (present, absent) = (Action::Reconcile(LocalAudio::Present), Action::Reconcile(LocalAudio::Absent));
        // Registered replicas, local file size, next replica node.
        for (replicas, bytes, next, expected) in [
            (&[1, 2][..], Some(300), None, Action::Skip),
            (&[1, 2], None, None, Action::ReportMissing),
            (&[1, 2], Some(150), None, Action::ReportMissing),
            (&[], Some(150), None, present),
            (&[2, 3], Some(150), None, present),
            (&[2], None, Some(local_node), absent),
            (&[2], None, Some(NodeId(3)), Action::Skip),
        ] {
            let action = required_action(&row(replicas), bytes, (local_node, next));
            assert_eq!(action, expected, "{replicas:?}, {bytes:?}");
        }
    }

    #[test]
    fn truncated_replica_is_detected() {
        let chunks = |offsets: &[u64]| -> Vec<(u64, ChunkHeader)> {
            let header = |at: &u64| ChunkHeader { epoch: 1, at: *at, samples: 50 };
            (0..).zip(offsets.iter().map(header)).collect()
        };
        let found = [(1, chunks(&[0, 50])), (2, chunks(&[0])), (3, chunks(&[50]))];
        let layout = Layout::from_chunks(found);
        // Node 3 has no registered replica, and node 4 does not respond.
        assert_eq!(incomplete_replicas(&row(&[1, 2, 4]), &layout), [2]);
    }

    #[test]
    fn replica_shorter_than_a_registered_one_is_not_proposed() {
        let holder = BTreeSet::from([NodeId(2)]);
        for (holders, samples, expected) in [
            (&holder, 99, false),
            (&holder, 100, true),
            (&holder, 101, true),
            // The node with more audio was removed from the cluster.
            (&BTreeSet::new(), 99, true),
        ] {
            let is_accepted = accepts_replica(&row(&[2]), holders, samples);
            assert_eq!(is_accepted, expected, "{holders:?}, {samples}");
        }
    }
}
