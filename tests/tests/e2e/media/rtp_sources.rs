//! RTP is exchanged only with a call's legitimate endpoints, even if another host sends packets or is named in the SDP.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::message::{Message, audio_sdp, audio_stream};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, poll_until};

fn loopback(host: u8) -> IpAddr {
    IpAddr::from([127, 0, 0, host])
}

fn socket(host: u8) -> UdpSocket {
    let socket = UdpSocket::bind((loopback(host), 0)).expect("loopback has free ports");
    let timeout = Some(Duration::from_millis(50));
    socket.set_read_timeout(timeout).expect("a UDP socket");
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
struct Guest {
    sip: UdpSocket,
    server: SocketAddr,
    invite: Message,
}

impl Guest {
    fn call(host: u8, server: SocketAddr, audio: &UdpSocket) -> Self {
        let sip = socket(host);
        let local = sip.local_addr().expect("bound");
        let audio = audio.local_addr().expect("bound");
        let uri = format!("sip:4008@{}", server.ip());
        let invite = Message::new(format!("INVITE {uri} SIP/2.0"))
            .with("Via", format!("SIP/2.0/UDP {local};branch=z9hG4bK-{host}"))
            .with("Max-Forwards", "70")
            .with("From", "<sip:somebody@elsewhere.invalid>;tag=s")
            .with("To", format!("<{uri}>"))
            .with("Call-ID", format!("stranger-{host}"))
            .with("CSeq", "1 INVITE")
            .with("Contact", format!("<sip:somebody@{local}>"))
            .with_sdp(audio_sdp(audio.ip(), audio.port(), "sendrecv", 1));
        sip.send_to(&invite.bytes(), server).expect("sends");
        Self { sip, server, invite }
    }

    /// Waits for a message that satisfies `predicate`.
    fn next(&self, predicate: impl Fn(&Message) -> bool) -> Message {
        let mut bytes = [0; 4_096];
        let found = poll_until(DEADLINE, || {
            let (length, _) = self.sip.recv_from(&mut bytes).ok()?;
            Message::parse(bytes.get(..length)?).filter(&predicate)
        });
        found.expect("the message arrives")
    }

    fn acknowledge(&self, ok: &Message) {
        let start_line = self.invite.start_line.replace("INVITE", "ACK");
        let mut ack = Message::new(start_line);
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
        self.sip.send_to(&ack.bytes(), self.server).expect("sends");
    }
}

/// How many packets arrive within this time.
fn count_packets(socket: &UdpSocket, within: Duration) -> usize {
    let until = Instant::now() + within;
    let mut bytes = [0; 2_000];
    let mut count = 0;
    while Instant::now() < until {
        count += usize::from(socket.recv_from(&mut bytes).is_ok());
    }
    count
}

#[test]
fn guest_gets_rtp_only_after_ack_and_at_its_signalling_host() {
    let cluster = Cluster::single("basic.toml");
    let server = cluster.service(0);
    let victim = socket(71);
    let forged = Guest::call(70, server, &victim);
    forged.next(|message| message.status() == Some(200));
    let answered = Instant::now();
    assert_eq!(count_packets(&victim, Duration::from_secs(1)), 0);
    forged.next(|message| message.method() == Some("BYE"));
    let ended = answered.elapsed();
    assert!(ended < Duration::from_secs(10), "ended after {ended:?}");

    // After the ACK, audio still goes only to the host that sends the SIP messages.
    let other = Guest::call(72, server, &victim);
    other.acknowledge(&other.next(|message| message.status() == Some(200)));
    assert_eq!(count_packets(&victim, Duration::from_secs(1)), 0);

    let rtp_socket = socket(73);
    let legitimate = Guest::call(73, server, &rtp_socket);
    let ok = legitimate.next(|message| message.status() == Some(200));
    assert_eq!(count_packets(&rtp_socket, Duration::from_millis(300)), 0, "before the ACK");
    legitimate.acknowledge(&ok);
    assert!(count_packets(&rtp_socket, Duration::from_secs(2)) > 50, "after the ACK");
}

#[test]
fn third_party_cannot_hijack_rtp_of_silent_phone() {
    let mut cluster = Cluster::start("basic.toml");
    let victim = cluster.leader();
    let addresses = cluster.sip().iter();
    let mut addresses = addresses.filter(|address| cluster.holder(**address) == victim);
    let server = *addresses.next().expect("every node holds an address");
    let phone = |host: u8, user: &str, hz: u32| Phone::new(loopback(host), user, &cluster.password(user), hz);
    let (caller, silent) = (phone(74, "1003", 440), phone(75, "1004", 620));
    assert_eq!(silent.register(server, 600), Some(200));
    silent.set_policy(Policy::Ring);
    let call = caller.call(server, "1004");
    let callee_leg = silent.incoming(0, DEADLINE).expect("the callee rings");
    callee_leg.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    // The phone stays silent from now on, so the call's next owner never receives audio from it.
    callee_leg.audio().set_sending(false);
    // Its first packet may still be in flight.
    let stopped = std::time::Instant::now();
    let last = || call.audio().counts().last.unwrap_or(stopped);
    let is_quiet = || last().elapsed() > Duration::from_millis(300);
    poll_until(DEADLINE, || is_quiet().then_some(())).expect("its last packets have arrived");
    call.audio().reset();
    let (rtp_address, _) = audio_stream(&callee_leg.peer_message().body).expect("an SDP audio stream");
    let attacker = socket(76);
    let attack = |when: &str| {
        for sequence in 0..200 {
            attacker.send_to(&packet(sequence), rtp_address).expect("sends");
        }
        assert_eq!(count_packets(&attacker, Duration::from_millis(500)), 0, "{when}");
        callee_leg.audio().clear_samples();
        let detected = callee_leg.wait(DEADLINE, |_| callee_leg.audio().detects_tone(440));
        assert!(detected.is_some(), "the silent phone receives its caller's audio {when}");
        let injected = call.audio().counts().received;
        assert_eq!(injected, 0, "no injected packet is relayed {when}");
    };
    attack("before the failover");
    cluster.kill(victim);
    let moved = callee_leg.wait(DEADLINE, |_| {
        callee_leg.audio().clear_samples();
        poll_until(Duration::from_secs(1), || callee_leg.audio().detects_tone(440).then_some(())).is_some()
    });
    assert!(moved.is_some(), "the call continues");
    attack("after the failover");
    callee_leg.audio().set_sending(true);
    let detected = call.wait(DEADLINE, |_| call.audio().detects_tone(620));
    assert!(detected.is_some(), "the phone's audio is relayed once it sends");
}
