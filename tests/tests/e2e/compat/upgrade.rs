//! Rolling upgrade with calls in progress: each node in turn is drained, stopped, started with the new binary on the
//! same data, and undrained. No call is lost, and no queue position or agent state changes. While two builds run side
//! by side, new calls, sign-ins and the queue work; from feature level 2, so do web chats and a campaign.
//!
//! The nodes run in network namespaces. Without the necessary privileges, each test is skipped.

mod campaign;
mod centre;
mod chats;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::agent_calls::quantile;
use strowger_tests::binaries;
use strowger_tests::cluster::node_number;
use strowger_tests::netns_cluster::site::{FailoverMode, Site, passwords};
use strowger_tests::netns_cluster::{NetnsCluster, floating};
use strowger_tests::poll::{DEADLINE, eventually, poll_until};
use strowger_tests::rng::SeededRng;

use self::campaign::Campaign;
use self::centre::Centre;
use self::chats::Chats;
use crate::failover::chaos::checks::Checks;
use crate::failover::chaos::load;
use crate::failover::chaos::load::Load;

const NODES: u8 = 3;
/// Two service addresses for each node.
const ADDRESSES: u8 = 6;
/// Allowed difference between a CDR's times and the phones', which see the answer and the hang-up at slightly different
/// moments.
const CDR_TOLERANCE: Duration = Duration::from_secs(2);
/// Audio gaps of at least this length are reported.
const LONG_GAP_MS: f64 = 1_000.0;

/// The parameters of a run.
struct Scenario {
    /// Calls that stay connected throughout the upgrade.
    calls: usize,
    /// Callers who call the queue repeatedly.
    callers: usize,
    /// Callers who stay queued throughout the upgrade.
    waiting: usize,
    /// Callers that the queue must serve between two node upgrades.
    served: usize,
    /// Whether the leader is always upgraded next, so that new binaries lead old ones; otherwise it is upgraded last.
    leader_first: bool,
    /// Whether the two builds differ, in which case all checks also run after each node.
    has_two_builds: bool,
}

fn site() -> Site {
    let device = load::agents_device();
    let unstaffed_number =
        format!("[[number]]\nnumber = \"{}\"\ntarget = \"queue:later\"\npublic = true\n", centre::UNSTAFFED_QUEUE);
    Site::new(FailoverMode::Address, (1..=ADDRESSES).map(floating))
        .device("3001-4999", load::callee_device())
        .number("5008", "main")
        .append(&unstaffed_number)
        .queue("main", 1, 0)
        .queue("later", 0, 0)
        .queue("desk", 1, 0)
        .agents("s001-s006", device, "main", true)
        .agents("w001-w001", device, "later", false)
        .agents("k001-k004", device, "desk", true)
        .agent("a1", "1002", "desk")
        .agent("a2", "1003", "desk")
}

/// The stages of one node's upgrade, in order. None should be audible to the phones.
const STAGES: [&str; 4] = ["drained", "stopped", "started", "undrained"];

/// A running upgrade.
struct Upgrade {
    cluster: NetnsCluster,
    load: Load,
    centre: Centre,
    /// Traffic that needs feature level 2.
    level_2: Option<(Chats, Campaign)>,
    checks: Checks,
    served: usize,
    /// Each end's audio gap in ms, by stage.
    gaps: BTreeMap<&'static str, Vec<f64>>,
}

