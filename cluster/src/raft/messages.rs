//! Raft messages with our own wire format. openraft's types change between its releases, but a rolling upgrade needs a
//! stable encoding.

use openraft::raft::{self, AppendError, AppendResult};
use serde::{Deserialize, Serialize};

use super::{LogId, Types, Vote};

/// A vote or pre-vote request.
#[derive(Debug, Serialize, Deserialize)]
pub struct VoteRequest {
    vote: Vote,
    last_log_id: Option<LogId>,
    /// Makes the voter disregard its leader's lease.
    #[serde(default)]
    leadership_transfer: bool,
}

impl From<raft::VoteRequest<Types>> for VoteRequest {
    fn from(request: raft::VoteRequest<Types>) -> Self {
        Self {
            vote: request.vote,
            last_log_id: request.last_log_id,
            leadership_transfer: request.leadership_transfer_from.is_some(),
        }
    }
}

impl VoteRequest {
    /// Converts to openraft's request type. The wire format does not name the leader that authorised a leadership
    /// transfer, so the receiver's `own_vote` is used instead.
    pub fn into_raft(self, own_vote: Vote) -> raft::VoteRequest<Types> {
        raft::VoteRequest {
            vote: self.vote,
            last_log_id: self.last_log_id,
            leadership_transfer_from: self.leadership_transfer.then_some(own_vote),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub enum AppendEntriesResponse {
    Success,
    PartialSuccess(Option<LogId>),
    Conflict,
    HigherVote(Vote),
}

impl AppendEntriesResponse {
    /// The response to a request that ended at `last`.
    pub fn new(result: AppendResult<Types>, last: Option<LogId>) -> Self {
        match result {
            Ok(matched) if matched == last => Self::Success,
            Ok(matched) => Self::PartialSuccess(matched),
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }
}
