//! Opens reviews, on request or by sampling, and stores them with their indexes.

use std::collections::BTreeSet;

use crate::call::cdr::{CdrDirection, CdrRow};
use crate::conversation::ConversationRow;
use crate::conversation::read::closed_conversation;
use crate::crm::Direction;
use crate::ids::{AgentId, ClientName, RecordingId, ReviewId};
use crate::limits;
use crate::operations::event::Value;
use crate::ports::{Rows, RowsRead, Table};
use crate::quality::review::{ReviewedWork, VOICE};
use crate::quality::scorecard::{SamplingRule, Scorecard};
use crate::quality::store::{SamplingQuotaRow, read_review, review_key, reviews_of};
use crate::quality::{Contact, Origin, ReviewRequest, ReviewRow, ReviewState};
use crate::recording::RecordingRow;
use crate::site::Site;
use crate::state::command::Rejection;
use crate::state::engine::store::tenant_key;
use crate::state::{State, decode_row};

/// An agent's work, with the other facts that sampling filters by.
struct Candidate {
    work: ReviewedWork,
    /// `None` for internal and training calls, which are never sampled.
    direction: Option<Direction>,
    outcome: Option<String>,
    survey: Option<u8>,
}

impl Candidate {
    fn matches(&self, site: &Site, rule: &SamplingRule) -> bool {
        fn allows<T: Ord>(filter: &BTreeSet<T>, value: Option<&T>) -> bool {
            filter.is_empty() || value.is_some_and(|value| filter.contains(value))
        }
        let work = &self.work;
        let team = site
            .agents
            .get(&work.agent)
            .and_then(|agent| agent.team.as_ref());
        let group = self
            .outcome
            .as_ref()
            .and_then(|name| Some(name.split_once('/')?.0.to_owned()));
        self.direction
            .is_some_and(|own| rule.direction.is_none_or(|only| only == own))
            && allows(&rule.queues, work.queue.as_ref())
            && allows(&rule.agents, Some(&work.agent))
            && allows(&rule.teams, team)
            && allows(&rule.channels, Some(&work.channel))
            && (allows(&rule.outcomes, self.outcome.as_ref())
                || allows(&rule.outcomes, group.as_ref()))
            && work.duration_ms >= rule.min_duration_ms
            && rule
                .max_survey_score
                .is_none_or(|max| self.survey.is_some_and(|score| u16::from(score) <= max))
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
            outcome: outcomes
                .iter()
                .find(|one| one.agent == *agent)
                .map(|one| one.name.clone()),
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
        // The row does not say in which queue an earlier agent accepted it.
        let spec = site.agents.get(agent).filter(|_| !is_last);
        let queue = spec
            .and_then(|spec| spec.queues.intersection(&row.queues).next())
            .unwrap_or(&row.queue);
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

/// The named scorecard, or else the client's only one, or the only shared one.
fn scorecard_for<'s>(
    site: &'s Site,
    name: Option<&String>,
    work: &ReviewedWork,
) -> Result<(&'s String, &'s Scorecard), Rejection> {
    let (all, client) = (&site.quality.scorecards, work.client.as_ref());
    if let Some(name) = name {
        let is_training = matches!(work.contact, Contact::Training(_));
        let found = all
            .get_key_value(name)
            .filter(|(_, card)| is_training || card.applies_to(client));
        return found.ok_or_else(|| {
            Rejection::NotFound(format!("scorecard {name:.64} for {}", work.contact))
        });
    }
    let owners: [Option<&ClientName>; 2] = [client, None];
    for owner in owners {
        let owned: Vec<_> = all
            .iter()
            .filter(|(_, card)| card.client.as_ref() == owner)
            .collect();
        match owned.as_slice() {
            [] => {}
            [only] => return Ok(*only),
            several => {
                let names: Vec<&str> = several.iter().map(|(name, _)| name.as_str()).collect();
                return Err(Rejection::Conflict(format!(
                    "choose a scorecard: {}",
                    names.join(", ")
                )));
            }
        }
    }
    Err(Rejection::Conflict(
        "no scorecard applies: add a [[scorecard]] to the site file".to_owned(),
    ))
}

impl State {
    /// Opens the reviews that the command has requested, and samples the contacts it has finished.
    pub(crate) fn process_review_intake(&mut self, rows: &mut dyn Rows) {
        let intake = std::mem::take(&mut self.batch.reviews);
        for request in intake.requested {
            // A keyword rule may match a call without an agent, which cannot be reviewed.
            let _ = self.open_review(rows, request);
        }
        if self
            .sites
            .values()
            .all(|row| row.site.quality.sampling.is_empty())
        {
            return;
        }
        for contact in intake.finished {
            for candidate in self.review_candidates(&*rows, contact).unwrap_or_default() {
                self.sample_candidate(rows, &candidate);
            }
        }
    }

