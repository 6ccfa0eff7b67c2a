//! Failover during DTMF input or recording. For every kind of step, the new owner replays the prompt and keeps the
//! input collected so far.

use strowger_model::call::reconcile::Audio;
use strowger_model::command::Observation;
use strowger_model::ids::{CallId, MailboxName};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::limits;
use strowger_model::site::{
    CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, LookupSource, LookupSpec, LookupStep, MailboxOwner,
    MailboxSpec, MenuSpec, RecordStep, Script, Site, Target,
};
use strowger_model::voicemail::mailbox::MailboxAudio;

use crate::harness::World;
use crate::ivr::menu::{flow, number, sound};
use crate::ivr::spoken_answers::{answers, record};
use crate::pbx::consult::dials;
use crate::pbx::transfer::hangs_up;
use crate::site::site;

/// A menu at 5000, single-step flows on the following numbers, a mailbox for 1002, and a post-call survey.
fn house() -> Site {
    let mut site = site();
    let menu = MenuSpec { prompt: sound(10), ..MenuSpec::default() };
    site.menus.insert("main".into(), menu);
    let main = Target::Script(Script::Menu("main".into()));
    site.numbers.insert("5000".into(), number(main));
    let ask = FlowStep::Ask(CollectSpec {
        accept: Vec::new(),
        prompt: sound(21),
        digits: DigitRule::Any { least: 2, most: 4, into: "order".to_string() },
        wait_ms: 5_000,
        tries: 2,
        otherwise: IvrTarget::HangUp,
    });
    let look_up =
        LookupSpec { from: LookupSource::Customers, fields: vec!["name".to_string()], ..LookupSpec::default() };
    site.look_ups.insert("people".into(), look_up);
    let looks = FlowStep::LookUp(LookupStep {
        look_up: "people".into(),
        key: "{caller}".to_string(),
        timeout_ms: 800,
        otherwise: IvrTarget::HangUp,
        unknown: None,
    });
    let records = FlowStep::Record(RecordStep { again: Some(sound(22)), ..record(None) });
    for (name, dialled, step) in [
        ("order", "5001", ask),
        ("known", "5002", looks),
        ("hello", "5003", FlowStep::Play(sound(20))),
        ("complaint", "5004", records),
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
    crate::ivr::secure_dtmf::add_card(&mut site);
    site
}

/// The audio played to the caller; silence until the call is answered.
fn heard(world: &World, call: CallId) -> Audio {
    let seen = world.seen.get(&call);
    let caller = seen.and_then(|seen| seen.legs.get(&world.caller_leg(call)));
    caller.map(|leg| leg.audio.clone()).unwrap_or_default()
}

fn passes(world: &mut World, call: CallId) {
    answers(world, call, MenuAnswer::Silence);
}

fn leaves_message(world: &mut World) -> CallId {
    let call = world.call("1005", "1002");
    world.advance(limits::NO_ANSWER_MS);
    passes(world, call);
    call
}

/// Returns a call whose spoken answer has been recorded and replicated.
fn has_spoken(world: &mut World) -> CallId {
    let call = world.call("+4930555", "5004");
    passes(world, call);
    world.advance(3_000);
    passes(world, call);
    let saves = world.row(call).replicating_recording().expect("a recording awaits replication");
    let kept = Observation::SoundKept {
        leg: world.caller_leg(call),
        recording: saves.recording,
        is_safe: true,
        is_silent: false,
    };
    world.observe(call, vec![kept]);
    world.run();
    call
}

/// A step's label, and a function that takes a new call to that step.
type Way = (&'static str, fn(&mut World) -> CallId);

const STEPS: &[Way] = &[
    ("menu", |world| world.call("+4930555", "5000")),
    ("partial digits", |world| {
        let call = world.call("+4930555", "5001");
        let typed = Observation::DigitsTyped { leg: world.caller_leg(call), prompt: 1, digits: "47".to_string() };
        world.observe(call, vec![typed]);
        call
    }),
    ("look-up", |world| world.call("+4930555", "5002")),
    ("say", |world| world.call("+4930555", "5003")),
    ("recording prompt", |world| world.call("+4930555", "5004")),
    ("recording", |world| {
        let call = world.call("+4930555", "5004");
        passes(world, call);
        call
    }),
    ("recording review menu", has_spoken),
    ("voicemail greeting", |world| {
        let call = world.call("1005", "1002");
        world.advance(limits::NO_ANSWER_MS);
        call
    }),
    ("message", leaves_message),
    ("voicemail menu", |world| {
        let message = leaves_message(world);
        world.advance(3_000);
        world.leaves(message);
        crate::voicemail::mailbox::screen(world, false);
        let call = world.call("1002", "*97");
        // Skip the message count, the caller ID and the message itself.
        for _ in 0..3 {
            passes(world, call);
        }
        call
    }),
    ("survey", |world| {
        let call = world.call("+4930555", "4008");
        world.agent_answers(call);
        world.advance(60_000);
        let agent = world.far_leg(call);
        hangs_up(world, call, agent);
        call
    }),
    ("secure DTMF capture", |world| {
        let call = world.call("+4930555", "4008");
        world.agent_answers(call);
        let agent = world.far_leg(call);
        dials(world, call, agent, crate::ivr::secure_dtmf::CODE);
        call
    }),
];

#[test]
fn every_kind_of_step_is_asked_again_by_the_next_node() {
    for (step, comes) in STEPS {
        let mut world = World::with_site(house());
        for extension in ["1001", "1002"] {
            world.register(extension, "desk", 36_000);
        }
        world.sign_in("amy");
        let call = comes(&mut world);
        let before = (world.row(call), heard(&world, call));
        let tape = world.seen[&call].tape.clone();
        let is_silent = before.1 == Audio::Silence;
        assert_eq!(is_silent, *step == "look-up", "{step}: {before:?}");
        world.node_down(before.0.owner.0, 1);
        world.reconcile();
        let after = world.row(call);
        assert_ne!(after.owner, before.0.owner, "{step}");
        // Same prompt and prompt number, with all digits and recordings preserved.
        assert_eq!(after.stage, before.0.stage, "{step}");
        assert_eq!(heard(&world, call), before.1, "{step}");
        let again = world.seen[&call].tape.clone();
        let recordings = [&tape, &again].map(|tape| tape.as_ref().map(|tape| tape.recording));
        assert_eq!(recordings[0], recordings[1], "{step}");
        let speaks = matches!(before.1, Audio::Mailbox(MailboxAudio::Tone, _));
        assert_eq!(tape.is_some(), speaks, "{step}");
    }
}
