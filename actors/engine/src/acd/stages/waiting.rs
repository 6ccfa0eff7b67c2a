//! The queue waiting stage. Agents are selected after each command (`assign`); while an offer rings, the caller keeps
//! their position until an agent answers.
//!
//! A caller enters a queue by dialling its number, from another queue, or through a callback.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::acd::stages::waiting::Waiting;
use strowger_model::call::{Cause, DesiredLegState, Disposition, ExitCause, LegRole, LegRow};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, LegId};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::site::Target;
use strowger_model::statistics::counters::StatsEvent;

use crate::Engine;
use crate::acd::offer::rejection_cause;
use crate::call::stages::{StageHandler, unanswered_ending};

impl StageHandler for Waiting {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        match &leg.role {
            // The offer may have timed out or been cancelled while this answer was in flight.
            LegRole::Agent(agent) if engine.is_offered_to(call, agent) => {
                engine.agent_answered(call, leg.id, agent.clone());
            }
            _ => engine.mark_ending(call, leg.id, Cause::ANSWERED_ELSEWHERE),
        }
    }

    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(unanswered_ending(cause))
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        // A leg that we ended ourselves does not count as a rejection. External legs are the exception, because we also
        // end them when the answer confirmation is declined or missing.
        if let LegRole::Agent(agent) = &leg.role
            && (leg.external.is_some() || !matches!(leg.desired, DesiredLegState::End(_)))
        {
            engine.agent_declined(call, agent, leg.cause.unwrap_or(Cause::CANCELLED));
        }
    }

    /// Handles offer timeouts, expiry of agent skips and reservations, skill relaxation, and silent guest polls.
    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        let now = engine.state.meta.now;
        engine.on_offer_deadline(call);
        if let Some(queue_entry) = engine.queue_entry_mut(call) {
            queue_entry.reserved_until = queue_entry.reserved_until.filter(|until| *until > now);
            queue_entry.route_until.take_if(|until| *until <= now);
            for skipped in &mut queue_entry.skipped_agents {
                skipped.until = skipped.until.filter(|until| *until > now);
            }
        }
        engine.advance_skill_relaxation(call);
        // Deferred until the other callers are assigned, because silent guests get only spare agents.
        engine.state.batch.silent_guest_checks.push(call);
    }

    fn on_dtmf(&self, engine: &mut Engine, call: CallId, digit: DtmfDigit) {
        engine.handle_queue_dtmf(call, digit);
    }
}

impl Engine {
    fn agent_answered(&mut self, id: CallId, leg: LegId, agent: AgentId) {
        let announcement = self.queue_and_position(id).and_then(|(queue, _)| self.whisper_announcement(&queue));
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.agent = Some(agent.clone());
        call.announcement = announcement;
        if let Some(queue_entry) = &mut call.queue_entry {
            queue_entry.offers.clear();
        }
        let key = (call.tenant.clone(), agent);
        if let Some(row) = self.state.agents.get_mut(&key) {
            row.activity = AgentActivity::Talking(id);
        }
        // With a whisper announcement, the caller keeps their position until it ends, in case the agent hangs up.
        if announcement.is_none() {
            self.commit_queue_answer(id);
        }
        // Any callback that the caller requested in an earlier call is no longer needed.
        self.supersede_callback(id);
        self.bridge(id, leg);
    }

    /// Handles a rejection by one of an agent's phones. The others keep ringing.
    fn agent_declined(&mut self, id: CallId, agent: &AgentId, cause: Cause) {
        let offered = self.is_offered_to(id, agent);
        let call = self.state.calls.get(&id).filter(|_| offered).cloned();
        let Some(call) = call.filter(|call| !Self::is_ringing_agent(call, agent)) else {
            return;
        };
        let key = (call.tenant.clone(), agent.clone());
        self.end_offer(id, agent);
        self.offer_rejected(&call, &key, rejection_cause(&call, agent, cause));
    }

    fn is_offered_to(&self, id: CallId, agent: &AgentId) -> bool {
        let queue_entry = self.state.calls.queue_entry(id);
        queue_entry.is_some_and(|queue_entry| queue_entry.offer_to(agent).is_some())
    }

    pub(crate) fn on_wait_deadline(&mut self, id: CallId) {
        let Some((queue, _)) = self.queue_and_position(id) else {
            return;
        };
        let Some((max_ms, target)) = self.queue_treatment(&queue).and_then(|treatment| treatment.max_wait.clone())
        else {
            return;
        };
        let now = self.state.meta.now;
        let queue_entry = self.state.calls.queue_entry(id);
        let Some(due) = queue_entry.map(|queue_entry| queue_entry.entered_at.plus(max_ms)) else {
            return;
        };
        if due > now {
            // The deadline was set for an earlier queue: the caller entered this one later.
            return self.state.set_deadline(due, Deadline::Wait(id));
        }
        if self.has_level(3)
            && let Target::External(to) = &target
            && self.staffed_agents(&queue) != Some(0)
            && self.is_route_unavailable(id, to)
        {
            // The overflow target is unreachable, so keep the caller in the queue, where an agent can still answer.
            return self.state.set_deadline(now.plus(limits::OVERFLOW_RETRY_MS), Deadline::Wait(id));
        }
        self.overflow_call(id, &target, ExitCause::MaxWait);
    }

    /// Handles a DTMF digit; ignored unless the caller is waiting.
    fn handle_queue_dtmf(&mut self, id: CallId, digit: DtmfDigit) {
        let Some((queue, _)) = self.queue_and_position(id) else {
            return;
        };
        let Some(treatment) = self.queue_treatment(&queue).cloned() else {
            return;
        };
        let callback = treatment.callback.filter(|rule| !rule.messages_only);
        if treatment.advert.is_some_and(|(configured, _)| configured == digit) {
            let queue_entry = self.state.calls.queue_entry(id);
            if queue_entry.is_none_or(|queue_entry| queue_entry.adverts >= limits::ADVERTS_PER_QUEUE_ENTRY) {
                return;
            }
            if let Some(queue_entry) = self.queue_entry_mut(id) {
                queue_entry.adverts += 1;
            }
            self.count_queue(&queue.0, &queue.1, StatsEvent::AdvertRequested);
            self.event("call.advert", id, [("queue", Value::from(queue.1.as_str()))]);
        } else if callback.is_some_and(|rule| rule.key == digit) {
            self.request_callback(id);
        } else if let Some((_, target)) = treatment.exit.filter(|(configured, _)| *configured == digit) {
            self.overflow_call(id, &target, ExitCause::ExitDigit);
        }
    }
}
