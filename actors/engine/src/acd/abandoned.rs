//! Abandoned callers who have not been reached since. Supervisors see one row per customer, and can have them called
//! back.
//!
//! Invariants: a customer has one row per client, however often and in whichever queues they abandoned; the row is
//! removed with the CDR of their next answered call, inbound or outbound; guests, who can spoof any number, never evict
//! or modify an authenticated caller's row.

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
            self.was_reached(call, cdr);
        } else if cdr.disposition == Disposition::Abandoned
            && cdr.cause != Cause::UNHEARD
            && call.callback.is_none()
            && !call.is_unattended()
            && !call.is_customer_first()
        {
            self.gave_up(call, cdr);
        }
    }

    fn was_reached(&mut self, call: &CallRow, cdr: &CdrRow) {
        if self.state.unreached.is_empty() {
            return;
        }
        let claimed = numbers_of(&call.from);
        let answered = call.legs.iter().filter(|leg| leg.answered_at.is_some());
        let answered = answered.filter(|leg| leg.role != LegRole::Caller);
        let answered = answered.map(|leg| self.party_at(call, leg).number);
        let numbers: Vec<String> = answered.chain([call.to.clone()]).collect();
        let customer = cdr.customer.as_ref();
        self.state.unreached.remove_if(|_, row| {
            let is_told = call.from.is_authenticated() || !row.from.is_authenticated();
            row.tenant == call.tenant
                && row.is_resolved_by(cdr.client.as_ref(), cdr.queue.as_ref())
                && (row.matches_caller(customer, &numbers) || is_told && row.matches_caller(None, &claimed))
        });
    }

    fn gave_up(&mut self, call: &CallRow, cdr: &CdrRow) {
        let from = self.served_party(call);
        let is_number = from.number.bytes().any(|byte| byte.is_ascii_digit());
        let Some(queue) = cdr.queue.clone().filter(|_| is_number && !from.hidden) else {
            return;
        };
        let (now, customer) = (self.state.meta.now, cdr.customer.clone());
        let waited_ms = cdr.wait_ms().unwrap_or(0);
        let numbers = numbers_of(&from);
        let is_known = |row: &&AbandonedCallerRow| {
            row.tenant == call.tenant && row.client == cdr.client && row.matches_caller(customer.as_ref(), &numbers)
        };
        let known = self.state.unreached.values().find(is_known);
        let known = known.map(|row| row.id);
        if let Some(id) = known {
            let last_call = self.has_level(3).then_some(call.id);
            // An unauthenticated caller ID must not modify an authenticated caller's row.
            let row = self.state.unreached.get(&id);
            let is_claim = row.is_some_and(|row| row.from.is_authenticated() && !from.is_authenticated());
            if !is_claim && let Some(row) = self.state.unreached.get_mut(&id) {
                row.times = row.times.saturating_add(1);
                row.waited_ms = row.waited_ms.saturating_add(waited_ms);
                (row.last_at, row.last_call) = (now, last_call);
                row.customer = customer.or_else(|| row.customer.take());
                (row.queue, row.from, row.to) = (queue, from, call.to.clone());
            }
        } else if self.has_room_for(&from) {
            self.state.unreached.insert(AbandonedCallerRow {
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

    /// Frees a slot by evicting the oldest abandoned caller. Guests are admitted only while the table is under half
    /// full, and evict nothing.
    fn has_room_for(&mut self, from: &Caller) -> bool {
        if !from.is_authenticated() {
            return self.state.unreached.len() < limits::UNREACHED / 2;
        }
        if self.state.unreached.len() >= limits::UNREACHED {
            let oldest = self.state.unreached.values().min_by_key(|row| (row.last_at, row.id));
            if let Some(id) = oldest.map(|row| row.id) {
                self.state.unreached.remove(&id);
            }
        }
        true
    }

    pub(crate) fn remove_abandoned(&mut self, tenant: &TenantId, customer: &CustomerId) {
        self.state.unreached.remove_if(|_, row| row.tenant == *tenant && row.customer.as_ref() == Some(customer));
    }

    /// Queues a callback for an abandoned caller, after the queue's existing callbacks.
    pub(crate) fn call_back_abandoned(&mut self, tenant: &TenantId, id: CallId) -> Result<(), Rejection> {
        let row = self.state.unreached.get(&id).filter(|row| row.tenant == *tenant);
        let row = row.cloned();
        let row = row.ok_or_else(|| Rejection::NotFound(AbandonedCallerRow::not_found_message(id)))?;
        let (queue, number) = (&row.queue, &row.from.number);
        let spec = self.queue_spec(&(tenant.clone(), queue.clone()));
        let rule = spec.and_then(|spec| spec.treatment.callback.as_ref());
        let Some(rule) = rule else {
            let what = format!("queue {queue} has no callbacks in the site");
            return Err(Rejection::Conflict(what));
        };
        if !self.is_caller_dialable(tenant, &row.from, rule) {
            let what = format!("no route for callbacks leads to {number}, or it is not proved");
            return Err(Rejection::Conflict(what));
        }
        if self.callback_of_abandoned(&row).is_some() || self.state.callbacks.contains_key(&id) {
            return Err(Rejection::Conflict(format!("{number} is called back anyway")));
        }
        if self.state.callbacks.len() >= limits::CALLBACKS {
            return Err(Rejection::Conflict("there are too many callbacks".to_owned()));
        }
        self.emit_callback_taken(id, queue, number);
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

fn numbers_of(from: &Caller) -> Vec<String> {
    let complete = from.e164.map(|number| number.to_string());
    [from.number.clone()].into_iter().chain(complete).collect()
}
