//! RFC 5359 services other than transfers.

use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::phone::blf::BlfState;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use super::Flow;
use super::fixture::{CALLER_HZ, FIRST_HZ, LAST_HZ, Pbx, assert_two_way_audio, connect, hang_up, segments};
use crate::failover::reinvite::assert_tone;

pub(super) fn flows() -> Vec<Flow> {
    vec![
        Flow::new("forwarding by the PBX", forwarded_by_pbx),
        Flow::new("find-me", find_me),
        Flow::new("forwarding by the phone", forwarded_by_phone),
        Flow::new("unconditional forwarding, then do not disturb", forward_all_then_dnd),
        Flow::new("call pickup", pickup),
        Flow::new("automatic redial", automatic_redial),
        Flow::new("click to dial", click_to_dial),
        Flow::new("consultation hold", consultation_hold),
        Flow::new("both sides hold", both_hold),
        Flow::new("call waiting", call_waiting),
        Flow::new("outgoing call screening", outgoing_screening),
    ]
}

/// §2.2: the callee holds the caller, consults a colleague, and resumes the call.
fn consultation_hold(pbx: &Pbx) {
    let [caller, callee, third] = pbx.three_phones(["1420", "1421", "1422"]);
    let [call, callee_leg] = connect(&caller, &callee, pbx.service(0));
    assert_eq!(callee_leg.hold(), Some(200));
    assert_tone(&call, MUSIC_HZ, "the caller on hold");
    let [consult, colleague] = connect(&callee, &third, pbx.service(1));
    hang_up(&consult, &colleague);
    call.audio().clear_samples();
    assert_tone(&call, MUSIC_HZ, "the caller, still on hold");
    assert_eq!(callee_leg.resume(), Some(200));
    assert_two_way_audio([(&call, CALLER_HZ), (&callee_leg, FIRST_HZ)]);
    hang_up(&call, &callee_leg);
    let expected = ["ring 1421 1420", "talk 1420 1421", "hold 1421 1420", "talk 1420 1421"];
    assert_eq!(segments(&pbx.cdr("1420", "1421")), expected);
}

/// §2.1 and §2.3: the side that resumes first hears music until the other one resumes.
fn both_hold(pbx: &Pbx) {
    let caller = pbx.phone("1424", CALLER_HZ);
    let callee = pbx.phone("1425", FIRST_HZ);
    let [call, other] = connect(&caller, &callee, pbx.service(2));
    assert_eq!(call.hold(), Some(200));
    assert_tone(&other, MUSIC_HZ, "the called party on hold");
    assert_eq!(other.hold(), Some(200));
    assert_eq!(call.resume(), Some(200));
    assert_tone(&call, MUSIC_HZ, "the caller on hold");
    assert_eq!(other.resume(), Some(200));
    assert_two_way_audio([(&call, CALLER_HZ), (&other, FIRST_HZ)]);
    hang_up(&other, &call);
}

/// Call waiting: a second call rings during the first, and the callee takes each in turn.
fn call_waiting(pbx: &Pbx) {
    let [caller, callee, other] = pbx.three_phones(["1426", "1427", "1428"]);
    let [call, callee_leg] = connect(&caller, &callee, pbx.service(2));
    let second = other.call(pbx.service(3), "1427");
    let waiting = callee.incoming(1, DEADLINE).expect("the second call rings");
    assert_eq!(callee_leg.hold(), Some(200));
    waiting.answer();
    assert!(second.answered(DEADLINE), "{:?}", second.view());
    assert_two_way_audio([(&second, LAST_HZ), (&waiting, FIRST_HZ)]);
    assert_tone(&call, MUSIC_HZ, "the first caller on hold");
    hang_up(&second, &waiting);
    assert_eq!(callee_leg.resume(), Some(200));
    assert_two_way_audio([(&call, CALLER_HZ), (&callee_leg, FIRST_HZ)]);
    hang_up(&call, &callee_leg);
}

/// Asserts that a call to `dialled` is forwarded to `to`, with `reason` in its Diversion header.
fn assert_forwarded(caller: &Phone, (to, reason): (&Phone, &str), pbx: &Pbx, dialled: &str) {
    let call = caller.call(pbx.service(3), dialled);
    let forwarded = to.incoming(0, DEADLINE);
    let forwarded = forwarded.unwrap_or_else(|| panic!("{reason}: {:?}", call.view()));
    forwarded.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    assert_two_way_audio([(&call, CALLER_HZ), (&forwarded, LAST_HZ)]);
    let invite = forwarded.peer_message();
    let diversion = invite.header("Diversion").unwrap_or_default();
    let diverting_uri = format!("sip:{dialled}@");
    assert!(diversion.contains(&diverting_uri) && diversion.contains(reason), "{diversion:?}");
    hang_up(&call, &forwarded);
}

/// §2.8 and §2.9: forwarding on busy, on no answer and when unregistered, each to a different colleague.
fn forwarded_by_pbx(pbx: &Pbx) {
    let caller = pbx.phone("1430", CALLER_HZ);
    let callee = pbx.phone("1431", FIRST_HZ);
    let [on_busy, on_no_answer, on_unreachable] = ["1432", "1433", "1434"].map(|to| pbx.phone(to, LAST_HZ));
    let forward = ["extension", "forward", "1431", "--after-s", "2"];
    let to = ["--busy", "1432", "--no-answer", "1433"];
    pbx.command(&[&forward[..], &to, &["--unreachable", "1434"]].concat());

    callee.set_policy(Policy::Reject(486));
    assert_forwarded(&caller, (&on_busy, "user-busy"), pbx, "1431");
    callee.set_policy(Policy::Ring);
    assert_forwarded(&caller, (&on_no_answer, "no-answer"), pbx, "1431");
    let first_ring = callee.incoming(1, DEADLINE).expect("the callee rang first");
    first_ring.ended(DEADLINE).expect("ringing stops after two seconds");
    // Unregister at the service address that the phone registered with. The same REGISTER at another address would
    // count only as a check of that server, and leave the binding in place.
    assert_eq!(callee.register(pbx.service(1431), 0), Some(200));
    assert_forwarded(&caller, (&on_unreachable, "unavailable"), pbx, "1431");
}

