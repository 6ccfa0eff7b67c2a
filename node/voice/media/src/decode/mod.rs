//! Decodes audio files to 8 kHz mono, with Symphonia for all but Opus, GSM and headerless audio.
//!
//! A small file can hold hours of audio, so the duration is checked during decoding.

mod detect;
mod error;
mod gsm;
mod raw;
mod riff;
#[cfg(test)]
mod tests;

use std::io::{Cursor, ErrorKind};
use std::panic::{AssertUnwindSafe, catch_unwind};

use symphonia::core::codecs::audio::well_known::{CODEC_ID_FLAC, CODEC_ID_MP3};
use symphonia::core::codecs::audio::{AudioDecoder, AudioDecoderOptions};
use symphonia::core::errors::Error;
use symphonia::core::formats::probe::{Hint, Probe};
use symphonia::core::formats::{FormatOptions, FormatReader, TrackType};
use symphonia::core::io::{MediaSource, MediaSourceStream};
use symphonia::core::meta::MetadataOptions;
use symphonia::default::{formats, meta};

use self::detect::Container;
pub use self::error::ClipError;
pub(crate) use self::riff::Riff;
use crate::limits;
use crate::ogg_opus;
use crate::resample::{self, Resampler};

/// Decodes a file. Its `name` matters only for headerless formats, and may be empty.
pub(crate) fn read(name: &str, bytes: &[u8]) -> Result<Vec<i16>, ClipError> {
    if bytes.is_empty() {
        return Err(ClipError::Empty);
    }
    if bytes.len() > limits::AUDIO_FILE_BYTES_MAX {
        return Err(ClipError::TooLarge { bytes: bytes.len() });
    }
    let container = detect::container(name, bytes)?;
    // A decoder panic only rejects the file.
    let decoded = catch_unwind(AssertUnwindSafe(|| match container {
        Container::Wav => Riff::parse(bytes)?.decode(),
        Container::Raw(raw) => raw.decode(bytes),
        Container::Ogg if ogg_opus::is_opus(bytes) => ogg_opus::read(bytes),
        Container::Aiff | Container::Mp4 | Container::Ogg | Container::Flac | Container::Mp3 => {
            decode_container(container, Box::new(Cursor::new(bytes)))
        }
    }));
    match decoded {
        Ok(Ok(pcm)) if pcm.is_empty() && matches!(container, Container::Raw(_)) => {
            Err(corrupt_error(0, 1, "no audio found"))
        }
        Ok(result) => result,
        Err(_) => Err(corrupt_error(0, 1, "unreadable")),
    }
}

/// A corruption error at the given sample position.
pub(crate) fn corrupt_error(samples: usize, rate: u32, reason: &str) -> ClipError {
    let rate = usize::try_from(rate.max(1)).unwrap_or(1);
    let ms = samples % rate * 1_000 / rate;
    ClipError::Corrupt { seconds: format!("{}.{ms:03}", samples / rate), reason: reason.to_owned() }
}

pub(crate) fn check_length(samples: usize, rate: u32) -> Result<(), ClipError> {
    let seconds = u64::try_from(samples).unwrap_or(u64::MAX) / u64::from(rate.max(1));
    if seconds > u64::from(limits::CLIP_SECONDS_MAX) {
        return Err(ClipError::TooLong { seconds });
    }
    Ok(())
}

fn check_rate(rate: u32) -> Result<(), ClipError> {
    if resample::is_supported(rate) {
        return Ok(());
    }
    Err(ClipError::UnsupportedFormat(format!("sample rate {rate} Hz")))
}

fn error_reason(error: &Error) -> String {
    match error {
        Error::IoError(error) if error.kind() == ErrorKind::UnexpectedEof => "unexpected end of file".to_owned(),
        Error::ResetRequired => "chained audio streams are not supported".to_owned(),
        _ => error.to_string(),
    }
}

/// Parameters of the audio track being decoded.
struct Track {
    id: u32,
    rate: u32,
    /// Fewer decoded samples mean that the file is truncated.
    min_samples: usize,
    is_mp3: bool,
}

