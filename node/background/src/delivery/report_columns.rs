//! Report columns, and the definitions of their statistics.

use std::collections::BTreeSet;

use serde_json::Value;
use strowger_api::{CallStats, OutcomeCount, STAT_DEFINITIONS};

use crate::delivery::spreadsheet::{Column, Kind};

fn column(title: impl Into<String>, field: impl Into<String>, kind: Kind) -> Column {
    Column { title: title.into(), field: field.into(), kind }
}

/// All outcomes and outcome groups in `stats`.
fn outcomes(stats: &CallStats) -> impl Iterator<Item = &OutcomeCount> {
    let groups = stats.outcomes.iter();
    groups.flat_map(|group| std::iter::once(group).chain(&group.children))
}

/// The field for an outcome's call count. It contains a space, so it cannot collide with an API field.
fn outcome_field(outcome: &str) -> String {
    format!("outcome {outcome}")
}

/// A statistics row: the API fields, plus one field per outcome and pause reason.
pub fn row(stats: &CallStats) -> Result<Value, serde_json::Error> {
    let mut row = serde_json::to_value(stats)?;
    // Only queues have offered calls; for agents and teams, the column counts offers.
    if matches!(stats.subject.as_str(), "agent" | "agent_channel" | "team") {
        row["offered"] = stats.offers.into();
    }
    for count in outcomes(stats) {
        row[outcome_field(&count.outcome)] = count.calls.into();
    }
    for pause in &stats.pauses {
        row[format!("pause {}", pause.reason)] = pause.paused_ms.into();
    }
    Ok(row)
}

/// The columns of a statistics report, including the service level formula and one column per outcome.
pub fn stats_columns(list: &[CallStats]) -> Vec<Column> {
    let mut columns = vec![
        column("From", "from_at", Kind::Time),
        column("To", "to_at", Kind::Time),
        column("Name", "name", Kind::Text),
    ];
    for definition in STAT_DEFINITIONS {
        let mut title = definition.title.to_owned();
        if let Some(first) = title.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        columns.push(match definition.field {
            field if field.ends_with("_ms") => column(format!("{title} (s)"), field, Kind::Duration),
            field if field.ends_with("_permille") => column(format!("{title} (%)"), field, Kind::Percentage),
            field => column(title, field, Kind::Number),
        });
        if definition.field == "sl_permille" {
            let title = "How the service level is counted";
            columns.push(column(title, "sl_words", Kind::Text));
        }
    }
    columns.extend([
        column("Talk (s)", "talk_ms", Kind::Duration),
        column("Hold (s)", "hold_ms", Kind::Duration),
        column("Wrap-up (s)", "wrap_ms", Kind::Duration),
    ]);
    if list.iter().any(|stats| stats.subject == "agent") {
        columns.push(column("Agent name", "agent_name", Kind::Text));
    }
    if list.iter().any(|stats| stats.channel.is_some()) {
        columns.extend([
            column("Handled", "handled", Kind::Number),
            column("First response (s)", "first_response_ms", Kind::Duration),
            column("Messages in", "messages_in", Kind::Number),
            column("Messages out", "messages_out", Kind::Number),
            column("SMS parts", "sms_parts", Kind::Number),
        ]);
    }
    let names = list.iter().flat_map(outcomes);
    let names: BTreeSet<&str> = names.map(|count| count.outcome.as_str()).collect();
    let outcomes = names.into_iter();
    columns.extend(outcomes.map(|name| {
        let title = format!("Outcome: {name}");
        column(title, outcome_field(name), Kind::Number)
    }));
    let pauses = list.iter().flat_map(|stats| &stats.pauses);
    let reasons: BTreeSet<&str> = pauses.map(|pause| pause.reason.as_str()).collect();
    columns.extend(
        reasons
            .into_iter()
            .map(|reason| column(format!("Pause: {reason} (s)"), format!("pause {reason}"), Kind::Duration)),
    );
    if list.iter().any(|stats| stats.reviews.is_some()) {
        columns.push(column("Reviews", "reviews", Kind::Number));
        columns.push(column("Quality score (%)", "quality_permille", Kind::Percentage));
    }
    columns
}

pub fn cdr_columns() -> Vec<Column> {
    vec![
        column("Started", "started_at", Kind::Time),
        column("From", "from", Kind::Text),
        column("To", "to", Kind::Text),
        column("Result", "disposition", Kind::Text),
        column("Waited (s)", "wait_ms", Kind::Duration),
        column("Talked (s)", "talk_ms", Kind::Duration),
        column("Client", "client", Kind::Text),
        column("Queue", "queue", Kind::Text),
        column("Agent", "agent", Kind::Text),
        column("Customer", "customer", Kind::Text),
        column("Answered", "answered_at", Kind::Time),
        column("Ended", "ended_at", Kind::Time),
        column("SIP status", "sip_status", Kind::Number),
        column("Call", "call", Kind::Text),
        column("Outcome", "outcome", Kind::Text),
        column("Script", "script", Kind::Text),
        column("Trunk", "trunk", Kind::Text),
        column("Trunk time (s)", "trunk_ms", Kind::ExactDuration),
    ]
}

pub fn stat_definitions() -> Vec<(String, String)> {
    let definitions = STAT_DEFINITIONS.iter().filter(|definition| !definition.description.is_empty());
    let outcome = (
        "outcome",
        "outcomes (disposition codes) of completed calls, one per agent; a group is the sum of its outcomes",
    );
    let definitions = definitions.map(|definition| (definition.title, definition.description)).chain([outcome]);
    let definitions = definitions.map(|(title, description)| (title.to_owned(), description.to_owned()));
    definitions.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_column_has_its_field() {
        let outcome = |name: &str, children| OutcomeCount { outcome: name.to_owned(), calls: 3, children };
        let late = outcome("complaint/late", Vec::new());
        let with_outcomes = CallStats { outcomes: vec![outcome("complaint", vec![late])], ..CallStats::default() };
        let object = row(&with_outcomes).expect("JSON");
        let columns = stats_columns(&[CallStats::default(), with_outcomes]);
        for column in &columns {
            assert!(object.get(&column.field).is_some(), "{column:?}");
        }
        let last = columns.last().expect("at least one column");
        assert_eq!(last.title, "Outcome: complaint/late");
        assert_eq!(object[&last.field], 3);
    }
}
