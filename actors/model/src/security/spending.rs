//! Outbound spending limits per extension, client and trunk.
//!
//! A trunk leg gets a [`BillRow`] if any of its payers has such limits. The first minute is reserved before the call is
//! dialled, and each further minute before it starts. Reservations never exceed a limit, so concurrent calls cannot
//! overrun it together.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::call::reconcile::Audio;
use crate::call::{CallRow, Cause, LegRow};
use crate::collections::push_bounded;
use crate::ids::{CallId, ClientName, Extension, LegId, TenantId, TrunkName};
use crate::limits;
use crate::site::Periods;
use crate::time::TimeMs;

pub const MINUTE_MS: u64 = 60_000;

/// Minutes per hour. Calls are bucketed by the minute in which they started.
const MINUTES_PER_HOUR: u64 = 60;

/// An extension, client or trunk whose limits apply to an outbound call.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Payer {
    /// The extension that dialled, forwarded or transferred the call.
    Extension(Extension),
    /// The client on whose behalf the call is made.
    Client(ClientName),
    Trunk(TrunkName),
}

impl fmt::Display for Payer {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Extension(name) => write!(out, "extension:{name}"),
            Self::Client(name) => write!(out, "client:{name}"),
            Self::Trunk(name) => write!(out, "trunk:{name}"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid value `{0}`: use extension:NUMBER, client:NAME or trunk:NAME")]
pub struct ParsePayerError(pub String);

impl FromStr for Payer {
    type Err = ParsePayerError;

    /// Parses the `Display` format; a bare name is an extension.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.split_once(':') {
            None => Ok(Self::Extension(text.into())),
            Some(("extension", name)) => Ok(Self::Extension(name.into())),
            Some(("client", name)) => Ok(Self::Client(name.into())),
            Some(("trunk", name)) => Ok(Self::Trunk(name.into())),
            Some(_) => Err(ParsePayerError(text.to_owned())),
        }
    }
}

named_enum! {
    /// The limits that can reject or end an outbound call. Each is named after its site key.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Limit {
        /// Concurrent calls.
        Calls = "calls_out",
        /// Calls started in the last hour.
        CallsPerHour = "calls_per_hour",
        MinutesPerDay = "minutes_per_day",
        MinutesPerMonth = "minutes_per_month",
        CostPerDay = "cost_per_day",
        CostPerMonth = "cost_per_month",
        /// The destination is barred.
        Numbers = "countries",
        /// Outbound calls are barred at this time.
        Hours = "hours_out",
        /// A cost limit applies, but the destination has no rate.
        Price = "rate",
    }
}

impl Limit {
    /// The numeric limits, in display order.
    pub const COUNTED: [Self; 6] = [
        Self::Calls,
        Self::CallsPerHour,
        Self::MinutesPerDay,
        Self::MinutesPerMonth,
        Self::CostPerDay,
        Self::CostPerMonth,
    ];

    pub fn description(self) -> &'static str {
        match self {
            Self::Calls => "has as many calls outside at once as it may",
            Self::CallsPerHour => "has begun as many calls outside within an hour as it may",
            Self::MinutesPerDay => "has no minute left today",
            Self::MinutesPerMonth => "has no minute left this month",
            Self::CostPerDay => "has no money left today",
            Self::CostPerMonth => "has no money left this month",
            Self::Numbers => "may not call this number: it is abroad, at a premium, or closed by the site",
            Self::Hours => "may not call outside at this time",
            Self::Price => "has limited money, and no [[rate]] says what this number costs",
        }
    }

    /// True for a limit that a simple misdial can hit. It raises an alarm only if it is hit repeatedly.
    pub fn is_likely_misdial(self) -> bool {
        matches!(self, Self::Numbers | Self::Hours | Self::Price)
    }

    /// The cause with which the call is refused.
    pub fn cause(self) -> Cause {
        match self {
            Self::Numbers => Cause::NUMBER_BARRED,
            Self::Hours => Cause::HOURS_BARRED,
            Self::Calls
            | Self::CallsPerHour
            | Self::MinutesPerDay
            | Self::MinutesPerMonth
            | Self::CostPerDay
            | Self::CostPerMonth
            | Self::Price => Cause::LIMIT,
        }
    }
}

impl Cause {
    /// The extension, client or trunk has exhausted a spending limit (Q.850: requested facility not subscribed).
    pub const LIMIT: Self = Self::new(403, 50);
    /// The destination is barred for the caller (Q.850: outgoing calls barred).
    pub const NUMBER_BARRED: Self = Self::new(403, 52);
    /// Outbound calls are barred at this time (Q.850: bearer capability not presently available).
    pub const HOURS_BARRED: Self = Self::new(403, 58);
    /// A connected call ends because its next minute cannot be reserved.
    pub const BUDGET_EXHAUSTED: Self = Self::new(200, 50);
}

