//! Failover during DTMF input or recording. For every kind of step, the new owner replays the prompt and keeps the
//! input collected so far.

use strowger_model::call::reconcile::Audio;
use strowger_model::command::Observation;
use strowger_model::ids::{CallId, MailboxName};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::limits;
use strowger_model::site::{
    CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, LookupSource, LookupSpec, LookupStep, MailboxOwner,
    MailboxSpec, MenuSpec, RecordStep, Script, Site, Target,
};
use strowger_model::voicemail::mailbox::MailboxAudio;

use crate::harness::World;
use crate::ivr::menu::{audio_prompt, flow, number};
use crate::ivr::recorded_answers::{answer_current_prompt, record_step};
use crate::pbx::consult::dial_in_call;
use crate::pbx::transfer::hang_up;
use crate::site::site;

/// A menu at 5000, single-step flows on the following numbers, a mailbox for 1002, and a post-call survey.
fn ivr_site() -> Site {
    let mut site = site();
    let menu = MenuSpec { prompt: audio_prompt(10), ..MenuSpec::default() };
    site.menus.insert("main".into(), menu);
    let main = Target::Script(Script::Menu("main".into()));
    site.numbers.insert("5000".into(), number(main));
    let collect = FlowStep::Collect(CollectSpec {
        accept: Vec::new(),
        prompt: audio_prompt(21),
        digits: DigitRule::Any { min: 2, max: 4, into: "order".to_string() },
        wait_ms: 5_000,
        tries: 2,
        otherwise: IvrTarget::HangUp,
    });
    let lookup =
        LookupSpec { from: LookupSource::Customers, fields: vec!["name".to_string()], ..LookupSpec::default() };
    site.lookups.insert("people".into(), lookup);
    let lookup_step = FlowStep::Lookup(LookupStep {
        lookup: "people".into(),
        key: "{caller}".to_string(),
        timeout_ms: 800,
        otherwise: IvrTarget::HangUp,
        unknown: None,
    });
    let record_step = FlowStep::Record(RecordStep { review_prompt: Some(audio_prompt(22)), ..record_step(None) });
    for (name, dialled, step) in [
        ("order", "5001", collect),
        ("known", "5002", lookup_step),
        ("hello", "5003", FlowStep::Play(audio_prompt(20))),
        ("complaint", "5004", record_step),
    ] {
        let steps = vec![step, FlowStep::Go(IvrTarget::HangUp)];
        site.flows.insert(name.into(), FlowSpec::new(steps));
        site.numbers.insert(dialled.into(), number(flow(name)));
    }
    let mailbox = MailboxSpec::for_owner(MailboxOwner::Extension("1002".into()));
    let name = MailboxName::from("1002");
    site.mailboxes.all.insert(name, mailbox);
    for queue in site.queues.values_mut() {
        queue.survey = Some("order".into());
    }
    crate::ivr::secure_dtmf::add_card_capture(&mut site);
    site
}

/// The audio played to the caller; silence until the call is answered.
fn caller_audio(world: &World, call: CallId) -> Audio {
    let observed = world.observed.get(&call);
    let caller = observed.and_then(|observed| observed.legs.get(&world.caller_leg(call)));
    caller.map(|leg| leg.audio.clone()).unwrap_or_default()
}

fn finish_prompt(world: &mut World, call: CallId) {
    answer_current_prompt(world, call, IvrInput::NoInput);
}

fn start_voicemail(world: &mut World) -> CallId {
    let call = world.call("1005", "1002");
    world.advance(limits::NO_ANSWER_MS);
    finish_prompt(world, call);
    call
}

/// Returns a call whose spoken answer has been recorded and replicated.
fn record_answer(world: &mut World) -> CallId {
    let call = world.call("+4930555", "5004");
    finish_prompt(world, call);
    world.advance(3_000);
    finish_prompt(world, call);
    let pending = world.row(call).replicating_recording().expect("a recording awaits replication");
    let stored = Observation::AudioStored {
        leg: world.caller_leg(call),
        recording: pending.recording,
        is_replicated: true,
        is_silent: false,
    };
    world.observe(call, vec![stored]);
    world.run();
    call
}

/// A step's label, and a function that takes a new call to that step.
type StepSetup = (&'static str, fn(&mut World) -> CallId);

const STEPS: &[StepSetup] = &[
    ("menu", |world| world.call("+4930555", "5000")),
    ("partial digits", |world| {
        let call = world.call("+4930555", "5001");
        let entered = Observation::DigitsEntered { leg: world.caller_leg(call), prompt: 1, digits: "47".to_string() };
        world.observe(call, vec![entered]);
        call
    }),
    ("look-up", |world| world.call("+4930555", "5002")),
    ("say", |world| world.call("+4930555", "5003")),
    ("recording prompt", |world| world.call("+4930555", "5004")),
    ("recording", |world| {
        let call = world.call("+4930555", "5004");
        finish_prompt(world, call);
        call
    }),
    ("recording review menu", record_answer),
    ("voicemail greeting", |world| {
        let call = world.call("1005", "1002");
        world.advance(limits::NO_ANSWER_MS);
        call
    }),
    ("message", start_voicemail),
    ("voicemail menu", |world| {
        let message = start_voicemail(world);
        world.advance(3_000);
        world.caller_hangs_up(message);
        crate::voicemail::mailbox::report_silence_check(world, false);
        let call = world.call("1002", "*97");
        // Skip the message count, the caller ID and the message itself.
        for _ in 0..3 {
            finish_prompt(world, call);
        }
        call
    }),
    ("survey", |world| {
        let call = world.call("+4930555", "4008");
        world.agent_answers(call);
        world.advance(60_000);
        let agent = world.far_leg(call);
        hang_up(world, call, agent);
        call
    }),
    ("secure DTMF capture", |world| {
        let call = world.call("+4930555", "4008");
        world.agent_answers(call);
        let agent = world.far_leg(call);
        dial_in_call(world, call, agent, crate::ivr::secure_dtmf::CODE);
        call
    }),
];

#[test]
fn every_ivr_step_resumes_after_failover() {
    for (step, setup) in STEPS {
        let mut world = World::with_site(ivr_site());
        for extension in ["1001", "1002"] {
            world.register(extension, "desk", 36_000);
        }
        world.sign_in("amy");
        let call = setup(&mut world);
        let before = (world.row(call), caller_audio(&world, call));
        let recorded = world.observed[&call].recorded_legs.clone();
        let is_silent = before.1 == Audio::Silence;
        assert_eq!(is_silent, *step == "look-up", "{step}: {before:?}");
        world.node_down(before.0.owner.0, 1);
        world.reconcile();
        let after = world.row(call);
        assert_ne!(after.owner, before.0.owner, "{step}");
        // Same prompt and prompt number, with all digits and recordings preserved.
        assert_eq!(after.stage, before.0.stage, "{step}");
        assert_eq!(caller_audio(&world, call), before.1, "{step}");
        let recorded_after = world.observed[&call].recorded_legs.clone();
        let recordings =
            [&recorded, &recorded_after].map(|recorded| recorded.as_ref().map(|recorded| recorded.recording));
        assert_eq!(recordings[0], recordings[1], "{step}");
        let is_recording = matches!(before.1, Audio::Mailbox(MailboxAudio::Tone, _));
        assert_eq!(recorded.is_some(), is_recording, "{step}");
    }
}
