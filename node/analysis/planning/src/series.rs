//! Calls per interval, and the reader for history and forecast files.

use std::collections::BTreeMap;

use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use strowger_formats::table::cell::{excerpt, is_placeholder};
use strowger_formats::table::{CellFormat, Error, Field, Schema, Table};

use crate::local_time::{self, DAY_MIN, at_minute, minute_of, time_of_day};
use crate::{for_each_row, grid_cells, limits};

/// The field assigned to columns whose heading is a time of day, in a file with one row per day.
const GRID: &str = "calls_at";

/// The columns `start,calls` or `date,time,calls`, or `date` and a column for each time of day.
pub fn schema() -> Schema {
    Schema {
        adjust: Some(|headings, fields| {
            for (heading, field) in headings.iter().zip(fields) {
                if time_of_day(heading).is_some() {
                    *field = Some(GRID.to_owned());
                }
            }
        }),
        ..Schema::new([
            Field::new("start", "intervalstart starttime from_at timestamp datetime time interval beginn zeit uhrzeit 开始时间 时间 时段").with_format(CellFormat::Date),
            date_field(),
            Field::new("calls", "offered callsoffered offeredcalls callvolume volume contacts count anrufe 呼入 呼入量 话务量").with_format(CellFormat::Number),
            Field::new(GRID, "").with_format(CellFormat::Number).repeated(),
        ])
    }
}

pub(crate) fn date_field() -> Field {
    Field::new("date", "day datum tag 日期").with_format(CellFormat::Date)
}

/// Calls per interval of local time.
#[derive(Clone, Debug)]
pub struct Series {
    /// The interval length, a divisor of a day.
    pub interval_min: u16,
    /// The file's times are UTC, and were not converted.
    pub is_utc: bool,
    /// User-facing notes on assumptions.
    pub notes: Vec<String>,
    /// The start of each day's first interval.
    offset_min: u16,
    calls: BTreeMap<DateTime, f64>,
}

/// Interval start, source line and calls.
type Sample = (DateTime, u64, f64);

impl Series {
    /// A series whose intervals are aligned to midnight.
    pub fn new(interval_min: u16, calls: BTreeMap<DateTime, f64>) -> Self {
        Self { interval_min, is_utc: false, notes: Vec::new(), offset_min: 0, calls }
    }

    /// Reads a table of [`schema`], in any order. Times with a UTC offset are converted to `zone`.
    ///
    /// # Errors
    /// A missing column, an invalid value, or irregular or duplicate times.
    pub fn read(table: &Table, zone: Option<&TimeZone>) -> Result<Self, Error> {
        let (mut samples, is_utc) = samples(table, zone)?;
        samples.sort_by_key(|(start, line, _)| (*start, *line));
        let (interval_min, offset_min) = interval(&samples)?;
        let mut series = Self { offset_min, is_utc, ..Self::new(interval_min, BTreeMap::new()) };
        let mut repeated: Option<DateTime> = None;
        for group in samples.chunk_by(|left, right| left.0 == right.0) {
            let (start, line, _) = group[0];
            if start.second() != 0 || minute_of(start.time()) % interval_min != offset_min {
                let what = format!("{start} is not aligned with the file's {interval_min}-minute intervals");
                return Err(Error::new(what, "use one interval length throughout").at(line));
            }
            if let Some((_, duplicate_line, _)) = group.get(1) {
                // The end of DST repeats one hour, at night and once a year.
                let since = repeated.map(|first| start.duration_since(first).as_hours());
                let is_new = since.is_none_or(|hours| hours > 300 * 24);
                if group.len() > 2
                    || interval_min > 60
                    || (4..23).contains(&start.hour())
                    || !(is_new || since == Some(0))
                {
                    let what = format!("{start} is already on line {line}");
                    return Err(Error::new(what, "use one row per interval, summed across queues").at(*duplicate_line));
                }
                if is_new {
                    repeated = Some(start);
                    series.notes.push(format!("{start} occurs twice, as at the end of DST; using the mean"));
                }
            }
            let sum: f64 = group.iter().map(|(_, _, calls)| calls).sum();
            series.calls.insert(start, sum / group.len() as f64);
        }
        Ok(series)
    }

    /// The start and the calls of each interval that has a value, in order.
    pub fn points(&self) -> impl Iterator<Item = (DateTime, f64)> {
        self.calls.iter().map(|(start, calls)| (*start, *calls))
    }

