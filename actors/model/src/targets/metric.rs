//! The metrics that can have a target, and the statistics that drive them.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::statistics::counters::{Formula, StatsCounters, StatsEvent, permille};

named_enum! {
    /// The metric that a target measures.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Metric {
        /// By each queue's own formula and threshold.
        #[default]
        ServiceLevel = "service_level",
        /// Abandoned calls as a proportion of offered calls.
        Abandonment = "abandonment",
        /// First-call resolution.
        Fcr = "fcr",
        /// Satisfied callers as a proportion of those surveyed.
        Csat = "csat",
        /// The mean score of reviews.
        Quality = "quality",
    }
}

impl Metric {
    /// True if the goal is a maximum rather than a minimum.
    pub fn has_ceiling(self) -> bool {
        self == Self::Abandonment
    }

    /// The sample from a queue's counters, with `offered` calls. Quality reviews are counted elsewhere.
    pub fn sample(self, counters: &StatsCounters, formula: Formula, offered: u64) -> Sample {
        let (misses, size) = match self {
            Self::ServiceLevel => {
                let (part, whole) = counters.service_level_fraction(formula, offered);
                (whole.saturating_sub(part), whole)
            }
            Self::Abandonment => (counters.abandoned, offered),
            Self::Fcr => (counters.repeat_calls, counters.answered),
            Self::Csat => (counters.surveys.saturating_sub(counters.satisfied), counters.surveys),
            Self::Quality => (0, 0),
        };
        Sample { misses, size }
    }

    /// One event's contribution to a sample. A caller is counted on leaving the queue.
    pub fn sample_of_event(self, event: StatsEvent, formula: Formula) -> Sample {
        let mut counters = StatsCounters::default();
        counters.record(event);
        self.sample(&counters, formula, counters.departures())
    }

    pub fn measure(self, Sample { misses, size }: Sample) -> Measurement {
        let part = if self.has_ceiling() { misses } else { size.saturating_sub(misses) };
        Measurement { permille: permille(part, size), sample: size }
    }
}

/// Calls or surveys that a metric is computed from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// The items that count against the target.
    pub misses: u64,
    /// The denominator.
    pub size: u64,
}

impl Sample {
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self { misses: self.misses + other.misses, size: self.size + other.size }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measurement {
    /// `None` for an empty sample.
    pub permille: Option<u64>,
    /// The number of calls, surveys or reviews.
    pub sample: u64,
}

/// A statistic that is shown beside a target to explain it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Driver {
    Offered,
    /// Average speed of answer.
    Asa,
    /// Average handle time.
    Aht,
    /// Offers that agents missed.
    Missed,
    Transfers,
    Overflowed,
}

impl Driver {
    pub const ALL: [Self; 6] = [Self::Offered, Self::Asa, Self::Aht, Self::Missed, Self::Transfers, Self::Overflowed];

    /// The value in the site file.
    pub fn as_str(self) -> &'static str {
        self.field().trim_end_matches("_ms")
    }

    /// Its field in the statistics API.
    pub fn field(self) -> &'static str {
        match self {
            Self::Offered => "offered",
            Self::Asa => "asa_ms",
            Self::Aht => "aht_ms",
            Self::Missed => "missed",
            Self::Transfers => "transfers",
            Self::Overflowed => "overflowed",
        }
    }

    /// Its value; `None` for a mean without calls.
    pub fn value(self, counters: &StatsCounters) -> Option<u64> {
        match self {
            Self::Offered => Some(counters.entered),
            Self::Asa => counters.mean_wait_ms(),
            Self::Aht => counters.aht_ms(),
            Self::Missed => Some(counters.missed),
            Self::Transfers => Some(counters.transfers),
            Self::Overflowed => Some(counters.overflowed),
        }
    }
}
