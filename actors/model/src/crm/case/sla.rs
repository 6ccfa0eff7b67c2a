//! SLA durations in minutes, hours or days, measured in wall-clock time or business hours.

use std::fmt;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::crm::formula::{Date, ZonedClock};
use crate::limits;
use crate::pbx::business_hours::OpenTimes;
use crate::time::TimeMs;

/// How many weeks beyond the precomputed business hours are searched for a deadline.
const LOOKAHEAD_WEEKS: u64 = 104;

named_enum! {
    /// The unit of an SLA duration.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "TermUnit")]
    pub enum SlaUnit {
        /// Sixty seconds.
        Minute = "minute",
        /// Sixty minutes.
        Hour = "hour",
        /// A calendar day, or a business day if business hours apply.
        Day = "day",
    }
}

impl SlaUnit {
    fn ms(self) -> u64 {
        match self {
            Self::Minute => 60_000,
            Self::Hour => 3_600_000,
            Self::Day => limits::DAY_MS,
        }
    }
}

/// A human-readable duration, such as `2 days`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Term")]
pub struct SlaDuration {
    /// The number of units; at least one.
    pub count: u32,
    pub unit: SlaUnit,
}

impl fmt::Display for SlaDuration {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.count == 1 { "" } else { "s" };
        write!(out, "{} {}{plural}", self.count, self.unit.as_str())
    }
}

impl SlaDuration {
    pub const fn days(count: u32) -> Self {
        let unit = SlaUnit::Day;
        Self { count, unit }
    }

    pub const fn hours(count: u32) -> Self {
        let unit = SlaUnit::Hour;
        Self { count, unit }
    }

    /// Parses a duration such as `30 minutes`, `4 hours` or `1 day`; `None` if it is malformed or exceeds
    /// [`limits::CASE_SLA_MAX_MS`].
    pub fn parse(text: &str) -> Option<Self> {
        let (count, unit_name) = text.trim().split_once(' ')?;
        let unit_name = unit_name.trim_start();
        let unit_name = unit_name.strip_suffix('s').unwrap_or(unit_name);
        let unit = SlaUnit::from_name(unit_name)?;
        let count = count.parse::<u32>().ok().filter(|count| *count > 0)?;
        let duration = Self { count, unit };
        (duration.as_ms() <= limits::CASE_SLA_MAX_MS).then_some(duration)
    }

    pub fn as_ms(self) -> u64 {
        u64::from(self.count) * self.unit.ms()
    }

    /// The deadline of an SLA that starts at `from`. With business hours, minutes and hours elapse only while open, and
    /// `2 days` ends at closing time on the second business day after `from`. Falls back to wall-clock time if the
    /// hours are almost never open.
    pub fn deadline(self, from: TimeMs, open: Option<&OpenTimes>, clock: &ZonedClock<'_>) -> TimeMs {
        let wall_clock = from.plus(self.as_ms());
        let Some(open) = open else {
            return wall_clock;
        };
        let end = match self.unit {
            SlaUnit::Day => self.business_day_deadline(from, open, clock),
            SlaUnit::Minute | SlaUnit::Hour => self.business_time_deadline(from, open),
        };
        end.unwrap_or(wall_clock)
    }

    fn business_time_deadline(self, from: TimeMs, open: &OpenTimes) -> Option<TimeMs> {
        let mut remaining = self.as_ms();
        for (opens, closes) in open.spans(from, LOOKAHEAD_WEEKS) {
            let start = opens.max(from);
            let length = closes.since(start);
            if remaining <= length {
                return Some(start.plus(remaining));
            }
            remaining -= length;
        }
        None
    }

