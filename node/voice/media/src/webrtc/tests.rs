//! A simulated browser: sends connectivity checks, acts as the DTLS client, and exchanges SRTP with an engine on
//! loopback.

use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::{Duration, Instant};

use dimpl::{Config, Dtls, DtlsCertificate, Output, SrtpProfile};
use is::stun::{StunMessage, TransId};
use strowger_types::srtp::SrtpKeys;

use super::dtls::{derive_srtp_keys, hash};
use super::ice::hmac_sha1;
use super::{WebRtcParams, fingerprint};
use crate::Engine;
use crate::event::{Event, EventReceiver};
use crate::srtp::{SrtpReceiver, SrtpSender};
use crate::types::{Codec, EngineConfig, LegKey, LegMedia};

const PATIENCE: Duration = Duration::from_secs(10);
/// How long to wait when no response is expected. A loopback reply takes far less.
const NOTHING: Duration = Duration::from_millis(100);
const PASSWORD: &str = "a-password-of-24-letters";

/// The browser's side of a leg.
struct Browser {
    socket: UdpSocket,
    certificate: DtlsCertificate,
    /// Set after the handshake.
    srtp: Option<(SrtpSender, SrtpReceiver)>,
    sequence: u16,
}

impl Browser {
    fn new() -> Self {
        Self::named("browser")
    }

