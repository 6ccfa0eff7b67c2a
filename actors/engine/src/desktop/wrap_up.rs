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
        end: WrapUpSubmission,
    ) -> Result<Reply, Rejection> {
        self.check_talk_end(rows, tenant, &end)?;
        let talk = (end.call, end.agent.clone());
        let case = end.case.map(|change| link_to_call(change, &talk));
        let case = case.map(|change| self.deduplicate_case(rows, tenant, change));
        let case = case.map(|change| self.plan_case(rows, tenant, change));
        let mut case = case.transpose()?;
        if let Some(planned) = &mut case {
            planned.merge_note(self.call_started_at(rows, end.call), end.agent.as_ref());
        }
        let next = end.next;
        let next = next.map(|wish| self.plan_next_call(rows, tenant, (end.call, wish)));
        let next = next.transpose()?;

        // Validation is complete; nothing below is rejected.
        self.supersede_draft(tenant, &talk, (case.is_some(), next.is_some()));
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
        if let Some(outcome) = end.outcome {
            let client = self.talk_client(rows, tenant, (talk.0, talk.1.as_ref()));
            self.choose_outcome(tenant, talk.clone(), client.as_ref(), (outcome, None))?;
        }
        if let Some(result) = end.offer {
            self.record_offer_result(tenant, talk.clone(), result)?;
        }
        if let Some(note) = end.note {
            self.write_note(tenant, talk, note)?;
            // `write_note` skips the audit log for a repeated save, but a submission is always audited.
            self.state.batch.is_continued = false;
        }
        if let Some(agent) = end.agent.filter(|_| end.is_done) {
            self.end_wrap_up(&(tenant.clone(), agent))?;
        }
        Ok(reply)
    }

    fn check_talk_end(&self, rows: &dyn Rows, tenant: &TenantId, end: &WrapUpSubmission) -> Result<(), Rejection> {
        match &end.agent {
            Some(agent) => self.check_can_annotate(tenant, (end.call, Some(agent)))?,
            None => self.check_call_exists(rows, tenant, end.call)?,
        }
        if let Some(outcome) = &end.outcome {
            self.check_call_outcome(rows, tenant, (end.call, end.agent.as_ref()), outcome)?;
        }
        if let Some(note) = &end.note {
            check_text("the note", note, limits::NOTE_BYTES)?;
        }
        if end.offer.is_some() {
            self.check_call_has_offer(rows, end.call)?;
        }
        if end.is_done {
            let what = "only an agent has a wrap-up that could end";
            let agent = end.agent.clone();
            let agent = agent.ok_or_else(|| Rejection::Conflict(what.to_owned()))?;
            let key = (tenant.clone(), agent);
            let last = self.last_talk_of(&key);
            let is_last = last.is_some_and(|last| last.call == end.call);
            // An outcome in this submission meets the requirement, although it is not written yet.
            if end.outcome.is_none() || !is_last {
                self.check_can_end_wrap_up(&key)?;
            } else if end.outcome.as_deref() != Some(MACHINE_OUTCOME) {
                self.check_required_fields(&key)?;
            }
        }
        Ok(())
    }

    /// Applies this command's late summary entries to the CDRs of ended calls. The CDRs and their customer interactions
    /// exist by this point.
    pub(crate) fn update_cdr_summaries(&mut self, rows: &mut dyn Rows) {
        for (id, mut entry) in std::mem::take(&mut self.state.batch.written_later) {
            if let SummaryEntry::Outcome(outcome) = &mut entry
                && outcome.owner().is_none()
                && self.has_level(3)
                && let Some(cdr) = self.ended_call_cdr(&*rows, id)
                && cdr.first_answered_at().is_some()
            {
                outcome.credited_to = cdr.attribution().agents().last().cloned();
            }
            let result = |summary: &WrapUpSummary| summary.answer.as_ref().map(|answer| answer.result);
            let told = |cdr: &CdrRow| (result(&cdr.summary), cdr.counted_outcomes(), cdr.is_marked_machine());
            let mut new = self.state.batch.cdrs.iter_mut();
            let (record, before, is_other) = match new.find(|cdr| cdr.call == id) {
                Some(cdr) => {
                    let before = told(cdr);
                    let is_other = cdr.summary.write(entry);
                    (cdr.clone(), before, is_other)
                }
                None => {
                    // Drop personal data if the data subject was erased while the agent was still typing.
                    let is_personal = matches!(entry, SummaryEntry::Note(_) | SummaryEntry::Guide(_));
                    let is_too_late = |cdr: &CdrRow| cdr.is_erased && is_personal;
                    let cdr = read_cdr(rows, id).filter(|cdr| !is_too_late(cdr));
                    let Some(mut cdr) = cdr else { continue };
                    let before = told(&cdr);
                    let is_other = cdr.summary.write(entry);
                    if is_other {
                        self.rewrite_cdr(rows, &cdr);
                    }
                    (cdr, before, is_other)
                }
            };
            if is_other {
                let (answer, outcomes, was_machine) = before;
                if was_machine != record.is_marked_machine() {
                    self.recount_machine(rows, &record);
                }
                self.count_outcome(&record, &outcomes);
                self.update_interaction(rows, &record);
                self.contact_written(&record, answer);
                self.apply_task_outcome(rows, &record);
                self.state.batch.reviews.finished.insert(strowger_model::quality::Contact::Call(id));
            }
        }
    }
}
