//! Reachability of trunk destinations, from qualify probes and from call results.

use std::net::SocketAddr;

use strowger_model::call::Cause;
use strowger_model::call::reconcile::LegPhase;
use strowger_model::command::{Action, Command, DestinationProbeResult, Observation, Reply};
use strowger_model::ids::TrunkName;
use strowger_model::limits::{DESTINATION_COOLDOWN_MS, TRUNK_DOWN_TIMEOUT_MS, TRUNK_TIMEOUT_MS};
use strowger_model::site::Site;
use strowger_model::trunk::TrunkReachability;
use strowger_state::State;

use crate::harness::{World, no_response, refused_by_one_address, tenant};
use crate::rows::Replica;
use crate::trunk::channels::{A1, A2, B1, is_trunk_leg, last_target, two_trunks};

const FIRST: &str = "sip:127.0.0.81:5060";
const SECOND: &str = "sip:127.0.0.82:5060";

fn site_with_qualify(seconds: u32) -> Site {
    let mut site = two_trunks(5);
    for spec in site.trunks.values_mut() {
        spec.qualify_s = seconds;
    }
    site
}

fn report_probe(world: &mut World, destination: &str, failed: Option<u16>) -> Reply {
    world.propose(Command::DestinationStatus(DestinationProbeResult {
        tenant: tenant(),
        trunk: TrunkName::from("a"),
        destination: destination.to_owned(),
        failed,
    }))
}

fn reachability(world: &World) -> TrunkReachability {
    world.state(|state| state.trunk_reachability(&(tenant(), "a".into())))
}

/// Places a call to `number`, hangs up, and returns the first destination that it tried.
fn first_target(world: &mut World, number: &str) -> String {
    let call = world.call("1001", number);
    let target = last_target(world, call);
    world.caller_hangs_up(call);
    target
}

fn event_count(world: &World, kind: &str) -> usize {
    let events = world.events();
    events.iter().filter(|event| event.kind == kind).count()
}

#[test]
fn down_destination_is_tried_last() {
    let mut world = World::with_site(site_with_qualify(30));
    assert_eq!(reachability(&world), TrunkReachability::Unknown);
    report_probe(&mut world, FIRST, Some(408));
    assert_eq!(reachability(&world), TrunkReachability::Unknown, "the second may answer");
    assert_eq!(first_target(&mut world, "95550"), A2);
    report_probe(&mut world, SECOND, Some(503));
    assert_eq!(reachability(&world), TrunkReachability::Down);
    assert_eq!(first_target(&mut world, "95550"), B1, "the other trunk");
    assert_eq!(first_target(&mut world, "85550"), A1, "the only route is still tried");
    let restored = Replica::restored(&world.replica.rows);
    assert_eq!(restored.dump(), world.replica.dump());
    report_probe(&mut world, FIRST, None);
    report_probe(&mut world, FIRST, None);
    assert_eq!(reachability(&world), TrunkReachability::Up);
    assert_eq!(first_target(&mut world, "95550"), A1);
    assert_eq!((event_count(&world, "trunk.down"), event_count(&world, "trunk.up")), (2, 1));
}

#[test]
fn disabled_trunk_takes_no_outbound_calls() {
    let mut world = World::with_site(two_trunks(5));
    let set_enabled = |on| Action::EnableTrunk { trunk: TrunkName::from("a"), on };
    assert_eq!(world.act(set_enabled(false)), Reply::Done);
    assert_eq!(first_target(&mut world, "95550"), B1, "the other trunk");
    let inbound = world.call("via-a", "4008");
    assert!(world.is_live(inbound), "inbound calls are still accepted");
    assert_eq!(world.act(set_enabled(true)), Reply::Done);
    assert_eq!(first_target(&mut world, "95550"), A1);
}

#[test]
fn reachability_is_learnt_from_calls_without_qualify() {
    let mut world = World::with_site(site_with_qualify(0));
    let refused = report_probe(&mut world, FIRST, Some(408));
    assert!(matches!(refused, Reply::Refused(_)), "{refused:?}");
    for _ in 0..2 {
        assert_eq!(reachability(&world), TrunkReachability::Unknown);
        let call = world.call("1001", "95550");
        let leg = world.leg(call, is_trunk_leg).id;
        world.observe(call, vec![no_response(leg)]);
        assert_eq!(last_target(&world, call), A2);
        world.caller_hangs_up(call);
    }
    assert_eq!(event_count(&world, "trunk.down"), 1);
    assert_eq!(first_target(&mut world, "95550"), A2);
    world.advance(DESTINATION_COOLDOWN_MS);
    let call = world.call("1001", "95550");
    assert_eq!(last_target(&world, call), A1, "retried after the cooldown");
    let leg = world.leg(call, is_trunk_leg).id;
    world.end_leg(call, leg, Cause::BUSY);
    assert_eq!(reachability(&world), TrunkReachability::Up, "a busy far end has answered");
    assert_eq!(event_count(&world, "trunk.up"), 1);
}

