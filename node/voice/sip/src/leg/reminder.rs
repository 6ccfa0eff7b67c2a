//! Our answer to a caller's INVITE, repeated long after its ACK. A caller that is still there acknowledges it again
//! (RFC 3261 §13.2.2.4), and nobody notices: neither the phone shows it, nor does it confuse a machine that follows a
//! script, as any new request would.
//!
//! Some phones acknowledge only for half a minute after the first answer, so silence proves nothing. Over connections no
//! answer is repeated, and a peer that expects OPTIONS is asked by that.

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
    /// It was repeated, and no ACK has come since.
    is_open: bool,
}

impl OkProbe {
    /// Keeps a 2xx with this CSeq; `None` if it is not to be repeated to this peer.
    pub(super) fn for_dialog(dialog: &Dialog, cseq: u32, ok: Bytes) -> Option<Self> {
        let is_wanted = dialog.flow.protocol == Protocol::Udp && !dialog.peer_options;
        is_wanted.then_some(Self { cseq, ok, is_open: false })
    }
}

impl LegMachine {
    pub(super) fn can_probe_with_ok(&self) -> bool {
        self.phase == Phase::Up && self.answering.is_none() && self.reminder.is_some()
    }

    pub(super) fn probe_with_ok(&mut self, core: &EndpointCore) -> Result<(), LegError> {
        if !self.can_probe_with_ok() {
            return Err(LegError::WrongState);
        }
        let flow = self.dialog.flow;
        if let Some(reminder) = &mut self.reminder {
            reminder.is_open = true;
            core.transmit(&flow, &reminder.ok);
        }
        Ok(())
    }

    /// An ACK has come for which no answer waits.
    pub(super) fn on_repeated_ack(&mut self, cseq: u32) {
        let reminder = self.reminder.as_mut();
        let open = reminder.filter(|one| one.is_open && one.cseq == cseq);
        if let Some(reminder) = open {
            reminder.is_open = false;
            self.emit(LegEvent::Reacknowledged);
        }
    }
}
