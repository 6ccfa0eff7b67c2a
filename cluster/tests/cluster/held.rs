//! Entries that change only private rows are written lazily, and are never lost as a result.

use std::process::Command;

use strowger_cluster::{Cluster, limits};
use strowger_kit::cluster::{block, founder, write};
use strowger_port::Table;

fn is_stored(cluster: &Cluster, key: &str) -> bool {
    let rows = cluster.rows();
    rows.get(Table::Registration, key.as_bytes()).is_some()
}

#[test]
fn held_rows_are_written_when_somebody_needs_them() {
    let mut node = founder(|_| {});
    let cluster = node.cluster();
    // The first write may share a batch with the bootstrap entries, which are never buffered.
    write(cluster, "first");
    write(cluster, "private-1");
    assert!(!is_stored(cluster, "private-1"));
    write(cluster, "public");
    assert!(is_stored(cluster, "private-1"), "flushed with a public row");

    let reply = write(cluster, "private-2");
    let copy = block(cluster.copy_rows()).expect("a copy");
    assert_eq!(reply, format!("4@{}", copy.position().index));
    assert!(is_stored(cluster, "private-2"), "flushed for a backup");
    drop(copy);

    for _ in 0..limits::HELD_ENTRIES_MAX {
        write(cluster, "private-3");
    }
    assert!(is_stored(cluster, "private-3"), "flushed at the buffer limit");

    write(cluster, "private-4");
    node.close();
    node.open(|_| {});
    assert!(is_stored(node.cluster(), "private-4"), "flushed at shutdown");
}

#[test]
fn held_entries_are_applied_once_after_a_crash() {
    let mut node = founder(|_| {});
    for command in ["public", "private-1", "private-2"] {
        write(node.cluster(), command);
    }
    assert!(!is_stored(node.cluster(), "private-1"));
    // A copy of a running node's files is what a crash would leave.
    let left = tempfile::tempdir().expect("directory");
    let mut copying = Command::new("cp");
    copying.arg("-aT").arg(node.dir.path()).arg(left.path());
    assert!(copying.status().expect("cp runs").success());
    node.close();
    node.dir = left;
    node.open(|_| {});
    let reply = write(node.cluster(), "public");
    assert!(reply.starts_with("4@"), "{reply}");
    assert!(is_stored(node.cluster(), "private-1") && is_stored(node.cluster(), "private-2"));
}
