//! The alarms of this node, replicated to all nodes.
//!
//! Any part of the daemon may raise and clear an alarm. Both are cheap, idempotent and non-blocking. [`run`] replicates
//! changes through the log, at most every two seconds. While nothing can be committed, only this node shows them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strowger_actors::command_client::CommandClient;
use strowger_model::command::Command;
use strowger_model::ids::NodeId;
use strowger_model::limits::NODE_ALARMS_MAX;
use strowger_model::operations::node_alarm::NodeAlarm;
pub use strowger_model::operations::node_alarm::Severity;
use strowger_model::time::TimeMs;
use strowger_state::SharedState;
use tokio::sync::Notify;

pub use crate::clock::wall;
use crate::operator_error::code;

/// Minimum time between reports, so that a flapping alarm does not flood the log.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// Minimum time before reporting a text-only change, such as the free space on a disk.
const TEXT_UPDATE_INTERVAL: Duration = Duration::from_secs(30);
/// How often the alarms are reconciled with the replicated state, in case a report was lost.
const RECONCILE_INTERVAL: Duration = Duration::from_secs(5);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of active alarms; further ones are dropped.
const ACTIVE_MAX: usize = 1_024;

type AlarmMap = BTreeMap<(&'static str, String), NodeAlarm>;

/// The active alarms of this node. Cheap to clone; clones share their state.
#[derive(Clone, Default)]
pub struct NodeAlarms(Arc<Inner>);

#[derive(Default)]
struct Inner {
    active: Mutex<AlarmMap>,
    changed: Notify,
}

impl NodeAlarms {
    /// Raises an alarm. `code` has a page in `docs/errors`, and `key` identifies the affected entity, such as an
    /// address, file or extension. Raising the same code and key again updates the text and keeps the start time.
    pub fn raise(
        &self,
        code: &'static str,
        key: impl Into<String>,
        severity: Severity,
        what: impl Into<String>,
        next: impl Into<String>,
    ) {
        let key = key.into();
        let mut alarm = NodeAlarm {
            code: code.to_owned(),
            key: key.clone(),
            severity,
            what: what.into(),
            next: next.into(),
            since: wall(),
        }
        .truncated();
        let mut active = self.0.active.lock();
        let id = (code, key);
        match active.get(&id) {
            Some(existing) => {
                alarm.since = existing.since;
                if *existing == alarm {
                    return;
                }
            }
            None if active.len() >= ACTIVE_MAX => return,
            None => {
                let (key, what) = (&alarm.key, &alarm.what);
                match severity {
                    Severity::Warning => tracing::warn!(code, key, what, "alarm"),
                    Severity::Critical => tracing::error!(code, key, what, "alarm"),
                }
            }
        }
        active.insert(id, alarm);
        drop(active);
        self.0.changed.notify_one();
    }

    /// [Raises](Self::raise) a warning.
    pub fn warning(
        &self,
        code: &'static str,
        key: impl Into<String>,
        what: impl Into<String>,
        next: impl Into<String>,
    ) {
        self.raise(code, key, Severity::Warning, what, next);
    }

    /// [Raises](Self::raise) a critical alarm.
    pub fn critical(
        &self,
        code: &'static str,
        key: impl Into<String>,
        what: impl Into<String>,
        next: impl Into<String>,
    ) {
        self.raise(code, key, Severity::Critical, what, next);
    }

    pub fn clear(&self, code: &'static str, key: &str) {
        if self.0.active.lock().remove(&(code, key.to_owned())).is_some() {
            tracing::info!(code, key, "alarm cleared");
            self.0.changed.notify_one();
        }
    }

    /// The active alarms, most severe first, up to the number that a node may report.
    pub fn list(&self) -> Vec<NodeAlarm> {
        let mut list: Vec<NodeAlarm> = self.0.active.lock().values().cloned().collect();
        list.sort_by_key(|alarm| (std::cmp::Reverse(alarm.severity), alarm.since));
        // Round-robin over codes, so that one cannot crowd out the others.
        let (mut counts, mut ranked) = (BTreeMap::<String, usize>::new(), Vec::new());
        for (position, alarm) in list.into_iter().enumerate() {
            let rank = counts.entry(alarm.code.clone()).or_default();
            *rank += 1;
            ranked.push((*rank, position, alarm));
        }
        ranked.sort_by_key(|(rank, ..)| *rank);
        ranked.truncate(NODE_ALARMS_MAX);
        ranked.sort_by_key(|(_, position, _)| *position);
        ranked.into_iter().map(|(.., alarm)| alarm).collect()
    }
}

/// Keeps an alarm raised for each task or actor that has crashed recently.
pub async fn report_crashes(alarms: NodeAlarms) {
    loop {
        let mut recoveries = Vec::new();
        for (name, status) in strowger_supervisor::tasks() {
            let Some(at) = status.recovers_at() else {
                alarms.clear(code::TASK_CRASHED, &name);
                continue;
            };
            recoveries.push(at);
            let (severity, what) = match status.is_down() {
                true => (Severity::Critical, format!("task {name} keeps crashing")),
                false => (Severity::Warning, format!("task {name} crashed and was restarted")),
            };
            let next = "report the panic in the node's log; if it recurs, drain and restart the node";
            alarms.raise(code::TASK_CRASHED, name, severity, what, next);
        }
        let crashed = strowger_supervisor::crashed();
        match recoveries.into_iter().min() {
            Some(at) => drop(tokio::time::timeout_at(at, crashed).await),
            None => crashed.await,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Difference {
    None,
    /// Only texts differ.
    TextOnly,
    /// An alarm was raised or cleared.
    Alarms,
}

/// Compares two alarm lists, ignoring timestamps.
fn difference(local: &[NodeAlarm], reported: &[NodeAlarm]) -> Difference {
    let without_time = |alarm: &NodeAlarm| NodeAlarm { since: TimeMs(0), ..alarm.clone() };
    let all_match = |predicate: &dyn Fn(&NodeAlarm, &NodeAlarm) -> bool| {
        let mut local = local.iter();
        local.all(|alarm| reported.iter().any(|other| predicate(alarm, other)))
    };
    if local.len() != reported.len() || !all_match(&NodeAlarm::has_same_key) {
        Difference::Alarms
    } else if all_match(&|alarm, other| without_time(alarm) == without_time(other)) {
        Difference::None
    } else {
        Difference::TextOnly
    }
}

/// Replicates this node's alarms to the other nodes. Never returns.
pub async fn run(alarms: NodeAlarms, commands: CommandClient, state: SharedState, (node, incarnation): (NodeId, u64)) {
    let mut last_report = Instant::now();
    loop {
        let _ = tokio::time::timeout(RECONCILE_INTERVAL, alarms.0.changed.notified()).await;
        let list = alarms.list();
        let should_report = {
            let state = state.read();
            let row = state.nodes.get(&node);
            let row = row.filter(|row| row.up && row.incarnation == incarnation);
            row.is_some_and(|row| match difference(&list, &row.alarms) {
                Difference::None => false,
                Difference::TextOnly => last_report.elapsed() >= TEXT_UPDATE_INTERVAL,
                Difference::Alarms => true,
            })
        };
        if should_report {
            last_report = Instant::now();
            let command = Command::NodeAlarms { node, incarnation, alarms: list };
            // If it is not committed, the next iteration retries.
            if let Err(reason) = commands.propose(&command, PROPOSE_TIMEOUT).await {
                tracing::debug!(%reason, "cannot replicate this node's alarms yet");
            }
            tokio::time::sleep(REPORT_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raising_again_updates_text_and_keeps_start_time() {
        let alarms = NodeAlarms::default();
        let raise = |key: &str, severity, what: &str| {
            alarms.raise("SW0107", key, severity, what, "look");
        };
        raise("a", Severity::Warning, "first");
        let started = alarms.list()[0].since;
        raise("a", Severity::Warning, "second");
        raise("b", Severity::Critical, "worse");
        let list = alarms.list();
        let texts: Vec<&str> = list.iter().map(|alarm| alarm.what.as_str()).collect();
        assert_eq!(texts, ["worse", "second"]);
        assert_eq!(list[1].since, started);
        alarms.clone().clear("SW0107", "b");
        alarms.clear("SW0107", "never raised");
        assert_eq!(alarms.list().len(), 1);
    }

    #[test]
    fn text_length_and_alarm_count_are_bounded() {
        let alarms = NodeAlarms::default();
        for n in 0..2 * ACTIVE_MAX {
            let key = format!("{n}");
            alarms.raise("SW0107", key, Severity::Warning, "ü".repeat(1_000), "look");
        }
        let list = alarms.list();
        assert_eq!(list.len(), NODE_ALARMS_MAX);
        assert!(list.iter().all(|alarm| alarm.what.len() <= 256));
        assert_eq!(alarms.0.active.lock().len(), ACTIVE_MAX);
    }

    #[test]
    fn one_code_does_not_crowd_out_others() {
        let alarms = NodeAlarms::default();
        for n in 0..NODE_ALARMS_MAX {
            alarms.critical("SW0810", n.to_string(), "down", "check");
        }
        alarms.warning("SW0672", "shop", "down", "check");
        assert_eq!(alarms.list()[NODE_ALARMS_MAX - 1].code, "SW0672");
    }

    #[test]
    fn difference_ignores_timestamps_and_classifies_changes() {
        let alarms = NodeAlarms::default();
        alarms.raise("SW0107", "a", Severity::Warning, "x", "y");
        let reported: Vec<NodeAlarm> =
            alarms.list().into_iter().map(|alarm| NodeAlarm { since: TimeMs(5), ..alarm }).collect();
        assert_eq!(difference(&alarms.list(), &reported), Difference::None);
        alarms.raise("SW0107", "a", Severity::Warning, "z", "y");
        assert_eq!(difference(&alarms.list(), &reported), Difference::TextOnly);
        alarms.clear("SW0107", "a");
        assert_eq!(difference(&alarms.list(), &reported), Difference::Alarms);
    }
}
