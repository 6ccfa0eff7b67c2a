//! Gives every command that queries history the options `--period`, `--from` and `--to`. Each command declares only the
//! options that its API request takes. This module adds the missing ones, and translates them into the declared ones in
//! the site's time zone.

use std::ffi::OsString;

use clap::{Arg, ArgMatches, Command};
use jiff::civil::Date;
use strowger_planning::period::{self, FORMS};

use super::{option, takes_time};
use crate::error::Failure;

// IDs of the added options.
const PERIOD: &str = "added_period";
const FROM: &str = "added_from";
const TO: &str = "added_to";

/// Adds the period options that a command does not declare itself.
pub(super) fn add_options(command: Command) -> Command {
    let declared = ["from", "to", "period", "month", "today", "yesterday", "findings"];
    let declared = declared.into_iter().filter_map(|long| option(&command, long));
    let declared: Vec<clap::Id> = declared.map(|arg| arg.get_id().clone()).collect();
    let added = |id: &'static str, long: &'static str, value: &'static str| {
        Arg::new(id).long(long).value_name(value).conflicts_with_all(declared.clone())
    };
    let period = added(PERIOD, "period", "PERIOD");
    let range = [
        added(FROM, "from", "DATE").help("First day, such as yesterday or 2026-11-01"),
        added(TO, "to", "DATE").requires(FROM).help("End day (exclusive); by default, today is included"),
    ];
    let has = |long| option(&command, long).is_some();
    match (option(&command, "from").is_some_and(takes_time), has("period"), has("month")) {
        (true, false, _) => {
            command.arg(period.help("Whole days: today, yesterday, last-week, 7d, 2026-11-22, 2026-11 or a range A..B"))
        }
        (false, true, _) if !has("from") => command.args(range),
        (false, false, true) => command
            .mut_arg("month", |month| month.hide(true))
            .arg(
                period
                    .conflicts_with_all([FROM, TO])
                    .help("A month, such as last-month or 2026-11; defaults to this month"),
            )
            .args(range),
        _ => command,
    }
}

/// Rewrites a command line, replacing the added period options with those that the command declares. Returns `None` if
/// it uses no added option.
pub fn translate(
    line: &[OsString],
    matches: &ArgMatches,
    today: impl FnOnce() -> Result<Date, Failure>,
) -> Result<Option<Vec<OsString>>, Failure> {
    if let Some((_, inner)) = matches.subcommand() {
        return translate(line, inner, today);
    }
    let value = |id: &str| matches.try_get_one::<String>(id).ok().flatten();
    let Some(text) = value(PERIOD).or(value(FROM)) else {
        return Ok(None);
    };
    let today = today()?;
    let days = |text: &str| {
        period::parse(text, today)
            .ok_or_else(|| Failure::usage(format!("invalid period {text:?}"), format!("use whole days: {FORMS}")))
    };
    let (first, mut end) = days(text)?;
    if let Some(to) = value(TO) {
        end = days(to)?.0;
    } else if value(FROM).is_some() {
        end = end.max(days("today")?.1);
    }
    let last = end.yesterday().ok().filter(|last| first <= *last);
    let last =
        last.ok_or_else(|| Failure::usage("the period is empty", "--to is exclusive: set it to a day after --from"))?;
    // `--month` has a default only in monthly commands, so a value here identifies one.
    let declared = if value("month").is_some() {
        if first.day() != 1 || !(last == first.last_of_month() || last == today && first == today.first_of_month()) {
            return Err(Failure::usage(
                format!("{first}..{last} is not a calendar month"),
                "use a period such as last-month or 2026-11",
            ));
        }
        vec![format!("--month={}", first.strftime("%Y-%m"))]
    } else if value(FROM).is_some() {
        vec![format!("--period={first}..{last}")]
    } else if (first..end).contains(&today) {
        // A period that includes today ends now, so `--to` is omitted.
        vec![format!("--from={first}")]
    } else {
        vec![format!("--from={first}"), format!("--to={end}")]
    };
    Ok(Some(replace(line, declared)))
}

/// Replaces the period options with `declared`.
fn replace(line: &[OsString], mut declared: Vec<String>) -> Vec<OsString> {
    let (mut result, mut args) = (Vec::new(), line.iter());
    while let Some(arg) = args.next() {
        let text = arg.to_string_lossy();
        if matches!(text.split('=').next(), Some("--period" | "--from" | "--to")) {
            result.extend(declared.drain(..).map(OsString::from));
            if !text.contains('=') {
                args.next();
            }
            continue;
        }
        result.push(arg.clone());
        if text == "--" {
            break;
        }
    }
    result.extend(args.cloned());
    result
}
