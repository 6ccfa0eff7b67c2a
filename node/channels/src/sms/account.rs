//! What SMPP and gateways share: storing inbound texts, opt-outs and receipts.

use std::time::Duration;

use strowger_core::conversation::sms::SmsChange;
use strowger_core::conversation::{
    ConversationChange, ConversationParty, InboundMessage, InboundRouting, MessageContent,
};
use strowger_core::ids::AccountId;
use strowger_core::number::E164;
use strowger_core::site::{AccountSpec, Site};
use strowger_dialplan::{numbering, phone};
use strowger_service::error::ApiError;
use strowger_service::{NodeContext, conversation};

use super::limits;
use crate::attachment::File;
use crate::connector::Session;
use crate::inbound::store;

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
        Self {
            context: &session.context,
            site: &session.site,
            id: &session.id,
            spec: &session.spec,
        }
    }

    /// A sender in E.164 form, unless it is a short code or a name. Carriers often omit the `+`.
    pub fn address(self, sender: &str, is_national: bool) -> String {
        let sender = sender.trim();
        let mut readings = [
            numbering::e164(&self.site.numbering, sender),
            E164::from_digits(sender),
        ];
        // Where national numbers are written with a trunk prefix, digits without one are international.
        let numbering = &self.site.numbering;
        if !is_national
            && !numbering.trunk_prefix.is_empty()
            && !matches!(numbering.country.as_str(), "1" | "86")
            && !sender.starts_with(&numbering.trunk_prefix)
        {
            readings.reverse();
        }
        match readings
            .into_iter()
            .flatten()
            .find(|number| sender.len() > 7 && phone::is_possible(*number))
        {
            Some(number) => number.to_string(),
            None if sender.is_empty() => "anonymous".to_owned(),
            None => sender.chars().take(limits::ID_CHARACTERS).collect(),
        }
    }

    /// Stores a text. An opt-out comes first, so that a failure in between cannot lose it.
    pub async fn receive(self, from: &str, text: String, id: Option<&str>) -> Result<(), ApiError> {
        let mut inbound = self.inbound(from, id);
        let number = from.strip_prefix('+').and_then(E164::from_digits);
        if let Some(number) = number.filter(|_| self.spec.sms.is_stop(&text)) {
            self.commit(SmsChange::Stop(self.id.clone(), number))
                .await?;
            inbound.routing = InboundRouting::Store;
        }
        inbound.content = MessageContent::text(text);
        conversation::receive(self.context, inbound).await.map(drop)
    }

    /// Stores unreadable data as an attachment.
    pub async fn set_aside(
        self,
        from: &str,
        data: &[u8],
        id: Option<&str>,
        reason: &str,
    ) -> Result<(), ApiError> {
        let mut inbound = self.inbound(from, id);
        inbound.routing = InboundRouting::SetAside(reason.to_owned());
        let file = File::new("sms.bin", "application/octet-stream", data.to_vec());
        store(self.context, inbound, vec![file]).await.map(drop)
    }

    fn inbound(self, from: &str, id: Option<&str>) -> InboundMessage {
        InboundMessage {
            account: self.id.clone(),
            from: ConversationParty {
                address: from.to_owned(),
                ..ConversationParty::default()
            },
            dedup: id
                .filter(|id| (1..=limits::ID_CHARACTERS).contains(&id.len()))
                .map(str::to_owned),
            ..InboundMessage::default()
        }
    }

    /// Returns once this node has applied the change.
    pub async fn commit(self, change: SmsChange) -> Result<(), ApiError> {
        conversation::propose(self.context, ConversationChange::Sms(change))
            .await
            .map(drop)
    }

    /// Records a receipt; false if no message has this id.
    pub async fn receipt(self, id: &str, failure: Option<String>) -> Result<bool, ApiError> {
        Ok(id.len() <= limits::ID_CHARACTERS
            && conversation::record_receipt(self.context, self.id, id, failure).await?)
    }

    /// The time that each part takes under the rate limit.
    pub fn part_interval(self) -> Duration {
        Duration::from_secs(1) / self.spec.sms.per_second.max(1)
    }
}
