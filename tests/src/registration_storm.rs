//! A registration storm: thousands of phones register at once, as after a power cut. Each has its own connection,
//! retransmits lost requests, and honours Retry-After.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::{ActiveKeyExchange, SharedSecret, SupportedKxGroup};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, Error as TlsError, NamedGroup, RootCertStore};

use crate::phone::Login;
use crate::phone::message::{Algorithm, Message, authorization};

/// The source address of all phones. The demo trusts it, which exempts it from per-source rate limits.
const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
/// The PBX's SIP over TLS port.
const TLS_PORT: u16 = 5_061;
/// A phone that has not registered within this time gives up.
const REGISTER_TIMEOUT: Duration = Duration::from_secs(90);
/// The initial retransmission interval, which doubles up to [`T2`] (RFC 3261 §17.1.2.2).
const T1: Duration = Duration::from_millis(500);
/// The longest retransmission interval.
const T2: Duration = Duration::from_secs(4);
/// TLS has no retransmissions; the phone reconnects after this timeout (timer F).
const TIMER_F: Duration = Duration::from_secs(32);

/// The registered phones. Their connections stay open until this is dropped.
pub struct RegistrationStorm {
    /// Each phone's time to register, in seconds from the start of the storm.
    pub durations_s: Vec<f64>,
    /// The number of 503 responses.
    pub rejections: usize,
    _connections: Vec<Connection>,
    _runtime: Runtime,
}

/// A phone's transport.
enum Connection {
    Udp(UdpSocket),
    Tls(Box<TlsStream<TcpStream>>),
}

impl RegistrationStorm {
    /// Registers all phones concurrently, spread across `servers`: over TLS if `ca_file` is given, otherwise over UDP.
    ///
    /// # Panics
    /// If a phone cannot register.
    pub fn run(servers: &[SocketAddr], logins: &[Login], ca_file: Option<&Path>) -> Self {
        let (_, hard_limit) = getrlimit(Resource::RLIMIT_NOFILE).expect("getrlimit succeeds");
        setrlimit(Resource::RLIMIT_NOFILE, hard_limit, hard_limit).expect("the soft limit can be raised");
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().expect("Tokio runtime");
        let connector = ca_file.map(connector);
        let phones: Vec<(SocketAddr, Login)> = servers.iter().copied().cycle().zip(logins.iter().cloned()).collect();
        let future = register_all(phones, connector);
        let (durations_s, rejections, connections) = runtime.block_on(future);
        Self { durations_s, rejections, _connections: connections, _runtime: runtime }
    }
}

async fn register_all(
    phones: Vec<(SocketAddr, Login)>,
    connector: Option<TlsConnector>,
) -> (Vec<f64>, usize, Vec<Connection>) {
    let started = Instant::now();
    let mut tasks = JoinSet::new();
    for (server, login) in phones {
        let connector = connector.clone();
        tasks.spawn(async move {
            let registered = timeout(REGISTER_TIMEOUT, register(server, &login, connector)).await;
            let (connection, rejections) =
                registered.unwrap_or_else(|_| panic!("{} did not register in time", login.name));
            (started.elapsed().as_secs_f64(), rejections, connection)
        });
    }
    let (mut durations_s, mut rejections, mut connections) = (Vec::new(), 0, Vec::new());
    while let Some(phone) = tasks.join_next().await {
        let (duration, count, connection) = phone.expect("every phone registers");
        durations_s.push(duration);
        rejections += count;
        connections.push(connection);
    }
    (durations_s, rejections, connections)
}

