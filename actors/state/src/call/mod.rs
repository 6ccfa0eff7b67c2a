//! Call control: queries of the state.

mod alerting;
pub mod connected_party;
pub mod ends;
pub mod parties;

use strowger_model::call::{CallRow, DesiredLegState, LegRole, LegRow, LegTarget};
use strowger_model::ids::{CallId, LegId};
use strowger_model::site::FailoverMode;

use crate::State;

impl State {
    /// The call that has this leg now.
    pub fn call_of_leg(&self, leg: LegId) -> Option<&CallRow> {
        let joined = self.joined_call(leg).and_then(|call| self.calls.get(&call));
        joined.or_else(|| self.calls.values().find(|call| call.leg(leg).is_some()))
    }

    /// True while a phone still rings for the call in which it was asked before the party of this
    /// call was passed on. Many phones take no second call then, but a phone that talks there does.
    pub fn rings_in_consult(&self, call: &CallRow, target: &LegTarget) -> bool {
        let consult = call.transfers.last().and_then(|last| last.consult);
        let consult = consult.and_then(|consult| self.calls.get(&consult));
        let rung = consult.into_iter().flat_map(|consult| &consult.legs);
        let mut rung = rung
            .filter(|leg| leg.is_live() && leg.want != DesiredLegState::Answer)
            .filter_map(|leg| leg.target.as_ref());
        rung.any(|own| own.uri == target.uri)
    }

    /// True for the leg of an extension or agent that another party would wait for.
    pub fn can_recover_leg(&self, call: &CallRow, leg: &LegRow) -> bool {
        let is_phone = match leg.role {
            LegRole::Caller => call.from.extension.is_some(),
            LegRole::Extension(_) | LegRole::Agent(_) => true,
            LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
        };
        let is_other_party =
            |other: &LegRow| other.id != leg.id && other.is_established() && !other.is_monitor();
        let mode = self.site(&call.tenant).map(|site| site.takeover);
        self.has_level(3)
            && mode == Some(FailoverMode::Reinvite)
            && is_phone
            && leg.is_established()
            && call.stage.view().redials_lost_legs()
            && call.legs.iter().any(is_other_party)
    }

    /// The call that a leg has joined; `None` for a leg that is where it began.
    pub fn joined_call(&self, leg: LegId) -> Option<CallId> {
        self.joined.get(&leg).copied()
    }

    /// True when the far end of a leg is in another call too. It may be about to connect the other
    /// parties, so the end of this leg says nothing about theirs before it is committed.
    pub fn is_in_other_call(&self, call: &CallRow, leg: LegId) -> bool {
        let party = call.leg(leg).map(|leg| self.party_at(call, leg));
        let extension = party.and_then(|party| party.extension);
        extension.is_some_and(|extension| {
            self.has_other_call(&(call.tenant.clone(), extension), Some(call.id))
        })
    }
}
