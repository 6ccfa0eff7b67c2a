//! Call statistics per queue and agent.
//!
//! [`StatsCounters`] holds every counter as an integer. Events are counted only through [`StatsCounters::record`],
//! simultaneously in the live counters and in those of the event's 15-minute interval, so historical and live
//! statistics agree exactly. Counters are additive: a team, tenant, hour or month is a sum.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::acd::estimator::WaitEstimator;
use crate::conversation::Medium;
use crate::ids::{AgentId, ClientName, QueueName, TenantId};
use crate::keys::{append, terminated, trailing_u64};
use crate::time::TimeMs;

/// The interval length, in ms. Every time zone in use is offset from UTC by a multiple of 15 minutes, so local hours,
/// days and months are sums of intervals.
pub const STATS_INTERVAL_MS: u64 = 900_000;

/// The upper bound of the first wait bucket, in ms; see [`wait_bucket_bound_ms`].
const FIRST_BOUND_MS: u64 = 100;
/// Multipliers, in permille, that divide each power of two into four logarithmically spaced buckets.
const STEPS: [u64; 4] = [1_000, 1_189, 1_414, 1_682];
/// The number of wait histogram buckets; the last holds everything above 93 minutes.
pub const WAIT_BUCKETS: u8 = 64;

/// The start of the 15-minute interval that contains `at`.
pub fn interval_start(at: TimeMs) -> TimeMs {
    TimeMs(at.0 - at.0 % STATS_INTERVAL_MS)
}

/// The upper bound of a bucket in ms, with four buckets per doubling. The last bucket is unbounded.
pub fn wait_bucket_bound_ms(bucket: u8) -> Option<u64> {
    let step = STEPS.get(usize::from(bucket % 4)).copied().unwrap_or(1_000);
    (bucket < WAIT_BUCKETS - 1).then(|| ((FIRST_BOUND_MS * step) << (bucket / 4)) / 1_000)
}

/// The histogram bucket of a wait.
pub fn wait_bucket(wait_ms: u64) -> u8 {
    (0..WAIT_BUCKETS - 1)
        .find(|bucket| wait_bucket_bound_ms(*bucket).is_some_and(|bound| wait_ms <= bound))
        .unwrap_or(WAIT_BUCKETS - 1)
}

named_enum! {
    /// How the service level is computed. T is the queue's target.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Formula {
        /// Answered within T / answered.
        A = "SL-A",
        /// Answered or abandoned within T / answered or abandoned.
        B = "SL-B",
        /// Answered within T / offered, excluding short abandons and callers who are still waiting within T.
        #[default]
        C = "SL-C",
        /// Answered within T / offered, excluding callers who are still waiting within T.
        D = "SL-D",
    }
}

/// The queue or agent that was counted.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Subject {
    Queue(QueueName),
    Agent(AgentId),
    /// A customer tier with its own answer-time target.
    Tier(String),
    /// The IVR menu or flow that a call reached first, such as `menu:main`.
    Ivr(String),
    /// A client's outbound and IVR calls, and its outcomes outside its queues. The rest is counted in its queues.
    Client(ClientName),
    ChannelQueue(Medium, QueueName),
    ChannelAgent(Medium, AgentId),
    /// The [per-client counters](super::per_client) of a queue or of its channel.
    #[serde(rename = "QueueShare")]
    PerClient(String),
}

impl Subject {
    /// Its kind, as the API names it.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Queue(_) => "queue",
            Self::Agent(_) => "agent",
            Self::Tier(_) => "tier",
            Self::Ivr(_) => "ivr",
            Self::Client(_) => "client",
            Self::PerClient(_) => "queue_share",
            Self::ChannelQueue(medium, _) => medium.subject_kinds().0,
            Self::ChannelAgent(medium, _) => medium.subject_kinds().1,
        }
    }

    /// The queue whose calls or conversations it counts.
    pub fn counted_queue(&self) -> Option<&QueueName> {
        let (Self::Queue(queue) | Self::ChannelQueue(_, queue)) = self else {
            return None;
        };
        Some(queue)
    }

    /// Its name in the site file.
    pub fn name(&self) -> &str {
        match self {
            Self::Queue(queue) | Self::ChannelQueue(_, queue) => queue.as_str(),
            Self::Agent(agent) | Self::ChannelAgent(_, agent) => agent.as_str(),
            Self::Tier(name) | Self::Ivr(name) | Self::PerClient(name) => name,
            Self::Client(client) => client.as_str(),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.kind(), self.name())
    }
}