/// A TLS connector that trusts only this CA.
fn connector(ca_file: &Path) -> TlsConnector {
    let mut roots = RootCertStore::empty();
    let certificate = CertificateDer::from_pem_file(ca_file).expect("readable CA certificate");
    roots.add(certificate).expect("valid CA certificate");
    // Like phones built on OpenSSL, offer X25519 first. The PBX then asks for P-384 in a HelloRetryRequest.
    let mut provider = strowger_types::tls_provider!();
    provider.kx_groups.retain(|group| group.name() != NamedGroup::secp384r1);
    provider.kx_groups.push(&TrivialP384);
    let config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .expect("supported TLS versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    TlsConnector::from(Arc::new(config))
}

/// P-384 key exchange with the private key 1. It costs the PBX as much as any other key, and the phones nothing: real
/// ones have their own CPUs, whereas these share the PBX's.
#[derive(Debug)]
struct TrivialP384;

/// The curve's base point, uncompressed (SEC 2 §2.5.1).
static P384_GENERATOR: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let x = "aa87ca22be8b05378eb1c71ef320ad746e1d3b628ba79b9859f741e082542a385502f25dbf55296c3a545e3872760ab7";
    let y = "3617de4a96262c6f5d9e98bf9292dc29f8f41dbd289a147ce9da3113b5f0b8c00a60b1ce1d7e819d7a431d7c90ea0e5f";
    hex::decode(format!("04{x}{y}")).expect("hexadecimal")
});

impl SupportedKxGroup for TrivialP384 {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, TlsError> {
        Ok(Box::new(Self))
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::secp384r1
    }
}

impl ActiveKeyExchange for TrivialP384 {
    /// The shared secret is the x coordinate of the PBX's own public key.
    fn complete(self: Box<Self>, peer_key: &[u8]) -> Result<SharedSecret, TlsError> {
        Ok(peer_key[1..49].into())
    }

    fn pub_key(&self) -> &[u8] {
        &P384_GENERATOR
    }

    fn group(&self) -> NamedGroup {
        self.name()
    }
}

/// Retries until registered. Returns the connection and the number of 503 responses.
async fn register(server: SocketAddr, login: &Login, connector: Option<TlsConnector>) -> (Connection, usize) {
    let mut rejections = 0;
    loop {
        let delay = match Connection::open(server, connector.as_ref()).await {
            Some(mut connection) => match connection.try_register(server, login).await {
                Ok(()) => return (connection, rejections),
                Err(Retry::After(after)) => {
                    rejections += 1;
                    after
                }
                Err(Retry::Disconnected | Retry::StaleNonce) => T1,
            },
            None => T1,
        };
        sleep(delay).await;
    }
}

/// Why a phone has to try again.
enum Retry {
    /// The PBX is overloaded, and sent this Retry-After.
    After(Duration),
    /// The connection was lost.
    Disconnected,
    /// The password was right, but not the nonce (RFC 7616 §3.3). Among thousands in one second, two can collide.
    StaleNonce,
}

impl Connection {
    async fn open(server: SocketAddr, connector: Option<&TlsConnector>) -> Option<Self> {
        let Some(connector) = connector else {
            let socket = UdpSocket::bind((HOST, 0)).await.ok()?;
            socket.connect(server).await.ok()?;
            return Some(Self::Udp(socket));
        };
        let host = server.ip();
        let stream = TcpStream::connect((host, TLS_PORT)).await.ok()?;
        let stream = connector.connect(ServerName::from(host), stream).await;
        Some(Self::Tls(Box::new(stream.ok()?)))
    }

    /// The Via transport name and our local address.
    fn local(&self) -> Option<(&'static str, SocketAddr)> {
        match self {
            Self::Udp(socket) => Some(("UDP", socket.local_addr().ok()?)),
            Self::Tls(stream) => Some(("TLS", stream.get_ref().0.local_addr().ok()?)),
        }
    }

