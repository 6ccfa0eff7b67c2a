//! When a node is killed, its calls continue on the new holders of its addresses, with audio, queue positions and CDRs
//! intact. All other calls are unaffected.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::api::Api;
use strowger_tests::cluster::{Cluster, GREETING_HZ, MUSIC_HZ, node_number};
use strowger_tests::latency;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually, poll_until};
use strowger_tests::sipp::{Sipp, authentication};

/// On an idle machine, every service address accepts new calls within this time of a kill.
pub(crate) const OUTAGE_MAX: Duration = Duration::from_secs(1);
/// How long the test keeps measuring audio after a kill.
const OBSERVATION_TIME: Duration = Duration::from_secs(4);

/// Two phones in a call through one node.
struct Pair {
    node: u64,
    number: String,
    caller_leg: Call,
    callee_leg: Call,
    phones: (Phone, Phone),
}

/// A queued caller, connected through one node.
struct QueuedCaller {
    number: String,
    call: Call,
    _phone: Phone,
}

fn loopback(last_octet: u8) -> IpAddr {
    IpAddr::from([127, 0, 0, last_octet])
}

/// The service addresses, and the node that holds each.
fn holders(cluster: &Cluster) -> BTreeMap<SocketAddr, u64> {
    cluster.sip().iter().map(|&address| (address, cluster.holder(address))).collect()
}

fn addresses_of(holders: &BTreeMap<SocketAddr, u64>, node: u64) -> Vec<SocketAddr> {
    holders.iter().filter(|(_, holder)| **holder == node).map(|(address, _)| *address).collect()
}

/// Phones for extensions 1010 + 2n and 1011 + 2n, in a call through `node`.
fn connect_pair(cluster: &Cluster, holders: &BTreeMap<SocketAddr, u64>, node: u64, n: u32) -> Pair {
    let server = *addresses_of(holders, node).first().expect("every node holds an address");
    let users = [1_008 + 2 * n, 1_009 + 2 * n].map(|user| user.to_string());
    let phone = |user: &str, hz| {
        let phone = Phone::new(loopback(76), user, &cluster.password(user), hz);
        assert_eq!(phone.register(server, 600), Some(200), "{user} at {server}");
        phone
    };
    let (a, b) = (phone(&users[0], 440), phone(&users[1], 620));
    b.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    let caller_leg = a.call(server, &users[1]);
    assert!(caller_leg.answered(DEADLINE), "{} calls {}: {:?}", users[0], users[1], caller_leg.view());
    let callee_leg = b.incoming(0, DEADLINE).expect("the callee received the call");
    caller_leg.wait(DEADLINE, |_| caller_leg.audio().detects_tone(620)).expect("audio to the caller");
    callee_leg.wait(DEADLINE, |_| callee_leg.audio().detects_tone(440)).expect("audio to the callee");
    Pair { node, number: users[0].clone(), caller_leg, callee_leg, phones: (a, b) }
}

/// A distinct IP address per caller, because concurrent guest calls are limited per source address.
fn guest_ip(index: u64) -> IpAddr {
    IpAddr::from([127, 0, 1, u8::try_from(index).expect("fits in u8")])
}

/// A caller in the queue, through `node`.
fn queue_caller(holders: &BTreeMap<SocketAddr, u64>, node: u64, n: u32) -> QueuedCaller {
    let server = *addresses_of(holders, node).last().expect("every node holds an address");
    let number = format!("555{node}{n:03}");
    let phone = Phone::new(guest_ip(20 + 10 * node + u64::from(n)), &number, "", 440);
    let call = phone.call(server, "4008");
    assert!(call.answered(DEADLINE), "{number} at {server}: {:?}", call.view());
    QueuedCaller { number, call, _phone: phone }
}

/// The numbers of the waiting callers, ordered by position.
fn queue_order(api: &Api) -> Option<Vec<String>> {
    let calls = api.list("/v1/calls")?;
    let mut queued: Vec<(u64, String)> =
        calls.iter().filter_map(|call| Some((call["position"].as_u64()?, call["from"].as_str()?.to_owned()))).collect();
    queued.sort();
    Some(queued.into_iter().map(|(_, from)| from).collect())
}

fn filter_order(order: &[String], expected: &[String]) -> Vec<String> {
    order.iter().filter_map(|from| expected.iter().find(|number| from.contains(number.as_str()))).cloned().collect()
}

