//! The worker's side of the kernel relay. Entries are synced in each housekeeping pass, and before any other operation
//! on a leg.
//!
//! An open entry forwards from a leg to its `peer`, and is closed before either changes.

use std::time::Instant;

use super::{LegEventSink, Worker};
use crate::leg::{Leg, LegSettings};
use crate::limits::{LANE_CHECK, SLOW_ROUND};

/// Housekeeping passes between two refreshes of an entry.
const CHECK_ROUNDS: usize = (LANE_CHECK.as_millis() / SLOW_ROUND.as_millis()) as usize;

impl Worker {
    /// Housekeeping for all entries. Some are closed for a refresh, so that their next packet passes through the
    /// firewall.
    pub(super) fn check_offloads(&mut self, now: Instant) {
        for slot in 0..self.legs.len() {
            self.with_lane(slot, |from, to, rules, sink| {
                from.check_offload(to, now, rules, sink);
            });
        }
        // A closed entry does not survive a crash, so refreshes are staggered and few are closed at any moment.
        self.check_turn = (self.check_turn + 1) % CHECK_ROUNDS;
        for slot in (self.check_turn..self.legs.len()).step_by(CHECK_ROUNDS) {
            self.stop_offload(slot);
            if let Some(Some(leg)) = self.legs.get(slot) {
                leg.refresh_route();
            }
        }
    }

    /// Closes the entry for a leg's inbound packets.
    pub(super) fn stop_offload(&mut self, slot: usize) {
        self.with_lane(slot, |from, to, _, sink| {
            from.stop_offload(to, Instant::now(), sink);
        });
    }

    /// Closes a leg's entries in both directions.
    pub(super) fn stop_offloads(&mut self, slot: usize) {
        for slot in self.with_source(slot) {
            self.stop_offload(slot);
        }
    }

    /// Brings a leg's statistics up to date.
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

    /// Runs `action` on an offloaded leg and its peer.
    fn with_lane(&mut self, slot: usize, act: impl FnOnce(&mut Leg, &mut Leg, &LegSettings, &mut LegEventSink)) {
        let leg = self.legs.get(slot).and_then(Option::as_ref);
        if let Some(peer) = leg.filter(|leg| leg.is_offloaded()).and_then(|leg| leg.peer)
            && let Ok([Some(from), Some(to)]) = self.legs.get_disjoint_mut([slot, peer])
        {
            act(from, to, &self.rules, &mut self.sink);
        }
    }
}
