//! Kernel receive timestamps for datagrams. On a busy machine a test thread may read a packet much later, which must
//! not count as delay in the PBX.

use std::io::IoSliceMut;
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;
use std::time::{Duration, Instant, SystemTime};

use nix::sys::socket::{ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt};
use nix::sys::time::TimeSpec;

/// The longest gap between two clock reads that still counts as simultaneous.
const CLOCK_READ_TOLERANCE: Duration = Duration::from_millis(1);

/// A datagram that was read into a buffer.
#[derive(Clone, Copy, Debug)]
pub struct Arrival {
    /// Its length in bytes.
    pub length: usize,
    /// Its sender.
    pub from: SocketAddr,
    /// When it reached the socket.
    pub at: Instant,
}

/// Enables `SO_TIMESTAMPNS` on the socket.
pub fn enable_timestamps(socket: &UdpSocket) {
    setsockopt(socket, sockopt::ReceiveTimestampns, &true).expect("SO_TIMESTAMPNS is supported");
}

/// Reads a datagram; `None` on the socket's read timeout.
pub fn receive(socket: &UdpSocket, buffer: &mut [u8]) -> Option<Arrival> {
    let mut control = nix::cmsg_space!(TimeSpec);
    let mut iov = [IoSliceMut::new(buffer)];
    let (socket, flags) = (socket.as_raw_fd(), MsgFlags::empty());
    let message = recvmsg::<SockaddrStorage>(socket, &mut iov, Some(&mut control), flags).ok()?;
    let address = message.address?;
    let v4 = address.as_sockaddr_in().map(|v4| SocketAddr::V4((*v4).into()));
    let v6 = address.as_sockaddr_in6().map(|v6| SocketAddr::V6((*v6).into()));
    let timestamp = message.cmsgs().ok()?.find_map(|control| match control {
        ControlMessageOwned::ScmTimestampns(time) => Some(Duration::from(time)),
        _ => None,
    });
    Some(Arrival {
        length: message.bytes,
        from: v4.or(v6)?,
        at: timestamp.map_or_else(Instant::now, |timestamp| instant_of(SystemTime::UNIX_EPOCH + timestamp)),
    })
}

/// Converts a past wall-clock time, as the kernel reports it, to the monotonic clock.
fn instant_of(time: SystemTime) -> Instant {
    loop {
        let now = Instant::now();
        let age = time.elapsed().unwrap_or_default();
        // Retry if the thread was preempted between the two clock reads.
        if now.elapsed() < CLOCK_READ_TOLERANCE {
            return now.checked_sub(age).unwrap_or(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::poll::{DEADLINE, eventually};

    #[test]
    fn late_read_reports_kernel_arrival_time() {
        let socket = UdpSocket::bind("127.0.0.1:0").expect("a free port");
        let local = socket.local_addr().expect("bound");
        enable_timestamps(&socket);
        let read_delay = Duration::from_millis(100);
        // The kernel enables timestamping asynchronously after the first socket requests it.
        eventually(DEADLINE, "the timestamp excludes the read delay", || {
            let sent = Instant::now();
            socket.send_to(b"sound", local).expect("loopback send succeeds");
            std::thread::sleep(read_delay);
            let arrival = receive(&socket, &mut [0; 16]).expect("a queued datagram");
            assert_eq!((arrival.length, arrival.from), (5, local));
            assert!(arrival.at + 2 * CLOCK_READ_TOLERANCE >= sent);
            (arrival.at < sent + read_delay / 2).then_some(())
        });
    }
}
