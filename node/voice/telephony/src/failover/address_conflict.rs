//! Detects IP address conflicts: another host, such as a misconfigured laptop, using a service address that this node
//! holds. Phones then reach either host at random.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::arp_ndp::Mac;

/// After a failover the previous holder may answer for the address for a few more seconds, so only a claim that lasts
/// longer is a conflict.
const LASTING: Duration = Duration::from_secs(8);
/// A conflict expires after this long without a claim. The address is probed several times in that period; see
/// [`super::interface::PROBE_INTERVAL`].
const QUIET: Duration = Duration::from_secs(35);

/// Recent conflicting claims, by address.
#[derive(Default)]
pub(crate) struct AddressConflicts(Mutex<BTreeMap<IpAddr, Rival>>);

struct Rival {
    mac: Mac,
    first: Instant,
    last: Instant,
}

impl AddressConflicts {
    /// Records that another host has claimed one of our addresses.
    pub fn record_claim(&self, address: IpAddr, mac: Mac, now: Instant) {
        let mut known = self.0.lock();
        let rival = known.entry(address).or_insert(Rival { mac, first: now, last: now });
        if now.duration_since(rival.last) >= QUIET {
            rival.first = now;
        }
        (rival.mac, rival.last) = (mac, now);
    }

    /// Called when this node acquires the address, since earlier claims concerned the previous holder.
    pub fn forget(&self, address: IpAddr) {
        self.0.lock().remove(&address);
    }

    /// The hosts that persistently use one of our addresses.
    pub fn persistent(&self, now: Instant) -> BTreeMap<IpAddr, Mac> {
        let mut known = self.0.lock();
        known.retain(|_, rival| now.duration_since(rival.last) < QUIET);
        let stay = known.iter();
        let stay = stay.filter(|(_, rival)| rival.last.duration_since(rival.first) >= LASTING);
        stay.map(|(address, rival)| (*address, rival.mac)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machine_with_our_address_is_told_until_it_leaves() {
        let (rivals, began) = (AddressConflicts::default(), Instant::now());
        let at = |seconds| began + Duration::from_secs(seconds);
        let (ours, other) = (IpAddr::from([192, 0, 2, 10]), [2, 0, 0, 0, 0, 7]);
        for second in [0, 1, 5] {
            rivals.record_claim(ours, other, at(second));
        }
        assert!(rivals.persistent(at(6)).is_empty(), "may be the previous holder");
        rivals.record_claim(ours, other, at(10));
        assert_eq!(rivals.persistent(at(11)), BTreeMap::from([(ours, other)]));
        assert!(rivals.persistent(at(50)).is_empty(), "the conflict has expired");
        rivals.record_claim(ours, other, at(60));
        assert!(rivals.persistent(at(61)).is_empty(), "the duration starts over");
        rivals.forget(ours);
        rivals.record_claim(ours, other, at(69));
        assert!(rivals.persistent(at(70)).is_empty(), "the address was reacquired");
    }
}
