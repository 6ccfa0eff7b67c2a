//! TLS: the certificate that we show, how we know the servers to which we connect, and the far ends that have to
//! prove themselves when they connect to us (RFC 5922).
//!
//! We connect to trunks and fixed devices only. A phone is reached over the connection that it has opened:
//! hardly any phone has a certificate that proves where it is.

use super::connections::PeerVerification;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, WebPkiServerVerifier};
use rustls::crypto::CryptoProvider;
use rustls::server::ResolvesServerCert;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, ClientConfig, DistinguishedName, RootCertStore, ServerConfig};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, server};

/// Names our certificate at each handshake, so that it can be renewed at any time.
pub type LocalCertResolver = Arc<dyn ResolvesServerCert>;

/// Accepts TLS with this certificate. Peers are not asked for one: phones prove their password, and most trunks
/// are known by their addresses or our registration.
pub(super) fn acceptor(certificate: LocalCertResolver) -> Option<TlsAcceptor> {
    acceptor_with(certificate, None)
}

fn acceptor_with(certificate: LocalCertResolver, asked: Option<Arc<dyn ClientCertVerifier>>) -> Option<TlsAcceptor> {
    let config = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    // This provider has all usual versions, so that there is no error.
    let config = config.ok()?;
    let config = match asked {
        Some(asked) => config.with_client_cert_verifier(asked),
        None => config.with_no_client_auth(),
    };
    let config = config.with_cert_resolver(certificate);
    Some(TlsAcceptor::from(Arc::new(config)))
}

fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Accepts TLS from somebody who connects to us. If far ends are `expected` at that address, the peer is asked for its
/// certificate. It may leave that out, because phones may have the same address.
pub(super) async fn accept(
    usual: &TlsAcceptor,
    expected: &[TlsClient],
    stream: TcpStream,
) -> std::io::Result<server::TlsStream<TcpStream>> {
    let asking = expected.first().and_then(|_| {
        let certificate = Arc::clone(&usual.config().cert_resolver);
        let asked = OptionalClientCert { authorities: authorities_of(expected) };
        acceptor_with(certificate, Some(Arc::new(asked)))
    });
    asking.as_ref().unwrap_or(usual).accept(stream).await
}

/// The authorities whose certificates a peer is asked for. Empty if any certificate will do.
fn authorities_of(expected: &[TlsClient]) -> Vec<DistinguishedName> {
    if expected.iter().any(|one| one.authorities.is_empty()) {
        return Vec::new();
    }
    let names: BTreeSet<&Vec<u8>> = expected.iter().flat_map(|one| &one.authorities).collect();
    let names = names.into_iter().cloned();
    names.map(DistinguishedName::from).collect()
}

/// Which of the far ends that are `expected` at its address a peer has proved to be.
pub(super) fn verify_peer(expected: &[TlsClient], shown: Option<&[CertificateDer<'_>]>) -> PeerVerification {
    if expected.is_empty() {
        return PeerVerification::Unasked;
    }
    let shown = shown.unwrap_or_default();
    let proved = expected.iter().filter(|one| one.is_proved_by(shown));
    PeerVerification::Asked(proved.map(|one| one.name.clone()).collect())
}

/// A server to which we may connect over TLS, and how it proves who it is.
#[derive(Debug, Clone)]
pub struct TlsServer {
    name: ServerName<'static>,
    config: Arc<ClientConfig>,
}

impl TlsServer {
    /// The server for `host`, a name or address as a URI has it. Its certificate is for that host and comes
    /// from one of the `authorities`, or it is one of those in `known`. `ours` is shown to a server that
    /// asks for a certificate.
    pub fn new(
        host: &str,
        authorities: RootCertStore,
        known: Vec<CertificateDer<'static>>,
        ours: Option<Arc<dyn ResolvesClientCert>>,
    ) -> Result<Self, String> {
        let name = name_of(host)?;
        let config = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(|why| why.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Known::new(authorities, known)?));
        let config = match ours {
            Some(ours) => config.with_client_cert_resolver(ours),
            None => config.with_no_client_auth(),
        };
        Ok(Self { name, config: Arc::new(config) })
    }
}

/// A host as a certificate names it.
fn name_of(host: &str) -> Result<ServerName<'static>, String> {
    let host = host.trim_matches(['[', ']']).trim_end_matches('.');
    let name = ServerName::try_from(host.to_owned());
    name.map_err(|_| format!("{host} is not a valid TLS server name"))
}

