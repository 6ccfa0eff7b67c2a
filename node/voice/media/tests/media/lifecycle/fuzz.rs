//! Mutation fuzzing of RTP, RTCP, STUN and DTLS on a leg's ports: no engine thread may panic, and no memory may leak.

use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use dimpl::{Config, Dtls, DtlsCertificate, Output};
use hmac::{Hmac, KeyInit, Mac};
use is::stun::{StunMessage, TransId};
use sha1::Sha1;
use sha2::{Digest, Sha256};
use strowger_media::{Codec, Engine, LegKey, LegMedia, WebRtcParams};

use crate::common::{Phone, TIMEOUT, engine, loopback};

/// Datagrams to send for RTP and RTCP, STUN, and DTLS. Together with the SIP fuzzing in
/// `node/voice/sip/tests/sip/parser.rs`, they total one million.
const RTP_PACKETS: usize = 200_000;
const CHECKS: usize = 80_000;
const HANDSHAKES: usize = 20_000;
/// Datagrams that fit in a socket's receive buffer.
const BURST: usize = 50;
/// DTLS datagrams per leg, since a leg gives up after a few failed handshakes.
const DATAGRAMS_PER_LEG: usize = 10;
/// Allowed memory growth between the first tenth of the run and its end, in KiB.
const GROWTH_MAX: u64 = 30_000;
const PASSWORD: &str = "a-password-of-24-letters";

/// A deterministic generator (SplitMix64).
struct Rng(u64);

impl Rng {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        let wide = usize::try_from(mixed >> 33).expect("31 bits");
        wide % end.max(1)
    }

    /// A random seed datagram with a few mutations.
    fn mutate(&mut self, seeds: &[Vec<u8>]) -> Vec<u8> {
        let mut bytes = seeds[self.below(seeds.len())].clone();
        for _ in 0..=self.below(6) {
            let at = self.below(bytes.len());
            let byte = u8::try_from(self.below(256)).expect("a byte");
            match self.below(5) {
                0 if !bytes.is_empty() => {
                    bytes.remove(at);
                }
                1 => bytes.insert(at, byte),
                2 => bytes.truncate(at),
                _ if !bytes.is_empty() => bytes[at] = byte,
                _ => {}
            }
        }
        bytes
    }
}

/// HMAC-SHA1 for MESSAGE-INTEGRITY (RFC 8489 §14.5).
fn hmac_sha1(key: &[u8], parts: &[&[u8]]) -> [u8; 20] {
    let mut mac = Hmac::<Sha1>::new_from_slice(key).expect("a key of any length");
    parts.iter().for_each(|part| mac.update(part));
    mac.finalize().into_bytes().into()
}

/// A valid ICE connectivity check for the leg.
fn binding_request() -> Vec<u8> {
    let check = StunMessage::binding_request("here:there", TransId::new(), true, 1, 1, true);
    let mut buffer = [0; 300];
    let length = check.to_bytes(Some(PASSWORD.as_bytes()), &mut buffer, hmac_sha1);
    buffer[..length.expect("fits")].to_vec()
}

/// This process's resident memory, in KiB.
fn resident_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("readable procfs");
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let value = line.and_then(|rest| rest.split_whitespace().next());
    value.and_then(|value| value.parse().ok()).expect("a number")
}

/// Waits until the engine has drained a port's receive queue.
fn wait_until_read(port: u16) {
    let deadline = Instant::now() + TIMEOUT;
    let port_suffix = format!(":{port:04X}");
    loop {
        let sockets = std::fs::read_to_string("/proc/net/udp").expect("readable procfs");
        let is_waiting = sockets.lines().any(|line| {
            let fields: Vec<&str> = line.split_whitespace().collect();
            let is_match = fields.get(1).is_some_and(|local| local.ends_with(&port_suffix));
            is_match && fields.get(4).is_some_and(|queues| !queues.ends_with(":00000000"))
        });
        if !is_waiting {
            return;
        }
        assert!(Instant::now() < deadline, "port {port} is not read");
        std::thread::yield_now();
    }
}

