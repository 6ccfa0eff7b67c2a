//! Writes this node's recordings and replicates each chunk to another node.
//!
//! Neither the media engine's recorder nor a call ever blocks on this: if the disk is full or slow, chunks are dropped
//! and an alarm is raised. If only the local disk is full, the replicas survive.
//!
//! Audio is encrypted before it is written or sent. A recording's key is created with its first chunk; chunks are
//! buffered in memory until the key is committed.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strowger_actors::wake::WakeReader;
use strowger_cluster::{Cluster, Liveness};
use strowger_media::{ChunkReceiver, Engine, Recorder, RecordingChunk, RecordingKey};
use strowger_model::cluster::host::DiskStatus;
use strowger_model::ids::{NodeId, RecordingId};
use strowger_model::ports::NodeNumber;
use strowger_model::recording::RecordingRow;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::disk::DiskWatch;
use strowger_platform::operator_error::code;
use strowger_platform::peer_rpc::{BlobsPresent, PeerRequest, ReplicatedChunk, send_request};
use strowger_state::{SharedState, Wake};
use strowger_supervisor::Inbox;
use strowger_supervisor::task;
use tokio::sync::mpsc;

use super::assembly::RATE;
use super::catalog::{self, Catalog, KeyState};
use super::store::Store;
use crate::recording::chunk;
use crate::recording::limits;
use crate::recording::vad::Detector;

/// Mean amplitude above which the silence timeout restarts. Below it, the VAD decides.
const SILENCE_THRESHOLD: u64 = 100;

/// The ID under which the media engine records a call: the recording ID combined with the epoch of the call's current
/// owner.
pub fn recording_key(recording: RecordingId, epoch: u32) -> RecordingKey {
    RecordingKey((u128::from(recording.0) << 32) | u128::from(epoch))
}

/// The inverse of [`recording_key`].
fn split_key(key: RecordingKey) -> (RecordingId, u32) {
    let epoch = u32::try_from(key.0 & u128::from(u32::MAX)).unwrap_or(0);
    let recording = u64::try_from(key.0 >> 32).unwrap_or(0);
    (RecordingId(recording), epoch)
}

/// Recordings whose audio is no longer on any node.
#[derive(Debug, Default)]
struct Lost {
    calls: BTreeSet<RecordingId>,
    messages: BTreeSet<RecordingId>,
}

/// This node's recordings and the disk that stores them.
pub struct Recordings {
    store: Store,
    disk: Arc<DiskWatch>,
    /// Voicemails being recorded, each with its trailing silence.
    silence: Mutex<BTreeMap<RecordingId, Duration>>,
    /// Recordings with lost audio across the cluster, as far as this node has scanned.
    lost: Mutex<Lost>,
    /// A witness stores no recordings.
    is_witness: bool,
}

impl Recordings {
    pub fn new(disk: Arc<DiskWatch>, is_witness: bool) -> Arc<Self> {
        let store = Store::new(disk.dir());
        Arc::new(Self { store, disk, silence: Mutex::default(), lost: Mutex::default(), is_witness })
    }

    /// Sets whether the audio of a call recording or voicemail is lost.
    pub fn set_lost(&self, row: &RecordingRow, is_lost: bool) {
        let mut lost = self.lost.lock();
        let ids = if row.is_message { &mut lost.messages } else { &mut lost.calls };
        if is_lost {
            ids.insert(row.id);
        } else {
            ids.remove(&row.id);
        }
    }

    /// Removes deleted recordings from the lost set.
    pub fn forget_lost(&self, deleted: impl IntoIterator<Item = RecordingId>) {
        let mut lost = self.lost.lock();
        for id in deleted {
            lost.calls.remove(&id);
            lost.messages.remove(&id);
        }
    }

    /// Clears the lost set after the rows were replaced; the next sweep rebuilds it.
    pub fn forget_all_lost(&self) {
        *self.lost.lock() = Lost::default();
    }

    /// The number of call recordings with lost audio, and the IDs of such voicemails and greetings.
    pub fn lost(&self) -> (usize, BTreeSet<RecordingId>) {
        let lost = self.lost.lock();
        (lost.calls.len(), lost.messages.clone())
    }

    /// True if no node has the audio of this call recording.
    pub fn is_lost(&self, id: RecordingId) -> bool {
        self.lost.lock().calls.contains(&id)
    }

    pub fn store(&self) -> &Store {
        &self.store
    }

    /// True if this node can store recordings. It stops when free space reaches the critical level, at which new calls
    /// are rejected too.
    pub fn has_disk_space(&self) -> bool {
        !self.is_witness && self.disk.state() != DiskStatus::Full
    }

