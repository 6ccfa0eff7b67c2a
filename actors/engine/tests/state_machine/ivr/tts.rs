//! TTS templates: each caller hears their own values, also after failover.

use strowger_model::call::Disposition;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Command, Dial, Observation, Reply};
use strowger_model::ids::{BlobId, CallId, Extension};
use strowger_model::ivr::announcement::Language;
use strowger_model::ivr::flow::IvrInput;
use strowger_model::ivr::spoken_value::ValueKind;
use strowger_model::ivr::tts_template::{SpokenPart, SpokenText, TextPart, TextSpec};
use strowger_model::site::{
    CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, NumberSpec, Prompt, Script, Site, Target,
};

use crate::harness::{World, tenant};
use crate::pbx::transfer::leg_audio;
use crate::site::site;

const PREFIX_AUDIO: BlobId = BlobId([1; 32]);

/// "Your order is {order}. {gift}"
fn text() -> TextSpec {
    let value = |name: &str, kind| TextPart::Value { name: name.to_string(), kind };
    TextSpec {
        voice: None,
        language: Some(Language::En),
        prompt_set: None,
        parts: vec![
            TextPart::Fixed { text: "Your order is ".to_string(), audio: Some(PREFIX_AUDIO) },
            value("order", ValueKind::Digits),
            TextPart::Fixed { text: ". ".to_string(), audio: None },
            value("gift", ValueKind::Text),
        ],
    }
}

/// The flow at 5001 collects an order number and reads it back.
fn tts_site() -> Site {
    let mut site = site();
    let prompt = |byte: u8, text: Option<TextSpec>| Prompt { audio: BlobId([byte; 32]), file: String::new(), text };
    let collect = CollectSpec {
        accept: Vec::new(),
        prompt: prompt(2, None),
        digits: DigitRule::Any { min: 2, max: 4, into: "order".to_string() },
        wait_ms: 5_000,
        tries: 2,
        otherwise: IvrTarget::HangUp,
    };
    let steps =
        vec![FlowStep::Collect(collect), FlowStep::Play(prompt(3, Some(text()))), FlowStep::Go(IvrTarget::HangUp)];
    site.flows.insert("order".into(), FlowSpec::new(steps));
    let number = NumberSpec {
        target: Target::Script(Script::Flow("order".into())),
        public: true,
        greeting: None,
        hours: None,
        record: None,
        alerting: Default::default(),
    };
    site.numbers.insert("5001".into(), number);
    site
}

/// The text being played to the caller, and its prompt number.
fn spoken_text(world: &World, call: CallId) -> (Vec<SpokenPart>, u32) {
    let caller = world.row(call).caller().expect("there is a caller").id;
    match leg_audio(world, call, caller) {
        Audio::Text(text, prompt) => (text.parts, prompt),
        other => panic!("{other:?}"),
    }
}

#[test]
fn entered_digits_are_read_back_across_failover() {
    let mut world = World::with_site(tts_site());
    let call = world.call("+4930555", "5001");
    let leg = world.row(call).caller().expect("there is a caller").id;
    let answer = IvrInput::Digits("0815".to_string());
    let answered = Observation::MenuAnswered { leg, prompt: 1, answer };
    world.observe(call, vec![answered]);
    world.run();
    // No step sets `gift`, so it is omitted.
    let parts = vec![SpokenPart::Audio(PREFIX_AUDIO), SpokenPart::Value(ValueKind::Digits, "0815".to_string())];
    assert_eq!(spoken_text(&world, call), (parts.clone(), 2));
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_ne!(world.row(call).owner, owner);
    assert_eq!(spoken_text(&world, call), (parts, 2));
}

#[test]
fn tts_preview_plays_on_a_phone_and_hangs_up() {
    let mut world = World::with_site(site());
    world.register("1001", "desk", 3_600);
    let text = SpokenText {
        voice: None,
        language: None,
        prompt_set: None,
        parts: vec![SpokenPart::Value(ValueKind::Text, "Welcome".to_string())],
    };
    let reply = world.propose(Command::Dial {
        id: String::new(),
        tenant: tenant(),
        request: Dial {
            extension: Extension::from("1001"),
            to: "say".to_string(),
            called: None,
            auto_answer: false,
            recording: None,
            text: Some(text.clone()),
            data: Default::default(),
            options: Default::default(),
        },
    });
    let Reply::Call { call, leg } = reply else {
        panic!("{reply:?}");
    };
    world.run();
    world.answer_leg(call, leg);
    assert_eq!(spoken_text(&world, call), (text.parts, 0));
    world.observe(call, vec![Observation::Confirmed { leg }]);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}
