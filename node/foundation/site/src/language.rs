//! Prompt sets for speaking TTS variables: the built-in ones and those in a site's `[[language]]` directories.
//!
//! A word without a recording is synthesised when the site is applied, in the voice of the text that needs it.

use std::collections::BTreeMap;
use std::path::{Component, Path};
use std::rc::Rc;

use strowger_api::SITE_WORD_SOUNDS;
use strowger_audio::speech::lexicon::{self, PromptSet, PromptSetError, PromptSetFiles};
use strowger_audio::speech::system_prompts::NOT_SPOKEN;
use strowger_audio::speech::tts::Utterance;
use strowger_model::ids::BlobId;
use strowger_model::ivr::prompt_set::{CustomPrompt, CustomPromptSet};
use strowger_model::ivr::speech::Language;
use strowger_model::ivr::value::ValueKind;
use strowger_platform::fault::{OperatorError, code};
use strowger_platform::toml_reader::Located;

use super::keys::{NameKey, check};
use super::read::{Part, SiteReader, duplicate, invalid_value, value_error};
use crate::limits;

pub(super) const LANGUAGE: &[NameKey] = &[
    NameKey::manual(
        "name",
        "\"fr\"",
        "language code, matching the prefix of its TTS voice names",
    ).since(1)
    .required(),
    NameKey::manual(
        "words",
        "\"french\"",
        "directory with the language's words and rules, relative to the site file",
    ).since(1)
    .required(),
    NameKey::manual(
        "voice",
        "\"fr\"",
        "TTS voice for system prompts without a recording; defaults to the tenant's if it speaks this language, else to `name`",
    ).since(2),
];

/// The description shared by all `language` keys.
pub(super) const MEANING: &str = "system prompt language: `en`, `zh`, `de` or a `[[language]]`";

pub(super) struct PromptSetSource {
    /// The directory as written in the site file; `None` for a built-in prompt set.
    path: Option<String>,
    voice: Option<String>,
    rules: String,
    words: String,
    said: String,
}

impl PromptSetSource {
    fn folder(&self) -> PromptSetFiles<'_> {
        PromptSetFiles { rules: &self.rules, words: &self.words, said: &self.said }
    }

    fn fault(&self, why: &PromptSetError) -> OperatorError {
        let PromptSetError { file, line, what } = why;
        let path = self.path.as_deref().unwrap_or("built-in language");
        let next = "correct the file";
        value_error(what.clone(), next, format!("{path}/{file}:{line}"))
    }
}

/// The built-in prompt sets, excluding languages that ship with recordings.
pub(super) fn built_in_prompt_sets() -> BTreeMap<String, Rc<PromptSetSource>> {
    let folders = lexicon::FOLDERS.into_iter();
    let others = folders.filter(|(code, _)| Language::parse(code).is_none());
    let words = others.map(|(code, folder)| {
        let words = PromptSetSource {
            path: None,
            voice: None,
            rules: folder.rules.to_owned(),
            words: folder.words.to_owned(),
            said: folder.said.to_owned(),
        };
        (code.to_owned(), Rc::new(words))
    });
    words.collect()
}

