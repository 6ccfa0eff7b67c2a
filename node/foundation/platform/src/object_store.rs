//! A directory or S3 bucket that all nodes share: the recording archive, or the destination of continuous backup.

mod s3;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use strowger_model::recording::archive::ArchiveObject;
use strowger_supervisor::task;

pub use self::s3::S3;
use crate::atomic_file;
use crate::external_error::Failure;

/// The error kind returned when the store refuses to delete an object, for example because of S3 Object Lock.
pub const LOCKED: io::ErrorKind = io::ErrorKind::ResourceBusy;
/// The error kind returned when a deletion only added a delete marker, because the object's versions could not be
/// listed.
pub const HIDDEN: io::ErrorKind = io::ErrorKind::Unsupported;

/// The recording archive, as the node file configures it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Archive {
    pub backend: Backend,
    /// A recording is archived this many days after its call ends.
    pub after_days: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Backend {
    /// An existing directory.
    Directory(PathBuf),
    /// An existing bucket.
    S3(Box<S3>),
}

pub fn classify(error: io::Error) -> Failure {
    match error.kind() {
        // These errors are ambiguous: a single object may be damaged, or the store may be dropping every upload.
        io::ErrorKind::NotFound | io::ErrorKind::InvalidData => Failure::unclassified(error.to_string()),
        _ => error.downcast::<Failure>().unwrap_or_else(|error| Failure::provider(error.to_string())),
    }
}

/// The path of an object. The root is never created, so that a share that is not mounted is an error.
fn path(root: &Path, name: &str) -> io::Result<PathBuf> {
    if !root.is_dir() {
        return Err(io::Error::other(format!("the directory {} does not exist", root.display())));
    }
    Ok(root.join(name))
}

/// These methods block. They fail if the store is unavailable or refuses the request.
impl Backend {
    /// The directory or bucket URL, for messages.
    pub fn location(&self) -> String {
        match self {
            Self::Directory(root) => root.display().to_string(),
            Self::S3(s3) => format!("s3://{}", s3.bucket.name()),
        }
    }

    /// Stores an object that only one node writes. For concurrent writers, use [`Self::replace`].
    fn put(&self, name: &str, content: &[u8]) -> io::Result<()> {
        match self {
            Self::Directory(root) => {
                atomic_file::write(&path(root, name)?, content)?;
                std::fs::File::open(root)?.sync_all()
            }
            Self::S3(s3) => s3.put(name, content),
        }
    }

    /// Stores an object atomically, even if several nodes write it at once. A crash may leave `NAME~…` behind.
    pub fn replace(&self, name: &str, content: &[u8]) -> io::Result<()> {
        let Self::Directory(root) = self else {
            return self.put(name, content);
        };
        let temp_path = path(root, &format!("{name}~{:x}", rand::random::<u64>()))?;
        let is_new = !temp_path.parent().is_some_and(Path::is_dir);
        atomic_file::write(&temp_path, content)?;
        std::fs::rename(&temp_path, root.join(name))?;
        let dirs_to_sync = if is_new { name.split('/').count() } else { 1 };
        let mut directories = temp_path.ancestors().skip(1).take(dirs_to_sync);
        directories.try_for_each(|directory| std::fs::File::open(directory)?.sync_all())
    }

    /// Reads an object. A missing one gives [`io::ErrorKind::NotFound`].
    pub fn get(&self, name: &str, bytes_max: u64) -> io::Result<Vec<u8>> {
        match self {
            Self::Directory(root) => std::fs::read(path(root, name)?),
            Self::S3(s3) => s3.get(name, bytes_max),
        }
    }

    /// The names of the objects in `directory`, relative to it and in no particular order.
    pub fn list(&self, directory: &str) -> io::Result<Vec<String>> {
        match self {
            Self::Directory(root) => match std::fs::read_dir(path(root, directory)?) {
                Ok(files) => files.map(|file| Ok(file?.file_name().to_string_lossy().into_owned())).collect(),
                Err(reason) => ignore_not_found(reason).map(|()| Vec::new()),
            },
            Self::S3(s3) => s3.list(&format!("{directory}/")),
        }
    }

    /// The top-level directories whose names start with `prefix`.
    pub fn directories(&self, prefix: &str) -> io::Result<Vec<String>> {
        match self {
            Self::Directory(root) => {
                let mut names = self.list("")?;
                names.retain(|name| name.starts_with(prefix) && root.join(name).is_dir());
                Ok(names)
            }
            Self::S3(s3) => s3.directories(prefix),
        }
    }

    /// Deletes an object with all its versions, if it exists. See [`LOCKED`] and [`HIDDEN`].
    pub fn delete(&self, name: &str) -> io::Result<()> {
        match self {
            Self::Directory(root) => {
                let path = path(root, name)?;
                // An interrupted write leaves this file.
                std::fs::remove_file(path.with_extension("part")).or_else(ignore_not_found)?;
                std::fs::remove_file(path).or_else(ignore_not_found)
            }
            Self::S3(s3) => s3.delete(name),
        }
    }
}

fn ignore_not_found(reason: io::Error) -> io::Result<()> {
    if reason.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(reason) }
}

impl Archive {
    async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        name: &str,
        work: impl FnOnce(&Backend, &str) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (archive, name) = (Arc::clone(self), name.to_owned());
        task::spawn_blocking(move || work(&archive.backend, &name)).await?
    }

    /// Stores an object durably.
    pub async fn put(self: &Arc<Self>, name: &str, content: Vec<u8>) -> io::Result<()> {
        self.blocking(name, move |backend, name| backend.put(name, &content)).await
    }

    /// Reads an object and verifies its checksum.
    pub async fn get(self: &Arc<Self>, object: &ArchiveObject) -> io::Result<Vec<u8>> {
        let (bytes, checksum) = (object.bytes, object.blake3.clone());
        self.blocking(&object.name, move |backend, name| {
            let content = backend.get(name, bytes)?;
            if blake3::hash(&content).to_hex().as_str() != checksum {
                return Err(io::Error::new(io::ErrorKind::InvalidData, format!("checksum mismatch in {name}")));
            }
            Ok(content)
        })
        .await
    }

    /// Deletes an object with all its versions, if it exists. See [`LOCKED`] and [`HIDDEN`].
    pub async fn delete(self: &Arc<Self>, name: &str) -> io::Result<()> {
        self.blocking(name, Backend::delete).await
    }
}
