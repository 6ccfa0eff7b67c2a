//! IVR menus and flows: the actor collects DTMF and commits completed inputs.

use std::time::Duration;

use strowger_actors::ports::LegEvent;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Command, SiteApply};
use strowger_model::ids::{BlobId, CallId, Extension, FlowName};
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{
    CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, LookupStep, MenuSpec, NumberSpec, Prompt, Script,
    SecureDtmfCheck, SecureDtmfLookup, Site, Target,
};

use super::told::{HANGS, PIN};
use super::{Bench, answer, site};

const MENU: BlobId = BlobId([21; 32]);

fn prompt(sound: BlobId) -> Prompt {
    Prompt { sound, file: String::new(), text: None }
}

/// A flow at 5001 that collects up to four digits, then routes to a menu.
pub fn flow() -> Site {
    let mut site = site::site();
    let ask = CollectSpec {
        accept: Vec::new(),
        prompt: prompt(BlobId([20; 32])),
        digits: DigitRule::Any { least: 1, most: 4, into: String::from("order") },
        wait_ms: 5_000,
        tries: 2,
        otherwise: IvrTarget::HangUp,
    };
    let menu = Target::Script(Script::Menu("main".into()));
    let steps = vec![FlowStep::Ask(ask), FlowStep::Go(IvrTarget::To(menu))];
    site.flows.insert("order".into(), FlowSpec::new(steps));
    let device = Target::Extension(Extension::from("1090"));
    let key = DtmfDigit::parse('1').expect("valid DTMF digit");
    let menu = MenuSpec { prompt: prompt(MENU), keys: [(key, IvrTarget::To(device))].into(), ..MenuSpec::default() };
    site.menus.insert("main".into(), menu);
    let number = NumberSpec {
        target: Target::Script(Script::Flow("order".into())),
        public: true,
        greeting: None,
        hours: None,
        record: None,
        alerting: Default::default(),
    };
    site.numbers.insert(String::from("5001"), number);
    site
}

fn pressed(key: char) -> LegEvent {
    LegEvent::Key(DtmfDigit::parse(key).expect("valid DTMF digit"))
}

fn chosen(bench: &Bench, call: CallId) -> Vec<String> {
    let state = bench.exchange.state();
    let state = state.read();
    let visits = state.calls[&call].menus.iter();
    visits.flat_map(|visit| visit.keys.clone()).collect()
}

/// The current prompt number, and the digits committed for it.
fn asked(bench: &Bench, call: CallId) -> (u32, String) {
    let state = bench.exchange.state();
    let state = state.read();
    let guided = state.calls[&call].ivr();
    let guided = guided.expect("the caller is in a menu or flow");
    (guided.run.prompt, guided.typed.clone())
}

