//! G.722 at 64 kbit/s (ITU-T G.722): 16 kHz audio, two samples per byte.
//!
//! Quadrature mirror filters (QMF) split the signal into two 8 kHz sub-bands, each coded with ADPCM: six bits for the
//! lower band and two for the upper. Encoder and decoder adapt from the same codes, so their predictors stay in step.
//! After packet loss or a change of encoder they reconverge within 200 ms.

/// QMF taps for one phase; the other phase uses them in reverse.
static MIRROR: [i32; 12] = [3, -11, 12, 32, -210, 951, 3_876, -805, 362, -156, 53, -11];

/// Lower-band quantiser decision levels, in units of 1/4096 of the step size.
static LEVELS: [i32; 29] = [
    35, 72, 110, 150, 190, 233, 276, 323, 370, 422, 473, 530, 587, 650, 714, 786, 858, 940, 1_023, 1_121, 1_219, 1_339,
    1_458, 1_612, 1_765, 1_980, 2_195, 2_557, 2_919,
];
/// The upper-band decision level, symmetric about zero.
const UPPER_LEVEL: i32 = 564;

/// Lower-band inverse quantiser, in units of 1/32768 of the step size. Encoders never emit the first four codes.
static LOWER_VALUES: [i32; 64] = [
    -136, -136, -136, -136, -24_808, -21_904, -19_008, -16_704, -14_984, -13_512, -12_280, -11_192, -10_232, -9_360,
    -8_576, -7_856, -7_192, -6_576, -6_000, -5_456, -4_944, -4_464, -4_008, -3_576, -3_168, -2_776, -2_400, -2_032,
    -1_688, -1_360, -1_040, -728, 24_808, 21_904, 19_008, 16_704, 14_984, 13_512, 12_280, 11_192, 10_232, 9_360, 8_576,
    7_856, 7_192, 6_576, 6_000, 5_456, 4_944, 4_464, 4_008, 3_576, 3_168, 2_776, 2_400, 2_032, 1_688, 1_360, 1_040,
    728, 432, 136, -432, -136,
];

/// Lower-band adaptation, indexed by the top four bits of a code.
static LOWER_LESSONS: [Lesson; 16] = [
    Lesson(0, -60),
    Lesson(-20_456, 3_042),
    Lesson(-12_896, 1_198),
    Lesson(-8_968, 538),
    Lesson(-6_288, 334),
    Lesson(-4_240, 172),
    Lesson(-2_584, 58),
    Lesson(-1_200, -30),
    Lesson(20_456, 3_042),
    Lesson(12_896, 1_198),
    Lesson(8_968, 538),
    Lesson(6_288, 334),
    Lesson(4_240, 172),
    Lesson(2_584, 58),
    Lesson(1_200, -30),
    Lesson(0, -60),
];
/// Upper-band adaptation, indexed by code.
static UPPER_LESSONS: [Lesson; 4] =
    [Lesson(-7_408, 798), Lesson(-1_616, -214), Lesson(7_408, 798), Lesson(1_616, -214)];

/// Antilog table from 2^11 to 2^12, with 32 entries per octave.
static POWERS: [i32; 32] = [
    2_048, 2_093, 2_139, 2_186, 2_233, 2_282, 2_332, 2_383, 2_435, 2_489, 2_543, 2_599, 2_656, 2_714, 2_774, 2_834,
    2_896, 2_960, 3_025, 3_091, 3_158, 3_228, 3_298, 3_371, 3_444, 3_520, 3_597, 3_676, 3_756, 3_838, 3_922, 4_008,
];
/// Maximum log step sizes, at 2048 units per octave.
const LOWER_LOG_MAX: i32 = 9 << 11;
const UPPER_LOG_MAX: i32 = 11 << 11;

#[derive(Debug)]
pub(crate) struct Encoder {
    mirror: Mirror,
    lower: Band,
    upper: Band,
}

impl Encoder {
    pub(crate) fn new() -> Self {
        Self { mirror: Mirror::default(), lower: Band::new(LOWER_LOG_MAX), upper: Band::new(UPPER_LOG_MAX) }
    }

