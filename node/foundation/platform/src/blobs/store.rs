//! The on-disk blob store. Each file is named after its hash, in a subdirectory named after the first two hex digits.
//! Files are written once, and verified on every read.

use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use strowger_model::ids::BlobId;
use strowger_supervisor::task;

use crate::limits;

/// A directory of content-addressed files.
#[derive(Clone, Debug)]
pub struct BlobStore {
    dir: PathBuf,
}

/// The verification result of one file.
#[derive(Clone, Debug)]
pub struct BlobCheck {
    pub path: PathBuf,
    /// The hash in its name.
    pub id: BlobId,
    /// Its length, or why its content does not match its name.
    pub content: Result<u64, String>,
}

impl BlobCheck {
    fn read(path: PathBuf, id: BlobId) -> Self {
        let content = match std::fs::read(&path) {
            Err(error) => Err(error.to_string()),
            Ok(bytes) if *blake3::hash(&bytes).as_bytes() == id.0 => Ok(u64::try_from(bytes.len()).unwrap_or(u64::MAX)),
            Ok(_) => Err("checksum mismatch".to_owned()),
        };
        Self { path, id, content }
    }
}

/// Name prefix of partially written files.
const TEMP_PREFIX: &str = "draft.";
/// Keeps the names of concurrent temporary files unique.
static TEMP_COUNTER: AtomicU64 = AtomicU64::new(0);

impl BlobStore {
    /// A store in `dir`, which is created on first use.
    pub fn new(dir: PathBuf) -> Self {
        Self { dir }
    }

    /// The data directory that holds this store.
    pub fn data_dir(&self) -> &Path {
        self.dir.parent().unwrap_or(&self.dir)
    }

    pub fn free_bytes(&self) -> Option<u64> {
        self.disk_space().map(|space| space.free)
    }

    /// The size and free space of the store's file system.
    pub fn disk_space(&self) -> Option<crate::disk::DiskSpace> {
        crate::disk::DiskSpace::measure(self.dir.parent()?).ok()
    }

    /// Removes partial files left by an earlier process. Requires exclusive access to the directory.
    pub fn remove_partial_files(&self) {
        let list = |dir: &Path| std::fs::read_dir(dir).into_iter().flatten().flatten();
        for temp in list(&self.dir).flat_map(|dir| list(&dir.path())) {
            if temp.file_name().to_string_lossy().starts_with(TEMP_PREFIX) {
                let _ = std::fs::remove_file(temp.path());
            }
        }
    }

    pub fn path(&self, id: BlobId) -> PathBuf {
        let digits = hex::encode(id.0);
        self.dir.join(digits.get(..2).unwrap_or("00")).join(digits)
    }

    /// Stores bytes under their hash and syncs them to disk. Does nothing if they are already stored.
    pub async fn put(&self, bytes: &[u8]) -> std::io::Result<BlobId> {
        let id = BlobId(*blake3::hash(bytes).as_bytes());
        let (path, bytes) = (self.path(id), bytes.to_vec());
        blocking(move || write(&path, &bytes)).await?;
        Ok(id)
    }

    /// [`BlobStore::put`], blocking.
    pub fn put_blocking(&self, bytes: &[u8]) -> std::io::Result<BlobId> {
        let id = BlobId(*blake3::hash(bytes).as_bytes());
        write(&self.path(id), bytes)?;
        Ok(id)
    }

    /// Reads a blob; `None` if it is missing. A corrupt copy is deleted. Blocking.
    pub fn read(&self, id: BlobId) -> Option<Vec<u8>> {
        let path = self.path(id);
        let bytes = std::fs::read(&path).ok()?;
        if *blake3::hash(&bytes).as_bytes() == id.0 {
            return Some(bytes);
        }
        tracing::error!(blob = %id, "audio file is corrupt on disk; fetching it again");
        let _ = std::fs::remove_file(&path);
        None
    }

