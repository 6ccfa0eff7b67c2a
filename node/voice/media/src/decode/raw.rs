//! Decodes Asterisk's headerless mono formats, which only the file extension identifies.

use super::{ClipError, check_length, gsm};
use crate::clip::SAMPLE_RATE;
use crate::g711::{self, Law};
use crate::g722;
use crate::resample::Resampler;

/// Bytes of input resampled per chunk. The size is even, so that no 16-bit sample is split.
const CHUNK_BYTES: usize = 8_192;

#[derive(Debug, Clone, Copy)]
pub(super) enum RawEncoding {
    G711(Law),
    G722,
    Gsm,
    /// Signed 16-bit little-endian PCM at this sample rate.
    Linear(u32),
}

impl RawEncoding {
    /// The encoding that Asterisk assumes for a lower-case file extension.
    pub(super) fn from_extension(extension: &str) -> Option<Self> {
        Some(match extension {
            "ulaw" | "ul" | "ulw" | "mu" | "pcm" => Self::G711(Law::Mu),
            "alaw" | "al" | "alw" => Self::G711(Law::A),
            "g722" => Self::G722,
            "gsm" => Self::Gsm,
            "sln" | "slin" => Self::Linear(8_000),
            "sln12" => Self::Linear(12_000),
            "sln16" => Self::Linear(16_000),
            "sln24" => Self::Linear(24_000),
            "sln32" => Self::Linear(32_000),
            "sln44" => Self::Linear(44_100),
            "sln48" => Self::Linear(48_000),
            "sln96" => Self::Linear(96_000),
            "sln192" => Self::Linear(192_000),
            _ => return None,
        })
    }

    /// Decodes to 8 kHz.
    pub(super) fn decode(self, bytes: &[u8]) -> Result<Vec<i16>, ClipError> {
        match self {
            Self::G711(law) => {
                check_length(bytes.len(), SAMPLE_RATE)?;
                Ok(bytes.iter().map(|byte| g711::decode(law, *byte)).collect())
            }
            Self::G722 => {
                check_length(bytes.len() * 2, 16_000)?;
                let (mut decoder, mut mono) = (g722::Decoder::new(), Resampler::new(16_000));
                for chunk in bytes.chunks(CHUNK_BYTES) {
                    let samples = chunk.iter().flat_map(|byte| decoder.decode(*byte));
                    mono.push(samples.map(f32::from));
                }
                Ok(mono.finish())
            }
            Self::Gsm => gsm::decode_raw(bytes),
            Self::Linear(rate) => {
                check_length(bytes.len() / 2, rate)?;
                let mut mono = Resampler::new(rate);
                for chunk in bytes.chunks(CHUNK_BYTES) {
                    let pairs = chunk.as_chunks::<2>().0.iter();
                    mono.push(pairs.map(|pair| f32::from(i16::from_le_bytes(*pair))));
                }
                Ok(mono.finish())
            }
        }
    }
}
