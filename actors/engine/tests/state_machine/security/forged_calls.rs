//! Callers identified only by a spoofable source address, and extensions that flood the queues.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::{AckProof, Cause, Disposition};
use strowger_model::command::{CallArrived, Command, Observation, Reply};
use strowger_model::ids::{CallId, Extension};
use strowger_model::limits::{ACK_LATE_MS, ACK_MS, CROWDED_RECORDED, QUEUED_PER_EXTENSION};
use strowger_model::security::usage::UsageAnomaly;

use crate::harness::{World, caller, tenant};
use crate::security::guests::arrived;
use crate::trunk::channels::restarts_equal;

/// Calls the queue from the trunk's address, which may be spoofed. Our answer has not been ACKed yet.
fn calls(world: &mut World, ack: AckProof) -> Reply {
    let call = CallArrived { ack, ..arrived(world, 1, caller("+4930555003"), "4008") };
    let reply = world.propose(Command::CallArrived(call));
    world.run();
    reply
}

fn id_of(reply: &Reply) -> CallId {
    match reply {
        Reply::Call { call, .. } => *call,
        refused => panic!("{refused:?}"),
    }
}

fn acknowledges(world: &mut World, call: CallId) {
    let leg = world.caller_leg(call);
    world.observe(call, vec![Observation::LegHeard { leg }]);
    world.run();
}

#[test]
fn caller_known_by_address_enters_the_queue_with_the_ack() {
    let mut world = World::at_work(&["bob"]);
    let call = id_of(&calls(&mut world, AckProof::Awaited));
    assert_eq!(world.word(call), "queued");
    assert!(world.row(call).caller().is_some_and(|leg| leg.answered_at.is_some()));
    assert_eq!((world.agent("bob"), world.figure("support").entered), (AgentState::Ready, 0));
    restarts_equal(&world);
    acknowledges(&mut world, call);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    assert_eq!(world.figure("support").entered, 1);
}

#[test]
fn forged_caller_leaves_no_trace_in_a_queue() {
    let mut world = World::at_work(&["bob"]);
    let call = id_of(&calls(&mut world, AckProof::Awaited));
    let leg = world.caller_leg(call);
    world.advance(5_000);
    world.ends(call, leg, Cause::SILENCE);
    let record = world.cdr(call);
    assert_eq!((record.disposition, record.queue), (Disposition::Abandoned, None));
    let unreached = world.state(|state| state.unreached.len());
    assert_eq!((unreached, world.figure("support").abandoned), (0, 0));
}

#[test]
fn caller_whose_ack_nobody_has_reported_enters_later() {
    let mut world = World::at_work(&["bob"]);
    let call = id_of(&calls(&mut world, AckProof::Awaited));
    world.advance(ACK_MS - 1);
    assert_eq!(world.offered_to(call), None);
    world.advance(1);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
}

#[test]
fn caller_enters_although_the_node_died_before_the_ack() {
    let mut world = World::at_work(&["bob"]);
    let call = id_of(&calls(&mut world, AckProof::Awaited));
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    assert_eq!(world.offered_to(call), None);
    acknowledges(&mut world, call);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
}

#[test]
fn forged_calls_leave_channels_of_a_trunk_to_real_ones() {
    let mut world = World::new();
    let is_taken = |reply: &Reply| matches!(reply, Reply::Call { .. });
    // A burst from a carrier: every call counts, although none is ACKed yet.
    let all = [(); 12].map(|()| calls(&mut world, AckProof::Awaited));
    assert_eq!(all.iter().filter(|reply| is_taken(reply)).count(), 10);
    // Unacknowledged answers have made the source suspect.
    let mut real = 0;
    for _ in 0..20 {
        let reply = calls(&mut world, AckProof::Doubted);
        if is_taken(&reply) {
            acknowledges(&mut world, id_of(&reply));
            real += 1;
        }
    }
    assert_eq!(real, 8, "out of ten channels");
    restarts_equal(&world);
}

#[test]
fn calls_whose_ack_is_late_leave_channels_to_others() {
    let mut world = World::new();
    for _ in 0..10 {
        id_of(&calls(&mut world, AckProof::Awaited));
    }
    let full = Reply::CallRefused(Cause::CONGESTION);
    assert_eq!(calls(&mut world, AckProof::Awaited), full);
    world.advance(ACK_LATE_MS);
    id_of(&calls(&mut world, AckProof::Awaited));
    restarts_equal(&world);
}

#[test]
fn one_extension_has_a_few_places_in_all_queues() {
    let mut world = World::at_work(&["bob"]);
    let own = [(); QUEUED_PER_EXTENSION].map(|()| world.call("1005", "4008"));
    world.agent_answers(own[0]);
    let more = |world: &mut World, from: &str| {
        let reply = world.invite_at(2, from, "4009");
        world.run();
        reply
    };
    for _ in 0..2 * CROWDED_RECORDED {
        assert_eq!(more(&mut world, "1005"), Reply::CallRefused(Cause::QUEUED));
    }
    assert_eq!(world.cdrs().len(), CROWDED_RECORDED as usize);
    let key = (tenant(), Extension::from("1005"));
    let usage = world.state(|state| state.usage[&key].unusual);
    assert_eq!(usage.map(|(what, _)| what), Some(UsageAnomaly::Queued));
    id_of(&more(&mut world, "1006"));
    for _ in 0..=QUEUED_PER_EXTENSION {
        // This extension may be another PBX.
        id_of(&more(&mut world, "1090"));
    }
    world.leaves(own[0]);
    id_of(&more(&mut world, "1005"));
}
