//! Ring groups: ring order, skipped members and the no-answer fallback.

use strowger_model::call::{Cause, Disposition, LegRole};
use strowger_model::command::{Action, Command, PhoneProbeResult, Reply};
use strowger_model::ids::{CallId, Extension, GroupName, QueueName};
use strowger_model::limits;
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};
use strowger_model::pbx::phone::PhoneName;
use strowger_model::site::{NumberSpec, RingGroupSpec, RingOrder, Site, Target, find_group_loop};

use crate::harness::{Phone, World, redirected, site, tenant};

/// A site with the ring group `office` at 600, whose members are 1002, 1003 and 1004.
fn site_with_group(ring: RingOrder, otherwise: Option<Target>) -> Site {
    let mut site = site();
    let members = ["1002", "1003", "1004"].map(Extension::from);
    let spec =
        RingGroupSpec { members: members.to_vec(), ring, ring_ms: 10_000, otherwise, ..RingGroupSpec::default() };
    let name = GroupName::from("office");
    site.ring_groups.insert(name.clone(), spec);
    let number = NumberSpec {
        target: Target::Group(name),
        public: true,
        greeting: None,
        hours: None,
        record: None,
        alerting: Default::default(),
    };
    site.numbers.insert("600".to_owned(), number);
    site
}

fn phones(site: Site) -> World {
    let mut world = World::with_site(site);
    for extension in ["1001", "1002", "1003", "1004", "1005"] {
        world.register(extension, "desk", 3_600);
    }
    world
}

fn ringing_extensions(world: &World, call: CallId) -> Vec<String> {
    let row = world.row(call);
    let legs = row.legs.iter().skip(1).filter(|leg| leg.is_live());
    let names = legs.filter_map(|leg| match &leg.role {
        LegRole::Extension(extension) => Some(extension.to_string()),
        _ => None,
    });
    names.collect()
}

fn extension(number: &str) -> Option<Target> {
    Some(Target::Extension(Extension::from(number)))
}

#[test]
fn all_members_ring_and_the_first_answer_wins() {
    let mut world = phones(site_with_group(RingOrder::All, None));
    let call = world.call("+4930555", "600");
    assert_eq!(ringing_extensions(&world, call), ["1002", "1003", "1004"]);
    let leg = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, leg);
    assert_eq!(world.call_state(call), "bridged");
    assert_eq!(ringing_extensions(&world, call), ["1003"]);
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn unresponsive_phone_rings_together_with_the_next_member() {
    let mut site = site_with_group(RingOrder::Sequential, None);
    for spec in site.extensions.values_mut() {
        spec.qualify_s = None;
    }
    let mut world = phones(site);
    for answers_call in [true, false] {
        let call = world.call("1001", "600");
        let leg = world.leg_at(call, "sip:1002@desk");
        world.end_leg(call, leg, Cause::NO_RESPONSE);
        assert_eq!(ringing_extensions(&world, call), ["1003"]);
        world.caller_hangs_up(call);

        let call = world.call("1001", "600");
        let both = ["1002", "1003"];
        assert_eq!(ringing_extensions(&world, call), both, "the caller does not wait on the unresponsive phone alone");
        if answers_call {
            let leg = world.leg_at(call, "sip:1002@desk");
            world.answer_leg(call, leg);
        } else {
            let reply = world.propose(Command::PhoneStatus(PhoneProbeResult {
                tenant: tenant(),
                phone: PhoneName::Extension(Extension::from("1002")),
                failed: None,
                contact: Some("sip:1002@desk".to_owned()),
            }));
            assert_eq!(reply, Reply::Done);
        }
        world.caller_hangs_up(call);
        let call = world.call("1001", "600");
        assert_eq!(ringing_extensions(&world, call), ["1002"], "the phone is responsive again");
        world.caller_hangs_up(call);
    }
}

#[test]
fn members_ring_in_sequence_then_the_fallback() {
    let mut world = phones(site_with_group(RingOrder::Sequential, extension("1005")));
    let call = world.call("1001", "600");
    for member in ["1002", "1003"] {
        assert_eq!(ringing_extensions(&world, call), [member]);
        world.advance(10_000);
    }
    // A rejection advances to the next target immediately.
    assert_eq!(ringing_extensions(&world, call), ["1004"]);
    let leg = world.leg_at(call, "sip:1004@desk");
    world.end_leg(call, leg, Cause::BUSY);
    assert_eq!(ringing_extensions(&world, call), ["1005"]);
    let leg = world.leg_at(call, "sip:1005@desk");
    world.answer_leg(call, leg);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn unanswered_call_ends_without_a_fallback() {
    let mut world = phones(site_with_group(RingOrder::All, None));
    let call = world.call("1001", "600");
    world.advance(10_000);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.cause.status), (Disposition::NoAnswer, 480));
}

