//! Network partitions and frozen hosts: a node without quorum keeps its calls and accepts no new ones. Its observations
//! are merged when the partition heals, and each call moves only once.
//!
//! The nodes run in network namespaces. Without the necessary privileges, each test reports that it was skipped.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use strowger_tests::agent_calls::quantile;
use strowger_tests::apart::site::{Site, Takeover, passwords, secret};
use strowger_tests::apart::{Apart, phones, phones_at, service};
use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::latency;
use strowger_tests::phone::{Call, Phase, Phone};
use strowger_tests::poll::{DEADLINE, eventually, within_time};
use strowger_tests::talks::Talks;

/// New work must be rejected within this time; `SLACK` allows for a busy machine.
const REFUSAL_MAX: Duration = Duration::from_secs(1);
const MACHINE: Duration = Duration::from_millis(500);
/// Allowed error in a CDR's talk time: the answer counts from its commit, and proposing the hang-up may take up to the
/// proposal timeout.
const RECORD_MAX: Duration = Duration::from_millis(3_500);
/// The port of the devices that answer extensions 3001 and up (on the first phone address) and 3101 and up (on the
/// second).
const DEVICE_PORT: u16 = 6_060;

fn site() -> Site {
    Site::new(Takeover::Reinvite, (1..=3).map(service))
        .device("3001-3099", (phones_at(0), DEVICE_PORT).into())
        .device("3101-3199", (phones_at(1), DEVICE_PORT).into())
        .with_one_agent()
}

/// Registers a phone.
fn phone(own: IpAddr, server: SocketAddr, user: &str, hz: u32) -> Phone {
    let phone = Phone::new(own, user, &secret(user), hz);
    assert_eq!(phone.register(server, 600), Some(200), "{user}");
    phone
}

/// Establishes calls through `node`, with phones on the phone address with index `ip_index`.
fn talk(node: u8, at: u8, calls: usize) -> Talks {
    let user = ["1007", "1008"][usize::from(at)];
    let caller = Phone::new(phones_at(at), user, &secret(user), 440);
    let device = Phone::at((phones_at(at), DEVICE_PORT).into(), "all", "", 620);
    Talks::begin(service(node), vec![caller], device, 3_001 + 100 * usize::from(at), calls)
}

fn hears(call: &Call, hz: u32, what: &str) {
    call.audio().forget();
    call.wait(DEADLINE, |_| call.audio().hears(hz))
        .unwrap_or_else(|| panic!("{what}: {:?} {:?}", call.view(), call.audio().counts()));
}

/// Asserts that a new call is rejected with 503 and a Retry-After header.
fn is_refused(service: SocketAddr) {
    let stranger = Phone::new(phones(), "5550009", "", 700);
    let call = stranger.call(service, "4008");
    let view = call.ended(DEADLINE).expect("the call gets a final response");
    let after = view.ended.expect("it ended") - view.began;
    assert_eq!(view.status, Some(503), "{view:?}");
    latency::record("a new call is refused", after, REFUSAL_MAX + MACHINE);
    let message = call.peer_message();
    assert!(message.header("Retry-After").is_some(), "{message:?}");
}

/// Waits until the phone sends its audio to a host other than `old`.
fn is_told(call: &Call, not: SocketAddr) {
    call.wait(DEADLINE, |view| view.peer_audio.is_some_and(|audio| audio.ip() != not.ip()))
        .unwrap_or_else(|| panic!("the media did not move: {:?}", call.view()));
}

