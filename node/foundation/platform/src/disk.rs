//! Monitors free space on the node's data disk.
//!
//! A node whose store cannot write is useless, so new work is refused while there is still space to finish work in
//! progress. A reserve file is deleted when other programs fill the disk completely, and is recreated later.
//!
//! Invariant: nothing here waits for the store.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::statvfs::statvfs;
use parking_lot::Mutex;
use strowger_model::cluster::host::DiskStatus;
use strowger_supervisor::task;

use crate::fault::code;

const MIB: u64 = 1 << 20;
/// The reserve file, in the data directory.
const RESERVE: &str = "reserve";
/// A file written to test whether the disk accepts writes.
const TRIAL: &str = "trial";
const TRIAL_BYTES: usize = 1 << 20;
/// Less free space than this is critical on a disk of any size, because the store writes its log and new files before
/// it removes old ones.
pub const STORE_NEEDS: u64 = 96 * MIB;
/// Poll interval while waiting for free space.
const WAIT: Duration = Duration::from_secs(1);
/// Polls between repeats of the log message.
const SAY_AGAIN: u32 = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// Bytes available to the node.
    pub free: u64,
    pub size: u64,
}

impl DiskSpace {
    /// Measures the file system that contains `dir`.
    pub fn measure(folder: &Path) -> io::Result<Self> {
        let told = statvfs(folder)?;
        let bytes = |blocks: u64| blocks.saturating_mul(told.fragment_size());
        Ok(Self { free: bytes(told.blocks_available()), size: bytes(told.blocks()) })
    }

    /// Below this, new work is refused: the store writes new files before it removes old ones, and active calls must be
    /// able to finish.
    fn full_mark(self) -> u64 {
        (self.size / 8).clamp(8 * MIB, 256 * MIB)
    }

    /// Below this, operators are warned.
    fn low_mark(self) -> u64 {
        (self.size / 4).clamp(16 * MIB, 2_048 * MIB)
    }

    /// Below this, a node does not start, because the store has to flush what was in memory.
    fn start_mark(self) -> u64 {
        self.full_mark() / 4
    }

    fn reserve(self) -> u64 {
        (self.size / 64).clamp(2 * MIB, 64 * MIB)
    }

    /// Classifies the free space, with hysteresis relative to the `previous` status to prevent flapping.
    pub fn classify(self, before: DiskStatus) -> DiskStatus {
        let more = |mark: u64, passed: bool| if passed { mark + mark / 4 } else { mark };
        if self.free < more(self.full_mark(), before == DiskStatus::Full) {
            DiskStatus::Full
        } else if self.free < more(self.low_mark(), before != DiskStatus::Fine) {
            DiskStatus::Low
        } else {
            DiskStatus::Fine
        }
    }
}

#[derive(Debug)]
pub struct DiskWatch {
    folder: PathBuf,
    seen: Mutex<(DiskStatus, Option<DiskSpace>)>,
}

impl DiskWatch {
    /// Watches `dir`. Free space is unknown until the first check.
    pub fn new(folder: &Path) -> Self {
        Self { folder: folder.to_owned(), seen: Mutex::new((DiskStatus::Fine, None)) }
    }

    pub fn dir(&self) -> &Path {
        &self.folder
    }

    /// The result of the last check.
    pub fn state(&self) -> DiskStatus {
        self.seen.lock().0
    }

    /// Free bytes at the last check.
    pub fn free_bytes(&self) -> Option<u64> {
        self.seen.lock().1.map(|room| room.free)
    }

    /// Checks the disk, and deletes or recreates the reserve file. May block on disk I/O.
    pub fn check(&self) -> DiskStatus {
        let Ok(room) = DiskSpace::measure(&self.folder) else {
            return self.state();
        };
        let before = self.state();
        let now = room.classify(before);
        *self.seen.lock() = (now, Some(room));
        let free_mb = room.free / MIB;
        let reserve = self.folder.join(RESERVE);
        if room.free < room.reserve() / 2 {
            if std::fs::remove_file(&reserve).is_ok() {
                tracing::warn!(free_mb, "reserved disk space released");
            }
        } else if now == DiskStatus::Fine && !reserve.exists() {
            // If this fails, the node merely has no reserve.
            let _ = keep_back(&reserve, room.reserve());
        }
        now
    }
}

/// Creates a file and preallocates `bytes` for it.
fn keep_back(path: &Path, bytes: u64) -> io::Result<()> {
    let made = write_only(path).and_then(|file| {
        let bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
        fallocate(&file, FallocateFlags::empty(), 0, bytes).map_err(io::Error::from)
    });
    if made.is_err() {
        let _ = std::fs::remove_file(path);
    }
    made
}

fn write_only(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    options.open(path)
}