/// A far end that connects to us, and has to prove who it is: by the certificate that it also shows as a server.
#[derive(Debug, Clone)]
pub struct TlsClient {
    name: String,
    hosts: Vec<ServerName<'static>>,
    judge: Arc<Known>,
    authorities: Vec<Vec<u8>>,
}

impl TlsClient {
    /// The far end that has these hosts, names or addresses as URIs have them. Its certificate is for one of them
    /// and comes from one of the `authorities`, or it is one of those in `known`. `Endpoint::is_peer_verified` knows it by
    /// `name`.
    pub fn new(
        name: String,
        hosts: &[String],
        authorities: RootCertStore,
        known: Vec<CertificateDer<'static>>,
    ) -> Result<Self, String> {
        let hosts = hosts.iter().map(|host| name_of(host));
        Ok(Self {
            name,
            hosts: hosts.collect::<Result<_, _>>()?,
            judge: Arc::new(Known::new(authorities, known)?),
            authorities: Vec::new(),
        })
    }

    /// It is told that a certificate of these authorities is wanted: their names as certificates have them (DER).
    /// Programs whose authority hardly anybody knows show their certificate only then.
    #[must_use]
    pub fn with_ca_hints(mut self, authorities: Vec<Vec<u8>>) -> Self {
        self.authorities = authorities;
        self
    }

    /// True for the certificate of this far end, which comes first, with those between it and its authority.
    fn is_proved_by(&self, shown: &[CertificateDer<'_>]) -> bool {
        let Some((own, between)) = shown.split_first() else {
            return false;
        };
        let now = UnixTime::now();
        let is_for = |host| self.judge.verify_server_cert(own, between, host, &[], now);
        self.hosts.iter().any(|host| is_for(host).is_ok())
    }
}

/// Asks those who connect for a certificate. Any is taken, and what it proves is judged afterwards: phones behind
/// the address of a far end may show those of their makers.
#[derive(Debug)]
struct OptionalClientCert {
    authorities: Vec<DistinguishedName>,
}

impl ClientCertVerifier for OptionalClientCert {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.authorities
    }

    fn verify_client_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    strowger_types::tls_signature_checks!();
}

/// Accepts certificates that are known one by one, and otherwise judges as usual.
#[derive(Debug)]
struct Known {
    usual: Arc<WebPkiServerVerifier>,
    known: Vec<CertificateDer<'static>>,
}

impl Known {
    fn new(authorities: RootCertStore, known: Vec<CertificateDer<'static>>) -> Result<Self, String> {
        let usual = WebPkiServerVerifier::builder_with_provider(authorities.into(), provider());
        let usual = usual.build().map_err(|why| why.to_string())?;
        Ok(Self { usual, known })
    }
}

impl ServerCertVerifier for Known {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let shown: &[u8] = end_entity;
        if self.known.iter().any(|one| **one == *shown) {
            return Ok(ServerCertVerified::assertion());
        }
        let usual = &self.usual;
        usual.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
    }

    strowger_types::tls_signature_checks!();
}

pub(super) async fn connect_tls(server: TlsServer, stream: TcpStream) -> Result<TlsStream<TcpStream>, String> {
    use rustls::AlertDescription::{HandshakeFailure, InsufficientSecurity, ProtocolVersion};
    let connected = TlsConnector::from(server.config).connect(server.name, stream).await;
    connected.map_err(|error| match error.get_ref().and_then(|why| why.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::InvalidCertificate(why)) => words(why),
        Some(rustls::Error::AlertReceived(HandshakeFailure | InsufficientSecurity)) => {
            "no common cipher suite, or our certificate was rejected".to_owned()
        }
        Some(rustls::Error::AlertReceived(ProtocolVersion)) => "the server supports neither TLS 1.2 nor 1.3".to_owned(),
        Some(rustls::Error::InvalidMessage(_)) => "the server does not speak TLS on this port".to_owned(),
        Some(other) => other.to_string(),
        None => "the server closed the connection".to_owned(),
    })
}

/// Why a certificate is not accepted. The text is the same each time: it stands in an alarm, and a time in it
/// would change that with each attempt.
fn words(why: &CertificateError) -> String {
    let text = match why {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "the certificate has expired",
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "the certificate is not yet valid"
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            "the certificate does not match the hostname"
        }
        CertificateError::UnknownIssuer => "the certificate is signed by an unknown CA",
        other => return other.to_string(),
    };
    text.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn an_ended_certificate_is_told_in_the_same_words_each_time() {
        let at = |seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        let ended = |time| {
            let not_after = at(1_000);
            words(&CertificateError::ExpiredContext { time, not_after })
        };
        assert_eq!(ended(at(2_000)), ended(at(2_030)));
    }
}
