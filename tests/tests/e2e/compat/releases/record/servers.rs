//! Mock servers for the site's integrations.

use std::net::{TcpListener, TcpStream};

use serde_json::json;
use strowger_tests::mock_server::{self, Pdu, Response};
use strowger_tests::poll::eventually;

use super::JOB_TIMEOUT;

/// A speech-to-text engine, a language model, a messenger bridge, and a webhook receiver that rejects everything.
pub fn serve_http() {
    mock_server::serve_http("127.0.0.87:8000", |request| {
        Some(match request.path.as_str() {
            "/rejected" => Response::new(400, "{}"),
            "/v1/chat/completions" => {
                let content = json!({"summary": "Asked where the order is.", "outcome": "order"}).to_string();
                let choice = json!({"message": {"role": "assistant", "content": content}, "finish_reason": "stop"});
                Response::new(200, json!({"choices": [choice]}).to_string())
            }
            _ => Response::new(200, r#"{"text": "Cancel my order, 谢谢"}"#),
        })
    });
}

/// An SMSC that accepts the next bind, and delivers a message of two parts.
pub fn deliver_concatenated_sms() {
    let listener = TcpListener::bind("127.0.0.87:2775").expect("the port is free");
    listener.set_nonblocking(true).expect("a socket");
    let (stream, _) = eventually(JOB_TIMEOUT, "the node binds", || listener.accept().ok());
    stream.set_read_timeout(Some(JOB_TIMEOUT)).expect("a socket");
    let bind = read_pdu(&stream, Pdu::BIND_TRANSCEIVER);
    bind.response(0, "smsc\0").write(&stream).expect("connected");
    for (part, text) in [(1, b"Please "), (2, b"call me")] {
        let addresses = b"\x00\x01\x018613800138000\x00\x00\x0010690\x00";
        // esm_class with UDHI, eight defaults, and sm_length.
        let options = [0x40, 0, 0, 0, 0, 0, 0, 0, 0, 13];
        let udh = [5, 0, 3, 1, 2, part];
        let pdu = Pdu {
            command: Pdu::DELIVER_SM,
            status: 0,
            sequence: u32::from(part),
            body: [&addresses[..], &options, &udh, text].concat(),
        };
        pdu.write(&stream).expect("connected");
        read_pdu(&stream, Pdu::DELIVER_SM | Pdu::RESPONSE);
    }
}

/// Skips to a PDU with this command id.
fn read_pdu(stream: &TcpStream, command: u32) -> Pdu {
    loop {
        let pdu = Pdu::read(stream).expect("a PDU");
        assert_eq!(pdu.status, 0, "command {:#x}", pdu.command);
        if pdu.command == command {
            return pdu;
        }
    }
}
