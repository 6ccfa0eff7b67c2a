//! Mono Opus (RFC 6716, RFC 7587) for legs, a whole packet at a time.
//!
//! libopus resamples to and from the engine's 8 kHz itself. A packet holds up to 120 ms, and may carry in-band FEC for
//! the previous one.

use ::opus::{Application, Bitrate, Channels, Repacketizer};

use crate::clip::SAMPLE_RATE;
use crate::limits;

pub(crate) const PACKET_MAX: usize = 960;
/// Frame sizes that libopus can encode, from 120 down to 2.5 ms.
const FRAME_SIZES: [usize; 9] = [960, 800, 640, 480, 320, 160, 80, 40, 20];
/// Frames that fit into a packet.
const FRAMES_MAX: usize = 48;

/// Encoder bit rate in bit/s. Narrowband speech gains little from a higher rate.
const BIT_RATE: i32 = 24_000;
/// Encoder complexity, from 0 to 10. Narrowband speech gains little from a higher value.
const COMPLEXITY: i32 = 5;
/// Expected packet loss. The encoder adds FEC only if this is above zero.
const EXPECTED_LOSS_PERCENT: i32 = 5;

#[derive(Debug)]
pub(crate) struct Encoder {
    /// `None` if allocation failed; then nothing is sent.
    state: Option<::opus::Encoder>,
    /// Combines frames when a packet's duration is not a valid frame size.
    repacketizer: Option<Repacketizer>,
    /// Samples buffered for the next packet.
    pcm: Vec<i16>,
}

impl Encoder {
    pub(crate) fn new() -> Self {
        Self { state: encoder().ok(), repacketizer: None, pcm: Vec::with_capacity(PACKET_MAX) }
    }

    /// Buffers a sample, dropping any beyond the maximum packet duration.
    pub(crate) fn push(&mut self, sample: i16) {
        if self.pcm.len() < PACKET_MAX {
            self.pcm.push(sample);
        }
    }

    /// Drops the samples of the next packet.
    pub(crate) fn clear(&mut self) {
        self.pcm.clear();
    }

    /// Writes the next packet to `packet`. Returns its length, or 0 if there is none.
    pub(crate) fn finish(&mut self, packet: &mut [u8]) -> usize {
        let pcm = std::mem::take(&mut self.pcm);
        let length = self.encode(&pcm, packet).unwrap_or(0);
        self.pcm = pcm;
        self.pcm.clear();
        length
    }

    fn encode(&mut self, pcm: &[i16], packet: &mut [u8]) -> Option<usize> {
        let state = self.state.as_mut()?;
        let mut lengths = FRAME_SIZES.into_iter();
        let length = lengths.find(|length| pcm.len().is_multiple_of(*length))?;
        if length >= pcm.len() {
            return state.encode(pcm, packet).ok();
        }
        // For example, G.711 phones may send 30 ms packets.
        let (mut bytes, mut end) = ([0; limits::DATAGRAM_MAX], 0);
        let mut ends = [0; FRAMES_MAX];
        for (frame, frame_end) in pcm.chunks_exact(length).zip(&mut ends) {
            end += state.encode(frame, bytes.get_mut(end..)?).ok()?;
            *frame_end = end;
        }
        if self.repacketizer.is_none() {
            self.repacketizer = Repacketizer::new().ok();
        }
        let mut joined = self.repacketizer.as_mut()?.begin();
        let mut start = 0;
        for end in ends.into_iter().take(pcm.len() / length) {
            joined.cat(bytes.get(start..end)?).ok()?;
            start = end;
        }
        joined.out(packet).ok()
    }
}

fn encoder() -> ::opus::Result<::opus::Encoder> {
    let mut state = ::opus::Encoder::new(SAMPLE_RATE, Channels::Mono, Application::Voip)?;
    state.set_bitrate(Bitrate::Bits(BIT_RATE))?;
    state.set_complexity(COMPLEXITY)?;
    state.set_inband_fec(true)?;
    state.set_packet_loss_perc(EXPECTED_LOSS_PERCENT)?;
    Ok(state)
}

#[derive(Debug)]
pub(crate) struct Decoder {
    /// `None` if allocation failed; then the output is silence.
    state: Option<::opus::Decoder>,
}

impl Decoder {
    pub(crate) fn new() -> Self {
        Self { state: ::opus::Decoder::new(SAMPLE_RATE, Channels::Mono).ok() }
    }

