//! Access scopes.
//!
//! A scope defines what an access token sees: everything, or only its queues, client, agent or extension. Lists,
//! statistics, CDRs and events are all filtered here.
//!
//! Pure functions of the state. The operations that a role may use are in `security::permissions`.

mod cases;
mod conversations;
mod extension;
mod history;
mod queue_history;
mod reviews;
mod row_filter;
mod teams;
mod withheld_caller_id;

use std::collections::BTreeSet;
use std::sync::Arc;

use strowger_analytics::statistics::StatsGrouping;
use strowger_model::acd::abandoned::AbandonedCallerRow;
use strowger_model::acd::agent::{AgentActivity, AgentRow};
use strowger_model::acd::outage::OutageRow;
use strowger_model::attribution::Attribution;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{CallRow, LegRole};
use strowger_model::ids::{AgentId, CallId, CampaignName, ClientName, Extension, QueueName};
use strowger_model::operations::event::{EventRow, Value};
use strowger_model::outbound::list::LeadList;
use strowger_model::outbound::task::Task;
use strowger_model::recording::RecordingRow;
use strowger_model::security::access::{Author, TokenRow};
use strowger_model::security::ownership::NameKind;
use strowger_model::site::row::SiteRow;
use strowger_model::site::{AgentSpec, MonitoringVisibility, Site};
use strowger_model::statistics::counters::Subject;
use strowger_platform::operator_error::code;
use strowger_state::State;

use crate::limits;
use crate::view::operations::alarms::{Finding, strip_help_text};

pub use self::cases::{CaseScope, current_customer};
pub use self::conversations::customers_in_inbox;
pub use self::extension::ExtensionScope;
pub use self::history::{HistoryAccess, event_id};
pub use self::teams::TeamLeadScope;
pub use self::withheld_caller_id::{ANONYMOUS, WithheldNumbers};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum AccessScope {
    #[default]
    Everything,
    /// These queues, with their agents, calls, CDRs and statistics. A team lead has [`TeamLeadScope`] instead.
    Queues(BTreeSet<QueueName>, Arc<HistoryAccess>),
    /// One client: its queues, calls, CDRs, recordings and statistics. Anything shared with another client is hidden,
    /// such as a call transferred to it or an agent who serves both.
    Client(ClientScope),
    /// One agent: their state, calls and CDRs, and the customer of the current call.
    Agent(AgentId, Arc<HistoryAccess>),
    /// This extension: its calls, voicemail and forwarding.
    Extension(ExtensionScope),
}

/// The resources that belong to one client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientScope {
    pub name: ClientName,
    pub queues: BTreeSet<QueueName>,
    pub is_admin: bool,
    /// The client's past ownership of resources.
    pub history: Arc<HistoryAccess>,
}

impl ClientScope {
    /// True if a call belongs to this client and never entered another client's queue.
    fn owns_call<'q>(&self, client: Option<&ClientName>, mut queues: impl Iterator<Item = &'q QueueName>) -> bool {
        client == Some(&self.name) && queues.all(|queue| self.queues.contains(queue))
    }
}

