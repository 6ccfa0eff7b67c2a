//! TTS prompts in a site file. Static parts are synthesised when the site is read; variables are inserted between them
//! during the call.

use strowger_api::SITE_SPOKEN;
use strowger_audio::speech::tts::{Utterance, is_valid_voice_name};
use strowger_media::Clip;
use strowger_model::ids::BlobId;
use strowger_model::ivr::text::{TextPart, TextSpec};
use strowger_model::ivr::value::ValueKind;
use strowger_model::site::{Prompt, Script, Site};
use strowger_platform::fault::{OperatorError, code};
use strowger_platform::toml_reader::{Located, nearest};

use super::keys::GlobalKey;
use super::read::{SiteReader, check_name, invalid_value, value_error};
use super::sound::check_total_size;
use super::words;
use crate::limits;

pub(super) const VOICE: GlobalKey = GlobalKey::text(
    "voice",
    "\"en-gb\"",
    "[TTS](../operators/text-to-speech.md) voice, as listed by `espeak-ng --voices`. Defaults to \
     `en-us`, or `cmn-latn-pinyin` for Chinese",
    |reading, site, text| {
        site.voice = Some(voice_name(text)?);
        reading.voice.clone_from(&site.voice);
        Ok(())
    },
)
.since(1)
.display_with(|site| words::optional(site.voice.as_ref()));

pub(super) fn voice_name(text: Located<String>) -> Result<String, OperatorError> {
    if !is_valid_voice_name(&text.value) {
        let next = "use a name such as \"en-gb\" or \"de\"";
        return Err(invalid_value(&text, "a valid TTS voice name", next));
    }
    Ok(text.value)
}

/// Formats a prompt's `play` value for diffs.
pub(super) fn format_play(prompt: &Prompt) -> String {
    let is_sound = prompt.text.is_none() && !prompt.file.is_empty();
    words::audio_hash(Some(&prompt.sound).filter(|_| is_sound))
}

/// Formats a prompt's `say` value for diffs.
pub(super) fn format_say(prompt: &Prompt) -> String {
    words::optional(Some(prompt).filter(|prompt| prompt.text.is_some()))
}

/// A segment of a TTS template.
enum Written<'t> {
    Words(&'t str),
    /// The text between braces: a variable name and an optional format.
    Value(&'t str),
}

/// Splits a template into segments; `None` if its braces are unbalanced.
fn parts(text: &str) -> Option<Vec<Written<'_>>> {
    let mut parts = Vec::new();
    for (place, piece) in text.split('{').enumerate() {
        let words = match piece.split_once('}') {
            Some((value, words)) if place > 0 => {
                parts.push(Written::Value(value));
                words
            }
            None if place == 0 => piece,
            _ => return None,
        };
        if words.contains('}') {
            return None;
        }
        if !words.is_empty() {
            parts.push(Written::Words(words));
        }
    }
    Some(parts)
}

/// Parses a placeholder such as `total:money` into its variable name and format.
fn value(written: &str) -> Result<(String, ValueKind), (String, String)> {
    let (name, word) = written.split_once(':').unwrap_or((written, "text"));
    let (name, word) = (name.trim(), word.trim());
    if let Err(why) = check_name(name) {
        return Err((why, "use a variable such as {order} or {total:money}".to_owned()));
    }
    let all = ValueKind::WORDS.map(|(word, _)| word);
    let kind = ValueKind::parse(word).ok_or_else(|| {
        let next = match nearest(word, all.into_iter()) {
            Some(near) => format!("did you mean `{near}`?"),
            None => format!("use {}", all.join(", ")),
        };
        (format!("unknown variable format `{word}`"), next)
    })?;
    Ok((name.to_owned(), kind))
}

/// Rejects formats that TTS cannot speak without a prompt set.
fn readable(name: &str, kind: ValueKind) -> Result<(), (String, String)> {
    if !matches!(kind, ValueKind::Date | ValueKind::Time) {
        return Ok(());
    }
    let word = ValueKind::WORDS.into_iter().find(|(_, one)| *one == kind);
    let word = word.map_or("text", |(word, _)| word);
    let what = format!("this voice's language has no prompts for the `{word}` format");
    let next = format!("use {{{name}}}, or add a [[language]] that supports it");
    Err((what, next))
}

