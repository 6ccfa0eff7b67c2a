//! Attachment storage. An attachment is uploaded before the message that references it, and belongs to one
//! conversation.

use strowger_model::command::Rejection;
use strowger_model::conversation::{Attachment, AttachmentRow, ConversationRow, MessageContent, keys, read};
use strowger_model::ids::{AttachmentId, BlobId, InteractionId};
use strowger_model::limits;
use strowger_model::ports::{Rows, Table};
use strowger_state::Wake;

use crate::Engine;

impl Engine {
    /// Reserves an attachment id. The file name is not stored yet, because an erasure could not find it.
    pub(crate) fn reserve_upload(&mut self, rows: &mut dyn Rows, bytes: u64) -> AttachmentId {
        let id = AttachmentId(self.mint_id());
        let reserved = AttachmentRow {
            file: Attachment { id, bytes, ..Attachment::default() },
            stored: 0,
            at: self.state.meta.now,
            uploader: self.state.batch.author.clone(),
            conversation: None,
            hash: None,
        };
        let mut writer = self.writer(rows);
        writer.put(Table::Attachment, &id.0.to_be_bytes(), &reserved);
        writer.put_bytes(Table::ConversationIndex, &keys::attachment_key(None, id), Vec::new());
        id
    }

    pub(crate) fn complete_upload(
        &mut self,
        rows: &mut dyn Rows,
        (file, conversation): (Attachment, Option<InteractionId>),
        hash: BlobId,
    ) -> Result<AttachmentId, Rejection> {
        let id = file.id;
        let reserved = self.upload_reservation(rows, id).filter(|row| row.file.bytes == file.bytes);
        let mut stored =
            AttachmentRow { stored: file.bytes, file, hash: Some(hash), ..reserved.ok_or(Rejection::Stale)? };
        match conversation {
            Some(conversation) => self.bind_upload(rows, conversation, &mut stored)?,
            None => self.writer(rows).put(Table::Attachment, &id.0.to_be_bytes(), &stored),
        }
        self.state.batch.wakes.push(Wake::Attachment(id));
        Ok(id)
    }

    pub(crate) fn abort_upload(&mut self, rows: &mut dyn Rows, id: AttachmentId) {
        if let Some(reserved) = self.upload_reservation(rows, id) {
            self.delete_attachment(rows, &reserved);
        }
    }

    fn upload_reservation(&self, rows: &dyn Rows, id: AttachmentId) -> Option<AttachmentRow> {
        read::attachment(rows, id).filter(|row| row.is_reserved() && row.uploader == self.state.batch.author)
    }

    pub(crate) fn upload_attachment(
        &mut self,
        rows: &mut dyn Rows,
        (mut file, conversation): (Attachment, Option<InteractionId>),
        offset: u64,
        bytes: &[u8],
    ) -> Result<AttachmentId, Rejection> {
        let mut stored = if offset == 0 {
            file.id = AttachmentId(self.mint_id());
            AttachmentRow {
                file,
                stored: 0,
                at: self.state.meta.now,
                uploader: self.state.batch.author.clone(),
                conversation: None,
                hash: None,
            }
        } else {
            read::attachment(rows, file.id).ok_or_else(|| Rejection::NotFound(format!("attachment {}", file.id)))?
        };
        let (id, expected) = (stored.file.id, (stored.file.bytes - stored.stored).min(limits::UPLOAD_BYTES as u64));
        if offset != stored.stored || bytes.len() as u64 != expected {
            return Err(Rejection::Stale);
        }
        stored.stored += expected;
        if let Some(conversation) = conversation.filter(|_| offset == 0) {
            self.bind_upload(rows, conversation, &mut stored)?;
        }
        let mut writer = self.writer(rows);
        writer.put(Table::Attachment, &id.0.to_be_bytes(), &stored);
        writer.put_bytes(Table::ConversationIndex, &keys::attachment_key(stored.conversation, id), Vec::new());
        for (offset, chunk) in (offset..).step_by(limits::CHUNK_BYTES).zip(bytes.chunks(limits::CHUNK_BYTES)) {
            writer.put_bytes(Table::AttachmentChunk, &keys::chunk_key(id, offset), chunk.to_vec());
        }
        Ok(id)
    }