    /// Starts measuring a recording's trailing silence. False if it was already tracked.
    pub fn track_silence(&self, id: RecordingId) -> bool {
        self.silence.lock().insert(id, Duration::ZERO).is_none()
    }

    pub fn untrack_silence(&self, id: RecordingId) {
        self.silence.lock().remove(&id);
    }

    /// The recording's trailing silence; `None` if it is not tracked.
    pub fn silence_duration(&self, id: RecordingId) -> Option<Duration> {
        self.silence.lock().get(&id).copied()
    }

    fn update_silence(&self, chunk: &RecordingChunk) {
        let (id, _) = split_key(chunk.key);
        if let Some(silence) = self.silence.lock().get_mut(&id) {
            *silence = trailing_silence(*silence, &chunk.audio);
        }
    }

    /// Returns false if any chunk could not be written. Blocking.
    pub fn write_chunks(&self, chunks: &[ReplicatedChunk]) -> bool {
        self.has_disk_space()
            && chunks.iter().all(|chunk| {
                let added = self.store.add(chunk.recording, &chunk.chunk);
                if let Err(reason) = &added {
                    tracing::warn!(id = %chunk.recording, %reason, "cannot write recording");
                }
                added.is_ok()
            })
    }
}

/// The trailing silence after `audio`, given the silence `before` it. A signal on either channel resets it.
fn trailing_silence(before: Duration, audio: &[u8]) -> Duration {
    let count = u64::try_from(audio.len() / 2).unwrap_or(u64::MAX);
    let loudness = |channel: usize| -> u64 {
        let bytes = audio.iter().skip(channel).step_by(2);
        bytes.map(|byte| u64::from(RecordingChunk::decode_sample(*byte).unsigned_abs())).sum()
    };
    let has_speech = || {
        let mut detector = Detector::default();
        detector.push_chunk(audio);
        detector.has_speech()
    };
    if loudness(0).max(loudness(1)) > count * SILENCE_THRESHOLD || has_speech() {
        return Duration::ZERO;
    }
    before + Duration::from_millis(count * 1_000 / RATE)
}

/// Starts a recorder for the engine's legs. Audio is retained until `wakes` reports that its row was deleted.
pub fn start(
    engine: &Engine,
    recordings: Arc<Recordings>,
    catalog: Catalog,
    state: SharedState,
    alarms: &NodeAlarms,
    wakes: WakeReader,
) -> io::Result<Recorder> {
    let (recorder, chunks) = Recorder::start(engine)?;
    let writer = Arc::new(RecordingWriter {
        recordings,
        cluster: catalog.cluster.clone(),
        catalog,
        state,
        alarms: alarms.clone(),
        orphans: Mutex::default(),
        dir_scan: Mutex::default(),
    });
    let (replication_tx, replication_rx) = mpsc::channel(limits::REPLICATION_QUEUE_CHUNKS);
    let (keyless_tx, keyless_rx) = mpsc::channel(limits::REPLICATION_QUEUE_CHUNKS);
    strowger_supervisor::spawn_consumer("recording-replication", &writer, replication_rx, RecordingWriter::replicate);
    strowger_supervisor::spawn_consumer(
        "recording-keys",
        &(Arc::clone(&writer), replication_tx.clone()),
        keyless_rx,
        |(writer, replication_tx), keyless_rx| writer.assign_keys(keyless_rx, replication_tx),
    );
    strowger_supervisor::spawn_consumer("recording-deletion", &writer, wakes, RecordingWriter::sweep);
    strowger_supervisor::spawn_thread("recordings", move || writer.write(&chunks, &keyless_tx, &replication_tx));
    Ok(recorder)
}

struct RecordingWriter {
    recordings: Arc<Recordings>,
    cluster: Cluster,
    /// Recording rows and their encryption keys.
    catalog: Catalog,
    state: SharedState,
    alarms: NodeAlarms,
    orphans: Mutex<Orphans>,
    dir_scan: Mutex<DirScan>,
}

/// Recordings that had no row at the last scan. A row can also be missing transiently, during a snapshot install or a
/// store failure, so audio is deleted only after two consecutive scans.
#[derive(Debug, Default)]
struct Orphans {
    recordings: BTreeSet<RecordingId>,
    /// The number of snapshots that had been installed at the last scan; `None` if the rows could have been incomplete
    /// during that scan.
    snapshot_generation: Option<u64>,
}

