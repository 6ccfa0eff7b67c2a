//! In-band DTMF detection and generation (ITU-T Q.23).
//!
//! The detector analyses blocks of 102 samples (12.75 ms). A digit starts after two consecutive blocks with the same
//! tone pair and ends after two without it, so neither speech nor a lost packet triggers one. Levels and tolerances
//! follow ITU-T Q.24. As with telephone events, a digit is reported when it ends.
//!
//! After a missing packet a new block starts, because the phase is discontinuous across the gap. Lost audio neither
//! starts nor ends a digit.

use std::array::from_fn;
use std::f32::consts::TAU;
use std::time::Instant;

use crate::codec::{self, Decoder, Encoder};
use crate::dtmf::ReceivedDigit;
use crate::limits;
use crate::rtp::Packet;
use crate::types::{Codec, Digit};

/// Frequencies in Hz: first the rows of the keypad, then its columns.
const FREQUENCIES: [f32; 8] = [697.0, 770.0, 852.0, 941.0, 1_209.0, 1_336.0, 1_477.0, 1_633.0];
/// The keypad, row by row.
const KEYPAD: [char; 16] = ['1', '2', '3', 'A', '4', '5', '6', 'B', '7', '8', '9', 'C', '*', '0', '#', 'D'];
/// Samples per block: enough frequency resolution to separate the rows.
const BLOCK: u16 = 102;
/// A packet up to this much (0.5 s) older than the newest is reordered. An older one means that the sender restarted.
const REORDER_MAX: i32 = 4_000;
const SAMPLES_PER_MS: u32 = 8;
/// Sample rate in Hz.
const RATE: f32 = 8_000.0;

/// Minimum squared amplitude per tone: −36 dBm0.
const POWER_MIN: f32 = 130_000.0;
/// Maximum twist (the level difference between the two tones) as a power ratio: 10 dB. Phone lines cause up to 8 dB,
/// and in a block this short the stronger tone leaks into the weaker one's measurement.
const TWIST: f32 = 10.0;
/// Each tone must exceed the other frequencies of its group (rows or columns) by this power ratio: 6 dB. The margin is
/// small because the other group's tone leaks into those frequencies.
const PEAK_RATIO_MIN: f32 = 4.0;
/// Minimum fraction of the total power in the two tones. Speech has less.
const POWER_RATIO_MIN: f32 = 0.8;

/// Amplitude of each generated tone: −10 dBm0, the volume of our telephone events.
const TONE_AMPLITUDE: f64 = 7_200.0;

#[derive(Debug)]
pub(crate) struct InbandDtmfDetector {
    decoder: Decoder,
    /// Decoded samples of the current packet.
    pcm: Vec<i16>,
    /// The Goertzel coefficient for each frequency.
    coefficients: [f32; 8],
    /// The current block and its fill level.
    block: [i16; BLOCK as usize],
    filled: usize,
    /// The next expected timestamp.
    timestamp: Option<u32>,
    /// The digit in the previous block, and the confirmed digit.
    last: Option<Digit>,
    active: Option<Digit>,
    /// Blocks since the digit started.
    blocks: u32,
    last_packet_at: Option<Instant>,
}

impl InbandDtmfDetector {
    pub(crate) fn new() -> Self {
        Self {
            decoder: Decoder::new(Codec::Pcma),
            pcm: Vec::new(),
            coefficients: FREQUENCIES.map(|hz| 2.0 * (TAU * hz / RATE).cos()),
            block: [0; BLOCK as usize],
            filled: 0,
            timestamp: None,
            last: None,
            active: None,
            blocks: 0,
            last_packet_at: None,
        }
    }

    /// The next packet begins a new stream.
    pub(crate) fn restart(&mut self) {
        self.timestamp = None;
    }

