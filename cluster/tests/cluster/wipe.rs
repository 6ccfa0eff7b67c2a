//! Deleted data is erased from every node's disk: rows with their keys, and the commands in the log.

use std::path::{Path, PathBuf};

use strowger_cluster::ClusterConfig;
use strowger_kit::cluster::{Node, block_on, cluster_of, leader_of, rows, wait, write};

const KEY: &str = "anna-Q7xZp4";
const VALUE: &str = "Wk93-jh2V";

fn default_config(_: &mut ClusterConfig) {}

/// The files under `dir` that contain the key or its value.
fn files_with_traces(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let files = std::fs::read_dir(dir).expect("readable directory").flatten();
    for path in files.map(|file| file.path()) {
        if path.is_dir() {
            found.extend(files_with_traces(&path));
            continue;
        }
        // RocksDB may delete a file concurrently.
        let bytes = std::fs::read(&path).unwrap_or_default();
        let contains = |part: &str| {
            let mut windows = bytes.windows(part.len());
            windows.any(|window| window == part.as_bytes())
        };
        if contains(KEY) || contains(VALUE) {
            found.push(path);
        }
    }
    found
}

fn assert_wiped(node: &Node, upto: u64) {
    let cluster = node.cluster();
    wait("the wipe completes", || block_on(cluster.wipe(upto)).expect("no store error"));
    assert!(cluster.wiped_index() >= upto);
    // RocksDB deletes compacted files shortly afterwards.
    wait("no file contains the data", || files_with_traces(node.dir.path()).is_empty());
}

#[test]
fn deleted_data_is_erased_on_every_node() {
    let mut nodes = cluster_of(3, default_config);
    write(nodes[0].cluster(), &format!("{KEY}={VALUE}"));
    wait("all nodes have the row", || {
        let mut all = nodes.iter();
        all.all(|node| rows(node.cluster()).contains_key(KEY))
    });
    let lagging = (leader_of(&nodes) + 1) % 3;
    let before = nodes[lagging].cluster().journal().expect("readable").position();
    nodes[lagging].close();
    let reply = write(nodes[(lagging + 1) % 3].cluster(), &format!("wipe {KEY}"));
    let index = reply.split_once('@').expect("count and index").1;
    let index: u64 = index.parse().expect("a number");
    for node in nodes.iter().filter(|node| node.cluster.is_some()) {
        wait("the deletion is applied", || *node.cluster().applied().borrow() >= index);
        assert!(!files_with_traces(node.dir.path()).is_empty());
        let cluster = node.cluster();
        assert!(cluster.has_pending_wipe().expect("readable"));
        assert_wiped(node, index);
        assert!(!cluster.has_pending_wipe().expect("readable"));
    }
    // The entries that it needs have been purged, so it gets a snapshot.
    nodes[lagging].open(default_config);
    let cluster = nodes[lagging].cluster();
    wait("the deletion is applied", || *cluster.applied().borrow() >= index);
    assert!(!files_with_traces(nodes[lagging].dir.path()).is_empty());
    let can_resume = cluster.journal().expect("readable").can_resume(before.index, before);
    assert!(!can_resume, "a snapshot starts a new journal");
    assert_wiped(&nodes[lagging], index);
    nodes[lagging].close();
    nodes[lagging].open(default_config);
    assert_eq!(nodes[lagging].cluster().wiped_index(), index, "the position is persisted");
}
