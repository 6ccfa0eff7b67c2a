//! Finds the conversation that an inbound message continues.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::conversation::keys::{self, AliasKind};
use strowger_model::conversation::keywords::SurveyAnswer;
use strowger_model::conversation::participants::{self, SenderRole};
use strowger_model::conversation::read::{self, resolve_alias};
use strowger_model::conversation::{
    ConversationRow, InboundMessage, InboundRouting, Medium, Message, MessageContent, MessageSender, MessageStatus,
};
use strowger_model::ids::TenantId;
use strowger_model::limits;
use strowger_model::ports::Rows;

use crate::Engine;
use crate::conversation::save::message_id;

impl Engine {
    /// Finds the conversation that `new` continues. The sender must be a participant, so that replies to one newsletter
    /// stay separate.
    pub(crate) fn find_thread(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        new: &InboundMessage,
    ) -> Option<(ConversationRow, SenderRole)> {
        if matches!(new.routing, InboundRouting::SetAside(_)) {
            return None;
        }
        let (party, any_party) = ((tenant, &new.account, new.from.address.as_str()), (tenant, &new.account, ""));
        let (address, has_participants) = (keys::alias_key(AliasKind::Address, party, ""), self.has_participants(new));
        let by_key = new.thread.iter().flat_map(|key| {
            [keys::alias_key(AliasKind::Thread, party, key), keys::alias_key(AliasKind::Part, any_party, key)]
        });
        let by_cc = new
            .thread
            .iter()
            .filter(|_| has_participants)
            .map(|key| keys::alias_key(AliasKind::Thread, any_party, key));
        let by_address = (new.thread.is_empty() && new.account.medium().threads_by_address()).then(|| address.clone());
        let ids =
            by_key.chain(by_cc).chain(by_address).filter_map(|alias| Some(resolve_alias(rows, &alias)?.conversation));
        let mut visited = BTreeSet::new();
        new.conversation
            .into_iter()
            .chain(ids)
            .filter(|id| visited.insert(*id))
            .take(if has_participants { limits::THREAD_CANDIDATES } else { usize::MAX })
            .filter_map(|id| self.load_thread(rows, id))
            .filter(|row| {
                row.tenant == *tenant
                    && row.account == new.account
                    && has_room_for(row, &new.content)
                    && !self.starts_with_notice(rows, row)
            })
            .find_map(|row| {
                let row_address = keys::alias_key(AliasKind::Address, (tenant, &row.account, &row.party.address), "");
                let role = match has_participants {
                    true => participants::sender_role(rows, &row, &new.from)?,
                    false => (row_address == address).then_some(SenderRole::Customer)?,
                };
                let reopen_ms = self.conversation_settings(&row).reopen_ms;
                let window_ms = match self.survey_answer(rows, (&row, role), &new.content) {
                    Some(_) if self.has_level(3) => limits::SURVEY_ANSWER_MS.max(reopen_ms),
                    Some(_) => limits::SURVEY_ANSWER_MS,
                    None => reopen_ms,
                };
                let is_recent = row.closed().is_none_or(|(at, _)| self.state.meta.now.since(at) < window_ms);
                is_recent.then_some((row, role))
            })
    }

    /// See [`MessageContent::THIRD_PARTY_HEADER`].
    pub(super) fn is_third_party_notice(&self, content: &MessageContent) -> bool {
        self.has_level(3) && content.headers.contains_key(MessageContent::THIRD_PARTY_HEADER)
    }

    fn starts_with_notice(&self, rows: &dyn Rows, row: &ConversationRow) -> bool {
        let first = message_id(row.id, 1);
        row.case.is_some()
            && row.messages == 1
            && read::message(rows, first).is_some_and(|message| self.is_third_party_notice(&message.content))
    }

    fn has_participants(&self, new: &InboundMessage) -> bool {
        self.has_level(3) && new.account.medium() == Medium::Email
    }

