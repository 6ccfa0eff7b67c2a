//! Voicemail: deposit, storage, and retrieval by owners and agents.

mod office;

use strowger_model::acd::callback::CallbackState;
use strowger_model::call::cdr::{AnsweredBy, CdrDirection};
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition, LegRole};
use strowger_model::command::{Command, Dial, Observation, Reply, VoicemailChange};
use strowger_model::ids::{AgentId, CallId, Extension, LegId, MailboxName, NodeId, QueueName, RecordingId, TenantId};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::ivr::speech::{Announcement, DtmfDigit, Language};
use strowger_model::limits;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::AudioReplica;
use strowger_model::site::{
    Callback, MailboxOwner, MailboxSpec, NumberRule, NumberSpec, Numbering, Script, Site, Target,
};
use strowger_model::voicemail::mailbox::{MailboxAudio, VoicemailCounts};
use strowger_model::voicemail::prompts::VoicemailPrompt;

use crate::harness::World;
use crate::pbx::consult::dials;
use crate::pbx::transfer::{hears, refer, talk};
use crate::site::{site, tenant};

/// Mailboxes for 1001, 1002 and the queue `support`, which has the number 5000.
pub fn house() -> Site {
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
    let mut world = World::with_site(house());
    world.register("1002", "desk", 36_000);
    world
}

fn mailbox(name: &str) -> (TenantId, MailboxName) {
    (tenant(), MailboxName::from(name))
}

pub fn counts(world: &World, name: &str) -> (usize, usize) {
    let counts = world.state(|state| state.voicemail_counts(&mailbox(name)));
    let VoicemailCounts { new, heard } = counts;
    (new, heard)
}

/// The mailbox audio being played to the caller.
pub fn heard(world: &World, call: CallId) -> MailboxAudio {
    let row = world.row(call);
    let caller = row.caller().expect("there is a caller").id;
    match hears(world, call, caller) {
        Audio::Mailbox(sound, prompt) => {
            assert_eq!(row.prompt().map(|(number, _)| number), Some(prompt));
            sound
        }
        other => panic!("expected mailbox audio, got {other:?}"),
    }
}

fn words<const N: usize>(words: [VoicemailPrompt; N]) -> MailboxAudio {
    MailboxAudio::Words(Language::En, words.to_vec())
}

fn answers(world: &mut World, call: CallId, answer: MenuAnswer) {
    let row = world.row(call);
    let (prompt, _) = row.prompt().expect("the caller is in a mailbox");
    let leg = row.caller().expect("there is a caller").id;
    let answered = Observation::MenuAnswered { leg, prompt, answer };
    world.observe(call, vec![answered]);
    world.run();
}

fn press(world: &mut World, call: CallId, key: char) {
    let key = DtmfDigit::parse(key).expect("valid DTMF digit");
    answers(world, call, MenuAnswer::Key(key));
}

/// Reports the recording as stored, with or without a second replica.
fn saved(world: &mut World, call: CallId, is_safe: bool) {
    let row = world.row(call);
    let recording = row.replicating_recording().expect("a recording awaits replication").recording;
    let leg = row.caller().expect("there is a caller").id;
    let kept = Observation::SoundKept { leg, recording, is_safe, is_silent: false };
    world.observe(call, vec![kept]);
    world.run();
}

/// Records a message of `ms` after the greeting, and hangs up.
pub fn leaves_message(world: &mut World, from: &str, to: &str, ms: u64) -> CallId {
    let call = world.call(from, to);
    if world.word(call) == "ringing" {
        world.advance(limits::NO_ANSWER_MS);
    }
    answers(world, call, MenuAnswer::Silence);
    world.advance(ms);
    world.leaves(call);
    screen(world, false);
    call
}

/// Reports the result of every pending silence check.
pub fn screen(world: &mut World, is_silent: bool) {
    let pending: Vec<_> =
        world.state(|state| state.messages.values().filter(|row| row.is_unscreened).map(|row| row.id).collect());
    for message in pending {
        world.propose(Command::VoicemailScreened { message, is_silent });
    }
    world.run();
}

fn sounds(world: &World) -> usize {
    let rows = &world.copy.rows;
    rows.scan(Table::Recording, &[], None, usize::MAX).len()
}

