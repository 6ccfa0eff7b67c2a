//! Clients of an outsourcer, each with its own queues, numbers and statistics.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{LimitSpec, RecordRule, Site};
use crate::ids::{BlobId, ClientName, KindName, QueueName, TrunkName};
use crate::limits;
use crate::statistics::counters::Formula;

/// A company whose calls the tenant handles.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientSpec {
    /// The display name that agents see on a ringing call.
    pub title: String,
    /// Played to callers of its queues if the dialled number has no greeting.
    pub greeting: Option<BlobId>,
    /// The recording rule, unless the queue or number sets one.
    pub record: Option<RecordRule>,
    /// The agent script for its queues, unless a queue sets one.
    #[serde(rename = "guide", default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent_script: Option<String>,
    /// The screen-pop URL for its queues, unless a queue sets one.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pop: Option<String>,
    pub queues: BTreeSet<QueueName>,
    /// The numbers that are assigned to it or route to its queues.
    pub numbers: BTreeSet<String>,
    /// Limits on outbound calls made on its behalf.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub limits: LimitSpec,
    #[serde(rename = "agreed", default, skip_serializing_if = "crate::encoding::is_default")]
    pub sla: SlaSpec,
    /// The prices it is billed, in configuration order.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub prices: Vec<PriceSpec>,
    /// The tenant's cost per agent minute, in millionths of the currency.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent_minute: Option<u64>,
    /// Its legal name and postal address lines, for statements.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub address: Vec<String>,
    /// Client-specific outcomes, listed after the shared ones.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcomes: Vec<String>,
    /// The case types that these outcomes open.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcome_cases: BTreeMap<String, KindName>,
    /// The agent scripts that are reserved for this client.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub scripts: BTreeSet<String>,
    /// True if it has FAQ entries.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub has_faq: bool,
    /// Opt-outs during its calls go to its own DNC list instead of the global one.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub own_dnc: bool,
    /// CDR retention, if shorter than the tenant's.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub records_days: Option<u32>,
    /// Recording retention, if shorter than the tenant's.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub recordings_days: Option<u32>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub quotas: Quotas,
    /// Its share of each trunk's monthly rental, in millionths of the currency.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub trunk_rental: BTreeMap<TrunkName, u64>,
    /// The tenant's monthly maintenance cost, in millionths of the currency.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub maintenance: Option<u64>,
}

/// The quotas of a client; `None` is unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quotas {
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub channels_in: Option<u64>,
    /// Stored audio and attachments, in MB.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub storage_mb: Option<u64>,
    /// API requests per minute and node.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub api_per_minute: Option<u32>,
}

impl ClientSpec {
    /// True if it has its own outcomes, scripts or FAQ.
    pub fn has_desktop_content(&self) -> bool {
        !self.outcomes.is_empty() || !self.scripts.is_empty() || self.has_faq
    }

    /// True if it has its own retention period or a storage quota.
    pub fn has_storage_rules(&self) -> bool {
        self.records_days.or(self.recordings_days).is_some() || self.quotas.storage_mb.is_some()
    }
}

/// A client's service-level agreement, used for its statements. Queues have their own targets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(default)]
#[serde(rename = "Agreed")]
pub struct SlaSpec {
    /// The service-level answer threshold, in ms.
    #[default(limits::SL_TARGET_MS)]
    pub sl_ms: u64,
    /// The percentage of calls to answer within the threshold; `None` if there is no target.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub sl_percent: Option<u64>,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub sl_formula: Formula,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PriceSpec {
    pub per: PricedUnit,
    /// The unit price, in millionths of the tenant's currency.
    pub amount: u64,
}

/// A billing unit, or a unit of internal cost.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PricedUnit {
    /// An answered call.
    Call,
    /// A started minute of an answered call, including hold time.
    Minute,
    /// An answered call with this outcome.
    Outcome(String),
    /// A flat monthly fee.
    Month,
    /// A minute of handle time (talk, hold and wrap-up), summed over all calls.
    AgentMinute,
    /// A started minute of an outbound trunk call.
    TrunkMinute,
    /// A started minute of an inbound call to a toll-free number.
    InboundMinute,
    TrunkRental(TrunkName),
    /// A handled conversation of this channel.
    Conversation(crate::conversation::Medium),
    SmsPart,
    /// A campaign call attempt, answered or not.
    Dial,
    /// A started minute of an answered agentless call.
    AgentlessMinute,
    /// A completed survey of a campaign.
    Survey,
    /// An hour of agent work on the client's calls. It is billed in thousandths of an hour.
    AgentHour,
    /// A month of maintenance.
    Maintenance,
}

