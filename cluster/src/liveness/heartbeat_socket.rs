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
    wakeup: Option<TcpStream>,
    control: Vec<u8>,
}

impl HeartbeatSocket {
    /// Takes over the connection, with wake-ups disabled.
    pub fn new(stream: TcpStream) -> io::Result<Self> {
        let stream = stream.into_std()?;
        // If this fails, the read time serves as the arrival time.
        let _ = setsockopt(&stream, sockopt::ReceiveTimestampns, &true);
        Ok(Self { stream, wakeup: None, control: nix::cmsg_space!(TimeSpec) })
    }

    /// Lets [`HeartbeatSocket::readable`] complete. A no-op if no file descriptor is available.
    pub fn enable_wakeup(&mut self) {
        if self.wakeup.is_none() {
            self.wakeup = self.stream.try_clone().and_then(TcpStream::from_std).ok();
        }
    }

    pub fn disable_wakeup(&mut self) {
        self.wakeup = None;
    }

    /// Waits until wake-ups are enabled and the socket may be readable. The caller must then drain it.
    pub async fn readable(&self) -> io::Result<()> {
        let Some(wakeup) = &self.wakeup else {
            return std::future::pending().await;
        };
        wakeup.readable().await?;
        // Clears the runtime's readiness flag.
        let _: io::Result<()> = wakeup.try_io(Interest::READABLE, || Err(io::ErrorKind::WouldBlock.into()));
        Ok(())
    }

    /// Appends received bytes to `buffer`, and returns how long the last of them was queued, by the wall clock. `None`
    /// if there are none. EOF is an error.
    pub fn read(&mut self, buffer: &mut Vec<u8>) -> io::Result<Option<Duration>> {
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
        let mut cmsgs = message.cmsgs().into_iter().flatten();
        let waited = cmsgs.find_map(|cmsg| match cmsg {
            ControlMessageOwned::ScmTimestampns(arrived) => {
                let now = SystemTime::UNIX_EPOCH.elapsed().ok()?;
                now.checked_sub(arrived.into())
            }
            _ => None,
        });
        buffer.extend_from_slice(&bytes[..length]);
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

    const SHORT_WAIT: Duration = Duration::from_millis(20);
    const TIMEOUT: Duration = Duration::from_secs(20);

    async fn pair() -> [HeartbeatSocket; 2] {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("binds");
        let address = listener.local_addr().expect("bound");
        let ours = TcpStream::connect(address).await.expect("connects");
        let (theirs, _) = listener.accept().await.expect("accepts");
        [ours, theirs].map(|stream| HeartbeatSocket::new(stream).expect("a socket"))
    }

    #[tokio::test]
    async fn data_does_not_wake_and_reports_its_queueing_delay() {
        let [mut ours, mut theirs] = pair().await;
        // The kernel starts timestamping shortly after the option is set.
        for _ in 0..500 {
            theirs.write(b"pulse").expect("write");
            assert!(timeout(SHORT_WAIT, ours.readable()).await.is_err());
            let waited = ours.read(&mut Vec::new()).expect("read");
            if waited.is_some_and(|waited| waited >= SHORT_WAIT / 2) {
                return;
            }
        }
        panic!("no receive timestamp");
    }

    #[tokio::test]
    async fn wakeup_fires_on_data_and_on_eof() {
        let [mut ours, mut theirs] = pair().await;
        let mut buffer = Vec::new();
        theirs.write(b"pulse").expect("write");
        ours.enable_wakeup();
        let woken = timeout(TIMEOUT, ours.readable()).await;
        woken.expect("in time").expect("readable");
        while ours.read(&mut buffer).expect("read").is_some() {}
        assert_eq!(buffer, b"pulse");
        assert!(timeout(SHORT_WAIT, ours.readable()).await.is_err());
        drop(theirs);
        let woken = timeout(TIMEOUT, ours.readable()).await;
        woken.expect("in time").expect("readable");
        assert!(ours.read(&mut buffer).is_err());
    }
}
