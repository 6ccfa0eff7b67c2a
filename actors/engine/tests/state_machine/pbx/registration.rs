//! SIP registrations in the state machine.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::Cause;
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::Extension;
use strowger_model::limits;
use strowger_model::pbx::registration::{ContactRequest, Register};
use strowger_model::ports::{FEATURE_LEVEL, RowsRead, Table};

use crate::harness::{World, expect_rejection, flow, tenant};

fn bindings(reply: &Reply) -> Vec<(String, u64)> {
    match reply {
        Reply::Registered { now, bindings } => {
            bindings.iter().map(|binding| (binding.contact.clone(), binding.expires_at.since(*now) / 1_000)).collect()
        }
        other => panic!("not registered: {other:?}"),
    }
}

fn register_request(cseq: u32, contacts: Vec<ContactRequest>) -> Register {
    Register {
        tenant: tenant(),
        extension: Extension::from("1001"),
        flow: flow(1, 5062),
        call_id: "one".to_string(),
        cseq,
        contacts,
        remove_all: false,
    }
}

#[test]
fn contacts_refresh_and_expire_independently() {
    let mut world = World::new();
    world.register("1001", "desk", 60);
    let both = world.register("1001", "mobile", 120);
    let desk = ("sip:1001@desk".to_string(), 60);
    let mobile = ("sip:1001@mobile".to_string(), 120);
    assert_eq!(bindings(&both), [desk.clone(), mobile]);
    world.advance(50_000);
    world.register("1001", "desk", 60);
    world.advance(70_000);
    let query = world.propose(Command::Register(register_request(1, Vec::new())));
    assert_eq!(bindings(&query), [], "both have expired after 120 s");
    assert!(world.state(|state| state.registrations.is_empty()));
    let expired = world.events().into_iter().filter(|event| event.kind == "phone.expired");
    assert_eq!(expired.count(), 1, "the extension became unreachable once");
}

#[test]
fn refresh_before_expiry_keeps_the_binding() {
    let mut world = World::new();
    world.register("1001", "desk", 60);
    for _ in 0..20 {
        world.advance(40_000);
        world.register("1001", "desk", 60);
    }
    let count = world.state(|state| state.registrations.len());
    assert_eq!(count, 1);
    world.advance(60_000);
    assert!(world.state(|state| state.registrations.is_empty()));
}

#[test]
fn expired_binding_is_not_rung_even_before_the_tick() {
    let mut world = World::new();
    world.register("1001", "desk", 60);
    world.register("1002", "desk", 3_600);
    world.sign_in("amy");
    world.now += 60_000;
    let reply = world.invite_at(1, "1002", "4008");
    let Reply::Call { call, .. } = reply else {
        panic!("not admitted: {reply:?}");
    };
    assert_eq!(world.offered_to(call), None);
    assert_eq!(world.agent("amy"), AgentState::NoPhone);
    let refused = world.invite_at(1, "1002", "1001");
    assert!(matches!(refused, Reply::CallRefused(_)));
}

#[test]
fn invalid_registrations_are_refused() {
    let mut world = World::new();
    for unknown in ["9999", "1090"] {
        let reply = world.register(unknown, "desk", 60);
        assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)), "{unknown}");
    }
    let contact = |n: usize| ContactRequest {
        contact: format!("sip:{n}@desk"),
        expires_s: 60,
        q: 500,
        ..ContactRequest::default()
    };
    let many = (0..=limits::BINDINGS_PER_EXTENSION).map(contact).collect();
    let reply = world.propose(Command::Register(register_request(5, many)));
    assert_eq!(expect_rejection(&reply), &Rejection::TooManyContacts);
    world.propose(Command::Register(register_request(5, vec![contact(1)])));
    let late = world.propose(Command::Register(register_request(4, vec![contact(1)])));
    assert_eq!(expect_rejection(&late), &Rejection::OutOfOrder);
    let retransmitted = world.propose(Command::Register(register_request(5, vec![contact(1)])));
    assert_eq!(bindings(&retransmitted).len(), 1, "a retransmission is answered");
}

#[test]
fn expiry_is_capped_and_wildcard_removes_all_bindings() {
    let mut world = World::new();
    let long = world.register("1001", "desk", 1_000_000);
    let max = u64::from(limits::REGISTRATION_S_MAX);
    assert_eq!(bindings(&long), [("sip:1001@desk".to_string(), max)]);
    let mut all = register_request(900, Vec::new());
    all.remove_all = true;
    let none = world.propose(Command::Register(all));
    assert_eq!(bindings(&none), []);
    let kinds: Vec<String> = world.events().into_iter().map(|event| event.kind).collect();
    let phone_events: Vec<&String> = kinds.iter().filter(|kind| kind.starts_with("phone.")).collect();
    assert_eq!(phone_events, ["phone.registered", "phone.left"]);
}

#[test]
fn rebooted_phone_replaces_its_binding_by_instance_id() {
    let mut world = World::new();
    let contact_at = |contact: &str| ContactRequest {
        contact: contact.to_string(),
        expires_s: 60,
        q: 500,
        instance: Some(("urn:uuid:1".to_string(), 1)),
        ..ContactRequest::default()
    };
    world.propose(Command::Register(register_request(1, vec![contact_at("sip:a@desk:1")])));
    let moved = world.propose(Command::Register(register_request(2, vec![contact_at("sip:a@desk:2")])));
    assert_eq!(bindings(&moved), [("sip:a@desk:2".to_string(), 60)]);
}

