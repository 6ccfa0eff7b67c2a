//! Voice activity detection for voicemail and IVR recordings.
//!
//! A fixed threshold cannot separate a quiet talker from a noisy line. Noise and hum are stationary, though, so audio
//! counts as speech if it stays above the recording's own noise floor for the length of a syllable. Ambiguous audio
//! counts as speech.

use strowger_media::RecordingChunk;
use strowger_model::ids::RecordingId;

use crate::recording::assembly::{Layout, RATE};
use crate::recording::catalog::Catalog;

/// Samples in 20 ms.
const FRAME: u8 = 160;
/// The power of A-law's quantisation noise, about -76 dBFS.
const AUDIBLE: f64 = 25.0;
/// Above this power, about -30 dBFS, even a steady signal is not line noise.
const LOUD: f64 = 1e6;
/// Speech exceeds the noise floor by this power ratio, 4 dB.
const MARGIN: f64 = 2.5;
/// The length of a syllable in frames, one of which may be lost or weak. Clicks are shorter and are therefore ignored.
const SYLLABLE: usize = 5;
/// The number of audible frames needed to estimate the noise floor. It exceeds the length of a single word.
const FLOOR_FRAMES: usize = 100;
/// How many samples may be missing from a complete recording. Some always are, because recording starts and stops
/// slightly out of step with the Raft commits, but a longer gap could contain a word.
const MISSING_MAX: u64 = RATE / 2;

/// What a recording contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    Speech,
    Silence,
    /// No speech, but part of the audio is missing, as after a failover.
    Incomplete,
}

/// Classifies a recording that should have `expected` samples.
pub async fn classify(catalog: &Catalog, id: RecordingId, expected: u64) -> Content {
    let layout = Layout::find(&catalog.cluster, id).await;
    let mut is_complete = is_complete(&layout, expected);
    let mut detector = Detector::default();
    for chunk in &layout.chunks {
        match layout.audio(chunk, catalog, id).await {
            Some(audio) => detector.push_chunk(&audio),
            None => is_complete = false,
        }
    }
    match (detector.has_speech(), is_complete) {
        (true, _) => Content::Speech,
        (false, true) => Content::Silence,
        (false, false) => Content::Incomplete,
    }
}

fn is_complete(layout: &Layout, expected: u64) -> bool {
    layout.gaps.is_empty() && layout.samples + MISSING_MAX >= expected
}

/// Measures each frame's power between 250 and 1,400 Hz, where speech is strongest.
#[derive(Default)]
pub(crate) struct Detector {
    high_pass: [f64; 2],
    low_pass: [f64; 2],
    powers: Vec<f64>,
}

impl Detector {
    /// Adds the two interleaved A-law channels of a chunk.
    pub(crate) fn push_chunk(&mut self, audio: &[u8]) {
        let decode = |byte: &u8| f64::from(RecordingChunk::decode_sample(*byte));
        let mono: Vec<f64> = audio.chunks(2).map(|pair| pair.iter().map(decode).sum()).collect();
        self.push_samples(&mono);
    }

    fn push_samples(&mut self, samples: &[f64]) {
        for frame in samples.chunks_exact(FRAME.into()) {
            let mut energy = 0.0;
            for sample in frame {
                // Second-order Butterworth sections at 8 kHz.
                let high = biquad(&mut self.high_pass, [0.8703, -1.7406, -1.7238, 0.7575], *sample);
                let band = biquad(&mut self.low_pass, [0.1675, 0.335, -0.557, 0.227], high);
                energy += band * band;
            }
            self.powers.push(energy / f64::from(FRAME));
        }
    }

    pub(crate) fn has_speech(&self) -> bool {
        let threshold = (self.noise_floor() * MARGIN).min(LOUD);
        self.powers
            .windows(SYLLABLE)
            .any(|frames| frames.iter().filter(|power| **power > threshold).count() >= SYLLABLE - 1)
    }

