//! Agent-first callbacks: the agent is rung before there is a caller. Once the agent answers, the customer is dialled,
//! and the two are bridged as soon as the customer answers.
//!
//! Invariants: the customer is dialled only after the agent has answered, in the same commit. An unanswered offer does
//! not count as an attempt and leaves no CDR. An attempt that fails before the customer answers does not count against
//! the agent.

use strowger_model::acd::callback::CallbackState;
use strowger_model::acd::dispatch::AgentSearch;
use strowger_model::call::stage::{CallbackOffer, Stage};
use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition, LegRole, LegRow, ObservedLegState};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, LegId, TenantKey};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::statistics::counters::StatsEvent;

use crate::Engine;
use crate::acd::offer::{is_device_failure, rejection_cause};
use crate::call::stages::StageHandler;

impl StageHandler for CallbackOffer {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        if leg.role == LegRole::Agent(self.agent.clone()) {
            engine.callback_agent_answered(call, leg.id, &self.agent);
        } else {
            engine.mark_ending(call, leg.id, Cause::ANSWERED_ELSEWHERE);
        }
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        if leg.role == LegRole::Agent(self.agent.clone()) {
            engine.offered_leg_ended(call, &self.agent, leg.cause.unwrap_or(Cause::CANCELLED));
        }
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.callback_offer_missed(call, &self.agent);
        }
    }
}

impl Engine {
    /// Offers an agent-first callback by ringing all of the agent's phones.
    pub(crate) fn offer_callback(&mut self, origin: CallId, search: &AgentSearch, agent: &AgentId) {
        let now = self.state.meta.now;
        let Some(row) = self.state.callbacks.get(&origin).cloned() else {
            return;
        };
        let key = (row.tenant.clone(), agent.clone());
        let queue = (row.tenant.clone(), row.queue.clone());
        let targets = self.agent_targets(&key);
        let Some(anchor) = self.pick_source_address().filter(|_| !targets.is_empty() || self.has_external_phone(&key))
        else {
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
        self.state.batch.dirty_customers.called_back.push(id);
        let first = self.add_agent_legs(id, &key, targets);
        if let Some(row) = self.state.callbacks.get_mut(&origin) {
            row.state = CallbackState::Offered { call: id, agent: agent.clone() };
        }
        let Some(first) = first else {
            self.requeue_callback(id);
            // No leg was added, so no observation will arrive to close the call.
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

    /// Handles the agent's answer: plays the customer's voicemail, if any, then dials the customer.
    pub(crate) fn callback_agent_answered(&mut self, id: CallId, leg: LegId, agent: &AgentId) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let (Some(origin), Some(index)) = (call.callback, call.legs.iter().position(|candidate| candidate.id == leg))
        else {
            return;
        };
        // The agent's leg goes first until the customer answers and takes that slot.
        let agent_leg = call.legs.remove(index);
        call.legs.insert(0, agent_leg);
        for call_leg in &mut call.legs {
            call_leg.desired = match call_leg.observed {
                _ if call_leg.id == leg => DesiredLegState::Answer,
                ObservedLegState::Ended => call_leg.desired,
                _ => DesiredLegState::End(Cause::ANSWERED_ELSEWHERE),
            };
        }
        let row = self.state.callbacks.get(&origin);
        let message = row.and_then(|row| self.unplayed_voicemail(row).or(row.message));
        // The voicemail may have been deleted in the meantime.
        match message.filter(|message| self.voicemail(*message).is_some()) {
            Some(message) => self.start_voicemail_preview(id, agent, message),
            None if self.end_barred_callback(id) => {}
            None => self.dial_for_agent(id, leg, agent),
        }
    }

    /// Handles the end of one offered leg. The agent's other phones keep ringing.
    fn offered_leg_ended(&mut self, id: CallId, agent: &AgentId, cause: Cause) {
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

    /// Handles a missed callback offer like any other: the agent is skipped, and the callback keeps its position for
    /// the next agent.
    pub(crate) fn callback_offer_missed(&mut self, id: CallId, agent: &AgentId) {
        let origin = self.state.calls.get(&id).and_then(|call| call.callback);
        let Some(row) = origin.and_then(|origin| self.state.callbacks.get(&origin)) else {
            return;
        };
        let queue = (row.tenant.clone(), row.queue.clone());
        let key: TenantKey<AgentId> = (row.tenant.clone(), agent.clone());
        let missed_max = self.queue_spec(&queue).map_or(0, |spec| spec.missed_max);
        self.skip_agent_for_callback(row.id, agent);
        self.count_queue(&queue.0, &queue.1, StatsEvent::Missed);
        self.count_agent(&key, StatsEvent::Missed);
        self.attach_stats_event(id, Some(&queue.1), Some(agent), StatsEvent::Missed);
        let fields =
            [("agent", Value::from(agent.as_str())), ("callback", origin.map(|origin| origin.to_string()).into())];
        self.event("call.missed", id, fields);
        self.count_missed(&key, missed_max);
        self.requeue_callback(id);
    }

    /// Cancels a callback's offer; the callback keeps its queue position.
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
