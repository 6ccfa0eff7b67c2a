//! The customers that an agent may find, and attach to a call.

use std::collections::BTreeSet;

use strowger_model::crm::Customer;
use strowger_model::crm::customer::{customers_by_number, read_customer};
use strowger_model::crm::merge::canonical_id;
use strowger_model::ids::{CallId, ClientName, CustomerId};

use super::Reader;
use crate::crm::customers::{parse_number, read_blocking};
use crate::crm::word_search::by_words;
use crate::error::ApiError;
use crate::security::access_scope::AccessScope;
use crate::{limits, view};

impl Reader {
    /// Limits the customers that an agent may attach to a call, because attaching reveals the screen pop.
    pub async fn permit_customer(&self, call: CallId, customer: Option<&CustomerId>) -> Result<(), ApiError> {
        let AccessScope::Agent(..) = &self.scope else {
            return Ok(());
        };
        let number = {
            let state = self.state();
            // The commit does not recheck this, so a call that this node does not know yet is refused.
            let row = state.calls.get(&call);
            let row = row.ok_or_else(|| ApiError::not_found(format!("live call {call}")))?;
            let site = state.site(&row.tenant);
            let number = site.and_then(|site| view::desktop::known_number(site, row));
            number.map(|number| (row.tenant.clone(), number, row.client.clone()))
        };
        let Some(customer) = customer else {
            return Ok(());
        };
        let candidates = match number {
            Some((tenant, number, client)) => {
                let candidates = read_blocking(&self.context, move |rows| customers_by_number(rows, &tenant, number));
                let mut candidates = candidates.await?;
                candidates.retain(|customer| customer.is_visible_to(client.as_ref()));
                candidates
            }
            None => Vec::new(),
        };
        if candidates.iter().any(|candidate| candidate.profile.id == *customer) || self.may_attach(call, customer) {
            return Ok(());
        }
        let reason = format!("may only select customers matching the number of {call} or, once connected, its client");
        Err(self.forbid(&reason))
    }

    /// True if the agent is connected to `call` and could have found the customer by searching.
    fn may_attach(&self, call: CallId, id: &CustomerId) -> bool {
        let scope = SearchScope::for_reader(self).filter(|scope| scope.connected == Some(call));
        let found = scope.zip(read_customer(self.rows(), &self.tenant(), id));
        self.can_view_names() && found.is_some_and(|(scope, customer)| scope.contains(&customer))
    }

    /// The customers that match a name, number or id, and whether the search was truncated.
    pub async fn search_customers(&self, text: String) -> Result<(Vec<Customer>, bool), ApiError> {
        let (tenant, site) = (self.tenant(), self.site()?);
        let scope = SearchScope::for_reader(self);
        let scope = scope.ok_or_else(|| self.forbid("must sign in to search customers"))?;
        self.permit_name_search()?;
        self.check_rate_limit()?;
        // A search by number would reveal masked digits.
        let number = parse_number(&site.numbering, &text).ok().filter(|_| self.mask.shows_numbers());
        let found = read_blocking(&self.context, move |rows| {
            let id = canonical_id(rows, &tenant, CustomerId::from(text.as_str()));
            let mut found = Vec::from_iter(read_customer(rows, &tenant, &id));
            if let Some(number) = number {
                found.extend(customers_by_number(rows, &tenant, number));
            }
            found.extend(by_words(rows, &tenant, &text, limits::PAGE_MAX));
            found
        });
        let mut found = found.await?;
        let is_truncated = found.len() >= limits::PAGE_MAX;
        let mut seen = BTreeSet::new();
        found.retain(|customer| scope.contains(customer) && seen.insert(customer.profile.id.clone()));
        Ok((found, is_truncated))
    }
}

/// The customers that an agent may search.
struct SearchScope {
    clients: BTreeSet<ClientName>,
    /// The call that the agent has answered.
    connected: Option<CallId>,
    /// Set if the login belongs to a client. The search then finds only that client's customers.
    login_client: Option<ClientName>,
}

impl SearchScope {
    /// `None` for an agent who is signed out.
    fn for_reader(reader: &Reader) -> Option<Self> {
        let (site, id) = (reader.site().ok()?, &reader.agent()?);
        let login_client = reader.scope.login_client().cloned();
        let state = reader.state();
        let agent = state.agents.get(&(site.tenant.clone(), id.clone()))?;
        if let Some(call) = state.current_call_of(agent) {
            let answered_at = state.live_agent_leg(call, agent).and_then(|leg| leg.answered_at);
            return Some(Self {
                clients: call.client.iter().cloned().collect(),
                connected: answered_at.map(|_| call.id),
                login_client,
            });
        }
        let spec = site.agents.get(id).filter(|_| agent.signed_in)?;
        let queues: BTreeSet<_> = agent.queues(Some(spec)).cloned().collect();
        let served = site.clients.iter().filter(|(_, spec)| !spec.queues.is_disjoint(&queues));
        Some(Self { clients: served.map(|(name, _)| name.clone()).collect(), connected: None, login_client })
    }

    fn contains(&self, customer: &Customer) -> bool {
        let client = customer.profile.client.as_ref();
        client.is_none_or(|client| self.clients.contains(client))
            && (self.login_client.is_none() || self.login_client.as_ref() == client)
    }
}
