//! Proposes commands on behalf of requests and returns the committed result.

use std::time::Duration;

use strowger_actors::command_client::CommandError;
use strowger_model::command::{Command, Reply};
use strowger_model::operations::quarantine::QUARANTINE_ALARM;
use strowger_model::ports::RowsRead;
use strowger_platform::operator_error::{OperatorError, code};
use tokio::time::{Instant, sleep};

use crate::crm::customers::read_blocking;
use crate::error::ApiError;
use crate::security::principal::with_author;
use crate::{NodeContext, idempotency, limits};

/// Maximum length of a command id or reason, in characters.
pub const LABEL_CHARS_MAX: usize = 128;

impl NodeContext {
    /// [`commit`] with the default deadline.
    pub async fn commit(&self, command: &Command) -> Result<Reply, ApiError> {
        commit(self, command, limits::COMMIT_DEADLINE).await
    }

    /// Delays bulk work while a node's store is close to a write stall, which would delay calls too.
    pub async fn yield_to_compaction(&self) {
        let deadline = Instant::now() + limits::WRITE_PRESSURE_WAIT;
        while self.cluster.has_write_pressure() && Instant::now() < deadline {
            sleep(limits::POLL_INTERVAL).await;
        }
    }
}

/// Proposes a command, with its author, and waits for its reply.
pub async fn commit(context: &NodeContext, command: &Command, deadline: Duration) -> Result<Reply, ApiError> {
    let reply = propose(context, command, deadline).await;
    idempotency::record_reply(command, reply.as_ref().ok());
    match reply? {
        Reply::Refused(rejection) => Err(ApiError::from_rejection(&rejection)),
        // Another execution holds the idempotency key. This error only stops the handler: the client receives that
        // execution's response.
        Reply::KeyTaken { .. } => Err(outcome_unknown()),
        reply => Ok(reply),
    }
}

async fn propose(context: &NodeContext, command: &Command, deadline: Duration) -> Result<Reply, ApiError> {
    if command.is_bulk() {
        context.yield_to_compaction().await;
    }
    context.require_quorum().await?;
    let command = with_author(command);
    let reply = tokio::select! {
        reply = context.commands.propose(&command, deadline) => reply,
        // Quorum was lost while the command was in flight, so its outcome is unknown.
        () = context.until_quorum_lost() => return Err(outcome_unknown()),
    };
    match reply {
        Ok(reply) => Ok(reply),
        Err(CommandError::NoQuorum) => Err(ApiError::no_quorum()),
        Err(CommandError::Quarantined(index)) => Err(ApiError::new(
            QUARANTINE_ALARM,
            format!("internal error: the command panicked at log index {index} and was quarantined"),
            "check the current state, and report the bug; see `strowger explain SW0455`",
        )),
        Err(_) => Err(outcome_unknown()),
    }
}

/// Waits until this node has applied a change that the leader has confirmed, so that the next request to this node sees
/// it.
pub async fn wait_applied(context: &NodeContext, is_applied: impl Fn(&strowger_state::State) -> bool) {
    let deadline = Instant::now() + limits::APPLY_WAIT;
    while !is_applied(&context.state.read()) && Instant::now() < deadline {
        sleep(limits::POLL_INTERVAL).await;
    }
}

/// Waits for a row that a command wrote, since the leader may reply before this node has applied it. `None` on timeout,
/// or if the row has been deleted meanwhile. Report that as [`outcome_unknown`]: a 404 would imply that the change
/// failed.
pub async fn wait_stored<T: Send + 'static>(
    context: &NodeContext,
    read: impl Fn(&dyn RowsRead) -> Option<T> + Clone + Send + 'static,
) -> Result<Option<T>, ApiError> {
    let deadline = Instant::now() + limits::APPLY_WAIT;
    loop {
        let found = read_blocking(context, read.clone()).await?;
        if found.is_some() || Instant::now() >= deadline {
            return Ok(found);
        }
        sleep(limits::POLL_INTERVAL).await;
    }
}

pub fn unexpected_reply(reply: &Reply) -> ApiError {
    let what = format!("unexpected reply {reply:?}");
    ApiError::new(code::START, what, "check this node's log")
}

/// Records the current request in the audit trail when it commits no command of its own. It commits a `Tick`, which is
/// harmless because it only runs work that is already due.
pub async fn audit_request(context: &NodeContext) -> Result<(), ApiError> {
    let result = commit(context, &Command::Tick, limits::COMMIT_DEADLINE).await;
    result.map(drop)
}

pub fn outcome_unknown() -> ApiError {
    let what = "the change was submitted, but its result is not known yet";
    ApiError::new(code::OUTCOME_UNKNOWN, what, "check the current state")
}

pub fn internal_error(error: &dyn std::fmt::Display) -> OperatorError {
    OperatorError::new(code::START, error.to_string(), "check this node's log")
}
