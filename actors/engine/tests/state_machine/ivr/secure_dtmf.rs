//! Secure DTMF capture: an agent requests digits mid-call and learns only whether they were valid.

use strowger_model::call::Disposition;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::segment::SegmentKind;
use strowger_model::command::{Action, Command, Observation, Rejection, Reply};
use strowger_model::desktop::notes::{SecureDtmfOutcome, WrapUpSummary};
use strowger_model::ids::{AgentId, BlobId, CallId, LegId, QueueName};
use strowger_model::ivr::flow::secure_dtmf::SecretVerdict;
use strowger_model::ivr::flow::{ExpectedInput, MenuAnswer};
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::limits;
use strowger_model::site::{RecordRule, SecureDtmfCheck, SecureDtmfLookup, SecureDtmfSpec, Site};

use crate::harness::{World, held, refusal, site};
use crate::pbx::consult::dials;
use crate::pbx::transfer::{hangs_up, hears, phones, talk};

/// The feature code that starts card number capture.
pub const CODE: &str = "*6";

const QUESTION: BlobId = BlobId([60; 32]);

/// The last digit is a Luhn check digit.
const RIGHT: &str = "79927398713";
const WRONG: &str = "79927398710";

fn card() -> SecureDtmfSpec {
    SecureDtmfSpec {
        title: "Card number".to_string(),
        sound: QUESTION,
        check: SecureDtmfCheck { least: 8, most: 19, has_check_digit: true, look_up: None },
        tries: 2,
        code: CODE.to_string(),
        ..SecureDtmfSpec::default()
    }
}

/// Enables card number capture.
pub fn add_card(site: &mut Site) {
    site.workplace.secrets.insert("card".to_string(), card());
}

/// Dials the feature code from one of the call's legs.
pub fn asks(world: &mut World, call: CallId, leg: u8) {
    let legs = world.row(call).legs;
    if let Some(leg) = legs.get(usize::from(leg) % legs.len().max(1)) {
        let (leg, digits) = (leg.id, CODE.to_string());
        world.observe(call, vec![Observation::Dialled { leg, digits }]);
    }
}

/// Sets up a recorded call between a caller and Amy. Returns the call, the caller's leg and Amy's leg.
fn served(spec: SecureDtmfSpec) -> (World, CallId, LegId, LegId) {
    let mut site = site();
    site.workplace.secrets.insert("card".to_string(), spec);
    served_at(site)
}

