//! `strowger dead-letter …`: messages that a webhook or CRM has rejected.

use clap::Subcommand;

use crate::cli::Session;
use crate::cli::listing::{self, AnyList};
use crate::client::{Verb, segment};
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Verbs of dead letters.
#[derive(Debug, Subcommand)]
pub enum DeadLetterVerb {
    /// List dead letters with the receiver's response, oldest first
    List(AnyList),
    /// Resend dead letters; any rejected again return to the list
    Resend {
        /// Dead letter ID, or webhook or CRM name
        selector: String,
    },
    /// Discard dead letters without sending
    Discard {
        /// Dead letter ID, or webhook or CRM name
        selector: String,
    },
}

/// Runs a verb of dead letters.
pub fn run(session: &Session, verb: DeadLetterVerb) -> Result<Exit, Failure> {
    let path = |selector: &str| format!("/v1/dead-letters/{}", segment(selector));
    let (response, done) = match verb {
        DeadLetterVerb::List(asked) => {
            return listing::any(session, ("/v1/dead-letters", &shape::DEAD_LETTER), &asked);
        }
        DeadLetterVerb::Resend { selector } => (
            session.client.post(&(path(&selector) + "/resend"), &())?,
            "queued",
        ),
        DeadLetterVerb::Discard { selector } => (
            session
                .client
                .send(Verb::Delete, &path(&selector), None::<&()>)?,
            "discarded",
        ),
    };
    session.print(&format!("{} {done}\n", response["count"]))
}