/// Tests whether the data directory's disk can take the writes of a node's startup. A missing or unreadable directory
/// is not a disk error, and is reported by the code that opens it.
pub fn check_writable(folder: &Path) -> Result<(), String> {
    let Ok(room) = DiskSpace::measure(folder) else {
        return Ok(());
    };
    let reserve = folder.join(RESERVE);
    // A data directory copied from a larger disk has a reserve file that may fill this one.
    let is_too_large = std::fs::metadata(&reserve).is_ok_and(|file| file.len() > room.reserve());
    if is_too_large || room.free < room.start_mark() {
        // Deleting the reserve may free enough space. It is recreated once there is space again.
        let _ = std::fs::remove_file(&reserve);
    }
    let room = DiskSpace::measure(folder).unwrap_or(room);
    if room.free < room.start_mark() {
        return Err(format!(
            "{}: {} MB of disk space free, {} MB required",
            folder.display(),
            room.free / MIB,
            room.start_mark() / MIB
        ));
    }
    let trial = folder.join(TRIAL);
    let written = write_only(&trial).and_then(|mut file| {
        file.write_all(&vec![0; TRIAL_BYTES])?;
        file.sync_all()
    });
    let _ = std::fs::remove_file(&trial);
    match written {
        Err(error) if is_of_disk(&error) => Err(format!("{}: {error}", folder.display())),
        _ => Ok(()),
    }
}

fn is_of_disk(error: &io::Error) -> bool {
    use io::ErrorKind::{QuotaExceeded, ReadOnlyFilesystem, StorageFull};
    let kind = matches!(error.kind(), StorageFull | QuotaExceeded | ReadOnlyFilesystem);
    kind || error.raw_os_error() == Some(libc::EIO)
}

/// Waits until the disk accepts writes. Exiting instead would cause a restart loop that reports the error each time.
pub async fn wait_until_writable(folder: &Path) {
    let mut looked = 0;
    loop {
        let path = folder.to_owned();
        let found = task::spawn_blocking(move || check_writable(&path)).await;
        let Ok(Err(why)) = found else {
            if looked > 0 {
                tracing::info!("disk is writable again");
            }
            return;
        };
        if looked % SAY_AGAIN == 0 {
            let next = "free up disk space; the node then starts automatically";
            tracing::error!(code = code::DISK_WAIT, why, next, "waiting for a writable disk");
            let said = format!("{} {why}; {next}", code::DISK_WAIT);
            crate::systemd::notify_status(&said);
            eprintln!("{said}");
        }
        looked += 1;
        tokio::time::sleep(WAIT).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn room(free_mb: u64, size_mb: u64) -> DiskSpace {
        DiskSpace { free: free_mb * MIB, size: size_mb * MIB }
    }

    #[test]
    fn marks_fit_small_disks_and_large_ones() {
        let table = [
            (room(300, 700), DiskStatus::Fine),
            (room(170, 700), DiskStatus::Low),
            (room(80, 700), DiskStatus::Full),
            (room(3_000, 500_000), DiskStatus::Fine),
            (room(2_000, 500_000), DiskStatus::Low),
            (room(255, 500_000), DiskStatus::Full),
            (room(20, 24), DiskStatus::Fine),
        ];
        for (room, disk) in table {
            assert_eq!(room.classify(DiskStatus::Fine), disk, "{room:?}");
        }
    }

    #[test]
    fn a_mark_is_left_with_some_more_room() {
        assert_eq!(room(90, 700).classify(DiskStatus::Full), DiskStatus::Full);
        assert_eq!(room(120, 700).classify(DiskStatus::Full), DiskStatus::Low);
        assert_eq!(room(180, 700).classify(DiskStatus::Low), DiskStatus::Low);
        assert_eq!(room(230, 700).classify(DiskStatus::Low), DiskStatus::Fine);
    }

    #[test]
    fn folder_is_tested_and_missing_one_is_no_disk_fault() {
        let folder = tempfile::tempdir().expect("temp dir");
        assert_eq!(check_writable(folder.path()), Ok(()));
        assert!(!folder.path().join(TRIAL).exists());
        assert_eq!(check_writable(&folder.path().join("gone")), Ok(()));
        let full = io::Error::from_raw_os_error(libc::ENOSPC);
        assert!(is_of_disk(&full) && is_of_disk(&io::Error::from_raw_os_error(libc::EIO)));
        assert!(!is_of_disk(&io::Error::from_raw_os_error(libc::EACCES)));
    }

    #[test]
    fn reserve_of_a_larger_disk_is_given_up_at_the_start() {
        let folder = tempfile::tempdir().expect("temp dir");
        let reserve = folder.path().join(RESERVE);
        // The reserve is at most 64 MiB on any disk. These files are sparse.
        for (mib, stays) in [(1, true), (65, false)] {
            let file = File::create(&reserve).expect("writable directory");
            file.set_len(mib * MIB).expect("sparse files are supported");
            assert_eq!(check_writable(folder.path()), Ok(()));
            assert_eq!(reserve.exists(), stays, "{mib} MiB");
        }
    }
}
