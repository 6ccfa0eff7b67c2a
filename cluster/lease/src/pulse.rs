//! Pulses: a second, much shorter lease, which a node gets from the voters and not from the leader.
//!
//! The leader's lease has to be long, since it passes through agreement, and a busy node must not
//! lose it. Waiting for its end would leave the calls of a machine without power silent for
//! seconds. So nodes also send each other a pulse every [`limits::PULSE`], and each pulse repeats
//! the time of the last one that came from the other side (the *echo*).
//!
//! - A voter that has heard nothing of a node for a while *reports* it as silent when asked. If
//!   a majority does, the leader may declare the node down at once.
//! - A node acts only while no majority can report it. An echo shows that a voter will not do so
//!   for [`limits::ECHO_LEASE`], counted from when the echoed pulse was sent.
//! - A voter may report a node only with its *permit*, which the node gives with each pulse while
//!   the echoes are prompt, and which ends after [`limits::PERMIT`]. So a voter that is dead, far
//!   away or behind a firewall soon costs the node nothing.
//! - Each pulse tells how often its sender has reported the receiver. When that changes, or a
//!   permit has ended, the receiver may have been declared down. It then relies on this voter again
//!   only after a *check*: it has applied the log of a leader that a quorum has confirmed since.
//!
//! Invariant: if a leader has asked, a majority has reported a node, and the leader has granted
//! it no lease since it asked, then [`HeartbeatTracker::lease_remaining`] of that node is zero, and stays so until the
//! node has applied what the leader has proposed before its next grant.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use strowger_port::{IncarnationNumber, NodeNumber};

use crate::{BootTime, limits};

/// Stands for a set of voters, so that two nodes can tell whether they mean the same ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VotersHash(pub u64);

impl VotersHash {
    /// The hash of these voters; never the default, which stands for none.
    pub fn from_voters(voters: &BTreeSet<NodeNumber>) -> Self {
        let add = |hash: u64, voter: &u64| (hash ^ voter).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Self(voters.iter().fold(u64::MAX, add).rotate_left(32) | 1)
    }
}

/// One pulse from one node to another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Heartbeat {
    /// When it was sent, on the sender's clock.
    pub sent: BootTime,
    /// `sent` of the receiver's last pulse.
    pub echo: Option<BootTime>,
    /// The receiver may report the sender for [`limits::PERMIT`] from this time of its own clock.
    pub permit: Option<BootTime>,
    /// The voters among which the sender counts its majority.
    pub voters: VotersHash,
    /// How often the sender has reported the receiver as silent.
    pub reports: u32,
    /// The sender's lease is running out, so it asks for an echo at once.
    pub is_urgent: bool,
}

/// Everything this node knows from pulses.
pub struct HeartbeatTracker {
    own: NodeNumber,
    state: Mutex<State>,
}

struct State {
    /// When this process started. An earlier one may have given permits until then.
    started: BootTime,
    peers: BTreeMap<NodeNumber, Peer>,
    /// The voters among which this node counts; `None` before the first check.
    voters: Option<BTreeSet<NodeNumber>>,
    /// This node has applied the log of a leader that a quorum confirmed at this time.
    checked: BootTime,
    checks: u64,
    /// See [`HeartbeatTracker::stretched`].
    factor: u32,
}

/// A node from which a pulse has come.
#[derive(Default)]
struct Peer {
    incarnation: Option<IncarnationNumber>,
    /// Its last pulse, and when that arrived.
    last: Heartbeat,
    heard: BootTime,
    /// `sent` of its last pulse with a prompt echo, and when that was read.
    permit: Option<BootTime>,
    permitted: BootTime,
    /// It has not reported this node after this time, as far as its pulses say.
    reported_us: BootTime,
    /// How often this node has reported it.
    reports: u32,
    /// Its last sign of life: a pulse, or an answer of its machine.
    machine_heard: BootTime,
    /// Since that sign: attempts to connect to its machine, and the time of the last.
    probes: u32,
    probed: BootTime,
    /// Since its last pulse: turns in which this node ran and heard none.
    turns: u32,
}

impl HeartbeatTracker {
    pub fn new(own: NodeNumber, now: BootTime) -> Self {
        let state = State {
            started: now,
            peers: BTreeMap::new(),
            voters: None,
            checked: BootTime::default(),
            checks: 0,
            factor: 1,
        };
        Self { own, state: Mutex::new(state) }
    }

    /// Multiplies [`limits::ECHO_LEASE`] and the silence after which a peer is reported.
    #[must_use]
    pub fn stretched(mut self, factor: u32) -> Self {
        self.state.get_mut().factor = factor;
        self
    }

