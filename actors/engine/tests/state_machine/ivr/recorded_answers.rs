//! Record steps in flows: where the recording is stored, and how silent callers are handled.

use strowger_model::acd::callback::CallbackRow;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::Observation;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, FlowName, MailboxName, QueueName, RecordingId};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::IvrInput;
use strowger_model::limits;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::site::{
    FlowSpec, FlowStep, IvrTarget, MailboxOwner, MailboxSpec, RecordStep, RecordingOwner, Site,
};
use strowger_model::voicemail::mailbox::MailboxAudio;

use crate::harness::{World, tenant};
use crate::ivr::menu::{audio_prompt, destination, extension, flow, number, queue, world};
use crate::pbx::transfer::{hang_up, leg_audio};
use crate::site::site;

const RECORD_PROMPT: u8 = 40;
const REVIEW_PROMPT: u8 = 41;

pub fn record_step(owner: Option<RecordingOwner>) -> RecordStep {
    RecordStep {
        prompt: audio_prompt(RECORD_PROMPT),
        into: "complaint".to_string(),
        owner,
        review_prompt: None,
        max_duration_ms: 60_000,
        wait_ms: 4_000,
        tries: 2,
        otherwise: IvrTarget::To(extension("1001")),
    }
}

/// The flow at 5001 records the caller, then routes to the queue `support`, which has a mailbox.
fn recording_site(step: RecordStep) -> Site {
    let mut site = site();
    let exit = FlowStep::Go(IvrTarget::To(queue("support")));
    let steps = vec![FlowStep::Record(step), exit];
    site.flows.insert("complaint".into(), FlowSpec::new(steps));
    site.numbers.insert("5001".into(), number(flow("complaint")));
    let owner = MailboxOwner::Queue(QueueName::from("support"));
    let mailbox = MailboxSpec::for_owner(owner.clone());
    site.mailboxes.all.insert(owner.mailbox(), mailbox);
    site
}

fn caller_audio(world: &World, call: CallId) -> Audio {
    leg_audio(world, call, world.caller_leg(call))
}

pub fn answer_current_prompt(world: &mut World, call: CallId, answer: IvrInput) {
    let (prompt, _) = world.row(call).prompt().expect("the caller is prompted");
    let leg = world.caller_leg(call);
    let answered = Observation::MenuAnswered { leg, prompt, answer };
    world.observe(call, vec![answered]);
    world.run();
}

fn press(world: &mut World, call: CallId, digit: char) {
    let digit = DtmfDigit::parse(digit).expect("valid DTMF digit");
    answer_current_prompt(world, call, IvrInput::Digit(digit));
}

/// Lets the prompt finish, records for `ms`, then presses #.
fn speak_for(world: &mut World, call: CallId, ms: u64) {
    answer_current_prompt(world, call, IvrInput::NoInput);
    world.advance(ms);
    press(world, call, '#');
}

/// Reports the recording as replicated, with the result of silence detection.
fn confirm_stored(world: &mut World, call: CallId, is_silent: bool) -> RecordingId {
    let pending = world.row(call).replicating_recording().expect("a recording awaits replication");
    let stored = Observation::AudioStored {
        leg: world.caller_leg(call),
        recording: pending.recording,
        is_replicated: true,
        is_silent,
    };
    world.observe(call, vec![stored]);
    world.run();
    pending.recording
}

fn recordings(world: &World) -> Vec<RecordingRow> {
    let page = world.replica.rows.scan(Table::Recording, &[], None, usize::MAX);
    let rows = page.iter().filter_map(|(_, row)| decode_row(row));
    rows.collect()
}

fn new_messages(world: &World) -> usize {
    let mailbox = (tenant(), MailboxName::from("support"));
    world.state(|state| state.voicemail_counts(&mailbox).new)
}

