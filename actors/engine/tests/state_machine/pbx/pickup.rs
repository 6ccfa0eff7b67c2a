//! Call pickup, parking, and moving a call to another phone.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::join::OtherLeg;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, DesiredLegState, Disposition};
use strowger_model::command::{Action, Rejection, Reply};
use strowger_model::ids::{CallId, Extension, LegId};
use strowger_model::limits;
use strowger_model::pbx::parking::ParkSpec;
use strowger_model::site::Site;

use crate::call::attended_transfer::attended_transfer;
use crate::harness::{World, answered, ended, expect_rejection, held, site};
use crate::pbx::transfer::{establish_call, hang_up, leg_audio, refer, transfer_status, transfers};

/// Parking slots 701 and 702, and a pickup group of 1001 to 1003.
fn pickup_site() -> Site {
    let mut site = site();
    for slot in ["701", "702"] {
        site.parking.insert(slot.to_string(), ParkSpec::default());
    }
    for extension in ["1001", "1002", "1003"] {
        let spec = site.extensions.get_mut(&Extension::from(extension));
        spec.expect("configured extension").pickup = Some("office".to_string());
    }
    site
}

fn phones() -> World {
    let mut world = World::with_site(pickup_site());
    for extension in ["1001", "1002", "1003", "1004", "1005", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world
}

/// Dials a pickup code or parking slot, and returns the new leg.
fn pick_up(world: &mut World, from: &str, to: &str) -> LegId {
    let Reply::Call { leg, .. } = world.invite_at(2, from, to) else {
        panic!("{from} found no call at {to}");
    };
    world.run();
    leg
}

fn assert_bridged(world: &World, call: CallId, id: LegId, other: LegId) {
    assert_eq!(world.call_state(call), "bridged");
    assert_eq!(leg_audio(world, call, id), Audio::Bridge(other));
    assert_eq!(leg_audio(world, call, other), Audio::Bridge(id));
}

#[test]
fn group_and_directed_pickup_answer_a_ringing_call() {
    for code in ["*8", "*81002"] {
        let mut world = phones();
        let call = world.call("1005", "1002");
        let (caller, ringing) = (world.caller_leg(call), world.far_leg(call));
        world.advance(4_000);
        let picker = pick_up(&mut world, "1003", code);
        assert_bridged(&world, call, caller, picker);
        let row = world.row(call);
        let ringing = row.leg(ringing).expect("the leg is in the row");
        assert_eq!(ringing.desired, DesiredLegState::End(Cause::ANSWERED_ELSEWHERE));
        world.advance(10_000);
        hang_up(&mut world, call, picker);
        let cdr = world.cdr(call);
        assert_eq!((cdr.talk_ms, cdr.to.as_str()), (10_000, "1002"));
        let peer = cdr.segments.last().and_then(|segment| segment.with.clone());
        let picker = strowger_model::call::LegRole::Extension(Extension::from("1003"));
        assert_eq!(peer, Some(picker), "the CDR names the picker");
        let pickup_cdr = world.cdrs().into_iter().find(|cdr| cdr.to == code);
        assert_eq!(pickup_cdr.map(|cdr| cdr.joined), Some(Some(call)));
    }
}

#[test]
fn calls_of_other_groups_are_not_picked_up() {
    let mut world = phones();
    world.call("1005", "1002");
    world.call("1006", "1004");
    world.advance(limits::PICKUP_AFTER_MS);
    let refused = Reply::CallRefused(Cause::NO_CALL_TO_PICK_UP);
    // 1005 is in no group, so the bare code matches nothing.
    for (from, to) in [("1005", "*8"), ("1006", "*81002"), ("1003", "*81001")] {
        assert_eq!(world.invite_at(1, from, to), refused, "{from} {to}");
    }
    // Anyone can pick up an extension that has no group.
    pick_up(&mut world, "1003", "*81004");
}

#[test]
fn first_of_two_concurrent_pickups_wins() {
    let mut world = phones();
    let call = world.call("1005", "1002");
    world.advance(limits::PICKUP_AFTER_MS);
    let arrived = ["1001", "1003"].map(|from| match world.invite_at(2, from, "*8") {
        Reply::Call { call, leg } => (call, leg),
        reply => panic!("{reply:?}"),
    });
    world.run();
    let [first, second] = arrived;
    assert_bridged(&world, call, world.caller_leg(call), first.1);
    assert!(!world.is_live(second.0), "the second pickup ends after a tone");
    assert_eq!(world.cdr(second.0).disposition, Disposition::Answered);
    assert_eq!(world.cdr(second.0).joined, None);
}

/// Sends an INVITE with Replaces.
fn invite_replacing(world: &mut World, from: &str, other: (CallId, LegId)) -> Reply {
    let (call, leg) = other;
    let reply = world.invite(3, from, "1004", Some(OtherLeg { call, leg }));
    world.run();
    reply
}

#[test]
fn replaces_moves_a_call_to_the_same_partys_other_phone() {
    for is_caller in [true, false] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        let (replaced, other, from) = if is_caller { (caller, callee, "1001") } else { (callee, caller, "1002") };
        assert_eq!(invite_replacing(&mut world, "1003", (call, replaced)), Reply::CallRefused(Cause::FORBIDDEN));
        let Reply::Call { leg, .. } = invite_replacing(&mut world, from, (call, replaced)) else {
            panic!("{from} may replace its own leg");
        };
        assert_bridged(&world, call, leg, other);
        assert!(world.row(call).leg(replaced).is_some_and(|leg| !leg.is_live()));
        world.advance(5_000);
        hang_up(&mut world, call, leg);
        let cdr = world.cdr(call);
        assert_eq!((cdr.talk_ms, cdr.transfers.len()), (15_000, 0));
    }
}

