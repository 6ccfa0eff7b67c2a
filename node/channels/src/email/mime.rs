//! Splits a MIME body into text, HTML and attachments, with bounded work (RFC 2045, RFC 2046).
//!
//! The library parses headers and charsets only. Its message tree nests without limit, which can overflow the stack,
//! and it transcodes text attachments, which must stay byte-identical.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use mail_parser::decoders::base64::base64_decode;
use mail_parser::decoders::charsets::map::charset_decoder;
use mail_parser::{Message, MessageParser, MessagePart, MimeHeaders};

use super::html;
use crate::attachment::File;
use crate::limits;

/// Enough text to detect its encoding.
const SAMPLE_BYTES: usize = 64 << 10;

/// The displayed content of a part.
#[derive(Default)]
pub(super) struct Body {
    pub text: String,
    /// Sanitised.
    pub html: Option<String>,
}

#[derive(Default)]
struct Walk {
    files: Vec<File>,
    parts: usize,
}

/// The parsed header of a message or part, and its encoded body.
pub(super) fn split(raw: &[u8]) -> Result<(Message<'static>, &[u8]), String> {
    let mut length = 0;
    for line in lines(raw) {
        length += line.len();
        if length > limits::HEADER_BYTES {
            return Err(format!(
                "the header exceeds the limit of {} bytes",
                limits::HEADER_BYTES
            ));
        }
        if matches!(line, b"\r\n" | b"\n") {
            break;
        }
    }
    if length == raw.len() {
        // Without a blank line before it, the body begins at the first line that is no header field.
        length = lines(raw)
            .take_while(|line| is_header_line(line))
            .map(<[u8]>::len)
            .sum();
    }
    let (header, body) = raw.split_at(length);
    let text = decode_text(header, None) + "\r\n\r\n";
    let parsed = MessageParser::default()
        .parse_headers(text.as_bytes())
        .map(Message::into_owned);
    let empty = || Message {
        parts: vec![MessagePart::default()],
        ..Message::default()
    };
    Ok((parsed.unwrap_or_else(empty), body))
}

/// The content and attachments of a message.
pub(super) fn decode(header: &Message<'_>, body: &[u8]) -> Result<(Body, Vec<File>), String> {
    let mut walk = Walk::default();
    Ok((walk.part(header, body, 0)?, walk.files))
}

/// A header value as one line of limited length.
pub(super) fn label(text: &str) -> String {
    let mut line = text.trim().replace(char::is_control, " ");
    if line.len() > limits::LABEL_BYTES {
        line.truncate(line.floor_char_boundary(limits::LABEL_BYTES - '…'.len_utf8()));
        line.push('…');
    }
    line
}

impl Walk {
    fn part(&mut self, header: &Message<'_>, body: &[u8], depth: usize) -> Result<Body, String> {
        self.parts += 1;
        if self.parts > limits::MIME_PARTS || depth > limits::MIME_DEPTH {
            return Err(format!(
                "more than {} MIME parts or {} levels",
                limits::MIME_PARTS,
                limits::MIME_DEPTH
            ));
        }
        let media = header.content_type();
        let media_type =
            media.and_then(|media| Some(format!("{}/{}", media.ctype(), media.subtype()?)));
        let media_type = label(
            &media_type
                .as_deref()
                .unwrap_or("text/plain")
                .to_ascii_lowercase(),
        );
        if media_type.starts_with("multipart/") {
            let boundary = media
                .and_then(|media| media.attribute("boundary"))
                .ok_or("multipart without a boundary")?;
            let mut children = Vec::new();
            for raw in sections(body, boundary)? {
                let (header, body) = split(raw)?;
                children.push(self.part(&header, body, depth + 1)?);
            }
            children.retain(|child| !child.text.trim().is_empty());
            return Ok(if media_type == "multipart/alternative" {
                choose(children)
            } else {
                join(&children)
            });
        }
        let bytes = match header
            .content_transfer_encoding()
            .unwrap_or_default()
            .trim()
            .to_ascii_lowercase()
            .as_str()
        {
            "base64" => base64_decode(body)
                .ok_or_else(|| format!("invalid base64 in MIME part {}", self.parts))?,
            "quoted-printable" => quoted_printable(body),
            _ => body.to_vec(),
        };
        let name = header
            .attachment_name()
            .map(label)
            .filter(|name| !name.is_empty());
        let is_inline = name.is_none()
            && !header
                .content_disposition()
                .is_some_and(|value| value.is_attachment());
        let text = || decode_text(&bytes, media.and_then(|media| media.attribute("charset")));
        let extension = match media_type.as_str() {
            "text/plain" if is_inline => {
                return Ok(Body {
                    text: text().replace("\r\n", "\n").replace('\0', ""),
                    html: None,
                });
            }
            "text/html" if is_inline && bytes.len() <= limits::HTML_BYTES => {
                return Ok(html::sanitise(&text()));
            }
            "message/rfc822" => "eml",
            "text/calendar" => "ics",
            "text/plain" | "text/rfc822-headers" | "message/delivery-status" => "txt",
            other => other
                .rsplit('/')
                .next()
                .filter(|subtype| subtype.len() <= 4)
                .unwrap_or("bin"),
        };
        let name =
            name.unwrap_or_else(|| format!("attachment-{}.{extension}", self.files.len() + 1));
        self.files.push(File::new(&name, &media_type, bytes));
        Ok(Body::default())
    }
}

