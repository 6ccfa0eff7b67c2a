//! Post-call surveys: which callers are surveyed, and where the answers are stored.

use std::collections::BTreeMap;

use strowger_model::acd::agent::AgentState;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::Observation;
use strowger_model::crm::Interaction;
use strowger_model::ids::{AgentId, BlobId, CallId, CustomerId, InteractionId, LegId, QueueName};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::site::{CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, Prompt, Target};

use crate::harness::{World, site};
use crate::pbx::transfer::{hangs_up, transfers};

pub fn ask(into: &str) -> FlowStep {
    FlowStep::Ask(CollectSpec {
        accept: Vec::new(),
        prompt: Prompt { sound: BlobId([30; 32]), file: String::new(), text: None },
        digits: DigitRule::Any { least: 1, most: 1, into: into.to_string() },
        wait_ms: 5_000,
        tries: 1,
        otherwise: IvrTarget::HangUp,
    })
}

/// Both queues ask for a score and whether the issue is resolved. A score of 1 routes to `sales`. Amy and Dan are
/// signed in.
fn world() -> World {
    let mut site = site();
    let steps = vec![
        ask("score"),
        FlowStep::When {
            name: "score".to_string(),
            is: "1".to_string(),
            go: IvrTarget::To(Target::Queue(QueueName::from("sales"))),
        },
        ask("settled"),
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
fn talk(world: &mut World) -> (CallId, LegId) {
    let call = world.call("+4930555", "4008");
    world.agent_answers(call);
    world.advance(60_000);
    (call, world.far_leg(call))
}

fn types(world: &mut World, call: CallId, digit: &str) {
    let row = world.row(call);
    let answered = Observation::MenuAnswered {
        leg: row.caller().expect("a caller leg").id,
        prompt: row.ivr().expect("the call is in the IVR").run.prompt,
        answer: MenuAnswer::Digits(digit.to_string()),
    };
    world.observe(call, vec![answered]);
    world.run();
}

#[test]
fn callers_are_asked_once_the_agent_has_hung_up() {
    let mut world = world();
    let (call, amy) = talk(&mut world);
    hangs_up(&mut world, call, amy);
    assert_eq!(world.word(call), "menu");
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.advance(5_000);
    types(&mut world, call, "4");
    types(&mut world, call, "9");
    assert!(!world.is_live(call));
    let passed = [("amy".to_string(), "flow:satisfaction".to_string(), 200)];
    assert_eq!(transfers(&world, call), passed);

    let mut cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!(cdr.agent.as_ref().map(AgentId::as_str), Some("amy"));
    assert_eq!(cdr.talk_ms, 60_000);
    cdr.customer = Some(CustomerId::from("c1"));
    let contact = Interaction::from_cdr(InteractionId(1), &cdr).expect("the CDR has a customer");
    let answers = [("score", "4"), ("settled", "9")];
    let answers = answers.map(|(name, digit)| (name.to_string(), digit.to_string()));
    assert_eq!(contact.survey, BTreeMap::from(answers));
    for tally in [world.figure("support"), world.agent_figure("amy")] {
        assert_eq!((tally.surveys, tally.satisfied), (1, 1));
        assert_eq!((tally.talk_ms, tally.transfers), (60_000, 0));
    }
}

#[test]
fn a_caller_who_hangs_up_in_between_has_answered_so_far() {
    let mut world = world();
    let (call, amy) = talk(&mut world);
    hangs_up(&mut world, call, amy);
    types(&mut world, call, "3");
    world.leaves(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!(cdr.survey.and_then(|survey| survey.score()), Some(3));
    let tally = world.figure("support");
    assert_eq!((tally.surveys, tally.satisfied), (1, 0));
}

#[test]
fn nobody_is_asked_who_has_left_or_still_waits() {
    let mut world = world();
    let (call, _) = talk(&mut world);
    world.leaves(call);
    assert_eq!(world.cdr(call).survey, None);
    world.advance(10_000);
    let (call, amy) = talk(&mut world);
    world.ends(call, amy, Cause::SILENCE);
    assert_eq!(world.word(call), "queued", "the agent's phone failed");
    assert_eq!(world.row(call).survey, None);
}

#[test]
fn a_caller_is_asked_once_in_a_call() {
    let mut world = world();
    let (call, amy) = talk(&mut world);
    hangs_up(&mut world, call, amy);
    types(&mut world, call, "1");
    assert_eq!(world.offered_to(call).as_deref(), Some("dan"));
    world.agent_answers(call);
    let dan = world.far_leg(call);
    hangs_up(&mut world, call, dan);
    assert!(!world.is_live(call));
    let survey = world.cdr(call).survey.expect("a survey");
    assert_eq!((survey.agent.as_str(), survey.score()), ("amy", Some(1)));
    assert_eq!(world.figure("sales").surveys, 0);
}
