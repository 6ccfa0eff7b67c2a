//! Loads a site's audio files.
//!
//! The node that parses a site transcodes every file to WAV, except for baseline WAV files of moderate size. This is
//! done up front because decoding can take seconds, and other nodes may lack the decoder during a rolling upgrade.

use strowger_api::SITE_TTS_PREFIX;
use strowger_media::{Clip, ClipError, wav};
use strowger_model::ids::BlobId;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::Located;

use super::read::SiteReader;
use crate::limits;

pub(super) fn check_total_size(stored: usize, added: usize) -> Result<(), String> {
    let (total, max) = (stored.saturating_add(added), limits::SITE_AUDIO_BYTES_MAX);
    if total <= max {
        return Ok(());
    }
    let summary = format!("audio files total {} MiB", total.div_ceil(1 << 20));
    Err(format!("{summary}, over the limit of {} MiB", max >> 20))
}

impl SiteReader<'_> {
    pub(super) fn short_audio(&mut self, path: &Located<String>, max_ms: u64) -> Result<BlobId, OperatorError> {
        let (id, ms) = self.load_audio(path)?;
        if ms <= max_ms {
            return Ok(id);
        }
        let seconds = |ms: u64| format!("{}.{:03} s", ms / 1_000, ms % 1_000);
        let what = format!("audio file \"{}\" is too long ({})", path.value, seconds(ms));
        let next = format!("shorten it to at most {}", seconds(max_ms));
        Err(OperatorError::new(code::SITE_AUDIO, what, next).at(path.location.clone()))
    }

    pub(super) fn audio(&mut self, path: &Located<String>) -> Result<BlobId, OperatorError> {
        self.load_audio(path).map(|(id, _)| id)
    }

    /// Loads an audio file, or synthesises a TTS text given instead, and returns it with its duration in ms.
    fn load_audio(&mut self, path: &Located<String>) -> Result<(BlobId, u64), OperatorError> {
        if let Some(cached) = self.audio_cache.get(&path.value) {
            return Ok(*cached);
        }
        if let Some(text) = path.value.strip_prefix(SITE_TTS_PREFIX) {
            return self.synthesize_static(text, &path.location);
        }
        if !self.attachments.contains_key(&path.value) && strowger_api::is_sentence(&path.value) {
            return self.synthesize_static(&path.value, &path.location);
        }
        let bytes = self.attachment(path)?;
        let invalid = |reason: String, next: &str| {
            let what = format!("cannot use audio file \"{}\": {reason}", path.value);
            OperatorError::new(code::SITE_AUDIO, what, next).at(path.location.clone())
        };
        let clip = Clip::from_named_file(&path.value, bytes)
            .map_err(|error| invalid(error.to_string(), &decode_hint(&path.value, &error)))?;
        let stored = if bytes.len() <= limits::VERBATIM_WAV_BYTES_MAX && wav::is_baseline(bytes) {
            bytes.to_vec()
        } else {
            // A small compressed file can expand to a lot of audio.
            let stored = clip.to_wav();
            let stored_bytes = self.parsed.blobs.values().map(Vec::len).sum();
            check_total_size(stored_bytes, stored.len())
                .map_err(|reason| invalid(reason, "use shorter audio files"))?;
            stored
        };
        let id = BlobId(*blake3::hash(&stored).as_bytes());
        self.parsed.blobs.insert(id, stored);
        let entry = (id, clip.duration_ms());
        self.audio_cache.insert(path.value.clone(), entry);
        Ok(entry)
    }
}

/// Decodes an audio file that is uploaded outside a site.
pub fn decode(name: &str, bytes: &[u8]) -> Result<Clip, OperatorError> {
    Clip::from_named_file(name, bytes).map_err(|error| {
        OperatorError::new(
            code::SITE_AUDIO,
            format!("cannot use audio file \"{name}\": {error}"),
            decode_hint(name, &error),
        )
    })
}

/// The hint for a file that cannot be decoded.
fn decode_hint(path: &str, error: &ClipError) -> String {
    let command = strowger_api::ffmpeg_command(path);
    if matches!(error, ClipError::TooLong { .. }) {
        "shorten the audio".to_owned()
    } else if matches!(error, ClipError::Empty | ClipError::Corrupt { .. }) {
        format!("use a complete copy, or re-encode it as WAV: {command}")
    } else {
        format!("convert it to WAV: {command}")
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::read;
    use super::*;

    #[test]
    fn compressed_audio_is_stored_as_wav() {
        let site = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n\
                    [tenant]\nname = \"t\"\ndomain = \"t.example\"\nmusic = \"tone\"\n";
        let flac = include_bytes!("../../../voice/media/tests/sounds/tone.flac").to_vec();
        let wav = Clip::from_file(&flac).expect("valid").to_wav();
        // Both formats yield the same stored audio.
        for file in [flac, wav.clone()] {
            let files = BTreeMap::from([("tone".to_owned(), file)]);
            let parsed = read("site.toml", site, &files).expect("valid");
            let id = parsed.site.music.expect("configured");
            assert_eq!(parsed.site.blobs.get(&id), Some(&(wav.len() as u64)));
            assert!(parsed.blobs[&id] == wav);
        }
    }

    fn stored_music(name: &str, file: Vec<u8>) -> Result<Vec<u8>, String> {
        let site = format!(
            "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n\
             [tenant]\nname = \"t\"\ndomain = \"t.example\"\nmusic = \"{name}\"\n"
        );
        let files = BTreeMap::from([(name.to_owned(), file)]);
        let parsed = read("site.toml", &site, &files).map_err(|error| error.to_string())?;
        Ok(parsed.blobs[&parsed.site.music.expect("configured")].clone())
    }

    #[test]
    fn stored_audio_is_baseline_wav_and_can_be_reapplied() {
        let adpcm = include_bytes!("../../../voice/media/tests/sounds/tone-ima.wav").to_vec();
        for (name, file) in [("a.wav", adpcm), ("a.ulaw", vec![0x80; 800]), ("a.gsm", vec![0xd8; 330])] {
            let stored = stored_music(name, file).expect(name);
            assert!(wav::is_baseline(&stored), "{name}");
            assert_eq!(stored_music(name, stored.clone()), Ok(stored));
        }
    }

    #[test]
    fn large_wav_is_transcoded() {
        let small = Clip::from_pcm(vec![5; 800]).to_wav();
        let mut large = vec![0; 70 << 20];
        large[..small.len()].copy_from_slice(&small);
        assert!(stored_music("a.wav", large) == Ok(small));
    }

    #[test]
    fn unsupported_codec_suggests_ffmpeg_command() {
        let error = stored_music("it's on.g729", vec![0xd8; 33]).expect_err("unsupported");
        assert!(error.contains("G.729"), "{error}");
        let command = r"ffmpeg -i 'it'\''s on.g729' -ar 8000 -ac 1 'it'\''s on-8k.wav'";
        assert!(error.contains(command), "{error}");
    }

    #[test]
    fn total_audio_size_is_limited() {
        let max = limits::SITE_AUDIO_BYTES_MAX;
        assert_eq!(check_total_size(max - 5, 5), Ok(()));
        let error = check_total_size(max - 5, 6).expect_err("over the limit");
        assert_eq!(error, "audio files total 257 MiB, over the limit of 256 MiB");
    }
}
