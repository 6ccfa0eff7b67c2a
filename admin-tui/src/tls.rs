//! TLS for requests and the event stream, and fetching a node's CA on first contact.
//!
//! A node's certificate contains the node's name, not its address, and the cluster's CA signs only that cluster's
//! nodes. So a node is trusted if it presents a server certificate signed by that CA, regardless of the URL's host. No
//! other CA is ever trusted. SNI is off, because a node serves the company's certificate for its public DNS name.

use std::fmt;
use std::io::{Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, Either, LazyBuffers, NextTimeout, Transport, TransportAdapter,
};

use crate::endpoint::Endpoint;
use crate::error::Failure;
use crate::limits;

/// Presented on every connection of this process.
static CLIENT_CERTIFICATE: OnceLock<Arc<CertifiedKey>> = OnceLock::new();

/// Loads a certificate chain and its key from one PEM file.
pub fn use_client_certificate(file: &Path) -> Result<(), Failure> {
    let chain = crate::endpoint::read_roots(file)?;
    let key =
        PrivateKeyDer::from_pem_file(file).map_err(|_| Failure::secret(file, "no private key found; append it"))?;
    let key = CertifiedKey::from_der(chain, key, &strowger_types::tls_provider!());
    let key = key.map_err(|error| Failure::secret(file, error))?;
    CLIENT_CERTIFICATE.get_or_init(|| Arc::new(key));
    Ok(())
}

/// Builds a TLS configuration that trusts only node certificates signed by one of the cluster's CAs in `roots`.
pub fn config(roots: &[CertificateDer<'static>]) -> Result<Arc<ClientConfig>, rustls::Error> {
    let mut store = RootCertStore::empty();
    for root in roots {
        store.add(root.clone())?;
    }
    let provider = Arc::new(strowger_types::tls_provider!());
    let verifier = Arc::new(ClusterVerifier { roots: store, provider: Arc::clone(&provider) });
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth();
    if let Some(key) = CLIENT_CERTIFICATE.get() {
        config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(Arc::clone(key)));
    }
    config.enable_sni = false;
    Ok(Arc::new(config))
}

/// Reports an expired or not yet valid certificate as clock skew, showing the local time and the validity limit. Nodes
/// renew their certificates long before expiry, so a wrong clock is the likely cause.
fn explain_clock_skew(error: rustls::Error) -> rustls::Error {
    let (now, preposition, limit) = match &error {
        rustls::Error::InvalidCertificate(CertificateError::ExpiredContext { time, not_after }) => {
            (time, "until", not_after)
        }
        rustls::Error::InvalidCertificate(CertificateError::NotValidYetContext { time, not_before }) => {
            (time, "from", not_before)
        }
        _ => return error,
    };
    let format_time = |time: &UnixTime| {
        let time = i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
        let time = jiff::Timestamp::from_second(time).unwrap_or(jiff::Timestamp::MAX);
        crate::text::format_timestamp(&time.to_string())
    };
    rustls::Error::General(format!(
        "clock skew: local time is {}, but the node's certificate is valid {preposition} {}",
        format_time(now),
        format_time(limit)
    ))
}

/// Checks that a certificate belongs to a node of the cluster.
#[derive(Debug)]
struct ClusterVerifier {
    roots: RootCertStore,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for ClusterVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _address: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let certificate = ParsedCertificate::try_from(end_entity)?;
        rustls::client::verify_server_cert_signed_by_trust_anchor(
            &certificate,
            &self.roots,
            intermediates,
            now,
            self.provider.signature_verification_algorithms.all,
        )
        .map_err(explain_clock_skew)?;
        Ok(ServerCertVerified::assertion())
    }

    strowger_types::tls_signature_checks!();
}

/// Fetches the CA certificate that the node at `endpoint` presents. It is not yet verified, so no request is sent.
pub fn fetch_ca(endpoint: &Endpoint) -> Result<CertificateDer<'static>, Failure> {
    presented_ca(endpoint).map_err(|reason| Failure::NoNode { tried: format!("{endpoint} {reason}") })
}