/// The time from the kill until each service address accepted a new call.
fn measure_outages(cluster: &Cluster, killed_at: Instant) -> Vec<(SocketAddr, Duration)> {
    let mut threads = Vec::new();
    for (index, &address) in cluster.sip().iter().enumerate() {
        threads.push(std::thread::spawn(move || {
            let number = format!("556{index:04}");
            let ip_index = 1 + u64::try_from(index).expect("fits in u64");
            let phone = Phone::new(guest_ip(ip_index), &number, "", 440);
            // An impatient caller: dials again every 200 ms until one call is answered.
            let mut calls: Vec<Call> = Vec::new();
            let answered = poll_until(DEADLINE, || {
                if calls.last().is_none_or(|c| c.view().started.elapsed() >= Duration::from_millis(200)) {
                    calls.push(phone.call(address, "4008"));
                }
                calls.iter().filter_map(|call| call.view().answered).min()
            });
            for call in &calls {
                call.hang_up();
            }
            // Late answers to the other attempts are hung up as well.
            poll_until(Duration::from_secs(3), || {
                calls.iter().for_each(Call::hang_up);
                calls.iter().all(|call| call.view().ended.is_some()).then_some(())
            });
            (address, answered.map_or(DEADLINE, |at| at.saturating_duration_since(killed_at)))
        }));
    }
    threads.into_iter().map(|thread| thread.join().expect("caller thread does not panic")).collect()
}

/// Kills one node under load, checks all failover guarantees, and restarts it.
fn kill_and_check(cluster: &mut Cluster, victim: u64, round: usize) {
    let address_holders = holders(cluster);
    let is_leader = cluster.leader() == victim;
    println!("killing node {victim}{}", if is_leader { ", the leader" } else { "" });
    for address in addresses_of(&address_holders, victim) {
        register_over_tcp(cluster, address);
    }
    let pairs: Vec<Pair> = (1..=3).map(|n| connect_pair(cluster, &address_holders, u64::from(n), n)).collect();
    // Sequentially, so that the queue order matches this list.
    let callers: Vec<QueuedCaller> = (0..2)
        .flat_map(|n| (1..=3).map(move |node| (node, n)))
        .map(|(node, n)| queue_caller(&address_holders, node, n))
        .collect();
    let numbers: Vec<String> = callers.iter().map(|caller| caller.number.clone()).collect();
    let survivor_api = cluster.api(if victim == 1 { 2 } else { 1 });
    eventually(DEADLINE, "all callers wait in order", || {
        (filter_order(&queue_order(&survivor_api)?, &numbers) == numbers).then_some(())
    });
    for pair in &pairs {
        pair.caller_leg.audio().reset();
        pair.callee_leg.audio().reset();
    }

    let killed_at = cluster.kill(victim);
    for (address, outage) in measure_outages(cluster, killed_at) {
        assert!(outage < DEADLINE, "{address} accepts no new call");
        latency::record(&format!("  {address} accepts a new call"), outage, OUTAGE_MAX);
    }

    check_audio(&pairs, victim, killed_at);
    check_failed_over(&pairs, victim);
    let order = filter_order(&queue_order(&survivor_api).expect("a response from a survivor"), &numbers);
    assert_eq!(order, numbers, "waiting callers keep their order");
    for caller in &callers {
        let ended = caller.call.view().ended.is_some();
        assert!(!ended, "{} was dropped", caller.number);
        // The greeting played before the kill, and must not be replayed.
        assert!(!caller.call.audio().detects_tone(GREETING_HZ));
        caller.call.audio().clear_samples();
        caller
            .call
            .wait(DEADLINE, |_| caller.call.audio().detects_tone(MUSIC_HZ))
            .unwrap_or_else(|| panic!("{} receives no music", caller.number));
    }
    println!("  all {} queued callers kept their position and receive music", callers.len());
    check_registrations(cluster, &survivor_api, &pairs);
    let moved = addresses_of(&address_holders, victim);
    for address in &moved {
        register_over_tcp(cluster, *address);
    }
    println!("  TCP phones reconnect and register at {moved:?}");

    for pair in &pairs {
        pair.caller_leg.hang_up();
        for phone in [&pair.phones.0, &pair.phones.1] {
            assert_eq!(phone.register(cluster.service(0), 0), Some(200), "unregisters");
        }
    }
    for caller in &callers {
        caller.call.hang_up();
    }
    eventually(DEADLINE, "the queue is empty again", || queue_order(&survivor_api)?.is_empty().then_some(()));
    check_cdrs(&survivor_api, &pairs, &callers, round);
    cluster.restart(victim);
    wait_for_rejoin(cluster, victim);
}

