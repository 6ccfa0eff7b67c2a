//! Four saturated queues share fifty agents while nodes are killed. No agent gets two callers, no caller gets two
//! agents, and every call has exactly one CDR.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::Value;
use strowger_tests::agent_calls::{AgentCalls, Gap, quantile};
use strowger_tests::cluster::Cluster;
use strowger_tests::network::lock_full_load;
use strowger_tests::poll::{DEADLINE, eventually, poll_until};
use strowger_tests::sipp::{Running, Sipp};

const AGENTS: usize = 50;
const QUEUES: [&str; 4] = ["orders", "support", "billing", "gold"];
/// The window after a node kill, in seconds. Agent idle times and double offers within it are reported separately.
const POST_KILL_WINDOW_S: f64 = 2.0;
/// Bounds the wait for SIPp, which never ends a call whose answer was lost.
const SIPP_TIMEOUT: Duration = Duration::from_secs(5);

/// The size of a run.
struct Load {
    /// Concurrent callers per queue.
    concurrency: u32,
    /// Total calls per queue.
    calls: u32,
    talk_time: Duration,
    /// Delay from the first call to the first kill, and from each restart to the next kill.
    pause: Duration,
    kills: u32,
}

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

fn seconds_now() -> f64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.expect("after 1970").as_secs_f64()
}

fn agents_in(cluster: &Cluster, state: &str) -> Option<usize> {
    let agents = cluster.any_api().list("/v1/agents")?;
    let matching = agents.iter().filter(|agent| agent["state"] == state);
    Some(matching.count())
}

/// Starts the callers for every queue, each through a different service address.
fn start_callers(cluster: &Cluster, load: &Load) -> Vec<Running> {
    (0..4u16)
        .map(|queue| {
            // The demo site trusts this address, so it may exceed a single phone's rate limit.
            let from = SocketAddr::new(address("127.0.0.1:1").ip(), 6_092 + queue);
            Sipp::new("call", from)
                .to(cluster.service(usize::from(queue)), &format!("400{}", queue + 1))
                .rows((1..=load.calls).map(|n| format!("c{queue}{n:05};0")))
                .calls(load.calls, 50)
                .max_concurrent(load.concurrency)
                .timeout(Duration::from_secs(600))
                .start()
        })
        .collect()
}

/// Alternately kills the leader and a follower while calls arrive. Returns the kill timestamps.
fn kill_alternately(cluster: &mut Cluster, load: &Load) -> Vec<f64> {
    let mut kills = Vec::new();
    for round in 0..load.kills {
        std::thread::sleep(load.pause);
        let leader = cluster.leader();
        let victim = if round % 2 == 0 { leader } else { leader % 3 + 1 };
        cluster.kill(victim);
        kills.push(seconds_now());
        println!("killed node {victim}{}", if victim == leader { ", the leader" } else { "" });
        std::thread::sleep(Duration::from_secs(3));
        cluster.restart(victim);
    }
    kills
}

/// Finds overlapping answered legs of the same agent in the CDRs.
fn overlaps(cdrs: &[Value]) -> Vec<String> {
    let mut intervals: BTreeMap<&str, Vec<(&str, &str, &str)>> = BTreeMap::new();
    for cdr in cdrs {
        let call = cdr["call"].as_str().unwrap_or_default();
        for leg in answered_agent_legs(cdr) {
            if let (Some(agent), Some(from), Some(to)) =
                (leg["party"].as_str(), leg["answered_at"].as_str(), leg["ended_at"].as_str())
            {
                intervals.entry(agent).or_default().push((from, to, call));
            }
        }
    }
    let mut found = Vec::new();
    for (agent, intervals) in &mut intervals {
        intervals.sort_unstable();
        for pair in intervals.windows(2) {
            if let [(_, ended, earlier), (started, _, later)] = pair
                && started < ended
            {
                found.push(format!("{agent}: {earlier} ends {ended}, {later} begins {started}"));
            }
        }
    }
    found
}

/// The legs of a CDR that an agent answered.
fn answered_agent_legs(cdr: &Value) -> impl Iterator<Item = &Value> {
    let legs = cdr["legs"].as_array().into_iter().flatten();
    legs.filter(|leg| leg["direction"] == "out" && !leg["answered_at"].is_null())
}

/// Calls answered by more than one agent.
fn answered_twice(cdrs: &[Value]) -> Vec<&Value> {
    let twice = cdrs.iter().filter(|cdr| answered_agent_legs(cdr).count() > 1);
    twice.collect()
}

fn assert_stats_add_up(cluster: &Cluster, cdrs: &[Value]) {
    let stats = cluster.any_api().list("/v1/figures");
    let stats = stats.expect("a node responds");
    for queue in QUEUES {
        let row = stats.iter().find(|row| row["name"] == queue);
        let row = row.unwrap_or_else(|| panic!("{queue} has stats"));
        let value = |name: &str| row[name].as_u64().expect("a number");
        let parts = ["answered", "abandoned", "overflowed", "callback_taken", "node_lost", "waiting"];
        println!(
            "{queue}: offered {}, answered {}, abandoned {}, node_lost {}, waited p90 {} ms",
            value("offered"),
            value("answered"),
            value("abandoned"),
            value("node_lost"),
            row["wait_p90_ms"]
        );
        let sum: u64 = parts.iter().map(|name| value(name)).sum();
        assert_eq!(value("offered"), sum, "{row:#}");
        // A caller whose agent's phone fails mid-call is requeued, and so is answered twice.
        let counted = cdrs.iter().filter_map(|cdr| cdr["counted"].as_array());
        let answered = counted.flatten().filter(|entry| {
            let stats = entry["figures"].as_array();
            let is_answer = stats.is_some_and(|names| names.iter().any(|name| name == "answered"));
            is_answer && entry["queue"] == queue
        });
        assert_eq!(value("answered"), answered.count() as u64, "{queue}: the CDRs match the stats");
    }
}

