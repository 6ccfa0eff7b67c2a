//! Kernel receive timestamps for datagrams. On a busy machine a test thread may read a packet much later, which must
//! not count as delay in the PBX.

use std::io::IoSliceMut;
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;
use std::time::{Duration, Instant, SystemTime};

use nix::sys::socket::{ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt};
use nix::sys::time::TimeSpec;

/// The longest gap between two clock reads that still counts as simultaneous.
const SAME_MOMENT: Duration = Duration::from_millis(1);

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
pub fn note_times(socket: &UdpSocket) {
    setsockopt(socket, sockopt::ReceiveTimestampns, &true).expect("SO_TIMESTAMPNS is supported");
}

/// Reads a datagram; `None` on the socket's read timeout.
pub fn receive(socket: &UdpSocket, buffer: &mut [u8]) -> Option<Arrival> {
    let mut control = nix::cmsg_space!(TimeSpec);
    let mut parts = [IoSliceMut::new(buffer)];
    let (socket, flags) = (socket.as_raw_fd(), MsgFlags::empty());
    let message = recvmsg::<SockaddrStorage>(socket, &mut parts, Some(&mut control), flags).ok()?;
    let address = message.address?;
    let four = address.as_sockaddr_in().map(|four| SocketAddr::V4((*four).into()));
    let six = address.as_sockaddr_in6().map(|six| SocketAddr::V6((*six).into()));
    let noted = message.cmsgs().ok()?.find_map(|control| match control {
        ControlMessageOwned::ScmTimestampns(time) => Some(Duration::from(time)),
        _ => None,
    });
    Some(Arrival {
        length: message.bytes,
        from: four.or(six)?,
        at: noted.map_or_else(Instant::now, |noted| instant_of(SystemTime::UNIX_EPOCH + noted)),
    })
}

/// Converts a past wall-clock time, as the kernel reports it, to the monotonic clock.
fn instant_of(time: SystemTime) -> Instant {
    loop {
        let now = Instant::now();
        let age = time.elapsed().unwrap_or_default();
        // Retry if the thread was preempted between the two clock reads.
        if now.elapsed() < SAME_MOMENT {
            return now.checked_sub(age).unwrap_or(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::poll::{DEADLINE, eventually};

    #[test]
    fn a_datagram_that_is_read_late_has_the_time_of_its_arrival() {
        let socket = UdpSocket::bind("127.0.0.1:0").expect("a free port");
        let own = socket.local_addr().expect("bound");
        note_times(&socket);
        let unread = Duration::from_millis(100);
        // The kernel enables timestamping asynchronously after the first socket requests it.
        eventually(DEADLINE, "the timestamp excludes the read delay", || {
            let sent = Instant::now();
            socket.send_to(b"sound", own).expect("loopback send succeeds");
            std::thread::sleep(unread);
            let arrival = receive(&socket, &mut [0; 16]).expect("a queued datagram");
            assert_eq!((arrival.length, arrival.from), (5, own));
            assert!(arrival.at + 2 * SAME_MOMENT >= sent);
            (arrival.at < sent + unread / 2).then_some(())
        });
    }
}
