//! Opening, editing and deleting cases.
//!
//! A change is first validated (planned) and then written, so that it can be part of an atomic command. Invariants:
//! each case has the index rows given by [`index_rows`] and is counted in its kind's summary; each kind has a deadline
//! set for the earliest due date among its cases.

use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::case::{
    Case, CaseChange, CaseContent, CaseEdit, CaseList, CaseNote, CaseOwner, CaseProgress, CaseSearch, CaseSpec,
    CaseState, CaseStep, CaseStepTarget, NewCase, SlaDuration, UNASSIGNED, case_key, find_cases, first_due, index_rows,
    next_timer, read_case,
};
use strowger_model::crm::case_summary::CaseSummaryRow;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::canonical_id;
use strowger_model::crm::{Customer, Direction, HistorySubject, WrittenBy, field};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, CaseId, ClientName, CustomerId, HoursName, QueueName, TenantId};
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::operations::event::Value;
use strowger_model::outbound::task::Task;
use strowger_model::ports::{Rows, Table};
use strowger_model::site::Site;
use strowger_model::time::TimeMs;

use crate::Engine;
use crate::desktop::outcomes::check_text;

/// A validated case, with the version that it replaces. Writing it cannot fail.
pub(crate) struct PlannedCase {
    pub(super) before: Option<Case>,
    pub(super) after: Case,
}

impl PlannedCase {
    /// Merges the new note into an earlier one that it continues, since notes are autosaved while typing and resent on
    /// timeout. The earlier note must have been written at or after `since`, by the same author or by `agent`.
    pub(crate) fn merge_note(&mut self, since: TimeMs, agent: Option<&AgentId>) {
        let old_count = self.before.as_ref().map_or(0, |before| before.notes.len());
        if self.after.notes.len() <= old_count {
            return;
        }
        let Some(new) = self.after.notes.pop() else {
            return;
        };
        let is_continued = |note: &CaseNote| {
            let is_by_agent = agent.is_some_and(|agent| note.by.as_deref() == Some(agent.as_str()));
            let is_same_author = note.at >= since && (note.by == new.by || is_by_agent);
            is_same_author && (new.text.starts_with(&note.text) || note.text.starts_with(&new.text))
        };
        let index = self.after.notes.iter().position(is_continued);
        match index.and_then(|index| self.after.notes.get_mut(index)) {
            Some(note) if note.text.len() < new.text.len() => note.text = new.text,
            Some(_) => {}
            None => self.after.notes.push(new),
        }
    }
}

/// The call details inherited by its cases, or by a lead that an agent enters.
#[derive(Default)]
pub(crate) struct CaseCallContext {
    pub(crate) customer: Option<CustomerId>,
    pub(crate) number: Option<E164>,
    pub(crate) client: Option<ClientName>,
    pub(crate) queue: Option<QueueName>,
    /// The number is authenticated, or we dialled it.
    pub(crate) is_verified: bool,
}

fn check_in_future(what: &str, date: Option<TimeMs>, now: TimeMs) -> Result<(), Rejection> {
    if date.is_some_and(|date| date <= now) {
        return Err(Rejection::Conflict(format!("{what} is over already")));
    }
    Ok(())
}

fn check_external_id(rows: &dyn Rows, new: &Case) -> Result<(), Rejection> {
    let Some(id) = &new.external_id else {
        return Ok(());
    };
    if id.len() > limits::LABEL_BYTES || id.contains(char::is_control) {
        let reason = format!("the external ID must be one line of at most {} bytes", limits::LABEL_BYTES);
        return Err(Rejection::Conflict(reason));
    }
    let search = first_cases(CaseList::External(id.clone()), 1);
    let is_duplicate = |old: &Case| old.content.kind == new.content.kind && old.content.client == new.content.client;
    let found = find_cases(rows, &new.tenant, &search, is_duplicate).cases;
    found.first().map_or(Ok(()), |old| Err(Rejection::Conflict(format!("already imported as {}", old.id))))
}

