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
use strowger_media::PASSAGE_BYTES;
use strowger_model::ids::{AttachmentId, RecordingId};
use strowger_platform::secrets::AudioKey;

use crate::recording::chunk::{self, ChunkHeader};

/// Files whose log indexes differ only in this many low bits share a directory: a few days on a busy system.
const FOLDER_BITS: u32 = 20;
const STEP: u64 = chunk::BYTES as u64;

/// The id of a row that owns a file.
pub trait FileId: Copy + std::fmt::Display {
    /// The subdirectory of the data directory.
    const DIRECTORY: &'static str;

    /// The log entry that minted it.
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
    pub(crate) folder: PathBuf,
    /// Serialises writes, since local and replicated chunks may go to the same file.
    writing: Mutex<()>,
    id: PhantomData<I>,
}

pub type Store = FileStore<RecordingId>;

impl<I: FileId> FileStore<I> {
    /// Opens the store under a data directory. Its subdirectory is created on first use.
    pub fn new(data: &Path) -> Self {
        Self { folder: data.join(I::DIRECTORY), writing: Mutex::new(()), id: PhantomData }
    }

    pub(crate) fn path(&self, id: I) -> PathBuf {
        let folder = format!("{:08x}", id.log_index() >> FOLDER_BITS);
        self.folder.join(folder).join(id.to_string())
    }

    pub fn file_size(&self, id: I) -> Option<u64> {
        let file = std::fs::metadata(self.path(id)).ok()?;
        Some(file.len())
    }

    pub fn dirs(&self) -> Vec<PathBuf> {
        let folders = std::fs::read_dir(&self.folder).into_iter().flatten();
        folders.flatten().map(|folder| folder.path()).collect()
    }
}

impl Store {
    /// Appends a chunk to a recording. Blocking.
    pub fn add(&self, id: RecordingId, passage: &[u8]) -> io::Result<()> {
        self.write(id, None, passage)
    }

    /// Overwrites the corrupt chunk in `slot`. Blocking.
    pub fn replace(&self, id: RecordingId, number: u64, passage: &[u8]) -> io::Result<()> {
        self.write(id, Some(number), passage)
    }

    /// Stores a whole recording of two interleaved A-law channels, and returns its length in samples.
    pub fn import(&self, id: RecordingId, key: &AudioKey, audio: &[u8]) -> io::Result<u64> {
        let mut at = 0;
        for passage in audio.chunks(PASSAGE_BYTES) {
            self.add(id, &chunk::seal(key, id, 0, at, passage))?;
            at += passage.len() as u64 / 2;
        }
        self.sync(id).map(|()| at)
    }

