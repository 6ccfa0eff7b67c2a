//! Runs each case action once.
//!
//! An internal action takes effect in the same commit as its trigger. A remote or failed action is stored as a job row.
//! Completing the job deletes that row in the same commit, so a repeated completion is a no-op.

use std::collections::BTreeSet;

use strowger_model::call::data::Variables;
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::case::action::WEBHOOK_TARGET;
use strowger_model::crm::case::{ActionResult, ActionRun, Case, CaseAction, CaseEffect, read_case};
use strowger_model::ids::{CaseId, TenantId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::operations::job::{Job, JobChange, JobState, JobStatus, QueueId};
use strowger_model::ports::Rows;

use crate::Engine;

const ALREADY_RUN: &str = "it has already run for this `once_per` value";

impl Engine {
    /// Runs the triggered actions, and those that they trigger.
    pub(crate) fn run_case_actions(&mut self, rows: &mut dyn Rows) {
        // Each action runs at most once per case, which bounds the work of one command whatever the site's rules are.
        let mut started = BTreeSet::new();
        while let Some((tenant, id, action)) = self.state.batch.case_actions.queue.pop_front() {
            if started.insert((id, action.name.clone()))
                && let Some(case) = read_case(rows, &tenant, id)
            {
                self.start_case_action(rows, &case, &action);
            }
        }
        for (tenant, id) in std::mem::take(&mut self.state.batch.case_actions.corrected) {
            if let Some(case) = read_case(rows, &tenant, id) {
                self.retry_failed_case_actions(rows, &case);
            }
        }
        self.state.batch.case_actions.withheld.clear();
    }

    fn start_case_action(&mut self, rows: &mut dyn Rows, before: &Case, action: &CaseAction) {
        let (queue, mut case) = (action.effect.queue(), before.clone());
        let once_key = self.once_key(rows, before, action);
        let is_duplicate = once_key.is_some()
            && before.actions.iter().any(|run| run.action == action.name && run.once_key == once_key);
        let run = ActionRun {
            id: self.mint_id(),
            action: action.name.clone(),
            target: queue.target.clone(),
            at: self.state.meta.now,
            result: is_duplicate.then(|| ActionResult::Skipped(ALREADY_RUN.to_owned())),
            once_key: once_key.filter(|_| !is_duplicate),
        };
        let job = Job::new(run.item(), case.id).in_partition(case.id.0);
        if case.actions.len() >= limits::CASE_ACTION_LOG {
            let finished = case.actions.iter().position(|run| run.result.is_some() && run.once_key.is_none());
            case.actions.remove(finished.unwrap_or(0));
        }
        case.actions.push(run);
        self.replace_case(rows, Some(before), Some(&case));
        if is_duplicate {
            let fields = [("action", Value::from(action.name.as_str())), ("result", Value::from("skipped"))];
            self.case_event("case.action", &case, fields);
            return;
        }
        let withheld = self.state.batch.case_actions.withheld.get(&case.id).copied();
        let is_foreign = self.site(&case.tenant).is_some_and(|site| site.is_foreign_action(action, &case));
        if let Some(reason) = withheld
            && !is_foreign
            && !action.effect.is_edit()
        {
            self.set_job_status(rows, &queue, JobStatus::new(job, JobState::Unknown, reason));
        } else if action.effect.is_remote() && !is_foreign {
            let row = self.job_row(rows, &queue, JobStatus::new(job, JobState::Pending, ""));
            self.enqueue_detached_job(rows, &queue, row);
        } else if let Err(error) = self.finish_case_action(rows, &case, (action, &job.item), Variables::new()) {
            self.set_job_status(rows, &queue, JobStatus::new(job, JobState::Failed, &error));
        }
    }

    fn once_key(&self, rows: &dyn Rows, case: &Case, action: &CaseAction) -> Option<u32> {
        action.once_key(rows, self.site(&case.tenant)?, case)
    }

    /// Retries the failed actions of a corrected case. Webhooks are left to an operator, because a failed request may
    /// still have had an effect.
    fn retry_failed_case_actions(&mut self, rows: &mut dyn Rows, case: &Case) {
        for run in &case.actions {
            if run.result.is_none()
                && !run.target.starts_with(WEBHOOK_TARGET)
                && let Some(row) = run.queue().row(&*rows, &run.item())
                && row.status.state == JobState::Failed
            {
                self.change_jobs(rows, &run.queue(), JobChange::Retry(vec![row.status.job]));
            }
        }
    }

    /// Completes a job, with the case fields from a remote action's response.
    pub(crate) fn complete_case_job(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (queue, item): (&QueueId, &str),
        fields: Variables,
    ) -> Result<Reply, Rejection> {
        // A late response from a former leader still completes a job whose state has become unknown.
        let row = queue.row(&*rows, item).filter(|row| row.status.state != JobState::Discarded);
        let job = row.ok_or(Rejection::Stale)?.status.job;
        let id = job.entity.parse::<CaseId>().ok();
        let case = id.and_then(|id| read_case(&*rows, tenant, id)).ok_or(Rejection::Stale)?;
        let action = self
            .site(tenant)
            .and_then(|site| site.case_kind(&case.content.kind)?.action_of(queue, &job))
            .cloned()
            .ok_or_else(|| Rejection::NotFound("the action in the site configuration".to_owned()))?;
        self.finish_case_action(rows, &case, (&action, item), fields).map_err(Rejection::Conflict)?;
        self.delete_job(rows, queue, item);
        Ok(Reply::Done)
    }

    /// Applies the effect, logs its result, and triggers the actions that follow.
    fn finish_case_action(
        &mut self,
        rows: &mut dyn Rows,
        case: &Case,
        (action, item): (&CaseAction, &str),
        fields: Variables,
    ) -> Result<(), String> {
        let once_key = self.once_key(rows, case, action);
        let result = self.apply_case_effect(rows, case, action, fields)?;
        let is_done = matches!(result, ActionResult::Done(_));
        let before = read_case(rows, &case.tenant, case.id).unwrap_or_else(|| case.clone());
        let mut after = before.clone();
        if let Some(run) = after.actions.iter_mut().rfind(|run| run.item() == item) {
            run.result = Some(result);
            // Update the `once_per` key, since a retry may have used a corrected value. Webhooks keep their key,
            // because they always send the value from when they were triggered.
            if !matches!(action.effect, CaseEffect::Webhook(_)) {
                run.once_key = once_key.filter(|_| is_done);
            }
        }
        self.replace_case(rows, Some(&before), Some(&after));
        let fields = [
            ("action", Value::from(action.name.as_str())),
            ("result", Value::from(if is_done { "done" } else { "skipped" })),
        ];
        self.case_event("case.action", &after, fields);
        if is_done {
            self.queue_case_actions(&after, |next| next.after.as_ref() == Some(&action.name));
        }
        Ok(())
    }
}
