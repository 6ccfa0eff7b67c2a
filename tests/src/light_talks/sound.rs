//! RTP for all endpoints, on one thread and one socket. Every millisecond the thread sends for a twentieth of the
//! endpoints and drains the socket.
//!
//! The first bytes of each G.711 payload carry the sender's index and a packet counter, so no address lookup is needed
//! and only audio relayed by the PBX counts. SRTP is not decrypted: its streams are identified by source address, and
//! losses by sequence number.

use std::collections::BTreeMap;
use std::net::{SocketAddr, UdpSocket};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::sys::socket::{setsockopt, sockopt};

use crate::{g711, tone};

const TICK: Duration = Duration::from_millis(1);
/// Ticks between an endpoint's packets.
const TICKS: usize = 20;
const SAMPLES: u32 = 160;
const HEADER: usize = 12;
/// The first two bytes of our payloads. The endpoint index and the packet counter follow, two bytes each.
const OURS: u16 = 0xfe7d;
/// Holds the packets that arrive while the thread is descheduled.
const BUFFER_BYTES: usize = 64 << 20;
/// Beyond this lag the thread skips ahead, since catching up would send a flood.
const LATE_MAX: Duration = Duration::from_millis(500);

const SRTP_TAG: usize = 10;

/// Encrypts the packet of the given length in place, and appends its authentication tag.
pub type Encrypt = Box<dyn FnMut(&mut [u8], usize) + Send>;

/// RTP receive statistics for one interval.
#[derive(Clone, Debug, Default)]
pub struct Heard {
    /// The longest packet interval of each endpoint that had audio; ideally 20.
    pub pauses_ms: Vec<f64>,
    /// Packets received.
    pub packets: u64,
    /// Packets lost, by sequence number.
    pub lost: u64,
    /// The generator's own worst scheduling lag, which may account for part of a gap.
    pub late: Duration,
}

pub(super) enum Order {
    /// Starts an endpoint that sends to this address.
    Add(SocketAddr),
    /// Stops the endpoint that sends to this address.
    Remove(SocketAddr),
    Report(Sender<Heard>),
    Stop,
}

struct End {
    encrypt: Option<Encrypt>,
    to: SocketAddr,
    is_sending: bool,
    sent: u32,
    /// The counter of its last received packet, and the arrival time in ms since the start.
    last: Option<(u16, u64)>,
    /// The longest gap since the last report; `None` without packets.
    pause_ms: Option<u64>,
}

struct Sound {
    cipher: Option<fn() -> Encrypt>,
    by_address: BTreeMap<SocketAddr, usize>,
    /// For a server that sends from a different IP address than the one in its SDP.
    by_port: BTreeMap<u16, usize>,
    socket: UdpSocket,
    packet: Vec<u8>,
    ends: Vec<End>,
    heard: Heard,
}

/// Starts the thread, with its socket at this address.
pub(super) fn start(address: SocketAddr, cipher: Option<fn() -> Encrypt>) -> (Sender<Order>, JoinHandle<()>) {
    let socket = UdpSocket::bind(address).expect("the port is free");
    socket.set_nonblocking(true).expect("non-blocking socket");
    // Only root may exceed the system's buffer limit.
    setsockopt(&socket, sockopt::RcvBufForce, &BUFFER_BYTES)
        .or_else(|_| setsockopt(&socket, sockopt::RcvBuf, &BUFFER_BYTES))
        .expect("SO_RCVBUF succeeds");
    let mut packet = vec![0; HEADER];
    packet[0] = 0x80;
    packet.extend((0..SAMPLES).map(|n| g711::encode(tone::sample(400, u64::from(n)))));
    packet[HEADER..HEADER + 2].copy_from_slice(&OURS.to_be_bytes());
    let sound = Sound {
        cipher,
        by_address: BTreeMap::new(),
        by_port: BTreeMap::new(),
        socket,
        packet,
        ends: Vec::new(),
        heard: Heard::default(),
    };
    let (sender, orders) = channel();
    (sender, std::thread::spawn(move || sound.run(&orders)))
}

