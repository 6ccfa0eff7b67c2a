//! `strowger forecast`: forecasts call volume from the cluster's statistics, or offline from a file.

use std::path::{Path, PathBuf};

use jiff::civil::Date;
use jiff::tz::TimeZone;
use strowger_api::{Forecast, ops};
use strowger_formats::table::{Locale, Table};
use strowger_planning::asterisk::CallLog;
use strowger_planning::forecast::{self, Holidays, Request};
use strowger_planning::limits::HORIZON_DAYS_MAX;
use strowger_planning::series::{self, Series};
use strowger_planning::{local_time, period};

use super::{charts, print_list, print_notes};
use crate::cli::Session;
use crate::cli::table_import::{self, NotationArgs, TableArgs};
use crate::error::{Exit, Failure};
use crate::render::{Output, shape};

/// Selects a forecast.
#[derive(Debug, clap::Args)]
pub struct ForecastArgs {
    /// Work offline from a table with the columns start and calls, or Asterisk's queue log or CDR file
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
    /// Days to forecast; 7 by default, 28 in a backtest
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=i64::from(HORIZON_DAYS_MAX)))]
    days: Option<u16>,
    /// First day; by default today, or the day after the file ends
    #[arg(long, value_name = "DATE")]
    from: Option<String>,
    /// End day (exclusive)
    #[arg(long, value_name = "DATE", requires = "from", conflicts_with = "days")]
    to: Option<String>,
    /// Whole days: tomorrow, next-week, next-month, 14d (the next 14), 2026-11 or a range A..B
    #[arg(long, value_name = "PERIOD", conflicts_with_all = ["from", "to", "days"])]
    period: Option<String>,
    /// Only this queue of the cluster or Asterisk log; by default the sum of all
    #[arg(long, value_name = "NAME")]
    queue: Option<String>,
    /// Interval length; 30m by default. A file keeps its own
    #[arg(long, conflicts_with = "history", value_parser = ["15m", "30m", "60m", "1h", "1d"])]
    interval: Option<String>,
    /// Past and future holidays: dates, or a table with a date column. Repeatable
    #[arg(long, alias = "holiday", value_name = "DATE,…|FILE")]
    holidays: Vec<String>,
    /// Also write an HTML page with charts
    #[arg(long, value_name = "FILE")]
    chart: Option<PathBuf>,
    /// Print the error on past weeks, compared with the four-week mean
    #[arg(long)]
    backtest: bool,
    /// Time zone of the callers, such as Europe/Berlin; the file's UTC times are converted to it
    #[arg(long, value_name = "ZONE", requires = "history", value_parser = TimeZone::get)]
    timezone: Option<TimeZone>,
    #[command(flatten)]
    format: FormatArgs,
}

impl ForecastArgs {
    /// Returns the first day of the forecast and its length in days.
    fn horizon(&self, today: impl FnOnce() -> Result<Date, Failure>) -> Result<(Option<String>, Option<u16>), Failure> {
        let Some(text) = self.period.as_ref().or(self.to.as_ref().and(self.from.as_ref())) else {
            return Ok((self.from.clone(), self.days));
        };
        let today = today()?;
        let parse = |text: &str| {
            period::parse(text, today).ok_or_else(|| {
                Failure::usage(
                    format!("invalid period {text:?}"),
                    "use tomorrow, next-week, 14d, a date, a month or a range A..B",
                )
            })
        };
        let (first, mut end) = parse(text)?;
        if let Some(to) = &self.to {
            end = parse(to)?.0;
        }
        let days = (end - first).get_days();
        let count = u16::try_from(days).ok().filter(|days| (1..=HORIZON_DAYS_MAX).contains(days));
        let count = count.ok_or_else(|| {
            Failure::usage(format!("the period has {days} days"), format!("use 1 to {HORIZON_DAYS_MAX}"))
        })?;
        // Here `14d` means the next 14 days, like `--days 14`.
        let is_length = self.period.is_some() && text.trim().ends_with(['d', 'D']);
        Ok(((!is_length).then(|| first.to_string()), Some(count)))
    }
}

/// Options for reading a file of calls per interval.
#[derive(Debug, clap::Args)]
pub struct FormatArgs {
    /// Read a column, given by heading or number, as start, date or calls. Repeatable
    #[arg(long, value_name = "COLUMN=FIELD", value_parser = table_import::parse_mapping)]
    map: Vec<(String, String)>,
    /// Sheet of the workbook; by default the visible one with matching columns
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
    /// Text encoding, such as gb18030; auto-detected by default
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
    #[command(flatten)]
    notation: NotationArgs,
}

