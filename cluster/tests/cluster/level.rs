//! A build that is too old for a committed entry halts before it, and a newer one resumes from there with the same
//! data. Builds that define the open level differently reject each other.

use strowger_cluster::{ClusterConfig, FenceReason, OpenError};
use strowger_kit::cluster::{Counter, Node, block, cluster_of, leader_of, rows, wait, write};

fn is_too_old(node: &Node) -> bool {
    node.cluster().fence_reason() == Some(FenceReason::TooOld(2))
}

fn small_log(config: &mut ClusterConfig) {
    config.snapshot_every = 20;
    config.log_kept = 5;
}

fn reopen(node: &mut Node, reads: u32) -> Result<(), OpenError> {
    node.close();
    node.try_open(small_log, Counter::reading(reads))
}

/// Starts a build that supports only level 1 on data that needs more. It fails to open, or is fenced when it reaches
/// the entry.
fn is_refused(node: &mut Node) {
    match reopen(node, 1) {
        Ok(()) => wait("the node fences itself", || is_too_old(node)),
        Err(error) => {
            let too_old = matches!(error, OpenError::FencedOff(FenceReason::TooOld(2)));
            assert!(too_old, "{error:?}");
        }
    }
}

/// Three nodes; one follower supports only level 1.
fn with_an_older_one() -> (Vec<Node>, usize) {
    let mut nodes = cluster_of(3, small_log);
    let old = (leader_of(&nodes) + 1) % 3;
    reopen(&mut nodes[old], 1).expect("level 1 is supported");
    write(nodes[old].cluster(), "before");
    (nodes, old)
}

#[test]
fn older_program_stops_and_newer_one_continues() {
    let (mut nodes, old) = with_an_older_one();
    let other = (old + 1) % 3;
    write(nodes[other].cluster(), "level=2");
    wait("the old node fences itself", || is_too_old(&nodes[old]));
    let kept = rows(nodes[old].cluster());
    let before = kept.contains_key("before") && !kept.contains_key("level");
    assert!(before, "{kept:?}");
    write(nodes[other].cluster(), "after");
    // This happens at every start, because the entry is in its log.
    is_refused(&mut nodes[old]);
    is_refused(&mut nodes[old]);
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
fn older_program_refuses_a_newer_snapshot() {
    let (mut nodes, old) = with_an_older_one();
    nodes[old].close();
    let other = (old + 1) % 3;
    write(nodes[other].cluster(), "level=2");
    let leader = nodes.iter().filter_map(|node| node.cluster.as_ref());
    let mut leader = leader.filter(|cluster| cluster.leader() == Some(cluster.node()));
    let leader = leader.next().expect("a leader");
    for turn in 0..60 {
        write(leader, &format!("row-{turn}"));
    }
    block(leader.trigger_snapshot());
    for turn in 0..30 {
        write(leader, &format!("more-{turn}"));
    }
    reopen(&mut nodes[old], 1).expect("the rows are at level 1");
    wait("the old node fences itself", || is_too_old(&nodes[old]));
    reopen(&mut nodes[old], 2).expect("level 2 is supported");
    wait("the node catches up", || rows(nodes[old].cluster()) == rows(nodes[other].cluster()));
}

fn fingerprint(name: &'static str) -> impl Fn(&mut ClusterConfig) {
    move |config| {
        config.build.version = format!("dev+{name}");
        config.build.fingerprint = Some(name.to_owned());
    }
}

fn is_incompatible(node: &Node) -> bool {
    matches!(node.cluster().fence_reason(), Some(FenceReason::Incompatible { .. }))
}

#[test]
fn another_open_level_gets_no_entry_and_may_return_with_the_right_build() {
    let mut nodes = cluster_of(3, fingerprint("a"));
    let leader = leader_of(&nodes);
    let odd = (leader + 1) % 3;
    nodes[odd].close();
    write(nodes[leader].cluster(), "meanwhile");
    nodes[odd].open(fingerprint("b"));
    wait("the node is rejected", || is_incompatible(&nodes[odd]));
    wait("the leader reports the incompatible build", || {
        let refused = nodes[leader].cluster().incompatible_nodes();
        refused.iter().any(|(_, build)| build.version == "dev+b")
    });
    write(nodes[leader].cluster(), "after");
    assert!(!rows(nodes[odd].cluster()).contains_key("meanwhile"));
    nodes[odd].close();
    nodes[odd].open(fingerprint("a"));
    wait("the node catches up", || rows(nodes[odd].cluster()).contains_key("after"));
    assert_eq!(nodes[leader].cluster().incompatible_nodes(), []);
}

#[test]
fn after_a_full_stop_the_build_of_the_majority_wins() {
    let mut nodes = cluster_of(3, fingerprint("a"));
    write(nodes[0].cluster(), "before");
    nodes.iter_mut().for_each(Node::close);
    for (node, name) in nodes.iter_mut().zip(["a", "b", "b"]) {
        node.open(fingerprint(name));
    }
    wait("the node with the old build is rejected", || is_incompatible(&nodes[0]));
    wait("the others serve", || nodes[1].cluster().lease_valid());
    write(nodes[1].cluster(), "after");
    assert!(rows(nodes[1].cluster()).contains_key("before"));
}
