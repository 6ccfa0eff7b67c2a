//! A node that is far behind gets a snapshot and installs it, even if it is killed meanwhile.

use strowger_cluster::ClusterConfig;
use strowger_kit::cluster as common;
use strowger_kit::cluster::{child, cluster_of, leader_of, rows, wait, write};

fn small_log(config: &mut ClusterConfig) {
    config.snapshot_every = 20;
    config.log_retained = 5;
}

#[test]
#[ignore = "make test, as a child process of other tests"]
fn child_node() {
    child::run_child(small_log);
}

/// Three nodes, one of which is stopped and so far behind that the entries it needs have been purged.
fn cluster_with_lagging_node() -> (Vec<common::Node>, usize) {
    let mut nodes = cluster_of(3, small_log);
    write(nodes[0].cluster(), "gone-later=old");
    let lagging = (leader_of(&nodes) + 1) % 3;
    nodes[lagging].close();
    let writer = (lagging + 1) % 3;
    let large = "x".repeat(20_000);
    for n in 0..150 {
        write(nodes[writer].cluster(), &format!("row-{n:03}={large}"));
    }
    write(nodes[writer].cluster(), "gone-later=new");
    let leader = nodes
        .iter()
        .filter_map(|node| node.cluster.as_ref())
        .find(|cluster| cluster.leader() == Some(cluster.node()))
        .expect("a leader");
    common::block_on(leader.trigger_snapshot());
    // The log is purged after the snapshot is taken; a few more entries give it time for that.
    for n in 0..30 {
        write(nodes[writer].cluster(), &format!("more-{n:03}"));
    }
    (nodes, lagging)
}

#[test]
fn lagging_node_gets_a_snapshot() {
    let (mut nodes, lagging) = cluster_with_lagging_node();
    nodes[lagging].open(small_log);
    let other = (lagging + 1) % 3;
    let guard = nodes[lagging].cluster().read_guard();
    let is_before_snapshot = nodes[lagging].cluster().stats().snapshots_started == 0;
    wait("the node has the same rows", || rows(nodes[lagging].cluster()) == rows(nodes[other].cluster()));
    // There may be a second snapshot if the leader purges more of its log meanwhile. The counter is updated only after
    // the rows become readable, so wait for it.
    wait("a snapshot was installed", || nodes[lagging].cluster().stats().snapshots_installed > 0);
    let stats = nodes[lagging].cluster().stats();
    assert!(stats.snapshots_started >= stats.snapshots_installed);
    assert!(guard.is_cancelled() || !is_before_snapshot, "reads that overlap the installation are invalidated");
    wait("the node is available again", || {
        nodes[lagging].cluster().unavailable().is_none() && !nodes[lagging].cluster().read_guard().is_cancelled()
    });
    let secrets = |node: usize| nodes[node].cluster().rows().secrets_version();
    assert!(secrets(lagging) > Some(0), "a snapshot may have other secrets");
    assert_eq!(secrets(other), Some(0), "no entry has written one");
    write(nodes[lagging].cluster(), "goes-on");
    nodes[lagging].close();
    nodes[lagging].open(small_log);
    wait("the row survives a restart", || rows(nodes[lagging].cluster()).contains_key("goes-on"));
}

#[test]
fn interrupted_installation_resumes_at_next_start() {
    let (mut nodes, lagging) = cluster_with_lagging_node();
    let (dir, address) = (nodes[lagging].dir.path().to_owned(), nodes[lagging].address);
    let crash = [("STROWGER_CRASH_POINT", "install")];
    let mut process = child::spawn("snapshot::child_node", &dir, address, &crash);
    child::wait_until_up(&mut process);
    let status = process.wait().expect("wait");
    assert!(!status.success(), "the child aborted at the crash point");
    nodes[lagging].open(small_log);
    assert!(
        rows(nodes[lagging].cluster()).contains_key("gone-later"),
        "the rows were complete before the node was open"
    );
    let other = (lagging + 1) % 3;
    wait("the node has the same rows", || rows(nodes[lagging].cluster()) == rows(nodes[other].cluster()));
    write(nodes[lagging].cluster(), "goes-on");
}

#[test]
fn lost_snapshot_file_is_reported_at_start() {
    let (nodes, lagging) = cluster_with_lagging_node();
    let (dir, address) = (nodes[lagging].dir.path().to_owned(), nodes[lagging].address);
    let crash = [("STROWGER_CRASH_POINT", "install")];
    let mut process = child::spawn("snapshot::child_node", &dir, address, &crash);
    child::wait_until_up(&mut process);
    process.wait().expect("wait");
    std::fs::remove_file(dir.join("snapshot.received")).expect("the file exists");
    let mut config = common::config(&dir, address);
    small_log(&mut config);
    let opened = strowger_cluster::Cluster::open(config, common::Counter::default());
    let error = opened.err().expect("refused");
    assert!(matches!(error, strowger_cluster::OpenError::Unrepairable { .. }), "{error}");
    drop(nodes);
}
