//! Conference rooms: joining across nodes, capacity, PINs and personal rooms.

use strowger_model::acd::monitoring::MonitorMode;
use strowger_model::call::reconcile::{Audio, Effect, LegPhase, reconcile_plan};
use strowger_model::call::stage::InCallDtmfMode;
use strowger_model::call::{Cause, ConfirmationTone, Disposition};
use strowger_model::command::{Action, Observation, Rejection, Reply};
use strowger_model::ids::{CallId, Extension, LegId, TrunkName};
use strowger_model::ivr::speech::{Announcement, Language};
use strowger_model::limits;
use strowger_model::site::RoomSpec;

use crate::harness::{Phone, World, answered, refusal, site};
use crate::pbx::conference::all_talk;
use crate::pbx::transfer::{hangs_up, hears, refer, talk, told, transfers};

/// Phones at 1001 to 1006, a room for three at 7000, and personal rooms at 7100.
fn house(pin: Option<&str>) -> World {
    let mut site = site();
    let room = RoomSpec { pin: pin.map(str::to_string), people: 3, ..RoomSpec::default() };
    site.rooms.insert("7000".to_string(), room);
    let own = RoomSpec { personal: true, ..RoomSpec::default() };
    site.rooms.insert("7100".to_string(), own);
    let mut world = World::with_site(site);
    for extension in ["1001", "1002", "1003", "1004", "1005", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world
}

/// Dials the room through service address `at`.
fn dials_room(world: &mut World, at: u8, from: &str) -> (CallId, LegId) {
    let Reply::Call { call, leg } = world.invite_at(at, from, "7000") else {
        panic!("{from} may dial the room");
    };
    world.run();
    (call, leg)
}

#[test]
fn those_in_a_room_talk_until_the_last_one_leaves() {
    let mut world = house(None);
    let (room, first) = dials_room(&mut world, 1, "1001");
    assert_eq!(world.word(room), "conference");
    assert!(matches!(hears(&world, room, first), Audio::Music(_)));
    world.advance(5_000);
    // Each service address may be on a different node.
    let (call, second) = dials_room(&mut world, 2, "1002");
    assert!(!world.is_live(call), "the call is merged into the room's call");
    assert_eq!(world.cdr(call).joined, Some(room));
    all_talk(&world, room, &[first, second]);
    let (_, third) = dials_room(&mut world, 3, "+4930123");
    all_talk(&world, room, &[first, second, third]);
    let (call, _) = dials_room(&mut world, 3, "1004");
    assert!(!world.is_live(call), "the room is full");
    assert_eq!(world.cdr(call).joined, None);
    world.advance(5_000);
    hangs_up(&mut world, room, first);
    all_talk(&world, room, &[second, third]);
    hangs_up(&mut world, room, third);
    assert!(matches!(hears(&world, room, second), Audio::Music(_)));
    world.advance(5_000);
    let (_, again) = dials_room(&mut world, 1, "1001");
    all_talk(&world, room, &[second, again]);
    hangs_up(&mut world, room, again);
    hangs_up(&mut world, room, second);
    assert!(!world.is_live(room));
    let cdr = world.cdr(room);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!(cdr.talk_ms, 5_000, "time alone is not talk time");
    let parties = cdr.segments.iter().filter(|one| one.kind.as_str() == "conference");
    assert_eq!(parties.count(), 4);
}

/// The desired audio of a leg, before its owner applies it.
fn is_to_hear(world: &World, call: CallId, leg: LegId) -> Audio {
    let row = world.row(call);
    row.steady_audio(row.leg(leg).expect("the leg is in the call"))
}

#[test]
fn twenty_talk_and_the_next_one_hears_that_the_room_is_full() {
    let mut site = site();
    site.rooms.insert("7000".to_string(), RoomSpec::default());
    let out = site.trunks.get_mut(&TrunkName::from("out"));
    out.expect("configured trunk").channels = 30;
    let mut world = World::with_site(site);
    let (room, first) = dials_room(&mut world, 1, "+4930100");
    let others = 1..limits::CONFERENCE_PARTIES;
    let others = others.map(|n| dials_room(&mut world, 2, &format!("+49301{n:02}")).1);
    let inside: Vec<LegId> = others.collect();
    let inside = [vec![first], inside].concat();
    assert_eq!(inside.len(), 20);
    all_talk(&world, room, &inside);
    let Reply::Call { call, leg } = world.invite_at(3, "+4930199", "7000") else {
        panic!("the call is admitted");
    };
    world.set_phase(call, leg, LegPhase::Proposed);
    world.observe(call, vec![answered(leg)]);
    let told = Audio::Say(Language::En, Announcement::RoomFull);
    assert_eq!(is_to_hear(&world, call, leg), told);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::Busy);
    all_talk(&world, room, &inside);
    // A slot frees up.
    hangs_up(&mut world, room, inside[7]);
    let (_, again) = dials_room(&mut world, 3, "+4930199");
    assert!(matches!(hears(&world, room, again), Audio::Mix(others) if others.len() == 19));
}

