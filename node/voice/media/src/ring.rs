//! A ring buffer of one source's most recent 8 kHz audio, for mixes or a recording. Samples are indexed by playout
//! time.
//!
//! Only the source's worker writes. Reading does not consume samples, so any number of readers can share the ring.
//! Every sample is an atomic, so no thread blocks and the legs of a mix may be on different workers. If a very late
//! packet is written while its interval is being read, the reader gets only part of it.

use std::sync::Arc;
use std::sync::atomic::{AtomicI16, AtomicI64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::clip::SAMPLE_RATE;
use crate::received_packet::Arrival;

/// Capacity of a mixing ring, in samples. The writer may be ahead of the current time, and a late reader behind it,
/// each by less than half of this.
const LENGTH: usize = 8_192;

pub(crate) struct AudioRing {
    /// The time of position 0.
    start: Instant,
    samples: Box<[AtomicI16]>,
    /// Everything from this position on is silence.
    end: AtomicI64,
    closed_gates: Mutex<Vec<Arc<Gate>>>,
}

/// A reader's start point in the ring. It hides audio that was sent before `since`, even if that audio arrives later.
pub(crate) struct Gate {
    since: Instant,
    /// The first position that may be read.
    opens_at: AtomicI64,
}

impl AudioRing {
    pub(crate) fn new(start: Instant) -> Self {
        Self::with_length(start, LENGTH)
    }

    pub(crate) fn with_length(start: Instant, length: usize) -> Self {
        assert!(length.is_power_of_two());
        Self { start, samples: zeroed(length), end: AtomicI64::new(0), closed_gates: Mutex::default() }
    }

    pub(crate) fn position_at(&self, time: Instant) -> i64 {
        let since = time.saturating_duration_since(self.start).as_nanos();
        i64::try_from(since * u128::from(SAMPLE_RATE) / 1_000_000_000).unwrap_or(0)
    }

    /// The inverse of [`AudioRing::position_at`].
    pub(crate) fn time_at(&self, position: i64) -> Instant {
        self.start + Duration::from_secs(u64::try_from(position).unwrap_or(0)) / SAMPLE_RATE
    }

    /// Adds the `sum.len()` samples that end at `until` to `sum`.
    pub(crate) fn add_to(&self, sum: &mut [i32], until: Instant) {
        let until = self.position_at(until);
        let from = until - i64::try_from(sum.len()).unwrap_or(0);
        let until = until.min(self.end.load(Ordering::Acquire));
        let cells = &*self.samples;
        for (position, total) in (from..until).zip(sum) {
            *total = total.saturating_add(i32::from(cell(cells, position).load(Ordering::Relaxed)));
        }
    }

    /// Like [`AudioRing::add_to`], without the audio that the gate hides.
    pub(crate) fn add_gated(&self, gate: &Gate, sum: &mut [i32], until: Instant) {
        let audible = self.position_at(until).saturating_sub(gate.opens_at.load(Ordering::Acquire));
        let hidden = sum.len().saturating_sub(usize::try_from(audible).unwrap_or(0));
        self.add_to(sum.split_at_mut(hidden).1, until);
    }

    pub(crate) fn new_gate(&self, since: Instant) -> Arc<Gate> {
        let opens_at = AtomicI64::new(i64::MAX);
        let gate = Arc::new(Gate { since, opens_at });
        let mut gates = self.closed_gates.lock();
        // Drop the gates of readers that have gone, which would accumulate while the source is silent.
        gates.retain(|gate| Arc::strong_count(gate) > 1);
        gates.push(Arc::clone(&gate));
        gate
    }

    /// Opens every gate that was created before the packet just written was sent, so that its reader starts at
    /// `position`. If the lock is contended, the next packet does this instead.
    pub(crate) fn open_gates(&self, arrival: Arrival, position: i64) {
        if let Some(mut gates) = self.closed_gates.try_lock() {
            gates.retain(|gate| {
                let is_hidden = arrival.was_sent_before(Some(gate.since));
                if !is_hidden {
                    gate.opens_at.store(position, Ordering::Release);
                }
                is_hidden
            });
        }
    }

    /// The sample at `position`, which must be before [`AudioRing::end`].
    pub(crate) fn sample(&self, position: i64) -> i16 {
        cell(&self.samples, position).load(Ordering::Relaxed)
    }

    /// The position after the last sample.
    pub(crate) fn end(&self) -> i64 {
        self.end.load(Ordering::Relaxed)
    }

    /// Writes samples starting at `from`. Readers see those past the end only after [`AudioRing::set_end`].
    pub(crate) fn write(&self, from: i64, samples: impl Iterator<Item = i16>) {
        let cells = &*self.samples;
        for (position, sample) in (from..).zip(samples) {
            cell(cells, position).store(sample, Ordering::Relaxed);
        }
    }

    /// Pads with silence from the end up to `position`.
    pub(crate) fn pad_to(&self, position: i64) {
        // Write at most one ring's worth of silence; more would only wrap around.
        let capacity = i64::try_from(self.samples.len()).unwrap_or(0);
        for silent in self.end().max(position - capacity)..position {
            cell(&self.samples, silent).store(0, Ordering::Relaxed);
        }
    }

    /// Sets the end. Everything before it must have been written.
    pub(crate) fn set_end(&self, position: i64) {
        self.end.store(position, Ordering::Release);
    }
}

/// Allocates zeroed memory without touching it, so that its pages are faulted in as audio arrives rather than all at
/// once during a failover. Collecting an iterator of zeros would touch every page.
#[allow(unsafe_code)]
fn zeroed(length: usize) -> Box<[AtomicI16]> {
    // SAFETY: `AtomicI16` has the bit validity of `i16`, so zero bytes are a valid value.
    unsafe { Box::<[AtomicI16]>::new_zeroed_slice(length).assume_init() }
}

fn cell(cells: &[AtomicI16], position: i64) -> &AtomicI16 {
    // The length is a power of two, so masking gives the remainder, even for a negative position.
    &cells[position as usize & (cells.len() - 1)]
}
