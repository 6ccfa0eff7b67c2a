//! Renews routed service addresses, and hands over those that the network does not deliver to this node because it has
//! no BGP session or its address hook fails.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use strowger_actors::wake::WakeHub;
use strowger_cluster::ticker;
use strowger_model::cluster::address::AddressRow;
use strowger_model::cluster::host::AddressBarReason;
use strowger_platform::config::routing::RoutingConfig;
use strowger_platform::operator_error::code;
use strowger_supervisor::task;

use super::address_hook::HookOwner;
use super::bgp_sessions::{BGP_PORT, BgpSessions};
use super::interface::RENEWAL_INTERVAL;
use super::{addresses, stale_connections};
use crate::Shared;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The holder of an address reports a failure this much later than the standby nodes. If all of them lose the same
/// router, the standbys are then already barred, and the address does not move needlessly.
const HOLDER_DELAY: Duration = Duration::from_millis(250);
/// The minimum interval between two reports of the same failure.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);

impl HookOwner for Weak<Shared> {
    fn holds(&self, address: IpAddr, epoch: u32) -> bool {
        self.upgrade().is_some_and(|shared| shared.cluster.can_act() && shared.held_epoch(address) == Some(epoch))
    }

    fn on_acquired(&self, address: IpAddr) {
        // The phones' replies to the resets reach this host only after the hook has moved the address.
        if let Some(shared) = self.upgrade() {
            task::spawn(stale_connections::reset_connections(shared, address));
        }
    }
}

/// Renews the routed addresses. While there is no lease, it also checks the learned routes for a newer holder. Never
/// waits for a commit.
pub(crate) async fn maintain(shared: Arc<Shared>) {
    let mut renewed_at = Instant::now();
    let mut sessions = None;
    loop {
        let has_lease = shared.cluster.can_act();
        let is_idle = shared.host_routes.addresses().await.is_empty();
        if has_lease || is_idle {
            sessions = None;
        } else {
            follow_routers(&shared, sessions.get_or_insert_with(|| BgpSessions::new(BGP_PORT))).await;
        }
        if renewed_at.elapsed() >= RENEWAL_INTERVAL {
            renewed_at = Instant::now();
            shared.host_routes.renew(has_lease).await;
        }
        tokio::time::sleep_until(ticker::aligned_deadline(if is_idle { RENEWAL_INTERVAL } else { POLL_INTERVAL }))
            .await;
    }
}

async fn follow_routers(shared: &Shared, sessions: &mut BgpSessions) {
    let (config, peers) = (&shared.routing, sessions.peers(Instant::now()).ok());
    // Sessions that cannot be checked count as established, as in `check_sessions`.
    let has_session = |address: IpAddr| peers.as_ref().is_none_or(|peers| !lacks_session(config, address, peers));
    shared.host_routes.follow_routers(&config.bgp_peers, has_session).await;
}

/// Raises the BGP alarms, and reports the addresses whose traffic cannot reach this node.
pub(crate) async fn monitor(shared: Arc<Shared>, wakes: WakeHub) {
    let (mut site, mut cluster) = (wakes.site(), wakes.cluster());
    let mut sessions = BgpSessions::new(BGP_PORT);
    let mut report_at: BTreeMap<IpAddr, Instant> = BTreeMap::new();
    loop {
        let rows = monitored_addresses(&shared);
        let unannounced = check_sessions(&shared, &mut sessions, &rows);
        let (now, mut reports) = (Instant::now(), Vec::new());
        let previous = std::mem::take(&mut report_at);
        for row in &rows {
            let mut causes =
                rows.iter().filter(|other| other.address == row.address || should_move_pair(&shared, row, other));
            let failure = causes.find_map(|other| failure_reason(&shared, other, &unannounced));
            if !needs_report(&shared, row, failure.is_some()) {
                continue;
            }
            let is_handover = failure.is_some() && row.holder == Some(shared.node);
            let first = if is_handover { now + HOLDER_DELAY } else { now };
            let mut due = previous.get(&row.address).copied().unwrap_or(first);
            if due <= now && shared.cluster.can_act() {
                due = now + REPORT_INTERVAL;
                reports.push(report(&shared, row.address, failure));
            }
            report_at.insert(row.address, due);
        }
        join_all(reports).await;
        if rows.is_empty() {
            tokio::select! {
                _ = site.changed() => {}
                _ = cluster.changed() => {}
            }
            sessions = BgpSessions::new(BGP_PORT);
        }
        tokio::time::sleep_until(ticker::aligned_deadline(POLL_INTERVAL)).await;
    }
}

fn monitored_addresses(shared: &Shared) -> Vec<AddressRow> {
    let state = shared.state.read();
    let is_active = state.has_level(3)
        && !shared.stopped.load(Ordering::SeqCst)
        && state.nodes.get(&shared.node).is_some_and(|node| node.is_serving());
    let rows = state
        .addresses
        .values()
        .filter(|row| is_active && (row.routed || shared.routing.hook.is_some() || is_reported(shared, row)));
    rows.cloned().collect()
}

fn failure_reason(shared: &Shared, row: &AddressRow, unannounced: &[IpAddr]) -> Option<AddressBarReason> {
    if unannounced.contains(&row.address) {
        return Some(AddressBarReason::NoBgpSession);
    }
    // Retrying is harmless for an address without a holder.
    let has_failed = row.holder.is_some() && shared.address_hook.has_failed(row.address);
    has_failed.then_some(AddressBarReason::HookFailed)
}

