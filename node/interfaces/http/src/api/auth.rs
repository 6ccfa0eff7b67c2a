//! Access control: a request needs a token or session whose role permits the operation. Metrics need no token on
//! loopback, unless the request may come from a browser through DNS rebinding.

use std::net::IpAddr;
use std::sync::Arc;

use axum::RequestExt;
use axum::extract::{ConnectInfo, MatchedPath, RawPathParams, Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use strowger_api::ops;
use strowger_model::limits::AUDIT_TEXT_BYTES;
use strowger_model::security::access::{Author, Role};
use strowger_model::site::PrivacyLevel;
use strowger_platform::masking::Mask;
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_service::idempotency::window_ms;
use strowger_service::security::principal::{AuditedAction, Principal, unauthorized, with_principal};

use super::idempotency;
use super::listen::{ConnectionAuth, Peer};
use super::security::login;

/// Middleware that authenticates and authorises a request, and masks its response.
pub async fn admit(
    State(context): State<Arc<NodeContext>>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    mut request: Request,
    next: Next,
) -> Response {
    let open = request.uri().path() == ops::metrics::OPERATION.path
        && peer.0.ip().is_loopback()
        && is_named_by_address(request.headers());
    let presented = match token(request.headers()) {
        Some(token) => Some(token),
        None => match login::cookie::session(&request) {
            Ok(token) => token,
            Err(refused) => return login::challenge(&request, refused),
        },
    };
    let is_without = presented.is_none();
    let bearer = presented.and_then(|token| context.authenticate(token));
    let secret = presented.unwrap_or_default().to_owned();
    if let Some(bearer) = &bearer
        && let Some(connection) = request.extensions().get::<ConnectionAuth>()
    {
        connection.mark_authenticated(match bearer.role {
            Role::Agent | Role::User => 1,
            Role::Admin | Role::Supervisor | Role::Reader | Role::Auditor => ConnectionAuth::KEPT,
        });
        connection.set_token(match bearer.author {
            Author::Token(id) if bearer.role != Role::Admin => Some(id),
            Author::Token(_) | Author::Admin { .. } => None,
        });
    }
    if open {
        return next.run(request).await;
    }
    let Some(bearer) = bearer else {
        let what = if is_without { "missing access token" } else { "invalid, expired or revoked token" };
        return login::challenge(&request, unauthorized(what));
    };
    // Every response is masked here, including errors, which may echo the request.
    let mask = match wanted(request.uri()) {
        PrivacyLevel::Full => bearer.mask.clone(),
        less => {
            Mask::for_role(&context.state.read(), bearer.role).at_most(less).hiding_content(bearer.mask.hides_content())
        }
    };
    let (deed, handler) = match permit(&context, &bearer, &mut request).await {
        Ok(deed) => (deed, Ok(next)),
        Err(ApiError(refused)) => (AuditedAction::default(), Err(refused)),
    };
    let serving = idempotency::serve(&context, (bearer.author, &secret), request, handler);
    let mut answer = with_principal(bearer, deed, serving).await.into_response();
    if let Some(ms) = window_ms(&context) {
        answer.headers_mut().insert(strowger_api::IDEMPOTENCY_WINDOW_HEADER, ms.into());
    }
    mask.mask_response(answer).await
}

/// The privacy level requested for external parties. A client that forwards the response may ask for less than its
/// token permits, with `numbers=last4`.
fn wanted(uri: &Uri) -> PrivacyLevel {
    let mut fields = uri.query().unwrap_or_default().split('&');
    match fields.any(|field| field == "numbers=last4") {
        true => PrivacyLevel::LastFour,
        false => PrivacyLevel::Full,
    }
}

/// Checks that the principal may perform the requested operation.
async fn permit(context: &NodeContext, bearer: &Principal, request: &mut Request) -> Result<AuditedAction, ApiError> {
    let named = request.extract_parts::<RawPathParams>().await;
    let named = named.map_err(|error| ApiError::bad_request(error.to_string(), "send the path as UTF-8"))?;
    let named: Vec<(String, String)> = named.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    let path = request.extensions().get::<MatchedPath>();
    let path = path.map_or(request.uri().path(), MatchedPath::as_str);
    let action = context.permit(bearer, (request.method().as_str(), path), &named)?;
    let reason = audit_reason(request.headers())?;
    if reason.is_some() {
        context.require_level(3, "a reason in the audit log")?;
    }
    Ok(AuditedAction { reason, ..action })
}

fn audit_reason(headers: &HeaderMap) -> Result<Option<String>, ApiError> {
    let Some(value) = headers.get(strowger_api::REASON_HEADER) else {
        return Ok(None);
    };
    match ops::percent_decode(value.as_bytes()) {
        Some(text) if text.len() <= AUDIT_TEXT_BYTES && !text.contains(char::is_control) => {
            Ok(Some(text.trim().to_owned()).filter(|text| !text.is_empty()))
        }
        _ => Err(ApiError::bad_request(
            "invalid reason",
            &format!("use one line of at most {AUDIT_TEXT_BYTES} bytes of UTF-8"),
        )),
    }
}

/// True if the Host header is an IP address or `localhost`. Any other host name could have been pointed at this machine
/// by another site (DNS rebinding), whose page could then read the response.
fn is_named_by_address(headers: &HeaderMap) -> bool {
    let Some(host) = headers.get(header::HOST) else {
        // HTTP/1.0, which no browser uses.
        return true;
    };
    let Ok(authority) = host.to_str().unwrap_or_default().parse::<Authority>() else {
        return false;
    };
    let host = authority.host();
    let address = host.trim_start_matches('[').trim_end_matches(']');
    host.eq_ignore_ascii_case("localhost") || address.parse::<IpAddr>().is_ok()
}

/// The bearer token of a request (RFC 6750 §2.1).
fn token(headers: &HeaderMap) -> Option<&str> {
    let Some(value) = headers.get(header::AUTHORIZATION) else {
        return offered_token(headers);
    };
    let (scheme, token) = value.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// The token of a browser WebSocket handshake. The only header that a page can set is the subprotocol list, so the
/// token is sent there with the prefix `bearer.`; in the URL it would end up in logs.
fn offered_token(headers: &HeaderMap) -> Option<&str> {
    let lists = headers.get_all(header::SEC_WEBSOCKET_PROTOCOL).iter();
    let lists = lists.filter_map(|list| list.to_str().ok());
    let mut names = lists.flat_map(|list| list.split(','));
    names.find_map(|name| name.trim().strip_prefix("bearer."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_one_bounded_line() {
        let parse = |value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(strowger_api::REASON_HEADER, value.parse().expect("valid header value"));
            audit_reason(&headers).ok()
        };
        assert_eq!(parse("%E7%8E%8B left"), Some(Some("王 left".to_owned())));
        for invalid in ["a%0Ab", "%FF", &"x".repeat(AUDIT_TEXT_BYTES + 1)] {
            assert_eq!(parse(invalid), None);
        }
    }

    #[test]
    fn token_comes_from_a_header_or_an_offered_protocol() {
        let found = |name: header::HeaderName, value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(name, value.parse().expect("valid header value"));
            token(&headers).map(str::to_owned)
        };
        let secret = Some("token_1.abc".to_owned());
        assert_eq!(found(header::AUTHORIZATION, "Bearer token_1.abc"), secret);
        let offered = |value| found(header::SEC_WEBSOCKET_PROTOCOL, value);
        assert_eq!(offered("strowger, bearer.token_1.abc"), secret);
        assert_eq!(offered("strowger"), None);
        assert_eq!(found(header::AUTHORIZATION, "Basic abc"), None);
    }

    #[test]
    fn metrics_are_open_only_to_requests_that_name_an_address() {
        let named = |host: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::HOST, host.parse().expect("valid header value"));
            is_named_by_address(&headers)
        };
        for own in ["127.0.0.1:8080", "127.0.0.2", "[::1]:8080", "LocalHost:8080"] {
            assert!(named(own), "{own}");
        }
        for foreign in ["evil.example", "evil.example:8080", "localhost.evil.example", ""] {
            assert!(!named(foreign), "{foreign}");
        }
        assert!(is_named_by_address(&HeaderMap::new()));
    }
}
