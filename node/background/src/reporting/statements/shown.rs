//! Builds the statement view that the API, HTML page and worksheet share.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::{StatementChange, StatementCharge, StatementFigure};
use strowger_model::desktop::notes::NONE_GIVEN;
use strowger_model::ivr::speech::Language;
use strowger_model::site::PricedUnit;
use strowger_model::statistics::statement::{Charge, Statement, StatementFigure as Figure};
use strowger_service::clients::billing::BillingMonth;
use strowger_service::view::call::summary::format_duration;
use strowger_site::limit::format_amount;
use strowger_site::screen_pop_url::escape;

use super::GeneratedStatement;
use super::words::{LINES, label, unit};
use crate::reporting::limits;

/// One hundredth of a currency unit, in millionths.
const HUNDREDTH: u64 = 10_000;

/// The reader of a statement.
#[derive(Clone, Copy, Debug)]
pub struct StatementAudience {
    /// The language of titles and explanations.
    pub language: Language,
    /// True for the outsourcer's own staff, who may see internal costs.
    pub sees_costs: bool,
}

/// Formats an amount, rounded half up to two decimals.
fn rounded(millionths: u64) -> String {
    let hundredths = millionths.saturating_add(HUNDREDTH / 2) / HUNDREDTH;
    format_amount(hundredths.saturating_mul(HUNDREDTH))
}

/// Formats a metric for display.
pub(super) fn format_value(value: Option<u64>, unit: &str) -> String {
    match (value, unit) {
        (None, _) => "–".to_owned(),
        (Some(ms), "ms") => format_duration(ms),
        (Some(share), "permille") => format!("{}.{} %", share / 10, share % 10),
        (Some(count), _) => count.to_string(),
    }
}

/// The API path that lists the calls behind a metric.
fn list(month: &BillingMonth, figure: Figure, outcome: Option<&str>) -> String {
    let mut path = "/v1/cdrs?client=".to_owned();
    escape(month.client.as_str(), &mut path);
    let (month, figure, most) = (month.name(), figure.as_str(), limits::STATEMENT_CALLS_LISTED);
    path.push_str(&format!("&month={month}&statement={figure}&limit={most}"));
    if let Some(outcome) = outcome {
        path.push_str("&outcome=");
        escape(outcome, &mut path);
    }
    path
}

pub(super) fn statement(made: &GeneratedStatement, reader: StatementAudience) -> api::Statement {
    let (month, language) = (&made.month, reader.language);
    let sent = made.sent.as_ref();
    let kept = sent.map(|sent| (sent.made_at, &sent.statement));
    let now = made.now.as_ref().map(|(at, sums)| (*at, sums));
    let (made_at, sums) = now.or(kept).unzip();
    let mut shown = api::Statement {
        client: month.client.to_string(),
        title: made.title.clone(),
        month: month.name(),
        from_at: month.from.into(),
        to_at: month.to.into(),
        // Totals generated after the month's end cover all of it.
        is_over: made_at.is_none_or(|at| at >= month.to),
        made_at: made_at.map(Into::into).unwrap_or_default(),
        deleted_to_at: made.deleted_to.map(|at| at.min(month.to).into()),
        rounding: label("rounding", language),
        sent_at: sent.map(|sent| sent.made_at.into()),
        ..letterhead(made)
    };
    let Some(sums) = sums else {
        return shown;
    };
    // Without CDRs, there is nothing to link to.
    let has_records = made.deleted_to.is_none();
    let calls = |figure: Figure, outcome: Option<&str>| has_records.then(|| list(month, figure, outcome));
    shown.currency.clone_from(&sums.currency);
    shown.figures = figures_of(sums, language, calls);
    shown.outcomes = outcomes_of(sums, language, calls);
    let charges = |is_cost| {
        let charges = sums.charges.iter();
        let charges = charges.filter(|charge| charge.per.is_cost() == is_cost);
        let charges = charges.map(|charge| charge_of(charge, language, calls));
        charges.collect::<Vec<StatementCharge>>()
    };
    let contacts = sums.count(Figure::Contacts);
    let total = |is_cost| {
        let total = sums.total(is_cost);
        // With conversations, the charges are not those of calls alone.
        let each = total.checked_div(contacts).filter(|_| is_cost || sums.channels.is_empty());
        (Some(rounded(total)), each.map(rounded))
    };
    shown.prices = charges(false);
    if !shown.prices.is_empty() {
        (shown.total, shown.total_per_contact) = total(false);
    }
    if reader.sees_costs {
        shown.costs = charges(true);
    }
    if !shown.costs.is_empty() {
        (shown.cost, shown.cost_per_contact) = total(true);
    }
    if let Some((_, before)) = kept {
        shown.changes = changes(before, sums, language);
    }
    shown
}

/// A statement with only its number, addresses and footer.
fn letterhead(made: &GeneratedStatement) -> api::Statement {
    let (site, month) = (&made.site, &made.month);
    let or_name = |lines: &[String], name: &str| match lines {
        [] => vec![name.to_owned()],
        lines => lines.to_vec(),
    };
    let address = site.clients.get(&month.client).map(|spec| spec.address.as_slice());
    api::Statement {
        number: format!("{}-{}", month.name(), month.client),
        issuer: or_name(&site.issuer, month.tenant.as_str()),
        address: or_name(address.unwrap_or_default(), &made.title),
        footer: site.statement_footer.clone(),
        ..api::Statement::default()
    }
}