/// Minutes and cost in one day or month.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Spent")]
pub struct PeriodSpend {
    /// The day or month, numbered as in [`Periods`].
    pub period: u32,
    /// Minutes, including reserved ones.
    pub minutes: u64,
    /// In millionths of the tenant's currency.
    pub cost: u64,
}

impl PeriodSpend {
    /// The spend in `period`; zero if this value is for another period.
    pub fn in_period(self, period: u32) -> Self {
        if self.period == period { self } else { Self { period, ..Self::default() } }
    }

    fn add(&mut self, period: u32, minutes: u64, price: u64) {
        *self = self.in_period(period);
        self.minutes = self.minutes.saturating_add(minutes);
        self.cost = self.cost.saturating_add(price.saturating_mul(minutes));
    }

    /// Reverts an addition to `period`, unless a new period has started since.
    fn refund(&mut self, period: u32, minutes: u64, price: u64) {
        if self.period == period {
            self.minutes = self.minutes.saturating_sub(minutes);
            self.cost = self.cost.saturating_sub(price.saturating_mul(minutes));
        }
    }
}

/// A call that was rejected or ended by a limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LimitHit {
    pub at: TimeMs,
    pub call: CallId,
    /// The external number.
    pub to: String,
    pub limit: Limit,
    /// True if the call was cut off after it had been answered.
    #[serde(rename = "has_ended")]
    pub was_cut_off: bool,
}

/// The outbound calls, minutes and cost of an extension, client or trunk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpendingRow {
    pub tenant: TenantId,
    pub payer: Payer,
    /// Active calls.
    pub calls: u32,
    /// Recent call starts as `(minute since 1970, count)`, oldest first.
    #[serde(rename = "begun")]
    pub recent_starts: Vec<(u64, u32)>,
    /// The last day with a call.
    pub day: PeriodSpend,
    /// The last month with a call.
    pub month: PeriodSpend,
    /// The latest limit hits, oldest first; at most [`limits::LIMIT_HITS`].
    pub hits: Vec<LimitHit>,
}

impl SpendingRow {
    pub fn new(tenant: TenantId, payer: Payer) -> Self {
        Self {
            tenant,
            payer,
            calls: 0,
            recent_starts: Vec::new(),
            day: PeriodSpend::default(),
            month: PeriodSpend::default(),
            hits: Vec::new(),
        }
    }

    /// Calls started in the last hour. The oldest minute counts in full, so that no sliding one-hour window exceeds the
    /// limit.
    pub fn calls_last_hour(&self, now: TimeMs) -> u32 {
        let minute = now.0 / MINUTE_MS;
        let recent = self.recent_starts.iter();
        let recent = recent.filter(|(at, _)| at.saturating_add(MINUTES_PER_HOUR) >= minute);
        recent.map(|(_, count)| *count).sum()
    }

    pub fn count_call(&mut self, now: TimeMs) {
        let minute = now.0 / MINUTE_MS;
        self.calls = self.calls.saturating_add(1);
        self.recent_starts.retain(|(at, _)| at.saturating_add(MINUTES_PER_HOUR) >= minute);
        match self.recent_starts.last_mut() {
            Some((at, count)) if *at == minute => *count = count.saturating_add(1),
            _ => self.recent_starts.push((minute, 1)),
        }
    }

    /// Removes a call that started at `at` from the hourly count. Used when the call is rerouted, since it is counted
    /// again on its new route.
    pub fn decrement_calls(&mut self, at: TimeMs) {
        let minute = at.0 / MINUTE_MS;
        let bucket = self.recent_starts.iter_mut().find(|(started, _)| *started == minute);
        if let Some((_, count)) = bucket {
            *count = count.saturating_sub(1);
        }
    }

    /// Charges or reserves minutes.
    pub fn spend(&mut self, at: Periods, minutes: u64, price: u64) {
        self.day.add(at.day, minutes, price);
        self.month.add(at.month, minutes, price);
    }

    /// Refunds unused minutes that were reserved in the periods `at`.
    pub fn refund(&mut self, at: Periods, minutes: u64, price: u64) {
        self.day.refund(at.day, minutes, price);
        self.month.refund(at.month, minutes, price);
    }

    pub fn record_hit(&mut self, hit: LimitHit) {
        push_bounded(&mut self.hits, limits::LIMIT_HITS, hit);
    }

