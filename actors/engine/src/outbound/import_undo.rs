//! Journals lead imports, and undoes them in bounded steps with a replicated cursor.
//!
//! Invariants: an undo never reopens a lead that anything but its import has closed, and never forgets a call that was
//! made. The imports of one list are undone newest first.

use strowger_model::command::{LeadBatch, Rejection};
use strowger_model::crm::WrittenBy;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CampaignName, ListId, TaskId, TenantId, TenantKey};
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::outbound::import_journal::{
    LeadChange, LeadImport, LeadJournalRow, LeadUndo, journal_key, task_journal_key,
};
use strowger_model::outbound::lead::{Lead, LeadClosure};
use strowger_model::outbound::list::ListError;
use strowger_model::outbound::task::{OptOut, Task, TaskState, is_do_not_call, keys, read_task};
use strowger_model::ports::{Rows, Table};
use strowger_state::outbound::ActiveImport;
use strowger_state::store::read_row;

use crate::Engine;

impl Engine {
    /// Starts journalling a batch, as a new import or as part of its run's.
    pub(super) fn begin_journal(&mut self, tenant: &TenantId, batch: &LeadBatch, list: ListId) {
        if !self.has_level(4) {
            return;
        }
        let (key, now) = ((tenant.clone(), batch.campaign.clone()), self.state.meta.now);
        let import = batch.run.filter(|_| !batch.leads.is_empty()).map(|run| {
            let mut imports = self.state.campaigns.get(&key).into_iter().flat_map(|row| &row.imports);
            let latest = imports.rfind(|import| import.list_name == batch.list);
            if let Some(import) = latest.filter(|import| (import.run, import.list) == (run, list)) {
                return import.clone();
            }
            let import = LeadImport {
                id: self.mint_id(),
                run,
                campaign: batch.campaign.clone(),
                list,
                list_name: batch.list.clone(),
                at: now,
                by: self.written_by(),
                dnc_list: batch.dnc_list.clone(),
            };
            let imports = &mut self.campaign_row_mut(&key).imports;
            imports.retain(|earlier| now.since(earlier.at) < limits::IMPORT_UNDO_MS);
            if imports.len() >= limits::LEAD_IMPORTS {
                imports.remove(0);
            }
            imports.push(import.clone());
            import
        });
        self.state.batch.tasks.import = Some(ActiveImport { import, marked: Vec::new() });
    }

    pub(super) fn end_journal(&mut self, rows: &mut dyn Rows, tenant: &TenantId) {
        if let Some(ActiveImport { import: Some(import), marked }) = self.state.batch.tasks.import.take()
            && !marked.is_empty()
        {
            self.append_lead_journal(rows, (tenant, &import.campaign), import.id, LeadChange::Marked(marked));
        }
    }

    /// Marks a task that the running import is about to write, and journals its previous row.
    pub(super) fn journal_task(&mut self, rows: &mut dyn Rows, before: Option<&Task>, task: &mut Task) -> Option<()> {
        let active = self.state.batch.tasks.import.as_mut()?;
        task.import = active.import.as_ref().map(|import| import.id);
        let import = task.import?;
        // A lead that the import has only confirmed names it too, but has no previous row yet.
        let is_only_confirmed =
            |id: TaskId| id.0 < import && rows.get(Table::LeadJournal, &task_journal_key(import, id)).is_none();
        match before {
            None => active.marked.push((task.id, None)),
            Some(before) if before.import != task.import || is_only_confirmed(task.id) => {
                let change = LeadChange::Task(Box::new(before.clone()));
                self.append_lead_journal(rows, (&task.tenant, &task.campaign), import, change);
            }
            Some(_) => {}
        }
        Some(())
    }

    /// Records that a row repeats a status that another list's import has set, so that undoing that one leaves it.
    pub(super) fn confirm_status(&mut self, rows: &mut dyn Rows, lead: &Task) -> Option<()> {
        let (previous, import) = (lead.import?, self.state.batch.tasks.import.as_ref()?.import.as_ref());
        let imports = &self.state.campaigns.get(&(lead.tenant.clone(), lead.campaign.clone()))?.imports;
        let earlier = imports.iter().find(|earlier| earlier.id == previous)?;
        if import.is_some_and(|import| import.list_name == earlier.list_name) {
            return None;
        }
        let before = read_task(rows, &lead.tenant, lead.id).filter(|task| task.import == lead.import)?;
        let task = Task { import: import.map(|import| import.id), ..before.clone() };
        self.store_task(rows, Some(&before), &task);
        self.state.batch.tasks.import.as_mut()?.marked.push((task.id, Some(previous)));
        Some(())
    }

