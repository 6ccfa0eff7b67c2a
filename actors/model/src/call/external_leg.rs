//! External legs: PSTN numbers that ring as Follow Me destinations, ring group members or agents.
//!
//! With answer confirmation, such a leg counts as ringing until its user presses 1. Its 200 sets `connected_at`, which
//! billing reads; only the confirmation sets `answered_at`.

use serde::{Deserialize, Serialize};

use crate::call::{DesiredLegState, LegRole, LegRow, ObservedLegState};
use crate::ids::LegId;
use crate::ivr::announcement::{DtmfDigit, Language};
use crate::time::TimeMs;

pub const ACCEPT: char = '1';
const DECLINE: char = '2';

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalLeg {
    /// The dial string, with the route's prefix.
    pub to: String,
    /// The language of the confirmation prompt; `None` if the answer alone takes the call.
    pub confirm: Option<Language>,
    /// The trunk and number of an agent's leg, whose own role names the agent.
    pub trunk_role: Option<LegRole>,
    /// The first attempt, if this one is a trunk failover.
    pub first: Option<LegId>,
    /// When the carrier answered a leg that needs confirmation.
    pub connected_at: Option<TimeMs>,
}

impl LegRow {
    /// The role used for signalling, channel counting and billing. For an agent on an external number, this is the
    /// trunk role.
    pub fn transport_role(&self) -> &LegRole {
        self.external.as_ref().and_then(|external| external.trunk_role.as_ref()).unwrap_or(&self.role)
    }

    /// When the far end answered, with or without confirmation. Carriers charge from then on.
    pub fn connected_at(&self) -> Option<TimeMs> {
        self.external.as_ref().and_then(|external| external.connected_at).or(self.answered_at)
    }

    /// True if it needs answer confirmation, and has not got it.
    pub fn is_unconfirmed(&self) -> bool {
        self.answered_at.is_none() && self.external.as_ref().is_some_and(|external| external.confirm.is_some())
    }

    /// True while its user is asked to accept the call.
    pub fn is_confirming(&self) -> bool {
        self.is_unconfirmed() && self.observed == ObservedLegState::Answered && self.desired == DesiredLegState::Alert
    }

    pub fn is_confirmation_digit(&self, digit: DtmfDigit) -> bool {
        self.is_confirming() && [ACCEPT, DECLINE].contains(&digit.as_char())
    }

    /// The first attempt of an external leg's trunk failover, which may be the leg itself.
    pub fn first_attempt(&self) -> Option<LegId> {
        Some(self.external.as_ref()?.first.unwrap_or(self.id))
    }

    /// True for a trunk leg to a third party, rather than to a user's external phone.
    pub fn is_external_party(&self) -> bool {
        matches!(self.role, LegRole::Trunk(..)) && self.external.is_none()
    }
}
