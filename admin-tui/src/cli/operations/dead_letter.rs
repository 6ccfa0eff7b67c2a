//! `strowger dead-letter …`: failed jobs, by receiver.

use clap::Subcommand;
use strowger_api::ops;

use crate::cli::Session;
use crate::cli::listing::{self, GenericListArgs};
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Verbs of dead letters.
#[derive(Debug, Subcommand)]
pub enum DeadLetterVerb {
    /// List dead letters with the receiver's response, oldest first
    List(GenericListArgs),
    /// Resend dead letters; any rejected again return to the list
    Resend {
        /// Dead letter ID, or receiver name
        selector: String,
    },
    /// Discard dead letters without sending
    Discard {
        /// Dead letter ID, or receiver name
        selector: String,
    },
}

/// Runs a verb of dead letters.
pub fn run(session: &Session, verb: DeadLetterVerb) -> Result<Exit, Failure> {
    let (response, done) = match verb {
        DeadLetterVerb::List(asked) => {
            return listing::list_generic(
                session,
                (ops::dead_letter_list(), &shape::DEAD_LETTER),
                &asked,
            );
        }
        DeadLetterVerb::Resend { selector } => (
            session.client.call(ops::dead_letter_resend(&selector))?,
            "queued",
        ),
        DeadLetterVerb::Discard { selector } => (
            session.client.call(ops::dead_letter_discard(&selector))?,
            "discarded",
        ),
    };
    session.print(&format!("{} {done}\n", response["count"]))
}
