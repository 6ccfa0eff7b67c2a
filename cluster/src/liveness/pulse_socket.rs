//! The socket of a heartbeat connection.
//!
//! Waking a thread costs more than processing a heartbeat. So this socket is normally not registered with the reactor:
//! it is read when the next heartbeat is sent, and kernel receive timestamps give the queueing delay.

use std::io::{self, IoSliceMut, Write};
use std::os::fd::AsRawFd;
use std::time::{Duration, SystemTime};

use nix::errno::Errno;
use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg, setsockopt, sockopt};
use nix::sys::time::TimeSpec;
use tokio::io::Interest;
use tokio::net::TcpStream;

/// Maximum bytes per read.
const READ_MAX: usize = 2_048;

/// A non-blocking TCP connection.
pub struct HeartbeatSocket {
    stream: std::net::TcpStream,
    /// A duplicate of the socket, registered with the reactor while data or EOF should wake the reader.
    alarm: Option<TcpStream>,
    control: Vec<u8>,
}

impl HeartbeatSocket {
    /// Takes over the connection, with wake-ups disabled.
    pub fn new(stream: TcpStream) -> io::Result<Self> {
        let stream = stream.into_std()?;
        // If this fails, the read time serves as the arrival time.
        let _ = setsockopt(&stream, sockopt::ReceiveTimestampns, &true);
        Ok(Self { stream, alarm: None, control: nix::cmsg_space!(TimeSpec) })
    }

    /// Lets [`HeartbeatSocket::readable`] complete. A no-op if no file descriptor is available.
    pub fn enable_wakeup(&mut self) {
        if self.alarm.is_none() {
            self.alarm = self.stream.try_clone().and_then(TcpStream::from_std).ok();
        }
    }

    pub fn disable_wakeup(&mut self) {
        self.alarm = None;
    }

    /// Waits until wake-ups are enabled and the socket may be readable. The caller must then drain it.
    pub async fn readable(&self) -> io::Result<()> {
        let Some(alarm) = &self.alarm else {
            return std::future::pending().await;
        };
        alarm.readable().await?;
        // Clears the runtime's readiness flag.
        let _: io::Result<()> = alarm.try_io(Interest::READABLE, || Err(io::ErrorKind::WouldBlock.into()));
        Ok(())
    }

    /// Appends received bytes to `buffer`, and returns how long the last of them was queued, by the wall clock. `None`
    /// if there are none. EOF is an error.
    pub fn read(&mut self, unread: &mut Vec<u8>) -> io::Result<Option<Duration>> {
        let mut bytes = [0; READ_MAX];
        let mut parts = [IoSliceMut::new(&mut bytes)];
        let (socket, control) = (self.stream.as_raw_fd(), self.control.as_mut_slice());
        let message = match recvmsg::<()>(socket, &mut parts, Some(control), MsgFlags::empty()) {
            Ok(message) if message.bytes == 0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(message) => message,
            Err(Errno::EAGAIN) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        let length = message.bytes;
        let mut notes = message.cmsgs().into_iter().flatten();
        let waited = notes.find_map(|note| match note {
            ControlMessageOwned::ScmTimestampns(arrived) => {
                let now = SystemTime::UNIX_EPOCH.elapsed().ok()?;
                now.checked_sub(arrived.into())
            }
            _ => None,
        });
        unread.extend_from_slice(&bytes[..length]);
        Ok(Some(waited.unwrap_or_default()))
    }

    /// Sends `bytes`. If the send buffer is full, this fails and the connection is unusable.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes)
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;
    use tokio::time::timeout;

    use super::*;

    const MOMENT: Duration = Duration::from_millis(20);
    const PATIENCE: Duration = Duration::from_secs(20);

    async fn pair() -> [HeartbeatSocket; 2] {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("binds");
        let address = listener.local_addr().expect("bound");
        let ours = TcpStream::connect(address).await.expect("connects");
        let (theirs, _) = listener.accept().await.expect("accepts");
        [ours, theirs].map(|stream| HeartbeatSocket::new(stream).expect("a socket"))
    }

    #[tokio::test]
    async fn bytes_wake_nobody_and_tell_how_long_they_waited() {
        let [mut ours, mut theirs] = pair().await;
        // The kernel starts timestamping shortly after the option is set.
        for _ in 0..500 {
            theirs.write(b"pulse").expect("write");
            assert!(timeout(MOMENT, ours.readable()).await.is_err());
            let waited = ours.read(&mut Vec::new()).expect("read");
            if waited.is_some_and(|waited| waited >= MOMENT / 2) {
                return;
            }
        }
        panic!("no receive timestamp");
    }

    #[tokio::test]
    async fn alarm_tells_of_bytes_and_of_the_end() {
        let [mut ours, mut theirs] = pair().await;
        let mut unread = Vec::new();
        theirs.write(b"pulse").expect("write");
        ours.enable_wakeup();
        let woken = timeout(PATIENCE, ours.readable()).await;
        woken.expect("in time").expect("readable");
        while ours.read(&mut unread).expect("read").is_some() {}
        assert_eq!(unread, b"pulse");
        assert!(timeout(MOMENT, ours.readable()).await.is_err());
        drop(theirs);
        let woken = timeout(PATIENCE, ours.readable()).await;
        woken.expect("in time").expect("readable");
        assert!(ours.read(&mut unread).is_err());
    }
}