impl Orphans {
    /// Records the latest scan and returns the recordings to delete.
    fn confirm(
        &mut self,
        recordings: BTreeSet<RecordingId>,
        snapshot_generation: Option<u64>,
    ) -> BTreeSet<RecordingId> {
        let current = Self { recordings, snapshot_generation };
        let previous = std::mem::replace(self, current);
        if snapshot_generation.is_none() || snapshot_generation != previous.snapshot_generation {
            return BTreeSet::new();
        }
        &previous.recordings & &self.recordings
    }
}

/// Scans directories for orphaned audio whose row deletion was missed.
#[derive(Debug, Default)]
struct DirScan {
    /// Directories still to be scanned.
    remaining: Vec<PathBuf>,
    /// When the last pass started.
    started_at: Option<Instant>,
}

impl DirScan {
    /// Returns the directories to scan now. After startup or if urgent, that is all of them. Otherwise it is one
    /// directory per invocation, and a new pass starts once a day.
    fn next(&mut self, is_urgent: bool, list_dirs: impl FnOnce() -> Vec<PathBuf>, now: Instant) -> Vec<PathBuf> {
        let Some(started) = self.started_at.filter(|_| !is_urgent) else {
            self.started_at = Some(now);
            self.remaining.clear();
            return list_dirs();
        };
        if self.remaining.is_empty() && now.duration_since(started) >= limits::FULL_CHECK_INTERVAL {
            self.started_at = Some(now);
            self.remaining = list_dirs();
        }
        self.remaining.pop().into_iter().collect()
    }
}

impl RecordingWriter {
    fn write(
        &self,
        chunks: &ChunkReceiver,
        keyless_tx: &mpsc::Sender<RecordingChunk>,
        replication_tx: &mpsc::Sender<ReplicatedChunk>,
    ) {
        while let Some(recorded) = chunks.recv() {
            self.recordings.update_silence(&recorded);
            let pending = self.record(recorded, replication_tx);
            if pending.is_some_and(|pending| keyless_tx.try_send(pending).is_err()) {
                tracing::warn!("recording audio lost: no quorum to commit new encryption keys");
            }
        }
    }

    /// Encrypts a chunk, writes it and queues it for replication. Returns it if its recording has no key yet. Audio of
    /// a deleted or refused recording is dropped.
    fn record(
        &self,
        recorded: RecordingChunk,
        replication_tx: &mpsc::Sender<ReplicatedChunk>,
    ) -> Option<RecordingChunk> {
        let (recording, epoch) = split_key(recorded.key);
        let key = match self.catalog.key_to_write(recording) {
            KeyState::Ready(key) => key,
            KeyState::Pending => return Some(recorded),
            KeyState::Deleted => return None,
        };
        let recorded =
            ReplicatedChunk { recording, chunk: chunk::seal(&key, recording, epoch, recorded.at, &recorded.audio) };
        let is_written = self.recordings.write_chunks(std::slice::from_ref(&recorded));
        self.set_stopped_alarm(!is_written);
        // If the replication queue is full, the chunk stays unreplicated.
        if replication_tx.try_send(recorded).is_err() {
            self.set_unreplicated_alarm(true);
        }
        None
    }

    /// Proposes keys for new recordings, then writes the chunks that were waiting for them.
    async fn assign_keys(
        self: Arc<Self>,
        mut keyless_rx: Inbox<mpsc::Receiver<RecordingChunk>>,
        replication_tx: mpsc::Sender<ReplicatedChunk>,
    ) {
        let mut waiting: Vec<RecordingChunk> = Vec::new();
        let batch_size = limits::REPLICATION_BATCH_CHUNKS;
        while keyless_rx.recv_many(&mut waiting, batch_size).await > 0 {
            while !waiting.is_empty() {
                let recordings = waiting.iter().map(|chunk| split_key(chunk.key).0);
                self.catalog.propose_keys(recordings.collect()).await;
                let (this, replication_tx) = (Arc::clone(&self), replication_tx.clone());
                let chunks = std::mem::take(&mut waiting).into_iter();
                let record = move || -> Vec<RecordingChunk> {
                    let pending = chunks.filter_map(|chunk| this.record(chunk, &replication_tx));
                    pending.collect()
                };
                let pending = task::spawn_blocking(record).await;
                waiting = pending.unwrap_or_default();
                if !waiting.is_empty() {
                    tokio::time::sleep(limits::RECORDING_KEY_POLL_INTERVAL).await;
                }
            }
        }
    }

