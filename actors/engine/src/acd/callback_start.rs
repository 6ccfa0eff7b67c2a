//! Starting callbacks: a caller requests one instead of waiting, and is called back in queue order.
//! [`callback`](crate::acd::callback) maintains the rows and their order.

use strowger_model::acd::callback::{CallbackRow, CallbackState};
use strowger_model::acd::dispatch::AgentSearch;
use strowger_model::call::{Cause, Disposition, LegRole, LegRow};
use strowger_model::ids::{AgentId, CallId, HoursName, QueueName, TenantKey};
use strowger_model::ivr::announcement::Announcement;
use strowger_model::limits;
use strowger_model::security::ownership::NameKind;
use strowger_model::site::{CallbackOrder, Site};

use crate::Engine;

impl Engine {
    /// Converts a waiting call into a callback. Returns false if the caller is not eligible or has not waited long
    /// enough, or if the callback table is full.
    pub(crate) fn request_callback(&mut self, id: CallId) -> bool {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&id) else {
            return false;
        };
        let (Some(rule), Some(queue_entry)) = (self.callback_rule(call), call.queue_entry.as_ref()) else {
            return false;
        };
        if now.since(queue_entry.entered_at) < rule.after_ms {
            return false;
        }
        // Record the number that the customer knows us by. If an extension called them and then transferred them to the
        // queue, that is the extension's number.
        let is_trunk = |first: &LegRow| matches!(first.role, LegRole::Trunk(..));
        let was_called = call.from.extension.is_some() && call.caller().is_some_and(is_trunk);
        let known_number = if was_called { &call.from.number } else { &call.to };
        let row = CallbackRow {
            order: queue_entry.order,
            since: queue_entry.since,
            priority: queue_entry.priority,
            step: queue_entry.step,
            customer: call.customer.clone(),
            data: call.data.clone(),
            ..CallbackRow::new(
                id,
                call.tenant.clone(),
                queue_entry.queue.clone(),
                self.served_party(call),
                known_number.clone(),
                now,
            )
        };
        // A repeated request results in one callback, at the position of the first.
        let exists = self.callback_of_caller(&row.tenant, &row.queue, &row.from);
        let exists = exists.is_some();
        if !exists && self.state.callbacks.len() >= limits::CALLBACKS {
            return false;
        }
        let language = self
            .queue_spec(&(row.tenant.clone(), row.queue.clone()))
            .map(|spec| spec.treatment.language)
            .unwrap_or_default();
        self.cancel_offers(id);
        self.dequeue_call(id, Disposition::CallbackTaken);
        let ending = (Disposition::CallbackTaken, Cause::NORMAL);
        self.announce_and_hang_up(id, (language, Announcement::CallbackConfirmed), ending);
        self.emit_callback_scheduled(id, &row.queue, &row.from.number);
        if !exists {
            // The caller may already have left a voicemail for another queue in a flow. One callback is enough; that
            // voicemail stays in its mailbox.
            self.drop_callback(id);
            self.state.callbacks.insert(row);
            self.index_callback(id);
        }
        true
    }

    /// Re-evaluates the callbacks governed by these business hours, which have just opened or closed.
    pub(crate) fn apply_callback_hours(&mut self, hours: &TenantKey<HoursName>) {
        let Some(site) = self.site(&hours.0).cloned() else {
            return;
        };
        for (name, spec) in &site.queues {
            let rule = spec.treatment.callback.as_ref();
            if rule.and_then(|rule| rule.hours.as_ref()) == Some(&hours.1) {
                let queue = (hours.0.clone(), name.clone());
                for callback in self.state.callback_index.queued(&queue) {
                    self.state.callbacks.mark_pending(&callback);
                }
                self.withdraw_callback_offers(&queue);
            }
        }
    }

    /// Starts a callback with a free agent: either dials the customer while the agent is reserved, or rings the agent
    /// first.
    pub(crate) fn start_callback(&mut self, origin: CallId, search: &AgentSearch, agent: &AgentId) {
        // Check the trunks first, so that a carrier outage neither rings an agent nor spends an attempt.
        if self.hold_callback(origin).is_some() {
            return;
        }
        let row = self.state.callbacks.get(&origin);
        // The voicemail is played to the agent before the customer is dialled.
        let has_message = row.is_some_and(|row| row.message.is_some());
        let queue = row.map(|row| (row.tenant.clone(), row.queue.clone()));
        let spec = queue.and_then(|queue| self.queue_spec(&queue));
        let rule = spec.and_then(|spec| spec.treatment.callback.as_ref());
        match rule.map(|rule| rule.first) {
            _ if has_message => self.offer_callback(origin, search, agent),
            Some(CallbackOrder::Agent) => self.offer_callback(origin, search, agent),
            Some(CallbackOrder::Customer) | None => self.begin_callback_attempt(origin, agent),
        }
    }

    /// After a site change, suspends the callbacks of queues that no longer offer them, and resumes those of queues
    /// that do again. An attempt in progress continues.
    pub(crate) fn reconcile_callbacks(&mut self, site: &Site) {
        let ownership_history = self.ownership_history(&site.tenant);
        let is_valid = |row: &CallbackRow| {
            // The queue's name may have passed to another client, which must not inherit these callbacks.
            let is_same_queue = ownership_history.is_same_generation(NameKind::Queue, row.queue.as_str(), row.id.0);
            let spec = site.queues.get(&row.queue).filter(|_| is_same_queue);
            spec.is_some_and(|spec| spec.treatment.callback.is_some() || row.from_outage)
                || matches!(row.state, CallbackState::Dialling { .. })
        };
        let is_suspended = |row: &CallbackRow| matches!(row.state, CallbackState::Suspended { .. });
        let rows = self.state.callbacks.values().filter(|row| row.tenant == site.tenant);
        let changed = rows.filter(|row| is_valid(row) == is_suspended(row));
        let changed: Vec<_> = changed.map(|row| (row.id, is_valid(row), row.state.call())).collect();
        for (id, resumes, offer) in changed {
            if resumes {
                self.back_off_callback(id);
            } else {
                self.suspend_callback(id);
            }
            if let Some(offer) = offer {
                self.clear_call(offer, (Disposition::Rejected, Cause::REMOVED));
            }
        }
        for name in site.queues.keys() {
            self.withdraw_callback_offers(&(site.tenant.clone(), name.clone()));
        }
    }

    /// Withdraws a queue's callback offers if its callback window is closed.
    fn withdraw_callback_offers(&mut self, queue: &TenantKey<QueueName>) {
        if self.is_callback_window_open(queue) {
            return;
        }
        let queued = self.state.callback_index.queued(queue);
        let rows = queued.filter_map(|id| self.state.callbacks.get(&id));
        let offered = rows.filter(|row| matches!(row.state, CallbackState::Offered { .. }));
        let offered: Vec<CallId> = offered.filter_map(|row| row.state.call()).collect();
        for call in offered {
            self.requeue_callback(call);
        }
    }
}
