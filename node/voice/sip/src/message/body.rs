//! Finds the SDP in a message body (RFC 5621).
//!
//! Gateways and some phones send the SDP in a multipart body, alongside ISUP, a location or a picture. Other parts are
//! ignored unless they have `handling=required`. Nested parts are searched to a limited depth.

use super::address::{param_of, split_list};
use super::{HeaderName, Headers, unquote};
use std::borrow::Cow;

/// Nesting depth of multipart bodies; deeper parts are ignored.
const DEPTH_MAX: usize = 4;
/// Maximum parts parsed per body.
const PARTS_MAX: usize = 32;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum BodyContent<'a> {
    /// No SDP, and no part that we must understand.
    NoSdp,
    Sdp(&'a [u8]),
    /// A required part that we do not understand: respond with 415.
    Unsupported,
}

pub(crate) fn classify_body<'a>(headers: &Headers, body: &'a [u8]) -> BodyContent<'a> {
    if body.trim_ascii().is_empty() {
        return BodyContent::NoSdp;
    }
    let disposition = headers.get(&HeaderName::ContentDisposition);
    let encoding = headers.get(&HeaderName::ContentEncoding);
    let part = Part {
        content_type: headers.get(&HeaderName::ContentType).filter(|kind| !kind.is_empty()).map(Cow::Borrowed),
        disposition: disposition.map(Cow::Borrowed),
        // Some senders name a character set here.
        encoded: !body.starts_with(b"v=0")
            && encoding.is_some_and(|encoding| !encoding.eq_ignore_ascii_case("identity")),
        body,
    };
    // A single-part body is required unless it is marked as optional.
    match part.content(0) {
        BodyContent::NoSdp if !part.is_optional() && !part.is_multipart() => BodyContent::Unsupported,
        content => content,
    }
}

/// One part of a body, or a whole body.
struct Part<'a, 'h> {
    content_type: Option<Cow<'h, str>>,
    disposition: Option<Cow<'h, str>>,
    encoded: bool,
    body: &'a [u8],
}

impl<'a> Part<'a, '_> {
    fn media_type(&self) -> &str {
        let kind = self.content_type.as_deref().unwrap_or("application/sdp");
        kind.split(';').next().unwrap_or_default().trim()
    }

    fn param(&self, name: &str) -> Option<String> {
        let text = self.content_type.as_deref()?;
        let params = text.get(text.find(';')?..)?;
        let value = param_of(params, name)??;
        let quoted = value.strip_prefix('"').and_then(|v| v.strip_suffix('"'));
        Some(quoted.map_or_else(|| value.to_owned(), unquote))
    }

    fn is_multipart(&self) -> bool {
        let kind = self.media_type();
        kind.get(..10).is_some_and(|start| start.eq_ignore_ascii_case("multipart/"))
    }

    fn handling(&self) -> Option<&str> {
        let text = self.disposition.as_deref()?;
        param_of(text.get(text.find(';')?..)?, "handling")?
    }

    fn is_optional(&self) -> bool {
        let handling = self.handling();
        handling.is_some_and(|handling| handling.eq_ignore_ascii_case("optional"))
    }

    fn is_required(&self) -> bool {
        let handling = self.handling();
        handling.is_some_and(|handling| handling.eq_ignore_ascii_case("required"))
    }

    /// True unless the part describes something other than the session, for example early media
    /// (RFC 3959).
    fn has_session_disposition(&self) -> bool {
        let disposition = self.disposition.as_deref().unwrap_or("session");
        let kind = disposition.split(';').next().unwrap_or_default().trim();
        ["", "session", "render", "inline"].iter().any(|allowed| kind.eq_ignore_ascii_case(allowed))
    }

    fn content(&self, depth: usize) -> BodyContent<'a> {
        if self.is_multipart() && depth < DEPTH_MAX {
            return self.multipart_content(depth);
        }
        let is_sdp = self.media_type().eq_ignore_ascii_case("application/sdp");
        if is_sdp && self.has_session_disposition() && !self.encoded {
            return BodyContent::Sdp(self.body);
        }
        if self.is_required() { BodyContent::Unsupported } else { BodyContent::NoSdp }
    }

    fn multipart_content(&self, depth: usize) -> BodyContent<'a> {
        let Some(boundary) = self.param("boundary").filter(|text| !text.is_empty()) else {
            return BodyContent::NoSdp;
        };
        let contents = split_parts(self.body, boundary.trim_end())
            .into_iter()
            .take(PARTS_MAX)
            .map(|body| parse_part(body).content(depth + 1));
        let contents: Vec<BodyContent<'a>> = contents.collect();
        let alternative = self.media_type().eq_ignore_ascii_case("multipart/alternative");
        if !alternative && contents.contains(&BodyContent::Unsupported) && !self.is_optional() {
            return BodyContent::Unsupported;
        }
        let is_sdp = |content: &BodyContent<'_>| matches!(content, BodyContent::Sdp(_));
        let mut descriptions = contents.into_iter().filter(is_sdp);
        // Among alternatives the sender prefers the last one (RFC 2046 §5.1.4).
        let chosen = if alternative { descriptions.next_back() } else { descriptions.next() };
        chosen.unwrap_or(BodyContent::NoSdp)
    }
}

