//! Limits what a host gets that was only named. It may know nothing of the call: somebody aims sound at it.
//!
//! It gets sound for some seconds, and then a packet now and then, until it has sent something itself. That is counted
//! in packets over the life of the leg, so that naming one host after the other brings no more. A server that waits
//! for our first packet to learn where we are still gets one.

use std::time::Instant;

use crate::limits;

/// The packets that hosts may still get which have sent none.
#[derive(Debug)]
pub(super) struct SendCredit {
    left: u32,
    /// When it rises by one.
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
        // A packet each 20 ms, and a slow round each 60 ms.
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
