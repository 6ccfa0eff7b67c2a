//! Callers who have proved nothing, or nothing but an address, as the row of their call knows them.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::{CallRow, Cause, LegRow};
use crate::ids::LegId;
use crate::limits;
use crate::time::TimeMs;

/// Whether anything has come yet from a caller who has proved nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Stranger")]
pub enum GuestState {
    /// Neither sound nor a key, nor a report about our sound.
    Silent,
    /// Something has.
    Heard,
}

/// Whether the ACK of our answer has to prove that a caller is there. Over UDP anybody can forge the source address of
/// an INVITE, by which trunks and fixed devices are known. A forger never gets our answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AckProof {
    /// No: the caller is known by more than that, or by nothing.
    #[default]
    Unneeded,
    /// It has to.
    Awaited,
    /// It has to, and answers to calls over this trunk have lately had none.
    Doubted,
}

impl Cause {
    /// Nothing has come from a caller who has proved nothing, and no agent was left over (Q.850: recovery on timer
    /// expiry).
    pub const UNHEARD: Self = Self::new(480, 102);
    /// The source of a caller who has proved nothing has as many live calls as it may (Q.850: resource
    /// unavailable).
    pub const STRANGERS: Self = Self::new(503, 47);
}

impl CallRow {
    /// The leg of a silent stranger: a caller who has come to a queue, has proved nothing, and from whom nothing
    /// has come yet. A party that was passed on has talked with somebody before.
    pub fn silent_guest_leg(&self) -> Option<LegId> {
        let is_silent = self.stranger == Some(GuestState::Silent) && self.transfers.is_empty();
        let is_served = self.visit.is_some() && !self.is_over();
        let first = self.caller().filter(|_| is_silent && is_served);
        first.map(|first| first.id)
    }

    /// True while a caller may be nobody but a forged address. The owner of the call ends a leg without ACK, so that an
    /// answer of some age has one.
    pub fn lacks_ack(&self, now: TimeMs) -> bool {
        let is_known = self.ack == AckProof::Unneeded || !self.transfers.is_empty();
        let first = self.caller().filter(|first| !is_known && first.is_live());
        first.is_some_and(|first| {
            let answered_at = first.answered_at;
            answered_at.is_none_or(|at| now.since(at) < limits::ACK_MS)
        })
    }

    /// True while a caller waits for nothing but the ACK, which should have come by now.
    pub fn is_ack_late(&self, now: TimeMs) -> bool {
        let first = self.caller().filter(|_| self.leg_awaiting_ack().is_some());
        let answered_at = first.and_then(|first| first.answered_at);
        answered_at.is_some_and(|at| now.since(at) >= limits::ACK_LATE_MS)
    }

    /// True while a caller is in the call who has proved nothing and has come from this source.
    pub fn has_guest_from(&self, source: IpAddr) -> bool {
        // Most calls differ in this: all are asked when a stranger calls.
        self.source == Some(source) && !self.is_over() && self.caller().is_some_and(LegRow::is_live)
    }
}
