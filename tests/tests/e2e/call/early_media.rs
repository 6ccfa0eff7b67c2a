//! Ringback and DTMF before a carrier answers.

use std::net::{SocketAddr, UdpSocket};

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::phone::message::{Message, audio_stream, response_to};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::rtp::Audio;

use crate::failover::reinvite::assert_tone;

/// The site is in China.
const RINGBACK_HZ: u32 = 450;
const CARRIER_HZ: u32 = 900;

const TRUNKS: &str = r#"
[[trunk]]
name = "events"
destinations = ["sip:127.0.0.50:5070", "sip:127.0.0.50:5072"]
sources = ["127.0.0.50/32"]
qualify_s = 0
[[trunk]]
name = "info"
destinations = ["sip:127.0.0.51:5070"]
sources = ["127.0.0.51/32"]
keys = "info"
qualify_s = 0
[[route]]
prefix = "9"
strip = 1
trunk = "events"
[[route]]
prefix = "8"
strip = 1
trunk = "info"
"#;

/// A carrier's side of one call.
struct Carrier {
    socket: UdpSocket,
    invite: Message,
    server: SocketAddr,
    audio: Audio,
}

fn receive(socket: &UdpSocket, method: &str) -> (Message, SocketAddr) {
    socket.set_read_timeout(Some(DEADLINE)).expect("the timeout is set");
    let mut bytes = [0; 4_096];
    loop {
        let (length, from) = socket.recv_from(&mut bytes).expect(method);
        let message = Message::parse(&bytes[..length]);
        if let Some(message) = message.filter(|message| message.method() == Some(method)) {
            return (message, from);
        }
    }
}

impl Carrier {
    fn accept(socket: UdpSocket) -> Self {
        let (mut invite, server) = receive(&socket, "INVITE");
        let to = invite.headers.iter_mut().find(|(name, _)| name.eq_ignore_ascii_case("To"));
        to.expect("a To header").1.push_str(";tag=carrier");
        let audio = Audio::start(socket.local_addr().expect("bound").ip(), CARRIER_HZ);
        audio.set_muted(true);
        audio.set_remote(audio_stream(&invite.body).map(|(address, _)| address));
        audio.set_sending(true);
        Self { socket, invite, server, audio }
    }

    fn reply(&self, status: u16, early_media: Option<&str>) {
        let contact = format!("<sip:{}>", self.socket.local_addr().expect("bound"));
        let mut response = response_to(&self.invite, status).with("Contact", contact);
        if let Some(direction) = early_media {
            response = response.with("P-Early-Media", direction);
        }
        if matches!(status, 183 | 200) {
            response = response.with_sdp(self.audio.local_sdp("sendrecv", 1));
        }
        self.socket.send_to(&response.bytes(), self.server).expect("sent");
    }
}

#[test]
fn local_ringback_plays_without_early_media_and_dtmf_is_relayed() {
    let cluster = Cluster::single_with("basic.toml", |directory| {
        let site = directory.join("basic.toml");
        std::fs::write(
            &site,
            std::fs::read_to_string(&site).expect("read").replace("[tenant]", "[tenant]\ncountry = \"CN\"") + TRUNKS,
        )
        .expect("written");
    });
    let [first, second, third] = ["127.0.0.50:5070", "127.0.0.50:5072", "127.0.0.51:5070"]
        .map(|address| UdpSocket::bind(address).expect("binds"));
    let phone = Phone::new([127, 0, 0, 93].into(), "1003", &cluster.password("1003"), 620);
    let call = phone.call(cluster.service(0), "95550100");
    let carrier = Carrier::accept(first);
    assert_eq!(carrier.invite.header("P-Early-Media"), Some("supported"));
    carrier.reply(183, None);
    carrier.reply(180, None);
    assert_tone(&call, RINGBACK_HZ, "ringback after a silent 183");
    carrier.audio.set_muted(false);
    assert_tone(&call, CARRIER_HZ, "early media");
    assert_eq!(call.info("application/dtmf-relay", "Signal=5\r\n"), Some(200));
    eventually(DEADLINE, "the carrier gets the digit", || (carrier.audio.counts().digits == "5").then_some(()));
    carrier.reply(180, Some("inactive"));
    assert_tone(&call, RINGBACK_HZ, "ringback over unauthorised media");
    carrier.reply(183, Some("sendrecv"));
    assert_tone(&call, CARRIER_HZ, "authorised media");
    carrier.reply(503, None);
    let carrier = Carrier::accept(second);
    carrier.reply(180, None);
    assert_tone(&call, RINGBACK_HZ, "ringback after trunk failover");
    carrier.reply(183, Some("inactive"));
    carrier.reply(200, None);
    carrier.audio.set_muted(false);
    assert_tone(&call, CARRIER_HZ, "the answer");
    call.hang_up();

    let call = phone.call(cluster.service(0), "85550100");
    let carrier = Carrier::accept(third);
    carrier.reply(183, None);
    carrier.audio.set_muted(false);
    assert_tone(&call, CARRIER_HZ, "the IVR");
    call.audio().send_dtmf("7");
    let (info, _) = receive(&carrier.socket, "INFO");
    assert!(info.body.starts_with("Signal=7\r\n"), "{}", info.body);
    assert_eq!(info.tag("To").as_deref(), Some("carrier"));
}
