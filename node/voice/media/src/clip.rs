//! Playable audio: 8 kHz mono PCM, lazily encoded as G.711.
//!
//! A clip is immutable and shared between legs. G.722 and Opus are stateful, so they are encoded per leg, frame by
//! frame.

use std::sync::OnceLock;

use crate::codec::Encoder;
use crate::decode::{self, ClipError};
use crate::g711::{self, Law};
use crate::wav;

/// The engine's internal sample rate, in Hz.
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

    /// Like [`Clip::from_file`], but also decodes Asterisk's headerless formats, which are identified by the file
    /// extension of `name`.
    pub fn from_named_file(name: &str, bytes: &[u8]) -> Result<Self, ClipError> {
        decode::read(name, bytes).map(Self::from_pcm)
    }

    /// Decodes stored audio, which is always WAV.
    pub fn from_wav(bytes: &[u8]) -> Result<Self, ClipError> {
        if !bytes.starts_with(b"RIFF") {
            return Err(decode::corrupt_error(0, 1, "not a WAV file"));
        }
        Self::from_file(bytes)
    }

    /// Encodes the clip as 16-bit 8 kHz mono WAV, which loads much faster than a compressed file.
    pub fn to_wav(&self) -> Vec<u8> {
        wav::write(&self.pcm)
    }

    /// Wraps 8 kHz mono samples. An empty clip is valid and ends immediately.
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

    /// The clip as G.711, encoded on first use. Call it from the thread that requests playback: a long clip takes
    /// milliseconds.
    pub fn encoded(&self, law: Law) -> &[u8] {
        self.cell(law).get_or_init(|| self.pcm.iter().map(|sample| g711::encode(law, *sample)).collect())
    }

    /// Writes the frame starting at sample `at` into `out` and returns its length. Never encodes the whole clip: after
    /// a codec change, the worker encodes frame by frame.
    pub(crate) fn write_frame(&self, encoder: &mut Encoder, at: usize, out: &mut [u8]) -> usize {
        let law = Law::from_codec(encoder.codec());
        match law.and_then(|law| self.cell(law).get()) {
            Some(encoded) => crate::codec::copy_payload(encoded.get(at..).unwrap_or_default(), out),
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
