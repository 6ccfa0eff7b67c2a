//! The cluster behind NAT: carriers see only the public address, and internal phones see the service addresses.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::carrier::Carrier;
use strowger_tests::phone::message::Message;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::tone;

/// The RTP ports of the second of six service addresses.
const SECOND_RTP_RANGE: std::ops::Range<u16> = 21_666..23_332;
/// The frequencies of DTMF digit 5.
const DTMF_5_HZ: [u32; 2] = [770, 1_336];

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

fn public(port: u16) -> SocketAddr {
    (address("127.0.0.99:0").ip(), port).into()
}

/// Forwards one port of the public address to a service address, preserving the sender's IP as a NAT router does. Stops
/// when dropped.
struct PortForward {
    stopped: Arc<AtomicBool>,
}

impl PortForward {
    fn start(public: SocketAddr, service: SocketAddr, sender: IpAddr) -> Self {
        let bind = |address: SocketAddr| {
            let socket = UdpSocket::bind(address).expect("the address is free");
            let timeout = socket.set_read_timeout(Some(Duration::from_millis(2)));
            timeout.expect("timeout set");
            socket
        };
        let (external, internal) = (bind(public), bind((sender, 0).into()));
        let stopped = Arc::new(AtomicBool::new(false));
        let should_stop = Arc::clone(&stopped);
        std::thread::spawn(move || {
            let (mut caller, mut buffer) = (None, vec![0; 65_535]);
            while !should_stop.load(Ordering::Relaxed) {
                // Send errors are ignored, like packet loss on a real network.
                if let Ok((length, from)) = external.recv_from(&mut buffer) {
                    caller = Some(from);
                    let _ = internal.send_to(&buffer[..length], service);
                }
                if let Ok((length, _)) = internal.recv_from(&mut buffer)
                    && let Some(caller) = caller
                {
                    let _ = external.send_to(&buffer[..length], caller);
                }
            }
        });
        Self { stopped }
    }
}

impl Drop for PortForward {
    fn drop(&mut self) {
        self.stopped.store(true, Ordering::Relaxed);
    }
}

fn header(message: &Message, name: &str) -> String {
    message.header(name).unwrap_or_default().to_owned()
}

/// Whether the far end has received both tones together for 100 ms.
fn detects_dual_tone(call: &Call, tones: [u32; 2]) -> bool {
    let samples = call.audio().recent_samples(Duration::from_secs(3));
    let mut windows = samples.windows(800).step_by(160);
    windows.any(|window| {
        let mut tones = tones.iter();
        tones.all(|hz| tone::energy_ratio(window, tone::RATE, *hz) > 0.35)
    })
}

#[test]
fn carrier_sees_only_the_public_address() {
    let mut cluster = Cluster::start("public.toml");
    let telco = Carrier::start(address("127.0.0.51:5070"), ("co1", "geheim"), 300);
    let peer = address("127.0.0.50:5070");
    let far_end = Phone::at(peer, "carrier", "", 620);
    let phone_ip = address("127.0.0.65:0").ip();
    let phone = Phone::new(phone_ip, "1001", &cluster.password("1001"), 440);
    assert_eq!(phone.register(cluster.service(0), 300), Some(200));
    for phone in [&far_end, &phone] {
        phone.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    }
    let contact = eventually(DEADLINE, "a contact is registered", || telco.contacts().pop());
    assert!(contact.contains("@127.0.0.99:506"), "{contact}");

    // An inbound call through the first port.
    let _router = PortForward::start(public(5_060), cluster.service(0), peer.ip());
    let call = far_end.call(public(5_060), "1001");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let answer = call.peer_message();
    assert_eq!(header(&answer, "Contact"), "<sip:127.0.0.99:5060>");
    let audio = call.view().peer_audio.expect("an SDP media address");
    assert_eq!(audio.ip(), public(0).ip());
    call.hang_up();
    let internal_leg = phone.incoming(0, DEADLINE).expect("the phone rings");
    assert!(internal_leg.ended(DEADLINE).is_some(), "the BYE arrives");

    // An outbound call from the second service address.
    let server = cluster.service(1);
    let call = phone.call(server, "030123450");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let internal_audio = call.view().peer_audio.expect("an SDP media address");
    assert_eq!(internal_audio.ip(), server.ip());
    let service_contact = format!("<sip:{server}>");
    assert_eq!(header(&call.peer_message(), "Contact"), service_contact);
    let external_leg = far_end.incoming(1, DEADLINE).expect("the carrier rings");
    let invite = external_leg.peer_message();
    let via = header(&invite, "Via");
    assert!(via.starts_with("SIP/2.0/UDP 127.0.0.99:5061;"), "{via}");
    assert_eq!(header(&invite, "Contact"), "<sip:127.0.0.99:5061>");
    assert!(header(&invite, "From").contains("@127.0.0.99>"));
    assert!(!invite.body.contains("127.0.0.2"), "{}", invite.body);
    assert!(!invite.body.contains("telephone-event"), "{}", invite.body);
    let audio = external_leg.view().peer_audio.expect("an SDP media address");
    assert_eq!(audio.ip(), public(0).ip());
    assert!(SECOND_RTP_RANGE.contains(&audio.port()), "{audio}");

    // The router forwards audio to the same port.
    let forwarded = SocketAddr::new(server.ip(), audio.port());
    external_leg.audio().set_remote(Some(forwarded));
    let assert_audio = |what: &str| {
        call.audio().clear_samples();
        external_leg.audio().clear_samples();
        eventually(DEADLINE, what, || {
            (call.audio().detects_tone(620) && external_leg.audio().detects_tone(440)).then_some(())
        });
    };
    assert_audio("two-way audio");
    call.audio().send_dtmf("5");
    eventually(DEADLINE, "DTMF arrives in band", || detects_dual_tone(&external_leg, DTMF_5_HZ).then_some(()));

    // Failover is invisible to the far end.
    let victim = cluster.holder(server);
    cluster.kill(victim);
    assert_audio("two-way audio after failover");
    assert_eq!(far_end.reinvite_count(), 0);
    call.hang_up();
    assert!(external_leg.ended(DEADLINE).is_some(), "the far end is disconnected");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