    fn sample_candidate(&mut self, rows: &mut dyn Rows, candidate: &Candidate) {
        let (work, now) = (&candidate.work, self.meta.now);
        let Some(site) = self.site(&work.tenant).cloned() else {
            return;
        };
        for (name, rule) in &site.quality.sampling {
            if !candidate.matches(&site, rule) || !rule.is_sampled(name, work.contact.number()) {
                continue;
            }
            let key = tenant_key(&work.tenant, &format!("{name}\0{}", work.agent));
            let mut quota: SamplingQuotaRow = self
                .writer(rows)
                .read(Table::SamplingQuota, &key)
                .unwrap_or_default();
            quota
                .drawn_at
                .retain(|at| now.since(*at) < rule.days * limits::DAY_MS);
            if rule
                .max_per_agent
                .is_some_and(|max| quota.drawn_at.len() >= max)
            {
                continue;
            }
            let origin = Origin::Sampling(name.clone());
            let Ok(row) = self.review_for(&*rows, work.clone(), Some(&rule.scorecard), &origin)
            else {
                continue;
            };
            if self.add_review_origin(rows, row, origin, Vec::new()) && rule.max_per_agent.is_some()
            {
                quota.drawn_at.push(now);
                self.writer(rows).put(Table::SamplingQuota, &key, &quota);
            }
        }
    }