    /// A browser with this name in its certificate.
    fn named(name: &str) -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").expect("binds");
        socket.set_read_timeout(Some(PATIENCE)).expect("sets the read timeout");
        let key = rcgen::KeyPair::generate().expect("a key");
        let mut params = rcgen::CertificateParams::default();
        let names = &mut params.distinguished_name;
        names.push(rcgen::DnType::CommonName, name);
        let made = params.self_signed(&key).expect("a certificate");
        Self {
            socket,
            certificate: DtlsCertificate { certificate: made.der().to_vec(), private_key: key.serialize_der() },
            srtp: None,
            sequence: 65_000,
        }
    }

    fn media(&self) -> WebRtcParams {
        WebRtcParams {
            name: "here".to_owned(),
            password: PASSWORD.to_owned(),
            their_name: "there".to_owned(),
            fingerprint: hash(&self.certificate.certificate),
            keys: None,
        }
    }

    /// Opens a leg that is connected to this browser. Returns its address.
    fn join(&self, engine: &Engine, leg: LegKey, agreed: WebRtcParams) -> SocketAddr {
        let open = engine.open(leg, [127, 0, 0, 1].into()).expect("opens");
        engine.connect_webrtc(leg, agreed).expect("open");
        let media = LegMedia { remote: None, ..LegMedia::new(([127, 0, 0, 1], 9).into(), Codec::Pcmu) };
        engine.configure(leg, media).expect("configures");
        SocketAddr::from(([127, 0, 0, 1], open.rtp_port))
    }

    /// Sends a connectivity check with the correct credentials.
    fn checks(&self, to: SocketAddr) {
        let is_answered = self.check(to, ("here:there", PASSWORD), PATIENCE);
        assert!(is_answered, "the connectivity check succeeds");
    }

    /// Sends a connectivity check with these credentials. True if it is answered within `timeout`.
    fn check(&self, to: SocketAddr, (names, password): (&str, &str), wait: Duration) -> bool {
        let asked = TransId::new();
        let check = StunMessage::binding_request(names, asked, true, 1, 1, true);
        let mut buffer = [0; 300];
        let length = check.to_bytes(Some(password.as_bytes()), &mut buffer, hmac_sha1);
        let length = length.expect("fits");
        self.socket.send_to(&buffer[..length], to).expect("sends");
        self.socket.set_read_timeout(Some(wait)).expect("sets the read timeout");
        let answered = self.socket.recv(&mut buffer);
        self.socket.set_read_timeout(Some(PATIENCE)).expect("sets the read timeout");
        let Ok(length) = answered else {
            return false;
        };
        let answer = StunMessage::parse(&buffer[..length]).expect("STUN response");
        assert!(answer.is_successful_binding_response());
        assert!(answer.trans_id() == asked && answer.verify(PASSWORD.as_bytes(), hmac_sha1));
        assert_eq!(answer.mapped_address(), self.socket.local_addr().ok());
        true
    }

    /// Runs the DTLS handshake as client. Returns the peer's certificate fingerprint, or `None` if it stops responding.
    fn shake(&mut self, to: SocketAddr) -> Option<[u8; 32]> {
        let config = Arc::new(Config::builder().build().expect("default config"));
        let mut dtls = Dtls::new_12(config, self.certificate.clone(), Instant::now());
        dtls.set_active(true);
        let (mut proved, mut room) = (None, [0; 4_096]);
        dtls.handle_timeout(Instant::now()).expect("starts");
        loop {
            loop {
                match dtls.poll_output(&mut room) {
                    Output::Packet(bytes) => {
                        self.socket.send_to(bytes, to).expect("sends");
                    }
                    Output::PeerCert(certificate) => proved = Some(hash(certificate)),
                    Output::KeyingMaterial(material, profile) => {
                        assert_eq!(profile, SrtpProfile::AEAD_AES_256_GCM);
                        // The keys are from the server's side, so swap them.
                        let keys = derive_srtp_keys(profile, &material).expect("enough keying material");
                        let srtp = (SrtpSender::new(&keys.theirs), SrtpReceiver::new(&keys.ours, 0));
                        self.srtp = Some(srtp);
                    }
                    Output::Timeout(_) => break,
                    _ => {}
                }
            }
            if self.srtp.is_some() {
                return proved;
            }
            let mut buffer = [0; 2_000];
            let length = self.socket.recv(&mut buffer).ok()?;
            dtls.handle_timeout(Instant::now()).expect("handles the timeout");
            dtls.handle_packet(&buffer[..length]).expect("valid DTLS");
        }
    }

    /// Sends 20 ms of a constant byte.
    fn say(&mut self, to: SocketAddr, byte: u8) {
        self.sequence = self.sequence.wrapping_add(1);
        let mut buffer = [byte; 300];
        buffer[..12].copy_from_slice(&packet(self.sequence));
        let (outbound, _) = self.srtp.as_mut().expect("keys");
        let length = outbound.protect_rtp(&mut buffer, 172).expect("fits");
        self.socket.send_to(&buffer[..length], to).expect("sends");
    }

    /// The SSRC and payload of the next RTP packet, skipping RTCP.
    fn hear(&mut self) -> (u32, Vec<u8>) {
        let mut buffer = [0; 2_000];
        loop {
            let length = self.socket.recv(&mut buffer).expect("a packet arrives");
            if buffer[0] == 0x80 && !(192..=223).contains(&buffer[1]) {
                let (_, inbound) = self.srtp.as_mut().expect("keys");
                let length = inbound.unprotect_rtp(&mut buffer[..length]).expect("encrypted");
                let ssrc = buffer[8..12].try_into().expect("four bytes");
                return (u32::from_be_bytes(ssrc), buffer[12..length].to_vec());
            }
        }
    }
}

/// A G.711 RTP header.
fn packet(sequence: u16) -> [u8; 12] {
    let [high, low] = sequence.to_be_bytes();
    let [t0, t1, t2, t3] = (u32::from(sequence) * 160).to_be_bytes();
    [0x80, 0, high, low, t0, t1, t2, t3, 1, 2, 3, 4]
}

/// A plain RTP phone with its own leg.
struct Phone {
    socket: UdpSocket,
    to: SocketAddr,
    sequence: u16,
}

impl Phone {
    fn join(engine: &Engine, leg: LegKey) -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").expect("binds");
        socket.set_read_timeout(Some(PATIENCE)).expect("sets the read timeout");
        let open = engine.open(leg, [127, 0, 0, 1].into()).expect("opens");
        let own = socket.local_addr().expect("bound");
        let media = LegMedia::new(own, Codec::Pcmu);
        engine.configure(leg, media).expect("configures");
        Self { socket, to: SocketAddr::from(([127, 0, 0, 1], open.rtp_port)), sequence: 0 }
    }

    fn say(&mut self, byte: u8) {
        self.sequence += 1;
        let whole = [&packet(self.sequence)[..], &[byte; 160]].concat();
        self.socket.send_to(&whole, self.to).expect("sends");
    }

    fn hear(&self) -> Vec<u8> {
        let mut buffer = [0; 2_000];
        let length = self.socket.recv(&mut buffer).expect("a packet arrives");
        buffer[12..length].to_vec()
    }
}

