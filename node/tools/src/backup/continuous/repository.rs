//! The objects of an archive, all below `strowger-KEYID/`. A restored cluster has a new key, and so a directory of its own.
//!
//! | Name | Content |
//! |---|---|
//! | `head` | the [`Head`] of the current timeline |
//! | `lineage.json` | the cluster's id and ancestors, unencrypted, so that a restore of an ancestor finds its successors |
//! | `timelines/T` | a copy of the head of timeline T, from when its base backups last changed or it ended |
//! | `T/base/INDEX-ID-PART` | part 0 lists the recordings and attachments of a base backup; the others are its rows |
//! | `T/log/FIRST-LAST-TIME-HASH` | log entries, and the state's time and hash after them, or zeros |
//! | `T/audio/RECORDING-SAMPLES-PARTS-PART` | the audio of a voicemail message or recording |
//! | `T/attachments/ID` | the content of an attachment |
//! | `T/blobs/BLOB` | an audio file of the site |
//!
//! Each other object is sealed with the backup key and authenticated with its name, so a truncated, altered, renamed or foreign object
//! fails to open.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use strowger_model::encoding::{decode, encode};
use strowger_model::operations::lineage::Lineage;
use strowger_platform::object_store::{Backend, HIDDEN, LOCKED};
use strowger_platform::secrets::SealKey;
use strowger_supervisor::task;

use super::head::{FORMAT, Head};
use crate::backup::encryption::BackupKey;
use crate::backup::limits;

const PREFIX: &str = "strowger-";
/// Cleanup of a directory stops after this many locked objects, since newer ones are likely locked too.
const LOCKED_MAX: usize = 64;
const LINEAGE: &str = "lineage.json";

/// A cluster's archive, or one timeline of it. Its methods block, and their errors name the object.
#[derive(Clone)]
pub(crate) struct Repository {
    backend: Arc<Backend>,
    key: Arc<SealKey>,
    prefix: String,
}

/// True if `directory` is the destination of a continuous backup.
pub(crate) fn is_archive(directory: &Path) -> bool {
    let mut entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX) && entry.path().is_dir())
}

/// The content of `lineage.json`.
#[derive(Serialize, Deserialize)]
pub(crate) struct ArchiveOwner {
    pub(crate) cluster: String,
    pub(crate) lineage: Lineage,
}

/// The key id and owner of each archive at a destination. Archives of version 0.2 do not name their owner.
pub(crate) fn list_archives(backend: &Backend) -> io::Result<Vec<(String, Option<ArchiveOwner>)>> {
    let mut archives = Vec::new();
    for directory in backend.directories(PREFIX)? {
        let id = directory.strip_prefix(PREFIX).filter(|id| id.len() == 16 && hex::decode(id).is_ok());
        let Some(id) = id else { continue };
        let owner = match backend.get(&format!("{directory}/{LINEAGE}"), limits::PART_BYTES as u64) {
            Ok(json) => Some(
                serde_json::from_slice(&json)
                    .map_err(|error| io::Error::other(format!("{directory}/{LINEAGE}: {error}")))?,
            ),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => return Err(error),
        };
        archives.push((id.to_owned(), owner));
    }
    Ok(archives)
}

/// True for a missing or corrupt object, as opposed to an outage.
pub(super) fn is_damage(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidData)
}

/// The numbers in an object's name.
pub(super) fn name_fields<const N: usize>(name: &str) -> Option<[u64; N]> {
    let numbers: Option<Vec<u64>> = name.split('-').map(|field| field.parse().ok()).collect();
    numbers?.try_into().ok()
}

impl Repository {
    pub(crate) fn new(backend: Backend, key: &BackupKey) -> Self {
        Self { backend: Arc::new(backend), key: Arc::new(key.cipher()), prefix: format!("{PREFIX}{}", key.id()) }
    }

    pub(super) fn put_owner(&self, owner: &ArchiveOwner) -> io::Result<()> {
        self.with_object(LINEAGE, |name| self.backend.replace(name, &serde_json::to_vec(owner)?))
    }

