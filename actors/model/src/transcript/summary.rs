//! Generated summaries of contacts, and drafts of their reviews. Both are only shown: no rule reads them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::encoding::decode_row;
use crate::ids::{RecordingId, ReviewId};
use crate::ports::{RowsRead, Table};
use crate::quality::Contact;

/// Maximum size of a summary, generated or corrected. A screen pop shows several.
pub const SUMMARY_BYTES: usize = 2_000;

/// It is deleted with its conversation, or with the transcript of its call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SummaryRow {
    pub contact: Contact,
    /// The recording whose transcript it summarises.
    pub recording: Option<RecordingId>,
    /// Empty if only a review has been drafted so far.
    pub text: String,
    /// The suggested outcome.
    pub outcome: Option<String>,
    pub model: String,
    /// The agent or user who last edited `text`. A corrected summary is never regenerated.
    pub corrected_by: Option<String>,
    /// The conversation has continued since the correction.
    pub is_outdated: bool,
    pub drafts: BTreeMap<ReviewId, Vec<DraftRating>>,
}

impl SummaryRow {
    /// The summary of the call or conversation with this numeric id.
    pub fn read(rows: &(impl RowsRead + ?Sized), contact: u64) -> Option<Self> {
        decode_row(&rows.get(Table::Summary, &contact.to_be_bytes())?)
    }
}

/// A suggested answer of a scorecard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DraftRating {
    pub criterion: String,
    pub rating: u8,
    /// The evidence, which occurs in the masked transcript.
    pub quote: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SummaryChange {
    /// The result of a job at this endpoint, which also ends the job.
    Generated {
        endpoint: String,
        model: String,
        text: String,
        outcome: Option<String>,
    },
    Drafted {
        endpoint: String,
        model: String,
        review: ReviewId,
        ratings: Vec<DraftRating>,
    },
    /// Replaces the text, on behalf of this agent or user.
    Corrected {
        by: String,
        text: String,
    },
}
