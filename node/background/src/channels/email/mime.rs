//! Splits a MIME body into text, HTML and attachments, with bounded work (RFC 2045, RFC 2046).
//!
//! The library parses headers and charsets only. The parts are split here, so that each header is repaired before it is
//! parsed, and each omission gets a notice.

use std::borrow::Cow;
use std::collections::BTreeMap;

use mail_parser::{AddressList, Header, Message, MessageParser};

use super::encoding::{base64_decode, base64_prefix, decode_text, lines, quoted_printable, repair_header};
use super::{html, tnef};
use crate::channels::attachment::File;
use crate::channels::limits;

/// The line above an attached message, as mail clients write it for an inline forward.
const FORWARDED: &str = "---------- Forwarded message ----------";
/// A smaller embedded image is probably a logo.
const LOGO_BYTES: usize = 8 << 10;

/// The readable content of a message.
pub(super) struct Content {
    pub body: Body,
    /// Ordered by priority, highest first.
    pub files: Vec<File>,
    /// Notices about unreadable or omitted content.
    pub notices: Vec<String>,
}

/// The displayed content of a part.
#[derive(Default)]
pub(super) struct Body {
    pub text: String,
    /// Sanitised.
    pub html: Option<String>,
}

/// The displayed parts. They are rendered after the walk, because an HTML part precedes the images that it references.
enum Node {
    Empty,
    Text(String),
    Html(String),
    Alternatives(Vec<Node>),
    Sequence(Vec<Node>),
}

/// The priority of a file within the attachment size limit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Attachment,
    Image,
    Logo,
    /// A container whose content is shown.
    Container,
}

#[derive(Default)]
struct Walk {
    files: Vec<(Rank, File)>,
    /// File names by Content-ID.
    images: BTreeMap<String, String>,
    notices: Vec<String>,
    parts: usize,
    /// The body from `winmail.dat`, used if the message has no other body.
    fallback: Option<Node>,
    /// The message is a bounce, whose returned message stays an attachment.
    is_report: bool,
    in_forward: bool,
}

/// Converts a message whose lines end in a bare CR, as some devices send it.
pub(super) fn normalise_line_ends(raw: &[u8]) -> Cow<'_, [u8]> {
    let first_line = lines(raw).next().unwrap_or_default();
    if !first_line.trim_ascii_end().windows(2).any(|pair| pair == b"\r\r") {
        return Cow::Borrowed(raw);
    }
    let convert =
        |(at, byte): (usize, &u8)| if *byte == b'\r' && raw.get(at + 1) != Some(&b'\n') { b'\n' } else { *byte };
    raw.iter().enumerate().map(convert).collect()
}

/// The parsed header of a message.
pub(super) fn header(raw: &[u8]) -> Result<Message<'static>, String> {
    Ok(split(&normalise_line_ends(raw))?.0)
}

/// The parsed header of a message or part, and its encoded body.
pub(super) fn split(raw: &[u8]) -> Result<(Message<'static>, &[u8]), String> {
    let mut length = 0;
    for line in lines(raw) {
        length += line.len();
        if length > limits::HEADER_BYTES {
            return Err(format!("the header exceeds the limit of {} bytes", limits::HEADER_BYTES));
        }
        if matches!(line, b"\r\n" | b"\n") {
            break;
        }
    }
    if length == raw.len() {
        // If no blank line ends the header, the body begins at the first line that is not a header field.
        length = lines(raw).take_while(|line| is_header_line(line)).map(<[u8]>::len).sum();
    }
    let (header, body) = raw.split_at(length);
    let text = repair_header(&decode_text(header, None)) + "\r\n\r\n";
    let parsed = MessageParser::default().parse_headers(text.as_bytes()).map(Message::into_owned);
    Ok((parsed.unwrap_or_default(), body))
}

/// The undecoded value of a header field.
pub(super) fn raw_text<'m>(field: Header<'m>) -> &'m str {
    // `split` has converted the header to UTF-8.
    str::from_utf8(field.raw_value()).unwrap_or_default()
}

/// The undecoded value of the last field with this name.
pub(super) fn raw_field<'m>(header: &'m Message<'_>, name: &str) -> Option<&'m str> {
    header.headers().get(name).map(raw_text)
}

