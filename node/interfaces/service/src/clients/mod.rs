//! Isolates clients that share agents, and resolves which client a request refers to.
//!
//! A user who invites an agent can also log in as that agent. An agent login that a client created is therefore bound
//! to that client, and is suspended while the agent could be given another client's work.

pub mod billing;

use std::collections::BTreeSet;

use strowger_model::acd::agent::{AgentActivity, AgentRow};
use strowger_model::ids::{ClientName, QueueName};
use strowger_model::security::access::{Author, TokenSpec};
use strowger_model::security::ownership::NameKind;
use strowger_model::site::Site;
use strowger_state::State;

use crate::NodeContext;
use crate::error::ApiError;
use crate::security::access_scope::AccessScope;
use crate::security::principal::Principal;

/// The client of the call that an agent is on or is wrapping up.
pub fn current_client(state: &State, agent: &AgentRow) -> Option<ClientName> {
    match (state.current_call_of(agent), &agent.activity) {
        (Some(call), _) => state.served_client(call),
        (None, AgentActivity::WrapUp(_)) => state.last_call_client(&agent.tenant, agent.desktop.last.as_ref()?),
        (None, _) => None,
    }
}

/// The clients whose FAQ a scope may read. For an agent who is handling a call or conversations, only the clients of
/// that work are included.
pub fn visible_clients(state: &State, site: &Site, scope: &AccessScope) -> BTreeSet<ClientName> {
    let owner = |queue: &QueueName| site.client_of_queue(queue).cloned();
    match scope {
        AccessScope::Everything => site.clients.keys().cloned().collect(),
        AccessScope::Client(client) => [client.name.clone()].into(),
        AccessScope::Queues(queues, _) => {
            scope.teams().map_or(queues, |teams| &teams.served).iter().filter_map(owner).collect()
        }
        AccessScope::Extension(_) => BTreeSet::new(),
        AccessScope::Agent(id, _) => {
            let Some(agent) = state.agents.get(&(site.tenant.clone(), id.clone())) else {
                return BTreeSet::new();
            };
            match current_client(state, agent) {
                Some(client) => [client].into(),
                None if !agent.inbox.slots.is_empty() => {
                    agent.inbox.slots.keys().filter_map(|id| owner(&state.conversations.get(id)?.queue)).collect()
                }
                None => agent.queues(site.agents.get(id)).filter_map(owner).collect(),
            }
        }
    }
}

/// True if a client's agent login must be refused, because the agent also serves another client.
pub fn is_suspended(state: &State, access: &TokenSpec) -> bool {
    let (Some(id), Some(login_client), Some(site)) = (&access.agent, &access.client, state.site(&access.tenant)) else {
        return false;
    };
    let Some(agent) = site.agents.get(id) else {
        return false;
    };
    let row = state.agents.get(&(access.tenant.clone(), id.clone()));
    let serves = |name: &QueueName| {
        row.is_some_and(|row| row.temporary_assignments.contains_key(name))
            || site.queues.get(name).is_some_and(|queue| queue.admits_agent(name, agent, usize::MAX))
    };
    // An agent who has just moved may still be on a call of the previous client.
    let is_finishing = |row: &AgentRow| {
        let call = state.current_call_of(row).map(|call| call.id).or(row.desktop.last.as_ref().map(|last| last.call));
        call.is_some_and(|call| {
            !state.ownership_history(&access.tenant).is_same_generation(NameKind::Agent, id.as_str(), call.0)
        }) && current_client(state, row).is_some_and(|client| client != *login_client)
    };
    row.is_some_and(is_finishing)
        || site.clients.iter().any(|(name, spec)| name != login_client && spec.queues.iter().any(serves))
        || site.records.campaigns.values().any(|campaign| {
            campaign.admits_agent(id, agent)
                && site.client_of_campaign(campaign).is_some_and(|client| client != login_client)
        })
}

impl NodeContext {
    /// Resolves a request's `client` parameter, which defaults to the client of a client-scoped token.
    ///
    /// # Errors
    /// The client is unknown or out of scope.
    pub fn requested_client(&self, site: &Site, name: Option<&str>) -> Result<Option<ClientName>, ApiError> {
        let scope = Principal::current()?.scope;
        let Some(name) = name else {
            return Ok(scope.client().cloned());
        };
        let visible = visible_clients(&self.state.read(), site, &scope);
        match visible.get(&ClientName::from(name)) {
            Some(client) => Ok(Some(client.clone())),
            None => Err(ApiError::unknown_name("client", name, visible.iter().map(ClientName::as_str))),
        }
    }

    pub(crate) fn check_suspension(&self, principal: &Principal) -> Result<(), ApiError> {
        let (Author::Token(id), AccessScope::Agent(..)) = (principal.author, &principal.scope) else {
            return Ok(());
        };
        let state = self.state.read();
        if state.tokens.get(&id).is_some_and(|row| is_suspended(&state, &row.spec)) {
            let mut error =
                self.forbid(principal, "belongs to a client, and is suspended while the agent serves another client");
            "ask an administrator for a login without a client".clone_into(&mut error.0.next);
            return Err(error);
        }
        Ok(())
    }
}
