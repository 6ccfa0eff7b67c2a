//! The offered traffic, and the callers that are sampled from it for each run.
//!
//! Within a run, all scenarios get the same callers (common random numbers), so their results can be compared pairwise.

use std::collections::BTreeMap;

use jiff::civil::Date;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use strowger_formats::table::{Error, Options, Source, Table};
use strowger_planning::asterisk::CallLog;
use strowger_planning::series::{self, Series};

use crate::calls::{self, CallList, Profile, Record};
use crate::time::{Clock, DAY, HOUR, MINUTE};
use crate::{RehearseOptions, limits};

/// Mean talk time and patience when neither the file nor an option gives them.
const DEFAULT_MEAN_MS: u64 = 180_000;
/// A resampled call arrives at a random time in the same window of this length.
const RESAMPLING_MS: u64 = 5 * MINUTE;

/// One call of one run.
pub struct Caller {
    pub at: u64,
    pub profile: usize,
    pub talk_ms: u64,
    pub patience_ms: u64,
    pub unqueued_ms: Option<u64>,
    /// Uniform in 0..1: chooses among the weights of `--to`.
    pub route_draw: f64,
    /// Uniform in 0..1: decides whether a callback is accepted.
    pub callback_draw: f64,
}

/// Additional random numbers for a run. Each depends only on its purpose and index, so scenarios stay paired.
#[derive(Clone, Copy)]
pub struct KeyedRng(u64);

impl KeyedRng {
    pub fn for_caller(caller: &Caller) -> Self {
        Self(caller.callback_draw.to_bits())
    }

    /// Uniform in 0..1.
    pub fn sample<const N: usize>(self, purpose: &str, index: u64) -> [f64; N] {
        let key = blake3::hash(format!("{} {purpose} {index}", self.0).as_bytes());
        let mut random = Xoshiro256PlusPlus::from_seed(*key.as_bytes());
        std::array::from_fn(|_| random.random())
    }
}

#[derive(Default)]
pub struct Traffic {
    /// In a forecast, each record is the start of an interval.
    pub list: CallList,
    /// A forecast's interval in ms, and the running total of its calls.
    forecast: Option<(u64, Vec<f64>)>,
    pub rows: u64,
    pub calls: usize,
    pub start: u64,
    pub end: u64,
    /// Notes on how the file was interpreted.
    pub notes: Vec<String>,
    pub ignored_columns: Vec<String>,
    /// True if the file counts the wait of answered calls as talk time.
    pub has_hidden_waits: bool,
    /// Recorded talk times by queue; the empty name holds all of them.
    talk_times: BTreeMap<String, Vec<u64>>,
    talk_ms: u64,
    patience_ms: u64,
}

impl Traffic {
    /// Reads `--calls`. Times without a date count from `day`.
    pub fn read(options: &RehearseOptions, table_options: Options, clock: &Clock, day: Date) -> Result<Self, Error> {
        let table_options = Options { map: options.map.clone(), sheet: options.sheet.clone(), ..table_options };
        let source = Source::open(&options.calls)?;
        let log = CallLog::read(&source, &table_options, &clock.0)?;
        let (source, table_options) = match &log {
            Some(log) => (log.to_table(), Options::default()),
            None => (source, table_options),
        };
        let mut table = Table::open(&source, &calls::schema(), &table_options)?;
        let has_time_headings = table.columns.iter().any(|column| clock.parse(&column.heading, day).is_some());
        let mut traffic = if table.has("calls") || has_time_headings {
            table = Table::open(&source, &series::schema(), &table_options)?;
            Self::from_forecast(&Series::read(&table, Some(&clock.0))?, clock)?
        } else {
            let list = calls::read(&table, clock, day)?;
            Self { calls: list.records.len(), list, ..Self::default() }
        };
        traffic.rows = table.row_count;
        traffic.notes.extend_from_slice(&table.notes);
        if let Some(log) = log {
            traffic.has_hidden_waits = log.has_hidden_waits;
            traffic.notes.extend(log.replay_warnings());
            traffic.notes.extend(log.notes);
        } else if options.workload.transfer.is_empty() {
            traffic.notes.extend(traffic.list.transfer_warning(&table));
        }
        traffic.notes.extend(traffic.list.disposition_warning());
        traffic.ignored_columns = table.ignored().into_iter().map(str::to_owned).collect();
        traffic.set_period(options.date, clock)?;
        traffic.fit(options);
        Ok(traffic)
    }

