//! The kernel relay must be indistinguishable from the worker, and send nothing that the worker would not.
//!
//! Each test runs in its own network namespace, and is skipped without the privileges to create one or load the
//! program.

use std::net::{IpAddr, SocketAddr};
use std::process::Command;
use std::time::{Duration, Instant};

use crate::common::{PATIENCE, Phone, Rtp, event, local};
use nix::sched::{CloneFlags, unshare};
use rustix::thread::{CapabilitySet, CapabilitySets, capabilities, set_capabilities};
use socket2::{Domain, Protocol, Socket, Type};
use strowger_media::{
    Codec, DtmfTransport, Engine, EngineConfig, Event, EventReceiver, LegMedia, PlayToken, Tone, limits,
};

/// The engine gets only these capabilities, under which the verifier is stricter.
const OF_SERVICE: CapabilitySet = CapabilitySet::NET_ADMIN.union(CapabilitySet::BPF);

struct Talk {
    engine: Engine,
    events: EventReceiver,
    a: Phone,
    b: Phone,
    /// The last packet that `b` has received.
    last: Option<Rtp>,
}

impl Talk {
    fn begin() -> Option<Self> {
        let all = capabilities(None).expect("readable capabilities");
        let is_whole_root =
            std::fs::read_to_string("/proc/self/uid_map").is_ok_and(|map| map.contains(&u32::MAX.to_string()));
        if !all.effective.contains(OF_SERVICE | CapabilitySet::SYS_ADMIN) || !is_whole_root {
            strowger_tests::prerequisite::missing("root, to load eBPF programs");
            return None;
        }
        unshare(CloneFlags::CLONE_NEWNET).expect("permitted for root");
        run("ip link set lo up");
        let config = EngineConfig { in_kernel: Some(local(2)), ..EngineConfig::default() };
        let effective = OF_SERVICE;
        set_capabilities(None, CapabilitySets { effective, ..all }).expect("drops capabilities");
        let (engine, events) = Engine::start(config).expect("starts");
        set_capabilities(None, all).expect("restores capabilities");
        let mut a = Phone::join(&engine, 1, local(2), Codec::Pcmu);
        // Sequence number and timestamp wrap after a hundred packets.
        (a.sequence, a.timestamp) = (u16::MAX - 100, u32::MAX - 16_000);
        let b = Phone::join(&engine, 2, local(3), Codec::Pcmu);
        engine.bridge(a.leg, b.leg).expect("bridges");
        let last = None;
        Some(Self { engine, events, a, b, last })
    }

    /// A call that is offloaded in both directions.
    fn in_kernel() -> Option<Self> {
        let mut talk = Self::begin()?;
        talk.until_in_kernel();
        Some(talk)
    }

    fn until_in_kernel(&mut self) {
        let began = Instant::now();
        loop {
            assert!(began.elapsed() < PATIENCE, "the kernel relays nothing");
            let before = self.packets_in_kernel();
            self.exchange();
            if self.packets_in_kernel() == before + 2 {
                return;
            }
        }
    }

    /// Sends one packet each way, and checks that the stream to `b` has no gap.
    fn exchange(&mut self) {
        let byte = self.a.sequence as u8;
        self.a.talk(Codec::Pcmu, byte);
        let packet = self.follows(1);
        assert_eq!((packet.payload_type, packet.payload), (0, vec![byte; 160]));
        self.b.talk(Codec::Pcmu, !byte);
        let packet = self.a.listen();
        assert_eq!((packet.source, packet.payload), (self.a.to, vec![!byte; 160]));
    }

    /// The next packet at `b`, which must be `step_count` sequence numbers after the last.
    fn follows(&mut self, places: u16) -> Rtp {
        let packet = self.b.listen();
        assert_eq!(packet.source, self.b.to);
        if let Some(last) = self.last.replace(packet.clone()) {
            let sequence = last.sequence.wrapping_add(places);
            assert_eq!((packet.ssrc, packet.sequence), (last.ssrc, sequence));
            let step = packet.timestamp.wrapping_sub(last.timestamp);
            assert!(packet.marker || step == 160 * u32::from(places), "{step}");
        }
        packet
    }

