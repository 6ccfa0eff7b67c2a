//! API paths for data about the open target. Requests and views share them, so a view never shows another target's
//! data.

use strowger_api::ops;

use super::target::{Target, TargetKind};
use crate::limits;

/// Change history of a customer or case.
pub fn versions(target: &Target) -> String {
    match target.kind {
        TargetKind::Case => ops::case_history(&target.id).to_string(),
        _ => ops::customer_history(&target.id).to_string(),
    }
}

/// A customer's cases, including closed ones.
pub fn customer_cases(customer: &str) -> String {
    let limit = limits::CUSTOMER_RECORDS_SHOWN;
    ops::case_list().param("customer", customer).param("state", "all").param("limit", limit).to_string()
}

/// A campaign's tasks, optionally filtered by state.
pub fn tasks(target: &Target) -> String {
    let limit = limits::TASKS_SHOWN;
    let (state, campaign) = match target.id.split_once(' ') {
        Some((state, campaign)) if target.kind == TargetKind::Tasks => (state, campaign),
        _ => ("", target.id.as_str()),
    };
    ops::task_list().param("campaign", campaign).param("state", state).param("limit", limit).to_string()
}

/// Today's statistics, including call outcomes, for a queue or agent; `None` for other targets.
pub fn outcomes(target: &Target) -> Option<String> {
    let of = match target.kind {
        TargetKind::Queue => "queue",
        TargetKind::Agent => "agent",
        _ => return None,
    };
    let name = &target.id;
    Some(
        ops::statistics_intervals()
            .param("of", of)
            .param("name", name)
            .param("by", "whole")
            .param("from", "today")
            .to_string(),
    )
}

/// The path that lists the calls counted under an outcome, KPI target or canary.
pub fn outcome_calls(target: &Target) -> String {
    let mut parts = target.id.split('\t');
    let mut next = || parts.next().unwrap_or_default();
    let (of, name, from, outcome) = (next(), next(), next(), next());
    let calls = ops::cdr_list().param("last", limits::CDRS_SHOWN);
    let request = match (of, from) {
        ("target" | "canary", "") => calls.param(of, name),
        ("canary", guard) => calls.param(of, name).param("target", guard),
        _ => calls.param("counted", "outcomes").param(of, name).param("from", from).param("outcome", outcome),
    };
    request.to_string()
}

/// The latest finished calls that match a search.
pub fn history(search: &str) -> String {
    let (search, limit) = (search.trim(), limits::CDRS_SHOWN);
    ops::cdr_page().param("last", limit).param("search", search).to_string()
}

pub fn members(name: &str) -> String {
    let limit = limits::MEMBERS_SHOWN;
    ops::customer_list().param("segment", name).param("limit", limit).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_path_filters_by_campaign_and_state() {
        let path = |kind, id: &str| tasks(&Target::new(kind, id));
        let all = "/v1/tasks?campaign=check%20up&state=&limit=200";
        assert_eq!(path(TargetKind::Campaign, "check up"), all);
        let by_state = "/v1/tasks?campaign=check%20up&state=again&limit=200";
        assert_eq!(path(TargetKind::Tasks, "again check up"), by_state);
    }
}
