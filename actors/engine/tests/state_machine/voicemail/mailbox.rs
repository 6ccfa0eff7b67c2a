//! Voicemail: deposit, storage, and retrieval by owners and agents.

mod pbx_features;

use strowger_model::acd::callback::CallbackState;
use strowger_model::call::cdr::{AnsweredBy, CdrDirection};
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition, LegRole};
use strowger_model::command::{Command, Dial, Observation, Reply, VoicemailChange};
use strowger_model::ids::{AgentId, CallId, Extension, LegId, MailboxName, NodeId, QueueName, RecordingId, TenantId};
use strowger_model::ivr::announcement::{Announcement, DtmfDigit, Language};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::limits;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::AudioReplica;
use strowger_model::site::{
    Callback, MailboxOwner, MailboxSpec, NumberRule, NumberSpec, Numbering, Script, Site, Target,
};
use strowger_model::voicemail::mailbox::{MailboxAudio, VoicemailCounts};
use strowger_model::voicemail::prompts::VoicemailPrompt;

use crate::harness::World;
use crate::pbx::consult::dial_in_call;
use crate::pbx::transfer::{establish_call, leg_audio, refer};
use crate::site::{site, tenant};

/// Mailboxes for 1001, 1002 and the queue `support`, which has the number 5000.
pub fn voicemail_site() -> Site {
    let mut site = site();
    let owners = [
        MailboxOwner::Extension(Extension::from("1001")),
        MailboxOwner::Extension(Extension::from("1002")),
        MailboxOwner::Queue(QueueName::from("support")),
    ];
    for owner in owners {
        let spec = MailboxSpec { pin: Some("4711".to_string()), ..MailboxSpec::for_owner(owner) };
        site.mailboxes.all.insert(spec.owner.mailbox(), spec);
    }
    let number = NumberSpec {
        target: Target::Script(Script::Mailbox("support".into())),
        public: true,
        greeting: None,
        hours: None,
        record: None,
        alerting: Default::default(),
    };
    site.numbers.insert("5000".into(), number);
    site.mailboxes.days = 1;
    site
}

fn world() -> World {
    let mut world = World::with_site(voicemail_site());
    world.register("1002", "desk", 36_000);
    world
}

fn mailbox(name: &str) -> (TenantId, MailboxName) {
    (tenant(), MailboxName::from(name))
}

pub fn counts(world: &World, name: &str) -> (usize, usize) {
    let counts = world.state(|state| state.voicemail_counts(&mailbox(name)));
    let VoicemailCounts { new, old } = counts;
    (new, old)
}

/// The mailbox audio being played to the caller.
pub fn mailbox_audio(world: &World, call: CallId) -> MailboxAudio {
    let row = world.row(call);
    let caller = row.caller().expect("there is a caller").id;
    match leg_audio(world, call, caller) {
        Audio::Mailbox(audio, prompt) => {
            assert_eq!(row.prompt().map(|(number, _)| number), Some(prompt));
            audio
        }
        other => panic!("expected mailbox audio, got {other:?}"),
    }
}

fn prompts<const N: usize>(list: [VoicemailPrompt; N]) -> MailboxAudio {
    MailboxAudio::Prompts(Language::En, list.to_vec())
}

fn answer_prompt(world: &mut World, call: CallId, answer: IvrInput) {
    let row = world.row(call);
    let (prompt, _) = row.prompt().expect("the caller is in a mailbox");
    let leg = row.caller().expect("there is a caller").id;
    let answered = Observation::MenuAnswered { leg, prompt, answer };
    world.observe(call, vec![answered]);
    world.run();
}

fn press(world: &mut World, call: CallId, digit: char) {
    let digit = DtmfDigit::parse(digit).expect("valid DTMF digit");
    answer_prompt(world, call, IvrInput::Digit(digit));
}

/// Reports the recording as stored, with or without a second replica.
fn confirm_stored(world: &mut World, call: CallId, is_replicated: bool) {
    let row = world.row(call);
    let recording = row.replicating_recording().expect("a recording awaits replication").recording;
    let leg = row.caller().expect("there is a caller").id;
    let stored = Observation::AudioStored { leg, recording, is_replicated, is_silent: false };
    world.observe(call, vec![stored]);
    world.run();
}

