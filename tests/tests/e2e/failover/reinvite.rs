//! Re-INVITE failover: the dead node's address cannot move, so its calls continue on the survivors' addresses and every
//! phone is sent a re-INVITE.
//!
//! Three nodes run in network namespaces, and the phones in a fourth. Without the privileges for that, each test
//! reports that it was skipped.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::agent_calls::quantile;
use strowger_tests::api::Api;
use strowger_tests::cluster::{MUSIC_HZ, node_number};
use strowger_tests::concurrent_calls::ConcurrentCalls;
use strowger_tests::netns_cluster::site::{FailoverMode, Site, passwords, secret};
use strowger_tests::netns_cluster::{NetnsCluster, phone_ip, service};
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

/// The port of the device that answers all calls to extensions 3001 and up.
const DEVICE_PORT: u16 = 6_060;

pub(crate) fn site() -> Site {
    Site::new(FailoverMode::Reinvite, (1..=3).map(service))
        .device("3001-3200", (phone_ip(), DEVICE_PORT).into())
        .with_one_agent()
}

/// A registered phone.
pub(crate) fn phone(registrar: SocketAddr, user: &str, hz: u32) -> Phone {
    let phone = Phone::new(phone_ip(), user, &secret(user), hz);
    assert_eq!(phone.register(registrar, 600), Some(200), "{user}");
    phone
}

pub(crate) fn auto_answer(phone: &Phone) {
    phone.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
}

pub(crate) fn assert_tone(call: &Call, hz: u32, label: &str) {
    call.wait(DEADLINE, |_| call.audio().detects_tone(hz))
        .unwrap_or_else(|| panic!("{label}: {:?} {:?}", call.view(), call.audio().counts()));
}

fn assert_one_cdr(api: &Api, number: &str) {
    let is_match = |row: &Value| row["from"] == number;
    let rows = eventually(DEADLINE, &format!("{number} has a CDR"), || {
        let rows: Vec<Value> = api.cdrs()?.into_iter().filter(is_match).collect();
        (!rows.is_empty()).then_some(rows)
    });
    assert_eq!(rows.len(), 1, "{rows:#?}");
    assert_eq!(rows[0]["disposition"], "answered", "{rows:#?}");
}

