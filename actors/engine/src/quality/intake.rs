//! Opens reviews, on request or by sampling, and stores them with their indexes.

use std::collections::BTreeSet;

use strowger_model::command::Rejection;
use strowger_model::ids::{ClientName, ReviewId};
use strowger_model::keys::tenant_key;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};
use strowger_model::quality::review::ReviewedWork;
use strowger_model::quality::scorecard::Scorecard;
use strowger_model::quality::store::{SamplingQuotaRow, read_review, review_key, reviews_of};
use strowger_model::quality::{Contact, Origin, ReviewRequest, ReviewRow, ReviewState};
use strowger_model::site::Site;
use strowger_state::quality::candidates::Candidate;
use strowger_state::store::read_row;

use crate::Engine;

/// Selects the scorecard for a review: the named one, or else the client's or the shared scorecard, provided that there
/// is exactly one.
fn scorecard_for<'s>(
    site: &'s Site,
    name: Option<&String>,
    work: &ReviewedWork,
) -> Result<(&'s String, &'s Scorecard), Rejection> {
    let (scorecards, client) = (&site.quality.scorecards, work.client.as_ref());
    if let Some(name) = name {
        let is_training = matches!(work.contact, Contact::Training(_));
        let found = scorecards.get_key_value(name).filter(|(_, scorecard)| is_training || scorecard.applies_to(client));
        return found.ok_or_else(|| Rejection::NotFound(format!("scorecard {name:.64} for {}", work.contact)));
    }
    let owners: [Option<&ClientName>; 2] = [client, None];
    for owner in owners {
        let owned: Vec<_> = scorecards.iter().filter(|(_, scorecard)| scorecard.client.as_ref() == owner).collect();
        match owned.as_slice() {
            [] => {}
            [only] => return Ok(*only),
            several => {
                let names: Vec<&str> = several.iter().map(|(name, _)| name.as_str()).collect();
                return Err(Rejection::Conflict(format!("choose a scorecard: {}", names.join(", "))));
            }
        }
    }
    Err(Rejection::Conflict("no scorecard applies: add a [[scorecard]] to the site file".to_owned()))
}

impl Engine {
    /// Opens the reviews that the command has requested, and samples the contacts it has finished.
    pub(crate) fn process_review_intake(&mut self, rows: &mut dyn Rows) {
        let intake = std::mem::take(&mut self.state.batch.reviews);
        for request in intake.requested {
            // A keyword rule may match a call without an agent, which cannot be reviewed.
            let _ = self.open_review(rows, request);
        }
        if self.state.sites.values().all(|row| row.site.quality.sampling.is_empty()) {
            return;
        }
        for contact in intake.finished {
            for candidate in self.review_candidates(&*rows, contact).unwrap_or_default() {
                self.sample_candidate(rows, &candidate);
            }
        }
    }

    fn sample_candidate(&mut self, rows: &mut dyn Rows, candidate: &Candidate) {
        let (work, now) = (&candidate.work, self.state.meta.now);
        let Some(site) = self.site(&work.tenant).cloned() else {
            return;
        };
        for (name, rule) in &site.quality.sampling {
            if !candidate.matches(&site, rule) || !rule.is_sampled(name, work.contact.number()) {
                continue;
            }
            let key = tenant_key(&work.tenant, &format!("{name}\0{}", work.agent));
            let mut quota: SamplingQuotaRow = read_row(rows, Table::SamplingQuota, &key).unwrap_or_default();
            quota.drawn_at.retain(|at| now.since(*at) < rule.days * limits::DAY_MS);
            if rule.max_per_agent.is_some_and(|max| quota.drawn_at.len() >= max) {
                continue;
            }
            let origin = Origin::Sampling(name.clone());
            let Ok(row) = self.review_for(&*rows, work.clone(), Some(&rule.scorecard), &origin) else {
                continue;
            };
            if self.add_review_origin(rows, row, origin, Vec::new()) && rule.max_per_agent.is_some() {
                quota.drawn_at.push(now);
                self.writer(rows).put(Table::SamplingQuota, &key, &quota);
            }
        }
    }

    pub(crate) fn open_review(&mut self, rows: &mut dyn Rows, request: ReviewRequest) -> Result<ReviewId, Rejection> {
        let work = self.reviewed_work(&*rows, &request)?;
        let row = self.review_for(&*rows, work, request.scorecard.as_ref(), &request.origin)?;
        let id = row.id;
        self.add_review_origin(rows, row, request.origin, request.markers);
        Ok(id)
    }

    /// The existing review that matches a request, or else a new, unsaved one.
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
        let matching = existing.iter().find(|row| {
            row.work.agent == work.agent
                && row.scorecard == *name
                && row.state.is_calibration() == is_calibration
                && row.state != ReviewState::Calibrated
        });
        if let Some(row) = matching {
            return Ok(row.clone());
        }
        if existing.len() >= limits::REVIEWS_PER_CONTACT {
            return Err(Rejection::Conflict(format!("{} already has {} reviews", work.contact, existing.len())));
        }
        Ok(ReviewRow {
            id: ReviewId(self.mint_id()),
            work,
            origins: BTreeSet::new(),
            opened_at: self.state.meta.now,
            scorecard: name.clone(),
            form: form.clone(),
            state: if is_calibration { ReviewState::Calibrating } else { ReviewState::Pending },
            evaluations: Vec::new(),
            comments: Vec::new(),
            last_comment: 0,
            replies: Vec::new(),
        })
    }

    /// Adds an origin to a review and saves it. Returns false if the review already has that origin.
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
        let capacity = (limits::REVIEW_COMMENTS / 2).saturating_sub(row.comments.len());
        for (position, text) in markers.into_iter().take(capacity) {
            row.push_comment(by.clone(), self.state.meta.now, Some(position), text);
        }
        self.save_review(rows, &row);
        if is_new {
            self.queue_review_draft(rows, &row);
        }
        self.review_event(if is_new { "review.opened" } else { "review.updated" }, &row);
        true
    }

    pub(crate) fn save_review(&mut self, rows: &mut dyn Rows, row: &ReviewRow) {
        let old = read_review(&*rows, row.id).map_or_else(Vec::new, |old| old.index_keys().to_vec());
        let new = row.index_keys();
        let mut writer = self.writer(rows);
        writer.update_index(Table::ReviewIndex, &old, &new);
        writer.put(Table::Review, &review_key(row.id), row);
    }

    pub(crate) fn review_event(&mut self, kind: &str, row: &ReviewRow) {
        let work = &row.work;
        // A contact that involves two clients is hidden from both.
        let client = work.client.as_ref().filter(|_| !work.is_shared);
        let fields = [
            ("contact", Value::from(work.contact.to_string())),
            ("agent", work.agent.as_str().into()),
            ("queue", work.queue.as_ref().map(ToString::to_string).into()),
            ("client", client.map(ToString::to_string).into()),
            ("state", row.state.as_str().into()),
            ("score_permille", row.grade().map(|grade| grade.permille).into()),
        ];
        self.event(kind, row.id, fields);
    }
}
