//! Ships the Raft log to the archive, and decides which node is the writer.
//!
//! The head object records the current writer. The writer need not be the Raft leader, because the leader may run an
//! older release or be unable to reach the storage.
//!
//! Each interval, the writer uploads the new committed entries, and then a new head. The leader takes over from a
//! writer that is down, and any node does when the head stalls for two intervals.
//!
//! The backup never holds back log compaction, because an outage of the storage would then fill the disks. Instead, 8
//! MB of new entries trigger an early upload, and the purge after an erasure waits up to a minute.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_cluster::Cluster;
use strowger_cluster::online_copy::CopyPosition;
use strowger_model::encoding::encode;
use strowger_model::ids::NodeId;
use strowger_model::limits::DAY_MS;
use strowger_platform::continuous_backup::{Progress, Settings};
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::catalog::Segment;
use super::head::{Base, Checkpoint, FORMAT, Head};
use super::monitor::{self, Samples};
use super::repository::{ArchiveOwner, Repository, is_damage};
use super::{attachments, audio, base};
use crate::backup::encryption::BackupKey;
use crate::backup::limits;

/// The pause between rounds while there is no recovery window.
const STARTUP_INTERVAL: Duration = Duration::from_secs(1);

/// Runs on every node that has a `[backup]` section, until it is fenced.
pub async fn run(context: Arc<NodeContext>, settings: Settings) {
    let archive = Repository::new(settings.backend.clone(), &BackupKey::from_vault(&context.vault));
    let interval = settings.interval;
    context.continuous_backup.send_modify(|progress| {
        progress.get_or_insert(Progress { confirmed: Instant::now(), index: 0, window: None });
    });
    let mut writer = Writer {
        context: Arc::clone(&context),
        archive,
        settings,
        samples: Samples::default(),
        seen: (None, Instant::now()),
        jobs: None,
        is_owner_recorded: false,
    };
    let failure = watch::Sender::new(None);
    let rounds = async {
        loop {
            let (started, written) = (tokio::time::Instant::now(), context.cluster.log_bytes_written());
            let result = writer.round().await;
            let has_window = writer.seen.0.as_ref().and_then(Head::window_start).is_some();
            let pause = if has_window || result.is_err() { interval } else { STARTUP_INTERVAL };
            failure.send_replace(result.err().map(|error| error.to_string()));
            // A bulk import can fill the log and trigger a purge within one interval, so start the next round early if
            // the log grows fast.
            let is_large = || context.cluster.log_bytes_written() - written >= limits::PART_BYTES as u64;
            let _ = tokio::time::timeout_at(started + pause, context.cluster.wait_until(is_large)).await;
        }
    };
    tokio::select! {
        () = rounds => {}
        () = monitor::run(&context, interval, &failure) => {}
    }
}

struct Writer {
    context: Arc<NodeContext>,
    archive: Repository,
    settings: Settings,
    samples: Samples,
    /// The archived head, and when it last changed.
    seen: (Option<Head>, Instant),
    /// Present while this node is the writer.
    jobs: Option<Jobs>,
    is_owner_recorded: bool,
}

/// The writer's slow work, which must not delay the log. Dropping it aborts the tasks.
#[derive(Default)]
struct Jobs {
    audio: JoinSet<()>,
    maintenance: JoinSet<Option<Base>>,
    /// When maintenance last ended.
    maintained_at: Option<Instant>,
    /// A base backup that is not in the head yet.
    completed: Option<Base>,
}

