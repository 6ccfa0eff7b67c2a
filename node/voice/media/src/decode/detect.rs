//! Identifies the container of an audio file, including unsupported ones, so that errors can name them.

use std::path::Path;

use super::ClipError;
use super::raw::RawEncoding;

#[derive(Debug, Clone, Copy)]
pub(super) enum Container {
    Wav,
    Aiff,
    Mp4,
    Ogg,
    Flac,
    /// MP3 frames, or any stream that starts with an ID3 tag.
    Mp3,
    Raw(RawEncoding),
}

/// Signatures of unsupported containers.
const UNSUPPORTED: [(&[u8], &str); 12] = [
    (b"\x30\x26\xb2\x75", "WMA (ASF)"),
    (b"\x1a\x45\xdf\xa3", "WebM or Matroska"),
    (b"#!AMR", "AMR"),
    (b"#!iLBC", "iLBC"),
    (b".snd", "Sun AU"),
    (b"caff", "CAF"),
    (b"RF64", "RF64 WAV"),
    (b"RIFX", "big-endian WAV (RIFX)"),
    (b"riff", "Wave64"),
    (b"wvpk", "WavPack"),
    (b"MAC ", "Monkey's Audio"),
    (b"FLV\x01", "FLV"),
];

/// Identifies a file's container. Magic bytes take precedence over the file extension, because `site show --to` writes
/// transcoded WAV under the original name. An MPEG sync word does not take precedence, because near-silence in µ-law or
/// linear PCM looks like one.
pub(super) fn container(name: &str, bytes: &[u8]) -> Result<Container, ClipError> {
    let unsupported = |format: &str| Err(ClipError::UnsupportedFormat(format.to_owned()));
    match bytes {
        [b'R', b'I', b'F', b'F', _, _, _, _, b'A', b'V', b'I', ..] => return unsupported("AVI"),
        [b'R', b'I', b'F', b'F', ..] => return Ok(Container::Wav),
        [b'F', b'O', b'R', b'M', _, _, _, _, b'A', b'I', b'F', ..] => return Ok(Container::Aiff),
        [_, _, _, _, b'f', b't', b'y', b'p', ..] => return Ok(Container::Mp4),
        [b'O', b'g', b'g', b'S', ..] => return Ok(Container::Ogg),
        [b'f', b'L', b'a', b'C', ..] => return Ok(Container::Flac),
        [b'I', b'D', b'3', 0..=4, ..] => return Ok(Container::Mp3),
        _ => {}
    }
    if let Some((_, format)) = UNSUPPORTED.iter().find(|entry| bytes.starts_with(entry.0)) {
        return unsupported(format);
    }
    let extension = Path::new(name).extension().unwrap_or_default();
    let extension = extension.to_string_lossy().to_ascii_lowercase();
    if let Some(raw) = RawEncoding::from_extension(&extension) {
        return Ok(Container::Raw(raw));
    }
    match (extension.as_str(), bytes) {
        ("g723", _) => unsupported("G.723.1"),
        ("g729", _) => unsupported("G.729"),
        ("ilbc", _) => unsupported("iLBC"),
        ("vox", _) => unsupported("Dialogic ADPCM (VOX)"),
        ("g726" | "g726-16" | "g726-24" | "g726-32" | "g726-40", _) => unsupported("G.726"),
        ("raw", _) => unsupported("raw audio of unknown encoding (name it .sln, .ulaw or .alaw)"),
        (_, [0xff, second, ..]) if second & 0xe6 == 0xe2 => Ok(Container::Mp3),
        (_, [0xff, second, ..]) if second & 0xe6 == 0xe4 => unsupported("MP2"),
        (_, [0xff, second, ..]) if second & 0xf6 == 0xf0 => unsupported("AAC in ADTS"),
        (_, [0x0b, 0x77, ..]) => unsupported("AC-3"),
        _ => Err(ClipError::Unknown),
    }
}

impl Container {
    /// The error for a file in this container that has no decodable audio track.
    pub(super) fn unsupported(self) -> ClipError {
        let format = match self {
            Self::Wav => "WAV without PCM, G.711, GSM or ADPCM audio",
            Self::Aiff => "AIFF without PCM or G.711 audio",
            Self::Mp4 => "M4A or MP4 that is incomplete or has no ALAC or mono/stereo AAC-LC track",
            Self::Ogg => "Ogg without Vorbis, Opus or FLAC audio",
            Self::Flac | Self::Mp3 | Self::Raw(_) => return ClipError::Unknown,
        };
        ClipError::UnsupportedFormat(format.to_owned())
    }
}
