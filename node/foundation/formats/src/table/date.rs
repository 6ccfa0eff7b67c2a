//! Parses dates and times in common human and spreadsheet formats.

use jiff::civil::{Date, Time};

/// The order of the parts in an ambiguous date such as `03/04/25`. Dates with a leading four-digit year or a month name
/// do not depend on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DateOrder {
    /// 3 April 2025.
    DayFirst,
    /// 4 March 2025.
    MonthFirst,
    /// 25 April 2003.
    YearFirst,
}

/// English and German; the first three or more letters suffice.
const MONTHS: [&str; 12] = [
    "january jänner",
    "february",
    "march märz mrz",
    "april",
    "may mai",
    "june juni",
    "july juli",
    "august",
    "september",
    "october oktober",
    "november",
    "december dezember",
];
const WEEKDAYS: &str = "monday tuesday wednesday thursday friday saturday sunday montag dienstag mittwoch donnerstag freitag samstag sonntag";

/// Two-digit years below this are in the 2000s.
const CENTURY_PIVOT: i16 = 50;

/// Parses the date, and returns it with the unparsed time of day that follows (possibly empty).
pub fn parse(text: &str, order: DateOrder) -> Option<(Date, &str)> {
    let hour = text.split_once(':').map(|(before, _)| before.trim_end_matches(|char: char| char.is_ascii_digit()));
    let (day, time) = text.split_at(hour.unwrap_or(text).len());
    let mut named_month = None;
    for word in day.to_lowercase().split(|char: char| !char.is_alphabetic()) {
        let starts = |names: &str| names.split(' ').any(|name| name.starts_with(word));
        let is_filler = ["", "t", "at", "of", "st", "nd", "rd", "th", "年", "月", "日"].contains(&word);
        if !is_filler && !starts(WEEKDAYS) {
            named_month = Some((1..).zip(MONTHS).find(|(_, names)| word.len() >= 3 && starts(names))?.0);
        }
    }
    let parts = day.split(|char: char| !char.is_ascii_digit());
    let parts: Vec<&str> = parts.filter(|part| !part.is_empty()).take(4).collect();
    let order = if day.contains('年') { DateOrder::YearFirst } else { order };
    let (year, month, day) = match (&parts[..], named_month, order) {
        (&[year, day], Some(_), _) if year.len() == 4 => (year, "", day),
        (&[day, year], Some(_), _) => (year, "", day),
        (&[digits], None, _) if digits.len() == 8 => (&digits[..4], &digits[4..6], &digits[6..]),
        (&[year, month, day], None, _) if year.len() == 4 || order == DateOrder::YearFirst => (year, month, day),
        (&[day, month, year], None, DateOrder::DayFirst) | (&[month, day, year], None, DateOrder::MonthFirst) => {
            (year, month, day)
        }
        _ => return None,
    };
    let year = match (year.len(), year.parse::<i16>().ok()?) {
        (2, year @ ..CENTURY_PIVOT) => 2000 + year,
        (2, year) => 1900 + year,
        (4, year @ 1000..) if month.len() <= 2 && day.len() <= 2 => year,
        _ => return None,
    };
    let month = named_month.or_else(|| month.parse().ok())?;
    Some((Date::new(year, month, day.parse().ok()?).ok()?, time))
}

/// Converts the date and any time to ISO 8601. A time in an unknown format, or with a UTC offset, is left unchanged.
pub fn normalize(text: &str, order: DateOrder) -> Option<String> {
    let (date, time) = parse(text, order)?;
    if time.is_empty() {
        return Some(date.to_string());
    }
    let compact = time.replace(char::is_whitespace, "").replace("Uhr", "");
    let mut formats = ["%H:%M", "%H:%M:%S", "%I:%M%p", "%I:%M:%S%p"].into_iter();
    Some(match formats.find_map(|format| Time::strptime(format, &compact).ok()) {
        Some(time) => format!("{date} {time}"),
        None => format!("{date} {time}"),
    })
}
