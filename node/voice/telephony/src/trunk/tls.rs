//! TLS with carriers and other PBXs: which servers we connect to, how they are verified, and which peers must present a
//! client certificate. Also the origins allowed for browser phones.
//!
//! Phones always connect to us. Only trunk peers are called over TLS, because the site has their host names, against
//! which certificates are verified.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use rustls::RootCertStore;
use rustls::client::ResolvesClientCert;
use rustls_pki_types::CertificateDer;
use strowger_model::ids::{TenantKey, TrunkName};
use strowger_model::site::{Site, TrunkSpec};
use strowger_platform::http_client::{parse_ca_certificates, system_roots};
use strowger_platform::operator_error::printable;
use strowger_sip::message::{NameAddr, Uri};
use strowger_sip::transport::{Flow, Protocol, TlsClient, TlsServer};
use strowger_state::State;
use tracing::warn;
use x509_parser::prelude::{FromDer, X509Certificate};

use super::carrier;
use super::dns::hosts;
use crate::Shared;
use crate::security::auth;

/// The client certificate presented to carriers that request one, if any.
pub type TrunkClientCert = Option<Arc<dyn ResolvesClientCert>>;

/// The trunk at an address, and the host name that its certificate must match.
struct TrunkPeer {
    trunk: TrunkName,
    host: String,
    ca_certs: Option<String>,
}

/// The space-separated addresses and host names that the SIP certificate must cover. Phones may still use the site's
/// original domain as their server.
pub fn certificate_names(state: &State) -> String {
    let sites = state.sites.values().map(|row| &row.site);
    let names = sites.flat_map(|site| {
        let public = site.public.as_ref().map(|public| public.address);
        let addresses = site.service_addresses.iter().copied().chain(public);
        addresses
            .map(|address| address.to_string())
            .chain([site.domain.clone(), site.realm().to_owned()])
            .chain(site.web.as_ref().map(|web| web.name.clone()))
    });
    let names: BTreeSet<String> = names.collect();
    Vec::from_iter(names).join(" ")
}

/// The TLS settings for connecting to the trunk server at this address, if there is one.
pub fn server_at(shared: &Shared, remote: SocketAddr) -> Option<TlsServer> {
    let peer = trunk_peer_at(shared, &shared.state.read(), remote.ip())?;
    let (roots, pinned) = trust_anchors(peer.ca_certs.as_deref());
    let server = TlsServer::new(&peer.host, roots, pinned, shared.trunk_client_cert.clone());
    server.inspect_err(|reason| warn!(trunk = %peer.trunk, reason, "cannot set up TLS to the carrier")).ok()
}

/// The trust roots for a trunk's peer, and its pinned certificates, which need no issuer. `ca_certs` are those
/// configured in the site.
fn trust_anchors(ca_certs: Option<&str>) -> (RootCertStore, Vec<CertificateDer<'static>>) {
    let ca_certs = ca_certs.map(parse_ca_certificates);
    let pinned = ca_certs.and_then(Result::ok).unwrap_or_default();
    let mut roots = RootCertStore::empty();
    if pinned.is_empty() {
        roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
        roots.add_parsable_certificates(system_roots().iter().cloned());
    } else {
        roots.add_parsable_certificates(pinned.iter().cloned());
    }
    (roots, pinned)
}

/// The trunk peers at this address that must present a client certificate.
pub fn clients_at(shared: &Shared, remote: SocketAddr) -> Vec<TlsClient> {
    let address = remote.ip().to_canonical();
    let resolves_to_address = |uri: &Uri| shared.dns_cache.addresses(uri).contains(&address);
    let mut required = Vec::new();
    {
        let state = shared.state.read();
        for site in state.sites.values().map(|row| &row.site) {
            let trunks = site.trunks.iter();
            for (trunk, spec) in trunks.filter(|(_, spec)| spec.requires_client_cert) {
                let proxy = service_route_proxy(&state, &(site.tenant.clone(), trunk.clone()));
                let hosts: Vec<Uri> = secure_hosts(spec, proxy).collect();
                if carrier::is_source(spec, address) || hosts.iter().any(resolves_to_address) {
                    let hosts: Vec<String> = hosts.into_iter().map(|uri| uri.host).collect();
                    required.push((client_name(site, trunk), hosts, spec.ca_certs.clone()));
                }
            }
        }
    }
    let clients = required.into_iter().filter_map(|(name, hosts, ca_certs)| {
        let (roots, pinned) = trust_anchors(ca_certs.as_deref());
        let ca_names = distinguished_names(&pinned);
        TlsClient::new(name.clone(), &hosts, roots, pinned)
            .inspect_err(|reason| warn!(trunk = %name, reason, "cannot verify the trunk peer's certificate"))
            .ok()
            .map(|client| client.with_ca_hints(ca_names))
    });
    clients.collect()
}

