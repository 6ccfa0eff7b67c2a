//! The state of guests (unauthenticated callers), and of callers authenticated only by source address.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::{CallRow, Cause, LegRow};
use crate::ids::LegId;
use crate::limits;
use crate::time::TimeMs;

/// Whether a guest has shown any sign of being a real endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Stranger")]
pub enum GuestState {
    /// No RTP, DTMF or RTCP report has been received.
    Silent,
    /// RTP, DTMF or an RTCP report has been received.
    #[serde(rename = "Heard")]
    Active,
}

/// Whether a caller must be verified by the ACK of our answer. Trunks and static devices are identified by source
/// address, which can be spoofed over UDP, but a spoofer never receives our answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AckProof {
    /// The caller has stronger authentication, or none at all.
    #[default]
    #[serde(rename = "Unneeded")]
    NotRequired,
    /// The ACK is required.
    #[serde(rename = "Awaited")]
    Required,
    /// The ACK is required, and recent answers on this trunk went unacknowledged.
    #[serde(rename = "Doubted")]
    Suspect,
}

impl Cause {
    /// A guest sent no media, and no agent was available for it (Q.850: recovery on timer expiry).
    pub const GUEST_TIMEOUT: Self = Self::new(480, 102);
    /// A guest's source address has reached its limit of concurrent calls (Q.850: resource unavailable).
    pub const GUEST_CALL_LIMIT: Self = Self::new(503, 47);
}

impl CallRow {
    /// The leg of a queued guest from whom nothing has been received. A transferred party never qualifies, having been
    /// connected before.
    pub fn silent_guest_leg(&self) -> Option<LegId> {
        let is_silent = self.guest == Some(GuestState::Silent) && self.transfers.is_empty();
        let is_queued = self.queue_entry.is_some() && !self.is_over();
        let caller = self.caller().filter(|_| is_silent && is_queued);
        caller.map(|caller| caller.id)
    }

    /// True while the caller's address may still be spoofed. The owner ends a leg that gets no ACK, so an answer that
    /// is old enough was acknowledged.
    pub fn lacks_ack(&self, now: TimeMs) -> bool {
        let is_verified = self.ack == AckProof::NotRequired || !self.transfers.is_empty();
        let caller = self.caller().filter(|caller| !is_verified && caller.is_live());
        caller.is_some_and(|caller| {
            let answered_at = caller.answered_at;
            answered_at.is_none_or(|at| now.since(at) < limits::ACK_ASSUMED_MS)
        })
    }

    /// True while the call waits only for an overdue ACK.
    pub fn is_ack_late(&self, now: TimeMs) -> bool {
        let caller = self.caller().filter(|_| self.leg_awaiting_ack().is_some());
        let answered_at = caller.and_then(|caller| caller.answered_at);
        answered_at.is_some_and(|at| now.since(at) >= limits::ACK_LATE_MS)
    }

    /// True while a guest from this source address is on the call.
    pub fn has_guest_from(&self, source: IpAddr) -> bool {
        // Compare the source first: every call is checked whenever a guest calls.
        self.source == Some(source) && !self.is_over() && self.caller().is_some_and(LegRow::is_live)
    }
}