    /// Decodes a packet, or conceals it if it is corrupt.
    pub(crate) fn decode_packet(&mut self, packet: &[u8], pcm: &mut Vec<i16>) {
        self.decode(packet, false, pcm);
    }

    /// Recovers a lost packet from the FEC in the next one, or conceals it if there is none.
    pub(crate) fn decode_fec(&mut self, next: &[u8], pcm: &mut Vec<i16>) {
        self.decode(next, true, pcm);
    }

    fn decode(&mut self, packet: &[u8], is_lost: bool, pcm: &mut Vec<i16>) {
        pcm.clear();
        pcm.resize(sample_count(packet), 0);
        if let Some(state) = &mut self.state
            && !pcm.is_empty()
            && state.decode(packet, pcm, is_lost).is_err()
        {
            self.conceal(pcm);
        }
    }

    /// Runs the codec's packet loss concealment. If that fails, `pcm` is unchanged.
    pub(crate) fn conceal(&mut self, pcm: &mut [i16]) {
        if let Some(state) = &mut self.state {
            let _ = state.decode(&[], pcm, false);
        }
    }
}

/// A packet's duration in samples, from its TOC byte; 0 if invalid.
pub(crate) fn sample_count(packet: &[u8]) -> usize {
    ::opus::packet::get_nb_samples(packet, SAMPLE_RATE).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::f64::consts::TAU;

    /// A 400 Hz tone: 20 samples per period.
    fn tone(samples: usize) -> Vec<i16> {
        let sample = |n: usize| (n as f64 / 20.0 * TAU).sin() * 8_000.0;
        (0..samples).map(|n| sample(n) as i16).collect()
    }

    fn encode_packet(encoder: &mut Encoder, pcm: &[i16]) -> Vec<u8> {
        let mut packet = vec![0; pcm.len().max(20)];
        pcm.iter().for_each(|sample| encoder.push(*sample));
        let length = encoder.finish(&mut packet);
        packet.truncate(length);
        packet
    }

    fn power(pcm: &[i16]) -> f64 {
        let squares = pcm.iter().map(|sample| f64::from(*sample).powi(2));
        squares.sum::<f64>() / pcm.len() as f64
    }

    #[test]
    fn packet_duration_matches_its_audio() {
        for length in [80, 160, 240, 320, 400, 480, 800, 960] {
            let (mut encoder, mut decoder) = (Encoder::new(), Decoder::new());
            let (sent, mut power_ratio, mut pcm) = (tone(4_800), Vec::new(), Vec::new());
            for frame in sent.chunks_exact(length) {
                let packet = encode_packet(&mut encoder, frame);
                assert_eq!(sample_count(&packet), length);
                decoder.decode_packet(&packet, &mut pcm);
                power_ratio.extend_from_slice(&pcm);
            }
            let power_ratio = power(&power_ratio[1_600..]) / power(&sent);
            assert!((0.7..1.3).contains(&power_ratio), "{length}: {power_ratio}");
        }
        assert!(encode_packet(&mut Encoder::new(), &[]).is_empty());
    }

    #[test]
    fn lost_packet_is_recovered_from_fec() {
        let (mut encoder, mut decoder) = (Encoder::new(), Decoder::new());
        let mut pcm = Vec::new();
        let sent = tone(8_000);
        let (frames, _) = sent.as_chunks::<160>();
        let packets: Vec<_> = frames.iter().map(|frame| encode_packet(&mut encoder, frame)).collect();
        for (n, packet) in packets.iter().enumerate() {
            if n == 30 {
                continue;
            }
            if n == 31 {
                decoder.decode_fec(packet, &mut pcm);
                let power_ratio = power(&pcm) / power(&sent);
                assert!(pcm.len() == 160 && power_ratio > 0.3, "{power_ratio}");
            }
            decoder.decode_packet(packet, &mut pcm);
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_decode_to_at_most_one_packet(
            bytes in proptest::collection::vec(any::<u8>(), 0..200),
        ) {
            let (mut decoder, mut pcm) = (Decoder::new(), Vec::new());
            for _ in 0..2 {
                decoder.decode_fec(&bytes, &mut pcm);
                decoder.decode_packet(&bytes, &mut pcm);
                prop_assert!(pcm.len() <= PACKET_MAX);
            }
        }
    }
}
