//! Reachability of trunk destinations, from qualify probes and from call results.

use std::net::SocketAddr;

use strowger_model::call::Cause;
use strowger_model::call::reconcile::LegPhase;
use strowger_model::command::{Action, Command, DestinationProbeResult, Observation, Reply};
use strowger_model::ids::TrunkName;
use strowger_model::limits::{DESTINATION_REST_MS, TRUNK_DOWN_MS, TRUNK_SILENT_MS};
use strowger_model::site::Site;
use strowger_model::trunk::TrunkReachability;
use strowger_state::State;

use crate::harness::{World, refused_by_one_address, says_nothing, tenant};
use crate::rows::Copy;
use crate::trunk::channels::{A1, A2, B1, is_out, rung, two_trunks};

const FIRST: &str = "sip:127.0.0.81:5060";
const SECOND: &str = "sip:127.0.0.82:5060";

fn checked_every(seconds: u32) -> Site {
    let mut site = two_trunks(5);
    for spec in site.trunks.values_mut() {
        spec.qualify_s = seconds;
    }
    site
}

fn see(world: &mut World, destination: &str, failed: Option<u16>) -> Reply {
    world.propose(Command::DestinationSeen(DestinationProbeResult {
        tenant: tenant(),
        trunk: TrunkName::from("a"),
        destination: destination.to_owned(),
        failed,
    }))
}

fn reach(world: &World) -> TrunkReachability {
    world.state(|state| state.trunk_reachability(&(tenant(), "a".into())))
}

/// The first destination that a call tries.
fn way(world: &mut World, number: &str) -> String {
    let call = world.call("1001", number);
    let way = rung(world, call);
    world.leaves(call);
    way
}

fn told(world: &World, kind: &str) -> usize {
    let events = world.events();
    events.iter().filter(|event| event.kind == kind).count()
}

#[test]
fn a_destination_that_is_down_is_tried_last() {
    let mut world = World::with_site(checked_every(30));
    assert_eq!(reach(&world), TrunkReachability::Unknown);
    see(&mut world, FIRST, Some(408));
    assert_eq!(reach(&world), TrunkReachability::Unknown, "the second may answer");
    assert_eq!(way(&mut world, "95550"), A2);
    see(&mut world, SECOND, Some(503));
    assert_eq!(reach(&world), TrunkReachability::Down);
    assert_eq!(way(&mut world, "95550"), B1, "the other trunk");
    assert_eq!(way(&mut world, "85550"), A1, "the only route is still tried");
    let again = Copy::restored(&world.copy.rows);
    assert_eq!(again.words(), world.copy.words());
    see(&mut world, FIRST, None);
    see(&mut world, FIRST, None);
    assert_eq!(reach(&world), TrunkReachability::Up);
    assert_eq!(way(&mut world, "95550"), A1);
    assert_eq!((told(&world, "trunk.down"), told(&world, "trunk.up")), (2, 1));
}

#[test]
fn no_call_goes_out_over_a_trunk_out_of_use() {
    let mut world = World::with_site(two_trunks(5));
    let using = |on| Action::UseTrunk { trunk: TrunkName::from("a"), on };
    assert_eq!(world.act(using(false)), Reply::Done);
    assert_eq!(way(&mut world, "95550"), B1, "the other trunk");
    let coming = world.call("via-a", "4008");
    assert!(world.is_live(coming), "inbound calls are still accepted");
    assert_eq!(world.act(using(true)), Reply::Done);
    assert_eq!(way(&mut world, "95550"), A1);
}

#[test]
fn without_checks_calls_show_whether_a_destination_answers() {
    let mut world = World::with_site(checked_every(0));
    let refused = see(&mut world, FIRST, Some(408));
    assert!(matches!(refused, Reply::Refused(_)), "{refused:?}");
    for _ in 0..2 {
        assert_eq!(reach(&world), TrunkReachability::Unknown);
        let call = world.call("1001", "95550");
        let leg = world.leg(call, is_out).id;
        world.observe(call, vec![says_nothing(leg)]);
        assert_eq!(rung(&world, call), A2);
        world.leaves(call);
    }
    assert_eq!(told(&world, "trunk.down"), 1);
    assert_eq!(way(&mut world, "95550"), A2);
    world.advance(DESTINATION_REST_MS);
    let call = world.call("1001", "95550");
    assert_eq!(rung(&world, call), A1, "retried after the cooldown");
    let leg = world.leg(call, is_out).id;
    world.ends(call, leg, Cause::BUSY);
    assert_eq!(reach(&world), TrunkReachability::Up, "a busy far end has answered");
    assert_eq!(told(&world, "trunk.up"), 1);
}

