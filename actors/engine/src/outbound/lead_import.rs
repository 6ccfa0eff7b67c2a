//! Imports leads into a list. Each row is compared with all tasks of the campaign, whichever list they are on.
//!
//! Invariants: a person gets no second open lead, except for another account; a finished lead is reopened only with
//! `recycle`, or by a corrected number if it was never reached; a DNC mark or a finished status closes the person's open
//! lead; a row never changes the name or columns on another list.

use strowger_model::command::{LeadAction, LeadBatch, LeadsImported, NewLead, Rejection};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::canonical_id;
use strowger_model::ids::{ListId, TaskId, TenantId};
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::operations::event::Value;
use strowger_model::outbound::dial_result::MACHINE_OUTCOME;
use strowger_model::outbound::lead::{Lead, LeadClosure, is_heading};
use strowger_model::outbound::lead_id::IdMatch;
use strowger_model::outbound::list::DEFAULT_LIST;
use strowger_model::outbound::personalisation::{EMAIL, address_key};
use strowger_model::outbound::task::{NewTask, Task, TaskState, is_do_not_call, keys, read_task, tasks_by_index};
use strowger_model::ports::Rows;
use strowger_model::site::Site;

use crate::Engine;
use crate::outbound::call_list::{PlannedTask, campaign_of, resolve_task_number};

const LEAD_FILE_DNC_REASON: &str = "marked do-not-call in a lead file";
const AMBIGUOUS: &str = "a finished lead has this ID with another number, and may be the same person; if it is not, \
    give the row another ID or none";
const UNKNOWN_ID: &str = "no valid phone number, and no lead has this ID and name; add the number";
const SHARED_ID: &str = "no valid phone number, and several leads have this ID; add the number or the full name";
const TOO_MANY_LISTS: &str =
    "the lead is on 64 lists already; remove old lists, or load each day's file into the same list";

enum RowResult {
    Added(TaskId),
    Open(TaskId, Option<ListId>),
    Skipped,
    Finished,
    DoNotCall,
    Rejected(&'static str),
}

#[derive(Default)]
struct RowFlags {
    is_updated: bool,
    is_ambiguous: bool,
    shares_number: bool,
}

impl Engine {
    pub(crate) fn import_leads(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        mut batch: LeadBatch,
    ) -> Result<LeadsImported, Rejection> {
        let site = self.known_site(tenant)?.clone();
        campaign_of(&site, &batch.campaign)?;
        if batch.leads.len() > limits::TASKS_PER_COMMAND {
            return Err(Rejection::Unreadable);
        }
        self.check_not_undoing(&(tenant.clone(), batch.campaign.clone()))?;
        let list = self.upsert_list(tenant, &batch).map_err(Rejection::List)?;
        self.begin_journal(tenant, &batch, list);
        let list = Some(list);
        let mut report = LeadsImported::default();
        for (index, mut new) in (0u64..).zip(std::mem::take(&mut batch.leads)) {
            new.task.campaign = batch.campaign.clone();
            new.lead.list = list;
            let mut flags = RowFlags::default();
            match self.import_lead(rows, &site, &batch, new, &mut flags) {
                Ok(RowResult::Added(id)) => {
                    (report.created, report.task) = (report.created + 1, Some(id));
                    report.shared += u64::from(flags.shares_number);
                }
                Ok(RowResult::Open(id, current_list)) => {
                    (report.known, report.task) = (report.known + 1, Some(id));
                    report.elsewhere += u64::from(current_list != list);
                }
                Ok(RowResult::Skipped) => report.skipped += 1,
                Ok(RowResult::Finished) => report.finished += 1,
                Ok(RowResult::DoNotCall) => report.dnc.push(index),
                Ok(RowResult::Rejected(reason)) => report.refused.push((index, reason.to_owned())),
                Err(rejection) => report.refused.push((index, rejection.to_string())),
            }
            report.updated += u64::from(flags.is_updated);
            report.ambiguous.extend(flags.is_ambiguous.then_some(index));
        }
        self.end_journal(rows, tenant);
        if report.created > 0 {
            let fields = [
                ("made", Value::from(report.created)),
                ("known", report.known.into()),
                ("by_rule", Value::from(None::<&str>)),
            ];
            self.campaign_event("campaign.listed", tenant, &batch.campaign, fields);
        }
        Ok(report)
    }

