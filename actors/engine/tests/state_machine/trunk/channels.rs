//! Trunk channel accounting, the calls-per-second limit, failover between destinations, and releasing the channels of a
//! failed node.

use proptest::prelude::*;
use strowger_model::call::cdr::CdrDirection;
use strowger_model::call::reconcile::LegPhase;
use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition, LegRole, LegRow, ObservedLegState};
use strowger_model::command::{Action, Command, Reply};
use strowger_model::ids::{CallId, Extension, LegId, NodeId, TrunkName};
use strowger_model::limits;
use strowger_model::site::{CallerId, RouteSpec, Site, TrunkSpec, WeightedEntry};
use strowger_state::State;

use crate::harness::{Phone, World, answered, ended, no_response, site, tenant};
use crate::proptest_config::cases;
use crate::rows::Replica;

pub const A1: &str = "sip:5550@127.0.0.81:5060";
pub const A2: &str = "sip:5550@127.0.0.82:5060";
pub const B1: &str = "sip:5550@127.0.0.83:5060";

fn trunk(hosts: &[&str], channels: u32) -> TrunkSpec {
    let uri = |host: &&str| WeightedEntry::unweighted(format!("sip:{host}:5060"));
    TrunkSpec {
        destinations: hosts.iter().map(uri).collect(),
        sources: Vec::new(),
        channels,
        cps: 0,
        failover_ms: 3_000,
        caller_id: CallerId::default(),
        qualify_s: 0,
        ..TrunkSpec::default()
    }
}

/// Trunk `a` with two destinations and trunk `b` with one. Prefix `9` routes to `a`, then `b`; `8` to `a` only.
pub fn two_trunks(channels: u32) -> Site {
    let mut site = site();
    let hosts_a = ["127.0.0.81", "127.0.0.82"];
    site.trunks = [("a".into(), trunk(&hosts_a, channels)), ("b".into(), trunk(&["127.0.0.83"], channels))].into();
    let rule = |prefix: &str, trunks: &[&str]| RouteSpec {
        prefix: prefix.to_string(),
        strip: 1,
        trunks: trunks.iter().map(|name| WeightedEntry::unweighted(TrunkName::from(*name))).collect(),
        ..RouteSpec::default()
    };
    site.routes = vec![rule("9", &["a", "b"]), rule("8", &["a"])];
    site
}

fn channels_in_use(world: &World, name: &str) -> usize {
    world.state(|state| state.channels_in_use(&(tenant(), name.into())))
}

fn row<R>(world: &World, name: &str, read: impl Fn(&strowger_model::trunk::TrunkRow) -> R) -> R {
    world.state(|state| read(&state.trunks[&(tenant(), name.into())]))
}

pub fn is_trunk_leg(role: &LegRole) -> bool {
    matches!(role, LegRole::Trunk(..))
}

/// The URI of the last attempt.
pub fn last_target(world: &World, call: CallId) -> String {
    let leg = world.leg(call, is_trunk_leg);
    leg.target.expect("an outgoing leg has a target").uri
}

#[test]
fn carrier_rejections_are_counted() {
    let mut world = World::with_site(two_trunks(5));
    for status in [403, 486, 488, 404, 603] {
        let call = world.call("1001", "85550");
        let leg = world.leg(call, is_trunk_leg).id;
        world.end_leg(call, leg, Cause::from_status(status));
    }
    assert_eq!(row(&world, "a", |row| row.refused), 2, "403 and 488");
}

#[test]
fn cdr_strips_the_outside_line_prefix() {
    let mut world = World::with_site(two_trunks(5));
    let call = world.call("1001", "85550");
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!((cdr.calling_and_called(), cdr.direction()), (("1001", "5550"), CdrDirection::Out));
    assert!(!cdr.is_abandoned(), "an outbound call is not abandoned");
}

#[test]
fn refused_call_cdr_strips_the_outside_line_prefix() {
    let mut site = two_trunks(5);
    let extension = site.extensions.get_mut(&Extension::from("1001"));
    extension.expect("configured extension").calls_out = Some(0);
    let mut world = World::with_site(site);
    let refused = refused_with(&world.invite_at(1, "1001", "85550"));
    assert_eq!(refused, Cause::OUTBOUND_CALL_LIMIT);
    let cdr = world.cdrs().pop().expect("a CDR");
    assert_eq!(cdr.calling_and_called(), ("1001", "5550"));
    assert_eq!(cdr.to, "85550", "searchable as dialled");
}

