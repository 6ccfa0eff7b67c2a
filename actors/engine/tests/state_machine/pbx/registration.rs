//! SIP registrations in the state machine.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::Cause;
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::Extension;
use strowger_model::limits;
use strowger_model::pbx::registration::{ContactRequest, Register};
use strowger_model::ports::{FEATURE_LEVEL, RowsRead, Table};

use crate::harness::{World, flow, refusal, tenant};

fn bindings(reply: &Reply) -> Vec<(String, u64)> {
    match reply {
        Reply::Registered { now, bindings } => {
            bindings.iter().map(|one| (one.contact.clone(), one.expires_at.since(*now) / 1_000)).collect()
        }
        other => panic!("not registered: {other:?}"),
    }
}

fn wish(cseq: u32, contacts: Vec<ContactRequest>) -> Register {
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
fn contacts_come_refresh_and_run_out_one_by_one() {
    let mut world = World::new();
    world.register("1001", "desk", 60);
    let both = world.register("1001", "mobile", 120);
    let desk = ("sip:1001@desk".to_string(), 60);
    let mobile = ("sip:1001@mobile".to_string(), 120);
    assert_eq!(bindings(&both), [desk.clone(), mobile]);
    world.advance(50_000);
    world.register("1001", "desk", 60);
    world.advance(70_000);
    let asked = world.propose(Command::Register(wish(1, Vec::new())));
    assert_eq!(bindings(&asked), [], "both have expired after 120 s");
    assert!(world.state(|state| state.registrations.is_empty()));
    let expired = world.events().into_iter().filter(|event| event.kind == "phone.expired");
    assert_eq!(expired.count(), 1, "the extension became unreachable once");
}

#[test]
fn a_refresh_before_the_end_keeps_the_binding() {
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
fn a_binding_past_its_end_is_not_rung_even_before_the_tick() {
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
        assert!(matches!(refusal(&reply), Rejection::NotFound(_)), "{unknown}");
    }
    let contact = |n: usize| ContactRequest {
        contact: format!("sip:{n}@desk"),
        expires_s: 60,
        q: 500,
        ..ContactRequest::default()
    };
    let many = (0..=limits::BINDINGS_PER_EXTENSION).map(contact).collect();
    let reply = world.propose(Command::Register(wish(5, many)));
    assert_eq!(refusal(&reply), &Rejection::TooManyContacts);
    world.propose(Command::Register(wish(5, vec![contact(1)])));
    let late = world.propose(Command::Register(wish(4, vec![contact(1)])));
    assert_eq!(refusal(&late), &Rejection::OutOfOrder);
    let again = world.propose(Command::Register(wish(5, vec![contact(1)])));
    assert_eq!(bindings(&again).len(), 1, "a retransmission is answered");
}

#[test]
fn removing_all_leaves_nothing_and_a_long_wish_is_shortened() {
    let mut world = World::new();
    let long = world.register("1001", "desk", 1_000_000);
    let most = u64::from(limits::REGISTRATION_S_MAX);
    assert_eq!(bindings(&long), [("sip:1001@desk".to_string(), most)]);
    let mut all = wish(900, Vec::new());
    all.remove_all = true;
    let none = world.propose(Command::Register(all));
    assert_eq!(bindings(&none), []);
    let kinds: Vec<String> = world.events().into_iter().map(|event| event.kind).collect();
    let phone: Vec<&String> = kinds.iter().filter(|kind| kind.starts_with("phone.")).collect();
    assert_eq!(phone, ["phone.registered", "phone.left"]);
}

#[test]
fn a_restart_of_a_phone_replaces_its_binding_by_instance() {
    let mut world = World::new();
    let at = |contact: &str| ContactRequest {
        contact: contact.to_string(),
        expires_s: 60,
        q: 500,
        instance: Some(("urn:uuid:1".to_string(), 1)),
        ..ContactRequest::default()
    };
    world.propose(Command::Register(wish(1, vec![at("sip:a@desk:1")])));
    let moved = world.propose(Command::Register(wish(2, vec![at("sip:a@desk:2")])));
    assert_eq!(bindings(&moved), [("sip:a@desk:2".to_string(), 60)]);
}

#[test]
fn a_phone_that_has_forgotten_its_instance_is_still_one_phone() {
    let mut world = World::new();
    let with = |instance: &str| ContactRequest {
        contact: "sip:a@192.168.1.2".to_string(),
        expires_s: 60,
        q: 500,
        instance: Some((instance.to_string(), 1)),
        ..ContactRequest::default()
    };
    world.propose(Command::Register(wish(1, vec![with("urn:uuid:1")])));
    let mut reset = wish(1, vec![with("urn:uuid:2")]);
    reset.call_id = "after the reset".to_string();
    let known = world.propose(Command::Register(reset.clone()));
    assert_eq!(bindings(&known).len(), 1);
    // The same private address behind another NAT.
    reset.contacts = vec![with("urn:uuid:3")];
    reset.flow.remote = "203.0.113.9:5060".parse().expect("an address");
    let both = world.propose(Command::Register(reset));
    assert_eq!(bindings(&both).len(), 2);
}

#[test]
fn phones_behind_one_proxy_do_not_displace_each_other() {
    let mut world = World::new();
    let register = |cseq: u32, instance: (&str, u32), home: &str| {
        let contact = ContactRequest {
            contact: "sip:a@192.168.1.2".to_string(),
            expires_s: 60,
            q: 500,
            instance: Some((instance.0.to_string(), instance.1)),
            ..ContactRequest::default()
        };
        let mut register = wish(cseq, vec![contact]);
        register.call_id = home.to_string();
        register.flow.path = vec![format!("<sip:{home}@192.0.2.5;lr>")];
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
fn the_preferred_contact_is_rung_first() {
    let mut world = World::new();
    let at = |contact: &str, q: u16| ContactRequest {
        contact: contact.to_string(),
        expires_s: 60,
        q,
        ..ContactRequest::default()
    };
    let contacts = vec![at("sip:low@desk", 100), at("sip:high@desk", 900)];
    world.propose(Command::Register(wish(1, contacts)));
    let call = world.call("1002", "1001");
    let uris: Vec<String> =
        world.row(call).legs.iter().filter_map(|leg| leg.target.as_ref().map(|to| to.uri.clone())).collect();
    assert_eq!(uris, ["sip:high@desk", "sip:low@desk"]);
}

#[test]
fn one_deadline_stands_however_often_a_phone_refreshes() {
    let mut world = World::new();
    let deadlines = |world: &World| {
        let rows = world.copy.rows.scan(Table::Timer, &[], None, usize::MAX);
        rows.len()
    };
    world.propose(Command::Raise { level: FEATURE_LEVEL });
    let before = deadlines(&world);
    for _ in 0..200 {
        world.register("1001", "desk", 3_600);
        world.advance(30_000);
        assert!(deadlines(&world) <= before + 1);
    }
    // The single deadline was armed for an earlier expiry.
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
fn eleventh_contact_takes_the_place_of_one_that_does_not_answer() {
    let mut world = World::new();
    for phone in 1..=limits::BINDINGS_PER_EXTENSION {
        world.register("1001", &format!("phone{phone}"), 3_600);
        world.advance(1_000);
    }
    let call = world.call("1002", "1001");
    let silent = world.leg_at(call, "sip:1001@phone7");
    world.ends(call, silent, Cause::SILENCE);
    world.leaves(call);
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
    let told = world.events();
    let told = told.iter().filter(|event| event.kind == "phone.displaced");
    assert_eq!(told.count(), 1, "once, not for each contact");
}