#[test]
fn answer_is_recorded_and_the_flow_continues() {
    let owner = RecordingOwner::Queue("sales".into());
    let mut world = world(recording_site(record_step(Some(owner))));
    let call = world.call("+4930555", "5001");
    assert!(matches!(caller_audio(&world, call), Audio::MenuPrompt(..)));
    assert_eq!(world.observed[&call].recorded_legs, None, "the prompt is not recorded");
    answer_current_prompt(&mut world, call, IvrInput::NoInput);
    assert!(matches!(caller_audio(&world, call), Audio::Mailbox(MailboxAudio::Tone, _)));
    let recorded = world.observed[&call].recorded_legs.clone().expect("recording has started");
    assert_eq!(recorded.silence_ms, Some(4_000));
    world.advance(3_000);
    // Only # ends the recording.
    press(&mut world, call, '5');
    assert_eq!(world.row(call).caller_recording().map(|answer| answer.recording), Some(recorded.recording));
    press(&mut world, call, '#');
    assert_eq!(world.observed[&call].recorded_legs, None);
    assert_eq!(caller_audio(&world, call), Audio::Silence);
    let recording = confirm_stored(&mut world, call, false);
    assert_eq!(recording, recorded.recording);
    assert_eq!(destination(&world, call), "queue support");
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.menus[0].inputs, [recording.to_string()]);
    let rows = recordings(&world);
    let [row] = &rows[..] else {
        panic!("{rows:?}");
    };
    assert_eq!(row.variable.as_deref(), Some("complaint"));
    assert_eq!(row.queue, Some("sales".into()));
    assert!(row.ended_at.is_some());
}

#[test]
fn silent_caller_is_reprompted_then_routed_to_fallback() {
    let mut world = world(recording_site(record_step(None)));
    let call = world.call("+4930555", "5001");
    speak_for(&mut world, call, 4_000);
    confirm_stored(&mut world, call, true);
    assert!(matches!(caller_audio(&world, call), Audio::MenuPrompt(..)));
    // Too short to count as an answer.
    speak_for(&mut world, call, limits::RECORDED_ANSWER_MS_MIN - 1);
    assert_eq!(destination(&world, call), "extension 1001");
    assert!(recordings(&world).is_empty());
    assert_eq!(world.state(|state| state.meta.ivr_recording_ms), 0);
}

#[test]
fn caller_reviews_recording_before_voicemail_delivery() {
    let step = RecordStep {
        review_prompt: Some(audio_prompt(REVIEW_PROMPT)),
        ..record_step(Some(RecordingOwner::Mailbox("support".into())))
    };
    let mut world = world(recording_site(step));
    let call = world.call("+4930555", "5001");
    speak_for(&mut world, call, 4_000);
    let first = confirm_stored(&mut world, call, false);
    assert!(matches!(caller_audio(&world, call), Audio::MenuPrompt(..)));
    press(&mut world, call, '1');
    let playback = MailboxAudio::Recorded(first);
    assert!(matches!(caller_audio(&world, call), Audio::Mailbox(audio, _) if audio == playback));
    answer_current_prompt(&mut world, call, IvrInput::NoInput);
    press(&mut world, call, '2');
    world.advance(2_000);
    press(&mut world, call, '#');
    let second = confirm_stored(&mut world, call, false);
    let rows = recordings(&world);
    assert_eq!(rows.iter().map(|row| row.id).collect::<Vec<_>>(), [second]);
    assert_eq!(new_messages(&world), 0, "the caller has not confirmed yet");
    press(&mut world, call, '#');
    assert_eq!(new_messages(&world), 1);
    assert_eq!(destination(&world, call), "queue support");
    assert_eq!(world.state(|state| state.meta.ivr_recording_ms), 0);
}

#[test]
fn silent_rerecording_discards_the_previous_answer() {
    let step = RecordStep { review_prompt: Some(audio_prompt(REVIEW_PROMPT)), ..record_step(None) };
    let mut world = world(recording_site(step));
    let call = world.call("+4930555", "5001");
    speak_for(&mut world, call, 4_000);
    confirm_stored(&mut world, call, false);
    press(&mut world, call, '2');
    world.advance(4_000);
    press(&mut world, call, '#');
    confirm_stored(&mut world, call, true);
    let row = world.row(call);
    let ivr = row.ivr().expect("the caller is reprompted");
    assert_eq!(ivr.run.values.get("complaint"), None);
    assert!(recordings(&world).is_empty());
}

