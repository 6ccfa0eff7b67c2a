//! The mixer: sums several sources for one leg.

use std::sync::Arc;
use std::time::Instant;

use crate::codec::Encoder;
use crate::ring::AudioRing;

/// Samples of the longest frame that a leg sends (60 ms).
const FRAME_MAX: usize = 480;

/// The soft-clipping knee. Louder sums are compressed towards [`PEAK`], which sounds less harsh than hard clipping.
const KNEE: i64 = 24_576;
/// The largest sample.
const PEAK: i64 = 32_767;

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
            *byte = encoder.encode(soft_clip(*sum));
        }
    }
}

/// Soft-clips a sum of samples to 16 bits.
pub(crate) fn soft_clip(sum: i32) -> i16 {
    let sum = i64::from(sum);
    let excess = sum.abs() - KNEE;
    let sum = if excess <= 0 {
        sum
    } else {
        let headroom = PEAK - KNEE;
        sum.signum() * (KNEE + excess * headroom / (excess + headroom))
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
    fn mixes_sum_shared_sources_independently() {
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
        let past_end = start + Duration::from_millis(110);
        mix.fill(&mut encoder, past_end, &mut frame);
        let (audio, silence) = frame.split_at(80);
        assert_eq!(audio, [g711::encode(Law::A, 1_000); 80]);
        assert_eq!(silence, [g711::encode(Law::A, 0); 80]);
    }

    #[test]
    fn mixer_soft_clips() {
        for quiet in [0, 1, -1, 24_576, -24_576] {
            assert_eq!(i32::from(soft_clip(quiet)), quiet);
        }
        let clipped: Vec<i16> = (20..200).map(|sum| soft_clip(sum * 1_000)).collect();
        assert!(clipped.is_sorted() && clipped.iter().all(|sample| *sample < i16::MAX));
        assert_eq!(soft_clip(-60_000), -soft_clip(60_000));
        assert!(soft_clip(i32::MIN) < -32_000 && soft_clip(i32::MAX) > 32_000);
    }
}
