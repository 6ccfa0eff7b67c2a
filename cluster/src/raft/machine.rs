//! Applies the log on a dedicated thread.
//!
//! The thread owns the [`Machine`]; openraft reaches it through [`Applier`]. Applied rows go into the store's
//! write-behind buffer, where readers see them at once. The buffer is flushed with the applied position in one unsynced
//! batch, so a row that changes often reaches RocksDB once. If a crash loses either, the entries are replayed from the
//! log. Invariant: `on_published` and all replies follow the publication of the rows.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use futures_util::{Stream, StreamExt};
use openraft::entry::{RaftEntry, RaftPayload};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use parking_lot::Mutex;
use rocksdb::WriteBatch;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_lease::{BootTime, ClusterClock};
use strowger_port::{EntryMeta, Machine, Proposal, Table};
use tokio::sync::{oneshot, watch};

use super::commit_notify::AwaitedCommits;
use super::snapshot::{Chunk, PinnedView, SnapshotReader, SnapshotRows};
use super::{Entry, LeaderId, LogId, Payload, Replies, Snapshot, SnapshotMeta, StoredMembership, Types};
use crate::admission;
use crate::error::StoreError;
use crate::journal::JournalWriter;
use crate::limits;
use crate::store::keys::{self, GroupId};
use crate::store::{Family, Overlay, Store, StoredRows, decode, encode};

pub const APPLIED: &[u8] = b"applied";

/// The last applied log ID, and the membership as of that entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Applied")]
pub struct AppliedPosition {
    pub log_id: Option<LogId>,
    pub membership: StoredMembership,
}

impl AppliedPosition {
    /// Converts this into snapshot metadata.
    pub fn meta(self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.log_id, last_membership: self.membership }
    }
}

/// A marker that is synced to disk before a snapshot installation changes any row.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename = "Installing")]
pub struct InstallMarker {
    /// The last entry covered by the snapshot.
    pub log_id: Option<LogId>,
    /// Membership at that entry.
    pub membership: StoredMembership,
    /// Its file, under the data directory.
    pub file: PathBuf,
}

/// The apply thread's counters.
#[derive(Debug, Default)]
pub struct ApplyStats {
    pub entries: AtomicU64,
    pub proposals: AtomicU64,
    pub installed: AtomicU64,
    pub started: AtomicU64,
}

/// State that the apply thread publishes to the rest of the node.
#[derive(Clone, SmartDefault)]
pub struct ApplyOutputs {
    #[default(Arc::new(watch::Sender::new(0)))]
    pub applied: Arc<watch::Sender<u64>>,
    /// See [`crate::Cluster::journal_head`].
    pub journal_head: watch::Sender<u64>,
    /// The leader that appended the last applied entry.
    pub last_applied_leader: Arc<Mutex<Option<LeaderId>>>,
    /// See [`crate::Cluster::is_bulk_writing`].
    pub last_bulk_write: Arc<Mutex<Option<Instant>>>,
    /// Cluster time, which never falls behind the applied entries.
    pub clock: Arc<ClusterClock>,
    pub stats: Arc<ApplyStats>,
    /// Raised for the nodes that have to act on an applied entry.
    pub awaited_commits: AwaitedCommits,
    /// The unsupported feature level that halted apply.
    pub unsupported_level: Arc<OnceLock<u32>>,
}

/// Replies for applied entries. They are returned to the Raft thread together, so that it is woken only once.
type Responses = Vec<(ApplyResponder<Types>, Replies)>;

enum ApplyRequest {
    Position(oneshot::Sender<AppliedPosition>),
    Apply {
        entries: Vec<(Entry, Option<ApplyResponder<Types>>)>,
        done: oneshot::Sender<(Responses, io::Result<()>)>,
    },
    Install {
        meta: SnapshotMeta,
        rows: SnapshotRows,
        done: oneshot::Sender<io::Result<()>>,
    },
    Hash(oneshot::Sender<(u64, [u8; 16])>),
    /// Flushes the buffered rows, and passes on the result.
    Flush(Box<dyn FnOnce(Result<(), StoreError>) + Send>),
}

