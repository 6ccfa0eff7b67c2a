//! `strowger statement …`: a client's monthly statement, its underlying calls, and exports.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use serde_json::{Value, json};
use strowger_api::{Statement, StatementCharge, StatementMetric, ops};

use crate::cli::call::cdr::{self, CdrFilterArgs, ListArgs};
use crate::cli::{Session, recording};
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::{limits, text};

/// Statement subcommands.
#[derive(Debug, Subcommand)]
pub enum StatementVerb {
    /// Show a month's call volume, service level, outcomes and charges
    Show(ShowArgs),
    /// Export a statement for the client as printable .html or .xlsx
    Export(ExportArgs),
    /// Print the public key that verifies signed statements
    Key {
        /// Client name
        client: String,
    },
}

/// Selects a statement, or the calls behind one of its metrics.
#[derive(Debug, clap::Args)]
pub struct ShowArgs {
    /// Client name
    pub client: String,
    /// Month, such as 2026-11; defaults to the current month
    #[arg(long, value_name = "MONTH", default_value = "now")]
    pub month: String,
    /// List the calls counted in a statistic, such as `contacts` or `answered_late`
    #[arg(long, value_name = "STATISTIC")]
    pub calls: Option<String>,
    /// List the calls with this outcome
    #[arg(long, value_name = "NAME", conflicts_with = "calls")]
    pub outcome: Option<String>,
}

/// Arguments of `statement export`.
#[derive(Debug, clap::Args)]
pub struct ExportArgs {
    /// Client name
    pub client: String,
    /// Output file (.html or .xlsx); overwritten if it exists
    pub file: PathBuf,
    /// Month, such as 2026-11; defaults to the current month
    #[arg(long, value_name = "MONTH", default_value = "now")]
    pub month: String,
    /// en or zh; defaults to the language of the site's country
    #[arg(long, value_name = "LANGUAGE")]
    pub language: Option<String>,
    /// Include internal costs; do not send this version to the client
    #[arg(long)]
    pub costs: bool,
}

pub fn run(session: &Session, verb: &StatementVerb) -> Result<Exit, Failure> {
    match verb {
        StatementVerb::Show(args) if args.calls.is_some() || args.outcome.is_some() => list_calls(session, args),
        StatementVerb::Show(args) => show(session, args),
        StatementVerb::Export(args) => export(session, args),
        StatementVerb::Key { client } => {
            let key = session.client.call(ops::statement_show(client, "now"))?.signing_key;
            match session.output {
                _ if key.is_empty() => Err(Failure::usage("this node cannot sign statements", "upgrade it")),
                Output::Json => session.print(&render::json(&json!({ "signing_key": key }))),
                Output::Table | Output::Csv => session.print(&key),
            }
        }
    }
}

fn show(session: &Session, args: &ShowArgs) -> Result<Exit, Failure> {
    let request = ops::statement_show(&args.client, &args.month);
    if session.output == Output::Json {
        let statement = session.client.call(request.json())?;
        return session.print(&render::json(&statement));
    }
    let statement = session.client.call(request)?;
    if session.output == Output::Csv {
        let lines = csv_rows(&statement);
        return session.print(&render::list(Output::Csv, &shape::STATEMENT, &lines));
    }
    let zone = session.zone();
    session.print(&format_statement(&statement, |time| text::format_local_time(time, &zone)))
}

/// Lists the calls counted in a metric, or those with an outcome.
fn list_calls(session: &Session, args: &ShowArgs) -> Result<Exit, Failure> {
    let metric = args.calls.clone();
    let selection = CdrFilterArgs {
        client: Some(args.client.clone()),
        month: Some(args.month.clone()),
        statement: Some(metric.unwrap_or_else(|| "contacts".to_owned())),
        outcome: args.outcome.clone(),
        ..CdrFilterArgs::default()
    };
    let list_args = ListArgs { selection, limit: Some(limits::DRILL_DOWN_CALLS_MAX), ..ListArgs::default() };
    cdr::list(session, &list_args)
}

fn export(session: &Session, args: &ExportArgs) -> Result<Exit, Failure> {
    let format = export_format(&args.file)?;
    let request = ops::statement_export(&args.client, &args.month)
        .param("format", format)
        .param("costs", args.costs)
        .params(&[("language", args.language.clone())]);
    recording::download_to_file(session, request.target(), &args.file)
}

fn export_format(file: &Path) -> Result<&'static str, Failure> {
    let extension = file.extension().unwrap_or_default();
    let mut formats = ["html", "xlsx"].into_iter();
    let format = formats.find(|format| extension.eq_ignore_ascii_case(format));
    format.ok_or_else(|| Failure::usage(format!("unsupported file type {}", file.display()), "use .html or .xlsx"))
}

/// Formats a metric's value according to its unit.
fn format_metric(metric: &StatementMetric) -> String {
    match (metric.value, metric.unit.as_str()) {
        (None, _) => "-".to_owned(),
        (Some(ms), "ms") => text::duration(ms),
        (Some(ratio), "permille") => text::format_percent(ratio),
        (Some(count), _) => count.to_string(),
    }
}

/// All values as rows of a single table, for CSV output.
fn csv_rows(statement: &Statement) -> Vec<Value> {
    let stats = statement.metrics.iter().chain(&statement.outcomes);
    let stats = stats.map(|line| {
        json!({ "part": line.section, "name": line.name, "title": line.title, "value": line.value,
            "unit": line.unit })
    });
    let charges = |section: &'static str, lines: &[StatementCharge]| -> Vec<Value> {
        let lines = lines.iter().map(|line| {
            json!({ "part": section, "name": line.per, "title": line.title, "value": quantity(line),
                "unit": "units", "price": line.price, "sum": line.sum })
        });
        lines.collect()
    };
    let prices = charges("prices", &statement.prices);
    let costs = charges("costs", &statement.costs);
    stats.chain(prices).chain(costs).collect()
}

