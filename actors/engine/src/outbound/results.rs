//! Campaign call results: a task is completed, retried or marked do-not-call.
//!
//! The end of a call and its task's next step are one commit, however the call ended. A call that failed because of a
//! carrier, a bot or a node is [refunded](super::refunds).
//!
//! Invariants: only the end of its current call advances a task; an opt-out takes effect before the next call is
//! dialled.

use strowger_model::breaker::dial::{Refund, Refunds};
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{CallRow, LegRole};
use strowger_model::ids::{AgentId, CallId, TenantKey};
use strowger_model::limits;
use strowger_model::outbound::dial_result::DialResult;
use strowger_model::outbound::task::{CallTask, Task, TaskState, read_task};
use strowger_model::ports::Rows;
use strowger_model::site::{CampaignSpec, Retry};

use crate::Engine;

impl Engine {
    pub(crate) fn advance_tasks(&mut self, rows: &mut dyn Rows) {
        // The cursor processes each CDR once, including those that this loop adds when an opt-out cancels other calls.
        while let Some(cdr) = self.state.batch.cdrs.get(self.state.batch.tasks.records) {
            self.state.batch.tasks.records += 1;
            if let Some(call_task) = cdr.task.clone() {
                let cdr = cdr.clone();
                self.task_call_ended(rows, &call_task, &cdr);
                self.classify_campaign_call(rows, &cdr);
                self.count_caller_id(&call_task, &cdr);
            } else if !cdr.summary.outcomes.is_empty() {
                self.apply_call_outcomes(rows, &cdr.clone());
            }
        }
        self.refund_streaks(rows);
    }

    fn task_call_ended(&mut self, rows: &mut dyn Rows, call_task: &CallTask, cdr: &CdrRow) {
        // Count the call first, since the task may have been erased.
        let is_abandoned = self.count_call_end(rows, call_task, cdr);
        let Some(before) = read_task(rows, &cdr.tenant, call_task.id) else {
            self.opt_out_without_task(rows, cdr);
            return;
        };
        let mut task = before.clone();
        let is_current = before.call() == Some(cdr.call);
        let is_trunk = |role: &LegRole| matches!(role, LegRole::Trunk(..));
        let refund = self.refund_of(cdr.call, cdr.disposition).filter(|_| is_current);
        if !cdr.legs.iter().any(|leg| is_trunk(&leg.role)) {
            match refund {
                Some(refund) => self.refund_task(rows, &mut task, cdr.call, &Refund { has_rung: false, ..refund }),
                None => self.requeue_undialled(rows, &mut task, cdr, is_current),
            }
            return self.write_task(rows, Some(&before), task);
        }
        let outcome = self.attempt_outcome(&before, cdr);
        let confirmed_invalid = cdr
            .dial_result()
            .filter(|result| *result == DialResult::InvalidNumber && before.rechecks_invalid_number(rows, cdr.call));
        let result = confirmed_invalid.or_else(|| self.attempt_result(&before, cdr));
        if let Some(attempt) = task.attempt_mut(cdr.call) {
            attempt.result = result;
            attempt.disposition = Some(cdr.disposition);
            attempt.is_abandoned = is_abandoned;
            attempt.outcome = outcome;
        }
        if is_abandoned {
            self.task_event("task.abandoned", &task, Some(cdr.call));
        }
        task.is_reached |= self.has_reached_callee(&task, cdr);
        self.collect_answers(&mut task, &cdr.data);
        // Despite the failure, no refund is due if the call reached an agent, or produced a survey answer or an
        // outcome.
        let lacks_contact_and_outcome = !self.has_reached_callee(&task, cdr) && task.outcome().is_none();
        if let Some(refund) = refund.filter(|_| lacks_contact_and_outcome && confirmed_invalid.is_none()) {
            self.refund_task(rows, &mut task, cdr.call, &refund);
            return self.write_task(rows, Some(&before), task);
        }
        if is_current {
            let dial = self.auto_dial_of(cdr.call).filter(|_| lacks_contact_and_outcome);
            task.disputed = dial.filter(|_| confirmed_invalid.is_none()).and_then(|dial| dial.dispute(cdr.call));
            task.refunds = Refunds {
                after_ringing: task.disputed.map_or(0, |_| task.refunds.after_ringing),
                known_status: dial.and_then(|dial| dial.progress.status),
                ..Refunds::default()
            };
            self.schedule_next_step(&mut task, cdr);
        } else if result.is_some() {
            // A DNC entry has closed the task during the call, so no other event has the result.
            self.task_event("task.updated", &task, Some(cdr.call));
        }
        self.commit_attempt(rows, &before, task, cdr.call);
    }

