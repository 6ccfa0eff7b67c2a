//! `strowger mailbox …`: mailboxes and their messages.

use std::path::PathBuf;

use clap::Subcommand;
use serde_json::json;
use strowger_api::ForwardMessage;

use super::Session;
use super::listing::{self, AnyList};
use super::recording::write_sound;
use crate::client::{Verb, segment};
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Verbs of mailboxes.
#[derive(Debug, Subcommand)]
pub enum MailboxVerb {
    /// List them, with the number of their messages
    List(AnyList),
    /// List the messages of one, oldest first
    Show {
        /// The extension or queue that has it
        name: String,
    },
    /// Play a message at a phone; there 4 goes ten seconds back, and 6 ten seconds on
    Play {
        /// The message, or a greeting
        id: String,
        /// The extension of the phone
        #[arg(long, value_name = "EXTENSION")]
        at: String,
    },
    /// Write the sound of a message into a WAV file
    Export {
        /// The message, or a greeting
        id: String,
        /// The file; rec_….wav unless given. It is replaced if it exists
        file: Option<PathBuf>,
    },
    /// Put a message into another mailbox
    Forward {
        /// The message
        id: String,
        /// The extension or queue that is to get it
        to: String,
    },
    /// Delete a message, or a greeting: then callers hear that of the site again
    Delete {
        /// The message, or the greeting
        id: String,
    },
}

fn path(id: &str, part: &str) -> String {
    format!("/v1/messages/{}{part}", segment(id))
}

/// Runs a verb of mailboxes.
pub fn run(session: &Session, verb: MailboxVerb) -> Result<Exit, Failure> {
    let client = &session.client;
    match verb {
        MailboxVerb::List(asked) => {
            listing::any(session, ("/v1/mailboxes", &shape::MAILBOX), &asked)
        }
        MailboxVerb::Show { name } => session.list(
            &format!("/v1/mailboxes/{}", segment(&name)),
            &shape::MESSAGE,
        ),
        MailboxVerb::Play { id, at } => {
            client.post(&path(&id, "/play"), &json!({ "at": at }))?;
            session.print("done\n")
        }
        MailboxVerb::Export { id, file } => {
            let file = file.unwrap_or_else(|| PathBuf::from(format!("{id}.wav")));
            write_sound(session, &path(&id, "/sound"), &file)
        }
        MailboxVerb::Forward { id, to } => {
            client.post(&path(&id, "/forward"), &ForwardMessage { to })?;
            session.print("done\n")
        }
        MailboxVerb::Delete { id } => {
            client.send(Verb::Delete, &path(&id, ""), None::<&()>)?;
            session.print("done\n")
        }
    }
}
