//! Loads leads into a list. Each row is compared with all tasks of the campaign, whichever list they are on.
//!
//! Invariants: a person gets no second open lead; a finished one comes back only with `recycle`; a DNC mark or a
//! finished status closes the person's open lead.

use crate::crm::merge::canonical_id;
use crate::ids::{ListId, TaskId, TenantId};
use crate::limits;
use crate::number::E164;
use crate::operations::event::Value;
use crate::outbound::lead::{Lead, LeadClosure};
use crate::outbound::list::DEFAULT_LIST;
use crate::outbound::recipient::{EMAIL, address_key};
use crate::outbound::rules::call_list::{PlannedTask, campaign_of, number_of};
use crate::outbound::rules::lists::withdrawn;
use crate::outbound::task::{Task, TaskState, is_do_not_call, read_task};
use crate::ports::Rows;
use crate::site::Site;
use crate::state::State;
use crate::state::command::{LeadAction, LeadBatch, LeadsImported, NewLead, Rejection};

const MARKED: &str = "marked do-not-call in a lead file";

/// What became of one row.
enum RowResult {
    Added(TaskId),
    Open(TaskId, Option<ListId>),
    Skipped,
    Finished,
    DoNotCall,
}

impl State {
    pub(crate) fn import_leads(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        mut batch: LeadBatch,
    ) -> Result<LeadsImported, Rejection> {
        let site = self.site(tenant).cloned();
        let site = site.ok_or_else(|| Rejection::NotFound(format!("tenant {tenant}")))?;
        campaign_of(&site, &batch.campaign)?;
        if batch.leads.len() > limits::TASKS_PER_COMMAND {
            return Err(Rejection::Unreadable);
        }
        let list = Some(self.open_list(tenant, &batch).map_err(Rejection::List)?);
        let mut done = LeadsImported::default();
        for (index, mut new) in (0u64..).zip(std::mem::take(&mut batch.leads)) {
            new.task.campaign = batch.campaign.clone();
            new.lead.list = list;
            match self.import_lead(rows, &site, &batch, new) {
                Ok(RowResult::Added(id)) => (done.made, done.task) = (done.made + 1, Some(id)),
                Ok(RowResult::Open(id, on)) => {
                    (done.known, done.task) = (done.known + 1, Some(id));
                    done.elsewhere += u64::from(on != list);
                }
                Ok(RowResult::Skipped) => done.skipped += 1,
                Ok(RowResult::Finished) => done.finished += 1,
                Ok(RowResult::DoNotCall) => done.dnc.push(index),
                Err(refusal) => done.refused.push((index, refusal.to_string())),
            }
        }
        if done.made > 0 {
            let fields = [
                ("made", Value::from(done.made)),
                ("known", done.known.into()),
                ("by_rule", Value::from(None::<&str>)),
            ];
            self.campaign_event("campaign.listed", tenant, &batch.campaign, fields);
        }
        Ok(done)
    }