/// The content and attachments of a message.
pub(super) fn decode(header: &Message<'_>, body: &[u8]) -> Content {
    let mut walk = Walk { is_report: header.is_content_type("multipart", "report"), ..Walk::default() };
    let root = walk.part(header, body, 0);
    let mut body = walk.render(root);
    if let Some(fallback) = walk.fallback.take().filter(|_| body.text.trim().is_empty()) {
        if matches!(fallback, Node::Empty) {
            walk.notice("Any rich text in winmail.dat is not shown.");
        }
        body = walk.render(fallback);
    }
    walk.files.sort_by_key(|(rank, _)| *rank);
    Content { body, files: walk.files.into_iter().map(|(_, file)| file).collect(), notices: walk.notices }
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
    fn part(&mut self, header: &Message<'_>, body: &[u8], depth: usize) -> Node {
        if !self.admit(depth) {
            return Node::Empty;
        }
        let media = header.content_type();
        let media_type = media.and_then(|media| Some(format!("{}/{}", media.ctype(), media.subtype()?)));
        let media_type = label(&media_type.as_deref().unwrap_or("text/plain").to_ascii_lowercase());
        if !media_type.starts_with("multipart/") {
            return self.leaf(header, &media_type, body, depth);
        }
        let boundary = media.and_then(|media| media.attribute("boundary"));
        let Some(parts) = boundary.and_then(|boundary| split_multipart(body, boundary)) else {
            self.notice("A MIME boundary is missing, so the source text is shown.");
            return Node::Text(decode_text(body, None));
        };
        let mut children = Vec::new();
        for raw in parts {
            match split(raw) {
                Ok((header, body)) => children.push(self.part(&header, body, depth + 1)),
                Err(reason) => self.notice(&format!("A MIME part was omitted: {reason}.")),
            }
        }
        match media_type.as_str() {
            "multipart/alternative" => Node::Alternatives(children),
            _ => Node::Sequence(children),
        }
    }

    /// Counts a part. Returns false if it exceeds the part or nesting limit.
    fn admit(&mut self, depth: usize) -> bool {
        self.parts += 1;
        let (parts, levels) = (limits::MIME_PARTS, limits::MIME_DEPTH);
        let fits = self.parts <= parts && depth <= levels;
        if !fits {
            self.notice(&format!("Content beyond {parts} MIME parts or {levels} levels was omitted."));
        }
        fits
    }

    fn leaf(&mut self, header: &Message<'_>, media_type: &str, body: &[u8], depth: usize) -> Node {
        let encoding = header.root_part().content_transfer_encoding().unwrap_or_default();
        let (bytes, rest) = match encoding.trim().to_ascii_lowercase().as_str() {
            "base64" => base64_prefix(body),
            "quoted-printable" => (quoted_printable(body), b"".as_slice()),
            _ => (body.to_vec(), b"".as_slice()),
        };
        let name = label(header.attachment_name().unwrap_or_default());
        let is_inline = !header.content_disposition().is_some_and(|value| value.is_attachment());
        if is_inline && name.is_empty() && matches!(media_type, "text/plain" | "text/html") {
            let charset = header.content_type().and_then(|media| media.attribute("charset"));
            let mut text = decode_text(&bytes, charset);
            if !rest.is_empty() {
                text = format!("{text}\n{}", decode_text(rest, charset));
            }
            return if media_type == "text/html" { Node::Html(text) } else { Node::Text(text) };
        }
        let file = self.file(&name, media_type, bytes);
        if !rest.is_empty() {
            self.notice(&format!("{} has invalid base64, and may be incomplete.", file.name));
        }
        if self.is_report {
            self.files.push((Rank::Attachment, file));
        } else if matches!(media_type, "message/rfc822" | "message/global")
            || name.to_ascii_lowercase().ends_with(".eml")
        {
            return self.forward(file, depth);
        } else if let Some(content) = tnef::unpack(&file.bytes) {
            self.unwrap_tnef(file, content);
        } else {
            let mut name = file.name.clone();
            if is_inline && media_type.starts_with("image/") {
                name = self.embed(file);
            } else {
                self.files.push((Rank::Attachment, file));
            }
            self.images.extend(header.root_part().content_id().map(|id| (id.to_ascii_lowercase(), name)));
        }
        Node::Empty
    }

    fn file(&self, name: &str, media_type: &str, bytes: Vec<u8>) -> File {
        if !name.is_empty() {
            return File::new(name, media_type, bytes);
        }
        let extension = match media_type {
            "message/rfc822" => "eml",
            "text/calendar" => "ics",
            "text/plain" | "text/rfc822-headers" | "message/delivery-status" => "txt",
            other => other.rsplit('/').next().filter(|subtype| subtype.len() <= 4).unwrap_or("bin"),
        };
        File::new(&format!("attachment-{}.{extension}", self.files.len() + 1), media_type, bytes)
    }

    /// Adds an embedded image, and returns its unique name. A long thread repeats its logos, so copies are dropped.
    fn embed(&mut self, mut image: File) -> String {
        if let Some((_, duplicate)) = self.files.iter().find(|(_, file)| file.bytes == image.bytes) {
            return duplicate.name.clone();
        }
        if self.files.iter().any(|(_, file)| file.name == image.name) {
            image.name = label(&format!("{}-{}", self.files.len() + 1, image.name));
        }
        let rank = if image.bytes.len() < LOGO_BYTES { Rank::Logo } else { Rank::Image };
        let name = image.name.clone();
        self.files.push((rank, image));
        name
    }

    /// Renders an attached message inline. Nested attached messages stay files, which keeps the work linear.
    fn forward(&mut self, file: File, depth: usize) -> Node {
        let parsed = split(&file.bytes).ok().filter(|(header, _)| !self.in_forward && !header.headers().is_empty());
        let Some((header, body)) = parsed else {
            self.files.push((Rank::Attachment, file));
            return Node::Empty;
        };
        self.in_forward = true;
        let parts = vec![Node::Text(forward_heading(&header)), self.part(&header, body, depth + 1)];
        self.in_forward = false;
        self.files.push((Rank::Container, file));
        Node::Sequence(parts)
    }

    fn unwrap_tnef(&mut self, container: File, content: tnef::Tnef) {
        for file in content.files {
            if self.admit(0) {
                let named = self.file(&label(&file.name), &file.media_type, file.bytes);
                self.files.push((Rank::Attachment, named));
            }
        }
        let body = content.html.map(Node::Html).or(content.text.map(Node::Text));
        self.fallback = Some(body.unwrap_or(Node::Empty));
        if content.is_partial {
            self.notice(&format!("{} could only be partially extracted.", container.name));
            self.files.push((Rank::Container, container));
        }
    }

    fn render(&mut self, node: Node) -> Body {
        match node {
            Node::Empty => Body::default(),
            Node::Text(text) => {
                Body { text: text.replace("\r\n", "\n").replace('\r', "\n").replace('\0', ""), html: None }
            }
            Node::Html(mut source) => {
                if markup_bytes(&source) > limits::HTML_BYTES {
                    self.notice("The HTML was truncated, and is attached in full as message.html.");
                    self.files
                        .push((Rank::Attachment, File::new("message.html", "text/html", source.clone().into_bytes())));
                    source.truncate(source.floor_char_boundary(limits::HTML_BYTES));
                }
                html::sanitise(&source, |url| self.image_name(url))
            }
            Node::Alternatives(children) => select_alternative(self.render_all(children)),
            Node::Sequence(children) => join(&self.render_all(children)),
        }
    }

    fn render_all(&mut self, nodes: Vec<Node>) -> Vec<Body> {
        let bodies = nodes.into_iter().map(|node| self.render(node));
        bodies.filter(|body| !body.text.trim().is_empty()).collect()
    }

    /// The attachment behind a `cid:` (RFC 2392) or `data:` (RFC 2397) URL.
    fn image_name(&mut self, url: &str) -> Option<String> {
        let (scheme, rest) = url.split_once(':')?;
        if scheme.eq_ignore_ascii_case("cid") {
            let name = self.images.get(&rest.to_ascii_lowercase().replace("%40", "@"))?;
            return (name.len() <= limits::IMAGE_NAME_BYTES).then(|| name.clone());
        }
        if !scheme.eq_ignore_ascii_case("data") || !self.admit(0) {
            return None;
        }
        let Some((media_type, bytes)) = data_url(rest) else {
            self.notice("A pasted image is unreadable.");
            return None;
        };
        let image = self.file("", &media_type, bytes);
        Some(self.embed(image))
    }

    fn notice(&mut self, text: &str) {
        let text = label(text);
        if self.notices.len() < limits::NOTICES && !self.notices.contains(&text) {
            self.notices.push(text);
        }
    }
}

