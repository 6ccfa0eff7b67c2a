//! Leases: the short-lived right to act without consensus, granted by a quorum-confirmed leader.
//!
//! A node renews every [`limits::LEASE_RENEWAL`]. The leader replies with the remainder of its own lease, which runs
//! for the configured length from its last quorum-confirmed heartbeat. The node counts that time from when it *sent*
//! its request. Every lease from a deposed leader therefore expires within one lease length of that leader's last
//! quorum, so after waiting that long a new leader knows that a silent node holds none.
//!
//! The new leader need not count from its own election. Every quorum that confirmed an earlier leader shares a voter
//! with every quorum that supports the new one, so the new leader asks the voters when they last heard from any other
//! leader ([`Leases::since_other_leader`]). Older leases expire at most one lease length after the latest of these
//! times. If the old leader went silent, the voters have usually waited that long before voting.
//!
//! Failover rarely has to wait for such a lease to expire, because a node also needs a much shorter one from the voters
//! ([`HeartbeatTracker`]).

mod boot_time;
mod clock;
mod heartbeat;
pub mod limits;
mod outlier;

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use strowger_port::{IncarnationNumber, NodeNumber};

pub use crate::boot_time::BootTime;
pub use crate::clock::ClusterClock;
pub use crate::heartbeat::{Heartbeat, HeartbeatTracker, VotersHash};
pub use crate::outlier::{Degradation, OutlierDetector, Symptom, Vitals};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LeaseRequest {
    pub incarnation: IncarnationNumber,
    /// The node's estimated clock offset from the leader, in ms.
    pub offset_ms: i64,
    /// Its system clock, ms since 1970 UTC; absent before level 3.
    #[serde(default, skip_serializing_if = "strowger_port::encoding::is_default")]
    pub system_ms: Option<u64>,
}

/// Grants or denies a lease.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename = "LeaseAnswer")]
pub struct LeaseResponse {
    /// Length of this leader's leases, in ms.
    pub lease_ms: u64,
    /// Remaining time in ms, counted from when the request was sent; 0 denies the lease.
    pub remaining_ms: u64,
    /// The leader's wall clock, ms since 1970 UTC.
    pub wall_ms: u64,
    /// The leader's log clock; 0 until it is synchronised, and absent before level 3.
    #[serde(default, skip_serializing_if = "strowger_port::encoding::is_default")]
    pub stamp_ms: Option<u64>,
}

pub struct Leases {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Length of the leases that this node grants.
    length: Duration,
    /// The longest lease length seen from other leaders, if any.
    longest_seen: Option<Duration>,
    expires_at: Option<BootTime>,
    /// The last declaration that this node is down, and when it relinquished its lease as a result.
    relinquished: Option<(u64, BootTime)>,
    /// See [`Leases::lapses`].
    lapses: u64,
    confirmed_at: Option<BootTime>,
    leader_since: Option<BootTime>,
    /// When this leader regained its quorum after losing it for longer than a lease.
    quorum_regained_at: Option<BootTime>,
    /// When this node last saw each peer as leader.
    leaders_seen: HashMap<NodeNumber, BootTime>,
    /// This node does not know which leaders it confirmed before this time. It is set when the node starts, when the
    /// membership changes, and when the node stops being leader. `None` if even that time is unknown.
    uncertain_until: Option<BootTime>,
    /// On a leader: no majority confirmed an earlier leader after this time.
    previous_leader_bound: Option<BootTime>,
    granted: HashMap<NodeNumber, BootTime>,
    offsets: HashMap<NodeNumber, i64>,
    own_offset: i64,
}

impl Leases {
    /// Leases that last for `length` when this node is the leader.
    pub fn new(length: Duration) -> Self {
        let state = State { length, ..State::default() };
        Self { state: Mutex::new(state) }
    }

    pub fn length(&self) -> Duration {
        self.state.lock().length
    }

    /// Records another leader's lease length.
    pub fn observe_length(&self, length: Duration) {
        let mut state = self.state.lock();
        state.longest_seen = state.longest_seen.max(Some(length));
    }