    /// The next pulse for this incarnation of `node`.
    pub fn next_heartbeat(&self, node: NodeNumber, incarnation: IncarnationNumber, now: BootTime) -> Heartbeat {
        let state = self.state.lock();
        let peer = state.peers.get(&node);
        // Times of another process may be those of another clock.
        let same = peer.filter(|peer| peer.incarnation == Some(incarnation));
        Heartbeat {
            sent: now,
            echo: same.map(|peer| peer.last.sent),
            permit: same.and_then(|peer| peer.permit),
            voters: state.voters.as_ref().map(VotersHash::from_voters).unwrap_or_default(),
            reports: peer.map_or(0, |peer| peer.reports),
            is_urgent: !same.is_some_and(|peer| is_prompt(&peer.last, now, state.factor)),
        }
    }

    /// True if `node` needs a pulse every [`limits::PULSE`]: it has been heard lately, and it or this
    /// node is a voter.
    pub fn needs_fast_heartbeat(&self, node: NodeNumber, now: BootTime) -> bool {
        let state = self.state.lock();
        let votes = |voters: &BTreeSet<_>| voters.contains(&node) || voters.contains(&self.own);
        let is_recent = |peer: &Peer| now.since(peer.heard) < limits::PERMIT;
        state.voters.as_ref().is_none_or(votes) && state.peers.get(&node).is_some_and(is_recent)
    }

    /// A pulse of this incarnation of `node` was read at `now`, and had `waited` for that.
    pub fn on_heartbeat(
        &self,
        node: NodeNumber,
        incarnation: IncarnationNumber,
        pulse: Heartbeat,
        waited: Duration,
        now: BootTime,
    ) {
        // A time that this clock has not reached was recorded elsewhere, or before the machine started.
        // It would make a lease or a permit last too long.
        if pulse.echo.max(pulse.permit) > Some(now) {
            return;
        }
        let mut state = self.state.lock();
        let (permitted, factor) = (state.started, state.factor);
        let peer = state.peers.entry(node).or_insert_with(|| Peer { permitted, ..Peer::default() });
        let is_same = peer.incarnation == Some(incarnation);
        if !is_same || pulse.reports != peer.last.reports {
            peer.reported_us = now.min(permit_end(peer.permitted));
        }
        if is_prompt(&pulse, now, factor) {
            (peer.permit, peer.permitted) = (Some(pulse.sent), now);
        } else if !is_same {
            peer.permit = None;
        }
        peer.incarnation = Some(incarnation);
        peer.last = pulse;
        // The wait is measured by the wall clock, which may have leapt.
        let arrived = now.minus(waited.min(limits::PULSE));
        (peer.heard, peer.machine_heard) = (arrived, arrived);
        (peer.probes, peer.turns) = (0, 0);
    }

    /// For how long no majority can report this node; zero when one may have.
    pub fn lease_remaining(&self, now: BootTime) -> Duration {
        let state = self.state.lock();
        let voters = state.voters.as_ref();
        voters.map_or(Duration::ZERO, |voters| state.left(self.own, voters, now))
    }

    /// True if a check would let this node rely on more of the present `voters`.
    pub fn needs_revalidation(&self, voters: &BTreeSet<NodeNumber>, now: BootTime) -> bool {
        let state = self.state.lock();
        let is_open = |voter: &NodeNumber| {
            let end = state.permit_end(*voter);
            let reported = state.peers.get(voter).map(|peer| peer.reported_us);
            state.checked < end && (end <= now || Some(state.checked) < reported)
        };
        let mut others = voters.iter().filter(|voter| **voter != self.own);
        state.voters.as_ref() != Some(voters) || others.any(is_open)
    }

    /// This node has applied the log of a leader that a quorum confirmed at `confirmed`, and that log
    /// names these `voters`.
    pub fn on_revalidated(&self, confirmed: BootTime, voters: &BTreeSet<NodeNumber>, now: BootTime) {
        let mut state = self.state.lock();
        state.checked = state.checked.max(confirmed);
        state.checks += 1;
        // Other voters do no harm: the leader accepts only reports about its own set.
        if !state.left(self.own, voters, now).is_zero() {
            state.voters = Some(voters.clone());
        }
    }

    /// The number of checks so far. If it is the same after a time without a lease, the node was not
    /// declared down meanwhile.
    pub fn revalidations(&self) -> u64 {
        self.state.lock().checks
    }

    /// Call this every [`limits::PULSE`]. Time in which this node did not run is no silence of `node`.
    pub fn tick(&self, node: NodeNumber) {
        if let Some(peer) = self.state.lock().peers.get_mut(&node) {
            peer.turns = peer.turns.saturating_add(1);
        }
    }

    /// True if the pulses of `node` are missing, and this node may report it.
    pub fn is_overdue(&self, node: NodeNumber, now: BootTime) -> bool {
        let state = self.state.lock();
        let peer = state.peers.get(&node);
        peer.is_some_and(|peer| peer.may_report(now) && now.since(peer.heard) >= limits::MISSED * state.factor)
    }

