//! A dry run decides like the replicated state machine.

use strowger_engine::Engine;
use strowger_kit::world::World;
use strowger_model::command::codec::decode_command;
use strowger_model::time::TimeMs;
use strowger_state::State;

#[test]
fn a_dry_run_of_a_log_gives_the_same_calls_agents_and_statistics() {
    let mut world = World::at_work(&["amy", "bob"]);
    let calls: Vec<_> = (0..6).map(|n| world.call(&format!("555{n}"), "4008")).collect();
    world.agent_answers(calls[0]);
    world.advance(40_000);
    world.leaves(calls[2]);
    world.node_down(1, 1);
    world.run();
    world.leaves(calls[0]);
    world.advance(60_000);

    let (mut dry, mut cdrs) = (Engine::default(), 0);
    for (meta, batch) in &world.log {
        let command = decode_command(&batch[0].command).expect("a command");
        cdrs += dry.dry_run(TimeMs(meta.stamp_ms), command).cdrs.len();
    }
    let rows = |state: &State| format!("{:?}", (&state.calls, &state.agents, &state.figures));
    assert_eq!(rows(&dry), world.state(rows));
    assert_eq!(cdrs, 2);
}