#[test]
fn a_message_is_saved_once_two_nodes_have_it() {
    for (is_safe, told) in [(true, VoicemailPrompt::Saved), (false, VoicemailPrompt::Unsaved)] {
        let mut world = world();
        let call = world.call("1005", "1002");
        assert_eq!(world.word(call), "ringing");
        world.advance(limits::NO_ANSWER_MS);
        assert_eq!(heard(&world, call), words([VoicemailPrompt::Greeting]));
        assert_eq!(world.seen[&call].tape, None);
        answers(&mut world, call, MenuAnswer::Silence);
        assert_eq!(heard(&world, call), MailboxAudio::Tone);
        let tape = world.seen[&call].tape.clone().expect("recording has started");
        assert_eq!(tape.customers.len() + tape.others.len(), 1);
        world.advance(5_000);
        // Only # ends the message.
        press(&mut world, call, '5');
        assert!(world.row(call).caller_recording().is_some());
        press(&mut world, call, '#');
        assert_eq!(world.seen[&call].tape, None);
        let caller = world.caller_leg(call);
        assert_eq!(hears(&world, call, caller), Audio::Silence);
        saved(&mut world, call, is_safe);
        assert_eq!(counts(&world, "1002"), (1, 0));
        assert_eq!(heard(&world, call), words([told]));
        answers(&mut world, call, MenuAnswer::Silence);
        assert_eq!(world.cdr(call).disposition, Disposition::Answered);
    }
}

#[test]
fn messages_end_by_themselves_and_short_ones_are_none() {
    let mut world = world();
    leaves_message(&mut world, "1005", "1002", 200);
    assert_eq!((counts(&world, "1002"), sounds(&world)), ((0, 0), 0));
    leaves_message(&mut world, "1005", "1002", 3_000);
    assert_eq!((counts(&world, "1002"), sounds(&world)), ((1, 0), 1));
    let call = world.call("1005", "1002");
    world.advance(limits::NO_ANSWER_MS);
    answers(&mut world, call, MenuAnswer::Silence);
    world.advance(limits::MESSAGE_MS_MAX);
    assert!(world.row(call).replicating_recording().is_some(), "the maximum length was reached");
    world.advance(limits::MESSAGE_SAVED_MS);
    assert_eq!(heard(&world, call), words([VoicemailPrompt::Unsaved]));
    world.leaves(call);
    world.advance(limits::DAY_MS + 2 * limits::EVENTS_PRUNE_EVERY_MS);
    assert_eq!((counts(&world, "1002"), sounds(&world)), ((0, 0), 0));
}

