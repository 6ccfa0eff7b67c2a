//! The review list, score statistics and scorecards.

use axum::Json;
use axum::extract::Query;
use strowger_analytics::statistics::StatsGrouping;
use strowger_analytics::statistics::quality::totals_by_group;
use strowger_api as api;
use strowger_api::ops::{ReviewFilter, ReviewQuery, ScoresQuery};
use strowger_model::ids::{AgentId, ClientName, QueueName, ReviewId};
use strowger_model::quality::score::ScoreRow;
use strowger_model::quality::store::ReviewIndex;
use strowger_model::quality::{ReviewRow, ReviewState};
use strowger_service::crm::customers::page_limit;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::security::access_scope::AccessScope;
use strowger_service::view;
use strowger_service::view::acd::agent_name;

use super::edits::find_contact;
use crate::api::call::cdrs::parse_period;

/// Resolves the names and name prefixes in a filter. For agents and clients the filter is taken literally, since they
/// cannot list every name that they may filter by.
fn resolve_filter(mut query: ReviewFilter, reader: &Reader) -> Result<ReviewFilter, ApiError> {
    if matches!(reader.scope, AccessScope::Everything | AccessScope::Queues(..)) {
        query.agent = reader.resolve_filter(StatsGrouping::Agent, query.agent.as_deref())?;
        query.queue = reader.resolve_filter(StatsGrouping::Queue, query.queue.as_deref())?;
    }
    if reader.scope.is_unrestricted() {
        query.client = reader.resolve_filter(StatsGrouping::Client, query.client.as_deref())?;
    }
    Ok(query)
}

fn matches_filter(
    query: &ReviewFilter,
    agent: &AgentId,
    queue: Option<&QueueName>,
    client: Option<&ClientName>,
    scorecard: &str,
) -> bool {
    [
        (&query.agent, Some(agent.as_str())),
        (&query.queue, queue.map(QueueName::as_str)),
        (&query.client, client.map(ClientName::as_str)),
        (&query.scorecard, Some(scorecard)),
    ]
    .iter()
    .all(|(filter, value)| filter.is_none() || filter.as_deref() == *value)
}

fn parse_state(text: &str) -> Result<ReviewState, ApiError> {
    let names = ReviewState::ALL.map(ReviewState::as_str);
    ReviewState::from_name(text).ok_or_else(|| ApiError::invalid_choice(format!("invalid state \"{text}\""), &names))
}

pub async fn list_reviews(
    reader: Reader,
    Query(selection): Query<ReviewFilter>,
    Query(listing): Query<ReviewQuery>,
) -> Result<Json<Vec<api::ReviewSummary>>, ApiError> {
    let selection = resolve_filter(selection, &reader)?;
    let period = selection.period.as_deref().map(|text| parse_period(&reader, text)).transpose()?;
    let state = listing.state.as_deref().map(parse_state).transpose()?;
    let contact = listing.contact.as_deref().map(|text| find_contact(&reader, text)).transpose()?;
    let after = listing.after.as_deref().map(str::parse::<ReviewId>).transpose();
    let after =
        after.map_err(|error| ApiError::bad_request(error.to_string(), "use the last id of the previous page"))?;
    let limit = page_limit(listing.limit);
    let requested_agent = selection.agent.as_deref().map(AgentId::from);
    let agent = reader.agent().or(requested_agent);
    let site = reader.site().unwrap_or_default();
    let list = reader.blocking(move |reader| {
        let index = match (contact, &agent, state) {
            (Some(contact), ..) => ReviewIndex::Contact(contact),
            (None, Some(agent), Some(state)) => ReviewIndex::AgentState(agent, state),
            (None, Some(agent), None) => ReviewIndex::Agent(agent),
            (None, None, Some(state)) => ReviewIndex::State(state),
            (None, None, None) => ReviewIndex::All,
        };
        let is_listed = |row: &ReviewRow| {
            state.is_none_or(|state| state == row.state)
                && matches_filter(
                    &selection,
                    &row.work.agent,
                    row.work.queue.as_ref(),
                    row.work.client.as_ref(),
                    &row.scorecard,
                )
                && period.is_none_or(|(from, to)| {
                    ScoreRow::from_review(row).is_some_and(|score| (from..to).contains(&score.at))
                })
        };
        let found = reader.reviews(index, after).filter(is_listed).take(limit);
        found.map(|row| view::quality::summary(&site, &row)).collect::<Vec<_>>()
    });
    list.await.map(Json)
}

pub async fn quality_scores(
    reader: Reader,
    Query(selection): Query<ReviewFilter>,
    Query(grouping): Query<ScoresQuery>,
) -> Result<Json<Vec<api::QualityScores>>, ApiError> {
    let selection = resolve_filter(selection, &reader)?;
    let (from, to) = parse_period(&reader, selection.period.as_deref().unwrap_or("30d"))?;
    let (site, zone) = (reader.site().unwrap_or_default(), reader.zone());
    let groups = reader.blocking(move |reader| {
        let selected = reader.scores(from, to).filter(|row| {
            matches_filter(&selection, &row.agent, row.queue.as_ref(), row.client.as_ref(), &row.scorecard)
        });
        let mut groups = totals_by_group(selected, grouping.by, &site, &zone);
        for group in groups.iter_mut().filter(|_| grouping.by == api::ops::ScoresBy::Agent) {
            group.agent_name = agent_name(&site, &group.name.as_str().into());
        }
        groups
    });
    groups.await.map(Json)
}

pub async fn quality_context(reader: Reader) -> Result<Json<api::QualityContext>, ApiError> {
    let site = reader.site().unwrap_or_default();
    let available = site.quality.scorecards.iter().filter(|(_, scorecard)| match &reader.scope {
        AccessScope::Everything => true,
        AccessScope::Queues(queues, _) => reader
            .scope
            .teams()
            .map_or(queues, |teams| &teams.served)
            .iter()
            .any(|queue| scorecard.applies_to(site.client_of_queue(queue))),
        AccessScope::Client(client_scope) => scorecard.applies_to(Some(&client_scope.name)),
        AccessScope::Agent(..) | AccessScope::Extension(_) => false,
    });
    Ok(Json(api::QualityContext {
        name: reader.name.clone(),
        role: reader.role.as_str().to_owned(),
        timezone: site.timezone.clone(),
        scorecards: available.map(|(name, scorecard)| view::quality::scorecard(name, scorecard)).collect(),
    }))
}
