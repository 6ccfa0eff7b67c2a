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

use crate::common::{PATIENCE, Phone, engine, local};

/// Datagram counts for RTP with RTCP, STUN and DTLS. SIP fuzzing makes up the rest of a million
/// (`node/voice/sip/tests/sip/parser.rs`).
const SOUND: usize = 200_000;
const CHECKS: usize = 80_000;
const HANDSHAKES: usize = 20_000;
/// Datagrams that fit in a socket's receive buffer.
const TOGETHER: usize = 50;
/// DTLS datagrams per leg, since a leg gives up after a few failed handshakes.
const OF_ONE_LEG: usize = 10;
/// Allowed memory growth between the first tenth of the run and its end, in KiB.
const GROWTH_MAX: u64 = 30_000;
const PASSWORD: &str = "a-password-of-24-letters";

/// A deterministic generator (SplitMix64).
struct Dice(u64);

impl Dice {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        let wide = usize::try_from(mixed >> 33).expect("31 bits");
        wide % end.max(1)
    }

    /// A random seed datagram with a few mutations.
    fn changed(&mut self, of: &[Vec<u8>]) -> Vec<u8> {
        let mut bytes = of[self.below(of.len())].clone();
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
fn code(key: &[u8], parts: &[&[u8]]) -> [u8; 20] {
    let mut mac = Hmac::<Sha1>::new_from_slice(key).expect("a key of any length");
    parts.iter().for_each(|part| mac.update(part));
    mac.finalize().into_bytes().into()
}

/// A valid ICE connectivity check for the leg.
fn check() -> Vec<u8> {
    let check = StunMessage::binding_request("here:there", TransId::new(), true, 1, 1, true);
    let mut buffer = [0; 300];
    let length = check.to_bytes(Some(PASSWORD.as_bytes()), &mut buffer, code);
    buffer[..length.expect("fits")].to_vec()
}

/// This process's resident memory, in KiB.
fn resident_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("readable procfs");
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let word = line.and_then(|rest| rest.split_whitespace().next());
    word.and_then(|word| word.parse().ok()).expect("a number")
}

/// Waits until the engine has drained a port's receive queue.
fn wait_until_read(port: u16) {
    let give_up = Instant::now() + PATIENCE;
    let own = format!(":{port:04X}");
    loop {
        let sockets = std::fs::read_to_string("/proc/net/udp").expect("readable procfs");
        let is_waiting = sockets.lines().any(|line| {
            let fields: Vec<&str> = line.split_whitespace().collect();
            let is_own = fields.get(1).is_some_and(|local| local.ends_with(&own));
            is_own && fields.get(4).is_some_and(|queues| !queues.ends_with(":00000000"))
        });
        if !is_waiting {
            return;
        }
        assert!(Instant::now() < give_up, "port {port} is not read");
        std::thread::yield_now();
    }
}