#[test]
fn the_owner_hears_messages_deletes_them_and_passes_them_on() {
    let mut world = world();
    leaves_message(&mut world, "1005", "1002", 3_000);
    leaves_message(&mut world, "1006", "1002", 3_000);
    let call = world.call("1002", "*97");
    let count = VoicemailPrompt::Count { new: 2, heard: 0 };
    assert_eq!(heard(&world, call), words([count]));
    answers(&mut world, call, MenuAnswer::Silence);
    let from = |number: &str| VoicemailPrompt::From(number.to_string());
    assert_eq!(heard(&world, call), words([from("1005")]));
    answers(&mut world, call, MenuAnswer::Silence);
    assert!(matches!(heard(&world, call), MailboxAudio::Spoken(_)));
    answers(&mut world, call, MenuAnswer::Silence);
    assert_eq!(heard(&world, call), words([VoicemailPrompt::Choices, VoicemailPrompt::KeepChoice]));
    assert_eq!(counts(&world, "1002"), (1, 1));
    press(&mut world, call, '3');
    let next = words([VoicemailPrompt::Deleted, from("1006")]);
    assert_eq!(heard(&world, call), next);
    press(&mut world, call, '5');
    answers(&mut world, call, MenuAnswer::Digits("1001".to_string()));
    let end = words([VoicemailPrompt::PassedOn, VoicemailPrompt::NoMore, VoicemailPrompt::OptionsChoice]);
    assert_eq!(heard(&world, call), end);
    assert_eq!((counts(&world, "1002"), counts(&world, "1001")), ((0, 0), (1, 0)));
    answers(&mut world, call, MenuAnswer::Silence);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn an_owner_speaks_a_greeting_that_callers_hear() {
    let mut world = world();
    let call = world.call("1002", "*97");
    let mut spoken = Vec::new();
    // The second greeting is not replicated, so the first one stays.
    for (is_safe, told) in [(true, VoicemailPrompt::GreetingSaved), (false, VoicemailPrompt::Refused)] {
        press(&mut world, call, '9');
        assert_eq!(heard(&world, call), words([VoicemailPrompt::Speak]));
        answers(&mut world, call, MenuAnswer::Silence);
        world.advance(4_000);
        press(&mut world, call, '#');
        let saves = world.row(call).replicating_recording().expect("a recording awaits replication");
        spoken.push(saves.recording);
        saved(&mut world, call, is_safe);
        assert_eq!(heard(&world, call), words([told, VoicemailPrompt::NoMore, VoicemailPrompt::OptionsChoice]));
    }
    world.leaves(call);
    assert_eq!(counts(&world, "1002"), (0, 0), "a greeting is not a message");
    assert_eq!(sounds(&world), 1);
    let call = world.call("1005", "1002");
    world.advance(limits::NO_ANSWER_MS);
    assert_eq!(heard(&world, call), MailboxAudio::Spoken(spoken[0]));
    world.leaves(call);
    // Removing it restores the default greeting.
    let change = |change| Command::Message { tenant: tenant(), message: spoken[0], change };
    let passed_on = change(VoicemailChange::PassOn("1001".into()));
    assert!(matches!(world.propose(passed_on), Reply::Refused(_)));
    let removed = change(VoicemailChange::Remove);
    assert_eq!(world.propose(removed), Reply::Done);
    assert_eq!(sounds(&world), 0);
    let call = world.call("1005", "1002");
    world.advance(limits::NO_ANSWER_MS);
    assert_eq!(heard(&world, call), words([VoicemailPrompt::Greeting]));
}

#[test]
fn at_another_phone_the_owner_needs_the_pin() {
    let mut world = world();
    let code = |is_right| MenuAnswer::Code { is_right };
    let call = world.call("1005", "*971002");
    assert_eq!(heard(&world, call), words([VoicemailPrompt::Pin]));
    answers(&mut world, call, code(false));
    answers(&mut world, call, code(true));
    let nothing = VoicemailPrompt::Count { new: 0, heard: 0 };
    assert_eq!(heard(&world, call), words([nothing]));
    world.leaves(call);
    let call = world.call("1005", "*971002");
    for _ in 0..limits::MAILBOX_TRIES {
        answers(&mut world, call, code(false));
    }
    assert_eq!(world.cdr(call).disposition, Disposition::Rejected);
}

#[test]
fn wrong_pins_close_a_mailbox_at_other_phones_for_an_hour() {
    let mut world = world();
    for _ in 0..limits::MAILBOX_PINS {
        let call = world.call("1005", "*971002");
        answers(&mut world, call, MenuAnswer::Code { is_right: false });
        if world.is_live(call) {
            world.leaves(call);
        }
    }
    // The mailbox is locked for other phones, and the guessing phone for other mailboxes.
    for (from, to) in [("1006", "*971002"), ("1005", "*971001")] {
        let call = world.call(from, to);
        assert!(!world.is_live(call), "{from} to {to}");
    }
    let call = world.call("1002", "*97");
    let nothing = VoicemailPrompt::Count { new: 0, heard: 0 };
    assert_eq!(heard(&world, call), words([nothing]));
    world.leaves(call);
    world.advance(limits::USAGE_WINDOW_MS);
    let call = world.call("1006", "*971002");
    assert_eq!(heard(&world, call), words([VoicemailPrompt::Pin]));
}

#[test]
fn a_caller_who_is_passed_on_comes_back_instead() {
    for asks_first in [false, true] {
        let mut world = world();
        for extension in ["1001", "1003"] {
            world.register(extension, "desk", 3_600);
        }
        let (call, _, called) = talk(&mut world, "1001", "1003");
        if asks_first {
            dials(&mut world, call, called, "*2");
            dials(&mut world, call, called, "1002");
        } else {
            refer(&mut world, call, called, "1002");
        }
        world.advance(limits::TRANSFER_RING_MS);
        assert_eq!(world.word(call), "bridged", "attended: {asks_first}");
    }
}

#[test]
fn the_sender_is_called_back_as_phones_dial() {
    let country = Numbering {
        country: "49".to_string(),
        trunk_prefix: "0".to_string(),
        international_prefix: "00".to_string(),
        ..Numbering::default()
    };
    // With an outside-line prefix, and in national format.
    for (strip, numbering, dialled) in [(1, Numbering::default(), "+4930555"), (0, country, "030555")] {
        let mut site = house();
        site.numbering = numbering;
        site.routes[0].strip = strip;
        let mut world = World::with_site(site);
        world.register("1002", "desk", 36_000);
        leaves_message(&mut world, "+4930555", "1002", 3_000);
        let call = world.call("1002", "*97");
        answers(&mut world, call, MenuAnswer::Silence);
        press(&mut world, call, '4');
        let role = world.leg(call, |role| *role != LegRole::Caller).role;
        assert_eq!(role, LegRole::Trunk("out".into(), dialled.to_string()));
    }
}

#[test]
fn messages_stay_until_their_extension_leaves_the_site() {
    let mut world = world();
    leaves_message(&mut world, "1005", "1002", 3_000);
    let mut next = house();
    next.mailboxes.all.clear();
    world.apply_site(next.clone(), 1);
    assert_eq!(counts(&world, "1002"), (1, 0));
    next.extensions.remove(&Extension::from("1002"));
    next.agents.clear();
    world.apply_site(next, 2);
    // The audio is retained for a rollback.
    assert_eq!((counts(&world, "1002"), sounds(&world)), ((0, 0), 1));
}

#[test]
fn an_agent_hears_a_message_and_then_the_customer_rings() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = leaves_message(&mut world, "1005", "5000", 3_000);
    assert_eq!(counts(&world, "support"), (1, 0));
    world.sign_in("bob");
    world.run();
    let offer = world.state(|state| {
        let row = state.callbacks.get(&origin)?;
        matches!(row.state, CallbackState::Offered { .. }).then(|| row.state.call())?
    });
    let offer = offer.expect("an offer to bob");
    let leg = world.leg_at(offer, "sip:1002@desk");
    world.answers(offer, leg);
    assert!(matches!(hears(&world, offer, leg), Audio::Replay(_, 0, 0)));
    let key = DtmfDigit::parse('1').expect("valid DTMF digit");
    world.observe(offer, vec![Observation::KeyPressed { leg, key }]);
    world.run();
    assert_eq!(world.word(offer), "dialling");
    assert_eq!(counts(&world, "support"), (0, 1));
    let customer = world.leg_at(offer, "sip:1005@desk");
    world.answers(offer, customer);
    assert_eq!(world.word(offer), "bridged");
}

