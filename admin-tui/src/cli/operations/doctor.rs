//! `strowger doctor`: checks a running cluster through its API, without changing it.

pub mod audio;
mod ca;
mod connectors;
mod continuous_backup;
mod latency;
mod networks;
mod node_files;
pub mod reachability;
mod reporting;
mod routing;
mod scrub;
mod zones;

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use strowger_api::ops::{self, Request};
use strowger_api::{Alarm, CallAudioQuality, CallStats, Cluster, ExtensionInfo, Node, Overview, Queue, Trunk};

use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::{limits, text};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Passed,
    /// Informational; no immediate action is needed.
    Note,
    /// The check could not be evaluated.
    Unknown,
    /// Needs attention, but nothing has failed.
    Warning,
    Failed,
}

struct Check {
    name: &'static str,
    outcome: Outcome,
    detail: String,
}

impl Check {
    /// Downgrades a pass to `Unknown` if there is no quorum, since the replicated state may then be stale.
    fn needs_quorum(mut self, alarms: &[Alarm]) -> Self {
        if self.outcome == Outcome::Passed && alarms.iter().any(|alarm| alarm.code == "SW0605") {
            self.outcome = Outcome::Unknown;
            "no quorum: this node's state may be out of date".clone_into(&mut self.detail);
        }
        self
    }

    /// Qualifies findings about other nodes if this node sees no leader, since it cannot then distinguish their failure
    /// from a network partition.
    fn needs_leader(mut self, nodes: &[Node]) -> Self {
        let has_findings = matches!(self.outcome, Outcome::Failed | Outcome::Warning);
        if has_findings && nodes.iter().all(|node| node.role != "leader") {
            self.detail += " (as seen from this node, which may be partitioned)";
            if reaches_majority(nodes) {
                self.outcome = Outcome::Unknown;
            }
        }
        self
    }

    /// Downgrades a pass to `Unknown` if any node did not respond.
    fn needs_all_nodes(mut self, nodes: &[Node]) -> Self {
        let unresponsive = nodes.iter().filter(|node| node.applied.is_none());
        let unresponsive: Vec<&str> = unresponsive.map(|node| node.id.as_str()).collect();
        if self.outcome == Outcome::Passed && !unresponsive.is_empty() {
            self.outcome = Outcome::Unknown;
            self.detail = format!("no response from {}; other nodes: {}", unresponsive.join(", "), self.detail);
        }
        self
    }

    /// Like [`Self::needs_all_nodes`], for the nodes that hold a service address.
    fn needs_serving_nodes(self, nodes: &[Node]) -> Self {
        let serving: Vec<Node> = nodes.iter().filter(|node| !node.service_addresses.is_empty()).cloned().collect();
        self.needs_all_nodes(&serving)
    }

    /// Sets the outcome of a check that did not pass.
    fn with_severity(mut self, outcome: Outcome) -> Self {
        if self.outcome != Outcome::Passed {
            self.outcome = outcome;
        }
        self
    }
}