/// Prints how long free agents waited for their next offer, listing gaps after a kill separately.
fn print_gaps(agent_calls: &AgentCalls, kills: &[f64]) {
    let is_after_kill = |at: f64| kills.iter().any(|kill| (0.0..POST_KILL_WINDOW_S).contains(&(at - kill)));
    let (post_kill, steady): (Vec<Gap>, Vec<Gap>) =
        agent_calls.gaps.iter().copied().partition(|gap| is_after_kill(gap.at));
    for (label, gaps) in [("otherwise", steady), ("within 2 s of a kill", post_kill)] {
        let ms: Vec<f64> = gaps.iter().map(|gap| gap.seconds * 1_000.0).collect();
        println!(
            "agent free to INVITE, {label}: p50 {:.1} ms, p99 {:.1} ms, longest {:.1} ms ({} offers)",
            quantile(&ms, 0.5),
            quantile(&ms, 0.99),
            quantile(&ms, 1.0),
            ms.len()
        );
    }
}

fn run_load(load: &Load) {
    let _guard = lock_full_load();
    let mut cluster = Cluster::start("centre.toml");
    eventually(DEADLINE, "fifty agents are ready", || (agents_in(&cluster, "ready")? == AGENTS).then_some(()));
    let agents = Sipp::new("answer", address("127.0.0.60:6060"))
        .pause(load.talk_time)
        .calls(1_000_000, 10)
        .short_messages()
        .timeout(Duration::from_secs(700))
        .start();
    let running = start_callers(&cluster, load);
    let kills = kill_alternately(&mut cluster, load);

    let total = u64::from(load.calls) * 4;
    let progress = || {
        let counts = running.iter().map(Running::counts);
        counts.fold((0, 0), |(created, finished), counts| {
            (created + counts.created, finished + counts.successful + counts.failed)
        })
    };
    let all_created = poll_until(Duration::from_secs(500), || (progress().0 >= total).then_some(()));
    assert!(all_created.is_some(), "callers: {:?}", progress());
    let live_calls = || cluster.any_api().list("/v1/calls");
    let drained = poll_until(Duration::from_secs(60), || live_calls()?.is_empty().then_some(()));
    let aborted = || {
        let devices = running.iter().chain([&agents]);
        devices.flat_map(Running::aborted_calls).collect::<Vec<_>>()
    };
    assert!(drained.is_some(), "calls still live: {:#?}; calls aborted by SIPp: {:#?}", live_calls(), aborted());
    let _ = poll_until(SIPP_TIMEOUT, || (progress().1 >= total).then_some(()));
    for (queue, callers) in QUEUES.iter().zip(&running) {
        let counts = callers.counts();
        println!(
            "callers of {queue}: {} called, {} completed, {} did not",
            counts.created,
            counts.successful,
            counts.created - counts.successful
        );
    }
    drop(running);

    eventually(DEADLINE, "every agent is ready again", || (agents_in(&cluster, "ready")? == AGENTS).then_some(()));
    let cdrs = cluster.any_api().cdrs().expect("a node responds");
    let mut by_call: BTreeMap<&str, usize> = BTreeMap::new();
    let mut by_disposition: BTreeMap<&str, usize> = BTreeMap::new();
    for cdr in &cdrs {
        let text = |name: &str| cdr[name].as_str().unwrap_or_default();
        *by_call.entry(text("call")).or_default() += 1;
        *by_disposition.entry(text("disposition")).or_default() += 1;
    }
    println!("{} CDRs: {by_disposition:?}", cdrs.len());
    let duplicates: Vec<_> = by_call.iter().filter(|(_, count)| **count > 1).collect();
    assert!(duplicates.is_empty(), "duplicate CDRs: {duplicates:?}");
    let overlaps = overlaps(&cdrs);
    assert!(overlaps.is_empty(), "agents in two calls: {overlaps:#?}");
    let double_answered = answered_twice(&cdrs);
    assert!(double_answered.is_empty(), "calls answered twice: {double_answered:#?}");
    assert_stats_add_up(&cluster, &cdrs);

    let agent_calls = AgentCalls::parse(&agents.messages());
    print_gaps(&agent_calls, &kills);
    // If an agent's node crashed, the BYE comes from another node and may arrive after the next offer.
    let (during_failover, double): (Vec<_>, Vec<_>) = agent_calls
        .double_offers
        .iter()
        .partition(|double| kills.iter().any(|at| (0.0..POST_KILL_WINDOW_S).contains(&(double.at - at))));
    println!(
        "{} offers; double offers to an agent's phone: {}, plus {} while a call lost with its node was \
         being cleared",
        agent_calls.offers,
        double.len(),
        during_failover.len()
    );
    assert!(double.is_empty(), "{double:#?}");
    let (code, out, err) = cluster.command(&["doctor"]);
    println!("{out}");
    assert_eq!(code, 0, "{err}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn four_queues_share_agents_across_node_failures() {
    run_load(&Load {
        concurrency: 30,
        calls: 150,
        talk_time: Duration::from_millis(1_000),
        pause: Duration::from_secs(4),
        kills: 2,
    });
}

#[test]
#[ignore = "make test-long PART=load"]
fn five_hundred_callers_share_fifty_agents_across_node_failures() {
    run_load(&Load {
        concurrency: 125,
        calls: 750,
        talk_time: Duration::from_millis(1_500),
        pause: Duration::from_secs(12),
        kills: 4,
    });
}
