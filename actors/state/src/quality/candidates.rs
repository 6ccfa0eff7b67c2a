//! The contacts that can be sampled for review.

use std::collections::BTreeSet;

use strowger_model::call::cdr::{CdrDirection, CdrRow};
use strowger_model::command::Rejection;
use strowger_model::conversation::ConversationRow;
use strowger_model::conversation::read::closed_conversation;
use strowger_model::crm::Direction;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, RecordingId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::quality::review::{ReviewedWork, VOICE};
use strowger_model::quality::scorecard::SamplingRule;
use strowger_model::quality::{Contact, ReviewRequest};
use strowger_model::recording::RecordingRow;
use strowger_model::site::Site;

use crate::State;

/// An agent's part of a contact, with the additional attributes that sampling rules filter on.
pub struct Candidate {
    pub work: ReviewedWork,
    /// `None` for internal and training calls, which are never sampled.
    direction: Option<Direction>,
    outcome: Option<String>,
    survey: Option<u8>,
}

impl Candidate {
    pub fn matches(&self, site: &Site, rule: &SamplingRule) -> bool {
        fn allows<T: Ord>(filter: &BTreeSet<T>, value: Option<&T>) -> bool {
            filter.is_empty() || value.is_some_and(|value| filter.contains(value))
        }
        let work = &self.work;
        let team = site.agents.get(&work.agent).and_then(|agent| agent.team.as_ref());
        let group = self.outcome.as_ref().and_then(|name| Some(name.split_once('/')?.0.to_owned()));
        self.direction.is_some_and(|direction| rule.direction.is_none_or(|only| only == direction))
            && allows(&rule.queues, work.queue.as_ref())
            && allows(&rule.agents, Some(&work.agent))
            && allows(&rule.teams, team)
            && allows(&rule.channels, Some(&work.channel))
            && (allows(&rule.outcomes, self.outcome.as_ref()) || allows(&rule.outcomes, group.as_ref()))
            && work.duration_ms >= rule.min_duration_ms
            && rule.max_survey_score.is_none_or(|max| self.survey.is_some_and(|score| u16::from(score) <= max))
            && (rule.unrecorded || work.channel != VOICE || work.recording.is_some())
    }
}

fn call_candidates(site: &Site, cdr: &CdrRow) -> Vec<Candidate> {
    if cdr.is_erased || cdr.first_answered_at().is_none() {
        return Vec::new();
    }
    let outcomes = cdr.counted_outcomes();
    let attribution = cdr.attribution();
    let is_shared = attribution.is_shared(site);
    let is_internal = cdr.direction() == CdrDirection::Internal && cdr.queue.is_none();
    let candidate = |agent: &AgentId| {
        let queue = attribution.queue_of(agent).or(attribution.queue());
        let survey = cdr.survey.as_ref().filter(|survey| survey.agent == *agent);
        Candidate {
            work: ReviewedWork {
                tenant: cdr.tenant.clone(),
                contact: Contact::Call(cdr.call),
                channel: VOICE.to_owned(),
                agent: agent.clone(),
                queue: queue.cloned(),
                client: attribution.client_in(site, queue).cloned(),
                is_shared,
                trainee_queues: BTreeSet::new(),
                recording: cdr.recording,
                started_at: cdr.started_at,
                duration_ms: cdr.talk_ms,
            },
            direction: (!is_internal).then_some(cdr.direction),
            outcome: outcomes.iter().find(|outcome| outcome.agent == *agent).map(|outcome| outcome.name.clone()),
            survey: survey.and_then(|survey| survey.score()),
        }
    };
    attribution.agents().map(candidate).collect()
}

fn conversation_candidates(site: &Site, row: &ConversationRow) -> Vec<Candidate> {
    let attribution = row.attribution();
    let is_shared = attribution.is_shared(site);
    let candidate = |agent: &AgentId| {
        let is_last = row.agent.as_ref() == Some(agent);
        // The row does not record in which queue an earlier agent accepted it.
        let spec = site.agents.get(agent).filter(|_| !is_last);
        let queue = spec.and_then(|spec| spec.queues.intersection(&row.queues).next()).unwrap_or(&row.queue);
        Candidate {
            work: ReviewedWork {
                tenant: row.tenant.clone(),
                contact: Contact::Conversation(row.id),
                channel: row.medium().as_str().to_owned(),
                agent: agent.clone(),
                queue: Some(queue.clone()).filter(|queue| !queue.as_str().is_empty()),
                client: attribution.client_in(site, Some(queue)).cloned(),
                is_shared,
                trainee_queues: BTreeSet::new(),
                recording: None,
                started_at: row.started_at,
                duration_ms: row.handle_ms,
            },
            direction: Some(row.direction),
            outcome: row.outcome.clone().filter(|_| is_last),
            survey: row.score.filter(|_| is_last),
        }
    };
    attribution.agents().map(candidate).collect()
}

impl State {
    /// The agents of a finished contact, in order. An agent may occur twice.
    pub fn review_candidates(&self, rows: &(impl RowsRead + ?Sized), contact: Contact) -> Option<Vec<Candidate>> {
        Some(match contact {
            Contact::Call(id) => {
                let cdr = self.ended_call_cdr(rows, id)?;
                call_candidates(self.site(&cdr.tenant)?, &cdr)
            }
            Contact::Conversation(id) => {
                let row = closed_conversation(rows, id)?;
                conversation_candidates(self.site(&row.tenant)?, &row)
            }
            Contact::Training(id) => vec![self.training_candidate(rows, id)?],
        })
    }

    fn training_candidate(&self, rows: &(impl RowsRead + ?Sized), id: RecordingId) -> Option<Candidate> {
        let pending = self.batch.recordings.iter().rfind(|row| row.id == id).cloned();
        let row: RecordingRow = pending.or_else(|| decode_row(&rows.get(Table::Recording, &id.0.to_be_bytes())?))?;
        let work = ReviewedWork {
            contact: Contact::Training(id),
            channel: VOICE.to_owned(),
            agent: row.agents.first()?.clone(),
            is_shared: false,
            recording: Some(id),
            started_at: row.started_at,
            duration_ms: row.ended_at?.since(row.started_at),
            tenant: row.tenant,
            queue: None,
            trainee_queues: row.training?.queues,
            client: None,
        };
        Some(Candidate { work, direction: None, outcome: None, survey: None })
    }

    /// The work that a request refers to.
    ///
    /// # Errors
    /// The contact has not ended, or the agent has not handled it.
    pub fn reviewed_work(
        &self,
        rows: &(impl RowsRead + ?Sized),
        request: &ReviewRequest,
    ) -> Result<ReviewedWork, Rejection> {
        let (contact, agent) = (request.contact, request.agent.as_ref());
        let all = self
            .review_candidates(rows, contact)
            .ok_or_else(|| Rejection::Conflict(format!("{contact} has not ended")))?;
        let found = all.into_iter().rfind(|candidate| agent.is_none_or(|agent| *agent == candidate.work.agent));
        let agent_name = agent.map_or("an agent", |agent| agent.as_str());
        found
            .map(|candidate| candidate.work)
            .ok_or_else(|| Rejection::Conflict(format!("{contact} was not handled by {agent_name:.64}, or was erased")))
    }
}
