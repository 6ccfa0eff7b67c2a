//! In-band DTMF detection and generation (ITU-T Q.23).
//!
//! The detector analyses blocks of 102 samples (12.75 ms). A digit starts after two consecutive blocks with the same
//! tone pair and ends after two without it, so neither speech nor a lost packet triggers one. Levels and tolerances
//! follow ITU-T Q.24. Like telephone events, a digit is reported when it ends.
//!
//! A missing packet starts a new block, because the phase is discontinuous across the gap. Lost audio counts neither
//! for nor against a digit.

use std::array::from_fn;
use std::f32::consts::TAU;
use std::time::Instant;

use crate::coder::{self, Decoder, Encoder};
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
const OVERTAKEN_MAX: i32 = 4_000;
const PER_MS: u32 = 8;
/// Sample rate in Hz.
const RATE: f32 = 8_000.0;

/// Minimum squared amplitude per tone: −36 dBm0.
const QUIETEST: f32 = 130_000.0;
/// Maximum twist as a power ratio (10 dB). Lines add up to 8 dB, and in a block this short the stronger tone leaks into
/// the weaker one's measurement.
const TWIST: f32 = 10.0;
/// Each tone must exceed the rest of its group by this power ratio (6 dB). For a weak tone, leakage from the other
/// group inflates the rest.
const ABOVE_OTHERS: f32 = 4.0;
/// Minimum fraction of the total power in the two tones. Speech has less.
const SHARE: f32 = 0.8;

/// Amplitude of each generated tone: −10 dBm0, the volume of our telephone events.
const LOUDNESS: f64 = 7_200.0;

#[derive(Debug)]
pub(crate) struct InbandDtmfDetector {
    decoder: Decoder,
    /// Decoded samples of the current packet.
    sound: Vec<i16>,
    /// The Goertzel coefficient for each frequency.
    factors: [f32; 8],
    /// The current block and its fill level.
    block: [i16; BLOCK as usize],
    filled: usize,
    /// The next expected timestamp.
    timestamp: Option<u32>,
    /// The digit in the previous block, and the confirmed digit.
    last: Option<Digit>,
    pressed: Option<Digit>,
    /// Blocks since the digit started.
    blocks: u32,
    heard_at: Option<Instant>,
}