#[test]
fn one_extension_does_not_fill_a_room() {
    for (people, places) in [(20, limits::ROOM_PLACES_PER_EXTENSION), (3, 2), (2, 1)] {
        let mut site = site();
        let spec = RoomSpec { people, ..RoomSpec::default() };
        site.rooms.insert("7000".to_string(), spec);
        let mut world = World::with_site(site);
        let (room, _) = dials_room(&mut world, 1, "1001");
        for _ in 0..people {
            dials_room(&mut world, 2, "1001");
        }
        assert_eq!(world.row(room).connected_legs().count(), places);
        let (call, _) = dials_room(&mut world, 3, "1002");
        assert_eq!(world.cdr(call).joined, Some(room), "room for {people}");
    }
}

#[test]
fn caller_is_not_lost_in_a_full_room() {
    let mut world = house(None);
    let (room, _) = dials_room(&mut world, 1, "1003");
    for extension in ["1004", "1005"] {
        dials_room(&mut world, 1, extension);
    }
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    refer(&mut world, call, called, "7000");
    assert_eq!(told(&world, call, called), Some(486));
    all_talk(&world, call, &[caller, called]);
    assert_eq!(world.row(room).connected_legs().count(), 3);
}

#[test]
fn tone_says_who_comes_and_goes() {
    let mut world = house(None);
    let (room, first) = dials_room(&mut world, 1, "1001");
    let (_, second) = dials_room(&mut world, 1, "1002");
    let notices = |world: &World| world.row(room).join_leave_tones();
    assert_eq!(notices(&world), 1);
    // The first participant hears each tone once, then the regular audio again.
    let due = |world: &World, noticed: u32| {
        let mut seen = world.seen[&room].clone();
        let leg = seen.legs.get_mut(&first).expect("the leg is in the room");
        (leg.noticed, leg.audio) = (noticed, Audio::Silence);
        let mut effects = reconcile_plan(Some(&world.row(room)), &seen).into_iter();
        effects.find_map(|effect| match effect {
            Effect::Hear(leg, audio) if leg == first => Some(audio),
            _ => None,
        })
    };
    let tone = |which, count| Some(Audio::Notice(which, count));
    assert_eq!(due(&world, 0), tone(ConfirmationTone::Done, 1));
    assert_eq!(due(&world, 1), Some(Audio::Bridge(second)));
    hangs_up(&mut world, room, second);
    assert_eq!(notices(&world), 2);
    assert_eq!(due(&world, 1), tone(ConfirmationTone::Refused, 2));
    assert!(matches!(due(&world, 2), Some(Audio::Music(_))));
    assert_eq!(world.act(Action::Hangup { call: room }), Reply::Done);
    world.run();
    assert!(!world.is_live(room));
}

#[test]
fn room_with_a_pin_turns_away_after_three_wrong_ones() {
    for is_right in [true, false] {
        let mut world = house(Some("1234"));
        let (call, leg) = dials_room(&mut world, 1, "1001");
        assert_eq!(world.word(call), "announcing");
        let meaning = world.state(|state| state.in_call_dial_mode(&state.calls[&call], leg));
        assert_eq!(meaning, Some(InCallDtmfMode::Pin("1234".to_string())));
        let says = |what| Audio::Say(Language::En, what);
        assert_eq!(hears(&world, call, leg), says(Announcement::PinAsked));
        let types = |world: &mut World, is_right: bool| {
            world.observe(call, vec![Observation::PinTyped { leg, is_right }]);
        };
        for wrong in 1..limits::PINS_TRIED {
            types(&mut world, false);
            world.run();
            let told = says(Announcement::PinWrong(wrong));
            assert_eq!(hears(&world, call, leg), told);
        }
        types(&mut world, is_right);
        if !is_right {
            let told = is_to_hear(&world, call, leg);
            assert_eq!(told, says(Announcement::PinRefused));
        }
        world.run();
        let word = if is_right { "conference" } else { "over" };
        assert_eq!(world.word(call), word);
    }
    let mut world = house(Some("1234"));
    let (call, _) = dials_room(&mut world, 1, "1001");
    world.advance(limits::PIN_TYPED_MS);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::Rejected);
}

