//! SIP URIs of static devices.

use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::Located;

use super::read::invalid_value;

/// Expands `{id}` in `contact` and validates the resulting URI. `location` is the key's source location.
pub(super) fn expand_contact(contact: &str, id: &str, location: Option<&String>) -> Result<String, OperatorError> {
    let text = Located { value: contact.replace("{id}", id), location: location.cloned().unwrap_or_default() };
    check_uri(&text)?;
    Ok(text.value)
}

/// Validates a device's SIP URI. It must use an IP address, so that call setup never waits for DNS.
fn check_uri(text: &Located<String>) -> Result<(), OperatorError> {
    let rest = text.value.strip_prefix("sip:");
    let rest = rest.map(|rest| rest.split_once(';').map_or(rest, |(head, _)| head));
    let host = rest.and_then(|rest| match rest.rsplit_once('@') {
        Some((user, host)) => {
            let is_valid_user = user.chars().all(|c| c.is_alphanumeric() || ".-_+*#".contains(c));
            (is_valid_user && !user.is_empty()).then_some(host)
        }
        None => Some(rest),
    });
    let is_ip_address = host.is_some_and(|host| {
        SocketAddr::from_str(host).is_ok() || IpAddr::from_str(host.trim_matches(['[', ']'])).is_ok()
    });
    let is_tls = text.value.to_ascii_lowercase().contains("transport=tls");
    if is_tls || text.value.starts_with("sips:") {
        let next = "remove `contact` and register the device over TLS";
        let expected = "allowed for a static device, which cannot be authenticated over TLS";
        return Err(invalid_value(text, expected, next));
    }
    if is_ip_address && text.value.len() <= 255 && !text.value.contains(char::is_whitespace) {
        return Ok(());
    }
    let next = "use sip:NAME@ADDRESS:PORT, such as sip:{id}@192.0.2.60:5060";
    Err(invalid_value(text, "a valid device SIP URI", next))
}
