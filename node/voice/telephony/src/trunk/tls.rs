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
use strowger_platform::fault::printable;
use strowger_platform::http_client::{parse_ca_certificates, system_roots};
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
struct Beyond {
    trunk: TrunkName,
    host: String,
    authorities: Option<String>,
}

/// The space-separated addresses and host names that the SIP certificate must cover. Phones may still use the site's
/// original domain as their server.
pub fn certificate_names(state: &State) -> String {
    let sites = state.sites.values().map(|row| &row.site);
    let names = sites.flat_map(|site| {
        let public = site.public.as_ref().map(|public| public.address);
        let own = site.service_addresses.iter().copied().chain(public);
        own.map(|address| address.to_string())
            .chain([site.domain.clone(), site.realm().to_owned()])
            .chain(site.web.as_ref().map(|web| web.name.clone()))
    });
    let names: BTreeSet<String> = names.collect();
    Vec::from_iter(names).join(" ")
}

/// The TLS settings for connecting to the trunk server at this address, if there is one.
pub fn server_at(shared: &Shared, remote: SocketAddr) -> Option<TlsServer> {
    let beyond = beyond(shared, &shared.state.read(), remote.ip())?;
    let (roots, known) = trusted(beyond.authorities.as_deref());
    let server = TlsServer::new(&beyond.host, roots, known, shared.shown.clone());
    server.inspect_err(|why| warn!(trunk = %beyond.trunk, why, "cannot set up TLS to the carrier")).ok()
}

/// The trust roots for a trunk's peer, and its pinned certificates, which need no issuer. `ca_certs` are those
/// configured in the site.
fn trusted(own: Option<&str>) -> (RootCertStore, Vec<CertificateDer<'static>>) {
    let own = own.map(parse_ca_certificates);
    let known = own.and_then(Result::ok).unwrap_or_default();
    let mut roots = RootCertStore::empty();
    if known.is_empty() {
        roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
        roots.add_parsable_certificates(system_roots().iter().cloned());
    } else {
        roots.add_parsable_certificates(known.iter().cloned());
    }
    (roots, known)
}

/// The trunk peers at this address that must present a client certificate.
pub fn clients_at(shared: &Shared, remote: SocketAddr) -> Vec<TlsClient> {
    let address = remote.ip().to_canonical();
    let is_there = |uri: &Uri| shared.names.addresses(uri).contains(&address);
    let mut asked = Vec::new();
    {
        let state = shared.state.read();
        for site in state.sites.values().map(|row| &row.site) {
            let trunks = site.trunks.iter();
            for (trunk, spec) in trunks.filter(|(_, spec)| spec.shows_certificate) {
                let proxy = proxy_of(&state, &(site.tenant.clone(), trunk.clone()));
                let hosts: Vec<Uri> = secure_hosts(spec, proxy).collect();
                if carrier::is_source(spec, address) || hosts.iter().any(is_there) {
                    let hosts: Vec<String> = hosts.into_iter().map(|uri| uri.host).collect();
                    asked.push((client_name(site, trunk), hosts, spec.authorities.clone()));
                }
            }
        }
    }
    let clients = asked.into_iter().filter_map(|(name, hosts, own)| {
        let (roots, known) = trusted(own.as_deref());
        let authorities = names_in(&known);
        TlsClient::new(name.clone(), &hosts, roots, known)
            .inspect_err(|why| warn!(trunk = %name, why, "cannot verify the trunk peer's certificate"))
            .ok()
            .map(|client| client.with_ca_hints(authorities))
    });
    clients.collect()
}

/// The name under which the transport records a verified trunk peer.
fn client_name(site: &Site, trunk: &TrunkName) -> String {
    format!("{trunk} of {}", site.tenant)
}

