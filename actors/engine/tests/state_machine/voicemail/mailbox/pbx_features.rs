//! Direct to voicemail, saved messages, greetings, zero-out, PINs, shared mailboxes and silence detection.

use strowger_model::command::Action;
use strowger_model::crm::interaction::Channel;
use strowger_model::ivr::flow::ExpectedInput;
use strowger_model::ivr::flow::dtmf::{CollectedInput, DigitCollector};
use strowger_model::security::access::{Role, TokenSpec};
use strowger_model::security::user::{NewUser, UserChange};

use super::*;
use crate::call::attended_transfer::attended_transfer;
use crate::crm::customers::{profile, put, timeline};
use crate::crm::erasure::erase_as_previewed;
use crate::operations::removed_objects::roll_back;

const CUSTOMER: &str = "+4930555001";

fn site_with(name: &str, edit: impl FnOnce(&mut MailboxSpec)) -> Site {
    let mut site = voicemail_site();
    edit(site.mailboxes.all.get_mut(&name.into()).expect("configured mailbox"));
    site
}

fn is_in_mailbox(world: &World, call: CallId, name: &str) -> bool {
    world.is_live(call) && world.row(call).mailbox() == Some(&name.into())
}

fn is_refused(world: &mut World, from: &str, to: &str) -> bool {
    matches!(world.invite_at(1, from, to), Reply::CallRefused { .. })
}

/// Feeds DTMF digits through a `DigitCollector`, as the call actor does, and submits each completed input.
fn enter_digits(world: &mut World, call: CallId, digits: &str) {
    let mut collector = DigitCollector::default();
    for digit in digits.chars().filter_map(DtmfDigit::parse) {
        let row = world.row(call);
        let expected = world.state(|state| state.expected_input(&row));
        match (collector.push_digit(digit, expected.as_ref()), expected) {
            (Some(CollectedInput::Answer(answer)), _) => answer_prompt(world, call, answer),
            (Some(CollectedInput::SecureDtmf(pin)), Some(ExpectedInput::Pin(entry))) => {
                let observation = entry.observation(world.caller_leg(call), row.prompts, &pin);
                world.observe(call, vec![observation]);
                world.run();
            }
            _ => continue,
        }
        collector.next_prompt();
    }
}

fn is_playing(world: &World, call: CallId, prompt: &VoicemailPrompt) -> bool {
    matches!(mailbox_audio(world, call), MailboxAudio::Prompts(_, all) if all.contains(prompt))
}

fn fail_over(world: &mut World, call: CallId) {
    world.node_down(world.row(call).owner.0, 1);
    world.run();
}

fn record_greeting(world: &mut World, option: char) -> MailboxAudio {
    let call = world.call("1002", "*97");
    enter_digits(world, call, &format!("0{option}#"));
    world.advance(3_000);
    let greeting = world.row(call).caller_recording().expect("recording");
    press(world, call, '#');
    confirm_stored(world, call, true);
    world.caller_hangs_up(call);
    MailboxAudio::Recorded(greeting.recording)
}

fn greeting(world: &mut World, to: &str) -> MailboxAudio {
    let call = world.call("1005", to);
    let audio = mailbox_audio(world, call);
    world.caller_hangs_up(call);
    audio
}

fn accepts_pin(world: &mut World, pin: &str) -> bool {
    let call = world.call("1005", "*971002");
    enter_digits(world, call, &format!("{pin}#"));
    let is_accepted = !is_playing(world, call, &VoicemailPrompt::Pin);
    world.caller_hangs_up(call);
    is_accepted
}

#[test]
fn every_kind_of_transfer_reaches_a_mailbox_without_ringing() {
    for kind in ["blind", "code", "attended", "unanswered", "api"] {
        let mut world = world();
        world.register("1003", "desk", 3_600);
        let (call, _, reception) = establish_call(&mut world, "1005", "1003");
        match kind {
            "blind" => refer(&mut world, call, reception, "*1002"),
            "code" => {
                dial_in_call(&mut world, call, reception, "*2");
                dial_in_call(&mut world, call, reception, "*1002");
            }
            "api" => {
                let to = "mailbox:1002".to_owned();
                assert_eq!(world.act(Action::Transfer { call, to, by: None }), Reply::Done);
            }
            _ => {
                let consult = world.call("1003", if kind == "attended" { "*1002" } else { "1002" });
                world.advance(limits::NO_ANSWER_MS);
                let leg = world.caller_leg(consult);
                attended_transfer(&mut world, (call, reception), (consult, leg));
            }
        }
        world.run();
        assert!(is_in_mailbox(&world, call, "1002"), "{kind}");
        enter_digits(&mut world, call, "#");
        let from = world.state(|state| state.messages.values().next().map(|row| row.from.number.clone()));
        assert_eq!(from.as_deref(), Some("1005"), "{kind}");
    }
}

