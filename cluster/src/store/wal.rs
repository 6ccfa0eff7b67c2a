//! Repairs a torn write at the end of RocksDB's write-ahead log.
//!
//! RocksDB tolerates a truncated last record, but not one whose length reached the disk while some of its data did not.
//! The missing part then reads as zeros. Such a record was never synced, so it was never acknowledged. Any other
//! corruption may affect acknowledged data and is left alone.
//!
//! The log is a series of 32 KiB blocks of records, each with a masked CRC-32C (4 bytes), a length (2) and a type (1);
//! see `db/log_format.h` in RocksDB.

use std::fs::File;
use std::io;
use std::path::Path;

const BLOCK_LEN: usize = 32 << 10;
const HEADER_LEN: usize = 7;
const SECTOR_LEN: usize = 512;
/// Every stored value ends with a checksum of this length, so this many trailing zeros indicate a torn write.
const ZEROS_MIN: usize = 8;
/// The record types that start a write: a complete one, and a first fragment.
const START_TYPES: [u8; 2] = [1, 2];
const CRC_MASK_DELTA: u32 = 0xa282_ead8;
static CRC: crc::Crc<u32> = crc::Crc::<u32>::new(&crc::CRC_32_ISCSI);

/// Truncates the newest log of the store in `dir` if its last write is torn. False if it is not.
pub fn truncate_torn_tail(dir: &Path) -> io::Result<bool> {
    let mut logs = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name();
        let number = name.to_str().and_then(|name| name.strip_suffix(".log")?.parse::<u64>().ok());
        if number.is_some() && entry.metadata()?.len() > 0 {
            logs.push((number, entry.path()));
        }
    }
    let Some((_, path)) = logs.into_iter().max() else {
        return Ok(false);
    };
    let log = std::fs::read(&path)?;
    let Some(offset) = torn_tail(&log) else {
        return Ok(false);
    };
    let file = File::options().write(true).open(&path)?;
    file.set_len(offset as u64)?;
    file.sync_all()?;
    let (path, bytes) = (path.display(), log.len() - offset);
    tracing::warn!(%path, offset, bytes, "removed a torn write from the end of the write-ahead log");
    Ok(true)
}

/// The offset of the first invalid record, if part of it is unwritten and no later write follows it.
fn torn_tail(log: &[u8]) -> Option<usize> {
    let mut offset = 0;
    while let Some(end) = valid_record(log, offset) {
        // The rest of a block is padding if no header fits.
        let left = BLOCK_LEN - end % BLOCK_LEN;
        offset = if left < HEADER_LEN { end + left } else { end };
    }
    let is_zero = |bytes: &[u8]| bytes.iter().all(|byte| *byte == 0);
    let &[.., low, high, _] = log.get(offset..)?.first_chunk::<HEADER_LEN>()?;
    let end = offset + HEADER_LEN + usize::from(u16::from_le_bytes([low, high]));
    let record = log.get(offset..end)?;
    let ends_unwritten = record.ends_with(&[0; ZEROS_MIN]) || is_zero(log.get(offset + HEADER_LEN - 1..)?);
    let sectors = log.get(offset.next_multiple_of(SECTOR_LEN)..end).unwrap_or_default();
    let has_hole = sectors.as_chunks::<SECTOR_LEN>().0.iter().any(|sector| is_zero(sector));
    // A valid later write means that the damaged one may have been synced and acknowledged, so it must not be
    // truncated.
    let starts_write = |at: usize| {
        log.get(at + HEADER_LEN - 1).is_some_and(|kind| START_TYPES.contains(kind)) && valid_record(log, at).is_some()
    };
    ((ends_unwritten || has_hole) && !(offset..log.len()).any(starts_write)).then_some(offset)
}

/// The end of the record at `offset`, if its checksum matches.
fn valid_record(log: &[u8], offset: usize) -> Option<usize> {
    let (stored, rest) = log.get(offset..)?.split_first_chunk::<4>()?;
    let (length, rest) = rest.split_first_chunk::<2>()?;
    let length = usize::from(u16::from_le_bytes(*length));
    // The checksum covers the type and the payload.
    let covered = rest.get(..=length).filter(|_| offset % BLOCK_LEN + HEADER_LEN + length <= BLOCK_LEN)?;
    let masked = CRC.checksum(covered).rotate_right(15).wrapping_add(CRC_MASK_DELTA);
    (masked == u32::from_le_bytes(*stored)).then_some(offset + HEADER_LEN + length)
}

#[cfg(test)]
mod tests {
    use rocksdb::WriteBatch;

    use super::super::{Family, Store};

    /// Writes three values, damages the WAL, and reopens the store. Returns which values survived, or `None` if the
    /// store does not open.
    fn reopen_after(size: usize, damage: impl Fn(&mut [u8], usize)) -> Option<[bool; 3]> {
        let dir = tempfile::tempdir().expect("temporary directory");
        let store = Store::open(dir.path()).expect("new");
        for key in 0..3 {
            let mut batch = WriteBatch::default();
            store.put(&mut batch, Family::Raft, &[key], &vec![7; size]);
            store.write(batch, true).expect("written");
        }
        drop(store);
        let mut files = std::fs::read_dir(dir.path()).expect("readable directory").flatten();
        let path = files
            .find(|file| file.path().extension().is_some_and(|extension| extension == "log"))
            .expect("a log")
            .path();
        let mut log = std::fs::read(&path).expect("readable");
        let middle_of_last = log.len() - size / 2;
        damage(&mut log, middle_of_last);
        std::fs::write(&path, &log).expect("writable");
        let Ok(store) = Store::open(dir.path()) else {
            assert!(std::fs::read(&path).expect("readable") == log, "the log is unmodified");
            return None;
        };
        Some([0, 1, 2].map(|key| store.read(Family::Raft, &[key]).expect("intact").is_some()))
    }

    #[test]
    fn only_the_torn_write_is_dropped() {
        for size in [100, 4_000, 100_000] {
            assert_eq!(reopen_after(size, |log, at| log[at..].fill(0)), Some([true, true, false]), "{size}");
        }
        assert_eq!(reopen_after(100_000, |log, at| log[at..at + 4_096].fill(0)), Some([true, true, false]));
    }

    #[test]
    fn corrupt_acknowledged_writes_prevent_opening() {
        assert_eq!(reopen_after(4_000, |log, at| log[at] ^= 1), None);
        assert_eq!(reopen_after(4_000, |log, _| log[1_024..2_048].fill(0)), None);
        let flipped_before_torn = |log: &mut [u8], at: usize| {
            log[at - 4_000] ^= 1;
            log[at..].fill(0);
        };
        assert_eq!(reopen_after(4_000, flipped_before_torn), None);
    }
}
