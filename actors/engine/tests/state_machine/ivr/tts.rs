//! TTS templates: each caller hears their own values, also after failover.

use strowger_model::call::Disposition;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Command, Dial, Observation, Reply};
use strowger_model::ids::{BlobId, CallId, Extension};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::ivr::speech::Language;
use strowger_model::ivr::text::{SpokenPart, SpokenText, TextPart, TextSpec};
use strowger_model::ivr::value::ValueKind;
use strowger_model::site::{
    CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, NumberSpec, Prompt, Script, Site, Target,
};

use crate::harness::{World, tenant};
use crate::pbx::transfer::hears;
use crate::site::site;

const BEFORE: BlobId = BlobId([1; 32]);

/// "Your order is {order}. {gift}"
fn text() -> TextSpec {
    let value = |name: &str, kind| TextPart::Value { name: name.to_string(), kind };
    TextSpec {
        voice: None,
        language: Some(Language::En),
        own_words: None,
        parts: vec![
            TextPart::Fixed { words: "Your order is ".to_string(), sound: Some(BEFORE) },
            value("order", ValueKind::Digits),
            TextPart::Fixed { words: ". ".to_string(), sound: None },
            value("gift", ValueKind::Text),
        ],
    }
}

/// The flow at 5001 collects an order number and reads it back.
fn house() -> Site {
    let mut site = site();
    let prompt = |byte: u8, text: Option<TextSpec>| Prompt { sound: BlobId([byte; 32]), file: String::new(), text };
    let question = CollectSpec {
        accept: Vec::new(),
        prompt: prompt(2, None),
        digits: DigitRule::Any { least: 2, most: 4, into: "order".to_string() },
        wait_ms: 5_000,
        tries: 2,
        otherwise: IvrTarget::HangUp,
    };
    let steps = vec![FlowStep::Ask(question), FlowStep::Play(prompt(3, Some(text()))), FlowStep::Go(IvrTarget::HangUp)];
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
fn said(world: &World, call: CallId) -> (Vec<SpokenPart>, u32) {
    let caller = world.row(call).caller().expect("there is a caller").id;
    match hears(world, call, caller) {
        Audio::Text(text, prompt) => (text.parts, prompt),
        other => panic!("{other:?}"),
    }
}

#[test]
fn caller_hears_what_was_typed_also_from_another_node() {
    let mut world = World::with_site(house());
    let call = world.call("+4930555", "5001");
    let leg = world.row(call).caller().expect("there is a caller").id;
    let answer = MenuAnswer::Digits("0815".to_string());
    let answered = Observation::MenuAnswered { leg, prompt: 1, answer };
    world.observe(call, vec![answered]);
    world.run();
    // No step sets `gift`, so it is omitted.
    let parts = vec![SpokenPart::Sound(BEFORE), SpokenPart::Value(ValueKind::Digits, "0815".to_string())];
    assert_eq!(said(&world, call), (parts.clone(), 2));
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_ne!(world.row(call).owner, owner);
    assert_eq!(said(&world, call), (parts, 2));
}

#[test]
fn a_text_is_spoken_at_a_phone_and_the_call_ends() {
    let mut world = World::with_site(site());
    world.register("1001", "desk", 3_600);
    let text = SpokenText {
        voice: None,
        language: None,
        own_words: None,
        parts: vec![SpokenPart::Value(ValueKind::Text, "Welcome".to_string())],
    };
    let reply = world.propose(Command::Dial {
        id: String::new(),
        tenant: tenant(),
        wish: Dial {
            extension: Extension::from("1001"),
            to: "say".to_string(),
            called: None,
            auto_answer: false,
            plays: None,
            says: Some(text.clone()),
            data: Default::default(),
            options: Default::default(),
        },
    });
    let Reply::Call { call, leg } = reply else {
        panic!("{reply:?}");
    };
    world.run();
    world.answers(call, leg);
    assert_eq!(said(&world, call), (text.parts, 0));
    world.observe(call, vec![Observation::Confirmed { leg }]);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}
