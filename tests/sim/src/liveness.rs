//! The cluster's leases on simulated time, and the lease messages between nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use strowger_lease::{BootTime, HeartbeatTracker, VotersHash, limits};

use crate::raft::{HEARTBEAT_MS, Message};
use crate::world::{Event, World};

/// The lease clock's reading at `ms` milliseconds of simulated time.
pub fn boot_time(ms: u64) -> BootTime {
    // Offset from zero, so that durations can be subtracted.
    BootTime::from_uptime(Duration::from_millis(ms + 1_000_000))
}

/// A pending check of whether this node was declared down (`liveness::silence` in the cluster crate).
#[derive(Clone, Copy)]
pub struct Revalidation {
    /// The term of the leader that granted the lease.
    term: u64,
    /// When a quorum last confirmed that leader.
    confirmed: BootTime,
    /// That leader's last log index.
    last_index: u64,
}

impl World {
    /// True while a node holds both the leader-granted lease and the voters' heartbeat lease, and so may act.
    pub fn has_lease(&self, node: u64) -> bool {
        let process = self.nodes.get(&node).and_then(|node| node.process.as_ref());
        let now = self.boot_time();
        process
            .is_some_and(|process| process.leases.is_valid(now) && !process.heartbeats.lease_remaining(now).is_zero())
    }

    /// The incarnation of `node` that `observer` knows to have ended.
    pub fn expired_incarnation(&self, observer: u64, node: u64) -> Option<u64> {
        let other = self.nodes.get(&node)?;
        let is_linked = self.is_linked(observer, node);
        match &other.process {
            None if is_linked && other.is_crash_detected(self.now()) => Some(other.incarnation),
            Some(_) if is_linked && !other.frozen => None,
            // Killed, partitioned or frozen: the node does not respond, so only the voters or lease expiry can
            // establish that it is down.
            _ => {
                let process = self.nodes.get(&observer)?.process.as_ref()?;
                let has_expired = process.leases.has_expired(node, self.boot_time());
                (has_expired || self.is_reported(observer, node)).then_some(0)
            }
        }
    }

    /// A firewall rejects the crash detector's connections to a live node, so its peers wrongly consider it dead.
    pub fn inject_firewall_reject(&mut self, node: u64) {
        let Some(process) = self.nodes.get(&node).and_then(|node| node.process.as_ref()) else {
            return;
        };
        let detection = (process.incarnation, self.now());
        self.add_trace(&format!("a firewall rejects connections to node {node}"));
        for observer in self.connected_to(node).into_iter().filter(|other| *other != node) {
            self.false_positives.insert((observer, node), detection);
        }
    }

    /// Clears false crash detections of nodes that have restarted, or that still respond after the hold-down.
    fn clear_false_positives(&mut self) {
        let mut detections = std::mem::take(&mut self.false_positives);
        detections.retain(|(observer, node), (incarnation, at)| {
            let is_held = Duration::from_millis(self.now() - *at) < limits::CRASH_HOLD_DOWN;
            let is_same = self.nodes.get(node).is_some_and(|node| node.incarnation == *incarnation);
            is_same && (is_held || !self.is_linked(*observer, *node))
        });
        self.false_positives = detections;
    }

    /// True if any node has established, with a majority of the voters, that the leader is unresponsive.
    pub fn is_leader_reported(&self) -> bool {
        let is_reported = |leader| self.nodes.keys().any(|node| self.is_reported(*node, leader));
        self.raft.leader.is_some_and(is_reported)
    }

    /// True if `observer` has stopped receiving heartbeats from `node`, and a majority of the voters report the same
    /// when polled.
    fn is_reported(&self, observer: u64, node: u64) -> bool {
        let now = self.boot_time();
        let tracker = self.running_tracker(observer);
        if !tracker.is_some_and(|tracker| tracker.is_silent(node, now)) {
            return false;
        }
        let voters = VotersHash::from_voters(&self.voters());
        let polled = self.connected_to(observer).into_iter();
        let polled = polled.filter_map(|voter| self.running_tracker(voter));
        let reports = polled.filter(|voter| voter.report_if_silent(node, voters, now));
        reports.count() >= self.raft.majority()
    }

    fn voters(&self) -> BTreeSet<u64> {
        self.nodes.keys().copied().collect()
    }

    fn running_tracker(&self, node: u64) -> Option<&HeartbeatTracker> {
        let node = self.nodes.get(&node).filter(|node| !node.frozen)?;
        Some(&node.process.as_ref()?.heartbeats)
    }

