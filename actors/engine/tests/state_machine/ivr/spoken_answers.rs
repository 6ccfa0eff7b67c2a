//! Record steps in flows: where the recording is stored, and how silent callers are handled.

use strowger_model::acd::callback::CallbackRow;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::Observation;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, FlowName, MailboxName, QueueName, RecordingId};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::limits;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::site::{
    FlowSpec, FlowStep, IvrTarget, MailboxOwner, MailboxSpec, RecordStep, RecordingOwner, Site,
};
use strowger_model::voicemail::mailbox::MailboxAudio;

use crate::harness::{World, tenant};
use crate::ivr::menu::{extension, flow, number, place, queue, sound, world};
use crate::pbx::transfer::{hangs_up, hears};
use crate::site::site;

const QUESTION: u8 = 40;
const AGAIN: u8 = 41;

pub fn record(owner: Option<RecordingOwner>) -> RecordStep {
    RecordStep {
        prompt: sound(QUESTION),
        into: "complaint".to_string(),
        owner,
        again: None,
        longest_ms: 60_000,
        wait_ms: 4_000,
        tries: 2,
        otherwise: IvrTarget::To(extension("1001")),
    }
}

/// The flow at 5001 records the caller, then routes to the queue `support`, which has a mailbox.
fn house(step: RecordStep) -> Site {
    let mut site = site();
    let leave = FlowStep::Go(IvrTarget::To(queue("support")));
    let steps = vec![FlowStep::Record(step), leave];
    site.flows.insert("complaint".into(), FlowSpec::new(steps));
    site.numbers.insert("5001".into(), number(flow("complaint")));
    let owner = MailboxOwner::Queue(QueueName::from("support"));
    let mailbox = MailboxSpec::for_owner(owner.clone());
    site.mailboxes.all.insert(owner.mailbox(), mailbox);
    site
}

fn heard(world: &World, call: CallId) -> Audio {
    hears(world, call, world.caller_leg(call))
}

pub fn answers(world: &mut World, call: CallId, answer: MenuAnswer) {
    let (prompt, _) = world.row(call).prompt().expect("the caller is prompted");
    let leg = world.caller_leg(call);
    let answered = Observation::MenuAnswered { leg, prompt, answer };
    world.observe(call, vec![answered]);
    world.run();
}

fn press(world: &mut World, call: CallId, key: char) {
    let key = DtmfDigit::parse(key).expect("valid DTMF digit");
    answers(world, call, MenuAnswer::Key(key));
}

/// Lets the prompt finish, records for `ms`, then presses #.
fn speaks(world: &mut World, call: CallId, ms: u64) {
    answers(world, call, MenuAnswer::Silence);
    world.advance(ms);
    press(world, call, '#');
}

/// Reports the recording as replicated, with the result of silence detection.
fn kept(world: &mut World, call: CallId, is_silent: bool) -> RecordingId {
    let saves = world.row(call).replicating_recording().expect("a recording awaits replication");
    let kept =
        Observation::SoundKept { leg: world.caller_leg(call), recording: saves.recording, is_safe: true, is_silent };
    world.observe(call, vec![kept]);
    world.run();
    saves.recording
}

fn recordings(world: &World) -> Vec<RecordingRow> {
    let page = world.copy.rows.scan(Table::Recording, &[], None, usize::MAX);
    let rows = page.iter().filter_map(|(_, row)| decode_row(row));
    rows.collect()
}

fn messages(world: &World) -> usize {
    let mailbox = (tenant(), MailboxName::from("support"));
    world.state(|state| state.voicemail_counts(&mailbox).new)
}

