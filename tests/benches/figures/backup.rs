//! Measures the extra CPU time per queue call with continuous backup enabled, and the time to restore that backup.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use strowger_tests::bench::{EFFECT_ROUNDS, effect, median, scale_factor};
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::{Daemon, node_file};
use strowger_tests::network::Network;
use strowger_tests::single_node::{strowgerd, timed};
use strowger_tests::sipp::Sipp;

use crate::{CALL_RATE, assert_successful};

const ROUNDS: u32 = EFFECT_ROUNDS as u32;
const WARM_UP_CALLS: u32 = 250;
/// The wait after the last call. It exceeds the default upload interval, so that the last segment is archived too.
const TAIL: Duration = Duration::from_secs(12);

/// Measures and writes the table.
pub fn measure(text: &mut String) {
    let calls = (1_000.0 * scale_factor()) as u32;
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [archive, key, node] = ["archive", "key", "node"].map(|name| dir.path().join(name));
    std::fs::create_dir(&archive).expect("writable");
    let [without, with] = std::thread::scope(|scope| {
        let runs = [None, Some(archive.as_path())].map(|archive| scope.spawn(move || cpu_per_call(calls, archive)));
        runs.map(|run| run.join().expect("all calls succeed"))
    });
    let (_network, file) = (Network::isolated(), node_file(&node, 1));
    let (_, elapsed) = timed(strowgerd(&["restore"], &file).arg("--from").arg(&archive).arg("--key").arg(key));
    let restored = Daemon::run(&file, 1).api().cdrs().expect("CDRs").len();
    assert_eq!(restored, (WARM_UP_CALLS + ROUNDS * calls) as usize);
    let _ = writeln!(
        text,
        "## Continuous backup\n\nTwo clusters run side by side, and each answers {CALL_RATE} queue calls of 200 ms per \
         second. One backs up to a local directory, with the default interval. CPU is the median of {ROUNDS} rounds of \
         {calls} calls. `strowgerd restore` then replays \
         all its calls onto a base backup of the empty cluster.\n\n\
         | CPU per call without backup, ms | With backup | Ratio | Archive per call, KB | Restore of {restored} calls, s |\n\
         |---|---|---|---|---|\n| {:.2} | {:.2} | {} | {:.1} | {:.1} |\n",
        median(&without),
        median(&with),
        effect(&with, &without),
        total_bytes(&archive) as f64 / 1e3 / restored as f64,
        elapsed.as_secs_f64()
    );
}

/// CPU per call in each round, in ms. The backup key is saved beside the archive.
fn cpu_per_call(calls: u32, archive: Option<&Path>) -> [f64; EFFECT_ROUNDS] {
    let setting = archive.map(|path| ("STROWGER__BACKUP__DIRECTORY".to_owned(), path.display().to_string()));
    let cluster = Cluster::start_with_env("queue_figures.toml", |_| Vec::from_iter(setting));
    let timeout = Duration::from_secs(u64::from(120 + ROUNDS * calls / CALL_RATE));
    let _agents = Sipp::new("answer", SocketAddr::from(([127, 0, 0, 60], 6060)))
        .pause(Duration::from_millis(200))
        .calls(2 * (WARM_UP_CALLS + ROUNDS * calls), 10)
        .timeout(timeout)
        .start();
    let place_calls = |calls: u32| {
        let callers = Sipp::new("call", SocketAddr::from(([127, 0, 0, 1], 6092)))
            .to(cluster.service(0), "4008")
            .rows((1..=calls).map(|n| format!("c{n:05};0")));
        assert_successful("queue calls", &callers.calls(calls, CALL_RATE).timeout(timeout).run(), calls);
    };
    place_calls(WARM_UP_CALLS);
    let rounds = std::array::from_fn(|_| {
        let before = cluster.cpu_ms();
        place_calls(calls);
        (cluster.cpu_ms() - before) / f64::from(calls)
    });
    std::thread::sleep(TAIL);
    if let Some(archive) = archive {
        timed(
            strowgerd(&["backup"], &cluster.node_file(1))
                .arg("--to")
                .arg(archive.with_file_name("plain"))
                .arg("--key-to")
                .arg(archive.with_file_name("key")),
        );
    }
    rounds
}

fn total_bytes(path: &Path) -> u64 {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| total_bytes(&entry.path())).sum(),
        Err(_) => path.metadata().expect("a file").len(),
    }
}
