//! Cluster-wide jobs that run on one node: scheduled reports and webhook delivery. Their cursors are replicated, so
//! that another node can resume after a failover.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::{NodeId, ReportName, TenantId, WebhookName};
use crate::site::Site;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Duty")]
pub enum ClusterJob {
    /// Generates a scheduled report.
    Report(ReportName),
    /// Delivers events to a webhook.
    Webhook(WebhookName),
}

impl fmt::Display for ClusterJob {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Report(name) => write!(out, "report:{name}"),
            Self::Webhook(name) => write!(out, "webhook:{name}"),
        }
    }
}

/// A job's progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ProgressRow")]
pub struct JobCursor {
    pub tenant: TenantId,
    #[serde(rename = "duty")]
    pub job: ClusterJob,
    /// For a report, the end of the last completed period, in Unix ms. For a webhook, the log index of the last
    /// processed event.
    pub done: u64,
    /// For a webhook, that event's position within its log entry.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub part: u32,
    /// The node that last advanced the cursor; 0 if none has.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub node: NodeId,
}

impl JobCursor {
    pub fn key(&self) -> (TenantId, ClusterJob) {
        (self.tenant.clone(), self.job.clone())
    }
}

pub fn site_jobs(site: &Site) -> impl Iterator<Item = ClusterJob> {
    let reports = site.reports.keys().cloned().map(ClusterJob::Report);
    let webhooks = site.webhooks.keys().cloned().map(ClusterJob::Webhook);
    reports.chain(webhooks)
}
