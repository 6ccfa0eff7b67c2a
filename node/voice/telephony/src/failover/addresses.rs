//! Binds exactly the service addresses that this node holds.
//!
//! Level-triggered: after every change, the bound addresses are reconciled with those that the state assigns to this
//! node. An address still bound by another process is retried, since its previous holder is about to close it or is
//! dead. An address that this host lacks is added to the interface on its network (`takeover = "address"`, see
//! `interface`), or to `lo` if it is routed (`host_routes`).
//!
//! If this node cannot serve an address, it reports the address as barred, with the reason, and another node takes it.
//! It lifts the bar once the cause is gone.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use socket2::{Domain, Protocol, Socket, Type};
use strowger_actors::wake::WakeHub;
use strowger_cluster::FenceReason;
use strowger_model::cluster::address::AddressRow;
use strowger_model::cluster::host::AddressBarReason;
use strowger_model::command::Command;
use strowger_model::ids::{LegId, NodeId};
use strowger_platform::operator_error::code;
use strowger_platform::systemd::{self, WatchdogCheck};
use strowger_sip::endpoint::Endpoint;
use strowger_sip::sdp;
use strowger_sip::transport::{BindError, VacatedListeners};
use strowger_supervisor::task;
use tracing::{debug, info, warn};

use super::address_hook::AddressAssignment;
use super::checkpoint::Checkpoint;
use super::interface::{self, AddAddressError, RENEWAL_INTERVAL};
use super::{host_routes, stale_connections};
use crate::network::nat;
use crate::{Shared, SipPorts, legs};

/// Pause between two attempts to bind an address that is in use.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// How often the addresses are checked without a wake-up.
const POLL_INTERVAL: Duration = RENEWAL_INTERVAL;
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a transient error may last before the address is given up.
const GRACE_PERIOD: Duration = Duration::from_secs(2);
/// How often barred addresses are rechecked.
const RECHECK_INTERVAL: Duration = Duration::from_secs(3);
/// Once another node has held an address for this long, an earlier conflict with a foreign host is assumed to be
/// resolved.
const SETTLE_TIME: Duration = Duration::from_secs(10);
/// How long the listeners stay open after an address is released, so that phones that reconnect immediately are not
/// refused. Later attempts reach the next holder.
const RECONNECT_WINDOW: Duration = Duration::from_millis(200);

pub(crate) async fn watch_conflicts(shared: Arc<Shared>) {
    shared.interfaces.watch_conflicts(|| shared.cluster.can_act()).await;
}

/// Continuously reconciles the bound addresses with those that this node holds.
pub async fn run(shared: Arc<Shared>, wakes: WakeHub) {
    let (mut changed, mut site) = (wakes.cluster(), wakes.site());
    let interfaces = shared.interfaces.clone();
    let (mut renewed_at, mut probed_at) = (Instant::now(), Instant::now());
    let mut progress = ReconcileState::default();
    loop {
        let guard = shared.cluster.read_guard();
        let is_watched = !guard.is_cancelled();
        nat::apply_config(&shared);
        let done = reconcile(&shared, &mut progress).await;
        if renewed_at.elapsed() >= RENEWAL_INTERVAL {
            renewed_at = Instant::now();
            interfaces.renew(shared.cluster.can_act()).await;
            give_up_unreachable(&shared, &mut progress).await;
            unbind_vanished(&shared).await;
            update_port_alarms(&shared, &mut progress.port_conflicts);
            update_conflict_alarms(&shared, &mut progress.address_conflicts);
        }
        if probed_at.elapsed() >= interface::PROBE_INTERVAL && shared.cluster.can_act() {
            probed_at = Instant::now();
            interfaces.probe_all();
        }
        systemd::report_alive(WatchdogCheck::Addresses);
        let pause = if done { POLL_INTERVAL } else { RETRY_INTERVAL };
        tokio::select! {
            // Fencing needs its own wake-up, because a fenced node applies no more log entries.
            () = guard.cancelled(), if is_watched => {}
            _ = changed.changed() => {}
            _ = site.changed() => {}
            () = tokio::time::sleep(pause) => {}
        }
    }
}

