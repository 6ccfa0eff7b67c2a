//! The sounds that a site names.
//!
//! A call needs its sound at once, and a compressed file takes seconds to decode. So nodes store such
//! a sound as WAV, and only the node that reads a site ever decodes one.

use strowger_api::SITE_SPOKEN;
use strowger_core::ids::BlobId;
use strowger_media::Clip;
use strowger_platform::fault::{Fault, code};
use strowger_platform::toml_reader::At;

use super::read::Reading;
use crate::limits;

/// Refuses a sound for which there is no room beside the others of the site.
pub(super) fn check_room(others: usize, own: usize) -> Result<(), String> {
    let (all, most) = (others.saturating_add(own), limits::SITE_SOUNDS_BYTES_MAX);
    if all <= most {
        return Ok(());
    }
    let needs = format!("audio files total {} MiB", all.div_ceil(1 << 20));
    Err(format!("{needs}, over the limit of {} MiB", most >> 20))
}

impl Reading<'_> {
    /// A sound that may last at most `most_ms`.
    pub(super) fn short_sound(&mut self, path: &At<String>, most_ms: u64) -> Result<BlobId, Fault> {
        let (id, ms) = self.measured(path)?;
        if ms <= most_ms {
            return Ok(id);
        }
        let seconds = |ms: u64| format!("{}.{:03} s", ms / 1_000, ms % 1_000);
        let what = format!(
            "audio file \"{}\" is too long ({})",
            path.value,
            seconds(ms)
        );
        let next = format!("shorten it to at most {}", seconds(most_ms));
        Err(Fault::new(code::SITE_SOUND, what, next).at(path.place.clone()))
    }

    pub(super) fn sound(&mut self, path: &At<String>) -> Result<BlobId, Fault> {
        self.measured(path).map(|(id, _)| id)
    }

    /// A sound with its length, ms. A text may stand in the place of its file.
    fn measured(&mut self, path: &At<String>) -> Result<(BlobId, u64), Fault> {
        if let Some(known) = self.sounds.get(&path.value) {
            return Ok(*known);
        }
        if let Some(words) = path.value.strip_prefix(SITE_SPOKEN) {
            return self.said_alone(words, &path.place);
        }
        let bytes = self.attachment(path)?;
        let fault = |why: String, next: &str| {
            let what = format!("cannot use audio file \"{}\": {why}", path.value);
            Fault::new(code::SITE_SOUND, what, next).at(path.place.clone())
        };
        let clip = Clip::from_file(bytes).map_err(|error| {
            let next = "use a complete, valid WAV, FLAC, MP3 or Ogg file";
            fault(error.to_string(), next)
        })?;
        let stored = if bytes.starts_with(b"RIFF") {
            bytes.to_vec()
        } else {
            // A small file can hold much sound.
            let stored = clip.to_wav();
            let others = self.read.blobs.values().map(Vec::len).sum();
            check_room(others, stored.len())
                .map_err(|why| fault(why, "use shorter audio files"))?;
            stored
        };
        let id = BlobId(*blake3::hash(&stored).as_bytes());
        self.read.blobs.insert(id, stored);
        let sound = (id, clip.duration_ms());
        self.sounds.insert(path.value.clone(), sound);
        Ok(sound)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::read;
    use super::*;

    #[test]
    fn compressed_sound_is_stored_as_wav() {
        let site = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n\
                    [tenant]\nname = \"t\"\ndomain = \"t.example\"\nmusic = \"tone\"\n";
        let flac = include_bytes!("../../media/tests/sounds/tone.flac").to_vec();
        let wav = Clip::from_file(&flac).expect("valid").to_wav();
        // Both ways lead to the same sound.
        for file in [flac, wav.clone()] {
            let files = BTreeMap::from([("tone".to_owned(), file)]);
            let read = read("site.toml", site, &files).expect("valid");
            let id = read.site.music.expect("written");
            assert_eq!(read.site.blobs.get(&id), Some(&(wav.len() as u64)));
            assert!(read.blobs[&id] == wav);
        }
    }

    #[test]
    fn sounds_of_a_site_have_a_limit_together() {
        let most = limits::SITE_SOUNDS_BYTES_MAX;
        assert_eq!(check_room(most - 5, 5), Ok(()));
        let refused = check_room(most - 5, 6).expect_err("too much");
        assert_eq!(
            refused,
            "audio files total 257 MiB, over the limit of 256 MiB"
        );
    }
}
