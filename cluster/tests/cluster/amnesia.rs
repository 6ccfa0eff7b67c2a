//! A node that has lost acknowledged data is fenced and stays fenced.

use std::path::Path;
use std::time::Duration;

use strowger_cluster::{Cluster, FenceReason, OpenError};
use strowger_kit::cluster as common;
use strowger_kit::cluster::{Counter, block_on, cluster_of, leader_of, rows, wait, write};
use strowger_port::{Outcome, Proposer};

fn copy_dir(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("directory created");
    for entry in std::fs::read_dir(from).expect("listed").flatten() {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_dir(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).expect("copied");
        }
    }
}

fn restore_dir(backup: &Path, dir: &Path) {
    for entry in std::fs::read_dir(dir).expect("listed").flatten() {
        let path = entry.path();
        let removed = if path.is_dir() { std::fs::remove_dir_all(path) } else { std::fs::remove_file(path) };
        removed.expect("removed");
    }
    copy_dir(backup, dir);
}

fn has_lost_data(cluster: &Cluster) -> bool {
    matches!(cluster.fence_reason(), Some(FenceReason::DataLost { .. }))
}

#[test]
fn node_restored_from_a_stale_copy_cannot_form_a_quorum() {
    let mut nodes = cluster_of(3, |_| {});
    let leader = leader_of(&nodes);
    let (old, other) = ((leader + 1) % 3, (leader + 2) % 3);
    write(nodes[leader].cluster(), "before");
    nodes[old].close();
    let backup = tempfile::tempdir().expect("temporary directory");
    copy_dir(nodes[old].dir.path(), backup.path());
    nodes[old].open(|_| {});
    // Only the leader and this node acknowledge this entry.
    nodes[other].close();
    write(nodes[leader].cluster(), "acknowledged");
    wait("the node has the entry", || rows(nodes[old].cluster()).contains_key("acknowledged"));
    nodes[old].close();
    restore_dir(backup.path(), nodes[old].dir.path());
    nodes[old].open(|_| {});
    wait("the node fences itself", || has_lost_data(nodes[old].cluster()));
    let node_id = nodes[old].cluster().node();
    wait("the leader reports the data loss", || nodes[leader].cluster().nodes_with_data_loss() == [node_id]);
    // Restarting does not help, although each start increments the incarnation.
    nodes[old].close();
    for _ in 0..3 {
        let config = common::config(nodes[old].dir.path(), nodes[old].address);
        let error = Cluster::open(config, Counter::default()).err();
        let is_data_lost = matches!(error, Some(OpenError::FencedOff(FenceReason::DataLost { .. })));
        assert!(is_data_lost, "{error:?}");
    }
    // The third node lacks the entry, and must not be able to form a quorum with the restored node.
    nodes[leader].close();
    nodes[other].open(|_| {});
    let survivor = nodes[other].cluster();
    let outcome = block_on(survivor.propose(b"wrong".to_vec(), Duration::from_secs(3)));
    assert!(!matches!(outcome, Outcome::Committed(_)), "{outcome:?}");
    // When the leader is back, all data is there and work continues.
    nodes[leader].open(|_| {});
    write(nodes[other].cluster(), "after");
    wait("nothing is lost", || rows(nodes[other].cluster()).contains_key("acknowledged"));
}

#[test]
fn stale_copy_of_the_same_incarnation_is_detected() {
    let mut nodes = cluster_of(3, |_| {});
    let leader = leader_of(&nodes);
    let old = (leader + 1) % 3;
    write(nodes[leader].cluster(), "before");
    let backup = tempfile::tempdir().expect("temporary directory");
    copy_dir(nodes[old].dir.path(), backup.path());
    // A node reports its position to its peers once a second.
    for n in 0..30 {
        write(nodes[leader].cluster(), &format!("entry-{n}"));
        std::thread::sleep(Duration::from_millis(100));
    }
    nodes[old].close();
    restore_dir(backup.path(), nodes[old].dir.path());
    nodes[old].open(|_| {});
    wait("the node fences itself", || has_lost_data(nodes[old].cluster()));
    write(nodes[leader].cluster(), "goes-on");
}