#[test]
fn forwarded_and_dnd_members_are_skipped() {
    let mut world = phones(site_with_group(RingOrder::All, None));
    let forward = |when, to: &str| ForwardRequest {
        changes: vec![ForwardChange { when, to: Some(to.to_owned()) }],
        ..ForwardRequest::default()
    };
    world.act(Action::Forward { extension: Extension::from("1002"), request: forward(ForwardWhen::Always, "1005") });
    world.act(Action::DoNotDisturb { extension: Extension::from("1003"), on: true });
    // Forward-on-busy does not apply to group calls.
    world.act(Action::Forward { extension: Extension::from("1004"), request: forward(ForwardWhen::Busy, "1005") });
    let call = world.call("1001", "600");
    assert_eq!(ringing_extensions(&world, call), ["1004"]);
    let leg = world.leg_at(call, "sip:1004@desk");
    world.observe(call, vec![redirected(leg, &["1005"])]);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::NoAnswer);
    // The calling member is skipped, and no other is available.
    let reply = world.invite_at(1, "1004", "600");
    assert_eq!(reply, Reply::CallRefused(Cause::NO_ANSWER));
}

#[test]
fn group_falls_back_to_a_queue() {
    let queue = Target::Queue(QueueName::from("support"));
    let mut world = phones(site_with_group(RingOrder::All, Some(queue)));
    world.sign_in("amy");
    for member in ["1002", "1003", "1004"] {
        let uri = format!("sip:{member}@desk");
        world.phones.insert(uri, Phone::Refuses(486));
    }
    let call = world.call("+4930555", "600");
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
}

#[test]
fn forward_to_a_group_records_the_forwarder() {
    let mut world = phones(site_with_group(RingOrder::All, None));
    let change = ForwardChange { when: ForwardWhen::Always, to: Some("600".to_owned()) };
    let request = ForwardRequest { changes: vec![change], ..ForwardRequest::default() };
    let extension = Extension::from("1005");
    assert_eq!(world.act(Action::Forward { extension, request }), Reply::Done);
    let call = world.call("1001", "1005");
    assert_eq!(ringing_extensions(&world, call).len(), 3);
    world.caller_hangs_up(call);
    let segments = world.cdr(call).segments;
    let is_forwarded =
        |segment: &strowger_model::call::segment::Segment| segment.forwarded_by == [Extension::from("1005")];
    assert!(segments.iter().all(is_forwarded), "{segments:#?}");
}

#[test]
fn ring_sequence_survives_failover() {
    let mut world = phones(site_with_group(RingOrder::Sequential, None));
    let call = world.call("1001", "600");
    world.advance(10_000);
    assert_eq!(ringing_extensions(&world, call), ["1003"]);
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_eq!(ringing_extensions(&world, call), ["1003"]);
    world.advance(10_000);
    assert_eq!(ringing_extensions(&world, call), ["1004"]);
    world.advance(10_000);
    assert!(!world.is_live(call));
}

#[test]
fn failover_skips_a_member_that_has_unregistered() {
    let mut world = phones(site_with_group(RingOrder::Sequential, None));
    let call = world.call("1001", "600");
    world.register("1002", "desk", 0);
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_eq!(ringing_extensions(&world, call), ["1003"]);
}

#[test]
fn forward_to_an_unreachable_group_keeps_the_phone_ringing() {
    let mut world = World::with_site(site_with_group(RingOrder::All, extension("1008")));
    for extension in ["1001", "1005"] {
        world.register(extension, "desk", 3_600);
    }
    let change = ForwardChange { when: ForwardWhen::NoAnswer, to: Some("600".to_owned()) };
    let request = ForwardRequest { changes: vec![change], ..ForwardRequest::default() };
    let extension = Extension::from("1005");
    assert_eq!(world.act(Action::Forward { extension, request }), Reply::Done);
    let call = world.call("1001", "1005");
    world.advance(limits::EXTENSION_RING_MS - 1);
    assert_eq!(ringing_extensions(&world, call), ["1005"]);
    world.advance(1);
    assert_eq!(world.cdr(call).disposition, Disposition::NoAnswer);
}

#[test]
fn group_fallback_loop_is_detected() {
    let mut site = site_with_group(RingOrder::All, None);
    let mut link = |from: &str, to: &str| {
        let spec = RingGroupSpec { otherwise: Some(Target::Group(GroupName::from(to))), ..RingGroupSpec::default() };
        site.ring_groups.insert(GroupName::from(from), spec);
        find_group_loop(&site.ring_groups)
    };
    assert_eq!(link("a", "office"), None);
    assert_eq!(link("b", "a"), None);
    let path = link("a", "b").expect("a and b form a loop");
    assert_eq!(path.len(), limits::RING_GROUPS_PER_CALL + 1);
}
