//! Tracks stored reports that have personal data in arbitrary columns. An erasure cannot redact them, so it deletes
//! those that contain the erased person's data.
//!
//! Each report has a hidden marker file, which holds its [`Provenance`] and the last erasure that it is known to
//! reflect.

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

/// Writes a report's marker before the report is stored. An existing marker is merged in, since the earlier report file
/// may still be there.
pub fn mark(dir: &Path, name: &str, mut erasure: u64, mut provenance: Provenance) -> io::Result<()> {
    if provenance.is_anonymous() {
        return Ok(());
    }
    fs::create_dir_all(dir)?;
    if let Some((earlier, other)) = read_marker(dir, name)? {
        erasure = erasure.min(earlier);
        provenance.merge(other);
    }
    write_marker(dir, name, erasure, &provenance)
}

/// Removes the marker of a report or notice that was rotated out.
pub fn unmark(dir: &Path, name: &str) {
    // Most reports have none.
    let _ = fs::remove_file(marker(dir, name.trim_end_matches(NOTICE_SUFFIX)));
}

/// Replaces each report that erasures have made stale with a notice, and returns how many were replaced.
/// `current_fingerprints` is called at most once.
pub fn delete_stale(
    paths: &[PathBuf],
    erasure: u64,
    current_fingerprints: impl FnOnce(&Provenance) -> io::Result<BTreeSet<u64>>,
) -> io::Result<usize> {
    let (mut unchecked, mut all) = (Vec::new(), Provenance::default());
    for (dir, name) in paths.iter().filter_map(|path| path.parent().zip(path.file_name().and_then(OsStr::to_str))) {
        if let Some((_, provenance)) = read_marker(dir, name)?.filter(|(checked, _)| erasure > 0 && *checked != erasure)
        {
            all.merge(provenance);
            unchecked.push((dir, name));
        }
    }
    if unchecked.is_empty() {
        return Ok(0);
    }
    let (current, mut deleted) = (current_fingerprints(&all)?, 0);
    for (dir, name) in unchecked {
        let Some((_, mut provenance)) = read_marker(dir, name)? else {
            continue;
        };
        provenance.retain(&current);
        if provenance.is_stale() {
            fs::remove_file(dir.join(name))?;
            unmark(dir, name);
            fs::write(dir.join(format!("{name}{NOTICE_SUFFIX}")), NOTICE)?;
            deleted += 1;
        } else {
            write_marker(dir, name, erasure, &provenance)?;
        }
    }
    Ok(deleted)
}

/// A marker that is damaged, or in an older format, has unknown provenance.
fn read_marker(dir: &Path, name: &str) -> io::Result<Option<(u64, Provenance)>> {
    match fs::read(marker(dir, name)) {
        Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes).unwrap_or_else(|_| (0, Provenance::unknown())))),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidFilename) => Ok(None),
        Err(error) => Err(error),
    }
}

/// The marker is owner-only, because its hashes could confirm a guess about who a value belongs to.
fn write_marker(dir: &Path, name: &str, erasure: u64, provenance: &Provenance) -> io::Result<()> {
    let staged = dir.join(format!(".{name}.staged"));
    let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&staged)?;
    file.write_all(&serde_json::to_vec(&(erasure, provenance))?)?;
    file.sync_all()?;
    fs::rename(staged, marker(dir, name))
}

fn marker(dir: &Path, name: &str) -> PathBuf {
    dir.join(format!(".{name}.personal"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn erasure_deletes_only_stale_reports() {
        let root = tempfile::tempdir().expect("a directory");
        let dir = root.path();
        let provenance_of = |fingerprints: &[u64]| -> Provenance {
            serde_json::from_value(serde_json::json!({"columns": {}, "values": [fingerprints]})).expect("valid")
        };
        mark(dir, "theirs", 0, provenance_of(&[1])).expect("marked");
        mark(dir, "shared", 0, provenance_of(&[1, 2])).expect("marked");
        mark(dir, "later", 7, Provenance::unknown()).expect("marked");
        mark(dir, "totals", 0, Provenance::default()).expect("anonymous");
        fs::write(marker(dir, "older"), "0").expect("written");
        let paths = ["theirs", "older", "shared", "later", "totals"].map(|name| dir.join(name));
        for path in &paths {
            fs::write(path, "x").expect("written");
        }
        assert_eq!(delete_stale(&paths, 7, |_| Ok(BTreeSet::from([2]))).expect("deleted"), 2);
        assert_eq!(paths.map(|path| path.exists()), [false, false, true, true, true]);
        assert!(dir.join("theirs.erased.txt").exists() && !marker(dir, "theirs").exists());
        assert_eq!(read_marker(dir, "shared").expect("readable"), Some((7, provenance_of(&[2]))));
    }
}
