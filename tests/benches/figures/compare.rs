//! Runs the same registrations and calls against this build, Asterisk, Kamailio with rtpengine, and an optional baseline.
//!
//! Machine speed drifts, so the servers take turns on each workload, for `PAIRS` rounds. The environment variable
//! `WORK` selects from [`WORKLOADS`], `SERVERS` selects the servers, and `SCALE` scales the duration.

mod queue;
pub mod server;
mod table;

use std::net::{Ipv4Addr, SocketAddr};
use std::thread::sleep;
use std::time::{Duration, Instant};

use strowger_tests::affinity::AffinityGuard;
use strowger_tests::bench::{baseline, numeric_setting, setting};
use strowger_tests::binaries;
use strowger_tests::call_load::setup_latency::{self, Setup};
use strowger_tests::call_load::{CallLoad, Options, Pair};
use strowger_tests::phone::Login;
use strowger_tests::sipp::{Running, Sipp};

use self::server::{Server, Subject, Usage};
use self::table::{Column, title};
use crate::workload::{customer, includes, login, scaled, scaled_seconds, selected};
use crate::{CALL_RATE, REGISTRATIONS, assert_successful, extension, sipp_credentials};

const ROUNDS: usize = 3;
/// Registrations or calls in flight at saturation.
const CONCURRENCY: u32 = 50;
/// SIPp's offered rate at saturation, higher than any server can sustain.
const RATE_MAX: u32 = 20_000;
const REGISTERS: u32 = 16_000;
const CALLS: u32 = 4_000;
const WARM_UP_S: u32 = 5;
const STEADY_S: u32 = 20;
const STEADY_TALK_TIME: Duration = Duration::from_millis(500);
const RELAYED_CALLS: u32 = 200;
const RELAY_S: u32 = 10;
/// Extensions for the signalling workloads, where the first half calls the second. The rest are used for relayed calls.
pub const EXTENSIONS: u32 = REGISTRATIONS - 2 * RELAYED_CALLS;
/// Time for the server to go idle and for SIPp to open its port.
const SETTLE_TIME: Duration = Duration::from_millis(300);

#[derive(Clone, Copy, PartialEq)]
enum Workload {
    Register,
    Saturation,
    /// Calls per second.
    Steady(u32),
    /// Queued calls at [`CALL_RATE`]. Kamailio has no queues.
    Queue,
    Relay,
}

const WORKLOADS: [(&str, Workload); 7] = [
    ("register", Workload::Register),
    ("saturation", Workload::Saturation),
    ("50", Workload::Steady(50)),
    ("queue", Workload::Queue),
    ("10", Workload::Steady(10)),
    ("2", Workload::Steady(2)),
    ("relay", Workload::Relay),
];

/// The cost of one registration, one call, or one second of a relayed call.
struct Cost {
    usage: Usage,
    /// NaN unless the server is saturated.
    per_second: f64,
    /// Latency from each authenticated request to its 200.
    setup_ms: Vec<f64>,
    /// Registrations or calls that failed, or packets that were lost.
    failed: u64,
}

/// Runs the benchmark and appends its table. This thread must still be in the host's network namespace, so that it can
/// download the Asterisk and Kamailio packages.
pub fn measure(text: &mut String) {
    let (mut workloads, rounds) = (selected("WORK", &WORKLOADS), numeric_setting("PAIRS", ROUNDS));
    // Queued calls already cover this rate.
    workloads.retain(|workload| *workload != Workload::Steady(CALL_RATE) || setting("WORK").is_some());
    let current = ("Strowger".to_owned(), binaries::dir());
    let builds = std::iter::once(current).chain(baseline().filter(|_| includes("from")));
    let builds = builds.map(|(name, directory)| Column::new(name, Subject::Strowger(directory)));
    let peers = Subject::peers().into_iter().map(|(name, peer)| Column::new(name.to_owned(), peer));
    let mut columns: Vec<Column> = builds.chain(peers).collect();
    let count = columns.len();
    for round in 0..rounds {
        for &workload in &workloads {
            for position in 0..count {
                let column = &mut columns[(position + round) % count];
                let label = format!("{}, {}", column.name, title(workload));
                // A new server each time, so that no workload inherits the memory and timers of another.
                let cost = match workload {
                    Workload::Register | Workload::Saturation => measure_saturation(&column.subject, workload, &label),
                    Workload::Steady(rate) => measure_steady_load(&column.subject.start(), rate, &label),
                    Workload::Queue if matches!(column.subject, Subject::Kamailio(_)) => continue,
                    Workload::Queue => measure_queue(&column.subject, &label),
                    Workload::Relay => measure_relay(&column.subject.start(), &label),
                };
                column.runs.push((workload, cost));
            }
        }
    }
    table::write(text, &columns, &workloads, rounds);
}

