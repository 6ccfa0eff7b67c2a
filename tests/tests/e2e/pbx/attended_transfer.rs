//! Attended transfer, call pickup and call parking, within a node and across nodes.

use std::net::SocketAddr;

use serde_json::Value;
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::{assert_tone, auto_answer};

fn phone(cluster: &Cluster, user: &str, tone_hz: u32) -> Phone {
    let address = "127.0.0.75".parse().expect("an address");
    let phone = Phone::new(address, user, &cluster.password(user), tone_hz);
    assert_eq!(phone.register(cluster.service(0), 600), Some(200), "{user}");
    phone
}

/// Two service addresses held by different nodes.
fn two_nodes(cluster: &Cluster) -> [SocketAddr; 2] {
    let first = cluster.service(0);
    let holder = cluster.holder(first);
    let mut others = (1..6).map(|index| cluster.service(index));
    let other = others.find(|address| cluster.holder(*address) != holder);
    [first, other.expect("other nodes hold addresses too")]
}

/// Establishes a call and returns the caller's and the callee's legs.
fn connect(from: &Phone, to: &Phone, server: SocketAddr) -> [Call; 2] {
    auto_answer(to);
    let before = to.calls().len();
    let call = from.call(server, to.user());
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let incoming = to.incoming(before, DEADLINE).expect("the callee rings");
    assert_tone(&call, to.tone_hz(), "the caller");
    [call, incoming]
}

fn assert_two_way_audio([call, peer]: [&Call; 2], hz: [u32; 2]) {
    for (call, hz) in [(call, hz[1]), (peer, hz[0])] {
        call.audio().clear_samples();
        assert_tone(call, hz, "two-way audio");
    }
}

