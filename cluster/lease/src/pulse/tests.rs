//! Simulates nodes that exchange heartbeats, in 1 ms steps.

use std::collections::VecDeque;

use super::*;

const PULSE_MS: u64 = 25;

struct UnderWay {
    arrives: u64,
    from: IncarnationNumber,
    to: IncarnationNumber,
    pulse: Heartbeat,
}

struct Nodes {
    now: u64,
    voters: BTreeSet<NodeNumber>,
    pulses: BTreeMap<NodeNumber, (IncarnationNumber, HeartbeatTracker)>,
    /// In-flight heartbeats by (sender, receiver).
    ways: BTreeMap<(NodeNumber, NodeNumber), VecDeque<UnderWay>>,
    travel: u64,
    /// Links that currently deliver nothing.
    cut: BTreeSet<(NodeNumber, NodeNumber)>,
    /// Nodes whose process is suspended while their host still responds.
    stopped: BTreeSet<NodeNumber>,
    /// Nodes to which the leader grants no lease.
    unchecked: BTreeSet<NodeNumber>,
}

fn at(ms: u64) -> BootTime {
    BootTime::from_uptime(Duration::from_millis(100_000 + ms))
}

impl Nodes {
    fn new(count: u64) -> Self {
        let start = |node| (node, (1, HeartbeatTracker::new(node, at(0))));
        let mut nodes = Self {
            now: 0,
            voters: (1..=count).collect(),
            pulses: (1..=count).map(start).collect(),
            ways: BTreeMap::new(),
            travel: 1,
            cut: BTreeSet::new(),
            stopped: BTreeSet::new(),
            unchecked: BTreeSet::new(),
        };
        nodes.run(500, |_| {});
        nodes
    }

    fn of(&self, node: NodeNumber) -> &HeartbeatTracker {
        &self.pulses[&node].1
    }

    fn acts(&self, node: NodeNumber) -> bool {
        !self.of(node).lease_remaining(at(self.now)).is_zero()
    }

    /// Polls all voters about `node`; true if a majority reports it.
    fn is_reported(&self, node: NodeNumber) -> bool {
        let hash = VotersHash::from_voters(&self.voters);
        let running = self.voters.difference(&self.stopped);
        let reports = running.filter(|voter| self.of(**voter).report_if_silent(node, hash, at(self.now)));
        2 * reports.count() > self.voters.len()
    }

    fn isolate(&mut self, node: NodeNumber) {
        let both = |other: &u64| [(node, *other), (*other, node)];
        self.cut.extend(self.voters.iter().flat_map(both));
        self.unchecked.insert(node);
    }

    fn run(&mut self, ms: u64, mut look: impl FnMut(&Self)) {
        for _ in 0..ms {
            self.now += 1;
            let running: Vec<u64> = self.voters.difference(&self.stopped).copied().collect();
            for node in running {
                self.step(node);
            }
            look(self);
        }
    }

    /// The time until a majority reports `node`, if it does within two seconds.
    fn until_reported(&mut self, node: NodeNumber) -> Option<u64> {
        (1..2_000).find(|_| {
            self.run(1, |_| {});
            self.is_reported(node)
        })
    }

    fn step(&mut self, node: NodeNumber) {
        let now = at(self.now);
        let (incarnation, own) = &self.pulses[&node];
        for other in self.voters.iter().copied().filter(|other| *other != node) {
            let is_open = !self.cut.contains(&(other, node));
            let way = self.ways.entry((other, node)).or_default();
            while is_open
                && let Some(UnderWay { from, to, pulse, .. }) = way.pop_front_if(|one| one.arrives <= self.now)
            {
                if to == *incarnation {
                    own.on_heartbeat(other, from, pulse, Duration::ZERO, now);
                }
            }
            if (self.now + 7 * node).is_multiple_of(PULSE_MS) {
                let to = self.pulses[&other].0;
                own.tick(other);
                let pulse = own.next_heartbeat(other, to, now);
                let way = self.ways.entry((node, other)).or_default();
                way.push_back(UnderWay { arrives: self.now + self.travel, from: *incarnation, to, pulse });
            }
            let answers = is_open && !self.cut.contains(&(node, other));
            if self.now.is_multiple_of(5) && own.is_overdue(other, now) && own.take_probe(other, now) && answers {
                own.on_probe_response(other, now);
            }
        }
        let renews = self.now.is_multiple_of(100) && !self.unchecked.contains(&node);
        if renews && own.needs_revalidation(&self.voters, now) {
            own.on_revalidated(now, &self.voters, now);
        }
    }
}

