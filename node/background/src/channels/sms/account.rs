//! Logic shared by SMPP and HTTP gateways: storing inbound texts, opt-outs and receipts, and the validity period.

use std::time::Duration;

use strowger_dialplan::{numbering, phone};
use strowger_model::conversation::sms::{ANSWER_HEADER, OPT_OUT_HEADER, SmsChange, TO_HEADER};
use strowger_model::conversation::{
    ConversationChange, ConversationParty, ConversationRow, InboundMessage, InboundRouting, Message, MessageContent,
    MessageSender, keywords, participants, read,
};
use strowger_model::ids::AccountId;
use strowger_model::number::E164;
use strowger_model::site::{AccountSpec, Site};
use strowger_platform::external_error::Failure;
use strowger_service::error::ApiError;
use strowger_service::{NodeContext, conversation};

use super::limits;
use crate::channels::attachment::File;
use crate::channels::connector::Session;
use crate::channels::inbound::store;

/// Carriers also treat YES as an opt-in, but on its own it may answer any question.
const START_KEYWORDS: [&str; 2] = ["START", "UNSTOP"];

/// An SMS account, on any node.
#[derive(Clone, Copy)]
pub struct Account<'a> {
    pub context: &'a NodeContext,
    pub site: &'a Site,
    pub id: &'a AccountId,
    pub spec: &'a AccountSpec,
}

impl<'a> Account<'a> {
    pub fn from_session(session: &'a Session) -> Self {
        Self { context: &session.context, site: &session.site, id: &session.id, spec: &session.spec }
    }

    /// Normalises a sender to E.164, unless it is a short code or an alphanumeric name. Carriers often omit the `+`.
    pub fn normalise_address(self, sender: &str, is_national: bool) -> String {
        let sender = sender.trim();
        let mut candidates = [numbering::e164(&self.site.numbering, sender), E164::from_digits(sender)];
        // Where national numbers are written with a trunk prefix, digits without one are international.
        let numbering = &self.site.numbering;
        if !is_national
            && !numbering.trunk_prefix.is_empty()
            && !matches!(numbering.country.as_str(), "1" | "86")
            && !sender.starts_with(&numbering.trunk_prefix)
        {
            candidates.reverse();
        }
        match candidates.into_iter().flatten().find(|number| sender.len() > 7 && phone::is_possible(*number)) {
            Some(number) => number.to_string(),
            None if sender.is_empty() => "anonymous".to_owned(),
            None => sender.chars().take(limits::ID_CHARACTERS).collect(),
        }
    }

    /// The destination number of an inbound text, if it differs from the account's `from`.
    pub fn other_number(self, to: &str) -> Option<String> {
        let address = self.normalise_address(to, false);
        let [configured, other] = [&self.spec.sms.from, &address].map(|number| number.trim_start_matches(['+', '0']));
        let are_numbers = configured.bytes().chain(other.bytes()).all(|byte| byte.is_ascii_digit());
        // Carriers add or drop prefixes.
        let is_other = are_numbers && !configured.ends_with(other) && !other.ends_with(configured);
        is_other.then_some(address)
    }

    /// The sender ID: the number that the customer last texted before this message, so that it is stable across
    /// attempts.
    pub fn sender(self, row: &ConversationRow, message: &Message) -> String {
        let rows = self.context.cluster.rows();
        let last = participants::recent_messages(&*rows, row)
            .find(|earlier| earlier.id < message.id && earlier.sender == MessageSender::Customer);
        last.and_then(|mut message| message.content.headers.remove(TO_HEADER))
            .unwrap_or_else(|| self.spec.sms.from.clone())
    }

    /// Stores a text, given its sender and [`Self::other_number`].
    pub async fn receive(
        self,
        numbers: (&str, Option<String>),
        text: String,
        id: Option<&str>,
    ) -> Result<(), ApiError> {
        if let Some(inbound) = self.admit(numbers, text, id, None).await? {
            conversation::receive(self.context, inbound).await?;
        }
        Ok(())
    }

