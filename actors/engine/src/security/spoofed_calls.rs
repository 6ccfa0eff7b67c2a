//! Spoofed calls on a trunk that authenticates by IP address only.
//!
//! A spoofed call holds a channel while it rings, or until its ACK times out, although the carrier never sent it. Calls
//! with an overdue ACK may therefore occupy only part of the channels, which leaves the rest for real calls. If
//! answered calls on the trunk have recently gone without an ACK, this limit applies to every call still awaiting one.
//! As long as all ACKs arrive promptly, every call counts normally.

use strowger_model::call::AckProof;
use strowger_model::ids::{TenantKey, TrunkName};
use strowger_model::limits;

use crate::Engine;

impl Engine {
    /// Marks a trunk as suspect if the call's node reports possible spoofing.
    pub(crate) fn flag_spoofed_calls(&mut self, trunk: &TenantKey<TrunkName>, ack: AckProof) {
        let until = self.state.meta.now.plus(limits::SPOOFING_SUSPICION_MS);
        if ack == AckProof::Suspect {
            self.trunk_row_mut(trunk).suspect_until = until;
        }
    }
}
