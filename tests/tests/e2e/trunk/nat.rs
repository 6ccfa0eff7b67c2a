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
const SECOND_PART: std::ops::Range<u16> = 21_666..23_332;
/// The frequencies of DTMF digit 5.
const FIVE_HZ: [u32; 2] = [770, 1_336];

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

fn public(port: u16) -> SocketAddr {
    (address("127.0.0.99:0").ip(), port).into()
}

/// Forwards one port of the public address to a service address, preserving the sender's IP as a NAT router does. Stops
/// when dropped.
struct Forward {
    over: Arc<AtomicBool>,
}

impl Forward {
    fn start(public: SocketAddr, service: SocketAddr, sender: IpAddr) -> Self {
        let open = |at: SocketAddr| {
            let socket = UdpSocket::bind(at).expect("the address is free");
            let timeout = socket.set_read_timeout(Some(Duration::from_millis(2)));
            timeout.expect("timeout set");
            socket
        };
        let (outside, inside) = (open(public), open((sender, 0).into()));
        let over = Arc::new(AtomicBool::new(false));
        let stops = Arc::clone(&over);
        std::thread::spawn(move || {
            let (mut caller, mut buffer) = (None, vec![0; 65_535]);
            while !stops.load(Ordering::Relaxed) {
                // Send errors are ignored, like packet loss on a real network.
                if let Ok((length, from)) = outside.recv_from(&mut buffer) {
                    caller = Some(from);
                    let _ = inside.send_to(&buffer[..length], service);
                }
                if let Ok((length, _)) = inside.recv_from(&mut buffer)
                    && let Some(caller) = caller
                {
                    let _ = outside.send_to(&buffer[..length], caller);
                }
            }
        });
        Self { over }
    }
}

impl Drop for Forward {
    fn drop(&mut self) {
        self.over.store(true, Ordering::Relaxed);
    }
}

fn header(message: &Message, name: &str) -> String {
    message.header(name).unwrap_or_default().to_owned()
}

/// Whether the far end has received both tones together for 100 ms.
fn hears(call: &Call, tones: [u32; 2]) -> bool {
    let samples = call.audio().heard(Duration::from_secs(3));
    let mut parts = samples.windows(800).step_by(160);
    parts.any(|part| {
        let mut tones = tones.iter();
        tones.all(|hz| tone::share(part, tone::RATE, *hz) > 0.35)
    })
}

#[test]
fn carrier_outside_knows_only_the_public_address() {
    let mut cluster = Cluster::start("public.toml");
    let telco = Carrier::start(address("127.0.0.51:5070"), ("co1", "geheim"), 300);
    let peer = address("127.0.0.50:5070");
    let far = Phone::at(peer, "carrier", "", 620);
    let place = address("127.0.0.65:0").ip();
    let phone = Phone::new(place, "1001", &cluster.password("1001"), 440);
    assert_eq!(phone.register(cluster.service(0), 300), Some(200));
    for one in [&far, &phone] {
        one.set_policy(Policy::Answer { after: Duration::ZERO, talk: None });
    }
    let contact = eventually(DEADLINE, "a contact is registered", || telco.contacts().pop());
    assert!(contact.contains("@127.0.0.99:506"), "{contact}");

    // An inbound call through the first port.
    let _router = Forward::start(public(5_060), cluster.service(0), peer.ip());
    let call = far.call(public(5_060), "1001");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let answer = call.peer_message();
    assert_eq!(header(&answer, "Contact"), "<sip:127.0.0.99:5060>");
    let audio = call.view().peer_audio.expect("an SDP media address");
    assert_eq!(audio.ip(), public(0).ip());
    call.hang_up();
    let inner = phone.incoming(0, DEADLINE).expect("the phone rings");
    assert!(inner.ended(DEADLINE).is_some(), "the BYE arrives");

    // An outbound call from the second service address.
    let server = cluster.service(1);
    let call = phone.call(server, "030123450");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let inside = call.view().peer_audio.expect("an SDP media address");
    assert_eq!(inside.ip(), server.ip());
    let own = format!("<sip:{server}>");
    assert_eq!(header(&call.peer_message(), "Contact"), own);
    let outer = far.incoming(1, DEADLINE).expect("the carrier rings");
    let invite = outer.peer_message();
    let via = header(&invite, "Via");
    assert!(via.starts_with("SIP/2.0/UDP 127.0.0.99:5061;"), "{via}");
    assert_eq!(header(&invite, "Contact"), "<sip:127.0.0.99:5061>");
    assert!(header(&invite, "From").contains("@127.0.0.99>"));
    assert!(!invite.body.contains("127.0.0.2"), "{}", invite.body);
    assert!(!invite.body.contains("telephone-event"), "{}", invite.body);
    let audio = outer.view().peer_audio.expect("an SDP media address");
    assert_eq!(audio.ip(), public(0).ip());
    assert!(SECOND_PART.contains(&audio.port()), "{audio}");

    // The router forwards audio to the same port.
    let forwarded = SocketAddr::new(server.ip(), audio.port());
    outer.audio().set_remote(Some(forwarded));
    let both_hear = |what: &str| {
        call.audio().forget();
        outer.audio().forget();
        eventually(DEADLINE, what, || (call.audio().hears(620) && outer.audio().hears(440)).then_some(()));
    };
    both_hear("two-way audio");
    call.audio().dial("5");
    eventually(DEADLINE, "DTMF arrives in band", || hears(&outer, FIVE_HZ).then_some(()));

    // Failover is invisible to the far end.
    let victim = cluster.holder(server);
    cluster.kill(victim);
    both_hear("two-way audio after failover");
    assert_eq!(far.changes_seen(), 0);
    call.hang_up();
    assert!(outer.ended(DEADLINE).is_some(), "the far end is disconnected");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
