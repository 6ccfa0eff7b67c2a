//! Training calls.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Command, Observation, Reply};
use strowger_model::ids::{BlobId, CallId, LegId};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::site::ScenarioSpec;
use strowger_model::training::TrainingRow;

use crate::harness::{World, expect_rejection, site, tenant};
use crate::pbx::transfer::{leg_audio, refer};

const PROMPT: BlobId = BlobId([9; 32]);

fn start(world: &mut World) -> Reply {
    world.propose(Command::TrainingCall(tenant(), "amy".into(), "late".into()))
}

fn ringing_training_call() -> (World, CallId, LegId) {
    let mut site = site();
    site.training.insert("late".into(), ScenarioSpec { turns: vec![PROMPT], ..ScenarioSpec::default() });
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    let Reply::Call { call, leg } = start(&mut world) else { panic!("refused") };
    world.run();
    (world, call, leg)
}

#[test]
fn training_call_plays_scenario_prompts_and_leaves_no_stats() {
    let (mut world, call, leg) = ringing_training_call();
    world.answer_leg(call, leg);
    assert_eq!(world.agent("amy"), AgentState::Paused);
    assert!(expect_rejection(&start(&mut world)).to_string().contains("on a call"));
    refer(&mut world, call, leg, "4008");
    assert!(world.row(call).queue_entry.is_none());
    let digit = DtmfDigit::parse('#').expect("valid DTMF digit");
    world.observe(call, vec![Observation::Dtmf { leg, digit }]);
    world.run();
    assert_eq!(leg_audio(&world, call, leg), Audio::MenuPrompt(PROMPT, 0));
    world.observe(call, vec![Observation::Confirmed { leg }]);
    world.advance(120_000);
    let row = TrainingRow::read(&world.replica.rows, call).expect("training row");
    assert_eq!(row.duration_ms / 1_000, 120);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert!(world.cdrs().is_empty());
    assert!(!world.events().iter().any(|event| event.kind.starts_with("call.")));
    let counters = world.agent_stats("amy");
    assert_eq!((counters.answered, counters.talk_ms, counters.busy_ms), (0, 0, 0));
}

#[test]
fn unanswered_training_call_is_not_a_missed_offer() {
    let (mut world, call, _) = ringing_training_call();
    world.advance(300_000);
    let row = TrainingRow::read(&world.replica.rows, call).expect("training row");
    assert_eq!((row.recording, row.duration_ms), (None, 0));
    assert_eq!((world.cdrs().len(), world.agent_stats("amy").missed), (0, 0));
}

#[test]
fn training_call_expires_with_the_cdrs() {
    let (mut world, call, _) = ringing_training_call();
    let (mut site, base) = world.state(|state| {
        let row = &state.sites[&tenant()];
        ((*row.site).clone(), row.version)
    });
    site.records_days = 1;
    world.apply_site(site, base);
    world.advance(23 * 3_600_000);
    assert!(TrainingRow::read(&world.replica.rows, call).is_some());
    world.advance(2 * 3_600_000);
    assert_eq!(TrainingRow::read(&world.replica.rows, call), None);
}
