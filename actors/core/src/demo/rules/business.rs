//! Stores the synthetic outcomes, surveys, cases and leads that the standard reports show.

use crate::acd::survey::Survey;
use crate::call::cdr::CdrRow;
use crate::call::segment::{Segment, SegmentKind};
use crate::call::{Disposition, LegRole};
use crate::crm::case::CaseState;
use crate::crm::{Case, CaseContent, WrittenBy};
use crate::demo::{SyntheticDetails, SyntheticLead};
use crate::desktop::notes::ChosenOutcome;
use crate::ids::{CallId, CaseId, QueueName, TaskId, TenantId};
use crate::outbound::response::TaskResponse;
use crate::outbound::task::{Attempt, Task, TaskState};
use crate::ports::Rows;
use crate::state::State;
use crate::statistics::counted::CountedFact;
use crate::statistics::tally::Fact;
use crate::time::TimeMs;

impl State {
    pub(super) fn load_synthetic_case(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, queue): (&TenantId, &QueueName),
        (content, opened_at, closed_at): (CaseContent, TimeMs, TimeMs),
    ) {
        let case = Case {
            id: CaseId(self.mint_id()),
            tenant: tenant.clone(),
            content: CaseContent {
                state: CaseState::Closed,
                ..content
            },
            version: 1,
            opened_at,
            updated_at: closed_at,
            closed_at: Some(closed_at),
            reopened: 0,
            calls: Vec::new(),
            queue: Some(queue.clone()),
            is_proven: false,
            notes: Vec::new(),
            remind_at: None,
            step_due: None,
            told_to: closed_at,
            written_by: WrittenBy::Exchange,
        };
        self.replace_case(rows, None, Some(&case));
    }

    pub(super) fn load_synthetic_lead(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        lead: SyntheticLead,
    ) {
        let attempts = lead
            .attempts
            .into_iter()
            .map(|(at, agent, outcome)| Attempt {
                call: CallId(self.mint_id()),
                at,
                number: lead.number,
                agent,
                is_abandoned: false,
                disposition: Some(if outcome.is_some() {
                    Disposition::Answered
                } else {
                    Disposition::NoAnswer
                }),
                result: None,
                outcome,
            });
        let attempts: Vec<Attempt> = attempts.collect();
        let task = Task {
            id: TaskId(self.mint_id()),
            tenant: tenant.clone(),
            campaign: lead.campaign,
            customer: None,
            number: lead.number,
            is_main_number: false,
            state: TaskState::Done,
            due: lead.at,
            agent: None,
            case: None,
            why: String::new(),
            consent: String::new(),
            made_at: lead.at,
            made_by: WrittenBy::Exchange,
            changed_at: self.meta.now,
            tries: u32::try_from(attempts.len()).unwrap_or(u32::MAX),
            is_reached: attempts.iter().any(|attempt| attempt.outcome.is_some()),
            attempts,
            agreed: None,
            is_last: false,
            note: "synthetic".to_owned(),
            data: Default::default(),
            response: TaskResponse {
                is_reported: lead.is_converted,
                ..TaskResponse::default()
            },
            refunds: Default::default(),
            disputed: None,
            lead: Default::default(),
        };
        self.write_task(rows, None, task);
    }
}

impl SyntheticDetails {
    /// Adds those that apply to the call, and its segments.
    pub(super) fn add_to(self, cdr: &mut CdrRow) {
        cdr.customer = self.customer;
        cdr.data.extend(self.data);
        let Some(queue) = cdr.queue.clone() else {
            return;
        };
        let left_at = cdr.answered_at.unwrap_or(cdr.ended_at);
        let wait = Segment {
            kind: SegmentKind::Queue,
            party: LegRole::Caller,
            with: None,
            queue: Some(queue.clone()),
            from: cdr.started_at,
            to: Some(left_at),
            ended_by: None,
            forwarded_by: Vec::new(),
        };
        (cdr.hindrance, cdr.hangup_prompt) = (self.wait_reason, self.hangup_prompt);
        cdr.segments.push(wait.clone());
        let Some(agent) = cdr.agent.clone() else {
            return;
        };
        cdr.segments.push(Segment {
            kind: SegmentKind::Talk,
            with: Some(LegRole::Agent(agent.clone())),
            queue: None,
            from: left_at,
            to: Some(cdr.ended_at),
            ..wait
        });
        if self.was_missed {
            cdr.counted
                .extend([Fact::Offered, Fact::Missed].map(|fact| CountedFact {
                    at: cdr.started_at,
                    queue: Some(queue.clone()),
                    agent: Some(agent.clone()),
                    fact,
                }));
            cdr.counted.sort_by_key(|counted| counted.at);
        }
        cdr.summary
            .outcomes
            .extend(self.outcome.map(|name| ChosenOutcome {
                name,
                agent: Some(agent.clone()),
                by: agent.to_string(),
                at: cdr.ended_at,
                credited_to: None,
            }));
        cdr.survey = (!self.answers.is_empty()).then_some(Survey {
            queue,
            agent,
            answers: self.answers,
            is_over: true,
        });
    }
}
