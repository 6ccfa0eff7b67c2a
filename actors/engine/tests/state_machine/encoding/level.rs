//! Feature levels: the cluster's level is raised only once every node supports the new one, and a binary stops when it
//! encounters a level that it does not support.

use strowger_engine::PbxMachine;
use strowger_model::cluster::meta::{META_KEY, MetaRow};
use strowger_model::command::codec::encode_command;
use strowger_model::command::{Action, Command, Rejection, Reply};
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::NodeId;
use strowger_model::ports::{FEATURE_LEVEL, Machine, Proposal, RequestId, Table};
use strowger_state::SharedState;

use crate::harness::World;
use crate::rows::{MemRows, Replica, WakeRecorder};

const NEXT: u32 = FEATURE_LEVEL + 1;

fn node_up_at_level(world: &mut World, node: u64, incarnation: u64, level: u32) -> Reply {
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

fn active_level(world: &World) -> u32 {
    world.state(|state| state.meta.feature_level)
}

fn is_conflict(reply: &Reply) -> bool {
    matches!(reply, Reply::Refused(Rejection::Conflict(_)))
}

fn raise() -> Command {
    Command::RaiseLevel { level: NEXT }
}

/// A three-node cluster that has been raised to the next feature level.
fn raised_world() -> World {
    let mut world = World::new();
    for node in 1..=3 {
        assert_eq!(node_up_at_level(&mut world, node, 2, NEXT), Reply::Done);
    }
    assert_eq!(world.propose(raise()), Reply::Done);
    world
}

/// The state machine of a binary that supports `level`, restored from `rows`.
fn machine_at_level(level: u32, rows: &MemRows) -> PbxMachine {
    let sink = Box::new(WakeRecorder::default());
    let mut machine = PbxMachine::new(SharedState::default(), sink).with_feature_level(level);
    machine.restore(rows);
    machine
}

fn batch(commands: &[Command]) -> Vec<Proposal> {
    let request = RequestId { node: 1, incarnation: 9, sequence: 1 };
    let batch = commands.iter().map(|command| Proposal { request, command: encode_command(command) });
    batch.collect()
}

#[test]
fn level_is_raised_only_when_every_node_supports_it() {
    let mut world = World::new();
    assert_eq!(active_level(&world), FEATURE_LEVEL);
    node_up_at_level(&mut world, 1, 2, NEXT);
    node_up_at_level(&mut world, 2, 2, NEXT);
    assert!(is_conflict(&world.propose(raise())));
    world.node_down(3, 1);
    assert!(is_conflict(&world.propose(raise())), "a down node may rejoin");
    assert_eq!(active_level(&world), FEATURE_LEVEL);
    world.act(Action::ForgetNode { node: NodeId(3) });
    assert_eq!(world.propose(raise()), Reply::Done);
    assert_eq!(active_level(&world), NEXT);
    assert_eq!(world.propose(raise()), Reply::Done, "raising again is a no-op");
    let events = world.events();
    let raises = events.iter().filter(|event| event.kind == "cluster.raised");
    assert_eq!(raises.count(), 2, "once for each level");
}

#[test]
fn node_below_the_active_level_cannot_join() {
    let mut world = raised_world();
    world.node_down(2, 2);
    assert!(is_conflict(&node_up_at_level(&mut world, 2, 3, FEATURE_LEVEL)));
    let is_up = world.state(|state| state.nodes[&NodeId(2)].up);
    assert!(!is_up);
    assert_eq!(node_up_at_level(&mut world, 2, 4, NEXT), Reply::Done);
}

#[test]
fn level_survives_a_restart() {
    let world = raised_world();
    let restarted = Replica::restored(&world.replica.rows);
    assert_eq!(restarted.dump(), world.replica.dump());
}

#[test]
fn old_binary_stops_before_an_unsupported_level() {
    let world = World::new();
    let old = machine_at_level(FEATURE_LEVEL, &world.replica.rows);
    assert_eq!(old.unsupported_level(&batch(&[Command::Tick, Command::CompareHashes])), None);
    assert_eq!(old.unsupported_level(&batch(&[Command::Tick, raise()])), Some(NEXT));
    assert_eq!(old.unsupported_level(&[]), None);
    let new = machine_at_level(NEXT, &world.replica.rows);
    assert_eq!(new.unsupported_level(&batch(&[Command::Tick, raise()])), None);
    // An old binary may also start on rows written after the level was raised, either from a snapshot or left on disk
    // by a newer binary.
    let world = raised_world();
    let old = machine_at_level(FEATURE_LEVEL, &world.replica.rows);
    assert_eq!(old.unsupported_level(&[]), Some(NEXT));
    assert_eq!(machine_at_level(NEXT, &world.replica.rows).unsupported_level(&[]), None);
}

#[test]
fn unreadable_meta_row_counts_as_a_newer_level() {
    let mut rows = World::new().replica.rows;
    rows.replace(Table::Meta, META_KEY, vec![u8::MAX, 1, 2]);
    let machine = machine_at_level(FEATURE_LEVEL, &rows);
    assert_eq!(machine.unsupported_level(&[]), Some(u32::MAX));
}

#[test]
fn command_above_the_active_level_is_refused() {
    let mut world = World::new();
    let mut rows = world.replica.rows.clone();
    let meta = strowger_model::ports::RowsRead::get(&rows, Table::Meta, META_KEY);
    let meta: MetaRow = decode_row(&meta.expect("a meta row")).expect("a valid row");
    let below = MetaRow { feature_level: Command::Tick.feature_level() - 1, ..meta };
    rows.replace(Table::Meta, META_KEY, encode_row(&below));
    assert_eq!(world.propose(Command::Tick), Reply::Done);
    world.replica = Replica::restored(&rows);
    let refused = Reply::Refused(Rejection::Unreadable);
    assert_eq!(world.propose(Command::Tick), refused);
}

#[test]
fn command_level_depends_on_nested_variants() {
    use strowger_model::command::LegAction;
    use strowger_model::ids::{CallId, LegId};
    use strowger_model::levels::required_by;

    let act = |action| Command::Act { id: String::new(), tenant: crate::harness::tenant(), action };
    let (call, leg, action) = (CallId(1), LegId(2), LegAction::Hold);
    assert_eq!(required_by(&act(Action::Hangup { call })), 1);
    assert_eq!(required_by(&act(Action::Leg { call, leg, action, agent: None })), 2);
}