/// Sends mutated datagrams to a port, in bursts that fit its receive buffer.
fn send(rng: &mut Rng, seeds: &[Vec<u8>], count: usize, socket: &UdpSocket, to: SocketAddr) {
    for index in 0..count {
        socket.send_to(&rng.mutate(seeds), to).expect("sends");
        if index % BURST == BURST - 1 {
            wait_until_read(to.port());
        }
    }
    wait_until_read(to.port());
}

/// A browser with its certificate.
struct Browser {
    socket: UdpSocket,
    certificate: DtlsCertificate,
}

impl Browser {
    fn new() -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").expect("binds");
        socket.set_read_timeout(Some(TIMEOUT)).expect("sets the read timeout");
        let key = rcgen::KeyPair::generate().expect("a key");
        let params = rcgen::CertificateParams::default();
        let certificate = params.self_signed(&key).expect("a certificate");
        Self {
            socket,
            certificate: DtlsCertificate { certificate: certificate.der().to_vec(), private_key: key.serialize_der() },
        }
    }

    /// Opens a leg for this browser and completes ICE. Returns its address.
    fn join(&self, engine: &Engine, leg: LegKey) -> SocketAddr {
        let open = engine.open(leg, loopback(1)).expect("opens");
        let params = WebRtcParams {
            local_ufrag: "here".to_owned(),
            password: PASSWORD.to_owned(),
            remote_ufrag: "there".to_owned(),
            fingerprint: Sha256::digest(&self.certificate.certificate).into(),
            keys: None,
        };
        engine.connect_webrtc(leg, params).expect("open");
        let media = LegMedia { remote: None, ..LegMedia::new(SocketAddr::new(loopback(1), 9), Codec::Pcmu) };
        engine.configure(leg, media).expect("configures");
        let to = SocketAddr::new(loopback(1), open.rtp_port);
        self.complete_ice(to);
        to
    }

    /// Performs an ICE connectivity check. It is retried, because unread responses may have filled the socket's buffer.
    fn complete_ice(&self, to: SocketAddr) {
        let mut buffer = [0; 2_000];
        for _ in 0..3 {
            self.socket.send_to(&binding_request(), to).expect("sends");
            while let Ok((length, from)) = self.socket.recv_from(&mut buffer) {
                let response = StunMessage::parse(&buffer[..length]);
                if from == to && response.is_ok_and(|message| message.is_successful_binding_response()) {
                    return;
                }
            }
        }
        panic!("no STUN response from {to}");
    }

    /// Runs the DTLS handshake and returns the datagrams sent.
    fn dtls_handshake(&self, to: SocketAddr) -> Vec<Vec<u8>> {
        let config = Arc::new(Config::builder().build().expect("default config"));
        let mut dtls = Dtls::new_12(config, self.certificate.clone(), Instant::now());
        dtls.set_active(true);
        dtls.handle_timeout(Instant::now()).expect("starts");
        let (mut sent, mut output, mut is_finished) = (Vec::new(), [0; 4_096], false);
        loop {
            loop {
                match dtls.poll_output(&mut output) {
                    Output::Packet(bytes) => {
                        self.socket.send_to(bytes, to).expect("sends");
                        sent.push(bytes.to_vec());
                    }
                    Output::KeyingMaterial(..) => is_finished = true,
                    Output::Timeout(_) => break,
                    _ => {}
                }
            }
            if is_finished {
                return sent;
            }
            let mut buffer = [0; 2_000];
            let length = self.socket.recv(&mut buffer).expect("next flight");
            // STUN responses may still arrive.
            if (20..=63).contains(&buffer[0]) {
                dtls.handle_timeout(Instant::now()).expect("handles the timeout");
                dtls.handle_packet(&buffer[..length]).expect("valid DTLS");
            }
        }
    }
}

