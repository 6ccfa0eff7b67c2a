//! Deleted data is erased from every node's disk: rows with their keys, and the commands in the log.

use std::path::{Path, PathBuf};

use strowger_cluster::ClusterConfig;
use strowger_kit::cluster::{Node, block, cluster_of, leader_of, rows, wait, write};

const KEY: &str = "anna-Q7xZp4";
const VALUE: &str = "Wk93-jh2V";

fn usual(_: &mut ClusterConfig) {}

/// The files under `dir` that contain the key or its value.
fn telling(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let files = std::fs::read_dir(folder).expect("readable directory").flatten();
    for path in files.map(|file| file.path()) {
        if path.is_dir() {
            found.extend(telling(&path));
            continue;
        }
        // RocksDB may delete a file concurrently.
        let bytes = std::fs::read(&path).unwrap_or_default();
        let has = |part: &str| {
            let mut places = bytes.windows(part.len());
            places.any(|place| place == part.as_bytes())
        };
        if has(KEY) || has(VALUE) {
            found.push(path);
        }
    }
    found
}

fn wipes(node: &Node, upto: u64) {
    let cluster = node.cluster();
    wait("the wipe completes", || block(cluster.wipe(upto)).expect("no store error"));
    assert!(cluster.wiped_index() >= upto);
    // RocksDB deletes compacted files shortly afterwards.
    wait("no file contains the data", || telling(node.dir.path()).is_empty());
}

#[test]
fn deleted_data_leaves_the_disk_of_every_node() {
    let mut nodes = cluster_of(3, usual);
    write(nodes[0].cluster(), &format!("{KEY}={VALUE}"));
    wait("all nodes have the row", || {
        let mut all = nodes.iter();
        all.all(|node| rows(node.cluster()).contains_key(KEY))
    });
    let late = (leader_of(&nodes) + 1) % 3;
    let before = nodes[late].cluster().journal().expect("readable").position();
    nodes[late].close();
    let reply = write(nodes[(late + 1) % 3].cluster(), &format!("wipe {KEY}"));
    let index = reply.split_once('@').expect("count and index").1;
    let index: u64 = index.parse().expect("a number");
    for node in nodes.iter().filter(|node| node.cluster.is_some()) {
        wait("the deletion is applied", || *node.cluster().applied().borrow() >= index);
        assert!(!telling(node.dir.path()).is_empty());
        let cluster = node.cluster();
        assert!(cluster.has_pending_wipe().expect("readable"));
        wipes(node, index);
        assert!(!cluster.has_pending_wipe().expect("readable"));
    }
    // The entries that it needs have been purged, so it gets a snapshot.
    nodes[late].open(usual);
    let cluster = nodes[late].cluster();
    wait("the deletion is applied", || *cluster.applied().borrow() >= index);
    assert!(!telling(nodes[late].dir.path()).is_empty());
    let continues = cluster.journal().expect("readable").continues(before.index, before);
    assert!(!continues, "a snapshot starts a new journal");
    wipes(&nodes[late], index);
    nodes[late].close();
    nodes[late].open(usual);
    assert_eq!(nodes[late].cluster().wiped_index(), index, "the position is persisted");
}
