//! Generated summaries.

use strowger_api as api;
use strowger_model::crm::Interaction;
use strowger_model::ports::RowsRead;
use strowger_model::transcript::summary::SummaryRow;

/// `None` if only a review has been drafted.
pub fn summary(row: SummaryRow) -> Option<api::ContactSummary> {
    let SummaryRow { contact, text, outcome, model, corrected_by, is_outdated: outdated, .. } = row;
    (!text.is_empty()).then(|| api::ContactSummary {
        contact: contact.to_string(),
        text,
        outcome,
        model,
        corrected_by,
        outdated,
    })
}

/// The summary of a timeline entry, which is as visible as the entry's note.
pub fn timeline_summary(rows: &dyn RowsRead, entry: &Interaction) -> Option<api::ContactSummary> {
    summary(SummaryRow::read(rows, entry.call.map_or(entry.id.0, |call| call.0))?)
}
