//! Call transcripts. A transcript is deleted with its recording, so retention, legal hold and erasure cover both.

pub mod card;
pub mod phrase_match;
pub mod summary;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::encoding::decode_row;
use crate::ids::RecordingId;
use crate::ports::{RowsRead, Table};

named_enum! {
    /// A channel of a recording, in channel order.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Speaker {
        /// The first channel.
        Customer = "customer",
        /// The second: all other parties.
        Agent = "agent",
    }
}

/// One speaker's speech between two pauses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Utterance {
    pub speaker: Speaker,
    /// Offset in the recording.
    pub start_ms: u64,
    pub end_ms: u64,
    pub text: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TranscriptRow {
    pub recording: RecordingId,
    /// The transcription endpoint for which it is queued.
    pub pending_at: Option<String>,
    /// Why the last job failed.
    pub error: Option<String>,
    /// The utterances, ordered by start time. They are kept if a later transcription job fails.
    pub utterances: Vec<Utterance>,
    /// The keyword rules that matched.
    pub keywords: Vec<String>,
}

impl TranscriptRow {
    pub fn read(rows: &(impl RowsRead + ?Sized), recording: RecordingId) -> Option<Self> {
        decode_row(&rows.get(Table::Transcript, &recording.0.to_be_bytes())?)
    }

    /// `pending`, `failed` or `done`.
    pub fn state(&self) -> &'static str {
        match (&self.pending_at, &self.error) {
            (Some(_), _) => "pending",
            (None, Some(_)) => "failed",
            (None, None) => "done",
        }
    }

    /// Its key in [`Table::TranscriptQueue`], while it is pending.
    pub fn queue_key(&self) -> Option<Vec<u8>> {
        let mut key = queue_prefix(self.pending_at.as_ref()?);
        key.extend(self.recording.0.to_be_bytes());
        Some(key)
    }
}

pub fn queue_prefix(endpoint: &str) -> Vec<u8> {
    endpoint.bytes().chain([0]).collect()
}

/// For each keyword rule that matched, its phrases with the offset of their first occurrence, in ms.
pub type KeywordHits = BTreeMap<String, Vec<(u64, String)>>;

/// A step of a transcription job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TranscriptChange {
    /// Queues the recording, or queues it again.
    Request,
    Done {
        /// Already masked.
        utterances: Vec<Utterance>,
        /// Matched by the proposing node rather than the state machine, because Unicode tables differ between software
        /// versions.
        keywords: KeywordHits,
    },
    Failed(String),
}