/// Upgrades a cluster from the binaries in `old` to those under test.
fn upgrade(scenario: &Scenario, old: &Path) {
    let new = binaries::dir();
    let Some(cluster) = NetnsCluster::start_with_binaries(old, NODES, site().text(), &passwords()) else {
        return;
    };
    // Older builds never play music whose file arrives after the caller.
    eventually(DEADLINE, "every node has greeting and music", || {
        let mut nodes = cluster.numbers();
        nodes.all(|node| cluster.blob_count(node) == 2).then_some(())
    });
    let before = feature_level(&cluster);
    let level_2 = (scenario.has_two_builds && before >= 2).then(|| start_level_2(&cluster));
    let servers: Vec<_> = (1..=ADDRESSES).map(floating).collect();
    let centre = Centre::launch(&cluster, &servers, scenario.waiting);
    let load = Load::start(&servers, scenario.calls, scenario.callers, &mut SeededRng::new(1));
    let mut run = Upgrade {
        cluster,
        load,
        centre,
        level_2,
        checks: Checks::default(),
        served: scenario.served,
        gaps: BTreeMap::new(),
    };
    for node in run.cluster.numbers() {
        assert_eq!(run.cluster.executable(node), daemon_path(old));
    }
    run.check_invariants("before the first node");
    let mut remaining: Vec<u8> = run.cluster.numbers().collect();
    while !remaining.is_empty() {
        let leader = run.cluster.leader();
        let is_next = |node: &u8| (*node == leader) == scenario.leader_first;
        let node = remaining.iter().copied().find(is_next).unwrap_or(remaining[0]);
        remaining.retain(|other| *other != node);
        println!("node {node}{}", if node == leader { ", the leader" } else { "" });
        run.upgrade_node(node, &new);
        if !remaining.is_empty() {
            assert_eq!(feature_level(&run.cluster), before, "{remaining:?} are not upgraded yet");
        }
        if scenario.has_two_builds || remaining.is_empty() {
            run.check_invariants(&format!("after node {node}"));
        }
    }
    let after = source_feature_level();
    eventually(DEADLINE, "the new feature level is active", || (feature_level(&run.cluster) == after).then_some(()));
    println!("feature level {before} before, {after} after");
    run.assert_progress();
    let mut cluster = run.finish();
    if after > before {
        assert_downgrade_refused(&mut cluster, 1, old);
    }
}

fn start_level_2(cluster: &NetnsCluster) -> (Chats, Campaign) {
    let file = cluster.file("site.toml");
    std::fs::write(&file, campaign::add_to(chats::add_to(site())).text()).expect("writable");
    let (code, _, err) = cluster.command(&["site", "apply", &file.to_string_lossy()]);
    assert_eq!(code, 0, "{err}");
    cluster.wait_caught_up();
    (Chats::start(cluster), Campaign::start())
}

impl Upgrade {
    fn upgrade_node(&mut self, node: u8, new: &Path) {
        let name = self.cluster.id(node).to_string();
        self.assert_progress();
        self.load.begin_fault();
        self.command(&["node", "drain", &name]);
        assert_eq!(call_count(&self.cluster, node), Some(0), "the drained node has no calls");
        self.check_audio(STAGES[0]);
        self.cluster.terminate(node);
        self.check_audio(STAGES[1]);
        self.cluster.install(node, new);
        self.cluster.run(node);
        assert_eq!(self.cluster.executable(node), daemon_path(new));
        let api = self.cluster.api(node);
        eventually(DEADLINE, "the node has caught up", || {
            let rows = api.list("/v1/nodes")?;
            let node_row = rows.iter().find(|row| node_number(&row["id"]) == Some(self.cluster.id(node)))?;
            (node_row["state"] == "draining" && node_row["lag"] == 0).then_some(())
        });
        self.check_audio(STAGES[2]);
        self.command(&["node", "undrain", &name]);
        eventually(DEADLINE, "every node is up", || {
            let rows = self.cluster.any_api().list("/v1/nodes")?;
            rows.iter().all(|row| row["state"] == "up").then_some(())
        });
        self.check_audio(STAGES[3]);
    }

    /// Runs a CLI command that must succeed.
    fn command(&self, args: &[&str]) {
        let started = Instant::now();
        let (code, _, err) = self.cluster.command(args);
        println!(
            "  strowger {}: {} ms{}{}",
            args.join(" "),
            started.elapsed().as_millis(),
            if err.is_empty() { "" } else { ", " },
            err.trim().replace('\n', ", ")
        );
        assert_eq!(code, 0, "{err}");
    }

    /// Waits for new chat messages and a new campaign call.
    fn assert_progress(&mut self) {
        if let Some((chats, campaign)) = &mut self.level_2 {
            chats.assert_progress();
            campaign.assert_progress(&self.cluster);
        }
    }

