//! The callee of a surplus call has answered, and waits for an agent's phone to answer.
//!
//! The agent then becomes the caller, so that transfers, recording, wrap-up and statistics see a progressive call.

use super::abandoned::ABANDONED;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{AwaitingAgent, Stage};
use crate::call::stages::StageHandler;
use crate::call::{CallRow, Caller, Cause, DesiredLegState, Disposition, LegRole, LegRow};
use crate::call_state::CallState;
use crate::ids::{AgentId, CallId};
use crate::limits;
use crate::outbound::compliance::PredictiveCallStatus;
use crate::pbx::rules::forward::is_ringing_leg;
use crate::state::State;

impl CallRow {
    /// True while the callee of a surplus call waits for an agent.
    pub fn is_connecting(&self) -> bool {
        matches!(self.stage, Stage::Connecting(_))
    }

    /// True if no agent's phone rings for that callee.
    pub(crate) fn needs_agent(&self) -> bool {
        self.is_connecting() && !self.legs.iter().any(is_ringing_leg)
    }
}

impl StageHandler for AwaitingAgent {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Dialling
    }

    fn audio(&self, _call: &CallRow, _leg: &LegRow, _observed: &CallObserved) -> Audio {
        Audio::Silence
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    fn on_answer(&self, state: &mut State, call: CallId, leg: &LegRow) {
        // The tick of the deadline may be late.
        if state.meta.now.since(self.since) >= limits::ABANDON_MS {
            return self.on_deadline(state, call);
        }
        state.connect_agent(call, leg);
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        Some(ABANDONED)
    }

    fn on_leg_ended(&self, state: &mut State, call: CallId, leg: &LegRow) {
        let is_refusal =
            leg.want == DesiredLegState::Alert && matches!(leg.role, LegRole::Extension(_));
        if is_refusal && state.calls.get(&call).is_some_and(CallRow::needs_agent) {
            state.task_offer_missed(call);
            state.withdraw_agent(call);
        }
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        let now = state.meta.now;
        if now.since(self.since) < limits::CONNECT_MS {
            return;
        }
        let is_slow = |leg: &LegRow| {
            is_ringing_leg(leg) && now.since(leg.started_at) > limits::PROMPT_ANSWER_MS
        };
        if state
            .calls
            .get(&call)
            .is_some_and(|row| row.legs.iter().any(is_slow))
        {
            state.task_offer_missed(call);
        }
        state.withdraw_agent(call);
        if now.since(self.since) < limits::ABANDON_MS && !state.has_level(3) {
            state.set_pacing_result(call, PredictiveCallStatus::Abandoned);
        }
        state.play_abandon_message(call, self.since);
    }
}

impl State {
    fn connect_agent(&mut self, id: CallId, own: &LegRow) -> Option<()> {
        let LegRole::Extension(extension) = &own.role else {
            return None;
        };
        let call = self.calls.get_mut(&id)?;
        let (callee, key) = (call.callee()?.id, call.campaign_key()?);
        call.from = Caller::from_extension(extension.clone());
        call.placed_by = call.task.as_ref().map(|task| task.agent.clone());
        call.leg_mut(own.id)?.role = LegRole::Caller;
        call.legs.sort_by_key(|leg| leg.id != own.id);
        self.campaign_row_mut(&key).dialer.surplus.remove(&id);
        self.batch.tasks.connected.push(id);
        self.set_pacing_result(id, PredictiveCallStatus::Connected);
        self.track_outbound_call(id);
        self.task_offer_answered(id);
        self.bridge(id, callee);
        Some(())
    }

    /// Stops ringing the agent, who no longer belongs to the call.
    fn withdraw_agent(&mut self, id: CallId) {
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        for leg in call
            .legs
            .iter_mut()
            .filter(|leg| leg.is_live() && leg.want == DesiredLegState::Alert)
        {
            leg.want = DesiredLegState::End(Cause::CANCELLED);
        }
        if let Some(task) = &mut call.task {
            task.agent = AgentId::from("");
        }
    }
}
