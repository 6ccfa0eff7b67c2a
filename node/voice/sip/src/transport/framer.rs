//! Frames a byte stream into messages by Content-Length (RFC 3261 §18.3, RFC 5626 §3.5.1).

use crate::limits;
use crate::message::{ParseError, parse_length};

#[derive(Debug, PartialEq, Eq)]
pub enum Frame {
    Message(Vec<u8>),
    /// A double-CRLF keepalive; the peer expects a CRLF pong.
    Ping,
}

/// The unread part of one stream; never longer than one message and one read.
#[derive(Debug, Default)]
pub struct Framer {
    buffer: Vec<u8>,
    scanned: usize,
}

impl Framer {
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// True when only part of a message has been read.
    #[must_use]
    pub fn is_partial(&self) -> bool {
        !self.buffer.is_empty()
    }

    /// The next frame, or `None` until more is read.
    ///
    /// # Errors
    /// [`ParseError`] when the stream cannot be framed; it must be closed then.
    pub fn next_frame(&mut self) -> Result<Option<Frame>, ParseError> {
        if self.buffer.starts_with(b"\r\n\r\n") {
            self.buffer.drain(..4);
            self.scanned = 0;
            return Ok(Some(Frame::Ping));
        }
        // Ignore a lone CRLF before a message, or a pong (RFC 3261 §7.5).
        if self.buffer.starts_with(b"\r\n") && self.buffer.len() > 3 {
            self.buffer.drain(..2);
            self.scanned = 0;
            return self.next_frame_after_crlf();
        }
        // This may be the start of a ping that is split across reads.
        if self.buffer == b"\r\n" || self.buffer == b"\r\n\r" {
            return Ok(None);
        }
        self.next_message()
    }

    fn next_frame_after_crlf(&mut self) -> Result<Option<Frame>, ParseError> {
        while self.buffer.starts_with(b"\r\n") {
            self.buffer.drain(..2);
        }
        self.next_message()
    }

    fn next_message(&mut self) -> Result<Option<Frame>, ParseError> {
        // Back up three bytes, since the blank line may straddle two reads.
        let from = self.scanned.saturating_sub(3);
        let found = self.buffer.get(from..).and_then(|rest| rest.windows(4).position(|w| w == b"\r\n\r\n"));
        let Some(found) = found else {
            self.scanned = self.buffer.len();
            if self.buffer.len() > limits::MESSAGE_BYTES_MAX {
                return Err(ParseError::new("message too large", None));
            }
            return Ok(None);
        };
        let head_len = from + found + 4;
        self.scanned = from + found;
        let length = parse_length(self.buffer.get(..head_len).unwrap_or_default())?;
        let end = head_len + length;
        if end > limits::MESSAGE_BYTES_MAX {
            return Err(ParseError::new("message too large", None));
        }
        if self.buffer.len() < end {
            return Ok(None);
        }
        self.scanned = 0;
        Ok(Some(Frame::Message(self.buffer.drain(..end).collect())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MESSAGE: &[u8] = b"OPTIONS sip:a SIP/2.0\r\nContent-Length: 4\r\n\r\nbody";

    fn frames(framer: &mut Framer) -> Vec<Frame> {
        std::iter::from_fn(|| framer.next_frame().expect("valid framing")).collect()
    }

    #[test]
    fn reassembles_messages_for_any_chunk_size() {
        let mut stream = Vec::new();
        stream.extend_from_slice(b"\r\n");
        stream.extend_from_slice(MESSAGE);
        stream.extend_from_slice(MESSAGE);
        for chunk_size in 1..stream.len() {
            let mut framer = Framer::new();
            let mut out = Vec::new();
            for part in stream.chunks(chunk_size) {
                framer.push(part);
                out.extend(frames(&mut framer));
            }
            assert_eq!(out.len(), 2, "chunk size {chunk_size}");
            assert!(out.iter().all(|f| *f == Frame::Message(MESSAGE.to_vec())));
            assert!(!framer.is_partial());
        }
    }

    #[test]
    fn double_crlf_is_ping_and_bad_length_is_fatal() {
        let mut framer = Framer::new();
        framer.push(b"\r\n\r\n");
        assert_eq!(frames(&mut framer), vec![Frame::Ping]);
        framer.push(b"OPTIONS sip:a SIP/2.0\r\n\r\n");
        assert!(framer.next_frame().is_err());
        let mut framer = Framer::new();
        framer.push(b"OPTIONS sip:a SIP/2.0\r\nl: 99999999\r\n\r\n");
        assert!(framer.next_frame().is_err());
        let mut framer = Framer::new();
        framer.push(&vec![b'x'; limits::MESSAGE_BYTES_MAX + 1]);
        assert!(framer.next_frame().is_err());
    }
}
