//! Forged calls over a trunk that is known by the address of its far end alone.
//!
//! A forged call holds a channel as long as it rings, or until it is given up for want of an ACK. The carrier knows
//! nothing of it. So calls whose ACK is late count for a part of the channels at most: the others are left to real
//! calls. While answers to calls over the trunk have lately had no ACK at all, this holds for each call that has none
//! yet. As long as every answer has its ACK at once, each call counts.

use strowger_model::call::AckProof;
use strowger_model::ids::{TenantKey, TrunkName};
use strowger_model::limits;

use crate::Engine;

impl Engine {
    /// Notes that somebody may be forging calls over a trunk, if the node that has this one says so.
    pub(crate) fn flag_forged_calls(&mut self, trunk: &TenantKey<TrunkName>, ack: AckProof) {
        let until = self.state.meta.now.plus(limits::DOUBTED_MS);
        if ack == AckProof::Doubted {
            self.trunk_row_mut(trunk).doubted_until = until;
        }
    }
}
