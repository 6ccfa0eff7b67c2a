//! `strowger interaction …`: conversations on digital channels.

use std::path::PathBuf;

use serde_json::{Value, json};
use strowger_api::{
    ConversationCommand, ConversationMessage, NewConversation, NewConversationMessage, ops,
};

use super::listing::{self, GenericListArgs};
use super::{Session, command_id, confirm, recording};
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::text;

/// The digital channels.
pub const CHANNELS: [&str; 5] = ["chat", "email", "sms", "connector", "fax"];
/// Conversations per request.
const PAGE: usize = 200;

/// Subcommands for conversations.
#[derive(Debug, clap::Subcommand)]
pub enum InteractionVerb {
    /// List conversations, newest first
    List(Box<Filter>),
    /// Show a conversation with its transcript
    Show {
        /// Interaction ID
        id: String,
    },
    /// Send an SMS, e-mail or messenger message
    Send(Box<Outbound>),
    /// Reply in a conversation
    Reply {
        /// Interaction ID
        id: String,
        /// Message text
        text: String,
        /// Add an internal note instead
        #[arg(long)]
        note: bool,
    },
    /// Transfer a conversation to a queue or agent, reopening it if closed
    Transfer {
        /// Interaction ID
        id: String,
        /// Destination queue
        #[arg(long, required_unless_present = "agent", conflicts_with = "agent")]
        queue: Option<String>,
        /// Destination agent ID
        #[arg(long)]
        agent: Option<String>,
    },
    /// Link a conversation to a customer or case
    Link {
        /// Interaction ID
        id: String,
        /// Customer ID
        #[arg(long, required_unless_present = "case")]
        customer: Option<String>,
        /// Case ID
        #[arg(long)]
        case: Option<String>,
    },
    /// Close a conversation
    Close {
        /// Interaction ID
        id: String,
        /// Outcome (disposition code)
        #[arg(long)]
        outcome: Option<String>,
        /// Note for the customer's timeline
        #[arg(long)]
        note: Option<String>,
    },
    /// Save an attachment
    Download {
        /// Interaction ID
        id: String,
        /// Attachment ID, from `interaction show`
        attachment: String,
        /// Destination file; overwritten if it exists
        file: PathBuf,
    },
    /// List up to 1,000 messages that were set aside, failed, or have an unknown delivery status
    Problems(GenericListArgs),
    /// Resend a failed or unknown message, or queue a set-aside one for an agent
    Retry {
        /// Interaction ID
        id: String,
        /// Message number
        message: u32,
    },
    /// Remove a message from the problem list
    Dismiss {
        /// Interaction ID
        id: String,
        /// Message number
        message: u32,
    },
    /// Permanently delete a conversation with its messages and attachments
    Delete {
        /// Interaction ID
        id: String,
        /// Skip the confirmation prompt
        #[arg(long)]
        yes: bool,
    },
}

/// Selects conversations.
#[derive(Debug, clap::Args)]
pub struct Filter {
    /// Filter by state
    #[arg(long, default_value = "open", value_parser = ["open", "deferred", "waiting", "offered", "active", "closed", "all"])]
    state: String,
    /// Filter by channel
    #[arg(long, value_parser = CHANNELS)]
    channel: Option<String>,
    /// Filter by account, such as sms:main
    #[arg(long)]
    account: Option<String>,
    /// Filter by queue
    #[arg(long)]
    queue: Option<String>,
    /// Filter by agent ID
    #[arg(long)]
    agent: Option<String>,
    /// Filter by customer ID
    #[arg(long)]
    customer: Option<String>,
    /// Filter by case ID
    #[arg(long)]
    case: Option<String>,
    /// Filter by e-mail address or E.164 number
    #[arg(long)]
    address: Option<String>,
    /// Only other conversations with this one's customer or address
    #[arg(long, value_name = "ID")]
    related: Option<String>,
    /// Start below this interaction
    #[arg(long, value_name = "ID")]
    before: Option<String>,
    /// Maximum number of rows
    #[arg(long, default_value_t = 1_000)]
    limit: usize,
    /// Refresh every two seconds until Ctrl-C
    #[arg(long)]
    watch: bool,
}