/// openraft's handle to the apply thread.
#[derive(Clone)]
pub struct Applier {
    /// Unbounded, because every caller waits for its reply.
    requests: mpsc::Sender<ApplyRequest>,
    store: Arc<Store>,
    group: GroupId,
}

impl Applier {
    /// Resumes an interrupted installation, restores `machine` from the rows and starts the
    /// thread. The thread ends when the last handle is dropped.
    pub fn start(
        store: Arc<Store>,
        group: GroupId,
        machine: Box<dyn Machine>,
        data_dir: &Path,
        outputs: ApplyOutputs,
        journal_tables: &[Table],
    ) -> Result<Self, StoreError> {
        let worker = Worker::open(store.clone(), group, machine, data_dir, outputs, journal_tables)?;
        let (requests, inbox) = mpsc::channel();
        let threads = store.threads();
        threads.spawn("cluster-apply", move || worker.run(&inbox))?;
        Ok(Self { requests, store, group })
    }

    /// The state machine's hash with its log index.
    pub async fn state_hash(&self) -> Option<(u64, [u8; 16])> {
        self.call(ApplyRequest::Hash).await.ok()
    }

    async fn call<T>(&self, make_request: impl FnOnce(oneshot::Sender<T>) -> ApplyRequest) -> io::Result<T> {
        let (reply_tx, reply_rx) = oneshot::channel();
        let closed = || io::Error::other(StoreError::Closed);
        self.requests.send(make_request(reply_tx)).map_err(|_| closed())?;
        reply_rx.await.map_err(|_| closed())
    }

    /// Pins a view of the rows of all applied entries, and returns its position.
    pub async fn view(&self) -> Result<(SnapshotMeta, PinnedView), StoreError> {
        // A view reads only RocksDB.
        let written = self.call(|done| ApplyRequest::Flush(Box::new(|result| drop(done.send(result))))).await;
        written.map_err(|_| StoreError::Closed)??;
        PinnedView::take(self.store.clone(), self.group).await
    }

    /// Waits until RocksDB has the rows of all applied entries.
    pub fn flush_blocking(&self) -> Result<(), StoreError> {
        if self.store.buffered_bytes() == 0 {
            return Ok(());
        }
        let (done, flushed) = mpsc::channel();
        let request = ApplyRequest::Flush(Box::new(move |result| drop(done.send(result))));
        self.requests.send(request).map_err(|_| StoreError::Closed)?;
        flushed.recv().map_err(|_| StoreError::Closed)?
    }

    async fn pin(&self) -> io::Result<Snapshot> {
        let (meta, pin) = self.view().await.map_err(|error| {
            self.store.error_latch().raise(&error);
            io::Error::other(error)
        })?;
        Ok(Snapshot { meta, snapshot: SnapshotRows::Pinned(pin) })
    }
}

struct Worker {
    store: Arc<Store>,
    group: GroupId,
    machine: Box<dyn Machine>,
    overlay: Overlay,
    rows: StoredRows,
    journal: JournalWriter,
    applied: AppliedPosition,
    /// Set while the stored position is behind `applied`.
    flush_due: Option<Instant>,
    data_dir: PathBuf,
    outputs: ApplyOutputs,
}

/// Applies entries to a stopped node's rows, and returns the new position. It journals nothing, so the journal's
/// consumers rescan after the next start.
pub fn apply_offline(
    store: Arc<Store>,
    machine: Box<dyn Machine>,
    data_dir: &Path,
    entries: Vec<Entry>,
) -> Result<AppliedPosition, StoreError> {
    let mut worker = Worker::open(store, GroupId::FIRST, machine, data_dir, ApplyOutputs::default(), &[])?;
    worker.apply(entries.into_iter().map(|entry| (entry, None)).collect(), &mut Responses::new())?;
    worker.flush_buffered()?;
    Ok(worker.applied)
}

