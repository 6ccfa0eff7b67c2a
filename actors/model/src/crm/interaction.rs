//! An entry on a customer's timeline: one contact, on any channel.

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
    /// The customer left a voicemail without reaching an agent.
    #[serde(rename = "Message")]
    Voicemail,
    /// A callback that the customer requested.
    Callback,
    /// An outbound campaign call.
    Campaign,
    /// A conversation.
    Digital(Medium),
    Visit,
}

impl Channel {
    /// The non-digital channels, in documentation order.
    pub const ALL: [Self; 5] = [Self::Call, Self::Voicemail, Self::Callback, Self::Campaign, Self::Visit];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Call => "call",
            Self::Voicemail => "message",
            Self::Callback => "callback",
            Self::Campaign => "campaign",
            Self::Visit => "visit",
            Self::Digital(medium) => medium.as_str(),
        }
    }
}

named_enum! {
    /// The party that initiated a contact.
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
    pub direction: Direction,
    /// `None` for a conversation, an on-site visit or an imported contact.
    pub call: Option<CallId>,
    pub queue: Option<QueueName>,
    pub agent: Option<AgentId>,
    /// How it ended.
    pub disposition: Disposition,
    pub wait_ms: u64,
    pub talk_ms: u64,
    /// The answers to the post-call survey, by the names that the flow gives them.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub survey: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcome: Option<String>,
    /// The notes of all agents, as one text; may be empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub note: String,
    /// The customer's response to the offer in the screen pop.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub offer: Option<OfferResult>,
    /// The paths taken through agent scripts, joined into one string; may be empty.
    #[serde(rename = "guides", default, skip_serializing_if = "crate::encoding::is_default")]
    pub script_paths: String,
    /// The voicemail left during the call. It may have been deleted since.
    #[serde(rename = "message", default, skip_serializing_if = "crate::encoding::is_default")]
    pub voicemail: Option<RecordingId>,
    /// The campaign for which the customer was called.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub campaign: Option<CampaignName>,
}

impl Interaction {
    /// Builds the timeline entry of a CDR. `None` if the customer is unknown, or was never dialled because the
    /// originating phone did not answer. A voicemail is added with [`Interaction::set_voicemail`].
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
            script_paths: String::new(),
            voicemail: None,
            campaign: cdr.task.as_ref().map(|task| task.campaign.clone()),
        };
        contact.apply_summary(&cdr.summary);
        Some(contact)
    }

    /// Attaches the voicemail that the customer left during the call.
    pub fn set_voicemail(&mut self, recording: RecordingId) {
        self.voicemail = Some(recording);
        if self.agent.is_none() && self.channel == Channel::Call {
            self.channel = Channel::Voicemail;
        }
    }

    /// Copies the agents' wrap-up data.
    pub fn apply_summary(&mut self, summary: &WrapUpSummary) {
        self.outcome = summary.outcome().map(str::to_owned);
        self.note = summary.joined_notes();
        self.offer = summary.answer.as_ref().map(|answer| answer.result);
        self.script_paths = summary.joined_script_paths();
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
    /// `In` if the customer visited the company, `Out` for the reverse.
    pub direction: Direction,
    /// The employee who met the customer; need not be an agent of the site.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent: Option<AgentId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcome: Option<String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub note: String,
}

/// A contact imported from another system. It has no CDR, so it is not counted in the statistics.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "PastContact")]
pub struct HistoricalContact {
    /// The contact, with its id from [`Self::id`].
    pub contact: Interaction,
    /// The contact's time in an earlier import, if it has changed.
    pub moved_from: Option<TimeMs>,
}

impl HistoricalContact {
    /// The bit that marks the ids of on-site visits and imported contacts. The log never grows long enough to set it in
    /// a minted id.
    pub const IMPORTED_BIT: u64 = 1 << 63;

    /// Derives the id from the contact's external id, so that a re-import updates the same contact.
    pub fn id(external_id: &str) -> InteractionId {
        InteractionId(hash_u64(external_id.as_bytes()) | Self::IMPORTED_BIT)
    }

    /// Checks the size limits, and that it cannot overwrite a call's timeline entry.
    pub fn check(&self) -> Result<(), String> {
        let contact = &self.contact;
        if contact.call.is_some() || contact.id.0 & Self::IMPORTED_BIT == 0 {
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
