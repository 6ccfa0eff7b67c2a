//! Active alarms, derived from the replicated state, from alarms that nodes report and from this node's local
//! observations. Each is logged when it is raised and when it clears.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_cluster::ticker;
use strowger_model::command::Command;
use strowger_model::ids::NodeId;
use strowger_model::operations::alarm::AcknowledgementRow;
use strowger_model::ports::NodeNumber;
use strowger_model::time::TimeMs;
use strowger_platform::alarms::Severity;
use strowger_platform::operator_error::{code, remedy};
use strowger_supervisor::task;

use super::alarm_events;
use crate::commit::wait_applied;
use crate::crm::customer_names::fill_alarm_names;
use crate::error::ApiError;
use crate::reader::{Reader, Unscoped};
use crate::security::access_scope::AccessScope;
use crate::view::acd::thresholds;
use crate::view::operations::alarms::{Finding, alarms, findings};
use crate::{NodeContext, limits};

/// The remedy for codes whose explanation does not fit on one line.
const SEE_EXPLAIN: &str = "run `strowger explain` with this error code";

/// All nodes detect an alarm condition within this time. Shorter than [`limits::ALARM_CLEAR_DELAY`], so that a
/// recurrence counts as new.
const DETECTION_WINDOW_MS: u64 = 5_000;

/// Alarms that only depend on the clock, such as an overdue backup, are noticed within this time.
const IDLE_INTERVAL: Duration = Duration::from_secs(3);

/// A code and a cause.
type Cause = (String, String);

/// When this node first observed each active cause.
#[derive(Default)]
pub struct OpenAlarms(parking_lot::Mutex<BTreeMap<Cause, OpenAlarm>>);

#[derive(Clone, Debug)]
struct OpenAlarm {
    since: TimeMs,
    last_seen: TimeMs,
    what: String,
}

impl OpenAlarms {
    /// Records the current findings. Returns those with a new cause, and the causes that have cleared.
    fn update(&self, findings: &[Finding], now: TimeMs) -> (Vec<Finding>, Vec<(Cause, String)>) {
        let mut open = self.0.lock();
        let mut new = Vec::new();
        for finding in findings {
            let cause = (finding.code.clone(), finding.cause.clone());
            match open.get_mut(&cause) {
                Some(alarm) => alarm.last_seen = now,
                None => {
                    new.push(finding.clone());
                    let alarm = OpenAlarm { since: now, last_seen: now, what: finding.what.clone() };
                    open.insert(cause, alarm);
                }
            }
        }
        let clear_delay_ms = limits::ALARM_CLEAR_DELAY.as_millis();
        let mut cleared = Vec::new();
        open.retain(|cause, alarm| {
            let is_active = u128::from(now.distance(alarm.last_seen)) < clear_delay_ms;
            if !is_active {
                cleared.push((cause.clone(), std::mem::take(&mut alarm.what)));
            }
            is_active
        });
        (new, cleared)
    }

    fn since(&self, code: &str, cause: &str) -> Option<TimeMs> {
        let open = self.0.lock();
        let alarm = open.get(&(code.to_owned(), cause.to_owned()));
        alarm.map(|alarm| alarm.since)
    }
}

/// Nodes that were admitted but have never started, and when this node first noticed each.
#[derive(Default)]
pub struct UnstartedNodes(parking_lot::Mutex<BTreeMap<NodeNumber, TimeMs>>);

impl UnstartedNodes {
    fn update(&self, pending: &[NodeNumber], now: TimeMs) {
        let mut first_seen = self.0.lock();
        first_seen.retain(|node, _| pending.contains(node));
        for node in pending {
            first_seen.entry(*node).or_insert(now);
        }
    }

    /// Findings for the nodes whose grace period has expired.
    fn findings(&self, now: TimeMs) -> Vec<Finding> {
        let first_seen = self.0.lock();
        let late = first_seen.iter().filter(|(_, since)| now.since(**since) >= limits::UNSTARTED_NODE_GRACE_MS);
        let finding = |(node, since): (&NodeNumber, &TimeMs)| {
            let node = NodeId(*node);
            let what = format!("{node} joined the cluster but never started");
            let next = "start the daemon on its host; check its log if it fails to start";
            Finding {
                severity: Severity::Warning,
                since: Some(*since),
                ..Finding::new(code::NODE_NEVER_STARTED, node, what, next)
            }
        };
        late.map(finding).collect()
    }
}

impl NodeContext {
    /// The active alarms visible in a scope, one per cause, most severe first.
    pub fn alarms(&self, scope: &AccessScope) -> Vec<api::Alarm> {
        self.alarms_from(self.all_findings(self.now()), scope)
    }

