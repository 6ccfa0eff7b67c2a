//! Click-to-dial: calls that an API client originates for an extension.

use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::{Command, Dial, Rejection, Reply};
use strowger_model::ids::{CallId, Extension};
use strowger_model::limits;

use crate::harness::{Phone, World, expect_rejection, tenant};

/// Registers 1001 to 1004; 1001 has two contacts.
fn world_with_phones() -> World {
    let mut world = World::new();
    for extension in ["1001", "1002", "1003", "1004"] {
        world.register(extension, "desk", 3_600);
    }
    world.register("1001", "soft", 3_600);
    world
}

fn dial(world: &mut World, extension: &str, to: &str) -> Reply {
    let reply = world.propose(Command::Dial {
        id: "click".to_owned(),
        tenant: tenant(),
        request: Dial {
            extension: Extension::from(extension),
            to: to.to_owned(),
            called: None,
            auto_answer: true,
            recording: None,
            text: None,
            data: Default::default(),
            options: Default::default(),
        },
    });
    world.run();
    reply
}

fn originate(world: &mut World, extension: &str, to: &str) -> CallId {
    match dial(world, extension, to) {
        Reply::Call { call, .. } => call,
        other => panic!("{extension} to {to}: {other:?}"),
    }
}

/// The contact URIs of the ringing legs.
fn ringing_contacts(world: &World, call: CallId) -> Vec<String> {
    let row = world.row(call);
    let legs = row.legs.iter();
    let legs = legs.filter(|leg| leg.is_live() && leg.answered_at.is_none());
    let targets = legs.filter_map(|leg| leg.target.as_ref());
    targets.map(|target| target.uri.clone()).collect()
}

fn answer_at(world: &mut World, call: CallId, contact: &str) {
    let leg = world.leg_at(call, contact);
    world.answer_leg(call, leg);
}

#[test]
fn extension_rings_first_then_the_destination() {
    let mut world = world_with_phones();
    let call = originate(&mut world, "1001", "1002");
    assert_eq!(world.call_state(call), "dialling");
    assert_eq!(ringing_contacts(&world, call), ["sip:1001@desk", "sip:1001@soft"]);
    world.state(|state| {
        let row = &state.calls[&call];
        let caller_id = state.presented_caller_id(row, &row.legs[0].role);
        assert_eq!(caller_id.number, "1002", "the phone displays the destination");
        assert!(row.requests_auto_answer());
    });
    answer_at(&mut world, call, "sip:1001@soft");
    assert_eq!(ringing_contacts(&world, call), ["sip:1002@desk"]);
    let row = world.row(call);
    assert_eq!(row.steady_audio(&row.legs[0]), Audio::Ringing);
    world.state(|state| {
        let row = &state.calls[&call];
        let callee = row.legs.last().expect("a ringing leg");
        assert_eq!(state.presented_caller_id(row, &callee.role).number, "1001");
    });
    answer_at(&mut world, call, "sip:1002@desk");
    assert_eq!(world.call_state(call), "bridged");
    world.advance(5_000);
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!((&*cdr.from, &*cdr.to), ("1001", "1002"));
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 5_000));
}

#[test]
fn busy_destination_is_reported_to_the_originator() {
    let mut world = world_with_phones();
    world.phones.insert("sip:1002@desk".into(), Phone::Refuses(486));
    let call = originate(&mut world, "1001", "1002");
    answer_at(&mut world, call, "sip:1001@desk");
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.cause), (Disposition::Busy, Cause::BUSY));
}

#[test]
fn call_is_abandoned_if_the_extension_does_not_answer() {
    let mut world = world_with_phones();
    let call = originate(&mut world, "1001", "1002");
    let desk = world.leg_at(call, "sip:1001@desk");
    world.end_leg(call, desk, Cause::from_status(603));
    assert_eq!(ringing_contacts(&world, call), ["sip:1001@soft"]);
    world.advance(limits::EXTENSION_RING_MS);
    assert_eq!(world.cdr(call).disposition, Disposition::Abandoned);
    let call = originate(&mut world, "1003", "1002");
    let desk = world.leg_at(call, "sip:1003@desk");
    world.end_leg(call, desk, Cause::from_status(603));
    assert_eq!(world.cdr(call).disposition, Disposition::Abandoned);
}

#[test]
fn invalid_click_to_dial_requests_are_refused() {
    let mut world = world_with_phones();
    for (extension, to) in [
        ("1001", "777"),
        ("1001", "110"),
        ("1001", "*11"),
        ("1001", ""),
        // The extension is not registered.
        ("1005", "1001"),
    ] {
        let reply = dial(&mut world, extension, to);
        assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{to}");
    }
    let reply = dial(&mut world, "1999", "1001");
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)));
    assert!(world.state(|state| state.calls.is_empty()));
}

#[test]
fn click_to_dial_can_do_directed_pickup() {
    let mut world = world_with_phones();
    let call = world.call("1003", "1002");
    world.advance(limits::PICKUP_AFTER_MS);
    let pickup = originate(&mut world, "1004", "*81002");
    answer_at(&mut world, pickup, "sip:1004@desk");
    assert!(!world.is_live(pickup));
    assert_eq!(world.call_state(call), "bridged");
    let pickup_leg = world.leg_at(call, "sip:1004@desk");
    assert!(world.row(call).connected_legs().any(|leg| leg.id == pickup_leg));
}

#[test]
fn outbound_call_is_charged_to_the_extension() {
    let mut world = world_with_phones();
    let call = originate(&mut world, "1001", "05550");
    answer_at(&mut world, call, "sip:1001@desk");
    assert_eq!(ringing_contacts(&world, call), ["sip:5550@127.0.0.80:5080"]);
    let payer = (tenant(), Extension::from("1001"));
    assert_eq!(world.state(|state| state.outbound_call_count(&payer)), 1);
    // The caller hangs up before the answer.
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Abandoned);
}

#[test]
fn originated_call_survives_failover_in_every_stage() {
    let mut world = world_with_phones();
    let call = originate(&mut world, "1001", "1002");
    for incarnation in 1..=3 {
        let owner = world.row(call).owner;
        world.node_down(owner.0, incarnation);
        world.reconcile();
        world.node_up(owner.0, incarnation + 1);
        match incarnation {
            1 => {
                assert_eq!(ringing_contacts(&world, call), ["sip:1001@desk", "sip:1001@soft"]);
                answer_at(&mut world, call, "sip:1001@desk");
            }
            2 => {
                assert_eq!(ringing_contacts(&world, call), ["sip:1002@desk"]);
                answer_at(&mut world, call, "sip:1002@desk");
            }
            _ => assert_eq!(world.call_state(call), "bridged"),
        }
    }
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn call_ends_if_phone_unregistered_before_failover() {
    let mut world = world_with_phones();
    let call = originate(&mut world, "1002", "1003");
    world.register("1002", "desk", 0);
    world.node_down(world.row(call).owner.0, 1);
    world.reconcile();
    assert!(world.row(call).is_over());
    world.advance(limits::CLEARING_MS);
    assert_eq!(world.cdr(call).answered_at, None);
    assert!(world.state(|state| state.calls.is_empty()));
}

#[test]
fn new_owner_dials_the_destination_after_failover() {
    let mut world = world_with_phones();
    let destination = "sip:1002@desk".to_owned();
    world.phones.insert(destination, Phone::Answers);
    let call = originate(&mut world, "1001", "1002");
    world.node_down(world.row(call).owner.0, 1);
    world.reconcile();
    answer_at(&mut world, call, "sip:1001@desk");
    assert_eq!(world.call_state(call), "bridged");
}
