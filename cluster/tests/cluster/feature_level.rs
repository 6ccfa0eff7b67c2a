//! A build that is too old for a committed entry halts before applying it, and a newer build resumes from there with
//! the same data. Development builds that define the unreleased feature level differently reject each other.

use strowger_cluster::{ClusterConfig, FenceReason, OpenError};
use strowger_kit::cluster::{Counter, Node, block_on, cluster_of, leader_of, rows, wait, write};

fn is_too_old(node: &Node) -> bool {
    node.cluster().fence_reason() == Some(FenceReason::TooOld(2))
}

fn small_log(config: &mut ClusterConfig) {
    config.snapshot_every = 20;
    config.log_retained = 5;
}

fn reopen(node: &mut Node, max_level: u32) -> Result<(), OpenError> {
    node.close();
    node.try_open(small_log, Counter::with_max_level(max_level))
}

/// Starts a build that supports only level 1 on data that needs more. It fails to open, or is fenced when it reaches
/// the entry.
fn assert_too_old(node: &mut Node) {
    match reopen(node, 1) {
        Ok(()) => wait("the node fences itself", || is_too_old(node)),
        Err(error) => {
            let too_old = matches!(error, OpenError::FencedOff(FenceReason::TooOld(2)));
            assert!(too_old, "{error:?}");
        }
    }
}

/// Three nodes; one follower supports only level 1.
fn cluster_with_old_follower() -> (Vec<Node>, usize) {
    let mut nodes = cluster_of(3, small_log);
    let old = (leader_of(&nodes) + 1) % 3;
    reopen(&mut nodes[old], 1).expect("level 1 is supported");
    write(nodes[old].cluster(), "before");
    (nodes, old)
}

#[test]
fn older_build_halts_and_newer_build_resumes() {
    let (mut nodes, old) = cluster_with_old_follower();
    let other = (old + 1) % 3;
    write(nodes[other].cluster(), "level=2");
    wait("the old node fences itself", || is_too_old(&nodes[old]));
    let stored = rows(nodes[old].cluster());
    let halted_before_entry = stored.contains_key("before") && !stored.contains_key("level");
    assert!(halted_before_entry, "{stored:?}");
    write(nodes[other].cluster(), "after");
    // This happens at every start, because the entry is in its log.
    assert_too_old(&mut nodes[old]);
    assert_too_old(&mut nodes[old]);
    reopen(&mut nodes[old], 2).expect("level 2 is supported");
    wait("the node catches up", || rows(nodes[old].cluster()) == rows(nodes[other].cluster()));
    // The rows are at level 2 now, so the older build does not even start.
    let refused = reopen(&mut nodes[old], 1).expect_err("the rows are at level 2");
    let too_old = matches!(refused, OpenError::FencedOff(FenceReason::TooOld(2)));
    assert!(too_old, "{refused:?}");
    reopen(&mut nodes[old], 2).expect("level 2 is supported");
    write(nodes[old].cluster(), "goes-on");
}

#[test]
fn older_build_rejects_a_newer_snapshot() {
    let (mut nodes, old) = cluster_with_old_follower();
    nodes[old].close();
    let other = (old + 1) % 3;
    write(nodes[other].cluster(), "level=2");
    let leader = nodes.iter().filter_map(|node| node.cluster.as_ref());
    let mut leader = leader.filter(|cluster| cluster.leader() == Some(cluster.node()));
    let leader = leader.next().expect("a leader");
    for n in 0..60 {
        write(leader, &format!("row-{n}"));
    }
    block_on(leader.trigger_snapshot());
    for n in 0..30 {
        write(leader, &format!("more-{n}"));
    }
    reopen(&mut nodes[old], 1).expect("the rows are at level 1");
    wait("the old node fences itself", || is_too_old(&nodes[old]));
    reopen(&mut nodes[old], 2).expect("level 2 is supported");
    wait("the node catches up", || rows(nodes[old].cluster()) == rows(nodes[other].cluster()));
}

fn with_fingerprint(name: &'static str) -> impl Fn(&mut ClusterConfig) {
    move |config| {
        config.build.version = format!("dev+{name}");
        config.build.fingerprint = Some(name.to_owned());
    }
}

fn is_incompatible(node: &Node) -> bool {
    matches!(node.cluster().fence_reason(), Some(FenceReason::Incompatible { .. }))
}

#[test]
fn incompatible_build_gets_no_entries_until_replaced() {
    let mut nodes = cluster_of(3, with_fingerprint("a"));
    let leader = leader_of(&nodes);
    let mismatched = (leader + 1) % 3;
    nodes[mismatched].close();
    write(nodes[leader].cluster(), "meanwhile");
    nodes[mismatched].open(with_fingerprint("b"));
    wait("the node is rejected", || is_incompatible(&nodes[mismatched]));
    wait("the leader reports the incompatible build", || {
        let refused = nodes[leader].cluster().incompatible_nodes();
        refused.iter().any(|(_, build)| build.version == "dev+b")
    });
    write(nodes[leader].cluster(), "after");
    assert!(!rows(nodes[mismatched].cluster()).contains_key("meanwhile"));
    nodes[mismatched].close();
    nodes[mismatched].open(with_fingerprint("a"));
    wait("the node catches up", || rows(nodes[mismatched].cluster()).contains_key("after"));
    assert_eq!(nodes[leader].cluster().incompatible_nodes(), []);
}

#[test]
fn majority_build_wins_after_a_full_restart() {
    let mut nodes = cluster_of(3, with_fingerprint("a"));
    write(nodes[0].cluster(), "before");
    nodes.iter_mut().for_each(Node::close);
    for (node, name) in nodes.iter_mut().zip(["a", "b", "b"]) {
        node.open(with_fingerprint(name));
    }
    wait("the node with the old build is rejected", || is_incompatible(&nodes[0]));
    wait("the others serve", || nodes[1].cluster().lease_valid());
    write(nodes[1].cluster(), "after");
    assert!(rows(nodes[1].cluster()).contains_key("before"));
}