impl FormatArgs {
    /// Reads a history or forecast file.
    pub fn read(&self, file: &Path, zone: Option<&TimeZone>, queue: Option<&str>) -> Result<Series, Failure> {
        let args = TableArgs {
            file: file.to_owned(),
            dry_run: false,
            map: self.map.clone(),
            sheet: self.sheet.clone(),
            encoding: self.encoding.clone(),
        };
        let source = args.source()?;
        let options = args.options_with_locale(Locale::default(), &self.notation);
        let log = CallLog::read(&source, &options, &zone.cloned().unwrap_or(TimeZone::UTC));
        if let Some(log) = log.map_err(|error| args.failure(error))? {
            if let Some(queue) = queue {
                log.require_queue(queue).map_err(|error| args.failure(error))?;
            }
            return Ok(log.series(zone, queue));
        }
        if queue.is_some() {
            return Err(Failure::usage(
                "--queue cannot be used with a table of calls per interval",
                "omit it, or use an Asterisk log",
            ));
        }
        let table = Table::open(&source, &series::schema(), &options).map_err(|error| args.failure(error))?;
        let series = Series::read(&table, zone).map_err(|error| args.failure(error))?;
        if table.ignored().is_empty() {
            print_notes(&table.notes);
        } else {
            table_import::report(&table);
        }
        Ok(series)
    }
}

/// Prints a forecast or its backtest.
pub(in crate::cli) fn run(
    output: Output,
    args: &ForecastArgs,
    session: impl Fn() -> Result<Session, Failure>,
) -> Result<Exit, Failure> {
    let holidays = load_holidays(args, &session)?;
    let (from, days) = args.horizon(|| {
        let zone = match args.history {
            Some(_) => args.timezone.clone().unwrap_or(TimeZone::UTC),
            None => session()?.try_zone()?,
        };
        Ok(jiff::Timestamp::now().to_zoned_datetime(zone).date())
    })?;
    let (forecast, subject): (Forecast, String) = if let Some(file) = &args.history {
        let from = from.as_deref().map(parse_date).transpose()?;
        let request = Request { from, days, backtest: args.backtest, zone: args.timezone.clone() };
        let series = args.format.read(file, args.timezone.as_ref(), args.queue.as_deref())?;
        let forecast = forecast::forecast(&series, &holidays, &request)
            .map_err(|error| table_import::failure("SW0890", file, error))?;
        (forecast, file.file_name().unwrap_or_default().display().to_string())
    } else {
        let dates: Vec<String> = holidays.keys().map(Date::to_string).collect();
        let seconds = args.interval.as_deref().and_then(|text| crate::text::parse_duration_s(text).ok());
        let query = [
            ("queue", args.queue.clone()),
            ("from", from),
            ("days", days.map(|days| days.to_string())),
            ("interval_min", seconds.map(|seconds| (seconds / 60).to_string())),
            ("holidays", (!dates.is_empty()).then(|| dates.join(","))),
            ("backtest", Some(args.backtest.to_string())),
        ];
        (
            session()?.client.call(ops::forecast().params(&query))?,
            args.queue.as_deref().unwrap_or("All queues").to_owned(),
        )
    };
    if let Some(file) = &args.chart {
        charts::write_forecast(file, &subject, &forecast)?;
    }
    print_notes(&forecast.notes);
    if args.backtest {
        print_list(output, &shape::BACKTEST, &forecast.backtest)
    } else {
        print_list(output, &shape::CALL_VOLUME, &forecast.intervals)
    }
}

fn parse_date(text: &str) -> Result<Date, Failure> {
    let time = local_time::parse(text.trim(), None)
        .map_err(|error| Failure::usage(error.what, "use a date such as 2026-03-02"))?;
    Ok(time.date())
}

fn load_holidays(args: &ForecastArgs, session: impl Fn() -> Result<Session, Failure>) -> Result<Holidays, Failure> {
    let mut holidays = Holidays::new();
    for value in &args.holidays {
        if !value.contains(char::is_alphabetic) {
            for text in value.split(',') {
                holidays.insert(parse_date(text)?, None);
            }
            continue;
        }
        let file = TableArgs { file: value.into(), ..TableArgs::default() };
        let schema = forecast::holiday_schema();
        let mut options = match args.history {
            Some(_) => file.options_with_locale(Locale::default(), &args.format.notation),
            None => file.options(&session()?, &args.format.notation)?,
        };
        let mut table = file.open(&schema, &options)?;
        if !table.has("date") {
            options.map.push(("1".to_owned(), "date".to_owned()));
            table = file.open(&schema, &options)?;
        }
        print_notes(&table.notes);
        holidays.extend(forecast::read_holidays(&table).map_err(|error| file.failure(error))?);
    }
    Ok(holidays)
}

#[cfg(test)]
mod tests {
    use clap::{Args, FromArgMatches};

    use super::*;

    #[test]
    fn period_sets_the_horizon() {
        let horizon = |line: &str| {
            let command = ForecastArgs::augment_args(clap::Command::new("forecast").no_binary_name(true));
            let args = ForecastArgs::from_arg_matches(&command.get_matches_from(line.split(' '))).expect("arguments");
            args.horizon(|| Ok(jiff::civil::date(2026, 3, 30))).ok()
        };
        let from = |day: &str, days| Some((Some(day.to_owned()), Some(days)));
        assert_eq!(horizon("--period next-week"), from("2026-04-06", 7));
        assert_eq!(horizon("--from tomorrow --to 2026-04-02"), from("2026-03-31", 2));
        assert_eq!(horizon("--period 14d"), Some((None, Some(14))));
        assert_eq!(horizon("--from today --to today"), None);
        assert_eq!(horizon("--period 400d"), None);
    }
}
