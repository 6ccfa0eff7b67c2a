//! The review list, score statistics and scorecards.

use axum::Json;
use axum::extract::{Query, State};
use serde::Deserialize;
use strowger_api as api;
use strowger_core::ids::{AgentId, ClientName, QueueName, ReviewId};
use strowger_core::quality::score::{ScoreRow, scores};
use strowger_core::quality::store::{Index, indexed};
use strowger_core::quality::{ReviewRow, ReviewState};
use strowger_core::time::TimeMs;
use strowger_service::crm::customers::reading;
use strowger_service::error::Refused;
use strowger_service::security::access_scope::AccessScope;
use strowger_service::security::principal::{Bearer, scope};
use strowger_service::{NodeContext, view};
use strowger_statistics::quality::{ScoresBy, grouped};
use strowger_statistics::{Of, period};

use super::Shared;
use super::edits::contact;
use crate::api::call::cdrs::{site, zone};
use crate::limits;

/// Filters of reviews and scores.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct Selection {
    /// Only this agent.
    agent: Option<String>,
    /// Only this queue.
    queue: Option<String>,
    /// Only this client.
    client: Option<String>,
    /// Only this scorecard.
    scorecard: Option<String>,
    /// Only scores that count in this period, such as `7d` or `2026-11`. Statistics default to `30d`.
    period: Option<String>,
}

/// Further filters and paging of the review list.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct Listing {
    /// `pending`, `scored`, `acknowledged`, `disputed`, `calibrating` or `calibrated`.
    state: Option<String>,
    /// Only reviews of this call, recording or conversation.
    contact: Option<String>,
    /// Continue after this review.
    after: Option<String>,
    /// Default 100, maximum 1,000.
    limit: Option<usize>,
}

/// The grouping of scores.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct Grouping {
    /// Defaults to `agent`.
    #[serde(default)]
    #[param(inline)]
    by: ScoresBy,
}

impl Selection {
    /// Resolves names and prefixes. Agents and clients filter literally, since they cannot list all they may name.
    fn resolved(mut self, context: &NodeContext) -> Result<Self, Refused> {
        if matches!(scope(), AccessScope::Everything | AccessScope::Queues(_)) {
            self.agent = context.named(Of::Agent, self.agent.as_deref())?;
            self.queue = context.named(Of::Queue, self.queue.as_deref())?;
        }
        if scope().is_everything() {
            self.client = context.named(Of::Client, self.client.as_deref())?;
        }
        Ok(self)
    }

    fn matches(
        &self,
        agent: &AgentId,
        queue: Option<&QueueName>,
        client: Option<&ClientName>,
        scorecard: &str,
    ) -> bool {
        [
            (&self.agent, Some(agent.as_str())),
            (&self.queue, queue.map(QueueName::as_str)),
            (&self.client, client.map(ClientName::as_str)),
            (&self.scorecard, Some(scorecard)),
        ]
        .iter()
        .all(|(filter, value)| filter.is_none() || filter.as_deref() == *value)
    }
}

fn parse_period(context: &NodeContext, text: &str) -> Result<(TimeMs, TimeMs), Refused> {
    period::parse(text, context.now(), &zone(context)).ok_or_else(|| {
        Refused::bad_request(
            format!("invalid period \"{text}\""),
            &format!("use {}", period::FORMS),
        )
    })
}

fn parse_state(text: &str) -> Result<ReviewState, Refused> {
    let names = ReviewState::ALL.map(ReviewState::as_str).join(", ");
    ReviewState::named(text).ok_or_else(|| {
        Refused::bad_request(
            format!("invalid state \"{text}\""),
            &format!("use one of {names}"),
        )
    })
}

/// Lists reviews, newest first. Agents and readers get only scored ones.
#[utoipa::path(get, path = "/v1/reviews", params(Selection, Listing),
    responses((status = 200, body = [api::ReviewSummary]), (status = 400, body = api::ErrorBody)))]
