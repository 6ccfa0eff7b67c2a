//! Refunds a task's attempt when the call failed because of a carrier, a bot or a node.

use strowger_model::breaker::CallProvider;
use strowger_model::breaker::dial::{Dispute, Refund, Refunds};
use strowger_model::ids::{CallId, TaskId, TenantKey};
use strowger_model::limits;
use strowger_model::outbound::dial_result::DialResult;
use strowger_model::outbound::task::{Task, TaskState, read_task};
use strowger_model::ports::Rows;

use crate::Engine;

impl Engine {
    /// Removes an attempt from the task, the attempt caps and the daily count. Used when the callee cannot have noticed
    /// the call.
    pub(crate) fn remove_attempt(&mut self, rows: &mut dyn Rows, task: &mut Task, call: CallId) -> Option<()> {
        let index = task.attempts.iter().position(|attempt| attempt.call == call)?;
        let started_at = task.attempts.remove(index).at;
        self.remove_logged_attempt(rows, task, (started_at, call.0));
        task.tries = task.tries.saturating_sub(1);
        let day = self.site(&task.tenant)?.tariff.periods(started_at).day;
        self.campaign_row_mut(&(task.tenant.clone(), task.campaign.clone())).decrement_calls(day);
        Some(())
    }

    /// Refunds a task's last call, and puts the task back on the list.
    pub(crate) fn refund_task(&mut self, rows: &mut dyn Rows, task: &mut Task, call: CallId, refund: &Refund) {
        // A call that may have rung stays in the history, so that it still counts towards the attempt caps.
        if refund.has_rung {
            if let Some(attempt) = task.attempt_mut(call) {
                attempt.result = Some(DialResult::Failed);
            }
            task.tries = task.tries.saturating_sub(1);
        } else {
            self.remove_attempt(rows, task, call);
        }
        if task.is_last {
            task.state = TaskState::Done;
            return self.task_event("task.done", task, Some(call));
        }
        let spec = self.campaign_spec(&(task.tenant.clone(), task.campaign.clone()));
        let pause_ms = spec.map_or(limits::TASK_RETRY_MS, |spec| spec.pause_ms);
        // A callee whose phone may have rung is never redialled early.
        let delay_ms = refund.delay_ms.filter(|_| !refund.has_rung).map_or(pause_ms, |delay_ms| delay_ms.min(pause_ms));
        let (due, tries) = (task.agreed_callback.take().unwrap_or(self.state.meta.now.plus(delay_ms)), task.tries);
        task.reschedule(due);
        // `reschedule` resets `tries`, but only this one call is refunded.
        (task.tries, task.refunds) = (tries, refund.refunds);
        task.note = format!("no attempt spent: {}", refund.reason);
        self.task_event("task.again", task, Some(call));
    }

    /// Refunds the attempts in each run of consecutive failures that has opened a circuit breaker.
    pub(crate) fn refund_streaks(&mut self, rows: &mut dyn Rows) {
        for (breaker, task, call) in std::mem::take(&mut self.state.batch.tasks.refunds) {
            self.refund_streak_attempt(rows, &breaker, task, call);
            if self.state.breakers.get(&breaker).is_some_and(|row| row.run_status().is_some())
                && let Some(task) = read_task(rows, &breaker.0, task)
                && !task.rechecks_invalid_number(rows, call)
            {
                self.revalidate_number(rows, &task, call);
            }
        }
    }

    /// Withdraws an `invalid_number` result that was caused by an outage, even if the task has moved on to another
    /// number.
    fn revalidate_number(&mut self, rows: &mut dyn Rows, before: &Task, call: CallId) -> Option<()> {
        let invalid = Some(DialResult::InvalidNumber);
        let mut task = before.clone();
        let attempt = task.attempt_mut(call).filter(|attempt| attempt.result == invalid)?;
        attempt.result = Some(DialResult::Failed);
        let dialled_at = attempt.at;
        task.tries = task.tries.saturating_sub(1);
        if task.state == TaskState::Done
            && before.dial_result() == invalid
            && !task.is_last
            && !task.is_superseded(rows, dialled_at, self.state.meta.feature_level)
        {
            (task.state, task.due) = (TaskState::Retry, self.state.meta.now.plus(limits::TASK_RETRY_MS));
            task.note.clear();
            self.task_event("task.again", &task, Some(call));
        }
        self.write_task(rows, Some(before), task);
        Some(())
    }

    fn refund_streak_attempt(
        &mut self,
        rows: &mut dyn Rows,
        breaker: &TenantKey<CallProvider>,
        id: TaskId,
        call: CallId,
    ) -> Option<()> {
        let before = read_task(rows, &breaker.0, id).filter(|task| task.tries > 0)?;
        let last = before.attempts.last().filter(|last| last.call == call && last.outcome.is_none())?;
        let outage = self.state.breakers.get(breaker)?.open.as_ref()?;
        let reason = format!("{}: {}", breaker.1, outage.reason);
        let refunds = Refunds {
            first: Some(call),
            count: 1,
            strikes: 0,
            after_ringing: before.refunds.after_ringing,
            known_status: outage.run_status,
        };
        let refund_for = |suspected_fault: Dispute| {
            // After a trunk failover, the call's result may have come from the callee via another trunk.
            if suspected_fault.call != call || suspected_fault.is_callee_result != refunds.known_status.is_some() {
                None
            } else if suspected_fault.has_rung {
                refunds.refund_after_ringing(reason)
            } else {
                Some(Refund { refunds, delay_ms: Some(1), reason, has_rung: false })
            }
        };
        if last.disposition.is_none() {
            // One of its legs is still live.
            let dial = self.state.calls.get_mut(&call)?.auto_dial.as_deref_mut()?;
            let refund = refund_for(dial.dispute(call)?)?;
            dial.refund.get_or_insert(refund);
            return Some(());
        }
        if before.is_last
            || before.state == TaskState::DoNotCall
            || before.is_superseded(rows, last.at, self.state.meta.feature_level)
        {
            return None;
        }
        let refund = refund_for(before.disputed?)?;
        let mut task = Task { disputed: None, ..before.clone() };
        self.refund_task(rows, &mut task, call, &refund);
        self.write_task(rows, Some(&before), task);
        Some(())
    }
}
