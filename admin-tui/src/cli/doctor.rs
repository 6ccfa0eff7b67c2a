//! `strowger doctor`: checks a running cluster through its API, without changing it.

mod reach;
mod sounds;

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use strowger_core::api::{
    Alarm, CallSound, Cluster, ExtensionInfo, Figures, Node, Overview, Trunk,
};

use super::Session;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::{limits, text};

/// The result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Fine,
    /// Good to know. Nothing has to be done at once.
    Note,
    /// The fact cannot be measured now.
    Unknown,
    /// Somebody should look at it; nothing has failed.
    Warning,
    Wrong,
}

/// One check.
struct Check {
    name: &'static str,
    outcome: Outcome,
    detail: String,
}

impl Check {
    /// For a check that reads replicated state. Without quorum that is stale, so finding nothing proves nothing.
    fn needs_quorum(mut self, alarms: &[Alarm]) -> Self {
        if self.outcome == Outcome::Fine && alarms.iter().any(|alarm| alarm.code == "SW0605") {
            self.outcome = Outcome::Unknown;
            "no quorum: this node's state may be out of date".clone_into(&mut self.detail);
        }
        self
    }

    /// The same, but what it has found counts as `outcome`.
    fn counts_as(mut self, outcome: Outcome) -> Self {
        if self.outcome != Outcome::Fine {
            self.outcome = outcome;
        }
        self
    }
}

/// Makes every check; exit code 1 when one finds something wrong. Notes and warnings do not count.
pub fn run(session: &Session) -> Result<Exit, Failure> {
    let cluster: Cluster = session.client.get("/v1/cluster")?;
    let zone = TimeZone::get(&cluster.timezone).unwrap_or(TimeZone::UTC);
    let mut nodes: Vec<Node> = session.client.get("/v1/nodes")?;
    let figures: Vec<Figures> = session.client.get("/v1/figures")?;
    let overview: Overview = session.client.get("/v1/overview")?;
    let calls = visible::<CallSound>(session, "/v1/calls")?.unwrap_or_default();
    let mut checks = vec![
        urls_answer(session),
        nodes_answer(&nodes),
        one_leader(&nodes),
        lag_is_small(&nodes),
        one_version(&nodes),
        certificates_last(&nodes, jiff::Timestamp::now(), &zone),
        addresses_are_held(&cluster, &nodes).needs_quorum(&overview.alarms),
        figures_add_up(&figures),
        invariants_hold(&overview),
        reach::phones_stay(&overview.alarms).needs_quorum(&overview.alarms),
        reach::talks_have_sound(&overview.alarms, &calls).needs_quorum(&overview.alarms),
        reach::callers_get_in(&overview.alarms),
        recordings_are_doubled(cluster.nodes, &overview.alarms).needs_quorum(&overview.alarms),
        sounds::recordings_have_sound(&cluster).needs_quorum(&overview.alarms),
        backup_is_new(&cluster, &overview.alarms, &zone),
    ];
    if let Some(trunks) = visible::<Trunk>(session, "/v1/trunks")? {
        checks.push(trunks_work(&trunks, &overview.alarms).needs_quorum(&overview.alarms));
    }
    if let Some(extensions) = visible::<ExtensionInfo>(session, "/v1/extensions")? {
        checks.push(phones_log_in(&extensions, &overview.alarms).needs_quorum(&overview.alarms));
    }
    for _ in 1..limits::HASH_ROUNDS {
        if applied_differs(&nodes) {
            std::thread::sleep(limits::HASH_PAUSE);
            nodes = session.client.get("/v1/nodes")?;
        }
    }
    checks.push(states_are_equal(&nodes));
    checks.push(no_alarms(&overview));
    report(session, &checks)
}

/// The list at `path`; `None` for tokens for some queues only, which may not see it.
fn visible<T: DeserializeOwned>(session: &Session, path: &str) -> Result<Option<Vec<T>>, Failure> {
    match session.client.get(path) {
        Ok(list) => Ok(Some(list)),
        Err(Failure::Answered {
            status: Some(403), ..
        }) => Ok(None),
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
            json!({ "check": check.name, "result": result, "detail": check.detail })
        })
        .collect();
    let text = match session.output {
        Output::Json => render::json(&Value::Array(rows)),
        output @ (Output::Table | Output::Csv) => render::list(output, &shape::CHECK, &rows),
    };
    session.print(&text)?;
    let wrong = checks
        .iter()
        .filter(|check| check.outcome == Outcome::Wrong);
    match wrong.count() {
        0 => Ok(Exit::Done),
        wrong => Err(Failure::Unwell {
            wrong,
            checks: checks.len(),
        }),
    }
}

