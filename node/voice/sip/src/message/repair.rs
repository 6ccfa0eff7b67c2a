//! Repairs common, unambiguous syntax errors so that they do not fail a call.
//!
//! Runs only on input that failed strict validation, which is repeated afterwards. Limit violations, conflicting dialog
//! identifiers and a wrong Content-Length are never repaired.

use super::address::{NameAddr, Via, params_iter, split_list, valid_params};
use super::text::split_before;
use super::{HeaderName, Headers, Method, Uri};

/// Returns the headers with repairable values rewritten, and unusable optional ones removed.
pub(super) fn repair_headers(headers: &Headers) -> Headers {
    let is_register = headers.cseq().is_some_and(|cseq| cseq.method == Method::Register);
    let mut out = Headers::new();
    for (name, value) in headers.iter() {
        let earlier = out.get(name);
        let repaired = match name {
            HeaderName::MaxForwards | HeaderName::Expires | HeaderName::ContentType if earlier.is_some() => None,
            HeaderName::MaxForwards => Some(value.parse::<u8>().unwrap_or(70).to_string()),
            HeaderName::Expires => value.parse::<u32>().ok().map(|seconds| seconds.to_string()),
            // Leave an unterminated quote in To unrepaired, because RFC 4475 §3.1.2.6 expects a 400.
            HeaderName::To if value.starts_with('"') && value.matches('"').count() == 1 => Some(value.to_owned()),
            HeaderName::From | HeaderName::To => Some(repair_address(value).unwrap_or_else(|| value.to_owned()))
                .filter(|value| earlier != Some(value.as_str())),
            HeaderName::CallId | HeaderName::CSeq | HeaderName::ContentLength if earlier == Some(value) => None,
            // Keep an unusable Contact so that validation fails. Without it, the REGISTER would succeed as a mere
            // query.
            HeaderName::Contact if is_register => repair_addresses(value).or_else(|| Some(value.to_owned())),
            HeaderName::Contact | HeaderName::Route | HeaderName::RecordRoute => repair_addresses(value),
            HeaderName::Via if earlier.is_none() => repair_top_via(value).or_else(|| Some(value.to_owned())),
            _ => Some(value.to_owned()),
        };
        if let Some(value) = repaired {
            out.push(name.clone(), value);
        }
    }
    out
}

fn repair_addresses(list: &str) -> Option<String> {
    let usable: Vec<String> = split_list(list).filter_map(repair_address).collect();
    (!usable.is_empty()).then(|| usable.join(", "))
}

/// Repairs an address by quoting its display name and dropping malformed parameters.
pub(super) fn repair_address(text: &str) -> Option<String> {
    let (display, target, params) = match NameAddr::parse_strict(text) {
        Some(parsed) => (parsed.display, parsed.uri, repair_params(&parsed.params)),
        None if text.contains('<') => text.match_indices('<').take(4).find_map(|(at, _)| {
            let (display, rest) = text.split_at_checked(at)?;
            let (target, params) = rest.get(1..)?.split_once('>')?;
            let display = Some(display.replace('"', "").trim().to_owned()).filter(|name| !name.is_empty());
            Some((display, repair_uri(target)?, repair_params(split_before(params, b';').1)))
        })?,
        None => {
            let (target, params) = split_before(text, b';');
            (None, repair_uri(target).filter(|uri| uri.headers.is_empty())?, repair_params(params))
        }
    };
    Some(NameAddr { display, uri: target, params }.to_string())
}

/// Parses a URI leniently: trims whitespace, drops an empty user and malformed parameters, and escapes the user.
pub(super) fn repair_uri(text: &str) -> Option<Uri> {
    let text = text.trim();
    Uri::parse(text).or_else(|| {
        let (scheme, rest) = text.split_once(':')?;
        let (user, rest) = rest.split_once('@').unwrap_or(("", rest));
        let (host, params) = split_before(rest, b';');
        let mut uri = Uri::parse(&format!("{scheme}:{}", host.replace(' ', "")))?;
        if !user.trim().is_empty() {
            uri.user = Some(super::escape_user(&super::uri::unescape(user.trim())));
        }
        for param in params.split(';').map(str::trim) {
            if !param.contains('?') && Uri::parse(&format!("sip:a@a;{param}")).is_some() {
                uri.params.extend([";", param]);
            }
        }
        Some(uri)
    })
}

fn repair_params(text: &str) -> String {
    let usable = params_iter(text).filter_map(|(name, value)| match value {
        Some(value) if name.eq_ignore_ascii_case("expires") => {
            Some(format!(";{name}={}", value.trim_matches('"').parse::<u32>().ok()?))
        }
        None | Some("") => Some(format!(";{name}")),
        Some(value) => Some(format!(";{name}={value}")),
    });
    usable.filter(|param| valid_params(param)).collect()
}

/// Repairs the first Via field. Returns `None` if the result is invalid or has no branch.
fn repair_top_via(field: &str) -> Option<String> {
    let mut values = split_list(field);
    let (sent_by, params) = split_before(values.next()?, b';');
    let mut repaired = format!("{sent_by}{}", repair_params(params));
    Via::parse(&repaired)?.branch()?;
    for value in values {
        repaired.extend([", ", value]);
    }
    Some(repaired)
}

/// Converts the head to CRLF line endings if the start line ends in a bare LF; otherwise `None`.
pub(crate) fn line_endings(bytes: &[u8]) -> Option<Vec<u8>> {
    if bytes.get(..memchr::memchr(b'\n', bytes)?)?.ends_with(b"\r") {
        return None;
    }
    let mut out = Vec::with_capacity(bytes.len());
    let mut lines = bytes.split_inclusive(|byte| *byte == b'\n');
    for line in lines.by_ref().map(<[u8]>::trim_ascii_end) {
        out.extend_from_slice(line);
        out.extend_from_slice(b"\r\n");
        if line.is_empty() {
            break;
        }
    }
    out.extend(lines.flatten());
    Some(out)
}