    /// Checks two-way audio on all calls, and records the audio gaps.
    fn check_audio(&mut self, stage: &'static str) {
        self.assert_progress();
        let failures = self.load.audio_failures();
        for failure in &failures {
            println!("  FAILED {stage}: {failure}");
        }
        self.checks.failures.extend(failures);
        let gaps = self.load.gaps();
        println!("  {stage}: {}", format_gaps(&gaps));
        self.load.reset_gaps();
        self.gaps.entry(stage).or_default().extend(gaps);
    }

    /// Checks all invariants between two node upgrades.
    fn check_invariants(&mut self, label: &str) {
        let calls: Vec<String> = self
            .cluster
            .numbers()
            .map(|node| format!("{node}: {:?}", call_count(&self.cluster, node).unwrap_or(0)))
            .collect();
        println!("{label}: calls by node {}", calls.join(", "));
        let before = self.load.served().len();
        let mut failures = self.load.probe_new_calls();
        failures.extend(self.centre.check(&self.cluster));
        let served = || (self.load.served().len() >= before + self.served).then_some(());
        if poll_until(DEADLINE, served).is_none() {
            failures.push("the queue serves no callers".to_owned());
        }
        let collect_failures = || failures;
        self.checks.check_all(&self.cluster, &mut self.load, collect_failures, label);
    }

    /// Serves the waiting callers, ends all calls, and checks the CDRs.
    fn finish(self) -> NetnsCluster {
        let Self { cluster, load, centre, level_2, mut checks, gaps, .. } = self;
        if let Some((chats, campaign)) = level_2 {
            chats.finish(&cluster);
            campaign.finish(&cluster);
        }
        checks.failures.extend(centre.serve_waiting_callers(&cluster));
        let totals = load.finish(&cluster);
        checks.check_final(&cluster, &totals);
        let rows = cluster.any_api().cdrs().expect("a node answers");
        let talk_times = totals.talk_times.iter();
        let mut expected: Vec<_> =
            talk_times.map(|(number, duration)| ("to", number.as_str(), "talk_ms", *duration)).collect();
        let waited = centre.wait_times();
        expected.extend(waited.map(|(from, waited)| ("from", from, "wait_ms", waited)));
        let mut max_error = Duration::ZERO;
        for (key, number, field, observed) in expected {
            let matching: Vec<&Value> = rows.iter().filter(|row| row[key] == number).collect();
            let [row] = matching.as_slice() else {
                checks.failures.push(format!("CDRs of {number}: {matching:?}"));
                continue;
            };
            let recorded = row[field].as_u64().map(Duration::from_millis);
            match recorded.map(|recorded| recorded.abs_diff(observed)) {
                Some(error) if error <= CDR_TOLERANCE => max_error = max_error.max(error),
                _ => checks.failures.push(format!("{field} was {observed:?}: {row}")),
            }
        }
        assert_converged(&cluster, &centre);
        let waited = centre.wait_times().count();
        println!("  {totals}; {waited} stayed queued throughout");
        println!(
            "  calls lost {}, CDRs lost {}, duplicated {}; CDR times differ from the phones' by at most {} ms",
            checks.lost_calls,
            checks.lost_cdrs,
            checks.duplicate_cdrs,
            max_error.as_millis()
        );
        for stage in STAGES {
            println!("  {stage:<14} {}", format_gaps(&gaps[stage]));
        }
        assert!(checks.failures.is_empty(), "{:#?}", checks.failures);
        assert_eq!(totals.refused, 0, "queue callers were rejected or abandoned");
        assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
        cluster
    }
}

/// Checks that the service addresses are balanced again, and that all nodes have the same state.
fn assert_converged(cluster: &NetnsCluster, centre: &Centre) {
    eventually(DEADLINE, "every node has its share of the addresses", || {
        let rows = cluster.any_api().list("/v1/nodes")?;
        let share = usize::from(ADDRESSES / NODES);
        let held = |row: &Value| row["service_addresses"].as_array().map(Vec::len);
        let is_balanced = rows.iter().all(|row| held(row) == Some(share));
        is_balanced.then_some(())
    });
    centre.register(cluster);
    eventually(DEADLINE, "every node has the same state", || {
        let rows = cluster.any_api().list("/v1/nodes")?;
        let first = rows.first()?;
        let same = |name: &str| rows.iter().all(|row| row[name] == first[name]);
        let comparable = first["state_hash"].is_string() && same("applied");
        if comparable {
            assert!(same("state_hash"), "state differs at the same log index: {rows:#?}");
        }
        comparable.then_some(())
    });
}

