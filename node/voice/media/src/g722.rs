//! G.722 at 64 kbit/s (ITU-T G.722): 16 kHz audio, two samples per byte.
//!
//! Quadrature mirror filters (QMF) split the signal into two 8 kHz sub-bands, each coded with ADPCM: six bits for the
//! lower band and two for the upper. Encoder and decoder adapt from the same codes, so their predictors stay in step.
//! After packet loss or a change of encoder they reconverge within 200 ms.

/// QMF taps for one phase; the other phase uses them in reverse.
static QMF_TAPS: [i32; 12] = [3, -11, 12, 32, -210, 951, 3_876, -805, 362, -156, 53, -11];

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
static LOWER_ADAPTATION: [Adaptation; 16] = [
    Adaptation(0, -60),
    Adaptation(-20_456, 3_042),
    Adaptation(-12_896, 1_198),
    Adaptation(-8_968, 538),
    Adaptation(-6_288, 334),
    Adaptation(-4_240, 172),
    Adaptation(-2_584, 58),
    Adaptation(-1_200, -30),
    Adaptation(20_456, 3_042),
    Adaptation(12_896, 1_198),
    Adaptation(8_968, 538),
    Adaptation(6_288, 334),
    Adaptation(4_240, 172),
    Adaptation(2_584, 58),
    Adaptation(1_200, -30),
    Adaptation(0, -60),
];
/// Upper-band adaptation, indexed by code.
static UPPER_ADAPTATION: [Adaptation; 4] =
    [Adaptation(-7_408, 798), Adaptation(-1_616, -214), Adaptation(7_408, 798), Adaptation(1_616, -214)];

/// Antilog table from 2^11 to 2^12, with 32 entries per octave.
static ANTILOG: [i32; 32] = [
    2_048, 2_093, 2_139, 2_186, 2_233, 2_282, 2_332, 2_383, 2_435, 2_489, 2_543, 2_599, 2_656, 2_714, 2_774, 2_834,
    2_896, 2_960, 3_025, 3_091, 3_158, 3_228, 3_298, 3_371, 3_444, 3_520, 3_597, 3_676, 3_756, 3_838, 3_922, 4_008,
];
/// Maximum log step sizes, at 2048 units per octave.
const LOWER_LOG_MAX: i32 = 9 << 11;
const UPPER_LOG_MAX: i32 = 11 << 11;

#[derive(Debug)]
pub(crate) struct Encoder {
    qmf: Qmf,
    lower: Band,
    upper: Band,
}

impl Encoder {
    pub(crate) fn new() -> Self {
        Self { qmf: Qmf::default(), lower: Band::new(LOWER_LOG_MAX), upper: Band::new(UPPER_LOG_MAX) }
    }

