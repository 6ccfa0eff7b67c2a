//! Screen pop lookups in an external CRM: when to query it, and how to apply the response.
//!
//! The call's owner makes the request while the caller hears ringback, music or a greeting. If the number matches no
//! local customer, the queue briefly holds the call back from agents, so that tier and owner apply from the first ring.
//! A later response is applied when it arrives.
//!
//! Invariant: a call is never held longer than the configured wait, whatever the external CRM does.

use strowger_model::call::data::failed_verification;
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::customer::{customers_by_number, read_customer};
use strowger_model::crm::merge::{read_merged, restore_merged_numbers};
use strowger_model::crm::{Customer, ExternalContact, FetchOrigin, ScreenPop, ScreenPopResponse, WrittenBy};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, CrmName, TenantId};
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::operations::event::Value;
use strowger_model::ports::Rows;
use strowger_model::site::Site;
use strowger_state::Wake;

use crate::Engine;
use crate::crm::customers::set_call_customer;

impl Engine {
    /// Starts external CRM lookups, where needed, for the calls that arrived or entered a queue in this command.
    pub(crate) fn request_screen_pops(&mut self, rows: &dyn Rows) {
        for (id, called) in std::mem::take(&mut self.state.batch.external_crm.callers) {
            self.request_screen_pop(rows, id, called);
        }
    }

