//! Files that are replaced atomically, and survive a power failure.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

/// Writes `path` through a temporary file with the extension `part`, and syncs it and its directory. Blocks.
///
/// # Errors
/// The file cannot be written. An earlier version of it is then unchanged.
pub fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    write_with(path, |file| file.write_all(bytes))
}

/// Like [`write()`], with a callback that writes the content.
pub fn write_with(path: &Path, write_content: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
    let directory = path.parent().ok_or(io::ErrorKind::InvalidInput)?;
    fs::create_dir_all(directory)?;
    let temp_path = path.with_extension("part");
    let written = File::create(&temp_path).and_then(|mut file| {
        write_content(&mut file)?;
        file.sync_all()?;
        fs::rename(&temp_path, path)
    });
    // Ignore a failed cleanup, so that the write error is the one reported.
    written.inspect_err(|_| drop(fs::remove_file(&temp_path)))?;
    File::open(directory)?.sync_all()
}
