//! Moderated conference rooms.

use strowger_model::call::Disposition;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::Observation;
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;
use strowger_model::site::RoomSpec;

use crate::harness::{World, held, site};
use crate::pbx::consult::dial_in_call;
use crate::pbx::transfer::{hang_up, leg_audio, refer};

fn world_with_room(wait_for_moderator: bool, end_with_moderator: bool) -> World {
    let mut site = site();
    let room = RoomSpec {
        moderator_pin: Some("99".into()),
        wait_for_moderator,
        end_with_moderator,
        max_participants: 3,
        ..RoomSpec::default()
    };
    site.rooms.insert("7000".into(), room);
    World::with_site(site)
}

pub fn join_room(world: &mut World, from: &str, is_moderator: bool) -> (CallId, LegId) {
    let call = world.call(from, "7000");
    let leg = world.caller_leg(call);
    let pin_entered = if is_moderator {
        Observation::ModeratorPinEntered { leg }
    } else {
        Observation::PinEntered { leg, is_correct: true }
    };
    world.observe(call, vec![pin_entered]);
    world.run();
    (call, leg)
}

fn mix(legs: &[LegId]) -> Audio {
    Audio::Mix(legs.iter().copied().collect())
}

#[test]
fn participants_wait_while_no_moderator_is_present() {
    let mut world = world_with_room(true, false);
    let (room, participant) = join_room(&mut world, "1001", false);
    let (_, second_participant) = join_room(&mut world, "+4930123", false);
    refer(&mut world, room, participant, "4999");
    assert!(matches!(leg_audio(&world, room, second_participant), Audio::Music(_)));
    let (third, _) = join_room(&mut world, "1003", false);
    assert_eq!(world.cdr(third).disposition, Disposition::Busy, "the last seat is reserved");
    let (_, moderator) = join_room(&mut world, "1004", true);
    assert_eq!(leg_audio(&world, room, participant), mix(&[second_participant, moderator]));
    dial_in_call(&mut world, room, moderator, "*2");
    hang_up(&mut world, room, moderator);
    assert!(matches!(leg_audio(&world, room, participant), Audio::Music(_)));
    assert!(world.row(room).moderation().is_some_and(|room| !room.is_locked));
}

#[test]
fn last_moderator_leaving_ends_the_conference_despite_hold() {
    let mut world = world_with_room(false, true);
    let (room, first) = join_room(&mut world, "1001", true);
    let (_, second) = join_room(&mut world, "1002", true);
    let (_, guest) = join_room(&mut world, "1003", false);
    hang_up(&mut world, room, first);
    assert_eq!(leg_audio(&world, room, guest), mix(&[second]));
    world.observe(room, vec![held(guest, true)]);
    hang_up(&mut world, room, second);
    world.advance(limits::FINAL_PROMPT_MS);
    assert!(!world.is_live(room));
}

#[test]
fn keypad_controls_need_a_moderator_and_survive_failover() {
    let mut world = world_with_room(false, false);
    let (room, participant) = join_room(&mut world, "1001", false);
    let (_, moderator) = join_room(&mut world, "+4930123", true);
    for code in ["*2", "*3", "*5", "*1"] {
        dial_in_call(&mut world, room, participant, code);
    }
    let (_, second_participant) = join_room(&mut world, "1002", false);
    assert_eq!(leg_audio(&world, room, moderator), mix(&[second_participant]));
    dial_in_call(&mut world, room, participant, "*1");
    for code in ["*2", "*3", "*5"] {
        dial_in_call(&mut world, room, moderator, code);
    }
    world.node_down(world.row(room).owner.0, 1);
    world.run();
    dial_in_call(&mut world, room, participant, "*1");
    assert_eq!(leg_audio(&world, room, moderator), mix(&[]));
    assert_eq!(leg_audio(&world, room, participant), mix(&[moderator]));
    let (rejoin, _) = join_room(&mut world, "1002", false);
    assert_eq!(world.cdr(rejoin).disposition, Disposition::Rejected);
    let (_, other) = join_room(&mut world, "1003", true);
    dial_in_call(&mut world, room, other, "*5");
    assert_eq!(leg_audio(&world, room, moderator), mix(&[participant, other]));
}

#[test]
fn optional_pin_timeout_joins_as_a_participant() {
    let mut world = world_with_room(true, false);
    let call = world.call("1001", "7000");
    world.advance(limits::PIN_TIMEOUT_MS);
    assert!(world.row(call).moderation().is_some_and(|room| room.is_waiting));
}
