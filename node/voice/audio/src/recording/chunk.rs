//! The chunk format, on disk and between nodes: a header, then the encrypted audio. The header has its own checksum
//! because it is also read without the audio.
//!
//! Checksums cover the ciphertext, so a node can verify and replicate a chunk without the key.

use serde::{Deserialize, Serialize};
use strowger_media::PASSAGE_BYTES;
use strowger_model::ids::RecordingId;
use strowger_platform::secrets::AudioKey;

const MAGIC: [u8; 4] = *b"SWR1";
const SUM: usize = 16;
/// Size of the header fields: magic, epoch, position and sample count.
const PLACE: usize = 4 + 4 + 8 + 4;
/// Size of the header: the fields, their checksum, and a checksum over fields and audio.
pub const HEAD: usize = PLACE + 2 * SUM;
pub const SILENCE: u8 = 0xd5;
/// Maximum size of an encoded chunk.
pub const BYTES: usize = HEAD + PASSAGE_BYTES + AudioKey::MORE;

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
    pub fn parse(recording: RecordingId, head: &[u8]) -> Option<Self> {
        let (place, rest) = head.split_at_checked(PLACE)?;
        if *rest.first_chunk::<SUM>()? != sum(recording, place, &[]) {
            return None;
        }
        let rest = place.strip_prefix(&MAGIC)?;
        let (epoch, rest) = rest.split_first_chunk()?;
        let (at, rest) = rest.split_first_chunk()?;
        let (samples, _) = rest.split_first_chunk()?;
        let place = Self {
            epoch: u32::from_be_bytes(*epoch),
            at: u64::from_be_bytes(*at),
            samples: u32::from_be_bytes(*samples),
        };
        (place.bytes_of_sound() <= PASSAGE_BYTES).then_some(place)
    }

    /// Size of the audio, both channels included.
    fn bytes_of_sound(self) -> usize {
        let samples = usize::try_from(self.samples).unwrap_or(usize::MAX);
        samples.saturating_mul(2)
    }
}

/// Also covers the recording ID, so that a chunk cannot be mistaken for one from another call.
fn sum(recording: RecordingId, place: &[u8], sound: &[u8]) -> [u8; SUM] {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&recording.0.to_be_bytes());
    hasher.update(place);
    hasher.update(sound);
    let mut sum = [0; SUM];
    sum.copy_from_slice(&hasher.finalize().as_bytes()[..SUM]);
    sum
}

/// Binds the ciphertext to its recording and position: decryption fails anywhere else.
fn name(recording: RecordingId, place: &[u8]) -> Vec<u8> {
    [&recording.0.to_be_bytes()[..], place].concat()
}

/// Encrypts and encodes a chunk. `audio` holds two interleaved channels, one byte per sample.
pub fn seal(key: &AudioKey, recording: RecordingId, epoch: u32, at: u64, sound: &[u8]) -> Vec<u8> {
    let place = ChunkHeader { epoch, at, samples: u32::try_from(sound.len() / 2).unwrap_or(0) };
    let place = place.bytes();
    let sealed = key.seal(&name(recording, &place), sound);
    let mut bytes = place.clone();
    bytes.extend(sum(recording, &place, &[]));
    bytes.extend(sum(recording, &place, &sealed));
    bytes.extend(sealed);
    bytes
}

/// Verifies the chunk at the start of `bytes` and strips any trailing data; `None` if it is corrupt or belongs to
/// another recording.
pub fn verified_bytes(recording: RecordingId, bytes: &[u8]) -> Option<&[u8]> {
    let place = ChunkHeader::parse(recording, bytes)?;
    let sealed_bytes = place.bytes_of_sound().saturating_add(AudioKey::MORE);
    let passage = bytes.get(..HEAD.saturating_add(sealed_bytes))?;
    let (head, sealed) = passage.split_at_checked(HEAD)?;
    let is_whole = head.ends_with(&sum(recording, &place.bytes(), sealed));
    is_whole.then_some(passage)
}

/// Decrypts a chunk; `None` if it is corrupt, belongs to another recording or was encrypted with another key.
pub fn open(key: &AudioKey, recording: RecordingId, bytes: &[u8]) -> Option<Vec<u8>> {
    let (head, sealed) = verified_bytes(recording, bytes)?.split_at_checked(HEAD)?;
    key.open(&name(recording, head.get(..PLACE)?), sealed)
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
    fn a_damaged_or_foreign_passage_is_noticed() {
        let own = RecordingId(7);
        let (key, other_key) = (key(own), key(own));
        let mut bytes = seal(&key, own, 3, 12_800, &[1, 2, 3, 4]);
        assert_eq!(bytes.len(), HEAD + 4 + AudioKey::MORE);
        let place = ChunkHeader { epoch: 3, at: 12_800, samples: 2 };
        assert_eq!(ChunkHeader::parse(own, &bytes), Some(place));
        assert!(!bytes.windows(4).any(|part| part == [1, 2, 3, 4]), "audio is encrypted");
        // In a file, a short chunk is followed by padding.
        let passage = bytes.clone();
        bytes.extend([0; 9]);
        assert_eq!(verified_bytes(own, &bytes), Some(&passage[..]));
        assert_eq!(open(&key, own, &bytes), Some(vec![1, 2, 3, 4]));
        assert_eq!(open(&other_key, own, &bytes), None);
        assert_eq!(verified_bytes(RecordingId(8), &bytes), None);
        assert_eq!(verified_bytes(own, &bytes[..HEAD + 2]), None);
        bytes[HEAD + 1] ^= 1;
        assert_eq!(verified_bytes(own, &bytes), None);
        assert_eq!(ChunkHeader::parse(own, &[0; HEAD]), None);
    }

    #[test]
    fn a_damaged_header_says_nothing() {
        let own = RecordingId(7);
        let key = key(own);
        let whole = seal(&key, own, 3, 12_800, &[1, 2, 3, 4]);
        assert!(ChunkHeader::parse(own, &whole).is_some());
        for byte in 0..PLACE + SUM {
            let mut bytes = whole.clone();
            bytes[byte] ^= 0x80;
            assert_eq!(ChunkHeader::parse(own, &bytes), None, "byte {byte}");
        }
        let too_long = seal(&key, own, 3, 0, &[0; PASSAGE_BYTES + 2]);
        assert_eq!(ChunkHeader::parse(own, &too_long), None);
    }
}