impl Worker {
    fn open(
        store: Arc<Store>,
        group: GroupId,
        machine: Box<dyn Machine>,
        data_dir: &Path,
        outputs: ApplyOutputs,
        journal_tables: &[Table],
    ) -> Result<Self, StoreError> {
        let rows = StoredRows::new(store.clone(), group);
        let mut worker = Self {
            journal: JournalWriter::new(store.clone(), journal_tables.iter().copied())?,
            store,
            group,
            machine,
            overlay: Overlay::new(rows.clone()),
            rows,
            applied: AppliedPosition::default(),
            flush_due: None,
            data_dir: data_dir.to_owned(),
            outputs,
        };
        worker.resume_installation()?;
        worker.load()?;
        Ok(worker)
    }

    fn run(mut self, inbox: &mpsc::Receiver<ApplyRequest>) {
        while let Some(request) = self.next_request(inbox) {
            // Send errors are ignored: they mean that the caller is gone.
            match request {
                ApplyRequest::Position(reply_tx) => drop(reply_tx.send(self.applied.clone())),
                ApplyRequest::Apply { entries, done } => {
                    let mut responses = Responses::new();
                    let result = self.apply(entries, &mut responses);
                    self.latch_error(result.as_ref().err());
                    drop(done.send((responses, result.map_err(io::Error::other))));
                }
                ApplyRequest::Install { meta, rows, done } => {
                    let result = self.receive(meta, rows);
                    self.latch_error(result.as_ref().err());
                    if let Err(error) = &result {
                        tracing::error!(%error, "cannot install snapshot");
                    }
                    drop(done.send(result.map_err(io::Error::other)));
                }
                ApplyRequest::Hash(reply_tx) => {
                    let index = self.applied.log_id.map_or(0, |id| id.index);
                    let _ = reply_tx.send((index, self.machine.state_hash()));
                }
                ApplyRequest::Flush(done) => done(self.flush_buffered()),
            }
        }
        // If this fails, the next start applies those entries again.
        let _ = self.flush_buffered();
    }

    /// Waits for a request, and flushes the buffer whenever it is due. The previous request has its reply by then.
    fn next_request(&mut self, inbox: &mpsc::Receiver<ApplyRequest>) -> Option<ApplyRequest> {
        if let Some(due) = self.flush_due {
            let wait = due.saturating_duration_since(Instant::now());
            if !wait.is_zero() && self.store.buffered_bytes() < limits::BUFFERED_BYTES_MAX {
                match inbox.recv_timeout(wait) {
                    Err(RecvTimeoutError::Timeout) => {}
                    received => return received.ok(),
                }
            }
            // An error is latched, which fences the node.
            let _ = self.flush_buffered();
        }
        inbox.recv().ok()
    }

    fn load(&mut self) -> Result<(), StoreError> {
        let key = keys::internal_row(self.group, APPLIED);
        self.applied = self.store.load(Family::State, &key, "applied position")?.unwrap_or_default();
        self.overlay = Overlay::new(self.rows.clone());
        self.flush_due = None;
        self.journal.resume(self.applied.log_id)?;
        self.machine.restore(&self.rows);
        self.check_latch()?;
        self.check_level(&[])?;
        self.publish_applied();
        Ok(())
    }

    fn publish_applied(&self) {
        self.outputs.clock.on_applied(self.machine.time(), BootTime::now());
        let last = self.applied.log_id;
        *self.outputs.last_applied_leader.lock() = last.map(|id| id.leader_id);
        let index = last.map_or(0, |id| id.index);
        let head = self.journal.head();
        self.outputs.journal_head.send_if_modified(|current| std::mem::replace(current, head) != head);
        self.outputs.applied.send_replace(index);
    }

