//! Phone-side forwarding (SIP redirects), and dialling one's own extension.

use strowger_model::call::{Cause, Disposition};
use strowger_model::ids::{CallId, Extension, QueueName};
use strowger_model::limits;
use strowger_model::site::Target;

use crate::harness::{Phone, World, forwards, site, tenant};

/// Phones at 1001 to 1006 and 1008; 1005 has two.
fn phones() -> World {
    let mut world = World::new();
    for extension in ["1001", "1002", "1003", "1004", "1005", "1006", "1008"] {
        world.register(extension, "desk", 3_600);
    }
    world.register("1005", "soft", 3_600);
    world
}

/// Contact URIs of the live outgoing legs.
fn rings(world: &World, call: CallId) -> Vec<String> {
    let row = world.row(call);
    let legs = row.legs.iter().skip(1).filter(|leg| leg.is_live());
    let targets = legs.filter_map(|leg| leg.target.as_ref());
    targets.map(|target| target.uri.clone()).collect()
}

/// Redirects the call from the phone at `contact`.
fn sends_on(world: &mut World, call: CallId, contact: &str, to: &[&str]) {
    let leg = world.leg_at(call, contact);
    world.set_phase(call, leg, strowger_model::call::reconcile::LegPhase::Gone);
    world.observe(call, vec![forwards(leg, to)]);
    world.run();
}

#[test]
fn a_forwarded_call_rings_the_colleague_and_is_answered_there() {
    let mut world = phones();
    let call = world.call("1001", "1002");
    sends_on(&mut world, call, "sip:1002@desk", &["1003"]);
    assert_eq!(world.word(call), "ringing");
    assert_eq!(rings(&world, call), ["sip:1003@desk"]);
    let leg = world.leg_at(call, "sip:1003@desk");
    world.answers(call, leg);
    assert_eq!(world.word(call), "bridged");
    world.leaves(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn the_other_phones_of_the_extension_ring_on() {
    let mut world = phones();
    let call = world.call("1001", "1005");
    sends_on(&mut world, call, "sip:1005@desk", &["1003"]);
    assert_eq!(rings(&world, call), ["sip:1005@soft", "sip:1003@desk"]);
    // A 603 from the forward target does not cancel the dialled extension's phones.
    let leg = world.leg_at(call, "sip:1003@desk");
    world.ends(call, leg, Cause::from_status(603));
    assert_eq!(rings(&world, call), ["sip:1005@soft"]);
    let leg = world.leg_at(call, "sip:1005@soft");
    world.answers(call, leg);
    assert_eq!(world.word(call), "bridged");
}

#[test]
fn forward_targets_are_tried_in_order() {
    let mut world = phones();
    let call = world.call("1001", "1002");
    // 1999 does not exist, and 1007 is not registered.
    sends_on(&mut world, call, "sip:1002@desk", &["1999", "1007", "1003", "1004"]);
    assert_eq!(rings(&world, call), ["sip:1003@desk"]);
    let leg = world.leg_at(call, "sip:1003@desk");
    world.ends(call, leg, Cause::BUSY);
    assert_eq!(rings(&world, call), ["sip:1004@desk"]);
    let leg = world.leg_at(call, "sip:1004@desk");
    world.ends(call, leg, Cause::BUSY);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.cause), (Disposition::Busy, Cause::BUSY));
}

#[test]
fn phone_forwards_lead_to_no_place_that_cannot_be_dialled() {
    // The caller, the phone itself, a feature code, an unknown number and emergency numbers.
    for to in ["1001", "1002", "*11", "sales", "110", "0110"] {
        let mut world = phones();
        let call = world.call("1001", "1002");
        sends_on(&mut world, call, "sip:1002@desk", &[to]);
        let cdr = world.cdr(call);
        assert_eq!(cdr.cause.status, 480, "{to}");
        assert_eq!(cdr.legs.len(), 2, "{to}");
    }
}

#[test]
fn phones_forward_one_after_the_other_and_in_no_circle() {
    let mut world = phones();
    let call = world.call("1001", "1002");
    for (by, to) in [("1002", "1003"), ("1003", "1004"), ("1004", "1005")] {
        sends_on(&mut world, call, &format!("sip:{by}@desk"), &[to]);
        assert_eq!(rings(&world, call)[0], format!("sip:{to}@desk"));
    }
    // A redirect to an earlier forwarder is ignored; the other phone of 1005 keeps ringing.
    sends_on(&mut world, call, "sip:1005@desk", &["1003"]);
    assert_eq!(rings(&world, call), ["sip:1005@soft"]);
    sends_on(&mut world, call, "sip:1005@soft", &["1002"]);
    assert_eq!(world.cdr(call).cause.status, 480);
}

