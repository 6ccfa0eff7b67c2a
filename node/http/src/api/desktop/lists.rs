//! The agent desktop's directory, customer search and call history.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use strowger_api as api;
use strowger_api::ops::{HistoryQuery, SearchQuery};
use strowger_core::crm::Customer;
use strowger_core::crm::merge::present_id;
use strowger_core::crm::rules::customers::{customers_with, read_customer};
use strowger_core::ids::{AgentId, CallId, ClientName, CustomerId};
use strowger_core::limits::AUDIT_TEXT_BYTES;
use strowger_core::site::Site;
use strowger_service::NodeContext;
use strowger_service::commit::note;
use strowger_service::crm::customers::{desk, number_of, reading};
use strowger_service::desktop::directory::search;
use strowger_service::desktop::history::Viewer;
use strowger_service::error::Refused;
use strowger_service::security::principal::{Bearer, about};

use super::session::own_agent;
use crate::api::crm::name_search;
use crate::limits;

type Shared = State<Arc<NodeContext>>;

fn search_text(query: &SearchQuery) -> Result<&str, Refused> {
    let text = query.q.as_deref().unwrap_or_default().trim();
    if text.chars().count() > limits::DESK_QUERY_CHARS {
        let next = format!("use at most {} characters", limits::DESK_QUERY_CHARS);
        return Err(Refused::bad_request("the search text is too long", &next));
    }
    Ok(text)
}

pub async fn directory(
    State(context): Shared,
    Query(query): Query<SearchQuery>,
) -> Result<Json<api::DeskDirectory>, Refused> {
    let (agent, text) = (agent()?, search_text(&query)?);
    let (_, site) = desk(&context)?;
    let client = context.client_of_bearer(&Bearer::present()?);
    let state = context.state.read();
    Ok(Json(search(&state, &site, (&agent, client.as_ref()), text)))
}

pub async fn call_history(
    State(context): Shared,
    Query(query): Query<HistoryQuery>,
) -> Result<Json<api::DeskHistory>, Refused> {
    let (agent, bearer) = (agent()?, Bearer::present()?);
    context.count_change(&bearer)?;
    let (_, site) = desk(&context)?;
    let (now, sees_names) = (context.now(), bearer.sees_names());
    let page = reading(&context, move |rows| {
        let viewer = Viewer {
            site: &site,
            agent: &agent,
            scope: &bearer.scope,
            sees_names,
        };
        viewer.history(rows, now, query.before.unwrap_or(u64::MAX))
    });
    page.await.map(Json)
}

pub async fn customer_search(
    State(context): Shared,
    Query(query): Query<SearchQuery>,
) -> Result<Json<api::DeskMatches>, Refused> {
    let (agent, bearer) = (agent()?, Bearer::present()?);
    let text = search_text(&query)?.to_owned();
    // Bytes, because one Chinese character is a whole surname.
    if text.len() < 2 {
        let next = "enter at least two letters of a name, a phone number or a customer id";
        return Err(Refused::bad_request("the search text is too short", next));
    }
    let (tenant, site) = desk(&context)?;
    let scope = SearchScope::of(&context, &site, &agent);
    let scope = scope.ok_or_else(|| context.forbid(&bearer, "must sign in to search customers"))?;
    context.permit_names()?;
    context.count_change(&bearer)?;
    // A search by number would reveal masked digits.
    let number = number_of(&site.numbering, &text)
        .ok()
        .filter(|_| bearer.mask.is_open());
    let found = reading(&context, move |rows| {
        let id = present_id(rows, &tenant, CustomerId::from(text.as_str()));
        let mut found = Vec::from_iter(read_customer(rows, &tenant, &id));
        if let Some(number) = number {
            found.extend(customers_with(rows, &tenant, number));
        }
        found.extend(name_search::by_words(
            rows,
            &tenant,
            &text,
            limits::PAGE_MAX,
        ));
        found
    });
    let mut found = found.await?;
    let is_cut = found.len() >= limits::PAGE_MAX;
    let mut seen = BTreeSet::new();
    found.retain(|one| scope.contains(one) && seen.insert(one.profile.id.clone()));
    let more = is_cut || found.len() > limits::DESK_MATCHES;
    let found = found.iter().take(limits::DESK_MATCHES);
    let customers: Vec<api::DeskMatch> = found.map(summary).collect();
    audit(&context, &customers).await?;
    Ok(Json(api::DeskMatches { customers, more }))
}

