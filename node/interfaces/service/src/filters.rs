//! Resolves list filters to ids. A filter may identify an agent, queue, client or customer by id, name or name prefix.

use strowger_analytics::statistics::StatsGrouping;
use strowger_api::name_match::{NameCandidate, NameMatch, format_candidates};
use strowger_api::ops;
use strowger_dialplan::numbering;
use strowger_model::crm::customer::{customers_by_number, read_customer};
use strowger_model::crm::merge::canonical_id;
use strowger_model::ids::{AgentId, CustomerId};
use strowger_platform::operator_error::code;
use strowger_state::State;

use super::NodeContext;
use crate::crm::customers::{by_name, read_blocking, tenant_and_site};
use crate::error::ApiError;
use crate::security::access_scope::AccessScope;
use crate::security::permissions::Permissions;
use crate::security::principal::{Principal, scope};
use crate::{limits, view};

impl NodeContext {
    /// Resolves a filter to an id; `None` without a filter.
    ///
    /// # Errors
    /// The name is unknown or ambiguous.
    pub fn resolve_filter(&self, grouping: StatsGrouping, query: Option<&str>) -> Result<Option<String>, ApiError> {
        let Some(query) = query else {
            return Ok(None);
        };
        resolve_id(&self.state.read(), &scope(), grouping, query).map(Some)
    }

    /// Forbids searching by number if the principal sees masked numbers, since repeated searches would reveal the
    /// hidden digits.
    pub fn permit_number_search(&self) -> Result<(), ApiError> {
        let principal = Principal::current()?;
        if principal.mask.shows_numbers() {
            return Ok(());
        }
        let reason = "has no access to unmasked numbers and cannot search by number";
        Err(self.forbid(&principal, reason))
    }

    /// Forbids searching by name if names are masked.
    pub fn permit_name_search(&self) -> Result<(), ApiError> {
        let principal = Principal::current()?;
        if !principal.mask.redacts_names() {
            return Ok(());
        }
        let reason = "has no access to names and cannot search by name";
        Err(self.forbid(&principal, reason))
    }
}

/// Resolves an id, name or name prefix to an id.
fn resolve_id(state: &State, scope: &AccessScope, grouping: StatsGrouping, query: &str) -> Result<String, ApiError> {
    let is_visible = |name: &String| scope.can_view_stats(state, grouping, name);
    let subjects = strowger_analytics::statistics::subjects(state, grouping).into_iter();
    let subjects: Vec<(String, Option<String>)> = subjects
        .filter(|(_, id)| is_visible(id))
        .map(|(tenant, id)| {
            let site = state.site(&tenant).filter(|_| grouping == StatsGrouping::Agent);
            let name = site.and_then(|site| view::acd::agent_name(site, &AgentId::from(id.as_str())));
            (id, name)
        })
        .collect();
    let candidates = || subjects.iter().map(|(id, name)| NameCandidate { id, name: name.as_deref() });
    // Deleted queues and agents retain their statistics, so for them `subjects` is complete and an unknown name is an
    // error. Other deleted subjects, and those outside the principal's scope, may still appear in records without being
    // listed here.
    let is_exhaustive = scope.is_unrestricted() && matches!(grouping, StatsGrouping::Queue | StatsGrouping::Agent);
    let found = if is_exhaustive {
        NameMatch::resolve(query, candidates())
    } else {
        NameMatch::resolve_exact(query, candidates())
    };
    match found {
        NameMatch::Unique(id) => Ok(id.to_owned()),
        NameMatch::Ambiguous(matches) => Err(ambiguous(grouping.as_str(), query, &matches)),
        NameMatch::NotFound if is_exhaustive => {
            let ids = subjects.iter().map(|(id, _)| id.as_str());
            Err(ApiError::unknown_name(grouping.as_str(), query, ids))
        }
        NameMatch::NotFound => Ok(query.to_owned()),
    }
}

