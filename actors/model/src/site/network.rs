//! The public DNS name, TURN servers, and credentials for outbound HTTP requests.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{LookupSource, Site};
use crate::ids::{AccountId, CrmName, CrmSyncName, LookupName, WebhookName};

const HTTPS_PORT: u16 = 443;

/// HTTPS under one DNS name on all service addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct Web {
    /// The DNS name, in lower case.
    pub name: String,
    #[default(HTTPS_PORT)]
    pub port: u16,
}

impl Web {
    /// The base URL, without a trailing slash.
    pub fn origin(&self) -> String {
        match self.port {
            HTTPS_PORT => format!("https://{}", self.name),
            port => format!("https://{}:{port}", self.name),
        }
    }
}

/// A translation of the web pages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TranslationSpec {
    /// The validated file, in the format of `node/web/languages`.
    pub json: String,
}

/// A TURN server for browsers (RFC 8656).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TurnSpec {
    /// `turn:` and `turns:` URIs (RFC 7065).
    pub urls: Vec<String>,
    /// A static user name. Without one, temporary credentials are derived from the secret.
    pub user: Option<String>,
}

impl TurnSpec {
    pub fn secret(name: &str) -> LookupName {
        LookupName::from(format!("turn {name}"))
    }
}

/// Credentials for an HTTP API. Exactly one of `header`, `user` and `token_url` is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialSpec {
    /// The integrations that send it, such as `webhook:shop`.
    pub applies_to: Vec<String>,
    /// The header that carries the secret as an API key.
    pub header: Option<String>,
    /// The user for Basic authentication.
    pub user: Option<String>,
    /// The OAuth 2 token endpoint.
    pub token_url: Option<String>,
    pub client_id: Option<String>,
    pub scope: Option<String>,
    /// Uses the refresh token grant instead of client credentials.
    pub has_refresh_token: bool,
    /// CA certificates (PEM) of the token endpoint.
    #[serde(rename = "authorities")]
    pub ca_certs: Option<String>,
}

impl CredentialSpec {
    pub fn secret(name: &str) -> LookupName {
        LookupName::from(format!("credential {name}"))
    }

    /// The name under which its initial refresh token is stored.
    pub fn refresh_token(name: &str) -> LookupName {
        LookupName::from(format!("credential {name} (refresh token)"))
    }
}

/// The layout and pagination of a CRM sync's JSON responses. Paths are field names joined by dots.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JsonSource {
    /// The path of the customer array. `None` if the source is not JSON.
    pub items: Option<String>,
    /// Maps each customer column to the path of its value within an item.
    pub fields: BTreeMap<String, String>,
    /// The path of the next page's URL or cursor.
    pub next_page: Option<String>,
    /// The query parameter for the cursor or page number.
    pub page_parameter: Option<String>,
}

impl Site {
    /// The URL of an integration such as `webhook:shop`, if it exists and can have a credential.
    pub fn integration_url(&self, integration: &str) -> Option<String> {
        let host = match integration.split_once(':')? {
            ("transcription", name) => return Some(self.transcription.get(name)?.url.clone()),
            ("summary", name) => return Some(self.summaries.get(name)?.url.clone()),
            ("look_up", name) => self.lookups.get(&LookupName::from(name))?.from.clone(),
            ("copy", name) => self.syncs.get(&CrmSyncName::from(name))?.from.host(),
            ("crm", name) => self.crms.get(&CrmName::from(name))?.calls.as_ref()?.host(),
            ("bot", name) => return Some(self.bots.get(name)?.url.clone()),
            ("stream", name) => return Some(self.streams.get(name)?.url.clone()),
            ("webhook", name) => {
                return Some(self.webhooks.get(&WebhookName::from(name))?.url.clone());
            }
            ("email" | "sms" | "connector", _) => {
                return Some(self.accounts.get(&AccountId::from(integration))?.endpoint.clone());
            }
            _ => return None,
        };
        match host {
            LookupSource::Url(url) => Some(url),
            LookupSource::Customers | LookupSource::Line(_) => None,
        }
    }

    /// The credential of an integration, with its name.
    pub fn credential_of(&self, integration: &str) -> Option<(&String, &CredentialSpec)> {
        self.credentials.iter().find(|(_, spec)| spec.applies_to.iter().any(|name| name == integration))
    }

    /// Maps the name of each credential, account, transcription, summary and TURN secret to all the URLs that it is sent to.
    /// Binding a secret to its recipients prevents a site edit from redirecting it to another host.
    pub(super) fn network_secrets(&self) -> BTreeMap<LookupName, LookupSource> {
        let mut secrets = BTreeMap::new();
        for (name, spec) in self.transcription.iter().filter(|(_, spec)| spec.has_secret) {
            secrets.insert(super::TranscriptionSpec::secret(name), LookupSource::Url(spec.url.clone()));
        }
        for (name, spec) in self.summaries.iter().filter(|(_, spec)| spec.has_secret) {
            secrets.insert(super::SummarySpec::secret(name), LookupSource::Url(spec.url.clone()));
        }
        for (name, spec) in &self.credentials {
            let urls = spec.applies_to.iter().filter_map(|integration| self.integration_url(integration));
            let urls = Vec::from_iter(urls.collect::<BTreeSet<_>>()).join(" ");
            let token_url = spec.token_url.as_deref().unwrap_or_default();
            let recipients = LookupSource::Url(format!("{token_url} {urls}"));
            if spec.has_refresh_token {
                secrets.insert(CredentialSpec::refresh_token(name), recipients.clone());
            }
            secrets.insert(CredentialSpec::secret(name), recipients);
        }
        for (id, spec) in self.accounts.iter().filter(|(_, spec)| spec.has_secret) {
            secrets.insert(id.secret(), LookupSource::Url(spec.endpoint.clone()));
        }
        for (id, spec) in &self.accounts {
            if spec.email.has_smtp_password {
                secrets.insert(id.smtp_secret(), LookupSource::Url(spec.email.smtp.clone()));
            }
        }
        for (name, spec) in &self.turn {
            // With a static user, browsers receive the secret itself, so the user is part of the binding too.
            let user = spec.user.as_deref().unwrap_or_default();
            let recipients = format!("{user} {}", spec.urls.join(" "));
            secrets.insert(TurnSpec::secret(name), LookupSource::Url(recipients));
        }
        secrets
    }

    /// The name of a configured network setting that requires feature level 2, if any.
    pub(crate) fn level_2_network_key(&self) -> Option<&'static str> {
        let keys = [
            (!self.transcription.is_empty(), "[[transcription]]"),
            (!self.keywords.is_empty(), "[[keyword]]"),
            (!self.training.is_empty(), "[[training]]"),
            (self.web.is_some(), "[web]"),
            (!self.turn.is_empty(), "[[turn]]"),
            (!self.credentials.is_empty(), "[[credential]]"),
            (self.syncs.values().any(|spec| spec.json.items.is_some()), "`items` of a CRM sync"),
        ];
        keys.into_iter().find_map(|(is_set, key)| is_set.then_some(key))
    }
}
