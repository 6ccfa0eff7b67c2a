//! `strowger callback …`: pending callbacks and abandoned callers.

use clap::Subcommand;
use strowger_api::Action;

use crate::cli::Session;
use crate::error::{Exit, Failure};

/// Callback subcommands.
#[derive(Debug, Subcommand)]
pub enum CallbackVerb {
    /// Cancel a callback, even while it is being dialled
    #[command(visible_alias = "remove")]
    Cancel {
        /// Callback ID
        id: String,
    },
    /// Queue a callback for an abandoned call
    #[command(name = "add", alias = "take")]
    Take {
        /// Call ID, as shown by `callback abandoned`
        caller: String,
    },
}

pub fn callback(session: &Session, verb: CallbackVerb) -> Result<Exit, Failure> {
    match verb {
        CallbackVerb::Cancel { id } => session.run_action(Action::CallbackCancel { callback: id }),
        CallbackVerb::Take { caller } => session.run_action(Action::CallbackSchedule { caller }),
    }
}
