//! The callback routes of SMS gateways. They authenticate with the account's password instead of a bearer token.

use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Path};
use axum::http::{HeaderMap, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use strowger_background::channels::sms::callback::Callback;
use strowger_model::site::SmsProtocol;
use strowger_service::error::{self, ApiError};
use strowger_service::reader::{ApiState, Bypass};

/// Large enough for a percent-encoded text of 5,000 Chinese characters.
const BODY_BYTES: usize = 64 << 10;

pub(crate) fn public_routes() -> Router<ApiState> {
    Router::new()
        .route("/sms/{account}/inbound", get(callback).post(callback))
        .route("/sms/{account}/receipt", get(callback).post(callback))
        .layer(DefaultBodyLimit::max(BODY_BYTES))
        .layer(axum::middleware::from_fn(error::enforce_timeout))
        .layer(axum::middleware::map_response(error::rejection_to_json))
}

async fn callback(
    Bypass(context): Bypass,
    Path(account): Path<String>,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, ApiError> {
    let callback = Callback {
        account: &account,
        is_receipt: uri.path().ends_with("/receipt"),
        target: uri.path_and_query().map_or("", |target| target.as_str()),
        signature: headers.get("x-twilio-signature").map(|value| value.as_bytes()).unwrap_or_default(),
        body: &body,
    };
    // A gateway would forward any response text to the customer.
    if callback.handle(&context).await? == SmsProtocol::Twilio {
        return Ok(([(header::CONTENT_TYPE, "text/xml")], "<Response/>").into_response());
    }
    Ok("".into_response())
}
