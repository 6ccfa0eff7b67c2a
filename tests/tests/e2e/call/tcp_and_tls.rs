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
        let mut held = cluster.sip().iter();
        held.find(|address| cluster.holder(**address) == node).copied()
    })
}

/// The number of legs on hold.
fn held_legs(cluster: &Cluster, node: u64) -> Option<usize> {
    let calls = cluster.api(node).list("/v1/calls")?;
    let legs = calls.first()?["legs"].as_array()?.clone();
    Some(legs.iter().filter(|leg| leg["state"] == "held").count())
}

fn records(cluster: &Cluster, node: u64) -> Vec<Value> {
    cluster.api(node).cdrs().unwrap_or_default()
}

/// Kills the node that carries a call between two TCP or TLS phones. Audio continues, and hold, resume and BYE work
/// over new connections.
fn outlives_its_node(cluster: &mut Cluster, [from, to]: [&str; 2], transport: &str, caller_leaves: bool) {
    let victim = cluster.leader();
    let survivor = victim % 3 + 1;
    let server = address_of(cluster, victim);
    let (secret_a, secret_b) = (cluster.password(from), cluster.password(to));
    let before = records(cluster, survivor).len();
    let account = Account {
        address: "127.0.0.71".parse().expect("an address"),
        port: 0,
        server: Some(server),
        user: from,
        password: &secret_a,
        transport,
        tone_hz: 440,
        answers: false,
    };
    let mut a = Baresip::start(&account);
    let mut b = Baresip::start(&Account {
        address: "127.0.0.72".parse().expect("an address"),
        user: to,
        password: &secret_b,
        tone_hz: 620,
        answers: true,
        ..account
    });
    eventually(DEADLINE, "both are registered over TCP or TLS", || {
        let rows = cluster.api(survivor).list("/v1/registrations")?;
        let wanted = format!("transport={transport}");
        let is_there = |user: &str| {
            let mut rows = rows.iter().map(Value::to_string);
            rows.any(|row| row.contains(&format!("sip:{user}")) && row.contains(&wanted))
        };
        (is_there(from) && is_there(to)).then_some(())
    });
    a.dial(&format!("sip:{to}@{}", server.ip()));
    assert!(a.wait_for("CALL_ESTABLISHED", DEADLINE), "{:?}", a.events());
    assert!(b.wait_for("CALL_ESTABLISHED", DEADLINE), "{:?}", b.events());
    let hear_on = |a: &Baresip, b: &Baresip, what: &str| {
        let (heard_a, heard_b) = (a.tenths_of(620), b.tenths_of(440));
        eventually(DEADLINE, what, || {
            (a.tenths_of(620) >= heard_a + 10 && b.tenths_of(440) >= heard_b + 10).then_some(())
        });
    };
    hear_on(&a, &b, "two-way audio");
    let calls = cluster.api(survivor).list("/v1/calls").unwrap_or_default();
    let is_secure = &calls.first().expect("a live call")["legs"][0]["secure_signalling"];
    assert_eq!(*is_secure, transport == "tls");

    cluster.kill(victim);
    let killed_at = Instant::now();
    hear_on(&a, &b, "two-way audio after failover");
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
    let (leaver, other) = if caller_leaves { (&mut a, &mut b) } else { (&mut b, &mut a) };
    leaver.hang_up();
    assert!(other.wait_for("CALL_CLOSED", DEADLINE), "{:?}", other.events());
    let rows = eventually(DEADLINE, "the CDR is written", || {
        let rows = records(cluster, survivor);
        (rows.len() > before).then_some(rows)
    });
    assert_eq!(rows.len(), before + 1, "one CDR per call: {rows:#?}");
    let record = rows.last().expect("a CDR");
    assert_eq!(record["disposition"], "answered", "{record:#}");
    let told = record["talk_ms"].as_u64().unwrap_or(0);
    assert!(told >= 2_000, "talk time covers both nodes: {record:#}");
    if transport == "tcp" {
        is_called_where_it_listens(cluster, survivor, to);
    }
    cluster.restart(victim);
}