impl Writer {
    async fn round(&mut self) -> io::Result<()> {
        let archived_head = match self.archive.run(|archive| archive.head(None)).await {
            Ok(head) => Some(head),
            Err(error) if is_damage(&error) => None,
            Err(error) => return Err(error),
        };
        let context = Arc::clone(&self.context);
        let cluster = &context.cluster;
        // Collected first, so that a completed base backup is never ahead of the checkpoint.
        self.collect_jobs();
        let (now, stats) = (context.now(), cluster.stats());
        let is_current = cluster.lease_valid() && stats.applied >= stats.last_log;
        let point = Checkpoint::from_meta(&context.state.read().meta);
        // Wait until the entry is fully applied, so that the state left by a half-applied entry never becomes a
        // checkpoint.
        if point.index == 0 || !cluster.wait_applied(point.index).await {
            return Ok(());
        }
        self.samples.add(point.index);
        let has_forked = archived_head.as_ref().map_or(Ok(false), |head| self.has_forked(head, point))?;
        self.observe(archived_head.clone(), has_forked);
        let is_writer = archived_head.as_ref().is_some_and(|head| head.writer == cluster.node());
        if !is_writer {
            self.resign();
            if !self.may_take_over(point)? {
                return Ok(());
            }
        }
        if !self.is_owner_recorded || archived_head.is_none() {
            let lineage = context.state.read().meta.lineage.clone();
            let owner = ArchiveOwner { cluster: cluster.cluster_id().to_string(), lineage };
            self.archive.run(move |archive| archive.put_owner(&owner)).await?;
            self.is_owner_recorded = true;
        }
        let mut head = match archived_head {
            Some(head) if !has_forked => head,
            ended => self.begin_timeline(ended, point).await?,
        };
        // A writer without quorum still ships its remaining entries. It then stops updating the head, so that another
        // node takes over.
        if point.index < head.point.index || point.index == head.point.index && !is_current && head.serial > 0 {
            return Ok(());
        }
        let is_confirmed = is_writer && head.serial > 0;
        head.until = if is_current { now.max(point.at) } else { point.at };
        let head = self.publish(head, point).await?;
        // If two nodes take over concurrently, only one reads back its own head in the next round.
        if is_confirmed {
            self.start_jobs(&head);
        }
        self.observe(Some(head), false);
        Ok(())
    }

    fn observe(&mut self, head: Option<Head>, has_forked: bool) {
        self.samples.confirm(&self.context, head.as_ref().filter(|_| !has_forked));
        if head != self.seen.0 {
            self.seen = (head, Instant::now());
        }
    }

    /// True if the head has not changed for about this many intervals.
    fn is_stalled(&self, intervals: u32) -> bool {
        self.seen.1.elapsed() + self.settings.interval / 2 >= intervals * self.settings.interval
    }

    fn may_take_over(&self, point: Checkpoint) -> io::Result<bool> {
        let cluster = &self.context.cluster;
        let is_up = |head: &Head| self.context.state.read().nodes.get(&NodeId(head.writer)).is_some_and(|node| node.up);
        let head = self.seen.0.as_ref();
        let is_due = self.is_stalled(2) || cluster.is_caught_up_leader() && !head.is_some_and(is_up);
        if !is_due || !cluster.lease_valid() {
            return Ok(false);
        }
        // Another node may still have the entries that this one has purged.
        match head.filter(|head| head.point.index < point.index) {
            Some(head) => Ok(entry_id(cluster, head.point.index + 1)?.is_some() || self.is_stalled(3)),
            None => Ok(true),
        }
    }

    /// True if the archive has entries that the cluster has lost, as after `recover --force` on a lagging node.
    fn has_forked(&self, head: &Head, point: Checkpoint) -> io::Result<bool> {
        let cluster = &self.context.cluster;
        if cluster.was_skipped(head.point.index).map_err(io::Error::other)? {
            return Ok(point.index > head.point.index);
        }
        if point.index < head.point.index {
            return Ok(cluster.is_caught_up_leader()
                && cluster.lease_valid()
                && cluster.stats().last_log < head.point.index);
        }
        let ids = entry_id(cluster, head.point.index)?.zip(head.entry);
        Ok(ids.is_some_and(|(ours, archived)| ours != archived))
    }

    /// Starts a new timeline, leaving the objects of earlier timelines untouched.
    async fn begin_timeline(&mut self, ended: Option<Head>, point: Checkpoint) -> io::Result<Head> {
        self.resign();
        let earlier = self.archive.run(move |archive| {
            ended.map_or(Ok(()), |head| archive.save_timeline(&head))?;
            archive.timelines()
        });
        let timeline = earlier.await?.last().map_or(1, |last| last + 1);
        tracing::info!(timeline, archive = self.archive.location(), "continuous backup started a new timeline");
        Ok(Head {
            format: FORMAT,
            cluster: self.context.cluster.cluster_id().to_string(),
            name: self.context.cluster.name().to_owned(),
            timeline,
            point,
            ..Head::default()
        })
    }

