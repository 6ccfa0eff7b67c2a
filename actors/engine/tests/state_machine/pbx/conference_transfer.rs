//! Attended transfer into a conference room.

use strowger_model::command::{Action, Observation, Reply};
use strowger_model::ids::{CallId, Extension, LegId};
use strowger_model::limits;
use strowger_model::site::RoomSpec;

use crate::call::attended_transfer::attended_transfer;
use crate::harness::{World, site};
use crate::pbx::ad_hoc_conference::assert_all_connected;
use crate::pbx::consult::dial_in_call;
use crate::pbx::moderator::join_room;
use crate::pbx::transfer::{establish_call, hang_up, transfer_status, transfers};

fn world_with_room(is_moderated: bool) -> World {
    let mut site = site();
    let room = RoomSpec {
        pin: Some("1234".into()),
        moderator_pin: is_moderated.then(|| "99".into()),
        wait_for_moderator: is_moderated,
        end_with_moderator: is_moderated,
        max_participants: 3,
        ..RoomSpec::default()
    };
    site.rooms.insert("7000".into(), room);
    let mut world = World::with_site(site);
    world.register("1002", "desk", 3_600);
    world
}

fn enter_pin(world: &mut World, call: CallId, leg: LegId) {
    world.observe(call, vec![Observation::PinEntered { leg, is_correct: true }]);
    world.run();
}

fn participants(world: &World, room: CallId) -> Vec<LegId> {
    let row = world.row(room);
    assert_eq!(row.room(), Some("7000"));
    let live = row.legs.iter().filter(|leg| leg.is_live()).count();
    let legs: Vec<LegId> = row.connected_legs().map(|leg| leg.id).collect();
    assert_eq!(legs.len(), live);
    legs
}

#[test]
fn transferee_replaces_transferor_in_room_via_refer_or_api_in_either_order() {
    for (at, waiting) in [(1, 0), (1, 1), (1, 2), (2, 0), (2, 1), (2, 2)] {
        for (is_reversed, by_api) in [(false, false), (true, false), (false, true), (true, true)] {
            let mut world = world_with_room(false);
            let (call, guest, transferor) = establish_call(&mut world, "1001", "1002");
            let mut entered = Vec::new();
            for from in ["1003", "1004"].into_iter().take(waiting).chain(["1002"]) {
                let Reply::Call { call, leg } = world.invite_at(at, from, "7000") else {
                    panic!("{from} may dial the room");
                };
                world.run();
                enter_pin(&mut world, call, leg);
                entered.push((call, leg));
            }
            let room = entered[0].0;
            let (_, room_leg) = entered.pop().expect("the transferor has entered");
            let mut pair = [(call, transferor), (room, room_leg)];
            if is_reversed {
                pair.reverse();
            }
            if by_api {
                let action = Action::Connect { call: pair[0].0, consult: pair[1].0, by: Extension::from("1002") };
                assert_eq!(world.act(action), Reply::Done);
                world.run();
            } else {
                attended_transfer(&mut world, pair[0], pair[1]);
            }
            assert_eq!(world.cdr(call).joined, Some(room));
            assert_eq!(transfers(&world, call), [("1002".to_string(), "7000".to_string(), 200)]);
            world.node_down(world.row(room).owner.0, 1);
            world.run();
            let expected: Vec<LegId> = entered.iter().map(|entry| entry.1).chain([guest]).collect();
            assert_eq!(participants(&world, room), expected);
            if waiting > 0 {
                assert_all_connected(&world, room, &expected);
            }
        }
    }
}

#[test]
fn party_transferred_by_moderator_waits_as_ordinary_participant() {
    let mut world = world_with_room(true);
    let (call, guest, transferor) = establish_call(&mut world, "1001", "1002");
    let (room, room_leg) = join_room(&mut world, "1002", true);
    attended_transfer(&mut world, (call, transferor), (room, room_leg));
    world.advance(limits::FINAL_PROMPT_MS);
    assert_eq!(participants(&world, room), [guest]);
    let row = world.row(room);
    let moderation = row.moderation().expect("the room is moderated");
    assert!(moderation.is_waiting && !moderation.participants[&guest].is_moderator);
}

#[test]
fn rejected_transfer_keeps_both_calls() {
    let mut world = world_with_room(true);
    let (call, guest, transferor) = establish_call(&mut world, "1001", "1002");
    let (room, room_leg) = join_room(&mut world, "1002", true);
    let (_, participant) = join_room(&mut world, "1003", false);
    let (_, second_participant) = join_room(&mut world, "1004", false);
    attended_transfer(&mut world, (room, participant), (call, transferor));
    assert_eq!(transfer_status(&world, room, participant), Some(603), "another party's call");
    attended_transfer(&mut world, (call, transferor), (room, room_leg));
    assert_eq!(transfer_status(&world, call, transferor), Some(486), "the reserved seat");
    hang_up(&mut world, room, second_participant);
    dial_in_call(&mut world, room, room_leg, "*2");
    attended_transfer(&mut world, (room, room_leg), (call, transferor));
    assert_eq!(transfer_status(&world, room, room_leg), Some(486), "locked");
    assert_eq!(participants(&world, room), [room_leg, participant]);
    assert_all_connected(&world, call, &[guest, transferor]);
}

#[test]
fn feature_code_sends_the_transferee_to_the_pin_prompt() {
    let mut world = world_with_room(false);
    let (room, first) = join_room(&mut world, "1003", false);
    let (call, guest, transferor) = establish_call(&mut world, "1001", "1002");
    dial_in_call(&mut world, call, transferor, "*2");
    dial_in_call(&mut world, call, transferor, "7000");
    assert_eq!(participants(&world, room), [first]);
    enter_pin(&mut world, call, guest);
    assert_all_connected(&world, room, &[first, guest]);
}
