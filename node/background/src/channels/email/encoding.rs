//! Lenient decoding of transfer encodings, charsets and encoded words, for real-world mail (RFC 2045, RFC 2047).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use mail_parser::{Charset, Encoding};

/// Sample size for charset detection.
const SAMPLE_BYTES: usize = 64 << 10;

pub(super) fn lines(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    bytes.split_inclusive(|byte| *byte == b'\n')
}

/// Decodes base64 with any whitespace and padding; `None` if it has other characters.
pub(super) fn base64_decode(encoded: &[u8]) -> Option<Vec<u8>> {
    let is_valid = encoded.iter().all(|byte| is_base64(byte) || byte.is_ascii_whitespace());
    is_valid.then(|| Encoding::Base64.decode(encoded).into_owned())
}

fn is_base64(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'=')
}

/// Decodes the leading lines of base64, and returns the rest, such as a footer that a gateway has appended.
pub(super) fn base64_prefix(encoded: &[u8]) -> (Vec<u8>, &[u8]) {
    let (mut length, mut width, mut may_end, mut after_blank) = (0, 0, false, false);
    for line in lines(encoded) {
        let text = line.trim_ascii();
        // Prose without punctuation is valid base64, so spaces are tolerated only within the data.
        let is_valid = text.iter().all(|byte| is_base64(byte) || !may_end && byte.is_ascii_whitespace());
        if !is_valid || after_blank && !text.len().is_multiple_of(4) {
            break;
        }
        length += line.len();
        width = text.len().max(width);
        may_end = text.len() < width || text.ends_with(b"=");
        after_blank = may_end && text.is_empty();
    }
    let (valid, rest) = encoded.split_at(length);
    base64_decode(valid).map_or((Vec::new(), encoded), |bytes| (bytes, rest))
}

/// Repairs two things that the header parser would misread: a file name that is folded after its `=`, and characters
/// that are split across encoded words.
pub(super) fn repair_header(header: &str) -> String {
    let (mut unfolded, mut is_mime, mut awaits_value) = (String::new(), false, false);
    for mut line in header.split_inclusive('\n') {
        let lower = line.trim_end().to_ascii_lowercase();
        if !line.starts_with([' ', '\t']) {
            is_mime = lower.starts_with("content-");
        } else if awaits_value && !lower.is_empty() {
            unfolded.truncate(unfolded.trim_end().len());
            line = line.trim_start();
        }
        awaits_value = is_mime && (lower.ends_with("name=") || lower.ends_with("*="));
        unfolded.push_str(line);
    }
    join_encoded_words(&unfolded)
}

/// Joins adjacent encoded words with the same charset, if that repairs a multi-byte character that was split between
/// them.
fn join_encoded_words(mut rest: &str) -> String {
    let mut output = String::new();
    while let Some(start) = rest.find("=?") {
        let (before, run) = rest.split_at(start);
        output.push_str(before);
        let Some((charset, mut joined, after)) = encoded_word(run) else {
            output.push('=');
            rest = run.split_at(1).1;
            continue;
        };
        let errors = |bytes: &[u8]| decode_text(bytes, Some(charset)).matches(char::REPLACEMENT_CHARACTER).count();
        let mut separate_errors = errors(&joined);
        rest = after;
        while let Some((next, bytes, after)) = encoded_word(rest.trim_start())
            && next.eq_ignore_ascii_case(charset)
        {
            separate_errors += errors(&bytes);
            joined.extend(bytes);
            rest = after;
        }
        if errors(&joined) < separate_errors {
            output += &format!("=?{charset}?B?{}?=", STANDARD.encode(joined));
        } else {
            output.push_str(run.split_at(run.len() - rest.len()).0);
        }
    }
    output + rest
}

/// The charset and bytes of a leading encoded word, and the text after it.
fn encoded_word(text: &str) -> Option<(&str, Vec<u8>, &str)> {
    let (charset, rest) = text.strip_prefix("=?")?.split_once('?')?;
    let (encoding, rest) = rest.split_once('?')?;
    let (payload, rest) = rest.split_once('?')?;
    let bytes = match encoding {
        "b" | "B" => base64_decode(payload.as_bytes())?,
        "q" | "Q" => quoted_printable(payload.replace('_', "=20").as_bytes()),
        _ => return None,
    };
    Some((charset, bytes, rest.strip_prefix('=')?))
}

/// Decodes quoted-printable, keeping invalid escapes and 8-bit characters, which libraries reject or drop (RFC 2045
/// §6.7).
pub(super) fn quoted_printable(encoded: &[u8]) -> Vec<u8> {
    let mut decoded = Vec::with_capacity(encoded.len());
    for line in lines(encoded) {
        let mut rest = line.trim_ascii_end().strip_suffix(b"=").unwrap_or(line);
        while let Some((&first, tail)) = rest.split_first() {
            let mut byte = [0];
            (byte[0], rest) = match tail.split_at_checked(2) {
                Some((digits, after)) if first == b'=' && hex::decode_to_slice(digits, &mut byte).is_ok() => {
                    (byte[0], after)
                }
                _ => (first, tail),
            };
            decoded.push(byte[0]);
        }
    }
    decoded
}

/// Decodes text, detecting the encoding if the charset is missing or unknown. `us-ascii` is treated as missing, since
/// it is often declared for non-ASCII text.
pub(super) fn decode_text(bytes: &[u8], charset: Option<&str>) -> String {
    let charset = charset.unwrap_or_default().to_ascii_lowercase();
    let declared =
        Charset::from_label(charset.as_bytes()).filter(|known| *known != Charset::Utf8 && charset != "us-ascii");
    let text = if let Some(declared) = declared {
        declared.decode(bytes).into_owned()
    } else if is_iso_2022_jp(bytes) {
        encoding_rs::ISO_2022_JP.decode(bytes).0.into_owned()
    } else if charset == "utf-8" || std::str::from_utf8(bytes).is_ok() {
        String::from_utf8_lossy(bytes).into_owned()
    } else {
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
        detector.feed(bytes.get(..SAMPLE_BYTES).unwrap_or(bytes), bytes.len() <= SAMPLE_BYTES);
        detector.guess(None, Utf8Detection::Deny).decode(bytes).0.into_owned()
    };
    text.strip_prefix('\u{feff}').map(str::to_owned).unwrap_or(text)
}

/// ISO-2022-JP is 7-bit and thus valid UTF-8, so it is detected by its JIS X 0208 escape sequences.
fn is_iso_2022_jp(bytes: &[u8]) -> bool {
    bytes.is_ascii() && bytes.contains(&0x1b) && bytes.windows(3).any(|window| matches!(window, b"\x1b$B" | b"\x1b$@"))
}