    /// The author of a DNC entry that is about to be written; `None` if the running import's list already has it.
    pub(super) fn journal_dnc_entry(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        number: E164,
        previous: Option<&OptOut>,
    ) -> Option<WrittenBy> {
        let Some(import) = self.state.batch.tasks.import.as_ref().and_then(|active| active.import.clone()) else {
            return Some(self.written_by());
        };
        let author = Some(import.author()).filter(|author| previous.is_none_or(|entry| entry.by != *author))?;
        let change = LeadChange::Dnc { number, previous: previous.cloned().map(Box::new) };
        self.append_lead_journal(rows, (tenant, &import.campaign), import.id, change);
        Some(author)
    }

    fn append_lead_journal(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, campaign): (&TenantId, &CampaignName),
        import: u64,
        change: LeadChange,
    ) {
        let row = LeadJournalRow {
            tenant: tenant.clone(),
            campaign: campaign.clone(),
            import,
            at: self.state.meta.now,
            change,
        };
        self.writer(rows).put(Table::LeadJournal, &row.key(), &row);
    }

    pub(super) fn check_not_undoing(&self, key: &TenantKey<CampaignName>) -> Result<(), Rejection> {
        let running = self.state.campaigns.get(key).and_then(|row| row.undoing());
        running.map_or(Ok(()), |import| Err(Rejection::List(ListError::Undoing(import.list_name.clone()))))
    }

    pub(crate) fn undo_lead_import(&mut self, key: &TenantKey<CampaignName>, id: u64) -> Result<(), Rejection> {
        self.check_not_undoing(key)?;
        let imports = self.state.campaigns.get(key).map_or(&[][..], |row| &row.imports);
        let index = imports.iter().position(|import| import.id == id).ok_or(Rejection::Stale)?;
        let import = imports[index].clone();
        if imports[index + 1..].iter().any(|later| later.list_name == import.list_name) {
            return Err(Rejection::Stale);
        }
        if self.retention_age(None, import.at) >= limits::IMPORT_UNDO_MS {
            return Err(Rejection::List(ListError::NothingToUndo(import.list_name)));
        }
        let row = self.campaign_row_mut(key);
        row.imports.remove(index);
        row.undo =
            Some(Box::new(LeadUndo { import, after: Some((0, 0)), removed: 0, restored: 0, dnc_removed: 0, kept: 0 }));
        self.state.batch.tasks.sweeps_lists = true;
        Ok(())
    }

    /// Advances one running undo by a step; `None` if there is none.
    pub(super) fn step_import_undo(&mut self, rows: &mut dyn Rows) -> Option<()> {
        let (key, row) = self.state.campaigns.iter().find(|(_, row)| row.undoing().is_some())?;
        let (key, mut undo) = (key.clone(), row.undo.clone()?);
        let after = journal_key(undo.import.id, undo.after.take()?);
        let page = rows.scan(Table::LeadJournal, &undo.import.id.to_be_bytes(), Some(&after), limits::LEADS_PER_STEP);
        let mut visited = 0;
        for row in page.iter().filter_map(|(_, value)| decode_row::<LeadJournalRow>(value)) {
            self.writer(rows).delete(Table::LeadJournal, &row.key());
            let position = row.position();
            visited += self.revert_lead_change(rows, &key.0, row.change, &mut undo);
            if visited >= limits::LEADS_PER_STEP {
                undo.after = Some(position);
                break;
            }
        }
        if !undo.is_running() {
            let fields = [("list", undo.import.list_name.as_str().into()), ("change", "undone".into())];
            self.campaign_event("campaign.list_changed", &key.0, &key.1, fields);
        }
        self.campaign_row_mut(&key).undo = Some(undo);
        self.cancel_withdrawn_previews(rows);
        Some(())
    }

    /// Returns the number of leads or entries visited.
    fn revert_lead_change(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        change: LeadChange,
        undo: &mut LeadUndo,
    ) -> usize {
        match change {
            LeadChange::Dnc { number, previous } => self.revert_dnc_entry(rows, tenant, (number, previous), undo),
            LeadChange::Task(before) => self.restore_lead(rows, &before, undo),
            LeadChange::Marked(leads) => {
                for (id, previous) in &leads {
                    self.revert_mark(rows, tenant, (*id, *previous), undo);
                }
                return leads.len();
            }
        };
        1
    }

    fn revert_dnc_entry(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (number, previous): (E164, Option<Box<OptOut>>),
        undo: &mut LeadUndo,
    ) -> Option<()> {
        let client = undo.import.dnc_list.as_ref();
        let key = keys::dnc_entry(tenant, client, number);
        if read_row::<OptOut>(rows, Table::OptOut, &key)?.by != undo.import.author() {
            undo.kept += 1;
        } else if let Some(previous) = previous {
            self.writer(rows).put(Table::OptOut, &key, &previous);
        } else {
            self.opt_in(rows, (tenant, client), number).ok()?;
            undo.dnc_removed += 1;
        }
        Some(())
    }

    /// Takes a lead that the import created off its list, or returns a confirmed status to the import that set it.
    fn revert_mark(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (id, previous): (TaskId, Option<u64>),
        undo: &mut LeadUndo,
    ) -> Option<()> {
        let task = read_task(rows, tenant, id)?;
        let (is_latest, list) = (task.import == Some(undo.import.id), undo.import.list);
        if previous.is_some() {
            return is_latest.then(|| self.store_task(rows, Some(&task), &Task { import: previous, ..task.clone() }));
        }
        let is_untouched = is_latest
            && !task.is_attempted()
            && !task.has_promised_callback()
            && task.case.is_none()
            && task.contact_outcome.is_none();
        if !task.lead.memberships.is_empty() {
            self.remove_membership(rows, &task, list);
        } else if is_untouched {
            self.purge_lead(rows, &task);
        } else if task.lead.list == Some(list) {
            self.delete_lead(rows, &task);
        }
        undo.removed += 1;
        Some(())
    }

    /// Restores a lead's rows and status, and keeps its calls.
    fn restore_lead(&mut self, rows: &mut dyn Rows, before: &Task, undo: &mut LeadUndo) -> Option<()> {
        let current = read_task(rows, &before.tenant, before.id)?;
        let mut task = current.clone();
        if current.import == Some(undo.import.id) {
            task.import = before.import;
            self.restore_rows(before, &mut task);
            self.restore_status(rows, before, &mut task);
            self.write_task(rows, Some(&current), task);
            undo.restored += 1;
        } else {
            undo.kept += 1;
        }
        let (task, list) = (read_task(rows, &before.tenant, before.id)?, undo.import.list);
        if !task.lead.memberships.is_empty() && task.lists().any(|id| id == list) && before.lists().all(|id| id != list)
        {
            self.remove_membership(rows, &task, list);
        }
        Some(())
    }

    /// Restores the numbers and columns, unless that would bring back a deleted list's.
    fn restore_rows(&self, before: &Task, task: &mut Task) {
        let exists = |id| {
            let list = self.state.lead_lists.get(&(task.tenant.clone(), task.campaign.clone(), id));
            list.is_some_and(|list| !list.is_deleted())
        };
        if !before.lists().all(exists) {
            return;
        }
        // A corrected number starts with a full set of attempts.
        let is_unchanged_since = task.attempts.len() == before.attempts.len()
            && (task.agreed_callback, &task.contact_outcome) == (before.agreed_callback, &before.contact_outcome);
        if is_unchanged_since && task.numbers() != before.numbers() {
            task.tries = before.tries;
        }
        let Lead { closed, recycled_attempts, renewed_at, .. } = task.lead;
        task.lead = Lead { closed, recycled_attempts, renewed_at, ..before.lead.clone() };
        (task.number, task.is_main_number, task.data) = (before.number, before.is_main_number, before.data.clone());
        if task.case.is_none() {
            task.reason.clone_from(&before.reason);
        }
        task.remember_numbers(task.attempts.iter().map(|attempt| attempt.number).collect());
    }

    fn restore_status(&self, rows: &dyn Rows, before: &Task, task: &mut Task) {
        // The person's other leads may not be restored yet, so their numbers are left to the contact gate.
        let is_listed = || {
            let site = self.site(&task.tenant);
            site.is_none_or(|site| {
                task.known_numbers().iter().any(|key| is_do_not_call(rows, site, &task.campaign, *key))
            })
        };
        let was_closed = match task.state {
            TaskState::DoNotCall => before.state != TaskState::DoNotCall && !is_listed(),
            _ => task.lead.closed == Some(LeadClosure::FileStatus) && before.lead.closed != task.lead.closed,
        };
        // A corrected number reopens an exhausted lead.
        let was_reopened = task.is_waiting() && !before.state.is_open() && !task.has_promised_callback();
        if !(was_closed || was_reopened) || task.contact_outcome != before.contact_outcome {
            return;
        }
        (task.is_last, task.lead.closed, task.note) = (before.is_last, before.lead.closed, before.note.clone());
        if task.is_in_progress() {
            return;
        }
        task.state = before.state.clone();
        if before.is_in_progress() {
            let is_over = task.is_reached || task.is_last;
            task.state = if is_over { TaskState::Done } else { TaskState::Retry };
            task.due = self.state.meta.now.plus(limits::TASK_RETRY_MS);
        }
        if task.is_waiting() && before.lead.list.is_some() && task.lead.list.is_none() {
            (task.state, task.is_last, task.lead.closed) = (TaskState::Done, true, Some(LeadClosure::ListEnded));
        }
    }
}
