//! Floating service addresses on the host's interfaces (`takeover = "address"`).
//!
//! A service address is not tied to a host. Its holder adds it to the interface on its network with a lifetime that it
//! keeps renewing, so the address expires if the daemon crashes. The holder announces it by gratuitous ARP (RFC 5227
//! §3) or unsolicited neighbour advertisements (RFC 4861 §7.2.6), which redirects phones and routers to this host.
//!
//! A holder that is partitioned from the majority does not learn that another node took over its address. If it sees
//! another host announce the address, it yields it (RFC 5227 §2.4), unless it has a valid lease, in which case it
//! defends the address with its own announcement. Without such an announcement it retains the address: there may be no
//! other node, and the audio of its calls continues.
//!
//! Before an address is first used, it is probed for conflicts (RFC 5227 §2.1.1). A failover skips that probe, since
//! the previous holder may still answer briefly. Instead, each holder probes periodically and reports any host that
//! keeps answering (`address_conflict`).
//!
//! The loopback interface has all of 127.0.0.0/8, so nothing is done there.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::net::IpAddr;
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::TryStreamExt;
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::net::if_::InterfaceFlags;
use nix::sys::socket::{LinkAddr, MsgFlags, SockaddrStorage, sendto};
use parking_lot::Mutex;
use rtnetlink::Handle;
use rtnetlink::packet_route::address::{AddressAttribute, AddressCacheInfo, AddressHeaderFlags, AddressMessage};
use socket2::{Domain, Protocol, Socket, Type};
use strowger_model::cluster::host::AddressBarReason;
use strowger_platform::fd_limit::move_to_low_fd;
use strowger_platform::networks::network_of;
use strowger_supervisor::task;
use tokio::sync::mpsc;
use tracing::{debug, info, warn};

use super::address_conflict::AddressConflicts;
use super::arp_ndp::{ARP, AddressClaim, FRAME_MAX, IPV6, Mac, announcements, ndp_filter, parse_claim, probe_frame};
use super::netlink::Netlink;