/// Calls a mailbox, records a message of `ms` milliseconds after the greeting, and hangs up.
pub fn leave_message(world: &mut World, from: &str, to: &str, ms: u64) -> CallId {
    let call = world.call(from, to);
    if world.call_state(call) == "ringing" {
        world.advance(limits::NO_ANSWER_MS);
    }
    answer_prompt(world, call, IvrInput::NoInput);
    world.advance(ms);
    world.caller_hangs_up(call);
    report_silence_check(world, false);
    call
}

/// Reports the result of every pending silence check.
pub fn report_silence_check(world: &mut World, is_silent: bool) {
    let pending: Vec<_> =
        world.state(|state| state.messages.values().filter(|row| row.awaits_silence_check).map(|row| row.id).collect());
    for message in pending {
        world.propose(Command::VoicemailSilenceChecked { message, is_silent });
    }
    world.run();
}

fn recording_count(world: &World) -> usize {
    let rows = &world.replica.rows;
    rows.scan(Table::Recording, &[], None, usize::MAX).len()
}

#[test]
fn message_is_confirmed_only_once_replicated() {
    for (is_replicated, expected) in [(true, VoicemailPrompt::Saved), (false, VoicemailPrompt::Unsaved)] {
        let mut world = world();
        let call = world.call("1005", "1002");
        assert_eq!(world.call_state(call), "ringing");
        world.advance(limits::NO_ANSWER_MS);
        assert_eq!(mailbox_audio(&world, call), prompts([VoicemailPrompt::Greeting]));
        assert_eq!(world.observed[&call].recorded_legs, None);
        answer_prompt(&mut world, call, IvrInput::NoInput);
        assert_eq!(mailbox_audio(&world, call), MailboxAudio::Tone);
        let recorded = world.observed[&call].recorded_legs.clone().expect("recording has started");
        assert_eq!(recorded.customers.len() + recorded.others.len(), 1);
        world.advance(5_000);
        // Only # ends the message.
        press(&mut world, call, '5');
        assert!(world.row(call).caller_recording().is_some());
        press(&mut world, call, '#');
        assert_eq!(world.observed[&call].recorded_legs, None);
        let caller = world.caller_leg(call);
        assert_eq!(leg_audio(&world, call, caller), Audio::Silence);
        confirm_stored(&mut world, call, is_replicated);
        assert_eq!(counts(&world, "1002"), (1, 0));
        assert_eq!(mailbox_audio(&world, call), prompts([expected]));
        answer_prompt(&mut world, call, IvrInput::NoInput);
        assert_eq!(world.cdr(call).disposition, Disposition::Answered);
    }
}

#[test]
fn message_length_and_retention_are_bounded() {
    let mut world = world();
    leave_message(&mut world, "1005", "1002", 200);
    assert_eq!((counts(&world, "1002"), recording_count(&world)), ((0, 0), 0));
    leave_message(&mut world, "1005", "1002", 3_000);
    assert_eq!((counts(&world, "1002"), recording_count(&world)), ((1, 0), 1));
    let call = world.call("1005", "1002");
    world.advance(limits::NO_ANSWER_MS);
    answer_prompt(&mut world, call, IvrInput::NoInput);
    world.advance(limits::MESSAGE_MS_MAX);
    assert!(world.row(call).replicating_recording().is_some(), "the maximum length was reached");
    world.advance(limits::MESSAGE_SAVE_TIMEOUT_MS);
    assert_eq!(mailbox_audio(&world, call), prompts([VoicemailPrompt::Unsaved]));
    world.caller_hangs_up(call);
    world.advance(limits::DAY_MS + 2 * limits::EVENTS_PRUNE_INTERVAL_MS);
    assert_eq!((counts(&world, "1002"), recording_count(&world)), ((0, 0), 0));
}

