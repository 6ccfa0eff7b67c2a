//! TLS 1.3 configuration: which certificates are accepted, and how rejections are logged.

use std::sync::Arc;

use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, DistinguishedName, Error, RootCertStore};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use super::rejection_log::RejectionLog;
use super::rotation::{RotatingCertificate, ServerCertificates};
use crate::identity::{ClusterId, Identity, fingerprint, subject_of};
use crate::limits;

/// Protocol between members, which starts with a [`super::handshake`].
pub const ALPN: &[u8] = b"strowger/2";
/// The protocol without the handshake, used by releases up to feature level 2.
const ALPN_LEGACY: &[u8] = b"strowger/1";
/// Protocol for a joining node, which has no certificate yet.
pub const ALPN_JOIN: &[u8] = b"strowger-join/1";

type BoxError = Box<dyn std::error::Error + Send + Sync>;

fn provider() -> Arc<CryptoProvider> {
    Arc::new(strowger_types::tls_provider!())
}

/// Builds the root store. Trust anchors have no validity period, so neither an expired CA nor a wrong clock can
/// partition the cluster.
fn roots(cas: Vec<Vec<u8>>) -> Result<Arc<RootCertStore>, BoxError> {
    let mut roots = RootCertStore::empty();
    for ca in cas {
        roots.add(CertificateDer::from(ca))?;
    }
    Ok(Arc::new(roots))
}

/// True if the member certificate `leaf` is signed by a CA that `identity` trusts.
pub fn is_trusted(identity: &Identity, leaf: &CertificateDer<'_>) -> bool {
    let (Ok(roots), Ok(leaf)) = (roots(identity.ca_bundle()), ParsedCertificate::try_from(leaf)) else {
        return false;
    };
    let algorithms = provider().signature_verification_algorithms.all;
    rustls::client::verify_server_cert_signed_by_trust_anchor(&leaf, &roots, &[], UnixTime::now(), algorithms).is_ok()
}

/// Settings shared by all connections.
pub fn transport_settings() -> Arc<quinn::TransportConfig> {
    let mut settings = quinn::TransportConfig::default();
    let idle = limits::IDLE_TIMEOUT.try_into().expect("the idle timeout fits");
    settings.max_idle_timeout(Some(idle));
    settings.keep_alive_interval(Some(limits::KEEP_ALIVE));
    // Only members may open more streams. The accepting side raises the limit once it knows the
    // peer.
    settings.max_concurrent_bidi_streams(1u32.into());
    settings.max_concurrent_uni_streams(0u32.into());
    settings.datagram_receive_buffer_size(Some(limits::DATAGRAM_BUFFER_BYTES));
    let mut ack_frequency = quinn::AckFrequencyConfig::default();
    ack_frequency.ack_eliciting_threshold(limits::ACK_THRESHOLD_PACKETS.into());
    settings.ack_frequency_config(Some(ack_frequency));
    let mut congestion = quinn::congestion::CubicConfig::default();
    congestion.initial_window(limits::INITIAL_WINDOW_BYTES);
    settings.congestion_controller_factory(Arc::new(congestion));
    Arc::new(settings)
}

/// The server configuration: members present a certificate from the cluster CA, joining nodes present none.
pub fn server(identity: &Identity) -> Result<quinn::ServerConfig, BoxError> {
    let inner = WebPkiClientVerifier::builder_with_provider(roots(identity.ca_bundle())?, provider())
        .allow_unauthenticated()
        .build()?;
    let verifier = MemberVerifier { inner, cluster: identity.cluster, rejection_log: RejectionLog::default() };
    let mut tls = rustls::ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(Arc::new(verifier))
        .with_cert_resolver(ServerCertificates::new(identity)?);
    tls.alpn_protocols = vec![ALPN.to_vec(), ALPN_LEGACY.to_vec(), ALPN_JOIN.to_vec()];
    let mut config = quinn::ServerConfig::with_crypto(Arc::new(QuicServerConfig::try_from(tls)?));
    config.transport_config(transport_settings());
    Ok(config)
}

/// The client configuration for dialling another member.
pub fn client(identity: &Identity) -> Result<quinn::ClientConfig, BoxError> {
    let inner = WebPkiServerVerifier::builder_with_provider(roots(identity.ca_bundle())?, provider()).build()?;
    let verifier = PeerVerifier { inner, cluster: identity.cluster, rejection_log: RejectionLog::default() };
    let tls = rustls::ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_cert_resolver(RotatingCertificate::new(identity)?);
    finish_client(tls, &[ALPN, ALPN_LEGACY])
}

