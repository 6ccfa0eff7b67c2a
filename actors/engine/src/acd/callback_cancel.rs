//! Callback cancellation: by an operator, or because the customer called the queue again.
//!
//! Invariants: a customer whose new call is served is not also called back, but their voicemail is still played to an
//! agent. Cancelling a callback ends any attempt in progress and releases the reserved agent.

use strowger_model::acd::callback::CallbackRow;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::Rejection;
use strowger_model::ids::{CallId, QueueName, TenantId};
use strowger_model::operations::event::Value;

use crate::Engine;

impl Engine {
    pub(crate) fn cancel_callback_by_command(&mut self, tenant: &TenantId, id: CallId) -> Result<(), Rejection> {
        // Another tenant's callback is indistinguishable from one that does not exist.
        let row = self.state.callbacks.get(&id);
        if row.is_none_or(|row| row.tenant != *tenant) {
            return Err(Rejection::NotFound(format!("callback {id}")));
        }
        self.cancel_callback(id, None);
        Ok(())
    }

    /// Cancels the callback of a customer who is now waiting or being served in the queue on `call`. If their voicemail
    /// is unplayed, the callback is postponed until the call ends instead.
    pub(crate) fn supersede_callback(&mut self, call: CallId) {
        let Some(row) = self.state.calls.get(&call) else {
            return;
        };
        let Some(queue_entry) = &row.queue_entry else { return };
        let origin = self.callback_of_caller(&row.tenant, &queue_entry.queue, &self.served_party(row));
        let Some(row) = origin.and_then(|origin| self.state.callbacks.get(&origin)) else {
            return;
        };
        if self.unplayed_voicemail(row).is_none() {
            return self.cancel_callback(row.id, Some(call));
        }
        let row = row.clone();
        self.postpone_callback(row.id, call);
        self.end_attempt(&row);
    }

    pub(crate) fn is_waiting_in(&self, call: CallId, queue: &QueueName) -> bool {
        let row = self.state.calls.get(&call).filter(|row| row.is_waiting());
        let queue_entry = row.and_then(|row| row.queue_entry.as_ref());
        queue_entry.is_some_and(|queue_entry| queue_entry.queue == *queue)
    }

    /// Cancels a callback and any attempt in progress.
    pub(crate) fn cancel_callback(&mut self, id: CallId, superseding_call: Option<CallId>) {
        let Some(row) = self.drop_callback(id) else {
            return;
        };
        let reason = if superseding_call.is_some() { "caller" } else { "command" };
        let fields = [
            ("queue", Value::from(row.queue.as_str())),
            ("by", reason.into()),
            ("call", superseding_call.map(|call| call.to_string()).into()),
        ];
        self.event("callback.withdrawn", id, fields);
        self.end_attempt(&row);
    }

    fn end_attempt(&mut self, row: &CallbackRow) {
        if let Some(call) = row.state.call() {
            self.release_reserved_agent(row, call);
            self.clear_call(call, (Disposition::Abandoned, Cause::CANCELLED));
        }
    }
}
