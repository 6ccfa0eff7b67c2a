//! DNS resolution and address ordering, against a local DNS server.

use std::collections::BTreeSet;

use strowger_tests::name_server::NameServer;

use super::*;

/// A site with only IPv4 service addresses.
const V4: IpFamilies = IpFamilies { four: true, six: false };

fn uri(text: &str) -> Uri {
    Uri::parse(text).expect("a URI")
}

fn server() -> NameServer {
    NameServer::start(([127, 0, 0, 1], 0).into())
}

/// Resolves a URI's host with a fresh resolver and an optional previous answer.
async fn look_up(server: &NameServer, text: &str, before: Option<&Servers>) -> Result<DnsAnswer, String> {
    let resolver = resolver::resolver(&[server.address()]).expect("a resolver");
    let host = Host::of(&uri(text)).expect("a name");
    resolver::resolve_servers(&resolver, &host, before).await
}

fn shown(protocol: Protocol, addresses: &[SocketAddr]) -> String {
    let all = addresses.iter().map(ToString::to_string);
    format!("{} {}", protocol.as_str(), all.collect::<Vec<_>>().join(" "))
}

#[tokio::test]
async fn port_and_transport_decide_which_records_count() {
    let server = server();
    let both = [(0, 0, 5_070, "a.carrier.test")];
    server.service("_sip._udp.carrier.test", 60, &both);
    server.service("_sip._tcp.carrier.test", 60, &[(0, 0, 5_071, "a.carrier.test")]);
    server.service("_sip._tcp.streams.test", 60, &both);
    server.service("_sips._tcp.carrier.test", 60, &[(0, 0, 5_071, "a.carrier.test")]);
    server.service("_sip._udp.closed.test", 60, &[(0, 0, 0, "")]);
    server.host("a.carrier.test", 60, &["192.0.2.1"]);
    server.host("carrier.test", 60, &["192.0.2.3", "192.0.2.2"]);
    for (asked, found) in [
        ("sip:Carrier.test", "UDP 192.0.2.1:5070"),
        ("sip:carrier.test;transport=UDP", "UDP 192.0.2.1:5070"),
        ("sip:carrier.test;transport=tcp", "TCP 192.0.2.1:5071"),
        ("sip:streams.test", "TCP 192.0.2.1:5070"),
        ("sip:carrier.test:5080", "UDP 192.0.2.2:5080 192.0.2.3:5080"),
        ("sip:a.carrier.test;transport=tcp", "TCP 192.0.2.1:5060"),
        // TLS uses only `_sips` records (RFC 3263 §4.1).
        ("sips:carrier.test", "TLS 192.0.2.1:5071"),
        ("sip:a.carrier.test;transport=tls", "TLS 192.0.2.1:5061"),
        ("sip:closed.test", "its SRV records mark the service as unavailable"),
        ("sip:nowhere.test", "no such domain (NXDOMAIN)"),
        ("sip:_sip._udp.carrier.test:5060", "no A or AAAA record"),
    ] {
        let servers = look_up(&server, asked, None).await;
        let servers = servers.map(|found| found.servers);
        let words = servers.map_or_else(|why| why, |servers| shown(servers.protocol, &servers.ordered_addresses(0)));
        assert_eq!(words, found, "{asked}");
    }
}

#[tokio::test]
async fn servers_are_tried_by_priority_and_weight() {
    let server = server();
    let servers = [
        (20, 0, 5_060, "last.test"),
        (10, 3, 5_060, "big.test"),
        (10, 1, 5_060, "small.test"),
        (10, 0, 5_060, "idle.test"),
    ];
    server.service("_sip._udp.carrier.test", 90, &servers);
    server.host("big.test", 300, &["192.0.2.1", "192.0.2.2"]);
    server.host("small.test", 30, &["192.0.2.3"]);
    server.host("idle.test", 300, &["192.0.2.4"]);
    server.host("last.test", 300, &["192.0.2.5"]);
    let found = look_up(&server, "sip:carrier.test", None).await;
    let found = found.expect("the host resolves");
    assert_eq!(found.lasts, Some(Duration::from_secs(30)), "the shortest TTL");
    let mut first = BTreeMap::new();
    for draw in 0..4_000_u64 {
        let order = found.servers.ordered_addresses(draw << 16);
        assert_eq!(order, found.servers.ordered_addresses(draw << 16), "the order is deterministic");
        let last = |address: &SocketAddr| address.ip() == IpAddr::from([192, 0, 2, 5]);
        assert!(order.len() == 5 && order.last().is_some_and(last), "{order:?}");
        *first.entry(order[0].to_string()).or_insert(0) += 1;
    }
    let count = |address: &str| first.get(address).copied().unwrap_or(0);
    assert!((2_850..3_150).contains(&count("192.0.2.1:5060")), "{first:?}");
    assert!((850..1_150).contains(&count("192.0.2.3:5060")), "{first:?}");
}