/// Waits until all nodes are up on their own addresses and no call remains. Then checks that every answered call has
/// one CDR, and that no phone got two BYEs.
fn settle(cluster: &Apart, answered: &[&Call], others: &[&Call]) -> Vec<Value> {
    cluster.wait_at_home();
    eventually(DEADLINE, "no call is left", || cluster.any_api().list("/v1/calls")?.is_empty().then_some(()));
    let records = cluster.any_api().cdrs().expect("a node answers");
    let mut of_call: BTreeMap<String, usize> = BTreeMap::new();
    for record in &records {
        *of_call.entry(record["call"].to_string()).or_default() += 1;
    }
    assert!(of_call.values().all(|count| *count == 1), "{of_call:?}");
    let recorded = |disposition: &str| {
        let rows = records.iter().filter(|row| row["disposition"] == disposition);
        rows.count()
    };
    assert_eq!(recorded("answered"), answered.len(), "{records:#?}");
    for call in answered.iter().chain(others) {
        let view = call.view();
        assert!(view.byes <= 1, "{} BYEs: {view:?}", view.byes);
    }
    for number in cluster.numbers() {
        // A node may apply the last entry a few milliseconds late.
        let api = cluster.api(number);
        let same = within_time(DEADLINE, || (api.cdrs()? == records).then_some(()));
        assert!(same.is_some(), "node {number} has different CDRs");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
    records
}

/// For a caller who hung up while nothing could be committed, checks that the CDR has the actual talk time, not the
/// time until the commit.
fn is_recorded_as_it_was(records: &[Value], caller: &Call) {
    let his = |row: &&Value| {
        let mut legs = row["legs"].as_array().into_iter().flatten();
        legs.any(|leg| leg["sip_call_id"] == caller.id())
    };
    let record = records.iter().find(his).expect("the caller has a CDR");
    let view = caller.view();
    let talked = view.ended.expect("the caller hung up") - view.answered.expect("the call was answered");
    let talk_ms = record["talk_ms"].as_u64().expect("the CDR has talk time");
    println!("  the caller talked for {} ms; the CDR has {talk_ms} ms", talked.as_millis());
    let apart = Duration::from_millis(talk_ms).abs_diff(talked);
    assert!(apart <= RECORD_MAX, "{record:#?}");
}

/// How many times a node has been declared down, according to the leaders' logs.
fn declared_down(cluster: &Apart) -> usize {
    cluster.said("declaring a node down")
}

#[test]
fn node_cut_off_keeps_its_calls_and_takes_no_new_ones() {
    let Some(cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let lone = cluster.leader();
    let others = [lone % 3 + 1, (lone + 1) % 3 + 1];
    let (here, there) = (service(lone), service(others[0]));

    println!("four calls on phones that all nodes reach, two on phones that only node {lone} will reach");
    let near = talk(lone, 0, 4);
    let far = talk(lone, 1, 2);
    println!("on that node, an extension rings and a caller waits for an agent");
    let rung = phone(phones_at(1), there, "1004", 620);
    let ringing = Phone::new(phones(), "1003", &secret("1003"), 440);
    let unanswered = ringing.call(here, "1004");
    let first_ring = rung.incoming(0, DEADLINE).expect("it rings");
    let agent = phone(phones(), there, "1001", 700);
    let stranger = Phone::new(phones(), "5550001", "", 500);
    let waiting = stranger.call(here, "4008");
    assert!(waiting.answered(DEADLINE), "{:?}", waiting.view());
    hears(&waiting, MUSIC_HZ, "the queued caller hears music");

    println!("node {lone}, the leader, is isolated");
    for end in near.ends.iter().chain(&far.ends) {
        end.audio().reset();
    }
    cluster.isolate(lone);
    for other in others {
        cluster.lose(other, phones_at(1));
    }
    let cut_at = Instant::now();
    is_refused(here);
    let body = json!({ "id": "q1", "type": "agent_sign_in", "agent": "a1" });
    let answer = cluster.api(lone).post("/v1/commands", &body);
    let status = answer.expect("the node answers").status;
    // 504 if the node was the leader: its entry may still be committed, and the response says so.
    assert!(matches!(status, 503 | 504), "{status}");
    first_ring.answer();

    println!("the other nodes take over each call whose phones they can reach, exactly once");
    near.ends.iter().for_each(|end| is_told(end, here));
    println!("  all media moved {} ms after the partition", cut_at.elapsed().as_millis());
    let body = json!({ "id": "q2", "type": "agent_sign_in", "agent": "a1" });
    eventually(DEADLINE, "the agent signs in on the majority side", || {
        let answer = cluster.api(others[0]).post("/v1/commands", &body);
        answer.ok().filter(|answer| answer.status < 300).map(drop)
    });
    let offer = agent.incoming(0, DEADLINE).expect("the call is offered");
    offer.answer();
    hears(&waiting, 700, "caller and agent talk");
    println!("  longest audio gap: {:.0} ms", quantile(&near.gaps(), 1.0));

    println!("the remaining calls continue through the isolated node");
    far.ends[0].hang_up();
    std::thread::sleep(Duration::from_secs(5).saturating_sub(cut_at.elapsed()));
    let (talks, talked_to) = (&far.ends[1], far.ends[2..].iter());
    let talked_to = talked_to
        .clone()
        .find(|end| end.view().ended.is_none() && end.audio().counts().last.is_some_and(|at| at.elapsed() < MACHINE))
        .expect("the other call continues");
    for (end, other) in [(talks, talked_to), (talked_to, talks)] {
        let (counts, sent) = (end.audio().counts(), other.audio().counts().sent);
        println!("  received {} of {sent}, lost {}", counts.received, counts.lost);
        assert_eq!(counts.lost, 0, "{counts:?}");
        assert!(counts.received + 10 >= sent && sent >= 150, "{counts:?}");
        assert_eq!(counts.by_machine.keys().collect::<Vec<_>>(), [&here.ip()]);
    }
    is_refused(here);

    println!("the partition heals");
    for other in others {
        cluster.carry(other, phones_at(1));
    }
    talks.audio().reset();
    cluster.rejoin(lone);
    let met_at = Instant::now();
    for end in far.ends[2..].iter().filter(|end| end.id() != talked_to.id()) {
        end.ended(DEADLINE).expect("the far end of the ended call is released");
    }
    hears(talks, 620, "the other call continues");
    hears(talked_to, 440, "in both directions");
    is_told(talks, here);
    println!(
        "  settled after {} ms, with a gap of {} ms on the surviving call",
        met_at.elapsed().as_millis(),
        talks.audio().counts().gap_max.as_millis()
    );
    let lost = first_ring.ended(DEADLINE);
    assert!(lost.is_some(), "the leg answered during the partition is released: {:?}", first_ring.view());
    cluster.wait_at_home();
    assert_eq!(agent.calls().len(), 1, "one offer reached the agent");
    let second_ring = rung.incoming(1, DEADLINE).expect("the extension rings again");
    second_ring.answer();
    assert!(unanswered.answered(DEADLINE), "{:?}", unanswered.view());
    hears(&unanswered, 620, "the caller hears the extension");

    near.end();
    talks.hang_up();
    talked_to.ended(DEADLINE).expect("the far end is released");
    offer.hang_up();
    waiting.ended(DEADLINE).expect("the far end is released");
    second_ring.hang_up();
    unanswered.ended(DEADLINE).expect("the far end is released");
    let answered: Vec<&Call> = near.ends[..4].iter().chain(&far.ends[..2]).chain([&waiting, &unanswered]).collect();
    let heard: Vec<&Call> = near.ends[4..].iter().chain(&far.ends[2..]).collect();
    let records = settle(&cluster, &answered, &heard);
    is_recorded_as_it_was(&records, &far.ends[0]);
    let later = ringing.call(here, "3001");
    later.wait(DEADLINE, |view| view.phase != Phase::Calling);
    later.hang_up();
}

#[test]
#[ignore = "make test-long PART=failover"]
fn hold_that_was_not_committed_has_no_effect() {
    let Some(cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let node = cluster.leader();
    let talks = talk(node, 0, 1);
    let (one, other) = talks.other_call();
    cluster.isolate_all();
    std::thread::sleep(Duration::from_millis(1_500));
    println!("the caller holds while all nodes are isolated");
    // An isolated node sends no SIP: the response only comes when the phone retransmits its INVITE.
    assert_ne!(one.hold(), Some(200));
    cluster.numbers().for_each(|number| cluster.rejoin(number));
    cluster.wait_at_home();
    println!("the partition heals: the call is not on hold, and hold works again");
    hears(one, 620, "the caller after the partition");
    hears(other, 440, "the callee after the partition");
    std::thread::sleep(Duration::from_secs(1));
    hears(one, 620, "the caller a second later");
    hears(other, 440, "the callee a second later");
    assert_eq!(one.hold(), Some(200));
    other.wait(DEADLINE, |_| other.audio().hears(MUSIC_HZ)).expect("the held party hears music");
    assert_eq!(one.resume(), Some(200));
    hears(other, 440, "the callee after the resume");
    one.hang_up();
    other.ended(DEADLINE).expect("the far end is released");
}

#[test]
#[ignore = "make test-long PART=failover"]
fn observations_of_separated_nodes_are_merged() {
    let Some(cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let node = cluster.leader() % 3 + 1;
    let here = service(node);
    println!("two calls run through node {node}, and an extension rings there");
    let talks = talk(node, 0, 2);
    let rung = phone(phones(), here, "1004", 620);
    let ringing = Phone::new(phones(), "1003", &secret("1003"), 440);
    let unanswered = ringing.call(here, "1004");
    let ring = rung.incoming(0, DEADLINE).expect("it rings");

    println!("all nodes are isolated");
    // A leader may still declare nodes down before it detects that it has lost quorum.
    let down = declared_down(&cluster);
    talks.ends.iter().for_each(|end| end.audio().reset());
    cluster.isolate_all();
    std::thread::sleep(Duration::from_millis(1_500));
    ring.answer();
    talks.ends[0].hang_up();
    cluster.numbers().for_each(|number| is_refused(service(number)));
    std::thread::sleep(Duration::from_millis(1_000));
    let (one, other) = talks.other_call();
    for (end, far) in [(one, other), (other, one)] {
        let (counts, sent) = (end.audio().counts(), far.audio().counts().sent);
        assert_eq!(counts.lost, 0, "{counts:?}");
        assert!(counts.received + 10 >= sent && sent >= 100, "{counts:?}");
    }
    assert_eq!(unanswered.view().answered, None, "nothing is decided without quorum");

    println!("the partition heals: the answer and the hang-up take effect");
    cluster.numbers().for_each(|number| cluster.rejoin(number));
    let again = eventually(DEADLINE, "the callee is connected or rung again", || {
        let answered = unanswered.view().phase == Phase::Up;
        let again = rung.calls().into_iter().nth(1);
        (answered || again.is_some()).then_some(again)
    });
    // The first leader may have declared the node down before regaining contact. The call then failed over, and an
    // answer on the old node does not count.
    match &again {
        Some(again) => {
            assert!(declared_down(&cluster) > down, "it rang twice");
            again.answer();
            ring.ended(DEADLINE).expect("the first leg is released");
        }
        None => assert_eq!(rung.calls().len(), 1, "it rang once"),
    }
    let ring = again.unwrap_or(ring);
    assert!(unanswered.answered(DEADLINE), "{:?}", unanswered.view());
    hears(&unanswered, 620, "the caller hears the callee");
    hears(&ring, 440, "the callee hears the caller");
    let left = talks.ends[2..].iter().find(|end| end.id() != other.id());
    let left = left.expect("each call has two ends");
    left.ended(DEADLINE).expect("the far end of the ended call is released");
    for end in [one, other] {
        assert!(end.view().ended.is_none(), "{:?}", end.view());
    }

    println!("asymmetric partitions and flapping links");
    let leader = cluster.leader();
    let others = [leader % 3 + 1, (leader + 1) % 3 + 1];
    for (from, to) in [(leader, others[0]), (others[1], leader), (others[0], others[1])] {
        cluster.lose(from, service(to).ip());
        works(&cluster, 2, &format!("packets from {from} to {to} are dropped"));
        cluster.carry(from, service(to).ip());
        cluster.wait_at_home();
    }
    for _ in 0..6 {
        cluster.isolate(others[0]);
        std::thread::sleep(Duration::from_millis(250));
        cluster.rejoin(others[0]);
        std::thread::sleep(Duration::from_millis(250));
    }
    works(&cluster, 3, "a node's link flapped");
    cluster.wait_at_home();

    println!("connections between live nodes are reset");
    let (down, leader) = (declared_down(&cluster), cluster.leader());
    let node_of = |call: &Call| call.view().peer_audio.map(|audio| audio.ip());
    let before: Vec<_> = [one, other].map(node_of).to_vec();
    for number in cluster.numbers().chain(cluster.numbers()) {
        let reset = cluster.reset_connections(number);
        assert!(reset > 0, "there was nothing to reset");
    }
    works(&cluster, 3, "connections were reset");
    assert_eq!(declared_down(&cluster), down, "a reset is not a node failure");
    assert_eq!(cluster.leader(), leader, "a reset causes no election");
    assert_eq!([one, other].map(node_of).to_vec(), before, "a reset moves no call");

    one.hang_up();
    other.ended(DEADLINE).expect("the far end is released");
    ring.hang_up();
    unanswered.ended(DEADLINE).expect("the far end is released");
    let records = settle(
        &cluster,
        &[&talks.ends[0], &talks.ends[1], &unanswered],
        &talks.ends.iter().chain([&ring]).collect::<Vec<_>>(),
    );
    is_recorded_as_it_was(&records, &talks.ends[0]);
}

/// Checks that at least `min` nodes soon accept new calls, and that the others reject them in time.
fn works(cluster: &Apart, least: usize, what: &str) {
    let began = Instant::now();
    let serves = |number: &u8| {
        let stranger = Phone::new(phones(), "5550008", "", 700);
        let call = stranger.call(service(*number), "4008");
        let answered = call.answered(Duration::from_secs(2));
        call.hang_up();
        let view = call.ended(DEADLINE).expect("the call gets a final response");
        assert!(answered || view.status == Some(503) || view.status == Some(487), "{view:?}");
        answered
    };
    let serving = eventually(DEADLINE, &format!("{what}: {least} nodes serve"), || {
        let serving: Vec<u8> = cluster.numbers().filter(serves).collect();
        (serving.len() >= least).then_some(serving)
    });
    println!("  {what}: {serving:?} serve after {} ms", began.elapsed().as_millis());
}

/// The dialled number of a call, from either end.
fn number_of(end: &Call) -> String {
    let start = end.peer_message().start;
    let called = start.split("sip:").nth(1).and_then(|rest| rest.split('@').next());
    match end.view().incoming {
        true => called.unwrap_or_default().to_owned(),
        false => end.view().peer,
    }
}

/// Limit on the 20 ms packets that a resumed process may relay for a phone that still sends to it: the last 200 ms,
/// plus those until it learns of the failover on a busy machine. Three seconds of packets were queued.
const RELAYED_MAX: u64 = 10 + 50;

/// Freezes a host that carries calls for `duration`, then thaws it. Returns each end's audio gap in ms.
fn falls_silent(cluster: &Apart, node: u8, still: Duration) -> Vec<f64> {
    const CALLS: usize = 12;
    let here = service(node);
    let before = cluster.any_api().cdrs().expect("a node answers").len();
    let talks = talk(node, 0, CALLS);
    let (leaving, unmoved) = (&talks.ends[0], &talks.ends[1]);
    let old = unmoved.view().peer_audio;
    cluster.freeze(node);
    let frozen_at = Instant::now();
    talks.ends.iter().for_each(|end| is_told(end, here));
    println!("  node {node}: all media moved {} ms after the freeze", frozen_at.elapsed().as_millis());
    // This phone keeps sending to the old owner. If its audio arrives, two nodes have relayed for the call.
    unmoved.audio().set_remote(old);
    leaving.hang_up();
    let far = |one: &Call| {
        let mut ends = talks.ends[CALLS..].iter();
        let number = number_of(one);
        ends.find(|end| number_of(end) == number).expect("each call has two ends")
    };
    far(leaving).ended(DEADLINE).expect("the new owner ends the call");
    let talking: Vec<&Call> = talks.ends.iter().filter(|end| end.view().ended.is_none()).collect();
    assert_eq!(talking.len(), 2 * CALLS - 2, "no other call ended");
    std::thread::sleep(still.saturating_sub(frozen_at.elapsed()));
    let gap_of = |end: &&Call| end.audio().counts().gap_max.as_secs_f64() * 1_000.0;
    let gaps: Vec<f64> = talking.iter().filter(|end| end.id() != far(unmoved).id()).map(gap_of).collect();
    let from_old = |end: &Call| {
        let counts = end.audio().counts();
        counts.by_machine.get(&here.ip()).copied().unwrap_or(0)
    };
    let sum = || talking.iter().map(|end| from_old(end)).sum::<u64>();
    let (at_waking, unmoved_at) = (sum(), from_old(far(unmoved)));
    cluster.thaw(node);
    let woken = Instant::now();
    cluster.wait_at_home();
    let back = woken.elapsed();
    let (mut relayed, quiet) = (from_old(far(unmoved)), Duration::from_millis(500));
    eventually(DEADLINE, "the old owner stops relaying", || {
        std::thread::sleep(quiet);
        let before = std::mem::replace(&mut relayed, from_old(far(unmoved)));
        (before == relayed).then_some(())
    });
    let relayed = relayed - unmoved_at;
    let played = sum() - at_waking - relayed;
    println!(
        "  recovered after {} ms; the old owner played out {played} packets, and relayed {relayed} from the phone that still sent to it",
        back.as_millis()
    );
    // Allowed: a packet that was in flight when the process froze, packets younger than 200 ms, and those until the
    // node learns of the failover.
    assert!(played <= 2, "{played} packets were played out late");
    assert!(relayed <= RELAYED_MAX, "{relayed} stale packets were relayed");
    unmoved.audio().set_remote(unmoved.view().peer_audio);
    for end in &talking {
        end.audio().forget();
    }
    for end in &talking {
        hears(end, if end.view().incoming { 440 } else { 620 }, "the calls continue");
    }
    for end in talking.iter().filter(|end| !end.view().incoming) {
        end.hang_up();
    }
    for end in &talks.ends {
        end.ended(DEADLINE).expect("every end is released");
        let view = end.view();
        assert!(view.byes <= 1, "{} BYEs: {view:?}", view.byes);
    }
    let records = eventually(DEADLINE, "each call has a CDR", || {
        let rows = cluster.any_api().cdrs();
        rows.filter(|rows| rows.len() >= before + CALLS)
    });
    assert_eq!(records.len(), before + CALLS);
    let answered = records.iter().filter(|row| row["disposition"] == "answered");
    assert_eq!(answered.count(), before + CALLS);
    gaps
}

#[test]
#[ignore = "make test-long PART=failover"]
fn a_host_that_falls_silent_is_taken_over_and_steps_back_in() {
    let Some(cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let leader = cluster.leader();
    for (node, who) in [(leader % 3 + 1, "a follower"), (leader, "the leader")] {
        println!("{who} freezes with calls in progress");
        let gaps = falls_silent(&cluster, node, Duration::from_secs(3));
        println!(
            "  audio gap of {} ends: p50 {:.0}, p99 {:.0} ms",
            gaps.len(),
            quantile(&gaps, 0.5),
            quantile(&gaps, 0.99)
        );
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