/// State carried between reconciliation passes.
#[derive(Default)]
struct ReconcileState {
    /// Addresses that an earlier process left on the interfaces have been removed.
    swept: bool,
    /// Addresses not yet bound whose RTP ports are already reserved.
    ports_reserved: BTreeSet<IpAddr>,
    /// The addresses that are bound, as last published.
    published: BTreeMap<IpAddr, AddressAssignment>,
    /// When each address started failing, or when the failure was last reported.
    failing_since: BTreeMap<IpAddr, Instant>,
    /// Since when another process has occupied a TLS or WebSocket port.
    port_conflicts: BTreeMap<SocketAddr, Instant>,
    /// Addresses with an active conflict alarm.
    address_conflicts: BTreeSet<IpAddr>,
}

/// Runs one reconciliation pass. True if nothing is left to do.
async fn reconcile(shared: &Arc<Shared>, progress: &mut ReconcileState) -> bool {
    let Some(endpoint) = shared.endpoint() else {
        return false;
    };
    if shared.stopped.load(std::sync::atomic::Ordering::SeqCst) {
        return true;
    }
    // The process is about to exit. Until then, the RTP of its calls needs the addresses.
    if matches!(shared.cluster.fence_reason(), Some(FenceReason::Disk(_))) {
        return true;
    }
    let (rows, all): (BTreeMap<IpAddr, AddressRow>, BTreeSet<IpAddr>) = {
        let state = shared.state.read();
        // A fenced node no longer learns when other nodes take over its addresses.
        let up = shared.cluster.fence_reason().is_none()
            && state
                .nodes
                .get(&shared.node)
                .is_some_and(|node| node.up && node.incarnation == shared.cluster.incarnation());
        let rows = state.addresses.values().filter(|row| up && row.holder == Some(shared.node));
        let held = rows.map(|row| (row.address, row.clone())).collect();
        (held, state.addresses.keys().copied().collect())
    };
    let held: BTreeSet<IpAddr> = rows.keys().copied().collect();
    shared.engine.set_address_epochs(rows.values().map(|row| (row.address, row.epoch)));
    if !progress.swept && !all.is_empty() {
        progress.swept = true;
        shared.interfaces.remove_stale(&all, &held).await;
        remove_stale_routes(shared, &held).await;
    }
    release_routes(shared, endpoint, &rows).await;
    let bound = release_addresses_not_held(shared, endpoint, &held).await;
    progress.ports_reserved.retain(|address| held.contains(address));
    progress.failing_since.retain(|address, _| held.contains(address));
    let mut done = true;
    for address in shared.interfaces.yielded_addresses() {
        // The address was yielded during a partition, but this node turns out to still hold it.
        if shared.cluster.can_act()
            && held.contains(&address)
            && let Err(reason) = shared.interfaces.add_address(address).await
        {
            done = false;
            // A yielded address is still bound, so the loop below would not report this failure.
            handle_acquire_error(shared, progress, address, AcquireError::from_add_error(&reason)).await;
        }
    }
    for (address, row) in rows.iter().filter(|(address, _)| !bound.contains(address)) {
        if progress.ports_reserved.insert(*address) {
            // In parallel: binding must not wait for this.
            let (shared, address) = (Arc::clone(shared), *address);
            task::spawn_blocking(move || reserve_rtp_ports(&shared, address));
        }
        match acquire(shared, row).await {
            Ok(()) => {
                info!(%address, "service address acquired");
                progress.ports_reserved.remove(address);
                progress.failing_since.remove(address);
                publish(shared, progress, row);
            }
            Err(reason) => {
                done = false;
                handle_acquire_error(shared, progress, *address, reason).await;
            }
        }
    }
    republish(shared, progress, &rows, &endpoint.bound_addresses());
    done
}

