//! `strowger voicemail …`: mailboxes and their messages.

use std::path::PathBuf;

use clap::Subcommand;
use strowger_api::{ForwardVoicemail, ops};

use super::Session;
use super::recording::download_to_file;
use crate::error::{Exit, Failure};

/// Voicemail subcommands.
#[derive(Debug, Subcommand)]
pub enum MailboxVerb {
    /// Play a message on a phone; press 4 to rewind or 6 to skip ten seconds
    Play {
        /// Message or greeting ID
        id: String,
        /// Extension to ring
        #[arg(long, value_name = "EXTENSION")]
        at: String,
    },
    /// Export a message as a WAV file, and mark it as played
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
}

pub fn run(session: &Session, verb: MailboxVerb) -> Result<Exit, Failure> {
    match verb {
        MailboxVerb::Play { id, at } => session.submit(ops::mailbox_play(&id), &ops::PlaybackTarget { at }),
        MailboxVerb::Export { id, file } => {
            let file = file.unwrap_or_else(|| PathBuf::from(format!("{id}.wav")));
            download_to_file(session, ops::mailbox_export(&id).target(), &file)
        }
        MailboxVerb::Forward { id, to } => session.submit(ops::mailbox_forward(&id), &ForwardVoicemail { to }),
    }
}
