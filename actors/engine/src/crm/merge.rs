//! Merges duplicate customers.
//!
//! The merge command itself updates the customer record and all in-memory state. Contacts, records, cases and tasks are
//! moved afterwards in batches (see `merge_batches`).
//!
//! Invariants: a merged ID resolves to the surviving customer, never to another merged ID; the DNC entries of both
//! customers stay in force.

use strowger_model::acd::abandoned::AbandonedCallerRow;
use strowger_model::acd::agent::AgentRow;
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::case::CaseChange;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::{MergedRow, merged_into, plan, read_merged};
use strowger_model::crm::{Customer, HistorySubject};
use strowger_model::ids::{CustomerId, TenantId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::outbound::task::dnc_entries;
use strowger_model::ports::{Rows, Table};

use crate::Engine;
use crate::crm::merge_batches::merged_rejection;

impl Engine {
    /// Merges customer `from` into `into`. Idempotent.
    pub(crate) fn merge_customers(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (from, into): (CustomerId, CustomerId),
    ) -> Result<Reply, Rejection> {
        if let Some(merged) = read_merged(rows, tenant, &from).filter(|row| row.into == into) {
            let version = read_customer(rows, tenant, &into).map_or(0, |existing| existing.version);
            return Ok(Reply::Customer { id: merged.into, version });
        }
        let source = require_unmerged_customer(rows, tenant, &from)?;
        let target = require_unmerged_customer(rows, tenant, &into)?;
        let plan = plan(&source, &target).map_err(Rejection::Conflict)?;
        self.check_can_merge(rows, &source, &target)?;
        let by = self.written_by();
        self.retire_customer(rows, &source);
        self.write_profile(rows, tenant, Some(&target), plan.profile, None, by.clone());
        let version = self.merge_metadata(rows, &source, &into);
        self.propagate_dnc(rows, tenant, &into);
        self.repoint_in_memory(tenant, &from, &into);
        for mut former in merged_into(rows, tenant, &from) {
            let [_, index_key] = former.keys();
            self.writer(rows).delete(Table::Merged, &index_key);
            (former.into, former.target_version) = (into.clone(), version);
            self.store_merged(rows, &former);
        }
        let fields = [("customer", Value::from(into.as_str())), ("version", version.into())];
        self.event("customer.merged", &from, fields);
        let row = MergedRow {
            tenant: tenant.clone(),
            from,
            into: into.clone(),
            version: source.version,
            target_version: version,
            numbers: source.profile.numbers,
            at: self.state.meta.now,
            by,
            is_moving: true,
        };
        self.move_merge_batch(rows, row);
        Ok(Reply::Customer { id: into, version })
    }

    /// Rejects the merge if either customer is being erased, or the limit of merges per customer is reached.
    fn check_can_merge(&self, rows: &dyn Rows, source: &Customer, target: &Customer) -> Result<(), Rejection> {
        let ids = [&source.profile.id, &target.profile.id];
        let mut erasures = self.state.erasures.values().filter(|row| row.tenant == source.tenant);
        let is_being_erased = erasures.any(|row| {
            let person = row.subject.as_ref();
            person.is_some_and(|person| ids.iter().any(|id| person.is_customer(Some(*id))))
        });
        if is_being_erased {
            let reason = "one of the two is being erased".to_owned();
            return Err(Rejection::Conflict(reason));
        }
        let former = ids.map(|id| merged_into(rows, &source.tenant, id).len());
        if former.iter().sum::<usize>() >= limits::MERGES_PER_CUSTOMER {
            let max = limits::MERGES_PER_CUSTOMER;
            let reason = format!("{max} customers were merged into one already, and no more can be");
            return Err(Rejection::Conflict(reason));
        }
        Ok(())
    }

    /// Archives a customer's current version and deletes their row.
    fn retire_customer(&mut self, rows: &mut dyn Rows, old: &Customer) {
        let (tenant, id) = (&old.tenant, &old.profile.id);
        self.archive_version(rows, tenant, &HistorySubject::Customer(id.clone()), old.into());
        self.delete_customer_row(rows, tenant, old);
    }

    /// Carries the system-maintained fields of the merged customer over to the survivor. Returns the survivor's
    /// version.
    fn merge_metadata(&mut self, rows: &mut dyn Rows, source: &Customer, into: &CustomerId) -> u64 {
        let tenant = &source.tenant;
        let Some(mut target) = read_customer(rows, tenant, into) else {
            return 0;
        };
        target.created_at = target.created_at.min(source.created_at);
        target.merge_field_history(source, self.site(tenant).map_or(&[], |site| &site.records.customer_fields));
        if source.last_contact_at > target.last_contact_at {
            target.last_contact_at = source.last_contact_at;
            target.last_agent = source.last_agent.clone().or(target.last_agent);
        }
        let offers = [target.last_offer.take(), source.last_offer.clone()];
        target.last_offer = offers.into_iter().flatten().max_by_key(|offer| offer.at);
        self.store_customer(rows, tenant, into, &target);
        target.version
    }

    /// Propagates DNC entries: an opt-out on one of a customer's numbers applies to all of them.
    fn propagate_dnc(&mut self, rows: &mut dyn Rows, tenant: &TenantId, id: &CustomerId) {
        let customer = read_customer(rows, tenant, id);
        let numbers = customer.map_or_else(Vec::new, |customer| customer.profile.numbers);
        let entries = numbers.iter().flat_map(|number| dnc_entries(rows, tenant, *number));
        for entry in entries.collect::<Vec<_>>() {
            for &number in &numbers {
                if dnc_entries(rows, tenant, number)
                    .iter()
                    .all(|existing| existing.client != entry.client || existing.is_from_sms() && !entry.is_from_sms())
                {
                    // The entry's call was not with this number, so it must not pull in that number's household.
                    let add = if self.has_level(4) { Self::add_dnc_entry } else { Self::add_to_dnc };
                    add(self, rows, (tenant, entry.client.as_ref()), number, (entry.reason.clone(), entry.call));
                }
            }
        }
    }

    /// Repoints every in-memory reference from customer `from` to `into`.
    fn repoint_in_memory(&mut self, tenant: &TenantId, from: &CustomerId, into: &CustomerId) {
        let is_source =
            |row_tenant: &TenantId, id: &Option<CustomerId>| row_tenant == tenant && id.as_ref() == Some(from);
        let calls = self.state.calls.iter_mut_if(|row| is_source(&row.tenant, &row.customer));
        calls.for_each(|row| row.customer = Some(into.clone()));
        let conversations = self.state.conversations.iter_mut_if(|row| is_source(&row.tenant, &row.customer));
        conversations.for_each(|row| row.customer = Some(into.clone()));
        let callbacks = self.state.callbacks.iter_mut_if(|row| is_source(&row.tenant, &row.customer));
        callbacks.for_each(|row| row.customer = Some(into.clone()));
        let voicemails = self.state.messages.iter_mut_if(|row| is_source(&row.tenant, &row.customer));
        voicemails.for_each(|row| row.customer = Some(into.clone()));
        let cdrs = self.state.batch.cdrs.iter_mut();
        let cdrs = cdrs.filter(|row| is_source(&row.tenant, &row.customer));
        cdrs.for_each(|row| row.customer = Some(into.clone()));
        self.repoint_abandoned_callers(tenant, from, into);
        let is_affected = |row: &AgentRow| row.tenant == *tenant && references_customer(row, from);
        for agent in self.state.agents.iter_mut_if(is_affected) {
            repoint_desktop(agent, from, into);
        }
    }

    /// Repoints abandoned callers, merging rows to keep one per customer and client.
    fn repoint_abandoned_callers(&mut self, tenant: &TenantId, from: &CustomerId, into: &CustomerId) {
        let ids =
            self.state.abandoned_callers.keys_if(|_, row| row.tenant == *tenant && row.customer.as_ref() == Some(from));
        for id in ids {
            let Some(mut row) = self.state.abandoned_callers.remove(&id) else {
                continue;
            };
            row.customer = Some(into.clone());
            let last_call = self.has_level(3).then_some(row.last_call.unwrap_or(row.id));
            let is_same = |other: &&AbandonedCallerRow| {
                let is_same_client = other.tenant == *tenant && other.client == row.client;
                is_same_client && other.customer == row.customer
            };
            let other = self.state.abandoned_callers.values().find(is_same).map(|other| other.id);
            let Some(other) = other.and_then(|other| self.state.abandoned_callers.get_mut(&other)) else {
                self.state.abandoned_callers.insert(row);
                continue;
            };
            other.times = other.times.saturating_add(row.times);
            other.waited_ms = other.waited_ms.saturating_add(row.waited_ms);
            other.since = other.since.min(row.since);
            if row.last_at > other.last_at {
                (other.queue, other.from, other.to) = (row.queue, row.from, row.to);
                (other.last_at, other.last_call) = (row.last_at, last_call);
            }
        }
    }
}

fn require_unmerged_customer(rows: &dyn Rows, tenant: &TenantId, id: &CustomerId) -> Result<Customer, Rejection> {
    read_customer(rows, tenant, id).ok_or_else(|| match read_merged(rows, tenant, id) {
        Some(row) => merged_rejection(&row),
        None => Rejection::NotFound(format!("customer {id}")),
    })
}

fn references_customer(agent: &AgentRow, id: &CustomerId) -> bool {
    let desktop = &agent.desktop;
    let last = desktop.last.as_ref().and_then(|last| last.customer.as_ref());
    let draft = desktop.draft.as_ref();
    let case_customer = draft.and_then(|draft| match draft.case.as_ref()? {
        CaseChange::Open(new) => new.customer.as_ref(),
        CaseChange::Edit(edit) => edit.customer.as_ref(),
    });
    let next_customer = draft.and_then(|draft| draft.next.as_ref()?.customer.as_ref());
    [last, case_customer, next_customer].contains(&Some(id))
}

fn repoint_desktop(agent: &mut AgentRow, from: &CustomerId, into: &CustomerId) {
    let repoint = |customer: &mut Option<CustomerId>| {
        if customer.as_ref() == Some(from) {
            *customer = Some(into.clone());
        }
    };
    let desktop = &mut agent.desktop;
    if let Some(last) = &mut desktop.last {
        repoint(&mut last.customer);
    }
    let Some(draft) = &mut desktop.draft else {
        return;
    };
    match &mut draft.case {
        Some(CaseChange::Open(new)) => repoint(&mut new.customer),
        Some(CaseChange::Edit(edit)) => repoint(&mut edit.customer),
        None => {}
    }
    if let Some(next) = &mut draft.next {
        repoint(&mut next.customer);
    }
}
