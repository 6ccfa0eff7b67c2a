//! The outbound HTTP client: proxy, trust store and authentication. It blocks, and follows no redirects.

mod credential;
pub mod oauth;
pub mod proxy;

use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::LazyLock;
use std::time::Duration;

use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use ureq::config::Config;
use ureq::http::{Request, Uri};
use ureq::middleware::{Middleware, MiddlewareNext};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{DefaultConnector, NextTimeout};
use ureq::{Agent, AsSendBody, SendBody};

pub use self::credential::Credential;
use crate::egress::is_internal;
use crate::limits;

/// The error text of a timeout.
pub const TIMED_OUT: &str = "timed out";

/// The size of the idle connection pool: one connection per concurrent webhook request.
const IDLE_CONNECTIONS: usize = 128;

/// A response whose body is still to be read.
pub type Response = ureq::http::Response<ureq::Body>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destinations {
    Any,
    /// No loopback, link-local or private addresses.
    Public,
}

/// The HTTP client of one integration.
#[derive(Clone)]
pub struct Client {
    agent: Agent,
    credential: Option<Credential>,
}

impl Client {
    /// Trusts `authorities`, or the system's CA store if there are none.
    pub fn new(authorities: &[CertificateDer<'_>], destinations: Destinations) -> Self {
        let tls = tls(authorities);
        let config = || {
            Agent::config_builder()
                .http_status_as_error(false)
                .proxy(None)
                .max_redirects(0)
                .max_idle_connections(IDLE_CONNECTIONS)
                .max_idle_connections_per_host(IDLE_CONNECTIONS)
                .user_agent(format!("Strowger/{}", crate::VERSION))
                .tls_config(tls.clone())
        };
        let routing = ProxyRouting { defaults: config().build().new_agent(), destinations };
        let config = config().middleware(routing).build();
        Self { agent: Agent::with_parts(config, DefaultConnector::new(), destinations), credential: None }
    }

    /// Authenticates requests with the integration's `[[credential]]`, whenever the site has one.
    pub fn authenticate(&mut self, credential: Credential) {
        self.credential = Some(credential);
    }

    /// Sends a GET, or a POST if there is a JSON body. After a 401, an OAuth token is renewed once.
    ///
    /// # Errors
    /// The reason, without URL or secrets. An HTTP error status is returned as `Ok`.
    pub fn send(
        &self,
        url: &str,
        headers: &[(&str, &str)],
        json: Option<&str>,
        timeout: Duration,
    ) -> Result<Response, String> {
        let body = json.map(|json| ("application/json", json));
        self.send_as(url, headers, body, timeout).map_err(|error| error.reason)
    }

    /// Like [`Self::send`], with the media type and text of any body.
    ///
    /// # Errors
    /// The reason, and whether a retry could repeat the request.
    pub fn send_as(
        &self,
        url: &str,
        headers: &[(&str, &str)],
        body: Option<(&str, &str)>,
        timeout: Duration,
    ) -> Result<Response, SendError> {
        let body = body.map(|(media_type, text)| (media_type, text.as_bytes()));
        self.send_bytes(url, headers, body, timeout)
    }

    /// Like [`Self::send_as`], with a binary body.
    pub fn send_bytes(
        &self,
        url: &str,
        headers: &[(&str, &str)],
        body: Option<(&str, &[u8])>,
        timeout: Duration,
    ) -> Result<Response, SendError> {
        let maybe_sent = std::cell::Cell::new(false);
        let send = |authorization: Option<(&str, &str)>| {
            let mut request = Request::builder().uri(url);
            for (name, value) in headers.iter().copied().chain(authorization) {
                request = request.header(name, value);
            }
            let response = match body {
                Some((media_type, bytes)) => {
                    self.run(request.method("POST").header("Content-Type", media_type).body(bytes), timeout)
                }
                None => self.run(request.body(()), timeout),
            };
            maybe_sent.set(response.as_ref().is_err_and(may_have_arrived));
            response.map_err(|reason| describe_error(&reason))
        };
        let response = match &self.credential {
            Some(credential) => credential.authorize(url, send),
            None => send(None),
        };
        response.map_err(|reason| SendError { reason, maybe_sent: maybe_sent.get() })
    }

    fn run(
        &self,
        request: ureq::http::Result<Request<impl AsSendBody>>,
        timeout: Duration,
    ) -> Result<Response, ureq::Error> {
        let request = self
            .agent
            .configure_request(request?)
            .timeout_global(Some(timeout))
            .timeout_connect(Some(limits::HTTP_CONNECT_TIMEOUT))
            .timeout_per_read(Some(limits::HTTP_READ_TIMEOUT));
        self.agent.run(request.build())
    }
}

/// A request that got no response.
#[derive(Debug)]
pub struct SendError {
    /// The reason, without URL or secrets.
    pub reason: String,
    /// The server may have processed the request.
    pub maybe_sent: bool,
}

fn may_have_arrived(error: &ureq::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, TimedOut, UnexpectedEof};
    match error {
        ureq::Error::Io(error) => {
            matches!(error.kind(), BrokenPipe | ConnectionAborted | ConnectionReset | TimedOut | UnexpectedEof)
        }
        ureq::Error::Timeout(stage) => !matches!(stage, ureq::Timeout::Resolve | ureq::Timeout::Connect),
        ureq::Error::Protocol(_) | ureq::Error::LargeResponseHeader(..) => true,
        _ => false,
    }
}

