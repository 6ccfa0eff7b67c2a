//! Applies the site's `[[credential]]` to an integration's requests, and replicates rotated refresh tokens.

use std::sync::{Arc, mpsc};

use strowger_actors::command_client::CommandClient;
use strowger_cluster::Cluster;
use strowger_model::command::Command;
use strowger_model::ids::{Extension, LookupName, TenantId};
use strowger_model::site::{CredentialSpec, Site};
use strowger_state::SharedState;
use strowger_supervisor::task;
use ureq::http::Response;
use url::Url;

use super::oauth::{OAuth, Tokens, basic_auth};
use super::parse_ca_certificates;
use crate::limits;
use crate::secrets::Vault;

const AUTHORIZATION: &str = "Authorization";

/// Resolves an integration's credential for each request, so that changes apply immediately.
#[derive(Clone)]
pub struct Credential {
    pub cluster: Cluster,
    pub state: SharedState,
    pub vault: Arc<Vault>,
    pub tenant: TenantId,
    /// As in `applies_to`, such as `webhook:shop`.
    pub integration: String,
}

impl Credential {
    /// Calls `send` with the header that authenticates a request to `url`.
    pub fn authorize<B>(
        &self,
        url: &str,
        send: impl Fn(Option<(&str, &str)>) -> Result<Response<B>, String>,
    ) -> Result<Response<B>, String> {
        let site = self.state.read().site(&self.tenant).cloned();
        let found = site.as_ref().and_then(|site| site.credential_of(&self.integration));
        let Some((site, (name, spec))) = site.as_ref().zip(found) else {
            return send(None);
        };
        let origin = |url: &str| Url::parse(url).ok().map(|url| url.origin());
        if site.integration_url(&self.integration).and_then(|url| origin(&url)) != origin(url) {
            return Err(format!("credential {name} is bound to a different origin"));
        }
        let bearer = |token: &str| send(Some((AUTHORIZATION, format!("Bearer {token}").as_str())));
        if spec.token_url.is_none() {
            let secret = self.open_secret(site, name, &CredentialSpec::secret(name))?;
            return match spec.header.as_deref() {
                Some(header) => send(Some((header, secret.as_str()))),
                None => {
                    let login = basic_auth(spec.user.as_deref().unwrap_or_default(), &secret);
                    send(Some((AUTHORIZATION, login.as_str())))
                }
            };
        }
        let oauth = self.oauth(site, name, spec)?;
        let token = self.access_token(name, &oauth, None)?;
        let response = bearer(&token)?;
        if response.status().as_u16() != 401 {
            return Ok(response);
        }
        bearer(&self.access_token(name, &oauth, Some(&token))?)
    }

    /// An access token other than `rejected`, for XOAUTH2 at `servers`; `None` without a credential. Blocks.
    pub fn sasl_token(&self, servers: &str, rejected: Option<&str>) -> Result<Option<String>, String> {
        let site = self.state.read().site(&self.tenant).cloned();
        let found = site.as_ref().and_then(|site| site.credential_of(&self.integration));
        let Some((site, (name, spec))) = site.as_ref().zip(found) else {
            return Ok(None);
        };
        if site.integration_url(&self.integration).as_deref() != Some(servers) {
            return Err(format!("credential {name} is bound to a different origin"));
        }
        self.access_token(name, &self.oauth(site, name, spec)?, rejected).map(Some)
    }

    fn open_secret(&self, site: &Site, name: &str, secret: &LookupName) -> Result<String, String> {
        let secret = self.vault.host_secret(&*self.cluster.rows(), site, secret);
        secret
            .ok_or_else(|| format!("secret of credential {name} missing; reapply the site file with its secret files"))
    }

    fn oauth(&self, site: &Site, name: &str, spec: &CredentialSpec) -> Result<OAuth, String> {
        Ok(OAuth {
            token_url: spec.token_url.clone().unwrap_or_default(),
            client_id: spec.client_id.clone().unwrap_or_default(),
            client_secret: self.open_secret(site, name, &CredentialSpec::secret(name))?,
            scope: spec.scope.clone(),
            refresh_token: spec
                .has_refresh_token
                .then(|| self.open_secret(site, name, &CredentialSpec::refresh_token(name)))
                .transpose()?,
            authorities: parse_ca_certificates(spec.ca_certs.as_deref().unwrap_or_default())?,
        })
    }

    fn access_token(&self, name: &str, oauth: &OAuth, rejected: Option<&str>) -> Result<String, String> {
        let row = Extension::from(format!("oauth {name}"));
        oauth.access_token(rejected, self.replicated(&row), |tokens| {
            if oauth.refresh_token.is_some() {
                self.commit(&row, tokens);
            }
        })
    }

    /// Blocks until new tokens are committed. It runs under the grant's lock, so concurrent callers wait too.
    /// After the timeout they proceed: failing the request would not restore the previous refresh token.
    fn commit(&self, row: &Extension, tokens: &Tokens) {
        let (done, committed) = mpsc::channel();
        let replication = self.clone().replicate(row.clone(), tokens.clone());
        task::spawn(async move {
            replication.await;
            let _ = done.send(());
        });
        if committed.recv_timeout(limits::TOKEN_COMMIT_TIMEOUT).is_err() {
            let integration = &self.integration;
            tracing::warn!(integration, "OAuth refresh token not replicated yet; retrying");
        }
    }

    fn replicated(&self, row: &Extension) -> Option<Tokens> {
        let plain = self.vault.named_secret(&*self.cluster.rows(), &self.tenant, row)?;
        serde_json::from_slice(&plain).ok()
    }

    /// Commits the tokens to the log. It keeps retrying during a loss of quorum, because the previous refresh token may
    /// no longer be valid.
    async fn replicate(self, row: Extension, tokens: Tokens) {
        let plain = serde_json::to_vec(&tokens).expect("strings and numbers serialise");
        let command = Command::SecretSet {
            tenant: self.tenant.clone(),
            name: row.clone(),
            sealed: Some(self.vault.seal_named(&self.tenant, &row, &plain)),
        };
        let commands = CommandClient::new(Arc::new(self.cluster.clone()));
        while self.replicated(&row).is_none_or(|stored| stored.grant != tokens.grant || stored.serial < tokens.serial)
            && commands.propose(&command, limits::TOKEN_REQUEST_TIMEOUT).await.is_err()
        {
            tokio::time::sleep(limits::TOKEN_REQUEST_TIMEOUT / 10).await;
        }
    }
}
