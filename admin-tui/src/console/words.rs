//! Console localisation. Source strings are English, and one file per language translates whole sentences. Custom
//! languages are loaded with `strowger console --language FILE`.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::Path;
use std::sync::LazyLock;

use crate::error::Failure;

/// Built-in languages: code and translation file.
const KNOWN: [(&str, &str); 1] = [(
    "zh",
    concat!(include_str!("words/zh.toml"), include_str!("words/zh-site.toml"), include_str!("words/zh-api.toml")),
)];

/// A complete translation file, printed as a template for other languages.
pub const EXAMPLE: &str = KNOWN[0].1;

/// Locale environment variables, in order of precedence.
const VARIABLES: [&str; 3] = ["LC_ALL", "LC_MESSAGES", "LANG"];

/// Pairs of old and current keys, which keep existing translation files and `:` names working.
static RENAMED: LazyLock<Vec<(String, String)>> = LazyLock::new(|| {
    let table: BTreeMap<String, toml::Value> = toml::from_str(include_str!("words/renamed.toml")).unwrap_or_default();
    let mut pairs = Vec::new();
    for (old, value) in table {
        let keys = match value {
            toml::Value::Array(keys) => keys,
            key => vec![key],
        };
        for new in keys.iter().filter_map(toml::Value::as_str) {
            pairs.push((old.clone(), new.to_owned()));
        }
    }
    pairs
});

/// A view or command name followed by its old names, for matching on the `:` line.
pub fn with_aliases(name: &str) -> String {
    let aliases = RENAMED.iter().filter(|(_, new)| new == name);
    let mut names = vec![name];
    names.extend(aliases.map(|(old, _)| old.as_str()));
    names.join("  ")
}

/// Marks a text that is translated later.
pub const fn english(text: &'static str) -> &'static str {
    text
}

#[derive(Clone, Debug, Default)]
pub struct Translations {
    /// Translations keyed by the English text; empty for English itself.
    texts: BTreeMap<String, String>,
}

impl Translations {
    /// Reads a translation: TOML with the English text as key. An old key applies unless its current key is present.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut texts: BTreeMap<String, String> = toml::from_str(text).map_err(|error| error.to_string())?;
        for (old, new) in RENAMED.iter() {
            if let Some(translation) = texts.get(old).cloned() {
                texts.entry(new.clone()).or_insert(translation);
            }
        }
        Ok(Self { texts })
    }

    /// Translates a text, falling back to English.
    pub fn translate<'a>(&'a self, english: &'a str) -> &'a str {
        self.find(english).unwrap_or(english)
    }

    pub fn find(&self, english: &str) -> Option<&str> {
        self.texts.get(english).map(String::as_str)
    }

    /// Translates a text and substitutes its `{name}` placeholders.
    pub fn format(&self, english: &str, values: &[(&str, impl Display)]) -> String {
        let mut filled = String::new();
        let mut rest = self.translate(english);
        while let Some((before, after)) = rest.split_once('{') {
            filled.push_str(before);
            let (name, behind) = after.split_once('}').unwrap_or((after, ""));
            match values.iter().find(|(own, _)| *own == name) {
                Some((_, value)) => filled.push_str(&value.to_string()),
                None => filled.push_str(name),
            }
            rest = behind;
        }
        filled.push_str(rest);
        filled
    }
}

/// The languages that the user can switch between.
#[derive(Clone, Debug)]
pub struct Languages {
    all: Vec<Translations>,
    present: usize,
}

impl Default for Languages {
    fn default() -> Self {
        let known = KNOWN.iter().filter_map(|(_, text)| Translations::parse(text).ok());
        Self { all: [Translations::default()].into_iter().chain(known).collect(), present: 0 }
    }
}

impl Languages {
    /// Starts in the requested language: `en`, a built-in language code, or a translation file. Defaults to the
    /// environment's locale.
    pub fn load(wanted: Option<&str>) -> Result<Self, Failure> {
        let mut languages = Self::default();
        match wanted {
            Some("en") => {}
            Some(name) => match place_of(name) {
                Some(place) => languages.present = place,
                None => {
                    languages.all.push(read_file(Path::new(name))?);
                    languages.present = languages.all.len() - 1;
                }
            },
            None => {
                let mut set = VARIABLES.iter().filter_map(|name| std::env::var(name).ok());
                let set = set.find(|value| !value.is_empty());
                let name = set.as_deref().and_then(|value| value.get(..2));
                languages.present = name.and_then(place_of).unwrap_or(0);
            }
        }
        Ok(languages)
    }

    pub fn current(&self) -> &Translations {
        self.all.get(self.present).unwrap_or(&self.all[0])
    }

    pub fn cycle(&mut self) {
        self.present = (self.present + 1) % self.all.len();
    }
}

/// The index of a built-in language; English is first.
fn place_of(name: &str) -> Option<usize> {
    let place = KNOWN.iter().position(|(known, _)| *known == name);
    place.map(|place| place + 1)
}

