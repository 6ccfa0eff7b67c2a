//! Finds or creates the conversation of an inbound or unsolicited outbound message.

use std::collections::BTreeSet;

use crate::conversation::change::check_envelope;
use crate::conversation::keys::{self, AliasKind};
use crate::conversation::read::resolve_alias;
use crate::conversation::{
    CloseReason, ConversationParty, ConversationPhase, ConversationReply, ConversationRow,
    InboundMessage, InboundRouting, Medium, MessageContent, MessageSender, MessageStatus,
    OutboundMessage,
};
use crate::crm::Direction;
use crate::ids::{AccountId, AgentId, InteractionId, QueueName, TenantId};
use crate::limits;
use crate::ports::Rows;
use crate::state::State;
use crate::state::command::Rejection;

impl State {
    /// Stores an inbound message together with the account's cursor.
    pub(crate) fn receive_message(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        mut new: InboundMessage,
    ) -> Result<ConversationReply, Rejection> {
        let (account, cursor) = (new.account.clone(), new.cursor.take());
        let dedup = new.dedup.as_ref().map(|id| {
            keys::alias(
                AliasKind::Inbound,
                (tenant, &account, &new.from.address),
                id,
            )
        });
        let reply = if let Some(known) = dedup.as_ref().and_then(|alias| resolve_alias(rows, alias))
        {
            self.discard_uploads(rows, &new.content);
            self.message_reply(known, true)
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
        new: InboundMessage,
        dedup: Option<Vec<u8>>,
    ) -> Result<ConversationReply, Rejection> {
        let mut row = match self.find_thread(rows, tenant, &new) {
            Some(row) => row,
            None => self.new_conversation(
                tenant,
                &new.account,
                new.queue,
                (new.from.clone(), new.subject),
            )?,
        };
        let (is_new, score) = (row.messages == 0, survey_answer(&row, &new.content));
        let needs_agent = matches!(new.routing, InboundRouting::Queue | InboundRouting::Offline)
            && score.is_none();
        let opens = needs_agent && (is_new || row.closed().is_some());
        if opens && self.open_conversations(tenant, &new.account) >= self.open_limit(is_new) {
            return Err(Rejection::Conflict(format!(
                "{} has reached the limit of {} open conversations",
                new.account,
                limits::OPEN_CONVERSATIONS
            )));
        }
        let message = self.append_message(rows, &mut row, MessageSender::Customer, new.content)?;
        let (id, party) = (
            message.id,
            (tenant, &new.account, new.from.address.as_str()),
        );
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
            aliases.extend(is_new.then(|| keys::alias(AliasKind::Address, party, "")));
            aliases.extend(
                new.thread
                    .iter()
                    .map(|key| keys::alias(AliasKind::Thread, party, key)),
            );
            if is_new && !needs_agent {
                self.close_conversation(rows, &mut row, CloseReason::Automatic, None);
            }
        }
        for alias in aliases {
            self.put_alias(rows, &alias, id);
        }
        if let Some(score) = score {
            self.score_conversation(rows, &mut row, score);
        }
        if needs_agent {
            row.unanswered_since.get_or_insert(self.meta.now);
            row.customer_left = false;
            row.offline |= new.routing == InboundRouting::Offline;
            row.blocks_calls &= !row.offline;
        }
        for (known, given) in [
            (&mut row.party.name, new.from.name),
            (&mut row.party.claimed, new.from.claimed),
        ] {
            if !given.is_empty() {
                *known = given;
            }
        }
        if needs_agent {
            self.route_inbound(rows, &mut row, is_new);
        }
        self.save_conversation(rows, row);
        Ok(self.message_reply(id, false))
    }

    /// The conversation that a message continues. The sender must match, so replies to one newsletter stay apart.
    fn find_thread(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        new: &InboundMessage,
    ) -> Option<ConversationRow> {
        if matches!(new.routing, InboundRouting::SetAside(_)) {
            return None;
        }
        let party = (tenant, &new.account, new.from.address.as_str());
        let address = keys::alias(AliasKind::Address, party, "");
        let by_key = new.thread.iter().flat_map(|key| {
            [
                keys::alias(AliasKind::Thread, party, key),
                keys::alias(AliasKind::Part, (tenant, &new.account, ""), key),
            ]
        });
        let by_address = (new.thread.is_empty() && new.account.medium().threads_by_address())
            .then(|| address.clone());
        let ids = by_key
            .chain(by_address)
            .filter_map(|alias| Some(resolve_alias(rows, &alias)?.conversation));
        new.conversation
            .into_iter()
            .chain(ids)
            .filter_map(|id| self.load_thread(rows, id))
            .find(|row| {
                let window_ms = match survey_answer(row, &new.content) {
                    Some(_) => limits::SURVEY_ANSWER_MS,
                    None => self.conversation_settings(row).reopen_ms,
                };
                (keys::alias(
                    AliasKind::Address,
                    (&row.tenant, &row.account, &row.party.address),
                    "",
                ) == address
                    || row.account == new.account && row.has_merged_address(&new.from.address))
                    && row
                        .closed()
                        .is_none_or(|(at, _)| self.meta.now.since(at) < window_ms)
                    && has_room_for(row, &new.content)
            })
    }

