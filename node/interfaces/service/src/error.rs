//! Error responses, as `{"error":{"code","what","where","next"}}`.

mod malformed;

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::JsonRejection;
use axum::extract::{FromRequest, OriginalUri, Request};
use axum::http::{HeaderValue, Method, StatusCode, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde::de::DeserializeOwned;
use strowger_analytics::ReportingDbError;
use strowger_model::command::Rejection;
use strowger_model::crm::case::appointment::AppointmentError;
use strowger_model::outbound::list::ListError;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::nearest;
use strowger_site::range;
use tokio::task::JoinError;

use crate::commit::internal_error;
use crate::limits;
use crate::security::principal::unauthorized;

/// An error response. Its status follows from the code.
#[derive(Debug)]
pub struct ApiError(pub OperatorError);

impl From<OperatorError> for ApiError {
    fn from(error: OperatorError) -> Self {
        Self(error)
    }
}

impl From<ReportingDbError> for ApiError {
    fn from(error: ReportingDbError) -> Self {
        Self(error.into())
    }
}

impl From<JoinError> for ApiError {
    fn from(error: JoinError) -> Self {
        Self(internal_error(&error))
    }
}

impl ApiError {
    pub fn new(code: &'static str, what: impl Into<String>, next: impl Into<String>) -> Self {
        Self(OperatorError::new(code, what, next))
    }

    pub fn not_found(what: impl std::fmt::Display) -> Self {
        let next = "check the name or id against the list, or try another node";
        Self::new(code::NOT_FOUND, format!("no such {what}"), next)
    }

    /// A not-found error that suggests the nearest known name, or else lists the first few.
    pub fn unknown_name<'k>(kind: &str, name: &str, known: impl Iterator<Item = &'k str> + Clone) -> Self {
        let next = match nearest(name, known.clone()) {
            Some(suggestion) => format!("did you mean {suggestion}?"),
            None => match range::summarize(known) {
                Some(available) => format!("available: {available}"),
                None => "none exist".to_owned(),
            },
        };
        Self::new(code::NOT_FOUND, format!("no such {kind} {name}"), next)
    }

    pub fn bad_request(what: impl Into<String>, next: &str) -> Self {
        Self::new(code::BAD_REQUEST, what, next)
    }

    pub fn invalid_choice(what: String, choices: &[&str]) -> Self {
        Self::bad_request(what, &format!("use one of {}", choices.join(", ")))
    }

    pub fn from_rejection(rejection: &Rejection) -> Self {
        let mut error = Self::from_rejection_verbatim(rejection);
        error.0.what = strowger_api::reword(&error.0.what);
        error
    }

    fn from_rejection_verbatim(rejection: &Rejection) -> Self {
        let (code, next) = match rejection {
            Rejection::NotFound(what) => return Self::not_found(what),
            Rejection::Stale => {
                let what = "conflict with a concurrent change";
                return Self::new(code::REFUSED, what, "check the current state and try again");
            }
            Rejection::Unauthorized => return unauthorized("the token has expired or was revoked"),
            Rejection::CallControl(error) => {
                return Self::new(code::REFUSED, error.to_string(), "see docs/reference/api/call.md");
            }
            Rejection::List(error) => {
                let next = match error {
                    ListError::NothingToUndo(_) => "an import can be undone within 30 days",
                    ListError::Undoing(_) => "try again in a moment",
                    ListError::Expired(_) => "extend it with `strowger lead-list set --expires`, or use another list",
                    ListError::Busy(_) => "wait until `strowger lead-list show` reports no operation in progress",
                    ListError::TooManyLists => "delete a list, or import into an existing one",
                    ListError::TooManyColumns => "ignore columns with --map COLUMN=-, or use another list",
                };
                return Self::new(code::REFUSED, error.to_string(), next);
            }
            Rejection::NoTaskDue(_) => {
                (code::NO_TASK_DUE, "`strowger campaign list` shows the remaining tasks and when they are due")
            }
            Rejection::Appointment(AppointmentError::SlotFull | AppointmentError::SlotStarted) => {
                (code::SLOT_UNAVAILABLE, "choose another slot")
            }
            Rejection::FieldsMissing(_) => {
                (code::FIELDS_MISSING, "fill them in, or give a skip reason (`strowger agent skip-fields`)")
            }
            Rejection::DialHeld(_) => (code::REFUSED, "try again shortly; the task stays on the call list"),
            Rejection::CallersWaiting(_) => {
                (code::CALLERS_WAITING, "end wrap-up to take the next inbound call; the task stays on the call list")
            }
            _ => (code::REFUSED, remedy(&strowger_api::reword(&rejection.to_string()))),
        };
        Self::new(code, rejection.to_string(), next)
    }

    pub fn no_quorum() -> Self {
        let what = "no quorum: changes are rejected";
        Self::new(code::NO_QUORUM, what, "start the nodes that are down and try again")
    }

    /// The request needs a feature level that is not active yet.
    pub fn upgrade_pending(what: &str) -> Self {
        Self::new(code::REFUSED, what, "finish upgrading all nodes")
    }

    fn status(&self) -> StatusCode {
        match &*self.0.code {
            code::LOGIN_THROTTLED | code::API_QUOTA | code::CHAT_RATE_LIMIT => StatusCode::TOO_MANY_REQUESTS,
            code::SSO_FAILED => StatusCode::BAD_GATEWAY,
            code::UNAUTHORIZED | code::LOGIN_FAILED | code::TOTP_REQUIRED => StatusCode::UNAUTHORIZED,
            code::FORBIDDEN
            | code::CROSS_SITE
            | code::SSO_UNLINKED
            | code::SSO_STALE_SESSION
            | code::USER_DISABLED
            | code::CHAT_NOT_ENABLED => StatusCode::FORBIDDEN,
            code::NOT_FOUND | code::INVITATION_INVALID => StatusCode::NOT_FOUND,
            code::BAD_REQUEST | code::WEAK_PASSWORD => StatusCode::BAD_REQUEST,
            code::REFUSED
            | code::SLOT_UNAVAILABLE
            | code::FIELDS_MISSING
            | code::NO_TASK_DUE
            | code::CALLERS_WAITING
            | code::ERASURE_BLOCKED => StatusCode::CONFLICT,
            code::NO_QUORUM
            | code::UNAVAILABLE
            | code::REPORTING_FAILED
            | code::REPORTING_INCOMPLETE
            | code::BLOB_MAJORITY
            | code::ATTACHMENT_NOT_STORED
            | code::ATTACHMENTS_PENDING
            | code::BUSY
            | code::DISK_FULL
            | code::ARCHIVE => StatusCode::SERVICE_UNAVAILABLE,
            code::USER_CHANGED | code::LAST_ADMIN => StatusCode::CONFLICT,
            code::IDEMPOTENCY_KEY_REUSED => StatusCode::UNPROCESSABLE_ENTITY,
            code::ATTACHMENT_LOST | code::IDEMPOTENT_RESPONSE_GONE | code::RESYNC => StatusCode::GONE,
            code::CHAT_IMAGE => StatusCode::BAD_REQUEST,
            code::MESSAGE_LIMIT => StatusCode::PAYLOAD_TOO_LARGE,
            code::SITE_ADDRESS => StatusCode::UNPROCESSABLE_ENTITY,
            code::SHORT_HISTORY | code::NAME_HAS_DATA => StatusCode::CONFLICT,
            code::INVALID_SHIFT | code::CASE_ACTION_LOOP | code::SCRIPT_PINNED => StatusCode::UNPROCESSABLE_ENTITY,
            code::QUERY_INVALID | code::UNKNOWN_INPUT => StatusCode::BAD_REQUEST,
            code::QUERY_LIMIT => StatusCode::UNPROCESSABLE_ENTITY,
            code::QUERY_UNAVAILABLE => StatusCode::SERVICE_UNAVAILABLE,
            code::FAX_DOCUMENT => StatusCode::UNPROCESSABLE_ENTITY,
            code::CA_ROTATION | code::FAX_UNAVAILABLE => StatusCode::CONFLICT,
            code::OUTCOME_UNKNOWN => StatusCode::GATEWAY_TIMEOUT,
            site if site.starts_with("SW02") => StatusCode::UNPROCESSABLE_ENTITY,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let status = self.status();
        let mut response = (status, Json(self.0.to_body())).into_response();
        let headers = response.headers_mut();
        if status == StatusCode::SERVICE_UNAVAILABLE || self.0.code == code::API_QUOTA {
            headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        }
        if self.0.code == code::LOGIN_THROTTLED {
            headers.insert(header::RETRY_AFTER, HeaderValue::from_static("120"));
        }
        if let Ok(link) = HeaderValue::try_from(format!("</docs/errors/{}.html>; rel=\"help\"", self.0.code)) {
            headers.append(header::LINK, link);
        }
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}

/// What to do about a rejection that the state machine reports only as text.
fn remedy(reason: &str) -> &'static str {
    const REMEDIES: [(&[&str], &str); 7] = [
        (&["already exists", "duplicate "], "choose another name, or change the existing one"),
        (&["no phone is registered"], "register a phone there; `strowger registration list` shows the registered ones"),
        (&["not signed in", "signed out"], "sign the agent in with `strowger agent sign-in`"),
        (&["version conflict"], "load the current version and repeat the change"),
        (&["barred", "no outbound route", "no matching extension"], "`strowger route test FROM TO` shows the rule"),
        (&["too many", "too long", "the maximum is", "limit of"], "stay within the limit, or remove what is unused"),
        (&["call_"], "`strowger call show` shows the call's state and parties"),
    ];
    let found = REMEDIES.iter().find(|(phrases, _)| phrases.iter().any(|phrase| reason.contains(phrase)));
    found.map_or("nothing was changed; try again when that no longer applies", |(_, remedy)| remedy)
}

/// A JSON body. If it is malformed, the response has our own error format.
pub struct Body<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for Body<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        let media_type = request.headers().get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let essence = media_type.unwrap_or_default().split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        if !essence.strip_prefix("application/").is_some_and(|kind| kind == "json" || kind.ends_with("+json")) {
            let next = "send it with Content-Type: application/json";
            return Err(ApiError::bad_request("the body is not declared as JSON", next));
        }
        let json =
            Bytes::from_request(request, state).await.map_err(|error| malformed::rejection(&error.body_text()))?;
        parse_body(&json).map(Self)
    }
}