fn data_url(rest: &str) -> Option<(String, Vec<u8>)> {
    let (head, payload) = rest.split_once(',')?;
    let head = head.to_ascii_lowercase();
    let media_type = head.trim_end().strip_suffix("base64")?.split(';').next()?;
    let media_type = if media_type.contains('/') { media_type } else { "application/octet-stream" };
    // Percent escapes have the same hexadecimal form as quoted-printable ones, so reuse that decoder.
    let unescaped = quoted_printable(payload.replace('=', "%3D").replace('%', "=").as_bytes());
    Some((label(media_type), base64_decode(&unescaped)?))
}

/// The size of HTML without its pasted images.
fn markup_bytes(source: &str) -> usize {
    let payloads = source.split(";base64,").skip(1);
    source.len() - payloads.filter_map(|rest| rest.find(['"', '\'', '<', '>'])).sum::<usize>()
}

fn forward_heading(header: &Message<'_>) -> String {
    let mailboxes = |field: Option<AddressList<'_>>| {
        let all = field.into_iter().flat_map(|field| field.mailboxes());
        let all = all.map(|addr| {
            let address = addr.address().unwrap_or_default();
            addr.name().map_or_else(|| address.to_owned(), |name| format!("{name} <{address}>"))
        });
        all.collect::<Vec<_>>().join(", ")
    };
    let mut heading = format!("\n{FORWARDED}\n");
    for (name, value) in [
        ("From", mailboxes(header.from())),
        ("Date", raw_field(header, "Date").unwrap_or_default().to_owned()),
        ("Subject", header.subject().unwrap_or_default().to_owned()),
        ("To", mailboxes(header.to())),
        ("Cc", mailboxes(header.cc())),
    ] {
        if !value.is_empty() {
            heading += &format!("{name}: {}\n", label(&value));
        }
    }
    heading
}