/// A TCP phone that has not re-registered since its node failed can still be called, repeatedly, at the port in its
/// Contact.
fn is_called_where_it_listens(cluster: &Cluster, node: u64, user: &str) {
    let own = IpAddr::from([127, 0, 0, 74]);
    let caller = Phone::new(own, "1001", &cluster.password("1001"), 440);
    let server = address_of(cluster, node);
    for _ in 0..2 {
        let began = Instant::now();
        let talk = caller.call(server, user);
        assert!(talk.answered(DEADLINE), "{:?}", talk.view());
        // The caller does not have to wait for the phone to reconnect.
        latency::record("  the phone is called", began.elapsed(), Duration::from_secs(3));
        talk.hang_up();
        eventually(DEADLINE, "the call ends", || {
            let calls = cluster.api(node).list("/v1/calls")?;
            calls.is_empty().then_some(())
        });
    }
}

/// Calls a TCP phone while its service address moves to another live node. The phone reconnects immediately, and must
/// not be refused.
fn is_called_while_its_address_moves(cluster: &Cluster, user: &str) {
    eventually(DEADLINE, "the service addresses are balanced", || {
        let nodes = cluster.any_api().list("/v1/nodes")?;
        let is_fair = nodes.iter().all(|node| {
            let held = node["service_addresses"].as_array();
            node["state"] == "up" && held.is_some_and(|held| held.len() == 2)
        });
        is_fair.then_some(())
    });
    let [calls_at, server] = [2, 1].map(|node| address_of(cluster, node));
    let [caller, called] = [74, 75].map(|last| IpAddr::from([127, 0, 0, last]));
    let caller = Phone::new(caller, "1001", &cluster.password("1001"), 440);
    assert_eq!(caller.options(server), Some(200), "the address is served");
    let called = Phone::over_tcp(called, server, user, &cluster.password(user));
    called.set_policy(Policy::Refuse(486));
    eventually(DEADLINE, "the phone registers", || (called.registrations() > 0).then_some(()));
    let (code, _, err) = cluster.command(&["node", "drain", "1"]);
    assert_eq!(code, 0, "{err}");
    let began = Instant::now();
    let refused = caller.call(calls_at, user).ended(DEADLINE);
    assert!(!called.calls().is_empty(), "{refused:?}");
    println!("  called {} ms later", began.elapsed().as_millis());
}

#[test]
fn calls_over_lost_connections_outlive_their_node() {
    let mut cluster = Cluster::start("basic.toml");
    // The PBX cannot open a connection to a TLS phone, so the BYE goes to the phone that has already reconnected.
    outlives_its_node(&mut cluster, ["1003", "1004"], "tls", true);
    outlives_its_node(&mut cluster, ["1005", "1006"], "tcp", false);
    is_called_while_its_address_moves(&cluster, "1007");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// A TCP phone is registered on one node and in a call owned by another. Its node is killed, and its old connection's
/// port is closed. The BYE must reach its Contact address, whether the call ends before or after the service address
/// has moved.
fn is_told_of_the_end(cluster: &mut Cluster, user: &str, at_once: bool) {
    let victim = 3;
    let (calls_at, server) = (address_of(cluster, 1), address_of(cluster, victim));
    let secret = cluster.password(user);
    let host = IpAddr::from([127, 0, 0, 73]);
    let port = if at_once { 6_400 } else { 6_300 };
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
    let called = Sipp::new("stay", contact).tcp().short_messages();
    let called = called.timeout(DEADLINE).start();
    eventually(DEADLINE, "the phone is listening", || TcpListener::bind(contact).is_err().then_some(()));
    let own = IpAddr::from([127, 0, 0, 74]);
    let caller = Phone::new(own, "1001", &cluster.password("1001"), 440);
    let talk = caller.call(calls_at, user);
    assert!(talk.answered(DEADLINE), "{:?}", talk.view());
    cluster.kill(victim);
    if !at_once {
        eventually(DEADLINE, "the address has moved", || (cluster.holder(server) != victim).then_some(()));
    }
    talk.hang_up();
    let hung_up = Instant::now();
    // SIPp would send its answer on the lost connection.
    eventually(DEADLINE, "the BYE arrives", || called.messages().contains("BYE sip:").then_some(()));
    println!("  BYE received {} ms after the hang-up", hung_up.elapsed().as_millis());
    cluster.restart(victim);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn a_phone_whose_connection_died_is_told_of_the_end_of_its_call() {
    let mut cluster = Cluster::start("basic.toml");
    is_told_of_the_end(&mut cluster, "1003", false);
    is_told_of_the_end(&mut cluster, "1005", true);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
