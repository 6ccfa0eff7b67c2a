//! Manages routed service addresses in the kernel. Each consists of the address on `lo` and a host route, which the
//! routing daemon announces.
//!
//! The route's metric decreases every time the address moves, so that routers prefer the newest holder;
//! `packaging/dist/bird/strowger.conf` sends it as the BGP MED. The route's preferred source is the address itself, so
//! the announcement ends when the address expires.
//!
//! A lower metric among the learned routes has the role of a successor's ARP announcement: this node gives the address
//! up. When that route disappears, the node restores the address with its old metric. That requires a BGP session,
//! because the table also empties when a session fails.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use futures_util::TryStreamExt;
use ipnet::IpNet;
use rtnetlink::Handle;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::route::{RouteAddress, RouteAttribute, RouteMessage, RouteNextHopAttribute, RouteType};
use rtnetlink::packet_route::rule::{RuleAction, RuleAttribute, RuleMessage};
use strowger_platform::operator_error::code;
use tokio::sync::Mutex;
use tracing::{debug, warn};

use super::interface::{AddAddressError, add_or_renew, find, host_prefix_len};
use super::netlink::Netlink;

/// The index of `lo` in every network namespace.
const LOOPBACK: u32 = 1;
/// The routing protocol ID that identifies our routes. It is unassigned in `rt_protos`.
const PROTOCOL: u8 = 74;
/// The main table: the only one from which Linux deletes an IPv4 route together with its source address.
const TABLE_IPV4: u32 = 254;
/// When its source address is removed, an IPv6 route stays behind. It therefore goes into a separate table, where a
/// leftover route does not affect forwarding.
const TABLE_IPV6: u32 = 7_401;
/// The table into which the routing daemon imports the routes announced by other nodes.
const TABLE_LEARNED: u32 = 7_400;
/// How long a yielded address must have no other route before it is restored. This is longer than a failover between
/// two other nodes, and than the initial update of a new BGP session.
const RESTORE_AFTER: Duration = Duration::from_secs(3);

/// The routed addresses that this process holds.
#[derive(Default)]
pub(crate) struct HostRoutes {
    netlink: Netlink,
    /// Locked across kernel requests, so that a renewal cannot undo a removal.
    held: Mutex<BTreeMap<IpAddr, HeldRoute>>,
}

#[derive(Default)]
struct HeldRoute {
    /// `None` until the address is announced.
    metric: Option<u32>,
    /// Removed from the kernel, because the routers prefer another holder.
    is_yielded: bool,
    /// Since when the routers of a yielded address have had no route to a successor.
    vacant_since: Option<Instant>,
}

impl HeldRoute {
    /// True once the routers have had no route to a newer holder of a yielded address for [`RESTORE_AFTER`] without
    /// interruption.
    fn poll_restore(&mut self, is_vacant: bool, now: Instant) -> bool {
        self.vacant_since = (self.is_yielded && is_vacant).then_some(self.vacant_since.unwrap_or(now));
        self.vacant_since.is_some_and(|since| now >= since + RESTORE_AFTER)
    }
}

/// The route metric and MED for an address's serial. Some routers read 0 and `u32::MAX` as a missing MED.
pub(super) fn metric(serial: u32) -> u32 {
    (u32::MAX - serial).clamp(1, u32::MAX - 1)
}

impl HostRoutes {
    /// Makes an address local, without announcing it yet.
    pub async fn add(&self, address: IpAddr) -> Result<(), AddAddressError> {
        let (netlink, mut held) = (&self.netlink.handle()?, self.held.lock().await);
        add_or_renew(netlink, address, LOOPBACK).await?;
        unblock_source(netlink, address).await;
        held.entry(address).or_default();
        Ok(())
    }

    /// Announces an added address. The next renewal retries a failure.
    pub async fn announce(&self, address: IpAddr, serial: u32) {
        let mut held = self.held.lock().await;
        if let Some(entry) = held.get_mut(&address) {
            entry.metric = Some(metric(serial).min(entry.metric.unwrap_or(u32::MAX)));
            if let Ok(netlink) = &self.netlink.handle() {
                install(netlink, address, entry).await;
            }
        }
    }

    pub async fn addresses(&self) -> Vec<IpAddr> {
        self.held.lock().await.keys().copied().collect()
    }

