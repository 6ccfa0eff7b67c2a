//! Ad hoc conferences.

use std::collections::BTreeSet;

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::{Action, Rejection, Reply};
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;

use crate::harness::{World, expect_rejection, held};
use crate::pbx::consult::dial_in_call;
use crate::pbx::transfer::{establish_call, hang_up, leg_audio, phones, refer, transfers};

/// Asserts that these legs hear each other and nothing else.
pub fn assert_all_connected(world: &World, call: CallId, legs: &[LegId]) {
    let all: BTreeSet<LegId> = legs.iter().copied().collect();
    for leg in legs {
        let mut others = all.clone();
        others.remove(leg);
        let expected = match legs {
            [_, _] => Audio::Bridge(*others.first().expect("one other leg")),
            _ => Audio::Mix(others),
        };
        assert_eq!(leg_audio(world, call, *leg), expected);
    }
}

/// Starts a consultation with 1003, who answers. Returns the consulted leg.
fn consult_colleague(world: &mut World, call: CallId, initiator: LegId) -> LegId {
    dial_in_call(world, call, initiator, "*2");
    dial_in_call(world, call, initiator, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    third
}

fn conference_action(call: CallId, to: Option<&str>) -> Action {
    Action::Conference { call, to: to.map(str::to_string), by: None }
}

#[test]
fn three_way_call_continues_when_any_party_leaves() {
    for leaver in 0..3 {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        let third = consult_colleague(&mut world, call, callee);
        world.advance(5_000);
        dial_in_call(&mut world, call, callee, "*3");
        let all = [caller, callee, third];
        assert_eq!(world.call_state(call), "conference");
        assert_all_connected(&world, call, &all);
        world.advance(5_000);
        hang_up(&mut world, call, all[leaver]);
        assert_eq!(world.call_state(call), "bridged");
        let remaining: Vec<LegId> = all.into_iter().filter(|leg| *leg != all[leaver]).collect();
        assert_all_connected(&world, call, &remaining);
        // The call ends immediately, without a recall.
        hang_up(&mut world, call, remaining[0]);
        assert!(!world.is_live(call), "{leaver}");
        let cdr = world.cdr(call);
        assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 20_000));
        let segment_kinds: Vec<&str> = cdr.segments.iter().map(|segment| segment.kind.as_str()).collect();
        let conference_segments = ["conference"; 3];
        let before = ["ring", "talk", "hold", "ring", "consult"];
        assert_eq!(segment_kinds, [&before[..], &conference_segments, &["talk"]].concat());
        let first = ("1002".to_string(), "1003".to_string(), 200);
        assert_eq!(transfers(&world, call)[0], first);
    }
}

#[test]
fn hold_in_a_conference_silences_only_the_holder() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    let third = consult_colleague(&mut world, call, callee);
    assert_eq!(world.act(conference_action(call, None)), Reply::Done);
    world.run();
    world.observe(call, vec![held(callee, true)]);
    world.run();
    assert_eq!(world.call_state(call), "conference");
    assert_eq!(leg_audio(&world, call, callee), Audio::Silence);
    for (leg, other) in [(caller, third), (third, caller)] {
        assert_eq!(leg_audio(&world, call, leg), Audio::Mix([other].into()));
    }
    // With two parties left, it becomes an ordinary hold.
    hang_up(&mut world, call, third);
    assert_eq!(world.call_state(call), "held");
    assert!(matches!(leg_audio(&world, call, caller), Audio::Music(_)));
    world.observe(call, vec![held(callee, false)]);
    world.run();
    assert_all_connected(&world, call, &[caller, callee]);
}

