//! Moves old recordings to the archive, as a job queue on every node.
//!
//! One of the nodes that hold a recording uploads it. Each node deletes its local copy only after it has read the
//! object back itself, so redundancy is not lost if the nodes turn out not to share the same archive storage.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_audio::recording::assembly::{GapReason, Layout};
use strowger_audio::recording::opus;
use strowger_audio::recording::store::Store;
use strowger_background::jobs::{Attempt, Batch, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict};
use strowger_model::cluster::address::NodeRow;
use strowger_model::command::{Command, Reply};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{NodeId, RecordingId};
use strowger_model::limits::DAY_MS;
use strowger_model::ports::Table;
use strowger_model::recording::archive::{ArchiveObject, ArchivedGap};
use strowger_model::recording::{AudioReplica, RecordingRow};
use strowger_model::time::TimeMs;
use strowger_platform::object_store::{Archive, classify};
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use tokio::sync::Mutex;
use tokio::task::yield_now;

use super::REMEDY;
use crate::backup::limits;

/// Minimum interval between backlog scans.
const INTERVAL: Duration = Duration::from_secs(2);
/// The job timeout. It allows for encoding, plus the object store's own timeouts for the upload and the read-back.
const TIMEOUT: Duration = Duration::from_secs(3_600);
const PAGE: usize = 256;
/// Maximum number of due recordings in the backlog.
const PENDING_MAX: usize = 4_096;
/// Replicas are reconciled within this time after a call ends.
const SETTLED_MS: u64 = 2 * limits::RECORDING_SETTLED_MS;
const OVERDUE_ALARM: &str = "overdue";

pub(super) struct Uploads {
    context: Arc<NodeContext>,
    archive: Arc<Archive>,
    store: Store,
    node: NodeId,
    backlog: Mutex<Backlog>,
}

#[derive(Default)]
struct Backlog {
    /// The key of the last recording that was scanned.
    cursor: Option<Vec<u8>>,
    /// Due recordings that may have audio on this node, with their discovery time.
    pending: BTreeMap<RecordingId, Instant>,
    last_scan: Option<Instant>,
    /// The name and Ogg serial of each unfinished upload, so that a retry does not create another object and tombstone.
    unfinished: BTreeMap<RecordingId, (String, u32)>,
}

enum Step {
    Upload(Box<RecordingRow>),
    /// Verify the object, and delete the local copy.
    Release(ArchiveObject),
    /// Wait for the end of the call, or for another node.
    Wait,
    Done,
}

impl Queue for Uploads {
    fn spec(&self) -> Spec {
        Spec {
            timeout: TIMEOUT,
            debounce: INTERVAL,
            ..Spec::new(JobKind::Archive, &self.node.to_string(), "recording archive", REMEDY)
        }
    }

    async fn fetch(&self, fetch: Fetch<'_>) -> Result<Batch, Failure> {
        let mut backlog = self.backlog.lock().await;
        let retry_in = backlog.last_scan.and_then(|at| INTERVAL.checked_sub(at.elapsed()));
        if retry_in.is_some() || !self.is_enabled() {
            return Ok(Batch { jobs: Vec::new(), next_fetch_in: retry_in });
        }
        let next_due = self.scan(&mut backlog).await;
        let (mut jobs, mut overdue) = (Vec::new(), None);
        for (id, since) in backlog.pending.clone() {
            match self.next_step(id) {
                Step::Upload(_) | Step::Release(_) => jobs.push(Job::new(id, id)),
                Step::Wait if since.elapsed() > Duration::from_millis(DAY_MS) => overdue = overdue.or(Some(id)),
                Step::Wait => {}
                Step::Done => drop(backlog.pending.remove(&id)),
            }
            yield_now().await;
        }
        let alarms = &self.context.alarms;
        if let Some(id) = overdue {
            let what = format!("recording archive: {id} is a day overdue");
            alarms.warning(code::ARCHIVE, OVERDUE_ALARM, what, REMEDY);
        } else {
            alarms.clear(code::ARCHIVE, OVERDUE_ALARM);
        }
        backlog.last_scan = Some(Instant::now());
        let retry_in = if backlog.pending.is_empty() { next_due } else { Some(INTERVAL) };
        Ok(Batch { next_fetch_in: retry_in, ..fetch.batch(jobs) })
    }

