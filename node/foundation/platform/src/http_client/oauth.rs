//! OAuth 2 access tokens by the client credentials and refresh token grants (RFC 6749 §4.4, §6).

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use parking_lot::Mutex;
use rustls_pki_types::CertificateDer;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use url::form_urlencoded::byte_serialize;

use super::{TIMED_OUT, agent, describe_error, parse_json};
use crate::alarms::wall;
use crate::limits;
use crate::operator_error::printable;

/// The token lifetime assumed if the server states none, which is the case with Salesforce.
const DEFAULT_LIFETIME_S: u64 = 3_600;

/// One entry per grant configured since startup, shared by all its users.
static CACHE: Mutex<BTreeMap<String, Arc<Mutex<Tokens>>>> = Mutex::new(BTreeMap::new());

#[derive(Clone, PartialEq, Eq)]
pub struct OAuth {
    pub(crate) token_url: String,
    pub(crate) client_id: String,
    pub(crate) client_secret: String,
    pub(crate) scope: Option<String>,
    /// The initial refresh token; `None` selects client credentials.
    pub(crate) refresh_token: Option<String>,
    pub(crate) authorities: Vec<CertificateDer<'static>>,
}

/// The latest tokens of a grant.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Tokens {
    /// A hash of the OAuth configuration that the tokens belong to.
    pub grant: String,
    /// Counts renewals.
    pub serial: u64,
    pub access: String,
    refresh: Option<String>,
    renew_at_ms: u64,
}

/// The value of an `Authorization` header (RFC 7617).
pub fn basic_auth(user: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
}

impl OAuth {
    /// Returns an unexpired access token other than `rejected`, blocking while a new one is requested. `replicated`
    /// holds the cluster's tokens, which are adopted if they are newer than this node's. `on_renewal` is called with
    /// newly issued tokens.
    pub fn access_token(
        &self,
        rejected: Option<&str>,
        replicated: Option<Tokens>,
        on_renewal: impl FnOnce(&Tokens),
    ) -> Result<String, String> {
        let failed = |reason: &str| format!("OAuth token request failed: {reason}");
        let grant = self.grant_key();
        let entry = Arc::clone(CACHE.lock().entry(grant.clone()).or_default());
        let mut tokens = entry.try_lock_for(limits::TOKEN_REQUEST_TIMEOUT).ok_or_else(|| failed(TIMED_OUT))?;
        if let Some(newer) = replicated.filter(|other| other.grant == grant && other.serial > tokens.serial) {
            *tokens = newer;
        }
        if wall().0 >= tokens.renew_at_ms || rejected == Some(tokens.access.as_str()) {
            *tokens = self.renew(&tokens).map_err(|reason| failed(&reason))?;
            on_renewal(&tokens);
        }
        Ok(tokens.access.clone())
    }

    /// The cache key of this grant. With a refresh token it omits the client secret and scope, so that changing them
    /// does not discard the rotated refresh tokens.
    fn grant_key(&self) -> String {
        let (secret, scope) = match &self.refresh_token {
            Some(token) => (token, ""),
            None => (&self.client_secret, self.scope.as_deref().unwrap_or_default()),
        };
        let identity = format!("{}\n{}\n{secret}\n{scope}", self.token_url, self.client_id);
        blake3::hash(identity.as_bytes()).to_string()
    }

    fn renew(&self, previous: &Tokens) -> Result<Tokens, String> {
        let refresh = previous.refresh.as_deref().or(self.refresh_token.as_deref());
        let mut form = match refresh {
            Some(token) => vec![("grant_type", "refresh_token"), ("refresh_token", token)],
            None => vec![("grant_type", "client_credentials")],
        };
        form.extend(self.scope.as_deref().map(|scope| ("scope", scope)));
        let encode = |text: &str| byte_serialize(text.as_bytes()).collect::<String>();
        let authorization = basic_auth(&encode(&self.client_id), &encode(&self.client_secret));
        let (mut status, mut reply) = self.post(&form, Some(&authorization))?;
        // RFC 6749 §2.3.1 requires support for Basic authentication, but many servers accept client credentials only in
        // the form body.
        if status < 429 && !reply["access_token"].is_string() && reply["error"] != "invalid_grant" {
            form.extend([("client_id", self.client_id.as_str()), ("client_secret", self.client_secret.as_str())]);
            (status, reply) = self.post(&form, None)?;
        }
        let text = |field: &str| reply[field].as_str().filter(|text| !text.is_empty());
        let Some(access) = text("access_token").filter(|_| status < 300) else {
            return Err(describe_rejection(status, &reply));
        };
        let lifetime_s = reply["expires_in"].as_u64().or_else(|| text("expires_in")?.parse().ok());
        // Renew after 90% of the lifetime.
        let usable_ms = lifetime_s.unwrap_or(DEFAULT_LIFETIME_S).saturating_mul(900);
        Ok(Tokens {
            grant: self.grant_key(),
            serial: previous.serial + 1,
            access: access.to_owned(),
            refresh: refresh.map(|old| text("refresh_token").unwrap_or(old).to_owned()),
            renew_at_ms: wall().0.saturating_add(usable_ms),
        })
    }

    fn post(&self, form: &[(&str, &str)], authorization: Option<&str>) -> Result<(u16, Value), String> {
        let mut request = agent(&self.authorities).post(&self.token_url).header("Accept", "application/json");
        if let Some(authorization) = authorization {
            request = request.header("Authorization", authorization);
        }
        let request = request.config().timeout_global(Some(limits::TOKEN_REQUEST_TIMEOUT)).build();
        let mut response = request.send_form(form.iter().copied()).map_err(|reason| describe_error(&reason))?;
        let body = response.body_mut().with_config().limit(limits::TOKEN_RESPONSE_BYTES).read_to_vec();
        let reply = parse_json(&body.map_err(|reason| describe_error(&reason))?).unwrap_or_default();
        Ok((response.status().as_u16(), reply))
    }
}

/// Describes a rejected token request. `error_description` is omitted because servers quote tokens in it. Microsoft
/// Entra ID reports the cause in `error_codes`.
fn describe_rejection(status: u16, reply: &Value) -> String {
    let error = reply["error"].as_str().filter(|error| !error.is_empty());
    let error = printable(&format!("{:.64}", error.unwrap_or("no access token")));
    let codes = reply["error_codes"].as_array().into_iter().flatten();
    let causes = codes.filter_map(Value::as_u64).take(4).map(|code| {
        let meaning = match code {
            7_000_215 => ": invalid client secret",
            7_000_222 => ": the client secret has expired",
            700_016 => ": unknown application",
            700_082 => ": the refresh token has expired",
            _ => "",
        };
        format!("AADSTS{code}{meaning}")
    });
    let details: Vec<String> = std::iter::once(format!("HTTP {status}")).chain(causes).collect();
    format!("{error} ({})", details.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejection_includes_entra_error_code() {
        let reply =
            serde_json::json!({"error": "invalid_client", "error_description": "s3cret", "error_codes": [7_000_222]});
        assert_eq!(
            crate::external_error::redact(&describe_rejection(401, &reply)),
            "invalid_client (HTTP 401, AADSTS7000222: the client secret has expired)"
        );
    }
}
