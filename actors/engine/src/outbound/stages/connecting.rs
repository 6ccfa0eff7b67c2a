//! The callee of an overdial call has answered, and waits for an agent's phone to answer.
//!
//! The agent then becomes the caller, so that transfers, recording, wrap-up and statistics treat it as a progressive
//! call.

use strowger_model::call::stage::AwaitingAgent;
use strowger_model::call::{CallRow, Caller, Cause, DesiredLegState, Disposition, LegRole, LegRow};
use strowger_model::ids::{AgentId, CallId};
use strowger_model::limits;
use strowger_model::outbound::compliance::PredictiveCallStatus;
use strowger_model::pbx::calls::is_ringing_leg;

use super::abandoned::ABANDONED;
use crate::Engine;
use crate::call::stages::StageHandler;

impl StageHandler for AwaitingAgent {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        // The deadline's tick may arrive late.
        if engine.state.meta.now.since(self.since) >= limits::ABANDON_MS {
            return self.on_deadline(engine, call);
        }
        engine.connect_agent(call, leg);
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        Some(ABANDONED)
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        let is_declined = leg.desired == DesiredLegState::Alert && matches!(leg.role, LegRole::Extension(_));
        if is_declined && engine.state.calls.get(&call).is_some_and(CallRow::needs_agent) {
            engine.task_offer_missed(call);
            engine.withdraw_agent(call);
        }
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        let now = engine.state.meta.now;
        if now.since(self.since) < limits::CONNECT_MS {
            return;
        }
        // An agent who was rung only just before the deadline has not missed the call.
        let is_slow = |leg: &LegRow| is_ringing_leg(leg) && now.since(leg.started_at) > limits::FAST_ANSWER_MS;
        if engine.state.calls.get(&call).is_some_and(|row| row.legs.iter().any(is_slow)) {
            engine.task_offer_missed(call);
        }
        engine.withdraw_agent(call);
        // From feature level 3, the message counts only once its playback is reported.
        if now.since(self.since) < limits::ABANDON_MS && !engine.has_level(3) {
            engine.set_pacing_result(call, PredictiveCallStatus::Abandoned);
        }
        engine.play_abandon_message(call, self.since);
    }
}

impl Engine {
    fn connect_agent(&mut self, id: CallId, agent_leg: &LegRow) -> Option<()> {
        let LegRole::Extension(extension) = &agent_leg.role else {
            return None;
        };
        let call = self.state.calls.get_mut(&id)?;
        let (callee, key) = (call.callee()?.id, call.campaign_key()?);
        call.from = Caller::from_extension(extension.clone());
        call.placed_by = call.task.as_ref().map(|task| task.agent.clone());
        call.leg_mut(agent_leg.id)?.role = LegRole::Caller;
        // The first leg is the caller's.
        call.legs.sort_by_key(|leg| leg.id != agent_leg.id);
        self.campaign_row_mut(&key).dialer.overdial.remove(&id);
        self.state.batch.tasks.connected.push(id);
        self.set_pacing_result(id, PredictiveCallStatus::Connected);
        self.track_outbound_call(id);
        self.task_offer_answered(id);
        self.bridge(id, callee);
        Some(())
    }

    /// Stops ringing the agent, who no longer belongs to the call.
    fn withdraw_agent(&mut self, id: CallId) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        for leg in call.legs.iter_mut().filter(|leg| leg.is_live() && leg.desired == DesiredLegState::Alert) {
            leg.desired = DesiredLegState::End(Cause::CANCELLED);
        }
        if let Some(task) = &mut call.task {
            task.agent = AgentId::from("");
        }
    }
}
