//! Maximum call duration.

use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, ConfirmationTone, Disposition};

use crate::harness::{World, site};
use crate::pbx::transfer::{establish_call, leg_audio, refer};

fn world(max_call_ms: u64) -> World {
    let mut site = site();
    site.max_call_ms = max_call_ms;
    let mut world = World::with_site(site);
    for extension in ["1005", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world
}

#[test]
fn transferred_call_is_warned_and_ends_at_the_limit() {
    let mut world = world(120_000);
    let (call, near, far) = establish_call(&mut world, "+4930555001", "1005");
    // `establish_call` has already advanced the clock by 10 s.
    world.advance(50_000);
    refer(&mut world, call, far, "1006");
    let third = world.leg_at(call, "sip:1006@desk");
    world.answer_leg(call, third);
    world.advance(30_500);
    assert_eq!(leg_audio(&world, call, near), Audio::Tone(ConfirmationTone::Error));
    world.advance(29_000);
    assert_eq!(leg_audio(&world, call, near), Audio::Bridge(third));
    world.advance(1_000);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.cause), (Disposition::Answered, Cause::MAX_DURATION));
}

#[test]
fn emergency_calls_and_callbacks_are_unlimited() {
    let mut world = world(7_200_000);
    for (from, to) in [("1005", "112"), ("+4930555001", "1005")] {
        world.register("1005", "desk", 3_600);
        let (call, ..) = establish_call(&mut world, from, to);
        world.advance(7_300_000);
        assert_eq!(world.call_state(call), "bridged", "{to}");
        world.caller_hangs_up(call);
    }
}
