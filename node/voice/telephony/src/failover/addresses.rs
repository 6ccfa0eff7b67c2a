//! Binds the service addresses that this node holds, and no others.
//!
//! Level-triggered: after every change, and until nothing is left to do, the bound addresses
//! are made equal to those that the state gives this node. An address that another process
//! still has is tried again: its old holder is about to close it, or is dead. An address that
//! this machine does not have is put on the interface of its network (`takeover = "address"`,
//! see `interface`), or on `lo` if it is routed (`host_routes`).
//!
//! If this node cannot have an address, it gives the address up and tells the others why, and
//! another node gets it. When the reason is gone, it tells them that as well.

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
use strowger_platform::fault::code;
use strowger_platform::systemd::{self, WatchdogCheck};
use strowger_sip::endpoint::Endpoint;
use strowger_sip::sdp;
use strowger_sip::transport::{BindError, VacatedListeners};
use strowger_supervisor::task;
use tracing::{debug, info, warn};

use super::address_hook::Tenure;
use super::checkpoint::Checkpoint;
use super::interface::{self, AddAddressError, RENEWAL};
use super::{host_routes, stale_connections};
use crate::network::nat;
use crate::{Shared, SipPorts, legs};

/// Pause between two attempts to bind an address that is in use.
const RETRY: Duration = Duration::from_millis(50);
/// How often the addresses are checked without a wake-up.
const LOOK: Duration = RENEWAL;
const PROPOSE: Duration = Duration::from_secs(1);
/// Some troubles with an address usually pass by themselves. After this time the address is
/// given up.
const PATIENCE: Duration = Duration::from_secs(2);
/// How often this node checks whether it can have an address again.
const RECONSIDER: Duration = Duration::from_secs(3);
/// If another node has held an address for this long, no foreign machine has it.
const SETTLED: Duration = Duration::from_secs(10);
/// Phones whose connection ends with an address connect again within this time, or so late that the next holder
/// serves it.
const CONNECT_AGAIN: Duration = Duration::from_millis(200);

pub(crate) async fn watch_conflicts(shared: Arc<Shared>) {
    shared.interfaces.watch_conflicts(|| shared.cluster.can_act()).await;
}

/// Keeps the bound addresses equal to those this node holds, for ever.
pub async fn run(shared: Arc<Shared>, wakes: WakeHub) {
    let (mut changed, mut site) = (wakes.cluster(), wakes.site());
    let interfaces = shared.interfaces.clone();
    let (mut renewed, mut asked) = (Instant::now(), Instant::now());
    let mut notes = Notes::default();
    loop {
        let guard = shared.cluster.read_guard();
        let is_watched = !guard.is_cancelled();
        nat::apply_config(&shared);
        let done = settle(&shared, &mut notes).await;
        if renewed.elapsed() >= RENEWAL {
            renewed = Instant::now();
            interfaces.renew(shared.cluster.can_act()).await;
            leave_unreachable(&shared, &mut notes).await;
            leave_vanished(&shared).await;
            tell_taken(&shared, &mut notes.taken);
            tell_rivals(&shared, &mut notes.rivals);
        }
        if asked.elapsed() >= interface::QUESTIONS && shared.cluster.can_act() {
            asked = Instant::now();
            interfaces.probe_all();
        }
        systemd::report_alive(WatchdogCheck::Addresses);
        let pause = if done { LOOK } else { RETRY };
        tokio::select! {
            // A fenced node applies no entry that would wake it.
            () = guard.cancelled(), if is_watched => {}
            _ = changed.changed() => {}
            _ = site.changed() => {}
            () = tokio::time::sleep(pause) => {}
        }
    }
}

/// Remembered from one check to the next.
#[derive(Default)]
struct Notes {
    /// Addresses that an earlier process left on the interfaces have been removed.
    swept: bool,
    /// Addresses still to be bound whose RTP ports are reserved already.
    kept: BTreeSet<IpAddr>,
    /// The addresses that are bound, as last published.
    published: BTreeMap<IpAddr, Tenure>,
    /// Since when there is trouble with an address, or when it was last reported.
    trouble: BTreeMap<IpAddr, Instant>,
    /// Since when another program has a port at which only some phones connect.
    taken: BTreeMap<SocketAddr, Instant>,
    /// Addresses that other machines use too, and that are told.
    rivals: BTreeSet<IpAddr>,
}