#[test]
fn a_forward_over_a_trunk_counts_for_the_forwarding_extension() {
    let mut site = site();
    let spec = site.extensions.get_mut(&Extension::from("1002"));
    spec.expect("configured extension").calls_out = Some(1);
    let mut world = World::with_site(site);
    for extension in ["1001", "1002", "1003"] {
        world.register(extension, "desk", 3_600);
    }
    let owner = (tenant(), Extension::from("1002"));
    let call = world.call("1001", "1002");
    sends_on(&mut world, call, "sip:1002@desk", &["05550"]);
    assert_eq!(rings(&world, call), ["sip:5550@127.0.0.80:5080"]);
    assert_eq!(world.state(|state| state.outbound_call_count(&owner)), 1);
    let leg = world.far_leg(call);
    world.state(|state| {
        let row = &state.calls[&call];
        let role = &row.leg(leg).expect("ringing leg").role;
        assert_eq!(state.presented_caller_id(row, role).number, "1002");
    });
    // The limit is one call, so the next forward fails.
    let second = world.call("1003", "1002");
    sends_on(&mut world, second, "sip:1002@desk", &["05551"]);
    assert_eq!(world.cdr(second).cause.status, 480);
    world.leaves(call);
    assert_eq!(world.state(|state| state.outbound_call_count(&owner)), 0);
}

#[test]
fn a_forward_to_a_queue_waits_until_no_phone_rings_any_more() {
    let mut world = phones();
    let call = world.call("1001", "1005");
    sends_on(&mut world, call, "sip:1005@desk", &["4009"]);
    assert_eq!(rings(&world, call), ["sip:1005@soft"]);
    let leg = world.leg_at(call, "sip:1005@soft");
    world.ends(call, leg, Cause::BUSY);
    assert_eq!(world.word(call), "queued");
    assert_eq!(world.figure("sales").entered, 1);
}

#[test]
fn a_forwarded_call_goes_on_when_its_node_dies() {
    let mut world = phones();
    let call = world.call("1001", "1002");
    sends_on(&mut world, call, "sip:1002@desk", &["1003"]);
    let before = world.row(call);
    world.node_down(before.owner.0, 1);
    world.run();
    assert_eq!(rings(&world, call), ["sip:1003@desk"]);
    sends_on(&mut world, call, "sip:1003@desk", &["1002"]);
    assert!(!world.is_live(call), "loop detection survives failover");
}

#[test]
fn an_agents_phone_that_forwards_refuses_the_offer() {
    let mut world = phones();
    world.sign_in("amy");
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    world.sign_in("bob");
    sends_on(&mut world, call, "sip:1001@desk", &["1008"]);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    assert_eq!(world.figure("support").missed, 1);
}

#[test]
fn a_phone_reached_by_an_overflow_may_forward_too() {
    let mut site = site();
    let spec = site.queues.get_mut(&QueueName::from("support"));
    let desk = Target::Extension(Extension::from("1008"));
    spec.expect("configured queue").treatment.unstaffed = Some(desk);
    let mut world = World::with_site(site);
    world.register("1008", "desk", 3_600);
    world.register("1003", "desk", 3_600);
    let call = world.call("anonymous", "4008");
    sends_on(&mut world, call, "sip:1008@desk", &["1003"]);
    assert_eq!(rings(&world, call), ["sip:1003@desk"]);
}

#[test]
fn a_forwarded_call_rings_for_as_long_as_any_other() {
    let mut world = phones();
    let call = world.call("1001", "1002");
    world.advance(limits::EXTENSION_RING_MS - 1_000);
    sends_on(&mut world, call, "sip:1002@desk", &["1003"]);
    world.advance(limits::EXTENSION_RING_MS - 1_000);
    assert_eq!(world.word(call), "ringing");
    world.advance(1_000);
    assert_eq!(world.cdr(call).disposition, Disposition::NoAnswer);
}

#[test]
fn dialling_the_own_number_rings_the_other_phone_or_is_busy() {
    let mut world = phones();
    world.phones.insert("sip:1001@desk".into(), Phone::Answers);
    let alone = world.invite_at(1, "1001", "1001");
    assert_eq!(alone, strowger_model::command::Reply::CallRefused(Cause::BUSY));
    world.register("1001", "127.0.0.9", 3_600);
    let call = world.call("1001", "1001");
    assert_eq!(world.word(call), "bridged");
    let legs = world.row(call).legs;
    assert_eq!(legs.len(), 2, "the calling phone does not ring");
}