/// §2.7, configured on the phone, which responds with a 302 that the caller never sees.
fn forwarded_by_phone(pbx: &Pbx) {
    let [caller, callee, third] = pbx.three_phones(["1436", "1437", "1438"]);
    callee.set_policy(Policy::Redirect("1438"));
    assert_forwarded(&caller, (&third, "deflection"), pbx, "1437");
}

/// §2.7, configured on the PBX, and §2.13 as do not disturb.
fn forward_all_then_dnd(pbx: &Pbx) {
    let [caller, callee, third] = pbx.three_phones(["1467", "1468", "1469"]);
    pbx.command(&["extension", "forward", "1468", "--always", "1469"]);
    assert_forwarded(&caller, (&third, "unconditional"), pbx, "1468");
    pbx.command(&["extension", "forward", "1468", "--none"]);
    pbx.command(&["extension", "dnd", "1468", "on"]);
    let refused = caller.call(pbx.service(0), "1468").ended(DEADLINE);
    assert_eq!(refused.and_then(|view| view.status), Some(486));
    assert!(callee.calls().is_empty(), "the callee must not ring");
}

/// §2.12: two phones ring sequentially until one answers.
fn find_me(pbx: &Pbx) {
    let [caller, first, second] = pbx.three_phones(["1472", "1470", "1471"]);
    let call = caller.call(pbx.service(1), "601");
    let first_ring = first.incoming(0, DEADLINE).expect("the first phone rings");
    first_ring.ended(DEADLINE).expect("ringing stops after two seconds");
    let answered = second.incoming(0, DEADLINE).expect("the second phone rings");
    answered.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    assert_two_way_audio([(&call, CALLER_HZ), (&answered, LAST_HZ)]);
    hang_up(&call, &answered);
}

/// §2.16: a call rings at one phone and is answered at another.
fn pickup(pbx: &Pbx) {
    let [caller, callee, colleague] = pbx.three_phones(["1473", "1474", "1475"]);
    let call = caller.call(pbx.service(2), "1474");
    let ringing = callee.incoming(0, DEADLINE).expect("the callee rings");
    // Pickup is refused until the call has rung for a second.
    let picked_up = eventually(DEADLINE, "the call is picked up", || {
        let picked_up = colleague.call(pbx.service(3), "*81474");
        picked_up.answered(DEADLINE).then_some(picked_up)
    });
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    assert_two_way_audio([(&call, CALLER_HZ), (&picked_up, LAST_HZ)]);
    ringing.ended(DEADLINE).expect("the first phone stops ringing");
    hang_up(&picked_up, &call);
}

/// §2.17: the callee is busy. The caller's phone is notified when that call ends, and redials.
fn automatic_redial(pbx: &Pbx) {
    let [caller, callee, other] = pbx.three_phones(["1476", "1477", "1478"]);
    let [call, callee_leg] = connect(&other, &callee, pbx.service(4));
    callee.set_policy(Policy::Reject(486));
    let busy = caller.call(pbx.service(5), "1477").ended(DEADLINE);
    assert_eq!(busy.and_then(|view| view.status), Some(486));
    let mut blf = pbx.blf_phone("1476");
    assert_eq!(blf.subscribe("1477", "dialog", 600).status(), Some(200));
    blf.wait_for_state(BlfState::Busy, DEADLINE).expect("BLF shows busy");
    hang_up(&call, &callee_leg);
    blf.wait_for_state(BlfState::Idle, DEADLINE).expect("BLF shows idle");
    assert_eq!(blf.renew(0).status(), Some(200));
    callee.set_policy(Policy::Ring);
    let [call, callee_leg] = connect(&caller, &callee, pbx.service(5));
    hang_up(&call, &callee_leg);
}

/// §2.18: an API client originates a call, which rings the caller first and then the callee.
fn click_to_dial(pbx: &Pbx) {
    let caller = pbx.phone("1479", CALLER_HZ);
    let callee = pbx.phone("1480", FIRST_HZ);
    pbx.command(&["call", "dial", "1479", "1480"]);
    let caller_leg = caller.incoming(0, DEADLINE).expect("the caller rings first");
    caller_leg.answer();
    let callee_leg = callee.incoming(0, DEADLINE).expect("then the callee rings");
    callee_leg.answer();
    assert_two_way_audio([(&caller_leg, CALLER_HZ), (&callee_leg, FIRST_HZ)]);
    hang_up(&callee_leg, &caller_leg);
}

/// §2.14: a barred extension can neither dial nor transfer to an external number.
fn outgoing_screening(pbx: &Pbx) {
    let barred = pbx.phone("1460", CALLER_HZ);
    let colleague = pbx.phone("1439", FIRST_HZ);
    let refused = barred.call(pbx.service(4), "95552002").ended(DEADLINE);
    let refused = refused.expect("the call is rejected");
    assert_eq!(refused.status, Some(403), "{refused:?}");
    let [call, other] = connect(&barred, &colleague, pbx.service(5));
    assert_eq!(call.refer("95552002"), Some(202));
    call.wait(DEADLINE, |view| view.refer_statuses.values().next_back() == Some(&403))
        .expect("the transfer is rejected with 403");
    assert_two_way_audio([(&call, CALLER_HZ), (&other, FIRST_HZ)]);
    hang_up(&other, &call);
}
