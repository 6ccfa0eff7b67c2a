//! A dry run must reach the same decisions as the replicated state machine.

use strowger_engine::Engine;
use strowger_kit::world::World;
use strowger_model::command::codec::decode_command;
use strowger_model::time::TimeMs;
use strowger_state::State;

#[test]
fn dry_run_reproduces_calls_agents_and_stats() {
    let mut world = World::with_agents(&["amy", "bob"]);
    let calls: Vec<_> = (0..6).map(|n| world.call(&format!("555{n}"), "4008")).collect();
    world.agent_answers(calls[0]);
    world.advance(40_000);
    world.caller_hangs_up(calls[2]);
    world.node_down(1, 1);
    world.run();
    world.caller_hangs_up(calls[0]);
    world.advance(60_000);

    let (mut engine, mut cdrs) = (Engine::default(), 0);
    for (meta, batch) in &world.log {
        let command = decode_command(&batch[0].command).expect("a command");
        cdrs += engine.dry_run(TimeMs(meta.stamp_ms), command).cdrs.len();
    }
    let rows = |state: &State| format!("{:?}", (&state.calls, &state.agents, &state.stats));
    assert_eq!(rows(&engine), world.state(rows));
    assert_eq!(cdrs, 2);
}
