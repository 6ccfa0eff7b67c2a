//! The port pools: one per local address, round robin, bounded.
//!
//! A pair is held by a [`PortLease`] and is free when that is dropped, so no path can leak one.
//! The pool only chooses numbers; the caller binds the sockets.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::error::OpenError;
use crate::limits;
use crate::types::PortPriority;

/// The pools of all local addresses.
#[derive(Debug)]
pub(crate) struct PortPool {
    first: u16,
    pairs: usize,
    /// Maximum pairs in use over all addresses.
    in_use_max: usize,
    /// The addresses among which the port range is partitioned, in order. Unlisted addresses may use the whole range.
    /// If there are fewer pairs than addresses, the range is not partitioned.
    partitions: Mutex<Vec<IpAddr>>,
    /// The epoch of each service address. Its parity selects every other pair, so that successive holders use different
    /// ports: a far end that was still ringing sends RTP to a port that only the previous holder knew.
    epochs: Mutex<HashMap<IpAddr, u32>>,
    pools: Mutex<HashMap<IpAddr, Pool>>,
}

#[derive(Debug)]
struct Pool {
    taken: Vec<bool>,
    in_use: usize,
    /// The next search starts here, after the last allocation. A freed port thus stays idle as long as possible, so
    /// that late packets do not reach a new call.
    next: usize,
    /// Pairs reserved for legs that may fail over with them, and the expiry.
    reserved: Option<(HashSet<usize>, Instant)>,
}

/// An even/odd port pair, held until dropped.
#[derive(Debug)]
pub(crate) struct PortLease {
    pool: Arc<PortPool>,
    local: IpAddr,
    index: usize,
    port: u16,
}

impl PortPool {
    /// `in_use_max` caps the pairs in use. `None` if the range contains no pair.
    pub(crate) fn new(range: &RangeInclusive<u16>, in_use_max: usize) -> Option<Arc<Self>> {
        let first = range.start().checked_next_multiple_of(2)?;
        let pairs = usize::from(range.end().checked_sub(first)?).div_ceil(2);
        let (partitions, epochs, pools) = Default::default();
        (pairs > 0 && first > 0).then(|| Arc::new(Self { first, pairs, in_use_max, partitions, epochs, pools }))
    }

    /// Port pairs a local address can have in use.
    pub(crate) fn pairs(&self) -> usize {
        self.pairs.min(self.in_use_max)
    }

    /// Partitions the pairs among these addresses. Existing leases are unaffected.
    pub(crate) fn partition(&self, addresses: Vec<IpAddr>) {
        *self.partitions.lock() = addresses;
    }

    pub(crate) fn set_epochs(&self, epochs: HashMap<IpAddr, u32>) {
        *self.epochs.lock() = epochs;
    }

    /// The port range of the address at `position` out of `count` addresses; `None` if there are too few ports to
    /// partition.
    pub(crate) fn port_partition(&self, position: usize, count: usize) -> Option<RangeInclusive<u16>> {
        let partition = self.partition_at(position, count);
        let port = |index: usize| {
            let offset = u16::try_from(index * 2).ok()?;
            self.first.checked_add(offset)
        };
        let last = port(partition.end.checked_sub(1)?)?.checked_add(1)?;
        (!partition.is_empty()).then_some(port(partition.start)?..=last)
    }

    /// True if new legs on this address may use this port.
    pub(crate) fn has_port(&self, local: IpAddr, port: u16) -> bool {
        let index = self.index_of(port);
        index.is_some_and(|index| self.partition_of(local).contains(&index))
    }

    /// The indices of the pairs that new legs on this address may use.
    fn partition_of(&self, local: IpAddr) -> Range<usize> {
        let partitions = self.partitions.lock();
        let position = partitions.iter().position(|address| *address == local);
        let partition = position.map(|position| self.partition_at(position, partitions.len()));
        let partition = partition.filter(|partition| !partition.is_empty());
        partition.unwrap_or(0..self.pairs)
    }

    fn partition_at(&self, position: usize, count: usize) -> Range<usize> {
        let size = self.pairs / count.max(1);
        position * size..(position + 1) * size
    }

    /// Pairs in use over all addresses.
    pub(crate) fn in_use(&self) -> usize {
        self.pools.lock().values().map(|pool| pool.in_use).sum()
    }

