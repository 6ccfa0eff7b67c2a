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
mod withheld;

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
use strowger_model::security::tenure::NameKind;
use strowger_model::site::row::SiteRow;
use strowger_model::site::{AgentSpec, MonitoringVisibility, Site};
use strowger_model::statistics::tally::Subject;
use strowger_platform::fault::code;
use strowger_state::State;

use crate::limits;
use crate::view::operations::alarms::{Finding, strip_help_text};

pub use self::cases::{CaseScope, current_customer};
pub use self::conversations::customers_in_inbox;
pub use self::extension::ExtensionScope;
pub use self::history::{HistoryAccess, event_id};
pub use self::teams::LedTeams;
pub use self::withheld::{ANONYMOUS, WithheldNumbers};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum AccessScope {
    #[default]
    Everything,
    /// These queues, with their agents, calls, CDRs and statistics. A team lead has [`LedTeams`] instead.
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
    fn has<'q>(&self, client: Option<&ClientName>, mut queues: impl Iterator<Item = &'q QueueName>) -> bool {
        client == Some(&self.name) && queues.all(|queue| self.queues.contains(queue))
    }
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
            Self::Client(part) => *self = Self::client_scope(state, &part.name, part.is_admin),
            Self::Queues(queues, history) => {
                *self = match &history.teams {
                    Some(teams) => Self::team_scope(state, &teams.names, history.issued),
                    None => Self::queue_scope(state, queues, history.issued),
                }
            }
            // The token of a replaced agent is revoked.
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
            Self::Client(part) => Some(&part.name),
            Self::Everything | Self::Queues(..) | Self::Agent(..) | Self::Extension(_) => None,
        }
    }

    pub fn is_client_admin(&self) -> bool {
        matches!(self, Self::Client(part) if part.is_admin)
    }

    pub fn is_unrestricted(&self) -> bool {
        *self == Self::Everything
    }

    /// True unless the resource is hidden. A nonexistent live call or callback is not hidden, so the caller reports it
    /// as not found.
    pub fn sees(&self, state: &State, thing: ScopedResource<'_>) -> bool {
        if self.is_unrestricted() {
            return true;
        }
        match thing {
            ScopedResource::Agent(name) => match self {
                Self::Agent(own, _) => own.as_str() == name,
                Self::Extension(_) => false,
                Self::Everything | Self::Queues(..) | Self::Client(_) => {
                    let is_staff = spec_of(state, name).is_some_and(|spec| self.has_staff(spec));
                    let rows = state.sites.keys().filter_map(|tenant| state.agents.get(&(tenant.clone(), name.into())));
                    let mut loans = rows.flat_map(|row| row.loans.keys());
                    if self.is_client_scope() {
                        is_staff && loans.all(|queue| self.has_queue(queue))
                    } else {
                        is_staff || loans.any(|queue| self.has_queue(queue))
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
                Some(own) => own.number.as_str() == number,
                None => self.has_extension(state, number),
            },
        }
    }

    /// True for the configured extension of the agent, or of an agent who serves the queues. The sign-in extension does
    /// not count, since an agent can sign in anywhere.
    fn has_extension(&self, state: &State, number: &str) -> bool {
        let sites = state.sites.values();
        let mut agents = sites.flat_map(|row| &row.site.agents);
        agents.any(|(id, spec)| {
            let works_there = spec.extension.as_ref().is_some_and(|own| own.as_str() == number);
            works_there
                && match self {
                    Self::Everything => true,
                    Self::Queues(..) | Self::Client(_) => self.has_staff(spec),
                    Self::Agent(own, _) => own == id,
                    Self::Extension(_) => false,
                }
        })
    }

    pub fn sees_stats(&self, state: &State, of: StatsGrouping, name: &str) -> bool {
        match of {
            StatsGrouping::Queue => self.monitors_queue(name),
            StatsGrouping::Agent => self.sees(state, ScopedResource::Agent(name)),
            StatsGrouping::Channel => self.monitors_queue(strowger_analytics::statistics::channels::owner(name)),
            StatsGrouping::AgentChannel => {
                self.sees(state, ScopedResource::Agent(strowger_analytics::statistics::channels::owner(name)))
            }
            StatsGrouping::Client if self.is_client_scope() => {
                matches!(self, Self::Client(part) if part.name.as_str() == name)
            }
            StatsGrouping::Team if self.leads_team(name) => true,
            StatsGrouping::Client
            | StatsGrouping::Team
            | StatsGrouping::Tier
            | StatsGrouping::Ivr
            | StatsGrouping::Tenant => self.is_unrestricted(),
        }
    }

    pub fn sees_subject(&self, state: &State, subject: &Subject) -> bool {
        match subject {
            Subject::Queue(queue) | Subject::ChannelQueue(_, queue) => self.monitors_queue(queue.as_str()),
            Subject::Agent(agent) | Subject::ChannelAgent(_, agent) => {
                self.sees(state, ScopedResource::Agent(agent.as_str()))
            }
            Subject::Tier(_) | Subject::Ivr(_) | Subject::QueueShare(_) | Subject::Client(_) => self.is_unrestricted(),
        }
    }

    /// True if a finding concerns a resource in scope.
    pub fn sees_finding(&self, state: &State, finding: &Finding) -> bool {
        let about = finding.about.as_str();
        match finding.code.as_str() {
            _ if self.is_unrestricted() => true,
            code::QUEUE_STARVED | code::QUEUE_THRESHOLD => self.monitors_queue(about),
            code::STORAGE_QUOTA | code::CHANNEL_QUOTA => self.sees_stats(state, StatsGrouping::Client, about),
            code::MESSAGE_PROBLEMS => {
                let mut accounts = state.sites.values().flat_map(|row| &row.site.accounts);
                accounts.any(|(id, spec)| id.as_str() == about && self.has_queue(&spec.queue))
            }
            code::TARGET_BREACHED => {
                state.targets.values().any(|row| row.name == about && self.sees_target_check(state, row))
            }
            // A shared finding may outlive its call, whose scope is then unknown.
            code::VIP_WAITS => {
                about.parse().ok().and_then(|id| state.calls.get(&id)).is_some_and(|call| self.has_call(state, call))
            }
            code::OUTAGE_MODE => state.outages.get(about).is_some_and(|row| self.sees_outage(row)),
            code::AGENT_MISSED | code::PAUSE_OVERDUE | code::HOLD_LONG | code::AGENT_HELP | code::OUTCOME_MISSING => {
                self.sees(state, ScopedResource::Agent(about))
            }
            code::CAMPAIGN_IDLE => {
                let name = CampaignName::from(about);
                let mut sites = state.sites.values();
                sites.any(|row| self.sees_campaign(&row.site, &name))
            }
            _ => false,
        }
    }

    /// True if an outage affects only queues of this scope, which may then end it.
    pub fn owns_outage(&self, row: &OutageRow) -> bool {
        self.is_unrestricted() || !row.queues.is_empty() && row.queues.iter().all(|queue| self.has_queue(queue))
    }

    /// True if an outage is not hidden. Supervisors also see a wider one that affects their queues; clients do not.
    pub fn sees_outage(&self, row: &OutageRow) -> bool {
        self.owns_outage(row)
            || matches!(self, Self::Queues(own, _) if row.queues.is_empty() || !own.is_disjoint(&row.queues))
    }

    pub fn sees_cdr(&self, row: &CdrRow) -> bool {
        self.sees_attributed(row.call.0, row.attribution())
    }

    fn sees_attributed(&self, id: u64, attribution: Attribution<'_>) -> bool {
        match self {
            Self::Everything => true,
            Self::Queues(..) if self.teams().is_some() => attribution.agents().any(|agent| self.leads_at(agent, id)),
            Self::Queues(..) => attribution.queues().any(|queue| self.had_queue(queue, id)),
            Self::Client(part) => part.owned_row(id, attribution.client, attribution.routed_queues()),
            Self::Extension(_) => false,
            Self::Agent(own, _) => {
                attribution.has_agent(own.as_str())
                    && self.sees_own_row(id, attribution.client, |scope| scope.sees_attributed(id, attribution))
            }
        }
    }

    /// True if a recording is visible. A queue scope sees it only if every queue that handled the call is in scope.
    /// Voicemail is accessed through mailboxes instead.
    pub fn sees_recording(&self, row: &RecordingRow) -> bool {
        if let Some(training) = &row.training {
            return self.sees_training(row.call, training);
        }
        let attribution = row.attribution();
        match self {
            _ if row.is_message => false,
            Self::Everything => true,
            Self::Queues(..) if self.teams().is_some() => {
                attribution.agents().next().is_some()
                    && attribution.agents().all(|agent| self.leads_at(agent, row.call.0))
            }
            Self::Queues(..) => {
                attribution.queue().is_some()
                    && attribution.handling_queues().all(|queue| self.had_queue(queue, row.call.0))
            }
            Self::Client(part) => part.owned_row(row.call.0, attribution.client, attribution.inbound_queues()),
            Self::Extension(_) => false,
            Self::Agent(own, _) => {
                attribution.has_agent(own.as_str())
                    && self.sees_own_row(row.call.0, attribution.client, |scope| scope.sees_recording(row))
            }
        }
    }

    /// Training is visible to the trainee and the trainee's supervisors, never to a client.
    pub fn sees_training(&self, call: CallId, training: &strowger_model::training::Training) -> bool {
        match self {
            Self::Everything => true,
            Self::Queues(..) if self.leads_at(&training.agent, call.0) => true,
            Self::Queues(..) => training.queues.iter().any(|queue| self.had_queue(queue, call.0)),
            Self::Client(_) | Self::Extension(_) => false,
            Self::Agent(own, _) => {
                training.agent == *own && self.sees_own_row(call.0, None, |scope| scope.sees_training(call, training))
            }
        }
    }

    /// True if a campaign is visible, including its statistics, tasks and calls.
    pub fn sees_campaign(&self, site: &Site, name: &CampaignName) -> bool {
        let Some(spec) = site.campaign(name) else {
            return self.is_unrestricted();
        };
        match self {
            Self::Everything => true,
            Self::Queues(..) => {
                let queue = spec.queue.as_ref();
                queue.is_some_and(|queue| self.has_queue(queue))
            }
            Self::Client(part) => site.client_of_campaign(spec) == Some(&part.name),
            Self::Extension(_) => false,
            Self::Agent(own, _) => {
                let agent = site.agents.get(own);
                agent.is_some_and(|agent| spec.admits_agent(own, agent))
            }
        }
    }

    pub fn sees_list(&self, site: &Site, list: &LeadList) -> bool {
        self.sees_campaign(site, &list.campaign)
            && self.sees_name_at(NameKind::Campaign, list.campaign.as_str(), list.id.0)
    }

    pub fn sees_task(&self, site: &Site, task: &Task) -> bool {
        self.sees_campaign(site, &task.campaign)
            && self.sees_name_at(NameKind::Campaign, task.campaign.as_str(), task.id.0)
    }

    pub fn sees_abandoned(&self, row: &AbandonedCallerRow) -> bool {
        match self {
            Self::Client(part) => part.has(row.client.as_ref(), std::iter::once(&row.queue)),
            _ => self.had_queue(&row.queue, row.id.0),
        }
    }

    pub fn has_queue(&self, queue: &QueueName) -> bool {
        match self {
            Self::Everything => true,
            Self::Queues(queues, _) => queues.contains(queue),
            Self::Client(part) => part.queues.contains(queue),
            Self::Agent(..) | Self::Extension(_) => false,
        }
    }

    /// True if the agent serves a queue in scope. For a client, the agent must serve no other client's queue.
    fn has_staff(&self, spec: &AgentSpec) -> bool {
        let mut queues = spec.queues.iter();
        match self {
            Self::Client(part) => !spec.queues.is_empty() && spec.queues.is_subset(&part.queues),
            _ => {
                queues.any(|queue| self.has_queue(queue)) || spec.team.iter().any(|team| self.leads_team(team.as_str()))
            }
        }
    }

    /// True if a call is in scope. Its row need not be in the state any more.
    pub fn has_call(&self, state: &State, call: &CallRow) -> bool {
        if let Some(training) = &call.training {
            return self.sees_training(call.id, training);
        }
        if let Self::Extension(own) = self {
            return own.legs(call).next().is_some();
        }
        let Self::Agent(own, _) = self else {
            let attribution = state.live_attribution(call);
            if self.teams().is_some() {
                let handler = call.agent.as_ref().or(attribution.agents().last());
                return !call.is_waiting() && handler.is_some_and(|agent| self.leads(agent.as_str()));
            }
            if let Self::Client(part) = self {
                return part.has(attribution.client, attribution.routed_queues());
            }
            return attribution.handling_queues().any(|queue| self.has_queue(queue));
        };
        // Only calls at the agent's home extension count; otherwise an agent could sign in anywhere to see its calls.
        let home = spec_of(state, own.as_str()).and_then(|spec| spec.extension.as_ref());
        let mut at_work = agent_rows(state, own).filter(|row| row.signed_in);
        let station = at_work.next().and_then(|row| row.extension.as_ref());
        let station = station.filter(|station| home == Some(station));
        let is_station = |extension: &Extension| station == Some(extension);
        let calls = call.task.as_ref().is_some_and(|task| task.agent == *own);
        calls
            || call.agent.as_ref() == Some(own)
            || call.receivers.iter().any(|receiver| receiver.agent == *own)
            || call.from.extension.as_ref().is_some_and(is_station)
            || call.legs.iter().filter(|leg| leg.is_live()).any(|leg| match &leg.role {
                LegRole::Agent(agent) => agent == own,
                LegRole::Extension(extension) => is_station(extension),
                LegRole::Caller | LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
            })
    }

    /// True unless another party started the consultation: an agent controls only callers whom they put on hold.
    pub fn controls_consult(&self, state: &State, call: &CallRow) -> bool {
        let asks = call.consulting_leg().and_then(|leg| call.leg(leg));
        if let Self::Extension(own) = self {
            return asks.is_some_and(|asks| own.legs(call).any(|leg| leg.id == asks.id));
        }
        let (Self::Agent(own, _), Some(asks)) = (self, asks) else {
            return true;
        };
        let mut agents = agent_rows(state, own);
        let station = agents.next().and_then(|row| row.extension.clone());
        let is_there = station.is_some() && station == state.party_at(call, asks).extension;
        is_there || asks.role == LegRole::Agent(own.clone())
    }

    /// True for the customer on an agent's call, and for customers on live calls of the queues in scope.
    fn has_customer(&self, state: &State, id: &str) -> bool {
        let is_with = |call: &CallRow| call.customer.as_ref().is_some_and(|own| own.as_str() == id);
        match self {
            Self::Everything => true,
            Self::Queues(..) | Self::Client(_) => {
                let mut calls = state.calls.values().filter(|call| is_with(call));
                calls.any(|call| self.has_call(state, call))
            }
            Self::Extension(_) => false,
            Self::Agent(own, _) if customers_in_inbox(state, own).iter().any(|(own, _)| own.as_str() == id) => true,
            Self::Agent(own, _) => {
                let mut agents = agent_rows(state, own);
                agents.any(|row| match &row.activity {
                    AgentActivity::Talking(call) => state.calls.get(call).is_some_and(is_with),
                    AgentActivity::Idle => task_call(state, row).is_some_and(is_with),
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

fn spec_of<'s>(state: &'s State, name: &str) -> Option<&'s AgentSpec> {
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
const LAST_EVENTS: [&str; 4] = ["call.ended", "callback.reached", "callback.given_up", "callback.withdrawn"];

/// Filters one event stream to its subscriber's scope.
#[derive(Debug)]
pub struct EventScopeFilter {
    scope: AccessScope,
    /// The name of the subscriber's token, which sees the outcomes of its own commands.
    author: String,
    /// The first ID at which that name belonged to the subscriber.
    author_since: u64,
    /// True if events about customers are hidden.
    no_customers: bool,
    /// Calls and callbacks with a delivered event, so that their terminal events are delivered too.
    calls: BTreeSet<String>,
}

impl EventScopeFilter {
    pub fn new(scope: AccessScope, author: String, no_customers: bool) -> Self {
        Self { scope, author, author_since: 0, no_customers, calls: BTreeSet::new() }
    }

    /// Hides the commands of earlier users and tokens that had the subscriber's name.
    pub fn exclude_namesakes(&mut self, state: &State, author: Author) {
        if let Author::Token(id) = author
            && let Some(token) = state.tokens.get(&id)
        {
            self.author_since = history::issue_id(state, token);
        }
    }

    /// True if nothing is hidden, so the state need not be read.
    pub fn is_unrestricted(&self) -> bool {
        self.scope.is_unrestricted() && !self.no_customers
    }

    /// Removes an author who belongs to another client. Any command can trigger due work, such as an offer, for
    /// every client.
    pub fn without_foreign_author(&self, state: &State, mut event: EventRow) -> EventRow {
        let Some(client) = self.scope.employer() else {
            return event;
        };
        let is_foreign = |author: &Value| {
            state.tokens.values().any(|token| {
                token.spec.client.as_ref().is_some_and(|own| own != client)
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

    /// The call whose CDR must be checked with [`EventScopeFilter::can_view_with_cdr`] once it has ended, since only
    /// the CDR lists all the clients it belonged to.
    pub fn call_needing_cdr(&self, event: &EventRow) -> Option<CallId> {
        let is_asked = self.scope.is_client_scope() && event.kind.starts_with("call.");
        is_asked.then(|| event.entity.parse().ok()).flatten()
    }

    pub fn sees_with_cdr(&self, record: &CdrRow, event: &EventRow) -> bool {
        !self.is_of_customers(event) && self.scope.sees_cdr(record)
    }

    pub fn scope(&self) -> &AccessScope {
        &self.scope
    }

    /// Redacts an event for the subscriber: messages between agents and supervisors may name customers.
    pub fn redact(&self, mut event: EventRow) -> EventRow {
        let is_hidden = self.no_customers && !matches!(self.scope, AccessScope::Agent(..));
        if is_hidden && event.kind.starts_with("agent.") {
            event.fields.retain(|(name, _)| name != "text");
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

    fn is_of_customers(&self, event: &EventRow) -> bool {
        let family = event.kind.split('.').next().unwrap_or_default();
        let is_theirs = match family {
            "customer" | "record" | "task" | "optout" => true,
            // A client may see the cases handled on its behalf.
            "case" => !self.scope.is_client_scope(),
            _ => event.kind == "call.customer",
        };
        self.no_customers && is_theirs
    }

    /// True unless the event with this id concerns another owner of a name.
    fn is_in_tenure(&self, id: u64, event: &EventRow) -> bool {
        let scope = &self.scope;
        let text = |name: &str| event.text(name);
        let sees = |kind, name: Option<&str>| name.is_none_or(|name| scope.sees_name_at(kind, name, id));
        let is_of_agent = event.kind.starts_with("agent.");
        let agent = match scope {
            _ if event.kind.starts_with("command.") => return id >= self.author_since,
            AccessScope::Agent(own, _) => Some(own.as_str()),
            _ if event.kind.starts_with("training.") || scope.teams().is_some() && !is_of_agent => text("agent"),
            _ => is_of_agent.then_some(event.entity.as_str()),
        };
        let is_sponsors =
            |sponsor: &AccessScope| text("queue").map_or(is_of_agent, |queue| sponsor.had_queue(&queue.into(), id));
        sees(NameKind::Agent, agent)
            && sees(NameKind::Queue, text("queue"))
            && sees(NameKind::Client, text("client"))
            && scope.sponsors_see(id, is_sponsors)
    }

    /// True if the event is not hidden. `id` is its [`event_id`].
    pub fn sees(&mut self, state: &State, id: u64, event: &EventRow) -> bool {
        let family = event.kind.split('.').next().unwrap_or_default();
        if self.is_of_customers(event) || self.scope.extension().is_some() {
            return false;
        }
        if self.scope.is_unrestricted() {
            return true;
        }
        if !self.is_in_tenure(id, event) {
            return false;
        }
        let is_hidden = |row: &Arc<SiteRow>| row.site.listening == MonitoringVisibility::Hidden;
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
                    && field("queue").is_some_and(|queue| !self.scope.sees(state, ScopedResource::Queue(queue))) =>
            {
                false
            }
            "agent" => self.scope.sees(state, ScopedResource::Agent(&event.entity)),
            "training" => {
                !self.scope.is_client_scope()
                    && field("agent").is_some_and(|agent| self.scope.sees(state, ScopedResource::Agent(agent)))
            }
            "optout" => self.scope.client().is_some_and(|client| field("client") == Some(client.as_str())),
            "command" => field("author") == Some(self.author.as_str()),
            "task" | "campaign" => match &self.scope {
                AccessScope::Agent(..) => {
                    let agent = field("agent").map(ScopedResource::Agent);
                    agent.is_some_and(|agent| self.scope.sees(state, agent))
                }
                AccessScope::Client(part) => field("client") == Some(part.name.as_str()),
                AccessScope::Everything | AccessScope::Queues(..) | AccessScope::Extension(_) => {
                    let queue = field("queue").map(ScopedResource::Queue);
                    queue.is_some_and(|queue| self.scope.sees(state, queue))
                }
            },
            "call" | "callback" => {
                let named = match self.scope {
                    AccessScope::Agent(..) => field("agent").map(ScopedResource::Agent),
                    _ if self.scope.teams().is_some() => field("agent").map(ScopedResource::Agent),
                    _ => field("queue").map(ScopedResource::Queue),
                };
                let named = named.map(|thing| self.scope.sees(state, thing));
                self.sees_call(state, event, named)
            }
            "interaction" => self.scope.sees_conversation_event(state, &event.entity, field),
            "review" => self.scope.sees_review_event(field),
            "case" => self.scope.case_scope(state).sees_event(id, field),
            _ => false,
        }
    }

    /// Filters a call or callback event. `subject_visible` is whether the agent or queue that it names is in scope.
    fn sees_call(&mut self, state: &State, event: &EventRow, named: Option<bool>) -> bool {
        let id: Option<CallId> = event.entity.parse().ok();
        let call = id.and_then(|id| state.calls.get(&id));
        let callback = id.and_then(|id| state.callbacks.get(&id));
        let is_live = call.is_some_and(|call| self.scope.has_call(state, call))
            || callback.is_some_and(|row| self.scope.has_queue(&row.queue));
        // A callback shares the id of the call that requested it.
        let family = event.kind.split('.').next().unwrap_or_default();
        let key = format!("{family} {}", event.entity);
        // A call transferred to another client or team is no longer visible.
        let is_confined = self.scope.is_client_scope() || self.scope.teams().is_some() && named.is_none();
        let is_gone = is_confined && call.is_some() && !is_live;
        let is_seen = !is_gone && named.unwrap_or(is_live || self.calls.contains(&key));
        let is_over = match event.kind.as_str() {
            "call.missed" => named == Some(true),
            kind => LAST_EVENTS.contains(&kind),
        };
        if is_seen && !is_over {
            if self.calls.len() >= limits::CALLS_WATCHED {
                self.calls.clear();
            }
            self.calls.insert(key);
        } else {
            self.calls.remove(&key);
        }
        is_seen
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
    fn a_recording_is_seen_with_all_its_queues_or_not_at_all() {
        let scope = AccessScope::Queues(queues(&["main", "sales"]), Arc::default());
        for (heard, is_seen) in
            [(&["main"][..], true), (&["main", "sales"], true), (&["main", "support"], false), (&[], false)]
        {
            let row = RecordingRow {
                id: RecordingId(1),
                call: CallId(1),
                tenant: TenantId::from("acme"),
                from: String::new(),
                to: String::new(),
                queue: Some(QueueName::from("main")),
                queues: queues(heard),
                agents: BTreeSet::new(),
                began_at: TimeMs(0),
                ended_at: None,
                is_held: false,
                review: None,
                key: Vec::new(),
                copies: BTreeSet::new(),
                samples: 0,
                is_message: false,
                campaign_queue: None,
                training: None,
                archive: None,
                answers: None,
                client: None,
            };
            assert_eq!(scope.sees_recording(&row), is_seen, "{heard:?}");
        }
    }

    #[test]
    fn a_call_of_two_clients_is_seen_by_neither() {
        let part = ClientScope {
            is_admin: false,
            history: Arc::default(),
            name: ClientName::from("acme"),
            queues: queues(&["main", "sales"]),
        };
        let (acme, zeta) = (ClientName::from("acme"), ClientName::from("zeta"));
        for (client, heard, is_seen) in [
            (Some(&acme), &["main"][..], true),
            (Some(&acme), &[], true),
            (Some(&acme), &["main", "zeta"], false),
            (Some(&zeta), &["main"], false),
            (None, &["main"], false),
        ] {
            assert_eq!(part.has(client, queues(heard).iter()), is_seen, "{heard:?}");
        }
    }

    #[test]
    fn readers_are_not_told_the_text_of_messages() {
        for (no_customers, fields) in [(true, 1), (false, 2)] {
            let watch = EventScopeFilter::new(AccessScope::Everything, String::new(), no_customers);
            let told = watch.redact(EventRow {
                at: TimeMs(0),
                kind: "agent.message".to_owned(),
                entity: "a1".to_owned(),
                fields: ["from", "text"].map(|name| (name.to_owned(), Value::from("x"))).to_vec(),
            });
            assert_eq!(told.fields.len(), fields);
        }
    }

    #[test]
    fn events_of_a_call_that_is_over_are_seen_by_its_record() {
        let part = ClientScope {
            is_admin: false,
            history: Arc::default(),
            name: ClientName::from("acme"),
            queues: queues(&["main"]),
        };
        let watch = EventScopeFilter::new(AccessScope::Client(part), String::new(), true);
        let event = |kind: &str| EventRow {
            at: TimeMs(0),
            kind: kind.to_owned(),
            entity: CallId(1).to_string(),
            fields: Vec::new(),
        };
        for (client, kind, is_seen) in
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
            assert_eq!(watch.call_needing_cdr(&event(kind)), Some(CallId(1)));
            assert_eq!(watch.sees_with_cdr(&row, &event(kind)), is_seen, "{client} {kind}");
        }
        assert_eq!(watch.call_needing_cdr(&event("agent.state")), None);
    }
}
