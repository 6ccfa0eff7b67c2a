//! Stores the synthetic outcomes, surveys, cases and leads that the standard reports show.

use strowger_model::call::Disposition;
use strowger_model::crm::case::CaseState;
use strowger_model::crm::{Case, CaseContent, WrittenBy};
use strowger_model::demo::{SyntheticCall, SyntheticLead};
use strowger_model::ids::{CallId, CaseId, QueueName, TaskId, TenantId};
use strowger_model::outbound::response::TaskResponse;
use strowger_model::outbound::task::{Attempt, CallTask, Task, TaskState};
use strowger_model::ports::Rows;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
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
            content: CaseContent { state: CaseState::Closed, ..content },
            version: 1,
            opened_at,
            updated_at: closed_at,
            closed_at: Some(closed_at),
            reopened: 0,
            actions: Vec::new(),
            external_id: None,
            calls: calls.iter().filter(|call| call.ended_at() == closed_at).map(SyntheticCall::call_id).collect(),
            queue: Some(queue.clone()),
            is_number_verified: false,
            notes: Vec::new(),
            appointments: Vec::new(),
            remind_at: None,
            step_due: None,
            notified_until: closed_at,
            written_by: WrittenBy::System,
        };
        self.replace_case(rows, None, Some(&case));
    }

    /// Stores a lead as a finished task, and returns the task info for each attempt's call.
    pub(super) fn load_synthetic_lead(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        lead: SyntheticLead,
        calls: &[SyntheticCall],
    ) -> Vec<(CallId, CallTask)> {
        let number = lead.number.to_string();
        let dialled_at = |at| calls.iter().find(|call| call.at == at && call.to == number);
        let attempts = lead.attempts.into_iter().map(|(at, agent, outcome)| Attempt {
            call: dialled_at(at).map_or_else(|| CallId(self.mint_id()), SyntheticCall::call_id),
            at,
            number: lead.number,
            agent,
            is_abandoned: false,
            disposition: Some(if outcome.is_some() { Disposition::Answered } else { Disposition::NoAnswer }),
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
            reason: String::new(),
            consent: String::new(),
            created_at: lead.at,
            created_by: WrittenBy::System,
            changed_at: self.state.meta.now,
            tries: u32::try_from(attempts.len()).unwrap_or(u32::MAX),
            is_reached: attempts.iter().any(|attempt| attempt.outcome.is_some()),
            attempts,
            agreed_callback: None,
            is_last: false,
            note: "synthetic".to_owned(),
            data: Default::default(),
            response: TaskResponse { is_reported: lead.is_converted, ..TaskResponse::default() },
            refunds: Default::default(),
            disputed: None,
            lead: Default::default(),
            contact_outcome: None,
            import: None,
            agreed_at: None,
        };
        let call_tasks = task.attempts.iter().map(|attempt| (attempt.call, call_task(&task, attempt))).collect();
        self.write_task(rows, None, task);
        call_tasks
    }
}

fn call_task(task: &Task, attempt: &Attempt) -> CallTask {
    CallTask {
        id: task.id,
        campaign: task.campaign.clone(),
        number: task.number,
        agent: attempt.agent.clone(),
        is_auto_dialled: false,
        is_preview: false,
        predictive_status: None,
        day: 0,
        queue: None,
        time_zones: Vec::new(),
        caller_id: None,
    }
}
