//! Fields and tables shared by calls and conversations: scope, outcomes and surveys.

use std::collections::BTreeSet;

use jiff::civil::DateTime;
use strowger_model::acd::survey::Survey;
use strowger_model::attribution::Attribution;
use strowger_model::call::data::is_private;
use strowger_model::crm::merge::canonical_id;
use strowger_model::ids::{AgentId, CustomerId, QueueName, TenantId};
use strowger_model::ports::RowsRead;
use strowger_model::time::TimeMs;

use super::value::json_object;

/// The survey answer that holds the likelihood to recommend, from 0 to 10.
const NPS: &str = "nps";

pub(super) struct Contact<'r> {
    pub id: String,
    /// The numeric id, which distinguishes successive owners of a reused name.
    pub serial: u64,
    pub channel: &'static str,
    pub direction: &'static str,
    pub started_at: TimeMs,
    pub local: DateTime,
    pub ended_at: Option<TimeMs>,
    pub customer: Option<CustomerId>,
    pub address: Option<String>,
    pub attribution: Attribution<'r>,
}

contact_table! {
    /// The final outcomes (disposition codes) of calls and closed conversations. A transferred call has one per agent.
    OUTCOMES "outcomes" from [Cdr, ClosedConversation], QueuePart, [on ["contact_id"], on ["started_at"]];
    fn outcome_row(contact: &Contact<'_>, outcome: &str, agent: Option<&AgentId>, queue: Option<&QueueName>, is_last: bool) {
        /// The `call_id` or `conversation_id`.
        contact_id: Text = contact.id,
        /// `voice`, or the conversation's channel.
        channel: Text = contact.channel,
        /// The contact's direction.
        direction: Text = contact.direction,
        /// The contact's start.
        started_at: Time = contact.started_at,
        /// The contact's end, by which the statistics count outcomes.
        ended_at: Time = contact.ended_at,
        /// The local day of `started_at`.
        local_date: Date = contact.local.date(),
        /// The full name, such as `complaint/late delivery`, or `none given`.
        outcome: Text = outcome,
        /// Its first level, such as `complaint`.
        category: Text = outcome.split('/').next(),
        /// True for one row per contact: its last outcome.
        is_last: Boolean = is_last,
        /// The agent who is credited.
        agent: Text = agent,
        /// The queue for which that agent handled the contact.
        queue: Text = queue,
        /// The campaign.
        campaign: Text = contact.attribution.campaign,
        /// The customer.
        customer_id: Text as Customer = contact.customer,
        /// The contact's `customer_number` or `customer_address`.
        customer_address: Text as Number = contact.address,
    }
}

contact_table! {
    /// Post-call and post-chat surveys with at least one answer. Campaign surveys are in `leads.answers`.
    SURVEYS "surveys" from [Cdr, Conversation, ClosedConversation], QueuePart, [on ["contact_id"], on ["started_at"]];
    fn survey_row(contact: &Contact<'_>, survey: &Survey) {
        /// The `call_id` or `conversation_id`.
        contact_id: Text = contact.id,
        /// `voice`, or the conversation's channel.
        channel: Text = contact.channel,
        /// The contact's start.
        started_at: Time = contact.started_at,
        /// The local day of `started_at`.
        local_date: Date = contact.local.date(),
        /// The agent who is rated.
        agent: Text = survey.agent,
        /// The queue.
        queue: Text = survey.queue,
        /// The customer.
        customer_id: Text as Customer = contact.customer,
        /// The answer `score`, if it is 1 to 5.
        score: Integer = survey.score(),
        /// The score is 4 or 5.
        is_satisfied: Boolean = survey.is_satisfied(),
        /// The answer `nps`, if it is 0 to 10.
        nps: Integer = survey.answers.get(NPS).and_then(|text| text.parse::<u8>().ok()).filter(|nps| *nps <= 10),
        /// All answers by name. An erasure keeps only `score`.
        answers: Json as Content = json_object(survey.answers.iter().filter(|(name, _)| !is_private(name))),
    }
}

/// Resolves a stored customer id through any merges.
pub(super) fn current_customer(
    rows: &dyn RowsRead,
    tenant: &TenantId,
    stored: Option<&CustomerId>,
) -> Option<CustomerId> {
    stored.map(|id| canonical_id(rows, tenant, id.clone()))
}

pub(super) fn joined_queues<'q>(queues: impl Iterator<Item = &'q QueueName>) -> String {
    let distinct: BTreeSet<&str> = queues.map(QueueName::as_str).collect();
    Vec::from_iter(distinct).join(",")
}

pub(super) fn joined_agents<'a>(agents: impl Iterator<Item = &'a AgentId>) -> String {
    let distinct: BTreeSet<&str> = agents.map(AgentId::as_str).collect();
    Vec::from_iter(distinct).join(",")
}
