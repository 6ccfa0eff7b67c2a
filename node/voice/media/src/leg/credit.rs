//! Caps RTP to an unverified SDP address, so that we cannot be used to flood a third party.
//!
//! The host gets a few seconds of audio, then an occasional packet until it sends something itself. The budget covers
//! the leg's whole lifetime, so renegotiating to other hosts does not renew it. A latching server that waits for our
//! first packet still gets one.

use std::time::Instant;

use crate::limits;

/// A token bucket for packets to unverified hosts.
#[derive(Debug)]
pub(super) struct SendCredit {
    left: u32,
    /// When the next token is added.
    rises_at: Option<Instant>,
}

impl Default for SendCredit {
    fn default() -> Self {
        Self { left: limits::UNHEARD_PACKETS, rises_at: None }
    }
}

impl SendCredit {
    pub(super) fn is_available(&self) -> bool {
        self.left > 0
    }

    pub(super) fn spend(&mut self) {
        self.left = self.left.saturating_sub(1);
    }

    pub(super) fn refill(&mut self, now: Instant) {
        let is_due = self.rises_at.is_none_or(|at| at <= now);
        if is_due {
            let has_begun = self.rises_at.replace(now + limits::UNHEARD_EVERY).is_some();
            self.left = (self.left + u32::from(has_begun)).min(limits::UNHEARD_PACKETS);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_minute_of_sound_for_a_silent_host_is_some_hundred_packets() {
        let (mut credit, start) = (SendCredit::default(), Instant::now());
        let mut sent = 0;
        // A packet every 20 ms, and a refill every 60 ms.
        for n in 0..3_000_u32 {
            if n % 3 == 0 {
                credit.refill(start + Duration::from_millis(20) * n);
            }
            if credit.is_available() {
                credit.spend();
                sent += 1;
            }
        }
        let once = limits::UNHEARD_PACKETS;
        assert!((once + 50..=once + 60).contains(&sent), "{sent}");
    }
}
