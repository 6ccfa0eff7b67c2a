//! Phones over TCP and TLS lose their connections when their node fails, but keep their calls.

use std::net::{IpAddr, SocketAddr, TcpListener};
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::Cluster;
use strowger_tests::latency;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::sipp::Sipp;

fn address_of(cluster: &Cluster, node: u64) -> SocketAddr {
    // A restarted node takes a while to get addresses back.
    eventually(DEADLINE, "the node holds an address", || {
        let mut addresses = cluster.sip().iter();
        addresses.find(|address| cluster.holder(**address) == node).copied()
    })
}

/// The number of legs on hold.
fn held_legs(cluster: &Cluster, node: u64) -> Option<usize> {
    let calls = cluster.api(node).list("/v1/calls")?;
    let legs = calls.first()?["legs"].as_array()?.clone();
    Some(legs.iter().filter(|leg| leg["state"] == "held").count())
}

fn cdrs(cluster: &Cluster, node: u64) -> Vec<Value> {
    cluster.api(node).cdrs().unwrap_or_default()
}

/// Kills the node that carries a call between two TCP or TLS phones. Audio continues, and hold, resume and BYE work
/// over new connections.
fn check_call_survives_failover(cluster: &mut Cluster, [from, to]: [&str; 2], transport: &str, caller_hangs_up: bool) {
    let victim = cluster.leader();
    let survivor = victim % 3 + 1;
    let server = address_of(cluster, victim);
    let (secret_a, secret_b) = (cluster.password(from), cluster.password(to));
    let before = cdrs(cluster, survivor).len();
    let account = Account {
        address: "127.0.0.71".parse().expect("an address"),
        port: 0,
        server: Some(server),
        user: from,
        password: &secret_a,
        transport,
        tone_hz: 440,
        auto_answer: false,
    };
    let mut a = Baresip::start(&account);
    let mut b = Baresip::start(&Account {
        address: "127.0.0.72".parse().expect("an address"),
        user: to,
        password: &secret_b,
        tone_hz: 620,
        auto_answer: true,
        ..account
    });
    eventually(DEADLINE, "both are registered over TCP or TLS", || {
        let rows = cluster.api(survivor).list("/v1/registrations")?;
        let expected = format!("transport={transport}");
        let is_registered = |user: &str| {
            let mut rows = rows.iter().map(Value::to_string);
            rows.any(|row| row.contains(&format!("sip:{user}")) && row.contains(&expected))
        };
        (is_registered(from) && is_registered(to)).then_some(())
    });
    a.dial(&format!("sip:{to}@{}", server.ip()));
    assert!(a.wait_for("CALL_ESTABLISHED", DEADLINE), "{:?}", a.events());
    assert!(b.wait_for("CALL_ESTABLISHED", DEADLINE), "{:?}", b.events());
    let assert_audio = |a: &Baresip, b: &Baresip, what: &str| {
        let (before_a, before_b) = (a.tone_windows(620), b.tone_windows(440));
        eventually(DEADLINE, what, || {
            (a.tone_windows(620) >= before_a + 10 && b.tone_windows(440) >= before_b + 10).then_some(())
        });
    };
    assert_audio(&a, &b, "two-way audio");
    let calls = cluster.api(survivor).list("/v1/calls").unwrap_or_default();
    let is_secure = &calls.first().expect("a live call")["legs"][0]["secure_signalling"];
    assert_eq!(*is_secure, transport == "tls");

    cluster.kill(victim);
    let killed_at = Instant::now();
    assert_audio(&a, &b, "two-way audio after failover");
    eventually(DEADLINE, "the call has a new owner", || {
        let calls = cluster.api(survivor).list("/v1/calls")?;
        let node = calls.first()?["node"].clone();
        (strowger_tests::cluster::node_number(&node) != Some(victim)).then_some(())
    });
    b.hold();
    eventually(DEADLINE, "a leg is held", || (held_legs(cluster, survivor)? == 1).then_some(()));
    println!(
        "  node {victim} was killed; a hold over a new connection was accepted {} ms later",
        killed_at.elapsed().as_millis()
    );
    b.resume();
    eventually(DEADLINE, "no leg is held", || (held_legs(cluster, survivor)? == 0).then_some(()));
    let (closer, other) = if caller_hangs_up { (&mut a, &mut b) } else { (&mut b, &mut a) };
    closer.hang_up();
    assert!(other.wait_for("CALL_CLOSED", DEADLINE), "{:?}", other.events());
    let rows = eventually(DEADLINE, "the CDR is written", || {
        let rows = cdrs(cluster, survivor);
        (rows.len() > before).then_some(rows)
    });
    assert_eq!(rows.len(), before + 1, "one CDR per call: {rows:#?}");
    let record = rows.last().expect("a CDR");
    assert_eq!(record["disposition"], "answered", "{record:#}");
    let talk_ms = record["talk_ms"].as_u64().unwrap_or(0);
    assert!(talk_ms >= 2_000, "talk time covers both nodes: {record:#}");
    if transport == "tcp" {
        check_reachable_at_contact(cluster, survivor, to);
    }
    cluster.restart(victim);
}

