//! Sends RTP keepalives to a far end that may wait for our first packet before sending, such as a latching SBC (RFC
//! 7362).
//!
//! A call between two such far ends would otherwise have no audio. The keepalives are silence in the negotiated codec,
//! which every receiver accepts. They stop when the far end's first packet arrives, and any other audio takes priority.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use super::{Leg, LegSettings};
use crate::limits;

/// Keepalive state. It exists from an offer/answer after which new RTP is expected until the first packet arrives.
#[derive(Debug, Default)]
pub(super) struct Keepalive {
    /// The next burst, and the interval before it.
    next: Option<(Instant, Duration)>,
    /// Frames left in this burst.
    frames: u32,
    /// The expected count of sent packets. A higher actual count means that other RTP was sent.
    packets_sent: u64,
}

impl Leg {
    /// True if a burst begins, so that the leg needs ticks.
    pub(crate) fn poll_keepalive(&mut self, now: Instant, settings: &LegSettings) -> bool {
        let Some(media) = self.media.filter(|_| self.keepalive.is_some()) else {
            return false;
        };
        // Only connected legs get keepalives. Others may be unanswered, and RTP would stop the phone's local ringback.
        let is_connected = self.peer.is_some() || self.jitter.is_some() || !self.tracks.is_empty() || media.is_resumed;
        let is_needed = is_connected
            && media.send
            && media.receive
            && !media.fax
            && !self.is_webrtc()
            && self.target(now).is_some()
            && !settings.ownership_uncertain.load(Ordering::Relaxed);
        let packets_sent = self.stats.packets_sent;
        let keepalive = self.keepalive.get_or_insert_default();
        // Any other RTP that was sent serves as a keepalive, so the backoff starts again.
        if !is_needed || packets_sent > keepalive.packets_sent {
            *keepalive = Keepalive { packets_sent, ..Keepalive::default() };
            return false;
        }
        let (first, longest) = limits::KEEPALIVE_INTERVAL.into_inner();
        let (due, interval) = *keepalive.next.get_or_insert((now + first, first));
        if due <= now {
            let interval = (interval * 2).min(longest);
            keepalive.next = Some((now + interval, interval));
            keepalive.frames = limits::KEEPALIVE_PACKETS;
        }
        due <= now
    }

    pub(super) fn has_keepalive_frames(&self) -> bool {
        self.keepalive.as_ref().is_some_and(|keepalive| keepalive.frames > 0)
    }

    /// True if the frame that is due belongs to a burst.
    pub(super) fn take_keepalive_frame(&mut self) -> bool {
        let Some(keepalive) = &mut self.keepalive else {
            return false;
        };
        if keepalive.frames == 0 || self.stats.packets_sent > keepalive.packets_sent {
            keepalive.frames = 0;
            return false;
        }
        keepalive.frames -= 1;
        // Count this frame in advance, so that it is not mistaken for other audio.
        keepalive.packets_sent = self.stats.packets_sent + 1;
        true
    }
}
