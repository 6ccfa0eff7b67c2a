//! Parses the mail server URLs and e-mail addresses in node files and site files.

use std::net::IpAddr;

use axum::http::Uri;
use lettre::Address;
use lettre::transport::smtp::{SMTP_PORT, SUBMISSION_PORT, SUBMISSIONS_PORT};

/// True for a mail server such as `smtps://mail.example`.
pub fn is_server_url(url: &str) -> bool {
    Endpoint::smtp(url).is_some()
}

pub(crate) fn uses_tls(url: &str) -> bool {
    Endpoint::smtp(url).is_some_and(|server| server.encryption != Encryption::None)
}

/// Whether a password may be sent to this mail server: the connection is encrypted or on loopback.
pub fn can_send_password(url: &str) -> bool {
    Endpoint::smtp(url).is_some_and(|server| server.is_confidential())
}

/// True for an address such as `anna@example.com`.
pub fn is_address(text: &str) -> bool {
    text.parse::<Address>().is_ok()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encryption {
    /// Implicit TLS (RFC 8314).
    Implicit,
    /// Mandatory STARTTLS (RFC 3207, RFC 2595).
    StartTls,
    None,
}

pub struct Endpoint {
    /// A host name or IP address.
    pub host: String,
    pub port: u16,
    pub encryption: Encryption,
}

impl Endpoint {
    /// Parses a URL such as `imaps://mail.example`.
    pub fn imap(url: &str) -> Option<Self> {
        Self::parse(url, "imap", [993, 143, 143])
    }

    /// Parses a URL such as `smtps://mail.example`. A URL with embedded credentials is rejected, since other users may
    /// be able to read the configuration file.
    pub fn smtp(url: &str) -> Option<Self> {
        Self::parse(url, "smtp", [SUBMISSIONS_PORT, SUBMISSION_PORT, SMTP_PORT])
    }

    /// True if the connection is encrypted or stays on this machine.
    pub fn is_confidential(&self) -> bool {
        let is_loopback = self.host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
        is_loopback || self.host == "localhost" || self.encryption != Encryption::None
    }

    fn parse(url: &str, protocol: &str, [implicit, starttls, plain]: [u16; 3]) -> Option<Self> {
        let url: Uri = url.parse().ok()?;
        let (encryption, default_port) = match (url.scheme_str()?.strip_prefix(protocol)?, url.query()) {
            ("s", None) => (Encryption::Implicit, implicit),
            ("", Some("tls=required")) => (Encryption::StartTls, starttls),
            ("", None) => (Encryption::None, plain),
            _ => return None,
        };
        let (host, port) = (url.host()?, url.port_u16());
        let authority = port.map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
        let is_bare = url.authority()?.as_str() == authority && url.path() == "/";
        is_bare.then(|| Self {
            host: host.trim_matches(['[', ']']).to_owned(),
            port: port.unwrap_or(default_port),
            encryption,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_require_tls_or_loopback() {
        for (url, port, is_confidential) in [
            ("smtps://mail.example", 465, true),
            ("smtps://mail.example:466/", 466, true),
            ("smtp://mail.example?tls=required", 587, true),
            ("smtp://mail.example", 25, false),
            ("smtp://127.0.0.1:2525", 2525, true),
            ("smtp://[::1]", 25, true),
        ] {
            let server = Endpoint::smtp(url).expect(url);
            assert_eq!(server.port, port, "{url}");
            assert_eq!(can_send_password(url), is_confidential, "{url}");
        }
        for url in [
            "mail.example",
            "https://mail.example",
            "smtp://mail.example?tls=opportunistic",
            "smtps://anna:geheim@mail.example",
            "smtps://mail.example:99999",
            "smtps://",
        ] {
            assert!(!is_server_url(url), "{url}");
        }
    }
}
