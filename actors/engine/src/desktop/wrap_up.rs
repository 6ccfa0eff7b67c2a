//! Wrap-up submission: outcome, note, offer result, case and follow-up call in one commit, after which the agent is
//! available.
//!
//! Everything is validated before anything is written, so a rejection has no partial effects.

mod draft;
pub(crate) mod next_call;

use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::command::{Rejection, Reply, WrapUpSubmission};
use strowger_model::desktop::notes::{SummaryEntry, WrapUpSummary};
use strowger_model::ids::TenantId;
use strowger_model::limits;
use strowger_model::outbound::dial_result::MACHINE_OUTCOME;
use strowger_model::ports::Rows;

use super::outcomes::check_text;
use crate::Engine;
use crate::desktop::wrap_up::next_call::link_to_call;

impl Engine {
    /// Applies an agent's wrap-up submission atomically.
    pub(crate) fn submit_wrap_up(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        submission: WrapUpSubmission,
    ) -> Result<Reply, Rejection> {
        self.validate_wrap_up(rows, tenant, &submission)?;
        let agent_call = (submission.call, submission.agent.clone());
        let case = submission.case.map(|change| link_to_call(change, &agent_call));
        let case = case.map(|change| self.deduplicate_case(rows, tenant, change));
        let case = case.map(|change| self.plan_case(rows, tenant, change));
        let mut case = case.transpose()?;
        if let Some(planned) = &mut case {
            planned.merge_note(self.call_started_at(rows, submission.call), submission.agent.as_ref());
        }
        let next = submission.next;
        let next = next.map(|request| self.plan_next_call(rows, tenant, (submission.call, request)));
        let next = next.transpose()?;

        // Validation is complete; nothing below is rejected.
        self.supersede_draft(tenant, &agent_call, (case.is_some(), next.is_some()));
        let reply = match case {
            Some(planned) => {
                let (id, version) = self.write_case(rows, planned, self.written_by());
                Reply::Case { id, version }
            }
            None => Reply::Done,
        };
        if let Some(next) = next {
            self.write_next_call(rows, tenant, next);
        }
        if let Some(outcome) = submission.outcome {
            let client = self.client_of_call(rows, tenant, (agent_call.0, agent_call.1.as_ref()));
            self.choose_outcome(tenant, agent_call.clone(), client.as_ref(), (outcome, None))?;
        }
        if let Some(result) = submission.offer {
            self.record_offer_result(tenant, agent_call.clone(), result)?;
        }
        if let Some(note) = submission.note {
            self.write_note(tenant, agent_call, note)?;
            // `write_note` skips the audit log for a repeated save, but a submission is always audited.
            self.state.batch.is_continued = false;
        }
        if let Some(agent) = submission.agent.filter(|_| submission.is_done) {
            self.end_wrap_up(&(tenant.clone(), agent))?;
        }
        Ok(reply)
    }

    fn validate_wrap_up(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        submission: &WrapUpSubmission,
    ) -> Result<(), Rejection> {
        match &submission.agent {
            Some(agent) => self.check_can_annotate(tenant, (submission.call, Some(agent)))?,
            None => self.check_call_exists(rows, tenant, submission.call)?,
        }
        if let Some(outcome) = &submission.outcome {
            self.check_call_outcome(rows, tenant, (submission.call, submission.agent.as_ref()), outcome)?;
        }
        if let Some(note) = &submission.note {
            check_text("the note", note, limits::NOTE_BYTES)?;
        }
        if submission.offer.is_some() {
            self.check_call_has_offer(rows, submission.call)?;
        }
        if submission.is_done {
            let reason = "only an agent has a wrap-up that could end";
            let agent = submission.agent.clone();
            let agent = agent.ok_or_else(|| Rejection::Conflict(reason.to_owned()))?;
            let key = (tenant.clone(), agent);
            let last = self.last_call_of(&key);
            let is_last = last.is_some_and(|last| last.call == submission.call);
            // An outcome in this submission meets the requirement, although it is not written yet.
            if submission.outcome.is_none() || !is_last {
                self.check_can_end_wrap_up(&key)?;
            } else if submission.outcome.as_deref() != Some(MACHINE_OUTCOME) {
                self.check_required_fields(&key)?;
            }
        }
        Ok(())
    }

    /// Applies this command's late summary entries to the CDRs of ended calls. The CDRs and their customer interactions
    /// exist by this point.
    pub(crate) fn update_cdr_summaries(&mut self, rows: &mut dyn Rows) {
        for (id, mut entry) in std::mem::take(&mut self.state.batch.late_summaries) {
            if let SummaryEntry::Outcome(outcome) = &mut entry
                && outcome.owner().is_none()
                && self.has_level(3)
                && let Some(cdr) = self.ended_call_cdr(&*rows, id)
                && cdr.first_answered_at().is_some()
            {
                outcome.credited_to = cdr.attribution().agents().last().cloned();
            }
            let is_outcome = matches!(entry, SummaryEntry::Outcome(_));
            let result = |summary: &WrapUpSummary| summary.answer.as_ref().map(|answer| answer.result);
            let counted_state = |cdr: &CdrRow| (result(&cdr.summary), cdr.counted_outcomes(), cdr.is_marked_machine());
            let mut new_cdrs = self.state.batch.cdrs.iter_mut();
            let (updated_cdr, before, changed) = match new_cdrs.find(|cdr| cdr.call == id) {
                Some(cdr) => {
                    let before = counted_state(cdr);
                    let changed = cdr.summary.write(entry);
                    (cdr.clone(), before, changed)
                }
                None => {
                    // Drop personal data if the data subject was erased while the agent was still typing.
                    let is_personal = matches!(entry, SummaryEntry::Note(_) | SummaryEntry::ScriptPath(_));
                    let is_too_late = |cdr: &CdrRow| cdr.is_erased && is_personal;
                    let cdr = read_cdr(rows, id).filter(|cdr| !is_too_late(cdr));
                    let Some(mut cdr) = cdr else { continue };
                    let before = counted_state(&cdr);
                    let changed = cdr.summary.write(entry);
                    if changed {
                        self.rewrite_cdr(rows, &cdr);
                    }
                    (cdr, before, changed)
                }
            };
            if changed {
                let (answer, outcomes, was_machine) = before;
                if was_machine != updated_cdr.is_marked_machine() {
                    self.recount_machine_outcome(rows, &updated_cdr);
                }
                self.count_outcome(&updated_cdr, &outcomes);
                self.update_interaction(rows, &updated_cdr);
                self.on_contact_written(&updated_cdr, answer);
                self.apply_task_outcome(rows, &updated_cdr);
                if is_outcome {
                    self.apply_call_outcomes(rows, &updated_cdr);
                }
                self.state.batch.reviews.finished.insert(strowger_model::quality::Contact::Call(id));
            }
        }
    }
}
