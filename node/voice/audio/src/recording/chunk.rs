//! A passage as it is written on disk and sent to other nodes: a header, then the sealed sound. The header
//! has a checksum of its own, because it is also read without the sound.
//!
//! Checksums cover the sound as it is sealed. So a node can verify a passage, and copy it, without the key.

use serde::{Deserialize, Serialize};
use strowger_media::PASSAGE_BYTES;
use strowger_model::ids::RecordingId;
use strowger_platform::secrets::AudioKey;

const MAGIC: [u8; 4] = *b"SWR1";
const SUM: usize = 16;
/// Bytes of magic, epoch, position and samples.
const PLACE: usize = 4 + 4 + 8 + 4;
/// Bytes before the sound: the place, its checksum, and that of place and sound together.
pub const HEAD: usize = PLACE + 2 * SUM;
pub const SILENCE: u8 = 0xd5;
/// Bytes that a passage takes up at most.
pub const BYTES: usize = HEAD + PASSAGE_BYTES + AudioKey::MORE;

/// The place of a passage in its recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Place")]
pub struct ChunkHeader {
    /// The epoch of the call under which it was recorded: each owner has its own.
    pub epoch: u32,
    /// Samples since the recording began.
    pub at: u64,
    /// Samples of each channel.
    pub samples: u32,
}

impl ChunkHeader {
    fn bytes(self) -> Vec<u8> {
        let epoch = self.epoch.to_be_bytes();
        let (at, samples) = (self.at.to_be_bytes(), self.samples.to_be_bytes());
        [&MAGIC[..], &epoch, &at, &samples].concat()
    }

    /// The place that stands in a header; `None` if it is damaged, or none of this recording.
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

    /// Bytes of its sound, both channels together.
    fn bytes_of_sound(self) -> usize {
        let samples = usize::try_from(self.samples).unwrap_or(usize::MAX);
        samples.saturating_mul(2)
    }
}

/// A checksum. It also covers the recording, so that no passage is taken for one of another call.
fn sum(recording: RecordingId, place: &[u8], sound: &[u8]) -> [u8; SUM] {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&recording.0.to_be_bytes());
    hasher.update(place);
    hasher.update(sound);
    let mut sum = [0; SUM];
    sum.copy_from_slice(&hasher.finalize().as_bytes()[..SUM]);
    sum
}

/// The name under which the sound of a place is sealed: at another place, or in another recording, it does
/// not open.
fn name(recording: RecordingId, place: &[u8]) -> Vec<u8> {
    [&recording.0.to_be_bytes()[..], place].concat()
}

/// Seals a passage and writes it: a byte of sound for the first channel, one for the second, and so on.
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

/// The bytes of a passage without those that follow it; `None` if it is damaged, or none of this recording.
pub fn verified_bytes(recording: RecordingId, bytes: &[u8]) -> Option<&[u8]> {
    let place = ChunkHeader::parse(recording, bytes)?;
    let sealed_bytes = place.bytes_of_sound().saturating_add(AudioKey::MORE);
    let passage = bytes.get(..HEAD.saturating_add(sealed_bytes))?;
    let (head, sealed) = passage.split_at_checked(HEAD)?;
    let is_whole = head.ends_with(&sum(recording, &place.bytes(), sealed));
    is_whole.then_some(passage)
}

/// The sound of a passage; `None` if it is damaged, or none of this recording, or sealed with another key.
pub fn open(key: &AudioKey, recording: RecordingId, bytes: &[u8]) -> Option<Vec<u8>> {
    let (head, sealed) = verified_bytes(recording, bytes)?.split_at_checked(HEAD)?;
    key.open(&name(recording, head.get(..PLACE)?), sealed)
}

/// The passages of a recording that a node has, each with its number there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Passages")]
pub struct ChunkIndex(pub Vec<(u64, ChunkHeader)>);

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_platform::secrets::Vault;

    /// A key that each call makes anew.
    fn key(recording: RecordingId) -> AudioKey {
        let vault = Vault::new(|context| blake3::derive_key(context, &[7; 32]));
        let sealed = vault.new_audio_key(recording);
        vault.open_audio_key(recording, &sealed).expect("its own")
    }

    #[test]
    fn a_damaged_or_foreign_passage_is_noticed() {
        let own = RecordingId(7);
        let (key, other_key) = (key(own), key(own));
        let mut bytes = seal(&key, own, 3, 12_800, &[1, 2, 3, 4]);
        assert_eq!(bytes.len(), HEAD + 4 + AudioKey::MORE);
        let place = ChunkHeader { epoch: 3, at: 12_800, samples: 2 };
        assert_eq!(ChunkHeader::parse(own, &bytes), Some(place));
        assert!(!bytes.windows(4).any(|part| part == [1, 2, 3, 4]), "sealed");
        // A file goes on behind a short passage.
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
