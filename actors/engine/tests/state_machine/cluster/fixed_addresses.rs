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

use crate::cluster::nodes::{address_of, busy, epochs, held};
use crate::harness::{World, address, refusal, site, tenant};
use crate::rows::Copy;

/// Applies the site with `takeover = "reinvite"`, so that calls change address on failover.
fn calls_leave_addresses(world: &mut World) {
    let mut site = site();
    site.takeover = FailoverMode::Reinvite;
    site.agents = world.state(|state| state.site(&tenant()).expect("an applied site").agents.clone());
    let base = world.state(|state| state.sites[&tenant()].version);
    world.apply_site(site, base);
}

/// Bars each address on every node except its current holder.
fn each_its_own(world: &mut World) {
    for (address, (holder, _)) in epochs(world) {
        let holder = holder.expect("held");
        let others: Vec<u64> = (1..=3).filter(|node| *node != holder.0).collect();
        world.bar(address, &others);
        assert_eq!(world.state(|state| state.holder(address)), Some(holder));
    }
}

#[test]
fn address_that_its_new_holder_may_not_have_is_not_served() {
    let (mut world, ..) = busy();
    let lost = world.state(|state| {
        let held = |address: &&IpAddr| state.holder(**address) == Some(NodeId(2));
        *state.addresses.keys().find(held).expect("each node holds an address")
    });
    calls_leave_addresses(&mut world);
    let served = |world: &World| world.state(|state| state.is_address_reachable(lost));
    world.advance(20_000);
    assert!(served(&world));
    world.node_down(2, 1);
    assert!(!served(&world), "the new holder is not yet confirmed");
    world.advance(20_000);
    assert!(served(&world));
}

