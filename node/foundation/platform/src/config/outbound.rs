//! The node file's `[proxy]` section, and the TLS and OAuth keys of `[mail]`.

use std::net::IpAddr;
use std::path::Path;

use rustls_pki_types::DnsName;
use ureq::Proxy;

use super::MailConfig;
use crate::http_client::oauth::OAuth;
use crate::http_client::parse_ca_certificates;
use crate::http_client::proxy::{self, ProxySettings};
use crate::operator_error::{OperatorError, code};
use crate::toml_reader::{Located, Section};

type Text = Option<Located<String>>;

pub(super) fn text(section: &mut Section<'_, '_>, key: &'static str) -> Result<Text, OperatorError> {
    Ok(section.text(key)?.filter(|text| !text.value.is_empty()))
}

pub(super) fn invalid(at: &Located<String>, what: &str, next: &str) -> OperatorError {
    OperatorError::new(code::NODE_FILE_VALUE, what, next).at(at.location.clone())
}

pub(super) fn read_content(file: &Located<String>, dir: &Path) -> Result<String, OperatorError> {
    let text = std::fs::read_to_string(dir.join(&file.value)).map_err(|reason| {
        invalid(file, &format!("cannot read {}: {reason}", file.value), "make it readable by the daemon's user")
    })?;
    Ok(text.trim_start_matches('\u{feff}').trim_end().to_owned())
}

/// The certificates in a `ca_file`.
pub(super) fn read_ca_file(
    file: &Located<String>,
    dir: &Path,
) -> Result<Vec<rustls_pki_types::CertificateDer<'static>>, OperatorError> {
    let roots = parse_ca_certificates(&read_content(file, dir)?).ok();
    let roots = roots.filter(|roots| !roots.is_empty());
    roots.ok_or_else(|| invalid(file, "`ca_file` has no certificate", "specify a PEM file"))
}

pub(super) fn read_proxy(section: &mut Section<'_, '_>, dir: &Path) -> Result<Option<ProxySettings>, OperatorError> {
    let (url, user, file) = (text(section, "url")?, text(section, "user")?, text(section, "password_file")?);
    let rules = section.texts("no_proxy")?.unwrap_or_default();
    section.allow_only([])?;
    let Some(url) = url else {
        let stray = user.as_ref().or(file.as_ref()).or(rules.first());
        return stray
            .map_or(Ok(None), |key| Err(invalid(key, "[proxy] is missing `url`", "add it, or remove the section")));
    };
    if let Some(rule) = rules.iter().find(|rule| !is_no_proxy_rule(&rule.value)) {
        let what = format!("invalid entry \"{}\" in `no_proxy`", rule.value);
        return Err(invalid(rule, &what, "use one domain, IP address or network per entry"));
    }
    let bad_url = || {
        invalid(
            &url,
            "invalid proxy `url`",
            "use a URL such as \"http://proxy.example:3128\", with any login in `user` and `password_file`",
        )
    };
    let server = proxy::parse(&url.value).filter(|server| server.username().is_none()).ok_or_else(bad_url)?;
    let server = match (user, file) {
        (None, None) => server,
        (Some(user), Some(file)) => Proxy::builder(server.protocol())
            .host(server.host())
            .port(server.port())
            .force_tunnel(server.force_tunnel())
            .username(&user.value)
            .password(&read_content(&file, dir)?)
            .build()
            .map_err(|_| bad_url())?,
        (Some(present), None) | (None, Some(present)) => {
            return Err(invalid(
                &present,
                "proxy authentication requires `user` and `password_file`",
                "set both or neither",
            ));
        }
    };
    Ok(Some(ProxySettings {
        http: Some(server.clone()),
        https: Some(server),
        is_inherited: false,
        no_proxy: rules.into_iter().map(|rule| rule.value).collect(),
    }))
}

fn is_no_proxy_rule(rule: &str) -> bool {
    rule == "*"
        || rule.parse::<IpAddr>().is_ok()
        || rule.parse::<ipnet::IpNet>().is_ok()
        || DnsName::try_from(rule.trim_start_matches(['*', '.'])).is_ok()
}

/// The unvalidated TLS and OAuth keys of `[mail]`. They are validated once the server and login are known.
pub(super) struct MailOptions {
    hostname: Text,
    ca_file: Text,
    token_url: Text,
    client_id: Text,
    scope: Text,
    refresh_token_file: Text,
}

impl MailOptions {
    pub(super) fn read(section: &mut Section<'_, '_>) -> Result<Self, OperatorError> {
        Ok(Self {
            hostname: text(section, "hostname")?,
            ca_file: text(section, "ca_file")?,
            token_url: text(section, "token_url")?,
            client_id: text(section, "client_id")?,
            scope: text(section, "scope")?,
            refresh_token_file: text(section, "refresh_token_file")?,
        })
    }

    pub(super) fn apply(self, mut mail: MailConfig, dir: &Path) -> Result<MailConfig, OperatorError> {
        mail.oauth = self.oauth(&mail, dir)?;
        if let Some(name) = self.hostname {
            if DnsName::try_from(name.value.as_str()).is_err() {
                return Err(invalid(
                    &name,
                    "invalid `hostname` in [mail]",
                    "use a DNS name such as \"pbx.example.com\"",
                ));
            }
            mail.hostname = Some(name.value);
        }
        if let Some(file) = self.ca_file {
            if !crate::mail_server::uses_tls(&mail.server) {
                return Err(invalid(
                    &file,
                    "`ca_file` needs a mail server with TLS",
                    "use smtps://, or append ?tls=required",
                ));
            }
            mail.authorities = read_ca_file(&file, dir)?;
        }
        Ok(mail)
    }

    fn oauth(&self, mail: &MailConfig, dir: &Path) -> Result<Option<OAuth>, OperatorError> {
        let keys = [&self.token_url, &self.client_id, &self.scope, &self.refresh_token_file];
        let Some(first) = keys.into_iter().flatten().next() else {
            return Ok(None);
        };
        let (Some(url), Some(client_id), Some((_, secret))) = (&self.token_url, &self.client_id, &mail.login) else {
            let next = "set `token_url`, `client_id`, `user`, and `password_file` with the client secret";
            return Err(invalid(first, "the XOAUTH2 settings in [mail] are incomplete", next));
        };
        let is_secure = url::Url::parse(&url.value).is_ok_and(|url| {
            let is_loopback = matches!(url.host(), Some(url::Host::Ipv4(address)) if address.is_loopback());
            url.scheme() == "https" || (url.scheme() == "http" && is_loopback)
        });
        if !is_secure {
            return Err(invalid(url, "invalid `token_url` in [mail]", "use an https URL"));
        }
        Ok(Some(OAuth {
            token_url: url.value.clone(),
            client_id: client_id.value.clone(),
            client_secret: secret.clone(),
            scope: self.scope.as_ref().map(|scope| scope.value.clone()),
            refresh_token: self.refresh_token_file.as_ref().map(|file| read_content(file, dir)).transpose()?,
            authorities: Vec::new(),
        }))
    }
}