#[test]
fn words_of_a_caller_are_recorded_and_the_flow_goes_on() {
    let owner = RecordingOwner::Queue("sales".into());
    let mut world = world(house(record(Some(owner))));
    let call = world.call("+4930555", "5001");
    assert!(matches!(heard(&world, call), Audio::MenuPrompt(..)));
    assert_eq!(world.seen[&call].tape, None, "the prompt is not recorded");
    answers(&mut world, call, MenuAnswer::Silence);
    assert!(matches!(heard(&world, call), Audio::Mailbox(MailboxAudio::Tone, _)));
    let tape = world.seen[&call].tape.clone().expect("recording has started");
    assert_eq!(tape.silence_ms, Some(4_000));
    world.advance(3_000);
    // Only # ends the recording.
    press(&mut world, call, '5');
    assert_eq!(world.row(call).caller_recording().map(|spoken| spoken.recording), Some(tape.recording));
    press(&mut world, call, '#');
    assert_eq!(world.seen[&call].tape, None);
    assert_eq!(heard(&world, call), Audio::Silence);
    let recording = kept(&mut world, call, false);
    assert_eq!(recording, tape.recording);
    assert_eq!(place(&world, call), "queue support");
    world.leaves(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.menus[0].keys, [recording.to_string()]);
    let rows = recordings(&world);
    let [row] = &rows[..] else {
        panic!("{rows:?}");
    };
    assert_eq!(row.answers.as_deref(), Some("complaint"));
    assert_eq!(row.queue, Some("sales".into()));
    assert!(row.ended_at.is_some());
}

#[test]
fn callers_who_say_nothing_are_asked_again_and_led_on() {
    let mut world = world(house(record(None)));
    let call = world.call("+4930555", "5001");
    speaks(&mut world, call, 4_000);
    kept(&mut world, call, true);
    assert!(matches!(heard(&world, call), Audio::MenuPrompt(..)));
    // Too short to count as an answer.
    speaks(&mut world, call, limits::SPOKEN_MS_MIN - 1);
    assert_eq!(place(&world, call), "extension 1001");
    assert!(recordings(&world).is_empty());
    assert_eq!(world.state(|state| state.meta.spoken_ms), 0);
}

#[test]
fn callers_hear_their_words_again_before_a_mailbox_gets_them() {
    let step = RecordStep { again: Some(sound(AGAIN)), ..record(Some(RecordingOwner::Mailbox("support".into()))) };
    let mut world = world(house(step));
    let call = world.call("+4930555", "5001");
    speaks(&mut world, call, 4_000);
    let first = kept(&mut world, call, false);
    assert!(matches!(heard(&world, call), Audio::MenuPrompt(..)));
    press(&mut world, call, '1');
    let own = MailboxAudio::Spoken(first);
    assert!(matches!(heard(&world, call), Audio::Mailbox(sound, _) if sound == own));
    answers(&mut world, call, MenuAnswer::Silence);
    press(&mut world, call, '2');
    world.advance(2_000);
    press(&mut world, call, '#');
    let second = kept(&mut world, call, false);
    let rows = recordings(&world);
    assert_eq!(rows.iter().map(|row| row.id).collect::<Vec<_>>(), [second]);
    assert_eq!(messages(&world), 0, "the caller has not confirmed yet");
    press(&mut world, call, '#');
    assert_eq!(messages(&world), 1);
    assert_eq!(place(&world, call), "queue support");
    assert_eq!(world.state(|state| state.meta.spoken_ms), 0);
}

#[test]
fn a_caller_who_speaks_anew_and_says_nothing_leaves_no_answer() {
    let step = RecordStep { again: Some(sound(AGAIN)), ..record(None) };
    let mut world = world(house(step));
    let call = world.call("+4930555", "5001");
    speaks(&mut world, call, 4_000);
    kept(&mut world, call, false);
    press(&mut world, call, '2');
    world.advance(4_000);
    press(&mut world, call, '#');
    kept(&mut world, call, true);
    let row = world.row(call);
    let guided = row.ivr().expect("the caller is reprompted");
    assert_eq!(guided.run.values.get("complaint"), None);
    assert!(recordings(&world).is_empty());
}

