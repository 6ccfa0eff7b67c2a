//! Leg recovery for phones that lose their SIP dialog during a re-INVITE failover.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::{Action, Observation, Reply};
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits::LEG_RECOVERY_MS;
use strowger_model::pbx::forwarding::ForwardWhen;
use strowger_model::site::{FailoverMode, RecordRule};

use crate::acd::callback;
use crate::crm::customers;
use crate::harness::{World, site};
use crate::outbound::tasks;
use crate::pbx::consult::dial_in_call;
use crate::pbx::forwarding;
use crate::pbx::transfer::{establish_call, hang_up, leg_audio, phones};

/// Sets up a recorded queue call that Amy has answered. Returns the call, the caller's leg and Amy's leg.
fn queue_call() -> (World, CallId, LegId, LegId) {
    let mut site = site();
    site.failover = FailoverMode::Reinvite;
    for queue in site.queues.values_mut() {
        queue.record = Some(RecordRule::Always);
    }
    let mut world = World::with_site(site);
    for extension in ["1001", "1002", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world.sign_in("amy");
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    world.advance(10_000);
    let (caller, amy) = (world.caller_leg(call), world.far_leg(call));
    (world, call, caller, amy)
}

fn lose_dialog(world: &mut World, call: CallId, leg: LegId) {
    assert_eq!(world.observe(call, vec![Observation::DialogLost { leg }]), Reply::Done);
    world.run();
}

fn assert_music(world: &World, call: CallId, leg: LegId) {
    let audio = leg_audio(world, call, leg);
    assert!(matches!(audio, Audio::Music(_)), "{audio:?}");
}

fn assert_counted_once(world: &World, call: CallId) {
    let queue = world.queue_stats("support");
    assert_eq!((queue.entered, queue.answered, queue.departures(), queue.missed), (1, 1, 1, 0));
    assert_eq!(world.cdrs().len(), 1);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn only_phones_in_reinvite_mode_are_recovered() {
    let eligible = |world: &World, call: CallId| -> Vec<bool> {
        let row = world.row(call);
        world.state(|state| row.legs.iter().map(|leg| state.can_recover_leg(&row, leg)).collect())
    };
    let (world, call, ..) = queue_call();
    assert_eq!(eligible(&world, call), [false, true]);
    let mut world = phones();
    let (call, ..) = establish_call(&mut world, "1001", "1002");
    assert_eq!(eligible(&world, call), [false, false]);
}

#[test]
fn caller_is_held_until_the_agent_leg_recovers() {
    let (mut world, call, caller, amy) = queue_call();
    let recorded = world.observed[&call].recorded_legs.clone();
    lose_dialog(&mut world, call, amy);
    assert_music(&world, call, caller);
    world.advance(LEG_RECOVERY_MS - 1);
    world.answer_leg(call, amy);
    world.advance(LEG_RECOVERY_MS);
    assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(amy));
    assert_eq!(world.agent("amy"), AgentState::Talking);
    assert!(recorded.is_some() && recorded == world.observed[&call].recorded_legs);
    hang_up(&mut world, call, amy);
    assert_counted_once(&world, call);
    assert_eq!(world.agent_stats("amy").answered, 1);
}

#[test]
fn requeued_caller_counts_once() {
    for is_served in [true, false] {
        let (mut world, call, _, amy) = queue_call();
        let recording = |world: &World| world.observed[&call].recorded_legs.as_ref().map(|legs| legs.recording);
        let before = recording(&world);
        lose_dialog(&mut world, call, amy);
        world.advance(LEG_RECOVERY_MS);
        assert_eq!(world.call_state(call), "queued");
        if is_served {
            world.sign_in("bob");
            world.agent_answers(call);
            assert_eq!(world.agent_stats("bob").answered, 1);
            assert_eq!(recording(&world), before);
        }
        world.caller_hangs_up(call);
        assert_counted_once(&world, call);
    }
}

#[test]
fn requeued_caller_precedes_higher_priorities() {
    let (mut world, call, _, amy) = queue_call();
    let vip = world.call("anonymous", "4008");
    assert_eq!(world.act(Action::Prioritize { call: vip, weight: 500 }), Reply::Done);
    lose_dialog(&mut world, call, amy);
    world.end_leg(call, amy, Cause::NO_RESPONSE);
    world.sign_in("bob");
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
}

#[test]
fn hangup_during_recovery_ends_the_call() {
    for by in ["agent", "caller", "command"] {
        let (mut world, call, caller, amy) = queue_call();
        lose_dialog(&mut world, call, amy);
        match by {
            "agent" => hang_up(&mut world, call, amy),
            "caller" => hang_up(&mut world, call, caller),
            _ => assert_eq!(world.act(Action::Hangup { call }), Reply::Done),
        }
        world.run();
        assert_counted_once(&world, call);
    }
}

#[test]
fn hold_by_command_survives_recovery() {
    let (mut world, call, caller, amy) = queue_call();
    let hold = |on| Action::Hold { call, on, agent: None };
    assert_eq!(world.act(hold(true)), Reply::Done);
    lose_dialog(&mut world, call, amy);
    assert_ne!(world.act(hold(false)), Reply::Done);
    world.answer_leg(call, amy);
    assert_music(&world, call, caller);
    assert_eq!(world.act(hold(false)), Reply::Done);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn second_failover_restarts_the_grace_period() {
    let (mut world, call, caller, amy) = queue_call();
    lose_dialog(&mut world, call, amy);
    world.advance(LEG_RECOVERY_MS - 1);
    let owner = world.row(call).owner.0;
    world.node_down(owner, 1);
    world.reconcile();
    lose_dialog(&mut world, call, amy);
    world.advance(LEG_RECOVERY_MS - 1);
    world.answer_leg(call, amy);
    assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(amy));
}

#[test]
fn consultation_resumes_or_falls_back_to_the_surviving_leg() {
    for lost in [[false, false], [true, false], [false, true], [true, true]] {
        let (mut world, call, caller, amy) = queue_call();
        dial_in_call(&mut world, call, amy, "*2");
        dial_in_call(&mut world, call, amy, "1006");
        let colleague = world.leg_at(call, "sip:1006@desk");
        world.answer_leg(call, colleague);
        for (leg, stays_lost) in [amy, colleague].into_iter().zip(lost) {
            lose_dialog(&mut world, call, leg);
            if !stays_lost {
                world.answer_leg(call, leg);
            }
        }
        assert_music(&world, call, caller);
        world.advance(LEG_RECOVERY_MS);
        match lost {
            [false, false] => assert_eq!(leg_audio(&world, call, amy), Audio::Bridge(colleague)),
            [true, false] => assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(colleague)),
            [false, true] => assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(amy)),
            [true, true] => assert_eq!(world.call_state(call), "queued"),
        }
    }
}

