//! Service addresses on several networks, which are grouped so that they fail over together.

use std::collections::BTreeSet;
use std::net::IpAddr;

use strowger_model::cluster::host::{AddressBarReason, HostReport};
use strowger_model::command::{Command, Reply};
use strowger_model::ids::{CallId, NodeId};
use strowger_model::site::{FailoverMode, NetworkSpec, Site};

use crate::harness::{World, address, site};

fn carrier_address(n: u8) -> IpAddr {
    IpAddr::from([10, 1, 1, n])
}

/// A site with three service addresses on the phone network, and one on the carrier network for each of `hosts`.
fn site_with_carrier(hosts: &[u8]) -> Site {
    let mut site = site();
    site.service_addresses.truncate(3);
    site.service_addresses.extend(hosts.iter().copied().map(carrier_address));
    site
}

/// A cluster at feature `level` with these interface addresses; `N` expands to the node number.
fn cluster(level: u32, interfaces: [&str; 3], site: Site) -> World {
    let mut world = World::empty();
    for (node, networks) in (1u64..).zip(interfaces) {
        world.node_up(node, 1);
        let networks = networks.replace('N', &node.to_string());
        let host = HostReport {
            networks: networks.split(' ').map(|item| item.parse().expect("a subnet")).collect(),
            ..HostReport::default()
        };
        world.propose(Command::HostStatus { node: NodeId(node), incarnation: 1, host });
    }
    world.propose(Command::RaiseLevel { level });
    assert_eq!(world.apply_site(site, 0), Reply::Site { version: 1 });
    world
}

const BOTH_NETWORKS: &str = "127.0.1.10N/24 10.1.1.10N/24";

fn holder(world: &World, address: IpAddr) -> u64 {
    world.state(|state| state.holder(address)).expect("held").0
}

fn holder_count(world: &World) -> usize {
    (1..=3).map(|n| holder(world, address(n))).collect::<BTreeSet<_>>().len()
}

/// For each service address on the phone network, the address on the carrier network that new calls use.
fn carrier_addresses(world: &World) -> [Option<IpAddr>; 3] {
    [1, 2, 3]
        .map(|n| world.state(|state| state.address_on_network(address(n), carrier_address(1), carrier_address(99))))
}

fn carriers(hosts: [u8; 3]) -> [Option<IpAddr>; 3] {
    hosts.map(|n| Some(carrier_address(n)))
}

fn queue_call(world: &mut World, at: u8) -> CallId {
    let Reply::Call { call, .. } = world.invite_at(at, "anonymous", "4008") else {
        panic!("not admitted");
    };
    world.run();
    call
}

fn bar_address(world: &mut World, node: u64, address: IpAddr, reason: AddressBarReason) {
    world.propose(Command::AddressBarred { node: NodeId(node), incarnation: 1, address, reason });
}

#[test]
fn groups_are_spread_and_fail_over_together() {
    let mut world = cluster(3, [BOTH_NETWORKS; 3], site_with_carrier(&[1, 2, 3]));
    assert_eq!((carrier_addresses(&world), holder_count(&world)), (carriers([1, 2, 3]), 3));
    assert!(world.state(|state| state.addresses.values().all(|row| row.epoch == 1)));
    world.node_down(2, 1);
    assert_eq!((carrier_addresses(&world), holder_count(&world)), (carriers([1, 2, 3]), 2));
}

#[test]
fn level_raise_merges_groups_without_dropping_calls() {
    let mut world = cluster(2, [BOTH_NETWORKS; 3], site_with_carrier(&[1]));
    let calls = [1, 2, 3].map(|at| queue_call(&mut world, at));
    assert_eq!(holder_count(&world), 3);
    world.propose(Command::RaiseLevel { level: 3 });
    assert_eq!(carrier_addresses(&world), carriers([1, 1, 1]));
    world.node_down(holder(&world, carrier_address(1)), 1);
    for call in calls {
        assert_eq!(world.row(call).owner.0, holder(&world, carrier_address(1)));
    }
}

#[test]
fn group_merge_waits_for_a_call_that_cannot_move() {
    let mut world = cluster(3, [BOTH_NETWORKS; 3], site_with_carrier(&[]));
    world.register("1002", "desk", 3_600);
    world.checkpoints_invites = false;
    let Reply::Call { call, .. } = world.invite_at(2, "1001", "1002") else {
        panic!("not admitted");
    };
    world.run();
    world.apply_site(site_with_carrier(&[1]), 1);
    assert!(!world.row(call).moved);
    world.caller_hangs_up(call);
    assert_eq!(carrier_addresses(&world), carriers([1, 1, 1]));
}

