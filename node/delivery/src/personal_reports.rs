//! Stored reports that may hold personal data in arbitrary columns. An erasure cannot redact them, so it deletes them.
//!
//! Each has a hidden marker file with the last erasure that preceded its query.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use strowger_core::state::State;

const NOTICE_SUFFIX: &str = ".erased.txt";
const NOTICE: &str = "An erasure deleted this report, because its SQL reads personal data.\n\
    To run it again, use `strowger report run` with --period.\n";

/// The log index of the last completed erasure, or 0.
pub fn last_erasure(state: &State) -> u64 {
    state
        .erasures
        .values()
        .map(|row| row.index)
        .max()
        .unwrap_or(0)
}

/// Marks a report before it is stored. An existing marker stays, since the file that it describes may still be there.
///
/// # Errors
/// The marker cannot be written.
pub fn mark(folder: &Path, name: &str, erasure: u64) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    let mut file = match File::create_new(marker(folder, name)) {
        Err(why) if why.kind() == ErrorKind::AlreadyExists => return Ok(()),
        other => other?,
    };
    write!(file, "{erasure}")?;
    file.sync_all()
}

/// Removes the marker of a report or notice that was rotated out.
pub fn unmark(folder: &Path, name: &str) {
    // Most reports have none.
    let _ = fs::remove_file(marker(folder, name.trim_end_matches(NOTICE_SUFFIX)));
}

/// Replaces a marked report that predates the last erasure with a notice. True if it did.
///
/// # Errors
/// A file cannot be read, deleted or written.
pub fn delete_if_stale(path: &Path, erasure: u64) -> io::Result<bool> {
    let Some((folder, name)) = path.parent().zip(path.file_name().and_then(OsStr::to_str)) else {
        return Ok(false);
    };
    let marked = match fs::read(marker(folder, name)) {
        Err(why) if matches!(why.kind(), ErrorKind::NotFound | ErrorKind::InvalidFilename) => {
            return Ok(false);
        }
        other => other?,
    };
    if marked == erasure.to_string().into_bytes() {
        return Ok(false);
    }
    fs::remove_file(path)?;
    fs::write(folder.join(format!("{name}{NOTICE_SUFFIX}")), NOTICE)?;
    Ok(true)
}

fn marker(folder: &Path, name: &str) -> PathBuf {
    folder.join(format!(".{name}.personal"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_erasure_deletes_only_earlier_marked_reports() {
        let root = tempfile::tempdir().expect("a directory");
        let folder = root.path();
        mark(folder, "before.html", 0).expect("marked");
        mark(folder, "after.csv", 7).expect("marked");
        for (name, is_deleted) in [
            ("before.html", true),
            ("after.csv", false),
            ("totals.csv", false),
        ] {
            let path = folder.join(name);
            fs::write(&path, "x").expect("written");
            assert_eq!(delete_if_stale(&path, 7).expect(name), is_deleted);
            assert_ne!(path.exists(), is_deleted);
        }
        assert!(folder.join("before.html.erased.txt").exists());
        unmark(folder, "before.html.erased.txt");
        assert!(!marker(folder, "before.html").exists());
    }
}
