//! HTTP lookups: one GET per key, with a JSON response.
//!
//! The URL comes only from the site. Caller input is percent-encoded into a single component of it, and redirects are
//! not followed. Secure DTMF digits go in a POST body instead, because web servers log URLs.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use rustls_pki_types::CertificateDer;
use serde_json::json;
use strowger_model::site::LookupSpec;
use strowger_supervisor::task;
use tokio::time::Instant;

use super::result::LookupResult;
use crate::alarms::wall;
use crate::http_client::{Client, Credential, Destinations, TIMED_OUT, describe_error, parse_json};
use crate::lookup::circuit_breaker::LookupBackend;
use crate::lookup::limits;

/// The placeholder for the key in a URL.
pub const KEY_PLACEHOLDER: &str = "{key}";

pub struct HttpLookup {
    client: Client,
    url: String,
    /// The `Authorization` header value.
    bearer: Option<String>,
    spec: LookupSpec,
    /// The end of the backoff requested by Retry-After.
    backoff_until: Arc<Mutex<Option<Instant>>>,
}

/// A failed request, with the server's Retry-After delay.
struct Failure {
    reason: String,
    retry_after: Option<Duration>,
}

impl From<String> for Failure {
    fn from(reason: String) -> Self {
        Self { reason, retry_after: None }
    }
}

impl HttpLookup {
    /// `url` contains the key placeholder. Without `authorities`, the system's CA store applies.
    pub fn new(url: &str, spec: &LookupSpec, secret: Option<&str>, authorities: &[CertificateDer<'_>]) -> Self {
        Self {
            client: Client::new(authorities, Destinations::Any),
            url: url.to_owned(),
            bearer: secret.map(|secret| format!("Bearer {secret}")),
            spec: spec.clone(),
            backoff_until: Arc::default(),
        }
    }

    /// Authenticates requests with the `[[credential]]` from the site file, if there is one.
    pub fn with_credential(mut self, credential: Credential) -> Self {
        self.client.authenticate(credential);
        self
    }

    /// Sends a POST if there is a body, otherwise a GET.
    async fn request(&self, url: String, body: Option<String>, deadline: Instant) -> Result<LookupResult, String> {
        let client = self.client.clone();
        let (bearer, spec) = (self.bearer.clone(), self.spec.clone());
        let timeout = deadline.saturating_duration_since(Instant::now());
        let backoff_until = Arc::clone(&self.backoff_until);
        let blocking = move || {
            let request = (url.as_str(), body.as_deref());
            let result = fetch(&client, request, bearer.as_deref(), timeout, &spec);
            result.map_err(|failure| {
                if let Some(delay) = failure.retry_after {
                    *backoff_until.lock() = Some(Instant::now() + delay);
                }
                failure.reason
            })
        };
        let result = task::spawn_blocking(blocking).await;
        result.unwrap_or_else(|reason| Err(reason.to_string()))
    }
}

#[async_trait]
impl LookupBackend for HttpLookup {
    async fn query(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        match percent_encode(key) {
            Some(key) => {
                let url = self.url.replace(KEY_PLACEHOLDER, &key);
                self.request(url, None, until).await
            }
            None => Ok(LookupResult::Unknown),
        }
    }

    async fn query_sensitive(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        let body = json!({"key": key}).to_string();
        self.request(self.url.replace(KEY_PLACEHOLDER, ""), Some(body), until).await
    }

    fn backoff_until(&self) -> Option<Instant> {
        *self.backoff_until.lock()
    }
}

/// Parses Retry-After (RFC 9110 §10.2.3), and caps the delay.
fn parse_retry_after(retry_after: &str) -> Option<Duration> {
    let seconds = retry_after.trim().parse().ok();
    let from_date = || {
        let at = jiff::fmt::rfc2822::parse(retry_after).ok()?.timestamp();
        let at = u64::try_from(at.as_millisecond()).ok()?;
        Some(Duration::from_millis(at.saturating_sub(wall().0)))
    };
    let delay = seconds.map(Duration::from_secs).or_else(from_date);
    delay.map(|delay| delay.min(limits::LOOKUP_RETRY_AFTER_MAX))
}

fn fetch(
    client: &Client,
    (url, body): (&str, Option<&str>),
    bearer: Option<&str>,
    timeout: Duration,
    spec: &LookupSpec,
) -> Result<LookupResult, Failure> {
    let mut headers = vec![("Accept", "application/json")];
    headers.extend(bearer.map(|bearer| ("Authorization", bearer)));
    let mut response = client.send(url, &headers, body, timeout)?;
    match response.status().as_u16() {
        // Servers return 400 and 422 for keys that they consider malformed.
        204 | 400 | 404 | 410 | 422 => return Ok(LookupResult::Unknown),
        200..=299 => {}
        status @ 300..=399 => {
            let reason = format!("redirect not followed (HTTP {status})");
            return Ok(LookupResult::Refused(reason));
        }
        401 => return Err("authentication failed (HTTP 401)".to_owned().into()),
        status @ (429 | 500..=599) => {
            let header = response.headers().get("retry-after");
            return Err(Failure {
                reason: format!("the server returned HTTP {status}"),
                retry_after: header.and_then(|header| parse_retry_after(header.to_str().ok()?)),
            });
        }
        408 => return Err(TIMED_OUT.to_owned().into()),
        status => {
            let reason = format!("the server returned HTTP {status}");
            return Ok(LookupResult::Refused(reason));
        }
    }
    let max_bytes = u64::try_from(limits::LOOKUP_RESPONSE_BYTES).unwrap_or(u64::MAX);
    let body = response.body_mut().with_config().limit(max_bytes).read_to_vec();
    let body = match body {
        Err(reason @ ureq::Error::BodyExceedsLimit(_)) => {
            return Ok(LookupResult::Refused(describe_error(&reason)));
        }
        body => body.map_err(|reason| describe_error(&reason))?,
    };
    Ok(LookupResult::from_json(spec, &parse_json(&body)?))
}

/// Percent-encodes a key as one URL component (RFC 3986 §2.3). `None` for `.` and `..`, which would traverse the path.
fn percent_encode(key: &str) -> Option<String> {
    if key.bytes().all(|byte| byte == b'.') {
        return None;
    }
    let mut escaped = String::with_capacity(key.len());
    for byte in key.bytes() {
        if byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte) {
            escaped.push(char::from(byte));
        } else {
            escaped.push_str(&format!("%{byte:02X}"));
        }
    }
    Some(escaped)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_parsed_and_capped() {
        for (header, expected) in [
            ("30", Some(Duration::from_secs(30))),
            ("86400", Some(limits::LOOKUP_RETRY_AFTER_MAX)),
            ("Thu, 31 Dec 2099 23:59:59 GMT", Some(limits::LOOKUP_RETRY_AFTER_MAX)),
            ("Thu, 31 Dec 2009 23:59:59 GMT", Some(Duration::ZERO)),
            ("soon", None),
        ] {
            assert_eq!(parse_retry_after(header), expected, "{header}");
        }
    }

    #[test]
    fn key_is_encoded_as_one_url_component() {
        for (key, expected) in [
            ("471100", Some("471100")),
            ("+4930555", Some("%2B4930555")),
            ("../admin?x=1&y#z", Some("..%2Fadmin%3Fx%3D1%26y%23z")),
            ("東 1", Some("%E6%9D%B1%201")),
            ("..", None),
            ("", None),
        ] {
            assert_eq!(percent_encode(key).as_deref(), expected, "{key}");
        }
    }
}
