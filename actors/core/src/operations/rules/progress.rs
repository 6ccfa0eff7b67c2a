//! How far the duties have come that one node carries out for all.

use crate::cluster::rules::nodes::RemovalMode;
use crate::ids::{NodeId, TenantId};
use crate::operations::event::Value;
use crate::operations::progress::{Duty, ProgressRow};
use crate::site::Site;
use crate::state::State;
use crate::state::command::{Refusal, Reply};
use crate::state::engine::store::webhook_secret;
use crate::time::TimeMs;

/// The duties that a site gives the cluster.
pub(crate) fn duties(site: &Site) -> impl Iterator<Item = Duty> {
    let reports = site.reports.keys().cloned().map(Duty::Report);
    let webhooks = site.webhooks.keys().cloned().map(Duty::Webhook);
    reports.chain(webhooks)
}

impl State {
    /// A duty has come further. One that the site does not have any more is refused, and progress never
    /// goes back: the node that reports it may not lead any more.
    pub(crate) fn duty_done(&mut self, row: ProgressRow) -> Reply {
        let site = self.site(&row.tenant);
        if !site.is_some_and(|site| duties(site).any(|duty| duty == row.duty)) {
            return Reply::Refused(Refusal::NotFound(format!("duty {}", row.duty)));
        }
        let before = self.progress.get(&row.key());
        if before.is_some_and(|before| (before.done, before.part) >= (row.done, row.part)) {
            return Reply::Done;
        }
        if let Duty::Report(name) = &row.duty {
            let fields = [
                ("until", Value::from(TimeMs(row.done).rfc3339())),
                ("node", row.node.to_string().into()),
            ];
            self.event("report.written", name, fields);
        }
        self.progress.insert(row);
        Reply::Done
    }

    /// A site is put in force. New duties begin now: no report covers the time before, and no event of
    /// the past is sent. The secrets of webhooks leave with them.
    pub(crate) fn site_duties(&mut self, before: Option<&Site>, site: &Site, leaving: RemovalMode) {
        let tenant = &site.tenant;
        let left = before.into_iter().flat_map(|before| before.webhooks.keys());
        let left = left.filter(|name| !site.webhooks.contains_key(name));
        for webhook in left.filter(|_| leaving == RemovalMode::Forgotten) {
            let secret = (tenant.clone(), webhook_secret(webhook));
            self.batch.secrets.push((secret, None));
        }
        let gone = self.progress.keys().filter(|(of, duty)| {
            let mut all = duties(site);
            of == tenant && !all.any(|one| one == *duty)
        });
        let gone: Vec<(TenantId, Duty)> = gone.cloned().collect();
        for key in gone {
            self.progress.remove(&key);
        }
        for duty in duties(site) {
            let (done, part) = match &duty {
                Duty::Report(_) => (self.meta.now.0, 0),
                Duty::Webhook(_) => (self.meta.index, u32::MAX),
            };
            let row = ProgressRow {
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
    pub(crate) fn refounded_duties(&mut self) {
        let index = self.meta.index;
        let sends = |row: &ProgressRow| matches!(row.duty, Duty::Webhook(_));
        for row in self.progress.iter_mut_if(sends) {
            (row.done, row.part) = (index, u32::MAX);
        }
    }
}
