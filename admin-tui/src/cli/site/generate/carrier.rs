//! Carriers for a new site, with IP authentication or outbound registration.

use std::net::{SocketAddr, ToSocketAddrs};

use super::presets;
use crate::error::Failure;

/// A carrier's trunk settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Carrier {
    /// Account name, if the carrier requires registration.
    pub(super) account: Option<String>,
    /// SIP URIs of the carrier's servers.
    pub(super) servers: Vec<String>,
    /// Source networks of inbound calls. Empty if the carrier requires registration, because calls are then matched by
    /// account.
    pub(super) sources: Vec<String>,
    /// TOML trunk settings from a carrier preset, used instead of `servers` and `sources`.
    pub(super) preset: Option<String>,
}

impl Carrier {
    pub(super) fn parse_all(hosts: &[String]) -> Result<Vec<Self>, Failure> {
        hosts.iter().map(|host| Self::parse(host)).collect()
    }

    /// Parses a preset, `HOST`, or `USER@HOST` for a carrier that requires registration.
    fn parse(text: &str) -> Result<Self, Failure> {
        let text = text.trim();
        if let Some(keys) = presets::expand(text)? {
            let account = text.split(':').nth(1).filter(|_| keys.contains(presets::SECRET));
            return Ok(Self {
                account: account.map(str::to_owned),
                servers: Vec::new(),
                sources: Vec::new(),
                preset: Some(keys),
            });
        }
        let text = text.strip_prefix("sip:").unwrap_or(text);
        let Some((account, host)) = text.rsplit_once('@') else {
            return Self::by_address(text);
        };
        let (name, port) = host.split_once(':').unwrap_or((host, "5060"));
        let is_host_char = |byte: u8| byte.is_ascii_alphanumeric() || b".-".contains(&byte);
        let is_host = !name.is_empty() && name.bytes().all(is_host_char) && port.parse::<u16>().is_ok();
        let is_account_char = |c: char| !c.is_control() && !"\"\\<> ".contains(c);
        if account.is_empty() || !account.chars().all(is_account_char) || !is_host {
            let what = format!("invalid trunk account \"{text}\"");
            let next = "use USER@SERVER, such as 4930555010@sip.telco.example";
            return Err(Failure::usage(what, next));
        }
        Ok(Self {
            preset: None,
            account: Some(account.to_owned()),
            servers: vec![format!("sip:{host}")],
            sources: Vec::new(),
        })
    }

    /// A carrier with IP authentication. Outbound calls use the host name, if one is given.
    fn by_address(host: &str) -> Result<Self, Failure> {
        let with_port = if host.contains(':') { host.to_owned() } else { format!("{host}:5060") };
        let resolved = with_port.to_socket_addrs().into_iter().flatten();
        let mut resolved: Vec<SocketAddr> = resolved.filter(SocketAddr::is_ipv4).collect();
        resolved.dedup();
        if resolved.is_empty() {
            let what = format!("cannot resolve the carrier's server \"{host}\" to an IPv4 address");
            return Err(Failure::usage(what, "use its IP address, such as 192.0.2.50"));
        }
        let is_name = host.chars().any(char::is_alphabetic);
        Ok(Self {
            preset: None,
            account: None,
            servers: if is_name {
                vec![format!("sip:{host}")]
            } else {
                resolved.iter().map(|address| format!("sip:{address}")).collect()
            },
            sources: resolved.iter().map(|address| format!("{}/32", address.ip())).collect(),
        })
    }

    /// Placeholder for the commented-out example trunk.
    pub(super) fn example() -> Self {
        Self {
            preset: None,
            account: None,
            servers: vec!["sip:192.0.2.50:5060".to_owned()],
            sources: vec!["192.0.2.50/32".to_owned()],
        }
    }
}

pub(super) fn with_trunk_names(carriers: &[Carrier]) -> impl Iterator<Item = (String, &Carrier)> {
    (1..).zip(carriers).map(|(position, carrier)| match position {
        1 => ("carrier".to_owned(), carrier),
        _ => (format!("carrier{position}"), carrier),
    })
}

pub(super) fn secret_file(trunk: &str) -> String {
    format!("{trunk}.secret")
}
