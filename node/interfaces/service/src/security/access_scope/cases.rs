//! Case visibility. An agent sees the cases assigned to them, their team or their queues, and those of the current
//! customer during the call and its wrap-up.

use std::collections::BTreeSet;

use strowger_model::acd::agent::{AgentActivity, AgentRow};
use strowger_model::crm::case::{CaseList, CaseOwner};
use strowger_model::crm::{Case, CaseContent};
use strowger_model::ids::{AgentId, ClientName, CustomerId, QueueName};
use strowger_model::number::E164;
use strowger_model::security::ownership::NameKind;
use strowger_state::State;

use super::{AccessScope, ClientScope, agent_rows, customers_in_inbox, task_call};
use crate::view::desktop::unknown_caller;

/// A snapshot of which cases are visible, so that rows can be filtered without the state lock.
#[derive(Clone, Debug, Default)]
pub struct CaseScope {
    /// Used to exclude the cases of earlier agents, teams or queues that had the same name.
    scope: AccessScope,
    is_all: bool,
    /// Cases of this client.
    client: Option<ClientScope>,
    /// Cases with one of these owners.
    pub(super) owners: BTreeSet<CaseOwner>,
    /// Cases whose first call came through one of these queues.
    queues: BTreeSet<QueueName>,
    /// Cases of the current customer, with the client that they called.
    customer: Option<(CustomerId, Option<ClientName>)>,
    /// Likewise for the customers of an agent's conversations.
    inbox: Vec<(CustomerId, Option<ClientName>)>,
    /// Cases of an unidentified caller, by number.
    number: Option<(E164, Option<ClientName>)>,
}

/// The customer of an agent's current call or wrap-up, and the client that was called.
pub fn current_customer(state: &State, agent: &AgentId) -> Option<(CustomerId, Option<ClientName>)> {
    let mut agents = agent_rows(state, agent);
    agents.find_map(|row: &AgentRow| match &row.activity {
        AgentActivity::Talking(call) => {
            let call = state.calls.get(call)?;
            Some((call.customer.clone()?, call.client.clone()))
        }
        AgentActivity::WrapUp(_) => {
            let last = row.desktop.last.as_ref()?;
            let site = state.site(&row.tenant)?;
            let campaign = last.task.as_ref();
            let campaign = campaign.and_then(|task| site.campaign(&task.campaign));
            let client = last.queue.as_ref();
            let client = client.and_then(|queue| site.client_of_queue(queue));
            let client = client.or_else(|| site.client_of_campaign(campaign?));
            Some((last.customer.clone()?, client.cloned()))
        }
        AgentActivity::Idle => {
            let call = task_call(state, row)?;
            Some((call.customer.clone()?, call.client.clone()))
        }
        AgentActivity::Offered(_) => None,
    })
}

/// The number of the unidentified caller of an agent's current call or wrap-up, and the client that was called.
fn current_number(state: &State, agent: &AgentId) -> Option<(E164, Option<ClientName>)> {
    let mut agents = agent_rows(state, agent);
    agents.find_map(|row: &AgentRow| match &row.activity {
        AgentActivity::Talking(call) => {
            let call = state.calls.get(call)?;
            let number = unknown_caller(state.site(&row.tenant)?, call)?;
            Some((number, call.client.clone()))
        }
        AgentActivity::WrapUp(_) => {
            let last = row.desktop.last.as_ref();
            let last = last.filter(|last| last.customer.is_none() && last.is_number_verified)?;
            let site = state.site(&row.tenant)?;
            let client = last.queue.as_ref();
            let client = client.and_then(|queue| site.client_of_queue(queue));
            Some((last.number.parse().ok()?, client.cloned()))
        }
        AgentActivity::Idle | AgentActivity::Offered(_) => None,
    })
}

impl AccessScope {
    pub fn case_scope(&self, state: &State) -> CaseScope {
        let site = state.first_site().map(|row| &row.site);
        let mut visible = CaseScope { scope: self.clone(), ..CaseScope::default() };
        match self {
            Self::Everything => visible.is_all = true,
            Self::Client(client) => visible.client = Some(client.clone()),
            Self::Extension(_) => {}
            Self::Agent(agent, _) => {
                let owners = site.map(|site| site.owners_of(agent)).unwrap_or_default();
                visible.owners.extend(owners);
                visible.customer = current_customer(state, agent);
                visible.inbox = customers_in_inbox(state, agent);
                visible.number = current_number(state, agent);
            }
            Self::Queues(queues, _) => {
                let agents = site.into_iter().flat_map(|site| &site.agents);
                let staff = agents.filter(|(_, spec)| self.has_staff(spec));
                let staff = staff.map(|(id, _)| CaseOwner::Agent(id.clone()));
                let queue_owners = queues.iter().cloned().map(CaseOwner::Queue);
                visible.owners.extend(queue_owners.chain(staff));
                let teams = self.teams().into_iter().flat_map(|teams| &teams.names);
                visible.owners.extend(teams.cloned().map(CaseOwner::Team));
                visible.queues.clone_from(queues);
            }
        }
        visible
    }
}

impl CaseScope {
    /// The indexes that together contain every visible case, and possibly others.
    pub fn lists(&self) -> Vec<CaseList> {
        let all = self.is_all.then_some(CaseList::All);
        let client = self.client.as_ref();
        let client = client.map(|scope| CaseList::Client(scope.name.clone()));
        let owners = self.owners.iter().cloned().map(Some).map(CaseList::Owner);
        let queues = self.queues.iter().cloned().map(CaseList::Queue);
        let customer = self.customer.iter().chain(&self.inbox).cloned();
        let customer = customer.map(|(customer, _)| CaseList::Customer(customer));
        let number = self.number.as_ref();
        let number = number.map(|(number, _)| CaseList::Number(*number));
        let others = owners.chain(queues).chain(customer).chain(number);
        all.into_iter().chain(client).chain(others).collect()
    }

