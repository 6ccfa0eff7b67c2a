//! Dates, times and durations in the site's local time.
//!
//! Nothing here reads a clock or a time zone database: the time and the UTC offsets are inputs.

use std::cmp::Ordering;

use jiff::{SignedDuration, civil};

use crate::ivr::spoken_value::parse_date;
use crate::site::local_ms;
use crate::time::TimeMs;

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const DAY_MS: i64 = 24 * HOUR_MS;

/// Day 0.
const EPOCH: civil::Date = civil::date(1970, 1, 1);

/// The evaluation time, and the site's UTC offsets.
#[derive(Clone, Copy, Debug)]
pub struct ZonedClock<'s> {
    pub now: TimeMs,
    /// The UTC offset in seconds from each of these times on; empty for UTC. [`Site::clock`](crate::site::Site::clock)
    /// supplies a site's offsets.
    pub offsets: &'s [(TimeMs, i32)],
}

/// A calendar day or a timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Date {
    /// Days since 1970-01-01; may be negative.
    Day(i32),
    Time(TimeMs),
}

impl Date {
    /// Parses a date such as `2026-12-24`, ignoring a trailing time. Announcements use the same parser.
    pub fn parse(text: &str) -> Option<Self> {
        parse_date(text.trim()).and_then(Self::from_civil)
    }

