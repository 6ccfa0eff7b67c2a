//! The TCP connection table: limits and eviction order.
//!
//! A connection is *in use* while a registration or call depends on it. An unused connection is closed after
//! [`limits::CONNECTION_UNUSED_MAX`]. When the table is full, the oldest unused connections of the source with the most
//! are evicted early. A new phone can therefore always connect, however many idle connections other sources hold.

use super::rate_limit::source_key;
use crate::limits;
use bytes::Bytes;
use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;

pub(super) struct Connection {
    pub(super) local: SocketAddr,
    pub(super) remote: SocketAddr,
    pub(super) writer: mpsc::Sender<Bytes>,
    pub(super) task: Option<JoinHandle<()>>,
    /// True when the peer connected to us.
    accepted: bool,
    /// In use until this time; initially the creation time.
    in_use_until: Instant,
    pub(super) verification: PeerVerification,
    /// Dropped with the connection, which wakes its watchers.
    pub(super) open: Option<watch::Sender<()>>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum PeerVerification {
    /// The TLS handshake is incomplete, or the connection is not TLS.
    None,
    /// No client certificate was expected from the peer's address.
    NotRequested,
    /// A certificate was requested, and matches these named clients.
    Checked(Vec<String>),
}

impl Connection {
    fn is_in_use(&self, now: Instant) -> bool {
        self.in_use_until > now
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ConnectionInitiator {
    Remote,
    Local,
}

pub(super) struct ConnectionTable {
    pub(super) locals: HashSet<SocketAddr>,
    pub(super) by_id: HashMap<u64, Connection>,
    pub(super) by_peer: HashMap<(SocketAddr, SocketAddr), u64>,
    per_source: HashMap<IpAddr, usize>,
    next_id: u64,
    capacity: usize,
}

impl ConnectionTable {
    pub(super) fn new(capacity: usize) -> Self {
        Self {
            locals: HashSet::new(),
            by_id: HashMap::new(),
            by_peer: HashMap::new(),
            per_source: HashMap::new(),
            // IDs start at a random value, so that a flow persisted by another process never matches one of our
            // connections.
            next_id: rand::random::<u64>() >> 1,
            capacity,
        }
    }

    /// Frees a slot for a new connection from this peer. Returns the already aborted tasks of the evicted connections,
    /// or `None` if no slot is available.
    pub(super) fn make_room(&mut self, peer: IpAddr, trusted: bool, now: Instant) -> Option<Vec<JoinHandle<()>>> {
        let source = source_key(peer);
        let count = self.per_source.get(&source).copied().unwrap_or(0);
        let share = limits::CONNECTIONS_PER_SOURCE_MAX.min(self.capacity.div_ceil(2));
        let mut evicted = Vec::new();
        if count >= share && !trusted {
            evicted = self.evict_unused(Some(source), share.div_ceil(16), now);
            // Many registered phones may be behind one address, but they must not take all
            // connections.
            let count = self.per_source.get(&source).copied().unwrap_or(0);
            if count >= self.capacity.div_ceil(2) {
                return None;
            }
        }
        if self.by_id.len() >= self.capacity {
            evicted.extend(self.evict_unused(None, self.capacity.div_ceil(64), now));
        }
        (self.by_id.len() < self.capacity).then_some(evicted)
    }

    /// Closes the oldest unused connections of `source`, or of the source that has the most.
    fn evict_unused(&mut self, source: Option<IpAddr>, count: usize, now: Instant) -> Vec<JoinHandle<()>> {
        let mut unused: HashMap<IpAddr, Vec<(Instant, u64)>> = HashMap::new();
        for (id, connection) in &self.by_id {
            let key = source_key(connection.remote.ip());
            if !connection.is_in_use(now) && source.is_none_or(|source| source == key) {
                let entries = unused.entry(key).or_default();
                entries.push((connection.in_use_until, *id));
            }
        }
        let oldest = |connections: &Vec<(Instant, u64)>| connections.iter().min().copied();
        let victims =
            unused.into_values().max_by_key(|connections| (connections.len(), std::cmp::Reverse(oldest(connections))));
        let mut victims = victims.unwrap_or_default();
        victims.sort_unstable();
        // Evict at most half, rounded up, so that the newest survives: it may belong to a phone that is connecting now.
        let count = count.min(victims.len().div_ceil(2));
        let ids = victims.into_iter().take(count).map(|(_, id)| id);
        ids.filter_map(|id| self.close(id)).collect()
    }

    fn close(&mut self, id: u64) -> Option<JoinHandle<()>> {
        let task = self.remove(id)?.task?;
        task.abort();
        Some(task)
    }

    /// Closes inbound connections that have been unused for too long, and returns how many. Outbound ones are left for
    /// the peer to close.
    pub(super) fn sweep(&mut self, now: Instant, is_peer: impl Fn(IpAddr) -> bool) -> usize {
        let idle = |connection: &Connection| {
            connection.accepted
                && now.saturating_duration_since(connection.in_use_until) >= limits::CONNECTION_UNUSED_MAX
                && !is_peer(connection.remote.ip())
        };
        let idle = self.by_id.iter().filter(|(_, connection)| idle(connection));
        let idle: Vec<u64> = idle.map(|(id, _)| *id).collect();
        for id in &idle {
            self.close(*id);
        }
        idle.len()
    }

    /// The connections whose peers were never asked for a client certificate.
    pub(super) fn without_cert_request(&self) -> Vec<(u64, SocketAddr)> {
        let all = self.by_id.iter();
        let unverified = all.filter(|(_, connection)| connection.verification == PeerVerification::NotRequested);
        unverified.map(|(id, connection)| (*id, connection.remote)).collect()
    }

    /// Marks a connection as in use for `ttl` from now.
    pub(super) fn keep_open(&mut self, id: u64, now: Instant, ttl: Duration) {
        if let Some(connection) = self.by_id.get_mut(&id) {
            connection.in_use_until = connection.in_use_until.max(now + ttl);
        }
    }

    pub(super) fn insert(
        &mut self,
        local: SocketAddr,
        remote: SocketAddr,
        writer: mpsc::Sender<Bytes>,
        (initiator, now): (ConnectionInitiator, Instant),
    ) -> u64 {
        self.next_id += 1;
        let id = self.next_id;
        *self.per_source.entry(source_key(remote.ip())).or_default() += 1;
        self.by_peer.insert((local, remote), id);
        let connection = Connection {
            local,
            remote,
            writer,
            task: None,
            accepted: initiator == ConnectionInitiator::Remote,
            in_use_until: now,
            verification: PeerVerification::None,
            open: None,
        };
        self.by_id.insert(id, connection);
        id
    }

    pub(super) fn remove(&mut self, id: u64) -> Option<Connection> {
        let connection = self.by_id.remove(&id)?;
        let peer = (connection.local, connection.remote);
        // A newer connection between the same addresses may have replaced this entry.
        if self.by_peer.get(&peer) == Some(&id) {
            self.by_peer.remove(&peer);
        }
        let source = source_key(connection.remote.ip());
        if let Some(count) = self.per_source.get_mut(&source) {
            *count = count.saturating_sub(1);
            if *count == 0 {
                self.per_source.remove(&source);
            }
        }
        Some(connection)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOCAL: SocketAddr = SocketAddr::new(IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 5060);

    fn connect(table: &mut ConnectionTable, host: u8, port: u16, now: Instant) -> Option<u64> {
        let remote = SocketAddr::from(([10, 0, 0, host], port));
        table.make_room(remote.ip(), false, now)?;
        let id = table.insert(LOCAL, remote, mpsc::channel(1).0, (ConnectionInitiator::Remote, now));
        // Without a runtime there is no task to close.
        Some(id)
    }

    #[test]
    fn full_table_evicts_from_the_largest_source() {
        let (mut table, now) = (ConnectionTable::new(100), Instant::now());
        let phone = connect(&mut table, 1, 1, now).expect("free slot");
        for n in 0..1_000_u16 {
            let host = 2 + u8::try_from(n % 5).expect("fits in u8");
            connect(&mut table, host, 1_000 + n, now).expect("free slot");
        }
        assert!(table.by_id.len() <= 100);
        assert!(table.by_id.contains_key(&phone), "the phone's only connection survives");
        assert!(connect(&mut table, 9, 1, now).is_some());
    }

    #[test]
    fn connections_in_use_are_never_evicted() {
        let (mut table, now) = (ConnectionTable::new(40), Instant::now());
        let hour = Duration::from_secs(3_600);
        let ids: Vec<u64> = (0..40).filter_map(|port| connect(&mut table, 1 + port as u8 / 10, port, now)).collect();
        for id in &ids {
            table.keep_open(*id, now, hour);
        }
        assert_eq!(ids.len(), 40);
        assert!(connect(&mut table, 9, 1, now).is_none(), "all connections are in use");
        assert!(connect(&mut table, 9, 1, now + hour).is_some());
    }

    #[test]
    fn lists_connections_without_certificate_request() {
        let (mut table, now) = (ConnectionTable::new(40), Instant::now());
        let states = [PeerVerification::None, PeerVerification::NotRequested, PeerVerification::Checked(Vec::new())];
        let mut ids = Vec::new();
        for (port, verification) in (1..).zip(states) {
            let id = connect(&mut table, 1, port, now).expect("free slot");
            table.by_id.get_mut(&id).expect("connection exists").verification = verification;
            ids.push(id);
        }
        let peer = SocketAddr::from(([10, 0, 0, 1], 2));
        assert_eq!(table.without_cert_request(), [(ids[1], peer)]);
    }

    #[test]
    fn sweep_closes_idle_connections_except_trunks() {
        let (mut table, now) = (ConnectionTable::new(40), Instant::now());
        let [idle, registered, trunk] = [1, 2, 3].map(|host| connect(&mut table, host, 1, now).expect("free slot"));
        table.keep_open(registered, now, Duration::from_secs(600));
        let is_trunk = |ip: IpAddr| ip.to_string() == "10.0.0.3";
        table.sweep(now + limits::CONNECTION_UNUSED_MAX / 2, is_trunk);
        assert_eq!(table.by_id.len(), 3);
        table.sweep(now + limits::CONNECTION_UNUSED_MAX * 2, is_trunk);
        assert!(!table.by_id.contains_key(&idle));
        assert!(table.by_id.contains_key(&registered) && table.by_id.contains_key(&trunk));
    }
}