/// The client configuration for a joining node, which has no certificate yet. The peer's CA is pinned by the hash in
/// the join token.
pub fn join_client(authority_hash: [u8; 32]) -> Result<quinn::ClientConfig, BoxError> {
    let verifier = PinVerifier { authority_hash, provider: provider() };
    let tls = rustls::ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    finish_client(tls, &[ALPN_JOIN, authority_hash.as_slice()])
}

fn finish_client(mut tls: rustls::ClientConfig, protocols: &[&[u8]]) -> Result<quinn::ClientConfig, BoxError> {
    tls.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
    let mut config = quinn::ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls)?));
    config.transport_config(transport_settings());
    Ok(config)
}

pub fn has_alpn(connection: &quinn::Connection, protocol: &[u8]) -> bool {
    let data = connection.handshake_data();
    data.and_then(|data| data.downcast::<quinn::crypto::rustls::HandshakeData>().ok())
        .is_some_and(|data| data.protocol.as_deref() == Some(protocol))
}

/// Logs why a certificate was rejected, once per reason.
fn log_rejection(rejection_log: &RejectionLog, certificate: &CertificateDer<'_>, ours: ClusterId, error: &Error) {
    let subject = subject_of(certificate);
    // Drop the text after the second colon. It may contain a time, which would make each message
    // look new.
    let text = error.to_string();
    let reason: Vec<&str> = text.split(':').take(2).collect();
    if !rejection_log.should_log(&format!("{subject:?}"), &reason.concat()) {
        return;
    }
    match subject {
        Some((node, cluster)) if cluster != ours => tracing::error!(
            node, %cluster, %ours,
            "SW0440: rejected a certificate from another cluster"
        ),
        Some((node, _)) => tracing::error!(
            node, %error,
            "SW0441: rejected a certificate not signed by the cluster CA"
        ),
        None => tracing::error!(%error, "SW0442: rejected a certificate without a node ID"),
    }
}

/// Accepts members that dial us.
#[derive(Debug)]
struct MemberVerifier {
    inner: Arc<dyn ClientCertVerifier>,
    cluster: ClusterId,
    rejection_log: RejectionLog,
}

impl ClientCertVerifier for MemberVerifier {
    fn client_auth_mandatory(&self) -> bool {
        // A joining node has no certificate; the transport only lets it join.
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        // Send no hints, so that a node of another cluster presents its certificate and can be identified in the log.
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.inner
            .verify_client_cert(end_entity, intermediates, now)
            .inspect_err(|error| log_rejection(&self.rejection_log, end_entity, self.cluster, error))
            .inspect(|_| self.rejection_log.forget(&format!("{:?}", subject_of(end_entity))))
    }

    strowger_types::tls_signature_checks!();
}

/// Accepts members that we dial.
#[derive(Debug)]
struct PeerVerifier {
    inner: Arc<WebPkiServerVerifier>,
    cluster: ClusterId,
    rejection_log: RejectionLog,
}

impl ServerCertVerifier for PeerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.inner
            .verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
            .inspect_err(|error| log_rejection(&self.rejection_log, end_entity, self.cluster, error))
            .inspect(|_| self.rejection_log.forget(&format!("{:?}", subject_of(end_entity))))
    }

    strowger_types::tls_signature_checks!();
}

/// Accepts the cluster whose CA has the pinned hash.
#[derive(Debug)]
struct PinVerifier {
    authority_hash: [u8; 32],
    provider: Arc<CryptoProvider>,
}

impl PinVerifier {
    fn inner(&self, authority: &[u8]) -> Result<Arc<WebPkiServerVerifier>, Error> {
        let roots = roots(vec![authority.to_vec()]).map_err(|error| Error::General(error.to_string()))?;
        WebPkiServerVerifier::builder_with_provider(roots, self.provider.clone())
            .build()
            .map_err(|error| Error::General(error.to_string()))
    }
}

impl ServerCertVerifier for PinVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        // The presented CA is trusted only if it matches the pinned hash. Any host can present a CA certificate, so the
        // leaf must still be verified against it.
        let authority = intermediates
            .iter()
            .find(|certificate| fingerprint(certificate) == self.authority_hash)
            .ok_or(Error::InvalidCertificate(CertificateError::UnknownIssuer))?;
        self.inner(authority)?.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
    }

    strowger_types::tls_signature_checks!();
}