/// An outbound message.
#[derive(Debug, clap::Args)]
pub struct Outbound {
    /// Sending account, such as sms:main
    account: String,
    /// Message text
    text: String,
    /// Recipient; defaults to the address of the customer or case
    #[arg(long, required_unless_present_any = ["customer", "case"])]
    to: Option<String>,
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

/// Runs a subcommand.
pub fn run(session: &Session, verb: InteractionVerb) -> Result<Exit, Failure> {
    let (id, command) = match verb {
        InteractionVerb::List(filter) => {
            let order = listing::ListDisplayArgs {
                sort: None,
                watch: filter.watch,
            };
            return listing::print_or_watch(&order, || list(session, &filter));
        }
        InteractionVerb::Show { id } => return show(session, &id),
        InteractionVerb::Send(outbound) => return send(session, *outbound),
        InteractionVerb::Reply { id, text, note } => {
            let message = NewConversationMessage {
                id: Some(command_id()),
                text,
                note,
                ..Default::default()
            };
            return stored(
                session,
                session
                    .client
                    .send(ops::interaction_reply(&id).json(), &message)?,
            );
        }
        InteractionVerb::Download {
            id,
            attachment,
            file,
        } => {
            return recording::download_audio(
                session,
                ops::interaction_attachment(&id, &attachment).target(),
                &file,
            );
        }
        InteractionVerb::Problems(options) => {
            return listing::list_generic(
                session,
                (
                    ops::interaction_problems().param("limit", 1000),
                    &shape::MESSAGE_PROBLEM,
                ),
                &options,
            );
        }
        InteractionVerb::Delete { id, yes } => return delete(session, &id, yes),
        InteractionVerb::Transfer { id, queue, agent } => {
            (id, ConversationCommand::Transfer { queue, agent })
        }
        InteractionVerb::Link { id, customer, case } => {
            (id, ConversationCommand::Link { customer, case })
        }
        InteractionVerb::Close { id, outcome, note } => {
            (id, ConversationCommand::Close { outcome, note })
        }
        InteractionVerb::Retry { id, message } => (id, ConversationCommand::Retry { seq: message }),
        InteractionVerb::Dismiss { id, message } => {
            (id, ConversationCommand::Dismiss { seq: message })
        }
    };
    changed(
        session,
        &session
            .client
            .send(ops::interaction_command(&id).json(), &command)?,
    )
}

fn changed(session: &Session, conversation: &Value) -> Result<Exit, Failure> {
    if session.output == Output::Table {
        return session.print("done\n");
    }
    session.one(&shape::CONVERSATION, conversation)
}

fn stored(session: &Session, message: Value) -> Result<Exit, Failure> {
    if session.output == Output::Table {
        return session.print(&render::list(
            Output::Table,
            &shape::CONVERSATION_MESSAGE,
            &[message],
        ));
    }
    session.one(&shape::CONVERSATION_MESSAGE, &message)
}

fn list(session: &Session, filter: &Filter) -> Result<String, Failure> {
    let mut items: Vec<Value> = Vec::new();
    let last_id = |items: &[Value]| Some(items.last()?["id"].as_str()?.to_owned());
    while items.len() <= filter.limit {
        let query = [
            ("state", Some(filter.state.clone())),
            ("channel", filter.channel.clone()),
            ("account", filter.account.clone()),
            ("queue", filter.queue.clone()),
            ("agent", filter.agent.clone()),
            ("customer", filter.customer.clone()),
            ("case", filter.case.clone()),
            ("address", filter.address.clone()),
            ("related", filter.related.clone()),
            ("before", last_id(&items).or_else(|| filter.before.clone())),
            ("limit", Some(PAGE.to_string())),
        ];
        let page = session
            .client
            .call(ops::interaction_list().params(&query).json_items())?;
        let is_last = page.len() < PAGE;
        items.extend(page);
        if is_last {
            break;
        }
    }
    if items.len() > filter.limit {
        items.truncate(filter.limit);
        eprintln!(
            "more conversations match; raise --limit, or continue with --before {}",
            last_id(&items).unwrap_or_default()
        );
    }
    Ok(render::list(session.output, &shape::CONVERSATION, &items))
}

fn show(session: &Session, id: &str) -> Result<Exit, Failure> {
    let mut fields: serde_json::Map<String, Value> =
        session.client.call(ops::interaction_show(id).cast())?;
    let mut messages: Vec<ConversationMessage> = Vec::new();
    loop {
        let after = messages.last().map_or(0, |message| message.seq);
        // Forty messages of the maximum size still fit into a response.
        let page = session.client.call(
            ops::interaction_transcript(id)
                .param("after", after)
                .param("limit", 40),
        )?;
        if page.is_empty() {
            break;
        }
        messages.extend(page);
    }
    match session.output {
        Output::Json => {
            fields.insert("transcript".to_owned(), json!(messages));
            session.one(&shape::CONVERSATION, &fields.into())
        }
        Output::Csv => {
            let rows: Vec<Value> = messages.iter().map(|message| json!(message)).collect();
            session.print(&render::list(
                Output::Csv,
                &shape::CONVERSATION_MESSAGE,
                &rows,
            ))
        }
        Output::Table => {
            fields.retain(|name, value| name != "revision" && !value.is_null() && *value != "");
            if let Some(claimed) = fields.remove("claimed") {
                fields.insert("unverified_contact".to_owned(), claimed);
            }
            session.one(&shape::CONVERSATION, &fields.into())?;
            let zone = session.zone();
            session.print(
                &messages
                    .iter()
                    .map(|message| transcript_entry(message, &zone))
                    .collect::<String>(),
            )
        }
    }
}

/// The body is quoted, so that it cannot imitate the header of another message.
fn transcript_entry(message: &ConversationMessage, zone: &jiff::tz::TimeZone) -> String {
    let ConversationMessage {
        seq,
        sender,
        status,
        ..
    } = message;
    let author = message
        .author
        .as_ref()
        .map(|author| format!(" {author}"))
        .unwrap_or_default();
    let mut lines = vec![
        String::new(),
        format!(
            "#{seq}  {}  {sender}{author}  {status}",
            text::local(&message.at, zone)
        ),
    ];
    lines.extend(message.error.iter().map(|error| format!("reason: {error}")));
    lines.extend(message.text.lines().map(|line| format!("> {line}")));
    lines.extend(message.attachments.iter().map(|file| {
        format!(
            "attachment {}: {} ({} bytes)",
            file.id, file.name, file.bytes
        )
    }));
    lines
        .iter()
        .map(|line| text::sanitise(line).into_owned() + "\n")
        .collect()
}

fn send(session: &Session, outbound: Outbound) -> Result<Exit, Failure> {
    let request = NewConversation {
        id: Some(command_id()),
        account: outbound.account,
        to: outbound.to.unwrap_or_default(),
        subject: outbound.subject.unwrap_or_default(),
        text: outbound.text,
        attachments: Vec::new(),
        customer: outbound.customer,
        case: outbound.case,
    };
    stored(
        session,
        session
            .client
            .send(ops::interaction_send().json(), &request)?,
    )
}

fn delete(session: &Session, id: &str, yes: bool) -> Result<Exit, Failure> {
    if yes
        || (confirm::is_interactive()
            && confirm::prompt_yes_no(&format!("Permanently delete {}?", text::sanitise(id)))?)
    {
        return changed(
            session,
            &session.client.call(ops::interaction_delete(id).json())?,
        );
    }
    Err(Failure::usage(
        "the deletion was not confirmed",
        "add --yes",
    ))
}
