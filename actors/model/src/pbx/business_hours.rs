//! Business hours: open intervals in UTC, precomputed before they reach the log, and manual overrides.
//!
//! This module has no time zone logic, and a week has a fixed length. Beyond the precomputed horizon, the last week
//! repeats.

use serde::{Deserialize, Serialize};

use crate::ids::{Extension, HoursName, TenantId};
use crate::limits;
use crate::time::TimeMs;

pub const WEEK_MS: u64 = 7 * 24 * 3_600_000;

/// Minutes per day, and so the end of a span that lasts until midnight.
pub const DAY_MIN: u16 = 24 * 60;

/// A span of a day in local time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Span {
    /// Start, in minutes since midnight.
    pub from: u16,
    /// Exclusive end; greater than `from` and at most [`DAY_MIN`].
    pub to: u16,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Day {
    pub year: i16,
    /// 1-based month.
    pub month: i8,
    /// 1-based day of the month.
    pub day: i8,
}

/// Business hours as configured in the site. The state machine never reads this schedule, only the [`OpenTimes`]
/// precomputed from it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoursSpec {
    /// IANA time zone name.
    pub timezone: String,
    /// Sorted, disjoint spans for each weekday, Monday first.
    pub week: [Vec<Span>; 7],
    /// Dates that replace the weekday's spans, usually with none (closed).
    pub holidays: std::collections::BTreeMap<Day, Vec<Span>>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub night: NightModeSpec,
}

/// The feature code that overrides business hours.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NightModeSpec {
    /// The code, which is also the number of its BLF key; empty = none.
    pub code: String,
    /// The extensions that may dial it.
    pub extensions: std::collections::BTreeSet<Extension>,
    /// Night mode stays on across scheduled opening and closing times.
    pub is_sticky: bool,
}

/// The precomputed open intervals of a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenTimes {
    pub name: HoursName,
    /// The horizon up to which intervals are precomputed.
    pub until: TimeMs,
    /// Sorted, disjoint `(open, close)` intervals.
    pub open: Vec<(TimeMs, TimeMs)>,
}

/// A temporary manual override of the schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Override {
    pub open: bool,
    /// The schedule applies again from this time.
    pub until: TimeMs,
}

/// The replicated state of a business hours schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoursRow {
    pub tenant: TenantId,
    pub times: OpenTimes,
    /// The latest override; ignored once it has expired.
    #[serde(rename = "spoken")]
    pub manual_override: Option<Override>,
    /// Whether the hours were open at the last check. Callbacks follow this flag.
    #[serde(rename = "noted")]
    pub was_open: bool,
    #[serde(rename = "look_at")]
    pub check_at: TimeMs,
    /// Cumulative closed time.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub closed: ClosedTime,
}

/// A running total of the time spent closed. It cannot be derived from [`OpenTimes`], which holds neither past days nor
/// overrides.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClosedTime {
    /// The sum of the completed closures.
    pub completed_ms: u64,
    /// The start of the current closure, if any.
    pub since: Option<TimeMs>,
}

impl ClosedTime {
    /// The total, including the current closure.
    pub fn total_at(self, now: TimeMs) -> u64 {
        self.completed_ms + self.since.map_or(0, |since| now.since(since))
    }
}

impl HoursRow {
    pub fn active_override(&self, now: TimeMs) -> Option<Override> {
        self.manual_override.filter(|manual_override| now < manual_override.until)
    }

    pub fn is_open(&self, now: TimeMs) -> bool {
        match self.active_override(now) {
            Some(manual_override) => manual_override.open,
            None => self.times.is_open(now),
        }
    }

    /// The earliest open time at or after `at`, if known.
    pub fn next_open_at(&self, at: TimeMs) -> Option<TimeMs> {
        if self.is_open(at) {
            return Some(at);
        }
        let at = self.active_override(at).map_or(at, |manual_override| manual_override.until);
        let (opens, _) = self.times.spans(at, 2).next()?;
        Some(opens.max(at))
    }

    /// The next transition between open and closed, if known.
    pub fn next_change(&self, now: TimeMs) -> Option<TimeMs> {
        let open = self.is_open(now);
        let override_end = self.active_override(now).map(|override_end| override_end.until);
        let boundaries = self.times.open.iter().flat_map(|(from, to)| [*from, *to]);
        let known = boundaries.filter(|at| *at < self.times.until);
        let mut times: Vec<TimeMs> = known.chain(override_end).filter(|at| *at > now).collect();
        times.sort_unstable();
        times.into_iter().find(|at| self.is_open(*at) != open)
    }

    /// When to re-evaluate: at the next known transition, or else at the horizon.
    pub fn next_check_at(&self, now: TimeMs) -> TimeMs {
        let horizon = Some(self.times.until).filter(|until| *until > now);
        let next = self.next_change(now).or(horizon);
        next.unwrap_or_else(|| now.plus(limits::HOURS_POLL_MS))
    }
}

