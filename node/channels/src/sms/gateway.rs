//! Sending through an HTTP gateway. Twilio and Kannel are presets of the request template.

use std::convert::Infallible;

use serde_json::Value;
use strowger_core::conversation::{Message, SendResult};
use strowger_core::site::{SmsAlphabet, SmsProtocol, SmsSpec};
use strowger_platform::http_client::{
    Client, Destinations, SendError, oauth, parse_ca_certificates, parse_json,
};
use tokio::time::{Instant, sleep_until};

use super::account::Account;
use super::callback::{field, part_id, receipt_url};
use super::{alphabet, limits};
use crate::connector::{Connector, Session};

const TWILIO: &str = "To={to}&From={from}&Body={text}&StatusCallback={receipt_url}";
/// The mask selects delivered, undelivered and rejected.
const KANNEL: &str = "?username={user}&password={password}&from={from}&to={to}&text={text}\
    &charset=UTF-8&coding={coding}&dlr-mask=19&dlr-url={receipt_url}";

pub struct Gateway;

impl Connector for Gateway {
    const ACTIVITY: &'static str = "SMS gateway";

    async fn run(&self, session: &Session) -> Result<Infallible, String> {
        let (account, sms) = (Account::from_session(session), &session.spec.sms);
        let destinations = if sms.inside {
            Destinations::Any
        } else {
            Destinations::Public
        };
        let mut client = Client::new(
            &parse_ca_certificates(sms.authorities.as_deref().unwrap_or_default())?,
            destinations,
        );
        client.authenticate(session.credential());
        loop {
            session.idle(session.wait_due()).await;
            let password = session.secret()?;
            for (row, message) in session.claim(1, limits::LEASE, false).await? {
                let request = Request::new(account, &password, &row.party.address, &message);
                let (client, parts, started) = (client.clone(), request.parts, Instant::now());
                let result =
                    match strowger_supervisor::blocking(move || request.send(&client)).await {
                        Ok((status, body)) => judge(session, &message, parts, status, &body),
                        Err(SendError {
                            reason,
                            maybe_sent: true,
                        }) => SendResult::Unknown(reason),
                        Err(SendError { reason, .. }) => session.retry(&message, reason),
                    };
                session.conclude(message.id, result).await?;
                sleep_until(started + account.part_interval() * u32::from(parts)).await;
            }
        }
    }
}

struct Request {
    url: String,
    authorization: Option<String>,
    /// The media type and text; `None` for a GET.
    body: Option<(&'static str, String)>,
    parts: u8,
}

impl Request {
    fn new(account: Account<'_>, password: &str, to: &str, message: &Message) -> Self {
        let sms = &account.spec.sms;
        let template = match sms.protocol {
            SmsProtocol::Twilio => TWILIO,
            SmsProtocol::Kannel => KANNEL,
            SmsProtocol::Http | SmsProtocol::Smpp => sms.request.as_str(),
        };
        let encoded = alphabet::encode(&message.content.text, SmsAlphabet::Gsm);
        let (id, is_json) = (message.id.to_string(), template.starts_with(['{', '[']));
        let receipt_url = receipt_url(account, password, &id);
        let text = SmsSpec::expand(template, |name| {
            let value: &str = match name {
                "to" => to,
                "digits" => to.trim_start_matches('+'),
                "from" => &sms.from,
                "text" => &message.content.text,
                "id" => &id,
                "user" => &sms.user,
                "password" => password,
                "receipt_url" => &receipt_url,
                "coding" if encoded.coding == alphabet::UCS2 => "2",
                "coding" => "0",
                _ => return None,
            };
            if is_json {
                let quoted = Value::from(value).to_string();
                return Some(quoted.strip_prefix('"')?.strip_suffix('"')?.to_owned());
            }
            Some(form_urlencoded::byte_serialize(value.as_bytes()).collect())
        });
        let mut url = account.spec.endpoint.clone();
        let body = match text.strip_prefix('?') {
            Some(query) => {
                url = format!("{url}{}{query}", if url.contains('?') { '&' } else { '?' });
                None
            }
            None if is_json => Some(("application/json", text)),
            None => Some(("application/x-www-form-urlencoded", text)),
        };
        let is_basic = !sms.user.is_empty()
            && !template.contains("{password}")
            && account.site.credential_of(account.id.as_str()).is_none();
        Self {
            url,
            authorization: is_basic.then(|| oauth::basic_auth(&sms.user, password)),
            body,
            parts: u8::try_from(encoded.parts.len()).unwrap_or(u8::MAX),
        }
    }

    /// Returns the status, and the body if it is JSON.
    fn send(&self, client: &Client) -> Result<(u16, Value), SendError> {
        let header = self
            .authorization
            .as_deref()
            .map(|value| ("Authorization", value));
        let body = self
            .body
            .as_ref()
            .map(|(media_type, text)| (*media_type, text.as_str()));
        let mut response = client.send_as(&self.url, header.as_slice(), body, limits::TIMEOUT)?;
        let body = response
            .body_mut()
            .with_config()
            .limit(limits::RESPONSE_BYTES)
            .read_to_vec();
        Ok((
            response.status().as_u16(),
            parse_json(&body.unwrap_or_default()).unwrap_or_default(),
        ))
    }
}

fn judge(session: &Session, message: &Message, parts: u8, status: u16, body: &Value) -> SendResult {
    let sms = &session.spec.sms;
    let detail = field(sms, body, "error").or_else(|| field(sms, body, "message"));
    let error = format!(
        "the gateway returned HTTP {status}{}",
        detail
            .map(|detail| format!(": {detail:.200}"))
            .unwrap_or_default()
    );
    let id = if sms.protocol == SmsProtocol::Twilio || sms.fields.contains_key("sent_id") {
        field(sms, body, "sent_id").filter(|id| (1..=limits::ID_CHARACTERS).contains(&id.len()))
    } else {
        Some(message.id.to_string())
    };
    match (status, id) {
        (200..=299, Some(id)) => {
            SendResult::Sent((1..=parts).map(|number| part_id(&id, number)).collect())
        }
        // Some gateways report errors this way.
        (200..=299, None) => SendResult::Unknown(format!("no message ID; {error}")),
        // The account or the gateway is at fault, not the message.
        (300..=399 | 401..=405 | 407 | 408 | 429 | 503, _) => session.retry(message, error),
        (400..=499, _) => SendResult::Failed(error),
        _ => SendResult::Unknown(error),
    }
}
