//! How close RocksDB is to a write stall. A stall delays every write, including the log entries of calls.

use super::{Family, Store};

/// The level-0 file count from which bulk work waits. RocksDB slows writes down at 20.
const LEVEL0_FILES_HIGH: u64 = 12;
/// The compaction debt from which bulk work waits. RocksDB slows writes down at 64 GB.
const PENDING_BYTES_HIGH: u64 = 32 << 30;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WritePressure {
    /// RocksDB is delaying or blocking writes.
    pub is_stalled: bool,
    /// The total length of such stalls since startup, as sampled.
    pub stalled_ms: u64,
    /// The highest count in any column family.
    pub level0_files: u64,
    pub pending_compaction_bytes: u64,
}

impl WritePressure {
    /// True if further bulk writes would soon cause a stall.
    pub fn is_high(&self) -> bool {
        self.is_stalled || self.level0_files >= LEVEL0_FILES_HIGH || self.pending_compaction_bytes >= PENDING_BYTES_HIGH
    }
}

impl Store {
    /// Leaves `stalled_ms` to the caller. Takes RocksDB's mutex, so it may block.
    pub(crate) fn write_pressure(&self) -> WritePressure {
        let each = |name| Family::ALL.into_iter().map(move |family| self.property(family, name));
        let stall_flags = ["rocksdb.is-write-stopped", "rocksdb.actual-delayed-write-rate"];
        WritePressure {
            is_stalled: stall_flags.iter().any(|name| self.property(Family::Raft, name) > 0),
            stalled_ms: 0,
            level0_files: each("rocksdb.num-files-at-level0").max().unwrap_or(0),
            pending_compaction_bytes: each("rocksdb.estimate-pending-compaction-bytes").sum(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pressure_is_high_before_rocksdb_stalls() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let store = Store::open(dir.path()).expect("opened");
        let family = store.family(Family::Crm);
        store.db().set_options_cf(family, &[("disable_auto_compactions", "true")]).expect("a mutable option");
        for files in 0..LEVEL0_FILES_HIGH {
            assert!(!store.write_pressure().is_high(), "{files} files");
            store.db().put_cf(family, b"key", b"value").expect("written");
            store.db().flush_cf(family).expect("flushed");
        }
        let pressure = store.write_pressure();
        assert!(pressure.is_high() && !pressure.is_stalled, "{pressure:?}");
    }
}
