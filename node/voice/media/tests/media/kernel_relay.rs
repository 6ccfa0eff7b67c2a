//! Tests that the kernel relay is indistinguishable from the worker, and sends nothing that the worker would not.
//!
//! Each test runs in its own network namespace, and is skipped without the privileges to create one or load the
//! program.

use std::net::{IpAddr, SocketAddr};
use std::process::Command;
use std::time::{Duration, Instant};

use crate::common::{Phone, RtpPacket, TIMEOUT, loopback, wait_for_event};
use nix::sched::{CloneFlags, unshare};
use rustix::thread::{CapabilitySet, CapabilitySets, capabilities, set_capabilities};
use socket2::{Domain, Protocol, Socket, Type};
use strowger_media::{
    Codec, DtmfTransport, Engine, EngineConfig, Event, EventReceiver, LegMedia, PlayToken, Tone, limits,
};

/// The engine is started with only these capabilities, because the eBPF verifier is stricter with them than with full
/// root privileges.
const SERVICE_CAPABILITIES: CapabilitySet = CapabilitySet::NET_ADMIN.union(CapabilitySet::BPF);

struct Call {
    engine: Engine,
    events: EventReceiver,
    a: Phone,
    b: Phone,
    /// The last packet that `b` has received.
    last: Option<RtpPacket>,
}

impl Call {
    fn start() -> Option<Self> {
        let all = capabilities(None).expect("readable capabilities");
        let is_real_root =
            std::fs::read_to_string("/proc/self/uid_map").is_ok_and(|map| map.contains(&u32::MAX.to_string()));
        if !all.effective.contains(SERVICE_CAPABILITIES | CapabilitySet::SYS_ADMIN) || !is_real_root {
            strowger_tests::prerequisite::missing("root, to load eBPF programs");
            return None;
        }
        unshare(CloneFlags::CLONE_NEWNET).expect("permitted for root");
        run_shell("ip link set lo up");
        let config = EngineConfig { kernel_relay: Some(loopback(2)), ..EngineConfig::default() };
        let effective = SERVICE_CAPABILITIES;
        set_capabilities(None, CapabilitySets { effective, ..all }).expect("drops capabilities");
        let (engine, events) = Engine::start(config).expect("starts");
        set_capabilities(None, all).expect("restores capabilities");
        let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
        // Sequence number and timestamp wrap after a hundred packets.
        (a.sequence, a.timestamp) = (u16::MAX - 100, u32::MAX - 16_000);
        let b = Phone::join(&engine, 2, loopback(3), Codec::Pcmu);
        engine.bridge(a.leg, b.leg).expect("bridges");
        let last = None;
        Some(Self { engine, events, a, b, last })
    }

    /// A call that is offloaded in both directions.
    fn offloaded() -> Option<Self> {
        let mut call = Self::start()?;
        call.wait_until_offloaded();
        Some(call)
    }

    fn wait_until_offloaded(&mut self) {
        let started = Instant::now();
        loop {
            assert!(started.elapsed() < TIMEOUT, "the kernel relays nothing");
            let before = self.packets_in_kernel();
            self.exchange_packets();
            if self.packets_in_kernel() == before + 2 {
                return;
            }
        }
    }

    /// Sends one packet each way, and checks that the stream to `b` has no gap.
    fn exchange_packets(&mut self) {
        let byte = self.a.sequence as u8;
        self.a.send_frame(Codec::Pcmu, byte);
        let packet = self.expect_next(1);
        assert_eq!((packet.payload_type, packet.payload), (0, vec![byte; 160]));
        self.b.send_frame(Codec::Pcmu, !byte);
        let packet = self.a.recv();
        assert_eq!((packet.source, packet.payload), (self.a.to, vec![!byte; 160]));
    }

