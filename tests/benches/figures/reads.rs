//! The cost of linearizable reads: their latency, and CPU per call with desktops attached, against the baseline build.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use strowger_tests::api::ApiResponse;
use strowger_tests::bench::{EFFECT_ROUNDS, baseline, effect, median};
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::sipp::Sipp;

use crate::assert_successful;
use crate::centre::desktop::Desktops;

const DESKTOPS: u32 = 200;
const RATE: u32 = 10;
const CALLS_PER_ROUND: u32 = 200;
const READS: usize = 2_000;

pub fn measure(text: &mut String) {
    let cluster = Cluster::start("queue_figures.toml");
    let (leader, nodes) = (cluster.leader(), cluster.any_api().list("/v1/nodes").expect("the nodes"));
    let rtt_us = nodes.iter().filter_map(|node| node["usage"]["peer_rtt_us"].as_u64()).max().expect("a round trip");
    let _ = writeln!(
        text,
        "## Linearizable reads\n\n{READS} reads of one agent on an idle cluster, alternating with local reads. A round trip \
         between nodes takes {:.2} ms.\n\n| Node | Local read, p50 ms | Linearizable read, p50 ms | Added |\n|---|---|---|---|",
        rtt_us as f64 / 1e3
    );
    for (role, api) in [("leader", cluster.api(leader)), ("follower", cluster.api(leader % 3 + 1))] {
        let path = "/v1/agents/s001";
        let (local, current): (Vec<f64>, Vec<f64>) =
            (0..READS).map(|_| (time(|| api.get_local(path)), time(|| api.get(path)))).unzip();
        let (local, current) = (median(&local), median(&current));
        let _ = writeln!(text, "| {role} | {local:.2} | {current:.2} | {:.2} |", current - local);
    }
    drop(cluster);
    let Some((commit, baseline)) = baseline() else { return };
    let [before, now] = std::thread::scope(|scope| {
        [baseline, binaries::dir()]
            .map(|dir| scope.spawn(move || cpu_per_call(&dir)))
            .map(|run| run.join().expect("all calls succeed"))
    });
    let _ = writeln!(
        text,
        "\nTwo clusters side by side each answer {RATE} queue calls of 5 s per second, without RTP, with {DESKTOPS} agent desktops \
         attached. CPU is the median of {EFFECT_ROUNDS} rounds of {CALLS_PER_ROUND} calls.\n\n\
         | CPU per call in {commit}, ms | This build | Ratio |\n|---|---|---|\n| {:.2} | {:.2} | {} |\n",
        median(&before),
        median(&now),
        effect(&now, &before)
    );
}

/// The duration of a successful request, in ms.
fn time(request: impl FnOnce() -> Result<ApiResponse, String>) -> f64 {
    let started = Instant::now();
    assert_eq!(request().expect("a response").status, 200);
    started.elapsed().as_secs_f64() * 1e3
}

fn cpu_per_call(bin_dir: &Path) -> [f64; EFFECT_ROUNDS] {
    let cluster = Cluster::start_with_binaries(bin_dir, "queue_figures.toml", |dir| {
        let (common, _) = include_str!("../../sites/queue_figures.toml").split_once("[[agent]]").expect("agents");
        let agent = |n| {
            format!(
                "[[agent]]\nid = 'a{n}'\ncontact = 'sip:a{n}@127.0.0.60:6060'\nqueues = ['main']\nsigned_in = true\nqualify_s = 0\n"
            )
        };
        let site = common.to_owned() + &String::from_iter((0..DESKTOPS).map(agent));
        std::fs::write(dir.join("queue_figures.toml"), site).expect("a temporary directory");
        Vec::new()
    });
    let (_desktops, timeout) = (Desktops::open(&cluster.apis(), DESKTOPS), Duration::from_secs(600));
    let agents = Sipp::new("answer", SocketAddr::from(([127, 0, 0, 60], 6060))).pause(Duration::from_secs(5));
    let _agents = agents.calls(100_000, RATE).max_concurrent(DESKTOPS).timeout(timeout).start();
    let round = |_| {
        let callers = Sipp::new("call", SocketAddr::from(([127, 0, 0, 1], 6092))).to(cluster.service(0), "4008");
        let callers = callers.rows((1..=CALLS_PER_ROUND).map(|n| format!("c{n:05};0"))).max_concurrent(DESKTOPS);
        let before = cluster.cpu_ms();
        assert_successful("queue calls", &callers.calls(CALLS_PER_ROUND, RATE).timeout(timeout).run(), CALLS_PER_ROUND);
        (cluster.cpu_ms() - before) / f64::from(CALLS_PER_ROUND)
    };
    // A warm-up.
    round(0);
    std::array::from_fn(round)
}
