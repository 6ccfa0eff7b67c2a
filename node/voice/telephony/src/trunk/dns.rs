//! DNS cache for trunk hosts. Names are resolved in advance, so that no call waits for a DNS server.
//!
//! Each node resolves independently; the state machine knows hosts only by their names in the site. The order in which
//! addresses are tried depends only on the records and the call, so it is the same on all nodes, except that a node
//! temporarily demotes an address that did not respond to it.

mod resolver;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use strowger_actors::wake::WakeHub;
use strowger_model::ids::TrunkName;
use strowger_model::operations::condition::Severity;
use strowger_model::site::TrunkSpec;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::failure::Backoff;
use strowger_platform::fault::code;
use strowger_sip::message::{NameAddr, Uri};
use strowger_sip::transport::{Flow, Protocol};
use strowger_state::State;
use strowger_supervisor::task;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};
use tracing::info;

use self::resolver::{DnsAnswer, Servers};
use crate::Shared;
use crate::network::dual_stack::IpFamilies;

/// Record TTLs are clamped to this range.
const AGE_MIN: Duration = Duration::from_secs(5);
const AGE_MAX: Duration = Duration::from_secs(300);
/// Delay after a failed or partial lookup.
const AGAIN: Duration = Duration::from_secs(5);
/// Interval for refreshing the set of hosts.
const LOOK: Duration = Duration::from_secs(5);
const AT_ONCE: usize = 64;
/// Timeout for one lookup, which may involve several queries with retries.
const PATIENCE: Duration = Duration::from_secs(20);
/// Consecutive failures that raise an alarm: promptly if the host has no known address, and after a minute or more
/// while stale addresses are still in use.
const FAILURES_TOLD: u32 = 2;
const FAILURES_TOLD_LATE: u32 = 12;

/// How long an unresponsive address is tried last. Doubles with each further failure.
const REST: Duration = Duration::from_secs(60);
const REST_MAX: Duration = Duration::from_secs(600);

/// The parts of a URI that determine its DNS lookup.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Host {
    /// Lowercase.
    name: String,
    port: Option<u16>,
    protocol: Option<Protocol>,
}

impl Host {
    /// `None` if the URI has an IP address.
    fn of(uri: &Uri) -> Option<Self> {
        uri.socket_address().is_none().then(|| Self {
            name: uri.host.to_ascii_lowercase(),
            port: uri.port,
            protocol: protocol_of(uri),
        })
    }
}

