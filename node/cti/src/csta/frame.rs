//! The TCP framing of CSTA XML: two zero bytes, a 16-bit big-endian length that includes the header, a four-digit
//! invoke ID, and the document. The length field bounds every message.
//!
//! The fuzz target includes this file, so it imports nothing from the crate.

use std::io;

use bytes::{Buf, BytesMut};

const HEADER_BYTES: usize = 8;

/// Four ASCII digits that pair a response with its request.
pub type InvokeId = [u8; 4];

/// The invoke ID of unsolicited messages.
pub const EVENT: InvokeId = *b"9999";

/// Removes the first complete frame from `input`. After an error the stream cannot be resynchronised.
pub fn decode(input: &mut BytesMut) -> io::Result<Option<(InvokeId, BytesMut)>> {
    let Some(&[major, minor, high, low, invoke @ ..]) = input.first_chunk::<HEADER_BYTES>() else {
        return Ok(None);
    };
    let length = usize::from(u16::from_be_bytes([high, low]));
    if [major, minor] != [0, 0] || length < HEADER_BYTES || !invoke.iter().all(u8::is_ascii_digit) {
        return Err(io::Error::other(
            "invalid CSTA frame: send two zero bytes, the length and a four-digit invoke ID",
        ));
    }
    if input.len() < length {
        return Ok(None);
    }
    input.advance(HEADER_BYTES);
    Ok(Some((invoke, input.split_to(length - HEADER_BYTES))))
}

/// Appends a frame to `output`, unless the document is too long for one.
pub fn encode(output: &mut Vec<u8>, invoke: InvokeId, document: &[u8]) -> io::Result<()> {
    let length = u16::try_from(HEADER_BYTES + document.len())
        .map_err(|_| io::Error::other("the CSTA message exceeds 65,535 bytes"))?;
    output.extend([0, 0]);
    output.extend(length.to_be_bytes());
    output.extend(invoke);
    output.extend(document);
    Ok(())
}
