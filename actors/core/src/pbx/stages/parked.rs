//! A party hears music at a parking place, until somebody dials that place. After a while it
//! comes back to the one that parked it.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Parked, Stage};
use crate::call::stages::{StageHandler, unanswered_ending};
use crate::call::{CallRow, Cause, Disposition, LegRole, LegRow, ObservedLegState};
use crate::call_state::CallState;
use crate::ids::CallId;
use crate::state::State;
use crate::time::TimeMs;

impl Stage {
    /// A party waits at a parking place, until then at most.
    pub(crate) fn parked(place: String, until: TimeMs) -> Self {
        Self::Parked(Parked { place, until })
    }
}

impl StageHandler for Parked {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Parked
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        if call.is_caller_leg(leg) {
            call.hold_audio()
        } else {
            Audio::Silence
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    fn on_answer(&self, state: &mut State, call: CallId, leg: &LegRow) {
        match leg.role {
            LegRole::Extension(_) | LegRole::Trunk(..) => state.bridge(call, leg.id),
            LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => {
                state.mark_ending(call, leg.id, Cause::ELSEWHERE);
            }
        }
    }

    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(unanswered_ending(cause))
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        if self.until <= state.meta.now {
            state.recall_parked(call, &self.place);
        }
    }
}

impl CallRow {
    /// The parking place at which a party of this call waits.
    pub fn parked_slot(&self) -> Option<&str> {
        match &self.stage {
            Stage::Parked(parked) => Some(&parked.place),
            _ => None,
        }
    }

    /// Forgets the phones that rang in vain, so that the row does not grow without bound.
    pub(crate) fn prune_unanswered_legs(&mut self) {
        let mut is_first = true;
        self.legs.retain(|leg| {
            let rang_in_vain = leg.seen == ObservedLegState::Ended && leg.connected_at().is_none();
            std::mem::take(&mut is_first) || !rang_in_vain
        });
    }
}
