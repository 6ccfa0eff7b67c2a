//! System calls for batched datagram I/O, polling and waking.
//!
//! Each unsafe block is one call, whose pointers refer to memory that the enclosing structure owns and that outlives
//! the call. Nothing here is specific to RTP.

#![allow(unsafe_code)]

use std::io;
use std::mem::{self, MaybeUninit};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::ptr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use nix::sys::socket::{setsockopt, sockopt::ReceiveTimestampns};
use socket2::{Domain, Protocol, SockAddr, SockAddrStorage, SockRef, Socket, Type};

use crate::error::OpenError;
use crate::limits;

/// DSCP EF for voice (RFC 4594 §4.1), as the IPv4 TOS byte or IPv6 traffic class.
pub(crate) const TOS_VOICE: u32 = 0xb8;

#[derive(Debug)]
pub(crate) struct RtpSockets {
    pub(crate) rtp: UdpSocket,
    pub(crate) rtcp: UdpSocket,
}

#[derive(Debug)]
pub(crate) struct BindFailure {
    address: SocketAddr,
    source: io::Error,
}

impl BindFailure {
    /// True if another process holds the port; the next one may be free.
    pub(crate) fn is_addr_in_use(&self) -> bool {
        self.source.kind() == io::ErrorKind::AddrInUse
    }
}

impl From<BindFailure> for OpenError {
    fn from(failure: BindFailure) -> Self {
        Self::Bind { address: failure.address, source: failure.source }
    }
}

/// Whether the local address must already be assigned to this host.
#[derive(Clone, Copy, Debug)]
pub(crate) enum BindMode {
    Assigned,
    /// The address may be assigned later; until then the socket receives nothing.
    Freebind,
}

/// Binds an even/odd port pair, non-blocking and without address reuse, so that two legs can never share a port.
pub(crate) fn bind_pair(local: IpAddr, port: u16, mode: BindMode) -> Result<RtpSockets, BindFailure> {
    Ok(RtpSockets { rtp: bind(local, port, mode)?, rtcp: bind(local, port.saturating_add(1), mode)? })
}

fn bind(local: IpAddr, port: u16, mode: BindMode) -> Result<UdpSocket, BindFailure> {
    let address = SocketAddr::new(local, port);
    let open = || {
        let socket = Socket::new(Domain::for_address(address), Type::DGRAM.nonblocking(), Some(Protocol::UDP))?;
        // The marking is optional: where it is not permitted, audio works without it.
        let _ = match local {
            IpAddr::V4(_) => socket.set_tos_v4(TOS_VOICE),
            IpAddr::V6(_) => socket.set_tclass_v6(TOS_VOICE),
        };
        setsockopt(&socket, ReceiveTimestampns, &true)?;
        match (mode, local) {
            (BindMode::Assigned, _) => {}
            (BindMode::Freebind, IpAddr::V4(_)) => socket.set_freebind_v4(true)?,
            (BindMode::Freebind, IpAddr::V6(_)) => socket.set_freebind_v6(true)?,
        }
        socket.bind(&address.into())?;
        Ok(socket.into())
    };
    open().map_err(|source| BindFailure { address, source })
}

/// The control message with a datagram's arrival time.
#[derive(Clone, Copy)]
#[repr(C)]
struct ControlMessage {
    header: libc::cmsghdr,
    timestamp: libc::timespec,
}

pub(crate) struct ReceiveBatch {
    buffers: Box<[[u8; limits::DATAGRAM_MAX]; limits::BATCH]>,
    names: Box<[libc::sockaddr_storage; limits::BATCH]>,
    controls: Box<[ControlMessage; limits::BATCH]>,
    lengths: [usize; limits::BATCH],
    sources: [Option<SocketAddr>; limits::BATCH],
    ages: [Duration; limits::BATCH],
    /// If false, every datagram has age zero.
    measures_age: bool,
}

