//! The scope of a team lead: the current members of some teams, and their work.
//!
//! It is represented as a queue scope with no queues, so any rule that does not handle teams denies access.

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
    /// The queues that the members serve. They determine the visible scorecards, stations and FAQ entries. Of the
    /// queues themselves, only the statistics are in scope.
    pub served: BTreeSet<QueueName>,
}

impl AccessScope {
    /// The scope for teams that were granted at id `issued`. Teams whose names have since been reused are excluded.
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

    pub(super) fn leads_agent(&self, agent: &str) -> bool {
        self.teams().is_some_and(|teams| teams.agents.contains(&AgentId::from(agent)))
    }

    /// True if the row with this id names a member, rather than a previous agent with the same id.
    pub(super) fn leads_agent_at(&self, agent: &AgentId, id: u64) -> bool {
        self.leads_agent(agent.as_str()) && self.can_view_name_at_id(NameKind::Agent, agent.as_str(), id)
    }
}