impl Sound {
    fn run(mut self, orders: &Receiver<Order>) {
        let began = Instant::now();
        let mut due = began;
        for tick in (0..TICKS).cycle() {
            due += TICK;
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
            let late = due.elapsed();
            self.heard.late = self.heard.late.max(late);
            if late > LATE_MAX {
                due += late;
            }
            self.receive(began.elapsed().as_millis() as u64);
            for index in (tick..self.ends.len()).step_by(TICKS) {
                self.send(index);
            }
            for order in orders.try_iter() {
                match order {
                    Order::Add(to) => {
                        self.by_address.insert(to, self.ends.len());
                        self.by_port.insert(to.port(), self.ends.len());
                        self.ends.push(End {
                            encrypt: self.cipher.map(|cipher| cipher()),
                            to,
                            is_sending: true,
                            sent: 0,
                            last: None,
                            pause_ms: None,
                        });
                    }
                    Order::Remove(to) => {
                        for end in self.ends.iter_mut().filter(|end| end.to == to) {
                            end.is_sending = false;
                        }
                    }
                    Order::Report(to) => drop(to.send(self.report())),
                    Order::Stop => return,
                }
            }
        }
    }

    fn send(&mut self, index: usize) {
        let (end, packet) = (&mut self.ends[index], self.packet.as_mut_slice());
        if !end.is_sending {
            return;
        }
        end.sent += 1;
        // Byte by byte, since slice copies are many times slower in a debug build.
        let time = end.sent.wrapping_mul(SAMPLES);
        [_, _, packet[2], packet[3]] = end.sent.to_be_bytes();
        [packet[4], packet[5], packet[6], packet[7]] = time.to_be_bytes();
        [packet[10], packet[11]] = (index as u16 + 1).to_be_bytes();
        [packet[HEADER + 2], packet[HEADER + 3]] = (index as u16).to_be_bytes();
        [packet[HEADER + 4], packet[HEADER + 5]] = [packet[2], packet[3]];
        // A failed send counts as packet loss.
        let _ = if let Some(encrypt) = &mut end.encrypt {
            let mut encrypted = [0; 256];
            encrypted[..packet.len()].copy_from_slice(packet);
            encrypt(&mut encrypted, packet.len());
            self.socket.send_to(&encrypted[..packet.len() + SRTP_TAG], end.to)
        } else {
            self.socket.send_to(packet, end.to)
        };
    }

    fn receive(&mut self, now_ms: u64) {
        let mut bytes = [0; 256];
        let ends = self.ends.as_mut_slice();
        while let Ok((length, from)) = self.socket.recv_from(&mut bytes) {
            let word = |at: usize| u16::from_be_bytes([bytes[HEADER + at], bytes[HEADER + at + 1]]);
            let plain = HEADER + SAMPLES as usize;
            let (index, number) = match self.cipher {
                None if length == plain && word(0) == OURS => (Some(word(2) as usize), word(4)),
                Some(_) if length == plain + SRTP_TAG => (
                    self.by_address.get(&from).or_else(|| self.by_port.get(&from.port())).copied(),
                    u16::from_be_bytes([bytes[2], bytes[3]]),
                ),
                _ => continue,
            };
            let Some(end) = index.and_then(|index| ends.get_mut(index)) else {
                continue;
            };
            self.heard.packets += 1;
            if let Some((last, at_ms)) = end.last {
                let missing = number.wrapping_sub(last).wrapping_sub(1);
                if missing > u16::MAX / 2 {
                    // Duplicated or reordered.
                    continue;
                }
                self.heard.lost += u64::from(missing);
                let pause = now_ms - at_ms;
                if !matches!(end.pause_ms, Some(longest) if longest >= pause) {
                    end.pause_ms = Some(pause);
                }
            }
            end.last = Some((number, now_ms));
        }
    }

    fn report(&mut self) -> Heard {
        let pauses = self.ends.iter_mut().filter_map(|end| end.pause_ms.take());
        Heard { pauses_ms: pauses.map(|pause| pause as f64).collect(), ..std::mem::take(&mut self.heard) }
    }
}