#[test]
fn machine_without_power_is_reported_within_a_quarter_second() {
    for count in [3, 4, 5] {
        let mut nodes = Nodes::new(count);
        assert!(nodes.acts(1));
        nodes.isolate(1);
        let took = nodes.until_reported(1);
        assert!(took.is_some_and(|ms| (210..=240).contains(&ms)), "{took:?}");
        assert!(!nodes.acts(1));
        nodes.run(3_000, |nodes| assert!(nodes.acts(2) && !nodes.acts(1)));
    }
}

#[test]
fn stopped_process_is_given_half_a_second() {
    let mut nodes = Nodes::new(3);
    nodes.stopped.insert(1);
    let took = nodes.until_reported(1);
    assert!(took.is_some_and(|ms| (475..=500).contains(&ms)), "{took:?}");
}

#[test]
fn a_report_is_foreseen_but_a_short_pause_of_a_process_is_not() {
    let is_fading = |nodes: &Nodes| nodes.of(2).is_nearly_silent(1, at(nodes.now));
    for is_gone in [true, false] {
        let mut nodes = Nodes::new(3);
        nodes.stopped.insert(1);
        nodes.run(200, |nodes| assert!(!is_fading(nodes)));
        nodes.stopped.clear();
        nodes.run(500, |nodes| assert!(!is_fading(nodes)));
        if is_gone {
            nodes.isolate(1);
        }
        nodes.stopped.insert(1);
        while !is_fading(&nodes) {
            nodes.run(1, |nodes| assert!(!nodes.is_reported(1)));
        }
        let left = nodes.until_reported(1);
        assert!(left.is_some_and(|ms| (85..=95).contains(&ms)), "{left:?}");
    }
}

#[test]
fn machine_that_pauses_for_200_ms_is_never_reported() {
    let mut nodes = Nodes::new(3);
    for phase in 0..PULSE_MS {
        nodes.run(300 + phase, |_| {});
        let checks = nodes.of(1).revalidations();
        nodes.isolate(1);
        nodes.stopped.insert(1);
        nodes.run(200, |nodes| assert!(!nodes.is_reported(1) && nodes.acts(2)));
        nodes.cut.clear();
        nodes.stopped.clear();
        nodes.run(60, |nodes| assert!(!nodes.is_reported(1)));
        assert!(nodes.acts(1), "without the leader");
        assert_eq!(nodes.of(1).revalidations(), checks);
    }
}

#[test]
fn voters_that_stood_still_themselves_report_nobody() {
    let mut nodes = Nodes::new(3);
    nodes.stopped = nodes.voters.clone();
    nodes.run(700, |_| {});
    nodes.stopped = BTreeSet::from([1]);
    assert!(!nodes.is_reported(1));
    nodes.run(200, |nodes| assert!(!nodes.is_reported(1)));
}

#[test]
fn voters_that_miss_the_end_of_a_short_cut_report_nobody() {
    let mut nodes = Nodes::new(3);
    nodes.isolate(1);
    nodes.run(190, |_| {});
    nodes.cut.clear();
    nodes.stopped = BTreeSet::from([2, 3]);
    nodes.run(60, |_| {});
    nodes.stopped.clear();
    assert!(!nodes.is_reported(1));
}

