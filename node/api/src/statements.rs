//! The monthly statement of a client company.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The statement of a client company for a month: its calls, how well callers were served, and the money. Each
/// call is counted once, in the month in which it ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Statement {
    /// Name of the client company.
    pub client: String,
    /// The same as people read it.
    pub title: String,
    /// The month by the clock of the site, such as `2026-11`.
    pub month: String,
    /// Its beginning.
    pub from_at: String,
    /// The beginning of the next one.
    pub to_at: String,
    /// False while the month goes on: the numbers are those so far.
    pub is_over: bool,
    /// When the numbers were made.
    pub made_at: String,
    /// Set if records of calls of this month were deleted because of their age: those of calls that ended up to
    /// this time. Then the numbers are those of the statement that was sent, or there are none.
    pub deleted_to_at: Option<String>,
    /// The currency of amounts of money; empty if the site names none.
    pub currency: String,
    /// Volume, service, work and quality.
    pub figures: Vec<StatementFigure>,
    /// Calls with a talk, by their outcome.
    pub outcomes: Vec<StatementFigure>,
    /// All that the client company pays.
    pub prices: Vec<StatementCharge>,
    /// Their sum, rounded to the hundredth.
    pub total: Option<String>,
    /// The same for each call with a talk.
    pub total_per_contact: Option<String>,
    /// All that the calls cost the house. Only administrators see it, and supervisors of the whole house.
    pub costs: Vec<StatementCharge>,
    /// Their sum, rounded to the hundredth.
    pub cost: Option<String>,
    /// The same for each call with a talk.
    pub cost_per_contact: Option<String>,
    /// How money is rounded, in words.
    pub rounding: String,
    /// When the statement was made that the client company has got; `null` if it has got none.
    pub sent_at: Option<String>,
    /// Numbers that differ from it by now.
    pub changes: Vec<StatementChange>,
}

/// A figure of a statement.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct StatementFigure {
    /// Its name: `statement` of lists of call records takes it if there are calls behind it.
    pub name: String,
    /// `volume`, `service`, `work`, `quality` or `outcomes`.
    pub part: String,
    /// Its name in the trade.
    pub title: String,
    /// How it is counted.
    pub words: String,
    /// The number; `null` where there is nothing to divide by, or nothing was agreed on.
    pub value: Option<u64>,
    /// `calls`, `ms` or `permille`.
    pub unit: String,
    /// Where exactly these calls are listed; `null` for shares and means.
    pub calls: Option<String>,
}

/// Some units at one price.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct StatementCharge {
    /// `call`, `minute`, `outcome`, `month`, `agent_minute` or `trunk_minute`.
    pub per: String,
    /// The outcome, if that is paid for.
    pub outcome: Option<String>,
    /// The unit in words.
    pub title: String,
    /// Number of units.
    pub units: u64,
    /// Price of one, such as `0.80`.
    pub price: String,
    /// The product.
    pub sum: String,
    /// Where the calls are listed from which it comes.
    pub calls: Option<String>,
}

/// A number that differs from the statement that was sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct StatementChange {
    /// The figure, outcome or sum in words.
    pub title: String,
    /// The number that was sent.
    pub sent: String,
    /// The number now.
    pub now: String,
}
