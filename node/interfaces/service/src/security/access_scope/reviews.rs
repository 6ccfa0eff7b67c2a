//! Visibility of quality reviews and scores.

use strowger_analytics::statistics::visibility::scored_contact;
use strowger_model::ids::{ClientName, QueueName};
use strowger_model::ports::RowsRead;
use strowger_model::quality::review::ReviewedWork;
use strowger_model::quality::score::ScoreRow;
use strowger_model::quality::{ReviewRow, ReviewState};
use strowger_model::security::access::Role;

use super::AccessScope;
use crate::security::principal::Principal;

impl Principal {
    /// True if the role may score and comment.
    pub fn is_reviewer(&self) -> bool {
        matches!(self.role, Role::Admin | Role::Supervisor)
    }

    /// True if a review is not hidden. Agents and readers see only published ones.
    pub fn can_view_review(&self, row: &ReviewRow) -> bool {
        self.scope.can_view_work(&row.work)
            && (self.is_reviewer() || self.role == Role::Auditor || row.state.is_published())
    }
}

impl AccessScope {
    pub fn can_view_work(&self, work: &ReviewedWork) -> bool {
        let (id, client) = (work.contact.number(), work.client.as_ref());
        match self {
            Self::Everything => true,
            Self::Queues(..) if self.leads_agent_at(&work.agent, id) => true,
            Self::Queues(..) => work.queue.iter().chain(&work.trainee_queues).any(|queue| self.had_queue(queue, id)),
            Self::Client(client_scope) => !work.is_shared && client_scope.owned_row(id, client, std::iter::empty()),
            Self::Extension(_) => false,
            Self::Agent(agent_id, _) => {
                work.agent == *agent_id && self.can_view_own_row(id, client, |scope| scope.can_view_work(work))
            }
        }
    }

    /// True if a score counts in this scope's statistics.
    pub fn can_view_score(&self, rows: &dyn RowsRead, score: &ScoreRow) -> bool {
        // This cheap check avoids reading the reviews of other scopes.
        let may_see = match self {
            Self::Everything => return true,
            Self::Queues(..) if self.leads_agent(score.agent.as_str()) => true,
            Self::Queues(..) => score.queue.iter().any(|queue| self.has_queue(queue)),
            Self::Client(client_scope) => score.client.as_ref() == Some(&client_scope.name),
            Self::Extension(_) => false,
            Self::Agent(agent_id, _) => score.agent == *agent_id,
        };
        may_see && self.can_view_score_at(scored_contact(rows, score), score)
    }

    fn can_view_score_at(&self, id: u64, score: &ScoreRow) -> bool {
        let client = score.client.as_ref();
        match self {
            Self::Everything => true,
            Self::Queues(..) if self.leads_agent_at(&score.agent, id) => true,
            Self::Queues(..) => score.queue.iter().any(|queue| self.had_queue(queue, id)),
            Self::Client(client_scope) => client_scope.owned_row(id, client, std::iter::empty()),
            Self::Extension(_) => false,
            Self::Agent(agent_id, _) => {
                score.agent == *agent_id
                    && self.can_view_own_row(id, client, |scope| scope.can_view_score_at(id, score))
            }
        }
    }

    pub(super) fn can_view_review_event<'t>(&self, field: impl Fn(&str) -> Option<&'t str>) -> bool {
        match self {
            Self::Everything => true,
            Self::Queues(..) if field("agent").is_some_and(|agent| self.leads_agent(agent)) => true,
            Self::Queues(queues, _) => field("queue").is_some_and(|queue| queues.contains(&QueueName::from(queue))),
            Self::Client(client_scope) => field("client") == Some(client_scope.name.as_str()),
            Self::Extension(_) => false,
            Self::Agent(agent_id, _) => {
                field("agent") == Some(agent_id.as_str())
                    && self.can_work_for(field("client").map(ClientName::from).as_ref())
                    && field("state").and_then(ReviewState::from_name).is_some_and(ReviewState::is_published)
            }
        }
    }
}