/// A check that fails when the list `wrong` is not empty.
fn check(name: &'static str, wrong: &[String], fine: String) -> Check {
    let detail = if wrong.is_empty() {
        fine
    } else {
        wrong.join(", ")
    };
    Check {
        name,
        outcome: if wrong.is_empty() {
            Outcome::Fine
        } else {
            Outcome::Wrong
        },
        detail: text::clean(&detail).into_owned(),
    }
}

fn urls_answer(session: &Session) -> Check {
    let endpoints = &session.client.access().endpoints;
    let silent: Vec<Failure> = endpoints
        .iter()
        .enumerate()
        .filter_map(|(index, _)| {
            session
                .client
                .get_from::<Cluster>(index, "/v1/cluster")
                .err()
        })
        .collect();
    some_urls_answer(endpoints.len(), &silent)
}

/// Says how many of all URLs answer, and why the others do not.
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
        .map(|node| format!("{} is {}", node.id, node.state))
        .collect();
    let name = "nodes are up and answer";
    if wrong.is_empty() && nodes.len() == 2 {
        let both = "2 of 2; if one fails, no new calls are taken: only three nodes survive that";
        return check(name, &[both.to_owned()], String::new()).counts_as(Outcome::Note);
    }
    check(name, &wrong, format!("{} of {0}", nodes.len()))
}

fn one_leader(nodes: &[Node]) -> Check {
    let leaders: Vec<&str> = nodes
        .iter()
        .filter(|node| node.role == "leader")
        .map(|node| node.id.as_str())
        .collect();
    let wrong = match leaders.len() {
        1 => Vec::new(),
        0 => vec!["none: no majority of the nodes agrees, so no new calls are taken".to_owned()],
        _ => vec![leaders.join(" and ")],
    };
    check("one leader", &wrong, leaders.join(""))
}

fn lag_is_small(nodes: &[Node]) -> Check {
    let wrong: Vec<String> = nodes
        .iter()
        .filter_map(|node| {
            node.lag
                .filter(|lag| *lag > limits::LAG_MAX)
                .map(|lag| (node, lag))
        })
        .map(|(node, lag)| format!("{} is {lag} entries behind", node.id))
        .collect();
    let most = nodes.iter().filter_map(|node| node.lag).max().unwrap_or(0);
    check(
        "nodes keep up",
        &wrong,
        format!("at most {most} entries behind"),
    )
}

fn one_version(nodes: &[Node]) -> Check {
    let mut versions: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for node in nodes {
        if let Some(version) = &node.version {
            versions.entry(version).or_default().push(&node.id);
        }
    }
    let each: Vec<String> = versions
        .iter()
        .map(|(version, ids)| format!("{version} on {}", ids.join(" ")))
        .collect();
    let wrong = if each.len() > 1 {
        each.clone()
    } else {
        Vec::new()
    };
    check("one program version", &wrong, each.join(""))
}

/// Nodes renew their certificates long before this: an earlier end shows that one does not, or that
/// a clock is wrong.
fn certificates_last(nodes: &[Node], now: jiff::Timestamp, zone: &TimeZone) -> Check {
    let ends = |node: &Node| node.certificate_ends_at.as_ref()?.parse().ok();
    let ends: Vec<(&Node, jiff::Timestamp)> = nodes
        .iter()
        .filter_map(|node| Some((node, ends(node)?)))
        .collect();
    let shown = |end: &jiff::Timestamp| text::local(&end.to_string(), zone);
    let soon = now + limits::CERTIFICATE_LEFT_MIN;
    let wrong: Vec<String> = ends
        .iter()
        .filter(|(_, end)| *end < soon)
        .map(|(node, end)| format!("that of {} ends {}", node.id, shown(end)))
        .collect();
    let first = ends.iter().map(|(_, end)| *end).min();
    let fine = match first {
        Some(end) => format!("none ends before {}", shown(&end)),
        None => "none is in use".to_owned(),
    };
    check("certificates last", &wrong, fine)
}

