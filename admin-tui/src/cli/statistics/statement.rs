//! `strowger statement …`: a client's monthly statement, its underlying calls, and exports.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use serde_json::{Value, json};
use strowger_api::{Statement, StatementCharge, StatementFigure, ops};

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
        StatementVerb::Show(asked) if asked.calls.is_some() || asked.outcome.is_some() => calls(session, asked),
        StatementVerb::Show(asked) => show(session, asked),
        StatementVerb::Export(asked) => export(session, asked),
    }
}

fn show(session: &Session, asked: &ShowArgs) -> Result<Exit, Failure> {
    let request = ops::statement_show(&asked.client, &asked.month);
    if session.output == Output::Json {
        let statement = session.client.call(request.json())?;
        return session.print(&render::json(&statement));
    }
    let statement = session.client.call(request)?;
    if session.output == Output::Csv {
        let lines = lines(&statement);
        return session.print(&render::list(Output::Csv, &shape::STATEMENT, &lines));
    }
    let zone = session.zone();
    session.print(&in_words(&statement, |time| text::local(time, &zone)))
}

/// Lists the calls counted in a metric, or those with an outcome.
fn calls(session: &Session, asked: &ShowArgs) -> Result<Exit, Failure> {
    let figure = asked.calls.clone();
    let selection = CdrFilterArgs {
        client: Some(asked.client.clone()),
        month: Some(asked.month.clone()),
        statement: Some(figure.unwrap_or_else(|| "contacts".to_owned())),
        outcome: asked.outcome.clone(),
        ..CdrFilterArgs::default()
    };
    let wanted = ListArgs { selection, limit: Some(limits::FIGURE_CALLS_MAX), ..ListArgs::default() };
    cdr::list(session, &wanted)
}

fn export(session: &Session, asked: &ExportArgs) -> Result<Exit, Failure> {
    let format = format_of(&asked.file)?;
    let request = ops::statement_export(&asked.client, &asked.month)
        .param("format", format)
        .param("costs", asked.costs)
        .params(&[("language", asked.language.clone())]);
    recording::download_audio(session, request.target(), &asked.file)
}

fn format_of(file: &Path) -> Result<&'static str, Failure> {
    let ending = file.extension().unwrap_or_default();
    let mut formats = ["html", "xlsx"].into_iter();
    let format = formats.find(|format| ending.eq_ignore_ascii_case(format));
    format.ok_or_else(|| Failure::usage(format!("unsupported file type {}", file.display()), "use .html or .xlsx"))
}

/// Formats a metric's value according to its unit.
fn told(figure: &StatementFigure) -> String {
    match (figure.value, figure.unit.as_str()) {
        (None, _) => "-".to_owned(),
        (Some(ms), "ms") => text::duration(ms),
        (Some(share), "permille") => text::format_percent(share),
        (Some(count), _) => count.to_string(),
    }
}

/// All values as rows of a single table, for CSV output.
fn lines(statement: &Statement) -> Vec<Value> {
    let figures = statement.figures.iter().chain(&statement.outcomes);
    let figures = figures.map(|line| {
        json!({ "part": line.part, "name": line.name, "title": line.title, "value": line.value,
            "unit": line.unit })
    });
    let charges = |part: &'static str, lines: &[StatementCharge]| -> Vec<Value> {
        let lines = lines.iter().map(|line| {
            json!({ "part": part, "name": line.per, "title": line.title, "value": quantity(line),
                "unit": "units", "price": line.price, "sum": line.sum })
        });
        lines.collect()
    };
    let prices = charges("prices", &statement.prices);
    let costs = charges("costs", &statement.costs);
    figures.chain(prices).chain(costs).collect()
}

fn quantity(line: &StatementCharge) -> Value {
    line.hours.as_deref().map_or(Value::from(line.units), Value::from)
}

/// Formats the statement for the terminal.
fn in_words(statement: &Statement, clock: impl Fn(&str) -> String) -> String {
    let mut text = heading(statement, clock);
    let figures = statement.figures.iter().chain(&statement.outcomes);
    let figures = figures.map(|line| {
        let name = (line.calls.is_some() && line.part != "outcomes").then_some(&line.name);
        json!({ "part": line.part, "title": line.title, "told": told(line), "words": line.words,
            "calls": name })
    });
    let figures: Vec<Value> = figures.collect();
    if !figures.is_empty() {
        let table = render::list(Output::Table, &shape::STATEMENT, &figures);
        text.push_str(&format!("\n{table}"));
    }
    let (paid, spent) = (&statement.total, &statement.cost);
    let each = [&statement.total_per_contact, &statement.cost_per_contact];
    text.push_str(&money(statement, "price", &statement.prices, [paid, each[0]]));
    let house = "internal cost";
    text.push_str(&money(statement, house, &statement.costs, [spent, each[1]]));
    if !statement.prices.is_empty() || !statement.costs.is_empty() {
        text.push_str(&format!("{}\n", text::sanitise(&statement.rounding)));
    }
    if !statement.changes.is_empty() {
        let changes: Vec<Value> = statement.changes.iter().map(|one| json!(one)).collect();
        let table = render::list(Output::Table, &shape::STATEMENT_CHANGE, &changes);
        text.push_str(&format!("\nchanged since it was sent\n{table}"));
    }
    text.push_str("\nto list the underlying calls, use --calls NAME or --outcome NAME\n");
    text
}

/// The client, the month, and when the statement was generated.
fn heading(statement: &Statement, clock: impl Fn(&str) -> String) -> String {
    let mut text = format!("{}, {}", text::sanitise(&statement.title), statement.month);
    if !statement.is_over {
        text.push_str(", month to date");
    }
    if !statement.made_at.is_empty() {
        text.push_str(&format!("\ngenerated {}", clock(&statement.made_at)));
    }
    if let Some(sent_at) = &statement.sent_at {
        text.push_str(&format!("\nsent with data as of {}", clock(sent_at)));
    }
    if let Some(deleted_to) = &statement.deleted_to_at {
        let until = clock(deleted_to);
        text.push_str(&format!("\nCDRs up to {until} have expired, so the statement cannot be recalculated"));
    }
    text.push('\n');
    text
}

/// Formats charges with their total and per-contact amount; empty if there are none.
fn money(
    statement: &Statement,
    title: &str,
    charges: &[StatementCharge],
    [total, each]: [&Option<String>; 2],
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
    let each = each.as_deref().unwrap_or("-");
    format!("\n{title}\n{table}total {}, per contact {each}\n", total.trim_end())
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
    fn people_read_the_month_with_the_names_that_lead_on() {
        let told = in_words(&statement(), str::to_owned);
        for wanted in [
            "Acme, 2026-11, month to date",
            "79.3%",
            "1:01",
            "total 9.60 CNY, per contact 0.80",
            "changed since it was sent",
        ] {
            assert!(told.contains(wanted), "{wanted}: {told}");
        }
        let answered = told.lines().find(|line| line.contains("answered by"));
        assert!(answered.is_some_and(|line| line.ends_with("answered")), "{told}");
        assert!(!told.contains("internal cost"), "{told}");
    }

    #[test]
    fn programs_get_one_table_of_all_numbers() {
        let table = render::list(Output::Csv, &shape::STATEMENT, &lines(&statement()));
        let lines: Vec<&str> = table.lines().collect();
        assert_eq!(lines[0], "part,name,title,value,unit,price,sum");
        assert_eq!(lines[1], "volume,answered,answered,12,calls,,");
        assert_eq!(lines[5], "prices,call,call with a talk,12,units,0.80,9.60");
    }
}