#[test]
fn owner_plays_deletes_and_forwards_messages() {
    let mut world = world();
    leave_message(&mut world, "1005", "1002", 3_000);
    leave_message(&mut world, "1006", "1002", 3_000);
    let call = world.call("1002", "*97");
    let count = VoicemailPrompt::Count { new: 2, old: 0 };
    assert_eq!(mailbox_audio(&world, call), prompts([count]));
    answer_prompt(&mut world, call, IvrInput::NoInput);
    let from = |number: &str| VoicemailPrompt::From(number.to_string());
    assert_eq!(mailbox_audio(&world, call), prompts([from("1005")]));
    answer_prompt(&mut world, call, IvrInput::NoInput);
    assert!(matches!(mailbox_audio(&world, call), MailboxAudio::Recorded(_)));
    answer_prompt(&mut world, call, IvrInput::NoInput);
    assert_eq!(mailbox_audio(&world, call), prompts([VoicemailPrompt::Choices, VoicemailPrompt::KeepChoice]));
    assert_eq!(counts(&world, "1002"), (1, 1));
    press(&mut world, call, '3');
    let next = prompts([VoicemailPrompt::Deleted, from("1006")]);
    assert_eq!(mailbox_audio(&world, call), next);
    press(&mut world, call, '5');
    answer_prompt(&mut world, call, IvrInput::Digits("1001".to_string()));
    let end = prompts([VoicemailPrompt::Forwarded, VoicemailPrompt::NoMore, VoicemailPrompt::OptionsChoice]);
    assert_eq!(mailbox_audio(&world, call), end);
    assert_eq!((counts(&world, "1002"), counts(&world, "1001")), ((0, 0), (1, 0)));
    answer_prompt(&mut world, call, IvrInput::NoInput);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn recorded_greeting_is_played_to_callers() {
    let mut world = world();
    let call = world.call("1002", "*97");
    let mut greetings = Vec::new();
    // The second greeting is not replicated, so the first one stays.
    for (is_replicated, expected) in [(true, VoicemailPrompt::GreetingSaved), (false, VoicemailPrompt::Refused)] {
        press(&mut world, call, '9');
        assert_eq!(mailbox_audio(&world, call), prompts([VoicemailPrompt::RecordGreeting]));
        answer_prompt(&mut world, call, IvrInput::NoInput);
        world.advance(4_000);
        press(&mut world, call, '#');
        let pending = world.row(call).replicating_recording().expect("a recording awaits replication");
        greetings.push(pending.recording);
        confirm_stored(&mut world, call, is_replicated);
        assert_eq!(
            mailbox_audio(&world, call),
            prompts([expected, VoicemailPrompt::NoMore, VoicemailPrompt::OptionsChoice])
        );
    }
    world.caller_hangs_up(call);
    assert_eq!(counts(&world, "1002"), (0, 0), "a greeting is not a message");
    assert_eq!(recording_count(&world), 1);
    let call = world.call("1005", "1002");
    world.advance(limits::NO_ANSWER_MS);
    assert_eq!(mailbox_audio(&world, call), MailboxAudio::Recorded(greetings[0]));
    world.caller_hangs_up(call);
    // Removing it restores the default greeting.
    let change = |change| Command::Voicemail { tenant: tenant(), message: greetings[0], change };
    let forward = change(VoicemailChange::Forward("1001".into()));
    assert!(matches!(world.propose(forward), Reply::Refused(_)));
    let removed = change(VoicemailChange::Remove);
    assert_eq!(world.propose(removed), Reply::Done);
    assert_eq!(recording_count(&world), 0);
    let call = world.call("1005", "1002");
    world.advance(limits::NO_ANSWER_MS);
    assert_eq!(mailbox_audio(&world, call), prompts([VoicemailPrompt::Greeting]));
}

#[test]
fn access_from_another_phone_requires_the_pin() {
    let mut world = world();
    let code = |is_valid| IvrInput::Code { is_valid };
    let call = world.call("1005", "*971002");
    assert_eq!(mailbox_audio(&world, call), prompts([VoicemailPrompt::Pin]));
    answer_prompt(&mut world, call, code(false));
    answer_prompt(&mut world, call, code(true));
    let no_messages = VoicemailPrompt::Count { new: 0, old: 0 };
    assert_eq!(mailbox_audio(&world, call), prompts([no_messages]));
    world.caller_hangs_up(call);
    let call = world.call("1005", "*971002");
    for _ in 0..limits::MAILBOX_ATTEMPTS {
        answer_prompt(&mut world, call, code(false));
    }
    assert_eq!(world.cdr(call).disposition, Disposition::Rejected);
}

#[test]
fn wrong_pins_lock_remote_access_for_an_hour() {
    let mut world = world();
    for _ in 0..limits::MAILBOX_PIN_FAILURES {
        let call = world.call("1005", "*971002");
        answer_prompt(&mut world, call, IvrInput::Code { is_valid: false });
        if world.is_live(call) {
            world.caller_hangs_up(call);
        }
    }
    // The mailbox is now locked for other phones too, and the phone that entered the wrong PINs is locked out of other
    // mailboxes.
    for (from, to) in [("1006", "*971002"), ("1005", "*971001")] {
        let call = world.call(from, to);
        assert!(!world.is_live(call), "{from} to {to}");
    }
    let call = world.call("1002", "*97");
    let no_messages = VoicemailPrompt::Count { new: 0, old: 0 };
    assert_eq!(mailbox_audio(&world, call), prompts([no_messages]));
    world.caller_hangs_up(call);
    world.advance(limits::USAGE_WINDOW_MS);
    let call = world.call("1006", "*971002");
    assert_eq!(mailbox_audio(&world, call), prompts([VoicemailPrompt::Pin]));
}

#[test]
fn unanswered_transfer_returns_instead_of_going_to_voicemail() {
    for is_attended in [false, true] {
        let mut world = world();
        for extension in ["1001", "1003"] {
            world.register(extension, "desk", 3_600);
        }
        let (call, _, callee) = establish_call(&mut world, "1001", "1003");
        if is_attended {
            dial_in_call(&mut world, call, callee, "*2");
            dial_in_call(&mut world, call, callee, "1002");
        } else {
            refer(&mut world, call, callee, "1002");
        }
        world.advance(limits::TRANSFER_RING_MS);
        assert_eq!(world.call_state(call), "bridged", "attended: {is_attended}");
    }
}

#[test]
fn calling_the_sender_back_follows_the_dial_plan() {
    let country = Numbering {
        country: "49".to_string(),
        trunk_prefix: "0".to_string(),
        international_prefix: "00".to_string(),
        ..Numbering::default()
    };
    // One site dials with an outside-line prefix, the other in national format.
    for (strip, numbering, dialled) in [(1, Numbering::default(), "+4930555"), (0, country, "030555")] {
        let mut site = voicemail_site();
        site.numbering = numbering;
        site.routes[0].strip = strip;
        let mut world = World::with_site(site);
        world.register("1002", "desk", 36_000);
        leave_message(&mut world, "+4930555", "1002", 3_000);
        let call = world.call("1002", "*97");
        answer_prompt(&mut world, call, IvrInput::NoInput);
        press(&mut world, call, '4');
        let role = world.leg(call, |role| *role != LegRole::Caller).role;
        assert_eq!(role, LegRole::Trunk("out".into(), dialled.to_string()));
    }
}

#[test]
fn messages_remain_until_their_extension_is_removed() {
    let mut world = world();
    leave_message(&mut world, "1005", "1002", 3_000);
    let mut next = voicemail_site();
    next.mailboxes.all.clear();
    world.apply_site(next.clone(), 1);
    assert_eq!(counts(&world, "1002"), (1, 0));
    next.extensions.remove(&Extension::from("1002"));
    next.agents.clear();
    world.apply_site(next, 2);
    // The audio is retained for a rollback.
    assert_eq!((counts(&world, "1002"), recording_count(&world)), ((0, 0), 1));
}

#[test]
fn callback_plays_the_message_before_dialling() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = leave_message(&mut world, "1005", "5000", 3_000);
    assert_eq!(counts(&world, "support"), (1, 0));
    world.sign_in("bob");
    world.run();
    let offer = world.state(|state| {
        let row = state.callbacks.get(&origin)?;
        matches!(row.state, CallbackState::Offered { .. }).then(|| row.state.call())?
    });
    let offer = offer.expect("an offer to bob");
    let leg = world.leg_at(offer, "sip:1002@desk");
    world.answer_leg(offer, leg);
    assert!(matches!(leg_audio(&world, offer, leg), Audio::Replay(_, 0, 0)));
    let digit = DtmfDigit::parse('1').expect("valid DTMF digit");
    world.observe(offer, vec![Observation::Dtmf { leg, digit }]);
    world.run();
    assert_eq!(world.call_state(offer), "dialling");
    assert_eq!(counts(&world, "support"), (0, 1));
    let customer = world.leg_at(offer, "sip:1005@desk");
    world.answer_leg(offer, customer);
    assert_eq!(world.call_state(offer), "bridged");
}

