//! Paging and intercom: its audio and call state.

use std::collections::BTreeSet;

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::Paging;
use crate::call::stages::StageView;
use crate::call::{CallRow, ConfirmationTone, LegRow};
use crate::call_state::CallState;

impl StageView for Paging {
    fn state(&self, call: &CallRow) -> CallState {
        if call.answered_at.is_some() { CallState::Announcing } else { CallState::Ringing }
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        let Some(pager) = call.caller().filter(|pager| pager.answered_at.is_some()) else {
            return Audio::Silence;
        };
        if observed.legs.get(&leg.id).is_none_or(|observed_leg| observed_leg.last_conference_tone == 0) {
            return Audio::ConferenceTone(ConfirmationTone::Success, 1);
        }
        // The pager's mix is empty, which keeps RTP flowing to that phone.
        let source = (leg.id != pager.id && !pager.held).then_some(pager.id);
        Audio::Mix(BTreeSet::from_iter(source))
    }

    fn redials_lost_legs(&self) -> bool {
        false
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}
