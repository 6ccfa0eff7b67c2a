//! Tests for valid and invalid IVR menus and flows.

use std::collections::BTreeMap;

use strowger_model::ids::Extension;
use strowger_model::ivr::speech::Language;
use strowger_model::ivr::text::TextPart;

use super::super::diff::difference;
use super::super::{ParsedSite, read};
use super::*;

const REST: &str = r#"
[cluster]
service_addresses = ["192.0.2.10"]
[tenant]
name = "t"
domain = "t.invalid"
[[extension]]
range = "1001-1003"
[[hours]]
name = "office"
mon = "09:00-17:00"
[[number]]
number = "4000"
target = "menu:main"
public = true
[[queue]]
name = "main"
no_agents = "menu:main"
"#;

const MENU_MAIN: &str = r#"[[menu]]
name = "main"
play = "hello.wav"
keys = {1 = "queue:main", 2 = "extension:1001", 3 = "flow:order", 9 = "repeat", "*" = "back"}
wait_s = 7
tries = 2
otherwise = "hang_up"
"#;

const FLOW_ORDER: &str = r#"[[flow]]
name = "order"
steps = [
  {play = "hello.wav"},
  {play = "hello.wav", digits = "6-10", into = "order", otherwise = "back"},
  {when = "order", is = "123456", go = "extension:1002"},
  {play = "hello.wav", secret = true, is = "4711", tries = 1, otherwise = "hang_up"},
  {set = "language", to = "en"},
  {hours = "office", go = "queue:main"},
  {go = "menu:main"},
]
"#;

fn site(scripts: &str) -> Result<ParsedSite, OperatorError> {
    let sounds = BTreeMap::from([("hello.wav".to_owned(), super::super::tests::wav())]);
    read("site.toml", &format!("{scripts}{REST}"), &sounds)
}

fn to_extension(number: &str) -> IvrTarget {
    IvrTarget::To(Target::Extension(Extension::from(number)))
}

#[test]
fn menus_and_flows_are_read_as_they_are_written() {
    let site = site(&format!("{MENU_MAIN}{FLOW_ORDER}")).expect("valid").site;
    let menu = &site.menus[&MenuName::from("main")];
    let key = |key| DtmfDigit::parse(key).and_then(|key| menu.keys.get(&key));
    assert_eq!(key('2'), Some(&to_extension("1001")));
    assert_eq!(key('9'), Some(&IvrTarget::Repeat));
    assert_eq!(key('*'), Some(&IvrTarget::Back));
    assert_eq!((menu.wait_ms, menu.tries), (7_000, 2));
    assert_eq!(menu.otherwise, IvrTarget::HangUp);
    let flow = &site.flows[&FlowName::from("order")];
    let [play, order, when, code, set, hours, go] = &flow.steps[..] else {
        panic!("{flow:?}");
    };
    assert!(matches!(play, FlowStep::Play(prompt) if prompt.file == "hello.wav"));
    let asked = |step: &FlowStep| match step {
        FlowStep::Ask(ask) => (ask.digits.clone(), ask.tries),
        _ => panic!("{step:?}"),
    };
    let any = DigitRule::Any { least: 6, most: 10, into: "order".to_owned() };
    assert_eq!(asked(order), (any, ANSWER_TRIES));
    assert_eq!(asked(code), (DigitRule::Code("4711".to_owned()), 1));
    let is_order = |step: &FlowStep| {
        matches!(step, FlowStep::When { name, is, go }
            if name == "order" && is == "123456" && *go == to_extension("1002"))
    };
    assert!(is_order(when), "{when:?}");
    assert!(matches!(set, FlowStep::Set { name, to } if name == "language" && to == "en"));
    assert!(matches!(hours, FlowStep::During { hours, .. } if hours.as_str() == "office"));
    let main = Target::Script(Script::Menu(MenuName::from("main")));
    assert_eq!(*go, FlowStep::Go(IvrTarget::To(main)));
}

#[test]
fn a_changed_menu_is_listed_with_what_changed() {
    let before = site(&format!("{MENU_MAIN}{FLOW_ORDER}")).expect("valid").site;
    let changed = MENU_MAIN.replace("9 = \"repeat\"", "9 = \"extension:1003\"");
    let after = site(&format!("{changed}{FLOW_ORDER}")).expect("valid").site;
    let lines = difference(Some(&before), &after).lines.join("\n");
    assert!(lines.contains("menu main") && lines.contains("9=extension:1003"), "{lines}");
    assert!(!lines.contains("flow order"), "{lines}");
}