/// Checks that calls through the other nodes lost no packet.
fn check_audio(pairs: &[Pair], victim: u64, killed_at: Instant) {
    // Watch long enough to see losses shortly after the kill.
    std::thread::sleep(OBSERVATION_TIME.saturating_sub(killed_at.elapsed()));
    for pair in pairs.iter().filter(|pair| pair.node != victim) {
        let legs = [("caller", &pair.caller_leg, &pair.callee_leg), ("callee", &pair.callee_leg, &pair.caller_leg)];
        for (role, call, peer) in legs {
            let sent = peer.audio().counts().sent;
            let counts = call.audio().counts();
            println!(
                "  node {}: the {role} received {} of {sent} packets, lost {}, longest gap {} ms",
                pair.node,
                counts.received,
                counts.lost,
                counts.gap_max.as_millis()
            );
            assert_eq!(counts.lost, 0, "{} lost packets: {counts:?}", pair.number);
            assert_eq!(counts.source_changes, 0, "{}: {counts:?}", pair.number);
            // The two legs were not reset at exactly the same time, and some packets are in flight.
            assert!(counts.received + 10 >= sent, "{} of {sent}", counts.received);
        }
    }
}

/// Checks that the dead node's calls continue: both legs have audio, and can hold and resume.
fn check_failed_over(pairs: &[Pair], victim: u64) {
    for pair in pairs.iter().filter(|pair| pair.node == victim) {
        let legs = [("caller", &pair.caller_leg, 620), ("callee", &pair.callee_leg, 440)];
        for (role, call, hz) in legs {
            let counts = call.audio().counts();
            println!("  node {victim}, dead: the {role} had an audio gap of {} ms", counts.gap_max.as_millis());
            call.audio().clear_samples();
            call.wait(DEADLINE, |_| call.audio().detects_tone(hz))
                .unwrap_or_else(|| panic!("the {role} of {} receives no audio", pair.number));
            assert!(call.view().ended.is_none(), "{}", pair.number);
        }
        assert_eq!(pair.caller_leg.hold(), Some(200), "the caller holds");
        assert_eq!(pair.caller_leg.resume(), Some(200), "the caller resumes");
        assert_eq!(pair.callee_leg.hold(), Some(200), "the callee holds");
        assert_eq!(pair.callee_leg.resume(), Some(200), "the callee resumes");
        for (role, call, hz) in legs {
            call.audio().clear_samples();
            call.wait(DEADLINE, |_| call.audio().detects_tone(hz))
                .unwrap_or_else(|| panic!("the {role} receives no audio after the hold"));
        }
    }
}

/// Checks that every call of this and earlier rounds has exactly one CDR, whichever node it ended on.
fn check_cdrs(api: &Api, pairs: &[Pair], callers: &[QueuedCaller], round: usize) {
    let answered = pairs.iter().map(|pair| (&pair.number, "answered"));
    let abandoned = callers.iter().map(|caller| (&caller.number, "abandoned"));
    for (number, disposition) in answered.chain(abandoned) {
        let rows: Vec<Value> = eventually(DEADLINE, &format!("{number} has its CDRs"), || {
            let rows = api.cdrs()?;
            let matching: Vec<Value> = rows
                .into_iter()
                .filter(|row| row["from"].as_str().is_some_and(|from| from.contains(number.as_str())))
                .filter(|row| row["disposition"] == disposition)
                .collect();
            (matching.len() >= round).then_some(matching)
        });
        assert_eq!(rows.len(), round, "{number}: {rows:#?}");
    }
    println!("  one CDR per call");
}

