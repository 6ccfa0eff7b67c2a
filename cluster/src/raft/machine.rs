//! Applies the log on a dedicated thread, with one write batch per call.
//!
//! The thread owns the [`Machine`]; openraft reaches it through [`Applier`]. Rows and applied position are written in
//! one unsynced batch: if a power failure loses it, its entries are replayed from the log. Entries that change only
//! private rows ([`Machine::is_private`]) are buffered and written with a later batch. Invariant: `on_published` and
//! all replies follow the write of every non-private row.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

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
use tokio::sync::{mpsc, oneshot, watch};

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
    pub begun: AtomicU64,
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
    /// Cluster time, which never falls behind the applied entries.
    pub clock: Arc<ClusterClock>,
    pub figures: Arc<ApplyStats>,
    /// The unsupported feature level that halted apply.
    pub beyond: Arc<OnceLock<u32>>,
}

/// Replies for applied entries. They are returned to the Raft thread together, so that it is woken only once.
type Answers = Vec<(ApplyResponder<Types>, Replies)>;

enum Ask {
    Position(oneshot::Sender<AppliedPosition>),
    Apply {
        entries: Vec<(Entry, Option<ApplyResponder<Types>>)>,
        done: oneshot::Sender<(Answers, io::Result<()>)>,
    },
    Install {
        meta: SnapshotMeta,
        rows: SnapshotRows,
        done: oneshot::Sender<io::Result<()>>,
    },
    Hash(oneshot::Sender<(u64, [u8; 16])>),
    /// Flushes the buffered entries.
    Write(oneshot::Sender<Result<(), StoreError>>),
}

/// openraft's handle to the apply thread.
#[derive(Clone)]
pub struct Applier {
    asks: mpsc::Sender<Ask>,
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
        let rows = StoredRows::new(store.clone(), group);
        let tables = journal_tables.iter().copied();
        // Private tables are left out, because no reader outside the state machine needs their latest rows.
        let journal = JournalWriter::new(store.clone(), tables.filter(|table| !machine.is_private(*table)))?;
        let mut worker = Worker {
            store: store.clone(),
            group,
            machine,
            overlay: Overlay::new(rows.clone()),
            rows,
            journal,
            applied: AppliedPosition::default(),
            held: 0,
            data_dir: data_dir.to_owned(),
            outputs,
        };
        worker.resume_installation()?;
        worker.load()?;
        let (asks, inbox) = mpsc::channel(64);
        let threads = store.threads();
        threads.spawn("cluster-apply", move || worker.run(inbox))?;
        Ok(Self { asks, store, group })
    }

    /// The state machine's hash with its log index.
    pub async fn state_hash(&self) -> Option<(u64, [u8; 16])> {
        self.ask(Ask::Hash).await.ok()
    }

    async fn ask<T>(&self, ask: impl FnOnce(oneshot::Sender<T>) -> Ask) -> io::Result<T> {
        let (tell, answer) = oneshot::channel();
        let closed = || io::Error::other(StoreError::Closed);
        self.asks.send(ask(tell)).await.map_err(|_| closed())?;
        answer.await.map_err(|_| closed())
    }

    /// Pins a view of the rows of all applied entries, and returns its position.
    pub async fn view(&self) -> Result<(SnapshotMeta, PinnedView), StoreError> {
        // Buffered entries exist only in the overlay, and a view without them would lag behind the applied position.
        let written = self.ask(Ask::Write).await;
        written.map_err(|_| StoreError::Closed)??;
        PinnedView::take(self.store.clone(), self.group).await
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
    /// Applied entries whose rows are still only in `overlay`.
    held: u64,
    data_dir: PathBuf,
    outputs: ApplyOutputs,
}

impl Worker {
    fn run(mut self, mut inbox: mpsc::Receiver<Ask>) {
        while let Some(ask) = inbox.blocking_recv() {
            // Send errors are ignored: they mean that the caller is gone.
            match ask {
                Ask::Position(tell) => drop(tell.send(self.applied.clone())),
                Ask::Apply { entries, done } => {
                    let mut answers = Answers::new();
                    let result = self.apply(entries, &mut answers);
                    self.note_fault(result.as_ref().err());
                    drop(done.send((answers, result.map_err(io::Error::other))));
                }
                Ask::Install { meta, rows, done } => {
                    let result = self.receive(meta, rows);
                    self.note_fault(result.as_ref().err());
                    if let Err(error) = &result {
                        tracing::error!(%error, "cannot install snapshot");
                    }
                    drop(done.send(result.map_err(io::Error::other)));
                }
                Ask::Hash(tell) => {
                    let index = self.applied.log_id.map_or(0, |id| id.index);
                    let _ = tell.send((index, self.machine.state_hash()));
                }
                Ask::Write(tell) => drop(tell.send(self.write_held())),
            }
        }
        // If this fails, the next start applies those entries again.
        let _ = self.write_held();
    }