#[test]
fn direct_call_follows_no_answer_forwarding() {
    let mut world = phones();
    forwarding::set_forwards(&mut world, "1002", &[(ForwardWhen::NoAnswer, "1003")]);
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    lose_dialog(&mut world, call, callee);
    world.advance(LEG_RECOVERY_MS);
    let next = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, next);
    assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(next));
}

#[test]
fn campaign_customer_is_requeued_in_the_campaign_queue() {
    let mut world = tasks::world_with(|_, campaign| campaign.queue = Some("support".into()));
    tasks::add(&mut world, customers::LEE);
    let call = tasks::start_task(&mut world, "amy");
    tasks::answer_agent_leg(&mut world, call, "1001");
    let (amy, customer) = (world.caller_leg(call), tasks::customer_leg(&world, call));
    world.answer_leg(call, customer);
    lose_dialog(&mut world, call, amy);
    world.answer_leg(call, amy);
    assert_eq!(leg_audio(&world, call, customer), Audio::Bridge(amy));
    lose_dialog(&mut world, call, amy);
    world.advance(LEG_RECOVERY_MS);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    world.agent_answers(call);
    hang_up(&mut world, call, customer);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
    assert_eq!(world.queue_stats("support").entered, 0);
    tasks::check_counts(&world);
}

#[test]
fn callback_customer_is_requeued_and_not_called_again() {
    let mut world = callback::world();
    world.register("1005", "desk", 36_000);
    let origin = callback::request_callback(&mut world, "1005");
    callback::sign_in_bob(&mut world);
    let call = callback::current_attempt(&world, origin).expect("Bob is free");
    let customer = world.leg_at(call, "sip:1005@desk");
    world.answer_leg(call, customer);
    world.agent_answers(call);
    let bob = world.far_leg(call);
    lose_dialog(&mut world, call, bob);
    world.advance(LEG_RECOVERY_MS);
    assert_eq!(world.call_state(call), "queued");
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
    assert!(world.state(|state| state.callbacks.is_empty()));
}