/// Why a login makes a phone ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RingPurpose {
    /// To place a call from it.
    Dial,
    /// To hear a recording, a prompt or a live call on it.
    Listen,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScopedResource<'a> {
    Agent(&'a str),
    Queue(&'a str),
    /// A live call.
    Call(&'a str),
    Callback(&'a str),
    Customer(&'a str),
    /// An extension whose settings are to be changed.
    Extension(&'a str),
}

impl<'a> ScopedResource<'a> {
    /// The resource that a command field or API list refers to; `None` for other fields.
    pub fn from_field(field: &str, name: &'a str) -> Option<Self> {
        match field {
            "agent" | "agents" => Some(Self::Agent(name)),
            "queue" | "queues" => Some(Self::Queue(name)),
            "call" | "calls" => Some(Self::Call(name)),
            "callback" | "callbacks" => Some(Self::Callback(name)),
            "customer" | "customers" => Some(Self::Customer(name)),
            "extension" => Some(Self::Extension(name)),
            _ => None,
        }
    }
}

impl AccessScope {
    pub fn for_token(state: &State, token: &TokenRow) -> Self {
        let spec = &token.spec;
        if let Some(number) = &spec.extension {
            return Self::Extension(ExtensionScope::new(state, number, token));
        }
        match (&spec.agent, &spec.client) {
            (Some(agent), _) => Self::agent_scope(state, agent, token),
            (None, Some(client)) => Self::client_scope(state, client, spec.is_client_admin),
            (None, None) if !spec.teams.is_empty() => {
                Self::team_scope(state, &spec.teams, history::issue_id(state, token))
            }
            (None, None) if spec.queues.is_empty() => Self::Everything,
            (None, None) => Self::queue_scope(state, &spec.queues, history::issue_id(state, token)),
        }
    }

    /// Updates the scope after a site change, for a long-lived reader that no longer has its token.
    pub fn refresh(&mut self, state: &State) {
        match self {
            Self::Client(client_scope) => *self = Self::client_scope(state, &client_scope.name, client_scope.is_admin),
            Self::Queues(queues, history) => {
                *self = match &history.teams {
                    Some(teams) => Self::team_scope(state, &teams.names, history.issued),
                    None => Self::queue_scope(state, queues, history.issued),
                }
            }
            // These need no refresh: if an agent is replaced, their token is revoked.
            Self::Everything | Self::Agent(..) | Self::Extension(_) => {}
        }
    }

    /// A client's scope under the current site; empty if the client does not exist.
    pub fn for_client(state: &State, name: &ClientName) -> Self {
        Self::client_scope(state, name, false)
    }

    fn client_scope(state: &State, name: &ClientName, is_admin: bool) -> Self {
        let mut sites = state.sites.values();
        let spec = sites.find_map(|row| row.site.clients.get(name));
        Self::Client(ClientScope {
            name: name.clone(),
            queues: spec.map(|spec| spec.queues.clone()).unwrap_or_default(),
            is_admin,
            history: Arc::new(HistoryAccess::new(state)),
        })
    }

    pub fn is_client_scope(&self) -> bool {
        matches!(self, Self::Client(_))
    }

    pub fn client(&self) -> Option<&ClientName> {
        match self {
            Self::Client(client_scope) => Some(&client_scope.name),
            Self::Everything | Self::Queues(..) | Self::Agent(..) | Self::Extension(_) => None,
        }
    }

    pub fn is_client_admin(&self) -> bool {
        matches!(self, Self::Client(client_scope) if client_scope.is_admin)
    }

    pub fn is_unrestricted(&self) -> bool {
        *self == Self::Everything
    }

    /// True unless the resource is hidden. A nonexistent live call or callback is not hidden, so the caller reports it
    /// as not found.
    pub fn can_view(&self, state: &State, resource: ScopedResource<'_>) -> bool {
        if self.is_unrestricted() {
            return true;
        }
        match resource {
            ScopedResource::Agent(name) => match self {
                Self::Agent(agent, _) => agent.as_str() == name,
                Self::Extension(_) => false,
                Self::Everything | Self::Queues(..) | Self::Client(_) => {
                    let is_staff = agent_spec(state, name).is_some_and(|spec| self.has_staff(spec));
                    let rows = state.sites.keys().filter_map(|tenant| state.agents.get(&(tenant.clone(), name.into())));
                    let mut temporary_assignments = rows.flat_map(|row| row.temporary_assignments.keys());
                    if self.is_client_scope() {
                        is_staff && temporary_assignments.all(|queue| self.has_queue(queue))
                    } else {
                        is_staff || temporary_assignments.any(|queue| self.has_queue(queue))
                    }
                }
            },
            ScopedResource::Queue(name) => self.has_queue(&QueueName::from(name)),
            ScopedResource::Call(id) => {
                let call = id.parse().ok().and_then(|id: CallId| state.calls.get(&id));
                call.is_none_or(|call| self.has_call(state, call))
            }
            ScopedResource::Callback(id) => {
                let id = id.parse().ok();
                let row = id.and_then(|id: CallId| state.callbacks.get(&id));
                row.is_none_or(|row| self.had_queue(&row.queue, row.id.0))
            }
            ScopedResource::Customer(id) => self.has_customer(state, id),
            ScopedResource::Extension(number) => match self.extension() {
                Some(scope) => scope.number.as_str() == number,
                None => self.has_extension(state, number),
            },
        }
    }

    /// The one rule for which phones a login may ring, whether to dial, to play audio or to monitor.
    pub fn may_ring(&self, state: &State, number: &str, purpose: RingPurpose) -> bool {
        let sites = || state.sites.values().map(|row| &row.site);
        let owner = sites().find_map(|site| site.extensions.get(&Extension::from(number))?.client.as_ref());
        let is_in_scope = self.can_view(state, ScopedResource::Extension(number));
        match self {
            Self::Everything | Self::Extension(_) => is_in_scope,
            Self::Client(client) => owner.map_or(is_in_scope, |owner| *owner == client.name),
            Self::Agent(agent, _) => {
                is_in_scope || state.agents.values().any(|row| row.id == *agent && row.hot_desks_at(number))
            }
            // A token names no phone of its own, so a supervisor listens at any that is not somebody else's.
            Self::Queues(..) => {
                let mut agents = sites().flat_map(|site| site.agents.values());
                let is_unassigned = owner.is_none()
                    && agents.all(|spec| spec.extension.as_ref().is_none_or(|own| own.as_str() != number));
                is_in_scope || purpose == RingPurpose::Listen && is_unassigned
            }
        }
    }

    /// True for the configured extension of the agent, or of an agent who serves the queues. The sign-in extension does
    /// not count, since an agent can sign in anywhere.
    fn has_extension(&self, state: &State, number: &str) -> bool {
        let sites = state.sites.values();
        let mut agents = sites.flat_map(|row| &row.site.agents);
        agents.any(|(id, spec)| {
            let is_assigned = spec.extension.as_ref().is_some_and(|extension| extension.as_str() == number);
            is_assigned
                && match self {
                    Self::Everything => true,
                    Self::Queues(..) | Self::Client(_) => self.has_staff(spec),
                    Self::Agent(agent, _) => agent == id,
                    Self::Extension(_) => false,
                }
        })
    }

    pub fn can_view_stats(&self, state: &State, grouping: StatsGrouping, name: &str) -> bool {
        match grouping {
            StatsGrouping::Queue => self.monitors_queue(name),
            StatsGrouping::Agent => self.can_view(state, ScopedResource::Agent(name)),
            StatsGrouping::Channel => {
                self.monitors_queue(strowger_analytics::statistics::channels::queue_or_agent_name(name))
            }
            StatsGrouping::AgentChannel => self.can_view(
                state,
                ScopedResource::Agent(strowger_analytics::statistics::channels::queue_or_agent_name(name)),
            ),
            StatsGrouping::Client if self.is_client_scope() => {
                matches!(self, Self::Client(client_scope) if client_scope.name.as_str() == name)
            }
            StatsGrouping::Team if self.leads_team(name) => true,
            StatsGrouping::Client
            | StatsGrouping::Team
            | StatsGrouping::Tier
            | StatsGrouping::Ivr
            | StatsGrouping::Tenant => self.is_unrestricted(),
        }
    }

    pub fn can_view_subject(&self, state: &State, subject: &Subject) -> bool {
        match subject {
            Subject::Queue(queue) | Subject::ChannelQueue(_, queue) => self.monitors_queue(queue.as_str()),
            Subject::Agent(agent) | Subject::ChannelAgent(_, agent) => {
                self.can_view(state, ScopedResource::Agent(agent.as_str()))
            }
            Subject::Tier(_) | Subject::Ivr(_) | Subject::PerClient(_) | Subject::Client(_) => self.is_unrestricted(),
        }
    }

    /// True if a finding concerns a resource in scope.
    pub fn can_view_finding(&self, state: &State, finding: &Finding) -> bool {
        let about = finding.about.as_str();
        match finding.code.as_str() {
            _ if self.is_unrestricted() => true,
            code::QUEUE_STARVED | code::QUEUE_THRESHOLD => self.monitors_queue(about),
            code::STORAGE_QUOTA | code::CHANNEL_QUOTA => self.can_view_stats(state, StatsGrouping::Client, about),
            code::MESSAGE_PROBLEMS => {
                let mut accounts = state.sites.values().flat_map(|row| &row.site.accounts);
                accounts.any(|(id, spec)| id.as_str() == about && self.has_queue(&spec.queue))
            }
            code::TARGET_BREACHED => {
                state.targets.values().any(|row| row.name == about && self.can_view_target_check(state, row))
            }
            // A cached finding may outlive its call. It is then hidden, since the call's scope is unknown.
            code::VIP_WAITING => {
                about.parse().ok().and_then(|id| state.calls.get(&id)).is_some_and(|call| self.has_call(state, call))
            }
            code::OUTAGE_MODE => state.outages.get(about).is_some_and(|row| self.can_view_outage(row)),
            code::AGENT_MISSED
            | code::PAUSE_OVERDUE
            | code::HOLD_TOO_LONG
            | code::AGENT_HELP
            | code::OUTCOME_MISSING => self.can_view(state, ScopedResource::Agent(about)),
            code::CAMPAIGN_IDLE | code::ABANDON_LIMIT_EXCEEDED | code::LIST_HELD => {
                let name = CampaignName::from(about);
                let mut sites = state.sites.values();
                sites.any(|row| self.can_view_campaign(&row.site, &name))
            }
            _ => false,
        }
    }

    /// True if an outage affects only queues of this scope, which may then end it.
    pub fn owns_outage(&self, row: &OutageRow) -> bool {
        self.is_unrestricted() || !row.queues.is_empty() && row.queues.iter().all(|queue| self.has_queue(queue))
    }

    /// True if an outage is not hidden. Supervisors also see a wider one that affects their queues; clients do not.
    pub fn can_view_outage(&self, row: &OutageRow) -> bool {
        self.owns_outage(row)
            || matches!(self, Self::Queues(queues, _) if row.queues.is_empty() || !queues.is_disjoint(&row.queues))
    }

    pub fn can_view_cdr(&self, row: &CdrRow) -> bool {
        self.can_view_attributed(row.call.0, row.attribution())
    }

    fn can_view_attributed(&self, id: u64, attribution: Attribution<'_>) -> bool {
        match self {
            Self::Everything => true,
            Self::Queues(..) if self.teams().is_some() => {
                attribution.agents().any(|agent| self.leads_agent_at(agent, id))
            }
            Self::Queues(..) => attribution.queues().any(|queue| self.had_queue(queue, id)),
            Self::Client(client_scope) => client_scope.owned_row(id, attribution.client, attribution.routed_queues()),
            Self::Extension(_) => false,
            Self::Agent(agent_id, _) => {
                attribution.has_agent(agent_id.as_str())
                    && self.can_view_own_row(id, attribution.client, |scope| scope.can_view_attributed(id, attribution))
            }
        }
    }

    /// True if a recording is visible. A queue scope sees it only if every queue that handled the call is in scope.
    /// Voicemail is accessed through mailboxes instead.
    pub fn can_view_recording(&self, row: &RecordingRow) -> bool {
        if let Some(training) = &row.training {
            return self.can_view_training(row.call, training);
        }
        let attribution = row.attribution();
        match self {
            _ if row.is_message => false,
            Self::Everything => true,
            Self::Queues(..) if self.teams().is_some() => {
                attribution.agents().next().is_some()
                    && attribution.agents().all(|agent| self.leads_agent_at(agent, row.call.0))
            }
            Self::Queues(..) => {
                attribution.queue().is_some()
                    && attribution.handling_queues().all(|queue| self.had_queue(queue, row.call.0))
            }
            Self::Client(client_scope) => {
                client_scope.owned_row(row.call.0, attribution.client, attribution.inbound_queues())
            }
            Self::Extension(_) => false,
            Self::Agent(agent_id, _) => {
                attribution.has_agent(agent_id.as_str())
                    && self.can_view_own_row(row.call.0, attribution.client, |scope| scope.can_view_recording(row))
            }
        }
    }

    /// Training is visible to the trainee and the trainee's supervisors, never to a client.
    pub fn can_view_training(&self, call: CallId, training: &strowger_model::training::Training) -> bool {
        match self {
            Self::Everything => true,
            Self::Queues(..) if self.leads_agent_at(&training.agent, call.0) => true,
            Self::Queues(..) => training.queues.iter().any(|queue| self.had_queue(queue, call.0)),
            Self::Client(_) | Self::Extension(_) => false,
            Self::Agent(agent_id, _) => {
                training.agent == *agent_id
                    && self.can_view_own_row(call.0, None, |scope| scope.can_view_training(call, training))
            }
        }
    }

    /// True if a campaign is visible, including its statistics, tasks and calls.
    pub fn can_view_campaign(&self, site: &Site, name: &CampaignName) -> bool {
        let Some(spec) = site.campaign(name) else {
            return self.is_unrestricted();
        };
        match self {
            Self::Everything => true,
            Self::Queues(..) => {
                let queue = spec.queue.as_ref();
                queue.is_some_and(|queue| self.has_queue(queue))
            }
            Self::Client(client_scope) => site.client_of_campaign(spec) == Some(&client_scope.name),
            Self::Extension(_) => false,
            Self::Agent(agent_id, _) => {
                let agent = site.agents.get(agent_id);
                agent.is_some_and(|agent| spec.admits_agent(agent_id, agent))
            }
        }
    }

    pub fn can_view_list(&self, site: &Site, list: &LeadList) -> bool {
        self.can_view_campaign(site, &list.campaign)
            && self.can_view_name_at_id(NameKind::Campaign, list.campaign.as_str(), list.id.0)
    }

    pub fn can_view_task(&self, site: &Site, task: &Task) -> bool {
        self.can_view_campaign(site, &task.campaign)
            && self.can_view_name_at_id(NameKind::Campaign, task.campaign.as_str(), task.id.0)
    }

    pub fn can_view_abandoned(&self, row: &AbandonedCallerRow) -> bool {
        match self {
            Self::Client(client_scope) => client_scope.owns_call(row.client.as_ref(), std::iter::once(&row.queue)),
            _ => self.had_queue(&row.queue, row.id.0),
        }
    }

    pub fn has_queue(&self, queue: &QueueName) -> bool {
        match self {
            Self::Everything => true,
            Self::Queues(queues, _) => queues.contains(queue),
            Self::Client(client_scope) => client_scope.queues.contains(queue),
            Self::Agent(..) | Self::Extension(_) => false,
        }
    }

    /// True if the agent serves a queue in scope. For a client, the agent must serve no other client's queue.
    fn has_staff(&self, spec: &AgentSpec) -> bool {
        let mut queues = spec.queues.iter();
        match self {
            Self::Client(client_scope) => !spec.queues.is_empty() && spec.queues.is_subset(&client_scope.queues),
            _ => {
                queues.any(|queue| self.has_queue(queue)) || spec.team.iter().any(|team| self.leads_team(team.as_str()))
            }
        }
    }

    /// True if a call is in scope. Its row need not be in the state any more.
    pub fn has_call(&self, state: &State, call: &CallRow) -> bool {
        if let Some(training) = &call.training {
            return self.can_view_training(call.id, training);
        }
        if let Self::Extension(scope) = self {
            return scope.legs(call).next().is_some();
        }
        let Self::Agent(agent_id, _) = self else {
            let attribution = state.live_attribution(call);
            if self.teams().is_some() {
                let handler = call.agent.as_ref().or(attribution.agents().last());
                return !call.is_waiting() && handler.is_some_and(|agent| self.leads_agent(agent.as_str()));
            }
            if let Self::Client(client_scope) = self {
                return client_scope.owns_call(attribution.client, attribution.routed_queues());
            }
            return attribution.handling_queues().any(|queue| self.has_queue(queue));
        };
        // Only calls at the agent's home extension count; otherwise an agent could sign in anywhere to see its calls.
        let home = agent_spec(state, agent_id.as_str()).and_then(|spec| spec.extension.as_ref());
        let mut signed_in = agent_rows(state, agent_id).filter(|row| row.signed_in);
        let station = signed_in.next().and_then(|row| row.extension.as_ref());
        let station = station.filter(|station| home == Some(station));
        let is_station = |extension: &Extension| station == Some(extension);
        let is_task_owner = call.task.as_ref().is_some_and(|task| task.agent == *agent_id);
        is_task_owner
            || call.agent.as_ref() == Some(agent_id)
            || call.receivers.iter().any(|receiver| receiver.agent == *agent_id)
            || call.from.extension.as_ref().is_some_and(is_station)
            || call.legs.iter().filter(|leg| leg.is_live()).any(|leg| match &leg.role {
                LegRole::Agent(agent) => agent == agent_id,
                LegRole::Extension(extension) => is_station(extension),
                LegRole::Caller | LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
            })
    }

    /// True unless another party started the consultation: an agent controls only callers whom they put on hold.
    pub fn controls_consult(&self, state: &State, call: &CallRow) -> bool {
        let consulting = call.consulting_leg().and_then(|leg| call.leg(leg));
        if let Self::Extension(scope) = self {
            return consulting.is_some_and(|consulting| scope.legs(call).any(|leg| leg.id == consulting.id));
        }
        let (Self::Agent(agent_id, _), Some(consulting)) = (self, consulting) else {
            return true;
        };
        let mut agents = agent_rows(state, agent_id);
        let station = agents.next().and_then(|row| row.extension.clone());
        let is_at_station = station.is_some() && station == state.party_at(call, consulting).extension;
        is_at_station || consulting.role == LegRole::Agent(agent_id.clone())
    }

    /// True for the customer on an agent's call, and for customers on live calls of the queues in scope.
    fn has_customer(&self, state: &State, id: &str) -> bool {
        let is_with_customer = |call: &CallRow| call.customer.as_ref().is_some_and(|customer| customer.as_str() == id);
        match self {
            Self::Everything => true,
            Self::Queues(..) | Self::Client(_) => {
                let mut calls = state.calls.values().filter(|call| is_with_customer(call));
                calls.any(|call| self.has_call(state, call))
            }
            Self::Extension(_) => false,
            Self::Agent(agent_id, _)
                if customers_in_inbox(state, agent_id).iter().any(|(agent_id, _)| agent_id.as_str() == id) =>
            {
                true
            }
            Self::Agent(agent_id, _) => {
                let mut agents = agent_rows(state, agent_id);
                agents.any(|row| match &row.activity {
                    AgentActivity::Talking(call) => state.calls.get(call).is_some_and(is_with_customer),
                    AgentActivity::Idle => task_call(state, row).is_some_and(is_with_customer),
                    AgentActivity::Offered(_) | AgentActivity::WrapUp(_) => false,
                })
            }
        }
    }
}

/// An agent's outbound call for a campaign or a case, during which the agent serves no queue.
fn task_call<'s>(state: &'s State, agent: &AgentRow) -> Option<&'s CallRow> {
    let call = state.current_call_of(agent)?;
    let task = call.task.as_ref();
    let is_for_case = call.case.is_some() && call.from.extension == agent.extension;
    let is_own = task.is_some_and(|task| task.agent == agent.id) || is_for_case;
    is_own.then_some(call)
}

fn agent_spec<'s>(state: &'s State, name: &str) -> Option<&'s AgentSpec> {
    let id = AgentId::from(name);
    let mut sites = state.sites.values();
    sites.find_map(|row| row.site.agents.get(&id))
}

/// The agent's row in each tenant that has one.
pub(crate) fn agent_rows<'s>(state: &'s State, id: &AgentId) -> impl Iterator<Item = &'s AgentRow> {
    let tenants = state.sites.keys();
    tenants.filter_map(move |tenant| state.agents.get(&(tenant.clone(), id.clone())))
}