/// The name of the check of service addresses.
const HELD: &str = "service addresses are held";

fn addresses_are_held(cluster: &Cluster, nodes: &[Node]) -> Check {
    if cluster.service_addresses.is_empty() {
        let none = "none: no site is in force yet; write one and run `strowger site apply FILE`";
        return check(HELD, &[none.to_owned()], String::new());
    }
    let up = |id: &str| {
        nodes
            .iter()
            .any(|node| node.id == id && node.state != "down")
    };
    let wrong: Vec<String> = cluster
        .service_addresses
        .iter()
        .filter_map(|address| match &address.node {
            None if address.refused_by.is_empty() => {
                Some(format!("{} is held by nobody", address.address))
            }
            None => {
                let why = address.refused_by.join("; ");
                Some(format!("{} is held by nobody ({why})", address.address))
            }
            Some(node) if !up(node) => Some(format!(
                "{} is held by {node}, which is down",
                address.address
            )),
            Some(_) => None,
        })
        .collect();
    check(
        HELD,
        &wrong,
        format!("{} of {0}", cluster.service_addresses.len()),
    )
}

/// Finds trunks that calls cannot use, also where only the alarm about refused calls says so. The alarm
/// of a trunk that cannot register comes only after a minute.
fn trunks_work(trunks: &[Trunk], alarms: &[Alarm]) -> Check {
    // An earlier registration lasts for a while after the registrar has refused to renew it.
    let is_refused = |trunk: &Trunk| {
        let answer = trunk.answer.as_ref();
        answer.is_some_and(|answer| trunk.registered.is_none() || !answer.starts_with('2'))
    };
    let words = |trunk: &Trunk| {
        let answer = trunk.answer.iter().filter(|_| is_refused(trunk));
        let answer = answer.map(|answer| match &trunk.registered {
            Some(_) => format!("until its registration ends; registrar: {answer}"),
            None => format!("registrar: {answer}"),
        });
        let down = trunk.destinations.iter().filter(|to| to.state == "down");
        let down = down.map(|to| format!("{} does not work", to.uri));
        let why: Vec<String> = answer.chain(down).collect();
        let (name, state) = (&trunk.name, &trunk.state);
        if why.is_empty() {
            format!("{name} is {state}")
        } else {
            format!("{name} is {state} ({})", why.join("; "))
        }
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
    let unknown = unknown.map(|trunk| format!("{} is not known yet", trunk.name));
    let unknown: Vec<String> = unknown.collect();
    check(TRUNKS, &unknown, "none is down".to_owned()).counts_as(Outcome::Note)
}

/// The name of the check of trunks.
const TRUNKS: &str = "trunks can be used";

/// Finds extensions without a phone for which one has tried a wrong password lately, and phones whose extension
/// the site does not have. These are told in an alarm.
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
    let fine = "none was refused lately".to_owned();
    check("phones log in", &refused, fine).counts_as(Outcome::Warning)
}

fn figures_add_up(figures: &[Figures]) -> Check {
    let wrong: Vec<String> = figures
        .iter()
        .filter_map(|f| {
            let sum = [
                f.answered,
                f.abandoned,
                f.overflowed,
                f.callback_taken,
                f.node_lost,
                f.waiting,
            ]
            .iter()
            .fold(0_u64, |sum, part| sum.saturating_add(*part));
            (f.offered != sum)
                .then(|| format!("{} {}: offered {}, sum {sum}", f.tenant, f.name, f.offered))
        })
        .collect();
    check(
        "offered is the sum of its parts",
        &wrong,
        format!("{} queues", figures.len()),
    )
}

/// Each node checks its state every second. A violation is reported as an alarm by the node that
/// answers.
fn invariants_hold(overview: &Overview) -> Check {
    let alarms = overview.alarms.iter();
    let wrong: Vec<String> = alarms
        .filter(|alarm| alarm.code == "SW0406")
        .map(|alarm| alarm.what.clone())
        .collect();
    check("invariants hold", &wrong, "checked every second".to_owned())
}

