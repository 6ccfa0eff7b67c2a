//! Dual-stack service addresses: an IPv6 address moves with its IPv4 address, so that a call can have one party on
//! each.

use std::net::IpAddr;

use strowger_model::command::Reply;
use strowger_model::ids::NodeId;
use strowger_state::State;

use crate::cluster::nodes::address_of;
use crate::harness::{World, address, site};

fn paired_ipv6_address(n: u8) -> IpAddr {
    IpAddr::from([0xfd00, 0, 0, 0, 0, 0, 0, u16::from(n)])
}

/// Six IPv4 addresses, and an IPv6 address for each.
fn dual_stack_world() -> World {
    let mut site = site();
    site.service_addresses.extend((1..=6).map(paired_ipv6_address));
    World::with_site(site)
}

/// The pairs whose two addresses have different holders.
fn split_pairs(world: &World) -> Vec<u8> {
    let is_split = |n: &u8| world.state(|state| state.holder(address(*n)) != state.holder(paired_ipv6_address(*n)));
    (1..=6).filter(is_split).collect()
}

#[test]
fn address_pair_always_has_one_holder() {
    let mut world = dual_stack_world();
    assert!(split_pairs(&world).is_empty());
    world.node_down(2, 1);
    assert!(split_pairs(&world).is_empty());
    world.node_up(2, 2);
    assert!(split_pairs(&world).is_empty(), "also after rebalancing");
    let held = |world: &World, node| {
        let is_held = |n: &u8| world.state(|state| state.holder(address(*n))) == Some(NodeId(node));
        (1..=6).filter(is_held).count()
    };
    assert_eq!([1, 2, 3].map(|node| held(&world, node)), [2, 2, 2]);
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn node_without_ipv6_still_serves_the_ipv4_address() {
    let mut world = dual_stack_world();
    let at = address_of(&world, 2);
    world.bar_address(paired_ipv6_address(at), &[2]);
    let (v4, v6) = (address(at), paired_ipv6_address(at));
    world.state(|state| {
        assert_eq!(state.holder(v4), Some(NodeId(2)));
        assert_eq!(state.holder(v6), None, "no other node holds it");
        assert_eq!(state.local_address_for(v4, v6), None);
    });
    world.node_down(2, 1);
    assert!(split_pairs(&world).is_empty(), "the next holder gets both addresses");
}

#[test]
fn call_is_anchored_at_the_ipv4_address_of_a_pair() {
    let mut world = dual_stack_world();
    for extension in ["1001", "1002"] {
        world.register(extension, "desk", 3_600);
    }
    let at = address_of(&world, 2);
    world.state(|state| {
        assert_eq!(state.primary_address(paired_ipv6_address(at)), address(at));
        assert_eq!(state.primary_address(address(at)), address(at));
        assert_eq!(state.local_address_for(address(at), paired_ipv6_address(9)), Some(paired_ipv6_address(at)));
        assert_eq!(state.local_address_for(address(at), address(9)), Some(address(at)));
    });
    let Reply::Call { call, .. } = world.invite_at(at, "1001", "1002") else {
        panic!("not admitted");
    };
    world.run();
    // The IPv6 address is removed from the site, but a party may still be using it.
    world.apply_site(site(), 1);
    let is_known = |world: &World| world.state(|state| state.addresses.contains_key(&paired_ipv6_address(at)));
    assert!(is_known(&world));
    world.caller_hangs_up(call);
    world.apply_site(site(), 2);
    assert!(!is_known(&world));
}

#[test]
fn ipv6_only_site_spreads_its_addresses() {
    let mut site = site();
    site.service_addresses = (1..=3).map(paired_ipv6_address).collect();
    let world = World::with_site(site);
    let holders = (1..=3).map(|n| world.state(|state| state.holder(paired_ipv6_address(n))));
    let mut holders: Vec<_> = holders.flatten().collect();
    holders.sort_unstable();
    assert_eq!(holders, [NodeId(1), NodeId(2), NodeId(3)]);
}