    pub fn from_civil(day: civil::Date) -> Option<Self> {
        day_number(day).map(Self::Day)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Span {
    /// Calendar months; a year is twelve.
    Months(i32),
    /// Milliseconds; a day is 24 hours.
    Ms(i64),
    /// The interval from the first date to the second; negative if the second is earlier.
    Between(Date, Date),
}

/// Duration units and their lengths.
const UNITS: [(&str, Span); 6] = [
    ("minute", Span::Ms(MINUTE_MS)),
    ("hour", Span::Ms(HOUR_MS)),
    ("day", Span::Ms(DAY_MS)),
    ("week", Span::Ms(7 * DAY_MS)),
    ("month", Span::Months(1)),
    ("year", Span::Months(12)),
];

impl Span {
    /// The length of a unit such as `day` or `days`.
    pub(super) fn from_unit(name: &str) -> Option<Self> {
        let name = name.to_ascii_lowercase();
        let singular = name.strip_suffix('s').unwrap_or(&name);
        let found = UNITS.into_iter().find(|(unit, _)| *unit == singular);
        found.map(|(_, span)| span)
    }

    /// Multiplies the span; `None` on overflow.
    pub(super) fn checked_mul(self, count: i64) -> Option<Self> {
        match self {
            Self::Months(months) => {
                let count = i32::try_from(count).ok()?;
                months.checked_mul(count).map(Self::Months)
            }
            Self::Ms(ms) => ms.checked_mul(count).map(Self::Ms),
            Self::Between(..) => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DatePart {
    Year,
    Month,
    Day,
}

impl ZonedClock<'static> {
    pub fn utc(now: TimeMs) -> Self {
        Self { now, offsets: &[] }
    }
}

impl ZonedClock<'_> {
    pub(super) fn today(&self) -> Date {
        Date::Day(self.day(Date::Time(self.now)))
    }

    /// The local day of a date, in days since 1970-01-01.
    pub(in crate::crm) fn day(&self, date: Date) -> i32 {
        match date {
            Date::Day(day) => day,
            Date::Time(time) => {
                let day = local_ms(self.offsets, time).div_euclid(DAY_MS);
                i32::try_from(day).unwrap_or(i32::MAX)
            }
        }
    }

    /// The local calendar date of a timestamp; `None` beyond the year 9999.
    pub fn calendar_day(&self, time: TimeMs) -> Option<civil::Date> {
        civil_date(self.day(Date::Time(time)))
    }

    /// The end of the local day that contains `time`. May be off by an hour on the day of a DST transition.
    pub(in crate::crm) fn end_of_day(&self, time: TimeMs) -> TimeMs {
        let elapsed = local_ms(self.offsets, time).rem_euclid(DAY_MS);
        time.plus((DAY_MS - elapsed).unsigned_abs())
    }

    /// Days from a date until today; negative for a future date.
    pub(super) fn days_since(&self, date: Date) -> i64 {
        i64::from(self.day(self.today())) - i64::from(self.day(date))
    }

    /// The year, month or day of a date; `None` if it is out of range.
    pub(super) fn part(&self, date: Date, part: DatePart) -> Option<i64> {
        let date = civil_date(self.day(date))?;
        Some(match part {
            DatePart::Year => date.year().into(),
            DatePart::Month => date.month().into(),
            DatePart::Day => date.day().into(),
        })
    }

    /// Compares two dates. A timestamp is compared with a calendar day by its local day.
    pub(super) fn compare_dates(&self, left: Date, right: Date) -> Ordering {
        match (left, right) {
            (Date::Time(left), Date::Time(right)) => left.cmp(&right),
            (Date::Day(_), _) | (_, Date::Day(_)) => self.day(left).cmp(&self.day(right)),
        }
    }

    /// Milliseconds from one date to another: whole days unless both are times.
    fn ms_between(&self, from: Date, to: Date) -> i64 {
        match (from, to) {
            (Date::Time(from), Date::Time(to)) => {
                let ms = |time: TimeMs| i64::try_from(time.0).unwrap_or(i64::MAX);
                ms(to) - ms(from)
            }
            (Date::Day(_), _) | (_, Date::Day(_)) => (i64::from(self.day(to)) - i64::from(self.day(from))) * DAY_MS,
        }
    }

    /// Compares two spans. Months vary in length, so calendar arithmetic is used where possible: a person turns 18 on
    /// their birthday, regardless of leap years.
    pub(super) fn compare_spans(&self, left: Span, right: Span) -> Ordering {
        match (left, right) {
            (Span::Months(left), Span::Months(right)) => left.cmp(&right),
            (Span::Ms(left), Span::Ms(right)) => left.cmp(&right),
            (Span::Between(from, to), Span::Between(begin, end)) => {
                self.ms_between(from, to).cmp(&self.ms_between(begin, end))
            }
            (Span::Between(from, to), Span::Ms(ms)) => self.ms_between(from, to).cmp(&ms),
            (Span::Between(from, to), Span::Months(_)) => {
                let end = self.add_span(from, right);
                end.map_or(Ordering::Less, |end| self.compare_dates(to, end))
            }
            (Span::Months(_) | Span::Ms(_), Span::Between(..)) => self.compare_spans(right, left).reverse(),
            (Span::Months(_), Span::Ms(_)) | (Span::Ms(_), Span::Months(_)) => {
                let today = self.today();
                let end = self.add_span(today, left);
                end.map_or(Ordering::Greater, |end| self.compare_spans(Span::Between(today, end), right))
            }
        }
    }

    /// Adds a span; `None` if the result is out of range. Adding months yields a calendar day, clamped to the end of
    /// the month. A calendar day moves by whole days.
    pub(super) fn add_span(&self, date: Date, by: Span) -> Option<Date> {
        match (date, by) {
            (_, Span::Between(from, to)) => self.add_span(date, Span::Ms(self.ms_between(from, to))),
            (_, Span::Months(months)) => {
                let by = jiff::Span::new().try_months(months).ok()?;
                let end = civil_date(self.day(date))?.checked_add(by).ok()?;
                day_number(end).map(Date::Day)
            }
            (Date::Day(day), Span::Ms(ms)) => {
                let days = i32::try_from(ms.div_euclid(DAY_MS)).ok()?;
                day.checked_add(days).map(Date::Day)
            }
            (Date::Time(time), Span::Ms(ms)) => {
                let end = time.0.checked_add_signed(ms)?;
                Some(Date::Time(TimeMs(end)))
            }
        }
    }

    /// Subtracts a span; `None` if the result is out of range.
    pub(super) fn sub_span(&self, date: Date, by: Span) -> Option<Date> {
        let negated = match by {
            Span::Between(from, to) => Span::Between(to, from),
            Span::Months(_) | Span::Ms(_) => by.checked_mul(-1)?,
        };
        self.add_span(date, negated)
    }

    /// Formats a date for explanations: `2026-12-24` or `2026-12-24 15:30`.
    pub(in crate::crm) fn format_date(&self, date: Date) -> String {
        let day = civil_date(self.day(date));
        let day = day.map_or_else(|| String::from("a distant day"), |day| day.to_string());
        match date {
            Date::Day(_) => day,
            Date::Time(time) => {
                let minutes = local_ms(self.offsets, time).rem_euclid(DAY_MS) / MINUTE_MS;
                format!("{day} {:02}:{:02}", minutes / 60, minutes % 60)
            }
        }
    }

    /// Formats a span in formula syntax, such as `90 days`. An interval between two dates is truncated to whole units.
    pub(super) fn format_span(&self, span: Span) -> String {
        let (count, unit) = match span {
            Span::Months(months) if months % 12 == 0 => (i64::from(months / 12), "year"),
            Span::Months(months) => (i64::from(months), "month"),
            Span::Ms(ms) => in_units(ms, |_| false),
            Span::Between(from, to) => {
                let ms = self.ms_between(from, to);
                in_units(ms, |unit_ms| ms.saturating_abs() >= 2 * unit_ms)
            }
        };
        let plural = if count == 1 { "" } else { "s" };
        format!("{count} {unit}{plural}")
    }
}

/// Converts `ms` to the largest unit that divides it or satisfies `fits`.
fn in_units(ms: i64, fits: impl Fn(i64) -> bool) -> (i64, &'static str) {
    let units = [("day", DAY_MS), ("hour", HOUR_MS)];
    let found = units.into_iter().find(|(_, unit_ms)| ms % unit_ms == 0 || fits(*unit_ms));
    let (unit, unit_ms) = found.unwrap_or(("minute", MINUTE_MS));
    (ms / unit_ms, unit)
}

/// The calendar date of a day number; `None` beyond the year 9999.
fn civil_date(day: i32) -> Option<civil::Date> {
    let hours = SignedDuration::from_hours(24 * i64::from(day));
    EPOCH.checked_add(hours).ok()
}

/// Days since 1970-01-01.
fn day_number(date: civil::Date) -> Option<i32> {
    i32::try_from(EPOCH.duration_until(date).as_hours() / 24).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(text: &str) -> Date {
        Date::parse(text).expect(text)
    }

    #[test]
    fn days_follow_site_time_zone() {
        // 17:30 UTC is 01:30 on the next day in Shanghai.
        let now = TimeMs(1_789_925_400_000);
        let shanghai = [(TimeMs(0), 8 * 3_600)];
        let local = ZonedClock { now, offsets: &shanghai };
        for (clock, today) in [(ZonedClock::utc(now), "2026-09-20"), (local, "2026-09-21")] {
            assert_eq!(clock.today(), day(today));
            assert_eq!(
                clock.days_since(day("2026-09-01")),
                clock.part(clock.today(), DatePart::Day).expect("valid date") - 1
            );
        }
        assert_eq!(local.format_date(Date::Time(now)), "2026-09-21 01:30");
        assert_eq!(local.compare_dates(Date::Time(now), day("2026-09-21")), Ordering::Equal);
    }

    #[test]
    fn months_follow_the_calendar() {
        let clock = ZonedClock::utc(TimeMs(1_789_925_400_000));
        for (from, months, to) in [
            ("2026-01-31", 1, "2026-02-28"),
            ("2024-02-29", 12, "2025-02-28"),
            ("1969-12-31", 2, "1970-02-28"),
            ("2026-03-31", -1, "2026-02-28"),
        ] {
            let end = clock.add_span(day(from), Span::Months(months));
            assert_eq!(end, Some(day(to)), "{from}");
        }
        let age = Span::Between(day("2008-09-20"), clock.today());
        let years = |years| Span::Months(12 * years);
        assert_eq!(clock.compare_spans(age, years(18)), Ordering::Equal);
        assert_eq!(clock.compare_spans(years(19), age), Ordering::Greater);
        assert_eq!(clock.compare_spans(years(1), Span::Ms(365 * DAY_MS)), Ordering::Equal);
        let one_day = Span::Between(day("2026-01-01"), day("2026-01-02"));
        let hours = Span::Ms(36 * HOUR_MS);
        assert_eq!(clock.compare_spans(one_day, hours), Ordering::Less);
        assert_eq!(clock.add_span(day("9999-12-31"), Span::Months(1)), None);
        assert_eq!(clock.add_span(Date::Time(TimeMs(5)), Span::Ms(-6)), None);
    }

    #[test]
    fn spans_are_formatted_in_the_largest_suitable_unit() {
        let clock = ZonedClock::utc(TimeMs(0));
        let (begin, hour) = (Date::Time(TimeMs(0)), |hours: u64| Date::Time(TimeMs(hours * 3_600_000 + 1)));
        for (span, text) in [
            (Span::Months(24), "2 years"),
            (Span::Months(18), "18 months"),
            (Span::Ms(DAY_MS), "1 day"),
            (Span::Ms(50 * HOUR_MS), "50 hours"),
            (Span::Between(begin, hour(50)), "2 days"),
            (Span::Between(begin, hour(30)), "30 hours"),
            (Span::Between(hour(1), begin), "-60 minutes"),
            (Span::Between(day("2026-01-01"), day("2026-01-02")), "1 day"),
        ] {
            assert_eq!(clock.format_span(span), text);
        }
    }
}
