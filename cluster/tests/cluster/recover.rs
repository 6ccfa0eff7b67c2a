//! Recovery after quorum loss: a surviving node becomes the only member of its cluster.

use std::path::Path;

use rocksdb::{DB, IteratorMode, Options};
use strowger_cluster::offline;
use strowger_kit::cluster::{Counter, Node, cluster_of, rows, voters, wait, write};

const UNREACHED: u64 = 1_000_000;

/// Removes the last `count` log entries. This simulates a crash after entries were applied but before they were synced
/// to this node's log.
fn truncate_log(dir: &Path, count: usize) {
    let families = ["default", "raft", "state", "crm", "crm_idx", "local"];
    let db = DB::open_cf(&Options::default(), dir.join("store"), families).expect("open");
    let raft = db.cf_handle("raft").expect("family");
    let entries = db
        .iterator_cf(raft, IteratorMode::End)
        .map(|row| row.expect("readable").0)
        .filter(|key| key.get(4) == Some(&b'l'));
    let last: Vec<_> = entries.take(count).collect();
    assert_eq!(last.len(), count);
    for key in last {
        db.delete_cf(raft, key).expect("delete");
    }
}

fn assert_recovers(entries_lost: usize) {
    let mut nodes = cluster_of(2, |_| {});
    let keys = ["one", "two", "three", "four"];
    for key in keys {
        write(nodes[0].cluster(), key);
    }
    wait("the second node has all rows", || rows(nodes[1].cluster()).len() == keys.len());
    for node in &mut nodes {
        node.close();
    }
    let mut survivor: Node = nodes.pop().expect("two");
    let data_dir = survivor.dir.path().to_owned();
    if entries_lost > 0 {
        truncate_log(&data_dir, entries_lost);
    }
    let recovery =
        offline::recover(&data_dir, Box::<Counter>::default(), UNREACHED, Vec::new()).expect("recovery succeeds");
    assert_eq!(recovery.lost.len(), 1, "{recovery:?}");
    // Start it twice: the second start must work with the data that the first has written.
    for run in ["first", "second"] {
        survivor.open(|config| {
            config.snapshot_every = 5;
            config.log_retained = 2;
        });
        let cluster = survivor.cluster();
        wait("the survivor leads as the only voter", || voters(cluster) == 1 && cluster.lease_valid());
        let stored = rows(cluster);
        assert!(keys.iter().all(|key| stored.contains_key(*key)), "{stored:?}");
        assert!(cluster.stats().applied >= UNREACHED, "indexes that the lost node may have used are skipped");
        let skipped = [recovery.last, recovery.last + 1, UNREACHED + 1].map(|index| cluster.was_skipped(index).ok());
        assert_eq!(skipped, [Some(false), Some(true), Some(false)]);
        for n in 0..12 {
            write(cluster, &format!("{run}-{n}"));
        }
        survivor.close();
    }
}

#[test]
fn survivor_recovers_with_all_its_data() {
    assert_recovers(0);
}

#[test]
fn survivor_recovers_with_rows_ahead_of_its_log() {
    assert_recovers(2);
}
