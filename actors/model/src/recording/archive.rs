//! Archived recordings.
//!
//! An object's name is committed to the log before the upload, so a crash cannot leave an orphaned object that
//! retention and erasure would miss.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveObject {
    /// Its path in the archive; unique to one upload.
    pub name: String,
    /// BLAKE3 of its content, in hexadecimal.
    pub blake3: String,
    pub bytes: u64,
    /// Samples per channel.
    pub samples: u64,
    /// Gaps in the audio.
    pub gaps: Vec<ArchivedGap>,
    /// True once it was uploaded and read back.
    pub is_verified: bool,
}

/// Missing audio, in samples.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchivedGap {
    /// Its position in the object.
    #[serde(rename = "begins")]
    pub offset: u64,
    /// The length of the gap in the original call.
    pub samples: u64,
    /// True for a failover, false for a pause.
    pub is_failover: bool,
}

/// An object that is still to be deleted from the archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TombstoneRow {
    /// Its path.
    pub name: String,
}