    /// Halts apply before proposals that this build does not support.
    fn check_level(&self, proposals: &[Proposal]) -> Result<(), StoreError> {
        match self.machine.unsupported_level(proposals) {
            Some(level) => Err(StoreError::UnsupportedLevel(*self.outputs.unsupported_level.get_or_init(|| level))),
            None => Ok(()),
        }
    }

    /// Latches the error before it stops Raft, so that the root cause is reported.
    fn latch_error(&self, error: Option<&StoreError>) {
        if let Some(error) = error
            && !matches!(error, StoreError::UnsupportedLevel(_))
        {
            self.store.error_latch().raise(error);
        }
    }

    fn check_latch(&self) -> Result<(), StoreError> {
        match self.store.error_latch().fence_reason() {
            Some(reason) => Err(StoreError::Format { what: "a row", reason: reason.to_string() }),
            None => Ok(()),
        }
    }

    /// Applies entries and publishes their rows. `written` receives the replies of only those entries that were applied
    /// successfully.
    fn apply(
        &mut self,
        entries: Vec<(Entry, Option<ApplyResponder<Types>>)>,
        written: &mut Responses,
    ) -> Result<(), StoreError> {
        self.check_latch()?;
        let mut batch = WriteBatch::default();
        let mut responses = Vec::new();
        let mut count = 0;
        let mut result = Ok(());
        let mut only_machine_commands = true;
        for (entry, responder) in entries {
            only_machine_commands &= has_machine_commands(&entry);
            let replies = match self.apply_entry(&entry, &mut batch) {
                Ok(replies) => replies,
                Err(error @ StoreError::UnsupportedLevel(_)) => {
                    // Earlier entries remain applied. A newer build resumes from here.
                    result = Err(error);
                    break;
                }
                Err(error) => return Err(error),
            };
            count += 1;
            self.applied.log_id = Some(entry.log_id());
            self.journal.on_applied(entry.log_id());
            if let Some(responder) = responder {
                responses.push((responder, replies));
            }
        }
        // If a corrupt row was read during apply, the whole batch must be discarded.
        self.check_latch()?;
        let index = self.applied.log_id.map_or(0, |id| id.index);
        let has_secrets = self.overlay.tables().contains(&Table::Secret);
        // A node that restarts without a quorum cannot tell that its last entries were committed, and so does not replay
        // them. It still needs the current site for emergency calls.
        let has_site = self.overlay.tables().contains(&Table::Site);
        // Internal commands and wipe markers write directly to `batch`, and their readers do not look in the buffer.
        let may_buffer = only_machine_commands && result.is_ok() && !self.overlay.has_pending_wipe() && !has_site;
        self.journal.on_changed(self.overlay.tables(), index);
        self.overlay.publish(&mut batch);
        self.flush_due.get_or_insert_with(|| Instant::now() + limits::BUFFERED_TIME_MAX);
        if has_secrets {
            self.store.bump_secrets_version();
        }
        if !may_buffer {
            self.write(batch)?;
        }
        self.outputs.stats.entries.fetch_add(count, Ordering::Relaxed);
        self.publish_applied();
        self.machine.on_published(index);
        for node in self.machine.take_concerned_nodes() {
            self.outputs.awaited_commits.request(node, index);
        }
        *written = responses;
        result
    }

    fn flush_buffered(&mut self) -> Result<(), StoreError> {
        if self.flush_due.is_none() {
            return Ok(());
        }
        // After an error, `applied` may include entries whose rows were discarded.
        self.check_latch()?;
        let result = self.write(WriteBatch::default());
        self.latch_error(result.as_ref().err());
        result
    }

    /// Writes `batch` together with the rows of all applied entries and their position.
    fn write(&mut self, batch: WriteBatch) -> Result<(), StoreError> {
        let index = self.applied.log_id.map_or(0, |id| id.index);
        self.store.write_buffered(self.group, batch, |writes, batch| {
            self.journal.append(batch, writes, index);
            self.store.put(batch, Family::State, &keys::internal_row(self.group, APPLIED), &encode(&self.applied));
        })?;
        self.flush_due = None;
        Ok(())
    }