/// True if the agent is connected to `call` and could have found the customer by searching.
pub(crate) async fn may_attach(
    context: &NodeContext,
    call: CallId,
    customer: &CustomerId,
) -> Result<bool, Refused> {
    let (tenant, site) = desk(context)?;
    let scope = SearchScope::of(context, &site, &agent()?);
    let sees_names = Bearer::present()?.sees_names();
    let Some(scope) = scope.filter(|scope| sees_names && scope.connected == Some(call)) else {
        return Ok(false);
    };
    let id = customer.clone();
    let found = reading(context, move |rows| read_customer(rows, &tenant, &id)).await?;
    Ok(found.is_some_and(|one| scope.contains(&one)))
}

/// The customers that an agent may search.
struct SearchScope {
    clients: BTreeSet<ClientName>,
    /// The call that the agent has answered.
    connected: Option<CallId>,
    /// The client that controls the login, which then finds only that client's customers.
    employer: Option<ClientName>,
}

impl SearchScope {
    /// `None` for an agent who is signed out.
    fn of(context: &NodeContext, site: &Site, id: &AgentId) -> Option<Self> {
        let employer = context.client_of_bearer(&Bearer::present().ok()?);
        let state = context.state.read();
        let agent = state.agents.get(&(site.tenant.clone(), id.clone()))?;
        if let Some(call) = state.call_at(agent) {
            let answered_at = state.own_leg(call, agent).and_then(|leg| leg.answered_at);
            return Some(Self {
                clients: call.client.iter().cloned().collect(),
                connected: answered_at.map(|_| call.id),
                employer,
            });
        }
        let own = site.agents.get(id).filter(|_| agent.signed_in)?;
        let queues: BTreeSet<_> = agent.queues(Some(own)).cloned().collect();
        let served = site
            .clients
            .iter()
            .filter(|(_, spec)| !spec.queues.is_disjoint(&queues));
        Some(Self {
            clients: served.map(|(name, _)| name.clone()).collect(),
            connected: None,
            employer,
        })
    }

    fn contains(&self, customer: &Customer) -> bool {
        let client = customer.profile.client.as_ref();
        client.is_none_or(|client| self.clients.contains(client))
            && (self.employer.is_none() || self.employer.as_ref() == client)
    }
}

/// Audits the ids returned, over several entries if they exceed one. The search text is left out, because erasure
/// could not recognise a part of a name.
async fn audit(context: &NodeContext, customers: &[api::DeskMatch]) -> Result<(), Refused> {
    let mut ids = String::new();
    for customer in customers {
        if !ids.is_empty() && ids.len() + customer.id.len() > AUDIT_TEXT_BYTES {
            about(std::mem::take(&mut ids).trim_end());
            note(context).await?;
        }
        ids.push_str(&customer.id);
        ids.push(' ');
    }
    about(ids.trim_end());
    note(context).await
}

fn summary(customer: &Customer) -> api::DeskMatch {
    let profile = &customer.profile;
    api::DeskMatch {
        id: profile.id.to_string(),
        name: profile.name.clone(),
        tier: customer.tier().map(str::to_owned),
        numbers: profile.numbers.iter().map(ToString::to_string).collect(),
    }
}

fn agent() -> Result<AgentId, Refused> {
    let next = "log in as an agent, or use an agent token";
    own_agent().ok_or_else(|| Refused::bad_request("this list belongs to the agent desktop", next))
}