/// Checks that all registrations still exist, and the phones can be called.
fn check_registrations(cluster: &Cluster, api: &Api, pairs: &[Pair]) {
    let rows = api.list("/v1/registrations").expect("a response from a survivor");
    for pair in pairs {
        let found =
            rows.iter().any(|row| row["extension"].as_str().is_some_and(|extension| extension.contains(&pair.number)));
        assert!(found, "{} is no longer registered: {rows:#?}", pair.number);
    }
    let caller = Phone::new(loopback(79), "1020", &cluster.password("1020"), 700);
    for pair in pairs {
        let phone = &pair.phones.0;
        let before = phone.calls().len();
        phone.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
        let call = caller.call(cluster.service(0), &pair.number);
        assert!(call.answered(DEADLINE), "{} cannot be called: {:?}", pair.number, call.view());
        phone.incoming(before, DEADLINE).expect("the phone received the call");
        call.hang_up();
    }
    println!("  all {} registrations survive and can be called", pairs.len());
}

/// Connects and registers over TCP, as a phone does after losing its connection.
fn register_over_tcp(cluster: &Cluster, address: SocketAddr) {
    // Each connection needs a new port, since the kernel may block the old port pair for a long time.
    static PORT: AtomicU16 = AtomicU16::new(6_200);
    let port = PORT.fetch_add(1, Ordering::Relaxed);
    // The number of contacts for each extension is limited, so these registrations use several
    // extensions.
    let user = (1_001 + port % 7).to_string();
    let secret = cluster.password(&user);
    let counts = Sipp::new("register", (loopback(80), port).into())
        .tcp()
        .to(address, "0")
        .rows([format!("{user};{}", authentication(&user, &secret))])
        .timeout(Duration::from_secs(10))
        .run();
    assert_eq!((counts.code, counts.successful), (0, 1), "{address}: {counts:?}");
}

/// Waits until the node has caught up and serves an address again.
fn wait_for_rejoin(cluster: &Cluster, number: u64) {
    let started = Instant::now();
    eventually(Duration::from_secs(30), "the killed node catches up", || {
        let nodes = cluster.api(number).list("/v1/nodes")?;
        let row = nodes.iter().find(|node| node_number(&node["id"]) == Some(number))?;
        let role = row["role"].as_str()?;
        let caught_up = row["state"] == "up" && role != "learner" && row["lag"].as_u64()? <= 2;
        caught_up.then_some(())
    });
    eventually(Duration::from_secs(30), "every node holds an address again", || {
        let held = holders(cluster);
        (1..=3).all(|node| held.values().any(|holder| *holder == node)).then_some(())
    });
    println!("  node {number} rejoined and caught up in {} ms", started.elapsed().as_millis());
}

/// Kills `count` nodes in turn, the leader first.
fn kill_in_turn(count: usize) {
    let mut cluster = Cluster::start("basic.toml");
    let leader = cluster.leader();
    let others = (1..=3).filter(|&node| node != leader);
    let victims = std::iter::once(leader).chain(others).take(count);
    for (victim, round) in victims.zip(1..) {
        kill_and_check(&mut cluster, victim, round);
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn calls_survive_killing_leader_then_another_node() {
    kill_in_turn(2);
}

#[test]
#[ignore = "make test-long PART=load"]
fn calls_survive_killing_each_node_in_turn() {
    kill_in_turn(3);
}

#[test]
fn demo_shuts_down_promptly_and_cleanly() {
    let mut cluster = Cluster::start("basic.toml");
    let phone = Phone::new(loopback(79), "1003", &cluster.password("1003"), 440);
    assert_eq!(phone.register(cluster.service(0), 600), Some(200));
    let started = Instant::now();
    assert_eq!(cluster.stop(), Some(0), "the demo exits with 0 on SIGTERM");
    // The 10 s limit is documented. The demo itself kills any node that is still running after 8 s.
    assert!(started.elapsed() <= Duration::from_secs(10), "{:?}", started.elapsed());
    for number in 1..=3 {
        let log = cluster.log(number);
        let shutdown_log = log.iter().skip_while(|event| event["fields"]["message"] != "shutting down");
        let shutdown_log: Vec<_> = shutdown_log.collect();
        assert!(!shutdown_log.is_empty(), "node {number} logs its shutdown");
        let is_below_warn = |level: &str| !["WARN", "ERROR"].contains(&level);
        let mut levels = shutdown_log.iter().filter_map(|event| event["level"].as_str());
        assert!(levels.all(is_below_warn), "node {number}: {shutdown_log:#?}");
    }
    for api in cluster.apis() {
        assert!(api.get("/health/live").is_err(), "{} still responds", api.base());
    }
}
