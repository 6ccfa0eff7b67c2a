//! The scope of a team lead: the current members of some teams, and their work.
//!
//! It is a queue scope without queues, so a rule that is unaware of teams hides its rows.

use std::collections::BTreeSet;
use std::sync::Arc;

use strowger_model::ids::{AgentId, QueueName, TeamName};
use strowger_model::security::ownership::NameKind;
use strowger_state::State;

use super::{AccessScope, HistoryAccess};

#[derive(Debug, Default, PartialEq, Eq)]
pub struct TeamLeadScope {
    pub names: BTreeSet<TeamName>,
    pub agents: BTreeSet<AgentId>,
    /// The queues that the members serve. They select scorecards, stations and FAQ, and only their statistics are in scope.
    pub served: BTreeSet<QueueName>,
}

impl AccessScope {
    /// The scope of teams that were granted at id `issued`, without names that were reused since.
    pub(super) fn team_scope(state: &State, granted: &BTreeSet<TeamName>, issued: u64) -> Self {
        let mut teams = TeamLeadScope::default();
        if let Some(row) = state.first_site() {
            teams.names.clone_from(granted);
            teams.names.retain(|team| row.ownership_history.is_same_entity(NameKind::Team, team.as_str(), issued));
            for (id, spec) in &row.site.agents {
                if spec.team.as_ref().is_some_and(|team| teams.names.contains(team)) {
                    teams.agents.insert(id.clone());
                    teams.served.extend(spec.queues.iter().cloned());
                }
            }
        }
        let mut history = HistoryAccess::new(state);
        (history.issued, history.teams) = (issued, Some(teams));
        Self::Queues(BTreeSet::new(), Arc::new(history))
    }

    /// `Some` for a team lead.
    pub fn teams(&self) -> Option<&TeamLeadScope> {
        match self {
            Self::Queues(_, history) => history.teams.as_ref(),
            Self::Everything | Self::Client(_) | Self::Agent(..) | Self::Extension(_) => None,
        }
    }

    /// True if a queue's statistics are in scope. Its callers and history rows may not be.
    pub fn monitors_queue(&self, name: &str) -> bool {
        let queue = QueueName::from(name);
        self.has_queue(&queue) || self.teams().is_some_and(|teams| teams.served.contains(&queue))
    }

    pub(super) fn leads_team(&self, team: &str) -> bool {
        self.teams().is_some_and(|teams| teams.names.contains(&TeamName::from(team)))
    }

    pub(super) fn leads(&self, agent: &str) -> bool {
        self.teams().is_some_and(|teams| teams.agents.contains(&AgentId::from(agent)))
    }

    /// True if the row with this id names a member, rather than a previous agent with the same id.
    pub(super) fn leads_at(&self, agent: &AgentId, id: u64) -> bool {
        self.leads(agent.as_str()) && self.can_view_name_at_id(NameKind::Agent, agent.as_str(), id)
    }
}
