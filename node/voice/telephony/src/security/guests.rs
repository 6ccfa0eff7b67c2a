//! Concurrency and rate limits for guest (unauthenticated) calls, and rejection counters by cause.
//!
//! These limits are per node. Concurrent calls per source are also limited cluster-wide, by
//! [`State::is_at_guest_limit`](strowger_state::State::is_at_guest_limit).
//!
//! A rejected guest call only increments a metric. The node file's trusted networks are exempt.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use strowger_model::call::Cause;
use strowger_model::limits::GUEST_CALLS_PER_SOURCE;
use strowger_platform::rate_limit::{Buckets, source_of};

use super::extension_limits::release;
use crate::limits;

macro_rules! causes {
    ($($variant:ident $name:literal $doc:literal),* $(,)?) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum GuestRejection {
            $(#[doc = $doc] $variant,)*
        }

        impl GuestRejection {
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// The cause as a metric label.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $name),* }
            }
        }
    };
}

causes! {
    Challenged "challenged" "Challenged for authentication; normal for the first INVITE of a call from a phone.",
    WrongPassword "wrong_password" "Authentication failed, or the source is banned.",
    TooManyCalls "too_many_calls" "The source reached the concurrent call limit for guests.",
    RateLimited "too_fast" "The per-source or total guest call rate limit was exceeded.",
    Redirected "sent_back" "Guest rate limit exceeded by an unverified source, which was asked to retry.",
    NoPorts "no_ports" "Guests have used up their share of the address's RTP ports.",
    TooLong "too_long" "The INVITE, or a name in it, is too long to store.",
    UnacceptableOffer "description" "No supported audio codec was offered.",
    UnknownNumber "unknown_number" "The dialled number is unknown or empty.",
    NoRoute "not_here" "The number belongs to the peer PBX that sent the call.",
    Unreachable "unreachable" "The called extension is not registered.",
    Busy "busy" "This node is not accepting new calls.",
    MediaCpu "media_cpu" "The media threads are at their CPU limit.",
    Transcoding "transcoding" "The media threads are too busy to transcode another call.",
    ExtensionCallLimit "extension_calls" "The extension reached its concurrent call limit; already recorded.",
    ExtensionRateLimited "extension_rate" "The extension exceeded its call rate limit.",
    RepeatedlyRejected "extension_refused" "The extension was rejected repeatedly; already recorded.",
    TlsRequired "in_clear" "The extension or trunk requires TLS.",
    UnackedLimit "no_ack" "The static device or trunk has too many calls without an answer or ACK.",
    NoMedia "no_sound" "Nothing was received from a queued caller; already recorded.",
}

impl GuestRejection {
    /// Maps the cause with which the state machine refuses a guest.
    pub fn from_cause(cause: Cause) -> Self {
        match cause {
            Cause::NOT_REGISTERED => Self::Unreachable,
            Cause::NO_ROUTE => Self::NoRoute,
            Cause::GUEST_CALL_LIMIT => Self::TooManyCalls,
            _ => Self::UnknownNumber,
        }
    }
}

pub struct GuestLimits {
    calls: Arc<Mutex<Calls>>,
    refused: [AtomicU64; GuestRejection::ALL.len()],
}

struct Calls {
    /// Live calls by source.
    by_source: HashMap<IpAddr, usize>,
    /// Live calls by service address.
    by_address: HashMap<IpAddr, usize>,
    /// The concurrent call limit per service address.
    per_address_max: usize,
    /// The concurrent call limit across all service addresses.
    total_max: usize,
    /// The rate limit for sources that may be spoofed.
    unverified: CallRateLimiter,
    /// The rate limit for sources with verified return routability, which spoofed calls cannot exhaust.
    verified: CallRateLimiter,
}

struct CallRateLimiter {
    by_source: Buckets<IpAddr>,
    total: Buckets<()>,
}

impl CallRateLimiter {
    fn new() -> Self {
        let max = limits::GUEST_SOURCES_MAX;
        Self {
            by_source: Buckets::new(max, limits::GUEST_CALL_INTERVAL),
            total: Buckets::new(1, limits::GUEST_CALL_TOTAL_INTERVAL),
        }
    }