impl fmt::Debug for Subject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, out)
    }
}

/// An event that is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Fact")]
pub enum StatsEvent {
    Entered,
    /// The agent's answer is committed.
    Answered {
        /// Wait from entering the queue.
        wait_ms: u64,
        /// Within the queue's target.
        in_target: bool,
    },
    /// The caller left before an answer.
    Abandoned {
        /// Within the queue's target.
        in_target: bool,
        /// A short abandon, which does not count against the service level.
        short: bool,
    },
    /// An overflow rule routed the caller elsewhere.
    Overflowed,
    /// The caller left with a callback.
    CallbackTaken,
    /// A node failure dropped the waiting caller.
    NodeLost,
    Offered,
    /// An offer was not answered.
    Missed,
    /// An agent's transfer was answered or accepted by a queue.
    Transferred,
    /// An answered call has ended.
    #[serde(rename = "Talked")]
    TalkTime {
        /// Talk time, excluding hold.
        talk_ms: u64,
        hold_ms: u64,
    },
    /// A waiting caller asked for the advert.
    #[serde(rename = "Advert")]
    AdvertRequested,
    /// An agent answered a caller whose wait had been estimated.
    #[serde(rename = "Expected")]
    WaitEstimate {
        /// The actual wait.
        waited_ms: u64,
        /// The error of the estimate.
        #[serde(rename = "off_ms")]
        error_ms: u64,
    },
    /// The caller completed a post-call survey.
    Surveyed {
        satisfied: bool,
    },
    /// A previously answered caller re-entered the queue within
    /// [`limits::FCR_WINDOW_MS`](crate::limits::FCR_WINDOW_MS).
    #[serde(rename = "CalledAgain")]
    RepeatCall,
    /// A call arrived after hours. It belongs to no queue or agent.
    #[serde(rename = "Closed")]
    AfterHours,
    /// An agent's ring time, in ms.
    #[serde(rename = "Rang")]
    RingTime(u64),
    /// An agent's wrap-up time, in ms.
    #[serde(rename = "Wrapped")]
    WrapUpTime(u64),
    /// A period during which an agent was logged in.
    #[serde(rename = "Staffed")]
    StaffedTime {
        ms: u64,
        /// In an unproductive pause throughout.
        paused: bool,
        /// On a call or in wrap-up throughout.
        busy: bool,
    },
    Outbound {
        /// The called party answered.
        connected: bool,
        /// The agent's talk time, including hold.
        talk_ms: u64,
    },
    #[serde(rename = "OutboundWrapped")]
    OutboundWrapUpTime(u64),
    /// A call that started in the IVR has ended.
    Ivr {
        /// It ended as self-service.
        contained: bool,
    },
}