    /// Renews the lifetimes. With a lease, also restores expired and yielded addresses.
    pub async fn renew(&self, has_lease: bool) {
        for (address, entry) in self.held.lock().await.iter_mut() {
            let netlink = &match self.netlink.handle() {
                Ok(handle) => handle,
                Err(reason) => {
                    warn!(code = code::BIND, %address, %reason, "cannot renew service address");
                    continue;
                }
            };
            // Without a lease, an expired address may have a new holder, so only one that is still present is renewed.
            if has_lease || matches!(find(netlink, *address, LOOPBACK).await, Ok(Some(_))) {
                install(netlink, *address, entry).await;
            }
        }
    }

    /// Gives up (yields) each address for which the routers report a route to a newer holder. If that route disappears,
    /// the address is restored, so that emergency calls work. It keeps its old metric, so the newer holder still wins
    /// wherever it is reachable.
    pub async fn follow_routers(&self, bgp_peers: &[(IpNet, IpAddr)], has_session: impl Fn(IpAddr) -> bool) {
        let Ok(netlink) = &self.netlink.handle() else {
            return;
        };
        // Query the routes before taking the lock, so as not to block a failover.
        let Ok(routes) = learned_routes(netlink).await else {
            return;
        };
        for (address, entry) in self.held.lock().await.iter_mut() {
            let local_metric = entry.metric.unwrap_or(0);
            let is_superseded = routes.iter().any(|route| {
                supersedes(route, *address, local_metric) && is_from_own_router(route, *address, bgp_peers)
            });
            // Without a BGP session no routes are learned, so a missing route does not mean that the newer holder is
            // gone.
            let is_vacant = !is_superseded && has_session(*address);
            if entry.poll_restore(is_vacant, Instant::now()) {
                warn!(%address, "the route to the newer holder of this service address is gone; restoring the local route");
                install(netlink, *address, entry).await;
            } else if !entry.is_yielded && is_superseded {
                warn!(%address, "the routers prefer a newer holder of this service address; releasing it");
                entry.is_yielded = true;
                block_source(netlink, *address).await;
                withdraw(netlink, *address).await;
            }
        }
    }

    /// Removes the blackhole rule that a crashed process may have left while the address was still routed.
    pub async fn unblock(&self, address: IpAddr) {
        if address.is_ipv6()
            && let Ok(netlink) = &self.netlink.handle()
        {
            unblock_source(netlink, address).await;
        }
    }

    /// Withdraws and removes an address, including one that a previous process left.
    pub async fn remove(&self, address: IpAddr) {
        let mut held = self.held.lock().await;
        held.remove(&address);
        if let Ok(netlink) = &self.netlink.handle() {
            withdraw(netlink, address).await;
            unblock_source(netlink, address).await;
        }
    }

    pub async fn remove_all(&self) {
        for address in self.addresses().await {
            self.remove(address).await;
        }
    }
}

async fn install(netlink: &Handle, address: IpAddr, entry: &mut HeldRoute) {
    if std::mem::take(&mut entry.is_yielded) {
        unblock_source(netlink, address).await;
    }
    if let Err(reason) = add_or_renew(netlink, address, LOOPBACK).await {
        warn!(code = code::BIND, %address, %reason, "cannot renew service address");
    } else if let Some(metric) = entry.metric {
        let mut route = host_route(address);
        route.attributes.extend([RouteAttribute::PrefSource(address.into()), RouteAttribute::Priority(metric)]);
        if let Err(reason) = netlink.route().replace(route).execute().await {
            warn!(code = code::BIND, %address, %reason, "cannot add the service address's host route");
        }
    }
}

async fn withdraw(netlink: &Handle, address: IpAddr) {
    // Delete the routes first: the kernel sends no netlink event for routes that it removes along with the address.
    // There may be one route per epoch.
    loop {
        let request = netlink.route().del(host_route(address));
        if request.execute().await.is_err() {
            break;
        }
    }
    if let Ok(Some(message)) = find(netlink, address, LOOPBACK).await
        && let Err(error) = netlink.address().del(message).execute().await
    {
        debug!(%address, %error, "cannot remove service address; it expires shortly");
    }
}