fn served_at(mut site: Site) -> (World, CallId, LegId, LegId) {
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

fn by_command(call: CallId, secret: Option<&str>) -> Action {
    Action::AskForSecret { call, secret: secret.map(str::to_string), agent: Some(AgentId::from("amy")) }
}

fn answers(world: &mut World, call: CallId, answer: MenuAnswer) {
    let row = world.row(call);
    let (prompt, _) = row.prompt().expect("a prompt is active");
    let answered = Observation::MenuAnswered { leg: row.prompted_leg().expect("a prompt is active"), prompt, answer };
    world.observe(call, vec![answered]);
    world.run();
}

/// Validates `digits` against the active capture.
fn judged(world: &World, call: CallId, digits: &str) -> SecretVerdict {
    let expects = world.state(|state| state.expected_input(&state.calls[&call]));
    match expects {
        Some(ExpectedInput::Secret(asked)) => asked.validate(&digits.to_string().into()),
        other => panic!("expected secret input, got {other:?}"),
    }
}

fn types(world: &mut World, call: CallId, digits: &str) {
    let answer = match judged(world, call, digits) {
        _ if digits.is_empty() => MenuAnswer::Silence,
        SecretVerdict::Known(answer) => answer,
        SecretVerdict::Asks(question) => panic!("unexpected lookup {question:?}"),
    };
    answers(world, call, answer);
}

#[test]
fn agents_learn_only_whether_secret_digits_are_right() {
    let ways: [(&[&str], SecureDtmfOutcome); 4] = [
        (&[RIGHT], SecureDtmfOutcome::Valid),
        (&[WRONG, RIGHT], SecureDtmfOutcome::Valid),
        (&["", WRONG], SecureDtmfOutcome::Invalid),
        (&["", ""], SecureDtmfOutcome::Missing),
    ];
    for (typed, outcome) in ways {
        for by_phone in [true, false] {
            let (mut world, call, caller, amy) = served(card());
            let tape = world.seen[&call].tape.clone();
            assert!(tape.is_some(), "the call is recorded");
            if by_phone {
                dials(&mut world, call, amy, CODE);
            } else {
                assert_eq!(world.act(by_command(call, None)), Reply::Done);
                world.run();
            }
            for digits in typed {
                let (prompt, _) = world.row(call).prompt().expect("the caller is prompted");
                let question = Audio::MenuPrompt(QUESTION, prompt);
                assert_eq!(hears(&world, call, caller), question);
                assert!(matches!(hears(&world, call, amy), Audio::Music(_)));
                assert_eq!(world.seen[&call].tape, None, "nothing is recorded");
                world.advance(5_000);
                types(&mut world, call, digits);
            }
            assert_eq!(hears(&world, call, caller), Audio::Bridge(amy));
            assert_eq!(hears(&world, call, amy), Audio::Bridge(caller));
            assert_eq!(world.seen[&call].tape, tape, "recording resumes automatically");
            hangs_up(&mut world, call, caller);
            let cdr = world.cdr(call);
            let given = cdr.summary.secrets.iter();
            let given = given.map(|one| (one.secret.as_str(), one.outcome, one.agent.as_ref()));
            let amy = AgentId::from("amy");
            let wanted = [("Card number", outcome, Some(&amy))];
            assert_eq!(given.collect::<Vec<_>>(), wanted);
            let talks = cdr.segments.iter();
            let talks = talks.filter(|one| one.kind == SegmentKind::Talk).count();
            assert_eq!(talks, 1, "a single talk segment: {:?}", cdr.segments);
        }
    }
}

#[test]
fn a_place_that_knows_the_customer_is_asked() {
    let mut spec = card();
    spec.check.look_up =
        Some(SecureDtmfLookup { look_up: "pins".into(), key: "{caller}/{digits}".to_string(), timeout_ms: 3_000 });
    let (mut world, call, _, amy) = served(spec);
    for (answer, outcome) in [
        (MenuAnswer::Code { is_right: true }, SecureDtmfOutcome::Valid),
        // No retry, since the lookup would time out again.
        (MenuAnswer::Unchecked, SecureDtmfOutcome::Unchecked),
    ] {
        dials(&mut world, call, amy, CODE);
        let wrong = SecretVerdict::Known(MenuAnswer::Code { is_right: false });
        assert_eq!(judged(&world, call, WRONG), wrong, "rejected without a lookup");
        match judged(&world, call, RIGHT) {
            SecretVerdict::Asks(question) => {
                assert_eq!(question.key.reveal(), format!("+4930555/{RIGHT}"));
            }
            known @ SecretVerdict::Known(_) => panic!("{known:?}"),
        }
        answers(&mut world, call, answer);
        assert_eq!(world.word(call), "bridged");
        let last = world.row(call).summary.secrets.pop();
        assert_eq!(last.map(|one| one.outcome), Some(outcome));
    }
}

fn outcomes(summary: &WrapUpSummary) -> Vec<SecureDtmfOutcome> {
    summary.secrets.iter().map(|one| one.outcome).collect()
}

#[test]
fn the_question_ends_when_it_is_taken_back_or_a_party_leaves() {
    let unfinished = [SecureDtmfOutcome::Unfinished];
    for way in ["code", "command", "caller", "agent"] {
        let (mut world, call, caller, amy) = served(card());
        dials(&mut world, call, amy, CODE);
        let prompt = world.row(call).prompt();
        match way {
            "code" => dials(&mut world, call, amy, CODE),
            "command" => {
                assert_eq!(world.act(Action::Reconnect { call }), Reply::Done);
                world.run();
            }
            "caller" => hangs_up(&mut world, call, caller),
            _ => hangs_up(&mut world, call, amy),
        }
        if matches!(way, "caller" | "agent") {
            assert!(!world.is_live(call), "{way}");
            let cdr = world.cdr(call);
            assert_eq!(cdr.disposition, Disposition::Answered, "{way}");
            assert_eq!(cdr.talk_ms, 10_000, "{way}");
            assert_eq!(outcomes(&cdr.summary), unfinished, "{way}");
            continue;
        }
        assert_eq!(hears(&world, call, caller), Audio::Bridge(amy), "{way}");
        // Digits still in flight are ignored.
        let late = Observation::MenuAnswered {
            leg: caller,
            prompt: prompt.expect("the caller was prompted").0,
            answer: MenuAnswer::Code { is_right: true },
        };
        world.observe(call, vec![late]);
        assert_eq!(world.word(call), "bridged", "{way}");
        assert_eq!(outcomes(&world.row(call).summary), unfinished, "{way}");
        dials(&mut world, call, amy, CODE);
        types(&mut world, call, RIGHT);
        let both = [SecureDtmfOutcome::Unfinished, SecureDtmfOutcome::Valid];
        assert_eq!(outcomes(&world.row(call).summary), both, "{way}");
    }
}

#[test]
fn only_people_of_the_house_ask_for_secret_digits() {
    let (mut world, call, caller, amy) = served(card());
    dials(&mut world, call, caller, CODE);
    assert_eq!(world.word(call), "bridged", "the caller cannot start a capture");
    let reply = world.act(by_command(call, Some("pin")));
    assert!(matches!(refusal(&reply), Rejection::NotFound(_)));
    world.observe(call, vec![held(caller, true)]);
    world.run();
    let reply = world.act(by_command(call, None));
    let is_refused = matches!(refusal(&reply), Rejection::Conflict(_));
    assert!(is_refused, "a caller on hold cannot hear the prompt");
    world.observe(call, vec![held(caller, false)]);
    world.run();
    dials(&mut world, call, amy, CODE);
    let reply = world.act(by_command(call, None));
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "a capture is already running");
    // The feature code is ignored unless the site configures a capture.
    let mut world = phones();
    let (call, _, called) = talk(&mut world, "1001", "1002");
    dials(&mut world, call, called, CODE);
    assert_eq!(world.word(call), "bridged");
    let reply = world.act(Action::AskForSecret { call, secret: None, agent: None });
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)));
}