/// Waits for the CDR of the call between `from` and `to`.
fn wait_for_cdr(cluster: &Cluster, from: &str, to: &str) -> Value {
    eventually(DEADLINE, "the CDR is written", || {
        let records = cluster.any_api().cdrs()?.into_iter();
        let mut matching = records.filter(|row| row["from"] == from && row["to"] == to);
        matching.next()
    })
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn attended_transfer_connects_caller_to_target() {
    let cluster = Cluster::start("office.toml");
    let [server, other_server] = two_nodes(&cluster);
    // The consultation runs on the same node first, then on another.
    for (consult_server, users) in [(server, ["1001", "1002", "1003"]), (other_server, ["1004", "1005", "1006"])] {
        let [caller, callee, target] =
            [(users[0], 440), (users[1], 620), (users[2], 880)].map(|(user, hz)| phone(&cluster, user, hz));
        let [call, transferor_leg] = connect(&caller, &callee, server);
        assert_eq!(transferor_leg.hold(), Some(200));
        assert_tone(&call, MUSIC_HZ, "the caller on hold");
        let [consult, target_leg] = connect(&callee, &target, consult_server);
        assert_eq!(transferor_leg.refer_replacing(&consult), Some(202));
        assert_two_way_audio([&call, &target_leg], [440, 880]);
        consult.ended(DEADLINE).expect("the consultation leg is released");
        transferor_leg.ended(DEADLINE).expect("the transferor's original leg is released");
        // The transferred call still supports hold, resume and hang-up.
        assert_eq!(target_leg.hold(), Some(200));
        assert_tone(&call, MUSIC_HZ, "the caller, held by the target");
        assert_eq!(target_leg.resume(), Some(200));
        assert_two_way_audio([&call, &target_leg], [440, 880]);
        target_leg.hang_up();
        call.ended(DEADLINE).expect("the caller is disconnected");
        let cdr = wait_for_cdr(&cluster, users[0], users[1]);
        let consult_cdr = wait_for_cdr(&cluster, users[1], users[2]);
        assert_eq!(consult_cdr["joined"], cdr["call"]);
        assert_eq!(cdr["transfers"][0]["consult"], consult_cdr["call"]);
        assert_eq!(cdr["transfers"][0]["to"], users[2]);
        assert_eq!(cdr["transfers"][0]["status"], 200);
    }
    // A REFER that replaces an ended consultation leaves the original call intact.
    let [transferor, callee, target] =
        [("1007", 440), ("1008", 620), ("1009", 880)].map(|(user, hz)| phone(&cluster, user, hz));
    let [call, incoming] = connect(&transferor, &callee, server);
    let ended_consult = connect(&transferor, &target, other_server);
    ended_consult[1].hang_up();
    ended_consult[0].ended(DEADLINE).expect("the consultation ends");
    assert_eq!(call.refer_replacing(&ended_consult[0]), Some(202));
    assert_two_way_audio([&call, &incoming], [440, 620]);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn semi_attended_transfer_keeps_target_ringing() {
    let cluster = Cluster::single("office.toml");
    let server = cluster.service(0);
    let [caller, callee, target] =
        [("1001", 440), ("1002", 620), ("1003", 880)].map(|(user, hz)| phone(&cluster, user, hz));
    let [call, transferor_leg] = connect(&caller, &callee, server);
    assert_eq!(transferor_leg.hold(), Some(200));
    let consult = callee.call(server, "1003");
    let target_leg = target.incoming(0, DEADLINE).expect("the target rings");
    let ringback = consult.wait(DEADLINE, |view| view.phase == Phase::Ringing);
    ringback.expect("the transferor gets ringback");
    assert_eq!(transferor_leg.refer_replacing(&consult), Some(202));
    consult.ended(DEADLINE).expect("the consultation ends");
    call.audio().clear_samples();
    assert_tone(&call, MUSIC_HZ, "the transferred caller");
    assert_eq!(target_leg.view().phase, Phase::Ringing);
    target_leg.answer();
    assert_two_way_audio([&call, &target_leg], [440, 880]);
    transferor_leg.ended(DEADLINE).expect("the transferor is released");
    assert_eq!(target.calls().len(), 1);

    println!("the call list shows the target, and `call transfer --wait` reports the result");
    let (_, list, _) = cluster.command(&["call", "list"]);
    assert!(list.contains(" 1003 ") && !list.contains(" 1002 "), "{list}");
    let calls = cluster.any_api().list("/v1/calls").unwrap_or_default();
    let row = calls.first().expect("the call is still up");
    assert!(row["to"] == "1002" && row["now_to"]["number"] == "1003", "{row}");
    let id = row["id"].as_str().expect("a call has an id");
    callee.set_policy(Policy::Ring);
    for (should_answer, code, expected) in [(false, 1, "busy"), (true, 0, "done")] {
        let before = callee.calls().len();
        let (exit, out, err) = std::thread::scope(|scope| {
            scope.spawn(|| {
                let transferred = callee.incoming(before, DEADLINE).expect("the target rings");
                if should_answer {
                    transferred.answer();
                } else {
                    transferred.hang_up();
                }
            });
            cluster.command(&["call", "transfer", id, "1002", "--wait"])
        });
        assert!(exit == code && format!("{out}{err}").contains(expected), "{exit} {out} {err}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn pickup_takes_over_ringing_and_established_calls() {
    let cluster = Cluster::start("office.toml");
    let [server, other_server] = two_nodes(&cluster);
    let caller = phone(&cluster, "1011", 440);
    let callee = phone(&cluster, "1002", 620);
    let colleague = phone(&cluster, "1003", 880);
    for (round, (code, pickup_server)) in
        [("*8", server), ("*81002", other_server), ("", other_server)].into_iter().enumerate()
    {
        let call = caller.call(server, "1002");
        let ringing = callee.incoming(round, DEADLINE).expect("the callee rings");
        // Pickup is refused until the call has rung for a second.
        let pickup = eventually(DEADLINE, "the call is picked up", || {
            // A BLF key identifies the dialog with `Replaces` instead of dialling a feature code.
            let pickup = match (code, ringing.dialog()) {
                ("", Some(dialog)) => colleague.call_replacing(pickup_server, "1002", &dialog),
                _ => colleague.call(pickup_server, code),
            };
            pickup.answered(DEADLINE).then_some(pickup)
        });
        assert!(call.answered(DEADLINE), "{code}: {:?}", call.view());
        assert_two_way_audio([&call, &pickup], [440, 880]);
        ringing.ended(DEADLINE).expect("the phone stops ringing");
        call.hang_up();
        pickup.ended(DEADLINE).expect("the pickup leg ends");
    }
    // 1012 is in no pickup group, and no call is ringing any more.
    for (from, code) in [("1012", "*81002"), ("1004", "*8")] {
        let picker = phone(&cluster, from, 440);
        let view = picker.call(server, code).ended(DEADLINE);
        let view = view.expect("the pickup is refused");
        assert_eq!(view.status, Some(480), "{from} {code}");
    }
    // An established call moves to another phone of the same extension.
    let [call, old_leg] = connect(&caller, &colleague, server);
    let second_phone = phone(&cluster, "1003", 980);
    let moved = second_phone.call_replacing(other_server, "1003", &old_leg.dialog().expect("an established dialog"));
    assert!(moved.answered(DEADLINE), "{:?}", moved.view());
    assert_two_way_audio([&call, &moved], [440, 980]);
    old_leg.ended(DEADLINE).expect("the old phone is released");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn parked_call_is_retrieved_by_dialling_its_slot() {
    let cluster = Cluster::start("office.toml");
    let [server, other_server] = two_nodes(&cluster);
    let caller = phone(&cluster, "1011", 440);
    let callee = phone(&cluster, "1002", 620);
    let colleague = phone(&cluster, "1003", 880);
    let [call, parker_leg] = connect(&caller, &callee, server);
    assert_eq!(parker_leg.refer("701"), Some(202));
    assert_tone(&call, MUSIC_HZ, "the parked caller");
    parker_leg.ended(DEADLINE).expect("the parking phone is released");
    let retrieval = colleague.call(other_server, "701");
    assert!(retrieval.answered(DEADLINE), "{:?}", retrieval.view());
    assert_two_way_audio([&call, &retrieval], [440, 880]);

    println!("the API parks the call again, and it times out");
    let id = eventually(DEADLINE, "the call is listed", || {
        let calls = cluster.any_api().list("/v1/calls")?;
        let row = calls.into_iter().find(|row| row["from"] == "1011")?;
        row["id"].as_str().map(str::to_owned)
    });
    callee.set_policy(Policy::Ring);
    colleague.set_policy(Policy::Ring);
    let (code, out, err) = cluster.command(&["call", "park", &id]);
    assert_eq!((code, out.trim()), (0, "parked at 701"), "{err}");
    retrieval.ended(DEADLINE).expect("the parking phone is released immediately");
    assert_tone(&call, MUSIC_HZ, "parked by command");
    let recall = colleague.incoming(1, DEADLINE);
    let recall = recall.expect("the parked call recalls the parking phone");
    assert_eq!(recall.view().phase, Phase::Ringing);
    recall.answer();
    assert_two_way_audio([&call, &recall], [440, 880]);

    println!("the API transfers the call");
    let unknown_target = cluster.command(&["call", "transfer", &id, "1999"]);
    assert_eq!(unknown_target.0, 1, "{unknown_target:?}");
    assert!(unknown_target.2.contains("no matching extension"), "{unknown_target:?}");
    let before = callee.calls().len();
    let (code, out, err) = cluster.command(&["call", "transfer", &id, "1002"]);
    assert_eq!((code, out.trim()), (0, "transfer started: no answer yet"), "{err}");
    let transferred = callee.incoming(before, DEADLINE).expect("the target rings");
    transferred.answer();
    assert_two_way_audio([&call, &transferred], [440, 620]);
    recall.ended(DEADLINE).expect("the transferor is released");

    println!("the API parks the call, then originates a call that retrieves it");
    assert_eq!(cluster.command(&["call", "park", &id]).0, 0);
    transferred.ended(DEADLINE).expect("the parking phone is released");
    let before = colleague.calls().len();
    let (code, _, err) = cluster.command(&["call", "dial", "1003", "701"]);
    assert_eq!(code, 0, "{err}");
    let originated = colleague.incoming(before, DEADLINE).expect("the phone rings");
    originated.answer();
    assert_two_way_audio([&call, &originated], [440, 880]);
    assert_eq!(originated.hold(), Some(200), "its answer was acknowledged");
    call.hang_up();
    let cdr = wait_for_cdr(&cluster, "1011", "1002");
    let to = |index: usize| cdr["transfers"][index]["to"].clone();
    assert_eq!([to(0), to(1)], ["701", "701"], "{cdr:#}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
