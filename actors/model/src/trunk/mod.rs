//! Trunks: what is known of each (use, destinations, registration at the carrier), the order in
//! which trunks and their destinations are tried, and the caller's number that is shown beyond a
//! trunk.
//!
//! Which legs hold a channel is derived from the legs themselves and stored nowhere. A row keeps
//! only what cannot be derived: the highest number of channels so far, the calls that began within
//! the last second, counters, which destinations answer, and our registration.

pub mod dial;

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::call::Cause;
use crate::ids::{TenantId, TrunkName};
use crate::limits;
use crate::site::{CallerId, WeightedEntry};
use crate::time::TimeMs;

/// The carrier's host has no address, or no connection to it could be made (Q.850: network out of order).
pub const UNREACHABLE: Cause = Cause::new(503, 38);

/// The part of a trunk's state that cannot be derived from its live legs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrunkRow {
    pub tenant: TenantId,
    pub name: TrunkName,
    /// Highest number of channels in use at a time so far.
    pub peak: u32,
    /// When that was reached first.
    pub peak_at: Option<TimeMs>,
    /// Calls begun within the last second and how many at each instant, oldest first.
    /// Kept only for a trunk with a limit of calls per second, which also bounds it.
    pub begun: Vec<(TimeMs, u32)>,
    /// Channels seized so far.
    pub seized: u64,
    /// Calls that found no channel free, came too fast, or were refused by the carrier.
    pub refused: u64,
    /// Channels given back without a final answer of the far end.
    pub doubtful: u64,
    /// Destinations whose state is known, as the site writes them.
    pub destinations: BTreeMap<String, Destination>,
    /// Our registration at the carrier, once the registrar was asked.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub registration: Option<TrunkRegistration>,
    /// Somebody has taken it out of use for calls that go out.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_off: bool,
    /// When emergency calls of callers over it ended other calls within the last hour, oldest first; at most
    /// [`EMERGENCY_ROOM`](limits::EMERGENCY_ROOM).
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub cleared: Vec<TimeMs>,
    /// Until then somebody may be forging calls over it: our answers to some have had no ACK.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub doubted_until: TimeMs,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrunkRegistration {
    /// True while the registrar has our address.
    pub is_up: bool,
    pub since: TimeMs,
    /// Since when attempts fail; `None` if the last one did not.
    pub failing_since: Option<TimeMs>,
    /// The registrar's last answer, in words.
    pub answer: String,
    /// The realm of its first challenge.
    pub realm: Option<String>,
    /// The proxies that calls to it pass, the nearest first (RFC 3608).
    pub route: Vec<String>,
    /// The server that accepted the registration last: others of the registrar may not know us.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub server: Option<SocketAddr>,
}

named_enum! {
    /// Whether calls can use a trunk.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum TrunkState {
        /// We are registering for the first time.
        Registering = "registering",
        /// They can.
        Up = "up",
        /// They cannot: no destination answers, or the registration has failed.
        Down = "down",
        /// Nobody has asked yet.
        Unknown = "unknown",
    }
}

impl From<TrunkReachability> for TrunkState {
    fn from(reach: TrunkReachability) -> Self {
        match reach {
            TrunkReachability::Down => Self::Down,
            TrunkReachability::Unknown => Self::Unknown,
            TrunkReachability::Up => Self::Up,
        }
    }
}