impl ReceiveBatch {
    pub(crate) fn new() -> Self {
        // SAFETY: sockaddr_storage is plain old data for which all zeroes is a valid value.
        let name: libc::sockaddr_storage = unsafe { mem::zeroed() };
        // SAFETY: likewise for a `cmsghdr` and a `timespec`.
        let control: ControlMessage = unsafe { mem::zeroed() };
        Self {
            buffers: Box::new([[0; limits::DATAGRAM_MAX]; limits::BATCH]),
            names: Box::new([name; limits::BATCH]),
            controls: Box::new([control; limits::BATCH]),
            lengths: [0; limits::BATCH],
            sources: [None; limits::BATCH],
            ages: [Duration::ZERO; limits::BATCH],
            measures_age: true,
        }
    }

    /// For a worker on virtual time, which is unrelated to kernel timestamps.
    pub(crate) fn without_ages() -> Self {
        Self { measures_age: false, ..Self::new() }
    }

    /// Reads the waiting datagrams; returns their number, 0 when there is none. A datagram longer
    /// than the buffer is reported with length 0 and so counts as malformed.
    pub(crate) fn receive(&mut self, socket: &UdpSocket) -> usize {
        let mut vectors: [MaybeUninit<libc::iovec>; limits::BATCH] = [const { MaybeUninit::uninit() }; limits::BATCH];
        let mut headers: [MaybeUninit<libc::mmsghdr>; limits::BATCH] = [const { MaybeUninit::uninit() }; limits::BATCH];
        for ((((vector, header), buffer), name), control) in vectors
            .iter_mut()
            .zip(headers.iter_mut())
            .zip(self.buffers.iter_mut())
            .zip(self.names.iter_mut())
            .zip(self.controls.iter_mut())
        {
            let vector =
                vector.write(libc::iovec { iov_base: buffer.as_mut_ptr().cast(), iov_len: limits::DATAGRAM_MAX });
            let header = header.write(new_mmsghdr(vector, name, mem::size_of::<libc::sockaddr_storage>()));
            header.msg_hdr.msg_control = ptr::from_mut(control).cast();
            header.msg_hdr.msg_controllen = mem::size_of::<ControlMessage>() as _;
        }
        // SAFETY: `headers` holds BATCH initialised headers. Each points at a vector, a buffer, a name and a control
        // buffer, which live in this frame or in `self` and are not otherwise borrowed.
        let count = unsafe {
            libc::recvmmsg(
                socket.as_raw_fd(),
                headers.as_mut_ptr().cast(),
                limits::BATCH as libc::c_uint,
                libc::MSG_DONTWAIT as _,
                ptr::null_mut(),
            )
        };
        let count = usize::try_from(count).unwrap_or(0).min(limits::BATCH);
        let now = if count > 0 && self.measures_age { wall_clock() } else { Duration::ZERO };
        for (index, header) in headers.iter().enumerate().take(count) {
            // SAFETY: every header was initialised above.
            let header = unsafe { header.assume_init_ref() };
            let truncated = header.msg_hdr.msg_flags & libc::MSG_TRUNC != 0;
            let length = usize::try_from(header.msg_len).unwrap_or(0);
            self.lengths[index] = if truncated { 0 } else { length.min(limits::DATAGRAM_MAX) };
            self.sources[index] = to_socket_addr(&self.names[index]);
            let stamped = header.msg_hdr.msg_controllen >= mem::size_of::<ControlMessage>();
            let arrived = stamped.then(|| arrival(&self.controls[index])).flatten();
            let age = arrived.map(|arrived| now.saturating_sub(arrived));
            self.ages[index] = age.filter(|age| *age < AGE_MAX).unwrap_or_default();
        }
        count
    }

    /// The datagrams of the last `receive`, mutable for in-place decryption.
    pub(crate) fn datagrams(&mut self, count: usize) -> impl Iterator<Item = (&mut [u8], SocketAddr)> {
        self.datagrams_with_age(count).map(|(bytes, source, _)| (bytes, source))
    }

