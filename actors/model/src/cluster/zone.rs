//! Zones, which are groups of nodes that can fail together, and the timers for failing an address back to its preferred
//! zone.
//!
//! Nodes report their zone only from feature level 3, so zone-aware rules cannot change the behaviour of earlier
//! levels.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::ids::NodeId;
use crate::time::TimeMs;

/// After a node fails, the rest of its zone is suspect for this long. It exceeds the slowest failure detection.
pub const SUSPECT_MS: u64 = 5_000;

/// The default hold-down. It lets routing converge, and exposes a node that fails again soon after booting.
pub const HOLD_DOWN_MS: u64 = 60_000;

/// Operators are alerted when calls have delayed a failback for this long.
pub const OVERDUE_MS: u64 = 600_000;

/// Repeated refusals double the hold-down at most this many times.
const DOUBLINGS_MAX: u32 = 6;

/// The refusal count expires after this long without another.
const REFUSAL_TTL_MS: u64 = 6 * 3_600_000;

/// The remedy for an invalid zone name.
pub const NAME_RULE: &str = "use 1 to 63 lowercase letters, digits, hyphens, underscores or dots";

/// True for a valid zone name. Uppercase is refused, so that "North" and "north" cannot count as two zones.
pub fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.');
    (1..=63).contains(&name.len()) && name.bytes().all(is_allowed)
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failbacks {
    /// Addresses outside their preferred zone, while a node there can hold them.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pending: BTreeMap<IpAddr, Failback>,
    /// How often the preferred zone failed to serve an address that it was given, and when last.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub refusals: BTreeMap<IpAddr, (u32, TimeMs)>,
}

impl Failbacks {
    /// Records that the preferred zone failed to serve the address, which lengthens the hold-down. Without this, the
    /// address would flap if a node's fault appears only while it holds the address.
    pub fn record_refusal(&mut self, address: IpAddr, now: TimeMs) {
        self.refusals.retain(|_, (_, at)| now.since(*at) < REFUSAL_TTL_MS);
        let (count, at) = self.refusals.entry(address).or_default();
        (*count, *at) = (count.saturating_add(1), now);
    }

    /// The multiplier of an address's hold-down.
    pub fn backoff(&self, address: IpAddr, now: TimeMs) -> u64 {
        let recent = self.refusals.get(&address).filter(|(_, at)| now.since(*at) < REFUSAL_TTL_MS);
        1 << recent.map_or(0, |(count, _)| count.saturating_sub(1).min(DOUBLINGS_MAX))
    }

    /// True once the hold-down of an address is over, while calls still delay its move.
    pub fn is_due(&self, address: IpAddr, now: TimeMs) -> bool {
        self.pending.get(&address).is_some_and(|failback| failback.due <= now)
    }

    /// True while no campaign call may start.
    pub fn pauses_dialer(&self) -> bool {
        self.pending.values().any(|failback| failback.pauses_dialer)
    }
}

/// The pending return of one service address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failback {
    /// The node that must stay able to hold the address throughout the hold-down.
    pub node: NodeId,
    pub incarnation: u64,
    /// The configured hold-down; a change restarts the timer.
    pub hold_down_ms: u64,
    /// The end of the hold-down.
    pub due: TimeMs,
    /// When the calls at the address are next examined.
    pub check_at: TimeMs,
    /// Only campaign attempts delay the move, and the dialer has no other address.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pauses_dialer: bool,
}
