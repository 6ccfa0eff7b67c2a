//! Renders a statement as one self-contained HTML page for A4 printing.

use jiff::tz::TimeZone;
use minijinja::value::{Serde, Value};
use minijinja::{Environment, Error};
use serde_json::json;
use strowger_api::{Statement, StatementCharge};
use strowger_model::ivr::speech::Language;

use super::shown::{format_time, format_value};
use super::words::{LABELS, label, translate};

/// The `.html` extension enables auto-escaping, since names and outcomes may contain any character.
const NAME: &str = "page.html";

/// The sections of a statement that have metrics, in order.
pub(super) const PARTS: [&str; 10] =
    ["volume", "service", "work", "quality", "outcomes", "chat", "sms", "connector", "email", "fax"];

pub(super) fn render(statement: &Statement, language: Language, zone: &TimeZone) -> Result<String, Error> {
    let words = LABELS.iter();
    let words = words.map(|(name, words)| ((*name).to_owned(), translate(*words, language).into()));
    let words: serde_json::Map<String, serde_json::Value> = words.collect();
    let figures = || statement.figures.iter().chain(&statement.outcomes);
    let parts = PARTS.iter().filter_map(|part| {
        let own = figures().filter(|line| line.part == *part);
        let lines = own.map(|line| {
            let value = format_value(line.value, &line.unit);
            json!({ "title": line.title, "value": value, "words": line.words })
        });
        let lines: Vec<serde_json::Value> = lines.collect();
        let title = label(part, language);
        (!lines.is_empty()).then(|| json!({ "title": title, "lines": lines }))
    });
    let bill = |title: &str, lines: &[StatementCharge], total: [&Option<String>; 2]| {
        let [total, each] = total;
        let title = label(title, language);
        let bill = json!({ "title": title, "lines": lines, "total": total, "each": each });
        (!lines.is_empty()).then_some(bill)
    };
    let paid = [&statement.total, &statement.total_per_contact];
    let spent = [&statement.cost, &statement.cost_per_contact];
    let bills = [bill("prices", &statement.prices, paid), bill("costs", &statement.costs, spent)];
    let contents = json!({
        "language": translate(["en", "zh-CN"], language),
        "words": words,
        "statement": statement,
        "made_at": format_time(&statement.made_at, zone),
        "parts": parts.collect::<Vec<_>>(),
        "bills": bills.into_iter().flatten().collect::<Vec<_>>(),
    });
    let engine = Environment::new();
    let source = include_str!("page.html");
    engine.render_named_str(NAME, source, Value::from(Serde(contents)))
}