    fn set_stopped_alarm(&self, is_stopped: bool) {
        if !is_stopped {
            return self.alarms.clear(code::RECORDING_STOPPED, "");
        }
        self.alarms.critical(
            code::RECORDING_STOPPED,
            "",
            "this node cannot store recordings or voicemail",
            "free up disk space on the node",
        );
    }

    fn set_unreplicated_alarm(&self, is_unreplicated: bool) {
        if !is_unreplicated {
            return self.alarms.clear(code::RECORDING_UNREPLICATED, "");
        }
        self.alarms.warning(
            code::RECORDING_UNREPLICATED,
            "",
            "this node cannot replicate its recordings to any other node",
            "start the other nodes, or free up disk space on them",
        );
    }

    /// Replicates chunks to another node as they arrive.
    async fn replicate(self: Arc<Self>, mut queue: Inbox<mpsc::Receiver<ReplicatedChunk>>) {
        let mut chunks = Vec::new();
        let mut last_peer = None;
        let mut failed: BTreeMap<NodeNumber, Instant> = BTreeMap::new();
        let batch_size = limits::REPLICATION_BATCH_CHUNKS;
        loop {
            let next = queue.recv_many(&mut chunks, batch_size);
            match tokio::time::timeout(limits::REPLICA_RETRY, next).await {
                Ok(0) => return,
                Ok(_) => {}
                // Nothing is being recorded, so the alarm cannot be cleared by a successful replication. Check for a
                // usable peer instead.
                Err(_) => {
                    if self.has_replica_target() {
                        self.set_unreplicated_alarm(false);
                    }
                    continue;
                }
            }
            let request = PeerRequest::StoreRecordingChunks(std::mem::take(&mut chunks));
            let mut peers = self.ranked_peers(last_peer);
            failed.retain(|_, at| at.elapsed() < limits::REPLICA_RETRY);
            peers.sort_by_key(|node| failed.contains_key(node));
            last_peer = None;
            for node in &peers {
                let timeout = limits::CHUNK_REQUEST_TIMEOUT;
                let response = send_request::<BlobsPresent>(&self.cluster, *node, &request, timeout).await;
                if response == Some(BlobsPresent(true)) {
                    last_peer = Some(*node);
                    break;
                }
                failed.insert(*node, Instant::now());
            }
            // A single-node cluster has no peer by design, so raise no alarm.
            let is_alone = self.cluster.members().len() < 2;
            self.set_unreplicated_alarm(last_peer.is_none() && !is_alone);
        }
    }

    /// True if another live node has space for recordings, or if the cluster has no other node apart from witnesses.
    fn has_replica_target(&self) -> bool {
        let (local_node, alive) = (self.cluster.node(), self.ranked_peers(None));
        let state = self.state.read();
        let mut servers = state.nodes.values().filter(|node| node.id.0 != local_node && !node.witness).peekable();
        servers.peek().is_none() || servers.any(|node| alive.contains(&node.id.0) && node.host.disk != DiskStatus::Full)
    }

    /// The other live nodes, with other zones first. Ties go to the node that accepted the last chunks, then to the
    /// nodes after this one in ring order, which spreads the load.
    fn ranked_peers(&self, last: Option<NodeNumber>) -> Vec<NodeNumber> {
        let local_node = self.cluster.node();
        let members = self.cluster.members().into_iter();
        let alive = members.filter(|member| matches!(member.liveness, Liveness::Alive { .. }));
        let mut peers: Vec<NodeNumber> = alive.map(|member| member.node).collect();
        peers.retain(|node| *node != local_node);
        let state = self.state.read();
        let is_remote = |node: NodeId| {
            state.in_different_zones(node, NodeId(local_node))
                && state.nodes.get(&node).is_some_and(|row| row.is_serving())
        };
        peers.sort_by_key(|node| (!is_remote(NodeId(*node)), Some(*node) != last, *node < local_node, *node));
        peers
    }

    /// Deletes audio whose row is gone: its retention expired, a user deleted it, or the caller refused the recording.
    async fn sweep(self: Arc<Self>, wakes: Inbox<WakeReader>) {
        loop {
            tokio::time::sleep(limits::ORPHAN_SWEEP_INTERVAL).await;
            if self.recordings.has_disk_space() {
                self.set_stopped_alarm(false);
            }
            let (this, woken) = (Arc::clone(&self), wakes.take());
            let swept = task::spawn_blocking(move || this.sweep_now(&woken));
            match swept.await {
                Ok(0) => {}
                Ok(count) => tracing::info!(count, "deleted the audio of expired recordings"),
                Err(reason) => tracing::error!(%reason, "cannot scan for expired recordings"),
            }
        }
    }