    /// Like `datagrams`, with each datagram's time in the socket queue.
    pub(crate) fn datagrams_with_age(
        &mut self,
        count: usize,
    ) -> impl Iterator<Item = (&mut [u8], SocketAddr, Duration)> {
        let parts = self.buffers.iter_mut().zip(&self.lengths).zip(&self.sources).zip(&self.ages).take(count);
        parts.filter_map(|(((buffer, length), source), age)| {
            let bytes = buffer.get_mut(..*length).unwrap_or_default();
            Some((bytes, (*source)?, *age))
        })
    }
}

/// Datagrams of one socket waiting to be written with one call.
pub(crate) struct SendBatch {
    buffers: Box<[[u8; limits::DATAGRAM_MAX]; limits::BATCH]>,
    names: Box<[SockAddr; limits::BATCH]>,
    lengths: [usize; limits::BATCH],
    count: usize,
}

impl SendBatch {
    pub(crate) fn new() -> Self {
        let unspecified = SockAddr::from(SocketAddr::from(([0, 0, 0, 0], 0)));
        Self {
            buffers: Box::new([[0; limits::DATAGRAM_MAX]; limits::BATCH]),
            names: Box::new(std::array::from_fn(|_| unspecified.clone())),
            lengths: [0; limits::BATCH],
            count: 0,
        }
    }

    /// Adds a datagram. `write` fills the buffer and returns the length. Returns false when the
    /// batch is full or `write` returns `None`.
    pub(crate) fn push(
        &mut self,
        to: SocketAddr,
        write: impl FnOnce(&mut [u8; limits::DATAGRAM_MAX]) -> Option<usize>,
    ) -> bool {
        let Some(buffer) = self.buffers.get_mut(self.count) else {
            return false;
        };
        let Some(length) = write(buffer) else {
            return false;
        };
        self.names[self.count] = SockAddr::from(to);
        self.lengths[self.count] = length.min(limits::DATAGRAM_MAX);
        self.count += 1;
        true
    }

    pub(crate) fn clear(&mut self) {
        self.count = 0;
    }

    /// Sends and empties the batch. Returns the number of failed datagrams, which are not retried because late audio is
    /// useless.
    pub(crate) fn flush(&mut self, socket: &UdpSocket) -> usize {
        let count = mem::take(&mut self.count);
        if count == 1 {
            // The common case; a plain `sendto` is cheaper.
            let bytes = &self.buffers[0][..self.lengths[0]];
            return usize::from(SockRef::from(socket).send_to(bytes, &self.names[0]).is_err());
        }
        let mut failed = 0;
        let mut from = 0;
        while from < count {
            match self.send(socket, from, count) {
                // The error applies to the first datagram: skip it and retry the rest.
                0 => {
                    failed += 1;
                    from += 1;
                }
                sent => from += sent,
            }
        }
        failed
    }

    fn send(&mut self, socket: &UdpSocket, from: usize, to: usize) -> usize {
        let mut vectors: [MaybeUninit<libc::iovec>; limits::BATCH] = [const { MaybeUninit::uninit() }; limits::BATCH];
        let mut headers: [MaybeUninit<libc::mmsghdr>; limits::BATCH] = [const { MaybeUninit::uninit() }; limits::BATCH];
        let count = to - from;
        for slot in 0..count {
            let buffer = &mut self.buffers[from + slot];
            let vector = vectors[slot]
                .write(libc::iovec { iov_base: buffer.as_mut_ptr().cast(), iov_len: self.lengths[from + slot] });
            let name = &self.names[from + slot];
            let length = usize::try_from(name.len()).unwrap_or(0);
            headers[slot].write(new_mmsghdr(vector, name.as_ptr().cast_mut(), length));
        }
        // SAFETY: the first `count` headers are initialised; each points at a vector of this frame and a buffer and
        // name in `self`. The call only reads through them.
        let sent = unsafe {
            libc::sendmmsg(
                socket.as_raw_fd(),
                headers.as_mut_ptr().cast(),
                count as libc::c_uint,
                (libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL) as _,
            )
        };
        usize::try_from(sent).unwrap_or(0)
    }
}

