//! Simulates a caller's path through a menu or flow, using the same IVR engine as real calls.

use strowger_api as api;
use strowger_audio::speech::system_prompts::render_site_text;
use strowger_model::call::data::Variables;
use strowger_model::ids::{ClientName, RecordingId};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::bot::{BotFailure, BotReport, BotStatus};
use strowger_model::ivr::flow::dtmf::{CollectedInput, DigitCollector};
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::ivr::flow::record::{RecordPhase, RecordResult};
use strowger_model::ivr::flow::secure_dtmf::{SecretDigits, SecureDtmfLookupRequest, SecureDtmfVerdict};
use strowger_model::ivr::flow::{ExpectedInput, IsOpen, IvrAction, IvrInput, ScriptRun};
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
    SecureDtmf(SecureDtmfLookupRequest),
}

pub type LookupFn<'a> = &'a dyn Fn(&SimulatedLookup) -> IvrInput;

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
pub const BOT_RESULTS_HINT: &str = "use completed, failed, or a handover destination such as queue:main";

pub fn parse_bot_result(text: &str) -> Option<BotStatus> {
    let is_destination = text.contains(':') || ["hang_up", "back"].contains(&text);
    match text {
        "completed" => Some(BotStatus::Completed),
        "failed" => Some(BotStatus::Failed(BotFailure::Unreachable)),
        _ => is_destination.then(|| BotStatus::Handover(text.to_owned())),
    }
}

/// Whether `text` is valid [`SimulatedCaller`] input: DTMF digits, with commas for pauses.
pub fn is_dtmf_sequence(text: &str) -> bool {
    let is_valid = |key: char| [',', ' '].contains(&key) || DtmfDigit::parse(key).is_some();
    text.chars().all(is_valid)
}

/// Runs a simulated caller through a menu or flow. The trace masks secure input, and shows TTS prompts with their
/// variables rendered as words.
pub fn simulate(
    site: &Site,
    script: Script,
    caller: SimulatedCaller,
    (is_open, lookup): (IsOpen<'_>, LookupFn<'_>),
) -> api::FlowTest {
    let mut inputs = caller.keys.split(',');
    let entry_point = script.to_string();
    let client = client_of(site, &script);
    let (mut run, mut next) =
        ScriptRun::begin(script, (0, caller.number, client), caller.data, Vec::new(), site, is_open);
    let (mut collector, mut steps) = (DigitCollector::default(), Vec::new());
    while matches!(next, IvrAction::Play | IvrAction::Lookup | IvrAction::Bot) {
        if let Some((step, after)) = mock_bot(&mut run, &caller.bot, (site, is_open)) {
            steps.push(step);
            (next, collector) = (after, DigitCollector::default());
            continue;
        }
        if let Some(request) = run.pending_lookup(site) {
            let query = format!("{} {}", request.lookup, request.key);
            let answer = lookup(&SimulatedLookup::Value(request));
            steps.push(lookup_step(&run.script, &query, &answer));
            next = run.handle_input(site, is_open, &answer).next;
            continue;
        }
        let prompt = prompt_text(site, &run);
        let ivr = run.script.to_string();
        collector.next_prompt();
        let expected = run.expected_input(site);
        let (answer, secure_lookup) = match collect_input(&mut collector, &expected, &mut inputs) {
            CollectedInput::Answer(answer) => (answer, None),
            CollectedInput::SecureDtmf(digits) => validate_secure_digits((&run.script, &expected), &digits, lookup),
        };
        let is_record_step = run.record_step(site).is_some();
        let outcome = run.handle_input(site, is_open, &answer);
        let is_accepted = is_record_step || run.notice.is_none() && (outcome.chosen.is_some() || run.offered.is_some());
        let (after, has_spoken) = simulate_recording(&mut run, outcome.next, caller.is_silent, (site, is_open));
        next = after;
        let (input, invalid) = match answer {
            IvrInput::NoInput if has_spoken => (Some("speaks".to_owned()), false),
            IvrInput::NoInput | IvrInput::NotFound => (None, false),
            IvrInput::Digit(key) => (Some(key.as_char().to_string()), !is_accepted),
            IvrInput::Digits(digits) => (Some(digits), !is_accepted),
            IvrInput::Code { is_valid } => (Some("secret".to_owned()), !is_valid),
            IvrInput::Found(_) | IvrInput::Unchecked => (Some("secret".to_owned()), false),
        };
        steps.push(api::FlowTestStep {
            ivr,
            prompt: prompt.unwrap_or_else(|| SILENCE.to_owned()),
            input,
            invalid,
            lookup: None,
        });
        steps.extend(secure_lookup);
    }
    let destination = match next {
        IvrAction::Exit(target) => target.to_string(),
        IvrAction::HangUp
        | IvrAction::Removed
        | IvrAction::Play
        | IvrAction::Lookup
        | IvrAction::Record
        | IvrAction::Bot => "hang_up".to_owned(),
    };
    api::FlowTest { entry_point, destination, steps }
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
    let (ivr, bot) = (run.script.to_string(), &run.bot_step(site)?.bot);
    let (status, next) = run.apply_bot_report(site, is_open, bot, report.clone());
    let mut result = format!("bot {bot} {status} (simulated)");
    let is_declared = |name: &&String| site.bots.get(bot).is_some_and(|spec| spec.fields.contains(*name));
    for name in report.data.keys().filter(|name| !is_declared(name)) {
        result.push_str(&format!("; {name} is not in `fields`"));
    }
    let step =
        api::FlowTestStep { ivr, prompt: format!("bot {bot}"), lookup: Some(result), ..api::FlowTestStep::default() };
    Some((step, next.unwrap_or(IvrAction::HangUp)))
}

