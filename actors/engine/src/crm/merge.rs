//! Merges duplicate customers.
//!
//! The customer record and all in-memory state change with the command. Contacts, records, cases and tasks are moved in
//! batches (`merged.rs`).
//!
//! Invariants: a merged id resolves to the surviving customer, never to another merged id; DNC entries stay in force,
//! whichever of the two had the numbers.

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
use crate::crm::merged::merged_rejection;

impl Engine {
    /// Merges customer `from` into `into`. Idempotent.
    pub(crate) fn merge_customers(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (from, into): (CustomerId, CustomerId),
    ) -> Result<Reply, Rejection> {
        if let Some(merged) = read_merged(rows, tenant, &from).filter(|row| row.into == into) {
            let version = read_customer(rows, tenant, &into).map_or(0, |known| known.version);
            return Ok(Reply::Customer { id: merged.into, version });
        }
        let old = known(rows, tenant, &from)?;
        let new = known(rows, tenant, &into)?;
        let plan = plan(&old, &new).map_err(Rejection::Conflict)?;
        self.may_merge(rows, &old, &new)?;
        let by = self.written_by();
        self.remove_card(rows, &old);
        self.write_profile(rows, tenant, Some(&new), plan.profile, None, by.clone());
        let version = self.take_over(rows, &old, &into);
        self.refuse_alike(rows, tenant, &into);
        self.rename_in_memory(tenant, &from, &into);
        for mut former in merged_into(rows, tenant, &from) {
            let [_, leading] = former.keys();
            self.writer(rows).delete(Table::Merged, &leading);
            (former.into, former.taken_with) = (into.clone(), version);
            self.store_merged(rows, &former);
        }
        let fields = [("customer", Value::from(into.as_str())), ("version", version.into())];
        self.event("customer.merged", &from, fields);
        let row = MergedRow {
            tenant: tenant.clone(),
            from,
            into: into.clone(),
            version: old.version,
            taken_with: version,
            numbers: old.profile.numbers,
            at: self.state.meta.now,
            by,
            is_moving: true,
        };
        self.move_merge_batch(rows, row);
        Ok(Reply::Customer { id: into, version })
    }

    /// Rejects the merge if either customer is being erased, or the limit of merges per customer is reached.
    fn may_merge(&self, rows: &dyn Rows, old: &Customer, new: &Customer) -> Result<(), Rejection> {
        let ids = [&old.profile.id, &new.profile.id];
        let mut erased = self.state.erasures.values().filter(|row| row.tenant == old.tenant);
        let is_erased = erased.any(|row| {
            let person = row.person.as_ref();
            person.is_some_and(|person| ids.iter().any(|id| person.is_customer(Some(*id))))
        });
        if is_erased {
            let what = "one of the two is being erased".to_owned();
            return Err(Rejection::Conflict(what));
        }
        let former = ids.map(|id| merged_into(rows, &old.tenant, id).len());
        if former.iter().sum::<usize>() >= limits::MERGED_INTO_ONE {
            let most = limits::MERGED_INTO_ONE;
            let what = format!("{most} customers were merged into one already, and no more can be");
            return Err(Rejection::Conflict(what));
        }
        Ok(())
    }

    /// Archives a customer's current version and deletes their row.
    fn remove_card(&mut self, rows: &mut dyn Rows, old: &Customer) {
        let (tenant, id) = (&old.tenant, &old.profile.id);
        self.archive_version(rows, tenant, &HistorySubject::Customer(id.clone()), old.into());
        self.delete_customer_row(rows, tenant, old);
    }

    /// Carries the system-maintained fields of the merged customer over to the survivor. Returns the survivor's
    /// version.
    fn take_over(&mut self, rows: &mut dyn Rows, old: &Customer, into: &CustomerId) -> u64 {
        let tenant = &old.tenant;
        let Some(mut new) = read_customer(rows, tenant, into) else {
            return 0;
        };
        new.created_at = new.created_at.min(old.created_at);
        if old.last_contact_at > new.last_contact_at {
            new.last_contact_at = old.last_contact_at;
            new.last_agent = old.last_agent.clone().or(new.last_agent);
        }
        let answers = [new.offered.take(), old.offered.clone()];
        new.offered = answers.into_iter().flatten().max_by_key(|one| one.at);
        self.store_customer(rows, tenant, into, &new);
        new.version
    }

