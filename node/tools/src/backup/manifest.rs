//! The backup manifest, stored as `manifest.json`.

use std::fs::File;
use std::io::{Read, Write};
use std::path::{Component, Path};

use serde::{Deserialize, Serialize};
use strowger_cluster::online_copy::{CopyPosition, RowsFile};
use strowger_model::operations::lineage::{Lineage, LogPoint};
use strowger_model::ports::FEATURE_LEVEL;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::{OperatorError, code};

/// The newest backup format. Format 2 adds encryption and the lineage.
const FORMAT: u32 = 2;

const FILE_NAME: &str = "manifest.json";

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
    #[serde(rename = "taken")]
    pub position: CopyPosition,
    /// Hash of the state as of that entry.
    pub state_hash: String,
    pub feature_level: u32,
    /// The node's software version.
    pub version: String,
    /// When the backup was started, RFC 3339.
    pub taken_at: String,
    pub rows: u64,
    pub files: Vec<FileHash>,
    /// Identifies the key that the rows and attachments are encrypted with, if they are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_id: Option<String>,
    #[serde(default, skip_serializing_if = "strowger_model::encoding::is_default")]
    pub lineage: Lineage,
}

/// The on-disk form: the manifest and its checksum.
#[derive(Serialize, Deserialize)]
struct ManifestFile {
    manifest: Manifest,
    /// BLAKE3 of the manifest as compact JSON.
    blake3: String,
}

/// Parses only the format version, so that a newer manifest is detected before full decoding.
#[derive(Deserialize)]
struct FormatProbe {
    manifest: FormatVersion,
}

#[derive(Deserialize)]
struct FormatVersion {
    format: u32,
}

fn checksum(manifest: &Manifest) -> String {
    let text = serde_json::to_vec(manifest).unwrap_or_default();
    blake3::hash(&text).to_hex().to_string()
}

fn damaged_backup_error(path: &Path, what: impl Into<String>) -> OperatorError {
    let next = "this backup is incomplete or corrupt; use another one";
    OperatorError::new(code::BACKUP_DAMAGED, what, next).at(path.display().to_string())
}

fn too_new_error(path: &Path, what: String) -> OperatorError {
    let next = "restore it with the Strowger version listed in the manifest, or newer";
    OperatorError::new(code::BACKUP_FORMAT, what, next).at(path.display().to_string())
}

impl Manifest {
    /// The format for a state of this feature level. Until a cluster's upgrade is final, the previous release can
    /// restore its backups.
    pub(crate) fn format_for(feature_level: u32) -> u32 {
        if feature_level >= 4 { FORMAT } else { 1 }
    }

    pub(crate) fn point(&self) -> LogPoint {
        let at = self.taken_at.parse().map_or(0, jiff::Timestamp::as_millisecond);
        LogPoint { cluster: self.cluster.clone(), index: self.position.index, at: TimeMs(at.try_into().unwrap_or(0)) }
    }

    /// Writes the manifest into the backup directory and syncs it.
    pub fn write(&self, dir: &Path) -> std::io::Result<()> {
        let manifest_file = ManifestFile { blake3: checksum(self), manifest: self.clone() };
        let mut file = File::create_new(dir.join(FILE_NAME))?;
        let text = serde_json::to_string_pretty(&manifest_file).map_err(std::io::Error::other)?;
        file.write_all(text.as_bytes())?;
        file.write_all(b"\n")?;
        file.sync_all()
    }

    /// Reads and verifies the manifest of the backup in `dir`, and then every file.
    ///
    /// # Errors
    /// [`code::BACKUP_FORMAT`] for a newer format, or [`code::BACKUP_DAMAGED`] naming the missing or corrupt file.
    pub fn verify(dir: &Path) -> Result<Self, OperatorError> {
        let manifest = Self::read(dir)?;
        manifest.verify_files(dir)?;
        Ok(manifest)
    }

    pub(crate) fn verify_files(&self, dir: &Path) -> Result<(), OperatorError> {
        self.files.iter().try_for_each(|file| file.verify(dir))
    }

    /// Reads and checks only the manifest.
    pub fn read(dir: &Path) -> Result<Self, OperatorError> {
        let manifest = Self::read_any_level(dir)?;
        if manifest.key_id.is_none() && RowsFile::is_postcard(&dir.join("rows")) {
            // Corruption can be mistaken for the older format.
            manifest.verify_files(dir)?;
            let what = "this backup is in the older postcard format";
            let next = "convert it with `strowgerd migrate --from BACKUP --to NEW_DIR --key FILE`";
            return Err(OperatorError::new(code::BACKUP_FORMAT, what, next).at(dir.display().to_string()));
        }
        if manifest.feature_level > FEATURE_LEVEL {
            let level = manifest.feature_level;
            let what = format!("feature level {level} is newer than {FEATURE_LEVEL}");
            return Err(too_new_error(&dir.join(FILE_NAME), what));
        }
        Ok(manifest)
    }