/// A probe with only the demuxers for `container`. Some MP3 files have a RIFF header or junk after
/// their ID3 tag, which another demuxer would claim.
fn probe(container: Container) -> Probe {
    let mut probe = Probe::default();
    match container {
        Container::Wav => probe.register_format::<formats::WavReader<'_>>(),
        Container::Aiff => probe.register_format::<formats::AiffReader<'_>>(),
        Container::Mp4 => probe.register_format::<formats::IsoMp4Reader<'_>>(),
        Container::Ogg | Container::Flac | Container::Mp3 => {
            probe.register_format::<formats::FlacReader<'_>>();
            probe.register_format::<formats::MpaReader<'_>>();
            probe.register_format::<formats::OggReader<'_>>();
            probe.register_metadata::<meta::Id3v2Reader<'_>>();
        }
        Container::Raw(_) => {}
    }
    probe
}

/// Decodes the default audio track with Symphonia.
fn decode_container(container: Container, source: Box<dyn MediaSource + '_>) -> Result<Vec<i16>, ClipError> {
    let open_error = |error: Error| match error {
        Error::Unsupported(_) => container.unsupported(),
        other => corrupt_error(0, 1, &error_reason(&other)),
    };
    let source = MediaSourceStream::new(source, Default::default());
    let (format, metadata) = (FormatOptions::default(), MetadataOptions::default());
    let probe = probe(container);
    let format = probe.probe(&Hint::new(), source, format, metadata);
    let mut format = format.map_err(open_error)?;

    let track = format.default_track(TrackType::Audio);
    let params = track.and_then(|track| track.codec_params.as_ref()?.audio());
    let (Some(track), Some(params)) = (track, params) else {
        return Err(container.unsupported());
    };
    let is_mp3 = params.codec == CODEC_ID_MP3;
    // An MP3's length is exact only if its encoder delay is known. Otherwise it is an estimate and must not be used for
    // trimming.
    let is_exact = !is_mp3 || track.delay.is_some();
    let options = AudioDecoderOptions::default().gapless(is_exact);
    let decoder = symphonia::default::get_codecs().make_audio_decoder(params, &options);
    let decoder = decoder.map_err(open_error)?;
    // An MP4 container may state another rate than its codec produces, as with HE-AAC.
    let rate = decoder.codec_params().sample_rate.or(params.sample_rate).unwrap_or(0);
    check_rate(rate)?;
    let is_comparable = is_exact && params.sample_rate == Some(rate);
    let samples = track.num_frames.filter(|_| is_comparable).unwrap_or(0);
    // Encoders count differently, so tolerate a missing packet or two.
    let tolerance = match params.codec {
        CODEC_ID_FLAC => 0,
        _ => u64::from(rate / 5),
    };
    let track = Track {
        id: track.id,
        rate,
        min_samples: usize::try_from(samples.saturating_sub(tolerance)).unwrap_or(usize::MAX),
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
    let error_at = |samples: usize, cause: &str| corrupt_error(samples, track.rate, cause);
    // Samples so far, at the rate of the file.
    let mut samples = 0;
    let mut pending_error = None;
    loop {
        let packet = match format.next_packet() {
            Ok(Some(packet)) if packet.track_id == track.id => packet,
            Ok(Some(_)) => continue,
            Ok(None) => break,
            Err(error) => return Err(error_at(samples, &error_reason(&error))),
        };
        match decoder.decode(&packet) {
            Ok(decoded) => {
                if let Some(pending_error) = pending_error.take() {
                    return Err(pending_error);
                }
                let channels = decoded.num_planes().max(1);
                decoded.copy_to_vec_interleaved::<f32>(&mut frames);
                let scale = 32_768.0 / channels as f32;
                let frames = frames.chunks_exact(channels);
                samples += frames.len();
                check_length(samples, track.rate)?;
                mono.push(frames.map(|frame| frame.iter().sum::<f32>() * scale));
            }
            // Some tools append non-audio data to an MP3. That is an error only if more audio follows.
            Err(error) if track.is_mp3 => {
                pending_error.get_or_insert_with(|| error_at(samples, &error_reason(&error)));
            }
            Err(error) => return Err(error_at(samples, &error_reason(&error))),
        }
    }
    if samples == 0 {
        return Err(pending_error.unwrap_or_else(|| error_at(0, "no audio found")));
    }
    if samples < track.min_samples {
        return Err(error_at(samples, "the file is truncated"));
    }
    Ok(mono.finish())
}