fn read_file(path: &Path) -> Result<Translations, Failure> {
    let text = std::fs::read_to_string(path).map_err(|error| error.to_string());
    text.and_then(|text| Translations::parse(&text)).map_err(|why| {
        Failure::usage(
            format!("cannot load language {}: {why}", path.display()),
            "use en, zh or a translation file; see docs/supervisors/console.md",
        )
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The string literals that `source` passes as the first argument of `call`.
    fn texts_of(source: &str, call: &str) -> Vec<String> {
        let calls = source.match_indices(call).filter(|(at, _)| {
            let before = source[..*at].chars().next_back();
            !before.is_some_and(|letter| letter.is_alphanumeric() || letter == '_')
        });
        let texts = calls.filter_map(|(at, call)| {
            let text = source[at + call.len()..].trim_start().strip_prefix('"')?;
            Some(text.split('"').next()?.to_owned())
        });
        texts.collect()
    }

    /// Collects the translatable strings in the console's sources.
    fn said(folder: &Path, found: &mut BTreeSet<String>) {
        for entry in std::fs::read_dir(folder).expect("a readable directory").flatten() {
            let path = entry.path();
            if path.is_dir() {
                said(&path, found);
            } else if path.extension().is_some_and(|ending| ending == "rs") {
                let source = std::fs::read_to_string(&path).expect("a source");
                let source = source.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
                for call in ["translate(", "format(", "look.field(", "with(", "english("] {
                    found.extend(texts_of(source, call));
                }
            }
        }
    }

    fn places(text: &str) -> BTreeSet<&str> {
        let parts = text.split('{').skip(1);
        parts.filter_map(|part| part.split('}').next()).collect()
    }

    #[test]
    fn every_text_has_a_translation_with_the_same_values() {
        let mut texts = BTreeSet::new();
        said(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src/console"), &mut texts);
        assert!(texts.len() > 50, "{texts:?}");
        let bindings = super::super::keys::BINDINGS.iter();
        let bindings = bindings.flat_map(|one| [one.word, one.help]);
        texts.extend(bindings.filter(|text| !text.is_empty()).map(str::to_owned));
        let views = super::super::view::View::ALL.iter();
        texts.extend(views.map(|view| view.title().to_owned()));
        texts.extend(super::super::views::all_headings().map(str::to_owned));
        let reasons = (300..700).map(crate::transfer::reason);
        texts.extend(reasons.chain([crate::transfer::CALL_OVER]).map(str::to_owned));
        for (name, text) in KNOWN {
            let words = Translations::parse(text).expect("a translation");
            let missing = texts.iter().filter(|text| words.find(text).is_none());
            let missing: Vec<&String> = missing.collect();
            assert!(missing.is_empty(), "{name} lacks {missing:#?}");
            for (english, own) in &words.texts {
                if english.starts_with("SW") {
                    // Alarms are keyed by code and share one set of placeholders.
                    let known = BTreeSet::from(["about", "count", "waiting", "paused", "pauses"]);
                    assert!(places(own).is_subset(&known), "{name}: {own}");
                } else {
                    assert_eq!(places(english), places(own), "{name}: {own}");
                }
            }
        }
    }

    #[test]
    fn old_translation_keys_still_apply() {
        let file = "'pass on' = 'a'\n'GAVE UP' = 'b'\nProblems = 'old'\nAlarms = 'new'";
        let words = Translations::parse(file).expect("a translation");
        let shown = ["transfer", "ABANDONED", "ABAND", "Alarms"].map(|key| words.translate(key));
        assert_eq!(shown, ["a", "b", "b", "new"]);
    }

    #[test]
    fn renamed_keys_map_to_current_keys() {
        let current: BTreeMap<String, String> = toml::from_str(EXAMPLE).expect("a translation");
        assert!(!RENAMED.is_empty());
        for (old, new) in RENAMED.iter() {
            assert!(current.contains_key(new), "{new}");
            assert_eq!(places(old), places(new), "{old}");
        }
    }

    #[test]
    fn values_are_filled_in_once() {
        let words = Translations::parse("\"{a} calls {b}\" = \"{b} 接到 {a}\"").expect("a translation");
        let filled = words.format("{a} calls {b}", &[("a", "{b}"), ("b", "王伟")]);
        assert_eq!(filled, "王伟 接到 {b}");
        assert_eq!(words.translate("unknown"), "unknown");
    }

    #[test]
    fn languages_follow_each_other_and_come_round() {
        let mut languages = Languages::load(Some("zh")).expect("a built-in language");
        assert_eq!(languages.current().translate("Queues"), "技能组");
        languages.cycle();
        assert_eq!(languages.current().translate("Queues"), "Queues");
        let missing = Languages::load(Some("no such file"));
        assert!(matches!(missing, Err(Failure::Usage { .. })));
    }
}