/// Releases the addresses that this node does not hold, except fallback addresses in use. Returns those bound
/// beforehand.
async fn release_addresses_not_held(shared: &Shared, endpoint: &Endpoint, held: &BTreeSet<IpAddr>) -> BTreeSet<IpAddr> {
    shared.release_fallbacks(endpoint).await;
    let bound: BTreeSet<IpAddr> = endpoint.bound_addresses().into_iter().collect();
    for address in bound.difference(held) {
        if !shared.fallbacks.contains(*address) {
            release(shared, endpoint, *address).await;
        }
    }
    for address in shared.interfaces.added_addresses() {
        // The address was added to an interface but never bound.
        if !held.contains(&address) {
            shared.interfaces.remove_address(address).await;
        }
    }
    bound
}

/// Announces a bound address once its calls have resumed, and resets the connections to its previous holder.
fn publish(shared: &Arc<Shared>, progress: &mut ReconcileState, row: &AddressRow) {
    let (address, epoch, serial) = (row.address, row.epoch, row.serial);
    let med = host_routes::metric(serial);
    progress.published.insert(address, AddressAssignment { epoch, med });
    let shared = Arc::clone(shared);
    task::spawn(async move {
        // Until the address is announced, phones would reconnect to its previous host and be refused.
        legs::wait_resumed(Arc::clone(&shared), address, epoch).await;
        // Before the resets: the phones' replies to them must be routed to this host.
        shared.host_routes.announce(address, serial).await;
        stale_connections::reset_connections(shared, address).await;
    });
}

/// Republishes addresses that were lost and reacquired between two passes, and reconciles the address hook.
fn republish(
    shared: &Arc<Shared>,
    progress: &mut ReconcileState,
    held: &BTreeMap<IpAddr, AddressRow>,
    bound: &[IpAddr],
) {
    progress.published.retain(|address, _| bound.contains(address));
    for row in bound.iter().filter_map(|address| held.get(address)) {
        // Such an address was never unbound, but another node has announced it in the meantime.
        if progress.published.get(&row.address).is_none_or(|assignment| assignment.epoch != row.epoch) {
            publish(shared, progress, row);
        }
    }
    let mut floating = progress.published.clone();
    floating.retain(|address, _| !shared.state.read().is_fixed_address(*address));
    shared.address_hook.reconcile(&floating, &Arc::downgrade(shared));
}

/// Removes the routed addresses that a previous process left.
async fn remove_stale_routes(shared: &Shared, held: &BTreeSet<IpAddr>) {
    let routed: BTreeSet<IpAddr> = {
        let state = shared.state.read();
        let rows = state.addresses.values().filter(|row| row.routed);
        rows.map(|row| row.address).collect()
    };
    for address in routed.difference(held) {
        shared.host_routes.remove(*address).await;
    }
}

/// Releases the routed addresses that this node has lost, and bound ones that have become or ceased to be routed.
async fn release_routes(shared: &Shared, endpoint: &Endpoint, held: &BTreeMap<IpAddr, AddressRow>) {
    let added = shared.host_routes.addresses().await;
    let mut all = BTreeSet::from_iter(endpoint.bound_addresses());
    all.extend(added.iter().copied());
    for address in all {
        if added.contains(&address) != held.get(&address).is_some_and(|row| row.routed) {
            release(shared, endpoint, address).await;
        }
    }
}

/// Stops serving an address that this node no longer holds. Disconnected phones reconnect immediately, so the address
/// is removed from the host before the listeners close, which avoids refused connections. Nodes on one host share their
/// addresses, so there the next holder can bind it a moment later.
async fn release(shared: &Shared, endpoint: &Endpoint, address: IpAddr) {
    let vacated = endpoint.unbind(address).await;
    if shared.host_routes.addresses().await.contains(&address) {
        shared.host_routes.remove(address).await;
    }
    shared.interfaces.remove_address(address).await;
    if let Some(vacated) = vacated.filter(VacatedListeners::had_connections) {
        task::spawn(async move {
            tokio::time::sleep(RECONNECT_WINDOW).await;
            drop(vacated);
        });
    }
    info!(%address, "service address released");
}

struct AcquireError {
    bar: AddressBarReason,
    /// The OS error message.
    reason: String,
    is_transient: bool,
}