async fn soon(is_so: impl Fn() -> bool) {
    let waiting = async {
        while !is_so() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let waited = tokio::time::timeout(Duration::from_secs(1), waiting).await;
    assert!(waited.is_ok(), "condition not met within a second");
}

#[tokio::test(start_paused = true)]
async fn answers_are_complete_by_keys_and_pauses() {
    let mut bench = Bench::with(flow()).await;
    let (call, caller) = bench.call("5001").await;
    let c = caller.n();
    let (plays, stops) = (format!("hear {c} menu"), format!("hear {c} silence"));
    bench.expect(&[&format!("build_answer {c}")]).await;
    bench.event(call, caller, answer());
    bench.expect(&[&format!("answer {c}"), &plays]).await;
    // The first digit interrupts the prompt, and the inter-digit timeout completes the input.
    bench.event(call, caller, pressed('4'));
    bench.event(call, caller, pressed('2'));
    bench.expect(&[&stops]).await;
    assert!(chosen(&bench, call).is_empty(), "more digits may follow");
    soon(|| asked(&bench, call) == (1, String::from("42"))).await;
    // `*` does not restart the inter-digit timeout.
    let typed_at = tokio::time::Instant::now();
    tokio::time::sleep(Duration::from_secs(2)).await;
    bench.event(call, caller, pressed('*'));
    bench.expect(&[&plays]).await;
    assert!(typed_at.elapsed() < Duration::from_secs(4));
    assert_eq!(chosen(&bench, call), ["42"]);
    // The menu prompt repeats when there is no input.
    let menu = Audio::MenuPrompt(MENU, 2);
    bench.event(call, caller, LegEvent::Played(menu));
    bench.expect(&[&stops, &plays]).await;
    bench.event(call, caller, pressed('1'));
    while bench.exchange.state().read().calls[&call].ivr().is_some() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(chosen(&bench, call), ["42", "1"]);
}

#[tokio::test(start_paused = true)]
async fn machine_that_types_without_end_does_not_fill_the_log() {
    let mut site = flow();
    let order = FlowName::from("order");
    let again = Target::Script(Script::Flow(order.clone()));
    let steps = vec![site.flows[&order].steps[0].clone(), FlowStep::Go(IvrTarget::To(again))];
    site.flows.insert(order, FlowSpec::new(steps));
    let mut bench = Bench::with(site).await;
    let (call, caller) = bench.call("5001").await;
    let c = caller.n();
    bench.expect(&[&format!("build_answer {c}")]).await;
    bench.event(call, caller, answer());
    let plays = format!("hear {c} menu");
    bench.expect(&[&format!("answer {c}"), &plays]).await;
    for prompt in 1..=60 {
        for _ in 0..4 {
            bench.event(call, caller, pressed('1'));
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        soon(|| asked(&bench, call) == (prompt + 1, String::new())).await;
    }
    bench.event(call, caller, pressed('1'));
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(asked(&bench, call), (61, String::new()));
}

#[tokio::test(start_paused = true)]
async fn secret_digits_are_checked_and_never_committed() {
    let mut site = flow();
    let order = site.flows.get_mut(&FlowName::from("order"));
    let step = order.and_then(|order| order.steps.first_mut());
    let Some(FlowStep::Ask(ask)) = step else {
        panic!("the first step collects digits");
    };
    ask.digits = DigitRule::Checked(SecureDtmfCheck {
        least: 4,
        most: 4,
        has_check_digit: false,
        look_up: Some(SecureDtmfLookup { look_up: "pins".into(), key: String::from("{digits}"), timeout_ms: 800 }),
    });
    let mut bench = Bench::with(site).await;
    let (call, caller) = bench.call("5001").await;
    let c = caller.n();
    let (plays, stops) = (format!("hear {c} menu"), format!("hear {c} silence"));
    bench.expect(&[&format!("build_answer {c}")]).await;
    bench.event(call, caller, answer());
    bench.expect(&[&format!("answer {c}"), &plays]).await;
    // The first PIN is wrong, so the prompt repeats. The second one reaches the menu.
    for pin in ["4712", PIN] {
        for key in pin.chars() {
            bench.event(call, caller, pressed(key));
        }
        bench.expect(&[&stops, "check pins"]).await;
        bench.expect(&[&plays]).await;
    }
    assert_eq!(asked(&bench, call), (3, String::new()));
    assert!(chosen(&bench, call).is_empty());
    let copy = bench.exchange.copy.lock();
    let copy = copy.expect("lock not poisoned");
    for table in Table::ALL {
        for (_, row) in copy.0.rows.scan(table, &[], None, 1_000) {
            let has_pin = row.windows(PIN.len()).any(|part| part == PIN.as_bytes());
            assert!(!has_pin, "a row of {}", table.name());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn look_up_that_hangs_delays_the_call_no_longer_than_allowed() {
    let mut site = flow();
    let look_up = |key: &str| {
        FlowStep::LookUp(LookupStep {
            look_up: "orders".into(),
            key: key.to_owned(),
            timeout_ms: 800,
            otherwise: IvrTarget::To(Target::Script(Script::Menu("main".into()))),
            unknown: None,
        })
    };
    let steps = vec![look_up("{caller}"), look_up(HANGS), FlowStep::Go(IvrTarget::HangUp)];
    site.flows.insert("order".into(), FlowSpec::new(steps));
    let mut bench = Bench::with(site).await;
    let (_, caller) = bench.call("5001").await;
    // The first lookup returns immediately.
    bench.expect(&["look up 1001"]).await;
    bench.expect(&["look up hangs"]).await;
    let asked_at = tokio::time::Instant::now();
    let prepares = format!("build_answer {}", caller.n());
    bench.expect(&[&prepares]).await;
    let waited = asked_at.elapsed();
    let allowed = Duration::from_millis(790)..Duration::from_millis(900);
    assert!(allowed.contains(&waited), "{waited:?}");
}

#[tokio::test(start_paused = true)]
async fn direct_dial_waits_only_while_the_input_is_ambiguous() {
    for (keys, waits) in [("1", true), ("1#", false), ("1090", false)] {
        let mut site = flow();
        let attendant = &mut site.menus.entry("main".into()).or_default().attendant;
        (attendant.direct_dial, attendant.digit_timeout_ms) = (true, 5_000);
        let mut bench = Bench::new().await;
        bench.commit(&Command::Raise { level: 3 });
        bench.commit(&Command::SiteApply(SiteApply {
            site: site.into(),
            text: String::new(),
            base: 1,
            times: Vec::new(),
            secrets: Vec::new(),
        }));
        let (call, caller) = bench.call("5001").await;
        let c = caller.n();
        bench.expect(&[&format!("build_answer {c}")]).await;
        bench.event(call, caller, answer());
        bench.expect(&[&format!("answer {c}"), &format!("hear {c} menu")]).await;
        for key in "4711".chars().chain(keys.chars()) {
            bench.event(call, caller, pressed(key));
        }
        if waits {
            tokio::time::sleep(Duration::from_millis(4_500)).await;
            assert_eq!(asked(&bench, call), (2, String::from("1")));
        }
        soon(|| chosen(&bench, call) == ["4711", keys.trim_end_matches('#')]).await;
    }
}