    fn load(&mut self) -> Result<(), StoreError> {
        let key = keys::internal_row(self.group, APPLIED);
        self.applied = self.store.load(Family::State, &key, "applied position")?.unwrap_or_default();
        self.overlay = Overlay::new(self.rows.clone());
        self.held = 0;
        self.journal.resume(self.applied.log_id)?;
        self.machine.restore(&self.rows);
        self.check_fault()?;
        self.check_level(&[])?;
        self.tell_applied();
        Ok(())
    }

    fn tell_applied(&self) {
        self.outputs.clock.on_applied(self.machine.time(), BootTime::now());
        let last = self.applied.log_id;
        *self.outputs.last_applied_leader.lock() = last.map(|id| id.leader_id);
        let index = last.map_or(0, |id| id.index);
        let head = self.journal.head();
        self.outputs.journal_head.send_if_modified(|known| std::mem::replace(known, head) != head);
        self.outputs.applied.send_replace(index);
    }

    /// Halts apply before proposals that this build does not support.
    fn check_level(&self, proposals: &[Proposal]) -> Result<(), StoreError> {
        match self.machine.unsupported_level(proposals) {
            Some(level) => Err(StoreError::Beyond(*self.outputs.beyond.get_or_init(|| level))),
            None => Ok(()),
        }
    }

    /// Latches the error before it stops Raft, so that the root cause is reported.
    fn note_fault(&self, error: Option<&StoreError>) {
        if let Some(error) = error
            && !matches!(error, StoreError::Beyond(_))
        {
            self.store.error_latch().raise(error);
        }
    }

    fn check_fault(&self) -> Result<(), StoreError> {
        match self.store.error_latch().fence_reason() {
            Some(why) => Err(StoreError::Format { what: "a row", why: why.to_string() }),
            None => Ok(()),
        }
    }

    /// Applies and writes entries. Only replies of those that were written go into `written`.
    fn apply(
        &mut self,
        entries: Vec<(Entry, Option<ApplyResponder<Types>>)>,
        written: &mut Answers,
    ) -> Result<(), StoreError> {
        self.check_fault()?;
        let mut batch = WriteBatch::default();
        let mut answers = Vec::new();
        let mut count = 0;
        let mut ended = Ok(());
        let mut is_ordinary = true;
        for (entry, responder) in entries {
            is_ordinary &= is_of_machine(&entry);
            let replies = match self.apply_entry(&entry, &mut batch) {
                Ok(replies) => replies,
                Err(error @ StoreError::Beyond(_)) => {
                    // Earlier entries remain applied. A newer build resumes from here.
                    ended = Err(error);
                    break;
                }
                Err(error) => return Err(error),
            };
            count += 1;
            self.applied.log_id = Some(entry.log_id());
            self.journal.on_applied(entry.log_id());
            if let Some(responder) = responder {
                answers.push((responder, replies));
            }
        }
        // If a corrupt row was read during apply, the whole batch must be discarded.
        self.check_fault()?;
        self.held += count;
        // Only the overlay can be buffered. An internal command writes to `batch`, which would be lost.
        if !(is_ordinary && ended.is_ok() && self.may_hold()) {
            self.write(batch)?;
        }
        let index = self.applied.log_id.map_or(0, |id| id.index);
        self.outputs.figures.entries.fetch_add(count, Ordering::Relaxed);
        self.tell_applied();
        self.machine.on_published(index);
        *written = answers;
        ended
    }

    /// Whether the unwritten rows are all private and within the buffer limits.
    fn may_hold(&self) -> bool {
        let mut tables = self.overlay.tables().iter();
        self.held < limits::HELD_ENTRIES_MAX
            && self.overlay.rows() < limits::HELD_ROWS_MAX
            && !self.overlay.has_pending_wipe()
            && tables.all(|table| self.machine.is_private(*table))
    }

    fn write_held(&mut self) -> Result<(), StoreError> {
        if self.held == 0 {
            return Ok(());
        }
        // After an error, the overlay may hold a partially applied entry.
        self.check_fault()?;
        let result = self.write(WriteBatch::default());
        self.note_fault(result.as_ref().err());
        result
    }

