//! The caller waits in a queue. Agents are chosen after each command (`assign`); an offer rings at
//! the agent's phones meanwhile, and the caller keeps the place until an agent has answered.
//!
//! A caller enters a queue by its number, from another queue, or as a customer called back.

use crate::acd::agent::AgentActivity;
use crate::acd::rules::offer::rejection_cause;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stages::{StageHandler, unanswered_ending};
use crate::call::{
    CallRow, Cause, DesiredLegState, Disposition, ExitCause, LegRole, LegRow, QueueEntry,
};
use crate::call_state::CallState;
use crate::ids::{AgentId, CallId, LegId};
use crate::ivr::speech::DtmfDigit;
use crate::limits;
use crate::operations::event::Value;
use crate::site::Target;
use crate::state::{Deadline, State};
use crate::statistics::tally::Fact;

/// The caller waits; the row's visit says where, and which agents are being rung.
pub(crate) struct Waiting;

impl StageHandler for Waiting {
    fn state(&self, call: &CallRow) -> CallState {
        let visit = call.visit.as_ref();
        if visit.is_some_and(|visit| !visit.offers.is_empty()) {
            CallState::Offered
        } else {
            CallState::Queued
        }
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        if call.is_caller_leg(leg) {
            waiting_audio(call, observed)
        } else {
            Audio::Silence
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    fn on_answer(&self, state: &mut State, call: CallId, leg: &LegRow) {
        match &leg.role {
            LegRole::Agent(agent) if state.is_offered_to(call, agent) => {
                state.agent_answered(call, leg.id, agent.clone());
            }
            _ => state.mark_ending(call, leg.id, Cause::ELSEWHERE),
        }
    }

    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(unanswered_ending(cause))
    }

    fn on_leg_ended(&self, state: &mut State, call: CallId, leg: &LegRow) {
        if let LegRole::Agent(agent) = &leg.role
            && (leg.external.is_some() || !matches!(leg.want, DesiredLegState::End(_)))
        {
            state.agent_declined(call, agent, leg.cause.unwrap_or(Cause::CANCELLED));
        }
    }

    /// An offer is missed, a passed-over agent may be asked again, more agents may serve, the wait for
    /// one agent is over, or a silent stranger is to be looked at.
    fn on_deadline(&self, state: &mut State, call: CallId) {
        let now = state.meta.now;
        state.offers_due(call);
        if let Some(visit) = state.queue_entry_mut(call) {
            visit.meant_until = visit.meant_until.filter(|until| *until > now);
            visit.route_until.take_if(|until| *until <= now);
            for passed in &mut visit.passed_over {
                passed.until = passed.until.filter(|until| *until > now);
            }
        }
        state.advance_rule_steps(call);
        state.batch.silent.push(call);
    }

    fn on_dtmf(&self, state: &mut State, call: CallId, key: DtmfDigit) {
        state.key_pressed(call, key);
    }
}

/// The audio for a waiting caller: the greeting, then the queue's audio.
pub(crate) fn waiting_audio(row: &CallRow, observed: &CallObserved) -> Audio {
    match (row.greeting, &row.visit) {
        (Some(greeting), _) if !observed.greeted => Audio::Prompt(greeting),
        (_, Some(visit)) => queue_audio(row, visit, observed),
        (_, None) => Audio::Silence,
    }
}

/// A queue's audio for a caller: an advert that the caller asked for, an announcement, or music. A queue without
/// music is silent until an agent rings, except for a transferred caller.
fn queue_audio(row: &CallRow, visit: &QueueEntry, observed: &CallObserved) -> Audio {
    match (visit.advert, observed.say) {
        (Some(advert), _) if observed.adverts < visit.adverts => Audio::Advert(advert),
        (_, Some((language, announcement))) => Audio::Say(language, announcement),
        _ => match visit.music {
            Some(music) => Audio::Music(music),
            None if !row.transfers.is_empty() => row.hold_audio(),
            None if visit.offers.is_empty() => Audio::Silence,
            None => Audio::Ringing,
        },
    }
}

impl State {
    /// An agent to whom the caller was offered has answered.
    fn agent_answered(&mut self, id: CallId, leg: LegId, agent: AgentId) {
        let announcement = self
            .queue_and_position(id)
            .and_then(|(queue, _)| self.whisper_announcement(&queue));
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        call.agent = Some(agent.clone());
        call.announcement = announcement;
        if let Some(visit) = &mut call.visit {
            visit.offers.clear();
        }
        let key = (call.tenant.clone(), agent);
        if let Some(row) = self.agents.get_mut(&key) {
            row.activity = AgentActivity::Talking(id);
        }
        if announcement.is_none() {
            self.commit_queue_answer(id);
        }
        // The callback that the caller may have asked for in an earlier call is not needed any
        // more.
        self.supersede_callback(id);
        self.bridge(id, leg);
    }

