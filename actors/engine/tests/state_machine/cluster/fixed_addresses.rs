//! Service addresses tied to specific machines: when a node fails, its calls move to other addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use strowger_model::acd::agent::AgentState;
use strowger_model::call::Disposition;
use strowger_model::cluster::host::AddressBarReason;
use strowger_model::command::{Action, Command, Rejection, Reply};
use strowger_model::ids::{LegId, NodeId};
use strowger_model::ports::FEATURE_LEVEL;
use strowger_model::site::FailoverMode;
use strowger_state::State;

use crate::cluster::nodes::{address_counts, address_of, busy_cluster, epochs};
use crate::harness::{World, address, expect_rejection, site, tenant};
use crate::rows::Replica;

/// Applies the site with `takeover = "reinvite"`, so that calls change address on failover.
fn use_reinvite_failover(world: &mut World) {
    let mut site = site();
    site.failover = FailoverMode::Reinvite;
    site.agents = world.state(|state| state.site(&tenant()).expect("an applied site").agents.clone());
    let base = world.state(|state| state.sites[&tenant()].version);
    world.apply_site(site, base);
}

/// Bars each address on every node except its current holder, so that no address can move.
fn pin_addresses(world: &mut World) {
    for (address, (holder, _)) in epochs(world) {
        let holder = holder.expect("held");
        let others: Vec<u64> = (1..=3).filter(|node| *node != holder.0).collect();
        world.bar_address(address, &others);
        assert_eq!(world.state(|state| state.holder(address)), Some(holder));
    }
}

#[test]
fn moved_address_is_unreachable_until_confirmed() {
    let (mut world, ..) = busy_cluster();
    let lost = world.state(|state| {
        let held = |address: &&IpAddr| state.holder(**address) == Some(NodeId(2));
        *state.addresses.keys().find(held).expect("each node holds an address")
    });
    use_reinvite_failover(&mut world);
    let is_reachable = |world: &World| world.state(|state| state.is_address_reachable(lost));
    world.advance(20_000);
    assert!(is_reachable(&world));
    world.node_down(2, 1);
    assert!(!is_reachable(&world), "the new holder is not yet confirmed");
    world.advance(20_000);
    assert!(is_reachable(&world));
}