pub async fn list_reviews(
    State(context): Shared,
    Query(selection): Query<Selection>,
    Query(listing): Query<Listing>,
) -> Result<Json<Vec<api::ReviewSummary>>, Refused> {
    let (bearer, selection) = (Bearer::present()?, selection.resolved(&context)?);
    let period = selection
        .period
        .as_deref()
        .map(|text| parse_period(&context, text))
        .transpose()?;
    let state = listing.state.as_deref().map(parse_state).transpose()?;
    let contact = listing
        .contact
        .as_deref()
        .map(|text| contact(&context, text))
        .transpose()?;
    let after = listing
        .after
        .as_deref()
        .map(str::parse::<ReviewId>)
        .transpose();
    let after = after.map_err(|why| {
        Refused::bad_request(why.to_string(), "use the last id of the previous page")
    })?;
    let limit = listing
        .limit
        .unwrap_or(limits::PAGE_DEFAULT)
        .min(limits::PAGE_MAX);
    let agent = if let AccessScope::Agent(own) = &bearer.scope {
        Some(own.clone())
    } else {
        selection.agent.as_deref().map(AgentId::from)
    };
    let site = site(&context).unwrap_or_default();
    let list = reading(&context, move |rows| {
        let index = match (contact, &agent, state) {
            (Some(contact), ..) => Index::Contact(contact),
            (None, Some(agent), Some(state)) => Index::AgentState(agent, state),
            (None, Some(agent), None) => Index::Agent(agent),
            (None, None, Some(state)) => Index::State(state),
            (None, None, None) => Index::All,
        };
        let is_listed = |row: &ReviewRow| {
            bearer.sees_review(row)
                && state.is_none_or(|state| state == row.state)
                && selection.matches(
                    &row.work.agent,
                    row.work.queue.as_ref(),
                    row.work.client.as_ref(),
                    &row.scorecard,
                )
                && period.is_none_or(|(from, to)| {
                    ScoreRow::of(row).is_some_and(|score| (from..to).contains(&score.at))
                })
        };
        let found = indexed(rows, index, after).filter(is_listed).take(limit);
        found
            .map(|row| view::quality::summary(&site, &row))
            .collect::<Vec<_>>()
    });
    list.await.map(Json)
}

/// Returns mean scores, pass rates and critical errors, by the date of scoring.
#[utoipa::path(get, path = "/v1/quality/scores", params(Selection, Grouping),
    responses((status = 200, body = [api::QualityScores]), (status = 400, body = api::ErrorBody)))]
pub async fn quality_scores(
    State(context): Shared,
    Query(selection): Query<Selection>,
    Query(grouping): Query<Grouping>,
) -> Result<Json<Vec<api::QualityScores>>, Refused> {
    let (scope, selection) = (scope(), selection.resolved(&context)?);
    let (from, to) = parse_period(&context, selection.period.as_deref().unwrap_or("30d"))?;
    let (site, zone) = (site(&context).unwrap_or_default(), zone(&context));
    let groups = reading(&context, move |rows| {
        let selected = scores(rows, from, to).filter(|row| {
            scope.sees_score(row)
                && selection.matches(
                    &row.agent,
                    row.queue.as_ref(),
                    row.client.as_ref(),
                    &row.scorecard,
                )
        });
        grouped(selected, grouping.by, &site, &zone)
    });
    groups.await.map(Json)
}

/// Returns the requester's reviewer name, role and available scorecards.
#[utoipa::path(get, path = "/v1/quality", responses((status = 200, body = api::QualityContext)))]
pub async fn quality_context(State(context): Shared) -> Result<Json<api::QualityContext>, Refused> {
    let (bearer, site) = (Bearer::present()?, site(&context).unwrap_or_default());
    let available = site
        .quality
        .scorecards
        .iter()
        .filter(|(_, card)| match &bearer.scope {
            AccessScope::Everything => true,
            AccessScope::Queues(queues) => queues
                .iter()
                .any(|queue| card.serves(site.client_of_queue(queue))),
            AccessScope::Client(part) => card.serves(Some(&part.name)),
            AccessScope::Agent(_) => false,
        });
    Ok(Json(api::QualityContext {
        name: bearer.name.clone(),
        role: bearer.role.as_str().to_owned(),
        timezone: site.timezone.clone(),
        scorecards: available
            .map(|(name, card)| view::quality::scorecard(name, card))
            .collect(),
    }))
}
