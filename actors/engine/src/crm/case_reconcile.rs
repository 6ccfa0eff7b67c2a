//! Indirect case changes: due dates, removed owners, outcomes that open a case, and callers identified as customers.
//!
//! Cases are on-disk rows, so these changes are collected in the batch and applied at the end of the command. All state
//! is in replicated rows and deadlines, so it survives the loss of the leader.

use std::collections::BTreeSet;

use strowger_model::crm::case::{
    Case, CaseChange, CaseEdit, CaseList, CaseOwner, CaseSearch, CaseSpec, CaseTrigger, NewCase, cases_of_call,
    due_cases, find_cases, read_case,
};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::{HistorySubject, WrittenBy};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, CaseId, CustomerId, KindName, TenantId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, RowsRead};
use strowger_model::site::Site;
use strowger_model::time::TimeMs;

use super::cases::initial_owner;
use crate::Engine;
use crate::crm::cases::first_cases;

impl Engine {
    pub(crate) fn link_cases_to_customer(&mut self, tenant: &TenantId, call: CallId, customer: &CustomerId) {
        let entry = (tenant.clone(), call, customer.clone());
        self.state.batch.cases.identified.push(entry);
    }

    /// Collects the case owners that a site change removes.
    pub(crate) fn reconcile_case_owners(&mut self, before: Option<&Site>, site: &Site) {
        let Some(before) = before else {
            return;
        };
        let [old_teams, teams] = [before, site].map(|site| {
            let teams = site.agents.values().filter_map(|spec| spec.team.as_ref());
            teams.collect::<BTreeSet<_>>()
        });
        let teams = old_teams.difference(&teams).map(|&team| CaseOwner::Team(team.clone()));
        let agents = before.agents.keys().cloned().map(CaseOwner::Agent);
        let queues = before.queues.keys().cloned().map(CaseOwner::Queue);
        let removed = agents.chain(queues).filter(|owner| !site.has_owner(owner));
        let removed: BTreeSet<CaseOwner> = removed.chain(teams).collect();
        let removed = removed.into_iter().map(|owner| (site.tenant.clone(), owner));
        self.state.batch.cases.removed_owners.extend(removed);
    }

    /// Applies the case changes that the command deferred.
    pub(crate) fn process_pending_cases(&mut self, rows: &mut dyn Rows) {
        let pending = std::mem::take(&mut self.state.batch.cases);
        for (tenant, case, since) in pending.called {
            self.fulfil_case_callback(rows, &tenant, (case, since));
        }
        // Drafts go first, because an outcome does not open a second case of the same kind.
        for key in pending.drafts {
            self.finish_draft(rows, &key);
        }
        for (key, draft) in pending.orphaned_drafts {
            self.write_draft(rows, &key, *draft);
        }
        for (tenant, call, agent, kind) in pending.to_open {
            self.open_for_outcome(rows, &tenant, (call, agent), kind);
        }
        for (tenant, call, customer) in pending.identified {
            let mut cases = cases_of_call(rows, &tenant, call);
            cases.extend(cases_of_numbers(rows, &tenant, &customer));
            for case in cases {
                if case.content.customer.is_none() {
                    let edit = CaseEdit { case: case.id, customer: Some(customer.clone()), ..CaseEdit::default() };
                    self.write_derived_change(rows, &tenant, CaseChange::Edit(edit), self.written_by());
                }
            }
        }
        for (tenant, owner) in pending.removed_owners {
            self.reassign_orphaned_cases(rows, &tenant, owner);
        }
        for (tenant, kind) in pending.due {
            let now = self.state.meta.now;
            for case in due_cases(rows, &tenant, &kind, (now, limits::CASE_BATCH)) {
                if self.state.meta.restored_at.is_some() && case.next_date() <= self.state.meta.restored_at {
                    let reason = "its deadline passed between the backup and the restore";
                    self.state.batch.case_actions.withheld.insert(case.id, reason);
                } else if self.state.meta.clock.is_unconfirmed() {
                    let reason = "its deadline passed while the cluster's date was unconfirmed";
                    self.state.batch.case_actions.withheld.insert(case.id, reason);
                }
                self.notify_due_dates(rows, &case);
                self.run_appointment_timers(rows, &case);
            }
        }
    }

