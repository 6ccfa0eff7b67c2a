//! The attachment files of a snapshot backup, packed into one file so that the manifest does not grow with their number.
//!
//! A record is the id and the length, as big-endian 64-bit integers, followed by the content.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use strowger_audio::recording::attachments::AttachmentStore;
use strowger_model::ids::AttachmentId;

use crate::backup::Manifest;

/// The pack's file name. Absent from backups without attachments.
pub(crate) const PACK: &str = "attachments";

/// The attachments in a verified backup.
pub(crate) fn list(manifest: &Manifest, from: &Path) -> io::Result<BTreeSet<AttachmentId>> {
    let mut ids = BTreeSet::new();
    if manifest.files.iter().any(|file| file.path == PACK) {
        let mut pack = BufReader::new(File::open(from.join(PACK))?);
        while !pack.fill_buf()?.is_empty() {
            let [id, length] = read_header(&mut pack)?;
            pack.seek_relative(i64::try_from(length).map_err(io::Error::other)?)?;
            ids.insert(AttachmentId(id));
        }
    }
    Ok(ids)
}

/// Unpacks a verified backup's attachments into a data directory.
pub(crate) fn restore(manifest: &Manifest, from: &Path, data: &Path) -> io::Result<()> {
    if manifest.files.iter().all(|file| file.path != PACK) {
        return Ok(());
    }
    let (mut pack, store) = (BufReader::new(File::open(from.join(PACK))?), AttachmentStore::new(data));
    while !pack.fill_buf()?.is_empty() {
        let [id, length] = read_header(&mut pack)?;
        let mut content = Vec::new();
        if pack.by_ref().take(length).read_to_end(&mut content)? as u64 != length {
            return Err(io::Error::other(format!("the file `{PACK}` is truncated")));
        }
        store.put(AttachmentId(id), &content)?;
    }
    Ok(())
}

fn read_header(pack: &mut impl Read) -> io::Result<[u64; 2]> {
    let mut header = [[0; 8]; 2];
    pack.read_exact(header.as_flattened_mut())?;
    Ok(header.map(u64::from_be_bytes))
}
