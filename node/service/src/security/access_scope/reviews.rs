//! Which quality reviews and scores a token sees.

use strowger_core::ids::QueueName;
use strowger_core::quality::review::Work;
use strowger_core::quality::score::ScoreRow;
use strowger_core::quality::{ReviewRow, ReviewState};
use strowger_core::security::access::Role;

use super::AccessScope;
use crate::security::principal::Bearer;

impl Bearer {
    /// True if the role may score and comment.
    pub fn is_reviewer(&self) -> bool {
        matches!(self.role, Role::Admin | Role::Supervisor)
    }

    /// True if a review is not hidden. Agents and readers see only published ones.
    pub fn sees_review(&self, row: &ReviewRow) -> bool {
        self.scope.sees_work(&row.work) && (self.is_reviewer() || row.state.is_published())
    }
}

impl AccessScope {
    /// True if an agent's part of a contact is in scope.
    pub fn sees_work(&self, work: &Work) -> bool {
        match self {
            Self::Everything => true,
            Self::Queues(queues) => work
                .queue
                .iter()
                .chain(&work.trainee_queues)
                .any(|queue| queues.contains(queue)),
            Self::Client(part) => !work.is_shared && work.client.as_ref() == Some(&part.name),
            Self::Agent(own) => work.agent == *own,
        }
    }

    /// True if a score counts in this scope's statistics.
    pub fn sees_score(&self, score: &ScoreRow) -> bool {
        match self {
            Self::Everything => true,
            Self::Queues(queues) => score
                .queue
                .as_ref()
                .is_some_and(|queue| queues.contains(queue)),
            Self::Client(part) => score.client.as_ref() == Some(&part.name),
            Self::Agent(own) => score.agent == *own,
        }
    }

    pub(super) fn sees_review_event<'t>(&self, field: impl Fn(&str) -> Option<&'t str>) -> bool {
        match self {
            Self::Everything => true,
            Self::Queues(queues) => {
                field("queue").is_some_and(|queue| queues.contains(&QueueName::from(queue)))
            }
            Self::Client(part) => field("client") == Some(part.name.as_str()),
            Self::Agent(own) => {
                field("agent") == Some(own.as_str())
                    && field("state")
                        .and_then(ReviewState::named)
                        .is_some_and(ReviewState::is_published)
            }
        }
    }
}
