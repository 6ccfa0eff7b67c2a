//! A registration storm: thousands of phones register at once, as after a power cut. Each has its own connection,
//! retransmits lost requests, and honours Retry-After.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::phone::Login;
use crate::phone::message::{Algorithm, Message, authorization};

/// The source address of all phones. The demo trusts it, which exempts it from per-source rate limits.
const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
/// The PBX's SIP over TLS port.
const TLS_PORT: u16 = 5_061;
/// A phone that has not registered within this time gives up.
const PATIENCE: Duration = Duration::from_secs(90);
/// The initial retransmission interval, which doubles up to [`T2`] (RFC 3261 §17.1.2.2).
const REPEAT_FIRST: Duration = Duration::from_millis(500);
/// The longest retransmission interval.
const REPEAT_MAX: Duration = Duration::from_secs(4);
/// TLS has no retransmissions; the phone reconnects after this timeout (timer F).
const ANSWER_MAX: Duration = Duration::from_secs(32);

/// The registered phones. Their connections stay open until this is dropped.
pub struct Storm {
    /// Each phone's time to register, in seconds from the start of the storm.
    pub took_s: Vec<f64>,
    /// The number of 503 responses.
    pub refused: usize,
    _lines: Vec<Line>,
    _runtime: Runtime,
}

/// A phone's transport.
enum Line {
    Datagrams(UdpSocket),
    Encrypted(Box<TlsStream<TcpStream>>),
}

impl Storm {
    /// Registers all phones concurrently, spread across `servers`: over TLS if `ca_file` is given, otherwise over UDP.
    ///
    /// # Panics
    /// If a phone cannot register.
    pub fn begin(servers: &[SocketAddr], logins: &[Login], authority: Option<&Path>) -> Self {
        let (_, most) = getrlimit(Resource::RLIMIT_NOFILE).expect("getrlimit succeeds");
        setrlimit(Resource::RLIMIT_NOFILE, most, most).expect("the soft limit can be raised");
        let runtime =
            Builder::new_multi_thread().worker_threads(2).enable_all().build().expect("Tokio runtime");
        let connector = authority.map(connector);
        let phones: Vec<(SocketAddr, Login)> = servers.iter().copied().cycle().zip(logins.iter().cloned()).collect();
        let storming = storm(phones, connector);
        let (took_s, refused, lines) = runtime.block_on(storming);
        Self { took_s, refused, _lines: lines, _runtime: runtime }
    }
}

async fn storm(phones: Vec<(SocketAddr, Login)>, connector: Option<TlsConnector>) -> (Vec<f64>, usize, Vec<Line>) {
    let began = Instant::now();
    let mut registering = JoinSet::new();
    for (server, login) in phones {
        let connector = connector.clone();
        registering.spawn(async move {
            let registered = timeout(PATIENCE, register(server, &login, connector)).await;
            let (line, refused) = registered.unwrap_or_else(|_| panic!("{} did not register in time", login.name));
            (began.elapsed().as_secs_f64(), refused, line)
        });
    }
    let (mut took_s, mut refused, mut lines) = (Vec::new(), 0, Vec::new());
    while let Some(phone) = registering.join_next().await {
        let (took, times, line) = phone.expect("every phone registers");
        took_s.push(took);
        refused += times;
        lines.push(line);
    }
    (took_s, refused, lines)
}

