//! Which endpoint summarises a contact.

use strowger_model::call::cdr::read_cdr;
use strowger_model::conversation::{CloseReason, ConversationRow};
use strowger_model::ids::{CallId, RecordingId};
use strowger_model::ports::RowsRead;
use strowger_model::recording::RecordingRow;
use strowger_model::site::{Site, SummarySpec};

use crate::tables::calls::RECORDING;

/// The recording of a finished call, which its summary is made from.
pub fn call_recording(rows: &dyn RowsRead, call: CallId) -> Option<RecordingRow> {
    let id: RecordingId = read_cdr(rows, call)?.recording?;
    RECORDING.read(rows, &id.0.to_be_bytes())
}

/// A contact that involves two clients has no endpoint, since each would read about the other's part.
pub fn call_endpoint<'s>(site: &'s Site, recording: &RecordingRow) -> Option<(&'s String, &'s SummarySpec)> {
    let attribution = recording.attribution();
    let is_eligible = recording.training.is_none() && recording.variable.is_none() && !attribution.is_shared(site);
    site.summary_for(attribution).filter(|_| is_eligible)
}

/// Only what an agent has handled is summarised.
pub fn conversation_endpoint<'s>(site: &'s Site, row: &ConversationRow) -> Option<(&'s String, &'s SummarySpec)> {
    let is_handled =
        matches!(row.closed(), Some((_, CloseReason::Resolved | CloseReason::Idle))) && !row.agents.is_empty();
    site.summary_for(row.attribution()).filter(|_| is_handled && !row.attribution().is_shared(site))
}