fn new_mmsghdr<T>(vector: *mut libc::iovec, name: *mut T, name_length: usize) -> libc::mmsghdr {
    // SAFETY: mmsghdr is plain old data for which all zeroes is a valid value; C libraries
    // differ in its padding, so it cannot be written field by field.
    let mut header: libc::mmsghdr = unsafe { mem::zeroed() };
    header.msg_hdr.msg_iov = vector;
    header.msg_hdr.msg_iovlen = 1;
    header.msg_hdr.msg_name = name.cast();
    header.msg_hdr.msg_namelen = name_length as libc::socklen_t;
    header
}

/// The kernel's arrival timestamp as Unix time, if present.
fn arrival(control: &ControlMessage) -> Option<Duration> {
    let is_timestamp =
        control.header.cmsg_level == libc::SOL_SOCKET && control.header.cmsg_type == libc::SCM_TIMESTAMPNS;
    let seconds = u64::try_from(control.timestamp.tv_sec).ok()?;
    let nanoseconds = u32::try_from(control.timestamp.tv_nsec).ok()?;
    is_timestamp.then(|| Duration::new(seconds, nanoseconds))
}

/// The maximum plausible datagram age. A greater one is caused by a system clock step, and is treated as unknown.
const AGE_MAX: Duration = Duration::from_secs(30);

/// Unix time, the clock of the kernel's arrival timestamps.
fn wall_clock() -> Duration {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    since.unwrap_or_default()
}

/// The address the kernel wrote, if it is IPv4 or IPv6.
fn to_socket_addr(name: &libc::sockaddr_storage) -> Option<SocketAddr> {
    match libc::c_int::from(name.ss_family) {
        libc::AF_INET => {
            // SAFETY: the family says that the storage begins with a sockaddr_in, and the
            // storage is larger and at least as aligned.
            let v4 = unsafe { &*ptr::from_ref(name).cast::<libc::sockaddr_in>() };
            let ip = u32::from_be(v4.sin_addr.s_addr);
            Some(SocketAddr::from((ip.to_be_bytes(), u16::from_be(v4.sin_port))))
        }
        libc::AF_INET6 => {
            let mut storage = SockAddrStorage::zeroed();
            // SAFETY: both are the same C type, sockaddr_storage.
            *unsafe { storage.view_as::<libc::sockaddr_storage>() } = *name;
            let length = mem::size_of::<libc::sockaddr_in6>() as libc::socklen_t;
            // SAFETY: the family says that this many bytes of the storage are an address.
            unsafe { SockAddr::new(storage, length) }.as_socket()
        }
        _ => None,
    }
}

/// Interrupts a worker's poll, and signals it to stop.
#[derive(Debug)]
pub(crate) struct Waker {
    descriptor: OwnedFd,
    /// A wake-up is pending, so further ones need no system call.
    woken: AtomicBool,
    stopping: AtomicBool,
}

impl Waker {
    pub(crate) fn new() -> io::Result<Self> {
        // SAFETY: no pointers; the result is checked before use.
        let raw = unsafe { libc::eventfd(0, libc::EFD_NONBLOCK | libc::EFD_CLOEXEC) };
        Ok(Self { descriptor: owned_fd(raw)?, woken: AtomicBool::new(false), stopping: AtomicBool::new(false) })
    }

    /// Interrupts the current or next poll. Never blocks; wake-ups may coalesce.
    pub(crate) fn wake(&self) {
        // A wake-up is already pending. The `clear` that consumes it also makes this thread's earlier writes visible to
        // the worker.
        if self.woken.swap(true, Ordering::AcqRel) {
            return;
        }
        let one = 1u64.to_ne_bytes();
        // SAFETY: writes eight bytes from a live array. The write fails only if the counter is full, in which case a
        // wake-up is already pending.
        unsafe { libc::write(self.descriptor.as_raw_fd(), one.as_ptr().cast(), one.len()) };
    }

