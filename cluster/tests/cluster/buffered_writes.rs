//! Entries that change only private rows are written lazily, and are never lost as a result.

use std::process::Command;

use strowger_cluster::{Cluster, limits};
use strowger_kit::cluster::{block_on, start_first_node, write};
use strowger_port::Table;

fn is_stored(cluster: &Cluster, key: &str) -> bool {
    let rows = cluster.rows();
    rows.get(Table::Registration, key.as_bytes()).is_some()
}

#[test]
fn buffered_rows_are_flushed_when_needed() {
    let mut node = start_first_node(|_| {});
    let cluster = node.cluster();
    // The first write may share a batch with the bootstrap entries, which are never buffered.
    write(cluster, "first");
    write(cluster, "private-1");
    assert!(!is_stored(cluster, "private-1"));
    write(cluster, "public");
    assert!(is_stored(cluster, "private-1"), "flushed with a public row");

    let reply = write(cluster, "private-2");
    let copy = block_on(cluster.copy_rows()).expect("a copy");
    assert_eq!(reply, format!("4@{}", copy.position().index));
    assert!(is_stored(cluster, "private-2"), "flushed for a backup");
    drop(copy);

    for _ in 0..limits::BUFFERED_ENTRIES_MAX {
        write(cluster, "private-3");
    }
    assert!(is_stored(cluster, "private-3"), "flushed at the buffer limit");

    write(cluster, "private-4");
    node.close();
    node.open(|_| {});
    assert!(is_stored(node.cluster(), "private-4"), "flushed at shutdown");
}

#[test]
fn buffered_entries_are_applied_once_after_a_crash() {
    let mut node = start_first_node(|_| {});
    for command in ["public", "private-1", "private-2"] {
        write(node.cluster(), command);
    }
    assert!(!is_stored(node.cluster(), "private-1"));
    // A copy of a running node's files is what a crash would leave.
    let crash_image = tempfile::tempdir().expect("directory");
    let mut cp = Command::new("cp");
    cp.arg("-aT").arg(node.dir.path()).arg(crash_image.path());
    assert!(cp.status().expect("cp runs").success());
    node.close();
    node.dir = crash_image;
    node.open(|_| {});
    let reply = write(node.cluster(), "public");
    assert!(reply.starts_with("4@"), "{reply}");
    assert!(is_stored(node.cluster(), "private-1") && is_stored(node.cluster(), "private-2"));
}