    /// Like `alarms`, but from precomputed findings that several scopes share.
    pub(crate) fn alarms_from(&self, mut found: Vec<Finding>, scope: &AccessScope) -> Vec<api::Alarm> {
        let now = self.now();
        {
            let state = self.state.read();
            for finding in &mut found {
                let covers = |row: &&AcknowledgementRow| {
                    self.started_at(finding, now) <= row.at && row.faults.contains(&fingerprint(finding))
                };
                finding.acknowledged_by =
                    state.acknowledgements.get(&finding.code).filter(covers).map(|row| row.by.clone());
            }
        }
        if !scope.is_unrestricted() {
            let state = self.state.read();
            found.retain(|finding| scope.can_view_finding(&state, finding));
        }
        if scope.is_client_scope() {
            found.iter_mut().for_each(Finding::redact_for_client);
        }
        alarms(found, |code, cause| self.open_alarms.since(code, cause).unwrap_or(now))
    }

    pub(crate) fn all_findings(&self, now: TimeMs) -> Vec<Finding> {
        let mut found = self.findings(now);
        found.extend(self.peer_alarms());
        // This node's own alarms are available before they are committed.
        let (this_node, local_alarms) = (NodeId(self.cluster.node()), self.alarms.list());
        found.extend(local_alarms.iter().map(|alarm| Finding::from_node_alarm(this_node, alarm)));
        found
    }

    /// When the alarm condition began. If the state does not record that, each node detects it at a slightly different
    /// time.
    fn started_at(&self, finding: &Finding, now: TimeMs) -> TimeMs {
        let detected_at = || self.open_alarms.since(&finding.code, &finding.cause).unwrap_or(now);
        finding.since.unwrap_or_else(|| detected_at().before(DETECTION_WINDOW_MS))
    }

    fn peer_alarms(&self) -> Vec<Finding> {
        let state = self.state.read();
        let peers = state.nodes.values().filter(|node| node.up && node.id.0 != self.cluster.node());
        peers.flat_map(|node| node.alarms.iter().map(|alarm| Finding::from_node_alarm(node.id, alarm))).collect()
    }

    /// Findings other than the alarms that nodes raise themselves.
    fn findings(&self, now: TimeMs) -> Vec<Finding> {
        let this_node = NodeId(self.cluster.node());
        let mut found = self.consensus_findings(this_node);
        found.extend(self.unstarted_nodes.findings(now));
        for what in self.invariant_violations.lock().iter() {
            found.push(Finding::new(code::INVARIANT, what, what.clone(), SEE_EXPLAIN));
        }
        let state = self.state.read();
        for node in state.nodes.values() {
            if let Some(index) = node.diverged {
                let id = node.id;
                let what = format!("the state of {id} diverged from the majority at log index {index}");
                let next = remedy("SW0403").unwrap_or(SEE_EXPLAIN);
                found.push(Finding::new("SW0403", id, what, next));
            }
        }
        if state.compare.undecided {
            let index = state.compare.index;
            let what = format!("node states diverged at log index {index}, and no state has a majority");
            found.push(Finding::new(code::INVARIANT, "compare", what, SEE_EXPLAIN));
        }
        found.extend(findings(&state, now));
        found.extend(thresholds::findings(&state, &self.recent, now));
        self.add_unavailable(&mut found);
        found
    }

    /// Findings about cluster membership and quorum.
    fn consensus_findings(&self, this_node: NodeId) -> Vec<Finding> {
        let mut found = Vec::new();
        for (node, theirs) in self.cluster.incompatible_nodes() {
            let (node, ours) = (NodeId(node), self.cluster.build());
            let what = format!("{node} was refused: its build {theirs} is incompatible with {ours}");
            let next = "install the same build on all nodes; see `strowger explain SW0428`";
            found.push(Finding::new("SW0428", node, what, next));
        }
        for node in self.cluster.nodes_with_data_loss() {
            let node = NodeId(node);
            let what = format!("{node} restarted with stale data, missing writes it had acknowledged");
            let next = remedy("SW0407").unwrap_or(SEE_EXPLAIN);
            found.push(Finding::new("SW0407", node, what, next));
        }
        let members = self.cluster.members();
        let reach = self.reachability(&members);
        if reach.is_partitioned {
            let unreachable: Vec<String> = reach.unreachable_nodes().iter().map(ToString::to_string).collect();
            let mut what = format!("{this_node} has no quorum: new calls are rejected");
            if !unreachable.is_empty() {
                what.push_str(&format!("; no response from {}", unreachable.join(", ")));
            }
            let next = "start the nodes that are down and check the network between them; if all hosts \
             changed IP address, run `strowgerd move` on each";
            found.push(Finding::new(code::NO_QUORUM, "", what, next));
        }
        found
    }
}

