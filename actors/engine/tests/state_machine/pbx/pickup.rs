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

use crate::call::join::connect;
use crate::harness::{World, answered, ended, held, refusal, site};
use crate::pbx::transfer::{hangs_up, hears, refer, talk, told, transfers};

/// Parking slots 701 and 702, and a pickup group of 1001 to 1003.
fn office() -> Site {
    let mut site = site();
    for place in ["701", "702"] {
        site.parking.insert(place.to_string(), ParkSpec::default());
    }
    for extension in ["1001", "1002", "1003"] {
        let spec = site.extensions.get_mut(&Extension::from(extension));
        spec.expect("configured extension").pickup = Some("office".to_string());
    }
    site
}

fn phones() -> World {
    let mut world = World::with_site(office());
    for extension in ["1001", "1002", "1003", "1004", "1005", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world
}

/// Dials a pickup code or parking slot, and returns the new leg.
fn takes_up(world: &mut World, from: &str, to: &str) -> LegId {
    let Reply::Call { leg, .. } = world.invite_at(2, from, to) else {
        panic!("{from} found no call at {to}");
    };
    world.run();
    leg
}

fn hear_each_other(world: &World, call: CallId, one: LegId, other: LegId) {
    assert_eq!(world.word(call), "bridged");
    assert_eq!(hears(world, call, one), Audio::Bridge(other));
    assert_eq!(hears(world, call, other), Audio::Bridge(one));
}

#[test]
fn ringing_call_of_the_group_is_picked_up() {
    for code in ["*8", "*81002"] {
        let mut world = phones();
        let call = world.call("1005", "1002");
        let (caller, rung) = (world.caller_leg(call), world.far_leg(call));
        world.advance(4_000);
        let picker = takes_up(&mut world, "1003", code);
        hear_each_other(&world, call, caller, picker);
        let row = world.row(call);
        let rung = row.leg(rung).expect("the leg is in the row");
        assert_eq!(rung.want, DesiredLegState::End(Cause::ELSEWHERE));
        world.advance(10_000);
        hangs_up(&mut world, call, picker);
        let cdr = world.cdr(call);
        assert_eq!((cdr.talk_ms, cdr.to.as_str()), (10_000, "1002"));
        let with = cdr.segments.last().and_then(|talk| talk.with.clone());
        let picker = strowger_model::call::LegRole::Extension(Extension::from("1003"));
        assert_eq!(with, Some(picker), "the CDR names the picker");
        let own = world.cdrs().into_iter().find(|cdr| cdr.to == code);
        assert_eq!(own.map(|cdr| cdr.joined), Some(Some(call)));
    }
}

#[test]
fn calls_of_other_groups_are_not_picked_up() {
    let mut world = phones();
    world.call("1005", "1002");
    world.call("1006", "1004");
    world.advance(limits::PICKUP_AFTER_MS);
    let refused = Reply::CallRefused(Cause::NOTHING_THERE);
    // 1005 is in no group, so the bare code matches nothing.
    for (from, to) in [("1005", "*8"), ("1006", "*81002"), ("1003", "*81001")] {
        assert_eq!(world.invite_at(1, from, to), refused, "{from} {to}");
    }
    // Anyone can pick up an extension that has no group.
    takes_up(&mut world, "1003", "*81004");
}

#[test]
fn only_the_first_gets_a_call_that_two_pick_up() {
    let mut world = phones();
    let call = world.call("1005", "1002");
    world.advance(limits::PICKUP_AFTER_MS);
    let arrived = ["1001", "1003"].map(|from| match world.invite_at(2, from, "*8") {
        Reply::Call { call, leg } => (call, leg),
        reply => panic!("{reply:?}"),
    });
    world.run();
    let [first, second] = arrived;
    hear_each_other(&world, call, world.caller_leg(call), first.1);
    assert!(!world.is_live(second.0), "the second pickup ends after a tone");
    assert_eq!(world.cdr(second.0).disposition, Disposition::Answered);
    assert_eq!(world.cdr(second.0).joined, None);
}

/// Sends an INVITE with Replaces.
fn replaces(world: &mut World, from: &str, other: (CallId, LegId)) -> Reply {
    let (call, leg) = other;
    let reply = world.invite(3, from, "1004", Some(OtherLeg { call, leg }));
    world.run();
    reply
}

#[test]
fn talk_goes_on_at_another_phone_of_the_same_party() {
    for is_caller in [true, false] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        let (own, other, from) = if is_caller { (caller, called, "1001") } else { (called, caller, "1002") };
        assert_eq!(replaces(&mut world, "1003", (call, own)), Reply::CallRefused(Cause::FORBIDDEN));
        let Reply::Call { leg, .. } = replaces(&mut world, from, (call, own)) else {
            panic!("{from} may replace its own leg");
        };
        hear_each_other(&world, call, leg, other);
        assert!(world.row(call).leg(own).is_some_and(|leg| !leg.is_live()));
        world.advance(5_000);
        hangs_up(&mut world, call, leg);
        let cdr = world.cdr(call);
        assert_eq!((cdr.talk_ms, cdr.transfers.len()), (15_000, 0));
    }
}

