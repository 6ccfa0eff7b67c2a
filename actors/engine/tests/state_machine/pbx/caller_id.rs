//! Caller ID and connected line display: extension names, customer names, and no names over trunks.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::call::LegRole;
use strowger_model::call::reconcile::LegPhase;
use strowger_model::command::{Command, CrmChange};
use strowger_model::crm::Profile;
use strowger_model::ids::{CallId, CustomerId, Extension, LegId};
use strowger_model::limits;
use strowger_state::call::connected_party::PresentedParty;

use crate::call::attended_transfer::attended_transfer;
use crate::harness::{World, redirected, site, tenant};
use crate::pbx::transfer::{establish_call, refer};

const LEE: &str = "+861062345678";

/// Phones at 1001 to 1003, each with a name.
fn world_with_names() -> World {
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
fn displayed(world: &World, call: CallId, leg: LegId) -> Option<(String, String)> {
    let row = world.row(call);
    let leg = row.leg(leg).expect("the leg is in the call");
    let party = world.state(|state| state.connected_party(&row, leg));
    party.map(|party| (party.caller_id.number, party.caller_id.display))
}

fn party(number: &str, name: &str) -> Option<(String, String)> {
    Some((number.to_string(), name.to_string()))
}

#[test]
fn display_follows_ringing_answer_and_transfer() {
    let mut world = world_with_names();
    let call = world.call("1001", "1002");
    let (caller, callee) = (world.caller_leg(call), world.far_leg(call));
    assert_eq!(displayed(&world, call, caller), party("1002", "Bo"));
    let role = world.row(call).leg(callee).expect("ringing leg").role.clone();
    let ringing_id = world.state(|state| state.ringing_party_id(&state.calls[&call], &role));
    assert_eq!(ringing_id.caller_id.display, "陈晓明");
    world.answer_leg(call, callee);
    assert_eq!(displayed(&world, call, caller), party("1002", "Bo"));
    let connected_id = world.state(|state| {
        let row = &state.calls[&call];
        state.connected_party(row, row.leg(callee)?)
    });
    assert_eq!(connected_id, Some(ringing_id), "no display update is needed");
    world.advance(1_000);
    refer(&mut world, call, callee, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    assert_eq!(displayed(&world, call, caller), party("1003", "Cy"));
    assert_eq!(displayed(&world, call, third), party("1001", "陈晓明"));
}

#[test]
fn customer_identity_is_shown_to_phones_but_not_trunks() {
    let mut world = world_with_names();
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
    let presented_to = |world: &World, call: CallId, role: &LegRole| -> PresentedParty {
        world.state(|state| state.ringing_party_id(&state.calls[&call], role))
    };
    assert_eq!(presented_to(&world, call, &role).customer, lee);
    // The caller sees the customer's number as dialled.
    let dialled = format!("0{LEE}");
    let call = world.call("1001", &dialled);
    let (caller, outbound) = (world.caller_leg(call), world.far_leg(call));
    let trunk_leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
    let presented = presented_to(&world, call, &trunk_leg.role);
    assert_eq!((&*presented.caller_id.display, &presented.customer), ("", &None));
    assert_eq!(displayed(&world, call, caller), party(&dialled, ""));
    assert_eq!(displayed(&world, call, outbound), None);
    let unknown_call = world.call("1001", "0+861062345679");
    let caller = world.caller_leg(unknown_call);
    assert_eq!(displayed(&world, unknown_call, caller), None, "unknown number");
}

#[test]
fn connected_id_is_assumed_delivered_only_after_the_settle_time() {
    let mut world = world_with_names();
    let call = world.call("1001", "1002");
    let (caller, callee) = (world.caller_leg(call), world.far_leg(call));
    let settled_id = |world: &mut World| {
        world.propose(Command::Tick);
        let row = world.row(call);
        let leg = row.leg(caller).expect("the leg is in the call");
        let party = world.state(|state| state.connected_party_before_resume(&row, leg));
        party.map(|party| party.caller_id.number)
    };
    assert_eq!(settled_id(&mut world), None, "still ringing");
    world.answer_leg(call, callee);
    assert_eq!(settled_id(&mut world), None, "just answered");
    world.advance(limits::CONNECTED_ID_SETTLE_MS);
    assert_eq!(settled_id(&mut world).as_deref(), Some("1002"));
    refer(&mut world, call, callee, "1003");
    assert_eq!(settled_id(&mut world), None, "the colleague's phone rings");
    world.advance(limits::CONNECTED_ID_SETTLE_MS);
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    assert_eq!(settled_id(&mut world), None, "the colleague has just answered");
}

/// 1001 calls 1002, whose phone forwards to an external number that answers. Returns the call, the caller's leg and the
/// external leg.
fn call_forwarded_externally(world: &mut World) -> (CallId, LegId, LegId) {
    let call = world.call("1001", "1002");
    let (caller, callee) = (world.caller_leg(call), world.leg_at(call, "sip:1002@desk"));
    world.set_phase(call, callee, LegPhase::Gone);
    world.observe(call, vec![redirected(callee, &["05550"])]);
    world.run();
    let external = world.leg_at(call, "sip:5550@127.0.0.80:5080");
    world.answer_leg(call, external);
    (call, caller, external)
}

#[test]
fn external_forward_target_is_not_disclosed() {
    // Blind transfer to a third phone.
    let mut world = world_with_names();
    let (call, caller, _) = call_forwarded_externally(&mut world);
    assert_eq!(displayed(&world, call, caller), None, "the display keeps the dialled number");
    refer(&mut world, call, caller, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    let role = LegRole::Extension(Extension::from("1003"));
    let ringing_id = world.state(|state| state.ringing_party_id(&state.calls[&call], &role));
    let ringing_id = Some((ringing_id.caller_id.number, ringing_id.caller_id.display));
    assert_eq!(ringing_id, party("1002", "Bo"));
    world.answer_leg(call, third);
    assert_eq!(displayed(&world, call, third), party("1002", "Bo"));
    // Attended transfer to a third phone.
    let mut world = world_with_names();
    let (call, third, transferor) = establish_call(&mut world, "1003", "1001");
    let (consult, consult_leg, external) = call_forwarded_externally(&mut world);
    attended_transfer(&mut world, (call, transferor), (consult, consult_leg));
    assert!(world.row(call).leg(external).is_some(), "the leg moved to this call");
    assert_eq!(displayed(&world, call, third), party("1002", "Bo"));
}
