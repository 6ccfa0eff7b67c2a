//! `strowger dead-letter …`: messages that a webhook or CRM has rejected.

use clap::Subcommand;

use super::Session;
use super::listing::{self, AnyList};
use crate::client::{Verb, segment};
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Verbs of dead letters.
#[derive(Debug, Subcommand)]
pub enum DeadLetterVerb {
    /// List them, oldest first, with the receiver's response
    List(AnyList),
    /// Send them again; those rejected again return to the list
    Resend {
        /// The id of one dead letter, or the name of a webhook or CRM
        selector: String,
    },
    /// Delete them without sending
    Discard {
        /// The id of one dead letter, or the name of a webhook or CRM
        selector: String,
    },
}

/// Runs a verb of dead letters.
pub fn run(session: &Session, verb: DeadLetterVerb) -> Result<Exit, Failure> {
    let path = |selector: &str| format!("/v1/dead-letters/{}", segment(selector));
    let (method, path, done) = match verb {
        DeadLetterVerb::List(asked) => {
            return listing::any(session, ("/v1/dead-letters", &shape::DEAD_LETTER), &asked);
        }
        DeadLetterVerb::Resend { selector } => (Verb::Post, path(&selector) + "/resend", "queued"),
        DeadLetterVerb::Discard { selector } => (Verb::Delete, path(&selector), "discarded"),
    };
    let response = session.client.send(method, &path, None::<&()>)?;
    session.print(&format!("{} {done}\n", response["count"]))
}
