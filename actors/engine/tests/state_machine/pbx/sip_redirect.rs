//! Phone-side forwarding (SIP redirects), and dialling one's own extension.

use strowger_model::call::{Cause, Disposition};
use strowger_model::ids::{CallId, Extension, QueueName};
use strowger_model::limits;
use strowger_model::site::Target;

use crate::harness::{Phone, World, redirected, site, tenant};

/// Registers phones at 1001 to 1006 and at 1008. Extension 1005 has two phones.
fn phones() -> World {
    let mut world = World::new();
    for extension in ["1001", "1002", "1003", "1004", "1005", "1006", "1008"] {
        world.register(extension, "desk", 3_600);
    }
    world.register("1005", "soft", 3_600);
    world
}

/// Contact URIs of the live outgoing legs.
fn ringing_contacts(world: &World, call: CallId) -> Vec<String> {
    let row = world.row(call);
    let legs = row.legs.iter().skip(1).filter(|leg| leg.is_live());
    let targets = legs.filter_map(|leg| leg.target.as_ref());
    targets.map(|target| target.uri.clone()).collect()
}

/// Redirects the call from the phone at `contact`.
fn redirect(world: &mut World, call: CallId, contact: &str, to: &[&str]) {
    let leg = world.leg_at(call, contact);
    world.set_phase(call, leg, strowger_model::call::reconcile::LegPhase::Gone);
    world.observe(call, vec![redirected(leg, to)]);
    world.run();
}

#[test]
fn redirected_call_is_answered_at_the_target() {
    let mut world = phones();
    let call = world.call("1001", "1002");
    redirect(&mut world, call, "sip:1002@desk", &["1003"]);
    assert_eq!(world.call_state(call), "ringing");
    assert_eq!(ringing_contacts(&world, call), ["sip:1003@desk"]);
    let leg = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, leg);
    assert_eq!(world.call_state(call), "bridged");
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn other_phones_of_the_extension_keep_ringing() {
    let mut world = phones();
    let call = world.call("1001", "1005");
    redirect(&mut world, call, "sip:1005@desk", &["1003"]);
    assert_eq!(ringing_contacts(&world, call), ["sip:1005@soft", "sip:1003@desk"]);
    // A 603 from the forward target does not cancel the dialled extension's phones.
    let leg = world.leg_at(call, "sip:1003@desk");
    world.end_leg(call, leg, Cause::from_status(603));
    assert_eq!(ringing_contacts(&world, call), ["sip:1005@soft"]);
    let leg = world.leg_at(call, "sip:1005@soft");
    world.answer_leg(call, leg);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn forward_targets_are_tried_in_order() {
    let mut world = phones();
    let call = world.call("1001", "1002");
    // 1999 does not exist, and 1007 is not registered.
    redirect(&mut world, call, "sip:1002@desk", &["1999", "1007", "1003", "1004"]);
    assert_eq!(ringing_contacts(&world, call), ["sip:1003@desk"]);
    let leg = world.leg_at(call, "sip:1003@desk");
    world.end_leg(call, leg, Cause::BUSY);
    assert_eq!(ringing_contacts(&world, call), ["sip:1004@desk"]);
    let leg = world.leg_at(call, "sip:1004@desk");
    world.end_leg(call, leg, Cause::BUSY);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.cause), (Disposition::Busy, Cause::BUSY));
}

#[test]
fn redirect_to_an_invalid_target_fails() {
    // The targets are the caller, the redirecting phone itself, a feature code, an unknown number and emergency
    // numbers.
    for to in ["1001", "1002", "*11", "sales", "110", "0110"] {
        let mut world = phones();
        let call = world.call("1001", "1002");
        redirect(&mut world, call, "sip:1002@desk", &[to]);
        let cdr = world.cdr(call);
        assert_eq!(cdr.cause.status, 480, "{to}");
        assert_eq!(cdr.legs.len(), 2, "{to}");
    }
}

#[test]
fn redirects_chain_but_do_not_loop() {
    let mut world = phones();
    let call = world.call("1001", "1002");
    for (by, to) in [("1002", "1003"), ("1003", "1004"), ("1004", "1005")] {
        redirect(&mut world, call, &format!("sip:{by}@desk"), &[to]);
        assert_eq!(ringing_contacts(&world, call)[0], format!("sip:{to}@desk"));
    }
    // A redirect to an earlier forwarder is ignored; the other phone of 1005 keeps ringing.
    redirect(&mut world, call, "sip:1005@desk", &["1003"]);
    assert_eq!(ringing_contacts(&world, call), ["sip:1005@soft"]);
    redirect(&mut world, call, "sip:1005@soft", &["1002"]);
    assert_eq!(world.cdr(call).cause.status, 480);
}

