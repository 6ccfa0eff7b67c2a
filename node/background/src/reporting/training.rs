//! Training calls of a period, and training time and scores by agent.

use std::collections::BTreeMap;
use std::ops::Range;

use strowger_api as api;
use strowger_model::encoding::decode_row;
use strowger_model::ids::CallId;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_model::time::TimeMs;
use strowger_model::training::{Training, TrainingRow};
use strowger_service::view::quality::training_call;

/// The matching calls that started in the period, newest first. Blocking.
pub fn calls(
    rows: &dyn RowsRead,
    period: Range<TimeMs>,
    predicate: impl Fn(CallId, &Training) -> bool,
) -> Vec<api::TrainingCall> {
    let mut calls: Vec<_> = scan_all(rows, Table::Training, Vec::new(), None)
        .filter_map(|(_, value)| decode_row::<TrainingRow>(&value))
        .filter(|row| period.contains(&row.started_at) && predicate(row.call, &row.training))
        .map(|row| training_call(rows, row))
        .collect();
    calls.reverse();
    calls
}

/// Per-agent totals of these calls.
pub fn totals(calls: &[api::TrainingCall]) -> Vec<api::TrainingTotals> {
    let mut agents = BTreeMap::<&str, (api::TrainingTotals, u64)>::new();
    for call in calls {
        let (totals, score_sum) = agents.entry(call.agent.as_str()).or_default();
        totals.calls += u64::from(call.recording.is_some());
        totals.missed += u64::from(call.recording.is_none());
        totals.duration_ms += call.duration_ms;
        totals.scored += u64::from(call.score_permille.is_some());
        *score_sum += call.score_permille.unwrap_or(0);
    }
    let lines = agents.into_iter().map(|(agent, (totals, score_sum))| api::TrainingTotals {
        agent: agent.to_owned(),
        score_permille: (score_sum + totals.scored / 2).checked_div(totals.scored),
        ..totals
    });
    lines.collect()
}
