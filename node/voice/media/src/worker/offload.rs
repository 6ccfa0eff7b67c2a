//! The worker's side of the kernel relay. The worker accounts for the packets that the kernel has forwarded in each
//! housekeeping pass, and before any other operation on a leg.
//!
//! An open relay entry forwards from a leg to its `peer`, and is closed before either leg changes.

use std::time::Instant;

use super::{LegEventSink, Worker};
use crate::leg::{Leg, LegSettings};
use crate::limits::{HOUSEKEEPING_INTERVAL, KERNEL_RELAY_REFRESH};

/// Housekeeping passes between two refreshes of an entry.
const REFRESH_ROUNDS: usize = (KERNEL_RELAY_REFRESH.as_millis() / HOUSEKEEPING_INTERVAL.as_millis()) as usize;

impl Worker {
    /// Housekeeping for all entries. Some are closed for a refresh, so that their next packet passes through the
    /// firewall.
    pub(super) fn check_offloads(&mut self, now: Instant) {
        for slot in 0..self.legs.len() {
            self.with_offload(slot, |from, to, settings, sink| {
                from.check_offload(to, now, settings, sink);
            });
        }
        // While an entry is closed, a process crash stops its audio immediately. Refreshes are therefore staggered, so
        // that few entries are closed at any moment.
        self.refresh_cursor = (self.refresh_cursor + 1) % REFRESH_ROUNDS;
        for slot in (self.refresh_cursor..self.legs.len()).step_by(REFRESH_ROUNDS) {
            self.stop_offload(slot);
            if let Some(Some(leg)) = self.legs.get(slot) {
                leg.refresh_route();
            }
        }
    }

    /// Closes the entry for a leg's inbound packets.
    pub(super) fn stop_offload(&mut self, slot: usize) {
        self.with_offload(slot, |from, to, _, sink| {
            from.stop_offload(to, Instant::now(), sink);
        });
    }

    /// Closes a leg's entries in both directions.
    pub(super) fn stop_offloads(&mut self, slot: usize) {
        for slot in self.slot_and_source(slot) {
            self.stop_offload(slot);
        }
    }

    /// Brings a leg's statistics up to date.
    pub(super) fn sync_offloads(&mut self, slot: usize) {
        for slot in self.slot_and_source(slot) {
            self.with_offload(slot, |from, to, _, sink| {
                from.sync_offload(to, Instant::now(), sink);
            });
        }
    }

    /// A leg, and the one whose packets are relayed to it.
    fn slot_and_source(&self, slot: usize) -> impl Iterator<Item = usize> + use<> {
        let leg = self.legs.get(slot).and_then(Option::as_ref);
        std::iter::once(slot).chain(leg.and_then(|leg| leg.relayed_from))
    }

    /// Runs `action` on an offloaded leg and its peer.
    fn with_offload(&mut self, slot: usize, action: impl FnOnce(&mut Leg, &mut Leg, &LegSettings, &mut LegEventSink)) {
        let leg = self.legs.get(slot).and_then(Option::as_ref);
        if let Some(peer) = leg.filter(|leg| leg.is_offloaded()).and_then(|leg| leg.peer)
            && let Ok([Some(from), Some(to)]) = self.legs.get_disjoint_mut([slot, peer])
        {
            action(from, to, &self.settings, &mut self.sink);
        }
    }
}