/// The leader counts the recordings that have only one copy. Each node says whether those that it makes now
/// are copied.
fn recordings_are_doubled(nodes: u64, alarms: &[Alarm]) -> Check {
    let name = "recordings are on two nodes";
    if nodes < 2 {
        let single = "single node: each recording has one copy".to_owned();
        return check(name, &[single], String::new()).counts_as(Outcome::Note);
    }
    let is_single = |alarm: &&Alarm| ["SW0642", "SW0643"].contains(&alarm.code.as_str());
    let single = alarms.iter().filter(is_single);
    let single: Vec<String> = single.map(|alarm| alarm.what.clone()).collect();
    let fine = "none has only one copy".to_owned();
    check(name, &single, fine).counts_as(Outcome::Warning)
}

/// Nodes take a backup every day, and an alarm says when that fails or when the newest is old.
fn backup_is_new(cluster: &Cluster, alarms: &[Alarm], zone: &TimeZone) -> Check {
    let name = "a backup is there";
    let late = with_remedy(alarms, "SW0128");
    if !late.is_empty() {
        return check(name, &late, String::new()).counts_as(Outcome::Warning);
    }
    let Some(newest) = &cluster.backup_at else {
        let none = "none yet: `strowgerd backup --to DIR` takes one on a machine of the exchange; the package also \
                    takes one every night";
        return check(name, &[none.to_owned()], String::new()).counts_as(Outcome::Note);
    };
    let newest = text::local(newest, zone);
    if !cluster.key_saved {
        let told = format!(
            "the newest is of {newest}, but nobody has saved the key that opens its passwords: run \
             `strowgerd backup --to FOLDER --key-to FILE`, and keep FILE elsewhere"
        );
        return check(name, &[told], String::new()).counts_as(Outcome::Warning);
    }
    check(name, &[], format!("the newest is of {newest}"))
}

/// The alarms of one code, each with what to do.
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
            hashes
                .entry(applied)
                .or_default()
                .entry(hash)
                .or_default()
                .push(&node.id);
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
    let most = hashes
        .values()
        .flat_map(BTreeMap::values)
        .map(Vec::len)
        .max()
        .unwrap_or(0);
    check("states are equal", &wrong, format!("{most} nodes compared"))
}

