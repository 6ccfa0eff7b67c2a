//! A low-CPU load generator for a thousand calls with two-way audio: all phones share one SIP socket and one RTP
//! socket, each with one thread.
//!
//! The phones register, call, answer and hang up, and accept every other request with 200. They decode nothing, send no
//! RTCP, and do not follow a call to another address; use [`crate::concurrent_calls`] for that.

mod media;
pub mod setup_latency;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use self::media::MediaCommand;
pub use self::media::{Encrypt, RtpStats};
use crate::phone::Login;
use crate::phone::message::{Algorithm, Message, audio_sdp, audio_stream, authorization, response_to, uri_of};
use crate::poll::{DEADLINE, eventually};
use crate::rtp::with_crypto;

/// The demo trusts this address, which exempts it from per-source rate limits.
const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
/// The SIP address of all phones. This port and the RTP port are below any that SIPp puts in its SDP.
pub const SIP: SocketAddr = SocketAddr::new(HOST, 5_190);
const RTP: SocketAddr = SocketAddr::new(HOST, 5_200);
/// The maximum number of requests in flight.
const MAX_IN_FLIGHT: usize = 20;
/// The retransmission interval for requests without a final response.
const T1: Duration = Duration::from_millis(500);

/// The parties of one call.
#[derive(Clone, Debug)]
pub struct Pair {
    /// The server that the callee registers with and the caller dials.
    pub server: SocketAddr,
    /// The phone that calls.
    pub caller: Login,
    /// The phone that answers.
    pub callee: Login,
}

/// Creates the cipher for one stream.
pub type NewCipher = fn() -> Encrypt;

/// Call options.
#[derive(Clone, Copy, Default)]
pub struct Options {
    /// The number that every caller dials instead of the callee's extension.
    pub number: Option<&'static str>,
    /// The phones' `AES_CM_128_HMAC_SHA1_80` key in base64, and a cipher factory for that key.
    pub srtp: Option<(&'static str, NewCipher)>,
}

/// A set of connected calls. The phones stop on drop.
pub struct CallLoad {
    socket: UdpSocket,
    final_responses: Receiver<Message>,
    media: Sender<MediaCommand>,
    shared: Arc<Shared>,
    /// Each call's 200 response and server.
    calls: Vec<(Message, SocketAddr)>,
    threads: Vec<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    options: Options,
    stop: AtomicBool,
    /// Dialogs that have received a BYE.
    ended: AtomicUsize,
}

/// A request from one of the phones.
struct Request<'l> {
    message: Message,
    server: SocketAddr,
    login: Option<&'l Login>,
}

impl CallLoad {
    /// Sets up the calls. On return, audio is flowing on every leg and the counters are reset.
    pub fn establish(pairs: &[Pair]) -> Self {
        Self::establish_with(pairs, Options::default())
    }

    /// As [`Self::establish`], through a queue or with SRTP.
    pub fn establish_with(pairs: &[Pair], options: Options) -> Self {
        let mut load = Self::start(options);
        for batch in pairs.chunks(MAX_IN_FLIGHT) {
            load.register(batch);
            load.connect(batch.iter().map(|pair| invite(pair, options)));
        }
        eventually(DEADLINE, "every leg has audio", || {
            std::thread::sleep(Duration::from_millis(200));
            (load.take_stats().gaps_ms.len() == 2 * pairs.len()).then_some(())
        });
        load
    }

    /// Starts the phones without any calls.
    pub fn start(options: Options) -> Self {
        let socket = UdpSocket::bind(SIP).expect("the port is free");
        let (media, media_thread) = media::start(RTP, options.srtp.map(|(_, cipher)| cipher));
        let (response_tx, final_responses) = channel();
        let shared = Arc::new(Shared { options, ..Shared::default() });
        let sip_thread = {
            let socket = socket.try_clone().expect("clonable socket");
            let (media, shared) = (media.clone(), Arc::clone(&shared));
            std::thread::spawn(move || receive_loop(&socket, &response_tx, &media, &shared))
        };
        Self { socket, final_responses, media, shared, calls: Vec::new(), threads: vec![sip_thread, media_thread] }
    }

    /// Registers the callees.
    pub fn register(&self, pairs: &[Pair]) {
        for batch in pairs.chunks(MAX_IN_FLIGHT) {
            self.transact(batch.iter().map(register));
        }
    }

    /// Places one more call and waits for the answer.
    pub fn dial(&mut self, pair: &Pair) {
        self.connect(std::iter::once(unique_invite(pair, self.shared.options)));
    }

    /// Hangs up the oldest call from the caller's side.
    pub fn hang_up_oldest(&mut self) {
        let (answer, server) = self.calls.remove(0);
        let (to, _) = audio_stream(&answer.body).expect("the answer has an SDP");
        let _ = self.media.send(MediaCommand::Remove(to));
        self.transact(std::iter::once(Request { message: in_dialog(&answer, "BYE", 3), server, login: None }));
    }

