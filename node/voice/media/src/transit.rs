//! Estimates from RTP timestamps when audio would have arrived without jitter.
//!
//! This runs for every leg, so that a recording resumed during a network stall can distinguish delayed masked speech
//! from new speech. After a stall, the delay falls again as the queue drains. A delay that stays constant becomes the
//! new baseline: the route has changed, or the sender's clock has drifted or stopped.

use std::time::{Duration, Instant};

use crate::outgoing::samples_to_duration;

/// A delay becomes the new baseline when it has lasted this long.
const WINDOW: Duration = Duration::from_millis(100);
/// If the delay falls by this much in a window, a queue is still draining.
const DRAINING_THRESHOLD: Duration = Duration::from_millis(15);

#[derive(Debug, Default)]
pub(crate) struct TransitClock {
    /// The last timestamp, and its arrival time without jitter.
    baseline: Option<(u32, Instant)>,
    window: Option<Window>,
}

#[derive(Debug)]
struct Window {
    start: Instant,
    first_delay: Duration,
    min_delay: Duration,
}

impl TransitClock {
    /// Records an audio packet and returns its delay.
    pub(crate) fn observe(&mut self, timestamp: u32, now: Instant) -> Duration {
        let expected = self.baseline.and_then(|(last, at)| {
            let step = timestamp.wrapping_sub(last).cast_signed();
            let time = samples_to_duration(step.unsigned_abs());
            if step < 0 { at.checked_sub(time) } else { at.checked_add(time) }
        });
        // A packet that is earlier than expected has had less delay than the baseline, so it becomes the new baseline.
        let mut expected = expected.unwrap_or(now).min(now);
        let delay = now - expected;
        // A sudden rise is a new stall, which must not inherit the current window.
        self.window.take_if(|window| delay > window.min_delay + WINDOW);
        let window = self.window.get_or_insert(Window { start: now, first_delay: delay, min_delay: delay });
        window.min_delay = window.min_delay.min(delay);
        if now >= window.start + WINDOW {
            if window.first_delay < window.min_delay + DRAINING_THRESHOLD {
                expected += window.min_delay;
            }
            self.window = None;
        }
        self.baseline = Some((timestamp, expected));
        delay
    }
}