/// Checks that the phone no longer sends its audio to the dead node.
fn assert_media_moved(call: &Call, dead: SocketAddr) {
    let peer_ip = call.view().peer_audio.map(|audio| audio.ip());
    assert!(peer_ip.is_some_and(|ip| ip != dead.ip()), "{:?}", call.view());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn calls_in_every_state_continue_on_surviving_addresses() {
    let Some(mut cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader();
    let survivor = victim % 3 + 1;
    let (victim_address, survivor_address) = (service(victim), service(survivor));
    let api = cluster.api(survivor);

    println!("one connected call and one held call");
    let (caller, callee) = (phone(survivor_address, "1007", 440), phone(survivor_address, "1008", 620));
    auto_answer(&callee);
    let caller_leg = caller.call(victim_address, "1008");
    assert!(caller_leg.answered(DEADLINE), "{:?}", caller_leg.view());
    let callee_leg = callee.incoming(0, DEADLINE).expect("the callee received the call");
    assert_tone(&caller_leg, 620, "audio to the caller");
    assert_tone(&callee_leg, 440, "audio to the callee");
    let (holder, held) = (phone(survivor_address, "1005", 440), phone(survivor_address, "1006", 620));
    auto_answer(&held);
    let holding = holder.call(victim_address, "1006");
    assert!(holding.answered(DEADLINE), "{:?}", holding.view());
    let held_call = held.incoming(0, DEADLINE).expect("the callee received the call");
    assert_eq!(holding.hold(), Some(200));
    assert_tone(&held_call, MUSIC_HZ, "music on hold");

    println!("an extension rings; one caller is offered to an agent, another waits");
    let (ringing_caller, ringing_callee) = (phone(survivor_address, "1003", 440), phone(survivor_address, "1004", 620));
    let unanswered = ringing_caller.call(victim_address, "1004");
    let first_ring = ringing_callee.incoming(0, DEADLINE).expect("the extension rings");
    unanswered.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("the caller gets ringback");
    let agent = phone(survivor_address, "1001", 700);
    let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{err}");
    let first = Phone::new(phone_ip(), "5550001", "", 500);
    let queued = first.call(victim_address, "4008");
    assert!(queued.answered(DEADLINE), "{:?}", queued.view());
    let second = Phone::new(phone_ip(), "5550002", "", 540);
    let waiting = second.call(victim_address, "4008");
    assert!(waiting.answered(DEADLINE), "{:?}", waiting.view());
    assert_tone(&waiting, MUSIC_HZ, "music in the queue");
    let offer = agent.incoming(0, DEADLINE).expect("the call is offered");

    println!("node {victim}, the leader, is killed");
    let legs = [&caller_leg, &callee_leg, &holding, &held_call, &queued, &waiting];
    for call in legs {
        call.audio().reset();
    }
    let killed_at = cluster.kill(victim);

    let second_offer = agent.incoming(1, DEADLINE).expect("offered again");
    let elapsed_ms = killed_at.elapsed().as_millis();
    println!("  the agent's phone rings again {elapsed_ms} ms after the kill");
    offer.ended(DEADLINE).expect("the first INVITE is cancelled");
    second_offer.answer();
    assert_tone(&queued, 700, "audio from the agent");
    assert_tone(&second_offer, 500, "audio from the caller");
    assert_tone(&waiting, MUSIC_HZ, "music in the queue after the failover");

    let second_ring = ringing_callee.incoming(1, DEADLINE).expect("the extension rings again");
    first_ring.ended(DEADLINE).expect("the first INVITE is cancelled");
    second_ring.answer();
    assert!(unanswered.answered(DEADLINE), "{:?}", unanswered.view());
    assert_tone(&unanswered, 620, "audio from the extension");
    assert_tone(&second_ring, 440, "audio from the caller");

    for (call, hz) in [(&caller_leg, 620), (&callee_leg, 440)] {
        call.audio().clear_samples();
        assert_tone(call, hz, "audio after the failover");
        let gap = call.audio().counts().gap_max.as_millis();
        println!("  audio gap of {gap} ms on the connected call");
    }
    held_call.audio().clear_samples();
    assert_tone(&held_call, MUSIC_HZ, "music on hold after the failover");
    for call in legs.into_iter().chain([&unanswered]) {
        assert_media_moved(call, victim_address);
    }
    assert_eq!(holding.resume(), Some(200));
    assert_tone(&held_call, 440, "audio after resume");
    assert_eq!(callee_leg.hold(), Some(200), "the callee holds too");
    assert_tone(&caller_leg, MUSIC_HZ, "music on hold for the caller");
    assert_eq!(callee_leg.resume(), Some(200));
    assert_tone(&caller_leg, 620, "audio after resume");

    println!("the calls are hung up from different sides, and each leaves one CDR");
    second_ring.hang_up();
    unanswered.ended(DEADLINE).expect("the caller receives a BYE");
    holding.hang_up();
    held_call.ended(DEADLINE).expect("the held party receives a BYE");
    callee_leg.hang_up();
    caller_leg.ended(DEADLINE).expect("the caller receives a BYE");
    second_offer.hang_up();
    queued.ended(DEADLINE).expect("the caller receives a BYE");
    let next = agent.incoming(2, DEADLINE).expect("the second caller is offered");
    next.answer();
    assert_tone(&waiting, 700, "the second caller is served");
    waiting.hang_up();
    next.ended(DEADLINE).expect("the agent receives a BYE");
    for number in ["1003", "1005", "1007", "5550001", "5550002"] {
        assert_one_cdr(&api, number);
    }
    let stats = api.list("/v1/figures").expect("the queue stats");
    let row = stats.first().expect("the queue has stats");
    let counts = (&row["offered"], &row["answered"], &row["node_lost"], &row["missed"]);
    let expected = (&2.into(), &2.into(), &0.into(), &0.into());
    assert_eq!(counts, expected, "{row:#}");

    println!("the node restarts and serves its own address again");
    cluster.run(victim);
    cluster.wait_for_addresses();
    let new_call = caller.call(victim_address, "1008");
    assert!(new_call.answered(DEADLINE), "{:?}", new_call.view());
    assert_tone(&new_call, 620, "audio via the restarted node");
    new_call.hang_up();
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn callee_keeps_audio_after_its_registrar_node_dies() {
    let Some(mut cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let survivor = cluster.leader();
    let victim = survivor % 3 + 1;
    let caller = phone(service(survivor), "1007", 440);
    let [(callee, caller_leg, callee_leg), (silent_phone, silent_caller_leg, silent_callee_leg)] = ["1008", "1009"]
        .map(|user| {
            let callee = phone(service(victim), user, 620);
            auto_answer(&callee);
            let call = caller.call(service(survivor), user);
            assert!(call.answered(DEADLINE), "{:?}", call.view());
            assert_tone(&call, 620, "audio to the caller");
            let leg = callee.incoming(0, DEADLINE).expect("the callee received the call");
            (callee, call, leg)
        });
    // Like a phone behind NAT, it ignores requests from another address.
    silent_phone.set_policy(Policy::Silent);
    cluster.kill(victim);
    eventually(DEADLINE, "the phone gets a re-INVITE", || (callee.reinvite_count() == 1).then_some(()));
    assert_eq!(callee_leg.hold(), Some(200));
    assert_tone(&caller_leg, MUSIC_HZ, "music on hold");
    assert_eq!(callee_leg.resume(), Some(200));
    callee_leg.hang_up();
    caller_leg.ended(DEADLINE).expect("the caller receives a BYE");

    assert_eq!(silent_phone.reinvite_count(), 0, "no re-INVITE puts its call at risk");
    silent_caller_leg.audio().clear_samples();
    assert_tone(&silent_caller_leg, 620, "audio after the failover");
    silent_caller_leg.hang_up();
    silent_callee_leg.ended(DEADLINE).expect("the callee receives a BYE");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Establishes concurrent calls through a node.
fn establish_calls(node: u8, calls: usize) -> ConcurrentCalls {
    let caller = Phone::new(phone_ip(), "1001", &secret("1001"), 440);
    let device = Phone::at((phone_ip(), DEVICE_PORT).into(), "all", "", 620);
    ConcurrentCalls::establish(service(node), vec![caller], device, 3_001, calls)
}

fn call_count(cluster: &NetnsCluster, node: u8) -> Option<u64> {
    let nodes = cluster.any_api().list("/v1/nodes")?;
    let mut nodes = nodes.iter();
    let row = nodes.find(|row| node_number(&row["id"]) == Some(u64::from(node)))?;
    row["calls"].as_u64()
}

#[test]
#[ignore = "make test-long PART=failover"]
fn drained_node_keeps_its_address_and_hands_off_its_calls() {
    const CALLS: usize = 20;
    let Some(cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let node = cluster.leader();
    let active_calls = establish_calls(node, CALLS);
    assert_eq!(call_count(&cluster, node), Some(CALLS as u64));
    let (code, _, err) = cluster.command(&["node", "drain", &node.to_string()]);
    assert_eq!(code, 0, "{err}");
    eventually(DEADLINE, "the node has no calls left", || (call_count(&cluster, node)? == 0).then_some(()));
    eventually(DEADLINE, "every phone has a new media address", || {
        let has_moved = |leg: &Call| {
            let audio = leg.view().peer_audio;
            audio.is_some_and(|audio| audio.ip() != service(node).ip())
        };
        active_calls.legs.iter().all(has_moved).then_some(())
    });
    std::thread::sleep(Duration::from_secs(1));
    println!("drained: longest audio gap across {CALLS} calls {:.0} ms", quantile(&active_calls.gaps(), 1.0));
    cluster.wait_for_addresses();
    active_calls.hang_up_all();
    let cdrs = eventually(DEADLINE, "each call has a CDR", || {
        let cdrs = cluster.any_api().cdrs();
        cdrs.filter(|rows| rows.len() >= CALLS)
    });
    assert_eq!(cdrs.len(), CALLS);
    for cdr in &cdrs {
        assert_eq!(cdr["disposition"], "answered", "{cdr:#}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Concurrent calls on the killed node; `STROWGER_CALLS` overrides it.
const CALLS: usize = 100;
/// Audio gaps caused by a kill end within this time.
const OBSERVATION_TIME: Duration = Duration::from_secs(5);

#[test]
#[ignore = "make test-long PART=load"]
fn audio_gap_of_hundred_calls_in_reinvite_failover() {
    let env_calls = std::env::var("STROWGER_CALLS").ok();
    let calls = env_calls.and_then(|text| text.parse().ok()).unwrap_or(CALLS);
    let Some(mut cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let leader = cluster.leader();
    let follower = leader % 3 + 1;
    for (victim, role) in [(follower, "a follower"), (leader, "the leader")] {
        let active_calls = establish_calls(victim, calls);
        std::thread::sleep(Duration::from_secs(1));
        let before = quantile(&active_calls.gaps(), 1.0);
        println!("{calls} calls, before the kill: longest gap {before:.0} ms");
        active_calls.legs.iter().for_each(|leg| leg.audio().reset());
        let killed_at: Instant = cluster.kill(victim);
        std::thread::sleep(OBSERVATION_TIME.saturating_sub(killed_at.elapsed()));
        let gaps = active_calls.gaps();
        println!(
            "{role} killed: audio gap on {} legs p50 {:.0}, p90 {:.0}, p99 {:.0}, max {:.0} ms",
            gaps.len(),
            quantile(&gaps, 0.5),
            quantile(&gaps, 0.9),
            quantile(&gaps, 0.99),
            quantile(&gaps, 1.0)
        );
        active_calls.hang_up_all();
        // The next calls need the device's port.
        drop(active_calls);
        cluster.run(victim);
        cluster.wait_for_addresses();
    }
    let cdrs = cluster.any_api().cdrs().expect("the CDRs");
    let answered = cdrs.iter().filter(|row| row["disposition"] == "answered");
    assert_eq!((cdrs.len(), answered.count()), (2 * calls, 2 * calls));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
