//! Routing of service addresses to this node: `bgp_peers` and `[address_hook]`.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ipnet::IpNet;

use crate::operator_error::{OperatorError, code};
use crate::toml_reader::Section;

/// Settings for moving service addresses without ARP.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RoutingConfig {
    /// Routed networks, each with a router that announces it.
    pub bgp_peers: Vec<(IpNet, IpAddr)>,
    pub hook: Option<HookConfig>,
}

/// The command that runs when the node acquires or releases a service address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HookConfig {
    /// The executable; no shell interprets it.
    pub command: PathBuf,
    /// Timeout per invocation.
    pub timeout: Duration,
}

pub(super) fn read(
    node: &mut Section<'_, '_>,
    mut hook: Section<'_, '_>,
    dir: &Path,
) -> Result<RoutingConfig, OperatorError> {
    let peers = node.texts("bgp_peers")?.unwrap_or_default();
    let peers = peers.iter().map(|text| {
        parse_peer(&text.value).ok_or_else(|| {
            let what = format!("invalid entry \"{}\" in `bgp_peers`", text.value);
            let next = "use NETWORK=ROUTER, such as \"203.0.113.0/24=10.9.0.1\"";
            OperatorError::new(code::NODE_FILE_VALUE, what, next).at(text.location.clone())
        })
    });
    let command = hook.text("command")?.filter(|text| !text.value.is_empty());
    let timeout_s = hook.number("timeout_s", 1..=120)?.map_or(10, |seconds| seconds.value);
    hook.finish()?;
    Ok(RoutingConfig {
        bgp_peers: peers.collect::<Result<_, _>>()?,
        hook: command
            .map(|command| HookConfig { command: dir.join(command.value), timeout: Duration::from_secs(timeout_s) }),
    })
}

fn parse_peer(text: &str) -> Option<(IpNet, IpAddr)> {
    let (network, router) = text.split_once('=')?;
    Some((network.trim().parse().ok()?, router.trim().parse().ok()?))
}
