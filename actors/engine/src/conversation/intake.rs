//! Finds or creates the conversation of an inbound or unsolicited outbound message.

use std::collections::BTreeSet;
use std::mem::take;

use strowger_model::command::Rejection;
use strowger_model::conversation::change::check_envelope;
use strowger_model::conversation::keys::{self, AliasKind};
use strowger_model::conversation::participants::SenderRole;
use strowger_model::conversation::read::resolve_alias;
use strowger_model::conversation::{
    CloseReason, ConversationParty, ConversationPhase, ConversationReply, ConversationRow, InboundMessage,
    InboundRouting, Medium, Message, MessageContent, MessageSender, MessageStatus, OutboundMessage,
};
use strowger_model::crm::Direction;
use strowger_model::ids::{AccountId, AgentId, InteractionId, QueueName, TenantId};
use strowger_model::limits;
use strowger_model::ports::Rows;

use super::threading::has_room_for;
use crate::Engine;

impl Engine {
    /// Stores an inbound message together with the account's cursor.
    pub(crate) fn receive_message(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        mut new: InboundMessage,
    ) -> Result<ConversationReply, Rejection> {
        let (account, cursor) = (new.account.clone(), new.cursor.take());
        let dedup =
            new.dedup.as_ref().map(|id| keys::alias_key(AliasKind::Inbound, (tenant, &account, &new.from.address), id));
        let reply = if let Some(existing) = dedup.as_ref().and_then(|alias| resolve_alias(rows, alias)) {
            self.discard_uploads(rows, &new.content);
            self.message_reply(existing, true)
        } else {
            self.store_inbound(rows, tenant, new, dedup)?
        };
        if cursor.is_some() {
            self.account_row(tenant, &account).cursor = cursor;
        }
        Ok(reply)
    }

    fn store_inbound(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        mut new: InboundMessage,
        dedup: Option<Vec<u8>>,
    ) -> Result<ConversationReply, Rejection> {
        let (mut row, role) = match self.find_thread(rows, tenant, &new) {
            Some(found) => found,
            None => {
                let party_and_subject = (new.from.clone(), take(&mut new.subject));
                (
                    self.new_conversation(tenant, &new.account, new.queue.take(), party_and_subject)?,
                    SenderRole::Customer,
                )
            }
        };
        let (is_new, answer) = (row.messages == 0, self.survey_answer(rows, (&row, role), &new.content));
        let needs_agent = matches!(new.routing, InboundRouting::Queue | InboundRouting::Offline)
            && answer.is_none_or(|answer| answer.has_comment);
        let opens_conversation = needs_agent && (is_new || row.closed().is_some());
        if opens_conversation && self.open_conversations(tenant, &new.account) >= self.max_open_conversations(is_new) {
            return Err(Rejection::Conflict(format!(
                "{} has reached the limit of {} open conversations",
                new.account,
                limits::OPEN_CONVERSATIONS
            )));
        }
        self.attribute_inbound((&row, role), &mut new);
        let threads = self.thread_aliases(rows, tenant, &new);
        let message = self.append_inbound(rows, &mut row, take(&mut new.content), is_new && needs_agent)?;
        let (id, party) = (message.id, (tenant, &new.account, new.from.address.as_str()));
        let mut aliases: Vec<Vec<u8>> = dedup.into_iter().collect();
        if is_new {
            row.priority = new.priority;
            self.identify_party(rows, &mut row);
        }
        if let InboundRouting::SetAside(reason) = &new.routing {
            self.update_message(rows, &row, message, |message| {
                (message.status, message.error) = (MessageStatus::SetAside, Some(reason.clone()))
            });
            self.close_conversation(rows, &mut row, CloseReason::SetAside, None);
        } else {
            aliases.extend(is_new.then(|| keys::alias_key(AliasKind::Address, party, "")));
            aliases.extend(threads);
            if is_new && !needs_agent {
                self.close_conversation(rows, &mut row, CloseReason::Automatic, None);
            }
        }
        for alias in aliases {
            self.put_alias(rows, &alias, id);
        }
        if let Some(answer) = answer {
            self.score_conversation(rows, &mut row, answer.score);
        }
        if role == SenderRole::Customer {
            update_party(&mut row.party, &new.from);
        }
        if needs_agent {
            self.request_agent(rows, &mut row, &new, is_new);
        }
        self.save_conversation(rows, row);
        Ok(self.message_reply(id, false))
    }

    /// Appends an inbound message. A late SMS reply is preceded by copies of the texts that it answers.
    fn append_inbound(
        &mut self,
        rows: &mut dyn Rows,
        row: &mut ConversationRow,
        content: MessageContent,
        needs_context: bool,
    ) -> Result<Message, Rejection> {
        let texts = if needs_context { self.unanswered_texts(rows, row) } else { Vec::new() };
        // Reserve sequence numbers for the copies now, but write them only once the inbound message can no longer be
        // rejected.
        row.messages += u32::try_from(texts.len()).unwrap_or(0);
        let message = self.append_message(rows, row, MessageSender::Customer, content)?;
        self.copy_texts(rows, row, texts);
        Ok(message)
    }

    /// Routes a conversation after an inbound message, and acknowledges a new one.
    fn request_agent(&mut self, rows: &mut dyn Rows, row: &mut ConversationRow, new: &InboundMessage, is_new: bool) {
        row.unanswered_since.get_or_insert(self.state.meta.now);
        row.customer_left = false;
        row.offline |= new.routing == InboundRouting::Offline;
        row.blocks_calls &= !row.offline;
        self.route_inbound(rows, row, is_new);
        let spec = self.account_spec(&row.tenant, &row.account).filter(|_| is_new && new.acknowledge);
        if let Some(text) = spec.and_then(|spec| spec.email.auto_reply.clone()) {
            // Ignore the error: a full outbox must not cause inbound mail to be rejected.
            let _ = self.append_message(rows, row, MessageSender::Automatic, MessageContent::text(text));
        }
    }

