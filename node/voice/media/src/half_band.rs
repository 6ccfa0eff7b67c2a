//! Sample-by-sample resampling between 8 and 16 kHz.
//!
//! Both directions interpolate with a half-band filter, which is flat up to 3.4 kHz and attenuates by at least 37 dB
//! above 4.6 kHz.

/// One side of the symmetric filter, innermost tap first: a Kaiser-windowed sinc (β = 4). Both sides sum to 2^14.
const TAPS: [i32; 8] = [10_394, -3_281, 1_762, -1_059, 646, -381, 207, -96];

/// 8 to 16 kHz.
#[derive(Debug, Default)]
pub(crate) struct Upsampler {
    history: [i16; 16],
}

impl Upsampler {
    /// Returns two samples in time order, with 1 ms of delay.
    pub(crate) fn upsample(&mut self, sample: i16) -> [i16; 2] {
        push(&mut self.history, sample);
        [self.history[7], interpolate(&self.history)]
    }
}

/// 16 to 8 kHz.
#[derive(Debug, Default, Clone)]
pub(crate) struct Downsampler {
    first: [i16; 8],
    second: [i16; 16],
}

impl Downsampler {
    /// Takes two samples in time order and returns one, with 1 ms of delay.
    pub(crate) fn downsample(&mut self, [first, second]: [i16; 2]) -> i16 {
        push(&mut self.first, first);
        push(&mut self.second, second);
        let sum = i32::from(self.first[0]) + i32::from(interpolate(&self.second));
        // The mean of two samples, so the cast cannot truncate.
        ((sum + 1) >> 1) as i16
    }
}

fn push<const N: usize>(history: &mut [i16; N], sample: i16) {
    history.rotate_left(1);
    history[N - 1] = sample;
}

/// Interpolates midway between the two centre samples.
fn interpolate(history: &[i16; 16]) -> i16 {
    let (before, after) = history.split_at(8);
    let pairs = before.iter().rev().zip(after).zip(TAPS);
    let sum: i32 = pairs.map(|((before, after), tap)| (i32::from(*before) + i32::from(*after)) * tap).sum();
    let value = (sum + (1 << 13)) >> 14;
    value.clamp(i32::from(i16::MIN), i32::from(i16::MAX)) as i16
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::f64::consts::TAU;

    /// A tone with an amplitude of 10,000.
    fn tone(hz: f64, rate: f64) -> Vec<i16> {
        let sample = |n: i32| (TAU * hz * f64::from(n) / rate).sin() * 10_000.0;
        (0..4_000).map(|n| sample(n) as i16).collect()
    }

    /// The amplitude of one frequency component, skipping the initial transient.
    fn amplitude(pcm: &[i16], hz: f64, rate: f64) -> f64 {
        let pcm = &pcm[400..];
        let (mut re, mut im) = (0.0, 0.0);
        for (n, sample) in pcm.iter().enumerate() {
            let phase = TAU * hz * n as f64 / rate;
            re += f64::from(*sample) * phase.cos();
            im += f64::from(*sample) * phase.sin();
        }
        2.0 * f64::hypot(re, im) / pcm.len() as f64
    }

    #[test]
    fn upsampling_preserves_passband_and_rejects_images() {
        for hz in [300.0, 1_000.0, 3_400.0] {
            let mut upsampler = Upsampler::default();
            let pcm = tone(hz, 8_000.0);
            let wide = pcm.iter().flat_map(|sample| upsampler.upsample(*sample));
            let wide: Vec<i16> = wide.collect();
            let level = amplitude(&wide, hz, 16_000.0);
            assert!((9_700.0..10_300.0).contains(&level), "{hz} Hz has amplitude {level}");
            let image = amplitude(&wide, 8_000.0 - hz, 16_000.0);
            assert!(image < 250.0, "{hz} Hz has an image of amplitude {image}");
        }
    }

    #[test]
    fn downsampling_rejects_aliases() {
        for (hz, expected) in
            [(300.0, 9_700.0..10_300.0), (3_400.0, 9_700.0..10_300.0), (4_600.0, 0.0..250.0), (7_000.0, 0.0..250.0)]
        {
            let mut downsampler = Downsampler::default();
            let pcm = tone(hz, 16_000.0);
            let pairs = pcm.as_chunks::<2>().0.iter();
            let narrow: Vec<i16> = pairs.map(|pair| downsampler.downsample(*pair)).collect();
            let output_hz = f64::min(hz, 8_000.0 - hz);
            let level = amplitude(&narrow, output_hz, 8_000.0);
            assert!(expected.contains(&level), "{hz} Hz has amplitude {level}");
        }
    }
}
