//! Access to historical rows after a name, such as a queue name or agent id, has changed owner or been reused.
//!
//! A client sees a name's rows only from the periods during which it owned the name. A queue or agent scope sees the
//! rows of the current entity under its current ownership, plus those from any earlier ownership during which the scope
//! already had access.

use std::collections::BTreeSet;
use std::sync::Arc;

use strowger_analytics::statistics::per_client::PerClientCounters;
use strowger_analytics::statistics::visibility::{HiddenStatistics, Visibility};
use strowger_analytics::statistics::{StatsGrouping, channels};
use strowger_model::acd::agent::{AgentActivity, AgentRow};
use strowger_model::cluster::clock::ClockReversal;
use strowger_model::crm::lead::leads_due;
use strowger_model::crm::record::Record;
use strowger_model::ids::{AgentId, ClientName, Extension, QueueName, mint};
use strowger_model::operations::event::event_position;
use strowger_model::ports::RowsRead;
use strowger_model::security::access::TokenRow;
use strowger_model::security::ownership::{NameKind, OwnershipHistory, OwnershipPeriod};
use strowger_model::security::user::UserRow;
use strowger_model::site::Site;
use strowger_model::statistics::counters::Subject;
use strowger_model::time::TimeMs;
use strowger_state::State;

use super::{AccessScope, ClientScope};
use crate::limits;

/// Maximum leads scanned for an agent whose list may start with a predecessor's leads.
const LEADS_READ_MAX: usize = 1_000;

/// The data that a scope needs to decide on a historical row without reading the state.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct HistoryAccess {
    ownership_history: Arc<OwnershipHistory>,
    reversals: Vec<ClockReversal>,
    /// The id of the token, or the grant id of a session's user.
    pub(super) issued: u64,
    /// The teams of a team lead.
    pub(super) teams: Option<super::TeamLeadScope>,
    /// The client that controls an agent's login.
    login_client: Option<ClientName>,
    /// The scopes of those who could have taken over an agent's login: its inviter and its client. Each is paired with
    /// the id at which it gained that ability. Rows older than that id are visible only if they are also in that scope.
    login_admin_scopes: Vec<(u64, AccessScope)>,
}

impl HistoryAccess {
    pub(super) fn new(state: &State) -> Self {
        let site = state.first_site();
        Self {
            ownership_history: site.map(|row| Arc::clone(&row.ownership_history)).unwrap_or_default(),
            reversals: state.meta.clock.reversals.clone(),
            ..Self::default()
        }
    }

    /// True if an ownership period's object belonged to the client that has this name now.
    fn belongs_to_client(&self, period: &OwnershipPeriod, client: &ClientName) -> bool {
        let current = (client.as_str(), self.ownership_history.generation_of(NameKind::Client, client.as_str()));
        period.ownership.of_kind(NameKind::Client).any(|owner| owner == current)
    }
}

/// The id of a token, or the grant id of a session's user.
pub(super) fn issue_id(state: &State, token: &TokenRow) -> u64 {
    let user = state.users.get(&token.spec.name).filter(|_| token.is_session);
    user.map_or(token.id.0, UserRow::grant_id)
}

/// Converts an event key to a row id just below the ids of its log entry. The events of a site change thus fall into
/// the ownership periods that the change ends.
pub fn event_id(key: &[u8]) -> u64 {
    event_position(key).map_or(0, |(index, _)| mint(index, 0).saturating_sub(1))
}

impl ClientScope {
    /// True if the row with this id is the client's, and so were its queues at that time.
    pub(super) fn owned_row<'q>(
        &self,
        id: u64,
        client: Option<&ClientName>,
        mut queues: impl Iterator<Item = &'q QueueName>,
    ) -> bool {
        let ownership_history = &self.history.ownership_history;
        client == Some(&self.name)
            && ownership_history.is_same_entity(NameKind::Client, self.name.as_str(), id)
            && queues.all(|queue| match ownership_history.period_at(NameKind::Queue, queue.as_str(), id) {
                Some(period) => self.history.belongs_to_client(period, &self.name),
                None => self.queues.contains(queue),
            })
    }
}

