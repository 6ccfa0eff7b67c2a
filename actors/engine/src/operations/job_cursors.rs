//! Progress cursors of cluster jobs, which one node runs for the whole cluster.

use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::NodeId;
use strowger_model::keys::webhook_secret;
use strowger_model::operations::event::Value;
use strowger_model::operations::job::{JobKind, JobRow, QueueId};
use strowger_model::operations::job_cursor::{ClusterJob, JobCursor, site_jobs};
use strowger_model::ports::Rows;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;

use crate::Engine;
use crate::cluster::nodes::RemovalMode;

impl Engine {
    /// Advances a job's cursor. Jobs that are no longer configured are rejected. The cursor never moves backwards,
    /// because the reporting node may no longer be the leader.
    pub(crate) fn advance_job(&mut self, rows: &dyn Rows, row: JobCursor) -> Reply {
        let site = self.site(&row.tenant);
        if !site.is_some_and(|site| site_jobs(site).any(|job| job == row.job)) {
            return Reply::Refused(Rejection::NotFound(format!("duty {}", row.job)));
        }
        let before = self.state.progress.get(&row.key());
        let advances = before.is_none_or(|before| (before.done, before.part) < (row.done, row.part));
        // The cursor also advances past dead-lettered reports, which are written later or never, so check the job row
        // before emitting the event. Job rows exist only from feature level 3.
        if let ClusterJob::Report(name) = &row.job
            && QueueId::new(JobKind::Report, name.as_str())
                .row(rows, &format!("{:013}", row.done))
                .map_or(advances, |job| job.status.state.is_open())
        {
            let fields = [("until", Value::from(TimeMs(row.done).rfc3339())), ("node", row.node.to_string().into())];
            self.event("report.written", name, fields);
        }
        if advances {
            self.state.progress.insert(row);
        }
        Reply::Done
    }

    /// Whether the cursor has passed a report period, so that its row is the only record of it.
    pub(crate) fn is_report_behind_cursor(&self, row: &JobRow) -> bool {
        let report = ClusterJob::Report(row.queue.target.as_str().into());
        let end: u64 = row.status.job.item.parse().unwrap_or(u64::MAX);
        row.queue.kind == JobKind::Report
            && self.state.progress.values().any(|cursor| cursor.job == report && cursor.done >= end)
    }

    /// Reconciles the cursors with a newly applied site. New jobs start now, so no report covers earlier time and no
    /// past event is sent. Secrets of removed webhooks are deleted.
    pub(crate) fn reconcile_jobs(&mut self, before: Option<&Site>, site: &Site, removal: RemovalMode) {
        let tenant = &site.tenant;
        let removed = before.into_iter().flat_map(|before| before.webhooks.keys());
        let removed = removed.filter(|name| !site.webhooks.contains_key(name));
        for webhook in removed.filter(|_| removal == RemovalMode::Purge) {
            let secret = (tenant.clone(), webhook_secret(webhook));
            self.state.batch.secrets.push((secret, None));
        }
        self.state.progress.remove_if(|(cursor_tenant, cursor_job), _| {
            cursor_tenant == tenant && !site_jobs(site).any(|job| job == *cursor_job)
        });
        for job in site_jobs(site) {
            let (done, part) = match &job {
                ClusterJob::Report(_) => (self.state.meta.now.0, 0),
                ClusterJob::Webhook(_) => (self.state.meta.index, u32::MAX),
            };
            let row = JobCursor { tenant: tenant.clone(), job, done, part, node: NodeId::default() };
            if !self.state.progress.contains_key(&row.key()) {
                self.state.progress.insert(row);
            }
        }
    }

    /// Resets webhook cursors after a restore: the log index starts over, and no earlier event is sent.
    pub(crate) fn reset_jobs_after_restore(&mut self) {
        let index = self.state.meta.index;
        let is_webhook = |row: &JobCursor| matches!(row.job, ClusterJob::Webhook(_));
        for row in self.state.progress.iter_mut_if(is_webhook) {
            (row.done, row.part) = (index, u32::MAX);
        }
    }
}