#[test]
fn blf_pickup_replaces_the_named_leg() {
    let mut world = phones();
    let call = world.call("1005", "1002");
    let (caller, ringing) = (world.caller_leg(call), world.far_leg(call));
    world.advance(limits::PICKUP_AFTER_MS);
    let refused = invite_replacing(&mut world, "1006", (call, ringing));
    assert_eq!(refused, Reply::CallRefused(Cause::FORBIDDEN));
    let Reply::Call { leg, .. } = invite_replacing(&mut world, "1003", (call, ringing)) else {
        panic!("1003 is in the same group");
    };
    assert_bridged(&world, call, caller, leg);
    let gone = invite_replacing(&mut world, "1003", (call, LegId(3)));
    assert_eq!(gone, Reply::CallRefused(Cause::from_status(481)));
}

#[test]
fn pickup_requires_a_minimum_ring_time() {
    let mut world = phones();
    let call = world.call("1005", "1002");
    let (caller, ringing) = (world.caller_leg(call), world.far_leg(call));
    world.advance(limits::PICKUP_AFTER_MS - 1);
    let refused = Reply::CallRefused(Cause::NO_CALL_TO_PICK_UP);
    assert_eq!(world.invite_at(2, "1003", "*8"), refused);
    assert_eq!(world.invite_at(2, "1003", "*81002"), refused);
    assert_eq!(invite_replacing(&mut world, "1003", (call, ringing)), refused);
    world.advance(1);
    let picker = pick_up(&mut world, "1003", "*8");
    assert_bridged(&world, call, caller, picker);
}

#[test]
fn parked_call_plays_music_until_retrieved() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1005", "1002");
    refer(&mut world, call, callee, "701");
    assert_eq!(world.call_state(call), "parked");
    assert_eq!(transfer_status(&world, call, callee), Some(200));
    assert!(matches!(leg_audio(&world, call, caller), Audio::Music(_)));
    world.advance(60_000);
    // The call stays parked across failover.
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    assert!(matches!(leg_audio(&world, call, caller), Audio::Music(_)));
    let other = world.invite_at(2, "1006", "702");
    assert_eq!(other, Reply::CallRefused(Cause::NO_CALL_TO_PICK_UP));
    let retriever = pick_up(&mut world, "1006", "701");
    assert_bridged(&world, call, caller, retriever);
    world.advance(5_000);
    hang_up(&mut world, call, retriever);
    let expected = [("1002".to_string(), "701".to_string(), 200)];
    assert_eq!(transfers(&world, call), expected);
    assert_eq!(world.cdr(call).talk_ms, 15_000);
}

#[test]
fn attended_transfer_to_a_slot_parks_the_call() {
    for (at, completes) in [(1, true), (2, true), (1, false)] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1005", "1002");
        world.observe(call, vec![held(callee, true)]);
        let Reply::Call { call: consult, leg } = world.invite_at(at, "1002", "701") else {
            panic!("the slot is free");
        };
        world.run();
        assert!(matches!(leg_audio(&world, consult, leg), Audio::Music(_)));
        if !completes {
            world.advance(limits::TRANSFER_RING_MS);
            world.run();
            assert_eq!(world.cdr(consult).disposition, Disposition::NoAnswer);
            assert_eq!(world.call_state(call), "held");
            continue;
        }
        attended_transfer(&mut world, (call, callee), (consult, leg));
        assert_eq!(world.call_state(call), "parked");
        assert_eq!(transfer_status(&world, call, callee), Some(200));
        let retriever = pick_up(&mut world, "1006", "701");
        assert_bridged(&world, call, caller, retriever);
    }
}

