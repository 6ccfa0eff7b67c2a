//! Ad hoc conferences.

use std::collections::BTreeSet;

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::{Action, Rejection, Reply};
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;

use crate::harness::{World, held, refusal};
use crate::pbx::consult::dials;
use crate::pbx::transfer::{hangs_up, hears, phones, refer, talk, transfers};

/// Asserts that these legs hear each other and nothing else.
pub fn all_talk(world: &World, call: CallId, legs: &[LegId]) {
    let all: BTreeSet<LegId> = legs.iter().copied().collect();
    for leg in legs {
        let mut others = all.clone();
        others.remove(leg);
        let wanted = match legs {
            [_, _] => Audio::Bridge(*others.first().expect("one other leg")),
            _ => Audio::Mix(others),
        };
        assert_eq!(hears(world, call, *leg), wanted);
    }
}

/// Starts a consultation with 1003, who answers. Returns the consulted leg.
fn asks_colleague(world: &mut World, call: CallId, asks: LegId) -> LegId {
    dials(world, call, asks, "*2");
    dials(world, call, asks, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    third
}

fn joins(call: CallId, to: Option<&str>) -> Action {
    Action::Join { call, to: to.map(str::to_string), by: None }
}

#[test]
fn three_talk_and_two_talk_on_whoever_leaves() {
    for leaver in 0..3 {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        let third = asks_colleague(&mut world, call, called);
        world.advance(5_000);
        dials(&mut world, call, called, "*3");
        let all = [caller, called, third];
        assert_eq!(world.word(call), "conference");
        all_talk(&world, call, &all);
        world.advance(5_000);
        hangs_up(&mut world, call, all[leaver]);
        assert_eq!(world.word(call), "bridged");
        let stay: Vec<LegId> = all.into_iter().filter(|leg| *leg != all[leaver]).collect();
        all_talk(&world, call, &stay);
        // The call ends immediately, without a recall.
        hangs_up(&mut world, call, stay[0]);
        assert!(!world.is_live(call), "{leaver}");
        let cdr = world.cdr(call);
        assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 20_000));
        let parts: Vec<&str> = cdr.segments.iter().map(|one| one.kind.as_str()).collect();
        let several = ["conference"; 3];
        let before = ["ring", "talk", "hold", "ring", "consult"];
        assert_eq!(parts, [&before[..], &several, &["talk"]].concat());
        let first = ("1002".to_string(), "1003".to_string(), 200);
        assert_eq!(transfers(&world, call)[0], first);
    }
}

#[test]
fn one_who_holds_is_silent_and_the_others_talk_on() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    let third = asks_colleague(&mut world, call, called);
    assert_eq!(world.act(joins(call, None)), Reply::Done);
    world.run();
    world.observe(call, vec![held(called, true)]);
    world.run();
    assert_eq!(world.word(call), "conference");
    assert_eq!(hears(&world, call, called), Audio::Silence);
    for (leg, other) in [(caller, third), (third, caller)] {
        assert_eq!(hears(&world, call, leg), Audio::Mix([other].into()));
    }
    // With two parties left, it becomes an ordinary hold.
    hangs_up(&mut world, call, third);
    assert_eq!(world.word(call), "held");
    assert!(matches!(hears(&world, call, caller), Audio::Music(_)));
    world.observe(call, vec![held(called, false)]);
    world.run();
    all_talk(&world, call, &[caller, called]);
}