impl AccessScope {
    /// The scope for queues that were granted at id `issued`. Queues whose names have since been reused are excluded.
    pub(super) fn queue_scope(state: &State, granted: &BTreeSet<QueueName>, issued: u64) -> Self {
        let mut history = HistoryAccess::new(state);
        let (ownership_history, mut queues) = (&history.ownership_history, granted.clone());
        queues.retain(|queue| ownership_history.is_same_entity(NameKind::Queue, queue.as_str(), issued));
        // Round `issued` down to the last ownership change, so that equivalent scopes compare equal and share cached
        // responses.
        let periods = queues.iter().flat_map(|queue| ownership_history.periods(NameKind::Queue, queue.as_str()));
        let ends = periods.filter_map(|period| Some(period.until?.first_id));
        history.issued = ends.filter(|end| *end <= issued).max().unwrap_or(0);
        Self::Queues(queues, Arc::new(history))
    }

    pub(super) fn agent_scope(state: &State, agent: &AgentId, token: &TokenRow) -> Self {
        let (issued, login_client) = (issue_id(state, token), token.spec.client.clone());
        let user = state.users.get(&token.spec.name).filter(|_| token.is_session);
        let inviter = user.and_then(|user| user.inviter.as_ref());
        let inviter =
            inviter.map(|inviter| (inviter.first_id, Self::queue_scope(state, &inviter.queues, inviter.first_id)));
        let client = login_client.as_ref().map(|name| (issued, Self::for_client(state, name)));
        let history = HistoryAccess {
            issued,
            login_client,
            login_admin_scopes: inviter.into_iter().chain(client).collect(),
            ..HistoryAccess::new(state)
        };
        Self::Agent(agent.clone(), Arc::new(history))
    }

    fn history(&self) -> Option<&HistoryAccess> {
        match self {
            Self::Everything | Self::Extension(_) => None,
            Self::Queues(_, history) | Self::Agent(_, history) | Self::Client(ClientScope { history, .. }) => {
                Some(history)
            }
        }
    }

    fn periods(&self, kind: NameKind, name: &str) -> &[OwnershipPeriod] {
        self.history().map_or(&[], |history| history.ownership_history.periods(kind, name))
    }

    fn can_view_period(&self, kind: NameKind, name: &str, period: &OwnershipPeriod) -> bool {
        let Some(history) = self.history() else {
            return true;
        };
        let is_same_entity = period.entity_id == history.ownership_history.entity_id_of(kind, name);
        let is_current_generation = period.generation == history.ownership_history.generation_of(kind, name);
        let had_access = || {
            let mut accessible_periods =
                self.periods(kind, name).iter().filter(|period| period.outlasts(history.issued));
            accessible_periods.any(|accessible| accessible.generation == period.generation)
        };
        // A re-created campaign may see its earlier periods: if it has a call list, it can only be re-created for the
        // same queue and client, and it resumes that list.
        (is_same_entity || kind == NameKind::Campaign)
            && match (self, kind) {
                (Self::Client(client_scope), NameKind::Queue | NameKind::Agent | NameKind::Campaign) => {
                    !period.ownership.is_shared && history.belongs_to_client(period, &client_scope.name)
                }
                (Self::Agent(..), NameKind::Agent) => match &history.login_client {
                    Some(client) if period.ownership.has_kind(NameKind::Client) => {
                        history.belongs_to_client(period, client)
                    }
                    Some(_) | None => is_current_generation || had_access(),
                },
                (Self::Queues(..), NameKind::Queue) => is_current_generation || had_access(),
                (_, NameKind::Campaign) => true,
                _ => is_current_generation,
            }
    }

    /// True unless the row with this id belongs to a hidden ownership period of the name. Whether the name itself is in
    /// scope is a separate question.
    pub fn can_view_name_at_id(&self, kind: NameKind, name: &str, id: u64) -> bool {
        let period = self.history().and_then(|history| history.ownership_history.period_at(kind, name, id));
        period.is_none_or(|period| self.can_view_period(kind, name, period))
    }

    /// Like `can_view_name_at_id`, for a row that has only a timestamp.
    pub fn can_view_name_at_time(&self, kind: NameKind, name: &str, at: TimeMs) -> bool {
        self.history().is_none_or(|history| {
            self.periods(kind, name).iter().all(|period| {
                self.can_view_period(kind, name, period) || !period.date_range(&history.reversals).contains(&at)
            })
        })
    }

    /// True if a subject's interval statistics are in scope. A client can still view its own counters for queues that
    /// it used to own.
    pub fn can_view_intervals(&self, state: &State, grouping: StatsGrouping, name: &str) -> bool {
        let has_counters = |queue: &str| {
            self.client_counters(&Subject::Queue(queue.into())).is_some_and(|counters| counters.has_history())
        };
        self.can_view_stats(state, grouping, name)
            || grouping == StatsGrouping::Queue && has_counters(name)
            || grouping == StatsGrouping::Channel && has_counters(channels::queue_or_agent_name(name))
    }

