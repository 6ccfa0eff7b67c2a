//! TTS prompts in a site file. Static parts are synthesised when the site is read; variables are inserted between them
//! during the call.

use strowger_api::SITE_TTS_PREFIX;
use strowger_audio::speech::tts::{Utterance, is_valid_voice_name};
use strowger_media::Clip;
use strowger_model::ids::BlobId;
use strowger_model::ivr::spoken_value::ValueKind;
use strowger_model::ivr::tts_template::{TextPart, TextSpec};
use strowger_model::site::{Prompt, Script, Site};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::{Located, nearest};

use super::audio::check_total_size;
use super::display;
use super::keys::GlobalKey;
use super::read::{SiteReader, check_name, invalid_value, value_error};
use crate::limits;

pub(super) const VOICE: GlobalKey = GlobalKey::text(
    "voice",
    "\"en-gb\"",
    "[TTS](../pbx/prompts.md) voice, as listed by `espeak-ng --voices`. Defaults to \
     `en-us`, or `cmn-latn-pinyin` for Chinese",
    |reader, site, text| {
        site.voice = Some(parse_voice_name(text)?);
        reader.voice.clone_from(&site.voice);
        Ok(())
    },
)
.since(1)
.details(
    "The voices `cmn` and `zh` misread most characters. The engine is the command in the node file's `voice`, and can \
     be any that writes WAV, FLAC, MP3 or Ogg to standard output. In it, `{voice}` expands to this key. The text \
     arrives on standard input, or as one argument if the command has `{text}`. Prefer standard input, since command \
     lines expose customer names to local users, and never pass `{text}` to `sh -c`. Chinese text in an English site \
     requests a voice that Piper lacks, so use a [wrapper script](../examples/tts-wrapper.sh). The engine runs as the \
     daemon's user in an empty directory, with only `PATH`, `LANG`, `HOME` and `TMPDIR`, and may use 1 GiB of memory, \
     one CPU minute and 32 MiB of output. Each node runs four at a time, and other texts wait. A text has at most \
     2,000 characters; longer values are truncated. On apply, synthesis may take 10 s per text and 15 s per batch, \
     with progress reported between batches. During a call it may take 2 s, after which a fallback prompt plays; that \
     audio is copied to the other nodes and cached in memory only, within 512 MiB including other audio. A failing \
     engine raises [SW0230](../errors/SW0230.md) if any text has variables.",
)
.display_with(|site| display::optional(site.voice.as_ref()));

pub(super) fn parse_voice_name(text: Located<String>) -> Result<String, OperatorError> {
    if !is_valid_voice_name(&text.value) {
        let next = "use a name such as \"en-gb\" or \"de\"";
        return Err(invalid_value(&text, "a valid TTS voice name", next));
    }
    Ok(text.value)
}

/// Formats a prompt's `play` value for diffs.
pub(super) fn format_play(prompt: &Prompt) -> String {
    let is_file = prompt.text.is_none() && !prompt.file.is_empty();
    display::audio_hash(is_file.then_some(&prompt.audio))
}

/// Formats a prompt's `say` value for diffs.
pub(super) fn format_say(prompt: &Prompt) -> String {
    display::optional(Some(prompt).filter(|prompt| prompt.text.is_some()))
}

/// A segment of a TTS template.
enum Segment<'t> {
    Literal(&'t str),
    /// The text between braces: a variable name and an optional format.
    Variable(&'t str),
}

/// Splits a template into segments; `None` if its braces are unbalanced.
fn split_template(text: &str) -> Option<Vec<Segment<'_>>> {
    let mut segments = Vec::new();
    for (index, piece) in text.split('{').enumerate() {
        let literal = match piece.split_once('}') {
            Some((value, literal)) if index > 0 => {
                segments.push(Segment::Variable(value));
                literal
            }
            None if index == 0 => piece,
            _ => return None,
        };
        if literal.contains('}') {
            return None;
        }
        if !literal.is_empty() {
            segments.push(Segment::Literal(literal));
        }
    }
    Some(segments)
}

/// Parses a placeholder such as `total:money` into its variable name and format.
fn parse_placeholder(placeholder: &str) -> Result<(String, ValueKind), (String, String)> {
    let (name, keyword) = placeholder.split_once(':').unwrap_or((placeholder, "text"));
    let (name, keyword) = (name.trim(), keyword.trim());
    if let Err(reason) = check_name(name) {
        return Err((reason, "use a variable such as {order} or {total:money}".to_owned()));
    }
    let keywords = ValueKind::KEYWORDS.map(|(keyword, _)| keyword);
    let kind = ValueKind::parse(keyword).ok_or_else(|| {
        let next = match nearest(keyword, keywords.into_iter()) {
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None => format!("use {}", keywords.join(", ")),
        };
        (format!("unknown variable format `{keyword}`"), next)
    })?;
    Ok((name.to_owned(), kind))
}

/// Rejects formats that TTS cannot speak without a prompt set.
fn check_speakable(name: &str, kind: ValueKind) -> Result<(), (String, String)> {
    if !matches!(kind, ValueKind::Date | ValueKind::Time) {
        return Ok(());
    }
    let keyword = ValueKind::KEYWORDS.into_iter().find(|(_, value_kind)| *value_kind == kind);
    let keyword = keyword.map_or("text", |(keyword, _)| keyword);
    let what = format!("this voice's language has no prompts for the `{keyword}` format");
    let next = format!("use {{{name}}}, or add a [[language]] that supports it");
    Err((what, next))
}

