//! Limits unauthenticated connections.
//!
//! Any host can connect to the cluster port and stay idle. When all slots are in use, a new connection evicts the
//! oldest connection from the IP address that holds the most slots. Members and joining nodes authenticate within a
//! round trip, so a connection flood cannot lock them out.

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

/// Tracks unauthenticated connections, oldest first.
pub struct PreAuthLimiter {
    capacity: usize,
    connections: Mutex<VecDeque<PendingConnection>>,
}

struct PendingConnection {
    source: IpAddr,
    evicted: CancellationToken,
}

pub struct PreAuthSlot {
    limiter: Arc<PreAuthLimiter>,
    evicted: CancellationToken,
}

impl PreAuthLimiter {
    /// A limiter with `capacity` slots, at least one.
    pub fn new(capacity: usize) -> Arc<Self> {
        Arc::new(Self { capacity: capacity.max(1), connections: Mutex::default() })
    }

    /// Allocates a slot for a connection from `source`, evicting another connection if necessary.
    pub fn acquire(self: &Arc<Self>, source: IpAddr) -> PreAuthSlot {
        let evicted = CancellationToken::new();
        let mut connections = self.connections.lock();
        if connections.len() >= self.capacity
            && let Some(at) = eviction_victim(&connections)
            && let Some(connection) = connections.remove(at)
        {
            connection.evicted.cancel();
        }
        connections.push_back(PendingConnection { source, evicted: evicted.clone() });
        PreAuthSlot { limiter: self.clone(), evicted }
    }
}

/// The oldest connection of the source with the most connections.
fn eviction_victim(connections: &VecDeque<PendingConnection>) -> Option<usize> {
    let mut counts: HashMap<IpAddr, usize> = HashMap::new();
    for connection in connections {
        *counts.entry(connection.source).or_default() += 1;
    }
    let max_count = counts.values().max().copied()?;
    let has_most = |connection: &PendingConnection| counts.get(&connection.source) == Some(&max_count);
    connections.iter().position(has_most)
}

impl PreAuthSlot {
    /// Runs `future` to completion. Returns `None` if the slot is evicted first.
    pub async fn run_until_evicted<T>(&self, future: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            output = future => Some(output),
            () = self.evicted.cancelled() => None,
        }
    }
}

impl Drop for PreAuthSlot {
    fn drop(&mut self) {
        // An evicted connection has already been removed from the list.
        if !self.evicted.is_cancelled() {
            self.evicted.cancel();
            let mut connections = self.limiter.connections.lock();
            connections.retain(|connection| !connection.evicted.is_cancelled());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source_ip(host: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, host])
    }

    fn is_active(slot: &PreAuthSlot) -> bool {
        !slot.evicted.is_cancelled()
    }

    #[test]
    fn evicts_oldest_connection_of_the_busiest_source() {
        let limiter = PreAuthLimiter::new(4);
        let member = limiter.acquire(source_ip(1));
        let flood: Vec<PreAuthSlot> = (0..3).map(|_| limiter.acquire(source_ip(9))).collect();
        let other = limiter.acquire(source_ip(2));
        let active: Vec<bool> = flood.iter().map(is_active).collect();
        assert_eq!(active, [false, true, true]);
        let newest = limiter.acquire(source_ip(9));
        assert!(is_active(&member) && is_active(&other) && is_active(&newest));
        assert_eq!(limiter.connections.lock().len(), 4);
        drop(member);
        let free = limiter.acquire(source_ip(3));
        assert!(is_active(&flood[2]) && is_active(&free), "a free slot is reused");
        drop((flood, other, newest, free));
        assert_eq!(limiter.connections.lock().len(), 0);
    }
}