#[test]
fn lamp_key_picks_up_the_leg_that_it_names() {
    let mut world = phones();
    let call = world.call("1005", "1002");
    let (caller, rung) = (world.caller_leg(call), world.far_leg(call));
    world.advance(limits::PICKUP_AFTER_MS);
    let refused = replaces(&mut world, "1006", (call, rung));
    assert_eq!(refused, Reply::CallRefused(Cause::FORBIDDEN));
    let Reply::Call { leg, .. } = replaces(&mut world, "1003", (call, rung)) else {
        panic!("1003 is in the same group");
    };
    hear_each_other(&world, call, caller, leg);
    let gone = replaces(&mut world, "1003", (call, LegId(3)));
    assert_eq!(gone, Reply::CallRefused(Cause::from_status(481)));
}

#[test]
fn call_rings_for_a_second_before_others_pick_it_up() {
    let mut world = phones();
    let call = world.call("1005", "1002");
    let (caller, rung) = (world.caller_leg(call), world.far_leg(call));
    world.advance(limits::PICKUP_AFTER_MS - 1);
    let refused = Reply::CallRefused(Cause::NOTHING_THERE);
    assert_eq!(world.invite_at(2, "1003", "*8"), refused);
    assert_eq!(world.invite_at(2, "1003", "*81002"), refused);
    assert_eq!(replaces(&mut world, "1003", (call, rung)), refused);
    world.advance(1);
    let picker = takes_up(&mut world, "1003", "*8");
    hear_each_other(&world, call, caller, picker);
}

#[test]
fn parked_party_hears_music_until_somebody_dials_the_place() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1005", "1002");
    refer(&mut world, call, called, "701");
    assert_eq!(world.word(call), "parked");
    assert_eq!(told(&world, call, called), Some(200));
    assert!(matches!(hears(&world, call, caller), Audio::Music(_)));
    world.advance(60_000);
    // The call stays parked across failover.
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    assert!(matches!(hears(&world, call, caller), Audio::Music(_)));
    let other = world.invite_at(2, "1006", "702");
    assert_eq!(other, Reply::CallRefused(Cause::NOTHING_THERE));
    let taker = takes_up(&mut world, "1006", "701");
    hear_each_other(&world, call, caller, taker);
    world.advance(5_000);
    hangs_up(&mut world, call, taker);
    let passed = [("1002".to_string(), "701".to_string(), 200)];
    assert_eq!(transfers(&world, call), passed);
    assert_eq!(world.cdr(call).talk_ms, 15_000);
}