    /// The agents of a finished contact, the last one last. One may occur twice.
    fn review_candidates(
        &self,
        rows: &(impl RowsRead + ?Sized),
        contact: Contact,
    ) -> Option<Vec<Candidate>> {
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

    fn training_candidate(
        &self,
        rows: &(impl RowsRead + ?Sized),
        id: RecordingId,
    ) -> Option<Candidate> {
        let pending = self
            .batch
            .recordings
            .iter()
            .rfind(|row| row.id == id)
            .cloned();
        let row: RecordingRow =
            pending.or_else(|| decode_row(&rows.get(Table::Recording, &id.0.to_be_bytes())?))?;
        let work = ReviewedWork {
            contact: Contact::Training(id),
            channel: VOICE.to_owned(),
            agent: row.agents.first()?.clone(),
            is_shared: false,
            recording: Some(id),
            started_at: row.began_at,
            duration_ms: row.ended_at?.since(row.began_at),
            tenant: row.tenant,
            queue: None,
            trainee_queues: row.training?.queues,
            client: None,
        };
        Some(Candidate {
            work,
            direction: None,
            outcome: None,
            survey: None,
        })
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
        let found = all
            .into_iter()
            .rfind(|one| agent.is_none_or(|agent| *agent == one.work.agent));
        let who = agent.map_or("an agent", |agent| agent.as_str());
        found.map(|one| one.work).ok_or_else(|| {
            Rejection::Conflict(format!(
                "{contact} was not handled by {who:.64}, or was erased"
            ))
        })
    }

    pub(crate) fn open_review(
        &mut self,
        rows: &mut dyn Rows,
        request: ReviewRequest,
    ) -> Result<ReviewId, Rejection> {
        let work = self.reviewed_work(&*rows, &request)?;
        let row = self.review_for(&*rows, work, request.scorecard.as_ref(), &request.origin)?;
        let id = row.id;
        self.add_review_origin(rows, row, request.origin, request.markers);
        Ok(id)
    }

    /// The review that a request joins, or a new, unsaved one.
    fn review_for(
        &mut self,
        rows: &dyn Rows,
        work: ReviewedWork,
        scorecard: Option<&String>,
        origin: &Origin,
    ) -> Result<ReviewRow, Rejection> {
        let site = self.site(&work.tenant).cloned().ok_or(Rejection::Stale)?;
        let (name, form) = scorecard_for(&site, scorecard, &work)?;
        let is_calibration = *origin == Origin::Calibration;
        let existing = reviews_of(rows, work.contact);
        let same = existing.iter().find(|row| {
            row.work.agent == work.agent
                && row.scorecard == *name
                && row.state.is_calibration() == is_calibration
                && row.state != ReviewState::Calibrated
        });
        if let Some(row) = same {
            return Ok(row.clone());
        }
        if existing.len() >= limits::REVIEWS_PER_CONTACT {
            return Err(Rejection::Conflict(format!(
                "{} already has {} reviews",
                work.contact,
                existing.len()
            )));
        }
        Ok(ReviewRow {
            id: ReviewId(self.mint_id()),
            work,
            origins: BTreeSet::new(),
            opened_at: self.meta.now,
            scorecard: name.clone(),
            form: form.clone(),
            state: if is_calibration {
                ReviewState::Calibrating
            } else {
                ReviewState::Pending
            },
            evaluations: Vec::new(),
            comments: Vec::new(),
            last_comment: 0,
            replies: Vec::new(),
        })
    }

    /// Saves a review with another origin; false if it has that one already.
    fn add_review_origin(
        &mut self,
        rows: &mut dyn Rows,
        mut row: ReviewRow,
        origin: Origin,
        markers: Vec<(u64, String)>,
    ) -> bool {
        let (is_new, by) = (row.origins.is_empty(), origin.to_string());
        if !row.origins.insert(origin) {
            return false;
        }
        let room = (limits::REVIEW_COMMENTS / 2).saturating_sub(row.comments.len());
        for (position, text) in markers.into_iter().take(room) {
            row.push_comment(by.clone(), self.meta.now, Some(position), text);
        }
        self.save_review(rows, &row);
        self.review_event(
            if is_new {
                "review.opened"
            } else {
                "review.updated"
            },
            &row,
        );
        true
    }

    pub(crate) fn save_review(&mut self, rows: &mut dyn Rows, row: &ReviewRow) {
        let old =
            read_review(&*rows, row.id).map_or_else(Vec::new, |old| old.index_keys().to_vec());
        let new = row.index_keys();
        let mut writer = self.writer(rows);
        for key in old.iter().filter(|key| !new.contains(key)) {
            writer.delete(Table::ReviewIndex, key);
        }
        for key in new.iter().filter(|key| !old.contains(key)) {
            writer.put_bytes(Table::ReviewIndex, key, Vec::new());
        }
        writer.put(Table::Review, &review_key(row.id), row);
    }

    pub(crate) fn review_event(&mut self, kind: &str, row: &ReviewRow) {
        let work = &row.work;
        // A contact of two clients is hidden from both.
        let client = work.client.as_ref().filter(|_| !work.is_shared);
        let fields = [
            ("contact", Value::from(work.contact.to_string())),
            ("agent", work.agent.as_str().into()),
            ("queue", work.queue.as_ref().map(ToString::to_string).into()),
            ("client", client.map(ToString::to_string).into()),
            ("state", row.state.as_str().into()),
            (
                "score_permille",
                row.grade().map(|grade| grade.permille).into(),
            ),
        ];
        self.event(kind, row.id, fields);
    }
}