#[test]
fn callback_plays_all_of_a_callers_messages() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    for _ in 0..2 {
        leave_message(&mut world, "1005", "5000", 3_000);
    }
    world.sign_in("bob");
    world.run();
    let offer = world.state(|state| {
        let mut rows = state.callbacks.values();
        rows.find_map(|row| row.state.call())
    });
    let offer = offer.expect("an offer to bob");
    let leg = world.leg_at(offer, "sip:1002@desk");
    world.answer_leg(offer, leg);
    for played in 1..=2 {
        assert!(matches!(leg_audio(&world, offer, leg), Audio::Replay(..)));
        world.observe(offer, vec![Observation::Confirmed { leg }]);
        world.run();
        assert_eq!(counts(&world, "support"), (2 - played, played));
    }
    assert_eq!(world.call_state(offer), "dialling");
}

#[test]
fn voicemail_only_callbacks_cannot_be_requested_by_dtmf() {
    let mut site = voicemail_site();
    site.routes[0].strip = 1;
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("configured queue").treatment.callback = Some(Callback::for_voicemail());
    let mut world = World::with_site(site);
    world.register("1002", "desk", 36_000);
    let waiting = world.call("+4930555", "4008");
    for digit in ['0', '1'].into_iter().filter_map(DtmfDigit::parse) {
        let is_accepted = world.state(|state| state.accepts_dtmf(&state.calls[&waiting], digit));
        assert!(!is_accepted, "callers cannot request a callback");
    }
    world.caller_hangs_up(waiting);
    leave_message(&mut world, "+4930556", "5000", 3_000);
    world.sign_in("bob");
    world.run();
    let offer = world.state(|state| {
        let mut rows = state.callbacks.values();
        rows.find_map(|row| row.state.call())
    });
    let offer = offer.expect("an offer to bob");
    let leg = world.leg_at(offer, "sip:1002@desk");
    world.answer_leg(offer, leg);
    let digit = DtmfDigit::parse('1').expect("valid DTMF digit");
    world.observe(offer, vec![Observation::Dtmf { leg, digit }]);
    world.run();
    let dialled = world.leg(offer, |role| matches!(role, LegRole::Trunk(..)));
    let expected = LegRole::Trunk("out".into(), "+4930556".to_string());
    assert_eq!(dialled.role, expected);
}

