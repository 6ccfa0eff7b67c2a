//! Dials the customer of a callback.
//!
//! Meanwhile, an agent is either reserved for the call, or was rung first and is already on the line. Each attempt is
//! committed to the log before it starts, and a callback has at most one in progress, so no customer is dialled twice.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::acd::callback::{CallbackRow, CallbackState};
use strowger_model::call::stage::{CallbackDial, Stage};
use strowger_model::call::{
    CallRow, Cause, DesiredLegState, Disposition, LegRole, LegRow, ObservedLegState, QueueEntry,
};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, LegId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::statistics::counters::StatsEvent;
use strowger_state::statistics::QueueContact;

use crate::Engine;
use crate::call::stages::StageHandler;
use crate::trunk::channels::DialOutError;

impl StageHandler for CallbackDial {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        match leg.role {
            LegRole::Extension(_) | LegRole::Trunk(..) => {
                engine.customer_answered(call, leg.id, self.agent_leg);
            }
            LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => {
                engine.mark_ending(call, leg.id, Cause::ANSWERED_ELSEWHERE);
            }
        }
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        match leg.role {
            LegRole::Extension(_) | LegRole::Trunk(..) => engine.attempt_failed(call, leg),
            // The agent hung up before the customer answered.
            LegRole::Agent(_) if self.agent_leg == Some(leg.id) => {
                engine.clear_call(call, (Disposition::Abandoned, Cause::CANCELLED));
            }
            LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => {}
        }
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.end_or_recall(call, (Disposition::NoAnswer, Cause::NO_ANSWER));
        }
    }

    fn on_no_response(&self, engine: &mut Engine, call: CallId, leg: LegId) {
        engine.attempt_timed_out(call, leg);
    }
}

impl Engine {
    /// Dials the customer and reserves the agent.
    pub(crate) fn begin_callback_attempt(&mut self, origin: CallId, agent: &AgentId) {
        let now = self.state.meta.now;
        let Some(anchor) = self.pick_source_address() else {
            return self.back_off_callback(origin);
        };
        let id = CallId(self.mint_id());
        let Some(row) = self.state.callbacks.get_mut(&origin) else {
            return;
        };
        row.attempts += 1;
        row.state = CallbackState::Dialling { call: id, agent: agent.clone() };
        let row = row.clone();
        let until = now.plus(limits::EXTENSION_RING_MS);
        let stage = Stage::Dialling(CallbackDial { until, agent_leg: None });
        let mut call = CallRow::for_callback(&row, id, anchor, now, stage);
        call.attempt = row.attempts;
        let site = self.site(&row.tenant);
        call.hold_music = site.and_then(|site| site.hold_music(Some(&row.queue)));
        let client = site.and_then(|site| site.client_of_queue(&row.queue));
        call.client = client.cloned();
        let key = (row.tenant.clone(), agent.clone());
        self.state.calls.insert(call);
        self.admit_callback_call(id, &row);
        self.state.batch.dirty_customers.called_back.push(id);
        self.count_agent_time(&key);
        if let Some(agent) = self.state.agents.get_mut(&key) {
            agent.activity = AgentActivity::Offered(id);
            agent.serving = Some(row.queue.clone());
        }
        self.index_callback(origin);
        self.emit_callback_dialled(&row, id, agent);
        self.state.set_deadline(until, Deadline::Call(id));
        if let Err(cause) = self.dial_customer(id, &row) {
            self.close_call(id, (Disposition::Failed, cause));
        }
    }

    pub(crate) fn emit_callback_dialled(&mut self, row: &CallbackRow, call: CallId, agent: &AgentId) {
        let fields = [
            ("call", Value::from(call.to_string())),
            ("agent", agent.as_str().into()),
            ("attempt", u64::from(row.attempts).into()),
        ];
        self.event("callback.dialled", row.id, fields);
    }

    pub(crate) fn dial_customer(&mut self, id: CallId, row: &CallbackRow) -> Result<(), Cause> {
        let Some(extension) = row.from.extension.clone() else {
            return self.dial_out(id, None).map_err(DialOutError::cause);
        };
        self.ring_extension(id, &(row.tenant.clone(), extension))
    }