/// The terminal events of calls and callbacks.
const TERMINAL_EVENTS: [&str; 4] = ["call.ended", "callback.reached", "callback.given_up", "callback.withdrawn"];

/// Filters one event stream to its subscriber's scope.
#[derive(Debug)]
pub struct EventScopeFilter {
    scope: AccessScope,
    /// The name of the subscriber's token, which sees the outcomes of its own commands.
    author: String,
    /// The first ID allocated after the subscriber acquired that token name. Earlier commands belong to a previous
    /// holder of the name.
    author_since: u64,
    /// True if events about customers are hidden.
    redacts_customers: bool,
    /// Calls and callbacks with a delivered event, so that their terminal events are delivered too.
    calls: BTreeSet<String>,
}

impl EventScopeFilter {
    pub fn new(scope: AccessScope, author: String, redacts_customers: bool) -> Self {
        Self { scope, author, author_since: 0, redacts_customers, calls: BTreeSet::new() }
    }

    /// Hides the commands of earlier users and tokens that had the subscriber's name.
    pub fn exclude_previous_owners(&mut self, state: &State, author: Author) {
        if let Author::Token(id) = author
            && let Some(token) = state.tokens.get(&id)
        {
            self.author_since = history::issue_id(state, token);
        }
    }

    /// True if nothing is hidden, so the state need not be read.
    pub fn is_unrestricted(&self) -> bool {
        self.scope.is_unrestricted() && !self.redacts_customers
    }