/// Runs all checks, and exits with 1 if any fails. Notes and warnings do not affect the exit code.
pub fn run(session: &Session) -> Result<Exit, Failure> {
    let cluster = session.client.call(ops::cluster_show())?;
    let zone = TimeZone::get(&cluster.timezone).unwrap_or(TimeZone::UTC);
    let mut nodes = session.client.call(ops::node_list())?;
    let stats = session.client.call(ops::statistics_live())?;
    let overview = session.client.call(ops::overview())?;
    let calls = list_if_permitted::<CallAudioQuality>(session, ops::call_list().cast())?;
    let mut checks = vec![
        check_endpoints(session),
        check_nodes(&nodes).needs_leader(&nodes),
        check_leader(&nodes),
        check_replication_lag(&nodes).needs_all_nodes(&nodes),
        latency::check_latency(&nodes, &overview.alarms).needs_all_nodes(&nodes),
        check_versions(&nodes).needs_all_nodes(&nodes),
        check_clocks(&overview.alarms).needs_quorum(&overview.alarms).needs_all_nodes(&nodes),
        check_certificate_expiry(&nodes, jiff::Timestamp::now(), &zone).needs_all_nodes(&nodes),
        check_service_addresses(&cluster, &nodes).needs_leader(&nodes).needs_quorum(&overview.alarms),
        check_queue_stats(&stats),
        check_invariants(&overview),
        reachability::check_registrations(&overview.alarms).needs_quorum(&overview.alarms),
        reachability::check_call_audio(&overview.alarms, calls.as_deref()).needs_quorum(&overview.alarms),
        reachability::check_inbound_calls(&overview.alarms).needs_serving_nodes(&nodes),
        check_recording_replication(cluster.nodes, &overview.alarms)
            .needs_quorum(&overview.alarms)
            .needs_all_nodes(&nodes),
        audio::check_recording_audio(&cluster).needs_quorum(&overview.alarms).needs_all_nodes(&nodes),
        scrub::check_scrub(&nodes, &overview.alarms, jiff::Timestamp::now(), &zone),
        check_backup(&cluster, &overview.alarms, &zone),
    ];
    checks.extend(list_if_permitted(session, ops::queue_list())?.as_deref().map(check_queue_owners));
    checks.extend(zones::run(session, &nodes, &overview.alarms));
    checks.extend(node_files::run(&nodes));
    checks.extend(continuous_backup::run(&cluster, &overview.alarms, &zone));
    if let Some(trunks) = list_if_permitted(session, ops::trunk_list())? {
        checks.push(check_trunks(&trunks, &overview.alarms).needs_quorum(&overview.alarms));
        checks.extend(networks::run(session));
    }
    match list_if_permitted(session, ops::extension_list()) {
        Ok(extensions) => checks.extend(extensions.map(|extensions| check_phone_auth(&extensions, &overview.alarms))),
        Err(failure) => checks.push(unknown(PHONE_AUTH, failure.to_string())),
    }
    checks.extend(ca::run(session, &overview.alarms, &zone));
    checks.extend(routing::run(&cluster, &nodes, &overview.alarms));
    checks.extend(reporting::run(session));
    checks.extend(connectors::run(session, &overview.alarms)?);
    // Older nodes lack this route.
    if session.client.call(ops::fax_lines().json_items()).is_ok_and(|lines| !lines.is_empty()) {
        checks.push(check_fax(&overview.alarms).needs_quorum(&overview.alarms).needs_all_nodes(&nodes));
    }
    // State hashes are comparable only at the same applied index, so let the nodes converge.
    for _ in 1..limits::HASH_ROUNDS {
        if applied_differs(&nodes) {
            std::thread::sleep(limits::HASH_PAUSE);
            nodes = session.client.call(ops::node_list())?;
        }
    }
    checks.push(check_state_hashes(&nodes).needs_all_nodes(&nodes));
    checks.push(check_alarms(&overview));
    report(session, &checks)
}

/// Fetches a list; `None` if the token's scope forbids it.
fn list_if_permitted<T: DeserializeOwned>(
    session: &Session,
    request: Request<Vec<T>>,
) -> Result<Option<Vec<T>>, Failure> {
    match session.client.call(request) {
        Ok(list) => Ok(Some(list)),
        Err(failure) if failure.status() == Some(403) => Ok(None),
        Err(failure) => Err(failure),
    }
}

fn report(session: &Session, checks: &[Check]) -> Result<Exit, Failure> {
    let rows: Vec<Value> = checks
        .iter()
        .map(|check| {
            let result = match check.outcome {
                Outcome::Passed => "fine",
                Outcome::Note => "note",
                Outcome::Unknown => "unknown",
                Outcome::Warning => "warning",
                Outcome::Failed => "wrong",
            };
            let [name, result] = [check.name, result].map(|value| label(session.output, value));
            json!({ "check": name, "result": result, "detail": check.detail })
        })
        .collect();
    let text = match session.output {
        Output::Json => render::json(&Value::Array(rows)),
        output @ (Output::Table | Output::Csv) => render::list(output, &shape::CHECK, &rows),
    };
    session.print(&text)?;
    let failed = checks.iter().filter(|check| check.outcome == Outcome::Failed);
    match failed.count() {
        0 => Ok(Exit::Done),
        failed => Err(Failure::ChecksFailed { failed, checks: checks.len() }),
    }
}

/// Builds a check that fails if there are any `problems`.
fn check(name: &'static str, problems: &[String], ok_detail: String) -> Check {
    let detail = if problems.is_empty() { ok_detail } else { problems.join(", ") };
    Check {
        name,
        outcome: if problems.is_empty() { Outcome::Passed } else { Outcome::Failed },
        detail: text::sanitise(&detail).into_owned(),
    }
}

fn unknown(name: &'static str, reason: String) -> Check {
    check(name, &[reason], String::new()).with_severity(Outcome::Unknown)
}

