//! The follow-up call that an agent schedules at wrap-up. It becomes a campaign task.

use strowger_model::command::Rejection;
use strowger_model::crm::case::{CaseChange, CaseEdit, NewCase};
use strowger_model::crm::customer::read_customer;
use strowger_model::ids::{AgentId, CallId, TaskId, TenantId};
use strowger_model::limits;
use strowger_model::outbound::task::{CallTask, NewTask, Task, read_task};
use strowger_model::ports::Rows;
use strowger_model::time::TimeMs;

use crate::Engine;
use crate::desktop::outcomes::check_text;
use crate::outbound::call_list::PlannedTask;

/// A validated follow-up call.
pub(crate) enum NextCall {
    /// Reschedules the call's own task.
    Reschedule {
        task: TaskId,
        at: TimeMs,
        agent: Option<AgentId>,
        /// Empty to keep the current reason.
        reason: String,
    },
    /// Creates a new task.
    New(PlannedTask),
}

impl Engine {
    /// Validates a follow-up call agreed with the customer.
    pub(crate) fn plan_next_call(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        (call, request): (CallId, NewTask),
    ) -> Result<NextCall, Rejection> {
        let call_task = self.task_of_call(rows, call);
        let Some(call_task) = call_task.filter(|call_task| call_task.campaign == request.campaign) else {
            // The customer may have been deleted since the call.
            let customer = request.customer.clone();
            let customer = customer.filter(|id| read_customer(rows, tenant, id).is_some());
            let planned = self.plan_task(rows, tenant, NewTask { customer, ..request })?;
            return Ok(NextCall::New(planned));
        };
        check_text("the reason", &request.reason, limits::TASK_TEXT_BYTES)?;
        let at = request.due.unwrap_or_default();
        let task = self.validate_reschedule(rows, tenant, call_task.id, (at, request.agent.as_ref()))?;
        Ok(NextCall::Reschedule { task: task.id, at, agent: request.agent, reason: request.reason })
    }

    pub(crate) fn write_next_call(&mut self, rows: &mut dyn Rows, tenant: &TenantId, next: NextCall) {
        match next {
            NextCall::New(planned) => {
                let agreed = planned.agreed_callback();
                let added = self.add_planned_task(rows, tenant, planned);
                // The person's open task takes the agreed time, or the dialer would call them earlier.
                if self.has_level(4)
                    && let Some(task) =
                        read_task(rows, tenant, added.id).filter(|task| task.case.is_none() && !added.is_new)
                {
                    self.reschedule_task(rows, &task, agreed);
                }
            }
            NextCall::Reschedule { task, at, agent, reason } => {
                // Re-read the task, since writing the call's case may have changed it.
                let Some(mut task) = read_task(rows, tenant, task) else {
                    return;
                };
                if !reason.is_empty() {
                    task.reason = reason;
                }
                self.reschedule_task(rows, &task, (at, agent));
            }
        }
    }

    fn task_of_call(&self, rows: &dyn Rows, id: CallId) -> Option<CallTask> {
        if let Some(call) = self.state.calls.get(&id).filter(|call| !call.is_cdr_written) {
            return call.task.clone();
        }
        self.ended_call_cdr(rows, id)?.task
    }

    /// Reschedules a task to the time agreed with the customer in the current or last call.
    pub(crate) fn reschedule_task(
        &mut self,
        rows: &mut dyn Rows,
        before: &Task,
        (at, agent): (TimeMs, Option<AgentId>),
    ) {
        let mut task = before.clone();
        task.agreed_callback = Some(at);
        task.agreed_at = self.has_level(4).then_some(self.state.meta.now);
        task.agent = agent;
        task.is_last = false;
        if task.call().is_none() {
            task.reschedule(at);
            self.task_event("task.again", &task, None);
        }
        self.write_task(rows, Some(before), task.clone());
        self.record_case_attempt(rows, &task);
    }
}

/// Links a case change to the call in which it was made.
pub(crate) fn link_to_call(change: CaseChange, (call, agent): &(CallId, Option<AgentId>)) -> CaseChange {
    match change {
        CaseChange::Open(new) => CaseChange::Open(NewCase { call: Some(*call), agent: agent.clone(), ..new }),
        CaseChange::Edit(edit) => CaseChange::Edit(CaseEdit { call: Some(*call), ..edit }),
    }
}