impl InbandDtmfDetector {
    pub(crate) fn new() -> Self {
        Self {
            decoder: Decoder::new(Codec::Pcma),
            sound: Vec::new(),
            factors: FREQUENCIES.map(|hz| 2.0 * (TAU * hz / RATE).cos()),
            block: [0; BLOCK as usize],
            filled: 0,
            timestamp: None,
            last: None,
            pressed: None,
            blocks: 0,
            heard_at: None,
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
        self.heard_at = Some(now);
        if !self.goes_on(codec, packet) {
            return;
        }
        let mut sound = std::mem::take(&mut self.sound);
        self.decoder.decode_tones(codec, packet.payload, &mut sound);
        let mut rest = sound.as_slice();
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
        self.sound = sound;
    }

    /// Advances the expected timestamp. False for a reordered or duplicate packet.
    fn goes_on(&mut self, codec: Codec, packet: &Packet<'_>) -> bool {
        let next = self.timestamp.unwrap_or(packet.timestamp);
        let gap = packet.timestamp.wrapping_sub(next) as i32;
        if (-OVERTAKEN_MAX..0).contains(&gap) {
            return false;
        }
        // The phase is discontinuous across a gap, so a block that spans it would be misread.
        if gap != 0 {
            self.filled = 0;
        }
        let length = u32::try_from(coder::sample_count(codec, packet.payload)).unwrap_or(0);
        self.timestamp = Some(packet.timestamp.wrapping_add(length));
        true
    }

    /// True while a digit is active or may be starting.
    #[cfg(test)]
    fn hears_key(&self) -> bool {
        self.pressed.is_some() || self.last.is_some()
    }

    pub(crate) fn active_digit(&self) -> Option<Digit> {
        self.pressed
    }

    /// The digit in the latest block, which may not be confirmed yet.
    pub(crate) fn candidate_digit(&self) -> Option<Digit> {
        self.last
    }

    /// Ends a digit after the audio has stopped.
    pub(crate) fn expire(&mut self, now: Instant) -> Option<ReceivedDigit> {
        let quiet = now.saturating_duration_since(self.heard_at?);
        if quiet < limits::DIGIT_TIMEOUT {
            return None;
        }
        self.last = None;
        self.finish(0)
    }

    fn end_block(&mut self) -> Option<ReceivedDigit> {
        let found = self.key_of_block();
        let last = std::mem::replace(&mut self.last, found);
        self.blocks = self.blocks.saturating_add(1);
        if found == self.pressed || last == self.pressed {
            return None;
        }
        // Two blocks differ from the active digit. A new digit starts only if they agree.
        let ended = self.finish(2);
        self.pressed = found.filter(|_| found == last);
        self.blocks = 2;
        ended
    }

    /// Ends the active digit, if any, excluding the last `trailing` blocks from its duration.
    fn finish(&mut self, without: u32) -> Option<ReceivedDigit> {
        let digit = self.pressed.take()?;
        let blocks = self.blocks.saturating_sub(without);
        Some((digit, blocks.saturating_mul(u32::from(BLOCK)) / PER_MS))
    }

    /// Detects the digit in the full block, and resets the block.
    fn key_of_block(&mut self) -> Option<Digit> {
        // Squared amplitudes: of the whole signal as if it were one tone, then of each frequency.
        let scale = f32::from(BLOCK) / 2.0;
        let power: u64 = self.block.iter().map(|sample| u64::from(sample.unsigned_abs()).pow(2)).sum();
        let all = power as f32 / scale;
        self.filled = 0;
        if all < QUIETEST {
            // Fast path: most blocks of a call are quiet.
            return None;
        }
        // Run all Goertzel filters in lockstep, so that the loop vectorises.
        let (mut last, mut before) = ([0.0_f32; 8], [0.0_f32; 8]);
        for sample in &self.block {
            let next = from_fn(|n| self.factors[n] * last[n] + (f32::from(*sample) - before[n]));
            before = std::mem::replace(&mut last, next);
        }
        let strengths: [f32; 8] = from_fn(|n| {
            let (factor, last, before) = (self.factors[n], last[n], before[n]);
            (last * last + before * before - factor * last * before) / (scale * scale)
        });

        let (rows, columns) = strengths.split_at(4);
        let (row, low) = strongest(rows)?;
        let (column, high) = strongest(columns)?;
        let is_key =
            low.min(high) >= QUIETEST && high <= low * TWIST && low <= high * TWIST && low + high >= all * SHARE;
        let key = KEYPAD.get(row * 4 + column).filter(|_| is_key)?;
        Digit::from_char(*key)
    }
}

/// The index and power of a group's strongest tone, if it dominates the others.
fn strongest(group: &[f32]) -> Option<(usize, f32)> {
    let all = group.iter().copied().enumerate();
    let (place, best) = all.max_by(|(_, a), (_, b)| a.total_cmp(b))?;
    let mut others = group.iter().enumerate().filter(|(at, _)| *at != place);
    let stands_out = others.all(|(_, other)| best >= other * ABOVE_OTHERS);
    stands_out.then_some((place, best))
}

/// Writes a digit's tone from sample offset `from`. The tone lasts `length` samples; silence follows.
pub(crate) fn write_tone(digit: Digit, from: u32, length: u32, encoder: &mut Encoder, out: &mut [u8]) {
    let key = KEYPAD.iter().position(|key| *key == digit.as_char());
    let key = key.unwrap_or_default();
    let pair = [FREQUENCIES[key / 4], FREQUENCIES[4 + key % 4]];
    for (at, byte) in (from..).zip(out) {
        let wave = |hz: f32| {
            let turns = f64::from(hz) * f64::from(at) / f64::from(RATE);
            (std::f64::consts::TAU * turns).sin()
        };
        let sample = if at < length { pair.into_iter().map(wave).sum::<f64>() * LOUDNESS } else { 0.0 };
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

    fn encoded(sound: &[i16]) -> Vec<u8> {
        let samples = sound.iter();
        samples.map(|sample| g711::encode(Law::A, *sample)).collect()
    }

    /// The digits detected in `pcm`, with their durations.
    fn heard(pcm: &[i16]) -> Vec<(char, u32)> {
        let (mut ear, mut found) = (InbandDtmfDetector::new(), Vec::new());
        let mut note = |(digit, ms): ReceivedDigit| found.push((digit.as_char(), ms));
        for (number, sound) in pcm.chunks(160).enumerate() {
            let bytes = encoded(sound);
            let packet = packet(number * 160, &bytes);
            ear.feed(Codec::Pcma, &packet, Instant::now(), &mut note);
        }
        found
    }

    fn tones(parts: &[(f32, f32)], samples: u16) -> Vec<i16> {
        let sample = |n: u16| {
            let parts = parts.iter();
            let waves = parts.map(|(hz, loud)| (TAU * hz * f32::from(n) / RATE).sin() * loud);
            waves.sum::<f32>() as i16
        };
        (0..samples).map(sample).collect()
    }

    /// A digit's tone followed by 60 ms of silence.
    fn press(key: char, ms: u32) -> Vec<i16> {
        let digit = Digit::from_char(key).expect("valid digit");
        let length = ms * PER_MS;
        let mut bytes = vec![0; usize::try_from(length + 60 * PER_MS).expect("short")];
        write_tone(digit, 0, length, &mut Encoder::new(Codec::Pcmu), &mut bytes);
        let samples = bytes.iter().map(|byte| g711::decode(Law::Mu, *byte));
        samples.collect()
    }

    #[test]
    fn every_key_that_is_made_is_recognised_once() {
        let keys = "1234567890*#ABCD";
        let pcm: Vec<i16> = keys.chars().flat_map(|key| press(key, 60)).collect();
        let found = heard(&pcm);
        let names: String = found.iter().map(|(key, _)| *key).collect();
        assert_eq!(names, keys);
        let fits = |ms: &u32| (35..=75).contains(ms);
        assert!(found.iter().all(|(_, ms)| fits(ms)), "{found:?}");
        // A repeated digit, at the minimum duration that must be detected.
        let twice: Vec<i16> = [press('5', 40), press('5', 40)].concat();
        assert_eq!(heard(&twice).len(), 2);
    }

    #[test]
    fn other_sounds_are_no_keys() {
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
            assert_eq!(heard(&pcm), [], "{what}");
        }
        // Below the minimum duration.
        let mut blip = tones(&[(row, 7_000.0), (column, 7_000.0)], 120);
        blip.extend([0; 400]);
        assert_eq!(heard(&blip), []);
    }

    #[test]
    fn speech_is_no_key() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../sounds");
        let mut heard_ms = 0;
        for language in ["en", "zh"] {
            let words = std::fs::read_dir(format!("{folder}/{language}"));
            for word in words.expect("prompt directory") {
                let path = word.expect("directory entry").path();
                if path.extension().is_none_or(|ending| ending != "wav") {
                    continue;
                }
                let bytes = std::fs::read(&path).expect("readable file");
                let clip = Clip::from_wav(&bytes).expect("valid WAV");
                heard_ms += clip.duration_ms();
                let pcm = [clip.pcm(), &[0; 400]].concat();
                assert_eq!(heard(&pcm), [], "{}", path.display());
            }
        }
        assert!(heard_ms > 60_000, "{heard_ms} ms of speech");
    }