#[test]
fn calls_can_fail_over_to_a_drained_node() {
    let (mut world, calls, other) = busy_cluster();
    world.propose(Command::RaiseLevel { level: FEATURE_LEVEL });
    use_reinvite_failover(&mut world);
    pin_addresses(&mut world);
    for node in [1, 3] {
        let node = NodeId(node);
        assert_eq!(world.act(Action::Drain { node, on: true }), Reply::Done);
    }
    let before: Vec<bool> = calls.iter().map(|call| world.is_live(*call)).collect();
    world.node_down(2, 1);
    let after: Vec<bool> = calls.iter().map(|call| world.is_live(*call)).collect();
    assert_eq!(before, after, "no call is lost");
    for call in calls.iter().filter(|call| world.is_live(**call)) {
        assert_ne!(world.row(*call).owner, NodeId(2));
    }
    assert!(world.is_live(other));
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn drained_calls_survive_when_their_new_address_is_barred() {
    let (mut world, calls, _) = busy_cluster();
    world.propose(Command::RaiseLevel { level: FEATURE_LEVEL });
    use_reinvite_failover(&mut world);
    let held_by = |node| world.state(|state| state.addresses.keys_if(|_, row| row.holder == Some(NodeId(node)))[0]);
    let [drained, lost] = [2, 3].map(held_by);
    world.bar_address(drained, &[1, 3]);
    world.bar_address(lost, &[2]);
    // Node 1 is given the dead node's address, and has yet to report that its machine lacks it.
    world.node_down(3, 1);
    assert_eq!(world.act(Action::Drain { node: NodeId(2), on: true }), Reply::Done);
    let at_risk = Vec::from_iter(calls.into_iter().filter(|call| world.row(*call).address == lost));
    assert!(!at_risk.is_empty());
    world.bar_address(lost, &[1]);
    for call in at_risk {
        assert!(world.is_live(call), "{:?}", world.cdrs());
        assert_eq!(world.state(|state| state.holder(state.calls[&call].address)), Some(NodeId(1)));
    }
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn calls_fail_over_to_the_survivors_addresses() {
    let (mut world, calls, other) = busy_cluster();
    use_reinvite_failover(&mut world);
    pin_addresses(&mut world);
    let old_address = world.row(calls[0]).address;
    let old_epoch = world.row(calls[0]).epoch;
    let ringing_legs: Vec<LegId> = calls[1..].iter().map(|call| world.far_leg(*call)).collect();
    world.node_down(2, 1);
    assert_eq!(world.state(|state| state.holder(old_address)), None, "barred on every survivor");
    for call in &calls {
        let row = world.row(*call);
        let address = world.state(|state| state.addresses[&row.address].clone());
        assert_ne!(row.address, old_address);
        assert_eq!(Some(row.owner), address.holder);
        assert_eq!(row.address_epoch, address.epoch);
        assert!(row.epoch > old_epoch, "the old owner is fenced");
    }
    let new_addresses: BTreeSet<IpAddr> = calls.iter().map(|call| world.row(*call).address).collect();
    assert!(new_addresses.len() > 1, "spread over the survivors' addresses: {new_addresses:?}");
    assert_eq!(world.agent("amy"), AgentState::Talking, "the call stays connected");
    for (call, leg) in calls[1..].iter().zip(ringing_legs) {
        let row = world.row(*call);
        let (orphan, orphan_owner) = world.state(|state| {
            let orphan = state.orphaned_legs.get(&leg).cloned().expect("an orphaned leg");
            let orphan_owner = state.orphaned_leg_owner(&orphan);
            (orphan, orphan_owner)
        });
        assert_eq!(orphan.address, old_address, "its INVITE used this address");
        assert_eq!(orphan_owner, Some((row.owner, row.address)), "the new owner cancels it before redialling");
        assert_ne!(world.far_leg(*call), leg, "redialled on a new leg");
    }
    assert!(world.is_live(other));
    world.run();
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
    let restarted = Replica::restored(&world.replica.rows);
    assert_eq!(restarted.dump(), world.replica.dump());
    let stale = Command::CallObserved {
        call: calls[0],
        epoch: old_epoch,
        observations: vec![crate::harness::held(world.far_leg(calls[0]), true)],
    };
    world.propose(stale);
    let far = world.far_leg(calls[0]);
    let is_held = world.row(calls[0]).leg(far).map(|leg| leg.held);
    assert_eq!(is_held, Some(false), "the old owner's report is ignored");

    // The node rejoins and regains its address; the calls stay where they are.
    let owner = world.row(calls[0]).owner;
    world.node_up(2, 2);
    assert_eq!(world.state(|state| state.holder(old_address)), Some(NodeId(2)));
    assert_eq!(world.row(calls[0]).owner, owner);
    // Another failover may move the call back, at a higher epoch than any before.
    let epoch = world.row(calls[0]).epoch;
    world.node_down(owner.0, 1);
    assert_ne!(world.row(calls[0]).owner, owner);
    assert!(world.row(calls[0]).epoch > epoch);
    world.run();
    world.caller_hangs_up(calls[0]);
    assert_eq!(world.cdr(calls[0]).disposition, Disposition::Answered);
    assert_eq!(world.queue_stats("support").node_lost, 0);
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn calls_do_not_move_again_when_their_old_address_does() {
    let (mut world, calls, other) = busy_cluster();
    use_reinvite_failover(&mut world);
    let old_addresses: Vec<IpAddr> = world.state(|state| {
        let rows = state.addresses.values();
        let rows = rows.filter(|row| row.holder == Some(NodeId(2)));
        rows.map(|row| row.address).collect()
    });
    world.node_down(2, 1);
    let anchors = |world: &World| -> Vec<(IpAddr, u32)> {
        let all = calls.iter().chain([&other]);
        all.map(|call| (world.row(*call).address, world.row(*call).epoch)).collect()
    };
    let moved = anchors(&world);
    for old_address in old_addresses {
        let holder = world.state(|state| state.holder(old_address)).expect("a candidate holder");
        world.bar_address(old_address, &[holder.0]);
        let next = world.state(|state| state.holder(old_address)).expect("one candidate remains");
        assert_ne!(next, holder);
        world.bar_address(old_address, &[next.0]);
        assert_eq!(world.state(|state| state.holder(old_address)), None);
    }
    assert_eq!(anchors(&world), moved, "no call is moved twice");
}

#[test]
fn node_restarted_before_failure_detection_keeps_its_addresses() {
    let (mut world, calls, _) = busy_cluster();
    use_reinvite_failover(&mut world);
    pin_addresses(&mut world);
    let old_address = world.row(calls[0]).address;
    assert_eq!(world.node_up(2, 2), Reply::Done);
    let row = world.row(calls[0]);
    assert_eq!((row.owner, row.address), (NodeId(2), old_address));
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn drained_node_keeps_its_fixed_addresses() {
    let (mut world, calls, other) = busy_cluster();
    use_reinvite_failover(&mut world);
    pin_addresses(&mut world);
    let node = NodeId(2);
    assert_eq!(world.act(Action::Drain { node, on: true }), Reply::Done);
    for ringing in &calls[1..] {
        assert_eq!(world.row(*ringing).owner, node, "an INVITE cannot continue from another address");
        world.agent_answers(*ringing);
    }
    assert_eq!(address_counts(&world), BTreeMap::from([(1, 2), (2, 2), (3, 2)]));
    for call in calls.iter().chain([&other]) {
        assert_ne!(world.row(*call).owner, node);
        assert!(world.is_live(*call));
    }
    assert_eq!(world.agent("amy"), AgentState::Talking);
    // A caller who still uses such an address is served by another node.
    let at = address_of(&world, 2);
    let Reply::Call { call, .. } = world.invite_at(at, "anonymous", "4008") else {
        panic!("not admitted");
    };
    assert_ne!(world.row(call).owner, node);
    assert!(world.cdrs().is_empty());
    world.run();
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn barred_address_is_tried_on_each_node_in_turn() {
    let mut world = World::new();
    use_reinvite_failover(&mut world);
    let at = address(1);
    let first = world.state(|state| state.holder(at)).expect("held");
    let holder = |world: &World| world.state(|state| state.holder(at));
    world.bar_address(at, &[first.0]);
    let second = holder(&world).expect("two candidates remain");
    assert_ne!(second, first);
    world.bar_address(at, &[second.0]);
    let third = holder(&world).expect("one candidate remains");
    assert!(third != first && third != second);
    world.bar_address(at, &[third.0]);
    assert_eq!(holder(&world), None);
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
    let restarted = Replica::restored(&world.replica.rows);
    assert_eq!(restarted.dump(), world.replica.dump());
    // A restart clears the bar, because the address may have been configured on that machine in the meantime.
    world.node_down(second.0, 1);
    world.node_up(second.0, 2);
    assert_eq!(holder(&world), Some(second));
    let stale = world.propose(Command::AddressBarred {
        node: second,
        incarnation: 1,
        address: at,
        reason: AddressBarReason::NotLocal,
    });
    assert_eq!(stale, Reply::Refused(Rejection::Stale));
    // After a switch to floating addresses, any node can hold the address again.
    world.bar_address(at, &[second.0]);
    assert_eq!(holder(&world), None);
    let base = world.state(|state| state.sites[&tenant()].version);
    world.apply_site(site(), base);
    assert!(holder(&world).is_some());
}

#[test]
fn call_without_a_checkpoint_is_lost_with_its_node() {
    let (mut world, calls, _) = busy_cluster();
    use_reinvite_failover(&mut world);
    pin_addresses(&mut world);
    world.checkpoints_invites = false;
    let at = address_of(&world, 2);
    let Reply::Call { call: lost, .. } = world.invite_at(at, "anonymous", "4008") else {
        panic!("not admitted");
    };
    world.node_down(2, 1);
    assert_eq!(world.cdr(lost).disposition, Disposition::NodeLost);
    assert_eq!(world.cdr(lost).node, NodeId(2));
    assert!(calls.iter().all(|call| world.is_live(*call)));
    let reply = world.observe(lost, Vec::new());
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)));
}
