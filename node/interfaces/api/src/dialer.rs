//! The predictive dialer's live statistics and compliance report.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A campaign's predictive dialer, in the current 30-day period.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Dialer {
    /// Calls in progress without an agent.
    pub ringing: u64,
    /// Additional such calls that the abandon limit allows.
    pub surplus_allowed: u64,
    /// Agents who could take a call now.
    pub ready_agents: u64,
    /// Ended calls that a person answered.
    pub answered: u64,
    /// Of these, abandoned.
    pub abandoned: u64,
    /// The abandon rate; `null` without answered calls.
    pub abandon_percent: Option<f64>,
    /// The abandon limit.
    pub abandon_max_percent: f64,
}

/// One period or day of a compliance report. Calls count when they end, on the day they were dialled.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Compliance {
    /// The first day, in the site's time zone.
    pub first_day: String,
    /// The last day.
    pub last_day: String,
    /// Calls sent to a trunk.
    pub dialled: u64,
    /// Calls answered by a person, including abandoned ones.
    pub answered: u64,
    /// Calls that reached no agent within 2 s of the answer, including interrupted calls without an agent.
    pub abandoned: u64,
    /// The abandon rate, rounded up; `null` without answered calls.
    pub abandon_percent: Option<f64>,
    /// The abandon limit at the last call.
    pub abandon_max_percent: f64,
    /// Whether the rate is within it; `null` for a day, since the limit applies to periods.
    pub within_limit: Option<bool>,
    /// Abandoned calls whose message started within 2 s.
    pub messages: u64,
    /// Calls that rang during a node failure, or whose answer crossed the CANCEL.
    pub interrupted: u64,
    /// Detected answering machines.
    pub machines: u64,
}
