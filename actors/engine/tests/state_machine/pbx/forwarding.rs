//! Call forwarding and DND settings of extensions.

use ForwardWhen::{Always, Busy, NoAnswer, Unreachable};
use strowger_model::call::reconcile::{Audio, LegPhase};
use strowger_model::call::{Cause, ConfirmationTone, Disposition, LegRole};
use strowger_model::command::{Action, Rejection, Reply};
use strowger_model::ids::{CallId, Extension, MailboxName};
use strowger_model::limits;
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};

use crate::harness::{Phone, World, forwards, refusal, site, tenant};
use crate::voicemail::mailbox::house;

/// Phones at 1001 to 1006; 1005 has two.
fn phones() -> World {
    let mut world = World::new();
    for extension in ["1001", "1002", "1003", "1004", "1005", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world.register("1005", "soft", 3_600);
    world
}

pub fn set(world: &mut World, extension: &str, changes: &[(ForwardWhen, &str)]) -> Reply {
    let changes = changes.iter().map(|(when, to)| ForwardChange { when: *when, to: Some((*to).to_owned()) });
    let wish = ForwardRequest { anew: true, changes: changes.collect(), no_answer_ms: None };
    let extension = Extension::from(extension);
    world.act(Action::Forward { extension, wish })
}

fn disturb(world: &mut World, extension: &str, may: bool) {
    let extension = Extension::from(extension);
    let done = world.act(Action::DoNotDisturb { extension, on: !may });
    assert_eq!(done, Reply::Done);
}

/// The extensions and external numbers that are ringing.
fn rings(world: &World, call: CallId) -> Vec<String> {
    let row = world.row(call);
    let legs = row.legs.iter().skip(1).filter(|leg| leg.is_live());
    let mut names: Vec<String> = legs
        .map(|leg| match &leg.role {
            LegRole::Extension(extension) => extension.to_string(),
            LegRole::Trunk(_, number) => number.clone(),
            other => panic!("unexpected ringing leg {other:?}"),
        })
        .collect();
    names.dedup();
    names
}

/// The forwarding chain of the call's last forwarded segment.
fn forwarders(world: &World, call: CallId) -> Vec<String> {
    let cdr = world.cdr(call);
    let rings = cdr.segments.iter().rev();
    let mut forwarded = rings.filter(|one| !one.forwarded_by.is_empty());
    let last = forwarded.next().expect("a forwarded segment");
    last.forwarded_by.iter().map(ToString::to_string).collect()
}

#[test]
fn each_kind_of_call_goes_where_its_forward_leads() {
    let all = [(Busy, "1003"), (NoAnswer, "1004"), (Unreachable, "1006")];
    let mut world = phones();
    set(&mut world, "1002", &all);
    // No answer.
    let call = world.call("1001", "1002");
    world.advance(limits::NO_ANSWER_MS - 1);
    assert_eq!(rings(&world, call), ["1002"]);
    world.advance(1);
    assert_eq!(rings(&world, call), ["1004"]);
    let leg = world.leg_at(call, "sip:1004@desk");
    world.answers(call, leg);
    assert_eq!(world.word(call), "bridged");
    world.leaves(call);
    assert_eq!(forwarders(&world, call), ["1002"]);
    // Busy or declined.
    for status in [486, 603] {
        world.phones.insert("sip:1002@desk".into(), Phone::Refuses(status));
        let call = world.call("1001", "1002");
        assert_eq!(rings(&world, call), ["1003"], "{status}");
        world.leaves(call);
    }
    // Unreachable: first a timeout, then no registration.
    world.phones.insert("sip:1002@desk".into(), Phone::Refuses(408));
    let call = world.call("1001", "1002");
    assert_eq!(rings(&world, call), ["1006"]);
    world.leaves(call);
    world.register("1002", "desk", 0);
    let call = world.call("1001", "1002");
    assert_eq!(rings(&world, call), ["1006"]);
    // Unconditional forwarding takes precedence.
    set(&mut world, "1002", &[(Always, "1005"), (Unreachable, "1006")]);
    let call = world.call("1001", "1002");
    assert_eq!(rings(&world, call), ["1005"]);
}

#[test]
fn caller_waits_for_a_lost_phone_unless_the_call_leads_on() {
    let mut house = house();
    house.mailboxes.all.remove(&MailboxName::from("1001"));
    let mut world = World::with_site(house);
    for extension in ["1001", "1002", "1003", "1004"] {
        world.register(extension, "desk", 3_600);
    }
    set(&mut world, "1001", &[(Busy, "1004"), (NoAnswer, "1004")]);
    set(&mut world, "1003", &[(Unreachable, "1004")]);
    // The mailbox of 1002 takes the call.
    for (extension, leads_on, word) in
        [("1001", false, "over"), ("1002", true, "announcing"), ("1003", true, "ringing")]
    {
        let call = world.call("1006", extension);
        let row = world.row(call);
        let found = world.state(|state| state.has_unreachable_fallback(&row, &extension.into()));
        assert_eq!(found, leads_on, "{extension}");
        // The owner gives up on the phone.
        let phone = world.far_leg(call);
        world.ends(call, phone, Cause::FAILURE);
        assert_eq!(world.word(call), word, "{extension}");
    }
}

#[test]
fn do_not_disturb_is_busy_and_forwarded_as_such() {
    let mut world = phones();
    disturb(&mut world, "1002", false);
    let refused = world.invite_at(1, "1001", "1002");
    assert_eq!(refused, Reply::CallRefused(Cause::BUSY));
    set(&mut world, "1002", &[(Busy, "1003")]);
    let call = world.call("1001", "1002");
    assert_eq!(rings(&world, call), ["1003"]);
    disturb(&mut world, "1002", true);
    let call = world.call("1001", "1002");
    assert_eq!(rings(&world, call), ["1002"]);
}

#[test]
fn queues_offer_calls_whatever_the_extension_has_set() {
    let mut world = World::at_work(&["amy"]);
    disturb(&mut world, "1001", false);
    set(&mut world, "1001", &[(Always, "1003")]);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
}

#[test]
fn forwards_lead_on_and_never_in_a_circle() {
    let mut world = phones();
    set(&mut world, "1002", &[(Always, "1003")]);
    set(&mut world, "1003", &[(Always, "1004")]);
    set(&mut world, "1004", &[(NoAnswer, "1005"), (Busy, "1002")]);
    set(&mut world, "1005", &[(Always, "1002")]);
    let call = world.call("1001", "1002");
    assert_eq!(rings(&world, call), ["1004"]);
    world.advance(limits::NO_ANSWER_MS);
    // 1005 rings, since its forward would loop.
    assert_eq!(rings(&world, call), ["1005"]);
    let leg = world.leg_at(call, "sip:1005@soft");
    world.answers(call, leg);
    world.leaves(call);
    assert_eq!(forwarders(&world, call), ["1002", "1003", "1004"]);
    // Extensions that forward to each other remain reachable.
    set(&mut world, "1003", &[(Always, "1002")]);
    let call = world.call("1001", "1002");
    assert_eq!(rings(&world, call), ["1003"]);
    // The forward target, such as an assistant, can still call the forwarder.
    let call = world.call("1003", "1002");
    assert_eq!(rings(&world, call), ["1002"]);
    assert!(world.row(call).not_forwarded.is_empty(), "not a failed forward");
}

#[test]
fn so_many_extensions_forward_one_after_the_other() {
    let mut world = World::new();
    for n in 1001..=1008 {
        world.register(&n.to_string(), "desk", 3_600);
    }
    for n in 1002..1008 {
        set(&mut world, &n.to_string(), &[(Always, &(n + 1).to_string())]);
    }
    let call = world.call("1001", "1002");
    let last = 1002 + limits::FORWARD_STEPS;
    assert_eq!(rings(&world, call), [last.to_string()]);
}

#[test]
fn a_forward_that_leads_nowhere_lets_the_phones_ring() {
    let mut limited = site();
    let spec = limited.extensions.get_mut(&Extension::from("1002"));
    spec.expect("configured extension").calls_out = Some(0);
    let mut world = World::with_site(limited);
    for extension in ["1001", "1002"] {
        world.register(extension, "desk", 3_600);
    }
    // No phone is registered at 1003, and 1002 may not call over trunks.
    for to in ["1003", "05550"] {
        assert_eq!(set(&mut world, "1002", &[(Always, to)]), Reply::Done);
        let call = world.call("1001", "1002");
        assert_eq!(rings(&world, call), ["1002"], "{to}");
        let row = world.row(call);
        let named = row.not_forwarded.first().map(|one| &*one.to);
        assert_eq!(named, Some(to), "the failed forward is recorded");
    }
}

#[test]
fn a_forward_outside_shows_who_forwarded() {
    let mut world = phones();
    set(&mut world, "1002", &[(Always, "1003")]);
    set(&mut world, "1003", &[(Busy, "05550")]);
    disturb(&mut world, "1003", false);
    let call = world.call("1001", "1002");
    assert_eq!(rings(&world, call), ["5550"]);
    let told = world.state(|state| {
        let row = &state.calls[&call];
        state.diversions(row, &row.legs[1])
    });
    let told: Vec<&str> = told.iter().map(|one| &*one.number).collect();
    assert_eq!(told, ["1002", "1003"]);
    let payer = (tenant(), Extension::from("1003"));
    assert_eq!(world.state(|state| state.outbound_call_count(&payer)), 1);
}

#[test]
fn callers_forwarded_to_a_queue_wait_there() {
    let mut world = phones();
    set(&mut world, "1005", &[(NoAnswer, "4009")]);
    let call = world.call("1001", "1005");
    world.advance(limits::NO_ANSWER_MS);
    assert_eq!(world.word(call), "queued");
    world.advance(1_000);
    world.leaves(call);
    assert_eq!(forwarders(&world, call), ["1005"]);
}

#[test]
fn numbers_that_an_extension_cannot_dial_are_refused() {
    let mut world = phones();
    for to in ["1002", "777", "110", "0110", "*11", "*711003"] {
        let refused = set(&mut world, "1002", &[(Busy, to)]);
        assert!(matches!(refusal(&refused), Rejection::Conflict(_)), "{to}");
    }
    let unknown = set(&mut world, "1999", &[(Busy, "1003")]);
    assert!(matches!(refusal(&unknown), Rejection::NotFound(_)));
    let wish = ForwardRequest { no_answer_ms: Some(limits::NO_ANSWER_MS_MAX + 1), ..ForwardRequest::default() };
    let extension = Extension::from("1002");
    let refused = world.act(Action::Forward { extension, wish });
    assert!(matches!(refusal(&refused), Rejection::Conflict(_)));
    assert!(world.state(|state| state.forwarding.is_empty()));
}

#[test]
fn phones_set_forwards_by_code_and_hear_of_it() {
    let mut world = phones();
    let mut dials = |code: &str| {
        let reply = world.invite_at(1, "1002", code);
        let Reply::Call { call, leg } = reply else {
            panic!("{code}: {reply:?}");
        };
        let row = world.row(call);
        let tone = row.steady_audio(row.leg(leg).expect("the caller's leg"));
        world.run();
        let key = (tenant(), Extension::from("1002"));
        let set = world.state(|state| state.forwarding.get(&key).cloned());
        let done = matches!(&tone, Audio::Report(report) if report.result == ConfirmationTone::Done);
        (done, set)
    };
    let (done, set) = dials("*721003");
    assert!(done && set.expect("a row").target_for(Busy) == Some("1003"));
    let (done, set) = dials("*71777");
    assert!(!done && set.expect("a row").target_for(Always).is_none());
    let (done, set) = dials("*78");
    let set = set.expect("a row");
    assert!(done && set.do_not_disturb && set.target_for(Busy) == Some("1003"));
    let (done, set) = dials("*70");
    assert!(done && set.expect("a row").target_for(Busy).is_none());
    let (done, set) = dials("*79");
    assert!(done && set.is_none(), "no settings remain");
    let (_, set) = dials("*731004");
    assert!(set.is_some());
    let (done, set) = dials("*73");
    assert!(done && set.is_none(), "a code without a number clears its forward");
}

#[test]
fn a_site_may_choose_other_codes() {
    let mut other = site();
    other.codes.dnd_on = "*60".to_owned();
    let mut world = World::with_site(other);
    world.register("1002", "desk", 3_600);
    world.invite_at(1, "1002", "*78");
    world.invite_at(1, "1002", "*60");
    world.run();
    assert!(world.state(|state| {
        let set = state.forwarding.values().next().expect("a forwarding row");
        state.forwarding.len() == 1 && set.do_not_disturb
    }));
}

#[test]
fn a_forwarded_call_that_rings_goes_on_when_its_node_dies() {
    let mut world = phones();
    set(&mut world, "1002", &[(Always, "1003")]);
    set(&mut world, "1003", &[(NoAnswer, "1004")]);
    let call = world.call("1001", "1002");
    world.advance(5_000);
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_eq!(rings(&world, call), ["1003"]);
    world.advance(limits::NO_ANSWER_MS);
    assert_eq!(rings(&world, call), ["1004"]);
    let leg = world.leg_at(call, "sip:1004@desk");
    world.answers(call, leg);
    world.leaves(call);
    assert_eq!(forwarders(&world, call), ["1002", "1003"]);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn extensions_that_leave_the_site_forget_their_forwards() {
    let mut world = phones();
    set(&mut world, "1002", &[(Always, "1003")]);
    let mut without = site();
    without.extensions.remove(&Extension::from("1002"));
    without.agents.clear();
    world.apply_site(without, 1);
    assert!(world.state(|state| state.forwarding.is_empty()));
}

#[test]
fn the_word_of_a_phone_comes_before_what_is_set() {
    let mut world = phones();
    set(&mut world, "1002", &[(Busy, "1003")]);
    let call = world.call("1001", "1002");
    let leg = world.leg_at(call, "sip:1002@desk");
    world.set_phase(call, leg, LegPhase::Gone);
    world.observe(call, vec![forwards(leg, &["1004"])]);
    world.run();
    assert_eq!(rings(&world, call), ["1004"]);
}

#[test]
fn call_that_a_phone_sends_to_a_wrong_number_goes_on() {
    let mut world = World::with_site(house());
    for extension in ["1001", "1002", "1003", "1004"] {
        world.register(extension, "desk", 3_600);
    }
    set(&mut world, "1003", &[(Busy, "1001"), (NoAnswer, "1004")]);
    // 1002 has a mailbox; 1004 has no fallback.
    for (extension, word) in [("1002", "announcing"), ("1003", "ringing"), ("1004", "over")] {
        let call = world.call("1006", extension);
        let leg = world.far_leg(call);
        world.set_phase(call, leg, LegPhase::Gone);
        world.observe(call, vec![forwards(leg, &["1999"])]);
        world.run();
        assert_eq!(world.word(call), word, "{extension}");
        if word == "ringing" {
            assert_eq!(rings(&world, call), ["1004"]);
        }
        if world.is_live(call) {
            world.leaves(call);
        }
        let cdr = world.cdr(call);
        let named = cdr.not_forwarded.iter();
        let named: Vec<_> = named.map(|one| (one.by.as_str(), &*one.to)).collect();
        assert_eq!(named, [(extension, "1999")]);
        let is_told = cdr.cause == Cause::NOT_FORWARDED;
        assert_eq!(is_told, word == "over", "{extension}: {:?}", cdr.cause);
    }
    let events = world.events().into_iter();
    let told = events.filter(|event| event.kind == "call.not_forwarded");
    assert_eq!(told.count(), 3);
}

#[test]
fn a_second_call_is_busy_where_there_is_no_call_waiting() {
    let mut alone = site();
    for extension in ["1001", "1002"] {
        let spec = alone.extensions.get_mut(&Extension::from(extension));
        spec.expect("configured extension").one_call = true;
    }
    let mut world = World::with_site(alone);
    for extension in ["1001", "1002", "1003", "1004"] {
        world.register(extension, "desk", 3_600);
    }
    let first = world.call("1003", "1002");
    let busy = world.invite_at(1, "1004", "1002");
    assert_eq!(busy, Reply::CallRefused(Cause::BUSY));
    set(&mut world, "1002", &[(Busy, "1003")]);
    let second = world.call("1004", "1002");
    assert_eq!(rings(&world, second), ["1003"], "1003 has call waiting");
    world.leaves(first);
    let third = world.call("1004", "1002");
    assert_eq!(rings(&world, third), ["1002"]);
    // A queue call also makes the agent's extension busy.
    world.sign_in("amy");
    let caller = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(caller).as_deref(), Some("amy"));
    let busy = world.invite_at(1, "1004", "1001");
    assert_eq!(busy, Reply::CallRefused(Cause::BUSY));
}