    /// Formats an interval start for output files.
    pub fn label(&self, start: DateTime) -> String {
        let format = match (self.is_utc, self.interval_min, self.offset_min) {
            (true, ..) => "%Y-%m-%dT%H:%M:%SZ",
            (false, DAY_MIN, 0) => "%Y-%m-%d",
            _ => local_time::FORMAT,
        };
        start.strftime(format).to_string()
    }

    /// The starts of a day's intervals, in minutes.
    pub(crate) fn minutes(&self) -> Vec<u16> {
        (self.offset_min..DAY_MIN).step_by(self.interval_min.into()).collect()
    }

    /// The first and last start before a day.
    pub(crate) fn extent(&self, before: Date) -> Option<(DateTime, DateTime)> {
        let starts = || self.calls.range(..DateTime::from(before)).map(|(start, _)| *start);
        starts().next().zip(starts().next_back())
    }

    /// The value of each of a day's intervals.
    pub(crate) fn day(&self, date: Date) -> Vec<Option<f64>> {
        let mut values = vec![None; usize::from(DAY_MIN / self.interval_min)];
        for (start, calls) in self.calls.range(at_minute(date, 0)..at_minute(date, DAY_MIN)) {
            values[usize::from(minute_of(start.time()) / self.interval_min)] = Some(*calls);
        }
        values
    }
}

/// The table's values, and whether their times remain in UTC.
fn samples(table: &Table, zone: Option<&TimeZone>) -> Result<(Vec<Sample>, bool), Error> {
    table.require(&["start", "date"])?;
    let is_grid = table.has(GRID);
    if !is_grid {
        table.require(&["calls"])?;
    }
    let (mut samples, mut is_utc) = (Vec::new(), zone.is_none());
    for_each_row(table, |row| {
        let date = table.value(row, "date");
        let start = if table.has("start") { table.value(row, "start") } else { date };
        let start = start.unwrap_or_default();
        is_utc &= start.ends_with('Z');
        let (date, cells): (_, Vec<(&str, &str)>) = if is_grid {
            (Some(start), grid_cells(table, row, GRID).collect())
        } else {
            (date.filter(|_| table.has("start")), vec![(start, table.value(row, "calls").unwrap_or_default())])
        };
        for (time, text) in cells {
            let start = local_time::parse_on(date, time, zone)?;
            match text.parse::<f64>() {
                Ok(calls) if (0.0..=limits::CALLS_MAX).contains(&calls) => samples.push((start, row.line, calls)),
                _ if is_placeholder(text) => {}
                _ => {
                    let what = format!("invalid number of calls \"{}\"", excerpt(text));
                    return Err(Error::new(
                        what,
                        format!("use 0 to {}, or an empty cell if it is unknown", limits::CALLS_MAX),
                    ));
                }
            }
        }
        if samples.len() > limits::INTERVALS_MAX {
            return Err(Error::new(
                format!("more than {} intervals", limits::INTERVALS_MAX),
                "keep only the last three years",
            ));
        }
        Ok(())
    })?;
    Ok((samples, is_utc))
}

/// Infers the interval and its offset from midnight. Uses the shortest frequent step, so that gaps and typos do not
/// skew it.
fn interval(samples: &[Sample]) -> Result<(u16, u16), Error> {
    let mut steps: BTreeMap<i64, (usize, DateTime)> = BTreeMap::new();
    for pair in samples.windows(2).filter(|pair| pair[0].0 != pair[1].0) {
        let minutes = pair[1].0.duration_since(pair[0].0).as_mins();
        steps.entry(minutes).or_insert((0, pair[0].0)).0 += 1;
    }
    let max = steps.values().map(|(count, _)| *count).max().unwrap_or(0);
    let Some((step, (_, start))) = steps.into_iter().find(|(_, (count, _))| count * 5 >= max) else {
        return Err(Error::new(
            "the file has fewer than two intervals",
            "give a row with start and calls for each interval",
        ));
    };
    match u16::try_from(step) {
        Ok(step) if DAY_MIN.is_multiple_of(step) => Ok((step, minute_of(start.time()) % step)),
        _ => Err(Error::new(
            format!("the rows are {step} minutes apart"),
            "count calls in intervals that divide a day, such as 15, 30 or 60 minutes",
        )),
    }
}
