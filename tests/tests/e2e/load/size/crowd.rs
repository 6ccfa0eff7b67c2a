//! Phones that call or register, with one SIPp for each node.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::quantile;
use strowger_tests::sipp::{Counts, Running, Sipp};

use super::share;

/// SIPp writes its counts once a second.
const LOOK: Duration = Duration::from_secs(1);
/// If no counter changes for this long, the remaining calls are stuck.
const STUCK: Duration = Duration::from_secs(60);

/// The running SIPp instances; stopped on drop.
pub struct Crowd {
    name: &'static str,
    /// Each instance, and how many of its responses have been reported.
    sipps: Vec<(Running, usize)>,
    /// The p99 response time of each phase.
    p99_ms: Vec<f64>,
    began: Instant,
}

impl Crowd {
    /// Starts one SIPp per server. `make` receives the server's index and its share of `rate`.
    pub fn start(name: &'static str, servers: &[SocketAddr], rate: u32, make: impl Fn(u32, u32) -> Sipp) -> Self {
        let one = |node: u32| (make(node, share(rate, node).len() as u32).start(), 0);
        Self { name, sipps: (0..servers.len() as u32).map(one).collect(), p99_ms: Vec::new(), began: Instant::now() }
    }

    /// Waits until this many calls have started, or progress stalls.
    pub fn wait_for(&self, begun: u64) {
        self.wait(|counts| counts.created >= begun);
    }

    /// The response times since the previous call, in ms.
    pub fn new_waits(&mut self) -> Vec<f64> {
        let mut took_ms = Vec::new();
        for (sipp, reported) in &mut self.sipps {
            let all = sipp.responses();
            took_ms.extend(all.iter().skip(*reported).map(|one| one.took_ms));
            *reported = all.len();
        }
        took_ms
    }

    /// Prints the response times since the last report.
    pub fn report(&mut self) {
        let took_ms = self.new_waits();
        let [p50, p99, most] = [0.5, 0.99, 1.0].map(|share| quantile(&took_ms, share));
        self.p99_ms.push(p99);
        println!(
            "  {}: {} answered, p50 {p50:.0}, p99 {p99:.0}, max {most:.0} ms; {} failed so far",
            self.name,
            took_ms.len(),
            self.counts().failed
        );
    }

    /// Waits until all calls have ended. Returns their number.
    pub fn finish(self, wrong: &mut Vec<String>) -> u64 {
        let runs = || self.sipps.iter().any(|(sipp, _)| sipp.runs());
        self.wait(|_| !runs());
        let counts = self.counts();
        let left = counts.created - counts.successful - counts.failed;
        if runs() || left > 0 {
            wrong.push(format!("{}: {left} did not finish", self.name));
        }
        self.stop(wrong);
        counts.created
    }

    /// Stops the SIPp instances and prints the totals.
    pub fn stop(self, wrong: &mut Vec<String>) {
        let (name, counts) = (self.name, self.counts());
        println!(
            "{name}: {} in {:.0?}, {} failed, {} retransmissions",
            counts.created,
            self.began.elapsed(),
            counts.failed,
            counts.retransmissions
        );
        if let [first, .., last] = self.p99_ms[..] {
            println!("{name}: p99 {first:.0} ms in the first phase, {last:.0} ms in the last");
        }
        if counts.failed > 0 || counts.successful == 0 {
            let sipps = self.sipps.iter();
            let reasons: Vec<_> = sipps.flat_map(|(sipp, _)| sipp.given_up()).take(5).collect();
            wrong.push(format!("{name}: {} failed: {reasons:?}", counts.failed));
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
            if is_done(&counts) || since.elapsed() > STUCK {
                return;
            }
            std::thread::sleep(LOOK);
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
