//! The transport of a test phone.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream, UdpSocket};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use socket2::{Domain, Socket, Type};

use super::message::Message;
use crate::poll::{DEADLINE, eventually};

/// How long a read may block, and so the resolution of the phone's timers.
pub(super) const TICK: Duration = Duration::from_millis(10);

pub(super) enum Link {
    Udp(UdpSocket),
    /// The connection to the server; `None` while disconnected.
    Tcp(Mutex<Option<TcpStream>>),
}

impl Link {
    pub fn udp(address: SocketAddr) -> (Self, SocketAddr) {
        // Retry, because a dropped phone that used this address takes a moment to release it.
        let socket = eventually(DEADLINE, "the phone's address is free", || UdpSocket::bind(address).ok());
        socket.set_read_timeout(Some(TICK)).expect("the timeout is not zero");
        let local = socket.local_addr().expect("bound");
        (Self::Udp(socket), local)
    }

    /// Errors are ignored, as a lost datagram would be.
    pub fn send(&self, bytes: &[u8], to: SocketAddr) {
        match self {
            Self::Udp(socket) => drop(socket.send_to(bytes, to)),
            Self::Tcp(stream) => drop(lock(stream).as_mut().map(|stream| stream.write_all(bytes))),
        }
    }
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The reading end of a TCP connection.
pub(super) struct Connection {
    stream: TcpStream,
    buffer: Vec<u8>,
}

impl Connection {
    /// Connects to `server`, and returns the reading and writing ends.
    pub fn open(from: IpAddr, server: SocketAddr) -> io::Result<(Self, TcpStream)> {
        let socket = Socket::new(Domain::for_address(server), Type::STREAM, None)?;
        socket.bind(&SocketAddr::new(from, 0).into())?;
        socket.connect(&server.into())?;
        socket.set_read_timeout(Some(TICK))?;
        let (stream, buffer) = (TcpStream::from(socket), Vec::new());
        let writer = stream.try_clone()?;
        Ok((Self { stream, buffer }, writer))
    }

    /// The next message, or `None` after a [`TICK`]. Fails once the connection is lost.
    pub fn receive(&mut self) -> io::Result<Option<Message>> {
        if let Some(message) = self.take_message() {
            return Ok(Some(message));
        }
        let mut chunk = [0; 4_096];
        match self.stream.read(&mut chunk) {
            Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
            Ok(length) => self.buffer.extend_from_slice(&chunk[..length]),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
        Ok(self.take_message())
    }

    fn take_message(&mut self) -> Option<Message> {
        let end = self.buffer.windows(4).position(|window| window == b"\r\n\r\n")? + 4;
        let head = Message::parse(&self.buffer[..end])?;
        let body_len: usize = head.header("Content-Length")?.parse().ok()?;
        let message = Message::parse(self.buffer.get(..end + body_len)?)?;
        self.buffer.drain(..end + body_len);
        Some(message)
    }
}