/// The counters of one subject over a period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Tally")]
pub struct StatsCounters {
    pub entered: u64,
    /// Agent's answer committed.
    pub answered: u64,
    /// Of these, within the queue's target.
    pub answered_in_target: u64,
    /// Caller left before an answer.
    pub abandoned: u64,
    /// Of these, within the queue's target.
    pub abandoned_in_target: u64,
    /// Of these, short abandons, which do not count against the service level.
    pub short_abandoned: u64,
    /// Routed elsewhere by an overflow rule.
    pub overflowed: u64,
    pub callback_taken: u64,
    /// Dropped by a node failure while waiting.
    pub node_lost: u64,
    pub offers: u64,
    /// Of these, not answered.
    pub missed: u64,
    /// Successful transfers by agents.
    pub transfers: u64,
    /// Sum of the waits of answered calls, ms.
    pub answered_wait_ms: u64,
    /// Longest wait of an answered call, ms.
    pub wait_max_ms: u64,
    /// The wait histogram of answered calls; empty buckets are omitted.
    pub waits: BTreeMap<u8, u64>,
    /// The talk time of ended calls, excluding hold, in ms.
    pub talk_ms: u64,
    /// The hold time of ended calls, in ms.
    pub hold_ms: u64,
    /// The time of completed wrap-ups, in ms.
    pub wrap_ms: u64,
    /// The ring time of ended offers, in ms.
    pub ring_ms: u64,
    /// Adverts played on request.
    pub adverts: u64,
    /// Answered callers whose wait had been estimated.
    #[serde(rename = "foretold")]
    pub estimated: u64,
    /// The sum of their actual waits, in ms.
    #[serde(rename = "foretold_wait_ms")]
    pub estimated_wait_ms: u64,
    /// The sum of the estimation errors, in ms.
    #[serde(rename = "foretold_off_ms")]
    pub estimate_error_ms: u64,
    /// Logged-in time, in ms.
    pub staffed_ms: u64,
    /// Of this, paused unproductively, ms.
    pub paused_ms: u64,
    /// Of this, ringing, talking, holding or in wrap-up, ms.
    pub busy_ms: u64,
    /// Completed post-call surveys.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub surveys: u64,
    /// Of these, satisfied.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub satisfied: u64,
    /// Answered callers who called the same queue again.
    #[serde(rename = "called_again", default, skip_serializing_if = "crate::encoding::is_default")]
    pub repeat_calls: u64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub messages_in: u64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub messages_out: u64,
    /// Parts that a provider has accepted, such as SMS segments.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub message_parts: u64,
    /// Conversations that were closed while an agent had them.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub handled: u64,
    /// Conversations that got their first reply.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub first_responses: u64,
    /// The sum of their first response times.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub first_response_ms: u64,
    /// Outbound calls placed by agents.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outbound: u64,
    /// Of these, answered.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outbound_connected: u64,
    /// Their talk time, including hold.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outbound_talk_ms: u64,
    /// Their wrap-up time.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outbound_wrap_ms: u64,
    /// Calls that started in the IVR.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub ivr_calls: u64,
    /// Of these, ended as self-service.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub self_service: u64,
    /// Pause time by reason, ms, including productive pauses.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pauses: BTreeMap<String, u64>,
}

impl StatsCounters {
    pub fn record(&mut self, event: StatsEvent) {
        match event {
            StatsEvent::Entered => self.entered += 1,
            StatsEvent::Answered { wait_ms, in_target } => {
                self.answered += 1;
                self.answered_in_target += u64::from(in_target);
                self.answered_wait_ms = self.answered_wait_ms.saturating_add(wait_ms);
                self.wait_max_ms = self.wait_max_ms.max(wait_ms);
                *self.waits.entry(wait_bucket(wait_ms)).or_default() += 1;
            }
            StatsEvent::Abandoned { in_target, short } => {
                self.abandoned += 1;
                self.abandoned_in_target += u64::from(in_target);
                self.short_abandoned += u64::from(short);
            }
            StatsEvent::Overflowed => self.overflowed += 1,
            StatsEvent::CallbackTaken => self.callback_taken += 1,
            StatsEvent::NodeLost => self.node_lost += 1,
            StatsEvent::Offered => self.offers += 1,
            StatsEvent::Missed => self.missed += 1,
            StatsEvent::Transferred => self.transfers += 1,
            StatsEvent::TalkTime { talk_ms, hold_ms } => {
                self.talk_ms = self.talk_ms.saturating_add(talk_ms);
                self.hold_ms = self.hold_ms.saturating_add(hold_ms);
            }
            StatsEvent::Outbound { connected, talk_ms } => {
                self.outbound += 1;
                self.outbound_connected += u64::from(connected);
                self.outbound_talk_ms = self.outbound_talk_ms.saturating_add(talk_ms);
            }
            StatsEvent::OutboundWrapUpTime(ms) => {
                self.outbound_wrap_ms = self.outbound_wrap_ms.saturating_add(ms);
            }
            StatsEvent::Ivr { contained } => {
                self.ivr_calls += 1;
                self.self_service += u64::from(contained);
            }
            StatsEvent::AdvertRequested => self.adverts += 1,
            StatsEvent::WaitEstimate { waited_ms, error_ms } => {
                self.estimated += 1;
                self.estimated_wait_ms = self.estimated_wait_ms.saturating_add(waited_ms);
                self.estimate_error_ms = self.estimate_error_ms.saturating_add(error_ms);
            }
            StatsEvent::Surveyed { satisfied } => {
                self.surveys += 1;
                self.satisfied += u64::from(satisfied);
            }
            StatsEvent::RepeatCall => self.repeat_calls += 1,
            // Not a queue or agent statistic.
            StatsEvent::AfterHours => {}
            StatsEvent::RingTime(ms) => self.ring_ms = self.ring_ms.saturating_add(ms),
            StatsEvent::WrapUpTime(ms) => self.wrap_ms = self.wrap_ms.saturating_add(ms),
            StatsEvent::StaffedTime { ms, paused, busy } => {
                self.staffed_ms = self.staffed_ms.saturating_add(ms);
                self.paused_ms = self.paused_ms.saturating_add(if paused { ms } else { 0 });
                self.busy_ms = self.busy_ms.saturating_add(if busy { ms } else { 0 });
            }
        }
    }

