//! Caller ID and connected line display: extension names, customer names, and no names over trunks.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::call::LegRole;
use strowger_model::call::reconcile::LegPhase;
use strowger_model::command::{Command, CrmChange};
use strowger_model::crm::Profile;
use strowger_model::ids::{CallId, CustomerId, Extension, LegId};
use strowger_model::limits;
use strowger_state::call::connected_party::PresentedParty;

use crate::call::join::connect;
use crate::harness::{World, forwards, site, tenant};
use crate::pbx::transfer::{refer, talk};

const LEE: &str = "+861062345678";

/// Phones at 1001 to 1003, each with a name.
fn named() -> World {
    let mut site = site();
    let names = [("1001", "陈晓明"), ("1002", "Bo"), ("1003", "Cy")];
    for (extension, name) in names {
        let spec = site.extensions.get_mut(&Extension::from(extension));
        spec.expect("configured extension").name = Some(name.to_string());
    }
    let mut world = World::with_site(site);
    for (extension, _) in names {
        world.register(extension, "desk", 3_600);
    }
    world
}

/// The connected party shown to a leg, as number and name.
fn shown(world: &World, call: CallId, leg: LegId) -> Option<(String, String)> {
    let row = world.row(call);
    let leg = row.leg(leg).expect("the leg is in the call");
    let party = world.state(|state| state.connected_party(&row, leg));
    party.map(|party| (party.shown.number, party.shown.display))
}

fn party(number: &str, name: &str) -> Option<(String, String)> {
    Some((number.to_string(), name.to_string()))
}

#[test]
fn phones_show_the_party_that_rings_talks_or_took_over() {
    let mut world = named();
    let call = world.call("1001", "1002");
    let (caller, called) = (world.caller_leg(call), world.far_leg(call));
    assert_eq!(shown(&world, call, caller), party("1002", "Bo"));
    let role = world.row(call).leg(called).expect("ringing leg").role.clone();
    let rung = world.state(|state| state.ringing_party_id(&state.calls[&call], &role));
    assert_eq!(rung.shown.display, "陈晓明");
    world.answers(call, called);
    assert_eq!(shown(&world, call, caller), party("1002", "Bo"));
    let talks = world.state(|state| {
        let row = &state.calls[&call];
        state.connected_party(row, row.leg(called)?)
    });
    assert_eq!(talks, Some(rung), "no display update is needed");
    world.advance(1_000);
    refer(&mut world, call, called, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    assert_eq!(shown(&world, call, caller), party("1003", "Cy"));
    assert_eq!(shown(&world, call, third), party("1001", "陈晓明"));
}

#[test]
fn customers_have_names_and_trunks_are_told_none() {
    let mut world = named();
    let profile = Profile {
        id: CustomerId::from("lee"),
        name: "Lee".to_string(),
        tier: None,
        tags: BTreeSet::new(),
        fields: BTreeMap::new(),
        numbers: vec![LEE.parse().expect("a number")],
        owner: None,
        client: None,
    };
    let expected = None;
    world.propose(Command::Crm { id: String::new(), tenant: tenant(), change: CrmChange::Put { profile, expected } });
    let lee = Some(CustomerId::from("lee"));
    world.register("1008", "desk", 3_600);
    let call = world.call(LEE, "4010");
    let role = LegRole::Extension(Extension::from("1008"));
    let to_phone = |world: &World, call: CallId, role: &LegRole| -> PresentedParty {
        world.state(|state| state.ringing_party_id(&state.calls[&call], role))
    };
    assert_eq!(to_phone(&world, call, &role).customer, lee);
    // The caller sees the customer's number as dialled.
    let dialled = format!("0{LEE}");
    let call = world.call("1001", &dialled);
    let (caller, out) = (world.caller_leg(call), world.far_leg(call));
    let outside = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
    let told = to_phone(&world, call, &outside.role);
    assert_eq!((&*told.shown.display, &told.customer), ("", &None));
    assert_eq!(shown(&world, call, caller), party(&dialled, ""));
    assert_eq!(shown(&world, call, out), None);
    let stranger = world.call("1001", "0+861062345679");
    let caller = world.caller_leg(stranger);
    assert_eq!(shown(&world, stranger, caller), None, "unknown number");
}

#[test]
fn next_node_names_the_party_that_a_phone_may_not_know() {
    let mut world = named();
    let call = world.call("1001", "1002");
    let (caller, called) = (world.caller_leg(call), world.far_leg(call));
    let known = |world: &mut World| {
        world.propose(Command::Tick);
        let row = world.row(call);
        let leg = row.leg(caller).expect("the leg is in the call");
        let party = world.state(|state| state.connected_party_before_resume(&row, leg));
        party.map(|party| party.shown.number)
    };
    assert_eq!(known(&mut world), None, "still ringing");
    world.answers(call, called);
    assert_eq!(known(&mut world), None, "just answered");
    world.advance(limits::PARTY_KNOWN_MS);
    assert_eq!(known(&mut world).as_deref(), Some("1002"));
    refer(&mut world, call, called, "1003");
    assert_eq!(known(&mut world), None, "the colleague's phone rings");
    world.advance(limits::PARTY_KNOWN_MS);
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    assert_eq!(known(&mut world), None, "the colleague has just answered");
}

/// 1001 calls 1002, whose phone forwards to an external number that answers. Returns the call, the caller's leg and the
/// external leg.
fn forwarded_outside(world: &mut World) -> (CallId, LegId, LegId) {
    let call = world.call("1001", "1002");
    let (caller, called) = (world.caller_leg(call), world.leg_at(call, "sip:1002@desk"));
    world.set_phase(call, called, LegPhase::Gone);
    world.observe(call, vec![forwards(called, &["05550"])]);
    world.run();
    let outside = world.leg_at(call, "sip:5550@127.0.0.80:5080");
    world.answers(call, outside);
    (call, caller, outside)
}

#[test]
fn number_to_which_a_colleague_forwards_is_not_shown() {
    // Blind transfer to a third phone.
    let mut world = named();
    let (call, caller, _) = forwarded_outside(&mut world);
    assert_eq!(shown(&world, call, caller), None, "the display keeps the dialled number");
    refer(&mut world, call, caller, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    let role = LegRole::Extension(Extension::from("1003"));
    let rung = world.state(|state| state.ringing_party_id(&state.calls[&call], &role));
    let rung = Some((rung.shown.number, rung.shown.display));
    assert_eq!(rung, party("1002", "Bo"));
    world.answers(call, third);
    assert_eq!(shown(&world, call, third), party("1002", "Bo"));
    // Attended transfer to a third phone.
    let mut world = named();
    let (call, third, asks) = talk(&mut world, "1003", "1001");
    let (consult, own, outside) = forwarded_outside(&mut world);
    connect(&mut world, (call, asks), (consult, own));
    assert!(world.row(call).leg(outside).is_some(), "the leg moved to this call");
    assert_eq!(shown(&world, call, third), party("1002", "Bo"));
}
