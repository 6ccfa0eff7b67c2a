//! Proposes the changes that requests want, and answers with what was committed.

use std::time::Duration;

use strowger_actors::command_client::CommandError;
use strowger_core::operations::quarantine::QUARANTINE_ALARM;
use strowger_core::ports::RowsRead;
use strowger_core::state::command::{Command, Reply};
use strowger_platform::fault::{Fault, code};
use tokio::time::{Instant, sleep};

use crate::crm::customers::reading;
use crate::error::Refused;
use crate::security::principal::signed;
use crate::{NodeContext, limits};

/// Letters of a command id or of a reason.
pub const WORDS_MAX: usize = 128;

impl NodeContext {
    /// [`commit`] with the default deadline.
    pub async fn commit(&self, command: &Command) -> Result<Reply, Refused> {
        commit(self, command, limits::COMMIT_DEADLINE).await
    }
}

/// Proposes a command, with its author, and waits for its reply.
pub async fn commit(
    context: &NodeContext,
    command: &Command,
    deadline: Duration,
) -> Result<Reply, Refused> {
    context.majority().await?;
    let command = signed(command);
    let reply = tokio::select! {
        reply = context.commands.propose(&command, deadline) => reply,
        // The majority was lost while the change was under way: its outcome is unknown.
        () = context.majority_lost() => return Err(unknown()),
    };
    match reply {
        Ok(Reply::Refused(refusal)) => Err(Refused::by_state(&refusal)),
        Ok(reply) => Ok(reply),
        Err(CommandError::NoQuorum) => Err(Refused::no_quorum()),
        Err(CommandError::Quarantined(index)) => Err(Refused(Fault::new(
            QUARANTINE_ALARM,
            format!(
                "internal error: the command panicked at log index {index} and was quarantined"
            ),
            "check the current state, and report the bug; see `strowger explain SW0455`",
        ))),
        Err(_) => Err(unknown()),
    }
}

/// Waits until this node has applied a change that the leader has confirmed, so that the next
/// request here finds it.
pub async fn applied(
    context: &NodeContext,
    is_there: impl Fn(&strowger_core::state::State) -> bool,
) {
    let until = Instant::now() + limits::APPLY_WAIT;
    while !is_there(&context.state.read()) && Instant::now() < until {
        sleep(limits::MAJORITY_LOOK).await;
    }
}

/// A row that a change has written, once this node has applied it too: the leader may have answered before. `None` if
/// that takes too long, or if somebody has removed the row meanwhile.
///
/// # Errors
/// The rows cannot be read.
pub async fn stored<T: Send + 'static>(
    context: &NodeContext,
    read: impl Fn(&dyn RowsRead) -> Option<T> + Clone + Send + 'static,
) -> Result<Option<T>, Refused> {
    let until = Instant::now() + limits::APPLY_WAIT;
    loop {
        let found = reading(context, read.clone()).await?;
        if found.is_some() || Instant::now() >= until {
            return Ok(found);
        }
        sleep(limits::MAJORITY_LOOK).await;
    }
}

/// The error if a command has another reply than it can have.
pub fn unexpected(reply: &Reply) -> Refused {
    let what = format!("unexpected reply {reply:?}");
    Refused(Fault::new(code::START, what, "check this node's log"))
}

/// Notes in the audit trail what the present request does, when no command does it. A tick changes
/// nothing but what is due anyway.
pub async fn note(context: &NodeContext) -> Result<(), Refused> {
    let noted = commit(context, &Command::Tick, limits::COMMIT_DEADLINE).await;
    noted.map(drop)
}

/// The error if a change may or may not have been committed.
pub fn unknown() -> Refused {
    let what = "the change was submitted, but its result is not known yet";
    Refused(Fault::new(
        code::OUTCOME_UNKNOWN,
        what,
        "check the current state",
    ))
}

/// The fault when a part of this node has failed.
pub fn defect(error: &dyn std::fmt::Display) -> Fault {
    Fault::new(code::START, error.to_string(), "check this node's log")
}
