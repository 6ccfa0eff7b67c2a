//! TLS: our server certificate, verification of the servers we connect to, and client certificate authentication (RFC
//! 5922).
//!
//! We open TLS connections only to trunks and fixed devices. A phone is reached over the connection that it opened,
//! since few phones have a certificate for their address.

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

/// Resolves our certificate on each handshake, so that it can be renewed at any time.
pub type LocalCertResolver = Arc<dyn ResolvesServerCert>;

/// A TLS acceptor that requests no client certificate: phones use digest authentication, and most trunks are identified
/// by address or by our registration.
pub(super) fn acceptor(certificate: LocalCertResolver) -> Option<TlsAcceptor> {
    acceptor_with(certificate, None)
}

fn acceptor_with(certificate: LocalCertResolver, verifier: Option<Arc<dyn ClientCertVerifier>>) -> Option<TlsAcceptor> {
    let config = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    // Cannot fail: the provider supports all default protocol versions.
    let config = config.ok()?;
    let config = match verifier {
        Some(verifier) => config.with_client_cert_verifier(verifier),
        None => config.with_no_client_auth(),
    };
    let config = config.with_cert_resolver(certificate);
    Some(TlsAcceptor::from(Arc::new(config)))
}

fn provider() -> Arc<CryptoProvider> {
    Arc::new(strowger_types::tls_provider!())
}

/// Accepts an inbound TLS connection. If clients are `expected` at that address, a client certificate is requested. It
/// is optional, because phones may share the address.
pub(super) async fn accept(
    default_acceptor: &TlsAcceptor,
    expected: &[TlsClient],
    stream: TcpStream,
) -> std::io::Result<server::TlsStream<TcpStream>> {
    let with_client_auth = expected.first().and_then(|_| {
        let certificate = Arc::clone(&default_acceptor.config().cert_resolver);
        let verifier = OptionalClientCert { authorities: ca_hints(expected) };
        acceptor_with(certificate, Some(Arc::new(verifier)))
    });
    with_client_auth.as_ref().unwrap_or(default_acceptor).accept(stream).await
}

/// Why a client's handshake failed; `None` if it only disconnected or stalled.
pub(super) fn describe_accept_error(error: &std::io::Error) -> Option<String> {
    use rustls::AlertDescription::{BadCertificate, CertificateExpired, CertificateUnknown, UnknownCA};
    use rustls::PeerIncompatible::{SupportedVersionsExtensionRequired, Tls12NotOffered, Tls12NotOfferedOrEnabled};
    let text = match error.get_ref()?.downcast_ref::<rustls::Error>()? {
        rustls::Error::PeerIncompatible(
            Tls12NotOffered | Tls12NotOfferedOrEnabled | SupportedVersionsExtensionRequired,
        ) => "it supports neither TLS 1.2 nor 1.3",
        rustls::Error::PeerIncompatible(_) => {
            "it offers no ECDHE cipher suite with AES-GCM or ChaCha20 for our certificate"
        }
        rustls::Error::AlertReceived(CertificateExpired) => "it considers our certificate expired, so check its clock",
        rustls::Error::AlertReceived(UnknownCA | BadCertificate | CertificateUnknown) => {
            "it does not trust our certificate"
        }
        rustls::Error::InvalidMessage(_) => "it does not speak TLS on the TLS port",
        other => return Some(other.to_string()),
    };
    Some(text.to_owned())
}

/// The CA names to send in the certificate request. Empty if any CA will do.
fn ca_hints(expected: &[TlsClient]) -> Vec<DistinguishedName> {
    if expected.iter().any(|client| client.authorities.is_empty()) {
        return Vec::new();
    }
    let names: BTreeSet<&Vec<u8>> = expected.iter().flat_map(|client| &client.authorities).collect();
    let names = names.into_iter().cloned();
    names.map(DistinguishedName::from).collect()
}

/// Determines which of the `expected` clients a certificate chain authenticates.
pub(super) fn verify_peer(expected: &[TlsClient], chain: Option<&[CertificateDer<'_>]>) -> PeerVerification {
    if expected.is_empty() {
        return PeerVerification::NotRequested;
    }
    let chain = chain.unwrap_or_default();
    let verified = expected.iter().filter(|client| client.verifies(chain));
    PeerVerification::Checked(verified.map(|client| client.name.clone()).collect())
}

/// A TLS server we may connect to, and how to verify it.
#[derive(Debug, Clone)]
pub struct TlsServer {
    name: ServerName<'static>,
    config: Arc<ClientConfig>,
}

impl TlsServer {
    /// `host` is a name or address in URI form. The server's certificate must either match it and chain to one of the
    /// `authorities`, or be `pinned`. `client_cert` is presented if the server requests one.
    pub fn new(
        host: &str,
        authorities: RootCertStore,
        pinned: Vec<CertificateDer<'static>>,
        client_cert: Option<Arc<dyn ResolvesClientCert>>,
    ) -> Result<Self, String> {
        let name = server_name(host)?;
        let config = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(PinningVerifier::new(authorities, pinned)?));
        let config = match client_cert {
            Some(client_cert) => config.with_client_cert_resolver(client_cert),
            None => config.with_no_client_auth(),
        };
        Ok(Self { name, config: Arc::new(config) })
    }
}