/// Parses a JSON request body.
pub fn parse_body<T: DeserializeOwned>(json: &[u8]) -> Result<T, ApiError> {
    let parse = |json: &[u8]| Json::<T>::from_bytes(json).map(|Json(value)| value);
    parse(json).map_err(|rejection| match rejection {
        JsonRejection::JsonDataError(_) => {
            malformed::body(&rejection.body_text(), json, &|json| Some(parse(json).err()?.body_text()))
        }
        _ => malformed::rejection(&rejection.body_text()),
    })
}

pub async fn enforce_timeout(request: Request, next: Next) -> Response {
    match tokio::time::timeout(limits::REQUEST_TIMEOUT, next.run(request)).await {
        Ok(response) => response,
        Err(_) => {
            let what = "the request timed out; the change may have been applied";
            let error = OperatorError::new(code::OUTCOME_UNKNOWN, what, "check the current state");
            ApiError(error).into_response()
        }
    }
}

/// Converts axum's plain-text rejections of a query, path or WebSocket upgrade to the API's JSON error format.
pub async fn rejection_to_json(response: Response) -> Response {
    let status = response.status();
    let media_type = response.headers().get(header::CONTENT_TYPE);
    let is_text = media_type.is_some_and(|value| value.as_bytes().starts_with(b"text/plain"));
    if !status.is_client_error() || !is_text {
        return response;
    }
    let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap_or_default();
    let error = malformed::rejection(&String::from_utf8_lossy(&body));
    (status, error).into_response()
}

pub async fn no_such_path(uri: Uri) -> ApiError {
    ApiError::not_found(format!("path {}", uri.path()))
}

pub async fn no_such_method(method: Method, OriginalUri(uri): OriginalUri) -> Response {
    let what = format!("method {method} is not allowed on {}", uri.path());
    let error = ApiError::bad_request(what, "see /v1/openapi.json");
    let mut response = error.into_response();
    *response.status_mut() = StatusCode::METHOD_NOT_ALLOWED;
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejections_name_a_remedy() {
        for (reason, expected) in [
            ("user sue already exists", "another name"),
            ("phone 001122334455 is there already", "another name"),
            ("no phone is registered at extension 1001", "registration list"),
            ("there is no talk in call_1 to record now", "call show"),
        ] {
            let next = ApiError::from_rejection(&Rejection::Conflict(reason.to_owned())).0.next;
            assert!(next.contains(expected), "{reason}: {next}");
        }
    }
}