    fn import_lead(
        &mut self,
        rows: &mut dyn Rows,
        site: &Site,
        batch: &LeadBatch,
        new: NewLead,
        flags: &mut RowFlags,
    ) -> Result<RowResult, Rejection> {
        let (tenant, action, mut request) = (&site.tenant, new.action, new.task);
        request.customer = request.customer.map(|id| canonical_id(rows, tenant, id));
        let address = request.data.values.get(EMAIL).and_then(|text| address_key(text));
        if action != LeadAction::Dial
            && resolve_task_number(rows, tenant, &request, address).is_err()
            && let Err(reason) = self.fill_recipient_by_id(rows, tenant, &new.lead, &mut request)
        {
            return Ok(RowResult::Rejected(reason));
        }
        let extra_numbers = new.lead.alternates.iter().chain(&new.lead.other_numbers);
        let customer =
            request.customer.as_ref().filter(|_| self.has_level(4)).and_then(|id| read_customer(rows, tenant, id));
        let customer_numbers = customer.into_iter().flat_map(|customer| customer.profile.numbers);
        let mut recipients =
            request.number.into_iter().chain(address).chain(extra_numbers.copied()).chain(customer_numbers);
        let level = self.state.meta.feature_level;
        let is_dialable =
            action == LeadAction::Dial && !recipients.any(|key| is_do_not_call(rows, site, &batch.campaign, key));
        let planned = if is_dialable {
            self.plan_task(rows, tenant, request)?
        } else {
            PlannedTask {
                number: resolve_task_number(rows, tenant, &request, address)?,
                due: self.state.meta.now,
                consent: String::new(),
                request,
            }
        };
        let mut task = self.build_task(tenant, planned);
        task.lead = new.lead;
        // Taken before shared numbers are dropped, since a DNC mark covers every number in the row.
        let row_numbers = task.known_numbers();
        let (mut matches, mut others): (Vec<Task>, Vec<Task>) =
            task.related_tasks(rows).into_iter().partition(|other| task.is_same_lead(other, level));
        let is_household =
            |other: &Task| task.is_other_account(other, level) && other.known_numbers().contains(&task.number);
        let unrelated: Vec<Task> = others.iter().filter(|other| !is_household(other)).cloned().collect();
        flags.shares_number = unrelated.len() < others.len();
        drop_shared_numbers(&mut task, &unrelated);
        let is_identified = matches.iter().any(|other| task.has_same_id(other));
        others.retain(|other| {
            !is_identified
                && task.lead.id_match(&other.lead) == IdMatch::Ambiguous
                && task.data.appointment == other.data.appointment
        });
        for other in matches.iter_mut().chain(&mut others) {
            self.renew_suppression(rows, other);
        }
        flags.is_ambiguous =
            (action != LeadAction::Dial || level >= 4) && others.iter().any(|other| other.state.is_open());
        let blocks_import = |other: &Task| other.state == TaskState::DoNotCall || stays_closed(other, batch.recycle);
        if is_dialable && matches.is_empty() && others.iter().any(blocks_import) {
            return Ok(RowResult::Rejected(AMBIGUOUS));
        }
        match action {
            LeadAction::Dial if is_dialable => {
                return Ok(self.add_open_lead(rows, site, task, matches, batch.recycle, flags));
            }
            LeadAction::Dial => {}
            LeadAction::Finish => {
                self.add_finished_lead(rows, task, &matches);
                for other in &matches {
                    self.confirm_status(rows, other);
                }
                return Ok(RowResult::Finished);
            }
            LeadAction::DoNotCall | LeadAction::Suppress => {
                let same_id = matches.iter().filter(|other| task.has_same_id(other));
                let list = (tenant, batch.dnc_list.as_ref());
                let membership_numbers = same_id
                    .clone()
                    .flat_map(|other| &other.lead.memberships)
                    .flat_map(|membership| &membership.numbers);
                // As with an opt-out in a call, the lead's former numbers are covered too.
                let numbers = same_id.flat_map(if level >= 4 { Task::known_numbers } else { Task::numbers });
                for number in numbers.chain(membership_numbers.copied()).chain(row_numbers).chain(address) {
                    self.add_to_dnc(rows, list, number, (LEAD_FILE_DNC_REASON.to_owned(), None));
                }
            }
        }
        for other in &matches {
            self.block_lead(rows, other.id, &task, action != LeadAction::Dial);
            if action != LeadAction::Dial {
                self.confirm_status(rows, other);
            }
        }
        // A named list keeps the rows that the DNC list blocks, so that its export accounts for them.
        let should_store = action == LeadAction::DoNotCall || action == LeadAction::Dial && batch.list != DEFAULT_LIST;
        if matches.is_empty() && should_store {
            task.state = TaskState::DoNotCall;
            self.insert_task(rows, task);
        }
        Ok(RowResult::DoNotCall)
    }