#[test]
fn all_messages_of_a_caller_are_heard_before_one_call() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    for _ in 0..2 {
        leaves_message(&mut world, "1005", "5000", 3_000);
    }
    world.sign_in("bob");
    world.run();
    let offer = world.state(|state| {
        let mut rows = state.callbacks.values();
        rows.find_map(|row| row.state.call())
    });
    let offer = offer.expect("an offer to bob");
    let leg = world.leg_at(offer, "sip:1002@desk");
    world.answers(offer, leg);
    for heard in 1..=2 {
        assert!(matches!(hears(&world, offer, leg), Audio::Replay(..)));
        world.observe(offer, vec![Observation::Confirmed { leg }]);
        world.run();
        assert_eq!(counts(&world, "support"), (2 - heard, heard));
    }
    assert_eq!(world.word(offer), "dialling");
}

#[test]
fn a_mailbox_is_enough_for_agents_to_call_back() {
    let mut site = house();
    site.routes[0].strip = 1;
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("configured queue").treatment.callback = Some(Callback::for_voicemail());
    let mut world = World::with_site(site);
    world.register("1002", "desk", 36_000);
    let waiting = world.call("+4930555", "4008");
    for key in ['0', '1'].into_iter().filter_map(DtmfDigit::parse) {
        let means = world.state(|state| state.accepts_dtmf(&state.calls[&waiting], key));
        assert!(!means, "callers cannot request a callback");
    }
    world.leaves(waiting);
    leaves_message(&mut world, "+4930556", "5000", 3_000);
    world.sign_in("bob");
    world.run();
    let offer = world.state(|state| {
        let mut rows = state.callbacks.values();
        rows.find_map(|row| row.state.call())
    });
    let offer = offer.expect("an offer to bob");
    let leg = world.leg_at(offer, "sip:1002@desk");
    world.answers(offer, leg);
    let key = DtmfDigit::parse('1').expect("valid DTMF digit");
    world.observe(offer, vec![Observation::KeyPressed { leg, key }]);
    world.run();
    let dialled = world.leg(offer, |role| matches!(role, LegRole::Trunk(..)));
    let wanted = LegRole::Trunk("out".into(), "+4930556".to_string());
    assert_eq!(dialled.role, wanted);
}

