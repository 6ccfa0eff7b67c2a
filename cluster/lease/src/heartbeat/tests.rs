//! Simulates nodes that exchange heartbeats, in 1 ms steps.

use std::collections::VecDeque;

use super::*;

const HEARTBEAT_MS: u64 = 25;

struct InFlight {
    arrives: u64,
    from: IncarnationNumber,
    to: IncarnationNumber,
    heartbeat: Heartbeat,
}

struct Nodes {
    now: u64,
    voters: BTreeSet<NodeNumber>,
    trackers: BTreeMap<NodeNumber, (IncarnationNumber, HeartbeatTracker)>,
    /// In-flight heartbeats by (sender, receiver).
    links: BTreeMap<(NodeNumber, NodeNumber), VecDeque<InFlight>>,
    latency_ms: u64,
    /// Links that currently deliver nothing.
    cut: BTreeSet<(NodeNumber, NodeNumber)>,
    /// Nodes whose process is suspended while their host still responds.
    stopped: BTreeSet<NodeNumber>,
    /// Nodes to which the leader grants no lease.
    lease_denied: BTreeSet<NodeNumber>,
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
            trackers: (1..=count).map(start).collect(),
            links: BTreeMap::new(),
            latency_ms: 1,
            cut: BTreeSet::new(),
            stopped: BTreeSet::new(),
            lease_denied: BTreeSet::new(),
        };
        nodes.run(500, |_| {});
        nodes
    }

    fn tracker(&self, node: NodeNumber) -> &HeartbeatTracker {
        &self.trackers[&node].1
    }

    fn has_lease(&self, node: NodeNumber) -> bool {
        !self.tracker(node).lease_remaining(at(self.now)).is_zero()
    }

    /// Polls all voters about `node`; true if a majority reports it.
    fn is_reported(&self, node: NodeNumber) -> bool {
        let hash = VotersHash::from_voters(&self.voters);
        let running = self.voters.difference(&self.stopped);
        let reports = running.filter(|voter| self.tracker(**voter).report_if_silent(node, hash, at(self.now)));
        2 * reports.count() > self.voters.len()
    }

    fn isolate(&mut self, node: NodeNumber) {
        let both = |other: &u64| [(node, *other), (*other, node)];
        self.cut.extend(self.voters.iter().flat_map(both));
        self.lease_denied.insert(node);
    }

    fn run(&mut self, ms: u64, mut check: impl FnMut(&Self)) {
        for _ in 0..ms {
            self.now += 1;
            let running: Vec<u64> = self.voters.difference(&self.stopped).copied().collect();
            for node in running {
                self.step(node);
            }
            check(self);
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
        let (incarnation, tracker) = &self.trackers[&node];
        for other in self.voters.iter().copied().filter(|other| *other != node) {
            let is_open = !self.cut.contains(&(other, node));
            let link = self.links.entry((other, node)).or_default();
            while is_open
                && let Some(InFlight { from, to, heartbeat, .. }) = link.pop_front_if(|link| link.arrives <= self.now)
            {
                if to == *incarnation {
                    tracker.on_heartbeat(other, from, heartbeat, Duration::ZERO, now);
                }
            }
            if (self.now + 7 * node).is_multiple_of(HEARTBEAT_MS) {
                let to = self.trackers[&other].0;
                tracker.tick(other);
                let heartbeat = tracker.next_heartbeat(other, to, now);
                let link = self.links.entry((node, other)).or_default();
                link.push_back(InFlight { arrives: self.now + self.latency_ms, from: *incarnation, to, heartbeat });
            }
            let is_reachable = is_open && !self.cut.contains(&(node, other));
            if self.now.is_multiple_of(5)
                && tracker.is_overdue(other, now)
                && tracker.take_probe(other, now)
                && is_reachable
            {
                tracker.on_probe_response(other, now);
            }
        }
        let renews = self.now.is_multiple_of(100) && !self.lease_denied.contains(&node);
        if renews && tracker.needs_revalidation(&self.voters, now) {
            tracker.on_revalidated(now, &self.voters, now);
        }
    }
}

#[test]
fn powered_off_host_is_reported_within_250_ms() {
    for count in [3, 4, 5] {
        let mut nodes = Nodes::new(count);
        assert!(nodes.has_lease(1));
        nodes.isolate(1);
        let took = nodes.until_reported(1);
        assert!(took.is_some_and(|ms| (210..=240).contains(&ms)), "{took:?}");
        assert!(!nodes.has_lease(1));
        nodes.run(3_000, |nodes| assert!(nodes.has_lease(2) && !nodes.has_lease(1)));
    }
}

#[test]
fn suspended_process_is_reported_after_500_ms() {
    let mut nodes = Nodes::new(3);
    nodes.stopped.insert(1);
    let took = nodes.until_reported(1);
    assert!(took.is_some_and(|ms| (475..=500).contains(&ms)), "{took:?}");
}

