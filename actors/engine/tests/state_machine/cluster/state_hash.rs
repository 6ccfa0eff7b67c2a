//! State hash comparison: a node that diverges from the majority fences itself.

use strowger_model::command::{Action, Command, Rejection, Reply};
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::NodeId;
use strowger_model::ports::{Machine, RowsRead, Table};
use strowger_model::statistics::counters::{StatsRow, Subject, stats_key};

use crate::harness::{World, expect_rejection, queue_key, tenant};
use crate::rows::{MemRows, Replica};

const GOOD_HASH: [u8; 16] = [7; 16];
const BAD_HASH: [u8; 16] = [9; 16];
const OTHER_HASH: [u8; 16] = [1; 16];

fn report_hash(world: &mut World, node: u64, hash: [u8; 16]) -> Reply {
    let index = world.state(|state| state.compare.index);
    world.propose(Command::HashReport { node: NodeId(node), incarnation: 1, index, hash })
}

fn diverged_nodes(world: &World) -> Vec<u64> {
    world.state(|state| {
        let nodes = state.nodes.values();
        let diverged = nodes.filter(|row| row.diverged.is_some());
        diverged.map(|row| row.id.0).collect()
    })
}

#[test]
fn majority_hash_decides_divergence() {
    // Each row holds the (node, hash) reports in order, the nodes expected to be marked as diverged, and whether the
    // result is undecided.
    type Row = (&'static [(u64, [u8; 16])], &'static [u64], bool);
    let table: [Row; 7] = [
        (&[(1, GOOD_HASH), (2, GOOD_HASH), (3, GOOD_HASH)], &[], false),
        (&[(1, GOOD_HASH), (2, GOOD_HASH), (3, BAD_HASH)], &[3], false),
        // The first report, which may be the leader's, can be the wrong one.
        (&[(1, BAD_HASH), (2, GOOD_HASH), (3, GOOD_HASH)], &[1], false),
        (&[(1, GOOD_HASH), (2, BAD_HASH)], &[], false),
        (&[(1, GOOD_HASH), (2, BAD_HASH), (3, BAD_HASH)], &[1], false),
        (&[(1, GOOD_HASH), (2, BAD_HASH), (3, OTHER_HASH)], &[], true),
        // A node's second report is ignored.
        (&[(1, GOOD_HASH), (1, BAD_HASH), (2, BAD_HASH)], &[], false),
    ];
    for (reports, expected, undecided) in table {
        let mut world = World::new();
        assert_eq!(world.propose(Command::CompareHashes), Reply::Done);
        for (node, hash) in reports {
            assert_eq!(report_hash(&mut world, *node, *hash), Reply::Done);
        }
        assert_eq!(diverged_nodes(&world), expected, "{reports:?}");
        assert_eq!(world.state(|state| state.compare.undecided), undecided);
        let events = world.events();
        let alarms = events.iter().filter(|event| event.kind == "node.diverged");
        assert_eq!(alarms.count(), expected.len());
        let restarted = Replica::restored(&world.replica.rows);
        assert_eq!(restarted.dump(), world.replica.dump());
    }
}

#[test]
fn diverged_node_cannot_rejoin_until_removed() {
    let mut world = World::new();
    world.propose(Command::CompareHashes);
    for (node, hash) in [(1, GOOD_HASH), (2, BAD_HASH), (3, GOOD_HASH)] {
        report_hash(&mut world, node, hash);
    }
    assert_eq!(diverged_nodes(&world), [2]);
    world.node_down(2, 1);
    let rejoin = world.node_up(2, 2);
    assert!(matches!(expect_rejection(&rejoin), Rejection::Conflict(_)), "{rejoin:?}");
    let held = world.state(|state| {
        let rows = state.addresses.values();
        rows.filter(|row| row.holder == Some(NodeId(2))).count()
    });
    assert_eq!(held, 0);
    // The two remaining nodes still compare hashes.
    world.propose(Command::CompareHashes);
    report_hash(&mut world, 1, GOOD_HASH);
    report_hash(&mut world, 3, GOOD_HASH);
    assert_eq!(report_hash(&mut world, 2, GOOD_HASH), Reply::Refused(Rejection::Stale));
    let reply = world.act(Action::ForgetNode { node: NodeId(2) });
    assert_eq!(reply, Reply::Done);
    assert_eq!(world.node_up(2, 1), Reply::Done);
    assert_eq!(diverged_nodes(&world), Vec::<u64>::new());
}