impl AcquireError {
    fn from_add_error(reason: &AddAddressError) -> Self {
        let bar = reason.to_bar();
        Self {
            is_transient: !matches!(bar, AddressBarReason::PermissionDenied | AddressBarReason::Conflict(_)),
            reason: reason.to_string(),
            bar,
        }
    }

    fn from_bind_error(reason: &BindError) -> Self {
        Self {
            bar: if reason.is_in_use() { AddressBarReason::PortInUse } else { AddressBarReason::Refused },
            reason: reason.to_string(),
            is_transient: true,
        }
    }
}

/// Binds an address that this node holds, first adding it to an interface if necessary.
async fn acquire(shared: &Arc<Shared>, row: &AddressRow) -> Result<(), AcquireError> {
    let address = row.address;
    let Some(endpoint) = shared.endpoint() else {
        return Ok(());
    };
    let is_floating = !shared.state.read().is_fixed_address(address);
    let bind = || endpoint.bind_ports(address, &shared.ports.for_address(address));
    if row.routed {
        let added = shared.host_routes.add(address).await;
        added.map_err(|reason| AcquireError::from_add_error(&reason))?;
        return bind().map(drop).map_err(|reason| AcquireError::from_bind_error(&reason));
    }
    shared.host_routes.unblock(address).await;
    match bind() {
        Ok(_) if is_floating => {
            let interfaces = Arc::clone(&shared.interfaces);
            task::spawn(async move { interfaces.adopt(address).await });
            Ok(())
        }
        Ok(_) => Ok(()),
        Err(reason) if reason.is_address_unavailable() && is_floating => {
            // If no node has held this address yet, a foreign host may be using it.
            // A failover skips the probe, because the previous holder may still answer for the address.
            let is_first_holder = usize::try_from(row.epoch).unwrap_or(usize::MAX) <= 1 + row.barred.len();
            let had_conflict = row.barred.values().any(|reason| matches!(reason, AddressBarReason::Conflict(_)));
            if is_first_holder || had_conflict {
                let probed = shared.interfaces.probe(address).await;
                probed.map_err(|reason| AcquireError::from_add_error(&reason))?;
            }
            let resumed = legs::wait_resumed(Arc::clone(shared), address, row.epoch);
            let result = shared.interfaces.add_address_deferred(address, resumed).await;
            result.map_err(|reason| AcquireError::from_add_error(&reason))?;
            bind().map(drop).map_err(|reason| AcquireError::from_bind_error(&reason))
        }
        Err(reason) if reason.is_address_unavailable() => {
            Err(AcquireError { bar: AddressBarReason::NotLocal, reason: reason.to_string(), is_transient: false })
        }
        Err(reason) => Err(AcquireError::from_bind_error(&reason)),
    }
}

/// Reports that this node cannot serve an address: immediately, or after the grace period if the error is transient.
async fn handle_acquire_error(shared: &Shared, progress: &mut ReconcileState, address: IpAddr, error: AcquireError) {
    let AcquireError { bar, reason, is_transient } = error;
    let now = Instant::now();
    let since = *progress.failing_since.entry(address).or_insert(now);
    if is_transient && since.elapsed() < GRACE_PERIOD {
        return;
    }
    progress.failing_since.insert(address, now);
    if bar != AddressBarReason::NotLocal {
        let next = bar.remedy();
        warn!(code = code::BIND, %address, reason, next, "cannot acquire service address");
    }
    // Demo nodes share all of 127.0.0.0/8. A port in use there belongs to another demo node that is about to exit, so
    // it is not reported.
    let is_shared = address.is_loopback() && !is_on_link(address);
    if !(is_shared && bar == AddressBarReason::PortInUse) {
        report_barred(shared, address, bar).await;
    }
}

/// True if the address is in the subnet of a local interface, even one that is down.
fn is_on_link(address: IpAddr) -> bool {
    !matches!(interface::reachability_error(address), Some(AddAddressError::NoNetwork(_)))
}