/// Sends mutated datagrams to a port, in bursts that fit its receive buffer.
fn send(dice: &mut Dice, of: &[Vec<u8>], count: usize, socket: &UdpSocket, to: SocketAddr) {
    for place in 0..count {
        socket.send_to(&dice.changed(of), to).expect("sends");
        if place % TOGETHER == TOGETHER - 1 {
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
        socket.set_read_timeout(Some(PATIENCE)).expect("sets the read timeout");
        let key = rcgen::KeyPair::generate().expect("a key");
        let params = rcgen::CertificateParams::default();
        let made = params.self_signed(&key).expect("a certificate");
        Self {
            socket,
            certificate: DtlsCertificate { certificate: made.der().to_vec(), private_key: key.serialize_der() },
        }
    }

    /// Opens a leg for this browser and completes ICE. Returns its address.
    fn join(&self, engine: &Engine, leg: LegKey) -> SocketAddr {
        let open = engine.open(leg, local(1)).expect("opens");
        let agreed = WebRtcParams {
            name: "here".to_owned(),
            password: PASSWORD.to_owned(),
            their_name: "there".to_owned(),
            fingerprint: Sha256::digest(&self.certificate.certificate).into(),
            keys: None,
        };
        engine.connect_webrtc(leg, agreed).expect("open");
        let media = LegMedia { remote: None, ..LegMedia::new(SocketAddr::new(local(1), 9), Codec::Pcmu) };
        engine.configure(leg, media).expect("configures");
        let to = SocketAddr::new(local(1), open.rtp_port);
        self.proves(to);
        to
    }

    /// An ICE connectivity check. Unread responses may have filled the socket's buffer, so it is retransmitted.
    fn proves(&self, to: SocketAddr) {
        let mut buffer = [0; 2_000];
        for _ in 0..3 {
            self.socket.send_to(&check(), to).expect("sends");
            while let Ok((length, from)) = self.socket.recv_from(&mut buffer) {
                let answer = StunMessage::parse(&buffer[..length]);
                if from == to && answer.is_ok_and(|one| one.is_successful_binding_response()) {
                    return;
                }
            }
        }
        panic!("no STUN response from {to}");
    }

    /// Runs the DTLS handshake and returns the datagrams sent.
    fn shakes(&self, to: SocketAddr) -> Vec<Vec<u8>> {
        let config = Arc::new(Config::builder().build().expect("default config"));
        let mut dtls = Dtls::new_12(config, self.certificate.clone(), Instant::now());
        dtls.set_active(true);
        dtls.handle_timeout(Instant::now()).expect("starts");
        let (mut sent, mut room, mut is_over) = (Vec::new(), [0; 4_096], false);
        loop {
            loop {
                match dtls.poll_output(&mut room) {
                    Output::Packet(bytes) => {
                        self.socket.send_to(bytes, to).expect("sends");
                        sent.push(bytes.to_vec());
                    }
                    Output::KeyingMaterial(..) => is_over = true,
                    Output::Timeout(_) => break,
                    _ => {}
                }
            }
            if is_over {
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
fn packets() -> [Vec<Vec<u8>>; 2] {
    let head = |kind: u8| vec![0x80, kind, 0, 1, 0, 0, 0, 160, 0, 0, 0xab, 0xcd];
    let sound = [head(0), vec![0x55; 160]].concat();
    let key = [head(101), vec![5, 10, 0, 160]].concat();
    let mut full = [head(0), vec![1, 2, 3, 4, 0xbe, 0xde, 0, 1, 0x10, 7, 0, 0]].concat();
    full.extend([0x55; 156]);
    full.extend([0, 0, 0, 4]);
    // One CSRC, an extension and padding.
    full[0] = 0xb1;
    let own: [u8; 4] = [0, 0, 0xab, 0xcd];
    let mut sent = [&[0x81, 200, 0, 12][..], &own, &[7; 20], &own, &[3; 20]].concat();
    sent.extend([&[0x81, 202, 0, 2][..], &own, &[1, 1, b'a', 0]].concat());
    let mut received = [&[0x81, 201, 0, 7][..], &own, &own, &[3; 20]].concat();
    received.extend([&[0x81, 203, 0, 1][..], &own].concat());
    [vec![sound, key, full], vec![sent, received]]
}

#[test]
#[ignore = "make test-long PART=crates"]
fn changed_datagrams_end_nothing_and_leave_nothing() {
    static PANICS: AtomicUsize = AtomicUsize::new(0);
    std::panic::set_hook(Box::new(|why| {
        PANICS.fetch_add(1, Ordering::Relaxed);
        eprintln!("{why}");
    }));
    let mut dice = Dice(1);
    let (engine, events) = engine(31_200..=31_299, 1);
    // Different codecs, so that audio is decoded rather than just relayed.
    let caller = Phone::join(&engine, 1, local(1), Codec::Pcmu);
    let called = Phone::join(&engine, 2, local(1), Codec::G722);
    engine.bridge(caller.leg, called.leg).expect("bridges");
    let [sound, reports] = packets();
    let reports_to = SocketAddr::new(caller.to.ip(), caller.to.port() + 1);
    let mut before = 0;
    for part in 0..10 {
        let count = SOUND / 20;
        send(&mut dice, &sound, count, &caller.socket, caller.to);
        send(&mut dice, &reports, count, &caller.socket, reports_to);
        while events.try_recv().is_some() {}
        if part == 0 {
            before = resident_kib();
        }
    }
    println!("{SOUND} packets and reports");

    let browser = Browser::new();
    let at = browser.join(&engine, LegKey(3));
    let checks: Vec<Vec<u8>> = (0..8).map(|_| check()).collect();
    send(&mut dice, &checks, CHECKS, &browser.socket, at);
    println!("{CHECKS} connectivity checks");

    // Some of those looked like DTLS, and a leg allows only a few handshakes, so use a new leg.
    let flights = browser.shakes(browser.join(&engine, LegKey(4)));
    for number in 0..HANDSHAKES / OF_ONE_LEG {
        let leg = LegKey(100 + u128::try_from(number).expect("small"));
        let at = browser.join(&engine, leg);
        // A valid first flight, so that the later ones get parsed.
        browser.socket.send_to(&flights[0], at).expect("sends");
        send(&mut dice, &flights, OF_ONE_LEG, &browser.socket, at);
        engine.close(leg).expect("open");
    }
    println!("{HANDSHAKES} DTLS datagrams");

    assert_eq!(PANICS.load(Ordering::Relaxed), 0, "nothing panics");
    let grown = resident_kib().saturating_sub(before);
    println!("memory: {before} KiB at first, {grown} KiB more at the end");
    assert!(grown < GROWTH_MAX, "{grown} KiB");
    browser.proves(at);
    let mut one = Phone::join(&engine, 11, local(1), Codec::Pcmu);
    let other = Phone::join(&engine, 12, local(1), Codec::Pcmu);
    engine.bridge(one.leg, other.leg).expect("bridges");
    one.talk(Codec::Pcmu, 7);
    let heard = other.listen_for(Duration::from_secs(5));
    assert_eq!(heard.expect("the engine still relays").payload, [7; 160]);
}