#[test]
fn stale_hash_reports_are_refused() {
    let mut world = World::new();
    let report =
        |index: u64, incarnation: u64| Command::HashReport { node: NodeId(1), incarnation, index, hash: GOOD_HASH };
    let stale = Reply::Refused(Rejection::Stale);
    assert_eq!(world.propose(report(0, 1)), stale, "no comparison is in progress");
    world.propose(Command::CompareHashes);
    let index = world.state(|state| state.compare.index);
    assert_eq!(world.propose(report(index - 1, 1)), stale);
    assert_eq!(world.propose(report(index, 2)), stale);
    assert_eq!(world.propose(report(index, 1)), Reply::Done);
}

/// A copy of `rows` with the queue's `entered` counter off by one.
fn tampered(rows: &MemRows) -> MemRows {
    let key = stats_key(&tenant(), &Subject::Queue(queue_key("support").1));
    let value = rows.get(Table::Stats, &key).expect("queue stats");
    let mut row: StatsRow = decode_row(&value).expect("a valid row");
    row.counters.entered += 1;
    let mut rows = rows.clone();
    rows.replace(Table::Stats, &key, encode_row(&row));
    rows
}

#[test]
fn diverged_replica_does_not_affect_the_others() {
    let mut world = World::with_agents(&["bob"]);
    let mut diverged = Replica::restored(&tampered(&world.replica.rows));
    let mut healthy = Replica::restored(&world.replica.rows);
    let from = world.log.len();
    world.call("anonymous", "4008");
    world.propose(Command::CompareHashes);
    for (meta, batch) in &world.log[from..] {
        diverged.apply(*meta, batch);
        healthy.apply(*meta, batch);
    }
    let hash_of = |replica: &Replica| replica.state.read().compare.hash;
    assert_eq!(hash_of(&healthy), hash_of(&world.replica));
    assert_ne!(hash_of(&diverged), hash_of(&world.replica), "the tampered row was rewritten");
    let (healthy_hash, diverged_hash) = (hash_of(&healthy), hash_of(&diverged));
    let from = world.log.len();
    for (node, hash) in [(1, diverged_hash), (2, healthy_hash), (3, healthy_hash)] {
        report_hash(&mut world, node, hash);
    }
    for (meta, batch) in &world.log[from..] {
        diverged.apply(*meta, batch);
        healthy.apply(*meta, batch);
    }
    assert_eq!(healthy.machine.state_hash(), world.replica.machine.state_hash());
    for replica in [&diverged, &healthy, &world.replica] {
        assert!(
            replica.state.read().diverged_at(NodeId(1)).is_some(),
            "every replica reaches the same verdict, including the diverged one"
        );
    }
}

#[test]
fn repair_clears_the_diverged_mark() {
    let mut world = World::new();
    world.propose(Command::CompareHashes);
    for (node, hash) in [(1, GOOD_HASH), (2, BAD_HASH), (3, GOOD_HASH)] {
        report_hash(&mut world, node, hash);
    }
    assert_eq!(diverged_nodes(&world), [2]);
    assert_eq!(world.propose(Command::NodeRepair { node: NodeId(2) }), Reply::Done);
    assert_eq!(report_hash(&mut world, 2, GOOD_HASH), Reply::Done);
    assert!(diverged_nodes(&world).is_empty());
}