    /// Counts a call against the per-source and total rate limits. Returns false if either is exceeded.
    fn try_acquire(&mut self, source: IpAddr, now: Instant) -> bool {
        let burst = limits::GUEST_CALLS_BURST;
        let is_new = self.by_source.has_capacity(&source, 1, now);
        let reserved = if is_new { 0 } else { limits::GUEST_CALLS_RESERVED };
        let total_burst = limits::GUEST_CALLS_TOTAL_BURST - reserved;
        let has_capacity =
            self.by_source.has_capacity(&source, burst, now) && self.total.has_capacity(&(), total_burst, now);
        if !has_capacity || !self.by_source.add(source, burst, now) {
            return false;
        }
        self.total.add((), total_burst, now);
        true
    }
}

/// The slot of one guest call, released on drop.
pub struct GuestPermit {
    calls: Arc<Mutex<Calls>>,
    source: IpAddr,
    address: IpAddr,
}

/// The number of calls that fit into a percentage of these port pairs. A call takes two pairs.
fn call_limit(pairs: usize, percent: usize) -> usize {
    (pairs / 2 * percent / 100).max(1)
}

impl GuestLimits {
    /// `port_pairs` is the number of RTP port pairs per service address, and `pairs_max` the total that this process
    /// may open.
    pub fn new(port_pairs: usize, pairs_max: usize) -> Self {
        let calls = Calls {
            by_source: HashMap::new(),
            by_address: HashMap::new(),
            per_address_max: call_limit(port_pairs, limits::GUEST_PORTS_PERCENT),
            total_max: call_limit(pairs_max, limits::GUEST_PORTS_TOTAL_PERCENT),
            unverified: CallRateLimiter::new(),
            verified: CallRateLimiter::new(),
        };
        Self { calls: Arc::new(Mutex::new(calls)), refused: Default::default() }
    }

    /// Sets the number of RTP port pairs per service address.
    pub fn set_port_pairs(&self, port_pairs: usize) {
        let max = call_limit(port_pairs, limits::GUEST_PORTS_PERCENT);
        self.calls.lock().per_address_max = max;
    }

    /// Reserves a slot for a call from `source` to a service address. `is_verified` means that the source has passed
    /// the return routability check.
    pub fn admit(
        &self,
        (source, is_verified): (IpAddr, bool),
        address: IpAddr,
        now: Instant,
    ) -> Result<GuestPermit, GuestRejection> {
        let source = source_of(source);
        let mut calls = self.calls.lock();
        let live = |counts: &HashMap<IpAddr, usize>, key| counts.get(key).copied().unwrap_or_default();
        if live(&calls.by_source, &source) >= GUEST_CALLS_PER_SOURCE {
            return Err(GuestRejection::TooManyCalls);
        }
        if live(&calls.by_address, &address) >= calls.per_address_max
            || calls.by_address.values().sum::<usize>() >= calls.total_max
        {
            return Err(GuestRejection::NoPorts);
        }
        let limiter = if is_verified { &mut calls.verified } else { &mut calls.unverified };
        if !limiter.try_acquire(source, now) {
            return Err(GuestRejection::RateLimited);
        }
        drop(calls);
        Ok(self.adopt(source, address))
    }

    /// The slot for a call that failed over from the node that admitted it.
    pub fn adopt(&self, source: IpAddr, address: IpAddr) -> GuestPermit {
        let source = source_of(source);
        let mut calls = self.calls.lock();
        *calls.by_source.entry(source).or_default() += 1;
        *calls.by_address.entry(address).or_default() += 1;
        GuestPermit { calls: Arc::clone(&self.calls), source, address }
    }

    pub fn count_rejection(&self, reason: GuestRejection) {
        if let Some(count) = self.refused.get(reason as usize) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Refused calls since the node started, by cause.
    pub fn rejection_counts(&self) -> Vec<(&'static str, u64)> {
        let counts = GuestRejection::ALL.iter().zip(&self.refused);
        counts.map(|(reason, count)| (reason.as_str(), count.load(Ordering::Relaxed))).collect()
    }
}

impl Drop for GuestPermit {
    fn drop(&mut self) {
        let mut calls = self.calls.lock();
        release(&mut calls.by_source, &self.source, 1);
        release(&mut calls.by_address, &self.address, 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SERVICE_ADDRESS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 10));

    /// More port pairs than any test needs.
    const MANY: usize = 1_000_000;

    fn source(n: u32) -> IpAddr {
        std::net::Ipv4Addr::from_bits(0x0a00_0000 + n).into()
    }

    /// A source that may be spoofed.
    fn unverified(n: u32) -> (IpAddr, bool) {
        (source(n), false)
    }