    /// True if a queue is in scope for the row with this id.
    pub fn had_queue(&self, queue: &QueueName, id: u64) -> bool {
        self.has_queue(queue) && self.can_view_name_at_id(NameKind::Queue, queue.as_str(), id)
    }

    /// True if the extension belonged only to this agent when the row with this id was created.
    pub fn had_extension(&self, extension: &Extension, id: u64) -> bool {
        let Self::Agent(agent_id, history) = self else {
            return false;
        };
        let period = history.ownership_history.period_at(NameKind::Extension, extension.as_str(), id);
        period.is_none_or(|period| {
            period.ownership.of_kind(NameKind::Agent).map(|(name, _)| name).eq([agent_id.as_str()])
        })
    }

    /// True if an agent's login may see a row that names the agent. `is_in_scope` evaluates the row for another scope.
    pub fn can_view_own_row(&self, id: u64, client: Option<&ClientName>, is_in_scope: impl Fn(&Self) -> bool) -> bool {
        let Self::Agent(agent_id, _) = self else {
            return false;
        };
        self.can_view_name_at_id(NameKind::Agent, agent_id.as_str(), id)
            && self.can_work_for(client)
            && self.login_admins_can_view(id, is_in_scope)
    }

    /// False if an agent's previous call is hidden from the agent's login. A call in wrap-up counts as current work,
    /// and is always visible.
    pub fn can_view_last_call(&self, state: &State, agent: &AgentRow) -> bool {
        let is_past = matches!(self, Self::Agent(..)) && !matches!(agent.activity, AgentActivity::WrapUp(_));
        agent.desktop.last.as_ref().filter(|_| is_past).is_none_or(|last| {
            let (id, client) = (last.call.0, state.last_call_client(&agent.tenant, last));
            self.can_view_own_row(id, client.as_ref(), |scope| {
                last.queue.iter().any(|queue| scope.had_queue(queue, id))
            })
        })
    }

    /// An agent's due leads, without those last changed in a hidden ownership period.
    pub fn due_leads(&self, rows: &dyn RowsRead, site: &Site, agent: &AgentId, now: TimeMs) -> Vec<Record> {
        let is_visible = |lead: &Record| self.can_view_name_at_time(NameKind::Agent, agent.as_str(), lead.updated_at);
        let first = leads_due(rows, site, agent, (now, limits::DESK_LEADS));
        if first.iter().all(is_visible) {
            return first;
        }
        let all = leads_due(rows, site, agent, (now, LEADS_READ_MAX)).into_iter();
        all.filter(is_visible).take(limits::DESK_LEADS).collect()
    }

    /// The client that the login belongs to, in any role.
    pub fn login_client(&self) -> Option<&ClientName> {
        self.client().or_else(|| self.history()?.login_client.as_ref())
    }

    /// False if the scope is an agent login of another client.
    pub(super) fn can_work_for(&self, client: Option<&ClientName>) -> bool {
        let login_client = self.history().and_then(|history| history.login_client.as_ref());
        login_client.zip(client).is_none_or(|(login_client, client)| login_client == client)
    }

    pub(super) fn login_admins_can_view(&self, id: u64, is_in_scope: impl Fn(&Self) -> bool) -> bool {
        let mut scopes = self.history().into_iter().flat_map(|history| &history.login_admin_scopes);
        scopes.all(|(since, scope)| id >= *since || is_in_scope(scope))
    }
}

impl Visibility for AccessScope {
    fn client_counters(&self, subject: &Subject) -> Option<PerClientCounters> {
        let Self::Client(client_scope) = self else {
            return None;
        };
        PerClientCounters::for_subject(&client_scope.history.ownership_history, &client_scope.name, subject)
    }

    fn hidden_statistics(&self, subject: &Subject) -> Option<HiddenStatistics> {
        let (history, kind, name) = (self.history()?, NameKind::for_subject(subject)?, subject.name());
        let periods = self.periods(kind, name);
        let mut hidden: Option<HiddenStatistics> = None;
        for (period, next) in periods.iter().zip(periods.iter().skip(1)) {
            if self.can_view_period(kind, name, period) {
                continue;
            }
            let (start, mut end) = (period.baseline_of(subject), next.baseline_of(subject));
            if start != end {
                let hidden = hidden.get_or_insert_default();
                hidden.periods.push(period.date_range(&history.reversals));
                hidden.ids.push(period.from.first_id..next.from.first_id);
                hidden.baseline.clone_from(&end);
                end.subtract(&start);
                hidden.counted.add(&end);
            }
        }
        hidden
    }
}
