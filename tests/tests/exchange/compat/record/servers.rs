//! The far ends of the site's integrations.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};

use strowger_tests::poll::eventually;

use super::JOB_TIMEOUT;

/// Command ids (SMPP 3.4, 5.1.2.1).
const BIND_TRANSCEIVER: u32 = 9;
const DELIVER_SM: u32 = 5;
const RESPONSE: u32 = 0x8000_0000;

/// A speech-to-text engine, a messenger bridge, and a webhook receiver that rejects everything.
pub fn serve_http() {
    let listener = TcpListener::bind("127.0.0.87:8000").expect("the port is free");
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            // The node retries a request that its shutdown interrupts.
            let _ = respond(&stream);
        }
    });
}

fn respond(mut stream: &TcpStream) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let lines = reader.by_ref().lines().map_while(Result::ok);
    let head: Vec<String> = lines
        .take_while(|line| !line.is_empty())
        .map(|line| line.to_lowercase())
        .collect();
    let length = head
        .iter()
        .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    reader.read_exact(&mut vec![0; length.unwrap_or(0)])?;
    let (status, body) = match head.first().is_some_and(|line| line.contains("/rejected")) {
        true => ("400 Bad Request", "{}"),
        false => ("200 OK", r#"{"text": "Cancel my order, 谢谢"}"#),
    };
    write!(
        stream,
        "HTTP/1.1 {status}\r\nConnection: close\r\n\r\n{body}"
    )
}

/// An SMSC that accepts the next bind, and delivers a message of two parts.
pub fn deliver_concatenated_sms() {
    let listener = TcpListener::bind("127.0.0.87:2775").expect("the port is free");
    listener.set_nonblocking(true).expect("a socket");
    let (stream, _) = eventually(JOB_TIMEOUT, "the node binds", || listener.accept().ok());
    stream
        .set_read_timeout(Some(JOB_TIMEOUT))
        .expect("a socket");
    let sequence = read_pdu(&stream, BIND_TRANSCEIVER);
    write_pdu(&stream, BIND_TRANSCEIVER | RESPONSE, sequence, b"smsc\0");
    for (part, text) in [(1, b"Please "), (2, b"call me")] {
        let addresses = b"\x00\x01\x018613800138000\x00\x00\x0010690\x00";
        // esm_class with UDHI, eight defaults, and sm_length.
        let options = [0x40, 0, 0, 0, 0, 0, 0, 0, 0, 13];
        let udh = [5, 0, 3, 1, 2, part];
        write_pdu(
            &stream,
            DELIVER_SM,
            u32::from(part),
            &[&addresses[..], &options, &udh, text].concat(),
        );
        read_pdu(&stream, DELIVER_SM | RESPONSE);
    }
}

fn write_pdu(mut stream: &TcpStream, command: u32, sequence: u32, body: &[u8]) {
    let length = u32::try_from(16 + body.len()).expect("a short PDU");
    let header = [length, command, 0, sequence].map(u32::to_be_bytes);
    stream
        .write_all(&[header.as_flattened(), body].concat())
        .expect("connected");
}

/// Skips to a PDU with this command id, and returns its sequence number.
fn read_pdu(mut stream: &TcpStream, wanted: u32) -> u32 {
    loop {
        let mut header = [[0; 4]; 4];
        stream.read_exact(header.as_flattened_mut()).expect("a PDU");
        let [length, command, status, sequence] = header.map(u32::from_be_bytes);
        io::copy(&mut stream.take(u64::from(length - 16)), &mut io::sink()).expect("its body");
        assert_eq!(status, 0, "command {command:#x}");
        if command == wanted {
            return sequence;
        }
    }
}