fn check_endpoints(session: &Session) -> Check {
    let endpoints = &session.client.access().endpoints;
    let problem = |index| match session.client.get_from::<Cluster>(index, ops::cluster_show().target()) {
        Ok(Cluster { leader: Some(_), .. }) => None,
        Ok(Cluster { nodes_up, nodes, .. }) => {
            Some(format!("{} has no quorum and reaches {nodes_up} of {nodes} nodes", session.client.endpoint(index)))
        }
        Err(Failure::NoNode { tried }) => Some(tried),
        Err(other) => Some(other.to_string()),
    };
    let problems: Vec<String> = (0..endpoints.len()).filter_map(problem).collect();
    assess_endpoints(endpoints.len(), &problems)
}

/// Reports how many endpoints respond with quorum, and why the others do not.
fn assess_endpoints(total: usize, reasons: &[String]) -> Check {
    let count = format!("{} of {total}", total.saturating_sub(reasons.len()));
    let problems = (!reasons.is_empty()).then(|| format!("{count}; {}", reasons.join(", ")));
    check("URLs given answer", problems.as_slice(), count)
}

fn check_nodes(nodes: &[Node]) -> Check {
    let problems: Vec<String> = nodes
        .iter()
        .filter(|node| !matches!(node.state.as_str(), "up" | "draining") || node.applied.is_none())
        .map(|node| format!("{} is {}", node.id, node.detail.as_ref().unwrap_or(&node.state)))
        .collect();
    let name = "nodes are up and answer";
    if problems.is_empty() && nodes.len() == 2 {
        let note = "2 of 2; one node failure loses quorum and blocks new calls: failover needs three nodes";
        return check(name, &[note.to_owned()], String::new()).with_severity(Outcome::Note);
    }
    check(name, &problems, format!("{} of {0}", nodes.len()))
}

fn check_clocks(alarms: &[Alarm]) -> Check {
    let problems = ["SW0450", "SW0611"].map(|code| alarms_with_remedy(alarms, code)).concat();
    check("clocks", &problems, "all within 500 ms of cluster time".to_owned())
}

const PARTITIONED: &str = "this node reaches a majority but no leader: it is partitioned from the leader, or an \
                           election is running; run `strowger doctor` against another node";

fn reaches_majority(nodes: &[Node]) -> bool {
    let voters = || nodes.iter().filter(|node| node.role != "learner");
    voters().filter(|node| node.applied.is_some()).count() * 2 > voters().count()
}

fn check_leader(nodes: &[Node]) -> Check {
    let leaders: Vec<&str> = nodes.iter().filter(|node| node.role == "leader").map(|node| node.id.as_str()).collect();
    let problems = match leaders.len() {
        1 => Vec::new(),
        0 if reaches_majority(nodes) => vec![PARTITIONED.to_owned()],
        0 => vec!["no leader: quorum is lost or this node is partitioned, so it rejects new calls".to_owned()],
        _ => vec![leaders.join(" and ")],
    };
    check("one leader", &problems, leaders.join(""))
}

fn check_replication_lag(nodes: &[Node]) -> Check {
    let problems: Vec<String> = nodes
        .iter()
        .filter_map(|node| node.lag.filter(|lag| *lag > limits::LAG_MAX).map(|lag| (node, lag)))
        .map(|(node, lag)| format!("{} is {lag} entries behind", node.id))
        .collect();
    let max_lag = nodes.iter().filter_map(|node| node.lag).max().unwrap_or(0);
    check("nodes keep up", &problems, format!("at most {max_lag} entries behind"))
}

fn check_versions(nodes: &[Node]) -> Check {
    let mut versions: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for node in nodes {
        if let Some(version) = &node.version {
            versions.entry(version).or_default().push(&node.id);
        }
    }
    let groups: Vec<String> = versions.iter().map(|(version, ids)| format!("{version} on {}", ids.join(" "))).collect();
    let problems = if groups.len() > 1 { groups.clone() } else { Vec::new() };
    check("one program version", &problems, groups.join(""))
}