    fn import_lead(
        &mut self,
        rows: &mut dyn Rows,
        site: &Site,
        batch: &LeadBatch,
        new: NewLead,
    ) -> Result<RowResult, Rejection> {
        let (tenant, action, mut wish) = (&site.tenant, new.action, new.task);
        wish.customer = wish.customer.map(|id| canonical_id(rows, tenant, id));
        let address = wish
            .data
            .values
            .get(EMAIL)
            .and_then(|text| address_key(text));
        let further = new.lead.alternates.iter().chain(&new.lead.other_numbers);
        let mut recipients = wish
            .number
            .into_iter()
            .chain(address)
            .chain(further.copied());
        let is_open = action == LeadAction::Dial
            && !recipients.any(|key| is_do_not_call(rows, site, &batch.campaign, key));
        let planned = if is_open {
            self.plan_task(rows, tenant, wish)?
        } else {
            PlannedTask {
                number: number_of(rows, tenant, &wish, address)?,
                due: self.meta.now,
                consent: String::new(),
                wish,
            }
        };
        let mut task = self.build_task(tenant, planned);
        task.lead = new.lead;
        let marked = task.known_numbers();
        let (same, others): (Vec<Task>, Vec<Task>) = task
            .related_tasks(rows)
            .into_iter()
            .partition(|other| task.is_same_lead(other));
        drop_shared_numbers(&mut task, &others);
        match action {
            LeadAction::Dial if is_open => {
                return Ok(self.add_open_lead(rows, site, task, same, batch.recycle));
            }
            LeadAction::Dial => {}
            LeadAction::Finish => {
                self.add_finished_lead(rows, task, &same);
                return Ok(RowResult::Finished);
            }
            LeadAction::DoNotCall | LeadAction::Suppress => {
                let own = same
                    .iter()
                    .filter(|other| task.lead.has_same_id(&other.lead));
                let list = (tenant, batch.dnc_list.as_ref());
                for number in own.flat_map(Task::numbers).chain(marked).chain(address) {
                    self.add_to_dnc(rows, list, number, (MARKED.to_owned(), None));
                }
            }
        }
        for other in &same {
            self.block_lead(rows, other.id, &task);
        }
        // A named list keeps the rows that the DNC list blocks, so that its export accounts for them.
        let is_kept = action == LeadAction::DoNotCall
            || action == LeadAction::Dial && batch.list != DEFAULT_LIST;
        if same.is_empty() && is_kept {
            task.state = TaskState::Never;
            self.insert_task(rows, task);
        }
        Ok(RowResult::DoNotCall)
    }

    /// `same` has the person's tasks, newest first.
    fn add_open_lead(
        &mut self,
        rows: &mut dyn Rows,
        site: &Site,
        task: Task,
        mut same: Vec<Task>,
        recycle: bool,
    ) -> RowResult {
        for other in &mut same {
            // The sweep of an ended list may not have reached it yet.
            if other.is_waiting()
                && self
                    .list_of(other)
                    .is_some_and(|list| list.has_ended(self.meta.now))
            {
                let closed = withdrawn(other);
                self.write_task(rows, Some(other), closed);
                if let Some(stored) = read_task(rows, &site.tenant, other.id) {
                    *other = stored;
                }
            }
        }
        let is_blocked = |other: &Task| {
            let mut numbers = other.known_numbers().into_iter();
            other.state == TaskState::Never
                && numbers.any(|number| is_do_not_call(rows, site, &task.campaign, number))
        };
        if same.iter().any(is_blocked) {
            return RowResult::DoNotCall;
        }
        // An appointment gets one reminder, however often it is imported.
        let is_open = |other: &&Task| {
            other.state.is_open() || other.data.appointment.is_some() && !other.is_last
        };
        let open = same.iter().filter(is_open);
        if let Some(open) = open.min_by_key(|other| !task.lead.has_same_id(&other.lead)) {
            let list = self.update_lead(rows, open, &task, &same);
            return RowResult::Open(open.id, list);
        }
        // `recycle` does not override a status, which may be from another row of the same file.
        let stays_closed = |other: &&Task| {
            other.is_finished()
                && (!recycle
                    || other.lead.closed == Some(LeadClosure::FileStatus)
                        && other.lead.list.is_some())
        };
        if let Some(finished) = same.iter().find(stays_closed) {
            self.update_lead(rows, finished, &task, &same);
            return RowResult::Skipped;
        }
        RowResult::Added(self.insert_task(rows, task))
    }

    /// Applies a newer row to a stored lead, and returns its list. Only the same ID can correct its numbers.
    fn update_lead(
        &mut self,
        rows: &mut dyn Rows,
        before: &Task,
        row: &Task,
        same: &[Task],
    ) -> Option<ListId> {
        let mut task = before.clone();
        let is_current = self.is_current_custody(&task.tenant, &task.campaign, task.id.0);
        let has_same_id = is_current && row.lead.has_same_id(&task.lead);
        if has_same_id {
            correct_numbers(&mut task, row, same);
        }
        let is_promoted = is_current && row.lead.is_priority && task.is_waiting();
        if is_promoted {
            (task.due, task.agent, task.lead.is_priority) = (row.due, row.agent.clone(), true);
            if task.lead.list.is_none() || self.is_list_inactive(&task) {
                task.lead.list = row.lead.list;
            }
        }
        if (has_same_id || is_promoted) && task.state.is_open() {
            let (mut lead, list) = (task.lead.clone(), task.list_key());
            merge_details(&mut lead, &row.lead);
            if lead.text_bytes() <= limits::LEAD_BYTES
                && let Some(list) = list.and_then(|key| self.lead_lists.get_mut(&key))
                && list
                    .add_columns(lead.columns.iter().map(|(heading, _)| heading))
                    .is_ok()
            {
                task.lead = lead;
                task.data.values.extend(row.data.values.clone());
            }
        }
        let list = task.lead.list;
        if task != *before {
            self.write_task(rows, Some(before), task);
        }
        list
    }

