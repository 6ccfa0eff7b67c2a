//! Forecasts, shifts, coverage and schedule adherence.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A call volume forecast.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Forecast {
    /// Interval length in minutes.
    pub interval_min: u16,
    /// Expected calls per interval.
    pub intervals: Vec<CallVolume>,
    /// Actual calls per day, for the last eight weeks of history.
    pub history: Vec<CallVolume>,
    /// If requested, one row per origin and then the total.
    pub backtest: Vec<Backtest>,
    /// Assumptions about the history.
    pub notes: Vec<String>,
}

/// The calls of an interval or day.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CallVolume {
    /// Local time such as `2026-03-02T09:00`, or a date.
    pub start: String,
    /// Offered calls.
    pub calls: f64,
}

/// The error of a forecast of past days, made from the history before them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Backtest {
    /// The first forecast day, or `total`.
    pub origin: String,
    /// Actual calls.
    pub calls: f64,
    /// Weighted absolute percentage error, as a fraction.
    pub wape: f64,
    /// The same for the four-week mean.
    pub baseline_wape: f64,
    /// Their ratio; `null` if the four-week mean is exact.
    pub ratio: Option<f64>,
}

/// Shifts that replace those of the same agents on the same days.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ShiftImport {
    /// Up to 20,000 entries.
    pub shifts: Vec<NewShift>,
    /// Validate without storing.
    #[serde(default)]
    pub dry_run: bool,
}

/// A shift, or an activity within one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewShift {
    /// Agent ID, name or extension.
    pub agent: String,
    /// Local time, or RFC 3339.
    pub start: String,
    /// At most 24 hours later. Equal to `start` for the activity `off`, which clears the day.
    pub end: String,
    /// Such as `lunch`; `null` or `work` for taking calls.
    pub activity: Option<String>,
    /// The line to name in errors; defaults to the position in the list.
    pub line: Option<u64>,
}

/// The result of a shift import.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ShiftsImported {
    /// Agents named.
    pub agents: usize,
    /// Agent-days replaced.
    pub agent_days: usize,
    /// Time scheduled for calls.
    pub work_ms: u64,
    /// The activities that do not count as taking calls.
    pub other_activities: Vec<String>,
    /// True if nothing was stored.
    pub dry_run: bool,
}

/// A part of a shift with one activity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Shift {
    /// Agent ID.
    pub agent: String,
    /// Local time.
    pub start: String,
    /// Local time, exclusive.
    pub end: String,
    /// `work` for taking calls.
    pub activity: String,
}

/// Scheduled agents against the forecast need.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Coverage {
    /// Half hours, by pool and time.
    pub intervals: Vec<CoverageInterval>,
    /// Each pool's parameters, or why it has no forecast.
    pub notes: Vec<String>,
}

/// One half hour of a pool of queues that share agents. Without enough history, only `scheduled` has a value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CoverageInterval {
    /// The pool.
    pub queues: Vec<String>,
    /// Local time.
    pub start: String,
    /// Forecast calls.
    pub calls: Option<f64>,
    /// Agents needed, including shrinkage.
    pub needed: Option<u32>,
    /// Mean number of agents scheduled for calls.
    pub scheduled: f64,
    /// `scheduled` minus `needed`.
    pub surplus: Option<f64>,
    /// Expected service level with the scheduled agents.
    pub sl_permille: Option<u64>,
}

/// An agent's schedule adherence over a period, and at present.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Adherence {
    /// Agent ID.
    pub agent: String,
    /// Display name.
    pub name: Option<String>,
    /// Time scheduled for calls in the period, up to now.
    pub scheduled_ms: u64,
    /// The part of it that was worked.
    pub adherent_ms: u64,
    /// All time worked in the period, scheduled or not.
    pub worked_ms: u64,
    /// `adherent_ms` in thousandths of `scheduled_ms`.
    pub adherence_permille: Option<u64>,
    /// The current agent state.
    pub state: String,
    /// The activity scheduled now; `work` for taking calls.
    pub activity: Option<String>,
    /// Now: `adherent`, `absent`, `unavailable`, `unscheduled` or `off`.
    pub status: String,
    /// Since when the agent is `absent` or `unavailable`.
    pub since_at: Option<Timestamp>,
}
