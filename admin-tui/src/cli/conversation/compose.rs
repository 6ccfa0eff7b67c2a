//! `strowger interaction send`, `reply` and `forward`.

use std::path::PathBuf;
use std::time::Duration;

use strowger_api::{MessageAttachment, NewConversation, NewConversationMessage, ops};

use super::print_message;
use crate::cli::{Session, command_id};
use crate::error::{Exit, Failure};

const UPLOAD_TIMEOUT: Duration = Duration::from_secs(120);

/// An outbound message.
#[derive(Debug, clap::Args)]
pub struct Outbound {
    /// Sending account, such as sms:main
    account: String,
    /// Message text
    text: String,
    /// Recipient (repeatable for e-mail); defaults to the address of the customer or case
    #[arg(long, required_unless_present_any = ["customer", "case"])]
    to: Vec<String>,
    #[command(flatten)]
    extras: Extras,
    /// Customer ID
    #[arg(long)]
    customer: Option<String>,
    /// Case ID
    #[arg(long)]
    case: Option<String>,
    /// E-mail subject
    #[arg(long)]
    subject: Option<String>,
}

/// A reply or internal note.
#[derive(Debug, clap::Args)]
pub struct Reply {
    /// Interaction ID
    id: String,
    /// Message text
    text: String,
    /// Add an internal note instead
    #[arg(long, conflicts_with_all = ["to", "cc", "reply_all", "reply_to", "quote"])]
    note: bool,
    /// E-mail recipient instead of the customer (repeatable)
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    to: Vec<String>,
    /// Copy the thread's other participants
    #[arg(long)]
    reply_all: bool,
    /// Reply to this message, such as a supplier's
    #[arg(long, value_name = "MESSAGE")]
    reply_to: Option<u32>,
    /// Quote the message being replied to
    #[arg(long)]
    quote: bool,
    #[command(flatten)]
    extras: Extras,
}

/// An e-mail to forward.
#[derive(Debug, clap::Args)]
pub struct Forward {
    /// Interaction ID
    id: String,
    /// Message number
    message: u32,
    /// Text above the forwarded message
    text: Option<String>,
    /// Recipient (repeatable)
    #[arg(long, required = true, value_name = "ADDRESS", value_delimiter = ',')]
    to: Vec<String>,
    #[command(flatten)]
    extras: Extras,
}

#[derive(Debug, clap::Args)]
struct Extras {
    /// CC recipient (repeatable)
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    cc: Vec<String>,
    /// File to attach (repeatable)
    #[arg(long, value_name = "FILE")]
    attach: Vec<PathBuf>,
}

pub(super) fn send(session: &Session, outbound: Outbound) -> Result<Exit, Failure> {
    let request = NewConversation {
        id: Some(command_id()),
        account: outbound.account,
        to: outbound.to.join(","),
        subject: outbound.subject.unwrap_or_default(),
        text: outbound.text,
        attachments: outbound.extras.upload(session, None)?,
        cc: outbound.extras.cc,
        customer: outbound.customer,
        case: outbound.case,
    };
    print_message(session, session.client.send(ops::interaction_send().json(), &request)?)
}

pub(super) fn reply(session: &Session, reply: Reply) -> Result<Exit, Failure> {
    let message = NewConversationMessage {
        text: reply.text,
        note: reply.note,
        to: reply.to,
        reply_all: reply.reply_all,
        reply_to: reply.reply_to,
        quote: reply.quote,
        ..Default::default()
    };
    post(session, &reply.id, message, reply.extras)
}

pub(super) fn forward(session: &Session, forward: Forward) -> Result<Exit, Failure> {
    let message = NewConversationMessage {
        text: forward.text.unwrap_or_default(),
        to: forward.to,
        forward: Some(forward.message),
        ..Default::default()
    };
    post(session, &forward.id, message, forward.extras)
}

fn post(session: &Session, id: &str, message: NewConversationMessage, extras: Extras) -> Result<Exit, Failure> {
    let message = NewConversationMessage {
        id: Some(command_id()),
        attachments: extras.upload(session, Some(id))?,
        cc: extras.cc,
        ..message
    };
    print_message(session, session.client.send(ops::interaction_reply(id).json(), &message)?)
}

impl Extras {
    /// Uploads the attachments and returns their IDs.
    fn upload(&self, session: &Session, conversation: Option<&str>) -> Result<Vec<String>, Failure> {
        let mut ids = Vec::new();
        for path in &self.attach {
            let bytes = std::fs::read(path).map_err(|error| {
                Failure::usage(format!("cannot read {}: {error}", path.display()), "check the path in --attach")
            })?;
            let request = match conversation {
                Some(id) => ops::interaction_upload(id),
                None => ops::attachment_upload(),
            };
            let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
            let uploader = session.client.fork(UPLOAD_TIMEOUT)?;
            let json = uploader.upload(request.params(&[("name", name)]).json(), &bytes)?;
            let file: MessageAttachment = uploader.decode(&json)?;
            ids.push(file.id.into());
        }
        Ok(ids)
    }
}
