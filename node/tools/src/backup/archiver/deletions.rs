//! Deletes the archived objects of deleted recordings. Runs on the leader. An object's tombstone is kept until all
//! versions of the object are deleted.
//!
//! S3 Object Lock can block the deletion of any number of objects for years. This module tracks their retries itself,
//! so that they neither occupy the job runner's slots nor exhaust its retry limit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strowger_background::jobs::{Attempt, Batch, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict, commit};
use strowger_model::command::Command;
use strowger_model::operations::job::{DELETIONS_TARGET, QueueId};
use strowger_model::ports::Table;
use strowger_platform::external_error::Backoff;
use strowger_platform::object_store::{self, LOCKED};
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;

use super::REMEDY;

const LOCKED_ALARM: &str = "deletions locked";
/// Backoff between attempts to delete a locked object.
const LOCKED_BACKOFF: Backoff = Backoff::from_secs(2, 6 * 3_600);
const PAGE: usize = 256;
const PAGE_INTERVAL: Duration = Duration::from_secs(1);
const CONCURRENCY: usize = 4;

pub(super) struct Deletions {
    context: Arc<NodeContext>,
    sweep: Mutex<Sweep>,
}

/// The state of the repeating scan of the tombstone table.
#[derive(Default)]
struct Sweep {
    cursor: Option<Vec<u8>>,
    /// For each locked object, the number of deletion attempts and the time of the next one.
    locked: BTreeMap<String, (u32, Instant)>,
    /// The log index of the last manual retry, which makes all locked objects due.
    probe_index: u64,
}

impl Queue for Deletions {
    fn spec(&self) -> Spec {
        Spec {
            concurrency: CONCURRENCY,
            ..Spec::new(JobKind::Archive, DELETIONS_TARGET, "recording archive: cannot delete", REMEDY)
        }
    }

    async fn fetch(&self, fetch: Fetch<'_>) -> Result<Batch, Failure> {
        let (rows, now) = (self.context.cluster.rows(), Instant::now());
        let id = QueueId::new(JobKind::Archive, DELETIONS_TARGET);
        let probe_index = self.context.state.read().job_queues.get(&id).map_or(0, |row| row.probe_index);
        let mut sweep = self.sweep.lock();
        if probe_index > sweep.probe_index {
            sweep.probe_index = probe_index;
            sweep.locked.values_mut().for_each(|(_, due)| *due = now);
        }
        let page = rows.scan(Table::Tombstone, &[], sweep.cursor.as_deref(), PAGE);
        let is_idle = page.is_empty() && sweep.cursor.is_none();
        if is_idle {
            sweep.locked.clear();
        }
        if sweep.locked.is_empty() {
            self.context.alarms.clear(code::ARCHIVE, LOCKED_ALARM);
        }
        sweep.cursor = page.get(PAGE - 1).map(|(key, _)| key.clone());
        let names = page.iter().filter_map(|(key, _)| str::from_utf8(key).ok());
        let jobs = names
            .filter(|name| sweep.locked.get(*name).is_none_or(|(_, due)| *due <= now))
            .map(Job::for_deletion)
            // Skip items that have a job row: the runner loads pending ones itself, and dead-lettered ones must not be
            // requeued just because their tombstone remains.
            .filter(|job| !fetch.contains(&job.item) && id.row(&*rows, &job.item).is_none());
        let mut batch = fetch.batch(jobs);
        batch.next_fetch_in = (!is_idle).then_some(PAGE_INTERVAL);
        Ok(batch)
    }

    async fn run(&self, job: &Job, _: &Attempt) -> Result<Outcome, Failure> {
        let name = job.entity.as_str();
        if !self.has_tombstone(name) {
            return Ok(Outcome::Obsolete);
        }
        let archive =
            self.context.archive.get().ok_or_else(|| Failure::provider("the node file has no [archive] section"))?;
        match archive.delete(name).await {
            Ok(()) => {}
            Err(error) if error.kind() == LOCKED => {
                self.defer(name, &error);
                return Ok(Outcome::Obsolete);
            }
            Err(error) => return Err(object_store::classify(error)),
        }
        if !commit(&self.context, &Command::ArchivePurged(vec![name.to_owned()])).await {
            return Err(Failure::temporary("cannot commit the deletion"));
        }
        Ok(Outcome::Delivered)
    }

    async fn settle(&self, job: &Job, _: &Verdict) -> bool {
        let name = job.entity.as_str();
        if !self.has_tombstone(name) {
            self.sweep.lock().locked.remove(name);
        }
        true
    }
}

impl Deletions {
    pub(super) fn new(context: Arc<NodeContext>) -> Self {
        Self { context, sweep: Mutex::default() }
    }

    fn has_tombstone(&self, name: &str) -> bool {
        self.context.cluster.rows().get(Table::Tombstone, name.as_bytes()).is_some()
    }

    fn defer(&self, name: &str, error: &std::io::Error) {
        let locked = &mut self.sweep.lock().locked;
        let attempts = locked.get(name).map_or(0, |(attempts, _)| *attempts);
        locked.insert(name.to_owned(), (attempts + 1, Instant::now() + LOCKED_BACKOFF.delay(attempts)));
        let message = format!("recording archive: cannot delete {} of its files: {error}", locked.len());
        let next = "check the bucket's Object Lock and s3:DeleteObjectVersion; deletion is retried";
        self.context.alarms.warning(code::ARCHIVE, LOCKED_ALARM, message, next);
    }
}

impl Drop for Deletions {
    fn drop(&mut self) {
        self.context.alarms.clear(code::ARCHIVE, LOCKED_ALARM);
    }
}
