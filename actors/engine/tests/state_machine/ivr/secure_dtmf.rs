//! Secure DTMF capture: an agent requests digits mid-call and learns only whether they were valid.

use strowger_model::call::Disposition;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::segment::SegmentKind;
use strowger_model::command::{Action, Command, Observation, Rejection, Reply};
use strowger_model::desktop::notes::{SecureDtmfOutcome, WrapUpSummary};
use strowger_model::ids::{AgentId, BlobId, CallId, LegId, QueueName};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::secure_dtmf::SecureDtmfVerdict;
use strowger_model::ivr::flow::{ExpectedInput, IvrInput};
use strowger_model::limits;
use strowger_model::site::{RecordRule, SecureDtmfCheck, SecureDtmfLookup, SecureDtmfSpec, Site};

use crate::harness::{World, expect_rejection, held, site};
use crate::pbx::consult::dial_in_call;
use crate::pbx::transfer::{establish_call, hang_up, leg_audio, phones};

/// The feature code that starts card number capture.
pub const CODE: &str = "*6";

const CARD_PROMPT: BlobId = BlobId([60; 32]);

/// The last digit is a Luhn check digit.
const VALID_CARD: &str = "79927398713";
const INVALID_CARD: &str = "79927398710";

fn card_spec() -> SecureDtmfSpec {
    SecureDtmfSpec {
        title: "Card number".to_string(),
        prompt: CARD_PROMPT,
        check: SecureDtmfCheck { min: 8, max: 19, has_check_digit: true, lookup: None },
        tries: 2,
        code: CODE.to_string(),
        ..SecureDtmfSpec::default()
    }
}

/// Enables card number capture.
pub fn add_card_capture(site: &mut Site) {
    site.desktop.secrets.insert("card".to_string(), card_spec());
}

/// Dials the feature code from one of the call's legs.
pub fn dial_capture_code(world: &mut World, call: CallId, leg: u8) {
    let legs = world.row(call).legs;
    if let Some(leg) = legs.get(usize::from(leg) % legs.len().max(1)) {
        let (leg, digits) = (leg.id, CODE.to_string());
        world.observe(call, vec![Observation::Dialled { leg, digits }]);
    }
}

/// Sets up a recorded call between a caller and Amy. Returns the call, the caller's leg and Amy's leg.
fn connected_call(spec: SecureDtmfSpec) -> (World, CallId, LegId, LegId) {
    let mut site = site();
    site.desktop.secrets.insert("card".to_string(), spec);
    connected_call_with_site(site)
}

fn connected_call_with_site(mut site: Site) -> (World, CallId, LegId, LegId) {
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("configured queue").record = Some(RecordRule::Always);
    let mut world = World::with_site(site);
    world.register("1001", "desk", 36_000);
    world.sign_in("amy");
    let call = world.call("+4930555", "4008");
    world.agent_answers(call);
    world.advance(10_000);
    let (caller, amy) = (world.caller_leg(call), world.far_leg(call));
    (world, call, caller, amy)
}

fn capture_action(call: CallId, capture: Option<&str>) -> Action {
    Action::CaptureSecureDtmf { call, secret: capture.map(str::to_string), agent: Some(AgentId::from("amy")) }
}

fn answer_prompt(world: &mut World, call: CallId, answer: IvrInput) {
    let row = world.row(call);
    let (prompt, _) = row.prompt().expect("a prompt is active");
    let answered = Observation::MenuAnswered { leg: row.prompted_leg().expect("a prompt is active"), prompt, answer };
    world.observe(call, vec![answered]);
    world.run();
}

/// Validates `digits` against the active capture.
fn verdict(world: &World, call: CallId, digits: &str) -> SecureDtmfVerdict {
    let expected = world.state(|state| state.expected_input(&state.calls[&call]));
    match expected {
        Some(ExpectedInput::SecureDtmf(check)) => check.validate(&digits.to_string().into()),
        other => panic!("expected secret input, got {other:?}"),
    }
}

fn enter_digits(world: &mut World, call: CallId, digits: &str) {
    let answer = match verdict(world, call, digits) {
        _ if digits.is_empty() => IvrInput::NoInput,
        SecureDtmfVerdict::Final(answer) => answer,
        SecureDtmfVerdict::NeedsLookup(request) => panic!("unexpected lookup {request:?}"),
    };
    answer_prompt(world, call, answer);
}

