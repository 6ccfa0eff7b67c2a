//! Deletes the files of a message that an erasure has redacted.

use strowger_model::conversation::{Attachment, Message, MessageContent, MessageId, read};
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ports::{Rows, Table};

use crate::Engine;

impl Engine {
    /// Deletes the files that `previous` has and `redacted` lacks, and removes them from later forwards and the draft.
    /// The raw original message is always removed from `redacted`, since it contains the full text.
    pub(crate) fn erase_message_files(
        &mut self,
        rows: &mut dyn Rows,
        previous: &[u8],
        redacted: &mut Vec<u8>,
    ) -> Option<()> {
        let previous: Message = decode_row(previous)?;
        let mut after: Message = decode_row(redacted)?;
        after.content.original = None;
        *redacted = encode_row(&after);
        let mut row = self.load_conversation(rows, previous.id.conversation)?;
        let is_erased = |file: &Attachment| {
            let contains = |content: &MessageContent| content.files().any(|attachment| attachment.id == file.id);
            contains(&previous.content) && !contains(&after.content)
        };
        for file in previous.content.files().filter(|file| is_erased(file)) {
            let Some(stored) = read::attachment(rows, file.id) else {
                continue;
            };
            self.delete_attachment(rows, &stored);
            let account = self.account_row(&row.tenant, &row.account);
            for total in [&mut row.attachment_bytes, &mut account.attachment_bytes] {
                *total = total.saturating_sub(file.bytes);
            }
        }
        if previous.content.attachments.iter().any(is_erased) {
            for seq in previous.id.seq + 1..=row.messages {
                if let Some(mut later) = read::message(rows, MessageId { seq, ..previous.id })
                    && later.content.attachments.iter().any(is_erased)
                {
                    later.content.attachments.retain(|file| !is_erased(file));
                    self.store_message(rows, &later);
                }
            }
            if let Some(mut draft) = read::draft(rows, row.id) {
                draft.attachments.retain(|file| !is_erased(file));
                self.writer(rows).put(Table::ConversationDraft, &row.id.0.to_be_bytes(), &draft);
            }
        }
        self.save_redacted_conversation(rows, row);
        Some(())
    }
}
