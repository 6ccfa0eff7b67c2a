//! Simulated phones connected through an engine, on a shared virtual time.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_media::{Codec, Engine, EngineConfig, LegKey, LegMedia, RecordingChunk, RecordingKey, SimulatedEngine};

use super::measure::{Block, Meter, SpeechMeter, ToneMeter};
use strowger_kit::audio::codec::PhoneCodec;
use strowger_kit::audio::source::{AudioSource, Clock, PACKET_SAMPLES, RATE, SAMPLE_NS};

/// Dedicated addresses, because RTCP is sent to the phones' port plus one, which another test could be using on a
/// shared address.
const PHONES: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 78, 1));
const SERVICE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 78, 2));
/// Timeout for a packet to cross the loopback interface.
const TIMEOUT: Duration = Duration::from_secs(10);
const RECORDING: RecordingKey = RecordingKey(1);

/// Where audio is measured.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Sink {
    Phone(LegKey),
    /// A channel of the recording.
    Channel(usize),
}

/// An engine with its phones.
pub struct Testbed {
    media: SimulatedEngine,
    start: Instant,
    /// Shared by all phones; a packet's source port identifies its phone.
    socket: UdpSocket,
    phones: Vec<Phone>,
    meters: Vec<(Sink, Meter)>,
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
    phone_codec: PhoneCodec,
    clock: Clock,
    source: AudioSource,
    /// Samples sent so far.
    samples_sent: u64,
    /// The next expected timestamp.
    next: Option<u32>,
}

impl Testbed {
    /// If `speech` is given, the measured phones send it and the others send silence. Otherwise each phone sends its
    /// own tone.
    pub fn new(speech: Option<Arc<[i16]>>) -> Self {
        let start = Instant::now();
        let media = SimulatedEngine::new(EngineConfig::default(), start);
        let socket = UdpSocket::bind((PHONES, 0)).expect("binds");
        socket.set_read_timeout(Some(TIMEOUT)).expect("sets the read timeout");
        Self {
            media: media.expect("starts"),
            start,
            socket,
            phones: Vec::new(),
            meters: Vec::new(),
            speech,
            sent: 0,
            received: 0,
        }
    }

    pub fn engine(&self) -> &Engine {
        &self.media.engine
    }

    /// Connects a phone whose clock is fast by `drift_ppm`.
    pub fn join(&mut self, codec: Codec, drift_ppm: i64, hz: u16) -> LegKey {
        let index = self.phones.len();
        let leg = LegKey(index as u128);
        let ports = self.engine().open(leg, SERVICE).expect("opens");
        let remote = self.socket.local_addr().expect("bound");
        let media = LegMedia::new(remote, codec);
        self.engine().configure(leg, media).expect("configures");
        self.phones.push(Phone {
            to: SocketAddr::new(SERVICE, ports.rtp_port),
            codec,
            phone_codec: PhoneCodec::new(codec),
            // Stagger the phones' start times, so that they do not align with millisecond boundaries.
            clock: Clock::new(index as u64 * 1_300_000, drift_ppm),
            source: match self.speech {
                Some(_) => AudioSource::Silence,
                None => AudioSource::Tone(hz),
            },
            samples_sent: 0,
            next: None,
        });
        leg
    }

    /// Records two phones, each on a channel.
    pub fn record(&self, [first, second]: [LegKey; 2]) {
        let channels: [&[LegKey]; 2] = [&[first], &[second]];
        let recorder = &self.media.recorder;
        recorder.record(RECORDING, 0, channels).expect("records");
    }

    /// Measures a phone's audio at a sink.
    pub fn measure(&mut self, from: LegKey, to: Sink) {
        let phone = &mut self.phones[from.0 as usize];
        if let Some(speech) = &self.speech {
            phone.source = AudioSource::Speech(Arc::clone(speech));
        }
        let meter = match &phone.source {
            AudioSource::Tone(hz) => Meter::Tone(ToneMeter::new(*hz)),
            AudioSource::Speech(reference) => Meter::Speech(SpeechMeter::new(Arc::clone(reference), phone.clock)),
            AudioSource::Silence => panic!("{from} sends silence"),
        };
        self.meters.push((to, meter));
    }

    /// Runs for `seconds` and returns the meters in order.
    pub fn run(mut self, seconds: u64) -> Vec<Meter> {
        let ms = seconds * 1_000;
        (0..ms).for_each(|ms| self.step(ms));
        self.media.recorder.stop(RECORDING);
        self.media.run(self.start + Duration::from_millis(ms));
        self.play_recording();
        self.meters.into_iter().map(|(_, meter)| meter).collect()
    }

