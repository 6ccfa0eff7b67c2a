//! A scripted fax gateway for one call. It uses our own modem, so it tests the signalling, not T.30.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::unix::net::UnixDatagram;
use std::time::{Duration, Instant};

use strowger_media::fax::link::{self, MESSAGE_BYTES_MAX, Message as Link, T38};
use strowger_media::fax::{Modem, Settings};
use strowger_tests::g711;
use strowger_tests::phone::message::{Message, audio_sdp, audio_stream, fax_address, fax_sdp, response_to, uri_of};

use super::modem::program;

const FRAME: Duration = Duration::from_millis(20);
const FRAMES_MAX: u32 = 6_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Media {
    Audio,
    T38,
}

pub struct Gateway {
    /// Answers T.38 offers with 488.
    pub rejects_t38: bool,
    /// The re-INVITEs to send, each with its time in seconds from the start of the call.
    pub reinvites: Vec<(u32, Media)>,
    /// The final responses to our INVITEs.
    pub responses: Vec<Message>,
    sip: UdpSocket,
    rtp: UdpSocket,
    server: SocketAddr,
    /// Request-URI, From and To of our requests.
    dialog: [String; 3],
    cseq: u32,
    remote: Option<(Media, SocketAddr)>,
}

impl Gateway {
    /// The far end of the trunk at `127.0.0.host`.
    pub fn new(host: u8, server: SocketAddr) -> Self {
        Self::at([127, 0, 0, host].into(), server)
    }

    pub fn at(ip: IpAddr, server: SocketAddr) -> Self {
        let bind = |port| UdpSocket::bind((ip, port)).expect("a free port");
        let (sip, rtp) = (bind(5060), bind(0));
        rtp.set_nonblocking(true).expect("a socket");
        sip.set_read_timeout(Some(FRAME * FRAMES_MAX)).expect("a socket");
        Self {
            rejects_t38: false,
            reinvites: Vec::new(),
            responses: Vec::new(),
            sip,
            rtp,
            server,
            dialog: Default::default(),
            cseq: 0,
            remote: None,
        }
    }

    /// Calls a number and sends a fax, until the call ends.
    pub fn send(&mut self, number: &str, media: Media, tiff: &[u8]) -> Modem {
        let (uri, local) = (format!("sip:{number}@{}", self.server), self.sip.local_addr().expect("bound"));
        self.dialog = [uri.clone(), format!("<sip:+49305550100@{local}>;tag=gateway"), format!("<{uri}>")];
        self.invite(media);
        self.run(Some(tiff))
    }

    /// Answers the next call and receives a fax.
    pub fn receive(&mut self) -> Modem {
        self.run(None)
    }

    /// Rejects the next call, and returns its INVITE.
    pub fn reject(&mut self, status: u16) -> Message {
        let mut invite = None;
        loop {
            let request = self.next().expect("a call");
            match request.method() {
                Some("INVITE") => self.respond(invite.insert(request), status, None),
                Some("ACK") if invite.is_some() => return invite.expect("checked"),
                Some("ACK") => {}
                _ => self.respond(&request, 200, None),
            }
        }
    }

    fn run(&mut self, tiff: Option<&[u8]>) -> Modem {
        let (modem, link) = program().spawn_modem(Settings::default(), tiff).expect("started");
        self.sip.set_nonblocking(true).expect("a socket");
        let start = Instant::now();
        for frame in 0..FRAMES_MAX {
            std::thread::sleep((FRAME * frame).saturating_sub(start.elapsed()));
            while let Some(message) = self.next() {
                if !self.handle(message) {
                    let _ = Link::Hangup.send(&link);
                    self.remote = None;
                    return modem;
                }
            }
            if self.reinvites.first().is_some_and(|(second, _)| frame >= second * 50)
                && self.responses.len() == self.cseq as usize
            {
                let (_, media) = self.reinvites.remove(0);
                self.invite(media);
            }
            self.relay(&link);
        }
        panic!("the call did not end");
    }

    fn next(&mut self) -> Option<Message> {
        let mut buffer = [0; 4_096];
        let length;
        (length, self.server) = self.sip.recv_from(&mut buffer).ok()?;
        Message::parse(&buffer[..length])
    }

