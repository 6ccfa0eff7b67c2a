//! Prompt set directories that a site references for its languages. Their files are uploaded and exported with the
//! site.

use std::collections::BTreeSet;
use std::path::Path;

use strowger_api::{PROMPT_SET_TEXT_FILES, SITE_LANGUAGES, prompt_set_files};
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
    let mut dirs = Vec::new();
    for language in languages.iter() {
        if let Some(prompt_dir) = language.get_ref().get("words")
            && let Some(dir) = prompt_dir.get_ref().as_str()
        {
            let before = text.bytes().take(prompt_dir.span().start);
            let line = before.filter(|byte| *byte == b'\n').count() + 1;
            dirs.push((dir.to_owned(), line));
        }
    }
    dirs
}

/// Lists a prompt directory's files as `dir/name`. The two required files are always included, so that a missing one is
/// reported.
pub(crate) fn files(site_dir: &Path, dir: &str) -> BTreeSet<String> {
    let files = std::fs::read_dir(site_dir.join(dir));
    let files = files.into_iter().flatten();
    let names = files.filter_map(|file| file.ok()?.file_name().into_string().ok());
    let required = PROMPT_SET_TEXT_FILES.iter().take(2).map(|name| (*name).to_owned());
    let names = prompt_set_files(names).into_iter().chain(required);
    names.map(|name| format!("{dir}/{name}")).collect()
}

/// Filters a site's stored files to those in its prompt directories.
pub(crate) fn stored_files<'f>(site: &str, files: &'f [String]) -> Vec<&'f String> {
    let dirs = prompt_dirs(site);
    let is_prompt = |file: &&String| {
        dirs.iter().any(|(dir, _)| {
            let name = file.strip_prefix(dir.as_str());
            name.is_some_and(|name| name.starts_with('/'))
        })
    };
    files.iter().filter(is_prompt).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prompt_files_are_listed_for_upload_and_export() {
        let site = "[tenant]\nname = \"t\"\n[[language]]\nname = \"fr\"\nwords = \"french\"\n";
        assert_eq!(prompt_dirs(site), [("french".to_owned(), 5)]);
        let site_dir = tempfile::tempdir().expect("temp dir");
        let dir = site_dir.path().join("french");
        std::fs::create_dir(&dir).expect("directory created");
        for name in ["rules", "un.wav", "un.gsm", "dix.gsm", "notes.txt"] {
            std::fs::write(dir.join(name), name).expect("written");
        }
        let files: Vec<String> = files(site_dir.path(), "french").into_iter().collect();
        assert_eq!(files, ["french/dix.gsm", "french/rules", "french/un.wav", "french/words"]);
        let all = ["frenchman.wav", "french/un.wav", "hold.wav"].map(str::to_owned);
        assert_eq!(stored_files(site, &all), ["french/un.wav"]);
    }
}
