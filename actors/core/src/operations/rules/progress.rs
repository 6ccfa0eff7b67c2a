//! How far the duties have come that one node carries out for all.

use crate::cluster::rules::nodes::RemovalMode;
use crate::ids::{NodeId, TenantId};
use crate::operations::event::Value;
use crate::operations::job::{JobKind, JobRow, QueueId};
use crate::operations::progress::{ClusterJob, JobCursor};
use crate::ports::Rows;
use crate::site::Site;
use crate::state::State;
use crate::state::command::{Rejection, Reply};
use crate::state::engine::store::webhook_secret;
use crate::time::TimeMs;

/// The duties that a site gives the cluster.
pub(crate) fn site_jobs(site: &Site) -> impl Iterator<Item = ClusterJob> {
    let reports = site.reports.keys().cloned().map(ClusterJob::Report);
    let webhooks = site.webhooks.keys().cloned().map(ClusterJob::Webhook);
    reports.chain(webhooks)
}

impl State {
    /// A duty has come further. One that the site does not have any more is refused, and progress never
    /// goes back: the node that reports it may not lead any more.
    pub(crate) fn advance_job(&mut self, rows: &dyn Rows, row: JobCursor) -> Reply {
        let site = self.site(&row.tenant);
        if !site.is_some_and(|site| site_jobs(site).any(|duty| duty == row.duty)) {
            return Reply::Refused(Rejection::NotFound(format!("duty {}", row.duty)));
        }
        let before = self.progress.get(&row.key());
        let advances =
            before.is_none_or(|before| (before.done, before.part) < (row.done, row.part));
        // The cursor also passes dead letters, which are written later or never. Only level 3 has job rows.
        if let ClusterJob::Report(name) = &row.duty
            && QueueId::new(JobKind::Report, name.as_str())
                .row(rows, &format!("{:013}", row.done))
                .map_or(advances, |job| job.status.state.is_open())
        {
            let fields = [
                ("until", Value::from(TimeMs(row.done).rfc3339())),
                ("node", row.node.to_string().into()),
            ];
            self.event("report.written", name, fields);
        }
        if advances {
            self.progress.insert(row);
        }
        Reply::Done
    }

    /// True for a report period that the cursor has passed, so that only its row remembers it.
    pub(crate) fn is_overtaken_report(&self, row: &JobRow) -> bool {
        let report = ClusterJob::Report(row.queue.target.as_str().into());
        let end: u64 = row.status.job.item.parse().unwrap_or(u64::MAX);
        row.queue.kind == JobKind::Report
            && self
                .progress
                .values()
                .any(|cursor| cursor.duty == report && cursor.done >= end)
    }

    /// A site is put in force. New duties begin now: no report covers the time before, and no event of
    /// the past is sent. The secrets of webhooks leave with them.
    pub(crate) fn reconcile_jobs(
        &mut self,
        before: Option<&Site>,
        site: &Site,
        leaving: RemovalMode,
    ) {
        let tenant = &site.tenant;
        let left = before.into_iter().flat_map(|before| before.webhooks.keys());
        let left = left.filter(|name| !site.webhooks.contains_key(name));
        for webhook in left.filter(|_| leaving == RemovalMode::Forgotten) {
            let secret = (tenant.clone(), webhook_secret(webhook));
            self.batch.secrets.push((secret, None));
        }
        let gone = self.progress.keys().filter(|(of, duty)| {
            let mut all = site_jobs(site);
            of == tenant && !all.any(|one| one == *duty)
        });
        let gone: Vec<(TenantId, ClusterJob)> = gone.cloned().collect();
        for key in gone {
            self.progress.remove(&key);
        }
        for duty in site_jobs(site) {
            let (done, part) = match &duty {
                ClusterJob::Report(_) => (self.meta.now.0, 0),
                ClusterJob::Webhook(_) => (self.meta.index, u32::MAX),
            };
            let row = JobCursor {
                tenant: tenant.clone(),
                duty,
                done,
                part,
                node: NodeId::default(),
            };
            if !self.progress.contains_key(&row.key()) {
                self.progress.insert(row);
            }
        }
    }

    /// The cluster was founded from a backup: its log counts anew, and no event from before is sent.
    pub(crate) fn reset_jobs_after_restore(&mut self) {
        let index = self.meta.index;
        let sends = |row: &JobCursor| matches!(row.duty, ClusterJob::Webhook(_));
        for row in self.progress.iter_mut_if(sends) {
            (row.done, row.part) = (index, u32::MAX);
        }
    }
}