/// The text to replace in the menu and flow above, its replacement, the error line, and a substring of the error.
const MISTAKES: &[(&str, &str, u32, &str)] = &[
    ("queue:main", "queue:sales", 4, "unknown queue `sales`"),
    ("flow:order", "flow:ordr", 4, "did you mean `order`?"),
    ("play = \"hello.wav\"\n", "play = \"helo.wav\"\n", 3, "helo.wav"),
    ("play = \"hello.wav\"\n", "", 1, "either `play` or `say`"),
    ("{play = \"hello.wav\"}", "{ask = \"Hello!\", otherwise = \"back\"}", 11, "requires `digits` and `into`"),
    ("{play = \"hello.wav\"}", "{say = \"Hello!\", play = \"hello.wav\"}", 11, "`say` cannot be combined with `play`"),
    ("{play = \"hello.wav\"}", "{record = \"name\", otherwise = \"back\"}", 11, "requires exactly one prompt"),
    ("{play = \"hello.wav\"}", "{play = \"hello.wav\", record = \"name\"}", 11, "is missing `otherwise`"),
    (
        "{play = \"hello.wav\"}",
        "{play = \"hello.wav\", record = \"name\", digits = \"4\", otherwise = \"back\"}",
        11,
        "`digits` cannot be combined with `record`",
    ),
    (
        "{play = \"hello.wav\"}",
        "{play = \"hello.wav\", record = \"name\", for = \"extension:1001\", otherwise = \"back\"}",
        11,
        "not a voicemail box or queue",
    ),
    ("2 = \"extension", "20 = \"extension", 4, "not a DTMF digit"),
    ("= \"hang_up\"\n", "= \"repeat\"\n", 7, "would loop forever"),
    ("= \"hang_up\"\n", "= \"menu:main\"\n", 1, "menu:main → menu:main"),
    ("= \"hang_up\"\n", "= \"queue:main\"\n", 1, "routing loop on no input"),
    ("  {go = \"menu:main\"},\n", "", 10, "ends without a destination"),
    ("{play = \"hello.wav\"}", "{go = \"back\"}", 12, "unreachable step"),
    ("{play = \"hello.wav\"}", "{}", 11, "has no action"),
    ("digits = \"6-10\", ", "", 12, "requires `digits` and `into`"),
    ("\"6-10\"", "\"10-6\"", 12, "not a valid digit count"),
    ("\"6-10\"", "\"1-99\"", 12, "not a valid digit count"),
    ("is = \"4711\", ", "", 14, "only be compared with `is`"),
    ("\"4711\"", "\"47a1\"", 14, "not a valid PIN"),
    (", otherwise = \"back\"", "", 12, "is missing `otherwise`"),
    ("to = \"en\"", "to = \"en\", wait_s = 3", 15, "cannot be combined with `set`"),
    ("when = \"order\"", "when = \"ordre\"", 8, "did you mean `order`?"),
    ("hours = \"office\"", "hours = \"night\"", 16, "unknown hours `night`"),
    ("steps = [", "step = [", 10, "did you mean `steps`?"),
];

#[test]
fn mistakes_in_menus_and_flows_are_told_with_their_line() {
    let good = format!("{MENU_MAIN}{FLOW_ORDER}");
    for (written, instead, line, words) in MISTAKES {
        let text = good.replacen(written, instead, 1);
        assert_ne!(text, good, "{written}");
        let told = site(&text).map(|_| ()).expect_err(instead).to_string();
        let place = format!("site.toml:{line}:");
        assert!(told.contains(&place) && told.contains(words), "{instead}: {told}");
    }
}

#[test]
fn a_step_that_records_names_the_value_and_for_whom() {
    let written = "{play = \"hello.wav\", record = \"name\", for = \"queue:main\", again = \"hello.wav\", \
                   speak_s = 20, otherwise = \"hang_up\"}";
    let flow = FLOW_ORDER.replacen("{play = \"hello.wav\"}", written, 1);
    let site = site(&format!("{MENU_MAIN}{flow}")).expect("valid").site;
    let FlowStep::Record(step) = &site.flows[&FlowName::from("order")].steps[0] else {
        panic!("not a record step");
    };
    assert_eq!(
        (step.into.as_str(), &step.owner, step.longest_ms),
        ("name", &Some(RecordingOwner::Queue("main".into())), 20_000)
    );
    assert!(step.again.is_some());
    let lines = difference(None, &site).lines.join("\n");
    assert!(lines.contains("+ flow order"), "{lines}");
}

/// Parses the site with the flow's first prompt replaced by this TTS text.
fn saying(text: &str, voice: &str) -> Result<ParsedSite, OperatorError> {
    let step = format!("{{say = \"{text}\"}}");
    let flow = FLOW_ORDER.replacen("{play = \"hello.wav\"}", &step, 1);
    let rest = REST.replace("[tenant]", &format!("[tenant]\n{voice}"));
    let sounds = BTreeMap::from([("hello.wav".to_owned(), super::super::tests::wav())]);
    read("site.toml", &format!("{MENU_MAIN}{flow}{rest}"), &sounds)
}

