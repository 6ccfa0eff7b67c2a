//! Route lookups, and the tc filters that run the program (rtnetlink(7), tc-bpf(8)).
//!
//! A filter belongs to its interface and outlives the process, which is why audio continues after a crash. An orphaned
//! filter stops forwarding once its entries reach their packet limits, and the next process replaces it.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::net::if_::if_nametoindex;
use rtnetlink::packet_core::{
    Emitable, NLM_F_ACK, NLM_F_CREATE, NLM_F_EXCL, NLM_F_REPLACE, NLM_F_REQUEST, NetlinkMessage, NetlinkPayload,
};
use rtnetlink::packet_route::route::{RouteAddress, RouteAttribute, RouteMessage, RouteType};
use rtnetlink::packet_route::tc::{
    TcAttribute, TcBpfFlags, TcFilterBpf, TcFilterBpfOption, TcHandle, TcMessage, TcOption,
};
use rtnetlink::packet_route::{AddressFamily, RouteNetlinkMessage};
use rtnetlink::sys::Socket;

use super::RtpEndpoints;
use crate::limits;
use crate::socket::TOS_VOICE;

/// Filters run in priority order. An operator's filters usually have lower values and run first.
const PRIORITY: u32 = 30_000;
/// Buffer size for a netlink reply: one route, or an error that echoes the request.
const REPLY_BYTES: usize = 4_096;

/// The interfaces that the program is attached to.
pub(super) struct Interfaces {
    socket: Socket,
    program: OwnedFd,
    /// Our filter handle, unique per process on a host.
    handle: u16,
    /// This abstract socket reserves the handle until the process exits.
    _reservation: UnixDatagram,
    attached: BTreeSet<u32>,
}

impl Interfaces {
    pub(super) fn new(program: OwnedFd) -> io::Result<Self> {
        let reserve = |handle: u16| {
            let name = SocketAddr::from_abstract_name(format!("strowger-kernel-relay-{handle}"));
            Some((handle, UnixDatagram::bind_addr(&name.ok()?).ok()?))
        };
        let reserved = (1..=limits::KERNEL_RELAYS_MAX).find_map(reserve);
        let (handle, _reservation) =
            reserved.ok_or_else(|| io::Error::other("too many nodes on this host use the kernel relay"))?;
        Ok(Self { socket: Socket::new(libc::NETLINK_ROUTE)?, program, handle, _reservation, attached: BTreeSet::new() })
    }

    /// The egress interface from a leg's socket to its far end.
    pub(super) fn route(&self, endpoints: RtpEndpoints) -> io::Result<u32> {
        let mut request = RouteMessage::default();
        request.header.address_family = AddressFamily::Inet;
        request.header.source_prefix_length = 32;
        request.header.destination_prefix_length = 32;
        request.header.tos = TOS_VOICE as u8;
        request.attributes = vec![
            RouteAttribute::Source(RouteAddress::Inet(*endpoints.local.ip())),
            RouteAttribute::Destination(RouteAddress::Inet(*endpoints.remote.ip())),
            // The kernel routes the program's packets as UID 0.
            RouteAttribute::Uid(0),
        ];
        let reply = self.request(RouteNetlinkMessage::GetRoute(request), 0)?;
        let Some(RouteNetlinkMessage::NewRoute(route)) = reply else {
            return Err(io::ErrorKind::InvalidData.into());
        };
        let mut is_plain = matches!(route.header.kind, RouteType::Unicast | RouteType::Local);
        let mut interface = None;
        for attribute in &route.attributes {
            match attribute {
                RouteAttribute::Oif(index) => interface = Some(*index),
                // The program cannot apply per-route tunnel encapsulation.
                RouteAttribute::EncapType(_) => is_plain = false,
                _ => {}
            }
        }
        let interface = interface.filter(|_| is_plain);
        interface.ok_or_else(|| io::ErrorKind::Unsupported.into())
    }

