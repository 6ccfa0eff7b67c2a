//! `[[credential]]`: API keys, Basic authentication and OAuth 2 for outbound HTTP requests.

use axum::http::HeaderName;
use strowger_api::site_spelling::Spelling;
use strowger_model::ids::{AccountId, CrmSyncName, LookupName};
use strowger_model::site::{AccountSpec, CredentialSpec, Site};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::{Located, Section};

use super::keys::SiteKey;
use super::lookup::is_cleartext;
use super::read::{SiteReader, insert_unique, invalid_value, read_name, value_error};
use super::webhook::check_url;
use super::{bind, display};
use crate::limits;

type CredentialKey = SiteKey<CredentialSpec>;

/// The site keeps these values in the stored spelling.
const APPLIES_TO: &str = "credential.applies_to";

pub(super) const CREDENTIAL: &[CredentialKey] = &[
    CredentialKey::manual("name", "\"shop\"", "name shown in errors").since(2).required(),
    CredentialKey::texts(
        "applies_to",
        "[\"webhook:shop\"]",
        "integrations that send it: `lookup:NAME`, `crm_sync:NAME`, `crm:NAME`, `webhook:NAME`, `bot:NAME`, `stream:NAME`, `email:NAME`, `sms:NAME`, `transcription:NAME`, `summary:NAME` or `connector:NAME`",
        |reader, spec, texts| {
            for text in texts {
                let id = Spelling::Stored.value(APPLIES_TO, &text.value).into_owned();
                check_integration(&reader.parsed.site, &text, &id)?;
                spec.applies_to.push(id);
            }
            Ok(())
        },
    ).since(2)
    .required()
    .display_with(|spec| display::list(spec.applies_to.iter().map(|id| Spelling::Standard.value(APPLIES_TO, id)))),
    CredentialKey::manual(
        "secret_file",
        "\"shop.secret\"",
        "file containing only the OAuth client secret, API key or password; stored encrypted",
    ).since(2)
    .details(
        "Secrets are limited to 8 KiB and bound to their URLs: changing a URL requires the secret files again.",
    )
    .required(),
    CredentialKey::bound(
        "token_url",
        "\"https://login.example/oauth/token\"",
        "OAuth 2 token endpoint",
        |spec| bind::parsed(&mut spec.token_url, parse_token_url),
    ).since(2)
    .details(
        "An access token is renewed by the first request after 90% of its lifetime (one hour if unstated), or \
         after a 401, in which case the request is repeated once. The client authenticates with Basic, or else \
         with form fields.",
    ),
    CredentialKey::bound(
        "header",
        "\"X-API-Key\"",
        "HTTP header in which the secret is sent verbatim",
        |spec| bind::parsed(&mut spec.header, parse_header_name),
    ).since(2)
    .details(
        "For a fixed token, use `Authorization`, and put the whole value, such as `Bearer abc123`, in \
         `secret_file`.",
    )
    .alternative_to("token_url"),
    CredentialKey::bound(
        "user",
        "\"pbx\"",
        "user for Basic authentication",
        |spec| bind::parsed(&mut spec.user, single_line),
    ).since(2)
    .alternative_to("header"),
    CredentialKey::bound(
        "client_id",
        "\"strowger\"",
        "OAuth client ID; required with `token_url`",
        |spec| bind::parsed(&mut spec.client_id, single_line),
    ).since(2),
    CredentialKey::bound(
        "scope",
        "\"contacts.read\"",
        "OAuth scopes, separated by spaces",
        |spec| bind::parsed(&mut spec.scope, single_line),
    ).since(2),
    CredentialKey::manual(
        "refresh_token_file",
        "\"orders.secret\"",
        "file containing only the initial refresh token; omit it for the client credentials grant",
    ).since(2)
    .details(
        "Obtain the first token from the provider. A request waits up to three seconds for a rotated one to be \
         replicated, so that it survives failover and reapplying the site. Prefer client credentials if refresh \
         tokens are strictly single-use: two nodes renewing at the same instant, a crash during renewal or a \
         restored backup can present a spent one. If `invalid_grant` persists, put a new token in the file and \
         apply the site.",
    )
    .display_with(|spec| display::secret(spec.has_refresh_token)),
    CredentialKey::bound(
        "ca_file",
        "\"company-ca.pem\"",
        "CA certificates (PEM) for `token_url`, replacing the default trust store",
        |spec| bind::ca_file(&mut spec.ca_certs),
    ).since(2),
];

const OAUTH_KEYS: [&str; 4] = ["client_id", "scope", "refresh_token_file", "ca_file"];

/// Headers that the HTTP client sets itself, and that therefore cannot carry an API key.
const RESERVED_HEADERS: [&str; 6] =
    ["accept", "connection", "content-length", "content-type", "host", "transfer-encoding"];

fn is_single_line(text: &str) -> bool {
    (1..=limits::API_TOKEN_BYTES).contains(&text.len()) && !text.contains(char::is_control)
}

