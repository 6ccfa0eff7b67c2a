//! `[[holiday]]`: dates, ranges and iCalendar files, expanded to the single days that the site stores.

mod ics;
mod rrule;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use strowger_dialplan::business_hours::day;
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::{Located, Section};

use super::hours::parse_spans;
use super::keys::{NameKey, check};
use super::read::{SiteReader, duplicate, invalid_value, value_error};
use crate::limits;

pub(super) const HOLIDAY: &[NameKey] = &[
    NameKey::manual("hours", "\"office\"", "the `[[hours]]` schedule it applies to").since(1).required(),
    NameKey::manual("name", "\"New Year\"", "label for error messages").since(2),
    NameKey::manual(
        "date",
        "\"2027-01-01\"",
        "date (YYYY-MM-DD, quotes optional), inclusive range such as `\"2027-12-24..2027-12-31\"`, or a list of these",
    )
    .since(1)
    .details("Duplicate holidays are rejected."),
    NameKey::manual("file", "\"holidays.ics\"", "iCalendar file of all-day events; `date` entries override it")
        .since(2)
        .details(
            "Every event is a holiday, and an earlier calendar overrides a later one. A multi-day event has an \
             exclusive `DTEND` or a `DURATION`. `RRULE` supports `FREQ=YEARLY` with `INTERVAL`, `COUNT`, `UNTIL`, \
             `BYMONTH`, `BYMONTHDAY`, `BYDAY` (`4TH`, `-1MO`) and `BYSETPOS`, and exceptions may use `EXDATE`, \
             `RDATE`, `RECURRENCE-ID` and `STATUS:CANCELLED`. Timed events, other rules and to-dos are rejected with \
             their line. Each `site apply` expands recurrences ten years ahead, and skips calendar days before last \
             year. A schedule holds at most 1,000 days, and a calendar 2 MiB.",
        )
        .alternative_to("date"),
    NameKey::manual("open", "\"\"", "hours on those dates, such as `09:00-12:00`; closed if empty or omitted").since(1),
];

impl SiteReader<'_> {
    pub(super) fn holidays(&mut self, mut sections: Vec<Section<'_, '_>>) {
        // Read calendars last, so that explicit dates take precedence.
        sections.sort_by_key(|section| section.key_location("file").is_some());
        self.read_sections("holiday", sections, SiteReader::holiday);
    }

    fn holiday(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        check(&[HOLIDAY], self, &mut section)?;
        let schedule = section.required("hours")?;
        let hours = self.hours_named(&schedule)?;
        let label = section.text("name")?.map(|name| format!(" ({})", name.value)).unwrap_or_default();
        let spans = section.text("open")?.as_ref().map(parse_spans).transpose()?.unwrap_or_default();
        let file = section.text("file")?;
        let ranges: Vec<Located<(Date, Date)>> = match &file {
            Some(file) => self.read_calendar(file)?,
            None => section.dates("date")?.iter().map(parse_date_range).collect::<Result<_, _>>()?,
        };
        let Some(spec) = self.parsed.site.hours.get_mut(&hours) else {
            return Ok(());
        };
        for Located { value: (first, last), location } in ranges {
            for date in first.series(1.day()).take_while(|date| *date <= last) {
                if file.is_none() && spec.holidays.contains_key(&day(date)) {
                    return Err(duplicate("holiday", &Located { value: format!("{date}{label}"), location }));
                }
                spec.holidays.entry(day(date)).or_insert_with(|| spans.clone());
                if spec.holidays.len() > limits::HOLIDAYS_MAX {
                    let what = format!("business hours {} have too many holidays{label}", schedule.value);
                    let next = format!("use at most {}", limits::HOLIDAYS_MAX);
                    return Err(value_error(what, next, location));
                }
            }
        }
        Ok(())
    }

    fn read_calendar(&mut self, file: &Located<String>) -> Result<Vec<Located<(Date, Date)>>, OperatorError> {
        let today = Timestamp::now().to_zoned_datetime(TimeZone::UTC).date();
        let horizon = today.year() + limits::HOLIDAY_YEARS_AHEAD;
        let dates = ics::dates(self.attachment(file)?, today.year() - 1, horizon).map_err(|error| {
            let location = error.location(&file.value);
            value_error(error.what, error.next, location)
        })?;
        if dates.last().is_none_or(|last| *last < today) {
            self.parsed.ineffective.push(format!("{}: the calendar has no upcoming holidays", file.value));
        }
        Ok(dates.into_iter().map(|date| file.with_value((date, date))).collect())
    }
}

/// The first and last day of `DATE` or `DATE..DATE`.
fn parse_date_range(text: &Located<String>) -> Result<Located<(Date, Date)>, OperatorError> {
    let date = |part: &str| {
        // Require the exact date format, since the parser would otherwise accept a time of day and silently drop it.
        let date = part.parse::<Date>().ok().filter(|date| date.to_string() == part);
        date.ok_or_else(|| {
            invalid_value(text, "a valid date", "use YYYY-MM-DD, such as \"2027-01-01\" or \"2027-12-24..2027-12-31\"")
        })
    };
    let value = text.value.as_str();
    let (first, last) = value.split_once("..").unwrap_or((value, value));
    let (first, last) = (date(first.trim())?, date(last.trim())?);
    if last < first {
        return Err(invalid_value(text, "a valid date range", "put the earlier date first"));
    }
    Ok(text.with_value((first, last)))
}

#[cfg(test)]
mod tests;