    /// Runs the peer heartbeats, probes and revalidations due since the last Raft heartbeat. They are instantaneous
    /// here; the tests of [`HeartbeatTracker`] cover delays.
    pub fn exchange_heartbeats(&mut self) {
        self.clear_false_positives();
        let (voters, now) = (self.voters(), self.boot_time());
        for (from, sender) in &self.nodes {
            let Some(tracker) = self.running_tracker(*from) else {
                continue;
            };
            for (to, receiver) in self.nodes.iter().filter(|(to, _)| *to != from) {
                let is_linked = self.is_linked(*from, *to);
                match self.running_tracker(*to).filter(|_| is_linked) {
                    Some(peer) => {
                        let heartbeat = tracker.next_heartbeat(*to, receiver.incarnation, now);
                        peer.on_heartbeat(*from, sender.incarnation, heartbeat, Duration::ZERO, now);
                    }
                    None => {
                        let is_host_up = receiver.process.is_some() || !receiver.silent;
                        record_missed_heartbeats(tracker, *to, is_linked && is_host_up, now);
                    }
                }
            }
        }
        for node in &voters {
            self.revalidate(*node, &voters);
        }
    }

    fn revalidate(&mut self, number: u64, voters: &BTreeSet<u64>) {
        let (now, is_leader) = (self.boot_time(), self.is_caught_up_leader(number));
        let term = self.raft.members.get(&number).map(|member| member.term);
        let Some(node) = self.nodes.get_mut(&number).filter(|node| !node.frozen) else {
            return;
        };
        let (applied, Some(process)) = (node.disk.applied, node.process.as_mut()) else {
            return;
        };
        process.revalidation.take_if(|check| Some(check.term) != term);
        let done = process.revalidation.take_if(|check| applied >= check.last_index);
        let own_confirmation = process.leases.confirmed_at().filter(|_| is_leader);
        if let Some(confirmed) = done.map(|check| check.confirmed).or(own_confirmation)
            && process.heartbeats.needs_revalidation(voters, now)
        {
            process.heartbeats.on_revalidated(confirmed, voters, now);
        }
    }

    /// Requests a lease renewal from the leader.
    pub fn renew_lease(&mut self, leader: u64, node: u64, sent: u64) {
        let member = self.raft.members.get(&node);
        if member.is_none_or(|member| member.leader != Some(leader))
            || self.false_positives.contains_key(&(leader, node))
        {
            return;
        }
        let now = self.boot_time();
        let process = self.nodes.get(&leader).and_then(|node| node.process.as_ref());
        let Some(process) = process else { return };
        let remaining = process.leases.grant(node, 0, now);
        if !remaining.is_zero() {
            self.exchange_clocks(leader, node);
        }
        let message = Message::Granted {
            sent,
            remaining: u64::try_from(remaining.as_millis()).unwrap_or(0),
            length: u64::try_from(process.leases.length().as_millis()).unwrap_or(0),
        };
        let confirmed = process.leases.confirmed_at().filter(|_| !remaining.is_zero());
        let (term, last_index) = (self.raft.term, self.raft.last());
        if let Some(confirmed) = confirmed
            && let Some(follower) = self.nodes.get_mut(&node).and_then(|follower| follower.process.as_mut())
        {
            follower.revalidation.get_or_insert(Revalidation { term, confirmed, last_index });
        }
        let delay = self.link_delay() + self.link_delay();
        self.schedule(delay, Event::Raft(node, message));
    }

    /// A new leader polls the voters in its term for when they last confirmed another leader, until a majority has
    /// responded (`liveness::previous_leases` in the cluster crate).
    pub fn poll_voters(&mut self, leader: u64, linked: &[u64]) {
        let (now, term) = (self.boot_time(), self.raft.term);
        let process = self.nodes.get(&leader).and_then(|node| node.process.as_ref());
        if !process.is_some_and(|process| process.leases.should_poll_voters(now)) {
            return;
        }
        let followers = linked.iter().filter(|voter| **voter != leader);
        let followers = followers.filter(|voter| {
            let member = self.raft.members.get(voter);
            member.is_some_and(|member| member.term == term)
        });
        let responses: Vec<Duration> = followers
            .filter_map(|voter| self.nodes.get(voter)?.process.as_ref())
            .filter_map(|process| process.leases.since_other_leader(leader, now))
            .collect();
        if responses.len() + 1 < self.raft.majority() {
            return;
        }
        let Some(shortest) = responses.into_iter().min() else {
            return;
        };
        let ago = u64::try_from(shortest.as_millis()).unwrap_or(0);
        let delay = self.link_delay() + self.link_delay();
        let message = Message::OtherLeader(term, ago);
        self.schedule(delay, Event::Raft(leader, message));
    }
}

/// Records that no peer heartbeat arrived from `node` during one Raft heartbeat interval.
fn record_missed_heartbeats(tracker: &HeartbeatTracker, node: u64, host_responds: bool, now: BootTime) {
    let ticks = Duration::from_millis(HEARTBEAT_MS).as_millis() / limits::HEARTBEAT_INTERVAL.as_millis();
    for _ in 0..ticks {
        tracker.tick(node);
    }
    for _ in 0..limits::PROBES_MIN / 2 {
        if tracker.is_overdue(node, now) && tracker.take_probe(node, now) && host_responds {
            tracker.on_probe_response(node, now);
        }
    }
}
