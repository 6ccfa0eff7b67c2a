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

use super::answers::LookupResult;
use crate::alarms::wall;
use crate::http_client::{Client, Credential, Destinations, LATE, describe_error, parse_json};
use crate::lookup::circuit_breaker::LookupCircuit;
use crate::lookup::limits;

/// The placeholder for the key in a URL.
pub const KEY: &str = "{key}";

pub struct HttpLookup {
    client: Client,
    url: String,
    /// The `Authorization` header value.
    bearer: Option<String>,
    spec: LookupSpec,
    /// The end of the backoff requested by Retry-After.
    rests_until: Arc<Mutex<Option<Instant>>>,
}

/// A failed request, with the server's Retry-After delay.
struct Failure {
    why: String,
    rest: Option<Duration>,
}

impl From<String> for Failure {
    fn from(why: String) -> Self {
        Self { why, rest: None }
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
            rests_until: Arc::default(),
        }
    }

    /// Authenticates with the site's `[[credential]]`, if any.
    pub fn with_credential(mut self, credential: Credential) -> Self {
        self.client.authenticate(credential);
        self
    }

    /// Sends a POST if there is a body, otherwise a GET.
    async fn ask_at(&self, url: String, body: Option<String>, until: Instant) -> Result<LookupResult, String> {
        let client = self.client.clone();
        let (bearer, spec) = (self.bearer.clone(), self.spec.clone());
        let left = until.saturating_duration_since(Instant::now());
        let rests_until = Arc::clone(&self.rests_until);
        let asking = move || {
            let place = (url.as_str(), body.as_deref());
            let asked = ask(&client, place, bearer.as_deref(), left, &spec);
            asked.map_err(|failure| {
                if let Some(rest) = failure.rest {
                    *rests_until.lock() = Some(Instant::now() + rest);
                }
                failure.why
            })
        };
        let asked = task::spawn_blocking(asking).await;
        asked.unwrap_or_else(|why| Err(why.to_string()))
    }
}

#[async_trait]
impl LookupCircuit for HttpLookup {
    async fn query(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        match escaped(key) {
            Some(key) => {
                let url = self.url.replace(KEY, &key);
                self.ask_at(url, None, until).await
            }
            None => Ok(LookupResult::Unknown),
        }
    }

    async fn query_secret(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        let body = json!({"key": key}).to_string();
        self.ask_at(self.url.replace(KEY, ""), Some(body), until).await
    }

    fn backoff_until(&self) -> Option<Instant> {
        *self.rests_until.lock()
    }
}

/// Parses Retry-After (RFC 9110 §10.2.3), and caps the delay.
fn rest(retry_after: &str) -> Option<Duration> {
    let seconds = retry_after.trim().parse().ok();
    let until_then = || {
        let at = jiff::fmt::rfc2822::parse(retry_after).ok()?.timestamp();
        let at = u64::try_from(at.as_millisecond()).ok()?;
        Some(Duration::from_millis(at.saturating_sub(wall().0)))
    };
    let rest = seconds.map(Duration::from_secs).or_else(until_then);
    rest.map(|rest| rest.min(limits::LOOK_UP_LEFT_ALONE))
}

fn ask(
    client: &Client,
    (url, body): (&str, Option<&str>),
    bearer: Option<&str>,
    left: Duration,
    spec: &LookupSpec,
) -> Result<LookupResult, Failure> {
    let mut headers = vec![("Accept", "application/json")];
    headers.extend(bearer.map(|bearer| ("Authorization", bearer)));
    let mut answer = client.send(url, &headers, body, left)?;
    match answer.status().as_u16() {
        // Servers return 400 and 422 for keys that they consider malformed.
        204 | 400 | 404 | 410 | 422 => return Ok(LookupResult::Unknown),
        200..=299 => {}
        status @ 300..=399 => {
            let why = format!("redirect not followed (HTTP {status})");
            return Ok(LookupResult::Refused(why));
        }
        401 => return Err("authentication failed (HTTP 401)".to_owned().into()),
        status @ (429 | 500..=599) => {
            let told = answer.headers().get("retry-after");
            return Err(Failure {
                why: format!("the server returned HTTP {status}"),
                rest: told.and_then(|told| rest(told.to_str().ok()?)),
            });
        }
        408 => return Err(LATE.to_owned().into()),
        status => {
            let why = format!("the server returned HTTP {status}");
            return Ok(LookupResult::Refused(why));
        }
    }
    let most = u64::try_from(limits::LOOK_UP_ANSWER_BYTES).unwrap_or(u64::MAX);
    let body = answer.body_mut().with_config().limit(most).read_to_vec();
    let body = match body {
        Err(why @ ureq::Error::BodyExceedsLimit(_)) => {
            return Ok(LookupResult::Refused(describe_error(&why)));
        }
        body => body.map_err(|why| describe_error(&why))?,
    };
    Ok(LookupResult::from_json(spec, &parse_json(&body)?))
}

/// Percent-encodes a key as one URL component (RFC 3986 §2.3). `None` for `.` and `..`, which would traverse the path.
fn escaped(key: &str) -> Option<String> {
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
    fn hosts_are_left_alone_for_as_long_as_they_say() {
        for (told, wanted) in [
            ("30", Some(Duration::from_secs(30))),
            ("86400", Some(limits::LOOK_UP_LEFT_ALONE)),
            ("Thu, 31 Dec 2099 23:59:59 GMT", Some(limits::LOOK_UP_LEFT_ALONE)),
            ("Thu, 31 Dec 2009 23:59:59 GMT", Some(Duration::ZERO)),
            ("soon", None),
        ] {
            assert_eq!(rest(told), wanted, "{told}");
        }
    }

    #[test]
    fn a_key_stays_one_piece_of_the_address() {
        for (key, wanted) in [
            ("471100", Some("471100")),
            ("+4930555", Some("%2B4930555")),
            ("../admin?x=1&y#z", Some("..%2Fadmin%3Fx%3D1%26y%23z")),
            ("東 1", Some("%E6%9D%B1%201")),
            ("..", None),
            ("", None),
        ] {
            assert_eq!(escaped(key).as_deref(), wanted, "{key}");
        }
    }
}