#[test]
fn a_full_mailbox_takes_none_and_strangers_fill_half_of_it() {
    let mut world = world();
    let (stranger, customer) = ("claims +4930555", "+4930555");
    let half = limits::MESSAGES_PER_MAILBOX / 2;
    for _ in 1..half {
        leaves_message(&mut world, stranger, "5000", 2_500);
    }
    // Two concurrent callers, with room for one message.
    let [last, late] = [(); 2].map(|()| world.call(stranger, "5000"));
    answers(&mut world, last, MenuAnswer::Silence);
    assert_eq!(heard(&world, last), MailboxAudio::Tone);
    answers(&mut world, late, MenuAnswer::Silence);
    assert_eq!(heard(&world, late), words([VoicemailPrompt::Full]));
    world.advance(2_500);
    world.leaves(last);
    world.leaves(late);
    for _ in half..limits::MESSAGES_PER_MAILBOX {
        leaves_message(&mut world, customer, "5000", 2_500);
    }
    let call = world.call(customer, "5000");
    assert_eq!(heard(&world, call), words([VoicemailPrompt::Full]));
    world.leaves(call);
    let first = world.state(|state| {
        let mailbox = mailbox("support");
        let first = state.voicemails_in(&mailbox).next();
        first.map(|row| row.id)
    });
    let remove = |message: RecordingId| Command::Message { tenant: tenant(), message, change: VoicemailChange::Remove };
    let first = first.expect("the mailbox has messages");
    assert_eq!(world.propose(remove(first)), Reply::Done);
    assert!(matches!(world.propose(remove(first)), Reply::Refused(_)));
    for (from, hears) in [(stranger, VoicemailPrompt::Full), (customer, VoicemailPrompt::Greeting)] {
        let call = world.call(from, "5000");
        assert_eq!(heard(&world, call), words([hears]));
    }
}

#[test]
fn one_extension_fills_a_quarter_of_a_mailbox() {
    let mut world = world();
    for _ in 0..limits::MESSAGES_PER_MAILBOX / 4 {
        leaves_message(&mut world, "1003", "5000", 2_500);
    }
    for (from, hears) in [("1003", VoicemailPrompt::Full), ("1004", VoicemailPrompt::Greeting)] {
        let call = world.call(from, "5000");
        assert_eq!(heard(&world, call), words([hears]));
    }
    // Forwarding from another mailbox does not bypass the quota.
    leaves_message(&mut world, "1003", "1001", 2_500);
    let own = mailbox("1001");
    let left = world.state(|state| state.voicemails_in(&own).next().map(|row| row.id));
    let pass_on = Command::Message {
        tenant: tenant(),
        message: left.expect("that mailbox has room"),
        change: VoicemailChange::PassOn("support".into()),
    };
    assert!(matches!(world.propose(pass_on), Reply::Refused(_)));
}