#[test]
fn a_host_is_called_at_all_its_addresses_in_one_turn() {
    let mut world = World::with_site(checked_every(0));
    let call = world.call("1001", "95550");
    let addresses = ["192.0.2.1:5060", "192.0.2.2:5060"].map(|one| one.parse().expect("a socket address"));
    for tried in 1..=addresses.len() {
        let leg = world.leg(call, is_out).id;
        let other_than = Some(addresses[tried - 1]);
        world.observe(call, vec![Observation::LegSilent { leg, other_than }]);
        world.run();
        assert_eq!(rung(&world, call), A1, "the same host");
        let leg = world.leg(call, is_out).id;
        let known: Vec<SocketAddr> = addresses[..tried].iter().rev().copied().collect();
        assert_eq!(world.row(call).addresses_tried(leg), known);
    }
    let leg = world.leg(call, is_out).id;
    world.observe(call, vec![says_nothing(leg)]);
    assert_eq!(rung(&world, call), A2, "no addresses are left");
    let leg = world.leg(call, is_out).id;
    assert_eq!(world.row(call).addresses_tried(leg), []);
    let failures = |state: &State| {
        let row = &state.trunks[&(tenant(), TrunkName::from("a"))];
        row.destinations[FIRST].failures
    };
    assert_eq!(world.state(failures), 1, "one failure per host");
}

#[test]
fn next_address_gets_the_last_channel_of_a_trunk() {
    let mut world = World::with_site(two_trunks(1));
    let call = world.call("1001", "95550");
    let leg = world.leg(call, is_out).id;
    world.set_phase(call, leg, LegPhase::Gone);
    world.observe(call, vec![refused_by_one_address(leg)]);
    world.run();
    assert_eq!(rung(&world, call), A1);
    assert_ne!(world.leg(call, is_out).id, leg, "a second attempt");
}

/// The response timeouts of a call's first trunk leg: until failover, and in total.
fn patience(world: &mut World, number: &str) -> (u64, Option<u64>) {
    let call = world.call("1001", number);
    let leg = world.leg(call, is_out);
    let patience = world.state(|state| state.trunk_timeout(&state.calls[&call], &leg));
    world.leaves(call);
    let patience = patience.expect("a leg over a trunk");
    (patience.next_ms, patience.end_ms)
}

#[test]
fn caller_never_waits_long_for_a_dead_carrier() {
    let mut world = World::with_site(checked_every(30));
    let silent = (3_000, Some(TRUNK_SILENT_MS));
    assert_eq!(patience(&mut world, "85550"), silent);
    see(&mut world, FIRST, Some(408));
    assert_eq!(patience(&mut world, "85550"), silent, "the second may answer");
    see(&mut world, SECOND, Some(408));
    let down = (TRUNK_DOWN_MS, Some(TRUNK_DOWN_MS));
    assert_eq!(patience(&mut world, "85550"), down);

    let call = world.call("1001", "85550");
    for _ in 0..2 {
        let leg = world.leg(call, is_out).id;
        world.ends(call, leg, Cause::SILENCE);
    }
    let cause = world.cdr(call).cause;
    assert!(cause.status >= 400, "the caller gets a final response: {cause:?}");
}

#[test]
fn destinations_that_leave_the_site_are_forgotten() {
    let mut world = World::with_site(checked_every(30));
    see(&mut world, FIRST, Some(408));
    see(&mut world, SECOND, Some(408));
    let mut site = checked_every(30);
    let trunk = site.trunks.get_mut(&TrunkName::from("a")).expect("configured trunk");
    trunk.destinations.remove(0);
    world.apply_site(site, 1);
    assert_eq!(reach(&world), TrunkReachability::Down);
    world.apply_site(checked_every(30), 2);
    assert_eq!(reach(&world), TrunkReachability::Unknown);
    world.apply_site(checked_every(0), 3);
    see(&mut world, SECOND, Some(408));
    assert_eq!(reach(&world), TrunkReachability::Unknown);
}
