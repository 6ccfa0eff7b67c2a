//! Simulates a caller's path through a menu or flow, using the same IVR engine as real calls.

use strowger_api as api;
use strowger_audio::speech::system_prompts::render_site_text;
use strowger_model::call::data::Variables;
use strowger_model::ids::{ClientName, RecordingId};
use strowger_model::ivr::flow::bot::{BotFailure, BotReport, BotStatus};
use strowger_model::ivr::flow::dtmf::{CollectedInput, DigitCollector};
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::ivr::flow::record::{RecordPhase, RecordResult};
use strowger_model::ivr::flow::secure_dtmf::{SecretCheckRequest, SecretDigits, SecretVerdict};
use strowger_model::ivr::flow::{ExpectedInput, IsOpen, IvrAction, MenuAnswer, ScriptRun};
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::site::{Script, Site, Target};

/// Finds a menu or flow by name, with an optional `menu:` or `flow:` prefix. Menus take precedence.
pub fn find_script(site: &Site, name: &str) -> Option<Script> {
    site.scripts().find(|script| {
        let full = script.to_string();
        let short = full.split_once(':').map(|(_, short)| short);
        full == name || short == Some(name)
    })
}

/// The prompt reported during a lookup.
const SILENCE: &str = "silence";

#[derive(Clone, Debug)]
pub enum SimulatedLookup {
    /// A flow's lookup step.
    Value(LookupRequest),
    /// Validation of secure DTMF input.
    Secret(SecretCheckRequest),
}

pub type LookupFn<'a> = &'a dyn Fn(&SimulatedLookup) -> MenuAnswer;

#[derive(Clone, Debug, Default)]
pub struct SimulatedCaller {
    pub number: Option<String>,
    /// The DTMF digits that the caller sends, with a comma for each pause. No input follows them.
    pub keys: String,
    /// Whether the caller stays silent in `record` steps.
    pub is_silent: bool,
    /// Call data from the carrier.
    pub data: Variables,
    /// The mock result of every bot step.
    pub bot: BotReport,
}

/// The error hint that lists the values that [`parse_bot_result`] accepts.
pub const BOT_RESULTS: &str = "use completed, failed, or a handover destination such as queue:main";

pub fn bot_result(text: &str) -> Option<BotStatus> {
    let is_destination = text.contains(':') || ["hang_up", "back"].contains(&text);
    match text {
        "completed" => Some(BotStatus::Completed),
        "failed" => Some(BotStatus::Failed(BotFailure::Unreachable)),
        _ => is_destination.then(|| BotStatus::Handover(text.to_owned())),
    }
}

/// Whether `text` is valid [`SimulatedCaller`] input: DTMF digits, with commas for pauses.
pub fn is_dtmf_sequence(text: &str) -> bool {
    let is_key = |key: char| [',', ' '].contains(&key) || DtmfDigit::parse(key).is_some();
    text.chars().all(is_key)
}

