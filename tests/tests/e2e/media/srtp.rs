//! Interworking between SRTP and plain RTP, and between IPv6 and IPv4, including after a failover.

use std::net::SocketAddr;

use serde_json::Value;
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::{answers, hears};

/// Starts a cluster with optional SRTP for extensions, and an additional IPv6 service address.
fn start() -> Cluster {
    Cluster::start_with("basic.toml", |folder| {
        let path = folder.join("basic.toml");
        let mut site = std::fs::read_to_string(&path).expect("readable site file");
        for (old, new) in [
            ("range = \"1001-1020\"\n", "range = \"1001-1020\"\nsecure = \"wanted\"\n"),
            ("\"127.0.0.6\"]", "\"127.0.0.6\", \"::1\"]"),
        ] {
            assert!(site.contains(old), "{site}");
            site = site.replace(old, new);
        }
        std::fs::write(&path, site).expect("writable temp directory");
    })
}

/// A phone, and the only service address that it uses.
struct Line {
    phone: Phone,
    server: SocketAddr,
}

impl Line {
    fn new(cluster: &Cluster, host: &str, (user, hz): (&str, u32)) -> Self {
        let host = host.parse().expect("an address");
        let phone = Phone::new(host, user, &cluster.password(user), hz);
        let mut servers = cluster.sip().iter().copied();
        let server = servers.find(|server| server.is_ipv4() == host.is_ipv4());
        let server = server.expect("the site has addresses of both families");
        assert_eq!(phone.register(server, 600), Some(200), "{user}");
        answers(&phone);
        Self { phone, server }
    }

    /// Calls another phone. Returns both legs once audio flows both ways.
    fn talk_with(&self, other: &Self) -> [Call; 2] {
        let (own, other) = (&self.phone, &other.phone);
        let before = other.calls().len();
        let call = own.call(self.server, other.user());
        let answered = other.incoming(before, DEADLINE);
        let answered = answered.unwrap_or_else(|| panic!("the callee does not ring: {:?}", call.view()));
        hears(&call, other.tone_hz(), own.user());
        hears(&answered, own.tone_hz(), other.user());
        [call, answered]
    }
}

#[test]
fn talks_of_unlike_phones_outlive_their_node() {
    let mut cluster = start();
    // The bootstrap node holds the first address, and is usually the leader.
    let dying = cluster.service(0);
    let victim = cluster.holder(dying);
    let called = Phone::new("127.0.0.94".parse().expect("an address"), "1004", &cluster.password("1004"), 620);
    assert_eq!(called.register(dying, 600), Some(200));
    answers(&called);
    let mut caller = Baresip::start_encrypted(&Account {
        address: "127.0.0.95".parse().expect("an address"),
        port: 0,
        server: Some(dying),
        user: "1003",
        password: &cluster.password("1003"),
        transport: "udp",
        tone_hz: 440,
        answers: false,
    });
    assert!(caller.registers(DEADLINE), "{}", caller.log());

    caller.dial(&format!("sip:1004@{}", dying.ip()));
    let other = called.incoming(0, DEADLINE).expect("the callee rings");
    let both_hear = |what: &str| {
        let before = caller.tenths_of(620);
        hears(&other, 440, what);
        eventually(DEADLINE, what, || (caller.tenths_of(620) >= before + 5).then_some(()));
    };
    both_hear("before the failover");
    assert!(caller.log().contains("SRTP is Enabled"));
    let calls = cluster.any_api().list("/v1/calls").expect("a list");
    let mut legs = calls[0]["legs"].as_array().into_iter().flatten();
    // The SRTP keys were sent over UDP in cleartext, so the call does not count as encrypted.
    assert!(legs.all(|leg: &Value| leg["media"] == "rtp"), "{calls:#?}");
    assert_eq!(calls[0]["encrypted"], false, "{calls:#?}");
    let (_, listed, _) = cluster.command(&["call", "list"]);
    assert!(listed.contains("ENCRYPTED"), "{listed}");

    println!("an IPv6 phone calls an IPv4 phone");
    let old = Line::new(&cluster, "127.0.0.96", ("1005", 500));
    let new = Line::new(&cluster, "::1", ("1006", 700));
    let across = new.talk_with(&old);

    println!("node {victim} is killed");
    cluster.kill(victim);
    other.audio().forget();
    for call in &across {
        call.audio().forget();
    }
    both_hear("after the failover");
    hears(&across[0], 500, "the IPv6 phone after the failover");
    hears(&across[1], 700, "the IPv4 phone after the failover");
    caller.hang_up();
    other.ended(DEADLINE).expect("the callee receives a BYE");
    across[0].hang_up();
    across[1].ended(DEADLINE).expect("the callee receives a BYE");

    println!("the IPv4 phone calls the IPv6 phone, through the new holder");
    let [call, back] = old.talk_with(&new);
    call.hang_up();
    back.ended(DEADLINE).expect("the callee receives a BYE");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