#[test]
fn mailbox_capacity_is_bounded_and_guests_can_fill_only_half() {
    let mut world = world();
    let (guest, customer) = ("claims +4930555", "+4930555");
    let half = limits::MESSAGES_PER_MAILBOX / 2;
    for _ in 1..half {
        leave_message(&mut world, guest, "5000", 2_500);
    }
    // Two concurrent callers, with room for one message.
    let [last, late] = [(); 2].map(|()| world.call(guest, "5000"));
    answer_prompt(&mut world, last, IvrInput::NoInput);
    assert_eq!(mailbox_audio(&world, last), MailboxAudio::Tone);
    answer_prompt(&mut world, late, IvrInput::NoInput);
    assert_eq!(mailbox_audio(&world, late), prompts([VoicemailPrompt::Full]));
    world.advance(2_500);
    world.caller_hangs_up(last);
    world.caller_hangs_up(late);
    for _ in half..limits::MESSAGES_PER_MAILBOX {
        leave_message(&mut world, customer, "5000", 2_500);
    }
    let call = world.call(customer, "5000");
    assert_eq!(mailbox_audio(&world, call), prompts([VoicemailPrompt::Full]));
    world.caller_hangs_up(call);
    let first = world.state(|state| {
        let mailbox = mailbox("support");
        let first = state.voicemails_in(&mailbox).next();
        first.map(|row| row.id)
    });
    let remove =
        |message: RecordingId| Command::Voicemail { tenant: tenant(), message, change: VoicemailChange::Remove };
    let first = first.expect("the mailbox has messages");
    assert_eq!(world.propose(remove(first)), Reply::Done);
    assert!(matches!(world.propose(remove(first)), Reply::Refused(_)));
    for (from, expected) in [(guest, VoicemailPrompt::Full), (customer, VoicemailPrompt::Greeting)] {
        let call = world.call(from, "5000");
        assert_eq!(mailbox_audio(&world, call), prompts([expected]));
    }
}

