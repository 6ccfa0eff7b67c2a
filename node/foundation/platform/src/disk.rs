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

use crate::operator_error::code;

const MIB: u64 = 1 << 20;
/// The reserve file, in the data directory.
const RESERVE_FILE: &str = "reserve";
/// A file written to test whether the disk accepts writes.
const PROBE_FILE: &str = "trial";
const PROBE_BYTES: usize = 1 << 20;
/// Less free space than this is critical on a disk of any size, because the store writes its log and new files before
/// it removes old ones.
pub const STORE_HEADROOM: u64 = 96 * MIB;
/// Poll interval while waiting for free space.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Polls between repeats of the log message.
const POLLS_PER_LOG: u32 = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// Bytes available to the node.
    pub free: u64,
    pub size: u64,
}

impl DiskSpace {
    /// Measures the file system that contains `dir`.
    pub fn measure(dir: &Path) -> io::Result<Self> {
        let stats = statvfs(dir)?;
        let bytes = |blocks: u64| blocks.saturating_mul(stats.fragment_size());
        Ok(Self { free: bytes(stats.blocks_available()), size: bytes(stats.blocks()) })
    }

    /// Below this, new work is refused: the store writes new files before it removes old ones, and active calls must be
    /// able to finish.
    fn full_threshold(self) -> u64 {
        (self.size / 8).clamp(8 * MIB, 256 * MIB)
    }

    /// Below this, operators are warned.
    fn low_threshold(self) -> u64 {
        (self.size / 4).clamp(16 * MIB, 2_048 * MIB)
    }

    /// Below this, a node does not start, because the store has to flush what was in memory.
    fn start_threshold(self) -> u64 {
        self.full_threshold() / 4
    }

    fn reserve_size(self) -> u64 {
        (self.size / 64).clamp(2 * MIB, 64 * MIB)
    }

    /// Classifies the free space, with hysteresis relative to the `previous` status to prevent flapping.
    pub fn classify(self, previous: DiskStatus) -> DiskStatus {
        let with_hysteresis =
            |threshold: u64, is_crossed: bool| if is_crossed { threshold + threshold / 4 } else { threshold };
        if self.free < with_hysteresis(self.full_threshold(), previous == DiskStatus::Full) {
            DiskStatus::Full
        } else if self.free < with_hysteresis(self.low_threshold(), previous != DiskStatus::Normal) {
            DiskStatus::Low
        } else {
            DiskStatus::Normal
        }
    }
}

#[derive(Debug)]
pub struct DiskWatch {
    dir: PathBuf,
    last_check: Mutex<(DiskStatus, Option<DiskSpace>)>,
}

impl DiskWatch {
    /// Watches `dir`. Free space is unknown until the first check.
    pub fn new(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), last_check: Mutex::new((DiskStatus::Normal, None)) }
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The result of the last check.
    pub fn state(&self) -> DiskStatus {
        self.last_check.lock().0
    }

    /// Free bytes at the last check.
    pub fn free_bytes(&self) -> Option<u64> {
        self.last_check.lock().1.map(|space| space.free)
    }

    /// Checks the disk, and deletes or recreates the reserve file. May block on disk I/O.
    pub fn check(&self) -> DiskStatus {
        let Ok(space) = DiskSpace::measure(&self.dir) else {
            return self.state();
        };
        let previous = self.state();
        let status = space.classify(previous);
        *self.last_check.lock() = (status, Some(space));
        let free_mb = space.free / MIB;
        let reserve = self.dir.join(RESERVE_FILE);
        if space.free < space.reserve_size() / 2 {
            if std::fs::remove_file(&reserve).is_ok() {
                tracing::warn!(free_mb, "reserved disk space released");
            }
        } else if status == DiskStatus::Normal && !reserve.exists() {
            // If this fails, the node merely has no reserve.
            let _ = preallocate(&reserve, space.reserve_size());
        }
        status
    }
}

/// Creates a file and preallocates `bytes` for it.
fn preallocate(path: &Path, bytes: u64) -> io::Result<()> {
    let result = create_private(path).and_then(|file| {
        let bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
        fallocate(&file, FallocateFlags::empty(), 0, bytes).map_err(io::Error::from)
    });
    if result.is_err() {
        let _ = std::fs::remove_file(path);
    }
    result
}

fn create_private(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    options.open(path)
}

