//! `strowger mailbox …`: mailboxes and their messages.

use std::path::PathBuf;

use clap::Subcommand;
use strowger_api::{ForwardVoicemail, ops};

use super::Session;
use super::listing::{self, GenericListArgs};
use super::recording::download_audio;
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Verbs of mailboxes.
#[derive(Debug, Subcommand)]
pub enum MailboxVerb {
    /// List voicemail boxes with message counts
    List(GenericListArgs),
    /// List the messages in a voicemail box, oldest first
    Show {
        /// Extension or queue that owns the voicemail box
        name: String,
    },
    /// Play a message on a phone; press 4 to rewind or 6 to skip ten seconds
    Play {
        /// Message or greeting ID
        id: String,
        /// Extension to ring
        #[arg(long, value_name = "EXTENSION")]
        at: String,
    },
    /// Export a message as a WAV file
    Export {
        /// Message or greeting ID
        id: String,
        /// Output file (default rec_….wav); overwritten if it exists
        file: Option<PathBuf>,
    },
    /// Forward a message to another voicemail box
    Forward {
        /// Message ID
        id: String,
        /// Destination extension or queue
        to: String,
    },
    /// Keep a message, so that it does not expire
    Keep {
        /// Message ID
        id: String,
    },
    /// Let a kept message expire again, counting from when it was left
    Unkeep {
        /// Message ID
        id: String,
    },
    /// Discard a PIN that was set by phone; the site file's PIN applies again
    ResetPin {
        /// Extension that owns the voicemail box
        name: String,
    },
    /// Delete a message, or delete a greeting to restore the default
    #[command(name = "remove", alias = "delete")]
    Delete {
        /// Message or greeting ID
        id: String,
    },
}

/// Runs a verb of mailboxes.
pub fn run(session: &Session, verb: MailboxVerb) -> Result<Exit, Failure> {
    let client = &session.client;
    match verb {
        MailboxVerb::List(asked) => {
            listing::list_generic(session, (ops::mailbox_list(), &shape::MAILBOX), &asked)
        }
        MailboxVerb::Show { name } => session.list(ops::mailbox_show(&name), &shape::MESSAGE),
        MailboxVerb::Play { id, at } => {
            client.send(ops::mailbox_play(&id), &ops::PlaybackTarget { at })?;
            session.print("done\n")
        }
        MailboxVerb::Export { id, file } => {
            let file = file.unwrap_or_else(|| PathBuf::from(format!("{id}.wav")));
            download_audio(session, ops::mailbox_export(&id).target(), &file)
        }
        MailboxVerb::Forward { id, to } => {
            client.send(ops::mailbox_forward(&id), &ForwardVoicemail { to })?;
            session.print("done\n")
        }
        MailboxVerb::Keep { id } => {
            client.call(ops::mailbox_keep(&id))?;
            session.print("done\n")
        }
        MailboxVerb::Unkeep { id } => {
            client.call(ops::mailbox_unkeep(&id))?;
            session.print("done\n")
        }
        MailboxVerb::ResetPin { name } => {
            client.call(ops::mailbox_reset_pin(&name))?;
            session.print("done\n")
        }
        MailboxVerb::Delete { id } => {
            client.call(ops::mailbox_delete(&id))?;
            session.print("done\n")
        }
    }
}
