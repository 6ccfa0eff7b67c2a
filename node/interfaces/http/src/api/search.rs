//! Full-text search over calls, notes, conversations, cases and transcripts.

use axum::Json;
use axum::extract::Query;
use strowger_analytics::statistics::StatsGrouping;
use strowger_api::ops::FullTextQuery;
use strowger_api::{SearchKind, SearchPage};
use strowger_service::crm::customers::{non_blank, page_limit};
use strowger_service::error::ApiError;
use strowger_service::reader::{Reader, SearchCursor, SearchRequest};
use strowger_service::recording::links::author_key;
use strowger_service::search::terms::SearchTerm;
use tokio::sync::Semaphore;

use super::call::cdrs::parse_range;
use crate::limits::SEARCH_WORDS_MAX;

routes! {
    history_search => search,
}

pub(super) const QUERY_BYTES: usize = 256;
/// Serialises searches, so that scans use at most one core.
pub(super) static SEARCH_PERMIT: Semaphore = Semaphore::const_new(1);

pub async fn search(reader: Reader, Query(query): Query<FullTextQuery>) -> Result<Json<SearchPage>, ApiError> {
    let reader = reader.with_queue_history();
    let request = validate(&reader, query).await?;
    if request.kinds.contains(&SearchKind::Transcript) && reader.may_search(SearchKind::Transcript) {
        reader.audit_once(format!("{} search", author_key(reader.author))).await?;
    }
    let permit = SEARCH_PERMIT.acquire().await;
    let page = reader.blocking(move |reader| {
        let _permit = permit;
        reader.search(request)
    });
    let page = page.await??;
    let ids: Vec<&str> =
        page.hits.iter().filter(|hit| hit.kind == SearchKind::Conversation).map(|hit| hit.id.as_str()).collect();
    reader.audit_history(&ids).await?;
    Ok(Json(page))
}

async fn validate(reader: &Reader, query: FullTextQuery) -> Result<SearchRequest, ApiError> {
    if query.q.len() > QUERY_BYTES {
        return Err(ApiError::bad_request(
            format!("the search text exceeds {QUERY_BYTES} bytes"),
            "shorten the search text",
        ));
    }
    let terms = SearchTerm::parse(&query.q, &reader.site()?, &reader.mask);
    if !(1..=SEARCH_WORDS_MAX).contains(&terms.len()) {
        let what = format!("the search text has {} words or phrases", terms.len());
        return Err(ApiError::bad_request(what, &format!("use 1 to {SEARCH_WORDS_MAX}; punctuation is ignored")));
    }
    let period = parse_range(query.from.as_deref(), query.to.as_deref(), &reader.zone())?;
    if period.is_empty() {
        return Err(ApiError::bad_request(
            "`to` is not after `from`",
            "`to` is exclusive: to search a single day, set it to the following day",
        ));
    }
    let cursor = non_blank(query.before).map_or(Ok(SearchCursor::START), |text| {
        SearchCursor::parse(&text).ok_or_else(|| {
            ApiError::bad_request(format!("invalid cursor {text:?}"), "use the `cursor` of the previous page")
        })
    });
    Ok(SearchRequest {
        terms,
        kinds: parse_kinds(reader, non_blank(query.kind))?,
        queue: reader.resolve_filter(StatsGrouping::Queue, query.queue.as_deref())?,
        agent: reader.resolve_filter(StatsGrouping::Agent, query.agent.as_deref())?,
        customer: reader.resolve_customer_filter(query.customer.as_deref()).await?,
        period,
        cursor: cursor?,
        limit: page_limit(query.last).max(1),
    })
}

fn parse_kinds(reader: &Reader, list: Option<String>) -> Result<Vec<SearchKind>, ApiError> {
    let Some(list) = list else {
        return Ok(SearchKind::ALL.map(|(kind, _)| kind).into());
    };
    let parse = |item: &str| match SearchKind::ALL.into_iter().find(|(_, name)| *name == item.trim()) {
        Some((kind, _)) if reader.may_search(kind) => Ok(kind),
        Some((_, name)) => Err(reader.forbid(&format!("has no access to the text of {name}s"))),
        None => {
            let names = SearchKind::ALL.map(|(_, name)| name).join(", ");
            Err(ApiError::bad_request(format!("invalid kind {item:?}"), &format!("use {names}")))
        }
    };
    list.split(',').map(parse).collect()
}
