//! When a worker looks at the lanes of its legs: in each slow round, and before it does anything else with a leg.
//!
//! An open lane leads from a leg to its `peer`. It is closed before either of the two changes.

use std::time::Instant;

use super::{LegEventSink, Worker};
use crate::leg::{Leg, LegSettings};
use crate::limits::{LANE_CHECK, SLOW_ROUND};

/// Slow rounds from one check of a lane to the next.
const CHECK_ROUNDS: usize = (LANE_CHECK.as_millis() / SLOW_ROUND.as_millis()) as usize;

impl Worker {
    /// The slow round of all lanes. Some are closed for a check: their next packet passes the firewall.
    pub(super) fn check_offloads(&mut self, now: Instant) {
        for slot in 0..self.legs.len() {
            self.with_lane(slot, |from, to, rules, sink| {
                from.check_offload(to, now, rules, sink);
            });
        }
        // A closed lane does not outlive the process. So the legs take turns, and few are closed at any moment.
        self.check_turn = (self.check_turn + 1) % CHECK_ROUNDS;
        for slot in (self.check_turn..self.legs.len()).step_by(CHECK_ROUNDS) {
            self.stop_offload(slot);
            if let Some(Some(leg)) = self.legs.get(slot) {
                leg.refresh_route();
            }
        }
    }

    /// Closes the lane of the packets that a leg receives.
    pub(super) fn stop_offload(&mut self, slot: usize) {
        self.with_lane(slot, |from, to, _, sink| {
            from.stop_offload(to, Instant::now(), sink);
        });
    }

    /// Closes the lanes from a leg and to it.
    pub(super) fn stop_offloads(&mut self, slot: usize) {
        for slot in self.with_source(slot) {
            self.stop_offload(slot);
        }
    }

    /// Brings the figures of a leg up to date.
    pub(super) fn sync_offloads(&mut self, slot: usize) {
        for slot in self.with_source(slot) {
            self.with_lane(slot, |from, to, _, sink| {
                from.sync_offload(to, Instant::now(), sink);
            });
        }
    }

    /// A leg, and the one whose packets are relayed to it.
    fn with_source(&self, slot: usize) -> impl Iterator<Item = usize> + use<> {
        let leg = self.legs.get(slot).and_then(Option::as_ref);
        std::iter::once(slot).chain(leg.and_then(|leg| leg.relayed_from))
    }

    /// Acts on a leg whose lane is open, and on the leg to which the lane leads.
    fn with_lane(&mut self, slot: usize, act: impl FnOnce(&mut Leg, &mut Leg, &LegSettings, &mut LegEventSink)) {
        let leg = self.legs.get(slot).and_then(Option::as_ref);
        if let Some(peer) = leg.filter(|leg| leg.is_offloaded()).and_then(|leg| leg.peer)
            && let Ok([Some(from), Some(to)]) = self.legs.get_disjoint_mut([slot, peer])
        {
            act(from, to, &self.rules, &mut self.sink);
        }
    }
}
