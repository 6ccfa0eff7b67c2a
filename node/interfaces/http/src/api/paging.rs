//! Gives every list the same paging: the parameters `cursor` and `limit`, and a `Link` header to the next page.
//!
//! A stored list has a cursor of its own, under a name that stays valid. Any other list is paged by position.

use axum::body::{Body, to_bytes};
use axum::extract::{MatchedPath, OriginalUri, Query, Request};
use axum::http::{HeaderValue, Method, StatusCode, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde_json::Value;
use serde_json::value::RawValue;
use strowger_api::ops::{self, Content, Operation, percent_encode};
use strowger_service::commit::internal_error;
use strowger_service::error::ApiError;

use self::Cursor::{Field, LastItem, Position};
use crate::limits::PAGE_MAX;

/// Where a response has the cursor of the next page.
#[derive(Clone, Copy)]
enum Cursor {
    Field(&'static str),
    /// In these fields of the array's last item, joined by a full stop.
    LastItem(&'static [&'static str]),
    /// Nowhere: it is the number of items so far.
    Position,
}

/// Each stored list's own parameters for the cursor and the page size, and where its next cursor is.
const STORED: &[(&Operation, &str, &str, Cursor)] = &[
    (ops::agent_history::OPERATION, "before", "", Field("cursor")),
    (ops::appointment_list::OPERATION, "after", "limit", Field("next")),
    (ops::audit::OPERATION, "before", "last", LastItem(&["cursor"])),
    (ops::audit_export::OPERATION, "after", "limit", LastItem(&["cursor"])),
    (ops::campaign_preview::OPERATION, "after", "limit", Field("next")),
    (ops::case_list::OPERATION, "after", "limit", Field("next")),
    (ops::cdr_list::OPERATION, "after", "limit", LastItem(&["cursor"])),
    (ops::cdr_page::OPERATION, "after", "limit", Field("next")),
    (ops::change_list::OPERATION, "cursor", "limit", Field("next")),
    (ops::customer_list::OPERATION, "after", "limit", LastItem(&["id"])),
    (ops::dnc_list::OPERATION, "after", "limit", LastItem(&["number"])),
    (ops::faq_list::OPERATION, "skip", "limit", Position),
    (ops::fax_list::OPERATION, "after", "limit", LastItem(&["id"])),
    (ops::history_search::OPERATION, "before", "last", Field("cursor")),
    (ops::import_list::OPERATION, "after", "limit", LastItem(&["id"])),
    (ops::import_rejects::OPERATION, "after", "limit", LastItem(&["line"])),
    (ops::import_skipped::OPERATION, "after", "limit", LastItem(&["cursor"])),
    (ops::interaction_list::OPERATION, "before", "limit", LastItem(&["id"])),
    (ops::interaction_problems::OPERATION, "after", "limit", LastItem(&["interaction", "seq"])),
    (ops::interaction_transcript::OPERATION, "after", "limit", LastItem(&["seq"])),
    (ops::list_export::OPERATION, "after", "limit", Field("next")),
    (ops::record_list::OPERATION, "after", "limit", LastItem(&["id"])),
    (ops::recording_list::OPERATION, "before", "last", LastItem(&["cursor"])),
    (ops::review_list::OPERATION, "after", "limit", LastItem(&["id"])),
    (ops::segment_preview::OPERATION, "after", "", Field("cursor")),
    (ops::site_history::OPERATION, "before", "limit", LastItem(&["version"])),
    (ops::task_list::OPERATION, "after", "limit", Field("next")),
    (ops::transcript_search::OPERATION, "before", "last", Field("cursor")),
];

type Parameters = Vec<(String, String)>;

#[derive(Clone, Copy)]
pub(super) struct Paging {
    /// The handler's parameters; empty if it lacks one.
    cursor: &'static str,
    size: &'static str,
    next: Cursor,
}

impl Paging {
    pub(super) fn of(operation: &Operation) -> Option<Self> {
        if operation.method != "GET" {
            return None;
        }
        if let Some(&(_, cursor, size, next)) = STORED.iter().find(|(stored, ..)| stored.path == operation.path) {
            return Some(Self { cursor, size, next });
        }
        matches!(operation.response, Content::List(_)).then(|| {
            let has_limit = operation.query.iter().flat_map(|query| query()).any(|parameter| parameter.name == "limit");
            Self { cursor: "", size: if has_limit { "limit" } else { "" }, next: Position }
        })
    }

    pub(super) fn takes_limit(self) -> bool {
        self.cursor.is_empty() || !self.size.is_empty()
    }

    /// Some parameters change the order of a list, or rank it so that its cursor does not apply.
    fn for_request(path: &str, query: &Parameters) -> Option<Self> {
        let paging = Self::of(ops::all().find(|operation| operation.method == "GET" && operation.path == path)?)?;
        let has = |name| value(query, name).is_some_and(|value| value != "false");
        Some(match path {
            _ if path.starts_with(ops::cdr_list::OPERATION.path) && has("last") => {
                Self { cursor: "before", size: "last", ..paging }
            }
            _ if path == ops::faq_list::OPERATION.path && has("q") || has("loose") => {
                Self { cursor: "", next: Position, ..paging }
            }
            _ => paging,
        })
    }
}

fn value<'q>(query: &'q Parameters, name: &str) -> Option<&'q str> {
    query.iter().find(|(key, value)| key == name && !value.is_empty()).map(|(_, value)| value.as_str())
}

