//! Writes decoded audio into a ring, with packet loss concealment (PLC), comfort noise and time stretching.
//!
//! PLC repeats the last pitch period and fades it out; late audio overwrites it. Lengths are in samples.

use std::sync::Arc;
use std::time::Instant;

use crate::mix::soft_clip;
use crate::noise::{NoiseGenerator, NoiseParams};
use crate::ring::AudioRing;

/// Peak amplitude of a quiet packet.
const QUIET_PEAK: u16 = 400;
/// Fade-in after a discontinuity (4 ms).
pub(crate) const FADE_IN: i64 = 32;
/// `TAIL` is the length of the concealment after the last packet (40 ms). Its first `TAIL_FULL` samples play at full
/// volume.
const TAIL: i64 = 320;
const TAIL_FULL: i64 = 80;
/// Comfort noise is generated this far ahead (100 ms) and topped up every 50 ms.
const NOISE_AHEAD: i64 = 800;
/// How far a reader, such as the recorder, may lag (200 ms).
const READER_LAG_MAX: i64 = 1_600;
/// Search range for the pitch period or a multiple of it: 67 to 200 Hz.
const PERIOD_MIN: usize = 40;
const PERIOD_MAX: usize = 120;
/// The window matched against earlier audio to find the pitch period.
const MATCH_WINDOW: usize = 80;
/// History needed for the pitch search.
const HISTORY: usize = PERIOD_MAX + MATCH_WINDOW;

/// The only writer of a ring.
pub(crate) struct RingWriter {
    pub(crate) ring: Arc<AudioRing>,
    /// The end of the last packet.
    end: Option<i64>,
    noise: Option<NoiseGenerator>,
}

impl RingWriter {
    pub(crate) fn new(ring: Arc<AudioRing>) -> Self {
        Self { ring, end: None, noise: None }
    }

    /// True while the ring has a reader.
    pub(crate) fn is_used(&self) -> bool {
        Arc::strong_count(&self.ring) > 1
    }

    pub(crate) fn shares_ring_with(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.ring, &other.ring)
    }

    /// Writes a packet, stretched to `length`. After a gap, it cross-fades from the concealment.
    pub(crate) fn write(&mut self, at: i64, audio: &[i16], length: i64) {
        let is_contiguous = self.end == Some(at);
        let target_len = usize::try_from(length).unwrap_or(0);
        let ring = &self.ring;
        if is_contiguous && target_len == audio.len() {
            ring.write(at, audio.iter().copied());
        } else {
            let fade = if is_contiguous { 0 } else { FADE_IN };
            if !is_contiguous {
                self.conceal();
            }
            ring.pad_to(at + fade);
            let samples = (0..).zip(stretch(audio, target_len)).map(|(n, sample)| {
                if n >= fade {
                    return sample;
                }
                let before = i64::from(ring.sample(at + n));
                ((before * (fade - n) + i64::from(sample) * n) / fade) as i16
            });
            ring.write(at, samples);
        }
        ring.set_end(at + length);
        (self.end, self.noise) = (Some(at + length), None);
    }

    /// Appends concealment to the last packet, unless something follows it already.
    pub(crate) fn conceal(&self) {
        let ring = &self.ring;
        let Some(end) = self.end.filter(|end| *end == ring.end()) else {
            return;
        };
        let mut history = [0; HISTORY];
        for (back, sample) in (1..).zip(history.iter_mut().rev()) {
            *sample = ring.sample(end - back);
        }
        let last = &history[HISTORY - pitch_period(&history)..];
        let tail = (0..TAIL).zip(last.iter().cycle()).map(|(n, sample)| {
            let full = TAIL - TAIL_FULL;
            let gain = (TAIL - n).min(full);
            (i64::from(*sample) * gain / full) as i16
        });
        ring.write(end, tail);
        ring.set_end(end + TAIL);
    }

    /// Generates comfort noise a little ahead of `now` during silence suppression. It fades in after the last packet
    /// and is overwritten by the next.
    pub(crate) fn fill_comfort_noise(&mut self, background: NoiseParams, now: Instant) {
        self.conceal();
        let ring = &self.ring;
        let (now, end) = (ring.position_at(now), ring.end());
        let fade_from = if self.noise.is_some() { end } else { end - TAIL };
        let noise = self.noise.get_or_insert_with(|| NoiseGenerator::new(background));
        noise.set_params(background);
        let from = fade_from.max(now - READER_LAG_MAX);
        let until = end.max(now + NOISE_AHEAD);
        ring.pad_to(from);
        let samples = (from..until).zip(noise).map(|(at, noise)| {
            if at >= end {
                return noise;
            }
            let before = i32::from(ring.sample(at));
            let gain = i32::try_from(at - fade_from).unwrap_or(0);
            soft_clip(before + i32::from(noise) * gain / TAIL as i32)
        });
        ring.write(from, samples);
        ring.set_end(until);
    }
}

/// The lag at which the latest samples best match earlier ones.
fn pitch_period(history: &[i16; HISTORY]) -> usize {
    let last = &history[HISTORY - MATCH_WINDOW..];
    let difference = |period: &usize| -> u32 {
        let earlier = &history[HISTORY - MATCH_WINDOW - *period..];
        let pairs = last.iter().zip(earlier);
        pairs.map(|(a, b)| u32::from(a.abs_diff(*b))).sum()
    };
    let periods = PERIOD_MIN..=PERIOD_MAX;
    periods.min_by_key(difference).unwrap_or(PERIOD_MIN)
}

/// Stretches a packet to a slightly different length by linear interpolation.
fn stretch(audio: &[i16], target_len: usize) -> impl Iterator<Item = i16> {
    // Positions are fixed-point with 16 fractional bits.
    let step = (audio.len() << 16) / target_len.max(1);
    let sample = move |at: usize| {
        let sample = audio.get(at).or(audio.last());
        sample.map_or(0, |sample| i32::from(*sample))
    };
    (0..target_len).map(move |n| {
        let at = n * step;
        let (before, after) = (sample(at >> 16), sample((at >> 16) + 1));
        let fraction = i32::from((at >> 8) as u8);
        // The result lies between two samples, so the cast cannot truncate.
        (before + (((after - before) * fraction) >> 8)) as i16
    })
}

pub(crate) fn is_quiet(audio: &[i16]) -> bool {
    audio.iter().all(|sample| sample.unsigned_abs() <= QUIET_PEAK)
}
