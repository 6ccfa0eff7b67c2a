//! Zone-aware address placement: failover out of a failed zone, and failback to the preferred zone after the hold-down
//! period.

use strowger_model::cluster::host::HostReport;
use strowger_model::cluster::zone::HOLD_DOWN_MS;
use strowger_model::command::{Action, Command, Reply, SiteApply};
use strowger_model::ids::{CallId, NodeId};
use strowger_model::site::{FailoverMode, Site};

use crate::cluster::nodes::{address_counts, address_of, epochs};
use crate::harness::{World, address, tenant};

fn report_host(world: &mut World, node: u64, change: impl FnOnce(&mut HostReport)) {
    let mut row = world.state(|state| state.nodes[&NodeId(node)].clone());
    change(&mut row.host);
    let command = Command::HostStatus { node: row.id, incarnation: row.incarnation, host: row.host };
    assert_eq!(world.propose(command), Reply::Done);
}

/// Puts nodes 1 and 2 in the north, and node 3 in the south.
pub fn set_zones(world: &mut World) {
    for (node, zone) in [(1, "north"), (2, "north"), (3, "south")] {
        report_host(world, node, |host| host.zone = Some(zone.to_owned()));
    }
}

pub fn edit_site(world: &mut World, change: impl FnOnce(&mut Site)) {
    let row = world.state(|state| state.sites[&tenant()].clone());
    let mut site = Site::clone(&row.site);
    change(&mut site);
    let apply = SiteApply {
        site: site.into(),
        text: String::new(),
        base: row.version,
        secrets: Vec::new(),
        times: world.state(|state| state.hours.values().map(|row| row.times.clone()).collect()),
    };
    assert!(matches!(world.propose(Command::SiteApply(apply)), Reply::Site { .. }));
}

fn zoned_world() -> World {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    world.register("1002", "desk", 3_600);
    set_zones(&mut world);
    world
}

/// Sets `zone` as the preferred zone of all six addresses, and waits out the hold-down period so that they move there.
fn world_preferring(zone: &str) -> World {
    let mut world = zoned_world();
    edit_site(&mut world, |site| site.preferred_zones = (1..=6).map(|n| (address(n), zone.to_owned())).collect());
    world.advance(HOLD_DOWN_MS + 1_000);
    world
}

/// The preferred south zone has just recovered from an outage, so failback is waiting for the hold-down period to end.
fn world_in_hold_down() -> World {
    let mut world = world_preferring("south");
    world.node_down(3, 1);
    world.node_up(3, 2);
    world
}

fn ring(world: &mut World, at: u8) -> CallId {
    let Reply::Call { call, .. } = world.invite_at(at, "1001", "1002") else {
        panic!("not admitted");
    };
    world.run();
    call
}

fn connect(world: &mut World, at: u8) -> CallId {
    let call = ring(world, at);
    world.answer_leg(call, world.far_leg(call));
    call
}

fn addresses_in_south(world: &World) -> usize {
    address_counts(world).get(&3).copied().unwrap_or(0)
}

#[test]
fn addresses_fail_back_with_their_calls_after_the_hold_down() {
    let mut world = world_in_hold_down();
    let call = connect(&mut world, 1);
    let state = world.call_state(call);
    world.advance(HOLD_DOWN_MS - 1_000);
    assert_eq!(addresses_in_south(&world), 0, "load balancing waits too");
    world.advance(2_000);
    assert_eq!((addresses_in_south(&world), world.row(call).owner, world.call_state(call)), (6, NodeId(3), state));
    let settled = epochs(&world);
    world.caller_hangs_up(call);
    world.advance(3 * HOLD_DOWN_MS);
    assert_eq!(epochs(&world), settled, "load balancing does not undo it");
}

#[test]
fn each_restart_resets_the_hold_down() {
    let mut world = world_in_hold_down();
    for incarnation in 3..6 {
        world.advance(HOLD_DOWN_MS - 1_000);
        world.node_up(3, incarnation);
        assert_eq!(addresses_in_south(&world), 0);
    }
}