fn number(query: &Parameters, name: &str) -> Result<Option<usize>, ApiError> {
    value(query, name).map(str::parse).transpose().map_err(|_| {
        let error =
            ApiError::bad_request(format!("invalid `{name}`"), "follow the `Link` header, or use a whole number");
        ApiError(error.0.at(format!("query.{name}")))
    })
}

fn set(query: &mut Parameters, name: &str, value: impl ToString) {
    query.retain(|(key, _)| key != name);
    query.extend((!name.is_empty()).then(|| (name.to_owned(), value.to_string())));
}

fn url(path: &str, query: &Parameters) -> String {
    let pairs = query.iter().map(|(name, value)| format!("{}={}", percent_encode(name), percent_encode(value)));
    format!("{path}?{}", Vec::from_iter(pairs).join("&"))
}

/// Middleware. It wraps the masking of responses, so that a link reveals nothing that its response hides.
pub(super) async fn serve(mut request: Request, next: Next) -> Result<Response, ApiError> {
    let mut query = Query::<Parameters>::try_from_uri(request.uri()).map(|query| query.0).unwrap_or_default();
    let route = request.extensions().get::<MatchedPath>().filter(|_| request.method() == Method::GET);
    let Some(paging) = route.and_then(|route| Paging::for_request(route.as_str(), &query)) else {
        return Ok(next.run(request).await);
    };
    let is_sliced = paging.cursor.is_empty();
    let size_name = if is_sliced || value(&query, "limit").is_some() && value(&query, paging.size).is_none() {
        "limit"
    } else {
        paging.size
    };
    let (size, cursor) = (number(&query, size_name)?, value(&query, "cursor").map(str::to_owned));
    let is_whole = is_sliced && paging.size.is_empty() && size.is_none() && cursor.is_none();
    // A longer list of CDRs is streamed.
    if is_whole || cursor.is_none() && !is_sliced && size_name == paging.size && size > Some(PAGE_MAX) {
        return Ok(next.run(request).await);
    }
    let start = match paging.next {
        Position => number(&query, "cursor")?.or(number(&query, paging.cursor)?).unwrap_or(0),
        Field(_) | LastItem(_) => 0,
    };
    let mut own = query.clone();
    own.retain(|(name, _)| name != "cursor" && (name != "limit" || !paging.takes_limit()));
    if let Some(cursor) = &cursor {
        set(&mut own, paging.cursor, cursor);
    }
    if let Some(size) = size {
        set(&mut own, paging.size, if is_sliced { size.saturating_add(start) } else { size });
    }
    let original = request.extensions().get::<OriginalUri>().map_or(request.uri(), |uri| &uri.0).path().to_owned();
    *request.uri_mut() = url(request.uri().path(), &own).parse::<Uri>().map_err(|error| internal_error(&error))?;

    let (mut parts, body) = next.run(request).await.into_parts();
    let is_json = parts.headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/json");
    if parts.status != StatusCode::OK || !is_json {
        return Ok(Response::from_parts(parts, body));
    }
    let mut body = to_bytes(body, usize::MAX).await.map_err(|error| internal_error(&error))?;
    let items: Vec<&RawValue> = serde_json::from_slice(&body).unwrap_or_default();
    let next_cursor = match paging.next {
        Field(name) => text_of(&body, &[name]).filter(|next| Some(next) != cursor.as_ref()),
        LastItem(names) => items.last().and_then(|item| text_of(item.get().as_bytes(), names)),
        Position if is_sliced => {
            let page = Vec::from_iter(items.iter().skip(start).take(size.unwrap_or(usize::MAX)));
            let (count, end) = (page.len(), start + page.len());
            let may_have_more = count > 0 && (end < items.len() || !paging.size.is_empty());
            set(&mut query, "limit", size.unwrap_or(count));
            body = serde_json::to_vec(&page).map_err(|error| internal_error(&error))?.into();
            parts.headers.remove(header::CONTENT_LENGTH);
            may_have_more.then(|| end.to_string())
        }
        Position => (!items.is_empty()).then(|| (start + items.len()).to_string()),
    };
    if let Some(cursor) = next_cursor {
        query.retain(|(name, _)| name != paging.cursor);
        set(&mut query, "cursor", cursor);
        let link = HeaderValue::try_from(format!("<{}>; rel=\"next\"", url(&original, &query)));
        parts.headers.append(header::LINK, link.map_err(|error| internal_error(&error))?);
    }
    Ok((parts, Body::from(body)).into_response())
}

fn text_of(object: &[u8], names: &[&str]) -> Option<String> {
    let object: Value = serde_json::from_slice(object).ok()?;
    let texts = names.iter().map(|name| match &object[name] {
        Value::String(text) => Some(text.clone()),
        other => other.as_u64().map(|number| number.to_string()),
    });
    Some(texts.collect::<Option<Vec<_>>>()?.join("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_cursor_parameter_is_declared() {
        let not_lists = [ops::interaction_inbox::OPERATION.path, ops::customer_show::OPERATION.path];
        for operation in
            ops::all().filter(|operation| operation.method == "GET" && !not_lists.contains(&operation.path))
        {
            let names =
                Vec::from_iter(operation.query.iter().flat_map(|query| query()).map(|parameter| parameter.name));
            let has = |name: &str| names.iter().any(|own| own == name);
            let paging = Paging::of(operation).unwrap_or(Paging { cursor: "", size: "", next: Position });
            let has_cursor = ["after", "before", "skip", "cursor"].into_iter().any(has);
            assert_eq!(has(paging.cursor), has_cursor, "add {} to STORED", operation.path);
            assert!(paging.size.is_empty() || has(paging.size), "{}", operation.path);
        }
    }
}