    /// Fills in the recipient of a row without a number from the lead with the same ID.
    fn fill_recipient_by_id(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        row: &Lead,
        request: &mut NewTask,
    ) -> Result<(), &'static str> {
        let Some(hash) = row.id_hash else {
            return Ok(());
        };
        let prefix = keys::by_external_id(tenant, &request.campaign, hash);
        let mut found = tasks_by_index(rows, tenant, (&prefix, None), limits::TASKS_SCANNED_PER_CONTACT);
        found.retain(|task| self.is_current_generation(tenant, &task.campaign, task.id.0));
        let task = identify_lead(row, &found)?.clone();
        (request.number, request.customer, request.data) = (Some(task.number), task.customer, task.data);
        Ok(())
    }

    /// Renews the suppression entry of a finished lead that still appears in an imported file. This does not extend the
    /// retention of its calls.
    fn renew_suppression(&mut self, rows: &mut dyn Rows, task: &mut Task) {
        let since = task.lead.renewed_at.map_or(task.changed_at, |at| at.max(task.changed_at));
        if task.is_finished() && self.retention_age(None, since) > limits::LEAD_RENEWAL_MS {
            let before = task.clone();
            task.lead.renewed_at = Some(self.state.meta.now);
            self.store_task(rows, Some(&before), task);
        }
    }

    /// Imports a row as an open lead, unless the person already has an open, finished or do-not-call one. `matches`
    /// holds the person's tasks, newest first.
    fn add_open_lead(
        &mut self,
        rows: &mut dyn Rows,
        site: &Site,
        task: Task,
        mut matches: Vec<Task>,
        recycle: bool,
        flags: &mut RowFlags,
    ) -> RowResult {
        for other in &mut matches {
            // The sweep of an ended list may not have reached it yet.
            if other.is_waiting() && self.list_of(other).is_some_and(|list| list.has_ended(self.state.meta.now)) {
                self.reassign_or_close_lead(rows, other);
                if let Some(stored) = read_task(rows, &site.tenant, other.id) {
                    *other = stored;
                }
            }
        }
        let is_blocked = |other: &Task| {
            let mut numbers = other.known_numbers().into_iter();
            other.state == TaskState::DoNotCall
                && numbers.any(|number| is_do_not_call(rows, site, &task.campaign, number))
        };
        if matches.iter().any(is_blocked) {
            return RowResult::DoNotCall;
        }
        if self.has_level(4)
            && let [stored, older @ ..] = &mut matches[..]
            && older.iter().all(|other| !other.state.is_open() && (!other.is_finished() || is_exhausted(other)))
            && is_exhausted(stored)
            && task.has_same_id(stored)
            && task.numbers().iter().any(|number| !stored.known_numbers().contains(number))
        {
            // A lead whose list is gone has lost its row, so the corrected one replaces it.
            if stored.lead.list.is_none() {
                return RowResult::Added(self.insert_task(rows, task));
            }
            let before = stored.clone();
            stored.reschedule(task.due);
            self.write_task(rows, Some(&before), stored.clone());
            *stored = read_task(rows, &site.tenant, before.id).unwrap_or(before);
        }
        // An appointment gets one reminder, however often it is imported.
        let is_open = |other: &&Task| other.state.is_open() || other.data.appointment.is_some() && !other.is_last;
        let open = matches.iter().filter(is_open);
        if let Some(open) = open.min_by_key(|other| !task.has_same_id(other)) {
            let is_full = open.lists().count() >= limits::LISTS_PER_LEAD;
            if is_full && open.lists().all(|list| Some(list) != task.lead.list) {
                return RowResult::Rejected(TOO_MANY_LISTS);
            }
            flags.is_updated = self.update_lead(rows, open, &task, &matches);
            return RowResult::Open(open.id, open.lead.list);
        }
        if let Some(finished) = matches.iter().find(|other| stays_closed(other, recycle)) {
            flags.is_updated = self.update_lead(rows, finished, &task, &matches);
            return RowResult::Skipped;
        }
        RowResult::Added(self.insert_task(rows, task))
    }