    /// Removes an event's author if that token belongs to another client. This can happen because any command may
    /// trigger due work, such as an offer, for every client.
    pub fn without_foreign_author(&self, state: &State, mut event: EventRow) -> EventRow {
        let Some(client) = self.scope.login_client() else {
            return event;
        };
        let is_foreign = |author: &Value| {
            state.tokens.values().any(|token| {
                token.spec.client.as_ref().is_some_and(|token_client| token_client != client)
                    && *author == Value::from(token.label().as_str())
            })
        };
        event.fields.retain(|(name, value)| name != "author" || !is_foreign(value));
        event
    }

    /// Replaces the scope, for example after a site change.
    pub fn set_scope(&mut self, scope: AccessScope) {
        self.scope = scope;
    }

    /// For a client's subscriber, the call that an event refers to. Once that call has ended, check the event with
    /// [`EventScopeFilter::can_view_with_cdr`], since only the CDR lists all the clients that the call belonged to.
    pub fn call_needing_cdr(&self, event: &EventRow) -> Option<CallId> {
        let needs_cdr = self.scope.is_client_scope() && event.kind.starts_with("call.");
        needs_cdr.then(|| event.entity.parse().ok()).flatten()
    }

    pub fn can_view_with_cdr(&self, record: &CdrRow, event: &EventRow) -> bool {
        !self.is_hidden_customer_event(event) && self.scope.can_view_cdr(record)
    }

