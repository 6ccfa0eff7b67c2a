//! The stored form of an HTTP response.

use axum::Json;
use axum::body::Body;
use axum::http::response::Parts;
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use strowger_model::command::{Reply, TaskReply};
use strowger_model::operations::idempotency::IdempotencyRow;
use strowger_platform::masking::MaskExempt;
use strowger_platform::operator_error::code;

use crate::error::ApiError;

#[derive(Serialize, Deserialize)]
pub(super) struct StoredResponse {
    status: u16,
    headers: Vec<(String, String)>,
    is_mask_exempt: bool,
    body: String,
}

impl StoredResponse {
    pub(super) fn new(head: &Parts, body: &[u8]) -> Option<Self> {
        let headers = head.headers.iter().filter(|(name, _)| **name != header::SET_COOKIE);
        Some(Self {
            status: head.status.as_u16(),
            headers: headers
                .filter_map(|(name, value)| Some((name.to_string(), value.to_str().ok()?.to_owned())))
                .collect(),
            is_mask_exempt: head.extensions.get::<MaskExempt>().is_some(),
            body: std::str::from_utf8(body).ok()?.to_owned(),
        })
    }
}

impl IntoResponse for StoredResponse {
    fn into_response(self) -> Response {
        let mut response = Response::new(Body::from(self.body));
        *response.status_mut() = StatusCode::from_u16(self.status).unwrap_or_default();
        for (name, value) in self.headers {
            if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
                response.headers_mut().append(name, value);
            }
        }
        if self.is_mask_exempt {
            response.extensions_mut().insert(MaskExempt);
        }
        response
    }
}

/// Builds the response from a checkpointed body. Its headers and extensions come from `rerun`, so that the route's
/// caching and masking rules still apply.
pub(super) fn from_checkpoint(mut body: Value, row: &IdempotencyRow, rerun: Response) -> Response {
    if let Some(fields) = body.as_object_mut()
        && let Some(Reply::Call { call, .. } | Reply::Task(TaskReply::Started { call, .. })) =
            row.steps.last().and_then(|step| step.reply.as_ref())
    {
        fields.insert("call".to_owned(), json!(call.to_string()));
    }
    let (mut head, _) = rerun.into_parts();
    head.headers.remove(header::CONTENT_LENGTH);
    (head.headers, head.extensions, Json(body)).into_response()
}

/// The error for a request that has run, but whose response cannot be reproduced.
pub(super) fn response_gone_error(row: &IdempotencyRow) -> ApiError {
    let outcome = match row.status {
        Some(status @ 400..) => format!("failed with HTTP {status}"),
        _ => "was applied".to_owned(),
    };
    ApiError::new(
        code::IDEMPOTENT_RESPONSE_GONE,
        format!("the request with this Idempotency-Key {outcome}, but its response is no longer available"),
        "read the current state; a new key would run the request again",
    )
}

pub(super) fn mark_replayed(mut response: Response) -> Response {
    response.headers_mut().insert(strowger_api::IDEMPOTENT_REPLAYED_HEADER, HeaderValue::from_static("true"));
    response
}