#[test]
fn new_instance_id_on_the_same_flow_replaces_the_binding() {
    let mut world = World::new();
    let with_instance = |instance: &str| ContactRequest {
        contact: "sip:a@192.168.1.2".to_string(),
        expires_s: 60,
        q: 500,
        instance: Some((instance.to_string(), 1)),
        ..ContactRequest::default()
    };
    world.propose(Command::Register(register_request(1, vec![with_instance("urn:uuid:1")])));
    let mut reset = register_request(1, vec![with_instance("urn:uuid:2")]);
    reset.call_id = "after the reset".to_string();
    let replaced = world.propose(Command::Register(reset.clone()));
    assert_eq!(bindings(&replaced).len(), 1);
    // The same private address behind another NAT.
    reset.contacts = vec![with_instance("urn:uuid:3")];
    reset.flow.remote = "203.0.113.9:5060".parse().expect("an address");
    let both = world.propose(Command::Register(reset));
    assert_eq!(bindings(&both).len(), 2);
}

#[test]
fn phones_behind_one_proxy_do_not_displace_each_other() {
    let mut world = World::new();
    let register = |cseq: u32, instance: (&str, u32), proxy_user: &str| {
        let contact = ContactRequest {
            contact: "sip:a@192.168.1.2".to_string(),
            expires_s: 60,
            q: 500,
            instance: Some((instance.0.to_string(), instance.1)),
            ..ContactRequest::default()
        };
        let mut register = register_request(cseq, vec![contact]);
        register.call_id = proxy_user.to_string();
        register.flow.path = vec![format!("<sip:{proxy_user}@192.0.2.5;lr>")];
        Command::Register(register)
    };
    world.propose(register(1, ("urn:uuid:1", 1), "one"));
    let both = world.propose(register(1, ("urn:uuid:2", 1), "two"));
    assert_eq!(bindings(&both).len(), 2);
    // This phone keeps two flows (RFC 5626).
    let flows = world.propose(register(2, ("urn:uuid:2", 2), "two"));
    assert_eq!(bindings(&flows).len(), 3);
}

#[test]
fn highest_q_contact_is_rung_first() {
    let mut world = World::new();
    let contact_at = |contact: &str, q: u16| ContactRequest {
        contact: contact.to_string(),
        expires_s: 60,
        q,
        ..ContactRequest::default()
    };
    let contacts = vec![contact_at("sip:low@desk", 100), contact_at("sip:high@desk", 900)];
    world.propose(Command::Register(register_request(1, contacts)));
    let call = world.call("1002", "1001");
    let uris: Vec<String> =
        world.row(call).legs.iter().filter_map(|leg| leg.target.as_ref().map(|to| to.uri.clone())).collect();
    assert_eq!(uris, ["sip:high@desk", "sip:low@desk"]);
}

#[test]
fn refreshes_do_not_accumulate_deadlines() {
    let mut world = World::new();
    let deadlines = |world: &World| {
        let rows = world.replica.rows.scan(Table::Timer, &[], None, usize::MAX);
        rows.len()
    };
    world.propose(Command::RaiseLevel { level: FEATURE_LEVEL });
    let before = deadlines(&world);
    for _ in 0..200 {
        world.register("1001", "desk", 3_600);
        world.advance(30_000);
        assert!(deadlines(&world) <= before + 1);
    }
    // The only deadline was set for an earlier expiry time, so it fires without removing the refreshed binding.
    world.advance(3_560_000);
    assert!(world.state(|state| !state.registrations.is_empty()));
    world.advance(20_000);
    assert!(world.state(|state| state.registrations.is_empty()));
    assert!(deadlines(&world) <= before);
    // A refresh with a shorter expiry brings the deadline forward.
    world.register("1001", "desk", 3_600);
    world.register("1001", "desk", 60);
    world.advance(61_000);
    assert!(world.state(|state| state.registrations.is_empty()));
}

#[test]
fn extension_at_contact_limit_evicts_an_unresponsive_contact_first() {
    let mut world = World::new();
    for phone in 1..=limits::BINDINGS_PER_EXTENSION {
        world.register("1001", &format!("phone{phone}"), 3_600);
        world.advance(1_000);
    }
    let call = world.call("1002", "1001");
    let silent = world.leg_at(call, "sip:1001@phone7");
    world.end_leg(call, silent, Cause::NO_RESPONSE);
    world.caller_hangs_up(call);
    let contacts = |world: &mut World, name: &str| {
        let reply = world.register("1001", name, 3_600);
        let contacts = bindings(&reply).into_iter().map(|(contact, _)| contact);
        contacts.collect::<Vec<_>>()
    };
    let after = contacts(&mut world, "phone11");
    assert_eq!(after.len(), limits::BINDINGS_PER_EXTENSION);
    assert!(after.contains(&"sip:1001@phone11".to_string()));
    assert!(!after.contains(&"sip:1001@phone7".to_string()), "{after:?}");
    let after = contacts(&mut world, "phone12");
    assert!(!after.contains(&"sip:1001@phone1".to_string()), "{after:?}");
    let events = world.events();
    let events = events.iter().filter(|event| event.kind == "phone.displaced");
    assert_eq!(events.count(), 1, "once, not for each contact");
}
