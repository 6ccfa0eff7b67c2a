//! Click-to-dial: calls that an API client originates for an extension.

use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::{Command, Dial, Rejection, Reply};
use strowger_model::ids::{CallId, Extension};
use strowger_model::limits;

use crate::harness::{Phone, World, refusal, tenant};

/// Registers 1001 to 1004; 1001 has two contacts.
fn phones() -> World {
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
        wish: Dial {
            extension: Extension::from(extension),
            to: to.to_owned(),
            called: None,
            auto_answer: true,
            plays: None,
            says: None,
            data: Default::default(),
            options: Default::default(),
        },
    });
    world.run();
    reply
}

fn begun(world: &mut World, extension: &str, to: &str) -> CallId {
    match dial(world, extension, to) {
        Reply::Call { call, .. } => call,
        other => panic!("{extension} to {to}: {other:?}"),
    }
}

/// The contact URIs of the ringing legs.
fn rings(world: &World, call: CallId) -> Vec<String> {
    let row = world.row(call);
    let legs = row.legs.iter();
    let legs = legs.filter(|leg| leg.is_live() && leg.answered_at.is_none());
    let targets = legs.filter_map(|leg| leg.target.as_ref());
    targets.map(|target| target.uri.clone()).collect()
}

fn answers(world: &mut World, call: CallId, contact: &str) {
    let leg = world.leg_at(call, contact);
    world.answers(call, leg);
}

#[test]
fn the_extension_rings_first_and_then_the_other_side() {
    let mut world = phones();
    let call = begun(&mut world, "1001", "1002");
    assert_eq!(world.word(call), "dialling");
    assert_eq!(rings(&world, call), ["sip:1001@desk", "sip:1001@soft"]);
    world.state(|state| {
        let row = &state.calls[&call];
        let shown = state.presented_caller_id(row, &row.legs[0].role);
        assert_eq!(shown.number, "1002", "the phone displays the destination");
        assert!(row.requests_auto_answer());
    });
    answers(&mut world, call, "sip:1001@soft");
    assert_eq!(rings(&world, call), ["sip:1002@desk"]);
    let row = world.row(call);
    assert_eq!(row.steady_audio(&row.legs[0]), Audio::Ringing);
    world.state(|state| {
        let row = &state.calls[&call];
        let called = row.legs.last().expect("a ringing leg");
        assert_eq!(state.presented_caller_id(row, &called.role).number, "1001");
    });
    answers(&mut world, call, "sip:1002@desk");
    assert_eq!(world.word(call), "bridged");
    world.advance(5_000);
    world.leaves(call);
    let cdr = world.cdr(call);
    assert_eq!((&*cdr.from, &*cdr.to), ("1001", "1002"));
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 5_000));
}

#[test]
fn the_caller_learns_why_the_other_side_does_not_answer() {
    let mut world = phones();
    world.phones.insert("sip:1002@desk".into(), Phone::Refuses(486));
    let call = begun(&mut world, "1001", "1002");
    answers(&mut world, call, "sip:1001@desk");
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.cause), (Disposition::Busy, Cause::BUSY));
}

#[test]
fn a_call_that_the_extension_does_not_take_ends() {
    let mut world = phones();
    let call = begun(&mut world, "1001", "1002");
    let desk = world.leg_at(call, "sip:1001@desk");
    world.ends(call, desk, Cause::from_status(603));
    assert_eq!(rings(&world, call), ["sip:1001@soft"]);
    world.advance(limits::EXTENSION_RING_MS);
    assert_eq!(world.cdr(call).disposition, Disposition::Abandoned);
    let call = begun(&mut world, "1003", "1002");
    let desk = world.leg_at(call, "sip:1003@desk");
    world.ends(call, desk, Cause::from_status(603));
    assert_eq!(world.cdr(call).disposition, Disposition::Abandoned);
}

#[test]
fn numbers_that_nobody_may_dial_for_others_are_refused() {
    let mut world = phones();
    for (extension, to) in [
        ("1001", "777"),
        ("1001", "110"),
        ("1001", "*11"),
        ("1001", ""),
        // The extension is not registered.
        ("1005", "1001"),
    ] {
        let reply = dial(&mut world, extension, to);
        assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "{to}");
    }
    let reply = dial(&mut world, "1999", "1001");
    assert!(matches!(refusal(&reply), Rejection::NotFound(_)));
    assert!(world.state(|state| state.calls.is_empty()));
}

#[test]
fn a_program_picks_up_a_call_that_rings_elsewhere() {
    let mut world = phones();
    let call = world.call("1003", "1002");
    world.advance(limits::PICKUP_AFTER_MS);
    let own = begun(&mut world, "1004", "*81002");
    answers(&mut world, own, "sip:1004@desk");
    assert!(!world.is_live(own));
    assert_eq!(world.word(call), "bridged");
    let talks = world.leg_at(call, "sip:1004@desk");
    assert!(world.row(call).connected_legs().any(|leg| leg.id == talks));
}

#[test]
fn calls_outside_are_those_of_the_extension() {
    let mut world = phones();
    let call = begun(&mut world, "1001", "05550");
    answers(&mut world, call, "sip:1001@desk");
    assert_eq!(rings(&world, call), ["sip:5550@127.0.0.80:5080"]);
    let payer = (tenant(), Extension::from("1001"));
    assert_eq!(world.state(|state| state.outbound_call_count(&payer)), 1);
    // The caller hangs up before the answer.
    world.leaves(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Abandoned);
}

#[test]
fn a_begun_call_outlives_its_node_at_every_moment() {
    let mut world = phones();
    let call = begun(&mut world, "1001", "1002");
    for incarnation in 1..=3 {
        let owner = world.row(call).owner;
        world.node_down(owner.0, incarnation);
        world.reconcile();
        world.node_up(owner.0, incarnation + 1);
        match incarnation {
            1 => {
                assert_eq!(rings(&world, call), ["sip:1001@desk", "sip:1001@soft"]);
                answers(&mut world, call, "sip:1001@desk");
            }
            2 => {
                assert_eq!(rings(&world, call), ["sip:1002@desk"]);
                answers(&mut world, call, "sip:1002@desk");
            }
            _ => assert_eq!(world.word(call), "bridged"),
        }
    }
    world.leaves(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn call_ends_if_its_phone_has_left_before_a_takeover() {
    let mut world = phones();
    let call = begun(&mut world, "1002", "1003");
    world.register("1002", "desk", 0);
    world.node_down(world.row(call).owner.0, 1);
    world.reconcile();
    assert!(world.row(call).is_over());
    world.advance(limits::CLEARING_MS);
    assert_eq!(world.cdr(call).answered_at, None);
    assert!(world.state(|state| state.calls.is_empty()));
}

#[test]
fn the_next_owner_calls_the_other_side() {
    let mut world = phones();
    let other = "sip:1002@desk".to_owned();
    world.phones.insert(other, Phone::Answers);
    let call = begun(&mut world, "1001", "1002");
    world.node_down(world.row(call).owner.0, 1);
    world.reconcile();
    answers(&mut world, call, "sip:1001@desk");
    assert_eq!(world.word(call), "bridged");
}
