//! Re-INVITE failover: the dead node's address cannot move, so its calls continue on the survivors' addresses and every
//! phone is sent a re-INVITE.
//!
//! Three nodes run in network namespaces, and the phones in a fourth. Without the privileges for that, each test
//! reports that it was skipped.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::agent_calls::quantile;
use strowger_tests::apart::site::{Site, Takeover, passwords, secret};
use strowger_tests::apart::{Apart, phones, service};
use strowger_tests::api::Api;
use strowger_tests::cluster::{MUSIC_HZ, node_number};
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::talks::Talks;

/// The port of the device that answers all calls to extensions 3001 and up.
const DEVICE_PORT: u16 = 6_060;

pub(crate) fn site() -> Site {
    Site::new(Takeover::Reinvite, (1..=3).map(service))
        .device("3001-3200", (phones(), DEVICE_PORT).into())
        .with_one_agent()
}

/// A registered phone.
pub(crate) fn phone(at: SocketAddr, user: &str, hz: u32) -> Phone {
    let phone = Phone::new(phones(), user, &secret(user), hz);
    assert_eq!(phone.register(at, 600), Some(200), "{user}");
    phone
}

pub(crate) fn answers(phone: &Phone) {
    phone.set_policy(Policy::Answer { after: Duration::ZERO, talk: None });
}

pub(crate) fn hears(call: &Call, hz: u32, what: &str) {
    call.wait(DEADLINE, |_| call.audio().hears(hz))
        .unwrap_or_else(|| panic!("{what}: {:?} {:?}", call.view(), call.audio().counts()));
}

fn one_record(api: &Api, number: &str) {
    let own = |row: &Value| row["from"] == number;
    let rows = eventually(DEADLINE, &format!("{number} has a CDR"), || {
        let rows: Vec<Value> = api.cdrs()?.into_iter().filter(own).collect();
        (!rows.is_empty()).then_some(rows)
    });
    assert_eq!(rows.len(), 1, "{rows:#?}");
    assert_eq!(rows[0]["disposition"], "answered", "{rows:#?}");
}