#[tokio::test]
async fn what_a_name_server_cannot_say_stays_as_it_was() {
    let server = server();
    let both = [(10, 0, 5_060, "a.test"), (20, 0, 5_060, "b.test")];
    server.service("_sip._udp.carrier.test", 60, &both);
    server.host("a.test", 60, &["192.0.2.1"]);
    server.host("b.test", 60, &["192.0.2.2"]);
    let found = look_up(&server, "sip:carrier.test", None).await;
    let known = found.expect("the host resolves").servers;

    server.be_broken(true);
    let why = look_up(&server, "sip:carrier.test", Some(&known)).await;
    let why = why.map(|_| ()).expect_err("the DNS server is failing");
    assert!(why.starts_with("the DNS server returned"), "{why}");
    server.be_broken(false);
    // One server has lost its address records, and the other has moved.
    server.forget();
    server.service("_sip._udp.carrier.test", 60, &both);
    server.host("a.test", 60, &["192.0.2.9"]);
    let found = look_up(&server, "sip:carrier.test", Some(&known)).await;
    let found = found.expect("the host resolves");
    let addresses = found.servers.ordered_addresses(0);
    assert_eq!(shown(found.servers.protocol, &addresses), "UDP 192.0.2.9:5060 192.0.2.2:5060");
    assert_eq!(found.lasts, None, "a partial answer is retried soon");
    assert!(server.questions() > 0);
}

#[tokio::test]
async fn a_host_is_called_over_the_families_that_we_have() {
    let server = server();
    server.host("both.test", 60, &["2001:db8::1", "192.0.2.1"]);
    server.host("six.test", 60, &["2001:db8::1"]);
    let (names, text) = (DnsCache::default(), "sip:both.test:5070");
    let found = look_up(&server, text, None).await;
    let found = found.and_then(|found| callable(found, V4));
    let servers = found.expect("it has an IPv4 address").servers;
    names.found(&Host::of(&uri(text)).expect("a name"), servers);
    assert_eq!(names.display_addresses(text, V4), ["192.0.2.1:5070/udp"]);
    let both = ["192.0.2.1:5070/udp", "[2001:db8::1]:5070/udp"];
    assert_eq!(names.display_addresses(text, IpFamilies { six: true, ..V4 }), both);
    let found = look_up(&server, "sip:six.test", None).await;
    let found = found.expect("the host resolves");
    assert!(found.servers.ordered_addresses(0).iter().all(SocketAddr::is_ipv6));
    let why = callable(found, V4).map(|_| ()).expect_err("only IPv6");
    assert!(why.starts_with("the host has only IPv6 addresses"), "{why}");
}

#[tokio::test]
async fn a_silent_address_is_used_last_for_a_while() {
    let server = server();
    server.host("carrier.test", 60, &["192.0.2.1", "192.0.2.2"]);
    let (names, text) = (DnsCache::default(), "sip:carrier.test:5070");
    let first = |names: &DnsCache| names.remotes(&uri(text), V4, 0)[0].address.to_string();
    assert!(names.remotes(&uri(text), V4, 0).is_empty());
    let found = look_up(&server, text, None).await;
    let found = found.expect("the host resolves");
    names.found(&Host::of(&uri(text)).expect("a name"), found.servers);
    assert_eq!(first(&names), "192.0.2.1:5070");
    let all: BTreeSet<String> = names.display_addresses(text, V4).into_iter().collect();
    let written = ["192.0.2.1:5070/udp", "192.0.2.2:5070/udp"];
    assert_eq!(all, written.map(str::to_owned).into());

    names.mark_unresponsive("192.0.2.1:5070".parse().expect("an address"));
    names.mark_unresponsive("198.51.100.7:5070".parse().expect("an address"));
    assert_eq!(first(&names), "192.0.2.2:5070");
    assert_eq!(names.resting.lock().len(), 1, "unknown addresses are not tracked");
    names.mark_responsive("192.0.2.1:5070".parse().expect("an address"));
    assert_eq!(first(&names), "192.0.2.1:5070");

    let ours = SocketAddr::from(([192, 0, 2, 99], 5_060));
    let to = |address: &str| Flow::udp(ours, address.parse().expect("an address"));
    let registered = to("192.0.2.2:5070").remote;
    for (is_silent, expected) in [(false, "192.0.2.2:5070"), (true, "192.0.2.1:5070")] {
        if is_silent {
            names.mark_unresponsive(registered);
        }
        let mut flows = ["192.0.2.1:5070", "192.0.2.2:5070"].map(to);
        names.prefer(Some(registered), &mut flows);
        assert_eq!(flows[0].remote.to_string(), expected);
    }

    let literal = uri("sip:192.0.2.9;transport=tcp");
    let remotes = names.remotes(&literal, V4, 0);
    let address = "192.0.2.9:5060".parse().expect("an address");
    let protocol = Protocol::Tcp;
    assert_eq!(remotes, [ResolvedAddress { protocol, address }]);
    assert_eq!(names.display_addresses("sip:192.0.2.9", V4), ["192.0.2.9:5060/udp"]);
}
