//! Wall-clock times. Demand and shifts follow the local clock, also across DST changes.

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use strowger_formats::table::Error;
use strowger_formats::table::cell::excerpt;

pub const DAY_MIN: u16 = 1_440;

/// The output format.
pub const FORMAT: &str = "%Y-%m-%dT%H:%M";

/// Parses an ISO 8601 date or time. A time with a UTC offset is converted to `zone`, if given.
///
/// # Errors
/// The text is malformed, or its year is implausible.
pub fn parse(text: &str, zone: Option<&TimeZone>) -> Result<DateTime, Error> {
    let time = match (text.parse::<Timestamp>(), zone) {
        (Ok(instant), Some(zone)) => Some(zone.to_datetime(instant)),
        _ => text.trim_end_matches('Z').parse::<DateTime>().ok(),
    };
    time.filter(|time| (1971..3000).contains(&time.year())).ok_or_else(|| {
        Error::new(
            format!("invalid date or time \"{}\"", excerpt(text)),
            "write it like 2026-03-02 or 2026-03-02T09:00",
        )
    })
}

/// Like [`parse`], for a cell that may hold only a time of day if its row has a date.
pub(crate) fn parse_on(date: Option<&str>, text: &str, zone: Option<&TimeZone>) -> Result<DateTime, Error> {
    match (time_of_day(text), date) {
        (Some(minute), Some(date)) => Ok(at_minute(parse(date, None)?.date(), minute)),
        (Some(_), None) => Err(Error::new(format!("the time {text} has no date"), "give one in a column named date")),
        (None, Some(_)) => parse(text, zone).map_err(|error| Error::new(error.what, "write it like 09:00")),
        (None, None) => parse(text, zone),
    }
}

/// The minutes since midnight of `9:30`, `9:30 pm`, `9pm` or `24:00`.
pub(crate) fn time_of_day(text: &str) -> Option<u16> {
    let text = text.replace(char::is_whitespace, "").replace('：', ":").replace("Uhr", "");
    if matches!(text.as_str(), "24:00" | "24:00:00") {
        return Some(DAY_MIN);
    }
    let mut patterns = ["%H:%M", "%H:%M:%S", "%I:%M%p", "%I:%M:%S%p", "%I%p"].into_iter();
    patterns.find_map(|pattern| Time::strptime(pattern, &text).ok()).map(minute_of)
}

/// Minutes since midnight.
pub fn minute_of(time: Time) -> u16 {
    u16::from(time.hour().unsigned_abs()) * 60 + u16::from(time.minute().unsigned_abs())
}

pub fn at_minute(date: Date, minute: u16) -> DateTime {
    DateTime::from(date).saturating_add(SignedDuration::from_mins(minute.into()))
}

/// A later day, or an earlier one if `days` is negative.
pub fn add_days(date: Date, days: i64) -> Date {
    date.saturating_add(SignedDuration::from_hours(24 * days))
}

pub fn days_between(from: Date, to: Date) -> i64 {
    to.duration_since(from).as_hours() / 24
}