fn family(address: IpAddr) -> AddressFamily {
    match address {
        IpAddr::V4(_) => AddressFamily::Inet,
        IpAddr::V6(_) => AddressFamily::Inet6,
    }
}

fn host_route(address: IpAddr) -> RouteMessage {
    let mut route = RouteMessage::default();
    route.header.address_family = family(address);
    route.header.destination_prefix_length = host_prefix_len(address);
    route.header.protocol = PROTOCOL.into();
    route.header.kind = RouteType::Unicast;
    route.attributes = vec![
        RouteAttribute::Table(if address.is_ipv4() { TABLE_IPV4 } else { TABLE_IPV6 }),
        RouteAttribute::Destination(address.into()),
        RouteAttribute::Oif(LOOPBACK),
    ];
    route
}

async fn learned_routes(netlink: &Handle) -> Result<Vec<RouteMessage>, rtnetlink::Error> {
    let mut learned = Vec::new();
    for family in [AddressFamily::Inet, AddressFamily::Inet6] {
        let mut routes = netlink.route().dump().match_family(family).execute();
        while let Some(route) = routes.try_next().await? {
            if route.attributes.contains(&RouteAttribute::Table(TABLE_LEARNED)) {
                learned.push(route);
            }
        }
    }
    Ok(learned)
}

fn supersedes(route: &RouteMessage, address: IpAddr, local_metric: u32) -> bool {
    let is_lower =
        |attribute: &RouteAttribute| matches!(attribute, RouteAttribute::Priority(metric) if *metric < local_metric);
    route.attributes.contains(&RouteAttribute::Destination(address.into())) && route.attributes.iter().any(is_lower)
}

/// True if the route was learned from one of the address's own BGP peers, judging by its gateways. A router on another
/// network may see a newer holder that those peers cannot reach. If the address has no `bgp_peers` entry or the route
/// has no gateway, the route always counts.
fn is_from_own_router(route: &RouteMessage, address: IpAddr, bgp_peers: &[(IpNet, IpAddr)]) -> bool {
    let mut gateways: Vec<&RouteAddress> = Vec::new();
    for attribute in &route.attributes {
        match attribute {
            RouteAttribute::Gateway(gateway) => gateways.push(gateway),
            RouteAttribute::MultiPath(hops) => {
                gateways.extend(hops.iter().flat_map(|hop| &hop.attributes).filter_map(|attribute| match attribute {
                    RouteNextHopAttribute::Gateway(gateway) => Some(gateway),
                    _ => None,
                }));
            }
            _ => {}
        }
    }
    let own_routers: Vec<RouteAddress> = bgp_peers
        .iter()
        .filter(|(network, _)| network.contains(&address))
        .map(|(_, router)| (*router).into())
        .collect();
    own_routers.is_empty() || gateways.is_empty() || gateways.into_iter().any(|gateway| own_routers.contains(gateway))
}

/// An IPv6 socket keeps sending from a removed address, so a policy rule has to drop its packets.
fn source_rule(address: IpAddr) -> Option<RuleMessage> {
    let mut rule = RuleMessage::default();
    rule.header.family = AddressFamily::Inet6;
    rule.header.src_len = host_prefix_len(address);
    rule.header.action = RuleAction::BlackHole;
    rule.attributes = vec![RuleAttribute::Source(address)];
    address.is_ipv6().then_some(rule)
}

async fn block_source(netlink: &Handle, address: IpAddr) {
    if let Some(rule) = source_rule(address)
        && let Err(error) = netlink.rule().add(rule).execute().await
    {
        warn!(%address, %error, "cannot block packets from the released address");
    }
}

async fn unblock_source(netlink: &Handle, address: IpAddr) {
    if let Some(rule) = source_rule(address) {
        // Usually there is no such rule.
        let _ = netlink.rule().del(rule).execute().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn route_flap_restarts_the_restore_delay() {
        let mut entry = HeldRoute { is_yielded: true, ..HeldRoute::default() };
        let start = Instant::now();
        assert!(!entry.poll_restore(true, start));
        assert!(!entry.poll_restore(false, start + RESTORE_AFTER));
        assert!(!entry.poll_restore(true, start + RESTORE_AFTER * 2));
        assert!(entry.poll_restore(true, start + RESTORE_AFTER * 3));
    }
}
