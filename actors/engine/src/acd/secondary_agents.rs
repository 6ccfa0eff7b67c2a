//! Secondary agents (receivers): agents who are connected to a queue or campaign call without becoming its assigned
//! agent, because they join a conference or are busy with another call. They are credited with an answer and talk time,
//! and get wrap-up, like an agent who takes the call over (see `agent_transfer`).

use strowger_model::acd::agent::AgentActivity;
use strowger_model::call::{LegRole, LegRow};
use strowger_model::ids::{AgentId, CallId, LegId, TenantKey};
use strowger_model::pbx::transfer::ReceivingAgent;
use strowger_model::statistics::counters::StatsEvent;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    /// Attributes a call to the agent signed in at this leg, if the leg is now connected to the customer.
    pub(crate) fn add_receiver(&mut self, id: CallId, leg: LegId) -> Option<()> {
        let call = self.state.calls.get(&id).filter(|_| self.has_level(3))?;
        let row = call.leg(leg).filter(|row| !call.is_queue_caller(row))?;
        let is_new = call.receivers.iter().all(|receiver| receiver.leg != leg);
        if !is_new
            || !call.peers(leg).any(|peer| call.is_acd_customer(peer))
            || !matches!(row.role, LegRole::Extension(_))
        {
            return None;
        }
        let key = (call.tenant.clone(), self.agent_of_leg(call, row)?);
        let receiver = ReceivingAgent {
            agent: key.1.clone(),
            leg,
            queue: call.attribution().inbound_queues().next().cloned(),
            since: self.state.meta.now,
        };
        self.state.calls.get_mut(&id)?.receivers.push(receiver);
        self.count_received(id, &key);
        Some(())
    }

    /// Counts an answered call for the agent but not for the queue, which has already counted the call's first answer.
    pub(crate) fn count_received(&mut self, id: CallId, key: &TenantKey<AgentId>) {
        if let Some(agent) = self.state.agents.get_mut(key) {
            agent.calls += 1;
            agent.missed = 0;
        }
        let event = StatsEvent::Answered { wait_ms: 0, in_target: true };
        self.count_agent(key, event);
        self.attach_stats_event(id, None, Some(&key.1), event);
    }

    /// Removes the receiver at this leg, if there is one, and counts the talk time up to `until`.
    pub(crate) fn remove_receiver(&mut self, id: CallId, leg: LegId, until: TimeMs) -> Option<ReceivingAgent> {
        let index = self.state.calls.get(&id)?.receivers.iter().position(|receiver| receiver.leg == leg)?;
        let call = self.state.calls.get_mut(&id)?;
        let receiver = call.receivers.remove(index);
        let key = (call.tenant.clone(), receiver.agent.clone());
        let talk_ms = call.talk_ended_at.unwrap_or(until).min(until).since(receiver.since);
        if let Some(agent) = self.state.agents.get_mut(&key) {
            agent.talk_ms += talk_ms;
        }
        let event = StatsEvent::TalkTime { talk_ms, hold_ms: 0 };
        self.count_agent(&key, event);
        self.attach_stats_event(id, None, Some(&key.1), event);
        Some(receiver)
    }

    /// Finishes an agent's handling of a leg that no queue offered.
    pub(crate) fn finish_extension_leg(&mut self, id: CallId, leg: &LegRow) {
        match self.remove_receiver(id, leg.id, leg.ended_at.unwrap_or(self.state.meta.now)) {
            Some(receiver) => _ = self.wrap_up_receiver(id, &receiver),
            None => {
                // A campaign agent may be wrapping up a transfer that came in on the second line.
                let call = self.state.calls.get(&id).filter(|call| {
                    let was_answered = call.answered_at.is_some() || !call.transfers.is_empty();
                    self.has_level(3) && leg.role == LegRole::Caller && was_answered
                });
                let key = call.and_then(|call| Some((call.tenant.clone(), call.task.as_ref()?.agent.clone())));
                if let Some(key) = key {
                    self.interrupt_wrap_up(&key, id);
                }
                self.direct_call_ended(id, leg);
            }
        }
    }

    /// True if an agent is on a campaign call other than `id`. The agent's activity does not show this, because it
    /// stays `Idle` during campaign calls.
    pub(crate) fn has_other_campaign_call(&self, key: &TenantKey<AgentId>, id: CallId) -> bool {
        let station = self.state.agent_extension_key(key);
        let calls = station.and_then(|station| self.state.extension_calls.get(&station));
        let others = calls.into_iter().flatten().filter(|other| **other != id);
        others.filter_map(|other| self.state.calls.get(other)?.task.as_ref()).any(|task| task.agent == key.1)
    }

    /// Ends an agent's current wrap-up, if any, because wrap-up for call `id` is starting.
    fn interrupt_wrap_up(&mut self, key: &TenantKey<AgentId>, id: CallId) -> Option<()> {
        if !matches!(self.state.agents.get(key)?.activity, AgentActivity::WrapUp(_)) {
            return None;
        }
        self.count_agent_time(key);
        let agent = self.state.agents.get_mut(key)?;
        agent.activity = AgentActivity::Idle;
        agent.desktop.last.take_if(|previous| previous.call == id);
        let previous = agent.desktop.last.as_ref().map(|previous| previous.call);
        self.state.batch.external_crm.wrapped_up.extend(previous);
        self.record_missing_outcome(key);
        Some(())
    }

    fn wrap_up_receiver(&mut self, id: CallId, receiver: &ReceivingAgent) -> Option<()> {
        let call = self.state.calls.get(&id)?;
        let (key, queue) = ((call.tenant.clone(), receiver.agent.clone()), receiver.queue.as_ref());
        let mut last = self.build_last_call(&key, call, (queue, self.wrap_up_ms(&key, call, queue)));
        self.interrupt_wrap_up(&key, id);
        let agent = self.state.agents.get_mut(&key)?;
        if agent.activity == AgentActivity::Idle {
            self.begin_wrap_up(&key, last);
        } else {
            // The other call is still in progress, so the outcome is optional.
            last.awaits_outcome = false;
            agent.desktop.last = Some(last);
            self.mark_fields_pending(&key);
            self.mark_draft_pending(&key);
        }
        Some(())
    }
}
