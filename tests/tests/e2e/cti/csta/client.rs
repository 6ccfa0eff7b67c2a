//! A CSTA client that shares no code with the server.

use std::collections::VecDeque;
use std::io::{Read, Write};
use std::net::{IpAddr, TcpStream};
use std::path::Path;
use std::sync::Arc;

use strowger_tests::poll::{DEADLINE, eventually};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

const NAMESPACE: &str = "http://www.ecma-international.org/standards/ecma-323/csta/ed3";

pub trait Stream: Read + Write {}
impl<T: Read + Write> Stream for T {}

pub struct Client {
    pub stream: Box<dyn Stream>,
    events: VecDeque<String>,
    invoke_id: u32,
}

impl Client {
    /// Connects over TCP, or over TLS if a CA file is given.
    pub fn connect(host: IpAddr, ca_file: Option<&Path>) -> Self {
        let port: u16 = if ca_file.is_some() { 4722 } else { 4721 };
        let socket = eventually(DEADLINE, "the CSTA port is open", || TcpStream::connect((host, port)).ok());
        socket.set_read_timeout(Some(DEADLINE)).expect("a timeout");
        let stream: Box<dyn Stream> = match ca_file {
            None => Box::new(socket),
            Some(ca_file) => {
                let mut roots = RootCertStore::empty();
                roots.add(CertificateDer::from_pem_file(ca_file).expect("PEM")).expect("a CA");
                let config = ClientConfig::builder_with_provider(Arc::new(strowger_types::tls_provider!()))
                    .with_safe_default_protocol_versions()
                    .expect("TLS versions")
                    .with_root_certificates(roots)
                    .with_no_client_auth();
                let tls = ClientConnection::new(Arc::new(config), host.into()).expect("a client");
                Box::new(StreamOwned::new(tls, socket))
            }
        };
        Self { stream, events: VecDeque::new(), invoke_id: 0 }
    }

    /// Starts a session that monitors `device`.
    pub fn monitoring(host: IpAddr, token: &str, device: &str) -> Self {
        let mut client = Self::connect(host, None);
        client.ok("StartApplicationSession", &login(token));
        client.ok("MonitorStart", &monitor(device));
        client
    }

    /// Sends a request that has no positive acknowledgement.
    pub fn notify(&mut self, service: &str, body: &str) {
        self.write(&format!("<{service} xmlns='{NAMESPACE}'>{body}</{service}>"));
    }

    /// Sends a document in one frame, and returns its invoke ID.
    fn write(&mut self, document: &str) -> String {
        self.invoke_id += 1;
        let invoke_id = format!("{:04}", self.invoke_id);
        let length = u32::try_from(document.len() + 8).expect("the length fits in u32").to_be_bytes();
        let frame = [&length[..], invoke_id.as_bytes(), document.as_bytes()].concat();
        self.stream.write_all(&frame).expect("connected");
        invoke_id
    }

    /// Sends a document, and returns the response.
    pub fn send(&mut self, document: &str) -> String {
        let invoke_id = self.write(document);
        loop {
            match self.read() {
                (id, event) if id == "9999" => self.events.push_back(event),
                (id, response) => {
                    assert_eq!(id, invoke_id);
                    return response;
                }
            }
        }
    }

    #[track_caller]
    pub fn ok(&mut self, service: &str, body: &str) -> String {
        let response = self.send(&format!("<{service} xmlns='{NAMESPACE}'>{body}</{service}>"));
        assert_eq!(root(&response).replace("PosR", "R"), format!("{service}Response"), "{response}");
        response
    }

    #[track_caller]
    pub fn fails(&mut self, service: &str, body: &str, error: &str) {
        let response = self.send(&format!("<{service} xmlns='{NAMESPACE}'>{body}</{service}>"));
        assert!(response.contains(&format!(">{error}</")), "{response}");
    }

    /// Asserts that the next events match `expected`, a comma-separated list in which each entry gives an event's name,
    /// subject device and local connection state. Returns the events' XML.
    #[track_caller]
    pub fn expect_events(&mut self, expected: &str) -> String {
        let mut documents = String::new();
        for expected in expected.split(", ") {
            let event = self.events.pop_front().unwrap_or_else(|| self.read().1);
            let fields = [
                root(&event).trim_end_matches("Event"),
                text(&event, "deviceIdentifier"),
                text(&event, "localConnectionInfo"),
            ];
            assert_eq!(fields.join(" ").trim(), expected, "{event}");
            documents.push_str(&event);
        }
        documents
    }

    fn read(&mut self) -> (String, String) {
        let mut header = [0; 8];
        self.stream.read_exact(&mut header).expect("a frame");
        assert_eq!(header[..2], [0, 0]);
        let mut body = vec![0; usize::from(u16::from_be_bytes([header[2], header[3]])) - 8];
        self.stream.read_exact(&mut body).expect("a document");
        let document = String::from_utf8(body).expect("UTF-8");
        println!("{document}");
        (String::from_utf8_lossy(&header[4..]).into_owned(), document)
    }
}

pub fn login(token: &str) -> String {
    format!(
        "<applicationInfo><applicationID/><applicationSpecificInfo>\
         <a:SessionLoginInfo xmlns:a='http://www.avaya.com/csta'><a:password>{token}</a:password><a:sessionID/>\
         </a:SessionLoginInfo></applicationSpecificInfo></applicationInfo>\
         <requestedProtocolVersions><protocolVersion>{NAMESPACE}/priv6</protocolVersion></requestedProtocolVersions>"
    )
}

pub fn monitor(device: &str) -> String {
    tag("monitorObject", &tag("deviceObject", device))
}

pub fn connection(name: &str, call: &str, device: &str) -> String {
    tag(name, &(tag("callID", call) + &tag("deviceID", device)))
}

pub fn tag(name: &str, content: &str) -> String {
    format!("<{name}>{content}</{name}>")
}

/// The content of the first element of this name; empty if there is none.
pub fn text<'d>(document: &'d str, name: &str) -> &'d str {
    let rest = document.split_once(&format!("<{name}>")).unwrap_or_default().1;
    rest.split_once(&format!("</{name}>")).unwrap_or_default().0
}

fn root(document: &str) -> &str {
    let rest = document.split_once("?><").expect("a declaration").1;
    rest.split_once(" xmlns=").expect("a namespace").0
}