    fn business_day_deadline(self, from: TimeMs, open: &OpenTimes, clock: &ZonedClock<'_>) -> Option<TimeMs> {
        let today = clock.day(Date::Time(from));
        // The last day that was counted, and when it closes.
        let mut last = (today, from);
        let mut days = 0;
        for (opens, closes) in open.spans(from, LOOKAHEAD_WEEKS) {
            // A span may cross midnight, so split it by day.
            let mut start = opens.max(from);
            while start < closes {
                let day = clock.day(Date::Time(start));
                let end = clock.end_of_day(start).min(closes);
                if day > today {
                    if day != last.0 {
                        if days == self.count {
                            return Some(last.1);
                        }
                        days += 1;
                    }
                    last = (day, end);
                }
                start = end;
            }
        }
        (days == self.count).then_some(last.1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::HoursName;
    use crate::pbx::business_hours::WEEK_MS;

    const HOUR: u64 = 3_600_000;

    /// Open from 09:00 to 17:00 on the first five days of each week, counted from 1970-01-01.
    fn office() -> OpenTimes {
        let days = 0..5;
        let open = days.map(|day| {
            let midnight = day * limits::DAY_MS;
            (TimeMs(midnight + 9 * HOUR), TimeMs(midnight + 17 * HOUR))
        });
        OpenTimes { name: HoursName::from("office"), until: TimeMs(WEEK_MS), open: open.collect() }
    }

    #[test]
    fn parses_human_readable_durations() {
        for (text, expected) in
            [("2 days", "2 days"), ("1 day", "1 day"), (" 90  minutes ", "90 minutes"), ("1 hours", "1 hour")]
        {
            let duration = SlaDuration::parse(text).unwrap_or_else(|| panic!("{text} should parse"));
            assert_eq!(duration.to_string(), expected);
        }
        for text in ["", "2", "days", "0 days", "-1 day", "2 months", "9999 days"] {
            assert_eq!(SlaDuration::parse(text), None, "{text}");
        }
    }

    #[test]
    fn deadline_counts_only_business_hours() {
        let (open, clock) = (office(), ZonedClock::utc(TimeMs(0)));
        let at = |day: u64, hour: u64| TimeMs(day * limits::DAY_MS + hour * HOUR);
        for (text, from, expected) in [
            ("4 hours", at(0, 10), at(0, 14)),
            ("4 hours", at(0, 15), at(1, 11)),
            ("4 hours", at(0, 3), at(0, 13)),
            ("4 hours", at(4, 16), at(7, 12)),
            ("1 day", at(0, 10), at(1, 17)),
            ("2 days", at(4, 10), at(8, 17)),
            ("2 days", at(5, 10), at(8, 17)),
            ("10 days", at(700, 10), at(714, 17)),
        ] {
            let duration = SlaDuration::parse(text).expect("valid duration");
            let end = duration.deadline(from, Some(&open), &clock);
            assert_eq!(end, expected, "{text} from {from}");
        }
    }

    #[test]
    fn round_the_clock_business_days_end_at_midnight() {
        let midnight = |day: u64| TimeMs(day * limits::DAY_MS);
        let open = OpenTimes {
            // Open around the clock on the first five days of each week.
            open: vec![(midnight(0), midnight(5))],
            ..office()
        };
        let clock = ZonedClock::utc(TimeMs(0));
        for (days, from, expected) in [(1, 0, 2), (2, 4, 9), (6, 0, 9)] {
            let end = SlaDuration::days(days).deadline(midnight(from).plus(HOUR), Some(&open), &clock);
            assert_eq!(end, midnight(expected), "{days} days from day {from}");
        }
    }

    #[test]
    fn never_open_hours_fall_back_to_wall_clock() {
        let clock = ZonedClock::utc(TimeMs(0));
        let closed = OpenTimes { open: Vec::new(), ..office() };
        for duration in [SlaDuration::days(2), SlaDuration::hours(3)] {
            let expected = TimeMs(duration.as_ms());
            assert_eq!(duration.deadline(TimeMs(0), Some(&closed), &clock), expected);
            assert_eq!(duration.deadline(TimeMs(0), None, &clock), expected);
        }
    }
}