impl SiteReader<'_> {
    pub(super) fn language(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        check(&[LANGUAGE], self, &mut part)?;
        let (name, folder) = (part.required("name")?, part.required("words")?);
        let is_code = |name: &str| name.bytes().all(|one| one.is_ascii_lowercase());
        if !(2..=3).contains(&name.value.len()) || !is_code(&name.value) {
            return Err(invalid_value(&name, "a valid language code", "use two or three letters such as \"fr\""));
        }
        let mut places = Path::new(&folder.value).components().peekable();
        let is_beside = places.peek().is_some();
        if !is_beside || !places.all(|place| matches!(place, Component::Normal(_))) {
            let next = "put the directory next to the site file and give its name";
            return Err(invalid_value(&folder, "a valid language directory", next));
        }
        let words = PromptSetSource {
            rules: self.word_file(&folder, "rules")?,
            words: self.word_file(&folder, "words")?,
            said: self.word_file(&folder, "said")?,
            voice: part.text("voice")?.map(super::say::voice_name).transpose()?,
            path: Some(folder.value),
        };
        PromptSet::parse(&words.folder()).map_err(|why| words.fault(&why))?;
        // Chinese voice names start with `cmn` or `zh`, and share one prompt set.
        let voice = Utterance { voice: name.value.clone(), text: String::new() };
        let code = voice.language_code().to_owned();
        let known = self.languages.insert(code, Rc::new(words));
        if known.is_some_and(|known| known.path.is_some()) {
            return Err(duplicate("language", &name));
        }
        Ok(())
    }

    /// Reads a file from a language directory. Only `said` is optional.
    fn word_file(&self, folder: &Located<String>, name: &str) -> Result<String, OperatorError> {
        let path = folder.with_value(format!("{}/{name}", folder.value));
        if name == "said" && !self.attachments.contains_key(&path.value) {
            return Ok(String::new());
        }
        let fault =
            |what: String, next: &str| OperatorError::new(code::SITE_ATTACHMENT, what, next).at(path.place.clone());
        let bytes = self.attachment(&path)?;
        if bytes.len() > limits::WORD_FILE_BYTES_MAX {
            let what = format!("file \"{}\" is too large ({} bytes)", path.value, bytes.len());
            let next = format!("use at most {}", limits::WORD_FILE_BYTES_MAX);
            return Err(fault(what, &next));
        }
        let text = std::str::from_utf8(bytes).map_err(|_| {
            let what = format!("file \"{}\" is not valid UTF-8", path.value);
            fault(what, "save it as UTF-8")
        })?;
        Ok(text.to_owned())
    }

    /// Prepares the prompts for values of this kind in the utterance's language. Returns false if the language has no
    /// prompt set.
    pub(super) fn prepare_value_prompts(
        &mut self,
        utterance: &Utterance,
        kind: ValueKind,
        place: &str,
    ) -> Result<bool, OperatorError> {
        let code = utterance.language_code();
        let Some(own) = self.languages.get(code).cloned() else {
            return Ok(false);
        };
        if self.worded.iter().any(|done| done.0 == code && done.1 == kind) {
            return Ok(true);
        }
        let lexicon = PromptSet::parse(&own.folder()).map_err(|why| own.fault(&why))?;
        let mut needed = lexicon.required_words(kind).map_err(|why| own.fault(&why))?;
        // Fallback prompt for a value that needs live TTS, played if synthesis is too slow.
        needed.extend(lexicon.text(NOT_SPOKEN).map(|text| (NOT_SPOKEN, text)));
        self.add_words((code, &own), needed, (utterance, place))?;
        self.worded.push((code.to_owned(), kind));
        Ok(true)
    }

    /// Reads a `language` key, and prepares the system prompts of a prompt pack.
    pub(super) fn prompt_language(&mut self, name: &Located<String>) -> Result<Language, OperatorError> {
        let code = name.value.as_str();
        if let Some(built_in) = Language::parse(code) {
            return Ok(built_in);
        }
        let Some((own, language)) = self.languages.get(code).cloned().zip(Language::from_pack_code(code)) else {
            let next = "use \"en\", \"zh\" or \"de\", or add a prompt pack with [[language]]";
            return Err(invalid_value(name, "a supported language", next));
        };
        let lexicon = PromptSet::parse(&own.folder()).map_err(|why| own.fault(&why))?;
        let needed = lexicon.prompt_pack().map_err(|why| own.fault(&why))?;
        let in_voice = |voice: &str| Utterance { voice: voice.to_owned(), text: String::new() };
        let tenants = self.voice.as_deref().filter(|voice| in_voice(voice).language_code() == code);
        let utterance = in_voice(own.voice.as_deref().or(tenants).unwrap_or(code));
        self.add_words((code, &own), needed, (&utterance, &name.place))?;
        Ok(language)
    }

    /// Adds the missing prompts to the site's prompt set.
    fn add_words(
        &mut self,
        (code, own): (&str, &Rc<PromptSetSource>),
        needed: BTreeMap<&str, &str>,
        (utterance, place): (&Utterance, &str),
    ) -> Result<(), OperatorError> {
        for (name, text) in needed {
            let spec = self.read.site.own_words.get(code);
            if spec.is_some_and(|spec| spec.words.contains_key(name)) {
                continue;
            }
            let sound = self.word(own, (name, text), (utterance, place))?;
            let text = text.to_owned();
            let spec = self.read.site.own_words.entry(code.to_owned());
            let spec = spec.or_insert_with(|| CustomPromptSet { rules: own.rules.clone(), words: BTreeMap::new() });
            spec.words.insert(name.to_owned(), CustomPrompt { text, sound });
        }
        Ok(())
    }

    /// The audio for a word: its recording, or else TTS in the voice of the text that needs it.
    fn word(
        &mut self,
        own: &PromptSetSource,
        (name, text): (&str, &str),
        (utterance, place): (&Utterance, &str),
    ) -> Result<BlobId, OperatorError> {
        let mut recordings =
            own.path.iter().flat_map(|path| SITE_WORD_SOUNDS.map(|suffix| format!("{path}/{name}{suffix}")));
        if let Some(value) = recordings.find(|path| self.attachments.contains_key(path)) {
            let place = place.to_owned();
            return self.audio(&Located { value, place });
        }
        let spoken = self.synthesize(&utterance.with_text(text), place)?;
        Ok(spoken.0)
    }
}

