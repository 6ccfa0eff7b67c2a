//! Other machines that use a service address although this node holds it, such as a laptop that somebody gave that
//! address. Phones then reach the one or the other.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::arp_ndp::Mac;

/// After a takeover, the machine of the last holder may answer for the address for some seconds more. Only a machine
/// that is heard for longer is another one.
const LASTING: Duration = Duration::from_secs(8);
/// A machine that is not heard for this long has left the address. It is asked several times meanwhile, see
/// [`super::interface::QUESTIONS`].
const QUIET: Duration = Duration::from_secs(35);

/// The other machines heard lately, by address.
#[derive(Default)]
pub(crate) struct AddressConflicts(Mutex<BTreeMap<IpAddr, Rival>>);

struct Rival {
    mac: Mac,
    first: Instant,
    last: Instant,
}

impl AddressConflicts {
    /// Another machine says that it has this address of ours.
    pub fn record_claim(&self, address: IpAddr, mac: Mac, now: Instant) {
        let mut known = self.0.lock();
        let rival = known.entry(address).or_insert(Rival { mac, first: now, last: now });
        if now.duration_since(rival.last) >= QUIET {
            rival.first = now;
        }
        (rival.mac, rival.last) = (mac, now);
    }

    /// This node has taken the address just now: what was heard before was about another holder.
    pub fn forget(&self, address: IpAddr) {
        self.0.lock().remove(&address);
    }

    /// The machines that go on using an address of ours.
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
        assert!(rivals.persistent(at(6)).is_empty(), "the last holder's machine");
        rivals.record_claim(ours, other, at(10));
        assert_eq!(rivals.persistent(at(11)), BTreeMap::from([(ours, other)]));
        assert!(rivals.persistent(at(50)).is_empty(), "it has left");
        rivals.record_claim(ours, other, at(60));
        assert!(rivals.persistent(at(61)).is_empty(), "it counts anew");
        rivals.forget(ours);
        rivals.record_claim(ours, other, at(69));
        assert!(rivals.persistent(at(70)).is_empty(), "the address came back here");
    }
}
