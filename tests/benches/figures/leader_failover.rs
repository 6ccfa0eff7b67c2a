//! Time until API writes commit again after the leader crashes.

use std::fmt::Write as _;
use std::time::Duration;

use serde_json::json;
use strowger_tests::bench::{maximum, percentile};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::process::has_exited;

/// Number of leader kills measured.
const KILLS: usize = 40;

/// Runs the benchmark and appends its section.
pub fn measure(text: &mut String) {
    let mut cluster = Cluster::start("basic.toml");
    let mut resumed = Vec::new();
    let mut serial = 0;
    while resumed.len() < KILLS {
        let leader = cluster.leader();
        let survivor = cluster.api(leader % 3 + 1);
        let mut write = || {
            serial += 1;
            let kind = ["agent_sign_in", "agent_sign_out"][serial % 2];
            let body = json!({"id": format!("w{serial}"), "type": kind, "agent": "a1"});
            let response = survivor.post("/v1/commands", &body).ok();
            response.is_some_and(|response| response.status == 200)
        };
        // Warm up, to avoid measuring right after start-up.
        for _ in 0..20 {
            assert!(write(), "a healthy cluster accepts a command");
        }
        let pid = cluster.pid(leader);
        let killed = cluster.kill_process(leader);
        // Wait for the process to exit, so that its last messages are not counted.
        while !has_exited(pid) {
            std::thread::sleep(Duration::from_micros(200));
        }
        while !write() {
            assert!(killed.elapsed() < DEADLINE, "commands are accepted again");
        }
        resumed.push(killed.elapsed().as_secs_f64() * 1_000.0);
        cluster.restart(leader);
        eventually(DEADLINE, "the cluster is healthy", || {
            let nodes = cluster.any_api().list("/v1/nodes")?;
            let applied: Vec<_> = nodes.iter().filter_map(|node| node["applied"].as_u64()).collect();
            let is_caught_up = applied.iter().max()? - applied.iter().min()? < 50;
            (is_caught_up && nodes.iter().all(|node| node["state"] == "up")).then_some(())
        });
    }
    let _ = writeln!(
        text,
        "## API writes after leader failure\n\nA client of a surviving node sends commands back to back while the \
         leader is killed with SIGKILL, {KILLS} times. Time from the kill to the next committed command: \
         p50 {:.0} ms, maximum {:.0} ms.\n",
        percentile(&resumed, 50),
        maximum(&resumed)
    );
}
