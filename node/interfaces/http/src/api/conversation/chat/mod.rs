//! Web chat for anonymous visitors: the widget, a hosted page, the WebSocket, and file transfers.
//!
//! A visitor is identified only by a random secret, whose hash is the conversation's address. Nothing here reads the
//! CRM, so a claimed name or e-mail address reveals nothing.

mod admission;
mod presence;
mod protocol;
mod socket;
mod visitor;

use axum::body::{Body, Bytes};
use axum::extract::ws::WebSocketUpgrade;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::{DefaultBodyLimit, Query};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router, middleware};
use serde::Deserialize;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_service::error::{self, ApiError};
use strowger_service::reader::{ApiState, Bypass};
use tokio::sync::{Semaphore, SemaphorePermit};

use self::admission::Client;
use self::visitor::Visitor;
use crate::api::listen::ConnectionSlot;
use crate::api::pages;
use crate::limits;

/// The page and the widget, which load without quorum too.
pub(crate) fn static_routes() -> Router<ApiState> {
    Router::new()
        .route("/chat", get(page))
        .route("/chat/widget.js", get(widget))
        .layer(middleware::map_response(error::rejection_to_json))
        .layer(middleware::map_response(cross_origin))
}

pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/chat/socket", get(connect))
        .route("/chat/attachment", post(attachment))
        .layer(DefaultBodyLimit::max(limits::CHAT_FRAME_BYTES))
        .layer(middleware::from_fn(error::enforce_timeout))
        .route("/chat/picture", post(image).options(preflight))
        .layer(middleware::map_response(error::rejection_to_json))
        .layer(middleware::map_response(cross_origin))
}

/// Allows any CORS origin. This is safe because no response depends on cookies, and the widget must be able to read the
/// error when its origin is refused.
async fn cross_origin(mut response: Response) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

async fn widget(Bypass(context): Bypass) -> Response {
    let headers =
        [(header::CONTENT_TYPE, "text/javascript; charset=utf-8"), (header::CACHE_CONTROL, "public, max-age=3600")];
    (headers, crate::api::languages::widget(&context)).into_response()
}

async fn page(Bypass(context): Bypass, _configured: Client, request_headers: HeaderMap) -> Response {
    let policy = pages::content_security_policy(
        &admission::failover_nodes(&context, &request_headers),
        pages::request_port(&request_headers),
        &[],
    );
    let headers =
        [(header::CONTENT_TYPE, "text/html; charset=utf-8"), (header::CONTENT_SECURITY_POLICY, policy.as_str())];
    (headers, include_str!("../../../../../../web/chat/page.html")).into_response()
}

/// Opens the visitor's WebSocket. A request without a WebSocket upgrade only reports whether a connection would be
/// admitted.
async fn connect(
    client: Client,
    Extension(slot): Extension<ConnectionSlot>,
    headers: HeaderMap,
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
) -> Result<Response, ApiError> {
    client.context.require_quorum().await?;
    let permit = client.context.chat.connect(client.address, client.spec()?.chat.connections_per_address)?;
    let Ok(upgrade) = upgrade else {
        return Ok(StatusCode::NO_CONTENT.into_response());
    };
    let nodes = admission::failover_urls(&client.context, &headers);
    let upgrade = upgrade
        // The default buffers would take 128 KiB per visitor.
        .read_buffer_size(4 << 10)
        .write_buffer_size(0)
        .max_frame_size(limits::CHAT_FRAME_BYTES)
        .max_message_size(limits::CHAT_FRAME_BYTES);
    Ok(upgrade.on_upgrade(move |stream| async move {
        // Release the API connection slot: visitors have a separate connection limit, so that they cannot lock agents
        // out.
        slot.release();
        socket::serve(stream, client, nodes).await;
        drop(permit);
    }))
}

#[derive(Deserialize)]
struct ImageQuery {
    id: String,
    #[serde(default)]
    file: String,
}

/// Uploads an image. The visitor's secret is sent as the bearer token.
async fn image(
    client: Client,
    Query(query): Query<ImageQuery>,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, ApiError> {
    client.count_request()?;
    let secret = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.strip_prefix("Bearer "));
    let secret = secret.ok_or_else(|| {
        ApiError::bad_request("the visitor's secret is missing", "send it as `Authorization: Bearer SECRET`")
    })?;
    Visitor::new(client, secret, "")?.send_image(query.id, &query.file, body).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn preflight() -> Response {
    let headers = [(header::ACCESS_CONTROL_ALLOW_HEADERS, "authorization, content-type")];
    (StatusCode::NO_CONTENT, headers).into_response()
}

#[derive(Deserialize)]
struct AttachmentQuery {
    message: String,
    index: usize,
}

static DOWNLOADS: Semaphore = Semaphore::const_new(limits::CHAT_DOWNLOADS);

/// A response body that holds its permit until it has been written.
struct Download {
    bytes: Vec<u8>,
    _permit: SemaphorePermit<'static>,
}

impl AsRef<[u8]> for Download {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Downloads an attachment. The visitor's secret is sent in the request body, because in the URL it would leak into
/// logs.
async fn attachment(
    client: Client,
    Query(query): Query<AttachmentQuery>,
    secret: String,
) -> Result<Response, ApiError> {
    client.count_request()?;
    let _permit = DOWNLOADS
        .try_acquire()
        .map_err(|_| OperatorError::new(code::CHAT_RATE_LIMIT, "too many concurrent downloads", "try again later"))?;
    let bytes = Visitor::new(client, &secret, "")?.attachment(&query.message, query.index).await?;
    let headers = [(header::CONTENT_TYPE, "application/octet-stream"), (header::CONTENT_DISPOSITION, "attachment")];
    Ok((headers, Bytes::from_owner(Download { bytes, _permit })).into_response())
}
