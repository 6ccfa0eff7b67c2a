//! Fuzzes the AMI parser: splitting the input into chunks must not change the parsed requests, and no value may inject
//! a header.

#[path = "../../../node/interfaces/cti/src/ami/message.rs"]
#[allow(dead_code, reason = "the server uses the rest")]
mod message;

use bytes::BytesMut;

use self::message::{Message, Request, decode};

pub fn requests(input: &[u8]) {
    assert_eq!(decode_all(input, 7), decode_all(input, usize::MAX));
    let mut written = String::new();
    Message::new(&mut written, "Event", "Newchannel").put("CallerIDName", String::from_utf8_lossy(input));
    assert_eq!(written.matches(['\r', '\n']).count(), 6, "{written:?}");
}

fn decode_all(input: &[u8], chunk_bytes: usize) -> Vec<Request> {
    let (mut buffer, mut requests) = (BytesMut::new(), Vec::new());
    for chunk in input.chunks(chunk_bytes) {
        buffer.extend_from_slice(chunk);
        while let Some(decoded) = decode(&mut buffer).transpose() {
            let Ok(request) = decoded else {
                return requests;
            };
            requests.push(request);
        }
    }
    requests
}