impl SiteReader<'_> {
    /// Synthesises an utterance, and returns its audio and duration in ms.
    pub(super) fn synthesize(&mut self, utterance: &Utterance, place: &str) -> Result<(BlobId, u64), OperatorError> {
        // The NUL prefix cannot collide with a file path.
        let name = format!("\0{} {}", utterance.voice, utterance.text);
        if let Some(known) = self.sounds.get(&name) {
            return Ok(*known);
        }
        let fault = |fault: OperatorError| fault.at(place);
        let said = self.speaks.synthesize(utterance);
        let said = said.map_err(|why| fault(why.to_diagnostic(&utterance.text)))?;
        let others = self.read.blobs.values().map(Vec::len).sum();
        check_total_size(others, said.wav.len())
            .map_err(|why| fault(OperatorError::new(code::SITE_SOUND, why, "shorten the TTS prompts")))?;
        let ms = Clip::from_wav(&said.wav).map_or(0, |clip| clip.duration_ms());
        let id = BlobId(*blake3::hash(&said.wav).as_bytes());
        self.spoken.insert(said.speech, id);
        self.read.blobs.insert(id, said.wav);
        self.sounds.insert(name, (id, ms));
        Ok((id, ms))
    }

    /// Synthesises a text given instead of an audio file, and returns its audio and duration in ms.
    pub(super) fn synthesize_static(&mut self, text: &str, place: &str) -> Result<(BlobId, u64), OperatorError> {
        check_length(text, place)?;
        if text.contains(['{', '}']) {
            let what = "variables are only allowed in IVR menu and flow prompts";
            let next = "remove the braces, or route the number to a [[menu]] or [[flow]]";
            return Err(value_error(what, next, place));
        }
        let utterance = Utterance::new(self.voice.as_deref(), text);
        self.synthesize(&utterance, place)
    }

    /// Builds a TTS prompt for a menu or flow.
    pub(super) fn tts_prompt(&mut self, text: &Located<String>) -> Result<Prompt, OperatorError> {
        let fault = |(what, next): (String, String)| value_error(what, next, &text.place);
        check_length(&text.value, &text.place)?;
        let whole = Utterance::new(self.voice.as_deref(), &text.value);
        let language = whole.language();
        let written = parts(&text.value).ok_or_else(|| {
            let what = "unmatched brace in TTS text".to_owned();
            fault((what, "enclose variables in braces, such as {order}".to_owned()))
        })?;
        let (mut parts, mut has_own) = (Vec::with_capacity(written.len()), false);
        for part in written {
            parts.push(match part {
                Written::Value(written) => {
                    let (name, kind) = value(written).map_err(fault)?;
                    let is_own = self.prepare_value_prompts(&whole, kind, &text.place)?;
                    has_own |= is_own;
                    if language.is_none() && !is_own {
                        readable(&name, kind).map_err(fault)?;
                    }
                    TextPart::Value { name, kind }
                }
                Written::Words(words) => {
                    let is_said = words.contains(char::is_alphanumeric);
                    let utterance = whole.with_text(words);
                    let sound = is_said.then(|| self.synthesize(&utterance, &text.place));
                    TextPart::Fixed { words: words.to_owned(), sound: sound.transpose()?.map(|(sound, _)| sound) }
                }
            });
        }
        let sound = match &parts[..] {
            [TextPart::Fixed { sound: Some(sound), .. }] => *sound,
            _ => {
                let text = format!("{SITE_SPOKEN}{} {}", whole.voice, text.value);
                BlobId(*blake3::hash(text.as_bytes()).as_bytes())
            }
        };
        Ok(Prompt {
            sound,
            file: text.value.clone(),
            text: Some(TextSpec {
                voice: self.voice.clone(),
                language,
                own_words: has_own.then(|| whole.language_code().to_owned()),
                parts,
            }),
        })
    }
}

fn check_length(text: &str, place: &str) -> Result<(), OperatorError> {
    let most = limits::TEXT_LETTERS_MAX;
    let is_said = text.contains(char::is_alphanumeric);
    if is_said && text.chars().count() <= most {
        return Ok(());
    }
    let what = if is_said { "TTS text is too long" } else { "TTS text contains no words" };
    let next = format!("use a sentence of at most {most} characters");
    Err(value_error(what, next, place))
}

/// The variables that TTS prompts speak, each with its menu or flow.
pub(super) fn spoken_variables(site: &Site) -> impl Iterator<Item = (Script, &str)> {
    site.prompts().flat_map(|(script, prompt)| {
        let values = prompt.text.iter().flat_map(TextSpec::variable_names);
        values.map(move |name| (script.clone(), name))
    })
}
