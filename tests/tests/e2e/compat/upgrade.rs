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
use strowger_tests::apart::site::{Site, Takeover, passwords};
use strowger_tests::apart::{Apart, moving};
use strowger_tests::cluster::node_number;
use strowger_tests::dice::Dice;
use strowger_tests::poll::{DEADLINE, eventually, within_time};
use strowger_tests::programs;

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
const TRUE: Duration = Duration::from_secs(2);
/// Audio gaps of at least this length are reported.
const LONG_MS: f64 = 1_000.0;

/// The parameters of a run.
struct Extent {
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
    let desk = load::agents_device();
    let later = format!("[[number]]\nnumber = \"{}\"\ntarget = \"queue:later\"\npublic = true\n", centre::WAITED_FOR);
    Site::new(Takeover::Address, (1..=ADDRESSES).map(moving))
        .device("3001-4999", load::talk_device())
        .number("5008", "main")
        .and(&later)
        .queue("main", 1, 0)
        .queue("later", 0, 0)
        .queue("desk", 1, 0)
        .agents("s001-s006", desk, "main", true)
        .agents("w001-w001", desk, "later", false)
        .agents("k001-k004", desk, "desk", true)
        .agent("a1", "1002", "desk")
        .agent("a2", "1003", "desk")
}

/// The stages of one node's upgrade, in order. None should be audible to the phones.
const STAGES: [&str; 4] = ["drained", "stopped", "started", "undrained"];

/// A running upgrade.
struct Upgrade {
    cluster: Apart,
    load: Load,
    centre: Centre,
    /// Traffic that needs feature level 2.
    level_2: Option<(Chats, Campaign)>,
    checks: Checks,
    served: usize,
    /// Each end's audio gap in ms, by stage.
    silence: BTreeMap<&'static str, Vec<f64>>,
}

/// Upgrades a cluster from the binaries in `old` to those under test.
fn upgrade(extent: &Extent, old: &Path) {
    let new = programs::folder();
    let Some(cluster) = Apart::start_programs(old, NODES, site().text(), &passwords()) else {
        return;
    };
    // Older builds never play music whose file arrives after the caller.
    eventually(DEADLINE, "every node has greeting and music", || {
        let mut nodes = cluster.numbers();
        nodes.all(|node| cluster.sounds(node) == 2).then_some(())
    });
    let before = level(&cluster);
    let level_2 = (extent.has_two_builds && before >= 2).then(|| start_level_2(&cluster));
    let servers: Vec<_> = (1..=ADDRESSES).map(moving).collect();
    let centre = Centre::open(&cluster, &servers, extent.waiting);
    let load = Load::start(&servers, extent.calls, extent.callers, &mut Dice::new(1));
    let mut run = Upgrade {
        cluster,
        load,
        centre,
        level_2,
        checks: Checks::default(),
        served: extent.served,
        silence: BTreeMap::new(),
    };
    for node in run.cluster.numbers() {
        assert_eq!(run.cluster.program(node), program_in(old));
    }
    run.look("before the first node");
    let mut left: Vec<u8> = run.cluster.numbers().collect();
    while !left.is_empty() {
        let leader = run.cluster.leader();
        let fits = |node: &u8| (*node == leader) == extent.leader_first;
        let node = left.iter().copied().find(fits).unwrap_or(left[0]);
        left.retain(|other| *other != node);
        println!("node {node}{}", if node == leader { ", the leader" } else { "" });
        run.renew(node, &new);
        if !left.is_empty() {
            assert_eq!(level(&run.cluster), before, "{left:?} are not upgraded yet");
        }
        if extent.has_two_builds || left.is_empty() {
            run.look(&format!("after node {node}"));
        }
    }
    let after = level_of_sources();
    eventually(DEADLINE, "the new feature level is active", || (level(&run.cluster) == after).then_some(()));
    println!("feature level {before} before, {after} after");
    run.assert_progress();
    let mut cluster = run.finish();
    if after > before {
        refuses(&mut cluster, 1, old);
    }
}

fn start_level_2(cluster: &Apart) -> (Chats, Campaign) {
    let file = cluster.file("site.toml");
    std::fs::write(&file, campaign::add_to(chats::add_to(site())).text()).expect("writable");
    let (code, _, err) = cluster.command(&["site", "apply", &file.to_string_lossy()]);
    assert_eq!(code, 0, "{err}");
    cluster.wait_caught_up();
    (Chats::start(cluster), Campaign::start())
}

