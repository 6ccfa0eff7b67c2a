//! Detects this host's BGP sessions from their TCP connections (sock_diag(7)).
//!
//! This works with any routing daemon and needs no access to it. If the daemon dies, its connections close; if it
//! hangs, the router closes them when BFD times out. The check cannot tell whether the router accepts our routes.

use std::io::{self, Read, Write};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use nix::libc::{AF_NETLINK, NETLINK_SOCK_DIAG};
use rtnetlink::packet_core::{NLM_F_DUMP, NLM_F_REQUEST};
use socket2::{Socket, Type};

pub(super) const BGP_PORT: u16 = 179;
/// A scan walks the kernel's whole connection table. Between scans, known connections are looked up directly.
const SCAN_INTERVAL: Duration = Duration::from_secs(1);

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const AF_INET: u8 = 2;
const AF_INET6: u8 = 10;
const IPPROTO_TCP: u8 = 6;
const TCP_ESTABLISHED: u8 = 1;
/// The size of `nlmsghdr` and `inet_diag_req_v2`.
const REQUEST_BYTES: u32 = 72;
/// The kernel's largest netlink dump datagram.
const RESPONSE_BYTES: usize = 32_768;

/// The established connections on one TCP port.
pub(super) struct BgpSessions {
    port: u16,
    scanned_at: Option<Instant>,
    last_scan: Vec<Connection>,
    established: Vec<Connection>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Connection {
    family: u8,
    /// `inet_diag_sockid`: both ports, both addresses, the interface and the socket's cookie.
    id: [u8; 48],
}

impl BgpSessions {
    pub fn new(port: u16) -> Self {
        Self { port, scanned_at: None, last_scan: Vec::new(), established: Vec::new() }
    }

    /// The peers with an established session. A new connection counts only once it appears in two consecutive scans,
    /// which filters out short-lived ones whose BGP OPEN is rejected.
    pub fn peers(&mut self, now: Instant) -> io::Result<Vec<IpAddr>> {
        let socket = Socket::new(AF_NETLINK.into(), Type::DGRAM, Some(NETLINK_SOCK_DIAG.into()))?;
        // The kernel responds within the system call.
        socket.set_nonblocking(true)?;
        if self.scanned_at.is_none_or(|at| now >= at + SCAN_INTERVAL) {
            let found = scan(&socket, self.port)?;
            for connection in &found {
                let is_stable = self.scanned_at.is_none() || self.last_scan.contains(connection);
                if is_stable && !self.established.contains(connection) {
                    self.established.push(*connection);
                }
            }
            (self.last_scan, self.scanned_at) = (found, Some(now));
        }
        self.established.retain(|connection| query(&socket, *connection, 0).is_ok_and(|found| !found.is_empty()));
        Ok(self.established.iter().filter_map(Connection::peer).collect())
    }
}

impl Connection {
    /// Parses an `inet_diag_msg`. A connection that no process has accepted has no inode.
    fn parse(body: &[u8]) -> Option<Self> {
        let [family, state] = field(body, 0)?;
        let (id, inode) = (field(body, 4)?, u32::from_ne_bytes(field(body, 68)?));
        (state == TCP_ESTABLISHED && inode != 0).then_some(Self { family, id })
    }

    fn peer(&self) -> Option<IpAddr> {
        Some(match self.family {
            AF_INET => IpAddr::from(field::<4>(&self.id, 20)?),
            _ => IpAddr::from(field::<16>(&self.id, 20)?).to_canonical(),
        })
    }
}

fn scan(socket: &Socket, port: u16) -> io::Result<Vec<Connection>> {
    let mut found = Vec::new();
    // Either side may have opened the connection.
    for (family, offset) in [(AF_INET, 0), (AF_INET, 2), (AF_INET6, 0), (AF_INET6, 2)] {
        let mut id = [0; 48];
        id[offset..offset + 2].copy_from_slice(&port.to_be_bytes());
        found.extend(query(socket, Connection { family, id }, NLM_F_DUMP)?);
    }
    Ok(found)
}

fn query(mut socket: &Socket, filter: Connection, flags: u16) -> io::Result<Vec<Connection>> {
    let mut request = REQUEST_BYTES.to_ne_bytes().to_vec();
    request.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    request.extend((NLM_F_REQUEST | flags).to_ne_bytes());
    request.extend([0u8; 8]);
    request.extend([filter.family, IPPROTO_TCP, 0, 0]);
    request.extend((1u32 << TCP_ESTABLISHED).to_ne_bytes());
    request.extend(filter.id);
    socket.write_all(&request)?;
    let (mut found, mut buffer) = (Vec::new(), vec![0; RESPONSE_BYTES]);
    loop {
        let length = socket.read(&mut buffer)?;
        let mut rest = &buffer[..length];
        while let Some((kind, body)) = next_message(&mut rest) {
            if kind != SOCK_DIAG_BY_FAMILY {
                // Both NLMSG_DONE and NLMSG_ERROR begin with a negated errno.
                return match field(body, 0).map_or(0, i32::from_ne_bytes) {
                    0.. => Ok(found),
                    errno => Err(io::Error::from_raw_os_error(-errno)),
                };
            }
            found.extend(Connection::parse(body));
        }
        if flags != NLM_F_DUMP {
            return Ok(found);
        }
    }
}

/// Splits off the type and body of a netlink message.
fn next_message<'a>(rest: &mut &'a [u8]) -> Option<(u16, &'a [u8])> {
    let bytes = *rest;
    let length = usize::try_from(u32::from_ne_bytes(field(bytes, 0)?)).ok()?;
    *rest = bytes.get(length.next_multiple_of(4)..).unwrap_or_default();
    Some((u16::from_ne_bytes(field(bytes, 4)?), bytes.get(16..length)?))
}

fn field<const N: usize>(bytes: &[u8], offset: usize) -> Option<[u8; N]> {
    bytes.get(offset..)?.first_chunk().copied()
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn session_counts_from_its_second_scan_until_it_closes() {
        let router = TcpListener::bind("127.0.0.82:0").expect("a free port");
        let address = router.local_addr().expect("bound");
        let (mut sessions, start) = (BgpSessions::new(address.port()), Instant::now());
        let mut peers = |scan: u32| sessions.peers(start + SCAN_INTERVAL * scan).expect("sock_diag");
        assert!(peers(0).is_empty(), "a listener is not a session");
        let mut node = TcpStream::connect(address).expect("connected");
        assert!(peers(1).is_empty());
        assert_eq!(peers(2), [address.ip()], "the other end is not accepted");
        drop(router.accept());
        assert_eq!(node.read(&mut [0]).ok(), Some(0));
        assert!(peers(2).is_empty(), "a closed session is detected without a scan");
    }
}
