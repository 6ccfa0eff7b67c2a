//! A test rig for the audio benchmark and the tests: a media engine on virtual time, with one socket for each far end.

use std::net::{IpAddr, Ipv4Addr, UdpSocket};
use std::time::{Duration, Instant};

use strowger_media::{Codec, EngineConfig, LegKey, LegMedia, RecordingKey, SimulatedEngine};

const FAR_ENDS: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 79, 1));
const SERVICE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 79, 2));
/// Wall-clock timeout for a packet to cross the loopback interface.
const TIMEOUT: Duration = Duration::from_secs(10);
const RECORDING: RecordingKey = RecordingKey(1);
pub const TALKER: LegKey = LegKey(0);
pub const LISTENER: LegKey = LegKey(1);

/// An RTP packet and its time in milliseconds.
pub type TimedPacket = (u64, Vec<u8>);

pub struct Rig {
    pub media: SimulatedEngine,
    /// Indexed as talker, listener.
    pub sockets: [UdpSocket; 2],
    pub received: [Vec<TimedPacket>; 2],
    pub start: Instant,
    now_ms: u64,
    sent: u64,
}

impl Rig {
    pub fn new(codecs: [Codec; 2]) -> Self {
        let start = Instant::now();
        let media = SimulatedEngine::new(EngineConfig::default(), start).expect("starts");
        let sockets = [(TALKER, codecs[0]), (LISTENER, codecs[1])].map(|(leg, codec)| {
            let ports = media.engine.open(leg, SERVICE).expect("opens");
            let socket = UdpSocket::bind((FAR_ENDS, 0)).expect("binds");
            socket.connect((SERVICE, ports.rtp_port)).expect("connects");
            socket.set_nonblocking(true).expect("sets non-blocking mode");
            let negotiated = LegMedia::new(socket.local_addr().expect("bound"), codec);
            media.engine.configure(leg, negotiated).expect("configures");
            socket
        });
        let mut rig = Self { media, sockets, received: Default::default(), start, now_ms: 0, sent: 0 };
        rig.step();
        rig
    }

    /// Records these legs on the first channel.
    pub fn record(&self, legs: &[LegKey]) {
        self.media.recorder.record(RECORDING, 0, [legs, &[]]).expect("records");
    }

    /// Advances virtual time to `end_ms`, sending each of the talker's packets at its scheduled time. `packets` must be
    /// sorted by time.
    pub fn run(&mut self, packets: &[TimedPacket], end_ms: u64) {
        let first = packets.partition_point(|(ms, _)| *ms < self.now_ms);
        let mut packets = packets[first..].iter().peekable();
        while self.now_ms < end_ms {
            self.step();
            while let Some((_, packet)) = packets.next_if(|(ms, _)| *ms == self.now_ms) {
                self.sockets[0].send(packet).expect("sends");
                self.sent += 1;
                self.step();
            }
            self.now_ms += 1;
        }
    }

    /// Stops the recording, and returns its first channel in A-law.
    pub fn stop_recording(&mut self) -> Vec<u8> {
        self.media.recorder.stop(RECORDING);
        self.step();
        let mut audio = Vec::new();
        while let Some(chunk) = self.media.chunks.recv_timeout(Duration::ZERO) {
            assert_eq!(chunk.at, audio.len() as u64, "the recording has a gap");
            audio.extend(chunk.audio.iter().step_by(2));
        }
        audio
    }

    /// Reruns the current tick until no packet is in flight.
    fn step(&mut self) {
        let started = Instant::now();
        loop {
            self.media.run(self.start + Duration::from_millis(self.now_ms));
            let totals = self.media.engine.totals();
            let received = self.received.iter().map(|packets| packets.len() as u64).sum();
            if (totals.packets_received, totals.packets_sent) == (self.sent, received) {
                return;
            }
            assert!(started.elapsed() < TIMEOUT, "a packet was dropped: {totals:?}");
            let mut bytes = [0; 1_500];
            for (socket, packets) in self.sockets.iter().zip(&mut self.received) {
                while let Ok(length) = socket.recv(&mut bytes) {
                    packets.push((self.now_ms, bytes[..length].to_vec()));
                }
            }
        }
    }
}