#[test]
fn parked_call_recalls_the_parker_repeatedly() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1005", "1002");
    refer(&mut world, call, callee, "701");
    hang_up(&mut world, call, callee);
    for _ in 0..3 {
        world.advance(ParkSpec::default().return_ms);
        assert_eq!(world.call_state(call), "transferring");
        world.leg_at(call, "sip:1002@desk");
        world.advance(limits::TRANSFER_RING_MS);
        assert_eq!(world.call_state(call), "parked");
    }
    // The call can still be retrieved from its slot during the recall.
    world.advance(ParkSpec::default().return_ms);
    let ringing = world.leg_at(call, "sip:1002@desk");
    let retriever = pick_up(&mut world, "1003", "701");
    assert_bridged(&world, call, caller, retriever);
    assert!(world.row(call).leg(ringing).is_some_and(|leg| !leg.is_live()));
    hang_up(&mut world, call, caller);
    assert_eq!(transfers(&world, call)[0].2, 200);
}

#[test]
fn parked_queue_caller_is_requeued_after_a_failed_recall() {
    let mut world = phones();
    world.sign_in("amy");
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    refer(&mut world, call, amy, "701");
    hang_up(&mut world, call, amy);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.advance(ParkSpec::default().return_ms + limits::TRANSFER_RING_MS);
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
}

#[test]
fn parking_in_an_occupied_slot_fails_and_keeps_the_call() {
    let mut world = phones();
    let (first, _, parker) = establish_call(&mut world, "1005", "1002");
    refer(&mut world, first, parker, "701");
    let (call, caller, callee) = establish_call(&mut world, "1006", "1003");
    refer(&mut world, call, callee, "701");
    assert_eq!(transfer_status(&world, call, callee), Some(486));
    assert_bridged(&world, call, caller, callee);
}

#[test]
fn call_refused_at_an_occupied_slot_is_not_parked_later() {
    let mut world = phones();
    let (first, _, parker) = establish_call(&mut world, "1005", "1002");
    refer(&mut world, first, parker, "701");
    let (call, _, callee) = establish_call(&mut world, "1006", "1003");
    refer(&mut world, call, callee, "701");
    hang_up(&mut world, call, callee);
    assert_eq!(world.call_state(call), "transferring");
    world.advance(limits::TRANSFER_RING_MS);
    assert!(!world.is_live(call), "the recall was not answered");
    assert_eq!(world.call_state(first), "parked");
}

#[test]
fn one_party_cannot_fill_all_parking_slots() {
    let mut site = pickup_site();
    for slot in 703..=706 {
        site.parking.insert(slot.to_string(), ParkSpec::default());
    }
    let mut world = World::with_site(site);
    for extension in ["1002", "1003", "1005"] {
        world.register(extension, "desk", 3_600);
    }
    for slot in ["701", "702", "703", "704"] {
        let (call, _, callee) = establish_call(&mut world, "1005", "1002");
        refer(&mut world, call, callee, slot);
        assert_eq!(transfer_status(&world, call, callee), Some(200), "{slot}");
    }
    let (call, caller, callee) = establish_call(&mut world, "1005", "1002");
    refer(&mut world, call, callee, "705");
    assert_eq!(transfer_status(&world, call, callee), Some(486));
    assert_bridged(&world, call, caller, callee);
    let reason = "the party that passes it on has too many others parked";
    let refused = Rejection::Conflict(format!("705 does not take {call}: {reason}"));
    assert_eq!(expect_rejection(&park(&mut world, call, None)), &refused);
    // Other parties can still park, and retrieving a call frees quota.
    let (other, _, parker) = establish_call(&mut world, "1005", "1003");
    refer(&mut world, other, parker, "706");
    assert_eq!(transfer_status(&world, other, parker), Some(200));
    pick_up(&mut world, "1003", "701");
    refer(&mut world, call, callee, "705");
    assert_eq!(transfer_status(&world, call, callee), Some(200));
}