    pub fn scope(&self) -> &AccessScope {
        &self.scope
    }

    /// Redacts an event for the subscriber: messages between agents and supervisors may name customers.
    pub fn redact(&self, mut event: EventRow) -> EventRow {
        let is_hidden = self.redacts_customers && !matches!(self.scope, AccessScope::Agent(..));
        if is_hidden && event.kind.starts_with("agent.") {
            event.fields.retain(|(name, _)| name != "text");
        }
        if self.redacts_customers && event.kind.starts_with("call.") {
            event.fields.retain(|(name, _)| name != "customer");
        }
        if is_hidden && event.text("code") == Some(code::AGENT_HELP) {
            for (_, value) in &mut event.fields {
                if let Value::Text(text) = value {
                    strip_help_text(text);
                }
            }
        }
        event
    }

    fn is_hidden_customer_event(&self, event: &EventRow) -> bool {
        let family = event.kind.split('.').next().unwrap_or_default();
        let is_customer_event = match family {
            "customer" | "record" | "task" | "optout" => true,
            // A client may see the cases handled on its behalf.
            "case" => !self.scope.is_client_scope(),
            _ => event.kind == "call.customer",
        };
        self.redacts_customers && is_customer_event
    }

    /// True unless the event dates from a period in which its agent, queue or client name belonged to a different
    /// owner.
    fn is_in_ownership_period(&self, id: u64, event: &EventRow) -> bool {
        let scope = &self.scope;
        let text = |name: &str| event.text(name);
        let can_view = |kind, name: Option<&str>| name.is_none_or(|name| scope.can_view_name_at_id(kind, name, id));
        let is_agent_event = event.kind.starts_with("agent.");
        let agent = match scope {
            _ if event.kind.starts_with("command.") => return id >= self.author_since,
            AccessScope::Agent(agent_id, _) => Some(agent_id.as_str()),
            _ if event.kind.starts_with("training.") || scope.teams().is_some() && !is_agent_event => text("agent"),
            _ => is_agent_event.then_some(event.entity.as_str()),
        };
        let admin_can_view = |admin_scope: &AccessScope| {
            text("queue").map_or(is_agent_event, |queue| admin_scope.had_queue(&queue.into(), id))
        };
        can_view(NameKind::Agent, agent)
            && can_view(NameKind::Queue, text("queue"))
            && can_view(NameKind::Client, text("client"))
            && scope.login_admins_can_view(id, admin_can_view)
    }

