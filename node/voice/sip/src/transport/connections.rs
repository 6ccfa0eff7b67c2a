//! The TCP connection table: limits and eviction order.
//!
//! A connection is *in use* while a registration or call uses it. An unused one is closed after
//! [`limits::CONNECTION_UNUSED_MAX`], or earlier when the table is full: the source with the most unused connections
//! then loses its oldest. A new phone can therefore always connect, however many idle connections others hold.

use super::guard::source_key;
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
    needed_at: Instant,
    pub(super) proof: PeerVerification,
    /// Dropped with the connection, which wakes its watchers.
    pub(super) open: Option<watch::Sender<()>>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum PeerVerification {
    /// The TLS handshake is incomplete, or the connection is not TLS.
    None,
    /// No client certificate was expected from the peer's address.
    Unasked,
    /// A certificate was requested, and matches these named clients.
    Asked(Vec<String>),
}

impl Connection {
    fn is_needed(&self, now: Instant) -> bool {
        self.needed_at > now
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ConnectionInitiator {
    Peer,
    Us,
}

pub(super) struct ConnectionTable {
    pub(super) locals: HashSet<SocketAddr>,
    pub(super) by_id: HashMap<u64, Connection>,
    pub(super) by_peer: HashMap<(SocketAddr, SocketAddr), u64>,
    per_source: HashMap<IpAddr, usize>,
    next_id: u64,
    places: usize,
}

impl ConnectionTable {
    pub(super) fn new(places: usize) -> Self {
        Self {
            locals: HashSet::new(),
            by_id: HashMap::new(),
            by_peer: HashMap::new(),
            per_source: HashMap::new(),
            // IDs start at a random value, so that a flow persisted by another process never matches one of our
            // connections.
            next_id: rand::random::<u64>() >> 1,
            places,
        }
    }

    /// Frees a slot for a new connection from this peer. Returns the already aborted tasks of the evicted connections,
    /// or `None` if no slot is available.
    pub(super) fn make_room(&mut self, peer: IpAddr, trusted: bool, now: Instant) -> Option<Vec<JoinHandle<()>>> {
        let source = source_key(peer);
        let held = self.per_source.get(&source).copied().unwrap_or(0);
        let share = limits::CONNECTIONS_PER_SOURCE_MAX.min(self.places.div_ceil(2));
        let mut gone = Vec::new();
        if held >= share && !trusted {
            gone = self.close_unneeded(Some(source), share.div_ceil(16), now);
            // Many registered phones may be behind one address, but they must not take all
            // connections.
            let held = self.per_source.get(&source).copied().unwrap_or(0);
            if held >= self.places.div_ceil(2) {
                return None;
            }
        }
        if self.by_id.len() >= self.places {
            gone.extend(self.close_unneeded(None, self.places.div_ceil(64), now));
        }
        (self.by_id.len() < self.places).then_some(gone)
    }

    /// Closes the oldest unused connections of `source`, or of the source that has the most.
    fn close_unneeded(&mut self, source: Option<IpAddr>, count: usize, now: Instant) -> Vec<JoinHandle<()>> {
        let mut unneeded: HashMap<IpAddr, Vec<(Instant, u64)>> = HashMap::new();
        for (id, connection) in &self.by_id {
            let from = source_key(connection.remote.ip());
            if !connection.is_needed(now) && source.is_none_or(|source| source == from) {
                let of_source = unneeded.entry(from).or_default();
                of_source.push((connection.needed_at, *id));
            }
        }
        let oldest = |held: &Vec<(Instant, u64)>| held.iter().min().copied();
        let most = unneeded.into_values().max_by_key(|held| (held.len(), std::cmp::Reverse(oldest(held))));
        let mut most = most.unwrap_or_default();
        most.sort_unstable();
        // Spare at least one of several: it may belong to the phone that is connecting now.
        let count = count.min(most.len().div_ceil(2));
        let ids = most.into_iter().take(count).map(|(_, id)| id);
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
                && now.saturating_duration_since(connection.needed_at) >= limits::CONNECTION_UNNEEDED_MAX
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
        let unasked = all.filter(|(_, connection)| connection.proof == PeerVerification::Unasked);
        unasked.map(|(id, connection)| (*id, connection.remote)).collect()
    }

    /// Marks a connection as in use for `ttl` from now.
    pub(super) fn keep_open(&mut self, id: u64, now: Instant, lasts: Duration) {
        if let Some(connection) = self.by_id.get_mut(&id) {
            connection.needed_at = connection.needed_at.max(now + lasts);
        }
    }

    pub(super) fn insert(
        &mut self,
        local: SocketAddr,
        remote: SocketAddr,
        writer: mpsc::Sender<Bytes>,
        (made_by, now): (ConnectionInitiator, Instant),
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
            accepted: made_by == ConnectionInitiator::Peer,
            needed_at: now,
            proof: PeerVerification::None,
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

    fn connect(table: &mut ConnectionTable, last: u8, port: u16, now: Instant) -> Option<u64> {
        let remote = SocketAddr::from(([10, 0, 0, last], port));
        table.make_room(remote.ip(), false, now)?;
        let id = table.insert(LOCAL, remote, mpsc::channel(1).0, (ConnectionInitiator::Peer, now));
        // Without a runtime there is no task to close.
        Some(id)
    }

    #[test]
    fn new_connection_replaces_one_of_the_largest_source() {
        let (mut table, now) = (ConnectionTable::new(100), Instant::now());
        let phone = connect(&mut table, 1, 1, now).expect("free slot");
        for at in 0..1_000_u16 {
            let last = 2 + u8::try_from(at % 5).expect("fits in u8");
            connect(&mut table, last, 1_000 + at, now).expect("free slot");
        }
        assert!(table.by_id.len() <= 100);
        assert!(table.by_id.contains_key(&phone), "the phone's only connection survives");
        assert!(connect(&mut table, 9, 1, now).is_some());
    }

    #[test]
    fn needed_connections_stay_and_new_ones_are_refused() {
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
    fn peers_that_were_never_asked_for_a_proof_are_found() {
        let (mut table, now) = (ConnectionTable::new(40), Instant::now());
        let proofs = [PeerVerification::None, PeerVerification::Unasked, PeerVerification::Asked(Vec::new())];
        let mut ids = Vec::new();
        for (port, proof) in (1..).zip(proofs) {
            let id = connect(&mut table, 1, port, now).expect("free slot");
            table.by_id.get_mut(&id).expect("connection exists").proof = proof;
            ids.push(id);
        }
        let peer = SocketAddr::from(([10, 0, 0, 1], 2));
        assert_eq!(table.without_cert_request(), [(ids[1], peer)]);
    }

    #[test]
    fn an_idle_connection_is_closed_soon_and_a_trunk_s_is_not() {
        let (mut table, now) = (ConnectionTable::new(40), Instant::now());
        let [idle, registered, trunk] = [1, 2, 3].map(|last| connect(&mut table, last, 1, now).expect("free slot"));
        table.keep_open(registered, now, Duration::from_secs(600));
        let is_trunk = |ip: IpAddr| ip.to_string() == "10.0.0.3";
        table.sweep(now + limits::CONNECTION_UNNEEDED_MAX / 2, is_trunk);
        assert_eq!(table.by_id.len(), 3);
        table.sweep(now + limits::CONNECTION_UNNEEDED_MAX * 2, is_trunk);
        assert!(!table.by_id.contains_key(&idle));
        assert!(table.by_id.contains_key(&registered) && table.by_id.contains_key(&trunk));
    }
}
