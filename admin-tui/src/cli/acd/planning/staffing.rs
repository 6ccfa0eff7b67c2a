//! `strowger staffing`: an offline Erlang calculator for agents and trunk channels.

use std::path::PathBuf;

use serde_json::{Value, json};
use strowger_planning::erlang::{self, Load};
use strowger_planning::limits::{BACKLOG_MAX, CALLS_MAX, SERVERS_MAX};
use strowger_planning::rounded;

use super::forecast::FormatArgs;
use super::{format_percentages, parse_fraction, print_list, print_notes};
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};

/// The offered traffic and the service targets.
#[derive(Debug, clap::Args)]
#[command(
    allow_negative_numbers = true,
    group(clap::ArgGroup::new("traffic").required(true)),
    group(clap::ArgGroup::new("trunk").conflicts_with_all(["target", "patience", "shrinkage", "max_occupancy", "agents"]))
)]
pub struct StaffingArgs {
    /// Calls offered per interval
    #[arg(long, value_name = "N", group = "traffic", value_parser = parse_amount)]
    calls: Option<f64>,
    /// Traffic intensity, instead of --calls
    #[arg(long, value_name = "N", group = "traffic", value_parser = parse_amount)]
    erlangs: Option<f64>,
    /// Calculate each interval of a table with the columns start and calls
    #[arg(long, value_name = "FILE", group = "traffic")]
    forecast: Option<PathBuf>,
    /// Interval of --calls
    #[arg(long, value_name = "DURATION", default_value = "30m", value_parser = parse_interval, conflicts_with_all = ["erlangs", "forecast"])]
    interval: f64,
    /// Average handling time, such as 180s or 3:00; for trunks, the whole call including IVR and queue
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    aht: Option<f64>,
    /// Service level: the percentage of calls to answer within this many seconds
    #[arg(long, value_name = "PERCENT/SECONDS", default_value = "80/20", value_parser = parse_target)]
    target: (f64, f64),
    /// Mean time until a waiting caller abandons; selects Erlang A instead of Erlang C
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    patience: Option<f64>,
    /// Scheduled time lost to breaks, training and absence, such as 30%
    #[arg(long, value_name = "PERCENT", value_parser = parse_fraction)]
    shrinkage: Option<f64>,
    /// Add agents until their occupancy is at most this, such as 85%
    #[arg(long, value_name = "PERCENT", value_parser = parse_positive_fraction, conflicts_with = "agents")]
    max_occupancy: Option<f64>,
    /// Show the service that this many scheduled agents give
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(SERVERS_MAX)))]
    agents: Option<u32>,
    /// Erlang B: find the trunk channels for this blocking probability, such as 1%
    #[arg(long, value_name = "PERCENT", group = "trunk", value_parser = parse_positive_fraction)]
    blocking: Option<f64>,
    /// Erlang B: show the blocking probability of this many trunk channels
    #[arg(long, value_name = "N", group = "trunk", value_parser = clap::value_parser!(u32).range(1..=i64::from(SERVERS_MAX)))]
    channels: Option<u32>,
    #[command(flatten)]
    format: FormatArgs,
}

/// Prints the result for one interval, or for each interval in a file.
pub fn run(output: Output, args: &StaffingArgs) -> Result<Exit, Failure> {
    let is_trunk = args.blocking.is_some() || args.channels.is_some();
    let solve = |erlangs: f64| {
        if is_trunk { args.solve_trunk(erlangs) } else { args.solve_queue(erlangs) }
    };
    let Some(file) = &args.forecast else {
        let erlangs = match args.erlangs {
            Some(erlangs) => erlangs,
            None => args.calls.unwrap_or(0.0) * args.handling_s()? / args.interval,
        };
        let shape = if is_trunk { &shape::TRUNK_SIZE } else { &shape::STAFFING };
        return crate::cli::print(&render::item(output, shape, &format_percentages(output, solve(erlangs)?)));
    };
    let series = args.format.read(file, None, None)?;
    if series.interval_min > 60 {
        let what = format!("the file's {}-minute intervals hide the peaks", series.interval_min);
        return Err(Failure::usage(what, "use intervals of at most an hour"));
    }
    print_notes(&series.notes);
    let mut rows = Vec::new();
    for (start, calls) in series.points() {
        let mut row = solve(calls * args.handling_s()? / f64::from(series.interval_min * 60))?;
        row["start"] = json!(series.label(start));
        row["calls"] = json!(calls);
        rows.push(row);
    }
    print_list(output, if is_trunk { &shape::TRUNK_INTERVAL } else { &shape::STAFFING_INTERVAL }, &rows)
}

