//! Single sign-on: the OpenID Connect authorisation code flow with PKCE (RFC 7636).
//!
//! The browser carries the pending login in a sealed cookie, so any node can finish it. Linked users are matched
//! by issuer and subject, never by e-mail address, which a provider may change or reassign.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use parking_lot::Mutex;
use ring::digest::{SHA256, digest};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use strowger_model::security::user::Credential;
use strowger_model::time::TimeMs;
use strowger_platform::config::oidc::Oidc;
use strowger_platform::http_client;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::secrets::generate_token_secret;
use tokio::sync::Semaphore;

use super::id_token::{self, ExpectedClaims, Identity};
use super::{acquire_permit, blocking, directory, invited_user, start_session};
use crate::NodeContext;
use crate::commit::internal_error;
use crate::error::ApiError;

/// The time a user has to authenticate at the provider.
pub const PENDING_MS: u64 = 600_000;
/// Limits of requests to the provider.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const REQUESTS_MAX: usize = 8;
const RESPONSE_BYTES_MAX: u64 = 1 << 20;
/// Lifetime of cached discovery metadata. Keys are fetched for each login, so rotation needs no handling.
const METADATA_TTL: Duration = Duration::from_secs(300);

/// Tolerance for rounding, and for clock offsets between the provider's servers.
const AUTH_TIME_LEEWAY_S: f64 = 10.0;
/// Google cannot be asked to reauthenticate a user; it offers only its account chooser.
const GOOGLE: &str = "https://accounts.google.com";

/// A login that awaits the provider's redirect.
#[derive(Clone, Serialize, Deserialize)]
pub struct PendingSsoLogin {
    /// The origin under which the browser reaches the cluster.
    pub origin: String,
    /// The path to open afterwards.
    pub next: String,
    /// The invitation whose user is linked to the identity.
    pub invitation: Option<String>,
    /// The user name and groups are requested too.
    #[serde(default)]
    wants_profile: bool,
    state: String,
    nonce: String,
    verifier: String,
    expires_at: TimeMs,
}

impl PendingSsoLogin {
    /// Opens the cookie of a login that this browser began with this `state`.
    pub fn open(context: &NodeContext, cookie: &str, state: &str) -> Option<Self> {
        let plain = context.vault.open_login(&URL_SAFE_NO_PAD.decode(cookie).ok()?)?;
        let pending: Self = serde_json::from_slice(&plain).ok()?;
        (pending.state == state && context.now() < pending.expires_at).then_some(pending)
    }

    /// An invitation must not link a session that was open at the provider before this login began.
    fn require_reauthentication(&self, auth_age_s: Option<f64>, now: TimeMs) -> Result<(), OperatorError> {
        let elapsed = Duration::from_millis(now.since(self.expires_at.before(PENDING_MS)));
        match auth_age_s {
            Some(age) if age > elapsed.as_secs_f64() + AUTH_TIME_LEEWAY_S => Err(OperatorError::new(
                code::SSO_STALE_SESSION,
                "the identity provider reused an earlier session",
                "log out at the provider, or open the invitation in a private window",
            )),
            Some(_) => Ok(()),
            None => {
                tracing::warn!("linking an identity without proof of reauthentication: the ID token has no auth_time");
                Ok(())
            }
        }
    }

    fn redirect_uri(&self) -> String {
        format!("{}/login/callback", self.origin)
    }
}

/// Begins a login. Returns the provider's URL and the value of the cookie.
pub async fn begin(
    context: &NodeContext,
    origin: String,
    next: String,
    invitation: Option<String>,
) -> Result<(String, String), ApiError> {
    if let Some(invitation) = &invitation {
        invited_user(context, invitation)?;
    }
    let pending = PendingSsoLogin {
        origin,
        next,
        wants_profile: invitation.is_none() && directory::is_in_use(context),
        invitation,
        state: generate_token_secret(),
        nonce: generate_token_secret(),
        verifier: generate_token_secret(),
        expires_at: context.now().plus(PENDING_MS),
    };
    let plain = serde_json::to_vec(&pending).map_err(|error| internal_error(&error))?;
    let url = with_provider(context, move |provider| provider.authorisation_url(&pending)).await?;
    Ok((url, URL_SAFE_NO_PAD.encode(context.vault.seal_login(&plain))))
}