    /// True if the machine of `node` is to be probed now; the probe then counts as sent.
    pub fn take_probe(&self, node: NodeNumber, now: BootTime) -> bool {
        let mut state = self.state.lock();
        let peer = state.peers.get_mut(&node);
        let Some(peer) = peer.filter(|peer| now.since(peer.machine_heard) >= limits::MISSED) else {
            return false;
        };
        (peer.probes, peer.probed) = (peer.probes.saturating_add(1), now);
        true
    }

    pub fn on_probe_response(&self, node: NodeNumber, now: BootTime) {
        if let Some(peer) = self.state.lock().peers.get_mut(&node) {
            (peer.machine_heard, peer.probes) = (now, 0);
        }
    }

    /// True if this node would report `node`.
    pub fn is_silent(&self, node: NodeNumber, now: BootTime) -> bool {
        let state = self.state.lock();
        state.peers.get(&node).is_some_and(|peer| peer.is_silent(now, state.factor))
    }

    /// True if this node will report `node` within [`limits::FORESIGHT`], unless it hears of it meanwhile.
    pub fn is_nearly_silent(&self, node: NodeNumber, now: BootTime) -> bool {
        let (state, then) = (self.state.lock(), now.plus(limits::FORESIGHT));
        let fades = |peer: &Peer| {
            // The first probe may not have been answered yet.
            let vanishes = then.since(peer.machine_heard) >= limits::VANISHED * state.factor && peer.probes > 1;
            peer.may_report(now) && (vanishes || then.since(peer.heard) >= limits::HANGS * state.factor)
        };
        state.peers.get(&node).is_some_and(fades)
    }

    /// Reports `node` if it is silent, and counts its majority among these `voters`.
    pub fn report_if_silent(&self, node: NodeNumber, voters: VotersHash, now: BootTime) -> bool {
        let mut state = self.state.lock();
        let factor = state.factor;
        let is_reported = |peer: &&mut Peer| peer.is_silent(now, factor) && peer.last.voters == voters;
        let Some(peer) = state.peers.get_mut(&node).filter(is_reported) else {
            return false;
        };
        peer.reports = peer.reports.wrapping_add(1);
        true
    }
}

impl State {
    fn permit_end(&self, voter: NodeNumber) -> BootTime {
        let peer = self.peers.get(&voter);
        permit_end(peer.map_or(self.started, |peer| peer.permitted))
    }

    fn left(&self, own: NodeNumber, voters: &BTreeSet<NodeNumber>, now: BootTime) -> Duration {
        let others = voters.iter().filter(|voter| **voter != own);
        let mut spans: Vec<Duration> = others.map(|voter| self.left_by(*voter, now)).collect();
        spans.sort_unstable();
        // The lease ends when the last voter of a majority can report.
        let last = spans.get(voters.len() / 2);
        last.copied().unwrap_or(Duration::MAX)
    }

    /// For how long `voter` cannot report this node.
    fn left_by(&self, voter: NodeNumber, now: BootTime) -> Duration {
        if self.checked >= self.permit_end(voter) {
            return Duration::MAX;
        }
        let peer = self.peers.get(&voter);
        let relied_on = peer.filter(|peer| self.checked >= peer.reported_us);
        let echo = relied_on.and_then(|peer| peer.last.echo);
        echo.map_or(Duration::ZERO, |echo| echo.plus(limits::ECHO_LEASE * self.factor).since(now))
    }
}

impl Peer {
    fn may_report(&self, now: BootTime) -> bool {
        let lasts = |permit| now.since(permit) < limits::PERMIT;
        self.last.permit.is_some_and(lasts)
    }

    fn is_silent(&self, now: BootTime, factor: u32) -> bool {
        let has_vanished = now.since(self.machine_heard) >= limits::VANISHED * factor
            && self.probes >= limits::PROBES_MIN
            && self.probed.since(self.machine_heard) >= limits::LAST_PROBE;
        let hangs = now.since(self.heard) >= limits::HANGS * factor && self.turns >= limits::TURNS_MIN;
        self.may_report(now) && (has_vanished || hangs)
    }
}

/// True if the echo of `pulse` is worth at least half a lease at `now`.
fn is_prompt(pulse: &Heartbeat, now: BootTime, factor: u32) -> bool {
    let is_recent = |echo| now.since(echo) < limits::ECHO_LEASE * factor / 2;
    pulse.echo.is_some_and(is_recent)
}

/// The time by which a permit for a pulse that was read at `permitted` has surely ended.
fn permit_end(permitted: BootTime) -> BootTime {
    permitted.plus(limits::PERMIT + limits::LEASE_MARGIN)
}

#[cfg(test)]
mod tests;
