//! The callbacks of HTTP gateways: inbound texts and delivery receipts. Any node serves them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;
use ring::{digest, hmac};
use serde_json::{Map, Value};
use strowger_model::conversation::Medium;
use strowger_model::ids::AccountId;
use strowger_model::site::{SmsAlphabet, SmsProtocol, SmsSpec};
use strowger_platform::http_client::parse_json;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use subtle::ConstantTimeEq;

use super::account::Account;
use super::receipt::Receipt;
use super::{alphabet, gateway_errors, limits, mms};
use crate::channels::connector::secret;

/// A request from a gateway.
pub struct Callback<'a> {
    pub account: &'a str,
    /// A receipt rather than a text.
    pub is_receipt: bool,
    /// The path and query, as sent.
    pub target: &'a str,
    /// `X-Twilio-Signature`.
    pub signature: &'a [u8],
    /// A form, a JSON object, or nothing.
    pub body: &'a [u8],
}

impl Callback<'_> {
    /// Authenticates and commits the callback. Returns the account's protocol.
    pub async fn handle(&self, context: &NodeContext) -> Result<SmsProtocol, ApiError> {
        let denied = || {
            let next =
                "check the account name, and the `token` parameter or, for Twilio, `callback_url` and the auth token";
            ApiError::new(code::FORBIDDEN, "SMS callback authentication failed", next)
        };
        let id = AccountId::new(Medium::Sms, self.account);
        let site = context.site().map_err(|_| denied())?;
        let account = Account { context, site: &site, id: &id, spec: site.accounts.get(&id).ok_or_else(denied)? };
        if !secret(context, &site, &id).is_ok_and(|password| self.is_authentic(account, &password)) {
            return Err(denied());
        }
        let fields = self.fields()?;
        if self.is_receipt {
            record_receipt(account, &fields).await?;
        } else {
            self.receive(account, &fields).await?;
        }
        Ok(account.spec.sms.protocol)
    }

    fn query(&self) -> &str {
        self.target.split_once('?').map_or("", |(_, query)| query)
    }

    /// A query parameter, which need not be UTF-8.
    fn parameter(&self, name: &str) -> Vec<u8> {
        let value = self.query().split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
        percent_decode_str(&value.unwrap_or_default().replace('+', " ")).collect()
    }

    fn is_authentic(&self, account: Account<'_>, password: &str) -> bool {
        match account.spec.sms.protocol {
            SmsProtocol::Smpp => false,
            SmsProtocol::Kannel | SmsProtocol::Http => {
                token(password).as_bytes().ct_eq(&self.parameter("token")).into()
            }
            SmsProtocol::Twilio => {
                // Twilio may drop the port before it signs.
                let origin = origin(account);
                let portless =
                    origin.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map(|(rest, _)| rest);
                let mut origins = portless.into_iter().chain([origin.as_str()]);
                origins.any(|origin| is_signed(password, format!("{origin}{}", self.target), self.body, self.signature))
            }
        }
    }

    /// The query and the body together.
    fn fields(&self) -> Result<Value, ApiError> {
        let form = |bytes: &[u8]| -> Map<String, Value> {
            form_urlencoded::parse(bytes).into_owned().map(|(name, value)| (name, value.into())).collect()
        };
        let mut fields = form(self.query().as_bytes());
        match parse_json(self.body) {
            Ok(Value::Object(object)) => fields.extend(object),
            _ if matches!(self.body.trim_ascii_start().first(), Some(b'{' | b'[')) => {
                return Err(ApiError::bad_request("the body is not a JSON object", "send one message per request"));
            }
            _ => fields.extend(form(self.body)),
        }
        Ok(fields.into())
    }

    async fn receive(&self, account: Account<'_>, fields: &Value) -> Result<(), ApiError> {
        let sms = &account.spec.sms;
        let (from, id) = (account.normalise_address(&required(sms, fields, "from")?, false), field(sms, fields, "id"));
        let mut text = match required(sms, fields, "text") {
            Err(_) if fields["MediaUrl0"].is_string() => String::new(),
            text => text?,
        };
        if sms.protocol == SmsProtocol::Kannel {
            let data = self.parameter("text");
            match fields["coding"].as_str() {
                Some("1") => {
                    return account.quarantine(&from, &data, id.as_deref(), "binary SMS").await;
                }
                Some("2") => text = alphabet::decode(&data, alphabet::UCS2, SmsAlphabet::Gsm).unwrap_or(text),
                _ => {}
            }
        }
        let signal = fields["OptOutType"].as_str();
        let to = field(sms, fields, "to").and_then(|to| account.other_number(&to));
        match account.admit((&from, to), text, id.as_deref(), signal).await? {
            Some(inbound) => mms::receive(account, inbound, fields).await,
            None => Ok(()),
        }
    }
}

