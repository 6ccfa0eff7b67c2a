//! Agents with several phones, some registered but unresponsive.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::LegPhase;
use strowger_model::call::{Cause, Disposition, ObservedLegState};
use strowger_model::command::Action;
use strowger_model::ids::CallId;

use crate::harness::{World, agent_key, answered};

/// Amy and bob are signed in, amy with a desk phone and a mobile; a call is offered to her.
fn offered() -> (World, CallId) {
    let mut world = World::at_work(&["amy", "bob"]);
    world.register("1001", "mobile", 3_600);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    (world, call)
}

fn missed(world: &World, agent: &str) -> u32 {
    world.state(|state| state.agents[&agent_key(agent)].missed)
}

#[test]
fn a_talk_survives_its_node_while_another_phone_is_told_to_stop() {
    let (mut world, call) = offered();
    let [desk, mobile] = ["sip:1001@desk", "sip:1001@mobile"].map(|at| world.leg_at(call, at));
    // The mobile is unresponsive, so its leg has not ended when the node fails.
    world.set_phase(call, desk, LegPhase::Proposed);
    world.observe(call, vec![answered(desk)]);
    assert_eq!(world.row(call).leg(mobile).map(|leg| leg.seen), Some(ObservedLegState::Fresh));
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_eq!(world.word(call), "bridged");
    assert_eq!(world.agent("amy"), AgentState::Talking);
    world.advance(60_000);
    world.leaves(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn an_agent_who_declines_on_one_phone_is_rung_on_the_other() {
    let (mut world, call) = offered();
    let desk = world.leg_at(call, "sip:1001@desk");
    world.ends(call, desk, Cause::from_status(603));
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    assert_eq!((world.agent("amy"), missed(&world, "amy")), (AgentState::Offered, 0));
    let mobile = world.leg_at(call, "sip:1001@mobile");
    world.answers(call, mobile);
    assert_eq!(world.agent("amy"), AgentState::Talking);
}

#[test]
fn an_offer_declined_on_every_phone_is_missed_once() {
    // It does not matter which phone ends last, and whether that one was reachable.
    for statuses in [[603, 603], [486, 603], [603, 408], [408, 603]] {
        let (mut world, call) = offered();
        for (at, status) in ["sip:1001@desk", "sip:1001@mobile"].into_iter().zip(statuses) {
            assert_eq!(missed(&world, "amy"), 0, "{statuses:?}");
            let leg = world.leg_at(call, at);
            world.ends(call, leg, Cause::from_status(status));
        }
        assert_eq!(missed(&world, "amy"), 1, "{statuses:?}");
        assert_eq!(world.agent("amy"), AgentState::Ready, "{statuses:?}");
        assert_eq!(world.offered_to(call).as_deref(), Some("bob"), "{statuses:?}");
    }
}

#[test]
fn a_pause_given_in_a_call_is_known_until_it_begins() {
    let (mut world, call) = offered();
    world.agent_answers(call);
    let next = |world: &World| {
        world.state(|state| {
            let amy = &state.agents[&agent_key("amy")];
            amy.next_pause().map(str::to_owned)
        })
    };
    assert_eq!(next(&world), None);
    world.act(Action::Pause { agent: agent_key("amy").1, reason: "lunch".to_owned() });
    assert_eq!(world.agent("amy"), AgentState::Talking);
    assert_eq!(next(&world).as_deref(), Some("lunch"));
    world.leaves(call);
    world.advance(10_000);
    assert_eq!((world.agent("amy"), next(&world)), (AgentState::Paused, None));
}