    /// Allocates the next free pair of this address. Ordinary legs leave the emergency reserve untouched.
    pub(crate) fn allocate(self: &Arc<Self>, local: IpAddr, priority: PortPriority) -> Result<PortLease, OpenError> {
        let partition = self.partition_of(local);
        let pairs = partition.len();
        let reserve = match priority {
            PortPriority::Normal => limits::EMERGENCY_PORT_PAIRS.min(self.pairs().min(pairs) / 10),
            PortPriority::Urgent => 0,
        };
        let parity = self.epochs.lock().get(&local).map(|epoch| usize::from(epoch % 2 == 1));
        self.with_pool(local, reserve, |pool| {
            if pool.in_use + reserve >= pairs && pool.free_in(&partition) <= reserve {
                return Err(OpenError::PortsExhausted { local, pairs });
            }
            pool.reserved.take_if(|(_, until)| *until <= Instant::now());
            let is_reserved = |index: &usize| {
                let reserved = pool.reserved.as_ref();
                reserved.is_some_and(|(pairs, _)| pairs.contains(index))
            };
            let next = pool.next.saturating_sub(partition.start);
            let mut free = (0..pairs)
                .map(|step| partition.start + (next + step) % pairs)
                .filter(|index| pool.taken.get(*index) == Some(&false));
            // In a crowded half, a freed pair would be reused too soon.
            let parity = parity.filter(|_| pool.in_use < pairs / 4);
            let is_preferred = |index: &usize| parity.is_none_or(|parity| index % 2 == parity) && !is_reserved(index);
            // Use a reserved pair rather than fail: its leg may never arrive.
            let index = free.clone().find(is_preferred);
            let index = index.or_else(|| free.next());
            let index = index.ok_or(OpenError::PortsExhausted { local, pairs })?;
            pool.next = index + 1;
            Ok(index)
        })
    }

    /// Reserves pairs for legs that will fail over with them, for `ttl`. Other legs get them only as a last resort.
    /// Replaces the previous reservation.
    pub(crate) fn reserve(
        self: &Arc<Self>,
        local: IpAddr,
        ports: impl IntoIterator<Item = u16>,
        ttl: Duration,
    ) -> Result<(), OpenError> {
        let indices = ports.into_iter().filter_map(|port| self.index_of(port));
        let reserved = (indices.collect(), Instant::now() + ttl);
        let mut pools = self.pools.lock();
        self.pool(&mut pools, local)?.reserved = Some(reserved);
        Ok(())
    }

    fn index_of(&self, port: u16) -> Option<usize> {
        let offset = port.checked_sub(self.first)?;
        let index = usize::from(offset / 2);
        (offset % 2 == 0 && index < self.pairs).then_some(index)
    }

    /// Allocates exactly this pair, for a call that fails over with its ports. The round-robin cursor is not moved
    /// here, because the next call to fail over probably needs the next pair.
    pub(crate) fn allocate_port(self: &Arc<Self>, local: IpAddr, port: u16) -> Result<PortLease, OpenError> {
        let index = self.index_of(port);
        let index = index.ok_or(OpenError::PortOutOfRange(port))?;
        self.with_pool(local, 0, |pool| match pool.taken.get(index) {
            Some(false) => Ok(index),
            _ => Err(OpenError::PortInUse { local, port }),
        })
    }

    fn with_pool(
        self: &Arc<Self>,
        local: IpAddr,
        reserve: usize,
        choose: impl FnOnce(&mut Pool) -> Result<usize, OpenError>,
    ) -> Result<PortLease, OpenError> {
        let mut pools = self.pools.lock();
        let in_use: usize = pools.values().map(|pool| pool.in_use).sum();
        if in_use + reserve >= self.in_use_max {
            return Err(OpenError::TooManyPorts(self.in_use_max));
        }
        let pool = self.pool(&mut pools, local)?;
        let index = choose(pool)?;
        let offset = u16::try_from(index * 2).map_err(|_| OpenError::TooManyAddresses)?;
        if let Some(slot) = pool.taken.get_mut(index) {
            *slot = true;
        }
        pool.in_use += 1;
        Ok(PortLease { pool: Arc::clone(self), local, index, port: self.first + offset })
    }

    fn pool<'a>(&self, pools: &'a mut HashMap<IpAddr, Pool>, local: IpAddr) -> Result<&'a mut Pool, OpenError> {
        if !pools.contains_key(&local) && pools.len() >= limits::LOCAL_ADDRESSES_MAX {
            pools.retain(|_, pool| pool.in_use > 0);
            if pools.len() >= limits::LOCAL_ADDRESSES_MAX {
                return Err(OpenError::TooManyAddresses);
            }
        }
        Ok(pools.entry(local).or_insert_with(|| Pool {
            taken: vec![false; self.pairs],
            in_use: 0,
            // Start at a random offset, to avoid the ports of legs that fail over from this address's previous owner.
            next: usize::try_from(RandomState::new().hash_one(local)).unwrap_or(0) % self.pairs,
            reserved: None,
        }))
    }
}

