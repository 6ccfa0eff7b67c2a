//! Lead list management. Changing a setting updates only the list's row. Recycling, expiry, deletion and reassignment
//! sweep the leads in bounded steps. The sweep's cursor is replicated, so it continues after a failover.

use strowger_model::command::{LeadBatch, ListChange, ListExpiry, ListSettings, Rejection};
use strowger_model::deadline::Deadline;
use strowger_model::desktop::notes::is_in_group;
use strowger_model::ids::{ListId, TenantId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::outbound::dial_result::DialResult;
use strowger_model::outbound::lead::LeadClosure;
use strowger_model::outbound::list::{LeadList, ListError, ListKey, ListSweep, RecycleFilter, SweepAction};
use strowger_model::outbound::personalisation::EMAIL;
use strowger_model::outbound::task::{Task, TaskState, is_do_not_call, keys, read_task};
use strowger_model::ports::{Rows, Table};
use strowger_model::time::TimeMs;
use strowger_state::tables::acd::TASK;

use crate::Engine;

impl Engine {
    /// Finds or creates the list of a batch, and applies the batch's settings and headings.
    pub(crate) fn upsert_list(&mut self, tenant: &TenantId, batch: &LeadBatch) -> Result<ListId, ListError> {
        let now = self.state.meta.now;
        let existing = self.list_named(tenant, &batch.campaign, &batch.list).cloned();
        let is_new = existing.is_none();
        if is_new && self.lists_of(tenant, &batch.campaign).count() >= limits::LISTS_PER_CAMPAIGN {
            return Err(ListError::TooManyLists);
        }
        let mut list = existing.unwrap_or_else(|| {
            let key = (tenant.clone(), batch.campaign.clone(), ListId(self.mint_id()));
            LeadList::new(key, batch.list.clone(), now)
        });
        let is_changed = apply_list_settings(&mut list, batch.settings, now);
        if list.has_ended(now) {
            return Err(ListError::Expired(list.name));
        }
        list.add_columns(&batch.columns)?;
        if is_new || is_changed {
            self.list_event(&list, if is_new { "created" } else { "updated" });
        }
        if is_changed && !is_new {
            self.request_reassign(&mut list);
        }
        let id = list.id;
        list.revision += 1;
        self.state.lead_lists.insert(list);
        Ok(id)
    }

    pub(crate) fn change_list(&mut self, key: &ListKey, change: ListChange) -> Result<(), Rejection> {
        let now = self.state.meta.now;
        let list = self.state.lead_lists.get(key).cloned();
        let mut list = list.ok_or_else(|| Rejection::NotFound(key.2.to_string()))?;
        // A reassignment yields to the user's operation, and restarts afterwards.
        list.needs_reassign |= list.sweep.take_if(|sweep| sweep.action == SweepAction::Reassign).is_some();
        let start = |action| Some(ListSweep { action, after: None });
        match change {
            ListChange::Delete if list.is_deleted() => {}
            ListChange::Delete => list.sweep = start(SweepAction::Delete),
            ListChange::Set(settings) if !list.is_deleted() => {
                if apply_list_settings(&mut list, settings, now) {
                    self.list_event(&list, "updated");
                    self.request_reassign(&mut list);
                }
            }
            ListChange::Recycle(filter) if list.sweep.is_none() => {
                if list.has_ended(now) {
                    return Err(Rejection::List(ListError::Expired(list.name)));
                }
                (list.recycled, list.not_recycled) = (0, 0);
                list.sweep = start(SweepAction::Recycle(filter));
            }
            ListChange::Set(_) | ListChange::Recycle(_) => {
                return Err(Rejection::List(ListError::Busy(list.name)));
            }
        }
        list.revision += 1;
        self.state.lead_lists.insert(list);
        self.state.batch.tasks.sweeps_lists = true;
        Ok(())
    }

    fn request_reassign(&mut self, list: &mut LeadList) {
        list.needs_reassign = self.lists_of(&list.tenant, &list.campaign).any(|list| list.shared.tasks.remaining() > 0);
        self.state.batch.tasks.sweeps_lists |= list.needs_reassign;
    }

    /// Cancels the previews of leads that were closed, or whose list is no longer active.
    pub(crate) fn cancel_withdrawn_previews(&mut self, rows: &dyn Rows) {
        let previews = self.state.calls.values().filter(|call| call.is_preview());
        let withdrawn = previews.filter_map(|call| {
            let task = read_task(rows, &call.tenant, call.task.as_ref()?.id)?;
            (task.is_last || !task.state.is_open() || self.is_list_inactive(&task)).then_some(call.id)
        });
        let withdrawn: Vec<_> = withdrawn.collect();
        self.cancel_previews(|call| withdrawn.contains(&call.id));
    }

    /// Starts the sweeps that are due, then advances the smallest list's sweep, a cap release and an undo by one step each.
    pub(crate) fn sweep_lists(&mut self, rows: &mut dyn Rows) {
        if !std::mem::take(&mut self.state.batch.tasks.sweeps_lists) {
            return;
        }
        let due = self.state.lead_lists.iter().filter_map(|(key, list)| Some((key.clone(), self.due_sweep(list)?)));
        for (key, action) in due.collect::<Vec<_>>() {
            if let Some(list) = self.state.lead_lists.get_mut(&key) {
                // Cleared at the start, so that a change during the sweep causes another pass.
                list.needs_reassign &= action != SweepAction::Reassign;
                list.sweep = Some(ListSweep { action, after: None });
            }
        }
        let running = self.state.lead_lists.values().filter(|list| list.sweep.is_some());
        if let Some(key) = running.min_by_key(|list| list.counts.tasks.total()).map(LeadList::list_key) {
            self.step_sweep(rows, &key);
        }
        let is_releasing = self.step_cap_release(rows).is_some();
        let is_undoing = self.step_import_undo(rows).is_some();
        if is_releasing
            || is_undoing
            || self.state.lead_lists.values().any(|list| list.sweep.is_some() || list.needs_reassign)
        {
            // Align the deadline to the step interval, so that steps triggered by different commands share it.
            let step = limits::LIST_STEP_MS;
            self.state.set_deadline(TimeMs((self.state.meta.now.0 / step + 1) * step), Deadline::LeadLists);
        }
    }

    fn due_sweep(&self, list: &LeadList) -> Option<SweepAction> {
        if list.sweep.is_some() {
            return None;
        }
        // Expiry and deletion depend on the date, so they wait while a clock jump is unconfirmed.
        let is_confirmed = !self.state.meta.clock.is_unconfirmed();
        if is_confirmed && list.has_ended(self.state.meta.now) && !list.partitions.is_empty() {
            return Some(SweepAction::Expire);
        }
        if list.needs_reassign {
            return Some(SweepAction::Reassign);
        }
        let retention_ms = TASK.retention_ms(self, Some(&list.tenant), None);
        (is_confirmed
            && list.counts.tasks.remaining() + list.shared.tasks.remaining() == 0
            && self.retention_age(None, list.changed_at) > retention_ms)
            .then_some(SweepAction::Delete)
    }

    fn step_sweep(&mut self, rows: &mut dyn Rows, key: &ListKey) -> Option<()> {
        let ListSweep { action, mut after } = self.state.lead_lists.get(key)?.sweep.clone()?;
        let (tenant, id) = (&key.0, key.2);
        let from = after.map(|position| keys::list_member(tenant, id, position));
        let page = rows.scan(Table::TaskIndex, &keys::by_list(tenant, id), from.as_deref(), limits::LEADS_PER_STEP);
        for position in page.iter().filter_map(|(row, _)| keys::position_of(row)) {
            after = Some(position);
            let Some(task) = read_task(rows, tenant, position.1) else {
                continue;
            };
            match &action {
                SweepAction::Recycle(filter) if matches_recycle_filter(filter, &task) => {
                    let is_reopened = self.recycle_lead(rows, &task);
                    let list = self.state.lead_lists.get_mut(key)?;
                    list.recycled += u64::from(is_reopened);
                    list.not_recycled += u64::from(!is_reopened);
                }
                SweepAction::Expire | SweepAction::Reassign if task.is_waiting() => {
                    self.reassign_or_close_lead(rows, &task)
                }
                SweepAction::Delete if task.lead.memberships.is_empty() => self.delete_lead(rows, &task),
                SweepAction::Delete => self.remove_membership(rows, &task, id),
                SweepAction::Recycle(_) | SweepAction::Expire | SweepAction::Reassign => {}
            }
        }
        let list = self.state.lead_lists.get_mut(key)?;
        if page.len() == limits::LEADS_PER_STEP {
            list.sweep = Some(ListSweep { action, after });
            return Some(());
        }
        list.sweep = None;
        let (list, change) = match action {
            SweepAction::Recycle(_) => (list.clone(), "recycled"),
            SweepAction::Expire => (list.clone(), "expired"),
            SweepAction::Delete => (self.state.lead_lists.remove(key)?, "deleted"),
            SweepAction::Reassign => return Some(()),
        };
        self.list_event(&list, change);
        Some(())
    }

    /// Moves a waiting lead to the list that should dial it, or closes it if all its lists have ended.
    pub(super) fn reassign_or_close_lead(&mut self, rows: &mut dyn Rows, before: &Task) {
        let task = before.clone().on_list(self.preferred_list(before));
        if self.list_of(&task).is_some_and(|list| list.has_ended(self.state.meta.now)) {
            let mut task = self.withdraw_lead(before);
            if self.keeps_callback(before) {
                // The list no longer dials the lead, but still exports it.
                task.lead.memberships.extend(before.to_membership());
            }
            self.write_task(rows, Some(before), task);
        } else if task.lead.list != before.lead.list {
            self.write_task(rows, Some(before), task);
        }
    }

    /// Removes a lead from one of its lists.
    pub(super) fn remove_membership(&mut self, rows: &mut dyn Rows, before: &Task, list: ListId) {
        let mut task = before.clone();
        if task.lead.list == Some(list) {
            let next = self.preferred_list(before).filter(|id| *id != list);
            task = task.on_list(next.or(before.lead.memberships.first().map(|membership| membership.list)));
        }
        task.lead.memberships.retain(|membership| membership.list != list);
        if task.is_attempted() || task.is_finished() {
            task.remember_numbers(before.known_numbers());
        }
        self.write_task(rows, Some(before), task);
    }

    /// Reopens a lead. Returns false if the person is on the DNC list, has an open or newer lead, or has reached the
    /// per-task attempt limit.
    fn recycle_lead(&mut self, rows: &mut dyn Rows, before: &Task) -> bool {
        let is_blocked = self.site(&before.tenant).is_none_or(|site| {
            let mut numbers = before.known_numbers().into_iter();
            numbers.any(|number| is_do_not_call(rows, site, &before.campaign, number))
                || self.dnc_entry_of(rows, site, before).is_some()
        });
        let supersedes = |other: &Task| {
            before.is_same_lead(other, self.state.meta.feature_level) && (other.id > before.id || other.state.is_open())
        };
        if is_blocked
            || before.attempts.len() >= limits::TASK_ATTEMPTS
            || before.related_tasks(rows).iter().any(supersedes)
        {
            return false;
        }
        let mut task = before.clone();
        // Otherwise `dial_order` would keep skipping the numbers that were found invalid.
        if task.dial_result() == Some(DialResult::InvalidNumber) {
            task.lead.recycled_attempts = task.attempts.len();
        }
        task.lead.is_status_recycled |= task.lead.closed == Some(LeadClosure::FileStatus);
        (task.is_last, task.agreed_callback, task.agent, task.disputed) = (false, None, None, None);
        task.reschedule(self.state.meta.now);
        self.write_task(rows, Some(before), task);
        true
    }

    /// Deletes a lead. An attempted or finished one is instead stripped of its details and kept, as an audit record and
    /// to suppress a reimport.
    pub(super) fn delete_lead(&mut self, rows: &mut dyn Rows, before: &Task) {
        let mut task = self.withdraw_lead(before);
        if self.keeps_callback(before) {
            return self.write_task(rows, Some(before), task);
        }
        if task.is_attempted() || task.is_finished() || task.case.is_some() {
            task.lead = task.lead.without_details();
            task.lead.list = None;
            if task.case.is_none() {
                // Neither a late outcome nor a refund may reopen it.
                task.is_last = true;
                task.reason.clear();
                task.data.values.retain(|name, _| name == EMAIL);
            }
            return self.write_task(rows, Some(before), task);
        }
        self.purge_lead(rows, before);
    }

    /// Deletes a lead as if it had never been imported.
    pub(super) fn purge_lead(&mut self, rows: &mut dyn Rows, task: &Task) {
        self.writer(rows).delete(Table::Task, &keys::task(&task.tenant, task.id));
        self.recount_lead(rows, Some(task), None);
        if let Some(customer) = &task.customer {
            self.mark_customer_dirty(&task.tenant, customer);
        }
        self.campaign_row_mut(&(task.tenant.clone(), task.campaign.clone())).counts.remove(task);
    }

    fn keeps_callback(&self, task: &Task) -> bool {
        self.has_level(4) && task.has_promised_callback()
    }

    /// Returns the lead as it should be stored once its list has expired or been deleted. A promised callback is
    /// detached from the list and stays open.
    fn withdraw_lead(&self, before: &Task) -> Task {
        let mut task = before.clone();
        if task.state.is_open() && task.case.is_some() || self.keeps_callback(before) {
            task.lead.list = None;
        } else if task.state.is_open() {
            task.is_last = true;
            // A lead with a call or message in progress is closed when that ends.
            if task.is_waiting() {
                (task.state, task.lead.closed) = (TaskState::Done, Some(LeadClosure::ListEnded));
                "its list has expired or was deleted".clone_into(&mut task.note);
            }
        }
        task
    }

    fn list_event(&mut self, list: &LeadList, change: &str) {
        let fields = [("list", Value::from(list.name.as_str())), ("change", Value::from(change))];
        self.campaign_event("campaign.list_changed", &list.tenant, &list.campaign, fields);
    }
}

/// True if a setting has changed.
fn apply_list_settings(list: &mut LeadList, settings: ListSettings, now: TimeMs) -> bool {
    let before = (list.is_paused, list.priority, list.expires_at);
    list.is_paused = settings.is_paused.unwrap_or(list.is_paused);
    list.priority = settings.priority.unwrap_or(list.priority);
    list.expires_at = match settings.expiry {
        None => list.expires_at,
        Some(ListExpiry::Never) => None,
        Some(ListExpiry::Now) => Some(now),
        Some(ListExpiry::At(at)) => Some(at),
    };
    if !list.has_ended(now) {
        // The expiry was lifted, so the leads that the sweep has not reached stay open.
        list.sweep.take_if(|sweep| sweep.action == SweepAction::Expire);
    }
    list.changed_at = now;
    before != (list.is_paused, list.priority, list.expires_at)
}

/// Whether a recycle filter selects a lead. Leads awaiting an automatic retry are eligible, but scheduled callbacks are
/// not. Result filters never match a converted lead.
fn matches_recycle_filter(filter: &RecycleFilter, task: &Task) -> bool {
    let awaits_retry = task.state == TaskState::Retry && task.tries > 0 && task.agreed_callback.is_none();
    let has_result = |result: &str| !task.is_converted() && filter.results.iter().any(|selected| selected == result);
    let has_outcome = |group: &String| task.final_outcome().is_some_and(|outcome| is_in_group(outcome, group));
    let has_status = |status: &String| status.eq_ignore_ascii_case(&task.lead.status);
    (task.state == TaskState::Done || awaits_retry)
        && match task.lead.closed {
            Some(closure) if has_result(closure.as_str()) => true,
            // The status from the client's lead file supersedes the result of the last call.
            Some(LeadClosure::FileStatus) => filter.statuses.iter().any(has_status),
            Some(LeadClosure::ListEnded | LeadClosure::OtherContact) | None => {
                has_result(task.lead_result()) || filter.outcomes.iter().any(has_outcome)
            }
        }
}
