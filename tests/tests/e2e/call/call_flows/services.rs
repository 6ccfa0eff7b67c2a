//! RFC 5359 services other than transfers.

use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::phone::lamp::Light;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use super::Flow;
use super::house::{CALLER_HZ, FIRST_HZ, House, LAST_HZ, ends, hear_each_other, story, talk};
use crate::failover::reinvite::hears;

pub(super) fn flows() -> Vec<Flow> {
    vec![
        Flow::new("forwarding by the PBX", forwarded_by_the_exchange),
        Flow::new("find-me", found_in_turn),
        Flow::new("forwarding by the phone", forwarded_by_the_phone),
        Flow::new("unconditional forwarding, then do not disturb", all_forwarded),
        Flow::new("call pickup", picked_up),
        Flow::new("automatic redial", called_again),
        Flow::new("click to dial", begun_by_program),
        Flow::new("consultation hold", consultation_hold),
        Flow::new("both sides hold", both_hold),
        Flow::new("call waiting", call_waiting),
        Flow::new("outgoing call screening", outgoing_screening),
    ]
}

/// §2.2: the callee holds the caller, consults a colleague, and resumes the call.
fn consultation_hold(house: &House) {
    let [caller, called, third] = house.three(["1420", "1421", "1422"]);
    let [call, own] = talk(&caller, &called, house.at(0));
    assert_eq!(own.hold(), Some(200));
    hears(&call, MUSIC_HZ, "the caller on hold");
    let [consult, asked] = talk(&called, &third, house.at(1));
    ends(&consult, &asked);
    call.audio().forget();
    hears(&call, MUSIC_HZ, "the caller, still on hold");
    assert_eq!(own.resume(), Some(200));
    hear_each_other([(&call, CALLER_HZ), (&own, FIRST_HZ)]);
    ends(&call, &own);
    let parts = ["ring 1421 1420", "talk 1420 1421", "hold 1421 1420", "talk 1420 1421"];
    assert_eq!(story(&house.record("1420", "1421")), parts);
}

/// §2.1 and §2.3: the side that resumes first hears music until the other one resumes.
fn both_hold(house: &House) {
    let caller = house.phone("1424", CALLER_HZ);
    let called = house.phone("1425", FIRST_HZ);
    let [call, other] = talk(&caller, &called, house.at(2));
    assert_eq!(call.hold(), Some(200));
    hears(&other, MUSIC_HZ, "the called party on hold");
    assert_eq!(other.hold(), Some(200));
    assert_eq!(call.resume(), Some(200));
    hears(&call, MUSIC_HZ, "the caller on hold");
    assert_eq!(other.resume(), Some(200));
    hear_each_other([(&call, CALLER_HZ), (&other, FIRST_HZ)]);
    ends(&other, &call);
}

/// Call waiting: a second call rings during the first, and the callee takes each in turn.
fn call_waiting(house: &House) {
    let [caller, called, other] = house.three(["1426", "1427", "1428"]);
    let [call, own] = talk(&caller, &called, house.at(2));
    let second = other.call(house.at(3), "1427");
    let rings = called.incoming(1, DEADLINE).expect("the second call rings");
    assert_eq!(own.hold(), Some(200));
    rings.answer();
    assert!(second.answered(DEADLINE), "{:?}", second.view());
    hear_each_other([(&second, LAST_HZ), (&rings, FIRST_HZ)]);
    hears(&call, MUSIC_HZ, "the first caller on hold");
    ends(&second, &rings);
    assert_eq!(own.resume(), Some(200));
    hear_each_other([(&call, CALLER_HZ), (&own, FIRST_HZ)]);
    ends(&call, &own);
}

/// Asserts that a call to `dialled` is forwarded to `to`, with `reason` in its Diversion header.
fn goes_on_to(caller: &Phone, (to, reason): (&Phone, &str), house: &House, dialled: &str) {
    let call = caller.call(house.at(3), dialled);
    let taken = to.incoming(0, DEADLINE);
    let taken = taken.unwrap_or_else(|| panic!("{reason}: {:?}", call.view()));
    taken.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    hear_each_other([(&call, CALLER_HZ), (&taken, LAST_HZ)]);
    let invite = taken.peer_message();
    let told = invite.header("Diversion").unwrap_or_default();
    let by = format!("sip:{dialled}@");
    assert!(told.contains(&by) && told.contains(reason), "{told:?}");
    ends(&call, &taken);
}

/// §2.8 and §2.9: forwarding on busy, on no answer and when unregistered, each to a different colleague.
fn forwarded_by_the_exchange(house: &House) {
    let caller = house.phone("1430", CALLER_HZ);
    let called = house.phone("1431", FIRST_HZ);
    let [busy, late, gone] = ["1432", "1433", "1434"].map(|to| house.phone(to, LAST_HZ));
    let forward = ["extension", "forward", "1431", "--after-s", "2"];
    let to = ["--busy", "1432", "--no-answer", "1433"];
    house.command(&[&forward[..], &to, &["--unreachable", "1434"]].concat());

    called.set_policy(Policy::Refuse(486));
    goes_on_to(&caller, (&busy, "user-busy"), house, "1431");
    called.set_policy(Policy::Ring);
    goes_on_to(&caller, (&late, "no-answer"), house, "1431");
    let rang = called.incoming(1, DEADLINE).expect("the callee rang first");
    rang.ended(DEADLINE).expect("ringing stops after two seconds");
    // Unregister at the server where it registered: elsewhere this would only be a check of that server.
    assert_eq!(called.register(house.at(1431), 0), Some(200));
    goes_on_to(&caller, (&gone, "unavailable"), house, "1431");
}