#[test]
fn voicemail_prefix_is_internal_and_shadows_no_number() {
    let mut site = voicemail_site();
    site.numbers.insert("*1001".into(), site.numbers["5000"].clone());
    let mut world = World::with_site(site.clone());
    let call = world.call("1005", "*1001");
    assert!(is_in_mailbox(&world, call, "support"));
    assert!(is_refused(&mut world, CUSTOMER, "*1002") && is_refused(&mut world, "1005", "*1003"));
    site.codes.voicemail = Some(String::new());
    world.apply_site(site, 1);
    assert!(is_refused(&mut world, "1005", "*1002"));
}

#[test]
fn saved_messages_are_exempt_from_retention_but_not_erasure() {
    let mut world = world();
    put(&mut world, profile("lee", &[CUSTOMER]));
    for from in [CUSTOMER, "1005", "1006"] {
        leave_message(&mut world, from, "1002", 3_000);
    }
    let call = world.call("1002", "*97");
    enter_digits(&mut world, call, "#66");
    assert!(is_playing(&world, call, &VoicemailPrompt::Kept));
    world.caller_hangs_up(call);
    world.advance(limits::DAY_MS + 2 * limits::EVENTS_PRUNE_INTERVAL_MS);
    assert_eq!((counts(&world, "1002"), recording_count(&world)), ((0, 2), 2));
    erase_as_previewed(&mut world, "lee");
    assert_eq!(counts(&world, "1002"), (0, 1));
    let message = world.state(|state| state.messages.values().next().expect("kept").id);
    world.propose(Command::Voicemail { tenant: tenant(), message, change: VoicemailChange::Keep(false) });
    world.advance(2 * limits::EVENTS_PRUNE_INTERVAL_MS);
    assert_eq!(recording_count(&world), 0);
}

#[test]
fn keep_command_sets_and_clears_the_saved_flag() {
    let mut world = world();
    leave_message(&mut world, "1005", "1002", 3_000);
    let stored = |world: &World| world.state(|state| state.messages.values().next().cloned()).expect("a message");
    for is_kept in [true, false] {
        world.propose(Command::Voicemail {
            tenant: tenant(),
            message: stored(&world).id,
            change: VoicemailChange::Keep(is_kept),
        });
        assert_eq!(stored(&world).is_kept, is_kept);
    }
}

#[test]
fn temporary_greeting_overrides_busy_and_unavailable() {
    let mut world = world();
    world.act(Action::DoNotDisturb { extension: "1002".into(), on: true });
    let both = |world: &mut World| [greeting(world, "*1002"), greeting(world, "1002")];
    let unavailable = record_greeting(&mut world, '1');
    assert_eq!(greeting(&mut world, "1002"), unavailable);
    record_greeting(&mut world, '2');
    let busy = record_greeting(&mut world, '2');
    let temporary = record_greeting(&mut world, '4');
    assert_eq!(both(&mut world), [temporary.clone(), temporary]);
    let call = world.call("1002", "*97");
    assert!(is_playing(&world, call, &VoicemailPrompt::TemporaryActive));
    enter_digits(&mut world, call, "06");
    assert_eq!((both(&mut world), recording_count(&world)), ([unavailable, busy], 2));
}

#[test]
fn zero_reaches_the_operator_or_returns_to_the_greeting() {
    let mut site = voicemail_site();
    site.mailboxes.operator = Some(Target::Extension("1003".into()));
    let mut world = World::with_site(site);
    let call = world.call(CUSTOMER, "1002");
    enter_digits(&mut world, call, "0");
    assert!(is_playing(&world, call, &VoicemailPrompt::Operator), "1003 is not registered");
    world.register("1003", "desk", 3_600);
    enter_digits(&mut world, call, "#5");
    world.advance(3_000);
    enter_digits(&mut world, call, "0");
    world.answer_leg(call, world.leg_at(call, "sip:1003@desk"));
    report_silence_check(&mut world, false);
    assert_eq!((world.call_state(call).as_str(), counts(&world, "1002")), ("bridged", (1, 0)));
}