    /// Detects an opt-out or opt-in in the text or in the carrier's `signal`, and commits it first, so that a later
    /// failure cannot lose it. Returns the message to store, or `None` for a redelivery, which must not undo a more
    /// recent keyword.
    pub async fn admit(
        self,
        (from, to): (&str, Option<String>),
        text: String,
        id: Option<&str>,
        signal: Option<&str>,
    ) -> Result<Option<InboundMessage>, ApiError> {
        let mut inbound = self.inbound(from, id);
        let party = (&self.site.tenant, self.id, from);
        if inbound.dedup.as_ref().is_some_and(|id| read::is_received(&*self.context.cluster.rows(), party, id)) {
            return Ok(None);
        }
        let is_signal = |word: &str| signal.is_some_and(|signal| signal.eq_ignore_ascii_case(word));
        let keyword = text.trim_matches(|c: char| !c.is_alphanumeric());
        let is_start = is_signal("START") || START_KEYWORDS.iter().any(|word| keyword.eq_ignore_ascii_case(word));
        let (is_stop, is_flagged) = (self.spec.sms.is_stop(&text), is_signal("STOP"));
        let is_answer = keywords::is_ambiguous_stop(&text) && self.awaits_answer(from);
        // The carrier may recognise keywords that the account does not.
        let is_keyword = is_stop || keyword.chars().all(|c| c.is_lowercase() || c.is_uppercase());
        inbound.content = MessageContent::text(text);
        let headers = &mut inbound.content.headers;
        headers.extend(to.map(|to| (TO_HEADER.to_owned(), to)));
        if is_answer && self.context.has_level(3) {
            headers.insert(ANSWER_HEADER.to_owned(), "yes".to_owned());
        }
        let Some(number) = from.strip_prefix('+').and_then(E164::from_digits) else {
            return Ok(Some(inbound));
        };
        if is_stop && !is_answer || is_flagged {
            self.opt_out(from).await?;
            if is_keyword && !is_answer {
                inbound.routing = InboundRouting::Store;
            }
            if is_flagged && self.context.has_level(3) {
                inbound.content.headers.insert(OPT_OUT_HEADER.to_owned(), "STOP".to_owned());
            }
        } else if is_start && self.context.has_level(3) {
            self.commit(SmsChange::Start(self.id.clone(), number)).await?;
        }
        Ok(Some(inbound))
    }

    fn awaits_answer(self, from: &str) -> bool {
        let rows = self.context.cluster.rows();
        let latest = read::latest(&*rows, &self.site.tenant, self.id, from);
        latest.is_some_and(|row| keywords::awaits_answer(&*rows, &row))
    }

    /// Adds an address to the DNC list, unless it is a short code or a name.
    pub async fn opt_out(self, address: &str) -> Result<(), ApiError> {
        match address.strip_prefix('+').and_then(E164::from_digits) {
            Some(number) => self.commit(SmsChange::Stop(self.id.clone(), number)).await,
            None => Ok(()),
        }
    }

    /// Stores unreadable data as an attachment.
    pub async fn quarantine(self, from: &str, data: &[u8], id: Option<&str>, reason: &str) -> Result<(), ApiError> {
        let mut inbound = self.inbound(from, id);
        inbound.routing = InboundRouting::SetAside(reason.to_owned());
        let file = File::new("sms.bin", "application/octet-stream", data.to_vec());
        store(self.context, inbound, vec![file]).await.map(drop)
    }

    fn inbound(self, from: &str, id: Option<&str>) -> InboundMessage {
        InboundMessage {
            account: self.id.clone(),
            from: ConversationParty { address: from.to_owned(), ..ConversationParty::default() },
            dedup: id.filter(|id| (1..=limits::ID_CHARACTERS).contains(&id.len())).map(str::to_owned),
            ..InboundMessage::default()
        }
    }

    /// Returns once this node has applied the change.
    pub async fn commit(self, change: SmsChange) -> Result<(), ApiError> {
        conversation::propose(self.context, ConversationChange::Sms(change)).await.map(drop)
    }

    /// Records a receipt; false if no message has this id.
    pub async fn receipt(self, id: &str, failure: Option<String>) -> Result<bool, ApiError> {
        Ok(id.len() <= limits::ID_CHARACTERS
            && conversation::record_receipt(self.context, self.id, id, failure).await?)
    }

    /// The validity period: `max`, capped for a campaign text at the end of its calling hours.
    pub fn validity(self, row: &ConversationRow, message: &Message, max: Duration) -> Result<Duration, Failure> {
        let (now, rows) = (self.context.now(), self.context.cluster.rows());
        let limit = now.plus(max.as_secs() * 1_000);
        let deadline = self.context.state.read().delivery_deadline(&*rows, row, message, limit);
        match deadline.unwrap_or(limit).since(now) / 1_000 {
            0 => Err(Failure::temporary("outside calling hours")),
            seconds => Ok(Duration::from_secs(seconds)),
        }
    }
}