    pub fn set_leading(&self, is_leader: bool, now: BootTime) {
        let mut state = self.state.lock();
        if is_leader == state.leader_since.is_some() {
            return;
        }
        if !is_leader {
            // A later leader's poll must allow for the leases that this node granted until now.
            state.uncertain_until = state.uncertain_until.max(Some(now));
            // The next leader waits for all leases granted here to expire, so this node may keep its own until then.
            let own_expiry = state.confirmed_at.map(|at| at.plus(state.length));
            state.expires_at = state.expires_at.max(own_expiry);
        }
        state.leader_since = is_leader.then_some(now);
        state.previous_leader_bound = None;
        state.confirmed_at = None;
        state.quorum_regained_at = None;
        state.granted.clear();
        state.offsets.clear();
    }

    /// Records that this node may have confirmed unknown leaders until `at`.
    pub fn set_uncertain_until(&self, at: BootTime) {
        let mut state = self.state.lock();
        state.uncertain_until = state.uncertain_until.max(Some(at));
    }

    /// Records that this node saw `leader` as leader at `at` or slightly later.
    pub fn observe_leader(&self, leader: NodeNumber, at: BootTime) {
        let mut state = self.state.lock();
        let last_seen = state.leaders_seen.entry(leader).or_insert(at);
        *last_seen = (*last_seen).max(at);
    }

    /// The reply to a poll by the leader `requester`: a lower bound on the time since this node confirmed any other
    /// leader or was the leader itself. `None` while it is the leader, or if unknown.
    pub fn since_other_leader(&self, requester: NodeNumber, now: BootTime) -> Option<Duration> {
        let state = self.state.lock();
        let uncertain_until = state.uncertain_until?;
        if state.leader_since.is_some() {
            return None;
        }
        Some(now.since(state.last_other_leader(requester).map_or(uncertain_until, |seen| seen.max(uncertain_until))))
    }

    /// On a leader: whether polling the voters could still shorten the wait for earlier leaders' leases to expire.
    pub fn should_poll_voters(&self, now: BootTime) -> bool {
        let state = self.state.lock();
        let is_waiting = |since: BootTime| now < since.plus(state.inherited_length());
        state.previous_leader_bound.is_none() && state.leader_since.is_some_and(is_waiting)
    }

    /// On the leader `self_id`: records that a majority, including itself, has confirmed no other leader after `at`.
    pub fn bound_previous_leases(&self, self_id: NodeNumber, at: BootTime) {
        let mut state = self.state.lock();
        if state.leader_since.is_some()
            // The leader counts itself towards the majority, so it must also know which leaders it has confirmed.
            && let Some(uncertain_until) = state.uncertain_until
        {
            let last = state.last_other_leader(self_id).max(Some(uncertain_until.max(at)));
            state.previous_leader_bound = last;
        }
    }

    /// Records that a quorum acknowledged the requests this leader sent at `at`.
    pub fn confirm(&self, at: BootTime) {
        let mut state = self.state.lock();
        let lapsed = |last: BootTime| last.plus(state.length) < at;
        if state.confirmed_at.is_some_and(lapsed) {
            state.quorum_regained_at = Some(at);
        }
        state.confirmed_at = state.confirmed_at.max(Some(at));
    }

    /// On a leader: the send time of the last requests that a quorum acknowledged.
    pub fn confirmed_at(&self) -> Option<BootTime> {
        self.state.lock().confirmed_at
    }

    /// Remaining time of this leader's own lease; zero when it is not the leader.
    pub fn confirmed_remaining(&self, now: BootTime) -> Duration {
        self.state.lock().remaining(now)
    }

    /// Grants `node` the remainder of this leader's own lease, and returns that duration.
    pub fn grant(&self, node: NodeNumber, offset_ms: i64, now: BootTime) -> Duration {
        let mut state = self.state.lock();
        let remaining = state.remaining(now);
        if !remaining.is_zero() {
            let until = now.plus(remaining);
            let granted = state.granted.entry(node).or_insert(until);
            *granted = (*granted).max(until);
            state.offsets.insert(node, offset_ms);
        }
        remaining
    }

    /// Records a grant that lasts for `remaining` from the time `sent`.
    pub fn on_granted(&self, sent: BootTime, remaining: Duration, offset_ms: i64) {
        let mut state = self.state.lock();
        // A grant requested before the lease was relinquished may predate the declaration that this node is down, so it
        // must not restore the lease.
        let is_void = state.relinquished.is_some_and(|(_, at)| sent < at);
        if !remaining.is_zero() && !is_void {
            // Counting from `sent` makes the lease end here no later than on the leader, whatever the network delay.
            state.expires_at = state.expires_at.max(Some(sent.plus(remaining)));
        }
        state.own_offset = offset_ms;
    }