    /// Signals the worker to stop, and wakes it.
    pub(crate) fn stop(&self) {
        self.stopping.store(true, Ordering::Release);
        self.wake();
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// Consumes pending wake-ups. Check for commands afterwards, before the next wait.
    pub(crate) fn clear(&self) {
        let mut counter = [0u8; 8];
        let length = counter.len();
        // SAFETY: reads at most eight bytes into a live array; the descriptor never blocks.
        unsafe { libc::read(self.descriptor.as_raw_fd(), counter.as_mut_ptr().cast(), length) };
        // Reset the flag after the read. Otherwise the read could consume a concurrent wake-up and leave the flag set,
        // which would suppress all later ones.
        self.woken.swap(false, Ordering::AcqRel);
    }
}

pub(crate) struct Poller {
    descriptor: OwnedFd,
    ready: Vec<libc::epoll_event>,
}

impl Poller {
    pub(crate) fn new() -> io::Result<Self> {
        // SAFETY: no pointers; the result is checked before use.
        let raw = unsafe { libc::epoll_create1(libc::EPOLL_CLOEXEC) };
        let empty = libc::epoll_event { events: 0, u64: 0 };
        Ok(Self { descriptor: owned_fd(raw)?, ready: vec![empty; limits::POLL_EVENTS] })
    }

    pub(crate) fn add_waker(&self, waker: &Waker, token: u64) -> io::Result<()> {
        self.add(waker.descriptor.as_raw_fd(), token)
    }

    pub(crate) fn add_socket(&self, socket: &UdpSocket, token: u64) -> io::Result<()> {
        self.add(socket.as_raw_fd(), token)
    }

    fn add(&self, raw: RawFd, token: u64) -> io::Result<()> {
        let mut event = libc::epoll_event { events: libc::EPOLLIN as u32, u64: token };
        let epoll = self.descriptor.as_raw_fd();
        // SAFETY: `event` lives during the call; both descriptors are open.
        let result = unsafe { libc::epoll_ctl(epoll, libc::EPOLL_CTL_ADD, raw, &raw mut event) };
        if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }

    /// Removes a socket that moves to another worker.
    pub(crate) fn remove_socket(&self, socket: &UdpSocket) {
        let epoll = self.descriptor.as_raw_fd();
        // SAFETY: the event pointer is ignored for removal; both descriptors are open.
        unsafe {
            libc::epoll_ctl(epoll, libc::EPOLL_CTL_DEL, socket.as_raw_fd(), ptr::null_mut());
        }
    }

    /// Waits up to `timeout` (rounded up to a millisecond); returns how many sockets are ready.
    pub(crate) fn wait(&mut self, timeout: Duration) -> usize {
        let ms = timeout.as_micros().div_ceil(1_000).min(60_000);
        let capacity = self.ready.len() as libc::c_int;
        // SAFETY: `ready` holds `capacity` events and is not borrowed elsewhere.
        let count = unsafe {
            libc::epoll_wait(self.descriptor.as_raw_fd(), self.ready.as_mut_ptr(), capacity, ms as libc::c_int)
        };
        // An interrupted wait counts as no ready sockets.
        usize::try_from(count).unwrap_or(0)
    }