    pub(super) fn timeline(&self, number: u64) -> Self {
        Self { prefix: format!("{}/{number}", self.prefix), ..self.clone() }
    }

    pub(crate) fn location(&self) -> String {
        format!("{}/{}", self.backend.location(), self.prefix)
    }

    /// Runs `work` on a thread that may block.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let repository = self.clone();
        task::spawn_blocking(move || work(&repository)).await?
    }

    fn with_object<T>(&self, name: &str, work: impl FnOnce(&str) -> io::Result<T>) -> io::Result<T> {
        let name = format!("{}/{name}", self.prefix);
        work(&name).map_err(|error| match error.kind() {
            ErrorKind::NotFound => io::Error::new(error.kind(), format!("{name} is missing")),
            kind => io::Error::new(kind, format!("{name}: {error}")),
        })
    }

    pub(super) fn put(&self, name: &str, content: &[u8]) -> io::Result<()> {
        self.with_object(name, |name| self.backend.replace(name, &self.key.seal_secret(name.as_bytes(), content)))
    }

    pub(super) fn get(&self, name: &str) -> io::Result<Vec<u8>> {
        self.with_object(name, |name| {
            let get = || self.backend.get(name, limits::OBJECT_BYTES_MAX);
            // A restore reads thousands of objects, and S3 fails a request now and then.
            let sealed = get().or_else(|error| if is_damage(&error) { Err(error) } else { get() })?;
            let reason = "truncated, altered or from another archive";
            self.key.open_secret(name.as_bytes(), &sealed).ok_or_else(|| io::Error::new(ErrorKind::InvalidData, reason))
        })
    }

    /// Reads a MessagePack object. Its content is authenticated, so a decoding failure can only mean a newer format.
    pub(super) fn read<T: DeserializeOwned>(&self, name: &str) -> io::Result<T> {
        let content = self.get(name)?;
        self.with_object(name, |_| decode(&content).map_err(|_| newer_format_error()))
    }

    pub(super) fn list(&self, directory: &str) -> io::Result<Vec<String>> {
        self.with_object(directory, |directory| self.backend.list(directory))
    }

    /// Deletes the objects in `directory` whose numeric fields match `predicate`, including interrupted writes, oldest
    /// first.
    pub(super) fn delete_if<const N: usize>(
        &self,
        directory: &str,
        predicate: impl Fn([u64; N]) -> bool,
    ) -> io::Result<()> {
        let numbers = |name: &String| name.split('~').next().and_then(name_fields::<N>);
        let mut names = self.list(directory)?;
        names.retain(|name| numbers(name).is_some_and(&predicate));
        names.sort_by_cached_key(numbers);
        let (mut result, mut locked) = (Ok(()), 0);
        for name in names {
            match self.with_object(&format!("{directory}/{name}"), |name| self.backend.delete(name)) {
                Err(error) if [LOCKED, HIDDEN].contains(&error.kind()) && locked < LOCKED_MAX => {
                    locked += usize::from(error.kind() == LOCKED);
                    result = result.and(Err(error));
                }
                other => other?,
            }
        }
        result
    }

    /// Reads the current head, or the saved head of timeline `saved`.
    pub(super) fn head(&self, saved: Option<u64>) -> io::Result<Head> {
        let name = saved.map_or_else(|| "head".to_owned(), |number| format!("timelines/{number}"));
        let head: Head = self.read(&name)?;
        if head.format > FORMAT {
            return self.with_object(&name, |_| Err(newer_format_error()));
        }
        Ok(head)
    }

    pub(super) fn save_timeline(&self, head: &Head) -> io::Result<()> {
        self.put(&format!("timelines/{}", head.timeline), &encode(head))
    }

    /// The timelines that have a saved head, in order.
    pub(super) fn timelines(&self) -> io::Result<Vec<u64>> {
        let mut numbers: Vec<u64> = self.list("timelines")?.iter().filter_map(|name| name.parse().ok()).collect();
        numbers.sort_unstable();
        Ok(numbers)
    }
}

fn newer_format_error() -> io::Error {
    io::Error::new(ErrorKind::Unsupported, "written by a newer version")
}
