//! The callee of a surplus call has answered, and waits for an agent's phone to answer.
//!
//! The agent then becomes the caller, so that transfers, recording, wrap-up and statistics see a progressive call.

use super::abandoned::ABANDONED;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Connecting, Stage};
use crate::call::stages::Step;
use crate::call::{CallRow, Caller, Cause, Desired, Disposition, LegRole, LegRow};
use crate::call_state::CallState;
use crate::ids::{AgentId, CallId};
use crate::limits;
use crate::outbound::compliance::Fate;
use crate::pbx::rules::forward::rings;
use crate::state::State;

impl CallRow {
    /// True while the callee of a surplus call waits for an agent.
    pub fn is_connecting(&self) -> bool {
        matches!(self.stage, Stage::Connecting(_))
    }

    /// True if no agent's phone rings for that callee.
    pub(crate) fn seeks_agent(&self) -> bool {
        self.is_connecting() && !self.legs.iter().any(rings)
    }
}

impl Step for Connecting {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Dialling
    }

    fn audio(&self, _call: &CallRow, _leg: &LegRow, _observed: &CallObserved) -> Audio {
        Audio::Silence
    }

    fn survives_takeover(&self, _call: &CallRow) -> bool {
        true
    }

    fn answered(&self, state: &mut State, call: CallId, leg: &LegRow) {
        // The tick of the deadline may be late.
        if state.meta.now.since(self.since) >= limits::ABANDON_MS {
            return self.due(state, call);
        }
        state.connect_agent(call, leg);
    }

    fn caller_left(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        Some(ABANDONED)
    }

    fn left(&self, state: &mut State, call: CallId, leg: &LegRow) {
        let is_refusal = leg.want == Desired::Alert && matches!(leg.role, LegRole::Extension(_));
        if is_refusal && state.calls.get(&call).is_some_and(CallRow::seeks_agent) {
            state.task_untaken(call);
            state.withdraw_agent(call);
        }
    }

    fn due(&self, state: &mut State, call: CallId) {
        let now = state.meta.now;
        if now.since(self.since) < limits::CONNECT_MS {
            return;
        }
        let is_slow =
            |leg: &LegRow| rings(leg) && now.since(leg.started_at) > limits::PROMPT_ANSWER_MS;
        if state
            .calls
            .get(&call)
            .is_some_and(|row| row.legs.iter().any(is_slow))
        {
            state.task_untaken(call);
        }
        state.withdraw_agent(call);
        if now.since(self.since) < limits::ABANDON_MS {
            state.set_fate(call, Fate::Abandoned);
        }
        state.play_abandon_message(call);
    }
}

impl State {
    fn connect_agent(&mut self, id: CallId, own: &LegRow) -> Option<()> {
        let LegRole::Extension(extension) = &own.role else {
            return None;
        };
        let call = self.calls.get_mut(&id)?;
        let (callee, key) = (call.callee()?.id, call.campaign_key()?);
        call.from = Caller::at_extension(extension.clone());
        call.placed_by = call.task.as_ref().map(|task| task.agent.clone());
        call.leg_mut(own.id)?.role = LegRole::Caller;
        call.legs.sort_by_key(|leg| leg.id != own.id);
        self.campaign_row(&key).dialer.surplus.remove(&id);
        self.batch.tasks.connected.push(id);
        self.set_fate(id, Fate::Connected);
        self.charge(id);
        self.task_taken(id);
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
            .filter(|leg| leg.is_live() && leg.want == Desired::Alert)
        {
            leg.want = Desired::End(Cause::CANCELLED);
        }
        if let Some(task) = &mut call.task {
            task.agent = AgentId::from("");
        }
    }
}
