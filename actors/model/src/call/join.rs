//! How legs are identified and relabelled when they move to another call.

use serde::{Deserialize, Serialize};

use crate::call::{CallRow, LegRole, LegRow};
use crate::ids::{CallId, LegId};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherLeg {
    pub call: CallId,
    pub leg: LegId,
}

impl OtherLeg {
    /// A consultation dialog that has ended or never existed. A transfer to it fails with 481.
    pub const UNKNOWN: Self = Self { call: CallId(0), leg: LegId(0) };
}

/// Decides which of two legs moves when their calls are joined: the one with the lower value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MovePreference {
    /// A called party.
    Preferred,
    /// A caller. The call record belongs to this party, so the leg moves only if the other one cannot.
    IfNeeded,
    /// The customer of a queue or campaign call. Moving this leg would separate it from its queue or campaign
    /// attribution.
    LastResort,
    /// An agent, whose talk time belongs to the call's queue, or a guest.
    Never,
}

impl CallRow {
    pub fn move_preference(&self, leg: &LegRow) -> MovePreference {
        match &leg.role {
            LegRole::Extension(_) | LegRole::Trunk(..) => MovePreference::Preferred,
            LegRole::Caller if self.from.is_authenticated() => MovePreference::IfNeeded,
            LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => MovePreference::Never,
        }
    }

    /// The role that a leg takes in the call to which it moves.
    pub fn role_after_move(&self, leg: &LegRow) -> LegRole {
        let from = &self.from;
        match (&leg.role, &from.extension, &from.trunk) {
            (LegRole::Caller, Some(extension), _) => LegRole::Extension(extension.clone()),
            (LegRole::Caller, None, Some(trunk)) => LegRole::Trunk(trunk.clone(), from.number.clone()),
            (role, ..) => role.clone(),
        }
    }
}