/// Alternatives are ordered from plainest to richest.
fn choose(mut alternatives: Vec<Body>) -> Body {
    let html = alternatives
        .iter_mut()
        .rev()
        .find_map(|body| body.html.take());
    Body {
        html,
        ..alternatives.into_iter().next().unwrap_or_default()
    }
}

fn join(parts: &[Body]) -> Body {
    let texts: Vec<&str> = parts.iter().map(|part| part.text.as_str()).collect();
    let markup = |part: &Body| {
        part.html
            .clone()
            .unwrap_or_else(|| format!("<pre>{}</pre>", html::escape(&part.text)))
    };
    let has_html = parts.iter().any(|part| part.html.is_some());
    let fits = texts.iter().map(|text| text.len()).sum::<usize>() <= limits::HTML_BYTES;
    Body {
        text: texts.join("\n"),
        html: (has_html && fits).then(|| parts.iter().map(markup).collect()),
    }
}

/// The parts between boundaries, up to the first beyond the limit. The closing boundary may be missing.
fn sections<'a>(body: &'a [u8], boundary: &str) -> Result<Vec<&'a [u8]>, String> {
    let delimiter = format!("--{boundary}");
    let (mut parts, mut start, mut offset) = (Vec::new(), None::<usize>, 0);
    for line in lines(body) {
        let suffix = line
            .strip_prefix(delimiter.as_bytes())
            .map(<[u8]>::trim_ascii);
        if let Some(suffix @ (b"" | b"--")) = suffix {
            if let Some(part) = start.and_then(|start| body.get(start..offset)) {
                // The preceding line break belongs to the boundary.
                parts.push(
                    part.strip_suffix(b"\r\n")
                        .or(part.strip_suffix(b"\n"))
                        .unwrap_or(part),
                );
            }
            if (!suffix.is_empty() && start.is_some()) || parts.len() > limits::MIME_PARTS {
                return Ok(parts);
            }
            start = suffix.is_empty().then_some(offset + line.len());
        }
        offset += line.len();
    }
    parts.push(
        start
            .and_then(|start| body.get(start..))
            .ok_or("the MIME boundary does not occur in the body")?,
    );
    Ok(parts)
}

fn is_header_line(line: &[u8]) -> bool {
    let after_name = line
        .iter()
        .find(|byte| **byte == b':' || !byte.is_ascii_graphic());
    after_name == Some(&b':') || line.first().is_some_and(u8::is_ascii_whitespace)
}

fn lines(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    bytes.split_inclusive(|byte| *byte == b'\n')
}

/// Keeps invalid escapes and 8-bit characters, which libraries reject or drop (RFC 2045 §6.7).
fn quoted_printable(encoded: &[u8]) -> Vec<u8> {
    let mut decoded = Vec::with_capacity(encoded.len());
    for line in lines(encoded) {
        let mut rest = line.trim_ascii_end().strip_suffix(b"=").unwrap_or(line);
        while let Some((&first, tail)) = rest.split_first() {
            let mut byte = [0];
            (byte[0], rest) = match tail.split_at_checked(2) {
                Some((digits, after))
                    if first == b'=' && hex::decode_to_slice(digits, &mut byte).is_ok() =>
                {
                    (byte[0], after)
                }
                _ => (first, tail),
            };
            decoded.push(byte[0]);
        }
    }
    decoded
}

/// Detects the encoding if the charset is missing or unknown. `us-ascii` is often claimed for other text.
fn decode_text(bytes: &[u8], charset: Option<&str>) -> String {
    let charset = charset.unwrap_or_default().to_ascii_lowercase();
    let declared = charset_decoder(charset.as_bytes()).filter(|_| charset != "us-ascii");
    let text = if let Some(decode) = declared {
        decode(bytes)
    } else if charset == "utf-8" || std::str::from_utf8(bytes).is_ok() {
        String::from_utf8_lossy(bytes).into_owned()
    } else {
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
        detector.feed(
            bytes.get(..SAMPLE_BYTES).unwrap_or(bytes),
            bytes.len() <= SAMPLE_BYTES,
        );
        detector
            .guess(None, Utf8Detection::Deny)
            .decode(bytes)
            .0
            .into_owned()
    };
    text.strip_prefix('\u{feff}')
        .map(str::to_owned)
        .unwrap_or(text)
}
