//! Service addresses on the machine's own interfaces (`takeover = "address"`).
//!
//! A service address belongs to no machine. Its holder puts it on the interface of its network,
//! with a lifetime that the holder keeps renewing, so that the address disappears by itself
//! when the daemon dies. The holder announces it by gratuitous ARP (RFC 5227 §3) or unsolicited neighbour
//! advertisements (RFC 4861 §7.2.6), so that phones and routers send to this machine from now on.
//!
//! A holder that is cut off from the majority does not learn that another node got its address.
//! If it hears another machine announce the address, it gives it up (RFC 5227 §2.4); if it has
//! a valid lease, it repeats its own announcement instead. Without such an announcement it
//! keeps the address: perhaps no other node is there, and the audio of its calls goes on.
//!
//! Before an address is used for the first time, the network is asked whether another machine
//! has it (RFC 5227 §2.1.1). A node that takes it over does not wait for that, since the last
//! holder's machine may still answer for a moment. But each holder goes on asking now and then, and
//! tells of a machine that keeps answering (`rivals`).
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
use rtnetlink::packet_route::address::{AddressAttribute, AddressHeaderFlags, AddressMessage, CacheInfo};
use socket2::{Domain, Protocol, Socket, Type};
use strowger_model::cluster::host::AddressBarReason;
use strowger_platform::descriptors::move_to_low_fd;
use strowger_platform::networks::network_of;
use strowger_supervisor::task;
use tokio::sync::mpsc;
use tracing::{debug, info, warn};

use super::address_conflict::AddressConflicts;
use super::arp_ndp::{ARP, AddressClaim, FRAME_MAX, IPV6, Mac, announcements, ndp_filter, parse_claim, probe_frame};
use super::netlink::Netlink;