/// Tests whether the data directory's disk can take the writes of a node's startup. A missing or unreadable directory
/// is not a disk error, and is reported by the code that opens it.
pub fn check_writable(dir: &Path) -> Result<(), String> {
    let Ok(space) = DiskSpace::measure(dir) else {
        return Ok(());
    };
    let reserve = dir.join(RESERVE_FILE);
    // A data directory copied from a larger disk has a reserve file that may fill this one.
    let is_too_large = std::fs::metadata(&reserve).is_ok_and(|file| file.len() > space.reserve_size());
    if is_too_large || space.free < space.start_threshold() {
        // Deleting the reserve may free enough space. It is recreated once there is space again.
        let _ = std::fs::remove_file(&reserve);
    }
    let space = DiskSpace::measure(dir).unwrap_or(space);
    if space.free < space.start_threshold() {
        return Err(format!(
            "{}: {} MB of disk space free, {} MB required",
            dir.display(),
            space.free / MIB,
            space.start_threshold() / MIB
        ));
    }
    let probe = dir.join(PROBE_FILE);
    let written = create_private(&probe).and_then(|mut file| {
        file.write_all(&vec![0; PROBE_BYTES])?;
        file.sync_all()
    });
    let _ = std::fs::remove_file(&probe);
    match written {
        Err(error) if is_disk_error(&error) => Err(format!("{}: {error}", dir.display())),
        _ => Ok(()),
    }
}

fn is_disk_error(error: &io::Error) -> bool {
    use io::ErrorKind::{QuotaExceeded, ReadOnlyFilesystem, StorageFull};
    let is_disk_kind = matches!(error.kind(), StorageFull | QuotaExceeded | ReadOnlyFilesystem);
    is_disk_kind || error.raw_os_error() == Some(libc::EIO)
}

/// Waits until the disk accepts writes. Exiting instead would cause a restart loop that reports the error each time.
pub async fn wait_until_writable(dir: &Path) {
    let mut polls = 0;
    loop {
        let path = dir.to_owned();
        let result = task::spawn_blocking(move || check_writable(&path)).await;
        let Ok(Err(reason)) = result else {
            if polls > 0 {
                tracing::info!("disk is writable again");
            }
            return;
        };
        if polls % POLLS_PER_LOG == 0 {
            let next = "free up disk space; the node then starts automatically";
            tracing::error!(code = code::DISK_WAIT, reason, next, "waiting for a writable disk");
            let message = format!("{} {reason}; {next}", code::DISK_WAIT);
            crate::systemd::notify_status(&message);
            eprintln!("{message}");
        }
        polls += 1;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn disk_space(free_mb: u64, size_mb: u64) -> DiskSpace {
        DiskSpace { free: free_mb * MIB, size: size_mb * MIB }
    }

    #[test]
    fn thresholds_scale_with_disk_size() {
        let table = [
            (disk_space(300, 700), DiskStatus::Normal),
            (disk_space(170, 700), DiskStatus::Low),
            (disk_space(80, 700), DiskStatus::Full),
            (disk_space(3_000, 500_000), DiskStatus::Normal),
            (disk_space(2_000, 500_000), DiskStatus::Low),
            (disk_space(255, 500_000), DiskStatus::Full),
            (disk_space(20, 24), DiskStatus::Normal),
        ];
        for (space, expected) in table {
            assert_eq!(space.classify(DiskStatus::Normal), expected, "{space:?}");
        }
    }

    #[test]
    fn thresholds_have_hysteresis() {
        assert_eq!(disk_space(90, 700).classify(DiskStatus::Full), DiskStatus::Full);
        assert_eq!(disk_space(120, 700).classify(DiskStatus::Full), DiskStatus::Low);
        assert_eq!(disk_space(180, 700).classify(DiskStatus::Low), DiskStatus::Low);
        assert_eq!(disk_space(230, 700).classify(DiskStatus::Low), DiskStatus::Normal);
    }

    #[test]
    fn write_probe_cleans_up_and_ignores_missing_directory() {
        let dir = tempfile::tempdir().expect("temp dir");
        assert_eq!(check_writable(dir.path()), Ok(()));
        assert!(!dir.path().join(PROBE_FILE).exists());
        assert_eq!(check_writable(&dir.path().join("gone")), Ok(()));
        let full = io::Error::from_raw_os_error(libc::ENOSPC);
        assert!(is_disk_error(&full) && is_disk_error(&io::Error::from_raw_os_error(libc::EIO)));
        assert!(!is_disk_error(&io::Error::from_raw_os_error(libc::EACCES)));
    }

    #[test]
    fn oversized_reserve_is_deleted_at_startup() {
        let dir = tempfile::tempdir().expect("temp dir");
        let reserve = dir.path().join(RESERVE_FILE);
        // The reserve is at most 64 MiB on any disk. These files are sparse.
        for (mib, is_retained) in [(1, true), (65, false)] {
            let file = File::create(&reserve).expect("writable directory");
            file.set_len(mib * MIB).expect("sparse files are supported");
            assert_eq!(check_writable(dir.path()), Ok(()));
            assert_eq!(reserve.exists(), is_retained, "{mib} MiB");
        }
    }
}