    /// Analyses a packet and calls `report` for each digit that ends in it.
    pub(crate) fn feed(
        &mut self,
        codec: Codec,
        packet: &Packet<'_>,
        now: Instant,
        mut report: impl FnMut(ReceivedDigit),
    ) {
        self.last_packet_at = Some(now);
        if !self.advance(codec, packet) {
            return;
        }
        let mut pcm = std::mem::take(&mut self.pcm);
        self.decoder.decode_tones(codec, packet.payload, &mut pcm);
        let mut rest = pcm.as_slice();
        while !rest.is_empty() {
            let count = rest.len().min(self.block.len() - self.filled);
            self.block[self.filled..][..count].copy_from_slice(&rest[..count]);
            rest = &rest[count..];
            self.filled += count;
            if self.filled >= self.block.len()
                && let Some(ended) = self.end_block()
            {
                report(ended);
            }
        }
        self.pcm = pcm;
    }

    /// Advances the expected timestamp. False for a reordered or duplicate packet.
    fn advance(&mut self, codec: Codec, packet: &Packet<'_>) -> bool {
        let next = self.timestamp.unwrap_or(packet.timestamp);
        let gap = packet.timestamp.wrapping_sub(next) as i32;
        if (-REORDER_MAX..0).contains(&gap) {
            return false;
        }
        // The phase is discontinuous across a gap, so a block that spans it would be misread.
        if gap != 0 {
            self.filled = 0;
        }
        let length = u32::try_from(codec::sample_count(codec, packet.payload)).unwrap_or(0);
        self.timestamp = Some(packet.timestamp.wrapping_add(length));
        true
    }

    /// True while a digit is active or may be starting.
    #[cfg(test)]
    fn has_tone(&self) -> bool {
        self.active.is_some() || self.last.is_some()
    }

    pub(crate) fn active_digit(&self) -> Option<Digit> {
        self.active
    }

    /// The digit in the latest block, which may not be confirmed yet.
    pub(crate) fn candidate_digit(&self) -> Option<Digit> {
        self.last
    }

    /// Ends a digit after the audio has stopped.
    pub(crate) fn expire(&mut self, now: Instant) -> Option<ReceivedDigit> {
        let idle = now.saturating_duration_since(self.last_packet_at?);
        if idle < limits::DIGIT_TIMEOUT {
            return None;
        }
        self.last = None;
        self.finish(0)
    }

    fn end_block(&mut self) -> Option<ReceivedDigit> {
        let found = self.detect_digit();
        let last = std::mem::replace(&mut self.last, found);
        self.blocks = self.blocks.saturating_add(1);
        if found == self.active || last == self.active {
            return None;
        }
        // Two blocks differ from the active digit. A new digit starts only if they agree.
        let ended = self.finish(2);
        self.active = found.filter(|_| found == last);
        self.blocks = 2;
        ended
    }

    /// Ends the active digit, if any, excluding the last `trailing` blocks from its duration.
    fn finish(&mut self, trailing: u32) -> Option<ReceivedDigit> {
        let digit = self.active.take()?;
        let blocks = self.blocks.saturating_sub(trailing);
        Some((digit, blocks.saturating_mul(u32::from(BLOCK)) / SAMPLES_PER_MS))
    }

