//! [`CallRow`] methods and causes for PBX features.

use crate::call::{CallRow, Cause, DesiredLegState, LegRow};
use crate::limits;
use crate::pbx::transfer::Transfer;

/// True for a phone that rings, or is about to.
pub fn is_ringing_leg(leg: &LegRow) -> bool {
    leg.target.is_some() && leg.is_live() && leg.desired == DesiredLegState::Alert
}

impl Cause {
    /// A phone redirected the call to an unroutable number (Q.850: unallocated number).
    pub const NOT_FORWARDED: Self = Self::new(480, 1);

    /// No call is ringing or parked at the target (Q.850: no call suspended).
    pub const NO_CALL_TO_PICK_UP: Self = Self::new(480, 85);
    /// The parking slot is occupied (Q.850: call identity in use).
    pub const SLOT_OCCUPIED: Self = Self::new(486, 84);
    /// The parker has reached the limit of parked calls (Q.850: resource unavailable).
    pub const TOO_MANY_PARKED: Self = Self::new(486, 47);
}

impl CallRow {
    /// Stores the outcome of a REFER from a conference room participant, so that it can be reported in a NOTIFY. A room
    /// accepts any number of REFERs, so a full list evicts its oldest entry that has no handling period.
    pub fn record_room_refer(&mut self, transfer: Transfer) {
        if self.transfers.len() + 1 >= limits::TRANSFERS_PER_CALL
            && let Some(oldest) = self.transfers.iter().position(|transfer| transfer.period.is_none())
        {
            self.transfers.remove(oldest);
        }
        self.transfers.push(transfer);
    }
}
