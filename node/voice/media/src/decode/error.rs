//! Why an audio file cannot be decoded.

use crate::limits;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ClipError {
    #[error("the file is empty")]
    Empty,
    /// Larger than [`limits::AUDIO_FILE_BYTES_MAX`].
    #[error("the file is {bytes} bytes; the maximum is {max}", max = limits::AUDIO_FILE_BYTES_MAX)]
    TooLarge { bytes: usize },
    /// Neither the signature nor the file extension identifies a format.
    #[error("unrecognised audio format: expected WAV, AIFF, FLAC, MP3, M4A or Ogg")]
    Unknown,
    /// A recognised container, codec or sample rate that has no decoder.
    #[error("unsupported audio format: {0}")]
    UnsupportedFormat(String),
    /// A corrupt or truncated file.
    #[error("corrupt after {seconds} s of audio: {reason}")]
    Corrupt {
        /// Playback position of the error, in seconds with three decimals.
        seconds: String,
        reason: String,
    },
    /// An unsupported value in an Opus header.
    #[error("unsupported Opus stream: {field} is {value} at byte {offset}")]
    Unsupported {
        field: &'static str,
        value: u32,
        /// Position of the field in the file.
        offset: usize,
    },
    /// Longer than [`limits::CLIP_SECONDS_MAX`].
    #[error("the audio is {seconds} s long; the maximum is {max} s", max = limits::CLIP_SECONDS_MAX)]
    TooLong { seconds: u64 },
}
