//! Records survey answers and conversions on their tasks.
//!
//! Invariant: a response is checked against the quotas and counted in one commit, so concurrent calls cannot exceed a
//! quota.

use std::collections::BTreeSet;

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::data::Variables;
use strowger_model::call::{Disposition, LegRole};
use strowger_model::command::Rejection;
use strowger_model::ids::{CallId, TaskId, TenantId};
use strowger_model::limits;
use strowger_model::outbound::personalisation::is_machine;
use strowger_model::outbound::response::{SurveyStatus, is_in_cell};
use strowger_model::outbound::task::{Task, read_task};
use strowger_model::ports::Rows;
use strowger_model::site::{ContentSpec, FlowStep, Site};

use crate::Engine;

impl Engine {
    pub(crate) fn campaign_content(&self, id: CallId) -> Option<&ContentSpec> {
        let call = self.state.calls.get(&id)?;
        Some(&self.site(&call.tenant)?.campaign(&call.task.as_ref()?.campaign)?.content)
    }

    /// Flags that a flow may have collected an answer for a survey campaign.
    pub(crate) fn mark_response_pending(&mut self, id: CallId) {
        if self.campaign_content(id).is_some_and(|content| !content.questions.is_empty()) {
            self.state.batch.tasks.respondents.push(id);
        }
    }

    /// A recorded answer counts even if the respondent ends it by hanging up.
    pub(crate) fn store_recorded_response(&mut self, id: CallId, question: &str, recording: String) {
        if self.campaign_content(id).is_some_and(|content| content.questions.iter().any(|name| name == question))
            && let Some(call) = self.state.calls.get_mut(&id)
        {
            call.data.variables.insert(question.to_owned(), recording);
        }
    }

    /// Copies the answers among a call's variables to its task.
    pub(crate) fn collect_answers(&self, task: &mut Task, values: &Variables) -> Option<()> {
        let site = self.site(&task.tenant)?;
        let content = &site.campaign(&task.campaign)?.content;
        let counts = &self.state.campaigns.get(&(task.tenant.clone(), task.campaign.clone()))?.responses;
        let mut answers = values.clone();
        answers.retain(|name, _| content.questions.contains(name));
        let response = &mut task.response;
        if answers.is_empty()
            || answers == response.answers
            || response.survey == Some(SurveyStatus::OverQuota)
            || is_machine(values)
        {
            return None;
        }
        let (status, cells) = if counts.is_over_quota(content, values, response) {
            (SurveyStatus::OverQuota, BTreeSet::new())
        } else if answers.contains_key(content.questions.last()?) {
            let answer_cells = answers.iter().map(|(name, value)| answer_cell(site, content, name, value));
            let quota_cells = content.quotas.keys().filter(|cell| is_in_cell(values, cell)).cloned();
            (SurveyStatus::Complete, answer_cells.chain(quota_cells).collect())
        } else {
            (SurveyStatus::Partial, BTreeSet::new())
        };
        (response.survey, response.cells, response.answers) = (Some(status), cells, answers);
        task.is_reached = true;
        Some(())
    }

    /// Whether a campaign call has reached a person: with an agent, or in an agentless campaign's flow.
    pub(crate) fn has_reached_callee(&self, task: &Task, cdr: &CdrRow) -> bool {
        let spec = self.site(&task.tenant).and_then(|site| site.campaign(&task.campaign));
        // Only a call without an agent starts with the callee's leg.
        let callee = cdr.legs.first().filter(|leg| matches!(leg.role, LegRole::Trunk(..)));
        let was_handled_without_agent = callee.is_some_and(|leg| leg.answered_at.is_some())
            && (!cdr.menus.is_empty() || (self.has_level(3) && cdr.disposition == Disposition::Answered));
        let has_bot_failed = task.response.answers.is_empty()
            && self.auto_dial_of(cdr.call).is_some_and(|dial| dial.bot_served == Some(false));
        (cdr.answered_at.is_some() && !(self.has_level(3) && cdr.is_marked_machine()))
            || (was_handled_without_agent
                && !has_bot_failed
                && !is_machine(&cdr.data)
                && spec.is_some_and(|spec| spec.content.is_agentless()))
    }

    /// Records on a task that AMD detected a machine. Returns true if a complete message was left, which completes the
    /// task.
    pub(crate) fn record_amd_result(&self, task: &mut Task, cdr: &CdrRow) -> bool {
        if !is_machine(&cdr.data) || !self.has_level(2) {
            return false;
        }
        let left_message = cdr.disposition == Disposition::Answered;
        task.note = if left_message { "left a voicemail" } else { "answering machine" }.to_owned();
        left_message
    }

    /// Records or withdraws a conversion that happened outside the call.
    pub(crate) fn report_conversion(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        id: TaskId,
        converted: bool,
    ) -> Result<(), Rejection> {
        let before = read_task(rows, tenant, id).ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        if converted && !before.is_reached && before.call().is_none() {
            return Err(Rejection::Conflict(format!("{id} has not reached its recipient, so it cannot convert")));
        }
        if !converted && before.response.meets_goal {
            return Err(Rejection::Conflict(format!("{id} converted by its outcome or answer, not by a report")));
        }
        let mut task = before.clone();
        task.response.is_reported = converted;
        self.task_event("task.updated", &task, None);
        self.write_task(rows, Some(&before), task);
        Ok(())
    }
}

/// The `question=value` key under which an answer is counted. The value is included only if it is a short number or is
/// listed in the site, since anything else may be personal data.
fn answer_cell(site: &Site, content: &ContentSpec, question: &str, value: &str) -> String {
    let cell = format!("{question}={value}");
    let mut steps = site.flows.values().flat_map(|flow| &flow.steps);
    let is_choice = (value.len() <= limits::CHOICE_DIGITS && value.bytes().all(|byte| byte.is_ascii_digit()))
        || content.quotas.contains_key(&cell)
        || steps.any(|step| matches!(step, FlowStep::Set { name, to } if name == question && to == value));
    if is_choice { cell } else { format!("{question}=") }
}
