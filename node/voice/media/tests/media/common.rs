//! A simple RTP phone on a UDP socket, and engine setup helpers.

use std::f64::consts::TAU;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use strowger_media::{Codec, Engine, EngineConfig, Event, EventReceiver, Law, LegKey, LegMedia, Tone};

/// Timeout for expected events, generous for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// The tones of legs 1, 2 and 3, in Hz. A 20 ms frame holds whole periods of each, so they are separable within a
/// frame.
pub const TONES: [u16; 3] = [500, 900, 1_300];

pub fn loopback(last: u8) -> IpAddr {
    IpAddr::V4(Ipv4Addr::new(127, 0, 0, last))
}

/// An engine with its own port range, so that tests can run in parallel.
pub fn engine(ports: std::ops::RangeInclusive<u16>, workers: usize) -> (Engine, EventReceiver) {
    Engine::start(EngineConfig { workers, ports, ..EngineConfig::default() }).expect("starts")
}

/// A received RTP packet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RtpPacket {
    pub marker: bool,
    pub payload_type: u8,
    pub sequence: u16,
    pub timestamp: u32,
    pub ssrc: u32,
    pub payload: Vec<u8>,
    pub source: SocketAddr,
    pub at: Instant,
}

/// A phone with a socket, connected to a leg.
pub struct Phone {
    pub socket: UdpSocket,
    pub leg: LegKey,
    pub to: SocketAddr,
    pub sequence: u16,
    pub timestamp: u32,
    pub ssrc: u32,
}

impl Phone {
    /// Opens a leg for a new phone and configures it with the phone's address.
    pub fn join(engine: &Engine, key: u128, ip: IpAddr, codec: Codec) -> Self {
        let phone = Self::open(engine, key, ip);
        engine.configure(phone.leg, phone.media(codec)).expect("configures");
        phone
    }

    /// Opens a leg for a new phone without configuring it.
    pub fn open(engine: &Engine, key: u128, ip: IpAddr) -> Self {
        let leg = LegKey(key);
        let ports = engine.open(leg, ip).expect("opens");
        assert_eq!((ports.rtp_port % 2, ports.rtcp_port), (0, ports.rtp_port + 1));
        Self::for_leg(leg, SocketAddr::new(ip, ports.rtp_port))
    }

    /// Another socket that sends to the same leg.
    pub fn for_leg(leg: LegKey, to: SocketAddr) -> Self {
        Self::from_host(loopback(1), leg, to)
    }

    /// Like `for_leg`, from another host.
    pub fn from_host(host: IpAddr, leg: LegKey, to: SocketAddr) -> Self {
        let socket = UdpSocket::bind((host, 0)).expect("binds");
        socket.set_read_timeout(Some(TIMEOUT)).expect("sets the read timeout");
        Self { socket, leg, to, sequence: 65_530, timestamp: 90_000, ssrc: 0xabcd }
    }

    pub fn media(&self, codec: Codec) -> LegMedia {
        LegMedia::new(self.socket.local_addr().expect("bound"), codec)
    }

    /// Sends 20 ms of audio with a constant byte.
    pub fn send_frame(&mut self, codec: Codec, byte: u8) {
        self.sequence = self.sequence.wrapping_add(1);
        self.timestamp = self.timestamp.wrapping_add(160);
        self.send_rtp(codec.payload_type(), &[byte; 160]);
    }

    /// Sends a packet with the current sequence number and timestamp.
    pub fn send_rtp(&self, payload_type: u8, payload: &[u8]) {
        let mut bytes = vec![0x80, payload_type];
        bytes.extend(self.sequence.to_be_bytes());
        bytes.extend(self.timestamp.to_be_bytes());
        bytes.extend(self.ssrc.to_be_bytes());
        bytes.extend(payload);
        self.send_raw(&bytes);
    }

    pub fn send_raw(&self, bytes: &[u8]) {
        self.socket.send_to(bytes, self.to).expect("sends");
    }

    /// The next packet.
    pub fn recv(&self) -> RtpPacket {
        self.recv_timeout(TIMEOUT).expect("a packet in time")
    }

    /// The next packet, if it arrives within `timeout`.
    pub fn recv_timeout(&self, timeout: Duration) -> Option<RtpPacket> {
        self.socket.set_read_timeout(Some(timeout)).expect("sets the read timeout");
        let mut bytes = [0; 2_000];
        let (length, source) = self.socket.recv_from(&mut bytes).ok()?;
        assert!(length >= 12 && bytes[0] == 0x80, "plain RTP");
        Some(RtpPacket {
            marker: bytes[1] & 0x80 != 0,
            payload_type: bytes[1] & 0x7f,
            sequence: u16::from_be_bytes([bytes[2], bytes[3]]),
            timestamp: u32::from_be_bytes([bytes[4], bytes[5], bytes[6], bytes[7]]),
            ssrc: u32::from_be_bytes([bytes[8], bytes[9], bytes[10], bytes[11]]),
            payload: bytes[12..length].to_vec(),
            source,
            at: Instant::now(),
        })
    }

    /// Waits until the engine has received this many packets on the leg. A socket is read in order, so everything sent
    /// earlier has been handled too.
    pub fn wait_until_received(&self, engine: &Engine, packets: u64) {
        let deadline = Instant::now() + TIMEOUT;
        while engine.stats(self.leg).expect("open").packets_received < packets {
            assert!(Instant::now() < deadline, "packets not received");
            std::thread::yield_now();
        }
    }
}

/// The next event for which `expected` returns a value; other events are skipped.
pub fn wait_for_event<T>(events: &EventReceiver, expected: impl Fn(&Event) -> Option<T>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let remaining = deadline.saturating_duration_since(Instant::now());
        let event = events.recv_timeout(remaining).expect("an event in time").expect("running");
        if let Some(found) = expected(&event) {
            return found;
        }
    }
}

/// Sends each phone's tone for `frames` frames of 20 ms.
pub fn send_tones(phones: &mut [Phone], frames: u32) {
    let clip = |phone: &Phone| Tone::Sine(TONES[phone.leg.0 as usize - 1]).clip();
    let clips: Vec<_> = phones.iter().map(clip).collect();
    let start = Instant::now();
    for frame in 0..frames {
        let due = Duration::from_millis(20) * frame;
        std::thread::sleep(due.saturating_sub(start.elapsed()));
        for (phone, clip) in phones.iter_mut().zip(&clips) {
            phone.sequence = phone.sequence.wrapping_add(1);
            phone.timestamp = phone.timestamp.wrapping_add(160);
            phone.send_rtp(0, &clip.encoded(Law::Mu)[..160]);
        }
    }
}

/// The fraction of a signal's power at one frequency. Frames are measured separately, so a sample slip between them has
/// no effect.
pub fn power_ratio(pcm: &[i16], hz: u16) -> f64 {
    let (mut tone_power, mut total) = (0.0, 0.0);
    for frame in pcm.as_chunks::<160>().0 {
        let (mut re, mut im) = (0.0, 0.0);
        for (n, sample) in (0u16..).zip(frame) {
            let phase = TAU * f64::from(hz) * f64::from(n) / 8_000.0;
            re += f64::from(*sample) * phase.cos();
            im += f64::from(*sample) * phase.sin();
            total += f64::from(*sample).powi(2);
        }
        tone_power += (re * re + im * im) / 80.0;
    }
    tone_power / f64::max(total, 1.0)
}
