//! Local copies of the dashboard, agents and calls, updated from `GET /v1/live`.
//!
//! They are updated on the request threads, so that parsing and merging never delay user input.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use strowger_api::{Agent, Call, DashboardQueue, LiveChanges, ops};

use super::model::{Topic, TopicResponse};
use super::scheduler::FetchRequest;
use crate::client::Client;
use crate::error::Failure;
use crate::limits;

/// The mirrored lists.
#[derive(Default)]
pub struct Mirrors {
    dashboard: Mutex<Mirror>,
    agents: Mutex<Mirror>,
    calls: Mutex<Mirror>,
}

impl Mirrors {
    /// Updates a list incrementally; `None` if the topic needs a full fetch.
    pub fn fetch(&self, client: &Client, request: &FetchRequest) -> Option<Result<TopicResponse, Failure>> {
        let (list, mirror) = match request.topic {
            Topic::Dashboard => ("board", &self.dashboard),
            Topic::Agents => ("agents", &self.agents),
            Topic::Calls => ("calls", &self.calls),
            _ => return None,
        };
        let mut mirror = mirror.lock().unwrap_or_else(PoisonError::into_inner);
        if mirror.refused_at.is_some_and(|at| at.elapsed() < limits::VERY_SLOW_POLL_INTERVAL) {
            return None;
        }
        let mut path = ops::live().param("list", list).param("since", &mirror.cursor).to_string();
        if let Some((_, query)) = request.path.split_once('?') {
            path.extend(["&", query]);
        }
        // A full list needs a longer timeout: on a slow link or a busy node, it would never arrive within the failover
        // timeout. Dashboard requests keep the short timeout, so that a failed node is still detected.
        let client = match mirror.is_current || request.topic == Topic::Dashboard {
            true => client.clone(),
            false => client.clone().with_read_timeout(limits::LONG_TIMEOUT),
        };
        mirror.is_current = false;
        match client.with_local_reads().get(&path) {
            // Agent tokens may not use this endpoint, and nodes of the previous release lack it. Fall back to full
            // fetches.
            Err(failure) if matches!(failure.status(), Some(403 | 404)) => {
                mirror.refused_at = Some(Instant::now());
                None
            }
            response => Some(response.map(|changes| mirror.apply(request.topic, changes))),
        }
    }
}

/// One mirrored list; only the map for its topic is populated.
#[derive(Default)]
struct Mirror {
    cursor: String,
    /// The last request succeeded, so the next response should be small.
    is_current: bool,
    refused_at: Option<Instant>,
    queues: BTreeMap<String, DashboardQueue>,
    agents: BTreeMap<String, Agent>,
    calls: BTreeMap<String, Call>,
}

impl Mirror {
    fn apply(&mut self, topic: Topic, changes: LiveChanges) -> TopicResponse {
        if changes.is_full {
            *self = Self::default();
        }
        (self.cursor, self.is_current) = (changes.cursor, true);
        for row in &changes.removed {
            self.queues.remove(&row.id);
            self.agents.remove(&row.id);
            self.calls.remove(&row.id);
        }
        self.queues.extend(changes.queues.into_iter().map(|row| (row.name.clone(), row)));
        self.agents.extend(changes.agents.into_iter().map(|row| (row.id.clone(), row)));
        self.calls.extend(changes.calls.into_iter().map(|row| (row.id.to_string(), row)));
        let response = match topic {
            Topic::Agents => TopicResponse::Agents(self.agents.values().cloned().collect()),
            Topic::Calls => TopicResponse::Calls(self.calls.values().cloned().collect()),
            _ => {
                let ranked: BTreeMap<u32, &DashboardQueue> =
                    changes.ranks.into_iter().zip(self.queues.values()).collect();
                let mut dashboard = changes.dashboard.unwrap_or_default();
                dashboard.queues = ranked.into_values().cloned().collect();
                TopicResponse::Dashboard(Box::new(dashboard))
            }
        };
        match changes.age_ms {
            0 => response,
            age_ms => TopicResponse::Aged(Box::new(response), Duration::from_millis(age_ms)),
        }
    }
}

#[cfg(test)]
mod tests {
    use strowger_api::RemovedRow;

    use super::*;

    #[test]
    fn changes_are_merged_and_a_full_list_replaces_the_copy() {
        let mut mirror = Mirror::default();
        let mut apply = |is_full, changed: &[(&str, u64)], removed: &[&str], ranks: &[u32]| {
            let queues = changed.iter().map(|&(name, waiting)| DashboardQueue {
                name: name.to_owned(),
                waiting,
                ..DashboardQueue::default()
            });
            let changes = LiveChanges {
                is_full,
                queues: queues.collect(),
                removed: removed.iter().map(|&id| RemovedRow { id: id.to_owned() }).collect(),
                ranks: ranks.to_vec(),
                ..LiveChanges::default()
            };
            let TopicResponse::Dashboard(dashboard) = mirror.apply(Topic::Dashboard, changes) else {
                panic!("not a dashboard")
            };
            dashboard.queues.iter().map(|queue| format!("{}{}", queue.name, queue.waiting)).collect::<Vec<_>>()
        };
        assert_eq!(apply(true, &[("a", 1), ("b", 0), ("c", 2)], &[], &[1, 2, 0]), ["c2", "a1", "b0"]);
        assert_eq!(apply(false, &[("b", 5)], &["c"], &[1, 0]), ["b5", "a1"]);
        assert_eq!(apply(true, &[("d", 0)], &[], &[0]), ["d0"]);
    }
}