impl SiteReader<'_> {
    /// Synthesises an utterance, and returns its audio and duration in ms.
    pub(super) fn synthesize(&mut self, utterance: &Utterance, location: &str) -> Result<(BlobId, u64), OperatorError> {
        // The NUL prefix cannot collide with a file path.
        let name = format!("\0{} {}", utterance.voice, utterance.text);
        if let Some(cached) = self.audio_cache.get(&name) {
            return Ok(*cached);
        }
        let error = |error: OperatorError| error.at(location);
        let synthesized = self.synthesizer.synthesize(utterance);
        let synthesized = synthesized.map_err(|reason| error(reason.to_diagnostic(&utterance.text)))?;
        let stored_bytes = self.parsed.blobs.values().map(Vec::len).sum();
        check_total_size(stored_bytes, synthesized.wav.len())
            .map_err(|reason| error(OperatorError::new(code::SITE_AUDIO, reason, "shorten the TTS prompts")))?;
        let ms = Clip::from_wav(&synthesized.wav).map_or(0, |clip| clip.duration_ms());
        let id = BlobId(*blake3::hash(&synthesized.wav).as_bytes());
        self.tts_cache.insert(synthesized.speech, id);
        self.parsed.blobs.insert(id, synthesized.wav);
        self.audio_cache.insert(name, (id, ms));
        Ok((id, ms))
    }

    /// Synthesises a text given instead of an audio file, and returns its audio and duration in ms.
    pub(super) fn synthesize_static(&mut self, text: &str, location: &str) -> Result<(BlobId, u64), OperatorError> {
        check_length(text, location)?;
        if text.contains(['{', '}']) {
            let what = "variables are only allowed in IVR menu and flow prompts";
            let next = "remove the braces, or route the number to a [[menu]] or [[flow]]";
            return Err(value_error(what, next, location));
        }
        let utterance = Utterance::new(self.voice.as_deref(), text);
        self.synthesize(&utterance, location)
    }

    /// Builds a TTS prompt for a menu or flow.
    pub(super) fn tts_prompt(&mut self, text: &Located<String>) -> Result<Prompt, OperatorError> {
        let invalid = |(what, next): (String, String)| value_error(what, next, &text.location);
        check_length(&text.value, &text.location)?;
        let whole_prompt = Utterance::new(self.voice.as_deref(), &text.value);
        let language = whole_prompt.language();
        let segments = split_template(&text.value).ok_or_else(|| {
            let what = "unmatched brace in TTS text".to_owned();
            invalid((what, "enclose variables in braces, such as {order}".to_owned()))
        })?;
        let (mut parts, mut uses_prompt_set) = (Vec::with_capacity(segments.len()), false);
        for segment in segments {
            parts.push(match segment {
                Segment::Variable(placeholder) => {
                    let (name, kind) = parse_placeholder(placeholder).map_err(invalid)?;
                    let has_prompts = self.prepare_value_prompts(&whole_prompt, kind, &text.location)?;
                    uses_prompt_set |= has_prompts;
                    if language.is_none() && !has_prompts {
                        check_speakable(&name, kind).map_err(invalid)?;
                    }
                    TextPart::Value { name, kind }
                }
                Segment::Literal(literal) => {
                    let is_speakable = literal.contains(char::is_alphanumeric);
                    let utterance = whole_prompt.with_text(literal);
                    let blob = is_speakable.then(|| self.synthesize(&utterance, &text.location));
                    TextPart::Fixed { text: literal.to_owned(), audio: blob.transpose()?.map(|(blob, _)| blob) }
                }
            });
        }
        let audio = match &parts[..] {
            [TextPart::Fixed { audio: Some(blob), .. }] => *blob,
            _ => {
                let text = format!("{SITE_TTS_PREFIX}{} {}", whole_prompt.voice, text.value);
                BlobId(*blake3::hash(text.as_bytes()).as_bytes())
            }
        };
        Ok(Prompt {
            audio,
            file: text.value.clone(),
            text: Some(TextSpec {
                voice: self.voice.clone(),
                language,
                prompt_set: uses_prompt_set.then(|| whole_prompt.language_code().to_owned()),
                parts,
            }),
        })
    }
}

fn check_length(text: &str, location: &str) -> Result<(), OperatorError> {
    let max = limits::TTS_CHARS_MAX;
    let has_words = text.contains(char::is_alphanumeric);
    if has_words && text.chars().count() <= max {
        return Ok(());
    }
    let what = if has_words { "TTS text is too long" } else { "TTS text contains no words" };
    let next = format!("use a sentence of at most {max} characters");
    Err(value_error(what, next, location))
}

/// The variables that TTS prompts speak, each with its menu or flow.
pub(super) fn spoken_variables(site: &Site) -> impl Iterator<Item = (Script, &str)> {
    site.prompts().flat_map(|(script, prompt)| {
        let values = prompt.text.iter().flat_map(TextSpec::variable_names);
        values.map(move |name| (script.clone(), name))
    })
}