async fn record_receipt(account: Account<'_>, fields: &Value) -> Result<(), ApiError> {
    let sms = &account.spec.sms;
    let status = required(sms, fields, "status")?;
    let status = match (sms.protocol, status.as_str()) {
        (SmsProtocol::Kannel, "1") => "delivered",
        (SmsProtocol::Kannel, "2") => "undelivered",
        (SmsProtocol::Kannel, "16") => "rejected",
        (_, status) => status,
    };
    let local_id = fields["strowger_id"].as_str().filter(|_| !sms.fields.contains_key("sent_id"));
    let id = local_id.map_or_else(|| required(sms, fields, "id"), |id| Ok(id.to_owned()))?;
    let error = field(sms, fields, "error");
    if gateway_errors::is_unsubscribed(sms, error.as_deref())
        && let Some(to) = fields["To"].as_str()
    {
        account.opt_out(&account.normalise_address(to, false)).await?;
    }
    let Some(Receipt { id, failure }) = Receipt::new(id, status, error.as_deref()) else {
        return Ok(());
    };
    for _ in 0..limits::RECEIPT_ATTEMPTS {
        let mut number = 1;
        while number < u8::MAX && account.receipt(&part_id(&id, number), failure.clone()).await? {
            number += 1;
        }
        if number > 1 {
            return Ok(());
        }
        // The receipt may have arrived before the sending node has recorded the gateway's response.
        tokio::time::sleep(limits::RETRY_DELAY).await;
    }
    Err(ApiError::not_found(format!("SMS with the ID {id:.64}")))
}

/// Derives an id for each part of a text. A gateway assigns one id and sends one receipt for the whole text, but bills
/// each part.
pub(super) fn part_id(id: &str, number: u8) -> String {
    format!("{id}#{number}")
}

/// The delivery receipt URL for the message `id`.
pub(super) fn receipt_url(account: Account<'_>, password: &str, id: &str) -> String {
    let name: String = form_urlencoded::byte_serialize(account.id.name().as_bytes()).collect();
    let url = format!("{}/sms/{}/receipt", origin(account), name.replace('+', "%20"));
    let query = format!("token={}&strowger_id={id}", token(password));
    match account.spec.sms.protocol {
        SmsProtocol::Twilio => url,
        // Kannel expands every percent sign.
        SmsProtocol::Kannel => format!("{}?{query}&status=%d", url.replace('%', "%%")),
        SmsProtocol::Http | SmsProtocol::Smpp => format!("{url}?{query}"),
    }
}

fn origin(account: Account<'_>) -> String {
    let public = account.site.web.as_ref().map(|web| web.origin());
    account.spec.sms.callback_url.clone().or(public).unwrap_or_default()
}

/// The callback token. It is a hash of the password, since URLs end up in logs.
fn token(password: &str) -> String {
    hex::encode(digest::digest(&digest::SHA256, password.as_bytes()))
}

/// Twilio signs the URL, followed by the sorted names and values of the form.
fn is_signed(password: &str, mut content: String, body: &[u8], signature: &[u8]) -> bool {
    let mut form: Vec<_> = form_urlencoded::parse(body).collect();
    form.sort();
    content.extend(form.into_iter().flat_map(|(name, value)| [name, value]));
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, password.as_bytes());
    STANDARD.decode(signature).is_ok_and(|tag| hmac::verify(&key, content.as_bytes(), &tag).is_ok())
}

fn field_name<'a>(sms: &'a SmsSpec, name: &'a str) -> &'a str {
    match (sms.protocol, name) {
        (SmsProtocol::Twilio, "from") => "From",
        (SmsProtocol::Twilio, "to") => "To",
        (SmsProtocol::Twilio, "text") => "Body",
        (SmsProtocol::Twilio, "id") => "MessageSid",
        (SmsProtocol::Twilio, "status") => "MessageStatus",
        (SmsProtocol::Twilio, "error") => "ErrorCode",
        (SmsProtocol::Twilio, "sent_id") => "sid",
        _ => sms.fields.get(name).map_or(name, String::as_str),
    }
}

/// Reads a field of a callback or response, using the name or dotted path that this gateway has for it.
pub(super) fn field(sms: &SmsSpec, fields: &Value, name: &str) -> Option<String> {
    let name = field_name(sms, name);
    match fields.get(name).or_else(|| fields.pointer(&format!("/{}", name.replace('.', "/"))))? {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

fn required(sms: &SmsSpec, fields: &Value, name: &str) -> Result<String, ApiError> {
    let path = field_name(sms, name);
    if path
        .split_once(".0")
        .is_some_and(|(list, _)| fields.pointer(&format!("/{}/1", list.replace('.', "/"))).is_some())
    {
        return Err(ApiError::bad_request("the callback has several messages", "send one message per request"));
    }
    let missing =
        || ApiError::bad_request(format!("the callback has no field \"{path}\""), "check the account's `fields`");
    field(sms, fields, name).ok_or_else(missing)
}
