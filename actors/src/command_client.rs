//! The command client: proposes typed commands and reads typed replies.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use strowger_model::command::codec::{decode_reply, encode_command};
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ports::{FEATURE_LEVEL, Outcome, RequestId, SharedProposer};
use strowger_state::SharedState;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CommandError {
    /// No quorum was reachable; the command was not accepted.
    #[error("no quorum")]
    NoQuorum,
    /// The deadline passed; the command may or may not have been committed.
    #[error("timed out; the command may still be applied")]
    Unknown(RequestId),
    /// The command was retried so late that its reply is no longer cached.
    #[error("the command's result is no longer available")]
    ReplyExpired,
    /// A newer version wrote the reply.
    #[error("cannot decode the reply")]
    Unreadable,
    /// The command panicked at this log index. This is an error and not a reply, so that jobs keep their work and retry.
    #[error("SW0455: the command is quarantined after a panic at log index {0}")]
    Quarantined(u64),
}

/// Proposes commands. Cheap to clone.
#[derive(Clone)]
pub struct CommandClient {
    proposer: SharedProposer,
    gate: Option<Arc<LevelGate>>,
}

/// Keeps commands of an inactive feature level out of the log. An older node would skip an unknown field and apply the
/// rest, so refusing them in `apply` is too late.
struct LevelGate {
    state: SharedState,
    /// The level only rises, so a cached one saves taking the state's lock.
    active: AtomicU32,
}

impl LevelGate {
    fn allows(&self, command: &Command) -> bool {
        let mut active = self.active.load(Ordering::Relaxed);
        if active < FEATURE_LEVEL {
            active = self.state.read().meta.feature_level;
            self.active.store(active, Ordering::Relaxed);
        }
        command.is_allowed_at(active)
    }
}

impl CommandClient {
    pub fn new(proposer: SharedProposer) -> Self {
        Self { proposer, gate: None }
    }

    /// Makes the client reject commands above the feature level of `state` without proposing them.
    #[must_use]
    pub fn gated_by(mut self, state: SharedState) -> Self {
        let active = AtomicU32::new(0);
        self.gate = Some(Arc::new(LevelGate { state, active }));
        self
    }

    pub async fn propose(&self, command: &Command, deadline: Duration) -> Result<Reply, CommandError> {
        if self.gate.as_ref().is_some_and(|gate| !gate.allows(command)) {
            return Ok(Reply::Refused(Rejection::Unreadable));
        }
        let encoded = encode_command(command);
        let outcome = if command.is_deferrable() {
            self.proposer.propose_deferred(encoded, deadline)
        } else if command.is_urgent() {
            self.proposer.propose_urgent(encoded, deadline)
        } else {
            self.proposer.propose(encoded, deadline)
        };
        decode_outcome(outcome.await).await
    }

    /// Proposes `command`, and retries once if there is no outcome in time: a departed leader may have committed it
    /// without replying, and the election may be over by then. It is applied at most once. Each attempt gets half of
    /// `deadline`.
    pub async fn propose_with_retry(&self, command: &Command, deadline: Duration) -> Result<Reply, CommandError> {
        let half = deadline / 2;
        match self.propose(command, half).await {
            // It was not accepted, so it can be proposed as a new request.
            Err(CommandError::NoQuorum) => self.propose(command, half).await,
            Err(CommandError::Unknown(request)) => {
                let retried = self.retry(request, command, half).await;
                retried.map_err(|error| match error {
                    // The first proposal may still have been committed.
                    CommandError::NoQuorum => CommandError::Unknown(request),
                    error => error,
                })
            }
            result => result,
        }
    }

    /// Proposes `command` again after [`CommandError::Unknown`]. It is applied at most once.
    pub async fn retry(
        &self,
        request: RequestId,
        command: &Command,
        deadline: Duration,
    ) -> Result<Reply, CommandError> {
        let command = encode_command(command);
        let outcome = self.proposer.retry_proposal(request, command, deadline);
        decode_outcome(outcome.await).await
    }

    /// Ensures that the command proposed as `request` is not applied later: a no-op claims its ID, so anything that
    /// arrives later under that ID is a duplicate. Returns the command's reply if it was applied after all, else
    /// [`Reply::Done`].
    pub async fn withdraw(&self, request: RequestId, deadline: Duration) -> Result<Reply, CommandError> {
        // A tick only does what is due anyway, so it serves as a no-op.
        let no_op = encode_command(&Command::Tick);
        let outcome = self.proposer.retry_proposal(request, no_op, deadline);
        decode_outcome(outcome.await).await
    }
}

async fn decode_outcome(outcome: Outcome) -> Result<Reply, CommandError> {
    match outcome {
        Outcome::Committed(reply) => match decode_reply(&reply) {
            Some(Reply::Refused(Rejection::ReplyExpired)) => Err(CommandError::ReplyExpired),
            Some(Reply::Refused(Rejection::Quarantined(index))) => {
                tokio::time::sleep(crate::limits::QUARANTINE_DELAY).await;
                Err(CommandError::Quarantined(index))
            }
            reply => reply.ok_or(CommandError::Unreadable),
        },
        Outcome::NoQuorum => Err(CommandError::NoQuorum),
        Outcome::Unknown(request) => Err(CommandError::Unknown(request)),
    }
}
