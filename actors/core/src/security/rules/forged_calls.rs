//! Forged calls over a trunk that is known by the address of its far end alone.
//!
//! A forged call holds a channel as long as it rings, or until it is given up for want of an ACK. The carrier knows
//! nothing of it. So calls whose ACK is late count for a part of the channels at most: the others are left to real
//! calls. While answers to calls over the trunk have lately had no ACK at all, this holds for each call that has none
//! yet. As long as every answer has its ACK at once, each call counts.

use crate::call::{AckProof, CallRow};
use crate::ids::TrunkName;
use crate::limits;
use crate::state::{State, TenantKey};

impl State {
    /// Notes that somebody may be forging calls over a trunk, if the node that has this one says so.
    pub(crate) fn flag_forged_calls(&mut self, trunk: &TenantKey<TrunkName>, ack: AckProof) {
        let until = self.meta.now.plus(limits::DOUBTED_MS);
        if ack == AckProof::Doubted {
            self.trunk_row_mut(trunk).doubted_until = until;
        }
    }

    /// How many channels of a trunk do not count as taken, of so many that it has, although calls hold them.
    pub(crate) fn exempt_channels(&self, trunk: &TenantKey<TrunkName>, channels: usize) -> usize {
        let now = self.meta.now;
        let row = self.trunks.get(trunk);
        let is_doubted = row.is_some_and(|row| row.doubted_until > now);
        let lacks_ack = |call: &&CallRow| {
            let is_over = call.from.trunk.as_ref() == Some(&trunk.1) && call.tenant == trunk.0;
            is_over && (call.is_ack_late(now) || is_doubted && call.lacks_ack(now))
        };
        let lacking = self.calls.values().filter(lacks_ack).count();
        lacking.saturating_sub(channels.div_ceil(limits::DOUBTED_PART))
    }
}
