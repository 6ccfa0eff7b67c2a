//! `strowger doctor`: checks a running cluster through its API, without changing it.

pub mod audio;
mod ca;
mod connectors;
mod continuous_backup;
mod networks;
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
use strowger_api::{Alarm, CallAudioQuality, CallStats, Cluster, ExtensionInfo, Node, Overview, Trunk};

use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::{limits, text};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Fine,
    /// Informational; no immediate action is needed.
    Note,
    /// The check could not be evaluated.
    Unknown,
    /// Needs attention, but nothing has failed.
    Warning,
    Wrong,
}

struct Check {
    name: &'static str,
    outcome: Outcome,
    detail: String,
}

impl Check {
    /// For checks of replicated state: without quorum it may be stale, so a pass becomes `Unknown`.
    fn needs_quorum(mut self, alarms: &[Alarm]) -> Self {
        if self.outcome == Outcome::Fine && alarms.iter().any(|alarm| alarm.code == "SW0605") {
            self.outcome = Outcome::Unknown;
            "no quorum: this node's state may be out of date".clone_into(&mut self.detail);
        }
        self
    }

    /// For findings about other nodes. Without a leader, this node cannot tell their failure from a partition.
    fn needs_leader(mut self, nodes: &[Node]) -> Self {
        let has_findings = matches!(self.outcome, Outcome::Wrong | Outcome::Warning);
        if has_findings && nodes.iter().all(|node| node.role != "leader") {
            self.detail += " (as seen from this node, which may be partitioned)";
            if reaches_majority(nodes) {
                self.outcome = Outcome::Unknown;
            }
        }
        self
    }

    /// For checks of per-node status: a pass becomes `Unknown` if any node did not respond.
    fn needs_all(mut self, nodes: &[Node]) -> Self {
        let silent = nodes.iter().filter(|node| node.applied.is_none());
        let silent: Vec<&str> = silent.map(|node| node.id.as_str()).collect();
        if self.outcome == Outcome::Fine && !silent.is_empty() {
            self.outcome = Outcome::Unknown;
            self.detail = format!("no response from {}; other nodes: {}", silent.join(", "), self.detail);
        }
        self
    }

