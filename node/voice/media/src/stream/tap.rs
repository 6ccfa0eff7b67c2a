//! Reads a call's audio as two channels, for a listen-only stream.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{FRAME, Frame};
use crate::engine::Engine;
use crate::error::MediaError;
use crate::g711::{self, Law};
use crate::mix::soft_clip;
use crate::ring::{AudioRing, Gate};
use crate::types::LegKey;

/// How long audio stays readable in a ring. A ring holds one second, of which up to 300 ms may be audio that is not yet
/// due.
const RETENTION: Duration = Duration::from_millis(600);

/// The sources of each channel. The default is silent.
#[derive(Default)]
pub struct Tap([Vec<(Arc<AudioRing>, Arc<Gate>)>; 2]);

impl Tap {
    /// How long to wait after a frame's end before reading it, so that it includes late packets.
    pub const DELAY: Duration = Duration::from_millis(60);

    /// Replaces the sources. Audio that a new source sent before `now` is never read.
    ///
    /// # Errors
    /// `Stopped`; the tap is then silent.
    pub fn connect(&mut self, engine: &Engine, channels: [&[LegKey]; 2], now: Instant) -> Result<(), MediaError> {
        let previous = std::mem::take(&mut self.0);
        let source = |ring: Arc<AudioRing>| {
            let existing = previous.iter().flatten().find(|(existing, _)| Arc::ptr_eq(existing, &ring));
            // A source that stays connected keeps its gate; a new gate would hide its audio that is still in flight.
            let gate = existing.map_or_else(|| ring.new_gate(now), |(_, gate)| Arc::clone(gate));
            (ring, gate)
        };
        self.0 = engine.rings(channels)?.map(|rings| rings.into_iter().map(source).collect());
        Ok(())
    }

    /// The frames that end at `end`; `None` if they have been overwritten by `now`.
    pub fn read(&self, end: Instant, now: Instant) -> Option<[Frame; 2]> {
        let frames = self.0.each_ref().map(|sources| {
            let mut sums = [0; FRAME];
            for (ring, gate) in sources {
                ring.add_gated(gate, &mut sums, end);
            }
            sums.map(|sum| g711::encode(Law::Mu, soft_clip(sum)))
        });
        (now < end + RETENTION).then_some(frames)
    }
}