/// Redeems an authorisation code, and returns the session token.
pub async fn finish(
    context: &NodeContext,
    pending: &PendingSsoLogin,
    grant: String,
    source: IpAddr,
) -> Result<String, ApiError> {
    let (login, now) = (pending.clone(), context.now());
    let (credential, identity) = with_provider(context, move |provider| provider.redeem(&login, &grant, now)).await?;
    if let Some(invitation) = &pending.invitation {
        pending.require_reauthentication(identity.auth_age_s, context.now())?;
        let user = invited_user(context, invitation)?;
        return start_session(context, &user, source, None, Some(credential)).await;
    }
    let user = directory::resolve(context, &credential, &identity.claims).await?;
    start_session(context, &user, source, None, user.credential.is_none().then_some(credential)).await
}

async fn with_provider<T: Send + 'static>(
    context: &NodeContext,
    work: impl FnOnce(&Provider) -> Result<T, String> + Send + 'static,
) -> Result<T, ApiError> {
    let provider = context.logins.provider.get().cloned();
    let provider = provider
        .ok_or_else(|| ApiError::bad_request("single sign-on is not configured", "set [oidc] in every node file"))?;
    let permit = acquire_permit(&provider.requests).await?;
    blocking(permit, move || work(&provider).map_err(|reason| sso_failure_error(&reason))).await
}

/// Logs why single sign-on failed, and returns an error without the details.
pub fn sso_failure_error(reason: &str) -> ApiError {
    tracing::warn!(code = code::SSO_FAILED, reason, "single sign-on failed");
    ApiError::new(code::SSO_FAILED, "single sign-on failed", "try again; the node's log has the cause")
}

/// The client of an identity provider.
pub struct Provider {
    config: Oidc,
    requests: Arc<Semaphore>,
    metadata: Mutex<Option<(Instant, Metadata)>>,
}

/// OpenID Connect Discovery §3.
#[derive(Clone, Deserialize)]
struct Metadata {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    userinfo_endpoint: Option<String>,
    #[serde(default)]
    scopes_supported: Vec<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

impl Provider {
    /// Creates the client. The provider is first contacted by a login.
    pub fn new(config: Oidc) -> Arc<Self> {
        Arc::new(Self { config, requests: Arc::new(Semaphore::new(REQUESTS_MAX)), metadata: Mutex::default() })
    }

    fn authorisation_url(&self, pending: &PendingSsoLogin) -> Result<String, String> {
        let Metadata { authorization_endpoint: endpoint, scopes_supported, .. } = self.discover()?;
        // Entra ID rejects a scope that it does not know.
        let is_wanted = |scope: &&str| pending.wants_profile && scopes_supported.iter().any(|known| known == scope);
        let scopes = ["openid"].into_iter().chain(["profile", "email", "groups"].into_iter().filter(is_wanted));
        let challenge = URL_SAFE_NO_PAD.encode(digest(&SHA256, pending.verifier.as_bytes()));
        // On a shared computer, a colleague may still be logged in at the provider. `max_age` also makes
        // `auth_time` mandatory (Core §3.1.2.1).
        let reauthentication: &[(&str, &str)] = match pending.invitation {
            None => &[],
            Some(_) if self.config.issuer.trim_end_matches('/') == GOOGLE => &[("prompt", "select_account")],
            Some(_) => &[("prompt", "login"), ("max_age", "0")],
        };
        let query = form_urlencoded::Serializer::new(String::new())
            .append_pair("response_type", "code")
            .append_pair("scope", &Vec::from_iter(scopes).join(" "))
            .append_pair("client_id", &self.config.client_id)
            .append_pair("redirect_uri", &pending.redirect_uri())
            .append_pair("state", &pending.state)
            .append_pair("nonce", &pending.nonce)
            .append_pair("code_challenge", &challenge)
            .append_pair("code_challenge_method", "S256")
            .extend_pairs(reauthentication)
            .finish();
        let separator = if endpoint.contains('?') { '&' } else { '?' };
        Ok(format!("{endpoint}{separator}{query}"))
    }