#[test]
fn changed_pin_survives_failover_and_site_changes_until_reset() {
    let mut world = world();
    let call = world.call("1002", "*97");
    enter_digits(&mut world, call, "05");
    for invalid in ["123#", "1234567890123#", "1234#12345#"] {
        enter_digits(&mut world, call, invalid);
        assert!(is_playing(&world, call, &VoicemailPrompt::PinUnchanged), "{invalid}");
    }
    enter_digits(&mut world, call, "90817263#");
    fail_over(&mut world, call);
    enter_digits(&mut world, call, "90817263#");
    assert!(is_playing(&world, call, &VoicemailPrompt::PinChanged));
    world.caller_hangs_up(call);
    world.apply_site(voicemail_site(), 1);
    assert!(accepts_pin(&mut world, "90817263") && !accepts_pin(&mut world, "4711"));
    assert!(!format!("{:?}{:?}", world.events(), world.cdrs()).contains("90817263"));
    let reset = Command::VoicemailPinReset { tenant: tenant(), extension: "1002".into() };
    assert_eq!(world.propose(reset), Reply::Done);
    assert!(accepts_pin(&mut world, "4711"));
}

#[test]
fn next_agent_inherits_no_pin_or_greeting() {
    for is_reused in [true, false] {
        let mut world = world();
        let temporary = record_greeting(&mut world, '4');
        let call = world.call("1002", "*97");
        enter_digits(&mut world, call, "052580#2580#52580#");
        let mut site = voicemail_site();
        let bob = site.agents.remove(&"bob".into()).expect("an agent");
        let mut vacant = site.clone();
        if is_reused {
            vacant.extensions.remove(&"1002".into());
            vacant.mailboxes.all.remove(&"1002".into());
        }
        world.apply_site(vacant, 1);
        site.agents.insert("zoe".into(), bob);
        world.apply_site(site, 2);
        // The previous owner is still in the menu.
        enter_digits(&mut world, call, "2580#");
        assert!(!accepts_pin(&mut world, "2580") && accepts_pin(&mut world, "4711"));
        assert_eq!(greeting(&mut world, "*1002"), prompts([VoicemailPrompt::Greeting]));
        roll_back(&mut world, &voicemail_site(), 1);
        assert!(accepts_pin(&mut world, "2580"));
        assert_eq!(greeting(&mut world, "*1002"), temporary);
    }
}

#[test]
fn members_get_the_mwi_and_messages_of_a_shared_mailbox() {
    let mut world = World::with_site(site_with("1001", |spec| spec.members = ["1002".into(), "1003".into()].into()));
    let mwi = |world: &World| {
        ["1001", "1002", "1003", "1004"]
            .map(|extension| world.state(|state| state.mwi_counts(&(tenant(), extension.into())).new))
    };
    leave_message(&mut world, "1005", "*1001", 3_000);
    leave_message(&mut world, "1005", "*1002", 3_000);
    assert_eq!(mwi(&world), [1, 2, 1, 0]);
    let call = world.call("1002", "*97");
    enter_digits(&mut world, call, "#2");
    assert!(is_playing(&world, call, &VoicemailPrompt::Shared));
    enter_digits(&mut world, call, "12");
    assert_eq!(mwi(&world), [0, 1, 0, 0]);
    for (from, to) in [("1003", "*97"), ("1002", "*971001")] {
        let call = world.call(from, to);
        assert!(is_playing(&world, call, &VoicemailPrompt::Count { new: 0, old: 1 }));
        enter_digits(&mut world, call, "05");
        assert!(is_playing(&world, call, &VoicemailPrompt::Refused));
    }
    world.apply_site(voicemail_site(), 1);
    enter_digits(&mut world, call, "1");
    assert!(!is_in_mailbox(&world, call, "1002"), "the membership has ended");
}

