//! Low-CPU RTP for hundreds of calls, so that a benchmark measures the PBX and not the test phones.
//!
//! One thread sends for all calls, spread over slots within the 20 ms packet time. It repeats one payload, and counts
//! received packets without analysing them. Sockets are read only every 100 ms, so precise arrival times must come from
//! a packet capture.

use std::net::UdpSocket;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use super::sdes::{Srtp, TAG_BYTES};
use super::{PACKET_TIME, SAMPLES_PER_PACKET, Shared};
use crate::call_load::Encrypt;
use crate::{g711, tone};

/// Send slots per 20 ms packet time.
const SLOTS: u32 = 10;
/// Each socket is drained once per this many sent packets.
const READ_EVERY: u16 = 5;
/// A frequency with a whole number of periods per packet.
const TONE_HZ: u32 = 400;
const HEADER_BYTES: usize = 12;

/// A handle to the shared RTP thread, which exits once all clones are dropped and its calls have ended.
#[derive(Clone)]
pub struct RtpPump {
    endpoints: Sender<Endpoint>,
    pub(super) srtp: Option<Srtp>,
}

struct Endpoint {
    socket: UdpSocket,
    shared: Arc<Mutex<Shared>>,
    encrypt: Option<Encrypt>,
    packet: Vec<u8>,
    sequence: u16,
    timestamp: u32,
}

impl RtpPump {
    /// Starts the thread.
    pub fn start() -> Self {
        let (sender, added) = channel();
        std::thread::spawn(move || run(&added));
        Self { endpoints: sender, srtp: None }
    }

    /// As [`Self::start`], for calls that require SRTP. Every received packet is decrypted and checked.
    pub fn with_srtp(srtp: Srtp) -> Self {
        Self { srtp: Some(srtp), ..Self::start() }
    }

    pub(super) fn serve(&self, socket: UdpSocket, shared: Arc<Mutex<Shared>>) {
        socket.set_nonblocking(true).expect("non-blocking socket");
        let port = socket.local_addr().expect("bound").port();
        let mut packet = vec![0x80, 0, 0, 0, 0, 0, 0, 0, 0x57, 0];
        packet.extend(port.to_be_bytes());
        packet.extend((0..SAMPLES_PER_PACKET).map(|n| g711::encode(tone::sample(TONE_HZ, n))));
        let endpoint = Endpoint {
            socket,
            shared,
            encrypt: self.srtp.map(|srtp| (srtp.sender)()),
            packet,
            sequence: port,
            timestamp: 0,
        };
        self.endpoints.send(endpoint).expect("the pump thread is running");
    }
}

fn run(added: &Receiver<Endpoint>) {
    // Raise this thread's priority, because real phones have their own CPUs and send on time however busy the PBX is.
    // If that is not permitted, a stall of this thread will be measured as a gap in the PBX's audio.
    let _ = rustix::process::nice(-10);
    let mut slots: Vec<Vec<Endpoint>> = (0..SLOTS).map(|_| Vec::new()).collect();
    let mut buffer = [0; 2_048];
    let mut due = Instant::now();
    for slot in (0..slots.len()).cycle() {
        if slots.iter().all(Vec::is_empty) {
            let Ok(first) = added.recv() else { return };
            slots[slot].push(first);
            due = Instant::now();
        }
        for endpoint in added.try_iter() {
            let emptiest = slots.iter_mut().min_by_key(|endpoints| endpoints.len());
            emptiest.expect("at least one slot").push(endpoint);
        }
        slots[slot].retain_mut(|endpoint| endpoint.tick(&mut buffer));
        due += PACKET_TIME / SLOTS;
        std::thread::sleep(due.saturating_duration_since(Instant::now()));
    }
}

/// The packet as it is sent: encrypted into `buffer` if there is a cipher.
fn protect<'a>(packet: &'a [u8], encrypt: &mut Option<Encrypt>, buffer: &'a mut [u8]) -> &'a [u8] {
    let Some(encrypt) = encrypt else {
        return packet;
    };
    buffer[..packet.len()].copy_from_slice(packet);
    encrypt(buffer, packet.len());
    &buffer[..packet.len() + TAG_BYTES]
}

impl Endpoint {
    /// Sends a packet, and periodically counts received ones. False once the `Audio` is dropped.
    fn tick(&mut self, buffer: &mut [u8]) -> bool {
        let mut state = self.shared.lock().unwrap_or_else(PoisonError::into_inner);
        self.sequence = self.sequence.wrapping_add(1);
        self.timestamp = self.timestamp.wrapping_add(SAMPLES_PER_PACKET as u32);
        self.packet[2..4].copy_from_slice(&self.sequence.to_be_bytes());
        self.packet[4..8].copy_from_slice(&self.timestamp.to_be_bytes());
        if let Some(remote) = state.remote.filter(|_| state.sending && !state.muted)
            && self.socket.send_to(protect(&self.packet, &mut self.encrypt, buffer), remote).is_ok()
        {
            state.counts.sent += 1;
        }
        if self.sequence.is_multiple_of(READ_EVERY) {
            let before = state.counts.received;
            while let Ok(length) = self.socket.recv(buffer) {
                // Skip RTCP that was sent for a neighbouring RTP port (RFC 5761 §4).
                if (192..224).contains(&buffer[1]) {
                    continue;
                }
                let is_intact = state.srtp.as_mut().is_none_or(|srtp| {
                    let length = srtp.decrypt(&mut buffer[..length]);
                    length.is_some_and(|length| buffer[HEADER_BYTES..length] == self.packet[HEADER_BYTES..])
                });
                state.counts.received += u64::from(is_intact);
                state.counts.corrupt += u64::from(!is_intact);
            }
            if state.counts.received > before {
                state.counts.last = Some(Instant::now());
            }
        }
        !state.stop
    }
}