    async fn run(&self, job: &Job, _: &Attempt) -> Result<Outcome, Failure> {
        let Ok(id) = job.item.parse() else {
            return Ok(Outcome::Obsolete);
        };
        match self.next_step(id) {
            Step::Upload(row) => self.upload(&row).await?,
            Step::Release(object) => drop(self.archive.get(&object).await.map_err(classify)?),
            Step::Wait | Step::Done => return Ok(Outcome::Obsolete),
        }
        self.store.remove(id);
        let copies = vec![AudioReplica { recording: id, samples: None }];
        self.commit(Command::RecordingCopies { node: self.node, copies }).await?;
        Ok(Outcome::Delivered)
    }

    async fn settle(&self, job: &Job, verdict: &Verdict) -> bool {
        if let Ok(id) = job.item.parse::<RecordingId>() {
            let mut backlog = self.backlog.lock().await;
            backlog.unfinished.remove(&id);
            if *verdict == Verdict::Done {
                // Another node may have taken over the upload; the next scan decides.
                backlog.pending.entry(id).or_insert_with(Instant::now);
            } else {
                backlog.pending.remove(&id);
            }
        }
        true
    }
}

impl Uploads {
    pub(super) fn new(context: Arc<NodeContext>, archive: Arc<Archive>, data: &Path) -> Self {
        Self {
            node: NodeId(context.cluster.node()),
            context,
            archive,
            store: Store::new(data),
            backlog: Mutex::default(),
        }
    }

    fn is_enabled(&self) -> bool {
        let state = self.context.state.read();
        state.has_level(2) && state.nodes.get(&self.node).is_some_and(NodeRow::is_serving)
    }

    /// The time until a recording dated `at` is old enough.
    fn due_in(&self, at: TimeMs) -> Duration {
        let due = at.plus(SETTLED_MS.max(self.archive.after_days * DAY_MS));
        Duration::from_millis(due.since(self.context.now()))
    }

    /// Adds due recordings to the backlog, in id (creation) order. Returns the time until the next one is due.
    async fn scan(&self, backlog: &mut Backlog) -> Option<Duration> {
        while backlog.pending.len() < PENDING_MAX {
            let page = self.context.cluster.rows().scan(Table::Recording, &[], backlog.cursor.as_deref(), PAGE);
            if page.is_empty() {
                return None;
            }
            for (key, value) in page {
                if let Some(row) = decode_row::<RecordingRow>(&value).filter(|row| !row.is_message) {
                    let began_at = self.context.state.read().written_at(Some(row.id.0), row.started_at);
                    let wait = self.due_in(began_at);
                    if !wait.is_zero() {
                        return Some(wait);
                    }
                    if row.archived().is_none() || self.has_copy(&row) {
                        backlog.pending.insert(row.id, Instant::now());
                    }
                }
                backlog.cursor = Some(key);
            }
            yield_now().await;
        }
        Some(INTERVAL)
    }

    fn has_copy(&self, row: &RecordingRow) -> bool {
        row.replicas.contains(&self.node) || self.store.file_size(row.id).is_some()
    }

    fn next_step(&self, id: RecordingId) -> Step {
        let Some(row) = self.context.recordings().row(id) else {
            return Step::Done;
        };
        match row.archived() {
            Some(object) if self.has_copy(&row) => return Step::Release(object.clone()),
            Some(_) => return Step::Done,
            None => {}
        }
        let Some(end) = row.ended_at.filter(|end| self.due_in(*end).is_zero()) else {
            return Step::Wait;
        };
        if self.uploader(&row, end) == Some(self.node) {
            return Step::Upload(Box::new(row));
        }
        let is_empty = self.context.state.read().replica_nodes(&row).is_empty() && !self.has_copy(&row);
        if is_empty && self.context.now().since(end) >= limits::RECORDING_REPLICATION_GRACE_MS {
            Step::Done
        } else {
            Step::Wait
        }
    }

