//! Stored reports with personal data in arbitrary columns. An erasure cannot redact them, so it deletes those that show
//! its subject.
//!
//! Each has a hidden marker file with its [`Provenance`], and the last erasure that it is known to reflect.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use strowger_analytics::provenance::Provenance;
use strowger_state::State;

const NOTICE_SUFFIX: &str = ".erased.txt";
const NOTICE: &str = "An erasure deleted this report, because it may have shown the erased person's data.\n\
    To run it again, use `strowger report run` with --period.\n";

/// The log index of the last completed erasure, or 0.
pub fn last_erasure(state: &State) -> u64 {
    state.erasures.values().map(|row| row.index).max().unwrap_or(0)
}

/// Marks a report before it is stored. An existing marker is merged, since its file may still be there.
pub fn mark(folder: &Path, name: &str, mut erasure: u64, mut provenance: Provenance) -> io::Result<()> {
    if provenance.is_anonymous() {
        return Ok(());
    }
    fs::create_dir_all(folder)?;
    if let Some((earlier, other)) = read_marker(folder, name)? {
        erasure = erasure.min(earlier);
        provenance.merge(other);
    }
    write_marker(folder, name, erasure, &provenance)
}

/// Removes the marker of a report or notice that was rotated out.
pub fn unmark(folder: &Path, name: &str) {
    // Most reports have none.
    let _ = fs::remove_file(marker(folder, name.trim_end_matches(NOTICE_SUFFIX)));
}

/// Replaces each report that erasures have made stale with a notice, and returns their number. `current_facts` is called
/// at most once.
pub fn delete_stale(
    paths: &[PathBuf],
    erasure: u64,
    current_facts: impl FnOnce(&Provenance) -> io::Result<BTreeSet<u64>>,
) -> io::Result<usize> {
    let (mut unchecked, mut all) = (Vec::new(), Provenance::default());
    for (folder, name) in paths.iter().filter_map(|path| path.parent().zip(path.file_name().and_then(OsStr::to_str))) {
        if let Some((_, provenance)) =
            read_marker(folder, name)?.filter(|(checked, _)| erasure > 0 && *checked != erasure)
        {
            all.merge(provenance);
            unchecked.push((folder, name));
        }
    }
    if unchecked.is_empty() {
        return Ok(0);
    }
    let (current, mut deleted) = (current_facts(&all)?, 0);
    for (folder, name) in unchecked {
        let Some((_, mut provenance)) = read_marker(folder, name)? else {
            continue;
        };
        provenance.retain(&current);
        if provenance.is_stale() {
            fs::remove_file(folder.join(name))?;
            unmark(folder, name);
            fs::write(folder.join(format!("{name}{NOTICE_SUFFIX}")), NOTICE)?;
            deleted += 1;
        } else {
            write_marker(folder, name, erasure, &provenance)?;
        }
    }
    Ok(deleted)
}

/// A marker that is damaged, or in an older format, has unknown provenance.
fn read_marker(folder: &Path, name: &str) -> io::Result<Option<(u64, Provenance)>> {
    match fs::read(marker(folder, name)) {
        Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes).unwrap_or_else(|_| (0, Provenance::unknown())))),
        Err(why) if matches!(why.kind(), ErrorKind::NotFound | ErrorKind::InvalidFilename) => Ok(None),
        Err(why) => Err(why),
    }
}

/// The marker is owner-only, because its hashes could confirm a guess about who a value belongs to.
fn write_marker(folder: &Path, name: &str, erasure: u64, provenance: &Provenance) -> io::Result<()> {
    let staged = folder.join(format!(".{name}.staged"));
    let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&staged)?;
    file.write_all(&serde_json::to_vec(&(erasure, provenance))?)?;
    file.sync_all()?;
    fs::rename(staged, marker(folder, name))
}

fn marker(folder: &Path, name: &str) -> PathBuf {
    folder.join(format!(".{name}.personal"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_erasure_deletes_only_earlier_reports_that_lost_a_holder() {
        let root = tempfile::tempdir().expect("a directory");
        let folder = root.path();
        let held_by = |facts: &[u64]| -> Provenance {
            serde_json::from_value(serde_json::json!({"columns": {}, "values": [facts]})).expect("valid")
        };
        mark(folder, "theirs", 0, held_by(&[1])).expect("marked");
        mark(folder, "shared", 0, held_by(&[1, 2])).expect("marked");
        mark(folder, "later", 7, Provenance::unknown()).expect("marked");
        mark(folder, "totals", 0, Provenance::default()).expect("anonymous");
        fs::write(marker(folder, "older"), "0").expect("written");
        let paths = ["theirs", "older", "shared", "later", "totals"].map(|name| folder.join(name));
        for path in &paths {
            fs::write(path, "x").expect("written");
        }
        assert_eq!(delete_stale(&paths, 7, |_| Ok(BTreeSet::from([2]))).expect("deleted"), 2);
        assert_eq!(paths.map(|path| path.exists()), [false, false, true, true, true]);
        assert!(folder.join("theirs.erased.txt").exists() && !marker(folder, "theirs").exists());
        assert_eq!(read_marker(folder, "shared").expect("readable"), Some((7, held_by(&[2]))));
    }
}
