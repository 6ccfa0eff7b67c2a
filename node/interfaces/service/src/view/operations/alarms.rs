//! Derives findings from the committed state. Findings with the same cause are merged into one alarm.
//!
//! Pure functions, like the rest of [`crate::view`]. The service layer adds the findings that only this node knows,
//! such as those about its store or the leader.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;

use strowger_api as api;
use strowger_model::acd::agent::{AgentRow, AgentState};
use strowger_model::cluster::address::NodeRow;
use strowger_model::desktop::notes::NONE_GIVEN;
use strowger_model::ids::{QueueName, TenantId, TrunkName};
use strowger_model::limits::REGISTRATION_ALARM_MS;
use strowger_model::operations::node_alarm::{NodeAlarm, Severity};
use strowger_model::site::TrunkSpec;
use strowger_model::time::TimeMs;
use strowger_model::trunk::{Destination, TrunkReachability, TrunkState};
use strowger_platform::operator_error::code;
use strowger_state::State;

use super::backups;
use crate::limits;
use crate::view::acd::agent_names::AgentLabels;
use crate::view::acd::live_snapshot::agents_with_specs;
use crate::view::acd::oldest_entry;
use crate::view::call::summary::format_duration;
use crate::view::cluster::hosts;
use crate::view::crm::{cases, erasures};
use crate::view::security::limits as call_limits;
use crate::view::{count, emergency};

/// A single detected problem.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The error code, which has a page in `strowger explain`.
    pub code: String,
    /// Findings with the same code and cause form one alarm.
    pub cause: String,
    /// The affected entity, such as a node, agent or trunk.
    pub about: String,
    /// The entity's display name.
    pub name: String,
    pub severity: Severity,
    /// A one-sentence description.
    pub what: String,
    /// Replaces `what` for clients if it names agents, since a client cannot see all the agents who serve it.
    pub client_text: Option<String>,
    pub next: String,
    /// When the problem started, if the state records that.
    pub since: Option<TimeMs>,
    pub acknowledged_by: Option<String>,
}

impl Finding {
    /// A critical finding whose cause is the entity itself. The builder methods can change the severity and the cause.
    pub fn new(code: &str, about: impl ToString, what: String, next: &str) -> Self {
        let about = about.to_string();
        Self {
            code: code.to_owned(),
            cause: about.clone(),
            name: about.clone(),
            about,
            severity: Severity::Critical,
            what,
            client_text: None,
            acknowledged_by: None,
            next: next.to_owned(),
            since: None,
        }
    }

    pub(crate) fn warning(mut self) -> Self {
        self.severity = Severity::Warning;
        self
    }

    pub(crate) fn since(mut self, since: TimeMs) -> Self {
        self.since = Some(since);
        self
    }

    /// Sets the display name.
    fn with_name(mut self, name: String) -> Self {
        self.name = name;
        self
    }

    /// Removes agent names, which a client may not see.
    pub fn redact_for_client(&mut self) {
        if let Some(what) = self.client_text.take() {
            self.what = what;
        }
    }

    /// Merges all findings of this code into one alarm.
    fn grouped(mut self) -> Self {
        self.cause.clear();
        self
    }

    /// Converts an alarm that a node has reported. One-way audio alarms are merged, so that they do not crowd out the
    /// others.
    pub fn from_node_alarm(node: impl ToString, alarm: &NodeAlarm) -> Self {
        let node = node.to_string();
        if alarm.code == code::ONE_WAY_AUDIO {
            let what = alarm.what.clone();
            let finding = Self::new(&alarm.code, &alarm.key, what, &alarm.next);
            return finding.warning().since(alarm.since).grouped();
        }
        if alarm.code == code::PHONE_FAILING {
            return Self::new(&alarm.code, &alarm.key, alarm.what.clone(), &alarm.next).warning().since(alarm.since);
        }
        // Prefix the node, since the cause may be its disk or network. Cluster-wide alarms come from whichever node is
        // the leader, so they have no prefix.
        let what = match alarm.code.as_str() {
            code::ADDRESS_UNREACHABLE | code::CAMPAIGN_IDLE | code::NO_AUDIO | code::REGISTRATIONS_LOST => {
                alarm.what.clone()
            }
            _ => format!("{node}: {}", alarm.what),
        };
        let about = if is_site_alarm(&alarm.code) { alarm.key.clone() } else { node };
        Self {
            cause: alarm.key.clone(),
            severity: alarm.severity,
            since: Some(alarm.since),
            ..Self::new(&alarm.code, about, what, &alarm.next)
        }
    }
}