/// Fails if a certificate is close to expiry. Nodes renew theirs well in advance, so that indicates a failed renewal or
/// a wrong clock.
fn check_certificate_expiry(nodes: &[Node], now: jiff::Timestamp, zone: &TimeZone) -> Check {
    let local_time = |expiry: &jiff::Timestamp| text::format_local_time(&expiry.to_string(), zone);
    let (mut problems, mut expiries) = (Vec::new(), Vec::new());
    for node in nodes {
        for (name, expiry, margin) in [
            ("the certificate", &node.certificate_expires_at, limits::CERTIFICATE_VALIDITY_MIN),
            ("the SIP certificate", &node.sip_certificate_expires_at, limits::SIP_CERTIFICATE_VALIDITY_MIN),
        ] {
            let Some(expiry) = expiry.as_ref().and_then(|expiry| expiry.parse::<jiff::Timestamp>().ok()) else {
                continue;
            };
            if expiry < now + margin {
                problems.push(format!("{name} of {} expires {}", node.id, local_time(&expiry)));
            }
            expiries.push(expiry);
        }
    }
    let earliest = expiries.into_iter().min();
    let ok_detail = match earliest {
        Some(expiry) => format!("earliest expiry {}", local_time(&expiry)),
        None => "none in use".to_owned(),
    };
    check("certificates last", &problems, ok_detail)
}

const SERVICE_ADDRESSES: &str = "service addresses are held";

fn check_service_addresses(cluster: &Cluster, nodes: &[Node]) -> Check {
    if cluster.service_addresses.is_empty() {
        let problem = "no site configuration yet: create one and run `strowger site apply FILE`";
        return check(SERVICE_ADDRESSES, &[problem.to_owned()], String::new());
    }
    let up = |id: &str| nodes.iter().any(|node| node.id == id && node.state != "down");
    let problems: Vec<String> = cluster
        .service_addresses
        .iter()
        .filter_map(|address| match &address.node {
            None if address.refused_by.is_empty() => Some(format!("{} is unassigned", address.address)),
            None => {
                let reason = address.refused_by.join("; ");
                Some(format!("{} is unassigned ({reason})", address.address))
            }
            Some(node) if !up(node) => Some(format!("{} is assigned to {node}, which is down", address.address)),
            Some(_) => None,
        })
        .collect();
    check(SERVICE_ADDRESSES, &problems, format!("{} of {0}", cluster.service_addresses.len()))
}

/// Finds trunks that are down or, according to an alarm, reject our calls. Registration status is checked directly,
/// because its alarm is delayed by a minute.
fn check_trunks(trunks: &[Trunk], alarms: &[Alarm]) -> Check {
    // A registration stays valid until it expires, even after the registrar rejects a refresh.
    let is_refused = |trunk: &Trunk| {
        let response = trunk.registrar_response.as_ref();
        response.is_some_and(|response| trunk.registered.is_none() || !response.starts_with('2'))
    };
    let describe = |trunk: &Trunk| {
        let response = trunk.registrar_response.iter().filter(|_| is_refused(trunk));
        let response = response.map(|response| match &trunk.registered {
            Some(_) => format!("until its registration expires; registrar: {response}"),
            None => format!("registrar: {response}"),
        });
        let down = trunk.destinations.iter().filter(|destination| destination.state == "down");
        let down = down.map(|destination| format!("{} is down", destination.uri));
        let reason: Vec<String> = response.chain(down).collect();
        let (name, state) = (&trunk.name, &trunk.state);
        if reason.is_empty() {
            format!("{name} is {state}")
        } else {
            format!("{name} is {state} ({})", reason.join("; "))
        }
    };
    let is_down = |trunk: &&Trunk| trunk.state == "down";
    let rejections = alarms.iter().filter(|alarm| alarm.code == "SW0634");
    let rejections = rejections.map(|alarm| alarm.what.clone());
    let down = trunks.iter().filter(is_down).map(describe).chain(rejections);
    let down: Vec<String> = down.collect();
    if !down.is_empty() {
        return check(TRUNKS, &down, String::new());
    }
    let degraded = |trunk: &&Trunk| trunk.state == "registering" || is_refused(trunk);
    let degraded: Vec<String> = trunks.iter().filter(degraded).map(describe).collect();
    if !degraded.is_empty() {
        return check(TRUNKS, &degraded, String::new()).with_severity(Outcome::Warning);
    }
    let unknown = trunks.iter().filter(|trunk| trunk.state == "unknown");
    let unknown = unknown.map(|trunk| format!("{} has no status yet", trunk.name));
    let unknown: Vec<String> = unknown.collect();
    check(TRUNKS, &unknown, "no trunks down".to_owned()).with_severity(Outcome::Unknown)
}

const TRUNKS: &str = "trunks can be used";
const PHONE_AUTH: &str = "phones log in";

