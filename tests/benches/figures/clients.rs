//! Noisy neighbour: one of twelve clients gets ten times its normal traffic.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use strowger_tests::bench::{EFFECT_ROUNDS, median_percentile, p99_effect, scale_factor};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::eventually;
use strowger_tests::sipp::{Running, Sipp};

const CLIENTS: u16 = 12;
/// Calls per second per client.
const RATE: u32 = 4;
/// Agents per client, and its inbound channel quota.
const AGENTS: u32 = 10;
/// The length of a phase in seconds, which gives enough calls for a p99.
fn phase_s() -> u32 {
    (25.0 * scale_factor()).ceil() as u32
}

#[derive(Default)]
struct Samples {
    /// Grouped by phase.
    setup_ms: Vec<Vec<f64>>,
    failed: u64,
    noisy_answered: u64,
    noisy_offered: u64,
}

/// Runs the benchmark and appends its section.
pub fn measure(text: &mut String) {
    let seconds = phase_s();
    let cluster = Cluster::start_with("clients.toml", write_site);
    let _agents = Sipp::new("answer", SocketAddr::from(([127, 0, 0, 60], 6060)))
        .pause(Duration::from_secs(1))
        .calls(1_000_000, 10)
        .timeout(Duration::from_secs(600))
        .start();
    // Warm-up.
    phase(&cluster, 1, &mut Samples::default());
    let (mut normal, mut noisy) = (Samples::default(), Samples::default());
    // Phases alternate, so that drift in machine speed affects both loads equally.
    for _ in 0..EFFECT_ROUNDS {
        phase(&cluster, 1, &mut normal);
        phase(&cluster, 10, &mut noisy);
    }
    let _ = writeln!(
        text,
        "## Client isolation\n\n{CLIENTS} clients share a trunk. Each has {AGENTS} agents, `channels_in = {AGENTS}`, and \
         {RATE} one-second calls per second from SIPp, without audio. In every other phase of {seconds} s, one client \
         gets ten times as many. Call setup is the time from INVITE to 200 for the other clients, and its \
         percentiles are medians of {EFFECT_ROUNDS} phases.\n\n\
         | Load of one client | Its calls answered / offered | Others' calls answered / failed | Others' setup p50 / p99, ms |\n\
         |---|---|---|---|"
    );
    for (load, samples) in [("1×", &normal), ("10×", &noisy)] {
        let [p50, p99] = [50, 99].map(|percent| median_percentile(&samples.setup_ms, percent));
        let _ = writeln!(
            text,
            "| {load} | {} / {} | {} / {} | {p50:.1} / {p99:.1} |",
            samples.noisy_answered,
            samples.noisy_offered,
            samples.setup_ms.concat().len(),
            samples.failed
        );
    }
    let ratio = p99_effect(&noisy.setup_ms, &normal.setup_ms);
    let _ = writeln!(text, "\nRatio of the others' p99: {ratio}.\n");
}

fn phase(cluster: &Cluster, factor: u32, samples: &mut Samples) {
    let start = |client: u16| {
        // Staggered, so that the clients' calls do not arrive together.
        std::thread::sleep(Duration::from_secs(1) / RATE / u32::from(CLIENTS));
        let rate = if client == 0 { RATE * factor } else { RATE };
        Sipp::new("call", SocketAddr::from(([127, 0, 0, 50], 5100 + client)))
            .to(cluster.service(usize::from(client) % 3), &format!("50{client:02}"))
            .rows((0..rate * phase_s()).map(|n| format!("+49305{client:02}{n:04};0")))
            .calls(rate * phase_s(), rate)
            .max_concurrent(1_000)
            .short_messages()
            .start()
    };
    let callers: Vec<Running> = (0..CLIENTS).map(start).collect();
    let mut setup_ms = Vec::new();
    for (client, caller) in callers.into_iter().enumerate() {
        eventually(Duration::from_secs(60), "SIPp finishes", || (!caller.is_running()).then_some(()));
        let times = setup_times(&caller.messages());
        let counts = caller.wait();
        if client == 0 {
            samples.noisy_answered += counts.successful;
            samples.noisy_offered += counts.created;
        } else {
            setup_ms.extend(times);
            samples.failed += counts.failed;
        }
    }
    samples.setup_ms.push(setup_ms);
}

/// The time in ms from each call's first INVITE to its 200. Parsed from SIPp's message log, which has a higher
/// resolution than its response timers.
fn setup_times(messages: &str) -> Vec<f64> {
    let (mut invited, mut times) = (BTreeMap::new(), Vec::new());
    for line in messages.lines() {
        let fields: Vec<&str> = line.split('\t').map(str::trim).collect();
        let [_, _, at, _, call, _, first, ..] = fields[..] else {
            continue;
        };
        let Ok(at) = at.parse::<f64>() else { continue };
        if first.starts_with("INVITE") {
            invited.entry(call).or_insert(at);
        } else if first.starts_with("SIP/2.0 200") {
            times.extend(invited.remove(call).map(|start| (at - start) * 1_000.0));
        }
    }
    times
}

/// Replaces the fixture's clients.
fn write_site(directory: &Path) {
    let path = directory.join("clients.toml");
    let mut site = std::fs::read_to_string(&path).expect("the fixture was copied");
    site.truncate(site.find("[[client]]").expect("the fixture has clients"));
    for n in 0..CLIENTS {
        let _ = writeln!(
            site,
            "[[client]]\nname = 'c{n}'\nchannels_in = {AGENTS}\n\
             [[queue]]\nname = 'q{n}'\nclient = 'c{n}'\nwrap_s = 0\nmissed_max = 0\n\
             [[number]]\nnumber = '50{n:02}'\ntarget = 'queue:q{n}'\n\
             [[agent]]\nrange = 's{n:02}01-s{n:02}{AGENTS}'\ncontact = 'sip:{{id}}@127.0.0.60:6060'\n\
             queues = ['q{n}']\nsigned_in = true\nqualify_s = 0"
        );
    }
    std::fs::write(path, site).expect("a temporary directory");
}