#[test]
fn silent_message_creates_no_voicemail_email_or_callback() {
    for hangs_up in [true, false] {
        let mut world = World::with_site(site_with("support", |spec| spec.email = Some("a@example.com".into())));
        put(&mut world, profile("lee", &[CUSTOMER]));
        let call = world.call(CUSTOMER, "5000");
        enter_digits(&mut world, call, "#");
        world.advance(6_000);
        if !hangs_up {
            let recording = world.row(call).caller_recording().expect("recording").recording;
            enter_digits(&mut world, call, "#");
            let leg = world.caller_leg(call);
            world
                .observe(call, vec![Observation::AudioStored { leg, recording, is_replicated: true, is_silent: true }]);
            world.run();
            assert!(is_playing(&world, call, &VoicemailPrompt::Silent));
        }
        world.caller_hangs_up(call);
        assert_eq!(counts(&world, "support"), (0, 0));
        assert!(world.state(|state| state.callbacks.is_empty() && state.voicemails_to_email().next().is_none()));
        report_silence_check(&mut world, true);
        world.advance(limits::MESSAGE_SAVE_TIMEOUT_MS);
        assert_eq!(recording_count(&world), 0);
        assert!(world.events().iter().all(|event| event.kind != "mailbox.message"));
        let contact = &timeline(&world, "lee")[0];
        assert_eq!((contact.channel, contact.voicemail), (Channel::Call, None));
    }
}

#[test]
fn short_message_is_delivered_if_node_fails_before_silence_check() {
    let mut world = world();
    let call = world.call("1005", "*1002");
    enter_digits(&mut world, call, "#");
    world.advance(800);
    let row = world.row(call);
    world.caller_hangs_up(call);
    world.node_down(row.owner.0, 1);
    world.advance(limits::MESSAGE_SAVE_TIMEOUT_MS);
    let message = row.caller_recording().expect("recording").recording;
    world.propose(Command::VoicemailSilenceChecked { message, is_silent: true });
    assert_eq!(counts(&world, "1002"), (1, 0), "a late verdict changes nothing");
}

fn add_portal_user(world: &mut World, name: &str) {
    let access = TokenSpec {
        tenant: tenant(),
        name: name.to_owned(),
        role: Role::User,
        agent: None,
        queues: [].into(),
        hash: [1; 32],
        client: None,
        teams: [].into(),
        is_client_admin: false,
        extension: Some("1002".into()),
    };
    let new = Box::new(NewUser { access, agent_number: None, directory: None });
    assert_eq!(world.propose(Command::UserAdd(new)), Reply::Done);
}

#[test]
fn next_portal_user_inherits_no_message_pin_or_greeting() {
    let mut site = voicemail_site();
    site.agents.remove(&"bob".into());
    let mut world = World::with_site(site);
    world.register("1002", "desk", 3_600);
    add_portal_user(&mut world, "pat");
    leave_message(&mut world, "1005", "*1002", 3_000);
    record_greeting(&mut world, '4');
    let call = world.call("1002", "*97");
    enter_digits(&mut world, call, "052580#2580#");
    world.caller_hangs_up(call);
    let revision = world.state(|state| state.users["pat"].revision);
    world.propose(Command::UserChange { name: "pat".to_owned(), revision, change: UserChange::Remove });
    add_portal_user(&mut world, "zoe");
    assert!(!accepts_pin(&mut world, "2580"));
    assert_eq!(greeting(&mut world, "*1002"), prompts([VoicemailPrompt::Greeting]));
    leave_message(&mut world, "1006", "*1002", 3_000);
    let call = world.call("1002", "*97");
    assert!(is_playing(&world, call, &VoicemailPrompt::Count { new: 1, old: 0 }));
    let mwi = world.state(|state| state.mwi_counts(&(tenant(), "1002".into())).new);
    assert_eq!((mwi, counts(&world, "1002")), (1, (2, 0)));
}

#[test]
fn busy_or_unanswered_operator_returns_the_caller_to_the_mailbox() {
    let mut site = voicemail_site();
    site.mailboxes.operator = Some(Target::Extension("1003".into()));
    for is_busy in [true, false] {
        let mut world = World::with_site(site.clone());
        world.register("1003", "desk", 3_600);
        let call = world.call(CUSTOMER, "1002");
        enter_digits(&mut world, call, "0");
        assert!(!is_in_mailbox(&world, call, "1002"));
        if is_busy {
            world.end_leg(call, world.leg_at(call, "sip:1003@desk"), Cause::BUSY);
        } else {
            world.advance(limits::EXTENSION_RING_MS);
        }
        assert!(is_in_mailbox(&world, call, "1002"));
        answer_prompt(&mut world, call, IvrInput::NoInput);
        assert!(world.row(call).caller_recording().is_some());
    }
}
