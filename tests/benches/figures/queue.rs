//! A queue with fifty agents and a constant backlog of callers, the same load that other PBXs were measured with.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::AgentCalls;
use strowger_tests::bench::percentile;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::eventually;
use strowger_tests::sipp::Sipp;

const AGENTS: u32 = 50;
/// Concurrent callers, talk time in ms, and calls measured.
const RUNS: [(u32, u32, u32); 3] = [(60, 2_000, 1_100), (100, 500, 1_500), (100, 100, 3_000)];

/// Runs the benchmark and appends its table.
pub fn measure(text: &mut String) {
    text.push_str(
        "## Queue throughput\n\nFifty agents without wrap-up time, with callers always waiting; SIPp plays both. \
         Offer latency is the time from an agent's BYE to the next INVITE for that agent.\n\n\
         | Callers / talk time, ms | Answered per second (ideal) | Offer latency p50 / p99, ms | CPU per call, ms |\n\
         |---|---|---|---|\n",
    );
    for (callers, talk_ms, calls) in RUNS {
        run(text, callers, talk_ms, calls);
    }
    text.push('\n');
}

fn run(text: &mut String, callers: u32, talk_ms: u32, calls: u32) {
    let cluster = Cluster::start("queue_figures.toml");
    let api = cluster.api(1);
    eventually(Duration::from_secs(20), "fifty agents are ready", || {
        let agents = api.list("/v1/agents")?;
        let ready = agents.iter().filter(|agent| agent["state"] == "ready");
        (ready.count() == AGENTS as usize).then_some(())
    });
    let address = |text: &str| -> SocketAddr { text.parse().expect("an address") };
    let agents = Sipp::new("answer", address("127.0.0.60:6060"))
        .pause(Duration::from_millis(u64::from(talk_ms)))
        .calls(calls + callers, 10)
        .short_messages()
        .timeout(Duration::from_secs(180))
        .start();
    let before = cluster.cpu_ms();
    let started = Instant::now();
    // The demo site trusts this address, so it may exceed a single phone's rate limit.
    let counts = Sipp::new("call", address("127.0.0.1:6092"))
        .to(cluster.service(0), "4008")
        .rows((1..=calls).map(|n| format!("c{n:05};0")))
        .calls(calls, 500)
        .max_concurrent(callers)
        .timeout(Duration::from_secs(170))
        .run();
    let elapsed = started.elapsed();
    let per_call = (cluster.cpu_ms() - before) / f64::from(calls);
    assert_eq!(counts.successful, u64::from(calls), "{counts:?}");
    let gaps = AgentCalls::parse(&agents.messages()).gaps;
    let gaps: Vec<f64> = gaps.iter().map(|gap| gap.seconds * 1_000.0).collect();
    let rate = f64::from(calls) / elapsed.as_secs_f64();
    let ideal = f64::from(AGENTS) * 1_000.0 / f64::from(talk_ms);
    let _ = writeln!(
        text,
        "| {callers} / {talk_ms} | {rate:.1} ({ideal:.0}) | {:.1} / {:.1} ({} offers) | \
         {per_call:.2} |",
        percentile(&gaps, 50),
        percentile(&gaps, 99),
        gaps.len()
    );
}