    /// Estimates the noise floor as the 20th percentile of frame power. Digital silence and the frames next to it are
    /// excluded, because packet loss and DTX do not reflect line noise.
    fn noise_floor(&self) -> f64 {
        let audible = self.powers.iter().filter(|power| **power > AUDIBLE).count();
        if audible < FLOOR_FRAMES.min(self.powers.len() * 3 / 4) {
            return AUDIBLE;
        }
        let inner = self.powers.windows(3).filter(|frames| frames.iter().all(|power| *power > AUDIBLE));
        let mut powers: Vec<f64> = inner.filter_map(|frames| frames.get(1).copied()).collect();
        powers.sort_by(f64::total_cmp);
        powers.get(powers.len() / 5).copied().unwrap_or(AUDIBLE)
    }
}

/// Transposed direct form II, with `b2 = b0`.
fn biquad(state: &mut [f64; 2], [b0, b1, a1, a2]: [f64; 4], input: f64) -> f64 {
    let output = b0 * input + state[0];
    *state = [b1 * input - a1 * output + state[1], b0 * input - a2 * output];
    output
}

#[cfg(test)]
mod tests {
    use strowger_media::Clip;

    use super::*;
    use crate::recording::assembly::{Gap, GapReason};

    fn has_speech(samples: &[f64]) -> bool {
        let mut detector = Detector::default();
        detector.push_samples(samples);
        detector.has_speech()
    }

    fn scaled(samples: &[f64], rms: f64) -> Vec<f64> {
        let count = f64::from(u32::try_from(samples.len()).expect("length fits in u32"));
        let power = samples.iter().map(|value| value * value).sum::<f64>() / count;
        samples.iter().map(|value| value * rms / power.sqrt()).collect()
    }

    /// Six seconds of noise; `colour` is the pole of a low-pass filter.
    fn noise(rms: f64, colour: f64) -> Vec<f64> {
        let (mut seed, mut last) = (1_u32, 0.0);
        let samples = (0..48_000).map(|_| {
            seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            last = colour * last + f64::from(seed) / f64::from(u32::MAX) - 0.5;
            last
        });
        scaled(&samples.collect::<Vec<_>>(), rms)
    }

    #[test]
    fn silence_noise_hum_and_clicks_are_not_speech() {
        assert!(!has_speech(&[]));
        for (rms, colour) in [(0.0, 0.0), (10.0, 0.0), (100.0, 0.0), (1_000.0, 0.0), (30.0, 0.9), (600.0, 0.9)] {
            let mut line = noise(rms, colour);
            assert!(!has_speech(&line) && !has_speech(&line[..8_000]), "{rms}");
            line[20_000..20_100].fill(20_000.0);
            assert!(!has_speech(&line), "{rms} with a click");
            for packets in line.chunks_mut(1_500) {
                packets[..160].fill(0.0);
            }
            line.resize(120_000, 0.0);
            assert!(!has_speech(&line), "{rms} with packet loss, then no RTP");
        }
        for hz in [50.0, 60.0] {
            let hum = (0..48_000).map(|n| 3_000.0 * (f64::from(n) * hz * std::f64::consts::TAU / 8e3).sin());
            assert!(!has_speech(&hum.collect::<Vec<_>>()), "{hz} Hz");
        }
    }

    #[test]
    fn one_quiet_word_is_speech() {
        for digit in 0..10 {
            let path = format!("{}/../../sounds/en/{digit}.wav", env!("CARGO_MANIFEST_DIR"));
            let clip = Clip::from_wav(&std::fs::read(path).expect("a prompt")).expect("WAV");
            let word: Vec<f64> = clip.pcm().iter().copied().map(f64::from).collect();
            // From -60 dBFS on a clean line to an SNR of 6 dB.
            for (level, floor) in [(33.0, 0.0), (60.0, 30.0), (600.0, 300.0)] {
                let mut line = noise(floor, 0.0);
                for (sample, voice) in line[900..].iter_mut().zip(scaled(&word, level)) {
                    *sample += voice;
                }
                assert!(has_speech(&line) && has_speech(&line[..word.len() + 1_600]), "{digit} at {level}");
            }
        }
    }

    #[test]
    fn missing_audio_is_not_silence() {
        let mut layout = Layout { samples: 5 * RATE, ..Layout::default() };
        assert!(is_complete(&layout, 5 * RATE + 800));
        assert!(!is_complete(&layout, 6 * RATE));
        layout.gaps.push(Gap { offset: RATE, samples: RATE, reason: GapReason::Failover });
        assert!(!is_complete(&layout, 5 * RATE));
    }
}