    /// From a list that is sorted and not empty.
    pub fn from_list(list: CallList, options: &RehearseOptions) -> Self {
        let [start, last] =
            [list.records.first(), list.records.last()].map(|record| record.map_or(0, |record| record.at));
        let mut traffic = Self { calls: list.records.len(), list, start, end: last + 1, ..Self::default() };
        traffic.fit(options);
        traffic
    }

    fn from_forecast(series: &Series, clock: &Clock) -> Result<Self, Error> {
        let mut list = CallList { profiles: vec![Profile::default()], ..CallList::default() };
        let (mut totals, mut total) = (Vec::new(), 0.0_f64);
        for (start, calls) in series.points().filter(|(_, calls)| *calls > 0.0) {
            let at = clock.instant(start).ok_or_else(date_out_of_range_error)?;
            list.records.push(Record { at, ..Record::default() });
            total += calls;
            totals.push(total);
        }
        if total > limits::CALLS as f64 {
            return Err(Error::new(format!("more than {} calls", limits::CALLS), "rehearse a shorter period"));
        }
        let forecast = Some((u64::from(series.interval_min) * MINUTE, totals));
        Ok(Self { list, forecast, notes: series.notes.clone(), calls: total.round() as usize, ..Self::default() })
    }

    fn set_period(&mut self, date: Option<Date>, clock: &Clock) -> Result<(), Error> {
        let Some(first) = self.list.records.first().filter(|_| self.calls > 0) else {
            return Err(Error::new(
                format!("no inbound calls in {} rows", self.rows),
                "choose a period with inbound calls",
            ));
        };
        let from = clock.local(first.at).date();
        if let Some(date) = date.filter(|date| *date != from) {
            for record in &mut self.list.records {
                let moved = clock.local(record.at).saturating_add(date.duration_since(from));
                record.at = clock.instant(moved).ok_or_else(date_out_of_range_error)?;
            }
        }
        let times = self.list.records.iter().map(|record| record.at);
        self.start = times.clone().min().unwrap_or(0);
        self.end = times.max().unwrap_or(0) + self.forecast.as_ref().map_or(1, |(interval_ms, _)| *interval_ms);
        if self.end - self.start > limits::DAYS * DAY {
            let what = format!(
                "the calls span more than {} days, from {} to {}",
                limits::DAYS,
                clock.format(self.start),
                clock.format(self.end)
            );
            return Err(Error::new(what, "check the dates, or split the file"));
        }
        Ok(())
    }

    /// Fits distributions for the values that the file lacks.
    fn fit(&mut self, options: &RehearseOptions) {
        for record in self.list.records.iter().filter(|_| options.talk.is_none()) {
            let Some(talk_ms) = record.talk_ms else {
                continue;
            };
            let queue = &self.list.profiles[record.profile].queue;
            self.talk_times.entry(String::new()).or_default().push(talk_ms);
            if !queue.is_empty() {
                self.talk_times.entry(queue.clone()).or_default().push(talk_ms);
            }
        }
        self.talk_ms = options.talk.unwrap_or(DEFAULT_MEAN_MS);
        // Maximum-likelihood mean of exponential patience, with answered calls as censored samples.
        let (_, abandoned, wait_ms) = self.recorded_waits();
        self.patience_ms = options.patience.or(wait_ms.checked_div(abandoned)).unwrap_or(DEFAULT_MEAN_MS);
    }

    /// The number of calls with a recorded wait, how many of them were abandoned, and their total wait in ms.
    pub fn recorded_waits(&self) -> (u64, u64, u64) {
        let waits = self.list.records.iter().filter_map(|record| Some((record.is_abandoned, record.wait_ms?)));
        waits.fold((0, 0, 0), |sum, (is_abandoned, ms)| (sum.0 + 1, sum.1 + u64::from(is_abandoned), sum.2 + ms))
    }

    pub fn is_forecast(&self) -> bool {
        self.forecast.is_some()
    }