#[test]
fn a_message_is_mailed_once_if_the_site_names_an_address() {
    let mut site = house();
    let own = site.mailboxes.all.get_mut(&MailboxName::from("1002"));
    own.expect("1002 has a mailbox").email = Some("anna@example.com".to_owned());
    let mut world = World::with_site(site);
    world.register("1002", "desk", 36_000);
    let due = |world: &World| {
        world.state(|state| {
            let due = state.voicemails_to_email();
            let due = due.map(|(row, to)| (row.id, to.to_owned()));
            due.collect::<Vec<_>>()
        })
    };
    let change = |message, change| Command::Message { tenant: tenant(), message, change };
    leaves_message(&mut world, "1005", "5000", 2_500);
    assert!(due(&world).is_empty(), "the queue has no address");
    leaves_message(&mut world, "1005", "1002", 2_500);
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
    let passed_on = change(other, VoicemailChange::PassOn("1002".into()));
    assert_eq!(world.propose(passed_on), Reply::Done);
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
fn lost(world: &World, name: &str) -> usize {
    let mailbox = mailbox(name);
    world.state(|state| {
        let all = state.voicemails_in(&mailbox);
        all.filter(|row| row.is_lost).count()
    })
}

/// The call that offers a callback to an agent.
fn offer(world: &World) -> CallId {
    let offer = world.state(|state| {
        let mut rows = state.callbacks.values();
        rows.find_map(|row| row.state.call())
    });
    offer.expect("an offer to bob")
}

/// The announcement to be played to the agent in this call.
fn told(world: &World, call: CallId) -> Option<Announcement> {
    let row = world.row(call);
    match row.steady_audio(row.caller()?) {
        Audio::Say(_, told) => Some(told),
        _ => None,
    }
}

#[test]
fn message_without_sound_stays_new_and_its_owner_is_told() {
    let mut world = world();
    leaves_message(&mut world, "1005", "1002", 3_000);
    let call = world.call("1002", "*97");
    answers(&mut world, call, MenuAnswer::Silence);
    let mut sounds = Vec::new();
    // First the replica nodes are down, then they are removed.
    for is_lost in [false, true] {
        press(&mut world, call, '1');
        let MailboxAudio::Spoken(sound) = heard(&world, call) else {
            panic!("the message is played");
        };
        sounds.push(sound);
        let missing = Observation::SoundMissing { leg: world.caller_leg(call), sound, is_lost };
        world.observe(call, vec![missing]);
        world.run();
        let told = words([VoicemailPrompt::Missing, VoicemailPrompt::Choices, VoicemailPrompt::KeepChoice]);
        assert_eq!(heard(&world, call), told);
        assert_eq!(counts(&world, "1002"), (1, 0));
        assert_eq!(lost(&world, "1002"), usize::from(is_lost));
    }
    // Skipping ahead does not mark it as played either.
    press(&mut world, call, '1');
    press(&mut world, call, '2');
    assert_eq!(counts(&world, "1002"), (1, 0));
    world.leaves(call);
    // An old node's data directory is restored.
    let copy = AudioReplica { recording: sounds[0], samples: Some(24_000) };
    let found = Command::RecordingCopies { node: NodeId(1), copies: vec![copy] };
    assert_eq!(world.propose(found), Reply::Done);
    assert_eq!((counts(&world, "1002"), lost(&world, "1002")), ((1, 0), 0));
}

#[test]
fn message_that_a_phone_could_not_play_is_new_again() {
    let mut world = world();
    leaves_message(&mut world, "1005", "1002", 3_000);
    let mailbox = mailbox("1002");
    let sound = world.state(|state| state.voicemails_in(&mailbox).next().map(|row| row.id));
    let sound = sound.expect("stored message");
    let reply = world.propose(Command::Dial {
        id: String::new(),
        tenant: tenant(),
        wish: Dial {
            extension: Extension::from("1002"),
            to: sound.to_string(),
            called: None,
            auto_answer: false,
            plays: Some(sound),
            says: None,
            data: Default::default(),
            options: Default::default(),
        },
    });
    let Reply::Call { call, leg } = reply else {
        panic!("{reply:?}");
    };
    world.run();
    world.answers(call, leg);
    assert_eq!(counts(&world, "1002"), (0, 1));
    let missing = Observation::SoundMissing { leg, sound, is_lost: false };
    world.observe(call, vec![missing]);
    assert_eq!(told(&world, call), Some(Announcement::SoundMissing));
    world.run();
    assert!(!world.is_live(call));
    assert_eq!(counts(&world, "1002"), (1, 0));
}

#[test]
fn agent_hears_that_no_sound_is_there_before_the_customer_rings() {
    for is_lost in [false, true] {
        let mut world = world();
        world.register("1005", "desk", 36_000);
        leaves_message(&mut world, "1005", "5000", 3_000);
        world.sign_in("bob");
        world.run();
        let offer = offer(&world);
        let leg = world.leg_at(offer, "sip:1002@desk");
        world.answers(offer, leg);
        let Audio::Replay(sound, ..) = hears(&world, offer, leg) else {
            panic!("the message is played");
        };
        let missing = Observation::SoundMissing { leg, sound, is_lost };
        world.observe(offer, vec![missing]);
        assert_eq!(told(&world, offer), Some(Announcement::SoundMissing));
        world.run();
        assert_eq!(world.word(offer), "dialling");
        assert_eq!(counts(&world, "support"), (1, 0), "the message is still new");
        assert_eq!(lost(&world, "support"), usize::from(is_lost));
    }
}

/// Plays Bob a message whose caller cannot be called back. Returns the offer's call and his leg.
fn hears_uncalled(from: &str) -> (World, CallId, LegId) {
    let mut site = house();
    site.routes[0].strip = 1;
    site.tariff.numbers = vec![NumberRule::deny("+33")];
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("configured queue").treatment.callback = Some(Callback::for_voicemail());
    let mut world = World::with_site(site);
    world.register("1002", "desk", 36_000);
    leaves_message(&mut world, from, "5000", 3_000);
    world.sign_in("bob");
    world.run();
    let offer = offer(&world);
    let leg = world.leg_at(offer, "sip:1002@desk");
    world.answers(offer, leg);
    assert!(matches!(hears(&world, offer, leg), Audio::Replay(..)), "{from}");
    (world, offer, leg)
}

#[test]
fn message_is_done_when_an_agent_hangs_up_near_its_end() {
    for (heard_ms, is_done) in [(1_500, false), (2_700, true)] {
        let (mut world, offer, leg) = hears_uncalled("+33555");
        world.register("1003", "desk", 36_000);
        world.sign_in("cat");
        world.advance(heard_ms);
        world.ends(offer, leg, Cause::NORMAL);
        let counted = if is_done { (0, 1) } else { (1, 0) };
        assert_eq!(counts(&world, "support"), counted, "{heard_ms} ms");
        // Otherwise the next agent gets the offer.
        let asked = world.state(|state| {
            let rows = state.callbacks.values();
            let agents = rows.map(|row| row.state.agent().cloned());
            agents.collect::<Vec<_>>()
        });
        let next = (!is_done).then(|| Some(AgentId::from("cat")));
        assert_eq!(asked, Vec::from_iter(next), "{heard_ms} ms");
    }
}

#[test]
fn agent_hears_a_message_whose_caller_cannot_be_called() {
    // A barred number, and an unverified one.
    for from in ["+33555", "claims +4930555"] {
        let (mut world, offer, leg) = hears_uncalled(from);
        world.observe(offer, vec![Observation::Confirmed { leg }]);
        assert_eq!(told(&world, offer), Some(Announcement::NotCalled), "{from}");
        assert_eq!(world.row(offer).legs.len(), 1, "the caller is not dialled");
        assert_eq!(counts(&world, "support"), (0, 1), "{from}");
        assert!(world.state(|state| state.callbacks.is_empty()), "{from}");
        world.run();
        assert!(!world.is_live(offer), "{from}");
    }
}

#[test]
fn record_says_who_has_answered_and_where_the_call_went() {
    let mut world = world();
    for extension in ["1001", "1003"] {
        world.register(extension, "desk", 3_600);
    }
    let inside = leaves_message(&mut world, "1005", "1002", 3_000);
    let outside = leaves_message(&mut world, "+4930555", "5000", 3_000);
    let collected = world.call("1002", "*97");
    world.leaves(collected);
    let (talked, ..) = talk(&mut world, "1001", "1003");
    world.leaves(talked);
    for (call, answered_by, course) in [
        (inside, AnsweredBy::Mailbox, CdrDirection::Internal),
        (outside, AnsweredBy::Mailbox, CdrDirection::In),
        (collected, AnsweredBy::Exchange, CdrDirection::Internal),
        (talked, AnsweredBy::Person, CdrDirection::Internal),
    ] {
        let cdr = world.cdr(call);
        assert_eq!(cdr.disposition, Disposition::Answered);
        assert_eq!((cdr.answered_by(), cdr.direction()), (Some(answered_by), course));
    }
}

#[test]
fn voicemail_outlasts_a_wrong_date() {
    let mut world = world();
    leaves_message(&mut world, "1005", "1002", 3_000);
    crate::cluster::clock::boot_a_year_ahead(&mut world);
    assert_eq!((counts(&world, "1002"), sounds(&world)), ((1, 0), 1));
}
