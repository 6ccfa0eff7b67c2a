//! A drain hands ringing legs over instead of redialling them.

use strowger_model::acd::agent::AgentState;
use strowger_model::cluster::handover::LegHandover;
use strowger_model::command::{Action, Observation, Reply};
use strowger_model::ids::{CallId, NodeId};
use strowger_state::State;

use super::nodes::{address_counts, busy_cluster};
use crate::harness::World;

const NODE: NodeId = NodeId(2);

/// Drains a node with one connected call, which comes first, and two that ring agents.
fn draining() -> (World, Vec<CallId>) {
    let (mut world, calls, _) = busy_cluster();
    assert_eq!(world.act(Action::Drain { node: NODE, on: true }), Reply::Done);
    (world, calls)
}

/// Reports on each unanswered leg of the call, as its owner would.
fn report(world: &mut World, call: CallId, round: u64, outbound: &LegHandover) {
    let legs = world.row(call).legs.into_iter().filter(|leg| leg.is_in_setup());
    let reports = legs.map(|leg| {
        let report = Some(if leg.target.is_some() { outbound.clone() } else { LegHandover::Movable });
        Observation::Handover { leg: leg.id, round, report }
    });
    world.observe(call, reports.collect());
}

#[test]
fn address_moves_once_every_ringing_leg_is_reported() {
    let (mut world, calls) = draining();
    let legs = Vec::from_iter(calls.iter().map(|call| world.far_leg(*call)));
    for call in &calls[1..] {
        let (row, checkpoint) = (world.row(*call), vec![7]);
        let (round, ringing) =
            (row.handover_round.expect("a round is open"), LegHandover::Ringing { epoch: row.epoch, checkpoint });
        report(&mut world, *call, round - 1, &ringing);
        assert_eq!(world.row(*call).owner, NODE, "a report from an earlier round does not count");
        report(&mut world, *call, round, &ringing);
    }
    assert!(!address_counts(&world).contains_key(&NODE.0));
    assert!(calls.iter().all(|call| world.row(*call).owner != NODE));
    assert_eq!(Vec::from_iter(calls.iter().map(|call| world.far_leg(*call))), legs, "nobody is redialled");
    assert_eq!(world.row(calls[1]).leg(legs[1]).and_then(|leg| leg.pending_invite.clone()), Some(vec![7]));
    assert_eq!(world.agent("amy"), AgentState::Talking);
    assert!(world.cdrs().is_empty());
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn pinned_legs_keep_the_address_until_they_are_answered() {
    let (mut world, calls) = draining();
    let round = world.row(calls[1]).handover_round.expect("a round is open");
    report(&mut world, calls[1], round, &LegHandover::Pinned);
    world.advance(5_000);
    assert_eq!(
        (world.row(calls[1]).owner, world.row(calls[2]).handover_round),
        (NODE, None),
        "no INVITE is deferred meanwhile"
    );
    calls[1..].iter().for_each(|call| world.agent_answers(*call));
    assert!(calls.iter().all(|call| world.row(*call).owner != NODE));
}

#[test]
fn undrain_closes_the_round() {
    let (mut world, calls) = draining();
    world.act(Action::Drain { node: NODE, on: false });
    assert!(calls.iter().all(|call| (world.row(*call).owner, world.row(*call).handover_round) == (NODE, None)));
    assert_eq!(world.state(|state| state.nodes[&NODE].handover), None);
}