impl Upgrade {
    fn renew(&mut self, node: u8, new: &Path) {
        let name = self.cluster.id(node).to_string();
        self.assert_progress();
        self.load.begin_fault();
        self.command(&["node", "drain", &name]);
        assert_eq!(calls_of(&self.cluster, node), Some(0), "the drained node has no calls");
        self.listen(STAGES[0]);
        self.cluster.end(node);
        self.listen(STAGES[1]);
        self.cluster.install(node, new);
        self.cluster.run(node);
        assert_eq!(self.cluster.program(node), program_in(new));
        let api = self.cluster.api(node);
        eventually(DEADLINE, "the node has caught up", || {
            let rows = api.list("/v1/nodes")?;
            let own = rows.iter().find(|row| node_number(&row["id"]) == Some(self.cluster.id(node)))?;
            (own["state"] == "draining" && own["lag"] == 0).then_some(())
        });
        self.listen(STAGES[2]);
        self.command(&["node", "undrain", &name]);
        eventually(DEADLINE, "every node is up", || {
            let rows = self.cluster.any_api().list("/v1/nodes")?;
            rows.iter().all(|row| row["state"] == "up").then_some(())
        });
        self.listen(STAGES[3]);
    }

    /// Runs a CLI command that must succeed.
    fn command(&self, words: &[&str]) {
        let began = Instant::now();
        let (code, _, err) = self.cluster.command(words);
        println!(
            "  strowger {}: {} ms{}{}",
            words.join(" "),
            began.elapsed().as_millis(),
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
    fn listen(&mut self, stage: &'static str) {
        self.assert_progress();
        let wrong = self.load.misses();
        for miss in &wrong {
            println!("  FAILED {stage}: {miss}");
        }
        self.checks.wrong.extend(wrong);
        let gaps = self.load.gaps();
        println!("  {stage}: {}", in_words(&gaps));
        self.load.count_anew();
        self.silence.entry(stage).or_default().extend(gaps);
    }

    /// Checks all invariants between two node upgrades.
    fn look(&mut self, what: &str) {
        let calls: Vec<String> = self
            .cluster
            .numbers()
            .map(|node| format!("{node}: {:?}", calls_of(&self.cluster, node).unwrap_or(0)))
            .collect();
        println!("{what}: calls by node {}", calls.join(", "));
        let before = self.load.served().len();
        let mut wrong = self.load.come_and_go();
        wrong.extend(self.centre.look(&self.cluster));
        let served = || (self.load.served().len() >= before + self.served).then_some(());
        if within_time(DEADLINE, served).is_none() {
            wrong.push("the queue serves no callers".to_owned());
        }
        let find = || wrong;
        self.checks.after(&self.cluster, &mut self.load, find, what);
    }

    /// Serves the waiting callers, ends all calls, and checks the CDRs.
    fn finish(self) -> Apart {
        let Self { cluster, load, centre, level_2, mut checks, silence, .. } = self;
        if let Some((chats, campaign)) = level_2 {
            chats.finish(&cluster);
            campaign.finish(&cluster);
        }
        checks.wrong.extend(centre.serve(&cluster));
        let sums = load.finish(&cluster);
        checks.at_the_end(&cluster, &sums);
        let rows = cluster.any_api().cdrs().expect("a node answers");
        let talked = sums.lasted.iter();
        let mut wanted: Vec<_> = talked.map(|(number, lasted)| ("to", number.as_str(), "talk_ms", *lasted)).collect();
        let waited = centre.waited();
        wanted.extend(waited.map(|(from, waited)| ("from", from, "wait_ms", waited)));
        let mut off = Duration::ZERO;
        for (of, number, what, seen) in wanted {
            let own: Vec<&Value> = rows.iter().filter(|row| row[of] == number).collect();
            let [row] = own.as_slice() else {
                checks.wrong.push(format!("CDRs of {number}: {own:?}"));
                continue;
            };
            let written = row[what].as_u64().map(Duration::from_millis);
            match written.map(|written| written.abs_diff(seen)) {
                Some(differs) if differs <= TRUE => off = off.max(differs),
                _ => checks.wrong.push(format!("{what} was {seen:?}: {row}")),
            }
        }
        even(&cluster, &centre);
        let waited = centre.waited().count();
        println!("  {sums}; {waited} stayed queued throughout");
        println!(
            "  calls lost {}, CDRs lost {}, duplicated {}; CDR times differ from the phones' by at most {} ms",
            checks.lost_calls,
            checks.records_lost,
            checks.records_doubled,
            off.as_millis()
        );
        for stage in STAGES {
            println!("  {stage:<14} {}", in_words(&silence[stage]));
        }
        assert!(checks.wrong.is_empty(), "{:#?}", checks.wrong);
        assert_eq!(sums.refused, 0, "queue callers were rejected or abandoned");
        assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
        cluster
    }
}

/// Checks that the service addresses are balanced again, and that all nodes have the same state.
fn even(cluster: &Apart, centre: &Centre) {
    eventually(DEADLINE, "every node has its share of the addresses", || {
        let rows = cluster.any_api().list("/v1/nodes")?;
        let share = usize::from(ADDRESSES / NODES);
        let held = |row: &Value| row["service_addresses"].as_array().map(Vec::len);
        let fair = rows.iter().all(|row| held(row) == Some(share));
        fair.then_some(())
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
fn refuses(cluster: &mut Apart, node: u8, old: &Path) {
    cluster.end(node);
    cluster.install(node, old);
    let (code, out, err) = cluster.run_to_its_end(node);
    assert!(code != 0 && code != 124, "{code}: {out}{err}");
    assert!(err.contains("SW0427"), "{err}");
    println!("  old binary: {}", err.trim());
    cluster.install(node, &programs::folder());
    cluster.run(node);
}

/// The canonical path of the daemon in `dir`, as the kernel reports it.
fn program_in(folder: &Path) -> PathBuf {
    let path = programs::path_in(folder, "strowgerd").canonicalize();
    path.expect("the daemon exists")
}

fn in_words(gaps: &[f64]) -> String {
    let long = gaps.iter().filter(|gap| **gap >= LONG_MS).count();
    format!(
        "audio gap of {} ends: p50 {:.0}, p99 {:.0}, max {:.0} ms; {long} of a second or more",
        gaps.len(),
        quantile(gaps, 0.5),
        quantile(gaps, 0.99),
        quantile(gaps, 1.0)
    )
}

fn calls_of(cluster: &Apart, node: u8) -> Option<u64> {
    let rows = cluster.any_api().list("/v1/nodes")?;
    let mut rows = rows.iter();
    let own = rows.find(|row| node_number(&row["id"]) == Some(cluster.id(node)))?;
    own["calls"].as_u64()
}

/// The active feature level.
fn level(cluster: &Apart) -> u64 {
    eventually(DEADLINE, "a node reports the feature level", || {
        let answer = cluster.any_api().get("/v1/cluster").ok()?;
        answer.json["feature_level"].as_u64()
    })
}

/// The feature level of the build under test, read from its source.
fn level_of_sources() -> u64 {
    let file = programs::repository().join("cluster/port/src/lib.rs");
    let text = std::fs::read_to_string(file).expect("readable source file");
    let line = text.lines().find_map(|line| {
        let rest = line.strip_prefix("pub const FEATURE_LEVEL: u32 = ")?;
        rest.strip_suffix(';')?.parse().ok()
    });
    line.expect("FEATURE_LEVEL is a number")
}

/// Exercises the upgrade procedure with a single build.
#[test]
fn every_node_is_restarted_in_turn_without_losing_calls() {
    let extent = Extent { calls: 12, callers: 2, waiting: 2, served: 2, leader_first: false, has_two_builds: false };
    upgrade(&extent, &programs::folder());
}

/// Upgrades a cluster from the binaries that `make upgrade` built.
fn upgrade_of_another_build(leader_first: bool) {
    let old = std::env::var_os("STROWGER_FROM_DIR");
    let old = old.expect("STROWGER_FROM_DIR names the directory of the old binaries");
    let asked = std::env::var("STROWGER_CALLS").ok();
    let calls: usize = asked.and_then(|text| text.parse().ok()).unwrap_or(200);
    // The queue traffic shrinks with a small run.
    let callers = (calls / 6).clamp(2, 10);
    let extent = Extent { calls, callers, waiting: callers, served: 2 * callers, leader_first, has_two_builds: true };
    upgrade(&extent, Path::new(&old));
}

#[test]
#[ignore = "make upgrade"]
fn cluster_of_another_build_is_upgraded_under_calls() {
    upgrade_of_another_build(false);
}

#[test]
#[ignore = "make upgrade"]
fn cluster_of_another_build_is_upgraded_leader_first() {
    upgrade_of_another_build(true);
}
