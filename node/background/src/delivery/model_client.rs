//! The HTTP client of OpenAI-compatible endpoints: authentication, limits and the classification of errors.

use std::time::Duration;

use serde_json::Value;
use strowger_model::ids::LookupName;
use strowger_model::site::Site;
use strowger_platform::http_client::{self, Client, Destinations};
use strowger_service::NodeContext;

use crate::jobs::{Failure, Scope};

/// Timeout of one request. A large model on a CPU needs minutes.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(300);
/// A larger response is an error.
const RESPONSE_BYTES: u64 = 1 << 20;

/// Cheap to clone.
#[derive(Clone)]
pub struct ModelClient {
    client: Client,
    token: Option<String>,
}

impl ModelClient {
    /// Builds the client of an integration such as `summary:llm`, and decrypts its API key, if `secret` names one.
    pub fn new(
        context: &NodeContext,
        site: &Site,
        integration: String,
        (ca_certs, allow_private): (Option<&str>, bool),
        secret: Option<LookupName>,
    ) -> Result<Self, String> {
        let authorities = http_client::parse_ca_certificates(ca_certs.unwrap_or_default())?;
        let mut client =
            Client::new(&authorities, if allow_private { Destinations::Any } else { Destinations::Public });
        client.authenticate(context.credential(&site.tenant, integration));
        let decrypt = |name| {
            let token = context.vault.host_secret(&*context.cluster.rows(), site, &name);
            token.ok_or("the API key is missing; reapply the site file with its secret files")
        };
        Ok(Self { client, token: secret.map(decrypt).transpose()? })
    }

    /// Posts a body with its media type, and returns the string at a JSON pointer of the response. Blocking.
    pub fn post(&self, url: &str, body: (&str, &[u8]), pointer: &str) -> Result<String, Failure> {
        let bearer = self.token.as_ref().map(|token| format!("Bearer {token}"));
        let header = bearer.as_deref().map(|value| ("Authorization", value));
        let mut response = self.client.send_bytes(url, header.as_slice(), Some(body), REQUEST_TIMEOUT)?;
        let status = response.status().as_u16();
        let body = response.body_mut().with_config().limit(RESPONSE_BYTES).read_to_vec();
        let body = body.map_err(|error| Failure::unknown_outcome(http_client::describe_error(&error)))?;
        let json = http_client::parse_json(&body).unwrap_or_default();
        if let (200, Some(text)) = (status, json.pointer(pointer).and_then(Value::as_str))
            && json["error"].is_null()
        {
            return Ok(text.trim().to_owned());
        }
        let fields = [&json["error"]["message"], &json["error"], &json["detail"], &json["message"]];
        let mut message = match fields.into_iter().find_map(|field| field.as_str()) {
            Some(message) => message.to_owned(),
            None if status < 300 => {
                format!("the response is not JSON with a `{}` field", pointer.trim_start_matches('/'))
            }
            None => String::from_utf8_lossy(&body).into_owned(),
        };
        if let Some(token) = self.token.as_ref().filter(|token| !token.is_empty()) {
            message = message.replace(token, "***");
        }
        let mut failure = Failure::from_http(&response, &message);
        // A misconfigured model or language yields a 400 for every job, so it must not fail jobs permanently.
        if failure.scope == Scope::Permanent && status != 413 {
            failure.scope = Scope::Unclassified;
        }
        Err(failure)
    }
}