/// Measures a workload at saturation, with the server pinned to one core and SIPp to the other.
fn measure_saturation(subject: &Subject, workload: Workload, label: &str) -> Cost {
    let cores = AffinityGuard::current();
    assert!(cores.pin_to(0), "the machine has a core");
    let server = subject.start();
    assert!(cores.pin_to(1), "the machine has two cores");
    let flood = |sipp: Sipp, count| sipp.calls(count, RATE_MAX).max_concurrent(CONCURRENCY).response_times().run();
    let (phones, count, _callees) = if workload == Workload::Register {
        (registrations(&server, 0), REGISTERS, None)
    } else {
        assert_successful("registrations", &flood(registrations(&server, 0), EXTENSIONS), EXTENSIONS);
        (callers(&server, "0"), CALLS, Some(start_callees()))
    };
    sleep(SETTLE_TIME);
    let (before, started) = (server.start_measurement(label), Instant::now());
    let counts = flood(phones, scaled(count));
    let elapsed = started.elapsed();
    assert!(counts.successful > 0, "{counts:?}");
    let completed = counts.successful as f64;
    Cost {
        usage: server.reading().since(&before, completed),
        per_second: completed / elapsed.as_secs_f64(),
        failed: counts.created - counts.successful,
        setup_ms: counts.response_ms,
    }
}

fn measure_steady_load(server: &Server, rate: u32, label: &str) -> Cost {
    let pairs = pairs(server, 0, EXTENSIONS / 2);
    CallLoad::start(Options::default()).register(&pairs);
    measure_calls(server, pairs.into_iter().cycle(), rate, label)
}

fn measure_queue(subject: &Subject, label: &str) -> Cost {
    let server = queue::start(subject);
    let pair =
        |n| Pair { server: server.balanced_address(n), caller: customer(n), callee: Login::new(queue::NUMBER, "") };
    measure_calls(&server, (0..).map(pair), CALL_RATE, label)
}

fn measure_calls(server: &Server, mut pairs: impl Iterator<Item = Pair>, rate: u32, label: &str) -> Cost {
    let mut calls = |seconds| -> Vec<Pair> { pairs.by_ref().take((scaled(seconds) * rate) as usize).collect() };
    setup_latency::run(&calls(WARM_UP_S), rate, STEADY_TALK_TIME);
    let (calls, before) = (calls(STEADY_S), server.start_measurement(label));
    let setups = setup_latency::run(&calls, rate, STEADY_TALK_TIME);
    assert!(!setups.is_empty(), "{label}: all calls failed");
    Cost {
        usage: server.reading().since(&before, setups.len() as f64),
        per_second: f64::NAN,
        setup_ms: setups.iter().map(Setup::ms).collect(),
        failed: (calls.len() - setups.len()) as u64,
    }
}

fn measure_relay(server: &Server, label: &str) -> Cost {
    let calls = CallLoad::establish(&pairs(server, EXTENSIONS, RELAYED_CALLS));
    sleep(scaled_seconds(WARM_UP_S));
    let before = server.start_measurement(label);
    calls.take_stats();
    sleep(scaled_seconds(RELAY_S));
    let (rtp_stats, after) = (calls.take_stats(), server.reading());
    calls.hang_up_all();
    Cost {
        // A call has 100 packets per second.
        usage: after.since(&before, rtp_stats.packets as f64 / 100.0),
        per_second: f64::NAN,
        setup_ms: Vec::new(),
        failed: rtp_stats.lost,
    }
}

/// Pairs `count` callers, starting at extension `first`, with the next `count` extensions.
fn pairs(server: &Server, first: u32, count: u32) -> Vec<Pair> {
    let pair = |n| Pair { server: server.address(), caller: login(n), callee: login(n + count) };
    (first..first + count).map(pair).collect()
}

/// A SIPp instance on the address that the demo site trusts.
fn sipp(scenario: &str, port: u16) -> Sipp {
    let sipp = Sipp::new(scenario, SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    sipp.timeout(Duration::from_secs(600))
}

/// Repeatedly registers the extensions starting at `first`.
pub fn registrations(server: &Server, first: u32) -> Sipp {
    let rows = (first..EXTENSIONS).map(extension);
    let rows = rows.map(|user| format!("{user};{}", sipp_credentials(&user)));
    sipp("register", 6_090).to(server.address(), "0").rows(rows)
}

/// Starts the callees.
pub fn start_callees() -> Running {
    sipp("answer_until_bye", 6_090).calls(1_000_000, 10).start()
}

/// A SIPp scenario in which the first half of the extensions calls the second half.
pub fn callers(server: &Server, talk_ms: &str) -> Sipp {
    let rows = (0..EXTENSIONS / 2).map(|n| {
        let (from, to) = (extension(n), extension(n + EXTENSIONS / 2));
        format!("{from};{};{to}", sipp_credentials(&from))
    });
    let callers = sipp("call_auth", 6_091).to(server.address(), "0");
    callers.rows(rows).key("talk_ms", talk_ms)
}
