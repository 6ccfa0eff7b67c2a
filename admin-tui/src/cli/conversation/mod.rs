//! `strowger interaction …`: conversations on digital channels.

mod bulk;
mod compose;

use std::path::PathBuf;

use clap::builder::ArgPredicate::IsPresent;
use serde_json::{Value, json};
use strowger_api::{ConversationCommand, ConversationMessage, ops};

use self::bulk::{ProblemSelection, Selection};
use super::listing::{self, GenericListArgs};
use super::{Session, confirm, recording};
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::text;

/// The digital channels.
pub const CHANNELS: [&str; 5] = ["chat", "email", "sms", "connector", "fax"];
const STATES: [&str; 12] = [
    "open", "deferred", "waiting", "assigned", "offered", "active", "pending", "snoozed", "unparked", "closed", "spam",
    "all",
];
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
    Send(Box<compose::Outbound>),
    /// Reply in a conversation
    Reply(Box<compose::Reply>),
    /// Forward an e-mail with its attachments; the reply joins the conversation
    Forward(Box<compose::Forward>),
    /// Resend a failed e-mail to a corrected address
    Readdress {
        /// Interaction ID
        id: String,
        /// Message number
        message: u32,
        /// Corrected address
        #[arg(long, value_name = "ADDRESS")]
        to: String,
        /// Wrong address, if several recipients failed
        #[arg(long, value_name = "ADDRESS")]
        replaces: Option<String>,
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
    /// Assign conversations to an agent, even one who is busy or signed out
    Assign {
        #[command(flatten)]
        selection: Box<Selection>,
        /// The new owner's agent ID
        #[arg(long)]
        agent: String,
    },
    /// Mark conversations as pending until the other party replies
    Pending(Box<Selection>),
    /// Snooze conversations
    Snooze {
        #[command(flatten)]
        selection: Box<Selection>,
        /// A time such as "2027-03-01 09:00", or a duration such as 4h or 2d
        #[arg(long)]
        until: String,
    },
    /// Reopen pending, snoozed, closed or spam conversations
    Resume(Box<Selection>),
    /// Merge a conversation into another one; this cannot be undone
    Merge {
        /// Interaction ID
        id: String,
        /// The conversation that remains
        #[arg(long, value_name = "ID")]
        into: String,
    },
    /// Close conversations as spam
    Spam(Box<Selection>),
    /// Add or remove labels
    Label {
        #[command(flatten)]
        selection: Box<Selection>,
        /// Labels to add, separated by commas
        #[arg(long, value_name = "LABELS", value_delimiter = ',', required_unless_present = "remove")]
        add: Vec<String>,
        /// Labels to remove
        #[arg(long, value_name = "LABELS", value_delimiter = ',')]
        remove: Vec<String>,
    },
    /// Close conversations
    Close {
        #[command(flatten)]
        selection: Box<Selection>,
        /// Outcome (disposition code)
        #[arg(long)]
        outcome: Option<String>,
        /// Note for the customer's timeline
        #[arg(long)]
        note: Option<String>,
    },
    /// Save an attachment or an original e-mail
    Download {
        /// Interaction ID
        id: String,
        /// Attachment ID, from `interaction show`
        attachment: String,
        /// Destination file; overwritten if it exists
        file: PathBuf,
    },
    /// List up to 1,000 messages that are quarantined, failed, or have an unknown delivery status
    Problems(GenericListArgs),
    /// Resend failed or unknown messages, or queue set-aside ones for an agent
    Retry(ProblemSelection),
    /// Remove messages from the problem list
    Dismiss(ProblemSelection),
    /// Permanently delete a conversation with its messages and attachments
    #[command(name = "remove", alias = "delete")]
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
    /// Filter by state; with a period, the default is all
    #[arg(long, default_value = "open", value_parser = STATES)]
    #[arg(default_value_ifs(["from", "to"].map(|bound| (bound, IsPresent, "all"))))]
    state: String,
    #[command(flatten)]
    range: listing::TimeRange,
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
    /// Filter by the owner's agent ID
    #[arg(long)]
    owner: Option<String>,
    /// Filter by label
    #[arg(long)]
    label: Option<String>,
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
    /// Only conversations older than this interaction
    #[arg(long, value_name = "ID")]
    before: Option<String>,
    /// Maximum number of rows
    #[arg(long, default_value_t = 1_000)]
    limit: usize,
    /// Refresh every two seconds until Ctrl-C
    #[arg(long)]
    watch: bool,
}

