//! Runs the same queued calls on a large site and on one a tenth of its size, and measures the delay that `site set`
//! adds.
//!
//! `WORK` selects from [`SITES`], `PAIRS` sets the rounds, and `SCALE` the duration and the number of edits.

use std::fmt::Write as _;
use std::ops::Range;
use std::thread::sleep;
use std::time::{Duration, Instant};

use strowger_tests::bench::{BenchMetric, maximum, median, numeric_setting, percentile, record};
use strowger_tests::binaries;
use strowger_tests::call_load::setup_latency::{self, Setup};
use strowger_tests::call_load::{Pair, SIP};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Login;

use crate::CALL_RATE;
use crate::compare::server::Server;
use crate::workload::{check_target, customer, scaled, selected, trunk};

const AGENTS_PER_QUEUE: u32 = 10;
const ROUNDS: usize = 3;
const WARM_UP_S: u32 = 5;
const MEASURED_S: u32 = 20;
const TALK_TIME: Duration = Duration::from_secs(1);
/// Queue edits per round. One agent edit follows them.
const EDITS: u32 = 3;
const EDIT_INTERVAL_S: u32 = 6;
/// How long calls still count as affected after `site set` returns, since followers and actors are still reacting to
/// the edit.
const EDIT_SETTLE_TIME: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq)]
struct Site {
    queues: u32,
    /// Whether the agents' phones get OPTIONS at the default interval.
    qualifies: bool,
}

const SMALL: Site = Site { queues: 30, qualifies: false };
const LARGE: Site = Site { queues: 300, qualifies: false };
const SITES: [(&str, Site); 4] = [
    ("small", SMALL),
    ("large", LARGE),
    ("small-qualify", Site { qualifies: true, ..SMALL }),
    ("large-qualify", Site { qualifies: true, ..LARGE }),
];

#[derive(Default)]
struct Samples {
    cpu_ms: Vec<f64>,
    memory_mib: Vec<f64>,
    setup_ms: Vec<f64>,
    edit_ms: Vec<f64>,
    setup_during_queue_edit_ms: Vec<f64>,
    setup_during_agent_edit_ms: Vec<f64>,
    /// Control group: as many calls as during the queue edits, but without an edit.
    control_setup_ms: Vec<f64>,
}

/// Runs the benchmark and appends its section.
pub fn measure(text: &mut String) {
    let rounds = numeric_setting("PAIRS", ROUNDS);
    let sites = selected("WORK", &SITES).into_iter();
    let mut results: Vec<_> = sites.map(|site| (site, Samples::default())).collect();
    for _ in 0..rounds {
        for (site, samples) in &mut results {
            run(*site, samples);
        }
    }
    let _ = writeln!(
        text,
        "## Site size\n\nEach agent is in two queues. One-second calls without audio arrive over a trunk at {CALL_RATE} \
         per second, spread over all queues and nodes. CPU is the median of {rounds} rounds of {} s, and includes the \
         idle load. In each round, `strowger site set` then changes a queue's ring time {} times, and an agent's \
         team once, which rebuilds the ACD pools. The delay is the \
         longest setup time during an edit or the second after it, minus the undisturbed median; the control is the same \
         for as many undisturbed calls as the queue edits overlap.\n\n\
         | Agents | Queues | Phone qualify | CPU per call, ms | Ratio to a tenth | Memory (PSS), MiB | Setup p50, ms | \
         `site set`, ms | Delay by a queue edit, ms | Delay by an agent edit, ms | Control, ms |\n|{}",
        scaled(MEASURED_S),
        scaled(EDITS),
        "---|".repeat(11)
    );
    for (site, samples) in &results {
        let tenth = Site { queues: site.queues / 10, ..*site };
        let tenth = results.iter().find(|(other, _)| *other == tenth);
        write_row(text, *site, samples, tenth.map(|(_, samples)| samples));
    }
    text.push('\n');
}

fn write_row(text: &mut String, site: Site, samples: &Samples, tenth: Option<&Samples>) {
    let (agents, qualify) = (site.queues * AGENTS_PER_QUEUE, if site.qualifies { "default" } else { "off" });
    let (cpu_ms, memory_mib) = (median(&samples.cpu_ms), median(&samples.memory_mib));
    let ratio = tenth.map(|tenth| cpu_ms / median(&tenth.cpu_ms));
    let setup = percentile(&samples.setup_ms, 50);
    let [queue_delay, agent_delay, control] =
        [&samples.setup_during_queue_edit_ms, &samples.setup_during_agent_edit_ms, &samples.control_setup_ms]
            .map(|times| setup.zip_with(maximum(times).into(), |typical, longest| longest - typical));
    let _ = writeln!(
        text,
        "| {agents} | {} | {qualify} | {cpu_ms:.2} | {} | {memory_mib:.0} | {setup:.1} | {:.0} | \
         {queue_delay:.0} | {agent_delay:.0} | {control:.0} |",
        site.queues,
        ratio.map_or("–".to_owned(), |ratio| format!("{ratio:.2}")),
        median(&samples.edit_ms)
    );
    if site.queues == LARGE.queues {
        check_target(&format!("CPU per call, qualify {qualify}, ratio to a tenth"), ratio.unwrap_or(f64::NAN), 1.2);
        for (section, delay) in [("queue", queue_delay), ("agent", agent_delay)] {
            check_target(&format!("delay by `site set` ({section}), qualify {qualify}, ms"), delay, 50.0);
        }
    }
    if site == LARGE {
        record(BenchMetric::ScaleAgents, f64::from(agents));
        record(BenchMetric::ScaleMemoryMib, memory_mib);
    }
}

