//! Screen pop URL templates, such as the customer's page in an external CRM. Placeholders in braces expand to call
//! data.
//!
//! Callers control some of these values, so each is percent-encoded and none may appear before the path. Otherwise a
//! caller could redirect agents' browsers to another host.

use std::collections::BTreeSet;

use strowger_model::call::data::is_private;
use strowger_model::ivr::flow::lookup::{CALLER, placeholders};
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::Located;

use crate::naming::value_error;

/// The built-in placeholders. They take precedence over variables of the call data.
pub const NAMES: [&str; 6] = ["number", "call", "customer", "queue", "agent", "to"];

/// The placeholders that every lead of a campaign has.
pub const LEAD_NAMES: [&str; 2] = ["name", "external_id"];

/// Validates a URL template.
///
/// # Errors
/// Returns a message fragment, such as "has an unmatched brace", to be appended to the URL.
pub fn check(url: &str) -> Result<(), String> {
    let rest = ["https://", "http://"];
    let rest = rest.iter().find_map(|scheme| url.strip_prefix(*scheme));
    let Some(rest) = rest else {
        return Err("must start with https:// or http://".to_owned());
    };
    let is_allowed = |c: char| c.is_ascii_graphic() && !"\"<>\\^`|".contains(c);
    if !url.chars().all(is_allowed) {
        return Err("contains invalid characters".to_owned());
    }
    let host = rest.split(['/', '?', '#']).next().unwrap_or_default();
    if host.is_empty() || host.contains(['{', '}', '@']) {
        return Err("must have a literal host name".to_owned());
    }
    let mut rest = url;
    while let Some((_, tail)) = rest.split_once(['{', '}']) {
        let Some((name, after)) = tail.split_once('}') else {
            return Err("has an unmatched brace".to_owned());
        };
        if name.contains('{') {
            return Err("has an unmatched brace".to_owned());
        }
        rest = after;
    }
    Ok(())
}

/// Checks that each placeholder is built in, or one of the `variables` that are attached to the call.
pub(crate) fn check_placeholders(urls: &[Located<String>], variables: &BTreeSet<&str>) -> Result<(), OperatorError> {
    let attached = variables.iter().copied().filter(|name| *name != CALLER && !is_private(name));
    let known: Vec<&str> = NAMES.into_iter().chain(LEAD_NAMES).chain(attached).collect();
    for url in urls {
        if let Some(name) = placeholders(&url.value).flatten().find(|name| !known.contains(name)) {
            let what = format!("screen pop URL \"{}\" has an unknown placeholder {{{name}}}", url.value);
            let next = format!("use one of {}, or list a lead column in its campaign's `fields`", known.join(", "));
            return Err(value_error(what, next, &url.location));
        }
    }
    Ok(())
}

/// Expands the placeholders, percent-encoding each value (RFC 3986 §2.1). A missing value expands to an empty string.
pub fn expand(url: &str, value: impl Fn(&str) -> Option<String>) -> String {
    let mut text = String::with_capacity(url.len());
    let mut rest = url;
    while let Some((before, tail)) = rest.split_once('{') {
        text.push_str(before);
        let (name, after) = tail.split_once('}').unwrap_or((tail, ""));
        // Dot segments would change the path, even if percent-encoded.
        let value = value(name).filter(|value| !matches!(value.as_str(), "." | ".."));
        escape(&value.unwrap_or_default(), &mut text);
        rest = after;
    }
    text.push_str(rest);
    text
}

/// Appends `value`, percent-encoding everything but unreserved characters (RFC 3986 §2.1).
pub fn escape(value: &str, into: &mut String) {
    for byte in value.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => {
                into.push(char::from(byte));
            }
            _ => into.push_str(&format!("%{byte:02X}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholder_values_cannot_alter_url_structure() {
        let url = "https://crm.example/card?phone={number}&name={customer}&call={call}#x";
        assert_eq!(check(url), Ok(()));
        let value = |name: &str| match name {
            "number" => Some("+86 10&admin=1".to_owned()),
            "customer" => Some("王/../#".to_owned()),
            _ => None,
        };
        let expected = "https://crm.example/card?phone=%2B86%2010%26admin%3D1&\
                      name=%E7%8E%8B%2F..%2F%23&call=#x";
        assert_eq!(expand(url, value), expected);
        let dot_segment = |_: &str| Some("..".to_owned());
        assert_eq!(expand("https://crm.example/a/{to}", dot_segment), "https://crm.example/a/");
    }

    #[test]
    fn requires_http_url_with_literal_host() {
        for invalid in [
            "javascript:alert(1)",
            "ftp://crm.example/",
            "https://{number}.example/",
            "https://crm.example@{number}/",
            "https:///card",
            "https://crm.example/{number",
            "https://crm.example/number}",
            "https://crm.example/ {number}",
        ] {
            assert!(check(invalid).is_err(), "{invalid}");
        }
        for valid in ["http://crm.example?n={number}", "https://crm.example:8443/a"] {
            assert_eq!(check(valid), Ok(()), "{valid}");
        }
    }
}
