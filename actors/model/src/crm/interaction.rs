//! One contact of a customer, in any channel, on the customer's timeline.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::customer::check_single_line;
use super::segmentation::OfferResult;
use crate::call::Disposition;
use crate::call::cdr::CdrRow;
use crate::conversation::Medium;
use crate::desktop::notes::WrapUpSummary;
use crate::ids::{AgentId, CallId, CampaignName, CustomerId, InteractionId, QueueName, RecordingId, TenantId};
use crate::keys::hash_u64;
use crate::limits;
use crate::time::TimeMs;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Channel {
    Call,
    /// The customer has left a message in a mailbox, and talked with nobody.
    Message,
    /// The customer had wanted to be called back.
    Callback,
    /// An agent has called for a campaign.
    Campaign,
    /// A conversation.
    Digital(Medium),
    Visit,
}

impl Channel {
    /// The channels other than conversations, in the order documents list them.
    pub const ALL: [Self; 5] = [Self::Call, Self::Message, Self::Callback, Self::Campaign, Self::Visit];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Call => "call",
            Self::Message => "message",
            Self::Callback => "callback",
            Self::Campaign => "campaign",
            Self::Visit => "visit",
            Self::Digital(medium) => medium.as_str(),
        }
    }
}

named_enum! {
    /// The party that began a contact.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Direction {
        /// The customer.
        In = "in",
        /// The company.
        Out = "out",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interaction {
    pub id: InteractionId,
    pub tenant: TenantId,
    pub customer: CustomerId,
    /// When it began.
    pub at: TimeMs,
    pub channel: Channel,
    /// The party that began it.
    pub direction: Direction,
    /// The call; `None` for a conversation, a visit or a contact from a file.
    pub call: Option<CallId>,
    pub queue: Option<QueueName>,
    pub agent: Option<AgentId>,
    /// How it ended.
    pub disposition: Disposition,
    pub wait_ms: u64,
    pub talk_ms: u64,
    /// The customer's answers after the talk, by the names that the flow gives them.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub survey: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcome: Option<String>,
    /// The notes of all agents, as one text; may be empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub note: String,
    /// The customer's answer to the offer on the card.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub offer: Option<OfferResult>,
    /// The ways of the talk through scripts, as one text; may be empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub guides: String,
    /// The message that the customer has left in a mailbox during the call. It may be deleted by now.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub message: Option<RecordingId>,
    /// The campaign for which the customer was called.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub campaign: Option<CampaignName>,
}

impl Interaction {
    /// The contact that belongs to a call's record; `None` if the call was with no known customer, or if the customer
    /// was not called because nobody picked up at the phone that was to call. A message that was left in the call is
    /// added with [`Interaction::set_voicemail`].
    pub fn from_cdr(id: InteractionId, cdr: &CdrRow) -> Option<Self> {
        let customer = cdr.customer.clone().filter(|_| !cdr.is_unanswered_originate())?;
        let survey = cdr.survey.as_ref().map(|survey| survey.answers.clone());
        let mut contact = Self {
            id,
            tenant: cdr.tenant.clone(),
            customer,
            at: cdr.started_at,
            channel: match (&cdr.task, cdr.callback) {
                (Some(_), _) => Channel::Campaign,
                (None, Some(_)) => Channel::Callback,
                (None, None) => Channel::Call,
            },
            direction: cdr.direction,
            call: Some(cdr.call),
            queue: cdr.attribution().queue().cloned(),
            agent: cdr.agent.clone(),
            disposition: cdr.disposition,
            wait_ms: cdr.wait_ms().unwrap_or(0),
            talk_ms: cdr.talk_ms,
            survey: survey.unwrap_or_default(),
            outcome: None,
            note: String::new(),
            offer: None,
            guides: String::new(),
            message: None,
            campaign: cdr.task.as_ref().map(|task| task.campaign.clone()),
        };
        contact.apply_summary(&cdr.summary);
        Some(contact)
    }

    /// The customer has left this message in the call.
    pub fn set_voicemail(&mut self, message: RecordingId) {
        self.message = Some(message);
        if self.agent.is_none() && self.channel == Channel::Call {
            self.channel = Channel::Message;
        }
    }

    /// Takes up what agents have written about the call.
    pub fn apply_summary(&mut self, summary: &WrapUpSummary) {
        self.outcome = summary.outcome().map(str::to_owned);
        self.note = summary.joined_notes();
        self.offer = summary.answer.as_ref().map(|answer| answer.result);
        self.guides = summary.joined_script_paths();
    }
}

/// A contact in person, at a counter or at the customer's address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OnSiteVisit {
    pub customer: CustomerId,
    /// Identifies it among the customer's visits, like the `id` column of a contact import.
    pub reference: String,
    pub at: TimeMs,
    /// How long it took; 0 if unknown.
    pub duration_ms: u64,
    /// `In` if the customer came, `Out` if the company did.
    pub direction: Direction,
    /// Who met the customer; need not be an agent of the site.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent: Option<AgentId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcome: Option<String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub note: String,
}

/// A contact from a file: it took place in another system. It has no call record, so no figure counts it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastContact {
    /// The contact, with the id that [`PastContact::id`] gives.
    pub contact: Interaction,
    /// The time that an earlier file gave this contact, if it was another one.
    pub moved_from: Option<TimeMs>,
}

impl PastContact {
    /// This bit is set in the ids of visits and of contacts from files. No log gets so long that a minted id has it.
    pub const FROM_FILE: u64 = 1 << 63;

    /// The id of the contact that has this id in the company's own system. The next file leads to the same one.
    pub fn id(own: &str) -> InteractionId {
        InteractionId(hash_u64(own.as_bytes()) | Self::FROM_FILE)
    }

    /// Checks the lengths of its texts, and that it cannot replace the contact of a call.
    pub fn check(&self) -> Result<(), String> {
        let contact = &self.contact;
        if contact.call.is_some() || contact.id.0 & Self::FROM_FILE == 0 {
            return Err("the contact belongs to a call".to_owned());
        }
        let agent = contact.agent.as_ref().map_or("", AgentId::as_str);
        check_single_line("the agent", agent, limits::CUSTOMER_ID_BYTES)?;
        let outcome = contact.outcome.as_deref().unwrap_or_default();
        check_single_line("the outcome", outcome, limits::IMPORT_TEXT_BYTES)?;
        let note = contact.note.replace(['\n', '\t'], " ");
        check_single_line("the note", &note, limits::NOTE_BYTES)
    }
}
