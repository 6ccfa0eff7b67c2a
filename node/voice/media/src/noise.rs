//! Comfort noise generation (RFC 3389).
//!
//! Phones that suppress silence send one packet that describes the background noise, or just stop sending. Total
//! silence would make the other party think that the line is dead.

/// The filter order. Phones send at most ten reflection coefficients (ITU-T G.711, appendix II).
const ORDER: usize = 10;
/// The 0 dBov reference: a square wave at the µ-law overload point (RFC 3389 §3.1).
const OVERLOAD: f32 = 32_124.0;
/// The default level in −dBov: a quiet room.
const DEFAULT_LEVEL: u8 = 65;
/// The loudest plausible level in −dBov, that of a crowded hall. Louder values are clamped.
const LOUDEST: u8 = 30;
/// Output clamp: five times the loudest noise amplitude. Switching to strongly resonant parameters would otherwise
/// cause a loud transient.
const PEAK: f32 = 5_000.0;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct NoiseParams {
    /// Amplitude of the white noise that excites the filter.
    gain: f32,
    /// The filter, as the reflection coefficients of an all-pole model.
    reflections: [f32; ORDER],
}

impl NoiseParams {
    /// Parses a comfort noise payload. Any input is accepted.
    pub(crate) fn parse(payload: &[u8]) -> Self {
        let (level, coded) = match payload {
            [level, coded @ ..] => (*level & 0x7f, coded),
            [] => (DEFAULT_LEVEL, payload),
        };
        let mut reflections = [0.0; ORDER];
        for (reflection, index) in reflections.iter_mut().zip(coded) {
            // Index 255 is reserved, and would make the filter unstable.
            let index = f32::from((*index).min(254));
            *reflection = 258.0 * (index - 127.0) / 32_768.0;
        }
        let level = f32::from(level.max(LOUDEST));
        let target_rms = OVERLOAD * 10_f32.powf(-level / 20.0);
        // The inverse of the filter's power gain.
        let residual: f32 = reflections.iter().map(|value| 1.0 - value * value).product();
        // The mean power of uniform noise is a third of its squared peak amplitude.
        let gain = target_rms * (3.0 * residual).sqrt();
        Self { gain, reflections }
    }
}

impl Default for NoiseParams {
    /// Used when the far end has sent no comfort noise packet.
    fn default() -> Self {
        Self::parse(&[])
    }
}

#[derive(Debug)]
pub(crate) struct NoiseGenerator {
    params: NoiseParams,
    /// The state of each lattice stage.
    stages: [f32; ORDER],
    rng_state: u32,
}

impl NoiseGenerator {
    pub(crate) fn new(params: NoiseParams) -> Self {
        Self {
            params,
            stages: [0.0; ORDER],
            // Never 0, which is a fixed point of xorshift.
            rng_state: rand::random::<u32>() | 1,
        }
    }

    pub(crate) fn set_params(&mut self, params: NoiseParams) {
        self.params = params;
    }

    /// A random number from −1 to 1 (xorshift).
    fn random(&mut self) -> f32 {
        self.rng_state ^= self.rng_state << 13;
        self.rng_state ^= self.rng_state >> 17;
        self.rng_state ^= self.rng_state << 5;
        (self.rng_state >> 8) as f32 / 8_388_608.0 - 1.0
    }
}

impl Iterator for NoiseGenerator {
    type Item = i16;

    fn next(&mut self) -> Option<i16> {
        let mut sample = self.random() * self.params.gain;
        // A lattice filter, evaluated from the last stage to the first.
        for (stage, reflection) in self.params.reflections.iter().enumerate().rev() {
            let previous = self.stages[stage];
            sample -= reflection * previous;
            if let Some(next) = self.stages.get_mut(stage + 1) {
                *next = previous + reflection * sample;
            }
        }
        self.stages[0] = sample;
        Some(sample.clamp(-PEAK, PEAK) as i16)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Two seconds of noise for a payload, after the filter has settled.
    fn noise(payload: &[u8]) -> Vec<f64> {
        let noise = NoiseGenerator::new(NoiseParams::parse(payload));
        noise.skip(800).take(16_000).map(f64::from).collect()
    }

    fn level_db(samples: &[f64]) -> f64 {
        let squares: f64 = samples.iter().map(|value| value * value).sum();
        10.0 * (squares / samples.len() as f64).log10() - 20.0 * f64::from(OVERLOAD).log10()
    }

    /// Lag-one autocorrelation: from −1 to 1, and 0 for white noise.
    fn autocorrelation(samples: &[f64]) -> f64 {
        let products: f64 = samples.windows(2).map(|pair| pair[0] * pair[1]).sum();
        products / samples.iter().map(|value| value * value).sum::<f64>()
    }

    #[test]
    fn noise_matches_the_signalled_level_and_spectrum() {
        for (payload, level, expected_correlation) in [
            (&[50][..], -50.0, 0.0),
            (&[40, 27], -40.0, 0.79),
            (&[40, 227], -40.0, -0.79),
            (&[45, 27, 177, 127], -45.0, 0.79),
            // Clamped to the loudest level.
            (&[0], -30.0, 0.0),
            (&[], -65.0, 0.0),
        ] {
            let samples = noise(payload);
            let (measured, correlation) = (level_db(&samples), autocorrelation(&samples));
            assert!((measured - level).abs() < 1.0, "{payload:?}: {measured} dBov");
            assert!((correlation - expected_correlation).abs() < 0.05, "{payload:?}: {correlation}");
        }
    }

    proptest! {
        #[test]
        fn no_payload_produces_loud_noise(
            payload in proptest::collection::vec(any::<u8>(), 0..20),
            next in proptest::collection::vec(any::<u8>(), 0..20),
        ) {
            let mut noise = NoiseGenerator::new(NoiseParams::parse(&payload));
            let mut loudest = noise.by_ref().take(4_000).map(i16::unsigned_abs).max();
            noise.set_params(NoiseParams::parse(&next));
            loudest = loudest.max(noise.take(4_000).map(i16::unsigned_abs).max());
            prop_assert!(loudest < Some(6_000), "{loudest:?}");
        }
    }
}
