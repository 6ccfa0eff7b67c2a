//! Finds an agent for the callee of an overdial call. It runs before the ACD, because a callee cannot wait.

use strowger_model::call::stage::{AwaitingAgent, Stage};
use strowger_model::call::{CallRow, LegRole};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, CampaignName, TenantKey};
use strowger_model::limits;
use strowger_model::outbound::compliance::PredictiveCallStatus;
use strowger_model::outbound::task::{TaskState, read_task};
use strowger_model::ports::Rows;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    pub(crate) fn start_agent_search(&mut self, id: CallId) {
        let callee = self.state.calls.get(&id).and_then(CallRow::callee);
        if let Some(answered_at) = callee.and_then(|leg| leg.answered_at) {
            self.start_agent_search_at(id, answered_at);
        }
    }

    /// Like `start_agent_search`, with the wait for an agent measured from `since`.
    pub(crate) fn start_agent_search_at(&mut self, id: CallId, since: TimeMs) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::Connecting(AwaitingAgent { since, auto_answer: false });
        let ring_ms = self.state.meta.now.since(call.started_at);
        if let Some(key) = call.campaign_key() {
            let dialer = &mut self.campaign_row_mut(&key).dialer;
            dialer.profile.add_ring(ring_ms, true);
            dialer.waiting.push(id);
        }
        self.set_pacing_result(id, PredictiveCallStatus::Waiting);
        // This is earlier than the abandon deadline, to leave time for the commits that start the message.
        self.state.set_deadline(since.plus(limits::CONNECT_MS), Deadline::Call(id));
    }

    /// Rings an agent for each waiting callee who has none, and records the agents who have answered.
    pub(crate) fn match_callees(&mut self, rows: &mut dyn Rows) {
        for id in std::mem::take(&mut self.state.batch.tasks.connected) {
            self.record_task_agent(rows, id);
        }
        let waiting = self
            .state
            .campaigns
            .iter()
            .flat_map(|(key, row)| row.dialer.waiting.iter().map(move |id| (key.clone(), *id)));
        let waiting: Vec<(TenantKey<CampaignName>, CallId)> = waiting.collect();
        for (key, id) in waiting {
            if self.state.calls.get(&id).is_some_and(CallRow::is_connecting) {
                self.ring_for_callee(&key, id);
            } else {
                self.campaign_row_mut(&key).dialer.waiting.retain(|other| *other != id);
            }
        }
    }

    fn ring_for_callee(&mut self, key: &TenantKey<CampaignName>, id: CallId) -> Option<()> {
        let call = self.state.calls.get(&id).filter(|call| call.needs_agent())?;
        let Stage::Connecting(AwaitingAgent { since, .. }) = call.stage else {
            return None;
        };
        // An agent who is rung this late could not answer in time.
        if self.state.meta.now.since(since) + limits::CONNECT_REMAINING_MIN_MS > limits::CONNECT_MS {
            return None;
        }
        let ready = self.campaign_agents(key).filter(|(agent, row)| row.answers_promptly && self.is_ready_now(agent));
        let reachable = ready.filter_map(|(_, row)| {
            let station = (key.0.clone(), row.extension.clone()?);
            let targets = self.extension_targets(&station);
            (!targets.is_empty()).then_some((row, station.1, targets))
        });
        let (row, extension, targets) = reachable.min_by_key(|(row, ..)| row.idle_since)?;
        if call.legs.len() + targets.len() > limits::LEGS_PER_CALL {
            return None;
        }
        let agent = row.id.clone();
        let auto_answer = self.site(&key.0)?.agents.get(&agent)?.auto_answer && !row.signed_in_by_supervisor;
        let call = self.state.calls.get_mut(&id)?;
        call.stage = Stage::Connecting(AwaitingAgent { since, auto_answer });
        call.task.as_mut()?.agent = agent;
        for target in targets {
            self.add_leg(id, LegRole::Extension(extension.clone()), target);
        }
        Some(())
    }

    fn record_task_agent(&mut self, rows: &mut dyn Rows, id: CallId) -> Option<()> {
        let call = self.state.calls.get(&id)?;
        let call_task = call.task.as_ref()?;
        let before = read_task(rows, &call.tenant, call_task.id)?;
        let mut task = before.clone();
        task.attempt_mut(id)?.agent = call_task.agent.clone();
        if let TaskState::Dialling { agent, .. } = &mut task.state {
            agent.clone_from(&call_task.agent);
        }
        self.task_event("task.connected", &task, Some(id));
        self.write_task(rows, Some(&before), task);
        Some(())
    }
}
