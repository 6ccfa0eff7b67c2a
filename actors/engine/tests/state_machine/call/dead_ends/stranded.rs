//! Callers stranded by a failed transfer or an unresponsive phone.

use strowger_model::call::join::OtherLeg;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::Command;
use strowger_model::ids::{CallId, LegId};
use strowger_model::ivr::announcement::CallFailure;

use super::{add_mailbox, failure_announcement};
use crate::call::attended_transfer::attended_transfer;
use crate::harness::{World, held, site};
use crate::pbx::transfer::{establish_call, hang_up, leg_audio, phones, refer, transfer_status};

fn set_hold(world: &mut World, call: CallId, leg: LegId, is_held: bool) {
    world.observe(call, vec![held(leg, is_held)]);
    world.run();
}

fn fail_attended_transfer(world: &mut World, call: CallId, leg: LegId) {
    set_hold(world, call, leg, true);
    attended_transfer(world, (call, leg), (OtherLeg::UNKNOWN.call, OtherLeg::UNKNOWN.leg));
    assert_eq!(transfer_status(world, call, leg), Some(481));
}

#[test]
fn failed_transfer_recalls_transferor_who_hung_up_on_held_caller() {
    for (is_attended, delay_ms) in [(true, 100), (true, 20_000), (false, 20_000)] {
        let mut world = phones();
        let (call, caller, reception) = establish_call(&mut world, "1001", "1002");
        if is_attended {
            fail_attended_transfer(&mut world, call, reception);
        } else {
            set_hold(&mut world, call, reception, true);
            refer(&mut world, call, reception, "1999");
        }
        world.advance(delay_ms);
        hang_up(&mut world, call, reception);
        let recall = world.leg_at(call, "sip:1002@desk");
        world.answer_leg(call, recall);
        assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(recall));
    }
}

#[test]
fn deliberate_hangup_of_a_held_call_ends_it() {
    for has_resumed in [false, true] {
        let mut world = phones();
        let (call, caller, reception) = establish_call(&mut world, "1001", "1002");
        if has_resumed {
            fail_attended_transfer(&mut world, call, reception);
            set_hold(&mut world, call, reception, false);
        }
        set_hold(&mut world, call, reception, true);
        hang_up(&mut world, call, reception);
        assert!(!world.is_live(call));
        assert!(!matches!(world.audio_before_bye[&caller], Audio::Say(..)));
    }
}

#[test]
fn phone_failure_is_announced_to_the_caller() {
    for (is_held, caller_tried_transfer) in [(false, false), (true, false), (false, true)] {
        let mut world = phones();
        let (call, caller, reception) = establish_call(&mut world, "1001", "1002");
        if caller_tried_transfer {
            refer(&mut world, call, caller, "1999");
        }
        set_hold(&mut world, call, reception, is_held);
        world.end_leg(call, reception, Cause::NO_RESPONSE);
        assert_eq!(world.audio_before_bye[&caller], failure_announcement(CallFailure::Other));
        let cdr = world.cdr(call);
        assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 10_000));
    }
}

#[test]
fn phone_failure_sends_the_caller_to_voicemail() {
    let mut site = site();
    add_mailbox(&mut site, "1001");
    let mut world = crate::ivr::menu::world(site);
    let (call, _, reception) = establish_call(&mut world, "+4930555", "1001");
    set_hold(&mut world, call, reception, true);
    world.end_leg(call, reception, Cause::NO_RESPONSE);
    assert_eq!(world.row(call).menus[0].script.to_string(), "mailbox:1001");
    world.advance(1_000);
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).talk_ms, 10_000);
}

#[test]
fn feature_level_2_clears_a_stranded_call() {
    for cause in [Cause::NORMAL, Cause::NO_RESPONSE] {
        let mut world = World::empty();
        for node in 1..=3 {
            world.node_up(node, 1);
        }
        world.propose(Command::RaiseLevel { level: 2 });
        world.apply_site(site(), 0);
        world.register("1002", "desk", 3_600);
        let (call, caller, reception) = establish_call(&mut world, "1001", "1002");
        fail_attended_transfer(&mut world, call, reception);
        world.advance(20_000);
        world.end_leg(call, reception, cause);
        assert!(!world.is_live(call));
        assert!(!matches!(world.audio_before_bye[&caller], Audio::Say(..)));
    }
}