/// Runs a simulated caller through a menu or flow. The trace masks secure input, and shows TTS prompts with their
/// variables rendered as words.
pub fn simulate(
    site: &Site,
    script: Script,
    walker: SimulatedCaller,
    (is_open, look_up): (IsOpen<'_>, LookupFn<'_>),
) -> api::FlowTest {
    let mut given = walker.keys.split(',');
    let begins = script.to_string();
    let client = client_of(site, &script);
    let (mut run, mut next) =
        ScriptRun::begin(script, (0, walker.number, client), walker.data, Vec::new(), site, is_open);
    let (mut answering, mut steps) = (DigitCollector::default(), Vec::new());
    while matches!(next, IvrAction::Hears | IvrAction::LooksUp | IvrAction::Bot) {
        if let Some((step, after)) = mock_bot(&mut run, &walker.bot, (site, is_open)) {
            steps.push(step);
            (next, answering) = (after, DigitCollector::default());
            continue;
        }
        if let Some(question) = run.pending_lookup(site) {
            let asked = format!("{} {}", question.look_up, question.key);
            let answer = look_up(&SimulatedLookup::Value(question));
            steps.push(looked_up(&run.script, &asked, &answer));
            next = run.handle_input(site, is_open, &answer).next;
            continue;
        }
        let heard = prompt_text(site, &run);
        let place = run.script.to_string();
        answering.next_prompt();
        let expects = run.expected_input(site);
        let (answer, secret) = match answer(&mut answering, &expects, &mut given) {
            CollectedInput::Answer(answer) => (answer, None),
            CollectedInput::Secret(digits) => checked((&run.script, &expects), &digits, look_up),
        };
        let is_recorded = run.record_step(site).is_some();
        let answered = run.handle_input(site, is_open, &answer);
        let is_taken = is_recorded || run.notice.is_none() && (answered.chosen.is_some() || run.offered.is_some());
        let (after, speaks) = spoken(&mut run, answered.next, walker.is_silent, (site, is_open));
        next = after;
        let (presses, wrong) = match answer {
            MenuAnswer::Silence if speaks => (Some("speaks".to_owned()), false),
            MenuAnswer::Silence | MenuAnswer::Unknown => (None, false),
            MenuAnswer::Key(key) => (Some(key.as_char().to_string()), !is_taken),
            MenuAnswer::Digits(digits) => (Some(digits), !is_taken),
            MenuAnswer::Code { is_right } => (Some("secret".to_owned()), !is_right),
            MenuAnswer::Found(_) | MenuAnswer::Unchecked => (Some("secret".to_owned()), false),
        };
        steps.push(api::FlowTestStep {
            place,
            hears: heard.unwrap_or_else(|| SILENCE.to_owned()),
            presses,
            wrong,
            looked_up: None,
        });
        steps.extend(secret);
    }
    let ends = match next {
        IvrAction::Leaves(target) => target.to_string(),
        IvrAction::Ends
        | IvrAction::Gone
        | IvrAction::Hears
        | IvrAction::LooksUp
        | IvrAction::Speaks
        | IvrAction::Bot => "hang_up".to_owned(),
    };
    api::FlowTest { begins, ends, steps }
}

/// The client of the first number that targets a menu or flow.
fn client_of(site: &Site, script: &Script) -> Option<ClientName> {
    let target = Target::Script(script.clone());
    let (number, _) = site.numbers.iter().find(|(_, spec)| spec.target == target)?;
    site.client_of_number(number).cloned()
}

fn prompt_text(site: &Site, run: &ScriptRun) -> Option<String> {
    if let Some(offered) = &run.offered {
        let name = site.extensions.get(&offered.extension)?.searchable_name()?;
        return Some(format!("{name}, {}", offered.extension));
    }
    if run.directory_step(site).is_some() {
        return Some("dial-by-name".to_owned());
    }
    let (prompt, _) = run.current_prompt(site)?;
    Some(match &prompt.text {
        Some(text) => render_site_text(site, text, &run.values),
        None => prompt.file.clone(),
    })
}