/// True for alarms about a site object, or about all phones or calls, regardless of which node raises them.
fn is_site_alarm(alarm_code: &str) -> bool {
    matches!(
        alarm_code,
        code::ADDRESS_UNREACHABLE
            | code::CAMPAIGN_IDLE
            | code::NO_AUDIO
            | code::REGISTRATIONS_LOST
            | code::REPORT_FAILED
            | code::WRITE_BACK_DELAYED
            | code::CRM_SYNC_FAILED
            | code::WEBHOOK_DOWN
            | code::REGISTRATION_DISPLACED
            | code::TRUNK_UNACKNOWLEDGED
    )
}

/// All findings in the committed state.
pub fn findings(state: &State, now: TimeMs) -> Vec<Finding> {
    let mut found = node_findings(state);
    found.extend(crate::view::cluster::clock::finding(state));
    found.extend(hosts::findings(state));
    found.extend(crate::view::cluster::zones::findings(state, now));
    found.extend(backups::findings(state, now));
    found.extend(erasures::findings(state, now));
    found.extend(emergency::findings(state, now));
    found.extend(crate::view::acd::outages::findings(state));
    found.extend(crate::view::targets::findings(state));
    found.extend(crate::view::outbound::dialer::findings(state));
    found.extend(crate::view::clients::quotas::findings(state));
    found.extend(crate::view::conversation::findings(state));
    trunk_findings(state, &mut found);
    registration_findings(state, now, &mut found);
    let labels = AgentLabels::new(state);
    queue_findings(state, now, &labels, &mut found);
    vip_findings(state, now, &mut found);
    agent_findings(state, &labels, &mut found);
    hold_findings(state, now, &labels, &mut found);
    desktop_findings(state, &labels, &mut found);
    found.extend(cases::findings(state));
    found.extend(super::jobs::findings(state));
    found.extend(super::restore_hold::finding(state));
    found.extend(super::quarantine::findings(state));
    toll_fraud_findings(state, now, &mut found);
    found.extend(call_limits::findings(state, now));
    found
}

/// Extensions whose trunk calls suggest toll fraud with a stolen password.
fn toll_fraud_findings(state: &State, now: TimeMs, found: &mut Vec<Finding>) {
    for row in state.usage.values() {
        let Some((anomaly, _)) = row.anomaly.filter(|(_, until)| *until > now) else {
            continue;
        };
        let id = &row.extension;
        let what = format!("extension {id} {}", strowger_api::reword(anomaly.description()));
        let next = "check with its user; if they did not make the calls, change its password";
        let finding = Finding::new(code::SUSPICIOUS_CALLS, id, what, next);
        found.push(finding.since(row.window_start).warning());
    }
}

fn node_findings(state: &State) -> Vec<Finding> {
    let mut found = Vec::new();
    let up = state.nodes.values().filter(|node| node.up).count();
    let majority = state.nodes.len() / 2 + 1;
    for node in state.nodes.values() {
        let id = node.id;
        if !node.up {
            found.push(node_down_finding(state, node, up.saturating_sub(majority)));
            continue;
        }
        if node.draining {
            let calls = state.calls_of(id).count();
            let has_successor = state.nodes.values().any(|node| node.is_serving() && !node.draining);
            let what = match calls {
                _ if !has_successor => format!("{id} is draining, but no other node can take its calls"),
                0 => format!("{id} is drained and accepts no calls"),
                _ => format!("{id} is draining: no new calls, {calls} still active"),
            };
            let next = format!("after maintenance, run `strowger node undrain {id}`");
            found.push(Finding::new(code::NODE_DRAINED, id, what, &next).warning());
        }
    }
    found
}

fn node_down_finding(state: &State, node: &NodeRow, spare_nodes: usize) -> Finding {
    let id = node.id;
    // If an address has no holder and this node is eligible for it, it was lost when this node failed.
    let without_holder = state.addresses.values();
    let without_holder = without_holder.filter(|row| row.holder.is_none() && !row.barred.contains_key(&id));
    let without_holder: Vec<String> = without_holder.map(|row| row.address.to_string()).collect();
    let is_served = |address: &IpAddr| state.is_address_reachable(*address);
    let mut what = format!("{id} is down");
    if spare_nodes == 0 {
        // This clause comes first, because small screens truncate long lines.
        what.push_str("; one more node failure will lose quorum");
    }
    if !without_holder.is_empty() {
        what.push_str(&format!("; no other node can take over {}", without_holder.join(", ")));
    } else if !state.addresses.is_empty() && state.addresses.keys().all(is_served) {
        what.push_str("; other nodes hold all service addresses");
    }
    if let Some(last) = node.alarms.iter().max_by_key(|alarm| alarm.severity) {
        what = format!("{what}; last alarm: {}", last.what);
    }
    let next = "restart its daemon and check its log for the cause. If it is running, check its network";
    let finding = Finding::new(code::NODE_DOWN, id, what, next).since(node.since);
    if spare_nodes == 0 { finding } else { finding.warning() }
}