    /// Adds an existing lead to the imported row's list, or updates its entry in that list. Its numbers are corrected
    /// only if the row has the same external ID. Returns true if an existing entry changed.
    fn update_lead(&mut self, rows: &mut dyn Rows, before: &Task, row: &Task, matches: &[Task]) -> bool {
        if !self.is_current_generation(&before.tenant, &before.campaign, before.id.0) {
            return false;
        }
        let mut task = before.clone();
        if task.lead.list.is_some() {
            add_membership(&mut task, row, matches, self.has_level(4));
            task = task.on_list(row.lead.list);
        }
        let stored = task.to_membership();
        let has_same_id = task.lead.list == row.lead.list && row.has_same_id(before);
        let is_new_number = |number: &E164| !before.numbers().contains(number) && !before.is_invalid(*number);
        let is_correction = self.has_level(4)
            && before.state.is_open()
            && row.has_same_id(before)
            && row.numbers().iter().any(is_new_number);
        // An outdated file must not replace a corrected number with one that is known to be invalid.
        let is_outdated = self.has_level(4)
            && before.has_valid_number()
            && row.numbers().iter().all(|number| before.is_invalid(*number));
        if is_outdated {
            (task.number, task.lead.alternates) = (before.number, before.lead.alternates.clone());
        } else if has_same_id || is_correction {
            correct_numbers(&mut task, row, matches);
        }
        if is_correction {
            let numbers = task.numbers();
            task.lead.memberships.iter_mut().for_each(|membership| membership.numbers.clone_from(&numbers));
            task.remember_numbers(before.known_numbers());
            task.tries = u32::from(task.is_in_progress());
        }
        let is_promoted = row.lead.is_priority && task.is_waiting();
        if is_promoted {
            (task.due, task.agent, task.lead.is_priority) = (row.due, row.agent.clone(), true);
            task.lead.list = row.lead.list;
        }
        if (has_same_id || is_promoted) && task.state.is_open() {
            let (mut lead, list) = (task.lead.clone(), task.list_key());
            merge_details(&mut lead, &row.lead);
            if lead.text_bytes() <= limits::LEAD_BYTES
                && let Some(list) = list.and_then(|key| self.state.lead_lists.get_mut(&key))
                && list.add_columns(lead.columns.iter().map(|(heading, _)| heading)).is_ok()
            {
                task.lead = lead;
                task.data.values.extend(row.data.values.clone());
            }
        }
        let is_updated =
            !is_outdated && task.to_membership() != stored || is_correction && task.numbers() != before.numbers();
        if !is_promoted && task.lead.list != before.lead.list {
            task = task.on_list(before.lead.list);
            task.is_main_number = before.is_main_number && !is_correction;
        }
        if task != *before {
            self.write_task(rows, Some(before), task);
        }
        is_updated
    }

