//! Active alarms, derived from the replicated state, from alarms that nodes report and from this node's local
//! observations. Each is logged when it is raised and when it clears.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_cluster::beat;
use strowger_model::command::Command;
use strowger_model::ids::NodeId;
use strowger_model::operations::alarm::AcknowledgementRow;
use strowger_model::ports::NodeNumber;
use strowger_model::time::TimeMs;
use strowger_platform::alarms::Severity;
use strowger_platform::fault::{code, remedy};
use strowger_supervisor::task;

use super::alarm_events;
use crate::commit::wait_applied;
use crate::crm::customer_names::name_alarms;
use crate::error::ApiError;
use crate::reader::{Reader, Unscoped};
use crate::security::access_scope::AccessScope;
use crate::view::acd::thresholds;
use crate::view::operations::alarms::{Finding, alarms, findings};
use crate::{NodeContext, limits};

/// The remedy for codes whose explanation does not fit on one line.
const PAGE: &str = "run `strowger explain` with this error code";

/// All nodes detect an alarm condition within this time. Shorter than [`limits::ALARM_CLEAR_DELAY`], so that a
/// recurrence counts as new.
const NOTICED_WITHIN_MS: u64 = 5_000;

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
    last: TimeMs,
    what: String,
}

impl OpenAlarms {
    /// Records the current findings. Returns those with a new cause, and the causes that have cleared.
    fn note(&self, found: &[Finding], now: TimeMs) -> (Vec<Finding>, Vec<(Cause, String)>) {
        let mut open = self.0.lock();
        let mut new = Vec::new();
        for one in found {
            let cause = (one.code.clone(), one.cause.clone());
            match open.get_mut(&cause) {
                Some(alarm) => alarm.last = now,
                None => {
                    new.push(one.clone());
                    let alarm = OpenAlarm { since: now, last: now, what: one.what.clone() };
                    open.insert(cause, alarm);
                }
            }
        }
        let gone = limits::ALARM_GONE.as_millis();
        let mut over = Vec::new();
        open.retain(|cause, alarm| {
            let stays = u128::from(now.distance(alarm.last)) < gone;
            if !stays {
                over.push((cause.clone(), std::mem::take(&mut alarm.what)));
            }
            stays
        });
        (new, over)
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
    fn note(&self, awaited: &[NodeNumber], now: TimeMs) {
        let mut known = self.0.lock();
        known.retain(|node, _| awaited.contains(node));
        for node in awaited {
            known.entry(*node).or_insert(now);
        }
    }

    /// Findings for the nodes whose grace period has expired.
    fn findings(&self, now: TimeMs) -> Vec<Finding> {
        let known = self.0.lock();
        let late = known.iter().filter(|(_, since)| now.since(**since) >= limits::NEWCOMER_LATE_MS);
        let finding = |(node, since): (&NodeNumber, &TimeMs)| {
            let node = NodeId(*node);
            let what = format!("{node} joined the cluster but never started");
            let next = "start the daemon on its host; check its log if it fails to start";
            Finding {
                severity: Severity::Warning,
                since: Some(*since),
                ..Finding::new(code::NODE_AWAITED, node, what, next)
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
            for one in &mut found {
                let covers = |row: &&AcknowledgementRow| {
                    self.began(one, now) <= row.at && row.faults.contains(&fingerprint(one))
                };
                one.acknowledged_by = state.acknowledgements.get(&one.code).filter(covers).map(|row| row.by.clone());
            }
        }
        if !scope.is_unrestricted() {
            let state = self.state.read();
            found.retain(|one| scope.sees_finding(&state, one));
        }
        if scope.is_client_scope() {
            found.iter_mut().for_each(Finding::redact_for_client);
        }
        alarms(found, |code, cause| self.open_alarms.since(code, cause).unwrap_or(now))
    }

    pub(crate) fn all_findings(&self, now: TimeMs) -> Vec<Finding> {
        let mut found = self.findings(now);
        found.extend(self.peer_conditions());
        // This node's own alarms are available before they are committed.
        let (own, told) = (NodeId(self.cluster.node()), self.conditions.list());
        found.extend(told.iter().map(|one| Finding::from_node_alarm(own, one)));
        found
    }

    /// When the alarm condition began. If the state does not record that, each node detects it at a slightly different
    /// time.
    fn began(&self, finding: &Finding, now: TimeMs) -> TimeMs {
        let noticed = || self.open_alarms.since(&finding.code, &finding.cause).unwrap_or(now);
        finding.since.unwrap_or_else(|| noticed().before(NOTICED_WITHIN_MS))
    }

    fn peer_conditions(&self) -> Vec<Finding> {
        let state = self.state.read();
        let peers = state.nodes.values().filter(|node| node.up && node.id.0 != self.cluster.node());
        peers.flat_map(|node| node.conditions.iter().map(|one| Finding::from_node_alarm(node.id, one))).collect()
    }

    /// Findings other than the alarms that nodes raise themselves.
    fn findings(&self, now: TimeMs) -> Vec<Finding> {
        let own = NodeId(self.cluster.node());
        let mut found = self.agreement(own);
        found.extend(self.newcomers.findings(now));
        for what in self.broken.lock().iter() {
            found.push(Finding::new(code::INVARIANT, what, what.clone(), PAGE));
        }
        let state = self.state.read();
        for node in state.nodes.values() {
            if let Some(index) = node.diverged {
                let id = node.id;
                let what = format!("the state of {id} diverged from the majority at log index {index}");
                let next = remedy("SW0403").unwrap_or(PAGE);
                found.push(Finding::new("SW0403", id, what, next));
            }
        }
        if state.compare.undecided {
            let index = state.compare.index;
            let what = format!("node states diverged at log index {index}, and no state has a majority");
            found.push(Finding::new(code::INVARIANT, "compare", what, PAGE));
        }
        found.extend(findings(&state, now));
        found.extend(thresholds::findings(&state, &self.recent, now));
        self.add_unavailable(&mut found);
        found
    }

    /// Findings about cluster membership and quorum.
    fn agreement(&self, own: NodeId) -> Vec<Finding> {
        let mut found = Vec::new();
        for (node, theirs) in self.cluster.incompatible_nodes() {
            let (node, ours) = (NodeId(node), self.cluster.build());
            let what = format!("{node} was refused: its build {theirs} cannot run with {ours}");
            let next = "install the same build on all nodes; see `strowger explain SW0428`";
            found.push(Finding::new("SW0428", node, what, next));
        }
        for node in self.cluster.amnesiac_nodes() {
            let node = NodeId(node);
            let what = format!("{node} restarted with stale data, missing writes it had acknowledged");
            let next = remedy("SW0407").unwrap_or(PAGE);
            found.push(Finding::new("SW0407", node, what, next));
        }
        let members = self.cluster.members();
        let reach = self.reachability(&members);
        if reach.cut_off {
            let silent: Vec<String> = reach.unreachable_nodes().iter().map(ToString::to_string).collect();
            let mut what = format!("{own} has no quorum: new calls are rejected");
            if !silent.is_empty() {
                what.push_str(&format!("; no response from {}", silent.join(", ")));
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
    let mut every = beat::aligned_interval(limits::CHECK_INTERVAL);
    let (mut events, mut applied) = (context.cluster.events(), context.cluster.applied());
    let (mut found, mut unsettled_at) = (Vec::new(), Instant::now());
    loop {
        every.tick().await;
        // Clearing an alarm and declaring loss of quorum both take several rounds.
        if unsettled_at.elapsed() > 2 * limits::ALARM_GONE && context.has_quorum() {
            tokio::select! {
                _ = applied.changed() => {}
                _ = events.recv() => unsettled_at = Instant::now(),
                Some(()) = threshold_exceeded(&context) => {}
                () = tokio::time::sleep_until(beat::aligned_deadline(IDLE_INTERVAL)) => {}
            }
            context.open_alarms.note(&found, context.now());
        }
        applied.mark_unchanged();
        events = events.resubscribe();
        let (now, count) = (context.now(), found.len());
        found = context.findings(now);
        latest.send_replace(found.clone());
        found.extend(context.peer_conditions());
        let (new, over) = context.open_alarms.note(&found, now);
        if found.len() != count || !new.is_empty() {
            unsettled_at = Instant::now();
        }
        if context.ending.load(Ordering::Relaxed) {
            continue;
        }
        for one in new {
            let (code, what) = (one.code, one.what);
            tracing::warn!(code, what, next = one.next, "alarm");
        }
        for ((code, _), what) in over {
            tracing::info!(code, what, "alarm cleared");
        }
    }
}

async fn threshold_exceeded(context: &NodeContext) -> Option<()> {
    context.gauges.actors()?.context.threshold_exceeded.notified().await;
    Some(())
}

/// Tracks nodes that were admitted but have not started. A separate task, because it blocks on the disk.
pub async fn watch_unstarted_nodes(context: Arc<NodeContext>) {
    let mut every = tokio::time::interval(limits::NEWCOMER_LOOK);
    every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = context.stop.cancelled() => return,
            _ = every.tick() => {}
        }
        let cluster = context.cluster.clone();
        let reading = task::spawn_blocking(move || cluster.pending_joins());
        if let Ok(awaited) = reading.await {
            context.newcomers.note(&awaited, context.now());
        }
    }
}

/// Lists active alarms, one per cause, most severe first.
pub async fn list(reader: Reader) -> Result<Json<Vec<api::Alarm>>, ApiError> {
    let mut alarms = reader.context.alarms(&reader.scope);
    name_alarms(&reader.context, &mut alarms).await?;
    Ok(Json(alarms))
}

/// Acknowledges the active alarms with a code, until they clear, spread or change severity.
pub async fn acknowledge(
    Unscoped(context): Unscoped,
    Path(code): Path<String>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let (code, now) = (code.to_uppercase(), context.now());
    let mut found = context.all_findings(now);
    found.retain(|one| one.code == code);
    let latest = found.iter().map(|one| context.began(one, now)).max();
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
    fn newcomer_that_does_not_start_is_an_alarm_after_a_while() {
        let newcomers = UnstartedNodes::default();
        newcomers.note(&[2], TimeMs(1_000));
        let late = TimeMs(1_000 + limits::NEWCOMER_LATE_MS);
        newcomers.note(&[2, 3], late);
        assert!(newcomers.findings(TimeMs(2_000)).is_empty());
        let found = newcomers.findings(late);
        let about: Vec<&str> = found.iter().map(|one| one.about.as_str()).collect();
        assert_eq!(about, ["node_2"], "node_3 is within its grace period");
        newcomers.note(&[3], late);
        assert!(newcomers.findings(late).is_empty(), "node_2 has started");
    }
}