/// Splits a body at its boundary lines. Text before the first and after the last boundary is
/// ignored.
fn split_parts<'a>(body: &'a [u8], boundary: &str) -> Vec<&'a [u8]> {
    let mut parts = Vec::new();
    let (mut part_start, mut at) = (None, 0);
    while at < body.len() && parts.len() < PARTS_MAX {
        let rest = body.get(at..).unwrap_or_default();
        let length = rest.iter().position(|byte| *byte == b'\n');
        let length = length.map_or(rest.len(), |end| end + 1);
        let line = rest.get(..length).unwrap_or_default().trim_ascii_end();
        let suffix = line.strip_prefix(b"--").and_then(|line| line.strip_prefix(boundary.as_bytes()));
        if matches!(suffix, Some(b"" | b"--")) {
            if let Some(start) = part_start.take() {
                // The line break before a boundary belongs to the boundary.
                let part = body.get(start..at).unwrap_or_default();
                let part = part.strip_suffix(b"\n").unwrap_or(part);
                parts.push(part.strip_suffix(b"\r").unwrap_or(part));
            }
            if suffix == Some(b"--") {
                return parts;
            }
            part_start = Some(at + length);
        }
        at += length;
    }
    if let Some(start) = part_start.filter(|_| parts.len() < PARTS_MAX) {
        // The closing boundary is missing: take everything that follows as the last part.
        parts.push(body.get(start..).unwrap_or_default());
    }
    parts
}

/// Parses a part's headers and body.
fn parse_part(text: &[u8]) -> Part<'_, 'static> {
    let mut part = Part {
        // RFC 2046 §5.1: without a type it is plain text.
        content_type: Some(Cow::Borrowed("text/plain")),
        disposition: None,
        encoded: false,
        body: &[],
    };
    let mut rest = text;
    let mut fields: Vec<String> = Vec::new();
    loop {
        let length = rest.iter().position(|byte| *byte == b'\n');
        let (line, tail) = match length {
            Some(end) => rest.split_at_checked(end + 1).unwrap_or((rest, &[])),
            None => (rest, &[][..]),
        };
        rest = tail;
        let line = String::from_utf8_lossy(line.trim_ascii_end());
        if line.is_empty() {
            break;
        }
        match fields.last_mut() {
            Some(field) if line.starts_with([' ', '\t']) => {
                field.push(' ');
                field.push_str(line.trim_start());
            }
            _ => fields.push(line.into_owned()),
        }
    }
    part.body = rest;
    for field in &fields {
        let Some((name, value)) = field.split_once(':') else {
            continue;
        };
        let value = value.trim();
        match HeaderName::from_text(name.trim()) {
            HeaderName::ContentType => part.content_type = Some(Cow::Owned(value.to_owned())),
            HeaderName::ContentDisposition => {
                part.disposition = split_list(value).next().map(|first| Cow::Owned(first.to_owned()));
            }
            HeaderName::ContentEncoding => part.encoded = true,
            HeaderName::Other(name) if name.eq_ignore_ascii_case("Content-Transfer-Encoding") => {
                let plain = ["binary", "8bit", "7bit"];
                part.encoded |= !plain.iter().any(|plain| value.eq_ignore_ascii_case(plain));
            }
            _ => {}
        }
    }
    part
}

#[cfg(test)]
mod tests {
    use super::*;

    const SDP: &str = "v=0\r\no=- 1 1 IN IP4 10.0.0.1\r\ns=-\r\nt=0 0";

    fn content(lines: &[(HeaderName, &str)], body: &str) -> Result<Option<String>, ()> {
        let mut headers = Headers::new();
        for (name, value) in lines {
            headers.push(name.clone(), *value);
        }
        match classify_body(&headers, body.as_bytes()) {
            BodyContent::NoSdp => Ok(None),
            BodyContent::Sdp(sdp) => Ok(Some(String::from_utf8_lossy(sdp).into_owned())),
            BodyContent::Unsupported => Err(()),
        }
    }

    fn content_of_type(content_type: &str, body: &str) -> Result<Option<String>, ()> {
        content(&[(HeaderName::ContentType, content_type)], body)
    }

