//! The chunk format, on disk and between nodes: a header, then the encrypted audio. The header has its own checksum
//! because it is also read without the audio.
//!
//! Checksums cover the ciphertext, so a node can verify and replicate a chunk without the key.

use serde::{Deserialize, Serialize};
use strowger_media::CHUNK_BYTES;
use strowger_model::ids::RecordingId;
use strowger_platform::secrets::AudioKey;

const MAGIC: [u8; 4] = *b"SWR1";
const CHECKSUM_BYTES: usize = 16;
/// Size of the header fields: magic, epoch, position and sample count.
const FIELD_BYTES: usize = 4 + 4 + 8 + 4;
/// Size of the header: the fields, their checksum, and a checksum over fields and audio.
pub const HEADER_BYTES: usize = FIELD_BYTES + 2 * CHECKSUM_BYTES;
pub const SILENCE: u8 = 0xd5;
/// Maximum size of an encoded chunk.
pub const MAX_BYTES: usize = HEADER_BYTES + CHUNK_BYTES + AudioKey::OVERHEAD;

/// The position of a chunk in its recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Place")]
pub struct ChunkHeader {
    /// The call's epoch at the time of recording; it changes with each owner.
    pub epoch: u32,
    /// Offset from the start of the recording, in samples.
    pub at: u64,
    /// Samples per channel.
    pub samples: u32,
}

impl ChunkHeader {
    fn bytes(self) -> Vec<u8> {
        let epoch = self.epoch.to_be_bytes();
        let (at, samples) = (self.at.to_be_bytes(), self.samples.to_be_bytes());
        [&MAGIC[..], &epoch, &at, &samples].concat()
    }

    /// Parses a header; `None` if it is corrupt or belongs to another recording.
    pub fn parse(recording: RecordingId, header: &[u8]) -> Option<Self> {
        let (fields, rest) = header.split_at_checked(FIELD_BYTES)?;
        if *rest.first_chunk::<CHECKSUM_BYTES>()? != checksum(recording, fields, &[]) {
            return None;
        }
        let rest = fields.strip_prefix(&MAGIC)?;
        let (epoch, rest) = rest.split_first_chunk()?;
        let (at, rest) = rest.split_first_chunk()?;
        let (samples, _) = rest.split_first_chunk()?;
        let parsed = Self {
            epoch: u32::from_be_bytes(*epoch),
            at: u64::from_be_bytes(*at),
            samples: u32::from_be_bytes(*samples),
        };
        (parsed.audio_len() <= CHUNK_BYTES).then_some(parsed)
    }

    /// Size of the audio, both channels included.
    fn audio_len(self) -> usize {
        let samples = usize::try_from(self.samples).unwrap_or(usize::MAX);
        samples.saturating_mul(2)
    }
}

/// The checksum of a chunk. It also covers the recording ID, so that a chunk cannot be mistaken for one from another
/// call.
fn checksum(recording: RecordingId, fields: &[u8], audio: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&recording.0.to_be_bytes());
    hasher.update(fields);
    hasher.update(audio);
    let mut sum = [0; CHECKSUM_BYTES];
    sum.copy_from_slice(&hasher.finalize().as_bytes()[..CHECKSUM_BYTES]);
    sum
}

/// Binds the ciphertext to its recording and position: decryption fails anywhere else.
fn associated_data(recording: RecordingId, fields: &[u8]) -> Vec<u8> {
    [&recording.0.to_be_bytes()[..], fields].concat()
}

/// Encrypts and encodes a chunk. `audio` holds two interleaved channels, one byte per sample.
pub fn seal(key: &AudioKey, recording: RecordingId, epoch: u32, at: u64, audio: &[u8]) -> Vec<u8> {
    let header = ChunkHeader { epoch, at, samples: u32::try_from(audio.len() / 2).unwrap_or(0) };
    let fields = header.bytes();
    let sealed = key.seal(&associated_data(recording, &fields), audio);
    let mut bytes = fields.clone();
    bytes.extend(checksum(recording, &fields, &[]));
    bytes.extend(checksum(recording, &fields, &sealed));
    bytes.extend(sealed);
    bytes
}