    fn apply_entry(&mut self, entry: &Entry, batch: &mut WriteBatch) -> Result<Replies, StoreError> {
        if let Some(membership) = entry.payload.get_membership() {
            self.applied.membership = StoredMembership::new(Some(entry.log_id()), membership);
        }
        let EntryPayload::Normal(data) = &entry.payload else {
            return Ok(Replies::default());
        };
        match &*data.0 {
            Payload::Batch { stamp_ms, proposals } => {
                let meta = EntryMeta { index: entry.index(), stamp_ms: *stamp_ms };
                self.check_level(proposals)?;
                let puts = self.overlay.puts();
                let replies = self.machine.apply(&mut self.overlay, meta, proposals);
                if self.overlay.puts() - puts >= limits::BULK_ROWS_MIN * proposals.len().max(1) {
                    *self.outputs.last_bulk_write.lock() = Some(Instant::now());
                    // Such rows rarely change again, so merging them with later ones would save nothing.
                    self.flush_due = Some(Instant::now());
                }
                let stats = &self.outputs.stats;
                stats.proposals.fetch_add(proposals.len() as u64, Ordering::Relaxed);
                Ok(Replies { replies, internal: None })
            }
            Payload::Internal { stamp_ms, command } => {
                // Internal commands are rare, and read rows that earlier entries of this batch wrote, so write those
                // first.
                self.store.write(std::mem::take(batch), false)?;
                let members = self.applied.membership.nodes().map(|(node, _)| *node).collect();
                let reply = admission::apply(&self.store, self.group, batch, *stamp_ms, command, &members)?;
                Ok(Replies { replies: Vec::new(), internal: Some(reply) })
            }
        }
    }

    /// Stores the rows of a snapshot in a synced file, then installs them from there.
    fn receive(&mut self, meta: SnapshotMeta, rows: SnapshotRows) -> Result<(), StoreError> {
        // Buffered rows must not overwrite those of the snapshot.
        self.flush_buffered()?;
        let io_error = StoreError::at(&self.data_dir);
        let file = match rows {
            SnapshotRows::Staged(file) => file,
            SnapshotRows::Pinned(mut pin) => {
                let mut staging = super::snapshot::SnapshotWriter::start(&self.data_dir).map_err(io_error)?;
                while let Some(chunk) = pin.next_blocking()? {
                    staging.add(&encode(&chunk)).map_err(io_error)?;
                }
                staging.finish().map_err(io_error)?
            }
        };
        let marker = InstallMarker {
            log_id: meta.last_log_id,
            membership: meta.last_membership,
            file: file.file_name().map(PathBuf::from).unwrap_or_default(),
        };
        self.store.write_local(keys::INSTALLING, &encode(&marker), true)?;
        self.outputs.stats.started.fetch_add(1, Ordering::Relaxed);
        self.install(marker)?;
        self.load()?;
        self.outputs.stats.installed.fetch_add(1, Ordering::Relaxed);
        self.machine.on_published(self.applied.log_id.map_or(0, |id| id.index));
        Ok(())
    }

    /// Completes an installation that a shutdown or crash interrupted.
    fn resume_installation(&mut self) -> Result<(), StoreError> {
        let Some(value) = self.store.read(Family::Local, keys::INSTALLING)? else {
            return Ok(());
        };
        let marker: InstallMarker = decode("snapshot installation marker", &value)?;
        let path = self.data_dir.join(&marker.file);
        tracing::warn!(path = %path.display(), "resuming an interrupted snapshot installation");
        // The file's hash is checked only at its end, so verify it before `install` writes any of its rows.
        SnapshotReader::verify(&path).map_err(|source| StoreError::File { path, source })?;
        self.install(marker)
    }

