//! Synthetic history for the demo.
//!
//! Its calls take their ids from log index 0, which no entry has. They therefore sort before all real CDRs, as
//! searches by time require, and their id marks them as synthetic.

pub mod rules;

use std::num::NonZeroU16;

use serde::{Deserialize, Serialize};

use crate::call::cdr::CdrRow;
use crate::ids::{AgentId, CallId, QueueName, RecordingId};
use crate::quality::{ReviewAction, ReviewRequest};
use crate::time::TimeMs;
use crate::transcript::Utterance;

/// Only a site with this reserved domain accepts synthetic history.
pub const DOMAIN: &str = "demo.invalid";

impl CdrRow {
    /// True for a call of the demo's history.
    pub fn is_synthetic(&self) -> bool {
        self.id.index() == 0 && self.data.contains_key("synthetic")
    }
}

/// One commit of history, usually a day.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyntheticDay {
    /// The queue of all its calls.
    pub queue: QueueName,
    /// Its calls, in the order in which they ended.
    pub calls: Vec<SyntheticCall>,
    /// Signed-in intervals: agent, start, and busy milliseconds or `None` for a break.
    pub staffing: Vec<(AgentId, TimeMs, Option<u32>)>,
    /// The history is complete, so targets are checked again.
    pub is_last: bool,
}

/// A call that never took place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyntheticCall {
    /// Its id, rising with the end time.
    pub number: NonZeroU16,
    /// The caller.
    pub from: String,
    /// The dialled number.
    pub to: String,
    /// The arrival.
    pub at: TimeMs,
    /// The time to the answer or the abandon.
    pub wait_ms: u32,
    /// Who answered.
    pub agent: Option<AgentId>,
    /// The talk time.
    pub talk_ms: u32,
    /// The survey result.
    pub is_satisfied: Option<bool>,
    /// It counts against FCR.
    pub is_repeat: bool,
    /// The canary that it reached, and whether the caller hangs up in its candidate.
    pub canary: Option<(String, bool)>,
    /// The scenario, if it is a training call.
    pub training: Option<String>,
    /// A call with a transcript has a recording.
    pub transcript: Vec<Utterance>,
    /// Its review, and the actions on it by author.
    pub review: Option<(ReviewRequest, Vec<(String, ReviewAction)>)>,
}

impl SyntheticCall {
    /// Its call id.
    pub fn call_id(&self) -> CallId {
        CallId(self.number.get().into())
    }

    /// The id of its recording, if it has one.
    pub fn recording_id(&self) -> Option<RecordingId> {
        (!self.transcript.is_empty()).then_some(RecordingId(self.call_id().0))
    }

    /// When it left the queue.
    pub fn left_at(&self) -> TimeMs {
        self.at.plus(self.wait_ms.into())
    }

    /// When it ended.
    pub fn ended_at(&self) -> TimeMs {
        self.left_at().plus(self.talk_ms.into())
    }
}