#[test]
fn one_extension_can_fill_only_a_quarter_of_a_mailbox() {
    let mut world = world();
    for _ in 0..limits::MESSAGES_PER_MAILBOX / 4 {
        leave_message(&mut world, "1003", "5000", 2_500);
    }
    for (from, expected) in [("1003", VoicemailPrompt::Full), ("1004", VoicemailPrompt::Greeting)] {
        let call = world.call(from, "5000");
        assert_eq!(mailbox_audio(&world, call), prompts([expected]));
    }
    // Forwarding from another mailbox does not bypass the quota.
    leave_message(&mut world, "1003", "1001", 2_500);
    let other_mailbox = mailbox("1001");
    let stored = world.state(|state| state.voicemails_in(&other_mailbox).next().map(|row| row.id));
    let forward = Command::Voicemail {
        tenant: tenant(),
        message: stored.expect("that mailbox has room"),
        change: VoicemailChange::Forward("support".into()),
    };
    assert!(matches!(world.propose(forward), Reply::Refused(_)));
}

#[test]
fn message_is_emailed_once_to_the_configured_address() {
    let mut site = voicemail_site();
    let spec = site.mailboxes.all.get_mut(&MailboxName::from("1002"));
    spec.expect("1002 has a mailbox").email = Some("anna@example.com".to_owned());
    let mut world = World::with_site(site);
    world.register("1002", "desk", 36_000);
    let due = |world: &World| {
        world.state(|state| {
            let due = state.voicemails_to_email();
            let due = due.map(|(row, to)| (row.id, to.to_owned()));
            due.collect::<Vec<_>>()
        })
    };
    let change = |message, change| Command::Voicemail { tenant: tenant(), message, change };
    leave_message(&mut world, "1005", "5000", 2_500);
    assert!(due(&world).is_empty(), "the queue has no address");
    leave_message(&mut world, "1005", "1002", 2_500);
    let found = due(&world);
    let [(message, to)] = &found[..] else {
        panic!("{found:?}");
    };
    assert_eq!(to, "anna@example.com");
    let mailed = || VoicemailChange::Mailed("1002".into());
    assert_eq!(world.propose(change(*message, mailed())), Reply::Done);
    assert!(due(&world).is_empty());
    let other = world.state(|state| {
        let other = state.voicemails_in(&mailbox("support")).next();
        other.map(|row| row.id)
    });
    let other = other.expect("stored message");
    let forward = change(other, VoicemailChange::Forward("1002".into()));
    assert_eq!(world.propose(forward), Reply::Done);
    let still_due = [(other, "anna@example.com".to_owned())];
    assert_eq!(due(&world), still_due);
    // A late confirmation for the previous mailbox does not count.
    let late = VoicemailChange::Mailed("support".into());
    assert_eq!(world.propose(change(other, late)), Reply::Done);
    assert_eq!(due(&world), still_due);
    assert_eq!(world.propose(change(other, mailed())), Reply::Done);
    assert!(due(&world).is_empty());
}

/// The number of messages in a mailbox whose audio is lost.
fn lost_count(world: &World, name: &str) -> usize {
    let mailbox = mailbox(name);
    world.state(|state| {
        let all = state.voicemails_in(&mailbox);
        all.filter(|row| row.is_lost).count()
    })
}

/// The call that offers a callback to an agent.
fn callback_offer_call(world: &World) -> CallId {
    let offer = world.state(|state| {
        let mut rows = state.callbacks.values();
        rows.find_map(|row| row.state.call())
    });
    offer.expect("an offer to bob")
}