fn presented_ca(endpoint: &Endpoint) -> Result<CertificateDer<'static>, Box<dyn std::error::Error>> {
    let provider = Arc::new(strowger_types::tls_provider!());
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AcceptAnyCert))
        .with_no_client_auth();
    config.enable_sni = false;
    let name = ServerName::try_from(endpoint.host.clone())?;
    let mut session = ClientConnection::new(Arc::new(config), name)?;
    let mut addresses = (endpoint.host.as_str(), endpoint.port).to_socket_addrs()?;
    let address = addresses.next().ok_or("cannot be resolved")?;
    let mut socket = TcpStream::connect_timeout(&address, limits::RESPONSE_TIMEOUT)?;
    socket.set_read_timeout(Some(limits::RESPONSE_TIMEOUT))?;
    socket.set_write_timeout(Some(limits::RESPONSE_TIMEOUT))?;
    while session.is_handshaking() {
        session.complete_io(&mut socket)?;
    }
    // A node presents its own certificate and that of the CA.
    match session.peer_certificates() {
        Some([_, .., ca]) => Ok(ca.clone().into_owned()),
        _ => Err("presented no CA certificate; is it a node of this cluster?".into()),
    }
}

/// Accepts any certificate, so that it can be inspected.
#[derive(Debug)]
struct AcceptAnyCert;

impl ServerCertVerifier for AcceptAnyCert {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _address: &ServerName<'_>,
        _ocsp: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    strowger_types::tls_signature_checks!();
}

/// Wraps `https` connections in TLS.
pub struct TlsLayer(pub Option<Arc<ClientConfig>>);

impl fmt::Debug for TlsLayer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TlsLayer")
    }
}

impl<In: Transport> Connector<In> for TlsLayer {
    type Out = Either<In, TlsTransport>;

    fn connect(&self, details: &ConnectionDetails<'_>, inner: Option<In>) -> Result<Option<Self::Out>, ureq::Error> {
        let Some(inner) = inner else { return Ok(None) };
        if !details.needs_tls() {
            return Ok(Some(Either::A(inner)));
        }
        let config = self.0.clone().ok_or(ureq::Error::Tls("no CA certificate"))?;
        let host = details.uri.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let name = ServerName::try_from(host).map_err(|_| ureq::Error::Tls("invalid host name"))?;
        let mut session = ClientConnection::new(config, name)?;
        let mut adapter = TransportAdapter::new(inner.boxed(), details.current_time.clone());
        adapter.set_timeout(details.timeout);
        session.complete_io(&mut adapter)?;
        let sizes = (details.config.input_buffer_size(), details.config.output_buffer_size());
        Ok(Some(Either::B(TlsTransport {
            buffers: LazyBuffers::new(sizes.0, sizes.1),
            stream: StreamOwned::new(session, adapter),
        })))
    }
}

pub struct TlsTransport {
    buffers: LazyBuffers,
    stream: StreamOwned<ClientConnection, TransportAdapter>,
}

impl fmt::Debug for TlsTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TlsTransport")
    }
}

impl Transport for TlsTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), ureq::Error> {
        self.stream.get_mut().set_timeout(timeout);
        let pending = self.buffers.output().get(..amount).unwrap_or_default();
        self.stream.write_all(pending)?;
        self.stream.flush()?;
        Ok(())
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, ureq::Error> {
        self.stream.get_mut().set_timeout(timeout);
        let count = self.stream.read(self.buffers.input_append_buf())?;
        self.buffers.input_appended(count);
        Ok(count > 0)
    }

    fn is_open(&mut self) -> bool {
        self.stream.get_mut().get_mut().is_open()
    }

    fn is_tls(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::path::Path;

    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
    use rustls::{ServerConfig, ServerConnection};
    use rustls_pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};

    use super::*;
    use crate::client::Client;
    use crate::endpoint::Access;
    use crate::error::Exit;
    use crate::event_stream::EventStream;