#[test]
fn phone_that_dials_the_place_first_parks_its_party() {
    for (at, presses) in [(1, true), (2, true), (1, false)] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1005", "1002");
        world.observe(call, vec![held(called, true)]);
        let Reply::Call { call: asking, leg } = world.invite_at(at, "1002", "701") else {
            panic!("the slot is free");
        };
        world.run();
        assert!(matches!(hears(&world, asking, leg), Audio::Music(_)));
        if !presses {
            world.advance(limits::TRANSFER_RING_MS);
            world.run();
            assert_eq!(world.cdr(asking).disposition, Disposition::NoAnswer);
            assert_eq!(world.word(call), "held");
            continue;
        }
        connect(&mut world, (call, called), (asking, leg));
        assert_eq!(world.word(call), "parked");
        assert_eq!(told(&world, call, called), Some(200));
        let taker = takes_up(&mut world, "1006", "701");
        hear_each_other(&world, call, caller, taker);
    }
}

#[test]
fn parked_party_comes_back_again_and_again() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1005", "1002");
    refer(&mut world, call, called, "701");
    hangs_up(&mut world, call, called);
    for _ in 0..3 {
        world.advance(ParkSpec::default().return_ms);
        assert_eq!(world.word(call), "transferring");
        world.leg_at(call, "sip:1002@desk");
        world.advance(limits::TRANSFER_RING_MS);
        assert_eq!(world.word(call), "parked");
    }
    // The call can still be retrieved from its slot during the recall.
    world.advance(ParkSpec::default().return_ms);
    let rung = world.leg_at(call, "sip:1002@desk");
    let taker = takes_up(&mut world, "1003", "701");
    hear_each_other(&world, call, caller, taker);
    assert!(world.row(call).leg(rung).is_some_and(|leg| !leg.is_live()));
    hangs_up(&mut world, call, caller);
    assert_eq!(transfers(&world, call)[0].2, 200);
}

#[test]
fn parked_caller_of_a_queue_waits_there_again() {
    let mut world = phones();
    world.sign_in("amy");
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    refer(&mut world, call, amy, "701");
    hangs_up(&mut world, call, amy);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.advance(ParkSpec::default().return_ms + limits::TRANSFER_RING_MS);
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
}

#[test]
fn taken_place_is_told_and_the_talk_goes_on() {
    let mut world = phones();
    let (first, _, asks) = talk(&mut world, "1005", "1002");
    refer(&mut world, first, asks, "701");
    let (call, caller, called) = talk(&mut world, "1006", "1003");
    refer(&mut world, call, called, "701");
    assert_eq!(told(&world, call, called), Some(486));
    hear_each_other(&world, call, caller, called);
}

#[test]
fn party_refused_at_a_taken_place_is_not_parked_later() {
    let mut world = phones();
    let (first, _, asks) = talk(&mut world, "1005", "1002");
    refer(&mut world, first, asks, "701");
    let (call, _, called) = talk(&mut world, "1006", "1003");
    refer(&mut world, call, called, "701");
    hangs_up(&mut world, call, called);
    assert_eq!(world.word(call), "transferring");
    world.advance(limits::TRANSFER_RING_MS);
    assert!(!world.is_live(call), "the recall was not answered");
    assert_eq!(world.word(first), "parked");
}

#[test]
fn one_party_cannot_take_all_parking_places() {
    let mut site = office();
    for place in 703..=706 {
        site.parking.insert(place.to_string(), ParkSpec::default());
    }
    let mut world = World::with_site(site);
    for extension in ["1002", "1003", "1005"] {
        world.register(extension, "desk", 3_600);
    }
    for place in ["701", "702", "703", "704"] {
        let (call, _, called) = talk(&mut world, "1005", "1002");
        refer(&mut world, call, called, place);
        assert_eq!(told(&world, call, called), Some(200), "{place}");
    }
    let (call, caller, called) = talk(&mut world, "1005", "1002");
    refer(&mut world, call, called, "705");
    assert_eq!(told(&world, call, called), Some(486));
    hear_each_other(&world, call, caller, called);
    let words = "the party that passes it on has too many others parked";
    let refused = Rejection::Conflict(format!("705 does not take {call}: {words}"));
    assert_eq!(refusal(&park(&mut world, call, None)), &refused);
    // Other parties can still park, and retrieving a call frees quota.
    let (other, _, asks) = talk(&mut world, "1005", "1003");
    refer(&mut world, other, asks, "706");
    assert_eq!(told(&world, other, asks), Some(200));
    takes_up(&mut world, "1003", "701");
    refer(&mut world, call, called, "705");
    assert_eq!(told(&world, call, called), Some(200));
}