/// The directories referenced by the `[[language]]` sections.
pub(super) fn prompt_dirs(languages: &toml::Value) -> Vec<&str> {
    let entries = languages.as_array().into_iter().flatten();
    let folders = entries.filter_map(|entry| entry.get("words")?.as_str());
    folders.collect()
}

/// Hashes a prompt set, including its rules.
pub(super) fn content_hash(own: &CustomPromptSet) -> BlobId {
    let mut hash = blake3::Hasher::new();
    hash.update(own.rules.as_bytes());
    for (name, word) in &own.words {
        for part in [name.as_bytes(), word.text.as_bytes(), &word.sound.0] {
            hash.update(part);
        }
    }
    BlobId(*hash.finalize().as_bytes())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strowger_model::ivr::text::TextSpec;
    use strowger_model::site::{FlowStep, Site};

    use super::super::{ParsedSite, read, tests::wav};
    use strowger_audio::speech::system_prompts::render_site_text;
    use strowger_platform::fault::OperatorError;

    const SITE: &str = r#"[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
voice = "VOICE"
[[flow]]
name = "order"
steps = [
  {set = "it", to = "1"},
  {say = "TEXT"},
  {go = "hang_up"},
]
"#;

    const FRENCH: &str = "[[language]]\nname = \"fr\"\nwords = \"french\"\n";
    const RULES: &str = "%number: zéro; un; deux; trois; quatre; cinq; six; sept; huit; neuf;\n\
                         %date: 100: le >%number> <%month<;\n%month: 1: janvier; février;\n";
    const WORDS: &str = "zéro\nun\ndeux\ntrois\nquatre\ncinq\nsix\nsept\nhuit\nneuf\nle\njanvier\n\
                         février\nnot-spoken un texte illisible\n";

    fn saying(voice: &str, text: &str, files: &[(&str, &str)]) -> Result<ParsedSite, OperatorError> {
        let own = if files.is_empty() { "" } else { FRENCH };
        let site = SITE.replace("VOICE", voice).replace("TEXT", text);
        let files = files.iter().map(|(name, text)| {
            let text = text.as_bytes().to_vec();
            (format!("french/{name}"), text)
        });
        let mut files: BTreeMap<String, Vec<u8>> = files.collect();
        if files.contains_key("french/rules") {
            files.insert("french/un.wav".to_owned(), wav());
        }
        read("site.toml", &format!("{site}{own}"), &files)
    }

    /// The flow's text, and its rendering for this value.
    fn heard(site: &Site, value: &str) -> (TextSpec, String) {
        let step = site.flows.values().next().map(|flow| &flow.steps[1]);
        let Some(FlowStep::Play(prompt)) = step else {
            panic!("{step:?}");
        };
        let text = prompt.text.clone().expect("a text");
        let values = BTreeMap::from([("it".to_owned(), value.to_owned())]);
        let written = render_site_text(site, &text, &values);
        (text, written)
    }

    #[test]
    fn german_values_are_said_in_words_of_the_site() {
        let text = "Ihr Guthaben: {it:money}.";
        let read = saying("de", text, &[]).expect("valid");
        let (spec, written) = heard(&read.site, "€21.50");
        assert_eq!(written, "Ihr Guthaben: einundzwanzig Euro und fünfzig Cent.");
        assert_eq!((spec.language, spec.own_words.as_deref()), (None, Some("de")));
        let own = &read.site.own_words["de"];
        for word in own.words.values() {
            assert!(read.blobs.contains_key(&word.sound), "{word:?}");
        }
        assert!(own.words.contains_key("not-spoken"));
        assert!(!own.words.contains_key("Dezember"), "no text needs it");
        let (_, written) = heard(&read.site, "soon");
        assert_eq!(written, "Ihr Guthaben: soon.", "falls back to TTS");

        let date = saying("de_DE-thorsten-medium", "Am {it:date}.", &[]).expect("valid");
        let (_, written) = heard(&date.site, "2026-12-24");
        assert_eq!(written, "Am vierundzwanzigsten Dezember.");
        let english = saying("en-gb", "{it:date}", &[]).expect("valid").site;
        assert!(english.own_words.is_empty(), "English prompts are prerecorded");
    }

    #[test]
    fn a_pack_may_have_gsm_recordings() {
        let site = SITE.replace("VOICE", "fr").replace("TEXT", "{it:date}") + FRENCH;
        let files = BTreeMap::from([
            ("french/rules".to_owned(), RULES.into()),
            ("french/words".to_owned(), WORDS.into()),
            ("french/un.gsm".to_owned(), vec![0xd8; 330]),
        ]);
        let site = read("site.toml", &site, &files).expect("valid").site;
        assert_eq!(site.own_words["fr"].words["un"].sound, site.files["french/un.gsm"]);
    }

    #[test]
    fn language_is_a_folder_beside_the_site() {
        let folder = [("rules", RULES), ("words", WORDS), ("said", "number 2 = deux"), ("telco.secret", "geheim")];
        let read = saying("fr", "C'était {it:date}.", &folder).expect("valid");
        let (_, written) = heard(&read.site, "2026-02-01");
        assert_eq!(written, "C'était le un février.");
        let own = &read.site.own_words["fr"];
        let recorded = read.site.files.get("french/un.wav");
        assert_eq!(recorded, own.words.get("un").map(|word| &word.sound));
        let kept: Vec<&String> = read.site.files.keys().collect();
        let wanted = ["french/rules", "french/said", "french/un.wav", "french/words"];
        assert_eq!(kept, wanted, "the files needed to reapply the site are stored");
    }

    #[test]
    fn chinese_words_are_found_by_both_codes_of_their_voices() {
        let rules = "%number: 0; 1; 2; 3; 4; 5; 6; 7; 8; 9;\n%date: 100: <%number< / >%number>;";
        let words = "0\n1\n2\n3\n4\n5\n6\n7\n8\n9\n/ 斜\n";
        let files = ["rules", "words"].map(|name| format!("french/{name}"));
        let texts = [rules, words].map(|text| text.as_bytes().to_vec());
        let files: BTreeMap<String, Vec<u8>> = files.into_iter().zip(texts).collect();
        for code in ["cmn", "zh"] {
            let own = FRENCH.replace("\"fr\"", &format!("\"{code}\""));
            let site = SITE.replace("TEXT", "{it:date}。").replace("VOICE", "en");
            let read = read("site.toml", &format!("{site}{own}"), &files).expect(code);
            let (_, written) = heard(&read.site, "2026-02-01");
            assert_eq!(written, "2斜1。", "{code}");
        }
    }

    #[test]
    fn mistakes_in_a_folder_are_told_with_their_place() {
        let text = "{it:date} {it:time}";
        for (files, words) in [
            (vec![("rules", RULES)], "site.toml:16: file \"french/words\" not found"),
            (vec![("rules", "%number"), ("words", WORDS)], "french/rules:1: expected a colon"),
            (
                vec![("rules", RULES), ("words", WORDS), ("said", "number 2 = trois")],
                "french/said:1: the rules render 2 as \"deux\"",
            ),
            (vec![("rules", RULES), ("words", WORDS)], "french/rules:1: unknown rule set `%time`"),
        ] {
            let told = saying("fr", text, &files).map(|_| ()).expect_err(words);
            assert!(told.to_string().contains(words), "{told}");
        }
        let outside = FRENCH.replace("french", "../french");
        let text = format!("{}{outside}", SITE.replace("VOICE", "fr"));
        let told = read("site.toml", &text, &BTreeMap::new()).map(|_| ());
        let told = told.expect_err("outside the site directory").to_string();
        assert!(told.contains("is not a valid language directory"), "{told}");
    }
}
