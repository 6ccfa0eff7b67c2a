//! The only source of randomness in a run: a generator determined by its seed.

/// SplitMix64 (Steele, Lea, Flood 2014): small, and every seed gives a different stream.
#[derive(Clone, Debug)]
pub struct Rng(u64);

impl Rng {
    /// Creates the stream for `seed`.
    pub fn new(seed: u64) -> Self {
        // Make neighbouring seeds differ from the first draw on.
        let mut rng = Self(seed ^ 0x5851_F42D_4C95_7F2D);
        rng.next();
        rng
    }

    /// The next 64 bits.
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        z ^ (z >> 31)
    }

    /// A uniform number in `low..=high`.
    pub fn range(&mut self, low: u64, high: u64) -> u64 {
        low + self.next() % (high.saturating_sub(low) + 1)
    }

    /// True with a probability of `per_mille` in a thousand.
    pub fn chance_per_mille(&mut self, per_mille: u64) -> bool {
        self.next() % 1_000 < per_mille
    }

    /// A log-uniform duration, so that short ones are as frequent as long ones.
    pub fn log_uniform(&mut self, low: u64, high: u64) -> u64 {
        let mut top = high.max(low);
        let doublings = u64::from((top / low.max(1)).max(1).ilog2());
        top >>= self.range(0, doublings);
        self.range(low.min(top), top.max(low))
    }

    /// A random element of `choices`.
    pub fn pick<'a, T>(&mut self, choices: &'a [T]) -> Option<&'a T> {
        if choices.is_empty() {
            return None;
        }
        let index = self.next() % u64::try_from(choices.len()).unwrap_or(1);
        choices.get(usize::try_from(index).unwrap_or(0))
    }
}
