//! A pool of SIPp instances, one per node, that simulate phones placing calls or registering.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::quantile;
use strowger_tests::sipp::{Counts, Running, Sipp};

use super::node_range;

/// SIPp writes its counts once a second.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// If no counter changes for this long, the remaining calls are stuck.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The running SIPp instances; stopped on drop.
pub struct SippPool {
    name: &'static str,
    /// Each instance, and how many of its responses have been reported.
    sipps: Vec<(Running, usize)>,
    /// The p99 response time of each phase.
    p99_ms: Vec<f64>,
    started: Instant,
}

impl SippPool {
    /// Starts one SIPp per server. `make` receives the server's index and its share of `rate`.
    pub fn start(name: &'static str, servers: &[SocketAddr], rate: u32, make: impl Fn(u32, u32) -> Sipp) -> Self {
        let start_sipp = |node: u32| (make(node, node_range(rate, node).len() as u32).start(), 0);
        Self {
            name,
            sipps: (0..servers.len() as u32).map(start_sipp).collect(),
            p99_ms: Vec::new(),
            started: Instant::now(),
        }
    }

    /// Waits until this many calls have started, or progress stalls.
    pub fn wait_for(&self, started: u64) {
        self.wait(|counts| counts.created >= started);
    }

    /// The response times since the previous call, in ms.
    pub fn take_response_times(&mut self) -> Vec<f64> {
        let mut times_ms = Vec::new();
        for (sipp, reported) in &mut self.sipps {
            let all = sipp.responses();
            times_ms.extend(all.iter().skip(*reported).map(|response| response.duration_ms));
            *reported = all.len();
        }
        times_ms
    }

    /// Prints the response times since the last report.
    pub fn report(&mut self) {
        let times_ms = self.take_response_times();
        let [p50, p99, max] = [0.5, 0.99, 1.0].map(|q| quantile(&times_ms, q));
        self.p99_ms.push(p99);
        println!(
            "  {}: {} answered, p50 {p50:.0}, p99 {p99:.0}, max {max:.0} ms; {} failed so far",
            self.name,
            times_ms.len(),
            self.counts().failed
        );
    }

    /// Waits until all calls have ended. Returns their number.
    pub fn finish(self, failures: &mut Vec<String>) -> u64 {
        let is_running = || self.sipps.iter().any(|(sipp, _)| sipp.is_running());
        self.wait(|_| !is_running());
        let counts = self.counts();
        let unfinished = counts.created - counts.successful - counts.failed;
        if is_running() || unfinished > 0 {
            failures.push(format!("{}: {unfinished} did not finish", self.name));
        }
        self.stop(failures);
        counts.created
    }

    /// Stops the SIPp instances and prints the totals.
    pub fn stop(self, failures: &mut Vec<String>) {
        let (name, counts) = (self.name, self.counts());
        println!(
            "{name}: {} in {:.0?}, {} failed, {} retransmissions",
            counts.created,
            self.started.elapsed(),
            counts.failed,
            counts.retransmissions
        );
        if let [first, .., last] = self.p99_ms[..] {
            println!("{name}: p99 {first:.0} ms in the first phase, {last:.0} ms in the last");
        }
        if counts.failed > 0 || counts.successful == 0 {
            let sipps = self.sipps.iter();
            let reasons: Vec<_> = sipps.flat_map(|(sipp, _)| sipp.aborted_calls()).take(5).collect();
            failures.push(format!("{name}: {} failed: {reasons:?}", counts.failed));
        }
    }

    fn wait(&self, is_done: impl Fn(&Counts) -> bool) {
        let (mut last, mut since) = (0, Instant::now());
        loop {
            let counts = self.counts();
            let progress = counts.created + counts.successful + counts.failed;
            if progress != last {
                (last, since) = (progress, Instant::now());
            }
            if is_done(&counts) || since.elapsed() > STALL_TIMEOUT {
                return;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn counts(&self) -> Counts {
        let mut sum = Counts::default();
        for counts in self.sipps.iter().map(|(sipp, _)| sipp.counts()) {
            sum.created += counts.created;
            sum.successful += counts.successful;
            sum.failed += counts.failed;
            sum.retransmissions += counts.retransmissions;
        }
        sum
    }
}
