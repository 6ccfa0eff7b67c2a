//! Simulated phones for the benchmarks. Each sends a packet every 20 ms; they share one socket and are spread evenly
//! over that period.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::sys::socket::{setsockopt, sockopt};
use strowger_media::Codec;

const PHONES: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 77, 1));
/// Receive buffer size of the shared socket, in bytes.
const BUFFER: usize = 8 << 20;
/// Slices of the 20 ms period.
const SLICES: usize = 20;
/// A longer inter-packet interval is an audio gap; a phone's jitter buffer absorbs shorter ones.
pub const GAP: Duration = Duration::from_millis(60);
/// Packets between DTMF digits: two seconds.
const KEY_EVERY: usize = 100;
/// Packets per digit: 160 ms, with the end packet sent three times (RFC 4733 §2.5.1.4).
const KEY_PACKETS: usize = 10;
/// The telephone-event payload type that `LegMedia::new` sets.
const KEY_TYPE: u8 = 101;

/// One phone's outbound RTP stream.
pub struct Line {
    pub to: SocketAddr,
    pub codec: Codec,
    /// Sent in a loop.
    pub sound: Arc<[Vec<u8>]>,
    /// Index of the first DTMF packet, if the phone sends DTMF.
    pub first_key: Option<usize>,
}

/// Packet loss and audio gaps measured at the phones.
pub struct Missed {
    /// Packets that the phones sent.
    pub sent: u64,
    /// Packets sent but never received.
    pub packets: u64,
    /// Inter-packet intervals longer than [`GAP`].
    pub gaps: u64,
    /// The longest inter-packet interval.
    pub longest: Duration,
}

#[derive(Default)]
struct Received {
    packets: u64,
    gaps: u64,
    longest: Duration,
    /// Latest arrival by source address; each phone receives from one port.
    last: HashMap<SocketAddr, Instant>,
}

impl Received {
    fn note(&mut self, from: SocketAddr, now: Instant) {
        self.packets += 1;
        if let Some(before) = self.last.insert(from, now) {
            let pause = now - before;
            self.gaps += u64::from(pause > GAP);
            self.longest = self.longest.max(pause);
        }
    }
}

pub struct Phones {
    socket: UdpSocket,
    listener: JoinHandle<Received>,
    over: Arc<AtomicBool>,
    sent: u64,
    /// Packets that each phone has sent.
    rounds: usize,
}

impl Phones {
    pub fn new() -> Self {
        let socket = UdpSocket::bind((PHONES, 0)).expect("binds");
        // The default buffer holds only 25 ms of traffic, so a stalled receiver thread would drop packets. Exceeding
        // the system limit requires root.
        if setsockopt(&socket, sockopt::RcvBufForce, &BUFFER).is_err() {
            setsockopt(&socket, sockopt::RcvBuf, &BUFFER).expect("sets the receive buffer");
        }
        let over = Arc::new(AtomicBool::new(false));
        let ear = socket.try_clone().expect("clones");
        Self { socket, listener: listen(ear, &over), over, sent: 0, rounds: 0 }
    }

    /// The address shared by all phones.
    pub fn address(&self) -> SocketAddr {
        self.socket.local_addr().expect("bound")
    }

    /// Sends RTP on all lines for the given duration.
    pub fn talk(&mut self, lines: &[Line], time: Duration) {
        let start = Instant::now();
        for slice in 0.. {
            let due = Duration::from_millis(slice);
            if let Some(wait) = due.checked_sub(start.elapsed()) {
                std::thread::sleep(wait);
            }
            if due >= time {
                break;
            }
            let turn = usize::try_from(slice).unwrap_or(0) % SLICES;
            self.rounds += usize::from(turn == 0);
            for line in lines.iter().skip(turn).step_by(SLICES) {
                let packet = packet(line, self.rounds);
                self.sent += u64::from(self.socket.send_to(&packet, line.to).is_ok());
            }
        }
    }

    /// Stops the receiver and returns the loss statistics.
    pub fn hang_up(self) -> Missed {
        std::thread::sleep(Duration::from_millis(100));
        self.over.store(true, Ordering::Release);
        let received = self.listener.join().expect("receiver thread");
        Missed {
            sent: self.sent,
            packets: self.sent.saturating_sub(received.packets),
            gaps: received.gaps,
            longest: received.longest,
        }
    }
}

fn packet(line: &Line, round: usize) -> Vec<u8> {
    let length = line.codec.clock_rate() / 50;
    let since_key = line
        .first_key
        .map(|first| (round + KEY_EVERY - first % KEY_EVERY) % KEY_EVERY)
        .filter(|since| *since < KEY_PACKETS);
    let payload_type = since_key.map_or(line.codec.payload_type(), |_| KEY_TYPE);
    // All packets of an event carry its start timestamp.
    let began = round.saturating_sub(since_key.unwrap_or(0));
    let mut packet = vec![0x80, payload_type];
    packet.extend((round as u16).to_be_bytes());
    packet.extend((began as u32).wrapping_mul(length).to_be_bytes());
    packet.extend([1, 2, 3, 4]);
    match since_key {
        Some(since) => packet.extend(key(since, length)),
        None => packet.extend(&line.sound[round % line.sound.len()]),
    }
    packet
}

/// The telephone-event payload of packet `index` of the digit 5.
fn key(since: usize, length: u32) -> [u8; 4] {
    let last = KEY_PACKETS - 3;
    let flags = if since < last { 10 } else { 0x80 | 10 };
    let lasts = (since.min(last) + 1) as u32 * length;
    let [high, low] = (lasts as u16).to_be_bytes();
    [5, flags, high, low]
}

fn listen(socket: UdpSocket, over: &Arc<AtomicBool>) -> JoinHandle<Received> {
    let over = Arc::clone(over);
    socket.set_read_timeout(Some(Duration::from_millis(50))).expect("sets the read timeout");
    std::thread::spawn(move || {
        let mut bytes = [0; 1_500];
        let mut received = Received::default();
        while !over.load(Ordering::Acquire) {
            if let Ok((_, from)) = socket.recv_from(&mut bytes) {
                received.note(from, Instant::now());
            }
        }
        received
    })
}

/// CPU time used so far by the threads of a process whose names start with `prefix`, from `schedstat`.
pub fn processor_time(process: &str, prefix: &str) -> Duration {
    let tasks = std::fs::read_dir(format!("/proc/{process}/task")).expect("Linux");
    let nanos = tasks.flatten().filter_map(|task| {
        let name = std::fs::read_to_string(task.path().join("comm")).ok()?;
        if !name.starts_with(prefix) {
            return None;
        }
        let text = std::fs::read_to_string(task.path().join("schedstat")).ok()?;
        text.split_whitespace().next()?.parse::<u64>().ok()
    });
    Duration::from_nanos(nanos.sum())
}

/// Reads a number from an environment variable.
pub fn setting(name: &str, usual: u64) -> u64 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(usual)
}
