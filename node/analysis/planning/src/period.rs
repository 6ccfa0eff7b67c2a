//! Named periods of calendar days, shared by nodes and the CLI.

use jiff::Span;
use jiff::civil::{Date, ISOWeekDate, Weekday};

/// The accepted forms, for error messages.
pub const FORMS: &str = "today, yesterday, this-week, last-week, this-month, last-month, this-year, last-year, \
    7d, 2026-11-22, 2026-W47, 2026-11 or 2026-11-01..2026-11-15";

/// The start and the exclusive end of a period in one of the [`FORMS`]. Weeks start on Monday, `7d` includes
/// today, and a range includes both ends.
pub fn parse(text: &str, today: Date) -> Option<(Date, Date)> {
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    let (first, last) = (days(first, today)?.0, days(last, today)?.1);
    (first <= last).then_some((first, last.tomorrow().ok()?))
}

/// The first and last day of a period.
fn days(text: &str, today: Date) -> Option<(Date, Date)> {
    let shift = |day: Date, offset: i64| day.checked_add(Span::new().try_days(offset).ok()?).ok();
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
                return Some((shift(today, 1 - i64::from(count.parse::<u16>().ok()?))?, today));
            }
            if let Some((year, number)) = text.split_once("-w") {
                let monday = ISOWeekDate::new(year.parse().ok()?, number.parse().ok()?, Weekday::Monday);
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
