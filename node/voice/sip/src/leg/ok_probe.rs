//! Liveness probe that resends our 200 to an INVITE long after its ACK. A live caller acknowledges it again (RFC 3261
//! §13.2.2.4). Unlike a new request, this is invisible on the phone and does not confuse a scripted UA.
//!
//! Some phones only acknowledge for half a minute after the first 200, so silence proves nothing. The probe is not used
//! on reliable transports, or for peers that support OPTIONS.

use bytes::Bytes;

use super::machine::{LegMachine, Phase};
use super::{LegError, LegEvent};
use crate::dialog::Dialog;
use crate::endpoint::EndpointCore;
use crate::transport::Protocol;

/// Our last 2xx that the peer has acknowledged.
pub(super) struct OkProbe {
    cseq: u32,
    ok: Bytes,
    /// A probe was sent and not yet acknowledged.
    awaits_ack: bool,
}

impl OkProbe {
    /// Stores a 2xx with this CSeq; `None` if this peer is not probed this way.
    pub(super) fn for_dialog(dialog: &Dialog, cseq: u32, ok: Bytes) -> Option<Self> {
        let is_eligible = dialog.flow.protocol == Protocol::Udp && !dialog.peer_supports_options;
        is_eligible.then_some(Self { cseq, ok, awaits_ack: false })
    }
}

impl LegMachine {
    pub(super) fn can_probe_with_ok(&self) -> bool {
        self.phase == Phase::Up && self.uas_invite.is_none() && self.ok_probe.is_some()
    }

    pub(super) fn probe_with_ok(&mut self, core: &EndpointCore) -> Result<(), LegError> {
        if !self.can_probe_with_ok() {
            return Err(LegError::WrongState);
        }
        let flow = self.dialog.flow;
        if let Some(probe) = &mut self.ok_probe {
            probe.awaits_ack = true;
            core.transmit(&flow, &probe.ok);
        }
        Ok(())
    }

    /// Handles an ACK that matches no pending 2xx.
    pub(super) fn on_repeated_ack(&mut self, cseq: u32) {
        let probe = self.ok_probe.as_mut();
        let pending = probe.filter(|probe| probe.awaits_ack && probe.cseq == cseq);
        if let Some(probe) = pending {
            probe.awaits_ack = false;
            self.emit(LegEvent::Reacknowledged);
        }
    }
}
