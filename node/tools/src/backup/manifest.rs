//! The backup manifest, stored as `manifest.json`.

use std::fs::File;
use std::io::{Read, Write};
use std::path::{Component, Path};

use serde::{Deserialize, Serialize};
use strowger_cluster::copy::{CopyPosition, RowsFile};
use strowger_model::ports::FEATURE_LEVEL;
use strowger_platform::fault::{OperatorError, code};

/// The backup format version that this build writes, and the newest that it reads.
pub const FORMAT: u32 = 1;

const NAME: &str = "manifest.json";

/// Maximum manifest size in bytes.
const BYTES_MAX: u64 = 16 << 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileHash {
    /// Relative to the backup directory.
    pub path: String,
    pub bytes: u64,
    /// BLAKE3 of its content, hexadecimal.
    pub blake3: String,
}

/// The contents of a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub format: u32,
    /// The cluster id.
    pub cluster: String,
    pub name: String,
    /// The node that the backup was taken from.
    pub node: u64,
    /// The last log entry it contains.
    pub taken: CopyPosition,
    /// Hash of the state as of that entry.
    pub state_hash: String,
    pub feature_level: u32,
    /// The node's software version.
    pub version: String,
    /// When the backup was started, RFC 3339.
    pub taken_at: String,
    pub rows: u64,
    pub files: Vec<FileHash>,
}

/// The on-disk form: the manifest and its checksum.
#[derive(Serialize, Deserialize)]
struct Sealed {
    manifest: Manifest,
    /// BLAKE3 of the manifest as compact JSON.
    blake3: String,
}

/// Parses only the format version, so that a newer manifest is detected before full decoding.
#[derive(Deserialize)]
struct AnyForm {
    manifest: OnlyFormat,
}

#[derive(Deserialize)]
struct OnlyFormat {
    format: u32,
}

fn hash_of(manifest: &Manifest) -> String {
    let text = serde_json::to_vec(manifest).unwrap_or_default();
    blake3::hash(&text).to_hex().to_string()
}

fn damaged(path: &Path, what: impl Into<String>) -> OperatorError {
    let next = "this backup is incomplete or corrupt; use another one";
    OperatorError::new(code::BACKUP_DAMAGED, what, next).at(path.display().to_string())
}

fn newer(path: &Path, what: String) -> OperatorError {
    let next = "restore it with the Strowger version listed in the manifest, or newer";
    OperatorError::new(code::BACKUP_FORMAT, what, next).at(path.display().to_string())
}

impl Manifest {
    /// Writes the manifest into the backup directory and syncs it.
    pub fn write(&self, folder: &Path) -> std::io::Result<()> {
        let sealed = Sealed { blake3: hash_of(self), manifest: self.clone() };
        let mut file = File::create_new(folder.join(NAME))?;
        let text = serde_json::to_string_pretty(&sealed).map_err(std::io::Error::other)?;
        file.write_all(text.as_bytes())?;
        file.write_all(b"\n")?;
        file.sync_all()
    }

    /// Reads and verifies the manifest of the backup in `dir`, and then every file.
    ///
    /// # Errors
    /// [`code::BACKUP_FORMAT`] for a newer format, or [`code::BACKUP_DAMAGED`] naming the missing or corrupt file.
    pub fn verify(folder: &Path) -> Result<Self, OperatorError> {
        let manifest = Self::read(folder)?;
        manifest.verify_files(folder)?;
        Ok(manifest)
    }

    pub(crate) fn verify_files(&self, folder: &Path) -> Result<(), OperatorError> {
        self.files.iter().try_for_each(|file| file.verify(folder))
    }

    /// Reads and checks only the manifest.
    pub fn read(folder: &Path) -> Result<Self, OperatorError> {
        let manifest = Self::read_any_level(folder)?;
        if RowsFile::is_postcard(&folder.join("rows")) {
            // Corruption can be mistaken for the older format.
            manifest.verify_files(folder)?;
            let what = "this backup is in the older postcard format";
            let next = "convert it with `strowgerd migrate --from BACKUP --to NEW_DIR --key FILE`";
            return Err(OperatorError::new(code::BACKUP_FORMAT, what, next).at(folder.display().to_string()));
        }
        if manifest.feature_level > FEATURE_LEVEL {
            let level = manifest.feature_level;
            let what = format!("feature level {level} is newer than {FEATURE_LEVEL}");
            return Err(newer(&folder.join(NAME), what));
        }
        Ok(manifest)
    }

    /// Reads the manifest, whether or not this version can read the rows.
    pub(crate) fn read_any_level(folder: &Path) -> Result<Self, OperatorError> {
        let path = folder.join(NAME);
        let file = File::open(&path).map_err(|error| damaged(&path, format!("incomplete backup: {error}")))?;
        let text = std::io::read_to_string(file.take(BYTES_MAX)).map_err(|error| damaged(&path, error.to_string()))?;
        let form = serde_json::from_str::<AnyForm>(&text);
        let form = form.map_err(|error| damaged(&path, error.to_string()))?;
        if form.manifest.format > FORMAT {
            let what = format!("backup format {} is newer than {FORMAT}", form.manifest.format);
            return Err(newer(&path, what));
        }
        let sealed: Sealed = serde_json::from_str(&text).map_err(|error| damaged(&path, error.to_string()))?;
        let manifest = sealed.manifest;
        if hash_of(&manifest) != sealed.blake3 {
            return Err(damaged(&path, "checksum mismatch"));
        }
        Ok(manifest)
    }