#[test]
fn echo_from_the_future_gives_no_lease() {
    let mut nodes = Nodes::new(3);
    nodes.isolate(1);
    let recorded = Heartbeat { echo: Some(at(nodes.now + 60_000)), ..nodes.of(2).next_heartbeat(1, 1, at(nodes.now)) };
    let now = at(nodes.now);
    nodes.of(1).on_heartbeat(2, 1, recorded, Duration::ZERO, now);
    assert!(nodes.until_reported(1).is_some());
    assert!(!nodes.acts(1));
}

#[test]
fn silence_counts_from_the_arrival_of_the_last_pulse() {
    for (waited, reported) in [(0, 235), (20, 215), (60_000, 210)] {
        let mut nodes = Nodes::new(3);
        nodes.isolate(1);
        let now = at(nodes.now);
        for voter in [2, 3] {
            let last = nodes.of(1).next_heartbeat(voter, 1, now);
            let waited = Duration::from_millis(waited);
            nodes.of(voter).on_heartbeat(1, 1, last, waited, now);
        }
        assert_eq!(nodes.until_reported(1), Some(reported));
        assert!(!nodes.acts(1));
    }
}

#[test]
fn reported_node_acts_again_only_after_a_check() {
    let mut nodes = Nodes::new(3);
    nodes.isolate(1);
    assert!(nodes.until_reported(1).is_some());
    nodes.cut.clear();
    nodes.run(2_000, |nodes| assert!(!nodes.acts(1)));
    nodes.unchecked.clear();
    nodes.run(100, |_| {});
    assert!(nodes.acts(1));
}

#[test]
fn node_without_prompt_echoes_lives_by_the_leaders_lease() {
    let mut far = Nodes::new(3);
    far.travel = 150;
    let mut behind_firewall = Nodes::new(3);
    behind_firewall.isolate(1);
    behind_firewall.unchecked.clear();
    for mut nodes in [far, behind_firewall] {
        nodes.run(1_300, |_| {});
        nodes.run(3_000, |nodes| assert!(nodes.acts(1)));
        nodes.isolate(1);
        assert_eq!(nodes.until_reported(1), None);
    }
}

#[test]
fn report_about_other_voters_does_not_count() {
    let mut nodes = Nodes::new(3);
    nodes.isolate(1);
    assert!(nodes.until_reported(1).is_some());
    let more = VotersHash::from_voters(&(1..=4).collect());
    assert!(!nodes.of(2).report_if_silent(1, more, at(nodes.now)));
}

#[test]
fn reported_node_never_acts_whatever_the_faults() {
    let mut reported = 0;
    for seed in 1..=30_u64 {
        let mut dice = seed;
        let mut roll = |sides: u64| {
            dice = dice.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (dice >> 33) % sides
        };
        let count = 3 + seed % 3;
        let mut nodes = Nodes::new(count);
        let mut is_down = false;
        for _ in 0..60 {
            let (node, other) = (1 + roll(count), 1 + roll(count));
            match roll(10) {
                0 | 1 => nodes.isolate(1),
                2 => nodes.cut.extend([(node, other)]),
                3 => nodes.stopped.extend([node]),
                4 => nodes.travel = [1, 1, 40, 120][usize::try_from(roll(4)).expect("small")],
                5 => {
                    let next = (nodes.pulses[&node].0 + 1, HeartbeatTracker::new(node, at(nodes.now)));
                    nodes.pulses.insert(node, next);
                }
                6 => {
                    nodes.unchecked.clear();
                    is_down = false;
                }
                _ => {
                    nodes.cut.clear();
                    nodes.stopped.clear();
                }
            }
            for _ in 0..roll(500) {
                if !is_down && nodes.is_reported(1) {
                    is_down = true;
                    reported += 1;
                    nodes.unchecked.insert(1);
                }
                assert!(!(is_down && nodes.acts(1)), "seed {seed}, {} ms", nodes.now);
                nodes.run(1, |_| {});
            }
        }
    }
    assert!(reported > 10, "the node was reported only {reported} times");
}
