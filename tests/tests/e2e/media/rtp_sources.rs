//! RTP is exchanged only with the legitimate hosts, even if others send packets or are named in the SDP.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::message::{Message, audio_of, description};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, within_time};

fn at(host: u8) -> IpAddr {
    IpAddr::from([127, 0, 0, host])
}

fn socket(host: u8) -> UdpSocket {
    let socket = UdpSocket::bind((at(host), 0)).expect("loopback has free ports");
    let brief = Some(Duration::from_millis(50));
    socket.set_read_timeout(brief).expect("a UDP socket");
    socket
}

/// 20 ms of audio.
fn packet(sequence: u16) -> Vec<u8> {
    let mut bytes = vec![0x80, 0];
    bytes.extend(sequence.to_be_bytes());
    bytes.extend((u32::from(sequence) * 160).to_be_bytes());
    bytes.extend([9; 4]);
    bytes.extend([0x55; 160]);
    bytes
}

/// An unauthenticated caller, with hand-built SIP messages.
struct Stranger {
    signals: UdpSocket,
    server: SocketAddr,
    invite: Message,
}

impl Stranger {
    fn call(host: u8, server: SocketAddr, audio: &UdpSocket) -> Self {
        let signals = socket(host);
        let own = signals.local_addr().expect("bound");
        let audio = audio.local_addr().expect("bound");
        let uri = format!("sip:4008@{}", server.ip());
        let invite = Message::new(format!("INVITE {uri} SIP/2.0"))
            .with("Via", format!("SIP/2.0/UDP {own};branch=z9hG4bK-{host}"))
            .with("Max-Forwards", "70")
            .with("From", "<sip:somebody@elsewhere.invalid>;tag=s")
            .with("To", format!("<{uri}>"))
            .with("Call-ID", format!("stranger-{host}"))
            .with("CSeq", "1 INVITE")
            .with("Contact", format!("<sip:somebody@{own}>"))
            .with_sdp(description(audio.ip(), audio.port(), "sendrecv", 1));
        signals.send_to(&invite.bytes(), server).expect("sends");
        Self { signals, server, invite }
    }

    /// Waits for a message that satisfies `predicate`.
    fn next(&self, fits: impl Fn(&Message) -> bool) -> Message {
        let mut bytes = [0; 4_096];
        let found = within_time(DEADLINE, || {
            let (length, _) = self.signals.recv_from(&mut bytes).ok()?;
            Message::parse(bytes.get(..length)?).filter(&fits)
        });
        found.expect("the message arrives")
    }

    fn acknowledge(&self, ok: &Message) {
        let uri = self.invite.start.replace("INVITE", "ACK");
        let mut ack = Message::new(uri);
        for (name, value) in &self.invite.headers {
            let value = match name.as_str() {
                "Via" => format!("{value}-ack"),
                "To" => ok.header("To").unwrap_or_default().to_owned(),
                "CSeq" => "1 ACK".to_owned(),
                "Content-Type" => continue,
                _ => value.clone(),
            };
            ack = ack.with(name, value);
        }
        self.signals.send_to(&ack.bytes(), self.server).expect("sends");
    }
}

/// How many packets arrive within this time.
fn heard(socket: &UdpSocket, within: Duration) -> usize {
    let until = Instant::now() + within;
    let mut bytes = [0; 2_000];
    let mut count = 0;
    while Instant::now() < until {
        count += usize::from(socket.recv_from(&mut bytes).is_ok());
    }
    count
}

#[test]
fn stranger_without_ack_hears_nothing_and_call_stays_private() {
    let cluster = Cluster::single("basic.toml");
    let server = cluster.service(0);
    let victim = socket(71);
    let forged = Stranger::call(70, server, &victim);
    forged.next(|message| message.status() == Some(200));
    let answered = Instant::now();
    assert_eq!(heard(&victim, Duration::from_secs(1)), 0);
    forged.next(|message| message.method() == Some("BYE"));
    let ended = answered.elapsed();
    assert!(ended < Duration::from_secs(10), "ended after {ended:?}");

    // After the ACK, audio still goes only to the host that sends the SIP messages.
    let other = Stranger::call(72, server, &victim);
    other.acknowledge(&other.next(|message| message.status() == Some(200)));
    assert_eq!(heard(&victim, Duration::from_secs(1)), 0);

    let ear = socket(73);
    let honest = Stranger::call(73, server, &ear);
    let ok = honest.next(|message| message.status() == Some(200));
    assert_eq!(heard(&ear, Duration::from_millis(300)), 0, "before the ACK");
    honest.acknowledge(&ok);
    assert!(heard(&ear, Duration::from_secs(2)) > 50, "after the ACK");
}

#[test]
fn stranger_cannot_enter_call_of_silent_phone() {
    let mut cluster = Cluster::start("basic.toml");
    let victim = cluster.leader();
    let held = cluster.sip().iter();
    let mut held = held.filter(|address| cluster.holder(**address) == victim);
    let server = *held.next().expect("every node holds an address");
    let phone = |host: u8, user: &str, hz: u32| Phone::new(at(host), user, &cluster.password(user), hz);
    let (caller, silent) = (phone(74, "1003", 440), phone(75, "1004", 620));
    assert_eq!(silent.register(server, 600), Some(200));
    silent.set_policy(Policy::Ring);
    let call = caller.call(server, "1004");
    let other = silent.incoming(0, DEADLINE).expect("the callee rings");
    other.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    // The phone stays silent from now on, so the call's next owner never receives audio from it.
    other.audio().set_sending(false);
    // Its first packet may still be in flight.
    let stopped = std::time::Instant::now();
    let last = || call.audio().counts().last.unwrap_or(stopped);
    let quiet = || last().elapsed() > Duration::from_millis(300);
    within_time(DEADLINE, || quiet().then_some(())).expect("its last packets have arrived");
    call.audio().reset();
    let (port, _) = audio_of(&other.peer_message().body).expect("an SDP audio stream");
    let stranger = socket(76);
    let attack = |when: &str| {
        for sequence in 0..200 {
            stranger.send_to(&packet(sequence), port).expect("sends");
        }
        assert_eq!(heard(&stranger, Duration::from_millis(500)), 0, "{when}");
        other.audio().forget();
        let hears = other.wait(DEADLINE, |_| other.audio().hears(440));
        assert!(hears.is_some(), "the silent phone receives its caller's audio {when}");
        let spoken = call.audio().counts().received;
        assert_eq!(spoken, 0, "no injected packet is relayed {when}");
    };
    attack("before the failover");
    cluster.kill(victim);
    let moved = other.wait(DEADLINE, |_| {
        other.audio().forget();
        within_time(Duration::from_secs(1), || other.audio().hears(440).then_some(())).is_some()
    });
    assert!(moved.is_some(), "the call continues");
    attack("after the failover");
    other.audio().set_sending(true);
    let heard = call.wait(DEADLINE, |_| call.audio().hears(620));
    assert!(heard.is_some(), "the phone's audio is relayed once it sends");
}
