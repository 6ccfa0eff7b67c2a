//! Agents with several phones, some registered but unresponsive.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::LegPhase;
use strowger_model::call::{Cause, Disposition, ObservedLegState};
use strowger_model::command::Action;
use strowger_model::ids::CallId;

use crate::harness::{World, agent_key, answered};

/// Amy and bob are signed in, amy with a desk phone and a mobile; a call is offered to her.
fn offer_call_to_amy() -> (World, CallId) {
    let mut world = World::with_agents(&["amy", "bob"]);
    world.register("1001", "mobile", 3_600);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    (world, call)
}

fn missed(world: &World, agent: &str) -> u32 {
    world.state(|state| state.agents[&agent_key(agent)].missed)
}

#[test]
fn call_survives_failover_while_other_phone_is_cancelled() {
    let (mut world, call) = offer_call_to_amy();
    let [desk, mobile] = ["sip:1001@desk", "sip:1001@mobile"].map(|uri| world.leg_at(call, uri));
    // The mobile is unresponsive, so its leg has not ended when the node fails.
    world.set_phase(call, desk, LegPhase::Proposed);
    world.observe(call, vec![answered(desk)]);
    assert_eq!(world.row(call).leg(mobile).map(|leg| leg.observed), Some(ObservedLegState::Fresh));
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_eq!(world.call_state(call), "bridged");
    assert_eq!(world.agent("amy"), AgentState::Talking);
    world.advance(60_000);
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn declining_on_one_phone_leaves_the_other_ringing() {
    let (mut world, call) = offer_call_to_amy();
    let desk = world.leg_at(call, "sip:1001@desk");
    world.end_leg(call, desk, Cause::from_status(603));
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    assert_eq!((world.agent("amy"), missed(&world, "amy")), (AgentState::Offered, 0));
    let mobile = world.leg_at(call, "sip:1001@mobile");
    world.answer_leg(call, mobile);
    assert_eq!(world.agent("amy"), AgentState::Talking);
}

#[test]
fn an_offer_declined_on_every_phone_is_missed_once() {
    // The result is the same whichever phone's leg ends last, and whether or not that phone was reachable.
    for statuses in [[603, 603], [486, 603], [603, 408], [408, 603]] {
        let (mut world, call) = offer_call_to_amy();
        for (uri, status) in ["sip:1001@desk", "sip:1001@mobile"].into_iter().zip(statuses) {
            assert_eq!(missed(&world, "amy"), 0, "{statuses:?}");
            let leg = world.leg_at(call, uri);
            world.end_leg(call, leg, Cause::from_status(status));
        }
        assert_eq!(missed(&world, "amy"), 1, "{statuses:?}");
        assert_eq!(world.agent("amy"), AgentState::Ready, "{statuses:?}");
        assert_eq!(world.offered_to(call).as_deref(), Some("bob"), "{statuses:?}");
    }
}

#[test]
fn pause_during_a_call_stays_pending_until_it_starts() {
    let (mut world, call) = offer_call_to_amy();
    world.agent_answers(call);
    let next_pause = |world: &World| {
        world.state(|state| {
            let amy = &state.agents[&agent_key("amy")];
            amy.next_pause().map(str::to_owned)
        })
    };
    assert_eq!(next_pause(&world), None);
    world.act(Action::Pause { agent: agent_key("amy").1, reason: "lunch".to_owned() });
    assert_eq!(world.agent("amy"), AgentState::Talking);
    assert_eq!(next_pause(&world).as_deref(), Some("lunch"));
    world.caller_hangs_up(call);
    world.advance(10_000);
    assert_eq!((world.agent("amy"), next_pause(&world)), (AgentState::Paused, None));
}
