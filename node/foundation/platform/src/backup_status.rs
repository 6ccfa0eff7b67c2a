//! The status file that `strowgerd backup` writes to the node's data directory: the time of the last backup, the last
//! failure, and the retained backups. The node replicates it, so that any node can report the age of the newest backup,
//! and which backups still contain an erased person's data.

use std::fs::{File, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use strowger_model::cluster::host::{BackupStatus, FailedBackup, RetainedBackup};

use crate::alarms::wall;
use crate::fault::OperatorError;

const FILE: &str = "backups.json";
/// Read limit for the file, which takes a few hundred bytes per backup.
const BYTES_MAX: u64 = 256 << 10;

/// Records the result of a backup attempt: the retained backups, including the new one, or the error. The directory of
/// a node that has never run is left untouched.
pub fn record_attempt(data: &Path, ended: Result<Vec<RetainedBackup>, &OperatorError>) {
    if !data.join("identity/incarnations").exists() {
        return;
    }
    let before = read(data);
    let note = match ended {
        Ok(kept) => {
            BackupStatus { taken_at: Some(wall()), failed: None, kept: with_others(kept, before.kept), ..before }
        }
        Err(fault) => BackupStatus { failed: Some(FailedBackup { at: wall(), why: fault.what.clone() }), ..before },
    };
    replace(data, note);
}

pub fn record_key_saved(data: &Path) {
    if !data.join("identity/incarnations").exists() {
        return;
    }
    let note = BackupStatus { key_saved: true, ..read(data) };
    replace(data, note);
}

fn replace(data: &Path, note: BackupStatus) {
    // Truncated, since a longer file could not be read back.
    if let Err(why) = write(data, &note.truncated()) {
        eprintln!("cannot record the backup status: {why}");
    }
}

/// Merges the new backups with earlier ones that still exist. A backup whose parent directory is unreachable is assumed
/// to exist.
fn with_others(new: Vec<RetainedBackup>, mut before: Vec<RetainedBackup>) -> Vec<RetainedBackup> {
    before.retain(|one| {
        let place = Path::new(&one.place);
        let is_removed = !place.exists() && place.parent().is_some_and(Path::exists);
        !is_removed && new.iter().all(|new| new.place != one.place)
    });
    before.extend(new);
    before.sort_by_key(|one| one.at);
    before
}

/// Atomically replaces the file. The daemon can read it even if root wrote it.
fn write(data: &Path, note: &BackupStatus) -> std::io::Result<()> {
    let draft = data.join(format!("{FILE}.new"));
    // An interrupted attempt may have left it behind. Creating it afresh avoids following a symlink.
    let _ = std::fs::remove_file(&draft);
    let mut file = File::create_new(&draft)?;
    // Root's umask might make it unreadable to other users.
    file.set_permissions(Permissions::from_mode(0o644))?;
    file.write_all(&serde_json::to_vec(note)?)?;
    std::fs::rename(&draft, data.join(FILE))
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
    use crate::fault::code;

    #[test]
    fn failed_attempt_leaves_the_time_of_the_last_backup() {
        let folder = tempfile::tempdir().expect("temp dir");
        let data = folder.path();
        record_attempt(data, Ok(Vec::new()));
        assert_eq!(read(data), BackupStatus::default(), "the node has never run");
        std::fs::create_dir_all(data.join("identity/incarnations")).expect("writable");
        record_attempt(data, Ok(Vec::new()));
        let taken = read(data);
        assert!(taken.taken_at.is_some() && taken.failed.is_none());
        assert!(!taken.key_saved);
        record_key_saved(data);
        let fault = OperatorError::new(code::BACKUP_FAILED, "no room", "make some");
        record_attempt(data, Err(&fault));
        let failed = read(data);
        assert_eq!(failed.taken_at, taken.taken_at);
        assert!(failed.key_saved, "key_saved survives later attempts");
        assert_eq!(failed.failed.expect("failure recorded").why, "no room");
        let long = OperatorError::new(code::BACKUP_FAILED, "no room ".repeat(1_000), "make some");
        record_attempt(data, Err(&long));
        assert_eq!(read(data).taken_at, taken.taken_at);
        std::fs::write(data.join(FILE), "{").expect("writable");
        assert_eq!(read(data), BackupStatus::default());
    }

    #[test]
    fn backup_by_hand_is_told_however_many_follow() {
        let backup = |at, keep| RetainedBackup { at: TimeMs(at), place: String::new(), keep };
        let most = strowger_model::limits::BACKUPS_TOLD;
        let nightly = (2..).take(most).map(|at| backup(at, 60));
        let all =
            BackupStatus { kept: std::iter::once(backup(1, 0)).chain(nightly).collect(), ..BackupStatus::default() };
        let told = all.truncated().kept;
        assert_eq!(told.len(), most);
        assert_eq!((told[0].at, told[1].at), (TimeMs(1), TimeMs(3)));
    }

    #[test]
    fn removed_backup_is_not_told_any_more() {
        let folder = tempfile::tempdir().expect("temp dir");
        let data = folder.path();
        std::fs::create_dir_all(data.join("identity/incarnations")).expect("writable");
        let taken = |name: &str, at: u64| {
            let place = data.join(name);
            std::fs::create_dir(&place).expect("created");
            RetainedBackup { at: TimeMs(at), place: place.display().to_string(), keep: 0 }
        };
        let (first, second) = (taken("first", 1), taken("second", 2));
        record_attempt(data, Ok(vec![second.clone()]));
        record_attempt(data, Ok(vec![first.clone()]));
        assert_eq!(read(data).kept, [first.clone(), second]);
        std::fs::remove_dir(data.join("second")).expect("removed");
        record_attempt(data, Ok(vec![first.clone()]));
        assert_eq!(read(data).kept, [first]);
    }
}