    /// Detects the digit in the full block, and resets the block.
    fn detect_digit(&mut self) -> Option<Digit> {
        // Squared amplitudes: of the whole signal as if it were one tone, then of each frequency.
        let scale = f32::from(BLOCK) / 2.0;
        let power: u64 = self.block.iter().map(|sample| u64::from(sample.unsigned_abs()).pow(2)).sum();
        let total = power as f32 / scale;
        self.filled = 0;
        if total < POWER_MIN {
            // Fast path: most blocks of a call are quiet.
            return None;
        }
        // Run all Goertzel filters in lockstep, so that the loop vectorises.
        let (mut last, mut before) = ([0.0_f32; 8], [0.0_f32; 8]);
        for sample in &self.block {
            let next = from_fn(|n| self.coefficients[n] * last[n] + (f32::from(*sample) - before[n]));
            before = std::mem::replace(&mut last, next);
        }
        let powers: [f32; 8] = from_fn(|n| {
            let (coefficient, last, before) = (self.coefficients[n], last[n], before[n]);
            (last * last + before * before - coefficient * last * before) / (scale * scale)
        });

        let (rows, columns) = powers.split_at(4);
        let (row, low) = strongest(rows)?;
        let (column, high) = strongest(columns)?;
        let is_digit = low.min(high) >= POWER_MIN
            && high <= low * TWIST
            && low <= high * TWIST
            && low + high >= total * POWER_RATIO_MIN;
        let key = KEYPAD.get(row * 4 + column).filter(|_| is_digit)?;
        Digit::from_char(*key)
    }
}

/// The index and power of a group's strongest tone, if it dominates the others.
fn strongest(group: &[f32]) -> Option<(usize, f32)> {
    let candidates = group.iter().copied().enumerate();
    let (index, best) = candidates.max_by(|(_, a), (_, b)| a.total_cmp(b))?;
    let mut others = group.iter().enumerate().filter(|(at, _)| *at != index);
    let dominates = others.all(|(_, other)| best >= other * PEAK_RATIO_MIN);
    dominates.then_some((index, best))
}

