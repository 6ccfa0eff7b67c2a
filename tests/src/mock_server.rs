//! Building blocks for mock servers: a thread-per-connection listener, HTTP/1.1 framing and SMPP framing.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream, ToSocketAddrs};
use std::sync::Arc;

use serde_json::Value;

/// Serves each connection on its own thread, until the process exits.
pub fn serve(address: impl ToSocketAddrs, session: impl Fn(&TcpStream) -> io::Result<()> + Send + Sync + 'static) {
    let listener = TcpListener::bind(address).expect("the port is free");
    let session = Arc::new(session);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let session = Arc::clone(&session);
            std::thread::spawn(move || stream.set_nodelay(true).and_then(|()| session(&stream)));
        }
    });
}

/// Serves HTTP with keep-alive. `None` closes the connection without a response.
pub fn serve_http(address: impl ToSocketAddrs, handler: impl Fn(Request) -> Option<Response> + Send + Sync + 'static) {
    serve(address, move |stream| {
        let mut reader = BufReader::new(stream);
        while let Some(response) = handler(Request::read(&mut reader)?) {
            response.write(stream)?;
        }
        Ok(())
    });
}

/// An HTTP request.
pub struct Request {
    /// Such as `POST`.
    pub method: String,
    /// Without the query.
    pub path: String,
    /// By lower-case name.
    pub headers: BTreeMap<String, String>,
    /// Empty without a `Content-Length`.
    pub body: Vec<u8>,
}

impl Request {
    /// Reads the next request, or fails at the end of the connection.
    pub fn read(reader: &mut impl BufRead) -> io::Result<Self> {
        let mut lines = reader.by_ref().lines().map_while(Result::ok);
        let start = lines.next().ok_or(io::ErrorKind::UnexpectedEof)?;
        let headers: BTreeMap<String, String> = lines
            .map_while(|line| {
                let (name, value) = line.split_once(':')?;
                Some((name.to_lowercase(), value.trim().to_owned()))
            })
            .collect();
        let length = headers.get("content-length").and_then(|length| length.parse().ok());
        let mut body = vec![0; length.unwrap_or(0)];
        reader.read_exact(&mut body)?;
        let mut parts = start.split([' ', '?']).map(str::to_owned);
        Ok(Self { method: parts.next().unwrap_or_default(), path: parts.next().unwrap_or_default(), headers, body })
    }

    /// The body as JSON, or null.
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }
}

/// An HTTP response.
pub struct Response {
    status: u16,
    headers: String,
    body: Vec<u8>,
}

impl Response {
    /// A response with no extra headers.
    pub fn new(status: u16, body: impl Into<Vec<u8>>) -> Self {
        Self { status, headers: String::new(), body: body.into() }
    }

    /// Adds a header.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl std::fmt::Display) -> Self {
        self.headers += &format!("{name}: {value}\r\n");
        self
    }

    /// Sends it in one write.
    pub fn write(&self, mut stream: &TcpStream) -> io::Result<()> {
        let Self { status, headers, body } = self;
        let head = format!("HTTP/1.1 {status} Mock\r\n{headers}Content-Length: {}\r\n\r\n", body.len());
        stream.write_all(&[head.as_bytes(), body.as_slice()].concat())
    }
}

/// An SMPP 3.4 PDU.
pub struct Pdu {
    /// `command_id` (§5.1.2.1).
    pub command: u32,
    /// `command_status` (§5.1.3).
    pub status: u32,
    /// `sequence_number`.
    pub sequence: u32,
    /// Everything after the header.
    pub body: Vec<u8>,
}

impl Pdu {
    /// `submit_sm`.
    pub const SUBMIT_SM: u32 = 4;
    /// `deliver_sm`.
    pub const DELIVER_SM: u32 = 5;
    /// `bind_transceiver`.
    pub const BIND_TRANSCEIVER: u32 = 9;
    /// The bit that marks a response.
    pub const RESPONSE: u32 = 0x8000_0000;

    /// Reads the next PDU.
    pub fn read(mut stream: &TcpStream) -> io::Result<Self> {
        let mut header = [[0; 4]; 4];
        stream.read_exact(header.as_flattened_mut())?;
        let [length, command, status, sequence] = header.map(u32::from_be_bytes);
        let mut body = vec![0; length as usize - 16];
        stream.read_exact(&mut body)?;
        Ok(Self { command, status, sequence, body })
    }

    /// The response to this PDU.
    pub fn response(&self, status: u32, body: &str) -> Self {
        Self { command: self.command | Self::RESPONSE, status, sequence: self.sequence, body: body.into() }
    }

    /// Sends it in one write.
    pub fn write(&self, mut stream: &TcpStream) -> io::Result<()> {
        let length = u32::try_from(16 + self.body.len()).expect("a short PDU");
        let header = [length, self.command, self.status, self.sequence].map(u32::to_be_bytes);
        stream.write_all(&[header.as_flattened(), self.body.as_slice()].concat())
    }
}