    async fn try_register(&mut self, server: SocketAddr, login: &Login) -> Result<(), Retry> {
        let uri = format!("sip:{}", server.ip());
        let local = self.local().ok_or(Retry::Disconnected)?;
        let first = request(local, &uri, login);
        let first = self.transact(&first).await.ok_or(Retry::Disconnected)?;
        let response = match first.header("WWW-Authenticate") {
            Some(challenge) => {
                let target = ("REGISTER", uri.as_str());
                let credentials = authorization(challenge, &[Algorithm::Md5], target, login.pair());
                let credentials = credentials.expect("an MD5 challenge");
                let second = request(local, &uri, login).with("Authorization", credentials);
                self.transact(&second).await.ok_or(Retry::Disconnected)?
            }
            None => first,
        };
        let challenge = response.header("WWW-Authenticate").unwrap_or_default();
        match response.status() {
            Some(200) => Ok(()),
            Some(401) if challenge.contains("stale=true") => Err(Retry::StaleNonce),
            Some(503) => {
                let after = response.header("Retry-After");
                let after = after.and_then(|text| text.trim().parse().ok());
                Err(Retry::After(Duration::from_secs(after.unwrap_or(1))))
            }
            _ => panic!("{} got {} {challenge}", login.name, response.start_line),
        }
    }

    /// Sends a request and returns its final response; `None` if the connection is lost.
    async fn transact(&mut self, request: &Message) -> Option<Message> {
        let bytes = request.bytes();
        let is_final_response = |response: &Message| {
            let is_final = response.status().is_some_and(|status| status >= 200);
            is_final && response.cseq() == request.cseq()
        };
        match self {
            Self::Udp(socket) => {
                let (mut buffer, mut interval) = (vec![0; 4_096], T1);
                loop {
                    socket.send(&bytes).await.ok()?;
                    let sent = Instant::now();
                    while let Some(remaining) = interval.checked_sub(sent.elapsed()) {
                        let Ok(read) = timeout(remaining, socket.recv(&mut buffer)).await else {
                            break;
                        };
                        let response = Message::parse(&buffer[..read.ok()?]);
                        if let Some(response) = response.filter(is_final_response) {
                            return Some(response);
                        }
                    }
                    interval = (interval * 2).min(T2);
                }
            }
            Self::Tls(stream) => {
                stream.write_all(&bytes).await.ok()?;
                let reading = read_response(stream, is_final_response);
                timeout(TIMER_F, reading).await.ok().flatten()
            }
        }
    }
}

/// Reads messages until one matches. Assumes that none has a body.
async fn read_response(
    stream: &mut TlsStream<TcpStream>,
    is_final_response: impl Fn(&Message) -> bool,
) -> Option<Message> {
    let (mut pending, mut buffer) = (Vec::new(), vec![0; 4_096]);
    loop {
        let length = stream.read(&mut buffer).await.ok().filter(|length| *length > 0)?;
        pending.extend_from_slice(&buffer[..length]);
        while let Some(end) = pending.windows(4).position(|window| window == b"\r\n\r\n") {
            let message: Vec<u8> = pending.drain(..end + 4).collect();
            let response = Message::parse(&message);
            if let Some(response) = response.filter(&is_final_response) {
                return Some(response);
            }
        }
    }
}

/// A REGISTER with a ten-minute expiry.
fn request((transport, local): (&str, SocketAddr), uri: &str, login: &Login) -> Message {
    static CSEQ: AtomicU32 = AtomicU32::new(1);
    let (name, cseq) = (&login.name, CSEQ.fetch_add(1, Ordering::Relaxed));
    let aor = uri.replacen("sip:", &format!("sip:{name}@"), 1);
    let parameter = match transport {
        "TLS" => ";transport=tls",
        _ => "",
    };
    Message::new(format!("REGISTER {uri} SIP/2.0"))
        .with("Via", format!("SIP/2.0/{transport} {local};branch=z9hG4bKs{cseq};rport"))
        .with("Max-Forwards", "70")
        .with("From", format!("<{aor}>;tag=s{cseq}"))
        .with("To", format!("<{aor}>"))
        .with("Call-ID", format!("{name}-{}", local.port()))
        .with("CSeq", format!("{cseq} REGISTER"))
        .with("Contact", format!("<sip:{name}@{local}{parameter}>"))
        .with("Expires", "600")
}
