//! The cluster's leases on simulated time, and the lease messages between nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use strowger_lease::{BootTime, HeartbeatTracker, VotersHash, limits};

use crate::agreement::{HEARTBEAT, Message};
use crate::world::{Event, World};

/// The lease clock's reading at `ms` milliseconds of simulated time.
pub fn boot_time(ms: u64) -> BootTime {
    // Offset from zero, so that durations can be subtracted.
    BootTime::from_uptime(Duration::from_millis(ms + 1_000_000))
}

/// A pending check of whether this node was declared down (`liveness::silence` in the cluster crate).
#[derive(Clone, Copy)]
pub struct Check {
    /// The term of the leader that granted the lease.
    term: u64,
    /// When a quorum last confirmed that leader.
    confirmed: BootTime,
    /// That leader's last log index.
    end: u64,
}

impl World {
    /// True while a node holds both leases, and so may act.
    pub fn has_lease(&self, node: u64) -> bool {
        let life = self.nodes.get(&node).and_then(|node| node.life.as_ref());
        let now = self.boot_time();
        life.is_some_and(|life| life.leases.is_valid(now) && !life.pulses.lease_remaining(now).is_zero())
    }

    /// The incarnation of `node` that `observer` knows to have ended.
    pub fn surely_over(&self, observer: u64, node: u64) -> Option<u64> {
        let other = self.nodes.get(&node)?;
        let watched = self.is_linked(observer, node);
        match &other.life {
            None if watched && other.is_noticed(self.now()) => Some(other.incarnation),
            Some(_) if watched && !other.frozen => None,
            // Killed, partitioned or frozen: the node does not respond, so only the voters or lease expiry can
            // establish that it is down.
            _ => {
                let own = self.nodes.get(&observer)?.life.as_ref()?;
                let is_over = own.leases.has_expired(node, self.boot_time());
                (is_over || self.is_reported(observer, node)).then_some(0)
            }
        }
    }

    /// A firewall rejects the crash detector's connections to a live node, so its peers wrongly consider it dead.
    pub fn reject(&mut self, node: u64) {
        let Some(life) = self.nodes.get(&node).and_then(|node| node.life.as_ref()) else {
            return;
        };
        let verdict = (life.incarnation, self.now());
        self.note(&format!("a firewall rejects connections to node {node}"));
        for observer in self.reached_by(node).into_iter().filter(|other| *other != node) {
            self.wrong_verdicts.insert((observer, node), verdict);
        }
    }

    /// Withdraws verdicts on nodes that have restarted, or that still respond after the hold time.
    fn withdraw_verdicts(&mut self) {
        let mut verdicts = std::mem::take(&mut self.wrong_verdicts);
        verdicts.retain(|(observer, node), (incarnation, at)| {
            let is_held = Duration::from_millis(self.now() - *at) < limits::VERDICT_HOLD;
            let is_same = self.nodes.get(node).is_some_and(|node| node.incarnation == *incarnation);
            is_same && (is_held || !self.is_linked(*observer, *node))
        });
        self.wrong_verdicts = verdicts;
    }

    /// True if any node has a majority of reports that the leader is silent.
    pub fn is_leader_reported(&self) -> bool {
        let is_reported = |leader| self.nodes.keys().any(|node| self.is_reported(*node, leader));
        self.agreement.leader.is_some_and(is_reported)
    }

    /// True if `observer` finds `node` silent, and a majority confirms it when polled.
    fn is_reported(&self, asker: u64, node: u64) -> bool {
        let now = self.boot_time();
        let own = self.running_pulses(asker);
        if !own.is_some_and(|own| own.is_silent(node, now)) {
            return false;
        }
        let voters = VotersHash::from_voters(&self.voters());
        let asked = self.reached_by(asker).into_iter();
        let asked = asked.filter_map(|voter| self.running_pulses(voter));
        let reports = asked.filter(|voter| voter.report_if_silent(node, voters, now));
        reports.count() >= self.agreement.majority()
    }

    fn voters(&self) -> BTreeSet<u64> {
        self.nodes.keys().copied().collect()
    }

    fn running_pulses(&self, node: u64) -> Option<&HeartbeatTracker> {
        let node = self.nodes.get(&node).filter(|node| !node.frozen)?;
        Some(&node.life.as_ref()?.pulses)
    }