impl Engine {
    pub(crate) fn change_case(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        change: CaseChange,
    ) -> Result<Reply, Rejection> {
        let skips_actions = matches!(&change, CaseChange::Open(new) if new.skip_actions);
        let planned = self.plan_case(rows, tenant, change)?;
        let is_history = planned.before.is_none() && !planned.after.is_open();
        let (id, version) = self.write_case(rows, planned, self.written_by());
        if skips_actions || is_history {
            self.state.batch.case_actions.queue.retain(|(_, case, _)| *case != id);
        }
        Ok(Reply::Case { id, version })
    }

    /// Removes a case with its history.
    pub(crate) fn delete_case(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        id: CaseId,
    ) -> Result<Reply, Rejection> {
        let case = read_case(rows, tenant, id);
        let case = case.ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        self.remove_case(rows, &case);
        self.mark_case_customer_dirty(&case);
        Ok(Reply::Done)
    }

    /// Marks a case's customer for re-segmentation.
    pub(crate) fn mark_case_customer_dirty(&mut self, case: &Case) {
        if let Some(customer) = &case.content.customer {
            self.mark_customer_dirty(&case.tenant, customer);
        }
    }

    pub(crate) fn remove_case(&mut self, rows: &mut dyn Rows, case: &Case) {
        let reason = (case.id, "the case was deleted");
        self.end_tasks_of_case(rows, &case.tenant, reason);
        for run in case.actions.iter().filter(|run| run.result.is_none()) {
            self.delete_job(rows, &run.queue(), &run.item());
        }
        self.delete_versions(rows, &case.tenant, &HistorySubject::Case(case.id));
        self.replace_case(rows, Some(case), None);
        self.case_event("case.deleted", case, []);
    }

    /// Removes a batch of a customer's cases with their history. Returns true if more may remain.
    pub(crate) fn remove_cases_of(&mut self, rows: &mut dyn Rows, tenant: &TenantId, customer: &CustomerId) -> bool {
        let search = first_cases(CaseList::Customer(customer.clone()), limits::RECORD_DELETE_BATCH);
        let found = find_cases(rows, tenant, &search, |_| true);
        for case in &found.cases {
            self.remove_case(rows, case);
        }
        found.next.is_some()
    }

    /// Validates a change, and computes the resulting case.
    pub(crate) fn plan_case(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        change: CaseChange,
    ) -> Result<PlannedCase, Rejection> {
        let site = self.known_site(tenant)?;
        match change {
            CaseChange::Open(new) => {
                let planned = self.plan_new_case(rows, site, new)?;
                check_external_id(rows, &planned.after)?;
                Ok(planned)
            }
            CaseChange::Edit(edit) => self.plan_case_edit(rows, site, edit),
        }
    }

    fn plan_new_case(&self, rows: &dyn Rows, site: &Site, new: NewCase) -> Result<PlannedCase, Rejection> {
        let (now, tenant) = (self.state.meta.now, &site.tenant);
        let spec = site.case_kind(&new.kind);
        let spec = spec.ok_or_else(|| Rejection::NotFound(format!("kind of case {}", new.kind)))?;
        let context = match new.call {
            Some(call) => self.case_call_context(rows, tenant, call)?,
            None => CaseCallContext::default(),
        };
        let customer = match &new.customer {
            Some(id) => Some(require_customer(rows, tenant, id)?),
            // The call's customer may have been deleted since.
            None => context.customer.and_then(|id| read_customer(rows, tenant, &id)),
        };
        let customer_client = customer.as_ref().and_then(|customer| customer.profile.client.clone());
        let is_unknown = |client: &&ClientName| !site.clients.contains_key(*client);
        if let Some(client) = new.client.as_ref().filter(is_unknown) {
            return Err(Rejection::NotFound(format!("client {client}")));
        }
        // The call's or customer's client may have been removed from the site since; the case is still created.
        let client = new.client.or(context.client).or(customer_client);
        let owner = match new.owner {
            Some(owner) => Some(require_owner(site, owner)?),
            None => new
                .call
                .zip(client.as_ref())
                .filter(|_| self.has_level(3))
                .and_then(|(call, client)| {
                    self.owner_within_client(rows, (site, spec), (call, new.agent.as_ref()), client)
                })
                .or_else(|| initial_owner(site, spec, new.agent.as_ref(), context.queue.as_ref())),
        };
        check_in_future("the date", new.due.filter(|_| new.external_id.is_none()), now)?;
        check_in_future("the time of the call back", new.call_back, now)?;
        let step = spec.steps.first();
        let content = CaseContent {
            kind: new.kind,
            subject: new.subject,
            state: CaseState::Open,
            owner,
            step: step.map(|step| step.title.clone()).unwrap_or_default(),
            due: new.due.or_else(|| self.sla_deadline(site, spec, spec.due)),
            call_back: new.call_back,
            customer: customer.map(|customer| customer.profile.id),
            client,
            number: new.number.or(context.number),
            fields: new.fields,
        };
        content.check().map_err(Rejection::Conflict)?;
        field::check_values(&spec.fields, None, &content.fields).map_err(Rejection::Conflict)?;
        let mut case = Case {
            id: CaseId::default(),
            tenant: tenant.clone(),
            version: 1,
            opened_at: now,
            updated_at: now,
            closed_at: None,
            reopened: 0,
            actions: Vec::new(),
            external_id: new.external_id,
            calls: new.call.into_iter().collect(),
            queue: context.queue,
            is_number_verified: new.number.is_some() || context.is_verified,
            notes: Vec::new(),
            appointments: Vec::new(),
            remind_at: None,
            step_due: self.sla_deadline(site, spec, step.and_then(|step| step.due)),
            notified_until: now,
            written_by: WrittenBy::default(),
            content,
        };
        schedule_reminder(&mut case, spec, now);
        if let Some(progress) = new.progress {
            self.restore_progress(&mut case, (site, spec), *progress)?;
        }
        self.add_note(&mut case, new.note)?;
        Ok(PlannedCase { before: None, after: case })
    }

