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
use strowger_platform::fault::code;
use strowger_platform::peer::{BlobsPresent, PeerRequest, ReplicatedChunk, send_request};
use strowger_state::{SharedState, Wake};
use strowger_supervisor::Inbox;
use strowger_supervisor::task;
use tokio::sync::mpsc;

use super::catalog::{self, Catalog, KeyState};
use super::layout::RATE;
use super::store::Store;
use crate::recording::chunk;
use crate::recording::limits;
use crate::recording::vad::Detector;

/// Mean amplitude above which the silence timeout restarts. Below it, the VAD decides.
const QUIET: u64 = 100;

/// The key under which the media engine records a call for its current owner.
pub fn recording_key(recording: RecordingId, epoch: u32) -> RecordingKey {
    RecordingKey((u128::from(recording.0) << 32) | u128::from(epoch))
}

/// The inverse of [`recording_key`].
fn read_key(key: RecordingKey) -> (RecordingId, u32) {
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
    quiet: Mutex<BTreeMap<RecordingId, Duration>>,
    /// Recordings with lost audio across the cluster, as far as this node has scanned.
    lost: Mutex<Lost>,
    /// A witness stores no recordings.
    is_witness: bool,
}

impl Recordings {
    pub fn new(disk: Arc<DiskWatch>, is_witness: bool) -> Arc<Self> {
        let store = Store::new(disk.dir());
        Arc::new(Self { store, disk, quiet: Mutex::default(), lost: Mutex::default(), is_witness })
    }

    /// Sets whether the audio of a call recording or voicemail is lost.
    pub fn set_lost(&self, row: &RecordingRow, is_lost: bool) {
        let mut lost = self.lost.lock();
        let same = if row.is_message { &mut lost.messages } else { &mut lost.calls };
        if is_lost {
            same.insert(row.id);
        } else {
            same.remove(&row.id);
        }
    }

