//! Renders a statement as one self-contained HTML page for A4 printing.

use jiff::tz::TimeZone;
use minijinja::value::{Serde, Value};
use minijinja::{Environment, Error};
use serde_json::json;
use strowger_api::{Statement, StatementCharge};
use strowger_model::ivr::announcement::Language;

use super::labels::{LABELS, label, translate};
use super::view::{format_time, format_value};

/// The `.html` extension enables auto-escaping, since names and outcomes may contain any character.
const TEMPLATE_NAME: &str = "page.html";

/// The sections of a statement that have metrics, in order.
pub(super) const SECTIONS: [&str; 10] =
    ["volume", "service", "work", "quality", "outcomes", "chat", "sms", "connector", "email", "fax"];

pub(super) fn render(statement: &Statement, language: Language, zone: &TimeZone) -> Result<String, Error> {
    let labels = LABELS.iter();
    let labels = labels.map(|(name, labels)| ((*name).to_owned(), translate(*labels, language).into()));
    let labels: serde_json::Map<String, serde_json::Value> = labels.collect();
    let stats = || statement.metrics.iter().chain(&statement.outcomes);
    let sections = SECTIONS.iter().filter_map(|section| {
        let metrics = stats().filter(|line| line.section == *section);
        let lines = metrics.map(|line| {
            let value = format_value(line.value, &line.unit);
            json!({ "title": line.title, "value": value, "words": line.description })
        });
        let lines: Vec<serde_json::Value> = lines.collect();
        let title = label(section, language);
        (!lines.is_empty()).then(|| json!({ "title": title, "lines": lines }))
    });
    let bill = |title: &str, lines: &[StatementCharge], total: [&Option<String>; 2]| {
        let [total, per_contact] = total;
        let title = label(title, language);
        let bill = json!({ "title": title, "lines": lines, "total": total, "each": per_contact });
        (!lines.is_empty()).then_some(bill)
    };
    let price_totals = [&statement.total, &statement.total_per_contact];
    let cost_totals = [&statement.cost, &statement.cost_per_contact];
    let bills = [bill("prices", &statement.prices, price_totals), bill("costs", &statement.costs, cost_totals)];
    let contents = json!({
        "language": translate(["en", "zh-CN"], language),
        "words": labels,
        "statement": statement,
        "made_at": format_time(&statement.generated_at, zone),
        "parts": sections.collect::<Vec<_>>(),
        "bills": bills.into_iter().flatten().collect::<Vec<_>>(),
    });
    let engine = Environment::new();
    let source = include_str!("page.html");
    engine.render_named_str(TEMPLATE_NAME, source, Value::from(Serde(contents)))
}