    /// The limit on open conversations. Replies get extra headroom, so that a flood of new conversations cannot lock
    /// them out.
    fn max_open_conversations(&self, is_new: bool) -> usize {
        match !is_new && self.has_level(3) {
            true => limits::OPEN_CONVERSATIONS + limits::REOPENED_CONVERSATIONS,
            false => limits::OPEN_CONVERSATIONS,
        }
    }

    /// Queues an outbound message. A new conversation is closed immediately, and a reply reopens it.
    pub(crate) fn start_conversation(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        new: OutboundMessage,
    ) -> Result<ConversationReply, Rejection> {
        check_envelope(&new.to, &new.subject, &new.content).map_err(Rejection::Conflict)?;
        let medium = new.account.medium();
        if medium == Medium::Chat || new.to.address.is_empty() || new.content.is_empty() {
            return Err(Rejection::Conflict(
                "an outbound message needs a recipient, a body, and a channel other than chat".to_owned(),
            ));
        }
        let party = (tenant, &new.account, new.to.address.as_str());
        let (address, dedup) = (
            keys::alias_key(AliasKind::Address, party, ""),
            new.dedup.map(|id| keys::alias_key(AliasKind::Outbound, party, &id)),
        );
        if let Some(existing) = dedup.as_ref().and_then(|alias| resolve_alias(rows, alias)) {
            return Ok(self.message_reply(existing, true));
        }
        let open = resolve_alias(rows, &address).and_then(|id| self.state.conversations.get(&id.conversation));
        let is_threaded = !self.is_third_party_notice(&new.content);
        let mut row = match open
            .filter(|row| is_threaded && medium.threads_by_address() && has_room_for(row, &new.content))
            .cloned()
        {
            Some(row) => row,
            None => self.new_conversation(tenant, &new.account, new.queue, (new.to, new.subject))?,
        };
        row.customer = row.customer.take().or(new.customer);
        row.opened_case &= new.case.is_none() || new.case == row.case;
        row.case = new.case.or(row.case);
        let id = self.append_message(rows, &mut row, new.sender.clone(), new.content)?.id;
        if let Some(alias) = dedup {
            self.put_alias(rows, &alias, id);
        }
        if id.seq == 1 {
            if let MessageSender::Agent(name) = new.sender {
                row.agent = Some(AgentId::from(name))
                    .filter(|agent| self.state.agents.contains_key(&(tenant.clone(), agent.clone())));
                row.agents.extend(row.agent.clone());
            }
            (row.direction, row.campaign) = (Direction::Out, new.campaign);
            if is_threaded {
                self.put_alias(rows, &address, id);
            }
            self.identify_party(rows, &mut row);
            self.close_conversation(rows, &mut row, CloseReason::Automatic, None);
        }
        self.save_conversation(rows, row);
        Ok(self.message_reply(id, false))
    }

    pub(super) fn new_conversation(
        &mut self,
        tenant: &TenantId,
        account: &AccountId,
        queue: Option<QueueName>,
        (party, subject): (ConversationParty, String),
    ) -> Result<ConversationRow, Rejection> {
        let spec = self.account_spec(tenant, account);
        if spec.is_none() && account.medium() != Medium::Fax {
            return Err(Rejection::NotFound(format!("account {account}")));
        }
        let blocks_calls = spec.is_some_and(|spec| !spec.interruptible);
        let queue = queue
            .or_else(|| Some(spec?.queue.clone()))
            .or_else(|| self.site(tenant)?.faxes.get(account.name())?.queue.clone())
            .unwrap_or_else(|| QueueName::from(""));
        if !self.state.accounts.contains_key(&(tenant.clone(), account.clone())) {
            self.account_row(tenant, account);
        }
        Ok(ConversationRow {
            id: InteractionId(self.mint_id()),
            tenant: tenant.clone(),
            account: account.clone(),
            direction: Direction::In,
            party,
            subject,
            phase: ConversationPhase::Deferred,
            client: self.site(tenant).and_then(|site| site.client_of_queue(&queue)).cloned(),
            queues: BTreeSet::from([queue.clone()]),
            queue,
            agent: None,
            agents: BTreeSet::new(),
            owner: None,
            reopened: None,
            priority: 0,
            merged_into: None,
            merged: Default::default(),
            labels: BTreeSet::new(),
            counts: Default::default(),
            customer: None,
            tier: None,
            case: None,
            opened_case: false,
            campaign: None,
            blocks_calls,
            offline: false,
            customer_left: false,
            disconnected_at: None,
            started_at: self.state.meta.now,
            updated_at: self.state.meta.now,
            unanswered_since: None,
            first_response_ms: None,
            wait_ms: 0,
            handle_ms: 0,
            messages: 0,
            attachment_bytes: 0,
            outcome: None,
            note: String::new(),
            script: None,
            survey_pending: false,
            survey_sent: false,
            score: None,
            due: None,
            revision: 0,
        })
    }
}

fn update_party(party: &mut ConversationParty, from: &ConversationParty) {
    for (current, update) in [(&mut party.name, &from.name), (&mut party.claimed, &from.claimed)] {
        if !update.is_empty() {
            current.clone_from(update);
        }
    }
}