#[test]
fn texts_are_spoken_in_parts_between_their_values() {
    let read = saying("Order {order:digits}, in {language}.", "").expect("valid");
    let flow = &read.site.flows[&FlowName::from("order")];
    let FlowStep::Play(prompt) = &flow.steps[0] else {
        panic!("{flow:?}");
    };
    let text = prompt.text.as_ref().expect("a text");
    assert_eq!(text.language, Some(Language::En));
    let parts = text.parts.iter().map(|part| match part {
        TextPart::Fixed { words, sound } => {
            let is_there = sound.is_some_and(|sound| read.blobs.contains_key(&sound));
            assert_eq!(sound.is_some(), is_there, "{words}");
            format!("{words}{}", if is_there { "*" } else { "" })
        }
        TextPart::Value { name, kind } => format!("{name} {kind:?}"),
    });
    let parts: Vec<String> = parts.collect();
    let wanted = ["Order *", "order Digits", ", in *", "language Text", "."];
    assert_eq!(parts, wanted);
    assert_eq!(read.site.spoken.len(), 2);
    let plain = saying("Hello!", "").expect("valid").site;
    let lines = difference(Some(&plain), &read.site).lines.join("\n");
    assert!(lines.contains("say \"Hello!\""), "{lines}");
    let again = saying("Hello!", "").expect("valid").site;
    assert_eq!(plain, again, "the same text yields the same audio");
    let other = saying("Hello!", "voice = \"en-gb\"").expect("valid").site;
    assert_ne!(plain.flows, other.flows);
}

#[test]
fn mistakes_in_texts_are_told() {
    for (text, voice, words) in [
        ("Order {ordre}.", "", "did you mean `order`?"),
        ("Order {order:digit}.", "", "did you mean `digits`?"),
        ("Order {order.", "", "unmatched brace"),
        ("Order order}.", "", "unmatched brace"),
        ("Order {}.", "", "is not a valid name"),
        ("...", "", "contains no words"),
        ("Tilaus {order:date}.", "voice = \"fi\"", "has no prompts"),
        ("Hello.", "voice = \"-x\"", "is not a valid TTS voice"),
    ] {
        let told = saying(text, voice).map(|_| ()).expect_err(text).to_string();
        assert!(told.contains(words), "{text}: {told}");
    }
    for text in ["Tilaus {order}.", "Saldo: {order:money}."] {
        assert!(saying(text, "voice = \"fi\"").is_ok(), "{text}");
    }
}

#[test]
fn a_text_can_stand_where_a_sound_file_can() {
    let number = "greeting = \"say: Welcome\"\n";
    let site = |greeting: &str| {
        let rest = REST.replace("menu:main\"\npublic = true\n", &format!("queue:main\"\n{greeting}"));
        let sounds = BTreeMap::from([("hello.wav".to_owned(), super::super::tests::wav())]);
        read("site.toml", &format!("{MENU_MAIN}{FLOW_ORDER}{rest}"), &sounds)
    };
    let read = site(number).expect("valid");
    let greeting = read.site.numbers["4000"].greeting.expect("greeting");
    assert!(read.blobs.contains_key(&greeting));
    let refused = site(&number.replace("Welcome", "{order}")).map(|_| ());
    let told = refused.expect_err("no variables outside the IVR").to_string();
    assert!(told.contains("only allowed in IVR menu and flow prompts"), "{told}");
}

#[test]
fn a_queue_names_the_flow_that_asks_after_the_talk() {
    let sounds = BTreeMap::from([("hello.wav".to_owned(), super::super::tests::wav())]);
    let with = |flow: &str| {
        let text = format!("{MENU_MAIN}{FLOW_ORDER}{REST}survey = \"{flow}\"\n");
        read("site.toml", &text, &sounds)
    };
    let site = with("order").expect("valid").site;
    let mut queues = site.queues.values();
    let survey = queues.next().and_then(|queue| queue.survey.clone());
    assert_eq!(survey, Some(FlowName::from("order")));
    let told = with("ordr").map(|_| ()).expect_err("unknown").to_string();
    assert!(told.contains("did you mean `order`?"), "{told}");
}

#[test]
fn accept_lists_the_valid_answers() {
    let survey = |keys: &str| {
        let flow = FLOW_ORDER.replace("digits = \"6-10\"", &format!("digits = \"1-2\"{keys}"));
        site(&format!("{MENU_MAIN}{flow}[[queue]]\nname = \"rated\"\nsurvey = \"order\"\n")).map(|read| read.site)
    };
    assert_eq!(accept::survey_warnings(&survey("").expect("valid")).len(), 1);
    let strict = survey(", accept = \"1-10, 99\"").expect("valid");
    assert!(accept::survey_warnings(&strict).is_empty());
    let step = &strict.flows[&FlowName::from("order")].steps[1];
    assert!(step_words(step).contains("accept 1-10,99"));
    let FlowStep::Ask(ask) = step else {
        panic!("{step:?}");
    };
    for (input, stored) in [("0", None), ("05", Some("5")), ("11", None), ("99", Some("99"))] {
        assert_eq!(ask.accepted_value(input).as_deref(), stored);
    }
    for (value, hint) in [("", "ranges"), ("5-1", "ranges"), ("1,#", "ranges"), ("1-100", "raise `digits`")] {
        let error = survey(&format!(", accept = \"{value}\"")).expect_err(value).to_string();
        assert!(error.contains(hint), "{error}");
    }
}
