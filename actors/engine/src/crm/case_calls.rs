//! Promised callbacks for cases. If the case kind names a campaign, the callback becomes a task there, so that it is
//! made on time. Otherwise the case's owner is only notified when it is due.
//!
//! Case and task stay in sync: changing the case's callback time, owner or customer updates the task, and each call for
//! the task is recorded on the case, with the time of the next one.

use strowger_model::crm::case::{Case, CaseEffect, CaseOwner, CaseTrigger};
use strowger_model::limits;
use strowger_model::outbound::task::{NewTask, Task, keys, tasks_by_index};
use strowger_model::ports::Rows;

use crate::Engine;

impl Engine {
    /// The task for a case's promised callback; `None` if there is no callback, or the kind has no campaign.
    fn callback_task(&self, case: &Case) -> Option<NewTask> {
        let content = &case.content;
        let due = content.call_back.filter(|_| case.is_open())?;
        let kind = self.site(&case.tenant)?.case_kind(&content.kind)?;
        let agent = match &content.owner {
            Some(CaseOwner::Agent(agent)) => Some(agent.clone()),
            Some(CaseOwner::Team(_) | CaseOwner::Queue(_)) | None => None,
        };
        Some(NewTask {
            campaign: kind.campaign.clone()?,
            customer: content.customer.clone(),
            number: content.number,
            due: Some(due),
            case: Some(case.id),
            agent,
            reason: content.subject.clone(),
            data: Default::default(),
        })
    }

    /// Syncs a new or changed case's callback task.
    pub(crate) fn sync_case_task(&mut self, rows: &mut dyn Rows, before: Option<&Case>, after: &Case) {
        if let Some(before) = before {
            self.end_outdated_tasks(rows, before, after);
        }
        let old = before.and_then(|before| self.callback_task(before));
        let new = self.callback_task(after);
        let is_closed = before.is_some_and(Case::is_open) && !after.is_open();
        if old == new && !is_closed {
            return;
        }
        let party = |request: &NewTask| (request.campaign.clone(), request.customer.clone(), request.number);
        let is_withdrawn = old.is_some() && old.as_ref().map(party) != new.as_ref().map(party);
        if is_closed || is_withdrawn {
            let reason = if is_closed { "the case is closed" } else { "the case does not promise this call any more" };
            let list = keys::by_case(&after.tenant, after.id);
            for task in tasks_by_index(rows, &after.tenant, (&list, None), limits::TASKS_SCANNED_PER_CONTACT) {
                if is_closed || !self.is_action_task(&task) {
                    self.end_task(rows, task, reason.to_owned());
                }
            }
        }
        if let Some(new) = new {
            // This fails if the customer has opted out. The owner is still notified when the callback is due.
            let _ = self.add_task(rows, &after.tenant, new);
        }
    }

    /// Ends tasks added by case actions if this change has reversed their trigger, or if they would now call the wrong
    /// customer.
    fn end_outdated_tasks(&mut self, rows: &mut dyn Rows, before: &Case, after: &Case) {
        use CaseTrigger::{AppointmentReminder, Booked, Cancelled, Closed, NoShow, Waiting};

        let (old, new) = (&before.content, &after.content);
        let is_moved = before.appointment().is_some() && before.appointment() != after.appointment();
        let is_reassigned = old.customer.is_some() && old.customer != new.customer;
        if !self.has_level(3) || !(is_moved || is_reassigned || old.state != new.state) {
            return;
        }
        let list = keys::by_case(&after.tenant, after.id);
        for task in tasks_by_index(rows, &after.tenant, (&list, None), limits::TASKS_SCANNED_PER_CONTACT) {
            let trigger =
                self.site(&after.tenant).and_then(|site| site.case_kind(&new.kind)?.root_trigger(&task.reason));
            let is_for_appointment = task.data.appointment.is_some()
                || matches!(trigger, Some(Booked | AppointmentReminder | Cancelled | NoShow));
            let reason = match trigger {
                _ if is_moved && is_for_appointment => "the appointment has changed",
                Some(_) if is_reassigned => "the case has another customer",
                Some(Closed | Waiting) if old.state != new.state => "the case's state has changed",
                _ => continue,
            };
            self.end_task(rows, task, reason.to_owned());
        }
    }

    /// Whether another open task covers the next promised callback of this task's case.
    pub(crate) fn has_other_case_task(&self, rows: &dyn Rows, task: &Task) -> bool {
        let Some(case) = task.case else {
            return false;
        };
        let list = keys::by_case(&task.tenant, case);
        let all = tasks_by_index(rows, &task.tenant, (&list, None), limits::TASKS_SCANNED_PER_CONTACT);
        let mut others = all.iter().filter(|other| other.id != task.id);
        others.any(|other| other.state.is_open() && !self.is_action_task(other))
    }

    /// Whether the task was added by a case action. Such tasks do not affect the case's promised callback.
    pub(crate) fn is_action_task(&self, task: &Task) -> bool {
        self.site(&task.tenant).is_some_and(|site| {
            let effect = CaseEffect::Task(task.campaign.clone());
            site.case_actions().any(|action| action.effect == effect && action.name == task.reason)
        })
    }
}