#[test]
fn agent_learns_only_whether_secure_digits_are_valid() {
    let cases: [(&[&str], SecureDtmfOutcome); 4] = [
        (&[VALID_CARD], SecureDtmfOutcome::Valid),
        (&[INVALID_CARD, VALID_CARD], SecureDtmfOutcome::Valid),
        (&["", INVALID_CARD], SecureDtmfOutcome::Invalid),
        (&["", ""], SecureDtmfOutcome::Missing),
    ];
    for (attempts, outcome) in cases {
        for by_phone in [true, false] {
            let (mut world, call, caller, amy) = connected_call(card_spec());
            let recorded = world.observed[&call].recorded_legs.clone();
            assert!(recorded.is_some(), "the call is recorded");
            if by_phone {
                dial_in_call(&mut world, call, amy, CODE);
            } else {
                assert_eq!(world.act(capture_action(call, None)), Reply::Done);
                world.run();
            }
            for digits in attempts {
                let (prompt, _) = world.row(call).prompt().expect("the caller is prompted");
                let prompt_audio = Audio::MenuPrompt(CARD_PROMPT, prompt);
                assert_eq!(leg_audio(&world, call, caller), prompt_audio);
                assert!(matches!(leg_audio(&world, call, amy), Audio::Music(_)));
                assert_eq!(world.observed[&call].recorded_legs, None, "nothing is recorded");
                world.advance(5_000);
                enter_digits(&mut world, call, digits);
            }
            assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(amy));
            assert_eq!(leg_audio(&world, call, amy), Audio::Bridge(caller));
            assert_eq!(world.observed[&call].recorded_legs, recorded, "recording resumes automatically");
            hang_up(&mut world, call, caller);
            let cdr = world.cdr(call);
            let captures = cdr.summary.secure_captures.iter();
            let captures = captures.map(|capture| (capture.secret.as_str(), capture.outcome, capture.agent.as_ref()));
            let amy = AgentId::from("amy");
            let expected = [("Card number", outcome, Some(&amy))];
            assert_eq!(captures.collect::<Vec<_>>(), expected);
            let talk_segments = cdr.segments.iter();
            let talk_segments = talk_segments.filter(|segment| segment.kind == SegmentKind::Talk).count();
            assert_eq!(talk_segments, 1, "a single talk segment: {:?}", cdr.segments);
        }
    }
}

#[test]
fn secure_digits_are_verified_by_lookup() {
    let mut spec = card_spec();
    spec.check.lookup =
        Some(SecureDtmfLookup { lookup: "pins".into(), key: "{caller}/{digits}".to_string(), timeout_ms: 3_000 });
    let (mut world, call, _, amy) = connected_call(spec);
    for (answer, outcome) in [
        (IvrInput::Code { is_valid: true }, SecureDtmfOutcome::Valid),
        // No retry, since the lookup would time out again.
        (IvrInput::Unchecked, SecureDtmfOutcome::Unchecked),
    ] {
        dial_in_call(&mut world, call, amy, CODE);
        let wrong = SecureDtmfVerdict::Final(IvrInput::Code { is_valid: false });
        assert_eq!(verdict(&world, call, INVALID_CARD), wrong, "rejected without a lookup");
        match verdict(&world, call, VALID_CARD) {
            SecureDtmfVerdict::NeedsLookup(request) => {
                assert_eq!(request.key.reveal(), format!("+4930555/{VALID_CARD}"));
            }
            unexpected @ SecureDtmfVerdict::Final(_) => panic!("{unexpected:?}"),
        }
        answer_prompt(&mut world, call, answer);
        assert_eq!(world.call_state(call), "bridged");
        let last = world.row(call).summary.secure_captures.pop();
        assert_eq!(last.map(|capture| capture.outcome), Some(outcome));
    }
}

fn outcomes(summary: &WrapUpSummary) -> Vec<SecureDtmfOutcome> {
    summary.secure_captures.iter().map(|capture| capture.outcome).collect()
}

