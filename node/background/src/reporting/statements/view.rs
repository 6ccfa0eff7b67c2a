//! Builds the statement view that the API, HTML page and worksheet share.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::{StatementChange, StatementCharge, StatementMetric};
use strowger_model::desktop::notes::NONE_GIVEN;
use strowger_model::ivr::announcement::Language;
use strowger_model::site::PricedUnit;
use strowger_model::statistics::statement::{Charge, Statement, StatementStat as Stat};
use strowger_service::clients::billing::BillingMonth;
use strowger_service::view::call::summary::format_duration;
use strowger_site::call_limits::format_amount;
use strowger_site::screen_pop_url::escape;

use super::GeneratedStatement;
use super::labels::{LINES, label, unit_label};
use crate::reporting::limits;

/// One hundredth of a currency unit, in millionths.
const HUNDREDTH: u64 = 10_000;

/// The reader of a statement.
#[derive(Clone, Copy, Debug)]
pub struct StatementAudience {
    /// The language of titles and explanations.
    pub language: Language,
    /// True for the outsourcer's own staff, who may see internal costs.
    pub include_costs: bool,
}

/// Formats an amount, rounded half up to two decimals.
fn format_rounded(millionths: u64) -> String {
    let hundredths = millionths.saturating_add(HUNDREDTH / 2) / HUNDREDTH;
    format_amount(hundredths.saturating_mul(HUNDREDTH))
}

/// Formats a metric for display.
pub(super) fn format_value(value: Option<u64>, unit: &str) -> String {
    match (value, unit) {
        (None, _) => "–".to_owned(),
        (Some(ms), "ms") => format_duration(ms),
        (Some(permille), "permille") => format!("{}.{} %", permille / 10, permille % 10),
        (Some(count), _) => count.to_string(),
    }
}

/// The API path that lists the calls behind a metric.
fn calls_path(month: &BillingMonth, stat: Stat, outcome: Option<&str>) -> String {
    let mut path = "/v1/cdrs?client=".to_owned();
    escape(month.client.as_str(), &mut path);
    let (month, stat, max) = (month.name(), stat.as_str(), limits::STATEMENT_CALLS_MAX);
    path.push_str(&format!("&month={month}&statement={stat}&limit={max}"));
    if let Some(outcome) = outcome {
        path.push_str("&outcome=");
        escape(outcome, &mut path);
    }
    path
}

pub(super) fn statement(generated: &GeneratedStatement, audience: StatementAudience) -> api::Statement {
    let (month, language) = (&generated.month, audience.language);
    let sent = generated.sent.as_ref();
    let stored = sent.map(|sent| (sent.created_at, &sent.statement));
    let current = generated.current.as_ref().map(|(at, totals)| (*at, totals));
    let (generated_at, totals) = current.or(stored).unzip();
    let mut view = api::Statement {
        client: month.client.to_string(),
        title: generated.title.clone(),
        month: month.name(),
        from_at: month.from.into(),
        to_at: month.to.into(),
        // Totals generated after the month's end cover all of it.
        is_complete: generated_at.is_none_or(|at| at >= month.to),
        generated_at: generated_at.map(Into::into).unwrap_or_default(),
        deleted_to_at: generated.deleted_to.map(|at| at.min(month.to).into()),
        rounding: label("rounding", language),
        sent_at: sent.map(|sent| sent.created_at.into()),
        ..statement_skeleton(generated)
    };
    let Some(totals) = totals else {
        return view;
    };
    // Without CDRs, there is nothing to link to.
    let has_records = generated.deleted_to.is_none();
    let calls = |stat: Stat, outcome: Option<&str>| has_records.then(|| calls_path(month, stat, outcome));
    view.currency.clone_from(&totals.currency);
    view.metrics = metrics(totals, language, calls);
    view.outcomes = outcome_metrics(totals, language, calls);
    let charges = |is_cost| {
        let charges = totals.charges.iter();
        let charges = charges.filter(|charge| charge.per.is_cost() == is_cost);
        let charges = charges.map(|charge| charge_line(charge, language, calls));
        charges.collect::<Vec<StatementCharge>>()
    };
    let contacts = totals.count(Stat::Contacts);
    let total = |is_cost| {
        let total = totals.total(is_cost);
        // Omit the price per call if there were digital conversations, since the total then covers more than calls.
        let per_contact = total.checked_div(contacts).filter(|_| is_cost || totals.channels.is_empty());
        (Some(format_rounded(total)), per_contact.map(format_rounded))
    };
    view.prices = charges(false);
    if !view.prices.is_empty() {
        (view.total, view.total_per_contact) = total(false);
    }
    if audience.include_costs {
        view.costs = charges(true);
    }
    if !view.costs.is_empty() {
        (view.cost, view.cost_per_contact) = total(true);
    }
    if let Some((_, before)) = stored {
        view.changes = changes(before, totals, language);
    }
    view
}

