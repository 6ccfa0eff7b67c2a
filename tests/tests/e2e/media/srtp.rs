//! Interworking between SRTP and plain RTP, and between IPv6 and IPv4, including after a failover.

use std::net::SocketAddr;

use serde_json::Value;
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::{assert_tone, auto_answer};

/// Starts a cluster with optional SRTP for extensions, and an additional IPv6 service address.
fn start() -> Cluster {
    Cluster::start_with("basic.toml", |dir| {
        let path = dir.join("basic.toml");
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
struct Endpoint {
    phone: Phone,
    server: SocketAddr,
}

impl Endpoint {
    fn new(cluster: &Cluster, host: &str, (user, hz): (&str, u32)) -> Self {
        let host = host.parse().expect("an address");
        let phone = Phone::new(host, user, &cluster.password(user), hz);
        let mut servers = cluster.sip().iter().copied();
        let server = servers.find(|server| server.is_ipv4() == host.is_ipv4());
        let server = server.expect("the site has addresses of both families");
        assert_eq!(phone.register(server, 600), Some(200), "{user}");
        auto_answer(&phone);
        Self { phone, server }
    }

    /// Calls another phone. Returns both legs once audio flows both ways.
    fn connect_to(&self, other: &Self) -> [Call; 2] {
        let (caller, other) = (&self.phone, &other.phone);
        let before = other.calls().len();
        let call = caller.call(self.server, other.user());
        let callee_leg = other.incoming(before, DEADLINE);
        let callee_leg = callee_leg.unwrap_or_else(|| panic!("the callee does not ring: {:?}", call.view()));
        assert_tone(&call, other.tone_hz(), caller.user());
        assert_tone(&callee_leg, caller.tone_hz(), other.user());
        [call, callee_leg]
    }
}

#[test]
fn srtp_and_ipv6_interworking_survives_failover() {
    let mut cluster = start();
    // The bootstrap node holds the first address, and is usually the leader.
    let victim_address = cluster.service(0);
    let victim = cluster.holder(victim_address);
    let callee = Phone::new("127.0.0.94".parse().expect("an address"), "1004", &cluster.password("1004"), 620);
    assert_eq!(callee.register(victim_address, 600), Some(200));
    auto_answer(&callee);
    let mut caller = Baresip::start_encrypted(&Account {
        address: "127.0.0.95".parse().expect("an address"),
        port: 0,
        server: Some(victim_address),
        user: "1003",
        password: &cluster.password("1003"),
        transport: "udp",
        tone_hz: 440,
        auto_answer: false,
    });
    assert!(caller.wait_registered(DEADLINE), "{}", caller.log());

    caller.dial(&format!("sip:1004@{}", victim_address.ip()));
    let callee_leg = callee.incoming(0, DEADLINE).expect("the callee rings");
    let assert_two_way_audio = |label: &str| {
        let before = caller.tone_windows(620);
        assert_tone(&callee_leg, 440, label);
        eventually(DEADLINE, label, || (caller.tone_windows(620) >= before + 5).then_some(()));
    };
    assert_two_way_audio("before the failover");
    assert!(caller.log().contains("SRTP is Enabled"));
    let calls = cluster.any_api().list("/v1/calls").expect("a list");
    let mut legs = calls[0]["legs"].as_array().into_iter().flatten();
    // The SRTP keys were sent over UDP in cleartext, so the call does not count as encrypted.
    assert!(legs.all(|leg: &Value| leg["media"] == "rtp"), "{calls:#?}");
    assert_eq!(calls[0]["encrypted"], false, "{calls:#?}");
    let (_, listed, _) = cluster.command(&["call", "list"]);
    assert!(listed.contains("ENCRYPTED"), "{listed}");

    println!("an IPv6 phone calls an IPv4 phone");
    let ipv4 = Endpoint::new(&cluster, "127.0.0.96", ("1005", 500));
    let ipv6 = Endpoint::new(&cluster, "::1", ("1006", 700));
    let dual_stack_legs = ipv6.connect_to(&ipv4);

    println!("node {victim} is killed");
    cluster.kill(victim);
    callee_leg.audio().clear_samples();
    for call in &dual_stack_legs {
        call.audio().clear_samples();
    }
    assert_two_way_audio("after the failover");
    assert_tone(&dual_stack_legs[0], 500, "the IPv6 phone after the failover");
    assert_tone(&dual_stack_legs[1], 700, "the IPv4 phone after the failover");
    caller.hang_up();
    callee_leg.ended(DEADLINE).expect("the callee receives a BYE");
    dual_stack_legs[0].hang_up();
    dual_stack_legs[1].ended(DEADLINE).expect("the callee receives a BYE");

    println!("the IPv4 phone calls the IPv6 phone, through the new holder");
    let [call, callee_leg] = ipv4.connect_to(&ipv6);
    call.hang_up();
    callee_leg.ended(DEADLINE).expect("the callee receives a BYE");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