#[test]
fn capture_ends_on_cancel_or_hangup() {
    let unfinished = [SecureDtmfOutcome::Unfinished];
    for ended_by in ["code", "command", "caller", "agent"] {
        let (mut world, call, caller, amy) = connected_call(card_spec());
        dial_in_call(&mut world, call, amy, CODE);
        let prompt = world.row(call).prompt();
        match ended_by {
            "code" => dial_in_call(&mut world, call, amy, CODE),
            "command" => {
                assert_eq!(world.act(Action::Reconnect { call }), Reply::Done);
                world.run();
            }
            "caller" => hang_up(&mut world, call, caller),
            _ => hang_up(&mut world, call, amy),
        }
        if matches!(ended_by, "caller" | "agent") {
            assert!(!world.is_live(call), "{ended_by}");
            let cdr = world.cdr(call);
            assert_eq!(cdr.disposition, Disposition::Answered, "{ended_by}");
            assert_eq!(cdr.talk_ms, 10_000, "{ended_by}");
            assert_eq!(outcomes(&cdr.summary), unfinished, "{ended_by}");
            continue;
        }
        assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(amy), "{ended_by}");
        // Digits still in flight are ignored.
        let late = Observation::MenuAnswered {
            leg: caller,
            prompt: prompt.expect("the caller was prompted").0,
            answer: IvrInput::Code { is_valid: true },
        };
        world.observe(call, vec![late]);
        assert_eq!(world.call_state(call), "bridged", "{ended_by}");
        assert_eq!(outcomes(&world.row(call).summary), unfinished, "{ended_by}");
        dial_in_call(&mut world, call, amy, CODE);
        enter_digits(&mut world, call, VALID_CARD);
        let both = [SecureDtmfOutcome::Unfinished, SecureDtmfOutcome::Valid];
        assert_eq!(outcomes(&world.row(call).summary), both, "{ended_by}");
    }
}

#[test]
fn only_internal_parties_can_start_a_capture() {
    let (mut world, call, caller, amy) = connected_call(card_spec());
    dial_in_call(&mut world, call, caller, CODE);
    assert_eq!(world.call_state(call), "bridged", "the caller cannot start a capture");
    let reply = world.act(capture_action(call, Some("pin")));
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)));
    world.observe(call, vec![held(caller, true)]);
    world.run();
    let reply = world.act(capture_action(call, None));
    let is_refused = matches!(expect_rejection(&reply), Rejection::Conflict(_));
    assert!(is_refused, "a caller on hold cannot hear the prompt");
    world.observe(call, vec![held(caller, false)]);
    world.run();
    dial_in_call(&mut world, call, amy, CODE);
    let reply = world.act(capture_action(call, None));
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "a capture is already running");
    // The feature code is ignored unless the site configures a capture.
    let mut world = phones();
    let (call, _, callee) = establish_call(&mut world, "1001", "1002");
    dial_in_call(&mut world, call, callee, CODE);
    assert_eq!(world.call_state(call), "bridged");
    let reply = world.act(Action::CaptureSecureDtmf { call, secret: None, agent: None });
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
}

#[test]
fn result_tone_ends_after_a_timeout() {
    let (mut world, call, _, amy) = connected_call(card_spec());
    dial_in_call(&mut world, call, amy, CODE);
    let row = world.row(call);
    let answered = Observation::MenuAnswered {
        leg: row.prompted_leg().expect("the caller is prompted"),
        prompt: row.prompt().expect("the caller is prompted").0,
        answer: IvrInput::Code { is_valid: true },
    };
    // The owner never reports the end of the tone.
    world.observe(call, vec![answered]);
    assert_eq!(world.call_state(call), "held");
    world.now += limits::SECURE_DTMF_TONE_MS;
    world.propose(Command::Tick);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn secure_digits_do_not_opt_out_of_recording() {
    let mut site = site();
    add_card_capture(&mut site);
    site.recordings.notice = Some(BlobId([9; 32]));
    site.recordings.opt_out_digit = DtmfDigit::parse('9');
    let (mut world, call, _, amy) = connected_call_with_site(site);
    let nine = DtmfDigit::parse('9').expect("valid DTMF digit");
    let accepts_opt_out = |world: &World| world.state(|state| state.accepts_dtmf(&state.calls[&call], nine));
    assert!(accepts_opt_out(&world), "while bridged");
    dial_in_call(&mut world, call, amy, CODE);
    assert!(!accepts_opt_out(&world));
}

#[test]
fn hold_during_capture_takes_effect_afterwards() {
    let (mut world, call, _, amy) = connected_call(card_spec());
    dial_in_call(&mut world, call, amy, CODE);
    world.observe(call, vec![held(amy, true)]);
    world.run();
    enter_digits(&mut world, call, VALID_CARD);
    // Amy's phone is on hold, so the result tone is not played and the capture ends only on the timeout.
    world.advance(limits::SECURE_DTMF_TONE_MS);
    let row = world.row(call);
    assert_eq!(row.secure_dtmf_requester(), None, "the capture is over");
    assert!(row.held_since.is_some(), "the caller is on hold");
}
