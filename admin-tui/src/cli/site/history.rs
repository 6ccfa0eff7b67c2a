//! `strowger site history`: configuration versions with their authors and diffs.

use std::io::{self, IsTerminal};

use serde_json::Value;
use strowger_api::{SiteVersion, ops};

use crate::cli::Session;
use crate::cli::listing::TimeRange;
use crate::error::{Exit, Failure};
use crate::render::{Output, shape};
use crate::text;

/// Selects versions.
#[derive(Debug, clap::Args)]
pub struct HistoryArgs {
    /// Show this version's diff
    #[arg(id = "number", value_name = "VERSION", conflicts_with_all = ["from", "to"])]
    version: Option<u64>,
    /// Compare it with this version instead of the preceding one
    #[arg(long, value_name = "VERSION", requires = "number")]
    base: Option<u64>,
    /// List versions older than this one
    #[arg(long, value_name = "VERSION", conflicts_with = "number")]
    before: Option<u64>,
    #[command(flatten)]
    period: TimeRange,
}

pub(super) fn run(session: &Session, args: &HistoryArgs) -> Result<Exit, Failure> {
    if let Some(version) = args.version {
        return show(session, version, args.base);
    }
    let request = ops::site_history()
        .params(&[("before", args.before.map(|version| version.to_string()))])
        .params(&args.period.query());
    // Scripts parse the piped table, which has all versions and their hashes.
    if session.output != Output::Table || !io::stdout().is_terminal() {
        return session.list(request, &shape::SITE_VERSION);
    }
    let mut versions: Vec<Value> = session.client.call(request.param("diff", true).json_items())?;
    for version in &mut versions {
        let first = version["diff"][0].as_str().unwrap_or_default();
        let first = text::fit(first, 60).trim_end().to_owned();
        version["change"] = match version["diff"].as_array().map_or(0, Vec::len) {
            0 | 1 => first.into(),
            count => format!("{first} (+{})", count - 1).into(),
        };
    }
    session.localise(&shape::SITE_VERSION, &mut versions);
    session.print_rows(&shape::SITE_VERSION_CHANGE, &versions)?;
    if let Some(oldest @ 2..) = versions.last().and_then(|version| version["version"].as_u64()) {
        eprintln!("older versions: strowger site history --before {oldest}");
    }
    Ok(Exit::Done)
}

fn show(session: &Session, number: u64, base: Option<u64>) -> Result<Exit, Failure> {
    let request = ops::site_history()
        .param("diff", true)
        .param("limit", 1)
        .param("before", number.saturating_add(1))
        .params(&[("base", base.map(|version| version.to_string()))]);
    let versions: Vec<SiteVersion> = session.client.call(request)?;
    let Some(version) = versions.into_iter().find(|version| version.version == number) else {
        return Err(Failure::usage(format!("no such site version {number}"), "list them with `strowger site history`"));
    };
    if session.output != Output::Table {
        return session.print_item(&shape::SITE_VERSION, &serde_json::json!(version));
    }
    let mut heading = vec![format!("version {number}"), text::format_local_time(&version.applied_at, &session.zone())];
    heading.extend(version.author.into_iter().chain(version.operation));
    let mut lines = vec![heading.join(", ")];
    match version.diff {
        None => lines.push("diff unavailable on this node".to_owned()),
        Some(diff) if diff.is_empty() => lines.push("no changes to settings that you may read".to_owned()),
        Some(diff) => lines.extend(diff),
    }
    let lines: Vec<_> = lines.iter().map(|line| text::sanitise(line)).collect();
    let preview = version.preview.map(|preview| super::preview::text(session, &preview));
    session.print(&(lines.join("\n") + "\n" + &preview.unwrap_or_default()))
}
