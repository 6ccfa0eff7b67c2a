//! A person's conversations, for the data export.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strowger_model::conversation::{Attachment, ConversationRow, Message, MessageContent, MessageId, read, reply_text};
use strowger_model::ids::AttachmentId;
use strowger_model::ports::RowsRead;
use strowger_service::{NodeContext, view};
use strowger_state::crm::participant::Participation;
use strowger_state::crm::personal_data::SubjectScanner;

/// The messages disclosed to the customer. Side threads include only our own messages, without their recipients.
pub(crate) fn messages<'r>(rows: &'r dyn RowsRead, row: &'r ConversationRow) -> impl Iterator<Item = Message> + 'r {
    all_messages(rows, row).filter(|message| !is_withheld(message)).map(|mut message| {
        let envelope = &mut *message.content.envelope;
        if envelope.is_side_thread {
            (envelope.to, envelope.cc) = (Vec::new(), Vec::new());
            (message.undelivered, message.error) = (Vec::new(), None);
        }
        message
    })
}

/// True for a case action's message to somebody else, such as a technician. It is linked to the customer only so that
/// their erasure reaches it.
pub(crate) fn is_staff_notice(rows: &dyn RowsRead, row: &ConversationRow, scanner: &SubjectScanner<'_>) -> bool {
    let first = read::message(rows, MessageId { conversation: row.id, seq: 1 });
    first.is_some_and(|message| message.content.headers.contains_key(MessageContent::THIRD_PARTY_HEADER))
        && row.customer.as_ref().is_some_and(|id| scanner.is_customer(id.as_str()))
}

/// The files of the messages that [`messages`] leaves out.
pub(crate) fn withheld_files(rows: &dyn RowsRead, row: &ConversationRow) -> BTreeSet<AttachmentId> {
    let mut ids = BTreeSet::new();
    for message in all_messages(rows, row).filter(is_withheld) {
        ids.extend(message.content.files().map(|file| file.id));
    }
    ids
}

/// Describes a message that the person sent or received in another party's conversation. The content is disclosed only
/// to its author, without quoted text.
pub(crate) fn describe_participation(participation: &Participation) -> Value {
    let (at, content) = (participation.message.at.rfc3339(), &participation.message.content);
    if !participation.is_author {
        return json!({ "at": at, "channel": "email", "role": "recipient", "address": participation.address });
    }
    let files: Vec<String> = content.attachments.iter().map(path).collect();
    json!({
        "at": at, "channel": "email", "role": "sender", "address": participation.address, "name": content.envelope.from_name,
        "text": reply_text::split(&content.text).without_quotation(), "attachments": files,
    })
}

fn is_withheld(message: &Message) -> bool {
    message.content.envelope.is_side_thread && message.content.envelope.is_third_party
}

fn all_messages<'r>(rows: &'r dyn RowsRead, row: &'r ConversationRow) -> impl Iterator<Item = Message> + 'r {
    let conversation = row.id;
    (1..=row.messages).filter_map(move |seq| read::message(rows, MessageId { conversation, seq }))
}

/// The path of an attachment in the archive. The file name comes from the sender, so it is sanitised.
pub(crate) fn path(file: &Attachment) -> String {
    let name = file.name.replace(|c: char| !c.is_alphanumeric() && c != '.', "_");
    format!("attachments/{}-{}", file.id, &name[name.floor_char_boundary(name.len().saturating_sub(100))..])
}

/// A conversation with its transcript.
pub(crate) fn describe(context: &NodeContext, rows: &dyn RowsRead, row: &ConversationRow) -> Value {
    let now = context.now();
    let mut value = json!(view::conversation::conversation(&context.state.read(), row, now));
    value["messages"] = messages(rows, row).map(|message| json!(view::conversation::message(&message))).collect();
    value["draft"] = json!(read::draft(rows, row.id).map(|draft| draft.text));
    value
}
