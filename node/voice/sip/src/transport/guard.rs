//! Per-source rate limiting, applied before parsing.
//!
//! Trusted networks are exempt. A phone that is registered or in a call (a *known flow*) has its own budget, as does
//! each of the site's trunks and fixed devices (a *peer*), so other senders at the same address cannot exhaust it.
//! Known flows at one address share an aggregate cap, so a phone cannot multiply its budget by using many ports. All
//! other senders at an address share one budget, plus a reserve for low-volume senders. Datagrams that cannot be SIP
//! have a small separate budget. So do TLS handshakes, which are CPU-intensive.
//!
//! Throttled sources get only the reserve, and banned sources nothing. Neither affects known flows or peers.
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
        let longest = if address.is_ipv4() { 32 } else { 128 };
        (prefix <= longest).then_some(Self::new(address, prefix))
    }

    /// Whether the block is no larger than a single source; see `source_key`.
    fn is_one_source(&self) -> bool {
        self.prefix >= if self.address.is_ipv4() { 32 } else { 64 }
    }

    #[must_use]
    pub fn contains(&self, ip: IpAddr) -> bool {
        let (ours, theirs, width) = match (self.address, ip) {
            (IpAddr::V4(a), IpAddr::V4(b)) => (u128::from(a.to_bits()), u128::from(b.to_bits()), 32),
            (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits(), b.to_bits(), 128),
            _ => return false,
        };
        let shift = width - u32::from(self.prefix).min(width);
        ours.checked_shr(shift).unwrap_or(0) == theirs.checked_shr(shift).unwrap_or(0)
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

/// The restriction on a source's senders that are neither known flows nor peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SourceRestriction {
    /// They get only the small reserve for low-volume senders.
    Slowed,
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
    Onward,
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
const SHORTEST_MESSAGE: usize = 100;

impl Kind {
    fn of(message: &[u8]) -> Self {
        let end = message.iter().position(|byte| matches!(byte, b'\r' | b'\n'));
        let line = message.get(..end.unwrap_or(0)).unwrap_or_default();
        if message.len() < SHORTEST_MESSAGE {
            return Self::Junk;
        }
        if line.starts_with(b"SIP/2.0 ") {
            return Self::Onward;
        }
        let version = line.last_chunk::<8>();
        if !version.is_some_and(|end| end.eq_ignore_ascii_case(b" SIP/2.0")) {
            return Self::Junk;
        }
        match line.split(|byte| *byte == b' ').next().unwrap_or_default() {
            b"ACK" | b"BYE" | b"CANCEL" => Self::Onward,
            b"INVITE" => Self::Invite,
            b"REGISTER" => Self::Register,
            _ => Self::Other,
        }
    }

    /// This kind's rate, relative to that of initial requests.
    fn share(self) -> f64 {
        match self {
            Self::Onward => 8.0,
            Self::Invite | Self::Register | Self::Other | Self::Handshake => 1.0,
            Self::Junk => 0.25,
        }
    }
}

/// One token bucket per message kind.
struct Allowance {
    /// Each bucket's level as a fraction of its burst; 1 is full.
    left: [f64; KINDS],
    filled_at: Instant,
}

impl Allowance {
    fn new(now: Instant) -> Self {
        Self { left: [1.0; KINDS], filled_at: now }
    }

    /// Charges one message of this kind, at a base `rate` per second.
    fn take(&mut self, kind: Kind, rate: f64, now: Instant) -> bool {
        let idle = now.saturating_duration_since(self.filled_at);
        self.filled_at = now;
        let refilled = idle.as_secs_f64() / BURST_S;
        for left in &mut self.left {
            *left = (*left + refilled).min(1.0);
        }
        let one = 1.0 / (rate * BURST_S * kind.share()).max(1.0);
        match self.left.get_mut(kind as usize) {
            // Tolerate rounding error, which would otherwise reject the last message of a burst.
            Some(left) if *left >= one * 0.999_999 => {
                *left -= one;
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
    allowance: Allowance,
    /// Messages in this period, by port hash. Ports may collide, so each period rehashes them.
    sent: Box<[u8; 256]>,
    since: Instant,
    mixer: RandomState,
}

impl Reserve {
    /// Long enough for a phone to retransmit a request several times.
    const PERIOD: Duration = Duration::from_secs(4);
    /// Messages that one port may send in one period: a registration with its retransmissions.
    const SENT_MAX: u8 = 16;

    fn new(now: Instant) -> Self {
        Self { allowance: Allowance::new(now), sent: Box::new([0; 256]), since: now, mixer: RandomState::new() }
    }

    fn take(&mut self, port: u16, kind: Kind, rate: f64, now: Instant) -> bool {
        if now.saturating_duration_since(self.since) >= Self::PERIOD {
            self.since = now;
            self.sent.fill(0);
            self.mixer = RandomState::new();
        }
        let [place, ..] = self.mixer.hash_one(port).to_le_bytes();
        let Some(sent) = self.sent.get_mut(usize::from(place)) else {
            return false;
        };
        // Rejected messages count too, so that a noisy port stays out of the reserve for the whole period.
        *sent = sent.saturating_add(1);
        *sent <= Self::SENT_MAX && self.allowance.take(kind, rate, now)
    }
}

/// Rate limit state of one source.
struct Source {
    allowance: Allowance,
    /// The aggregate budget of its known flows.
    known: Allowance,
    reserve: Option<Reserve>,
}

/// A flow that registered or carries a call.
struct Known {
    until: Instant,
    allowance: Allowance,
}

#[derive(Default)]
struct Tables {
    peers: Peers,
    held: HashMap<IpAddr, SourceRestriction>,
    /// Restrictions on whole networks; few enough for a linear scan.
    held_networks: Vec<(Network, SourceRestriction)>,
    sources: HashMap<IpAddr, Source>,
    flows: HashMap<SocketAddr, Known>,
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

    pub(super) fn set_bans(&self, held: impl IntoIterator<Item = (Network, SourceRestriction)>) {
        let all = held.into_iter();
        let (sources, networks): (Vec<_>, Vec<_>) = all.partition(|(own, _)| own.is_one_source());
        let sources = sources.into_iter();
        let sources = sources.map(|(own, how)| (source_key(own.address), how));
        let mut tables = self.tables.lock();
        tables.held = sources.collect();
        tables.held_networks = networks;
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
        let flows = &mut tables.flows;
        if let Some(known) = flows.get_mut(&remote) {
            known.until = known.until.max(until);
            return;
        }
        if flows.len() >= limits::KNOWN_FLOWS_MAX {
            flows.retain(|_, known| known.until > now);
        }
        if flows.len() < limits::KNOWN_FLOWS_MAX {
            let allowance = Allowance::new(now);
            flows.insert(remote, Known { until, allowance });
        }
    }

    /// Charges a message to its sender's budget; false if that is exhausted.
    pub(super) fn admit(&self, remote: SocketAddr, now: Instant, message: &[u8]) -> bool {
        self.is_unlimited(remote) || self.takes(remote, now, Kind::of(message))
    }

    /// Like `admit`, for a TLS handshake, which has its own budget.
    pub(super) fn admit_handshake(&self, remote: SocketAddr, now: Instant) -> bool {
        self.is_unlimited(remote) || self.takes(remote, now, Kind::Handshake)
    }

    fn is_unlimited(&self, remote: SocketAddr) -> bool {
        self.limits.per_source_rps == 0 || self.trusts(remote.ip())
    }

    fn takes(&self, remote: SocketAddr, now: Instant, kind: Kind) -> bool {
        let mut rate = f64::from(self.limits.per_source_rps);
        let mut tables = self.tables.lock();
        // Junk is never charged to a known flow, so that spoofed garbage cannot drain its budget.
        if kind != Kind::Junk
            && let Some(known) = tables.flows.get_mut(&remote)
            && known.until > now
        {
            return known.allowance.take(kind, rate, now)
                && (tables.peers.contains(remote.ip()) || tables.has_known_room(remote, (kind, rate), now));
        }
        let ip = source_key(remote.ip());
        let is_peer = tables.peers.contains(remote.ip());
        let held = tables.held_at(ip).filter(|_| !is_peer);
        if held == Some(SourceRestriction::Banned) {
            return false;
        }
        if is_peer {
            rate *= PEER_FACTOR;
        }
        let source = tables.source(ip, now);
        if held.is_none() && source.allowance.take(kind, rate, now) {
            return true;
        }
        if kind == Kind::Junk {
            return false;
        }
        let reserve = source.reserve.get_or_insert_with(|| Reserve::new(now));
        reserve.take(remote.port(), kind, rate, now)
    }
}

impl Tables {
    /// The strictest restriction that applies to this source.
    fn held_at(&self, source: IpAddr) -> Option<SourceRestriction> {
        let own = self.held.get(&source).copied();
        let around = self.held_networks.iter();
        let around = around.filter(|(network, _)| network.contains(source));
        own.into_iter().chain(around.map(|(_, how)| *how)).max()
    }

    /// Charges a known flow's message to its source's aggregate budget, falling back to the reserve for low-volume
    /// senders.
    fn has_known_room(&mut self, remote: SocketAddr, (kind, rate): (Kind, f64), now: Instant) -> bool {
        let source = self.source(source_key(remote.ip()), now);
        if source.known.take(kind, rate * KNOWN_FACTOR, now) {
            return true;
        }
        let reserve = source.reserve.get_or_insert_with(|| Reserve::new(now));
        reserve.take(remote.port(), kind, rate, now)
    }

    fn source(&mut self, ip: IpAddr, now: Instant) -> &mut Source {
        let sources = &mut self.sources;
        let mut key = ip;
        if !sources.contains_key(&ip) && sources.len() >= limits::RATE_SOURCES_MAX {
            // A source that has been idle this long has full buckets, so evicting it gives it no extra budget.
            sources.retain(|_, source| {
                let last = source.allowance.filled_at.max(source.known.filled_at);
                let idle = now.saturating_duration_since(last);
                idle.as_secs_f64() < BURST_S
            });
            if sources.len() >= limits::RATE_SOURCES_MAX {
                key = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
            }
        }
        sources.entry(key).or_insert_with(|| Source {
            allowance: Allowance::new(now),
            known: Allowance::new(now),
            reserve: None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(last: u8, port: u16) -> SocketAddr {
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
        guard_of(10, trusted)
    }

    fn guard_of(per_source_rps: u32, trusted: &[&str]) -> FloodGuard {
        let trusted = trusted.iter().filter_map(|text| Network::parse(text));
        FloodGuard::new(RateLimits { per_source_rps, trusted: trusted.collect() })
    }

    /// How many of a burst of `count` messages are admitted.
    fn taken(guard: &FloodGuard, from: SocketAddr, at: Instant, method: &str, count: usize) -> usize {
        let message = message(method);
        (0..count).filter(|_| guard.admit(from, at, &message)).count()
    }

    #[test]
    fn source_gets_burst_then_rate_and_trusted_is_unlimited() {
        let guard = guard(&["10.0.0.8/29"]);
        let start = Instant::now();
        // The burst of 20, plus the reserve for senders that have sent little.
        assert_eq!(taken(&guard, from(1, 5060), start, "INVITE", 90), 36);
        let later = start + Duration::from_secs(1);
        assert_eq!(taken(&guard, from(1, 5060), later, "INVITE", 50), 10);
        assert_eq!(taken(&guard, from(9, 5060), start, "INVITE", 50), 50);
    }

    #[test]
    fn a_source_that_starts_too_much_can_still_end_what_it_has() {
        let (guard, now) = (guard(&[]), Instant::now());
        taken(&guard, from(1, 5060), now, "INVITE", 100);
        for method in ["BYE", "ACK", "200"] {
            assert_eq!(taken(&guard, from(1, 5060), now, method, 1), 1, "{method}");
        }
        let flood = taken(&guard, from(1, 5060), now, "BYE", 500);
        assert!(flood < 200, "{flood} BYEs admitted, so there is no limit");
    }

    #[test]
    fn a_noisy_neighbour_locks_out_nobody_behind_the_same_address() {
        for noise in ["OPTIONS", "REGISTER", "INVITE"] {
            let (guard, now) = (guard_of(200, &[]), Instant::now());
            taken(&guard, from(1, 4000), now, noise, 4_000);
            let phones = (5000..5020).filter(|port| {
                // The first REGISTER is challenged, the second is answered 200.
                taken(&guard, from(1, *port), now, "REGISTER", 2) == 2
            });
            // One phone may share its counter with the neighbour, for four seconds.
            assert!(phones.count() >= 18, "{noise}");
        }
    }

    #[test]
    fn a_registered_phone_has_an_allowance_of_its_own() {
        let (guard, now) = (guard(&[]), Instant::now());
        guard.mark_known(from(1, 5000), now, now + Duration::from_secs(60));
        for port in 1_000..2_000 {
            taken(&guard, from(1, port), now, "INVITE", 16);
        }
        assert_eq!(taken(&guard, from(1, 5001), now, "INVITE", 1), 0);
        assert_eq!(taken(&guard, from(1, 5000), now, "INVITE", 50), 20);
        let later = now + Duration::from_secs(61);
        assert!(taken(&guard, from(1, 5000), later, "INVITE", 50) > 20, "no longer known");
    }

    #[test]
    fn sources_held_back_keep_their_registered_phones() {
        let (guard, now) = (guard(&[]), Instant::now());
        guard.mark_known(from(1, 5000), now, now + Duration::from_secs(60));
        let here = from(1, 1).ip();
        let source = Network::new(here, 32);
        guard.set_bans([(source, SourceRestriction::Slowed)]);
        assert_eq!(taken(&guard, from(1, 4000), now, "REGISTER", 50), 16);
        // One of them may share its counter with the noisy one.
        let quiet = (5_001..5_005).filter(|port| taken(&guard, from(1, *port), now, "REGISTER", 1) == 1);
        assert!(quiet.count() >= 3);
        assert!((5_010..5_014).any(|port| guard.admit_handshake(from(1, port), now)));
        guard.set_bans([(source, SourceRestriction::Banned)]);
        let connects = [5_000, 5_010].map(|port| guard.admit_handshake(from(1, port), now));
        assert_eq!(connects, [true, false], "over TLS");
        assert_eq!(taken(&guard, from(1, 5002), now, "REGISTER", 2), 0);
        assert_eq!(taken(&guard, from(1, 5000), now, "REGISTER", 50), 20);
        assert_eq!(taken(&guard, from(2, 5002), now, "REGISTER", 2), 2);
        guard.set_peers(Peers::new([here], []));
        assert_eq!(taken(&guard, from(1, 5002), now, "REGISTER", 2), 2);
    }

    #[test]
    fn nothing_is_taken_from_unknown_senders_of_a_banned_network() {
        let (guard, now) = (guard(&[]), Instant::now());
        let network = Network::parse("10.0.0.0/29").expect("valid");
        let slowed = (Network::new(from(3, 1).ip(), 32), SourceRestriction::Slowed);
        guard.set_bans([(network, SourceRestriction::Banned), slowed]);
        guard.mark_known(from(2, 5000), now, now + Duration::from_secs(60));
        let asked = [(1, 5000), (2, 5000), (3, 5000), (8, 5000)];
        let taken = asked.map(|(last, port)| taken(&guard, from(last, port), now, "REGISTER", 1));
        assert_eq!(taken, [0, 1, 0, 1]);
    }

    #[test]
    fn many_ports_of_one_phone_have_a_ceiling_together() {
        let (guard, now) = (guard(&[]), Instant::now());
        for port in 1_000..1_200 {
            guard.mark_known(from(1, port), now, now + Duration::from_secs(60));
        }
        let flood = (1_000..1_100).map(|port| taken(&guard, from(1, port), now, "REGISTER", 50));
        // Eight bursts of 20, and the reserve of 20.
        assert_eq!(flood.sum::<usize>(), 180);
        let elsewhere = from(2, 1_000);
        guard.mark_known(elsewhere, now, now + Duration::from_secs(60));
        assert_eq!(taken(&guard, elsewhere, now, "REGISTER", 50), 20);
        guard.set_peers(Peers::new([from(1, 1).ip()], []));
        assert_eq!(taken(&guard, from(1, 1_199), now, "REGISTER", 50), 20);
    }

    #[test]
    fn junk_with_the_address_of_a_carrier_costs_the_carrier_nothing() {
        let (guard, now) = (guard(&[]), Instant::now());
        let carrier = Network::parse("10.0.0.0/30").expect("valid");
        guard.set_peers(Peers::new([], [carrier]));
        let junk: [&[u8]; 4] = [b"", b"SIP/2.0 200 OK\r\n\r\n", b"INVITE ", &[b'x'; 400]];
        for junk in junk {
            let taken = (0..5_000).filter(|_| guard.admit(from(1, 5060), now, junk));
            assert!(taken.count() < 50);
        }
        assert_eq!(taken(&guard, from(1, 5060), now, "INVITE", 80), 80);
        assert_eq!(taken(&guard, from(1, 5060), now, "200", 80), 80);
    }

    #[test]
    fn one_ipv6_host_is_one_source_whatever_addresses_it_takes() {
        let (guard, now) = (guard(&[]), Instant::now());
        let message = message("INVITE");
        let taken = (0..1_000_u32).filter(|at| {
            let ip = Ipv6Addr::new(0x2001, 0xdb8, 0, 1, 0, 0, 0, 1 + *at as u16);
            guard.admit(SocketAddr::from((ip, 5060)), now, &message)
        });
        assert!(taken.count() < 40);
        let mapped: IpAddr = "::ffff:10.0.0.1".parse().expect("valid");
        assert_eq!(source_key(mapped), from(1, 1).ip());
    }

    #[test]
    fn networks_hold_what_their_prefix_says() {
        let block = Network::parse("127.0.0.0/8").expect("valid");
        assert!(block.contains("127.9.9.9".parse().expect("valid")));
        assert!(!block.contains("128.0.0.1".parse().expect("valid")));
        let single = Network::parse("127.0.0.50").expect("valid");
        assert!(single.contains("127.0.0.50".parse().expect("valid")));
        assert!(!single.contains("127.0.0.51".parse().expect("valid")));
        assert_eq!(Network::parse("10.0.0.0/33"), None);
    }
}