    /// RTP statistics since the previous call to this method.
    pub fn take_stats(&self) -> RtpStats {
        let (sender, receiver) = channel();
        let _ = self.media.send(MediaCommand::Report(sender));
        receiver.recv().expect("the media thread is running")
    }

    /// The number of legs that have received a BYE from the PBX.
    pub fn ended(&self) -> usize {
        self.shared.ended.load(Ordering::Relaxed)
    }

    /// Hangs up all callers, and waits until every callee has received a BYE.
    pub fn hang_up_all(self) {
        for batch in self.calls.chunks(MAX_IN_FLIGHT) {
            self.transact(batch.iter().map(|(answer, server)| Request {
                message: in_dialog(answer, "BYE", 3),
                server: *server,
                login: None,
            }));
        }
        eventually(DEADLINE, "every callee receives a BYE", || (self.ended() >= self.calls.len()).then_some(()));
    }

    fn connect<'l>(&mut self, invites: impl Iterator<Item = Request<'l>>) {
        for (answer, server) in self.transact(invites) {
            let (to, _) = audio_stream(&answer.body).expect("the answer has an SDP");
            let _ = self.media.send(MediaCommand::Add(to));
            self.calls.push((answer, server));
        }
    }

    /// Retransmits each request until it gets a 200, answering digest challenges. Returns the responses with their
    /// servers.
    fn transact<'l>(&self, requests: impl Iterator<Item = Request<'l>>) -> Vec<(Message, SocketAddr)> {
        let mut pending: BTreeMap<String, Request<'l>> =
            requests.map(|request| (request.message.call_id(), request)).collect();
        let send = |request: &Request<'_>| {
            let sent = self.socket.send_to(&request.message.bytes(), request.server);
            sent.expect("loopback send succeeds");
        };
        pending.values().for_each(send);
        let (mut responses, started) = (Vec::new(), Instant::now());
        while !pending.is_empty() {
            assert!(started.elapsed() < DEADLINE, "no response to {:?}", pending.keys());
            let Ok(response) = self.final_responses.recv_timeout(T1) else {
                pending.values().for_each(send);
                continue;
            };
            let id = response.call_id();
            let matches_cseq = |request: &&mut Request<'_>| request.message.cseq() == response.cseq();
            let Some(request) = pending.get_mut(&id).filter(matches_cseq) else {
                continue;
            };
            match (response.status(), request.login.take()) {
                (Some(200), _) => {
                    responses.push((response, request.server));
                    pending.remove(&id);
                }
                (Some(401), Some(login)) => {
                    authorize(&mut request.message, &response, login);
                    send(request);
                }
                _ => panic!("{} was rejected: {response:?}", request.message.start_line),
            }
        }
        responses
    }
}

impl Drop for CallLoad {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
        let _ = self.media.send(MediaCommand::Stop);
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}

/// The SIP receive loop: responds to requests, ACKs final responses to INVITE, and forwards final responses.
fn receive_loop(socket: &UdpSocket, final_responses: &Sender<Message>, media: &Sender<MediaCommand>, shared: &Shared) {
    let timeout = Some(Duration::from_millis(100));
    socket.set_read_timeout(timeout).expect("non-zero timeout");
    let (mut answered, mut ended) = (BTreeMap::new(), BTreeSet::new());
    let mut bytes = [0; 8_192];
    while !shared.stop.load(Ordering::Relaxed) {
        let Ok((length, from)) = socket.recv_from(&mut bytes) else {
            continue;
        };
        let Some(message) = Message::parse(&bytes[..length]) else {
            continue;
        };
        // A failed send counts as packet loss; the peer retransmits.
        let send = |reply: Message| drop(socket.send_to(&reply.bytes(), from));
        if let Some(status) = message.status() {
            if status >= 200 {
                if let Some((cseq, "INVITE")) = message.cseq() {
                    send(ack_for(&message, cseq));
                }
                let _ = final_responses.send(message);
            }
            continue;
        }
        match message.method() {
            Some("ACK") => continue,
            Some("INVITE") if message.tag("To").is_none() => {
                let (to, _) = audio_stream(&message.body).expect("the INVITE has an SDP");
                if answered.insert(message.call_id(), to).is_none() {
                    let _ = media.send(MediaCommand::Add(to));
                }
            }
            Some("BYE") => {
                if ended.insert(message.call_id())
                    && let Some(to) = answered.get(&message.call_id())
                {
                    let _ = media.send(MediaCommand::Remove(*to));
                }
                shared.ended.store(ended.len(), Ordering::Relaxed);
            }
            _ => {}
        }
        send(accept(&message, shared.options));
    }
}