    /// Verifies every file's content against its name. Blocking.
    pub fn verify_all(&self) -> std::io::Result<Vec<BlobCheck>> {
        let mut checks = Vec::new();
        let dirs = match std::fs::read_dir(&self.dir) {
            Ok(dirs) => dirs,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(checks),
            Err(error) => return Err(error),
        };
        for dir in dirs {
            for file in std::fs::read_dir(dir?.path())? {
                let path = file?.path();
                let name = path.file_name().and_then(|name| name.to_str());
                let mut id = [0; 32];
                // Incomplete files have other names and are skipped.
                let is_blob = name.is_some_and(|name| hex::decode_to_slice(name, &mut id).is_ok());
                if is_blob {
                    checks.push(BlobCheck::read(path, BlobId(id)));
                }
            }
        }
        checks.sort_by(|check, other| check.path.cmp(&other.path));
        Ok(checks)
    }

    /// [`BlobStore::read`] without blocking.
    pub async fn get(&self, id: BlobId) -> Option<Vec<u8>> {
        let store = self.clone();
        blocking(move || store.read(id)).await
    }

    /// True if the blob is present and intact.
    pub async fn contains(&self, id: BlobId) -> bool {
        self.get(id).await.is_some()
    }

    /// Reads at most `length` bytes from `offset`; `None` if the blob is missing.
    pub async fn read_range(&self, id: BlobId, offset: u64, length: usize) -> Option<Vec<u8>> {
        let path = self.path(id);
        blocking(move || {
            let mut file = std::fs::File::open(&path).ok()?;
            file.seek(SeekFrom::Start(offset)).ok()?;
            let limit = u64::try_from(length.min(limits::BLOB_CHUNK_BYTES)).ok()?;
            let mut bytes = Vec::new();
            file.take(limit).read_to_end(&mut bytes).ok()?;
            Some(bytes)
        })
        .await
    }
}

fn write(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    // A file that cannot be read or has the wrong content is written again.
    if std::fs::read(path).is_ok_and(|existing| existing == bytes) {
        return Ok(());
    }
    let dir = path.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(dir)?;
    let number = TEMP_COUNTER.fetch_add(1, Ordering::Relaxed);
    let temp = dir.join(format!("{TEMP_PREFIX}{}.{number}", std::process::id()));
    let written = std::fs::File::create(&temp).and_then(|mut file| {
        file.write_all(bytes)?;
        file.sync_all()?;
        std::fs::rename(&temp, path)
    });
    if written.is_err() {
        // Frees the space of the partial file, in case the disk is full.
        let _ = std::fs::remove_file(&temp);
    }
    written?;
    std::fs::File::open(dir)?.sync_all()
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match task::spawn_blocking(work).await {
        Ok(value) => value,
        Err(error) => std::panic::resume_unwind(error.into_panic()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn blob_round_trips_and_corruption_is_detected() {
        let dir = tempfile::tempdir().expect("temp dir");
        let store = BlobStore::new(dir.path().join("blobs"));
        let id = store.put(b"hello there").await.expect("stored");
        assert_eq!(store.put(b"hello there").await.expect("idempotent put"), id);
        assert_eq!(store.get(id).await.as_deref(), Some(b"hello there".as_slice()));
        assert_eq!(store.read_range(id, 6, 3).await.as_deref(), Some(b"the".as_slice()));
        assert_eq!(store.read_range(id, 99, 3).await.as_deref(), Some(b"".as_slice()));
        assert!(store.get(BlobId([7; 32])).await.is_none());
        let temp = store.path(id).with_file_name("draft.1.7");
        std::fs::write(&temp, b"hel").expect("partial file written");
        store.remove_partial_files();
        assert!(!temp.exists() && store.path(id).exists());
        std::fs::write(store.path(id), b"hello xhere").expect("corrupted");
        assert!(store.get(id).await.is_none());
        assert!(!store.path(id).exists(), "the corrupt copy is deleted");
    }
}
