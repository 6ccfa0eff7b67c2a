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
        let introduced = (tenant.clone(), call, customer.clone());
        self.state.batch.cases.introduced.push(introduced);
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
        let left = agents.chain(queues).filter(|owner| !site.has_owner(owner));
        let left: BTreeSet<CaseOwner> = left.chain(teams).collect();
        let left = left.into_iter().map(|owner| (site.tenant.clone(), owner));
        self.state.batch.cases.left.extend(left);
    }

    /// Applies the case changes that the command deferred.
    pub(crate) fn process_pending_cases(&mut self, rows: &mut dyn Rows) {
        let noted = std::mem::take(&mut self.state.batch.cases);
        for (tenant, case, since) in noted.called {
            self.customer_called(rows, &tenant, (case, since));
        }
        // Drafts go first, because an outcome does not open a second case of the same kind.
        for key in noted.drafts {
            self.finish_draft(rows, &key);
        }
        for (key, draft) in noted.left_behind {
            self.write_draft(rows, &key, *draft);
        }
        for (tenant, call, agent, kind) in noted.wanted {
            self.open_for_outcome(rows, &tenant, (call, agent), kind);
        }
        for (tenant, call, customer) in noted.introduced {
            let mut cases = cases_of_call(rows, &tenant, call);
            cases.extend(cases_of_numbers(rows, &tenant, &customer));
            for case in cases {
                if case.content.customer.is_none() {
                    let edit = CaseEdit { case: case.id, customer: Some(customer.clone()), ..CaseEdit::default() };
                    self.write_following(rows, &tenant, CaseChange::Edit(edit), self.written_by());
                }
            }
        }
        for (tenant, owner) in noted.left {
            self.owner_left(rows, &tenant, owner);
        }
        for (tenant, kind) in noted.due {
            let now = self.state.meta.now;
            for case in due_cases(rows, &tenant, &kind, (now, limits::CASES_AT_ONCE)) {
                if self.state.meta.restored_at.is_some() && case.next_date() <= self.state.meta.restored_at {
                    let reason = "its deadline passed between the backup and the restore";
                    self.state.batch.case_actions.withheld.insert(case.id, reason);
                } else if self.state.meta.clock.is_unconfirmed() {
                    let reason = "its deadline passed while the cluster's date was unconfirmed";
                    self.state.batch.case_actions.withheld.insert(case.id, reason);
                }
                self.tell_dates(rows, &case);
                self.run_appointment_timers(rows, &case);
            }
        }
    }

    /// Writes a derived change, or skips it if it is no longer valid.
    fn write_following(&mut self, rows: &mut dyn Rows, tenant: &TenantId, change: CaseChange, by: WrittenBy) {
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
        let known = cases_of_call(rows, tenant, call);
        if known.iter().any(|case| case.content.kind == kind) {
            return;
        }
        let by = match (self.written_by(), &agent) {
            // The agent dialled the outcome's feature code.
            (WrittenBy::Exchange, Some(agent)) => WrittenBy::Token(agent.to_string()),
            (by, _) => by,
        };
        if let Some(open) = self.open_case_of_party(rows, tenant, call, &kind) {
            let edit = CaseEdit { case: open.id, call: Some(call), ..CaseEdit::default() };
            if let Ok(planned) = self.plan_case(rows, tenant, CaseChange::Edit(edit)) {
                self.write_case(rows, planned, by);
                self.case_event("case.changed", &open, []);
                return;
            }
        }
        let new = NewCase { call: Some(call), agent, ..NewCase::new(kind) };
        self.write_following(rows, tenant, CaseChange::Open(new), by);
    }

    /// The remote party's newest open case of this kind for the same client. A non-customer is identified by a verified
    /// number.
    fn open_case_of_party(&self, rows: &dyn Rows, tenant: &TenantId, call: CallId, kind: &KindName) -> Option<Case> {
        let facts = self.case_call_context(rows, tenant, call).ok()?;
        let customer = facts.customer.and_then(|id| read_customer(rows, tenant, &id));
        let list = match &customer {
            Some(customer) => CaseList::Customer(customer.profile.id.clone()),
            None => CaseList::Number(facts.number.filter(|_| facts.is_proven)?),
        };
        let client = facts.client.or_else(|| customer?.profile.client);
        let search = open_cases_of_caller(list);
        let is_same = |case: &Case| case.content.kind == *kind && case.content.client == client;
        let found = find_cases(rows, tenant, &search, is_same).cases;
        found.into_iter().max_by_key(|case| case.id)
    }

    /// Reassigns a removed owner's open cases, in batches.
    fn owner_left(&mut self, rows: &mut dyn Rows, tenant: &TenantId, owner: CaseOwner) {
        let site = self.site(tenant).cloned();
        let Some(site) = site.filter(|site| !site.has_owner(&owner)) else {
            return;
        };
        let search = CaseSearch {
            is_over: Some(false),
            ..first_cases(CaseList::Owner(Some(owner.clone())), limits::CASES_AT_ONCE)
        };
        let found = find_cases(rows, tenant, &search, |_| true);
        for before in found.cases {
            let unknown = CaseSpec::default();
            let spec = site.case_kind(&before.content.kind).unwrap_or(&unknown);
            let mut after = before.clone();
            after.content.owner = initial_owner(&site, spec, None, before.queue.as_ref());
            after.version += 1;
            after.updated_at = self.state.meta.now;
            after.written_by = self.written_by();
            let of = HistorySubject::Case(before.id);
            self.archive_version(rows, tenant, &of, (&before).into());
            self.replace_case(rows, Some(&before), Some(&after));
            self.mark_case_customer_dirty(&after);
            let fields = [("from", Value::from(owner.to_string())), ("why", "the owner has left the site".into())];
            self.case_event("case.assigned", &after, fields);
            self.fire_case_trigger(&after, CaseTrigger::Assigned);
            self.sync_case_task(rows, Some(&before), &after);
        }
        if found.next.is_some() {
            let deadline = Deadline::CasesOf(tenant.clone(), owner);
            self.state.set_deadline(self.state.meta.now, deadline);
        }
    }

    /// Emits events and triggers for the case dates that have come due since the last check.
    fn tell_dates(&mut self, rows: &mut dyn Rows, before: &Case) {
        let now = self.state.meta.now;
        let has_come = |date: Option<TimeMs>| date.is_some_and(|date| before.told_to < date && date <= now);
        let content = &before.content;
        let dates = [
            ("case.reminder", before.remind_at),
            ("case.step_late", before.step_due),
            ("case.call_back", content.call_back),
            ("case.overdue", content.due),
        ];
        let mut after = before.clone();
        after.told_to = now;
        self.replace_case(rows, Some(before), Some(&after));
        for (kind, _) in dates.into_iter().filter(|(_, date)| has_come(*date)) {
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
        let scores = kinds.filter_map(|kind| Some(site.case_kind(kind)?.priority));
        scores.max().unwrap_or(0)
    }

    /// Clears a case's promised callback after an agent has spoken to the customer, unless a future callback was
    /// promised during that call.
    fn customer_called(&mut self, rows: &mut dyn Rows, tenant: &TenantId, (id, since): (CaseId, TimeMs)) {
        let case = read_case(rows, tenant, id);
        let is_kept = case.is_some_and(|case| {
            let promised = case.content.call_back;
            promised.is_some_and(|at| at <= self.state.meta.now || case.updated_at <= since)
        });
        let kept = CaseEdit { case: id, call_back: Some(TimeMs(0)), ..CaseEdit::default() };
        if is_kept {
            self.write_following(rows, tenant, CaseChange::Edit(kept), self.written_by());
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
        most: limits::CASES_OF_CALLER,
        look_at: limits::CASES_OF_CALLER,
        ..CaseSearch::default()
    };
    let is_theirs = |case: &Case| customer.is_visible_to(case.content.client.as_ref());
    find_cases(rows, tenant, &search, is_theirs).cases
}

fn open_cases_of_caller(list: CaseList) -> CaseSearch {
    CaseSearch { is_over: Some(false), look_at: limits::CASES_OF_CALLER, ..first_cases(list, limits::CASES_OF_CALLER) }
}