pub fn run(session: &Session, verb: InteractionVerb) -> Result<Exit, Failure> {
    use ConversationCommand as Command;
    match verb {
        InteractionVerb::List(filter) => {
            let order = listing::ListDisplayArgs { sort: None, watch: filter.watch };
            listing::print_or_watch(&order, || list(session, &filter))
        }
        InteractionVerb::Show { id } => show(session, &id),
        InteractionVerb::Send(outbound) => compose::send(session, *outbound),
        InteractionVerb::Reply(reply) => compose::reply(session, *reply),
        InteractionVerb::Forward(forward) => compose::forward(session, *forward),
        InteractionVerb::Readdress { id, message: seq, to, replaces } => {
            send_command(session, &id, &Command::Retry { seq, to: Some(to), replaces })
        }
        InteractionVerb::Download { id, attachment, file } => {
            recording::download_to_file(session, ops::interaction_attachment(&id, &attachment).target(), &file)
        }
        InteractionVerb::Problems(options) => listing::list_generic(
            session,
            (ops::interaction_problems().param("limit", 1000).target(), &shape::MESSAGE_PROBLEM),
            &options,
        ),
        InteractionVerb::Delete { id, yes } => delete(session, &id, yes),
        InteractionVerb::Transfer { id, queue, agent } => {
            send_command(session, &id, &Command::Transfer { queue, agent })
        }
        InteractionVerb::Link { id, customer, case } => send_command(session, &id, &Command::Link { customer, case }),
        InteractionVerb::Merge { id, into } => send_command(session, &id, &Command::Merge { into }),
        InteractionVerb::Assign { selection, agent } => selection.apply(session, &Command::Assign { agent }),
        InteractionVerb::Pending(selection) => selection.apply(session, &Command::Pending),
        InteractionVerb::Snooze { selection, until } => selection.apply(session, &snooze(until)),
        InteractionVerb::Resume(selection) => selection.apply(session, &Command::Resume),
        InteractionVerb::Spam(selection) => selection.apply(session, &Command::Spam),
        InteractionVerb::Label { selection, add, remove } => selection.apply(session, &Command::Label { add, remove }),
        InteractionVerb::Close { selection, outcome, note } => {
            selection.apply(session, &Command::Close { outcome, note })
        }
        InteractionVerb::Retry(messages) => {
            messages.apply(session, |seq| Command::Retry { seq, to: None, replaces: None })
        }
        InteractionVerb::Dismiss(messages) => messages.apply(session, |seq| Command::Dismiss { seq }),
    }
}

/// Builds a snooze command. A duration is converted to an end time here; an absolute time is left for the node to parse
/// in the site's time zone.
fn snooze(until: String) -> ConversationCommand {
    let end = text::parse_duration_s(&until)
        .ok()
        .and_then(|seconds| jiff::Timestamp::now().checked_add(std::time::Duration::from_secs(seconds)).ok());
    ConversationCommand::Snooze { until: end.map_or(until, |end| end.to_string()) }
}

fn send_command(session: &Session, id: &str, command: &ConversationCommand) -> Result<Exit, Failure> {
    let request = ops::interaction_command(id).json();
    print_conversation(session, &session.client.send(request, command)?)
}

fn print_conversation(session: &Session, conversation: &Value) -> Result<Exit, Failure> {
    session.print_summary(&shape::CONVERSATION, conversation, "done\n")
}