/// How long the kernel keeps an address that its holder does not renew, in seconds. It is
/// renewed every [`RENEWAL`]; the difference is a reserve for a busy machine.
const LIFETIME_S: u32 = 5;
pub const RENEWAL: Duration = Duration::from_secs(1);
/// When a new address is announced. The later announcements are for neighbours that have
/// meanwhile heard the last holder's machine, which may answer for the address until its
/// lifetime ends.
const ANNOUNCED: [Duration; 5] = [
    Duration::ZERO,
    Duration::from_millis(100),
    Duration::from_secs(1),
    Duration::from_secs(3),
    Duration::from_secs(LIFETIME_S as u64 + 1),
];
/// How often the network is asked whether another machine has an address of this one.
pub const QUESTIONS: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
pub enum AddAddressError {
    /// No interface that is up reaches its network.
    #[error(
        "{0} is not in the subnet of any local interface; use service addresses in the nodes' \
         subnet, list their network in routed_networks, or set takeover = \"reinvite\""
    )]
    NoNetwork(IpAddr),
    /// The interface that reaches its network is down or has no carrier.
    #[error("the interface for {0} is down or has no link")]
    LinkDown(IpAddr),
    /// Another machine answers there.
    #[error("IP address conflict: {0} is in use by {1:02x?}")]
    Answers(IpAddr, Mac),
    /// The daemon may not do it.
    #[error(
        "{0} is not permitted; the daemon needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW \
         to move addresses"
    )]
    NoRights(&'static str),
    /// The interfaces cannot be read or changed.
    #[error("{what}: {why}")]
    Refused { what: &'static str, why: String },
}

impl AddAddressError {
    pub(super) fn of(what: &'static str, error: &io::Error) -> Self {
        if error.kind() == io::ErrorKind::PermissionDenied {
            return Self::NoRights(what);
        }
        let why = error.to_string();
        Self::Refused { what, why }
    }

    fn of_netlink(what: &'static str, error: &rtnetlink::Error) -> Self {
        match error {
            rtnetlink::Error::NetlinkError(message) => Self::of(what, &message.to_io()),
            error => Self::Refused { what, why: error.to_string() },
        }
    }

    /// The same reason, as other nodes are told it.
    pub fn to_bar(&self) -> AddressBarReason {
        match self {
            Self::NoNetwork(_) => AddressBarReason::NoNetwork,
            Self::LinkDown(_) => AddressBarReason::LinkDown,
            Self::Answers(_, mac) => AddressBarReason::Answers(*mac),
            Self::NoRights(_) => AddressBarReason::NoRights,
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

/// Addresses asked for, and the machine that answered at each.
type NeighbourProbes = Arc<Mutex<BTreeMap<IpAddr, Option<Mac>>>>;

/// How often the network is asked whether a machine has an address, and the pause after each
/// time. RFC 5227 waits for seconds, but a running machine answers within milliseconds.
const PROBES: u32 = 4;
const PROBE_PAUSE: Duration = Duration::from_millis(75);

/// Claims that were heard and are not judged yet. Further ones are dropped: each is repeated.
const CLAIMS_MAX: usize = 64;

/// The service addresses this process put on interfaces.
pub struct Interfaces {
    lifted: Mutex<BTreeMap<IpAddr, Nic>>,
    /// Addresses given up because another machine announced them.
    yielded: Mutex<BTreeSet<IpAddr>>,
    kernel: tokio::sync::OnceCell<Kernel>,
    heard: mpsc::Sender<AddressClaim>,
    claims: tokio::sync::Mutex<mpsc::Receiver<AddressClaim>>,
    asked: NeighbourProbes,
    rivals: AddressConflicts,
}

struct Kernel {
    netlink: Netlink,
    /// Takes whole frames.
    wire: Arc<Socket>,
}

impl Kernel {
    fn send(&self, nic: &Nic, frame: &[u8]) -> nix::Result<usize> {
        sendto(self.wire.as_raw_fd(), frame, &nic.link, MsgFlags::MSG_DONTWAIT)
    }

    async fn put(&self, address: IpAddr, index: u32) -> Result<(), AddAddressError> {
        put(&self.netlink.handle()?, address, index).await
    }

    async fn find(&self, address: IpAddr, index: u32) -> Result<Option<AddressMessage>, AddAddressError> {
        let found = find(&self.netlink.handle()?, address, index).await;
        found.map_err(|error| AddAddressError::of_netlink("listing addresses", &error))
    }
}

impl Default for Interfaces {
    fn default() -> Self {
        let (heard, claims) = mpsc::channel(CLAIMS_MAX);
        Self {
            lifted: Mutex::default(),
            yielded: Mutex::default(),
            kernel: tokio::sync::OnceCell::new(),
            heard,
            claims: tokio::sync::Mutex::new(claims),
            asked: NeighbourProbes::default(),
            rivals: AddressConflicts::default(),
        }
    }
}

impl Interfaces {
    /// Puts `address` on the interface of its network and announces it.
    pub async fn add_address(self: &Arc<Self>, address: IpAddr) -> Result<(), AddAddressError> {
        self.add_address_deferred(address, std::future::ready(())).await
    }

    /// The same, but the address is announced only when `is_ready` has ended.
    pub async fn add_address_deferred(
        self: &Arc<Self>,
        address: IpAddr,
        is_ready: impl Future<Output = ()> + Send + 'static,
    ) -> Result<(), AddAddressError> {
        let nic = nic_of(address)?;
        let kernel = self.kernel().await?;
        kernel.put(address, nic.index).await?;
        self.yielded.lock().remove(&address);
        if self.lifted.lock().insert(address, nic).is_none() {
            self.rivals.forget(address);
            info!(%address, interface = nic.index, "service address added to interface");
        }
        let interfaces = Arc::clone(self);
        task::spawn(async move {
            is_ready.await;
            interfaces.announce(address).await;
        });
        Ok(())
    }

    /// Asks the network whether another machine has `address`.
    ///
    /// # Errors
    /// [`AddAddressError::Answers`] if another machine has it, another [`AddAddressError`] if the network
    /// cannot be asked.
    pub async fn probe(&self, address: IpAddr) -> Result<(), AddAddressError> {
        let nic = nic_of(address)?;
        let kernel = self.kernel().await?;
        self.asked.lock().insert(address, None);
        let mut answered = None;
        for _ in 0..PROBES {
            if let Err(error) = kernel.send(&nic, &probe_frame(address, nic.mac)) {
                debug!(%address, %error, "cannot send address probe");
            }
            tokio::time::sleep(PROBE_PAUSE).await;
            answered = self.asked.lock().get(&address).copied().flatten();
            if answered.is_some() {
                break;
            }
        }
        self.asked.lock().remove(&address);
        match answered.filter(|mac| *mac != nic.mac) {
            Some(mac) => Err(AddAddressError::Answers(address, mac)),
            None => Ok(()),
        }
    }

    /// Asks the network whether other machines have addresses of this one. [`Interfaces::watch_conflicts`] hears the answers.
    pub fn probe_all(&self) {
        let Some(kernel) = self.kernel.get() else {
            return;
        };
        for (address, nic) in &*self.lifted.lock() {
            if let Err(error) = kernel.send(nic, &probe_frame(*address, nic.mac)) {
                debug!(%address, %error, "cannot send ARP/NDP request");
            }
        }
    }

    /// Other machines that go on using an address of this one, with their hardware addresses.
    pub fn conflicts(&self) -> BTreeMap<IpAddr, Mac> {
        let mut rivals = self.rivals.persistent(Instant::now());
        let lifted = self.lifted.lock();
        rivals.retain(|address, _| lifted.contains_key(address));
        rivals
    }

    /// Goes on renewing an address that an earlier process of this node put on an interface, and
    /// that this process found there and bound.
    pub async fn adopt(self: &Arc<Self>, address: IpAddr) {
        let Ok(nic) = nic_of(address) else { return };
        let Ok(kernel) = self.kernel().await else {
            return;
        };
        if let Ok(Some(message)) = kernel.find(address, nic.index).await
            && has_lifetime(&message)
            && let Err(why) = self.add_address(address).await
        {
            warn!(code = "SW0107", %address, %why, "cannot renew service address");
        }
    }

    /// Removes `address` from its interface, if this process put it there.
    pub async fn remove_address(&self, address: IpAddr) {
        self.yielded.lock().remove(&address);
        let Some(nic) = self.lifted.lock().remove(&address) else {
            return;
        };
        self.remove(address, nic).await;
    }

    pub async fn remove_all(&self) {
        let all = std::mem::take(&mut *self.lifted.lock());
        for (address, nic) in all {
            self.remove(address, nic).await;
        }
    }

    pub fn added_addresses(&self) -> Vec<IpAddr> {
        self.lifted.lock().keys().copied().collect()
    }

    pub fn yielded_addresses(&self) -> Vec<IpAddr> {
        self.yielded.lock().iter().copied().collect()
    }

    /// Renews the lifetimes of the addresses. If an address has disappeared, for example after a
    /// long pause of the process, it is put back only if `sure` (the node has a valid lease).
    pub async fn renew(&self, sure: bool) {
        let Some(kernel) = self.kernel.get() else {
            return;
        };
        let lifted: Vec<(IpAddr, Nic)> = {
            let lifted = self.lifted.lock();
            lifted.iter().map(|(at, nic)| (*at, *nic)).collect()
        };
        for (address, nic) in lifted {
            if !sure && !matches!(kernel.find(address, nic.index).await, Ok(Some(_))) {
                continue;
            }
            if let Err(why) = kernel.put(address, nic.index).await {
                warn!(code = "SW0107", %address, %why, "cannot renew service address");
            }
        }
    }

    /// Removes addresses that an earlier process of this node put on interfaces and that this node
    /// does not hold now: those of `ours` that have a lifetime.
    pub async fn remove_stale(&self, ours: &BTreeSet<IpAddr>, held: &BTreeSet<IpAddr>) {
        let stale: Vec<(IpAddr, Nic)> =
            ours.difference(held).filter_map(|address| Some((*address, nic_of(*address).ok()?))).collect();
        if stale.is_empty() {
            return;
        }
        let Ok(kernel) = self.kernel().await else {
            return;
        };
        for (address, nic) in stale {
            if let Ok(Some(message)) = kernel.find(address, nic.index).await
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
            // The address disappears by itself when its lifetime ends.
            Err(error) => {
                debug!(%address, %error, "cannot remove service address; it expires shortly")
            }
        }
    }

    /// Announces the address to the neighbours several times, as long as it is here.
    async fn announce(self: Arc<Self>, address: IpAddr) {
        let began = tokio::time::Instant::now();
        for after in ANNOUNCED {
            // Even a timer that is due would keep the calls silent for a millisecond or two.
            if !after.is_zero() {
                tokio::time::sleep_until(began + after).await;
            }
            let Some(nic) = self.lifted.lock().get(&address).copied() else {
                return;
            };
            self.say(address, nic);
        }
    }

    fn say(&self, address: IpAddr, nic: Nic) {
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
            let refused = |what| move |error: io::Error| AddAddressError::of(what, &error);
            let netlink = Netlink::default();
            netlink.handle()?;
            let socket = |kind: u16| {
                let protocol = Protocol::from(i32::from(kind.to_be()));
                let socket = Socket::new(Domain::PACKET, Type::RAW, Some(protocol));
                let socket = socket.map(|socket| Socket::from(move_to_low_fd(socket.into())));
                let socket = socket.map(Arc::new);
                socket.map_err(refused("opening an ARP/NDP socket"))
            };
            let (four, six) = (socket(ARP)?, socket(IPV6)?);
            six.attach_filter(&ndp_filter()).map_err(refused("listening for ARP/NDP"))?;
            let wire = Arc::clone(&four);
            // Their own threads: tokio waits for no sockets of this kind.
            for (name, ear) in [("arp", four), ("neighbours", six)] {
                let (heard, asked) = (self.heard.clone(), Arc::clone(&self.asked));
                std::thread::Builder::new()
                    .name(name.to_owned())
                    .spawn(move || listen_on(&ear, &heard, &asked))
                    .map_err(refused("starting the ARP/NDP thread"))?;
            }
            Ok(Kernel { netlink, wire })
        };
        self.kernel.get_or_try_init(open).await
    }

    /// Decides, for ever, what to do when another machine announces an address of this one. `sure`
    /// says whether this node's lease is valid.
    pub async fn watch_conflicts(&self, sure: impl Fn() -> bool) {
        let mut claims = self.claims.lock().await;
        while let Some((mac, address)) = claims.recv().await {
            let Some(nic) = self.lifted.lock().get(&address).copied() else {
                continue;
            };
            // A machine with two interfaces in one network answers with both.
            if nic.mac == mac || is_own(mac) {
                continue;
            }
            if sure() {
                debug!(%address, "another host announced a service address held by this node");
                self.rivals.record_claim(address, mac, Instant::now());
                self.say(address, nic);
                // If both machines are sure, they must not flood the network.
                tokio::time::sleep(Duration::from_millis(100)).await;
            } else if self.lifted.lock().remove(&address).is_some() {
                warn!(%address, "another node announced this service address; releasing it");
                self.yielded.lock().insert(address);
                self.remove(address, nic).await;
            }
        }
    }
}

/// Reads what neighbours say on all interfaces, until nothing takes in the claims any more.
fn listen_on(mut socket: &Socket, heard: &mpsc::Sender<AddressClaim>, asked: &NeighbourProbes) {
    let mut frame = [0; FRAME_MAX];
    while !heard.is_closed() {
        match socket.read(&mut frame) {
            Ok(length) => {
                if let Some(claim) = parse_claim(&frame[..length]) {
                    if let Some(answered) = asked.lock().get_mut(&claim.1) {
                        *answered = Some(claim.0);
                    }
                    // A full channel loses a claim that will be repeated.
                    let _ = heard.try_send(claim);
                }
            }
            // For example, an interface went down. Reading goes on when it is back.
            Err(_) => std::thread::sleep(RENEWAL),
        }
    }
}

/// True for the hardware address of an interface of this machine.
fn is_own(mac: Mac) -> bool {
    let mut interfaces = getifaddrs().into_iter().flatten();
    interfaces.any(|one| {
        let link = one.address.as_ref();
        let link = link.and_then(SockaddrStorage::as_link_addr);
        link.and_then(LinkAddr::addr) == Some(mac)
    })
}

pub fn is_local_address(address: IpAddr) -> bool {
    let mut interfaces = getifaddrs().into_iter().flatten();
    interfaces.any(|one| network_of(&one).is_some_and(|network| network.addr() == address))
}

pub fn is_this_machine(source: IpAddr) -> bool {
    let source = source.to_canonical();
    source.is_loopback() || is_local_address(source)
}

/// Why this machine cannot reach the network of `address`, when it cannot.
pub fn reachability_error(address: IpAddr) -> Option<AddAddressError> {
    nic_of(address).err()
}

/// The interface that reaches the network of `address`.
fn nic_of(address: IpAddr) -> Result<Nic, AddAddressError> {
    let all = getifaddrs().map_err(|error| AddAddressError::of("listing interfaces", &error.into()))?;
    let all: Vec<_> = all.collect();
    let reaches = |interface: &&InterfaceAddress| {
        let network = network_of(interface);
        !interface.flags.contains(InterfaceFlags::IFF_LOOPBACK)
            && network
                .is_some_and(|network| network.prefix_len() < network.max_prefix_len() && network.contains(&address))
    };
    let works = InterfaceFlags::IFF_UP | InterfaceFlags::IFF_RUNNING;
    let mut reaching = all.iter().filter(reaches).peekable();
    if reaching.peek().is_none() {
        return Err(AddAddressError::NoNetwork(address));
    }
    let working = reaching.find(|interface| interface.flags.contains(works));
    let name = &working.ok_or(AddAddressError::LinkDown(address))?.interface_name;
    let link = all
        .iter()
        .filter(|interface| interface.interface_name == *name)
        .find_map(|interface| interface.address.as_ref()?.as_link_addr().copied());
    let link = link.ok_or(AddAddressError::NoNetwork(address))?;
    let mac = link.addr().ok_or(AddAddressError::NoNetwork(address))?;
    let index = u32::try_from(link.ifindex()).map_err(|_| AddAddressError::NoNetwork(address))?;
    Ok(Nic { index, mac, link })
}

/// The length of the prefix that is a single address.
pub(super) fn whole(address: IpAddr) -> u8 {
    if address.is_ipv4() { 32 } else { 128 }
}

/// Adds or renews an address on the interface with this index.
pub(super) async fn put(handle: &Handle, address: IpAddr, index: u32) -> Result<(), AddAddressError> {
    let request = handle.address().add(index, address, whole(address));
    let mut request = request.replace();
    let mut lifetime = CacheInfo::default();
    lifetime.ifa_preferred = LIFETIME_S;
    lifetime.ifa_valid = LIFETIME_S;
    let message = request.message_mut();
    if address.is_ipv6() {
        // The last holder's machine may still answer for it, so the kernel must not ask. And no other
        // program of this machine is to call from it.
        message.header.flags = AddressHeaderFlags::Nodad;
        lifetime.ifa_preferred = 0;
    }
    let attributes = &mut message.attributes;
    attributes.push(AddressAttribute::CacheInfo(lifetime));
    let put = request.execute().await;
    put.map_err(|error| AddAddressError::of_netlink("adding an address to an interface", &error))
}

pub(super) async fn find(
    handle: &Handle,
    address: IpAddr,
    index: u32,
) -> Result<Option<AddressMessage>, rtnetlink::Error> {
    let request = handle.address().get();
    request
        .set_link_index_filter(index)
        .set_address_filter(address)
        .set_prefix_length_filter(whole(address))
        .execute()
        .try_next()
        .await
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
    fn an_address_of_no_network_here_is_told_so() {
        for documentation in ["203.0.113.77", "2001:db8::77"] {
            let documentation = documentation.parse().expect("an address");
            let why = nic_of(documentation).map(|nic| nic.index);
            assert!(matches!(why, Err(AddAddressError::NoNetwork(at)) if at == documentation));
            assert!(!is_this_machine(documentation));
        }
    }

    #[test]
    fn this_machine_is_known_by_each_of_its_addresses() {
        let loopback = ["127.0.0.1", "127.0.0.77", "::1", "::ffff:127.0.0.1"];
        let loopback = loopback.map(|text| text.parse::<IpAddr>().expect("an address"));
        let own = networks().into_iter().map(|network| network.addr());
        for address in own.chain(loopback) {
            assert!(is_this_machine(address), "{address}");
        }
    }
}
