//! Gray failure detection: decides whether this node is much slower than its peers.
//!
//! A node is judged only against its peers, so uniform slowness produces no verdict: moving work would not help.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::BootTime;

/// An outlier is at least this many times worse than the median peer.
const RATIO: u64 = 5;
/// How long a node must be an outlier. Together with the disk probe and the leadership transfer, it takes under 3 s.
const SUSTAIN: Duration = Duration::from_secs(1);
/// The most that one sample adds towards [`SUSTAIN`], so that one pause of the process is no verdict.
const SAMPLE_WEIGHT_MAX: Duration = Duration::from_millis(250);
/// How long a degraded node must be normal again. It doubles with each relapse, up to [`HOLD_DOWN_MAX`].
const HOLD_DOWN: Duration = Duration::from_secs(30);
/// The longest hold-down, and the time without a relapse after which it starts at [`HOLD_DOWN`] again.
const HOLD_DOWN_MAX: Duration = Duration::from_secs(960);

/// A node's current latencies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vitals {
    /// The duration of the last disk sync, or of a longer write in progress.
    pub sync_ms: u64,
    /// The longest recent delay of a timer.
    pub stall_ms: u64,
    /// How long a committed entry has been waiting for `apply`.
    pub apply_lag_ms: u64,
    /// The round-trip time to the nearest peer.
    pub rtt_ms: u64,
    /// Packet loss on the best link to a peer, in its worse direction.
    pub loss_permille: u64,
}

/// In order of precedence: a slow disk or CPU also causes the later symptoms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Symptom {
    SlowDisk,
    CpuStarvation,
    PacketLoss,
    NetworkDelay,
    ApplyLag,
}

impl Symptom {
    const ALL: [Self; 5] = [Self::SlowDisk, Self::CpuStarvation, Self::PacketLoss, Self::NetworkDelay, Self::ApplyLag];

    fn value(self, vitals: &Vitals) -> u64 {
        match self {
            Self::SlowDisk => vitals.sync_ms,
            Self::CpuStarvation => vitals.stall_ms,
            Self::PacketLoss => vitals.loss_permille,
            Self::NetworkDelay => vitals.rtt_ms,
            Self::ApplyLag => vitals.apply_lag_ms,
        }
    }

    /// The values from which a node makes a poor leader, and from which its own calls suffer. A call setup waits for
    /// about three commits, and a jitter buffer hides about 100 ms.
    fn thresholds(self) -> (u64, u64) {
        match self {
            Self::SlowDisk => (150, 400),
            Self::CpuStarvation => (100, 200),
            Self::PacketLoss => (50, 150),
            Self::NetworkDelay => (150, 300),
            Self::ApplyLag => (500, 900),
        }
    }
}

/// The verdict on a degraded node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Degradation {
    pub symptom: Symptom,
    /// The measurements of this node and of the median peer that led to the verdict.
    pub value: u64,
    pub peer_value: u64,
    /// The node should give up its service addresses too, not only leadership.
    pub affects_calls: bool,
}

impl fmt::Display for Degradation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (value, peers) = (self.value, self.peer_value);
        let what = match self.symptom {
            Symptom::SlowDisk => "slow disk: syncs take",
            Symptom::CpuStarvation => "CPU starvation: the daemon stalls for",
            Symptom::NetworkDelay => "slow network link: round trips take",
            Symptom::ApplyLag => "slow CPU or storage: log entries wait for",
            Symptom::PacketLoss => {
                return write!(out, "lossy network link: {}% packet loss (peers: {}%)", value / 10, peers / 10);
            }
        };
        write!(out, "{what} {value} ms (peers: {peers} ms)")
    }
}

pub struct OutlierDetector {
    /// Multiplies all thresholds, for test clusters that share a host.
    factor: u64,
    sampled: Option<BootTime>,
    /// For each symptom, a leaky bucket of the time spent as an outlier.
    scores: [Duration; Symptom::ALL.len()],
    verdict: Option<Degradation>,
    /// When the node was last a sustained outlier.
    last_outlier: Option<BootTime>,
    hold_down: Duration,
}

impl OutlierDetector {
    pub fn new(factor: u32) -> Self {
        Self {
            factor: factor.into(),
            sampled: None,
            scores: Default::default(),
            verdict: None,
            last_outlier: None,
            hold_down: HOLD_DOWN,
        }
    }