    fn request_screen_pop(&mut self, rows: &dyn Rows, id: CallId, called: Option<E164>) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        // Anonymous callers are not looked up. If the call is still waiting for its ACK, the lookup happens when it
        // enters the queue.
        let is_eligible = call.from.is_authenticated() && !call.from.hidden && call.emergency.is_none();
        let is_eligible = is_eligible && call.leg_awaiting_ack().is_none();
        let is_eligible = is_eligible && !call.data.is_identified && !failed_verification(&call.data.variables);
        let number = call.from.e164.or(called).filter(|_| is_eligible);
        let (Some(number), Some(site)) = (number, self.site(&call.tenant).cloned()) else {
            return;
        };
        let queue = call.queue_entry.as_ref().map(|queue_entry| &queue_entry.queue);
        let crm = site.crm_of(queue, call.client.as_ref());
        let Some((name, spec)) = crm.filter(|(_, spec)| spec.customer_lookup.is_some()) else {
            return;
        };
        // A new queue may use a different client's CRM, so skip the lookup only if this CRM has already been queried.
        if call.screen_pop.as_ref().is_some_and(|screen_pop| screen_pop.from == *name) {
            return;
        }
        let (current, is_waiting) = (call.customer.clone(), call.is_waiting());
        let mut cached = customers_by_number(rows, &call.tenant, number);
        cached.retain(|customer| customer.fetch_origin.as_ref().is_some_and(|origin| origin.from == *name));
        let is_fresh = cached.iter().any(|customer| {
            let origin = customer.fetch_origin.as_ref();
            origin.is_some_and(|origin| now.since(origin.at) < spec.cache_ms)
        });
        let is_attached = cached.iter().any(|customer| Some(&customer.profile.id) == current.as_ref());
        let last = cached.into_iter().max_by_key(|customer| customer.last_contact_at);
        let should_hold = !is_fresh && is_waiting && spec.wait_ms > 0 && current.is_none() && last.is_none();
        let until = should_hold.then(|| now.plus(spec.wait_ms));
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.screen_pop = Some(ScreenPop { from: name.clone(), number, is_pending: !is_fresh, until });
        }
        if let Some(until) = until {
            self.state.set_deadline(until, Deadline::Call(id));
        }
        if !is_fresh {
            self.state.batch.wakes.push(Wake::CrmLookup(id));
        }
        // The number may also belong to another client's customer.
        if let Some(last) = last.filter(|_| !is_attached) {
            self.customer_identified(rows, id, &site, &last);
        }
    }

    pub(crate) fn on_screen_pop_deadline(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let screen_pop = self.state.calls.get(&id).and_then(|call| call.screen_pop.as_ref());
        let until = screen_pop.and_then(|screen_pop| screen_pop.until);
        if until.is_some_and(|until| until <= now) {
            self.end_screen_pop_wait(id);
        }
    }

    pub(crate) fn apply_screen_pop(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        response: ScreenPopResponse,
    ) -> Result<Reply, Rejection> {
        let site = self.site(tenant).cloned();
        let site = site.filter(|site| site.crms.contains_key(&response.crm));
        let site = site.ok_or_else(|| Rejection::NotFound(format!("crm {}", response.crm)))?;
        let call = self.state.calls.get(&response.call);
        let call = call.filter(|call| call.tenant == *tenant && !call.is_cdr_written);
        let screen_pop = call.and_then(|call| call.screen_pop.as_ref());
        let is_awaited = screen_pop.is_some_and(|screen_pop| screen_pop.is_pending && screen_pop.from == response.crm);
        if is_awaited {
            self.pin_customer(response.call);
        }
        let number = response.number;
        let stored = response
            .contact
            .and_then(|contact| self.store_external_contact(rows, tenant, (&response.crm, number), contact));
        let Some(customer) = stored else {
            return Ok(Reply::Done);
        };
        if is_awaited {
            self.customer_identified(rows, response.call, &site, &customer);
        }
        Ok(Reply::Customer { id: customer.profile.id, version: customer.version })
    }

    /// Stores a customer from the external CRM, preserving the fields that it does not provide. `None` if the customer
    /// cannot be stored.
    fn store_external_contact(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (crm, number): (&CrmName, E164),
        contact: ExternalContact,
    ) -> Option<Customer> {
        let id = contact.profile.id.clone();
        let existing = read_customer(rows, tenant, &id);
        let mut profile = match &existing {
            Some(existing) => {
                let mut combined = contact.profile.overlay(&existing.profile, &contact.columns);
                restore_merged_numbers(rows, existing, &mut combined);
                combined
            }
            None => contact.profile,
        };
        if !profile.numbers.contains(&number) && profile.numbers.len() < limits::CUSTOMER_NUMBERS {
            // Otherwise the next call from this number would not match.
            profile.numbers.push(number);
        }
        if existing.is_none()
            && let Some(merged) = read_merged(rows, tenant, &id)
        {
            return read_customer(rows, tenant, &merged.into);
        }
        if id.as_str().is_empty() || profile.check().is_err() {
            // Combined with local edits, the profile may exceed the limits.
            return existing;
        }
        let is_new = existing.is_none();
        let old_version = existing.as_ref().map(|existing| existing.version);
        let by = WrittenBy::Crm(crm.clone());
        self.write_profile(rows, tenant, existing.as_ref(), profile, None, by);
        let mut customer = read_customer(rows, tenant, &id)?;
        customer.fetch_origin = Some(FetchOrigin { from: crm.clone(), at: self.state.meta.now });
        self.store_customer(rows, tenant, &id, &customer);
        if old_version != Some(customer.version) {
            let kind = if is_new { "customer.created" } else { "customer.changed" };
            let fields = [("version", Value::from(customer.version)), ("crm", crm.as_str().into())];
            self.event(kind, &id, fields);
        }
        Some(customer)
    }

    /// Attaches an identified customer to a call. Tier, open cases and owner take effect if the caller is still waiting
    /// and the priority or preferred agent was not set manually.
    pub(crate) fn customer_identified(&mut self, rows: &dyn Rows, id: CallId, site: &Site, customer: &Customer) {
        let (tenant, customer_id) = (&site.tenant, &customer.profile.id);
        let case_priority = self.case_priority(rows, tenant, customer_id);
        self.link_cases_to_customer(tenant, id, customer_id);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let before = (call.priority, call.preferred.clone());
        set_call_customer(call, site, customer);
        call.priority += case_priority;
        let (priority, preferred) = (call.priority, call.preferred.clone());
        let queue_entry = call.queue_entry.as_ref().filter(|_| call.is_waiting());
        let updates_priority =
            queue_entry.is_some_and(|queue_entry| queue_entry.priority == before.0) && priority != before.0;
        let updates_preference = queue_entry.is_some_and(|queue_entry| queue_entry.preferred == before.1);
        if updates_priority {
            self.set_queue_priority(id, priority);
        }
        if updates_preference && preferred != before.1 {
            if let Some(queue_entry) = self.queue_entry_mut(id) {
                queue_entry.preferred.clone_from(&preferred);
                // The reservation was for the previous agent, and the new one may not be working.
                queue_entry.reserved_until = None;
            }
            if let Some(agent) = &preferred {
                self.reserve_for_agent(id, agent);
            }
        }
        let fields = [
            ("customer", Value::from(customer.profile.id.as_str())),
            ("tier", customer.tier().into()),
            ("preferred", preferred.map(|agent| agent.to_string()).into()),
        ];
        self.event("call.customer", id, fields);
    }
}
