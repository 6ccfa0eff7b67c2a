//! Conference rooms: joining across nodes, capacity, PINs and personal rooms.

use strowger_model::acd::monitoring::MonitorMode;
use strowger_model::call::reconcile::{Audio, Effect, LegPhase, reconcile_plan};
use strowger_model::call::stage::InCallDtmfMode;
use strowger_model::call::{Cause, ConfirmationTone, Disposition};
use strowger_model::command::{Action, Observation, Rejection, Reply};
use strowger_model::ids::{CallId, Extension, LegId, TrunkName};
use strowger_model::ivr::announcement::{Announcement, Language};
use strowger_model::limits;
use strowger_model::site::RoomSpec;

use crate::harness::{Phone, World, answered, expect_rejection, site};
use crate::pbx::ad_hoc_conference::assert_all_connected;
use crate::pbx::transfer::{establish_call, hang_up, leg_audio, refer, transfer_status, transfers};

/// Phones at 1001 to 1006, a room for three at 7000, and personal rooms at 7100.
fn world_with_rooms(pin: Option<&str>) -> World {
    let mut site = site();
    let room = RoomSpec { pin: pin.map(str::to_string), max_participants: 3, ..RoomSpec::default() };
    site.rooms.insert("7000".to_string(), room);
    let personal = RoomSpec { personal: true, ..RoomSpec::default() };
    site.rooms.insert("7100".to_string(), personal);
    let mut world = World::with_site(site);
    for extension in ["1001", "1002", "1003", "1004", "1005", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world
}

/// Dials the room through service address `at`.
fn dial_room(world: &mut World, at: u8, from: &str) -> (CallId, LegId) {
    let Reply::Call { call, leg } = world.invite_at(at, from, "7000") else {
        panic!("{from} may dial the room");
    };
    world.run();
    (call, leg)
}

#[test]
fn conference_lasts_until_the_last_participant_leaves() {
    let mut world = world_with_rooms(None);
    let (room, first) = dial_room(&mut world, 1, "1001");
    assert_eq!(world.call_state(room), "conference");
    assert!(matches!(leg_audio(&world, room, first), Audio::Music(_)));
    world.advance(5_000);
    // Each service address may be on a different node.
    let (call, second) = dial_room(&mut world, 2, "1002");
    assert!(!world.is_live(call), "the call is merged into the room's call");
    assert_eq!(world.cdr(call).joined, Some(room));
    assert_all_connected(&world, room, &[first, second]);
    let (_, third) = dial_room(&mut world, 3, "+4930123");
    assert_all_connected(&world, room, &[first, second, third]);
    let (call, _) = dial_room(&mut world, 3, "1004");
    assert!(!world.is_live(call), "the room is full");
    assert_eq!(world.cdr(call).joined, None);
    world.advance(5_000);
    hang_up(&mut world, room, first);
    assert_all_connected(&world, room, &[second, third]);
    hang_up(&mut world, room, third);
    assert!(matches!(leg_audio(&world, room, second), Audio::Music(_)));
    world.advance(5_000);
    let (_, rejoined) = dial_room(&mut world, 1, "1001");
    assert_all_connected(&world, room, &[second, rejoined]);
    hang_up(&mut world, room, rejoined);
    hang_up(&mut world, room, second);
    assert!(!world.is_live(room));
    let cdr = world.cdr(room);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!(cdr.talk_ms, 5_000, "time alone is not talk time");
    let parties = cdr.segments.iter().filter(|segment| segment.kind.as_str() == "conference");
    assert_eq!(parties.count(), 4);
}

/// The desired audio of a leg, before its owner applies it.
fn desired_audio(world: &World, call: CallId, leg: LegId) -> Audio {
    let row = world.row(call);
    row.steady_audio(row.leg(leg).expect("the leg is in the call"))
}

#[test]
fn caller_beyond_capacity_hears_the_room_full_prompt() {
    let mut site = site();
    site.rooms.insert("7000".to_string(), RoomSpec::default());
    let out = site.trunks.get_mut(&TrunkName::from("out"));
    out.expect("configured trunk").channels = 30;
    let mut world = World::with_site(site);
    let (room, first) = dial_room(&mut world, 1, "+4930100");
    let others = 1..limits::CONFERENCE_PARTIES;
    let others = others.map(|n| dial_room(&mut world, 2, &format!("+49301{n:02}")).1);
    let participants: Vec<LegId> = others.collect();
    let participants = [vec![first], participants].concat();
    assert_eq!(participants.len(), 20);
    assert_all_connected(&world, room, &participants);
    let Reply::Call { call, leg } = world.invite_at(3, "+4930199", "7000") else {
        panic!("the call is admitted");
    };
    world.set_phase(call, leg, LegPhase::Proposed);
    world.observe(call, vec![answered(leg)]);
    let announcement = Audio::Say(Language::En, Announcement::ConferenceFull);
    assert_eq!(desired_audio(&world, call, leg), announcement);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::Busy);
    assert_all_connected(&world, room, &participants);
    // A slot frees up.
    hang_up(&mut world, room, participants[7]);
    let (_, admitted) = dial_room(&mut world, 3, "+4930199");
    assert!(matches!(leg_audio(&world, room, admitted), Audio::Mix(others) if others.len() == 19));
}

