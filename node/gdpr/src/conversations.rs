//! A person's conversations, for the data export.

use serde_json::{Value, json};
use strowger_core::conversation::{Attachment, ConversationRow, Message, MessageId, read};
use strowger_core::ports::RowsRead;
use strowger_service::{NodeContext, view};

pub(crate) fn messages<'r>(
    rows: &'r dyn RowsRead,
    row: &'r ConversationRow,
) -> impl Iterator<Item = Message> + 'r {
    (1..=row.messages).filter_map(move |seq| {
        read::message(
            rows,
            MessageId {
                conversation: row.id,
                seq,
            },
        )
    })
}

/// The path of an attachment in the archive. Its name is the sender's, so it cannot be trusted.
pub(crate) fn path(file: &Attachment) -> String {
    let name = file.name.replace(
        |letter: char| !letter.is_alphanumeric() && letter != '.',
        "_",
    );
    format!(
        "attachments/{}-{}",
        file.id,
        &name[name.floor_char_boundary(name.len().saturating_sub(100))..]
    )
}

/// A conversation with its transcript.
pub(crate) fn describe(context: &NodeContext, rows: &dyn RowsRead, row: &ConversationRow) -> Value {
    let now = context.now();
    let mut value = json!(view::conversation::conversation(
        &context.state.read(),
        row,
        now
    ));
    value["messages"] = messages(rows, row)
        .map(|message| json!(view::conversation::message(&message)))
        .collect();
    value["draft"] = json!(read::draft(rows, row.id).map(|draft| draft.text));
    value
}