/// The flow at 5001 records a voicemail for `support`, then routes to the queue `next`.
fn leaves_word_for_support(next: &str) -> Site {
    let mut site = house(record(Some(RecordingOwner::Mailbox("support".into()))));
    let flow = site.flows.get_mut(&FlowName::from("complaint"));
    flow.expect("configured flow").steps[1] = FlowStep::Go(IvrTarget::To(queue(next)));
    site
}

#[test]
fn an_agent_hears_the_message_of_a_caller_who_was_served() {
    for next in ["support", "sales"] {
        let mut world = world(leaves_word_for_support(next));
        world.sign_in("amy");
        let call = world.call("+4930555", "5001");
        speaks(&mut world, call, 4_000);
        kept(&mut world, call, false);
        assert_eq!(world.offered_to(call).as_deref(), Some("amy"), "{next}");
        world.agent_answers(call);
        let amy = world.far_leg(call);
        hangs_up(&mut world, call, amy);
        assert_eq!(messages(&world), 1);
        world.advance(11_000);
        let offer = world.state(|state| {
            let mut rows = state.callbacks.values();
            rows.find_map(|row| row.state.call())
        });
        let offer = offer.expect("the voicemail is offered to amy");
        let leg = world.leg_at(offer, "sip:1001@desk");
        world.answers(offer, leg);
        assert!(matches!(hears(&world, offer, leg), Audio::Replay(..)));
        world.observe(offer, vec![Observation::Confirmed { leg }]);
        world.run();
        assert_eq!(messages(&world), 0);
        // The caller is called back if only another queue's agent served them.
        let is_over = world.state(|state| state.callbacks.is_empty());
        assert_eq!(is_over, next == "support", "{next}");
    }
}

#[test]
fn a_place_in_another_queue_replaces_the_callback_for_a_message() {
    let mut world = world(leaves_word_for_support("sales"));
    let queues = |world: &World| -> Vec<QueueName> {
        let queue_of = |row: &CallbackRow| row.queue.clone();
        world.state(|state| state.callbacks.values().map(queue_of).collect())
    };
    let call = world.call("+4930555", "5001");
    speaks(&mut world, call, 4_000);
    kept(&mut world, call, false);
    assert_eq!(place(&world, call), "queue sales");
    assert_eq!(queues(&world), [QueueName::from("support")]);
    let (leg, key) = (world.caller_leg(call), DtmfDigit::parse('1').expect("valid DTMF digit"));
    world.observe(call, vec![Observation::KeyPressed { leg, key }]);
    world.run();
    assert_eq!(queues(&world), [QueueName::from("sales")]);
    assert_eq!(messages(&world), 1, "the voicemail remains for supervisors");
}

#[test]
fn words_are_kept_though_the_caller_hangs_up() {
    let mut site = house(record(None));
    site.recordings.days = 1;
    let mut world = world(site);
    let call = world.call("+4930555", "5001");
    answers(&mut world, call, MenuAnswer::Silence);
    world.advance(3_000);
    let spoken = world.row(call).caller_recording().expect("recording has started");
    world.leaves(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.menus[0].keys, [spoken.recording.to_string()]);
    assert_eq!(recordings(&world).len(), 1);
    world.advance(limits::DAY_MS + 2 * limits::EVENTS_PRUNE_EVERY_MS);
    assert!(recordings(&world).is_empty());
    assert_eq!(world.state(|state| state.meta.spoken_ms), 0);
}

#[test]
fn room_for_words_is_bounded_and_strangers_get_half() {
    let step = RecordStep { longest_ms: limits::SPOKEN_MS / 2, ..record(None) };
    let mut world = world(house(step));
    for (from, speaks) in [("+4930555", true), ("claims +4930556", false), ("+4930557", true), ("+4930558", false)] {
        let call = world.call(from, "5001");
        answers(&mut world, call, MenuAnswer::Silence);
        assert_eq!(world.row(call).caller_recording().is_some(), speaks, "{from}");
    }
}