fn engine(first: u16) -> (Engine, EventReceiver) {
    let config = EngineConfig { ports: first..=first + 9, ..EngineConfig::default() };
    Engine::start(config).expect("starts")
}

fn agreed_keys(events: &EventReceiver) -> SrtpKeys {
    loop {
        let event = events.recv_timeout(PATIENCE).expect("an event arrives");
        if let Some(Event::Secured { keys, .. }) = event {
            return keys;
        }
    }
}

/// Sends one packet each way. Returns the SSRC that the browser received.
fn talk(browser: &mut Browser, at: SocketAddr, phone: &mut Phone) -> u32 {
    browser.say(at, 7);
    assert_eq!(phone.hear(), [7; 160]);
    phone.say(9);
    let (ssrc, sound) = browser.hear();
    assert_eq!(sound, [9; 160]);
    ssrc
}

#[test]
fn browser_and_phone_talk_and_go_on_with_another_node() {
    let (first, events) = engine(31_100);
    let (here, there) = (LegKey(1), LegKey(2));
    // Its certificate spans several datagrams.
    let mut browser = Browser::named(&"b".repeat(5_000));
    let at = browser.join(&first, here, browser.media());
    let mut phone = Phone::join(&first, there);
    first.bridge(here, there).expect("bridges");
    browser.checks(at);
    assert_eq!(browser.shake(at), fingerprint(), "matches the SDP fingerprint");
    let keys = agreed_keys(&events);
    let ssrc = talk(&mut browser, at, &mut phone);

    // The new node gets the keys from the row. The browser repeats neither ICE nor DTLS.
    let (second, _events) = engine(31_110);
    let agreed = WebRtcParams { keys: Some(keys), ..browser.media() };
    let at = browser.join(&second, here, agreed);
    let mut phone = Phone::join(&second, there);
    second.bridge(here, there).expect("bridges");
    let later = talk(&mut browser, at, &mut phone);
    assert_ne!(later, ssrc, "an SSRC must not be reused with the same keys");
}

#[test]
fn strangers_get_no_answer_to_anything() {
    let (engine, _events) = engine(31_120);
    let mut browser = Browser::new();
    let at = browser.join(&engine, LegKey(1), browser.media());
    for proof in [("here:there", "another-password-of-24-l"), ("here:nobody", PASSWORD), ("nobody:there", PASSWORD)] {
        assert!(!browser.check(at, proof, NOTHING), "{proof:?}");
    }
    // A DTLS record, plain RTP, and a STUN message that is not a binding request.
    browser.socket.set_read_timeout(Some(NOTHING)).expect("sets the read timeout");
    let hello = [&[22, 254, 253][..], &[0; 60]].concat();
    let sound = [&packet(1)[..], &[7; 160]].concat();
    let other = [&[0, 17, 0, 0, 33, 18, 164, 66][..], &[0; 12]].concat();
    for bytes in [&hello[..], &sound, &other, &[], &[0], &[22], &[128]] {
        browser.socket.send_to(bytes, at).expect("sends");
    }
    assert!(browser.socket.recv(&mut [0; 2_000]).is_err(), "no response");
    // The real browser is still answered.
    browser.checks(at);
    assert!(browser.shake(at).is_some());
}

#[test]
fn browser_with_another_certificate_gets_no_keys() {
    let (engine, events) = engine(31_130);
    let mut browser = Browser::new();
    let agreed = WebRtcParams { fingerprint: [1; 32], ..browser.media() };
    let at = browser.join(&engine, LegKey(1), agreed);
    browser.checks(at);
    let patience = Some(NOTHING * 5);
    browser.socket.set_read_timeout(patience).expect("sets the read timeout");
    assert_eq!(browser.shake(at), None, "the server's last flight is withheld");
    while let Some(event) = events.try_recv() {
        assert!(!matches!(event, Event::Secured { .. }), "{event:?}");
    }
}
