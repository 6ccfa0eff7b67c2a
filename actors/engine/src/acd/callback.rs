//! Queue callbacks. A caller requests one by DTMF; it is dialled in queue order, and retried until its attempts run
//! out.
//!
//! Invariants: each attempt is committed to the log before it starts, and a callback has at most one in progress, so no
//! customer is dialled twice. The agent stays reserved until the customer answers or the attempt ends. A callback ends
//! when the customer answers, after the last attempt, when it is cancelled, or when its queue is removed.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::acd::callback::{CallbackRow, CallbackState, owner_key};
use strowger_model::acd::outage;
use strowger_model::breaker::dial::{Refund, Refunds};
use strowger_model::call::{CallRow, Caller, Disposition, SkippedAgent};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, MailboxName, QueueName, RecordingId, TenantKey};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::operations::restore_hold::HeldWork;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    /// The number to dial for an outbound call: the external target that the site routes to, the number the caller
    /// dialled, or the callback customer's number.
    pub(crate) fn dialled_number(&self, site: &Site, call: &CallRow) -> String {
        if let Some(external) = &call.external_target {
            return external.clone();
        }
        let row = call.callback.and_then(|origin| self.state.callbacks.get(&origin));
        let Some(row) = row else {
            return call.to.clone();
        };
        self.callback_number(site, row, &call.from)
    }

    pub(crate) fn callback_number(&self, site: &Site, row: &CallbackRow, from: &Caller) -> String {
        let rule = site.queues.get(&row.queue);
        let rule = rule.and_then(|spec| spec.treatment.callback.as_ref());
        let derives_number = rule.map_or(row.from_outage, |rule| rule.prefix.is_empty());
        let derived = derives_number.then(|| self.callback_dial_string(&row.tenant, from));
        if let Some(derived) = derived.flatten() {
            return derived;
        }
        let prefix = rule.map_or("", |rule| rule.prefix.as_str());
        format!("{prefix}{}", from.number)
    }

    /// The order, enqueue time and priority of the caller's existing callback in `queue`.
    pub(crate) fn callback_position(&self, id: CallId, queue: &QueueName) -> Option<(u64, TimeMs, i64)> {
        let call = self.state.calls.get(&id)?;
        let origin = self.callback_of_caller(&call.tenant, queue, &self.served_party(call))?;
        let row = self.state.callbacks.get(&origin)?;
        Some((row.order, row.since, row.priority))
    }

    pub(crate) fn index_callback(&mut self, id: CallId) {
        if let Some(row) = self.state.callbacks.get(&id) {
            self.state.callback_index.upsert(row);
        }
    }

    pub(crate) fn emit_callback_scheduled(&mut self, id: CallId, queue: &QueueName, number: &str) {
        let fields = [("queue", queue.as_str().into()), ("number", number.into())];
        self.event("callback.taken", id, fields);
    }

    pub(crate) fn drop_callback(&mut self, id: CallId) -> Option<CallbackRow> {
        let row = self.state.callbacks.remove(&id)?;
        self.state.callback_index.remove(&row);
        // Free the position immediately: a caller may take it within the same log entry.
        self.state.dispatch.update_request(id, None);
        Some(row)
    }

    /// Suspends a callback whose queue no longer offers callbacks, so that it can resume if the site change is rolled
    /// back.
    pub(crate) fn suspend_callback(&mut self, id: CallId) {
        let until = self.state.meta.now.plus(limits::REMOVED_RETENTION_MS);
        let Some(row) = self.drop_callback(id).filter(|_| self.has_level(2)) else {
            return self.event("callback.given_up", id, []);
        };
        let state = CallbackState::Suspended { until };
        self.state.callbacks.insert(CallbackRow { state, ..row });
        self.index_callback(id);
        self.state.set_deadline(until, Deadline::Callback(id));
        self.event("callback.suspended", id, []);
    }

    /// Schedules an early retry for a callback that cannot proceed now.
    pub(crate) fn back_off_callback(&mut self, origin: CallId) {
        self.retry_callback_at(origin, self.state.meta.now.plus(limits::UNREACHABLE_MS));
    }

    pub(crate) fn retry_callback_at(&mut self, origin: CallId, until: TimeMs) {
        if let Some(row) = self.state.callbacks.get_mut(&origin) {
            row.state = CallbackState::RetryWait { until };
            self.state.set_deadline(until, Deadline::Callback(origin));
            self.index_callback(origin);
        }
    }

    /// The customer's oldest unplayed voicemail in the queue's mailbox.
    pub(crate) fn unplayed_voicemail(&self, callback: &CallbackRow) -> Option<RecordingId> {
        let (tenant, queue) = (&callback.tenant, &callback.queue);
        let owner = owner_key(tenant, queue, &callback.from)?;
        let mailbox = MailboxName::from(queue.as_str());
        let key = |id| (tenant.clone(), mailbox.clone(), RecordingId(id));
        let mut rows = self.state.messages.range(key(0)..=key(u64::MAX));
        let found = rows.find(|(_, row)| {
            let is_same_owner = owner_key(tenant, queue, &row.from).as_ref() == Some(&owner);
            is_same_owner && row.removal.is_none() && row.is_message() && row.played_at.is_none() && !row.is_lost
        });
        found.map(|(_, row)| row.id)
    }

    /// Postpones a callback until `repeat_call` ends: the customer called the queue again before an agent played their
    /// voicemail.
    pub(crate) fn postpone_callback(&mut self, id: CallId, repeat_call: CallId) {
        let call = self.state.calls.get(&repeat_call);
        let reached_agent = call.is_some_and(|call| call.agent.is_some());
        let row = self.state.callbacks.get(&id);
        let message = row.and_then(|row| self.unplayed_voicemail(row));
        if let Some(row) = self.state.callbacks.get_mut(&id) {
            (row.repeat_call, row.reached_agent) = (Some(repeat_call), reached_agent);
            row.message = message.or(row.message);
        }
        self.back_off_callback(id);
        // The customer's new call takes over the callback's queue position.
        self.state.dispatch.update_request(id, None);
    }

    /// Releases the agent reserved for an attempt. If the agent still has a live leg in the call, they are released
    /// when that leg ends instead.
    pub(crate) fn release_reserved_agent(&mut self, row: &CallbackRow, call: CallId) {
        let Some(agent) = row.state.agent() else {
            return;
        };
        let attempt = self.state.calls.get(&call);
        if attempt.is_some_and(|attempt| Self::has_live_agent_leg(attempt, agent)) {
            return;
        }
        let key: TenantKey<AgentId> = (row.tenant.clone(), agent.clone());
        self.count_agent_time(&key);
        if let Some(agent) = self.state.agents.get_mut(&key)
            && agent.activity == AgentActivity::Offered(call)
        {
            agent.activity = AgentActivity::Idle;
        }
    }

    /// Handles the end of a callback's call: either an unanswered attempt, which is retried unless it was the last, or
    /// an aborted offer to an agent.
    pub(crate) fn finish_callback_attempt(
        &mut self,
        id: CallId,
        origin: Option<CallId>,
        (disposition, refund): (Disposition, Option<Refund>),
    ) {
        // This runs when the call is cleared and again when it is closed. The filter keeps the attempt from being
        // settled twice.
        let Some(row) = origin
            .and_then(|origin| self.state.callbacks.get(&origin))
            .filter(|row| row.state.call() == Some(id))
            .cloned()
        else {
            return;
        };
        if let CallbackState::Offered { agent, .. } = &row.state {
            if let Some(stored) = self.state.callbacks.get_mut(&row.id) {
                stored.state = CallbackState::Waiting;
            }
            if disposition != Disposition::NodeLost {
                // The offer was hung up manually, so do not ring the same agent again immediately.
                self.skip_agent_for_callback(row.id, agent);
            }
            return self.index_callback(row.id);
        }
        self.release_reserved_agent(&row, id);
        let spec = self.queue_spec(&(row.tenant.clone(), row.queue.clone()));
        let fallback = row.from_outage.then(outage::default_callback);
        let rule = spec.and_then(|spec| spec.treatment.callback.as_ref().or(fallback.as_ref()));
        if let Some((refund, pause_ms)) = refund.zip(rule.map(|rule| rule.pause_ms)) {
            if let Some(stored) = self.state.callbacks.get_mut(&row.id) {
                (stored.attempts, stored.refunds) = (row.attempts.saturating_sub(1), refund.refunds);
            }
            let fields = [("call", Value::from(id.to_string())), ("reason", refund.reason.into())];
            self.event("callback.refunded", row.id, fields);
            return self.retry_callback_at(row.id, self.state.meta.now.plus(refund.delay_ms.unwrap_or(pause_ms)));
        }
        // A new voicemail from the customer resets the attempt count.
        let has_message = self.unplayed_voicemail(&row).is_some();
        let attempts = if has_message { 0 } else { row.attempts };
        let next = rule.filter(|rule| attempts < rule.attempts);
        let next = next.map(|rule| self.state.meta.now.plus(rule.pause_ms));
        let fields = [("call", Value::from(id.to_string())), ("attempt", u64::from(row.attempts).into())];
        match next {
            Some(until) => {
                self.event("callback.missed", row.id, fields);
                if let Some(stored) = self.state.callbacks.get_mut(&row.id) {
                    stored.state = CallbackState::RetryWait { until };
                    (stored.attempts, stored.refunds) = (attempts, Refunds::default());
                }
                self.state.set_deadline(until, Deadline::Callback(row.id));
                self.index_callback(row.id);
            }
            None if rule.is_none() && self.has_level(2) => self.suspend_callback(row.id),
            None => {
                self.event("callback.given_up", row.id, fields);
                self.drop_callback(row.id);
            }
        }
    }

    pub(crate) fn on_callback_deadline(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let is_live = |id: CallId| self.state.calls.get(&id).is_some_and(|call| !call.is_over());
        let repeat_call = self.state.callbacks.get(&id).and_then(|row| row.repeat_call);
        let is_on_call = is_live(id) || repeat_call.is_some_and(is_live);
        let Some(row) = self.state.callbacks.get_mut(&id) else {
            return;
        };
        if let CallbackState::Suspended { until } = row.state {
            if until <= now {
                self.drop_callback(id);
                self.event("callback.given_up", id, []);
            }
            return;
        }
        if is_on_call && row.message.is_some() && row.state.call().is_none() {
            // The caller left the voicemail in a flow and is still on that call, or has called again.
            return self.back_off_callback(id);
        }
        let is_held = self.state.meta.restore_hold.covers(&HeldWork::Callbacks, id.index());
        if !is_held && matches!(row.state, CallbackState::RetryWait { until } if until <= now) {
            row.state = CallbackState::Waiting;
        }
        for skipped in &mut row.skipped_agents {
            skipped.until = skipped.until.filter(|until| *until > now);
        }
        self.index_callback(id);
    }

    /// Excludes an agent from this callback for `MISSED_SKIP_MS`. After that, the agent is offered it again only once
    /// every other agent has been tried.
    pub(crate) fn skip_agent_for_callback(&mut self, origin: CallId, agent: &AgentId) {
        let until = self.state.meta.now.plus(limits::MISSED_SKIP_MS);
        let Some(row) = self.state.callbacks.get_mut(&origin) else {
            return;
        };
        row.skipped_agents.retain(|skipped| skipped.agent != *agent);
        row.skipped_agents.push(SkippedAgent { agent: agent.clone(), until: Some(until) });
        self.state.set_deadline(until, Deadline::Callback(origin));
        self.index_callback(origin);
    }
}