#[test]
fn all_addresses_of_a_host_are_tried_before_the_next() {
    let mut world = World::with_site(site_with_qualify(0));
    let call = world.call("1001", "95550");
    let addresses = ["192.0.2.1:5060", "192.0.2.2:5060"].map(|address| address.parse().expect("a socket address"));
    for tried in 1..=addresses.len() {
        let leg = world.leg(call, is_trunk_leg).id;
        let failed_address = Some(addresses[tried - 1]);
        world.observe(call, vec![Observation::LegTimedOut { leg, failed_address }]);
        world.run();
        assert_eq!(last_target(&world, call), A1, "the same host");
        let leg = world.leg(call, is_trunk_leg).id;
        let expected: Vec<SocketAddr> = addresses[..tried].iter().rev().copied().collect();
        assert_eq!(world.row(call).addresses_tried(leg), expected);
    }
    let leg = world.leg(call, is_trunk_leg).id;
    world.observe(call, vec![no_response(leg)]);
    assert_eq!(last_target(&world, call), A2, "no addresses are left");
    let leg = world.leg(call, is_trunk_leg).id;
    assert_eq!(world.row(call).addresses_tried(leg), []);
    let failures = |state: &State| {
        let row = &state.trunks[&(tenant(), TrunkName::from("a"))];
        row.destinations[FIRST].failures
    };
    assert_eq!(world.state(failures), 1, "one failure per host");
}

#[test]
fn retry_at_next_address_reuses_the_trunks_only_channel() {
    let mut world = World::with_site(two_trunks(1));
    let call = world.call("1001", "95550");
    let leg = world.leg(call, is_trunk_leg).id;
    world.set_phase(call, leg, LegPhase::Gone);
    world.observe(call, vec![refused_by_one_address(leg)]);
    world.run();
    assert_eq!(last_target(&world, call), A1);
    assert_ne!(world.leg(call, is_trunk_leg).id, leg, "a second attempt");
}

/// The timeouts of a call's first trunk leg, in ms: when the next destination is tried, and when the leg is ended.
fn timeouts(world: &mut World, number: &str) -> (u64, Option<u64>) {
    let call = world.call("1001", number);
    let leg = world.leg(call, is_trunk_leg);
    let timeout = world.state(|state| state.trunk_timeout(&state.calls[&call], &leg));
    world.caller_hangs_up(call);
    let timeout = timeout.expect("a leg over a trunk");
    (timeout.failover_ms, timeout.end_ms)
}

#[test]
fn down_destination_gets_a_short_timeout() {
    let mut world = World::with_site(site_with_qualify(30));
    let silent = (3_000, Some(TRUNK_TIMEOUT_MS));
    assert_eq!(timeouts(&mut world, "85550"), silent);
    report_probe(&mut world, FIRST, Some(408));
    assert_eq!(timeouts(&mut world, "85550"), silent, "the second may answer");
    report_probe(&mut world, SECOND, Some(408));
    let down = (TRUNK_DOWN_TIMEOUT_MS, Some(TRUNK_DOWN_TIMEOUT_MS));
    assert_eq!(timeouts(&mut world, "85550"), down);

    let call = world.call("1001", "85550");
    for _ in 0..2 {
        let leg = world.leg(call, is_trunk_leg).id;
        world.end_leg(call, leg, Cause::NO_RESPONSE);
    }
    let cause = world.cdr(call).cause;
    assert!(cause.status >= 400, "the caller gets a final response: {cause:?}");
}

#[test]
fn removed_destinations_lose_their_status() {
    let mut world = World::with_site(site_with_qualify(30));
    report_probe(&mut world, FIRST, Some(408));
    report_probe(&mut world, SECOND, Some(408));
    let mut site = site_with_qualify(30);
    let trunk = site.trunks.get_mut(&TrunkName::from("a")).expect("configured trunk");
    trunk.destinations.remove(0);
    world.apply_site(site, 1);
    assert_eq!(reachability(&world), TrunkReachability::Down);
    world.apply_site(site_with_qualify(30), 2);
    assert_eq!(reachability(&world), TrunkReachability::Unknown);
    world.apply_site(site_with_qualify(0), 3);
    report_probe(&mut world, SECOND, Some(408));
    assert_eq!(reachability(&world), TrunkReachability::Unknown);
}
