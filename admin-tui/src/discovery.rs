//! Node discovery. A client that knows one node asks it for the others, so that it can fail over, and caches them for
//! its next start.
//!
//! A node reports addresses in its own network, which may be unreachable from here. A discovered node is therefore
//! accepted only after it has responded with a cluster certificate, and is tried after the configured ones. It is
//! dropped when the cluster stops listing it, but not merely because it is down.

use std::net::{IpAddr, ToSocketAddrs};
use std::time::Duration;

use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use strowger_api::{CaBundle, ops};

use crate::client::Client;
use crate::credentials::{self, CachedNodes};
use crate::endpoint::Endpoint;
use crate::error::Failure;
use crate::limits;

/// Adds the nodes cached for this client's token.
pub fn load_cached(client: &Client) {
    client.add_nodes(read_cache(client).into_iter().flat_map(|cached| cached.nodes));
}

/// Discovers the other nodes, unless the cache is fresh or there is no token file to cache them next to.
pub fn discover_if_stale(client: &Client) {
    let is_stale = |cached: CachedNodes| cached.age >= limits::NODE_CACHE_TTL;
    if client.access().token_file.is_some() && read_cache(client).is_none_or(is_stale) {
        // If it fails, the next command tries again.
        let _ = discover(client);
    }
}

fn read_cache(client: &Client) -> Option<CachedNodes> {
    let access = client.access();
    credentials::cached_nodes(access.token_file.as_deref()?, &access.endpoints)
}

/// Lists the cluster's nodes, then adds and caches those that are reachable.
pub fn discover(client: &Client) -> Result<(), Failure> {
    let found = find_reachable(client, limits::CONSOLE_TIMEOUT)?;
    client.add_nodes(found.clone());
    update_login_ca(client);
    let Some(token_file) = &client.access().token_file else {
        return Ok(());
    };
    let mut nodes = client.access().endpoints.clone();
    let others = found.into_iter().filter(|node| !client.access().endpoints.contains(node));
    nodes.extend(others);
    let is_same = |cached: CachedNodes| cached.nodes == nodes && cached.age < limits::NODE_CACHE_TTL / 2;
    if !read_cache(client).is_some_and(is_same) {
        let urls: Vec<String> = nodes.iter().map(ToString::to_string).collect();
        credentials::cache_nodes(token_file, &urls);
    }
    Ok(())
}

/// Updates the saved login's CA bundle after a CA rotation. The new bundle is accepted only from a node that was
/// authenticated with the saved CAs. After a failure, the next discovery tries again.
pub fn update_login_ca(client: &Client) {
    let (roots, index) = (&client.access().roots, client.attached());
    if client.endpoint(index).tls
        && let Some(path) = credentials::login_ca_file(roots)
        && let Ok(CaBundle { pem }) = client.get_from(index, ops::ca_export().target())
        && let Ok(new) = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>()
        && !new.is_empty()
        && new != *roots
    {
        let _ = credentials::write_private(&path, &pem);
    }
}

/// The cluster's nodes that the client already knows or that respond within `timeout`, starting with the one that
/// listed them.
pub fn find_reachable(client: &Client, timeout: Duration) -> Result<Vec<Endpoint>, Failure> {
    // Fork, so that a console sharing this client stays attached to its node.
    let client = client.fork(timeout)?;
    let addresses = client.call(ops::node_addresses())?;
    let source = client.endpoint(client.attached());
    let has_ca = !client.access().roots.is_empty();
    let others = peer_endpoints(&source, &addresses).into_iter();
    let others = others.filter(|node| !node.tls || has_ca);
    let known_nodes = client.nodes();
    // Probe concurrently, since each unreachable node takes until the timeout.
    let probes = others.take(limits::ENDPOINTS_MAX - 1).map(|node| {
        let (client, is_known) = (client.clone(), known_nodes.contains(&node));
        std::thread::spawn(move || {
            let is_reachable = is_known || client.is_served(&node, ops::node_addresses().target());
            is_reachable.then_some(node)
        })
    });
    let probes: Vec<_> = probes.collect();
    let reachable = probes.into_iter().filter_map(|handle| handle.join().ok()?);
    Ok(std::iter::once(source).chain(reachable).collect())
}

/// Endpoints for `addresses`, excluding `source` itself. Loopback addresses are accepted only from a loopback node.
fn peer_endpoints(source: &Endpoint, addresses: &[String]) -> Vec<Endpoint> {
    let source_ips = (source.host.as_str(), source.port).to_socket_addrs();
    let source_ips: Vec<IpAddr> =
        source_ips.map_or_else(|_| Vec::new(), |source_ips| source_ips.map(|address| address.ip()).collect());
    let addresses = addresses.iter().filter_map(|text| text.parse::<IpAddr>().ok());
    let others =
        addresses.filter(|address| !source_ips.contains(address) && (source.is_loopback() || !address.is_loopback()));
    let others =
        others.map(|address| Endpoint { tls: !address.is_loopback(), host: address.to_string(), port: source.port });
    others.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_use_tls_unless_on_loopback() {
        let addresses = ["127.0.0.1", "127.0.0.2", "192.0.2.12", "2001:db8::3", "x"];
        let addresses = addresses.map(str::to_owned);
        for (source, expected) in [
            (
                "http://127.0.0.1:8081",
                &["http://127.0.0.2:8081", "https://192.0.2.12:8081", "https://[2001:db8::3]:8081"][..],
            ),
            ("https://192.0.2.12:8080", &["https://[2001:db8::3]:8080"]),
        ] {
            let source = Endpoint::parse(source).expect("a valid URL");
            let found = peer_endpoints(&source, &addresses);
            let found: Vec<String> = found.iter().map(ToString::to_string).collect();
            assert_eq!(found, expected);
        }
    }
}