    /// True if the event is not hidden. `id` is its [`event_id`].
    pub fn can_view(&mut self, state: &State, id: u64, event: &EventRow) -> bool {
        let family = event.kind.split('.').next().unwrap_or_default();
        if self.is_hidden_customer_event(event) || self.scope.extension().is_some() {
            return false;
        }
        if self.scope.is_unrestricted() {
            return true;
        }
        if !self.is_in_ownership_period(id, event) {
            return false;
        }
        let is_hidden = |row: &Arc<SiteRow>| row.site.monitoring == MonitoringVisibility::Hidden;
        if event.kind.starts_with("call.listen")
            && matches!(self.scope, AccessScope::Agent(..))
            && state.sites.values().any(is_hidden)
        {
            return false;
        }
        let field = |name: &str| event.text(name);
        match family {
            "agent"
                if self.scope.is_client_scope()
                    && field("queue")
                        .is_some_and(|queue| !self.scope.can_view(state, ScopedResource::Queue(queue))) =>
            {
                false
            }
            "agent" => self.scope.can_view(state, ScopedResource::Agent(&event.entity)),
            "training" => {
                !self.scope.is_client_scope()
                    && field("agent").is_some_and(|agent| self.scope.can_view(state, ScopedResource::Agent(agent)))
            }
            "optout" => self.scope.client().is_some_and(|client| field("client") == Some(client.as_str())),
            "command" => field("author") == Some(self.author.as_str()),
            "task" | "campaign" => match &self.scope {
                AccessScope::Agent(..) => {
                    let agent = field("agent").map(ScopedResource::Agent);
                    agent.is_some_and(|agent| self.scope.can_view(state, agent))
                }
                AccessScope::Client(client_scope) => field("client") == Some(client_scope.name.as_str()),
                AccessScope::Everything | AccessScope::Queues(..) | AccessScope::Extension(_) => {
                    let queue = field("queue").map(ScopedResource::Queue);
                    queue.is_some_and(|queue| self.scope.can_view(state, queue))
                }
            },
            "call" | "callback" => {
                let subject = match self.scope {
                    AccessScope::Agent(..) => field("agent").map(ScopedResource::Agent),
                    _ if self.scope.teams().is_some() => field("agent").map(ScopedResource::Agent),
                    _ => field("queue").map(ScopedResource::Queue),
                };
                let subject = subject.map(|resource| self.scope.can_view(state, resource));
                self.can_view_call(state, event, subject)
            }
            "interaction" => self.scope.can_view_conversation_event(state, &event.entity, field),
            "review" => self.scope.can_view_review_event(field),
            "case" => self.scope.case_scope(state).can_view_event(id, field),
            _ => false,
        }
    }