/// Reports to the cluster that this node cannot serve an address.
pub(super) async fn report_barred(shared: &Shared, address: IpAddr, reason: AddressBarReason) {
    let command =
        Command::AddressBarred { node: shared.node, incarnation: shared.cluster.incarnation(), address, reason };
    match shared.commands.propose(&command, PROPOSE_TIMEOUT).await {
        Ok(_) => info!(%address, "service address reported as unavailable on this node"),
        Err(reason) => debug!(%address, %reason, "cannot report service address as unavailable yet"),
    }
}

/// Gives up addresses whose interface has been down for a while, so that a node with a working link takes them. Without
/// a lease this node does nothing, since the others take over anyway.
async fn give_up_unreachable(shared: &Shared, progress: &mut ReconcileState) {
    for address in shared.interfaces.added_addresses() {
        let Some(reason) = interface::reachability_error(address) else {
            progress.failing_since.remove(&address);
            let is_marked_down = {
                let state = shared.state.read();
                let row = state.addresses.get(&address);
                row.is_some_and(|row| {
                    row.holder == Some(shared.node) && row.holder_error == Some(AddressBarReason::LinkDown)
                })
            };
            if is_marked_down {
                report_unbarred(shared, address).await;
            }
            continue;
        };
        let row = shared.state.read().addresses.get(&address).cloned();
        let is_reported = row.is_some_and(|row| is_last_resort(shared, &row));
        if shared.cluster.can_act() && !is_reported {
            let error =
                AcquireError { bar: AddressBarReason::LinkDown, reason: reason.to_string(), is_transient: true };
            self::handle_acquire_error(shared, progress, address, error).await;
        }
    }
}

/// True if this node's error is committed and no other node can take the address, so that there is nothing to report.
pub(super) fn is_last_resort(shared: &Shared, row: &AddressRow) -> bool {
    let state = shared.state.read();
    let mut others = state.nodes.values().filter(|node| node.id != shared.node);
    row.holder_error.is_some() && others.all(|node| !node.is_serving() || row.barred.contains_key(&node.id))
}

/// Unbinds addresses that have disappeared from their interface, so that the next pass reacquires them. This happens
/// when a previous process added them and this one could not renew them.
async fn unbind_vanished(shared: &Shared) {
    let Some(endpoint) = shared.endpoint() else {
        return;
    };
    for address in endpoint.bound_addresses() {
        if is_on_link(address) && !interface::is_local_address(address) && shared.cluster.can_act() {
            warn!(code = code::BIND, %address, "service address disappeared from its interface");
            endpoint.unbind(address).await;
        }
    }
}

/// Raises alarms for TLS or WebSocket ports that another process occupies. The address itself is still served, so it
/// stays on this node.
fn update_port_alarms(shared: &Shared, first_seen: &mut BTreeMap<SocketAddr, Instant>) {
    let in_use = shared.endpoint().map(Endpoint::conflicting_ports);
    let in_use = in_use.unwrap_or_default();
    let key = |port: &SocketAddr| format!("port {port}");
    first_seen.retain(|port, _| {
        let persists = in_use.contains(port);
        if !persists {
            shared.alarms.clear(code::BIND, &key(port));
        }
        persists
    });
    for port in in_use {
        let since = *first_seen.entry(port).or_insert_with(Instant::now);
        if since.elapsed() >= GRACE_PERIOD {
            let what = format!("{port} is already in use: phones and browsers cannot connect to it");
            let next = "stop the process using it, or set another port in node.toml";
            shared.alarms.warning(code::BIND, key(&port), what, next);
        }
    }
}

/// Raises alarms for other hosts that use this node's service addresses.
fn update_conflict_alarms(shared: &Shared, alarmed: &mut BTreeSet<IpAddr>) {
    let conflicts = shared.interfaces.conflicts();
    let alarms = &shared.alarms;
    alarmed.retain(|address| {
        let persists = conflicts.contains_key(address);
        if !persists {
            alarms.clear(code::ADDRESS_CONFLICT, &address.to_string());
        }
        persists
    });
    for (address, mac) in conflicts {
        alarmed.insert(address);
        let mac = mac.map(|byte| format!("{byte:02x}")).join(":");
        let what = format!(
            "IP address conflict: {mac} also uses service address {address}, so phones reach this \
             node only intermittently"
        );
        let next = "change that host's IP address; find it in the network switch's MAC table";
        alarms.critical(code::ADDRESS_CONFLICT, address.to_string(), what, next);
    }
}

