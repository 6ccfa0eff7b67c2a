//! Classifies the responses of HTTP gateways: Twilio's by error code, and others by status and wording.

use serde_json::Value;
use strowger_model::site::{SmsProtocol, SmsSpec};
use strowger_platform::external_error::{Failure, Scope};
use strowger_platform::http_client::Response;

use super::callback::field;
use super::limits;

/// Keywords that indicate an account error, for gateways without standard error codes.
const ACCOUNT_KEYWORDS: &str = "balance|credit|funds|quota|throttl|rate limit|too many requests|unauthori|authenticat|\
    credential|api key|account suspended|account is suspended|account disabled|account barred";
/// A recipient error mentions one of these keywords and none of `SENDER_KEYWORDS`.
const RECIPIENT_KEYWORDS: &str = "recipient|receiver|destination|msisdn|number|phone";
const SENDER_KEYWORDS: &str = "sender|source|originator|from|account|verif|permi|enabled|allowed|missing";

/// Classifies a response, and returns the gateway's id for an accepted text, if it assigns one. `text` is the raw body,
/// and `redact` removes any request data that the body echoes.
pub fn classify(
    sms: &SmsSpec,
    response: &Response,
    body: &Value,
    text: &str,
    redact: impl Fn(&str) -> String,
) -> Result<Option<String>, Failure> {
    let (status, code) = (response.status(), error_code(sms, body));
    let has_ids = sms.protocol == SmsProtocol::Twilio || sms.fields.contains_key("sent_id");
    let id = field(sms, body, "sent_id").filter(|id| has_ids && (1..=limits::ID_CHARACTERS).contains(&id.len()));
    let is_rejected = !status.is_success() || code.is_some() || id.is_none() && reports_error(body);
    let is_confirmed = id.is_some() || !has_ids && (sms.protocol != SmsProtocol::Kannel || !text.trim().is_empty());
    let is_ambiguous = id.is_none() && field(sms, body, "error").is_some_and(|error| is_error_text(&error));
    if is_confirmed && !is_rejected && !is_ambiguous {
        return Ok(id);
    }
    let description = describe(sms, body, text);
    let mut failure = Failure::from_http(response, &redact(&description));
    if let Some(code) = &code {
        failure.message = format!("{failure} (Twilio error {code:.10})");
    }
    let lowercase = failure.message.to_lowercase().replace('_', " ");
    let mentions = |list: &str| list.split('|').any(|keyword| lowercase.contains(keyword));
    let is_recipient_error = code.is_none() && mentions(RECIPIENT_KEYWORDS) && !mentions(SENDER_KEYWORDS);
    failure.scope = match (code.as_deref().and_then(twilio_scope), status.as_u16()) {
        (Some(scope), _) => scope,
        (_, 200..=299 | 400..=499) if (is_rejected || is_ambiguous) && code.is_none() && mentions(ACCOUNT_KEYWORDS) => {
            Scope::Provider
        }
        (_, 200..=299) if !is_rejected => {
            failure.message = format!("no message ID; {failure}");
            Scope::UnknownOutcome
        }
        // Kannel also returns 403 for a wrong password, so the text must be checked too.
        (_, 403) if lowercase.contains("not routable") => Scope::Unclassified,
        _ if failure.scope == Scope::Permanent && !is_recipient_error => Scope::Unclassified,
        // The gateway may have failed after sending the text, and it does not deduplicate retries.
        (_, 500..=502 | 504..) if failure.retry_after.is_none() => Scope::UnknownOutcome,
        _ => failure.scope,
    };
    Err(failure)
}

/// Twilio's error code, from an error or a message resource.
pub fn error_code(sms: &SmsSpec, body: &Value) -> Option<String> {
    field(sms, body, "code")
        .or_else(|| field(sms, body, "error_code"))
        .filter(|code| sms.protocol == SmsProtocol::Twilio && is_error_text(code))
}

/// True if Twilio has the recipient on its own opt-out list.
pub fn is_unsubscribed(sms: &SmsSpec, code: Option<&str>) -> bool {
    sms.protocol == SmsProtocol::Twilio && code == Some("21610")
}

/// The scope of a Twilio receipt error, if its code is known.
pub fn receipt_scope(error: &str) -> Option<Scope> {
    error.split([' ', ')']).find_map(twilio_scope)
}

/// <https://www.twilio.com/docs/api/errors>
fn twilio_scope(code: &str) -> Option<Scope> {
    match code.parse::<u32>().ok()? {
        // An inactive, unfunded or suspended account; rate limits, daily limits and full queues; a sender or
        // callback URL that is invalid or unregistered.
        10_001 | 20_003 | 20_005 | 30_002 | 30_037 | 14_107 | 20_429 | 21_611 | 30_001 | 30_022 | 63_038 | 21_603
        | 21_609 | 21_659 | 21_660 | 30_032 | 30_034 => Some(Scope::Provider),
        // An invalid, unreachable or unsubscribed recipient. Geo permissions, trial limits, routes and content filters
        // may affect a whole campaign, so they are not listed.
        21_211 | 21_265..=21_268 | 21_610 | 21_614 | 21_635 | 30_003..=30_006 => Some(Scope::Permanent),
        _ => None,
    }
}

/// True if the body reports an error, since some gateways reject a text with HTTP 200.
fn reports_error(body: &Value) -> bool {
    let status = body["status"].as_str().unwrap_or_default().to_lowercase();
    body["success"] == false
        || body["error"] == true
        || body["error"]["message"].as_str().is_some_and(is_error_text)
        || ["error", "failed", "rejected"].contains(&status.as_str())
}

fn is_error_text(text: &str) -> bool {
    let text = text.trim_start_matches('0').to_lowercase();
    !["", "ok", "none", "null", "false", "success", "no error"].contains(&text.as_str())
}

/// Extracts the error description. The whole body is only a fallback, since other fields may mention the remaining
/// balance and be mistaken for an account error.
fn describe(sms: &SmsSpec, body: &Value, text: &str) -> String {
    let names = ["error", "error.message", "message", "description", "errors.0.description", "errors.0.detail"];
    let fields = names.into_iter().filter_map(|name| field(sms, body, name));
    fields.reduce(|all, next| format!("{all}: {next}")).unwrap_or_else(|| text.to_owned())
}
