//! Epoch fencing: reports from a call's former owner after failover.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::stage::{Bridged, Stage};
use strowger_model::call::{Cause, Disposition, LegRole, ObservedLegState};
use strowger_model::command::{Action, Command, DelayedObservation, Rejection, Reply};
use strowger_model::ids::{CallId, LegId, NodeId};
use strowger_state::State;

use crate::harness::{World, answered, ended, expect_rejection, held};

/// Sets up a call that has failed over from node 2. Also returns the call's epoch from before the failover.
fn failed_over_call(bridged: bool) -> (World, CallId, u32) {
    let mut world = World::with_agents(&["amy"]);
    let at = world.state(|state| {
        let mut rows = state.addresses.values();
        let row = rows.find(|row| row.holder == Some(NodeId(2)));
        row.map(|row| row.address.to_string()).expect("node 2 holds an address")
    });
    let host = at.rsplit('.').next().and_then(|host| host.parse().ok());
    let Reply::Call { call, .. } = world.invite_at(host.expect("IPv4"), "anonymous", "4008") else {
        panic!("not admitted");
    };
    world.run();
    if bridged {
        world.agent_answers(call);
    }
    let old_epoch = world.row(call).epoch;
    world.node_down(2, 1);
    assert_ne!(world.row(call).epoch, old_epoch);
    (world, call, old_epoch)
}

fn is_stale(reply: &Reply) -> bool {
    *expect_rejection(reply) == Rejection::Stale
}

#[test]
fn former_owner_timeouts_are_ignored() {
    let (mut world, call, old_epoch) = failed_over_call(true);
    let legs: Vec<LegId> = world.row(call).legs.iter().map(|leg| leg.id).collect();
    for cause in [Cause::NO_RESPONSE, Cause::FAILURE] {
        for leg in &legs {
            assert!(is_stale(&world.observe_under(call, old_epoch, vec![ended(*leg, cause)])));
        }
    }
    assert!(matches!(world.row(call).stage, Stage::Bridged { .. }));
    assert_eq!(world.agent("amy"), AgentState::Talking);
    // The same report is accepted from the current owner.
    world.observe(call, vec![ended(legs[0], Cause::NO_RESPONSE)]);
    assert_eq!(world.row(call).stage, Stage::Clearing);
}

#[test]
fn former_owner_cannot_change_the_session() {
    let (mut world, call, old_epoch) = failed_over_call(true);
    let caller = world.caller_leg(call);
    let checkpoint = world.row(call).leg(caller).and_then(|leg| leg.checkpoint.clone());
    assert!(is_stale(&world.observe_under(call, old_epoch, vec![held(caller, true)])));
    let leg = world.row(call).leg(caller).cloned().expect("the caller's leg");
    assert_eq!((leg.held, leg.checkpoint), (false, checkpoint));

    let (mut world, call, old_epoch) = failed_over_call(false);
    world.run();
    let caller = world.caller_leg(call);
    let initial = world.row(call).leg(caller).map(|leg| leg.observed);
    if initial == Some(ObservedLegState::Fresh) {
        assert!(is_stale(&world.observe_under(call, old_epoch, vec![answered(caller)])));
        let observed = world.row(call).leg(caller).map(|leg| leg.observed);
        assert_eq!(observed, Some(ObservedLegState::Fresh), "the media ports belonged to the former owner");
    }
}

#[test]
fn hangup_seen_by_a_former_owner_is_applied() {
    let (mut world, call, old_epoch) = failed_over_call(true);
    let caller = world.caller_leg(call);
    let reply = world.observe_under(call, old_epoch, vec![ended(caller, Cause::NORMAL)]);
    assert!(is_stale(&reply));
    assert_eq!(world.row(call).stage, Stage::Clearing);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
    assert_eq!(world.cdrs().len(), 1);
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn answer_on_an_orphaned_leg_is_ignored() {
    let (mut world, call, old_epoch) = failed_over_call(false);
    // The leg that was ringing when the node failed has been replaced.
    let old_leg = world.row(call).legs[1].clone();
    assert_eq!(old_leg.observed, ObservedLegState::Ended);
    let new_leg = world.far_leg(call);
    assert_ne!(new_leg, old_leg.id);
    assert!(is_stale(&world.observe_under(call, old_epoch, vec![answered(old_leg.id)])));
    assert_eq!(world.row(call).stage, Stage::Waiting);
    world.agent_answers(call);
    assert_eq!(world.row(call).stage, Stage::Bridged(Bridged { far: new_leg }));
}

/// Reports the caller's hangup `age_ms` late, from the current or the former owner.
fn report_hangup_late(world: &mut World, call: CallId, epoch: u32, age_ms: u64) -> Reply {
    let observation = ended(world.caller_leg(call), Cause::NORMAL);
    world.propose(Command::CallObservedLate {
        call,
        epoch,
        observations: vec![DelayedObservation { age_ms, observation }],
    })
}

#[test]
fn late_hangup_report_is_backdated() {
    for is_former_owner in [true, false] {
        let (mut world, call, old_epoch) = failed_over_call(true);
        world.advance(60_000);
        let epoch = if is_former_owner { old_epoch } else { old_epoch + 1 };
        report_hangup_late(&mut world, call, epoch, 15_000);
        world.run();
        let cdr = world.cdr(call);
        let talk_ms = cdr.talk_ms;
        assert!((44_000..46_000).contains(&talk_ms), "{talk_ms} ms");
        let caller = cdr.legs.iter().find(|leg| leg.role == LegRole::Caller);
        let ended_at = caller.and_then(|leg| leg.ended_at).expect("the leg ended");
        assert_eq!(ended_at.since(cdr.answered_at.expect("answered")), talk_ms);
        let stats_talk_ms = world.agent_stats("amy").talk_ms;
        assert_eq!(stats_talk_ms, talk_ms, "stats match the CDR");
        assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
    }
}

#[test]
fn hold_time_ends_at_the_backdated_hangup() {
    let (mut world, call, old_epoch) = failed_over_call(true);
    world.advance(30_000);
    let far = world.far_leg(call);
    world.observe(call, vec![held(far, true)]);
    world.advance(25_000);
    report_hangup_late(&mut world, call, old_epoch, 15_000);
    world.run();
    let stats = world.agent_stats("amy");
    assert!((9_000..11_000).contains(&stats.hold_ms), "{stats:?}");
    assert_eq!(stats.hold_ms + stats.talk_ms, world.cdr(call).talk_ms);
}

#[test]
fn backdated_hangup_is_clamped_to_the_call_start() {
    let (mut world, call, old_epoch) = failed_over_call(true);
    world.advance(5_000);
    report_hangup_late(&mut world, call, old_epoch, u64::MAX);
    world.run();
    assert_eq!(world.cdr(call).talk_ms, 0);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn clearing_call_does_not_delay_a_drain() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let owner = world.row(call).owner;
    world.propose(Command::CallObserved {
        call,
        epoch: world.row(call).epoch,
        observations: vec![ended(world.caller_leg(call), Cause::NORMAL)],
    });
    assert_eq!(world.row(call).stage, Stage::Clearing);
    let far = world.row(call).legs[1].id;
    world.act(Action::Drain { node: owner, on: true });
    let held = world.state(|state| {
        let mut rows = state.addresses.values();
        rows.any(|row| row.holder == Some(owner))
    });
    assert!(!held, "the addresses have moved");
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
    let is_orphaned = world.state(|state| state.orphaned_legs.contains_key(&far));
    assert!(is_orphaned, "the new holder clears the far end");
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}