/// Periodically lifts the bars on addresses that this node can serve again.
pub(crate) async fn recheck_barred(shared: Arc<Shared>) {
    // For addresses with a conflict: the current holder and epoch, and since when.
    let mut holders: BTreeMap<IpAddr, (Option<NodeId>, u32, Instant)> = BTreeMap::new();
    // Addresses of other nodes that failed the previous readiness check.
    let mut failed_once = BTreeSet::new();
    let mut interval = tokio::time::interval(RECHECK_INTERVAL);
    interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        interval.tick().await;
        let barred: Vec<(AddressRow, AddressBarReason)> = {
            let state = shared.state.read();
            let rows = state.addresses.values();
            let barred = rows.filter_map(|row| Some((row, row.barred.get(&shared.node)?)));
            barred.map(|(row, reason)| (row.clone(), reason.clone())).collect()
        };
        holders.retain(|address, _| barred.iter().any(|(row, _)| row.address == *address));
        for (row, reason) in barred {
            let address = row.address;
            let now = Instant::now();
            let held_since = holders.entry(address).or_insert((row.holder, row.epoch, now));
            if (held_since.0, held_since.1) != (row.holder, row.epoch) {
                *held_since = (row.holder, row.epoch, now);
            }
            let is_settled = held_since.2.elapsed() >= SETTLE_TIME;
            if !is_bar_resolved(&shared, &row, &reason, is_settled).await {
                continue;
            }
            report_unbarred(&shared, address).await;
        }
        check_failover_readiness(&shared, &mut failed_once).await;
    }
}

/// Reports other nodes' service addresses that this node could not take over, so that they fail over to nodes that can,
/// and operators find out before a node fails.
async fn check_failover_readiness(shared: &Shared, failed_once: &mut BTreeSet<IpAddr>) {
    let remote: BTreeMap<IpAddr, bool> = {
        let state = shared.state.read();
        if state.nodes.get(&shared.node).is_some_and(|node| node.witness) {
            return;
        }
        let rows = state.addresses.values().filter(|row| {
            row.holder.is_some_and(|holder| holder != shared.node)
                && !row.barred.contains_key(&shared.node)
                && !state.is_fixed_address(row.address)
        });
        rows.map(|row| (row.address, row.routed)).collect()
    };
    failed_once.retain(|address| remote.contains_key(address));
    for (address, is_routed) in remote {
        // Nodes on one host share its addresses, so a local address can always be taken over.
        if address.is_loopback() || interface::is_local_address(address) {
            continue;
        }
        let bar = match interface::reachability_error(address).filter(|_| !is_routed) {
            Some(reason) => Some(reason.to_bar()),
            None if !strowger_platform::networks::can_move_addresses() => Some(AddressBarReason::PermissionDenied),
            None if !port_is_free(address, shared.ports) => Some(AddressBarReason::PortInUse),
            None => None,
        };
        let Some(bar) = bar else {
            failed_once.remove(&address);
            continue;
        };
        // Missing capabilities are permanent. Any other cause may be transient, so it must be seen twice.
        if bar == AddressBarReason::PermissionDenied || !failed_once.insert(address) {
            report_barred(shared, address, bar).await;
        }
    }
}

/// Reports to the cluster that this node can serve an address again.
pub(super) async fn report_unbarred(shared: &Shared, address: IpAddr) {
    let command = Command::AddressUnbarred { node: shared.node, incarnation: shared.cluster.incarnation(), address };
    match shared.commands.propose(&command, PROPOSE_TIMEOUT).await {
        Ok(_) => info!(%address, "service address available on this node again"),
        Err(reason) => debug!(%address, %reason, "cannot report service address as available yet"),
    }
}