#[test]
fn agent_leaves_customer_and_colleague_talking() {
    for customer_leaves in [false, true] {
        let mut world = World::at_work(&["amy"]);
        let call = world.call("anonymous", "4008");
        world.agent_answers(call);
        let (caller, amy) = (world.caller_leg(call), world.far_leg(call));
        world.advance(10_000);
        let third = asks_colleague(&mut world, call, amy);
        dials(&mut world, call, amy, "*3");
        assert_eq!(world.agent("amy"), AgentState::Talking);
        world.advance(5_000);
        let (first, second) = if customer_leaves { (caller, amy) } else { (amy, caller) };
        hangs_up(&mut world, call, first);
        all_talk(&world, call, &[second, third]);
        world.advance(5_000);
        hangs_up(&mut world, call, third);
        assert_eq!(world.agent("amy"), AgentState::WrapUp);
        let figure = world.agent_figure("amy");
        assert_eq!(figure.talk_ms + figure.hold_ms, 15_000, "only time with the customer counts");
        assert_eq!(figure.transfers, u64::from(!customer_leaves));
        let cdr = world.cdr(call);
        assert_eq!((cdr.talk_ms, cdr.agent.is_some()), (20_000, true));
    }
}

#[test]
fn others_are_called_into_a_talk() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    // An unanswered invitation leaves the call unchanged.
    assert_eq!(world.act(joins(call, Some("1003"))), Reply::Done);
    world.run();
    all_talk(&world, call, &[caller, called]);
    world.advance(limits::TRANSFER_RING_MS);
    world.run();
    assert_eq!(world.word(call), "bridged");
    let mut parties = vec![caller, called];
    for extension in ["1003", "1004", "1005"] {
        assert_eq!(world.act(joins(call, Some(extension))), Reply::Done);
        world.run();
        let leg = world.leg_at(call, &format!("sip:{extension}@desk"));
        world.answers(call, leg);
        parties.push(leg);
        all_talk(&world, call, &parties);
    }
    let refused = world.act(joins(call, Some("1003")));
    let why = format!("1003 does not join {call}: it leads to a party of this call");
    assert_eq!(refusal(&refused), &Rejection::Conflict(why));
    let nowhere = world.act(joins(call, Some("4008")));
    assert!(matches!(refusal(&nowhere), Rejection::Conflict(_)));
    all_talk(&world, call, &parties);
    for _ in 0..3 {
        hangs_up(&mut world, call, parties.remove(0));
        all_talk(&world, call, &parties);
    }
    hangs_up(&mut world, call, parties[0]);
    assert!(!world.is_live(call));
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn phone_of_a_third_rings_no_longer_than_it_should() {
    for way in ["node failure", "*2", "a transfer"] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        assert_eq!(world.act(joins(call, Some("1003"))), Reply::Done);
        world.run();
        world.advance(10_000);
        let third = world.leg_at(call, "sip:1003@desk");
        match way {
            "node failure" => {
                let owner = world.row(call).owner;
                world.node_down(owner.0, 1);
                world.run();
                let again = world.leg_at(call, "sip:1003@desk");
                assert_ne!(again, third, "redialled on a new leg");
                world.advance(limits::TRANSFER_RING_MS);
                world.run();
                all_talk(&world, call, &[caller, called]);
            }
            "*2" => dials(&mut world, call, called, "*2"),
            _ => refer(&mut world, call, called, "1004"),
        }
        let rung = world.row(call).legs.into_iter().filter(|leg| {
            let target = leg.target.as_ref();
            leg.is_live() && target.is_some_and(|target| target.uri == "sip:1003@desk")
        });
        assert_eq!(rung.count(), 0, "{way}");
    }
}

#[test]
fn customer_returns_to_the_queue_while_a_third_is_rung() {
    let mut world = World::at_work(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    assert_eq!(world.act(joins(call, Some("1003"))), Reply::Done);
    world.run();
    world.ends(call, amy, Cause::SILENCE);
    assert_eq!(world.word(call), "queued");
    let rings = |leg: &&strowger_model::call::LegRow| leg.is_live();
    assert_eq!(world.row(call).legs.iter().filter(rings).count(), 1);
}

#[test]
fn talk_of_several_outlives_its_node() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    let third = asks_colleague(&mut world, call, called);
    dials(&mut world, call, called, "*3");
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    all_talk(&world, call, &[caller, called, third]);
    hangs_up(&mut world, call, caller);
    all_talk(&world, call, &[called, third]);
}