/// The transport that a URI specifies, if we can call over it.
pub fn protocol_of(uri: &Uri) -> Option<Protocol> {
    Protocol::from_uri(uri).filter(|one| !one.is_websocket())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResolvedAddress {
    pub protocol: Protocol,
    pub address: SocketAddr,
}

/// The backoff state of an unresponsive address.
#[derive(Clone, Copy, Debug)]
struct Rest {
    until: Instant,
    failures: u32,
}

#[derive(Debug, Default)]
pub struct DnsCache {
    known: RwLock<BTreeMap<Host, Servers>>,
    resting: Mutex<BTreeMap<SocketAddr, Rest>>,
    /// Signals a changed DNS result.
    pub(crate) changed: tokio::sync::watch::Sender<()>,
}

impl DnsCache {
    /// The addresses of a URI's host in the reachable IP families, in the order in which to try them. `seed` orders
    /// weighted servers.
    pub fn remotes(&self, uri: &Uri, reached: IpFamilies, draw: u64) -> Vec<ResolvedAddress> {
        let Some(host) = Host::of(uri) else {
            let protocol = protocol_of(uri).unwrap_or(Protocol::Udp);
            let address = uri.socket_address().filter(|one| reached.contains(one.ip()));
            let remote = address.map(|address| ResolvedAddress { protocol, address });
            return remote.into_iter().collect();
        };
        let known = self.known.read();
        let Some(servers) = known.get(&host) else {
            return Vec::new();
        };
        let mut remotes = servers.ordered_addresses(draw);
        remotes.retain(|remote| reached.contains(remote.ip()));
        remotes.sort_by_cached_key(|address| self.rests(*address));
        let remotes = remotes.into_iter().map(|address| ResolvedAddress { protocol: servers.protocol, address });
        remotes.collect()
    }

    /// Whether an address is tried last because it did not respond.
    fn rests(&self, address: SocketAddr) -> bool {
        let resting = self.resting.lock();
        let rest = resting.get(&address);
        rest.is_some_and(|rest| rest.until > Instant::now())
    }

    /// Moves the flow to this server to the front, unless it is demoted.
    pub fn prefer(&self, server: Option<SocketAddr>, flows: &mut [Flow]) {
        let server = server.filter(|server| !self.rests(*server));
        flows.sort_by_key(|flow| Some(flow.remote) != server);
    }

    /// The IP addresses of a URI's host.
    pub fn addresses(&self, uri: &Uri) -> Vec<IpAddr> {
        if let Some(address) = uri.socket_address() {
            return vec![address.ip()];
        }
        let known = self.known.read();
        let servers = Host::of(uri).and_then(|host| known.get(&host));
        let addresses = servers.map(|servers| servers.ordered_addresses(0));
        let addresses = addresses.into_iter().flatten();
        addresses.map(|address| address.ip()).collect()
    }

    /// The transport for calls to a URI's host.
    pub fn protocol(&self, uri: &Uri) -> Protocol {
        let known = self.known.read();
        let servers = Host::of(uri).and_then(|host| known.get(&host));
        let protocol = servers.map(|servers| servers.protocol);
        protocol.or(protocol_of(uri)).unwrap_or(Protocol::Udp)
    }

    /// Temporarily demotes an address behind the other addresses of its host.
    pub fn mark_unresponsive(&self, address: SocketAddr) {
        let is_known = {
            let known = self.known.read();
            let mut all = known.values().flat_map(|servers| servers.ordered_addresses(0));
            all.any(|one| one == address)
        };
        if !is_known {
            return;
        }
        let now = Instant::now();
        let mut resting = self.resting.lock();
        resting.retain(|_, rest| rest.until + REST_MAX > now);
        let rest = resting.entry(address).or_insert(Rest { until: now, failures: 0 });
        if rest.until <= now {
            rest.until = now + Backoff::new(REST, REST_MAX).delay(rest.failures);
            rest.failures += 1;
        }
    }

    pub fn mark_responsive(&self, address: SocketAddr) {
        self.resting.lock().remove(&address);
    }

    /// The currently usable addresses of a URI's host, resolved or literal, formatted for display.
    pub fn display_addresses(&self, uri: &str, reached: IpFamilies) -> Vec<String> {
        let all = Uri::parse(uri).map(|uri| self.remotes(&uri, reached, 0));
        let all = all.into_iter();
        let shown = |one: ResolvedAddress| {
            let protocol = one.protocol.as_str().to_ascii_lowercase();
            format!("{}/{protocol}", one.address)
        };
        all.flatten().map(shown).collect()
    }

    /// Stores the result of a lookup.
    fn found(&self, host: &Host, servers: Servers) {
        let mut known = self.known.write();
        if known.get(host) != Some(&servers) {
            let (addresses, protocol) = (servers.ordered_addresses(0), servers.protocol);
            let name = &host.name;
            info!(name, ?addresses, ?protocol, "trunk host resolved");
            known.insert(host.clone(), servers);
            self.changed.send_replace(());
        }
    }
}

/// The servers of a trunk. Behind an outbound proxy, host names are SIP domains, which need not resolve.
pub fn hosts(trunk: &TrunkSpec) -> impl Iterator<Item = Uri> {
    let is_direct = trunk.outbound_proxy.is_none();
    let servers = domains(trunk).filter(move |uri| is_direct || uri.socket_address().is_some());
    super::routing::outbound_proxy(trunk).into_iter().chain(servers)
}

/// The destinations and the registrar of a trunk.
pub fn domains(trunk: &TrunkSpec) -> impl Iterator<Item = Uri> {
    let destinations = trunk.destinations.iter().map(|choice| choice.what.as_str());
    let all = destinations.chain(trunk.registrar());
    all.filter_map(Uri::parse)
}

struct LookUps {
    /// A trunk that uses the host.
    trunk: TrunkName,
    /// When the next lookup is due; `None` while one is in flight.
    due: Option<Instant>,
    /// Consecutive failed lookups.
    failures: u32,
}

/// Resolves the hosts of all trunks, using these DNS servers or else the system's. Never returns.
pub async fn run(shared: Arc<Shared>, wakes: WakeHub, servers: Vec<SocketAddr>) {
    let mut site = wakes.site();
    let mut look_ups: BTreeMap<Host, LookUps> = BTreeMap::new();
    let mut asking = JoinSet::new();
    let servers: Arc<[SocketAddr]> = servers.into();
    loop {
        follow(&shared, &mut look_ups);
        let now = Instant::now();
        for (host, own) in &mut look_ups {
            if asking.len() < AT_ONCE && own.due.is_some_and(|due| due <= now) {
                own.due = None;
                let before = shared.names.known.read().get(host).cloned();
                asking.spawn(ask(Arc::clone(&servers), host.clone(), before));
            }
        }
        let dues = look_ups.values().filter_map(|own| own.due);
        let next = dues.min().filter(|_| asking.len() < AT_ONCE);
        let next = next.map_or(now + LOOK, |next| next.min(now + LOOK));
        tokio::select! {
            _ = site.changed() => {}
            Some(answer) = asking.join_next() => match answer {
                Ok((host, found)) => note(&shared, &mut look_ups, &host, found),
                Err(why) => {
                    info!(%why, "DNS lookup failed");
                    for own in look_ups.values_mut() {
                        own.due.get_or_insert(now + AGAIN);
                    }
                }
            },
            () = sleep_until(next) => {}
        }
    }
}

/// Updates the set of hosts to resolve.
fn follow(shared: &Shared, look_ups: &mut BTreeMap<Host, LookUps>) {
    let named = named(&shared.state.read());
    look_ups.retain(|host, _| {
        let stays = named.contains_key(host);
        if !stays {
            shared.names.known.write().remove(host);
            shared.conditions.clear(code::NAME_UNKNOWN, &host.name);
        }
        stays
    });
    for (host, trunk) in named {
        let own = look_ups.entry(host).or_insert_with(|| LookUps {
            trunk: trunk.clone(),
            due: Some(Instant::now()),
            failures: 0,
        });
        own.trunk = trunk;
    }
}

/// The host names to resolve, each with a trunk that uses it as its registrar, a destination or its Service-Route.
fn named(state: &State) -> BTreeMap<Host, TrunkName> {
    let sites = state.sites.values();
    let trunks = sites.flat_map(|row| &row.site.trunks);
    let own = trunks.flat_map(|(name, trunk)| hosts(trunk).map(move |uri| (uri, name)));
    let proxies = state.trunks.values().filter_map(|row| {
        state.site(&row.tenant)?.trunks.get(&row.name).filter(|trunk| trunk.outbound_proxy.is_none())?;
        let first = row.registration.as_ref()?.route.first()?;
        Some((NameAddr::parse(first)?.uri, &row.name))
    });
    let all = own.chain(proxies);
    let named = all.filter_map(|(uri, name)| Some((Host::of(&uri)?, name.clone())));
    named.collect()
}

async fn ask(servers: Arc<[SocketAddr]>, host: Host, before: Option<Servers>) -> (Host, Result<DnsAnswer, String>) {
    // Rebuilt for each lookup, to pick up changes to the system's DNS configuration.
    let resolver = task::spawn_blocking(move || resolver::resolver(&servers)).await;
    let resolver = resolver.unwrap_or_else(|why| Err(why.to_string()));
    let found = match resolver {
        Ok(resolver) => {
            let asking = resolver::resolve_servers(&resolver, &host, before.as_ref());
            let late = |_| Err("DNS query timed out".to_owned());
            timeout(PATIENCE, asking).await.unwrap_or_else(late)
        }
        Err(why) => Err(why),
    };
    (host, found)
}

/// Rejects an answer that has no address in the IP family of a service address.
fn callable(found: DnsAnswer, reached: IpFamilies) -> Result<DnsAnswer, String> {
    let addresses = found.servers.ordered_addresses(0);
    if addresses.iter().any(|address| reached.contains(address.ip())) {
        return Ok(found);
    }
    let family = if reached.four { "IPv6" } else { "IPv4" };
    Err(format!("the host has only {family} addresses, but no service address is in that family"))
}

/// Applies the result of a lookup. On failure, the last known addresses are kept.
fn note(shared: &Shared, look_ups: &mut BTreeMap<Host, LookUps>, host: &Host, found: Result<DnsAnswer, String>) {
    let Some(own) = look_ups.get_mut(host) else {
        // The host was removed from the site.
        return;
    };
    let pause = match found.and_then(|found| callable(found, shared.families())) {
        Ok(found) => {
            shared.names.found(host, found.servers);
            own.failures = 0;
            shared.conditions.clear(code::NAME_UNKNOWN, &host.name);
            found.lasts.map_or(AGAIN, |age| age.clamp(AGE_MIN, AGE_MAX))
        }
        Err(why) => {
            own.failures = own.failures.saturating_add(1);
            let is_known = shared.names.known.read().contains_key(host);
            tell(&shared.conditions, host, own, (is_known, &why));
            AGAIN
        }
    };
    own.due = Some(Instant::now() + pause);
}

/// Raises an alarm once a host has failed to resolve often enough.
fn tell(conditions: &NodeAlarms, host: &Host, own: &LookUps, (is_known, why): (bool, &str)) {
    let (name, trunk) = (&host.name, &own.trunk);
    let mut what = format!("cannot resolve host {name} of trunk {trunk}: {why}");
    let (severity, patience) = if is_known {
        what.push_str("; using its last known addresses");
        (Severity::Warning, FAILURES_TOLD_LATE)
    } else {
        (Severity::Critical, FAILURES_TOLD)
    };
    if own.failures >= patience {
        let next = "check the hostname in the site file and this node's DNS servers";
        conditions.raise(code::NAME_UNKNOWN, name, severity, what, next);
    }
}

#[cfg(test)]
mod tests;