fn trunk_findings(state: &State, found: &mut Vec<Finding>) {
    for (tenant, row) in &state.sites {
        for (name, spec) in &row.site.trunks {
            let key = (tenant.clone(), name.clone());
            let in_use = count(state.channels_in_use(&key));
            if in_use >= u64::from(spec.channels) {
                let what = format!("trunk {name} is full: {in_use} of {} channels", spec.channels);
                let next = "further calls are rejected; raise `channels` if the carrier allows more";
                found.push(Finding::new(code::TRUNK_FULL, name, what, next));
            }
            if state.trunks.get(&key).is_some_and(|row| row.is_disabled) {
                // Its destinations' reachability matters only once it is re-enabled.
                let what = format!("trunk {name} is disabled for outbound calls");
                let next = format!("after maintenance, run `strowger trunk enable {name}`");
                found.push(Finding::new(code::TRUNK_DOWN, name, what, &next).warning());
            } else if let Some(finding) = unreachable_trunk_finding(state, &key, spec) {
                found.push(finding);
            }
        }
    }
}

/// Trunks whose registration has been failing for some time.
fn registration_findings(state: &State, now: TimeMs, found: &mut Vec<Finding>) {
    for row in state.trunks.values() {
        let registration = row.registration.as_ref();
        let Some((registration, since)) =
            registration.and_then(|registration| Some((registration, registration.failing_since?)))
        else {
            continue;
        };
        if now.since(since) < REGISTRATION_ALARM_MS {
            continue;
        }
        let name = &row.name;
        let what = format!("trunk {name} cannot register: {}", registration.answer);
        let next = "check the user, password and registrar in the site file, then contact the carrier";
        let finding = Finding::new(code::TRUNK_UNREGISTERED, name, what, next).since(since);
        let key = (row.tenant.clone(), name.clone());
        found.push(match state.trunk_state(&key) {
            TrunkState::Down => finding,
            _ => finding.warning(),
        });
    }
}

/// The destinations of a trunk that are down.
fn unreachable_trunk_finding(state: &State, key: &(TenantId, TrunkName), spec: &TrunkSpec) -> Option<Finding> {
    let destinations = &state.trunks.get(key)?.destinations;
    let configured = spec.destinations.iter();
    let down: Vec<(&String, &Destination)> = configured
        .filter_map(|choice| destinations.get_key_value(&choice.value))
        .filter(|(_, destination)| destination.reach == TrunkReachability::Down)
        .collect();
    let since = down.iter().map(|(_, destination)| destination.since).min()?;
    let details =
        down.iter().map(|(uri, destination)| format!("{uri} {}", strowger_api::reword(&destination.down_reason())));
    let details = details.collect::<Vec<_>>().join(", ");
    let (name, next) = (&key.1, "check the connection and the carrier; until it recovers, the trunk is tried last");
    let is_all_down = down.len() == spec.destinations.len();
    let finding = if is_all_down {
        let what = format!("trunk {name} is down: {details}");
        Finding::new(code::TRUNK_DOWN, name, what, next)
    } else {
        let what = format!("trunk {name} has an unreachable destination: {details}");
        Finding::new(code::TRUNK_DOWN, name, what, next).warning()
    };
    Some(finding.since(since))
}

/// The number of agents of a queue in each state.
#[derive(Default)]
struct Staff {
    /// Ready agents, whether or not they are eligible for the waiting callers.
    ready: u64,
    busy: u64,
    paused: u64,
    /// The first few paused agents: the name, and the pause reason with its duration.
    pauses: Vec<(String, String)>,
    no_phone: u64,
}

