//! Parses and validates messages (RFC 3261 §7, §18.3; tested with the messages of RFC 4475).
//!
//! Two steps: framing (start line, header lines, body), then validation. A message that fails validation gets one
//! [`repair`] attempt. A request that still fails is answered with `RejectedMessage::response` if it has a return
//! address.

use super::address::{NameAddr, Via, param_of, split_list};
use super::build::response_to;
use super::text::{TOKEN, split_before, split_once, trim};
use super::{HeaderName, Headers, Message, Method, Request, Response, Uri, repair};
use crate::limits;
use bytes::Bytes;
use std::borrow::Cow;
use std::sync::LazyLock;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}{}", header.as_deref().map(|h| format!(" in {h}")).unwrap_or_default())]
pub struct ParseError {
    pub reason: &'static str,
    /// The header it was found in.
    pub header: Option<String>,
}

impl ParseError {
    pub(crate) fn new(reason: &'static str, header: Option<&HeaderName>) -> Self {
        Self { reason, header: header.map(|h| h.as_str().to_owned()) }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RejectedMessage {
    pub error: ParseError,
    /// The response to send, if the message is a request with a usable return address.
    pub response: Option<Box<Response>>,
}

impl From<ParseError> for RejectedMessage {
    fn from(error: ParseError) -> Self {
        Self { error, response: None }
    }
}

/// Parses one datagram or one stream frame.
///
/// # Errors
/// [`RejectedMessage`] with the error, and the 400 or 505 to send if one can be built.
pub fn parse(bytes: &[u8]) -> Result<Message, RejectedMessage> {
    if bytes.len() > limits::MESSAGE_BYTES_MAX {
        return Err(ParseError::new("message too large", None).into());
    }
    let bytes = bytes.trim_ascii_start();
    let repaired = repair::line_endings(bytes);
    let bytes = repaired.as_deref().unwrap_or(bytes);
    let end = head_end(bytes);
    let (head, body) = end.and_then(|end| bytes.split_at_checked(end)).unwrap_or((bytes, &[]));
    // Fast path: nearly every message is valid UTF-8.
    let head = str::from_utf8(head).map_or_else(|_| String::from_utf8_lossy(head), Cow::Borrowed);
    let (start, mut rest) = match first_line(&head) {
        Some((start, rest)) => (start, Cow::Borrowed(rest)),
        None => return Err(ParseError::new("no start line", None).into()),
    };
    if may_be_folded(&rest) {
        rest = Cow::Owned(unfold(&rest));
    }
    let (headers, mut first_error) = header_lines(&rest);
    if end.is_none() {
        first_error.get_or_insert(ParseError::new("no end of headers", None));
    }
    if let Some(line) = start.strip_prefix("SIP/") {
        if let Some(error) = first_error {
            return Err(error.into());
        }
        return parse_response(line, headers, body).map(Message::Response);
    }
    parse_request(start, headers, body, first_error).map(Message::Request)
}

/// The declared Content-Length of a head (everything up to the blank line), for stream framing.
///
/// # Errors
/// [`ParseError`] when it is missing, repeated with another value, or not a number in bounds.
pub fn parse_length(head: &[u8]) -> Result<usize, ParseError> {
    let head = String::from_utf8_lossy(head);
    let (_, rest) = head.split_once("\r\n").unwrap_or((&head, ""));
    let rest = unfold(rest);
    let mut found = None;
    for line in rest.split("\r\n") {
        let Some((name, value)) = line.split_once(':') else {
            continue;
        };
        if HeaderName::from_text(name.trim()) == HeaderName::ContentLength {
            let length = parse_content_length(value)?;
            // Conflicting lengths would make the frame boundary ambiguous.
            if found.is_some_and(|other| other != length) {
                return Err(length_error("conflicting values"));
            }
            found = Some(length);
        }
    }
    found.ok_or(length_error("missing on a stream transport"))
}

fn length_error(reason: &'static str) -> ParseError {
    ParseError::new(reason, Some(&HeaderName::ContentLength))
}

fn parse_content_length(value: &str) -> Result<usize, ParseError> {
    let value = value.trim();
    if value.is_empty() || !value.bytes().all(|b| b.is_ascii_digit()) {
        return Err(length_error("not a number"));
    }
    match value.parse::<usize>() {
        Ok(length) if length <= limits::MESSAGE_BYTES_MAX => Ok(length),
        _ => Err(length_error("too large")),
    }
}

/// Index right after the blank line.
pub(crate) fn head_end(bytes: &[u8]) -> Option<usize> {
    static BLANK_LINE: LazyLock<memchr::memmem::Finder<'_>> = LazyLock::new(|| memchr::memmem::Finder::new("\r\n\r\n"));
    Some(BLANK_LINE.find(bytes)? + 4)
}

/// The lines of a head. Only CRLF ends a line: a lone CR or LF stays in its value and becomes a
/// space there.
fn lines(text: &str) -> impl Iterator<Item = &str> {
    let mut rest = text;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let (line, tail) = first_line(rest).unwrap_or((rest, ""));
        rest = tail;
        Some(line)
    })
}