/// Whether the cause of a bar is gone. `is_settled` means that the address has had the same holder for a while.
async fn is_bar_resolved(shared: &Shared, row: &AddressRow, reason: &AddressBarReason, is_settled: bool) -> bool {
    let address = row.address;
    let is_reachable = || row.routed || interface::reachability_error(address).is_none();
    match reason {
        // Capabilities cannot be gained without a restart.
        AddressBarReason::PermissionDenied => false,
        // `routed::monitor` lifts these bars.
        AddressBarReason::NoBgpSession | AddressBarReason::HookFailed => false,
        AddressBarReason::NotLocal => interface::is_local_address(address),
        AddressBarReason::NoNetwork | AddressBarReason::LinkDown => is_reachable(),
        AddressBarReason::Refused => is_settled && is_reachable(),
        AddressBarReason::PortInUse => port_is_free(address, shared.ports),
        AddressBarReason::Conflict(_) if row.holder.is_some() => is_settled,
        AddressBarReason::Conflict(_) => shared.interfaces.probe(address).await.is_ok(),
    }
}

/// Whether the SIP ports are free on an address, which need not be local.
fn port_is_free(address: IpAddr, ports: SipPorts) -> bool {
    let try_port = |kind: Type, protocol: Protocol, port: u16| -> std::io::Result<()> {
        let at = SocketAddr::new(address, port);
        let socket = Socket::new(Domain::for_address(at), kind, Some(protocol))?;
        match address {
            IpAddr::V4(_) => socket.set_freebind_v4(true)?,
            IpAddr::V6(_) => socket.set_freebind_v6(true)?,
        }
        socket.set_reuse_address(kind == Type::STREAM)?;
        socket.bind(&at.into())
    };
    try_port(Type::STREAM, Protocol::TCP, ports.tcp).is_ok() && try_port(Type::DGRAM, Protocol::UDP, ports.udp).is_ok()
}

/// The first of these prospective service addresses that a foreign host answers for. If the network cannot be probed,
/// there is no conflict.
pub async fn find_conflict(shared: &Shared, addresses: &[IpAddr]) -> Option<(IpAddr, [u8; 6])> {
    for address in addresses {
        if let Err(AddAddressError::Conflict(address, mac)) = shared.interfaces.probe(*address).await {
            return Some((address, mac));
        }
    }
    None
}

/// Reserves the RTP ports of calls that failed over with an address. Their legs are resumed one at a time, and a new
/// call must not take one of their ports in the meantime.
fn reserve_rtp_ports(shared: &Shared, address: IpAddr) {
    let checkpoints: Vec<(LegId, Vec<u8>)> = {
        let state = shared.state.read();
        let calls = state.calls.values();
        let calls = calls.filter(|call| state.moves_with(address, call.address));
        let calls = calls.filter(|call| !shared.legs.is_prewarm_current(call));
        let legs = calls.flat_map(|call| &call.legs);
        let legs = legs.filter(|leg| leg.is_live());
        legs.filter_map(|leg| Some((leg.id, leg.checkpoint.clone()?))).collect()
    };
    let port = |(leg, checkpoint): &(LegId, Vec<u8>)| {
        if shared.legs.call_of(*leg).is_some() {
            // The leg already has its ports.
            return None;
        }
        let checkpoint = Checkpoint::decode(checkpoint, &shared.vault)?;
        let ours = sdp::parse(checkpoint.local_sdp()?).ok()?;
        let port = ours.stream()?.port;
        let is_local = shared.audio_address(&ours).is_none_or(|at| at == address);
        is_local.then_some(port)
    };
    let ports: Vec<u16> = checkpoints.iter().filter_map(port).collect();
    if ports.is_empty() {
        return;
    }
    debug!(%address, ports = ports.len(), "RTP ports reserved for failover");
    if let Err(reason) = shared.engine.reserve_ports(address, ports) {
        debug!(%address, %reason, "cannot reserve RTP ports for failover");
    }
}