fn quantity(line: &StatementCharge) -> Value {
    line.hours.as_deref().map_or(Value::from(line.units), Value::from)
}

/// Formats the statement for the terminal.
fn format_statement(statement: &Statement, format_time: impl Fn(&str) -> String) -> String {
    let mut text = heading(statement, format_time);
    let stats = statement.metrics.iter().chain(&statement.outcomes);
    let stats = stats.map(|line| {
        let name = (line.calls.is_some() && line.section != "outcomes").then_some(&line.name);
        json!({ "part": line.section, "title": line.title, "told": format_metric(line), "words": line.description,
            "calls": name })
    });
    let stats: Vec<Value> = stats.collect();
    if !stats.is_empty() {
        let table = render::list(Output::Table, &shape::STATEMENT, &stats);
        text.push_str(&format!("\n{table}"));
    }
    let (total, cost) = (&statement.total, &statement.cost);
    let per_contact = [&statement.total_per_contact, &statement.cost_per_contact];
    text.push_str(&format_charges(statement, "price", &statement.prices, [total, per_contact[0]]));
    let cost_title = "internal cost";
    text.push_str(&format_charges(statement, cost_title, &statement.costs, [cost, per_contact[1]]));
    if !statement.prices.is_empty() || !statement.costs.is_empty() {
        text.push_str(&format!("{}\n", text::sanitise(&statement.rounding)));
    }
    if !statement.changes.is_empty() {
        let changes: Vec<Value> = statement.changes.iter().map(|change| json!(change)).collect();
        let table = render::list(Output::Table, &shape::STATEMENT_CHANGE, &changes);
        text.push_str(&format!("\nchanged since it was sent\n{table}"));
    }
    text.push_str("\nto list the underlying calls, use --calls NAME or --outcome NAME\n");
    text
}

/// The client, the month, and when the statement was generated.
fn heading(statement: &Statement, format_time: impl Fn(&str) -> String) -> String {
    let mut text = format!("{}, {}", text::sanitise(&statement.title), statement.month);
    if !statement.is_complete {
        text.push_str(", month to date");
    }
    if !statement.generated_at.is_empty() {
        text.push_str(&format!("\ngenerated {}", format_time(&statement.generated_at)));
    }
    if let Some(sent_at) = &statement.sent_at {
        text.push_str(&format!("\nsent with data as of {}", format_time(sent_at)));
    }
    if let Some(deleted_to) = &statement.deleted_to_at {
        let until = format_time(deleted_to);
        text.push_str(&format!("\nCDRs up to {until} have expired, so the statement cannot be recalculated"));
    }
    text.push('\n');
    text
}

/// Formats charges with their total and per-contact amount; empty if there are none.
fn format_charges(
    statement: &Statement,
    title: &str,
    charges: &[StatementCharge],
    [total, per_contact]: [&Option<String>; 2],
) -> String {
    let Some(total) = total.as_ref().filter(|_| !charges.is_empty()) else {
        return String::new();
    };
    let row = |line: &StatementCharge| {
        let mut row = json!(line);
        row["units"] = quantity(line);
        row
    };
    let lines: Vec<Value> = charges.iter().map(row).collect();
    let table = render::list(Output::Table, &shape::STATEMENT_CHARGE, &lines);
    let total = format!("{total} {}", text::sanitise(&statement.currency));
    let per_contact = per_contact.as_deref().unwrap_or("-");
    format!("\n{title}\n{table}total {}, per contact {per_contact}\n", total.trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn statement() -> Statement {
        let statement = json!({
            "client": "acme", "title": "Acme", "month": "2026-11", "is_over": false,
            "made_at": "2026-11-22T01:00:00.000Z", "currency": "CNY",
            "figures": [
                {"name": "answered", "part": "volume", "title": "answered", "value": 12,
                    "unit": "calls", "words": "answered by an agent", "calls": "/v1/cdrs"},
                {"name": "sl_permille", "part": "service", "title": "service level", "value": 793,
                    "unit": "permille"},
                {"name": "aht_ms", "part": "work", "title": "average handling time",
                    "value": 61_000, "unit": "ms"}],
            "outcomes": [{"name": "order", "part": "outcomes", "title": "order", "value": 3,
                "unit": "calls", "calls": "/v1/cdrs"}],
            "prices": [{"per": "call", "title": "call with a talk", "units": 12, "price": "0.80",
                "sum": "9.60"}],
            "total": "9.60", "total_per_contact": "0.80", "rounding": "Sums are exact.",
            "changes": [{"title": "order", "sent": "2", "now": "3"}],
        });
        serde_json::from_value(statement).expect("valid statement")
    }

    #[test]
    fn table_shows_metrics_and_drill_down_names() {
        let text = format_statement(&statement(), str::to_owned);
        for expected in [
            "Acme, 2026-11, month to date",
            "79.3%",
            "1:01",
            "total 9.60 CNY, per contact 0.80",
            "changed since it was sent",
        ] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
        let answered = text.lines().find(|line| line.contains("answered by"));
        assert!(answered.is_some_and(|line| line.ends_with("answered")), "{text}");
        assert!(!text.contains("internal cost"), "{text}");
    }

    #[test]
    fn csv_has_all_values_in_one_table() {
        let table = render::list(Output::Csv, &shape::STATEMENT, &csv_rows(&statement()));
        let lines: Vec<&str> = table.lines().collect();
        assert_eq!(lines[0], "part,name,title,value,unit,price,sum");
        assert_eq!(lines[1], "volume,answered,answered,12,calls,,");
        assert_eq!(lines[5], "prices,call,call with a talk,12,units,0.80,9.60");
    }
}