#[test]
fn conference_continues_after_agent_or_customer_leaves() {
    for customer_leaves in [false, true] {
        let mut world = World::with_agents(&["amy"]);
        let call = world.call("anonymous", "4008");
        world.agent_answers(call);
        let (caller, amy) = (world.caller_leg(call), world.far_leg(call));
        world.advance(10_000);
        let third = consult_colleague(&mut world, call, amy);
        dial_in_call(&mut world, call, amy, "*3");
        assert_eq!(world.agent("amy"), AgentState::Talking);
        world.advance(5_000);
        let (first, second) = if customer_leaves { (caller, amy) } else { (amy, caller) };
        hang_up(&mut world, call, first);
        assert_all_connected(&world, call, &[second, third]);
        world.advance(5_000);
        hang_up(&mut world, call, third);
        assert_eq!(world.agent("amy"), AgentState::WrapUp);
        let stats = world.agent_stats("amy");
        assert_eq!(stats.talk_ms + stats.hold_ms, 15_000, "only time with the customer counts");
        assert_eq!(stats.transfers, u64::from(!customer_leaves));
        let cdr = world.cdr(call);
        assert_eq!((cdr.talk_ms, cdr.agent.is_some()), (20_000, true));
    }
}

#[test]
fn parties_are_dialled_into_a_conference() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    // An unanswered invitation leaves the call unchanged.
    assert_eq!(world.act(conference_action(call, Some("1003"))), Reply::Done);
    world.run();
    assert_all_connected(&world, call, &[caller, callee]);
    world.advance(limits::TRANSFER_RING_MS);
    world.run();
    assert_eq!(world.call_state(call), "bridged");
    let mut parties = vec![caller, callee];
    for extension in ["1003", "1004", "1005"] {
        assert_eq!(world.act(conference_action(call, Some(extension))), Reply::Done);
        world.run();
        let leg = world.leg_at(call, &format!("sip:{extension}@desk"));
        world.answer_leg(call, leg);
        parties.push(leg);
        assert_all_connected(&world, call, &parties);
    }
    let refused = world.act(conference_action(call, Some("1003")));
    let reason = format!("1003 does not join {call}: it leads to a party of this call");
    assert_eq!(expect_rejection(&refused), &Rejection::Conflict(reason));
    let to_queue = world.act(conference_action(call, Some("4008")));
    assert!(matches!(expect_rejection(&to_queue), Rejection::Conflict(_)));
    assert_all_connected(&world, call, &parties);
    for _ in 0..3 {
        hang_up(&mut world, call, parties.remove(0));
        assert_all_connected(&world, call, &parties);
    }
    hang_up(&mut world, call, parties[0]);
    assert!(!world.is_live(call));
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn invited_phone_does_not_keep_ringing() {
    for case in ["node failure", "*2", "a transfer"] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        assert_eq!(world.act(conference_action(call, Some("1003"))), Reply::Done);
        world.run();
        world.advance(10_000);
        let third = world.leg_at(call, "sip:1003@desk");
        match case {
            "node failure" => {
                let owner = world.row(call).owner;
                world.node_down(owner.0, 1);
                world.run();
                let redialled = world.leg_at(call, "sip:1003@desk");
                assert_ne!(redialled, third, "redialled on a new leg");
                world.advance(limits::TRANSFER_RING_MS);
                world.run();
                assert_all_connected(&world, call, &[caller, callee]);
            }
            "*2" => dial_in_call(&mut world, call, callee, "*2"),
            _ => refer(&mut world, call, callee, "1004"),
        }
        let ringing = world.row(call).legs.into_iter().filter(|leg| {
            let target = leg.target.as_ref();
            leg.is_live() && target.is_some_and(|target| target.uri == "sip:1003@desk")
        });
        assert_eq!(ringing.count(), 0, "{case}");
    }
}

#[test]
fn agent_loss_requeues_the_caller_while_an_invitee_rings() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    assert_eq!(world.act(conference_action(call, Some("1003"))), Reply::Done);
    world.run();
    world.end_leg(call, amy, Cause::NO_RESPONSE);
    assert_eq!(world.call_state(call), "queued");
    let is_live = |leg: &&strowger_model::call::LegRow| leg.is_live();
    assert_eq!(world.row(call).legs.iter().filter(is_live).count(), 1);
}

#[test]
fn conference_survives_failover() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    let third = consult_colleague(&mut world, call, callee);
    dial_in_call(&mut world, call, callee, "*3");
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    assert_all_connected(&world, call, &[caller, callee, third]);
    hang_up(&mut world, call, caller);
    assert_all_connected(&world, call, &[callee, third]);
}
