//! The mixer: sums several sources for one leg.

use std::sync::Arc;
use std::time::Instant;

use crate::coder::Encoder;
use crate::ring::AudioRing;

/// Samples of the longest frame that a leg sends (60 ms).
const FRAME_MAX: usize = 480;

/// The soft-clipping knee. Louder sums are compressed towards [`PEAK`], which sounds less harsh than hard clipping.
const BEND: i64 = 24_576;
/// The largest sample.
const TOP: i64 = 32_767;

/// The sources of a leg's mix. It has no other state, so a leg can leave and rejoin at any time.
pub(crate) struct Mix {
    sources: Box<[Arc<AudioRing>]>,
}

impl Mix {
    pub(crate) fn new(sources: Vec<Arc<AudioRing>>) -> Self {
        Self { sources: sources.into_boxed_slice() }
    }

    /// Fills a frame with the mixed audio that ends at `until`.
    pub(crate) fn fill(&self, encoder: &mut Encoder, until: Instant, frame: &mut [u8]) {
        let mut sums = [0; FRAME_MAX];
        let sums = sums.get_mut(..frame.len()).unwrap_or_default();
        for source in self.sources.iter() {
            source.add_to(sums, until);
        }
        for (byte, sum) in frame.iter_mut().zip(sums) {
            *byte = encoder.encode(limit_sample(*sum));
        }
    }
}

/// Soft-clips a sum of samples to 16 bits.
pub(crate) fn limit_sample(sum: i32) -> i16 {
    let sum = i64::from(sum);
    let over = sum.abs() - BEND;
    let sum = if over <= 0 {
        sum
    } else {
        let room = TOP - BEND;
        sum.signum() * (BEND + over * room / (over + room))
    };
    // In range by construction, so the cast cannot truncate.
    sum as i16
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::g711::{self, Law};
    use crate::types::Codec;
    use std::time::Duration;

    /// A source with 100 ms of one value.
    fn source(start: Instant, value: i16) -> Arc<AudioRing> {
        let ring = AudioRing::new(start);
        ring.write(0, std::iter::repeat_n(value, 800));
        ring.set_end(800);
        Arc::new(ring)
    }

    #[test]
    fn each_leg_receives_its_own_sum_of_the_same_sources() {
        let start = Instant::now();
        let [a, b, c] = [1_000, 300, -50].map(|value| source(start, value));
        let until = start + Duration::from_millis(60);
        let mut encoder = Encoder::new(Codec::Pcma);
        for (sources, sum) in [(vec![&a, &b], 1_300), (vec![&a, &c], 950), (vec![&a, &b, &c], 1_250), (vec![], 0)] {
            let mix = Mix::new(sources.into_iter().cloned().collect());
            for length in [160, FRAME_MAX] {
                let mut frame = vec![0; length];
                mix.fill(&mut encoder, until, &mut frame);
                assert_eq!(frame, vec![g711::encode(Law::A, sum); length]);
            }
        }
        // A source is silent past the end of its audio.
        let mut frame = [0; 160];
        let mix = Mix::new(vec![a]);
        let behind = start + Duration::from_millis(110);
        mix.fill(&mut encoder, behind, &mut frame);
        let (sound, silence) = frame.split_at(80);
        assert_eq!(sound, [g711::encode(Law::A, 1_000); 80]);
        assert_eq!(silence, [g711::encode(Law::A, 0); 80]);
    }

    #[test]
    fn loud_sums_are_bent_and_never_cut_off() {
        for quiet in [0, 1, -1, 24_576, -24_576] {
            assert_eq!(i32::from(limit_sample(quiet)), quiet);
        }
        let bent: Vec<i16> = (20..200).map(|sum| limit_sample(sum * 1_000)).collect();
        assert!(bent.is_sorted() && bent.iter().all(|sample| *sample < i16::MAX));
        assert_eq!(limit_sample(-60_000), -limit_sample(60_000));
        assert!(limit_sample(i32::MIN) < -32_000 && limit_sample(i32::MAX) > 32_000);
    }
}
