//! Per-source rate limiting, applied before parsing. Budgets are assigned as follows:
//!
//! - Trusted networks are exempt.
//! - A *known flow* (a phone that is registered or in a call) has its own budget, so other senders at the same address
//!   cannot exhaust it. Known flows at one address also share an aggregate cap, so a phone cannot multiply its budget
//!   by using many ports.
//! - A *peer* (a trunk or fixed device) has its own, larger budget.
//! - All other senders at an address share one budget, plus a reserve for low-volume senders.
//! - Non-SIP datagrams and TLS handshakes, which are CPU-intensive, each have a separate budget.
//!
//! A throttled source gets only the reserve, and a banned source gets nothing. These restrictions do not apply to known
//! flows or peers.
//!
//! Every table is bounded. When the source table is full, idle sources are evicted; if there are none, new sources
//! share one budget.

use crate::limits;
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};

/// A CIDR block, `address/prefix`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Network {
    address: IpAddr,
    prefix: u8,
}

impl Network {
    /// A prefix longer than the address matches only that address.
    #[must_use]
    pub fn new(address: IpAddr, prefix: u8) -> Self {
        Self { address, prefix }
    }

    /// Parses `10.0.0.0/8` or a single address.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let Some((address, prefix)) = text.split_once('/') else {
            let address = text.parse().ok()?;
            return Some(Self::new(address, 128));
        };
        let address: IpAddr = address.parse().ok()?;
        let prefix: u8 = prefix.parse().ok()?;
        let max_prefix = if address.is_ipv4() { 32 } else { 128 };
        (prefix <= max_prefix).then_some(Self::new(address, prefix))
    }

    /// Whether the block is no larger than a single source; see `source_key`.
    fn is_one_source(&self) -> bool {
        self.prefix >= if self.address.is_ipv4() { 32 } else { 64 }
    }

    #[must_use]
    pub fn contains(&self, ip: IpAddr) -> bool {
        let (network, candidate, width) = match (self.address, ip) {
            (IpAddr::V4(a), IpAddr::V4(b)) => (u128::from(a.to_bits()), u128::from(b.to_bits()), 32),
            (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits(), b.to_bits(), 128),
            _ => return false,
        };
        let shift = width - u32::from(self.prefix).min(width);
        network.checked_shr(shift).unwrap_or(0) == candidate.checked_shr(shift).unwrap_or(0)
    }
}

#[derive(Debug, Clone)]
pub struct RateLimits {
    /// Messages of each kind per second per address, with a burst of twice that; 0 disables the limit.
    pub per_source_rps: u32,
    /// Networks that are not limited.
    pub trusted: Vec<Network>,
}

/// Trunks and fixed devices: sources that need no registration to be known.
#[derive(Debug, Default)]
pub struct Peers {
    addresses: HashSet<IpAddr>,
    networks: Vec<Network>,
}

impl Peers {
    #[must_use]
    pub fn new(addresses: impl IntoIterator<Item = IpAddr>, networks: impl IntoIterator<Item = Network>) -> Self {
        Self { addresses: addresses.into_iter().collect(), networks: networks.into_iter().collect() }
    }

    fn contains(&self, ip: IpAddr) -> bool {
        self.addresses.contains(&ip) || self.networks.iter().any(|network| network.contains(ip))
    }
}

/// A restriction on a source address. It does not apply to known flows or peers at that address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SourceRestriction {
    /// Only the small reserve for low-volume senders is available.
    Throttled,
    Banned,
}

/// The rate limit key of an address: the IPv4 address, or the /64 that an IPv6 host typically owns.
pub(crate) fn source_key(ip: IpAddr) -> IpAddr {
    match ip.to_canonical() {
        IpAddr::V6(v6) => IpAddr::V6(Ipv6Addr::from_bits(v6.to_bits() & !u128::from(u64::MAX))),
        v4 @ IpAddr::V4(_) => v4,
    }
}

/// Message class for rate limiting. A flood of one kind does not affect the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Responses, ACK, BYE and CANCEL. An admitted call must be able to end even if its source is starting too many
    /// others.
    FollowUp,
    Invite,
    Register,
    Other,
    /// A new TLS connection.
    Handshake,
    /// Not a SIP message.
    Junk,
}

const KINDS: usize = Kind::Junk as usize + 1;

