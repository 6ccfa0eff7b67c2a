//! Normalises WAV headers for Symphonia.
//!
//! Symphonia rejects headers that real tools write and stored blobs may have: placeholder or wrong
//! lengths, G.711 with a 16-byte or extensible `fmt ` chunk, and malformed metadata. So it is given
//! a canonical header followed by the original samples.

use std::io::{Cursor, Read, repeat};

use symphonia::core::io::ReadOnlySource;

use super::detect::Container;
use super::raw::RawEncoding;
use super::{ClipError, check_length, check_rate, corrupt_error, decode_container, gsm};
use crate::clip::SAMPLE_RATE;
use crate::g711::Law;
use crate::limits;

const PCM: u16 = 1;
const MS_ADPCM: u16 = 2;
const FLOAT: u16 = 3;
const A_LAW: u16 = 6;
const MU_LAW: u16 = 7;
const IMA_ADPCM: u16 = 0x11;
const GSM: u16 = 0x31;
const EXTENSIBLE: u16 = 0xfffe;

/// The `fmt ` and `data` chunks of a WAV file.
pub(crate) struct Riff<'a> {
    format: &'a [u8],
    samples: &'a [u8],
    /// The `data` chunk has a placeholder length, as encoders write when their output is a pipe.
    is_piped: bool,
}

impl<'a> Riff<'a> {
    /// Locates both chunks.
    pub(crate) fn parse(bytes: &'a [u8]) -> Result<Self, ClipError> {
        if !bytes.starts_with(b"RIFF") || bytes.get(8..12) != Some(b"WAVE".as_slice()) {
            return Err(ClipError::Unknown);
        }
        let is_finalised = length_at(bytes, 4) == bytes.len() - 8;
        let mut format: &[u8] = &[];
        let mut rest = bytes.get(12..).unwrap_or_default();
        while let Some((header, body)) = rest.split_at_checked(8) {
            let (length, is_data) = (length_at(header, 4), header.starts_with(b"data"));
            // FFmpeg writes 0xffffffff, SoX and eSpeak about 0x7ffff000, and others 0.
            let is_placeholder = length > limits::AUDIO_FILE_BYTES_MAX || (length == 0 && !is_finalised);
            let is_piped = is_data && is_placeholder;
            let length = if is_piped { body.len() } else { length };
            let Some(chunk) = body.get(..length) else {
                let reason = format!("the WAV file is truncated by {} bytes", length - body.len());
                let bytes_per_second = u32::from_le_bytes(field(format, 8));
                let present = if is_data { body.len() } else { 0 };
                return Err(corrupt_error(present, bytes_per_second, &reason));
            };
            if is_data && format.len() >= 16 {
                return Ok(Self { format, samples: chunk, is_piped });
            }
            if header.starts_with(b"fmt ") {
                format = chunk;
            }
            // Chunks are padded to even lengths.
            rest = body.get(length + length % 2..).unwrap_or_default();
        }
        Err(corrupt_error(0, 1, "the WAV file lacks a `fmt ` or `data` chunk"))
    }

    /// True for integer PCM or G.711 with an exact length.
    pub(crate) fn is_baseline(&self) -> bool {
        !self.is_piped && matches!(self.tag(), PCM | A_LAW | MU_LAW)
    }

