//! Mono Opus (RFC 6716, RFC 7587) for legs, a whole packet at a time.
//!
//! libopus resamples to and from the engine's 8 kHz itself. A packet holds up to 120 ms, and may carry in-band FEC for
//! the previous one.

use ::opus::{Application, Bitrate, Channels, Repacketizer};

use crate::clip::SAMPLE_RATE;
use crate::limits;

pub(crate) const PACKET_MAX: usize = 960;
/// Frame sizes that libopus can encode, from 120 down to 2.5 ms.
const LENGTHS: [usize; 9] = [960, 800, 640, 480, 320, 160, 80, 40, 20];
/// Frames that fit into a packet.
const FRAMES_MAX: usize = 48;

/// In bit/s. Narrowband speech gains little from more.
const BITS: i32 = 24_000;
/// From 0 to 10. Narrowband speech gains little from more.
const COMPLEXITY: i32 = 5;
/// Expected packet loss. The encoder adds FEC only if this is above zero.
const LOSSES: i32 = 5;

#[derive(Debug)]
pub(crate) struct Encoder {
    /// `None` if allocation failed; then nothing is sent.
    state: Option<::opus::Encoder>,
    /// Combines frames when a packet's duration is not a valid frame size.
    joiner: Option<Repacketizer>,
    /// Samples buffered for the next packet.
    sound: Vec<i16>,
}

impl Encoder {
    pub(crate) fn new() -> Self {
        Self { state: encoder().ok(), joiner: None, sound: Vec::with_capacity(PACKET_MAX) }
    }

    /// Buffers a sample, dropping any beyond the maximum packet duration.
    pub(crate) fn push(&mut self, sample: i16) {
        if self.sound.len() < PACKET_MAX {
            self.sound.push(sample);
        }
    }

    /// Drops the samples of the next packet.
    pub(crate) fn clear(&mut self) {
        self.sound.clear();
    }

    /// Writes the next packet to `packet`. Returns its length, or 0 if there is none.
    pub(crate) fn finish(&mut self, packet: &mut [u8]) -> usize {
        let sound = std::mem::take(&mut self.sound);
        let length = self.encode(&sound, packet).unwrap_or(0);
        self.sound = sound;
        self.sound.clear();
        length
    }

    fn encode(&mut self, sound: &[i16], packet: &mut [u8]) -> Option<usize> {
        let state = self.state.as_mut()?;
        let mut lengths = LENGTHS.into_iter();
        let length = lengths.find(|length| sound.len().is_multiple_of(*length))?;
        if length >= sound.len() {
            return state.encode(sound, packet).ok();
        }
        // For example, G.711 phones may send 30 ms packets.
        let (mut bytes, mut end) = ([0; limits::DATAGRAM_MAX], 0);
        let mut ends = [0; FRAMES_MAX];
        for (frame, place) in sound.chunks_exact(length).zip(&mut ends) {
            end += state.encode(frame, bytes.get_mut(end..)?).ok()?;
            *place = end;
        }
        if self.joiner.is_none() {
            self.joiner = Repacketizer::new().ok();
        }
        let mut joined = self.joiner.as_mut()?.begin();
        let mut begin = 0;
        for end in ends.into_iter().take(sound.len() / length) {
            joined.cat(bytes.get(begin..end)?).ok()?;
            begin = end;
        }
        joined.out(packet).ok()
    }
}

fn encoder() -> ::opus::Result<::opus::Encoder> {
    let mut state = ::opus::Encoder::new(SAMPLE_RATE, Channels::Mono, Application::Voip)?;
    state.set_bitrate(Bitrate::Bits(BITS))?;
    state.set_complexity(COMPLEXITY)?;
    state.set_inband_fec(true)?;
    state.set_packet_loss_perc(LOSSES)?;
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
    pub(crate) fn decode_packet(&mut self, packet: &[u8], sound: &mut Vec<i16>) {
        self.decode(packet, false, sound);
    }

    /// Recovers a lost packet from the FEC in the next one, or conceals it if there is none.
    pub(crate) fn decode_fec(&mut self, next: &[u8], sound: &mut Vec<i16>) {
        self.decode(next, true, sound);
    }

    fn decode(&mut self, packet: &[u8], is_lost: bool, sound: &mut Vec<i16>) {
        sound.clear();
        sound.resize(sample_count(packet), 0);
        if let Some(state) = &mut self.state
            && !sound.is_empty()
            && state.decode(packet, sound, is_lost).is_err()
        {
            self.conceal(sound);
        }
    }

    /// Runs the codec's packet loss concealment. If that fails, `pcm` is unchanged.
    pub(crate) fn conceal(&mut self, sound: &mut [i16]) {
        if let Some(state) = &mut self.state {
            let _ = state.decode(&[], sound, false);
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

    fn packed(encoder: &mut Encoder, sound: &[i16]) -> Vec<u8> {
        let mut packet = vec![0; sound.len().max(20)];
        sound.iter().for_each(|sample| encoder.push(*sample));
        let length = encoder.finish(&mut packet);
        packet.truncate(length);
        packet
    }

    fn power(sound: &[i16]) -> f64 {
        let squares = sound.iter().map(|sample| f64::from(*sample).powi(2));
        squares.sum::<f64>() / sound.len() as f64
    }

    #[test]
    fn packets_last_as_long_as_their_sound() {
        for length in [80, 160, 240, 320, 400, 480, 800, 960] {
            let (mut encoder, mut decoder) = (Encoder::new(), Decoder::new());
            let (sent, mut heard, mut sound) = (tone(4_800), Vec::new(), Vec::new());
            for frame in sent.chunks_exact(length) {
                let packet = packed(&mut encoder, frame);
                assert_eq!(sample_count(&packet), length);
                decoder.decode_packet(&packet, &mut sound);
                heard.extend_from_slice(&sound);
            }
            let heard = power(&heard[1_600..]) / power(&sent);
            assert!((0.7..1.3).contains(&heard), "{length}: {heard}");
        }
        assert!(packed(&mut Encoder::new(), &[]).is_empty());
    }

    #[test]
    fn lost_packet_is_heard_from_the_one_behind_it() {
        let (mut encoder, mut decoder) = (Encoder::new(), Decoder::new());
        let mut sound = Vec::new();
        let sent = tone(8_000);
        let frames: Vec<_> = sent.chunks_exact(160).collect();
        let packets: Vec<_> = frames.iter().map(|one| packed(&mut encoder, one)).collect();
        for (n, packet) in packets.iter().enumerate() {
            if n == 30 {
                continue;
            }
            if n == 31 {
                decoder.decode_fec(packet, &mut sound);
                let heard = power(&sound) / power(&sent);
                assert!(sound.len() == 160 && heard > 0.3, "{heard}");
            }
            decoder.decode_packet(packet, &mut sound);
        }
    }

    proptest! {
        #[test]
        fn any_bytes_give_no_more_than_a_packet(
            bytes in proptest::collection::vec(any::<u8>(), 0..200),
        ) {
            let (mut decoder, mut sound) = (Decoder::new(), Vec::new());
            for _ in 0..2 {
                decoder.decode_fec(&bytes, &mut sound);
                decoder.decode_packet(&bytes, &mut sound);
                prop_assert!(sound.len() <= PACKET_MAX);
            }
        }
    }
}
