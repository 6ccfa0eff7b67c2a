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
const RECEIVE_BUFFER: usize = 8 << 20;
/// Slices of the 20 ms period.
const SLICES: usize = 20;
/// A longer inter-packet interval is an audio gap; a phone's jitter buffer absorbs shorter ones.
pub const GAP: Duration = Duration::from_millis(60);
/// Packets between DTMF digits: two seconds.
const DTMF_INTERVAL: usize = 100;
/// Packets per digit: 160 ms, with the end packet sent three times (RFC 4733 §2.5.1.4).
const DTMF_PACKETS: usize = 10;
/// The telephone-event payload type that `LegMedia::new` sets.
const DTMF_PAYLOAD_TYPE: u8 = 101;

/// One phone's outbound RTP stream.
pub struct PhoneStream {
    pub to: SocketAddr,
    pub codec: Codec,
    /// Sent in a loop.
    pub payloads: Arc<[Vec<u8>]>,
    /// Index of the first DTMF packet, if the phone sends DTMF.
    pub first_dtmf: Option<usize>,
}

/// Packet loss and audio gaps measured at the phones.
pub struct LossStats {
    /// Packets that the phones sent.
    pub sent: u64,
    /// Packets sent but never received.
    pub lost: u64,
    /// Inter-packet intervals longer than [`GAP`].
    pub gaps: u64,
    /// The longest inter-packet interval.
    pub max_interval: Duration,
}

#[derive(Default)]
struct ReceiveStats {
    packets: u64,
    gaps: u64,
    max_interval: Duration,
    /// Latest arrival by source address; each phone receives from one port.
    last: HashMap<SocketAddr, Instant>,
}

impl ReceiveStats {
    fn record(&mut self, from: SocketAddr, now: Instant) {
        self.packets += 1;
        if let Some(previous) = self.last.insert(from, now) {
            let interval = now - previous;
            self.gaps += u64::from(interval > GAP);
            self.max_interval = self.max_interval.max(interval);
        }
    }
}

pub struct Phones {
    socket: UdpSocket,
    receiver: JoinHandle<ReceiveStats>,
    stop: Arc<AtomicBool>,
    sent: u64,
    /// Packets that each phone has sent.
    rounds: usize,
}

impl Phones {
    pub fn new() -> Self {
        let socket = UdpSocket::bind((PHONES, 0)).expect("binds");
        // The default buffer holds only 25 ms of traffic, so a stalled receiver thread would drop packets. Exceeding
        // the system limit requires root.
        if setsockopt(&socket, sockopt::RcvBufForce, &RECEIVE_BUFFER).is_err() {
            setsockopt(&socket, sockopt::RcvBuf, &RECEIVE_BUFFER).expect("sets the receive buffer");
        }
        let stop = Arc::new(AtomicBool::new(false));
        let receive_socket = socket.try_clone().expect("clones");
        Self { socket, receiver: spawn_receiver(receive_socket, &stop), stop, sent: 0, rounds: 0 }
    }

    /// The address shared by all phones.
    pub fn address(&self) -> SocketAddr {
        self.socket.local_addr().expect("bound")
    }

    /// Sends RTP on all lines for the given duration.
    pub fn send_for(&mut self, lines: &[PhoneStream], duration: Duration) {
        let start = Instant::now();
        for slice in 0.. {
            let due = Duration::from_millis(slice);
            if let Some(wait) = due.checked_sub(start.elapsed()) {
                std::thread::sleep(wait);
            }
            if due >= duration {
                break;
            }
            let slot = usize::try_from(slice).unwrap_or(0) % SLICES;
            self.rounds += usize::from(slot == 0);
            for line in lines.iter().skip(slot).step_by(SLICES) {
                let packet = packet(line, self.rounds);
                self.sent += u64::from(self.socket.send_to(&packet, line.to).is_ok());
            }
        }
    }

    /// Stops the receiver and returns the loss statistics.
    pub fn hang_up(self) -> LossStats {
        std::thread::sleep(Duration::from_millis(100));
        self.stop.store(true, Ordering::Release);
        let received = self.receiver.join().expect("receiver thread");
        LossStats {
            sent: self.sent,
            lost: self.sent.saturating_sub(received.packets),
            gaps: received.gaps,
            max_interval: received.max_interval,
        }
    }
}

fn packet(line: &PhoneStream, round: usize) -> Vec<u8> {
    let samples = line.codec.clock_rate() / 50;
    let dtmf_index = line
        .first_dtmf
        .map(|first| (round + DTMF_INTERVAL - first % DTMF_INTERVAL) % DTMF_INTERVAL)
        .filter(|index| *index < DTMF_PACKETS);
    let payload_type = dtmf_index.map_or(line.codec.payload_type(), |_| DTMF_PAYLOAD_TYPE);
    // All packets of an event carry its start timestamp.
    let started = round.saturating_sub(dtmf_index.unwrap_or(0));
    let mut packet = vec![0x80, payload_type];
    packet.extend((round as u16).to_be_bytes());
    packet.extend((started as u32).wrapping_mul(samples).to_be_bytes());
    packet.extend([1, 2, 3, 4]);
    match dtmf_index {
        Some(index) => packet.extend(dtmf_payload(index, samples)),
        None => packet.extend(&line.payloads[round % line.payloads.len()]),
    }
    packet
}

/// The telephone-event payload of packet `index` of the digit 5.
fn dtmf_payload(index: usize, samples: u32) -> [u8; 4] {
    let last = DTMF_PACKETS - 3;
    let flags = if index < last { 10 } else { 0x80 | 10 };
    let duration = (index.min(last) + 1) as u32 * samples;
    let [high, low] = (duration as u16).to_be_bytes();
    [5, flags, high, low]
}

fn spawn_receiver(socket: UdpSocket, stop: &Arc<AtomicBool>) -> JoinHandle<ReceiveStats> {
    let stop = Arc::clone(stop);
    socket.set_read_timeout(Some(Duration::from_millis(50))).expect("sets the read timeout");
    std::thread::spawn(move || {
        let mut bytes = [0; 1_500];
        let mut received = ReceiveStats::default();
        while !stop.load(Ordering::Acquire) {
            if let Ok((_, from)) = socket.recv_from(&mut bytes) {
                received.record(from, Instant::now());
            }
        }
        received
    })
}

/// CPU time used so far by the threads of a process whose names start with `prefix`, from `schedstat`.
pub fn cpu_time(process: &str, prefix: &str) -> Duration {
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
pub fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}