/// Finds unregistered extensions with a recent authentication failure, and includes the alarms for phones that use an
/// unknown extension or fail the TLS handshake.
fn check_phone_auth(extensions: &[ExtensionInfo], alarms: &[Alarm]) -> Check {
    let rejected = extensions.iter().filter(|extension| extension.registrations == 0);
    let rejected = rejected.filter_map(|extension| Some((&extension.extension, extension.last_rejection.as_ref()?)));
    let mut rejected: Vec<String> = rejected.map(|(extension, reason)| format!("{extension}: {reason}")).collect();
    let omitted = rejected.len().saturating_sub(limits::AUTH_FAILURES_SHOWN);
    if omitted > 0 {
        rejected.truncate(limits::AUTH_FAILURES_SHOWN);
        rejected.push(format!("and {omitted} more"));
    }
    rejected.extend(["SW0312", "SW0317"].into_iter().flat_map(|code| alarms_with_remedy(alarms, code)));
    let ok_detail = "no recent authentication failures".to_owned();
    check(PHONE_AUTH, &rejected, ok_detail).with_severity(Outcome::Warning)
}

fn check_queue_stats(stats: &[CallStats]) -> Check {
    let problems: Vec<String> = stats
        .iter()
        .filter_map(|queue| {
            let sum = [
                queue.answered,
                queue.abandoned,
                queue.overflowed,
                queue.callback_taken,
                queue.node_lost,
                queue.waiting,
            ]
            .iter()
            .fold(0_u64, |sum, part| sum.saturating_add(*part));
            (queue.offered != sum)
                .then(|| format!("{} {}: offered {}, sum {sum}", queue.tenant, queue.name, queue.offered))
        })
        .collect();
    check("offered is the sum of its parts", &problems, format!("{} queues", stats.len()))
}

fn check_queue_owners(queues: &[Queue]) -> Check {
    let unowned: Vec<&str> = queues.iter().filter(|queue| queue.owner.is_none()).map(|queue| &*queue.name).collect();
    let problems = Vec::from_iter((!unowned.is_empty()).then(|| format!("no `owner` for {}", unowned.join(", "))));
    check("queue owners", &problems, "every queue has one".to_owned()).with_severity(Outcome::Note)
}

/// Reports invariant violations. Each node checks its invariants every second, and the responding node raises an alarm
/// for a violation.
fn check_invariants(overview: &Overview) -> Check {
    let alarms = overview.alarms.iter();
    let problems: Vec<String> = alarms.filter(|alarm| alarm.code == "SW0406").map(|alarm| alarm.what.clone()).collect();
    check("invariants hold", &problems, "no violations found".to_owned())
}

/// Reports the recording replication alarms: the leader counts recordings with only one copy, and each node reports
/// whether its active recordings are being replicated.
fn check_recording_replication(nodes: u64, alarms: &[Alarm]) -> Check {
    let name = "recordings are on two nodes";
    if nodes < 2 {
        let note = "single node: recordings are not replicated".to_owned();
        return check(name, &[note], String::new()).with_severity(Outcome::Note);
    }
    let is_replication_alarm = |alarm: &&Alarm| ["SW0642", "SW0643"].contains(&alarm.code.as_str());
    let unreplicated = alarms.iter().filter(is_replication_alarm);
    let unreplicated: Vec<String> = unreplicated.map(|alarm| alarm.what.clone()).collect();
    let ok_detail = "all recordings replicated".to_owned();
    check(name, &unreplicated, ok_detail).with_severity(Outcome::Warning)
}

/// Reports the fax alarms. Each node probes its fax modem, and raises an alarm if that fails.
fn check_fax(alarms: &[Alarm]) -> Check {
    let lacks_modem = alarms.iter().any(|alarm| alarm.code == "SW0840" && alarm.severity != "warning");
    let problems = ["SW0840", "SW0842", "SW0843"].map(|code| alarms_with_remedy(alarms, code)).concat();
    check("fax", &problems, "libspandsp and Ghostscript are installed".to_owned()).with_severity(if lacks_modem {
        Outcome::Failed
    } else {
        Outcome::Warning
    })
}