#[test]
fn caller_is_passed_on_to_a_room() {
    let mut world = house(None);
    let (room, first) = dials_room(&mut world, 2, "1003");
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    refer(&mut world, call, called, "7000");
    all_talk(&world, room, &[first, caller]);
    assert!(!world.is_live(call), "the transferor is released");
    let passed = ("1002".to_string(), "7000".to_string(), 200);
    assert_eq!(transfers(&world, call), [passed]);
}

#[test]
fn phone_leads_the_parties_of_two_calls_into_its_own_room() {
    let mut world = house(None);
    let (one, first, own) = talk(&mut world, "1001", "1002");
    let (two, again, other) = talk(&mut world, "1002", "1003");
    let neighbours = world.call("1004", "7100");
    let room = world.call("1002", "7100");
    let leads = world.caller_leg(room);
    refer(&mut world, one, own, "7100");
    // A REFER within the room must not transfer the only guest away.
    refer(&mut world, room, leads, "1005");
    all_talk(&world, room, &[leads, first]);
    refer(&mut world, two, again, "7100");
    all_talk(&world, room, &[leads, first, other]);
    let named = [leads, first].map(|leg| {
        world.state(|state| {
            let call = &state.calls[&room];
            state.personal_room(call, call.leg(leg)?)
        })
    });
    assert_eq!(named, [Some("7100".to_string()), None]);
    assert!(!world.is_live(one) && !world.is_live(two));
    let alone = world.caller_leg(neighbours);
    assert!(matches!(hears(&world, neighbours, alone), Audio::Music(_)));
    hangs_up(&mut world, room, leads);
    all_talk(&world, room, &[first, other]);
    hangs_up(&mut world, room, first);
    assert!(!world.is_live(room), "the room ends when only one guest is left");
}

#[test]
fn only_its_extension_lets_others_into_an_own_room() {
    let mut world = house(None);
    // An external caller has no extension, and so no personal room.
    let outside = world.invite_at(1, "+4930123", "7100");
    assert_eq!(outside, Reply::CallRefused(Cause::FORBIDDEN));
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    let room = world.call("1003", "7100");
    let alone = world.caller_leg(room);
    refer(&mut world, call, called, "7100");
    assert_eq!(told(&world, call, called), Some(480), "the transferor's own room is empty");
    all_talk(&world, call, &[caller, called]);
    assert!(matches!(hears(&world, room, alone), Audio::Music(_)));
    let (call, own, guest) = talk(&mut world, "1003", "1004");
    let by_command = Action::Transfer { call, to: "7100".to_string(), by: Some(Extension::from("1003")) };
    let reply = world.act(by_command);
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)));
    world.run();
    all_talk(&world, call, &[own, guest]);
    refer(&mut world, call, own, "7100");
    all_talk(&world, room, &[alone, guest]);
}

#[test]
fn nobody_gets_into_a_room_but_by_its_door() {
    let mut world = house(Some("1234"));
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    world.phones.insert("sip:1006@desk".into(), Phone::Answers);
    let listen = Action::Listen { call, at: Extension::from("1006"), mode: MonitorMode::Hears, whisper_to: None };
    assert_eq!(world.act(listen.clone()), Reply::Done);
    world.run();
    assert_eq!(world.row(call).listeners.len(), 1);
    refer(&mut world, call, called, "7000");
    let typed = Observation::PinTyped { leg: caller, is_right: true };
    world.observe(call, vec![typed]);
    world.run();
    assert_eq!(world.row(call).room(), Some("7000"));
    assert!(world.row(call).listeners.is_empty(), "the monitor is dropped");
    let joins = Action::Join { call, to: Some("1006".to_string()), by: None };
    for action in [listen, joins] {
        let reply = world.act(action);
        assert!(matches!(refusal(&reply), Rejection::Conflict(_)));
    }
}

#[test]
fn room_outlives_its_node() {
    let mut world = house(None);
    let (room, first) = dials_room(&mut world, 1, "1001");
    let (_, second) = dials_room(&mut world, 2, "1002");
    let (_, third) = dials_room(&mut world, 3, "1003");
    let owner = world.row(room).owner;
    world.node_down(owner.0, 1);
    world.run();
    all_talk(&world, room, &[first, second, third]);
    world.ends(room, first, Cause::SILENCE);
    all_talk(&world, room, &[second, third]);
}