    struct Authority {
        der: CertificateDer<'static>,
        pem: String,
        issuer: Issuer<'static, KeyPair>,
    }

    fn authority() -> Authority {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = params.self_signed(&key).expect("signed");
        Authority { der: certificate.der().clone(), pem: certificate.pem(), issuer: Issuer::new(params, key) }
    }

    /// A mock TLS node that responds to every request with an empty list.
    fn start_mock_node(authority: &Authority) -> String {
        start_mock_node_expiring_in(authority, 4_000)
    }

    /// Starts a mock TLS node whose certificate expires at the start of `year`.
    fn start_mock_node_expiring_in(authority: &Authority, year: i32) -> String {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::new(vec!["n1.0a.strowger".to_owned()]).expect("a name");
        params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ServerAuth];
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        let certificate = params.signed_by(&key, &authority.issuer).expect("signed");
        let provider = Arc::new(strowger_types::tls_provider!());
        let key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(key.serialize_der()));
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_no_client_auth()
            .with_single_cert(vec![certificate.der().clone(), authority.der.clone()], key)
            .expect("key matches the certificate");
        let config = Arc::new(config);
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!("https://{}", listener.local_addr().expect("a bound address"));
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let session = ServerConnection::new(Arc::clone(&config)).expect("a session");
                let mut stream = StreamOwned::new(session, socket);
                let mut request = [0; 2_048];
                // A client that does not trust us closes the connection here.
                if stream.read(&mut request).is_ok_and(|count| count > 0) {
                    let response = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n[]";
                    stream.write_all(response).expect("response written");
                    stream.conn.send_close_notify();
                    let _ = stream.flush();
                }
            }
        });
        url
    }

    fn access(dir: &Path, pem: &str, url: &str) -> Access {
        let file = dir.join("ca.pem");
        std::fs::write(&file, pem).expect("written");
        Access::read(&[url.to_owned()], None, Some(&file)).expect("a valid CA")
    }

    #[test]
    fn a_node_of_the_cluster_is_trusted_at_any_address() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let authority = authority();
        let access = access(dir.path(), &authority.pem, &start_mock_node(&authority));
        let client = Client::new(access, limits::RESPONSE_TIMEOUT).expect("a client");
        assert_eq!(client.get::<Vec<u8>>("/v1/agents"), Ok(Vec::new()));
    }

    #[test]
    fn expired_certificate_reports_clock_skew() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let authority = authority();
        let access = access(dir.path(), &authority.pem, &start_mock_node_expiring_in(&authority, 2_020));
        let client = Client::new(access, limits::RESPONSE_TIMEOUT).expect("a client");
        let refused = client.get::<Vec<u8>>("/v1/agents").expect_err("expired certificate");
        let refused = refused.to_string();
        assert!(refused.contains(" clock skew: local time is 20"), "{refused}");
        assert!(refused.contains("valid until 2020-01-01 00:00:00Z"), "{refused}");
    }

    #[test]
    fn node_presents_the_ca_of_its_cluster() {
        let authority = authority();
        let endpoint = Endpoint::parse(&start_mock_node(&authority)).expect("a valid URL");
        assert_eq!(fetch_ca(&endpoint), Ok(authority.der));
        let unreachable = Endpoint::parse("https://127.0.0.1:9").expect("a valid URL");
        let refused = fetch_ca(&unreachable).expect_err("nothing is listening");
        assert_eq!(refused.exit(), Exit::Unreachable);
    }

    #[test]
    fn node_of_another_cluster_is_rejected() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let url = start_mock_node(&authority());
        let access = access(dir.path(), &authority().pem, &url);
        let client = Client::new(access.clone(), limits::RESPONSE_TIMEOUT).expect("a client");
        let refused = client.get::<Vec<u8>>("/v1/agents").expect_err("not trusted");
        assert_eq!(refused.exit(), Exit::Unreachable, "{refused}");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let open = runtime.block_on(EventStream::open(&access, &access.endpoints[0], "now"));
        assert!(matches!(open, Err(Failure::NoNode { .. })));
    }
}
