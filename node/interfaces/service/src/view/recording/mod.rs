//! API views of call recordings, for lists and the agent desktop.

use std::collections::BTreeSet;

use strowger_api as api;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, RecordingId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::{RecordingRow, Review};
use strowger_model::time::TimeMs;
use strowger_model::voicemail::mailbox::VoicemailRow;

use crate::limits;
use crate::security::access_scope::AccessScope;

/// A recording without the fields that depend on its audio files and replicas.
pub fn recording(row: &RecordingRow) -> api::Recording {
    let review = |review: &Review| api::RecordingReview {
        score: review.rating,
        text: review.text.clone(),
        by: review.by.clone(),
        at: review.at.into(),
    };
    api::Recording {
        id: row.id.into(),
        cursor: hex::encode(row.id.0.to_be_bytes()),
        call: row.call.into(),
        from: row.from.clone(),
        to: row.to.clone(),
        queue: row.queue.as_ref().map(ToString::to_string),
        agents: row.agents.iter().map(ToString::to_string).collect(),
        variable: row.variable.clone(),
        began_at: row.started_at.into(),
        ended_at: row.ended_at.map(Into::into),
        held: row.is_held,
        review: row.review.as_ref().map(review),
        customer: None,
        name: None,
        outcome: None,
        replicas: None,
        lost: false,
        silent: row.is_silent,
        training: row.training.as_ref().map(|training| training.scenario.clone()),
        archived_as: row.archived().map(|object| object.name.clone()),
        length_ms: None,
        gaps: Vec::new(),
    }
}

/// The agent's recordings among `ids` that still exist and were recently marked, most recent first. The agent's row
/// stores them oldest first.
pub(super) fn reviewed(
    rows: &dyn RowsRead,
    scope: &AccessScope,
    agent: &AgentId,
    ids: &[RecordingId],
    now: TimeMs,
) -> Vec<api::Recording> {
    let is_listed = |row: &RecordingRow| {
        let review = row.review.as_ref();
        let is_recent = |review: &Review| now.since(review.at) <= limits::REVIEWS_SHOWN_MS;
        scope.can_view_recording(row) && row.agents.contains(agent) && review.is_some_and(is_recent)
    };
    let found = ids.iter().rev().filter_map(|id| {
        let row = rows.get(Table::Recording, &id.0.to_be_bytes())?;
        decode_row::<RecordingRow>(&row).filter(is_listed)
    });
    found.map(|row| recording(&row)).collect()
}

/// True if no node has a message's audio any more: either a failed playback marked the row, or this node detected the
/// loss and lists it in `lost`.
pub fn has_lost_audio(row: &VoicemailRow, lost: &BTreeSet<RecordingId>) -> bool {
    row.is_lost || lost.contains(&row.id)
}