    /// Encodes two samples, the earlier one first.
    pub(crate) fn encode(&mut self, pair: [i16; 2]) -> u8 {
        let (even, odd) = self.qmf.filter(pair.map(i32::from));
        let lower = self.lower.encode_lower((even + odd) >> 14);
        let upper = self.upper.encode_upper((odd - even) >> 14);
        // Six plus two bits, so the cast cannot truncate.
        ((upper << 6) | lower) as u8
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Decoder {
    qmf: Qmf,
    lower: Band,
    upper: Band,
}

impl Decoder {
    pub(crate) fn new() -> Self {
        Self { qmf: Qmf::default(), lower: Band::new(LOWER_LOG_MAX), upper: Band::new(UPPER_LOG_MAX) }
    }

    /// Decodes only the lower band, to one sample at 8 kHz.
    pub(crate) fn decode_lower(&mut self, byte: u8) -> i16 {
        let code = usize::from(byte & 0x3f);
        let sample = self.lower.reconstruct(LOWER_VALUES[code]);
        self.lower.adapt(LOWER_ADAPTATION[code >> 2]);
        (sample * 2) as i16
    }

    /// Decodes a byte to two samples, the earlier one first.
    pub(crate) fn decode(&mut self, byte: u8) -> [i16; 2] {
        let (lower, upper) = (usize::from(byte & 0x3f), usize::from(byte >> 6));
        let low = self.lower.reconstruct(LOWER_VALUES[lower]);
        self.lower.adapt(LOWER_ADAPTATION[lower >> 2]);
        let high = self.upper.reconstruct(UPPER_ADAPTATION[upper].0);
        self.upper.adapt(UPPER_ADAPTATION[upper]);
        let (even, odd) = self.qmf.filter([low + high, low - high]);
        [odd, even].map(|sum| saturate(sum >> 11) as i16)
    }
}

/// The QMF delay line.
#[derive(Debug, Default, Clone)]
struct Qmf {
    history: [[i32; 2]; 12],
}

impl Qmf {
    /// Pushes two samples and returns the outputs of both polyphase branches.
    fn filter(&mut self, pair: [i32; 2]) -> (i32, i32) {
        self.history.copy_within(1.., 0);
        self.history[11] = pair;
        let taps = QMF_TAPS.iter().zip(QMF_TAPS.iter().rev());
        let pairs = self.history.iter().zip(taps);
        pairs.fold((0, 0), |(even, odd), ([first, second], (tap, reversed_tap))| {
            (even + first * tap, odd + second * reversed_tap)
        })
    }
}

/// How a code adapts a band: the quantised difference, in units of 1/32768 of the step size, and the log step
/// increment.
#[derive(Debug, Clone, Copy)]
struct Adaptation(i32, i32);

/// The ADPCM state of one sub-band, identical in encoder and decoder.
#[derive(Debug, Clone)]
struct Band {
    /// The quantiser step size, which tracks the signal level.
    step: i32,
    step_log: i32,
    step_log_max: i32,
    /// The predicted sample, and the zero predictor's part of it.
    prediction: i32,
    zero_prediction: i32,
    /// Recent reconstructed samples, newest first, and the pole predictor's coefficients.
    samples: [i32; 2],
    pole_weights: [i32; 2],
    /// Six taps, padded with zero differences to fill a SIMD register.
    differences: [i16; 8],
    zero_weights: [i16; 8],
    /// Recent partially reconstructed samples: `zero_prediction` plus the quantised difference.
    partials: [i32; 2],
}

impl Band {
    fn new(step_log_max: i32) -> Self {
        Self {
            step: linear_step(0, step_log_max),
            step_log: 0,
            step_log_max,
            prediction: 0,
            zero_prediction: 0,
            samples: [0; 2],
            pole_weights: [0; 2],
            differences: [0; 8],
            zero_weights: [0; 8],
            partials: [0; 2],
        }
    }

    fn encode_lower(&mut self, sample: i32) -> usize {
        let (is_negative, magnitude) = self.difference(sample);
        let level = LEVELS.partition_point(|level| (level * self.step) >> 12 <= magnitude);
        let code = match (is_negative, level) {
            (false, _) => 61 - level,
            (true, 0 | 1) => 63 - level,
            (true, _) => 33 - level,
        };
        self.adapt(LOWER_ADAPTATION[code >> 2]);
        code
    }

    fn encode_upper(&mut self, sample: i32) -> usize {
        let (is_negative, magnitude) = self.difference(sample);
        let code = match (is_negative, magnitude >= (UPPER_LEVEL * self.step) >> 12) {
            (true, true) => 0,
            (true, false) => 1,
            (false, true) => 2,
            (false, false) => 3,
        };
        self.adapt(UPPER_ADAPTATION[code]);
        code
    }

    /// The sign and magnitude of the prediction error.
    fn difference(&self, sample: i32) -> (bool, i32) {
        let difference = saturate(sample - self.prediction);
        if difference < 0 { (true, !difference) } else { (false, difference) }
    }

    /// Reconstructs a sample from an inverse quantiser value.
    fn reconstruct(&self, value: i32) -> i32 {
        let sample = self.prediction + ((self.step * value) >> 15);
        sample.clamp(-16_384, 16_383)
    }

    /// Updates the step size and both predictors.
    fn adapt(&mut self, Adaptation(value, log_increment): Adaptation) {
        let difference = (self.step * value) >> 15;
        let step_log = ((self.step_log * 127) >> 7) + log_increment;
        self.step_log = step_log.clamp(0, self.step_log_max);
        self.step = linear_step(self.step_log, self.step_log_max);

        let sample = saturate(self.prediction + difference);
        let partial = saturate(self.zero_prediction + difference);
        self.update_poles(partial);
        self.zero_prediction = self.update_zeros(difference as i16);
        self.samples = [sample, self.samples[0]];
        self.partials = [partial, self.partials[0]];

        let pole_prediction = saturate(weighted_sum(&self.pole_weights, &self.samples));
        self.prediction = saturate(pole_prediction + self.zero_prediction);
    }

    /// Updates the zero predictor and returns its estimate. Differences stay below 2^14 and the leakage term bounds the
    /// weights, so only the sum can saturate.
    fn update_zeros(&mut self, difference: i16) -> i32 {
        let increment = difference.signum() * 128;
        for (weight, previous) in self.zero_weights.iter_mut().zip(self.differences) {
            let leak = ((i32::from(*weight) * -256) >> 16) as i16;
            *weight += leak + if previous < 0 { -increment } else { increment };
        }
        let [a, b, c, d, e, ..] = self.differences;
        self.differences = [difference, a, b, c, d, e, 0, 0];
        let taps = self.zero_weights.iter().zip(self.differences);
        saturate(taps.map(|(weight, value)| (i32::from(*weight) * i32::from(value)) >> 14).sum())
    }

    /// Updates the pole coefficients from the signs of the partial samples, clamped to keep the filter stable.
    fn update_poles(&mut self, partial: i32) {
        let [first, second] = self.pole_weights;
        let [same_sign_1, same_sign_2] = self.partials.map(|previous| (partial < 0) == (previous < 0));
        let scaled = saturate(first * 4);
        let signed = if same_sign_1 { -scaled } else { scaled };
        let increment = if same_sign_2 { 128 } else { -128 };
        let second = (signed.min(32_767) >> 7) + increment + ((second * 32_512) >> 15);
        let second = second.clamp(-12_288, 12_288);
        let increment = if same_sign_1 { 192 } else { -192 };
        let max = 15_360 - second;
        let first = (increment + ((first * 32_640) >> 15)).clamp(-max, max);
        self.pole_weights = [first, second];
    }
}

fn weighted_sum(weights: &[i32], values: &[i32]) -> i32 {
    let pairs = weights.iter().zip(values);
    pairs.map(|(weight, value)| (weight * saturate(value * 2)) >> 15).sum()
}

/// Converts a log step size to linear. Both bands have the same maximum.
fn linear_step(log: i32, log_max: i32) -> i32 {
    let power = ANTILOG[(log >> 6) as usize & 31];
    ((power << 1) >> ((log_max >> 11) - (log >> 11))) << 2
}

/// Saturates to 16 bits.
fn saturate(value: i32) -> i32 {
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
    fn output_is_bit_exact_with_ffmpeg() {
        let noise = noise(16_000);
        assert_eq!(checksum([1, 2, 3].into_iter()), 1_091);

        let mut encoder = Encoder::new();
        let pairs = noise.as_chunks::<2>().0.iter();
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
    fn decoder_joining_mid_stream_converges() {
        let (mut encoder, mut first, mut late) = (Encoder::new(), Decoder::new(), Decoder::new());
        let noise = noise(16_000);
        let samples: Vec<i16> = noise.iter().map(|value| *value as i16 / 8).collect();
        for (n, pair) in samples.as_chunks::<2>().0.iter().enumerate() {
            let byte = encoder.encode([pair[0], pair[1]]);
            let expected = first.decode(byte);
            // The late decoder misses the first 500 ms and has 200 ms to converge.
            if n >= 4_000 {
                let decoded = late.decode(byte);
                let error = expected[0].abs_diff(decoded[0]);
                assert!(n < 5_600 || error < 200, "{error} at {n}");
            }
        }
    }
}