/// Advances through recording and playback. Returns the next action, and whether the caller spoke.
fn simulate_recording(
    run: &mut ScriptRun,
    mut next: IvrAction,
    is_silent: bool,
    (site, is_open): (&Site, IsOpen<'_>),
) -> (IvrAction, bool) {
    let mut has_spoken = false;
    while next == IvrAction::Record {
        let outcome = if run.record_phase == RecordPhase::Playback {
            run.handle_input(site, is_open, &IvrInput::NoInput)
        } else if is_silent {
            run.finish_recording(site, is_open, RecordResult::Empty)
        } else {
            has_spoken = true;
            run.finish_recording(site, is_open, RecordResult::Saved(RecordingId::default()))
        };
        next = outcome.next;
    }
    (next, has_spoken)
}

/// The trace entry for a lookup.
fn lookup_step(script: &Script, query: &str, answer: &IvrInput) -> api::FlowTestStep {
    let outcome = match answer {
        IvrInput::Found(_) => "found",
        IvrInput::NotFound => "unknown",
        IvrInput::NoInput | IvrInput::Digit(_) | IvrInput::Digits(_) | IvrInput::Code { .. } | IvrInput::Unchecked => {
            "no answer"
        }
    };
    api::FlowTestStep {
        ivr: script.to_string(),
        prompt: SILENCE.to_owned(),
        lookup: Some(format!("{query}: {outcome}")),
        ..api::FlowTestStep::default()
    }
}

/// Validates secure input. Returns the result that the flow sees, and the trace entry for any lookup.
fn validate_secure_digits(
    (script, expected): (&Script, &ExpectedInput),
    digits: &SecretDigits,
    lookup: LookupFn<'_>,
) -> (IvrInput, Option<api::FlowTestStep>) {
    let ExpectedInput::SecureDtmf(check) = expected else {
        return (IvrInput::Unchecked, None);
    };
    match check.validate(digits) {
        SecureDtmfVerdict::Final(answer) => (answer, None),
        SecureDtmfVerdict::NeedsLookup(request) => {
            let query = format!("{} with secure input", request.lookup);
            let answer = lookup(&SimulatedLookup::SecureDtmf(request));
            let step = lookup_step(script, &query, &answer);
            (check.filter_response(answer), Some(step))
        }
    }
}

/// Feeds the next group of digits to the collector, and returns the collected input.
fn collect_input<'k>(
    collector: &mut DigitCollector,
    expected: &ExpectedInput,
    inputs: &mut impl Iterator<Item = &'k str>,
) -> CollectedInput {
    let mut answer = collector.drain_type_ahead(expected);
    if answer.is_none() && *expected != ExpectedInput::Nothing {
        let keys = if collector.has_partial_input() { "" } else { inputs.next().unwrap_or_default() };
        collector.prompt_finished();
        for key in keys.chars().filter_map(DtmfDigit::parse) {
            // Digits after a complete input are buffered as type-ahead for the next prompt.
            let complete = collector.push_digit(key, Some(expected));
            answer = answer.or(complete);
        }
        answer = answer.or_else(|| collector.on_timeout(expected));
    }
    answer.unwrap_or(CollectedInput::Answer(IvrInput::NoInput))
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
    fn trace(name: &str, keys: &str, is_open: bool) -> String {
        let audio = include_bytes!("../../../demo/hello.wav");
        let files = ["menu.wav", "hello.wav", "order.wav", "code.wav", "again.wav"];
        let files = files.map(|name| (name.to_owned(), audio.to_vec()));
        let site = crate::read("site.toml", SITE, &BTreeMap::from(files));
        let site = site.expect("valid").site;
        let script = find_script(&site, name).expect(name);
        let lookup = |query: &SimulatedLookup| {
            let key = match query {
                SimulatedLookup::Value(request) => request.key.as_str(),
                SimulatedLookup::SecureDtmf(request) => request.key.reveal(),
            };
            match key {
                "+491" | "+491/4711" => IvrInput::Found([("state".to_owned(), "sent".to_owned())].into()),
                "+492" | "+492/4711" => IvrInput::NoInput,
                _ => IvrInput::NotFound,
            }
        };
        let (number, keys) = keys.split_once(' ').unwrap_or(("", keys));
        let caller = SimulatedCaller {
            bot: Default::default(),
            data: Default::default(),
            number: Some(number.to_owned()),
            keys: keys.to_owned(),
            is_silent: number == "silent",
        };
        let result = simulate(&site, script, caller, (&|_| is_open, &lookup));
        let steps = result.steps.iter().map(|step| {
            if let Some(lookup_result) = &step.lookup {
                assert_eq!(step.prompt, "silence", "{lookup_result}");
                return format!("{lookup_result}, ");
            }
            let input = step.input.as_deref().unwrap_or("-");
            let invalid_mark = if step.invalid { "?" } else { "" };
            format!("{} {input}{invalid_mark}, ", step.prompt.trim_end_matches(".wav"))
        });
        let steps: String = steps.collect();
        format!("{steps}{}", result.destination)
    }

    #[test]
    fn simulated_dtmf_follows_ivr_routing() {
        for (name, keys, expected) in [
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
            assert_eq!(trace(name, keys, true), expected, "{name} {keys}");
        }
        let closed = "hello -, order 123456, code secret, hang_up";
        assert_eq!(trace("order", "123456,4711", false), closed);
    }
}
