//! Sends and receives RTP for all endpoints, on one thread and one socket. Every millisecond, the thread sends a packet
//! for one twentieth of the endpoints and drains the socket.
//!
//! The first bytes of each G.711 payload carry the sender's index and a packet counter, so no address lookup is needed
//! and only audio relayed by the PBX is counted. SRTP is not decrypted: its streams are identified by source address,
//! and losses are detected by sequence number.

use std::collections::BTreeMap;
use std::net::{SocketAddr, UdpSocket};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::sys::socket::{setsockopt, sockopt};

use crate::{g711, tone};

const TICK: Duration = Duration::from_millis(1);
/// Ticks between an endpoint's packets.
const TICKS_PER_PACKET: usize = 20;
const SAMPLES_PER_PACKET: u32 = 160;
const RTP_HEADER_BYTES: usize = 12;
/// The first two bytes of our payloads. The endpoint index and the packet counter follow, two bytes each.
const MAGIC: u16 = 0xfe7d;
/// The socket's receive buffer size, large enough for the packets that arrive while the thread is descheduled.
const BUFFER_BYTES: usize = 64 << 20;
/// Beyond this lag the thread skips ahead, since catching up would send a flood.
const LAG_MAX: Duration = Duration::from_millis(500);

const SRTP_TAG_BYTES: usize = 10;

/// Encrypts the packet of the given length in place, and appends its authentication tag.
pub type Encrypt = Box<dyn FnMut(&mut [u8], usize) + Send>;

/// RTP receive statistics for one interval.
#[derive(Clone, Debug, Default)]
pub struct RtpStats {
    /// The longest packet interval of each endpoint that had audio; ideally 20.
    pub gaps_ms: Vec<f64>,
    /// Packets received.
    pub packets: u64,
    /// Packets lost, by sequence number.
    pub lost: u64,
    /// The generator's own worst scheduling lag, which may account for part of a gap.
    pub lag: Duration,
}

pub(super) enum MediaCommand {
    /// Starts an endpoint that sends to this address.
    Add(SocketAddr),
    /// Stops the endpoint that sends to this address.
    Remove(SocketAddr),
    Report(Sender<RtpStats>),
    Stop,
}

struct Endpoint {
    encrypt: Option<Encrypt>,
    to: SocketAddr,
    is_sending: bool,
    sent: u32,
    /// The counter of its last received packet, and the arrival time in ms since the start.
    last: Option<(u16, u64)>,
    /// The longest gap since the last report; `None` without packets.
    gap_ms: Option<u64>,
}

struct MediaLoop {
    cipher: Option<fn() -> Encrypt>,
    by_address: BTreeMap<SocketAddr, usize>,
    /// A fallback index by port alone, for servers that send from a different IP address than the one in their SDP.
    by_port: BTreeMap<u16, usize>,
    socket: UdpSocket,
    packet: Vec<u8>,
    endpoints: Vec<Endpoint>,
    stats: RtpStats,
}

/// Starts the thread, with its socket at this address.
pub(super) fn start(address: SocketAddr, cipher: Option<fn() -> Encrypt>) -> (Sender<MediaCommand>, JoinHandle<()>) {
    let socket = UdpSocket::bind(address).expect("the port is free");
    socket.set_nonblocking(true).expect("non-blocking socket");
    // Only root may exceed the system's buffer limit.
    setsockopt(&socket, sockopt::RcvBufForce, &BUFFER_BYTES)
        .or_else(|_| setsockopt(&socket, sockopt::RcvBuf, &BUFFER_BYTES))
        .expect("SO_RCVBUF succeeds");
    let mut packet = vec![0; RTP_HEADER_BYTES];
    packet[0] = 0x80;
    packet.extend((0..SAMPLES_PER_PACKET).map(|n| g711::encode(tone::sample(400, u64::from(n)))));
    packet[RTP_HEADER_BYTES..RTP_HEADER_BYTES + 2].copy_from_slice(&MAGIC.to_be_bytes());
    let media = MediaLoop {
        cipher,
        by_address: BTreeMap::new(),
        by_port: BTreeMap::new(),
        socket,
        packet,
        endpoints: Vec::new(),
        stats: RtpStats::default(),
    };
    let (sender, commands) = channel();
    (sender, std::thread::spawn(move || media.run(&commands)))
}