    /// Takes a sample, and returns the current verdict.
    pub fn observe(&mut self, own: Vitals, peers: &[Vitals], now: BootTime) -> Option<Degradation> {
        let weight = now.since(self.sampled.replace(now).unwrap_or(now)).min(SAMPLE_WEIGHT_MAX);
        let mut sustained = Vec::new();
        for (symptom, score) in Symptom::ALL.into_iter().zip(&mut self.scores) {
            let outlier = compare(symptom, &own, peers, self.factor);
            *score = if outlier.is_some() { (*score + weight).min(SUSTAIN) } else { score.saturating_sub(weight) };
            sustained.extend(outlier.filter(|_| *score == SUSTAIN));
        }
        let normal_for = self.last_outlier.map(|at| now.since(at));
        let Some(&first) = sustained.first() else {
            self.verdict.take_if(|_| normal_for >= Some(self.hold_down));
            return self.verdict;
        };
        if self.verdict.is_none() {
            let is_relapse = normal_for.is_some_and(|normal_for| normal_for < self.hold_down + HOLD_DOWN_MAX);
            self.hold_down = if is_relapse { (2 * self.hold_down).min(HOLD_DOWN_MAX) } else { HOLD_DOWN };
        }
        self.last_outlier = Some(now);
        let affects_calls = sustained.iter().any(|outlier| outlier.affects_calls);
        // A verdict only ever escalates, so that service addresses do not flap around a threshold.
        if self.verdict.is_none_or(|verdict| affects_calls && !verdict.affects_calls) {
            self.verdict = Some(Degradation { affects_calls, ..first });
        }
        self.verdict
    }
}

fn compare(symptom: Symptom, own: &Vitals, peers: &[Vitals], factor: u64) -> Option<Degradation> {
    let mut values: Vec<u64> = peers.iter().map(|peer| symptom.value(peer)).collect();
    values.sort_unstable();
    // The upper median, so that most peers must be healthy.
    let (value, peer_value) = (symptom.value(own), *values.get(values.len() / 2)?);
    let (leader_max, calls_max) = symptom.thresholds();
    let is_outlier =
        value >= leader_max * factor && peer_value < leader_max * factor / 2 && value >= RATIO * peer_value;
    is_outlier.then_some(Degradation { symptom, value, peer_value, affects_calls: value >= calls_max * factor })
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Node {
        detector: OutlierDetector,
        now: BootTime,
    }

    impl Node {
        fn new() -> Self {
            Self { detector: OutlierDetector::new(1), now: BootTime::default() }
        }

        /// Runs for `ms` with these sync latencies, its own first. Returns whether the verdict affects calls.
        fn run(&mut self, ms: u64, sync_ms: [u64; 3]) -> Option<bool> {
            let [own, peers @ ..] = sync_ms.map(|sync_ms| Vitals { sync_ms, ..Vitals::default() });
            let verdicts = (0..ms / 50).map(|_| {
                self.now = self.now.plus(Duration::from_millis(50));
                self.detector.observe(own, &peers, self.now)
            });
            verdicts.fold(None, |_, verdict| verdict).map(|verdict| verdict.affects_calls)
        }
    }

    #[test]
    fn only_a_sustained_outlier_is_degraded() {
        for (ms, sync_ms, expected, case) in [
            (1_100, [1_200, 2, 3], Some(true), "a slow disk"),
            (1_100, [200, 2, 3], Some(false), "too slow to lead"),
            (900, [1_200, 2, 3], None, "a hiccup"),
            (60_000, [100, 1, 1], None, "slower, but harmless"),
            (60_000, [1_200, 1_100, 900], None, "uniform slowness"),
            (60_000, [1_200, 2, 900], None, "a slow majority"),
        ] {
            assert_eq!(Node::new().run(ms, sync_ms), expected, "{case}");
        }
    }

    #[test]
    fn hold_down_doubles_after_a_relapse() {
        let (mut node, slow, normal) = (Node::new(), [1_200, 2, 2], [2, 2, 2]);
        for hold_down_ms in [30_000, 60_000, 120_000] {
            assert_eq!(node.run(2_000, slow), Some(true));
            assert_eq!(node.run(hold_down_ms - 1_000, normal), Some(true));
            assert_eq!(node.run(1_100, normal), None);
        }
        node.run(1_000_000, normal);
        node.run(2_000, slow);
        assert_eq!(node.run(30_100, normal), None);
    }
}
