//! Reads call history from Asterisk's `queue_log` and CSV CDRs (`Master.csv`). Both formats have several lines per
//! call.

mod cdr;
mod queue_log;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use strowger_formats::table::cell::excerpt;
use strowger_formats::table::{Error, Options, RawTable, Source};

use crate::limits;
use crate::local_time::{DAY_MIN, at_minute, minute_of};
use crate::series::Series;

/// The interval length into which calls are bucketed for a forecast.
const INTERVAL_MIN: u16 = 30;

const QUEUES_LISTED_MAX: usize = 20;
const SKIPPED_TITLES: &str = "lines above the first record are skipped";

/// How a call left its queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CallResult {
    /// Not recorded in the log.
    #[default]
    Unknown,
    Answered,
    /// The caller hung up.
    Abandoned,
    /// Left the queue on a timeout, an exit key or for lack of agents.
    Exited,
}

/// One queue entry of a call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoggedCall {
    /// The arrival time.
    pub at: Timestamp,
    /// The queue; empty in a CDR file without queue calls.
    pub queue: String,
    /// The dialled number, only if there is no queue.
    pub number: String,
    pub result: CallResult,
    pub wait_s: Option<i64>,
    pub talk_s: Option<i64>,
}

#[derive(Debug, Default)]
pub struct CallLog {
    /// The calls, in the order of their first lines.
    pub calls: Vec<LoggedCall>,
    /// When each member was logged in and not paused; only a `queue_log` has that.
    pub presence: Vec<(String, Timestamp, Timestamp)>,
    /// The number of transfers by agents. Always 0 for CDRs, which do not mark transfers.
    transfers: usize,
    /// True if the dial plan answers calls before queueing them, so that the CDRs count wait time as talk time.
    pub has_hidden_waits: bool,
    /// User-facing notes on assumptions and skipped data.
    pub notes: Vec<String>,
    /// True if the source is a `queue_log`, whose times are UTC.
    is_queue_log: bool,
}

impl CallLog {
    /// Reads a log, recognised by its content; `None` for any other file. CDR times are in `zone`.
    pub fn read(source: &Source, options: &Options, zone: &TimeZone) -> Result<Option<Self>, Error> {
        for table in RawTable::candidates(source, options)? {
            if queue_log::detect(&table) {
                return queue_log::read(&table).map(Some);
            }
            if let Some(layout) = table.head().find_map(cdr::Layout::detect) {
                return cdr::read(&table, &layout, options, zone).map(Some);
            }
        }
        Ok(None)
    }

    /// Checks that a queue has calls.
    pub fn require_queue(&self, queue: &str) -> Result<(), Error> {
        let names = self.calls.iter().map(|call| call.queue.as_str());
        let names: BTreeSet<&str> = names.filter(|name| !name.is_empty()).collect();
        if names.contains(queue) {
            return Ok(());
        }
        let listed: Vec<String> = names.into_iter().take(QUEUES_LISTED_MAX).map(excerpt).collect();
        let next =
            if listed.is_empty() { "omit --queue".to_owned() } else { format!("use one of: {}", listed.join(", ")) };
        Err(Error::new(format!("the log has no calls to queue \"{}\"", excerpt(queue)), next))
    }

    /// Counts the calls to one or all queues per half-hour of local time. A day without a call to any queue is treated
    /// as missing data rather than zero, since a rotated log may be missing.
    pub fn series(&self, zone: Option<&TimeZone>, queue: Option<&str>) -> Series {
        let local = zone.cloned().unwrap_or(TimeZone::UTC);
        let mut calls = BTreeMap::new();
        let (mut first, mut last) = (DateTime::MAX, DateTime::MIN);
        for call in &self.calls {
            let at = local.to_datetime(call.at);
            let start = at_minute(at.date(), minute_of(at.time()) / INTERVAL_MIN * INTERVAL_MIN);
            if !calls.contains_key(&start) {
                let minutes = (0..DAY_MIN).step_by(usize::from(INTERVAL_MIN));
                calls.extend(minutes.map(|minute| (at_minute(at.date(), minute), 0.0_f64)));
            }
            if queue.is_none_or(|queue| queue == call.queue) {
                *calls.entry(start).or_insert(0.0) += 1.0;
            }
            (first, last) = (first.min(start), last.max(start));
        }
        // The first and last days are partial, so drop the intervals outside the logged period.
        calls.retain(|start, _| (first..=last).contains(start));
        let mut series = Series::new(INTERVAL_MIN, calls);
        series.is_utc = self.is_queue_log && zone.is_none();
        series.notes.clone_from(&self.notes);
        series
    }

    /// Known inaccuracies of a replay of these calls. None of them affects a forecast.
    pub fn replay_warnings(&self) -> Vec<String> {
        let transfers = match self.transfers {
            _ if !self.is_queue_log => Some("CDRs do not mark transfers".to_owned()),
            0 => None,
            count => Some(format!("recorded transfers: {count}")),
        };
        let transfers = transfers.map(|subject| {
            format!(
                "{subject}; those to a queue arrive there as new calls at the recorded time, \
                 and the others use no additional agent or trunk"
            )
        });
        let waits = if self.has_hidden_waits {
            "the dial plan answers before the queue, so waits count as talk time: the load is overstated, \
             and the recorded service level is unknown; use the queue_log"
        } else {
            "waits are derived from CDR durations; a queue_log is exact"
        };
        (!self.is_queue_log).then(|| waits.to_owned()).into_iter().chain(transfers).collect()
    }

    /// The calls as a table with one row each.
    pub fn to_table(&self) -> Source {
        let mut csv = String::from("start,queue,to,disposition,wait_s,talk_s\n");
        for call in &self.calls {
            let [queue, to] = [&call.queue, &call.number].map(|text| text.replace('"', "\"\""));
            let [wait, talk] =
                [call.wait_s, call.talk_s].map(|seconds| seconds.map(|n| n.to_string()).unwrap_or_default());
            let result = match call.result {
                CallResult::Unknown => "",
                CallResult::Answered => "answered",
                CallResult::Abandoned => "abandoned",
                CallResult::Exited => "overflowed",
            };
            csv.push_str(&format!("{},\"{queue}\",\"{to}\",{result},{wait},{talk}\n", call.at));
        }
        Source::from(csv.as_bytes())
    }

    fn note(&mut self, count: usize, what: &str) {
        if count > 0 {
            self.notes.push(format!("{what}: {count}"));
        }
    }
}

fn check_size(entries: usize) -> Result<(), Error> {
    if entries > limits::LOG_CALLS_MAX {
        let what = format!("more than {} calls or agent periods", limits::LOG_CALLS_MAX);
        return Err(Error::new(what, "use a shorter period"));
    }
    Ok(())
}

/// Parses a duration in seconds, rejecting values above one day: Asterisk logs a Unix timestamp instead when it has no
/// start time.
fn seconds(text: &str) -> Option<i64> {
    let whole = text.split('.').next()?.parse::<i64>().ok();
    whole.filter(|seconds| (0..=86_400).contains(seconds))
}
