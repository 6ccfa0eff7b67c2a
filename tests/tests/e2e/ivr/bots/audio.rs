//! A bot's audio path, verified sample by sample in simulated time.

use std::net::UdpSocket;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use strowger_media::stream::{Duplex, Input, Output, PlayoutQueue};
use strowger_media::{Codec, EngineConfig, LegKey, LegMedia, SimulatedEngine};
use strowger_tests::{g711, tone};

const SILENCE: u8 = 0xff;

struct Line {
    media: SimulatedEngine,
    phone: UdpSocket,
    playout: PlayoutQueue,
    outputs: Receiver<Output>,
    now: Instant,
}

impl Line {
    fn new(codec: Codec) -> Self {
        let (now, leg, host) = (Instant::now(), LegKey(1), [127, 0, 0, 96].into());
        let media = SimulatedEngine::new(EngineConfig::default(), now).expect("an engine");
        let port = media.engine.open(leg, host).expect("free ports").rtp_port;
        let phone = UdpSocket::bind((host, 0)).expect("a free port");
        phone.connect((host, port)).expect("loopback");
        media.engine.configure(leg, LegMedia::new(phone.local_addr().expect("bound"), codec)).expect("open");
        let (sender, outputs) = channel();
        let (duplex, playout) = Duplex::new(now, move |output| sender.send(output).expect("a receiver"));
        media.engine.stream(leg, Some(duplex)).expect("open");
        phone.set_read_timeout(Some(Duration::from_secs(10))).expect("a socket");
        Self { media, phone, playout, outputs, now }
    }

    /// Runs for 20 ms, and returns the packet sent to the phone.
    fn step(&mut self) -> Vec<u8> {
        for _ in 0..4 {
            self.media.run(self.now);
            self.now += Duration::from_millis(5);
        }
        let mut packet = [0; 1_500];
        let length = self.phone.recv(&mut packet).expect("a packet");
        packet[..length].to_vec()
    }

    fn push(&self, input: Input) {
        assert!(self.playout.push(input, self.now));
    }

    fn captured(&self) -> Vec<u8> {
        let frames = self.outputs.try_iter().filter_map(|output| match output {
            Output::Audio(frame) => Some(frame),
            Output::Mark(_) | Output::Drained => None,
        });
        frames.flatten().collect()
    }

    fn has_mark(&self) -> bool {
        self.outputs.try_iter().any(|output| matches!(output, Output::Mark(_)))
    }
}

#[test]
fn playout_is_paced_and_marks_follow_their_audio() {
    let mut line = Line::new(Codec::Pcmu);
    let audio: Vec<u8> = (0..120).cycle().take(480).collect();
    audio.chunks(77).for_each(|chunk| line.push(Input::Audio(chunk.to_vec())));
    for input in [Input::Mark("a".into()), Input::Audio(vec![1; 8_000]), Input::Mark("b".into())] {
        line.push(input);
    }
    assert_eq!(line.step()[12..], [SILENCE; 160]);
    for (n, frame) in audio.chunks(160).enumerate() {
        assert_eq!(line.step()[12..], *frame);
        assert_eq!(line.has_mark(), n == 2);
    }
    assert_eq!(line.step()[12..], [1; 160]);
    line.push(Input::Clear);
    assert_eq!(line.step()[12..], [SILENCE; 160]);
    assert!(line.has_mark() && line.playout.is_empty());
    assert!(!line.playout.push(Input::Audio(vec![1; 301 * 8_000]), line.now));
}

#[test]
fn capture_reorders_packets_and_fills_gaps_with_silence() {
    let mut line = Line::new(Codec::Pcmu);
    for n in [1, 2, 4, 3, 3, 6, 7, 8, 9] {
        let timestamp = (u32::from(n) * 160).wrapping_sub(500).to_be_bytes();
        line.phone.send(&[&[0x80, 0, 0, n][..], &timestamp, &[7; 4], &[n; 160]].concat()).expect("loopback");
        line.step();
    }
    assert_eq!(line.captured(), [1, 2, 3, 4, SILENCE, 6, 7, 8, 9].map(|n| [n; 160]).concat());
    for _ in 0..50 {
        line.step();
    }
    assert_eq!(line.captured(), [SILENCE; 8_000]);
}

#[test]
fn every_codec_is_transcoded_both_ways() {
    for codec in [Codec::Pcma, Codec::G722, Codec::Opus] {
        let mut line = Line::new(codec);
        line.push(Input::Audio((0..8_000).map(|n| g711::encode(tone::sample(500, n))).collect()));
        for _ in 0..50 {
            let packet = line.step();
            line.phone.send(&packet).expect("loopback");
        }
        let echo: Vec<i16> = line.captured().into_iter().map(g711::decode).collect();
        assert!(tone::energy_ratio(&echo[2_000..7_000], tone::RATE, 500) > 0.9, "{codec:?}");
    }
}
