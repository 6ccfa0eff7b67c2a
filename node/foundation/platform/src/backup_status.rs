//! The status file that `strowgerd backup` writes to the node's data directory: the time of the last backup, the last
//! failure, and the retained backups. The node replicates it, so that any node can report the age of the newest backup,
//! and which backups still contain an erased person's data.

use std::fs::{File, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use strowger_model::cluster::host::{BackupStatus, FailedBackup, RetainedBackup};

use crate::alarms::wall;
use crate::operator_error::OperatorError;

const FILE: &str = "backups.json";
/// Read limit for the file, which takes a few hundred bytes per backup.
const BYTES_MAX: u64 = 256 << 10;

/// Records the result of a backup attempt: the retained backups, including the new one, or the error. Nothing is
/// written to the data directory of a node that has never run.
pub fn record_attempt(data: &Path, result: Result<Vec<RetainedBackup>, &OperatorError>) {
    if !data.join("identity/incarnations").exists() {
        return;
    }
    let previous = read(data);
    let status = match result {
        Ok(retained) => BackupStatus {
            taken_at: Some(wall()),
            failed: None,
            retained: merge_backups(retained, previous.retained),
            ..previous
        },
        Err(error) => {
            BackupStatus { failed: Some(FailedBackup { at: wall(), reason: error.what.clone() }), ..previous }
        }
    };
    save(data, status);
}

pub fn record_key_saved(data: &Path) {
    if !data.join("identity/incarnations").exists() {
        return;
    }
    let status = BackupStatus { key_saved: true, ..read(data) };
    save(data, status);
}

fn save(data: &Path, status: BackupStatus) {
    // Truncate the status, because a file above the read limit could not be read back.
    if let Err(reason) = write(data, &status.truncated()) {
        eprintln!("cannot record the backup status: {reason}");
    }
}

/// Merges the new backups with earlier ones that still exist. A backup whose parent directory is unreachable is assumed
/// to exist.
fn merge_backups(new: Vec<RetainedBackup>, mut previous: Vec<RetainedBackup>) -> Vec<RetainedBackup> {
    previous.retain(|backup| {
        let path = Path::new(&backup.dir);
        let is_removed = !path.exists() && path.parent().is_some_and(Path::exists);
        !is_removed && new.iter().all(|new| new.dir != backup.dir)
    });
    previous.extend(new);
    previous.sort_by_key(|backup| backup.at);
    previous
}

/// Atomically replaces the file. The daemon can read it even if root wrote it.
fn write(data: &Path, status: &BackupStatus) -> std::io::Result<()> {
    let temp_path = data.join(format!("{FILE}.new"));
    // An interrupted attempt may have left it behind. Creating it afresh avoids following a symlink.
    let _ = std::fs::remove_file(&temp_path);
    let mut file = File::create_new(&temp_path)?;
    // Root's umask might make it unreadable to other users.
    file.set_permissions(Permissions::from_mode(0o644))?;
    file.write_all(&serde_json::to_vec(status)?)?;
    std::fs::rename(&temp_path, data.join(FILE))
}

/// Reads the status from a data directory. Returns the default if it is missing or unreadable.
pub fn read(data: &Path) -> BackupStatus {
    use std::io::Read;
    let read = File::open(data.join(FILE)).and_then(|file| {
        let mut text = String::new();
        file.take(BYTES_MAX).read_to_string(&mut text)?;
        Ok(text)
    });
    let text = read.unwrap_or_default();
    serde_json::from_str(&text).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use strowger_model::time::TimeMs;

    use super::*;
    use crate::operator_error::code;

    #[test]
    fn failed_attempt_keeps_last_backup_time() {
        let dir = tempfile::tempdir().expect("temp dir");
        let data = dir.path();
        record_attempt(data, Ok(Vec::new()));
        assert_eq!(read(data), BackupStatus::default(), "the node has never run");
        std::fs::create_dir_all(data.join("identity/incarnations")).expect("writable");
        record_attempt(data, Ok(Vec::new()));
        let taken = read(data);
        assert!(taken.taken_at.is_some() && taken.failed.is_none());
        assert!(!taken.key_saved);
        record_key_saved(data);
        let error = OperatorError::new(code::BACKUP_FAILED, "no room", "make some");
        record_attempt(data, Err(&error));
        let failed = read(data);
        assert_eq!(failed.taken_at, taken.taken_at);
        assert!(failed.key_saved, "key_saved survives later attempts");
        assert_eq!(failed.failed.expect("failure recorded").reason, "no room");
        let long = OperatorError::new(code::BACKUP_FAILED, "no room ".repeat(1_000), "make some");
        record_attempt(data, Err(&long));
        assert_eq!(read(data).taken_at, taken.taken_at);
        std::fs::write(data.join(FILE), "{").expect("writable");
        assert_eq!(read(data), BackupStatus::default());
    }

    #[test]
    fn manual_backup_survives_truncation() {
        let backup = |at, keep| RetainedBackup { at: TimeMs(at), dir: String::new(), keep };
        let max = strowger_model::limits::BACKUPS_REPORTED;
        let nightly = (2..).take(max).map(|at| backup(at, 60));
        let all = BackupStatus {
            retained: std::iter::once(backup(1, 0)).chain(nightly).collect(),
            ..BackupStatus::default()
        };
        let reported = all.truncated().retained;
        assert_eq!(reported.len(), max);
        assert_eq!((reported[0].at, reported[1].at), (TimeMs(1), TimeMs(3)));
    }

    #[test]
    fn deleted_backup_is_dropped_from_status() {
        let dir = tempfile::tempdir().expect("temp dir");
        let data = dir.path();
        std::fs::create_dir_all(data.join("identity/incarnations")).expect("writable");
        let create_backup = |name: &str, at: u64| {
            let path = data.join(name);
            std::fs::create_dir(&path).expect("created");
            RetainedBackup { at: TimeMs(at), dir: path.display().to_string(), keep: 0 }
        };
        let (first, second) = (create_backup("first", 1), create_backup("second", 2));
        record_attempt(data, Ok(vec![second.clone()]));
        record_attempt(data, Ok(vec![first.clone()]));
        assert_eq!(read(data).retained, [first.clone(), second]);
        std::fs::remove_dir(data.join("second")).expect("removed");
        record_attempt(data, Ok(vec![first.clone()]));
        assert_eq!(read(data).retained, [first]);
    }
}
