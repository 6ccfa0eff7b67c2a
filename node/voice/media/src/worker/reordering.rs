//! The reordering timer: releases buffered packets once the wait for a missing packet has timed out.

use std::time::Instant;

use super::Worker;

impl Worker {
    pub(super) fn schedule_release(&mut self, slot: usize) {
        if let Some(Some(leg)) = self.legs.get(slot)
            && let Some(deadline) = leg.reorder_deadline()
        {
            self.reordering.insert((deadline, slot));
        }
    }

    pub(super) fn release_reordered(&mut self, now: Instant) {
        // The loop is bounded because `schedule_release` adds entries as it runs.
        for _ in 0..self.reordering.len() {
            let Some(&(_, slot)) = self.reordering.first().filter(|(at, _)| *at <= now) else {
                return;
            };
            self.reordering.pop_first();
            let Some(Some(leg)) = self.legs.get_mut(slot) else {
                continue;
            };
            leg.release_to_mixes(now);
            if let Some(peer) = leg.peer
                && let Ok([Some(leg), Some(other)]) = self.legs.get_disjoint_mut([slot, peer])
            {
                leg.release_to(other, now, &self.settings, &mut self.send, &mut self.sink);
                self.schedule_slot(peer, now);
            }
            self.schedule_release(slot);
        }
    }
}
