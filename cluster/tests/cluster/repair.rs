//! A node with a corrupt or lost store is repaired from its peers, and remains the same member.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind};

use strowger_cluster::repair::{Progress, Repair, RepairError, staging_dir};
use strowger_kit::cluster::{Counter, Node, block_on, cluster_of, config, rows, wait, write};

use crate::corruption::{flip_bit, scrub};

fn repair(node: &Node, progress: &dyn Fn(Progress)) -> Result<Progress, RepairError> {
    let repair = Repair { barrier: b"barrier".to_vec(), check: &|_| Ok(()), progress };
    block_on(repair.run(&config(node.dir.path(), node.address)))
}

/// Starts the first node, and asserts that it has all rows and counts towards the quorum.
fn assert_repaired(nodes: &mut [Node]) {
    assert!(!staging_dir(nodes[0].dir.path()).exists(), "no copy is left");
    nodes[0].open(|_| {});
    write(nodes[0].cluster(), "back");
    nodes[1].close();
    write(nodes[2].cluster(), "needs-its-vote");
    wait("the node has all rows", || rows(nodes[0].cluster()) == rows(nodes[2].cluster()));
    scrub(nodes[0].cluster()).expect("intact");
    assert!(nodes[2].cluster().unavailable_nodes().is_empty());
}

#[test]
fn interrupted_repair_resumes() {
    let mut nodes = cluster_of(3, |_| {});
    let large = "x".repeat(100_000);
    for row in 0..30 {
        write(nodes[0].cluster(), &format!("row-{row:02}={large}"));
    }
    nodes[0].close();
    flip_bit(nodes[0].dir.path(), "crm", b"row-20");
    nodes[0].open(|_| {});
    wait("the scrub fences the node", || {
        scrub(nodes[0].cluster()).is_err() && nodes[0].cluster().fence_reason().is_some()
    });
    nodes[0].close();

    let reports = RefCell::new(Vec::new());
    let progress = |progress| {
        reports.borrow_mut().push(progress);
        assert_ne!(reports.borrow().len(), 2, "the interruption");
    };
    assert!(catch_unwind(AssertUnwindSafe(|| repair(&nodes[0], &progress))).is_err());
    assert!(nodes[0].try_open(|_| {}, Counter::default()).is_err(), "still fenced");
    write(nodes[1].cluster(), "meanwhile");
    let final_progress = repair(&nodes[0], &progress).expect("repaired");
    let reports: Vec<Progress> = reports.take();
    assert_eq!(reports[0].index, final_progress.index, "the same snapshot");
    assert!(reports.is_sorted_by(|a, b| a.rows < b.rows), "{reports:?}");
    assert_repaired(&mut nodes);
}

/// The founder's identity lists no peer, and with an empty store it would bootstrap a second cluster.
#[test]
fn founder_without_a_store_is_repaired_only_by_a_quorum() {
    let mut nodes = cluster_of(3, |_| {});
    nodes[2].close();
    write(nodes[0].cluster(), "acknowledged");
    nodes[0].close();
    std::fs::remove_dir_all(nodes[0].dir.path().join("store")).expect("removed");
    let refused = repair(&nodes[0], &|_| {});
    assert!(matches!(refused, Err(RepairError::NoSource(_))), "{refused:?}");
    assert!(nodes[0].try_open(|_| {}, Counter::default()).is_err());
    nodes[2].open(|_| {});
    repair(&nodes[0], &|_| {}).expect("repaired");
    assert_repaired(&mut nodes);
    assert!(rows(nodes[0].cluster()).contains_key("acknowledged"));
}