    /// The next packet at `b`, which must be `step_count` sequence numbers after the last.
    fn expect_next(&mut self, step_count: u16) -> RtpPacket {
        let packet = self.b.recv();
        assert_eq!(packet.source, self.b.to);
        if let Some(last) = self.last.replace(packet.clone()) {
            let sequence = last.sequence.wrapping_add(step_count);
            assert_eq!((packet.ssrc, packet.sequence), (last.ssrc, sequence));
            let step = packet.timestamp.wrapping_sub(last.timestamp);
            assert!(packet.marker || step == 160 * u32::from(step_count), "{step}");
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
        let header_words = [from.port(), to.port(), 180, 0, 0x8000, self.a.sequence];
        let mut bytes: Vec<u8> = header_words.into_iter().flat_map(u16::to_be_bytes).collect();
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

fn run_shell(line: &str) -> String {
    let output = Command::new("sh").args(["-c", line]).output().expect("runs");
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn stream_and_stats_match_user_space_relay() {
    let Some(mut call) = Call::offloaded() else {
        return;
    };
    // Send several times as many packets as the kernel may relay ahead of the worker.
    let before = call.packets_in_kernel();
    let received = call.engine.stats(call.a.leg).expect("open").packets_received;
    for _ in 0..200 {
        call.exchange_packets();
        call.packets_in_kernel();
    }
    assert!(call.packets_in_kernel() > before + 300);
    for leg in [call.a.leg, call.b.leg] {
        let stats = call.engine.stats(leg).expect("open");
        let total = received + 200;
        assert_eq!((stats.packets_received, stats.packets_sent), (total, total));
        assert_eq!((stats.bytes_sent, stats.packets_lost), (total * 160, 0));
        // The packets come much faster than every 20 ms.
        assert!(stats.jitter_us > 0);
    }
}

#[test]
fn burst_beyond_kernel_packet_limit_arrives_in_order() {
    let Some(mut call) = Call::offloaded() else {
        return;
    };
    for _ in 0..80 {
        call.a.send_frame(Codec::Pcmu, 1);
    }
    for _ in 0..80 {
        call.expect_next(1);
    }
    call.wait_until_offloaded();
}

#[test]
fn loss_stays_visible_and_is_counted() {
    let Some(mut call) = Call::offloaded() else {
        return;
    };
    call.a.sequence = call.a.sequence.wrapping_add(2);
    call.a.timestamp = call.a.timestamp.wrapping_add(320);
    call.a.send_frame(Codec::Pcmu, 1);
    call.expect_next(3);
    call.wait_until_offloaded();
    assert_eq!(call.engine.stats(call.a.leg).expect("open").packets_lost, 2);
}

#[test]
fn dtmf_is_reported_and_relayed() {
    let Some(mut call) = Call::offloaded() else {
        return;
    };
    call.a.sequence = call.a.sequence.wrapping_add(1);
    call.a.timestamp = call.a.timestamp.wrapping_add(160);
    call.a.send_rtp(101, &[5, 0x8a, 0, 160]);
    assert_eq!(call.expect_next(1).payload_type, 101);
    let digit = wait_for_event(&call.events, |event| match event {
        Event::Digit { digit, .. } => Some(digit.as_char()),
        _ => None,
    });
    assert_eq!(digit, '5');
    call.wait_until_offloaded();
}

#[test]
fn in_sequence_packet_from_a_third_party_is_not_relayed() {
    let Some(mut call) = Call::offloaded() else {
        return;
    };
    for host in [loopback(1), loopback(9)] {
        let mut third_party = Phone::from_host(host, call.a.leg, call.a.to);
        (third_party.sequence, third_party.timestamp) = (call.a.sequence, call.a.timestamp);
        third_party.send_frame(Codec::Pcmu, !(call.a.sequence as u8));
        call.wait_until_offloaded();
    }
    let stats = call.engine.stats(call.a.leg).expect("open");
    assert_eq!(stats.foreign_dropped, 2);
}

#[test]
fn nat_rebinding_redirects_audio_immediately() {
    let Some(mut call) = Call::offloaded() else {
        return;
    };
    let new = Phone::for_leg(call.a.leg, call.a.to).socket;
    let old = std::mem::replace(&mut call.a.socket, new);
    let received = call.engine.stats(call.a.leg).expect("open").packets_received;
    for _ in 0..limits::NAT_REBIND_PACKETS {
        call.a.send_frame(Codec::Pcmu, 1);
    }
    call.a.wait_until_received(&call.engine, received + 1);
    call.b.send_frame(Codec::Pcmu, 2);
    assert_eq!(call.a.recv().payload, [2; 160]);
    old.set_nonblocking(true).expect("sets non-blocking mode");
    assert!(old.recv(&mut [0; 200]).is_err(), "the old port gets nothing");
    call.last = Some(call.b.recv());
    call.wait_until_offloaded();
}

#[test]
fn commands_apply_to_the_next_packet() {
    type Action = fn(&Call);
    let hold: Action = |call| {
        let held = LegMedia { send: false, ..call.b.media(Codec::Pcmu) };
        call.engine.configure(call.b.leg, held).expect("open");
    };
    let unbridge: Action = |call| call.engine.unbridge(call.b.leg).expect("open");
    let close: Action = |call| call.engine.close(call.b.leg).expect("open");
    for action in [hold, unbridge, close] {
        let Some(mut call) = Call::offloaded() else {
            return;
        };
        action(&call);
        let before = call.packets_in_kernel();
        let received = call.engine.stats(call.a.leg).expect("open").packets_received;
        for count in 1..=20 {
            call.a.send_frame(Codec::Pcmu, 1);
            call.a.wait_until_received(&call.engine, received + count);
        }
        assert_eq!(call.b.recv_timeout(Duration::from_millis(1)), None);
        assert_eq!(call.packets_in_kernel(), before);
    }
}

#[test]
fn playback_continues_the_same_stream() {
    let Some(mut call) = Call::offloaded() else {
        return;
    };
    let (leg, token) = (call.b.leg, PlayToken::default());
    let playing = call.engine.play_tone(leg, Tone::Sine(500), Some(60), token);
    playing.expect("plays");
    for _ in 0..3 {
        call.expect_next(1);
    }
    wait_for_event(&call.events, |event| matches!(event, Event::PlayEnded { .. }).then_some(()));
    call.wait_until_offloaded();
}

#[test]
fn mixed_analysed_or_transcoded_audio_is_not_offloaded() {
    type Action = fn(&Call);
    let monitor: Action = |call| {
        let third = Phone::join(&call.engine, 3, loopback(4), Codec::Pcmu);
        let both = [call.a.leg, call.b.leg];
        call.engine.mix(third.leg, &both).expect("open");
    };
    let inband_dtmf: Action = |call| {
        for phone in [&call.a, &call.b] {
            let media = LegMedia { dtmf_transport: DtmfTransport::Tones, ..phone.media(Codec::Pcmu) };
            call.engine.configure(phone.leg, media).expect("open");
        }
    };
    let transcode: Action = |call| {
        let media = call.b.media(Codec::Pcma);
        call.engine.configure(call.b.leg, media).expect("open");
    };
    for (action, codec) in [(monitor, Codec::Pcmu), (inband_dtmf, Codec::Pcmu), (transcode, Codec::Pcma)] {
        let Some(mut call) = Call::offloaded() else {
            return;
        };
        action(&call);
        let before = call.packets_in_kernel();
        for _ in 0..30 {
            call.a.send_frame(Codec::Pcmu, 1);
            call.b.send_frame(codec, 2);
            call.expect_next(1);
            call.a.recv();
        }
        assert_eq!(call.packets_in_kernel(), before);
    }
}

#[test]
fn kernel_relay_preserves_udp_checksum_validity() {
    let Some(mut call) = Call::offloaded() else {
        return;
    };
    let [valid, absent, invalid]: [fn(u16) -> u16; 3] = [|sum| sum, |_| 0, |sum| if sum == 7 { 8 } else { 7 }];
    // On a busy machine the entry may close between two packets, so that the worker relays some; then retry.
    let started = Instant::now();
    loop {
        assert!(started.elapsed() < TIMEOUT, "the kernel never relayed all four packets");
        let before = call.packets_in_kernel();
        for (byte, change) in [(1, valid), (2, absent), (3, invalid), (4, valid)] {
            call.send_with_checksum(byte, change);
        }
        let received = [1, 1, 2].map(|step_count| call.expect_next(step_count).payload[0]);
        assert_eq!(received, [1, 2, 4]);
        if call.packets_in_kernel() == before + 4 {
            return;
        }
        call.wait_until_offloaded();
    }
}

#[test]
fn new_firewall_rule_applies_after_refresh() {
    let Some(mut call) = Call::offloaded() else {
        return;
    };
    // Drop one direction on input and the other on output.
    let rules = [("input", "dport"), ("output", "sport")].map(|(hook, port)| {
        let rtp_port = call.a.to.port();
        format!("chain {hook} {{ type filter hook {hook} priority 0; udp {port} {rtp_port} drop; }};")
    });
    run_shell(&format!("nft 'table ip wall {{ {} }}'", rules.concat()));
    let (started, mut last_received) = (Instant::now(), Instant::now());
    while last_received.elapsed() < Duration::from_secs(1) {
        assert!(started.elapsed() < limits::KERNEL_RELAY_REFRESH + TIMEOUT);
        call.a.send_frame(Codec::Pcmu, 1);
        call.b.send_frame(Codec::Pcmu, 2);
        std::thread::sleep(Duration::from_millis(20));
        for phone in [&call.a, &call.b] {
            let packet = phone.recv_timeout(Duration::from_micros(1));
            last_received = packet.map_or(last_received, |packet| packet.at);
        }
    }
}

#[test]
fn filter_is_attached_from_first_call_until_stop() {
    let Some(mut call) = Call::start() else {
        return;
    };
    let filters = || run_shell("tc filter show dev lo ingress").matches("strowgerd").count();
    assert_eq!(filters(), 0);
    call.wait_until_offloaded();
    assert_eq!(filters(), 1);
    call.engine.stop();
    assert_eq!(filters(), 0);
}