/// Verifies the chunk at the start of `bytes` and strips any trailing data; `None` if it is corrupt or belongs to
/// another recording.
pub fn verified_bytes(recording: RecordingId, bytes: &[u8]) -> Option<&[u8]> {
    let parsed = ChunkHeader::parse(recording, bytes)?;
    let sealed_bytes = parsed.audio_len().saturating_add(AudioKey::OVERHEAD);
    let chunk = bytes.get(..HEADER_BYTES.saturating_add(sealed_bytes))?;
    let (header, sealed) = chunk.split_at_checked(HEADER_BYTES)?;
    let is_intact = header.ends_with(&checksum(recording, &parsed.bytes(), sealed));
    is_intact.then_some(chunk)
}

/// Decrypts a chunk; `None` if it is corrupt, belongs to another recording or was encrypted with another key.
pub fn open(key: &AudioKey, recording: RecordingId, bytes: &[u8]) -> Option<Vec<u8>> {
    let (header, sealed) = verified_bytes(recording, bytes)?.split_at_checked(HEADER_BYTES)?;
    key.open(&associated_data(recording, header.get(..FIELD_BYTES)?), sealed)
}

/// The chunks of a recording that a node stores, each with its slot number in that node's file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Passages")]
pub struct ChunkIndex(pub Vec<(u64, ChunkHeader)>);

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_platform::secrets::Vault;

    /// Generates a new key on every call.
    fn key(recording: RecordingId) -> AudioKey {
        let vault = Vault::new(|context| blake3::derive_key(context, &[7; 32]));
        let sealed = vault.new_audio_key(recording);
        vault.open_audio_key(recording, &sealed).expect("key from the same vault")
    }

    #[test]
    fn corrupt_or_foreign_chunk_is_rejected() {
        let id = RecordingId(7);
        let (key, other_key) = (key(id), key(id));
        let mut bytes = seal(&key, id, 3, 12_800, &[1, 2, 3, 4]);
        assert_eq!(bytes.len(), HEADER_BYTES + 4 + AudioKey::OVERHEAD);
        let header = ChunkHeader { epoch: 3, at: 12_800, samples: 2 };
        assert_eq!(ChunkHeader::parse(id, &bytes), Some(header));
        assert!(!bytes.windows(4).any(|part| part == [1, 2, 3, 4]), "audio is encrypted");
        // In a file, a short chunk is followed by padding.
        let chunk = bytes.clone();
        bytes.extend([0; 9]);
        assert_eq!(verified_bytes(id, &bytes), Some(&chunk[..]));
        assert_eq!(open(&key, id, &bytes), Some(vec![1, 2, 3, 4]));
        assert_eq!(open(&other_key, id, &bytes), None);
        assert_eq!(verified_bytes(RecordingId(8), &bytes), None);
        assert_eq!(verified_bytes(id, &bytes[..HEADER_BYTES + 2]), None);
        bytes[HEADER_BYTES + 1] ^= 1;
        assert_eq!(verified_bytes(id, &bytes), None);
        assert_eq!(ChunkHeader::parse(id, &[0; HEADER_BYTES]), None);
    }

    #[test]
    fn corrupt_header_is_rejected() {
        let id = RecordingId(7);
        let key = key(id);
        let intact = seal(&key, id, 3, 12_800, &[1, 2, 3, 4]);
        assert!(ChunkHeader::parse(id, &intact).is_some());
        for byte in 0..FIELD_BYTES + CHECKSUM_BYTES {
            let mut bytes = intact.clone();
            bytes[byte] ^= 0x80;
            assert_eq!(ChunkHeader::parse(id, &bytes), None, "byte {byte}");
        }
        let too_long = seal(&key, id, 3, 0, &[0; CHUNK_BYTES + 2]);
        assert_eq!(ChunkHeader::parse(id, &too_long), None);
    }
}