    /// Encodes two samples, the earlier one first.
    pub(crate) fn encode(&mut self, pair: [i16; 2]) -> u8 {
        let (one, other) = self.mirror.next(pair.map(i32::from));
        let lower = self.lower.encode_lower((one + other) >> 14);
        let upper = self.upper.encode_upper((other - one) >> 14);
        // Six plus two bits, so the cast cannot truncate.
        ((upper << 6) | lower) as u8
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Decoder {
    mirror: Mirror,
    lower: Band,
    upper: Band,
}

impl Decoder {
    pub(crate) fn new() -> Self {
        Self { mirror: Mirror::default(), lower: Band::new(LOWER_LOG_MAX), upper: Band::new(UPPER_LOG_MAX) }
    }

    /// Decodes only the lower band, to one sample at 8 kHz.
    pub(crate) fn decode_lower(&mut self, byte: u8) -> i16 {
        let code = usize::from(byte & 0x3f);
        let sample = self.lower.sample(LOWER_VALUES[code]);
        self.lower.learn(LOWER_LESSONS[code >> 2]);
        (sample * 2) as i16
    }

    /// Decodes a byte to two samples, the earlier one first.
    pub(crate) fn decode(&mut self, byte: u8) -> [i16; 2] {
        let (lower, upper) = (usize::from(byte & 0x3f), usize::from(byte >> 6));
        let low = self.lower.sample(LOWER_VALUES[lower]);
        self.lower.learn(LOWER_LESSONS[lower >> 2]);
        let high = self.upper.sample(UPPER_LESSONS[upper].0);
        self.upper.learn(UPPER_LESSONS[upper]);
        let (one, other) = self.mirror.next([low + high, low - high]);
        [other, one].map(|sum| limited(sum >> 11) as i16)
    }
}

/// The QMF delay line.
#[derive(Debug, Default, Clone)]
struct Mirror {
    past: [[i32; 2]; 12],
}

impl Mirror {
    /// Pushes two samples and returns the outputs of both polyphase branches.
    fn next(&mut self, pair: [i32; 2]) -> (i32, i32) {
        self.past.copy_within(1.., 0);
        self.past[11] = pair;
        let taps = MIRROR.iter().zip(MIRROR.iter().rev());
        let all = self.past.iter().zip(taps);
        all.fold((0, 0), |(one, other), ([first, second], (tap, mirrored))| {
            (one + first * tap, other + second * mirrored)
        })
    }
}

/// How a code adapts a band: the quantised difference, in units of 1/32768 of the step size, and the log step
/// increment.
#[derive(Debug, Clone, Copy)]
struct Lesson(i32, i32);

/// The ADPCM state of one sub-band, identical in encoder and decoder.
#[derive(Debug, Clone)]
struct Band {
    /// The quantiser step size, which tracks the signal level.
    step: i32,
    step_log: i32,
    step_log_max: i32,
    /// The predicted sample, and the zero predictor's part of it.
    expected: i32,
    from_differences: i32,
    /// Recent reconstructed samples, newest first, and the pole predictor's coefficients.
    samples: [i32; 2],
    sample_weights: [i32; 2],
    /// Six taps, padded with zero differences to fill a SIMD register.
    differences: [i16; 8],
    difference_weights: [i16; 8],
    /// Recent partially reconstructed samples: `zero_prediction` plus the quantised difference.
    sums: [i32; 2],
}

impl Band {
    fn new(step_log_max: i32) -> Self {
        Self {
            step: step_of(0, step_log_max),
            step_log: 0,
            step_log_max,
            expected: 0,
            from_differences: 0,
            samples: [0; 2],
            sample_weights: [0; 2],
            differences: [0; 8],
            difference_weights: [0; 8],
            sums: [0; 2],
        }
    }

    fn encode_lower(&mut self, sample: i32) -> usize {
        let (is_below, size) = self.difference(sample);
        let level = LEVELS.partition_point(|level| (level * self.step) >> 12 <= size);
        let code = match (is_below, level) {
            (false, _) => 61 - level,
            (true, 0 | 1) => 63 - level,
            (true, _) => 33 - level,
        };
        self.learn(LOWER_LESSONS[code >> 2]);
        code
    }

    fn encode_upper(&mut self, sample: i32) -> usize {
        let (is_below, size) = self.difference(sample);
        let code = match (is_below, size >= (UPPER_LEVEL * self.step) >> 12) {
            (true, true) => 0,
            (true, false) => 1,
            (false, true) => 2,
            (false, false) => 3,
        };
        self.learn(UPPER_LESSONS[code]);
        code
    }

    /// The sign and magnitude of the prediction error.
    fn difference(&self, sample: i32) -> (bool, i32) {
        let difference = limited(sample - self.expected);
        if difference < 0 { (true, !difference) } else { (false, difference) }
    }

    /// Reconstructs a sample from an inverse quantiser value.
    fn sample(&self, value: i32) -> i32 {
        let sample = self.expected + ((self.step * value) >> 15);
        sample.clamp(-16_384, 16_383)
    }

    /// Updates the step size and both predictors.
    fn learn(&mut self, Lesson(value, louder): Lesson) {
        let difference = (self.step * value) >> 15;
        let step_log = ((self.step_log * 127) >> 7) + louder;
        self.step_log = step_log.clamp(0, self.step_log_max);
        self.step = step_of(self.step_log, self.step_log_max);

        let sample = limited(self.expected + difference);
        let sum = limited(self.from_differences + difference);
        self.weigh_samples(sum);
        self.from_differences = self.weigh_differences(difference as i16);
        self.samples = [sample, self.samples[0]];
        self.sums = [sum, self.sums[0]];

        let from_samples = limited(weighted(&self.sample_weights, &self.samples));
        self.expected = limited(from_samples + self.from_differences);
    }

    /// Updates the zero predictor and returns its estimate. Differences stay below 2^14 and the leak bounds the
    /// weights, so only the sum can saturate.
    fn weigh_differences(&mut self, difference: i16) -> i32 {
        let push = difference.signum() * 128;
        for (weight, before) in self.difference_weights.iter_mut().zip(self.differences) {
            let leak = ((i32::from(*weight) * -256) >> 16) as i16;
            *weight += leak + if before < 0 { -push } else { push };
        }
        let [a, b, c, d, e, ..] = self.differences;
        self.differences = [difference, a, b, c, d, e, 0, 0];
        let taps = self.difference_weights.iter().zip(self.differences);
        limited(taps.map(|(weight, value)| (i32::from(*weight) * i32::from(value)) >> 14).sum())
    }

    /// Updates the pole coefficients from the signs of the partial samples, clamped to keep the filter stable.
    fn weigh_samples(&mut self, sum: i32) {
        let [first, second] = self.sample_weights;
        let [is_like_last, is_like_before] = self.sums.map(|before| (sum < 0) == (before < 0));
        let four = limited(first * 4);
        let turned = if is_like_last { -four } else { four };
        let push = if is_like_before { 128 } else { -128 };
        let second = (turned.min(32_767) >> 7) + push + ((second * 32_512) >> 15);
        let second = second.clamp(-12_288, 12_288);
        let push = if is_like_last { 192 } else { -192 };
        let most = 15_360 - second;
        let first = (push + ((first * 32_640) >> 15)).clamp(-most, most);
        self.sample_weights = [first, second];
    }
}

fn weighted(weights: &[i32], values: &[i32]) -> i32 {
    let pairs = weights.iter().zip(values);
    pairs.map(|(weight, value)| (weight * limited(value * 2)) >> 15).sum()
}

/// Converts a log step size to linear. Both bands have the same maximum.
fn step_of(log: i32, log_max: i32) -> i32 {
    let power = POWERS[(log >> 6) as usize & 31];
    ((power << 1) >> ((log_max >> 11) - (log >> 11))) << 2
}

/// Saturates to 16 bits.
fn limited(value: i32) -> i32 {
    value.clamp(i32::from(i16::MIN), i32::from(i16::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Deterministic pseudo-random values.
    fn noise(count: usize) -> Vec<u16> {
        let mut state = 1u32;
        let next = move || {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (state >> 16) as u16
        };
        std::iter::repeat_with(next).take(count).collect()
    }

    /// An order-sensitive checksum.
    fn checksum(values: impl Iterator<Item = u16>) -> u32 {
        values.fold(0, |sum: u32, value| sum.rotate_left(5) ^ u32::from(value))
    }

    /// The checksums are those of FFmpeg 8.1's output for the same input.
    #[test]
    fn every_bit_is_as_another_implementation_has_it() {
        let noise = noise(16_000);
        assert_eq!(checksum([1, 2, 3].into_iter()), 1_091);

        let mut encoder = Encoder::new();
        let pairs = noise.chunks_exact(2);
        let bytes = pairs.map(|pair| encoder.encode([pair[0] as i16, pair[1] as i16]));
        assert_eq!(checksum(bytes.map(u16::from)), 0xf93b_aa92);

        let mut decoder = Decoder::new();
        let samples = noise.iter().flat_map(|byte| decoder.decode(*byte as u8));
        assert_eq!(checksum(samples.map(|sample| sample as u16)), 0x987e_6df0);
    }

    #[test]
    fn silence_stays_silent() {
        let (mut encoder, mut decoder) = (Encoder::new(), Decoder::new());
        for _ in 0..8_000 {
            let pair = decoder.decode(encoder.encode([0; 2]));
            assert!(pair.iter().all(|sample| sample.abs() <= 4), "{pair:?}");
        }
    }

    #[test]
    fn decoder_that_comes_late_soon_agrees() {
        let (mut encoder, mut first, mut late) = (Encoder::new(), Decoder::new(), Decoder::new());
        let noise = noise(16_000);
        let samples: Vec<i16> = noise.iter().map(|value| *value as i16 / 8).collect();
        for (n, pair) in samples.chunks_exact(2).enumerate() {
            let byte = encoder.encode([pair[0], pair[1]]);
            let wanted = first.decode(byte);
            // It misses the first 500 ms and has 200 ms to converge.
            if n >= 4_000 {
                let heard = late.decode(byte);
                let error = wanted[0].abs_diff(heard[0]);
                assert!(n < 5_600 || error < 200, "{error} at {n}");
            }
        }
    }
}