impl PricedUnit {
    /// The name in the API and the site file, without the outcome.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Call => "call",
            Self::Minute => "minute",
            Self::Outcome(_) => "outcome",
            Self::Month => "month",
            Self::AgentMinute => "agent_minute",
            Self::TrunkMinute => "trunk_minute",
            Self::InboundMinute => "inbound_minute",
            Self::TrunkRental(_) => "trunk_rental",
            Self::Conversation(medium) => medium.as_str(),
            Self::SmsPart => "sms_part",
            Self::Dial => "dial",
            Self::AgentlessMinute => "agentless_minute",
            Self::Survey => "survey",
            Self::AgentHour => "agent_hour",
            Self::Maintenance => "maintenance",
        }
    }

    /// True for the units of digital channels, which need feature level 2.
    pub fn is_digital(&self) -> bool {
        matches!(self, Self::Conversation(_) | Self::SmsPart)
    }

    /// True for the tenant's internal costs, false for units billed to the client.
    pub fn is_cost(&self) -> bool {
        match self {
            Self::AgentMinute | Self::TrunkMinute | Self::InboundMinute | Self::TrunkRental(_) | Self::Maintenance => {
                true
            }
            Self::Call
            | Self::Minute
            | Self::Outcome(_)
            | Self::Month
            | Self::Conversation(_)
            | Self::SmsPart
            | Self::Dial
            | Self::AgentlessMinute
            | Self::Survey
            | Self::AgentHour => false,
        }
    }
}

impl Site {
    fn client_spec(&self, client: Option<&ClientName>) -> Option<&ClientSpec> {
        self.clients.get(client?)
    }

    /// The outcomes available for a client's work: the shared ones, then its own.
    pub fn outcomes_for<'s>(
        &'s self,
        client: Option<&ClientName>,
    ) -> impl Iterator<Item = &'s String> + Clone + use<'s> {
        let client_outcomes = self.client_spec(client).map(|spec| spec.outcomes.as_slice());
        self.desktop.outcomes.iter().chain(client_outcomes.unwrap_or_default())
    }

    /// The shared outcomes and those of every client.
    pub fn all_outcomes(&self) -> impl Iterator<Item = &String> + Clone {
        let client_outcomes = self.clients.values().flat_map(|spec| &spec.outcomes);
        self.desktop.outcomes.iter().chain(client_outcomes)
    }

    /// The case type that an outcome opens.
    pub fn outcome_case(&self, client: Option<&ClientName>, outcome: &str) -> Option<&KindName> {
        let client_case = self.client_spec(client).and_then(|spec| spec.outcome_cases.get(outcome));
        client_case.or_else(|| self.desktop.cases.get(outcome))
    }

    /// False if the agent script belongs to another client.
    pub fn can_use_script(&self, client: Option<&ClientName>, script: &str) -> bool {
        self.clients.iter().all(|(name, spec)| Some(name) == client || !spec.scripts.contains(script))
    }

    /// The DNC list to which opt-outs by a client's customers are added; `None` is the global list.
    pub fn dnc_list<'c>(&self, client: Option<&'c ClientName>) -> Option<&'c ClientName> {
        client.filter(|_| self.client_spec(client).is_some_and(|spec| spec.own_dnc))
    }

    /// The CDR retention period of a client.
    pub fn records_days_of(&self, client: Option<&ClientName>) -> u32 {
        let client_days = self.client_spec(client).and_then(|spec| spec.records_days);
        client_days.unwrap_or(self.records_days)
    }

    pub(crate) fn level_2_client_key(&self) -> Option<&'static str> {
        if !self.tariff.inbound.is_empty() || !self.tariff.rentals.is_empty() {
            return Some("`cost_per_minute` or `rental_per_month`");
        }
        if self.clients.values().any(ClientSpec::has_desktop_content) {
            return Some("`client` of an outcome, script or FAQ");
        }
        self.clients
            .values()
            .any(|spec| spec.own_dnc || spec.has_storage_rules() || spec.quotas != Quotas::default())
            .then_some("a client's quota, retention period or `own_dnc`")
    }

    pub fn client_of_queue(&self, queue: &QueueName) -> Option<&ClientName> {
        let mut clients = self.clients.iter();
        let found = clients.find(|(_, spec)| spec.queues.contains(queue));
        found.map(|(name, _)| name)
    }

    /// The client that owns a number, given in its configured form.
    pub fn client_of_number(&self, number: &str) -> Option<&ClientName> {
        let mut clients = self.clients.iter();
        let found = clients.find(|(_, spec)| spec.numbers.contains(number));
        found.map(|(name, _)| name)
    }
}