    /// Restores an imported case's step, state and dates.
    fn restore_progress(
        &self,
        case: &mut Case,
        (site, spec): (&Site, &CaseSpec),
        progress: CaseProgress,
    ) -> Result<(), Rejection> {
        let now = self.state.meta.now;
        if let Some(title) = progress.step {
            let step = resolve_step(spec, case, CaseStepTarget::Named(title))?;
            case.content.step.clone_from(&step.title);
            case.step_due = self.sla_deadline(site, spec, step.due);
        }
        if let Some(state) = progress.state.or(progress.closed_at.map(|_| CaseState::Closed)) {
            self.set_case_state(case, (site, spec), state);
        }
        case.opened_at = progress.opened_at.into_iter().chain(progress.closed_at).fold(now, Ord::min);
        if !case.is_open() {
            case.closed_at = Some(progress.closed_at.unwrap_or(case.opened_at).min(now));
        }
        Ok(())
    }

    fn plan_case_edit(&self, rows: &dyn Rows, site: &Site, edit: CaseEdit) -> Result<PlannedCase, Rejection> {
        let (now, tenant, id) = (self.state.meta.now, &site.tenant, edit.case);
        let before = read_case(rows, tenant, id);
        let before = before.ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        let version = before.version;
        if edit.expected.is_some_and(|expected| expected != version) {
            return Err(Rejection::Conflict(format!("{id} is at version {version}")));
        }
        // A kind that was removed from the site has no rules.
        let fallback = CaseSpec::default();
        let spec = site.case_kind(&before.content.kind).unwrap_or(&fallback);
        let mut case = before.clone();
        if let Some(state) = edit.state {
            self.set_case_state(&mut case, (site, spec), state);
        }
        // Clearing the callback is allowed on a closed case: the customer may have been called just before it was
        // closed.
        let sets_callback = edit.call_back.is_some_and(|time| time > TimeMs(0));
        let has_dates = edit.due.is_some() || sets_callback || edit.step.is_some();
        if has_dates && !case.is_open() {
            let reason = format!("{id} is closed: open it again first");
            return Err(Rejection::Conflict(reason));
        }
        if let Some(to) = edit.step {
            let step = resolve_step(spec, &case, to)?;
            case.content.step.clone_from(&step.title);
            if step.title != before.content.step || !self.has_level(3) {
                case.step_due = self.sla_deadline(site, spec, step.due);
            }
        }
        if edit.due.is_some() && edit.due != case.content.due {
            check_in_future("the date", edit.due, now)?;
            case.content.due = edit.due;
            schedule_reminder(&mut case, spec, now);
        }
        match edit.call_back {
            None => {}
            Some(TimeMs(0)) => case.content.call_back = None,
            same if same == case.content.call_back => {}
            time => {
                check_in_future("the time of the call back", time, now)?;
                case.content.call_back = time;
            }
        }
        if let Some(owner) = edit.owner {
            case.content.owner = Some(require_owner(site, owner)?);
        }
        if let Some(customer) = edit.customer {
            let customer = require_customer(rows, tenant, &customer)?;
            let is_replaced = case.content.customer.as_ref().is_some_and(|old| *old != customer.profile.id);
            if is_replaced && self.has_level(3) {
                // The number would still reach the former customer.
                case.content.number.take_if(|number| !customer.profile.numbers.contains(number));
            }
            case.content.customer = Some(customer.profile.id);
        }
        if let Some(subject) = edit.subject {
            case.content.subject = subject;
        }
        case.content.fields.extend(edit.fields);
        case.content.fields.retain(|_, text| !text.is_empty());
        case.content.check().map_err(Rejection::Conflict)?;
        let fields = (&before.content.fields, &case.content.fields);
        field::check_values(&spec.fields, Some(fields.0), fields.1).map_err(Rejection::Conflict)?;
        if let Some(call) = edit.call {
            self.check_call_exists(rows, tenant, call)?;
            case.add_call(call);
        }
        self.add_note(&mut case, edit.note)?;
        Ok(PlannedCase { before: Some(before), after: case })
    }