fn accept(request: &Message, options: Options) -> Message {
    let mut response = response_to(request, 200).with("Contact", format!("<sip:{SIP}>"));
    if let (None, Some(to)) = (request.tag("To"), request.header("To")) {
        set_header(&mut response, "To", format!("{to};tag=called"));
    }
    if request.method() == Some("INVITE") {
        return response.with_sdp(sdp(options, Some(&request.body)));
    }
    response
}

fn register(pair: &Pair) -> Request<'_> {
    let (uri, login) = (format!("sip:{}", pair.server.ip()), &pair.callee);
    let message = initial_request("REGISTER", &uri, login, pair).with("Expires", "3600");
    Request { message, server: pair.server, login: Some(login) }
}

fn invite(pair: &Pair, options: Options) -> Request<'_> {
    let uri = format!("sip:{}@{}", options.number.unwrap_or(&pair.callee.name), pair.server.ip());
    Request {
        message: initial_request("INVITE", &uri, &pair.caller, pair).with_sdp(sdp(options, None)),
        server: pair.server,
        login: Some(&pair.caller),
    }
}

/// An INVITE with a new Call-ID, for a number that is dialled more than once.
fn unique_invite(pair: &Pair, options: Options) -> Request<'_> {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let id = format!("call-{}", CALLS.fetch_add(1, Ordering::Relaxed));
    let mut request = invite(pair, options);
    set_header(&mut request.message, "Via", via(&id, "first"));
    set_header(&mut request.message, "Call-ID", id);
    request
}

/// An out-of-dialog request, with the pair's callee in To.
fn initial_request(method: &str, uri: &str, from: &Login, pair: &Pair) -> Message {
    let (user, callee, host) = (&from.name, &pair.callee.name, pair.server.ip());
    let id = format!("{method}-{callee}");
    Message::new(format!("{method} {uri} SIP/2.0"))
        .with("Via", via(&id, "first"))
        .with("From", format!("<sip:{user}@{host}>;tag={id}"))
        .with("To", format!("<sip:{callee}@{host}>"))
        .with("Call-ID", id)
        .with("CSeq", format!("1 {method}"))
        .with("Contact", format!("<sip:{user}@{SIP}>"))
        .with("Max-Forwards", "70")
}

/// Rewrites a request with digest credentials for `challenge`.
fn authorize(request: &mut Message, challenge: &Message, login: &Login) {
    let start = request.start_line.clone();
    let mut parts = start.split(' ');
    let target = parts.next().zip(parts.next()).expect("a method and a URI");
    let credentials = challenge
        .all("WWW-Authenticate")
        .find_map(|header| authorization(header, &[Algorithm::Md5], target, login.pair()));
    let via = via(&request.call_id(), "proved");
    set_header(request, "Via", via);
    set_header(request, "CSeq", format!("2 {}", target.0));
    let credentials = credentials.expect("the server offers MD5");
    request.headers.push(("Authorization".to_owned(), credentials));
}

/// The ACK for a non-2xx response belongs to the INVITE transaction (RFC 3261 §17.1.1.3).
fn ack_for(response: &Message, cseq: u32) -> Message {
    let mut ack = in_dialog(response, "ACK", cseq);
    if response.status() != Some(200) {
        let header = |name: &str| response.header(name).unwrap_or_default();
        ack.start_line = format!("ACK {} SIP/2.0", uri_of(header("To")));
        set_header(&mut ack, "Via", header("Via").to_owned());
    }
    ack
}

/// A caller's request within the dialog created by `answer`. Supports at most one proxy in the route set.
fn in_dialog(answer: &Message, method: &str, cseq: u32) -> Message {
    let header = |name: &str| answer.header(name).unwrap_or_default();
    let request = Message::new(format!("{method} {} SIP/2.0", uri_of(header("Contact"))))
        .with("Via", via(&answer.call_id(), method))
        .with("From", header("From"))
        .with("To", header("To"))
        .with("Call-ID", answer.call_id())
        .with("CSeq", format!("{cseq} {method}"))
        .with("Max-Forwards", "70");
    match answer.header("Record-Route") {
        Some(route) => request.with("Route", route),
        None => request,
    }
}

fn via(call_id: &str, step: &str) -> String {
    format!("SIP/2.0/UDP {SIP};branch=z9hG4bK{call_id}-{step};rport")
}

/// An offer, or the answer to one.
fn sdp(options: Options, offer: Option<&str>) -> String {
    let sdp = audio_sdp(HOST, RTP.port(), "sendrecv", 1);
    match options.srtp {
        Some((key, _)) => with_crypto(sdp, key, offer),
        None => sdp,
    }
}

fn set_header(message: &mut Message, name: &str, value: String) {
    if let Some(header) = message.headers.iter_mut().find(|(key, _)| key == name) {
        header.1 = value;
    }
}
