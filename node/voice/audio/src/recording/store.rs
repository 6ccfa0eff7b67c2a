//! This node's recording and attachment files: one file each, in directories by age.
//!
//! A chunk always starts at a multiple of [`chunk::MAX_BYTES`]. A write torn by a crash therefore cannot corrupt later
//! chunks, and a file needs no repair before it is appended to.

use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io;
use std::marker::PhantomData;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use strowger_media::CHUNK_BYTES;
use strowger_model::ids::{AttachmentId, RecordingId};
use strowger_platform::secrets::AudioKey;

use crate::recording::chunk::{self, ChunkHeader};

/// Files whose log indexes differ only in this many low bits share a directory, which thus covers a few days on a busy
/// system.
const DIR_BITS: u32 = 20;
const SLOT_BYTES: u64 = chunk::MAX_BYTES as u64;

/// The id of a row that owns a file.
pub trait FileId: Copy + std::fmt::Display {
    /// The subdirectory of the data directory.
    const DIRECTORY: &'static str;

    /// The index of the log entry that allocated the id.
    fn log_index(self) -> u64;
}

impl FileId for RecordingId {
    const DIRECTORY: &'static str = "recordings";

    fn log_index(self) -> u64 {
        self.index()
    }
}

impl FileId for AttachmentId {
    const DIRECTORY: &'static str = "attachments";

    fn log_index(self) -> u64 {
        self.index()
    }
}

/// A node's files of one kind.
#[derive(Debug)]
pub struct FileStore<I> {
    pub(crate) dir: PathBuf,
    /// Serialises writes, since local and replicated chunks may go to the same file.
    write_lock: Mutex<()>,
    id: PhantomData<I>,
}

pub type Store = FileStore<RecordingId>;

impl<I: FileId> FileStore<I> {
    /// Opens the store under a data directory. Its subdirectory is created on first use.
    pub fn new(data: &Path) -> Self {
        Self { dir: data.join(I::DIRECTORY), write_lock: Mutex::new(()), id: PhantomData }
    }

    pub(crate) fn path(&self, id: I) -> PathBuf {
        let dir = format!("{:08x}", id.log_index() >> DIR_BITS);
        self.dir.join(dir).join(id.to_string())
    }

    pub fn file_size(&self, id: I) -> Option<u64> {
        let metadata = std::fs::metadata(self.path(id)).ok()?;
        Some(metadata.len())
    }

    pub fn dirs(&self) -> Vec<PathBuf> {
        let dirs = std::fs::read_dir(&self.dir).into_iter().flatten();
        dirs.flatten().map(|dir| dir.path()).collect()
    }
}

impl Store {
    /// Appends a chunk to a recording. Blocking.
    pub fn add(&self, id: RecordingId, bytes: &[u8]) -> io::Result<()> {
        self.write(id, None, bytes)
    }

    /// Overwrites the corrupt chunk in `slot`. Blocking.
    pub fn replace(&self, id: RecordingId, slot: u64, bytes: &[u8]) -> io::Result<()> {
        self.write(id, Some(slot), bytes)
    }

    /// Stores a whole recording of two interleaved A-law channels, and returns its length in samples.
    pub fn import(&self, id: RecordingId, key: &AudioKey, audio: &[u8]) -> io::Result<u64> {
        let mut at = 0;
        for bytes in audio.chunks(CHUNK_BYTES) {
            self.add(id, &chunk::seal(key, id, 0, at, bytes))?;
            at += bytes.len() as u64 / 2;
        }
        self.sync(id).map(|()| at)
    }

