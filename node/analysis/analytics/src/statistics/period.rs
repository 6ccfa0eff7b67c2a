//! Parses reporting periods such as `last-week` into whole days in the tenant's time zone.

use jiff::civil::Date;
use jiff::tz::TimeZone;
use strowger_model::time::TimeMs;
pub use strowger_planning::period::FORMS;

/// The start and the exclusive end of a period in one of the [`FORMS`].
pub fn parse(text: &str, now: TimeMs, zone: &TimeZone) -> Option<(TimeMs, TimeMs)> {
    let now = now.timestamp()?;
    let today = now.to_zoned_datetime(zone.clone()).date();
    let (first, end) = strowger_planning::period::parse(text, today)?;
    let start = |day: Date| {
        let ms = day.to_zoned_datetime(zone.clone()).ok()?.timestamp().as_millisecond();
        u64::try_from(ms).ok().map(TimeMs)
    };
    Some((start(first)?, start(end)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statistics::{format_time, parse_time};

    #[test]
    fn periods_are_local_calendar_days() {
        let zone = TimeZone::get("Europe/Berlin").expect("known");
        // The Monday after daylight saving time began; still Sunday in UTC.
        let now = parse_time("2026-03-30 00:30", &zone).expect("a time");
        for (text, expected) in [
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
            assert_eq!(local, expected.map(|day| format!("{day} 00:00")), "{text}");
        }
        for text in ["", "0d", "2026-02-30", "2026-W54", "today..yesterday", "1900-01", "昨天"] {
            assert_eq!(parse(text, now, &zone), None, "{text}");
        }
    }
}