    /// Chooses the node that uploads the recording. Returns `None` while a node that failed during the call is still
    /// down, because it may hold audio that no other node has.
    fn uploader(&self, row: &RecordingRow, end: TimeMs) -> Option<NodeId> {
        let state = self.context.state.read();
        let during = row.started_at..=end.plus(SETTLED_MS);
        if state.nodes.values().any(|node| !node.up && !node.witness && during.contains(&node.since)) {
            return None;
        }
        let mut holders = row.replicas.iter().copied();
        holders.find(|node| state.nodes.get(node).is_some_and(NodeRow::is_serving))
    }

    /// Uploads a recording, reads it back, and commits the object as verified.
    async fn upload(&self, row: &RecordingRow) -> Result<(), Failure> {
        let layout = Layout::find(&self.context.cluster, row.id).await;
        if layout.chunks.iter().map(|part| part.samples).sum::<u64>() < row.samples {
            return Err(Failure::temporary("part of the audio is not on any reachable node"));
        }
        // An earlier upload may have succeeded although its response was lost. Check first, because Object Lock would
        // make a duplicate undeletable.
        if let Some(object) = row.archive.as_ref().filter(|object| object.samples == layout.samples) {
            match self.archive.get(object).await.map_err(classify) {
                Ok(_) => return self.commit_object(row.id, object, true).await,
                Err(failure) if failure.retry_after.is_some() => return Err(failure),
                // Without `s3:ListBucket`, S3 answers 403 for a missing object, so any other error leads to a new
                // upload.
                Err(_) => {}
            }
        }
        let (object, content) = self.prepare(row, &layout).await?;
        let stored = async {
            self.archive.put(&object.name, content).await?;
            self.archive.get(&object).await.map(drop)
        };
        match stored.await {
            Err(error) if self.context.recordings().row(row.id).is_some() => Err(classify(error)),
            // For a recording that was deleted meanwhile, this renews the tombstone.
            stored => self.commit_object(row.id, &object, stored.is_ok()).await.and(stored.map_err(classify)),
        }
    }

    /// Encodes the recording, and commits the object's name before the upload. A name is never committed a second time,
    /// because it may have a tombstone by then.
    async fn prepare(&self, row: &RecordingRow, layout: &Layout) -> Result<(ArchiveObject, Vec<u8>), Failure> {
        let announced = row.archive.as_ref().map(|object| &object.name);
        let serial = match self.backlog.lock().await.unfinished.get(&row.id) {
            Some((name, serial)) if announced == Some(name) => *serial,
            Some(_) | None => rand::random(),
        };
        let content = opus::encode_file(&self.context.recordings(), row.id, layout, serial).await;
        let content = content.map_err(|error| Failure::temporary(error.to_string()))?;
        let object = archive_object(row, layout, &content);
        if announced != Some(&object.name) {
            self.commit_object(row.id, &object, false).await?;
            self.backlog.lock().await.unfinished.insert(row.id, (object.name.clone(), serial));
        }
        Ok((object, content))
    }

    async fn commit_object(
        &self,
        recording: RecordingId,
        object: &ArchiveObject,
        is_verified: bool,
    ) -> Result<(), Failure> {
        let object = ArchiveObject { is_verified, ..object.clone() };
        self.commit(Command::RecordingArchived { recording, object }).await
    }

    async fn commit(&self, command: Command) -> Result<(), Failure> {
        match self.context.commands.propose(&command, limits::COMMIT_DEADLINE).await {
            Ok(Reply::Done) => Ok(()),
            Ok(_) => Err(Failure::temporary("the recording was deleted, or uploaded by another node")),
            Err(error) => Err(Failure::temporary(format!("cannot commit: {error}"))),
        }
    }
}

fn archive_object(row: &RecordingRow, layout: &Layout, content: &[u8]) -> ArchiveObject {
    let checksum = blake3::hash(content).to_hex().to_string();
    let gaps = layout.gaps.iter().map(|gap| ArchivedGap {
        offset: gap.offset,
        samples: gap.samples,
        is_failover: gap.reason == GapReason::Failover,
    });
    ArchiveObject {
        name: format!("{:.10}/{}-{checksum:.12}.opus", row.started_at.rfc3339(), row.id),
        blake3: checksum,
        bytes: content.len() as u64,
        samples: layout.samples,
        gaps: gaps.collect(),
        is_verified: false,
    }
}
