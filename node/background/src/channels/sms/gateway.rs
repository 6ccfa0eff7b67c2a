//! Sending through an HTTP gateway. Twilio and Kannel are presets of the request template.

use std::io::Read as _;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use serde_json::Value;
use strowger_model::conversation::{ConversationRow, Message};
use strowger_model::site::{SmsAlphabet, SmsProtocol, SmsSpec};
use strowger_platform::external_error::{Failure, Scope};
use strowger_platform::http_client::{Client, Destinations, Response, oauth, parse_ca_certificates, parse_json};

use super::account::Account;
use super::callback::{part_id, receipt_url};
use super::pacer::Pacer;
use super::{alphabet, gateway_errors, limits};
use crate::channels::connector::Session;
use crate::channels::outbox::Transport;

const TWILIO: &str = "To={to}&From={from}&Body={text}&StatusCallback={receipt_url}&ValidityPeriod={validity_s}";
/// Kannel's request template. `dlr-mask=19` requests the delivered, undelivered and rejected receipts.
const KANNEL: &str = "?username={user}&password={password}&from={from}&to={to}&text={text}\
    &charset=UTF-8&coding={coding}&validity={validity_min}&dlr-mask=19&dlr-url={receipt_url}";

#[derive(Default)]
pub struct Gateway {
    client: OnceLock<Result<Client, String>>,
    pacer: Pacer,
    /// Health checks remaining before the next text, after a send with an unknown outcome.
    health_checks_left: AtomicU32,
}

impl Transport for Gateway {
    const PROTOCOL: &'static str = "SMS gateway";

    async fn ready(&self, session: &Session) -> Result<(), Failure> {
        self.pacer.wait().await;
        self.check_health(session).await
    }

    async fn send(&self, session: &Session, row: &ConversationRow, message: &Message) -> Result<Vec<String>, Failure> {
        let result = self.submit(session, row, message).await;
        if session.spec.sms.protocol == SmsProtocol::Twilio
            && result.as_ref().is_err_and(|failure| failure.scope == Scope::UnknownOutcome)
        {
            self.health_checks_left.store(limits::HEALTH_CHECKS, Ordering::Relaxed);
        }
        result
    }
}

impl Gateway {
    async fn submit(
        &self,
        session: &Session,
        row: &ConversationRow,
        message: &Message,
    ) -> Result<Vec<String>, Failure> {
        let (account, sms) = (Account::from_session(session), &session.spec.sms);
        let max_validity = if sms.protocol == SmsProtocol::Twilio { limits::TWILIO_VALIDITY } else { limits::VALIDITY };
        let validity = account.validity(row, message, max_validity)?;
        let password = session.secret().map_err(Failure::provider)?;
        let request = Request::new(account, &password, row, message, validity);
        let parts = request.parts;
        self.pacer.consume(session, parts);
        let (response, text) = self.execute(session, request).await?;
        let body = parse_json(text.as_bytes()).unwrap_or_default();
        if gateway_errors::is_unsubscribed(sms, gateway_errors::error_code(sms, &body).as_deref()) {
            let added = account.opt_out(&row.party.address).await;
            added.map_err(|error| Failure::temporary(error.0.what))?;
        }
        let redact = |quote: &str| {
            match message.content.text.as_str() {
                // Redact only texts of several words, since a single word could also occur in the gateway's own
                // message.
                echo if echo.trim().contains(' ') => quote.replace(echo, "…"),
                _ => quote.to_owned(),
            }
            .replace(&password, "***")
        };
        let id =
            gateway_errors::classify(sms, &response, &body, &text, redact)?.unwrap_or_else(|| message.external_id());
        Ok((1..=parts).map(|number| part_id(&id, number)).collect())
    }

