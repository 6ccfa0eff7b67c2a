//! Targets (KPI goals with an owner), and IVR canary releases, which are rolled back if they miss a target.
//!
//! Day boundaries depend on the time zone, which the state machine does not know, so the leader runs the daily checks
//! and commits their results. Canaries are measured and rolled back by the state machine itself.

pub mod canary;
pub mod metric;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use self::metric::{Driver, Measurement, Metric, Sample};
use crate::ids::{QueueName, TenantId};
use crate::site::Site;
use crate::statistics::counted_event::CountedEvent;
use crate::statistics::counters::Formula;
use crate::time::TimeMs;

/// A `[[target]]` of the site.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetSpec {
    pub goal: Goal,
    pub owner: String,
    /// Recipients of breach notices.
    pub email: Vec<String>,
    /// The process steps that influence the metric.
    pub process: Vec<String>,
    /// The statistics that influence it.
    pub drivers: Vec<Driver>,
}

/// The settings that determine whether a target is met.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct Goal {
    pub metric: Metric,
    /// The threshold: the worst value that still meets the goal.
    pub permille: u64,
    /// Queues that are measured together; empty for all.
    pub queues: BTreeSet<QueueName>,
    /// The length of the rolling window of each daily check.
    #[default(1)]
    pub days: u32,
    /// Smaller samples are not evaluated.
    #[default(20)]
    pub min_sample: u64,
}

impl Goal {
    /// True if the goal includes this queue; `None` stands for work outside any queue.
    pub fn covers(&self, queue: Option<&QueueName>) -> bool {
        self.queues.is_empty() || queue.is_some_and(|queue| self.queues.contains(queue))
    }

    /// Whether the measurement meets the goal; `None` if the sample is too small.
    pub fn is_met(&self, measured: Measurement) -> Option<bool> {
        let value = measured.permille.filter(|_| measured.sample >= self.min_sample)?;
        Some(if self.metric.has_ceiling() { value <= self.permille } else { value >= self.permille })
    }

    /// An event's contribution to the sample.
    pub fn sample_of(&self, site: &Site, counted: &CountedEvent) -> Sample {
        match counted.queue.as_ref().filter(|queue| self.covers(Some(queue))) {
            Some(queue) => self.metric.sample_of_event(counted.event, site.sl_formula(queue)),
            None => Sample::default(),
        }
    }

    /// Formats a result, such as `CSAT 71.4% over 21 surveys, goal at least 90%`.
    pub fn describe(&self, measured: Measurement) -> String {
        let (name, unit) = match self.metric {
            Metric::ServiceLevel => ("service level", "call"),
            Metric::Abandonment => ("abandonment", "call"),
            Metric::Fcr => ("FCR", "call"),
            Metric::Csat => ("CSAT", "survey"),
            Metric::Quality => ("quality", "review"),
        };
        let bound = if self.metric.has_ceiling() { "at most" } else { "at least" };
        let (value, goal) = (percent_text(measured.permille.unwrap_or(0)), percent_text(self.permille));
        let plural = if measured.sample == 1 { "" } else { "s" };
        format!("{name} {value}% over {} {unit}{plural}, goal {bound} {goal}%", measured.sample)
    }
}

impl Site {
    /// A queue's service level formula; the default for a removed queue.
    pub fn sl_formula(&self, queue: &QueueName) -> Formula {
        self.queues.get(queue).map_or(Formula::default(), |spec| spec.sl_formula)
    }
}

/// Formats a percentage as in the site file: `80` or `2.5`.
pub fn percent_text(permille: u64) -> String {
    match permille % 10 {
        0 => (permille / 10).to_string(),
        tenths => format!("{}.{tenths}", permille / 10),
    }
}

/// One daily check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetCheck {
    /// The last day of its window, such as `2026-11-22`.
    pub day: String,
    pub from: TimeMs,
    /// Its end, exclusive.
    pub to: TimeMs,
    pub measured: Measurement,
}

/// The status of a target. Changing its goal deletes the row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetRow {
    pub tenant: TenantId,
    pub name: String,
    /// The end of the last checked day.
    pub checked_to: TimeMs,
    /// The latest check. A check whose sample is too small does not overwrite an earlier breach.
    pub check: TargetCheck,
    /// When `check` was committed, if it is a breach.
    pub breached_at: Option<TimeMs>,
    pub is_mail_due: bool,
}

/// A change to the target or canary that the command names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TargetChange {
    /// A day was checked against this goal.
    Checked(Goal, TargetCheck),
    BreachMailed,
    /// Rolls the canary back manually.
    RollBack,
    RollbackMailed,
    /// Starts the canary again with empty samples.
    Restart,
}
