//! Resamples to 8 kHz with a polyphase windowed-sinc low-pass filter.
//!
//! The ratio is exact (8000/rate in lowest terms), so there is no timing drift and there are no beat artefacts.

use crate::clip::SAMPLE_RATE;

/// Zero crossings of the sinc on each side; more make the edge of the pass band steeper.
const CROSSINGS: f64 = 16.0;
/// The pass band as a fraction of the lower rate's Nyquist frequency. The rest is the filter's transition band.
const PASS_BAND: f64 = 0.92;
/// Maximum filter phases. A sample rate needs more only if its greatest common divisor with 8 kHz is very small, which
/// is not the case for any rate in common use.
const PHASES_MAX: u32 = 320;
const RATE_MIN: u32 = 4_000;
const RATE_MAX: u32 = 192_000;

pub(crate) fn is_supported(rate: u32) -> bool {
    (RATE_MIN..=RATE_MAX).contains(&rate) && SAMPLE_RATE / greatest_common_divisor(rate, SAMPLE_RATE) <= PHASES_MAX
}

/// One-pass reference implementation of [`Resampler`].
#[cfg(test)]
fn resample_to_8khz(samples: &[f32], rate: u32) -> Vec<i16> {
    if rate == SAMPLE_RATE {
        return samples.iter().map(|sample| to_i16(*sample)).collect();
    }
    let divisor = greatest_common_divisor(rate, SAMPLE_RATE);
    let (phases, step) = (SAMPLE_RATE / divisor, rate / divisor);
    let filter = Filter::new(f64::from(rate), phases);
    let (phases, step) = (u64::from(phases), u64::from(step));
    let length = u64::try_from(samples.len()).unwrap_or(0) * phases / step;
    (0..length)
        .map(|n| {
            let position = n * step;
            let phase = usize::try_from(position % phases).unwrap_or(0);
            let at = usize::try_from(position / phases).unwrap_or(usize::MAX);
            to_i16(filter.at(samples, at, phase))
        })
        .collect()
}

/// Resamples incrementally, so that a long file is never held in memory at its own rate.
pub(crate) struct Resampler {
    /// `None` if the input is already 8 kHz.
    filter: Option<Filter>,
    phases: usize,
    step: usize,
    /// Buffered input, and the number of samples discarded before it.
    input: Vec<f32>,
    discarded: usize,
    output: Vec<i16>,
}

impl Resampler {
    pub(crate) fn new(rate: u32) -> Self {
        let divisor = greatest_common_divisor(rate, SAMPLE_RATE).max(1);
        let (phases, step) = (SAMPLE_RATE / divisor, rate / divisor);
        let count = |value: u32| usize::try_from(value).unwrap_or(1).max(1);
        Self {
            filter: (rate != SAMPLE_RATE).then(|| Filter::new(f64::from(rate), phases)),
            phases: count(phases),
            step: count(step),
            input: Vec::new(),
            discarded: 0,
            output: Vec::new(),
        }
    }

    /// Takes the next samples, in the 16-bit range.
    pub(crate) fn push(&mut self, samples: impl Iterator<Item = f32>) {
        let Some(filter) = &self.filter else {
            self.output.extend(samples.map(to_i16));
            return;
        };
        self.input.extend(samples);
        // The filter needs `half` samples of lookahead.
        let until = (self.discarded + self.input.len()).saturating_sub(filter.half);
        self.convert(until);
    }

    /// Flushes the filter and returns all output, at 8 kHz.
    pub(crate) fn finish(mut self) -> Vec<i16> {
        self.convert(self.discarded + self.input.len());
        self.output
    }

    /// Converts the input before sample `until`, and discards what is no longer needed.
    fn convert(&mut self, until: usize) {
        let Some(filter) = &self.filter else { return };
        for n in self.output.len()..until * self.phases / self.step {
            let position = n * self.step;
            let at = position / self.phases - self.discarded;
            let sample = filter.at(&self.input, at, position % self.phases);
            self.output.push(to_i16(sample));
        }
        let next = self.output.len() * self.step / self.phases;
        let consumed = next.saturating_sub(self.discarded + filter.half);
        let consumed = consumed.min(self.input.len());
        self.input.drain(..consumed);
        self.discarded += consumed;
    }
}

struct Filter {
    /// The taps of all phases, concatenated.
    taps: Vec<f32>,
    half: usize,
}