pub fn refused_with(reply: &Reply) -> Cause {
    match reply {
        Reply::CallRefused(cause) => *cause,
        other => panic!("not refused: {other:?}"),
    }
}

#[test]
fn full_trunk_refuses_calls_in_both_directions() {
    let mut world = World::with_site(two_trunks(2));
    let first = world.call("1001", "85550");
    let inbound = world.call("via-a", "4008");
    assert_eq!(channels_in_use(&world, "a"), 2);
    let refused_outbound = world.invite_at(2, "1002", "85550");
    let refused_inbound = world.invite_at(3, "via-a", "4008");
    assert_eq!(refused_with(&refused_outbound), Cause::CONGESTION);
    assert_eq!(refused_with(&refused_inbound), Cause::CONGESTION);
    assert_eq!(Cause::CONGESTION.q850, 34);
    assert_eq!(row(&world, "a", |row| (row.peak, row.refused)), (2, 2));
    let cdrs = world.cdrs();
    assert!(cdrs.iter().all(|cdr| cdr.disposition == Disposition::Failed));
    world.caller_hangs_up(first);
    assert_eq!(channels_in_use(&world, "a"), 1);
    let retry = world.call("1002", "85550");
    world.caller_hangs_up(inbound);
    world.caller_hangs_up(retry);
    assert_eq!(channels_in_use(&world, "a"), 0);
    assert_eq!(row(&world, "a", |row| (row.peak, row.seized, row.unconfirmed_releases)), (2, 3, 0));
}

#[test]
fn full_trunk_overflows_to_the_next() {
    let mut world = World::with_site(two_trunks(1));
    let first = world.call("1001", "95550");
    assert_eq!(last_target(&world, first), A1);
    let second = world.call("1002", "95550");
    assert_eq!(last_target(&world, second), B1);
    let third = world.invite_at(1, "1003", "95550");
    assert_eq!(refused_with(&third), Cause::CONGESTION);
    assert_eq!((channels_in_use(&world, "a"), channels_in_use(&world, "b")), (1, 1));
}

#[test]
fn channel_is_seized_atomically_with_the_leg() {
    let mut world = World::with_site(two_trunks(60));
    let arrivals: Vec<Command> = (0..200)
        .map(|n| {
            let at = crate::harness::address(u8::try_from(n % 6 + 1).unwrap_or(1));
            let address = world.state(|state| state.addresses[&at].clone());
            Command::CallArrived(strowger_model::command::CallArrived {
                tenant: tenant(),
                address: at,
                node: address.holder.unwrap_or_default(),
                epoch: address.epoch,
                from: crate::harness::caller("1001"),
                to: "85550".to_string(),
                sip_call_id: format!("in-{n}"),
                remote: None,
                called: None,
                checkpoint: Some(b"invite".to_vec()),
                replaces: None,
                external_numbers: Vec::new(),
                data: Default::default(),
                is_guest: false,
                received_at: None,
                source: None,
                ack: Default::default(),
            })
        })
        .collect();
    let replies = world.propose_all(&arrivals);
    let admitted = replies.iter().filter(|reply| matches!(reply, Reply::Call { .. }));
    assert_eq!(admitted.count(), 60, "200 arrivals in one entry");
    assert_eq!(channels_in_use(&world, "a"), 60);
    assert_eq!(row(&world, "a", |row| row.peak), 60);
}

#[test]
fn failover_goes_to_the_next_destination_and_the_next_trunk() {
    let mut world = World::with_site(two_trunks(5));
    world.phones.insert(A1.into(), Phone::Refuses(503));
    world.phones.insert(A2.into(), Phone::Silent);
    world.phones.insert(B1.into(), Phone::Answers);
    let call = world.call("1001", "95550");
    assert_eq!(last_target(&world, call), A2, "a 503 fails over to the next destination");
    let silent = world.leg(call, is_trunk_leg).id;
    world.observe(call, vec![no_response(silent)]);
    assert_eq!(last_target(&world, call), B1);
    assert_eq!(
        (channels_in_use(&world, "a"), channels_in_use(&world, "b")),
        (1, 1),
        "the unanswered attempt still holds its channel"
    );
    world.run();
    assert_eq!(channels_in_use(&world, "a"), 0, "the channel is released");
    assert_eq!(world.call_state(call), "bridged");
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Answered);
    let tried: Vec<_> =
        cdr.legs.iter().filter_map(|leg| Some((leg.target.as_ref()?.uri.as_str(), leg.cause?.status))).collect();
    assert_eq!(tried, [(A1, 503), (A2, 408), (B1, 200)], "one CDR lists all attempts");
    assert_eq!((channels_in_use(&world, "a"), channels_in_use(&world, "b")), (0, 0));
}

