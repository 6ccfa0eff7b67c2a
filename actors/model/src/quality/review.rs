//! The review row, and the commands that change it.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::scorecard::{CriterionRatings, Grade, Scorecard};
use crate::ids::{AgentId, CallId, ClientName, InteractionId, QueueName, RecordingId, ReviewId, TenantId};
use crate::time::TimeMs;

/// The channel name for calls.
pub const VOICE: &str = "voice";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "ReviewContact")]
pub enum Contact {
    /// A finished call.
    Call(CallId),
    /// A closed conversation.
    Conversation(InteractionId),
    /// A training call, which has a recording but no CDR.
    Training(RecordingId),
}

impl Contact {
    /// The contact's numeric id. Calls, conversations and recordings share one id sequence, so it is unique across
    /// variants.
    pub fn number(self) -> u64 {
        match self {
            Self::Call(id) => id.0,
            Self::Conversation(id) => id.0,
            Self::Training(id) => id.0,
        }
    }
}

impl fmt::Display for Contact {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Call(id) => write!(out, "{id}"),
            Self::Conversation(id) => write!(out, "{id}"),
            Self::Training(id) => write!(out, "{id}"),
        }
    }
}

/// Why a contact is reviewed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "ReviewOrigin")]
pub enum Origin {
    /// A supervisor added it.
    Manual,
    /// Selected by this sampling rule.
    Sampling(String),
    /// This keyword rule matched its transcript.
    Keyword(String),
    /// It is a run of this training scenario.
    Training(String),
    /// Several reviewers are to score it independently.
    Calibration,
}

impl fmt::Display for Origin {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Manual => out.write_str("manual"),
            Self::Sampling(name) => write!(out, "sampling:{name}"),
            Self::Keyword(name) => write!(out, "keyword:{name}"),
            Self::Training(name) => write!(out, "training:{name}"),
            Self::Calibration => out.write_str("calibration"),
        }
    }
}

named_enum! {
    /// The progress of a review. The names are stored in index keys.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum ReviewState {
        /// Awaits a reviewer.
        Pending = "pending",
        /// Awaits the agent.
        Scored = "scored",
        /// The agent has accepted it.
        Acknowledged = "acknowledged",
        /// The agent awaits a revision or a reply.
        Disputed = "disputed",
        /// Reviewers score it without seeing each other's ratings.
        Calibrating = "calibrating",
        /// Their ratings are revealed.
        Calibrated = "calibrated",
    }
}

impl ReviewState {
    /// True once the review has a score that its agent sees.
    pub fn is_published(self) -> bool {
        matches!(self, Self::Scored | Self::Acknowledged | Self::Disputed)
    }

    /// True for a calibration, which the agent never sees.
    pub fn is_calibration(self) -> bool {
        matches!(self, Self::Calibrating | Self::Calibrated)
    }
}

/// The part of a call or conversation that one agent handled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ReviewedWork")]
pub struct ReviewedWork {
    pub tenant: TenantId,
    pub contact: Contact,
    /// [`VOICE`] or a digital channel.
    pub channel: String,
    pub agent: AgentId,
    /// The queue for which the agent handled it.
    pub queue: Option<QueueName>,
    /// For a training call: the queues whose supervisors may review it.
    pub trainee_queues: BTreeSet<QueueName>,
    /// The client for which the agent handled it.
    pub client: Option<ClientName>,
    /// The contact also involved another client, or the provider's own queues.
    pub is_shared: bool,
    pub recording: Option<RecordingId>,
    pub started_at: TimeMs,
    /// The contact's talk or handle time.
    pub duration_ms: u64,
}

/// A completed scorecard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evaluation {
    pub by: String,
    pub at: TimeMs,
    pub answers: CriterionRatings,
    /// The result of `answers`.
    pub grade: Grade,
    pub feedback: String,
}

/// A reviewer's comment, or a keyword marker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReviewComment {
    /// Unique within the review.
    pub id: u64,
    /// The reviewer or keyword rule.
    pub by: String,
    pub at: TimeMs,
    /// Milliseconds into the recording, or a message's sequence number.
    pub position: Option<u64>,
    pub text: String,
}

/// A message between the agent and reviewers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReviewReply {
    /// The agent or reviewer.
    pub by: String,
    pub at: TimeMs,
    /// The review's state after this message: `Scored` for a reviewer's reply.
    pub state: ReviewState,
    /// May be empty in an acknowledgement.
    pub text: String,
}

/// A review or calibration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReviewRow {
    pub id: ReviewId,
    pub work: ReviewedWork,
    pub origins: BTreeSet<Origin>,
    pub opened_at: TimeMs,
    pub scorecard: String,
    /// A snapshot of the scorecard from when the review was opened.
    pub form: Scorecard,
    pub state: ReviewState,
    /// The score and its revisions, or one per reviewer in a calibration.
    pub evaluations: Vec<Evaluation>,
    /// Oldest first.
    pub comments: Vec<ReviewComment>,
    /// The id of the last comment, which may have been deleted.
    pub last_comment: u64,
    /// Oldest first.
    pub replies: Vec<ReviewReply>,
}

impl ReviewRow {
    /// The current evaluation; a calibration has none.
    pub fn current(&self) -> Option<&Evaluation> {
        self.evaluations.last().filter(|_| self.state.is_published())
    }

    pub fn grade(&self) -> Option<Grade> {
        self.current().map(|evaluation| evaluation.grade)
    }

    /// When it was first scored. A revision stays in that reporting period.
    pub fn scored_at(&self) -> Option<TimeMs> {
        self.current().and(self.evaluations.first()).map(|first| first.at)
    }

    pub fn push_comment(&mut self, by: String, at: TimeMs, position: Option<u64>, text: String) {
        self.last_comment += 1;
        self.comments.push(ReviewComment { id: self.last_comment, by, at, position, text });
    }
}

/// Submits a contact for review. If the contact already has a review for the same agent and scorecard, the request is
/// merged into that one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReviewRequest {
    pub contact: Contact,
    /// The agent to review; defaults to the contact's last agent.
    pub agent: Option<AgentId>,
    /// The scorecard to use; defaults to the client's scorecard if it has exactly one, or else to the only shared
    /// scorecard.
    pub scorecard: Option<String>,
    pub origin: Origin,
    /// Comments to add, with their positions.
    pub markers: Vec<(u64, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReviewChange {
    Open(ReviewRequest),
    /// Performs an action on a review, on behalf of the command's author.
    Act(ReviewId, ReviewAction),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReviewAction {
    /// Submits the scorecard.
    Score {
        answers: CriterionRatings,
        feedback: String,
        /// True if the reviewer intends to replace a published score.
        revises: bool,
    },
    /// Adds a comment at a position.
    Comment(Option<u64>, String),
    /// Deletes one of the author's comments.
    DeleteComment(u64),
    /// The agent accepts the score.
    Acknowledge(String),
    /// The agent contests it.
    Dispute(String),
    /// A reviewer answers the agent, and upholds the score.
    Respond(String),
    /// Ends a calibration.
    Close,
    /// Deletes the review and its score.
    Delete,
}

/// Review work collected while a command is applied.
#[derive(Debug, Default)]
pub struct ReviewIntake {
    /// Contacts that have ended, or have a new outcome or survey score.
    pub finished: BTreeSet<Contact>,
    /// Requests by keyword rules and training calls.
    pub requested: Vec<ReviewRequest>,
}