    /// Filters a call or callback event. `subject_visible` is whether the agent or queue that it names is in scope.
    fn can_view_call(&mut self, state: &State, event: &EventRow, subject_visible: Option<bool>) -> bool {
        let id: Option<CallId> = event.entity.parse().ok();
        let call = id.and_then(|id| state.calls.get(&id));
        let callback = id.and_then(|id| state.callbacks.get(&id));
        let is_live = call.is_some_and(|call| self.scope.has_call(state, call))
            || callback.is_some_and(|row| self.scope.has_queue(&row.queue));
        // A callback shares the id of the call that requested it.
        let family = event.kind.split('.').next().unwrap_or_default();
        let key = format!("{family} {}", event.entity);
        // A call transferred to another client or team is no longer visible.
        let is_confined = self.scope.is_client_scope() || self.scope.teams().is_some() && subject_visible.is_none();
        let has_left_scope = is_confined && call.is_some() && !is_live;
        let is_visible = !has_left_scope && subject_visible.unwrap_or(is_live || self.calls.contains(&key));
        let is_terminal = match event.kind.as_str() {
            "call.missed" => subject_visible == Some(true),
            kind => TERMINAL_EVENTS.contains(&kind),
        };
        if is_visible && !is_terminal {
            if self.calls.len() >= limits::CALLS_WATCHED {
                self.calls.clear();
            }
            self.calls.insert(key);
        } else {
            self.calls.remove(&key);
        }
        is_visible
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::encoding;
    use strowger_model::ids::{RecordingId, TenantId};
    use strowger_model::time::TimeMs;

    use super::*;

    fn queues(names: &[&str]) -> BTreeSet<QueueName> {
        names.iter().map(|name| QueueName::from(*name)).collect()
    }

    #[test]
    fn recording_requires_all_its_queues_in_scope() {
        let scope = AccessScope::Queues(queues(&["main", "sales"]), Arc::default());
        for (handled_in, is_visible) in
            [(&["main"][..], true), (&["main", "sales"], true), (&["main", "support"], false), (&[], false)]
        {
            let row = RecordingRow {
                queue: Some(QueueName::from("main")),
                queues: queues(handled_in),
                ..RecordingRow::empty(RecordingId(1), CallId(1), TenantId::from("acme"), TimeMs(0))
            };
            assert_eq!(scope.can_view_recording(&row), is_visible, "{handled_in:?}");
        }
    }

    #[test]
    fn call_shared_by_two_clients_is_hidden_from_both() {
        let client_scope = ClientScope {
            is_admin: false,
            history: Arc::default(),
            name: ClientName::from("acme"),
            queues: queues(&["main", "sales"]),
        };
        let (acme, zeta) = (ClientName::from("acme"), ClientName::from("zeta"));
        for (client, handled_in, is_visible) in [
            (Some(&acme), &["main"][..], true),
            (Some(&acme), &[], true),
            (Some(&acme), &["main", "zeta"], false),
            (Some(&zeta), &["main"], false),
            (None, &["main"], false),
        ] {
            assert_eq!(client_scope.owns_call(client, queues(handled_in).iter()), is_visible, "{handled_in:?}");
        }
    }

    #[test]
    fn agent_message_text_is_redacted_for_readers() {
        for (redacts_customers, fields) in [(true, 1), (false, 2)] {
            let filter = EventScopeFilter::new(AccessScope::Everything, String::new(), redacts_customers);
            let redacted = filter.redact(EventRow {
                at: TimeMs(0),
                kind: "agent.message".to_owned(),
                entity: "a1".to_owned(),
                fields: ["from", "text"].map(|name| (name.to_owned(), Value::from("x"))).to_vec(),
            });
            assert_eq!(redacted.fields.len(), fields);
        }
    }

    #[test]
    fn ended_call_events_are_scoped_by_cdr() {
        let client_scope = ClientScope {
            is_admin: false,
            history: Arc::default(),
            name: ClientName::from("acme"),
            queues: queues(&["main"]),
        };
        let filter = EventScopeFilter::new(AccessScope::Client(client_scope), String::new(), true);
        let event = |kind: &str| EventRow {
            at: TimeMs(0),
            kind: kind.to_owned(),
            entity: CallId(1).to_string(),
            fields: Vec::new(),
        };
        for (client, kind, is_visible) in
            [("acme", "call.queued", true), ("acme", "call.customer", false), ("zeta", "call.queued", false)]
        {
            // The call was in acme's queue in every case.
            let row = serde_json::json!({
                "id": 1, "call": 1, "tenant": "t", "from": "1", "to": "4008", "direction": "In",
                "started_at": 0, "ended_at": 1, "talk_ms": 0, "queue": "main", "node": 1,
                "disposition": "Answered", "cause": { "status": 200, "q850": 16 },
                "exits": [], "transfers": [], "legs": [], "client": client,
            });
            let row = encoding::decode::<CdrRow>(&encoding::encode(&row)).expect("a record");
            assert_eq!(filter.call_needing_cdr(&event(kind)), Some(CallId(1)));
            assert_eq!(filter.can_view_with_cdr(&row, &event(kind)), is_visible, "{client} {kind}");
        }
        assert_eq!(filter.call_needing_cdr(&event("agent.state")), None);
    }
}
