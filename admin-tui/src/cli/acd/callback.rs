//! `strowger callback …`: pending callbacks and abandoned callers.

use clap::Subcommand;
use strowger_api::{Action, ops};

use crate::cli::Session;
use crate::cli::listing::{self, GenericListArgs};
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Verbs of callbacks.
#[derive(Debug, Subcommand)]
pub enum CallbackVerb {
    /// List entries
    List(GenericListArgs),
    /// Cancel a callback, even while it is being dialled
    #[command(visible_alias = "remove")]
    Cancel {
        /// Callback ID
        id: String,
    },
    /// List callers who abandoned in a queue and have not been reached since
    #[command(visible_alias = "abandoned")]
    Unreached(GenericListArgs),
    /// Queue a callback for an abandoned call
    #[command(name = "add", alias = "take")]
    Take {
        /// Call ID, as shown by `callback abandoned`
        caller: String,
    },
}

/// Runs a verb of callbacks.
pub fn callback(session: &Session, verb: CallbackVerb) -> Result<Exit, Failure> {
    match verb {
        CallbackVerb::List(asked) => {
            listing::list_generic(session, (ops::callback_list(), &shape::CALLBACK), &asked)
        }
        CallbackVerb::Cancel { id } => session.act(Action::CallbackCancel { callback: id }),
        CallbackVerb::Unreached(asked) => listing::list_generic(
            session,
            (ops::callback_unreached(), &shape::UNREACHED),
            &asked,
        ),
        CallbackVerb::Take { caller } => session.act(Action::CallbackTake { caller }),
    }
}