    /// Deletes orphaned audio. The candidates are recordings whose rows changed, the orphans of the last scan, and the
    /// contents of the directories due for a scan. Returns the number of files deleted.
    fn sweep_now(&self, woken: &BTreeSet<Wake>) -> usize {
        let store = &self.recordings.store;
        let (rows, applied) = (self.cluster.rows(), self.cluster.stats().applied);
        let is_orphan = |id: &RecordingId| {
            // A replica of a new recording may arrive before its row.
            let is_known = id.index() <= applied;
            is_known && !catalog::row_exists(&*rows, *id)
        };
        // Recordings without a local file are checked twice too, since a peer may still send a chunk.
        let mut orphans = self.orphans.lock().recordings.clone();
        for wake in woken {
            if let Wake::Recording(id) = wake {
                orphans.insert(*id);
            }
        }
        let is_urgent = woken.contains(&Wake::All);
        let list_dirs = || store.dirs();
        let dirs = self.dir_scan.lock().next(is_urgent, list_dirs, Instant::now());
        orphans.extend(dirs.iter().flat_map(|dir| Store::list_dir(dir)));
        orphans.retain(is_orphan);
        // Read after the rows, so that a snapshot installed in the meantime is detected.
        let snapshot_generation = catalog::snapshot_generation(&self.cluster);
        let confirmed = self.orphans.lock().confirm(orphans, snapshot_generation);
        let has_file = |id: &RecordingId| store.file_size(*id).is_some();
        let files: Vec<RecordingId> = confirmed.iter().copied().filter(has_file).collect();
        files.iter().for_each(|id| store.remove(*id));
        // A failed deletion is retried.
        let should_retain = |id: &RecordingId| !confirmed.contains(id) || has_file(id);
        self.orphans.lock().recordings.retain(should_retain);
        files.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recording_key_round_trips() {
        let parts = (RecordingId(u64::MAX - 5), 4_000_000_000);
        assert_eq!(split_key(recording_key(parts.0, parts.1)), parts);
    }

    #[test]
    fn speech_resets_the_voicemail_silence_timer() {
        // A-law: silence, and speech on the first or the second channel.
        let (silence, voice) = ([0xd5, 0xd5], [0x2a, 0xd5]);
        let second = Duration::from_secs(1);
        let audio = |pair: [u8; 2]| pair.repeat(8_000);
        assert_eq!(trailing_silence(second, &audio(silence)), second * 2);
        assert_eq!(trailing_silence(second, &audio([0xd5, 0x2a])), Duration::ZERO);
        assert_eq!(trailing_silence(second, &audio(voice)), Duration::ZERO);
    }

    #[test]
    fn full_directory_scan_runs_only_at_startup_or_when_urgent() {
        let mut now = Instant::now();
        let mut scan = DirScan::default();
        let mut dirs_scanned = |is_urgent, now| {
            let list_dirs = || vec![PathBuf::from("a"), PathBuf::from("b")];
            scan.next(is_urgent, list_dirs, now).len()
        };
        assert_eq!(dirs_scanned(false, now), 2, "node startup");
        assert_eq!(dirs_scanned(false, now), 0);
        assert_eq!(dirs_scanned(true, now), 2, "rows were replaced");
        now += limits::FULL_CHECK_INTERVAL;
        let daily = [(); 3].map(|()| dirs_scanned(false, now));
        assert_eq!(daily, [1, 1, 0]);
    }

    #[test]
    fn orphaned_audio_is_deleted_after_two_scans() {
        let ids = |ids: &[u64]| -> BTreeSet<RecordingId> { ids.iter().copied().map(RecordingId).collect() };
        let mut orphans = Orphans::default();
        // Per scan: recordings without a row, snapshot generation, and expected deletions.
        for (missing, snapshot_generation, expected) in [
            (vec![1], Some(0), vec![]),
            (vec![1, 2], Some(0), vec![1]),
            // All rows are missing during a long snapshot install.
            (vec![2, 3, 4], None, vec![]),
            (vec![2, 3, 4], None, vec![]),
            (vec![2, 3], Some(1), vec![]),
            // Another snapshot was installed between two scans.
            (vec![2, 3, 4], Some(2), vec![]),
            (vec![2], Some(2), vec![2]),
            (vec![], Some(2), vec![]),
        ] {
            let deleted = orphans.confirm(ids(&missing), snapshot_generation);
            assert_eq!(deleted, ids(&expected), "{missing:?}, {snapshot_generation:?}");
        }
    }
}
