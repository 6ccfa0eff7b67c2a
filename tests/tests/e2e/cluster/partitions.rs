//! Network partitions and frozen hosts: a node without quorum keeps its calls and accepts no new ones. Its observations
//! are merged when the partition heals, and each call moves only once.
//!
//! The nodes run in network namespaces. Without the necessary privileges, each test reports that it was skipped.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use strowger_tests::agent_calls::quantile;
use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::concurrent_calls::ConcurrentCalls;
use strowger_tests::latency;
use strowger_tests::netns_cluster::site::{FailoverMode, Site, passwords, secret};
use strowger_tests::netns_cluster::{NetnsCluster, nth_phone_ip, phone_ip, service};
use strowger_tests::phone::{Call, Phase, Phone};
use strowger_tests::poll::{DEADLINE, eventually, poll_until};

/// New work must be rejected within this time; `SLACK` allows for a busy machine.
const REFUSAL_MAX: Duration = Duration::from_secs(1);
const SLACK: Duration = Duration::from_millis(500);
/// Allowed error in a CDR's talk time: the answer counts from its commit, and proposing the hang-up may take up to the
/// proposal timeout.
const TALK_TIME_TOLERANCE: Duration = Duration::from_millis(3_500);
/// The port of the devices that answer extensions 3001 and up (on the first phone address) and 3101 and up (on the
/// second).
const DEVICE_PORT: u16 = 6_060;

fn site() -> Site {
    Site::new(FailoverMode::Reinvite, (1..=3).map(service))
        .device("3001-3099", (nth_phone_ip(0), DEVICE_PORT).into())
        .device("3101-3199", (nth_phone_ip(1), DEVICE_PORT).into())
        .with_one_agent()
}

/// Registers a phone.
fn phone(ip: IpAddr, server: SocketAddr, user: &str, hz: u32) -> Phone {
    let phone = Phone::new(ip, user, &secret(user), hz);
    assert_eq!(phone.register(server, 600), Some(200), "{user}");
    phone
}

/// Establishes calls through `node`, with phones on the phone address with index `ip_index`.
fn establish_calls(node: u8, ip_index: u8, calls: usize) -> ConcurrentCalls {
    let user = ["1007", "1008"][usize::from(ip_index)];
    let caller = Phone::new(nth_phone_ip(ip_index), user, &secret(user), 440);
    let device = Phone::at((nth_phone_ip(ip_index), DEVICE_PORT).into(), "all", "", 620);
    ConcurrentCalls::establish(service(node), vec![caller], device, 3_001 + 100 * usize::from(ip_index), calls)
}

fn assert_audible(call: &Call, hz: u32, what: &str) {
    call.audio().clear_samples();
    call.wait(DEADLINE, |_| call.audio().detects_tone(hz))
        .unwrap_or_else(|| panic!("{what}: {:?} {:?}", call.view(), call.audio().counts()));
}

/// Asserts that a new call is rejected with 503 and a Retry-After header.
fn assert_rejects_calls(service: SocketAddr) {
    let guest = Phone::new(phone_ip(), "5550009", "", 700);
    let call = guest.call(service, "4008");
    let view = call.ended(DEADLINE).expect("the call gets a final response");
    let elapsed = view.ended.expect("it ended") - view.started;
    assert_eq!(view.status, Some(503), "{view:?}");
    latency::record("a new call is refused", elapsed, REFUSAL_MAX + SLACK);
    let message = call.peer_message();
    assert!(message.header("Retry-After").is_some(), "{message:?}");
}

/// Waits until the phone sends its audio to a host other than `old`.
fn wait_media_moved(call: &Call, old: SocketAddr) {
    call.wait(DEADLINE, |view| view.peer_audio.is_some_and(|audio| audio.ip() != old.ip()))
        .unwrap_or_else(|| panic!("the media did not move: {:?}", call.view()));
}