impl Pool {
    /// Free pairs in a partition. `in_use` is not enough: legs from before partitioning may hold pairs elsewhere.
    fn free_in(&self, partition: &Range<usize>) -> usize {
        let pairs = self.taken.get(partition.clone()).unwrap_or_default();
        pairs.iter().filter(|taken| !**taken).count()
    }
}

impl PortLease {
    /// The even port.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// The local address and the RTP port.
    pub(crate) fn address(&self) -> std::net::SocketAddr {
        (self.local, self.port).into()
    }
}

impl Drop for PortLease {
    fn drop(&mut self) {
        let mut pools = self.pool.pools.lock();
        if let Some(pool) = pools.get_mut(&self.local)
            && let Some(slot) = pool.taken.get_mut(self.index)
        {
            *slot = false;
            pool.in_use -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::net::Ipv4Addr;

    const LOCAL: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    #[test]
    fn descriptor_limit_applies_across_addresses() {
        let pool = PortPool::new(&(20_000..=20_099), 3).expect("50 pairs");
        let other: IpAddr = Ipv4Addr::new(127, 0, 0, 2).into();
        let mut held: Vec<_> = [LOCAL, LOCAL, other].map(|local| pool.allocate(local, PortPriority::Normal)).into();
        assert!(held.iter().all(Result::is_ok));
        assert!(matches!(pool.allocate(other, PortPriority::Normal), Err(OpenError::TooManyPorts(3))));
        held.pop();
        assert!(pool.allocate(other, PortPriority::Normal).is_ok());
    }

    #[test]
    fn last_pairs_are_reserved_for_emergency_calls() {
        for in_use_max in [1_000, 40] {
            let pool = PortPool::new(&(20_000..=20_099), in_use_max).expect("50 pairs");
            let pairs = pool.pairs();
            let ordinary = || pool.allocate(LOCAL, PortPriority::Normal);
            let held: Vec<PortLease> = std::iter::from_fn(|| ordinary().ok()).collect();
            assert_eq!(held.len(), pairs - pairs / 10);
            let emergency = || pool.allocate(LOCAL, PortPriority::Urgent);
            let reserved: Vec<PortLease> = std::iter::from_fn(|| emergency().ok()).collect();
            assert_eq!(reserved.len(), pairs / 10);
        }
    }

    #[test]
    fn pairs_are_even_and_inside_the_range() {
        let pool = PortPool::new(&(20_001..=20_006), 100).expect("two pairs");
        assert_eq!(pool.pairs(), 2);
        let a = pool.allocate(LOCAL, PortPriority::Normal).expect("first");
        let b = pool.allocate(LOCAL, PortPriority::Normal).expect("second");
        let ports = BTreeSet::from([a.port(), b.port()]);
        assert_eq!(ports, BTreeSet::from([20_002, 20_004]));
        assert!(matches!(pool.allocate(LOCAL, PortPriority::Normal), Err(OpenError::PortsExhausted { pairs: 2, .. })));
        assert!(PortPool::new(&(20_001..=20_002), 100).is_none());
        assert!(PortPool::new(&(65_535..=65_535), 100).is_none());
        assert_eq!(PortPool::new(&(20_000..=20_001), 100).map(|p| p.pairs()), Some(1));
    }

    #[test]
    fn freed_pair_is_reused_last() {
        let pool = PortPool::new(&(30_000..=30_007), 100).expect("four pairs");
        let first = pool.allocate(LOCAL, PortPriority::Normal).expect("free").port();
        let mut ports: Vec<u16> =
            (0..4).map(|_| pool.allocate(LOCAL, PortPriority::Normal).expect("free").port()).collect();
        assert_eq!(ports.last(), Some(&first));
        ports.sort_unstable();
        assert_eq!(ports, [30_000, 30_002, 30_004, 30_006]);
        assert_eq!(pool.in_use(), 0);
    }

    #[test]
    fn specific_ports_are_allocated_per_address() {
        let pool = PortPool::new(&(30_000..=30_001), 100).expect("one pair");
        let a = pool.allocate(LOCAL, PortPriority::Normal).expect("free");
        let other = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));
        let b = pool.allocate_port(other, 30_000).expect("free there");
        assert_eq!((a.port(), b.port(), pool.in_use()), (30_000, 30_000, 2));
        assert!(matches!(pool.allocate_port(other, 30_000), Err(OpenError::PortInUse { .. })));
        assert!(matches!(pool.allocate_port(other, 30_001), Err(OpenError::PortOutOfRange(_))));
        assert!(matches!(pool.allocate_port(other, 30_002), Err(OpenError::PortOutOfRange(_))));
        drop((a, b));
        assert_eq!(pool.in_use(), 0);
    }

