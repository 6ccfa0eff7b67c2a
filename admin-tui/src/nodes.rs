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
use crate::endpoint::Endpoint;
use crate::error::Failure;
use crate::files::{self, CachedNodes};
use crate::limits;

/// Adds the nodes cached for this client's token.
pub fn load_cached(client: &Client) {
    client.add_nodes(remembered(client).into_iter().flat_map(|known| known.nodes));
}

/// Discovers the other nodes, unless the cache is fresh or there is no token file to cache them next to.
pub fn discover_if_stale(client: &Client) {
    let is_old = |known: CachedNodes| known.age >= limits::NODES_RECENT;
    if client.access().token_file.is_some() && remembered(client).is_none_or(is_old) {
        // If it fails, the next command tries again.
        let _ = discover(client);
    }
}

fn remembered(client: &Client) -> Option<CachedNodes> {
    let access = client.access();
    files::cached_nodes(access.token_file.as_deref()?, &access.endpoints)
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
    let is_same = |known: CachedNodes| known.nodes == nodes && known.age < limits::NODES_RECENT / 2;
    if !remembered(client).is_some_and(is_same) {
        let urls: Vec<String> = nodes.iter().map(ToString::to_string).collect();
        files::cache_nodes(token_file, &urls);
    }
    Ok(())
}

/// Lets a saved login follow a CA rotation. The bundle is taken only from a node that the saved CAs have authenticated.
/// After a failure, the next discovery tries again.
pub fn update_login_ca(client: &Client) {
    let (roots, index) = (&client.access().roots, client.attached());
    if client.endpoint(index).tls
        && let Some(path) = files::login_ca_file(roots)
        && let Ok(CaBundle { pem }) = client.get_from(index, ops::ca_export().target())
        && let Ok(new) = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>()
        && !new.is_empty()
        && new != *roots
    {
        let _ = files::write_own(&path, &pem);
    }
}

/// The cluster's nodes that the client already knows or that respond within `timeout`, starting with the one that
/// listed them.
pub fn find_reachable(client: &Client, timeout: Duration) -> Result<Vec<Endpoint>, Failure> {
    // Fork, so that a console sharing this client stays attached to its node.
    let client = client.fork(timeout)?;
    let addresses = client.call(ops::node_addresses())?;
    let teller = client.endpoint(client.attached());
    let has_authority = !client.access().roots.is_empty();
    let others = elsewhere(&teller, &addresses).into_iter();
    let others = others.filter(|node| !node.tls || has_authority);
    let known = client.nodes();
    // Probe concurrently, since each unreachable node takes until the timeout.
    let asked = others.take(limits::ENDPOINTS_MAX - 1).map(|node| {
        let (client, is_known) = (client.clone(), known.contains(&node));
        std::thread::spawn(move || {
            let is_reached = is_known || client.is_served(&node, ops::node_addresses().target());
            is_reached.then_some(node)
        })
    });
    let asked: Vec<_> = asked.collect();
    let answered = asked.into_iter().filter_map(|one| one.join().ok()?);
    Ok(std::iter::once(teller).chain(answered).collect())
}

/// Endpoints for `addresses`, excluding `source` itself. Loopback addresses are accepted only from a loopback node.
fn elsewhere(teller: &Endpoint, addresses: &[String]) -> Vec<Endpoint> {
    let own = (teller.host.as_str(), teller.port).to_socket_addrs();
    let own: Vec<IpAddr> = own.map_or_else(|_| Vec::new(), |own| own.map(|address| address.ip()).collect());
    let addresses = addresses.iter().filter_map(|text| text.parse::<IpAddr>().ok());
    let others = addresses.filter(|address| !own.contains(address) && (teller.is_loopback() || !address.is_loopback()));
    let others =
        others.map(|address| Endpoint { tls: !address.is_loopback(), host: address.to_string(), port: teller.port });
    others.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn others_are_reached_with_tls_unless_they_are_here() {
        let addresses = ["127.0.0.1", "127.0.0.2", "192.0.2.12", "2001:db8::3", "x"];
        let addresses = addresses.map(str::to_owned);
        for (teller, wanted) in [
            (
                "http://127.0.0.1:8081",
                &["http://127.0.0.2:8081", "https://192.0.2.12:8081", "https://[2001:db8::3]:8081"][..],
            ),
            ("https://192.0.2.12:8080", &["https://[2001:db8::3]:8080"]),
        ] {
            let teller = Endpoint::parse(teller).expect("a valid URL");
            let found = elsewhere(&teller, &addresses);
            let found: Vec<String> = found.iter().map(ToString::to_string).collect();
            assert_eq!(found, wanted);
        }
    }
}
