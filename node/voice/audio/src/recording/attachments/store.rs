//! The attachment files of one node: written atomically, and verified against their row's hash. All methods block.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};

use parking_lot::Mutex;
use strowger_model::cluster::host::DiskStatus;
use strowger_model::conversation::AttachmentFile;
use strowger_model::ids::AttachmentId;
use strowger_platform::atomic_file;
use strowger_platform::disk::DiskSpace;

use crate::recording::limits;
use crate::recording::store::FileStore;

/// Serialises writes, since a download and replication may write the same temporary file through different store
/// instances.
static WRITING: Mutex<()> = Mutex::new(());

pub type AttachmentStore = FileStore<AttachmentId>;

impl AttachmentStore {
    /// Writes or replaces a file, and syncs it.
    pub fn put(&self, id: AttachmentId, content: &[u8]) -> io::Result<()> {
        let (path, _exclusive) = (self.path(id), WRITING.lock());
        if let Some(dir) = path.parent().filter(|dir| !dir.exists()) {
            std::fs::create_dir_all(dir)?;
            for parent in dir.ancestors().skip(1).take(2) {
                File::open(parent.join("."))?.sync_all()?;
            }
        }
        atomic_file::write_with(&path, |file| {
            for (index, chunk) in content.chunks(limits::ATTACHMENT_SYNC_BYTES).enumerate() {
                if index > 0 {
                    file.sync_data()?;
                    std::thread::sleep(limits::ATTACHMENT_CHUNK_PAUSE);
                }
                file.write_all(chunk)?;
            }
            Ok(())
        })
    }

    /// The content; `None` if it is missing or corrupt.
    pub fn get(&self, file: &AttachmentFile) -> Option<Vec<u8>> {
        std::fs::read(self.path(file.id)).ok().filter(|content| file.matches(content))
    }

    /// The chunk at `offset`, unverified. Empty if the file is missing or shorter.
    pub(super) fn read_at(&self, id: AttachmentId, offset: u64) -> io::Result<Vec<u8>> {
        let mut file = match File::open(self.path(id)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            opened => opened?,
        };
        file.seek(SeekFrom::Start(offset))?;
        let mut chunk = Vec::with_capacity(limits::ATTACHMENT_CHUNK_BYTES as usize);
        file.take(limits::ATTACHMENT_CHUNK_BYTES).read_to_end(&mut chunk)?;
        Ok(chunk)
    }

    /// The ids of all files, including interrupted writes.
    pub(super) fn ids(&self) -> io::Result<Vec<AttachmentId>> {
        let mut ids = Vec::new();
        for dir in self.dirs().into_iter().filter(|path| path.is_dir()) {
            for entry in std::fs::read_dir(dir)? {
                let path = entry?.path();
                ids.extend(path.file_stem().and_then(|stem| stem.to_str()?.parse::<AttachmentId>().ok()));
            }
        }
        Ok(ids)
    }

    /// Deletes a file and any interrupted write of it.
    pub(super) fn delete(&self, id: AttachmentId) -> io::Result<()> {
        let (path, _exclusive) = (self.path(id), WRITING.lock());
        [path.with_extension("part"), path].iter().try_for_each(|path| match std::fs::remove_file(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed,
        })
    }

    /// Fails if the disk is nearly full, since the remaining space is reserved for RocksDB.
    pub(super) fn check_space(&self) -> io::Result<()> {
        let space = DiskSpace::measure(&self.dir.with_file_name("."))?;
        match space.classify(DiskStatus::Normal) {
            DiskStatus::Full => Err(ErrorKind::StorageFull.into()),
            DiskStatus::Normal | DiskStatus::Low => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::ids::BlobId;

    use super::*;

    #[test]
    fn corruption_is_detected_and_interrupted_writes_are_deleted() {
        let data = tempfile::tempdir().expect("a temporary directory");
        let (store, id) = (AttachmentStore::new(data.path()), AttachmentId(7));
        let file = AttachmentFile { id, bytes: 5, hash: BlobId(*blake3::hash(b"hello").as_bytes()) };
        store.put(id, b"jello").expect("written");
        assert_eq!(store.get(&file), None);
        store.put(id, b"hello").expect("replaced");
        assert_eq!(store.get(&file).expect("intact"), b"hello");
        assert_eq!(store.read_at(id, 3).expect("readable"), b"lo");
        std::fs::rename(store.path(id), store.path(id).with_extension("part")).expect("renamed");
        assert_eq!(store.read_at(id, 0).expect("readable"), b"");
        assert_eq!(store.ids().expect("listed"), [id]);
        store.delete(id).expect("deleted");
        assert!(store.ids().expect("listed").is_empty());
    }
}