    /// Packets relayed by the kernel, once the worker has executed all commands and published its totals.
    fn packets_in_kernel(&self) -> u64 {
        for _ in 0..3 {
            self.engine.stats(self.a.leg).expect("open");
        }
        self.engine.totals().packets_in_kernel
    }

    /// Sends the next packet of `a` with a hand-computed UDP checksum, as if from another host.
    fn send_with_checksum(&mut self, byte: u8, change: fn(u16) -> u16) {
        self.a.sequence = self.a.sequence.wrapping_add(1);
        self.a.timestamp = self.a.timestamp.wrapping_add(160);
        let (from, to) = (self.a.socket.local_addr().expect("bound"), self.a.to);
        let words = [from.port(), to.port(), 180, 0, 0x8000, self.a.sequence];
        let mut bytes: Vec<u8> = words.into_iter().flat_map(u16::to_be_bytes).collect();
        bytes.extend(self.a.timestamp.to_be_bytes());
        bytes.extend(self.a.ssrc.to_be_bytes());
        bytes.extend([byte; 160]);
        let octets = |address: SocketAddr| match address.ip() {
            IpAddr::V4(ip) => ip.octets(),
            IpAddr::V6(_) => panic!("the call uses IPv4"),
        };
        let all = [&octets(from)[..], &octets(to), &[0, 17, 0, 180], &bytes].concat();
        let words = all.as_chunks().0.iter();
        let sum: u32 = words.map(|word| u32::from(u16::from_be_bytes(*word))).sum();
        let checksum = change(!((sum % 0xffff) as u16));
        bytes[6..8].copy_from_slice(&checksum.to_be_bytes());
        let raw = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::UDP)).expect("permitted for root");
        raw.bind(&from.into()).expect("binds");
        raw.send_to(&bytes, &to.into()).expect("sends");
    }
}

fn run(line: &str) -> String {
    let done = Command::new("sh").args(["-c", line]).output().expect("runs");
    assert!(done.status.success(), "{line}: {done:?}");
    String::from_utf8_lossy(&done.stdout).into_owned()
}

#[test]
fn stream_and_figures_are_the_same_as_with_the_worker() {
    let Some(mut talk) = Talk::in_kernel() else {
        return;
    };
    // Several times the kernel's lead.
    let before = talk.packets_in_kernel();
    let received = talk.engine.stats(talk.a.leg).expect("open").packets_received;
    for _ in 0..200 {
        talk.exchange();
        talk.packets_in_kernel();
    }
    assert!(talk.packets_in_kernel() > before + 300);
    for leg in [talk.a.leg, talk.b.leg] {
        let stats = talk.engine.stats(leg).expect("open");
        let all = received + 200;
        assert_eq!((stats.packets_received, stats.packets_sent), (all, all));
        assert_eq!((stats.bytes_sent, stats.packets_lost), (all * 160, 0));
        // The packets come much faster than every 20 ms.
        assert!(stats.jitter_us > 0);
    }
}

#[test]
fn burst_beyond_the_lead_arrives_whole_and_in_order() {
    let Some(mut talk) = Talk::in_kernel() else {
        return;
    };
    for _ in 0..80 {
        talk.a.talk(Codec::Pcmu, 1);
    }
    for _ in 0..80 {
        talk.follows(1);
    }
    talk.until_in_kernel();
}

#[test]
fn loss_stays_visible_and_is_counted() {
    let Some(mut talk) = Talk::in_kernel() else {
        return;
    };
    talk.a.sequence = talk.a.sequence.wrapping_add(2);
    talk.a.timestamp = talk.a.timestamp.wrapping_add(320);
    talk.a.talk(Codec::Pcmu, 1);
    talk.follows(3);
    talk.until_in_kernel();
    assert_eq!(talk.engine.stats(talk.a.leg).expect("open").packets_lost, 2);
}

