//! Sound ready to be played: 8 kHz mono PCM, encoded as G.711 when first needed.
//!
//! A clip is immutable and shared; a thousand legs playing the same music hold it once. For a leg
//! with G.722 or Opus it is encoded frame by frame, because each frame there depends on those before.

use std::sync::OnceLock;

use crate::coder::Encoder;
use crate::decode::{self, ClipError};
use crate::g711::{self, Law};
use crate::wav;

/// Samples per second of everything the engine plays.
pub const SAMPLE_RATE: u32 = 8_000;

pub struct Clip {
    pcm: Box<[i16]>,
    pcmu: OnceLock<Box<[u8]>>,
    pcma: OnceLock<Box<[u8]>>,
}

impl std::fmt::Debug for Clip {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Clip({} ms)", self.duration_ms())
    }
}

impl Clip {
    /// Decodes WAV, AIFF, FLAC, MP3, M4A (AAC-LC, ALAC) or Ogg (Vorbis, Opus). Encoder delay and
    /// padding are trimmed from MP3 and Ogg, so that music loops without a gap.
    pub fn from_file(bytes: &[u8]) -> Result<Self, ClipError> {
        Self::from_named_file("", bytes)
    }

    /// Like [`Clip::from_file`], plus Asterisk's headerless formats by the extension of `name`.
    pub fn from_named_file(name: &str, bytes: &[u8]) -> Result<Self, ClipError> {
        decode::read(name, bytes).map(Self::from_pcm)
    }

    /// Decodes stored audio, which is always WAV.
    pub fn from_wav(bytes: &[u8]) -> Result<Self, ClipError> {
        if !bytes.starts_with(b"RIFF") {
            return Err(decode::damaged_error(0, 1, "not a WAV file"));
        }
        Self::from_file(bytes)
    }

    /// The clip as a WAV file, 8 kHz mono with 16 bits. To read that takes much less time than a
    /// compressed file.
    pub fn to_wav(&self) -> Vec<u8> {
        wav::write(&self.pcm)
    }

    /// Sound made elsewhere, 8 kHz mono. An empty clip is allowed and ends at once.
    pub fn from_pcm(pcm: Vec<i16>) -> Self {
        Self { pcm: pcm.into_boxed_slice(), pcmu: OnceLock::new(), pcma: OnceLock::new() }
    }

    /// The samples, 8 kHz mono.
    pub fn pcm(&self) -> &[i16] {
        &self.pcm
    }

    pub fn duration_ms(&self) -> u64 {
        let samples = u64::try_from(self.pcm.len()).unwrap_or(u64::MAX);
        samples.saturating_mul(1_000) / u64::from(SAMPLE_RATE)
    }

    /// The clip as G.711, one byte per sample; encoded on the first call. Called by the thread that
    /// commands playing, because a long clip takes milliseconds.
    pub fn encoded(&self, law: Law) -> &[u8] {
        self.cell(law).get_or_init(|| self.pcm.iter().map(|sample| g711::encode(law, *sample)).collect())
    }

    /// Writes one frame of the clip, from sample `at`, into `out`; returns the number of bytes.
    /// It never encodes the whole clip: when a leg has just changed its codec, its worker encodes
    /// frame by frame.
    pub(crate) fn write_frame(&self, encoder: &mut Encoder, at: usize, out: &mut [u8]) -> usize {
        let law = Law::from_codec(encoder.codec());
        match law.and_then(|law| self.cell(law).get()) {
            Some(encoded) => crate::coder::copy_payload(encoded.get(at..).unwrap_or_default(), out),
            None => {
                let rest = self.pcm.get(at..).unwrap_or_default();
                let pairs = out.iter_mut().zip(rest);
                pairs.map(|(to, from)| *to = encoder.encode(*from)).count()
            }
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.pcm.len()
    }

    fn cell(&self, law: Law) -> &OnceLock<Box<[u8]>> {
        match law {
            Law::Mu => &self.pcmu,
            Law::A => &self.pcma,
        }
    }
}