    /// The threading aliases to register for an inbound message.
    pub(crate) fn thread_aliases(&self, rows: &dyn Rows, tenant: &TenantId, new: &InboundMessage) -> Vec<Vec<u8>> {
        let alias = |address: &str, key: &str| keys::alias_key(AliasKind::Thread, (tenant, &new.account, address), key);
        let is_unused = |alias: &Vec<u8>| resolve_alias(rows, alias).is_none();
        let mut aliases: Vec<Vec<u8>> = new.thread.iter().map(|key| alias(&new.from.address, key)).collect();
        if self.has_participants(new) {
            // A `Reply-To` header must not hijack that address's threads.
            aliases.retain(|alias| new.from.claimed.is_empty() || is_unused(alias));
            // Cc recipients may reply to this message before they receive one of ours.
            let has_cc = new.content.envelope.recipients().nth(1).is_some();
            aliases.extend(new.thread.first().filter(|_| has_cc).map(|id| alias("", id)).filter(is_unused));
        }
        aliases
    }

    /// Records who wrote an inbound e-mail, and whether the customer is party to it.
    pub(crate) fn attribute_inbound(&self, (row, role): (&ConversationRow, SenderRole), new: &mut InboundMessage) {
        if !self.has_participants(new) {
            return;
        }
        let envelope = &mut *new.content.envelope;
        envelope.is_third_party = role == SenderRole::ThirdParty;
        envelope.is_side_thread = envelope.is_third_party && !row.is_customer_in(envelope);
        envelope.is_automatic = new.routing == InboundRouting::Store;
        // `Reply-To` may set the customer's address on a new conversation, but must not redirect an existing one.
        let is_redirected = envelope.is_third_party || !row.is_customer_address(&new.from.address);
        if is_redirected && !new.from.claimed.is_empty() {
            new.from.address = std::mem::take(&mut new.from.claimed);
            new.from.name.clear();
        }
        (envelope.from, envelope.from_name) = (new.from.address.clone(), new.from.name.clone());
    }

    /// The customer's answer to a survey that is still open.
    pub(crate) fn survey_answer(
        &self,
        rows: &dyn Rows,
        (row, role): (&ConversationRow, SenderRole),
        content: &MessageContent,
    ) -> Option<SurveyAnswer> {
        let is_pending = row.survey_pending && row.closed().is_some();
        if !self.has_level(3) || row.medium() == Medium::Chat {
            return SurveyAnswer::parse_digit(content).filter(|_| is_pending);
        }
        if role != SenderRole::Customer || !(is_pending || row.survey_sent && row.score.is_none()) {
            return None;
        }
        let answer = SurveyAnswer::parse(content)?;
        // After reopening, the survey stays open until an agent writes to the customer again.
        let last_outbound = participants::recent_messages(rows, row)
            .find(|message| message.sender != MessageSender::Customer && !message.content.envelope.is_side_thread);
        (is_pending || last_outbound?.sender == MessageSender::Automatic).then_some(answer)
    }

    /// Our unanswered texts to the sender of a late SMS reply, oldest first.
    pub(crate) fn unanswered_texts(&self, rows: &dyn Rows, row: &ConversationRow) -> Vec<Message> {
        let applies = self.has_level(3) && row.medium() == Medium::Sms;
        let earlier = applies.then(|| read::latest(rows, &row.tenant, &row.account, &row.party.address)).flatten();
        let Some(earlier) = earlier.filter(|earlier| earlier.client == row.client) else {
            return Vec::new();
        };
        let mut texts: Vec<Message> = participants::recent_messages(rows, &earlier)
            .take_while(|message| {
                message.sender != MessageSender::Customer
                    && self.state.meta.now.since(message.at) < limits::SMS_CONTEXT_MS
            })
            .filter(|message| {
                matches!(message.status, MessageStatus::Sent | MessageStatus::Delivered | MessageStatus::Unknown)
            })
            .take(limits::SMS_CONTEXT_MESSAGES)
            .collect();
        texts.reverse();
        texts
    }

    /// Stores copies of sent texts as a conversation's first messages. They are neither sent nor counted again.
    pub(crate) fn copy_texts(&mut self, rows: &mut dyn Rows, row: &ConversationRow, texts: Vec<Message>) {
        for (seq, mut text) in (1..).zip(texts) {
            text.content.headers = BTreeMap::from([("copy-of".to_owned(), text.id.to_string())]);
            (text.id, text.dismissed) = (message_id(row.id, seq), true);
            text.parts.clear();
            self.store_message(rows, &text);
        }
    }
}

pub(super) fn has_room_for(row: &ConversationRow, content: &MessageContent) -> bool {
    let bytes: u64 = content.files().map(|file| file.bytes).sum();
    row.messages < limits::CONVERSATION_MESSAGES && row.attachment_bytes + bytes <= limits::CONVERSATION_BYTES
}