    /// Binds a message's attachments to a conversation, either all or none. An unbound attachment can be used only by
    /// its uploader.
    pub(crate) fn bind_attachments(
        &mut self,
        rows: &mut dyn Rows,
        row: &mut ConversationRow,
        content: &MessageContent,
    ) -> Result<(), Rejection> {
        let mut unbound = Vec::new();
        for file in content.files() {
            let stored = read::attachment(rows, file.id).filter(|stored| {
                let is_allowed =
                    stored.conversation.map_or(stored.uploader == self.state.batch.author, |id| id == row.id);
                is_allowed && stored.file == *file && stored.stored == file.bytes
            });
            let stored = stored.ok_or_else(|| Rejection::NotFound(format!("attachment {}", file.id)))?;
            if stored.conversation.is_none() && !unbound.contains(&stored) {
                unbound.push(stored);
            }
        }
        check_total(row, unbound.iter().map(|stored| stored.file.bytes).sum())?;
        for mut stored in unbound {
            self.bind_attachment(rows, row, &mut stored);
        }
        Ok(())
    }

    fn bind_upload(
        &mut self,
        rows: &mut dyn Rows,
        conversation: InteractionId,
        stored: &mut AttachmentRow,
    ) -> Result<(), Rejection> {
        let row = self.load_conversation(rows, conversation);
        let mut row = row.ok_or_else(|| Rejection::NotFound(format!("interaction {conversation}")))?;
        check_total(&row, stored.file.bytes)?;
        self.bind_attachment(rows, &mut row, stored);
        self.save_conversation(rows, row);
        Ok(())
    }

    fn bind_attachment(&mut self, rows: &mut dyn Rows, row: &mut ConversationRow, stored: &mut AttachmentRow) {
        let id = stored.file.id;
        stored.conversation = Some(row.id);
        row.attachment_bytes += stored.file.bytes;
        self.account_row(&row.tenant, &row.account).attachment_bytes += stored.file.bytes;
        let mut writer = self.writer(rows);
        writer.put(Table::Attachment, &id.0.to_be_bytes(), &*stored);
        writer.delete(Table::ConversationIndex, &keys::attachment_key(None, id));
        writer.put_bytes(Table::ConversationIndex, &keys::attachment_key(Some(row.id), id), Vec::new());
    }

    pub(crate) fn discard_uploads(&mut self, rows: &mut dyn Rows, content: &MessageContent) {
        for file in content.files() {
            if let Some(stored) = read::attachment(rows, file.id)
                && stored.conversation.is_none()
                && stored.uploader == self.state.batch.author
            {
                self.delete_attachment(rows, &stored);
            }
        }
    }

    pub(crate) fn delete_attachment(&mut self, rows: &mut dyn Rows, stored: &AttachmentRow) {
        let (id, mut writer) = (stored.file.id, self.writer(rows));
        writer.delete(Table::Attachment, &id.0.to_be_bytes());
        writer.delete(Table::ConversationIndex, &keys::attachment_key(stored.conversation, id));
        // Content stored outside the log has no chunk rows to delete.
        if stored.hash.is_some() || stored.is_reserved() {
            writer.wakes.push(Wake::Attachment(id));
            return;
        }
        for offset in (0..stored.stored).step_by(limits::CHUNK_BYTES) {
            writer.delete(Table::AttachmentChunk, &keys::chunk_key(id, offset));
        }
    }
}

fn check_total(row: &ConversationRow, added_bytes: u64) -> Result<(), Rejection> {
    if row.attachment_bytes + added_bytes > limits::CONVERSATION_BYTES {
        return Err(Rejection::Conflict(format!(
            "the attachments of {} would exceed {} MiB",
            row.id,
            limits::CONVERSATION_BYTES >> 20
        )));
    }
    Ok(())
}
