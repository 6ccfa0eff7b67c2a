//! The list of callers who abandoned a queue and have not been reached since. Supervisors see one row per customer, and
//! can request a callback.
//!
//! Invariants: a customer has one row per client, however many times and in whichever queues they abandoned. The row is
//! removed when the CDR of their next answered call, inbound or outbound, is written. Guests can spoof any number, so
//! they never evict or modify an authenticated caller's row.

use strowger_model::acd::abandoned::AbandonedCallerRow;
use strowger_model::acd::callback::CallbackRow;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{CallRow, Caller, Cause, Disposition, LegRole};
use strowger_model::command::Rejection;
use strowger_model::ids::{CallId, CustomerId, TenantId};
use strowger_model::limits;

use crate::Engine;

impl Engine {
    /// Updates the list from a CDR: adds an abandoned caller, or removes a customer who was reached.
    pub(crate) fn track_abandoned(&mut self, call: &CallRow, cdr: &CdrRow) {
        if cdr.answered_at.is_some() {
            self.resolve_abandoned(call, cdr);
        } else if cdr.disposition == Disposition::Abandoned
            && cdr.cause != Cause::GUEST_TIMEOUT
            && call.callback.is_none()
            && !call.is_unattended()
            && !call.is_customer_first()
        {
            self.record_abandoned(call, cdr);
        }
    }

    fn resolve_abandoned(&mut self, call: &CallRow, cdr: &CdrRow) {
        if self.state.abandoned_callers.is_empty() {
            return;
        }
        let caller_numbers = caller_numbers(&call.from);
        let answered = call.legs.iter().filter(|leg| leg.answered_at.is_some());
        let answered = answered.filter(|leg| leg.role != LegRole::Caller);
        let answered = answered.map(|leg| self.party_at(call, leg).number);
        let numbers: Vec<String> = answered.chain([call.to.clone()]).collect();
        let customer = cdr.customer.as_ref();
        self.state.abandoned_callers.remove_if(|_, row| {
            let trusts_caller_id = call.from.is_authenticated() || !row.from.is_authenticated();
            row.tenant == call.tenant
                && row.is_resolved_by(cdr.client.as_ref(), cdr.queue.as_ref())
                && (row.matches_caller(customer, &numbers)
                    || trusts_caller_id && row.matches_caller(None, &caller_numbers))
        });
    }

    fn record_abandoned(&mut self, call: &CallRow, cdr: &CdrRow) {
        let from = self.served_party(call);
        let is_number = from.number.bytes().any(|byte| byte.is_ascii_digit());
        let Some(queue) = cdr.queue.clone().filter(|_| is_number && !from.hidden) else {
            return;
        };
        let (now, customer) = (self.state.meta.now, cdr.customer.clone());
        let waited_ms = cdr.wait_ms().unwrap_or(0);
        let numbers = caller_numbers(&from);
        let is_same_caller = |row: &&AbandonedCallerRow| {
            row.tenant == call.tenant && row.client == cdr.client && row.matches_caller(customer.as_ref(), &numbers)
        };
        let existing = self.state.abandoned_callers.values().find(is_same_caller);
        let existing = existing.map(|row| row.id);
        if let Some(id) = existing {
            let last_call = self.has_level(3).then_some(call.id);
            // An unauthenticated caller ID must not modify an authenticated caller's row.
            let row = self.state.abandoned_callers.get(&id);
            let is_unverified = row.is_some_and(|row| row.from.is_authenticated() && !from.is_authenticated());
            if !is_unverified && let Some(row) = self.state.abandoned_callers.get_mut(&id) {
                row.times = row.times.saturating_add(1);
                row.waited_ms = row.waited_ms.saturating_add(waited_ms);
                (row.last_at, row.last_call) = (now, last_call);
                row.customer = customer.or_else(|| row.customer.take());
                (row.queue, row.from, row.to) = (queue, from, call.to.clone());
            }
        } else if self.reserve_abandoned_slot(&from) {
            self.state.abandoned_callers.insert(AbandonedCallerRow {
                id: call.id,
                tenant: call.tenant.clone(),
                queue,
                from,
                to: call.to.clone(),
                customer,
                client: cdr.client.clone(),
                times: 1,
                waited_ms,
                since: now,
                last_at: now,
                last_call: None,
            });
        }
    }

    /// Makes room for a new row, evicting the oldest if the table is full. Guests never evict a row: for them it
    /// returns false once the table is half full.
    fn reserve_abandoned_slot(&mut self, from: &Caller) -> bool {
        if !from.is_authenticated() {
            return self.state.abandoned_callers.len() < limits::ABANDONED_CALLERS / 2;
        }
        if self.state.abandoned_callers.len() >= limits::ABANDONED_CALLERS {
            let oldest = self.state.abandoned_callers.values().min_by_key(|row| (row.last_at, row.id));
            if let Some(id) = oldest.map(|row| row.id) {
                self.state.abandoned_callers.remove(&id);
            }
        }
        true
    }

    pub(crate) fn remove_abandoned(&mut self, tenant: &TenantId, customer: &CustomerId) {
        self.state
            .abandoned_callers
            .remove_if(|_, row| row.tenant == *tenant && row.customer.as_ref() == Some(customer));
    }

    /// Queues a callback for an abandoned caller, after the queue's existing callbacks.
    pub(crate) fn call_back_abandoned(&mut self, tenant: &TenantId, id: CallId) -> Result<(), Rejection> {
        let row = self.state.abandoned_callers.get(&id).filter(|row| row.tenant == *tenant);
        let row = row.cloned();
        let row = row.ok_or_else(|| Rejection::NotFound(AbandonedCallerRow::not_found_message(id)))?;
        let (queue, number) = (&row.queue, &row.from.number);
        let spec = self.queue_spec(&(tenant.clone(), queue.clone()));
        let rule = spec.and_then(|spec| spec.treatment.callback.as_ref());
        let Some(rule) = rule else {
            let message = format!("queue {queue} has no callbacks in the site");
            return Err(Rejection::Conflict(message));
        };
        if !self.is_caller_dialable(tenant, &row.from, rule) {
            let message = format!("no route for callbacks leads to {number}, or it is not proved");
            return Err(Rejection::Conflict(message));
        }
        if self.callback_of_abandoned(&row).is_some() || self.state.callbacks.contains_key(&id) {
            return Err(Rejection::Conflict(format!("{number} is called back anyway")));
        }
        if self.state.callbacks.len() >= limits::CALLBACKS {
            return Err(Rejection::Conflict("there are too many callbacks".to_owned()));
        }
        self.emit_callback_scheduled(id, queue, number);
        let (now, order) = (self.state.meta.now, self.mint_id());
        self.state.callbacks.insert(CallbackRow {
            order,
            customer: row.customer,
            ..CallbackRow::new(id, row.tenant, row.queue, row.from, row.to, now)
        });
        self.index_callback(id);
        Ok(())
    }
}

fn caller_numbers(from: &Caller) -> Vec<String> {
    let e164 = from.e164.map(|number| number.to_string());
    [from.number.clone()].into_iter().chain(e164).collect()
}
