//! Commits cluster-wide alarms, so that each emits `alarm.raised` and `alarm.cleared`.
//!
//! The leader reports them. Loss of quorum cannot be committed while it lasts, so the affected node reports it after
//! recovery.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use strowger_model::command::Command;
use strowger_model::ids::NodeId;
use strowger_model::limits::NODE_ALARMS_MAX;
use strowger_model::operations::node_alarm::NodeAlarm;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::view::operations::alarms::Finding;
use crate::{NodeContext, limits};

/// A code and a cause.
type Key = (String, String);

fn key(alarm: &NodeAlarm) -> Key {
    (alarm.code.clone(), alarm.key.clone())
}

/// The worst finding of each cause.
fn by_cause(findings: &[Finding], now: TimeMs) -> BTreeMap<Key, NodeAlarm> {
    let alarms = findings.iter().map(|finding| NodeAlarm {
        code: finding.code.clone(),
        key: finding.cause.clone(),
        severity: finding.severity,
        what: finding.what.clone(),
        next: finding.next.clone(),
        since: finding.since.unwrap_or(now),
    });
    let mut alarms: Vec<NodeAlarm> = alarms.map(NodeAlarm::truncated).collect();
    alarms.sort_by_key(|alarm| alarm.severity);
    alarms.into_iter().map(|alarm| (key(&alarm), alarm)).collect()
}

/// Runs until the sender of `findings` is dropped.
pub(crate) async fn publish(context: Arc<NodeContext>, mut findings: watch::Receiver<Vec<Finding>>) {
    let mut outage: Option<NodeAlarm> = None;
    let mut absent_since = BTreeMap::new();
    while findings.changed().await.is_ok() {
        let mut active = by_cause(&findings.borrow_and_update(), context.now());
        if context.shutting_down.load(Ordering::Relaxed) || !context.state.read().has_level(2) {
            continue;
        }
        if let Some(alarm) = active.remove(&(code::NO_QUORUM.to_owned(), String::new())) {
            outage.get_or_insert(alarm);
            continue;
        }
        if let Some(alarm) = &outage
            && report(&context, vec![alarm.clone()], vec![key(alarm)]).await
        {
            outage = None;
        }
        let committed: Vec<_> =
            context.state.read().alarms.values().map(|alarm| (key(alarm), alarm.severity)).collect();
        let absent = committed.iter().filter(|(key, _)| !active.contains_key(key));
        absent_since =
            absent.map(|(key, _)| (key.clone(), absent_since.remove(key).unwrap_or_else(Instant::now))).collect();
        for (key, severity) in &committed {
            if active.get(key).is_some_and(|alarm| alarm.severity == *severity) {
                active.remove(key);
            }
        }
        let cleared = absent_since.iter().filter(|(_, since)| since.elapsed() >= limits::ALARM_CLEAR_DELAY);
        let cleared: Vec<Key> = cleared.map(|(key, _)| key.clone()).take(NODE_ALARMS_MAX).collect();
        if context.cluster.is_caught_up_leader() && !(active.is_empty() && cleared.is_empty()) {
            report(&context, active.into_values().take(NODE_ALARMS_MAX).collect(), cleared).await;
        }
    }
}

/// Returns true if the report was committed. Otherwise the next round retries it.
async fn report(context: &NodeContext, raised: Vec<NodeAlarm>, cleared: Vec<Key>) -> bool {
    let command = Command::Alarms { node: NodeId(context.cluster.node()), raised, cleared };
    context.commands.propose(&command, limits::COMMIT_DEADLINE).await.is_ok()
}