    /// Probes Twilio's message list, so that an outage does not give every text an unknown outcome.
    async fn check_health(&self, session: &Session) -> Result<(), Failure> {
        let Some(left) = self.health_checks_left.load(Ordering::Relaxed).checked_sub(1) else {
            return Ok(());
        };
        self.health_checks_left.store(left, Ordering::Relaxed);
        let password = session.secret().map_err(Failure::provider)?;
        let request = Request {
            url: with_query(&session.spec.endpoint, "PageSize=1"),
            authorization: basic_auth(Account::from_session(session), &password),
            body: None,
            parts: 0,
        };
        let failure = match self.execute(session, request).await {
            Ok((response, text)) if matches!(response.status().as_u16(), 500 | 502..=504) => {
                Failure::from_http(&response, &text)
            }
            Ok(_) => {
                self.health_checks_left.store(0, Ordering::Relaxed);
                return Ok(());
            }
            Err(failure) => failure,
        };
        Err(Failure { scope: Scope::Provider, ..failure })
    }

    async fn execute(&self, session: &Session, request: Request) -> Result<(Response, String), Failure> {
        let shared = self.client.get_or_init(|| client(&session.spec.sms));
        let mut client = shared.clone().map_err(Failure::provider)?;
        client.authenticate(session.credential());
        strowger_supervisor::blocking(move || request.send(&client)).await
    }
}

/// A client with the account's trust store and egress rule, but without its credential.
pub fn client(sms: &SmsSpec) -> Result<Client, String> {
    let destinations = if sms.allow_private { Destinations::Any } else { Destinations::Public };
    let roots = parse_ca_certificates(sms.ca_certs.as_deref().unwrap_or_default())?;
    Ok(Client::new(&roots, destinations))
}

/// The `Authorization` header of an account that has a user and no `[[credential]]`.
pub fn basic_auth(account: Account<'_>, password: &str) -> Option<String> {
    let user = &account.spec.sms.user;
    (!user.is_empty() && account.site.credential_of(account.id.as_str()).is_none())
        .then(|| oauth::basic_auth(user, password))
}

fn with_query(url: &str, query: &str) -> String {
    format!("{url}{}{query}", if url.contains('?') { '&' } else { '?' })
}

struct Request {
    url: String,
    authorization: Option<String>,
    /// The media type and text; `None` for a GET.
    body: Option<(&'static str, String)>,
    parts: u8,
}

impl Request {
    fn new(account: Account<'_>, password: &str, row: &ConversationRow, message: &Message, validity: Duration) -> Self {
        let sms = &account.spec.sms;
        let (from, to) = (account.sender(row, message), row.party.address.as_str());
        let template = match sms.protocol {
            SmsProtocol::Twilio => TWILIO,
            SmsProtocol::Kannel => KANNEL,
            SmsProtocol::Http | SmsProtocol::Smpp => sms.request.as_str(),
        };
        let encoded = alphabet::encode(&message.content.text, SmsAlphabet::Gsm);
        let (id, is_json) = (message.external_id(), template.starts_with(['{', '[']));
        let receipt_url = receipt_url(account, password, &id);
        let text = SmsSpec::expand(template, |name| {
            let value: &str = match name {
                "to" => to,
                "digits" => to.trim_start_matches('+'),
                "from" => &from,
                "text" => &message.content.text,
                "id" => &id,
                "user" => &sms.user,
                "password" => password,
                "receipt_url" => &receipt_url,
                "coding" if encoded.coding == alphabet::UCS2 => "2",
                "coding" => "0",
                "validity_s" => return Some(validity.as_secs().to_string()),
                "validity_min" => return Some((validity.as_secs() / 60).max(1).to_string()),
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
                url = with_query(&url, query);
                None
            }
            None if is_json => Some(("application/json", text)),
            None => Some(("application/x-www-form-urlencoded", text)),
        };
        Self {
            url,
            authorization: basic_auth(account, password).filter(|_| !template.contains("{password}")),
            body,
            parts: u8::try_from(encoded.parts.len()).unwrap_or(u8::MAX),
        }
    }

    /// Returns the response, and as much of its body as arrived.
    fn send(&self, client: &Client) -> Result<(Response, String), Failure> {
        let header = self.authorization.as_deref().map(|value| ("Authorization", value));
        let body = self.body.as_ref().map(|(media_type, text)| (*media_type, text.as_str()));
        let mut response = client.send_as(&self.url, header.as_slice(), body, limits::TIMEOUT)?;
        let mut body = Vec::new();
        let _ = response.body_mut().as_reader().take(limits::RESPONSE_BYTES).read_to_end(&mut body);
        Ok((response, String::from_utf8_lossy(&body).into_owned()))
    }
}
