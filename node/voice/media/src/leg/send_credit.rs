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
    tokens: u32,
    /// When the next token is added.
    next_refill: Option<Instant>,
}

impl Default for SendCredit {
    fn default() -> Self {
        Self { tokens: limits::UNVERIFIED_PACKETS, next_refill: None }
    }
}

impl SendCredit {
    pub(super) fn is_available(&self) -> bool {
        self.tokens > 0
    }

    pub(super) fn spend(&mut self) {
        self.tokens = self.tokens.saturating_sub(1);
    }

    pub(super) fn refill(&mut self, now: Instant) {
        let is_due = self.next_refill.is_none_or(|at| at <= now);
        if is_due {
            let has_started = self.next_refill.replace(now + limits::UNVERIFIED_INTERVAL).is_some();
            self.tokens = (self.tokens + u32::from(has_started)).min(limits::UNVERIFIED_PACKETS);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn silent_host_gets_a_few_hundred_packets_in_a_minute() {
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
        let burst = limits::UNVERIFIED_PACKETS;
        assert!((burst + 50..=burst + 60).contains(&sent), "{sent}");
    }
}
