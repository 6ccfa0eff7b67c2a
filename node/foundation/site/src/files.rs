//! Files referenced by a site: audio, extension tables and phone templates.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::path::Path;

use strowger_api::{SITE_FILE_KEYS, SITE_LANGUAGES, SITE_SPOKEN, prompt_set_files};

use crate::language;
use crate::limits;

/// Reads the files that the site text references. Missing files are omitted and oversized ones are truncated one byte
/// past the limit, so that validation reports both.
pub fn read_referenced(folder: &Path, text: &str) -> BTreeMap<String, Vec<u8>> {
    let mut found = BTreeMap::new();
    for name in files_named(text).into_iter().chain(words(folder, text)) {
        let limit = limits::SITE_ATTACHMENT_BYTES_MAX as u64 + 1;
        let mut bytes = Vec::new();
        let file = fs::File::open(folder.join(&name));
        let read = file.and_then(|file| file.take(limit).read_to_end(&mut bytes));
        if read.is_ok() {
            found.insert(name, bytes);
        }
    }
    found
}

/// The files in the prompt directories that the site text references.
fn words(beside: &Path, text: &str) -> Vec<String> {
    let table = text.parse::<toml::Table>().unwrap_or_default();
    let folders = table.get(SITE_LANGUAGES).map(language::prompt_dirs);
    let mut found = Vec::new();
    for folder in folders.unwrap_or_default() {
        let files = fs::read_dir(beside.join(folder)).into_iter().flatten();
        let names = files.filter_map(|file| file.ok()?.file_name().into_string().ok());
        let names = prompt_set_files(names).into_iter();
        found.extend(names.map(|name| format!("{folder}/{name}")));
    }
    found.truncate(limits::SITE_ATTACHMENTS_MAX);
    found
}

/// The paths referenced by the site text; empty if it is not valid TOML.
fn files_named(text: &str) -> Vec<String> {
    let site = toml::Value::Table(text.parse().unwrap_or_default());
    let mut found = Vec::new();
    collect_paths(&site, &[], &mut found);
    found.truncate(limits::SITE_ATTACHMENTS_MAX);
    found.into_iter().map(str::to_owned).collect()
}

/// Collects the file paths in a part of a site, except those under the `skipped` keys.
pub(crate) fn collect_paths<'v>(value: &'v toml::Value, skipped: &[&str], found: &mut Vec<&'v str>) {
    match value {
        toml::Value::Table(table) => {
            for (key, value) in table {
                let key = key.as_str();
                let is_file = SITE_FILE_KEYS.contains(&key) && !skipped.contains(&key);
                match value.as_str() {
                    Some(path) if is_file && !path.starts_with(SITE_SPOKEN) => found.push(path),
                    _ => collect_paths(value, skipped, found),
                }
            }
        }
        toml::Value::Array(items) => items.iter().for_each(|item| collect_paths(item, skipped, found)),
        toml::Value::String(_)
        | toml::Value::Integer(_)
        | toml::Value::Float(_)
        | toml::Value::Boolean(_)
        | toml::Value::Datetime(_) => {}
    }
}
