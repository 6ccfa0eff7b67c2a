//! Gives a task its attempt back when a carrier, a bot or a node has failed the call.

use crate::breaker::CallProvider;
use crate::breaker::dial::{Refund, Refunds};
use crate::ids::{CallId, TaskId};
use crate::outbound::task::{Task, TaskState, read_task};
use crate::ports::Rows;
use crate::state::{State, TenantKey};

impl State {
    /// Removes an attempt that the callee cannot have noticed from the task and the daily count.
    pub(crate) fn forget_attempt(&mut self, task: &mut Task, call: CallId) -> Option<()> {
        let place = task.attempts.iter().position(|one| one.call == call)?;
        let begun_at = task.attempts.remove(place).at;
        task.tries = task.tries.saturating_sub(1);
        let day = self.site(&task.tenant)?.tariff.periods(begun_at).day;
        self.campaign_row_mut(&(task.tenant.clone(), task.campaign.clone()))
            .uncount_call(day);
        Some(())
    }

    /// Refunds a task's last call, and puts the task back on the list.
    pub(crate) fn refund_task(&mut self, task: &mut Task, call: CallId, refund: &Refund) {
        if refund.has_rung {
            task.tries = task.tries.saturating_sub(1);
        } else {
            self.forget_attempt(task, call);
        }
        if task.is_last {
            task.state = TaskState::Done;
            return self.task_event("task.done", task, Some(call));
        }
        let spec = self.campaign_spec(&(task.tenant.clone(), task.campaign.clone()));
        let delay_ms = refund
            .delay_ms
            .min(spec.map_or(u64::MAX, |spec| spec.pause_ms));
        let (due, tries) = (
            task.agreed.take().unwrap_or(self.meta.now.plus(delay_ms)),
            task.tries,
        );
        task.reschedule(due);
        (task.tries, task.refunds) = (tries, refund.refunds);
        task.note = format!("no attempt spent: {}", refund.reason);
        self.task_event("task.again", task, Some(call));
    }

    /// Refunds the attempts of the streaks that have opened a breaker.
    pub(crate) fn refund_streaks(&mut self, rows: &mut dyn Rows) {
        for (breaker, task, call) in std::mem::take(&mut self.batch.tasks.refunds) {
            self.refund_charged(rows, &breaker, task, call);
        }
    }

    fn refund_charged(
        &mut self,
        rows: &mut dyn Rows,
        breaker: &TenantKey<CallProvider>,
        id: TaskId,
        call: CallId,
    ) -> Option<()> {
        let before = read_task(rows, &breaker.0, id).filter(|task| task.tries > 0)?;
        let last = before
            .attempts
            .last()
            .filter(|last| last.call == call && last.outcome.is_none())?;
        let reason = format!(
            "{}: {}",
            breaker.1,
            self.breakers.get(breaker)?.open.as_ref()?.reason
        );
        let has_rung = matches!(breaker.1, CallProvider::Bot(_));
        let refunds = Refunds {
            first: Some(call),
            count: 1,
            ..Refunds::default()
        };
        let refund = Refund {
            refunds,
            delay_ms: 1,
            reason,
            has_rung,
        };
        if last.disposition.is_none() {
            // Its agent's leg is still clearing, or it has failed over to another trunk.
            let dial = self.calls.get_mut(&call)?.auto_dial.as_deref_mut()?;
            if dial.progress.has_failed {
                dial.refund.get_or_insert(refund);
            }
            return Some(());
        }
        if before.disputed != Some(call) || before.is_last || before.state == TaskState::Never {
            return None;
        }
        let mut task = Task {
            disputed: None,
            ..before.clone()
        };
        self.refund_task(&mut task, call, &refund);
        self.write_task(rows, Some(&before), task);
        Some(())
    }
}