/// A complete SIP message is never shorter: it has a start line and six mandatory headers.
const MESSAGE_BYTES_MIN: usize = 100;

impl Kind {
    fn classify(message: &[u8]) -> Self {
        let end = message.iter().position(|byte| matches!(byte, b'\r' | b'\n'));
        let line = message.get(..end.unwrap_or(0)).unwrap_or_default();
        if message.len() < MESSAGE_BYTES_MIN {
            return Self::Junk;
        }
        if line.starts_with(b"SIP/2.0 ") {
            return Self::FollowUp;
        }
        let version = line.last_chunk::<8>();
        if !version.is_some_and(|end| end.eq_ignore_ascii_case(b" SIP/2.0")) {
            return Self::Junk;
        }
        match line.split(|byte| *byte == b' ').next().unwrap_or_default() {
            b"ACK" | b"BYE" | b"CANCEL" => Self::FollowUp,
            b"INVITE" => Self::Invite,
            b"REGISTER" => Self::Register,
            _ => Self::Other,
        }
    }

    /// This kind's rate, relative to that of initial requests.
    fn rate_factor(self) -> f64 {
        match self {
            Self::FollowUp => 8.0,
            Self::Invite | Self::Register | Self::Other | Self::Handshake => 1.0,
            Self::Junk => 0.25,
        }
    }
}

/// One token bucket per message kind.
struct TokenBuckets {
    /// Each bucket's level as a fraction of its burst; 1 is full.
    levels: [f64; KINDS],
    refilled_at: Instant,
}

impl TokenBuckets {
    fn new(now: Instant) -> Self {
        Self { levels: [1.0; KINDS], refilled_at: now }
    }

    /// Charges one message of this kind, at a base `rate` per second.
    fn try_consume(&mut self, kind: Kind, rate: f64, now: Instant) -> bool {
        let idle = now.saturating_duration_since(self.refilled_at);
        self.refilled_at = now;
        let refilled = idle.as_secs_f64() / BURST_S;
        for level in &mut self.levels {
            *level = (*level + refilled).min(1.0);
        }
        let cost = 1.0 / (rate * BURST_S * kind.rate_factor()).max(1.0);
        match self.levels.get_mut(kind as usize) {
            // Tolerate rounding error, which would otherwise reject the last message of a burst.
            Some(level) if *level >= cost * 0.999_999 => {
                *level -= cost;
                true
            }
            _ => false,
        }
    }
}

/// Burst size, in seconds' worth of the rate.
const BURST_S: f64 = 2.0;

/// Rate multiplier for trunks and fixed devices.
const PEER_FACTOR: f64 = 4.0;

/// Aggregate rate of a source's known flows, as a multiple of one flow's. Enough for hundreds of ordinary phones behind
/// one address.
const KNOWN_FACTOR: f64 = 8.0;

/// A reserve for low-volume senders at a source that has exhausted its budget, so that a phone can register despite a
/// noisy neighbour.
struct Reserve {
    buckets: TokenBuckets,
    /// Message counts for this period, indexed by a hash of the source port. The hash key changes every period, so that
    /// collisions do not persist.
    sent: Box<[u8; 256]>,
    since: Instant,
    hasher: RandomState,
}

impl Reserve {
    /// Long enough for a phone to retransmit a request several times.
    const PERIOD: Duration = Duration::from_secs(4);
    /// Messages that one port may send in one period: a registration with its retransmissions.
    const SENT_MAX: u8 = 16;

    fn new(now: Instant) -> Self {
        Self { buckets: TokenBuckets::new(now), sent: Box::new([0; 256]), since: now, hasher: RandomState::new() }
    }

    fn try_consume(&mut self, port: u16, kind: Kind, rate: f64, now: Instant) -> bool {
        if now.saturating_duration_since(self.since) >= Self::PERIOD {
            self.since = now;
            self.sent.fill(0);
            self.hasher = RandomState::new();
        }
        let [slot, ..] = self.hasher.hash_one(port).to_le_bytes();
        let Some(sent) = self.sent.get_mut(usize::from(slot)) else {
            return false;
        };
        // Rejected messages count too, so that a noisy port stays out of the reserve for the whole period.
        *sent = sent.saturating_add(1);
        *sent <= Self::SENT_MAX && self.buckets.try_consume(kind, rate, now)
    }
}

