//! Durations, and conversions between the site's wall clock and milliseconds since 1970.

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use crate::limits;

pub const MINUTE: u64 = 60_000;
pub const HOUR: u64 = 60 * MINUTE;
pub const DAY: u64 = 24 * HOUR;

/// Parses `90`, `90s`, `1m30s`, `1:30` or `0:01:30` into milliseconds.
pub fn parse_seconds(text: &str) -> Result<u64, &'static str> {
    parse_duration(text, 1_000.0)
}

/// Like [`parse_seconds`], with a bare number in units of `unit_ms`.
pub fn parse_duration(text: &str, unit_ms: f64) -> Result<u64, &'static str> {
    let with_unit = || {
        let hours = if text.matches(':').count() == 1 { "0:" } else { "" };
        let parsed = format!("{hours}{text}").parse::<SignedDuration>().ok()?;
        Some(parsed.as_millis_f64())
    };
    let ms = text.parse::<f64>().ok().map(|number| number * unit_ms).or_else(with_unit);
    let ms = ms.filter(|ms| (0.0..=limits::DURATION_MS as f64).contains(ms));
    ms.map(|ms| ms.round() as u64).ok_or("use a duration from 0 to 24 hours, such as 90s or 3m")
}

/// The site's wall clock.
pub struct Clock(pub TimeZone);

impl Clock {
    /// `None` outside the years 1971 to 2999.
    pub fn instant(&self, local: DateTime) -> Option<u64> {
        let at = self.0.to_timestamp(local).ok().filter(|_| (1971..3000).contains(&local.year()))?;
        u64::try_from(at.as_millisecond()).ok()
    }

    pub fn local(&self, at: u64) -> DateTime {
        let at = Timestamp::from_millisecond(i64::try_from(at).unwrap_or(i64::MAX));
        self.0.to_datetime(at.unwrap_or(Timestamp::MAX))
    }

    /// An ISO 8601 date and time, with or without an offset, or a time of day on `day`.
    pub fn parse(&self, text: &str, day: Date) -> Option<u64> {
        if !text.contains(':') {
            return None;
        }
        if let Ok(at) = text.parse::<Timestamp>() {
            return self.instant(self.0.to_datetime(at)).and(u64::try_from(at.as_millisecond()).ok());
        }
        let time_of_day = || {
            let mut patterns = ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S %p", "%I:%M %p"].into_iter();
            patterns.find_map(|pattern| Time::strptime(pattern, text).ok()).map(|time| day.to_datetime(time))
        };
        self.instant(text.parse::<DateTime>().ok().or_else(time_of_day)?)
    }

    pub fn format(&self, at: u64) -> String {
        self.local(at).strftime("%Y-%m-%d %H:%M").to_string()
    }

    /// The starts of the report's intervals: quarter-hours, hours or days, by the length of the period.
    pub fn intervals(&self, start: u64, end: u64) -> Vec<u64> {
        let quarter_hours = (start - start % (15 * MINUTE)..end).step_by(15 * MINUTE as usize);
        let mut starts: Vec<u64> = quarter_hours.collect();
        if end - start > 7 * DAY {
            starts.dedup_by_key(|at| self.local(*at).date());
        } else if end - start > DAY + HOUR {
            starts.dedup_by_key(|at| self.local(*at).hour());
        }
        starts
    }
}