    fn write(&self, id: RecordingId, number: Option<u64>, passage: &[u8]) -> io::Result<()> {
        let path = self.path(id);
        let _one_at_a_time = self.writing.lock();
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).mode(0o600);
        let file = options.open(&path).or_else(|why| {
            if why.kind() != io::ErrorKind::NotFound {
                return Err(why);
            }
            std::fs::create_dir_all(path.parent().unwrap_or(&self.folder))?;
            options.open(&path)
        })?;
        let end = file.metadata()?.len().div_ceil(STEP);
        file.write_all_at(passage, number.unwrap_or(end).saturating_mul(STEP))
    }

    /// Makes everything written to a recording durable.
    ///
    /// # Errors
    /// The fsync fails, or this node has no file for the recording.
    pub fn sync(&self, id: RecordingId) -> io::Result<()> {
        let path = self.path(id);
        File::open(&path)?.sync_all()?;
        // Persist the directory entries of a new file and of its directory.
        for folder in path.ancestors().skip(1).take(2) {
            File::open(folder)?.sync_all()?;
        }
        Ok(())
    }

    /// The slot numbers of the chunks with corrupt audio. Reads the whole file.
    pub fn damaged_chunks(&self, id: RecordingId) -> BTreeSet<u64> {
        let is_whole = |number: u64| {
            let passage = self.read_chunk(id, number);
            passage.is_some_and(|passage| chunk::verified_bytes(id, &passage).is_some())
        };
        let numbers = self.chunks(id).into_iter().map(|(number, _)| number);
        numbers.filter(|number| !is_whole(*number)).collect()
    }

    /// The local chunks of a recording in arrival order, each with its slot number. Corrupt chunks also occupy a slot.
    pub fn chunks(&self, id: RecordingId) -> Vec<(u64, ChunkHeader)> {
        let Ok(file) = File::open(self.path(id)) else {
            return Vec::new();
        };
        let length = file.metadata().map_or(0, |file| file.len());
        let place = |number: u64| {
            let mut head = [0; chunk::HEAD];
            file.read_exact_at(&mut head, number * STEP).ok()?;
            Some((number, ChunkHeader::parse(id, &head)?))
        };
        (0..length.div_ceil(STEP)).filter_map(place).collect()
    }

    /// Reads the chunk in `slot` without verifying it; `None` if it does not exist.
    pub fn read_chunk(&self, id: RecordingId, number: u64) -> Option<Vec<u8>> {
        let file = File::open(self.path(id)).ok()?;
        let length = file.metadata().ok()?.len();
        let from = number.checked_mul(STEP)?;
        let bytes = usize::try_from(length.checked_sub(from)?.min(STEP)).ok()?;
        let mut passage = vec![0; bytes];
        file.read_exact_at(&mut passage, from).ok()?;
        Some(passage)
    }

    /// The recordings that have a file in `dir`.
    pub fn list_dir(folder: &Path) -> Vec<RecordingId> {
        let files = std::fs::read_dir(folder).into_iter().flatten().flatten();
        files.filter_map(|file| file.file_name().to_str()?.parse().ok()).collect()
    }

    pub fn remove(&self, id: RecordingId) {
        let path = self.path(id);
        let _one_at_a_time = self.writing.lock();
        if let Err(why) = std::fs::remove_file(&path) {
            tracing::warn!(%id, %why, "cannot delete recording");
        }
        // Fails harmlessly while the directory holds other recordings.
        let _ = std::fs::remove_dir(path.parent().unwrap_or(&self.folder));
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
    fn a_damaged_passage_is_found_and_replaced() {
        let folder = tempfile::tempdir().expect("temp dir");
        let store = Store::new(folder.path());
        let id = RecordingId(9);
        let key = key(id);
        let passages = [0, 300, 600].map(|at| chunk::seal(&key, id, 1, at, &[7; 600]));
        for passage in &passages {
            store.add(id, passage).expect("written");
        }
        assert_eq!(store.damaged_chunks(id), BTreeSet::new());
        let mut damaged = passages[1].clone();
        damaged[chunk::HEAD + 99] ^= 1;
        store.replace(id, 1, &damaged).expect("written");
        assert_eq!(store.damaged_chunks(id), BTreeSet::from([1]));
        assert_eq!(store.chunks(id).len(), 3, "the header is intact");
        store.replace(id, 1, &passages[1]).expect("written");
        store.sync(id).expect("synced");
        assert_eq!(store.damaged_chunks(id), BTreeSet::new());
        assert_eq!((store.chunks(id).len(), store.file_size(RecordingId(5))), (3, None));
    }

    #[test]
    fn a_passage_cut_off_spoils_no_other() {
        let folder = tempfile::tempdir().expect("temp dir");
        let store = Store::new(folder.path());
        let (id, other) = (RecordingId(1 << 40), RecordingId(5));
        let key = key(id);
        let sound = vec![7; 600];
        for at in [0, 300] {
            let passage = chunk::seal(&key, id, 1, at, &sound);
            store.add(id, &passage).expect("written");
        }
        let torn = chunk::seal(&key, id, 1, 600, &sound);
        store.add(id, &torn[..100]).expect("written");
        let last = chunk::seal(&key, id, 2, 900, &sound);
        store.add(id, &last).expect("written");
        let read = |number| {
            let passage = store.read_chunk(id, number).expect("chunk exists");
            chunk::open(&key, id, &passage).map(|sound| sound.len())
        };
        assert_eq!([0, 1, 2, 3].map(read), [Some(600), Some(600), None, Some(600)]);
        let places = store.chunks(id).into_iter();
        let places: Vec<_> = places.map(|(n, place)| (n, place.epoch, place.at)).collect();
        assert_eq!(places, [(0, 1, 0), (1, 1, 300), (2, 1, 600), (3, 2, 900)]);
        assert_eq!(store.read_chunk(id, 4), None);
        store.add(other, &last).expect("written");
        let all = || -> BTreeSet<RecordingId> {
            let folders = store.dirs().into_iter();
            folders.flat_map(|folder| Store::list_dir(&folder)).collect()
        };
        assert_eq!(all(), BTreeSet::from([other, id]));
        store.remove(id);
        assert_eq!(all(), BTreeSet::from([other]));
        assert!(store.chunks(id).is_empty());
    }
}
