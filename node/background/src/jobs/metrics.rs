//! Counters of the queues that have run in this process.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use strowger_model::operations::job::QueueId;

use crate::jobs::{Failure, Outcome, Scope};

static QUEUES: Mutex<BTreeMap<QueueId, QueueMetrics>> = Mutex::new(BTreeMap::new());

#[derive(Clone, Debug, Default)]
pub struct QueueMetrics {
    /// Attempts, by result.
    pub attempts: BTreeMap<&'static str, u64>,
    /// The jobs in its window.
    pub pending: u64,
    /// Whether its breaker is open.
    pub is_open: bool,
}

pub fn snapshot() -> BTreeMap<QueueId, QueueMetrics> {
    QUEUES.lock().clone()
}

pub(crate) fn update(id: &QueueId, change: impl FnOnce(&mut QueueMetrics)) {
    change(QUEUES.lock().entry(id.clone()).or_default());
}

pub(crate) fn count(id: &QueueId, result: &Result<Outcome, Failure>) {
    let label = match result.as_ref().map_err(|failure| failure.scope) {
        Ok(Outcome::Obsolete | Outcome::Postponed(_)) => return,
        Ok(Outcome::Delivered | Outcome::Unconfirmed) => "delivered",
        Err(Scope::Permanent) => "permanent",
        Err(Scope::Temporary) => "temporary",
        Err(Scope::Provider) => "provider",
        Err(Scope::Unclassified | Scope::UnclassifiedTemporary) => "unclassified",
        Err(Scope::UnknownOutcome) => "unknown",
    };
    update(id, |queue| *queue.attempts.entry(label).or_default() += 1);
}
