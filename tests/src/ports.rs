//! Ports for servers that tests start, safe against parallel test processes.

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// Below the ephemeral range, so the kernel never gives one to another socket.
const PORTS: Range<u16> = 9_200..9_900;

/// A port that is free for TCP and UDP, and reserved until this process exits.
pub fn free_port() -> u16 {
    let reserve = |port: u16| {
        let name = SocketAddr::from_abstract_name(format!("strowger-test-port-{port}"))?;
        let reservation = UnixDatagram::bind_addr(&name)?;
        TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
        UdpSocket::bind((Ipv4Addr::LOCALHOST, port))?;
        std::mem::forget(reservation);
        std::io::Result::Ok(())
    };
    let port = PORTS.into_iter().find(|port| reserve(*port).is_ok());
    port.expect("a free port")
}