/// Checks that the phone no longer sends its audio to the dead node.
fn is_told(call: &Call, dead: SocketAddr) {
    let told = call.view().peer_audio.map(|audio| audio.ip());
    assert!(told.is_some_and(|ip| ip != dead.ip()), "{:?}", call.view());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn calls_in_every_state_go_on_at_the_addresses_of_the_survivors() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader();
    let survivor = victim % 3 + 1;
    let (dying, living) = (service(victim), service(survivor));
    let api = cluster.api(survivor);

    println!("one connected call and one held call");
    let (caller, called) = (phone(living, "1007", 440), phone(living, "1008", 620));
    answers(&called);
    let talking = caller.call(dying, "1008");
    assert!(talking.answered(DEADLINE), "{:?}", talking.view());
    let talked_to = called.incoming(0, DEADLINE).expect("the callee received the call");
    hears(&talking, 620, "audio to the caller");
    hears(&talked_to, 440, "audio to the callee");
    let (holder, held) = (phone(living, "1005", 440), phone(living, "1006", 620));
    answers(&held);
    let holding = holder.call(dying, "1006");
    assert!(holding.answered(DEADLINE), "{:?}", holding.view());
    let held_call = held.incoming(0, DEADLINE).expect("the callee received the call");
    assert_eq!(holding.hold(), Some(200));
    hears(&held_call, MUSIC_HZ, "music on hold");

    println!("an extension rings; one caller is offered to an agent, another waits");
    let (ringing, rung) = (phone(living, "1003", 440), phone(living, "1004", 620));
    let unanswered = ringing.call(dying, "1004");
    let first_ring = rung.incoming(0, DEADLINE).expect("the extension rings");
    unanswered.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("the caller gets ringback");
    let agent = phone(living, "1001", 700);
    let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{err}");
    let first = Phone::new(phones(), "5550001", "", 500);
    let queued = first.call(dying, "4008");
    assert!(queued.answered(DEADLINE), "{:?}", queued.view());
    let second = Phone::new(phones(), "5550002", "", 540);
    let waiting = second.call(dying, "4008");
    assert!(waiting.answered(DEADLINE), "{:?}", waiting.view());
    hears(&waiting, MUSIC_HZ, "music in the queue");
    let offer = agent.incoming(0, DEADLINE).expect("the call is offered");

    println!("node {victim}, the leader, is killed");
    let stand = [&talking, &talked_to, &holding, &held_call, &queued, &waiting];
    for call in stand {
        call.audio().reset();
    }
    let killed_at = cluster.kill(victim);

    let again = agent.incoming(1, DEADLINE).expect("offered again");
    let rings_ms = killed_at.elapsed().as_millis();
    println!("  the agent's phone rings again {rings_ms} ms after the kill");
    offer.ended(DEADLINE).expect("the first INVITE is cancelled");
    again.answer();
    hears(&queued, 700, "audio from the agent");
    hears(&again, 500, "audio from the caller");
    hears(&waiting, MUSIC_HZ, "music in the queue after the failover");

    let second_ring = rung.incoming(1, DEADLINE).expect("the extension rings again");
    first_ring.ended(DEADLINE).expect("the first INVITE is cancelled");
    second_ring.answer();
    assert!(unanswered.answered(DEADLINE), "{:?}", unanswered.view());
    hears(&unanswered, 620, "audio from the extension");
    hears(&second_ring, 440, "audio from the caller");

    for (call, hz) in [(&talking, 620), (&talked_to, 440)] {
        call.audio().forget();
        hears(call, hz, "audio after the failover");
        let gap = call.audio().counts().gap_max.as_millis();
        println!("  audio gap of {gap} ms on the connected call");
    }
    held_call.audio().forget();
    hears(&held_call, MUSIC_HZ, "music on hold after the failover");
    for call in stand.into_iter().chain([&unanswered]) {
        is_told(call, dying);
    }
    assert_eq!(holding.resume(), Some(200));
    hears(&held_call, 440, "audio after resume");
    assert_eq!(talked_to.hold(), Some(200), "the callee holds too");
    hears(&talking, MUSIC_HZ, "music on hold for the caller");
    assert_eq!(talked_to.resume(), Some(200));
    hears(&talking, 620, "audio after resume");

    println!("the calls are hung up from different sides, and each leaves one CDR");
    second_ring.hang_up();
    unanswered.ended(DEADLINE).expect("the caller receives a BYE");
    holding.hang_up();
    held_call.ended(DEADLINE).expect("the held party receives a BYE");
    talked_to.hang_up();
    talking.ended(DEADLINE).expect("the caller receives a BYE");
    again.hang_up();
    queued.ended(DEADLINE).expect("the caller receives a BYE");
    let next = agent.incoming(2, DEADLINE).expect("the second caller is offered");
    next.answer();
    hears(&waiting, 700, "the second caller is served");
    waiting.hang_up();
    next.ended(DEADLINE).expect("the agent receives a BYE");
    for number in ["1003", "1005", "1007", "5550001", "5550002"] {
        one_record(&api, number);
    }
    let figures = api.list("/v1/figures").expect("the queue stats");
    let row = figures.first().expect("the queue has stats");
    let counted = (&row["offered"], &row["answered"], &row["node_lost"], &row["missed"]);
    let wanted = (&2.into(), &2.into(), &0.into(), &0.into());
    assert_eq!(counted, wanted, "{row:#}");

    println!("the node restarts and serves its own address again");
    cluster.run(victim);
    cluster.wait_at_home();
    let later = caller.call(dying, "1008");
    assert!(later.answered(DEADLINE), "{:?}", later.view());
    hears(&later, 620, "audio via the restarted node");
    later.hang_up();
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn called_phone_is_heard_after_the_node_of_its_address_died() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let survivor = cluster.leader();
    let victim = survivor % 3 + 1;
    let caller = phone(service(survivor), "1007", 440);
    let [(called, talking, talked_to), (unreached, other, its_end)] = ["1008", "1009"].map(|user| {
        let called = phone(service(victim), user, 620);
        answers(&called);
        let call = caller.call(service(survivor), user);
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        hears(&call, 620, "audio to the caller");
        let end = called.incoming(0, DEADLINE).expect("the callee received the call");
        (called, call, end)
    });
    // Like a phone behind NAT, it ignores requests from another address.
    unreached.set_policy(Policy::Silent);
    cluster.kill(victim);
    eventually(DEADLINE, "the phone gets a re-INVITE", || (called.changes_seen() == 1).then_some(()));
    assert_eq!(talked_to.hold(), Some(200));
    hears(&talking, MUSIC_HZ, "music on hold");
    assert_eq!(talked_to.resume(), Some(200));
    talked_to.hang_up();
    talking.ended(DEADLINE).expect("the caller receives a BYE");

    assert_eq!(unreached.changes_seen(), 0, "no re-INVITE puts its call at risk");
    other.audio().forget();
    hears(&other, 620, "audio after the failover");
    other.hang_up();
    its_end.ended(DEADLINE).expect("the callee receives a BYE");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Establishes concurrent calls through a node.
fn talk(node: u8, calls: usize) -> Talks {
    let caller = Phone::new(phones(), "1001", &secret("1001"), 440);
    let device = Phone::at((phones(), DEVICE_PORT).into(), "all", "", 620);
    Talks::begin(service(node), vec![caller], device, 3_001, calls)
}

fn calls_of(cluster: &Apart, node: u8) -> Option<u64> {
    let nodes = cluster.any_api().list("/v1/nodes")?;
    let mut nodes = nodes.iter();
    let own = nodes.find(|row| node_number(&row["id"]) == Some(u64::from(node)))?;
    own["calls"].as_u64()
}

#[test]
#[ignore = "make test-long PART=failover"]
fn a_drained_node_keeps_its_address_and_gives_its_calls_away() {
    const CALLS: usize = 20;
    let Some(cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let node = cluster.leader();
    let talks = talk(node, CALLS);
    assert_eq!(calls_of(&cluster, node), Some(CALLS as u64));
    let (code, _, err) = cluster.command(&["node", "drain", &node.to_string()]);
    assert_eq!(code, 0, "{err}");
    eventually(DEADLINE, "the node has no calls left", || (calls_of(&cluster, node)? == 0).then_some(()));
    eventually(DEADLINE, "every phone has a new media address", || {
        let elsewhere = |end: &Call| {
            let audio = end.view().peer_audio;
            audio.is_some_and(|audio| audio.ip() != service(node).ip())
        };
        talks.ends.iter().all(elsewhere).then_some(())
    });
    std::thread::sleep(Duration::from_secs(1));
    println!("drained: longest audio gap across {CALLS} calls {:.0} ms", quantile(&talks.gaps(), 1.0));
    cluster.wait_at_home();
    talks.end();
    let records = eventually(DEADLINE, "each call has a CDR", || {
        let records = cluster.any_api().cdrs();
        records.filter(|rows| rows.len() >= CALLS)
    });
    assert_eq!(records.len(), CALLS);
    for record in &records {
        assert_eq!(record["disposition"], "answered", "{record:#}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Concurrent calls on the killed node; `STROWGER_CALLS` overrides it.
const CALLS: usize = 100;
/// Audio gaps caused by a kill end within this time.
const WATCH: Duration = Duration::from_secs(5);

#[test]
#[ignore = "make test-long PART=load"]
fn silence_of_a_hundred_calls_until_their_phones_are_told() {
    let asked = std::env::var("STROWGER_CALLS").ok();
    let calls = asked.and_then(|text| text.parse().ok()).unwrap_or(CALLS);
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let leader = cluster.leader();
    let follower = leader % 3 + 1;
    for (victim, who) in [(follower, "a follower"), (leader, "the leader")] {
        let talks = talk(victim, calls);
        std::thread::sleep(Duration::from_secs(1));
        let before = quantile(&talks.gaps(), 1.0);
        println!("{calls} calls, before the kill: longest gap {before:.0} ms");
        talks.ends.iter().for_each(|end| end.audio().reset());
        let killed_at: Instant = cluster.kill(victim);
        std::thread::sleep(WATCH.saturating_sub(killed_at.elapsed()));
        let gaps = talks.gaps();
        println!(
            "{who} killed: audio gap on {} legs p50 {:.0}, p90 {:.0}, p99 {:.0}, max {:.0} ms",
            gaps.len(),
            quantile(&gaps, 0.5),
            quantile(&gaps, 0.9),
            quantile(&gaps, 0.99),
            quantile(&gaps, 1.0)
        );
        talks.end();
        // The next calls need the device's port.
        drop(talks);
        cluster.run(victim);
        cluster.wait_at_home();
    }
    let records = cluster.any_api().cdrs().expect("the CDRs");
    let answered = records.iter().filter(|row| row["disposition"] == "answered");
    assert_eq!((records.len(), answered.count()), (2 * calls, 2 * calls));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
