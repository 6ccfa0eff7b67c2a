//! Duties that one node carries out for all: reports that are written, and events that are sent to
//! other programs. The state notes how far each has come, so that another node can go on.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::{NodeId, ReportName, TenantId, WebhookName};
use crate::site::Site;

/// Such a duty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Duty")]
pub enum ClusterJob {
    /// Writing a report of the site.
    Report(ReportName),
    /// Sending events to an address of the site.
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

/// How far a duty has come.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ProgressRow")]
pub struct JobCursor {
    pub tenant: TenantId,
    pub duty: ClusterJob,
    /// Of a report: the end of the last period, ms since 1970. Of a webhook: the log index of the
    /// last event that needs no more sending.
    pub done: u64,
    /// Of a webhook: the place of that event within its entry.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub part: u32,
    /// The node that has brought it so far; 0 if none has done anything yet.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub node: NodeId,
}

impl JobCursor {
    pub fn key(&self) -> (TenantId, ClusterJob) {
        (self.tenant.clone(), self.duty.clone())
    }
}

pub fn site_jobs(site: &Site) -> impl Iterator<Item = ClusterJob> {
    let reports = site.reports.keys().cloned().map(ClusterJob::Report);
    let webhooks = site.webhooks.keys().cloned().map(ClusterJob::Webhook);
    reports.chain(webhooks)
}
