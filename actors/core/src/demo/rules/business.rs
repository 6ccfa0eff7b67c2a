//! Stores the synthetic outcomes, surveys, cases and leads that the standard reports show.

use crate::acd::survey::Survey;
use crate::call::cdr::CdrRow;
use crate::call::segment::{Segment, SegmentKind};
use crate::call::{
    Cause, DesiredLegState, Disposition, LegRole, LegRow, LegTarget, ObservedLegState,
};
use crate::crm::case::CaseState;
use crate::crm::{Case, CaseContent, Direction, WrittenBy};
use crate::demo::{SyntheticCall, SyntheticDetails, SyntheticLead};
use crate::desktop::notes::ChosenOutcome;
use crate::ids::{CallId, CaseId, LegId, QueueName, TaskId, TenantId};
use crate::outbound::response::TaskResponse;
use crate::outbound::task::{Attempt, CallTask, Task, TaskState};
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
        calls: &[SyntheticCall],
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
            actions: Vec::new(),
            external_id: None,
            calls: calls
                .iter()
                .filter(|call| call.ended_at() == closed_at)
                .map(SyntheticCall::call_id)
                .collect(),
            queue: Some(queue.clone()),
            is_proven: false,
            notes: Vec::new(),
            appointments: Vec::new(),
            remind_at: None,
            step_due: None,
            told_to: closed_at,
            written_by: WrittenBy::Exchange,
        };
        self.replace_case(rows, None, Some(&case));
    }

    /// Returns the task of each attempt's call.
    pub(super) fn load_synthetic_lead(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        lead: SyntheticLead,
        calls: &[SyntheticCall],
    ) -> Vec<(CallId, CallTask)> {
        let number = lead.number.to_string();
        let dialled_at = |at| calls.iter().find(|call| call.at == at && call.to == number);
        let attempts = lead
            .attempts
            .into_iter()
            .map(|(at, agent, outcome)| Attempt {
                call: dialled_at(at).map_or_else(|| CallId(self.mint_id()), SyntheticCall::call_id),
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
        let dials = task
            .attempts
            .iter()
            .map(|one| (one.call, call_task(&task, one)))
            .collect();
        self.write_task(rows, None, task);
        dials
    }
}

fn call_task(task: &Task, attempt: &Attempt) -> CallTask {
    CallTask {
        id: task.id,
        campaign: task.campaign.clone(),
        number: task.number,
        agent: attempt.agent.clone(),
        is_paced: false,
        is_preview: false,
        fate: None,
        day: 0,
        queue: None,
        time_zones: Vec::new(),
    }
}

/// A leg that lasts for the whole call.
fn whole_call_leg(cdr: &CdrRow, role: LegRole, answered_at: Option<TimeMs>) -> LegRow {
    // Like call ids, they are from log index 0. A call's second leg takes the upper half.
    let id = LegId(cdr.call.0 | (u64::from(!cdr.legs.is_empty()) << 15));
    LegRow {
        want: DesiredLegState::End(cdr.cause),
        seen: ObservedLegState::Ended,
        answered_at,
        ended_at: Some(cdr.ended_at),
        ..LegRow::new(id, role, cdr.started_at)
    }
}

impl SyntheticCall {
    /// Turns its CDR into that of a campaign call, which is answered if it has talk time.
    pub(super) fn make_outbound(&self, cdr: &mut CdrRow, queue: &QueueName, task: CallTask) {
        let (connected, talk_ms) = (self.talk_ms > 0, u64::from(self.talk_ms));
        (cdr.disposition, cdr.cause) = match connected {
            true => (Disposition::Answered, Cause::NORMAL),
            false => (Disposition::NoAnswer, Cause::NO_ANSWER),
        };
        (cdr.direction, cdr.talk_ms, cdr.agent) = (Direction::Out, talk_ms, self.agent.clone());
        cdr.answered_at = connected.then(|| self.left_at());
        cdr.campaign_queue = Some(queue.clone());
        cdr.task = Some(CallTask {
            queue: Some(queue.clone()),
            ..task
        });
        cdr.counted.push(CountedFact {
            at: cdr.ended_at,
            queue: None,
            agent: self.agent.clone(),
            fact: Fact::Outbound { connected, talk_ms },
        });
        cdr.legs
            .push(whole_call_leg(cdr, LegRole::Caller, Some(self.at)));
        if let Some(trunk) = cdr.trunk.take() {
            let mut leg =
                whole_call_leg(cdr, LegRole::Trunk(trunk, self.to.clone()), cdr.answered_at);
            leg.target = Some(LegTarget {
                uri: format!("tel:{}", self.to),
                flow: None,
            });
            cdr.legs.push(leg);
        }
    }
}

impl SyntheticDetails {
    /// Adds those that apply to the call, and its segments.
    pub(super) fn add_to(self, cdr: &mut CdrRow) {
        cdr.customer = self.customer;
        cdr.data.extend(self.data);
        if let Some(visit) = self.ivr {
            let contained = cdr.disposition == Disposition::SelfService;
            cdr.counted.push(CountedFact {
                at: cdr.ended_at,
                queue: None,
                agent: None,
                fact: Fact::Ivr { contained },
            });
            cdr.started_at = visit.from.min(cdr.started_at);
            cdr.menus.push(visit);
        }
        if cdr.direction == Direction::In {
            cdr.legs
                .push(whole_call_leg(cdr, LegRole::Caller, Some(cdr.started_at)));
        }
        if let Some((name, agent)) = self.outcome.zip(cdr.agent.clone()) {
            cdr.summary.outcomes.push(ChosenOutcome {
                name,
                by: agent.to_string(),
                agent: Some(agent),
                at: cdr.ended_at,
                credited_to: None,
            });
        }
        let Some((queue, queued_at)) = cdr.queue.clone().zip(cdr.queued_at) else {
            return;
        };
        let left_at = cdr.answered_at.unwrap_or(cdr.ended_at);
        let wait = Segment {
            kind: SegmentKind::Queue,
            party: LegRole::Caller,
            with: None,
            queue: Some(queue.clone()),
            from: queued_at,
            to: Some(left_at),
            ended_by: None,
            forwarded_by: Vec::new(),
        };
        (cdr.hindrance, cdr.hangup_prompt) = (self.wait_reason, self.hangup_prompt);
        cdr.segments.push(wait.clone());
        let Some(agent) = cdr.agent.clone() else {
            return;
        };
        cdr.legs.push(LegRow {
            started_at: left_at,
            ..whole_call_leg(cdr, LegRole::Agent(agent.clone()), Some(left_at))
        });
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
                    at: queued_at,
                    queue: Some(queue.clone()),
                    agent: Some(agent.clone()),
                    fact,
                }));
            cdr.counted.sort_by_key(|counted| counted.at);
        }
        cdr.survey = (!self.answers.is_empty()).then_some(Survey {
            queue,
            agent,
            answers: self.answers,
            is_over: true,
        });
    }
}
