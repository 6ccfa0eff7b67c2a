//! Reads compressed sound files to 8 kHz mono: FLAC, MP3, and Ogg with Vorbis or Opus.
//!
//! A small file can hold much sound, so its length is checked while it is decoded.

use std::io::{Cursor, ErrorKind};
use std::panic::{AssertUnwindSafe, catch_unwind};

use symphonia::core::codecs::audio::well_known::{CODEC_ID_FLAC, CODEC_ID_MP3};
use symphonia::core::codecs::audio::{AudioDecoder, AudioDecoderOptions};
use symphonia::core::errors::Error;
use symphonia::core::formats::probe::Hint;
use symphonia::core::formats::{FormatOptions, FormatReader, TrackType};
use symphonia::core::io::MediaSourceStream;
use symphonia::core::meta::MetadataOptions;

use crate::limits;
use crate::ogg_opus;
use crate::resample::{self, Resampler};
use crate::wav::ClipError;

/// Reads a file into 8 kHz mono samples.
pub(crate) fn read(bytes: &[u8]) -> Result<Vec<i16>, ClipError> {
    if bytes.len() > limits::WAV_BYTES_MAX {
        return Err(ClipError::TooLarge { bytes: bytes.len() });
    }
    if !is_known(bytes) {
        return Err(ClipError::Unknown);
    }
    // Should a decoder ever panic, the file is refused, and nothing else is harmed.
    let decoded = catch_unwind(AssertUnwindSafe(|| match ogg_opus::is_opus(bytes) {
        true => ogg_opus::read(bytes),
        false => decode(bytes),
    }));
    decoded.unwrap_or_else(|_| Err(damaged(0, 1, "unreadable")))
}

/// True if a file begins as one of the forms. MP3 begins with tags, or at once with a frame of
/// layer III.
fn is_known(bytes: &[u8]) -> bool {
    let is_frame = matches!(bytes, [0xff, second, ..] if second & 0xe6 == 0xe2);
    let names = ["fLaC", "OggS", "ID3"];
    is_frame || names.iter().any(|name| bytes.starts_with(name.as_bytes()))
}

/// A fault behind so many samples.
pub(crate) fn damaged(samples: usize, rate: u32, why: &str) -> ClipError {
    let rate = usize::try_from(rate.max(1)).unwrap_or(1);
    let ms = samples % rate * 1_000 / rate;
    ClipError::Damaged {
        seconds: format!("{}.{ms:03}", samples / rate),
        why: why.to_owned(),
    }
}

/// Refuses sound that is too long.
pub(crate) fn check_length(samples: usize, rate: u32) -> Result<(), ClipError> {
    let seconds = u64::try_from(samples).unwrap_or(u64::MAX) / u64::from(rate.max(1));
    if seconds > u64::from(limits::CLIP_SECONDS_MAX) {
        return Err(ClipError::TooLong { seconds });
    }
    Ok(())
}

/// The error of a file that cannot even be begun.
fn unread(error: &Error) -> ClipError {
    match error {
        Error::Unsupported(_) => ClipError::Unknown,
        _ => damaged(0, 1, &reason(error)),
    }
}

fn reason(error: &Error) -> String {
    match error {
        Error::IoError(error) if error.kind() == ErrorKind::UnexpectedEof => {
            "unexpected end of file".to_owned()
        }
        Error::ResetRequired => "chained audio streams are not supported".to_owned(),
        _ => error.to_string(),
    }
}

/// The sound of a file, before it is decoded.
struct Track {
    id: u32,
    rate: u32,
    /// Samples that there must be at least.
    samples: usize,
    is_mp3: bool,
}

/// Decodes a file to 8 kHz mono.
fn decode(bytes: &[u8]) -> Result<Vec<i16>, ClipError> {
    let source = MediaSourceStream::new(Box::new(Cursor::new(bytes)), Default::default());
    let (format, metadata) = (FormatOptions::default(), MetadataOptions::default());
    let probe = symphonia::default::get_probe();
    let format = probe.probe(&Hint::new(), source, format, metadata);
    let mut format = format.map_err(|error| unread(&error))?;

    let track = format.default_track(TrackType::Audio);
    let params = track.and_then(|track| track.codec_params.as_ref()?.audio());
    let (Some(track), Some(params)) = (track, params) else {
        return Err(ClipError::Unknown);
    };
    let rate = params.sample_rate.unwrap_or(0);
    if !resample::supported(rate) {
        return Err(damaged(0, 1, &format!("unsupported sample rate {rate} Hz")));
    }
    let is_mp3 = params.codec == CODEC_ID_MP3;
    // The length of an MP3 file is known only together with the silence around its sound. Otherwise it
    // is a guess, and the sound must not be cut off there.
    let is_exact = !is_mp3 || track.delay.is_some();
    let samples = track.num_frames.filter(|_| is_exact).unwrap_or(0);
    // Encoders count in different ways: a packet or two may be missing.
    let spare = match params.codec {
        CODEC_ID_FLAC => 0,
        _ => u64::from(rate / 5),
    };
    let options = AudioDecoderOptions::default().gapless(is_exact);
    let decoder = symphonia::default::get_codecs().make_audio_decoder(params, &options);
    let decoder = decoder.map_err(|error| unread(&error))?;
    let track = Track {
        id: track.id,
        rate,
        samples: usize::try_from(samples.saturating_sub(spare)).unwrap_or(usize::MAX),
        is_mp3,
    };
    decode_packets(&mut *format, decoder, &track)
}

fn decode_packets(
    format: &mut dyn FormatReader,
    mut decoder: Box<dyn AudioDecoder>,
    track: &Track,
) -> Result<Vec<i16>, ClipError> {
    let (mut mono, mut frames) = (Resampler::new(track.rate), Vec::new());
    let fault = |samples: usize, why: &str| damaged(samples, track.rate, why);
    // Samples so far, at the rate of the file.
    let mut samples = 0;
    let mut broken = None;
    loop {
        let packet = match format.next_packet() {
            Ok(Some(packet)) if packet.track_id == track.id => packet,
            Ok(Some(_)) => continue,
            Ok(None) => break,
            Err(error) => return Err(fault(samples, &reason(&error))),
        };
        match decoder.decode(&packet) {
            Ok(sound) => {
                if let Some(broken) = broken.take() {
                    return Err(broken);
                }
                let channels = sound.num_planes().max(1);
                sound.copy_to_vec_interleaved::<f32>(&mut frames);
                let scale = 32_768.0 / channels as f32;
                let frames = frames.chunks_exact(channels);
                samples += frames.len();
                check_length(samples, track.rate)?;
                mono.push(frames.map(|frame| frame.iter().sum::<f32>() * scale));
            }
            // Some programs leave other data behind the sound of an MP3 file. It is a fault only if
            // sound follows.
            Err(error) if track.is_mp3 => {
                broken.get_or_insert_with(|| fault(samples, &reason(&error)));
            }
            Err(error) => return Err(fault(samples, &reason(&error))),
        }
    }
    if samples == 0 {
        return Err(broken.unwrap_or_else(|| fault(0, "no audio found")));
    }
    if samples < track.samples {
        return Err(fault(samples, "the file is truncated"));
    }
    Ok(mono.end())
}
