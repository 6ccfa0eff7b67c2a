//! Simulated phones connected through an engine, on a shared virtual time.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_media::{Codec, Engine, EngineConfig, LegKey, LegMedia, RecordingChunk, RecordingKey, SimulatedEngine};

use super::measure::{Ear, Piece, SpeechMeter, ToneMeter};
use strowger_kit::sound::coder::Coder;
use strowger_kit::sound::voice::{Clock, PACKET, RATE, SAMPLE_NS, Says};

/// Addresses that no other test uses, because RTCP goes to the port after the phones' port.
const PHONES: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 78, 1));
const SERVICE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 78, 2));
/// Timeout for a packet to cross the loopback interface.
const PATIENCE: Duration = Duration::from_secs(10);
const RECORDING: RecordingKey = RecordingKey(1);

/// Where audio is measured.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum End {
    Phone(LegKey),
    /// A channel of the recording.
    Channel(usize),
}

/// An engine with its phones.
pub struct Hall {
    exchange: SimulatedEngine,
    start: Instant,
    /// Shared by all phones; a packet's source port identifies its phone.
    socket: UdpSocket,
    phones: Vec<Phone>,
    ears: Vec<(End, Ear)>,
    /// The speech that phones send instead of tones, if any.
    speech: Option<Arc<[i16]>>,
    /// Packets sent and received by all phones.
    sent: u64,
    received: u64,
}

struct Phone {
    /// The port of its leg.
    to: SocketAddr,
    codec: Codec,
    coder: Coder,
    clock: Clock,
    says: Says,
    /// Samples sent so far.
    said: u64,
    /// The next expected timestamp.
    next: Option<u32>,
}

impl Hall {
    /// With speech, only measured phones send it. Without, each phone sends its tone.
    pub fn new(speech: Option<Arc<[i16]>>) -> Self {
        let start = Instant::now();
        let exchange = SimulatedEngine::new(EngineConfig::default(), start);
        let socket = UdpSocket::bind((PHONES, 0)).expect("binds");
        socket.set_read_timeout(Some(PATIENCE)).expect("sets the read timeout");
        Self {
            exchange: exchange.expect("starts"),
            start,
            socket,
            phones: Vec::new(),
            ears: Vec::new(),
            speech,
            sent: 0,
            received: 0,
        }
    }

    pub fn engine(&self) -> &Engine {
        &self.exchange.engine
    }

    /// Connects a phone whose clock is fast by `drift_ppm`.
    pub fn join(&mut self, codec: Codec, fast: i64, hz: u16) -> LegKey {
        let number = self.phones.len();
        let leg = LegKey(number as u128);
        let ports = self.engine().open(leg, SERVICE).expect("opens");
        let remote = self.socket.local_addr().expect("bound");
        let media = LegMedia::new(remote, codec);
        self.engine().configure(leg, media).expect("configures");
        self.phones.push(Phone {
            to: SocketAddr::new(SERVICE, ports.rtp_port),
            codec,
            coder: Coder::new(codec),
            // Stagger the phones, off the millisecond grid.
            clock: Clock::new(number as u64 * 1_300_000, fast),
            says: match self.speech {
                Some(_) => Says::Nothing,
                None => Says::Tone(hz),
            },
            said: 0,
            next: None,
        });
        leg
    }

    /// Records two phones, each on a channel.
    pub fn record(&self, [one, other]: [LegKey; 2]) {
        let channels: [&[LegKey]; 2] = [&[one], &[other]];
        let recorder = &self.exchange.recorder;
        recorder.record(RECORDING, 0, channels).expect("records");
    }

    /// Measures a phone's audio at a sink.
    pub fn listen(&mut self, from: LegKey, to: End) {
        let phone = &mut self.phones[from.0 as usize];
        if let Some(speech) = &self.speech {
            phone.says = Says::Speech(Arc::clone(speech));
        }
        let ear = match &phone.says {
            Says::Tone(hz) => Ear::Tone(ToneMeter::new(*hz)),
            Says::Speech(said) => Ear::Speech(SpeechMeter::new(Arc::clone(said), phone.clock)),
            Says::Nothing => panic!("{from} sends silence"),
        };
        self.ears.push((to, ear));
    }

    /// Runs for `seconds` and returns the meters in order.
    pub fn run(mut self, seconds: u64) -> Vec<Ear> {
        let ms = seconds * 1_000;
        (0..ms).for_each(|ms| self.pass(ms));
        self.exchange.recorder.stop(RECORDING);
        self.exchange.run(self.start + Duration::from_millis(ms));
        self.play_recording();
        self.ears.into_iter().map(|(_, ear)| ear).collect()
    }