#[test]
fn carrier_rejection_fails_over_to_the_next_trunk() {
    for status in [401, 403, 407, 488] {
        let mut world = World::with_site(two_trunks(5));
        for uri in [A1, A2] {
            world.phones.insert(uri.into(), Phone::Refuses(status));
        }
        world.phones.insert(B1.into(), Phone::Answers);
        let call = world.call("1001", "95550");
        world.run();
        assert_eq!(last_target(&world, call), B1, "{status}");
        assert_eq!(world.call_state(call), "bridged");
    }
    let mut world = World::with_site(two_trunks(5));
    for uri in [A1, A2, B1] {
        world.phones.insert(uri.into(), Phone::Refuses(403));
    }
    let call = world.call("1001", "95550");
    assert_eq!(world.cdr(call).cause.status, 403, "the caller gets the final status");
}

#[test]
fn callee_rejection_is_final() {
    for (status, relayed, disposition) in [
        (486, 486, Disposition::Busy),
        (484, 484, Disposition::Rejected),
        (404, 404, Disposition::Rejected),
        (603, 486, Disposition::Rejected),
    ] {
        let mut world = World::with_site(two_trunks(5));
        world.phones.insert(A1.into(), Phone::Refuses(status));
        let call = world.call("1001", "95550");
        let cdr = world.cdr(call);
        assert_eq!((cdr.cause.status, cdr.disposition), (relayed, disposition));
        assert_eq!(cdr.legs.len(), 2, "{status} is not tried elsewhere");
    }
}

#[test]
fn caller_gets_503_when_all_destinations_fail() {
    let mut world = World::with_site(two_trunks(5));
    for uri in [A1, A2, B1] {
        world.phones.insert(uri.into(), Phone::Refuses(500));
    }
    let call = world.call("1001", "95550");
    let cdr = world.cdr(call);
    assert_eq!((cdr.cause.status, cdr.disposition), (503, Disposition::Failed));
    assert_eq!(cdr.legs.len(), 4);
}

#[test]
fn superseded_attempt_does_not_count_as_a_call() {
    let mut world = World::with_site(two_trunks(5));
    world.phones.insert(A1.into(), Phone::Silent);
    let call = world.call("1001", "95550");
    let silent = world.leg(call, is_trunk_leg).id;
    world.observe(call, vec![no_response(silent)]);
    assert_eq!(last_target(&world, call), A2);
    let live = world.row(call).leg(silent).is_some_and(LegRow::is_live);
    assert!(live, "the leg is still being cancelled");
    let payer = (tenant(), "1001".into());
    assert_eq!(world.state(|state| state.outbound_call_count(&payer)), 1);
}

#[test]
fn last_destination_keeps_ringing_after_the_failover_timeout() {
    let mut world = World::with_site(two_trunks(5));
    let call = world.call("1001", "85550");
    for _ in 0..3 {
        let leg = world.leg(call, is_trunk_leg).id;
        world.observe(call, vec![no_response(leg)]);
    }
    let last = world.leg(call, is_trunk_leg);
    assert_eq!(last.target.map(|to| to.uri).as_deref(), Some(A2));
    assert_eq!(last.desired, DesiredLegState::Alert);
    assert_eq!(world.row(call).legs.len(), 3);
}

#[test]
fn cps_limit_holds_in_every_window() {
    let mut site = two_trunks(1_000);
    site.trunks.get_mut(&TrunkName::from("a")).expect("configured trunk").cps = 3;
    let mut world = World::with_site(site);
    let mut started = Vec::new();
    for _ in 0..200 {
        if let Reply::Call { .. } = world.invite_at(1, "1001", "85550") {
            started.push(world.now);
        }
        world.now += 17;
    }
    for window in started.windows(4) {
        assert!(window[3] - window[0] >= 1_000, "{window:?}");
    }
    assert_eq!(started.len(), 12, "the full rate is used: {started:?}");
}