    /// Runs one millisecond.
    fn step(&mut self, ms: u64) {
        let (now, now_ns) = (self.start + Duration::from_millis(ms), ms * 1_000_000);
        for phone in &mut self.phones {
            while let Some(packet) = phone.next_packet(now_ns) {
                self.socket.send_to(&packet, phone.to).expect("sends");
                self.sent += 1;
            }
        }
        let started = Instant::now();
        loop {
            self.media.run(now);
            let totals = self.media.engine.totals();
            if totals.packets_received == self.sent {
                return self.receive(totals.packets_sent, now_ns);
            }
            // The kernel may need a moment to deliver the packets.
            let received_by_engine = totals.packets_received;
            let timed_out = started.elapsed() > TIMEOUT;
            assert!(!timed_out, "the engine received {received_by_engine} of {} packets", self.sent);
        }
    }

    /// Receives the packets that the engine has sent.
    fn receive(&mut self, sent: u64, now_ns: u64) {
        let mut bytes = [0; 1_500];
        while self.received < sent {
            let received = self.socket.recv_from(&mut bytes);
            let (length, source) = received.expect("packet in time");
            let Some(index) = self.phones.iter().position(|phone| phone.to == source) else {
                continue;
            };
            self.received += 1;
            let (audio, lost) = self.phones[index].read(&bytes[..length]);
            let block = Block { audio: &audio, at_ns: now_ns, lost };
            feed_meters(&mut self.meters, Sink::Phone(LegKey(index as u128)), &block);
        }
    }

    /// Feeds the recording to its meters, as if each frame arrived at its own time.
    fn play_recording(&mut self) {
        let mut end = 0;
        while let Some(chunk) = self.media.chunks.recv_timeout(Duration::ZERO) {
            let mut lost = (chunk.at - end) as usize;
            end = chunk.at;
            for frame in chunk.audio.chunks(2 * PACKET_SAMPLES as usize) {
                for channel in [0, 1] {
                    let bytes = frame.iter().skip(channel).step_by(2);
                    let audio: Vec<i16> = bytes.map(|byte| RecordingChunk::decode_sample(*byte)).collect();
                    let block = Block { audio: &audio, at_ns: end * SAMPLE_NS, lost };
                    feed_meters(&mut self.meters, Sink::Channel(channel), &block);
                }
                lost = 0;
                end += frame.len() as u64 / 2;
            }
        }
        assert_eq!(self.media.recorder.dropped(), 0);
    }
}

fn feed_meters(meters: &mut [(Sink, Meter)], sink: Sink, block: &Block<'_>) {
    let matching = meters.iter_mut().filter(|(meter_sink, _)| *meter_sink == sink);
    matching.for_each(|(_, meter)| meter.feed(block));
}

impl Phone {
    /// The next packet, if it is due.
    fn next_packet(&mut self, now_ns: u64) -> Option<Vec<u8>> {
        if self.clock.time_of(self.samples_sent) > now_ns {
            return None;
        }
        let rate = PhoneCodec::sample_rate(self.codec);
        let first = self.samples_sent * rate / RATE;
        let positions = first..first + PACKET_SAMPLES * rate / RATE;
        let audio: Vec<i16> = positions.map(|at| self.source.sample(at, rate)).collect();
        let mut packet = vec![0x80, self.codec.payload_type()];
        packet.extend(((self.samples_sent / PACKET_SAMPLES) as u16).to_be_bytes());
        let timestamp = (self.samples_sent as u32).wrapping_mul(self.ticks_per_sample());
        packet.extend(timestamp.to_be_bytes());
        packet.extend([0, 0, 0, 1]);
        packet.extend(self.phone_codec.encode(&audio));
        self.samples_sent += PACKET_SAMPLES;
        Some(packet)
    }

    /// Decodes a packet; also returns how many samples are missing before it.
    fn read(&mut self, packet: &[u8]) -> (Vec<i16>, usize) {
        assert_eq!(packet[1] & 0x7f, self.codec.payload_type());
        let timestamp = u32::from_be_bytes([packet[4], packet[5], packet[6], packet[7]]);
        let audio = self.phone_codec.decode(&packet[12..]);
        let ticks = self.ticks_per_sample();
        let ahead = timestamp.wrapping_sub(self.next.unwrap_or(timestamp));
        self.next = Some(timestamp.wrapping_add(audio.len() as u32 * ticks));
        let lost = u64::from(ahead / ticks);
        // A backward timestamp wraps to a large forward jump.
        assert!(lost < RATE, "the timestamps jump by {lost} samples");
        (audio, lost as usize)
    }

    /// RTP ticks per sample.
    fn ticks_per_sample(&self) -> u32 {
        self.codec.clock_rate() / RATE as u32
    }
}