named_enum! {
    /// Whether a destination answers. Ordered worst first: the reach of a trunk is the greatest one
    /// among its destinations.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[serde(rename = "Reach")]
    pub enum TrunkReachability {
        /// It failed to answer a few times in a row.
        Down = "down",
        /// Nobody has asked yet.
        Unknown = "unknown",
        /// It answered the last time.
        Up = "up",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Destination {
    pub reach: TrunkReachability,
    pub since: TimeMs,
    /// The last failure, a SIP status; 408 for no answer.
    pub status: u16,
    /// Failures in a row.
    pub failures: u32,
    pub failed_at: TimeMs,
    /// True when a check found this state, false when a call did.
    pub checked: bool,
}

impl Destination {
    /// Why it counts as down, in words.
    pub fn down_reason(&self) -> String {
        match self.status {
            408 => String::from("does not answer"),
            status => format!("answers {status}"),
        }
    }
}

impl TrunkRow {
    pub fn new(tenant: TenantId, name: TrunkName) -> Self {
        Self { tenant, name, ..Self::default() }
    }

    /// How often emergency calls of callers over it have ended other calls within the hour.
    pub fn recent_preemptions(&self, now: TimeMs) -> u32 {
        let is_recent = |at: &&TimeMs| now.since(**at) < limits::USAGE_WINDOW_MS;
        let recent = self.cleared.iter().filter(is_recent);
        u32::try_from(recent.count()).unwrap_or(u32::MAX)
    }

    pub fn record_preemption(&mut self, now: TimeMs) {
        self.cleared.retain(|at| now.since(*at) < limits::USAGE_WINDOW_MS);
        self.cleared.push(now);
    }

    /// True when a call may begin now: fewer than `cps` began within the last second.
    /// A sliding window and not a bucket, so that no second, wherever it begins, holds `cps` + 1
    /// calls.
    pub fn is_within_cps(&self, cps: u32, now: TimeMs) -> bool {
        let recent = self.begun.iter().filter(|(at, _)| now.since(*at) < 1_000);
        cps == 0 || recent.map(|(_, count)| *count).sum::<u32>() < cps
    }

    pub fn record_call_start(&mut self, cps: u32, now: TimeMs) {
        self.seized += 1;
        self.begun.retain(|(at, _)| now.since(*at) < 1_000);
        if cps == 0 {
            self.begun.clear();
            return;
        }
        match self.begun.last_mut() {
            Some((at, count)) if *at == now => *count += 1,
            _ => self.begun.push((now, 1)),
        }
    }
}

/// True for an answer with which a carrier refuses our call, not one that tells of the called party:
/// busy, not there, unknown, or unwilling.
///
/// 408 is no refusal, in either of its meanings: a carrier sends it when the called party has not
/// answered in time, and the exchange itself notes it when the destination has not answered at all
/// (as in [`Destination::status`]).
pub fn is_carrier_rejection(status: u16) -> bool {
    let tells_of_party = matches!(status, 404 | 408 | 410 | 480 | 484 | 486 | 487 | 600 | 603 | 604 | 607);
    status >= 400 && !tells_of_party
}

/// True for an answer after which another destination, or another carrier, may take the call: this one has not
/// answered in time, has a fault, or refuses us and not the called party. That is what carriers mean by 401, 403
/// and 407: the account, or the caller's number. A call that goes in circles (482, 483) ends.
pub fn is_failover_status(status: u16) -> bool {
    status == 408 || is_carrier_rejection(status) && !matches!(status, 482 | 483)
}

/// The entries of a list in the order they are tried for the call with this `seed`. Entries without
/// weight keep their written place; neighbours with weights are drawn by weight.
pub fn weighted_order<T>(choices: &[WeightedEntry<T>], seed: u64) -> Vec<&T> {
    let mut ordered = Vec::with_capacity(choices.len());
    let mut draw = seed;
    for group in choices.chunk_by(|a, b| a.weight > 0 && b.weight > 0) {
        let mut left: Vec<&WeightedEntry<T>> = group.iter().collect();
        while !left.is_empty() {
            let total: u64 = left.iter().map(|choice| u64::from(choice.weight)).sum();
            draw = splitmix64(draw);
            let mut ticket = if total == 0 { 0 } else { draw % total };
            let drawn = left.iter().position(|choice| {
                let weight = u64::from(choice.weight);
                let hit = ticket < weight || total == 0;
                ticket = ticket.saturating_sub(weight);
                hit
            });
            ordered.push(&left.remove(drawn.unwrap_or(0)).what);
        }
    }
    ordered
}

/// A step of SplitMix64: spreads neighbouring call ids evenly.
pub fn splitmix64(seed: u64) -> u64 {
    let mut z = seed.wrapping_add(0x9E37_79B9_7F4A_7C15);
    z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    z ^ (z >> 31)
}

impl CallerId {
    /// True for a rule that makes another number of each caller's.
    pub fn rewrites_numbers(&self) -> bool {
        matches!(self, Self::Own { .. }) && *self != Self::default()
    }

    pub fn presented_number(&self, number: &str) -> String {
        match self {
            Self::Fixed(fixed) => fixed.clone(),
            // A complete number needs nothing before it.
            Self::Own { strip: 0, .. } if number.starts_with('+') => number.to_owned(),
            Self::Own { strip, prepend } => {
                let rest = number.chars().skip(*strip);
                prepend.chars().chain(rest).collect()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choices(list: &[(&'static str, u32)]) -> Vec<WeightedEntry<&'static str>> {
        let choice = |(what, weight): &(&'static str, u32)| WeightedEntry { what: *what, weight: *weight };
        list.iter().map(choice).collect()
    }

    #[test]
    fn entries_without_weight_are_tried_as_written() {
        let list = choices(&[("a", 0), ("b", 0), ("c", 0)]);
        for seed in 0..100 {
            assert_eq!(weighted_order(&list, seed), [&"a", &"b", &"c"]);
        }
    }

    #[test]
    fn weighted_neighbours_share_by_weight_and_stay_in_their_turn() {
        let list = choices(&[("first", 0), ("a", 3), ("b", 1), ("last", 0)]);
        let mut led = 0;
        for seed in 0..4_000u64 {
            let order = weighted_order(&list, seed << 16);
            assert_eq!((order[0], order[3]), (&"first", &"last"));
            led += u32::from(*order[1] == "a");
        }
        assert!((2_850..3_150).contains(&led), "a led {led} of 4000");
    }

    #[test]
    fn refusals_of_carriers_lead_elsewhere() {
        for status in [401, 402, 403, 407, 408, 488, 500, 503, 504] {
            assert!(is_failover_status(status), "{status}");
        }
        for status in [404, 410, 480, 482, 483, 484, 486, 487, 600, 603, 604, 607] {
            assert!(!is_failover_status(status), "{status}");
        }
    }

    #[test]
    fn no_second_holds_more_beginnings_than_allowed() {
        let mut row = TrunkRow::new("t".into(), "x".into());
        let mut begun = Vec::new();
        for ms in (0..10_000u64).step_by(7) {
            let now = TimeMs(1_000_000 + ms);
            if row.is_within_cps(5, now) {
                row.record_call_start(5, now);
                begun.push(now);
            }
        }
        for pair in begun.windows(6) {
            assert!(pair[5].since(pair[0]) >= 1_000, "{pair:?}");
        }
        assert_eq!(begun.len(), 50, "and no fewer");
        assert!(row.begun.len() <= 5);
    }

    #[test]
    fn the_number_shown_follows_the_rule() {
        let own = |strip, prepend: &str| CallerId::Own { strip, prepend: prepend.into() };
        let table = [
            (CallerId::default(), "1001", "1001"),
            (CallerId::Fixed("4008".into()), "1001", "4008"),
            (own(1, ""), "1001", "001"),
            (own(0, "+49"), "1001", "+491001"),
            (own(9, "7"), "1001", "7"),
        ];
        for (rule, number, shown) in table {
            assert_eq!(rule.presented_number(number), shown, "{rule:?}");
        }
    }
}
