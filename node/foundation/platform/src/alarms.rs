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
use strowger_model::limits::CONDITIONS_MAX;
use strowger_model::operations::condition::NodeAlarm;
pub use strowger_model::operations::condition::Severity;
use strowger_model::time::TimeMs;
use strowger_state::SharedState;
use tokio::sync::Notify;

pub use crate::clock::wall;
use crate::fault::code;

/// Minimum time between reports, so that a flapping alarm does not flood the log.
const PAUSE: Duration = Duration::from_secs(2);
/// Minimum time before reporting a text-only change, such as the free space on a disk.
const REWORDED: Duration = Duration::from_secs(30);
/// How often the alarms are reconciled with the replicated state, in case a report was lost.
const LOOK: Duration = Duration::from_secs(5);
const PROPOSE: Duration = Duration::from_secs(2);
/// Maximum number of active alarms; further ones are dropped.
const HELD_MAX: usize = 1_024;

type Held = BTreeMap<(&'static str, String), NodeAlarm>;

/// The active alarms of this node. Cheap to clone; clones share their state.
#[derive(Clone, Default)]
pub struct NodeAlarms(Arc<Inner>);

#[derive(Default)]
struct Inner {
    held: Mutex<Held>,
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
        let mut condition = NodeAlarm {
            code: code.to_owned(),
            key: key.clone(),
            severity,
            what: what.into(),
            next: next.into(),
            since: wall(),
        }
        .truncated();
        let mut held = self.0.held.lock();
        let place = (code, key);
        match held.get(&place) {
            Some(known) => {
                condition.since = known.since;
                if *known == condition {
                    return;
                }
            }
            None if held.len() >= HELD_MAX => return,
            None => {
                let (key, what) = (&condition.key, &condition.what);
                match severity {
                    Severity::Warning => tracing::warn!(code, key, what, "alarm"),
                    Severity::Critical => tracing::error!(code, key, what, "alarm"),
                }
            }
        }
        held.insert(place, condition);
        drop(held);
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
        if self.0.held.lock().remove(&(code, key.to_owned())).is_some() {
            tracing::info!(code, key, "alarm cleared");
            self.0.changed.notify_one();
        }
    }

    /// The active alarms, most severe first, up to the number that a node may report.
    pub fn list(&self) -> Vec<NodeAlarm> {
        let mut list: Vec<NodeAlarm> = self.0.held.lock().values().cloned().collect();
        list.sort_by_key(|one| (std::cmp::Reverse(one.severity), one.since));
        // Round-robin over codes, so that one cannot crowd out the others.
        let (mut counts, mut ranked) = (BTreeMap::<String, usize>::new(), Vec::new());
        for (position, one) in list.into_iter().enumerate() {
            let turn = counts.entry(one.code.clone()).or_default();
            *turn += 1;
            ranked.push((*turn, position, one));
        }
        ranked.sort_by_key(|(turn, ..)| *turn);
        ranked.truncate(CONDITIONS_MAX);
        ranked.sort_by_key(|(_, position, _)| *position);
        ranked.into_iter().map(|(.., one)| one).collect()
    }
}

