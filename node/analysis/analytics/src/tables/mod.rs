//! The reporting tables, and the projection of replicated rows to them.
//!
//! Column names, types and meanings are a public interface: add new ones, but never change existing ones. A projection
//! may read only its source row, the rows that [`dependents`] tracks, and the settings in [`Projector::fingerprint`].
//! Otherwise an incrementally updated database would differ from a rebuilt one.

#[macro_use]
mod macros;

mod agents;
mod calls;
mod contacts;
mod conversations;
mod crm;
mod declaration;
mod leads;
mod projector;
mod queue_visits;
mod reviews;
mod site;
#[cfg(test)]
mod tests;
mod value;

use strowger_model::ports::Table;

pub use self::crm::callback_number;
pub use self::declaration::{Column, Index, Scope, Sensitivity, TableDecl, Type};
pub use self::projector::{
    CUSTOMER_DEPENDENTS, Dependency, Projector, Row, SOURCES, UnreadableRow, dependents, is_projected,
};
pub use self::value::{Value, format_time};

/// Every table, in the order of the reference page.
pub static ALL: &[&TableDecl] = &[
    &calls::CALLS,
    &calls::CALL_SEGMENTS,
    &queue_visits::QUEUE_VISITS,
    &conversations::CONVERSATIONS,
    &contacts::OUTCOMES,
    &contacts::SURVEYS,
    &reviews::REVIEWS,
    &agents::AGENT_STATES,
    &agents::AGENT_INTERVALS,
    &leads::LEAD_LISTS,
    &leads::LEADS,
    &leads::LEAD_ATTEMPTS,
    &crm::CUSTOMERS,
    &crm::CUSTOMER_SEGMENTS,
    &crm::RECORDS,
    &crm::CASES,
    &crm::CASE_CALLS,
    &crm::APPOINTMENTS,
    &crm::ON_SITE_VISITS,
    &site::AGENTS,
    &site::QUEUES,
    &site::CAMPAIGNS,
    &site::TRUNKS,
    &site::FIELD_DEFINITIONS,
    &site::SITE,
];

pub fn find(name: &str) -> Option<&'static TableDecl> {
    ALL.iter().copied().find(|table| table.name == name)
}

/// The tables that a replicated table projects to.
pub fn fed_by(source: Table) -> impl Iterator<Item = &'static TableDecl> {
    ALL.iter().copied().filter(move |table| table.sources.contains(&source))
}