/// True if a failure of `ipv6` should also be reported for its paired IPv4 address. The IPv6 address follows the IPv4
/// one, so that is the only way to move the pair to a node that can serve both. It no longer applies once this node is
/// barred from `ipv6`, so that the node remains a standby for IPv4.
fn should_move_pair(shared: &Shared, ipv4: &AddressRow, ipv6: &AddressRow) -> bool {
    if ipv6.follows != Some(ipv4.address) || ipv6.membership.is_some() || ipv6.barred.contains_key(&shared.node) {
        return false;
    }
    if ipv4.holder != Some(shared.node) {
        return ipv4.barred.contains_key(&shared.node);
    }
    let state = shared.state.read();
    let has_emergency = state.nodes.get(&shared.node).is_some_and(|node| !node.host.pinned.is_empty());
    let mut others =
        state.nodes.values().filter(|node| node.id != shared.node && node.is_serving() && !node.is_leaving());
    !has_emergency && others.any(|node| !ipv4.barred.contains_key(&node.id) && !ipv6.barred.contains_key(&node.id))
}

/// True if the row records that this node lacks a BGP session or a working hook.
fn is_reported(shared: &Shared, row: &AddressRow) -> bool {
    let holder_error = row.holder_error.as_ref().filter(|_| row.holder == Some(shared.node));
    matches!(
        holder_error.or(row.barred.get(&shared.node)),
        Some(AddressBarReason::NoBgpSession | AddressBarReason::HookFailed)
    )
}

fn needs_report(shared: &Shared, row: &AddressRow, has_failure: bool) -> bool {
    if !has_failure {
        is_reported(shared, row)
    } else if row.holder == Some(shared.node) {
        !addresses::is_last_resort(shared, row)
    } else {
        !row.barred.contains_key(&shared.node)
    }
}

async fn report(shared: &Shared, address: IpAddr, failure: Option<AddressBarReason>) {
    match failure {
        Some(reason) => addresses::report_barred(shared, address, reason).await,
        None => addresses::report_unbarred(shared, address).await,
    }
}

/// The routed addresses that no session announces. Raises and clears their alarm.
fn check_sessions(shared: &Shared, sessions: &mut BgpSessions, rows: &[AddressRow]) -> Vec<IpAddr> {
    let (alarms, config) = (&shared.alarms, &shared.routing);
    let routed = rows.iter().filter(|row| row.routed).map(|row| row.address);
    let mut missing: Vec<IpAddr> = routed.filter(|address| lacks_session(config, *address, &[])).collect();
    warn_unassigned(shared, &missing);
    let peers = if missing.is_empty() { Ok(Vec::new()) } else { sessions.peers(Instant::now()) };
    match peers {
        Ok(peers) => {
            alarms.clear(code::BGP_UNKNOWN, "BGP");
            missing.retain(|address| lacks_session(config, *address, &peers));
        }
        Err(error) => {
            let what = format!("cannot check the BGP sessions: {error}");
            alarms.warning(code::BGP_UNKNOWN, "BGP", what, "load the kernel module tcp_diag");
            missing.clear();
        }
    }
    if missing.is_empty() {
        alarms.clear(code::BGP_DOWN, "BGP");
    } else {
        let list = Vec::from_iter(missing.iter().map(IpAddr::to_string)).join(", ");
        let what = format!("no BGP session to announce {list}");
        alarms.warning(code::BGP_DOWN, "BGP", what, AddressBarReason::NoBgpSession.remedy());
    }
    missing
}

/// Warns about an address without a `bgp_peers` entry: with several networks, one router's session would mask the loss
/// of another's.
fn warn_unassigned(shared: &Shared, announced: &[IpAddr]) {
    let peers = &shared.routing.bgp_peers;
    let unassigned = announced.iter().find(|address| !peers.iter().any(|(network, _)| network.contains(*address)));
    match unassigned.filter(|_| shared.state.read().has_several_networks()) {
        Some(address) => {
            let what = format!("cannot tell which BGP session announces {address}");
            let next = "name each network's router in bgp_peers in the node file";
            shared.alarms.warning(code::BGP_UNKNOWN, "bgp_peers", what, next);
        }
        None => shared.alarms.clear(code::BGP_UNKNOWN, "bgp_peers"),
    }
}

/// True if none of the established `peers` can announce the address. An address listed in `bgp_peers` needs a session
/// with one of its routers. For any other address, any session or an address hook is enough.
fn lacks_session(config: &RoutingConfig, address: IpAddr, peers: &[IpAddr]) -> bool {
    let mut required = config.bgp_peers.iter().filter(|(network, _)| network.contains(&address)).peekable();
    if required.peek().is_none() {
        return config.hook.is_none() && peers.is_empty();
    }
    !required.any(|(_, peer)| peers.contains(peer))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_needs_a_session_with_its_own_router() {
        let [office, carrier] = [1, 9].map(|n| IpAddr::from([10, n, 0, 1]));
        let config =
            RoutingConfig { bgp_peers: vec![("203.0.113.0/24".parse().expect("a network"), carrier)], hook: None };
        let (listed, other) = (IpAddr::from([203, 0, 113, 1]), IpAddr::from([198, 51, 100, 1]));
        assert!(lacks_session(&config, listed, &[office]));
        assert!(!lacks_session(&config, listed, &[office, carrier]));
        assert!(!lacks_session(&config, other, &[office]));
        assert!(lacks_session(&config, other, &[]));
    }
}
