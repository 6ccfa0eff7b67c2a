//! Detects IP address conflicts: another host, such as a misconfigured laptop, using a service address that this node
//! holds. Phones then reach either host at random.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::arp_ndp::Mac;

/// How long another host must keep answering ARP or NDP for an address before that counts as a conflict. After a
/// failover, the previous holder may answer for a few more seconds.
const MIN_DURATION: Duration = Duration::from_secs(8);
/// A conflict expires after this long without a claim. The address is probed several times in that period; see
/// [`super::interface::PROBE_INTERVAL`].
const EXPIRY: Duration = Duration::from_secs(35);

/// Recent conflicting claims, by address.
#[derive(Default)]
pub(crate) struct AddressConflicts(Mutex<BTreeMap<IpAddr, Conflict>>);

struct Conflict {
    mac: Mac,
    first_seen: Instant,
    last_seen: Instant,
}

impl AddressConflicts {
    /// Records that another host has claimed one of our addresses.
    pub fn record_claim(&self, address: IpAddr, mac: Mac, now: Instant) {
        let mut conflicts = self.0.lock();
        let conflict = conflicts.entry(address).or_insert(Conflict { mac, first_seen: now, last_seen: now });
        if now.duration_since(conflict.last_seen) >= EXPIRY {
            conflict.first_seen = now;
        }
        (conflict.mac, conflict.last_seen) = (mac, now);
    }

    /// Called when this node acquires the address, since earlier claims concerned the previous holder.
    pub fn forget(&self, address: IpAddr) {
        self.0.lock().remove(&address);
    }

    /// The hosts that persistently use one of our addresses.
    pub fn persistent(&self, now: Instant) -> BTreeMap<IpAddr, Mac> {
        let mut conflicts = self.0.lock();
        conflicts.retain(|_, conflict| now.duration_since(conflict.last_seen) < EXPIRY);
        let persistent = conflicts.iter();
        let persistent =
            persistent.filter(|(_, conflict)| conflict.last_seen.duration_since(conflict.first_seen) >= MIN_DURATION);
        persistent.map(|(address, conflict)| (*address, conflict.mac)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn persistent_conflict_is_reported_until_it_expires() {
        let (conflicts, started) = (AddressConflicts::default(), Instant::now());
        let at = |seconds| started + Duration::from_secs(seconds);
        let (ours, other) = (IpAddr::from([192, 0, 2, 10]), [2, 0, 0, 0, 0, 7]);
        for second in [0, 1, 5] {
            conflicts.record_claim(ours, other, at(second));
        }
        assert!(conflicts.persistent(at(6)).is_empty(), "may be the previous holder");
        conflicts.record_claim(ours, other, at(10));
        assert_eq!(conflicts.persistent(at(11)), BTreeMap::from([(ours, other)]));
        assert!(conflicts.persistent(at(50)).is_empty(), "the conflict has expired");
        conflicts.record_claim(ours, other, at(60));
        assert!(conflicts.persistent(at(61)).is_empty(), "the duration starts over");
        conflicts.forget(ours);
        conflicts.record_claim(ours, other, at(69));
        assert!(conflicts.persistent(at(70)).is_empty(), "the address was reacquired");
    }
}