/// Keeps an alarm raised for each task or actor that has crashed recently.
pub async fn report_crashes(conditions: NodeAlarms) {
    loop {
        let mut recoveries = Vec::new();
        for (name, status) in strowger_supervisor::tasks() {
            let Some(at) = status.recovers_at() else {
                conditions.clear(code::TASK_CRASHED, &name);
                continue;
            };
            recoveries.push(at);
            let (severity, what) = match status.is_down() {
                true => (Severity::Critical, format!("task {name} keeps crashing")),
                false => (Severity::Warning, format!("task {name} crashed and was restarted")),
            };
            let next = "report the panic in the node's log; if it recurs, drain and restart the node";
            conditions.raise(code::TASK_CRASHED, name, severity, what, next);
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
    Words,
    /// An alarm was raised or cleared.
    Things,
}

/// Compares two alarm lists, ignoring timestamps.
fn difference(ours: &[NodeAlarm], told: &[NodeAlarm]) -> Difference {
    let timeless = |one: &NodeAlarm| NodeAlarm { since: TimeMs(0), ..one.clone() };
    let all = |is: &dyn Fn(&NodeAlarm, &NodeAlarm) -> bool| {
        let mut ours = ours.iter();
        ours.all(|one| told.iter().any(|it| is(one, it)))
    };
    if ours.len() != told.len() || !all(&NodeAlarm::has_same_key) {
        Difference::Things
    } else if all(&|one, it| timeless(one) == timeless(it)) {
        Difference::None
    } else {
        Difference::Words
    }
}

/// Replicates this node's alarms to the other nodes. Never returns.
pub async fn run(
    conditions: NodeAlarms,
    commands: CommandClient,
    state: SharedState,
    (node, incarnation): (NodeId, u64),
) {
    let mut last = Instant::now();
    loop {
        let _ = tokio::time::timeout(LOOK, conditions.0.changed.notified()).await;
        let list = conditions.list();
        let is_new = {
            let state = state.read();
            let row = state.nodes.get(&node);
            let row = row.filter(|row| row.up && row.incarnation == incarnation);
            row.is_some_and(|row| match difference(&list, &row.conditions) {
                Difference::None => false,
                Difference::Words => last.elapsed() >= REWORDED,
                Difference::Things => true,
            })
        };
        if is_new {
            last = Instant::now();
            let command = Command::Conditions { node, incarnation, conditions: list };
            // If it is not committed, the next iteration retries.
            if let Err(why) = commands.propose(&command, PROPOSE).await {
                tracing::debug!(%why, "cannot replicate this node's alarms yet");
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_condition_stands_once_with_its_latest_words_and_first_time() {
        let conditions = NodeAlarms::default();
        let raise = |key: &str, severity, what: &str| {
            conditions.raise("SW0107", key, severity, what, "look");
        };
        raise("a", Severity::Warning, "first");
        let began = conditions.list()[0].since;
        raise("a", Severity::Warning, "second");
        raise("b", Severity::Critical, "worse");
        let list = conditions.list();
        let words: Vec<&str> = list.iter().map(|one| one.what.as_str()).collect();
        assert_eq!(words, ["worse", "second"]);
        assert_eq!(list[1].since, began);
        conditions.clone().clear("SW0107", "b");
        conditions.clear("SW0107", "never raised");
        assert_eq!(conditions.list().len(), 1);
    }

    #[test]
    fn texts_and_number_are_bounded() {
        let conditions = NodeAlarms::default();
        for n in 0..2 * HELD_MAX {
            let key = format!("{n}");
            conditions.raise("SW0107", key, Severity::Warning, "ü".repeat(1_000), "look");
        }
        let list = conditions.list();
        assert_eq!(list.len(), CONDITIONS_MAX);
        assert!(list.iter().all(|one| one.what.len() <= 256));
        assert_eq!(conditions.0.held.lock().len(), HELD_MAX);
    }

    #[test]
    fn one_code_does_not_crowd_out_others() {
        let conditions = NodeAlarms::default();
        for n in 0..CONDITIONS_MAX {
            conditions.critical("SW0810", n.to_string(), "down", "check");
        }
        conditions.warning("SW0672", "shop", "down", "check");
        assert_eq!(conditions.list()[CONDITIONS_MAX - 1].code, "SW0672");
    }

    #[test]
    fn reported_conditions_are_not_reported_again() {
        let conditions = NodeAlarms::default();
        conditions.raise("SW0107", "a", Severity::Warning, "x", "y");
        let told: Vec<NodeAlarm> =
            conditions.list().into_iter().map(|one| NodeAlarm { since: TimeMs(5), ..one }).collect();
        assert_eq!(difference(&conditions.list(), &told), Difference::None);
        conditions.raise("SW0107", "a", Severity::Warning, "z", "y");
        assert_eq!(difference(&conditions.list(), &told), Difference::Words);
        conditions.clear("SW0107", "a");
        assert_eq!(difference(&conditions.list(), &told), Difference::Things);
    }
}