impl MediaLoop {
    fn run(mut self, commands: &Receiver<MediaCommand>) {
        let started = Instant::now();
        let mut due = started;
        for tick in (0..TICKS_PER_PACKET).cycle() {
            due += TICK;
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
            let lag = due.elapsed();
            self.stats.lag = self.stats.lag.max(lag);
            if lag > LAG_MAX {
                due += lag;
            }
            self.receive(started.elapsed().as_millis() as u64);
            for index in (tick..self.endpoints.len()).step_by(TICKS_PER_PACKET) {
                self.send(index);
            }
            for command in commands.try_iter() {
                match command {
                    MediaCommand::Add(to) => {
                        self.by_address.insert(to, self.endpoints.len());
                        self.by_port.insert(to.port(), self.endpoints.len());
                        self.endpoints.push(Endpoint {
                            encrypt: self.cipher.map(|cipher| cipher()),
                            to,
                            is_sending: true,
                            sent: 0,
                            last: None,
                            gap_ms: None,
                        });
                    }
                    MediaCommand::Remove(to) => {
                        for endpoint in self.endpoints.iter_mut().filter(|endpoint| endpoint.to == to) {
                            endpoint.is_sending = false;
                        }
                    }
                    MediaCommand::Report(reply) => drop(reply.send(self.report())),
                    MediaCommand::Stop => return,
                }
            }
        }
    }

    fn send(&mut self, index: usize) {
        let (endpoint, packet) = (&mut self.endpoints[index], self.packet.as_mut_slice());
        if !endpoint.is_sending {
            return;
        }
        endpoint.sent += 1;
        // Byte by byte, since slice copies are many times slower in a debug build.
        let timestamp = endpoint.sent.wrapping_mul(SAMPLES_PER_PACKET);
        [_, _, packet[2], packet[3]] = endpoint.sent.to_be_bytes();
        [packet[4], packet[5], packet[6], packet[7]] = timestamp.to_be_bytes();
        [packet[10], packet[11]] = (index as u16 + 1).to_be_bytes();
        [packet[RTP_HEADER_BYTES + 2], packet[RTP_HEADER_BYTES + 3]] = (index as u16).to_be_bytes();
        [packet[RTP_HEADER_BYTES + 4], packet[RTP_HEADER_BYTES + 5]] = [packet[2], packet[3]];
        // A failed send counts as packet loss.
        let _ = if let Some(encrypt) = &mut endpoint.encrypt {
            let mut encrypted = [0; 256];
            encrypted[..packet.len()].copy_from_slice(packet);
            encrypt(&mut encrypted, packet.len());
            self.socket.send_to(&encrypted[..packet.len() + SRTP_TAG_BYTES], endpoint.to)
        } else {
            self.socket.send_to(packet, endpoint.to)
        };
    }

    fn receive(&mut self, now_ms: u64) {
        let mut bytes = [0; 256];
        let endpoints = self.endpoints.as_mut_slice();
        while let Ok((length, from)) = self.socket.recv_from(&mut bytes) {
            let word = |at: usize| u16::from_be_bytes([bytes[RTP_HEADER_BYTES + at], bytes[RTP_HEADER_BYTES + at + 1]]);
            let plain_len = RTP_HEADER_BYTES + SAMPLES_PER_PACKET as usize;
            let (index, sequence) = match self.cipher {
                None if length == plain_len && word(0) == MAGIC => (Some(word(2) as usize), word(4)),
                Some(_) if length == plain_len + SRTP_TAG_BYTES => (
                    self.by_address.get(&from).or_else(|| self.by_port.get(&from.port())).copied(),
                    u16::from_be_bytes([bytes[2], bytes[3]]),
                ),
                _ => continue,
            };
            let Some(endpoint) = index.and_then(|index| endpoints.get_mut(index)) else {
                continue;
            };
            self.stats.packets += 1;
            if let Some((last, at_ms)) = endpoint.last {
                let missing = sequence.wrapping_sub(last).wrapping_sub(1);
                if missing > u16::MAX / 2 {
                    // Duplicated or reordered.
                    continue;
                }
                self.stats.lost += u64::from(missing);
                let gap = now_ms - at_ms;
                if !matches!(endpoint.gap_ms, Some(longest) if longest >= gap) {
                    endpoint.gap_ms = Some(gap);
                }
            }
            endpoint.last = Some((sequence, now_ms));
        }
    }

    fn report(&mut self) -> RtpStats {
        let gaps = self.endpoints.iter_mut().filter_map(|endpoint| endpoint.gap_ms.take());
        RtpStats { gaps_ms: gaps.map(|gap| gap as f64).collect(), ..std::mem::take(&mut self.stats) }
    }
}