impl StaffingArgs {
    fn handling_s(&self) -> Result<f64, Failure> {
        self.aht.ok_or_else(|| Failure::usage("the average handling time is missing", "specify it, such as --aht 180s"))
    }

    fn solve_queue(&self, erlangs: f64) -> Result<Value, Failure> {
        let (handling_s, (goal, target_s)) = (self.handling_s()?, self.target);
        let load = Load { calls_per_s: erlangs / handling_s, handling_s, target_s, patience_s: self.patience };
        if load.calls_per_s * self.patience.unwrap_or(0.0) > f64::from(BACKLOG_MAX) {
            return Err(Failure::usage(
                format!("more than {BACKLOG_MAX} calls arrive within the mean patience time"),
                "check the units, or omit --patience",
            ));
        }
        let shrinkage = self.shrinkage.unwrap_or(0.0);
        let suffices = |agents| {
            let service = load.service(agents);
            service.service_level >= goal && rounded(service.occupancy, 9) <= self.max_occupancy.unwrap_or(1.0)
        };
        let staffed = self.agents.map(|agents| erlang::after_shrinkage(agents.into(), shrinkage));
        let available =
            staffed.or_else(|| erlang::min_servers(suffices)).ok_or_else(|| too_large_error(erlangs, "agents"))?;
        let service = load.service(available);
        Ok(json!({
            "model": if self.patience.is_some() { "Erlang A" } else { "Erlang C" },
            "erlangs": rounded(erlangs, 4),
            "agents": self.agents.unwrap_or(erlang::before_shrinkage(available, shrinkage)),
            "shrinkage": shrinkage,
            "available_agents": available,
            "service_level": service.service_level,
            "wait_probability": service.wait_probability,
            "mean_wait_ms": service.mean_wait_s.map(|seconds| (seconds * 1_000.0).round() as u64),
            "abandoned": service.abandoned,
            "occupancy": service.occupancy,
            "overloaded": service.mean_wait_s.is_none(),
        }))
    }

    fn solve_trunk(&self, erlangs: f64) -> Result<Value, Failure> {
        let needed = self
            .blocking
            .and_then(|limit| erlang::min_servers(|channels| erlang::blocking(channels, erlangs) <= limit));
        let channels = self.channels.or(needed).ok_or_else(|| too_large_error(erlangs, "channels"))?;
        Ok(
            json!({"model": "Erlang B", "erlangs": rounded(erlangs, 4), "channels": channels, "blocking": erlang::blocking(channels, erlangs)}),
        )
    }
}

fn too_large_error(erlangs: f64, servers: &str) -> Failure {
    Failure::usage(
        format!("{erlangs:.0} erlangs need more than {SERVERS_MAX} {servers}"),
        "check the units of --interval and --aht",
    )
}

fn parse_amount(text: &str) -> Result<f64, String> {
    let number = text.parse::<f64>().ok().filter(|number| (0.0..=CALLS_MAX).contains(number));
    number.ok_or_else(|| format!("use a number from 0 to {CALLS_MAX}"))
}

fn parse_positive_fraction(text: &str) -> Result<f64, String> {
    parse_fraction(text)
        .ok()
        .filter(|fraction| *fraction > 0.0)
        .ok_or_else(|| "use a percentage above 0% and below 100%".to_owned())
}

/// Parses `180`, `3:00`, `2.5m` or `2m30s` as seconds.
fn parse_seconds(text: &str) -> Option<f64> {
    let clock = || {
        let (minutes, seconds) = text.split_once(':')?;
        Some(60.0 * parse_amount(minutes).ok()? + parse_amount(seconds).ok()?)
    };
    let with_units = || Some(text.parse::<jiff::SignedDuration>().ok()?.as_secs_f64());
    parse_amount(text).ok().or_else(clock).or_else(with_units).filter(|seconds| (0.0..=86_400.0).contains(seconds))
}

fn parse_duration(text: &str) -> Result<f64, &'static str> {
    parse_seconds(text).filter(|seconds| *seconds >= 1.0).ok_or("use a duration from 1s to 24h, such as 180s or 30m")
}

/// Parses an interval. A unit is required, because a bare `30` could mean minutes or seconds.
fn parse_interval(text: &str) -> Result<f64, &'static str> {
    if text.ends_with(char::is_alphabetic) { parse_duration(text) } else { Err("specify a unit, such as 30m or 1h") }
}

fn parse_target(text: &str) -> Result<(f64, f64), &'static str> {
    let target = text
        .split_once('/')
        .and_then(|(goal, threshold)| parse_positive_fraction(goal).ok().zip(parse_seconds(threshold)));
    target.ok_or("use a percentage below 100 and a time, such as 80/20 for 80 % within 20 s")
}
