//! Resolves a SIP host to its servers and their addresses (RFC 3263 §4, RFC 2782).
//!
//! A host without a port may have SRV records; otherwise it is the server itself. NAPTR is not queried: among the
//! transports that have SRV records, UDP is preferred.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures_util::future::{join, join_all};
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{NameServerConfig, ResolverConfig};
use hickory_resolver::lookup::Lookup;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::net::{DnsError, NetError};
use hickory_resolver::proto::rr::RData;
use hickory_resolver::proto::rr::rdata::SRV;
use strowger_model::site::WeightedEntry;
use strowger_model::trunk::{splitmix64, weighted_order};
use strowger_sip::transport::Protocol;

use super::Host;

/// Timeout for one DNS server, before a retry or the next server.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum SRV targets resolved per host.
const SERVERS_MAX: usize = 16;
/// Maximum addresses used per server.
const ADDRESSES_MAX: usize = 8;
const NO_ADDRESS: &str = "no A or AAAA record";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Servers {
    pub(super) protocol: Protocol,
    /// Sorted by priority.
    list: Vec<Server>,
    /// The servers come from SRV records. Otherwise the host itself is the only one.
    is_srv: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Server {
    name: String,
    priority: u16,
    weight: u16,
    addresses: Vec<SocketAddr>,
}

impl Servers {
    /// All addresses, in the order in which to try them: by priority, then in weighted random order, with each server's
    /// addresses rotated within their IP family. The same `seed` gives the same order on every node.
    pub(super) fn ordered_addresses(&self, seed: u64) -> Vec<SocketAddr> {
        let groups = self.list.chunk_by(|a, b| a.priority == b.priority);
        let servers = groups.flat_map(|group| {
            // A server with weight 0 keeps a very small chance of being first (RFC 2782).
            let choices = group
                .iter()
                .map(|server| WeightedEntry { value: server, weight: 1 + 1_000 * u32::from(server.weight) });
            let choices: Vec<WeightedEntry<&Server>> = choices.collect();
            let ordered = weighted_order(&choices, seed).into_iter().copied();
            ordered.collect::<Vec<&Server>>()
        });
        let families = servers.flat_map(|server| server.addresses.chunk_by(|a, b| a.is_ipv4() == b.is_ipv4()));
        let rotated = families.flat_map(|addresses| {
            let first = usize::try_from(splitmix64(!seed) >> 48).unwrap_or(0) % addresses.len();
            addresses.iter().cycle().skip(first).take(addresses.len())
        });
        rotated.copied().collect()
    }
}

pub(super) struct DnsAnswer {
    pub(super) servers: Servers,
    /// The shortest TTL of the records. `None` if the answer is partial and should be retried soon.
    pub(super) ttl: Option<Duration>,
}

/// A resolver for these DNS servers, or else the system's. The hosts file always takes precedence. Blocks on file
/// reads.
pub(super) fn resolver(servers: &[SocketAddr]) -> Result<TokioResolver, String> {
    let system = servers.is_empty().then(TokioResolver::builder_tokio);
    // A host without DNS servers may still have a hosts file.
    let mut builder = system.and_then(Result::ok).unwrap_or_else(|| {
        let servers = servers.iter().map(|server| {
            let mut config = NameServerConfig::udp_and_tcp(server.ip());
            for connection in &mut config.connections {
                connection.port = server.port();
            }
            config
        });
        let config = ResolverConfig::from_name_servers(servers.collect());
        TokioResolver::builder_with_config(config, TokioRuntimeProvider::default())
    });
    let options = builder.options_mut();
    options.timeout = options.timeout.min(QUERY_TIMEOUT);
    // Ephemeral ports chosen by the OS do not collide with SIP or RTP ports.
    options.os_port_selection = true;
    builder.build().map_err(|reason| reason.to_string())
}

/// Resolves the servers of a host. Parts that fail to resolve keep their values from `previous`.
pub(super) async fn resolve_servers(
    resolver: &TokioResolver,
    host: &Host,
    previous: Option<&Servers>,
) -> Result<DnsAnswer, String> {
    // TLS is used only if the site configures it.
    let default_protocols = [Protocol::Udp, Protocol::Tcp];
    let protocols = match &host.protocol {
        Some(explicit) => std::slice::from_ref(explicit),
        None => default_protocols.as_slice(),
    };
    let protocols = protocols.iter().copied();
    let mut is_complete = true;
    let mut is_unavailable = false;
    for protocol in protocols.filter(|_| host.port.is_none()) {
        match lookup_srv(resolver, host, protocol).await {
            Ok((services, _)) if services.is_empty() => {}
            // A sole target of "." means that the service is unavailable (RFC 2782).
            Ok((services, _)) if services.iter().all(|srv| srv.target.is_root()) => {
                is_unavailable = true;
            }
            Ok((services, ttl)) => {
                let found = resolve_targets(resolver, services, (protocol, ttl), previous).await?;
                let ttl = found.ttl.filter(|_| is_complete);
                return Ok(DnsAnswer { ttl, ..found });
            }
            Err(reason) if previous.is_some_and(|previous| previous.is_srv) => return Err(describe_error(&reason)),
            // Some DNS servers reject record types that they do not know.
            Err(_) => is_complete = false,
        }
    }
    if is_unavailable {
        return Err("its SRV records mark the service as unavailable".to_owned());
    }
    // The default ports (RFC 3261 §19.1.2).
    let is_secure = host.protocol.is_some_and(Protocol::is_secure);
    let default_port = if is_secure { 5_061 } else { 5_060 };
    let port = host.port.unwrap_or(default_port);
    let (addresses, ttl) = lookup_addresses(resolver, &host.name, port).await?;
    let server = Server { name: host.name.clone(), priority: 0, weight: 0, addresses };
    let servers = Servers { protocol: host.protocol.unwrap_or(Protocol::Udp), list: vec![server], is_srv: false };
    let ttl = is_complete.then_some(ttl);
    Ok(DnsAnswer { servers, ttl })
}

/// A host's SIP SRV records for this transport, and their TTL.
async fn lookup_srv(
    resolver: &TokioResolver,
    host: &Host,
    protocol: Protocol,
) -> Result<(Vec<SRV>, Duration), NetError> {
    let service = match protocol {
        Protocol::Udp => "_sip._udp",
        Protocol::Tls => "_sips._tcp",
        Protocol::Tcp | Protocol::Ws | Protocol::Wss => "_sip._tcp",
    };
    let name = format!("{service}.{}", qualify(&host.name));
    match resolver.srv_lookup(name).await {
        Ok(found) => {
            let records = found.answers().iter();
            let services = records.filter_map(|record| match &record.data {
                RData::SRV(service) => Some(service.clone()),
                _ => None,
            });
            Ok((services.collect(), min_ttl(&found)))
        }
        Err(reason) if reason.is_no_records_found() => Ok((Vec::new(), Duration::MAX)),
        Err(reason) => Err(reason),
    }
}

/// Resolves the targets of SRV records.
async fn resolve_targets(
    resolver: &TokioResolver,
    mut services: Vec<SRV>,
    (protocol, mut ttl): (Protocol, Duration),
    previous: Option<&Servers>,
) -> Result<DnsAnswer, String> {
    services.retain(|srv| !srv.target.is_root());
    // Sort, so that every node and every lookup gets the same list.
    let name = |srv: &SRV| srv.target.to_lowercase().to_string();
    services.sort_by_cached_key(|srv| (srv.priority, name(srv), srv.port));
    services.truncate(SERVERS_MAX);
    let lookups = services.iter().map(|srv| async move {
        let name = name(srv);
        let found = lookup_addresses(resolver, &name, srv.port).await;
        (name, found)
    });
    let lookups = join_all(lookups).await;
    let mut list = Vec::new();
    let mut last_error = None;
    for (service, (name, found)) in services.iter().zip(lookups) {
        let addresses = match found {
            Ok((addresses, record_ttl)) => {
                ttl = ttl.min(record_ttl);
                addresses
            }
            Err(reason) => {
                last_error = Some(reason);
                let stale = previous.iter().flat_map(|previous| &previous.list);
                let mut stale = stale.filter(|stale| stale.name == name);
                let stale = stale.next().into_iter().flat_map(|server| &server.addresses);
                let stale = stale.map(|addr| SocketAddr::new(addr.ip(), service.port));
                stale.collect()
            }
        };
        list.push(Server { name, priority: service.priority, weight: service.weight, addresses });
    }
    list.retain(|server| !server.addresses.is_empty());
    if list.is_empty() {
        let reason = last_error.unwrap_or_default();
        return Err(format!("cannot resolve the SRV targets: {reason}"));
    }
    let servers = Servers { protocol, list, is_srv: true };
    let ttl = last_error.is_none().then_some(ttl);
    Ok(DnsAnswer { servers, ttl })
}

/// The A and AAAA addresses of a name, and their TTL.
async fn lookup_addresses(
    resolver: &TokioResolver,
    name: &str,
    port: u16,
) -> Result<(Vec<SocketAddr>, Duration), String> {
    let name = qualify(name);
    let (ipv4, ipv6) = join(resolver.ipv4_lookup(name.as_str()), resolver.ipv6_lookup(name.as_str())).await;
    let empty_error = match &ipv4 {
        // A failed A query fails the lookup, since almost every carrier has IPv4 addresses.
        Err(reason) if !reason.is_no_records_found() => return Err(describe_error(reason)),
        Err(reason) => describe_error(reason),
        Ok(_) => NO_ADDRESS.to_owned(),
    };
    let found: Vec<Lookup> = ipv4.into_iter().chain(ipv6).collect();
    let records = found.iter().flat_map(Lookup::answers);
    let mut addresses: Vec<IpAddr> = records.filter_map(|record| record.data.ip_addr()).collect();
    if addresses.is_empty() {
        return Err(empty_error);
    }
    addresses.sort_unstable();
    addresses.dedup();
    addresses.truncate(ADDRESSES_MAX);
    let addresses = addresses.into_iter().map(|ip| SocketAddr::new(ip, port));
    let ttl = found.iter().map(min_ttl).min().unwrap_or_default();
    Ok((addresses.collect(), ttl))
}

/// The shortest TTL in an answer.
fn min_ttl(found: &Lookup) -> Duration {
    let records = found.answers().iter();
    let shortest = records.map(|record| record.ttl).min().unwrap_or(0);
    Duration::from_secs(u64::from(shortest))
}

/// Appends the root dot. A single-label name is left to the system's search domains.
fn qualify(name: &str) -> String {
    let is_unchanged = name.ends_with('.') || !name.contains('.');
    let suffix = if is_unchanged { "" } else { "." };
    format!("{name}{suffix}")
}

fn describe_error(reason: &NetError) -> String {
    match reason {
        _ if reason.is_nx_domain() => "no such domain (NXDOMAIN)".to_owned(),
        _ if reason.is_no_records_found() => NO_ADDRESS.to_owned(),
        NetError::Timeout | NetError::NoConnections | NetError::Io(_) => "no DNS server is reachable".to_owned(),
        NetError::Dns(DnsError::ResponseCode(code)) => format!("the DNS server returned: {code}"),
        _ => format!("DNS error: {reason}"),
    }
}