/// Logs each alarm when it is raised and when it clears.
pub async fn log_transitions(context: Arc<NodeContext>) {
    let (latest, findings) = tokio::sync::watch::channel(Vec::new());
    context.spawn("alarm-events", move |context| alarm_events::publish(context, findings.clone()));
    let mut interval = ticker::aligned_interval(limits::CHECK_INTERVAL);
    let (mut events, mut applied) = (context.cluster.events(), context.cluster.applied());
    let (mut found, mut unsettled_at) = (Vec::new(), Instant::now());
    loop {
        interval.tick().await;
        // Wait for a trigger only after the findings have been stable for a while: clearing an alarm and declaring loss
        // of quorum both need several consecutive checks.
        if unsettled_at.elapsed() > 2 * limits::ALARM_CLEAR_DELAY && context.has_quorum() {
            tokio::select! {
                _ = applied.changed() => {}
                _ = events.recv() => unsettled_at = Instant::now(),
                Some(()) = threshold_exceeded(&context) => {}
                () = tokio::time::sleep_until(ticker::aligned_deadline(IDLE_INTERVAL)) => {}
            }
            context.open_alarms.update(&found, context.now());
        }
        applied.mark_unchanged();
        events = events.resubscribe();
        let (now, count) = (context.now(), found.len());
        found = context.findings(now);
        latest.send_replace(found.clone());
        found.extend(context.peer_alarms());
        let (new, cleared) = context.open_alarms.update(&found, now);
        if found.len() != count || !new.is_empty() {
            unsettled_at = Instant::now();
        }
        if context.shutting_down.load(Ordering::Relaxed) {
            continue;
        }
        for finding in new {
            let (code, what) = (finding.code, finding.what);
            tracing::warn!(code, what, next = finding.next, "alarm");
        }
        for ((code, _), what) in cleared {
            tracing::info!(code, what, "alarm cleared");
        }
    }
}

async fn threshold_exceeded(context: &NodeContext) -> Option<()> {
    context.facade.actors()?.context.threshold_exceeded.notified().await;
    Some(())
}

/// Tracks nodes that were admitted but have not started. A separate task, because it blocks on the disk.
pub async fn watch_unstarted_nodes(context: Arc<NodeContext>) {
    let mut interval = tokio::time::interval(limits::UNSTARTED_NODE_POLL_INTERVAL);
    interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = context.stop.cancelled() => return,
            _ = interval.tick() => {}
        }
        let cluster = context.cluster.clone();
        let reading = task::spawn_blocking(move || cluster.pending_joins());
        if let Ok(pending) = reading.await {
            context.unstarted_nodes.update(&pending, context.now());
        }
    }
}

/// Lists active alarms, one per cause, most severe first.
pub async fn list(reader: Reader) -> Result<Json<Vec<api::Alarm>>, ApiError> {
    let mut alarms = reader.context.alarms(&reader.scope);
    fill_alarm_names(&reader.context, &mut alarms).await?;
    Ok(Json(alarms))
}

/// Acknowledges the active alarms with a code, until they clear, spread or change severity.
pub async fn acknowledge(
    Unscoped(context): Unscoped,
    Path(code): Path<String>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let (code, now) = (code.to_uppercase(), context.now());
    let mut found = context.all_findings(now);
    found.retain(|finding| finding.code == code);
    let latest = found.iter().map(|finding| context.started_at(finding, now)).max();
    let at = latest.ok_or_else(|| ApiError::not_found(format!("active alarm {code}")))?.max(now);
    let row = AcknowledgementRow {
        code: code.clone(),
        by: String::new(),
        at,
        faults: found.iter().map(fingerprint).collect(),
    };
    context.commit(&Command::Acknowledge(row)).await?;
    wait_applied(&context, |state| state.acknowledgements.get(&code).is_some_and(|row| row.at >= at)).await;
    Ok(Json(serde_json::json!({ "code": code, "count": found.len() })))
}

fn fingerprint(finding: &Finding) -> u64 {
    let text = [&finding.cause, &finding.about, finding.severity.as_str()].join("\n");
    let hash = blake3::hash(text.as_bytes());
    u64::from_be_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unstarted_node_raises_alarm_after_grace_period() {
        let unstarted = UnstartedNodes::default();
        unstarted.update(&[2], TimeMs(1_000));
        let late = TimeMs(1_000 + limits::UNSTARTED_NODE_GRACE_MS);
        unstarted.update(&[2, 3], late);
        assert!(unstarted.findings(TimeMs(2_000)).is_empty());
        let found = unstarted.findings(late);
        let about: Vec<&str> = found.iter().map(|finding| finding.about.as_str()).collect();
        assert_eq!(about, ["node_2"], "node_3 is within its grace period");
        unstarted.update(&[3], late);
        assert!(unstarted.findings(late).is_empty(), "node_2 has started");
    }
}