    pub fn add(&mut self, other: &Self) {
        self.combine_counters(other, u64::saturating_add);
        for (reason, ms) in &other.pauses {
            self.record_pause(reason, *ms);
        }
        self.wait_max_ms = self.wait_max_ms.max(other.wait_max_ms);
        for (bucket, count) in &other.waits {
            let sum = self.waits.entry(*bucket).or_default();
            *sum = sum.saturating_add(*count);
        }
    }

    /// Subtracts `other`, whose counts must be included in `self`. If `other` contains the longest wait, the new
    /// maximum is estimated from the histogram.
    pub fn subtract(&mut self, other: &Self) {
        self.combine_counters(other, u64::saturating_sub);
        let reduce = |value: &mut u64, by: Option<&u64>| {
            *value = value.saturating_sub(by.copied().unwrap_or(0));
            *value > 0
        };
        self.pauses.retain(|reason, ms| reduce(ms, other.pauses.get(reason)));
        self.waits.retain(|bucket, count| reduce(count, other.waits.get(bucket)));
        if self.wait_max_ms <= other.wait_max_ms {
            let bound = self.waits.keys().next_back().map_or(Some(0), |bucket| wait_bucket_bound_ms(*bucket));
            self.wait_max_ms = self.wait_max_ms.min(bound.unwrap_or(u64::MAX));
        }
    }

    fn combine_counters(&mut self, other: &Self, operator: impl Fn(u64, u64) -> u64) {
        macro_rules! combine {
            ($($field:ident)*) => {{
                // Exhaustive, so that a new field cannot be forgotten.
                let Self { $($field,)* wait_max_ms: _, waits: _, pauses: _ } = other;
                $(self.$field = operator(self.$field, *$field);)*
            }};
        }
        combine! {
            entered answered answered_in_target abandoned abandoned_in_target short_abandoned
            overflowed callback_taken node_lost offers missed transfers answered_wait_ms talk_ms
            hold_ms wrap_ms ring_ms adverts estimated estimated_wait_ms estimate_error_ms staffed_ms
            messages_in messages_out message_parts handled first_responses first_response_ms
            paused_ms busy_ms surveys satisfied repeat_calls outbound outbound_connected
            outbound_talk_ms outbound_wrap_ms ivr_calls self_service
        }
    }

    pub fn record_pause(&mut self, reason: &str, ms: u64) {
        let sum = self.pauses.entry(reason.to_owned()).or_default();
        *sum = sum.saturating_add(ms);
    }

    /// The part of an agent's counters that no queue counts. Adding it to the queue counters gives the tenant's totals
    /// without double counting.
    pub fn outside_queues(&self) -> Self {
        Self {
            outbound: self.outbound,
            outbound_connected: self.outbound_connected,
            outbound_talk_ms: self.outbound_talk_ms,
            outbound_wrap_ms: self.outbound_wrap_ms,
            pauses: self.pauses.clone(),
            staffed_ms: self.staffed_ms,
            paused_ms: self.paused_ms,
            busy_ms: self.busy_ms,
            ..Self::default()
        }
    }

