//! Calling hours in the callee's time zone. The zones enter the log as POSIX TZ rules, so no node consults its own tzdata.

use std::collections::BTreeMap;

use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use serde::{Deserialize, Serialize};

use crate::number::E164;
use crate::pbx::business_hours::{DAY_MIN, Day, HoursSpec};
use crate::time::TimeMs;

const MINUTE_MS: u64 = 60_000;
/// Maximum steps in the search for the next opening time; each step skips one closed day or span. If the search stops
/// early, the task is checked again at the time that it reached.
const SEARCH_STEPS_MAX: usize = 8;

/// POSIX TZ rules, each with its E.164 prefixes, separated by spaces. A prefix that spans zones occurs in each of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CalleeZones(pub BTreeMap<String, String>);

impl CalleeZones {
    /// The earliest time from `now` at which `hours` may be open in all zones of a number; `now` exactly if they are open.
    /// `None` if its zone is unknown.
    pub fn next_opening(&self, hours: &HoursSpec, number: E164, now: TimeMs) -> Option<TimeMs> {
        next_opening_in(hours, &self.rules_of(number), now)
    }

    /// The earliest time from `now` at which `hours` are closed in any zone of a number, or `limit`. `None` if its zone
    /// is unknown.
    pub fn next_closing(&self, hours: &HoursSpec, number: E164, now: TimeMs, limit: TimeMs) -> Option<TimeMs> {
        next_closing_in(hours, &self.rules_of(number), now, limit)
    }

    /// The TZ rules of the longest matching prefix.
    pub fn rules_of(&self, number: E164) -> Vec<&str> {
        let number = number.to_string();
        let digits = number.trim_start_matches('+');
        let matches = self.0.iter().filter_map(|(rule, prefixes)| {
            let matching = prefixes.split_ascii_whitespace().filter(|prefix| digits.starts_with(prefix));
            Some((matching.map(str::len).max()?, rule))
        });
        let matches: Vec<(usize, &String)> = matches.collect();
        let longest = matches.iter().map(|(length, _)| *length).max();
        let best = matches.iter().filter(|(length, _)| Some(*length) == longest);
        best.map(|&(_, rule)| rule.as_str()).collect()
    }
}

/// [`CalleeZones::next_opening`] for the zones with these TZ rules.
pub fn next_opening_in(hours: &HoursSpec, rules: &[impl AsRef<str>], now: TimeMs) -> Option<TimeMs> {
    let zones = parse_zones(rules);
    let mut at = now;
    for _ in 0..SEARCH_STEPS_MAX {
        let openings = zones.iter().map(|zone| local_opening(hours, zone.to_offset(timestamp(at)), at));
        let next = openings.max()?;
        if next == at {
            break;
        }
        at = next;
    }
    Some(at)
}

/// [`CalleeZones::next_closing`] for the zones with these TZ rules.
pub fn next_closing_in(hours: &HoursSpec, rules: &[impl AsRef<str>], now: TimeMs, limit: TimeMs) -> Option<TimeMs> {
    let closing = |zone: &TimeZone| {
        (now.0 / MINUTE_MS..=limit.0 / MINUTE_MS)
            .map(|minute| TimeMs(minute * MINUTE_MS).max(now))
            .find(|at| local_opening(hours, zone.to_offset(timestamp(*at)), *at) != *at)
            .unwrap_or(limit)
    };
    parse_zones(rules).iter().map(closing).min()
}

fn parse_zones(rules: &[impl AsRef<str>]) -> Vec<TimeZone> {
    rules.iter().filter_map(|rule| TimeZone::posix(rule.as_ref()).ok()).collect()
}

/// True if `hours` are open at some UTC offset.
pub fn is_open_anywhere(hours: &HoursSpec, now: TimeMs) -> bool {
    let mut offsets = (-44..=56).filter_map(|quarter_hours| Offset::from_seconds(quarter_hours * 900).ok());
    offsets.any(|offset| local_opening(hours, offset, now) == now)
}

/// `at` if the hours are open then; otherwise the start of their next span on that day, or midnight.
fn local_opening(hours: &HoursSpec, offset: Offset, at: TimeMs) -> TimeMs {
    let local = offset.to_datetime(timestamp(at));
    let day = Day { year: local.year(), month: local.month(), day: local.day() };
    let weekday = usize::from(local.weekday().to_monday_zero_offset().unsigned_abs());
    let spans = hours.holidays.get(&day).or(hours.week.get(weekday));
    let minute = u16::from(local.hour().unsigned_abs()) * 60 + u16::from(local.minute().unsigned_abs());
    let next = spans.into_iter().flatten().find(|span| minute < span.to);
    match next.map_or(DAY_MIN, |span| span.from).saturating_sub(minute) {
        0 => at,
        minutes => TimeMs((at.0 / MINUTE_MS + u64::from(minutes)) * MINUTE_MS),
    }
}

fn timestamp(at: TimeMs) -> Timestamp {
    Timestamp::from_millisecond(i64::try_from(at.0).unwrap_or(0)).unwrap_or_default()
}