/// Rate limit state of one source.
struct Source {
    buckets: TokenBuckets,
    /// The aggregate budget of its known flows.
    known_flows: TokenBuckets,
    reserve: Option<Reserve>,
}

/// A flow that registered or carries a call.
struct KnownFlow {
    until: Instant,
    buckets: TokenBuckets,
}

#[derive(Default)]
struct Tables {
    peers: Peers,
    restricted: HashMap<IpAddr, SourceRestriction>,
    /// Restrictions on whole networks; few enough for a linear scan.
    restricted_networks: Vec<(Network, SourceRestriction)>,
    sources: HashMap<IpAddr, Source>,
    flows: HashMap<SocketAddr, KnownFlow>,
    source_sweep: Sweep,
    flow_sweep: Sweep,
}

/// Rations the scans of a full table. Otherwise each packet of a spoofed flood would scan it while holding the lock.
#[derive(Default)]
struct Sweep {
    last: Option<Instant>,
}

impl Sweep {
    const INTERVAL: Duration = Duration::from_secs(1);

    /// Whether a scan may start now.
    fn try_start(&mut self, now: Instant) -> bool {
        let is_due = self.last.is_none_or(|last| now.saturating_duration_since(last) >= Self::INTERVAL);
        if is_due {
            self.last = Some(now);
        }
        is_due
    }
}

pub(super) struct FloodGuard {
    limits: RateLimits,
    tables: Mutex<Tables>,
}

impl FloodGuard {
    pub(super) fn new(limits: RateLimits) -> Self {
        Self { limits, tables: Mutex::default() }
    }

    pub(super) fn trusts(&self, ip: IpAddr) -> bool {
        self.limits.trusted.iter().any(|network| network.contains(ip))
    }

    pub(super) fn set_peers(&self, peers: Peers) {
        self.tables.lock().peers = peers;
    }

    pub(super) fn set_bans(&self, bans: impl IntoIterator<Item = (Network, SourceRestriction)>) {
        let all = bans.into_iter();
        let (sources, networks): (Vec<_>, Vec<_>) = all.partition(|(network, _)| network.is_one_source());
        let sources = sources.into_iter();
        let sources = sources.map(|(network, restriction)| (source_key(network.address), restriction));
        let mut tables = self.tables.lock();
        tables.restricted = sources.collect();
        tables.restricted_networks = networks;
    }

    /// True for the address of a trunk or fixed device.
    pub(super) fn is_peer(&self, ip: IpAddr) -> bool {
        self.tables.lock().peers.contains(ip)
    }

    /// True for a trusted network, a trunk, a fixed device or an authenticated phone.
    pub(super) fn is_known(&self, remote: SocketAddr, now: Instant) -> bool {
        self.trusts(remote.ip()) || {
            let tables = self.tables.lock();
            let flow = tables.flows.get(&remote);
            tables.peers.contains(remote.ip()) || flow.is_some_and(|known| known.until > now)
        }
    }

    /// Marks this address and port as a known flow until `until`.
    pub(super) fn mark_known(&self, remote: SocketAddr, now: Instant, until: Instant) {
        let mut tables = self.tables.lock();
        let Tables { flows, flow_sweep, .. } = &mut *tables;
        if let Some(known) = flows.get_mut(&remote) {
            known.until = known.until.max(until);
            return;
        }
        if flows.len() >= limits::KNOWN_FLOWS_MAX && flow_sweep.try_start(now) {
            flows.retain(|_, known| known.until > now);
        }
        if flows.len() < limits::KNOWN_FLOWS_MAX {
            let buckets = TokenBuckets::new(now);
            flows.insert(remote, KnownFlow { until, buckets });
        }
    }

    /// Charges a message to its sender's budget; false if that is exhausted.
    pub(super) fn admit(&self, remote: SocketAddr, now: Instant, message: &[u8]) -> bool {
        self.is_unlimited(remote) || self.charge(remote, now, Kind::classify(message))
    }

    /// Like `admit`, for a TLS handshake, which has its own budget.
    pub(super) fn admit_handshake(&self, remote: SocketAddr, now: Instant) -> bool {
        self.is_unlimited(remote) || self.charge(remote, now, Kind::Handshake)
    }

    fn is_unlimited(&self, remote: SocketAddr) -> bool {
        self.limits.per_source_rps == 0 || self.trusts(remote.ip())
    }