/// Converts a URI host to a TLS server name.
fn server_name(host: &str) -> Result<ServerName<'static>, String> {
    let host = host.trim_matches(['[', ']']).trim_end_matches('.');
    let name = ServerName::try_from(host.to_owned());
    name.map_err(|_| format!("{host} is not a valid TLS server name"))
}

/// A peer that must authenticate when it connects to us, with the same certificate that it uses as a server.
#[derive(Debug, Clone)]
pub struct TlsClient {
    name: String,
    hosts: Vec<ServerName<'static>>,
    verifier: Arc<PinningVerifier>,
    authorities: Vec<Vec<u8>>,
}

impl TlsClient {
    /// `hosts` are names or addresses in URI form. The peer's certificate must either match one of them and chain to
    /// one of the `authorities`, or be `pinned`. `name` identifies it in `Endpoint::is_peer_verified`.
    pub fn new(
        name: String,
        hosts: &[String],
        authorities: RootCertStore,
        pinned: Vec<CertificateDer<'static>>,
    ) -> Result<Self, String> {
        let hosts = hosts.iter().map(|host| server_name(host));
        Ok(Self {
            name,
            hosts: hosts.collect::<Result<_, _>>()?,
            verifier: Arc::new(PinningVerifier::new(authorities, pinned)?),
            authorities: Vec::new(),
        })
    }

    /// Sets the DER-encoded CA names for the certificate request. Some clients with a private CA only present their
    /// certificate when it is listed.
    #[must_use]
    pub fn with_ca_hints(mut self, authorities: Vec<Vec<u8>>) -> Self {
        self.authorities = authorities;
        self
    }

    /// Whether this chain, leaf first, authenticates the peer.
    fn verifies(&self, chain: &[CertificateDer<'_>]) -> bool {
        let Some((leaf, intermediates)) = chain.split_first() else {
            return false;
        };
        let now = UnixTime::now();
        let verify = |host| self.verifier.verify_server_cert(leaf, intermediates, host, &[], now);
        self.hosts.iter().any(|host| verify(host).is_ok())
    }
}

/// Requests a client certificate and accepts any; it is verified after the handshake. Phones that share a peer's
/// address may present manufacturer certificates.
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

/// Accepts pinned certificates, and otherwise falls back to WebPKI verification.
#[derive(Debug)]
struct PinningVerifier {
    webpki: Arc<WebPkiServerVerifier>,
    pinned: Vec<CertificateDer<'static>>,
}

impl PinningVerifier {
    fn new(authorities: RootCertStore, pinned: Vec<CertificateDer<'static>>) -> Result<Self, String> {
        let webpki = WebPkiServerVerifier::builder_with_provider(authorities.into(), provider());
        let webpki = webpki.build().map_err(|error| error.to_string())?;
        Ok(Self { webpki, pinned })
    }
}

impl ServerCertVerifier for PinningVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let presented: &[u8] = end_entity;
        if self.pinned.iter().any(|der| **der == *presented) {
            return Ok(ServerCertVerified::assertion());
        }
        let webpki = &self.webpki;
        webpki.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
    }

    strowger_types::tls_signature_checks!();
}

pub(super) async fn connect_tls(server: TlsServer, stream: TcpStream) -> Result<TlsStream<TcpStream>, String> {
    use rustls::AlertDescription::{HandshakeFailure, InsufficientSecurity, ProtocolVersion};
    let connected = TlsConnector::from(server.config).connect(server.name, stream).await;
    connected.map_err(|error| match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::InvalidCertificate(reason)) => describe_cert_error(reason),
        Some(rustls::Error::AlertReceived(HandshakeFailure | InsufficientSecurity)) => {
            "no common cipher suite, or our certificate was rejected".to_owned()
        }
        Some(rustls::Error::AlertReceived(ProtocolVersion)) => "the server supports neither TLS 1.2 nor 1.3".to_owned(),
        Some(rustls::Error::InvalidMessage(_)) => "the server does not speak TLS on this port".to_owned(),
        Some(other) => other.to_string(),
        None => "the server closed the connection".to_owned(),
    })
}

/// Describes a certificate error. The text is used in an alarm, so it omits timestamps, which would change it on every
/// attempt.
fn describe_cert_error(reason: &CertificateError) -> String {
    let text = match reason {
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
    fn expired_certificate_message_is_stable() {
        let at = |seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        let expired = |time| {
            let not_after = at(1_000);
            describe_cert_error(&CertificateError::ExpiredContext { time, not_after })
        };
        assert_eq!(expired(at(2_000)), expired(at(2_030)));
    }
}
