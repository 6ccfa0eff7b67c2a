//! Reporting periods: whole days in the tenant's time zone, named as people name them.

use jiff::civil::{Date, ISOWeekDate, Weekday};
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp};
use strowger_core::time::TimeMs;

/// The accepted forms, for error messages.
pub const FORMS: &str = "today, yesterday, this-week, last-week, this-month, last-month, this-year, last-year, \
    7d, 2026-11-22, 2026-W47, 2026-11 or 2026-11-01..2026-11-15";

/// The start and the exclusive end of a period in one of the [`FORMS`]. Weeks start on Monday, `7d` includes
/// today, and a range includes both ends.
pub fn parse(text: &str, now: TimeMs, zone: &TimeZone) -> Option<(TimeMs, TimeMs)> {
    let now = Timestamp::from_millisecond(i64::try_from(now.0).ok()?).ok()?;
    let today = now.to_zoned(zone.clone()).date();
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    let (first, last) = (days(first, today)?.0, days(last, today)?.1);
    let start = |day: Date| {
        let ms = day
            .to_zoned(zone.clone())
            .ok()?
            .timestamp()
            .as_millisecond();
        u64::try_from(ms).ok().map(TimeMs)
    };
    (first <= last).then_some((start(first)?, start(last.tomorrow().ok()?)?))
}

/// The first and last day of a period.
fn days(text: &str, today: Date) -> Option<(Date, Date)> {
    let shift = |day: Date, by: i64| day.checked_add(Span::new().try_days(by).ok()?).ok();
    let week = |day: Date| {
        let monday = shift(day, -i64::from(day.weekday().to_monday_zero_offset()))?;
        Some((monday, shift(monday, 6)?))
    };
    let single = |day: Date| Some((day, day));
    let month = |day: Date| Some((day.first_of_month(), day.last_of_month()));
    let year = |day: Date| Some((day.first_of_year(), day.last_of_year()));
    let text = text.trim().to_lowercase().replace([' ', '_'], "-");
    match text.as_str() {
        "today" => single(today),
        "yesterday" => single(shift(today, -1)?),
        "tomorrow" => single(shift(today, 1)?),
        "next-week" => week(shift(today, 7)?),
        "next-month" => month(shift(today.last_of_month(), 1)?),
        "this-week" => week(today),
        "last-week" => week(shift(today, -7)?),
        "this-month" => month(today),
        "last-month" => month(shift(today.first_of_month(), -1)?),
        "this-year" => year(today),
        "last-year" => year(shift(today.first_of_year(), -1)?),
        text => {
            if let Some(count) = text.strip_suffix('d') {
                return Some((
                    shift(today, 1 - i64::from(count.parse::<u16>().ok()?))?,
                    today,
                ));
            }
            if let Some((year, number)) = text.split_once("-w") {
                let monday =
                    ISOWeekDate::new(year.parse().ok()?, number.parse().ok()?, Weekday::Monday);
                return week(monday.ok()?.date());
            }
            match text.len() {
                7 => month(format!("{text}-01").parse().ok()?),
                10 => single(text.parse().ok()?),
                _ => None,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{format_time, parse_time};

    #[test]
    fn periods_are_local_calendar_days() {
        let zone = TimeZone::get("Europe/Berlin").expect("known");
        // The Monday after daylight saving time began; still Sunday in UTC.
        let now = parse_time("2026-03-30 00:30", &zone).expect("a time");
        for (text, wanted) in [
            ("today", ["2026-03-30", "2026-03-31"]),
            ("Yesterday", ["2026-03-29", "2026-03-30"]),
            ("this-week", ["2026-03-30", "2026-04-06"]),
            ("last week", ["2026-03-23", "2026-03-30"]),
            ("last-month", ["2026-02-01", "2026-03-01"]),
            ("last-year", ["2025-01-01", "2026-01-01"]),
            ("7d", ["2026-03-24", "2026-03-31"]),
            ("2026-W01", ["2025-12-29", "2026-01-05"]),
            ("2026-01..2026-02-10", ["2026-01-01", "2026-02-11"]),
        ] {
            let (from, to) = parse(text, now, &zone).expect(text);
            let local = [from, to].map(|at| format_time(at, &zone, "%Y-%m-%d %H:%M"));
            assert_eq!(local, wanted.map(|day| format!("{day} 00:00")), "{text}");
        }
        for text in [
            "",
            "0d",
            "2026-02-30",
            "2026-W54",
            "today..yesterday",
            "1900-01",
            "昨天",
        ] {
            assert_eq!(parse(text, now, &zone), None, "{text}");
        }
    }
}