    /// Returns false when the call has ended.
    fn handle(&mut self, message: Message) -> bool {
        let t38 = fax_address(&message.body).map(|address| (Media::T38, address));
        let remote = t38.or_else(|| Some((Media::Audio, audio_stream(&message.body)?.0)));
        match (message.method(), message.status()) {
            (Some("INVITE"), _) if t38.is_some() && self.rejects_t38 => self.respond(&message, 488, None),
            (Some("INVITE"), _) => {
                self.remote = remote;
                self.respond(&message, 200, remote.map(|(media, _)| media));
            }
            (Some("BYE" | "OPTIONS"), _) => self.respond(&message, 200, None),
            (_, Some(status @ 200..)) if self.responses.iter().all(|earlier| earlier.cseq() != message.cseq()) => {
                self.remote = remote.or(self.remote);
                self.dialog[2] = message.header("To").expect("To").to_owned();
                if let Some(contact) = message.header("Contact") {
                    self.dialog[0] = uri_of(contact);
                }
                self.transmit(self.request("ACK", status == 200), None);
                self.responses.push(message);
                return self.remote.is_some();
            }
            _ => {}
        }
        message.method() != Some("BYE") || self.remote.is_none()
    }

    fn invite(&mut self, media: Media) {
        self.cseq += 1;
        self.transmit(self.request("INVITE", false), Some(media));
    }

    fn request(&self, method: &str, is_new_transaction: bool) -> Message {
        let ([uri, from, to], cseq) = (&self.dialog, self.cseq);
        let [local, id] = [&self.sip, &self.rtp].map(|socket| socket.local_addr().expect("bound"));
        Message::new(format!("{method} {uri} SIP/2.0"))
            .with("Via", format!("SIP/2.0/UDP {local};branch=z9hG4bK{}{is_new_transaction}{cseq}", id.port()))
            .with("Max-Forwards", "70")
            .with("From", from)
            .with("To", to)
            .with("Call-ID", id.to_string())
            .with("CSeq", format!("{cseq} {method}"))
    }

    fn respond(&self, request: &Message, status: u16, media: Option<Media>) {
        let mut response = response_to(request, status);
        for (name, value) in &mut response.headers {
            if name.eq_ignore_ascii_case("To") && !value.contains("tag=") {
                value.push_str(";tag=gateway");
            }
        }
        self.transmit(response, media);
    }

    fn transmit(&self, message: Message, media: Option<Media>) {
        let [local, rtp] = [&self.sip, &self.rtp].map(|socket| socket.local_addr().expect("bound"));
        let message = message.with("Contact", format!("<sip:{local}>"));
        let message = match media {
            Some(Media::Audio) => message.with_sdp(audio_sdp(rtp.ip(), rtp.port(), "sendrecv", 2 * self.cseq)),
            Some(Media::T38) => message.with_sdp(fax_sdp(rtp, 2 * self.cseq + 1)),
            None => message,
        };
        self.sip.send_to(&message.bytes(), self.server).expect("sent");
    }

    /// Relays one frame of media in each direction. Every seventh outgoing UDPTL datagram is dropped to simulate packet
    /// loss.
    fn relay(&self, link: &UnixDatagram) {
        let Some((media, remote)) = self.remote else {
            return;
        };
        let t38 = (media == Media::T38).then_some(T38 { datagram_bytes: 400, bit_rate: 14_400, redundancy: true });
        for message in [Link::Transport(t38), Link::Stored, Link::Tick(160)] {
            let _ = message.send(link);
        }
        let mut buffer = [0; MESSAGE_BYTES_MAX];
        while let Ok(length) = self.rtp.recv(&mut buffer) {
            let _ = match buffer[..length] {
                [0x80, _, s0, s1, t0, t1, t2, t3, _, _, _, _, ref payload @ ..] => {
                    let pcm: Vec<u8> = payload.iter().flat_map(|byte| g711::decode(*byte).to_le_bytes()).collect();
                    let (sequence, timestamp) = (u16::from_be_bytes([s0, s1]), u32::from_be_bytes([t0, t1, t2, t3]));
                    Link::Audio { sequence, timestamp, pcm: &pcm }.send(link)
                }
                ref datagram => Link::Udptl(datagram).send(link),
            };
        }
        while let Ok(message) = Link::receive(link, &mut buffer) {
            let packet = match message {
                Link::Audio { sequence, timestamp, pcm } => {
                    let header = [&[0x80, 0][..], &sequence.to_be_bytes(), &timestamp.to_be_bytes(), b"ssrc"].concat();
                    header.into_iter().chain(link::samples(pcm).map(g711::encode)).collect()
                }
                Link::Udptl(datagram) if datagram[1] % 7 != 6 => datagram.to_vec(),
                _ => continue,
            };
            let _ = self.rtp.send_to(&packet, remote);
        }
    }
}
