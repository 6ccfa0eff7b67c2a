//! A case's action log, with the current status of each job or message.

use strowger_api as api;
use strowger_model::conversation::{MessageId, read};
use strowger_model::crm::case::{ActionResult, ActionRun};
use strowger_model::operations::job::{JobKind, JobState, QueueId};
use strowger_model::ports::RowsRead;

use crate::operations::job_inventory::message_state;

pub(super) fn action_run(rows: &dyn RowsRead, run: &ActionRun) -> api::CaseActionRun {
    let (state, detail, job) = match &run.result {
        Some(ActionResult::Done(output)) => undelivered(rows, output).unwrap_or_else(|| ("done", output.clone(), None)),
        Some(ActionResult::Skipped(reason)) => ("skipped", reason.clone(), None),
        None => match run.queue().row(rows, &run.item()) {
            Some(row) => (row.status.state.as_str(), row.status.error, Some(format!("{}/{}", row.queue, run.item()))),
            None => ("failed", "its job has expired".to_owned(), None),
        },
    };
    api::CaseActionRun {
        action: run.action.clone(),
        at: run.at.into(),
        state: state.to_owned(),
        detail: Some(detail).filter(|detail| !detail.is_empty()),
        job,
    }
}

/// The state, error and job of an action's message, until it is sent.
fn undelivered(rows: &dyn RowsRead, output: &str) -> Option<(&'static str, String, Option<String>)> {
    let id = MessageId::parse(output)?;
    let message = read::message(rows, id)?;
    let state = match message_state(&message)? {
        JobState::Failed if message.dismissed => JobState::Discarded,
        state => state,
    };
    let queue = QueueId::new(JobKind::Message, read::conversation(rows, id.conversation)?.account.as_str());
    Some((state.as_str(), message.error.unwrap_or_default(), Some(format!("{queue}/{id}"))))
}
