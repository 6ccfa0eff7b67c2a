//! Monthly billing statements of clients.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A client's monthly billing statement: call volume, service metrics and charges. Each call counts once, in the
/// month it ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Statement {
    /// Name of the client.
    pub client: String,
    /// Display name.
    pub title: String,
    /// Statement number, unique per month and client, such as `2026-11-acme`.
    pub number: String,
    /// The issuer's name and address lines.
    pub issuer: Vec<String>,
    /// The client's name and address lines.
    pub address: Vec<String>,
    /// Closing lines, such as payment terms.
    pub footer: Vec<String>,
    /// Month in the tenant's time zone, such as `2026-11`.
    pub month: String,
    /// Start of the month.
    pub from_at: Timestamp,
    /// Start of the next month.
    pub to_at: Timestamp,
    /// False for a month-to-date statement.
    #[serde(rename = "is_over")]
    pub is_complete: bool,
    /// When it was generated.
    #[serde(rename = "made_at")]
    pub generated_at: Timestamp,
    /// Set if retention deleted this month's CDRs up to this end time. Values then come from the sent statement, if
    /// any.
    pub deleted_to_at: Option<Timestamp>,
    /// Currency; empty if not configured.
    pub currency: String,
    /// Volume, service, work and quality.
    #[serde(rename = "figures")]
    pub metrics: Vec<StatementMetric>,
    /// Handled calls, by outcome.
    pub outcomes: Vec<StatementMetric>,
    /// Charges to the client.
    pub prices: Vec<StatementCharge>,
    /// Total charges, rounded to two decimals.
    pub total: Option<String>,
    /// Total per handled call.
    pub total_per_contact: Option<String>,
    /// Internal costs. Visible only to administrators and unscoped supervisors.
    pub costs: Vec<StatementCharge>,
    /// Total internal costs, rounded to two decimals.
    pub cost: Option<String>,
    /// Internal costs per handled call.
    pub cost_per_contact: Option<String>,
    /// Description of the rounding rule.
    pub rounding: String,
    /// When the statement sent to the client was generated; `null` if none was sent.
    pub sent_at: Option<Timestamp>,
    /// Values that have changed since it was sent.
    pub changes: Vec<StatementChange>,
    /// The public key, in PEM, that verifies the files of a report with `sign`.
    #[serde(default)]
    pub signing_key: String,
}

/// A metric on a statement.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = StatementFigure)]
pub struct StatementMetric {
    /// Metric name. If it counts calls, the `statement` filter of CDR lists accepts it.
    pub name: String,
    /// `volume`, `service`, `work`, `quality`, `outcomes`, or a digital channel.
    #[serde(rename = "part")]
    pub section: String,
    /// Display name.
    pub title: String,
    /// Definition.
    #[serde(rename = "words")]
    pub description: String,
    /// Value; `null` if the denominator is zero or no target was agreed.
    pub value: Option<u64>,
    /// `calls`, `count`, `ms` or `permille`.
    pub unit: String,
    /// Link to the underlying CDRs; `null` for ratios and averages.
    pub calls: Option<String>,
}

/// A line item.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct StatementCharge {
    /// `call`, `minute`, `outcome`, `month`, a digital channel, `sms_part`, `dial`, `agentless_minute`, `survey`,
    /// `agent_hour`, `agent_minute` or `trunk_minute`.
    pub per: String,
    /// The billed outcome, if any.
    pub outcome: Option<String>,
    /// Description of the unit.
    pub title: String,
    /// Number of units; thousandths for `agent_hour`.
    pub units: u64,
    /// The quantity of an `agent_hour` line, such as `12.345`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hours: Option<String>,
    /// Unit price, such as `0.80`.
    pub price: String,
    /// Line total.
    pub sum: String,
    /// Link to the underlying CDRs.
    pub calls: Option<String>,
}

/// A value that differs from the sent statement.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct StatementChange {
    /// Display name of the metric, outcome or total.
    pub title: String,
    /// Value as sent.
    pub sent: String,
    /// Current value.
    pub now: String,
}