fn run(site: Site, samples: &mut Samples) {
    let cluster = Cluster::start_with("scale.toml", |directory| {
        std::fs::write(directory.join("scale.toml"), site_file(site)).expect("a temporary directory");
    });
    let edit = |setting: String| {
        let mut command = cluster.client();
        command.args(["site", "set", &setting]);
        (command, setting.starts_with("agent."))
    };
    let settings = (0..scaled(EDITS)).map(|n| format!("queue.q001.ring_s={}", 31 + n % 2));
    let edits: Vec<_> = settings.chain(["agent.a1x0.team=t2".to_owned()]).map(edit).collect();
    let server = Server::Strowger(cluster);
    let mut callers = (0..).map(|n| Pair {
        server: server.balanced_address(n),
        caller: customer(n),
        callee: Login::new(&format!("4{:03}", n % site.queues + 1), ""),
    });
    let mut call_for = |seconds: u32| {
        let pairs: Vec<Pair> = callers.by_ref().take((seconds * CALL_RATE) as usize).collect();
        let setups = setup_latency::run(&pairs, CALL_RATE, TALK_TIME);
        (pairs.len() - setups.len(), setups)
    };
    // Calls may fail here, until the phones have answered their first OPTIONS.
    call_for(WARM_UP_S);
    let before = server.start_measurement(&format!("{} queues", site.queues));
    let (failed, undisturbed) = call_for(scaled(MEASURED_S));
    assert_eq!(failed, 0, "calls failed");
    let usage = server.reading().since(&before, undisturbed.len() as f64);
    samples.cpu_ms.push(usage.cpu_ms);
    samples.memory_mib.push(usage.memory_mib);
    samples.setup_ms.extend(undisturbed.iter().map(Setup::ms));
    let mut control = undisturbed.iter().rev().map(Setup::ms);
    for (command, is_agent_edit) in edits {
        let editing = std::thread::spawn(move || run_edit(command));
        let (failed, setups) = call_for(EDIT_INTERVAL_S);
        assert_eq!(failed, 0, "calls failed during `site set`");
        let Range { start, end } = editing.join().expect("the edit succeeds");
        assert!(setups.iter().any(|call| call.invited > end + EDIT_SETTLE_TIME), "`site set` outlasted the calls");
        for call in setups.iter().filter(|call| call.connected >= start && call.invited <= end + EDIT_SETTLE_TIME) {
            if is_agent_edit {
                samples.setup_during_agent_edit_ms.push(call.ms());
            } else {
                samples.setup_during_queue_edit_ms.push(call.ms());
                samples.control_setup_ms.extend(control.next());
            }
        }
        samples.edit_ms.push((end - start).as_secs_f64() * 1_000.0);
    }
}

/// Waits until the first calls are ending, then runs the edit command and returns its start and end times.
fn run_edit(mut command: std::process::Command) -> Range<Instant> {
    sleep(TALK_TIME);
    let started = Instant::now();
    let (code, _, error) = binaries::run(&mut command);
    assert_eq!(code, 0, "site set: {error}");
    started..Instant::now()
}

fn site_file(site: Site) -> String {
    let (common, _) = include_str!("../../sites/queue_figures.toml").split_once("[[number]]").expect("a number");
    let mut text = format!("{common}{}", trunk());
    let qualify = if site.qualifies { "" } else { "qualify_s = 0" };
    for n in 1..=site.queues {
        let next = n % site.queues + 1;
        let _ = writeln!(
            text,
            "[[queue]]\nname = 'q{n:03}'\nwrap_s = 2\n[[number]]\nnumber = '4{n:03}'\ntarget = 'queue:q{n:03}'"
        );
        // Each agent is listed individually. A `range` would make the file, which every edit parses, far shorter than a
        // real one.
        for agent in 0..AGENTS_PER_QUEUE {
            let _ = writeln!(
                text,
                "[[agent]]\nid = 'a{n}x{agent}'\ncontact = 'sip:a{n}x{agent}@{SIP}'\n\
                 queues = ['q{n:03}', 'q{next:03}']\nteam = 't{n}'\nsigned_in = true\n{qualify}"
            );
        }
    }
    text
}