/// Waits until all nodes are up on their own addresses and no call remains. Then checks that every answered call has
/// one CDR, and that no phone got two BYEs.
fn settle_and_check_cdrs(cluster: &NetnsCluster, answered: &[&Call], others: &[&Call]) -> Vec<Value> {
    cluster.wait_for_addresses();
    eventually(DEADLINE, "no call is left", || cluster.any_api().list("/v1/calls")?.is_empty().then_some(()));
    let records = cluster.any_api().cdrs().expect("a node answers");
    let mut per_call: BTreeMap<String, usize> = BTreeMap::new();
    for record in &records {
        *per_call.entry(record["call"].to_string()).or_default() += 1;
    }
    assert!(per_call.values().all(|count| *count == 1), "{per_call:?}");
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
        let same = poll_until(DEADLINE, || (api.cdrs()? == records).then_some(()));
        assert!(same.is_some(), "node {number} has different CDRs");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
    records
}

/// For a caller who hung up while nothing could be committed, checks that the CDR has the actual talk time, not the
/// time until the commit.
fn assert_actual_talk_time(records: &[Value], caller: &Call) {
    let has_caller_leg = |row: &&Value| {
        let mut legs = row["legs"].as_array().into_iter().flatten();
        legs.any(|leg| leg["sip_call_id"] == caller.id())
    };
    let record = records.iter().find(has_caller_leg).expect("the caller has a CDR");
    let view = caller.view();
    let talk_time = view.ended.expect("the caller hung up") - view.answered.expect("the call was answered");
    let talk_ms = record["talk_ms"].as_u64().expect("the CDR has talk time");
    println!("  the caller talked for {} ms; the CDR has {talk_ms} ms", talk_time.as_millis());
    let error = Duration::from_millis(talk_ms).abs_diff(talk_time);
    assert!(error <= TALK_TIME_TOLERANCE, "{record:#?}");
}

/// How many times a node has been declared down, according to the leaders' logs.
fn declared_down_count(cluster: &NetnsCluster) -> usize {
    cluster.log_count("declaring a node down")
}