    /// The result to store: the CDR's, unless a provider's failure explains it.
    fn attempt_result(&self, task: &Task, cdr: &CdrRow) -> Option<DialResult> {
        let trunk = cdr.outbound_trunk().map(|name| (cdr.tenant.clone(), name.clone()));
        let outage = trunk.and_then(|trunk| self.outage_for(&trunk, task.lead.list));
        Some(match cdr.dial_result().filter(|_| self.has_level(3))? {
            // During an outage every call gets the same response, so it is no evidence that this number is invalid.
            DialResult::InvalidNumber if outage.is_some_and(|outage| outage.run_status.is_some()) => DialResult::Failed,
            DialResult::Answered if cdr.first_answered_at().is_none() && !self.has_reached_callee(task, cdr) => {
                DialResult::Failed
            }
            result => result,
        })
    }

    /// A `never` outcome holds even if the lead was deleted during the call or its wrap-up.
    fn opt_out_without_task(&mut self, rows: &mut dyn Rows, cdr: &CdrRow) -> Option<()> {
        let call_task = cdr.task.as_ref().filter(|_| self.has_level(3))?;
        let spec = self.site(&cdr.tenant)?.campaign(&call_task.campaign)?;
        let mut outcomes = cdr.final_outcomes().into_iter();
        let outcome = outcomes.find(|outcome| self.outcome_rule(spec, &outcome.name) == Some(Retry::Never))?;
        self.opt_out(rows, &cdr.tenant, call_task.number, (outcome.name.clone(), Some(cdr.call)));
        Some(())
    }

    /// Writes a task after an attempt. A do-not-call result also adds the number to the DNC list.
    fn commit_attempt(&mut self, rows: &mut dyn Rows, before: &Task, task: Task, call: CallId) {
        let opts_out = task.state == TaskState::DoNotCall && before.state != TaskState::DoNotCall;
        let (tenant, number) = (task.tenant.clone(), task.number);
        let reason = task.outcome().unwrap_or_default().to_owned();
        self.write_task(rows, Some(before), task.clone());
        self.record_case_attempt(rows, &task);
        if opts_out {
            self.opt_out(rows, &tenant, number, (reason, Some(call)));
        }
    }

    /// Handles a call that never reached the trunk, because the agent did not answer or no channel was free. The
    /// customer noticed nothing, so it does not count as an attempt.
    fn requeue_undialled(&mut self, rows: &mut dyn Rows, task: &mut Task, cdr: &CdrRow, is_current: bool) {
        let now = self.state.meta.now;
        self.remove_attempt(rows, task, cdr.call);
        if !is_current {
            return;
        }
        let is_skipped = cdr.task.as_ref().is_some_and(|call_task| call_task.is_preview);
        let was_accepted = cdr.legs.iter().any(|leg| leg.answered_at.is_some())
            || cdr.task.as_ref().is_some_and(|call_task| !call_task.has_agent());
        if task.is_last {
            task.state = TaskState::Done;
            return self.task_event("task.done", task, Some(cdr.call));
        }
        let tries = task.tries;
        let due = match task.agreed_callback.take() {
            Some(callback_at) => callback_at,
            // Unless the agent merely missed the call, the task is delayed, or it would be offered again immediately.
            None if was_accepted || is_skipped => now.plus(limits::TASK_RETRY_MS),
            None => now,
        };
        task.reschedule(due);
        // `reschedule` resets `tries`, but the earlier attempts still count.
        task.tries = tries;
        if is_skipped {
            "skipped in preview".clone_into(&mut task.note);
        } else if was_accepted {
            "the customer could not be dialled".clone_into(&mut task.note);
        }
        self.task_event("task.again", task, Some(cdr.call));
    }

    /// Counts a dialer-assigned call that the agent did not answer; repeated misses pause the agent. Runs before queued
    /// callers are assigned, not when the CDR is written.
    pub(crate) fn task_offer_missed(&mut self, id: CallId) {
        if let Some(key) = self.auto_dialled_agent(id) {
            self.count_missed(&key, limits::MISSED_DIALLER_CALLS_MAX);
            if let Some(agent) = self.state.agents.get_mut_untracked(&key) {
                // Overdial calls cannot wait for a slow agent, so this agent gets only progressive calls until they next
                // answer promptly.
                agent.answers_promptly = false;
            }
        }
    }

    /// Resets the agent's count of consecutive missed calls, and records whether the answer was prompt.
    pub(crate) fn task_offer_answered(&mut self, id: CallId) {
        let key = self.auto_dialled_agent(id);
        let call = self.state.calls.get(&id).filter(|call| call.predictive_status().is_some());
        let ring_ms = call.and_then(CallRow::caller).map(|leg| self.state.meta.now.since(leg.started_at));
        if let Some(agent) = key.and_then(|key| self.state.agents.get_mut_untracked(&key)) {
            agent.missed = 0;
            if let Some(ring_ms) = ring_ms {
                agent.answers_promptly = ring_ms <= limits::FAST_ANSWER_MS;
            }
        }
    }

    fn auto_dialled_agent(&self, id: CallId) -> Option<TenantKey<AgentId>> {
        let call = self.state.calls.get(&id)?;
        let task = call.task.as_ref().filter(|task| task.is_auto_dialled)?;
        Some((call.tenant.clone(), task.agent.clone()))
    }