/// §2.7, configured on the phone, which responds with a 302 that the caller never sees.
fn forwarded_by_the_phone(house: &House) {
    let [caller, called, third] = house.three(["1436", "1437", "1438"]);
    called.set_policy(Policy::Moved("1438"));
    goes_on_to(&caller, (&third, "deflection"), house, "1437");
}

/// §2.7, configured on the PBX, and §2.13 as do not disturb.
fn all_forwarded(house: &House) {
    let [caller, called, third] = house.three(["1467", "1468", "1469"]);
    house.command(&["extension", "forward", "1468", "--always", "1469"]);
    goes_on_to(&caller, (&third, "unconditional"), house, "1468");
    house.command(&["extension", "forward", "1468", "--none"]);
    house.command(&["extension", "dnd", "1468", "on"]);
    let refused = caller.call(house.at(0), "1468").ended(DEADLINE);
    assert_eq!(refused.and_then(|view| view.status), Some(486));
    assert!(called.calls().is_empty(), "the callee must not ring");
}

/// §2.12: two phones ring sequentially until one answers.
fn found_in_turn(house: &House) {
    let [caller, first, second] = house.three(["1472", "1470", "1471"]);
    let call = caller.call(house.at(1), "601");
    let rang = first.incoming(0, DEADLINE).expect("the first phone rings");
    rang.ended(DEADLINE).expect("ringing stops after two seconds");
    let taken = second.incoming(0, DEADLINE).expect("the second phone rings");
    taken.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    hear_each_other([(&call, CALLER_HZ), (&taken, LAST_HZ)]);
    ends(&call, &taken);
}

/// §2.16: a call rings at one phone and is answered at another.
fn picked_up(house: &House) {
    let [caller, called, colleague] = house.three(["1473", "1474", "1475"]);
    let call = caller.call(house.at(2), "1474");
    let rings = called.incoming(0, DEADLINE).expect("the callee rings");
    // Pickup is refused until the call has rung for a second.
    let taken = eventually(DEADLINE, "the call is picked up", || {
        let taken = colleague.call(house.at(3), "*81474");
        taken.answered(DEADLINE).then_some(taken)
    });
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    hear_each_other([(&call, CALLER_HZ), (&taken, LAST_HZ)]);
    rings.ended(DEADLINE).expect("the first phone stops ringing");
    ends(&taken, &call);
}

/// §2.17: the callee is busy. The caller's phone is notified when that call ends, and redials.
fn called_again(house: &House) {
    let [caller, called, other] = house.three(["1476", "1477", "1478"]);
    let [call, own] = talk(&other, &called, house.at(4));
    called.set_policy(Policy::Refuse(486));
    let busy = caller.call(house.at(5), "1477").ended(DEADLINE);
    assert_eq!(busy.and_then(|view| view.status), Some(486));
    let mut lamp = house.lamp("1476");
    assert_eq!(lamp.subscribe("1477", "dialog", 600).status(), Some(200));
    lamp.shows(Light::Talks, DEADLINE).expect("BLF shows busy");
    ends(&call, &own);
    lamp.shows(Light::Free, DEADLINE).expect("BLF shows idle");
    assert_eq!(lamp.renew(0).status(), Some(200));
    called.set_policy(Policy::Ring);
    let [call, own] = talk(&caller, &called, house.at(5));
    ends(&call, &own);
}

/// §2.18: an API client originates a call, which rings the caller first and then the callee.
fn begun_by_program(house: &House) {
    let caller = house.phone("1479", CALLER_HZ);
    let called = house.phone("1480", FIRST_HZ);
    house.command(&["call", "dial", "1479", "1480"]);
    let own = caller.incoming(0, DEADLINE).expect("the caller rings first");
    own.answer();
    let rings = called.incoming(0, DEADLINE).expect("then the callee rings");
    rings.answer();
    hear_each_other([(&own, CALLER_HZ), (&rings, FIRST_HZ)]);
    ends(&rings, &own);
}

/// §2.14: a barred extension can neither dial nor transfer to an external number.
fn outgoing_screening(house: &House) {
    let barred = house.phone("1460", CALLER_HZ);
    let colleague = house.phone("1439", FIRST_HZ);
    let refused = barred.call(house.at(4), "95552002").ended(DEADLINE);
    let refused = refused.expect("the call is rejected");
    assert_eq!(refused.status, Some(403), "{refused:?}");
    let [call, other] = talk(&barred, &colleague, house.at(5));
    assert_eq!(call.refer("95552002"), Some(202));
    call.wait(DEADLINE, |view| view.reports.values().next_back() == Some(&403))
        .expect("the transfer is rejected with 403");
    hear_each_other([(&call, CALLER_HZ), (&other, FIRST_HZ)]);
    ends(&other, &call);
}