    /// The initial owner of a call's case, skipping an agent or queue that serves only other clients and so cannot see
    /// it.
    fn owner_within_client(
        &self,
        rows: &dyn Rows,
        (site, spec): (&Site, &CaseSpec),
        (call, agent): (CallId, Option<&AgentId>),
        client: &ClientName,
    ) -> Option<CaseOwner> {
        let serves = |queue: &QueueName| site.client_of_queue(queue).is_none_or(|queue_client| queue_client == client);
        let agent = agent.filter(|id| {
            site.agents.get(*id).is_some_and(|agent| agent.queues.is_empty() || agent.queues.iter().any(serves))
        });
        let cdr = self.ended_call_cdr(rows, call);
        let attribution = match &cdr {
            Some(cdr) => cdr.attribution(),
            None => self.state.calls.get(&call)?.attribution(),
        };
        let queue = attribution.queues().find(|queue| serves(queue));
        initial_owner(site, spec, agent, queue)
    }

    /// Changes a case's state. Reopening recomputes its dates unless they are still in the future, and reassigns it if
    /// its owner was removed from the site.
    fn set_case_state(&self, case: &mut Case, (site, spec): (&Site, &CaseSpec), state: CaseState) {
        let (now, was_open) = (self.state.meta.now, case.is_open());
        case.content.state = state;
        match (was_open, case.is_open()) {
            (true, false) => {
                case.closed_at = Some(now);
                case.cancel_future_booking(now);
                (case.content.call_back, case.step_due) = (None, None);
            }
            (false, true) => {
                case.closed_at = None;
                case.reopened += 1;
                case.notified_until = now;
                let owner = case.content.owner.take();
                let owner = owner.filter(|owner| site.has_owner(owner));
                let fallback = || initial_owner(site, spec, None, case.queue.as_ref());
                case.content.owner = owner.or_else(fallback);
                if case.content.due.is_none_or(|due| due <= now) {
                    case.content.due = self.sla_deadline(site, spec, spec.due);
                }
                let step = spec.step(&case.content.step);
                case.step_due = self.sla_deadline(site, spec, step.and_then(|step| step.due));
                schedule_reminder(case, spec, now);
            }
            _ => {}
        }
    }

    /// The deadline of an SLA term that starts now, in the case kind's business hours.
    fn sla_deadline(&self, site: &Site, spec: &CaseSpec, term: Option<SlaDuration>) -> Option<TimeMs> {
        let now = self.state.meta.now;
        let key = |hours: &HoursName| (site.tenant.clone(), hours.clone());
        let hours = spec.hours.as_ref().and_then(|name| self.state.hours.get(&key(name)));
        let open = hours.map(|hours| &hours.times);
        Some(term?.deadline(now, open, &site.clock(now)))
    }

