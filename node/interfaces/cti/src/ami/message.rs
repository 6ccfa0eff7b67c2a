//! The AMI wire format: `Name: value` lines, terminated by an empty line.

use std::fmt::{Display, Write as _};
use std::io;

use bytes::{Buf, BytesMut};

/// Maximum request size. A longer request closes the connection.
pub const REQUEST_BYTES: usize = 16 * 1_024;

#[derive(Debug, PartialEq, Eq)]
pub struct Request(Vec<(String, String)>);

/// Takes the next complete request from the buffer. Like Asterisk, it accepts bare line feeds and skips lines without a
/// colon.
///
/// # Errors
/// Fails if the request is too long or not UTF-8.
pub fn decode(buffer: &mut BytesMut) -> io::Result<Option<Request>> {
    let blank = buffer.iter().take_while(|byte| matches!(byte, b'\r' | b'\n')).count();
    buffer.advance(blank);
    let mut length = 0;
    let is_complete = buffer.split_inclusive(|byte| *byte == b'\n').any(|line| {
        length += line.len();
        matches!(line, [b'\n'] | [b'\r', b'\n'])
    });
    let invalid = |what: String| io::Error::new(io::ErrorKind::InvalidData, what);
    if length > REQUEST_BYTES {
        return Err(invalid(format!("Message exceeds {REQUEST_BYTES} bytes")));
    }
    if !is_complete {
        return Ok(None);
    }
    let bytes = buffer.split_to(length);
    let text = std::str::from_utf8(&bytes).map_err(|_| invalid("Message is not valid UTF-8".to_owned()))?;
    let headers = text.lines().filter_map(|line| line.split_once(':'));
    Ok(Some(Request(headers.map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned())).collect())))
}

impl Request {
    /// All headers, in order.
    pub fn headers(&self) -> &[(String, String)] {
        &self.0
    }

    /// The non-empty values of a header. Names are case-insensitive.
    pub fn all(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter(move |(key, value)| key.eq_ignore_ascii_case(name) && !value.is_empty())
            .map(|(_, value)| value.as_str())
    }

    /// The first non-empty value of a header.
    pub fn get(&self, name: &'static str) -> Option<&str> {
        self.all(name).next()
    }
}

/// Parses a boolean in any spelling that Asterisk accepts.
pub fn parse_bool(value: &str) -> Option<bool> {
    match value.to_ascii_lowercase().as_str() {
        "yes" | "true" | "y" | "t" | "1" | "on" => Some(true),
        "no" | "false" | "n" | "f" | "0" | "off" => Some(false),
        _ => None,
    }
}

/// Appends a message to a buffer, and terminates it on drop.
pub struct Message<'b>(&'b mut String);

impl<'b> Message<'b> {
    /// Starts a message; `kind` is `Response` or `Event`.
    pub fn new(buffer: &'b mut String, kind: &str, name: &str) -> Self {
        let mut message = Self(buffer);
        message.put(kind, name);
        message
    }

    /// Adds a header. Control characters and Unicode line separators become spaces, to prevent header injection.
    pub fn put(&mut self, name: &str, value: impl Display) -> &mut Self {
        self.0.push_str(name);
        self.0.push_str(": ");
        let start = self.0.len();
        let _ = write!(self.0, "{value}");
        let is_break = |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}');
        let is_plain = self.0.as_bytes()[start..].iter().all(|byte| matches!(byte, b' '..=b'~'));
        if !is_plain && self.0[start..].contains(is_break) {
            let value = self.0.split_off(start);
            self.0.push_str(&value.replace(is_break, " "));
        }
        self.0.push_str("\r\n");
        self
    }

    /// Adds a header whose name has a prefix, such as `Dest`.
    pub fn put_prefixed(&mut self, prefix: &str, name: &str, value: impl Display) -> &mut Self {
        self.0.push_str(prefix);
        self.put(name, value)
    }
}

impl Drop for Message<'_> {
    fn drop(&mut self) {
        self.0.push_str("\r\n");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_survive_any_fragmentation() {
        let wire = "\r\nACTION:Setvar\r\nValue: 王: 伟\r\nnoise\r\n\r\naction: Ping\n\n".as_bytes();
        for size in 1..wire.len() {
            let (mut buffer, mut requests) = (BytesMut::new(), Vec::new());
            for chunk in wire.chunks(size) {
                buffer.extend_from_slice(chunk);
                requests.extend(std::iter::from_fn(|| decode(&mut buffer).expect("valid")));
            }
            let values: Vec<_> = requests.iter().map(|request| (request.get("Action"), request.get("Value"))).collect();
            assert_eq!(values, [(Some("Setvar"), Some("王: 伟")), (Some("Ping"), None)]);
        }
    }

    #[test]
    fn decoder_handles_partial_oversized_and_non_utf8_requests() {
        let padded = |length: usize| format!("A: {}\n\n", "x".repeat(length - 5)).into_bytes();
        let too_long = Err("Message exceeds 16384 bytes");
        for (wire, expected) in [
            (b"\r\n\r\n".to_vec(), Ok(false)),
            (b"Action: Ping\r\n\r".to_vec(), Ok(false)),
            (padded(REQUEST_BYTES), Ok(true)),
            (padded(REQUEST_BYTES + 1), too_long),
            (vec![b'x'; REQUEST_BYTES + 1], too_long),
            (b"A: \xfc\r\n\r\n".to_vec(), Err("Message is not valid UTF-8")),
        ] {
            let decoded = decode(&mut BytesMut::from(&wire[..]))
                .map(|request| request.is_some())
                .map_err(|error| error.to_string());
            assert_eq!(decoded, expected.map_err(str::to_owned), "{}", wire.len());
        }
    }

    #[test]
    fn repeated_headers_keep_their_order() {
        let mut wire = BytesMut::from("Variable:\r\nvariable: a=1\r\nVARIABLE : b=2 \r\n\r\n");
        let request = decode(&mut wire).expect("valid").expect("complete");
        assert_eq!(Vec::from_iter(request.all("Variable")), ["a=1", "b=2"]);
    }

    #[test]
    fn a_value_cannot_inject_a_header() {
        let mut text = String::new();
        Message::new(&mut text, "Event", "Newchannel").put("CallerIDName", "王\r\nEvent: Hangup\u{2028}");
        assert_eq!(text, "Event: Newchannel\r\nCallerIDName: 王  Event: Hangup \r\n\r\n");
    }
}
