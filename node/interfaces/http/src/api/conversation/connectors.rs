//! The inbound routes of the connector API. An external messaging bridge authenticates with its account's secret, which
//! is valid only for these routes.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use axum::extract::{DefaultBodyLimit, FromRequest, Path, Request};
use axum::http::{StatusCode, header};
use axum::routing::post;
use axum::{Json, Router, middleware};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use strowger_background::channels::connector::secret;
use strowger_background::channels::limits::{CONCURRENT_REQUESTS, REQUEST_BURST, REQUEST_BYTES, REQUESTS_PER_SECOND};
use strowger_background::channels::messenger::{NewMessage, Receipt};
use strowger_model::conversation::Medium;
use strowger_model::ids::AccountId;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::rate_limit::Buckets;
use strowger_platform::secrets::{secret_hash, verify_secret};
use strowger_service::NodeContext;
use strowger_service::error::{self, ApiError};
use strowger_service::reader::{ApiState, Bypass};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::api::listen::ConnectionAuth;

static REQUESTS: Semaphore = Semaphore::const_new(CONCURRENT_REQUESTS);
/// Only authenticated accounts get a bucket, so the site configuration bounds the map's size.
static RATES: LazyLock<Mutex<Buckets<AccountId>>> =
    LazyLock::new(|| Mutex::new(Buckets::new(usize::MAX, Duration::from_secs(1) / REQUESTS_PER_SECOND)));

pub(crate) fn public_routes() -> Router<ApiState> {
    Router::new()
        .route("/connectors/{name}/messages", post(message))
        .route("/connectors/{name}/receipts", post(receipt))
        .layer(DefaultBodyLimit::max(REQUEST_BYTES))
        .layer(middleware::from_fn(error::enforce_timeout))
}

async fn message(
    Bypass(context): Bypass,
    Path(name): Path<String>,
    request: Request,
) -> Result<Json<serde_json::Value>, ApiError> {
    let (account, _permit) = admit(&context, &name, &request)?;
    let message: NewMessage = parse_body(request).await?;
    message.store(&context, account).await.map(Json)
}

async fn receipt(Bypass(context): Bypass, Path(name): Path<String>, request: Request) -> Result<StatusCode, ApiError> {
    let (account, _permit) = admit(&context, &name, &request)?;
    let receipt: Receipt = parse_body(request).await?;
    receipt.store(&context, &account).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Authenticates a request before its body is read.
fn admit(
    context: &NodeContext,
    name: &str,
    request: &Request,
) -> Result<(AccountId, SemaphorePermit<'static>), OperatorError> {
    let account = AccountId::new(Medium::Connector, name);
    let site = context.site().ok();
    let expected = site.and_then(|site| secret(context, &site, &account).ok());
    let presented = request.headers().get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
    let is_valid = presented.zip(expected).is_some_and(|((scheme, token), expected)| {
        scheme.eq_ignore_ascii_case("bearer") && verify_secret(token.trim(), &secret_hash(&expected))
    });
    if !is_valid {
        let next = "send the content of the connector's `secret_file` as a bearer token";
        return Err(OperatorError::new(code::UNAUTHORIZED, "unknown connector or wrong secret", next));
    }
    if let Some(connection) = request.extensions().get::<ConnectionAuth>() {
        connection.mark_authenticated(1);
    }
    count_request(&account, Instant::now())?;
    let permit = REQUESTS.try_acquire().map_err(|_| {
        let what = format!("more than {CONCURRENT_REQUESTS} concurrent connector requests");
        OperatorError::new(code::BUSY, what, "retry with the same `id`")
    })?;
    Ok((account, permit))
}

fn count_request(account: &AccountId, now: Instant) -> Result<(), OperatorError> {
    if RATES.lock().try_acquire(account.clone(), REQUEST_BURST, now) {
        return Ok(());
    }
    let what = format!("{account} exceeded the limit of {REQUESTS_PER_SECOND} requests per second");
    Err(OperatorError::new(code::BUSY, what, "retry with the same `id`"))
}

async fn parse_body<T: DeserializeOwned>(request: Request) -> Result<T, ApiError> {
    match Json::<T>::from_request(request, &()).await {
        Ok(Json(value)) => Ok(value),
        Err(rejection) if rejection.status() == StatusCode::PAYLOAD_TOO_LARGE => {
            let what = format!("the request exceeds the limit of {REQUEST_BYTES} bytes");
            Err(OperatorError::new(code::MESSAGE_LIMIT, what, "send a smaller message").into())
        }
        Err(rejection) => Err(ApiError::bad_request(rejection.body_text(), "see docs/integrators/connector-api.md")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_account_has_its_own_rate_limit() {
        let admitted = |name: &str, now: Instant| {
            let account = AccountId::new(Medium::Connector, name);
            (0..2_000).filter(|_| count_request(&account, now).is_ok()).count()
        };
        let now = Instant::now();
        assert_eq!([admitted("a", now), admitted("b", now)], [1_000; 2]);
        assert_eq!(admitted("a", now + Duration::from_millis(1_005)), 100);
    }
}
