//! Completes the envelope of an agent's e-mail, and prevents notes and side threads from reaching the customer.

use strowger_model::command::Rejection;
use strowger_model::conversation::{
    ConversationRow, MailEnvelope, Medium, MessageContent, MessageSender, is_same_address, participants, read,
};
use strowger_model::ports::Rows;

use crate::Engine;

impl Engine {
    /// Sets the sender, default recipient, parent and signature, and adds the attachments of a forwarded message.
    pub(crate) fn address_email(
        &self,
        rows: &dyn Rows,
        row: &ConversationRow,
        sender: &MessageSender,
        content: &mut MessageContent,
    ) -> Result<(), Rejection> {
        let site = self.site(&row.tenant).filter(|_| self.has_level(3) && row.medium() == Medium::Email);
        let (MessageSender::Agent(author), Some(site), Some(spec)) =
            (sender, site, self.account_spec(&row.tenant, &row.account))
        else {
            return Ok(());
        };
        let envelope = &mut *content.envelope;
        if envelope.to.is_empty() {
            envelope.to.push(row.party.address.clone());
        }
        envelope.dedup();
        self.check_recipients(row, envelope)?;
        envelope.from = participants::reply_address(rows, &spec.email, row);
        envelope.signature = site.email_signature(&row.account, author);
        envelope.is_side_thread = !row.is_customer_in(envelope);
        let parent = match envelope.parent {
            Some(id) => {
                let found = read::message(rows, id).filter(|_| id.conversation == row.id);
                Some(found.ok_or_else(|| Rejection::NotFound(format!("message {id}")))?)
            }
            None => participants::default_parent(rows, row, envelope),
        };
        let Some(parent) = parent else {
            (envelope.is_quoting, envelope.is_forward) = (false, false);
            return content.check().map_err(Rejection::Conflict);
        };
        let seq = parent.id.seq;
        if matches!(parent.sender, MessageSender::Note(_)) {
            return Err(Rejection::Conflict(format!(
                "message {seq} is an internal note, which cannot be answered or forwarded"
            )));
        }
        envelope.is_quoting &= !envelope.is_forward;
        if envelope.is_quoting && parent.content.envelope.is_side_thread && !envelope.is_side_thread {
            return Err(Rejection::Conflict(format!(
                "message {seq} belongs to a side thread, and cannot be quoted to the customer"
            )));
        }
        envelope.parent = Some(parent.id);
        if envelope.is_forward {
            content.attachments.retain(|file| !parent.content.attachments.contains(file));
            content.attachments.extend(parent.content.attachments);
        }
        content.check().map_err(Rejection::Conflict)
    }

    /// Rejects the account's own addresses: a copy would loop back as a new message.
    pub(crate) fn check_recipients(&self, row: &ConversationRow, envelope: &MailEnvelope) -> Result<(), Rejection> {
        let spec = self.account_spec(&row.tenant, &row.account);
        let address = envelope.recipients().find(|recipient| {
            !is_same_address(recipient, &row.party.address) && spec.is_some_and(|spec| spec.email.receives(recipient))
        });
        match address {
            Some(address) => Err(Rejection::Conflict(format!(
                "{address} is an address of {} itself; remove it from the recipients",
                row.account
            ))),
            None => Ok(()),
        }
    }
}
