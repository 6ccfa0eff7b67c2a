//! The same registrations and calls against these programs, those of another commit (`STROWGER_FROM_DIR`), Asterisk,
//! and Kamailio with rtpengine.
//!
//! The speed of a machine changes from minute to minute. So the two builds take turns, `PAIRS` times, and a ratio is
//! the median of the ratios within the pairs. `SCALE` makes every measurement longer or shorter.

pub mod server;
mod table;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::quantile;
use strowger_tests::cores::Cores;
use strowger_tests::light_talks::{LightTalks, Pair};
use strowger_tests::phone::Login;
use strowger_tests::programs;
use strowger_tests::sipp::{Running, Sipp};

use self::server::{Allocations, Server, Subject, Used};
use self::table::Column;
use crate::{CALL_RATE, REGISTRATIONS, checked, digest, extension};

const PAIRS: f64 = 3.0;
/// Registrations or calls under way at once at saturation.
const TOGETHER: u32 = 50;
/// How many of them SIPp would begin each second if it could: more than any server carries out.
const RATE_MAX: u32 = 20_000;
const REGISTERS: f64 = 8_000.0;
const CALLS: f64 = 2_000.0;
const STEADY_CALLS: f64 = 400.0;
const LOW_CALLS: f64 = 12.0;
const LOW_RATE: u32 = 2;
/// Calls that talk at once, and for how long they are measured.
const TALKS: u32 = 200;
const TALK_S: f64 = 4.0;
/// Extensions of which the first half calls the second. The others are those of the talks.
pub const EXTENSIONS: u32 = REGISTRATIONS - 2 * TALKS;
/// A server finishes its work within this time, and SIPp opens its port.
const SETTLES: Duration = Duration::from_millis(300);

/// The cost of one registration, one call, or one second of a talk.
#[derive(Clone, Copy)]
struct Cost {
    each: Used,
    per_second: f64,
    /// Median time from the authenticated request to its 200.
    latency_ms: f64,
    /// Registrations or calls that failed, or packets that were lost.
    failed: f64,
}

/// The costs of a subject in one turn: a registration and a call at saturation, a call at a steady and at a low
/// rate, and a relayed call.
type Turn = [Cost; 5];

/// Measures and writes the table. To fetch the peers, this thread must still have the network of the machine.
pub fn measure(text: &mut String) {
    let (peers, missing) = Subject::peers();
    let old = std::env::var_os("STROWGER_FROM_DIR").filter(|folder| !folder.is_empty());
    let old = old.map(|folder| {
        let name = std::env::var("FROM").unwrap_or_else(|_| "before".to_owned());
        Column::new(name, Subject::Strowger(PathBuf::from(folder)))
    });
    let mut builds: Vec<Column> = old.into_iter().collect();
    let own = Subject::Strowger(programs::folder());
    builds.push(Column::new("Strowger".to_owned(), own));
    for pair in 0..asked("PAIRS", PAIRS) as usize {
        // Each build goes first in every other pair.
        for position in 0..builds.len() {
            let position = (position + pair) % builds.len();
            take_turn(&mut builds[position]);
        }
    }
    let mut peers: Vec<Column> = peers
        .into_iter()
        .map(|peer| Column::new(peer.name(), peer))
        .collect();
    peers.iter_mut().for_each(take_turn);
    let profiled = if builds.len() > 1 { builds.len() } else { 0 };
    for build in &mut builds[..profiled] {
        build.counted = Some(turn(&build.subject, Allocations::Counted));
    }
    table::write(text, &builds, &peers, &missing);
}

fn take_turn(column: &mut Column) {
    let turn = turn(&column.subject, Allocations::Ignored);
    let cpu_ms = turn.map(|cost| cost.each.cpu_ms);
    eprintln!("{}: CPU ms {cpu_ms:.2?}", column.name);
    column.turns.push(turn);
}

