//! Mail servers and addresses, as node files and sites name them.

use std::net::IpAddr;

use axum::http::Uri;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS, Mechanism};
use lettre::transport::smtp::client::{
    AsyncSmtpConnection, Certificate, CertificateStore, TlsParameters,
};
use lettre::transport::smtp::extension::ClientId;
use lettre::transport::smtp::{Error, SMTP_PORT, SUBMISSION_PORT, SUBMISSIONS_PORT};
use lettre::{Address, Message};

use crate::config::MailConfig;
use crate::http_client::oauth::OAuth;
use crate::http_client::roots;
use crate::limits;

/// True for a mail server such as `smtps://mail.example`.
pub fn is_server_url(url: &str) -> bool {
    Server::parse(url).is_some()
}

pub(crate) fn uses_tls(url: &str) -> bool {
    Server::parse(url).is_some_and(|server| server.endpoint.encryption != Encryption::None)
}

/// True if a password can be sent to this mail server: the way there is encrypted, or stays on this machine.
pub fn can_send_password(url: &str) -> bool {
    Server::parse(url).is_some_and(|server| server.endpoint.is_confidential())
}

/// True for an address such as `anna@example.com`.
pub fn is_address(text: &str) -> bool {
    text.parse::<Address>().is_ok()
}

/// The encryption of a connection to a mail server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encryption {
    /// Implicit TLS (RFC 8314).
    Implicit,
    /// Mandatory STARTTLS (RFC 3207, RFC 2595).
    StartTls,
    /// Plaintext.
    None,
}

/// The location of an SMTP or IMAP server.
pub struct Endpoint {
    /// A host name or IP address.
    pub host: String,
    /// The TCP port.
    pub port: u16,
    /// The encryption.
    pub encryption: Encryption,
}

impl Endpoint {
    /// Parses a URL such as `imaps://mail.example`.
    pub fn imap(url: &str) -> Option<Self> {
        Self::parse(url, "imap", [993, 143, 143])
    }

    /// True if the connection is encrypted or stays on this machine.
    pub fn is_confidential(&self) -> bool {
        let is_loopback = self.host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
        is_loopback || self.host == "localhost" || self.encryption != Encryption::None
    }

    fn parse(url: &str, protocol: &str, [implicit, starttls, plain]: [u16; 3]) -> Option<Self> {
        let url: Uri = url.parse().ok()?;
        let (encryption, default_port) =
            match (url.scheme_str()?.strip_prefix(protocol)?, url.query()) {
                ("s", None) => (Encryption::Implicit, implicit),
                ("", Some("tls=required")) => (Encryption::StartTls, starttls),
                ("", None) => (Encryption::None, plain),
                _ => return None,
            };
        let (host, port) = (url.host()?, url.port_u16());
        let place = port.map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
        let is_plain = url.authority()?.as_str() == place && url.path() == "/";
        is_plain.then(|| Self {
            host: host.trim_matches(['[', ']']).to_owned(),
            port: port.unwrap_or(default_port),
            encryption,
        })
    }
}

/// An SMTP server.
pub struct Server {
    endpoint: Endpoint,
    settings: MailConfig,
}

impl Server {
    /// The server of a node file.
    pub fn new(settings: &MailConfig) -> Option<Self> {
        Some(Self {
            settings: settings.clone(),
            ..Self::parse(&settings.server)?
        })
    }

    /// Reads a URL. A login within it is refused: the node file may be read by others.
    pub fn parse(url: &str) -> Option<Self> {
        Some(Self {
            endpoint: Endpoint::parse(url, "smtp", [SUBMISSIONS_PORT, SUBMISSION_PORT, SMTP_PORT])?,
            settings: MailConfig::default(),
        })
    }

    /// Returns once the server has taken a letter.
    ///
    /// # Errors
    /// The words in which the server, or the way to it, has refused.
    pub async fn send(&self, letter: &Message) -> Result<(), String> {
        let mut server = self.connect().await.map_err(|why| why.to_string())?;
        self.authenticate(&mut server).await?;
        server
            .send(letter.envelope(), &letter.formatted())
            .await
            .map_err(|why| why.to_string())?;
        // The message is accepted even if QUIT fails; an error would send it twice.
        let _ = tokio::time::timeout(limits::MAIL_GOODBYE, server.quit()).await;
        Ok(())
    }

    /// Opens a connection that is not authenticated yet.
    ///
    /// # Errors
    /// The network, TLS or SMTP error.
    pub async fn connect(&self) -> Result<AsyncSmtpConnection, Error> {
        let hello = self
            .settings
            .hostname
            .clone()
            .map(ClientId::Domain)
            .unwrap_or_default();
        let place = (self.endpoint.host.as_str(), self.endpoint.port);
        let whole = match self.endpoint.encryption {
            Encryption::Implicit => Some(self.tls()?),
            Encryption::StartTls | Encryption::None => None,
        };
        let patience = Some(limits::MAIL_REACHED);
        let connecting = AsyncSmtpConnection::connect_tokio1(place, patience, &hello, whole, None);
        let mut server = connecting.await?;
        if self.endpoint.encryption == Encryption::StartTls {
            server.starttls(self.tls()?, &hello).await?;
        }
        Ok(server)
    }

    fn tls(&self) -> Result<TlsParameters, Error> {
        let mut tls = TlsParameters::builder(self.endpoint.host.clone());
        for root in roots(&self.settings.authorities) {
            tls = tls
                .certificate_store(CertificateStore::None)
                .add_root_certificate(Certificate::from_der(root.to_vec())?);
        }
        tls.build()
    }

    async fn authenticate(&self, server: &mut AsyncSmtpConnection) -> Result<(), String> {
        let Some((user, password)) = self.settings.login.clone() else {
            return Ok(());
        };
        let Some(oauth) = &self.settings.oauth else {
            let login = Credentials::new(user, password);
            return server
                .auth(DEFAULT_MECHANISMS, &login)
                .await
                .map(drop)
                .map_err(|why| why.to_string());
        };
        let token = access_token(oauth.clone(), None).await?;
        let login = Credentials::new(user, token.clone());
        if let Err(why) = server.auth(&[Mechanism::Xoauth2], &login).await {
            // The token may be revoked, so the next attempt gets a new one.
            access_token(oauth.clone(), Some(token)).await?;
            return Err(format!("XOAUTH2 authentication failed: {why}"));
        }
        Ok(())
    }
}

async fn access_token(oauth: OAuth, rejected: Option<String>) -> Result<String, String> {
    let request = move || oauth.access_token(rejected.as_deref(), None, |_| {});
    tokio::task::spawn_blocking(request)
        .await
        .map_err(|why| why.to_string())?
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
            assert_eq!(server.endpoint.port, port, "{url}");
            assert_eq!(can_send_password(url), is_secret, "{url}");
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