    fn add_note(&self, case: &mut Case, text: String) -> Result<(), Rejection> {
        if text.trim().is_empty() {
            return Ok(());
        }
        check_text("the note", &text, limits::NOTE_BYTES)?;
        let bytes: usize = case.notes.iter().map(|note| note.text.len()).sum();
        if bytes + text.len() > limits::CASE_NOTES_BYTES {
            let reason = "the notes of this case are full: open another one for what follows";
            return Err(Rejection::Conflict(reason.to_owned()));
        }
        case.notes.push(CaseNote { at: self.state.meta.now, by: self.state.batch.author.clone(), text });
        Ok(())
    }

    pub(crate) fn case_call_context(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        id: CallId,
    ) -> Result<CaseCallContext, Rejection> {
        self.check_call_exists(rows, tenant, id)?;
        // The CDR has the number in the trunk's format, so take the E.164 form from the last-call record of an agent
        // who handled the call.
        let agents = self.state.agents.iter().filter(|(key, _)| key.0 == *tenant);
        let mut last_calls = agents.filter_map(|(_, agent)| agent.desktop.last.as_ref());
        let last = last_calls.find(|last| last.call == id);
        let number = last.and_then(|last| last.number.parse::<E164>().ok());
        let live = self.state.calls.get(&id).filter(|call| !call.is_cdr_written);
        if let Some(call) = live {
            let party = Some(self.served_party(call)).filter(|party| !party.hidden);
            let client = || self.outbound_client(call);
            return Ok(CaseCallContext {
                customer: call.customer.clone(),
                number: number.or(party.and_then(|party| party.e164)),
                client: call.client.clone().or_else(client),
                queue: call.queue_entry.as_ref().map(|queue_entry| queue_entry.queue.clone()),
                is_verified: call.from.is_authenticated(),
            });
        }
        let cdr = self.ended_call_cdr(rows, id);
        let cdr = cdr.ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        let customer = cdr.customer;
        Ok(CaseCallContext {
            // The CDR may reference a customer who has since been merged.
            customer: customer.map(|id| canonical_id(rows, tenant, id)),
            number,
            client: cdr.client,
            queue: cdr.queue,
            is_verified: cdr.trunk.is_some() || cdr.direction == Direction::Out,
        })
    }

    /// Writes a planned case and syncs its callback task. Returns its id and version.
    pub(crate) fn write_case(&mut self, rows: &mut dyn Rows, planned: PlannedCase, by: WrittenBy) -> (CaseId, u64) {
        let before = planned.before.clone();
        let after = self.store_case(rows, planned, by);
        self.sync_case_task(rows, before.as_ref(), &after);
        (after.id, after.version)
    }

    /// Writes a planned case without syncing its task, and returns it.
    pub(crate) fn store_case(
        &mut self,
        rows: &mut dyn Rows,
        PlannedCase { before, mut after }: PlannedCase,
        by: WrittenBy,
    ) -> Case {
        let Some(before) = before else {
            after.id = CaseId(self.mint_id());
            after.written_by = by;
            self.replace_case(rows, None, Some(&after));
            self.mark_case_customer_dirty(&after);
            self.case_event("case.opened", &after, []);
            self.fire_case_changes(None, &after);
            return after;
        };
        if before == after {
            return after;
        }
        if before.content != after.content || before.appointments != after.appointments {
            after.version += 1;
            after.updated_at = self.state.meta.now;
            after.written_by = by;
            let subject = HistorySubject::Case(after.id);
            self.archive_version(rows, &after.tenant, &subject, (&before).into());
            self.mark_case_customer_dirty(&before);
            self.mark_case_customer_dirty(&after);
        }
        self.replace_case(rows, Some(&before), Some(&after));
        self.emit_case_changes(&before, &after);
        after
    }

    /// Moves a case to another customer, bypassing its kind's validation.
    pub(crate) fn move_case_to_customer(
        &mut self,
        rows: &mut dyn Rows,
        before: Case,
        (customer, by): (&CustomerId, WrittenBy),
    ) {
        let mut after = before.clone();
        after.content.customer = Some(customer.clone());
        let before = Some(before);
        self.store_case(rows, PlannedCase { before, after }, by);
    }

