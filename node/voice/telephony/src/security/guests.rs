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
use strowger_model::limits::STRANGER_CALLS_PER_SOURCE;
use strowger_platform::rate_limit::{Buckets, source_of};

use super::extension_limits::release;
use crate::limits;

macro_rules! causes {
    ($($variant:ident $name:literal $why:literal),* $(,)?) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum GuestRejection {
            $(#[doc = $why] $variant,)*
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
    Challenged "challenged" "Challenged for authentication, as every call from a phone is at first.",
    WrongPassword "wrong_password" "Authentication failed, or the source is banned.",
    TooManyCalls "too_many_calls" "The source reached the concurrent call limit for guests.",
    TooFast "too_fast" "The per-source or total guest call rate limit was exceeded.",
    SentBack "sent_back" "Guest rate limit exceeded by an unverified source, which was asked to retry.",
    NoPorts "no_ports" "Guests have used up their share of the address's RTP ports.",
    TooLong "too_long" "The INVITE, or a name in it, is too long to store.",
    Description "description" "No supported audio codec was offered.",
    UnknownNumber "unknown_number" "The dialled number is unknown or empty.",
    NotHere "not_here" "The number belongs to the other PBX, which tried this one first.",
    Unreachable "unreachable" "The called extension is not registered.",
    Busy "busy" "This node is not accepting new calls.",
    MediaCpu "media_cpu" "The media threads are at their CPU limit.",
    Transcoding "transcoding" "The media threads are too busy to transcode another call.",
    Crowded "extension_calls" "The extension reached its concurrent call limit; already recorded.",
    ExtensionTooFast "extension_rate" "The extension exceeded its call rate limit.",
    RefusedOften "extension_refused" "The extension was rejected repeatedly; already recorded.",
    InClear "in_clear" "The extension or trunk requires TLS.",
    Unconfirmed "no_ack" "The static device or trunk has too many calls without an answer or ACK.",
    Unheard "no_sound" "Nothing was received from a queued caller; already recorded.",
}

impl GuestRejection {
    /// Maps the cause with which the state machine refuses a guest.
    pub fn from_cause(cause: Cause) -> Self {
        match cause {
            Cause::NOT_REGISTERED => Self::Unreachable,
            Cause::NOT_HERE => Self::NotHere,
            Cause::STRANGERS => Self::TooManyCalls,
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
    per_address: usize,
    /// The concurrent call limit across all service addresses.
    in_all: usize,
    /// The rate limit for sources that may be spoofed.
    begun: Begun,
    /// The rate limit for sources with verified return routability, which spoofed calls cannot exhaust.
    begun_there: Begun,
}

struct Begun {
    by_source: Buckets<IpAddr>,
    in_all: Buckets<()>,
}

impl Begun {
    fn new() -> Self {
        let most = limits::STRANGER_SOURCES_MAX;
        Self {
            by_source: Buckets::new(most, limits::STRANGER_CALL_EVERY),
            in_all: Buckets::new(1, limits::STRANGERS_CALL_EVERY),
        }
    }

    /// Counts a call against the per-source and total rate limits. Returns false if either is exceeded.
    fn take(&mut self, source: IpAddr, now: Instant) -> bool {
        let burst = limits::STRANGER_CALLS_BURST;
        let is_new = self.by_source.has_capacity(&source, 1, now);
        let kept = if is_new { 0 } else { limits::STRANGERS_CALLS_KEPT };
        let all = limits::STRANGERS_CALLS_BURST - kept;
        let has_room = self.by_source.has_capacity(&source, burst, now) && self.in_all.has_capacity(&(), all, now);
        if !has_room || !self.by_source.add(source, burst, now) {
            return false;
        }
        self.in_all.add((), all, now);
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
fn calls_in(pairs: usize, percent: usize) -> usize {
    (pairs / 2 * percent / 100).max(1)
}

impl GuestLimits {
    /// `port_pairs` is the number of RTP port pairs per service address, and `pairs_max` the total that this process
    /// may open.
    pub fn new(port_pairs: usize, pairs_max: usize) -> Self {
        let calls = Calls {
            by_source: HashMap::new(),
            by_address: HashMap::new(),
            per_address: calls_in(port_pairs, limits::STRANGER_PORTS_PERCENT),
            in_all: calls_in(pairs_max, limits::STRANGERS_PORTS_PERCENT),
            begun: Begun::new(),
            begun_there: Begun::new(),
        };
        Self { calls: Arc::new(Mutex::new(calls)), refused: Default::default() }
    }

    /// Sets the number of RTP port pairs per service address.
    pub fn set_port_pairs(&self, port_pairs: usize) {
        let most = calls_in(port_pairs, limits::STRANGER_PORTS_PERCENT);
        self.calls.lock().per_address = most;
    }

    /// Reserves a slot for a call from `source` to a service address. `is_verified` means that the source has passed
    /// the return routability check.
    pub fn admit(
        &self,
        (source, is_there): (IpAddr, bool),
        address: IpAddr,
        now: Instant,
    ) -> Result<GuestPermit, GuestRejection> {
        let source = source_of(source);
        let mut calls = self.calls.lock();
        let live = |of: &HashMap<IpAddr, usize>, key| of.get(key).copied().unwrap_or_default();
        if live(&calls.by_source, &source) >= STRANGER_CALLS_PER_SOURCE {
            return Err(GuestRejection::TooManyCalls);
        }
        if live(&calls.by_address, &address) >= calls.per_address
            || calls.by_address.values().sum::<usize>() >= calls.in_all
        {
            return Err(GuestRejection::NoPorts);
        }
        let begun = if is_there { &mut calls.begun_there } else { &mut calls.begun };
        if !begun.take(source, now) {
            return Err(GuestRejection::TooFast);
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

    pub fn count_rejection(&self, why: GuestRejection) {
        if let Some(count) = self.refused.get(why as usize) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Refused calls since the node started, by cause.
    pub fn rejection_counts(&self) -> Vec<(&'static str, u64)> {
        let counts = GuestRejection::ALL.iter().zip(&self.refused);
        counts.map(|(why, count)| (why.as_str(), count.load(Ordering::Relaxed))).collect()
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

    const OURS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 10));

    /// More port pairs than any test needs.
    const MANY: usize = 1_000_000;

    fn source(n: u32) -> IpAddr {
        std::net::Ipv4Addr::from_bits(0x0a00_0000 + n).into()
    }

    /// A source that may be spoofed.
    fn claimed(n: u32) -> (IpAddr, bool) {
        (source(n), false)
    }

    #[test]
    fn one_source_has_its_few_calls_and_others_go_on() {
        let strangers = GuestLimits::new(5_000, MANY);
        let now = Instant::now();
        let enter = |n| strangers.admit(claimed(n), OURS, now);
        let mut places: Vec<_> = (0..5).filter_map(|_| enter(1).ok()).collect();
        assert_eq!(places.len(), 5);
        assert_eq!(enter(1).err(), Some(GuestRejection::TooManyCalls));
        assert!(enter(2).is_ok());
        places.pop();
        assert!(enter(1).is_ok(), "a slot was released");
    }

    #[test]
    fn strangers_leave_nine_ports_of_ten_to_others() {
        let strangers = GuestLimits::new(1_000, MANY);
        let now = Instant::now();
        let all: Vec<_> = (0..100).map(|n| strangers.admit(claimed(n), OURS, now)).collect();
        assert_eq!(all.iter().filter(|place| place.is_ok()).count(), 50);
        assert_eq!(all.last().and_then(|last| last.as_ref().err()), Some(&GuestRejection::NoPorts));
        let elsewhere = "192.0.2.11".parse().expect("valid address");
        assert!(strangers.admit(claimed(200), elsewhere, now).is_ok());
    }

    #[test]
    fn strangers_have_fewer_calls_where_ports_are_divided() {
        let strangers = GuestLimits::new(5_000, MANY);
        strangers.set_port_pairs(40);
        let now = Instant::now();
        let all = (0..5).map(|n| strangers.admit(claimed(n), OURS, now));
        let all: Vec<_> = all.collect();
        assert_eq!(all.iter().filter(|place| place.is_ok()).count(), 2);
    }

    #[test]
    fn strangers_leave_ports_where_few_files_may_be_open() {
        let strangers = GuestLimits::new(5_000, 180);
        let now = Instant::now();
        let at = |n: u32| std::net::Ipv4Addr::from_bits(0xc000_0200 + n % 3).into();
        let places: Vec<_> = (0..100).filter_map(|n| strangers.admit(claimed(n), at(n), now).ok()).collect();
        assert_eq!(places.len(), 22, "a quarter of the pairs, at three addresses");
    }

    #[test]
    fn calls_that_end_at_once_begin_no_faster() {
        let strangers = GuestLimits::new(5_000, MANY);
        let now = Instant::now();
        let begun = (0..100).filter(|_| strangers.admit(claimed(1), OURS, now).is_ok());
        assert_eq!(begun.count(), limits::STRANGER_CALLS_BURST as usize);
        let of_all = (2..1_000).filter(|n| strangers.admit(claimed(*n), OURS, now).is_ok());
        let left = limits::STRANGERS_CALLS_BURST - limits::STRANGER_CALLS_BURST;
        assert_eq!(of_all.count(), left as usize);
    }

    #[test]
    fn a_few_busy_sources_leave_room_for_a_new_one() {
        let strangers = GuestLimits::new(5_000, MANY);
        let now = Instant::now();
        for n in 0..2_000 {
            let _ = strangers.admit(claimed(n % 20), OURS, now);
        }
        assert!(strangers.admit(claimed(1), OURS, now).is_err());
        assert!(strangers.admit(claimed(99), OURS, now).is_ok());
    }

    #[test]
    fn forged_sources_lock_out_nobody_who_proves_where_it_is() {
        let strangers = GuestLimits::new(5_000, MANY);
        let now = Instant::now();
        let forged = (0..1_000).filter(|n| strangers.admit(claimed(*n), OURS, now).is_ok());
        assert_eq!(forged.count(), limits::STRANGERS_CALLS_BURST as usize);
        assert!(strangers.admit(claimed(2_000), OURS, now).is_err());
        let begun = (0..100).filter(|_| strangers.admit((source(2_000), true), OURS, now).is_ok());
        assert_eq!(begun.count(), limits::STRANGER_CALLS_BURST as usize);
    }

    #[test]
    fn refused_calls_are_counted_by_cause() {
        let strangers = GuestLimits::new(5_000, MANY);
        strangers.count_rejection(GuestRejection::TooFast);
        strangers.count_rejection(GuestRejection::TooFast);
        assert!(strangers.rejection_counts().contains(&("too_fast", 2)));
        assert!(strangers.rejection_counts().contains(&("busy", 0)));
    }
}