    /// Relinquishes the lease and voids grants in flight, once this node learns that it was declared down. Idempotent
    /// for the same `declaration`.
    pub fn relinquish(&self, declaration: u64, now: BootTime) {
        let mut state = self.state.lock();
        if state.relinquished.is_none_or(|(last, _)| last != declaration) {
            (state.relinquished, state.expires_at) = (Some((declaration, now)), None);
        }
    }

    /// Call when a grant arrives at `now`. Counts a lapse and returns true if the previous lease had expired.
    pub fn record_lapse(&self, now: BootTime) -> bool {
        let has_lapsed = !self.is_valid(now);
        self.state.lock().lapses += u64::from(has_lapsed);
        has_lapsed
    }

    /// The number of grants that arrived after the lease had expired. The node may have been declared down before each.
    pub fn lapses(&self) -> u64 {
        self.state.lock().lapses
    }

    /// True while this node may act.
    pub fn is_valid(&self, now: BootTime) -> bool {
        !self.time_left(now).is_zero()
    }

    /// How long this node may act without a renewal; zero if it may not act.
    pub fn time_left(&self, now: BootTime) -> Duration {
        let state = self.state.lock();
        let granted = state.expires_at.map(|until| until.since(now));
        state.remaining(now).max(granted.unwrap_or_default())
    }

    /// On a confirmed leader: whether the lease of `node` has definitely expired.
    pub fn has_expired(&self, node: NodeNumber, now: BootTime) -> bool {
        let state = self.state.lock();
        let Some(since) = state.leader_since else {
            return false;
        };
        // Without a quorum, a newer leader may be granting leases that this node cannot see.
        if state.remaining(now).is_zero() {
            return false;
        }
        // A previous leader could grant leases until it lost its quorum, at the latest when this leader took over. Live
        // nodes get a grace period to renew with this leader.
        let last = state.previous_leader_bound.map_or(since, |last| last.min(since));
        let grace_end = since.plus(limits::NEW_LEADER_GRACE);
        // This leader could grant no leases while it lacked a quorum, so give the other nodes time to renew.
        let regained_grace_end = state.quorum_regained_at.map(|at| at.plus(state.length));
        let grace_end = grace_end.max(regained_grace_end.unwrap_or(since));
        let inherited = last.plus(state.inherited_length()).max(grace_end);
        let granted = state.granted.get(&node).copied().unwrap_or(inherited);
        now > inherited.max(granted).plus(limits::LEASE_MARGIN)
    }

    /// This node's clock offset from the leader, in ms.
    pub fn own_offset(&self) -> i64 {
        self.state.lock().own_offset
    }

    /// On the leader: each known clock's offset from the median, including its own (node `leader`). Empty for fewer
    /// than three clocks, because two cannot show which one is wrong.
    pub fn offsets_from_median(&self, leader: NodeNumber) -> Vec<(NodeNumber, i64)> {
        let state = self.state.lock();
        let mut clocks: Vec<(NodeNumber, i64)> = state.offsets.iter().map(|(node, offset)| (*node, *offset)).collect();
        clocks.push((leader, 0));
        if clocks.len() < 3 {
            return Vec::new();
        }
        clocks.sort_by_key(|(_, offset)| *offset);
        let median = clocks.get(clocks.len() / 2).map_or(0, |(_, offset)| *offset);
        clocks.into_iter().map(|(node, offset)| (node, offset - median)).collect()
    }
}

impl State {
    /// When this node last saw a leader other than `except`.
    fn last_other_leader(&self, except: NodeNumber) -> Option<BootTime> {
        let others = self.leaders_seen.iter().filter(|(leader, _)| **leader != except);
        others.map(|(_, at)| *at).max()
    }

    /// The longest possible length of a lease granted by a previous leader.
    fn inherited_length(&self) -> Duration {
        self.longest_seen.unwrap_or(limits::LEASE_MAX).max(self.length)
    }

