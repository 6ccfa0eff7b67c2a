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
        return Err(io::Error::other("invalid CSTA frame: send two zero bytes, the length and a four-digit invoke ID"));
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

#[cfg(test)]
mod tests {
    use super::*;

    const FRAME: &[u8] = b"\0\0\0\x0c0042<a/>";

    #[test]
    fn only_complete_frames_are_consumed() {
        for length in 0..FRAME.len() {
            let mut input = BytesMut::from(&FRAME[..length]);
            assert_eq!(decode(&mut input).expect("a valid prefix"), None);
            assert_eq!(input.len(), length);
        }
        let mut input = BytesMut::from(&FRAME.repeat(2)[..]);
        assert_eq!(decode(&mut input).expect("valid"), Some((*b"0042", BytesMut::from("<a/>"))));
        assert_eq!(&input[..], FRAME);
    }

    #[test]
    fn invalid_headers_are_refused() {
        for header in [b"\0\x01\0\x080001", b"\0\0\0\x070001", b"\0\0\0\x0800a1", b"GET / HT"] {
            assert!(decode(&mut BytesMut::from(&header[..])).is_err(), "{header:?}");
        }
    }

    #[test]
    fn length_includes_the_header() {
        let mut output = Vec::new();
        encode(&mut output, *b"0042", b"<a/>").expect("fits");
        assert!(encode(&mut output, EVENT, &[b' '; 65_528]).is_err());
        assert_eq!(output, FRAME);
        encode(&mut output, EVENT, &[b' '; 65_527]).expect("fits");
        assert!(output[FRAME.len()..].starts_with(b"\0\0\xff\xff9999"));
    }
}