#[test]
fn far_end_sees_the_trunk_caller_id() {
    let mut site = two_trunks(5);
    site.trunks.get_mut(&TrunkName::from("a")).expect("configured trunk").caller_id = CallerId::Fixed("4008".into());
    let mut world = World::with_site(site);
    let call = world.call("1001", "85550");
    let caller_ids = |world: &World, call: &CallRow| {
        let legs = call.legs.iter();
        legs.map(|leg| world.state(|state| state.presented_caller_id(call, &leg.role).number)).collect::<Vec<_>>()
    };
    let live = world.row(call);
    assert_eq!(caller_ids(&world, &live), ["1001", "4008"]);
}

/// Sets up an answered call over trunk `a` that is owned by `node`.
fn answered_call_on(world: &mut World, node: u64, from: &str) -> CallId {
    let at = (1..=6).find(|n| world.state(|state| state.holder(crate::harness::address(*n))) == Some(NodeId(node)));
    let reply = world.invite_at(at.expect("each node holds addresses"), from, "85550");
    let Reply::Call { call, .. } = reply else {
        panic!("not admitted: {reply:?}");
    };
    world.run();
    let leg = world.leg(call, is_trunk_leg).id;
    world.answer_leg(call, leg);
    assert_eq!(world.call_state(call), "bridged");
    call
}

pub fn assert_restart_preserves_state(world: &World) {
    let restarted = Replica::restored(&world.replica.rows);
    assert_eq!(restarted.dump(), world.replica.dump());
}

fn orphaned_legs(world: &World) -> Vec<LegId> {
    world.state(|state| state.orphaned_legs.keys().copied().collect())
}

#[test]
fn channels_of_a_dead_node_are_released() {
    let mut world = World::with_site(two_trunks(3));
    let lost = [answered_call_on(&mut world, 2, "1001"), answered_call_on(&mut world, 2, "1002")];
    let surviving = answered_call_on(&mut world, 3, "1003");
    // Bar the addresses on the other nodes so that these calls are lost with their node: in this failover mode, a call
    // cannot move to another address.
    for call in lost {
        let address = world.row(call).address;
        world.bar_address(address, &[1, 3]);
    }
    world.node_down(2, 1);
    assert_restart_preserves_state(&world);
    assert!(lost.iter().all(|call| !world.is_live(*call)));
    assert_eq!(channels_in_use(&world, "a"), 3, "their far ends still count them");
    let full = world.invite_at(1, "1004", "85550");
    assert_eq!(refused_with(&full), Cause::CONGESTION);
    let orphans = orphaned_legs(&world);
    assert_eq!(orphans.len(), 4, "the callers' legs are orphaned too");
    let trunk_orphans = world.state(|state| {
        let rows = state.orphaned_legs.values();
        rows.filter(|row| row.trunk.is_some())
            .map(|row| (row.leg, row.checkpoint.clone(), state.orphaned_leg_owner(row)))
            .collect::<Vec<_>>()
    });
    assert_eq!(trunk_orphans.len(), 2);
    for (_, checkpoint, owner) in &trunk_orphans {
        assert_eq!(checkpoint.as_deref(), Some(&[1, 2, 3][..]));
        let (node, address) = owner.expect("a node ends the orphaned legs");
        assert_ne!(node, NodeId(2));
        assert_eq!(world.state(|state| state.holder(address)), Some(node));
    }
    let released = Command::Released { legs: vec![trunk_orphans[0].0] };
    assert_eq!(world.propose(released.clone()), Reply::Done);
    assert_eq!(world.propose(released), Reply::Done, "release is idempotent");
    assert_restart_preserves_state(&world);
    assert_eq!(channels_in_use(&world, "a"), 2);
    assert_eq!(row(&world, "a", |row| row.unconfirmed_releases), 0);
    world.advance(limits::ORPHANED_LEG_MS);
    assert_restart_preserves_state(&world);
    assert_eq!(channels_in_use(&world, "a"), 1, "released after the timeout");
    assert_eq!(row(&world, "a", |row| (row.unconfirmed_releases, row.peak)), (1, 3));
    let unconfirmed = world.events().into_iter().filter(|event| event.kind == "trunk.doubtful");
    assert_eq!(unconfirmed.map(|event| event.entity).collect::<Vec<_>>(), ["a"]);
    assert!(orphaned_legs(&world).is_empty());
    assert!(world.is_live(surviving));
    world.call("1004", "85550");
}