    /// Callers who have left the queue, for any reason.
    pub fn departures(&self) -> u64 {
        self.answered + self.abandoned + self.overflowed + self.callback_taken + self.node_lost
    }

    /// The service level in permille; `None` without calls. `offered` includes waiting callers who are already past the
    /// target. An interval may answer callers who entered in an earlier one, so the result is capped at 1,000.
    pub fn service_level(&self, formula: Formula, offered: u64) -> Option<u64> {
        let (part, whole) = self.service_level_fraction(formula, offered);
        permille(part, whole)
    }

    /// The numerator and denominator of the service level.
    pub fn service_level_fraction(&self, formula: Formula, offered: u64) -> (u64, u64) {
        match formula {
            Formula::A => (self.answered_in_target, self.answered),
            Formula::B => (self.answered_in_target + self.abandoned_in_target, self.answered + self.abandoned),
            Formula::C => (self.answered_in_target, offered.saturating_sub(self.short_abandoned)),
            Formula::D => (self.answered_in_target, offered),
        }
    }

    /// Mean wait of answered calls (ASA), ms.
    pub fn mean_wait_ms(&self) -> Option<u64> {
        self.answered_wait_ms.checked_div(self.answered)
    }

    /// The 90th percentile wait of answered calls, in ms: its bucket's bound, capped at the longest wait.
    pub fn wait_p90_ms(&self) -> Option<u64> {
        let total: u64 = self.waits.values().sum();
        let rank = total.saturating_mul(9).div_ceil(10);
        let mut cumulative = 0;
        for (bucket, count) in &self.waits {
            cumulative += count;
            if cumulative >= rank {
                let bound = wait_bucket_bound_ms(*bucket).unwrap_or(u64::MAX);
                return Some(bound.min(self.wait_max_ms));
            }
        }
        None
    }

    /// The average handling time (AHT) of answered calls: talk, hold and wrap-up.
    pub fn aht_ms(&self) -> Option<u64> {
        self.handling_ms().checked_div(self.answered)
    }

    /// Talk, hold and wrap-up of inbound calls, ms.
    pub fn handling_ms(&self) -> u64 {
        self.talk_ms.saturating_add(self.hold_ms).saturating_add(self.wrap_ms)
    }

    /// Busy time as a proportion of unpaused logged-in time, in permille.
    pub fn occupancy(&self) -> Option<u64> {
        permille(self.busy_ms, self.staffed_ms.saturating_sub(self.paused_ms))
    }

    /// First-call resolution in permille: answered callers who did not call the same queue again. An interval may count
    /// a repeat of a call answered in an earlier one.
    pub fn resolution_rate(&self) -> Option<u64> {
        permille(self.answered.saturating_sub(self.repeat_calls), self.answered)
    }

    /// Satisfied callers as a proportion of those surveyed (CSAT), in permille.
    pub fn satisfaction_rate(&self) -> Option<u64> {
        permille(self.satisfied, self.surveys)
    }

    /// Missed offers as a proportion of all offers, in permille.
    pub fn missed_rate(&self) -> Option<u64> {
        permille(self.missed, self.offers)
    }
}

/// `part / whole` in permille, rounded to nearest and capped at 1,000; `None` if `whole` is zero.
pub fn permille(part: u64, whole: u64) -> Option<u64> {
    let doubled = part.saturating_mul(2_000).saturating_add(whole);
    let ratio = doubled.checked_div(whole.saturating_mul(2))?;
    Some(ratio.min(1_000))
}

/// The stored live statistics of a subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "FigureRow")]
pub struct StatsRow {
    pub tenant: TenantId,
    pub subject: Subject,
    /// Everything counted since the cluster was created.
    #[serde(rename = "tally")]
    pub counters: StatsCounters,
    /// The queue's wait estimator; `None` for agents.
    #[serde(rename = "pace")]
    pub wait_estimator: Option<WaitEstimator>,
    /// Counts subtracted from `counters` as spam or duplicates. Metrics add them back, since a counter must be
    /// monotonic.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub retracted: Option<Box<StatsCounters>>,
    /// A queue's totals at the last reset of its AMI counters.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub at_reset: Option<QueueTotals>,
}