    fn charge(&self, remote: SocketAddr, now: Instant, kind: Kind) -> bool {
        let mut rate = f64::from(self.limits.per_source_rps);
        let mut tables = self.tables.lock();
        // Junk is never charged to a known flow, so that spoofed garbage cannot drain its budget.
        if kind != Kind::Junk
            && let Some(known) = tables.flows.get_mut(&remote)
            && known.until > now
        {
            return known.buckets.try_consume(kind, rate, now)
                && (tables.peers.contains(remote.ip()) || tables.charge_aggregate(remote, (kind, rate), now));
        }
        let ip = source_key(remote.ip());
        let is_peer = tables.peers.contains(remote.ip());
        let restriction = tables.restriction(ip).filter(|_| !is_peer);
        if restriction == Some(SourceRestriction::Banned) {
            return false;
        }
        if is_peer {
            rate *= PEER_FACTOR;
        }
        let source = tables.source(ip, now);
        if restriction.is_none() && source.buckets.try_consume(kind, rate, now) {
            return true;
        }
        if kind == Kind::Junk {
            return false;
        }
        let reserve = source.reserve.get_or_insert_with(|| Reserve::new(now));
        reserve.try_consume(remote.port(), kind, rate, now)
    }
}

impl Tables {
    /// The strictest restriction that applies to this source.
    fn restriction(&self, source: IpAddr) -> Option<SourceRestriction> {
        let exact = self.restricted.get(&source).copied();
        let networks = self.restricted_networks.iter();
        let networks = networks.filter(|(network, _)| network.contains(source));
        exact.into_iter().chain(networks.map(|(_, restriction)| *restriction)).max()
    }

    /// Charges a known flow's message to its source's aggregate budget, falling back to the reserve for low-volume
    /// senders.
    fn charge_aggregate(&mut self, remote: SocketAddr, (kind, rate): (Kind, f64), now: Instant) -> bool {
        let source = self.source(source_key(remote.ip()), now);
        if source.known_flows.try_consume(kind, rate * KNOWN_FACTOR, now) {
            return true;
        }
        let reserve = source.reserve.get_or_insert_with(|| Reserve::new(now));
        reserve.try_consume(remote.port(), kind, rate, now)
    }

