//! Prompt set directories that a site references for its languages. Their files are uploaded and exported with the
//! site.

use std::collections::BTreeSet;
use std::path::Path;

use strowger_api::{SITE_LANGUAGES, SITE_WORD_TEXTS, prompt_set_files};
use toml::de::{DeTable, DeValue};

/// The prompt directories that a site references, each with its line number. Empty if the site does not parse.
pub(crate) fn prompt_dirs(text: &str) -> Vec<(String, usize)> {
    let Ok(table) = DeTable::parse(text) else {
        return Vec::new();
    };
    let languages = table.get_ref().get(SITE_LANGUAGES);
    let Some(DeValue::Array(languages)) = languages.map(|value| value.get_ref()) else {
        return Vec::new();
    };
    let mut folders = Vec::new();
    for language in languages.iter() {
        if let Some(words) = language.get_ref().get("words")
            && let Some(folder) = words.get_ref().as_str()
        {
            let before = text.bytes().take(words.span().start);
            let line = before.filter(|byte| *byte == b'\n').count() + 1;
            folders.push((folder.to_owned(), line));
        }
    }
    folders
}

/// Lists a prompt directory's files as `dir/name`. The two required files are always included, so that a missing one is
/// reported.
pub(crate) fn files(site_folder: &Path, folder: &str) -> BTreeSet<String> {
    let files = std::fs::read_dir(site_folder.join(folder));
    let files = files.into_iter().flatten();
    let names = files.filter_map(|file| file.ok()?.file_name().into_string().ok());
    let needed = SITE_WORD_TEXTS.iter().take(2).map(|name| (*name).to_owned());
    let names = prompt_set_files(names).into_iter().chain(needed);
    names.map(|name| format!("{folder}/{name}")).collect()
}

/// Filters a site's stored files to those in its prompt directories.
pub(crate) fn stored_files<'f>(site: &str, files: &'f [String]) -> Vec<&'f String> {
    let folders = prompt_dirs(site);
    let is_word = |file: &&String| {
        folders.iter().any(|(folder, _)| {
            let name = file.strip_prefix(folder.as_str());
            name.is_some_and(|name| name.starts_with('/'))
        })
    };
    files.iter().filter(is_word).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_a_language_are_found_and_come_back() {
        let site = "[tenant]\nname = \"t\"\n[[language]]\nname = \"fr\"\nwords = \"french\"\n";
        assert_eq!(prompt_dirs(site), [("french".to_owned(), 5)]);
        let beside = tempfile::tempdir().expect("temp dir");
        let folder = beside.path().join("french");
        std::fs::create_dir(&folder).expect("directory created");
        for name in ["rules", "un.wav", "un.gsm", "dix.gsm", "notes.txt"] {
            std::fs::write(folder.join(name), name).expect("written");
        }
        let files: Vec<String> = files(beside.path(), "french").into_iter().collect();
        assert_eq!(files, ["french/dix.gsm", "french/rules", "french/un.wav", "french/words"]);
        let all = ["frenchman.wav", "french/un.wav", "hold.wav"].map(str::to_owned);
        assert_eq!(stored_files(site, &all), ["french/un.wav"]);
    }
}