#[test]
fn one_extension_cannot_fill_a_room() {
    for (max_participants, slots) in [(20, limits::ROOM_SLOTS_PER_EXTENSION), (3, 2), (2, 1)] {
        let mut site = site();
        let spec = RoomSpec { max_participants, ..RoomSpec::default() };
        site.rooms.insert("7000".to_string(), spec);
        let mut world = World::with_site(site);
        let (room, _) = dial_room(&mut world, 1, "1001");
        for _ in 0..max_participants {
            dial_room(&mut world, 2, "1001");
        }
        assert_eq!(world.row(room).connected_legs().count(), slots);
        let (call, _) = dial_room(&mut world, 3, "1002");
        assert_eq!(world.cdr(call).joined, Some(room), "room for {max_participants}");
    }
}

#[test]
fn transfer_to_a_full_room_keeps_the_call() {
    let mut world = world_with_rooms(None);
    let (room, _) = dial_room(&mut world, 1, "1003");
    for extension in ["1004", "1005"] {
        dial_room(&mut world, 1, extension);
    }
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "7000");
    assert_eq!(transfer_status(&world, call, callee), Some(486));
    assert_all_connected(&world, call, &[caller, callee]);
    assert_eq!(world.row(room).connected_legs().count(), 3);
}

#[test]
fn join_and_leave_play_tones() {
    let mut world = world_with_rooms(None);
    let (room, first) = dial_room(&mut world, 1, "1001");
    let (_, second) = dial_room(&mut world, 1, "1002");
    let tone_count = |world: &World| world.row(room).join_leave_tones();
    assert_eq!(tone_count(&world), 1);
    // The first participant hears each tone once, then the regular audio again.
    let next_audio = |world: &World, last_tone: u32| {
        let mut observed = world.observed[&room].clone();
        let leg = observed.legs.get_mut(&first).expect("the leg is in the room");
        (leg.last_conference_tone, leg.audio) = (last_tone, Audio::Silence);
        let mut effects = reconcile_plan(Some(&world.row(room)), &observed).into_iter();
        effects.find_map(|effect| match effect {
            Effect::SetAudio(leg, audio) if leg == first => Some(audio),
            _ => None,
        })
    };
    let tone = |kind, count| Some(Audio::ConferenceTone(kind, count));
    assert_eq!(next_audio(&world, 0), tone(ConfirmationTone::Success, 1));
    assert_eq!(next_audio(&world, 1), Some(Audio::Bridge(second)));
    hang_up(&mut world, room, second);
    assert_eq!(tone_count(&world), 2);
    assert_eq!(next_audio(&world, 1), tone(ConfirmationTone::Error, 2));
    assert!(matches!(next_audio(&world, 2), Some(Audio::Music(_))));
    assert_eq!(world.act(Action::Hangup { call: room }), Reply::Done);
    world.run();
    assert!(!world.is_live(room));
}

#[test]
fn room_rejects_after_three_wrong_pins() {
    for is_last_correct in [true, false] {
        let mut world = world_with_rooms(Some("1234"));
        let (call, leg) = dial_room(&mut world, 1, "1001");
        assert_eq!(world.call_state(call), "announcing");
        let dtmf_mode = world.state(|state| state.in_call_dial_mode(&state.calls[&call], leg));
        assert_eq!(dtmf_mode, Some(InCallDtmfMode::Pin("1234".to_string())));
        let prompt = |announcement| Audio::Say(Language::En, announcement);
        assert_eq!(leg_audio(&world, call, leg), prompt(Announcement::PinPrompt));
        let enter_pin = |world: &mut World, is_correct: bool| {
            world.observe(call, vec![Observation::PinEntered { leg, is_correct }]);
        };
        for attempt in 1..limits::PIN_ATTEMPTS {
            enter_pin(&mut world, false);
            world.run();
            let audio = prompt(Announcement::PinWrong(attempt));
            assert_eq!(leg_audio(&world, call, leg), audio);
        }
        enter_pin(&mut world, is_last_correct);
        if !is_last_correct {
            let audio = desired_audio(&world, call, leg);
            assert_eq!(audio, prompt(Announcement::PinRefused));
        }
        world.run();
        let expected_state = if is_last_correct { "conference" } else { "over" };
        assert_eq!(world.call_state(call), expected_state);
    }
    let mut world = world_with_rooms(Some("1234"));
    let (call, _) = dial_room(&mut world, 1, "1001");
    world.advance(limits::PIN_TIMEOUT_MS);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::Rejected);
}

