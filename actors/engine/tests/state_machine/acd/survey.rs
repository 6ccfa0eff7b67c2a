//! Post-call surveys: which callers are surveyed, and where the answers are stored.

use std::collections::BTreeMap;

use strowger_model::acd::agent::AgentState;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::Observation;
use strowger_model::crm::Interaction;
use strowger_model::ids::{AgentId, BlobId, CallId, CustomerId, InteractionId, LegId, QueueName};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::site::{CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, Prompt, Target};

use crate::harness::{World, site};
use crate::pbx::transfer::{hang_up, transfers};

pub fn question(into: &str) -> FlowStep {
    FlowStep::Collect(CollectSpec {
        accept: Vec::new(),
        prompt: Prompt { audio: BlobId([30; 32]), file: String::new(), text: None },
        digits: DigitRule::Any { min: 1, max: 1, into: into.to_string() },
        wait_ms: 5_000,
        tries: 1,
        otherwise: IvrTarget::HangUp,
    })
}

/// Both queues run a survey that asks for a score and whether the issue was resolved. A score of 1 routes the caller to
/// the `sales` queue. Amy and Dan are signed in.
fn world() -> World {
    let mut site = site();
    let steps = vec![
        question("score"),
        FlowStep::When {
            name: "score".to_string(),
            is: "1".to_string(),
            go: IvrTarget::To(Target::Queue(QueueName::from("sales"))),
        },
        question("settled"),
        FlowStep::Go(IvrTarget::HangUp),
    ];
    site.flows.insert("satisfaction".into(), FlowSpec::new(steps));
    for queue in site.queues.values_mut() {
        queue.survey = Some("satisfaction".into());
    }
    let mut world = World::with_site(site);
    for (extension, agent) in [("1001", "amy"), ("1004", "dan")] {
        world.register(extension, "desk", 3_600);
        world.sign_in(agent);
    }
    world
}

/// Connects a caller to Amy for one minute. Returns the call and her leg.
fn answered_call(world: &mut World) -> (CallId, LegId) {
    let call = world.call("+4930555", "4008");
    world.agent_answers(call);
    world.advance(60_000);
    (call, world.far_leg(call))
}

fn enter_digit(world: &mut World, call: CallId, digit: &str) {
    let row = world.row(call);
    let answered = Observation::MenuAnswered {
        leg: row.caller().expect("a caller leg").id,
        prompt: row.ivr().expect("the call is in the IVR").run.prompt,
        answer: IvrInput::Digits(digit.to_string()),
    };
    world.observe(call, vec![answered]);
    world.run();
}

#[test]
fn survey_starts_when_the_agent_hangs_up() {
    let mut world = world();
    let (call, amy) = answered_call(&mut world);
    hang_up(&mut world, call, amy);
    assert_eq!(world.call_state(call), "menu");
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.advance(5_000);
    enter_digit(&mut world, call, "4");
    enter_digit(&mut world, call, "9");
    assert!(!world.is_live(call));
    let expected = [("amy".to_string(), "flow:satisfaction".to_string(), 200)];
    assert_eq!(transfers(&world, call), expected);

    let mut cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!(cdr.agent.as_ref().map(AgentId::as_str), Some("amy"));
    assert_eq!(cdr.talk_ms, 60_000);
    cdr.customer = Some(CustomerId::from("c1"));
    let interaction = Interaction::from_cdr(InteractionId(1), &cdr).expect("the CDR has a customer");
    let answers = [("score", "4"), ("settled", "9")];
    let answers = answers.map(|(name, digit)| (name.to_string(), digit.to_string()));
    assert_eq!(interaction.survey, BTreeMap::from(answers));
    for counters in [world.queue_stats("support"), world.agent_stats("amy")] {
        assert_eq!((counters.surveys, counters.satisfied), (1, 1));
        assert_eq!((counters.talk_ms, counters.transfers), (60_000, 0));
    }
}

#[test]
fn hangup_mid_survey_keeps_partial_answers() {
    let mut world = world();
    let (call, amy) = answered_call(&mut world);
    hang_up(&mut world, call, amy);
    enter_digit(&mut world, call, "3");
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!(cdr.survey.and_then(|survey| survey.score()), Some(3));
    let counters = world.queue_stats("support");
    assert_eq!((counters.surveys, counters.satisfied), (1, 0));
}

#[test]
fn no_survey_after_caller_hangup_or_requeue() {
    let mut world = world();
    let (call, _) = answered_call(&mut world);
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).survey, None);
    world.advance(10_000);
    let (call, amy) = answered_call(&mut world);
    world.end_leg(call, amy, Cause::NO_RESPONSE);
    assert_eq!(world.call_state(call), "queued", "the agent's phone failed");
    assert_eq!(world.row(call).survey, None);
}

#[test]
fn caller_is_surveyed_once_per_call() {
    let mut world = world();
    let (call, amy) = answered_call(&mut world);
    hang_up(&mut world, call, amy);
    enter_digit(&mut world, call, "1");
    assert_eq!(world.offered_to(call).as_deref(), Some("dan"));
    world.agent_answers(call);
    let dan = world.far_leg(call);
    hang_up(&mut world, call, dan);
    assert!(!world.is_live(call));
    let survey = world.cdr(call).survey.expect("a survey");
    assert_eq!((survey.agent.as_str(), survey.score()), ("amy", Some(1)));
    assert_eq!(world.queue_stats("sales").surveys, 0);
}