    pub fn can_view(&self, case: &Case) -> bool {
        let content = &case.content;
        let parts = (content.client.as_ref(), case.queue.as_ref());
        let id = case.id.0;
        let admin_can_view = |admin_scope: &AccessScope| match admin_scope {
            AccessScope::Client(client) => client.owned_row(id, parts.0, parts.1.into_iter()),
            _ => parts.1.is_some_and(|queue| admin_scope.had_queue(queue, id)),
        };
        // A case may predate its current owner, so the time of its last change is checked too.
        let owner = content.owner.as_ref().filter(|owner| {
            let (kind, name) = owner_name(owner);
            let is_in_period = self.scope.can_view_name_at_id(kind, name, id)
                || self.scope.can_view_name_at_time(kind, name, case.closed_at.unwrap_or(case.updated_at));
            is_in_period && (case.closed_at.is_none() || self.scope.login_admins_can_view(id, admin_can_view))
        });
        self.can_view_parts(id, parts, owner) || self.is_for_current_caller(content)
    }

    /// True for a case of the current customer or number. One client's cases are hidden from agents who are answering
    /// for another.
    fn is_for_current_caller(&self, content: &CaseContent) -> bool {
        let is_open_to = |called: &Option<ClientName>| {
            let case_client = content.client.as_ref();
            case_client.is_none() || called.is_none() || case_client == called.as_ref()
        };
        let (customer, number) = (content.customer.as_ref(), content.number);
        let mut customers = self.customer.iter().chain(&self.inbox);
        let matches_customer = customers.any(|(id, called)| customer == Some(id) && is_open_to(called));
        let caller = self.number.as_ref().filter(|_| customer.is_none());
        let matches_number =
            caller.is_some_and(|(caller_number, called)| number == Some(*caller_number) && is_open_to(called));
        matches_customer || matches_number
    }

    fn can_view_parts(
        &self,
        id: u64,
        (client, queue): (Option<&ClientName>, Option<&QueueName>),
        owner: Option<&CaseOwner>,
    ) -> bool {
        let client_scope = self.client.as_ref();
        self.is_all
            || client_scope.is_some_and(|client_scope| client_scope.owned_row(id, client, queue.into_iter()))
            || owner.is_some_and(|owner| self.owners.contains(owner) && self.scope.can_work_for(client))
            || queue.is_some_and(|queue| self.queues.contains(queue) && self.scope.had_queue(queue, id))
    }

    /// True if a case event is visible, judging by its fields.
    pub(super) fn can_view_event<'t>(&self, id: u64, text: impl Fn(&str) -> Option<&'t str>) -> bool {
        let owner = text("owner").and_then(CaseOwner::parse).filter(|owner| {
            let (kind, name) = owner_name(owner);
            self.scope.can_view_name_at_id(kind, name, id)
        });
        let client = text("client").map(ClientName::from);
        let queue = text("queue").map(QueueName::from);
        self.can_view_parts(id, (client.as_ref(), queue.as_ref()), owner.as_ref())
    }
}

pub(super) fn owner_name(owner: &CaseOwner) -> (NameKind, &str) {
    match owner {
        CaseOwner::Agent(agent) => (NameKind::Agent, agent.as_str()),
        CaseOwner::Team(team) => (NameKind::Team, team.as_str()),
        CaseOwner::Queue(queue) => (NameKind::Queue, queue.as_str()),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strowger_model::crm::case::CaseState;

    use super::*;

    const NUMBER: &str = "+4930123456";

    fn case(customer: Option<&str>, client: Option<&str>) -> CaseContent {
        CaseContent {
            kind: "complaint".into(),
            subject: String::new(),
            state: CaseState::Open,
            owner: None,
            step: String::new(),
            due: None,
            call_back: None,
            customer: customer.map(CustomerId::from),
            client: client.map(ClientName::from),
            number: NUMBER.parse().ok(),
            fields: BTreeMap::new(),
        }
    }

    #[test]
    fn current_customer_cases_of_other_clients_are_hidden() {
        for (called, client, is_visible) in [
            (Some("acme"), Some("acme"), true),
            (Some("acme"), Some("zeta"), false),
            (Some("acme"), None, true),
            (None, Some("zeta"), true),
        ] {
            let called = called.map(ClientName::from);
            let scope = CaseScope { customer: Some(("lee".into(), called)), ..CaseScope::default() };
            let case = case(Some("lee"), client);
            assert_eq!(scope.is_for_current_caller(&case), is_visible, "{client:?}");
        }
    }

    #[test]
    fn unknown_caller_number_reveals_no_customer_cases() {
        let scope = |number: &str| CaseScope {
            number: Some((number.parse().expect("a number"), Some("acme".into()))),
            ..CaseScope::default()
        };
        for (number, case, is_visible) in [
            (NUMBER, case(None, None), true),
            (NUMBER, case(Some("lee"), None), false),
            (NUMBER, case(None, Some("zeta")), false),
            ("+4930123457", case(None, None), false),
        ] {
            assert_eq!(scope(number).is_for_current_caller(&case), is_visible, "{case:?}");
        }
    }
}
