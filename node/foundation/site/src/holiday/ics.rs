//! Extracts the dates of an iCalendar file's all-day events (RFC 5545). Unsupported content that could affect the dates
//! is an error; descriptive properties, alarms and time zone definitions are skipped.

use std::collections::BTreeSet;

use jiff::ToSpan;
use jiff::civil::Date;
use strowger_formats::table::{Error, cell};

use super::rrule::Rule;
use crate::limits;

/// An unfolded content line, in upper case.
struct Property {
    line: u64,
    name: String,
    parameters: String,
    value: String,
}

struct Event {
    line: u64,
    properties: Vec<Property>,
}

/// The event dates from the year `since` onwards. Recurrences are expanded through the year `horizon`.
pub(super) fn dates(bytes: &[u8], since: i16, horizon: i16) -> Result<BTreeSet<Date>, Error> {
    if bytes.len() > limits::CALENDAR_BYTES_MAX {
        return Err(Error::new("the calendar is larger than 2 MiB", "export only the holidays"));
    }
    let events = parse_events(parse_properties(bytes)?)?;
    let mut rules = events.iter().filter_map(|event| event.find("RRULE"));
    if let Some(rule) = rules.nth(limits::HOLIDAYS_MAX) {
        return Err(too_many_holidays_error(rule.line));
    }
    let mut overridden = BTreeSet::new();
    for event in &events {
        if let Some(id) = event.find("RECURRENCE-ID") {
            if id.parameters.contains("RANGE=") {
                return Err(id.unsupported("split the series instead of using RANGE"));
            }
            overridden.insert((event.value("UID"), id.date(&id.value)?));
        }
    }
    let mut dates = BTreeSet::new();
    for event in events.iter().filter(|event| event.value("STATUS") != Some("CANCELLED")) {
        let start = event
            .find("DTSTART")
            .ok_or_else(|| Error::new("the event has no DTSTART", "add its date").at(event.line))?;
        let start = start.date(&start.value)?;
        let length = event.length(start)?;
        let (uid, is_override) = (event.value("UID"), event.find("RECURRENCE-ID").is_some());
        for start in event.starts(start, since, horizon)? {
            if is_override || !overridden.contains(&(uid, start)) {
                dates.extend(start.series(1.day()).take(length).filter(|date| date.year() >= since));
            }
            if dates.len() > limits::HOLIDAYS_MAX {
                return Err(too_many_holidays_error(event.line));
            }
        }
    }
    Ok(dates)
}

fn too_many_holidays_error(line: u64) -> Error {
    Error::new("too many holidays", format!("use at most {} days", limits::HOLIDAYS_MAX)).at(line)
}

fn malformed_calendar_error(what: impl Into<String>, line: u64) -> Error {
    Error::new(what, "export the calendar again as an iCalendar (.ics) file").at(line)
}

fn parse_properties(bytes: &[u8]) -> Result<Vec<Property>, Error> {
    // Only ASCII is interpreted, so it is harmless if line folding splits a UTF-8 sequence.
    let text = String::from_utf8_lossy(bytes).replace("\r\n", "\n").to_ascii_uppercase();
    let mut lines: Vec<(u64, String)> = Vec::new();
    for (line, text) in (1..).zip(text.trim_start_matches('\u{feff}').split(['\n', '\r'])) {
        match (text.strip_prefix([' ', '\t']), lines.last_mut()) {
            (Some(rest), Some((_, last))) => last.push_str(rest),
            _ if text.trim().is_empty() => {}
            _ => lines.push((line, text.to_owned())),
        }
    }
    let property = |(line, text): (u64, String)| {
        let mut is_quoted = false;
        let parts = text.split_once(|char: char| {
            is_quoted ^= char == '"';
            char == ':' && !is_quoted
        });
        let (head, value) = parts.ok_or_else(|| malformed_calendar_error("expected NAME:VALUE", line))?;
        let (name, parameters) = head.split_once(';').unwrap_or((head, ""));
        Ok(Property {
            line,
            name: name.trim().to_owned(),
            parameters: parameters.to_owned(),
            value: value.trim().to_owned(),
        })
    };
    lines.into_iter().map(property).collect()
}