    #[test]
    fn each_address_allocates_from_its_partition() {
        let pool = PortPool::new(&(20_000..=20_100), 100).expect("50 pairs");
        let addresses = [1, 2, 3].map(|n| IpAddr::from([127, 0, 0, n]));
        let [first, second, other] = addresses;
        let held = pool.allocate(second, PortPriority::Normal).expect("any");
        pool.partition(vec![first, second]);
        for (local, partition, ports) in [(first, 0, 20_000..=20_049), (second, 1, 20_050..=20_099)] {
            assert_eq!(pool.port_partition(partition, 2), Some(ports.clone()));
            let allocate = || pool.allocate(local, PortPriority::Urgent).ok();
            let leases: Vec<PortLease> = std::iter::from_fn(allocate).collect();
            // The pair leased before partitioning may lie in the second partition.
            assert!((24..=25).contains(&leases.len()), "{}", leases.len());
            assert!(leases.iter().all(|lease| ports.contains(&lease.port())));
            assert!(leases.iter().all(|lease| pool.has_port(local, lease.port())));
        }
        assert!(!pool.has_port(first, 20_050) && !pool.has_port(second, 20_048));
        assert!(pool.has_port(other, 20_048) && pool.has_port(other, 20_050));
        // A specific port can be allocated regardless of partition.
        let port = held.port();
        drop(held);
        pool.allocate_port(second, port).expect("free");
        assert_eq!(pool.port_partition(59, 60), None, "too many addresses");
        pool.partition(Vec::new());
        assert!(pool.has_port(first, 20_050));
    }

    #[test]
    fn leases_outside_a_partition_do_not_reduce_it() {
        let pool = PortPool::new(&(20_000..=20_099), 100).expect("50 pairs");
        let other = IpAddr::from([127, 0, 0, 2]);
        let old = (20_050..20_100).step_by(2);
        let old: Vec<PortLease> = old.map(|port| pool.allocate_port(LOCAL, port).expect("free")).collect();
        pool.partition(vec![LOCAL, other]);
        let allocate = || pool.allocate(LOCAL, PortPriority::Urgent).ok();
        let new: Vec<PortLease> = std::iter::from_fn(allocate).collect();
        assert_eq!((old.len(), new.len()), (25, 25));
    }

    #[test]
    fn undersized_range_is_not_partitioned() {
        let pool = PortPool::new(&(20_000..=20_003), 100).expect("two pairs");
        pool.partition([1, 2, 3].map(|n| IpAddr::from([127, 0, 0, n])).to_vec());
        assert_eq!(pool.port_partition(0, 3), None);
        let leases = [(); 3].map(|()| pool.allocate(LOCAL, PortPriority::Urgent).ok());
        assert_eq!(leases.iter().flatten().count(), 2);
    }

    #[test]
    fn successive_holders_of_an_address_use_different_ports() {
        let [previous, next] = [7, 8].map(|epoch| {
            let pool = PortPool::new(&(20_000..=20_079), 100).expect("40 pairs");
            pool.set_epochs(HashMap::from([(LOCAL, epoch)]));
            let allocate = || pool.allocate(LOCAL, PortPriority::Urgent).ok();
            let used: BTreeSet<u16> = (0..100).filter_map(|_| Some(allocate()?.port())).collect();
            assert_eq!(std::iter::from_fn(allocate).collect::<Vec<_>>().len(), 40, "capacity is not halved");
            used
        });
        assert_eq!((previous.len(), next.len(), previous.is_disjoint(&next)), (20, 20, true));
    }

    #[test]
    fn ports_reserved_for_failover_are_allocated_last() {
        let pool = PortPool::new(&(30_000..=30_007), 100).expect("four pairs");
        let minute = Duration::from_secs(60);
        let expected = [30_000, 30_004, 30_006, 30_001, 29_000, 40_000];
        pool.reserve(LOCAL, expected, minute).expect("one address");
        let new = pool.allocate(LOCAL, PortPriority::Normal).expect("free");
        assert_eq!(new.port(), 30_002);
        let taken_over = pool.allocate_port(LOCAL, 30_004).expect("reserved port");
        let last: Vec<PortLease> = (0..2).map(|_| pool.allocate(LOCAL, PortPriority::Normal).expect("free")).collect();
        let ports: BTreeSet<u16> = last.iter().map(PortLease::port).collect();
        assert_eq!(ports, BTreeSet::from([30_000, 30_006]), "only reserved ports remain");
        drop((new, taken_over, last));
        pool.reserve(LOCAL, [30_000, 30_002, 30_004], Duration::ZERO).expect("one address");
        let ports: BTreeSet<u16> =
            (0..4).map(|_| pool.allocate(LOCAL, PortPriority::Normal).expect("free").port()).collect();
        assert_eq!(ports.len(), 4, "the reservation expired");
    }
}
