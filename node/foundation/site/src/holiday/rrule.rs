//! Yearly recurrence rules (RFC 5545, section 3.3.10).

use std::collections::BTreeSet;

use jiff::civil::Date;
use strowger_formats::table::{Error, cell};

const WEEKDAYS: [&str; 7] = ["MO", "TU", "WE", "TH", "FR", "SA", "SU"];

/// A parsed yearly RRULE. Negative days, ordinals and positions count from the end. An empty set matches everything.
#[derive(Default)]
pub(super) struct Rule {
    start: Date,
    interval: usize,
    count: usize,
    until: Date,
    months: BTreeSet<i8>,
    days: BTreeSet<i8>,
    /// BYDAY entries, as the occurrence within the month (0 for any) and the weekday (0 for Monday).
    weekdays: BTreeSet<(i8, i8)>,
    positions: BTreeSet<i8>,
}

impl Rule {
    pub(super) fn parse(text: &str, start: Date) -> Result<Self, Error> {
        let unsupported = |part: &str| {
            Error::new(
                format!("RRULE {} is not supported", cell::excerpt(part)),
                "use a rule such as FREQ=YEARLY;BYMONTH=11;BYDAY=4TH, or list the dates",
            )
        };
        let mut rule = Self { start, interval: 1, count: usize::MAX, until: Date::MAX, ..Self::default() };
        for part in text.split(';').filter(|part| !part.is_empty()) {
            rule.set(part).ok_or_else(|| unsupported(part))?;
        }
        if !text.contains("FREQ=") {
            return Err(unsupported("without FREQ"));
        }
        if rule.days.is_empty() && rule.weekdays.is_empty() {
            rule.days.insert(start.day());
        } else if rule.months.is_empty() {
            return Err(unsupported("without BYMONTH"));
        }
        if rule.months.is_empty() {
            rule.months.insert(start.month());
        }
        Ok(rule)
    }

    fn set(&mut self, part: &str) -> Option<()> {
        let positive = |text: &str| text.parse::<usize>().ok().filter(|number| *number > 0);
        let list = |text: &str, min: i8, max: i8| {
            text.split(',').map(|text| parse_ordinal(text, min, max)).collect::<Option<BTreeSet<i8>>>()
        };
        match part.split_once('=')? {
            ("FREQ", "YEARLY") | ("WKST", _) => {}
            ("INTERVAL", text) => self.interval = positive(text)?,
            ("COUNT", text) => self.count = positive(text)?,
            ("UNTIL", text) => self.until = text.split('T').next()?.parse().ok()?,
            ("BYMONTH", text) => self.months = list(text, 1, 12)?,
            ("BYMONTHDAY", text) => self.days = list(text, -31, 31)?,
            ("BYSETPOS", text) => self.positions = list(text, -31, 31)?,
            ("BYDAY", text) => self.weekdays = text.split(',').map(parse_weekday).collect::<Option<_>>()?,
            _ => return None,
        }
        Some(())
    }

    /// The occurrences after the start date, up to and including the year `horizon`. The start date itself counts
    /// towards COUNT.
    pub(super) fn occurrences(&self, horizon: i16) -> impl Iterator<Item = Date> {
        let years = (self.start.year()..=horizon).step_by(self.interval);
        let dates = years.flat_map(move |year| self.in_year(year)).filter(move |date| *date > self.start);
        dates.take_while(move |date| *date <= self.until).take(self.count - 1)
    }

    fn in_year(&self, year: i16) -> BTreeSet<Date> {
        let dates =
            self.months.iter().flat_map(|month| (1..=31).filter_map(move |day| Date::new(year, *month, day).ok()));
        let dates: BTreeSet<Date> = dates.filter(|date| self.matches(*date)).collect();
        if self.positions.is_empty() {
            return dates;
        }
        let chosen = self.positions.iter().filter_map(|position| {
            let index = usize::from(position.unsigned_abs()) - 1;
            if *position > 0 { dates.iter().nth(index) } else { dates.iter().nth_back(index) }
        });
        chosen.copied().collect()
    }

    fn matches(&self, date: Date) -> bool {
        let (day, days_left) = (date.day(), date.days_in_month() - date.day());
        let weekday = date.weekday().to_monday_zero_offset();
        let is_day = self.days.contains(&day) || self.days.contains(&(-1 - days_left));
        let is_weekday =
            [0, 1 + (day - 1) / 7, -1 - days_left / 7].into_iter().any(|nth| self.weekdays.contains(&(nth, weekday)));
        (self.days.is_empty() || is_day) && (self.weekdays.is_empty() || is_weekday)
    }
}

fn parse_ordinal(text: &str, min: i8, max: i8) -> Option<i8> {
    text.parse::<i8>().ok().filter(|number| *number != 0 && (min..=max).contains(number))
}

fn parse_weekday(text: &str) -> Option<(i8, i8)> {
    let (nth, weekday) =
        WEEKDAYS.into_iter().zip(0..).find_map(|(name, weekday)| Some((text.strip_suffix(name)?, weekday)))?;
    Some((if nth.is_empty() { 0 } else { parse_ordinal(nth, -5, 5)? }, weekday))
}
