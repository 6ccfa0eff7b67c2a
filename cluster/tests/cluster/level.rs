//! A program that is too old for a committed entry stops before it. A newer one continues from
//! there with the same data.

use strowger_cluster::{ClusterConfig, FencedOff, OpenError};
use strowger_kit::cluster::{Counter, Node, block, cluster_of, leader_of, rows, wait, write};

fn is_too_old(node: &Node) -> bool {
    node.cluster().fenced_off() == Some(FencedOff::TooOld(2))
}

fn small_log(config: &mut ClusterConfig) {
    config.snapshot_every = 20;
    config.log_kept = 5;
}

fn reopen(node: &mut Node, reads: u32) -> Result<(), OpenError> {
    node.close();
    node.try_open(small_log, Counter::reading(reads))
}

/// Starts a program that supports only level 1 on data that needs more. It is refused at once, or
/// fenced off when it reaches the entry.
fn is_refused(node: &mut Node) {
    match reopen(node, 1) {
        Ok(()) => wait("it fences itself off", || is_too_old(node)),
        Err(error) => {
            let too_old = matches!(error, OpenError::FencedOff(FencedOff::TooOld(2)));
            assert!(too_old, "{error:?}");
        }
    }
}

/// Three nodes; one follower supports only level 1.
fn with_an_older_one() -> (Vec<Node>, usize) {
    let mut nodes = cluster_of(3, small_log);
    let old = (leader_of(&nodes) + 1) % 3;
    reopen(&mut nodes[old], 1).expect("level 1 is read");
    write(nodes[old].cluster(), "before");
    (nodes, old)
}

#[test]
fn older_program_stops_and_newer_one_continues() {
    let (mut nodes, old) = with_an_older_one();
    let other = (old + 1) % 3;
    write(nodes[other].cluster(), "level=2");
    wait("it fences itself off", || is_too_old(&nodes[old]));
    let kept = rows(nodes[old].cluster());
    let before = kept.contains_key("before") && !kept.contains_key("level");
    assert!(before, "{kept:?}");
    write(nodes[other].cluster(), "after");
    // This happens at every start, because the entry is in its log.
    is_refused(&mut nodes[old]);
    is_refused(&mut nodes[old]);
    reopen(&mut nodes[old], 2).expect("level 2 is read");
    wait("it has everything", || {
        rows(nodes[old].cluster()) == rows(nodes[other].cluster())
    });
    // Its rows have level 2 now, so the older program does not even start with them.
    let refused = reopen(&mut nodes[old], 1).expect_err("its rows are of level 2");
    let too_old = matches!(refused, OpenError::FencedOff(FencedOff::TooOld(2)));
    assert!(too_old, "{refused:?}");
    reopen(&mut nodes[old], 2).expect("level 2 is read");
    write(nodes[old].cluster(), "goes-on");
}

#[test]
fn older_program_refuses_a_newer_snapshot() {
    let (mut nodes, old) = with_an_older_one();
    nodes[old].close();
    let other = (old + 1) % 3;
    write(nodes[other].cluster(), "level=2");
    let leader = nodes.iter().filter_map(|node| node.cluster.as_ref());
    let mut leader = leader.filter(|cluster| cluster.leader() == Some(cluster.node()));
    let leader = leader.next().expect("somebody leads");
    for turn in 0..60 {
        write(leader, &format!("row-{turn}"));
    }
    block(leader.trigger_snapshot());
    for turn in 0..30 {
        write(leader, &format!("more-{turn}"));
    }
    reopen(&mut nodes[old], 1).expect("its rows are of level 1");
    wait("it fences itself off", || is_too_old(&nodes[old]));
    reopen(&mut nodes[old], 2).expect("level 2 is read");
    wait("it has everything", || {
        rows(nodes[old].cluster()) == rows(nodes[other].cluster())
    });
}