fn figures_of(
    sums: &Statement,
    language: Language,
    calls: impl Fn(Figure, Option<&str>) -> Option<String>,
) -> Vec<StatementFigure> {
    let shown = LINES.iter().map(|line| {
        let [title, words] = line.title_and_method(language, &sums.agreed);
        let figure = Figure::from_name(line.name());
        StatementFigure {
            name: line.name().to_owned(),
            part: line.part.to_owned(),
            title,
            words,
            value: line.number(sums),
            unit: line.unit().to_owned(),
            calls: figure.and_then(|figure| calls(figure, None)),
        }
    });
    shown
        .chain(super::quality::stats(sums, language).into_iter().filter(|_| sums.quality.reviews > 0))
        .chain(super::channels::stats(sums, language))
        .collect()
}

/// Outcomes by descending frequency, followed by the contacts without an outcome.
fn outcomes_of(
    sums: &Statement,
    language: Language,
    calls: impl Fn(Figure, Option<&str>) -> Option<String>,
) -> Vec<StatementFigure> {
    let line = |name: &str, title: String, count: u64, calls: Option<String>| StatementFigure {
        name: name.to_owned(),
        part: "outcomes".to_owned(),
        title,
        words: String::new(),
        value: Some(count),
        unit: "calls".to_owned(),
        calls,
    };
    let mut all: Vec<(&String, u64)> = sums.outcomes.iter().map(|(name, n)| (name, *n)).collect();
    all.sort_by_key(|(_, count)| Reverse(*count));
    let chosen = all.into_iter().map(|(name, count)| {
        let title = if name == NONE_GIVEN { label("none_given", language) } else { name.clone() };
        line(name, title, count, calls(Figure::Contacts, Some(name.as_str())))
    });
    let without = Figure::WithoutOutcome;
    let last = line(without.as_str(), label(without.as_str(), language), sums.count(without), calls(without, None));
    chosen.chain([last]).collect()
}

fn charge_of(
    charge: &Charge,
    language: Language,
    calls: impl Fn(Figure, Option<&str>) -> Option<String>,
) -> StatementCharge {
    let outcome = match &charge.per {
        PricedUnit::Outcome(name) => Some(name.as_str()),
        _ => None,
    };
    StatementCharge {
        per: charge.per.as_str().to_owned(),
        outcome: outcome.map(str::to_owned),
        title: unit(&charge.per, language),
        units: charge.units,
        hours: (charge.per == PricedUnit::AgentHour)
            .then(|| format!("{}.{:03}", charge.units / 1_000, charge.units % 1_000)),
        price: format_amount(charge.price),
        sum: format_amount(charge.sum()),
        calls: match &charge.per {
            PricedUnit::Month | PricedUnit::TrunkRental(_) => None,
            PricedUnit::TrunkMinute | PricedUnit::InboundMinute | PricedUnit::AgentHour => calls(Figure::Calls, None),
            PricedUnit::Dial => calls(Figure::Dialled, None),
            PricedUnit::AgentlessMinute => calls(Figure::Agentless, None),
            PricedUnit::Survey => calls(Figure::CompletedSurveys, None),
            PricedUnit::Conversation(_) | PricedUnit::SmsPart => None,
            _ => calls(Figure::Contacts, outcome),
        },
    }
}

/// The values that differ between the sent statement and the current totals.
fn changes(sent: &Statement, now: &Statement, language: Language) -> Vec<StatementChange> {
    let change = |title: String, sent: String, now: String| {
        let is_other = sent != now;
        is_other.then_some(StatementChange { title, sent, now })
    };
    let lines = LINES.iter().filter_map(|line| {
        let [title, _] = line.title_and_method(language, &now.agreed);
        let told = |sums| format_value(line.number(sums), line.unit());
        change(title, told(sent), told(now))
    });
    let all = sent.outcomes.keys().chain(now.outcomes.keys());
    let all: BTreeSet<&String> = all.collect();
    let outcomes = all.into_iter().filter_map(|name| {
        let count = |sums: &Statement| sums.outcomes.get(name).copied().unwrap_or(0).to_string();
        change(name.clone(), count(sent), count(now))
    });
    let total = |sums: &Statement| rounded(sums.total(false));
    let total = change(label("total", language), total(sent), total(now));
    let [before, after] = [sent, now].map(|sums| super::quality::stats(sums, language));
    let quality = before.into_iter().zip(after).filter_map(|(sent, now)| {
        change(now.title, format_value(sent.value, &sent.unit), format_value(now.value, &now.unit))
    });
    lines.chain(quality).chain(outcomes).chain(total).collect()
}

/// Formats a time in the site's time zone.
pub(super) fn format_time(time: &str, zone: &TimeZone) -> String {
    let time = strowger_analytics::statistics::parse_time(time, zone);
    time.map_or_else(String::new, |time| strowger_analytics::statistics::format_time(time, zone, "%Y-%m-%d %H:%M"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outcome_rows_have_distinct_titles() {
        let sums = Statement { outcomes: [(NONE_GIVEN.to_owned(), 2)].into(), ..Statement::default() };
        for language in Language::ALL {
            let rows = outcomes_of(&sums, language, |_, _| None);
            assert_ne!(rows[0].title, rows[1].title);
        }
    }
}