/// The kernel lifetime of an address, in seconds. It is renewed every [`RENEWAL_INTERVAL`]; the difference is headroom
/// for a busy host.
const LIFETIME_S: u32 = 5;
pub const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);
/// When a new address is announced. The later announcements correct neighbours that have since heard from the previous
/// holder, which may answer for the address until its lifetime expires.
const ANNOUNCE_SCHEDULE: [Duration; 5] = [
    Duration::ZERO,
    Duration::from_millis(100),
    Duration::from_secs(1),
    Duration::from_secs(3),
    Duration::from_secs(LIFETIME_S as u64 + 1),
];
/// How often held addresses are probed for conflicts.
pub const PROBE_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
pub enum AddAddressError {
    /// No local interface is on the address's network.
    #[error(
        "{0} is not in the subnet of any local interface; use service addresses in the nodes' \
         subnet, list their network in routed_networks, or set takeover = \"reinvite\""
    )]
    NoNetwork(IpAddr),
    /// The interface on its network is down or has no carrier.
    #[error("the interface for {0} is down or has no link")]
    LinkDown(IpAddr),
    /// Another host answers for the address.
    #[error("IP address conflict: {0} is in use by {1:02x?}")]
    Conflict(IpAddr, Mac),
    /// The daemon lacks the required capabilities.
    #[error(
        "{0} is not permitted; the daemon needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW \
         to move addresses"
    )]
    PermissionDenied(&'static str),
    /// The interfaces cannot be read or changed.
    #[error("{what}: {reason}")]
    Refused { what: &'static str, reason: String },
}

impl AddAddressError {
    pub(super) fn from_io(what: &'static str, error: &io::Error) -> Self {
        if error.kind() == io::ErrorKind::PermissionDenied {
            return Self::PermissionDenied(what);
        }
        let reason = error.to_string();
        Self::Refused { what, reason }
    }

    fn from_netlink(what: &'static str, error: &rtnetlink::Error) -> Self {
        match error {
            rtnetlink::Error::NetlinkError(message) => Self::from_io(what, &message.to_io()),
            error => Self::Refused { what, reason: error.to_string() },
        }
    }

    /// The reason as reported to the cluster.
    pub fn to_bar(&self) -> AddressBarReason {
        match self {
            Self::NoNetwork(_) => AddressBarReason::NoNetwork,
            Self::LinkDown(_) => AddressBarReason::LinkDown,
            Self::Conflict(_, mac) => AddressBarReason::Conflict(*mac),
            Self::PermissionDenied(_) => AddressBarReason::PermissionDenied,
            Self::Refused { .. } => AddressBarReason::Refused,
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct Nic {
    index: u32,
    mac: Mac,
    link: LinkAddr,
}

/// Addresses being probed, each with the MAC address that answered, if any.
type NeighbourProbes = Arc<Mutex<BTreeMap<IpAddr, Option<Mac>>>>;

/// The number of conflict probes, and the pause after each. RFC 5227 waits for seconds, but a running host answers
/// within milliseconds.
const PROBE_COUNT: u32 = 4;
const PROBE_PAUSE: Duration = Duration::from_millis(75);

/// Capacity of the queue of unprocessed claims. Overflow is dropped, since claims are repeated.
const CLAIMS_MAX: usize = 64;

/// The service addresses that this process added to interfaces.
pub struct Interfaces {
    added: Mutex<BTreeMap<IpAddr, Nic>>,
    /// Addresses given up because another host announced them.
    yielded: Mutex<BTreeSet<IpAddr>>,
    kernel: tokio::sync::OnceCell<Kernel>,
    claims_tx: mpsc::Sender<AddressClaim>,
    claims_rx: tokio::sync::Mutex<mpsc::Receiver<AddressClaim>>,
    probes: NeighbourProbes,
    conflicts: AddressConflicts,
}

struct Kernel {
    netlink: Netlink,
    /// A packet socket for sending raw Ethernet frames.
    socket: Arc<Socket>,
}

impl Kernel {
    fn send(&self, nic: &Nic, frame: &[u8]) -> nix::Result<usize> {
        sendto(self.socket.as_raw_fd(), frame, &nic.link, MsgFlags::MSG_DONTWAIT)
    }

    async fn add_or_renew(&self, address: IpAddr, index: u32) -> Result<(), AddAddressError> {
        add_or_renew(&self.netlink.handle()?, address, index).await
    }

    async fn find(&self, address: IpAddr, index: u32) -> Result<Option<AddressMessage>, AddAddressError> {
        let found = find(&self.netlink.handle()?, address, index).await;
        found.map_err(|error| AddAddressError::from_netlink("listing addresses", &error))
    }
}

impl Default for Interfaces {
    fn default() -> Self {
        let (claims_tx, claims_rx) = mpsc::channel(CLAIMS_MAX);
        Self {
            added: Mutex::default(),
            yielded: Mutex::default(),
            kernel: tokio::sync::OnceCell::new(),
            claims_tx,
            claims_rx: tokio::sync::Mutex::new(claims_rx),
            probes: NeighbourProbes::default(),
            conflicts: AddressConflicts::default(),
        }
    }
}

impl Interfaces {
    /// Adds `address` to the interface on its network and announces it.
    pub async fn add_address(self: &Arc<Self>, address: IpAddr) -> Result<(), AddAddressError> {
        self.add_address_deferred(address, std::future::ready(())).await
    }

    /// Like `add_address`, but announces the address only once `ready` completes.
    pub async fn add_address_deferred(
        self: &Arc<Self>,
        address: IpAddr,
        ready: impl Future<Output = ()> + Send + 'static,
    ) -> Result<(), AddAddressError> {
        let nic = nic_of(address)?;
        let kernel = self.kernel().await?;
        kernel.add_or_renew(address, nic.index).await?;
        self.yielded.lock().remove(&address);
        if self.added.lock().insert(address, nic).is_none() {
            self.conflicts.forget(address);
            info!(%address, interface = nic.index, "service address added to interface");
        }
        let interfaces = Arc::clone(self);
        task::spawn(async move {
            ready.await;
            interfaces.announce(address).await;
        });
        Ok(())
    }

    /// Probes whether another host has `address`.
    ///
    /// # Errors
    /// [`AddAddressError::Conflict`] if so, or another [`AddAddressError`] if the probe cannot be sent.
    pub async fn probe(&self, address: IpAddr) -> Result<(), AddAddressError> {
        let nic = nic_of(address)?;
        let kernel = self.kernel().await?;
        self.probes.lock().insert(address, None);
        let mut responder = None;
        for _ in 0..PROBE_COUNT {
            if let Err(error) = kernel.send(&nic, &probe_frame(address, nic.mac)) {
                debug!(%address, %error, "cannot send address probe");
            }
            tokio::time::sleep(PROBE_PAUSE).await;
            responder = self.probes.lock().get(&address).copied().flatten();
            if responder.is_some() {
                break;
            }
        }
        self.probes.lock().remove(&address);
        match responder.filter(|mac| *mac != nic.mac) {
            Some(mac) => Err(AddAddressError::Conflict(address, mac)),
            None => Ok(()),
        }
    }

    /// Sends a conflict probe for each added address. [`Interfaces::watch_conflicts`] handles the replies.
    pub fn probe_all(&self) {
        let Some(kernel) = self.kernel.get() else {
            return;
        };
        for (address, nic) in &*self.added.lock() {
            if let Err(error) = kernel.send(nic, &probe_frame(*address, nic.mac)) {
                debug!(%address, %error, "cannot send ARP/NDP request");
            }
        }
    }

    /// The MAC addresses of hosts that persistently use one of our addresses.
    pub fn conflicts(&self) -> BTreeMap<IpAddr, Mac> {
        let mut conflicts = self.conflicts.persistent(Instant::now());
        let added = self.added.lock();
        conflicts.retain(|address, _| added.contains_key(address));
        conflicts
    }

    /// Takes over renewing an address that a previous process of this node added, and that this process has bound.
    pub async fn adopt(self: &Arc<Self>, address: IpAddr) {
        let Ok(nic) = nic_of(address) else { return };
        let Ok(kernel) = self.kernel().await else {
            return;
        };
        if let Ok(Some(message)) = kernel.find(address, nic.index).await
            && has_lifetime(&message)
            && let Err(reason) = self.add_address(address).await
        {
            warn!(code = "SW0107", %address, %reason, "cannot renew service address");
        }
    }

    /// Removes `address` from its interface, if this process added it.
    pub async fn remove_address(&self, address: IpAddr) {
        self.yielded.lock().remove(&address);
        let Some(nic) = self.added.lock().remove(&address) else {
            return;
        };
        self.remove(address, nic).await;
    }

    pub async fn remove_all(&self) {
        let all = std::mem::take(&mut *self.added.lock());
        for (address, nic) in all {
            self.remove(address, nic).await;
        }
    }

    pub fn added_addresses(&self) -> Vec<IpAddr> {
        self.added.lock().keys().copied().collect()
    }

    pub fn yielded_addresses(&self) -> Vec<IpAddr> {
        self.yielded.lock().iter().copied().collect()
    }

    /// Renews the address lifetimes. An address that has expired, for example after a long process pause, is restored
    /// only if the node `has_lease`.
    pub async fn renew(&self, has_lease: bool) {
        let Some(kernel) = self.kernel.get() else {
            return;
        };
        let added: Vec<(IpAddr, Nic)> = {
            let added = self.added.lock();
            added.iter().map(|(address, nic)| (*address, *nic)).collect()
        };
        for (address, nic) in added {
            // An address that has expired may have a new holder by now.
            if !has_lease && !matches!(kernel.find(address, nic.index).await, Ok(Some(_))) {
                continue;
            }
            if let Err(reason) = kernel.add_or_renew(address, nic.index).await {
                warn!(code = "SW0107", %address, %reason, "cannot renew service address");
            }
            // It may have been removed or yielded meanwhile, and the renewal would have added it again.
            if !self.added.lock().contains_key(&address) {
                self.remove(address, nic).await;
            }
        }
    }

    /// Removes addresses that a previous process of this node added and that it no longer holds: those in
    /// `service_addresses` that have a finite lifetime.
    pub async fn remove_stale(&self, service_addresses: &BTreeSet<IpAddr>, held: &BTreeSet<IpAddr>) {
        let stale: Vec<(IpAddr, Nic)> =
            service_addresses.difference(held).filter_map(|address| Some((*address, nic_of(*address).ok()?))).collect();
        if stale.is_empty() {
            return;
        }
        let Ok(kernel) = self.kernel().await else {
            return;
        };
        for (address, nic) in stale {
            if let Ok(Some(message)) = kernel.find(address, nic.index).await
                // An address without a lifetime was configured statically, and is not ours to remove.
                && has_lifetime(&message)
            {
                info!(%address, "removed a stale service address left by a previous process");
                self.remove(address, nic).await;
            }
        }
    }

    async fn remove(&self, address: IpAddr, nic: Nic) {
        let Ok(kernel) = self.kernel().await else {
            return;
        };
        let Ok(handle) = kernel.netlink.handle() else {
            // The address expires shortly.
            return;
        };
        let found = find(&handle, address, nic.index).await;
        let removed = match found {
            Ok(Some(message)) => handle.address().del(message).execute().await,
            Ok(None) => Ok(()),
            Err(error) => Err(error),
        };
        match removed {
            Ok(()) => info!(%address, "service address removed from interface"),
            // The address expires at the end of its lifetime anyway.
            Err(error) => {
                debug!(%address, %error, "cannot remove service address; it expires shortly")
            }
        }
    }

    /// Announces the address repeatedly, for as long as it remains on the interface.
    async fn announce(self: Arc<Self>, address: IpAddr) {
        let started = tokio::time::Instant::now();
        for delay in ANNOUNCE_SCHEDULE {
            // Skip the sleep for the first announcement: even an expired timer would delay call audio by a millisecond
            // or two.
            if !delay.is_zero() {
                tokio::time::sleep_until(started + delay).await;
            }
            let Some(nic) = self.added.lock().get(&address).copied() else {
                return;
            };
            self.send_announcement(address, nic);
        }
    }

    fn send_announcement(&self, address: IpAddr, nic: Nic) {
        let Some(kernel) = self.kernel.get() else {
            return;
        };
        for frame in announcements(address, nic.mac) {
            if let Err(error) = kernel.send(&nic, &frame) {
                warn!(code = "SW0107", %address, %error, "cannot announce service address");
            }
        }
    }

    async fn kernel(&self) -> Result<&Kernel, AddAddressError> {
        let open = async || {
            let io_error = |what| move |error: io::Error| AddAddressError::from_io(what, &error);
            let netlink = Netlink::default();
            netlink.handle()?;
            let socket = |kind: u16| {
                let protocol = Protocol::from(i32::from(kind.to_be()));
                let socket = Socket::new(Domain::PACKET, Type::RAW, Some(protocol));
                let socket = socket.map(|socket| Socket::from(move_to_low_fd(socket.into())));
                let socket = socket.map(Arc::new);
                socket.map_err(io_error("opening an ARP/NDP socket"))
            };
            let (arp, ndp) = (socket(ARP)?, socket(IPV6)?);
            ndp.attach_filter(&ndp_filter()).map_err(io_error("listening for ARP/NDP"))?;
            let send_socket = Arc::clone(&arp);
            // Dedicated threads, because tokio has no async wrapper for packet sockets.
            for (name, listener) in [("arp", arp), ("neighbours", ndp)] {
                let (claims_tx, probes) = (self.claims_tx.clone(), Arc::clone(&self.probes));
                std::thread::Builder::new()
                    .name(name.to_owned())
                    .spawn(move || listen_on(&listener, &claims_tx, &probes))
                    .map_err(io_error("starting the ARP/NDP thread"))?;
            }
            Ok(Kernel { netlink, socket: send_socket })
        };
        self.kernel.get_or_try_init(open).await
    }

    /// Handles other hosts' claims to our addresses: defends the address with a valid lease, and yields it otherwise.
    pub async fn watch_conflicts(&self, has_lease: impl Fn() -> bool) {
        let mut claims_rx = self.claims_rx.lock().await;
        while let Some((mac, address)) = claims_rx.recv().await {
            let Some(nic) = self.added.lock().get(&address).copied() else {
                continue;
            };
            // A host with two interfaces on one network answers on both.
            if nic.mac == mac || is_local_mac(mac) {
                continue;
            }
            if has_lease() {
                debug!(%address, "another host announced a service address held by this node");
                self.conflicts.record_claim(address, mac, Instant::now());
                self.send_announcement(address, nic);
                // Rate-limited, in case both hosts defend the address.
                tokio::time::sleep(Duration::from_millis(100)).await;
            } else if self.added.lock().remove(&address).is_some() {
                warn!(%address, "another node announced this service address; releasing it");
                self.yielded.lock().insert(address);
                self.remove(address, nic).await;
            }
        }
    }
}

/// Reads ARP and NDP frames from all interfaces until the claims channel closes.
fn listen_on(mut socket: &Socket, claims_tx: &mpsc::Sender<AddressClaim>, probes: &NeighbourProbes) {
    let mut frame = [0; FRAME_MAX];
    while !claims_tx.is_closed() {
        match socket.read(&mut frame) {
            Ok(length) => {
                if let Some(claim) = parse_claim(&frame[..length]) {
                    if let Some(responder) = probes.lock().get_mut(&claim.1) {
                        *responder = Some(claim.0);
                    }
                    // A claim dropped by a full channel will be repeated.
                    let _ = claims_tx.try_send(claim);
                }
            }
            // For example, an interface went down. Reading resumes when it is back.
            Err(_) => std::thread::sleep(RENEWAL_INTERVAL),
        }
    }
}

/// True for the MAC address of a local interface.
fn is_local_mac(mac: Mac) -> bool {
    let mut interfaces = getifaddrs().into_iter().flatten();
    interfaces.any(|address| {
        let link = address.address.as_ref();
        let link = link.and_then(SockaddrStorage::as_link_addr);
        link.and_then(LinkAddr::addr) == Some(mac)
    })
}

pub fn is_local_address(address: IpAddr) -> bool {
    let mut interfaces = getifaddrs().into_iter().flatten();
    interfaces.any(|interface_address| network_of(&interface_address).is_some_and(|network| network.addr() == address))
}

pub fn is_local_host(source: IpAddr) -> bool {
    let source = source.to_canonical();
    source.is_loopback() || is_local_address(source)
}

/// Why this host cannot reach the network of `address`; `None` if it can.
pub fn reachability_error(address: IpAddr) -> Option<AddAddressError> {
    nic_of(address).err()
}

/// The interface on the network of `address`.
fn nic_of(address: IpAddr) -> Result<Nic, AddAddressError> {
    let interfaces = getifaddrs().map_err(|error| AddAddressError::from_io("listing interfaces", &error.into()))?;
    let interfaces: Vec<_> = interfaces.collect();
    let is_on_link = |interface: &&InterfaceAddress| {
        let network = network_of(interface);
        !interface.flags.contains(InterfaceFlags::IFF_LOOPBACK)
            && network
                .is_some_and(|network| network.prefix_len() < network.max_prefix_len() && network.contains(&address))
    };
    let up_flags = InterfaceFlags::IFF_UP | InterfaceFlags::IFF_RUNNING;
    let mut candidates = interfaces.iter().filter(is_on_link).peekable();
    if candidates.peek().is_none() {
        return Err(AddAddressError::NoNetwork(address));
    }
    let active = candidates.find(|interface| interface.flags.contains(up_flags));
    let name = &active.ok_or(AddAddressError::LinkDown(address))?.interface_name;
    let link = interfaces
        .iter()
        .filter(|interface| interface.interface_name == *name)
        .find_map(|interface| interface.address.as_ref()?.as_link_addr().copied());
    let link = link.ok_or(AddAddressError::NoNetwork(address))?;
    let mac = link.addr().ok_or(AddAddressError::NoNetwork(address))?;
    let index = u32::try_from(link.ifindex()).map_err(|_| AddAddressError::NoNetwork(address))?;
    Ok(Nic { index, mac, link })
}

/// The prefix length of a host route.
pub(super) fn host_prefix_len(address: IpAddr) -> u8 {
    if address.is_ipv4() { 32 } else { 128 }
}

/// Adds or renews an address on the interface with this index.
pub(super) async fn add_or_renew(handle: &Handle, address: IpAddr, index: u32) -> Result<(), AddAddressError> {
    let mut request = handle.address().replace_ip(index, address, host_prefix_len(address));
    let mut lifetime = AddressCacheInfo::default();
    lifetime.ifa_preferred = LIFETIME_S;
    lifetime.ifa_valid = LIFETIME_S;
    let message = request.message_mut();
    if address.is_ipv6() {
        // Skip DAD, since the previous holder may still answer. Deprecate the address, so that other local processes do
        // not select it as their source.
        message.header.flags = AddressHeaderFlags::NoDad;
        lifetime.ifa_preferred = 0;
    }
    let attributes = &mut message.attributes;
    attributes.push(AddressAttribute::CacheInfo(lifetime));
    let result = request.execute().await;
    result.map_err(|error| AddAddressError::from_netlink("adding an address to an interface", &error))
}

pub(super) async fn find(
    handle: &Handle,
    address: IpAddr,
    index: u32,
) -> Result<Option<AddressMessage>, rtnetlink::Error> {
    let is_match = |message: &AddressMessage| {
        message.header.prefix_len == host_prefix_len(address)
            && message.attributes.contains(&AddressAttribute::Address(address))
    };
    let all: Vec<AddressMessage> = handle.address().dump().match_ifindex(index).execute().try_collect().await?;
    Ok(all.into_iter().find(is_match))
}

fn has_lifetime(message: &AddressMessage) -> bool {
    let mut attributes = message.attributes.iter();
    attributes.any(|attribute| matches!(attribute, AddressAttribute::CacheInfo(info) if info.ifa_valid != u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_platform::networks::networks;

    #[test]
    fn off_link_address_has_no_interface() {
        for address in ["203.0.113.77", "2001:db8::77"] {
            let documentation = address.parse().expect("an address");
            let result = nic_of(documentation).map(|nic| nic.index);
            assert!(matches!(result, Err(AddAddressError::NoNetwork(at)) if at == documentation));
            assert!(!is_local_host(documentation));
        }
    }

    #[test]
    fn all_local_addresses_are_recognized() {
        let loopback = ["127.0.0.1", "127.0.0.77", "::1", "::ffff:127.0.0.1"];
        let loopback = loopback.map(|text| text.parse::<IpAddr>().expect("an address"));
        let local = networks().into_iter().map(|network| network.addr());
        for address in local.chain(loopback) {
            assert!(is_local_host(address), "{address}");
        }
    }
}