    /// Writes a derived change, or skips it if it is no longer valid.
    fn write_derived_change(&mut self, rows: &mut dyn Rows, tenant: &TenantId, change: CaseChange, by: WrittenBy) {
        if let Ok(planned) = self.plan_case(rows, tenant, change) {
            self.write_case(rows, planned, by);
        }
    }

    /// Opens a case for an outcome, unless the call already has one of this kind, since an outcome can be selected
    /// repeatedly. If the customer has an open case of this kind, the call is added to it instead.
    fn open_for_outcome(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (call, agent): (CallId, Option<AgentId>),
        kind: KindName,
    ) {
        let existing = cases_of_call(rows, tenant, call);
        if existing.iter().any(|case| case.content.kind == kind) {
            return;
        }
        let by = match (self.written_by(), &agent) {
            // The agent dialled the outcome's feature code.
            (WrittenBy::System, Some(agent)) => WrittenBy::Token(agent.to_string()),
            (by, _) => by,
        };
        if let Some(open) = self.find_open_case_of_party(rows, tenant, call, &kind) {
            let edit = CaseEdit { case: open.id, call: Some(call), ..CaseEdit::default() };
            if let Ok(planned) = self.plan_case(rows, tenant, CaseChange::Edit(edit)) {
                self.write_case(rows, planned, by);
                self.case_event("case.changed", &open, []);
                return;
            }
        }
        let new = NewCase { call: Some(call), agent, ..NewCase::new(kind) };
        self.write_derived_change(rows, tenant, CaseChange::Open(new), by);
    }

    /// The remote party's newest open case of this kind for the same client. A party who is not a known customer is
    /// matched by number, but only if the number is verified.
    fn find_open_case_of_party(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        call: CallId,
        kind: &KindName,
    ) -> Option<Case> {
        let context = self.case_call_context(rows, tenant, call).ok()?;
        let customer = context.customer.and_then(|id| read_customer(rows, tenant, &id));
        let list = match &customer {
            Some(customer) => CaseList::Customer(customer.profile.id.clone()),
            None => CaseList::Number(context.number.filter(|_| context.is_verified)?),
        };
        let client = context.client.or_else(|| customer?.profile.client);
        let search = open_cases_of_caller(list);
        let is_match = |case: &Case| case.content.kind == *kind && case.content.client == client;
        let found = find_cases(rows, tenant, &search, is_match).cases;
        found.into_iter().max_by_key(|case| case.id)
    }

    /// Reassigns a removed owner's open cases, in batches.
    fn reassign_orphaned_cases(&mut self, rows: &mut dyn Rows, tenant: &TenantId, owner: CaseOwner) {
        let site = self.site(tenant).cloned();
        let Some(site) = site.filter(|site| !site.has_owner(&owner)) else {
            return;
        };
        let search = CaseSearch {
            is_closed: Some(false),
            ..first_cases(CaseList::Owner(Some(owner.clone())), limits::CASE_BATCH)
        };
        let found = find_cases(rows, tenant, &search, |_| true);
        for before in found.cases {
            let fallback = CaseSpec::default();
            let spec = site.case_kind(&before.content.kind).unwrap_or(&fallback);
            let mut after = before.clone();
            after.content.owner = initial_owner(&site, spec, None, before.queue.as_ref());
            after.version += 1;
            after.updated_at = self.state.meta.now;
            after.written_by = self.written_by();
            let subject = HistorySubject::Case(before.id);
            self.archive_version(rows, tenant, &subject, (&before).into());
            self.replace_case(rows, Some(&before), Some(&after));
            self.mark_case_customer_dirty(&after);
            let fields = [("from", Value::from(owner.to_string())), ("why", "the owner has left the site".into())];
            self.case_event("case.assigned", &after, fields);
            self.fire_case_trigger(&after, CaseTrigger::Assigned);
            self.sync_case_task(rows, Some(&before), &after);
        }
        if found.next.is_some() {
            let deadline = Deadline::OrphanedCases(tenant.clone(), owner);
            self.state.set_deadline(self.state.meta.now, deadline);
        }
    }