fn park(world: &mut World, call: CallId, place: Option<&str>) -> Reply {
    world.act(Action::Park { call, place: place.map(ToString::to_string), by: None })
}

#[test]
fn command_parks_at_the_first_free_place() {
    let mut world = phones();
    let talks: Vec<_> = [("1005", "1001"), ("1006", "1002"), ("1004", "1003")]
        .into_iter()
        .map(|(from, to)| talk(&mut world, from, to))
        .collect();
    for ((call, _, called), place) in talks.iter().zip(["701", "702"]) {
        assert_eq!(park(&mut world, *call, None), Reply::Done);
        let at = world.row(*call).parked_slot().map(ToString::to_string);
        assert_eq!(at.as_deref(), Some(place));
        // The phone sent no REFER, so it is released immediately and gets no transfer status.
        world.advance(1);
        assert!(world.row(*call).leg(*called).is_some_and(|leg| !leg.is_live()));
        assert_eq!(told(&world, *call, *called), None);
    }
    let (call, caller, called) = talks[2];
    let full = Rejection::Conflict("all 2 parking places are taken".to_string());
    assert_eq!(refusal(&park(&mut world, call, None)), &full);
    let taken = format!("701 does not take {call}: another call is parked there");
    let reply = park(&mut world, call, Some("701"));
    assert_eq!(refusal(&reply), &Rejection::Conflict(taken));
    let unknown = Rejection::NotFound("parking place 799".to_string());
    assert_eq!(refusal(&park(&mut world, call, Some("799"))), &unknown);
    world.run();
    hear_each_other(&world, call, caller, called);
}

#[test]
fn command_passes_a_party_on() {
    for (by, stays) in [(None, "1005"), (Some("1005"), "1002")] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1005", "1002");
        let transfer = |to: &str| Action::Transfer { call, to: to.to_string(), by: by.map(Extension::from) };
        let nobody = world.act(transfer("1999"));
        assert!(matches!(nobody, Reply::Refused(Rejection::Conflict(_))), "{nobody:?}");
        assert_eq!(world.act(transfer("1003")), Reply::Done);
        world.run();
        let third = world.leg_at(call, "sip:1003@desk");
        world.answers(call, third);
        let stays = if stays == "1005" { caller } else { called };
        hear_each_other(&world, call, stays, third);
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
fn command_passes_on_to_every_kind_of_number() {
    for (to, word) in [("1003", "transferring"), ("05550", "transferring"), ("4009", "queued"), ("701", "parked")] {
        let mut world = phones();
        let (call, caller, _) = talk(&mut world, "1005", "1002");
        let transfer = Action::Transfer { call, to: to.to_string(), by: None };
        assert_eq!(world.act(transfer), Reply::Done, "{to}");
        world.run();
        assert_eq!(world.word(call), word, "{to}");
        let hears = hears(&world, call, caller);
        assert!(matches!(hears, Audio::Music(_)), "{to}: {hears:?}");
    }
}

#[test]
fn phone_that_picks_up_and_hangs_up_at_once_ends_the_call() {
    let mut world = phones();
    let call = world.call("1005", "1002");
    world.advance(limits::PICKUP_AFTER_MS);
    let Reply::Call { call: own, leg } = world.invite_at(2, "1003", "*8") else {
        panic!("a call is ringing");
    };
    world.observe(own, vec![answered(leg), ended(leg, Cause::NORMAL)]);
    world.run();
    assert!(!world.is_live(call));
    assert!(!world.is_live(own));
}

#[test]
fn nobody_picks_up_the_own_call() {
    let mut world = phones();
    let call = world.call("1003", "1002");
    let leg = world.far_leg(call);
    let reply = world.invite(2, "1003", "1002", Some(OtherLeg { call, leg }));
    assert!(matches!(reply, Reply::CallRefused(Cause::FORBIDDEN)));
    assert_eq!(world.word(call), "ringing");
}