/// Picks the plainest alternative's text and the richest one's HTML. Alternatives are ordered from plainest to richest.
fn select_alternative(mut alternatives: Vec<Body>) -> Body {
    let html = alternatives.iter_mut().rev().find_map(|body| body.html.take());
    // The HTML is too large to store, so use the longest text: the plain part may say only "Please view as HTML".
    if html.as_ref().is_some_and(|html| html.len() > limits::BODY_BYTES) {
        alternatives.sort_by_key(|body| std::cmp::Reverse(body.text.len()));
    }
    Body { html, ..alternatives.into_iter().next().unwrap_or_default() }
}

fn join(parts: &[Body]) -> Body {
    let texts: Vec<&str> = parts.iter().map(|part| part.text.as_str()).collect();
    let markup = |part: &Body| part.html.clone().unwrap_or_else(|| format!("<pre>{}</pre>", html::escape(&part.text)));
    let has_html = parts.iter().any(|part| part.html.is_some());
    let fits = texts.iter().map(|text| text.len()).sum::<usize>() <= limits::HTML_BYTES;
    Body { text: texts.join("\n"), html: (has_html && fits).then(|| parts.iter().map(markup).collect()) }
}

/// Splits a multipart body, stopping one part beyond the limit. The closing boundary may be missing.
fn split_multipart<'a>(body: &'a [u8], boundary: &str) -> Option<Vec<&'a [u8]>> {
    let delimiter = format!("--{boundary}");
    let (mut parts, mut start, mut offset) = (Vec::new(), None::<usize>, 0);
    for line in lines(body) {
        let suffix = line.strip_prefix(delimiter.as_bytes()).map(<[u8]>::trim_ascii);
        if let Some(suffix @ (b"" | b"--")) = suffix {
            if let Some(part) = start.and_then(|start| body.get(start..offset)) {
                // The preceding line break belongs to the boundary.
                parts.push(part.strip_suffix(b"\r\n").or(part.strip_suffix(b"\n")).unwrap_or(part));
            }
            if (!suffix.is_empty() && start.is_some()) || parts.len() > limits::MIME_PARTS {
                return Some(parts);
            }
            start = suffix.is_empty().then_some(offset + line.len());
        }
        offset += line.len();
    }
    parts.push(body.get(start?..)?);
    Some(parts)
}

fn is_header_line(line: &[u8]) -> bool {
    let after_name = line.iter().find(|byte| **byte == b':' || !byte.is_ascii_graphic());
    after_name == Some(&b':') || line.first().is_some_and(u8::is_ascii_whitespace)
}
