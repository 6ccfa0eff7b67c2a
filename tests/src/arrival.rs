//! Datagrams with the time at which the kernel received them. A test's thread may read them much later on a busy
//! machine, and that is no delay of the exchange.

use std::io::IoSliceMut;
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;
use std::time::{Duration, Instant, SystemTime};

use nix::sys::socket::{ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt};
use nix::sys::time::TimeSpec;

/// Two clocks count as read at the same moment within this time.
const SAME_MOMENT: Duration = Duration::from_millis(1);

/// A datagram that was read into a buffer.
#[derive(Clone, Copy, Debug)]
pub struct Arrival {
    /// Its bytes.
    pub length: usize,
    /// Its sender.
    pub from: SocketAddr,
    /// When it reached the socket.
    pub at: Instant,
}

/// Asks the kernel to note when datagrams reach this socket.
pub fn note_times(socket: &UdpSocket) {
    setsockopt(socket, sockopt::ReceiveTimestampns, &true).expect("Linux has this option");
}

/// Reads a datagram; `None` if none comes within the timeout of the socket.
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

/// A past time of the wall clock, which the kernel uses, on the monotonic clock.
fn instant_of(time: SystemTime) -> Instant {
    loop {
        let now = Instant::now();
        let age = time.elapsed().unwrap_or_default();
        // If the thread was interrupted between the two clocks, they are read again.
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
        let socket = UdpSocket::bind("127.0.0.1:0").expect("loopback has free ports");
        let own = socket.local_addr().expect("bound");
        note_times(&socket);
        let unread = Duration::from_millis(100);
        // The kernel begins to note times a moment after the first socket has asked for it.
        eventually(DEADLINE, "the wait is not counted", || {
            let sent = Instant::now();
            socket.send_to(b"sound", own).expect("loopback takes it");
            std::thread::sleep(unread);
            let arrival = receive(&socket, &mut [0; 16]).expect("it is there");
            assert_eq!((arrival.length, arrival.from), (5, own));
            assert!(arrival.at + 2 * SAME_MOMENT >= sent);
            (arrival.at < sent + unread / 2).then_some(())
        });
    }
}