/// A TLS connector that trusts only this CA.
fn connector(authority: &Path) -> TlsConnector {
    let mut roots = RootCertStore::empty();
    let certificate = CertificateDer::from_pem_file(authority).expect("readable CA certificate");
    roots.add(certificate).expect("valid CA certificate");
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("supported TLS versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    TlsConnector::from(Arc::new(config))
}

/// Retries until registered. Returns the connection and the number of 503 responses.
async fn register(server: SocketAddr, login: &Login, connector: Option<TlsConnector>) -> (Line, usize) {
    let mut refused = 0;
    loop {
        let pause = match Line::open(server, connector.as_ref()).await {
            Some(mut line) => match line.try_register(server, login).await {
                Ok(()) => return (line, refused),
                Err(Again::Told(after)) => {
                    refused += 1;
                    after
                }
                Err(Again::Lost) => REPEAT_FIRST,
            },
            None => REPEAT_FIRST,
        };
        sleep(pause).await;
    }
}

/// Why a phone has to try again.
enum Again {
    /// The PBX is overloaded, and sent this Retry-After.
    Told(Duration),
    /// The connection was lost.
    Lost,
}

impl Line {
    async fn open(server: SocketAddr, connector: Option<&TlsConnector>) -> Option<Self> {
        let Some(connector) = connector else {
            let socket = UdpSocket::bind((HOST, 0)).await.ok()?;
            socket.connect(server).await.ok()?;
            return Some(Self::Datagrams(socket));
        };
        let host = server.ip();
        let stream = TcpStream::connect((host, TLS_PORT)).await.ok()?;
        let stream = connector.connect(ServerName::from(host), stream).await;
        Some(Self::Encrypted(Box::new(stream.ok()?)))
    }

    /// The Via transport name and our local address.
    fn own(&self) -> Option<(&'static str, SocketAddr)> {
        match self {
            Self::Datagrams(socket) => Some(("UDP", socket.local_addr().ok()?)),
            Self::Encrypted(stream) => Some(("TLS", stream.get_ref().0.local_addr().ok()?)),
        }
    }

    async fn try_register(&mut self, server: SocketAddr, login: &Login) -> Result<(), Again> {
        let uri = format!("sip:{}", server.ip());
        let own = self.own().ok_or(Again::Lost)?;
        let first = request(own, &uri, login);
        let first = self.ask(&first).await.ok_or(Again::Lost)?;
        let answer = match first.header("WWW-Authenticate") {
            Some(challenge) => {
                let asked = ("REGISTER", uri.as_str());
                let proof = authorization(challenge, &[Algorithm::Md5], asked, login.pair());
                let proof = proof.expect("an MD5 challenge");
                let second = request(own, &uri, login).with("Authorization", proof);
                self.ask(&second).await.ok_or(Again::Lost)?
            }
            None => first,
        };
        match answer.status() {
            Some(200) => Ok(()),
            Some(503) => {
                let after = answer.header("Retry-After");
                let after = after.and_then(|text| text.trim().parse().ok());
                Err(Again::Told(Duration::from_secs(after.unwrap_or(1))))
            }
            _ => panic!("{} got {}", login.name, answer.start),
        }
    }

    /// Sends a request and returns its final response; `None` if the connection is lost.
    async fn ask(&mut self, request: &Message) -> Option<Message> {
        let bytes = request.bytes();
        let is_answer = |answer: &Message| {
            let is_final = answer.status().is_some_and(|status| status >= 200);
            is_final && answer.cseq() == request.cseq()
        };
        match self {
            Self::Datagrams(socket) => {
                let (mut buffer, mut pause) = (vec![0; 4_096], REPEAT_FIRST);
                loop {
                    socket.send(&bytes).await.ok()?;
                    let sent = Instant::now();
                    while let Some(left) = pause.checked_sub(sent.elapsed()) {
                        let Ok(read) = timeout(left, socket.recv(&mut buffer)).await else {
                            break;
                        };
                        let answer = Message::parse(&buffer[..read.ok()?]);
                        if let Some(answer) = answer.filter(is_answer) {
                            return Some(answer);
                        }
                    }
                    pause = (pause * 2).min(REPEAT_MAX);
                }
            }
            Self::Encrypted(stream) => {
                stream.write_all(&bytes).await.ok()?;
                let reading = answer_of(stream, is_answer);
                timeout(ANSWER_MAX, reading).await.ok().flatten()
            }
        }
    }
}

/// Reads messages until one matches. Assumes that none has a body.
async fn answer_of(stream: &mut TlsStream<TcpStream>, is_answer: impl Fn(&Message) -> bool) -> Option<Message> {
    let (mut read, mut buffer) = (Vec::new(), vec![0; 4_096]);
    loop {
        let length = stream.read(&mut buffer).await.ok().filter(|it| *it > 0)?;
        read.extend_from_slice(&buffer[..length]);
        while let Some(end) = read.windows(4).position(|four| four == b"\r\n\r\n") {
            let message: Vec<u8> = read.drain(..end + 4).collect();
            let answer = Message::parse(&message);
            if let Some(answer) = answer.filter(&is_answer) {
                return Some(answer);
            }
        }
    }
}

/// A REGISTER with a ten-minute expiry.
fn request((transport, own): (&str, SocketAddr), uri: &str, login: &Login) -> Message {
    static NUMBER: AtomicU32 = AtomicU32::new(1);
    let (name, number) = (&login.name, NUMBER.fetch_add(1, Ordering::Relaxed));
    let account = uri.replacen("sip:", &format!("sip:{name}@"), 1);
    let parameter = match transport {
        "TLS" => ";transport=tls",
        _ => "",
    };
    Message::new(format!("REGISTER {uri} SIP/2.0"))
        .with("Via", format!("SIP/2.0/{transport} {own};branch=z9hG4bKs{number};rport"))
        .with("Max-Forwards", "70")
        .with("From", format!("<{account}>;tag=s{number}"))
        .with("To", format!("<{account}>"))
        .with("Call-ID", format!("{name}-{}", own.port()))
        .with("CSeq", format!("{number} REGISTER"))
        .with("Contact", format!("<sip:{name}@{own}{parameter}>"))
        .with("Expires", "600")
}