    /// The token of the n-th ready descriptor.
    pub(crate) fn token(&self, n: usize) -> Option<u64> {
        self.ready.get(n).map(|event| event.u64)
    }
}

/// Takes ownership of a descriptor just returned by a system call.
pub(crate) fn owned_fd(raw: RawFd) -> io::Result<OwnedFd> {
    if raw < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the caller has just created the descriptor, and nothing else owns it.
    Ok(unsafe { OwnedFd::from_raw_fd(raw) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Ipv4Addr, Ipv6Addr};

    fn free_pair(local: IpAddr) -> RtpSockets {
        (31_700..32_700)
            .step_by(2)
            .find_map(|port| bind_pair(local, port, BindMode::Assigned).ok())
            .expect("a free pair")
    }

    #[test]
    fn batches_carry_bytes_and_sources_of_both_families() {
        for local in [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)] {
            let pair = free_pair(local);
            let (rtp, rtcp) = (pair.rtp.local_addr(), pair.rtcp.local_addr());
            let (rtp, rtcp) = (rtp.expect("bound"), rtcp.expect("bound"));
            let mut send = SendBatch::new();
            for n in 0..=limits::BATCH {
                let pushed = send.push(rtcp, |buffer| {
                    buffer[0] = n as u8;
                    Some(n)
                });
                assert_eq!(pushed, n < limits::BATCH, "the batch is bounded");
            }
            assert!(!send.push(rtcp, |_| None));
            assert_eq!(send.flush(&pair.rtp), 0);
            let mut receive = ReceiveBatch::new();
            let count = receive.receive(&pair.rtcp);
            assert_eq!(count, limits::BATCH);
            for (n, (bytes, source)) in receive.datagrams(count).enumerate() {
                assert_eq!((bytes.len(), source), (n, rtp));
                assert!(bytes.first().is_none_or(|byte| usize::from(*byte) == n));
            }
            assert_eq!(receive.receive(&pair.rtcp), 0);
        }
    }

    #[test]
    fn dscp_ef_is_set_for_ipv4_and_ipv6() {
        let v4 = free_pair(IpAddr::V4(Ipv4Addr::LOCALHOST));
        let v6 = free_pair(IpAddr::V6(Ipv6Addr::LOCALHOST));
        let marks = [SockRef::from(&v4.rtp).tos_v4(), SockRef::from(&v6.rtp).tclass_v6()];
        assert_eq!(marks.map(|mark| mark.expect("socket option")), [TOS_VOICE; 2]);
    }

    #[test]
    fn datagram_age_is_its_queueing_time() {
        let pair = free_pair(IpAddr::V4(Ipv4Addr::LOCALHOST));
        let to = pair.rtcp.local_addr().expect("bound");
        let mut receive = ReceiveBatch::new();
        let mut ages = |delay: Duration| {
            pair.rtp.send_to(b"x", to).expect("sent");
            std::thread::sleep(delay);
            let count = receive.receive(&pair.rtcp);
            let ages: Vec<Duration> = receive.datagrams_with_age(count).map(|(_, _, age)| age).collect();
            assert_eq!(ages.len(), 1);
            ages[0]
        };
        let delay = Duration::from_millis(30);
        // The kernel enables arrival timestamps asynchronously when the first socket on a host requests them. Until
        // then, datagrams are stamped when read.
        let age =
            (0..100).map(|_| ages(delay)).find(|age| *age >= delay).expect("datagrams are stamped when they arrive");
        assert!(age < delay * 100);
        assert!(ages(Duration::ZERO) < delay * 100);
    }

    #[test]
    fn failed_datagram_does_not_block_the_batch() {
        let pair = free_pair(IpAddr::V4(Ipv4Addr::LOCALHOST));
        let good = pair.rtcp.local_addr().expect("bound");
        let bad = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
        let mut send = SendBatch::new();
        for to in [bad, good, bad, good] {
            assert!(send.push(to, |_| Some(10)));
        }
        assert_eq!(send.flush(&pair.rtp), 2);
        assert_eq!(ReceiveBatch::new().receive(&pair.rtcp), 2);
    }

    #[test]
    fn wake_interrupts_the_poll_and_coalesces() {
        let waker = Waker::new().expect("a descriptor");
        let mut poller = Poller::new().expect("a descriptor");
        poller.add_waker(&waker, 7).expect("added");
        waker.wake();
        waker.wake();
        assert_eq!(poller.wait(Duration::from_secs(10)), 1);
        assert_eq!(poller.token(0), Some(7));
        waker.clear();
        assert_eq!(poller.wait(Duration::ZERO), 0);
        assert!(!waker.is_stopping());
        waker.stop();
        assert_eq!(poller.wait(Duration::ZERO), 1, "a later wake-up fires again");
        assert!(waker.is_stopping());
    }
}