/// Seeds: audio, DTMF and RTP with every header option; then sender and receiver reports.
fn seed_packets() -> [Vec<Vec<u8>>; 2] {
    let header = |kind: u8| vec![0x80, kind, 0, 1, 0, 0, 0, 160, 0, 0, 0xab, 0xcd];
    let rtp = [header(0), vec![0x55; 160]].concat();
    let dtmf = [header(101), vec![5, 10, 0, 160]].concat();
    let mut full = [header(0), vec![1, 2, 3, 4, 0xbe, 0xde, 0, 1, 0x10, 7, 0, 0]].concat();
    full.extend([0x55; 156]);
    full.extend([0, 0, 0, 4]);
    // One CSRC, an extension and padding.
    full[0] = 0xb1;
    let ssrc: [u8; 4] = [0, 0, 0xab, 0xcd];
    let mut sender_report = [&[0x81, 200, 0, 12][..], &ssrc, &[7; 20], &ssrc, &[3; 20]].concat();
    sender_report.extend([&[0x81, 202, 0, 2][..], &ssrc, &[1, 1, b'a', 0]].concat());
    let mut receiver_report = [&[0x81, 201, 0, 7][..], &ssrc, &ssrc, &[3; 20]].concat();
    receiver_report.extend([&[0x81, 203, 0, 1][..], &ssrc].concat());
    [vec![rtp, dtmf, full], vec![sender_report, receiver_report]]
}

#[test]
#[ignore = "make test-long PART=crates"]
fn mutated_datagrams_cause_no_panic_or_leak() {
    static PANICS: AtomicUsize = AtomicUsize::new(0);
    std::panic::set_hook(Box::new(|info| {
        PANICS.fetch_add(1, Ordering::Relaxed);
        eprintln!("{info}");
    }));
    let mut rng = Rng(1);
    let (engine, events) = engine(31_200..=31_299, 1);
    // Different codecs, so that audio is decoded rather than just relayed.
    let caller = Phone::join(&engine, 1, loopback(1), Codec::Pcmu);
    let callee = Phone::join(&engine, 2, loopback(1), Codec::G722);
    engine.bridge(caller.leg, callee.leg).expect("bridges");
    let [rtp, reports] = seed_packets();
    let reports_to = SocketAddr::new(caller.to.ip(), caller.to.port() + 1);
    let mut before = 0;
    for part in 0..10 {
        let count = RTP_PACKETS / 20;
        send(&mut rng, &rtp, count, &caller.socket, caller.to);
        send(&mut rng, &reports, count, &caller.socket, reports_to);
        while events.try_recv().is_some() {}
        if part == 0 {
            before = resident_kib();
        }
    }
    println!("{RTP_PACKETS} packets and reports");

    let browser = Browser::new();
    let address = browser.join(&engine, LegKey(3));
    let checks: Vec<Vec<u8>> = (0..8).map(|_| binding_request()).collect();
    send(&mut rng, &checks, CHECKS, &browser.socket, address);
    println!("{CHECKS} connectivity checks");

    // Some mutated checks looked like DTLS and may have used up the leg's few handshake attempts, so use a new leg.
    let flights = browser.dtls_handshake(browser.join(&engine, LegKey(4)));
    for number in 0..HANDSHAKES / DATAGRAMS_PER_LEG {
        let leg = LegKey(100 + u128::try_from(number).expect("small"));
        let address = browser.join(&engine, leg);
        // A valid first flight, so that the later ones get parsed.
        browser.socket.send_to(&flights[0], address).expect("sends");
        send(&mut rng, &flights, DATAGRAMS_PER_LEG, &browser.socket, address);
        engine.close(leg).expect("open");
    }
    println!("{HANDSHAKES} DTLS datagrams");

    assert_eq!(PANICS.load(Ordering::Relaxed), 0, "nothing panics");
    let growth = resident_kib().saturating_sub(before);
    println!("memory: {before} KiB at first, {growth} KiB more at the end");
    assert!(growth < GROWTH_MAX, "{growth} KiB");
    browser.complete_ice(address);
    let mut phone = Phone::join(&engine, 11, loopback(1), Codec::Pcmu);
    let other = Phone::join(&engine, 12, loopback(1), Codec::Pcmu);
    engine.bridge(phone.leg, other.leg).expect("bridges");
    phone.send_frame(Codec::Pcmu, 7);
    let received = other.recv_timeout(Duration::from_secs(5));
    assert_eq!(received.expect("the engine still relays").payload, [7; 160]);
}