#[test]
fn trunk_forward_counts_against_the_forwarding_extension() {
    let mut site = site();
    let spec = site.extensions.get_mut(&Extension::from("1002"));
    spec.expect("configured extension").calls_out = Some(1);
    let mut world = World::with_site(site);
    for extension in ["1001", "1002", "1003"] {
        world.register(extension, "desk", 3_600);
    }
    let payer = (tenant(), Extension::from("1002"));
    let call = world.call("1001", "1002");
    redirect(&mut world, call, "sip:1002@desk", &["05550"]);
    assert_eq!(ringing_contacts(&world, call), ["sip:5550@127.0.0.80:5080"]);
    assert_eq!(world.state(|state| state.outbound_call_count(&payer)), 1);
    let leg = world.far_leg(call);
    world.state(|state| {
        let row = &state.calls[&call];
        let role = &row.leg(leg).expect("ringing leg").role;
        assert_eq!(state.presented_caller_id(row, role).number, "1002");
    });
    // The limit is one call, so the next forward fails.
    let second = world.call("1003", "1002");
    redirect(&mut world, second, "sip:1002@desk", &["05551"]);
    assert_eq!(world.cdr(second).cause.status, 480);
    world.caller_hangs_up(call);
    assert_eq!(world.state(|state| state.outbound_call_count(&payer)), 0);
}

#[test]
fn forward_to_a_queue_waits_for_ringing_phones() {
    let mut world = phones();
    let call = world.call("1001", "1005");
    redirect(&mut world, call, "sip:1005@desk", &["4009"]);
    assert_eq!(ringing_contacts(&world, call), ["sip:1005@soft"]);
    let leg = world.leg_at(call, "sip:1005@soft");
    world.end_leg(call, leg, Cause::BUSY);
    assert_eq!(world.call_state(call), "queued");
    assert_eq!(world.queue_stats("sales").entered, 1);
}

#[test]
fn redirected_call_survives_failover() {
    let mut world = phones();
    let call = world.call("1001", "1002");
    redirect(&mut world, call, "sip:1002@desk", &["1003"]);
    let before = world.row(call);
    world.node_down(before.owner.0, 1);
    world.run();
    assert_eq!(ringing_contacts(&world, call), ["sip:1003@desk"]);
    redirect(&mut world, call, "sip:1003@desk", &["1002"]);
    assert!(!world.is_live(call), "loop detection survives failover");
}

#[test]
fn redirect_by_an_agent_phone_rejects_the_offer() {
    let mut world = phones();
    world.sign_in("amy");
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    world.sign_in("bob");
    redirect(&mut world, call, "sip:1001@desk", &["1008"]);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    assert_eq!(world.queue_stats("support").missed, 1);
}

#[test]
fn overflow_target_can_redirect() {
    let mut site = site();
    let spec = site.queues.get_mut(&QueueName::from("support"));
    let desk = Target::Extension(Extension::from("1008"));
    spec.expect("configured queue").treatment.unstaffed = Some(desk);
    let mut world = World::with_site(site);
    world.register("1008", "desk", 3_600);
    world.register("1003", "desk", 3_600);
    let call = world.call("anonymous", "4008");
    redirect(&mut world, call, "sip:1008@desk", &["1003"]);
    assert_eq!(ringing_contacts(&world, call), ["sip:1003@desk"]);
}

#[test]
fn redirect_restarts_the_ring_timeout() {
    let mut world = phones();
    let call = world.call("1001", "1002");
    world.advance(limits::EXTENSION_RING_MS - 1_000);
    redirect(&mut world, call, "sip:1002@desk", &["1003"]);
    world.advance(limits::EXTENSION_RING_MS - 1_000);
    assert_eq!(world.call_state(call), "ringing");
    world.advance(1_000);
    assert_eq!(world.cdr(call).disposition, Disposition::NoAnswer);
}

#[test]
fn dialling_own_extension_rings_other_phones_or_is_busy() {
    let mut world = phones();
    world.phones.insert("sip:1001@desk".into(), Phone::Answers);
    let reply = world.invite_at(1, "1001", "1001");
    assert_eq!(reply, strowger_model::command::Reply::CallRefused(Cause::BUSY));
    world.register("1001", "127.0.0.9", 3_600);
    let call = world.call("1001", "1001");
    assert_eq!(world.call_state(call), "bridged");
    let legs = world.row(call).legs;
    assert_eq!(legs.len(), 2, "the calling phone does not ring");
}