/// Queues in which callers wait and no agent is free.
fn queue_findings(state: &State, now: TimeMs, labels: &AgentLabels<'_>, found: &mut Vec<Finding>) {
    let mut waiting: BTreeMap<(&TenantId, &QueueName), Staff> = BTreeMap::new();
    for (tenant, row) in &state.sites {
        for queue in row.site.queues.keys() {
            let key = (tenant.clone(), queue.clone());
            if state.waiting_count(&key) > 0 && state.free_agents(&key) == 0 {
                waiting.insert((tenant, queue), Staff::default());
            }
        }
    }
    if waiting.is_empty() {
        return;
    }
    for (agent, spec) in agents_with_specs(state) {
        let Some(spec) = spec.filter(|_| agent.signed_in) else {
            continue;
        };
        for queue in agent.staffed_queues(Some(spec)) {
            if let Some(staff) = waiting.get_mut(&(&agent.tenant, queue)) {
                match agent.reported_state {
                    AgentState::Ready => staff.ready += 1,
                    AgentState::Paused => {
                        staff.paused += 1;
                        if staff.pauses.len() < limits::ALARM_PAUSES_INLINE {
                            let reason = agent.paused.as_deref().unwrap_or_default();
                            let duration = format_duration(now.since(agent.since));
                            let reason = format!("{reason} {duration}");
                            staff.pauses.push((labels.name(agent), reason));
                        }
                    }
                    AgentState::NoPhone => staff.no_phone += 1,
                    AgentState::SignedOut => {}
                    _ => staff.busy += 1,
                }
            }
        }
    }
    for ((tenant, queue), staff) in waiting {
        let key = (tenant.clone(), queue.clone());
        let longest = oldest_entry(state, &key).map_or(0, |entered| now.since(entered));
        let target = state.site(tenant).and_then(|site| site.queues.get(queue));
        let target = target.map_or(0, |spec| spec.sl_ms);
        let waiting = state.waiting_count(&key);
        // A short wait is normal in a queue and no reason for an alarm.
        if waiting > staff.busy || longest > target {
            found.push(starved_queue_finding(queue, waiting, longest, &staff));
        }
    }
}

/// The label for paused agents, which precedes their reasons.
const PAUSED: &str = "not ready";

fn starved_queue_finding(queue: &QueueName, waiting: u64, longest: u64, staff: &Staff) -> Finding {
    let longest = format_duration(longest);
    let mut what = format!("queue {queue}: {waiting} waiting, longest {longest}, no agent available");
    for (count, label) in [
        (staff.ready, "ready but not eligible"),
        (staff.paused, PAUSED),
        (staff.busy, "busy"),
        (staff.no_phone, "without a phone"),
    ] {
        if count > 0 {
            what.push_str(&format!("; {count} {label}"));
        }
        if count > 0 && label == PAUSED {
            let pauses = staff.pauses.iter();
            let pauses = pauses.map(|(name, reason)| format!("{name} {reason}"));
            what.push_str(&format!(" ({})", pauses.collect::<Vec<_>>().join(", ")));
        }
    }
    if staff.ready + staff.busy + staff.paused + staff.no_phone == 0 {
        what.push_str("; no agents signed in");
    }
    let anonymised = staff
        .pauses
        .iter()
        .fold(what.clone(), |text, (name, reason)| text.replacen(&format!("{name} {reason}"), reason, 1));
    let next = match staff.paused {
        0 => "sign in more agents",
        _ => "ask Not ready agents to go Ready, or sign in more agents",
    };
    let finding = Finding { client_text: Some(anonymised), ..Finding::new(code::QUEUE_STARVED, queue, what, next) };
    if staff.busy == 0 { finding } else { finding.warning() }
}

/// The prefix of the VIP wait alarm. The service layer inserts the customer's name.
pub const VIP: &str = "VIP has waited";

/// Priority callers who have waited longer than their tier's target, or else the queue's. One alarm per queue.
fn vip_findings(state: &State, now: TimeMs, found: &mut Vec<Finding>) {
    for (tenant, row) in &state.sites {
        for (queue, spec) in &row.site.queues {
            for call in state.waiting_calls(&(tenant.clone(), queue.clone())) {
                let entered = call.queue_entry.as_ref().map(|queue_entry| queue_entry.entered_at);
                let tier = row.site.tier_spec(call.tier.as_deref());
                let goal_ms = tier.and_then(|tier| tier.goal_ms).unwrap_or(spec.sl_ms);
                let entered = entered.filter(|at| call.priority > 0 && now.since(*at) > goal_ms);
                let Some(entered) = entered else { continue };
                let (waited, target) = (format_duration(now.since(entered)), format_duration(goal_ms));
                let what = format!("{VIP} {waited} in queue {queue} (target {target})");
                let next = "make an agent available; `+` in the console prioritises the call";
                found.push(Finding {
                    cause: queue.to_string(),
                    since: Some(entered.plus(goal_ms)),
                    ..Finding::new(code::VIP_WAITING, call.id, what, next).warning()
                });
            }
        }
    }
}