    /// Fax pass-through must be left untouched.
    #[test]
    fn sounds_of_a_fax_are_no_keys() {
        let mut pcm = tones(&[(1_100.0, 8_000.0)], 4_000);
        pcm.extend(tones(&[(2_100.0, 8_000.0)], 4_000));
        // ITU-T V.21: FSK at 300 bit/s.
        for pair in [[980.0, 1_180.0], [1_650.0, 1_850.0]] {
            let mut phase = 0.0_f32;
            for at in 0..24_000_u32 {
                let number = at * 300 / 8_000;
                let bit = number.wrapping_mul(0x9e37_79b9) >> 31;
                let hz = if bit == 0 { pair[0] } else { pair[1] };
                phase = (phase + TAU * hz / RATE) % TAU;
                pcm.push((phase.sin() * 8_000.0) as i16);
            }
        }
        let mut ear = InbandDtmfDetector::new();
        for (number, sound) in pcm.chunks(160).enumerate() {
            let bytes = encoded(sound);
            let packet = packet(number * 160, &bytes);
            ear.feed(Codec::Pcma, &packet, Instant::now(), |key| panic!("{key:?}"));
            assert!(!ear.hears_key(), "in packet {number}");
        }
    }

    #[test]
    fn deviations_that_senders_may_have_are_tolerated() {
        let (row, column) = (FREQUENCIES[2], FREQUENCIES[6]);
        for parts in [
            [(row * 1.01, 6_000.0), (column * 0.99, 6_000.0)],
            [(row, 4_500.0), (column, 6_000.0)],
            [(row, 8_000.0), (column, 4_000.0)],
            [(row, 600.0), (column, 600.0)],
        ] {
            let mut pcm = tones(&parts, 800);
            pcm.extend([0; 400]);
            let names: Vec<char> = heard(&pcm).into_iter().map(|(key, _)| key).collect();
            assert_eq!(names, ['9'], "{parts:?}");
        }
    }