/// The counters of a queue that AMI shows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueTotals {
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub answered: u64,
    /// Of these, within the service level target.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub answered_in_target: u64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub abandoned: u64,
    /// Of these, within the service level target.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub abandoned_in_target: u64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub answered_wait_ms: u64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub talk_ms: u64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hold_ms: u64,
}

impl QueueTotals {
    /// The counts accumulated since `start`.
    pub fn between(start: &Self, end: &StatsCounters) -> Self {
        Self {
            answered: end.answered.saturating_sub(start.answered),
            answered_in_target: end.answered_in_target.saturating_sub(start.answered_in_target),
            abandoned: end.abandoned.saturating_sub(start.abandoned),
            abandoned_in_target: end.abandoned_in_target.saturating_sub(start.abandoned_in_target),
            answered_wait_ms: end.answered_wait_ms.saturating_sub(start.answered_wait_ms),
            talk_ms: end.talk_ms.saturating_sub(start.talk_ms),
            hold_ms: end.hold_ms.saturating_sub(start.hold_ms),
        }
    }
}

impl StatsRow {
    pub fn new(tenant: TenantId, subject: Subject) -> Self {
        Self {
            tenant,
            subject,
            counters: StatsCounters::default(),
            wait_estimator: None,
            retracted: None,
            at_reset: None,
        }
    }
}

pub fn stats_key(tenant: &TenantId, subject: &Subject) -> Vec<u8> {
    terminated(&[tenant.as_str(), subject.kind(), subject.name()])
}

/// The key of a subject's counters for one 15-minute interval, identified by its start time.
pub fn interval_key(tenant: &TenantId, subject: &Subject, interval: TimeMs) -> Vec<u8> {
    append(stats_key(tenant, subject), interval.0.to_be_bytes())
}