fn no_alarms(overview: &Overview) -> Check {
    let alarms: Vec<String> = overview
        .alarms
        .iter()
        .map(|alarm| format!("{} {}", alarm.code, alarm.what))
        .collect();
    let mut check = check("no alarms", &alarms, "none".to_owned());
    let critical = |alarm: &Alarm| alarm.severity != "warning";
    if !alarms.is_empty() && !overview.alarms.iter().any(critical) {
        check.outcome = Outcome::Warning;
    }
    check
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: &str, applied: u64, hash: &str) -> Node {
        Node {
            id: id.to_owned(),
            address: "127.0.0.1".to_owned(),
            state: "up".to_owned(),
            role: "voter".to_owned(),
            term: Some(1),
            applied: Some(applied),
            lag: Some(0),
            calls: 0,
            version: Some("0.1.0".to_owned()),
            certificate_ends_at: Some("2027-03-01T00:00:00.000Z".to_owned()),
            state_hash: Some(hash.to_owned()),
            witness: false,
            service_addresses: Vec::new(),
        }
    }

    #[test]
    fn hashes_differ_only_at_the_same_entry() {
        let equal = [
            node("node_1", 7, "aa"),
            node("node_2", 7, "aa"),
            node("node_3", 8, "bb"),
        ];
        assert_eq!(states_are_equal(&equal).outcome, Outcome::Fine);
        assert!(applied_differs(&equal));
        let split = [node("node_1", 7, "aa"), node("node_2", 7, "ab")];
        let found = states_are_equal(&split);
        assert_eq!(found.outcome, Outcome::Wrong);
        assert_eq!(found.detail, "at entry 7: node_1 differs from node_2");
    }

    #[test]
    fn one_silent_url_is_not_told_as_all() {
        let tried = "http://127.0.0.1:8080 refused".to_owned();
        let found = some_urls_answer(3, &[Failure::NoNode { tried }]);
        assert_eq!(found.outcome, Outcome::Wrong);
        assert_eq!(found.detail, "2 of 3; http://127.0.0.1:8080 refused");
        assert_eq!(some_urls_answer(3, &[]).detail, "3 of 3");
    }

    #[test]
    fn each_check_finds_its_fault() {
        let mut down = node("node_2", 1, "aa");
        down.state = "down".to_owned();
        down.lag = Some(limits::LAG_MAX + 1);
        down.version = Some("0.2.0".to_owned());
        let nodes = [node("node_1", 1, "aa"), down];
        assert_eq!(nodes_answer(&nodes).outcome, Outcome::Wrong);
        assert_eq!(one_leader(&nodes).outcome, Outcome::Wrong);
        assert_eq!(lag_is_small(&nodes).outcome, Outcome::Wrong);
        assert_eq!(one_version(&nodes).outcome, Outcome::Wrong);
        let mut figures = Figures {
            offered: 5,
            answered: 3,
            abandoned: 1,
            waiting: 1,
            ..Figures::default()
        };
        assert_eq!(figures_add_up(&[figures.clone()]).outcome, Outcome::Fine);
        figures.node_lost = 1;
        assert_eq!(figures_add_up(&[figures]).outcome, Outcome::Wrong);
    }

    #[test]
    fn certificate_that_ends_soon_is_found() {
        let at = |time: &str, zone: &str| {
            let now = time.parse().expect("a time");
            let zone = TimeZone::get(zone).expect("a zone");
            certificates_last(&[node("node_1", 1, "aa")], now, &zone)
        };
        let fine = at("2026-04-01T00:00:00Z", "Asia/Shanghai");
        assert_eq!(fine.outcome, Outcome::Fine);
        assert_eq!(fine.detail, "none ends before 2027-03-01 08:00:00+08");
        let late = at("2027-02-01T00:00:00Z", "UTC");
        assert_eq!(late.outcome, Outcome::Wrong);
        assert_eq!(late.detail, "that of node_1 ends 2027-03-01 00:00:00Z");
    }

    #[test]
    fn warnings_fail_no_check_and_critical_alarms_do() {
        let alarm = |severity: &str| Alarm {
            severity: severity.to_owned(),
            ..Alarm::default()
        };
        let outcome = |severities: &[&str]| {
            let alarms = severities.iter().map(|severity| alarm(severity)).collect();
            let overview = Overview {
                alarms,
                ..Overview::default()
            };
            no_alarms(&overview).outcome
        };
        assert_eq!(outcome(&[]), Outcome::Fine);
        assert_eq!(outcome(&["warning"]), Outcome::Warning);
        assert_eq!(outcome(&["critical", "warning"]), Outcome::Wrong);
    }

    #[test]
    fn trunk_that_is_down_is_named_with_the_reason() {
        let trunk = |state: &str, answer: Option<&str>| Trunk {
            name: "telco".to_owned(),
            state: state.to_owned(),
            answer: answer.map(str::to_owned),
            ..Trunk::default()
        };
        let found = |trunk: Trunk| {
            let check = trunks_work(&[trunk], &[]);
            (check.outcome, check.detail)
        };
        let refused = "telco is down (registrar: 401 Unauthorized)".to_owned();
        assert_eq!(
            found(trunk("down", Some("401 Unauthorized"))),
            (Outcome::Wrong, refused)
        );
        assert_eq!(found(trunk("registering", None)).0, Outcome::Warning);
        assert_eq!(found(trunk("up", None)).0, Outcome::Fine);
        let still = Trunk {
            registered: Some("192.0.2.1".to_owned()),
            ..trunk("up", Some("401 Unauthorized: user or password is wrong"))
        };
        let detail = "telco is up (until its registration ends; registrar: \
                      401 Unauthorized: user or password is wrong)";
        assert_eq!(found(still.clone()), (Outcome::Warning, detail.to_owned()));
        let well = Trunk {
            answer: Some("200 OK".to_owned()),
            ..still
        };
        assert_eq!(found(well).0, Outcome::Fine);
        let unknown = (Outcome::Note, "telco is not known yet".to_owned());
        assert_eq!(found(trunk("unknown", None)), unknown);
        let alarm = Alarm {
            code: "SW0634".to_owned(),
            what: "node_1: trunk telco refuses our calls: 403 Forbidden".to_owned(),
            ..Alarm::default()
        };
        let check = trunks_work(&[trunk("up", None)], std::slice::from_ref(&alarm));
        assert_eq!((check.outcome, check.detail), (Outcome::Wrong, alarm.what));
    }

    #[test]
    fn recordings_with_one_copy_are_a_warning() {
        let alarm = Alarm {
            code: "SW0643".to_owned(),
            what: "12 recordings have only one copy".to_owned(),
            ..Alarm::default()
        };
        let found = recordings_are_doubled(3, std::slice::from_ref(&alarm));
        assert_eq!(
            (found.outcome, found.detail),
            (Outcome::Warning, alarm.what)
        );
        assert_eq!(recordings_are_doubled(3, &[]).outcome, Outcome::Fine);
    }

    #[test]
    fn two_nodes_are_no_spare() {
        let nodes = ["node_1", "node_2", "node_3"].map(|id| node(id, 1, "aa"));
        let outcome = |nodes: &[Node]| nodes_answer(nodes).outcome;
        assert_eq!(outcome(&nodes[..2]), Outcome::Note);
        assert_eq!(outcome(&nodes), Outcome::Fine);
    }

    #[test]
    fn wrong_password_of_a_phone_that_is_missing_is_told() {
        let extension = |registrations: u64| ExtensionInfo {
            extension: "1001".to_owned(),
            name: None,
            imported: false,
            contact: None,
            registrations,
            agents: Vec::new(),
            forwards: BTreeMap::new(),
            no_answer_ms: None,
            do_not_disturb: false,
            refused: Some("wrong password 12 s ago from 192.0.2.30".to_owned()),
        };
        let check = phones_log_in(&[extension(0)], &[]);
        let detail = "1001: wrong password 12 s ago from 192.0.2.30";
        assert_eq!((check.outcome, &*check.detail), (Outcome::Warning, detail));
        let fine = phones_log_in(&[extension(1)], &[]);
        assert_eq!(fine.outcome, Outcome::Fine);
        let unknown = alarm("SW0312", "a phone logs in as 1O01");
        let check = phones_log_in(&[extension(1)], &[unknown]);
        let detail = "a phone logs in as 1O01; mend it";
        assert_eq!((check.outcome, &*check.detail), (Outcome::Warning, detail));
    }

    fn alarm(code: &str, what: &str) -> Alarm {
        Alarm {
            code: code.to_owned(),
            what: what.to_owned(),
            next: "mend it".to_owned(),
            ..Alarm::default()
        }
    }

    pub(super) fn cluster(backup_at: Option<&str>) -> Cluster {
        Cluster {
            name: String::new(),
            id: String::new(),
            leader: Some("node_1".to_owned()),
            term: 1,
            applied: 1,
            nodes: 1,
            nodes_up: 1,
            feature_level: 1,
            timezone: "UTC".to_owned(),
            backup_at: backup_at.map(str::to_owned),
            key_saved: true,
            recordings_lost: 0,
            messages_lost: 0,
            service_addresses: Vec::new(),
        }
    }

    #[test]
    fn newest_backup_is_told_or_what_hinders_it() {
        let found = |backup_at: Option<&str>, alarms: &[Alarm]| {
            let check = backup_is_new(&cluster(backup_at), alarms, &TimeZone::UTC);
            (check.outcome, check.detail)
        };
        assert_eq!(found(None, &[]).0, Outcome::Note);
        let newest = Some("2026-03-01T02:00:00.000Z");
        let fine = "the newest is of 2026-03-01 02:00:00Z".to_owned();
        assert_eq!(found(newest, &[]), (Outcome::Fine, fine));
        let mut keyless = cluster(newest);
        keyless.key_saved = false;
        let check = backup_is_new(&keyless, &[], &TimeZone::UTC);
        assert_eq!(check.outcome, Outcome::Warning);
        assert!(check.detail.contains("--key-to"), "{}", check.detail);
        let old = alarm("SW0128", "the newest backup is 4 days old");
        let told = "the newest backup is 4 days old; mend it".to_owned();
        assert_eq!(found(newest, &[old]), (Outcome::Warning, told));
    }

    #[test]
    fn an_exchange_without_a_site_is_not_fine() {
        let check = addresses_are_held(&cluster(None), &[node("node_1", 1, "aa")]);
        assert_eq!(check.outcome, Outcome::Wrong);
        assert!(check.detail.contains("site apply"), "{}", check.detail);
    }
}
