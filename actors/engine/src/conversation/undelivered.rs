//! Partially undelivered e-mail: rejections, bounces and corrected addresses.

use strowger_model::command::Rejection;
use strowger_model::conversation::keys::{self, AliasKind};
use strowger_model::conversation::{
    ConversationRow, FailedRecipient, Medium, MessageId, MessageStatus, is_same_address, participants, read,
};
use strowger_model::crm::Direction;
use strowger_model::ids::{AccountId, TenantKey};
use strowger_model::limits;
use strowger_model::ports::Rows;

use crate::Engine;
use crate::conversation::save::message_id;

impl Engine {
    /// Records that the server accepted a message for all but the `rejected` recipients. The attempt's result is
    /// reported separately afterwards.
    pub(crate) fn record_rejected(
        &mut self,
        rows: &mut dyn Rows,
        account: &TenantKey<AccountId>,
        id: MessageId,
        (ids, rejected): (Vec<String>, Vec<FailedRecipient>),
    ) -> Result<(), Rejection> {
        let (row, message) = self.load_message(rows, account, id)?;
        if message.due.is_none() && message.status != MessageStatus::Unknown {
            return Ok(());
        }
        self.put_part_aliases(rows, &row, &ids, id);
        if message.undelivered.is_empty() {
            self.count_conversation(&row, None, |counters| counters.message_parts += 1);
        }
        self.update_message(rows, &row, message, |message| message.undelivered = rejected);
        self.save_conversation(rows, row);
        Ok(())
    }

    /// Records the bounces of some recipients. A repeated report changes nothing.
    pub(crate) fn record_bounced(
        &mut self,
        rows: &mut dyn Rows,
        account: &TenantKey<AccountId>,
        id: MessageId,
        mut bounced: Vec<FailedRecipient>,
    ) -> Result<(), Rejection> {
        let (row, message) = self.load_message(rows, account, id)?;
        let recorded = &message.undelivered;
        bounced.retain(|new| !recorded.iter().any(|recipient| is_same_address(&recipient.address, &new.address)));
        bounced.truncate(limits::MAIL_RECIPIENTS.saturating_sub(recorded.len()));
        if bounced.is_empty() || matches!(message.status, MessageStatus::Received | MessageStatus::SetAside) {
            return Ok(());
        }
        self.update_message(rows, &row, message, |message| {
            message.undelivered.extend(bounced);
            message.error = Some(FailedRecipient::summary(&message.undelivered));
            (message.status, message.due, message.dismissed) = (MessageStatus::Failed, None, false);
        });
        self.save_conversation(rows, row);
        Ok(())
    }

    /// Replaces a recipient of a failed e-mail. If that is the customer, later replies go to the new address too.
    pub(crate) fn correct_recipient(
        &mut self,
        rows: &mut dyn Rows,
        row: &mut ConversationRow,
        seq: u32,
        (replaces, to): (Option<String>, String),
    ) -> Result<(), Rejection> {
        let id = message_id(row.id, seq);
        let message = read::message(rows, id).ok_or_else(|| Rejection::NotFound(format!("message {id}")))?;
        let rejection = |reason: &str| Rejection::Conflict(format!("message {id} {reason}"));
        if row.medium() != Medium::Email || !matches!(message.status, MessageStatus::Failed | MessageStatus::Unknown) {
            return Err(rejection("is not a failed e-mail"));
        }
        self.check_outbox(row)?;
        let mut envelope = participants::envelope_of(row, &message);
        let mut failed: Vec<&String> = message.undelivered.iter().map(|recipient| &recipient.address).collect();
        if failed.is_empty() {
            failed.extend(envelope.recipients());
        }
        failed.retain(|address| replaces.as_ref().is_none_or(|old| is_same_address(address, old)));
        let old = match failed.as_slice() {
            [old] => String::clone(old),
            [] => return Err(rejection("has no such undelivered recipient")),
            _ => {
                return Err(rejection("has several undelivered recipients; name one in `replaces`"));
            }
        };
        if envelope.is_side_thread && row.is_customer_address(&to) {
            return Err(rejection("belongs to a side thread, and cannot be resent to the customer"));
        }
        for address in envelope.to.iter_mut().chain(&mut envelope.cc).filter(|address| is_same_address(address, &old)) {
            address.clone_from(&to);
        }
        // A bounce may name a recipient's forwarding target instead of the recipient.
        envelope.cc.push(to.clone());
        envelope.dedup();
        self.check_recipients(row, &envelope)?;
        if is_same_address(&old, &row.party.address) && !is_same_address(&old, &to) {
            // Keep the address that the customer wrote from, so that an erasure by that address still finds the
            // conversation.
            if row.direction == Direction::In && row.party.claimed.is_empty() {
                row.party.claimed.clone_from(&old);
            }
            row.party.address.clone_from(&to);
            self.put_alias(rows, &keys::alias_key(AliasKind::Address, (&row.tenant, &row.account, &to), ""), id);
            self.identify_party(rows, row);
            self.conversation_event("interaction.updated", row, []);
        }
        self.update_message(rows, row, message, |message| {
            *message.content.envelope = envelope;
            for recipient in message.undelivered.iter_mut().filter(|recipient| recipient.address == old) {
                recipient.address.clone_from(&to);
            }
        });
        Ok(())
    }
}
