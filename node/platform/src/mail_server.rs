//! Mail servers and addresses, as node files and sites name them.

use std::net::IpAddr;

use axum::http::Uri;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::transport::smtp::{Error, SMTP_PORT, SUBMISSION_PORT, SUBMISSIONS_PORT};
use lettre::{Address, Message};

use crate::limits;

/// True for a mail server such as `smtps://mail.example`.
pub fn is_server(url: &str) -> bool {
    Server::parse(url).is_some()
}

/// True if a password can be sent to this mail server: the way there is encrypted, or stays on this machine.
pub fn may_have_password(url: &str) -> bool {
    Server::parse(url).is_some_and(|server| {
        let address = server.host.parse::<IpAddr>();
        let is_near = address.is_ok_and(|ip| ip.is_loopback()) || server.host == "localhost";
        is_near || server.encryption != Encryption::None
    })
}

/// True for an address such as `anna@example.com`.
pub fn is_address(text: &str) -> bool {
    text.parse::<Address>().is_ok()
}

/// How the way to a mail server is encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encryption {
    /// From its beginning (RFC 8314).
    Whole,
    /// Once the server has agreed. Before that nothing is sent (STARTTLS, RFC 3207).
    Agreed,
    /// Not at all.
    None,
}

/// A mail server.
pub struct Server {
    host: String,
    port: u16,
    encryption: Encryption,
    /// Name and password, if it wants any.
    pub login: Option<Credentials>,
}

impl Server {
    /// Reads a URL. A login within it is refused: the node file may be read by others.
    pub fn parse(url: &str) -> Option<Self> {
        let url: Uri = url.parse().ok()?;
        let (encryption, usual) = match (url.scheme_str()?, url.query()) {
            ("smtps", None) => (Encryption::Whole, SUBMISSIONS_PORT),
            ("smtp", Some("tls=required")) => (Encryption::Agreed, SUBMISSION_PORT),
            ("smtp", None) => (Encryption::None, SMTP_PORT),
            _ => return None,
        };
        let (host, port) = (url.host()?, url.port_u16());
        let place = port.map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
        let is_plain = url.authority()?.as_str() == place && url.path() == "/";
        is_plain.then(|| Self {
            host: host.trim_matches(['[', ']']).to_owned(),
            port: port.unwrap_or(usual),
            encryption,
            login: None,
        })
    }

    /// Returns once the server has taken a letter.
    ///
    /// # Errors
    /// The words in which the server, or the way to it, has refused.
    pub async fn send(&self, letter: &Message) -> Result<(), Error> {
        let (hello, place) = (ClientId::default(), (self.host.as_str(), self.port));
        let tls = || TlsParameters::new(self.host.clone());
        let whole = match self.encryption {
            Encryption::Whole => Some(tls()?),
            Encryption::Agreed | Encryption::None => None,
        };
        let patience = Some(limits::MAIL_REACHED);
        let connecting = AsyncSmtpConnection::connect_tokio1(place, patience, &hello, whole, None);
        let mut server = connecting.await?;
        if self.encryption == Encryption::Agreed {
            server.starttls(tls()?, &hello).await?;
        }
        if let Some(login) = &self.login {
            server.auth(DEFAULT_MECHANISMS, login).await?;
        }
        server.send(letter.envelope(), &letter.formatted()).await?;
        // The letter is there, even if the server does not say goodbye. Otherwise it would be sent again.
        let _ = tokio::time::timeout(limits::MAIL_GOODBYE, server.quit()).await;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_go_to_a_mail_server_only_in_secret() {
        for (url, port, is_secret) in [
            ("smtps://mail.example", 465, true),
            ("smtps://mail.example:466/", 466, true),
            ("smtp://mail.example?tls=required", 587, true),
            ("smtp://mail.example", 25, false),
            ("smtp://127.0.0.1:2525", 2525, true),
            ("smtp://[::1]", 25, true),
        ] {
            let server = Server::parse(url).expect(url);
            assert_eq!(server.port, port, "{url}");
            assert_eq!(may_have_password(url), is_secret, "{url}");
        }
        for url in [
            "mail.example",
            "https://mail.example",
            "smtp://mail.example?tls=opportunistic",
            "smtps://anna:geheim@mail.example",
            "smtps://mail.example:99999",
            "smtps://",
        ] {
            assert!(!is_server(url), "{url}");
        }
    }
}
