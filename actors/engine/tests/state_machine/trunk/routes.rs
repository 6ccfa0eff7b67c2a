//! Per-extension routes with dial patterns, and how they interact with forwarding, transfer, call barring and emergency
//! calls.

use strowger_model::call::{Cause, LegRole};
use strowger_model::command::Reply;
use strowger_model::ids::CallId;
use strowger_model::pbx::dial_pattern::DialPattern;
use strowger_model::site::{NumberRule, RouteSpec, WeightedEntry};

use crate::harness::{World, site};
use crate::pbx::transfer::{establish_call, refer};

/// Extension 1001 dials out over its own trunk, which needs a leading 9.
fn world_with_private_trunk() -> World {
    let mut site = site();
    let trunk = site.trunks.values().next().expect("a trunk").clone();
    site.trunks.insert("private".into(), trunk);
    let route = RouteSpec {
        pattern: DialPattern::parse("X.").ok(),
        prepend: "9".into(),
        extensions: ["1001".into()].into(),
        trunks: vec![WeightedEntry::unweighted("private".into())],
        ..site.routes[0].clone()
    };
    site.routes.insert(0, route);
    site.tariff.numbers = vec![NumberRule::deny("+44"), NumberRule::deny("9666")];
    let mut world = World::with_site(site);
    for extension in ["1001", "1002", "1003"] {
        world.register(extension, "desk", 3_600);
    }
    world
}

fn dialled_target(world: &World, call: CallId) -> String {
    match world.row(call).legs.pop().map(|leg| leg.role) {
        Some(LegRole::Trunk(trunk, number)) => format!("{number}@{trunk}"),
        other => panic!("no trunk leg: {other:?}"),
    }
}

#[test]
fn route_follows_the_dialling_forwarding_or_transferring_extension() {
    for (by, other, expected) in [("1001", "1002", "95550123@private"), ("1002", "1001", "5550123@out")] {
        let mut world = world_with_private_trunk();
        let call = world.call(by, "05550123");
        assert_eq!(dialled_target(&world, call), expected);
        world.caller_hangs_up(call);
        let (call, _, callee) = establish_call(&mut world, other, by);
        refer(&mut world, call, callee, "05550123");
        assert_eq!(dialled_target(&world, call), expected);
        world.call(by, "*7105550123");
        let call = world.call(other, by);
        assert_eq!(dialled_target(&world, call), expected);
    }
}

#[test]
fn barring_applies_with_and_without_the_prepended_digits() {
    for dialled in ["06660123", "000442079460123"] {
        assert_eq!(world_with_private_trunk().invite_at(1, "1001", dialled), Reply::CallRefused(Cause::NUMBER_BARRED));
    }
}

#[test]
fn emergency_call_uses_extension_route_without_prepended_digits() {
    for (by, expected) in [("1001", "112@private"), ("1002", "112@out")] {
        let mut world = world_with_private_trunk();
        let call = world.call(by, "0112");
        assert_eq!(dialled_target(&world, call), expected);
    }
}
