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
        for (id, called) in std::mem::take(&mut self.state.batch.own_crm.callers) {
            self.ask_card(rows, id, called);
        }
    }

    fn ask_card(&mut self, rows: &dyn Rows, id: CallId, called: Option<E164>) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        // Anonymous callers are not looked up. A caller awaiting the ACK is looked up on entering the queue.
        let is_open = call.from.is_authenticated() && !call.from.hidden && call.emergency.is_none();
        let is_open = is_open && call.leg_awaiting_ack().is_none();
        let is_open = is_open && !call.data.is_identified && !failed_verification(&call.data.variables);
        let number = call.from.e164.or(called).filter(|_| is_open);
        let (Some(number), Some(site)) = (number, self.site(&call.tenant).cloned()) else {
            return;
        };
        let queue = call.visit.as_ref().map(|visit| &visit.queue);
        let crm = site.crm_of(queue, call.client.as_ref());
        let Some((name, spec)) = crm.filter(|(_, spec)| spec.card.is_some()) else {
            return;
        };
        // Another queue may use another client's CRM, so only skip a lookup in the same one.
        if call.card.as_ref().is_some_and(|card| card.from == *name) {
            return;
        }
        let (present, waits) = (call.customer.clone(), call.is_waiting());
        let mut own = customers_by_number(rows, &call.tenant, number);
        own.retain(|one| one.fetched.as_ref().is_some_and(|copy| copy.from == *name));
        let is_new = own.iter().any(|one| {
            let copy = one.fetched.as_ref();
            copy.is_some_and(|copy| now.since(copy.at) < spec.cache_ms)
        });
        let is_met = own.iter().any(|one| Some(&one.profile.id) == present.as_ref());
        let last = own.into_iter().max_by_key(|one| one.last_contact_at);
        let holds = !is_new && waits && spec.wait_ms > 0 && present.is_none() && last.is_none();
        let until = holds.then(|| now.plus(spec.wait_ms));
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.card = Some(ScreenPop { from: name.clone(), number, is_wanted: !is_new, until });
        }
        if let Some(until) = until {
            self.state.set_deadline(until, Deadline::Call(id));
        }
        if !is_new {
            self.state.batch.wakes.push(Wake::Card(id));
        }
        // The number may also belong to another client's customer.
        if let Some(last) = last.filter(|_| !is_met) {
            self.customer_identified(rows, id, &site, &last);
        }
    }

    pub(crate) fn screen_pop_due(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let card = self.state.calls.get(&id).and_then(|call| call.card.as_ref());
        let until = card.and_then(|card| card.until);
        if until.is_some_and(|until| until <= now) {
            self.end_screen_pop_wait(id);
        }
    }

    pub(crate) fn apply_screen_pop(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        answer: ScreenPopResponse,
    ) -> Result<Reply, Rejection> {
        let site = self.site(tenant).cloned();
        let site = site.filter(|site| site.crms.contains_key(&answer.crm));
        let site = site.ok_or_else(|| Rejection::NotFound(format!("crm {}", answer.crm)))?;
        let call = self.state.calls.get(&answer.call);
        let call = call.filter(|call| call.tenant == *tenant && !call.recorded);
        let card = call.and_then(|call| call.card.as_ref());
        let is_wanted = card.is_some_and(|card| card.is_wanted && card.from == answer.crm);
        if is_wanted {
            self.pin_customer(answer.call);
        }
        let number = answer.number;
        let stored = answer.card.and_then(|card| self.store_card(rows, tenant, (&answer.crm, number), card));
        let Some(customer) = stored else {
            return Ok(Reply::Done);
        };
        if is_wanted {
            self.customer_identified(rows, answer.call, &site, &customer);
        }
        Ok(Reply::Customer { id: customer.profile.id, version: customer.version })
    }

    /// Stores a customer from the external CRM, preserving the fields that it does not provide. `None` if the customer
    /// cannot be stored.
    fn store_card(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (crm, number): (&CrmName, E164),
        card: ExternalContact,
    ) -> Option<Customer> {
        let id = card.profile.id.clone();
        let known = read_customer(rows, tenant, &id);
        let mut profile = match &known {
            Some(known) => {
                let mut whole = card.profile.overlay(&known.profile, &card.columns);
                restore_merged_numbers(rows, known, &mut whole);
                whole
            }
            None => card.profile,
        };
        if !profile.numbers.contains(&number) && profile.numbers.len() < limits::CUSTOMER_NUMBERS {
            // Otherwise the next call from this number would not match.
            profile.numbers.push(number);
        }
        if known.is_none()
            && let Some(merged) = read_merged(rows, tenant, &id)
        {
            return read_customer(rows, tenant, &merged.into);
        }
        if id.as_str().is_empty() || profile.check().is_err() {
            // Combined with local edits, the profile may exceed the limits.
            return known;
        }
        let is_new = known.is_none();
        let before = known.as_ref().map(|known| known.version);
        let by = WrittenBy::Crm(crm.clone());
        self.write_profile(rows, tenant, known.as_ref(), profile, None, by);
        let mut customer = read_customer(rows, tenant, &id)?;
        customer.fetched = Some(FetchOrigin { from: crm.clone(), at: self.state.meta.now });
        self.store_customer(rows, tenant, &id, &customer);
        if before != Some(customer.version) {
            let kind = if is_new { "customer.created" } else { "customer.changed" };
            let fields = [("version", Value::from(customer.version)), ("crm", crm.as_str().into())];
            self.event(kind, &id, fields);
        }
        Some(customer)
    }

    /// Attaches an identified customer to a call. Tier, open cases and owner take effect if the caller is still waiting
    /// and the priority or preferred agent was not set manually.
    pub(crate) fn customer_identified(&mut self, rows: &dyn Rows, id: CallId, site: &Site, customer: &Customer) {
        let (tenant, own) = (&site.tenant, &customer.profile.id);
        let of_cases = self.case_priority(rows, tenant, own);
        self.link_cases_to_customer(tenant, id, own);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let before = (call.priority, call.preferred.clone());
        set_call_customer(call, site, customer);
        call.priority += of_cases;
        let (priority, preferred) = (call.priority, call.preferred.clone());
        let visit = call.visit.as_ref().filter(|_| call.is_waiting());
        let ranks = visit.is_some_and(|visit| visit.priority == before.0) && priority != before.0;
        let prefers = visit.is_some_and(|visit| visit.preferred == before.1);
        if ranks {
            self.set_queue_priority(id, priority);
        }
        if prefers && preferred != before.1 {
            if let Some(visit) = self.queue_entry_mut(id) {
                visit.preferred.clone_from(&preferred);
                // The reservation was for the previous agent, and the new one may not be working.
                visit.meant_until = None;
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
