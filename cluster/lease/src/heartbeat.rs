//! Heartbeat leases: a second, much shorter lease that a node obtains from the voters rather than the leader.
//!
//! The leader's lease has to be long, since it goes through consensus and a busy node must not lose it. Waiting for it
//! to expire would leave calls without audio for seconds after a power failure. So nodes also exchange a heartbeat
//! every [`limits::HEARTBEAT_INTERVAL`], and each heartbeat echoes the timestamp of the last one received (the *ack*).
//!
//! - A voter that has received nothing from a node for a while *reports* it as silent when polled. If a majority does,
//!   the leader may declare the node down immediately.
//! - A node acts only while no majority can report it. An ack guarantees that the voter will not do so for
//!   [`limits::ACK_LEASE`], counted from when the acked heartbeat was sent.
//! - A voter may report a node only with its *permit*, which the node issues with each heartbeat while acks are timely,
//!   and which expires after [`limits::PERMIT_TTL`]. So a voter that is dead, has high latency or is firewalled soon
//!   stops affecting the node.
//! - Each heartbeat carries the number of times its sender has reported the receiver. When that changes, or a permit
//!   has expired, the receiver may have been declared down. It then relies on this voter again only after a
//!   *revalidation*: applying the log of a leader that a quorum has since confirmed.
//!
//! Invariant: if a majority has reported a node in a leader's poll, and the leader has granted it no lease since the
//! poll, then [`HeartbeatTracker::lease_remaining`] of that node is zero, and stays zero until the node has applied
//! everything the leader proposed before its next grant.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use strowger_port::{IncarnationNumber, NodeNumber};

use crate::{BootTime, limits};

/// Identifies a voter set, so that two nodes can check that they use the same one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VotersHash(pub u64);

