//! A parked party gets music on hold until its slot is dialled. On timeout, the parker is recalled.

use strowger_model::call::stage::Parked;
use strowger_model::call::{Cause, Disposition, LegRole, LegRow};
use strowger_model::ids::CallId;

use crate::Engine;
use crate::call::stages::{StageHandler, unanswered_ending};

impl StageHandler for Parked {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        match leg.role {
            LegRole::Extension(_) | LegRole::Trunk(..) => engine.bridge(call, leg.id),
            LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => {
                engine.mark_ending(call, leg.id, Cause::ANSWERED_ELSEWHERE);
            }
        }
    }

    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(unanswered_ending(cause))
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        if let Some(announcement) = self.announcement.filter(|announcement| announcement.leg == leg.id) {
            engine.finish_slot_announcement(call);
            engine.call_parker(call, &self.slot, announcement);
        }
    }

    fn on_playback_finished(&self, engine: &mut Engine, call: CallId) {
        if self.announcement.is_some() {
            engine.finish_slot_announcement(call);
        }
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.announcement.is_some_and(|announcement| announcement.until <= engine.state.meta.now) {
            engine.finish_slot_announcement(call);
        }
        if self.until <= engine.state.meta.now {
            engine.recall_parked(call, &self.slot);
        }
    }
}