    /// Uploads the log up to `point`, and then the head.
    async fn publish(&mut self, mut head: Head, point: Checkpoint) -> io::Result<Head> {
        let bases = head.bases.clone();
        head.writer = self.context.cluster.node();
        head.serial += 1;
        let retention_now = {
            let state = self.context.state.read();
            let site = state.first_site();
            head.timezone = site.map(|row| row.site.timezone.clone()).unwrap_or_default();
            state.retention_now()
        };
        if let Some(jobs) = &self.jobs {
            head.running_ms += u64::try_from(self.seen.1.elapsed().as_millis()).unwrap_or(0);
            let completed = jobs.completed.clone().filter(|new| bases.iter().all(|known| known.id != new.id));
            let running_ms = head.running_ms;
            head.bases.extend(completed.map(|base| Base { running_ms, retention_at: retention_now, ..base }));
        }
        head.expire(retention_now, self.settings.retain_days * DAY_MS);
        let context = Arc::clone(&self.context);
        let publishing = self.archive.run(move |archive| {
            ship(&context, &archive.timeline(head.timeline), &mut head, point)?;
            if head.bases != bases {
                archive.save_timeline(&head)?;
            }
            archive.put("head", &encode(&head))?;
            Ok(head)
        });
        let head = publishing.await?;
        if let Some(jobs) = &mut self.jobs {
            jobs.completed = None;
        }
        Ok(head)
    }

    fn collect_jobs(&mut self) {
        let Some(jobs) = &mut self.jobs else { return };
        let audio = jobs.audio.try_join_next().map(|ended| ended.map(|()| None));
        match audio.or_else(|| jobs.maintenance.try_join_next()) {
            Some(Ok(completed)) => (jobs.completed, jobs.maintained_at) = (completed, Some(Instant::now())),
            // The supervisor raises the alarm, and restarts the writer.
            Some(Err(error)) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Some(Err(_)) | None => {}
        }
    }

    fn start_jobs(&mut self, head: &Head) {
        let (timeline, interval) = (self.archive.timeline(head.timeline), self.settings.interval);
        let jobs = self.jobs.get_or_insert_default();
        if jobs.audio.is_empty() {
            jobs.audio.spawn(audio::run(Arc::clone(&self.context), timeline.clone(), interval));
        }
        let is_due = base::is_due(head, self.context.cluster.build(), &self.context.state.read());
        let pause = if is_due { interval } else { limits::AUDIT_INTERVALS * interval };
        if jobs.maintenance.is_empty() && jobs.maintained_at.is_none_or(|at| at.elapsed() >= pause) {
            jobs.maintenance.spawn(base::maintain(Arc::clone(&self.context), timeline, head.clone(), is_due));
        }
    }

    /// Aborts the jobs and clears their alarms. The next writer raises them again if they still apply.
    fn resign(&mut self) {
        self.jobs = None;
        self.context.alarms.clear(code::BACKUP_LAGS, audio::ALARM);
        for key in base::ALARMS {
            self.context.alarms.clear(code::BACKUP_ARCHIVE_DAMAGED, key);
        }
    }
}

fn entry_id(cluster: &Cluster, index: u64) -> io::Result<Option<CopyPosition>> {
    let entry = cluster.read_log(index, index, 0).map_err(io::Error::other)?;
    Ok(entry.map(|(_, id)| id))
}

/// Uploads the entries between the head and `point`, and moves the head there.
fn ship(context: &NodeContext, timeline: &Repository, head: &mut Head, point: Checkpoint) -> io::Result<()> {
    let (cluster, mut first) = (&context.cluster, head.point.index + 1);
    while first <= point.index {
        let read = cluster.read_log(first, point.index, limits::PART_BYTES).map_err(io::Error::other)?;
        let Some((entries, reached)) = read else {
            tracing::warn!(from = %head.point.at, "log entries were purged before continuous backup archived them; taking a new base backup");
            head.gaps.push((head.point.index + 1, point.index));
            break;
        };
        let end = match reached.index {
            index if index == point.index => point,
            index => Checkpoint { index, ..Checkpoint::default() },
        };
        attachments::archive_logged(context, timeline, &entries)?;
        timeline.put(&Segment { first, end }.name(), &encode(&entries))?;
        first = reached.index + 1;
    }
    head.point = point;
    head.entry = entry_id(cluster, point.index)?;
    Ok(())
}