#[test]
fn group_split_waits_only_for_calls_that_predate_it() {
    let mut world = cluster(3, [BOTH_NETWORKS; 3], site_with_carrier(&[1]));
    let older = queue_call(&mut world, 1);
    world.apply_site(site_with_carrier(&[3, 2, 1]), 1);
    let newer = queue_call(&mut world, 2);
    assert_eq!(carrier_addresses(&world), carriers([3, 2, 1]));
    world.node_down(holder(&world, address(1)), 1);
    assert_eq!(world.row(older).owner.0, holder(&world, carrier_address(1)));
    world.caller_hangs_up(older);
    assert!(!world.state(|state| state.moves_with(address(1), carrier_address(1))));
    assert_eq!(world.row(newer).owner.0, holder(&world, carrier_address(2)));
}

#[test]
fn link_failure_hands_over_the_group_while_there_is_a_standby() {
    let mut world = cluster(3, [BOTH_NETWORKS; 3], site_with_carrier(&[1]));
    let call = queue_call(&mut world, 1);
    for moves in [true, true, false] {
        let before = holder(&world, carrier_address(1));
        bar_address(&mut world, before, carrier_address(1), AddressBarReason::LinkDown);
        assert_eq!(world.row(call).owner.0 != before, moves);
        assert_eq!(carrier_addresses(&world), carriers([1, 1, 1]));
    }
}

#[test]
fn group_is_not_split_when_every_node_has_an_outage() {
    for is_killed in [false, true] {
        let mut world = cluster(3, [BOTH_NETWORKS; 3], site_with_carrier(&[1, 2, 3]));
        let (call, first) = (queue_call(&mut world, 1), holder(&world, address(1)));
        for node in (1..=3).filter(|node| *node != first) {
            bar_address(&mut world, node, carrier_address(1), AddressBarReason::NoBgpSession);
        }
        if is_killed {
            world.node_down(first, 1);
        } else {
            bar_address(&mut world, first, address(1), AddressBarReason::NoBgpSession);
        }
        assert_ne!(world.row(call).owner.0, first);
        assert_eq!(carrier_addresses(&world), carriers([1, 2, 3]));
        assert!(world.state(|state| state.addresses[&carrier_address(1)].holder_error.is_some()));
        if !is_killed {
            for node in (1..=3).filter(|node| *node != first) {
                world.node_down(node, 1);
            }
            assert_eq!(world.row(call).owner.0, first, "the last node holds it, even without a BGP session");
        }
    }
}

#[test]
fn node_without_the_nic_is_the_last_resort() {
    let mut world = cluster(3, ["127.0.1.101/24", "10.1.1.102/24", BOTH_NETWORKS], site_with_carrier(&[1]));
    assert_eq!((holder(&world, address(1)), carrier_addresses(&world)), (3, carriers([1, 1, 1])));
    bar_address(&mut world, 1, carrier_address(1), AddressBarReason::NoNetwork);
    world.node_down(3, 1);
    assert_eq!((holder(&world, address(1)), holder(&world, carrier_address(1))), (1, 2));
    world.node_up(3, 2);
    assert_eq!((holder(&world, address(1)), carrier_addresses(&world)), (3, carriers([1, 1, 1])));
}

#[test]
fn reinvite_mode_groups_addresses_by_machine() {
    let mut site = site_with_carrier(&[3, 1, 2]);
    site.failover = FailoverMode::Reinvite;
    let world = cluster(3, ["127.0.1.N/24 10.1.1.N/24"; 3], site.clone());
    assert_eq!(carrier_addresses(&world), carriers([1, 2, 3]));

    site.service_addresses = [1, 2, 3].map(|n| IpAddr::from([10, n, 0, 1])).into();
    let world = cluster(3, ["10.1.0.1/24 10.2.0.9/24", "10.2.0.1/24", "10.3.0.1/24"], site);
    assert!(world.state(|state| !state.has_groups()), "a subnet per node is one network");
}

#[test]
fn declaring_a_network_disables_network_inference() {
    let mut site = site_with_carrier(&[1]);
    let addresses = site.service_addresses.clone();
    site.networks.insert("campus".into(), NetworkSpec { addresses, peers: Vec::new() });
    assert_eq!(holder_count(&cluster(3, [BOTH_NETWORKS; 3], site)), 3);
}

#[test]
fn each_network_can_be_dual_stack() {
    let v6 = |network: u16, host: u16| IpAddr::from([0xfd00, network, 0, 0, 0, 0, 0, host]);
    let mut site = site_with_carrier(&[1, 2, 3]);
    for network in [2, 1] {
        site.service_addresses.extend((1..=3).map(|host| v6(network, host)));
    }
    let interfaces = format!("{BOTH_NETWORKS} fd00:1::10N/64 fd00:2::10N/64");
    let world = cluster(3, [interfaces.as_str(); 3], site);
    for network in [1, 2] {
        let chosen = world.state(|state| state.address_on_network(address(2), v6(network, 3), v6(network, 99)));
        assert_eq!(chosen, Some(v6(network, 2)));
    }
}