/// Checks that a recent backup exists and its key has been exported. Nodes raise an alarm if the daily backup fails or
/// the latest one is stale.
fn check_backup(cluster: &Cluster, alarms: &[Alarm], zone: &TimeZone) -> Check {
    let name = "a backup is there";
    let problems = alarms_with_remedy(alarms, "SW0128");
    if !problems.is_empty() {
        return check(name, &problems, String::new()).with_severity(Outcome::Warning);
    }
    let Some(newest) = &cluster.backup_at else {
        let note =
            "no backup yet: run `strowgerd backup --to DIR` on a node; the package also schedules a nightly backup";
        return check(name, &[note.to_owned()], String::new()).with_severity(Outcome::Note);
    };
    let newest = text::format_local_time(newest, zone);
    if !cluster.key_saved {
        let warning = format!(
            "latest backup {newest}, but its password encryption key has not been exported: run \
             `strowgerd backup --to DIR --key-to FILE` and store FILE separately"
        );
        return check(name, &[warning], String::new()).with_severity(Outcome::Warning);
    }
    check(name, &[], format!("latest backup {newest}"))
}

/// The alarms with this code, each followed by its remedy.
fn alarms_with_remedy(alarms: &[Alarm], code: &str) -> Vec<String> {
    let alarms = alarms.iter().filter(|alarm| alarm.code == code);
    let messages = alarms.map(|alarm| format!("{}; {}", alarm.what, alarm.next));
    messages.collect()
}

fn applied_differs(nodes: &[Node]) -> bool {
    let mut applied: Vec<u64> = nodes.iter().filter_map(|node| node.applied).collect();
    applied.dedup();
    applied.len() > 1
}

/// Compares state hashes. That is possible only between nodes that have applied the same entries.
fn check_state_hashes(nodes: &[Node]) -> Check {
    let mut hashes: BTreeMap<u64, BTreeMap<&str, Vec<&str>>> = BTreeMap::new();
    for node in nodes {
        if let (Some(applied), Some(hash)) = (node.applied, &node.state_hash) {
            hashes.entry(applied).or_default().entry(hash).or_default().push(&node.id);
        }
    }
    let problems: Vec<String> = hashes
        .iter()
        .filter(|(_, by_hash)| by_hash.len() > 1)
        .map(|(applied, by_hash)| {
            let sides: Vec<String> = by_hash.values().map(|ids| ids.join(" ")).collect();
            format!("at entry {applied}: {}", sides.join(" differs from "))
        })
        .collect();
    let compared = hashes.values().flat_map(BTreeMap::values).map(Vec::len).max().unwrap_or(0);
    if problems.is_empty() && compared < nodes.len().min(2) {
        let reason = "no two nodes were at the same log entry".to_owned();
        return unknown("states are equal", reason);
    }
    check("states are equal", &problems, format!("{compared} nodes compared"))
}

fn check_alarms(overview: &Overview) -> Check {
    let describe = |alarm: &Alarm| match &alarm.acknowledged_by {
        Some(by) => format!("{} {} (acknowledged by {by})", alarm.code, alarm.what),
        None => format!("{} {}", alarm.code, alarm.what),
    };
    let alarms: Vec<String> = overview.alarms.iter().map(describe).collect();
    let unacknowledged = overview.alarms.iter().filter(|alarm| alarm.acknowledged_by.is_none());
    let outcome = match unacknowledged.map(|alarm| alarm.severity != "warning").max() {
        Some(true) => Outcome::Failed,
        Some(false) => Outcome::Warning,
        None => Outcome::Note,
    };
    check("no alarms", &alarms, "none".to_owned()).with_severity(outcome)
}

/// Maps a check name or result to its label in table output. JSON and CSV keep the original values, because scripts
/// match on them.
fn label(output: Output, value: &str) -> &str {
    if output != Output::Table {
        return value;
    }
    match value {
        "URLs given answer" => "API URLs",
        "nodes are up and answer" => "node status",
        "one leader" => "leader",
        "nodes keep up" => "replication lag",
        "one program version" => "software version",
        "certificates last" => "certificate expiry",
        SERVICE_ADDRESSES => "service addresses",
        "offered is the sum of its parts" => "queue statistics",
        "invariants hold" => "invariants",
        "phones stay registered" => "registrations",
        "talks have sound" => "call audio",
        "callers reach your numbers" => "inbound calls",
        "recordings are on two nodes" => "recording replication",
        "recordings have their sound" => "recording files",
        "a backup is there" => "backup",
        TRUNKS => "trunks",
        PHONE_AUTH => "phone authentication",
        "states are equal" => "state consistency",
        "no alarms" => "alarms",
        "fine" => "ok",
        "wrong" => "failed",
        other => other,
    }
}

#[cfg(test)]
mod tests;