    fn redeem(&self, pending: &PendingSsoLogin, grant: &str, now: TimeMs) -> Result<(Credential, Identity), String> {
        let (metadata, redirect_uri) = (self.discover()?, pending.redirect_uri());
        let client_id = self.config.client_id.as_str();
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", grant),
            ("redirect_uri", redirect_uri.as_str()),
            ("code_verifier", pending.verifier.as_str()),
        ];
        let request = http_client::agent(&self.config.roots).post(&metadata.token_endpoint);
        let mut request = request.config().timeout_global(Some(REQUEST_TIMEOUT)).build();
        let methods = metadata.token_endpoint_auth_methods_supported.as_ref();
        let has_basic = methods.is_none_or(|all| all.iter().any(|method| method == "client_secret_basic"));
        match self.config.client_secret.as_deref() {
            Some(secret) if has_basic => {
                // RFC 6749 §2.3.1.
                let pair = [client_id, secret].map(url_encode).join(":");
                request = request.header("Authorization", format!("Basic {}", STANDARD.encode(pair)));
            }
            Some(secret) => form.extend([("client_id", client_id), ("client_secret", secret)]),
            None => form.push(("client_id", client_id)),
        }
        let tokens: Value = parse(&metadata.token_endpoint, request.send_form(form))?;
        let token = tokens["id_token"].as_str().ok_or("the token response has no ID token")?;
        let jwks: Value = self.fetch(&metadata.jwks_uri, None)?;
        let expected =
            ExpectedClaims { issuer: &metadata.issuer, client_id, nonce: &pending.nonce, now_s: now.0 / 1_000 };
        let mut identity = id_token::validate(token, &jwks, &expected)
            .map_err(|part| format!("the ID token has an invalid {part}"))?;
        // Okta and others leave the groups out of an ID token that comes with an access token.
        let has_groups = ["groups", "roles"].iter().any(|claim| !identity.claims[claim].is_null());
        if let Some((url, access_token)) = metadata.userinfo_endpoint.zip(tokens["access_token"].as_str())
            && pending.wants_profile
            && !(has_groups && identity.claims["preferred_username"].is_string())
        {
            let profile: serde_json::Map<String, Value> = self.fetch(&url, Some(access_token))?;
            // Core §5.3.2.
            if profile.get("sub") != identity.claims.get("sub") {
                return Err(format!("{url} describes another subject"));
            }
            for (name, value) in profile {
                if identity.claims[&name].is_null() {
                    identity.claims[&name] = value;
                }
            }
        }
        Ok((Credential::Oidc { issuer: metadata.issuer, subject: identity.subject.clone() }, identity))
    }

    fn discover(&self) -> Result<Metadata, String> {
        let cached = self.metadata.lock().clone();
        if let Some((_, metadata)) = cached.filter(|(at, _)| at.elapsed() < METADATA_TTL) {
            return Ok(metadata);
        }
        let issuer = self.config.issuer.trim_end_matches('/');
        let metadata: Metadata = self.fetch(&format!("{issuer}/.well-known/openid-configuration"), None)?;
        if metadata.issuer.trim_end_matches('/') != issuer {
            return Err(format!("the provider's issuer is {:.200}, not {issuer}", metadata.issuer));
        }
        let endpoints = [&metadata.authorization_endpoint, &metadata.token_endpoint, &metadata.jwks_uri];
        if let Some(url) =
            endpoints.into_iter().chain(&metadata.userinfo_endpoint).find(|url| !Oidc::is_secure_url(url))
        {
            return Err(format!("the provider's endpoint {url:.200} is not HTTPS"));
        }
        *self.metadata.lock() = Some((Instant::now(), metadata.clone()));
        Ok(metadata)
    }

    fn fetch<T: DeserializeOwned>(&self, url: &str, token: Option<&str>) -> Result<T, String> {
        let mut request = http_client::agent(&self.config.roots).get(url);
        if let Some(token) = token {
            request = request.header("Authorization", format!("Bearer {token}"));
        }
        parse(url, request.config().timeout_global(Some(REQUEST_TIMEOUT)).build().call())
    }
}

fn parse<T: DeserializeOwned>(
    url: &str,
    response: Result<ureq::http::Response<ureq::Body>, ureq::Error>,
) -> Result<T, String> {
    let failed = |error: ureq::Error| format!("{url}: {}", http_client::describe_error(&error));
    let mut response = response.map_err(failed)?;
    let body = response.body_mut().with_config().limit(RESPONSE_BYTES_MAX).read_to_string().map_err(failed)?;
    if !response.status().is_success() {
        return Err(format!("{url}: HTTP {}: {body:.200}", response.status()));
    }
    serde_json::from_str(&body).map_err(|error| format!("{url}: {error}"))
}

pub fn url_encode(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}
