//! Filters name agents, queues, client companies and customers as people do: by an id, by a name, or by the
//! beginning of one. Here such a word becomes the id, for all lists of the interface.

use strowger_api::named::{Known, Meant, choices};
use strowger_api::ops;
use strowger_core::crm::merge::present_id;
use strowger_core::crm::rules::customers::{customers_with, read_customer};
use strowger_core::ids::{AgentId, CustomerId};
use strowger_core::state::State;
use strowger_dialplan::numbering;
use strowger_platform::fault::{Fault, code};
use strowger_statistics::Of;

use super::NodeContext;
use crate::crm::customers::{by_name, desk, reading};
use crate::error::Refused;
use crate::security::access_scope::AccessScope;
use crate::security::permissions::Permissions;
use crate::security::principal::{Bearer, scope};
use crate::{limits, view};

impl NodeContext {
    /// The id of the thing that a filter names; `None` without a filter.
    ///
    /// # Errors
    /// Nothing has this name, or several things fit equally well.
    pub fn named(&self, of: Of, word: Option<&str>) -> Result<Option<String>, Refused> {
        let Some(word) = word else {
            return Ok(None);
        };
        meant(&self.state.read(), &scope(), of, word).map(Some)
    }

    /// Refuses a search by number to a bearer who is not shown whole numbers: with enough searches, the hidden digits
    /// would come out.
    ///
    /// # Errors
    /// [`code::FORBIDDEN`].
    pub fn permit_numbers(&self) -> Result<(), Refused> {
        let bearer = Bearer::present()?;
        if bearer.mask.is_open() {
            return Ok(());
        }
        let why = "has no access to unmasked numbers and cannot search by number";
        Err(self.forbid(&bearer, why))
    }

    /// The same for names.
    ///
    /// # Errors
    /// [`code::FORBIDDEN`].
    pub fn permit_names(&self) -> Result<(), Refused> {
        let bearer = Bearer::present()?;
        if !bearer.mask.hides_names() {
            return Ok(());
        }
        let why = "has no access to names and cannot search by name";
        Err(self.forbid(&bearer, why))
    }
}

/// The id of the thing that a word means.
fn meant(state: &State, scope: &AccessScope, of: Of, word: &str) -> Result<String, Refused> {
    let seen = |name: &String| scope.sees_figures(state, of, name);
    let subjects = strowger_statistics::subjects(state, of).into_iter();
    let subjects: Vec<(String, Option<String>)> = subjects
        .filter(|(_, id)| seen(id))
        .map(|(tenant, id)| {
            let site = state.site(&tenant).filter(|_| of == Of::Agent);
            let name =
                site.and_then(|site| view::acd::agent_name(site, &AgentId::from(id.as_str())));
            (id, name)
        })
        .collect();
    let known = || {
        subjects.iter().map(|(id, name)| Known {
            id,
            name: name.as_deref(),
        })
    };
    // Queues and agents of the past have figures. Of others that the site has no more, and of all that the
    // bearer does not see, only their records know.
    let are_all = scope.is_everything() && matches!(of, Of::Queue | Of::Agent);
    let found = if are_all {
        Meant::by(word, known())
    } else {
        Meant::by_whole(word, known())
    };
    match found {
        Meant::One(id) => Ok(id.to_owned()),
        Meant::Several(fitting) => Err(several(of.as_str(), word, &fitting)),
        Meant::Nothing if are_all => {
            let ids = subjects.iter().map(|(id, _)| id.as_str());
            Err(Refused::unknown(of.as_str(), word, ids))
        }
        Meant::Nothing => Ok(word.to_owned()),
    }
}

/// The refusal of a word that fits several things of a kind.
fn several(kind: &str, word: &str, fitting: &[Known<'_>]) -> Refused {
    let what = format!("more than one {kind} matches \"{word}\"");
    let next = format!("specify one of: {}", choices(fitting));
    Refused::bad_request(what, &next)
}

/// The customer whom a filter names: by id, by number, or by name. Somebody who may not list customers has to
/// know the id. Nobody finds a customer by something that is hidden.
///
/// # Errors
/// Nobody has this name, or several fit equally well.
pub async fn customer(
    context: &NodeContext,
    word: Option<&str>,
) -> Result<Option<CustomerId>, Refused> {
    let Some(word) = word.map(str::trim) else {
        return Ok(None);
    };
    let (bearer, id) = (Bearer::present()?, CustomerId::from(word));
    let may_list = ops::customer_list::OPERATION.permits(bearer.role, &bearer.scope);
    if !may_list {
        return Ok(Some(id));
    }
    let (tenant, site) = desk(context)?;
    let (shows_numbers, hides_names) = (bearer.mask.is_open(), bearer.mask.hides_names());
    let number = numbering::e164(&site.numbering, word).filter(|_| shows_numbers);
    let name = word.to_owned();
    let found = reading(context, move |rows| {
        if let Some(one) = read_customer(rows, &tenant, &present_id(rows, &tenant, id)) {
            return vec![one];
        }
        let same = number.map(|number| customers_with(rows, &tenant, number));
        match same.filter(|same| !same.is_empty()) {
            Some(same) => same,
            None if name.is_empty() || hides_names => Vec::new(),
            None => by_name(rows, &tenant, &name, None, limits::PAGE_DEFAULT),
        }
    });
    let found = found.await?;
    let known = found.iter().map(|one| Known {
        id: one.profile.id.as_str(),
        name: Some(one.profile.name.as_str()).filter(|_| !hides_names),
    });
    let known: Vec<Known<'_>> = known.collect();
    match (
        Meant::by_whole(word, known.iter().copied()),
        known.as_slice(),
    ) {
        (Meant::One(id), _) => Ok(Some(CustomerId::from(id))),
        (_, [one]) => Ok(Some(CustomerId::from(one.id))),
        (_, []) => {
            let next = "search by name prefix with `strowger customer list --name`";
            let what = format!("no customer matches \"{word}\"");
            Err(Refused(Fault::new(code::NOT_FOUND, what, next)))
        }
        (_, several_fit) => Err(several("customer", word, several_fit)),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use strowger_core::ids::{QueueName, TenantId};
    use strowger_core::state::SiteRow;
    use strowger_core::statistics::tally::{FigureRow, Subject};
    use strowger_core::time::TimeMs;

    use super::*;

    /// Amy Lee and Amy Wong serve the queue `sales`; `sales-old` is there no more.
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
            let row = FigureRow::new(TenantId::from("t"), subject);
            state.figures.insert(row);
        }
        state
    }

    #[test]
    fn filters_take_the_names_that_people_use() {
        let state = state();
        let found = |of: Of, word: &str| {
            let found = meant(&state, &AccessScope::Everything, of, word);
            found.map_err(|refused| format!("{}; {}", refused.0.what, refused.0.next))
        };
        for (of, word, wanted) in [
            (Of::Agent, "Amy Lee", "a1"),
            (Of::Agent, "wong", "a2"),
            (Of::Agent, "a2", "a2"),
            (Of::Queue, "Sales", "sales"),
            // The records of a queue outlast it.
            (Of::Queue, "sales-old", "sales-old"),
            (Of::Client, "gone", "gone"),
        ] {
            assert_eq!(found(of, word).as_deref(), Ok(wanted), "{word}");
        }
        let several = found(Of::Agent, "amy").expect_err("two are called so");
        assert!(
            several.ends_with("Amy Lee (a1), Amy Wong (a2)"),
            "{several}"
        );
        assert!(found(Of::Agent, "Bob").is_err());
    }
}