pub fn interval_start_from_key(key: &[u8]) -> Option<TimeMs> {
    trailing_u64(key).map(TimeMs)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counters_of(events: &[StatsEvent]) -> StatsCounters {
        let mut counters = StatsCounters::default();
        events.iter().for_each(|event| counters.record(*event));
        counters
    }

    fn answered(wait_ms: u64) -> [StatsEvent; 2] {
        let in_target = wait_ms <= 20_000;
        [StatsEvent::Entered, StatsEvent::Answered { wait_ms, in_target }]
    }

    fn abandoned(wait_ms: u64) -> [StatsEvent; 2] {
        let (in_target, short) = (wait_ms <= 20_000, wait_ms < 5_000);
        [StatsEvent::Entered, StatsEvent::Abandoned { in_target, short }]
    }

    #[test]
    fn service_level_formulas_match_worked_examples() {
        // Waits of answered calls, waits of abandoned ones, still waiting; A, B, C, D.
        type Row = (&'static [u64], &'static [u64], u64, [Option<u64>; 4]);
        let table: [Row; 7] = [
            (&[], &[], 0, [None; 4]),
            (&[], &[], 3, [None, None, Some(0), Some(0)]),
            (&[20_000], &[], 0, [Some(1_000); 4]),
            (&[20_001], &[], 0, [Some(0); 4]),
            // A short abandon does not change A and C, raises B, and lowers D.
            (&[1_000, 30_000], &[4_999], 0, [Some(500), Some(667), Some(500), Some(333)]),
            (&[1_000, 30_000], &[5_000], 0, [Some(500), Some(667), Some(333), Some(333)]),
            // Callers who still wait count in C and D only.
            (&[1_000], &[25_000], 2, [Some(1_000), Some(500), Some(250), Some(250)]),
        ];
        for (answered_waits, abandoned_waits, waiting, expected) in table {
            let events = answered_waits.iter().flat_map(|wait| answered(*wait));
            let abandoned_events = abandoned_waits.iter().flat_map(|wait| abandoned(*wait));
            let events: Vec<StatsEvent> = events.chain(abandoned_events).collect();
            let counters = counters_of(&events);
            let offered = counters.departures() + waiting;
            let levels = Formula::ALL.map(|formula| counters.service_level(formula, offered));
            assert_eq!(levels, expected, "{answered_waits:?} {abandoned_waits:?} {waiting}");
        }
    }

    #[test]
    fn means_and_ratios_match_worked_examples() {
        let mut events: Vec<StatsEvent> = [2_000, 4_000, 9_000].iter().flat_map(|w| answered(*w)).collect();
        events.extend([
            StatsEvent::Offered,
            StatsEvent::Offered,
            StatsEvent::Offered,
            StatsEvent::Offered,
            StatsEvent::Missed,
            StatsEvent::TalkTime { talk_ms: 100_000, hold_ms: 20_000 },
            StatsEvent::WrapUpTime(30_000),
            StatsEvent::RingTime(7_000),
            StatsEvent::StaffedTime { ms: 300_000, paused: false, busy: true },
            StatsEvent::StaffedTime { ms: 300_000, paused: false, busy: false },
            StatsEvent::StaffedTime { ms: 400_000, paused: true, busy: false },
        ]);
        let counters = counters_of(&events);
        assert_eq!(counters.mean_wait_ms(), Some(5_000));
        assert_eq!(counters.aht_ms(), Some(50_000));
        assert_eq!(counters.occupancy(), Some(500));
        assert_eq!(counters.missed_rate(), Some(250));
        assert_eq!(counters.wait_p90_ms(), Some(9_000));
        let empty = StatsCounters::default();
        assert_eq!(
            [
                empty.mean_wait_ms(),
                empty.aht_ms(),
                empty.occupancy(),
                empty.missed_rate(),
                empty.wait_p90_ms(),
                empty.resolution_rate(),
            ],
            [None; 6]
        );
    }

    #[test]
    fn wait_buckets_ascend_and_include_their_bound() {
        let bounds: Vec<u64> = (0..WAIT_BUCKETS).filter_map(wait_bucket_bound_ms).collect();
        assert_eq!(bounds.len(), usize::from(WAIT_BUCKETS) - 1);
        assert!(bounds.windows(2).all(|pair| pair[0] < pair[1]), "{bounds:?}");
        for (bucket, bound) in (0u8..).zip(&bounds) {
            assert_eq!(wait_bucket(*bound), bucket);
            assert_eq!(wait_bucket(bound + 1), bucket + 1);
        }
        assert_eq!(wait_bucket(0), 0);
        assert_eq!(wait_bucket(u64::MAX), WAIT_BUCKETS - 1);
    }

    #[test]
    fn wait_p90_is_within_one_bucket_of_exact() {
        let waits: Vec<u64> = (1..=1_000).map(|n| n * 37).collect();
        let events: Vec<StatsEvent> = waits.iter().flat_map(|wait| answered(*wait)).collect();
        let (first, second) = events.split_at(777);
        let mut sum = counters_of(first);
        sum.add(&counters_of(second));
        assert_eq!(sum, counters_of(&events), "tallies are additive");
        let p90 = sum.wait_p90_ms().unwrap_or(0);
        let exact = 900 * 37;
        assert!(p90 >= exact && p90 <= exact * 12 / 10, "{p90} for {exact}");
    }

    #[test]
    fn interval_key_is_subject_prefix_plus_start_time() {
        let tenant = TenantId::from("t");
        let queue = Subject::Queue(QueueName::from("main"));
        let interval = interval_start(TimeMs(1_790_000_123_456));
        assert_eq!(interval.0 % STATS_INTERVAL_MS, 0);
        let key = interval_key(&tenant, &queue, interval);
        assert!(key.starts_with(&stats_key(&tenant, &queue)));
        assert_eq!(interval_start_from_key(&key), Some(interval));
        let longer = Subject::Queue(QueueName::from("mainly"));
        assert!(!stats_key(&tenant, &longer).starts_with(&stats_key(&tenant, &queue)));
    }
}