    /// Writes `batch` together with the rows of all applied entries and their position.
    fn write(&mut self, mut batch: WriteBatch) -> Result<(), StoreError> {
        // Preallocate: a growing batch is reallocated repeatedly, each time into fresh pages.
        if batch.is_empty() {
            let bytes = self.overlay.bytes() + limits::BATCH_POSITION_BYTES;
            batch = WriteBatch::with_capacity_bytes(bytes);
        }
        let has_secrets = self.overlay.tables().contains(&Table::Secret);
        let index = self.applied.log_id.map_or(0, |id| id.index);
        self.journal.append(&mut batch, &self.overlay, index);
        self.overlay.drain_into(&mut batch);
        let key = keys::internal_row(self.group, APPLIED);
        self.store.put(&mut batch, Family::State, &key, &encode(&self.applied));
        self.held = 0;
        self.store.write(batch, false)?;
        if has_secrets {
            self.store.bump_secrets_version();
        }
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
                let replies = self.machine.apply(&mut self.overlay, meta, proposals);
                let figures = &self.outputs.figures;
                figures.proposals.fetch_add(proposals.len() as u64, Ordering::Relaxed);
                Ok(Replies { replies, own: None })
            }
            Payload::Own { stamp_ms, command } => {
                // Internal commands are rare, and read rows that earlier entries of this batch wrote, so write those
                // first.
                self.store.write(std::mem::take(batch), false)?;
                let members = self.applied.membership.nodes().map(|(node, _)| *node).collect();
                let reply = admission::apply(&self.store, self.group, batch, *stamp_ms, command, &members)?;
                Ok(Replies { replies: Vec::new(), own: Some(reply) })
            }
        }
    }

    /// Stores the rows of a snapshot in a synced file, then installs them from there.
    fn receive(&mut self, meta: SnapshotMeta, rows: SnapshotRows) -> Result<(), StoreError> {
        // Buffered rows must not overwrite those of the snapshot.
        self.write_held()?;
        let at = StoreError::at(&self.data_dir);
        let file = match rows {
            SnapshotRows::Staged(file) => file,
            SnapshotRows::Pinned(mut pin) => {
                let mut staging = super::snapshot::SnapshotWriter::start(&self.data_dir).map_err(at)?;
                while let Some(chunk) = pin.next_blocking()? {
                    staging.add(&encode(&chunk)).map_err(at)?;
                }
                staging.finish().map_err(at)?
            }
        };
        let marker = InstallMarker {
            log_id: meta.last_log_id,
            membership: meta.last_membership,
            file: file.file_name().map(PathBuf::from).unwrap_or_default(),
        };
        self.store.write_local(keys::INSTALLING, &encode(&marker), true)?;
        self.outputs.figures.begun.fetch_add(1, Ordering::Relaxed);
        self.install(marker)?;
        self.load()?;
        self.outputs.figures.installed.fetch_add(1, Ordering::Relaxed);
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
        let at = StoreError::at(&path);
        let mut batch = WriteBatch::default();
        for family in Family::REPLICATED {
            let start = self.group.0.to_be_bytes();
            let end = self.group.0.saturating_add(1).to_be_bytes();
            batch.delete_range_cf(self.store.family(family), start, end);
        }
        self.store.write(batch, false)?;
        let mut staged = SnapshotReader::open(&path).map_err(at)?;
        let mut first = true;
        while let Some(Chunk { family, rows }) = staged.next().map_err(at)? {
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
            let noted = keys::wipe_marker(family, &[]);
            self.store.put(&mut batch, Family::Local, &noted, &[]);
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
fn is_of_machine(entry: &Entry) -> bool {
    matches!(&entry.payload, EntryPayload::Normal(data) if matches!(*data.0, Payload::Batch { .. }))
}

/// Aborts the process at a named step if a test requests it through the environment. Debug builds only.
fn crash_point(name: &str) {
    if cfg!(debug_assertions) && std::env::var("STROWGER_CRASH_POINT").is_ok_and(|wanted| wanted == name) {
        tracing::error!(name, "aborting at a crash point");
        std::process::abort();
    }
}

/// The rows already are the snapshot, so building one only pins their position.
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
        let applied = self.ask(Ask::Position).await?;
        Ok((applied.log_id, applied.membership))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<Types>, io::Error>> + Unpin + OptionalSend,
    {
        // Batches are bounded, so that a long replay does not accumulate all its rows in one write.
        let mut ended = false;
        while !ended {
            let mut gathered = Vec::new();
            while gathered.len() < limits::APPLY_ENTRIES_MAX {
                match entries.next().await {
                    Some(entry) => gathered.push(entry?),
                    None => {
                        ended = true;
                        break;
                    }
                }
            }
            if !gathered.is_empty() {
                let applying = self.ask(|done| Ask::Apply { entries: gathered, done });
                let (answers, result) = applying.await?;
                // Entries that were written before an error still get their replies.
                for (responder, replies) in answers {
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
        self.ask(|done| Ask::Install { meta, rows: snapshot, done }).await?
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        let snapshot = self.pin().await?;
        Ok(snapshot.meta.last_log_id.is_some().then_some(snapshot))
    }
}