fn print_message(session: &Session, message: Value) -> Result<Exit, Failure> {
    if session.output == Output::Table {
        return session.print(&render::list(Output::Table, &shape::CONVERSATION_MESSAGE, &[message]));
    }
    session.print_item(&shape::CONVERSATION_MESSAGE, &message)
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
            ("owner", filter.owner.clone()),
            ("label", filter.label.clone()),
            ("customer", filter.customer.clone()),
            ("case", filter.case.clone()),
            ("address", filter.address.clone()),
            ("related", filter.related.clone()),
            ("before", last_id(&items).or_else(|| filter.before.clone())),
            ("limit", Some(PAGE.to_string())),
        ];
        let page =
            session.client.call(ops::interaction_list().params(&query).params(&filter.range.query()).json_items())?;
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
    let mut fields: serde_json::Map<String, Value> = session.client.call(ops::interaction_show(id).cast())?;
    let mut messages: Vec<ConversationMessage> = Vec::new();
    loop {
        let after = messages.last().map_or(0, |message| message.seq);
        // Fetch 40 messages at a time, which fit into one response even at the maximum message size.
        let page = session.client.call(ops::interaction_transcript(id).param("after", after).param("limit", 40))?;
        if page.is_empty() {
            break;
        }
        messages.extend(page);
    }
    if fields.get("merges").is_some_and(|count| *count != 0) {
        messages.sort_by(|message, other| message.at.cmp(&other.at));
    }
    match session.output {
        Output::Json => {
            fields.insert("transcript".to_owned(), json!(messages));
            session.print_item(&shape::CONVERSATION, &fields.into())
        }
        Output::Csv => {
            let rows: Vec<Value> = messages.iter().map(|message| json!(message)).collect();
            session.print(&render::list(Output::Csv, &shape::CONVERSATION_MESSAGE, &rows))
        }
        Output::Table => {
            fields.retain(|name, value| name != "revision" && !value.is_null() && *value != "");
            if let Some(claimed) = fields.remove("claimed") {
                fields.insert("unverified_contact".to_owned(), claimed);
            }
            session.print_item(&shape::CONVERSATION, &fields.into())?;
            let zone = session.zone();
            session.print(&messages.iter().map(|message| transcript_entry(message, &zone)).collect::<String>())
        }
    }
}

/// Formats one message. Its body is quoted, so that it cannot imitate the header of another message.
fn transcript_entry(message: &ConversationMessage, zone: &jiff::tz::TimeZone) -> String {
    let ConversationMessage { seq, sender, status, .. } = message;
    let sender = if message.third_party { "participant" } else { sender.as_str() };
    let author = message.author.as_ref().map(|author| format!(" {author}")).unwrap_or_default();
    let mut lines = vec![
        String::new(),
        format!("#{seq}  {}  {sender}{author}  {status}", text::format_local_time(&message.at, zone)),
    ];
    for (name, addresses) in [
        ("from", message.from.as_slice()),
        ("to", message.to.as_slice()),
        ("cc", message.cc.as_slice()),
        ("subject", message.subject.as_slice()),
        ("undelivered", message.undelivered.as_slice()),
    ] {
        lines.extend((!addresses.is_empty()).then(|| format!("{name}: {}", addresses.join(", "))));
    }
    lines.extend(message.forward.map(|seq| format!("forwards #{seq}")));
    lines.extend(message.forwarded.then(|| "side thread, without the customer".to_owned()));
    lines.extend(message.error.iter().map(|error| format!("reason: {error}")));
    lines.extend(message.text.lines().map(|line| format!("> {line}")));
    lines.extend(message.notices.iter().map(|text| format!("notice: {text}")));
    lines.extend(message.original.iter().map(|id| format!("original {id}")));
    lines.extend(
        message.attachments.iter().map(|file| format!("attachment {}: {} ({} bytes)", file.id, file.name, file.bytes)),
    );
    lines.iter().map(|line| text::sanitise(line).into_owned() + "\n").collect()
}

fn delete(session: &Session, id: &str, yes: bool) -> Result<Exit, Failure> {
    confirm::require_deletion_confirmed(yes, &format!("Permanently delete {}?", text::sanitise(id)))?;
    print_conversation(session, &session.client.call(ops::interaction_delete(id).json())?)
}
