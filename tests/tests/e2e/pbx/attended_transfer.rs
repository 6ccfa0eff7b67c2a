//! Attended transfer, call pickup and call parking, within a node and across nodes.

use std::net::SocketAddr;

use serde_json::Value;
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::{answers, hears};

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
    let other = others.find(|at| cluster.holder(*at) != holder);
    [first, other.expect("other nodes hold addresses too")]
}

/// Establishes a call and returns the caller's and the callee's legs.
fn talk(from: &Phone, to: &Phone, server: SocketAddr) -> [Call; 2] {
    answers(to);
    let before = to.calls().len();
    let call = from.call(server, to.user());
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let other = to.incoming(before, DEADLINE).expect("the callee rings");
    hears(&call, to.tone_hz(), "the caller");
    [call, other]
}

fn hear_each_other([one, two]: [&Call; 2], hz: [u32; 2]) {
    for (call, hz) in [(one, hz[1]), (two, hz[0])] {
        call.audio().forget();
        hears(call, hz, "two-way audio");
    }
}

/// Waits for the CDR of the call between `from` and `to`.
fn record(cluster: &Cluster, from: &str, to: &str) -> Value {
    eventually(DEADLINE, "the CDR is written", || {
        let records = cluster.any_api().cdrs()?.into_iter();
        let mut own = records.filter(|row| row["from"] == from && row["to"] == to);
        own.next()
    })
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn colleague_who_was_asked_gets_the_caller() {
    let cluster = Cluster::start("office.toml");
    let [here, there] = two_nodes(&cluster);
    // The consultation runs on the same node first, then on another.
    for (at, users) in [(here, ["1001", "1002", "1003"]), (there, ["1004", "1005", "1006"])] {
        let [caller, called, colleague] =
            [(users[0], 440), (users[1], 620), (users[2], 880)].map(|(user, hz)| phone(&cluster, user, hz));
        let [call, own] = talk(&caller, &called, here);
        assert_eq!(own.hold(), Some(200));
        hears(&call, MUSIC_HZ, "the caller on hold");
        let [consult, asked] = talk(&called, &colleague, at);
        assert_eq!(own.refer_to(&consult), Some(202));
        hear_each_other([&call, &asked], [440, 880]);
        consult.ended(DEADLINE).expect("the consultation leg is released");
        own.ended(DEADLINE).expect("the transferor's original leg is released");
        // The transferred call still supports hold, resume and hang-up.
        assert_eq!(asked.hold(), Some(200));
        hears(&call, MUSIC_HZ, "the caller, held by the target");
        assert_eq!(asked.resume(), Some(200));
        hear_each_other([&call, &asked], [440, 880]);
        asked.hang_up();
        call.ended(DEADLINE).expect("the caller is disconnected");
        let one = record(&cluster, users[0], users[1]);
        let two = record(&cluster, users[1], users[2]);
        assert_eq!(two["joined"], one["call"]);
        assert_eq!(one["transfers"][0]["consult"], two["call"]);
        assert_eq!(one["transfers"][0]["to"], users[2]);
        assert_eq!(one["transfers"][0]["status"], 200);
    }
    // A REFER that replaces an ended consultation leaves the original call intact.
    let [asks, called, colleague] =
        [("1007", 440), ("1008", 620), ("1009", 880)].map(|(user, hz)| phone(&cluster, user, hz));
    let [call, other] = talk(&asks, &called, here);
    let over = talk(&asks, &colleague, there);
    over[1].hang_up();
    over[0].ended(DEADLINE).expect("the consultation ends");
    assert_eq!(call.refer_to(&over[0]), Some(202));
    hear_each_other([&call, &other], [440, 620]);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn colleague_rings_on_when_the_caller_is_passed_on_early() {
    let cluster = Cluster::single("office.toml");
    let here = cluster.service(0);
    let [caller, called, colleague] =
        [("1001", 440), ("1002", 620), ("1003", 880)].map(|(user, hz)| phone(&cluster, user, hz));
    let [call, own] = talk(&caller, &called, here);
    assert_eq!(own.hold(), Some(200));
    let consult = called.call(here, "1003");
    let rings = colleague.incoming(0, DEADLINE).expect("the target rings");
    let is_ringing = consult.wait(DEADLINE, |view| view.phase == Phase::Ringing);
    is_ringing.expect("the transferor gets ringback");
    assert_eq!(own.refer_to(&consult), Some(202));
    consult.ended(DEADLINE).expect("the consultation ends");
    call.audio().forget();
    hears(&call, MUSIC_HZ, "the transferred caller");
    assert_eq!(rings.view().phase, Phase::Ringing);
    rings.answer();
    hear_each_other([&call, &rings], [440, 880]);
    own.ended(DEADLINE).expect("the transferor is released");
    assert_eq!(colleague.calls().len(), 1);

    println!("the call list shows the target, and `call transfer --wait` reports the result");
    let (_, list, _) = cluster.command(&["call", "list"]);
    assert!(list.contains(" 1003 ") && !list.contains(" 1002 "), "{list}");
    let calls = cluster.any_api().list("/v1/calls").unwrap_or_default();
    let row = calls.first().expect("the call is still up");
    assert!(row["to"] == "1002" && row["now_to"]["number"] == "1003", "{row}");
    let id = row["id"].as_str().expect("a call has an id");
    called.set_policy(Policy::Ring);
    for (answers, code, told) in [(false, 1, "busy"), (true, 0, "done")] {
        let before = called.calls().len();
        let (exit, out, err) = std::thread::scope(|scope| {
            scope.spawn(|| {
                let passed = called.incoming(before, DEADLINE).expect("the target rings");
                if answers {
                    passed.answer();
                } else {
                    passed.hang_up();
                }
            });
            cluster.command(&["call", "transfer", id, "1002", "--wait"])
        });
        assert!(exit == code && format!("{out}{err}").contains(told), "{exit} {out} {err}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn ringing_call_is_answered_at_another_phone() {
    let cluster = Cluster::start("office.toml");
    let [here, there] = two_nodes(&cluster);
    let caller = phone(&cluster, "1011", 440);
    let called = phone(&cluster, "1002", 620);
    let colleague = phone(&cluster, "1003", 880);
    for (round, (code, at)) in [("*8", here), ("*81002", there), ("", there)].into_iter().enumerate() {
        let call = caller.call(here, "1002");
        let rings = called.incoming(round, DEADLINE).expect("the callee rings");
        // Pickup is refused until the call has rung for a second.
        let taker = eventually(DEADLINE, "the call is picked up", || {
            // A BLF key identifies the dialog with `Replaces` instead of dialling a feature code.
            let taker = match (code, rings.dialog()) {
                ("", Some(dialog)) => colleague.call_for(at, "1002", &dialog),
                _ => colleague.call(at, code),
            };
            taker.answered(DEADLINE).then_some(taker)
        });
        assert!(call.answered(DEADLINE), "{code}: {:?}", call.view());
        hear_each_other([&call, &taker], [440, 880]);
        rings.ended(DEADLINE).expect("the phone stops ringing");
        call.hang_up();
        taker.ended(DEADLINE).expect("the pickup leg ends");
    }
    // 1012 is in no pickup group, and no call is ringing any more.
    for (from, code) in [("1012", "*81002"), ("1004", "*8")] {
        let refused = phone(&cluster, from, 440);
        let view = refused.call(here, code).ended(DEADLINE);
        let view = view.expect("the pickup is refused");
        assert_eq!(view.status, Some(480), "{from} {code}");
    }
    // An established call moves to another phone of the same extension.
    let [call, own] = talk(&caller, &colleague, here);
    let other = phone(&cluster, "1003", 980);
    let moved = other.call_for(there, "1003", &own.dialog().expect("an established dialog"));
    assert!(moved.answered(DEADLINE), "{:?}", moved.view());
    hear_each_other([&call, &moved], [440, 980]);
    own.ended(DEADLINE).expect("the old phone is released");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn parked_caller_is_taken_up_by_dialling_the_place() {
    let cluster = Cluster::start("office.toml");
    let [here, there] = two_nodes(&cluster);
    let caller = phone(&cluster, "1011", 440);
    let called = phone(&cluster, "1002", 620);
    let colleague = phone(&cluster, "1003", 880);
    let [call, own] = talk(&caller, &called, here);
    assert_eq!(own.refer("701"), Some(202));
    hears(&call, MUSIC_HZ, "the parked caller");
    own.ended(DEADLINE).expect("the parking phone is released");
    let taker = colleague.call(there, "701");
    assert!(taker.answered(DEADLINE), "{:?}", taker.view());
    hear_each_other([&call, &taker], [440, 880]);

    println!("the API parks the call again, and it times out");
    let id = eventually(DEADLINE, "the call is listed", || {
        let calls = cluster.any_api().list("/v1/calls")?;
        let own = calls.into_iter().find(|row| row["from"] == "1011")?;
        own["id"].as_str().map(str::to_owned)
    });
    called.set_policy(Policy::Ring);
    colleague.set_policy(Policy::Ring);
    let (code, out, err) = cluster.command(&["call", "park", &id]);
    assert_eq!((code, out.trim()), (0, "parked at 701"), "{err}");
    taker.ended(DEADLINE).expect("the parking phone is released immediately");
    hears(&call, MUSIC_HZ, "parked by command");
    let back = colleague.incoming(1, DEADLINE);
    let back = back.expect("the parked call recalls the parking phone");
    assert_eq!(back.view().phase, Phase::Ringing);
    back.answer();
    hear_each_other([&call, &back], [440, 880]);

    println!("the API transfers the call");
    let nobody = cluster.command(&["call", "transfer", &id, "1999"]);
    assert_eq!(nobody.0, 1, "{nobody:?}");
    assert!(nobody.2.contains("no matching extension"), "{nobody:?}");
    let before = called.calls().len();
    let (code, out, err) = cluster.command(&["call", "transfer", &id, "1002"]);
    assert_eq!((code, out.trim()), (0, "transfer started: no answer yet"), "{err}");
    let passed = called.incoming(before, DEADLINE).expect("the target rings");
    passed.answer();
    hear_each_other([&call, &passed], [440, 620]);
    back.ended(DEADLINE).expect("the transferor is released");

    println!("the API parks the call, then originates a call that retrieves it");
    assert_eq!(cluster.command(&["call", "park", &id]).0, 0);
    passed.ended(DEADLINE).expect("the parking phone is released");
    let before = colleague.calls().len();
    let (code, _, err) = cluster.command(&["call", "dial", "1003", "701"]);
    assert_eq!(code, 0, "{err}");
    let rung = colleague.incoming(before, DEADLINE).expect("the phone rings");
    rung.answer();
    hear_each_other([&call, &rung], [440, 880]);
    assert_eq!(rung.hold(), Some(200), "its answer was acknowledged");
    call.hang_up();
    let record = record(&cluster, "1011", "1002");
    let to = |at: usize| record["transfers"][at]["to"].clone();
    assert_eq!([to(0), to(1)], ["701", "701"], "{record:#}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