    fn remaining(&self, now: BootTime) -> Duration {
        match (self.leader_since, self.confirmed_at) {
            (Some(_), Some(confirmed)) => confirmed.plus(self.length).since(now),
            _ => Duration::ZERO,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> BootTime {
        BootTime::now().minus(Duration::from_secs(10)).plus(Duration::from_millis(ms))
    }

    #[test]
    fn lease_counts_from_request_and_expires_with_quorum() {
        let start = at(0);
        let ms = |ms| start.plus(Duration::from_millis(ms));
        let leader = Leases::new(Duration::from_millis(500));
        assert!(leader.grant(2, 0, ms(0)).is_zero(), "a non-leader grants nothing");
        leader.set_leading(true, ms(0));
        assert!(leader.grant(2, 0, ms(0)).is_zero(), "an unconfirmed leader grants nothing");
        leader.confirm(ms(100));
        let remaining = leader.grant(2, 0, ms(300));
        assert_eq!(remaining, Duration::from_millis(300));
        let node = Leases::new(Duration::from_millis(500));
        node.on_granted(ms(290), remaining, 0);
        assert!(node.is_valid(ms(589)));
        assert_eq!(node.time_left(ms(580)), Duration::from_millis(10));
        assert!(!node.is_valid(ms(590)));
        assert!(!leader.is_valid(ms(600)), "the leader's own lease expires without a quorum");
    }

    #[test]
    fn relinquishing_the_lease_voids_grants_in_flight() {
        let (node, length) = (Leases::new(limits::LEASE_MAX), limits::LEASE_MAX);
        node.on_granted(at(0), length, 0);
        node.relinquish(7, at(200));
        node.on_granted(at(100), length, 0);
        assert!(!node.is_valid(at(300)));
        node.on_granted(at(300), length, 0);
        node.relinquish(7, at(400));
        assert!(node.is_valid(at(500)));
    }

    #[test]
    fn grant_after_expiry_counts_as_lapse() {
        let start = at(0);
        let ms = |ms| start.plus(Duration::from_millis(ms));
        let node = Leases::new(Duration::from_millis(500));
        node.on_granted(ms(0), Duration::from_millis(500), 0);
        assert!(!node.record_lapse(ms(499)));
        assert_eq!(node.lapses(), 0);
        assert!(node.record_lapse(ms(500)));
        assert_eq!(node.lapses(), 1);
    }

    #[test]
    fn deposed_leader_keeps_its_lease_until_expiry() {
        let start = at(0);
        let ms = |ms| start.plus(Duration::from_millis(ms));
        let leader = Leases::new(Duration::from_millis(500));
        leader.set_leading(true, ms(0));
        leader.confirm(ms(100));
        leader.set_leading(false, ms(200));
        assert!(leader.is_valid(ms(599)), "stepping down does not revoke the lease");
        assert!(!leader.is_valid(ms(600)));
        assert!(leader.grant(2, 0, ms(300)).is_zero(), "a deposed leader grants nothing");
        let unconfirmed = Leases::new(Duration::from_millis(500));
        unconfirmed.set_leading(true, ms(0));
        unconfirmed.set_leading(false, ms(10));
        assert!(!unconfirmed.is_valid(ms(11)));
    }

    #[test]
    fn silent_node_expires_after_its_last_possible_lease() {
        let start = at(0);
        let ms = |ms| start.plus(Duration::from_millis(ms));
        let leader = Leases::new(Duration::from_millis(500));
        leader.observe_length(Duration::from_millis(500));
        leader.set_leading(true, ms(0));
        leader.confirm(ms(540));
        assert!(!leader.has_expired(2, ms(545)), "a previous leader's lease may still be valid");
        assert!(leader.has_expired(2, ms(551)));
        leader.grant(2, 0, ms(560));
        leader.confirm(ms(1_000));
        leader.confirm(ms(1_080));
        assert!(!leader.has_expired(2, ms(1_090)));
        assert!(leader.has_expired(2, ms(1_091)));
        assert!(!leader.has_expired(2, ms(1_600)), "a leader without a quorum expires no leases");
    }

    #[test]
    fn new_leader_waits_for_the_longest_earlier_lease() {
        let start = at(0);
        let ms = |ms| start.plus(Duration::from_millis(ms));
        let has_expired = |observed_ms: Option<u64>, now: u64| {
            let leader = Leases::new(Duration::from_millis(500));
            if let Some(observed_ms) = observed_ms {
                leader.observe_length(Duration::from_millis(observed_ms));
            }
            leader.set_leading(true, ms(0));
            leader.confirm(ms(now));
            leader.has_expired(2, ms(now))
        };
        assert!(!has_expired(Some(1_000), 1_049));
        assert!(has_expired(Some(1_000), 1_051));
        assert!(has_expired(Some(300), 551));
        assert!(!has_expired(None, 1_049), "an unknown lease may be the longest");
        assert!(has_expired(None, 1_051));
    }

    #[test]
    fn new_leader_counts_from_the_voters_last_confirmation() {
        let start = at(0);
        let ms = |ms| start.plus(Duration::from_millis(ms));
        let new_leader = |knows_history: bool| {
            let leader = Leases::new(Duration::from_millis(500));
            leader.observe_length(Duration::from_millis(1_000));
            if knows_history {
                leader.set_uncertain_until(ms(0));
            }
            leader.observe_leader(3, ms(1_000));
            leader.observe_leader(1, ms(1_900));
            leader.set_leading(true, ms(2_000));
            leader.confirm(ms(2_400));
            leader
        };
        let leader = new_leader(true);
        assert!(leader.should_poll_voters(ms(2_001)));
        assert!(!leader.has_expired(3, ms(2_060)), "the voters have not been polled");
        leader.bound_previous_leases(1, ms(900));
        assert!(!leader.should_poll_voters(ms(2_002)));
        assert!(!leader.has_expired(3, ms(2_350)), "live nodes are still within the grace period");
        assert!(leader.has_expired(3, ms(2_351)), "its own sighting of leader 3 is the latest");
        leader.grant(3, 0, ms(2_400));
        assert!(!leader.has_expired(3, ms(2_451)), "its own grant is still valid");
        let leader = new_leader(true);
        leader.bound_previous_leases(1, ms(1_500));
        assert!(!leader.has_expired(3, ms(2_550)));
        assert!(leader.has_expired(3, ms(2_551)));
        let leader = new_leader(true);
        leader.bound_previous_leases(1, ms(2_300));
        assert!(!leader.has_expired(3, ms(2_800)), "the wait is counted from its election at the latest");
        leader.confirm(ms(2_800));
        assert!(leader.has_expired(3, ms(3_051)));
        leader.confirm(ms(3_400));
        assert!(!leader.has_expired(3, ms(3_850)), "nodes get time to renew after a quorum loss");
        leader.confirm(ms(3_800));
        assert!(leader.has_expired(3, ms(3_951)));
        let leader = new_leader(false);
        leader.bound_previous_leases(1, ms(900));
        assert!(!leader.has_expired(3, ms(2_800)), "its own history is unknown");
    }

    #[test]
    fn voter_reports_every_leader_except_the_requester() {
        let start = at(0);
        let ms = |ms| start.plus(Duration::from_millis(ms));
        let voter = Leases::new(Duration::from_millis(500));
        voter.observe_leader(1, ms(100));
        assert_eq!(voter.since_other_leader(2, ms(900)), None, "its history is unknown");
        voter.set_uncertain_until(ms(50));
        let since = |requester, now| voter.since_other_leader(requester, ms(now));
        assert_eq!(since(2, 900), Some(Duration::from_millis(800)));
        voter.observe_leader(2, ms(890));
        assert_eq!(since(2, 900), Some(Duration::from_millis(800)));
        assert_eq!(since(3, 900), Some(Duration::from_millis(10)));
        voter.set_leading(true, ms(1_000));
        assert_eq!(since(3, 1_100), None, "it is the leader");
        voter.set_leading(false, ms(1_200));
        assert_eq!(since(2, 1_300), Some(Duration::from_millis(100)));
    }

    #[test]
    fn outlier_clock_is_detected_even_on_the_leader() {
        let leases = Leases::new(Duration::from_millis(500));
        let now = at(0);
        leases.set_leading(true, now);
        leases.confirm(now);
        leases.grant(2, 900, now);
        assert!(leases.offsets_from_median(1).is_empty());
        leases.grant(3, 880, now);
        assert!(leases.offsets_from_median(1).contains(&(1, -880)));
    }
}
