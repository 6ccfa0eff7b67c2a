//! Training calls: a scripted caller rings a trainee.
//!
//! A training call writes no CDR and emits no `call.*` event. Statistics, statements, timelines and CRM write-back are
//! all derived from CDRs and events, so none of them needs to filter out training calls.

mod stages;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::call::CallRow;
use crate::encoding::decode_row;
use crate::ids::{AgentId, CallId, QueueName, RecordingId, ReviewId};
use crate::ports::{RowsRead, Table};
use crate::quality::Contact;
use crate::quality::store::reviews_of;
use crate::time::TimeMs;

/// The caller ID on the trainee's phone, and the reason code under which the time is counted.
pub const TRAINING: &str = "training";

/// Marks a call or recording as training.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Training {
    /// The `[[training]]` section.
    pub scenario: String,
    /// The trainee.
    pub agent: AgentId,
    /// The trainee's queues at the time, whose supervisors have access.
    pub queues: BTreeSet<QueueName>,
}

/// A finished training call. It is kept as long as a CDR.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrainingRow {
    pub call: CallId,
    pub training: Training,
    /// When it began to ring.
    pub started_at: TimeMs,
    /// From the answer to the hangup.
    pub duration_ms: u64,
    /// `None` if it was not answered.
    pub recording: Option<RecordingId>,
    /// The score in permille, copied here when the review is deleted with the recording.
    pub final_score: Option<u64>,
}

impl TrainingRow {
    /// Its review, while the recording exists, and its score in permille.
    pub fn review(&self, rows: &(impl RowsRead + ?Sized)) -> (Option<ReviewId>, Option<u64>) {
        let reviews = self.recording.into_iter().flat_map(|id| reviews_of(rows, Contact::Training(id)));
        let first = reviews.filter(|review| !review.state.is_calibration()).min_by_key(|review| review.id);
        first.map_or((None, self.final_score), |review| {
            (Some(review.id), review.current().map(|evaluation| evaluation.grade.permille))
        })
    }

    /// Reads the row of a call; `None` unless it is a finished training call.
    pub fn read(rows: &(impl RowsRead + ?Sized), call: CallId) -> Option<Self> {
        decode_row(&rows.get(Table::Training, &call.0.to_be_bytes())?)
    }
}

impl CallRow {
    /// True for a training call, which must be excluded from production statistics.
    pub fn is_training(&self) -> bool {
        self.training.is_some()
    }
}
