//! A callback rings at an agent: an offer without a caller. Then the customer is dialled while the
//! agent listens, and the customer's answer joins both at once.
//!
//! Invariants: the customer is dialled only after the agent's answer, in the commit of that
//! answer; an offer that is not taken is no attempt and leaves no record; whatever becomes of
//! an attempt before the customer's answer is not counted against the agent.

use strowger_model::acd::callback::CallbackState;
use strowger_model::acd::dispatch::AgentSearch;
use strowger_model::call::stage::{CallbackOffer, Stage};
use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition, LegRole, LegRow, ObservedLegState};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, LegId, TenantKey};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::statistics::tally::Fact;

use crate::Engine;
use crate::acd::offer::{is_device_failure, rejection_cause};
use crate::call::stages::StageHandler;

impl StageHandler for CallbackOffer {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        if leg.role == LegRole::Agent(self.agent.clone()) {
            engine.callback_agent_answered(call, leg.id, &self.agent);
        } else {
            engine.mark_ending(call, leg.id, Cause::ELSEWHERE);
        }
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        if leg.role == LegRole::Agent(self.agent.clone()) {
            engine.asked_leg_ended(call, &self.agent, leg.cause.unwrap_or(Cause::CANCELLED));
        }
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.callback_offer_missed(call, &self.agent);
        }
    }
}

impl Engine {
    /// An agent is free for a callback whose customer is dialled after the agent: rings
    /// every phone of the agent.
    pub(crate) fn offer_callback(&mut self, origin: CallId, search: &AgentSearch, agent: &AgentId) {
        let now = self.state.meta.now;
        let Some(row) = self.state.callbacks.get(&origin).cloned() else {
            return;
        };
        let key = (row.tenant.clone(), agent.clone());
        let queue = (row.tenant.clone(), row.queue.clone());
        let targets = self.agent_targets(&key);
        let Some(anchor) = self.pick_anchor().filter(|_| !targets.is_empty() || self.has_outside_phone(&key)) else {
            return self.back_off_callback(origin);
        };
        let id = CallId(self.mint_id());
        let explanation = self.explain_callback(&row, id, search, agent);
        let spec = self.queue_spec(&queue);
        let ring_ms = spec.map_or(limits::EXTENSION_RING_MS, |spec| spec.ring_ms);
        let site = self.site(&row.tenant);
        let music = site.and_then(|site| site.hold_music(Some(&row.queue)));
        let client = site.and_then(|site| site.client_of_queue(&row.queue));
        let client = client.cloned();
        let until = now.plus(ring_ms);
        let stage = Stage::Offering(CallbackOffer { agent: agent.clone(), until });
        let mut call = CallRow::for_callback(&row, id, anchor, now, stage);
        (call.hold_music, call.client) = (music, client);
        self.state.calls.insert(call);
        self.admit_callback_call(id, &row);
        self.state.batch.touched.called_back.push(id);
        let first = self.add_agent_legs(id, &key, targets);
        if let Some(row) = self.state.callbacks.get_mut(&origin) {
            row.state = CallbackState::Offered { call: id, agent: agent.clone() };
        }
        let Some(first) = first else {
            self.requeue_callback(id);
            return self.finish_clearing(id);
        };
        self.record_offer(id, &key, &queue.1, first);
        self.index_callback(origin);
        self.state.set_deadline(until, Deadline::Call(id));
        let fields = [("agent", Value::from(agent.as_str())), ("callback", origin.to_string().into())];
        self.event("call.offered", id, fields);
        if let Some(mut explanation) = explanation {
            explanation.leg = first;
            self.state.batch.explanations.push(explanation);
        }
    }

    /// The agent has answered, and hears the message of the customer if there is one. Then the customer is
    /// dialled.
    pub(crate) fn callback_agent_answered(&mut self, id: CallId, leg: LegId, agent: &AgentId) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let (Some(origin), Some(place)) = (call.callback, call.legs.iter().position(|one| one.id == leg)) else {
            return;
        };
        // The agent's leg takes the first place, which the customer's leg gets with the answer.
        let near = call.legs.remove(place);
        call.legs.insert(0, near);
        for one in &mut call.legs {
            one.want = match one.seen {
                _ if one.id == leg => DesiredLegState::Answer,
                ObservedLegState::Ended => one.want,
                _ => DesiredLegState::End(Cause::ELSEWHERE),
            };
        }
        let row = self.state.callbacks.get(&origin);
        let message = row.and_then(|row| self.unheard_voicemail(row).or(row.message));
        // It may have been deleted since.
        match message.filter(|message| self.voicemail(*message).is_some()) {
            Some(message) => self.start_voicemail_preview(id, agent, message),
            None if self.end_barred_callback(id) => {}
            None => self.dial_for_agent(id, leg, agent),
        }
    }

    /// A leg to a phone of the agent has ended. The other phones ring on.
    fn asked_leg_ended(&mut self, id: CallId, agent: &AgentId, cause: Cause) {
        let call = self.state.calls.get(&id);
        let Some(call) = call.filter(|call| !Self::has_live_agent_leg(call, agent)) else {
            return;
        };
        let cause = rejection_cause(call, agent, cause);
        if is_device_failure(cause) {
            let key = (call.tenant.clone(), agent.clone());
            self.phone_failed(&key, cause);
            self.requeue_callback(id);
        } else {
            self.callback_offer_missed(id, agent);
        }
    }

    /// An offer of a callback is missed as any other: the agent is passed over for it, and
    /// it is offered to the next one at its place.
    pub(crate) fn callback_offer_missed(&mut self, id: CallId, agent: &AgentId) {
        let origin = self.state.calls.get(&id).and_then(|call| call.callback);
        let Some(row) = origin.and_then(|origin| self.state.callbacks.get(&origin)) else {
            return;
        };
        let queue = (row.tenant.clone(), row.queue.clone());
        let key: TenantKey<AgentId> = (row.tenant.clone(), agent.clone());
        let max = self.queue_spec(&queue).map_or(0, |spec| spec.missed_max);
        self.skip_agent_for_callback(row.id, agent);
        self.count_queue(&queue.0, &queue.1, Fact::Missed);
        self.count_agent(&key, Fact::Missed);
        self.attach_fact(id, Some(&queue.1), Some(agent), Fact::Missed);
        let fields =
            [("agent", Value::from(agent.as_str())), ("callback", origin.map(|origin| origin.to_string()).into())];
        self.event("call.missed", id, fields);
        self.count_missed(&key, max);
        self.requeue_callback(id);
    }

    /// Takes the offer of a callback back; the callback waits on at its place.
    pub(crate) fn requeue_callback(&mut self, id: CallId) {
        let origin = self.state.calls.get(&id).and_then(|call| call.callback);
        let row = origin.and_then(|origin| self.state.callbacks.get_mut(&origin));
        if let Some(row) = row
            && matches!(&row.state, CallbackState::Offered { call, .. } if *call == id)
        {
            row.state = CallbackState::Waiting;
            let origin = row.id;
            self.index_callback(origin);
        }
        self.clear_call(id, (Disposition::NoAnswer, Cause::NO_ANSWER));
        self.end_legs(id, Cause::NO_ANSWER, LegRow::is_live);
    }
}