    /// Emits an event for each change.
    fn emit_case_changes(&mut self, before: &Case, after: &Case) {
        let (old, new) = (&before.content, &after.content);
        self.fire_case_changes(Some(before), after);
        if before.is_open() != after.is_open() {
            let event_kind = if after.is_open() { "case.reopened" } else { "case.closed" };
            self.case_event(event_kind, after, []);
        }
        if old.owner != new.owner {
            let from = [("from", Value::from(owner_label(old.owner.as_ref())))];
            self.case_event("case.assigned", after, from);
        }
        if old.step != new.step {
            let step = [("step", Value::from(new.step.as_str()))];
            self.case_event("case.step", after, step);
        }
        if let Some((kind, trigger)) = after.appointment_event_since(before) {
            self.fire_case_trigger(after, trigger);
            self.case_event(kind, after, after.appointment_fields());
        }
        if before.notes.len() != after.notes.len() {
            self.case_event("case.note", after, []);
        }
        let mut rest = old.clone();
        rest.owner.clone_from(&new.owner);
        rest.step.clone_from(&new.step);
        if before.is_open() != after.is_open() {
            (rest.state, rest.due, rest.call_back) = (new.state, new.due, new.call_back);
        }
        if rest != *new {
            self.case_event("case.changed", after, []);
        }
    }

