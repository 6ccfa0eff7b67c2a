//! Converts a postcard backup into one that `strowgerd restore` accepts. The backup key stays the same.

use std::fs::File;
use std::io;
use std::path::Path;

use strowger_cluster::online_copy::RowsFile;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::secrets::SealKey;

use super::postcard::{self, raft};
use super::{
    Counts, MigrateOptions, already_current_error, convert_rows, unreadable_source_error, unwritable_target_error,
};
use crate::backup::{FileHash, Manifest};

const ROWS: &str = "rows";

/// Returns the row counts and the operator's next step.
pub(super) fn migrate(options: &MigrateOptions) -> Result<(Counts, String), OperatorError> {
    let (from, to) = (&options.from, &options.to);
    let mut manifest = Manifest::read_any_level(from)?;
    manifest.verify_files(from)?;
    if manifest.key_id.is_some() || !RowsFile::is_postcard(&from.join(ROWS)) {
        return Err(already_current_error(from));
    }
    if options.discard_unapplied {
        let what = "--discard-unapplied applies to data directories only";
        return Err(OperatorError::new(code::USAGE, what, "omit the flag: a backup has no Raft log"));
    }
    let seal = read_key(options)?;
    let chunks = RowsFile::encoded_chunks(&from.join(ROWS)).map_err(|error| unreadable_source_error(from, &error))?;
    let rows = chunks.flat_map(|chunk| {
        match chunk.map_err(|error| error.to_string()).and_then(|bytes| raft::decode_chunk(&bytes)) {
            Ok(rows) => rows.into_iter().map(Ok).collect(),
            Err(reason) => vec![Err(reason)],
        }
    });
    let counts = convert_rows(rows, seal.as_ref(), from, &to.join(ROWS))?;
    manifest.rows = counts.values().sum();
    manifest.feature_level = postcard::LEVEL;
    write_files(manifest, from, to).map_err(|error| unwritable_target_error(to, &error))?;
    let next = match seal {
        Some(_) => "Restore the new backup with `strowgerd restore` and the same key.",
        None => {
            "Restore the new backup with `strowgerd restore --without-key`. It has no passwords: set new \
                 ones with `strowger extension import`."
        }
    };
    Ok((counts, next.to_owned()))
}

fn read_key(options: &MigrateOptions) -> Result<Option<SealKey>, OperatorError> {
    let next = "set --key to the file written by `strowgerd backup --key-to`, or drop the passwords with --without-key";
    let Some(file) = &options.key else {
        let what = "the passwords in this backup are encrypted";
        return options.without_key.then_some(None).ok_or_else(|| OperatorError::new(code::BACKUP_KEY, what, next));
    };
    let invalid = |what: String| OperatorError::new(code::BACKUP_KEY, what, next).at(file.display().to_string());
    let text = std::fs::read_to_string(file).map_err(|error| invalid(error.to_string()))?;
    let key = SealKey::parse(text.trim());
    key.map(Some).ok_or_else(|| invalid("not a backup key".to_owned()))
}

/// Copies the audio files, and writes the manifest with the hash of the new rows.
fn write_files(mut manifest: Manifest, from: &Path, to: &Path) -> io::Result<()> {
    for file in &mut manifest.files {
        if file.path == ROWS {
            *file = FileHash::compute(to, ROWS)?;
            continue;
        }
        let target = to.join(&file.path);
        let parent = target.parent().unwrap_or(to);
        std::fs::create_dir_all(parent)?;
        std::fs::copy(from.join(&file.path), &target)?;
        File::open(&target)?.sync_all()?;
        File::open(parent)?.sync_all()?;
    }
    manifest.write(to)?;
    File::open(to)?.sync_all()
}