fn turn(subject: &Subject, allocations: Allocations) -> Turn {
    let scale = match allocations {
        Allocations::Ignored => asked("SCALE", 1.0),
        // Counts vary less than times.
        Allocations::Counted => asked("SCALE", 1.0) / 2.0,
    };
    let [register, call] = saturated(subject, allocations, scale);
    let server = subject.start(allocations);
    let called = EXTENSIONS / 2;
    let registering = registering(&server, called).calls(called, RATE_MAX);
    checked(
        "registrations",
        &registering.together(TOGETHER).run(),
        called,
    );
    let answering = answering();
    let steady = callers(&server, "500").calls((STEADY_CALLS * scale) as u32, CALL_RATE);
    let steady = cost(&server, &steady);
    let low = callers(&server, "0").calls((LOW_CALLS * scale).ceil() as u32, LOW_RATE);
    let low = cost(&server, &low);
    drop(answering);
    [
        register,
        call,
        steady,
        low,
        talking(&server, TALK_S * scale),
    ]
}

/// The server has one core, and SIPp the other.
fn saturated(subject: &Subject, allocations: Allocations, scale: f64) -> [Cost; 2] {
    let cores = Cores::of_this_thread();
    assert!(cores.keep_to(0), "the machine has a core");
    let server = subject.start(allocations);
    assert!(cores.keep_to(1), "the machine has two cores");
    let at_most =
        |sipp: Sipp, count: u32| cost(&server, &sipp.calls(count, RATE_MAX).together(TOGETHER));
    let registers = EXTENSIONS.max((REGISTERS * scale) as u32);
    let register = at_most(registering(&server, 0), registers);
    let _answering = answering();
    [
        register,
        at_most(callers(&server, "0"), (CALLS * scale) as u32),
    ]
}

fn cost(server: &Server, phones: &Sipp) -> Cost {
    std::thread::sleep(SETTLES);
    let (before, began) = (server.reading(), Instant::now());
    let counts = phones.clone().response_times().run();
    let took = began.elapsed();
    assert!(counts.successful > 0, "{counts:?}");
    let done = counts.successful as f64;
    Cost {
        each: server.reading().since(&before, done),
        per_second: done / took.as_secs_f64(),
        latency_ms: quantile(&counts.response_ms, 0.5),
        failed: (counts.created - counts.successful) as f64,
    }
}

fn talking(server: &Server, seconds: f64) -> Cost {
    let login = |n: u32| Login::new(&extension(n), &format!("p{}", extension(n)));
    let pair = |n: u32| Pair {
        server: server.address(),
        caller: login(EXTENSIONS + n),
        called: login(EXTENSIONS + TALKS + n),
    };
    let talks = LightTalks::begin(&(0..TALKS).map(pair).collect::<Vec<_>>());
    std::thread::sleep(SETTLES);
    talks.heard();
    let before = server.reading();
    std::thread::sleep(Duration::from_secs_f64(seconds));
    let (heard, after) = (talks.heard(), server.reading());
    talks.end();
    // In one second of a talk, each of its two ends sends 50 packets.
    let talked = heard.packets as f64 / 100.0;
    Cost {
        each: after.since(&before, talked),
        per_second: f64::NAN,
        latency_ms: f64::NAN,
        failed: heard.lost as f64,
    }
}

/// Phones at a port of the address that the demonstration trusts.
fn sipp(scenario: &str, port: u16) -> Sipp {
    let sipp = Sipp::new(scenario, SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    sipp.timeout(Duration::from_secs(600))
}

/// The extensions from `first` on register, again and again.
pub fn registering(server: &Server, first: u32) -> Sipp {
    let rows = (first..EXTENSIONS).map(extension);
    let rows = rows.map(|own| format!("{own};{}", digest(&own)));
    sipp("register", 6_090).to(server.address(), "0").rows(rows)
}

/// The called phones.
pub fn answering() -> Running {
    sipp("stay", 6_090).calls(1_000_000, 10).start()
}

/// The first half of the extensions calls the second.
pub fn callers(server: &Server, talk_ms: &str) -> Sipp {
    let rows = (0..EXTENSIONS / 2).map(|n| {
        let (from, to) = (extension(n), extension(n + EXTENSIONS / 2));
        format!("{from};{};{to}", digest(&from))
    });
    let callers = sipp("call_auth", 6_091).to(server.address(), "0");
    callers.rows(rows).key("talk_ms", talk_ms)
}

/// A number from the environment.
pub fn asked(name: &str, usual: f64) -> f64 {
    let text = std::env::var(name).ok();
    text.map_or(usual, |text| {
        text.parse().expect("PAIRS and SCALE are numbers")
    })
}
