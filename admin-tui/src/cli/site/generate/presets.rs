//! Trunk presets for `site new --trunk PRESET:VALUE`, from the carriers' published settings.

use std::net::Ipv4Addr;

use crate::error::Failure;

/// Placeholder for the trunk's password file in a preset.
pub(super) const SECRET: &str = "{SECRET}";

/// Each preset's command-line syntax and TOML template. The upper-case words in the syntax name the template's
/// placeholders.
const PRESETS: [(&str, &str); 6] = [
    ("twilio:NAME", include_str!("presets/twilio.toml")),
    ("telnyx:USER", include_str!("presets/telnyx.toml")),
    ("telekom:NUMBER:LOGIN", include_str!("presets/telekom.toml")),
    ("telekom-companyflex:NUMBER:ID", include_str!("presets/telekom-companyflex.toml")),
    ("sipgate:SIP_ID", include_str!("presets/sipgate.toml")),
    ("e1-gateway:IP", include_str!("presets/e1-gateway.toml")),
];

/// Expands a `--trunk` preset into TOML trunk settings; `None` if the value is not a preset.
pub(super) fn expand(text: &str) -> Result<Option<String>, Failure> {
    let given: Vec<&str> = text.split(':').collect();
    let preset = PRESETS.iter().find(|(usage, _)| usage.split(':').next() == given.first().copied());
    // `HOST:PORT` is not a preset, even if the host has a preset's name.
    let is_host_and_port = matches!(given[..], [_, port] if port.parse::<u16>().is_ok());
    let Some((usage, keys)) = preset.filter(|_| !is_host_and_port) else {
        return Ok(None);
    };
    let values = || usage.split(':').zip(&given).skip(1);
    if given.len() != usage.split(':').count() || !values().all(|(name, value)| is_valid(name, value)) {
        return Err(Failure::usage(format!("invalid trunk preset \"{text}\""), format!("use --trunk {usage}")));
    }
    let keys = format!("# Preset from published settings; not tested against the real service.\n{keys}");
    Ok(Some(values().fold(keys, |keys, (name, value)| keys.replace(&format!("{{{name}}}"), value))))
}

fn is_valid(name: &str, value: &str) -> bool {
    match name {
        "IP" => value.parse::<Ipv4Addr>().is_ok(),
        _ => !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-_".contains(&byte)),
    }
}
