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
const NAME_PATTERN: &[u8] = b"0000-00-00T000000Z";
/// The `strftime` format of backup names.
const NAME_FORMAT: &str = "%Y-%m-%dT%H%M%SZ";

pub fn backup_path(dir: &Path, now: Timestamp) -> PathBuf {
    dir.join(now.strftime(NAME_FORMAT).to_string())
}

/// Parses the timestamp in a backup name; `None` for any other name.
fn parse_name(name: &str) -> Option<TimeMs> {
    let at = DateTime::strptime(NAME_FORMAT, name).ok()?;
    let at = at.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp();
    Some(TimeMs(at.as_millisecond().try_into().ok()?))
}

/// Lists the backups in a rotation directory, oldest first. `keep` is the rotation limit, which is copied to each
/// entry.
pub fn list_retained(dir: &Path, keep: u16) -> Vec<RetainedBackup> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let mut retained: Vec<RetainedBackup> = entries
        .filter_map(|entry| {
            Some(RetainedBackup {
                at: parse_name(entry.file_name().to_str()?)?,
                dir: entry.path().display().to_string(),
                keep,
            })
        })
        .collect();
    retained.sort_by_key(|backup| backup.at);
    retained
}

/// Removes all but the newest `keep` backups, and the leftovers of interrupted ones.
pub fn prune(dir: &Path, keep: usize, newest: &Path) -> io::Result<()> {
    let mut complete = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str());
        let name = name.unwrap_or_default();
        if is_backup_name(name) {
            complete.push(path);
        } else if name.split_once(".partial-").is_some_and(|(name, _)| is_backup_name(name)) {
            std::fs::remove_dir_all(&path)?;
        }
    }
    // A name that sorts after `newest` means that the clock has stepped back, so it counts as older.
    complete.sort_by_cached_key(|path| (path.as_path() <= newest, path.clone()));
    let excess = complete.len().saturating_sub(keep);
    complete.iter().take(excess).try_for_each(std::fs::remove_dir_all)
}

fn is_backup_name(name: &str) -> bool {
    let matches_pattern = |(byte, pattern): (u8, &u8)| match pattern {
        b'0' => byte.is_ascii_digit(),
        pattern => byte == *pattern,
    };
    name.len() == NAME_PATTERN.len() && name.bytes().zip(NAME_PATTERN).all(matches_pattern)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prune_keeps_newest_backups_and_unrelated_dirs() {
        let dir = tempfile::tempdir().expect("temp dir");
        let create = |name: &str| std::fs::create_dir(dir.path().join(name)).expect("directory created");
        for day in 1..=4 {
            let now = Timestamp::from_second(day * 86_400).expect("a time");
            std::fs::create_dir(backup_path(dir.path(), now)).expect("directory created");
        }
        create("1970-01-02T000000Z.partial-77");
        create("before-the-move");
        create("1971-01-01T000000Z");
        prune(dir.path(), 2, &dir.path().join("1970-01-05T000000Z")).expect("removed");
        let remaining = std::fs::read_dir(dir.path()).expect("readable directory").flatten();
        let mut remaining: Vec<_> = remaining.map(|entry| entry.file_name()).collect();
        remaining.sort();
        let expected = ["1970-01-04T000000Z", "1970-01-05T000000Z", "before-the-move"];
        assert_eq!(remaining, expected);
        let retained = list_retained(dir.path(), 2);
        let times: Vec<u64> = retained.iter().map(|backup| backup.at.0).collect();
        assert_eq!(times, [3 * 86_400_000, 4 * 86_400_000]);
        assert!(retained[0].dir.ends_with("/1970-01-04T000000Z"));
    }
}