    pub(crate) fn case_event(
        &mut self,
        kind: &str,
        case: &Case,
        extra: impl IntoIterator<Item = (&'static str, Value)>,
    ) {
        let content = &case.content;
        let agent = match &content.owner {
            Some(CaseOwner::Agent(agent)) => Some(agent.to_string()),
            _ => None,
        };
        let owner_queue = match &content.owner {
            Some(CaseOwner::Queue(queue)) => Some(queue.to_string()),
            _ => None,
        };
        let queue = owner_queue.or_else(|| case.queue.as_ref().map(ToString::to_string));
        let customer = content.customer.as_ref().map(ToString::to_string);
        let client = content.client.as_ref().map(ToString::to_string);
        let fields = [
            ("kind", Value::from(content.kind.as_str())),
            ("state", content.state.as_str().into()),
            ("owner", owner_label(content.owner.as_ref()).into()),
            ("agent", agent.into()),
            ("queue", queue.into()),
            ("customer", customer.into()),
            ("client", client.into()),
            ("due", content.due.map(TimeMs::rfc3339).into()),
        ];
        self.event(kind, case.id, fields.into_iter().chain(extra));
    }

    /// Replaces a case, and updates its index rows and its kind's summary.
    pub(crate) fn replace_case(&mut self, rows: &mut dyn Rows, before: Option<&Case>, after: Option<&Case>) {
        let Some(case) = after.or(before) else {
            return;
        };
        let old = before.map(index_rows).unwrap_or_default();
        let new = after.map(index_rows).unwrap_or_default();
        let mut writer = self.writer(rows);
        writer.update_index(Table::CaseIndex, &old, &new);
        let key = case_key(&case.tenant, case.id);
        match after {
            Some(after) => writer.put(Table::Case, &key, after),
            None => writer.delete(Table::Case, &key),
        }
        self.update_case_summary(rows, case, (before, after));
    }

    /// Updates a kind's summary after a case has changed, and sets the deadline for its next date.
    fn update_case_summary(&mut self, rows: &dyn Rows, case: &Case, (before, after): (Option<&Case>, Option<&Case>)) {
        let (tenant, kind) = (&case.tenant, &case.content.kind);
        let key = (tenant.clone(), kind.clone());
        let existing = self.state.case_summaries.get(&key).cloned();
        let mut summary = existing.unwrap_or_else(|| CaseSummaryRow::new(key.0.clone(), key.1.clone()));
        let open = |case: Option<&Case>| u64::from(case.is_some_and(Case::is_open));
        let overdue = |case: Option<&Case>| u64::from(case.is_some_and(Case::is_overdue));
        summary.open = (summary.open + open(after)).saturating_sub(open(before));
        summary.overdue = (summary.overdue + overdue(after)).saturating_sub(overdue(before));
        summary.first_due = first_due(rows, tenant, kind);
        let check_at = next_timer(rows, tenant, kind);
        let deadline = || Deadline::Case(tenant.clone(), kind.clone());
        if let Some(old) = summary.next_check_at.filter(|_| summary.next_check_at != check_at) {
            self.cancel_deadline(old, deadline());
        }
        if let Some(next) = check_at {
            self.state.set_deadline(next, deadline());
        }
        summary.next_check_at = check_at;
        if summary.open > 0 {
            self.state.case_summaries.insert(summary);
        } else {
            self.state.case_summaries.remove(&key);
        }
    }

    /// Records a task's last attempt on its case, with the time of the next one. The callback stays pending if the
    /// customer was not reached.
    pub(crate) fn record_case_attempt(&mut self, rows: &mut dyn Rows, task: &Task) {
        let last = task.attempts.last().filter(|_| task.call().is_none());
        let Some((case, last)) = task.case.zip(last) else {
            return;
        };
        let call_back = if self.is_action_task(task) || self.has_other_case_task(rows, task) {
            None
        } else if task.state.is_open() {
            Some(task.due).filter(|due| *due > self.state.meta.now)
        } else {
            task.is_reached.then_some(TimeMs(0))
        };
        let edit = CaseEdit { case, call: Some(last.call), call_back, ..CaseEdit::default() };
        // The case may have been closed or removed.
        if let Ok(planned) = self.plan_case(rows, &task.tenant, CaseChange::Edit(edit)) {
            self.store_case(rows, planned, self.written_by());
        }
    }
}

/// The owner of a new case: the kind's configured owner, else the agent who opened it, else its call's queue.
pub(crate) fn initial_owner(
    site: &Site,
    spec: &CaseSpec,
    agent: Option<&AgentId>,
    queue: Option<&QueueName>,
) -> Option<CaseOwner> {
    let agent = agent.cloned().map(CaseOwner::Agent);
    let queue = queue.cloned().map(CaseOwner::Queue);
    let owners = [spec.owner.clone(), agent, queue];
    let mut candidates = owners.into_iter().flatten();
    candidates.find(|owner| site.has_owner(owner))
}

fn owner_label(owner: Option<&CaseOwner>) -> String {
    owner.map_or_else(|| UNASSIGNED.to_owned(), ToString::to_string)
}

fn require_owner(site: &Site, owner: CaseOwner) -> Result<CaseOwner, Rejection> {
    if site.has_owner(&owner) {
        return Ok(owner);
    }
    Err(Rejection::NotFound(format!("owner {owner} in the site")))
}

fn require_customer(rows: &dyn Rows, tenant: &TenantId, id: &CustomerId) -> Result<Customer, Rejection> {
    // A client or import file may still use the id of a merged customer.
    let customer = read_customer(rows, tenant, &canonical_id(rows, tenant, id.clone()));
    customer.ok_or_else(|| Rejection::NotFound(format!("customer {id}")))
}

fn resolve_step<'s>(spec: &'s CaseSpec, case: &Case, to: CaseStepTarget) -> Result<&'s CaseStep, Rejection> {
    let kind = &case.content.kind;
    match to {
        CaseStepTarget::Named(title) => {
            let step = spec.step(&title);
            step.ok_or_else(|| Rejection::NotFound(format!("step \"{title}\" of a {kind}")))
        }
        CaseStepTarget::Next => spec.next_step(&case.content.step).ok_or_else(|| {
            Rejection::Conflict(match spec.steps.last() {
                Some(last) => format!("\"{}\" is the last step: close the case", last.title),
                None => format!("a {kind} has no steps"),
            })
        }),
    }
}

fn schedule_reminder(case: &mut Case, spec: &CaseSpec, now: TimeMs) {
    let reminder = case.content.due.zip(spec.remind);
    let reminder = reminder.map(|(due, lead)| due.before(lead.as_ms()));
    case.remind_at = reminder.filter(|at| *at > now);
}

/// A search for the first `limit` cases of a list. The scan is unbounded, because a bounded one would hit the same
/// dangling index rows on every search.
pub(crate) fn first_cases(list: CaseList, limit: usize) -> CaseSearch {
    CaseSearch { lists: vec![list], limit, scan_limit: usize::MAX, ..CaseSearch::default() }
}