    /// Sets the outcome of a check that did not pass.
    fn counts_as(mut self, outcome: Outcome) -> Self {
        if self.outcome != Outcome::Fine {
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
    let figures = session.client.call(ops::statistics_live())?;
    let overview = session.client.call(ops::overview())?;
    let calls = visible::<CallAudioQuality>(session, ops::call_list().cast())?.unwrap_or_default();
    let mut checks = vec![
        urls_answer(session),
        nodes_answer(&nodes).needs_leader(&nodes),
        one_leader(&nodes),
        lag_is_small(&nodes).needs_all(&nodes),
        one_version(&nodes).needs_all(&nodes),
        clocks_agree(&overview.alarms).needs_quorum(&overview.alarms).needs_all(&nodes),
        certificates_last(&nodes, jiff::Timestamp::now(), &zone).needs_all(&nodes),
        addresses_are_held(&cluster, &nodes).needs_leader(&nodes).needs_quorum(&overview.alarms),
        figures_add_up(&figures),
        invariants_hold(&overview),
        reachability::check_registrations(&overview.alarms).needs_quorum(&overview.alarms),
        reachability::check_call_audio(&overview.alarms, &calls).needs_quorum(&overview.alarms),
        reachability::check_inbound_calls(&overview.alarms),
        recordings_are_doubled(cluster.nodes, &overview.alarms).needs_quorum(&overview.alarms).needs_all(&nodes),
        audio::check_recording_audio(&cluster).needs_quorum(&overview.alarms).needs_all(&nodes),
        scrub::last_completed(&nodes, &overview.alarms, jiff::Timestamp::now(), &zone),
        backup_is_new(&cluster, &overview.alarms, &zone),
    ];
    checks.extend(zones::run(session, &nodes, &overview.alarms));
    checks.extend(continuous_backup::run(&cluster, &overview.alarms, &zone));
    if let Some(trunks) = visible(session, ops::trunk_list())? {
        checks.push(trunks_work(&trunks, &overview.alarms).needs_quorum(&overview.alarms));
        checks.extend(networks::run(session));
    }
    if let Some(extensions) = visible(session, ops::extension_list())? {
        checks.push(phones_log_in(&extensions, &overview.alarms).needs_quorum(&overview.alarms));
    }
    checks.extend(ca::run(session, &overview.alarms, &zone));
    checks.extend(routing::run(&cluster, &nodes, &overview.alarms));
    checks.extend(reporting::run(session));
    checks.extend(connectors::run(session, &overview.alarms)?);
    // Older nodes lack this route.
    if session.client.call(ops::fax_lines().json_items()).is_ok_and(|lines| !lines.is_empty()) {
        checks.push(fax_works(&overview.alarms).needs_quorum(&overview.alarms).needs_all(&nodes));
    }
    // State hashes are comparable only at the same applied index, so let the nodes converge.
    for _ in 1..limits::HASH_ROUNDS {
        if applied_differs(&nodes) {
            std::thread::sleep(limits::HASH_PAUSE);
            nodes = session.client.call(ops::node_list())?;
        }
    }
    checks.push(states_are_equal(&nodes).needs_all(&nodes));
    checks.push(no_alarms(&overview));
    report(session, &checks)
}

/// Fetches a list; `None` if the token's scope forbids it.
fn visible<T: DeserializeOwned>(session: &Session, request: Request<Vec<T>>) -> Result<Option<Vec<T>>, Failure> {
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
                Outcome::Fine => "fine",
                Outcome::Note => "note",
                Outcome::Unknown => "unknown",
                Outcome::Warning => "warning",
                Outcome::Wrong => "wrong",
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
    let wrong = checks.iter().filter(|check| check.outcome == Outcome::Wrong);
    match wrong.count() {
        0 => Ok(Exit::Done),
        wrong => Err(Failure::Unwell { wrong, checks: checks.len() }),
    }
}

/// Builds a check that fails if there are any `problems`.
fn check(name: &'static str, wrong: &[String], fine: String) -> Check {
    let detail = if wrong.is_empty() { fine } else { wrong.join(", ") };
    Check {
        name,
        outcome: if wrong.is_empty() { Outcome::Fine } else { Outcome::Wrong },
        detail: text::sanitise(&detail).into_owned(),
    }
}

fn urls_answer(session: &Session) -> Check {
    let endpoints = &session.client.access().endpoints;
    let silent: Vec<Failure> = endpoints
        .iter()
        .enumerate()
        .filter_map(|(index, _)| session.client.get_from::<Cluster>(index, ops::cluster_show().target()).err())
        .collect();
    some_urls_answer(endpoints.len(), &silent)
}

/// Reports how many endpoints respond, and why the others do not.
fn some_urls_answer(all: usize, silent: &[Failure]) -> Check {
    let whys = silent.iter().map(|failure| match failure {
        Failure::NoNode { tried } => tried.clone(),
        other => other.to_string(),
    });
    let whys: Vec<String> = whys.collect();
    let count = format!("{} of {all}", all.saturating_sub(silent.len()));
    let wrong = (!whys.is_empty()).then(|| format!("{count}; {}", whys.join(", ")));
    check("URLs given answer", wrong.as_slice(), count)
}

fn nodes_answer(nodes: &[Node]) -> Check {
    let wrong: Vec<String> = nodes
        .iter()
        .filter(|node| !matches!(node.state.as_str(), "up" | "draining") || node.applied.is_none())
        .map(|node| format!("{} is {}", node.id, node.detail.as_ref().unwrap_or(&node.state)))
        .collect();
    let name = "nodes are up and answer";
    if wrong.is_empty() && nodes.len() == 2 {
        let both = "2 of 2; one node failure loses quorum and blocks new calls: failover needs three nodes";
        return check(name, &[both.to_owned()], String::new()).counts_as(Outcome::Note);
    }
    check(name, &wrong, format!("{} of {0}", nodes.len()))
}

fn clocks_agree(alarms: &[Alarm]) -> Check {
    let faults = ["SW0450", "SW0611"].map(|code| with_remedy(alarms, code)).concat();
    check("clocks", &faults, "all within 500 ms of cluster time".to_owned())
}

const PARTITIONED: &str = "this node reaches a majority but no leader: it is partitioned from the leader, or an \
                           election is running; run `strowger doctor` against another node";

fn reaches_majority(nodes: &[Node]) -> bool {
    let voters = || nodes.iter().filter(|node| node.role != "learner");
    voters().filter(|node| node.applied.is_some()).count() * 2 > voters().count()
}

fn one_leader(nodes: &[Node]) -> Check {
    let leaders: Vec<&str> = nodes.iter().filter(|node| node.role == "leader").map(|node| node.id.as_str()).collect();
    let wrong = match leaders.len() {
        1 => Vec::new(),
        0 if reaches_majority(nodes) => vec![PARTITIONED.to_owned()],
        0 => vec!["no leader: quorum is lost or this node is partitioned, so it rejects new calls".to_owned()],
        _ => vec![leaders.join(" and ")],
    };
    check("one leader", &wrong, leaders.join(""))
}

fn lag_is_small(nodes: &[Node]) -> Check {
    let wrong: Vec<String> = nodes
        .iter()
        .filter_map(|node| node.lag.filter(|lag| *lag > limits::LAG_MAX).map(|lag| (node, lag)))
        .map(|(node, lag)| format!("{} is {lag} entries behind", node.id))
        .collect();
    let most = nodes.iter().filter_map(|node| node.lag).max().unwrap_or(0);
    check("nodes keep up", &wrong, format!("at most {most} entries behind"))
}

fn one_version(nodes: &[Node]) -> Check {
    let mut versions: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for node in nodes {
        if let Some(version) = &node.version {
            versions.entry(version).or_default().push(&node.id);
        }
    }
    let each: Vec<String> = versions.iter().map(|(version, ids)| format!("{version} on {}", ids.join(" "))).collect();
    let wrong = if each.len() > 1 { each.clone() } else { Vec::new() };
    check("one program version", &wrong, each.join(""))
}

/// Nodes renew their certificates well before the margin, so a closer expiry indicates failed renewal or a wrong clock.
fn certificates_last(nodes: &[Node], now: jiff::Timestamp, zone: &TimeZone) -> Check {
    let shown = |end: &jiff::Timestamp| text::local(&end.to_string(), zone);
    let (mut wrong, mut ends) = (Vec::new(), Vec::new());
    for node in nodes {
        for (name, end, margin) in [
            ("the certificate", &node.certificate_ends_at, limits::CERTIFICATE_LEFT_MIN),
            ("the SIP certificate", &node.sip_certificate_ends_at, limits::SIP_CERTIFICATE_LEFT_MIN),
        ] {
            let Some(end) = end.as_ref().and_then(|end| end.parse::<jiff::Timestamp>().ok()) else {
                continue;
            };
            if end < now + margin {
                wrong.push(format!("{name} of {} expires {}", node.id, shown(&end)));
            }
            ends.push(end);
        }
    }
    let first = ends.into_iter().min();
    let fine = match first {
        Some(end) => format!("earliest expiry {}", shown(&end)),
        None => "none in use".to_owned(),
    };
    check("certificates last", &wrong, fine)
}

const HELD: &str = "service addresses are held";

fn addresses_are_held(cluster: &Cluster, nodes: &[Node]) -> Check {
    if cluster.service_addresses.is_empty() {
        let none = "no site configuration yet: create one and run `strowger site apply FILE`";
        return check(HELD, &[none.to_owned()], String::new());
    }
    let up = |id: &str| nodes.iter().any(|node| node.id == id && node.state != "down");
    let wrong: Vec<String> = cluster
        .service_addresses
        .iter()
        .filter_map(|address| match &address.node {
            None if address.refused_by.is_empty() => Some(format!("{} is unassigned", address.address)),
            None => {
                let why = address.refused_by.join("; ");
                Some(format!("{} is unassigned ({why})", address.address))
            }
            Some(node) if !up(node) => Some(format!("{} is assigned to {node}, which is down", address.address)),
            Some(_) => None,
        })
        .collect();
    check(HELD, &wrong, format!("{} of {0}", cluster.service_addresses.len()))
}

/// Finds unusable trunks, including those known only from the rejected-calls alarm. Registration is checked directly,
/// because its alarm is delayed by a minute.
fn trunks_work(trunks: &[Trunk], alarms: &[Alarm]) -> Check {
    // A registration stays valid until it expires, even after the registrar rejects a refresh.
    let is_refused = |trunk: &Trunk| {
        let answer = trunk.answer.as_ref();
        answer.is_some_and(|answer| trunk.registered.is_none() || !answer.starts_with('2'))
    };
    let words = |trunk: &Trunk| {
        let answer = trunk.answer.iter().filter(|_| is_refused(trunk));
        let answer = answer.map(|answer| match &trunk.registered {
            Some(_) => format!("until its registration expires; registrar: {answer}"),
            None => format!("registrar: {answer}"),
        });
        let down = trunk.destinations.iter().filter(|to| to.state == "down");
        let down = down.map(|to| format!("{} is down", to.uri));
        let why: Vec<String> = answer.chain(down).collect();
        let (name, state) = (&trunk.name, &trunk.state);
        if why.is_empty() { format!("{name} is {state}") } else { format!("{name} is {state} ({})", why.join("; ")) }
    };
    let is_down = |trunk: &&Trunk| trunk.state == "down";
    let refusing = alarms.iter().filter(|alarm| alarm.code == "SW0634");
    let refusing = refusing.map(|alarm| alarm.what.clone());
    let down = trunks.iter().filter(is_down).map(words).chain(refusing);
    let down: Vec<String> = down.collect();
    if !down.is_empty() {
        return check(TRUNKS, &down, String::new());
    }
    let doubtful = |trunk: &&Trunk| trunk.state == "registering" || is_refused(trunk);
    let doubtful: Vec<String> = trunks.iter().filter(doubtful).map(words).collect();
    if !doubtful.is_empty() {
        return check(TRUNKS, &doubtful, String::new()).counts_as(Outcome::Warning);
    }
    let unknown = trunks.iter().filter(|trunk| trunk.state == "unknown");
    let unknown = unknown.map(|trunk| format!("{} has no status yet", trunk.name));
    let unknown: Vec<String> = unknown.collect();
    check(TRUNKS, &unknown, "no trunks down".to_owned()).counts_as(Outcome::Unknown)
}

const TRUNKS: &str = "trunks can be used";

/// Finds unregistered extensions with a recent authentication failure, and phones that use an unknown extension, which
/// an alarm reports.
fn phones_log_in(extensions: &[ExtensionInfo], alarms: &[Alarm]) -> Check {
    let refused = extensions.iter().filter(|one| one.registrations == 0);
    let refused = refused.filter_map(|one| Some((&one.extension, one.refused.as_ref()?)));
    let mut refused: Vec<String> = refused.map(|(own, why)| format!("{own}: {why}")).collect();
    let more = refused.len().saturating_sub(limits::REFUSED_NAMED);
    if more > 0 {
        refused.truncate(limits::REFUSED_NAMED);
        refused.push(format!("and {more} more"));
    }
    refused.extend(with_remedy(alarms, "SW0312"));
    let fine = "no recent authentication failures".to_owned();
    check("phones log in", &refused, fine).counts_as(Outcome::Warning)
}

fn figures_add_up(figures: &[CallStats]) -> Check {
    let wrong: Vec<String> = figures
        .iter()
        .filter_map(|f| {
            let sum = [f.answered, f.abandoned, f.overflowed, f.callback_taken, f.node_lost, f.waiting]
                .iter()
                .fold(0_u64, |sum, part| sum.saturating_add(*part));
            (f.offered != sum).then(|| format!("{} {}: offered {}, sum {sum}", f.tenant, f.name, f.offered))
        })
        .collect();
    check("offered is the sum of its parts", &wrong, format!("{} queues", figures.len()))
}

/// Each node checks its invariants every second; the responding node reports a violation as an alarm.
fn invariants_hold(overview: &Overview) -> Check {
    let alarms = overview.alarms.iter();
    let wrong: Vec<String> = alarms.filter(|alarm| alarm.code == "SW0406").map(|alarm| alarm.what.clone()).collect();
    check("invariants hold", &wrong, "checked every second".to_owned())
}

/// The leader counts recordings with only one copy, and each node reports whether its active recordings are being
/// replicated.
fn recordings_are_doubled(nodes: u64, alarms: &[Alarm]) -> Check {
    let name = "recordings are on two nodes";
    if nodes < 2 {
        let single = "single node: recordings are not replicated".to_owned();
        return check(name, &[single], String::new()).counts_as(Outcome::Note);
    }
    let is_single = |alarm: &&Alarm| ["SW0642", "SW0643"].contains(&alarm.code.as_str());
    let single = alarms.iter().filter(is_single);
    let single: Vec<String> = single.map(|alarm| alarm.what.clone()).collect();
    let fine = "all recordings replicated".to_owned();
    check(name, &single, fine).counts_as(Outcome::Warning)
}

/// Each node probes its modem, and raises an alarm if that fails.
fn fax_works(alarms: &[Alarm]) -> Check {
    let lacks_modem = alarms.iter().any(|alarm| alarm.code == "SW0840" && alarm.severity != "warning");
    let problems = ["SW0840", "SW0842", "SW0843"].map(|code| with_remedy(alarms, code)).concat();
    check("fax", &problems, "libspandsp and Ghostscript are installed".to_owned()).counts_as(if lacks_modem {
        Outcome::Wrong
    } else {
        Outcome::Warning
    })
}

/// Nodes take a daily backup, and raise an alarm if it fails or the latest one is stale.
fn backup_is_new(cluster: &Cluster, alarms: &[Alarm], zone: &TimeZone) -> Check {
    let name = "a backup is there";
    let late = with_remedy(alarms, "SW0128");
    if !late.is_empty() {
        return check(name, &late, String::new()).counts_as(Outcome::Warning);
    }
    let Some(newest) = &cluster.backup_at else {
        let none =
            "no backup yet: run `strowgerd backup --to DIR` on a node; the package also schedules a nightly backup";
        return check(name, &[none.to_owned()], String::new()).counts_as(Outcome::Note);
    };
    let newest = text::local(newest, zone);
    if !cluster.key_saved {
        let told = format!(
            "latest backup {newest}, but its password encryption key has not been exported: run \
             `strowgerd backup --to DIR --key-to FILE` and store FILE separately"
        );
        return check(name, &[told], String::new()).counts_as(Outcome::Warning);
    }
    check(name, &[], format!("latest backup {newest}"))
}

/// The alarms with this code, each followed by its remedy.
fn with_remedy(alarms: &[Alarm], code: &str) -> Vec<String> {
    let alarms = alarms.iter().filter(|alarm| alarm.code == code);
    let told = alarms.map(|alarm| format!("{}; {}", alarm.what, alarm.next));
    told.collect()
}

fn applied_differs(nodes: &[Node]) -> bool {
    let mut applied: Vec<u64> = nodes.iter().filter_map(|node| node.applied).collect();
    applied.dedup();
    applied.len() > 1
}

/// Compares state hashes. That is possible only between nodes that have applied the same entries.
fn states_are_equal(nodes: &[Node]) -> Check {
    let mut hashes: BTreeMap<u64, BTreeMap<&str, Vec<&str>>> = BTreeMap::new();
    for node in nodes {
        if let (Some(applied), Some(hash)) = (node.applied, &node.state_hash) {
            hashes.entry(applied).or_default().entry(hash).or_default().push(&node.id);
        }
    }
    let wrong: Vec<String> = hashes
        .iter()
        .filter(|(_, at)| at.len() > 1)
        .map(|(applied, at)| {
            let sides: Vec<String> = at.values().map(|ids| ids.join(" ")).collect();
            format!("at entry {applied}: {}", sides.join(" differs from "))
        })
        .collect();
    let most = hashes.values().flat_map(BTreeMap::values).map(Vec::len).max().unwrap_or(0);
    if wrong.is_empty() && most < nodes.len().min(2) {
        let why = "no two nodes were at the same log entry".to_owned();
        return check("states are equal", &[why], String::new()).counts_as(Outcome::Unknown);
    }
    check("states are equal", &wrong, format!("{most} nodes compared"))
}

fn no_alarms(overview: &Overview) -> Check {
    let describe = |alarm: &Alarm| match &alarm.acknowledged_by {
        Some(by) => format!("{} {} (acknowledged by {by})", alarm.code, alarm.what),
        None => format!("{} {}", alarm.code, alarm.what),
    };
    let alarms: Vec<String> = overview.alarms.iter().map(describe).collect();
    let open = overview.alarms.iter().filter(|alarm| alarm.acknowledged_by.is_none());
    let outcome = match open.map(|alarm| alarm.severity != "warning").max() {
        Some(true) => Outcome::Wrong,
        Some(false) => Outcome::Warning,
        None => Outcome::Note,
    };
    check("no alarms", &alarms, "none".to_owned()).counts_as(outcome)
}

/// The display form of a check name or result. Scripts match on the JSON and CSV values, so only tables differ.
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
        HELD => "service addresses",
        "offered is the sum of its parts" => "queue statistics",
        "invariants hold" => "invariants",
        "phones stay registered" => "registrations",
        "talks have sound" => "call audio",
        "callers reach your numbers" => "inbound calls",
        "recordings are on two nodes" => "recording replication",
        "recordings have their sound" => "recording files",
        "a backup is there" => "backup",
        TRUNKS => "trunks",
        "phones log in" => "phone authentication",
        "states are equal" => "state consistency",
        "no alarms" => "alarms",
        "fine" => "ok",
        "wrong" => "failed",
        other => other,
    }
}

#[cfg(test)]
mod tests;
