//! A node with corrupt data is fenced instead of serving it.

use std::path::Path;
use std::time::Duration;

use rocksdb::{DB, IteratorMode, Options};
use strowger_cluster::scrub::Scrub;
use strowger_cluster::{Cluster, FenceReason, OpenError, StoreError};
use strowger_kit::cluster as common;
use strowger_kit::cluster::{cluster_of, leader_of, wait, write};
use strowger_port::encoding::strict;
use strowger_port::{Outcome, Proposer, Table};

/// Flips one bit in the value of the last key of `family` that contains `part`.
pub fn flip_bit(dir: &Path, family: &str, part: &[u8]) {
    let families = ["default", "raft", "state", "crm", "crm_idx", "local"];
    let db = DB::open_cf(&Options::default(), dir.join("store"), families).expect("open");
    let handle = db.cf_handle(family).expect("family");
    let (key, mut value) = db
        .iterator_cf(handle, IteratorMode::End)
        .map(|row| row.expect("readable"))
        .find(|(key, _)| key.windows(part.len()).any(|window| window == part))
        .expect("such a key");
    value[0] ^= 1;
    db.put_cf(handle, key, value).expect("put");
}

#[test]
fn corrupt_row_fences_only_its_node() {
    let mut nodes = cluster_of(3, |_| {});
    write(nodes[0].cluster(), "victim=precious");
    let corrupt = (leader_of(&nodes) + 1) % 3;
    wait("the node has the row", || common::rows(nodes[corrupt].cluster()).len() == 1);
    nodes[corrupt].close();
    flip_bit(nodes[corrupt].dir.path(), "crm", b"victim");
    nodes[corrupt].open(|_| {});
    let corrupt_node = nodes[corrupt].cluster();
    assert_eq!(corrupt_node.rows().get(Table::Call, b"victim"), Some(b"precious".to_vec()));
    assert_eq!(corrupt_node.rows().get(Table::Cdr, b"victim"), None, "a corrupt row is not served");
    assert!(corrupt_node.read_guard().is_cancelled(), "before the read returns");
    let proposal = corrupt_node.propose(b"nothing-found".to_vec(), Duration::from_millis(100));
    assert_eq!(common::block_on(proposal), Outcome::NoQuorum);
    let rows = corrupt_node.rows();
    let job = std::thread::spawn(move || {
        strict::enable();
        rows.scan(Table::Cdr, b"", None, 10)
    });
    assert!(job.join().is_err(), "a strict reader unwinds instead of seeing an empty page");
    wait("the node fences itself", || matches!(corrupt_node.fence_reason(), Some(FenceReason::Store(_))));
    assert!(!corrupt_node.lease_valid());
    let other = nodes[(corrupt + 1) % 3].cluster();
    write(other, "goes-on");
    wait("the peer reports the cause", || {
        other.unavailable_nodes().get(&corrupt_node.node()) == corrupt_node.unavailable().as_ref()
    });
    nodes[corrupt].close();
    let reopened = nodes[corrupt].try_open(|_| {}, common::Counter::default());
    assert!(matches!(reopened, Err(OpenError::StillFenced(reason)) if reason.starts_with("SW0401")));
}

/// Runs a full scrub pass.
pub fn scrub(cluster: &Cluster) -> Result<(), StoreError> {
    let mut scrub = Scrub::default();
    while scrub.step(cluster, |_, _, _| true)? {}
    Ok(())
}

#[test]
fn scrub_does_not_fence_a_node_that_quorum_depends_on() {
    let mut node = common::start_first_node(|_| {});
    write(node.cluster(), "victim=precious");
    scrub(node.cluster()).expect("intact");
    node.close();
    flip_bit(node.dir.path(), "crm", b"victim");
    node.open(|_| {});
    assert!(scrub(node.cluster()).is_err_and(|error| error.is_corruption()));
    write(node.cluster(), "goes-on");
}

#[test]
fn bit_flip_in_the_log_is_reported_at_startup() {
    let mut node = common::start_first_node(|_| {});
    write(node.cluster(), "entry");
    node.close();
    flip_bit(node.dir.path(), "raft", b"l");
    let config = common::config(node.dir.path(), node.address);
    let opened = Cluster::open(config, common::Counter::default());
    let error = opened.err().expect("refused").to_string();
    assert!(error.contains("checksum mismatch for key"), "{error}");
}