#[test]
fn key_is_reported_and_passed_on() {
    let Some(mut talk) = Talk::in_kernel() else {
        return;
    };
    talk.a.sequence = talk.a.sequence.wrapping_add(1);
    talk.a.timestamp = talk.a.timestamp.wrapping_add(160);
    talk.a.raw(101, &[5, 0x8a, 0, 160]);
    assert_eq!(talk.follows(1).payload_type, 101);
    let digit = event(&talk.events, |event| match event {
        Event::Digit { digit, .. } => Some(digit.as_char()),
        _ => None,
    });
    assert_eq!(digit, '5');
    talk.until_in_kernel();
}

#[test]
fn stranger_with_the_next_packet_is_not_relayed() {
    let Some(mut talk) = Talk::in_kernel() else {
        return;
    };
    for host in [local(1), local(9)] {
        let mut stranger = Phone::from_host(host, talk.a.leg, talk.a.to);
        (stranger.sequence, stranger.timestamp) = (talk.a.sequence, talk.a.timestamp);
        stranger.talk(Codec::Pcmu, !(talk.a.sequence as u8));
        talk.until_in_kernel();
    }
    let stats = talk.engine.stats(talk.a.leg).expect("open");
    assert_eq!(stats.foreign_dropped, 2);
}

#[test]
fn phone_that_gets_another_port_hears_there_at_once() {
    let Some(mut talk) = Talk::in_kernel() else {
        return;
    };
    let new = Phone::at(talk.a.leg, talk.a.to).socket;
    let old = std::mem::replace(&mut talk.a.socket, new);
    let received = talk.engine.stats(talk.a.leg).expect("open").packets_received;
    for _ in 0..limits::MOVED_PORT_PACKETS {
        talk.a.talk(Codec::Pcmu, 1);
    }
    talk.a.wait_until_received(&talk.engine, received + 1);
    talk.b.talk(Codec::Pcmu, 2);
    assert_eq!(talk.a.listen().payload, [2; 160]);
    old.set_nonblocking(true).expect("sets non-blocking mode");
    assert!(old.recv(&mut [0; 200]).is_err(), "the old port gets nothing");
    talk.last = Some(talk.b.listen());
    talk.until_in_kernel();
}

#[test]
fn commands_hold_for_the_next_packet() {
    type Order = fn(&Talk);
    let hold: Order = |talk| {
        let held = LegMedia { send: false, ..talk.b.media(Codec::Pcmu) };
        talk.engine.configure(talk.b.leg, held).expect("open");
    };
    let part: Order = |talk| talk.engine.unbridge(talk.b.leg).expect("open");
    let close: Order = |talk| talk.engine.close(talk.b.leg).expect("open");
    for order in [hold, part, close] {
        let Some(mut talk) = Talk::in_kernel() else {
            return;
        };
        order(&talk);
        let before = talk.packets_in_kernel();
        let received = talk.engine.stats(talk.a.leg).expect("open").packets_received;
        for count in 1..=20 {
            talk.a.talk(Codec::Pcmu, 1);
            talk.a.wait_until_received(&talk.engine, received + count);
        }
        assert_eq!(talk.b.listen_for(Duration::from_millis(1)), None);
        assert_eq!(talk.packets_in_kernel(), before);
    }
}

#[test]
fn announcement_goes_on_in_the_same_stream() {
    let Some(mut talk) = Talk::in_kernel() else {
        return;
    };
    let (leg, token) = (talk.b.leg, PlayToken::default());
    let playing = talk.engine.play_tone(leg, Tone::Sine(500), Some(60), token);
    playing.expect("plays");
    for _ in 0..3 {
        talk.follows(1);
    }
    event(&talk.events, |event| matches!(event, Event::PlayEnded { .. }).then_some(()));
    talk.until_in_kernel();
}