    /// For Opus endpoints without telephone events.
    #[test]
    fn keys_are_recognised_in_opus() {
        let pcm: Vec<i16> = "159#".chars().flat_map(|key| press(key, 100)).collect();
        let (mut encoder, mut ear) = (Encoder::new(Codec::Opus), InbandDtmfDetector::new());
        let mut names = Vec::new();
        for (number, sound) in pcm.chunks_exact(160).enumerate() {
            let mut bytes = [0; 160];
            for (byte, sample) in bytes.iter_mut().zip(sound) {
                *byte = encoder.encode(*sample);
            }
            let length = encoder.finish(&mut bytes);
            let packet = packet(number * 160, &bytes[..length]);
            let note = |(digit, _): ReceivedDigit| names.push(digit.as_char());
            ear.feed(Codec::Opus, &packet, Instant::now(), note);
        }
        assert_eq!(names, ['1', '5', '9', '#']);
    }

    /// Each tone may be as low as −25 dBm0, with 8 dB of twist either way.
    #[test]
    fn every_key_is_recognised_when_weak_or_uneven() {
        for (place, key) in KEYPAD.into_iter().enumerate() {
            let (row, column) = (FREQUENCIES[place / 4], FREQUENCIES[4 + place % 4]);
            for (low, high) in [(1_250.0, 1_250.0), (5_000.0, 2_000.0), (2_000.0, 5_000.0)] {
                let mut pcm = tones(&[(row, low), (column, high)], 800);
                pcm.extend([0; 400]);
                let names: Vec<char> = heard(&pcm).into_iter().map(|(key, _)| key).collect();
                assert_eq!(names, [key], "{low} {high}");
            }
        }
    }

    #[test]
    fn press_ends_when_the_audio_does() {
        let now = Instant::now();
        let mut ear = InbandDtmfDetector::new();
        let bytes: Vec<u8> = press('#', 100).iter().take(800).map(|sample| g711::encode(Law::A, *sample)).collect();
        let packet = packet(0, &bytes);
        ear.feed(Codec::Pcma, &packet, now, |ended| panic!("{ended:?}"));
        assert!(ear.hears_key());
        assert_eq!(ear.expire(now + Duration::from_millis(100)), None);
        let ended = ear.expire(now + limits::DIGIT_TIMEOUT);
        assert_eq!(ended.map(|(digit, _)| digit.as_char()), Some('#'));
        assert!(!ear.hears_key());
        assert_eq!(ear.expire(now + Duration::from_secs(9)), None);
    }
}
