//! The agent desktop's directory, customer search and call history, and the portal's state.

use axum::Json;
use axum::extract::Query;
use strowger_api as api;
use strowger_api::ops::{HistoryQuery, SearchQuery};
use strowger_model::crm::Customer;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;

use crate::limits;

fn search_text(query: &SearchQuery) -> Result<&str, ApiError> {
    let text = query.q.as_deref().unwrap_or_default().trim();
    if text.chars().count() > limits::DESK_QUERY_CHARS {
        let next = format!("use at most {} characters", limits::DESK_QUERY_CHARS);
        return Err(ApiError::bad_request("the search text is too long", &next));
    }
    Ok(text)
}

pub async fn portal(reader: Reader) -> Result<Json<api::Portal>, ApiError> {
    reader.portal().map(Json)
}

pub async fn directory(reader: Reader, Query(query): Query<SearchQuery>) -> Result<Json<api::DeskDirectory>, ApiError> {
    reader.directory(search_text(&query)?).map(Json)
}

pub async fn call_history(
    reader: Reader,
    Query(query): Query<HistoryQuery>,
) -> Result<Json<api::DeskHistory>, ApiError> {
    reader.check_rate_limit()?;
    let before = query.before.unwrap_or(u64::MAX);
    reader.blocking(move |reader| reader.call_history(before)).await?.map(Json)
}

pub async fn customer_search(
    reader: Reader,
    Query(query): Query<SearchQuery>,
) -> Result<Json<api::DeskMatches>, ApiError> {
    reader.require_agent()?;
    let text = search_text(&query)?.to_owned();
    // Counts bytes, because a single Chinese character can be a whole surname.
    if text.len() < 2 {
        let next = "enter at least two letters of a name, a phone number or a customer id";
        return Err(ApiError::bad_request("the search text is too short", next));
    }
    let (found, is_truncated) = reader.search_customers(text).await?;
    let more = is_truncated || found.len() > limits::DESK_MATCHES;
    let found = found.iter().take(limits::DESK_MATCHES);
    let customers: Vec<api::DeskMatch> = found.map(summary).collect();
    let ids: Vec<&str> = customers.iter().map(|desk_match| desk_match.id.as_str()).collect();
    reader.audit_results(&ids).await?;
    Ok(Json(api::DeskMatches { customers, more }))
}

fn summary(customer: &Customer) -> api::DeskMatch {
    let profile = &customer.profile;
    api::DeskMatch {
        id: profile.id.as_str().into(),
        name: profile.name.clone(),
        tier: customer.tier().map(str::to_owned),
        numbers: profile.numbers.iter().map(ToString::to_string).collect(),
    }
}
