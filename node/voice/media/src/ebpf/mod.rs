//! The kernel relay: the kernel passes on the ordinary packets of a talk, without waking a worker.
//!
//! That costs less, and it goes on for a moment after this process has died or stopped. The moment
//! ([`limits::LANE_LEAD`]) is long enough for another node to take the talk over, so nobody hears the death.
//!
//! The kernel decides nothing. A worker that has just relayed a packet opens a [`RelayEntry`]: it says exactly which
//! packets come next, and how it would have sent them. The kernel sends these and counts them. Every other packet
//! reaches the socket as always, and the worker closes the lane before it looks at that packet. So a packet is sent
//! either by the kernel or by the worker, and never by both.
//!
//! | Module | Content |
//! |---|---|
//! | `lane` | the memory that a worker shares with the kernel |
//! | `program`, `assembler` | the eBPF program that sees each packet as it arrives |
//! | `interfaces` | routes, and the filters that run the program (netlink) |
//! | `system` | system calls for eBPF |
//!
//! Workers make no system call for all this; a thread of its own does. It needs Linux 5.12 and the capabilities
//! CAP_BPF and CAP_NET_ADMIN. Only IPv4 is relayed.

mod assembler;
mod interfaces;
mod lane;
mod program;
mod system;

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddrV4};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::thread::{Builder, JoinHandle};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, bounded, unbounded};

use self::interfaces::{Interfaces, interface_with};
use self::lane::RelayRecord;
pub(crate) use self::lane::{PacketRun, RelayEntry};
use self::program::Maps;
use self::system::{RelayIndexMap, RelayRecordMap};
use crate::limits;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RtpEndpoints {
    pub(crate) phone: SocketAddrV4,
    pub(crate) local: SocketAddrV4,
}

/// Addresses and ports in the order in which they stand in the headers of IPv4 and UDP.
type Key = [u8; 12];

fn key(source: SocketAddrV4, destination: SocketAddrV4) -> Key {
    let mut key = Key::default();
    key[..4].copy_from_slice(&source.ip().octets());
    key[4..8].copy_from_slice(&destination.ip().octets());
    key[8..10].copy_from_slice(&source.port().to_be_bytes());
    key[10..].copy_from_slice(&destination.port().to_be_bytes());
    key
}

/// Work for the thread of the system calls. Each lane has one `Add` and one `Remove`, and `Route` is left out while
/// much is waiting, so the queue is bounded.
enum Request {
    Add(u32, RtpEndpoints),
    Route(u32, RtpEndpoints),
    Remove(u32, RtpEndpoints),
    Stop,
}

pub(crate) struct KernelRelay {
    records: RelayRecordMap,
    /// Numbers of the records that no lane has.
    free: Receiver<u32>,
    requests: Sender<Request>,
    /// One moment on our clock, and on that of the kernel in nanoseconds.
    origin: (Instant, u64),
}

impl std::fmt::Debug for KernelRelay {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "KernelRelay({} lanes free)", self.free.len())
    }
}

impl KernelRelay {
    /// Loads the program, and starts the thread. The interface with the address `own` is prepared now, while no sound
    /// can be lost by that. Others are prepared when a lane needs them.
    /// `None` if that is not possible here; the log says why.
    pub(crate) fn start(own: IpAddr) -> Option<(Arc<Self>, JoinHandle<()>)> {
        let started = Self::load(own);
        match &started {
            Ok(_) => tracing::info!("kernel RTP relay (eBPF) enabled"),
            Err(error) => tracing::info!(
                %error,
                "relaying RTP in user space; the kernel relay requires Linux 5.12, CAP_BPF and CAP_NET_ADMIN"
            ),
        }
        started.ok()
    }

    fn load(own: IpAddr) -> io::Result<(Arc<Self>, JoinHandle<()>)> {
        let (table, records) = (RelayIndexMap::new(limits::LANES)?, RelayRecordMap::new(limits::LANES)?);
        let scratch = system::create_scratch_map()?;
        let program = system::load_program(&program::assemble(&Maps {
            table: table.descriptor(),
            records: records.descriptor(),
            scratch: scratch.as_fd(),
        }))?;
        let interfaces = Interfaces::new(program)?;
        if let Some(interface) = interface_with(own) {
            interfaces.add_qdisc(interface)?;
        }
        let (freed, free) = bounded(limits::LANES as usize);
        for number in 0..limits::LANES {
            // The queue has room for all.
            let _ = freed.try_send(number);
        }
        let (requests, inbox) = unbounded();
        let relay = Arc::new(Self { records, free, requests, origin: (Instant::now(), system::monotonic_ns()) });
        let mut keeper = Keeper { relay: Arc::clone(&relay), table, interfaces, refused: BTreeSet::new(), freed };
        let thread = Builder::new().name("media-kernel".to_owned());
        let run = move || strowger_supervisor::run_blocking("media-kernel", || keeper.run(&inbox));
        Ok((relay, thread.spawn(run)?))
    }

    /// Has the thread remove the program from all interfaces, and end.
    pub(crate) fn stop(&self) {
        self.request(Request::Stop);
    }

    /// A closed lane for the packets that a phone sends to a leg. `None` if all lanes are in use.
    pub(crate) fn allocate_entry(self: &Arc<Self>, ends: RtpEndpoints) -> Option<RelayEntry> {
        let number = self.free.try_recv().ok()?;
        self.request(Request::Add(number, ends));
        Some(RelayEntry::new(Arc::clone(self), number, ends))
    }

    fn request(&self, request: Request) {
        // Without the thread there is no program on any interface.
        let _ = self.requests.send(request);
    }

    fn record(&self, number: u32) -> &RelayRecord {
        &self.records.all()[number as usize]
    }

    /// The moment that the kernel's clock calls so.
    fn instant(&self, kernel_ns: u64) -> Instant {
        let (ours, theirs) = self.origin;
        ours + Duration::from_nanos(kernel_ns.saturating_sub(theirs))
    }
}

/// Makes the system calls that lanes need.
struct Keeper {
    relay: Arc<KernelRelay>,
    table: RelayIndexMap,
    interfaces: Interfaces,
    /// Interfaces that did not take the program. Each is logged once.
    refused: BTreeSet<u32>,
    freed: Sender<u32>,
}

impl Keeper {
    fn run(&mut self, inbox: &Receiver<Request>) {
        for request in inbox {
            match request {
                Request::Add(number, ends) => {
                    // Without its entry the lane never sees a packet, and the worker relays them all.
                    let _ = self.table.insert(&key(ends.phone, ends.local), number);
                    self.route(number, ends);
                }
                Request::Route(number, ends) => self.route(number, ends),
                Request::Remove(number, ends) => {
                    let _ = self.table.remove(&key(ends.phone, ends.local));
                    self.relay.record(number).clear();
                    let _ = self.freed.try_send(number);
                }
                Request::Stop => break,
            }
        }
        self.interfaces.detach_all();
    }

    /// Finds the interface by which the phone is reached, and sees to it that the program runs there.
    fn route(&mut self, number: u32, ends: RtpEndpoints) {
        let interface = self.interfaces.route(ends).ok();
        let interface = interface.filter(|interface| self.attach(*interface));
        self.relay.record(number).set_interface(interface);
    }

    fn attach(&mut self, interface: u32) -> bool {
        let attached = self.interfaces.attach(interface);
        if let Err(error) = &attached
            && self.refused.insert(interface)
        {
            tracing::warn!(
                interface,
                %error,
                "kernel relay unavailable on this interface; relaying RTP in user space"
            );
        }
        attached.is_ok()
    }
}