/// An agent as the subject of a sentence; a bare id is prefixed with "agent".
fn subject(name: &str, agent: &AgentRow) -> String {
    match name == agent.id.as_str() {
        true => format!("agent {name}"),
        false => name.to_owned(),
    }
}

fn agent_findings(state: &State, labels: &AgentLabels<'_>, found: &mut Vec<Finding>) {
    for agent in state.agents.values() {
        let code = if agent.signed_in && AgentRow::paused_by_misses(agent) {
            code::AGENT_MISSED
        } else if agent.overdue {
            code::PAUSE_OVERDUE
        } else {
            continue;
        };
        let (id, name) = (&agent.id, labels.name(agent));
        let who = subject(&name, agent);
        let reason = agent.paused.as_deref().unwrap_or_default();
        let what = match code {
            code::AGENT_MISSED => format!("{who} was set to Not ready: {reason}"),
            _ => format!("{who} exceeded the Not ready time limit for {reason}"),
        };
        let next = "check with the agent; `strowger agent ready` sets them to Ready";
        let finding = Finding::new(code, id, what, next).warning().with_name(name);
        found.push(finding.since(agent.since).grouped());
    }
}

/// Agents who have kept a caller on hold for longer than the queue allows.
fn hold_findings(state: &State, now: TimeMs, labels: &AgentLabels<'_>, found: &mut Vec<Finding>) {
    for call in state.calls.values() {
        let Some((agent, since)) = state.overdue_hold(call, now) else {
            continue;
        };
        let Some(row) = state.agents.get(&(call.tenant.clone(), agent.clone())) else {
            continue;
        };
        let name = labels.name(row);
        let what = format!("{} has kept a caller on hold too long", subject(&name, row));
        let next = "check with the agent; `strowger call list` shows the call";
        let finding = Finding::new(code::HOLD_TOO_LONG, agent, what, next).with_name(name).warning();
        found.push(finding.since(since).grouped());
    }
}

/// Agents who have requested help, or did not select an outcome for their last call in time.
fn desktop_findings(state: &State, labels: &AgentLabels<'_>, found: &mut Vec<Finding>) {
    for agent in state.agents.values().filter(|agent| agent.signed_in) {
        let (id, name) = (&agent.id, || labels.name(agent));
        if let Some(help) = &agent.desktop.help {
            let name = name();
            let mut what = format!("{} requests help", subject(&name, agent));
            if let Some(queue) = &help.queue {
                what.push_str(&format!(" in queue {queue}"));
            }
            if !help.text.trim().is_empty() {
                let words: Vec<&str> = help.text.split_whitespace().collect();
                what.push_str(&format!(": {}", words.join(" ")));
            }
            let next = "contact the agent; sending them a message also clears this alarm";
            let finding = Finding::new(code::AGENT_HELP, id, what, next).warning();
            found.push(finding.with_name(name).since(help.at));
        }
        let last = agent.desktop.last.as_ref();
        if let Some(last) = last.filter(|last| last.outcome.as_deref() == Some(NONE_GIVEN)) {
            let name = name();
            let who = subject(&name, agent);
            let what = format!("{who} did not select an outcome for {}", last.call);
            let next = "ask the agent to select one";
            let finding = Finding::new(code::OUTCOME_MISSING, id, what, next).warning();
            found.push(finding.with_name(name).since(last.ended_at).grouped());
        }
    }
}

/// Removes the agent's message, which may name a customer, from the text of a help alarm.
pub fn strip_help_text(what: &mut String) {
    let start = what.find(" requests help");
    let end = start.and_then(|at| Some(at + what[at..].find(": ")?));
    what.truncate(end.unwrap_or(what.len()));
}