    /// Removes deleted recordings from the lost set.
    pub fn forget_lost(&self, gone: impl IntoIterator<Item = RecordingId>) {
        let mut lost = self.lost.lock();
        for id in gone {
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

    /// True while the disk accepts recordings: down to the critical level, at which new calls are rejected too.
    pub fn has_disk_space(&self) -> bool {
        !self.is_witness && self.disk.state() != DiskStatus::Full
    }

    /// Starts measuring a recording's trailing silence. False if it was already tracked.
    pub fn track_silence(&self, id: RecordingId) -> bool {
        self.quiet.lock().insert(id, Duration::ZERO).is_none()
    }

    pub fn untrack_silence(&self, id: RecordingId) {
        self.quiet.lock().remove(&id);
    }

    /// The recording's trailing silence; `None` if it is not tracked.
    pub fn silence_duration(&self, id: RecordingId) -> Option<Duration> {
        self.quiet.lock().get(&id).copied()
    }

    fn hear(&self, passage: &RecordingChunk) {
        let (id, _) = read_key(passage.key);
        if let Some(quiet) = self.quiet.lock().get_mut(&id) {
            *quiet = silence_behind(*quiet, &passage.sound);
        }
    }

    /// Returns false if any chunk could not be written. Blocking.
    pub fn write_chunks(&self, passages: &[ReplicatedChunk]) -> bool {
        self.has_disk_space()
            && passages.iter().all(|one| {
                let added = self.store.add(one.recording, &one.passage);
                if let Err(why) = &added {
                    tracing::warn!(id = %one.recording, %why, "cannot write recording");
                }
                added.is_ok()
            })
    }
}

/// The trailing silence after `audio`, given the silence `before` it. A signal on either channel resets it.
fn silence_behind(before: Duration, sound: &[u8]) -> Duration {
    let count = u64::try_from(sound.len() / 2).unwrap_or(u64::MAX);
    let loudness = |channel: usize| -> u64 {
        let bytes = sound.iter().skip(channel).step_by(2);
        bytes.map(|byte| u64::from(RecordingChunk::decode_sample(*byte).unsigned_abs())).sum()
    };
    let has_speech = || {
        let mut detector = Detector::default();
        detector.push_chunk(sound);
        detector.has_speech()
    };
    if loudness(0).max(loudness(1)) > count * QUIET || has_speech() {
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
    conditions: &NodeAlarms,
    wakes: WakeReader,
) -> io::Result<Recorder> {
    let (recorder, passages) = Recorder::start(engine)?;
    let own = Arc::new(Keeper {
        recordings,
        cluster: catalog.cluster.clone(),
        catalog,
        state,
        conditions: conditions.clone(),
        rowless: Mutex::default(),
        search: Mutex::default(),
    });
    let (copies, waiting) = mpsc::channel(limits::RECORDED_WAITING);
    let (keyless, coming) = mpsc::channel(limits::RECORDED_WAITING);
    strowger_supervisor::spawn_consumer("recording-replication", &own, waiting, Keeper::copy);
    strowger_supervisor::spawn_consumer(
        "recording-keys",
        &(Arc::clone(&own), copies.clone()),
        coming,
        |(own, copies), coming| own.give_keys(coming, copies),
    );
    strowger_supervisor::spawn_consumer("recording-deletion", &own, wakes, Keeper::sweep);
    strowger_supervisor::spawn_thread("recordings", move || own.write(&passages, &keyless, &copies));
    Ok(recorder)
}

struct Keeper {
    recordings: Arc<Recordings>,
    cluster: Cluster,
    /// Recording rows and their encryption keys.
    catalog: Catalog,
    state: SharedState,
    conditions: NodeAlarms,
    rowless: Mutex<Rowless>,
    search: Mutex<Search>,
}

/// Recordings that had no row at the last scan. A row can also be missing transiently, during a snapshot install or a
/// store failure, so audio is deleted only after two consecutive scans.
#[derive(Debug, Default)]
struct Rowless {
    recordings: BTreeSet<RecordingId>,
    /// The number of snapshots installed at that time; `None` if rows could be missing for another reason.
    installed: Option<u64>,
}

impl Rowless {
    /// Records the latest scan and returns the recordings to delete.
    fn look(&mut self, recordings: BTreeSet<RecordingId>, installed: Option<u64>) -> BTreeSet<RecordingId> {
        let now = Self { recordings, installed };
        let before = std::mem::replace(self, now);
        if installed.is_none() || installed != before.installed {
            return BTreeSet::new();
        }
        &before.recordings & &self.recordings
    }
}

/// Scans directories for orphaned audio whose row deletion was missed.
#[derive(Debug, Default)]
struct Search {
    /// Directories still to be scanned.
    left: Vec<PathBuf>,
    /// When the last pass started.
    begun: Option<Instant>,
}

impl Search {
    /// The directories to scan now: all of them after startup or if urgent; otherwise one per call, with a new pass
    /// once a day.
    fn next(&mut self, is_urgent: bool, all: impl FnOnce() -> Vec<PathBuf>, now: Instant) -> Vec<PathBuf> {
        let Some(begun) = self.begun.filter(|_| !is_urgent) else {
            self.begun = Some(now);
            self.left.clear();
            return all();
        };
        if self.left.is_empty() && now.duration_since(begun) >= limits::RECORDINGS_CHECKED {
            self.begun = Some(now);
            self.left = all();
        }
        self.left.pop().into_iter().collect()
    }
}

impl Keeper {
    fn write(
        &self,
        passages: &ChunkReceiver,
        keyless: &mpsc::Sender<RecordingChunk>,
        copies: &mpsc::Sender<ReplicatedChunk>,
    ) {
        while let Some(recorded) = passages.recv() {
            self.recordings.hear(&recorded);
            let waits = self.record(recorded, copies);
            if waits.is_some_and(|waits| keyless.try_send(waits).is_err()) {
                tracing::warn!("recording audio lost: no quorum to commit new encryption keys");
            }
        }
    }

    /// Encrypts a chunk, writes it and queues it for replication. Returns it if its recording has no key yet. Audio of
    /// a deleted or refused recording is dropped.
    fn record(&self, recorded: RecordingChunk, copies: &mpsc::Sender<ReplicatedChunk>) -> Option<RecordingChunk> {
        let (recording, epoch) = read_key(recorded.key);
        let key = match self.catalog.key_to_write(recording) {
            KeyState::Known(key) => key,
            KeyState::Awaited => return Some(recorded),
            KeyState::Gone => return None,
        };
        let recorded =
            ReplicatedChunk { recording, passage: chunk::seal(&key, recording, epoch, recorded.at, &recorded.sound) };
        let is_written = self.recordings.write_chunks(std::slice::from_ref(&recorded));
        self.tell_stopped(!is_written);
        // If the replication queue is full, the chunk stays unreplicated.
        if copies.try_send(recorded).is_err() {
            self.tell_single(true);
        }
        None
    }

    /// Proposes keys for new recordings, then writes the chunks that were waiting for them.
    async fn give_keys(
        self: Arc<Self>,
        mut coming: Inbox<mpsc::Receiver<RecordingChunk>>,
        copies: mpsc::Sender<ReplicatedChunk>,
    ) {
        let mut waiting: Vec<RecordingChunk> = Vec::new();
        let most = limits::RECORDED_AT_ONCE;
        while coming.recv_many(&mut waiting, most).await > 0 {
            while !waiting.is_empty() {
                let recordings = waiting.iter().map(|one| read_key(one.key).0);
                self.catalog.propose_keys(recordings.collect()).await;
                let (own, copies) = (Arc::clone(&self), copies.clone());
                let passages = std::mem::take(&mut waiting).into_iter();
                let record = move || -> Vec<RecordingChunk> {
                    let left = passages.filter_map(|one| own.record(one, &copies));
                    left.collect()
                };
                let left = task::spawn_blocking(record).await;
                waiting = left.unwrap_or_default();
                if !waiting.is_empty() {
                    tokio::time::sleep(limits::RECORDING_KEY_LOOK).await;
                }
            }
        }
    }

    fn tell_stopped(&self, is_stopped: bool) {
        if !is_stopped {
            return self.conditions.clear(code::RECORDING_STOPPED, "");
        }
        self.conditions.critical(
            code::RECORDING_STOPPED,
            "",
            "this node cannot store recordings or voicemail",
            "free up disk space on the node",
        );
    }

    fn tell_single(&self, is_single: bool) {
        if !is_single {
            return self.conditions.clear(code::RECORDING_SINGLE, "");
        }
        self.conditions.warning(
            code::RECORDING_SINGLE,
            "",
            "this node cannot replicate its recordings to any other node",
            "start the other nodes, or free up disk space on them",
        );
    }

    /// Replicates chunks to another node as they arrive.
    async fn copy(self: Arc<Self>, mut waiting: Inbox<mpsc::Receiver<ReplicatedChunk>>) {
        let mut passages = Vec::new();
        let mut last = None;
        let mut failed: BTreeMap<NodeNumber, Instant> = BTreeMap::new();
        let most = limits::RECORDED_AT_ONCE;
        loop {
            let next = waiting.recv_many(&mut passages, most);
            match tokio::time::timeout(limits::REPLICA_RETRY, next).await {
                Ok(0) => return,
                Ok(_) => {}
                // Nothing is being recorded, so no successful copy will clear the alarm.
                Err(_) => {
                    if self.has_replica_target() {
                        self.tell_single(false);
                    }
                    continue;
                }
            }
            let request = PeerRequest::Record(std::mem::take(&mut passages));
            let mut others = self.others(last);
            failed.retain(|_, at| at.elapsed() < limits::REPLICA_RETRY);
            others.sort_by_key(|node| failed.contains_key(node));
            last = None;
            for node in &others {
                let deadline = limits::RECORDED_DEADLINE;
                let held = send_request::<BlobsPresent>(&self.cluster, *node, &request, deadline).await;
                if held == Some(BlobsPresent(true)) {
                    last = Some(*node);
                    break;
                }
                failed.insert(*node, Instant::now());
            }
            // A single-node cluster has no peer by design, so raise no alarm.
            let is_alone = self.cluster.members().len() < 2;
            self.tell_single(last.is_none() && !is_alone);
        }
    }

    /// True if another live node can store recordings, or the cluster has no other that could.
    fn has_replica_target(&self) -> bool {
        let (own, alive) = (self.cluster.node(), self.others(None));
        let state = self.state.read();
        let mut servers = state.nodes.values().filter(|node| node.id.0 != own && !node.witness).peekable();
        servers.peek().is_none() || servers.any(|node| alive.contains(&node.id.0) && node.host.disk != DiskStatus::Full)
    }

    /// The other live nodes, with other zones first. Ties go to the node that accepted the last chunks, then to the
    /// nodes after this one in ring order, which spreads the load.
    fn others(&self, last: Option<NodeNumber>) -> Vec<NodeNumber> {
        let own = self.cluster.node();
        let members = self.cluster.members().into_iter();
        let alive = members.filter(|one| matches!(one.liveness, Liveness::Alive { .. }));
        let mut others: Vec<NodeNumber> = alive.map(|one| one.node).collect();
        others.retain(|node| *node != own);
        let state = self.state.read();
        let is_remote = |node: NodeId| {
            state.in_different_zones(node, NodeId(own)) && state.nodes.get(&node).is_some_and(|row| row.is_serving())
        };
        others.sort_by_key(|node| (!is_remote(NodeId(*node)), Some(*node) != last, *node < own, *node));
        others
    }

    /// Deletes audio whose row is gone: its retention expired, a user deleted it, or the caller refused the recording.
    async fn sweep(self: Arc<Self>, wakes: Inbox<WakeReader>) {
        loop {
            tokio::time::sleep(limits::RECORDINGS_SWEPT).await;
            if self.recordings.has_disk_space() {
                self.tell_stopped(false);
            }
            let (own, woken) = (Arc::clone(&self), wakes.take());
            let swept = task::spawn_blocking(move || own.sweep_now(&woken));
            match swept.await {
                Ok(0) => {}
                Ok(count) => tracing::info!(count, "deleted the audio of expired recordings"),
                Err(why) => tracing::error!(%why, "cannot scan for expired recordings"),
            }
        }
    }

    /// Checks recordings whose rows changed, the orphans of the last scan, and some directories. Returns the number of
    /// files deleted.
    fn sweep_now(&self, woken: &BTreeSet<Wake>) -> usize {
        let store = &self.recordings.store;
        let (rows, applied) = (self.cluster.rows(), self.cluster.stats().applied);
        let is_gone = |id: &RecordingId| {
            // A replica of a new recording may arrive before its row.
            let is_known = id.index() <= applied;
            is_known && !catalog::row_exists(&*rows, *id)
        };
        // Recordings without a local file are checked twice too, since a peer may still send a chunk.
        let mut rowless = self.rowless.lock().recordings.clone();
        for wake in woken {
            if let Wake::Recording(id) = wake {
                rowless.insert(*id);
            }
        }
        let is_urgent = woken.contains(&Wake::All);
        let all = || store.dirs();
        let folders = self.search.lock().next(is_urgent, all, Instant::now());
        rowless.extend(folders.iter().flat_map(|folder| Store::list_dir(folder)));
        rowless.retain(is_gone);
        // Read after the rows, so that a snapshot installed in the meantime is detected.
        let installed = catalog::snapshot_generation(&self.cluster);
        let gone = self.rowless.lock().look(rowless, installed);
        let is_here = |id: &RecordingId| store.file_size(*id).is_some();
        let files: Vec<RecordingId> = gone.iter().copied().filter(is_here).collect();
        files.iter().for_each(|id| store.remove(*id));
        // A failed deletion is retried.
        let is_left = |id: &RecordingId| !gone.contains(id) || is_here(id);
        self.rowless.lock().recordings.retain(is_left);
        files.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_names_its_recording_and_epoch() {
        let parts = (RecordingId(u64::MAX - 5), 4_000_000_000);
        assert_eq!(read_key(recording_key(parts.0, parts.1)), parts);
    }

    #[test]
    fn a_voice_ends_the_silence_of_a_message() {
        // A-law: silence, and speech on the first or the second channel.
        let (silence, voice) = ([0xd5, 0xd5], [0x2a, 0xd5]);
        let second = Duration::from_secs(1);
        let sound = |pair: [u8; 2]| pair.repeat(8_000);
        assert_eq!(silence_behind(second, &sound(silence)), second * 2);
        assert_eq!(silence_behind(second, &sound([0xd5, 0x2a])), Duration::ZERO);
        assert_eq!(silence_behind(second, &sound(voice)), Duration::ZERO);
    }

    #[test]
    fn all_folders_are_searched_at_once_only_with_a_reason() {
        let mut now = Instant::now();
        let mut search = Search::default();
        let mut searched = |is_urgent, now| {
            let all = || vec![PathBuf::from("a"), PathBuf::from("b")];
            search.next(is_urgent, all, now).len()
        };
        assert_eq!(searched(false, now), 2, "node startup");
        assert_eq!(searched(false, now), 0);
        assert_eq!(searched(true, now), 2, "rows were replaced");
        now += limits::RECORDINGS_CHECKED;
        let daily = [(); 3].map(|()| searched(false, now));
        assert_eq!(daily, [1, 1, 0]);
    }

    #[test]
    fn sound_is_deleted_only_if_its_row_stays_away() {
        let ids = |ids: &[u64]| -> BTreeSet<RecordingId> { ids.iter().copied().map(RecordingId).collect() };
        let mut rowless = Rowless::default();
        // Per scan: recordings without a row, snapshot generation, and expected deletions.
        for (missing, installed, gone) in [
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
            let found = rowless.look(ids(&missing), installed);
            assert_eq!(found, ids(&gone), "{missing:?}, {installed:?}");
        }
    }
}