#[test]
fn isolated_node_keeps_its_calls_and_rejects_new_ones() {
    let Some(cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let isolated = cluster.leader();
    let others = [isolated % 3 + 1, (isolated + 1) % 3 + 1];
    let (isolated_service, majority_service) = (service(isolated), service(others[0]));

    println!("four calls on phones that all nodes reach, two on phones that only node {isolated} will reach");
    let shared = establish_calls(isolated, 0, 4);
    let exclusive = establish_calls(isolated, 1, 2);
    println!("on that node, an extension rings and a caller waits for an agent");
    let callee = phone(nth_phone_ip(1), majority_service, "1004", 620);
    let caller = Phone::new(phone_ip(), "1003", &secret("1003"), 440);
    let unanswered = caller.call(isolated_service, "1004");
    let first_ring = callee.incoming(0, DEADLINE).expect("it rings");
    let agent = phone(phone_ip(), majority_service, "1001", 700);
    let guest = Phone::new(phone_ip(), "5550001", "", 500);
    let waiting = guest.call(isolated_service, "4008");
    assert!(waiting.answered(DEADLINE), "{:?}", waiting.view());
    assert_audible(&waiting, MUSIC_HZ, "the queued caller hears music");

    println!("node {isolated}, the leader, is isolated");
    for end in shared.legs.iter().chain(&exclusive.legs) {
        end.audio().reset();
    }
    cluster.isolate(isolated);
    for other in others {
        cluster.blackhole(other, nth_phone_ip(1));
    }
    let isolated_at = Instant::now();
    assert_rejects_calls(isolated_service);
    let body = json!({ "id": "q1", "type": "agent_sign_in", "agent": "a1" });
    let response = cluster.api(isolated).post("/v1/commands", &body);
    let status = response.expect("the node answers").status;
    // 504 if the node was the leader: its entry may still be committed, and the response says so.
    assert!(matches!(status, 503 | 504), "{status}");
    first_ring.answer();

    println!("the other nodes take over each call whose phones they can reach, exactly once");
    shared.legs.iter().for_each(|end| wait_media_moved(end, isolated_service));
    println!("  all media moved {} ms after the partition", isolated_at.elapsed().as_millis());
    let body = json!({ "id": "q2", "type": "agent_sign_in", "agent": "a1" });
    eventually(DEADLINE, "the agent signs in on the majority side", || {
        let response = cluster.api(others[0]).post("/v1/commands", &body);
        response.ok().filter(|response| response.status < 300).map(drop)
    });
    let offer = agent.incoming(0, DEADLINE).expect("the call is offered");
    offer.answer();
    assert_audible(&waiting, 700, "caller and agent talk");
    println!("  longest audio gap: {:.0} ms", quantile(&shared.gaps(), 1.0));

    println!("the remaining calls continue through the isolated node");
    exclusive.legs[0].hang_up();
    std::thread::sleep(Duration::from_secs(5).saturating_sub(isolated_at.elapsed()));
    let (caller_leg, callee_leg) = (&exclusive.legs[1], exclusive.legs[2..].iter());
    let callee_leg = callee_leg
        .clone()
        .find(|end| end.view().ended.is_none() && end.audio().counts().last.is_some_and(|at| at.elapsed() < SLACK))
        .expect("the other call continues");
    for (end, other) in [(caller_leg, callee_leg), (callee_leg, caller_leg)] {
        let (counts, sent) = (end.audio().counts(), other.audio().counts().sent);
        println!("  received {} of {sent}, lost {}", counts.received, counts.lost);
        assert_eq!(counts.lost, 0, "{counts:?}");
        assert!(counts.received + 10 >= sent && sent >= 150, "{counts:?}");
        assert_eq!(counts.by_source_ip.keys().collect::<Vec<_>>(), [&isolated_service.ip()]);
    }
    assert_rejects_calls(isolated_service);

    println!("the partition heals");
    for other in others {
        cluster.remove_blackhole(other, nth_phone_ip(1));
    }
    caller_leg.audio().reset();
    cluster.rejoin(isolated);
    let healed_at = Instant::now();
    for end in exclusive.legs[2..].iter().filter(|end| end.id() != callee_leg.id()) {
        end.ended(DEADLINE).expect("the far end of the ended call is released");
    }
    assert_audible(caller_leg, 620, "the other call continues");
    assert_audible(callee_leg, 440, "in both directions");
    wait_media_moved(caller_leg, isolated_service);
    println!(
        "  settled after {} ms, with a gap of {} ms on the surviving call",
        healed_at.elapsed().as_millis(),
        caller_leg.audio().counts().gap_max.as_millis()
    );
    let lost = first_ring.ended(DEADLINE);
    assert!(lost.is_some(), "the leg answered during the partition is released: {:?}", first_ring.view());
    cluster.wait_for_addresses();
    assert_eq!(agent.calls().len(), 1, "one offer reached the agent");
    let second_ring = callee.incoming(1, DEADLINE).expect("the extension rings again");
    second_ring.answer();
    assert!(unanswered.answered(DEADLINE), "{:?}", unanswered.view());
    assert_audible(&unanswered, 620, "the caller hears the extension");

    shared.hang_up_all();
    caller_leg.hang_up();
    callee_leg.ended(DEADLINE).expect("the far end is released");
    offer.hang_up();
    waiting.ended(DEADLINE).expect("the far end is released");
    second_ring.hang_up();
    unanswered.ended(DEADLINE).expect("the far end is released");
    let answered: Vec<&Call> =
        shared.legs[..4].iter().chain(&exclusive.legs[..2]).chain([&waiting, &unanswered]).collect();
    let callee_legs: Vec<&Call> = shared.legs[4..].iter().chain(&exclusive.legs[2..]).collect();
    let records = settle_and_check_cdrs(&cluster, &answered, &callee_legs);
    assert_actual_talk_time(&records, &exclusive.legs[0]);
    let later = caller.call(isolated_service, "3001");
    later.wait(DEADLINE, |view| view.phase != Phase::Calling);
    later.hang_up();
}

#[test]
#[ignore = "make test-long PART=failover"]
fn uncommitted_hold_has_no_effect() {
    let Some(cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let node = cluster.leader();
    let calls = establish_calls(node, 0, 1);
    let (call, other) = calls.active_legs();
    cluster.isolate_all();
    std::thread::sleep(Duration::from_millis(1_500));
    println!("the caller holds while all nodes are isolated");
    // An isolated node sends no SIP: the response only comes when the phone retransmits its INVITE.
    assert_ne!(call.hold(), Some(200));
    cluster.numbers().for_each(|number| cluster.rejoin(number));
    cluster.wait_for_addresses();
    println!("the partition heals: the call is not on hold, and hold works again");
    assert_audible(call, 620, "the caller after the partition");
    assert_audible(other, 440, "the callee after the partition");
    std::thread::sleep(Duration::from_secs(1));
    assert_audible(call, 620, "the caller a second later");
    assert_audible(other, 440, "the callee a second later");
    assert_eq!(call.hold(), Some(200));
    other.wait(DEADLINE, |_| other.audio().detects_tone(MUSIC_HZ)).expect("the held party hears music");
    assert_eq!(call.resume(), Some(200));
    assert_audible(other, 440, "the callee after the resume");
    call.hang_up();
    other.ended(DEADLINE).expect("the far end is released");
}

#[test]
#[ignore = "make test-long PART=failover"]
fn observations_of_partitioned_nodes_are_merged() {
    let Some(cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let node = cluster.leader() % 3 + 1;
    let server = service(node);
    println!("two calls run through node {node}, and an extension rings there");
    let calls = establish_calls(node, 0, 2);
    let callee = phone(phone_ip(), server, "1004", 620);
    let caller = Phone::new(phone_ip(), "1003", &secret("1003"), 440);
    let unanswered = caller.call(server, "1004");
    let ring = callee.incoming(0, DEADLINE).expect("it rings");

    println!("all nodes are isolated");
    // A leader may still declare nodes down before it detects that it has lost quorum.
    let down_before = declared_down_count(&cluster);
    calls.legs.iter().for_each(|end| end.audio().reset());
    cluster.isolate_all();
    std::thread::sleep(Duration::from_millis(1_500));
    ring.answer();
    calls.legs[0].hang_up();
    cluster.numbers().for_each(|number| assert_rejects_calls(service(number)));
    std::thread::sleep(Duration::from_millis(1_000));
    let (caller_leg, other) = calls.active_legs();
    for (end, far) in [(caller_leg, other), (other, caller_leg)] {
        let (counts, sent) = (end.audio().counts(), far.audio().counts().sent);
        assert_eq!(counts.lost, 0, "{counts:?}");
        assert!(counts.received + 10 >= sent && sent >= 100, "{counts:?}");
    }
    assert_eq!(unanswered.view().answered, None, "nothing is decided without quorum");

    println!("the partition heals: the answer and the hang-up take effect");
    cluster.numbers().for_each(|number| cluster.rejoin(number));
    let second_ring = eventually(DEADLINE, "the callee is connected or rung again", || {
        let answered = unanswered.view().phase == Phase::Up;
        let second_ring = callee.calls().into_iter().nth(1);
        (answered || second_ring.is_some()).then_some(second_ring)
    });
    // The first leader may have declared the node down before regaining contact. The call then failed over, and an
    // answer on the old node does not count.
    match &second_ring {
        Some(second_ring) => {
            assert!(declared_down_count(&cluster) > down_before, "it rang twice");
            second_ring.answer();
            ring.ended(DEADLINE).expect("the first leg is released");
        }
        None => assert_eq!(callee.calls().len(), 1, "it rang once"),
    }
    let ring = second_ring.unwrap_or(ring);
    assert!(unanswered.answered(DEADLINE), "{:?}", unanswered.view());
    assert_audible(&unanswered, 620, "the caller hears the callee");
    assert_audible(&ring, 440, "the callee hears the caller");
    let released = calls.legs[2..].iter().find(|end| end.id() != other.id());
    let released = released.expect("each call has two ends");
    released.ended(DEADLINE).expect("the far end of the ended call is released");
    for end in [caller_leg, other] {
        assert!(end.view().ended.is_none(), "{:?}", end.view());
    }

    println!("asymmetric partitions and flapping links");
    let leader = cluster.leader();
    let others = [leader % 3 + 1, (leader + 1) % 3 + 1];
    for (from, to) in [(leader, others[0]), (others[1], leader), (others[0], others[1])] {
        cluster.blackhole(from, service(to).ip());
        assert_serving(&cluster, 2, &format!("packets from {from} to {to} are dropped"));
        cluster.remove_blackhole(from, service(to).ip());
        cluster.wait_for_addresses();
    }
    for _ in 0..6 {
        cluster.isolate(others[0]);
        std::thread::sleep(Duration::from_millis(250));
        cluster.rejoin(others[0]);
        std::thread::sleep(Duration::from_millis(250));
    }
    assert_serving(&cluster, 3, "a node's link flapped");
    cluster.wait_for_addresses();

    println!("connections between live nodes are reset");
    let (down_before, leader) = (declared_down_count(&cluster), cluster.leader());
    let node_of = |call: &Call| call.view().peer_audio.map(|audio| audio.ip());
    let before: Vec<_> = [caller_leg, other].map(node_of).to_vec();
    for number in cluster.numbers().chain(cluster.numbers()) {
        let reset = cluster.reset_connections(number);
        assert!(reset > 0, "there was nothing to reset");
    }
    assert_serving(&cluster, 3, "connections were reset");
    assert_eq!(declared_down_count(&cluster), down_before, "a reset is not a node failure");
    assert_eq!(cluster.leader(), leader, "a reset causes no election");
    assert_eq!([caller_leg, other].map(node_of).to_vec(), before, "a reset moves no call");

    caller_leg.hang_up();
    other.ended(DEADLINE).expect("the far end is released");
    ring.hang_up();
    unanswered.ended(DEADLINE).expect("the far end is released");
    let records = settle_and_check_cdrs(
        &cluster,
        &[&calls.legs[0], &calls.legs[1], &unanswered],
        &calls.legs.iter().chain([&ring]).collect::<Vec<_>>(),
    );
    assert_actual_talk_time(&records, &calls.legs[0]);
}

/// Checks that at least `min` nodes soon accept new calls, and that the others reject them in time.
fn assert_serving(cluster: &NetnsCluster, min: usize, what: &str) {
    let started = Instant::now();
    let serves = |number: &u8| {
        let guest = Phone::new(phone_ip(), "5550008", "", 700);
        let call = guest.call(service(*number), "4008");
        let answered = call.answered(Duration::from_secs(2));
        call.hang_up();
        let view = call.ended(DEADLINE).unwrap_or_else(|| panic!("no final response from {number}: {:?}", call.view()));
        assert!(answered || view.status == Some(503) || view.status == Some(487), "{view:?}");
        answered
    };
    let serving = eventually(DEADLINE, &format!("{what}: {min} nodes serve"), || {
        let serving: Vec<u8> = cluster.numbers().filter(serves).collect();
        (serving.len() >= min).then_some(serving)
    });
    println!("  {what}: {serving:?} serve after {} ms", started.elapsed().as_millis());
}

/// The dialled number of a call, from either end.
fn dialled_number(end: &Call) -> String {
    let start = end.peer_message().start_line;
    let called = start.split("sip:").nth(1).and_then(|rest| rest.split('@').next());
    match end.view().incoming {
        true => called.unwrap_or_default().to_owned(),
        false => end.view().peer,
    }
}

/// Of the 20 ms packets that queued up while it was frozen, a process may relay the last 200 ms, and two at the boundaries.
const BACKLOG_RELAYED_MAX: u128 = 10 + 2;

/// Freezes a host that carries calls for `duration`, then thaws it. Returns each end's audio gap in ms.
fn freeze_host(cluster: &NetnsCluster, node: u8, duration: Duration) -> Vec<f64> {
    const CALLS: usize = 12;
    let server = service(node);
    let before = cluster.any_api().cdrs().expect("a node answers").len();
    let calls = establish_calls(node, 0, CALLS);
    let (hung_up, stale_sender) = (&calls.legs[0], &calls.legs[1]);
    let old = stale_sender.view().peer_audio;
    cluster.freeze(node);
    let frozen_at = Instant::now();
    calls.legs.iter().for_each(|end| wait_media_moved(end, server));
    println!("  node {node}: all media moved {} ms after the freeze", frozen_at.elapsed().as_millis());
    // This phone keeps sending to the old owner. If its audio arrives, two nodes have relayed for the call.
    stale_sender.audio().set_remote(old);
    hung_up.hang_up();
    let far_end = |call: &Call| {
        let mut ends = calls.legs[CALLS..].iter();
        let number = dialled_number(call);
        ends.find(|end| dialled_number(end) == number).expect("each call has two ends")
    };
    far_end(hung_up).ended(DEADLINE).expect("the new owner ends the call");
    let active: Vec<&Call> = calls.legs.iter().filter(|end| end.view().ended.is_none()).collect();
    assert_eq!(active.len(), 2 * CALLS - 2, "no other call ended");
    std::thread::sleep(duration.saturating_sub(frozen_at.elapsed()));
    let gap_of = |end: &&Call| end.audio().counts().gap_max.as_secs_f64() * 1_000.0;
    let gaps: Vec<f64> = active.iter().filter(|end| end.id() != far_end(stale_sender).id()).map(gap_of).collect();
    let from_old = |end: &Call| {
        let counts = end.audio().counts();
        counts.by_source_ip.get(&server.ip()).copied().unwrap_or(0)
    };
    let sum = || active.iter().map(|end| from_old(end)).sum::<u64>();
    let (total_at_thaw, unmoved_at_thaw) = (sum(), from_old(far_end(stale_sender)));
    let thawed_at = Instant::now();
    cluster.thaw(node);
    cluster.wait_for_addresses();
    let recovery_time = thawed_at.elapsed();
    let (mut relayed, quiet) = (from_old(far_end(stale_sender)), Duration::from_millis(500));
    let stopped_after = eventually(DEADLINE, "the old owner stops relaying", || {
        let quiet_from = thawed_at.elapsed();
        std::thread::sleep(quiet);
        let before = std::mem::replace(&mut relayed, from_old(far_end(stale_sender)));
        (before == relayed).then_some(quiet_from)
    });
    let relayed = relayed - unmoved_at_thaw;
    let played = sum() - total_at_thaw - relayed;
    println!(
        "  recovered after {} ms; the old owner played out {played} packets, and relayed {relayed} from the phone that still sent to it",
        recovery_time.as_millis()
    );
    // Allowed: a packet that was in flight when the process froze, packets younger than 200 ms, and those until the
    // node learns of the failover.
    assert!(played <= 2, "{played} packets were played out late");
    let allowed = BACKLOG_RELAYED_MAX + stopped_after.as_millis() / 20;
    assert!(u128::from(relayed) <= allowed, "{relayed} packets were relayed in {stopped_after:?}");
    stale_sender.audio().set_remote(stale_sender.view().peer_audio);
    for end in &active {
        end.audio().clear_samples();
    }
    for end in &active {
        assert_audible(end, if end.view().incoming { 440 } else { 620 }, "the calls continue");
    }
    for end in active.iter().filter(|end| !end.view().incoming) {
        end.hang_up();
    }
    for end in &calls.legs {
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
fn frozen_host_fails_over_and_rejoins() {
    let Some(cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let leader = cluster.leader();
    for (node, role) in [(leader % 3 + 1, "a follower"), (leader, "the leader")] {
        println!("{role} freezes with calls in progress");
        let gaps = freeze_host(&cluster, node, Duration::from_secs(3));
        println!(
            "  audio gap of {} ends: p50 {:.0}, p99 {:.0} ms",
            gaps.len(),
            quantile(&gaps, 0.5),
            quantile(&gaps, 0.99)
        );
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
