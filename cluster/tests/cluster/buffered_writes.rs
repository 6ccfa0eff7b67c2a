//! Applied rows reach RocksDB lazily. Readers see them meanwhile, and a crash loses none.

use std::process::Command;

use strowger_cluster::Cluster;
use strowger_kit::cluster::{block_on, start_first_node, write};
use strowger_port::{RowsRead, Table};

fn is_visible(cluster: &Cluster, key: &str) -> bool {
    cluster.rows().get(Table::Call, key.as_bytes()).is_some()
}

#[test]
fn every_reader_sees_buffered_rows() {
    let node = start_first_node(|_| {});
    let cluster = node.cluster();
    // The first write may share a batch with the bootstrap entries, which are never buffered.
    write(cluster, "first");
    write(cluster, "second");
    assert!(is_visible(cluster, "second"));
    assert_eq!(cluster.rows().scan(Table::Call, &[], None, 9).len(), 2);

    let head = *cluster.journal_head().borrow();
    let view = cluster.journal().expect("readable");
    assert!(view.get(Table::Call, b"second").is_some() && view.position().index >= head);
    let (changed, _) = view.changes(head - 1, 9, |table| table == Table::Cdr);
    assert!(changed[&Table::Cdr].contains(b"second".as_slice()) && changed.len() == 1);

    let reply = write(cluster, "third");
    let copy = block_on(cluster.copy_rows()).expect("a copy");
    assert_eq!(reply, format!("3@{}", copy.position().index));
}

#[test]
fn buffered_entries_are_applied_once_after_a_crash() {
    let mut node = start_first_node(|_| {});
    for command in ["first", "second", "third"] {
        write(node.cluster(), command);
    }
    // A copy of a running node's files is what a crash would leave.
    let crash_image = tempfile::tempdir().expect("directory");
    let mut cp = Command::new("cp");
    cp.arg("-aT").arg(node.dir.path()).arg(crash_image.path());
    assert!(cp.status().expect("cp runs").success());
    node.close();
    node.dir = crash_image;
    node.open(|_| {});
    let reply = write(node.cluster(), "fourth");
    assert!(reply.starts_with("4@"), "{reply}");
    assert!(is_visible(node.cluster(), "second") && is_visible(node.cluster(), "third"));
}
