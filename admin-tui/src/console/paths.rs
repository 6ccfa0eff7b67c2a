//! Paths of the interface for data about the thing that is open. Requests and views use the same ones, so that a view
//! never shows the data of another thing.

use super::target::{Kind, Target};
use crate::client::segment;
use crate::limits;

/// The changes of a customer or case.
pub fn versions(target: &Target) -> String {
    let things = match target.kind {
        Kind::Case => "cases",
        _ => "customers",
    };
    format!("/v1/{things}/{}/history", segment(&target.id))
}

/// The cases of a customer, those that are closed as well.
pub fn own_cases(customer: &str) -> String {
    let (customer, limit) = (segment(customer), limits::BELONGINGS_SHOWN);
    format!("/v1/cases?customer={customer}&state=all&limit={limit}")
}

/// The part of the path of records that says whose they are; the kind of record comes before it.
pub fn belongings(customer: &str) -> String {
    let (customer, limit) = (segment(customer), limits::BELONGINGS_SHOWN);
    format!("?customer={customer}&limit={limit}")
}

/// The tasks of a campaign, perhaps only those in one state.
pub fn tasks(target: &Target) -> String {
    let limit = limits::TASKS_SHOWN;
    let (state, campaign) = match target.id.split_once(' ') {
        Some((state, campaign)) if target.kind == Kind::Tasks => (state, campaign),
        _ => ("", target.id.as_str()),
    };
    let campaign = segment(campaign);
    format!("/v1/tasks?campaign={campaign}&state={state}&limit={limit}")
}

/// Today's figures of a queue or an agent, with the outcomes of the talks; `None` for other things.
pub fn outcomes(target: &Target) -> Option<String> {
    let of = match target.kind {
        Kind::Queue => "queue",
        Kind::Agent => "agent",
        _ => return None,
    };
    let name = segment(&target.id);
    Some(format!(
        "/v1/figures/intervals?of={of}&name={name}&by=whole&from=today"
    ))
}

/// The calls that figures count for an outcome.
pub fn talks(target: &Target) -> String {
    let mut parts = target.id.split('\t');
    let mut next = || segment(parts.next().unwrap_or_default());
    let (of, name, from, outcome) = (next(), next(), next(), next());
    let limit = limits::TALKS_SHOWN;
    match (of.as_str(), from.as_str()) {
        ("target" | "canary", "") => format!("/v1/cdrs?last={limit}&{of}={name}"),
        ("canary", guard) => format!("/v1/cdrs?last={limit}&canary={name}&target={guard}"),
        _ => format!(
            "/v1/cdrs?last={limit}&counted=outcomes&{of}={name}&from={from}&outcome={outcome}"
        ),
    }
}

/// The latest finished calls that match a search.
pub fn history(search: &str) -> String {
    let (search, limit) = (segment(search.trim()), limits::TALKS_SHOWN);
    format!("/v1/cdrs/page?last={limit}&search={search}")
}

/// The customers of a segment.
pub fn members(name: &str) -> String {
    let (name, limit) = (segment(name), limits::MEMBERS_SHOWN);
    format!("/v1/customers?segment={name}&limit={limit}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_are_those_of_a_campaign_or_of_one_state() {
        let of = |kind, id: &str| tasks(&Target::new(kind, id));
        let all = "/v1/tasks?campaign=check%20up&state=&limit=200";
        assert_eq!(of(Kind::Campaign, "check up"), all);
        let again = "/v1/tasks?campaign=check%20up&state=again&limit=200";
        assert_eq!(of(Kind::Tasks, "again check up"), again);
    }
}
