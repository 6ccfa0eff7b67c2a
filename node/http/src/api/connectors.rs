//! The inbound routes of the connector API. A bridge authenticates with its account's secret, which grants nothing else.

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, FromRequest, Path, Request, State};
use axum::http::{StatusCode, header};
use axum::routing::post;
use axum::{Json, Router, middleware};
use serde::de::DeserializeOwned;
use strowger_channels::connector::secret;
use strowger_channels::limits::{CONCURRENT_REQUESTS, REQUEST_BYTES};
use strowger_channels::messenger::{NewMessage, Receipt};
use strowger_core::conversation::Medium;
use strowger_core::ids::AccountId;
use strowger_platform::fault::{Fault, code};
use strowger_platform::secrets::{is_secret, secret_hash};
use strowger_service::NodeContext;
use strowger_service::error::{self, Refused};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::listen::Proven;

static REQUESTS: Semaphore = Semaphore::const_new(CONCURRENT_REQUESTS);

pub(super) fn public_routes() -> Router<Arc<NodeContext>> {
    Router::new()
        .route("/connectors/{name}/messages", post(message))
        .route("/connectors/{name}/receipts", post(receipt))
        .layer(DefaultBodyLimit::max(REQUEST_BYTES))
        .layer(middleware::from_fn(error::timed))
}

async fn message(
    State(context): State<Arc<NodeContext>>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Json<serde_json::Value>, Refused> {
    let (account, _permit) = admit(&context, &name, &request)?;
    let message: NewMessage = body(request).await?;
    message.store(&context, account).await.map(Json)
}

async fn receipt(
    State(context): State<Arc<NodeContext>>,
    Path(name): Path<String>,
    request: Request,
) -> Result<StatusCode, Refused> {
    let (account, _permit) = admit(&context, &name, &request)?;
    let receipt: Receipt = body(request).await?;
    receipt.store(&context, &account).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Authenticates a request before its body is read.
fn admit(
    context: &NodeContext,
    name: &str,
    request: &Request,
) -> Result<(AccountId, SemaphorePermit<'static>), Fault> {
    let account = AccountId::new(Medium::Connector, name);
    let site = context
        .state
        .read()
        .sites
        .values()
        .next()
        .map(|row| row.site.clone());
    let expected = site.and_then(|site| secret(context, &site, &account).ok());
    let presented = request
        .headers()
        .get(header::AUTHORIZATION)
        .and_then(|value| value.to_str().ok()?.split_once(' '));
    let is_valid = presented
        .zip(expected)
        .is_some_and(|((scheme, token), expected)| {
            scheme.eq_ignore_ascii_case("bearer")
                && is_secret(token.trim(), &secret_hash(&expected))
        });
    if !is_valid {
        let next = "send the content of the connector's `secret_file` as a bearer token";
        return Err(Fault::new(
            code::UNAUTHORIZED,
            "unknown connector or wrong secret",
            next,
        ));
    }
    if let Some(connection) = request.extensions().get::<Proven>() {
        connection.prove(1);
    }
    let permit = REQUESTS.try_acquire().map_err(|_| {
        let what = format!("more than {CONCURRENT_REQUESTS} concurrent connector requests");
        Fault::new(code::BUSY, what, "retry with the same `id`")
    })?;
    Ok((account, permit))
}

async fn body<T: DeserializeOwned>(request: Request) -> Result<T, Refused> {
    match Json::<T>::from_request(request, &()).await {
        Ok(Json(value)) => Ok(value),
        Err(rejection) if rejection.status() == StatusCode::PAYLOAD_TOO_LARGE => {
            let what = format!("the request exceeds the limit of {REQUEST_BYTES} bytes");
            Err(Fault::new(code::MESSAGE_LIMIT, what, "send a smaller message").into())
        }
        Err(rejection) => Err(Refused::bad_request(
            rejection.body_text(),
            "see docs/integrators/connector-api.md",
        )),
    }
}
