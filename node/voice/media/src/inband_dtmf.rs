//! Keys as tones within the audio (ITU-T Q.23): each is a pair of frequencies, one of a row and one
//! of a column of the keypad.
//!
//! The receiver looks at blocks of 102 samples (12.75 ms). A press begins with two blocks in a row
//! that hold the same pair, and ends with two that do not, so that neither a word nor a lost packet
//! counts as one. Levels and tolerances follow ITU-T Q.24. A press is reported at its end, as
//! telephone events are.
//!
//! Where a packet is missing, a new block begins: the two ends of the gap do not fit together. What was
//! lost counts neither for a press nor against it.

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
/// Samples of a block. Its frequencies are told apart as well as the rows need it.
const BLOCK: u16 = 102;
/// A packet that is older than the newest by at most this much (0.5 s) was overtaken by others. An older
/// one means that the sender began anew.
const OVERTAKEN_MAX: i32 = 4_000;
/// Samples in a millisecond.
const PER_MS: u32 = 8;
/// Samples in a second.
const RATE: f32 = 8_000.0;

/// Square of the smallest amplitude that counts: −36 dBm0 for each frequency.
const QUIETEST: f32 = 130_000.0;
/// One of the two may be stronger than the other by this factor (10 dB). Lines make up to 8 dB of
/// difference, and in so short a block the stronger one changes what is measured of the weaker one.
const TWIST: f32 = 10.0;
/// Each of the two is stronger than the others of its group by this factor (6 dB). If it is weak, the
/// strong one of the other group makes these seem stronger.
const ABOVE_OTHERS: f32 = 4.0;
/// Both together have this part of the sound's power. Speech has less.
const SHARE: f32 = 0.8;

/// Amplitude of each frequency that we make: −10 dBm0, as telephone events of ours say.
const LOUDNESS: f64 = 7_200.0;

#[derive(Debug)]
pub(crate) struct InbandDtmfDetector {
    decoder: Decoder,
    /// The samples of the present packet.
    sound: Vec<i16>,
    /// The factor of the resonator (Goertzel) for each frequency.
    factors: [f32; 8],
    /// The samples of the present block, and their number.
    block: [i16; BLOCK as usize],
    filled: usize,
    /// The timestamp that comes next.
    timestamp: Option<u32>,
    /// The key in the block before, and the one that is pressed.
    last: Option<Digit>,
    pressed: Option<Digit>,
    /// Blocks since the press began.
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

    /// Listens to a packet. Each press that ends in it is given to `report`.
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

    /// Puts a packet in its place. False for one that others have overtaken, or that came twice.
    fn goes_on(&mut self, codec: Codec, packet: &Packet<'_>) -> bool {
        let next = self.timestamp.unwrap_or(packet.timestamp);
        let gap = packet.timestamp.wrapping_sub(next) as i32;
        if (-OVERTAKEN_MAX..0).contains(&gap) {
            return false;
        }
        if gap != 0 {
            self.filled = 0;
        }
        let length = u32::try_from(coder::sample_count(codec, packet.payload)).unwrap_or(0);
        self.timestamp = Some(packet.timestamp.wrapping_add(length));
        true
    }

    /// True while a key sounds, or probably begins to.
    #[cfg(test)]
    fn hears_key(&self) -> bool {
        self.pressed.is_some() || self.last.is_some()
    }

    pub(crate) fn active_digit(&self) -> Option<Digit> {
        self.pressed
    }

    /// A key that has sounded last, and whose press has perhaps just begun.
    pub(crate) fn candidate_digit(&self) -> Option<Digit> {
        self.last
    }