/// The flow at 5001 records a voicemail for `support`, then routes to the queue `next`.
fn voicemail_then_queue_site(next: &str) -> Site {
    let mut site = recording_site(record_step(Some(RecordingOwner::Mailbox("support".into()))));
    let flow = site.flows.get_mut(&FlowName::from("complaint"));
    flow.expect("configured flow").steps[1] = FlowStep::Go(IvrTarget::To(queue(next)));
    site
}

#[test]
fn voicemail_of_a_served_caller_is_still_played_to_an_agent() {
    for next in ["support", "sales"] {
        let mut world = world(voicemail_then_queue_site(next));
        world.sign_in("amy");
        let call = world.call("+4930555", "5001");
        speak_for(&mut world, call, 4_000);
        confirm_stored(&mut world, call, false);
        assert_eq!(world.offered_to(call).as_deref(), Some("amy"), "{next}");
        world.agent_answers(call);
        let amy = world.far_leg(call);
        hang_up(&mut world, call, amy);
        assert_eq!(new_messages(&world), 1);
        world.advance(11_000);
        let offer = world.state(|state| {
            let mut rows = state.callbacks.values();
            rows.find_map(|row| row.state.call())
        });
        let offer = offer.expect("the voicemail is offered to amy");
        let leg = world.leg_at(offer, "sip:1001@desk");
        world.answer_leg(offer, leg);
        assert!(matches!(leg_audio(&world, offer, leg), Audio::Replay(..)));
        world.observe(offer, vec![Observation::Confirmed { leg }]);
        world.run();
        assert_eq!(new_messages(&world), 0);
        // The callback stays scheduled unless the caller was served in the queue that owns the mailbox.
        let has_no_callback = world.state(|state| state.callbacks.is_empty());
        assert_eq!(has_no_callback, next == "support", "{next}");
    }
}

#[test]
fn callback_in_another_queue_replaces_the_voicemail_callback() {
    let mut world = world(voicemail_then_queue_site("sales"));
    let queues = |world: &World| -> Vec<QueueName> {
        let queue_of = |row: &CallbackRow| row.queue.clone();
        world.state(|state| state.callbacks.values().map(queue_of).collect())
    };
    let call = world.call("+4930555", "5001");
    speak_for(&mut world, call, 4_000);
    confirm_stored(&mut world, call, false);
    assert_eq!(destination(&world, call), "queue sales");
    assert_eq!(queues(&world), [QueueName::from("support")]);
    let (leg, digit) = (world.caller_leg(call), DtmfDigit::parse('1').expect("valid DTMF digit"));
    world.observe(call, vec![Observation::Dtmf { leg, digit }]);
    world.run();
    assert_eq!(queues(&world), [QueueName::from("sales")]);
    assert_eq!(new_messages(&world), 1, "the voicemail remains for supervisors");
}

#[test]
fn recording_is_kept_when_the_caller_hangs_up() {
    let mut site = recording_site(record_step(None));
    site.recordings.days = 1;
    let mut world = world(site);
    let call = world.call("+4930555", "5001");
    answer_current_prompt(&mut world, call, IvrInput::NoInput);
    world.advance(3_000);
    let answer = world.row(call).caller_recording().expect("recording has started");
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.menus[0].inputs, [answer.recording.to_string()]);
    assert_eq!(recordings(&world).len(), 1);
    world.advance(limits::DAY_MS + 2 * limits::EVENTS_PRUNE_INTERVAL_MS);
    assert!(recordings(&world).is_empty());
    assert_eq!(world.state(|state| state.meta.ivr_recording_ms), 0);
}

#[test]
fn recording_quota_is_enforced_and_halved_for_unauthenticated_callers() {
    let step = RecordStep { max_duration_ms: limits::RECORDED_ANSWERS_TOTAL_MS / 2, ..record_step(None) };
    let mut world = world(recording_site(step));
    for (from, is_recorded) in [("+4930555", true), ("claims +4930556", false), ("+4930557", true), ("+4930558", false)]
    {
        let call = world.call(from, "5001");
        answer_current_prompt(&mut world, call, IvrInput::NoInput);
        assert_eq!(world.row(call).caller_recording().is_some(), is_recorded, "{from}");
    }
}
