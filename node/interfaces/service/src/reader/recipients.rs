//! Restricts the recipients to which a client's login may assign work: those that serve only other clients are
//! excluded.

use strowger_model::crm::case::CaseOwner;
use strowger_model::ids::{CallId, ClientName, MailboxName};
use strowger_model::site::{AgentSpec, MailboxOwner, Site};

use super::Reader;
use crate::clients::visible_clients;
use crate::error::ApiError;

impl Reader {
    /// Refuses another client's agent, team or queue as the owner of a case, lead or conversation.
    pub fn permit_owner(&self, owner: &CaseOwner) -> Result<(), ApiError> {
        let site = self.site()?;
        let clients = match owner {
            CaseOwner::Queue(queue) => Vec::from_iter(site.client_of_queue(queue)),
            CaseOwner::Agent(id) => served_clients(&site, site.agents.get(id)),
            CaseOwner::Team(team) => {
                served_clients(&site, site.agents.values().filter(|agent| agent.team.as_ref() == Some(team)))
            }
        };
        self.permit_recipient(&clients, &owner.to_string())
    }

    /// Checks that a scoped principal may assign a case to this client: it must be the client of the call or, if there
    /// is none, of the principal's current work.
    pub fn permit_client(&self, client: &ClientName, call: Option<CallId>) -> Result<(), ApiError> {
        if self.scope.is_unrestricted() {
            return Ok(());
        }
        let (site, writable) = (self.site()?, call.map(|id| self.writable_call(id)).transpose()?);
        let mut clients = visible_clients(&self.state(), &site, &self.scope);
        clients.extend(self.inbox_customers().into_iter().filter_map(|(_, client)| client));
        let call_client = writable.and_then(|writable| writable.client);
        let name = format!("client {:.40}", client.as_str());
        if call_client.map_or(!clients.contains(client), |call_client| call_client != *client) {
            return Err(self.forbid(&format!("has no access to {name}")));
        }
        self.permit_recipient(&[client], &name)
    }

    /// Refuses another client's mailbox as the target of a forward.
    pub fn check_forward_target(&self, name: &MailboxName) -> Result<(), ApiError> {
        let site = self.site()?;
        let clients = match site.mailboxes.all.get(name).map(|spec| &spec.owner) {
            None => Vec::new(),
            Some(MailboxOwner::Queue(queue)) => Vec::from_iter(site.client_of_queue(queue)),
            Some(MailboxOwner::Extension(number)) => {
                let owner = site.extensions.get(number).and_then(|extension| extension.client.as_ref());
                let agents = site.agents.values().filter(|agent| agent.extension.as_ref() == Some(number));
                owner.map_or_else(|| served_clients(&site, agents), |client| vec![client])
            }
        };
        self.permit_recipient(&clients, &format!("mailbox {name}"))
    }

    fn permit_recipient(&self, clients: &[&ClientName], name: &str) -> Result<(), ApiError> {
        match self.scope.login_client() {
            Some(login_client) if !clients.is_empty() && !clients.contains(&login_client) => {
                Err(self.forbid(&format!("has no access to {name}")))
            }
            _ => Ok(()),
        }
    }
}

fn served_clients<'s>(site: &'s Site, agents: impl IntoIterator<Item = &'s AgentSpec>) -> Vec<&'s ClientName> {
    let queues = agents.into_iter().flat_map(|agent| &agent.queues);
    queues.filter_map(|queue| site.client_of_queue(queue)).collect()
}