    /// Decides what follows an attempt, from the agent's outcome or else from the dial result.
    fn schedule_next_step(&mut self, task: &mut Task, cdr: &CdrRow) {
        let now = self.state.meta.now;
        let site = self.site(&task.tenant).cloned();
        let spec = site.as_ref().and_then(|site| site.campaign(&task.campaign));
        let retry = task.outcome().and_then(|outcome| self.outcome_rule(spec?, outcome));
        // A removed campaign may be restored with its tasks.
        let attempts = spec.map_or(u32::MAX, |spec| spec.attempts);
        let delay_ms = spec.map_or(Some(limits::TASK_RETRY_MS), |spec| task.redial_delay_ms(spec));
        task.note.clear();
        let is_answered = self.record_amd_result(task, cdr) || self.has_reached_callee(task, cdr);
        let due = match (retry, task.agreed_callback) {
            (Some(Retry::Never), _) => {
                task.state = TaskState::DoNotCall;
                return self.task_event("task.never", task, Some(cdr.call));
            }
            _ if task.is_last || task.attempts.len() >= limits::TASK_ATTEMPTS => None,
            (_, Some(callback_at)) => Some(callback_at.max(now)),
            (Some(Retry::After(after_ms)), None) => Some(now.plus(after_ms)),
            (Some(Retry::Done), None) => None,
            (None, None) if is_answered => None,
            (None, None) if delay_ms.is_none() => {
                let result = task.dial_result().map_or("", DialResult::as_str);
                task.note = format!("not redialled after {result}");
                None
            }
            (None, None) if task.tries >= attempts => {
                "called as often as the campaign allows".clone_into(&mut task.note);
                None
            }
            (None, None) => delay_ms.map(|delay_ms| now.plus(delay_ms)),
        };
        let tries = task.tries;
        let kind = match due {
            Some(due) => {
                let note = std::mem::take(&mut task.note);
                task.reschedule(due);
                task.note = note;
                // A connected call or an agreed callback resets the attempt count.
                if !is_answered && task.agreed_callback.is_none() {
                    task.tries = tries;
                }
                "task.again"
            }
            None => {
                task.state = TaskState::Done;
                "task.done"
            }
        };
        self.task_event(kind, task, Some(cdr.call));
    }

    /// Applies an outcome chosen after the call, which may change the task's next step.
    pub(crate) fn apply_task_outcome(&mut self, rows: &mut dyn Rows, cdr: &CdrRow) {
        let call_task = cdr.task.as_ref();
        let Some(before) = call_task.and_then(|call_task| read_task(rows, &cdr.tenant, call_task.id)) else {
            self.opt_out_without_task(rows, cdr);
            return;
        };
        let outcome = self.attempt_outcome(&before, cdr);
        let mut task = before.clone();
        let Some(attempt) = task.attempt_mut(cdr.call) else {
            return;
        };
        // The summary also changes for notes, which leave the outcome as it is.
        if attempt.outcome == outcome {
            return;
        }
        attempt.outcome.clone_from(&outcome);
        if self.has_level(3) {
            task.apply_amd_disposition(cdr);
        }
        let last = task.attempts.last().map(|last| last.call);
        let is_idle = task.call().is_none() && task.state != TaskState::DoNotCall;
        if last == Some(cdr.call) && is_idle {
            // A callback time agreed at wrap-up overrides the outcome's retry rule.
            task.is_last |= task.agreed_callback.is_none() && self.has_other_case_task(rows, &task);
            self.schedule_next_step(&mut task, cdr);
        }
        // The opt-out applies even if another attempt began before the outcome was chosen.
        let opts_out = self.is_opt_out_outcome(&task, outcome.as_deref()) && task.state != TaskState::DoNotCall;
        let number = task.number;
        self.commit_attempt(rows, &before, task, cdr.call);
        if opts_out {
            let reason = outcome.unwrap_or_default();
            self.opt_out(rows, &cdr.tenant, number, (reason, Some(cdr.call)));
        }
    }

    /// The outcome that decides a task's next step: the latest, unless any agent of the call has recorded an opt-out.
    fn attempt_outcome(&self, task: &Task, cdr: &CdrRow) -> Option<String> {
        let mut names = cdr.final_outcomes().into_iter().map(|outcome| outcome.name.as_str());
        let opt_out = names.rfind(|name| self.has_level(3) && self.is_opt_out_outcome(task, Some(name)));
        opt_out.or(cdr.summary.outcome()).map(str::to_owned)
    }

    fn outcome_rule(&self, spec: &CampaignSpec, outcome: &str) -> Option<Retry> {
        if self.has_level(3) { spec.retry_or_dnc(outcome) } else { spec.retry_after(outcome) }
    }

    fn is_opt_out_outcome(&self, task: &Task, outcome: Option<&str>) -> bool {
        let site = self.site(&task.tenant);
        let spec = site.and_then(|site| site.campaign(&task.campaign));
        let retry = outcome.and_then(|outcome| self.outcome_rule(spec?, outcome));
        retry == Some(Retry::Never)
    }
}