#[test]
fn sound_that_the_worker_needs_or_changes_stays_with_it() {
    type Order = fn(&Talk);
    let listen_in: Order = |talk| {
        let third = Phone::join(&talk.engine, 3, local(4), Codec::Pcmu);
        let both = [talk.a.leg, talk.b.leg];
        talk.engine.mix(third.leg, &both).expect("open");
    };
    let hear_tones: Order = |talk| {
        for phone in [&talk.a, &talk.b] {
            let media = LegMedia { keys: DtmfTransport::Tones, ..phone.media(Codec::Pcmu) };
            talk.engine.configure(phone.leg, media).expect("open");
        }
    };
    let other_law: Order = |talk| {
        let media = talk.b.media(Codec::Pcma);
        talk.engine.configure(talk.b.leg, media).expect("open");
    };
    for (order, codec) in [(listen_in, Codec::Pcmu), (hear_tones, Codec::Pcmu), (other_law, Codec::Pcma)] {
        let Some(mut talk) = Talk::in_kernel() else {
            return;
        };
        order(&talk);
        let before = talk.packets_in_kernel();
        for _ in 0..30 {
            talk.a.talk(Codec::Pcmu, 1);
            talk.b.talk(codec, 2);
            talk.follows(1);
            talk.a.listen();
        }
        assert_eq!(talk.packets_in_kernel(), before);
    }
}

#[test]
fn checksums_stay_right_absent_or_wrong() {
    let Some(mut talk) = Talk::in_kernel() else {
        return;
    };
    let [right, absent, wrong]: [fn(u16) -> u16; 3] = [|sum| sum, |_| 0, |sum| if sum == 7 { 8 } else { 7 }];
    // On a busy machine the entry may close between two packets, so that the worker relays some; then retry.
    let began = Instant::now();
    loop {
        assert!(began.elapsed() < PATIENCE, "the kernel never relayed all four packets");
        let before = talk.packets_in_kernel();
        for (byte, change) in [(1, right), (2, absent), (3, wrong), (4, right)] {
            talk.send_with_checksum(byte, change);
        }
        let heard = [1, 1, 2].map(|places| talk.follows(places).payload[0]);
        assert_eq!(heard, [1, 2, 4]);
        if talk.packets_in_kernel() == before + 4 {
            return;
        }
        talk.until_in_kernel();
    }
}

#[test]
fn new_rule_of_the_firewall_holds_after_the_check() {
    let Some(mut talk) = Talk::in_kernel() else {
        return;
    };
    // Drop one direction on input and the other on output.
    let rules = [("input", "dport"), ("output", "sport")].map(|(hook, port)| {
        let ours = talk.a.to.port();
        format!("chain {hook} {{ type filter hook {hook} priority 0; udp {port} {ours} drop; }};")
    });
    run(&format!("nft 'table ip wall {{ {} }}'", rules.concat()));
    let (began, mut heard_at) = (Instant::now(), Instant::now());
    while heard_at.elapsed() < Duration::from_secs(1) {
        assert!(began.elapsed() < limits::LANE_CHECK + PATIENCE);
        talk.a.talk(Codec::Pcmu, 1);
        talk.b.talk(Codec::Pcmu, 2);
        std::thread::sleep(Duration::from_millis(20));
        for phone in [&talk.a, &talk.b] {
            let packet = phone.listen_for(Duration::from_micros(1));
            heard_at = packet.map_or(heard_at, |packet| packet.at);
        }
    }
}

#[test]
fn filter_is_there_only_from_the_first_talk_to_the_stop() {
    let Some(mut talk) = Talk::begin() else {
        return;
    };
    let filters = || run("tc filter show dev lo ingress").matches("strowgerd").count();
    assert_eq!(filters(), 0);
    talk.until_in_kernel();
    assert_eq!(filters(), 1);
    talk.engine.stop();
    assert_eq!(filters(), 0);
}
