//! The `Idempotency-Key` header: validates it, and buffers the request so that its handler can run again.

use axum::body::{Body, Bytes};
use axum::extract::{MatchedPath, Request};
use axum::middleware::Next;
use axum::response::Response;
use futures_util::StreamExt;
use strowger_api::ops::{Content, Operation};
use strowger_api::{IDEMPOTENCY_KEY_BYTES, IDEMPOTENCY_KEY_HEADER};
use strowger_model::limits::ATTACHMENT_BYTES;
use strowger_model::security::access::Author;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_service::idempotency::{KeyedWrite, RequestKey, lookup};
use strowger_service::security::permissions;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::router::body_limit;
use crate::limits;

/// Resources whose write responses contain no customer data. Stored responses of all other resources are dropped on an
/// erasure.
const NON_PERSONAL_RESOURCES: [&str; 18] = [
    "actors",
    "alarms",
    "bans",
    "ca",
    "calls",
    "certificate",
    "clock",
    "commands",
    "extensions",
    "jobs",
    "loans",
    "nodes",
    "phones",
    "reporting",
    "session",
    "site",
    "tokens",
    "users",
];

/// Limits concurrently buffered file uploads, as their handlers do.
static FILES: Semaphore = Semaphore::const_new(4);

/// Runs `handler` at most once per key. `handler` is an error if access control has rejected the request.
pub async fn serve(
    context: &NodeContext,
    (author, token): (Author, &str),
    request: Request,
    handler: Result<Next, OperatorError>,
) -> Result<Response, ApiError> {
    let keyed = idempotency_key(context, token, &request)?;
    let Some((operation, key)) = keyed else {
        return Ok(handler?.run(request).await);
    };
    // A transfer or deletion can move its object out of the principal's scope, which makes a retry forbidden. The
    // stored response is still replayed in that case.
    if let Err(error) = &handler
        && (error.code != code::FORBIDDEN || lookup(context, key).await?.is_none())
    {
        return Err(ApiError(error.clone()));
    }
    let (limit, _permit) = match (operation.body, operation.class) {
        (Content::File(..), _) => (ATTACHMENT_BYTES, FILES.acquire().await.ok()),
        (_, class) => (body_limit(class), None),
    };
    let (head, body) = request.into_parts();
    let body = timeout(limits::REQUEST_TIMEOUT, buffer(body, limit)).await.ok().flatten();
    let body =
        body.ok_or_else(|| ApiError::bad_request("the request body is incomplete or timed out", "send it again"))?;
    let resource = operation.path.split('/').nth(2).unwrap_or_default();
    let is_personal = !NON_PERSONAL_RESOURCES.contains(&resource);
    let write = KeyedWrite { context, author, key, is_personal, head, body, handler };
    Box::pin(write.respond()).await
}

fn idempotency_key(
    context: &NodeContext,
    token: &str,
    request: &Request,
) -> Result<Option<(&'static Operation, RequestKey)>, ApiError> {
    let mut values = request.headers().get_all(IDEMPOTENCY_KEY_HEADER).iter();
    let (Some(value), Some(path)) = (values.next(), request.extensions().get::<MatchedPath>()) else {
        return Ok(None);
    };
    let operation = permissions::for_request(request.method().as_str(), path.as_str()).next();
    let Some(operation) = operation.filter(|operation| operation.takes_idempotency_key() && context.has_level(3))
    else {
        return Ok(None);
    };
    // Some clients send it as a structured field, in quotes.
    let key = value.to_str().unwrap_or_default().trim_matches('"');
    if !(1..=IDEMPOTENCY_KEY_BYTES).contains(&key.len()) || values.next().is_some() {
        let next = format!("send one key of 1 to {IDEMPOTENCY_KEY_BYTES} ASCII characters, such as a UUID");
        return Err(ApiError::bad_request("invalid Idempotency-Key", &next));
    }
    Ok(Some((operation, RequestKey::new(token, key))))
}

/// Buffers the body, stopping just beyond `limit`, so that the handler rejects an oversized body with its own error.
async fn buffer(body: Body, limit: usize) -> Option<Bytes> {
    let (mut chunks, mut bytes) = (body.into_data_stream(), Vec::new());
    while bytes.len() <= limit
        && let Some(chunk) = chunks.next().await
    {
        bytes.extend_from_slice(&chunk.ok()?);
    }
    Some(bytes.into())
}