/// The DER-encoded subject and issuer names of these certificates.
fn names_in(certificates: &[CertificateDer<'_>]) -> Vec<Vec<u8>> {
    let read = certificates.iter().map(|one| X509Certificate::from_der(one));
    let names = read.flatten().flat_map(|(_, one)| {
        let names = [one.subject(), one.issuer()];
        names.map(|name| name.as_raw().to_vec())
    });
    names.collect()
}

/// Whether a trunk's client certificate requirement, if any, is met on this flow. Unencrypted flows pass here, and are
/// rejected elsewhere with a clearer reason.
pub fn is_peer_verified(shared: &Shared, (site, trunk): (&Site, &TrunkName), flow: &Flow) -> bool {
    let spec = site.trunks.get(trunk);
    let Some(spec) = spec.filter(|spec| spec.shows_certificate) else {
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
        shared.refusals.on_certificate_verified(&shared.conditions, &client);
        return true;
    }
    let host = secure_hosts(spec, None).next();
    let host = host.map_or_else(String::new, |uri| uri.host);
    let what = format!(
        "inbound calls on trunk {trunk} are being rejected: the peer presents no client certificate for {host}"
    );
    let now = shared.state.read().meta.now;
    let refusals = &shared.refusals;
    refusals.on_certificate_rejected(&shared.conditions, (client, now), what);
    false
}

/// A trunk's TLS URIs, including any Service-Route `proxy`.
fn secure_hosts(spec: &TrunkSpec, proxy: Option<Uri>) -> impl Iterator<Item = Uri> {
    let all = hosts(spec).chain(proxy);
    all.filter(|uri| Protocol::from_uri(uri) == Some(Protocol::Tls))
}

/// The first proxy in a trunk's Service-Route.
fn proxy_of(state: &State, trunk: &TenantKey<TrunkName>) -> Option<Uri> {
    let registration = state.trunks.get(trunk)?.registration.as_ref()?;
    let proxy = NameAddr::parse(registration.route.first()?)?;
    Some(proxy.uri)
}

/// Raises or clears the certificate alarm for a trunk's peer.
pub fn on_tls_handshake(shared: &Shared, remote: SocketAddr, outcome: Result<(), String>) {
    let Some(beyond) = beyond(shared, &shared.state.read(), remote.ip()) else {
        return;
    };
    let (address, host) = (remote.ip(), &beyond.host);
    let server = (beyond.trunk, Some(address));
    let Err(why) = outcome else {
        return shared.refusals.on_certificate_verified(&shared.conditions, &server);
    };
    let (trunk, why) = (&server.0, printable(&why));
    let what = format!("outbound calls on trunk {trunk} skip {address}: TLS handshake with {host} failed: {why}");
    let now = shared.state.read().meta.now;
    let refusals = &shared.refusals;
    refusals.on_certificate_rejected(&shared.conditions, (server, now), what);
}

fn beyond(shared: &Shared, state: &State, address: IpAddr) -> Option<Beyond> {
    let address = address.to_canonical();
    let sites = state.sites.values().map(|row| &row.site);
    let mut trunks = sites.flat_map(|site| {
        let trunks = site.trunks.iter();
        trunks.map(move |trunk| (&site.tenant, trunk))
    });
    trunks.find_map(|(tenant, (name, spec))| {
        let is_there = |host: &Uri| shared.names.addresses(host).contains(&address);
        let proxy = proxy_of(state, &(tenant.clone(), name.clone()));
        let host = host_at(spec, proxy, is_there, address)?;
        Some(Beyond { trunk: name.clone(), host, authorities: spec.authorities.clone() })
    })
}

/// The TLS host name for an address: the one that resolves to it or, if the address is in the trunk's `sources`, the
/// trunk's first.
fn host_at(spec: &TrunkSpec, proxy: Option<Uri>, is_there: impl Fn(&Uri) -> bool, address: IpAddr) -> Option<String> {
    let secure = || secure_hosts(spec, proxy.clone());
    let found = secure().find(is_there);
    let calls = || carrier::is_source(spec, address);
    let host = found.or_else(|| secure().next().filter(|_| calls()));
    host.map(|uri| uri.host)
}

/// Whether browser phones may connect from this origin: one of our own hosts, or one that a site lists.
pub fn allows_origin(shared: &Shared, origin: &str) -> bool {
    let Some(host) = host_of_origin(origin) else {
        return false;
    };
    let is_named = {
        let state = shared.state.read();
        let mut named = state
            .sites
            .values()
            .flat_map(|row| row.site.origins.iter().chain(row.site.web.as_ref().map(|web| &web.name)));
        let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
        let is_node = |address: IpAddr| state.nodes.values().any(|node| node.address == address);
        named.any(|one| one.eq_ignore_ascii_case(host)) || address.is_ok_and(is_node)
    };
    is_named || auth::is_local_host(shared, host)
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
    fn phones_whose_server_is_the_first_domain_find_its_name() {
        let site = |domain: &str| Site { domain: domain.to_owned(), ..Site::default() };
        let mut corrected = site("new.example");
        corrected.inherit_realm(&site("first.example"));
        let mut state = State::default();
        state.sites.insert(Arc::new(SiteRow {
            tenures: Arc::default(),
            delegated_routes: [].into(),
            version: 2,
            applied_at: TimeMs(0),
            site: Arc::new(corrected),
            text: String::new(),
        }));
        assert_eq!(certificate_names(&state), "first.example new.example");
    }

    #[test]
    fn an_origin_is_known_by_its_host() {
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
    fn a_certificate_is_for_the_host_that_the_site_names() {
        let to = |uri: &str| WeightedEntry::unweighted(uri.to_owned());
        let spec = TrunkSpec {
            destinations: vec![to("sip:old.example"), to("sips:sbc.example")],
            sources: vec!["198.51.100.0/24".parse().expect("a network")],
            ..TrunkSpec::default()
        };
        let host = |found: &str, address: [u8; 4]| {
            let is_there = |uri: &Uri| uri.host == found;
            let proxy = Uri::parse("sip:edge.example;transport=tls;lr");
            host_at(&spec, proxy, is_there, address.into())
        };
        assert_eq!(host("sbc.example", [192, 0, 2, 1]).as_deref(), Some("sbc.example"));
        let edge = host("edge.example", [192, 0, 2, 2]);
        assert_eq!(edge.as_deref(), Some("edge.example"));
        // Reconnecting to an address in the trunk's `sources`.
        assert_eq!(host("", [198, 51, 100, 7]).as_deref(), Some("sbc.example"));
        assert_eq!(host("old.example", [192, 0, 2, 1]), None, "not called over TLS");
    }
}