/// Ends the current step with `report`, if it is a bot step.
fn mock_bot(
    run: &mut ScriptRun,
    report: &BotReport,
    (site, is_open): (&Site, IsOpen<'_>),
) -> Option<(api::FlowTestStep, IvrAction)> {
    let (place, bot) = (run.script.to_string(), &run.bot_step(site)?.bot);
    let (status, next) = run.apply_bot_report(site, is_open, bot, report.clone());
    let mut result = format!("bot {bot} {status} (simulated)");
    let is_declared = |name: &&String| site.bots.get(bot).is_some_and(|spec| spec.fields.contains(*name));
    for name in report.data.keys().filter(|name| !is_declared(name)) {
        result.push_str(&format!("; {name} is not in `fields`"));
    }
    let step = api::FlowTestStep {
        place,
        hears: format!("bot {bot}"),
        looked_up: Some(result),
        ..api::FlowTestStep::default()
    };
    Some((step, next.unwrap_or(IvrAction::Ends)))
}

/// Advances through recording and playback. Returns the next action, and whether the caller spoke.
fn spoken(
    run: &mut ScriptRun,
    mut next: IvrAction,
    is_silent: bool,
    (site, is_open): (&Site, IsOpen<'_>),
) -> (IvrAction, bool) {
    let mut speaks = false;
    while next == IvrAction::Speaks {
        let answered = if run.take == RecordPhase::Hears {
            run.handle_input(site, is_open, &MenuAnswer::Silence)
        } else if is_silent {
            run.finish_recording(site, is_open, RecordResult::Nothing)
        } else {
            speaks = true;
            run.finish_recording(site, is_open, RecordResult::Kept(RecordingId::default()))
        };
        next = answered.next;
    }
    (next, speaks)
}

/// The trace entry for a lookup.
fn looked_up(script: &Script, asked: &str, answer: &MenuAnswer) -> api::FlowTestStep {
    let outcome = match answer {
        MenuAnswer::Found(_) => "found",
        MenuAnswer::Unknown => "unknown",
        MenuAnswer::Silence
        | MenuAnswer::Key(_)
        | MenuAnswer::Digits(_)
        | MenuAnswer::Code { .. }
        | MenuAnswer::Unchecked => "no answer",
    };
    api::FlowTestStep {
        place: script.to_string(),
        hears: SILENCE.to_owned(),
        looked_up: Some(format!("{asked}: {outcome}")),
        ..api::FlowTestStep::default()
    }
}

/// Validates secure input. Returns the result that the flow sees, and the trace entry for any lookup.
fn checked(
    (script, expects): (&Script, &ExpectedInput),
    digits: &SecretDigits,
    look_up: LookupFn<'_>,
) -> (MenuAnswer, Option<api::FlowTestStep>) {
    let ExpectedInput::Secret(asked) = expects else {
        return (MenuAnswer::Unchecked, None);
    };
    match asked.validate(digits) {
        SecretVerdict::Known(answer) => (answer, None),
        SecretVerdict::Asks(question) => {
            let place = format!("{} with secure input", question.look_up);
            let answer = look_up(&SimulatedLookup::Secret(question));
            let step = looked_up(script, &place, &answer);
            (asked.filter_response(answer), Some(step))
        }
    }
}

/// Feeds the next group of digits to the collector, and returns the collected input.
fn answer<'k>(
    answering: &mut DigitCollector,
    expects: &ExpectedInput,
    given: &mut impl Iterator<Item = &'k str>,
) -> CollectedInput {
    let mut answer = answering.drain_type_ahead(expects);
    if answer.is_none() && *expects != ExpectedInput::Nothing {
        let keys = if answering.has_partial_input() { "" } else { given.next().unwrap_or_default() };
        answering.prompt_finished();
        for key in keys.chars().filter_map(DtmfDigit::parse) {
            // Digits after a complete input are buffered as type-ahead for the next prompt.
            let complete = answering.push_digit(key, Some(expects));
            answer = answer.or(complete);
        }
        answer = answer.or_else(|| answering.on_timeout(expects));
    }
    answer.unwrap_or(CollectedInput::Answer(MenuAnswer::Silence))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    const SITE: &str = r#"[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
[[extension]]
range = "1001"
[[hours]]
name = "office"
mon = "09:00-17:00"
[[queue]]
name = "main"
[[menu]]
name = "main"
play = "menu.wav"
keys = {1 = "queue:main", 2 = "flow:order", 9 = "repeat"}
tries = 2
otherwise = "hang_up"
[[flow]]
name = "order"
steps = [
  {play = "hello.wav"},
  {play = "order.wav", digits = "4-6", into = "order", otherwise = "back"},
  {when = "order", is = "1234", go = "extension:1001"},
  {play = "code.wav", secret = true, is = "4711", tries = 1, otherwise = "menu:main"},
  {hours = "office", go = "queue:main"},
  {go = "hang_up"},
]
[[flow]]
name = "count"
steps = [
  {ask = "How many?", digits = "1-3", into = "count", otherwise = "hang_up"},
  {say = "You get {count:number}."},
  {go = "hang_up"},
]
[[look_up]]
name = "orders"
from = "customers"
fields = ["state"]
[[flow]]
name = "known"
steps = [
  {look_up = "orders", key = "{caller}", unknown = "menu:main", otherwise = "queue:main"},
  {say = "Your order is {state}."},
  {when = "state", is = "sent", go = "extension:1001"},
  {go = "hang_up"},
]
[[flow]]
name = "proof"
steps = [
  {ask = "Your PIN?", secret = true, digits = "4", look_up = "orders", key = "{caller}/{digits}", tries = 2, otherwise = "menu:main"},
  {when = "state", is = "sent", go = "extension:1001"},
  {go = "hang_up"},
]
[[flow]]
name = "complaint"
steps = [
  {ask = "What is wrong?", record = "complaint", again = "again.wav", tries = 2, otherwise = "menu:main"},
  {play = "hello.wav"},
  {go = "queue:main"},
]
"#;

    /// Each prompt with its input, followed by the destination.
    fn walked(name: &str, keys: &str, is_open: bool) -> String {
        let sound = include_bytes!("../../../demo/hello.wav");
        let files = ["menu.wav", "hello.wav", "order.wav", "code.wav", "again.wav"];
        let files = files.map(|name| (name.to_owned(), sound.to_vec()));
        let site = crate::read("site.toml", SITE, &BTreeMap::from(files));
        let site = site.expect("valid").site;
        let script = find_script(&site, name).expect(name);
        let look_up = |asked: &SimulatedLookup| {
            let key = match asked {
                SimulatedLookup::Value(question) => question.key.as_str(),
                SimulatedLookup::Secret(question) => question.key.reveal(),
            };
            match key {
                "+491" | "+491/4711" => MenuAnswer::Found([("state".to_owned(), "sent".to_owned())].into()),
                "+492" | "+492/4711" => MenuAnswer::Silence,
                _ => MenuAnswer::Unknown,
            }
        };
        let (number, keys) = keys.split_once(' ').unwrap_or(("", keys));
        let walker = SimulatedCaller {
            bot: Default::default(),
            data: Default::default(),
            number: Some(number.to_owned()),
            keys: keys.to_owned(),
            is_silent: number == "silent",
        };
        let walked = simulate(&site, script, walker, (&|_| is_open, &look_up));
        let steps = walked.steps.iter().map(|step| {
            if let Some(looked_up) = &step.looked_up {
                assert_eq!(step.hears, "silence", "{looked_up}");
                return format!("{looked_up}, ");
            }
            let presses = step.presses.as_deref().unwrap_or("-");
            let wrong = if step.wrong { "?" } else { "" };
            format!("{} {presses}{wrong}, ", step.hears.trim_end_matches(".wav"))
        });
        let steps: String = steps.collect();
        format!("{steps}{}", walked.ends)
    }

    #[test]
    fn keys_lead_as_they_lead_a_caller() {
        for (name, keys, wanted) in [
            ("main", "", "menu -, menu -, hang_up"),
            ("menu:main", "1", "menu 1, queue:main"),
            ("main", "5,1", "menu 5?, menu 1, queue:main"),
            ("main", "9,9,,1", "menu 9, menu 9, menu -, menu 1, queue:main"),
            ("main", "2,1234", "menu 2, hello -, order 1234, extension:1001"),
            ("main", "21234", "menu 2, hello -, order 1234, extension:1001"),
            ("order", "123,123456,4711", "hello -, order 123?, order 123456, code secret, queue:main"),
            ("flow:order", "12345#,4712,1", "hello -, order 12345, code secret?, menu 1, queue:main"),
            ("count", "205", "How many? 205, You get two hundred and five. -, hang_up"),
            ("known", "+491 ", "orders +491: found, Your order is sent. -, extension:1001"),
            ("known", "+492 ", "orders +492: no answer, queue:main"),
            ("known", "+493 1", "orders +493: unknown, menu 1, queue:main"),
            ("known", "1", "menu 1, queue:main"),
            (
                "proof",
                "+491 4712,4711",
                "Your PIN? secret?, orders with secure input: unknown, Your PIN? secret, orders with secure \
                 input: found, extension:1001",
            ),
            ("proof", "+492 4711,1", "Your PIN? secret, orders with secure input: no answer, menu 1, queue:main"),
            ("complaint", "1,2,#", "What is wrong? speaks, again 1, again 2, again #, hello -, queue:main"),
            ("complaint", "silent 1", "What is wrong? -, What is wrong? -, menu 1, queue:main"),
        ] {
            assert_eq!(walked(name, keys, true), wanted, "{name} {keys}");
        }
        let closed = "hello -, order 123456, code secret, hang_up";
        assert_eq!(walked("order", "123456,4711", false), closed);
    }
}
