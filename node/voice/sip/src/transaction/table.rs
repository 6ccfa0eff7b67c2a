//! The sharded, bounded table of live transactions. Under pressure, each source is limited to a share of it.
//!
//! A shard's lock is never held while calling a leg or the handler.

use super::client::{ClientOwner, ClientTx, Effect};
use super::server::{AckMatch, Arrival, ServerTx};
use super::{TransactionIo, TransactionKey};
use crate::limits;
use crate::message::{Request, Response};
use crate::timer::{Intervals, TransactionTimer};
use crate::token::LegToken;
use crate::transport::{Flow, source_key};
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, Hasher, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// A map whose keys carry a precomputed hash.
type PrehashedMap<K, V> = HashMap<K, V, BuildHasherDefault<IdentityHasher>>;

/// Passes a precomputed hash through unchanged.
#[derive(Default)]
struct IdentityHasher(u64);

impl Hasher for IdentityHasher {
    fn write(&mut self, bytes: &[u8]) {
        let shift_in = |hash: u64, byte: &u8| hash.rotate_left(8) ^ u64::from(*byte);
        self.0 = bytes.iter().fold(self.0, shift_in);
    }

    fn write_u64(&mut self, hash: u64) {
        self.0 = hash;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

/// The shard for a hash. Uses the middle bits, because the maps use the high and low ones.
fn shard_of(hash: u64) -> usize {
    usize::try_from((hash >> 32) % limits::SHARDS as u64).unwrap_or(0)
}

#[derive(Default)]
struct Shard {
    /// Boxed, because there are many and a growing map moves them all.
    servers: PrehashedMap<TransactionKey, Box<ServerTx>>,
    clients: PrehashedMap<TransactionKey, ClientTx>,
    /// Generation of the latest client transaction.
    generation: u32,
}

#[derive(Debug)]
pub(crate) struct TransactionTableFull;

pub(crate) enum CancelEffect {
    Unknown,
    /// The INVITE has a final response already.
    TooLate,
    Leg(LegToken),
    /// It has no leg yet; it is marked as cancelled.
    Pending(Arc<Request>),
}

pub(crate) struct TransactionTable {
    shards: Vec<Mutex<Shard>>,
    merged: Vec<Mutex<PrehashedMap<u64, TransactionKey>>>,
    hasher: RandomState,
    live: AtomicUsize,
    /// Live server transactions by the hash of their source.
    by_source: Vec<AtomicUsize>,
    intervals: Intervals,
}

impl TransactionTable {
    pub(crate) fn new(intervals: Intervals) -> Self {
        Self {
            shards: (0..limits::SHARDS).map(|_| Mutex::default()).collect(),
            merged: (0..limits::SHARDS).map(|_| Mutex::default()).collect(),
            hasher: RandomState::new(),
            live: AtomicUsize::new(0),
            by_source: (0..limits::SOURCE_COUNTERS).map(|_| AtomicUsize::new(0)).collect(),
            intervals,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.live.load(Ordering::Relaxed)
    }

    fn shard(&self, key: &TransactionKey) -> &Mutex<Shard> {
        &self.shards[shard_of(key.hash)]
    }

    fn merged(&self, identity: u64) -> &Mutex<PrehashedMap<u64, TransactionKey>> {
        &self.merged[shard_of(identity)]
    }

    fn source_counter(&self, source: IpAddr) -> &AtomicUsize {
        let hash = self.hasher.hash_one(source_key(source));
        let at = usize::try_from(hash % limits::SOURCE_COUNTERS as u64).unwrap_or(0);
        &self.by_source[at]
    }

    fn reserve_slot(&self) -> bool {
        let previous_count = self.live.fetch_add(1, Ordering::Relaxed);
        if previous_count >= limits::TRANSACTIONS_MAX {
            self.live.fetch_sub(1, Ordering::Relaxed);
            return false;
        }
        true
    }

    fn remove_server(&self, shard: &mut Shard, key: &TransactionKey) {
        if let Some(removed) = shard.servers.remove(key) {
            self.live.fetch_sub(1, Ordering::Relaxed);
            let source_count = self.source_counter(removed.source());
            source_count.fetch_sub(1, Ordering::Relaxed);
            if let Some(identity) = removed.identity {
                let mut merged = self.merged(identity).lock();
                // Remove the entry only if it still belongs to this transaction.
                if merged.get(&identity) == Some(key) {
                    merged.remove(&identity);
                }
            }
        }
    }

    fn remove_client(&self, shard: &mut Shard, key: &TransactionKey) -> Option<ClientOwner> {
        let removed = shard.clients.remove(key)?;
        self.live.fetch_sub(1, Ordering::Relaxed);
        Some(removed.owner)
    }

    /// Whether a server transaction with this key exists.
    pub(crate) fn is_known(&self, key: &TransactionKey) -> bool {
        self.shard(key).lock().servers.contains_key(key)
    }

    /// Finds or creates the server transaction for a request.
    pub(crate) fn on_request(
        &self,
        io: &dyn TransactionIo,
        key: &TransactionKey,
        request: &Arc<Request>,
        flow: Flow,
    ) -> Arrival {
        let mut shard = self.shard(key).lock();
        if let Some(existing) = shard.servers.get(key) {
            existing.on_retransmission(io);
            return Arrival::Absorbed;
        }
        let source = flow.remote.ip();
        let source_count = self.source_counter(source);
        let is_over_quota = self.len() >= limits::TRANSACTIONS_SHARED
            && source_count.load(Ordering::Relaxed) >= limits::TRANSACTIONS_PER_SOURCE_MAX
            && !io.trusts(source);
        if is_over_quota || !self.reserve_slot() {
            return Arrival::Full;
        }
        source_count.fetch_add(1, Ordering::Relaxed);
        shard.servers.insert(key.clone(), Box::new(ServerTx::new(request, flow)));
        Arrival::New
    }

    /// Detects a merged request: another live transaction carries the same out-of-dialog request, forked by a proxy
    /// (RFC 3261 §8.2.2.2). Records the first one seen.
    pub(crate) fn is_merged(&self, key: &TransactionKey, request: &Request) -> bool {
        let headers = &request.headers;
        let cseq = headers.cseq_number();
        let method = request.method.as_str();
        let parts = (headers.call_id(), headers.from_tag(), cseq, method);
        let identity = self.hasher.hash_one(parts);
        {
            let mut merged = self.merged(identity).lock();
            match merged.get(&identity) {
                Some(other) if other != key => return true,
                Some(_) => return false,
                None => merged.insert(identity, key.clone()),
            };
        }
        if let Some(server) = self.shard(key).lock().servers.get_mut(key) {
            server.identity = Some(identity);
        }
        false
    }

    pub(crate) fn respond(&self, io: &dyn TransactionIo, key: &TransactionKey, status: u16, bytes: Bytes) -> bool {
        let mut shard = self.shard(key).lock();
        let Some(server) = shard.servers.get_mut(key) else {
            return false;
        };
        if server.respond(io, &self.intervals, key, status, bytes) {
            self.remove_server(&mut shard, key);
        }
        true
    }

    /// Sends a response and removes the transaction.
    pub(crate) fn respond_once(&self, io: &dyn TransactionIo, key: &TransactionKey, bytes: &Bytes) {
        let mut shard = self.shard(key).lock();
        if let Some(server) = shard.servers.get(key) {
            server.send_once(io, bytes);
            self.remove_server(&mut shard, key);
        }
    }

    /// Resends a rejection of this INVITE only when the INVITE is retransmitted.
    pub(crate) fn disable_retransmit(&self, key: &TransactionKey) {
        if let Some(server) = self.shard(key).lock().servers.get_mut(key) {
            server.no_retransmit = true;
        }
    }

    /// Attaches a leg to an INVITE. `None` if the transaction is gone, otherwise whether it was already cancelled.
    pub(crate) fn attach_leg(&self, key: &TransactionKey, leg: LegToken) -> Option<bool> {
        let mut shard = self.shard(key).lock();
        let server = shard.servers.get_mut(key)?;
        server.leg = Some(leg);
        Some(server.cancelled)
    }

    /// True for an INVITE that was cancelled and has no final response yet.
    pub(crate) fn is_cancelled(&self, key: &TransactionKey) -> bool {
        let shard = self.shard(key).lock();
        let server = shard.servers.get(key);
        server.is_some_and(|server| server.cancelled)
    }

    pub(crate) fn cancel(&self, key: &TransactionKey) -> CancelEffect {
        let mut shard = self.shard(key).lock();
        let Some(server) = shard.servers.get_mut(key) else {
            return CancelEffect::Unknown;
        };
        match (&server.request, server.leg) {
            _ if !server.is_open() => CancelEffect::TooLate,
            (_, Some(leg)) => CancelEffect::Leg(leg),
            (Some(request), None) => {
                server.cancelled = true;
                CancelEffect::Pending(Arc::clone(request))
            }
            (None, None) => CancelEffect::TooLate,
        }
    }

    /// A flag that is set when the rejection of this INVITE is acknowledged.
    pub(crate) fn rejection_ack_flag(&self, key: &TransactionKey) -> Arc<AtomicBool> {
        let shard = self.shard(key).lock();
        let server = shard.servers.get(key);
        server.map_or_else(Arc::default, |server| Arc::clone(&server.rejection_acked))
    }

    /// Drops a server transaction that will never be answered here.
    pub(crate) fn abandon(&self, key: &TransactionKey) {
        let mut shard = self.shard(key).lock();
        if shard.servers.get(key).is_some_and(|server| server.is_open()) {
            self.remove_server(&mut shard, key);
        }
    }

    /// Removes a server transaction that was answered before its leg left this node. The response may have been lost,
    /// so the leg must be able to send it again when it is restored here.
    pub(crate) fn remove_answered(&self, key: &TransactionKey) {
        let mut shard = self.shard(key).lock();
        if shard.servers.get(key).is_some_and(|server| !server.is_open()) {
            self.remove_server(&mut shard, key);
        }
    }

    /// Handles an ACK whose To tag identifies `tagged_leg`.
    pub(crate) fn on_ack(
        &self,
        io: &dyn TransactionIo,
        key: &TransactionKey,
        tagged_leg: Option<LegToken>,
    ) -> AckMatch {
        let mut shard = self.shard(key).lock();
        let Some(server) = shard.servers.get_mut(key) else {
            return AckMatch::Success;
        };
        let ack_match = server.on_ack(io, &self.intervals, key, tagged_leg);
        if ack_match == AckMatch::Terminated {
            self.remove_server(&mut shard, key);
        }
        ack_match
    }

    /// Handles a timer. Returns the INVITE's source if our rejection was never acknowledged.
    pub(crate) fn on_server_timer(
        &self,
        io: &dyn TransactionIo,
        key: &TransactionKey,
        kind: TransactionTimer,
    ) -> Option<IpAddr> {
        let mut shard = self.shard(key).lock();
        let server = shard.servers.get_mut(key)?;
        if !server.on_timer(io, &self.intervals, key, kind) {
            return None;
        }
        let unacked_source = server.lacks_ack().then(|| server.source());
        self.remove_server(&mut shard, key);
        unacked_source
    }

    pub(crate) fn send(
        &self,
        io: &dyn TransactionIo,
        key: &TransactionKey,
        request: Request,
        flow: Flow,
        owner: ClientOwner,
    ) -> Result<(), TransactionTableFull> {
        self.add_client(key, (request, flow, owner), |client| client.start(io, &self.intervals, key))
    }

    /// Adds the transaction of another node's ringing INVITE, without sending it.
    pub(crate) fn restore(
        &self,
        io: &dyn TransactionIo,
        key: &TransactionKey,
        request: Request,
        flow: Flow,
        owner: ClientOwner,
    ) -> Result<(), TransactionTableFull> {
        self.add_client(key, (request, flow, owner), |client| client.resume(io, key))
    }

    fn add_client(
        &self,
        key: &TransactionKey,
        (request, flow, owner): (Request, Flow, ClientOwner),
        start: impl FnOnce(&mut ClientTx),
    ) -> Result<(), TransactionTableFull> {
        if !self.reserve_slot() {
            return Err(TransactionTableFull);
        }
        let mut shard = self.shard(key).lock();
        shard.generation = shard.generation.wrapping_add(1);
        let mut client = ClientTx::new(request, flow, owner, shard.generation);
        start(&mut client);
        // A deterministic branch can replace an earlier transaction, whose slot must be released.
        if shard.clients.insert(key.clone(), client).is_some() {
            self.live.fetch_sub(1, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Moves a client transaction to another flow, if it is still pending.
    pub(crate) fn resend(&self, io: &dyn TransactionIo, key: &TransactionKey, request: Request, flow: Flow) {
        let mut shard = self.shard(key).lock();
        if let Some(client) = shard.clients.get_mut(key).filter(|client| client.is_pending()) {
            client.resend(io, &self.intervals, key, request, flow);
        }
    }

    /// Stops retransmitting a request. Its responses are still delivered.
    pub(crate) fn stop_retransmitting(&self, key: &TransactionKey) {
        if let Some(client) = self.shard(key).lock().clients.get_mut(key) {
            client.stop_retransmitting();
        }
    }

    pub(crate) fn is_pending(&self, key: &TransactionKey) -> bool {
        let shard = self.shard(key).lock();
        shard.clients.get(key).is_some_and(ClientTx::is_pending)
    }

    pub(crate) fn request(&self, key: &TransactionKey) -> Option<Request> {
        let shard = self.shard(key).lock();
        shard.clients.get(key).map(|client| client.request().clone())
    }

    /// Handles a response. Returns the owner if there is something to deliver, or `None` when the
    /// transaction is not known here.
    pub(crate) fn on_response(
        &self,
        io: &dyn TransactionIo,
        key: &TransactionKey,
        response: &Response,
    ) -> Option<ClientOwner> {
        let mut shard = self.shard(key).lock();
        let client = shard.clients.get_mut(key)?;
        match client.on_response(io, &self.intervals, key, response) {
            Effect::Deliver => Some(client.take_owner(response)),
            // Not `None`, or an absorbed retransmission would be handled as a stray response.
            Effect::Nothing | Effect::Timeout | Effect::Terminated => Some(ClientOwner::Detached),
        }
    }

    /// Handles a timer. Returns the owner if it must be notified of a timeout.
    pub(crate) fn on_client_timer(
        &self,
        io: &dyn TransactionIo,
        key: &TransactionKey,
        (kind, generation): (TransactionTimer, u32),
        leg_exists: impl Fn(LegToken) -> bool,
    ) -> Option<ClientOwner> {
        let mut shard = self.shard(key).lock();
        let client = shard.clients.get_mut(key).filter(|client| client.generation == generation)?;
        // If the leg was dropped here, it has moved to another node, which handles its timeouts
        // now.
        if let ClientOwner::Leg(token) = client.owner
            && !leg_exists(token)
        {
            self.remove_client(&mut shard, key);
            return None;
        }
        match client.on_timer(io, &self.intervals, key, kind) {
            Effect::Nothing | Effect::Deliver => None,
            Effect::Timeout => self.remove_client(&mut shard, key),
            Effect::Terminated => {
                self.remove_client(&mut shard, key);
                None
            }
        }
    }
}

impl ClientTx {
    /// The owner to deliver to. A one-shot callback is taken only for the final response.
    fn take_owner(&mut self, response: &Response) -> ClientOwner {
        match &self.owner {
            ClientOwner::Leg(token) => ClientOwner::Leg(*token),
            ClientOwner::Detached => ClientOwner::Detached,
            ClientOwner::Once(_) if response.is_provisional() => ClientOwner::Detached,
            ClientOwner::Once(_) => std::mem::replace(&mut self.owner, ClientOwner::Detached),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::{Message, parse};
    use crate::timer::TimerEvent;
    use crate::transaction::SendClass;
    use std::net::SocketAddr;
    use std::time::Duration;

    /// Discards all messages, records timers, and trusts one source.
    #[derive(Default)]
    struct MockIo {
        timers: Mutex<Vec<TimerEvent>>,
    }

    const TRUSTED: u8 = 200;

    impl TransactionIo for MockIo {
        fn send(&self, _flow: &Flow, _bytes: &Bytes, _class: SendClass) {}

        fn is_reliable(&self, _flow: &Flow) -> bool {
            false
        }

        fn trusts(&self, source: IpAddr) -> bool {
            source == IpAddr::from([10, 0, 0, TRUSTED])
        }

        fn arm(&self, _after: Duration, event: TimerEvent) {
            self.timers.lock().push(event);
        }
    }

    #[test]
    fn stale_timers_for_a_reused_branch_are_ignored() {
        let text = "INVITE sip:a@192.0.2.1 SIP/2.0\r\nVia: SIP/2.0/UDP 10.0.0.1;branch=z9hG4bKx\r\n\
                    From: <sip:a@b>;tag=1\r\nTo: <sip:a@b>\r\nCall-ID: x\r\nCSeq: 1 INVITE\r\n\
                    Contact: <sip:a@10.0.0.1>\r\nMax-Forwards: 70\r\n\r\n";
        let Ok(Message::Request(request)) = parse(text.as_bytes()) else {
            panic!("not a request: {text}");
        };
        let (table, io) = (TransactionTable::new(Intervals::default()), MockIo::default());
        let key = TransactionKey::for_client("z9hG4bKx", &request.method);
        let address = SocketAddr::from(([192, 0, 2, 1], 5_060));
        let [stale, current] = [request.clone(), request].map(|request| {
            let flow = Flow::udp(address, address);
            assert!(table.send(&io, &key, request, flow, ClientOwner::Detached).is_ok());
            std::mem::take(&mut *io.timers.lock())
        });
        for (timers, survives) in [(stale, true), (current, false)] {
            for timer in timers {
                if let TimerEvent::Client(key, kind, generation) = timer {
                    table.on_client_timer(&io, &key, (kind, generation), |_| true);
                }
            }
            assert_eq!(table.is_pending(&key), survives);
        }
    }

    #[test]
    fn flooding_source_cannot_starve_others() {
        let text = "BYE sip:a@192.0.2.1 SIP/2.0\r\nVia: SIP/2.0/UDP 10.0.0.1;branch=z9hG4bKx\r\n\
                    From: <sip:a@b>;tag=1\r\nTo: <sip:a@b>;tag=2\r\nCall-ID: x\r\nCSeq: 1 BYE\r\n\
                    Max-Forwards: 70\r\n\r\n";
        let Ok(Message::Request(request)) = parse(text.as_bytes()) else {
            panic!("not a request: {text}");
        };
        let (table, request) = (TransactionTable::new(Intervals::default()), Arc::new(request));
        let is_admitted = |host: u8, number: usize| {
            let addr = |address: [u8; 4]| SocketAddr::from((address, 5_060));
            let flow = Flow::udp(addr([192, 0, 2, 1]), addr([10, 0, 0, host]));
            let key = TransactionKey::new(&format!("{host}|{number}"));
            matches!(table.on_request(&MockIo::default(), &key, &request, flow), Arrival::New)
        };
        let flood = (0..limits::TRANSACTIONS_MAX).take_while(|number| is_admitted(1, *number));
        assert_eq!(flood.count(), limits::TRANSACTIONS_SHARED);
        // Another host may hash to the same counter as the flooding source.
        let others = (2..100).filter(|host| is_admitted(*host, 0));
        assert!(others.count() > 90);
        assert!(is_admitted(TRUSTED, 0) && !is_admitted(1, limits::TRANSACTIONS_MAX));
    }

    #[test]
    fn restored_invite_survives_the_timers_of_its_predecessor() {
        let text = "INVITE sip:a@192.0.2.1 SIP/2.0\r\nVia: SIP/2.0/UDP 10.0.0.1;branch=z9hG4bKx\r\n\
                    From: <sip:a@b>;tag=1\r\nTo: <sip:a@b>\r\nCall-ID: x\r\nCSeq: 1 INVITE\r\n\
                    Contact: <sip:a@10.0.0.1>\r\nMax-Forwards: 70\r\n\r\n";
        let Ok(Message::Request(request)) = parse(text.as_bytes()) else {
            panic!("not a request: {text}");
        };
        let (table, io) = (TransactionTable::new(Intervals::default()), MockIo::default());
        let (key, request) = (TransactionKey::for_request(&request), Arc::new(request));
        let address = SocketAddr::from(([192, 0, 2, 1], 5_060));
        let arrive = || table.on_request(&io, &key, &request, Flow::udp(address, address));
        assert!(matches!(arrive(), Arrival::New));
        assert!(table.respond(&io, &key, 200, Bytes::new()));
        let stale = std::mem::take(&mut *io.timers.lock());
        assert!(!stale.is_empty());

        table.remove_answered(&key);
        assert!(matches!(arrive(), Arrival::New));
        for timer in stale {
            if let TimerEvent::Server(key, kind) = timer {
                table.on_server_timer(&io, &key, kind);
            }
        }
        assert!(table.respond(&io, &key, 200, Bytes::new()), "the restored INVITE can still be answered");
    }
}
