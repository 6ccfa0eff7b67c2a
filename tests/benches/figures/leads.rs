//! CPU per dial and node memory with a small and a large lead list. `LEADS_SMALL`, `LEADS_LARGE` and `DIALS` set the sizes.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Barrier, Mutex};
use std::thread::sleep;
use std::time::{Duration, Instant};

use strowger_tests::bench::{EFFECT_ROUNDS, baseline, effect, median, numeric_setting};
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::resource_usage::resident_kib;
use strowger_tests::sipp::Sipp;

use crate::import::{lead_file, wait_until_idle};

/// Runs the benchmark and appends its section.
pub fn measure(text: &mut String) {
    let dials = numeric_setting("DIALS", 2_000_u32);
    let sizes = [numeric_setting("LEADS_SMALL", 1e4), numeric_setting("LEADS_LARGE", 1e6)].map(|leads| leads as u32);
    assert!(
        dials >= 200 && sizes.iter().all(|leads| *leads >= 2 * dials),
        "DIALS must be at least 200, and each list needs twice as many leads"
    );
    let _ = writeln!(
        text,
        "## Lead lists\n\nA single node imports leads with six columns and two numbers, in no particular order. Once it \
         is idle, an IVR campaign with a weekly cap dials SIPp at 20 calls per second, and hangs up on each answer. CPU \
         is the median of {EFFECT_ROUNDS} windows that share {dials} dials after a warm-up, and \
         memory is the highest resident size during them. The node \
         is not restarted after the import.\n\n\
         | Build | Leads | Import, s | Until idle, s | CPU per dial, ms | Memory, MB |\n|---|---|---|---|---|---|"
    );
    let (current, baseline) = (("this build".to_owned(), binaries::dir()), baseline());
    let small = run(&current, (sizes[0], dials), &Turns::of(1));
    let builds = Vec::from_iter([current].into_iter().chain(baseline));
    let turns = Turns::of(builds.len());
    let large: Vec<_> = std::thread::scope(|scope| {
        let runs = Vec::from_iter(builds.iter().map(|build| scope.spawn(|| run(build, (sizes[1], dials), &turns))));
        runs.into_iter().map(|run| run.join().expect("all calls succeed")).collect()
    });
    text.extend([&small].into_iter().chain(&large).map(|(row, _)| row.as_str()));
    let _ =
        writeln!(text, "\nCPU per dial, the large list against the small one: {}.\n", effect(&large[0].1, &small.1));
    if let ([_, (commit, _)], [(_, now), (_, before)]) = (&builds[..], &large[..]) {
        let _ =
            writeln!(text, "Against {commit}, which dials its large list at the same time: {}.\n", effect(now, before));
    }
}

/// Builds import one after the other, and then dial together, so that the machine's drift affects them alike.
struct Turns {
    import: Mutex<()>,
    dial: Barrier,
}

impl Turns {
    fn of(builds: usize) -> Self {
        Self { import: Mutex::default(), dial: Barrier::new(builds) }
    }
}

/// Returns the table row, and the CPU per dial of each window, in ms.
fn run(
    (build, bin_dir): &(String, PathBuf),
    (leads, dials): (u32, u32),
    turns: &Turns,
) -> (String, [f64; EFFECT_ROUNDS]) {
    let turn = turns.import.lock().expect("no import has failed");
    let cluster = Cluster::with_nodes(1, bin_dir, "lead_figures.toml", |_| Vec::new());
    let command = |arguments: &[&str]| {
        let mut client = Command::new(binaries::path_in(bin_dir, "strowger"));
        client.envs(cluster.client().get_envs().filter_map(|(name, value)| Some((name, value?))));
        let (code, _, error) = binaries::run(client.args(arguments));
        assert_eq!(code, 0, "{arguments:?}: {error}");
    };
    let file = cluster.dir().join("leads.csv");
    std::fs::write(&file, lead_file(leads)).expect("a temporary directory");
    command(&["campaign", "pause", "offer"]);
    let started = Instant::now();
    command(&["list", "import", "offer", &file.to_string_lossy()]);
    let import_s = started.elapsed().as_secs_f64();
    wait_until_idle(&cluster);
    let idle_s = started.elapsed().as_secs_f64();
    assert_eq!(count(&cluster, "all"), leads);
    drop(turn);
    turns.dial.wait();

    let timeout = Duration::from_secs(u64::from(60 + dials));
    let _carrier =
        Sipp::new("carrier", SocketAddr::from(([127, 0, 0, 52], 5_070))).calls(leads, 10).timeout(timeout).start();
    command(&["campaign", "resume", "offer"]);
    let deadline = Instant::now() + timeout;
    let (mut done, _) = dial_until(&cluster, dials / 10, deadline);
    let mut memory_mb = 0_f64;
    let windows = std::array::from_fn(|_| {
        let (first, cpu_before) = (done, cluster.cpu_ms());
        let (last, peak_mb) = dial_until(&cluster, first + dials / EFFECT_ROUNDS as u32, deadline);
        (done, memory_mb) = (last, memory_mb.max(peak_mb));
        (cluster.cpu_ms() - cpu_before) / f64::from(last - first)
    });
    let per_dial = median(&windows);
    assert_eq!(count(&cluster, "again"), 0, "some calls failed");
    (format!("| {build} | {leads} | {import_s:.0} | {idle_s:.0} | {per_dial:.2} | {memory_mb:.0} |\n"), windows)
}

/// Returns the number of completed leads, and the peak memory in MB.
fn dial_until(cluster: &Cluster, target: u32, deadline: Instant) -> (u32, f64) {
    let mut peak_mb = 0_f64;
    loop {
        sleep(Duration::from_secs(1));
        peak_mb = peak_mb.max(resident_kib(cluster.pid(1)) * 1_024.0 / 1e6);
        let done = count(cluster, "done");
        if done >= target {
            return (done, peak_mb);
        }
        assert!(Instant::now() < deadline, "only {done} of {target} leads were completed");
    }
}

fn count(cluster: &Cluster, field: &str) -> u32 {
    let campaign = cluster.api(1).get("/v1/campaigns/offer").expect("the node responds").json;
    campaign[field].as_u64().and_then(|count| count.try_into().ok()).expect("a count")
}