impl Filter {
    fn new(rate: f64, phases: u32) -> Self {
        let lower = rate.min(f64::from(SAMPLE_RATE));
        // Cut-off in cycles per input sample, times two.
        let cutoff = PASS_BAND * lower / rate;
        let radius = CROSSINGS / cutoff;
        let half = radius.ceil() as usize;
        let mut taps = Vec::new();
        for phase in 0..phases {
            let shift = f64::from(phase) / f64::from(phases);
            let raw: Vec<f64> = (0..2 * half)
                .map(|tap| {
                    let distance = (tap as f64 - (half as f64 - 1.0)) - shift;
                    sinc(distance * cutoff) * window(distance / (radius + 1.0))
                })
                .collect();
            // Normalise each phase to unity DC gain.
            let sum: f64 = raw.iter().sum();
            taps.extend(raw.iter().map(|tap| (tap / sum) as f32));
        }
        Self { taps, half }
    }

    fn at(&self, samples: &[f32], at: usize, phase: usize) -> f32 {
        let width = 2 * self.half;
        let taps = self.taps.chunks_exact(width).nth(phase).unwrap_or_default();
        // Tap 0 lies half − 1 samples before `at`; outside the clip there is silence.
        let before = (self.half - 1).saturating_sub(at);
        let from = at.saturating_sub(self.half - 1);
        let rest = samples.get(from..).unwrap_or_default();
        let taps = taps.get(before..).unwrap_or_default();
        // An iterator is several times slower in the demo's unoptimised build.
        let (count, mut index, mut sum) = (taps.len().min(rest.len()), 0, 0.0);
        while index < count {
            sum += taps[index] * rest[index];
            index += 1;
        }
        sum
    }
}

fn sinc(x: f64) -> f64 {
    let angle = std::f64::consts::PI * x;
    if angle.abs() < 1e-9 { 1.0 } else { angle.sin() / angle }
}

/// Blackman window over −1…1.
fn window(x: f64) -> f64 {
    if x.abs() >= 1.0 {
        return 0.0;
    }
    let angle = std::f64::consts::PI * x;
    0.42 + 0.5 * angle.cos() + 0.08 * (2.0 * angle).cos()
}

fn to_i16(sample: f32) -> i16 {
    sample.round().clamp(f32::from(i16::MIN), f32::from(i16::MAX)) as i16
}

fn greatest_common_divisor(mut a: u32, mut b: u32) -> u32 {
    while b != 0 {
        (a, b) = (b, a % b);
    }
    a
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::f64::consts::TAU;

    fn sine(rate: u32, hz: f64, seconds: f64) -> Vec<f32> {
        let count = (f64::from(rate) * seconds) as usize;
        let step = TAU * hz / f64::from(rate);
        (0..count).map(|n| ((step * n as f64).sin() * 10_000.0) as f32).collect()
    }

    fn rms(samples: &[i16]) -> f64 {
        // Leave out the ends, where the filter meets the silence around the clip.
        let middle = &samples[400..samples.len() - 400];
        let power: f64 = middle.iter().map(|s| f64::from(*s).powi(2)).sum();
        (power / middle.len() as f64).sqrt()
    }

    #[test]
    fn level_and_frequency_are_preserved_at_common_rates() {
        for rate in [11_025, 12_000, 16_000, 22_050, 24_000, 32_000, 44_100, 48_000, 96_000] {
            assert!(is_supported(rate));
            let out = resample_to_8khz(&sine(rate, 440.0, 0.5), rate);
            assert!((3_999..=4_000).contains(&out.len()), "{rate}");
            let expected = sine(8_000, 440.0, 0.5);
            let worst = out.iter().zip(&expected).skip(400).take(3_200);
            let worst = worst.map(|(a, b)| (f32::from(*a) - b).abs()).fold(0.0, f32::max);
            assert!(worst < 60.0, "{rate}: off by {worst}");
        }
        assert!(!is_supported(0) && !is_supported(44_101) && !is_supported(400_000));
    }

    #[test]
    fn chunked_resampling_matches_one_pass() {
        for rate in [4_000, 8_000, 11_025, 44_100, 48_000, 192_000] {
            let input = sine(rate, 440.0, 0.3);
            let expected = resample_to_8khz(&input, rate);
            for size in [1, 100, 1_152, 100_000] {
                let mut resampler = Resampler::new(rate);
                for chunk in input.chunks(size) {
                    resampler.push(chunk.iter().copied());
                    assert!(resampler.input.len() <= size + 1_000, "{rate}: the input buffer grows");
                }
                assert!(resampler.finish() == expected, "{rate} by {size}");
            }
        }
    }

    #[test]
    fn frequencies_above_nyquist_are_removed() {
        for hz in [4_600.0, 6_000.0, 15_000.0] {
            let out = resample_to_8khz(&sine(48_000, hz, 0.5), 48_000);
            assert!(rms(&out) < 10.0, "{hz} Hz leaks at {}", rms(&out));
        }
        let level = rms(&resample_to_8khz(&sine(48_000, 3_000.0, 0.5), 48_000));
        assert!((level - 7_071.0).abs() < 80.0, "{level}");
    }
}