/// The name under which the transport records a verified trunk peer.
fn client_name(site: &Site, trunk: &TrunkName) -> String {
    format!("{trunk} of {}", site.tenant)
}

/// The DER-encoded subject and issuer names of these certificates.
fn distinguished_names(certificates: &[CertificateDer<'_>]) -> Vec<Vec<u8>> {
    let parsed = certificates.iter().map(|der| X509Certificate::from_der(der));
    let names = parsed.flatten().flat_map(|(_, certificate)| {
        let names = [certificate.subject(), certificate.issuer()];
        names.map(|name| name.as_raw().to_vec())
    });
    names.collect()
}

/// Whether a trunk's client certificate requirement, if any, is met on this flow. Unencrypted flows pass here, and are
/// rejected elsewhere with a clearer reason.
pub fn is_peer_verified(shared: &Shared, (site, trunk): (&Site, &TrunkName), flow: &Flow) -> bool {
    let spec = site.trunks.get(trunk);
    let Some(spec) = spec.filter(|spec| spec.requires_client_cert) else {
        return true;
    };
    match flow.protocol {
        Protocol::Udp | Protocol::Tcp => return true,
        Protocol::Ws | Protocol::Wss => return false,
        Protocol::Tls => {}
    }
    let endpoint = shared.endpoint();
    let client = (trunk.clone(), None);
    let name = client_name(site, trunk);
    if endpoint.is_some_and(|endpoint| endpoint.is_peer_verified(flow, &name)) {
        shared.rejections.on_certificate_verified(&shared.alarms, &client);
        return true;
    }
    let host = secure_hosts(spec, None).next();
    let host = host.map_or_else(String::new, |uri| uri.host);
    let what = format!(
        "inbound calls on trunk {trunk} are being rejected: the peer presents no client certificate for {host}"
    );
    let now = shared.state.read().meta.now;
    let rejections = &shared.rejections;
    rejections.on_certificate_rejected(&shared.alarms, (client, now), what);
    false
}

/// A trunk's TLS URIs, including any Service-Route `proxy`.
fn secure_hosts(spec: &TrunkSpec, proxy: Option<Uri>) -> impl Iterator<Item = Uri> {
    let uris = hosts(spec).chain(proxy);
    uris.filter(|uri| Protocol::from_uri(uri) == Some(Protocol::Tls))
}

/// The first proxy in a trunk's Service-Route.
fn service_route_proxy(state: &State, trunk: &TenantKey<TrunkName>) -> Option<Uri> {
    let registration = state.trunks.get(trunk)?.registration.as_ref()?;
    let proxy = NameAddr::parse(registration.route.first()?)?;
    Some(proxy.uri)
}

/// Raises or clears the certificate alarm for a trunk's peer.
pub fn on_tls_handshake(shared: &Shared, remote: SocketAddr, outcome: Result<(), String>) {
    let Some(peer) = trunk_peer_at(shared, &shared.state.read(), remote.ip()) else {
        return;
    };
    let (address, host) = (remote.ip(), &peer.host);
    let server = (peer.trunk, Some(address));
    let Err(reason) = outcome else {
        return shared.rejections.on_certificate_verified(&shared.alarms, &server);
    };
    let (trunk, reason) = (&server.0, printable(&reason));
    let what = format!("outbound calls on trunk {trunk} skip {address}: TLS handshake with {host} failed: {reason}");
    let now = shared.state.read().meta.now;
    let rejections = &shared.rejections;
    rejections.on_certificate_rejected(&shared.alarms, (server, now), what);
}

fn trunk_peer_at(shared: &Shared, state: &State, address: IpAddr) -> Option<TrunkPeer> {
    let address = address.to_canonical();
    let sites = state.sites.values().map(|row| &row.site);
    let mut trunks = sites.flat_map(|site| {
        let trunks = site.trunks.iter();
        trunks.map(move |trunk| (&site.tenant, trunk))
    });
    trunks.find_map(|(tenant, (name, spec))| {
        let key = (tenant.clone(), name.clone());
        let is_registered_at = carrier::registered_server(state, &key).is_some_and(|server| server.ip() == address);
        let first_hop = super::routing::outbound_proxy(spec).or_else(|| Uri::parse(spec.registrar()?));
        let resolves_to_address = |host: &Uri| {
            shared.dns_cache.addresses(host).contains(&address) || is_registered_at && first_hop.as_ref() == Some(host)
        };
        let proxy = service_route_proxy(state, &key);
        let host = host_at(spec, proxy, resolves_to_address, address)?;
        Some(TrunkPeer { trunk: name.clone(), host, ca_certs: spec.ca_certs.clone() })
    })
}

/// The TLS host name for an address: the one that resolves to it or, if the address is in the trunk's `sources`, the
/// trunk's first.
fn host_at(
    spec: &TrunkSpec,
    proxy: Option<Uri>,
    resolves_to_address: impl Fn(&Uri) -> bool,
    address: IpAddr,
) -> Option<String> {
    let secure = || secure_hosts(spec, proxy.clone());
    let found = secure().find(resolves_to_address);
    let is_source = || carrier::is_source(spec, address);
    let host = found.or_else(|| secure().next().filter(|_| is_source()));
    host.map(|uri| uri.host)
}

/// Whether browser phones may connect from this origin: one of our own hosts, or one that a site lists.
pub fn allows_origin(shared: &Shared, origin: &str) -> bool {
    let Some(host) = host_of_origin(origin) else {
        return false;
    };
    let is_listed = {
        let state = shared.state.read();
        let mut listed = state
            .sites
            .values()
            .flat_map(|row| row.site.origins.iter().chain(row.site.web.as_ref().map(|web| &web.name)));
        let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
        let is_node = |address: IpAddr| state.nodes.values().any(|node| node.address == address);
        listed.any(|allowed| allowed.eq_ignore_ascii_case(host)) || address.is_ok_and(is_node)
    };
    is_listed || auth::is_local_host(shared, host)
}

/// The host in an origin such as `https://crm.example:8443` (RFC 6454 §6.2).
fn host_of_origin(origin: &str) -> Option<&str> {
    let (_, authority) = origin.split_once("://")?;
    let end = match authority.find(']') {
        Some(end) => end + 1,
        None => authority.find(':').unwrap_or(authority.len()),
    };
    authority.get(..end).filter(|host| !host.is_empty())
}

#[cfg(test)]
mod tests {
    use strowger_model::site::row::SiteRow;
    use strowger_model::site::{Site, WeightedEntry};
    use strowger_model::time::TimeMs;

    use super::*;

    #[test]
    fn certificate_names_include_the_original_domain() {
        let site = |domain: &str| Site { domain: domain.to_owned(), ..Site::default() };
        let mut corrected = site("new.example");
        corrected.inherit_realm(&site("first.example"));
        let mut state = State::default();
        state.sites.insert(Arc::new(SiteRow {
            ownership_history: Arc::default(),
            delegated_routes: [].into(),
            preview: None,
            version: 2,
            applied_at: TimeMs(0),
            site: Arc::new(corrected),
            text: String::new(),
        }));
        assert_eq!(certificate_names(&state), "first.example new.example");
    }

    #[test]
    fn host_is_extracted_from_origin() {
        for (origin, host) in [
            ("https://crm.example", Some("crm.example")),
            ("https://crm.example:8443", Some("crm.example")),
            ("http://[2001:db8::1]:8080", Some("[2001:db8::1]")),
            ("null", None),
            ("https://", None),
        ] {
            assert_eq!(host_of_origin(origin), host, "{origin}");
        }
    }

    #[test]
    fn certificate_host_comes_from_trunk_configuration() {
        let to = |uri: &str| WeightedEntry::unweighted(uri.to_owned());
        let spec = TrunkSpec {
            destinations: vec![to("sip:old.example"), to("sips:sbc.example")],
            sources: vec!["198.51.100.0/24".parse().expect("a network")],
            ..TrunkSpec::default()
        };
        let host = |resolved: &str, address: [u8; 4]| {
            let resolves_to_address = |uri: &Uri| uri.host == resolved;
            let proxy = Uri::parse("sip:edge.example;transport=tls;lr");
            host_at(&spec, proxy, resolves_to_address, address.into())
        };
        assert_eq!(host("sbc.example", [192, 0, 2, 1]).as_deref(), Some("sbc.example"));
        let edge = host("edge.example", [192, 0, 2, 2]);
        assert_eq!(edge.as_deref(), Some("edge.example"));
        // Reconnecting to an address in the trunk's `sources`.
        assert_eq!(host("", [198, 51, 100, 7]).as_deref(), Some("sbc.example"));
        assert_eq!(host("old.example", [192, 0, 2, 1]), None, "not called over TLS");
    }
}