    #[test]
    fn finds_sdp_among_other_parts() {
        let isup = "--b\r\nContent-Type: application/isup;version=itu-t92+\r\n\
                    Content-Disposition: signal;handling=optional\r\n\r\n01 00\r\n";
        let sdp = format!("--b\r\nContent-Type: application/sdp\r\n\r\n{SDP}\r\n");
        let kind = "multipart/mixed;boundary=b";
        for body in [
            format!("{sdp}{isup}--b--\r\n"),
            format!("{isup}{sdp}--b--"),
            format!("a preamble\r\n{isup}{sdp}--b--\r\nan epilogue"),
            format!("{isup}{sdp}"),
            format!("{isup}{sdp}--b--").replace("\r\n", "\n"),
        ] {
            let found = content_of_type(kind, &body).expect("supported body").expect("found");
            assert_eq!(found.trim_end().replace("\r\n", "\n"), SDP.replace("\r\n", "\n"));
        }
        assert_eq!(content_of_type(kind, &format!("{isup}--b--")), Ok(None));
    }

    #[test]
    fn accepts_unusual_boundaries_and_part_headers() {
        for (kind, boundary) in [
            ("Multipart/Mixed; charset=x; BOUNDARY=\"a;b c?=\"", "a;b c?="),
            ("multipart/related ; boundary = \"=_1:2/3\"", "=_1:2/3"),
            ("multipart/mixed;boundary=--x--", "--x--"),
            ("multipart/alternative;boundary=\"q\\\"q\"", "q\"q"),
        ] {
            for head in [
                "c: application/sdp",
                "CONTENT-TYPE:Application/SDP; charset=utf-8",
                "Content-Type:\r\n application/sdp\r\nContent-Disposition: session\r\n ;handling=required",
                "Content-Type: application/sdp\r\nContent-Transfer-Encoding: binary",
            ] {
                let body = format!("--{boundary}  \r\n{head}\r\n\r\n{SDP}\r\n--{boundary}--\r\n");
                assert_eq!(content_of_type(kind, &body), Ok(Some(SDP.to_owned())), "{kind} {head}");
            }
        }
    }

    #[test]
    fn nested_parts_are_searched_to_a_depth_limit() {
        let inner = format!("--ab\r\nContent-Type: application/sdp\r\n\r\n{SDP}\r\n--ab--\r\n");
        let body = format!(
            "--a\r\nContent-Type: application/pidf+xml\r\n\r\n<x/>\r\n\
             --a\r\nContent-Type: multipart/alternative;boundary=ab\r\n\r\n{inner}--a--"
        );
        let found = content_of_type("multipart/mixed;boundary=a", &body);
        assert_eq!(found, Ok(Some(SDP.to_owned())));
        let mut deep = inner;
        for _ in 0..100 {
            deep = format!("--a\r\nc: multipart/mixed;boundary=ab\r\n\r\n{deep}\r\n--a--");
        }
        assert_eq!(content_of_type("multipart/mixed;boundary=a", &deep), Ok(None));
    }

    #[test]
    fn only_required_unknown_parts_are_rejected() {
        let part = |handling: &str| {
            format!(
                "--b\r\nContent-Type: application/isup\r\nContent-Disposition: signal{handling}\r\n\
                 \r\n01\r\n--b\r\nContent-Type: application/sdp\r\n\r\n{SDP}\r\n--b--"
            )
        };
        let kind = "multipart/mixed;boundary=b";
        assert!(matches!(content_of_type(kind, &part("")), Ok(Some(_))));
        assert!(matches!(content_of_type(kind, &part(";handling=optional")), Ok(Some(_))));
        assert_eq!(content_of_type(kind, &part(";handling=REQUIRED")), Err(()));
        // The same for single-part bodies.
        assert_eq!(content_of_type("text/plain", "x"), Err(()));
        let optional = (HeaderName::ContentDisposition, "render;handling=optional");
        let plain = (HeaderName::ContentType, "text/plain");
        assert_eq!(content(&[plain, optional], "x"), Ok(None));
        assert_eq!(content(&[], SDP), Ok(Some(SDP.to_owned())));
    }

    #[test]
    fn early_session_sdp_is_skipped() {
        let body = format!(
            "--b\r\nContent-Type: application/sdp\r\nContent-Disposition: early-session\r\n\r\n\
             v=1\r\n--b\r\nContent-Type: application/sdp\r\n\r\n{SDP}\r\n--b--"
        );
        let found = content_of_type("multipart/mixed;boundary=b", &body);
        assert_eq!(found, Ok(Some(SDP.to_owned())));
    }
}