    fn source(&mut self, ip: IpAddr, now: Instant) -> &mut Source {
        let sources = &mut self.sources;
        let mut key = ip;
        if !sources.contains_key(&ip) && sources.len() >= limits::RATE_SOURCES_MAX {
            // A source that has been idle this long has full buckets, so evicting it gives it no extra budget.
            if self.source_sweep.try_start(now) {
                sources.retain(|_, source| {
                    let last_seen = source.buckets.refilled_at.max(source.known_flows.refilled_at);
                    let idle = now.saturating_duration_since(last_seen);
                    idle.as_secs_f64() < BURST_S
                });
            }
            if sources.len() >= limits::RATE_SOURCES_MAX {
                key = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
            }
        }
        sources.entry(key).or_insert_with(|| Source {
            buckets: TokenBuckets::new(now),
            known_flows: TokenBuckets::new(now),
            reserve: None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addr(last: u8, port: u16) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, last], port))
    }

    fn message(method: &str) -> Vec<u8> {
        let headers = "Via: SIP/2.0/UDP 10.0.0.1;branch=z9hG4bK1\r\nCall-ID: 1\r\nCSeq: 1 X\r\n\
                       From: <sip:a@b>;tag=1\r\nTo: <sip:a@b>\r\n\r\n";
        let line = match method {
            "200" => String::from("SIP/2.0 200 OK"),
            method => format!("{method} sip:a@b SIP/2.0"),
        };
        format!("{line}\r\n{headers}").into_bytes()
    }

    fn guard(trusted: &[&str]) -> FloodGuard {
        guard_with_rate(10, trusted)
    }

    fn guard_with_rate(per_source_rps: u32, trusted: &[&str]) -> FloodGuard {
        let trusted = trusted.iter().filter_map(|text| Network::parse(text));
        FloodGuard::new(RateLimits { per_source_rps, trusted: trusted.collect() })
    }

    /// How many of a burst of `count` messages are admitted.
    fn count_admitted(guard: &FloodGuard, from: SocketAddr, at: Instant, method: &str, count: usize) -> usize {
        let message = message(method);
        (0..count).filter(|_| guard.admit(from, at, &message)).count()
    }

    #[test]
    fn source_gets_burst_then_rate_and_trusted_is_unlimited() {
        let guard = guard(&["10.0.0.8/29"]);
        let start = Instant::now();
        // The burst of 20, plus the reserve for senders that have sent little.
        assert_eq!(count_admitted(&guard, addr(1, 5060), start, "INVITE", 90), 36);
        let later = start + Duration::from_secs(1);
        assert_eq!(count_admitted(&guard, addr(1, 5060), later, "INVITE", 50), 10);
        assert_eq!(count_admitted(&guard, addr(9, 5060), start, "INVITE", 50), 50);
    }

    #[test]
    fn flooding_source_can_still_end_its_calls() {
        let (guard, now) = (guard(&[]), Instant::now());
        count_admitted(&guard, addr(1, 5060), now, "INVITE", 100);
        for method in ["BYE", "ACK", "200"] {
            assert_eq!(count_admitted(&guard, addr(1, 5060), now, method, 1), 1, "{method}");
        }
        let flood = count_admitted(&guard, addr(1, 5060), now, "BYE", 500);
        assert!(flood < 200, "{flood} BYEs admitted, so there is no limit");
    }

    #[test]
    fn noisy_neighbour_cannot_lock_out_other_phones() {
        for noise in ["OPTIONS", "REGISTER", "INVITE"] {
            let (guard, now) = (guard_with_rate(200, &[]), Instant::now());
            count_admitted(&guard, addr(1, 4000), now, noise, 4_000);
            let phones = (5000..5020).filter(|port| {
                // The first REGISTER is challenged, the second is answered 200.
                count_admitted(&guard, addr(1, *port), now, "REGISTER", 2) == 2
            });
            // A phone's port may hash to the same counter as the noisy port, which blocks it for up to four seconds.
            assert!(phones.count() >= 18, "{noise}");
        }
    }

    #[test]
    fn registered_phone_has_its_own_budget() {
        let (guard, now) = (guard(&[]), Instant::now());
        guard.mark_known(addr(1, 5000), now, now + Duration::from_secs(60));
        for port in 1_000..2_000 {
            count_admitted(&guard, addr(1, port), now, "INVITE", 16);
        }
        assert_eq!(count_admitted(&guard, addr(1, 5001), now, "INVITE", 1), 0);
        assert_eq!(count_admitted(&guard, addr(1, 5000), now, "INVITE", 50), 20);
        let later = now + Duration::from_secs(61);
        assert!(count_admitted(&guard, addr(1, 5000), later, "INVITE", 50) > 20, "no longer known");
    }

    #[test]
    fn restrictions_exempt_registered_phones() {
        let (guard, now) = (guard(&[]), Instant::now());
        guard.mark_known(addr(1, 5000), now, now + Duration::from_secs(60));
        let ip = addr(1, 1).ip();
        let source = Network::new(ip, 32);
        guard.set_bans([(source, SourceRestriction::Throttled)]);
        assert_eq!(count_admitted(&guard, addr(1, 4000), now, "REGISTER", 50), 16);
        // One of these ports may hash to the same counter as the noisy port.
        let admitted_ports =
            (5_001..5_005).filter(|port| count_admitted(&guard, addr(1, *port), now, "REGISTER", 1) == 1);
        assert!(admitted_ports.count() >= 3);
        assert!((5_010..5_014).any(|port| guard.admit_handshake(addr(1, port), now)));
        guard.set_bans([(source, SourceRestriction::Banned)]);
        let connects = [5_000, 5_010].map(|port| guard.admit_handshake(addr(1, port), now));
        assert_eq!(connects, [true, false], "over TLS");
        assert_eq!(count_admitted(&guard, addr(1, 5002), now, "REGISTER", 2), 0);
        assert_eq!(count_admitted(&guard, addr(1, 5000), now, "REGISTER", 50), 20);
        assert_eq!(count_admitted(&guard, addr(2, 5002), now, "REGISTER", 2), 2);
        guard.set_peers(Peers::new([ip], []));
        assert_eq!(count_admitted(&guard, addr(1, 5002), now, "REGISTER", 2), 2);
    }

    #[test]
    fn network_ban_blocks_unknown_senders() {
        let (guard, now) = (guard(&[]), Instant::now());
        let network = Network::parse("10.0.0.0/29").expect("valid");
        let throttled = (Network::new(addr(3, 1).ip(), 32), SourceRestriction::Throttled);
        guard.set_bans([(network, SourceRestriction::Banned), throttled]);
        guard.mark_known(addr(2, 5000), now, now + Duration::from_secs(60));
        let senders = [(1, 5000), (2, 5000), (3, 5000), (8, 5000)];
        let counts = senders.map(|(last, port)| count_admitted(&guard, addr(last, port), now, "REGISTER", 1));
        assert_eq!(counts, [0, 1, 0, 1]);
    }

    #[test]
    fn known_flows_share_an_aggregate_cap() {
        let (guard, now) = (guard(&[]), Instant::now());
        for port in 1_000..1_200 {
            guard.mark_known(addr(1, port), now, now + Duration::from_secs(60));
        }
        let flood = (1_000..1_100).map(|port| count_admitted(&guard, addr(1, port), now, "REGISTER", 50));
        // Eight bursts of 20, and the reserve of 20.
        assert_eq!(flood.sum::<usize>(), 180);
        let other_source = addr(2, 1_000);
        guard.mark_known(other_source, now, now + Duration::from_secs(60));
        assert_eq!(count_admitted(&guard, other_source, now, "REGISTER", 50), 20);
        guard.set_peers(Peers::new([addr(1, 1).ip()], []));
        assert_eq!(count_admitted(&guard, addr(1, 1_199), now, "REGISTER", 50), 20);
    }

    #[test]
    fn spoofed_junk_does_not_drain_carrier_budget() {
        let (guard, now) = (guard(&[]), Instant::now());
        let carrier = Network::parse("10.0.0.0/30").expect("valid");
        guard.set_peers(Peers::new([], [carrier]));
        let junk: [&[u8]; 4] = [b"", b"SIP/2.0 200 OK\r\n\r\n", b"INVITE ", &[b'x'; 400]];
        for junk in junk {
            let accepted = (0..5_000).filter(|_| guard.admit(addr(1, 5060), now, junk));
            assert!(accepted.count() < 50);
        }
        assert_eq!(count_admitted(&guard, addr(1, 5060), now, "INVITE", 80), 80);
        assert_eq!(count_admitted(&guard, addr(1, 5060), now, "200", 80), 80);
    }

    #[test]
    fn ipv6_addresses_in_one_prefix_share_a_budget() {
        let (guard, now) = (guard(&[]), Instant::now());
        let message = message("INVITE");
        let accepted = (0..1_000_u32).filter(|n| {
            let ip = Ipv6Addr::new(0x2001, 0xdb8, 0, 1, 0, 0, 0, 1 + *n as u16);
            guard.admit(SocketAddr::from((ip, 5060)), now, &message)
        });
        assert!(accepted.count() < 40);
        let mapped: IpAddr = "::ffff:10.0.0.1".parse().expect("valid");
        assert_eq!(source_key(mapped), addr(1, 1).ip());
    }

    #[test]
    fn network_matches_by_prefix() {
        let block = Network::parse("127.0.0.0/8").expect("valid");
        assert!(block.contains("127.9.9.9".parse().expect("valid")));
        assert!(!block.contains("128.0.0.1".parse().expect("valid")));
        let single = Network::parse("127.0.0.50").expect("valid");
        assert!(single.contains("127.0.0.50".parse().expect("valid")));
        assert!(!single.contains("127.0.0.51".parse().expect("valid")));
        assert_eq!(Network::parse("10.0.0.0/33"), None);
    }

    #[test]
    fn full_source_table_is_scanned_once_per_interval() {
        let (mut tables, start) = (Tables::default(), Instant::now());
        let mut addresses = (1..).map(|bits| IpAddr::V4(Ipv4Addr::from_bits(bits)));
        for ip in addresses.by_ref().take(limits::RATE_SOURCES_MAX) {
            tables.source(ip, start);
        }
        let idle = start + Duration::from_secs_f64(BURST_S);
        let mut is_tracked = |now| {
            let ip = addresses.next().expect("an unused address");
            tables.source(ip, now);
            tables.sources.contains_key(&ip)
        };
        assert!(!is_tracked(idle - Sweep::INTERVAL / 2), "no source is idle yet");
        assert!(!is_tracked(idle), "the last scan was too recent");
        assert!(is_tracked(idle + Sweep::INTERVAL));
    }
}
