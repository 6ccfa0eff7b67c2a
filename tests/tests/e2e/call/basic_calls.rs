//! Calls between phones on different nodes: two-way audio, hold and resume, and one CDR per call.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::Cluster;
use strowger_tests::latency;
use strowger_tests::phone::{Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

/// A CDR must be visible on every node within this time after the call ends.
const CDR_LATENCY_MAX: Duration = Duration::from_secs(1);

/// A service address that node `number` holds.
fn address_of_node(cluster: &Cluster, number: u64) -> SocketAddr {
    cluster
        .sip()
        .iter()
        .copied()
        .find(|&address| cluster.holder(address) == number)
        .unwrap_or_else(|| panic!("node {number} holds no service address"))
}

/// Waits until every node has the same single CDR from `from`.
fn single_cdr(cluster: &Cluster, from: &str) -> Value {
    let matching = |rows: Vec<Value>| -> Vec<Value> {
        rows.into_iter().filter(|row| row["from"].as_str().is_some_and(|f| f.contains(from))).collect()
    };
    let mut found = Vec::new();
    for api in cluster.apis() {
        let rows = latency::measure(CDR_LATENCY_MAX, &format!("the CDR is on {}", api.base()), || {
            api.cdrs().map(matching).filter(|rows| !rows.is_empty())
        });
        assert_eq!(rows.len(), 1, "one CDR per call: {rows:#?}");
        found.extend(rows);
    }
    assert!(found.windows(2).all(|pair| pair[0] == pair[1]), "nodes disagree: {found:#?}");
    found.remove(0)
}

#[test]
fn baresip_phones_on_different_nodes_talk_hold_and_resume() {
    let cluster = Cluster::start("basic.toml");
    let (node_1, node_3) = (address_of_node(&cluster, 1), address_of_node(&cluster, 3));
    let (secret_a, secret_b) = (cluster.password("1003"), cluster.password("1004"));
    let account = Account {
        address: "127.0.0.71".parse().expect("an address"),
        port: 0,
        server: Some(node_1),
        user: "1003",
        password: &secret_a,
        transport: "udp",
        tone_hz: 440,
        auto_answer: false,
    };
    let mut a = Baresip::start(&account);
    let mut b = Baresip::start(&Account {
        address: "127.0.0.72".parse().expect("an address"),
        server: Some(node_3),
        user: "1004",
        password: &secret_b,
        tone_hz: 620,
        auto_answer: true,
        ..account
    });
    eventually(DEADLINE, "every node lists both registrations", || {
        let both = cluster.apis().iter().all(|api| api.list("/v1/registrations").is_some_and(|rows| rows.len() == 2));
        both.then_some(())
    });
    println!("1003 is registered at {node_1} (node 1), 1004 at {node_3} (node 3)");

    a.dial(&format!("sip:1004@{}", node_1.ip()));
    assert!(a.wait_for("CALL_ESTABLISHED", DEADLINE), "{:?}", a.events());
    assert!(b.wait_for("CALL_ESTABLISHED", DEADLINE), "{:?}", b.events());
    eventually(DEADLINE, "both record the other's tone", || {
        (a.tone_windows(620) >= 10 && b.tone_windows(440) >= 10).then_some(())
    });
    println!("1003 hears 620 Hz, 1004 hears 440 Hz");

    a.hold();
    let held = || {
        let calls = cluster.api(2).list("/v1/calls")?;
        let legs = calls.first()?["legs"].as_array()?.clone();
        legs.iter().any(|leg| leg["state"].as_str() == Some("held")).then_some(())
    };
    eventually(DEADLINE, "a leg is reported as held", held);
    let before = b.tone_windows(440);
    a.resume();
    eventually(DEADLINE, "no leg is held", || held().is_none().then_some(()));
    eventually(DEADLINE, "1004 hears the tone again", || (b.tone_windows(440) >= before + 20).then_some(()));
    // Without a sound card baresip stops recording when it holds, but it still counts packets.
    eventually(DEADLINE, "1003 receives again", || a.bit_rates().filter(|&(_, received)| received > 60_000));
    println!("held, reported as held, resumed, and audio restored");

    a.hang_up();
    assert!(b.wait_for("CALL_CLOSED", DEADLINE), "{:?}", b.events());
    let cdr = single_cdr(&cluster, "1003");
    assert_eq!(cdr["disposition"], "answered", "{cdr:#}");
    assert!(cdr["talk_ms"].as_u64().is_some_and(|ms| ms >= 1_000), "{cdr:#}");
    println!("one CDR, identical on every node:\n{cdr:#}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn internal_call_outcomes_have_the_right_status_and_cdr() {
    let cluster = Cluster::start("basic.toml");
    let address = "127.0.0.73".parse().expect("an address");
    let phone = |user: &str, hz| Phone::new(address, user, &cluster.password(user), hz);
    let (a, b) = (phone("1005", 440), phone("1006", 620));
    let (first, last) = (cluster.service(0), cluster.service(5));

    let impostor = Phone::new(address, "1005", "a wrong secret", 440);
    assert!(matches!(impostor.register(first, 60), Some(401 | 403)), "a wrong password is rejected");
    assert_eq!(a.register(first, 120), Some(200));
    assert_eq!(b.register(last, 120), Some(200));

    println!("busy");
    b.set_policy(Policy::Reject(486));
    let call = a.call(first, "1006");
    assert_eq!(call.ended(DEADLINE).and_then(|view| view.status), Some(486));

    println!("cancelled while ringing");
    b.set_policy(Policy::Ring);
    let call = a.call(first, "1006");
    call.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("it rings");
    let callee_leg = b.incoming(1, DEADLINE).expect("the callee rings");
    call.hang_up();
    assert_eq!(call.ended(DEADLINE).and_then(|view| view.status), Some(487));
    assert!(callee_leg.ended(DEADLINE).expect("ringing stops").ended_by_peer);

    println!("unknown number, not registered, not allowed");
    let status = |call: strowger_tests::phone::Call| call.ended(DEADLINE).and_then(|view| view.status);
    assert_eq!(status(a.call(first, "7777")), Some(404));
    assert_eq!(status(a.call(first, "1020")), Some(480));
    let guest = Phone::new(address, "anonymous", "", 440);
    assert!(matches!(status(guest.call(first, "1006")), Some(401 | 403)));

    println!("answered, held, resumed, hung up by the callee");
    b.set_policy(Policy::Answer { after: Duration::from_millis(100), talk_time: None });
    let call = a.call(first, "1006");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let callee_leg = b.calls().pop().expect("the callee answered");
    call.wait(DEADLINE, |_| call.audio().detects_tone(620)).expect("a hears b");
    callee_leg.wait(DEADLINE, |_| callee_leg.audio().detects_tone(440)).expect("b hears a");
    assert_ne!(call.view().peer_audio, callee_leg.view().peer_audio);
    assert_ne!(
        callee_leg.view().peer_audio.map(|peer| peer.port()),
        Some(call.audio().port()),
        "the far end's media address is hidden"
    );
    assert_eq!(call.hold(), Some(200));
    callee_leg.audio().clear_samples();
    assert_eq!(call.resume(), Some(200));
    callee_leg.wait(DEADLINE, |_| callee_leg.audio().detects_tone(440)).expect("b hears a again");
    call.audio().send_dtmf("12#");
    callee_leg.wait(DEADLINE, |_| callee_leg.audio().counts().digits == "12#").expect("DTMF is relayed");
    assert_eq!(call.info("application/dtmf-relay", "Signal=5\r\nDuration=160\r\n"), Some(200));
    callee_leg.hang_up();
    assert!(call.ended(DEADLINE).expect("the BYE is relayed").ended_by_peer);

    println!("one CDR per call");
    let expected = ["busy", "abandoned", "answered"];
    latency::measure(CDR_LATENCY_MAX, "each call has a CDR", || {
        let rows = cluster.api(1).cdrs()?;
        let to_b: Vec<&Value> = rows.iter().filter(|r| r["to"].as_str().is_some_and(|t| t.contains("1006"))).collect();
        let all =
            expected.iter().all(|disposition| to_b.iter().filter(|r| r["disposition"] == *disposition).count() == 1);
        all.then_some(())
    });
    assert_eq!(a.options(first), Some(200));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn calls_fork_to_all_contacts_until_they_unregister() {
    let cluster = Cluster::start("basic.toml");
    let address = "127.0.0.74".parse().expect("an address");
    let secret = cluster.password("1007");
    let caller = Phone::new(address, "1008", &cluster.password("1008"), 440);
    let (old, new) = (Phone::new(address, "1007", &secret, 620), Phone::new(address, "1007", &secret, 700));
    assert_eq!(old.register(cluster.service(1), 120), Some(200));
    assert_eq!(new.register(cluster.service(4), 120), Some(200));
    let call = caller.call(cluster.service(2), "1007");
    new.incoming(0, DEADLINE).expect("every contact rings").answer();
    assert!(call.answered(DEADLINE));
    let missed = old.incoming(0, DEADLINE).expect("every contact rings");
    missed.ended(DEADLINE).expect("the contact that did not answer stops ringing");
    call.hang_up();

    println!("declined at one phone, while the other one is unplugged");
    old.set_policy(Policy::Silent);
    new.set_policy(Policy::Reject(603));
    let started = Instant::now();
    let call = caller.call(cluster.service(2), "1007");
    assert_eq!(call.ended(DEADLINE).and_then(|view| view.status), Some(486));
    // The 486 must not wait for the unplugged phone, whose response timeout would be four seconds.
    latency::record("busy", started.elapsed(), Duration::from_secs(3));

    println!("redirected to an unknown number by one phone, while the other one is unplugged");
    new.set_policy(Policy::Redirect("9999"));
    let started = Instant::now();
    let call = caller.call(cluster.service(2), "1007");
    assert_eq!(call.ended(DEADLINE).and_then(|view| view.status), Some(480));
    // The 480 must not wait for it either. It has been unresponsive before, so its timeout is now two seconds.
    latency::record("unavailable", started.elapsed(), Duration::from_secs(2));
    latency::measure(CDR_LATENCY_MAX, "the CDR names the redirect target", || {
        let rows = cluster.api(2).cdrs()?;
        let mut not_forwarded = rows.iter().map(|row| &row["not_forwarded"][0]);
        not_forwarded.any(|entry| entry["to"] == "9999").then_some(())
    });

    assert_eq!(old.register(cluster.service(1), 0), Some(200));
    assert_eq!(new.register(cluster.service(4), 0), Some(200));
    let call = caller.call(cluster.service(2), "1007");
    assert_eq!(call.ended(DEADLINE).and_then(|view| view.status), Some(480));
    eventually(DEADLINE, "no registrations remain", || {
        cluster.api(3).list("/v1/registrations")?.is_empty().then_some(())
    });
}