    fn write(&self, id: RecordingId, slot: Option<u64>, bytes: &[u8]) -> io::Result<()> {
        let path = self.path(id);
        let _guard = self.write_lock.lock();
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).mode(0o600);
        let file = options.open(&path).or_else(|reason| {
            if reason.kind() != io::ErrorKind::NotFound {
                return Err(reason);
            }
            std::fs::create_dir_all(path.parent().unwrap_or(&self.dir))?;
            options.open(&path)
        })?;
        let end = file.metadata()?.len().div_ceil(SLOT_BYTES);
        file.write_all_at(bytes, slot.unwrap_or(end).saturating_mul(SLOT_BYTES))
    }

    /// Makes everything written to a recording durable.
    ///
    /// # Errors
    /// The fsync fails, or this node has no file for the recording.
    pub fn sync(&self, id: RecordingId) -> io::Result<()> {
        let path = self.path(id);
        File::open(&path)?.sync_all()?;
        // Persist the directory entries of a new file and of its directory.
        for dir in path.ancestors().skip(1).take(2) {
            File::open(dir)?.sync_all()?;
        }
        Ok(())
    }

    /// The slot numbers of the chunks with corrupt audio. Reads the whole file.
    pub fn damaged_chunks(&self, id: RecordingId) -> BTreeSet<u64> {
        let is_intact = |slot: u64| {
            let bytes = self.read_chunk(id, slot);
            bytes.is_some_and(|bytes| chunk::verified_bytes(id, &bytes).is_some())
        };
        let numbers = self.chunks(id).into_iter().map(|(slot, _)| slot);
        numbers.filter(|slot| !is_intact(*slot)).collect()
    }

    /// The local chunks of a recording in arrival order, each with its slot number. Corrupt chunks also occupy a slot.
    pub fn chunks(&self, id: RecordingId) -> Vec<(u64, ChunkHeader)> {
        let Ok(file) = File::open(self.path(id)) else {
            return Vec::new();
        };
        let length = file.metadata().map_or(0, |file| file.len());
        let read_header = |slot: u64| {
            let mut header = [0; chunk::HEADER_BYTES];
            file.read_exact_at(&mut header, slot * SLOT_BYTES).ok()?;
            Some((slot, ChunkHeader::parse(id, &header)?))
        };
        (0..length.div_ceil(SLOT_BYTES)).filter_map(read_header).collect()
    }

    /// Reads the chunk in `slot` without verifying it; `None` if it does not exist.
    pub fn read_chunk(&self, id: RecordingId, slot: u64) -> Option<Vec<u8>> {
        let file = File::open(self.path(id)).ok()?;
        let length = file.metadata().ok()?.len();
        let from = slot.checked_mul(SLOT_BYTES)?;
        let len = usize::try_from(length.checked_sub(from)?.min(SLOT_BYTES)).ok()?;
        let mut buffer = vec![0; len];
        file.read_exact_at(&mut buffer, from).ok()?;
        Some(buffer)
    }

    /// The recordings that have a file in `dir`.
    pub fn list_dir(dir: &Path) -> Vec<RecordingId> {
        let files = std::fs::read_dir(dir).into_iter().flatten().flatten();
        files.filter_map(|file| file.file_name().to_str()?.parse().ok()).collect()
    }

    pub fn remove(&self, id: RecordingId) {
        let path = self.path(id);
        let _guard = self.write_lock.lock();
        if let Err(reason) = std::fs::remove_file(&path) {
            tracing::warn!(%id, %reason, "cannot delete recording");
        }
        // Fails harmlessly while the directory holds other recordings.
        let _ = std::fs::remove_dir(path.parent().unwrap_or(&self.dir));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_platform::secrets::{AudioKey, Vault};

    fn key(id: RecordingId) -> AudioKey {
        let vault = Vault::new(|context| blake3::derive_key(context, &[7; 32]));
        let sealed = vault.new_audio_key(id);
        vault.open_audio_key(id, &sealed).expect("key from the same vault")
    }

    #[test]
    fn corrupt_chunk_is_detected_and_replaced() {
        let dir = tempfile::tempdir().expect("temp dir");
        let store = Store::new(dir.path());
        let id = RecordingId(9);
        let key = key(id);
        let chunks = [0, 300, 600].map(|at| chunk::seal(&key, id, 1, at, &[7; 600]));
        for bytes in &chunks {
            store.add(id, bytes).expect("written");
        }
        assert_eq!(store.damaged_chunks(id), BTreeSet::new());
        let mut damaged = chunks[1].clone();
        damaged[chunk::HEADER_BYTES + 99] ^= 1;
        store.replace(id, 1, &damaged).expect("written");
        assert_eq!(store.damaged_chunks(id), BTreeSet::from([1]));
        assert_eq!(store.chunks(id).len(), 3, "the header is intact");
        store.replace(id, 1, &chunks[1]).expect("written");
        store.sync(id).expect("synced");
        assert_eq!(store.damaged_chunks(id), BTreeSet::new());
        assert_eq!((store.chunks(id).len(), store.file_size(RecordingId(5))), (3, None));
    }

    #[test]
    fn torn_write_does_not_affect_other_chunks() {
        let dir = tempfile::tempdir().expect("temp dir");
        let store = Store::new(dir.path());
        let (id, other) = (RecordingId(1 << 40), RecordingId(5));
        let key = key(id);
        let audio = vec![7; 600];
        for at in [0, 300] {
            let bytes = chunk::seal(&key, id, 1, at, &audio);
            store.add(id, &bytes).expect("written");
        }
        let torn = chunk::seal(&key, id, 1, 600, &audio);
        store.add(id, &torn[..100]).expect("written");
        let last = chunk::seal(&key, id, 2, 900, &audio);
        store.add(id, &last).expect("written");
        let read = |slot| {
            let bytes = store.read_chunk(id, slot).expect("chunk exists");
            chunk::open(&key, id, &bytes).map(|audio| audio.len())
        };
        assert_eq!([0, 1, 2, 3].map(read), [Some(600), Some(600), None, Some(600)]);
        let headers = store.chunks(id).into_iter();
        let headers: Vec<_> = headers.map(|(n, header)| (n, header.epoch, header.at)).collect();
        assert_eq!(headers, [(0, 1, 0), (1, 1, 300), (2, 1, 600), (3, 2, 900)]);
        assert_eq!(store.read_chunk(id, 4), None);
        store.add(other, &last).expect("written");
        let all = || -> BTreeSet<RecordingId> {
            let dirs = store.dirs().into_iter();
            dirs.flat_map(|dir| Store::list_dir(&dir)).collect()
        };
        assert_eq!(all(), BTreeSet::from([other, id]));
        store.remove(id);
        assert_eq!(all(), BTreeSet::from([other]));
        assert!(store.chunks(id).is_empty());
    }
}