/// Splits at the first CRLF.
fn first_line(text: &str) -> Option<(&str, &str)> {
    memchr::memchr_iter(b'\n', text.as_bytes()).find_map(|at| {
        let line = text.get(..at)?.strip_suffix('\r')?;
        Some((line, text.get(at + 1..)?))
    })
}

/// False if no line is folded. Does not short-circuit, so that the scan can be vectorised.
fn may_be_folded(text: &str) -> bool {
    let bytes = text.as_bytes();
    let pairs = bytes.iter().zip(bytes.get(1..).unwrap_or_default());
    pairs.fold(false, |found, (byte, next)| found | ((*byte == b'\n') & ((*next == b' ') | (*next == b'\t'))))
}

/// Joins folded lines (RFC 3261 §7.3.1).
fn unfold(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for line in text.split_inclusive("\r\n") {
        if line.starts_with([' ', '\t']) && out.ends_with("\r\n") {
            out.truncate(out.len() - 2);
            out.push(' ');
            out.push_str(line.trim_start_matches([' ', '\t']));
        } else {
            out.push_str(line);
        }
    }
    out
}

/// Parses header lines, skipping those without a valid name. Continues after an error and returns the first, so that a
/// request can still be answered.
fn header_lines(text: &str) -> (Headers, Option<ParseError>) {
    // Only values are stored in this buffer, so sizing it for the whole text leaves room for the source address that is
    // later added to Via.
    let mut headers = Headers::with_capacity(text.len());
    let mut first_error = None;
    for line in lines(text) {
        let Some((name, value)) = header_line(line) else {
            continue;
        };
        if headers.len() >= limits::HEADERS_MAX {
            first_error.get_or_insert(ParseError::new("too many headers", None));
            break;
        }
        if value.len() > limits::HEADER_BYTES_MAX {
            first_error.get_or_insert(ParseError::new("value too long", Some(&name)));
        } else {
            headers.push(name, trim(value));
        }
    }
    (headers, first_error)
}

fn header_line(line: &str) -> Option<(HeaderName, &str)> {
    let (name, value) = split_once(line, b':')?;
    let name = name.trim_end();
    (!name.is_empty() && TOKEN.matches_all(name)).then(|| (HeaderName::from_text(name), value))
}

fn parse_response(line: &str, mut headers: Headers, body: &[u8]) -> Result<Response, RejectedMessage> {
    let (version, rest) = line.split_once(' ').unwrap_or((line, ""));
    if version != "2.0" {
        return Err(ParseError::new("unknown protocol version", None).into());
    }
    let (code, reason) = rest.split_once(' ').unwrap_or((rest, ""));
    let status = match (code.len(), code.parse::<u16>()) {
        (3, Ok(status)) if (100..700).contains(&status) => status,
        _ => return Err(ParseError::new("malformed status code", None).into()),
    };
    let check = |headers: &Headers| check_common(headers).and_then(|()| body_of(headers, body));
    let body = check(&headers).or_else(|_| {
        headers = repair::repair_headers(&headers);
        check(&headers)
    })?;
    Ok(Response { status, reason: reason.to_owned(), headers, body })
}