/// The agent of a [`Client`], for protocols that build their own requests.
pub fn agent(authorities: &[CertificateDer<'_>]) -> Agent {
    Client::new(authorities, Destinations::Any).agent
}

/// Selects the proxy for each request.
struct ProxyRouting {
    /// Supplies the settings of requests that have none of their own.
    defaults: Agent,
    destinations: Destinations,
}

impl Middleware for ProxyRouting {
    fn handle(&self, request: Request<SendBody<'_>>, next: MiddlewareNext<'_>) -> Result<Response, ureq::Error> {
        let Some(proxy) = proxy::select(request.uri(), self.defaults.config()) else {
            return next.handle(request);
        };
        if self.destinations == Destinations::Public {
            // Ignore resolution failures: behind a proxy, DNS often resolves only internal names.
            let host = request.uri().host().unwrap_or_default().trim_matches(['[', ']']);
            let addresses = (host, 0).to_socket_addrs().into_iter().flatten();
            refuse_private(addresses.map(|address| address.ip()))?;
        }
        let request = self.defaults.configure_request(request).proxy(Some(proxy));
        next.handle(request.build()).map_err(|reason| match reason {
            ureq::Error::Io(_) | ureq::Error::HostNotFound | ureq::Error::ConnectionFailed => {
                let kind =
                    if may_have_arrived(&reason) { io::ErrorKind::ConnectionAborted } else { io::ErrorKind::Other };
                io::Error::new(kind, format!("{} (via the proxy)", describe_error(&reason))).into()
            }
            other => other,
        })
    }
}

/// Checks addresses in the resolver, so that the connection uses exactly the addresses that were checked. This defeats
/// DNS rebinding.
impl Resolver for Destinations {
    fn resolve(&self, uri: &Uri, config: &Config, timeout: NextTimeout) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let found = DefaultResolver::default().resolve(uri, config, timeout)?;
        // With a proxy, `uri` is the proxy's.
        if *self == Self::Public && config.proxy().is_none() {
            refuse_private(found.iter().map(|address| address.ip()))?;
        }
        Ok(found)
    }
}

fn refuse_private(mut addresses: impl Iterator<Item = IpAddr>) -> io::Result<()> {
    if addresses.any(is_internal) {
        let what = "the host resolves to a loopback or private address, which the site configuration does not allow";
        return Err(io::Error::other(what));
    }
    Ok(())
}

/// The system's CA store, or `SSL_CERT_FILE` and `SSL_CERT_DIR`, read once. Empty if there is none.
pub fn system_roots() -> &'static [CertificateDer<'static>] {
    static ROOTS: LazyLock<Vec<CertificateDer<'static>>> = LazyLock::new(|| {
        let mut loaded = rustls_native_certs::load_native_certs();
        for error in &loaded.errors {
            tracing::warn!(%error, "cannot read part of the system's CA store");
        }
        let mut parsed = rustls::RootCertStore::empty();
        loaded.certs.retain(|root| parsed.add(root.clone()).is_ok());
        loaded.certs
    });
    &ROOTS
}

/// The CAs to trust: `authorities`, else the system's. If empty, the bundled Mozilla roots apply.
pub fn roots<'a>(authorities: &'a [CertificateDer<'a>]) -> &'a [CertificateDer<'a>] {
    if authorities.is_empty() { system_roots() } else { authorities }
}

/// The trust store for [`roots`].
pub fn root_store(authorities: &[CertificateDer<'_>]) -> rustls::RootCertStore {
    let mut store = rustls::RootCertStore::empty();
    match roots(authorities) {
        [] => store.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned()),
        roots => {
            store.add_parsable_certificates(roots.iter().cloned());
        }
    }
    store
}

/// TLS settings with the same trust store, for protocols other than HTTP.
pub fn tls_config(authorities: &[CertificateDer<'_>]) -> Result<rustls::ClientConfig, String> {
    let provider = strowger_types::tls_provider!();
    let builder = rustls::ClientConfig::builder_with_provider(provider.into())
        .with_safe_default_protocol_versions()
        .map_err(|reason| reason.to_string())?;
    Ok(builder.with_root_certificates(root_store(authorities)).with_no_client_auth())
}

fn tls(authorities: &[CertificateDer<'_>]) -> TlsConfig {
    let roots = roots(authorities).iter();
    let roots: Vec<_> = roots.map(|root| Certificate::from_der(root).to_owned()).collect();
    let roots = if roots.is_empty() { RootCerts::WebPki } else { RootCerts::new_with_certs(&roots) };
    let provider = strowger_types::tls_provider!();
    TlsConfig::builder().unversioned_rustls_crypto_provider(provider.into()).root_certs(roots).build()
}

/// Parses a JSON response, ignoring a byte order mark (RFC 8259 §8.1).
pub fn parse_json(body: &[u8]) -> Result<serde_json::Value, String> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    serde_json::from_slice(body).map_err(|reason| format!("invalid JSON response: {reason}"))
}

/// Describes an error without revealing the URL or secrets.
pub fn describe_error(reason: &ureq::Error) -> String {
    match reason {
        ureq::Error::Timeout(_) => TIMED_OUT.to_owned(),
        ureq::Error::HostNotFound => "cannot resolve the hostname".to_owned(),
        ureq::Error::BodyExceedsLimit(_) => "response too large".to_owned(),
        ureq::Error::BadUri(_) => "invalid URL".to_owned(),
        ureq::Error::Io(error) => error.to_string(),
        other => other.to_string(),
    }
}

/// The certificates in a PEM text.
pub fn parse_ca_certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates = CertificateDer::pem_slice_iter(pem.as_bytes());
    let certificates = certificates.collect::<Result<Vec<_>, _>>();
    certificates.map_err(|reason| reason.to_string())
}