impl VotersHash {
    /// Hashes a voter set. The result is never the default value, which is reserved for "no voter set".
    pub fn from_voters(voters: &BTreeSet<NodeNumber>) -> Self {
        let add = |hash: u64, voter: &u64| (hash ^ voter).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Self(voters.iter().fold(u64::MAX, add).rotate_left(32) | 1)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Heartbeat {
    /// Send time, on the sender's clock.
    pub sent: BootTime,
    /// `sent` of the last heartbeat from the receiver.
    pub ack: Option<BootTime>,
    /// The receiver may report the sender for [`limits::PERMIT_TTL`] from this time, on the receiver's clock.
    pub permit: Option<BootTime>,
    /// The voter set from which the sender computes its majority.
    pub voters: VotersHash,
    /// How often the sender has reported the receiver as silent.
    pub reports: u32,
    /// The sender's lease is about to expire, so it requests an immediate ack.
    pub is_urgent: bool,
}

/// This node's heartbeat lease and failure detector state.
pub struct HeartbeatTracker {
    node: NodeNumber,
    state: Mutex<State>,
}

struct State {
    /// Process start time. A previous incarnation may have issued permits until then.
    started: BootTime,
    peers: BTreeMap<NodeNumber, Peer>,
    /// The voter set used for the majority; `None` before the first revalidation.
    voters: Option<BTreeSet<NodeNumber>>,
    /// This node has applied the log of a leader that a quorum confirmed at this time.
    revalidated_at: BootTime,
    revalidations: u64,
    /// See [`HeartbeatTracker::with_timeout_factor`].
    factor: u32,
}

/// A node from which a heartbeat has been received.
#[derive(Default)]
struct Peer {
    incarnation: Option<IncarnationNumber>,
    /// The last heartbeat and its arrival time.
    last: Heartbeat,
    received_at: BootTime,
    /// `sent` of the last heartbeat with a timely ack, and when it was read.
    permit: Option<BootTime>,
    permitted_at: BootTime,
    /// The latest time at which the peer may have reported this node, according to its heartbeats.
    reported_us_at: BootTime,
    /// How often this node has reported it.
    reports: u32,
    /// The time of the last heartbeat or probe response.
    host_seen_at: BootTime,
    /// Probes sent since `host_seen_at`, and the time of the last one.
    probes: u32,
    probed_at: BootTime,
    /// Ticks that this node has run since the last heartbeat.
    ticks: u32,
}

impl HeartbeatTracker {
    pub fn new(node: NodeNumber, now: BootTime) -> Self {
        let state = State {
            started: now,
            peers: BTreeMap::new(),
            voters: None,
            revalidated_at: BootTime::default(),
            revalidations: 0,
            factor: 1,
        };
        Self { node, state: Mutex::new(state) }
    }

    /// Multiplies [`limits::ACK_LEASE`] and the timeouts after which a peer is reported.
    #[must_use]
    pub fn with_timeout_factor(mut self, factor: u32) -> Self {
        self.state.get_mut().factor = factor;
        self
    }

    /// The next heartbeat for this incarnation of `node`.
    pub fn next_heartbeat(&self, node: NodeNumber, incarnation: IncarnationNumber, now: BootTime) -> Heartbeat {
        let state = self.state.lock();
        let peer = state.peers.get(&node);
        // Timestamps from another incarnation may come from a different clock.
        let same = peer.filter(|peer| peer.incarnation == Some(incarnation));
        Heartbeat {
            sent: now,
            ack: same.map(|peer| peer.last.sent),
            permit: same.and_then(|peer| peer.permit),
            voters: state.voters.as_ref().map(VotersHash::from_voters).unwrap_or_default(),
            reports: peer.map_or(0, |peer| peer.reports),
            is_urgent: !same.is_some_and(|peer| has_timely_ack(&peer.last, now, state.factor)),
        }
    }

    /// Whether `node` needs a heartbeat every [`limits::HEARTBEAT_INTERVAL`]: it was seen recently, and it or this node
    /// is a voter.
    pub fn needs_fast_heartbeat(&self, node: NodeNumber, now: BootTime) -> bool {
        let state = self.state.lock();
        let has_voter = |voters: &BTreeSet<_>| voters.contains(&node) || voters.contains(&self.node);
        let is_recent = |peer: &Peer| now.since(peer.received_at) < limits::PERMIT_TTL;
        state.voters.as_ref().is_none_or(has_voter) && state.peers.get(&node).is_some_and(is_recent)
    }

    /// Records a heartbeat that was read at `now` after being queued for `waited`.
    pub fn on_heartbeat(
        &self,
        node: NodeNumber,
        incarnation: IncarnationNumber,
        heartbeat: Heartbeat,
        waited: Duration,
        now: BootTime,
    ) {
        // A future timestamp comes from another host or an earlier boot, and would overextend a lease or permit.
        if heartbeat.ack.max(heartbeat.permit) > Some(now) {
            return;
        }
        let mut state = self.state.lock();
        let (permitted_at, factor) = (state.started, state.factor);
        let peer = state.peers.entry(node).or_insert_with(|| Peer { permitted_at, ..Peer::default() });
        let is_same = peer.incarnation == Some(incarnation);
        // The peer may have reported this node if its report count has changed, or if it has restarted, which resets
        // the count. No such report can be later than the expiry of our last permit.
        if !is_same || heartbeat.reports != peer.last.reports {
            peer.reported_us_at = now.min(permit_expiry(peer.permitted_at));
        }
        // A voter whose acks are late gets no new permit. Otherwise its latency alone would keep this node from acting.
        if has_timely_ack(&heartbeat, now, factor) {
            (peer.permit, peer.permitted_at) = (Some(heartbeat.sent), now);
        } else if !is_same {
            peer.permit = None;
        }
        peer.incarnation = Some(incarnation);
        peer.last = heartbeat;
        // `waited` is measured on the wall clock, which may have jumped.
        let arrived = now.minus(waited.min(limits::HEARTBEAT_INTERVAL));
        (peer.received_at, peer.host_seen_at) = (arrived, arrived);
        (peer.probes, peer.ticks) = (0, 0);
    }

    /// The remaining heartbeat lease: the time during which no majority can report this node as silent. Zero if one may
    /// already have done so.
    pub fn lease_remaining(&self, now: BootTime) -> Duration {
        let state = self.state.lock();
        let voters = state.voters.as_ref();
        voters.map_or(Duration::ZERO, |voters| state.time_left(self.node, voters, now))
    }

    /// Whether a revalidation would let this node rely on more of the current `voters`.
    pub fn needs_revalidation(&self, voters: &BTreeSet<NodeNumber>, now: BootTime) -> bool {
        let state = self.state.lock();
        let is_stale = |voter: &NodeNumber| {
            let end = state.permit_expiry(*voter);
            let reported = state.peers.get(voter).map(|peer| peer.reported_us_at);
            state.revalidated_at < end && (end <= now || Some(state.revalidated_at) < reported)
        };
        let mut others = voters.iter().filter(|voter| **voter != self.node);
        state.voters.as_ref() != Some(voters) || others.any(is_stale)
    }

    /// Records that this node has applied the log of a leader that a quorum confirmed at `confirmed`, and that this log
    /// lists `voters`.
    pub fn on_revalidated(&self, confirmed: BootTime, voters: &BTreeSet<NodeNumber>, now: BootTime) {
        let mut state = self.state.lock();
        state.revalidated_at = state.revalidated_at.max(confirmed);
        state.revalidations += 1;
        // Keeping an outdated voter set is safe: the leader accepts only reports for its own set.
        if !state.time_left(self.node, voters, now).is_zero() {
            state.voters = Some(voters.clone());
        }
    }

    /// The revalidation count. If it is unchanged after a lease gap, the node was not declared down during the gap.
    pub fn revalidations(&self) -> u64 {
        self.state.lock().revalidations
    }

    /// Call every [`limits::HEARTBEAT_INTERVAL`], so that a stall of this node does not count as silence of `node`.
    pub fn tick(&self, node: NodeNumber) {
        if let Some(peer) = self.state.lock().peers.get_mut(&node) {
            peer.ticks = peer.ticks.saturating_add(1);
        }
    }

    /// Whether heartbeats from `node` are overdue and this node holds a permit to report it.
    pub fn is_overdue(&self, node: NodeNumber, now: BootTime) -> bool {
        let state = self.state.lock();
        let peer = state.peers.get(&node);
        peer.is_some_and(|peer| {
            peer.may_report(now) && now.since(peer.received_at) >= limits::PROBE_AFTER * state.factor
        })
    }

    /// Whether a probe of the host of `node` is due; if so, counts it as sent.
    pub fn take_probe(&self, node: NodeNumber, now: BootTime) -> bool {
        let mut state = self.state.lock();
        let peer = state.peers.get_mut(&node);
        let Some(peer) = peer.filter(|peer| now.since(peer.host_seen_at) >= limits::PROBE_AFTER) else {
            return false;
        };
        (peer.probes, peer.probed_at) = (peer.probes.saturating_add(1), now);
        true
    }

    pub fn on_probe_response(&self, node: NodeNumber, now: BootTime) {
        if let Some(peer) = self.state.lock().peers.get_mut(&node) {
            (peer.host_seen_at, peer.probes) = (now, 0);
        }
    }

    /// True if this node would report `node`.
    pub fn is_silent(&self, node: NodeNumber, now: BootTime) -> bool {
        let state = self.state.lock();
        state.peers.get(&node).is_some_and(|peer| peer.is_silent(now, state.factor))
    }

    /// Whether this node will report `node` within [`limits::PREWARM_LEAD`] if it stays silent.
    pub fn is_nearly_silent(&self, node: NodeNumber, now: BootTime) -> bool {
        let (state, then) = (self.state.lock(), now.plus(limits::PREWARM_LEAD));
        let will_time_out = |peer: &Peer| {
            // The first probe may not have been answered yet.
            let host_times_out =
                then.since(peer.host_seen_at) >= limits::HOST_TIMEOUT * state.factor && peer.probes > 1;
            peer.may_report(now)
                && (host_times_out || then.since(peer.received_at) >= limits::HANG_TIMEOUT * state.factor)
        };
        state.peers.get(&node).is_some_and(will_time_out)
    }

    /// Reports `node` if it is silent and uses the same voter set.
    pub fn report_if_silent(&self, node: NodeNumber, voters: VotersHash, now: BootTime) -> bool {
        let mut state = self.state.lock();
        let factor = state.factor;
        // The node's lease is computed over its own voter set, so a majority of another set would not prove that it has
        // expired.
        let is_reported = |peer: &&mut Peer| peer.is_silent(now, factor) && peer.last.voters == voters;
        let Some(peer) = state.peers.get_mut(&node).filter(is_reported) else {
            return false;
        };
        // The next heartbeat carries the new count, which forces the node to revalidate before it relies on this
        // voter's acks.
        peer.reports = peer.reports.wrapping_add(1);
        true
    }
}

impl State {
    fn permit_expiry(&self, voter: NodeNumber) -> BootTime {
        let peer = self.peers.get(&voter);
        permit_expiry(peer.map_or(self.started, |peer| peer.permitted_at))
    }

    fn time_left(&self, node: NodeNumber, voters: &BTreeSet<NodeNumber>, now: BootTime) -> Duration {
        let others = voters.iter().filter(|voter| **voter != node);
        let mut leases: Vec<Duration> = others.map(|voter| self.time_left_from(*voter, now)).collect();
        leases.sort_unstable();
        // The lease ends as soon as enough voters to form a majority could report this node.
        let last = leases.get(voters.len() / 2);
        // If the other voters cannot form a majority, this node can never be reported.
        last.copied().unwrap_or(Duration::MAX)
    }

    /// The time until `voter` could report this node as silent.
    fn time_left_from(&self, voter: NodeNumber, now: BootTime) -> Duration {
        // This voter's permit has expired, and the revalidation since then covers any report that it made.
        if self.revalidated_at >= self.permit_expiry(voter) {
            return Duration::MAX;
        }
        let peer = self.peers.get(&voter);
        let relied_on = peer.filter(|peer| self.revalidated_at >= peer.reported_us_at);
        let ack = relied_on.and_then(|peer| peer.last.ack);
        ack.map_or(Duration::ZERO, |ack| ack.plus(limits::ACK_LEASE * self.factor).since(now))
    }
}

impl Peer {
    fn may_report(&self, now: BootTime) -> bool {
        let is_valid = |permit| now.since(permit) < limits::PERMIT_TTL;
        self.last.permit.is_some_and(is_valid)
    }

    fn is_silent(&self, now: BootTime, factor: u32) -> bool {
        // Elapsed time alone is not enough, since this node may have been stalled itself. So each condition also
        // requires a minimum number of probes or ticks.
        let is_host_down = now.since(self.host_seen_at) >= limits::HOST_TIMEOUT * factor
            && self.probes >= limits::PROBES_MIN
            && self.probed_at.since(self.host_seen_at) >= limits::LAST_PROBE_MIN;
        let is_hung = now.since(self.received_at) >= limits::HANG_TIMEOUT * factor && self.ticks >= limits::TICKS_MIN;
        self.may_report(now) && (is_host_down || is_hung)
    }
}

/// Whether the ack in `heartbeat` has at least half of its lease left at `now`.
fn has_timely_ack(heartbeat: &Heartbeat, now: BootTime, factor: u32) -> bool {
    let is_recent = |ack| now.since(ack) < limits::ACK_LEASE * factor / 2;
    heartbeat.ack.is_some_and(is_recent)
}

/// The latest expiry of a permit for a heartbeat that was read at `permitted_at`.
fn permit_expiry(permitted_at: BootTime) -> BootTime {
    permitted_at.plus(limits::PERMIT_TTL + limits::LEASE_MARGIN)
}

#[cfg(test)]
mod tests;