    pub fn assumptions(&self) -> [String; 2] {
        let count =
            |predicate: fn(&Record) -> bool| self.list.records.iter().filter(|record| predicate(record)).count();
        let exponential = |ms: u64| format!("exponential with a mean of {:.0} s", ms as f64 / 1e3);
        let talk_time = if self.talk_times.is_empty() {
            exponential(self.talk_ms)
        } else {
            "sampled from the recorded values".to_owned()
        };
        let beyond = if self.recorded_waits().0 > 0 { " beyond the recorded wait" } else { "" };
        let line = |name: &str, known: usize, distribution: String| match self.calls - known {
            0 => format!("{name}: from the file."),
            _ if known == 0 => format!("{name}: {distribution}."),
            others => format!("{name}: from the file for {known} calls; for {others}, {distribution}."),
        };
        [
            line("Talk time", count(|record| record.talk_ms.is_some()), talk_time),
            line("Patience", count(|record| known_patience(record).is_some()), exponential(self.patience_ms) + beyond),
        ]
    }

    /// Samples the callers of a run, sorted by arrival time. A call list is replayed exactly if `is_replay`, and
    /// resampled otherwise.
    pub fn draw(&self, seed: u64, run: usize, is_replay: bool) -> Vec<Caller> {
        let key = blake3::hash([seed, run as u64].map(u64::to_le_bytes).as_flattened());
        let mut random = Xoshiro256PlusPlus::from_seed(*key.as_bytes());
        let records = &self.list.records;
        let caller = |index: usize| {
            let (pick, within): (f64, f64) = (random.random(), random.random());
            let (record, from, to) = match &self.forecast {
                Some((interval_ms, totals)) => {
                    let threshold = pick * totals[totals.len() - 1];
                    let record = &records[totals.partition_point(|total| *total < threshold)];
                    (record, record.at, record.at + interval_ms)
                }
                None if is_replay => (&records[index], records[index].at, records[index].at),
                None => {
                    let record = &records[(pick * records.len() as f64) as usize];
                    let from = record.at - record.at % RESAMPLING_MS;
                    (record, from.max(self.start), (from + RESAMPLING_MS).min(self.end))
                }
            };
            self.build_caller(record, from + (within * (to - from) as f64) as u64, random.random())
        };
        let mut callers: Vec<Caller> = (0..self.calls).map(caller).collect();
        callers.sort_by_key(|caller| caller.at);
        callers
    }

    fn build_caller(
        &self,
        record: &Record,
        at: u64,
        [talk_time_draw, patience, route_draw, callback_draw]: [f64; 4],
    ) -> Caller {
        let talk_ms = record.talk_ms.unwrap_or_else(|| {
            let queue_times = self.talk_times.get(&self.list.profiles[record.profile].queue);
            match queue_times.or_else(|| self.talk_times.get("")) {
                Some(times) => times[(talk_time_draw * times.len() as f64) as usize],
                None => exponential(self.talk_ms, talk_time_draw),
            }
        });
        let drawn = || record.wait_ms.unwrap_or(0) + exponential(self.patience_ms, patience);
        let patience_ms = known_patience(record).unwrap_or_else(drawn);
        Caller {
            at,
            profile: record.profile,
            talk_ms,
            patience_ms,
            unqueued_ms: record.unqueued_ms,
            route_draw,
            callback_draw,
        }
    }

    /// The minute by which a quarter of the busy hour's calls have arrived.
    pub fn busy_hour_failure_time(&self) -> u64 {
        let callers = self.draw(0, 0, true);
        let hours = callers
            .iter()
            .enumerate()
            .map(|(index, first)| (callers.partition_point(|caller| caller.at < first.at + HOUR) - index, index));
        let at = hours.max().map_or(self.start, |(count, index)| callers[index + count / 4].at);
        (at - at % MINUTE).max(self.start)
    }
}

fn known_patience(record: &Record) -> Option<u64> {
    record.patience_ms.or(record.wait_ms.filter(|_| record.is_abandoned))
}

/// Maps a uniform random number to an exponential sample. Uses `libm`, whose results do not depend on the platform.
pub fn exponential(mean_ms: u64, uniform: f64) -> u64 {
    (-libm::log(1.0 - uniform) * mean_ms as f64).round() as u64
}

fn date_out_of_range_error() -> Error {
    Error::new("a date is outside the years 1971 to 2999", "check the file and --date")
}