    /// Adds the `clsact` qdisc that filters need. It queues nothing and is never removed, since others may share it.
    /// Adding it stalls the interface for a few milliseconds.
    pub(super) fn add_qdisc(&self, interface: u32) -> io::Result<()> {
        let mut qdisc = TcMessage::with_index(interface as i32);
        qdisc.header.parent = TcHandle::CLSACT;
        qdisc.header.handle = TcHandle::new(TcHandle::CLSACT.major, 0);
        qdisc.attributes = vec![TcAttribute::Kind("clsact".to_owned())];
        let qdisc = RouteNetlinkMessage::NewQdisc(qdisc);
        match self.request(qdisc, NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
            _ => Ok(()),
        }
    }

    /// Attaches the program to an interface's IPv4 ingress. Idempotent.
    pub(super) fn attach(&mut self, interface: u32) -> io::Result<()> {
        if self.attached.contains(&interface) {
            return Ok(());
        }
        self.add_qdisc(interface)?;
        let options = [
            TcFilterBpfOption::ProgFd(self.program.as_raw_fd() as u32),
            TcFilterBpfOption::ProgName("strowgerd".to_owned()),
            TcFilterBpfOption::Flags(TcBpfFlags::DirectAction),
        ];
        let mut filter = self.filter(interface);
        let options = TcAttribute::Options(options.map(TcOption::Bpf).into());
        filter.attributes.push(options);
        let filter = RouteNetlinkMessage::NewFilter(filter);
        self.request(filter, NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE)?;
        self.attached.insert(interface);
        Ok(())
    }

    pub(super) fn detach_all(&mut self) {
        for interface in std::mem::take(&mut self.attached) {
            let filter = RouteNetlinkMessage::DelFilter(self.filter(interface));
            // The interface may be gone, and the filter with it.
            let _ = self.request(filter, NLM_F_ACK);
        }
    }

    fn filter(&self, interface: u32) -> TcMessage {
        let mut filter = TcMessage::with_index(interface as i32);
        filter.header.parent = TcHandle::new(TcHandle::CLSACT.major, TcHandle::MIN_INGRESS);
        filter.header.handle = u32::from(self.handle).into();
        filter.header.info = PRIORITY << 16 | u32::from((libc::ETH_P_IP as u16).to_be());
        filter.attributes = vec![TcAttribute::Kind(TcFilterBpf::KIND.to_owned())];
        filter
    }

    /// Sends a request and reads its single reply; `None` for a plain ACK.
    fn request(&self, request: RouteNetlinkMessage, flags: u16) -> io::Result<Option<RouteNetlinkMessage>> {
        let mut request = NetlinkMessage::from(request);
        request.header.flags = NLM_F_REQUEST | flags;
        let mut bytes = Vec::new();
        request.emit(&mut bytes).map_err(io::Error::other)?;
        self.socket.send(&bytes, 0)?;
        // The kernel replies synchronously during the send.
        let mut bytes = [0; REPLY_BYTES];
        let length = self.socket.recv(&mut bytes, libc::MSG_DONTWAIT)?;
        let reply = NetlinkMessage::deserialize(&bytes[..length]).map_err(io::Error::other)?;
        match reply.payload {
            NetlinkPayload::InnerMessage(message) => Ok(Some(message)),
            NetlinkPayload::Error(error) if !error.is_ack() => Err(error.to_io()),
            _ => Ok(None),
        }
    }
}

/// The index of the interface with this local IPv4 address.
pub(super) fn interface_index_for(address: IpAddr) -> Option<u32> {
    let has_address = |interface_address: &InterfaceAddress| {
        let assigned = interface_address.address.as_ref().and_then(|assigned| assigned.as_sockaddr_in());
        assigned.is_some_and(|assigned| assigned.ip() == address)
    };
    let name = getifaddrs().ok()?.find(has_address).map(|address| address.interface_name);
    let name = name.or_else(|| address.is_loopback().then(|| "lo".to_owned()))?;
    if_nametoindex(name.as_str()).ok()
}
