//! Errors from external systems, classified by scope. Each protocol adapter classifies its errors, and the job runner
//! decides from the scope whether to retry.

use std::fmt;
use std::time::Duration;

use jiff::Timestamp;
use strowger_model::crm::data_subject::redact_numbers;
pub use strowger_types::backoff::Backoff;

use crate::http_client::{Response, SendError};

/// The cap on `Retry-After`. A longer delay is more likely a server error than a real quota.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(86_400);
/// Length of the response body excerpt in an error message.
const EXCERPT_CHARS_MAX: usize = 200;
/// A token of this length that mixes letters and digits may be a credential.
const TOKEN_CHARS_MIN: usize = 20;

/// What an error applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Specific to the item; a retry cannot help.
    Permanent,
    /// Specific to the item; a retry may succeed.
    Temporary,
    /// Affects the provider or account, so every item would fail.
    Provider,
    /// The item was not accepted, and the error does not say why.
    Unclassified,
    /// Like `Unclassified`, but temporary if it turns out to be specific to the item.
    UnclassifiedTemporary,
    /// The reply was lost, so the item may have been accepted.
    UnknownOutcome,
}

/// A classified error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub scope: Scope,
    /// The provider's message. It may contain personal data: see [`Self::redacted`].
    pub message: String,
    /// The delay that the provider asks for.
    pub retry_after: Option<Duration>,
    /// True for a permanent error that a misconfigured provider would also return for every item.
    pub is_generic: bool,
}

impl Failure {
    /// Control characters in the message become spaces.
    pub fn new(scope: Scope, message: impl Into<String>) -> Self {
        Self { scope, message: message.into().replace(char::is_control, " "), retry_after: None, is_generic: false }
    }

    pub fn permanent(message: impl Into<String>) -> Self {
        Self::new(Scope::Permanent, message)
    }

    pub fn temporary(message: impl Into<String>) -> Self {
        Self::new(Scope::Temporary, message)
    }

    pub fn provider(message: impl Into<String>) -> Self {
        Self::new(Scope::Provider, message)
    }

    pub fn unclassified(message: impl Into<String>) -> Self {
        Self::new(Scope::Unclassified, message)
    }

    pub fn unknown_outcome(message: impl Into<String>) -> Self {
        Self::new(Scope::UnknownOutcome, message)
    }

    #[must_use]
    pub fn with_retry_after(mut self, delay: impl Into<Option<Duration>>) -> Self {
        self.retry_after = delay.into().map(|delay| delay.min(RETRY_AFTER_MAX));
        self
    }

    /// Classifies an HTTP response other than 2xx. `detail` is its body, or the error text from it.
    pub fn from_http(response: &Response, detail: &str) -> Self {
        let header = |name: &str| response.headers().get(name)?.to_str().ok();
        // The server's own date makes the delay independent of clock offsets.
        let now = header("date").and_then(parse_http_date).unwrap_or_else(Timestamp::now);
        let retry_after = header("retry-after").and_then(|value| parse_retry_after(value, now));
        let status = response.status().as_u16();
        let scope = match status {
            300..=399 | 401..=405 | 407 | 410 | 429 | 502 | 503 | 507 | 509 | 511 => Scope::Provider,
            408 | 500 if retry_after.is_some() => Scope::Provider,
            // An error page may come from a proxy that rejects every request.
            400 if detail.to_ascii_lowercase().contains("<html") => Scope::Unclassified,
            400 | 413 | 422 if retry_after.is_none() => Scope::Permanent,
            504 => Scope::UnknownOutcome,
            _ => Scope::Unclassified,
        };
        let words: Vec<&str> = detail.split_whitespace().collect();
        let excerpt: String = words.join(" ").chars().take(EXCERPT_CHARS_MAX).collect();
        let message = match status {
            300..=399 => format!("redirect not followed (HTTP {status})"),
            _ if excerpt.is_empty() => format!("HTTP {status}"),
            _ => format!("HTTP {status}: {excerpt}"),
        };
        Self::new(scope, message).with_retry_after(retry_after)
    }

    /// The message for alarms and logs.
    pub fn redacted(&self) -> String {
        redact(&self.message)
    }
}

impl From<SendError> for Failure {
    fn from(error: SendError) -> Self {
        if error.maybe_sent { Self::unknown_outcome(error.reason) } else { Self::provider(error.reason) }
    }
}

impl std::error::Error for Failure {}

impl fmt::Display for Failure {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.message)
    }
}

/// Masks e-mail addresses, phone numbers and anything that resembles a credential.
pub fn redact(text: &str) -> String {
    let is_separator = |c: char| c.is_whitespace() || "\"'<>(){},;:=&?".contains(c);
    let (mut masked, mut is_secret) = (String::new(), false);
    for piece in text.split_inclusive(is_separator) {
        let (word, separator) = piece.split_at(piece.trim_end_matches(is_separator).len());
        let is_token = word.len() >= TOKEN_CHARS_MIN
            && word.is_ascii()
            && word.contains(char::is_numeric)
            && !word.starts_with('/');
        if !word.is_empty() {
            masked.push_str(if is_secret || is_token || word.contains('@') { "***" } else { word });
            let name = word.to_lowercase();
            is_secret = name == "bearer"
                || ["=", "\""].contains(&separator)
                    && ["key", "token", "secret", "password"].iter().any(|suffix| name.ends_with(suffix));
        }
        masked.push_str(separator);
    }
    redact_numbers(&masked, |digits| digits.len() >= 8).map_or(masked, |text| text.replace("[erased]", "***"))
}

/// Seconds, or a date (RFC 9110 §10.2.3).
fn parse_retry_after(value: &str, now: Timestamp) -> Option<Duration> {
    match value.trim().parse() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).ok(),
        Err(_) => now.duration_until(parse_http_date(value)?).try_into().ok(),
    }
}

/// Accepts the two obsolete formats too (RFC 9110 §5.6.7).
fn parse_http_date(value: &str) -> Option<Timestamp> {
    let formats = ["%a, %d %b %Y %T GMT", "%A, %d-%b-%y %T GMT", "%a %b %e %T %Y"];
    let date = formats.iter().find_map(|format| jiff::civil::DateTime::strptime(format, value.trim()).ok())?;
    jiff::tz::TimeZone::UTC.to_timestamp(date).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let now = "2026-11-06T08:49:00Z".parse().expect("a time");
        for (value, seconds) in [
            ("37", Some(37)),
            ("Fri, 06 Nov 2026 08:49:37 GMT", Some(37)),
            ("Friday, 06-Nov-26 08:49:37 GMT", Some(37)),
            ("Fri Nov  6 08:49:37 2026", Some(37)),
            ("Thu, 05 Nov 2026 08:49:37 GMT", None),
            ("-1", None),
            ("NaN", None),
            ("soon", None),
        ] {
            assert_eq!(parse_retry_after(value, now), seconds.map(Duration::from_secs), "{value}");
        }
    }

    #[test]
    fn redaction_keeps_status_codes() {
        assert_eq!(
            redact("550 5.4.5 <a@example.com> +4930123456 over quota, api_key=abc Bearer xyz"),
            "550 5.4.5 <***> *** over quota, api_key=*** Bearer ***"
        );
    }
}