    /// The files under `messages/`: voicemail and greeting audio.
    pub fn voicemails(&self) -> impl Iterator<Item = &FileHash> {
        let files = self.files.iter();
        files.filter(|file| file.path.starts_with("messages/"))
    }

    /// The files under `blobs/`.
    pub fn blobs(&self) -> impl Iterator<Item = &FileHash> {
        let files = self.files.iter();
        files.filter(|file| file.path.starts_with("blobs/"))
    }
}

impl FileHash {
    pub(crate) fn compute(folder: &Path, path: &str) -> std::io::Result<Self> {
        let mut hasher = blake3::Hasher::new();
        hasher.update_reader(File::open(folder.join(path))?)?;
        Ok(Self { path: path.to_owned(), bytes: hasher.count(), blake3: hasher.finalize().to_hex().to_string() })
    }

    /// Verifies the length and hash of the file under `dir`.
    fn verify(&self, folder: &Path) -> Result<(), OperatorError> {
        let mut parts = Path::new(&self.path).components();
        let path = folder.join(&self.path);
        if !parts.all(|part| matches!(part, Component::Normal(_))) {
            return Err(damaged(&path, "path is outside the backup directory"));
        }
        let found = Self::compute(folder, &self.path).map_err(|error| damaged(&path, error.to_string()))?;
        if found != *self {
            return Err(damaged(&path, "checksum mismatch"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest() -> Manifest {
        Manifest {
            format: FORMAT,
            cluster: "00".to_owned(),
            name: "lab".to_owned(),
            node: 1,
            taken: CopyPosition { term: 1, leader: 1, index: 7 },
            state_hash: "00".to_owned(),
            feature_level: FEATURE_LEVEL,
            version: "0.1.0".to_owned(),
            taken_at: "2026-01-01T00:00:00.000Z".to_owned(),
            rows: 0,
            files: vec![FileHash {
                path: "rows".to_owned(),
                bytes: 3,
                blake3: blake3::hash(b"abc").to_hex().to_string(),
            }],
        }
    }

    #[test]
    fn a_backup_is_whole_or_the_file_that_is_not_is_named() {
        let folder = tempfile::tempdir().expect("temp dir");
        let refused = |what: &str| {
            let fault = Manifest::verify(folder.path()).expect_err(what);
            (fault.code.into_owned(), fault.place.unwrap_or_default())
        };
        assert_eq!(refused("no manifest").0, code::BACKUP_DAMAGED);
        manifest().write(folder.path()).expect("written");
        let (code, place) = refused("no rows");
        assert!(place.ends_with("/rows"), "{place}");
        assert_eq!(code, code::BACKUP_DAMAGED);
        std::fs::write(folder.path().join("rows"), b"abc").expect("written");
        assert_eq!(Manifest::verify(folder.path()), Ok(manifest()));
        std::fs::write(folder.path().join("rows"), b"abd").expect("written");
        assert!(refused("a flipped bit").1.ends_with("/rows"));
        std::fs::write(folder.path().join("rows"), b"abc").expect("written");

        let path = folder.path().join(NAME);
        let text = std::fs::read_to_string(&path).expect("text");
        let put = |from: &str, to: &str| {
            std::fs::write(&path, text.replace(from, to)).expect("written");
        };
        put("\"index\": 7", "\"index\": 8");
        assert!(refused("altered index").1.ends_with(NAME));
        put("\"format\": 1", "\"format\": 2");
        assert_eq!(refused("newer format").0, code::BACKUP_FORMAT);
        std::fs::write(&path, &text[..text.len() / 2]).expect("written");
        assert_eq!(refused("truncated manifest").0, code::BACKUP_DAMAGED);
    }

    #[test]
    fn newer_feature_level_and_path_outside_folder_are_refused() {
        let folder = tempfile::tempdir().expect("temp dir");
        let newer = Manifest { feature_level: FEATURE_LEVEL + 1, ..manifest() };
        newer.write(folder.path()).expect("written");
        let fault = Manifest::verify(folder.path()).expect_err("newer");
        assert_eq!(fault.code, code::BACKUP_FORMAT);
        let mut foreign = manifest();
        foreign.files[0].path = "../rows".to_owned();
        std::fs::remove_file(folder.path().join(NAME)).expect("removed");
        foreign.write(folder.path()).expect("written");
        let fault = Manifest::verify(folder.path()).expect_err("path outside the backup");
        assert_eq!(fault.code, code::BACKUP_DAMAGED);
    }
}
