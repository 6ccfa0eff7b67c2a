//! Asterisk's `queue_log` and CSV CDRs (`Master.csv`) as call history. Both have several lines per call.

mod cdr;
mod queue_log;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::{BufRead, Read};

use jiff::Timestamp;
use jiff::tz::TimeZone;
use strowger_table::cell::excerpt;
use strowger_table::{Error, Source};

use crate::limits;
use crate::local_time::{DAY_MIN, at_minute, minute_of};
use crate::series::Series;

/// The interval to which calls are summed for a forecast.
const INTERVAL_MIN: u16 = 30;

/// How a call left its queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CallResult {
    /// The log does not say.
    #[default]
    Unknown,
    /// An agent answered.
    Answered,
    /// The caller hung up.
    Abandoned,
    /// It left by timeout, by key or for lack of agents.
    Exited,
}

/// A call's stay in one queue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoggedCall {
    /// Its arrival.
    pub at: Timestamp,
    /// The queue; empty in a CDR file without queue calls.
    pub queue: String,
    /// The dialled number, only if there is no queue.
    pub number: String,
    /// How it ended.
    pub result: CallResult,
    /// The wait.
    pub wait_s: Option<i64>,
    /// The talk time.
    pub talk_s: Option<i64>,
}

/// The content of a log.
#[derive(Debug, Default)]
pub struct CallLog {
    /// The calls, in the order of their first lines.
    pub calls: Vec<LoggedCall>,
    /// When each member was logged in and not paused; only a `queue_log` has that.
    pub presence: Vec<(String, Timestamp, Timestamp)>,
    /// What was assumed or left out, for the user to read.
    pub notes: Vec<String>,
    /// Its times are absolute, not local.
    is_utc: bool,
}

impl CallLog {
    /// Reads a log, recognised by its content; `None` for any other file. CDR times are in `zone`.
    ///
    /// # Errors
    /// The file is unreadable or too large, or has an invalid line.
    pub fn read(source: &Source, zone: &TimeZone) -> Result<Option<Self>, Error> {
        let head: Vec<String> = lines(source)
            .take(2)
            .map_while(Result::ok)
            .map(|(_, text)| text)
            .collect();
        if head
            .first()
            .is_some_and(|text| queue_log::parse(text).is_some())
        {
            return queue_log::read(source).map(Some);
        }
        cdr::Layout::detect(&head)
            .map(|layout| cdr::read(source, &layout, zone))
            .transpose()
    }

    /// Calls per half-hour of local time. A day without any call has no data, since a rotated log may be missing.
    pub fn series(&self, zone: Option<&TimeZone>) -> Series {
        let local = zone.cloned().unwrap_or(TimeZone::UTC);
        let mut calls = BTreeMap::new();
        for call in &self.calls {
            let at = local.to_datetime(call.at);
            let start = at_minute(
                at.date(),
                minute_of(at.time()) / INTERVAL_MIN * INTERVAL_MIN,
            );
            if !calls.contains_key(&start) {
                let minutes = (0..DAY_MIN).step_by(usize::from(INTERVAL_MIN));
                calls.extend(minutes.map(|minute| (at_minute(at.date(), minute), 0.0_f64)));
            }
            *calls.entry(start).or_insert(0.0) += 1.0;
        }
        // The log begins and ends within a day.
        while calls
            .first_key_value()
            .is_some_and(|(_, count)| *count == 0.0)
        {
            calls.pop_first();
        }
        while calls
            .last_key_value()
            .is_some_and(|(_, count)| *count == 0.0)
        {
            calls.pop_last();
        }
        let mut series = Series::new(INTERVAL_MIN, calls);
        series.is_utc = self.is_utc && zone.is_none();
        series.notes.clone_from(&self.notes);
        series
    }

    /// The calls as a table with one row each.
    pub fn to_table(&self) -> Source {
        let mut csv = String::from("start,queue,to,disposition,wait_s,talk_s\n");
        for call in &self.calls {
            let [queue, to] = [&call.queue, &call.number].map(|text| text.replace('"', "\"\""));
            let [wait, talk] = [call.wait_s, call.talk_s]
                .map(|seconds| seconds.map(|n| n.to_string()).unwrap_or_default());
            let result = match call.result {
                CallResult::Unknown => "",
                CallResult::Answered => "answered",
                CallResult::Abandoned => "abandoned",
                CallResult::Exited => "overflowed",
            };
            csv.push_str(&format!(
                "{},\"{queue}\",\"{to}\",{result},{wait},{talk}\n",
                call.at
            ));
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

fn invalid_line(kind: &str, line: u64, text: &str) -> Error {
    Error::new(
        format!("invalid {kind} line \"{}\"", excerpt(text)),
        "correct or remove the line",
    )
    .at(line)
}

/// A duration of up to a day. Asterisk logs a Unix time instead when it has missed a start.
fn seconds(text: &str) -> Option<i64> {
    let whole = text.split('.').next()?.parse::<i64>().ok();
    whole.filter(|seconds| (0..=86_400).contains(seconds))
}

/// The non-empty lines with their numbers. Caller names may be in any encoding, and are not needed.
fn lines(source: &Source) -> impl Iterator<Item = Result<(u64, String), Error>> {
    let (mut reader, mut line) = (source.reader(), 0_u64);
    std::iter::from_fn(move || {
        loop {
            let mut bytes = Vec::new();
            line += 1;
            match reader
                .by_ref()
                .take(limits::LOG_LINE_BYTES_MAX as u64)
                .read_until(b'\n', &mut bytes)
            {
                Err(error) => return Some(Err(Error::from(error))),
                Ok(0) => return None,
                Ok(limits::LOG_LINE_BYTES_MAX) => {
                    return Some(Err(Error::new("the line is too long", "remove it").at(line)));
                }
                Ok(_) => {}
            }
            let text = String::from_utf8_lossy(&bytes)
                .trim_start_matches('\u{feff}')
                .trim()
                .to_owned();
            if !text.is_empty() {
                return Some(Ok((line, text)));
            }
        }
    })
}