    /// Propagates DNC entries: an opt-out on one of a customer's numbers applies to all of them.
    fn refuse_alike(&mut self, rows: &mut dyn Rows, tenant: &TenantId, id: &CustomerId) {
        let customer = read_customer(rows, tenant, id);
        let numbers = customer.map_or_else(Vec::new, |customer| customer.profile.numbers);
        let entries = numbers.iter().flat_map(|number| dnc_entries(rows, tenant, *number));
        for entry in entries.collect::<Vec<_>>() {
            for &number in &numbers {
                if dnc_entries(rows, tenant, number)
                    .iter()
                    .all(|known| known.client != entry.client || known.is_from_sms() && !entry.is_from_sms())
                {
                    self.add_to_dnc(rows, (tenant, entry.client.as_ref()), number, (entry.why.clone(), entry.call));
                }
            }
        }
    }

    /// Repoints every in-memory reference from customer `from` to `into`.
    fn rename_in_memory(&mut self, tenant: &TenantId, from: &CustomerId, into: &CustomerId) {
        let is_theirs = |of: &TenantId, id: &Option<CustomerId>| of == tenant && id.as_ref() == Some(from);
        let calls = self.state.calls.iter_mut_if(|row| is_theirs(&row.tenant, &row.customer));
        calls.for_each(|row| row.customer = Some(into.clone()));
        let conversations = self.state.conversations.iter_mut_if(|row| is_theirs(&row.tenant, &row.customer));
        conversations.for_each(|row| row.customer = Some(into.clone()));
        let callbacks = self.state.callbacks.iter_mut_if(|row| is_theirs(&row.tenant, &row.customer));
        callbacks.for_each(|row| row.customer = Some(into.clone()));
        let messages = self.state.messages.iter_mut_if(|row| is_theirs(&row.tenant, &row.customer));
        messages.for_each(|row| row.customer = Some(into.clone()));
        let records = self.state.batch.cdrs.iter_mut();
        let records = records.filter(|row| is_theirs(&row.tenant, &row.customer));
        records.for_each(|row| row.customer = Some(into.clone()));
        self.rename_unreached(tenant, from, into);
        let works = |row: &AgentRow| row.tenant == *tenant && names(row, from);
        for agent in self.state.agents.iter_mut_if(works) {
            rename_at_work(agent, from, into);
        }
    }

    /// Repoints abandoned callers, merging rows to keep one per customer and client.
    fn rename_unreached(&mut self, tenant: &TenantId, from: &CustomerId, into: &CustomerId) {
        let own = self.state.unreached.keys_if(|_, row| row.tenant == *tenant && row.customer.as_ref() == Some(from));
        for id in own {
            let Some(mut row) = self.state.unreached.remove(&id) else {
                continue;
            };
            row.customer = Some(into.clone());
            let last_call = self.has_level(3).then_some(row.last_call.unwrap_or(row.id));
            let is_same = |other: &&AbandonedCallerRow| {
                let is_theirs = other.tenant == *tenant && other.client == row.client;
                is_theirs && other.customer == row.customer
            };
            let other = self.state.unreached.values().find(is_same).map(|other| other.id);
            let Some(other) = other.and_then(|other| self.state.unreached.get_mut(&other)) else {
                self.state.unreached.insert(row);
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

fn known(rows: &dyn Rows, tenant: &TenantId, id: &CustomerId) -> Result<Customer, Rejection> {
    read_customer(rows, tenant, id).ok_or_else(|| match read_merged(rows, tenant, id) {
        Some(row) => merged_rejection(&row),
        None => Rejection::NotFound(format!("customer {id}")),
    })
}

fn names(agent: &AgentRow, id: &CustomerId) -> bool {
    let work = &agent.workplace;
    let last = work.last.as_ref().and_then(|last| last.customer.as_ref());
    let draft = work.draft.as_ref();
    let of_case = draft.and_then(|draft| match draft.case.as_ref()? {
        CaseChange::Open(new) => new.customer.as_ref(),
        CaseChange::Edit(edit) => edit.customer.as_ref(),
    });
    let of_next = draft.and_then(|draft| draft.next.as_ref()?.customer.as_ref());
    [last, of_case, of_next].contains(&Some(id))
}

fn rename_at_work(agent: &mut AgentRow, from: &CustomerId, into: &CustomerId) {
    let rename = |customer: &mut Option<CustomerId>| {
        if customer.as_ref() == Some(from) {
            *customer = Some(into.clone());
        }
    };
    let work = &mut agent.workplace;
    if let Some(last) = &mut work.last {
        rename(&mut last.customer);
    }
    let Some(draft) = &mut work.draft else {
        return;
    };
    match &mut draft.case {
        Some(CaseChange::Open(new)) => rename(&mut new.customer),
        Some(CaseChange::Edit(edit)) => rename(&mut edit.customer),
        None => {}
    }
    if let Some(next) = &mut draft.next {
        rename(&mut next.customer);
    }
}