    /// Runs one millisecond.
    fn pass(&mut self, ms: u64) {
        let (now, now_ns) = (self.start + Duration::from_millis(ms), ms * 1_000_000);
        for phone in &mut self.phones {
            while let Some(packet) = phone.say(now_ns) {
                self.socket.send_to(&packet, phone.to).expect("sends");
                self.sent += 1;
            }
        }
        let began = Instant::now();
        loop {
            self.exchange.run(now);
            let totals = self.exchange.engine.totals();
            if totals.packets_received == self.sent {
                return self.receive(totals.packets_sent, now_ns);
            }
            // The kernel may need a moment to deliver the packets.
            let taken = totals.packets_received;
            let is_over = began.elapsed() > PATIENCE;
            assert!(!is_over, "the engine received {taken} of {} packets", self.sent);
        }
    }

    /// Receives the packets that the engine has sent.
    fn receive(&mut self, sent: u64, now_ns: u64) {
        let mut bytes = [0; 1_500];
        while self.received < sent {
            let received = self.socket.recv_from(&mut bytes);
            let (length, source) = received.expect("packet in time");
            let Some(number) = self.phones.iter().position(|phone| phone.to == source) else {
                continue;
            };
            self.received += 1;
            let (sound, lost) = self.phones[number].read(&bytes[..length]);
            let piece = Piece { sound: &sound, at_ns: now_ns, lost };
            tell(&mut self.ears, End::Phone(LegKey(number as u128)), &piece);
        }
    }

    /// Feeds the recording to its meters, as if each frame arrived at its own time.
    fn play_recording(&mut self) {
        let mut end = 0;
        while let Some(passage) = self.exchange.passages.recv_timeout(Duration::ZERO) {
            let mut lost = (passage.at - end) as usize;
            end = passage.at;
            for frame in passage.sound.chunks(2 * PACKET as usize) {
                for channel in [0, 1] {
                    let bytes = frame.iter().skip(channel).step_by(2);
                    let sound: Vec<i16> = bytes.map(|byte| RecordingChunk::decode_sample(*byte)).collect();
                    let piece = Piece { sound: &sound, at_ns: end * SAMPLE_NS, lost };
                    tell(&mut self.ears, End::Channel(channel), &piece);
                }
                lost = 0;
                end += frame.len() as u64 / 2;
            }
        }
        assert_eq!(self.exchange.recorder.dropped(), 0);
    }
}

fn tell(ears: &mut [(End, Ear)], end: End, piece: &Piece<'_>) {
    let there = ears.iter_mut().filter(|(at, _)| *at == end);
    there.for_each(|(_, ear)| ear.hear(piece));
}

impl Phone {
    /// The next packet, if it is due.
    fn say(&mut self, now_ns: u64) -> Option<Vec<u8>> {
        if self.clock.time_of(self.said) > now_ns {
            return None;
        }
        let rate = Coder::rate(self.codec);
        let first = self.said * rate / RATE;
        let places = first..first + PACKET * rate / RATE;
        let sound: Vec<i16> = places.map(|at| self.says.sample(at, rate)).collect();
        let mut packet = vec![0x80, self.codec.payload_type()];
        packet.extend(((self.said / PACKET) as u16).to_be_bytes());
        let timestamp = (self.said as u32).wrapping_mul(self.steps());
        packet.extend(timestamp.to_be_bytes());
        packet.extend([0, 0, 0, 1]);
        packet.extend(self.coder.encode(&sound));
        self.said += PACKET;
        Some(packet)
    }

    /// Decodes a packet; also returns how many samples are missing before it.
    fn read(&mut self, packet: &[u8]) -> (Vec<i16>, usize) {
        assert_eq!(packet[1] & 0x7f, self.codec.payload_type());
        let timestamp = u32::from_be_bytes([packet[4], packet[5], packet[6], packet[7]]);
        let sound = self.coder.decode(&packet[12..]);
        let steps = self.steps();
        let ahead = timestamp.wrapping_sub(self.next.unwrap_or(timestamp));
        self.next = Some(timestamp.wrapping_add(sound.len() as u32 * steps));
        let lost = u64::from(ahead / steps);
        // A backward timestamp wraps to a large forward jump.
        assert!(lost < RATE, "the timestamps jump by {lost} samples");
        (sound, lost as usize)
    }

    /// RTP ticks per sample.
    fn steps(&self) -> u32 {
        self.codec.clock_rate() / RATE as u32
    }
}
