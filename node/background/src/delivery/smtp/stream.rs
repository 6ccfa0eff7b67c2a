//! The socket of an SMTP session, with TLS or STARTTLS.
//!
//! A reply may be a bare code (RFC 5321 §4.2), which lettre cannot parse. This stream appends a space to it, and must
//! therefore terminate TLS itself.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use lettre::transport::smtp::client::AsyncTokioStream;
use lettre::transport::smtp::extension::ClientId;
use rustls_pki_types::{CertificateDer, ServerName};
use strowger_platform::http_client::tls_config;
use strowger_platform::mail_server::{Encryption, Endpoint};
use tokio::io::{
    AsyncBufRead, AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader, ReadBuf,
};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use crate::delivery::limits;

const CODE_DIGITS: usize = 3;

#[derive(Debug)]
pub(super) struct Stream {
    socket: BufReader<Either<TcpStream, TlsStream<TcpStream>>>,
    peer: SocketAddr,
    /// A synthetic greeting that is still to be read. The client library expects one, but the server does not repeat
    /// its greeting after STARTTLS.
    greeting: &'static [u8],
    column: usize,
}

impl Stream {
    pub async fn open(
        endpoint: &Endpoint,
        authorities: &[CertificateDer<'static>],
        hello: &ClientId,
    ) -> io::Result<Self> {
        let mut socket = dial(endpoint).await?;
        socket.set_nodelay(true)?;
        let peer = socket.peer_addr()?;
        let greeting: &[u8] = if endpoint.encryption == Encryption::StartTls {
            start_tls(&mut socket, hello).await?;
            b"220 ready\r\n"
        } else {
            b""
        };
        let socket = if endpoint.encryption == Encryption::None {
            Either::Left(socket)
        } else {
            let name = ServerName::try_from(endpoint.host.clone()).map_err(io::Error::other)?;
            let tls = TlsConnector::from(Arc::new(tls_config(authorities).map_err(io::Error::other)?));
            Either::Right(tls.connect(name, socket).await?)
        };
        Ok(Self { socket: BufReader::new(socket), peer, greeting, column: 0 })
    }
}

/// Connects to the first reachable address. Each has its own timeout, so that an unreachable one does not prevent
/// trying the others.
async fn dial(endpoint: &Endpoint) -> io::Result<TcpStream> {
    let addresses: Vec<SocketAddr> = lookup_host((endpoint.host.clone(), endpoint.port)).await?.collect();
    let mut result = Err(io::Error::other("the host name resolved to no addresses"));
    for address in addresses {
        let connected = timeout(limits::SMTP_CONNECT_TIMEOUT, TcpStream::connect(address)).await;
        result = connected.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        if result.is_ok() {
            break;
        }
    }
    result
}

/// Negotiates STARTTLS. Any plaintext after the last reply is discarded with the read buffer, as RFC 3207 §4.2
/// requires.
async fn start_tls(socket: &mut TcpStream, hello: &ClientId) -> io::Result<()> {
    let (reader, mut writer) = socket.split();
    let mut lines = BufReader::new(reader.take(limits::SMTP_PLAINTEXT_BYTES)).lines();
    for command in [String::new(), format!("EHLO {hello}\r\n"), "STARTTLS\r\n".to_owned()] {
        writer.write_all(command.as_bytes()).await?;
        loop {
            let line = lines.next_line().await?.unwrap_or_else(|| "connection closed".to_owned());
            if !line.starts_with('2') {
                return Err(io::Error::other(format!("STARTTLS failed: {line:.500}")));
            }
            if line.as_bytes().get(CODE_DIGITS) != Some(&b'-') {
                break;
            }
        }
    }
    Ok(())
}

impl AsyncTokioStream for Stream {
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.peer)
    }
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if !this.greeting.is_empty() {
            return Pin::new(&mut this.greeting).poll_read(context, out);
        }
        let received = ready!(Pin::new(&mut this.socket).poll_fill_buf(context))?;
        let mut used = 0_usize;
        while out.remaining() > 0
            && let Some(&byte) = received.get(used)
        {
            let is_bare = this.column == CODE_DIGITS && byte == b'\r';
            out.put_slice(&[if is_bare { b' ' } else { byte }]);
            used += usize::from(!is_bare);
            this.column = if byte == b'\n' { 0 } else { this.column + 1 };
        }
        AsyncBufRead::consume(Pin::new(&mut this.socket), used);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().socket).poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().socket).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().socket).poll_shutdown(context)
    }
}