    /// Emits events and triggers for the case dates that have come due since the last check.
    fn notify_due_dates(&mut self, rows: &mut dyn Rows, before: &Case) {
        let now = self.state.meta.now;
        let is_due = |date: Option<TimeMs>| date.is_some_and(|date| before.notified_until < date && date <= now);
        let content = &before.content;
        let dates = [
            ("case.reminder", before.remind_at),
            ("case.step_late", before.step_due),
            ("case.call_back", content.call_back),
            ("case.overdue", content.due),
        ];
        let mut after = before.clone();
        after.notified_until = now;
        self.replace_case(rows, Some(before), Some(&after));
        for (kind, _) in dates.into_iter().filter(|(_, date)| is_due(*date)) {
            let step = Some(content.step.as_str()).filter(|step| !step.is_empty());
            self.case_event(kind, &after, [("step", Value::from(step))]);
            if let Some(trigger) = kind.strip_prefix("case.").and_then(CaseTrigger::from_name) {
                self.fire_case_trigger(&after, trigger);
            }
        }
    }

    /// A customer's queue priority from open cases: the highest among their case kinds.
    pub(crate) fn case_priority(
        &self,
        rows: &(impl RowsRead + ?Sized),
        tenant: &TenantId,
        customer: &CustomerId,
    ) -> i64 {
        let site = self.site(tenant);
        let site = site.filter(|site| site.records.cases.values().any(|kind| kind.priority != 0));
        let Some(site) = site else {
            return 0;
        };
        let search = open_cases_of_caller(CaseList::Customer(customer.clone()));
        let found = find_cases(rows, tenant, &search, |_| true);
        let kinds = found.cases.iter().map(|case| &case.content.kind);
        let priorities = kinds.filter_map(|kind| Some(site.case_kind(kind)?.priority));
        priorities.max().unwrap_or(0)
    }

    /// Clears a case's promised callback after an agent has spoken to the customer, unless a future callback was
    /// promised during that call.
    fn fulfil_case_callback(&mut self, rows: &mut dyn Rows, tenant: &TenantId, (id, since): (CaseId, TimeMs)) {
        let case = read_case(rows, tenant, id);
        let is_fulfilled = case.is_some_and(|case| {
            let promised = case.content.call_back;
            promised.is_some_and(|at| at <= self.state.meta.now || case.updated_at <= since)
        });
        let edit = CaseEdit { case: id, call_back: Some(TimeMs(0)), ..CaseEdit::default() };
        if is_fulfilled {
            self.write_derived_change(rows, tenant, CaseChange::Edit(edit), self.written_by());
        }
    }
}

/// Cases opened for a customer's numbers before the customer was identified.
fn cases_of_numbers(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, id: &CustomerId) -> Vec<Case> {
    let Some(customer) = read_customer(rows, tenant, id) else {
        return Vec::new();
    };
    let numbers = customer.profile.numbers.iter().copied();
    let search = CaseSearch {
        lists: numbers.map(CaseList::Number).collect(),
        limit: limits::CASES_PER_CALLER,
        scan_limit: limits::CASES_PER_CALLER,
        ..CaseSearch::default()
    };
    let is_visible = |case: &Case| customer.is_visible_to(case.content.client.as_ref());
    find_cases(rows, tenant, &search, is_visible).cases
}

fn open_cases_of_caller(list: CaseList) -> CaseSearch {
    CaseSearch {
        is_closed: Some(false),
        scan_limit: limits::CASES_PER_CALLER,
        ..first_cases(list, limits::CASES_PER_CALLER)
    }
}