    /// Decodes to 8 kHz mono.
    pub(super) fn decode(&self) -> Result<Vec<i16>, ClipError> {
        let (channels, block, bits) = (self.format_field_u16(2), self.format_field_u16(12), self.format_field_u16(14));
        let rate = u32::from_le_bytes(field(self.format, 4));
        let is_adpcm = match (self.tag(), bits) {
            (MS_ADPCM | IMA_ADPCM, 4) => true,
            (PCM, 8 | 16 | 24 | 32) | (FLOAT, 32 | 64) | (A_LAW | MU_LAW, 8) => false,
            (GSM, _) if channels == 1 => return gsm::decode_wav49(self.samples, rate),
            (tag, _) => return Err(unsupported_codec(tag, bits)),
        };
        check_rate(rate)?;
        if channels == 0 || block == 0 || (!is_adpcm && block != channels * bits / 8) {
            let reason = format!("invalid WAV header: {channels} channels in blocks of {block} bytes");
            return Err(corrupt_error(0, 1, &reason));
        }
        let length = self.samples.len();
        if length < block && !is_adpcm {
            return Err(corrupt_error(0, 1, "no audio found"));
        }
        check_length(length / block, rate)?;
        // Fast path for system prompts and stored audio, which are decoded while a caller waits.
        match (self.tag(), bits, channels, rate) {
            (A_LAW, 8, 1, SAMPLE_RATE) => return RawEncoding::G711(Law::A).decode(self.samples),
            (MU_LAW, 8, 1, SAMPLE_RATE) => return RawEncoding::G711(Law::Mu).decode(self.samples),
            (PCM, 16, 1, _) => return RawEncoding::Linear(rate).decode(self.samples),
            _ => {}
        }
        // Symphonia skips a short final ADPCM block, so it is padded and the excess audio trimmed.
        let padding = if is_adpcm { length.next_multiple_of(block) - length } else { 0 };
        let header = Cursor::new(self.header(is_adpcm, length + padding));
        let file = header.chain(self.samples).chain(repeat(0).take(padding as u64));
        let mut pcm = decode_container(Container::Wav, Box::new(ReadOnlySource::new(file)))?;
        let excess = padding * 2 / channels * SAMPLE_RATE as usize / rate as usize;
        pcm.truncate(pcm.len().saturating_sub(excess));
        Ok(pcm)
    }

    /// A canonical header for `length` bytes of samples.
    fn header(&self, is_adpcm: bool, length: usize) -> Vec<u8> {
        let size = |value: usize| u32::try_from(value).unwrap_or(u32::MAX).to_le_bytes();
        // Only ADPCM needs the extension of the `fmt ` chunk.
        let extension = if is_adpcm { self.format_field_u16(16) } else { 0 };
        let mut header = b"RIFF\xff\xff\xff\xffWAVEfmt ".to_vec();
        header.extend(size(18 + extension));
        header.extend(self.tag().to_le_bytes());
        header.extend(field::<14>(self.format, 2));
        header.extend(size(extension).into_iter().take(2));
        header.extend(self.format.iter().skip(18).take(extension));
        header.extend(b"data");
        header.extend(size(length));
        header
    }

    /// The format tag. In WAVEFORMATEXTENSIBLE it starts the sub-format GUID.
    fn tag(&self) -> u16 {
        match u16::from_le_bytes(field(self.format, 0)) {
            EXTENSIBLE => u16::from_le_bytes(field(self.format, 24)),
            tag => tag,
        }
    }

    /// A 16-bit field of the `fmt ` chunk.
    fn format_field_u16(&self, offset: usize) -> usize {
        usize::from(u16::from_le_bytes(field(self.format, offset)))
    }
}

fn unsupported_codec(tag: u16, bits: usize) -> ClipError {
    let codec = match tag {
        PCM | FLOAT | A_LAW | MU_LAW => format!("{bits}-bit PCM"),
        MS_ADPCM | IMA_ADPCM => format!("{bits}-bit ADPCM"),
        0x10 | 0x17 => "OKI ADPCM".to_owned(),
        0x20 => "Yamaha ADPCM".to_owned(),
        0x22 => "TrueSpeech".to_owned(),
        GSM => "multichannel GSM 06.10".to_owned(),
        0x40 | 0x45 | 0x64 => "G.726".to_owned(),
        0x50 => "MP2".to_owned(),
        0x55 => "MP3".to_owned(),
        0x65 | 0x28f => "G.722".to_owned(),
        0xff => "AAC".to_owned(),
        0x160..=0x163 => "WMA".to_owned(),
        _ => format!("codec {tag:#06x}"),
    };
    ClipError::UnsupportedFormat(format!("{codec} in WAV"))
}

fn length_at(bytes: &[u8], offset: usize) -> usize {
    usize::try_from(u32::from_le_bytes(field(bytes, offset))).unwrap_or(usize::MAX)
}

/// The bytes at `offset`, or zeros if they are out of range.
fn field<const N: usize>(bytes: &[u8], offset: usize) -> [u8; N] {
    let found = bytes.get(offset..).and_then(|rest| rest.first_chunk::<N>());
    found.copied().unwrap_or([0; N])
}