    /// A phone of an agent does not take the caller. It speaks for itself only: the others ring on.
    fn agent_declined(&mut self, id: CallId, agent: &AgentId, cause: Cause) {
        let offered = self.is_offered_to(id, agent);
        let call = self.calls.get(&id).filter(|_| offered).cloned();
        let Some(call) = call.filter(|call| !Self::is_ringing_agent(call, agent)) else {
            return;
        };
        let key = (call.tenant.clone(), agent.clone());
        self.end_offer(id, agent);
        self.offer_rejected(&call, &key, rejection_cause(&call, agent, cause));
    }

    /// True while a waiting caller is offered to this agent.
    fn is_offered_to(&self, id: CallId, agent: &AgentId) -> bool {
        let visit = self.calls.get(&id).and_then(|call| call.visit.as_ref());
        visit.is_some_and(|visit| visit.offer_to(agent).is_some())
    }

    /// A caller may have waited as long as the queue allows.
    pub(crate) fn wait_due(&mut self, id: CallId) {
        let Some((queue, _)) = self.queue_and_position(id) else {
            return;
        };
        let Some((most_ms, target)) = self
            .queue_treatment(&queue)
            .and_then(|c| c.max_wait.clone())
        else {
            return;
        };
        let now = self.meta.now;
        let visit = self.calls.get(&id).and_then(|call| call.visit.as_ref());
        let Some(due) = visit.map(|visit| visit.entered_at.plus(most_ms)) else {
            return;
        };
        if due > now {
            // The deadline was set for an earlier queue: the caller entered this one later.
            return self.set_deadline(due, Deadline::Wait(id));
        }
        if self.has_level(3)
            && let Target::Outside(to) = &target
            && self.staffed_agents(&queue) != Some(0)
            && self.is_route_unavailable(id, to)
        {
            // The overflow would drop a caller whom an agent can still answer.
            return self.set_deadline(now.plus(limits::OVERFLOW_RETRY_MS), Deadline::Wait(id));
        }
        self.overflow_call(id, &target, ExitCause::MaxWait);
    }

    /// The caller pressed a key. Only a waiting caller's keys mean something.
    fn key_pressed(&mut self, id: CallId, key: DtmfDigit) {
        let Some((queue, _)) = self.queue_and_position(id) else {
            return;
        };
        let Some(treatment) = self.queue_treatment(&queue).cloned() else {
            return;
        };
        let callback = treatment.callback.filter(|rule| !rule.messages_only);
        if treatment.advert.is_some_and(|(own, _)| own == key) {
            let visit = self.calls.get(&id).and_then(|call| call.visit.as_ref());
            if visit.is_none_or(|visit| visit.adverts >= limits::ADVERTS_PER_VISIT) {
                return;
            }
            if let Some(visit) = self.queue_entry_mut(id) {
                visit.adverts += 1;
            }
            self.count_queue(&queue.0, &queue.1, Fact::Advert);
            self.event(
                "call.advert",
                id,
                [("queue", Value::from(queue.1.as_str()))],
            );
        } else if callback.is_some_and(|rule| rule.key == key) {
            self.request_callback(id);
        } else if let Some((_, target)) = treatment.exit.filter(|(own, _)| *own == key) {
            self.overflow_call(id, &target, ExitCause::Key);
        }
    }
}
