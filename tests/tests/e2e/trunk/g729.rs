//! G.729 pass-through.

use std::net::{SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strowger_tests::phone::Phone;
use strowger_tests::phone::carrier::tagged_response;
use strowger_tests::phone::message::{Message, audio_stream};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::trunk::carrier_interop::{start, wait_for_output};

/// A user agent that answers each offer with the first of its payload types that the offer has.
struct Party {
    phone: Phone,
    rtp: UdpSocket,
    /// The payload type and the PBX's address of each accepted offer.
    sessions: Arc<Mutex<Vec<(u8, SocketAddr)>>>,
}

impl Party {
    fn new(phone: Phone, payload_types: &'static [u8]) -> Self {
        let (address, sessions) = (phone.address(), Arc::<Mutex<Vec<_>>>::default());
        let rtp = UdpSocket::bind((address.ip(), 0)).expect("a free port");
        rtp.set_read_timeout(Some(Duration::from_millis(20))).expect("a UDP socket");
        let (port, accepted) = (rtp.local_addr().expect("bound").port(), Arc::clone(&sessions));
        phone.set_script(move |request: &Message| {
            if request.method()? != "INVITE" {
                return (request.method()? != "ACK").then(|| tagged_response(request, 200));
            }
            let formats = request.body.lines().find(|line| line.starts_with("m=audio"))?;
            let is_offered = |number: &&u8| formats.split(' ').skip(3).any(|format| format == number.to_string());
            let Some(number) = payload_types.iter().find(is_offered) else { return Some(tagged_response(request, 488)) };
            accepted.lock().expect("no panic").push((*number, audio_stream(&request.body)?.0));
            let (ip, version) = (address.ip(), request.cseq()?.0);
            let sdp = format!("v=0\r\no=- 1 {version} IN IP4 {ip}\r\ns=-\r\nc=IN IP4 {ip}\r\nt=0 0\r\nm=audio {port} RTP/AVP {number}\r\n");
            Some(tagged_response(request, 200).with("Contact", format!("<sip:{address}>")).with_sdp(sdp))
        });
        Self { phone, rtp, sessions }
    }

    fn wait_for_codec(&self, payload_type: u8) -> SocketAddr {
        eventually(DEADLINE, &format!("{} uses payload type {payload_type}", self.phone.user()), || {
            let session = self.sessions.lock().expect("no panic").last().copied();
            session.filter(|session| session.0 == payload_type).map(|session| session.1)
        })
    }
}

/// Sends two G.729 frames per packet until `to` receives them unchanged.
fn assert_relayed(from: &UdpSocket, pbx: SocketAddr, to: &UdpSocket) {
    let (frames, mut sequence, mut buffer) = (Vec::from_iter(1..=20), 0_u16, [0; 200]);
    eventually(DEADLINE, "the frames arrive", || {
        sequence += 1;
        let header =
            [&[0x80, 18][..], &sequence.to_be_bytes(), &(u32::from(sequence) * 160).to_be_bytes(), &[0, 0, 0, 7]];
        from.send_to(&[&header.concat()[..], &frames].concat(), pbx).expect("sent");
        std::iter::from_fn(|| {
            to.recv(&mut buffer).ok().map(|length| buffer[1] & 0x7f == 18 && buffer[12..length] == frames)
        })
        .take(20)
        .find(|is_relayed| *is_relayed)
    });
}

#[test]
fn g729_passes_through_until_its_audio_is_needed() {
    let (cluster, _phone) = start(
        1,
        "[[extension]]\nrange = '1020'\nrecord = 'on-demand'\n\
         [[trunk]]\nname = 'telco'\ndestinations = ['sip:127.0.0.50:5070']\nsources = ['127.0.0.50/32']\ncodecs = ['g729', 'alaw']\n\
         [[queue]]\nname = 'main'\nmusic = 'hold.wav'\n[[number]]\nnumber = '4000'\ntarget = 'queue:main'\npublic = true\n",
    );
    let service = cluster.service(0);
    let desk = Phone::new([127, 0, 0, 66].into(), "1020", &cluster.password("1020"), 440);
    assert_eq!(desk.register(service, 300), Some(200));
    let desk = Party::new(desk, &[18, 8]);
    for payload_types in [&[18, 8][..], &[18]] {
        let port = 5_070 + u16::try_from(payload_types.len()).expect("small");
        let carrier = Party::new(Phone::at(([127, 0, 0, 50], port).into(), "+491715550123", "", 440), payload_types);
        let dial = |number| {
            let formats = Vec::from_iter(payload_types.iter().map(u8::to_string)).join(" ");
            let port = carrier.rtp.local_addr().expect("bound").port();
            let sdp = format!(
                "v=0\r\no=- 1 1 IN IP4 127.0.0.50\r\ns=-\r\nc=IN IP4 127.0.0.50\r\nt=0 0\r\nm=audio {port} RTP/AVP {formats}\r\n"
            );
            carrier.phone.call_with_offer(service, number, sdp)
        };
        let call = dial("1020");
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        let answer = call.peer_message().body;
        assert!(answer.contains("RTP/AVP 18") && answer.contains("annexb=no"), "{answer}");
        assert_relayed(&carrier.rtp, audio_stream(&answer).expect("audio").0, &desk.rtp);
        assert_relayed(&desk.rtp, desk.wait_for_codec(18), &carrier.rtp);

        let id = cluster.command_list(&["call", "list"])[0]["id"].as_str().expect("an ID").to_owned();
        let recorded = cluster.command(&["call", "record", &id]);
        assert_eq!(recorded.0, 0, "{recorded:?}");
        if payload_types.len() > 1 {
            carrier.wait_for_codec(8);
            desk.wait_for_codec(8);
        } else {
            wait_for_output(&cluster, "alarm list", "SW0656");
            // The desk phone may have changed to G.711 before the carrier refused.
            assert_relayed(&carrier.rtp, audio_stream(&answer).expect("audio").0, &desk.rtp);
            assert_eq!(dial("4000").ended(DEADLINE).and_then(|view| view.status), Some(488));
        }
        call.hang_up();
        eventually(DEADLINE, "the call ends", || cluster.command_list(&["call", "list"]).is_empty().then_some(()));
        let recordings = cluster.command_list(&["recording", "list"]);
        let recording = recordings.iter().find(|recording| recording["call"] == id).expect("a recording");
        assert_eq!(recording["silent"], payload_types.len() == 1, "{recording}");
    }
    eventually(DEADLINE, "the alarm clears", || {
        (!cluster.command(&["alarm", "list"]).1.contains("SW0656")).then_some(())
    });
}