fn parse_request(
    start: &str,
    headers: Headers,
    body: &[u8],
    first_error: Option<ParseError>,
) -> Result<Request, RejectedMessage> {
    let version_at = start.as_bytes().windows(4).rposition(|window| window == b"SIP/");
    let version_at = version_at.ok_or(ParseError::new("not SIP", None))?;
    let version = start.get(version_at..).unwrap_or("");
    let method = Method::from_name(split_before(start, b' ').0);
    let mut request = Request { method, uri: Uri::sip(None, "", None), headers, body: Bytes::new() };
    let is_valid_method = TOKEN.matches_all(request.method.as_str());
    if request.method.as_str().is_empty() || !is_valid_method {
        return Err(ParseError::new("malformed method", None).into());
    }
    let digits = version.strip_prefix("SIP/").unwrap_or("").trim_end();
    if digits != "2.0" {
        return Err(reject(&request, 505, ParseError::new("unknown protocol version", None)));
    }
    if start.len() > limits::URI_BYTES_MAX + request.method.as_str().len() + "  SIP/2.0".len() {
        let error = ParseError::new("Request-URI too long", None);
        return Err(reject(&request, 414, error));
    }
    match first_error.map_or(Ok(()), Err).and_then(|()| request_uri(start)).and_then(|uri| {
        request.uri = uri;
        validate_and_extract_body(&mut request, body)
    }) {
        Ok(body) => {
            request.body = body;
            Ok(request)
        }
        Err(error) => Err(reject(&request, 400, error)),
    }
}

fn validate_and_extract_body(request: &mut Request, body: &[u8]) -> Result<Bytes, ParseError> {
    let check = |request: &Request| check_request(request).and_then(|()| body_of(&request.headers, body));
    check(request).or_else(|error| {
        // An out-of-dialog OPTIONS cannot fail a call, so report its error instead of repairing it.
        if request.method == Method::Options && request.headers.to_tag().is_none() {
            return Err(error);
        }
        request.headers = repair::repair_headers(&request.headers);
        check(request)
    })
}

fn request_uri(start: &str) -> Result<Uri, ParseError> {
    let after_method = split_once(start, b' ').map(|(_, rest)| rest);
    let Some((uri, "SIP/2.0")) = after_method.and_then(|rest| split_once(rest, b' ')) else {
        return Err(ParseError::new("malformed request line", None));
    };
    let uri = repair::repair_uri(uri).ok_or(ParseError::new("malformed Request-URI", None))?;
    if uri.headers.is_empty() { Ok(uri) } else { Err(ParseError::new("Request-URI with headers", None)) }
}

/// Rejects an invalid request, with an error response if it has a usable return address.
fn reject(request: &Request, status: u16, error: ParseError) -> RejectedMessage {
    let headers = &request.headers;
    let answerable = request.method != Method::Ack
        && headers.get(&HeaderName::Via).is_some()
        && [HeaderName::CSeq, HeaderName::CallId, HeaderName::From, HeaderName::To]
            .iter()
            .any(|name| headers.get(name).is_some());
    let response = answerable.then(|| {
        let text = if status == 400 { format!("Bad Request - {error}") } else { String::new() };
        Box::new(response_to(request, status, &text, None))
    });
    RejectedMessage { error, response }
}

fn check_request(request: &Request) -> Result<(), ParseError> {
    let headers = &request.headers;
    check_common(headers)?;
    let cseq = headers.cseq();
    if cseq.is_none_or(|cseq| cseq.method != request.method) {
        return Err(ParseError::new("method mismatch", Some(&HeaderName::CSeq)));
    }
    let single = [HeaderName::MaxForwards, HeaderName::Expires, HeaderName::ContentType];
    check_single(headers, &single)?;
    if let Some(value) = headers.get(&HeaderName::MaxForwards) {
        let in_range = value.parse::<u32>().is_ok_and(|n| n <= 255);
        if !in_range {
            return Err(ParseError::new("out of range", Some(&HeaderName::MaxForwards)));
        }
    }
    if headers.get(&HeaderName::Expires).is_some() && headers.expires().is_none() {
        return Err(ParseError::new("not a number", Some(&HeaderName::Expires)));
    }
    check_addresses(request)
}