    /// Replaces all replicated rows with those in the file. It can be interrupted and restarted at any step, because
    /// the marker is deleted last, in one synced batch with the new applied position.
    fn install(&mut self, marker: InstallMarker) -> Result<(), StoreError> {
        let path = self.data_dir.join(&marker.file);
        let io_error = StoreError::at(&path);
        let mut batch = WriteBatch::default();
        for family in Family::REPLICATED {
            let start = self.group.0.to_be_bytes();
            let end = self.group.0.saturating_add(1).to_be_bytes();
            batch.delete_range_cf(self.store.family(family), start, end);
        }
        self.store.write(batch, false)?;
        let mut reader = SnapshotReader::open(&path).map_err(io_error)?;
        let mut first = true;
        while let Some(Chunk { family, rows }) = reader.next().map_err(io_error)? {
            let mut batch = WriteBatch::default();
            for (key, value) in rows {
                self.store.put(&mut batch, family, &key, &value);
            }
            self.store.write(batch, false)?;
            if std::mem::take(&mut first) {
                crash_point("install");
            }
        }
        let applied = AppliedPosition { log_id: marker.log_id, membership: marker.membership };
        let mut batch = WriteBatch::default();
        let key = keys::internal_row(self.group, APPLIED);
        self.store.put(&mut batch, Family::State, &key, &encode(&applied));
        for family in [Family::Crm, Family::CrmIdx] {
            // The old rows are no longer readable, but are still on disk.
            let wipe_marker = keys::wipe_marker(family, &[]);
            self.store.put(&mut batch, Family::Local, &wipe_marker, &[]);
        }
        self.journal.reset(&mut batch, applied.log_id);
        batch.delete_cf(self.store.family(Family::Local), keys::INSTALLING);
        self.store.write(batch, true)?;
        self.store.bump_secrets_version();
        // The rows are complete, so a leftover file is harmless.
        let _ = std::fs::remove_file(&path);
        Ok(())
    }
}

/// Whether the entry carries state machine commands.
fn has_machine_commands(entry: &Entry) -> bool {
    matches!(&entry.payload, EntryPayload::Normal(data) if matches!(*data.0, Payload::Batch { .. }))
}

/// Aborts the process at a named step if a test requests it through the environment. Debug builds only.
fn crash_point(name: &str) {
    if cfg!(debug_assertions) && std::env::var("STROWGER_CRASH_POINT").is_ok_and(|point| point == name) {
        tracing::error!(name, "aborting at a crash point");
        std::process::abort();
    }
}

/// openraft's snapshot builder. The stored rows serve as the snapshot, so building one only pins a view of them.
pub struct Builder(Applier);

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = SnapshotRows;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        self.0.pin().await
    }
}

impl RaftStateMachine<Types> for Applier {
    type SnapshotData = SnapshotRows;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let applied = self.call(ApplyRequest::Position).await?;
        Ok((applied.log_id, applied.membership))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<Types>, io::Error>> + Unpin + OptionalSend,
    {
        // Batches are bounded, so that a long replay does not accumulate all its rows in one write.
        let mut ended = false;
        while !ended {
            let mut batch = Vec::new();
            while batch.len() < limits::APPLY_ENTRIES_MAX {
                match entries.next().await {
                    Some(entry) => batch.push(entry?),
                    None => {
                        ended = true;
                        break;
                    }
                }
            }
            if !batch.is_empty() {
                let applying = self.call(|done| ApplyRequest::Apply { entries: batch, done });
                let (responses, result) = applying.await?;
                // Entries that were applied before an error still get their replies.
                for (responder, replies) in responses {
                    responder.send(replies);
                }
                result?;
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder(self.clone())
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotRows) -> Result<(), io::Error> {
        let meta = meta.clone();
        self.call(|done| ApplyRequest::Install { meta, rows: snapshot, done }).await?
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        let snapshot = self.pin().await?;
        Ok(snapshot.meta.last_log_id.is_some().then_some(snapshot))
    }
}
