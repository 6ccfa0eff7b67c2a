//! Resolves list filters to ids. A filter may identify an agent, queue, client or customer by id, name or name prefix.

use strowger_analytics::statistics::StatsGrouping;
use strowger_api::named::{NameCandidate, NameMatch, format_candidates};
use strowger_api::ops;
use strowger_dialplan::numbering;
use strowger_model::crm::customer::{customers_by_number, read_customer};
use strowger_model::crm::merge::canonical_id;
use strowger_model::ids::{AgentId, CustomerId};
use strowger_platform::fault::code;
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
    pub fn resolve_filter(&self, of: StatsGrouping, word: Option<&str>) -> Result<Option<String>, ApiError> {
        let Some(word) = word else {
            return Ok(None);
        };
        meant(&self.state.read(), &scope(), of, word).map(Some)
    }

    /// Forbids searching by number if the principal sees masked numbers, since repeated searches would reveal the
    /// hidden digits.
    pub fn permit_number_search(&self) -> Result<(), ApiError> {
        let bearer = Principal::current()?;
        if bearer.mask.shows_numbers() {
            return Ok(());
        }
        let why = "has no access to unmasked numbers and cannot search by number";
        Err(self.forbid(&bearer, why))
    }

    /// Forbids searching by name if names are masked.
    pub fn permit_name_search(&self) -> Result<(), ApiError> {
        let bearer = Principal::current()?;
        if !bearer.mask.hides_names() {
            return Ok(());
        }
        let why = "has no access to names and cannot search by name";
        Err(self.forbid(&bearer, why))
    }
}

/// Resolves an id, name or name prefix to an id.
fn meant(state: &State, scope: &AccessScope, of: StatsGrouping, word: &str) -> Result<String, ApiError> {
    let seen = |name: &String| scope.sees_stats(state, of, name);
    let subjects = strowger_analytics::statistics::subjects(state, of).into_iter();
    let subjects: Vec<(String, Option<String>)> = subjects
        .filter(|(_, id)| seen(id))
        .map(|(tenant, id)| {
            let site = state.site(&tenant).filter(|_| of == StatsGrouping::Agent);
            let name = site.and_then(|site| view::acd::agent_name(site, &AgentId::from(id.as_str())));
            (id, name)
        })
        .collect();
    let known = || subjects.iter().map(|(id, name)| NameCandidate { id, name: name.as_deref() });
    // Deleted queues and agents keep their statistics, so that list is exhaustive. Other deleted subjects, and those
    // outside the principal's scope, appear only in their records.
    let are_all = scope.is_unrestricted() && matches!(of, StatsGrouping::Queue | StatsGrouping::Agent);
    let found = if are_all { NameMatch::resolve(word, known()) } else { NameMatch::resolve_exact(word, known()) };
    match found {
        NameMatch::One(id) => Ok(id.to_owned()),
        NameMatch::Several(fitting) => Err(several(of.as_str(), word, &fitting)),
        NameMatch::Nothing if are_all => {
            let ids = subjects.iter().map(|(id, _)| id.as_str());
            Err(ApiError::unknown_name(of.as_str(), word, ids))
        }
        NameMatch::Nothing => Ok(word.to_owned()),
    }
}

/// The error for a query with several matches.
fn several(kind: &str, word: &str, fitting: &[NameCandidate<'_>]) -> ApiError {
    let what = format!("more than one {kind} matches \"{word}\"");
    let next = format!("specify one of: {}", format_candidates(fitting));
    ApiError::bad_request(what, &next)
}

/// Resolves a customer filter by id, number or name. A principal who may not list customers must give the id, and
/// masked data never matches.
///
/// # Errors
/// The name is unknown or ambiguous.
pub async fn resolve_customer_filter(
    context: &NodeContext,
    word: Option<&str>,
) -> Result<Option<CustomerId>, ApiError> {
    let Some(word) = word.map(str::trim) else {
        return Ok(None);
    };
    let (bearer, id) = (Principal::current()?, CustomerId::from(word));
    let may_list = ops::customer_list::OPERATION.permits(bearer.role, &bearer.scope);
    if !may_list {
        return Ok(Some(id));
    }
    let (tenant, site) = tenant_and_site(context)?;
    let (shows_numbers, hides_names) = (bearer.mask.shows_numbers(), bearer.mask.hides_names());
    let number = numbering::e164(&site.numbering, word).filter(|_| shows_numbers);
    let name = word.to_owned();
    let found = read_blocking(context, move |rows| {
        if let Some(one) = read_customer(rows, &tenant, &canonical_id(rows, &tenant, id)) {
            return vec![one];
        }
        let same = number.map(|number| customers_by_number(rows, &tenant, number));
        match same.filter(|same| !same.is_empty()) {
            Some(same) => same,
            None if name.is_empty() || hides_names => Vec::new(),
            None => by_name(rows, &tenant, &name, None, limits::PAGE_DEFAULT),
        }
    });
    let found = found.await?;
    let known = found.iter().map(|one| NameCandidate {
        id: one.profile.id.as_str(),
        name: Some(one.profile.name.as_str()).filter(|_| !hides_names),
    });
    let known: Vec<NameCandidate<'_>> = known.collect();
    match (NameMatch::resolve_exact(word, known.iter().copied()), known.as_slice()) {
        (NameMatch::One(id), _) => Ok(Some(CustomerId::from(id))),
        (_, [one]) => Ok(Some(CustomerId::from(one.id))),
        (_, []) => {
            let next = "search by name prefix with `strowger customer list --name`";
            let what = format!("no customer matches \"{word}\"");
            Err(ApiError::new(code::NOT_FOUND, what, next))
        }
        (_, several_fit) => Err(several("customer", word, several_fit)),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use strowger_model::ids::{QueueName, TenantId};
    use strowger_model::site::row::SiteRow;
    use strowger_model::statistics::tally::{StatsRow, Subject};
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
            tenures: Arc::default(),
            delegated_routes: [].into(),
            version: 1,
            applied_at: TimeMs(0),
            site: Arc::new(read.expect("valid").site),
            text: String::new(),
        }));
        let subjects = ["sales", "sales-old"].map(|name| Subject::Queue(QueueName::from(name)));
        let agents = ["a1", "a2"].map(|id| Subject::Agent(AgentId::from(id)));
        for subject in subjects.into_iter().chain(agents) {
            let row = StatsRow::new(TenantId::from("t"), subject);
            state.figures.insert(row);
        }
        state
    }

    #[test]
    fn filters_take_the_names_that_people_use() {
        let state = state();
        let found = |of: StatsGrouping, word: &str| {
            let found = meant(&state, &AccessScope::Everything, of, word);
            found.map_err(|refused| format!("{}; {}", refused.0.what, refused.0.next))
        };
        for (of, word, wanted) in [
            (StatsGrouping::Agent, "Amy Lee", "a1"),
            (StatsGrouping::Agent, "wong", "a2"),
            (StatsGrouping::Agent, "a2", "a2"),
            (StatsGrouping::Queue, "Sales", "sales"),
            // A queue's records outlive it.
            (StatsGrouping::Queue, "sales-old", "sales-old"),
            (StatsGrouping::Client, "gone", "gone"),
        ] {
            assert_eq!(found(of, word).as_deref(), Ok(wanted), "{word}");
        }
        let several = found(StatsGrouping::Agent, "amy").expect_err("two agents match");
        assert!(several.ends_with("Amy Lee (a1), Amy Wong (a2)"), "{several}");
        assert!(found(StatsGrouping::Agent, "Bob").is_err());
    }
}