    /// A flood of new conversations must not lock out replies.
    fn open_limit(&self, is_new: bool) -> usize {
        match !is_new && self.has_level(3) {
            true => limits::OPEN_CONVERSATIONS + limits::REOPENED_CONVERSATIONS,
            false => limits::OPEN_CONVERSATIONS,
        }
    }

    /// Queues an outbound message. A new conversation is closed at once, and a reply reopens it.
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
                "an outbound message needs a recipient, a body, and a channel other than chat"
                    .to_owned(),
            ));
        }
        let party = (tenant, &new.account, new.to.address.as_str());
        let (address, dedup) = (
            keys::alias(AliasKind::Address, party, ""),
            new.dedup
                .map(|id| keys::alias(AliasKind::Outbound, party, &id)),
        );
        if let Some(known) = dedup.as_ref().and_then(|alias| resolve_alias(rows, alias)) {
            return Ok(self.message_reply(known, true));
        }
        let open =
            resolve_alias(rows, &address).and_then(|id| self.conversations.get(&id.conversation));
        let mut row = match open
            .filter(|row| medium.threads_by_address() && has_room_for(row, &new.content))
            .cloned()
        {
            Some(row) => row,
            None => self.new_conversation(tenant, &new.account, None, (new.to, new.subject))?,
        };
        row.customer = row.customer.take().or(new.customer);
        row.opened_case &= new.case.is_none() || new.case == row.case;
        row.case = new.case.or(row.case);
        let id = self
            .append_message(rows, &mut row, new.sender.clone(), new.content)?
            .id;
        if let Some(alias) = dedup {
            self.put_alias(rows, &alias, id);
        }
        if id.seq == 1 {
            if let MessageSender::Agent(name) = new.sender {
                row.agent = Some(AgentId::from(name))
                    .filter(|agent| self.agents.contains_key(&(tenant.clone(), agent.clone())));
                row.agents.extend(row.agent.clone());
            }
            (row.direction, row.campaign) = (Direction::Out, new.campaign);
            self.put_alias(rows, &address, id);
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
        if !self
            .accounts
            .contains_key(&(tenant.clone(), account.clone()))
        {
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
            client: self
                .site(tenant)
                .and_then(|site| site.client_of_queue(&queue))
                .cloned(),
            queues: BTreeSet::from([queue.clone()]),
            queue,
            agent: None,
            agents: BTreeSet::new(),
            owner: None,
            reopened: None,
            priority: 0,
            merged_into: None,
            merged: Default::default(),
            counts: Default::default(),
            customer: None,
            tier: None,
            case: None,
            opened_case: false,
            campaign: None,
            blocks_calls,
            offline: false,
            customer_left: false,
            gone_at: None,
            started_at: self.meta.now,
            updated_at: self.meta.now,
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

pub(super) fn has_room_for(row: &ConversationRow, content: &MessageContent) -> bool {
    let bytes: u64 = content.files().map(|file| file.bytes).sum();
    row.messages < limits::CONVERSATION_MESSAGES
        && row.attachment_bytes + bytes <= limits::CONVERSATION_BYTES
}

/// The score, if a message answers the pending survey and says nothing else.
fn survey_answer(row: &ConversationRow, content: &MessageContent) -> Option<u8> {
    // Mail clients quote the question below an attribution line that ends in a colon.
    let is_own =
        |line: &&str| !line.is_empty() && !line.starts_with('>') && !line.ends_with([':', '：']);
    let mut lines = content
        .text
        .lines()
        .map(str::trim)
        .take_while(|line| *line != "--")
        .filter(is_own);
    let score: u8 = lines.next()?.parse().ok()?;
    let is_asked = row.survey_pending && row.closed().is_some();
    (is_asked
        && (1..=5).contains(&score)
        && lines.next().is_none()
        && content.attachments.is_empty())
    .then_some(score)
}