fn check_addresses(request: &Request) -> Result<(), ParseError> {
    let headers = &request.headers;
    for (name, max_values) in [
        (HeaderName::Contact, limits::CONTACTS_MAX),
        (HeaderName::Route, limits::ROUTES_MAX),
        (HeaderName::RecordRoute, limits::ROUTES_MAX),
    ] {
        if headers.get(&name).is_none() {
            continue;
        }
        let values = headers.list(&name);
        if values.len() > max_values {
            return Err(ParseError::new("too many values", Some(&name)));
        }
        let bytes: usize = values.iter().map(|value| value.len()).sum();
        if name != HeaderName::Contact && bytes > limits::ROUTE_BYTES_MAX {
            return Err(ParseError::new("value too long", Some(&name)));
        }
        for value in values {
            let is_wildcard = value == "*" && request.method == Method::Register;
            if is_wildcard && name == HeaderName::Contact {
                continue;
            }
            check_address(value, &name)?;
            let tail = value.rsplit('>').next().unwrap_or("");
            let (_, tail) = split_before(tail, b';');
            let expires = param_of(tail, "expires").flatten();
            if expires.is_some_and(|text| text.parse::<u32>().is_err()) {
                return Err(ParseError::new("expires out of range", Some(&name)));
            }
        }
    }
    Ok(())
}

/// Checks that an address is well formed and not longer than what may be stored.
fn check_address(value: &str, name: &HeaderName) -> Result<(), ParseError> {
    match NameAddr::len_without_name(value) {
        None => Err(ParseError::new("malformed address", Some(name))),
        Some(length) if length > limits::URI_BYTES_MAX => Err(ParseError::new("address too long", Some(name))),
        Some(_) => Ok(()),
    }
}

/// Checks the headers that every message must have exactly once and well formed.
fn check_common(headers: &Headers) -> Result<(), ParseError> {
    let required = [HeaderName::From, HeaderName::To, HeaderName::CallId, HeaderName::CSeq];
    check_single(headers, &required)?;
    for name in &required {
        if headers.get(name).is_none_or(str::is_empty) {
            return Err(ParseError::new("missing", Some(name)));
        }
    }
    for name in [HeaderName::From, HeaderName::To] {
        check_address(headers.get(&name).unwrap_or(""), &name)?;
    }
    if headers.cseq().is_none() {
        return Err(ParseError::new("malformed value", Some(&HeaderName::CSeq)));
    }
    let call_id = headers.call_id();
    if call_id.len() > limits::CALL_ID_BYTES_MAX {
        return Err(ParseError::new("value too long", Some(&HeaderName::CallId)));
    }
    let (mut vias, mut are_valid) = (0, true);
    for via in headers.get_all(&HeaderName::Via).flat_map(split_list) {
        vias += 1;
        if vias > limits::VIAS_MAX {
            return Err(ParseError::new("too many values", Some(&HeaderName::Via)));
        }
        // Only the top Via is validated; the rest are just echoed.
        are_valid = are_valid && (vias > 1 || Via::is_valid(via));
    }
    if vias == 0 {
        return Err(ParseError::new("missing", Some(&HeaderName::Via)));
    }
    if !are_valid {
        return Err(ParseError::new("malformed value", Some(&HeaderName::Via)));
    }
    Ok(())
}

fn check_single(headers: &Headers, names: &[HeaderName]) -> Result<(), ParseError> {
    for name in names {
        if headers.get_all(name).count() > 1 {
            return Err(ParseError::new("more than one", Some(name)));
        }
    }
    Ok(())
}

/// Truncates the body to its declared length (RFC 3261 §18.3).
fn body_of(headers: &Headers, body: &[u8]) -> Result<Bytes, ParseError> {
    let mut declared = None;
    for value in headers.get_all(&HeaderName::ContentLength) {
        let length = parse_content_length(value)?;
        if declared.is_some() {
            return Err(length_error("more than one"));
        }
        declared = Some(length);
    }
    // Content-Length is optional in a datagram; on a stream, the framer has already required it.
    let length = declared.unwrap_or(body.len());
    body.get(..length).map(Bytes::copy_from_slice).ok_or_else(|| length_error("larger than the message"))
}