#[test]
fn blind_transfer_joins_a_room() {
    let mut world = world_with_rooms(None);
    let (room, first) = dial_room(&mut world, 2, "1003");
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "7000");
    assert_all_connected(&world, room, &[first, caller]);
    assert!(!world.is_live(call), "the transferor is released");
    let expected = ("1002".to_string(), "7000".to_string(), 200);
    assert_eq!(transfers(&world, call), [expected]);
}

#[test]
fn host_merges_two_calls_into_a_personal_room() {
    let mut world = world_with_rooms(None);
    let (first_call, first, first_line) = establish_call(&mut world, "1001", "1002");
    let (second_call, second_line, second) = establish_call(&mut world, "1002", "1003");
    let other_room = world.call("1004", "7100");
    let room = world.call("1002", "7100");
    let host = world.caller_leg(room);
    refer(&mut world, first_call, first_line, "7100");
    // A REFER within the room must not transfer the only guest away.
    refer(&mut world, room, host, "1005");
    assert_all_connected(&world, room, &[host, first]);
    refer(&mut world, second_call, second_line, "7100");
    assert_all_connected(&world, room, &[host, first, second]);
    let personal_rooms = [host, first].map(|leg| {
        world.state(|state| {
            let call = &state.calls[&room];
            state.personal_room(call, call.leg(leg)?)
        })
    });
    assert_eq!(personal_rooms, [Some("7100".to_string()), None]);
    assert!(!world.is_live(first_call) && !world.is_live(second_call));
    let other_host = world.caller_leg(other_room);
    assert!(matches!(leg_audio(&world, other_room, other_host), Audio::Music(_)));
    hang_up(&mut world, room, host);
    assert_all_connected(&world, room, &[first, second]);
    hang_up(&mut world, room, first);
    assert!(!world.is_live(room), "the room ends when only one guest is left");
}

#[test]
fn only_the_host_transfers_into_a_personal_room() {
    let mut world = world_with_rooms(None);
    // An external caller has no extension, and so no personal room.
    let external = world.invite_at(1, "+4930123", "7100");
    assert_eq!(external, Reply::CallRefused(Cause::FORBIDDEN));
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    let room = world.call("1003", "7100");
    let host = world.caller_leg(room);
    refer(&mut world, call, callee, "7100");
    assert_eq!(transfer_status(&world, call, callee), Some(480), "the transferor's own room is empty");
    assert_all_connected(&world, call, &[caller, callee]);
    assert!(matches!(leg_audio(&world, room, host), Audio::Music(_)));
    let (call, transferor, guest) = establish_call(&mut world, "1003", "1004");
    let transfer = Action::Transfer { call, to: "7100".to_string(), by: Some(Extension::from("1003")) };
    let reply = world.act(transfer);
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
    world.run();
    assert_all_connected(&world, call, &[transferor, guest]);
    refer(&mut world, call, transferor, "7100");
    assert_all_connected(&world, room, &[host, guest]);
}

#[test]
fn room_cannot_be_entered_by_monitoring_or_invitation() {
    let mut world = world_with_rooms(Some("1234"));
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    world.phones.insert("sip:1006@desk".into(), Phone::Answers);
    let monitor =
        Action::Monitor { call, extension: Extension::from("1006"), mode: MonitorMode::Listen, whisper_to: None };
    assert_eq!(world.act(monitor.clone()), Reply::Done);
    world.run();
    assert_eq!(world.row(call).monitors.len(), 1);
    refer(&mut world, call, callee, "7000");
    let pin_entered = Observation::PinEntered { leg: caller, is_correct: true };
    world.observe(call, vec![pin_entered]);
    world.run();
    assert_eq!(world.row(call).room(), Some("7000"));
    assert!(world.row(call).monitors.is_empty(), "the monitor is dropped");
    let invite = Action::Conference { call, to: Some("1006".to_string()), by: None };
    for action in [monitor, invite] {
        let reply = world.act(action);
        assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
    }
}

#[test]
fn room_survives_failover() {
    let mut world = world_with_rooms(None);
    let (room, first) = dial_room(&mut world, 1, "1001");
    let (_, second) = dial_room(&mut world, 2, "1002");
    let (_, third) = dial_room(&mut world, 3, "1003");
    let owner = world.row(room).owner;
    world.node_down(owner.0, 1);
    world.run();
    assert_all_connected(&world, room, &[first, second, third]);
    world.end_leg(room, first, Cause::NO_RESPONSE);
    assert_all_connected(&world, room, &[second, third]);
}