#[test]
fn release_is_unconfirmed_if_the_leg_end_is_never_reported() {
    let mut world = World::with_site(two_trunks(3));
    let call = world.call("1001", "85550");
    world.act(Action::Hangup { call });
    assert_eq!(channels_in_use(&world, "a"), 1);
    world.replica.wakes.take();
    world.now += limits::CLEARING_MS;
    world.propose(Command::Tick);
    assert_eq!(channels_in_use(&world, "a"), 0);
    assert_eq!(row(&world, "a", |row| row.unconfirmed_releases), 1);
    let call = world.call("1001", "85550");
    let leg = world.leg(call, is_trunk_leg).id;
    world.end_leg(call, leg, Cause::NO_RESPONSE);
    assert_eq!(row(&world, "a", |row| row.unconfirmed_releases), 2, "the far end did not respond");
}

#[test]
fn site_change_keeps_channels_and_counters() {
    let mut world = World::with_site(two_trunks(3));
    world.call("1001", "85550");
    world.call("1002", "85550");
    world.apply_site(two_trunks(1), 1);
    assert_eq!(channels_in_use(&world, "a"), 2, "no call is dropped");
    assert_eq!(row(&world, "a", |row| (row.peak, row.seized)), (2, 2));
    let full = world.invite_at(1, "1003", "85550");
    assert_eq!(refused_with(&full), Cause::CONGESTION);
}

/// A random trunk event.
#[derive(Clone, Debug)]
pub enum Step {
    Out { at: u8, to: u8 },
    In { at: u8, trunk: bool },
    Answer { call: u8 },
    Silent { call: u8 },
    End { call: u8, leg: u8, status: u16 },
    Hangup { call: u8 },
    Node { node: u8, up: bool },
    Released { leg: u8 },
    FarEnd { index: u8, behaviour: Phone },
    Advance { ms: u64 },
    RunOwners,
}

pub fn step() -> impl Strategy<Value = Step> {
    let far = prop_oneof![
        3 => Just(Phone::Rings),
        3 => Just(Phone::Answers),
        1 => Just(Phone::Silent),
        2 => prop_oneof![Just(486), Just(503), Just(500)].prop_map(Phone::Refuses),
    ];
    let status = prop_oneof![Just(200u16), Just(486), Just(503), Just(408)];
    prop_oneof![
        10 => (1..=6u8, 0..2u8).prop_map(|(at, to)| Step::Out { at, to }),
        5 => (1..=6u8, any::<bool>()).prop_map(|(at, trunk)| Step::In { at, trunk }),
        4 => any::<u8>().prop_map(|call| Step::Answer { call }),
        2 => any::<u8>().prop_map(|call| Step::Silent { call }),
        5 => (any::<u8>(), any::<u8>(), status)
            .prop_map(|(call, leg, status)| Step::End { call, leg, status }),
        2 => any::<u8>().prop_map(|call| Step::Hangup { call }),
        2 => (1..=3u8, any::<bool>()).prop_map(|(node, up)| Step::Node { node, up }),
        4 => any::<u8>().prop_map(|leg| Step::Released { leg }),
        2 => (0..3u8, far).prop_map(|(index, behaviour)| Step::FarEnd { index, behaviour }),
        3 => (0..3_000u64).prop_map(|ms| Step::Advance { ms }),
        6 => Just(Step::RunOwners),
    ]
}

fn pick<T: Clone>(all: &[T], n: u8) -> Option<T> {
    all.get(usize::from(n) % all.len().max(1)).cloned()
}

