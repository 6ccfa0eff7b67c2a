//! The bridged stage: the caller is connected to the leg that answered.
//!
//! A whisper announcement may be played to the agent before media is connected. Until then the caller keeps their queue
//! position: if the agent hangs up, the caller keeps waiting as if unanswered, and is offered to the next agent. The
//! call counts as answered once media is connected, or if the caller hangs up first; the wait time is measured up to
//! the agent's answer.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::call::stage::{Bridged, Stage};
use strowger_model::call::{Cause, Disposition, LegRole, LegRow};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, LegId};
use strowger_model::operations::event::Value;

use super::{StageHandler, unanswered_ending};
use crate::Engine;

impl StageHandler for Bridged {
    /// The call ends in the same way, whichever party hangs up.
    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        engine.bridged_leg_ended(call, leg);
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        engine.on_hold_deadline(call);
    }
}

impl Engine {
    /// Handles the end of a leg while the call is bridged or the whisper announcement is playing.
    pub(crate) fn bridged_leg_ended(&mut self, id: CallId, leg: &LegRow) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        if call.whisper_leg() == Some(leg.id) && call.caller().is_some_and(LegRow::is_live) {
            self.agent_left_early(id, leg);
        } else if call.connected_legs().any(|connected| connected.id == leg.id) {
            self.bridge_ended(id, leg);
        }
    }

    /// One leg of a bridge has ended. The call ends, unless the other party gets a recall, a requeue, failure
    /// treatment or a survey.
    fn bridge_ended(&mut self, id: CallId, leg: &LegRow) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let never_answered = leg.role == LegRole::Caller && leg.answered_at.is_none();
        let ending = if never_answered && call.queue_entry.is_none() {
            // The caller's leg was never established: the caller hung up, or could not be answered, while the callee's
            // answer was in flight.
            call.answered_at = None;
            unanswered_ending(leg.cause.unwrap_or(Cause::CANCELLED))
        } else {
            (Disposition::Answered, Cause::NORMAL)
        };
        let ended_at = leg.ended_at.unwrap_or_default();
        call.talk_ended_at = call.answered_at.map(|answered| ended_at.max(answered));
        let continues = self.reroute_orphaned_peer(id, leg).is_some()
            || self.transferor_left(id, leg.id)
            || self.requeue_after_phone_loss(id, leg)
            || self.play_party_loss_treatment(id, leg).is_some()
            || self.try_start_survey(id, leg);
        if !continues {
            self.clear_call(id, ending);
        }
    }

    pub(crate) fn whisper_finished(&mut self, id: CallId, leg: LegId) {
        let call = self.state.calls.get(&id);
        if call.is_some_and(|call| call.whisper_leg() == Some(leg)) {
            self.commit_queue_answer(id);
        }
    }

    /// Requeues the caller at the same position when the agent's leg ends during the whisper announcement, for any
    /// reason.
    fn agent_left_early(&mut self, id: CallId, leg: &LegRow) {
        let LegRole::Agent(agent) = &leg.role else {
            return;
        };
        let cause = leg.cause.unwrap_or(Cause::CANCELLED);
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::Waiting;
        (call.agent, call.announcement) = (None, None);
        (call.answered_at, call.talk_ended_at) = (None, None);
        (call.held_since, call.held_ms) = (None, 0);
        let key = (call.tenant.clone(), agent.clone());
        // The agent's other legs may not have ended yet.
        if let Some(row) = self.state.agents.get_mut(&key) {
            row.activity = AgentActivity::Offered(id);
        }
        self.event("call.requeued", id, [("agent", Value::from(agent.as_str()))]);
        if let Some(call) = self.state.calls.get(&id).cloned() {
            self.offer_rejected(&call, &key, cause);
        }
        // These deadlines were ignored while the call was bridged.
        self.state.set_deadline(now, Deadline::Wait(id));
        self.advance_skill_relaxation(id);
        self.arm_guest_media_timer(id);
    }
}
