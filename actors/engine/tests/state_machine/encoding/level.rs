//! Feature levels: a level is raised once every node supports it, and a binary that does not support it stops.

use strowger_engine::ExchangeMachine;
use strowger_model::cluster::meta::{META_KEY, MetaRow};
use strowger_model::command::codec::encode_command;
use strowger_model::command::{Action, Command, Rejection, Reply};
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::NodeId;
use strowger_model::ports::{FEATURE_LEVEL, Machine, Proposal, RequestId, Table};
use strowger_state::SharedState;

use crate::harness::World;
use crate::rows::{Copy, MemRows, Recorder};

const NEXT: u32 = FEATURE_LEVEL + 1;

fn up(world: &mut World, node: u64, incarnation: u64, level: u32) -> Reply {
    let address = world.state(|state| state.nodes[&NodeId(1)].address);
    world.propose(Command::NodeUp {
        node: NodeId(node),
        incarnation,
        address,
        version: "other".to_string(),
        level,
        witness: false,
    })
}

fn in_force(world: &World) -> u32 {
    world.state(|state| state.meta.feature_level)
}

fn is_conflict(reply: &Reply) -> bool {
    matches!(reply, Reply::Refused(Rejection::Conflict(_)))
}

fn raise() -> Command {
    Command::Raise { level: NEXT }
}

/// Three nodes that support the next level, after it was activated.
fn raised() -> World {
    let mut world = World::new();
    for node in 1..=3 {
        assert_eq!(up(&mut world, node, 2, NEXT), Reply::Done);
    }
    assert_eq!(world.propose(raise()), Reply::Done);
    world
}

/// The state machine of a binary that supports `level`, restored from `rows`.
fn reading(level: u32, rows: &MemRows) -> ExchangeMachine {
    let sink = Box::new(Recorder::default());
    let mut machine = ExchangeMachine::new(SharedState::default(), sink).with_feature_level(level);
    machine.restore(rows);
    machine
}

fn batch(commands: &[Command]) -> Vec<Proposal> {
    let request = RequestId { node: 1, incarnation: 9, sequence: 1 };
    let batch = commands.iter().map(|command| Proposal { request, command: encode_command(command) });
    batch.collect()
}

#[test]
fn a_level_comes_into_force_when_every_node_reads_it() {
    let mut world = World::new();
    assert_eq!(in_force(&world), FEATURE_LEVEL);
    up(&mut world, 1, 2, NEXT);
    up(&mut world, 2, 2, NEXT);
    assert!(is_conflict(&world.propose(raise())));
    world.node_down(3, 1);
    assert!(is_conflict(&world.propose(raise())), "a down node may rejoin");
    assert_eq!(in_force(&world), FEATURE_LEVEL);
    world.act(Action::Forget { node: NodeId(3) });
    assert_eq!(world.propose(raise()), Reply::Done);
    assert_eq!(in_force(&world), NEXT);
    assert_eq!(world.propose(raise()), Reply::Done, "raising again is a no-op");
    let told = world.events();
    let told = told.iter().filter(|event| event.kind == "cluster.raised");
    assert_eq!(told.count(), 2, "once for each level");
}

#[test]
fn a_node_that_does_not_read_the_level_in_force_stays_down() {
    let mut world = raised();
    world.node_down(2, 2);
    assert!(is_conflict(&up(&mut world, 2, 3, FEATURE_LEVEL)));
    let still = world.state(|state| state.nodes[&NodeId(2)].up);
    assert!(!still);
    assert_eq!(up(&mut world, 2, 4, NEXT), Reply::Done);
}

#[test]
fn a_level_outlives_a_restart() {
    let world = raised();
    let restarted = Copy::restored(&world.copy.rows);
    assert_eq!(restarted.words(), world.copy.words());
}

#[test]
fn a_program_stops_before_a_level_it_does_not_read() {
    let world = World::new();
    let old = reading(FEATURE_LEVEL, &world.copy.rows);
    assert_eq!(old.unsupported_level(&batch(&[Command::Tick, Command::Compare])), None);
    assert_eq!(old.unsupported_level(&batch(&[Command::Tick, raise()])), Some(NEXT));
    assert_eq!(old.unsupported_level(&[]), None);
    let new = reading(NEXT, &world.copy.rows);
    assert_eq!(new.unsupported_level(&batch(&[Command::Tick, raise()])), None);
    // Rows written after the raise: from a snapshot, or local rows that a newer binary has run on.
    let world = raised();
    let old = reading(FEATURE_LEVEL, &world.copy.rows);
    assert_eq!(old.unsupported_level(&[]), Some(NEXT));
    assert_eq!(reading(NEXT, &world.copy.rows).unsupported_level(&[]), None);
}

#[test]
fn rows_without_a_readable_level_are_of_a_later_one() {
    let mut rows = World::new().copy.rows;
    rows.replace(Table::Meta, META_KEY, vec![u8::MAX, 1, 2]);
    let machine = reading(FEATURE_LEVEL, &rows);
    assert_eq!(machine.unsupported_level(&[]), Some(u32::MAX));
}

#[test]
fn a_command_of_a_later_level_is_refused_as_unreadable() {
    let mut world = World::new();
    let mut rows = world.copy.rows.clone();
    let meta = strowger_model::ports::RowsRead::get(&rows, Table::Meta, META_KEY);
    let meta: MetaRow = decode_row(&meta.expect("a meta row")).expect("a valid row");
    let below = MetaRow { feature_level: Command::Tick.feature_level() - 1, ..meta };
    rows.replace(Table::Meta, META_KEY, encode_row(&below));
    assert_eq!(world.propose(Command::Tick), Reply::Done);
    world.copy = Copy::restored(&rows);
    let refused = Reply::Refused(Rejection::Unreadable);
    assert_eq!(world.propose(Command::Tick), refused);
}

#[test]
fn the_level_of_a_command_follows_from_its_nested_variants() {
    use strowger_model::command::LegAction;
    use strowger_model::ids::{CallId, LegId};
    use strowger_model::levels::required_by;

    let act = |action| Command::Act { id: String::new(), tenant: crate::harness::tenant(), action };
    let (call, leg, action) = (CallId(1), LegId(2), LegAction::Hold);
    assert_eq!(required_by(&act(Action::Hangup { call })), 1);
    assert_eq!(required_by(&act(Action::Leg { call, leg, action, agent: None })), 2);
}