/// A statement with only its number, addresses and footer.
fn statement_skeleton(generated: &GeneratedStatement) -> api::Statement {
    let (site, month) = (&generated.site, &generated.month);
    let lines_or_name = |lines: &[String], name: &str| match lines {
        [] => vec![name.to_owned()],
        lines => lines.to_vec(),
    };
    let address = site.clients.get(&month.client).map(|spec| spec.address.as_slice());
    api::Statement {
        number: format!("{}-{}", month.name(), month.client),
        issuer: lines_or_name(&site.issuer, month.tenant.as_str()),
        address: lines_or_name(address.unwrap_or_default(), &generated.title),
        footer: site.statement_footer.clone(),
        ..api::Statement::default()
    }
}

fn metrics(
    totals: &Statement,
    language: Language,
    calls: impl Fn(Stat, Option<&str>) -> Option<String>,
) -> Vec<StatementMetric> {
    let lines = LINES.iter().map(|line| {
        let [title, description] = line.title_and_definition(language, &totals.sla);
        let stat = Stat::from_name(line.name());
        StatementMetric {
            name: line.name().to_owned(),
            section: line.section.to_owned(),
            title,
            description,
            value: line.value_in(totals),
            unit: line.unit().to_owned(),
            calls: stat.and_then(|stat| calls(stat, None)),
        }
    });
    lines
        .chain(super::quality::metrics(totals, language).into_iter().filter(|_| totals.quality.reviews > 0))
        .chain(super::channels::metrics(totals, language))
        .collect()
}

/// Outcomes by descending frequency, followed by the contacts without an outcome.
fn outcome_metrics(
    totals: &Statement,
    language: Language,
    calls: impl Fn(Stat, Option<&str>) -> Option<String>,
) -> Vec<StatementMetric> {
    let line = |name: &str, title: String, count: u64, calls: Option<String>| StatementMetric {
        name: name.to_owned(),
        section: "outcomes".to_owned(),
        title,
        description: String::new(),
        value: Some(count),
        unit: "calls".to_owned(),
        calls,
    };
    let mut counts: Vec<(&String, u64)> = totals.outcomes.iter().map(|(name, n)| (name, *n)).collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let outcomes = counts.into_iter().map(|(name, count)| {
        let title = if name == NONE_GIVEN { label("none_given", language) } else { name.clone() };
        line(name, title, count, calls(Stat::Contacts, Some(name.as_str())))
    });
    let without = Stat::WithoutOutcome;
    let last = line(without.as_str(), label(without.as_str(), language), totals.count(without), calls(without, None));
    outcomes.chain([last]).collect()
}

fn charge_line(
    charge: &Charge,
    language: Language,
    calls: impl Fn(Stat, Option<&str>) -> Option<String>,
) -> StatementCharge {
    let outcome = match &charge.per {
        PricedUnit::Outcome(name) => Some(name.as_str()),
        _ => None,
    };
    StatementCharge {
        per: charge.per.as_str().to_owned(),
        outcome: outcome.map(str::to_owned),
        title: unit_label(&charge.per, language),
        units: charge.units,
        hours: (charge.per == PricedUnit::AgentHour)
            .then(|| format!("{}.{:03}", charge.units / 1_000, charge.units % 1_000)),
        price: format_amount(charge.price),
        sum: format_amount(charge.amount()),
        calls: match &charge.per {
            PricedUnit::Month | PricedUnit::TrunkRental(_) | PricedUnit::Maintenance => None,
            PricedUnit::TrunkMinute | PricedUnit::InboundMinute | PricedUnit::AgentHour => calls(Stat::Calls, None),
            PricedUnit::Dial => calls(Stat::Dialled, None),
            PricedUnit::AgentlessMinute => calls(Stat::Agentless, None),
            PricedUnit::Survey => calls(Stat::CompletedSurveys, None),
            PricedUnit::Conversation(_) | PricedUnit::SmsPart => None,
            _ => calls(Stat::Contacts, outcome),
        },
    }
}

/// The values that differ between the sent statement and the current totals.
fn changes(sent: &Statement, now: &Statement, language: Language) -> Vec<StatementChange> {
    let change = |title: String, sent: String, now: String| {
        let has_changed = sent != now;
        has_changed.then_some(StatementChange { title, sent, now })
    };
    let lines = LINES.iter().filter_map(|line| {
        let [title, _] = line.title_and_definition(language, &now.sla);
        let formatted = |totals| format_value(line.value_in(totals), line.unit());
        change(title, formatted(sent), formatted(now))
    });
    let names = sent.outcomes.keys().chain(now.outcomes.keys());
    let names: BTreeSet<&String> = names.collect();
    let outcomes = names.into_iter().filter_map(|name| {
        let count = |totals: &Statement| totals.outcomes.get(name).copied().unwrap_or(0).to_string();
        change(name.clone(), count(sent), count(now))
    });
    let total = |totals: &Statement| format_rounded(totals.total(false));
    let total = change(label("total", language), total(sent), total(now));
    let [before, after] = [sent, now].map(|totals| super::quality::metrics(totals, language));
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
        let totals = Statement { outcomes: [(NONE_GIVEN.to_owned(), 2)].into(), ..Statement::default() };
        for language in Language::ALL {
            let rows = outcome_metrics(&totals, language, |_, _| None);
            assert_ne!(rows[0].title, rows[1].title);
        }
    }
}
