//! Spam and imported history. Both are stored closed, without statistics, events, surveys or opt-outs.

use strowger_model::command::Rejection;
use strowger_model::conversation::keys::{self, AliasKind};
use strowger_model::conversation::{
    CloseReason, ConversationPhase, ConversationReply, ConversationRow, InboundMessage, InboundRouting, MailImport,
    MessageId, MessageSender, MessageStatus, read,
};
use strowger_model::crm::Direction;
use strowger_model::ids::{AccountId, TenantId};
use strowger_model::ports::Rows;

use crate::Engine;
use crate::conversation::save::{message_id, new_message};

impl Engine {
    pub(crate) fn set_mail_import(
        &mut self,
        tenant: &TenantId,
        account: &AccountId,
        new: MailImport,
    ) -> Result<(), Rejection> {
        let row = self.state.accounts.get(&(tenant.clone(), account.clone()));
        let old = row.and_then(|row| row.mail_import.as_ref());
        let (revision, imported) = old.map_or((0, 0), |old| (old.revision, old.imported));
        if new.revision != revision + 1 || self.state.meta.restore_hold.covers_account(tenant, account) {
            return Err(Rejection::Stale);
        }
        self.account_row(tenant, account).mail_import = Some(MailImport { imported, ..new });
        Ok(())
    }

    /// Stores spam or history together with the account's cursor.
    pub(crate) fn receive_unrouted(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        new: &InboundMessage,
    ) -> Result<ConversationReply, Rejection> {
        let party = (tenant, &new.account, new.from.address.as_str());
        let dedup = new.dedup.as_ref().map(|id| keys::alias_key(AliasKind::Inbound, party, id));
        let existing = dedup.as_ref().and_then(|alias| read::resolve_alias(rows, alias));
        let id = match existing {
            Some(id) => id,
            None => self.store_unrouted(rows, tenant, new)?,
        };
        if existing.is_some() {
            self.discard_uploads(rows, &new.content);
        } else if let Some(alias) = dedup {
            self.put_alias(rows, &alias, id);
        }
        if new.cursor.is_some() {
            self.account_row(tenant, &new.account).cursor.clone_from(&new.cursor);
        }
        Ok(self.message_reply(id, existing.is_some()))
    }

    fn store_unrouted(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        new: &InboundMessage,
    ) -> Result<MessageId, Rejection> {
        let (reason, at, is_sent) = if let InboundRouting::History { at, is_sent } = new.routing {
            (CloseReason::Imported, at.min(self.state.meta.now), is_sent)
        } else {
            (CloseReason::Spam, self.state.meta.now, false)
        };
        let is_history = reason == CloseReason::Imported;
        let mut row = match is_history.then(|| imported_thread(rows, tenant, new)).flatten() {
            Some(row) => row,
            None => ConversationRow {
                direction: if is_sent { Direction::Out } else { Direction::In },
                priority: new.priority,
                updated_at: at,
                ..self.new_conversation(
                    tenant,
                    &new.account,
                    new.queue.clone(),
                    (new.from.clone(), new.subject.clone()),
                )?
            },
        };
        self.bind_attachments(rows, &mut row, &new.content)?;
        // The timeline is keyed by start time, which an older message changes.
        self.remove_from_timeline(rows, &row);
        (row.started_at, row.updated_at) = (row.started_at.min(at), row.updated_at.max(at));
        row.phase = ConversationPhase::Closed(row.updated_at, reason);
        row.messages += 1;
        let (sender, status) = match is_sent {
            true => (MessageSender::Agent(new.account.to_string()), MessageStatus::Sent),
            false => (MessageSender::Customer, MessageStatus::Received),
        };
        let id = message_id(row.id, row.messages);
        let message = new_message(id, at, sender, new.content.clone(), status);
        self.store_message(rows, &message);
        if is_history {
            self.index_history(rows, tenant, new, id);
            self.identify_party(rows, &mut row);
            self.write_timeline(rows, &row);
        }
        self.save_conversation(rows, row);
        Ok(id)
    }

    /// Indexes an imported thread so that later mail can find it. Existing aliases are not overwritten, since a live
    /// conversation may use them.
    fn index_history(&mut self, rows: &mut dyn Rows, tenant: &TenantId, new: &InboundMessage, id: MessageId) {
        let party = (tenant, &new.account, new.from.address.as_str());
        for key in &new.thread {
            for kind in [AliasKind::History, AliasKind::Thread] {
                let alias = keys::alias_key(kind, party, key);
                if read::resolve_alias(rows, &alias).is_none() {
                    self.put_alias(rows, &alias, id);
                }
            }
        }
        if let Some(import) = &mut self.account_row(tenant, &new.account).mail_import {
            import.imported += 1;
        }
    }
}

/// The imported conversation that a message continues, unless it has been reopened.
fn imported_thread(rows: &dyn Rows, tenant: &TenantId, new: &InboundMessage) -> Option<ConversationRow> {
    let party = (tenant, &new.account, new.from.address.as_str());
    new.thread
        .iter()
        .filter_map(|key| read::resolve_alias(rows, &keys::alias_key(AliasKind::History, party, key)))
        .filter_map(|id| read::closed_conversation(rows, id.conversation))
        .find(|row| {
            matches!(row.closed(), Some((_, CloseReason::Imported)))
                && super::threading::has_room_for(row, &new.content)
        })
}