fn parse_events(properties: Vec<Property>) -> Result<Vec<Event>, Error> {
    let mut open_components: Vec<Property> = Vec::new();
    let mut events: Vec<Event> = Vec::new();
    for property in properties {
        let parent = open_components.last().map_or("", |begin| begin.value.as_str());
        let line = property.line;
        match (parent, property.name.as_str(), property.value.as_str()) {
            ("VCALENDAR", "BEGIN", "VEVENT") => {
                events.push(Event { line, properties: Vec::new() });
                open_components.push(property);
            }
            ("", "BEGIN", "VCALENDAR")
            | ("VCALENDAR", "BEGIN", "VTIMEZONE")
            | ("VTIMEZONE", "BEGIN", "STANDARD" | "DAYLIGHT")
            | ("VEVENT", "BEGIN", "VALARM") => open_components.push(property),
            ("", ..) => return Err(malformed_calendar_error("expected BEGIN:VCALENDAR", line)),
            (_, "END", name) if name == parent => drop(open_components.pop()),
            (_, "END", _) | ("VEVENT", "BEGIN", "VEVENT") => {
                return Err(malformed_calendar_error(format!("expected END:{parent}"), line));
            }
            (_, "BEGIN" | "EXRULE", _) | (_, "METHOD", "CANCEL") => {
                return Err(property.unsupported("remove it"));
            }
            ("VEVENT", name, _) => {
                let Some(event) = events.last_mut() else {
                    continue;
                };
                if ["DTSTART", "DTEND", "DURATION", "RRULE"].contains(&name) && event.find(name).is_some() {
                    return Err(malformed_calendar_error(format!("duplicate {name}"), line));
                }
                event.properties.push(property);
            }
            _ => {}
        }
    }
    match open_components.last() {
        Some(begin) => Err(malformed_calendar_error(format!("END:{} is missing", begin.value), begin.line)),
        None if events.is_empty() => Err(malformed_calendar_error("the calendar has no events", 1)),
        None => Ok(events),
    }
}

impl Event {
    fn find(&self, name: &str) -> Option<&Property> {
        self.properties.iter().find(|property| property.name == name)
    }

    fn value(&self, name: &str) -> Option<&str> {
        self.find(name).map(|property| property.value.as_str())
    }

    /// The event's length in days. DTEND is exclusive, but some generators repeat DTSTART for a single day.
    fn length(&self, start: Date) -> Result<usize, Error> {
        let days = match (self.find("DTEND"), self.find("DURATION")) {
            (None, None) => 1,
            (Some(end), _) => usize::try_from((end.date(&end.value)? - start).get_days())
                .map_err(|_| Error::new("the event ends before it starts", "correct DTEND").at(end.line))?,
            (None, Some(duration)) => {
                let days = [('D', 1), ('W', 7)].into_iter().find_map(|(unit, days)| {
                    duration.value.strip_prefix('P')?.strip_suffix(unit)?.parse::<usize>().ok()?.checked_mul(days)
                });
                days.ok_or_else(|| duration.unsupported("use whole days, such as P2D"))?
            }
        };
        if days > limits::HOLIDAYS_MAX {
            return Err(too_many_holidays_error(self.line));
        }
        Ok(days.max(1))
    }

    /// The first day of each occurrence.
    fn starts(&self, start: Date, since: i16, horizon: i16) -> Result<BTreeSet<Date>, Error> {
        let mut starts = self.date_list("RDATE")?;
        starts.insert(start);
        if let Some(property) = self.find("RRULE") {
            let rule = Rule::parse(&property.value, start).map_err(|error| error.at(property.line))?;
            // A multi-day occurrence may span the year boundary.
            starts.extend(rule.occurrences(horizon).filter(|date| date.year() >= since - 1));
        }
        Ok(&starts - &self.date_list("EXDATE")?)
    }

    fn date_list(&self, name: &str) -> Result<BTreeSet<Date>, Error> {
        let lists = self.properties.iter().filter(|property| property.name == name);
        lists.flat_map(|list| list.value.split(',').map(move |text| list.date(text))).collect()
    }
}

impl Property {
    /// Parses a date. A time of midnight is accepted, since Microsoft Exchange writes all-day events as running from
    /// local midnight to midnight.
    fn date(&self, text: &str) -> Result<Date, Error> {
        let text = text.strip_suffix("T000000").unwrap_or(text);
        if text.contains('T') {
            return Err(self.unsupported("make it an all-day event, or use a [[holiday]] with `date` and `open`"));
        }
        let date = text.parse::<Date>().ok().filter(|_| text.len() == 8);
        date.ok_or_else(|| {
            Error::new(format!("invalid date \"{}\" in {}", cell::excerpt(text), self.name), "use YYYYMMDD")
                .at(self.line)
        })
    }

    fn unsupported(&self, next: &str) -> Error {
        Error::new(format!("{}:{} is not supported", self.name, cell::excerpt(&self.value)), next).at(self.line)
    }
}