/// A TCP phone that has not re-registered since its node failed can still be called, repeatedly, at the port in its
/// Contact.
fn check_reachable_at_contact(cluster: &Cluster, node: u64, user: &str) {
    let host = IpAddr::from([127, 0, 0, 74]);
    let caller = Phone::new(host, "1001", &cluster.password("1001"), 440);
    let server = address_of(cluster, node);
    for _ in 0..2 {
        let started = Instant::now();
        let call = caller.call(server, user);
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        // The caller does not have to wait for the phone to reconnect.
        latency::record("  the phone is called", started.elapsed(), Duration::from_secs(3));
        call.hang_up();
        eventually(DEADLINE, "the call ends", || {
            let calls = cluster.api(node).list("/v1/calls")?;
            calls.is_empty().then_some(())
        });
    }
}

/// Calls a TCP phone while its service address moves to another live node. The phone reconnects immediately, and must
/// not be refused.
fn check_reachable_during_address_move(cluster: &Cluster, user: &str) {
    eventually(DEADLINE, "the service addresses are balanced", || {
        let nodes = cluster.any_api().list("/v1/nodes")?;
        let is_balanced = nodes.iter().all(|node| {
            let held = node["service_addresses"].as_array();
            node["state"] == "up" && held.is_some_and(|held| held.len() == 2)
        });
        is_balanced.then_some(())
    });
    let [caller_server, server] = [2, 1].map(|node| address_of(cluster, node));
    let [caller, callee] = [74, 75].map(|last_octet| IpAddr::from([127, 0, 0, last_octet]));
    let caller = Phone::new(caller, "1001", &cluster.password("1001"), 440);
    assert_eq!(caller.options(server), Some(200), "the address is served");
    let callee = Phone::over_tcp(callee, server, user, &cluster.password(user));
    callee.set_policy(Policy::Reject(486));
    eventually(DEADLINE, "the phone registers", || (callee.registrations() > 0).then_some(()));
    let (code, _, err) = cluster.command(&["node", "drain", "1"]);
    assert_eq!(code, 0, "{err}");
    let started = Instant::now();
    let refused = caller.call(caller_server, user).ended(DEADLINE);
    assert!(!callee.calls().is_empty(), "{refused:?}");
    println!("  called {} ms later", started.elapsed().as_millis());
}

#[test]
fn tcp_and_tls_calls_survive_node_failure() {
    let mut cluster = Cluster::start("basic.toml");
    // The PBX cannot open a connection to a TLS phone, so the BYE goes to the phone that has already reconnected.
    check_call_survives_failover(&mut cluster, ["1003", "1004"], "tls", true);
    check_call_survives_failover(&mut cluster, ["1005", "1006"], "tcp", false);
    check_reachable_during_address_move(&cluster, "1007");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// A TCP phone is registered on one node and in a call owned by another. Its node is killed, and its old connection's
/// port is closed. The BYE must reach its Contact address, whether the call ends before or after the service address
/// has moved.
fn check_bye_reaches_contact(cluster: &mut Cluster, user: &str, before_move: bool) {
    let victim = 3;
    let (caller_server, server) = (address_of(cluster, 1), address_of(cluster, victim));
    let secret = cluster.password(user);
    let host = IpAddr::from([127, 0, 0, 73]);
    let port = if before_move { 6_400 } else { 6_300 };
    let contact = SocketAddr::new(host, port);
    // The connection used for REGISTER is closed before the call arrives.
    let registration = Sipp::new("register", SocketAddr::new(host, port + 1))
        .tcp()
        .to(server, "0")
        .rows([format!("{user};[authentication username={user} password={secret}]")])
        .key("contact", &contact.to_string())
        .timeout(DEADLINE);
    // A node that was restarted may not have bound the address yet.
    eventually(DEADLINE, "the phone registers", || (registration.run().successful == 1).then_some(()));
    let callee = Sipp::new("answer_until_bye", contact).tcp().short_messages();
    let callee = callee.timeout(DEADLINE).start();
    eventually(DEADLINE, "the phone is listening", || TcpListener::bind(contact).is_err().then_some(()));
    let host = IpAddr::from([127, 0, 0, 74]);
    let caller = Phone::new(host, "1001", &cluster.password("1001"), 440);
    let call = caller.call(caller_server, user);
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    cluster.kill(victim);
    if !before_move {
        eventually(DEADLINE, "the address has moved", || (cluster.holder(server) != victim).then_some(()));
    }
    call.hang_up();
    let hung_up = Instant::now();
    // Check only that the BYE arrives, because SIPp would send its response on the lost connection.
    eventually(DEADLINE, "the BYE arrives", || callee.messages().contains("BYE sip:").then_some(()));
    println!("  BYE received {} ms after the hang-up", hung_up.elapsed().as_millis());
    cluster.restart(victim);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn bye_reaches_a_phone_that_lost_its_connection() {
    let mut cluster = Cluster::start("basic.toml");
    check_bye_reaches_contact(&mut cluster, "1003", false);
    check_bye_reaches_contact(&mut cluster, "1005", true);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