    #[test]
    fn concurrent_calls_are_limited_per_source() {
        let guests = GuestLimits::new(5_000, MANY);
        let now = Instant::now();
        let admit = |n| guests.admit(unverified(n), SERVICE_ADDRESS, now);
        let mut permits: Vec<_> = (0..5).filter_map(|_| admit(1).ok()).collect();
        assert_eq!(permits.len(), 5);
        assert_eq!(admit(1).err(), Some(GuestRejection::TooManyCalls));
        assert!(admit(2).is_ok());
        permits.pop();
        assert!(admit(1).is_ok(), "a slot was released");
    }

    #[test]
    fn guests_get_a_tenth_of_the_ports() {
        let guests = GuestLimits::new(1_000, MANY);
        let now = Instant::now();
        let results: Vec<_> = (0..100).map(|n| guests.admit(unverified(n), SERVICE_ADDRESS, now)).collect();
        assert_eq!(results.iter().filter(|permit| permit.is_ok()).count(), 50);
        assert_eq!(results.last().and_then(|last| last.as_ref().err()), Some(&GuestRejection::NoPorts));
        let elsewhere = "192.0.2.11".parse().expect("valid address");
        assert!(guests.admit(unverified(200), elsewhere, now).is_ok());
    }

    #[test]
    fn guest_limit_shrinks_when_ports_are_partitioned() {
        let guests = GuestLimits::new(5_000, MANY);
        guests.set_port_pairs(40);
        let now = Instant::now();
        let results = (0..5).map(|n| guests.admit(unverified(n), SERVICE_ADDRESS, now));
        let results: Vec<_> = results.collect();
        assert_eq!(results.iter().filter(|permit| permit.is_ok()).count(), 2);
    }

    #[test]
    fn guest_limit_scales_with_node_capacity() {
        let guests = GuestLimits::new(5_000, 180);
        let now = Instant::now();
        let at = |n: u32| std::net::Ipv4Addr::from_bits(0xc000_0200 + n % 3).into();
        let permits: Vec<_> = (0..100).filter_map(|n| guests.admit(unverified(n), at(n), now).ok()).collect();
        assert_eq!(permits.len(), 22, "a quarter of the pairs, at three addresses");
    }

    #[test]
    fn short_calls_are_still_rate_limited() {
        let guests = GuestLimits::new(5_000, MANY);
        let now = Instant::now();
        let admitted = (0..100).filter(|_| guests.admit(unverified(1), SERVICE_ADDRESS, now).is_ok());
        assert_eq!(admitted.count(), limits::GUEST_CALLS_BURST as usize);
        let from_others = (2..1_000).filter(|n| guests.admit(unverified(*n), SERVICE_ADDRESS, now).is_ok());
        let remaining = limits::GUEST_CALLS_TOTAL_BURST - limits::GUEST_CALLS_BURST;
        assert_eq!(from_others.count(), remaining as usize);
    }

    #[test]
    fn busy_sources_do_not_starve_a_new_one() {
        let guests = GuestLimits::new(5_000, MANY);
        let now = Instant::now();
        for n in 0..2_000 {
            let _ = guests.admit(unverified(n % 20), SERVICE_ADDRESS, now);
        }
        assert!(guests.admit(unverified(1), SERVICE_ADDRESS, now).is_err());
        assert!(guests.admit(unverified(99), SERVICE_ADDRESS, now).is_ok());
    }

    #[test]
    fn spoofed_sources_cannot_lock_out_verified_ones() {
        let guests = GuestLimits::new(5_000, MANY);
        let now = Instant::now();
        let spoofed = (0..1_000).filter(|n| guests.admit(unverified(*n), SERVICE_ADDRESS, now).is_ok());
        assert_eq!(spoofed.count(), limits::GUEST_CALLS_TOTAL_BURST as usize);
        assert!(guests.admit(unverified(2_000), SERVICE_ADDRESS, now).is_err());
        let admitted = (0..100).filter(|_| guests.admit((source(2_000), true), SERVICE_ADDRESS, now).is_ok());
        assert_eq!(admitted.count(), limits::GUEST_CALLS_BURST as usize);
    }

    #[test]
    fn refused_calls_are_counted_by_cause() {
        let guests = GuestLimits::new(5_000, MANY);
        guests.count_rejection(GuestRejection::RateLimited);
        guests.count_rejection(GuestRejection::RateLimited);
        assert!(guests.rejection_counts().contains(&("too_fast", 2)));
        assert!(guests.rejection_counts().contains(&("busy", 0)));
    }
}