/// Once the feature level has been raised, the old binary must refuse to start.
fn assert_downgrade_refused(cluster: &mut NetnsCluster, node: u8, old: &Path) {
    cluster.terminate(node);
    cluster.install(node, old);
    let (code, out, err) = cluster.run_until_exit(node);
    assert!(code != 0 && code != 124, "{code}: {out}{err}");
    assert!(err.contains("SW0427"), "{err}");
    println!("  old binary: {}", err.trim());
    cluster.install(node, &binaries::dir());
    cluster.run(node);
}

/// The canonical path of the daemon in `dir`, as the kernel reports it.
fn daemon_path(dir: &Path) -> PathBuf {
    let path = binaries::path_in(dir, "strowgerd").canonicalize();
    path.expect("the daemon exists")
}

fn format_gaps(gaps: &[f64]) -> String {
    let long = gaps.iter().filter(|gap| **gap >= LONG_GAP_MS).count();
    format!(
        "audio gap of {} ends: p50 {:.0}, p99 {:.0}, max {:.0} ms; {long} of a second or more",
        gaps.len(),
        quantile(gaps, 0.5),
        quantile(gaps, 0.99),
        quantile(gaps, 1.0)
    )
}

fn call_count(cluster: &NetnsCluster, node: u8) -> Option<u64> {
    let rows = cluster.any_api().list("/v1/nodes")?;
    let mut rows = rows.iter();
    let node_row = rows.find(|row| node_number(&row["id"]) == Some(cluster.id(node)))?;
    node_row["calls"].as_u64()
}

/// The active feature level.
fn feature_level(cluster: &NetnsCluster) -> u64 {
    eventually(DEADLINE, "a node reports the feature level", || {
        let response = cluster.any_api().get("/v1/cluster").ok()?;
        response.json["feature_level"].as_u64()
    })
}

/// The feature level of the build under test, read from its source.
fn source_feature_level() -> u64 {
    let file = binaries::repository().join("cluster/port/src/lib.rs");
    let text = std::fs::read_to_string(file).expect("readable source file");
    let line = text.lines().find_map(|line| {
        let rest = line.strip_prefix("pub const FEATURE_LEVEL: u32 = ")?;
        rest.strip_suffix(';')?.parse().ok()
    });
    line.expect("FEATURE_LEVEL is a number")
}

/// Exercises the upgrade procedure with a single build.
#[test]
fn rolling_restart_loses_no_calls() {
    let scenario =
        Scenario { calls: 12, callers: 2, waiting: 2, served: 2, leader_first: false, has_two_builds: false };
    upgrade(&scenario, &binaries::dir());
}

/// Upgrades a cluster from the binaries that `make upgrade` built.
fn upgrade_from_old_build(leader_first: bool) {
    let old = std::env::var_os("STROWGER_FROM_DIR");
    let old = old.expect("STROWGER_FROM_DIR names the directory of the old binaries");
    let requested = std::env::var("STROWGER_CALLS").ok();
    let calls: usize = requested.and_then(|text| text.parse().ok()).unwrap_or(200);
    // The queue traffic shrinks with a small run.
    let callers = (calls / 6).clamp(2, 10);
    let scenario =
        Scenario { calls, callers, waiting: callers, served: 2 * callers, leader_first, has_two_builds: true };
    upgrade(&scenario, Path::new(&old));
}

#[test]
#[ignore = "make upgrade"]
fn rolling_upgrade_leader_last_loses_no_calls() {
    upgrade_from_old_build(false);
}

#[test]
#[ignore = "make upgrade"]
fn rolling_upgrade_leader_first_loses_no_calls() {
    upgrade_from_old_build(true);
}