#[test]
fn draining_overrides_the_preferred_zone() {
    let mut world = world_preferring("south");
    for (on, after_hold_down) in [(true, 0), (false, 6)] {
        world.act(Action::Drain { node: NodeId(3), on });
        assert_eq!(addresses_in_south(&world), 0);
        world.advance(2 * HOLD_DOWN_MS);
        assert_eq!(addresses_in_south(&world), after_hold_down);
    }
}

#[test]
fn pinned_address_does_not_fail_back() {
    let mut world = world_in_hold_down();
    let pinned = address(address_of(&world, 1));
    report_host(&mut world, 1, |host| host.pinned = vec![pinned]);
    let before = epochs(&world)[&pinned];
    world.advance(2 * HOLD_DOWN_MS);
    assert_eq!((addresses_in_south(&world), epochs(&world)[&pinned]), (5, before));
    report_host(&mut world, 1, |host| host.pinned.clear());
    world.advance(1_000);
    assert_eq!(addresses_in_south(&world), 6);
}

#[test]
fn ringing_calls_delay_failback_only_briefly() {
    let mut world = world_in_hold_down();
    world.advance(HOLD_DOWN_MS - 1_000);
    let mut call = ring(&mut world, 1);
    for _ in 0..4 {
        world.advance(7_000);
        let next = ring(&mut world, 1);
        world.caller_hangs_up(std::mem::replace(&mut call, next));
        assert_eq!(addresses_in_south(&world), 5);
    }
    world.advance(5_000);
    assert_eq!(world.row(call).owner, NodeId(3));
}

#[test]
fn hold_down_doubles_each_time_an_address_is_barred() {
    let mut world = world_preferring("south");
    for factor in [1, 2, 4] {
        world.bar_address(address(1), &[3]);
        world.propose(Command::AddressUnbarred { node: NodeId(3), incarnation: 1, address: address(1) });
        world.advance(factor * HOLD_DOWN_MS - 1_000);
        assert_eq!(addresses_in_south(&world), 5);
        world.advance(2_000);
        assert_eq!(addresses_in_south(&world), 6);
    }
}

#[test]
fn zone_loss_moves_each_address_and_call_once() {
    let mut reinvite = zoned_world();
    edit_site(&mut reinvite, |site| site.failover = FailoverMode::Reinvite);
    for mut world in [zoned_world(), world_preferring("north"), reinvite] {
        let at = address_of(&world, 1);
        let calls = [(); 4].map(|()| connect(&mut world, at));
        let before = epochs(&world);
        assert_eq!(world.state(|state| state.failover_plan(NodeId(1), NodeId(3))).len(), 4);
        world.node_down(1, 1);
        assert_eq!(calls.map(|call| world.row(call).owner), [NodeId(3); 4]);
        world.advance(1_000);
        world.node_down(2, 1);
        assert!(epochs(&world).iter().all(|(address, (_, epoch))| *epoch <= before[address].1 + 1));
    }
}

#[test]
fn addresses_return_to_a_surviving_node_of_their_zone() {
    let mut world = world_preferring("north");
    world.node_down(1, 1);
    world.advance(HOLD_DOWN_MS + 1_000);
    assert_eq!(address_counts(&world), [(2, 6)].into());
}

#[test]
fn failback_spreads_busy_addresses_over_the_zone() {
    let mut world = world_preferring("north");
    world.node_down(1, 1);
    world.node_down(2, 1);
    for at in 1..=6 {
        connect(&mut world, at);
    }
    world.node_up(1, 2);
    world.advance(10_000);
    world.node_up(2, 2);
    world.advance(HOLD_DOWN_MS);
    assert_eq!(address_counts(&world), [(1, 3), (2, 3)].into());
}

#[test]
fn unknown_zone_does_not_affect_placement() {
    assert_eq!(epochs(&world_preferring("nroth")), epochs(&zoned_world()));
}
