//! `[[translation]]`: the site's own languages and wording for the web pages.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;
use strowger_model::site::TranslationSpec;
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::{Located, Section};

use super::display;
use super::keys::SiteKey;
use super::read::{SiteReader, insert_unique, invalid_value, read_name, value_error};

/// The site holds the file, and every node holds the site in memory. A complete one has about 40 KB.
const FILE_BYTES: usize = 256 << 10;
const PLURAL_FORMS: [&str; 6] = ["zero", "one", "two", "few", "many", "other"];

type Key = SiteKey<TranslationSpec>;

pub(super) const TRANSLATION: &[Key] = &[
    Key::manual("name", "\"nl\"", "language tag, such as `nl` or `pt-BR`").since(4).required(),
    Key::manual("file", "\"nl.json\"", "JSON file with the texts")
        .since(4)
        .required()
        .display_with(|spec| display::short_hash(&spec.json)),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    name: String,
    #[serde(default)]
    desktop: BTreeMap<String, Value>,
    #[serde(default)]
    login: BTreeMap<String, String>,
    #[serde(default)]
    chat: BTreeMap<String, String>,
}

impl SiteReader<'_> {
    pub(super) fn translation(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = self.read_keys(&[TRANSLATION], &mut section)?;
        let name = read_name(&mut section, "name")?;
        let (base, region) = name.value.split_once('-').unwrap_or((&name.value, "AA"));
        let is_tag = (2..=3).contains(&base.len()) && base.bytes().all(|byte| byte.is_ascii_lowercase());
        if !is_tag || region.len() != 2 || !region.bytes().all(|byte| byte.is_ascii_uppercase()) {
            return Err(invalid_value(&name, "a language tag", "use one such as nl or pt-BR"));
        }
        let path = read_name_of_file(&mut section, &name)?;
        let invalid = |what| {
            value_error(
                format!("{}: {what}", path.value),
                "see `strowger site explain translation`",
                path.location.clone(),
            )
        };
        let text = std::str::from_utf8(self.attachment(&path)?).ok().filter(|text| text.len() <= FILE_BYTES);
        spec.json = text
            .ok_or_else(|| invalid(format!("not UTF-8, or over {} KiB", FILE_BYTES >> 10)))?
            .trim_start_matches('\u{feff}')
            .to_owned();
        let unknown = check(&spec.json).map_err(invalid)?;
        if !unknown.is_empty() {
            self.parsed.ineffective.push(format!("{}: no page shows the texts {}", path.value, unknown.join(", ")));
        }
        insert_unique(&mut self.parsed.site.translations, "translation", &name, spec)
    }
}

fn read_name_of_file(section: &mut Section<'_, '_>, name: &Located<String>) -> Result<Located<String>, OperatorError> {
    let missing =
        || value_error(format!("translation {} has no file", name.value), "add `file`", name.location.clone());
    section.text("file")?.ok_or_else(missing)
}

/// Returns the names of texts that do not exist. They are no error, because an upgrade may remove a text.
fn check(json: &str) -> Result<Vec<String>, String> {
    let parse = |json| serde_json::from_str::<File>(json).map_err(|error| error.to_string());
    let (file, english) = (parse(json)?, parse(include_str!("../../../web/languages/en.json"))?);
    let is_form = |(form, text): (&String, &Value)| PLURAL_FORMS.contains(&form.as_str()) && text.is_string();
    let is_plural =
        |text: &Value| text["other"].is_string() && text.as_object().is_some_and(|forms| forms.iter().all(is_form));
    if let Some((name, _)) = file.desktop.iter().find(|(_, text)| !text.is_string() && !is_plural(text)) {
        return Err(format!("{name} is neither a text, nor plural forms that include `other`"));
    }
    if file.name.trim().is_empty() {
        return Err("`name` is empty".to_owned());
    }
    let desktop = file.desktop.keys().filter(|name| !english.desktop.contains_key(*name));
    let login = file.login.keys().filter(|name| !english.login.contains_key(*name));
    Ok(desktop.chain(login).chain(file.chat.keys().filter(|name| !english.chat.contains_key(*name))).cloned().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_checked_against_english() {
        let file = |desktop: &str| check(&format!(r#"{{"name": "Nederlands", "desktop": {{{desktop}}}}}"#));
        assert_eq!(
            file(r#""send": "Stuur", "sned": "x", "waiting": {"one": "a", "other": "b"}"#),
            Ok(vec!["sned".to_owned()])
        );
        for invalid in [r#""send": 1"#, r#""waiting": {"one": "a"}"#, r#""waiting": {"some": "a", "other": "b"}"#] {
            assert!(file(invalid).is_err(), "{invalid}");
        }
    }
}