/// The announcement to be played to the agent in this call.
fn announcement(world: &World, call: CallId) -> Option<Announcement> {
    let row = world.row(call);
    match row.steady_audio(row.caller()?) {
        Audio::Say(_, announcement) => Some(announcement),
        _ => None,
    }
}

#[test]
fn missing_audio_is_announced_and_the_message_stays_new() {
    let mut world = world();
    leave_message(&mut world, "1005", "1002", 3_000);
    let call = world.call("1002", "*97");
    answer_prompt(&mut world, call, IvrInput::NoInput);
    let mut recordings = Vec::new();
    // In the first round the nodes that store the audio are only down. In the second they have been removed, so the
    // audio is lost.
    for is_lost in [false, true] {
        press(&mut world, call, '1');
        let MailboxAudio::Recorded(recording) = mailbox_audio(&world, call) else {
            panic!("the message is played");
        };
        recordings.push(recording);
        let missing = Observation::AudioMissing { leg: world.caller_leg(call), recording, is_lost };
        world.observe(call, vec![missing]);
        world.run();
        let expected = prompts([VoicemailPrompt::Missing, VoicemailPrompt::Choices, VoicemailPrompt::KeepChoice]);
        assert_eq!(mailbox_audio(&world, call), expected);
        assert_eq!(counts(&world, "1002"), (1, 0));
        assert_eq!(lost_count(&world, "1002"), usize::from(is_lost));
    }
    // Skipping ahead does not mark it as played either.
    press(&mut world, call, '1');
    press(&mut world, call, '2');
    assert_eq!(counts(&world, "1002"), (1, 0));
    world.caller_hangs_up(call);
    // A node returns with a restored data directory, and reports that it has the audio.
    let replica = AudioReplica { recording: recordings[0], samples: Some(24_000) };
    let report = Command::RecordingCopies { node: NodeId(1), copies: vec![replica] };
    assert_eq!(world.propose(report), Reply::Done);
    assert_eq!((counts(&world, "1002"), lost_count(&world, "1002")), ((1, 0), 0));
}

#[test]
fn failed_playback_marks_the_message_new_again() {
    let mut world = world();
    leave_message(&mut world, "1005", "1002", 3_000);
    let mailbox = mailbox("1002");
    let message = world.state(|state| state.voicemails_in(&mailbox).next().map(|row| row.id));
    let recording = message.expect("stored message");
    let reply = world.propose(Command::Dial {
        id: String::new(),
        tenant: tenant(),
        request: Dial {
            extension: Extension::from("1002"),
            to: recording.to_string(),
            called: None,
            auto_answer: false,
            recording: Some(recording),
            text: None,
            data: Default::default(),
            options: Default::default(),
        },
    });
    let Reply::Call { call, leg } = reply else {
        panic!("{reply:?}");
    };
    world.run();
    world.answer_leg(call, leg);
    assert_eq!(counts(&world, "1002"), (0, 1));
    let missing = Observation::AudioMissing { leg, recording, is_lost: false };
    world.observe(call, vec![missing]);
    assert_eq!(announcement(&world, call), Some(Announcement::AudioMissing));
    world.run();
    assert!(!world.is_live(call));
    assert_eq!(counts(&world, "1002"), (1, 0));
}

#[test]
fn callback_announces_missing_audio_before_dialling() {
    for is_lost in [false, true] {
        let mut world = world();
        world.register("1005", "desk", 36_000);
        leave_message(&mut world, "1005", "5000", 3_000);
        world.sign_in("bob");
        world.run();
        let offer = callback_offer_call(&world);
        let leg = world.leg_at(offer, "sip:1002@desk");
        world.answer_leg(offer, leg);
        let Audio::Replay(recording, ..) = leg_audio(&world, offer, leg) else {
            panic!("the message is played");
        };
        let missing = Observation::AudioMissing { leg, recording, is_lost };
        world.observe(offer, vec![missing]);
        assert_eq!(announcement(&world, offer), Some(Announcement::AudioMissing));
        world.run();
        assert_eq!(world.call_state(offer), "dialling");
        assert_eq!(counts(&world, "support"), (1, 0), "the message is still new");
        assert_eq!(lost_count(&world, "support"), usize::from(is_lost));
    }
}

