//! Failback: after a hold-down, a service address returns to its preferred zone with its calls.
//!
//! Invariant: an address does not move while it is pinned, or has a call that the move would drop.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Range;

use strowger_model::call::CallRow;
use strowger_model::cluster::address::{AddressRow, NodeRow};
use strowger_model::cluster::zone::{Failback, HOLD_DOWN_MS, OVERDUE_MS, SUSPECT_MS};
use strowger_model::deadline::Deadline;
use strowger_model::ids::NodeId;

use super::failover::has_ringing_legs;
use crate::Engine;

/// Poll interval for the calls of an address that is due to fail back.
const CHECK_MS: u64 = 500;

/// Moving an address redials its ringing legs, so failback waits up to this long for a moment without any.
const RINGING_WAIT_MS: u64 = 30_000;

/// The window within each [`OVERDUE_MS`] period of waiting in which the dialer may be paused. It is long enough for the
/// dialer's attempts to stop ringing.
const DIALER_PAUSE_MS: Range<u64> = RINGING_WAIT_MS..RINGING_WAIT_MS + 120_000;

impl Engine {
    /// Starts and cancels hold-downs, and moves the addresses that are due.
    pub(crate) fn fail_back(&mut self) {
        if self.placement().preferred_zones.is_none() && self.state.meta.failbacks.pending.is_empty() {
            return;
        }
        let rows = self.state.addresses.values();
        let timers: Vec<(IpAddr, Failback)> =
            rows.filter_map(|row| Some((row.address, self.failback_timer(row)?))).collect();
        let mut pending = BTreeMap::new();
        for (address, mut timer) in timers {
            if timer.check_at > self.state.meta.now || !self.try_failback(address, &mut timer) {
                self.state.set_deadline(timer.check_at, Deadline::Failback);
                pending.insert(address, timer);
            }
        }
        self.state.meta.failbacks.pending = pending;
    }

    /// An address's running timer if still valid, or else a new one. `None` if the address cannot fail back.
    fn failback_timer(&self, row: &AddressRow) -> Option<Failback> {
        let (placement, now) = (self.placement(), self.state.meta.now);
        let targets = placement.failback_targets(row);
        // Use the node with the longest uptime, so that one node in a crash loop does not delay failback to its zone.
        let node = targets.iter().min_by_key(|node| node.since)?;
        let hold_down_ms = self.first_site()?.site.failback_ms.unwrap_or(HOLD_DOWN_MS);
        // The incarnation must match, so that a restart of the target node also restarts the hold-down.
        if let Some(timer) = self.state.meta.failbacks.pending.get(&row.address)
            && timer.hold_down_ms == hold_down_ms
            && targets.iter().any(|node| (node.id, node.incarnation) == (timer.node, timer.incarnation))
        {
            return Some(*timer);
        }
        let wait_ms = hold_down_ms.saturating_mul(self.state.meta.failbacks.backoff(row.address, now));
        let suspect_ms = placement.suspect_since(node).map_or(0, |_| SUSPECT_MS);
        let due = now.plus(wait_ms.max(suspect_ms));
        Some(Failback {
            node: node.id,
            incarnation: node.incarnation,
            hold_down_ms,
            due,
            check_at: due,
            pauses_dialer: false,
        })
    }

    /// Moves a due address and returns true, or schedules the next check.
    fn try_failback(&mut self, address: IpAddr, timer: &mut Failback) -> bool {
        let waited_ms = self.state.meta.now.since(timer.due);
        // A new owner may have to reject a call whose admission is unconfirmed.
        let is_in_setup = |call: &CallRow| has_ringing_legs(call) || call.unconfirmed_since.is_some();
        let is_pinned = self.is_pinned(address);
        let must_wait = is_pinned
            || self.failback_blockers(address).next().is_some()
            || waited_ms < RINGING_WAIT_MS && self.live_calls_at(address).any(is_in_setup);
        if !must_wait && let Some((from, to)) = self.failback_move(address, timer) {
            self.move_address(address, to);
            self.move_calls(from);
            return true;
        }
        let is_alternative = |row: &AddressRow| row.address != address && row.follows.is_none() && row.holder.is_some();
        // With no other address to dial from, a running campaign's attempts could block the move indefinitely.
        timer.pauses_dialer = !is_pinned
            && DIALER_PAUSE_MS.contains(&(waited_ms % OVERDUE_MS))
            && !self.state.addresses.values().any(is_alternative)
            && self.failback_blockers(address).all(|call| call.task.is_some());
        timer.check_at = self.state.meta.now.plus(CHECK_MS);
        false
    }

    /// The current holder and the least loaded target. A zone's nodes boot at slightly different times, so nodes other
    /// than the timer's qualify after half the hold-down.
    fn failback_move(&self, address: IpAddr, timer: &Failback) -> Option<(NodeId, NodeId)> {
        let (placement, row) = (self.placement(), self.state.addresses.get(&address)?);
        let is_stable = |node: &&NodeRow| {
            node.id == timer.node || self.state.meta.now.distance(node.since) >= timer.hold_down_ms / 2
        };
        let targets = placement.failback_targets(row).into_iter().filter(is_stable);
        let target = targets.min_by_key(|node| placement.load(node.id))?;
        Some((row.holder?, target.id))
    }
}
