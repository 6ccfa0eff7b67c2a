//! Call progress tones (ITU-T E.180), rendered to clips.
//!
//! One cadence is rendered and looped. Frequencies are whole hertz and continuous tones last whole seconds, so the loop
//! is seamless.

use std::f64::consts::TAU;
use std::sync::{Arc, OnceLock};

use crate::clip::{Clip, SAMPLE_RATE};
use crate::tone_zone::ToneZone;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Tone {
    /// Continuous 425 Hz.
    Dial,
    Ringback(ToneZone),
    Busy(ToneZone),
    Congestion(ToneZone),
    /// Two short 600 Hz bursts, then silence: the request succeeded.
    Confirmation,
    /// Two low, falling tones, then silence: the request was refused.
    Refusal,
    /// 1400 Hz for 400 ms every 15 s: the call is recorded.
    Recording,
    /// A continuous tone, in hertz (below 4000).
    Sine(u16),
    /// Two continuous tones, in hertz (below 4000).
    Dual(u16, u16),
}

/// Peak of a tone, −10 dB of full scale.
const PEAK: f64 = 10_362.0;
/// Samples over which a burst fades in and out, 4 ms, so that it does not click.
const RAMP: usize = 32;

/// A cadence segment: two frequencies (0 = none) and milliseconds.
type Segment = (u16, u16, u32);

impl Tone {
    /// Renders the tone; named tones are cached.
    pub fn clip(self) -> Arc<Clip> {
        static NAMED: [OnceLock<Arc<Clip>>; 4] = [const { OnceLock::new() }; 4];
        let (slot, cadence): (usize, &[Segment]) = match self {
            Self::Dial => (0, &[(425, 0, 1_000)]),
            Self::Ringback(zone) => return zone.ringback(),
            Self::Busy(zone) => return zone.busy(),
            Self::Congestion(zone) => return zone.congestion(),
            Self::Confirmation => (1, &[(600, 0, 100), (0, 0, 100), (600, 0, 100), (0, 0, 700)]),
            Self::Refusal => (2, &[(480, 0, 250), (350, 0, 350), (0, 0, 400)]),
            Self::Recording => (3, &[(1_400, 0, 400), (0, 0, 14_600)]),
            Self::Sine(hz) => return render(&[(hz, 0, 1_000)]),
            Self::Dual(low, high) => return render(&[(low, high, 1_000)]),
        };
        Arc::clone(NAMED[slot].get_or_init(|| render(cadence)))
    }
}

pub(crate) fn render(cadence: &[Segment]) -> Arc<Clip> {
    let mut pcm = Vec::new();
    for &(first, second, ms) in cadence {
        let samples = usize::try_from(SAMPLE_RATE / 1_000 * ms).unwrap_or_default();
        let fade = cadence.len() > 1;
        pcm.extend((0..samples).map(|n| sample(first, second, n, samples, fade)));
    }
    Arc::new(Clip::from_pcm(pcm))
}

fn sample(first: u16, second: u16, n: usize, length: usize, fade: bool) -> i16 {
    // Frequencies at or above half the rate would only alias.
    let wave = |hz: u16| match u32::from(hz) {
        0 => 0.0,
        hz if hz >= SAMPLE_RATE / 2 => 0.0,
        hz => (TAU * f64::from(hz) * n as f64 / f64::from(SAMPLE_RATE)).sin(),
    };
    let sum = match second {
        0 => wave(first),
        _ => (wave(first) + wave(second)) / 2.0,
    };
    let edge = n.min(length - 1 - n).min(RAMP);
    let gain = if fade { edge as f64 / RAMP as f64 } else { 1.0 };
    // Within ±PEAK by construction, so the cast cannot saturate.
    (sum * gain * PEAK) as i16
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Power at one frequency (Goertzel), relative to the power of all samples.
    fn power_ratio(pcm: &[i16], hz: f64) -> f64 {
        let (mut re, mut im, mut total) = (0.0, 0.0, 0.0);
        for (n, s) in pcm.iter().enumerate() {
            let phase = TAU * hz * n as f64 / 8_000.0;
            re += f64::from(*s) * phase.cos();
            im += f64::from(*s) * phase.sin();
            total += f64::from(*s).powi(2);
        }
        2.0 * (re * re + im * im) / (total * pcm.len() as f64)
    }

    #[test]
    fn tones_have_correct_frequencies_and_loop_seamlessly() {
        let dial = Tone::Dial.clip();
        assert!(power_ratio(dial.pcm(), 425.0) > 0.99);
        let twice: Vec<i16> = dial.pcm().iter().chain(dial.pcm()).copied().collect();
        assert!(power_ratio(&twice, 425.0) > 0.99);
        let dual = Tone::Dual(350, 440).clip();
        assert!(power_ratio(dual.pcm(), 350.0) > 0.49 && power_ratio(dual.pcm(), 440.0) > 0.49);
        assert!(Tone::Sine(4_000).clip().pcm().iter().all(|s| *s == 0));
    }

    #[test]
    fn cadences_have_correct_length_and_are_cached() {
        let busy = Tone::Busy(ToneZone::default());
        assert_eq!(Tone::Confirmation.clip().duration_ms(), 1_000);
        assert!(Arc::ptr_eq(&busy.clip(), &busy.clip()));
    }

    #[test]
    fn progress_tones_match_the_tone_zone() {
        let zone = ToneZone::from_calling_code;
        let expected: [(Tone, &[f64], &[usize]); 8] = [
            (Tone::Ringback(zone("1")), &[440.0, 480.0], &[2_000, 4_000]),
            (Tone::Busy(zone("1")), &[480.0, 620.0], &[500, 500]),
            (Tone::Congestion(zone("1")), &[480.0, 620.0], &[250, 250]),
            (Tone::Ringback(zone("44")), &[400.0, 450.0], &[400, 200, 400, 2_000]),
            (Tone::Ringback(zone("33")), &[440.0], &[1_500, 3_500]),
            (Tone::Busy(zone("86")), &[450.0], &[350, 350]),
            (Tone::Ringback(zone("")), &[425.0], &[1_000, 4_000]),
            (Tone::Busy(zone("999")), &[425.0], &[480, 480]),
        ];
        for (tone, frequencies, cadence) in expected {
            let clip = tone.clip();
            let is_silent: Vec<bool> = clip.pcm().chunks(8).map(|ms| ms == [0; 8]).collect();
            let runs: Vec<usize> = is_silent.chunk_by(|a, b| a == b).map(<[bool]>::len).collect();
            assert_eq!(runs, cadence, "{tone:?}");
            let burst = &clip.pcm()[..cadence[0] * 8];
            let power: f64 = frequencies.iter().map(|hz| power_ratio(burst, *hz)).sum();
            assert!(power > 0.95, "{tone:?}: {power}");
        }
    }
}