    /// Reads the manifest, whether or not this version can read the rows.
    pub(crate) fn read_any_level(dir: &Path) -> Result<Self, OperatorError> {
        let path = dir.join(FILE_NAME);
        let file =
            File::open(&path).map_err(|error| damaged_backup_error(&path, format!("incomplete backup: {error}")))?;
        let text = std::io::read_to_string(file.take(BYTES_MAX))
            .map_err(|error| damaged_backup_error(&path, error.to_string()))?;
        let probe = serde_json::from_str::<FormatProbe>(&text);
        let probe = probe.map_err(|error| damaged_backup_error(&path, error.to_string()))?;
        if probe.manifest.format > FORMAT {
            let what = format!("backup format {} is newer than {FORMAT}", probe.manifest.format);
            return Err(too_new_error(&path, what));
        }
        let manifest_file: ManifestFile =
            serde_json::from_str(&text).map_err(|error| damaged_backup_error(&path, error.to_string()))?;
        let manifest = manifest_file.manifest;
        if checksum(&manifest) != manifest_file.blake3 {
            return Err(damaged_backup_error(&path, "checksum mismatch"));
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
    pub(crate) fn compute(dir: &Path, path: &str) -> std::io::Result<Self> {
        let mut hasher = blake3::Hasher::new();
        hasher.update_reader(File::open(dir.join(path))?)?;
        Ok(Self { path: path.to_owned(), bytes: hasher.count(), blake3: hasher.finalize().to_hex().to_string() })
    }

    /// Verifies the length and hash of the file under `dir`.
    fn verify(&self, dir: &Path) -> Result<(), OperatorError> {
        let mut parts = Path::new(&self.path).components();
        let path = dir.join(&self.path);
        if !parts.all(|part| matches!(part, Component::Normal(_))) {
            return Err(damaged_backup_error(&path, "path is outside the backup directory"));
        }
        let found = Self::compute(dir, &self.path).map_err(|error| damaged_backup_error(&path, error.to_string()))?;
        if found != *self {
            return Err(damaged_backup_error(&path, "checksum mismatch"));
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
            position: CopyPosition { term: 1, leader: 1, index: 7 },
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
            key_id: None,
            lineage: Lineage::default(),
        }
    }

    #[test]
    fn verify_names_the_missing_or_corrupt_file() {
        let dir = tempfile::tempdir().expect("temp dir");
        let verify_error = |what: &str| {
            let error = Manifest::verify(dir.path()).expect_err(what);
            (error.code.into_owned(), error.location.unwrap_or_default())
        };
        assert_eq!(verify_error("no manifest").0, code::BACKUP_DAMAGED);
        manifest().write(dir.path()).expect("written");
        let (code, location) = verify_error("no rows");
        assert!(location.ends_with("/rows"), "{location}");
        assert_eq!(code, code::BACKUP_DAMAGED);
        std::fs::write(dir.path().join("rows"), b"abc").expect("written");
        assert_eq!(Manifest::verify(dir.path()), Ok(manifest()));
        std::fs::write(dir.path().join("rows"), b"abd").expect("written");
        assert!(verify_error("a flipped bit").1.ends_with("/rows"));
        std::fs::write(dir.path().join("rows"), b"abc").expect("written");

        let path = dir.path().join(FILE_NAME);
        let text = std::fs::read_to_string(&path).expect("text");
        let edit_manifest = |from: &str, to: &str| {
            std::fs::write(&path, text.replace(from, to)).expect("written");
        };
        edit_manifest("\"index\": 7", "\"index\": 8");
        assert!(verify_error("altered index").1.ends_with(FILE_NAME));
        edit_manifest("\"format\": 2", "\"format\": 3");
        assert_eq!(verify_error("newer format").0, code::BACKUP_FORMAT);
        std::fs::write(&path, &text[..text.len() / 2]).expect("written");
        assert_eq!(verify_error("truncated manifest").0, code::BACKUP_DAMAGED);
    }

    #[test]
    fn newer_feature_level_and_path_traversal_are_rejected() {
        let dir = tempfile::tempdir().expect("temp dir");
        let newer = Manifest { feature_level: FEATURE_LEVEL + 1, ..manifest() };
        newer.write(dir.path()).expect("written");
        let error = Manifest::verify(dir.path()).expect_err("newer");
        assert_eq!(error.code, code::BACKUP_FORMAT);
        let mut traversal = manifest();
        traversal.files[0].path = "../rows".to_owned();
        std::fs::remove_file(dir.path().join(FILE_NAME)).expect("removed");
        traversal.write(dir.path()).expect("written");
        let error = Manifest::verify(dir.path()).expect_err("path outside the backup");
        assert_eq!(error.code, code::BACKUP_DAMAGED);
    }
}