pub(super) fn single_line(text: Located<String>) -> Result<String, OperatorError> {
    if is_single_line(&text.value) {
        return Ok(text.value);
    }
    let next = format!("use one line of 1 to {} bytes", limits::API_TOKEN_BYTES);
    Err(invalid_value(&text, "a valid value", &next))
}

/// Parses a file that contains a single-line secret, which may be as long as a JWT.
pub(super) fn parse_api_token(path: &Located<String>, bytes: &[u8]) -> Result<String, OperatorError> {
    let text = std::str::from_utf8(bytes).unwrap_or_default();
    let text = text.trim_end_matches(['\r', '\n']);
    if is_single_line(text) {
        return Ok(text.to_owned());
    }
    let what = format!("file \"{}\" does not contain a valid password or token", path.value);
    let next = format!("put only the secret in the file, on one line of at most {} bytes", limits::API_TOKEN_BYTES);
    Err(OperatorError::new(code::SITE_ATTACHMENT, what, next).at(path.location.clone()))
}

fn parse_token_url(text: Located<String>) -> Result<String, OperatorError> {
    check_url(&text)?;
    if is_cleartext(&text.value) {
        return Err(invalid_value(&text, "encrypted", "use an https URL"));
    }
    Ok(text.value)
}

fn parse_header_name(text: Located<String>) -> Result<String, OperatorError> {
    match text.value.parse::<HeaderName>() {
        Ok(name) if !RESERVED_HEADERS.contains(&name.as_str()) => Ok(text.value),
        _ => Err(invalid_value(&text, "a header name for an API key", "use a name such as X-API-Key")),
    }
}

fn check_integration(site: &Site, text: &Located<String>, id: &str) -> Result<(), OperatorError> {
    let Some(url) = site.integration_url(id) else {
        let next = "use lookup:NAME, crm_sync:NAME, crm:NAME, webhook:NAME, bot:NAME, stream:NAME, email:NAME, sms:NAME, transcription:NAME, summary:NAME or connector:NAME";
        return Err(invalid_value(text, "an integration with an HTTP URL", next));
    };
    let has_bearer = match id.split_once(':') {
        Some(("look_up", name)) => site.lookups.get(&LookupName::from(name)).is_some_and(|spec| spec.has_secret),
        Some(("transcription", name)) => site.transcription.get(name).is_some_and(|spec| spec.has_secret),
        Some(("summary", name)) => site.summaries.get(name).is_some_and(|spec| spec.has_secret),
        Some(("copy", name)) => site.syncs.get(&CrmSyncName::from(name)).is_some_and(|spec| spec.has_secret),
        _ => false,
    };
    let (what, next) = if is_cleartext(&url) {
        ("would send the credential unencrypted", "use an https URL, or wss for a WebSocket")
    } else if has_bearer {
        ("already has a bearer token", "remove its `secret_file`")
    } else if site.credential_of(id).is_some() {
        ("already has a credential", "list it in one [[credential]] only")
    } else {
        return Ok(());
    };
    Err(value_error(format!("{} {what}", text.value), next, &text.location))
}

impl SiteReader<'_> {
    /// Reads `[[credential]]`, after the integrations.
    pub(super) fn credential(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = self.read_keys(&[CREDENTIAL], &mut section)?;
        let name = read_name(&mut section, "name")?;
        if spec.applies_to.is_empty() {
            return Err(invalid_value(&name, "used", "list an integration in `applies_to`"));
        }
        if spec.token_url.is_some() {
            section.required("client_id")?;
        } else if let Some((key, location)) =
            OAUTH_KEYS.into_iter().find_map(|key| Some((key, section.key_location(key)?)))
        {
            let what = format!("`{key}` applies only to OAuth");
            return Err(value_error(what, "remove it, or use `token_url`", location));
        }
        self.store_secret(CredentialSpec::secret(&name.value), &section.required("secret_file")?)?;
        if let Some(path) = section.text("refresh_token_file")? {
            self.store_secret(CredentialSpec::refresh_token(&name.value), &path)?;
            spec.has_refresh_token = true;
        }
        insert_unique(&mut self.parsed.site.credentials, "credential", &name, spec)
    }

    /// Reads the secret of a channel account. It is bound to the account's `endpoint`.
    pub(super) fn account_secret(
        &mut self,
        id: &AccountId,
        spec: &mut AccountSpec,
        path: &Located<String>,
    ) -> Result<(), OperatorError> {
        spec.has_secret = true;
        self.store_secret(id.secret(), path)
    }

    /// Reads a secret file. Its content is stored encrypted under `name` when the site is applied.
    pub(super) fn store_secret(&mut self, name: LookupName, path: &Located<String>) -> Result<(), OperatorError> {
        let bytes = self.attachment(path)?;
        let secret = parse_api_token(path, bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes))?;
        self.parsed.lookups.insert(name, secret);
        Ok(())
    }
}