    /// Copies the status of an imported row that closes the lead into the status column of each of the lead's lists.
    fn copy_status(&self, task: &mut Task, row: &Lead) {
        if row.status.is_empty() {
            return;
        }
        let is_status = |heading: &&String| {
            is_heading(heading, "status")
                || row.columns.iter().any(|(column, value)| *value == row.status && is_heading(heading, column))
        };
        let other_lists = task.lead.memberships.iter_mut().map(|membership| (membership.list, &mut membership.columns));
        for (id, columns) in other_lists.chain(task.lead.list.zip(Some(&mut task.lead.columns))) {
            let key = (task.tenant.clone(), task.campaign.clone(), id);
            let Some(list) = self.state.lead_lists.get(&key) else {
                continue;
            };
            for heading in list.columns.iter().filter(is_status) {
                set_column(columns, heading, &row.status);
            }
        }
    }

    fn add_finished_lead(&mut self, rows: &mut dyn Rows, mut row: Task, matches: &[Task]) {
        let finish = |task: &mut Task| {
            (task.is_last, task.lead.closed) = (true, Some(LeadClosure::FileStatus));
            "finished by its status in a lead file".clone_into(&mut task.note);
            if task.is_waiting() {
                task.state = TaskState::Done;
            }
        };
        // A callback promised for a case is still made.
        let matches: Vec<&Task> = matches.iter().filter(|task| task.case.is_none()).collect();
        for before in &matches {
            let is_closed_by_status = before.lead.closed == Some(LeadClosure::FileStatus);
            let is_recycled = before.lead.is_status_recycled && before.lead.status == row.lead.status;
            if is_recycled || before.state == TaskState::DoNotCall {
                continue;
            }
            let mut task = (*before).clone();
            if task.lead.list.is_some() || !is_closed_by_status {
                task.lead.status.clone_from(&row.lead.status);
            }
            finish(&mut task);
            self.copy_status(&mut task, &row.lead);
            task.remember_numbers(row.known_numbers());
            if before.is_waiting() {
                self.task_event("task.done", &task, None);
            }
            if task != **before {
                self.write_task(rows, Some(before), task);
            }
        }
        if matches.is_empty() {
            finish(&mut row);
            self.insert_task(rows, row);
        }
    }

    /// Closes a lead as do-not-call, even if it is finished or lacks the blocked number.
    fn block_lead(&mut self, rows: &mut dyn Rows, id: TaskId, row: &Task, is_marked_dnc: bool) {
        let Some(before) = read_task(rows, &row.tenant, id) else {
            return;
        };
        let mut task = before.clone();
        if is_marked_dnc {
            self.copy_status(&mut task, &row.lead);
        }
        if task.state != TaskState::DoNotCall || self.has_level(4) {
            task.remember_numbers(row.known_numbers());
        }
        if task.state != TaskState::DoNotCall {
            task.state = TaskState::DoNotCall;
            self.task_event("task.never", &task, before.call());
        }
        if task != before {
            self.write_task(rows, Some(&before), task);
        }
    }
}

/// Drops the alternate numbers that another lead already has, so that a shared number is dialled only for the first
/// lead.
fn drop_shared_numbers(task: &mut Task, others: &[Task]) {
    let others = others.iter().filter(|other| other.data.has_same_purpose(&task.data));
    let taken: Vec<E164> = others.flat_map(Task::known_numbers).collect();
    for numbers in [&mut task.lead.alternates, &mut task.lead.other_numbers] {
        numbers.retain(|number| !taken.contains(number));
    }
}

/// Adopts a row's numbers, except those that belong to another person's lead. A lead left without numbers is closed.
fn correct_numbers(task: &mut Task, row: &Task, matches: &[Task]) {
    let known = task.known_numbers();
    let others = matches.iter().filter(|other| other.id != task.id && !row.has_same_id(other));
    let taken: Vec<E164> = others.flat_map(Task::known_numbers).collect();
    let mut numbers = row.numbers();
    numbers.retain(|number| known.contains(number) || !taken.contains(number));
    let current = task.numbers();
    if numbers.len() == current.len() && numbers.iter().all(|number| current.contains(number)) {
        return;
    }
    if let Some((primary, alternates)) = numbers.split_first() {
        (task.number, task.is_main_number) = (*primary, row.is_main_number);
        (task.lead.alternates, task.lead.other_numbers) = (alternates.to_vec(), Vec::new());
        task.remember_numbers(known);
    } else if task.is_waiting() && task.lead.memberships.is_empty() {
        (task.state, task.is_last) = (TaskState::Done, true);
        "its corrected number belongs to another lead".clone_into(&mut task.note);
    }
}

