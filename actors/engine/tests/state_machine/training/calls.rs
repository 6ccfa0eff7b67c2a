//! Training calls.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Command, Observation, Reply};
use strowger_model::ids::{BlobId, CallId, LegId};
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::site::ScenarioSpec;
use strowger_model::training::TrainingRow;

use crate::harness::{World, refusal, site, tenant};
use crate::pbx::transfer::{hears, refer};

const PROMPT: BlobId = BlobId([9; 32]);

fn start(world: &mut World) -> Reply {
    world.propose(Command::TrainingCall(tenant(), "amy".into(), "late".into()))
}

fn ringing() -> (World, CallId, LegId) {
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
fn the_script_takes_turns_and_counts_nowhere() {
    let (mut world, call, leg) = ringing();
    world.answers(call, leg);
    assert_eq!(world.agent("amy"), AgentState::Paused);
    assert!(refusal(&start(&mut world)).to_string().contains("on a call"));
    refer(&mut world, call, leg, "4008");
    assert!(world.row(call).visit.is_none());
    let key = DtmfDigit::parse('#').expect("valid DTMF digit");
    world.observe(call, vec![Observation::KeyPressed { leg, key }]);
    world.run();
    assert_eq!(hears(&world, call, leg), Audio::MenuPrompt(PROMPT, 0));
    world.observe(call, vec![Observation::Confirmed { leg }]);
    world.advance(120_000);
    let row = TrainingRow::read(&world.copy.rows, call).expect("training row");
    assert_eq!(row.duration_ms / 1_000, 120);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert!(world.cdrs().is_empty());
    assert!(!world.events().iter().any(|event| event.kind.starts_with("call.")));
    let tally = world.agent_figure("amy");
    assert_eq!((tally.answered, tally.talk_ms, tally.busy_ms), (0, 0, 0));
}

#[test]
fn an_unanswered_call_is_no_missed_offer() {
    let (mut world, call, _) = ringing();
    world.advance(300_000);
    let row = TrainingRow::read(&world.copy.rows, call).expect("training row");
    assert_eq!((row.recording, row.duration_ms), (None, 0));
    assert_eq!((world.cdrs().len(), world.agent_figure("amy").missed), (0, 0));
}

#[test]
fn a_training_call_expires_with_the_cdrs() {
    let (mut world, call, _) = ringing();
    let (mut site, base) = world.state(|state| {
        let row = &state.sites[&tenant()];
        ((*row.site).clone(), row.version)
    });
    site.records_days = 1;
    world.apply_site(site, base);
    world.advance(23 * 3_600_000);
    assert!(TrainingRow::read(&world.copy.rows, call).is_some());
    world.advance(2 * 3_600_000);
    assert_eq!(TrainingRow::read(&world.copy.rows, call), None);
}
