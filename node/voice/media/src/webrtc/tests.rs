//! WebRTC tests. A simulated browser sends connectivity checks, acts as the DTLS client, and exchanges SRTP with an
//! engine on loopback.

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

const TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait when no response is expected. A loopback reply takes far less.
const QUIET_PERIOD: Duration = Duration::from_millis(100);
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
        socket.set_read_timeout(Some(TIMEOUT)).expect("sets the read timeout");
        let key = rcgen::KeyPair::generate().expect("a key");
        let mut params = rcgen::CertificateParams::default();
        let names = &mut params.distinguished_name;
        names.push(rcgen::DnType::CommonName, name);
        let certificate = params.self_signed(&key).expect("a certificate");
        Self {
            socket,
            certificate: DtlsCertificate { certificate: certificate.der().to_vec(), private_key: key.serialize_der() },
            srtp: None,
            sequence: 65_000,
        }
    }

    fn webrtc_params(&self) -> WebRtcParams {
        WebRtcParams {
            local_ufrag: "here".to_owned(),
            password: PASSWORD.to_owned(),
            remote_ufrag: "there".to_owned(),
            fingerprint: hash(&self.certificate.certificate),
            keys: None,
        }
    }

    /// Opens a leg that is connected to this browser. Returns its address.
    fn join(&self, engine: &Engine, leg: LegKey, params: WebRtcParams) -> SocketAddr {
        let open = engine.open(leg, [127, 0, 0, 1].into()).expect("opens");
        engine.connect_webrtc(leg, params).expect("open");
        let media = LegMedia { remote: None, ..LegMedia::new(([127, 0, 0, 1], 9).into(), Codec::Pcmu) };
        engine.configure(leg, media).expect("configures");
        SocketAddr::from(([127, 0, 0, 1], open.rtp_port))
    }

    /// Sends a connectivity check with the correct credentials.
    fn connect_ice(&self, to: SocketAddr) {
        let is_answered = self.check(to, ("here:there", PASSWORD), TIMEOUT);
        assert!(is_answered, "the connectivity check succeeds");
    }

    /// Sends a connectivity check with these credentials. True if it is answered within `timeout`.
    fn check(&self, to: SocketAddr, (username, password): (&str, &str), timeout: Duration) -> bool {
        let transaction_id = TransId::new();
        let check = StunMessage::binding_request(username, transaction_id, true, 1, 1, true);
        let mut buffer = [0; 300];
        let length = check.to_bytes(Some(password.as_bytes()), &mut buffer, hmac_sha1);
        let length = length.expect("fits");
        self.socket.send_to(&buffer[..length], to).expect("sends");
        self.socket.set_read_timeout(Some(timeout)).expect("sets the read timeout");
        let received = self.socket.recv(&mut buffer);
        self.socket.set_read_timeout(Some(TIMEOUT)).expect("sets the read timeout");
        let Ok(length) = received else {
            return false;
        };
        let response = StunMessage::parse(&buffer[..length]).expect("STUN response");
        assert!(response.is_successful_binding_response());
        assert!(response.trans_id() == transaction_id && response.verify(PASSWORD.as_bytes(), hmac_sha1));
        assert_eq!(response.mapped_address(), self.socket.local_addr().ok());
        true
    }

    /// Runs the DTLS handshake as client. Returns the peer's certificate fingerprint, or `None` if it stops responding.
    fn handshake(&mut self, to: SocketAddr) -> Option<[u8; 32]> {
        let config = Arc::new(Config::builder().build().expect("default config"));
        let mut dtls = Dtls::new_12(config, self.certificate.clone(), Instant::now());
        dtls.set_active(true);
        let (mut peer_fingerprint, mut output) = (None, [0; 4_096]);
        dtls.handle_timeout(Instant::now()).expect("starts");
        loop {
            loop {
                match dtls.poll_output(&mut output) {
                    Output::Packet(bytes) => {
                        self.socket.send_to(bytes, to).expect("sends");
                    }
                    Output::PeerCert(certificate) => peer_fingerprint = Some(hash(certificate)),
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
                return peer_fingerprint;
            }
            let mut buffer = [0; 2_000];
            let length = self.socket.recv(&mut buffer).ok()?;
            dtls.handle_timeout(Instant::now()).expect("handles the timeout");
            dtls.handle_packet(&buffer[..length]).expect("valid DTLS");
        }
    }

    /// Sends 20 ms of a constant byte.
    fn send_audio(&mut self, to: SocketAddr, byte: u8) {
        self.sequence = self.sequence.wrapping_add(1);
        let mut buffer = [byte; 300];
        buffer[..12].copy_from_slice(&rtp_header(self.sequence));
        let (outbound, _) = self.srtp.as_mut().expect("keys");
        let length = outbound.protect_rtp(&mut buffer, 172).expect("fits");
        self.socket.send_to(&buffer[..length], to).expect("sends");
    }

    /// The SSRC and payload of the next RTP packet, skipping RTCP.
    fn recv_audio(&mut self) -> (u32, Vec<u8>) {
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
fn rtp_header(sequence: u16) -> [u8; 12] {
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
        socket.set_read_timeout(Some(TIMEOUT)).expect("sets the read timeout");
        let open = engine.open(leg, [127, 0, 0, 1].into()).expect("opens");
        let address = socket.local_addr().expect("bound");
        let media = LegMedia::new(address, Codec::Pcmu);
        engine.configure(leg, media).expect("configures");
        Self { socket, to: SocketAddr::from(([127, 0, 0, 1], open.rtp_port)), sequence: 0 }
    }

    fn send_audio(&mut self, byte: u8) {
        self.sequence += 1;
        let datagram = [&rtp_header(self.sequence)[..], &[byte; 160]].concat();
        self.socket.send_to(&datagram, self.to).expect("sends");
    }

    fn recv_audio(&self) -> Vec<u8> {
        let mut buffer = [0; 2_000];
        let length = self.socket.recv(&mut buffer).expect("a packet arrives");
        buffer[12..length].to_vec()
    }
}

fn engine(first: u16) -> (Engine, EventReceiver) {
    let config = EngineConfig { ports: first..=first + 9, ..EngineConfig::default() };
    Engine::start(config).expect("starts")
}

fn negotiated_keys(events: &EventReceiver) -> SrtpKeys {
    loop {
        let event = events.recv_timeout(TIMEOUT).expect("an event arrives");
        if let Some(Event::Secured { keys, .. }) = event {
            return keys;
        }
    }
}

/// Sends one packet each way. Returns the SSRC that the browser received.
fn exchange_audio(browser: &mut Browser, address: SocketAddr, phone: &mut Phone) -> u32 {
    browser.send_audio(address, 7);
    assert_eq!(phone.recv_audio(), [7; 160]);
    phone.send_audio(9);
    let (ssrc, audio) = browser.recv_audio();
    assert_eq!(audio, [9; 160]);
    ssrc
}

#[test]
fn browser_call_has_two_way_audio_and_survives_failover() {
    let (first, events) = engine(31_100);
    let (browser_leg, phone_leg) = (LegKey(1), LegKey(2));
    // Its certificate spans several datagrams.
    let mut browser = Browser::named(&"b".repeat(5_000));
    let address = browser.join(&first, browser_leg, browser.webrtc_params());
    let mut phone = Phone::join(&first, phone_leg);
    first.bridge(browser_leg, phone_leg).expect("bridges");
    browser.connect_ice(address);
    assert_eq!(browser.handshake(address), fingerprint(), "matches the SDP fingerprint");
    let keys = negotiated_keys(&events);
    let ssrc = exchange_audio(&mut browser, address, &mut phone);

    // After a failover, the new node gets the keys from the replicated state. The browser repeats neither ICE nor DTLS.
    let (second, _events) = engine(31_110);
    let params = WebRtcParams { keys: Some(keys), ..browser.webrtc_params() };
    let address = browser.join(&second, browser_leg, params);
    let mut phone = Phone::join(&second, phone_leg);
    second.bridge(browser_leg, phone_leg).expect("bridges");
    let new_ssrc = exchange_audio(&mut browser, address, &mut phone);
    assert_ne!(new_ssrc, ssrc, "an SSRC must not be reused with the same keys");
}

#[test]
fn unauthenticated_packets_get_no_response() {
    let (engine, _events) = engine(31_120);
    let mut browser = Browser::new();
    let address = browser.join(&engine, LegKey(1), browser.webrtc_params());
    for credentials in
        [("here:there", "another-password-of-24-l"), ("here:nobody", PASSWORD), ("nobody:there", PASSWORD)]
    {
        assert!(!browser.check(address, credentials, QUIET_PERIOD), "{credentials:?}");
    }
    // A DTLS record, plain RTP, and a STUN message that is not a binding request.
    browser.socket.set_read_timeout(Some(QUIET_PERIOD)).expect("sets the read timeout");
    let hello = [&[22, 254, 253][..], &[0; 60]].concat();
    let audio = [&rtp_header(1)[..], &[7; 160]].concat();
    let other = [&[0, 17, 0, 0, 33, 18, 164, 66][..], &[0; 12]].concat();
    for bytes in [&hello[..], &audio, &other, &[], &[0], &[22], &[128]] {
        browser.socket.send_to(bytes, address).expect("sends");
    }
    assert!(browser.socket.recv(&mut [0; 2_000]).is_err(), "no response");
    // The real browser is still answered.
    browser.connect_ice(address);
    assert!(browser.handshake(address).is_some());
}

#[test]
fn fingerprint_mismatch_yields_no_keys() {
    let (engine, events) = engine(31_130);
    let mut browser = Browser::new();
    let params = WebRtcParams { fingerprint: [1; 32], ..browser.webrtc_params() };
    let address = browser.join(&engine, LegKey(1), params);
    browser.connect_ice(address);
    let timeout = Some(QUIET_PERIOD * 5);
    browser.socket.set_read_timeout(timeout).expect("sets the read timeout");
    assert_eq!(browser.handshake(address), None, "the server's last flight is withheld");
    while let Some(event) = events.try_recv() {
        assert!(!matches!(event, Event::Secured { .. }), "{event:?}");
    }
}
