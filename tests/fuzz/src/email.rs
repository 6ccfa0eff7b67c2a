//! Fuzzes the e-mail parsers: attachments must stay byte-identical, sanitised HTML must have no active content, and the
//! output size must be linear in the input size.

#[path = "../../../node/background/src/channels/email/encoding.rs"]
mod encoding;
#[path = "../../../node/background/src/channels/email/html.rs"]
mod html;
#[path = "../../../node/background/src/channels/email/mime.rs"]
mod mime;
#[path = "../../../node/background/src/channels/email/tnef.rs"]
mod tnef;

use base64::prelude::{BASE64_STANDARD, Engine};

use self::mime::Body;
use crate::attachment::File;
use crate::limits;

/// Elements that neither run nor load anything. Independent of the sanitiser's allow-list, which is under test.
const INERT: &str = "a b blockquote caption code dd del div dl dt em h1 h2 h3 h4 h5 h6 i li ol p pre s strike \
    strong sub sup table td th tr u ul";
/// Output bytes per input byte. The worst case is `"`, which becomes `&quot;`.
const EXPANSION: usize = 6;

pub fn markup(input: &[u8]) {
    let source = String::from_utf8_lossy(input);
    let body = html::sanitise(&source, |_| None);
    check_body(&body, source.len());
    let clean = body.html.expect("HTML");
    // The tokeniser normalises line ends, except those written as character references.
    let expected = clean.replace("\r\n", "\n").replace('\r', "\n");
    assert_eq!(html::sanitise(&clean, |_| None).html, Some(expected));
}

pub fn message(input: &[u8]) {
    if let Ok((body, files)) = decode(input) {
        check_body(&body, input.len());
        assert!(files.len() <= limits::MIME_PARTS);
        // A forwarded message, and a corrupt `winmail.dat` inside it, are kept in addition to their contents.
        assert!(files.iter().map(|file| file.bytes.len()).sum::<usize>() <= 3 * input.len());
        for label in files.iter().flat_map(|file| [&file.name, &file.media_type]) {
            assert!((1..=limits::LABEL_BYTES).contains(&label.len()), "{label:?}");
            assert!(!label.contains(char::is_control), "{label:?}");
        }
    }
    if tnef::unpack(input).is_none() {
        round_trip(input);
    }
}

fn decode(raw: &[u8]) -> Result<(Body, Vec<File>), String> {
    let raw = mime::normalise_line_ends(raw);
    let (header, body) = mime::split(&raw)?;
    assert!(mime::header(&raw).is_ok());
    let content = mime::decode(&header, body);
    assert!(content.notices.len() <= limits::NOTICES);
    Ok((content.body, content.files))
}

/// Round-trips the input as an attachment, in a transfer encoding selected by its length.
fn round_trip(input: &[u8]) {
    let lines =
        |encode: fn(&[u8]) -> String, end: &str| Vec::from_iter(input.chunks(24).map(encode)).join(end).into_bytes();
    let has_boundary = input.windows(4).any(|bytes| bytes == b"--=_");
    let (encoding, encoded) = match input.len() % 3 {
        0 if !has_boundary => ("binary", input.to_vec()),
        1 => ("quoted-printable", lines(quoted_printable, "=\r\n")),
        _ => ("base64", lines(|line| BASE64_STANDARD.encode(line), "\r\n")),
    };
    let head = format!(
        "Content-Type: multipart/mixed; boundary=\"=_\"\r\n\r\n--=_\r\n\
         Content-Type: text/plain; charset=gbk; name=a\r\nContent-Transfer-Encoding: {encoding}\r\n\r\n"
    );
    let raw = [head.as_bytes(), &encoded, b"\r\n--=_--\r\n"].concat();
    let (_, files) = decode(&raw).expect("well-formed");
    assert!(matches!(&files[..], [file] if file.bytes == input), "{encoding}: {files:?}");
}

fn quoted_printable(line: &[u8]) -> String {
    let mut encoded = String::new();
    for &byte in line {
        if byte.is_ascii_graphic() && byte != b'=' {
            encoded.push(byte.into());
        } else {
            encoded += &format!("={byte:02X}");
        }
    }
    encoded
}

/// The HTML must be balanced and consist of inert tags, plain links and escaped text.
fn check_body(body: &Body, input_bytes: usize) {
    let html = body.html.as_deref().unwrap_or_default();
    for output in [body.text.as_str(), html] {
        assert!(output.len() <= EXPANSION * input_bytes, "{output:?}");
        assert!(!output.contains('\0'), "{output:?}");
    }
    let mut open = Vec::new();
    for piece in html.split('<').skip(1) {
        let (tag, text) = piece.split_once('>').expect("a complete tag");
        assert!(!text.contains(['>', '"']), "{html:?}");
        if let Some(name) = tag.strip_prefix('/') {
            assert_eq!(open.pop(), Some(name), "{html:?}");
        } else if let Some(link) = tag.strip_prefix("a href=\"") {
            let (url, rest) = link.split_once('"').expect("a quoted URL");
            assert_eq!(rest, r#" target="_blank" rel="noopener noreferrer""#);
            let scheme = url.split_once(':').expect("an absolute URL").0.to_ascii_lowercase();
            assert!(["http", "https", "mailto", "tel"].contains(&scheme.as_str()), "{url:?}");
            open.push("a");
        } else if !["br", "hr"].contains(&tag) {
            assert!(INERT.split(' ').any(|name| name == tag), "{html:?}");
            open.push(tag);
        }
        assert!(open.len() <= limits::HTML_DEPTH, "{html:?}");
    }
    assert!(open.is_empty(), "{html:?}");
}