#[test]
fn nearly_silent_precedes_report_but_ignores_short_pauses() {
    let is_nearly_silent = |nodes: &Nodes| nodes.tracker(2).is_nearly_silent(1, at(nodes.now));
    for is_host_down in [true, false] {
        let mut nodes = Nodes::new(3);
        nodes.stopped.insert(1);
        nodes.run(200, |nodes| assert!(!is_nearly_silent(nodes)));
        nodes.stopped.clear();
        nodes.run(500, |nodes| assert!(!is_nearly_silent(nodes)));
        if is_host_down {
            nodes.isolate(1);
        }
        nodes.stopped.insert(1);
        while !is_nearly_silent(&nodes) {
            nodes.run(1, |nodes| assert!(!nodes.is_reported(1)));
        }
        let lead_ms = nodes.until_reported(1);
        assert!(lead_ms.is_some_and(|ms| (85..=95).contains(&ms)), "{lead_ms:?}");
    }
}

#[test]
fn host_pause_of_200_ms_is_never_reported() {
    let mut nodes = Nodes::new(3);
    for phase in 0..HEARTBEAT_MS {
        nodes.run(300 + phase, |_| {});
        let revalidations = nodes.tracker(1).revalidations();
        nodes.isolate(1);
        nodes.stopped.insert(1);
        nodes.run(200, |nodes| assert!(!nodes.is_reported(1) && nodes.has_lease(2)));
        nodes.cut.clear();
        nodes.stopped.clear();
        nodes.run(60, |nodes| assert!(!nodes.is_reported(1)));
        assert!(nodes.has_lease(1), "without the leader");
        assert_eq!(nodes.tracker(1).revalidations(), revalidations);
    }
}

#[test]
fn voters_do_not_report_after_their_own_stall() {
    let mut nodes = Nodes::new(3);
    nodes.stopped = nodes.voters.clone();
    nodes.run(700, |_| {});
    nodes.stopped = BTreeSet::from([1]);
    assert!(!nodes.is_reported(1));
    nodes.run(200, |nodes| assert!(!nodes.is_reported(1)));
}

#[test]
fn voters_stalled_while_a_partition_heals_do_not_report() {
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
fn ack_with_future_timestamp_grants_no_lease() {
    let mut nodes = Nodes::new(3);
    nodes.isolate(1);
    let from_future =
        Heartbeat { ack: Some(at(nodes.now + 60_000)), ..nodes.tracker(2).next_heartbeat(1, 1, at(nodes.now)) };
    let now = at(nodes.now);
    nodes.tracker(1).on_heartbeat(2, 1, from_future, Duration::ZERO, now);
    assert!(nodes.until_reported(1).is_some());
    assert!(!nodes.has_lease(1));
}

#[test]
fn timeout_starts_at_heartbeat_arrival() {
    for (waited, reported) in [(0, 235), (20, 215), (60_000, 210)] {
        let mut nodes = Nodes::new(3);
        nodes.isolate(1);
        let now = at(nodes.now);
        for voter in [2, 3] {
            let last = nodes.tracker(1).next_heartbeat(voter, 1, now);
            let waited = Duration::from_millis(waited);
            nodes.tracker(voter).on_heartbeat(1, 1, last, waited, now);
        }
        assert_eq!(nodes.until_reported(1), Some(reported));
        assert!(!nodes.has_lease(1));
    }
}

#[test]
fn reported_node_regains_lease_only_after_revalidation() {
    let mut nodes = Nodes::new(3);
    nodes.isolate(1);
    assert!(nodes.until_reported(1).is_some());
    nodes.cut.clear();
    nodes.run(2_000, |nodes| assert!(!nodes.has_lease(1)));
    nodes.lease_denied.clear();
    nodes.run(100, |_| {});
    assert!(nodes.has_lease(1));
}

#[test]
fn node_without_timely_acks_falls_back_to_leader_lease() {
    let mut high_latency = Nodes::new(3);
    high_latency.latency_ms = 150;
    let mut behind_firewall = Nodes::new(3);
    behind_firewall.isolate(1);
    behind_firewall.lease_denied.clear();
    for mut nodes in [high_latency, behind_firewall] {
        nodes.run(1_300, |_| {});
        nodes.run(3_000, |nodes| assert!(nodes.has_lease(1)));
        nodes.isolate(1);
        assert_eq!(nodes.until_reported(1), None);
    }
}

#[test]
fn no_report_for_a_different_voter_set() {
    let mut nodes = Nodes::new(3);
    nodes.isolate(1);
    assert!(nodes.until_reported(1).is_some());
    let other_voters = VotersHash::from_voters(&(1..=4).collect());
    assert!(!nodes.tracker(2).report_if_silent(1, other_voters, at(nodes.now)));
}

#[test]
fn reported_node_never_holds_a_lease_under_random_faults() {
    let mut reported = 0;
    for seed in 1..=30_u64 {
        let mut rng = seed;
        let mut roll = |sides: u64| {
            rng = rng.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (rng >> 33) % sides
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
                4 => nodes.latency_ms = [1, 1, 40, 120][usize::try_from(roll(4)).expect("small")],
                5 => {
                    let next = (nodes.trackers[&node].0 + 1, HeartbeatTracker::new(node, at(nodes.now)));
                    nodes.trackers.insert(node, next);
                }
                6 => {
                    nodes.lease_denied.clear();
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
                    nodes.lease_denied.insert(1);
                }
                assert!(!(is_down && nodes.has_lease(1)), "seed {seed}, {} ms", nodes.now);
                nodes.run(1, |_| {});
            }
        }
    }
    assert!(reported > 10, "the node was reported only {reported} times");
}