/// Starts playing agent Bob a voicemail whose caller cannot be called back. Returns the world, the callback offer's
/// call and Bob's leg.
fn play_undiallable_message(from: &str) -> (World, CallId, LegId) {
    let mut site = voicemail_site();
    site.routes[0].strip = 1;
    site.tariff.numbers = vec![NumberRule::deny("+33")];
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("configured queue").treatment.callback = Some(Callback::for_voicemail());
    let mut world = World::with_site(site);
    world.register("1002", "desk", 36_000);
    leave_message(&mut world, from, "5000", 3_000);
    world.sign_in("bob");
    world.run();
    let offer = callback_offer_call(&world);
    let leg = world.leg_at(offer, "sip:1002@desk");
    world.answer_leg(offer, leg);
    assert!(matches!(leg_audio(&world, offer, leg), Audio::Replay(..)), "{from}");
    (world, offer, leg)
}

#[test]
fn message_counts_as_played_if_agent_hangs_up_near_its_end() {
    for (played_ms, is_done) in [(1_500, false), (2_700, true)] {
        let (mut world, offer, leg) = play_undiallable_message("+33555");
        world.register("1003", "desk", 36_000);
        world.sign_in("cat");
        world.advance(played_ms);
        world.end_leg(offer, leg, Cause::NORMAL);
        let expected = if is_done { (0, 1) } else { (1, 0) };
        assert_eq!(counts(&world, "support"), expected, "{played_ms} ms");
        // Otherwise the next agent gets the offer.
        let offered_to = world.state(|state| {
            let rows = state.callbacks.values();
            let agents = rows.map(|row| row.state.agent().cloned());
            agents.collect::<Vec<_>>()
        });
        let next = (!is_done).then(|| Some(AgentId::from("cat")));
        assert_eq!(offered_to, Vec::from_iter(next), "{played_ms} ms");
    }
}

#[test]
fn message_from_undiallable_number_is_played_without_callback() {
    // A barred number, and an unverified one.
    for from in ["+33555", "claims +4930555"] {
        let (mut world, offer, leg) = play_undiallable_message(from);
        world.observe(offer, vec![Observation::Confirmed { leg }]);
        assert_eq!(announcement(&world, offer), Some(Announcement::CallbackSkipped), "{from}");
        assert_eq!(world.row(offer).legs.len(), 1, "the caller is not dialled");
        assert_eq!(counts(&world, "support"), (0, 1), "{from}");
        assert!(world.state(|state| state.callbacks.is_empty()), "{from}");
        world.run();
        assert!(!world.is_live(offer), "{from}");
    }
}

#[test]
fn cdr_reports_answered_by_and_direction() {
    let mut world = world();
    for extension in ["1001", "1003"] {
        world.register(extension, "desk", 3_600);
    }
    let internal = leave_message(&mut world, "1005", "1002", 3_000);
    let inbound = leave_message(&mut world, "+4930555", "5000", 3_000);
    let retrieval = world.call("1002", "*97");
    world.caller_hangs_up(retrieval);
    let (answered_call, ..) = establish_call(&mut world, "1001", "1003");
    world.caller_hangs_up(answered_call);
    for (call, answered_by, direction) in [
        (internal, AnsweredBy::Mailbox, CdrDirection::Internal),
        (inbound, AnsweredBy::Mailbox, CdrDirection::In),
        (retrieval, AnsweredBy::System, CdrDirection::Internal),
        (answered_call, AnsweredBy::Person, CdrDirection::Internal),
    ] {
        let cdr = world.cdr(call);
        assert_eq!(cdr.disposition, Disposition::Answered);
        assert_eq!((cdr.answered_by(), cdr.direction()), (Some(answered_by), direction));
    }
}

#[test]
fn voicemail_survives_a_wrong_clock() {
    let mut world = world();
    leave_message(&mut world, "1005", "1002", 3_000);
    crate::cluster::clock::boot_a_year_ahead(&mut world);
    assert_eq!((counts(&world, "1002"), recording_count(&world)), ((1, 0), 1));
}