pub fn apply_step(world: &mut World, step: &Step) {
    let calls: Vec<CallId> = world.state(|state| state.calls.keys().copied().collect());
    match *step {
        Step::Out { at, to } => {
            world.invite_at(at, "1001", ["95550", "85550"][usize::from(to)]);
        }
        Step::In { at, trunk } => {
            world.invite_at(at, if trunk { "via-a" } else { "via-b" }, "4008");
        }
        Step::Answer { call } => with_fresh_trunk_leg(world, pick(&calls, call), |world, call, leg| {
            world.set_phase(call, leg, LegPhase::Proposed);
            world.observe(call, vec![answered(leg)]);
        }),
        Step::Silent { call } => with_fresh_trunk_leg(world, pick(&calls, call), |world, call, leg| {
            world.observe(call, vec![no_response(leg)]);
        }),
        Step::End { call, leg, status } => {
            let Some(call) = pick(&calls, call) else {
                return;
            };
            let legs: Vec<LegId> = world.row(call).legs.iter().map(|leg| leg.id).collect();
            if let Some(leg) = pick(&legs, leg) {
                world.set_phase(call, leg, LegPhase::Gone);
                world.observe(call, vec![ended(leg, Cause::from_status(status))]);
            }
        }
        Step::Hangup { call } => {
            if let Some(call) = pick(&calls, call) {
                world.act(Action::Hangup { call });
            }
        }
        Step::Node { node, up } => {
            let id = NodeId(u64::from(node));
            let nodes = world.state(|state| state.nodes.clone());
            let others = nodes.values().filter(|row| row.up && row.id != id).count();
            let row = &nodes[&id];
            if up {
                world.node_up(u64::from(node), row.incarnation + u64::from(!row.up));
            } else if others > 0 {
                world.node_down(u64::from(node), row.incarnation);
            }
        }
        Step::Released { leg } => {
            if let Some(leg) = pick(&orphaned_legs(world), leg) {
                world.propose(Command::Released { legs: vec![leg] });
            }
        }
        Step::FarEnd { index, behaviour } => {
            world.phones.insert([A1, A2, B1][usize::from(index)].into(), behaviour);
        }
        Step::Advance { ms } => world.advance(ms),
        Step::RunOwners => world.run(),
    }
}

fn with_fresh_trunk_leg(world: &mut World, call: Option<CallId>, act: impl Fn(&mut World, CallId, LegId)) {
    let Some(call) = call else { return };
    let legs = world.row(call).legs;
    let fresh = legs.iter().rev().find(|leg| is_trunk_leg(&leg.role) && leg.observed == ObservedLegState::Fresh);
    if let Some(leg) = fresh {
        act(world, call, leg.id);
    }
}

/// Asserts that each trunk's channels in use never exceed the limit, and equal the number of its live and orphaned
/// legs.
fn check(state: &State, channels: usize) {
    for name in ["a", "b"] {
        let trunk = (tenant(), TrunkName::from(name));
        let live = state.calls.values().flat_map(|call| {
            call.legs.iter().filter(|leg| {
                let holds = match &leg.role {
                    LegRole::Caller => call.from.trunk.as_ref() == Some(&trunk.1),
                    LegRole::Trunk(leg_trunk, _) => *leg_trunk == trunk.1,
                    LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => false,
                };
                holds && leg.observed != ObservedLegState::Ended
            })
        });
        let orphans = state.orphaned_legs.values();
        let orphans = orphans.filter(|row| row.trunk.as_ref() == Some(&trunk.1));
        let counted = live.count() + orphans.count();
        assert_eq!(state.channels_in_use(&trunk), counted, "trunk {name}");
        assert!(counted <= channels, "trunk {name}: {counted} of {channels}");
        assert!(state.trunks[&trunk].peak as usize <= channels);
    }
}

proptest! {
    #![proptest_config(cases(40))]

    #[test]
    fn channel_accounting_is_exact(
        steps in prop::collection::vec(step(), 1..120),
        channels in 1..5u32,
    ) {
        let mut world = World::with_site(two_trunks(channels));
        let limit = usize::try_from(channels).unwrap_or(0);
        for step in &steps {
            apply_step(&mut world, step);
            world.state(|state| check(state, limit));
            assert_restart_preserves_state(&world);
        }
        world.reconcile();
        let remaining: Vec<CallId> = world.state(|state| state.calls.keys().copied().collect());
        for call in remaining {
            world.act(Action::Hangup { call });
        }
        world.reconcile();
        world.advance(60_000);
        prop_assert_eq!((channels_in_use(&world, "a"), channels_in_use(&world, "b")), (0, 0));
        let mut other = Replica::new();
        for (meta, batch) in &world.log {
            other.apply(*meta, batch);
        }
        prop_assert!(other.rows == world.replica.rows, "replaying the log yields the same rows");
    }
}
