//! Abuse protection against callers that are identified only by a spoofable source address, and against extensions that
//! flood the queues.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::{AckProof, Cause, Disposition};
use strowger_model::command::{CallArrived, Command, Observation, Reply};
use strowger_model::ids::{CallId, Extension};
use strowger_model::limits::{ACK_ASSUMED_MS, ACK_LATE_MS, OVER_LIMIT_CDRS, QUEUED_PER_EXTENSION};
use strowger_model::security::usage::UsageAnomaly;

use crate::harness::{World, caller, tenant};
use crate::security::guests::call_arrived;
use crate::trunk::channels::assert_restart_preserves_state;

/// Calls the queue from the trunk's address, which may be spoofed. Our answer has not been ACKed yet.
fn trunk_call(world: &mut World, ack: AckProof) -> Reply {
    let call = CallArrived { ack, ..call_arrived(world, 1, caller("+4930555003"), "4008") };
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

fn receive_ack(world: &mut World, call: CallId) {
    let leg = world.caller_leg(call);
    world.observe(call, vec![Observation::LegVerified { leg }]);
    world.run();
}

#[test]
fn ip_authenticated_caller_is_enqueued_on_ack() {
    let mut world = World::with_agents(&["bob"]);
    let call = id_of(&trunk_call(&mut world, AckProof::Required));
    assert_eq!(world.call_state(call), "queued");
    assert!(world.row(call).caller().is_some_and(|leg| leg.answered_at.is_some()));
    assert_eq!((world.agent("bob"), world.queue_stats("support").entered), (AgentState::Ready, 0));
    assert_restart_preserves_state(&world);
    receive_ack(&mut world, call);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    assert_eq!(world.queue_stats("support").entered, 1);
}

#[test]
fn forged_caller_leaves_no_trace_in_a_queue() {
    let mut world = World::with_agents(&["bob"]);
    let call = id_of(&trunk_call(&mut world, AckProof::Required));
    let leg = world.caller_leg(call);
    world.advance(5_000);
    world.end_leg(call, leg, Cause::NO_RESPONSE);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.queue), (Disposition::Abandoned, None));
    let abandoned = world.state(|state| state.abandoned_callers.len());
    assert_eq!((abandoned, world.queue_stats("support").abandoned), (0, 0));
}

#[test]
fn unreported_ack_is_assumed_after_a_timeout() {
    let mut world = World::with_agents(&["bob"]);
    let call = id_of(&trunk_call(&mut world, AckProof::Required));
    world.advance(ACK_ASSUMED_MS - 1);
    assert_eq!(world.offered_to(call), None);
    world.advance(1);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
}

#[test]
fn ack_after_failover_enqueues_the_caller() {
    let mut world = World::with_agents(&["bob"]);
    let call = id_of(&trunk_call(&mut world, AckProof::Required));
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    assert_eq!(world.offered_to(call), None);
    receive_ack(&mut world, call);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
}

#[test]
fn forged_calls_cannot_exhaust_trunk_channels() {
    let mut world = World::new();
    let is_admitted = |reply: &Reply| matches!(reply, Reply::Call { .. });
    // A burst from a carrier: every call counts, although none is ACKed yet.
    let all = [(); 12].map(|()| trunk_call(&mut world, AckProof::Required));
    assert_eq!(all.iter().filter(|reply| is_admitted(reply)).count(), 10);
    // The source is now treated as suspect, because it did not ACK the earlier answers.
    let mut real = 0;
    for _ in 0..20 {
        let reply = trunk_call(&mut world, AckProof::Suspect);
        if is_admitted(&reply) {
            receive_ack(&mut world, id_of(&reply));
            real += 1;
        }
    }
    assert_eq!(real, 8, "out of ten channels");
    assert_restart_preserves_state(&world);
}

#[test]
fn calls_with_an_overdue_ack_free_their_channels() {
    let mut world = World::new();
    for _ in 0..10 {
        id_of(&trunk_call(&mut world, AckProof::Required));
    }
    let full = Reply::CallRefused(Cause::CONGESTION);
    assert_eq!(trunk_call(&mut world, AckProof::Required), full);
    world.advance(ACK_LATE_MS);
    id_of(&trunk_call(&mut world, AckProof::Required));
    assert_restart_preserves_state(&world);
}

#[test]
fn queued_calls_per_extension_are_bounded() {
    let mut world = World::with_agents(&["bob"]);
    let queued = [(); QUEUED_PER_EXTENSION].map(|()| world.call("1005", "4008"));
    world.agent_answers(queued[0]);
    let call_again = |world: &mut World, from: &str| {
        let reply = world.invite_at(2, from, "4009");
        world.run();
        reply
    };
    for _ in 0..2 * OVER_LIMIT_CDRS {
        assert_eq!(call_again(&mut world, "1005"), Reply::CallRefused(Cause::QUEUED_CALL_LIMIT));
    }
    assert_eq!(world.cdrs().len(), OVER_LIMIT_CDRS as usize);
    let key = (tenant(), Extension::from("1005"));
    let usage = world.state(|state| state.usage[&key].anomaly);
    assert_eq!(usage.map(|(anomaly, _)| anomaly), Some(UsageAnomaly::QueuedCallLimit));
    id_of(&call_again(&mut world, "1006"));
    for _ in 0..=QUEUED_PER_EXTENSION {
        // A fixed device is exempt from the limit, because it may be another PBX.
        id_of(&call_again(&mut world, "1090"));
    }
    world.caller_hangs_up(queued[0]);
    id_of(&call_again(&mut world, "1005"));
}
