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

use super::consistency::StaleRead;
use super::idempotency;
use super::listen::{ClientCertified, ConnectionAuth, Peer};
use super::security::login;

/// Middleware that authenticates and authorises a request, and masks its response.
pub async fn authorize(
    State(context): State<Arc<NodeContext>>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    mut request: Request,
    next: Next,
) -> Response {
    let is_public = request.uri().path() == ops::metrics::OPERATION.path
        && peer.0.ip().is_loopback()
        && host_is_ip_or_localhost(request.headers());
    let credential = match bearer_token(request.headers()) {
        Some(token) => Some(token),
        None => match login::cookie::session(&request) {
            Ok(token) => token,
            Err(error) => return login::challenge(&request, error),
        },
    };
    let is_missing = credential.is_none();
    let mut principal = credential.and_then(|token| context.authenticate(token));
    if let Some(stale) = request.extensions().get::<StaleRead>() {
        match stale.admit(&context, principal) {
            Ok(admin) => principal = Some(admin),
            Err(error) => return error.into_response(),
        }
    }
    let secret = credential.unwrap_or_default().to_owned();
    if let Some(principal) = &principal
        && let Some(connection) = request.extensions().get::<ConnectionAuth>()
    {
        connection.mark_authenticated(match principal.role {
            Role::Agent | Role::User => 1,
            Role::Admin | Role::Supervisor | Role::Reader | Role::Auditor => ConnectionAuth::PROTECTED,
        });
        connection.set_token(match principal.author {
            Author::Token(id) if principal.role != Role::Admin => Some(id),
            Author::Token(_) | Author::Admin { .. } => None,
        });
    }
    if is_public {
        return next.run(request).await;
    }
    let Some(principal) = principal else {
        let what = if is_missing { "missing access token" } else { "invalid, expired or revoked token" };
        return login::challenge(&request, unauthorized(what));
    };
    let has_certificate = request.extensions().get::<ClientCertified>().is_some();
    if let Err(error) = context.check_admin_access(&principal, peer.0.ip(), has_certificate) {
        return error.into_response();
    }
    // Every response is masked here, including errors, which may echo the request.
    let mask = match requested_privacy(request.uri()) {
        PrivacyLevel::Full => principal.mask.clone(),
        level => Mask::for_role(&context.state.read(), principal.role)
            .at_most(level.max(principal.mask.level()))
            .hiding_content(principal.mask.redacts_content()),
    };
    let (audited, handler) = match permit(&context, &principal, &mut request).await {
        Ok(audited) => (audited, Ok(next)),
        Err(ApiError(error)) => (AuditedAction::default(), Err(error)),
    };
    let future = idempotency::serve(&context, (principal.author, &secret), request, handler);
    let mut response = with_principal(principal, audited, future).await.into_response();
    if let Some(ms) = window_ms(&context) {
        response.headers_mut().insert(strowger_api::IDEMPOTENCY_WINDOW_HEADER, ms.into());
    }
    mask.mask_response(response).await
}

/// The masking level that the request asks for on external parties' numbers. With `numbers=last4`, a client that
/// forwards the response can request stricter masking than its token requires.
fn requested_privacy(uri: &Uri) -> PrivacyLevel {
    let mut fields = uri.query().unwrap_or_default().split('&');
    match fields.any(|field| field == "numbers=last4") {
        true => PrivacyLevel::LastFour,
        false => PrivacyLevel::Full,
    }
}

/// Checks that the principal may perform the requested operation.
async fn permit(
    context: &NodeContext,
    principal: &Principal,
    request: &mut Request,
) -> Result<AuditedAction, ApiError> {
    let path_params = request.extract_parts::<RawPathParams>().await;
    let path_params =
        path_params.map_err(|error| ApiError::bad_request(error.to_string(), "send the path as UTF-8"))?;
    let path_params: Vec<(String, String)> =
        path_params.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    let path = request.extensions().get::<MatchedPath>();
    let path = path.map_or(request.uri().path(), MatchedPath::as_str);
    let action = context.permit(principal, (request.method().as_str(), path), &path_params)?;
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
fn host_is_ip_or_localhost(headers: &HeaderMap) -> bool {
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
fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let Some(value) = headers.get(header::AUTHORIZATION) else {
        return subprotocol_token(headers);
    };
    let (scheme, token) = value.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// The token of a browser WebSocket handshake. The only header that a page can set is the subprotocol list, so the
/// token is sent there with the prefix `bearer.`; in the URL it would end up in logs.
fn subprotocol_token(headers: &HeaderMap) -> Option<&str> {
    let lists = headers.get_all(header::SEC_WEBSOCKET_PROTOCOL).iter();
    let lists = lists.filter_map(|list| list.to_str().ok());
    let mut names = lists.flat_map(|list| list.split(','));
    names.find_map(|name| name.trim().strip_prefix("bearer."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn audit_reason_is_a_single_bounded_line() {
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
    fn token_is_read_from_authorization_or_websocket_subprotocol() {
        let token_from = |name: header::HeaderName, value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(name, value.parse().expect("valid header value"));
            bearer_token(&headers).map(str::to_owned)
        };
        let secret = Some("token_1.abc".to_owned());
        assert_eq!(token_from(header::AUTHORIZATION, "Bearer token_1.abc"), secret);
        let offered = |value| token_from(header::SEC_WEBSOCKET_PROTOCOL, value);
        assert_eq!(offered("strowger, bearer.token_1.abc"), secret);
        assert_eq!(offered("strowger"), None);
        assert_eq!(token_from(header::AUTHORIZATION, "Basic abc"), None);
    }

    #[test]
    fn public_metrics_require_ip_or_localhost_in_host_header() {
        let accepts = |host: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::HOST, host.parse().expect("valid header value"));
            host_is_ip_or_localhost(&headers)
        };
        for trusted in ["127.0.0.1:8080", "127.0.0.2", "[::1]:8080", "LocalHost:8080"] {
            assert!(accepts(trusted), "{trusted}");
        }
        for untrusted in ["evil.example", "evil.example:8080", "localhost.evil.example", ""] {
            assert!(!accepts(untrusted), "{untrusted}");
        }
        assert!(host_is_ip_or_localhost(&HeaderMap::new()));
    }
}
