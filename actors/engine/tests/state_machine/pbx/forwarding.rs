//! Call forwarding and DND settings of extensions.

use ForwardWhen::{Always, Busy, NoAnswer, Unreachable};
use strowger_model::call::reconcile::{Audio, LegPhase};
use strowger_model::call::{Cause, ConfirmationTone, Disposition, LegRole};
use strowger_model::command::{Action, Rejection, Reply};
use strowger_model::ids::{CallId, Extension, MailboxName};
use strowger_model::limits;
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};

use crate::harness::{Phone, World, expect_rejection, redirected, site, tenant};
use crate::voicemail::mailbox::voicemail_site;

/// Registers phones at 1001 to 1006. Extension 1005 has two phones.
fn phones() -> World {
    let mut world = World::new();
    for extension in ["1001", "1002", "1003", "1004", "1005", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world.register("1005", "soft", 3_600);
    world
}

pub fn set_forwards(world: &mut World, extension: &str, changes: &[(ForwardWhen, &str)]) -> Reply {
    let changes = changes.iter().map(|(when, to)| ForwardChange { when: *when, to: Some((*to).to_owned()) });
    let request = ForwardRequest { replace_all: true, changes: changes.collect(), no_answer_ms: None };
    let extension = Extension::from(extension);
    world.act(Action::Forward { extension, request })
}

fn set_available(world: &mut World, extension: &str, is_available: bool) {
    let extension = Extension::from(extension);
    let reply = world.act(Action::DoNotDisturb { extension, on: !is_available });
    assert_eq!(reply, Reply::Done);
}

/// The extensions and external numbers that are ringing.
fn ringing(world: &World, call: CallId) -> Vec<String> {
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
    let segments = cdr.segments.iter().rev();
    let mut forwarded = segments.filter(|segment| !segment.forwarded_by.is_empty());
    let last = forwarded.next().expect("a forwarded segment");
    last.forwarded_by.iter().map(ToString::to_string).collect()
}

#[test]
fn each_forward_condition_routes_to_its_target() {
    let all = [(Busy, "1003"), (NoAnswer, "1004"), (Unreachable, "1006")];
    let mut world = phones();
    set_forwards(&mut world, "1002", &all);
    // No answer.
    let call = world.call("1001", "1002");
    world.advance(limits::NO_ANSWER_MS - 1);
    assert_eq!(ringing(&world, call), ["1002"]);
    world.advance(1);
    assert_eq!(ringing(&world, call), ["1004"]);
    let leg = world.leg_at(call, "sip:1004@desk");
    world.answer_leg(call, leg);
    assert_eq!(world.call_state(call), "bridged");
    world.caller_hangs_up(call);
    assert_eq!(forwarders(&world, call), ["1002"]);
    // Busy or declined.
    for status in [486, 603] {
        world.phones.insert("sip:1002@desk".into(), Phone::Refuses(status));
        let call = world.call("1001", "1002");
        assert_eq!(ringing(&world, call), ["1003"], "{status}");
        world.caller_hangs_up(call);
    }
    // Unreachable: first a timeout, then no registration.
    world.phones.insert("sip:1002@desk".into(), Phone::Refuses(408));
    let call = world.call("1001", "1002");
    assert_eq!(ringing(&world, call), ["1006"]);
    world.caller_hangs_up(call);
    world.register("1002", "desk", 0);
    let call = world.call("1001", "1002");
    assert_eq!(ringing(&world, call), ["1006"]);
    // Unconditional forwarding takes precedence.
    set_forwards(&mut world, "1002", &[(Always, "1005"), (Unreachable, "1006")]);
    let call = world.call("1001", "1002");
    assert_eq!(ringing(&world, call), ["1005"]);
}

#[test]
fn unreachable_fallback_requires_a_forward_or_mailbox() {
    let mut config = voicemail_site();
    config.mailboxes.all.remove(&MailboxName::from("1001"));
    let mut world = World::with_site(config);
    for extension in ["1001", "1002", "1003", "1004"] {
        world.register(extension, "desk", 3_600);
    }
    set_forwards(&mut world, "1001", &[(Busy, "1004"), (NoAnswer, "1004")]);
    set_forwards(&mut world, "1003", &[(Unreachable, "1004")]);
    // The mailbox of 1002 takes the call.
    for (extension, has_fallback, expected_state) in
        [("1001", false, "over"), ("1002", true, "announcing"), ("1003", true, "ringing")]
    {
        let call = world.call("1006", extension);
        let row = world.row(call);
        let found = world.state(|state| state.has_unreachable_fallback(&row, &extension.into()));
        assert_eq!(found, has_fallback, "{extension}");
        // The call's owner node reports that the phone is unreachable.
        let phone = world.far_leg(call);
        world.end_leg(call, phone, Cause::FAILURE);
        assert_eq!(world.call_state(call), expected_state, "{extension}");
    }
}

#[test]
fn dnd_is_treated_as_busy() {
    let mut world = phones();
    set_available(&mut world, "1002", false);
    let refused = world.invite_at(1, "1001", "1002");
    assert_eq!(refused, Reply::CallRefused(Cause::BUSY));
    set_forwards(&mut world, "1002", &[(Busy, "1003")]);
    let call = world.call("1001", "1002");
    assert_eq!(ringing(&world, call), ["1003"]);
    set_available(&mut world, "1002", true);
    let call = world.call("1001", "1002");
    assert_eq!(ringing(&world, call), ["1002"]);
}

#[test]
fn queue_offers_ignore_dnd_and_forwarding() {
    let mut world = World::with_agents(&["amy"]);
    set_available(&mut world, "1001", false);
    set_forwards(&mut world, "1001", &[(Always, "1003")]);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
}

#[test]
fn forwards_chain_but_do_not_loop() {
    let mut world = phones();
    set_forwards(&mut world, "1002", &[(Always, "1003")]);
    set_forwards(&mut world, "1003", &[(Always, "1004")]);
    set_forwards(&mut world, "1004", &[(NoAnswer, "1005"), (Busy, "1002")]);
    set_forwards(&mut world, "1005", &[(Always, "1002")]);
    let call = world.call("1001", "1002");
    assert_eq!(ringing(&world, call), ["1004"]);
    world.advance(limits::NO_ANSWER_MS);
    // 1005 rings, since its forward would loop.
    assert_eq!(ringing(&world, call), ["1005"]);
    let leg = world.leg_at(call, "sip:1005@soft");
    world.answer_leg(call, leg);
    world.caller_hangs_up(call);
    assert_eq!(forwarders(&world, call), ["1002", "1003", "1004"]);
    // Extensions that forward to each other remain reachable.
    set_forwards(&mut world, "1003", &[(Always, "1002")]);
    let call = world.call("1001", "1002");
    assert_eq!(ringing(&world, call), ["1003"]);
    // The forward target, such as an assistant, can still call the forwarder.
    let call = world.call("1003", "1002");
    assert_eq!(ringing(&world, call), ["1002"]);
    assert!(world.row(call).failed_forwards.is_empty(), "not a failed forward");
}

#[test]
fn forward_chain_stops_at_the_hop_limit() {
    let mut world = World::new();
    for n in 1001..=1008 {
        world.register(&n.to_string(), "desk", 3_600);
    }
    for n in 1002..1008 {
        set_forwards(&mut world, &n.to_string(), &[(Always, &(n + 1).to_string())]);
    }
    let call = world.call("1001", "1002");
    let last = 1002 + limits::FORWARD_HOPS;
    assert_eq!(ringing(&world, call), [last.to_string()]);
}

#[test]
fn unroutable_forward_rings_the_extension() {
    let mut limited = site();
    let spec = limited.extensions.get_mut(&Extension::from("1002"));
    spec.expect("configured extension").calls_out = Some(0);
    let mut world = World::with_site(limited);
    for extension in ["1001", "1002"] {
        world.register(extension, "desk", 3_600);
    }
    // No phone is registered at 1003, and 1002 may not call over trunks.
    for to in ["1003", "05550"] {
        assert_eq!(set_forwards(&mut world, "1002", &[(Always, to)]), Reply::Done);
        let call = world.call("1001", "1002");
        assert_eq!(ringing(&world, call), ["1002"], "{to}");
        let row = world.row(call);
        let failed_target = row.failed_forwards.first().map(|forward| &*forward.to);
        assert_eq!(failed_target, Some(to), "the failed forward is recorded");
    }
}

#[test]
fn external_forward_carries_the_diversion_chain() {
    let mut world = phones();
    set_forwards(&mut world, "1002", &[(Always, "1003")]);
    set_forwards(&mut world, "1003", &[(Busy, "05550")]);
    set_available(&mut world, "1003", false);
    let call = world.call("1001", "1002");
    assert_eq!(ringing(&world, call), ["5550"]);
    let diversions = world.state(|state| {
        let row = &state.calls[&call];
        state.diversions(row, &row.legs[1])
    });
    let diversions: Vec<&str> = diversions.iter().map(|entry| &*entry.number).collect();
    assert_eq!(diversions, ["1002", "1003"]);
    let payer = (tenant(), Extension::from("1003"));
    assert_eq!(world.state(|state| state.outbound_call_count(&payer)), 1);
}

#[test]
fn callers_forwarded_to_a_queue_wait_there() {
    let mut world = phones();
    set_forwards(&mut world, "1005", &[(NoAnswer, "4009")]);
    let call = world.call("1001", "1005");
    world.advance(limits::NO_ANSWER_MS);
    assert_eq!(world.call_state(call), "queued");
    world.advance(1_000);
    world.caller_hangs_up(call);
    assert_eq!(forwarders(&world, call), ["1005"]);
}

#[test]
fn invalid_forward_settings_are_refused() {
    let mut world = phones();
    for to in ["1002", "777", "110", "0110", "*11", "*711003"] {
        let refused = set_forwards(&mut world, "1002", &[(Busy, to)]);
        assert!(matches!(expect_rejection(&refused), Rejection::Conflict(_)), "{to}");
    }
    let unknown = set_forwards(&mut world, "1999", &[(Busy, "1003")]);
    assert!(matches!(expect_rejection(&unknown), Rejection::NotFound(_)));
    let request = ForwardRequest { no_answer_ms: Some(limits::NO_ANSWER_MS_MAX + 1), ..ForwardRequest::default() };
    let extension = Extension::from("1002");
    let refused = world.act(Action::Forward { extension, request });
    assert!(matches!(expect_rejection(&refused), Rejection::Conflict(_)));
    assert!(world.state(|state| state.forwarding.is_empty()));
}

#[test]
fn feature_codes_set_forwards_and_confirm() {
    let mut world = phones();
    let mut dial = |code: &str| {
        let reply = world.invite_at(1, "1002", code);
        let Reply::Call { call, leg } = reply else {
            panic!("{code}: {reply:?}");
        };
        let row = world.row(call);
        let tone = row.steady_audio(row.leg(leg).expect("the caller's leg"));
        world.run();
        let key = (tenant(), Extension::from("1002"));
        let settings = world.state(|state| state.forwarding.get(&key).cloned());
        let succeeded = matches!(&tone, Audio::Report(report) if report.result == ConfirmationTone::Success);
        (succeeded, settings)
    };
    let (succeeded, settings) = dial("*721003");
    assert!(succeeded && settings.expect("a row").target_for(Busy) == Some("1003"));
    let (succeeded, settings) = dial("*71777");
    assert!(!succeeded && settings.expect("a row").target_for(Always).is_none());
    let (succeeded, settings) = dial("*78");
    let settings = settings.expect("a row");
    assert!(succeeded && settings.do_not_disturb && settings.target_for(Busy) == Some("1003"));
    let (succeeded, settings) = dial("*70");
    assert!(succeeded && settings.expect("a row").target_for(Busy).is_none());
    let (succeeded, settings) = dial("*79");
    assert!(succeeded && settings.is_none(), "no settings remain");
    let (_, settings) = dial("*731004");
    assert!(settings.is_some());
    let (succeeded, settings) = dial("*73");
    assert!(succeeded && settings.is_none(), "a code without a number clears its forward");
}

#[test]
fn feature_codes_are_configurable() {
    let mut other = site();
    other.codes.dnd_on = "*60".to_owned();
    let mut world = World::with_site(other);
    world.register("1002", "desk", 3_600);
    world.invite_at(1, "1002", "*78");
    world.invite_at(1, "1002", "*60");
    world.run();
    assert!(world.state(|state| {
        let settings = state.forwarding.values().next().expect("a forwarding row");
        state.forwarding.len() == 1 && settings.do_not_disturb
    }));
}

#[test]
fn ringing_forwarded_call_survives_failover() {
    let mut world = phones();
    set_forwards(&mut world, "1002", &[(Always, "1003")]);
    set_forwards(&mut world, "1003", &[(NoAnswer, "1004")]);
    let call = world.call("1001", "1002");
    world.advance(5_000);
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_eq!(ringing(&world, call), ["1003"]);
    world.advance(limits::NO_ANSWER_MS);
    assert_eq!(ringing(&world, call), ["1004"]);
    let leg = world.leg_at(call, "sip:1004@desk");
    world.answer_leg(call, leg);
    world.caller_hangs_up(call);
    assert_eq!(forwarders(&world, call), ["1002", "1003"]);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn removed_extension_loses_its_forwards() {
    let mut world = phones();
    set_forwards(&mut world, "1002", &[(Always, "1003")]);
    let mut reduced = site();
    reduced.extensions.remove(&Extension::from("1002"));
    reduced.agents.clear();
    world.apply_site(reduced, 1);
    assert!(world.state(|state| state.forwarding.is_empty()));
}

#[test]
fn phone_redirect_overrides_configured_forwards() {
    let mut world = phones();
    set_forwards(&mut world, "1002", &[(Busy, "1003")]);
    let call = world.call("1001", "1002");
    let leg = world.leg_at(call, "sip:1002@desk");
    world.set_phase(call, leg, LegPhase::Gone);
    world.observe(call, vec![redirected(leg, &["1004"])]);
    world.run();
    assert_eq!(ringing(&world, call), ["1004"]);
}

#[test]
fn redirect_to_an_unknown_number_falls_back() {
    let mut world = World::with_site(voicemail_site());
    for extension in ["1001", "1002", "1003", "1004"] {
        world.register(extension, "desk", 3_600);
    }
    set_forwards(&mut world, "1003", &[(Busy, "1001"), (NoAnswer, "1004")]);
    // 1002 has a mailbox; 1004 has no fallback.
    for (extension, expected_state) in [("1002", "announcing"), ("1003", "ringing"), ("1004", "over")] {
        let call = world.call("1006", extension);
        let leg = world.far_leg(call);
        world.set_phase(call, leg, LegPhase::Gone);
        world.observe(call, vec![redirected(leg, &["1999"])]);
        world.run();
        assert_eq!(world.call_state(call), expected_state, "{extension}");
        if expected_state == "ringing" {
            assert_eq!(ringing(&world, call), ["1004"]);
        }
        if world.is_live(call) {
            world.caller_hangs_up(call);
        }
        let cdr = world.cdr(call);
        let failed = cdr.failed_forwards.iter();
        let failed: Vec<_> = failed.map(|forward| (forward.by.as_str(), &*forward.to)).collect();
        assert_eq!(failed, [(extension, "1999")]);
        let has_forward_cause = cdr.cause == Cause::NOT_FORWARDED;
        assert_eq!(has_forward_cause, expected_state == "over", "{extension}: {:?}", cdr.cause);
    }
    let events = world.events().into_iter();
    let failures = events.filter(|event| event.kind == "call.not_forwarded");
    assert_eq!(failures.count(), 3);
}

#[test]
fn second_call_is_busy_without_call_waiting() {
    let mut single_call_site = site();
    for extension in ["1001", "1002"] {
        let spec = single_call_site.extensions.get_mut(&Extension::from(extension));
        spec.expect("configured extension").one_call = true;
    }
    let mut world = World::with_site(single_call_site);
    for extension in ["1001", "1002", "1003", "1004"] {
        world.register(extension, "desk", 3_600);
    }
    let first = world.call("1003", "1002");
    let busy = world.invite_at(1, "1004", "1002");
    assert_eq!(busy, Reply::CallRefused(Cause::BUSY));
    set_forwards(&mut world, "1002", &[(Busy, "1003")]);
    let second = world.call("1004", "1002");
    assert_eq!(ringing(&world, second), ["1003"], "1003 has call waiting");
    world.caller_hangs_up(first);
    let third = world.call("1004", "1002");
    assert_eq!(ringing(&world, third), ["1002"]);
    // A queue call also makes the agent's extension busy.
    world.sign_in("amy");
    let caller = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(caller).as_deref(), Some("amy"));
    let busy = world.invite_at(1, "1004", "1001");
    assert_eq!(busy, Reply::CallRefused(Cause::BUSY));
}
