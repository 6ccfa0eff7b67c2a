//! Unanswered calls placed by agents. The desktop shows the cause, since the phone may not.
//!
//! Invariant: no number is stored here. The desktop already knows which number was dialled.

use strowger_model::call::{Cause, Disposition, LegRole, LegRow};
use strowger_model::desktop::session::UnansweredCall;
use strowger_model::ids::{CallId, LegId};
use strowger_state::State;

use crate::Engine;

impl Engine {
    /// Reports the cause to the calling agent if a call is about to end unanswered.
    pub(crate) fn report_unanswered_call(&mut self, id: CallId, ending: (Disposition, Cause)) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let ending = call.ending.unwrap_or(ending);
        let is_unanswered = match ending.0 {
            // `REMOVED` means that the call was ended manually.
            Disposition::Rejected => ending.1 != Cause::REMOVED,
            Disposition::Busy | Disposition::NoAnswer | Disposition::Failed => true,
            Disposition::Answered
            | Disposition::Abandoned
            | Disposition::Overflowed
            | Disposition::CallbackTaken
            | Disposition::SelfService
            | Disposition::NodeLost => false,
        };
        // In a callback, the agent answers first and waits while the customer is dialled.
        let is_calling_leg = |leg: &&LegRow| match &leg.role {
            LegRole::Caller => leg.is_live() && call.callback.is_none(),
            LegRole::Agent(_) => leg.answered_at.is_some() && call.callback.is_some(),
            LegRole::Extension(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
        };
        let was_connected = call.answered_at.is_some() || !call.transfers.is_empty();
        let leg = call.legs.iter().find(is_calling_leg).map(|leg| leg.id);
        if let Some(leg) = leg.filter(|_| is_unanswered && !was_connected) {
            self.report_unanswered_leg(id, leg, ending.1);
        }
    }

    pub(crate) fn report_unanswered_leg(&mut self, id: CallId, leg: LegId, cause: Cause) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let key = call.leg(leg).and_then(|leg| match &leg.role {
            LegRole::Agent(agent) => Some((call.tenant.clone(), agent.clone())),
            LegRole::Caller | LegRole::Extension(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => {
                self.agent_at(&State::station_of(call, &leg.role)?)
            }
        });
        let at = self.state.meta.now;
        if let Some(agent) = key.and_then(|key| self.state.agents.get_mut_untracked(&key)) {
            agent.desktop.unanswered = Some(UnansweredCall { call: id, cause, at });
        }
    }
}
