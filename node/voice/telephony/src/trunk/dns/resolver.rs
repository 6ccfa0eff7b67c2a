//! Asks name servers which servers a host has, and at which addresses (RFC 3263 §4, RFC 2782).
//!
//! A host without a port may name its servers in SRV records; otherwise it is the server itself.
//! NAPTR records are not asked for: of the protocols that have SRV records, UDP comes first.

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
use strowger_model::trunk::weighted_order;
use strowger_sip::transport::Protocol;

use super::Host;

/// How long one name server may take to answer, before it or the next one is asked again.
const PATIENCE: Duration = Duration::from_secs(2);
/// Servers of a host that are looked up; further ones are not used.
const SERVERS_MAX: usize = 16;
/// Addresses of a server that are used.
const ADDRESSES_MAX: usize = 8;
const NO_ADDRESS: &str = "no A or AAAA record";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Servers {
    pub(super) protocol: Protocol,
    /// The first priority first.
    list: Vec<Server>,
    /// SRV records name them. Otherwise the host itself is the only one.
    is_named: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Server {
    name: String,
    priority: u16,
    weight: u16,
    addresses: Vec<SocketAddr>,
}

impl Servers {
    /// All addresses, in the order in which they are tried: by priority, and servers of the same
    /// priority in an order drawn by weight. The same `draw` gives the same order on every node.
    pub(super) fn ordered_addresses(&self, draw: u64) -> Vec<SocketAddr> {
        let groups = self.list.chunk_by(|a, b| a.priority == b.priority);
        let servers = groups.flat_map(|group| {
            // A server of weight 0 beside others has a very small chance to be first (RFC 2782).
            let choices =
                group.iter().map(|server| WeightedEntry { what: server, weight: 1 + 1_000 * u32::from(server.weight) });
            let choices: Vec<WeightedEntry<&Server>> = choices.collect();
            let drawn = weighted_order(&choices, draw).into_iter().copied();
            drawn.collect::<Vec<&Server>>()
        });
        let addresses = servers.flat_map(|server| &server.addresses);
        addresses.copied().collect()
    }
}

pub(super) struct DnsAnswer {
    pub(super) servers: Servers,
    /// How long that holds: the shortest lifetime of the records. `None` if it has to be asked again
    /// soon, because a part of it could not be learnt.
    pub(super) lasts: Option<Duration>,
}

/// A resolver that asks these name servers, or those of this machine if none are given. The hosts
/// file of this machine comes first in any case. Reads files.
pub(super) fn resolver(servers: &[SocketAddr]) -> Result<TokioResolver, String> {
    let own = servers.is_empty().then(TokioResolver::builder_tokio);
    // A machine without name servers may still have a hosts file.
    let mut builder = own.and_then(Result::ok).unwrap_or_else(|| {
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
    options.timeout = options.timeout.min(PATIENCE);
    // Ports that the system gives out are none of SIP or audio.
    options.os_port_selection = true;
    builder.build().map_err(|why| why.to_string())
}

/// Looks up the servers of a host. `before` is the last answer: what cannot be learnt now stays as
/// it was.
pub(super) async fn resolve_servers(
    resolver: &TokioResolver,
    host: &Host,
    before: Option<&Servers>,
) -> Result<DnsAnswer, String> {
    // Encrypted calls are made only where the site says so.
    let usual = [Protocol::Udp, Protocol::Tcp];
    let protocols = match &host.protocol {
        Some(wanted) => std::slice::from_ref(wanted),
        None => usual.as_slice(),
    };
    let protocols = protocols.iter().copied();
    let mut is_sure = true;
    let mut takes_none = false;
    for protocol in protocols.filter(|_| host.port.is_none()) {
        match services(resolver, host, protocol).await {
            Ok((services, _)) if services.is_empty() => {}
            // A single root name says that there is no such service (RFC 2782).
            Ok((services, _)) if services.iter().all(|one| one.target.is_root()) => {
                takes_none = true;
            }
            Ok((services, lasts)) => {
                let found = servers(resolver, services, (protocol, lasts), before).await?;
                let lasts = found.lasts.filter(|_| is_sure);
                return Ok(DnsAnswer { lasts, ..found });
            }
            Err(why) if before.is_some_and(|before| before.is_named) => return Err(words(&why)),
            // Some name servers refuse records that they do not know.
            Err(_) => is_sure = false,
        }
    }
    if takes_none {
        return Err("its SRV records mark the service as unavailable".to_owned());
    }
    // Where no record and no URI names another (RFC 3261 §19.1.2).
    let is_secure = host.protocol.is_some_and(Protocol::is_secure);
    let usual_port = if is_secure { 5_061 } else { 5_060 };
    let port = host.port.unwrap_or(usual_port);
    let (addresses, lasts) = addresses(resolver, &host.name, port).await?;
    let server = Server { name: host.name.clone(), priority: 0, weight: 0, addresses };
    let servers = Servers { protocol: host.protocol.unwrap_or(Protocol::Udp), list: vec![server], is_named: false };
    let lasts = Some(lasts).filter(|_| is_sure);
    Ok(DnsAnswer { servers, lasts })
}

/// The SRV records of a host for SIP over this protocol, and how long they last.
async fn services(resolver: &TokioResolver, host: &Host, protocol: Protocol) -> Result<(Vec<SRV>, Duration), NetError> {
    let service = match protocol {
        Protocol::Udp => "_sip._udp",
        Protocol::Tls => "_sips._tcp",
        Protocol::Tcp | Protocol::Ws | Protocol::Wss => "_sip._tcp",
    };
    let name = format!("{service}.{}", complete(&host.name));
    match resolver.srv_lookup(name).await {
        Ok(found) => {
            let records = found.answers().iter();
            let services = records.filter_map(|record| match &record.data {
                RData::SRV(service) => Some(service.clone()),
                _ => None,
            });
            Ok((services.collect(), lifetime(&found)))
        }
        Err(why) if why.is_no_records_found() => Ok((Vec::new(), Duration::MAX)),
        Err(why) => Err(why),
    }
}

/// The addresses of the servers that SRV records name.
async fn servers(
    resolver: &TokioResolver,
    mut services: Vec<SRV>,
    (protocol, mut lasts): (Protocol, Duration),
    before: Option<&Servers>,
) -> Result<DnsAnswer, String> {
    services.retain(|one| !one.target.is_root());
    // An order of its own, so that each node and each look-up has the same list.
    let name = |one: &SRV| one.target.to_lowercase().to_string();
    services.sort_by_cached_key(|one| (one.priority, name(one), one.port));
    services.truncate(SERVERS_MAX);
    let asked = services.iter().map(|one| async move {
        let name = name(one);
        let found = addresses(resolver, &name, one.port).await;
        (name, found)
    });
    let asked = join_all(asked).await;
    let mut list = Vec::new();
    let mut trouble = None;
    for (service, (name, found)) in services.iter().zip(asked) {
        let addresses = match found {
            Ok((addresses, age)) => {
                lasts = lasts.min(age);
                addresses
            }
            Err(why) => {
                trouble = Some(why);
                let known = before.iter().flat_map(|before| &before.list);
                let mut known = known.filter(|known| known.name == name);
                let known = known.next().into_iter().flat_map(|known| &known.addresses);
                let known = known.map(|known| SocketAddr::new(known.ip(), service.port));
                known.collect()
            }
        };
        list.push(Server { name, priority: service.priority, weight: service.weight, addresses });
    }
    list.retain(|server| !server.addresses.is_empty());
    if list.is_empty() {
        let why = trouble.unwrap_or_default();
        return Err(format!("cannot resolve the SRV targets: {why}"));
    }
    let servers = Servers { protocol, list, is_named: true };
    let lasts = Some(lasts).filter(|_| trouble.is_none());
    Ok(DnsAnswer { servers, lasts })
}

/// The addresses of a name, and how long they last.
async fn addresses(resolver: &TokioResolver, name: &str, port: u16) -> Result<(Vec<SocketAddr>, Duration), String> {
    let name = complete(name);
    let (four, six) = join(resolver.ipv4_lookup(name.as_str()), resolver.ipv6_lookup(name.as_str())).await;
    let none = match &four {
        // Without an answer about IPv4 nothing is known: almost every carrier has such addresses.
        Err(why) if !why.is_no_records_found() => return Err(words(why)),
        Err(why) => words(why),
        Ok(_) => NO_ADDRESS.to_owned(),
    };
    let found: Vec<Lookup> = four.into_iter().chain(six).collect();
    let records = found.iter().flat_map(Lookup::answers);
    let mut addresses: Vec<IpAddr> = records.filter_map(|one| one.data.ip_addr()).collect();
    if addresses.is_empty() {
        return Err(none);
    }
    addresses.sort_unstable();
    addresses.dedup();
    addresses.truncate(ADDRESSES_MAX);
    let addresses = addresses.into_iter().map(|ip| SocketAddr::new(ip, port));
    let lasts = found.iter().map(lifetime).min().unwrap_or_default();
    Ok((addresses.collect(), lasts))
}

/// The shortest lifetime of the records of an answer.
fn lifetime(found: &Lookup) -> Duration {
    let records = found.answers().iter();
    let shortest = records.map(|record| record.ttl).min().unwrap_or(0);
    Duration::from_secs(u64::from(shortest))
}

/// A name with a dot at its end is looked up as it is. Without any dot, it is one of this machine's
/// own domain.
fn complete(name: &str) -> String {
    let is_complete = name.ends_with('.') || !name.contains('.');
    let end = if is_complete { "" } else { "." };
    format!("{name}{end}")
}

fn words(why: &NetError) -> String {
    match why {
        _ if why.is_nx_domain() => "no such domain (NXDOMAIN)".to_owned(),
        _ if why.is_no_records_found() => NO_ADDRESS.to_owned(),
        NetError::Timeout | NetError::NoConnections | NetError::Io(_) => "no DNS server is reachable".to_owned(),
        NetError::Dns(DnsError::ResponseCode(code)) => format!("the DNS server returned: {code}"),
        _ => format!("DNS error: {why}"),
    }
}