/// True when nothing is left to do.
async fn settle(shared: &Arc<Shared>, notes: &mut Notes) -> bool {
    let Some(endpoint) = shared.endpoint() else {
        return false;
    };
    if shared.stopped.load(std::sync::atomic::Ordering::SeqCst) {
        return true;
    }
    // The process is about to end. Until then the audio of its calls needs the addresses.
    if matches!(shared.cluster.fence_reason(), Some(FenceReason::Disk(_))) {
        return true;
    }
    let (rows, all): (BTreeMap<IpAddr, AddressRow>, BTreeSet<IpAddr>) = {
        let state = shared.state.read();
        // A fenced-off node does not learn any more that others have its addresses.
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
    if !notes.swept && !all.is_empty() {
        notes.swept = true;
        shared.interfaces.remove_stale(&all, &held).await;
        remove_stale_routes(shared, &held).await;
    }
    release_routes(shared, endpoint, &rows).await;
    let bound = release_unheld(shared, endpoint, &held).await;
    notes.kept.retain(|address| held.contains(address));
    notes.trouble.retain(|address, _| held.contains(address));
    let mut done = true;
    for address in shared.interfaces.yielded_addresses() {
        // The address was given up while this node was cut off, and this node still holds it after
        // all.
        if shared.cluster.can_act()
            && held.contains(&address)
            && let Err(why) = shared.interfaces.add_address(address).await
        {
            done = false;
            trouble(shared, notes, address, Trouble::of_lift(&why)).await;
        }
    }
    for (address, row) in rows.iter().filter(|(address, _)| !bound.contains(address)) {
        if notes.kept.insert(*address) {
            // In parallel: binding must not wait for this.
            let (shared, address) = (Arc::clone(shared), *address);
            task::spawn_blocking(move || keep_ports(&shared, address));
        }
        match take(shared, row).await {
            Ok(()) => {
                info!(%address, "service address acquired");
                notes.kept.remove(address);
                notes.trouble.remove(address);
                publish(shared, notes, row);
            }
            Err(why) => {
                done = false;
                trouble(shared, notes, *address, why).await;
            }
        }
    }
    republish(shared, notes, &rows, &endpoint.bound_addresses());
    done
}

/// Releases what this node does not hold, except fallback addresses in use. Returns what was bound before.
async fn release_unheld(shared: &Shared, endpoint: &Endpoint, held: &BTreeSet<IpAddr>) -> BTreeSet<IpAddr> {
    shared.release_fallbacks(endpoint).await;
    let bound: BTreeSet<IpAddr> = endpoint.bound_addresses().into_iter().collect();
    for address in bound.difference(held) {
        if !shared.fallbacks.contains(*address) {
            release(shared, endpoint, *address).await;
        }
    }
    for address in shared.interfaces.added_addresses() {
        // The address was put on an interface and could not be bound since.
        if !held.contains(&address) {
            shared.interfaces.remove_address(address).await;
        }
    }
    bound
}

/// Announces a bound address once its calls have resumed, and resets the connections to its last holder.
fn publish(shared: &Arc<Shared>, notes: &mut Notes, row: &AddressRow) {
    let (address, epoch, serial) = (row.address, row.epoch, row.serial);
    let med = host_routes::metric(serial);
    notes.published.insert(address, Tenure { epoch, med });
    let shared = Arc::clone(shared);
    task::spawn(async move {
        // Before the address is announced, phones would connect to its last machine, and be refused.
        legs::wait_resumed(Arc::clone(&shared), address, epoch).await;
        shared.host_routes.announce(address, serial).await;
        stale_connections::reset_connections(shared, address).await;
    });
}

/// Publishes addresses that left and returned between two checks, and brings the hook up to date.
fn republish(shared: &Arc<Shared>, notes: &mut Notes, held: &BTreeMap<IpAddr, AddressRow>, bound: &[IpAddr]) {
    notes.published.retain(|address, _| bound.contains(address));
    for row in bound.iter().filter_map(|address| held.get(address)) {
        if notes.published.get(&row.address).is_none_or(|tenure| tenure.epoch != row.epoch) {
            publish(shared, notes, row);
        }
    }
    let mut floating = notes.published.clone();
    floating.retain(|address, _| !shared.state.read().may_be_barred(*address));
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

/// Stops serving an address that this node does not hold any more. Phones that lose their connection with it
/// connect again at once, and are not refused: the address leaves this machine first. Nodes on one machine share
/// their addresses, so there the next holder can serve it a moment later.
async fn release(shared: &Shared, endpoint: &Endpoint, address: IpAddr) {
    let vacated = endpoint.unbind(address).await;
    if shared.host_routes.addresses().await.contains(&address) {
        shared.host_routes.remove(address).await;
    }
    shared.interfaces.remove_address(address).await;
    if let Some(vacated) = vacated.filter(VacatedListeners::had_connections) {
        task::spawn(async move {
            tokio::time::sleep(CONNECT_AGAIN).await;
            drop(vacated);
        });
    }
    info!(%address, "service address released");
}

struct Trouble {
    bar: AddressBarReason,
    /// The system's own error text.
    why: String,
    /// The trouble may pass by itself.
    may_pass: bool,
}

impl Trouble {
    fn of_lift(why: &AddAddressError) -> Self {
        let bar = why.to_bar();
        Self {
            may_pass: !matches!(bar, AddressBarReason::NoRights | AddressBarReason::Answers(_)),
            why: why.to_string(),
            bar,
        }
    }

    fn of_bind(why: &BindError) -> Self {
        Self {
            bar: if why.is_in_use() { AddressBarReason::PortTaken } else { AddressBarReason::Refused },
            why: why.to_string(),
            may_pass: true,
        }
    }
}

/// Binds an address that this node holds, and first puts it on an interface where that is
/// needed.
async fn take(shared: &Arc<Shared>, row: &AddressRow) -> Result<(), Trouble> {
    let address = row.address;
    let Some(endpoint) = shared.endpoint() else {
        return Ok(());
    };
    let moves = !shared.state.read().may_be_barred(address);
    let bind = || endpoint.bind_ports(address, &shared.ports.for_address(address));
    if row.routed {
        let added = shared.host_routes.add(address).await;
        added.map_err(|why| Trouble::of_lift(&why))?;
        return bind().map(drop).map_err(|why| Trouble::of_bind(&why));
    }
    shared.host_routes.unblock(address).await;
    match bind() {
        Ok(_) if moves => {
            let interfaces = Arc::clone(&shared.interfaces);
            task::spawn(async move { interfaces.adopt(address).await });
            Ok(())
        }
        Ok(_) => Ok(()),
        Err(why) if why.is_address_unavailable() && moves => {
            // No node has had this address so far: a foreign machine may have it.
            let first = usize::try_from(row.epoch).unwrap_or(usize::MAX) <= 1 + row.barred.len();
            let answered = row.barred.values().any(|why| matches!(why, AddressBarReason::Answers(_)));
            if first || answered {
                let asked = shared.interfaces.probe(address).await;
                asked.map_err(|why| Trouble::of_lift(&why))?;
            }
            let connected = legs::wait_resumed(Arc::clone(shared), address, row.epoch);
            let lifted = shared.interfaces.add_address_deferred(address, connected).await;
            lifted.map_err(|why| Trouble::of_lift(&why))?;
            bind().map(drop).map_err(|why| Trouble::of_bind(&why))
        }
        Err(why) if why.is_address_unavailable() => {
            Err(Trouble { bar: AddressBarReason::NotHere, why: why.to_string(), may_pass: false })
        }
        Err(why) => Err(Trouble::of_bind(&why)),
    }
}

/// Reports that this node cannot have an address: at once, or when the trouble has lasted.
async fn trouble(shared: &Shared, notes: &mut Notes, address: IpAddr, trouble: Trouble) {
    let Trouble { bar, why, may_pass } = trouble;
    let now = Instant::now();
    let since = *notes.trouble.entry(address).or_insert(now);
    if may_pass && since.elapsed() < PATIENCE {
        return;
    }
    notes.trouble.insert(address, now);
    if bar != AddressBarReason::NotHere {
        let next = bar.remedy();
        warn!(code = code::BIND, %address, why, next, "cannot acquire service address");
    }
    // The nodes of a demonstration share all of 127.0.0.0/8. If the port is taken there, another
    // of these nodes has it and is about to end.
    let is_shared = address.is_loopback() && !is_on_link(address);
    if !(is_shared && bar == AddressBarReason::PortTaken) {
        give_up(shared, address, bar).await;
    }
}

/// True if the address is in the subnet of a local interface, even one that is down.
fn is_on_link(address: IpAddr) -> bool {
    !matches!(interface::reachability_error(address), Some(AddAddressError::NoNetwork(_)))
}

/// Tells the other nodes that this node cannot have an address.
pub(super) async fn give_up(shared: &Shared, address: IpAddr, why: AddressBarReason) {
    let command = Command::AddressBarred { node: shared.node, incarnation: shared.cluster.incarnation(), address, why };
    match shared.commands.propose(&command, PROPOSE).await {
        Ok(_) => info!(%address, "service address reported as unavailable on this node"),
        Err(why) => debug!(%address, %why, "cannot report service address as unavailable yet"),
    }
}

/// Gives up addresses whose interface has been down for a while, so that a node with a working
/// interface gets them. Without a lease this node does nothing: the others act for it anyway.
async fn leave_unreachable(shared: &Shared, notes: &mut Notes) {
    for address in shared.interfaces.added_addresses() {
        let Some(why) = interface::reachability_error(address) else {
            notes.trouble.remove(&address);
            let kept = {
                let state = shared.state.read();
                let row = state.addresses.get(&address);
                row.is_some_and(|row| {
                    row.holder == Some(shared.node) && row.trouble == Some(AddressBarReason::LinkDown)
                })
            };
            if kept {
                say_free(shared, address).await;
            }
            continue;
        };
        let row = shared.state.read().addresses.get(&address).cloned();
        let known = row.is_some_and(|row| is_last_resort(shared, &row));
        if shared.cluster.can_act() && !known {
            let trouble = Trouble { bar: AddressBarReason::LinkDown, why: why.to_string(), may_pass: true };
            self::trouble(shared, notes, address, trouble).await;
        }
    }
}

/// True if this node's fault is committed and no other node can take the address, so that there is nothing to report.
pub(super) fn is_last_resort(shared: &Shared, row: &AddressRow) -> bool {
    let state = shared.state.read();
    let mut others = state.nodes.values().filter(|node| node.id != shared.node);
    row.trouble.is_some() && others.all(|node| !node.is_serving() || row.barred.contains_key(&node.id))
}

/// Closes the sockets of addresses that have disappeared from their interface, so that the next
/// check takes them anew. This happens when an earlier process put them there and this one
/// could not renew them.
async fn leave_vanished(shared: &Shared) {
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

/// Tells operators about ports for TLS or WebSocket that another program has. The address itself is
/// served, so that it stays here.
fn tell_taken(shared: &Shared, known: &mut BTreeMap<SocketAddr, Instant>) {
    let taken = shared.endpoint().map(Endpoint::conflicting_ports);
    let taken = taken.unwrap_or_default();
    let key = |port: &SocketAddr| format!("port {port}");
    known.retain(|port, _| {
        let stays = taken.contains(port);
        if !stays {
            shared.conditions.clear(code::BIND, &key(port));
        }
        stays
    });
    for port in taken {
        let since = *known.entry(port).or_insert_with(Instant::now);
        if since.elapsed() >= PATIENCE {
            let what = format!("{port} is already in use: phones and browsers cannot connect to it");
            let next = "stop the process using it, or set another port in node.toml";
            shared.conditions.warning(code::BIND, key(&port), what, next);
        }
    }
}

/// Tells operators about other machines that use service addresses of this node.
fn tell_rivals(shared: &Shared, known: &mut BTreeSet<IpAddr>) {
    let rivals = shared.interfaces.conflicts();
    let conditions = &shared.conditions;
    known.retain(|address| {
        let stays = rivals.contains_key(address);
        if !stays {
            conditions.clear(code::ADDRESS_USED_TWICE, &address.to_string());
        }
        stays
    });
    for (address, mac) in rivals {
        known.insert(address);
        let mac = mac.map(|byte| format!("{byte:02x}")).join(":");
        let what = format!(
            "IP address conflict: {mac} also uses service address {address}, so phones reach this \
             node only intermittently"
        );
        let next = "change that host's IP address; find it in the network switch's MAC table";
        conditions.critical(code::ADDRESS_USED_TWICE, address.to_string(), what, next);
    }
}

/// Reports which addresses this node can have again, for ever.
pub(crate) async fn recheck_barred(shared: Arc<Shared>) {
    // For addresses at which a foreign machine answered: the present holder and epoch, and since
    // when.
    let mut holders: BTreeMap<IpAddr, (Option<NodeId>, u32, Instant)> = BTreeMap::new();
    // Addresses of other nodes that this node could not have at the last look.
    let mut doubts = BTreeSet::new();
    let mut every = tokio::time::interval(RECONSIDER);
    every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        every.tick().await;
        let barred: Vec<(AddressRow, AddressBarReason)> = {
            let state = shared.state.read();
            let rows = state.addresses.values();
            let barred = rows.filter_map(|row| Some((row, row.barred.get(&shared.node)?)));
            barred.map(|(row, why)| (row.clone(), why.clone())).collect()
        };
        holders.retain(|address, _| barred.iter().any(|(row, _)| row.address == *address));
        for (row, why) in barred {
            let address = row.address;
            let now = Instant::now();
            let seen = holders.entry(address).or_insert((row.holder, row.epoch, now));
            if (seen.0, seen.1) != (row.holder, row.epoch) {
                *seen = (row.holder, row.epoch, now);
            }
            let settled = seen.2.elapsed() >= SETTLED;
            if !can_have(&shared, &row, &why, settled).await {
                continue;
            }
            say_free(&shared, address).await;
        }
        foresee(&shared, &mut doubts).await;
    }
}

/// Reports the service addresses of other nodes that this node could not take over. So the others
/// give them to nodes that can have them, and operators learn it before a node fails.
async fn foresee(shared: &Shared, doubts: &mut BTreeSet<IpAddr>) {
    let others: BTreeMap<IpAddr, bool> = {
        let state = shared.state.read();
        if state.nodes.get(&shared.node).is_some_and(|own| own.witness) {
            return;
        }
        let rows = state.addresses.values().filter(|row| {
            row.holder.is_some_and(|holder| holder != shared.node)
                && !row.barred.contains_key(&shared.node)
                && !state.may_be_barred(row.address)
        });
        rows.map(|row| (row.address, row.routed)).collect()
    };
    doubts.retain(|address| others.contains_key(address));
    for (address, is_routed) in others {
        // Nodes on one machine share its addresses: one that is here can be had.
        if address.is_loopback() || interface::is_local_address(address) {
            continue;
        }
        let bar = match interface::reachability_error(address).filter(|_| !is_routed) {
            Some(why) => Some(why.to_bar()),
            None if !strowger_platform::networks::can_move_addresses() => Some(AddressBarReason::NoRights),
            None if !port_is_free(address, shared.ports) => Some(AddressBarReason::PortTaken),
            None => None,
        };
        let Some(bar) = bar else {
            doubts.remove(&address);
            continue;
        };
        // Rights stay as they are. Anything else may pass by itself, so look twice.
        if bar == AddressBarReason::NoRights || !doubts.insert(address) {
            give_up(shared, address, bar).await;
        }
    }
}

/// Tells the other nodes that this node can have an address again.
pub(super) async fn say_free(shared: &Shared, address: IpAddr) {
    let command = Command::AddressFree { node: shared.node, incarnation: shared.cluster.incarnation(), address };
    match shared.commands.propose(&command, PROPOSE).await {
        Ok(_) => info!(%address, "service address available on this node again"),
        Err(why) => debug!(%address, %why, "cannot report service address as available yet"),
    }
}

/// Whether the reason why this node could not have an address is gone. `settled` says that the
/// address has had the same holder for a while.
async fn can_have(shared: &Shared, row: &AddressRow, why: &AddressBarReason, settled: bool) -> bool {
    let address = row.address;
    let is_reachable = || row.routed || interface::reachability_error(address).is_none();
    match why {
        // A running process gains no capabilities.
        AddressBarReason::NoRights => false,
        // `routed::monitor` lifts these.
        AddressBarReason::NoBgpSession | AddressBarReason::HookFailed => false,
        AddressBarReason::NotHere => interface::is_local_address(address),
        AddressBarReason::NoNetwork | AddressBarReason::LinkDown => is_reachable(),
        AddressBarReason::Refused => settled && is_reachable(),
        AddressBarReason::PortTaken => port_is_free(address, shared.ports),
        AddressBarReason::Answers(_) if row.holder.is_some() => settled,
        AddressBarReason::Answers(_) => shared.interfaces.probe(address).await.is_ok(),
    }
}

/// Whether the SIP ports are free at an address, which this machine need not have.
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

/// The first of these addresses that a foreign machine answers for. They are not service
/// addresses yet. Where the network cannot be asked, no machine answers.
pub async fn find_conflict(shared: &Shared, addresses: &[IpAddr]) -> Option<(IpAddr, [u8; 6])> {
    for address in addresses {
        if let Err(AddAddressError::Answers(address, mac)) = shared.interfaces.probe(*address).await {
            return Some((address, mac));
        }
    }
    None
}

/// Reserves the RTP ports of calls that came here with an address. Their legs are resumed one
/// after the other, and a new caller must not get one of their ports meanwhile.
fn keep_ports(shared: &Shared, address: IpAddr) {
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
            // It has its ports by now.
            return None;
        }
        let checkpoint = Checkpoint::decode(checkpoint, &shared.vault)?;
        let ours = sdp::parse(checkpoint.local_sdp()?).ok()?;
        let port = ours.stream()?.port;
        let here = shared.audio_address(&ours).is_none_or(|at| at == address);
        here.then_some(port)
    };
    let ports: Vec<u16> = checkpoints.iter().filter_map(port).collect();
    if ports.is_empty() {
        return;
    }
    debug!(%address, ports = ports.len(), "RTP ports reserved for failover");
    if let Err(why) = shared.engine.reserve_ports(address, ports) {
        debug!(%address, %why, "cannot reserve RTP ports for failover");
    }
}
