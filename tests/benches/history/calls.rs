//! Live queue calls from SIPp, and their setup time under concurrent load.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::quantile;
use strowger_tests::poll::eventually;
use strowger_tests::sipp::Sipp;

use crate::{people, setting};

/// The number of alternating idle and loaded windows. Alternating cancels out drift in the machine's speed.
const ROUNDS: u32 = 4;
const AGENT_PORT: u16 = 6060;

/// Failed calls fail the run only at the end, so that the other results are not lost.
static FAILED: AtomicU64 = AtomicU64::new(0);

pub fn failed() -> u64 {
    FAILED.load(Ordering::Relaxed)
}

/// Calls per measurement.
pub fn count() -> u32 {
    rate() * setting("DURATION", 20)
}

fn rate() -> u32 {
    setting("RATE", 50)
}

/// Places calls, and returns the latency from each INVITE to its 200, in ms.
pub fn place_calls(calls: u32) -> Vec<f64> {
    let timeout = Duration::from_secs(u64::from(60 + calls / rate()));
    let agents = Sipp::new("answer", ([127, 0, 0, 60], AGENT_PORT).into());
    let _agents = agents.pause(Duration::from_millis(200)).calls(2 * calls, 10).timeout(timeout).start();
    // An INVITE that arrives before SIPp listens would be retransmitted and dominate the p99.
    eventually(timeout, "the agents are listening", || {
        let sockets = std::fs::read_to_string("/proc/thread-self/net/udp").ok()?;
        sockets.contains(&format!(":{AGENT_PORT:04X} ")).then_some(())
    });
    let callers = Sipp::new("call", ([127, 0, 0, 50], 5070).into()).to(([127, 0, 0, 1], 5060).into(), "4001").rows(
        (0..calls).map(|n| format!("{};0", people::number(crate::periods::LATEST, people::random_below(n, 100_000)))),
    );
    let running = callers.calls(calls, rate()).short_messages().timeout(timeout).start();
    while running.is_running() {
        std::thread::sleep(Duration::from_millis(50));
    }
    let (mut times, counts) = (setup_times(&running.messages()), running.wait());
    let failed = u64::from(calls) - counts.successful;
    if failed > 0 {
        eprintln!("{failed} of {calls} calls failed: {:.400}", counts.errors);
        FAILED.fetch_add(failed, Ordering::Relaxed);
    }
    times.resize(calls as usize, f64::INFINITY);
    times
}

/// The setup p99 in ms with and without `work`, which runs at most once per `interval`.
pub fn p99_under_load(interval: Duration, mut work: impl FnMut() + Send) -> [f64; 2] {
    let (mut loaded, mut idle, calls) = (Vec::new(), Vec::new(), count().div_ceil(ROUNDS));
    for _ in 0..ROUNDS {
        idle.extend(place_calls(calls));
        std::thread::scope(|scope| {
            let ((_running, stop), work) = (channel::<()>(), &mut work);
            scope.spawn(move || {
                loop {
                    let started = Instant::now();
                    work();
                    if stop.recv_timeout(interval.saturating_sub(started.elapsed())) != Err(RecvTimeoutError::Timeout) {
                        break;
                    }
                }
            });
            loaded.extend(place_calls(calls));
        });
    }
    [loaded, idle].map(|times| quantile(&times, 0.99))
}

/// The setup time of each call in ms. Parsed from SIPp's message log, which has microsecond resolution, unlike its
/// response times.
fn setup_times(messages: &str) -> Vec<f64> {
    let (mut invited, mut answered) = (BTreeMap::new(), BTreeMap::new());
    for line in messages.lines() {
        if let [_, _, seconds, direction, call, _, first_line] = line.split('\t').collect::<Vec<_>>()[..] {
            let at: f64 = seconds.parse().expect("a timestamp");
            let started = *invited.entry(call).or_insert(at);
            if direction == "R" && first_line.starts_with("SIP/2.0 200") {
                answered.entry(call).or_insert((at - started) * 1e3);
            }
        }
    }
    answered.into_values().collect()
}