    fn add_finished_lead(&mut self, rows: &mut dyn Rows, mut row: Task, same: &[Task]) {
        let finish = |task: &mut Task| {
            (task.is_last, task.lead.closed) = (true, Some(LeadClosure::FileStatus));
            "finished by its status in a lead file".clone_into(&mut task.note);
            if task.is_waiting() {
                task.state = TaskState::Done;
            }
        };
        // A call that was promised for a case is still made.
        let same: Vec<&Task> = same.iter().filter(|task| task.case.is_none()).collect();
        for before in &same {
            let is_known = before.lead.closed == Some(LeadClosure::FileStatus);
            let is_recycled =
                before.lead.is_status_recycled && before.lead.status == row.lead.status;
            if is_recycled || before.state == TaskState::Never {
                continue;
            }
            let mut task = (*before).clone();
            if task.lead.list.is_some() || !is_known {
                task.lead.status.clone_from(&row.lead.status);
            }
            finish(&mut task);
            remember_numbers(&mut task, row.known_numbers());
            if before.is_waiting() {
                self.task_event("task.done", &task, None);
            }
            if task != **before {
                self.write_task(rows, Some(before), task);
            }
        }
        if same.is_empty() {
            finish(&mut row);
            self.insert_task(rows, row);
        }
    }

    /// Closes a lead as do-not-call, even if it is finished or lacks the blocked number.
    fn block_lead(&mut self, rows: &mut dyn Rows, tenant: &TenantId, id: TaskId) {
        let Some(before) =
            read_task(rows, &row.tenant, id).filter(|task| task.state != TaskState::Never)
        else {
            return;
        };
        let task = Task {
            state: TaskState::Never,
            ..before.clone()
        };
        self.task_event("task.never", &task, before.call());
        self.write_task(rows, Some(&before), task);
    }
}

/// An alternate number that several leads share is dialled for the first only.
fn drop_shared_numbers(task: &mut Task, others: &[Task]) {
    let others = others
        .iter()
        .filter(|other| other.data.has_same_purpose(&task.data));
    let taken: Vec<E164> = others.flat_map(Task::known_numbers).collect();
    for numbers in [&mut task.lead.alternates, &mut task.lead.other_numbers] {
        numbers.retain(|number| !taken.contains(number));
    }
}

/// Takes a row's numbers, except those of somebody else's lead. A lead that is left without any is closed.
fn correct_numbers(task: &mut Task, row: &Task, same: &[Task]) {
    let known = task.known_numbers();
    let others = same
        .iter()
        .filter(|other| !other.lead.has_same_id(&row.lead));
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
        remember_numbers(task, known);
    } else if task.is_waiting() {
        (task.state, task.is_last) = (TaskState::Done, true);
        "its corrected number belongs to another lead".clone_into(&mut task.note);
    }
}

fn remember_numbers(task: &mut Task, numbers: Vec<E164>) {
    let known = task.known_numbers();
    let other = &mut task.lead.other_numbers;
    other.extend(numbers.into_iter().filter(|number| !known.contains(number)));
    other.truncate(limits::LEAD_OTHER_NUMBERS);
}

/// Values that the newer row lacks are kept.
fn merge_details(lead: &mut Lead, row: &Lead) {
    for (heading, value) in &row.columns {
        match lead.columns.iter_mut().find(|(own, _)| own == heading) {
            Some((_, own)) => own.clone_from(value),
            None => lead.columns.push((heading.clone(), value.clone())),
        }
    }
    for address in &row.emails {
        if !lead.emails.contains(address) {
            lead.emails.push(address.clone());
        }
    }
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
