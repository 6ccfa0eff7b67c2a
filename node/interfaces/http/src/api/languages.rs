//! The texts of the web pages: the built-in languages of `node/web/languages`, and the site's translations.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use axum::Json;
use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use serde_json::{Value, json};
use strowger_service::NodeContext;
use strowger_service::reader::Bypass;

const FALLBACK: &str = "en";

macro_rules! languages {
    ($($code:literal)*) => {
        [$(($code, include_str!(concat!("../../../../web/languages/", $code, ".json")))),*]
    };
}

static BUILT_IN: LazyLock<BTreeMap<&str, Value>> = LazyLock::new(|| {
    let parse = |(code, text)| (code, serde_json::from_str(text).expect("a test parses every language"));
    languages!["de" "en" "es" "fr" "pt" "zh"].map(parse).into()
});

/// Every language by its tag. A missing text comes from the built-in base language, or else from English.
fn languages(context: &NodeContext) -> BTreeMap<String, Value> {
    let site = context.site().unwrap_or_default();
    let codes = BUILT_IN.keys().copied().chain(site.translations.keys().map(String::as_str));
    let assemble = |code: &str| {
        let own = site.translations.get(code).and_then(|spec| serde_json::from_str::<Value>(&spec.json).ok());
        let mut language = json!({});
        for layer in [BUILT_IN.get(FALLBACK), BUILT_IN.get(base_of(code)), own.as_ref()].into_iter().flatten() {
            for (section, value) in layer.as_object().into_iter().flatten() {
                match (language[section].as_object_mut(), value.as_object()) {
                    (Some(texts), Some(replacements)) => texts.extend(replacements.clone()),
                    _ => language[section] = value.clone(),
                }
            }
        }
        (code.to_owned(), language)
    };
    codes.map(assemble).collect()
}

fn base_of(tag: &str) -> &str {
    tag.split('-').next().unwrap_or(tag)
}

#[derive(Deserialize)]
pub struct LanguageQuery {
    /// Language tags, separated by commas.
    #[serde(default)]
    preferred: String,
}

/// The texts of the first preferred language that exists, and the names of all.
pub async fn serve(Bypass(context): Bypass, Query(query): Query<LanguageQuery>) -> Response {
    let mut all = languages(&context);
    let names: BTreeMap<String, Value> =
        all.iter().map(|(code, language)| (code.clone(), language["name"].clone())).collect();
    let mut tags = query.preferred.split(',').flat_map(|tag| [tag, base_of(tag)]);
    let code = tags.find(|tag| all.contains_key(*tag)).unwrap_or(FALLBACK);
    let mut language = all.remove(code).unwrap_or_default();
    (language["code"], language["names"]) = (json!(code), json!(names));
    ([(header::CACHE_CONTROL, "no-cache")], Json(language)).into_response()
}

/// The chat widget with its texts, because it makes no request until it is opened. Comments and indentation are left
/// out to keep it small.
pub(super) fn widget(context: &NodeContext) -> String {
    let all = languages(context);
    let names = BUILT_IN.get(FALLBACK).and_then(|language| language["chat"].as_object()).into_iter().flatten();
    let texts: BTreeMap<_, Vec<_>> =
        names.map(|(name, _)| (name, all.values().map(|language| &language["chat"][name]).collect())).collect();
    let is_comment = |line: &&str| ["//", "/**", "* @", "*/"].iter().any(|start| line.starts_with(start));
    let lines = include_str!("../../../../web/chat/widget.js").lines().map(str::trim).filter(|line| !is_comment(line));
    let data = json!({"LANGUAGES": Vec::from_iter(all.keys()), "TEXTS": texts});
    Vec::from_iter(lines).join("\n").replacen("{ LANGUAGES: [], TEXTS: {} }", &data.to_string(), 1)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::api::pages::FILES;

    /// The placeholders of a text, or of its general plural form.
    fn placeholders(entry: &Value) -> BTreeSet<&str> {
        let text = entry.as_str().or(entry["other"].as_str()).expect("a text, or plural forms with `other`");
        text.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0)).collect()
    }

    #[test]
    fn every_language_has_every_text_with_its_placeholders() {
        for (code, language) in BUILT_IN.iter() {
            for section in ["desktop", "login", "chat"] {
                let [english, texts] =
                    [&BUILT_IN[FALLBACK], language].map(|file| file[section].as_object().expect(section));
                assert_eq!(BTreeSet::from_iter(texts.keys()), BTreeSet::from_iter(english.keys()), "{code} {section}");
                for (name, text) in texts {
                    assert!(placeholders(text).is_subset(&placeholders(&english[name])), "{code} {section} {name}");
                }
            }
        }
    }

    #[test]
    fn pages_use_only_existing_texts() {
        for file in FILES {
            for (marker, section) in [("say('", "desktop"), ("data-say=\"", "desktop"), ("translate('", "login")] {
                for rest in file.text.split(marker).skip(1) {
                    let name = rest.split(['"', '\'']).next().unwrap_or_default();
                    assert!(!BUILT_IN[FALLBACK][section][name].is_null(), "{} shows \"{name}\"", file.name);
                }
            }
        }
    }
}