#[test]
fn peers_detect_data_loss_of_a_restored_founder() {
    let founder = common::start_first_node(|_| {});
    let mut founder = founder;
    write(founder.cluster(), "alone");
    founder.close();
    let backup = tempfile::tempdir().expect("temporary directory");
    copy_dir(founder.dir.path(), backup.path());
    founder.open(|_| {});
    let mut others: Vec<_> = (0..2).map(|_| common::prepare_joining_node(founder.cluster())).collect();
    others.iter_mut().for_each(|node| node.open(|_| {}));
    wait("all nodes are voters", || common::voters(founder.cluster()) == 3);
    write(founder.cluster(), "together");
    founder.close();
    restore_dir(backup.path(), founder.dir.path());
    founder.open(|_| {});
    wait("the founder fences itself", || has_lost_data(founder.cluster()));
    write(others[0].cluster(), "goes-on");
}

#[test]
fn lost_store_is_not_replaced_by_an_empty_one() {
    let mut nodes = cluster_of(3, |_| {});
    let victim = (leader_of(&nodes) + 1) % 3;
    nodes[victim].close();
    std::fs::remove_dir_all(nodes[victim].dir.path().join("store")).expect("removed");
    let config = common::config(nodes[victim].dir.path(), nodes[victim].address);
    let opened = Cluster::open(config, Counter::default());
    let error = opened.err().expect("refused");
    assert!(matches!(error, OpenError::Outdated { store: 0, incarnations: 1 }), "{error}");
    assert!(!nodes[victim].dir.path().join("store").exists());
    write(nodes[(victim + 1) % 3].cluster(), "goes-on");
}

#[test]
fn stale_store_is_rejected_at_every_start() {
    let mut node = common::start_first_node(|_| {});
    node.close();
    let backup = tempfile::tempdir().expect("temporary directory");
    copy_dir(&node.dir.path().join("store"), backup.path());
    for _ in 0..2 {
        node.open(|_| {});
        node.close();
    }
    let store = node.dir.path().join("store");
    std::fs::remove_dir_all(&store).expect("removed");
    copy_dir(backup.path(), &store);
    for _ in 0..4 {
        let config = common::config(node.dir.path(), node.address);
        let error = Cluster::open(config, Counter::default()).err();
        let outdated = matches!(error, Some(OpenError::Outdated { store: 1, incarnations: 3 }));
        assert!(outdated, "{error:?}");
    }
}

#[test]
fn node_rejoins_after_all_its_peers_were_replaced() {
    let mut nodes = cluster_of(3, |_| {});
    write(nodes[0].cluster(), "before");
    nodes[2].close();
    for old in 0..2 {
        let mut fresh = common::prepare_joining_node(nodes[1].cluster());
        fresh.open(|_| {});
        nodes.push(fresh);
        // The removal below is checked on node 4, whose view is empty until it has the log.
        let has_four_voters = || [1, 3].map(|node| common::voters(nodes[node].cluster())) == [4; 2];
        wait("the new node is a voter", has_four_voters);
        let node_id = nodes[old].cluster().node();
        // A leader that removes itself may be disconnected before it responds, and one that has just changed the
        // membership rejects the request.
        wait("the node is removed", || {
            let members = nodes[3].cluster().members();
            let is_removed = members.iter().all(|member| member.node != node_id);
            if !is_removed {
                drop(block_on(nodes[3].cluster().remove(node_id)));
            }
            is_removed
        });
        nodes[old].close();
    }
    write(nodes[3].cluster(), "meanwhile");
    nodes[2].open(|_| {});
    wait("the node catches up", || rows(nodes[2].cluster()).contains_key("meanwhile"));
}

#[test]
fn cluster_recovers_when_all_nodes_restart_together() {
    let mut nodes = cluster_of(3, |_| {});
    for round in 0..3 {
        write(nodes[0].cluster(), &format!("round-{round}"));
        nodes.iter_mut().for_each(common::Node::close);
        nodes.iter_mut().for_each(|node| node.open(|_| {}));
        wait("a leader is elected", || nodes[0].cluster().leader().is_some());
    }
    write(nodes[0].cluster(), "after");
    wait("nothing is lost", || rows(nodes[0].cluster()).len() == 4);
}