/// Writes a digit's tone from sample offset `from`. The tone lasts `length` samples; silence follows.
pub(crate) fn write_tone(digit: Digit, from: u32, length: u32, encoder: &mut Encoder, out: &mut [u8]) {
    let key = KEYPAD.iter().position(|key| *key == digit.as_char());
    let key = key.unwrap_or_default();
    let pair = [FREQUENCIES[key / 4], FREQUENCIES[4 + key % 4]];
    for (at, byte) in (from..).zip(out) {
        let wave = |hz: f32| {
            let cycles = f64::from(hz) * f64::from(at) / f64::from(RATE);
            (std::f64::consts::TAU * cycles).sin()
        };
        let sample = if at < length { pair.into_iter().map(wave).sum::<f64>() * TONE_AMPLITUDE } else { 0.0 };
        // In range by construction, so the cast cannot saturate.
        *byte = encoder.encode(sample as i16);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clip::Clip;
    use crate::g711::{self, Law};
    use std::time::Duration;

    /// A packet with timestamp `at`.
    fn packet(at: usize, payload: &[u8]) -> Packet<'_> {
        Packet {
            marker: false,
            payload_type: 8,
            sequence: 0,
            timestamp: u32::try_from(at).expect("short"),
            ssrc: 1,
            payload,
        }
    }

    fn encoded(samples: &[i16]) -> Vec<u8> {
        let samples = samples.iter();
        samples.map(|sample| g711::encode(Law::A, *sample)).collect()
    }

    /// The digits detected in `pcm`, with their durations.
    fn detect(pcm: &[i16]) -> Vec<(char, u32)> {
        let (mut detector, mut found) = (InbandDtmfDetector::new(), Vec::new());
        let mut collect = |(digit, ms): ReceivedDigit| found.push((digit.as_char(), ms));
        for (index, samples) in pcm.chunks(160).enumerate() {
            let bytes = encoded(samples);
            let packet = packet(index * 160, &bytes);
            detector.feed(Codec::Pcma, &packet, Instant::now(), &mut collect);
        }
        found
    }

    fn tones(parts: &[(f32, f32)], samples: u16) -> Vec<i16> {
        let sample = |n: u16| {
            let parts = parts.iter();
            let waves = parts.map(|(hz, amplitude)| (TAU * hz * f32::from(n) / RATE).sin() * amplitude);
            waves.sum::<f32>() as i16
        };
        (0..samples).map(sample).collect()
    }

    /// A digit's tone followed by 60 ms of silence.
    fn press(key: char, ms: u32) -> Vec<i16> {
        let digit = Digit::from_char(key).expect("valid digit");
        let length = ms * SAMPLES_PER_MS;
        let mut bytes = vec![0; usize::try_from(length + 60 * SAMPLES_PER_MS).expect("short")];
        write_tone(digit, 0, length, &mut Encoder::new(Codec::Pcmu), &mut bytes);
        let samples = bytes.iter().map(|byte| g711::decode(Law::Mu, *byte));
        samples.collect()
    }

    #[test]
    fn every_generated_digit_is_detected_once() {
        let keys = "1234567890*#ABCD";
        let pcm: Vec<i16> = keys.chars().flat_map(|key| press(key, 60)).collect();
        let found = detect(&pcm);
        let digits: String = found.iter().map(|(key, _)| *key).collect();
        assert_eq!(digits, keys);
        let fits = |ms: &u32| (35..=75).contains(ms);
        assert!(found.iter().all(|(_, ms)| fits(ms)), "{found:?}");
        // A repeated digit, at the minimum duration that must be detected.
        let twice: Vec<i16> = [press('5', 40), press('5', 40)].concat();
        assert_eq!(detect(&twice).len(), 2);
    }

    #[test]
    fn other_tones_are_rejected() {
        let (row, column) = (FREQUENCIES[1], FREQUENCIES[5]);
        for (what, parts) in [
            ("one frequency", vec![(row, 8_000.0)]),
            ("too quiet", vec![(row, 200.0), (column, 200.0)]),
            ("excessive twist", vec![(row, 1_000.0), (column, 8_000.0)]),
            ("off frequency", vec![(805.0, 8_000.0), (column, 8_000.0)]),
            ("with a third tone", vec![(row, 4_000.0), (column, 4_000.0), (400.0, 6_000.0)]),
            ("ringing", vec![(425.0, 9_000.0)]),
            (
                "a voice at 154 Hz, with harmonics near 770 and 1,209 Hz",
                (1..=10_u8).map(|n| (f32::from(n) * 154.0, 2_000.0)).collect(),
            ),
        ] {
            let mut pcm = tones(&parts, 4_000);
            pcm.extend([0; 400]);
            assert_eq!(detect(&pcm), [], "{what}");
        }
        // Below the minimum duration.
        let mut blip = tones(&[(row, 7_000.0), (column, 7_000.0)], 120);
        blip.extend([0; 400]);
        assert_eq!(detect(&blip), []);
    }

    #[test]
    fn speech_causes_no_talk_off() {
        let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/../../sounds");
        let mut speech_ms = 0;
        for language in ["en", "zh"] {
            let entries = std::fs::read_dir(format!("{dir}/{language}"));
            for entry in entries.expect("prompt directory") {
                let path = entry.expect("directory entry").path();
                if path.extension().is_none_or(|extension| extension != "wav") {
                    continue;
                }
                let bytes = std::fs::read(&path).expect("readable file");
                let clip = Clip::from_wav(&bytes).expect("valid WAV");
                speech_ms += clip.duration_ms();
                let pcm = [clip.pcm(), &[0; 400]].concat();
                assert_eq!(detect(&pcm), [], "{}", path.display());
            }
        }
        assert!(speech_ms > 60_000, "{speech_ms} ms of speech");
    }

    /// Fax pass-through must be left untouched.
    #[test]
    fn fax_tones_are_not_digits() {
        let mut pcm = tones(&[(1_100.0, 8_000.0)], 4_000);
        pcm.extend(tones(&[(2_100.0, 8_000.0)], 4_000));
        // ITU-T V.21: FSK at 300 bit/s.
        for pair in [[980.0, 1_180.0], [1_650.0, 1_850.0]] {
            let mut phase = 0.0_f32;
            for at in 0..24_000_u32 {
                let index = at * 300 / 8_000;
                let bit = index.wrapping_mul(0x9e37_79b9) >> 31;
                let hz = if bit == 0 { pair[0] } else { pair[1] };
                phase = (phase + TAU * hz / RATE) % TAU;
                pcm.push((phase.sin() * 8_000.0) as i16);
            }
        }
        let mut detector = InbandDtmfDetector::new();
        for (index, samples) in pcm.chunks(160).enumerate() {
            let bytes = encoded(samples);
            let packet = packet(index * 160, &bytes);
            detector.feed(Codec::Pcma, &packet, Instant::now(), |key| panic!("{key:?}"));
            assert!(!detector.has_tone(), "in packet {index}");
        }
    }

    #[test]
    fn frequency_and_level_deviations_are_tolerated() {
        let (row, column) = (FREQUENCIES[2], FREQUENCIES[6]);
        for parts in [
            [(row * 1.01, 6_000.0), (column * 0.99, 6_000.0)],
            [(row, 4_500.0), (column, 6_000.0)],
            [(row, 8_000.0), (column, 4_000.0)],
            [(row, 600.0), (column, 600.0)],
        ] {
            let mut pcm = tones(&parts, 800);
            pcm.extend([0; 400]);
            let digits: Vec<char> = detect(&pcm).into_iter().map(|(key, _)| key).collect();
            assert_eq!(digits, ['9'], "{parts:?}");
        }
    }

    /// For Opus endpoints without telephone events.
    #[test]
    fn digits_are_detected_in_opus() {
        let pcm: Vec<i16> = "159#".chars().flat_map(|key| press(key, 100)).collect();
        let (mut encoder, mut detector) = (Encoder::new(Codec::Opus), InbandDtmfDetector::new());
        let mut digits = Vec::new();
        for (index, samples) in pcm.as_chunks::<160>().0.iter().enumerate() {
            let mut bytes = [0; 160];
            for (byte, sample) in bytes.iter_mut().zip(samples) {
                *byte = encoder.encode(*sample);
            }
            let length = encoder.finish(&mut bytes);
            let packet = packet(index * 160, &bytes[..length]);
            let collect = |(digit, _): ReceivedDigit| digits.push(digit.as_char());
            detector.feed(Codec::Opus, &packet, Instant::now(), collect);
        }
        assert_eq!(digits, ['1', '5', '9', '#']);
    }

    /// Each tone may be as low as −25 dBm0, with 8 dB of twist either way.
    #[test]
    fn every_digit_is_detected_at_low_level_or_with_twist() {
        for (index, key) in KEYPAD.into_iter().enumerate() {
            let (row, column) = (FREQUENCIES[index / 4], FREQUENCIES[4 + index % 4]);
            for (low, high) in [(1_250.0, 1_250.0), (5_000.0, 2_000.0), (2_000.0, 5_000.0)] {
                let mut pcm = tones(&[(row, low), (column, high)], 800);
                pcm.extend([0; 400]);
                let digits: Vec<char> = detect(&pcm).into_iter().map(|(key, _)| key).collect();
                assert_eq!(digits, [key], "{low} {high}");
            }
        }
    }

    #[test]
    fn digit_ends_when_audio_stops() {
        let now = Instant::now();
        let mut detector = InbandDtmfDetector::new();
        let bytes: Vec<u8> = press('#', 100).iter().take(800).map(|sample| g711::encode(Law::A, *sample)).collect();
        let packet = packet(0, &bytes);
        detector.feed(Codec::Pcma, &packet, now, |ended| panic!("{ended:?}"));
        assert!(detector.has_tone());
        assert_eq!(detector.expire(now + Duration::from_millis(100)), None);
        let ended = detector.expire(now + limits::DIGIT_TIMEOUT);
        assert_eq!(ended.map(|(digit, _)| digit.as_char()), Some('#'));
        assert!(!detector.has_tone());
        assert_eq!(detector.expire(now + Duration::from_secs(9)), None);
    }
}
