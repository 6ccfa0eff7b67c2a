//! Helpers that corrupt a node's store and files.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rocksdb::{BottommostLevelCompaction, CompactOptions, DB, IteratorMode, Options};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

const FAMILIES: [&str; 6] = ["default", "raft", "state", "crm", "crm_idx", "local"];

pub fn data_dir(cluster: &Cluster, node: u64) -> PathBuf {
    cluster.dir().join(format!("n{node}/data"))
}

/// Opens the store in a data directory.
pub fn open(data: &Path) -> DB {
    DB::open_cf(&Options::default(), data.join("store"), FAMILIES).expect("the node is stopped")
}

/// The keys of a column family, in order.
pub fn keys(db: &DB, family: &str) -> Vec<Vec<u8>> {
    let handle = db.cf_handle(family).expect("the column family exists");
    let rows = db.iterator_cf(handle, IteratorMode::Start);
    rows.map(|row| row.expect("readable").0.into_vec()).collect()
}

/// Flips one bit in the middle of a value. RocksDB recomputes its own checksum, so that one still matches.
pub fn flip_bit(db: &DB, family: &str, key: &[u8]) {
    let handle = db.cf_handle(family).expect("the column family exists");
    let mut value = db.get_cf(handle, key).expect("readable").expect("the key exists");
    let middle = value.len() / 2;
    value[middle] ^= 1;
    db.put_cf(handle, key, value).expect("put");
}

/// The keys of the Raft log entries. Each consists of the Raft group, the byte `l`, and the log index.
pub fn entries(db: &DB) -> Vec<Vec<u8>> {
    let mut keys = keys(db, "raft");
    keys.retain(|key| key.len() == 13 && key[4] == b'l');
    keys
}

/// Writes a value with a valid checksum, as faulty memory or a bug would.
pub fn forge(db: &DB, family: &str, key: &[u8], value: &[u8]) {
    let length = u64::try_from(key.len()).expect("fits in u64").to_be_bytes();
    let sum = blake3::hash(&[family.as_bytes(), &length, key, value].concat());
    let handle = db.cf_handle(family).expect("the column family exists");
    db.put_cf(handle, key, [value, &sum.as_bytes()[..8]].concat()).expect("put");
}

/// Inverts 16 bytes of a file in place.
pub fn corrupt_bytes(path: &Path, offset: u64) {
    let file = File::options().read(true).write(true).open(path).expect("the file exists");
    let mut bytes = [0_u8; 16];
    file.read_exact_at(&mut bytes, offset).expect("within the file");
    file.write_all_at(&bytes.map(|byte| !byte), offset).expect("written");
}

/// Rewrites a stopped node's column family into its final SST files. RocksDB would otherwise do so in the background
/// after the restart, and could replace a damaged file with an intact copy.
pub fn compact(data: &Path, family: &str) {
    let (db, mut options) = (open(data), CompactOptions::default());
    options.set_bottommost_level_compaction(BottommostLevelCompaction::Force);
    let handle = db.cf_handle(family).expect("the column family exists");
    db.compact_range_cf_opt(handle, None::<&[u8]>, None::<&[u8]>, &options);
}

/// Damages the largest SST file of a family, a quarter of the way in. The node may be running.
pub fn corrupt_sst(data: &Path, family: &str) {
    let store = data.join("store");
    // A compaction may delete a file while the manifest is being read.
    let db = eventually(DEADLINE, "the store opens", || {
        DB::open_cf_for_read_only(&Options::default(), &store, FAMILIES, false).ok()
    });
    let mut files = db.live_files().expect("listed");
    files.retain(|file| file.column_family_name == family);
    let sst = files.iter().max_by_key(|file| file.size).expect("an SST file");
    corrupt_bytes(&store.join(sst.name.trim_start_matches('/')), sst.size as u64 / 4);
}
