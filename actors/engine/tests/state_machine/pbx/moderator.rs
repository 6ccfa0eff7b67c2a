//! Moderated conference rooms.

use strowger_model::call::Disposition;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::Observation;
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;
use strowger_model::site::RoomSpec;

use crate::harness::{World, held, site};
use crate::pbx::consult::dials;
use crate::pbx::transfer::{hangs_up, hears, refer};

fn office(wait_for_moderator: bool, end_with_moderator: bool) -> World {
    let mut site = site();
    let room = RoomSpec {
        moderator_pin: Some("99".into()),
        wait_for_moderator,
        end_with_moderator,
        people: 3,
        ..RoomSpec::default()
    };
    site.rooms.insert("7000".into(), room);
    World::with_site(site)
}

pub fn enters(world: &mut World, from: &str, is_moderator: bool) -> (CallId, LegId) {
    let call = world.call(from, "7000");
    let leg = world.caller_leg(call);
    let typed = if is_moderator {
        Observation::ModeratorPinTyped { leg }
    } else {
        Observation::PinTyped { leg, is_right: true }
    };
    world.observe(call, vec![typed]);
    world.run();
    (call, leg)
}

fn mix(legs: &[LegId]) -> Audio {
    Audio::Mix(legs.iter().copied().collect())
}

#[test]
fn participants_wait_while_no_moderator_is_present() {
    let mut world = office(true, false);
    let (room, one) = enters(&mut world, "1001", false);
    let (_, two) = enters(&mut world, "+4930123", false);
    refer(&mut world, room, one, "4999");
    assert!(matches!(hears(&world, room, two), Audio::Music(_)));
    let (third, _) = enters(&mut world, "1003", false);
    assert_eq!(world.cdr(third).disposition, Disposition::Busy, "the last seat is reserved");
    let (_, moderator) = enters(&mut world, "1004", true);
    assert_eq!(hears(&world, room, one), mix(&[two, moderator]));
    dials(&mut world, room, moderator, "*2");
    hangs_up(&mut world, room, moderator);
    assert!(matches!(hears(&world, room, one), Audio::Music(_)));
    assert!(world.row(room).moderation().is_some_and(|room| !room.is_locked));
}

#[test]
fn the_last_moderator_ends_the_conference_even_for_a_phone_on_hold() {
    let mut world = office(false, true);
    let (room, first) = enters(&mut world, "1001", true);
    let (_, second) = enters(&mut world, "1002", true);
    let (_, guest) = enters(&mut world, "1003", false);
    hangs_up(&mut world, room, first);
    assert_eq!(hears(&world, room, guest), mix(&[second]));
    world.observe(room, vec![held(guest, true)]);
    hangs_up(&mut world, room, second);
    world.advance(limits::FINAL_PROMPT_MS);
    assert!(!world.is_live(room));
}

#[test]
fn keypad_controls_need_a_moderator_and_survive_failover() {
    let mut world = office(false, false);
    let (room, one) = enters(&mut world, "1001", false);
    let (_, moderator) = enters(&mut world, "+4930123", true);
    for code in ["*2", "*3", "*5", "*1"] {
        dials(&mut world, room, one, code);
    }
    let (_, two) = enters(&mut world, "1002", false);
    assert_eq!(hears(&world, room, moderator), mix(&[two]));
    dials(&mut world, room, one, "*1");
    for code in ["*2", "*3", "*5"] {
        dials(&mut world, room, moderator, code);
    }
    world.node_down(world.row(room).owner.0, 1);
    world.run();
    dials(&mut world, room, one, "*1");
    assert_eq!(hears(&world, room, moderator), mix(&[]));
    assert_eq!(hears(&world, room, one), mix(&[moderator]));
    let (again, _) = enters(&mut world, "1002", false);
    assert_eq!(world.cdr(again).disposition, Disposition::Rejected);
    let (_, other) = enters(&mut world, "1003", true);
    dials(&mut world, room, other, "*5");
    assert_eq!(hears(&world, room, moderator), mix(&[one, other]));
}

#[test]
fn silence_at_an_optional_pin_enters_as_a_participant() {
    let mut world = office(true, false);
    let call = world.call("1001", "7000");
    world.advance(limits::PIN_TYPED_MS);
    assert!(world.row(call).moderation().is_some_and(|room| room.is_waiting));
}