#[test]
fn with_fixed_addresses_calls_may_move_to_a_drained_node() {
    let (mut world, calls, other) = busy();
    world.propose(Command::Raise { level: FEATURE_LEVEL });
    calls_leave_addresses(&mut world);
    each_its_own(&mut world);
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
fn with_fixed_addresses_calls_move_to_those_of_the_survivors() {
    let (mut world, calls, other) = busy();
    calls_leave_addresses(&mut world);
    each_its_own(&mut world);
    let home = world.row(calls[0]).address;
    let before = world.row(calls[0]).epoch;
    let rang: Vec<LegId> = calls[1..].iter().map(|call| world.far_leg(*call)).collect();
    world.node_down(2, 1);
    assert_eq!(world.state(|state| state.holder(home)), None, "barred on every survivor");
    for call in &calls {
        let row = world.row(*call);
        let address = world.state(|state| state.addresses[&row.address].clone());
        assert_ne!(row.address, home);
        assert_eq!(Some(row.owner), address.holder);
        assert_eq!(row.address_epoch, address.epoch);
        assert!(row.epoch > before, "the old owner is fenced");
    }
    let homes: BTreeSet<IpAddr> = calls.iter().map(|call| world.row(*call).address).collect();
    assert!(homes.len() > 1, "spread over the survivors' addresses: {homes:?}");
    assert_eq!(world.agent("amy"), AgentState::Talking, "the call stays connected");
    for (call, leg) in calls[1..].iter().zip(rang) {
        let row = world.row(*call);
        let (left, teller) = world.state(|state| {
            let left = state.orphaned_legs.get(&leg).cloned().expect("an orphaned leg");
            let teller = state.orphaned_leg_owner(&left);
            (left, teller)
        });
        assert_eq!(left.address, home, "its INVITE used this address");
        assert_eq!(teller, Some((row.owner, row.address)), "the new owner cancels it before redialling");
        assert_ne!(world.far_leg(*call), leg, "redialled on a new leg");
    }
    assert!(world.is_live(other));
    world.run();
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
    let restarted = Copy::restored(&world.copy.rows);
    assert_eq!(restarted.words(), world.copy.words());
    let stale = Command::CallObserved {
        call: calls[0],
        epoch: before,
        observations: vec![crate::harness::held(world.far_leg(calls[0]), true)],
    };
    world.propose(stale);
    let far = world.far_leg(calls[0]);
    let is_held = world.row(calls[0]).leg(far).map(|leg| leg.held);
    assert_eq!(is_held, Some(false), "the old owner's report is ignored");

    // The node rejoins and regains its address; the calls stay where they are.
    let owner = world.row(calls[0]).owner;
    world.node_up(2, 2);
    assert_eq!(world.state(|state| state.holder(home)), Some(NodeId(2)));
    assert_eq!(world.row(calls[0]).owner, owner);
    // Another failover may move the call back, at a higher epoch than any before.
    let epoch = world.row(calls[0]).epoch;
    world.node_down(owner.0, 1);
    assert_ne!(world.row(calls[0]).owner, owner);
    assert!(world.row(calls[0]).epoch > epoch);
    world.run();
    world.leaves(calls[0]);
    assert_eq!(world.cdr(calls[0]).disposition, Disposition::Answered);
    assert_eq!(world.figure("support").node_lost, 0);
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn calls_do_not_move_again_when_their_old_address_does() {
    let (mut world, calls, other) = busy();
    calls_leave_addresses(&mut world);
    let homes: Vec<IpAddr> = world.state(|state| {
        let of_two = state.addresses.values();
        let of_two = of_two.filter(|row| row.holder == Some(NodeId(2)));
        of_two.map(|row| row.address).collect()
    });
    world.node_down(2, 1);
    let anchors = |world: &World| -> Vec<(IpAddr, u32)> {
        let all = calls.iter().chain([&other]);
        all.map(|call| (world.row(*call).address, world.row(*call).epoch)).collect()
    };
    let moved = anchors(&world);
    for home in homes {
        let holder = world.state(|state| state.holder(home)).expect("a candidate holder");
        world.bar(home, &[holder.0]);
        let next = world.state(|state| state.holder(home)).expect("one candidate remains");
        assert_ne!(next, holder);
        world.bar(home, &[next.0]);
        assert_eq!(world.state(|state| state.holder(home)), None);
    }
    assert_eq!(anchors(&world), moved, "no call is moved twice");
}

#[test]
fn a_node_that_restarts_unnoticed_keeps_its_addresses() {
    let (mut world, calls, _) = busy();
    calls_leave_addresses(&mut world);
    each_its_own(&mut world);
    let home = world.row(calls[0]).address;
    assert_eq!(world.node_up(2, 2), Reply::Done);
    let row = world.row(calls[0]);
    assert_eq!((row.owner, row.address), (NodeId(2), home));
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn a_drained_node_keeps_addresses_that_no_other_can_have() {
    let (mut world, calls, other) = busy();
    calls_leave_addresses(&mut world);
    each_its_own(&mut world);
    let node = NodeId(2);
    assert_eq!(world.act(Action::Drain { node, on: true }), Reply::Done);
    assert_eq!(held(&world), BTreeMap::from([(1, 2), (2, 2), (3, 2)]));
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
fn an_address_goes_round_until_a_machine_has_it() {
    let mut world = World::new();
    calls_leave_addresses(&mut world);
    let at = address(1);
    let first = world.state(|state| state.holder(at)).expect("held");
    let next = |world: &World| world.state(|state| state.holder(at));
    world.bar(at, &[first.0]);
    let second = next(&world).expect("two candidates remain");
    assert_ne!(second, first);
    world.bar(at, &[second.0]);
    let third = next(&world).expect("one candidate remains");
    assert!(third != first && third != second);
    world.bar(at, &[third.0]);
    assert_eq!(next(&world), None);
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
    let restarted = Copy::restored(&world.copy.rows);
    assert_eq!(restarted.words(), world.copy.words());
    // A restarted node may have been given the address in the meantime.
    world.node_down(second.0, 1);
    world.node_up(second.0, 2);
    assert_eq!(next(&world), Some(second));
    let stale = world.propose(Command::AddressBarred {
        node: second,
        incarnation: 1,
        address: at,
        why: AddressBarReason::NotHere,
    });
    assert_eq!(stale, Reply::Refused(Rejection::Stale));
    // With floating addresses, any node can hold them.
    world.bar(at, &[second.0]);
    assert_eq!(next(&world), None);
    let base = world.state(|state| state.sites[&tenant()].version);
    world.apply_site(site(), base);
    assert!(next(&world).is_some());
}

#[test]
fn calls_that_cannot_go_on_end_with_their_node() {
    let (mut world, calls, _) = busy();
    calls_leave_addresses(&mut world);
    each_its_own(&mut world);
    world.keeps_invites = false;
    let at = address_of(&world, 2);
    let Reply::Call { call: lost, .. } = world.invite_at(at, "anonymous", "4008") else {
        panic!("not admitted");
    };
    world.node_down(2, 1);
    assert_eq!(world.cdr(lost).disposition, Disposition::NodeLost);
    assert_eq!(world.cdr(lost).node, NodeId(2));
    assert!(calls.iter().all(|call| world.is_live(*call)));
    let reply = world.observe(lost, Vec::new());
    assert!(matches!(refusal(&reply), Rejection::NotFound(_)));
}
