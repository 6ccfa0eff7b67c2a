//! Failback: after a hold-down, a service address returns to its preferred zone with its calls.
//!
//! Invariant: an address stays while it is pinned, or has a call that the move would end.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Range;

use super::failover::rings;
use crate::call::CallRow;
use crate::cluster::address::{AddressRow, NodeRow};
use crate::cluster::zone::{Failback, HOLD_DOWN_MS, OVERDUE_MS, SUSPECT_MS};
use crate::ids::NodeId;
use crate::state::{Deadline, State};

/// How often the calls of a due address are examined.
const CHECK_MS: u64 = 500;

/// A move redials ringing legs, so it waits this long for a moment without any.
const RINGING_WAIT_MS: u64 = 30_000;

/// The part of each [`OVERDUE_MS`] in which the dialer may be paused: long enough for its attempts to ring out.
const DIALER_PAUSE_MS: Range<u64> = RINGING_WAIT_MS..RINGING_WAIT_MS + 120_000;

impl State {
    /// The calls that keep an address from failing back.
    pub fn failback_blockers(&self, address: IpAddr) -> impl Iterator<Item = &CallRow> {
        self.live_calls_at(address).filter(|call| {
            // A call with legs at two addresses needs both on one node; re-INVITEs would not reach every phone.
            let is_split = call
                .legs
                .iter()
                .any(|leg| leg.is_live() && leg.address.is_some());
            !self.can_go_on(call) || call.emergency.is_some() || is_split
        })
    }

    /// Starts and cancels hold-downs, and moves the addresses that are due.
    pub(crate) fn fail_back(&mut self) {
        if self.placement().preferred_zones.is_none() && self.meta.failbacks.pending.is_empty() {
            return;
        }
        let rows = self.addresses.values();
        let timers: Vec<(IpAddr, Failback)> = rows
            .filter_map(|row| Some((row.address, self.failback_timer(row)?)))
            .collect();
        let mut pending = BTreeMap::new();
        for (address, mut timer) in timers {
            if timer.check_at > self.meta.now || !self.try_failback(address, &mut timer) {
                self.set_deadline(timer.check_at, Deadline::Failback);
                pending.insert(address, timer);
            }
        }
        self.meta.failbacks.pending = pending;
    }

    /// The running timer of an address if it still holds, or else a new one. `None` if the address cannot fail back.
    fn failback_timer(&self, row: &AddressRow) -> Option<Failback> {
        let (placement, now) = (self.placement(), self.meta.now);
        let targets = placement.failback_targets(row);
        // The longest uptime, so that one node in a crash loop does not hold up its zone.
        let node = targets.iter().min_by_key(|node| node.since)?;
        let hold_down_ms = self.first_site()?.site.failback_ms.unwrap_or(HOLD_DOWN_MS);
        if let Some(timer) = self.meta.failbacks.pending.get(&row.address)
            && timer.hold_down_ms == hold_down_ms
            && targets
                .iter()
                .any(|one| (one.id, one.incarnation) == (timer.node, timer.incarnation))
        {
            return Some(*timer);
        }
        let wait_ms = hold_down_ms.saturating_mul(self.meta.failbacks.backoff(row.address, now));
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
        let waited_ms = self.meta.now.since(timer.due);
        let is_in_setup = |call: &CallRow| rings(call) || call.unconfirmed_since.is_some();
        let is_pinned = self.is_pinned(address);
        let waits = is_pinned
            || self.failback_blockers(address).next().is_some()
            || waited_ms < RINGING_WAIT_MS && self.live_calls_at(address).any(is_in_setup);
        if !waits && let Some((from, to)) = self.failback_move(address, timer) {
            self.move_address(address, to);
            self.move_calls(from);
            return true;
        }
        let is_alternative = |row: &AddressRow| {
            row.address != address && row.follows.is_none() && row.holder.is_some()
        };
        timer.pauses_dialer = !is_pinned
            && DIALER_PAUSE_MS.contains(&(waited_ms % OVERDUE_MS))
            && !self.addresses.values().any(is_alternative)
            && self
                .failback_blockers(address)
                .all(|call| call.task.is_some());
        timer.check_at = self.meta.now.plus(CHECK_MS);
        false
    }

    /// The holder, and the least loaded target. A zone's nodes boot at slightly different times, so half the hold-down
    /// qualifies those that the timer did not watch.
    fn failback_move(&self, address: IpAddr, timer: &Failback) -> Option<(NodeId, NodeId)> {
        let (placement, row) = (self.placement(), self.addresses.get(&address)?);
        let is_stable = |node: &&NodeRow| {
            node.id == timer.node || self.meta.now.distance(node.since) >= timer.hold_down_ms / 2
        };
        let targets = placement
            .failback_targets(row)
            .into_iter()
            .filter(is_stable);
        let target = targets.min_by_key(|node| placement.load(node.id))?;
        Some((row.holder?, target.id))
    }

    fn live_calls_at(&self, address: IpAddr) -> impl Iterator<Item = &CallRow> {
        let calls = self.calls.values();
        calls.filter(move |call| self.moves_call(address, call) && !call.is_over())
    }
}
