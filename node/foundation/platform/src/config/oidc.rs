//! The `[oidc]` section of the node file: single sign-on with OpenID Connect.

use std::fmt;
use std::net::IpAddr;
use std::path::Path;

use rustls_pki_types::CertificateDer;
use ureq::http::Uri;

use super::{outbound, parse_roots, read_file};
use crate::operator_error::OperatorError;
use crate::toml_reader::{Located, Section};

/// This cluster's registration at an identity provider.
#[derive(Clone, PartialEq, Eq)]
pub struct Oidc {
    pub issuer: String,
    pub client_id: String,
    /// The client secret; `None` for a public client.
    pub client_secret: Option<String>,
    /// Private CAs of the provider.
    pub roots: Vec<CertificateDer<'static>>,
}

impl fmt::Debug for Oidc {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Oidc({} at {})", self.client_id, self.issuer)
    }
}

impl Oidc {
    /// True for an HTTPS URL, or an HTTP URL on loopback.
    pub fn is_secure_url(url: &str) -> bool {
        url.parse::<Uri>().is_ok_and(|uri| match (uri.scheme_str(), uri.host()) {
            (Some("https"), Some(_)) => true,
            (Some("http"), Some(host)) => is_loopback_host(host),
            _ => false,
        })
    }
}

/// True if the host of a URL is `localhost` or a loopback address.
pub fn is_loopback_host(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
}

fn invalid(location: &str, what: &str, next: &str) -> OperatorError {
    super::invalid("oidc", location, what, next)
}

pub(super) fn read(mut section: Section<'_, '_>, dir: &Path) -> Result<Option<Oidc>, OperatorError> {
    let location = section.location();
    let mut text = |key| outbound::text(&mut section, key);
    let keys = [text("issuer")?, text("client_id")?, text("client_secret_file")?, text("ca_file")?];
    section.finish()?;
    if keys.iter().all(Option::is_none) {
        return Ok(None);
    }
    let [Some(issuer), Some(client_id), secret_file, ca_file] = keys else {
        return Err(invalid(&location, "keys are missing", "set `issuer` and `client_id`"));
    };
    if !Oidc::is_secure_url(&issuer.value) {
        return Err(invalid(
            &issuer.location,
            "`issuer` is not an HTTPS URL",
            "use a URL such as \"https://login.example.com\"",
        ));
    }
    let content = |file: &Located<String>| {
        let text = read_file("oidc", file, dir);
        text.map(|text| text.trim_start_matches('\u{feff}').trim().to_owned())
    };
    let roots = ca_file.map(|file| parse_roots("oidc", &file, &content(&file)?));
    Ok(Some(Oidc {
        issuer: issuer.value,
        client_id: client_id.value,
        client_secret: secret_file.as_ref().map(content).transpose()?,
        roots: roots.transpose()?.unwrap_or_default(),
    }))
}