/// An alarm's sort rank, by impact on callers; lowest first.
fn rank(alarm: &str, severity: Severity) -> u8 {
    match (alarm, severity) {
        (code::EMERGENCY_CALL, _) => 0,
        // An outage, or one failure away from it.
        (
            code::NO_QUORUM
            | code::NODE_DOWN
            | code::ADDRESS_WITHOUT_HOLDER
            | code::DISK_FULL
            | code::DISK_FAILED
            | code::NO_AUDIO
            | code::REGISTRATIONS_LOST
            | code::PHONES_STRANDED,
            Severity::Critical,
        ) => 0,
        (code::QUEUE_STARVED | code::QUEUE_THRESHOLD, _) => 1,
        (code::AGENT_HELP, _) => 2,
        (code::VIP_WAITING, _) => 3,
        (
            code::TRUNK_DOWN
            | code::TRUNK_FULL
            | code::TRUNK_REJECTING
            | code::TRUNK_UNREGISTERED
            | code::TRUNK_CERTIFICATE,
            _,
        ) => 4,
        (_, Severity::Critical) => 5,
        (code::ONE_WAY_AUDIO, _) => 6,
        (_, Severity::Warning) => 7,
    }
}

/// Builds one alarm per cause, most severe first. `first_seen` supplies the start time of causes that have none in the
/// state.
pub fn alarms(findings: Vec<Finding>, first_seen: impl Fn(&str, &str) -> TimeMs) -> Vec<api::Alarm> {
    let mut codes: BTreeMap<String, BTreeMap<String, Vec<Finding>>> = BTreeMap::new();
    for finding in findings {
        let causes = codes.entry(finding.code.clone()).or_default();
        causes.entry(finding.cause.clone()).or_default().push(finding);
    }
    let mut alarms = Vec::new();
    for (code, causes) in codes {
        let since = |finding: &Finding| finding.since.unwrap_or_else(|| first_seen(&code, &finding.cause));
        // Many causes under one code probably share a root cause that cannot be identified here.
        if causes.len() > limits::CAUSES_PER_CODE_MAX {
            let all = causes.into_values().flatten().collect();
            alarms.push(merge_findings(all, &since));
            continue;
        }
        alarms.extend(causes.into_values().map(|group| merge_findings(group, &since)));
    }
    alarms.sort_by_key(|(severity, since, alarm)| {
        let priority = rank(&alarm.code, *severity);
        (priority, Reverse(*severity), *since)
    });
    alarms.into_iter().map(|(.., alarm)| alarm).collect()
}

/// Merges a non-empty group of findings into one alarm, with the text of the most severe.
fn merge_findings(mut group: Vec<Finding>, since: &impl Fn(&Finding) -> TimeMs) -> (Severity, TimeMs, api::Alarm) {
    group.sort_by_key(|finding| (Reverse(finding.severity), since(finding)));
    let started = group.iter().map(since).min().unwrap_or_default();
    let total = group.len();
    let is_acknowledged = group.iter().all(|finding| finding.acknowledged_by.is_some());
    let (mut entities, mut names): (Vec<String>, Vec<String>) = (Vec::new(), Vec::new());
    for finding in &group {
        if entities.len() < limits::ALARM_NAMES_MAX && !entities.contains(&finding.about) {
            entities.push(finding.about.clone());
            names.push(finding.name.clone());
        }
    }
    let mut group = group.into_iter();
    let Some(worst) = group.next() else {
        return (Severity::Warning, started, api::Alarm::default());
    };
    let mut what = worst.what;
    // Call ids mean nothing to users, so calls are counted rather than listed.
    let calls = match &*worst.code {
        code::ONE_WAY_AUDIO => Some("calls have one-way audio"),
        code::VIP_WAITING => Some("VIPs are waiting too long"),
        _ => None,
    };
    if let Some(calls) = calls.filter(|_| total > 1) {
        what = format!("{total} {calls}; first: {what}");
    } else if total > 1 {
        let others = names.iter().filter(|name| **name != worst.name);
        let others = others.take(limits::ALARM_NAMES_INLINE).map(String::as_str);
        let others: Vec<&str> = others.collect();
        let rest = total.saturating_sub(1 + others.len());
        let listed = others.join(", ");
        what.push_str(&match (others.is_empty(), rest) {
            (true, _) => format!("; and {rest} similar"),
            (false, 0) => format!("; also {listed}"),
            (false, _) => format!("; also {listed} and {rest} more"),
        });
    }
    let alarm = api::Alarm {
        code: worst.code,
        severity: worst.severity.as_str().to_owned(),
        what,
        since_at: started.into(),
        count: count(total),
        next: worst.next,
        acknowledged_by: worst.acknowledged_by.filter(|_| is_acknowledged),
        entities,
        names,
    };
    (worst.severity, started, alarm)
}

#[cfg(test)]
mod tests;