    /// The limit hits of the last hour that warrant an alarm. Empty if they look like a few misdials.
    pub fn alarming_hits(&self, now: TimeMs) -> Vec<&LimitHit> {
        let recent = self.hits.iter();
        let recent = recent.filter(|hit| now.since(hit.at) < limits::USAGE_WINDOW_MS);
        let recent: Vec<&LimitHit> = recent.collect();
        let is_below_threshold = u32::try_from(recent.len()).unwrap_or(u32::MAX) < limits::ANOMALY_REJECTIONS;
        if is_below_threshold && recent.iter().all(|hit| hit.limit.is_likely_misdial()) {
            return Vec::new();
        }
        recent
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BillRow {
    pub leg: LegId,
    /// The call in which it began.
    pub call: CallId,
    pub tenant: TenantId,
    /// The payers that have limits.
    pub payers: Vec<Payer>,
    /// The external number.
    pub to: String,
    /// The price of a minute, in millionths of the tenant's currency.
    pub price: u64,
    #[serde(rename = "begun_at")]
    pub started_at: TimeMs,
    /// The answer time, from which minutes are billed.
    #[serde(rename = "since")]
    pub answered_at: Option<TimeMs>,
    /// Minutes reserved so far.
    pub minutes: u64,
    /// Time of the latest reservation.
    pub reserved_at: TimeMs,
    /// The current minute is the last.
    pub is_last: bool,
}

impl BillRow {
    pub fn payer_keys(&self) -> impl Iterator<Item = (TenantId, Payer)> {
        let payers = self.payers.iter().cloned();
        payers.map(move |payer| (self.tenant.clone(), payer))
    }

    /// When the reserved minutes run out; `None` before the answer.
    pub fn paid_until(&self) -> Option<TimeMs> {
        let minutes = self.minutes.saturating_mul(MINUTE_MS);
        self.answered_at.map(|answered_at| answered_at.plus(minutes))
    }

    /// The billable minutes started by `at`.
    pub fn minutes_by(&self, at: TimeMs) -> u64 {
        let talk_ms = self.answered_at.map(|answered_at| at.since(answered_at));
        talk_ms.map_or(0, |ms| ms.div_ceil(MINUTE_MS).max(1))
    }
}

impl CallRow {
    /// True while a warning tone replaces `audio`, because the call was denied another minute.
    pub(crate) fn plays_last_minute_tone(&self, audio: &Audio) -> bool {
        let is_connected = matches!(audio, Audio::Bridge(_) | Audio::Mix(_));
        let last = self.warned_leg.and_then(|last| self.leg(last));
        is_connected && last.is_some_and(LegRow::is_live)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payer_display_and_parse_round_trip() {
        for text in ["extension:1001", "client:acme", "trunk:telco"] {
            let payer: Payer = text.parse().expect(text);
            assert_eq!(payer.to_string(), text);
        }
        assert_eq!("1001".parse(), Ok(Payer::Extension("1001".into())));
        assert!("queue:main".parse::<Payer>().is_err());
    }

    #[test]
    fn each_403_reason_has_a_distinct_q850_cause() {
        let mut causes = vec![
            Cause::LIMIT,
            Cause::NUMBER_BARRED,
            Cause::HOURS_BARRED,
            Cause::OUTBOUND_CALL_LIMIT,
            Cause::CALL_LIMIT,
            Cause::QUEUED_CALL_LIMIT,
            Cause::NOT_SECURE,
            Cause::FORBIDDEN,
        ];
        let count = causes.len();
        causes.sort_by_key(|cause| cause.q850);
        causes.dedup();
        assert_eq!(causes.len(), count, "{causes:?}");
    }

    #[test]
    fn hourly_limit_holds_in_every_sliding_window() {
        let mut row = SpendingRow::new("t".into(), Payer::Trunk("telco".into()));
        let mut started = Vec::new();
        for s in 0..20_000_u64 {
            let now = TimeMs(1_790_000_000_000 + s * 1_000);
            if row.calls_last_hour(now) < 7 {
                row.count_call(now);
                started.push(now);
            }
        }
        for window in started.windows(8) {
            assert!(window[7].since(window[0]) >= 3_600_000, "{window:?}");
        }
        assert!(started.len() >= 35, "{}", started.len());
        assert!(row.recent_starts.len() <= 61);
    }

    #[test]
    fn refund_applies_only_to_its_own_period() {
        let mut row = SpendingRow::new("t".into(), Payer::Trunk("telco".into()));
        let at = |day| Periods { day, month: 1 };
        row.spend(at(1), 1, 30);
        row.spend(at(2), 1, 30);
        row.refund(at(1), 1, 30);
        assert_eq!((row.day.minutes, row.day.cost), (1, 30), "day 2 is unaffected");
        assert_eq!(row.month.minutes, 1);
    }

    #[test]
    fn misdials_raise_an_alarm_only_when_repeated() {
        let mut row = SpendingRow::new("t".into(), Payer::Extension("1001".into()));
        let hit = |limit| LimitHit { at: TimeMs(1_000), call: CallId(1), to: String::new(), limit, was_cut_off: false };
        for _ in 1..limits::ANOMALY_REJECTIONS {
            row.record_hit(hit(Limit::Numbers));
            assert!(row.alarming_hits(TimeMs(2_000)).is_empty());
        }
        row.record_hit(hit(Limit::Numbers));
        assert!(!row.alarming_hits(TimeMs(2_000)).is_empty());
        assert!(row.alarming_hits(TimeMs(1_000 + limits::USAGE_WINDOW_MS)).is_empty());
        row.hits = vec![hit(Limit::MinutesPerDay)];
        assert_eq!(row.alarming_hits(TimeMs(2_000)).len(), 1);
    }
}