    /// Bridges the customer to the agent who was rung first, if any. Otherwise the customer re-enters the queue at the
    /// callback's position; the reserved agent is released, and takes this call unless an earlier caller is waiting.
    fn customer_answered(&mut self, id: CallId, leg: LegId, agent_leg: Option<LegId>) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let (Some(origin), Some(index)) = (call.callback, call.legs.iter().position(|candidate| candidate.id == leg))
        else {
            return;
        };
        let mut customer_leg = call.legs.remove(index);
        if let LegRole::Trunk(name, _) = &customer_leg.role {
            // From now on the caller's leg holds the customer's channel.
            call.from.trunk = Some(name.clone());
        }
        // From here on the call is handled like an inbound one, whose first leg is the caller's.
        customer_leg.role = LegRole::Caller;
        let others = call.legs.iter_mut().filter(|leg| Some(leg.id) != agent_leg);
        for other in others.filter(|leg| leg.observed != ObservedLegState::Ended) {
            other.desired = DesiredLegState::End(Cause::ANSWERED_ELSEWHERE);
        }
        call.legs.insert(0, customer_leg);
        let tenant = call.tenant.clone();
        let Some(row) = self.drop_callback(origin) else {
            return self.clear_call(id, (Disposition::Failed, Cause::FAILURE));
        };
        self.event("callback.reached", origin, [("call", Value::from(id.to_string()))]);
        if let Some(agent_leg) = agent_leg {
            return self.bridge_callback(id, agent_leg, &row);
        }
        self.release_reserved_agent(&row, id);
        let queue = (tenant, row.queue);
        let Some(music) = self.queue_spec(&queue).map(|spec| spec.music) else {
            return self.clear_call(id, (Disposition::Failed, Cause::REMOVED));
        };
        self.enter_queue_at(id, queue.1, music, (row.order, row.since));
    }

    /// Dials the customer while the agent is on the line.
    pub(crate) fn dial_for_agent(&mut self, id: CallId, leg: LegId, agent: &AgentId) {
        let now = self.state.meta.now;
        let until = now.plus(limits::EXTENSION_RING_MS);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let origin = call.callback.unwrap_or_default();
        let Some(row) = self.state.callbacks.get_mut(&origin) else {
            return self.clear_call(id, (Disposition::Failed, Cause::FAILURE));
        };
        row.attempts += 1;
        row.skipped_agents.clear();
        row.state = CallbackState::Dialling { call: id, agent: agent.clone() };
        call.attempt = row.attempts;
        call.stage = Stage::Dialling(CallbackDial { until, agent_leg: Some(leg) });
        let row = row.clone();
        let announcement = self.whisper_announcement(&(row.tenant.clone(), row.queue.clone()));
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.announcement = announcement;
        }
        let key = (row.tenant.clone(), agent.clone());
        self.count_agent_time(&key);
        if let Some(agent) = self.state.agents.get_mut(&key) {
            agent.activity = AgentActivity::Talking(id);
            agent.missed = 0;
        }
        self.index_callback(origin);
        self.state.set_deadline(until, Deadline::Call(id));
        self.emit_callback_dialled(&row, id, agent);
        if let Err(cause) = self.dial_customer(id, &row) {
            self.clear_call(id, (Disposition::Failed, cause));
        }
    }

    pub(crate) fn bridge_callback(&mut self, id: CallId, agent_leg: LegId, row: &CallbackRow) {
        let now = self.state.meta.now;
        let queue = (row.tenant.clone(), row.queue.clone());
        let Some(agent) = row.state.agent().cloned() else {
            return;
        };
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.agent = Some(agent.clone());
        // No whisper delay for the customer: the announcement was played to the agent during dialling.
        call.announcement = None;
        call.queue_entry = Some(QueueEntry {
            priority: row.priority,
            step: row.step,
            ..QueueEntry::new(queue.1.clone(), row.order, now, row.since)
        });
        self.count_queue(&queue.0, &queue.1, StatsEvent::Entered);
        let event = self.count_departure(&queue, 0, Disposition::Answered);
        let key = (queue.0, agent);
        self.count_agent(&key, event);
        self.count_member_call(&key, &queue.1);
        self.attach_stats_event(id, Some(&queue.1), None, StatsEvent::Entered);
        self.attach_stats_event(id, Some(&queue.1), Some(&key.1), event);
        self.state.batch.contacts.push(QueueContact { call: id, queue: queue.1, agent: Some(key.1.clone()) });
        if let Some(agent) = self.state.agents.get_mut(&key) {
            agent.calls += 1;
        }
        self.bridge(id, agent_leg);
    }
}