    /// Runs the peer heartbeats, probes and revalidations due since the last Raft heartbeat. They are instantaneous
    /// here; the tests of [`HeartbeatTracker`] cover delays.
    pub fn pulse(&mut self) {
        self.withdraw_verdicts();
        let (voters, now) = (self.voters(), self.boot_time());
        for (from, sender) in &self.nodes {
            let Some(own) = self.running_pulses(*from) else {
                continue;
            };
            for (to, receiver) in self.nodes.iter().filter(|(to, _)| *to != from) {
                let is_linked = self.is_linked(*from, *to);
                match self.running_pulses(*to).filter(|_| is_linked) {
                    Some(theirs) => {
                        let pulse = own.next_heartbeat(*to, receiver.incarnation, now);
                        theirs.on_heartbeat(*from, sender.incarnation, pulse, Duration::ZERO, now);
                    }
                    None => {
                        let is_there = receiver.life.is_some() || !receiver.silent;
                        miss(own, *to, is_linked && is_there, now);
                    }
                }
            }
        }
        for node in &voters {
            self.check(*node, &voters);
        }
    }

    fn check(&mut self, number: u64, voters: &BTreeSet<u64>) {
        let (now, leads) = (self.boot_time(), self.leads_up_to_date(number));
        let term = self.agreement.members.get(&number).map(|own| own.term);
        let Some(node) = self.nodes.get_mut(&number).filter(|node| !node.frozen) else {
            return;
        };
        let (applied, Some(life)) = (node.disk.applied, node.life.as_mut()) else {
            return;
        };
        life.check.take_if(|check| Some(check.term) != term);
        let done = life.check.take_if(|check| applied >= check.end);
        let own = life.leases.confirmed_at().filter(|_| leads);
        if let Some(confirmed) = done.map(|check| check.confirmed).or(own)
            && life.pulses.needs_revalidation(voters, now)
        {
            life.pulses.on_revalidated(confirmed, voters, now);
        }
    }

    /// Requests a lease renewal from the leader.
    pub fn renew(&mut self, leader: u64, node: u64, sent: u64) {
        let follows = self.agreement.members.get(&node);
        if follows.is_none_or(|member| member.leader != Some(leader))
            || self.wrong_verdicts.contains_key(&(leader, node))
        {
            return;
        }
        let now = self.boot_time();
        let life = self.nodes.get(&leader).and_then(|node| node.life.as_ref());
        let Some(life) = life else { return };
        let remaining = life.leases.grant(node, 0, now);
        if !remaining.is_zero() {
            self.exchange_clocks(leader, node);
        }
        let message = Message::Granted {
            sent,
            remaining: u64::try_from(remaining.as_millis()).unwrap_or(0),
            length: u64::try_from(life.leases.length().as_millis()).unwrap_or(0),
        };
        let confirmed = life.leases.confirmed_at().filter(|_| !remaining.is_zero());
        let (term, end) = (self.agreement.term, self.agreement.last());
        if let Some(confirmed) = confirmed
            && let Some(own) = self.nodes.get_mut(&node).and_then(|own| own.life.as_mut())
        {
            own.check.get_or_insert(Check { term, confirmed, end });
        }
        let travel = self.travel() + self.travel();
        self.after(travel, Event::Agreement(node, message));
    }

    /// A new leader polls the voters in its term for when they last confirmed another leader, until a majority has
    /// responded (`liveness::succession` in the cluster crate).
    pub fn ask_voters(&mut self, leader: u64, linked: &[u64]) {
        let (now, term) = (self.boot_time(), self.agreement.term);
        let life = self.nodes.get(&leader).and_then(|node| node.life.as_ref());
        if !life.is_some_and(|life| life.leases.should_poll_voters(now)) {
            return;
        }
        let turned = linked.iter().filter(|voter| **voter != leader);
        let turned = turned.filter(|voter| {
            let member = self.agreement.members.get(voter);
            member.is_some_and(|member| member.term == term)
        });
        let answers: Vec<Duration> = turned
            .filter_map(|voter| self.nodes.get(voter)?.life.as_ref())
            .filter_map(|life| life.leases.since_other_leader(leader, now))
            .collect();
        if answers.len() + 1 < self.agreement.majority() {
            return;
        }
        let Some(shortest) = answers.into_iter().min() else {
            return;
        };
        let ago = u64::try_from(shortest.as_millis()).unwrap_or(0);
        let travel = self.travel() + self.travel();
        let message = Message::OtherLeader(term, ago);
        self.after(travel, Event::Agreement(leader, message));
    }
}

/// Records that no peer heartbeat arrived from `node` during one Raft heartbeat interval.
fn miss(own: &HeartbeatTracker, node: u64, machine_answers: bool, now: BootTime) {
    let turns = Duration::from_millis(HEARTBEAT).as_millis() / limits::PULSE.as_millis();
    for _ in 0..turns {
        own.tick(node);
    }
    for _ in 0..limits::PROBES_MIN / 2 {
        if own.is_overdue(node, now) && own.take_probe(node, now) && machine_answers {
            own.on_probe_response(node, now);
        }
    }
}