/// The error for a query with several matches.
fn ambiguous(kind: &str, query: &str, matches: &[NameCandidate<'_>]) -> ApiError {
    let what = format!("more than one {kind} matches \"{query}\"");
    let next = format!("specify one of: {}", format_candidates(matches));
    ApiError::bad_request(what, &next)
}

/// Resolves a customer filter by id, number or name. A principal who may not list customers must give the id, and
/// masked data never matches.
///
/// # Errors
/// The name is unknown or ambiguous.
pub async fn resolve_customer_filter(
    context: &NodeContext,
    query: Option<&str>,
) -> Result<Option<CustomerId>, ApiError> {
    let Some(query) = query.map(str::trim) else {
        return Ok(None);
    };
    let (principal, id) = (Principal::current()?, CustomerId::from(query));
    let may_list = ops::customer_list::OPERATION.permits(principal.role, &principal.scope);
    if !may_list {
        return Ok(Some(id));
    }
    let (tenant, site) = tenant_and_site(context)?;
    let (shows_numbers, redacts_names) = (principal.mask.shows_numbers(), principal.mask.redacts_names());
    let number = numbering::e164(&site.numbering, query).filter(|_| shows_numbers);
    let name = query.to_owned();
    let found = read_blocking(context, move |rows| {
        if let Some(customer) = read_customer(rows, &tenant, &canonical_id(rows, &tenant, id)) {
            return vec![customer];
        }
        let by_number = number.map(|number| customers_by_number(rows, &tenant, number));
        match by_number.filter(|by_number| !by_number.is_empty()) {
            Some(by_number) => by_number,
            None if name.is_empty() || redacts_names => Vec::new(),
            None => by_name(rows, &tenant, &name, None, limits::PAGE_DEFAULT),
        }
    });
    let found = found.await?;
    let candidates = found.iter().map(|customer| NameCandidate {
        id: customer.profile.id.as_str(),
        name: (!redacts_names).then_some(customer.profile.name.as_str()),
    });
    let candidates: Vec<NameCandidate<'_>> = candidates.collect();
    match (NameMatch::resolve_exact(query, candidates.iter().copied()), candidates.as_slice()) {
        (NameMatch::Unique(id), _) => Ok(Some(CustomerId::from(id))),
        (_, [candidate]) => Ok(Some(CustomerId::from(candidate.id))),
        (_, []) => {
            let next = "search by name prefix with `strowger customer list --name`";
            let what = format!("no customer matches \"{query}\"");
            Err(ApiError::new(code::NOT_FOUND, what, next))
        }
        (_, matches) => Err(ambiguous("customer", query, matches)),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use strowger_model::ids::{QueueName, TenantId};
    use strowger_model::site::row::SiteRow;
    use strowger_model::statistics::counters::{StatsRow, Subject};
    use strowger_model::time::TimeMs;

    use super::*;

    /// Amy Lee and Amy Wong serve the queue `sales`; `sales-old` has been deleted.
    fn state() -> State {
        let text = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
                    domain = \"t.example\"\n[[extension]]\nrange = \"1001\"\nname = \"Amy Lee\"\n\
                    [[extension]]\nrange = \"1002\"\nname = \"Amy Wong\"\n[[queue]]\nname = \"sales\"\n\
                    [[agent]]\nid = \"a1\"\nextension = \"1001\"\nqueues = [\"sales\"]\n\
                    [[agent]]\nid = \"a2\"\nextension = \"1002\"\nqueues = [\"sales\"]\n";
        let read = strowger_site::read("site.toml", text, &BTreeMap::new());
        let mut state = State::default();
        state.sites.insert(Arc::new(SiteRow {
            ownership_history: Arc::default(),
            delegated_routes: [].into(),
            preview: None,
            version: 1,
            applied_at: TimeMs(0),
            site: Arc::new(read.expect("valid").site),
            text: String::new(),
        }));
        let subjects = ["sales", "sales-old"].map(|name| Subject::Queue(QueueName::from(name)));
        let agents = ["a1", "a2"].map(|id| Subject::Agent(AgentId::from(id)));
        for subject in subjects.into_iter().chain(agents) {
            let row = StatsRow::new(TenantId::from("t"), subject);
            state.stats.insert(row);
        }
        state
    }

    #[test]
    fn filters_resolve_ids_names_and_prefixes() {
        let state = state();
        let resolve = |grouping: StatsGrouping, query: &str| {
            let found = resolve_id(&state, &AccessScope::Everything, grouping, query);
            found.map_err(|error| format!("{}; {}", error.0.what, error.0.next))
        };
        for (grouping, query, expected) in [
            (StatsGrouping::Agent, "Amy Lee", "a1"),
            (StatsGrouping::Agent, "wong", "a2"),
            (StatsGrouping::Agent, "a2", "a2"),
            (StatsGrouping::Queue, "Sales", "sales"),
            // A queue's records outlive it.
            (StatsGrouping::Queue, "sales-old", "sales-old"),
            (StatsGrouping::Client, "gone", "gone"),
        ] {
            assert_eq!(resolve(grouping, query).as_deref(), Ok(expected), "{query}");
        }
        let ambiguous = resolve(StatsGrouping::Agent, "amy").expect_err("two agents match");
        assert!(ambiguous.ends_with("Amy Lee (a1), Amy Wong (a2)"), "{ambiguous}");
        assert!(resolve(StatsGrouping::Agent, "Bob").is_err());
    }
}