#[test]
fn the_result_is_told_by_a_tone_that_ends() {
    let (mut world, call, _, amy) = served(card());
    dials(&mut world, call, amy, CODE);
    let row = world.row(call);
    let answered = Observation::MenuAnswered {
        leg: row.prompted_leg().expect("the caller is prompted"),
        prompt: row.prompt().expect("the caller is prompted").0,
        answer: MenuAnswer::Code { is_right: true },
    };
    // The owner never reports the end of the tone.
    world.observe(call, vec![answered]);
    assert_eq!(world.word(call), "held");
    world.now += limits::SECRET_TOLD_MS;
    world.propose(Command::Tick);
    assert_eq!(world.word(call), "bridged");
}

#[test]
fn secret_digits_do_not_refuse_the_recording() {
    let mut site = site();
    add_card(&mut site);
    site.recordings.notice = Some(BlobId([9; 32]));
    site.recordings.refuse_key = DtmfDigit::parse('9');
    let (mut world, call, _, amy) = served_at(site);
    let nine = DtmfDigit::parse('9').expect("valid DTMF digit");
    let means = |world: &World| world.state(|state| state.accepts_dtmf(&state.calls[&call], nine));
    assert!(means(&world), "while bridged");
    dials(&mut world, call, amy, CODE);
    assert!(!means(&world));
}

#[test]
fn a_hold_that_begins_meanwhile_counts_afterwards() {
    let (mut world, call, _, amy) = served(card());
    dials(&mut world, call, amy, CODE);
    world.observe(call, vec![held(amy, true)]);
    world.run();
    types(&mut world, call, RIGHT);
    // No tone is played to Amy's phone, so wait for the timeout.
    world.advance(limits::SECRET_TOLD_MS);
    let row = world.row(call);
    assert_eq!(row.secure_dtmf_requester(), None, "the capture is over");
    assert!(row.held_since.is_some(), "the caller is on hold");
}
