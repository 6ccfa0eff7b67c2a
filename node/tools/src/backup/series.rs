//! Backup rotation: keeps the newest backups in a directory.
//!
//! Each backup is a subdirectory named by its UTC timestamp. Other entries are ignored.

use std::io;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use strowger_model::cluster::host::RetainedBackup;
use strowger_model::time::TimeMs;

/// The pattern of backup names, where 0 stands for any digit. Names sort chronologically.
const FORM: &[u8] = b"0000-00-00T000000Z";
/// The `strftime` format of backup names.
const NAME: &str = "%Y-%m-%dT%H%M%SZ";

pub fn backup_path(folder: &Path, now: Timestamp) -> PathBuf {
    folder.join(now.strftime(NAME).to_string())
}

/// Parses the timestamp in a backup name; `None` for any other name.
fn time_of(name: &str) -> Option<TimeMs> {
    let at = DateTime::strptime(NAME, name).ok()?;
    let at = at.to_zoned(TimeZone::UTC).ok()?.timestamp();
    Some(TimeMs(at.as_millisecond().try_into().ok()?))
}

/// Lists the backups in a directory that retains `keep` of them, oldest first.
pub fn list_retained(folder: &Path, keep: u16) -> Vec<RetainedBackup> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let mut kept: Vec<RetainedBackup> = entries
        .filter_map(|entry| {
            Some(RetainedBackup {
                at: time_of(entry.file_name().to_str()?)?,
                place: entry.path().display().to_string(),
                keep,
            })
        })
        .collect();
    kept.sort_by_key(|one| one.at);
    kept
}

/// Removes all but the newest `keep` backups, and the leftovers of interrupted ones.
pub fn prune(folder: &Path, keep: usize, newest: &Path) -> io::Result<()> {
    let mut whole = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str());
        let name = name.unwrap_or_default();
        if is_time(name) {
            whole.push(path);
        } else if name.split_once(".partial-").is_some_and(|(name, _)| is_time(name)) {
            std::fs::remove_dir_all(&path)?;
        }
    }
    // A name that sorts after `newest` means that the clock has stepped back, so it counts as older.
    whole.sort_by_cached_key(|path| (path.as_path() <= newest, path.clone()));
    let old = whole.len().saturating_sub(keep);
    whole.iter().take(old).try_for_each(std::fs::remove_dir_all)
}

fn is_time(name: &str) -> bool {
    let fits = |(letter, form): (u8, &u8)| match form {
        b'0' => letter.is_ascii_digit(),
        form => letter == *form,
    };
    name.len() == FORM.len() && name.bytes().zip(FORM).all(fits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_backups_stay_and_other_folders_are_left_alone() {
        let folder = tempfile::tempdir().expect("temp dir");
        let make = |name: &str| std::fs::create_dir(folder.path().join(name)).expect("directory created");
        for day in 1..=4 {
            let now = Timestamp::from_second(day * 86_400).expect("a time");
            std::fs::create_dir(backup_path(folder.path(), now)).expect("directory created");
        }
        make("1970-01-02T000000Z.partial-77");
        make("before-the-move");
        make("1971-01-01T000000Z");
        prune(folder.path(), 2, &folder.path().join("1970-01-05T000000Z")).expect("removed");
        let left = std::fs::read_dir(folder.path()).expect("readable directory").flatten();
        let mut left: Vec<_> = left.map(|entry| entry.file_name()).collect();
        left.sort();
        let wanted = ["1970-01-04T000000Z", "1970-01-05T000000Z", "before-the-move"];
        assert_eq!(left, wanted);
        let kept = list_retained(folder.path(), 2);
        let times: Vec<u64> = kept.iter().map(|one| one.at.0).collect();
        assert_eq!(times, [3 * 86_400_000, 4 * 86_400_000]);
        assert!(kept[0].place.ends_with("/1970-01-04T000000Z"));
    }
}
