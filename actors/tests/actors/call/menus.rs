//! IVR menus and flows: the actor collects DTMF and commits completed inputs.

use std::time::Duration;

use strowger_actors::ports::LegEvent;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Command, SiteApply};
use strowger_model::ids::{BlobId, CallId, Extension, FlowName};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{
    CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, LookupStep, MenuSpec, NumberSpec, Prompt, Script,
    SecureDtmfCheck, SecureDtmfLookup, Site, Target,
};

use super::fake_legs::{HANGING_KEY, PIN};
use super::{Fixture, answer, site};

const MENU: BlobId = BlobId([21; 32]);

fn prompt(audio: BlobId) -> Prompt {
    Prompt { audio, file: String::new(), text: None }
}

/// A flow at 5001 that collects up to four digits, then routes to a menu.
pub fn flow_site() -> Site {
    let mut site = site::site();
    let collect = CollectSpec {
        accept: Vec::new(),
        prompt: prompt(BlobId([20; 32])),
        digits: DigitRule::Any { min: 1, max: 4, into: String::from("order") },
        wait_ms: 5_000,
        tries: 2,
        otherwise: IvrTarget::HangUp,
    };
    let menu = Target::Script(Script::Menu("main".into()));
    let steps = vec![FlowStep::Collect(collect), FlowStep::Go(IvrTarget::To(menu))];
    site.flows.insert("order".into(), FlowSpec::new(steps));
    let device = Target::Extension(Extension::from("1090"));
    let digit = DtmfDigit::parse('1').expect("valid DTMF digit");
    let menu = MenuSpec { prompt: prompt(MENU), keys: [(digit, IvrTarget::To(device))].into(), ..MenuSpec::default() };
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

fn dtmf(digit: char) -> LegEvent {
    LegEvent::Dtmf(DtmfDigit::parse(digit).expect("valid DTMF digit"))
}

fn committed_inputs(fixture: &Fixture, call: CallId) -> Vec<String> {
    let state = fixture.cluster.state();
    let state = state.read();
    let sessions = state.calls[&call].menus.iter();
    sessions.flat_map(|session| session.inputs.clone()).collect()
}

/// The current prompt number, and the digits committed for it.
fn prompt_state(fixture: &Fixture, call: CallId) -> (u32, String) {
    let state = fixture.cluster.state();
    let state = state.read();
    let ivr = state.calls[&call].ivr();
    let ivr = ivr.expect("the caller is in a menu or flow");
    (ivr.run.prompt, ivr.digits.clone())
}

async fn wait_until(condition: impl Fn() -> bool) {
    let waiting = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let waited = tokio::time::timeout(Duration::from_secs(1), waiting).await;
    assert!(waited.is_ok(), "condition not met within a second");
}

#[tokio::test(start_paused = true)]
async fn input_completes_on_a_digit_or_a_timeout() {
    let mut fixture = Fixture::with(flow_site()).await;
    let (call, caller) = fixture.call("5001").await;
    let c = caller.n();
    let (play_menu, stop_menu) = (format!("hear {c} menu"), format!("hear {c} silence"));
    fixture.expect(&[&format!("build_answer {c}")]).await;
    fixture.event(call, caller, answer());
    fixture.expect(&[&format!("answer {c}"), &play_menu]).await;
    // The first digit interrupts the prompt, and the inter-digit timeout completes the input.
    fixture.event(call, caller, dtmf('4'));
    fixture.event(call, caller, dtmf('2'));
    fixture.expect(&[&stop_menu]).await;
    assert!(committed_inputs(&fixture, call).is_empty(), "more digits may follow");
    wait_until(|| prompt_state(&fixture, call) == (1, String::from("42"))).await;
    // `*` does not restart the inter-digit timeout.
    let typed_at = tokio::time::Instant::now();
    tokio::time::sleep(Duration::from_secs(2)).await;
    fixture.event(call, caller, dtmf('*'));
    fixture.expect(&[&play_menu]).await;
    assert!(typed_at.elapsed() < Duration::from_secs(4));
    assert_eq!(committed_inputs(&fixture, call), ["42"]);
    // The menu prompt repeats when there is no input.
    let menu = Audio::MenuPrompt(MENU, 2);
    fixture.event(call, caller, LegEvent::Played(menu));
    fixture.expect(&[&stop_menu, &play_menu]).await;
    fixture.event(call, caller, dtmf('1'));
    while fixture.cluster.state().read().calls[&call].ivr().is_some() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(committed_inputs(&fixture, call), ["42", "1"]);
}

#[tokio::test(start_paused = true)]
async fn endless_dtmf_does_not_flood_the_log() {
    let mut site = flow_site();
    let order = FlowName::from("order");
    let loop_target = Target::Script(Script::Flow(order.clone()));
    let steps = vec![site.flows[&order].steps[0].clone(), FlowStep::Go(IvrTarget::To(loop_target))];
    site.flows.insert(order, FlowSpec::new(steps));
    let mut fixture = Fixture::with(site).await;
    let (call, caller) = fixture.call("5001").await;
    let c = caller.n();
    fixture.expect(&[&format!("build_answer {c}")]).await;
    fixture.event(call, caller, answer());
    let play_menu = format!("hear {c} menu");
    fixture.expect(&[&format!("answer {c}"), &play_menu]).await;
    for prompt in 1..=60 {
        for _ in 0..4 {
            fixture.event(call, caller, dtmf('1'));
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        wait_until(|| prompt_state(&fixture, call) == (prompt + 1, String::new())).await;
    }
    fixture.event(call, caller, dtmf('1'));
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(prompt_state(&fixture, call), (61, String::new()));
}

#[tokio::test(start_paused = true)]
async fn secure_digits_are_checked_and_never_committed() {
    let mut site = flow_site();
    let order = site.flows.get_mut(&FlowName::from("order"));
    let step = order.and_then(|order| order.steps.first_mut());
    let Some(FlowStep::Collect(collect)) = step else {
        panic!("the first step collects digits");
    };
    collect.digits = DigitRule::Checked(SecureDtmfCheck {
        min: 4,
        max: 4,
        has_check_digit: false,
        lookup: Some(SecureDtmfLookup { lookup: "pins".into(), key: String::from("{digits}"), timeout_ms: 800 }),
    });
    let mut fixture = Fixture::with(site).await;
    let (call, caller) = fixture.call("5001").await;
    let c = caller.n();
    let (play_menu, stop_menu) = (format!("hear {c} menu"), format!("hear {c} silence"));
    fixture.expect(&[&format!("build_answer {c}")]).await;
    fixture.event(call, caller, answer());
    fixture.expect(&[&format!("answer {c}"), &play_menu]).await;
    // The first PIN is wrong, so the prompt repeats. The second one reaches the menu.
    for pin in ["4712", PIN] {
        for digit in pin.chars() {
            fixture.event(call, caller, dtmf(digit));
        }
        fixture.expect(&[&stop_menu, "check pins"]).await;
        fixture.expect(&[&play_menu]).await;
    }
    assert_eq!(prompt_state(&fixture, call), (3, String::new()));
    assert!(committed_inputs(&fixture, call).is_empty());
    let replica = fixture.cluster.replica.lock();
    let replica = replica.expect("lock not poisoned");
    for table in Table::ALL {
        for (_, row) in replica.0.rows.scan(table, &[], None, 1_000) {
            let has_pin = row.windows(PIN.len()).any(|part| part == PIN.as_bytes());
            assert!(!has_pin, "a row of {}", table.name());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn hung_lookup_times_out() {
    let mut site = flow_site();
    let lookup_step = |key: &str| {
        FlowStep::Lookup(LookupStep {
            lookup: "orders".into(),
            key: key.to_owned(),
            timeout_ms: 800,
            otherwise: IvrTarget::To(Target::Script(Script::Menu("main".into()))),
            unknown: None,
        })
    };
    let steps = vec![lookup_step("{caller}"), lookup_step(HANGING_KEY), FlowStep::Go(IvrTarget::HangUp)];
    site.flows.insert("order".into(), FlowSpec::new(steps));
    let mut fixture = Fixture::with(site).await;
    let (_, caller) = fixture.call("5001").await;
    // The first lookup returns immediately.
    fixture.expect(&["look up 1001"]).await;
    fixture.expect(&["look up hangs"]).await;
    let requested_at = tokio::time::Instant::now();
    let build_answer = format!("build_answer {}", caller.n());
    fixture.expect(&[&build_answer]).await;
    let waited = requested_at.elapsed();
    let allowed = Duration::from_millis(790)..Duration::from_millis(900);
    assert!(allowed.contains(&waited), "{waited:?}");
}

#[tokio::test(start_paused = true)]
async fn direct_dial_waits_only_while_the_input_is_ambiguous() {
    for (digits, waits) in [("1", true), ("1#", false), ("1090", false)] {
        let mut site = flow_site();
        let attendant = &mut site.menus.entry("main".into()).or_default().attendant;
        (attendant.direct_dial, attendant.digit_timeout_ms) = (true, 5_000);
        let mut fixture = Fixture::new().await;
        fixture.commit(&Command::RaiseLevel { level: 3 });
        fixture.commit(&Command::SiteApply(SiteApply {
            site: site.into(),
            text: String::new(),
            base: 1,
            times: Vec::new(),
            secrets: Vec::new(),
        }));
        let (call, caller) = fixture.call("5001").await;
        let c = caller.n();
        fixture.expect(&[&format!("build_answer {c}")]).await;
        fixture.event(call, caller, answer());
        fixture.expect(&[&format!("answer {c}"), &format!("hear {c} menu")]).await;
        for digit in "4711".chars().chain(digits.chars()) {
            fixture.event(call, caller, dtmf(digit));
        }
        if waits {
            tokio::time::sleep(Duration::from_millis(4_500)).await;
            assert_eq!(prompt_state(&fixture, call), (2, String::from("1")));
        }
        wait_until(|| committed_inputs(&fixture, call) == ["4711", digits.trim_end_matches('#')]).await;
    }
}