    /// Ends a press after which no more audio came.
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
        // Two blocks say something else than the state. Only if they agree, another key is pressed.
        let ended = self.finish(2);
        self.pressed = found.filter(|_| found == last);
        self.blocks = 2;
        ended
    }

    /// Ends the press, if there is one. The last `without` blocks had nothing of it.
    fn finish(&mut self, without: u32) -> Option<ReceivedDigit> {
        let digit = self.pressed.take()?;
        let blocks = self.blocks.saturating_sub(without);
        Some((digit, blocks.saturating_mul(u32::from(BLOCK)) / PER_MS))
    }

    /// The key that sounds in the block just filled. Empties the block.
    fn key_of_block(&mut self) -> Option<Digit> {
        // Squared amplitudes: of all the sound as if it were one tone, and of each frequency.
        let scale = f32::from(BLOCK) / 2.0;
        let power: u64 = self.block.iter().map(|sample| u64::from(sample.unsigned_abs()).pow(2)).sum();
        let all = power as f32 / scale;
        self.filled = 0;
        if all < QUIETEST {
            // Most of a talk is like this, and costs no more.
            return None;
        }
        // All resonators take each sample together, so that the processor works on them side by side.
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

/// The strongest of a group and its place, if it stands out from the others.
fn strongest(group: &[f32]) -> Option<(usize, f32)> {
    let all = group.iter().copied().enumerate();
    let (place, best) = all.max_by(|(_, a), (_, b)| a.total_cmp(b))?;
    let mut others = group.iter().enumerate().filter(|(at, _)| *at != place);
    let stands_out = others.all(|(_, other)| best >= other * ABOVE_OTHERS);
    stands_out.then_some((place, best))
}

/// Writes a part of a key's tone that begins `from` samples after the press. The press lasts
/// `length` samples; silence follows.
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
        // Within the range of the type by construction, so the cast cannot cut.
        *byte = encoder.encode(sample as i16);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clip::Clip;
    use crate::g711::{self, Law};
    use std::time::Duration;

    /// A packet with this sound, so many samples after the first one.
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

    /// The presses that are heard in samples.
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

    /// A press of a key with a pause of 60 ms behind it.
    fn press(key: char, ms: u32) -> Vec<i16> {
        let digit = Digit::from_char(key).expect("a key");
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
        // The same key twice, and the shortest press that must count.
        let twice: Vec<i16> = [press('5', 40), press('5', 40)].concat();
        assert_eq!(heard(&twice).len(), 2);
    }

    #[test]
    fn other_sounds_are_no_keys() {
        let (row, column) = (FREQUENCIES[1], FREQUENCIES[5]);
        for (what, parts) in [
            ("one frequency", vec![(row, 8_000.0)]),
            ("too quiet", vec![(row, 200.0), (column, 200.0)]),
            ("much twisted", vec![(row, 1_000.0), (column, 8_000.0)]),
            ("beside the frequency", vec![(805.0, 8_000.0), (column, 8_000.0)]),
            ("with something else", vec![(row, 4_000.0), (column, 4_000.0), (400.0, 6_000.0)]),
            ("ringing", vec![(425.0, 9_000.0)]),
            (
                "a voice at 154 Hz, with parts near 770 and 1,209 Hz",
                (1..=10_u8).map(|n| (f32::from(n) * 154.0, 2_000.0)).collect(),
            ),
        ] {
            let mut pcm = tones(&parts, 4_000);
            pcm.extend([0; 400]);
            assert_eq!(heard(&pcm), [], "{what}");
        }
        // Shorter than any press that may count.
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
            for word in words.expect("the words of announcements") {
                let path = word.expect("a file").path();
                if path.extension().is_none_or(|ending| ending != "wav") {
                    continue;
                }
                let bytes = std::fs::read(&path).expect("a file that can be read");
                let clip = Clip::from_wav(&bytes).expect("a sound");
                heard_ms += clip.duration_ms();
                let pcm = [clip.pcm(), &[0; 400]].concat();
                assert_eq!(heard(&pcm), [], "{}", path.display());
            }
        }
        assert!(heard_ms > 60_000, "{heard_ms} ms of speech");
    }

    /// A fax that goes over the line as sound must pass without a change.
    #[test]
    fn sounds_of_a_fax_are_no_keys() {
        let mut pcm = tones(&[(1_100.0, 8_000.0)], 4_000);
        pcm.extend(tones(&[(2_100.0, 8_000.0)], 4_000));
        // ITU-T V.21: 300 bits a second, each with one of two frequencies.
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

    /// A phone with Opus that has no telephone events.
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

    /// Each of the two frequencies may have −25 dBm0, and 8 dB more or less than the other.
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