fn park(world: &mut World, call: CallId, slot: Option<&str>) -> Reply {
    world.act(Action::Park { call, slot: slot.map(ToString::to_string), by: None })
}

#[test]
fn park_action_uses_the_first_free_slot() {
    let mut world = phones();
    let calls: Vec<_> = [("1005", "1001"), ("1006", "1002"), ("1004", "1003")]
        .into_iter()
        .map(|(from, to)| establish_call(&mut world, from, to))
        .collect();
    for ((call, _, callee), slot) in calls.iter().zip(["701", "702"]) {
        assert_eq!(park(&mut world, *call, None), Reply::Done);
        let parked_slot = world.row(*call).parked_slot().map(ToString::to_string);
        assert_eq!(parked_slot.as_deref(), Some(slot));
        // The phone sent no REFER, so it is released immediately and gets no transfer status.
        world.advance(1);
        assert!(world.row(*call).leg(*callee).is_some_and(|leg| !leg.is_live()));
        assert_eq!(transfer_status(&world, *call, *callee), None);
    }
    let (call, caller, callee) = calls[2];
    let full = Rejection::Conflict("all 2 parking places are taken".to_string());
    assert_eq!(expect_rejection(&park(&mut world, call, None)), &full);
    let occupied = format!("701 does not take {call}: another call is parked there");
    let reply = park(&mut world, call, Some("701"));
    assert_eq!(expect_rejection(&reply), &Rejection::Conflict(occupied));
    let unknown = Rejection::NotFound("parking place 799".to_string());
    assert_eq!(expect_rejection(&park(&mut world, call, Some("799"))), &unknown);
    world.run();
    assert_bridged(&world, call, caller, callee);
}

#[test]
fn transfer_action_transfers_either_party() {
    for (by, transferee) in [(None, "1005"), (Some("1005"), "1002")] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1005", "1002");
        let transfer = |to: &str| Action::Transfer { call, to: to.to_string(), by: by.map(Extension::from) };
        let unknown = world.act(transfer("1999"));
        assert!(matches!(unknown, Reply::Refused(Rejection::Conflict(_))), "{unknown:?}");
        assert_eq!(world.act(transfer("1003")), Reply::Done);
        world.run();
        let third = world.leg_at(call, "sip:1003@desk");
        world.answer_leg(call, third);
        let transferee = if transferee == "1005" { caller } else { callee };
        assert_bridged(&world, call, transferee, third);
        world.advance(1);
        let live = world.row(call).legs.iter().filter(|leg| leg.is_live()).count();
        assert_eq!(live, 2);
    }
    let mut world = phones();
    let call = world.call("1005", "1002");
    let early = world.act(Action::Transfer { call, to: "1003".to_string(), by: None });
    assert!(matches!(early, Reply::Refused(Rejection::Conflict(_))), "{early:?}");
}

#[test]
fn transfer_action_reaches_every_kind_of_destination() {
    for (to, expected_state) in
        [("1003", "transferring"), ("05550", "transferring"), ("4009", "queued"), ("701", "parked")]
    {
        let mut world = phones();
        let (call, caller, _) = establish_call(&mut world, "1005", "1002");
        let transfer = Action::Transfer { call, to: to.to_string(), by: None };
        assert_eq!(world.act(transfer), Reply::Done, "{to}");
        world.run();
        assert_eq!(world.call_state(call), expected_state, "{to}");
        let audio = leg_audio(&world, call, caller);
        assert!(matches!(audio, Audio::Music(_)), "{to}: {audio:?}");
    }
}

#[test]
fn immediate_hangup_after_pickup_ends_the_call() {
    let mut world = phones();
    let call = world.call("1005", "1002");
    world.advance(limits::PICKUP_AFTER_MS);
    let Reply::Call { call: pickup_call, leg } = world.invite_at(2, "1003", "*8") else {
        panic!("a call is ringing");
    };
    world.observe(pickup_call, vec![answered(leg), ended(leg, Cause::NORMAL)]);
    world.run();
    assert!(!world.is_live(call));
    assert!(!world.is_live(pickup_call));
}

#[test]
fn caller_cannot_pick_up_their_own_call() {
    let mut world = phones();
    let call = world.call("1003", "1002");
    let leg = world.far_leg(call);
    let reply = world.invite(2, "1003", "1002", Some(OtherLeg { call, leg }));
    assert!(matches!(reply, Reply::CallRefused(Cause::FORBIDDEN)));
    assert_eq!(world.call_state(call), "ringing");
}