impl OpenTimes {
    /// The open intervals from `from` on, in order. Beyond the horizon, the last week repeats `weeks` times.
    pub fn spans(&self, from: TimeMs, weeks: u64) -> impl Iterator<Item = (TimeMs, TimeMs)> + '_ {
        let until = self.until;
        let started = self.open.iter().filter(move |(opens, _)| *opens < until);
        let known = started.map(move |(opens, closes)| (*opens, (*closes).min(until)));
        let last_week = until.before(WEEK_MS);
        let last_week_spans = known.clone().filter(move |(_, closes)| *closes > last_week);
        let first = from.since(until) / WEEK_MS;
        let projected = (first..first.saturating_add(weeks)).flat_map(move |week| {
            let shift = week.saturating_add(1).saturating_mul(WEEK_MS);
            let moved = last_week_spans.clone();
            moved.map(move |(opens, closes)| (opens.max(last_week).plus(shift), closes.plus(shift)))
        });
        known.chain(projected).filter(move |(_, closes)| *closes > from)
    }

    /// True if open at `now`. Beyond the horizon, the last week repeats.
    pub fn is_open(&self, now: TimeMs) -> bool {
        let beyond = now.0.saturating_sub(self.until.0);
        let weeks = if now < self.until { 0 } else { beyond / WEEK_MS + 1 };
        let at = TimeMs(now.0.saturating_sub(weeks.saturating_mul(WEEK_MS)));
        // Index just past the last interval that has started.
        let started = self.open.partition_point(|(from, _)| *from <= at);
        let last = started.checked_sub(1).and_then(|last| self.open.get(last));
        last.is_some_and(|(_, to)| at < *to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times(open: &[(u64, u64)], until: u64) -> OpenTimes {
        OpenTimes {
            name: HoursName::from("office"),
            until: TimeMs(until),
            open: open.iter().map(|(from, to)| (TimeMs(*from), TimeMs(*to))).collect(),
        }
    }

    #[test]
    fn next_opening_follows_schedule_and_override() {
        let row = |manual_override| HoursRow {
            tenant: TenantId::from("t"),
            times: times(&[(100, 200), (300, 400)], 2 * WEEK_MS),
            manual_override,
            was_open: false,
            check_at: TimeMs(0),
            closed: ClosedTime::default(),
        };
        for (at, expected) in [(50, 100), (150, 150), (200, 300)] {
            assert_eq!(row(None).next_open_at(TimeMs(at)), Some(TimeMs(expected)));
        }
        let closed = Override { open: false, until: TimeMs(350) };
        let opens = row(Some(closed)).next_open_at(TimeMs(120));
        assert_eq!(opens, Some(TimeMs(350)));
    }

    #[test]
    fn intervals_are_half_open() {
        let times = times(&[(100, 200), (300, 400)], 2 * WEEK_MS);
        let table = [
            (0, false),
            (99, false),
            (100, true),
            (199, true),
            (200, false),
            (299, false),
            (300, true),
            (399, true),
            (400, false),
        ];
        for (at, open) in table {
            assert_eq!(times.is_open(TimeMs(at)), open, "at {at}");
        }
    }

    #[test]
    fn last_week_repeats_beyond_the_horizon() {
        let until = 2 * WEEK_MS;
        let times = times(&[(WEEK_MS + 100, WEEK_MS + 200)], until);
        for weeks in 0..4 {
            let base = WEEK_MS * (1 + weeks);
            assert!(times.is_open(TimeMs(base + 100)), "after {weeks} weeks");
            assert!(!times.is_open(TimeMs(base + 99)), "after {weeks} weeks");
            assert!(!times.is_open(TimeMs(base + 200)), "after {weeks} weeks");
        }
        assert!(!times.is_open(TimeMs(100)), "earlier weeks are unaffected");
    }

    #[test]
    fn next_change_accounts_for_overrides() {
        let mut row = HoursRow {
            tenant: TenantId::from("acme"),
            times: times(&[(100, 200), (300, 400)], WEEK_MS),
            manual_override: None,
            was_open: false,
            check_at: TimeMs(0),
            closed: ClosedTime::default(),
        };
        assert_eq!(row.next_check_at(TimeMs(0)), TimeMs(100));
        assert_eq!(row.next_check_at(TimeMs(400)), TimeMs(WEEK_MS));
        let late = TimeMs(WEEK_MS);
        assert_eq!(row.next_check_at(late), late.plus(limits::HOURS_POLL_MS));
        assert_eq!(row.next_change(TimeMs(0)), Some(TimeMs(100)));
        assert_eq!(row.next_change(TimeMs(100)), Some(TimeMs(200)));
        assert_eq!(row.next_change(TimeMs(400)), None);
        let force = |open, until| Some(Override { open, until: TimeMs(until) });
        row.manual_override = force(false, 150);
        assert!(!row.is_open(TimeMs(120)));
        assert_eq!(row.next_change(TimeMs(0)), Some(TimeMs(150)));
        row.manual_override = force(false, 250);
        assert_eq!(row.next_change(TimeMs(0)), Some(TimeMs(300)));
        row.manual_override = force(true, 350);
        assert_eq!(row.next_change(TimeMs(0)), Some(TimeMs(400)));
        assert!(row.is_open(TimeMs(250)) && row.is_open(TimeMs(350)));
        assert_eq!(row.next_change(TimeMs(350)), Some(TimeMs(400)));
    }
}