/// Whether an import leaves a finished lead closed. `recycle` does not reopen a lead closed by its status in a lead
/// file, because that status may come from another row of the same file.
fn stays_closed(task: &Task, recycle: bool) -> bool {
    task.is_finished() && (!recycle || task.lead.closed == Some(LeadClosure::FileStatus) && task.lead.list.is_some())
}

/// True for a lead that ended only because its numbers reached nobody.
fn is_exhausted(task: &Task) -> bool {
    // Deleting a list marks all its leads as final.
    let was_cancelled = task.is_last && (task.lead.list.is_some() || task.has_valid_number());
    task.state == TaskState::Done
        && (1..limits::TASK_ATTEMPTS).contains(&task.attempts.len())
        && !task.has_made_contact()
        && task.outcome().is_none_or(|outcome| outcome == MACHINE_OUTCOME)
        && task.lead.closed.is_none()
        && !was_cancelled
}

/// The lead that a row without a number refers to, among those with its ID.
fn identify_lead<'t>(row: &Lead, found: &'t [Task]) -> Result<&'t Task, &'static str> {
    let best = found.iter().map(|task| row.id_match(&task.lead)).max().filter(|best| *best != IdMatch::Different);
    let mut candidates = found.iter().filter(|task| Some(row.id_match(&task.lead)) == best);
    let first = candidates.next().ok_or(UNKNOWN_ID)?;
    candidates.all(|task| first.has_same_id(task)).then_some(first).ok_or(SHARED_ID)
}

/// Adds an open lead to the imported row's list as well, omitting numbers that belong to other leads. Unless it
/// `keeps_lists`, a lead at its limit of lists is removed from the oldest.
fn add_membership(task: &mut Task, row: &Task, matches: &[Task], keeps_lists: bool) {
    let is_member = task.lead.list == row.lead.list
        || task.lead.memberships.iter().any(|membership| Some(membership.list) == row.lead.list);
    if is_member || !task.state.is_open() {
        return;
    }
    let Some(mut added) = row.to_membership() else {
        return;
    };
    let known = task.known_numbers();
    let taken: Vec<E164> = matches.iter().flat_map(Task::known_numbers).collect();
    added.numbers.retain(|number| known.contains(number) || !taken.contains(number));
    let lead = &mut task.lead;
    lead.memberships.sort_by_key(|membership| membership.list);
    if !keeps_lists && lead.memberships.len() >= limits::LEAD_MEMBERSHIPS {
        lead.memberships.remove(0);
    }
    // A known time zone restricts the calling hours on either list.
    if added.time_zones.is_empty() {
        added.time_zones.clone_from(&lead.time_zones);
    } else if lead.time_zones.is_empty() {
        lead.time_zones.clone_from(&added.time_zones);
    }
    lead.memberships.push(added);
    merge_emails(lead, &row.lead);
}

fn set_column(columns: &mut Vec<(String, String)>, heading: &str, value: &str) {
    match columns.iter_mut().find(|(name, _)| name == heading) {
        Some((_, stored)) => value.clone_into(stored),
        None => columns.push((heading.to_owned(), value.to_owned())),
    }
}

fn merge_emails(lead: &mut Lead, row: &Lead) {
    for address in &row.emails {
        if !lead.emails.contains(address) {
            lead.emails.push(address.clone());
        }
    }
}

/// Merges an imported row's details into a lead, keeping any values that the row lacks.
fn merge_details(lead: &mut Lead, row: &Lead) {
    for (heading, value) in &row.columns {
        set_column(&mut lead.columns, heading, value);
    }
    merge_emails(lead, row);
    if !row.time_zones.is_empty() {
        lead.time_zones.clone_from(&row.time_zones);
    }
    if !row.name.is_empty() {
        lead.name.clone_from(&row.name);
    }
    if lead.id_hash.is_none() {
        lead.external_id.clone_from(&row.external_id);
        lead.id_hash = row.id_hash;
    }
}
